"""What the most usual calls need between the user's words and the wire: paths seen to be plain, bodies, values.

Rule: nothing here runs the interpreter (_call.pxd says why).  What is not usual is left to values.py and records.py, which are
the twins, too: tests/property/test_client_flow.py compares."""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from fastzk._core.memory.layout cimport buffer_append, buffer_be32, buffer_free, buffer_t, store_be32
from libc.stdint cimport int32_t, uint32_t
from libc.string cimport memcpy, memset

from fastzk.data import ACL, Id
from fastzk.defs import OpCode
from fastzk.errors import NoNodeError
from fastzk.limits import PATH_BYTES_MAX
from fastzk.wire import records

cdef extern from "Python.h":
    const char *PyUnicode_AsUTF8AndSize(object text, Py_ssize_t *size) except NULL
    bint PyUnicode_IS_ASCII(object text) noexcept
    long PyLong_AsLongAndOverflow(object number, int *overflow) except? -1

cdef Py_ssize_t PATH_MAX = PATH_BYTES_MAX // 3
cdef object _NoNodeError = NoNodeError
cdef type _ACL = ACL
cdef type _Id = Id
cdef object _encode_plainly = records.encode_request

# The fields of the requests that trees are read and made with: string, data, ACL, int, flag.
cdef dict _FIELDS = {
    OpCode.CREATE: b"sdai", OpCode.CREATE2: b"sdai", OpCode.DELETE: b"si", OpCode.EXISTS: b"sf", OpCode.GET_DATA: b"sf",
    OpCode.SET_DATA: b"sdi", OpCode.GET_ACL: b"s", OpCode.SET_ACL: b"sai", OpCode.GET_CHILDREN: b"sf", OpCode.GET_CHILDREN2: b"sf"}


def is_plain(path):
    """A path that is valid as it is, and needs no second look."""
    cdef Py_ssize_t size, index
    cdef const char *at
    cdef char before = 0
    if type(path) is not str or not PyUnicode_IS_ASCII(path):
        return False
    at = PyUnicode_AsUTF8AndSize(path, &size)
    if size < 2 or size > PATH_MAX or at[0] != c"/" or at[size - 1] == c"/":
        return False
    for index in range(size):
        if at[index] < 0x20 or at[index] == 0x7F:
            return False
        if before == c"/" and (at[index] == c"/" or at[index] == c"."):
            return False  # of names that begin with a dot most are good, and few
        before = at[index]
    return True


def path_flag(str chroot not None, str path not None, flag):
    """The body of a request of a path, below a chroot ("": none), and a bool (None: of the path alone)."""
    cdef Py_ssize_t chroot_size, size
    cdef const char *above = PyUnicode_AsUTF8AndSize(chroot, &chroot_size)
    cdef const char *text = PyUnicode_AsUTF8AndSize(path, &size)
    cdef bytes body
    cdef char *at
    if chroot_size and size == 1:
        size = 0  # the chroot itself
    body = PyBytes_FromStringAndSize(NULL, chroot_size + size + (4 if flag is None else 5))
    at = PyBytes_AS_STRING(body)
    store_be32(at, <uint32_t>(chroot_size + size))
    memcpy(at + 4, above, chroot_size)
    memcpy(at + 4 + chroot_size, text, size)
    if flag is not None:
        at[4 + chroot_size + size] = flag
    return body


def path_data_version(str path not None, bytes data, int32_t version):
    """The body of a request of a path, a buffer that may be None, and an int."""
    cdef Py_ssize_t size
    cdef Py_ssize_t data_size = PyBytes_GET_SIZE(data) if data is not None else 0
    cdef const char *text = PyUnicode_AsUTF8AndSize(path, &size)
    cdef bytes body = PyBytes_FromStringAndSize(NULL, size + data_size + 12)
    cdef char *at = PyBytes_AS_STRING(body)
    store_be32(at, <uint32_t>size)
    memcpy(at + 4, text, size)
    at += 4 + size
    store_be32(at, <uint32_t>data_size if data is not None else <uint32_t>-1)
    if data_size:
        memcpy(at + 4, PyBytes_AS_STRING(data), data_size)
    store_be32(at + 4 + data_size, <uint32_t>version)
    return body


def encode_request(request not None):
    """The body of a request, as the plain code writes it."""
    cdef bytes fields = _FIELDS.get(request.op)
    cdef tuple values
    cdef buffer_t out
    cdef Py_ssize_t index
    if fields is None:
        return _encode_plainly(request)
    values = <tuple>request
    memset(&out, 0, sizeof(out))
    try:
        for index in range(len(values)):
            if not _put(&out, fields[index], values[index]):
                return _encode_plainly(request)  # which says what is wrong with it, if anything is
        return PyBytes_FromStringAndSize(out.data, out.size)
    finally:
        buffer_free(&out)


def create_body(str chroot not None, str path not None, bytes data not None, acls not None):
    """The body of a request that makes a plain znode, below a chroot ("": none).  Raises TypeError for entries that are no ACLs."""
    cdef Py_ssize_t chroot_size, size
    cdef const char *above = PyUnicode_AsUTF8AndSize(chroot, &chroot_size)
    cdef const char *text = PyUnicode_AsUTF8AndSize(path, &size)
    cdef buffer_t out
    if chroot_size and size == 1:
        size = 0  # the chroot itself
    memset(&out, 0, sizeof(out))
    try:
        buffer_be32(&out, <uint32_t>(chroot_size + size))
        buffer_append(&out, above, chroot_size)
        buffer_append(&out, text, size)
        _put(&out, c"d", data)
        if not _put_acls(&out, acls):
            raise TypeError("entries must be ACL's")
        buffer_be32(&out, 0)
        return PyBytes_FromStringAndSize(out.data, out.size)
    finally:
        buffer_free(&out)


def multi_body(int op, str chroot not None, list paths not None, bytes tail not None):
    """The body of a multi that does the same with each path, below a chroot ("": none).  tail: the fields behind the path."""
    cdef Py_ssize_t chroot_size, size
    cdef const char *above = PyUnicode_AsUTF8AndSize(chroot, &chroot_size)
    cdef const char *text
    cdef buffer_t out
    memset(&out, 0, sizeof(out))
    try:
        for path in paths:
            text = PyUnicode_AsUTF8AndSize(path, &size)
            if chroot_size and size == 1:
                size = 0  # the chroot itself
            _put_head(&out, op, b"\0")
            buffer_be32(&out, <uint32_t>(chroot_size + size))
            buffer_append(&out, above, chroot_size)
            buffer_append(&out, text, size)
            buffer_append(&out, PyBytes_AS_STRING(tail), PyBytes_GET_SIZE(tail))
        _put_head(&out, -1, b"\1")
        return PyBytes_FromStringAndSize(out.data, out.size)
    finally:
        buffer_free(&out)


cdef void _put_head(buffer_t *out, int op, const char *is_done) noexcept:
    buffer_be32(out, <uint32_t>op)
    buffer_append(out, is_done, 1)
    buffer_be32(out, <uint32_t>-1)


def are_acls(acls not None):
    """True for entries that can be written; others need a second look."""
    cdef buffer_t out
    memset(&out, 0, sizeof(out))
    try:
        return _put_acls(&out, acls)
    except UnicodeEncodeError:
        return False
    finally:
        buffer_free(&out)


cdef bint _put(buffer_t *out, int field, value) except -1:
    """False for a value that is not quite of the kind."""
    if field == c"s":
        return _put_text(out, value)
    if field == c"i":
        return _put_int(out, value)
    if field == c"a":
        return _put_acls(out, value)
    if field == c"f":
        buffer_append(out, b"\1" if value else b"\0", 1)
    elif value is None:
        buffer_be32(out, <uint32_t>-1)
    elif type(value) is bytes:
        buffer_be32(out, <uint32_t>PyBytes_GET_SIZE(value))
        buffer_append(out, PyBytes_AS_STRING(value), PyBytes_GET_SIZE(value))
    else:
        return False
    return True


cdef bint _put_text(buffer_t *out, text) except -1:
    cdef Py_ssize_t size
    cdef const char *at
    if type(text) is not str:
        return False
    at = PyUnicode_AsUTF8AndSize(text, &size)
    buffer_be32(out, <uint32_t>size)
    buffer_append(out, at, size)
    return True


cdef bint _put_int(buffer_t *out, number) except -1:
    cdef int is_beyond = 0
    cdef long value
    if not isinstance(number, int):
        return False
    value = PyLong_AsLongAndOverflow(number, &is_beyond)
    buffer_be32(out, <uint32_t>value)
    return not is_beyond and value == <int32_t>value


cdef bint _put_acls(buffer_t *out, acls) except -1:
    cdef tuple identity
    if type(acls) is not tuple and type(acls) is not list:
        return False
    buffer_be32(out, <uint32_t>len(acls))
    for acl in acls:
        if type(acl) is not _ACL or type((<tuple>acl)[1]) is not _Id or not _put_int(out, (<tuple>acl)[0]):
            return False
        identity = <tuple>(<tuple>acl)[1]
        if not _put_text(out, identity[0]) or not _put_text(out, identity[1]):
            return False
    return True


# ---- from replies to values

def value_of(reply, error):
    """The reply as it is."""
    if error is not None:
        raise error
    return reply


def none_if_missing(reply, error):
    """The reply as it is, None when there is no such znode."""
    if error is not None:
        if isinstance(error, _NoNodeError):
            return None
        raise error
    return reply


def data_and_stat(reply, error):
    """Data, empty if it is null, and Stat."""
    if error is not None:
        raise error
    return reply if reply[0] is not None else (b"", reply[1])


def true_of(reply, error):
    """True."""
    if error is not None:
        raise error
    return True


def made_below(str chroot not None, bint with_stat):
    """What gives the path that a create has made, as the user of this chroot ("": none) calls it; alone, or with its Stat."""

    def made(reply, error):
        if error is not None:
            if isinstance(error, _NoNodeError):
                error.add_note("It is the parent that is missing: makepath=True makes it.")
            raise error
        path, stat = (reply, None) if isinstance(reply, str) else reply
        path = path.removeprefix(chroot) or "/"
        return (path, stat) if with_stat else path

    return made


def children_of(reply, error):
    """The names as a list."""
    if error is not None:
        raise error
    return list(reply)


def children_and_stat(reply, error):
    """The names as a list, and Stat."""
    if error is not None:
        raise error
    return list(reply[0]), reply[1]


def acls_and_stat(reply, error):
    """The entries as a list, and Stat."""
    if error is not None:
        raise error
    return list(reply[0]), reply[1]
