"""The calls of a session on their way: see _pipeline.pxd for the rules.

The plain twins are frames.py and records.py; tests/property/test_client_flow.py compares.

    frame of a request   int32 size | int32 xid | int32 operation | fields
    frame of a reply     int32 size | int32 xid | int64 zxid | int32 err | fields, if err is 0"""

cimport cython
from fastzk._core.codes cimport ERR_NO_NODE, ERR_SYSTEM, ERR_THROTTLED_OP, OPCODE_EXISTS
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from cpython.ref cimport Py_INCREF
from cpython.tuple cimport PyTuple_SET_ITEM
from fastzk._core.jute cimport jute_bool, jute_bytes, jute_int, jute_left, jute_long, jute_over, jute_t
from fastzk._core.memory.layout cimport load_be32, load_be64, store_be32
from fastzk.client._call cimport AsyncResult, Call
from libc.stdint cimport int32_t, int64_t, uint32_t
from libc.string cimport memcmp, memcpy

from collections import deque

from fastzk import limits
from fastzk.client.call import Answer
from fastzk.client.watches import WatchKind
from fastzk.data import ACL, Id, ZnodeStat
from fastzk.defs import OpCode
from fastzk.errors import EXCEPTIONS, BadArgumentsError
from fastzk.wire.jute import RecordError
from fastzk.wire.records import MultiResult, decode_reply

cdef extern from "Python.h":
    ctypedef struct PyTupleObject:
        Py_hash_t ob_hash
    object PyType_GenericAlloc(type kind, Py_ssize_t count)
    void PyObject_GC_UnTrack(void *it) noexcept
    object PyUnicode_DecodeUTF8(const char *at, Py_ssize_t size, const char *errors)

cdef enum:
    REQUEST_HEAD = 12
    REPLY_HEADER = 16
    XID_MAX = 0x7FFFFFFF
    RESULT_ERROR = -1
    PLACE_SIZE = 4              # behind a page of a list: where the rest stands

cdef type _ZnodeStat = ZnodeStat
cdef type _ACL = ACL
cdef type _Id = Id
cdef type _MultiResult = MultiResult
cdef object _Answer = Answer
cdef object _DATA = WatchKind.DATA
cdef object _MALFORMED = object()
cdef object _decode_reply = decode_reply
cdef dict _EXCEPTIONS = EXCEPTIONS
cdef object _RecordError = RecordError
cdef object _BadArgumentsError = BadArgumentsError

cdef int REPLY_BYTES_MAX = limits.REPLY_BYTES_MAX
cdef int SEND_REQUESTS_MAX = limits.SEND_REQUESTS_MAX
cdef int SEND_BYTES_MAX = limits.SEND_BYTES_MAX
cdef int RESULTS_REMEMBERED_MAX = limits.RESULTS_REMEMBERED_MAX
cdef int REQUEST_BYTES_MAX = limits.REQUEST_BYTES_MAX
cdef int FRAME_BYTES_MAX = limits.FRAME_BYTES_MAX
cdef int PENDING_REQUESTS_MAX = limits.PENDING_REQUESTS_MAX

# Which fields a reply has, of the operations that are decoded here.
cdef enum:
    FORM_OTHER
    FORM_EMPTY
    FORM_STAT
    FORM_DATA_STAT
    FORM_STRING
    FORM_STRING_STAT
    FORM_STRINGS
    FORM_STRINGS_STAT
    FORM_ACLS_STAT
    FORM_RESULTS
    FORM_LONG
    FORMS = 256

cdef unsigned char[FORMS] _forms
for _op in range(FORMS):
    _forms[_op] = FORM_OTHER
_forms[OpCode.DELETE] = FORM_EMPTY
_forms[OpCode.EXISTS] = _forms[OpCode.SET_DATA] = _forms[OpCode.SET_ACL] = FORM_STAT
_forms[OpCode.GET_DATA] = FORM_DATA_STAT
_forms[OpCode.CREATE] = _forms[OpCode.SYNC] = FORM_STRING
_forms[OpCode.CREATE2] = FORM_STRING_STAT
_forms[OpCode.GET_CHILDREN] = FORM_STRINGS
_forms[OpCode.GET_CHILDREN2] = FORM_STRINGS_STAT
_forms[OpCode.GET_ACL] = FORM_ACLS_STAT
_forms[OpCode.MULTI] = _forms[OpCode.MULTI_READ] = FORM_RESULTS
_forms[OpCode.CREATE_CONTAINER] = _forms[OpCode.CREATE_TTL] = FORM_STRING_STAT
_forms[OpCode.CHECK] = FORM_EMPTY
_forms[OpCode.ADD] = FORM_LONG
# Those that can stand in a multi.
cdef unsigned char[FORMS] _forms_within
for _op in range(FORMS):
    _forms_within[_op] = FORM_OTHER
for _op in (OpCode.CREATE, OpCode.CREATE2, OpCode.CREATE_CONTAINER, OpCode.CREATE_TTL, OpCode.DELETE, OpCode.CHECK, OpCode.SET_DATA,
            OpCode.GET_DATA, OpCode.GET_CHILDREN):
    _forms_within[_op] = _forms[_op]


@cython.final
cdef class Pipeline:
    """What a Session knows of its calls."""

    def __init__(self, watches not None):
        """watches: the SessionWatches, told of reads, and asked what a removal is to say."""
        self.queue = deque()
        self.pending = deque()
        self.watches = watches
        self.data_watches, self.exist_watches = watches.by_path(WatchKind.DATA), watches.by_path(WatchKind.EXIST)
        self.child_watches = watches.by_path(WatchKind.CHILD)
        self.request_bytes_max = REQUEST_BYTES_MAX

    def excess(self, bytes body not None):
        """Why a request of such a body is not sent; None: it may be."""
        if not self.is_too_large(body):
            return None
        size = PyBytes_GET_SIZE(body) + REQUEST_HEADER_SIZE
        # A server that takes what all do says nothing of it, and one behind ZooKeeper's protocol (zk://), which remembers no
        # results, never does.
        may_take_more = self.request_bytes_max == FRAME_BYTES_MAX and not self.is_remembered
        more = "; if it is set higher there, use the native port: over zk:// that is not told" if may_take_more else ""
        return _BadArgumentsError(
            f"a request of {size} bytes; the server takes {self.request_bytes_max} (--max-request-bytes){more}")

    def take_calls(self, bytes head not None, double now=0.0):
        """The next message: head, and the calls that may leave now; None when that is nothing."""
        return self.encode(head, True, now)

    def take_replies(self, bytes message not None, Py_ssize_t at, list outcomes not None):
        """Takes plain replies that stand in a message from a position on; gives the one behind them."""
        return at + self.take(PyBytes_AS_STRING(message) + at, PyBytes_GET_SIZE(message) - at, outcomes, True)

    def settle_replies(self, bytes message not None):
        """The same, completing results at once; gives the position behind those that were taken."""
        return self.take(PyBytes_AS_STRING(message), PyBytes_GET_SIZE(message), None, True)

    cdef bytes encode(self, bytes head, bint is_own, double now):
        cdef list chosen = []
        cdef Call call
        cdef Py_ssize_t size = 0
        cdef int room = min(<int>len(self.queue), SEND_REQUESTS_MAX)
        cdef int logged_max = RESULTS_REMEMBERED_MAX if self.is_remembered else PENDING_REQUESTS_MAX
        while room and size < SEND_BYTES_MAX:
            call = self.queue[0]
            if call.is_logged and self.logged_count >= logged_max:
                break  # it and all behind it, for they are done in order
            if call.removes is not None:
                if not is_own:
                    break
                self.watches.choose_removal(call, self.pending)
            self.logged_count += call.is_logged
            if not call.xid:
                call.xid = self.xid = self.xid + 1 if self.xid < XID_MAX else 1
            call.tries += 1
            call.sent_at = now
            self.pending.append(self.queue.popleft())
            chosen.append(call)
            size += PyBytes_GET_SIZE(call.body)
            room -= 1
        if not chosen and not head:
            return None
        self.sent_at = now
        return _message(head, chosen, size)

    cdef Py_ssize_t take(self, const char *data, Py_ssize_t size, list outcomes, bint is_own) except -1:
        cdef Py_ssize_t at = 0
        cdef int32_t frame
        self.taken = 0
        while size - at >= 4 + REPLY_HEADER:
            frame = <int32_t>load_be32(data + at)
            if frame < REPLY_HEADER or frame > REPLY_BYTES_MAX or frame > size - at - 4:
                break
            if not self.take_one(data + at + 4, frame, outcomes, is_own):
                break
            at += 4 + frame
            self.taken = at
        return at

    cdef bint take_one(self, const char *data, Py_ssize_t size, list outcomes, bint is_own) except -1:
        cdef Call call
        cdef AsyncResult result = None
        cdef int32_t xid = <int32_t>load_be32(data)
        cdef int64_t zxid = <int64_t>load_be64(data + 4)
        cdef int32_t err = <int32_t>load_be32(data + 12)
        cdef tuple made
        if xid <= 0 or zxid < self.last_zxid or not self.pending:
            return False
        call = self.pending[0]
        if call.xid != xid or not (call.is_plain or call.is_watching):
            return False
        if outcomes is None:
            result = call.token
        if not is_own and (result.has_followers(err != 0) or not result.is_quick):
            return False
        value = error = None
        if err:
            kind = _EXCEPTIONS.get(err) if err != ERR_SYSTEM and err != ERR_THROTTLED_OP and not call.is_large() else None
            if kind is not None:
                error = kind(call.path) if call.path else kind()
            elif is_own:
                error = call.failure(err)
            else:
                return False
        elif not is_own and (call.op >= FORMS or call.op < 0 or _forms[call.op] == FORM_OTHER):
            return False
        else:
            value = decode(call.op, data + REPLY_HEADER, size - REPLY_HEADER)
            if value is _MALFORMED:
                return False
        if result is not None and result.finish is not None:
            made = result.made(value, error)
            value, error = made[0], made[1]
        if call.is_watching:
            self.enter_watch(call, err)
        self.pending.popleft()
        self.logged_count -= call.is_logged
        self.last_zxid = zxid
        self.asked_at = max(self.asked_at, call.sent_at)
        if result is None:
            outcomes.append(_Answer(call, value, error, zxid))
        else:
            result.settle(value, error, zxid)
        return True

    cdef int enter_watch(self, Call call, int32_t err) except -1:
        cdef dict by_path = self.data_watches if call.watch is _DATA else self.child_watches
        if err == ERR_NO_NODE and call.op == OPCODE_EXISTS:
            by_path = self.exist_watches
        elif err:
            return 0
        (<dict>by_path.setdefault(call.path, {}))[call.function] = None
        return 0


cdef bytes _message(bytes head, list calls, Py_ssize_t body_bytes):
    cdef Py_ssize_t head_size = PyBytes_GET_SIZE(head)
    cdef bytes message = PyBytes_FromStringAndSize(NULL, head_size + body_bytes + REQUEST_HEAD * len(calls))
    cdef char *at = PyBytes_AS_STRING(message)
    cdef Call call
    cdef Py_ssize_t size
    memcpy(at, PyBytes_AS_STRING(head), head_size)
    at += head_size
    for call in calls:
        size = PyBytes_GET_SIZE(call.body)
        store_be32(at, <uint32_t>(size + REQUEST_HEAD - 4))
        store_be32(at + 4, <uint32_t>call.xid)
        store_be32(at + 8, <uint32_t>call.op)
        memcpy(at + REQUEST_HEAD, PyBytes_AS_STRING(call.body), size)
        at += REQUEST_HEAD + size
    return message


# ---- replies' values

cdef object decode(int op, const char *data, Py_ssize_t size):
    """The value of a reply's fields, as decode_reply() of records.py gives it; _MALFORMED when they are none."""
    cdef jute_t reader = jute_over(data, size)
    cdef int form = _forms[op] if 0 <= op < FORMS else FORM_OTHER
    if form == FORM_OTHER:
        try:
            return _decode_reply(op, PyBytes_FromStringAndSize(data, size))
        except _RecordError:
            return _MALFORMED
    value = _results(&reader) if form == FORM_RESULTS else _value(&reader, form)
    if form == FORM_STRINGS_STAT and jute_left(&reader) == PLACE_SIZE and not reader.failed:
        value = (value[0], value[1], jute_int(&reader))
    return _MALFORMED if reader.failed or jute_left(&reader) else value


cdef object _value(jute_t *reader, int form):
    value = stat = None
    if form == FORM_LONG:
        return jute_long(reader)
    if form == FORM_DATA_STAT:
        value = _data(reader)
    elif form == FORM_STRING or form == FORM_STRING_STAT:
        value = _string(reader)
    elif form == FORM_STRINGS or form == FORM_STRINGS_STAT:
        value = _strings(reader)
    elif form == FORM_ACLS_STAT:
        value = _acls(reader)
    if form not in (FORM_EMPTY, FORM_STRING, FORM_STRINGS):
        stat = _stat(reader)
    if reader.failed:
        return None
    if form == FORM_STAT:
        return stat
    return value if stat is None else _pair(value, stat)


cdef object _results(jute_t *reader):
    """Of a multi: for each operation  int32 operation | bool 0 | int32 err | fields,  and at the end the bool is 1."""
    cdef list results = []
    cdef object result
    cdef int op, err
    while True:
        op = jute_int(reader)
        if jute_bool(reader) or reader.failed:
            jute_int(reader)
            return tuple(results)
        err = jute_int(reader)
        value = None
        if op == RESULT_ERROR:
            err = jute_int(reader)
        elif 0 <= op < FORMS and _forms_within[op] != FORM_OTHER:
            value = _value(reader, _forms_within[op])
        else:
            reader.failed = True
            return None
        result = _new_tuple(_MultiResult, 3)
        _put(result, 0, op)
        _put(result, 1, err)
        _put(result, 2, value)
        results.append(result)


cdef object _pair(value, stat):
    cdef tuple pair = (value, stat)
    if value is None or type(value) is bytes:
        PyObject_GC_UnTrack(<void *>pair)  # no cycle can go through it: the collector need not look at very many
    return pair


cdef object _data(jute_t *reader):
    cdef int32_t size
    cdef const char *at = jute_bytes(reader, &size)
    return None if at == NULL else PyBytes_FromStringAndSize(at, size)


cdef object _string(jute_t *reader):
    cdef int32_t size
    cdef const char *at = jute_bytes(reader, &size)
    if at == NULL:
        reader.failed = True
        return None
    try:
        return PyUnicode_DecodeUTF8(at, size, NULL)
    except UnicodeDecodeError:
        reader.failed = True
        return None


cdef object _any_text(jute_t *reader):
    """As ANY_TEXT of wire/jute.py."""
    cdef int32_t size
    cdef const char *at = jute_bytes(reader, &size)
    return "" if at == NULL else PyUnicode_DecodeUTF8(at, size, b"replace")


cdef object _strings(jute_t *reader):
    cdef int32_t count = jute_int(reader)
    cdef list names = []
    if count < -1 or (count > 0 and <size_t>count > jute_left(reader)):
        reader.failed = True
    while count > 0 and not reader.failed:
        names.append(_string(reader))
        count -= 1
    return tuple(names)


cdef bytes _last_acls = b""
cdef tuple _last_entries = ()


cdef object _acls(jute_t *reader):
    """Most znodes have the ACL of the one that was asked for before, so its entries are kept."""
    global _last_acls, _last_entries
    cdef const char *begin = reader.at
    cdef jute_t again = reader[0]
    cdef int32_t count = jute_int(reader)
    cdef int32_t size
    cdef list entries = []
    if count < -1 or (count > 0 and <size_t>count > jute_left(reader)):
        reader.failed = True
    while count > 0 and not reader.failed:
        jute_int(reader)
        jute_bytes(reader, &size)
        jute_bytes(reader, &size)
        count -= 1
    if reader.failed:
        return None
    if reader.at - begin == PyBytes_GET_SIZE(_last_acls) and not memcmp(begin, PyBytes_AS_STRING(_last_acls), reader.at - begin):
        return _last_entries
    for _ in range(jute_int(&again)):
        entries.append(_acl(&again))
    reader.failed = again.failed
    if not again.failed:
        _last_acls, _last_entries = PyBytes_FromStringAndSize(begin, reader.at - begin), tuple(entries)
    return tuple(entries)


cdef object _acl(jute_t *reader):
    cdef object entry = _new_tuple(_ACL, 2)
    cdef object identity = _new_tuple(_Id, 2)
    _put(entry, 0, jute_int(reader))
    _put(entry, 1, identity)
    _put(identity, 0, _any_text(reader))
    _put(identity, 1, _any_text(reader))
    return entry


cdef object _stat(jute_t *reader):
    cdef object stat
    if reader.failed or jute_left(reader) < 68:
        reader.failed = True
        return None
    stat = _new_tuple(_ZnodeStat, 11)
    _put(stat, 0, jute_long(reader))
    _put(stat, 1, jute_long(reader))
    _put(stat, 2, jute_long(reader))
    _put(stat, 3, jute_long(reader))
    _put(stat, 4, jute_int(reader))
    _put(stat, 5, jute_int(reader))
    _put(stat, 6, jute_int(reader))
    _put(stat, 7, jute_long(reader))
    _put(stat, 8, jute_int(reader))
    _put(stat, 9, jute_int(reader))
    _put(stat, 10, jute_long(reader))
    PyObject_GC_UnTrack(<void *>stat)  # as of a pair
    return stat


cdef inline object _new_tuple(type kind, Py_ssize_t count):
    """A named tuple for _put() to fill."""
    made = PyType_GenericAlloc(kind, count)
    (<PyTupleObject *>made).ob_hash = -1    # not known yet; Python would take the 0 for it
    return made


cdef inline int _put(object stat, Py_ssize_t index, number) except -1:
    Py_INCREF(number)  # which SET_ITEM takes over
    PyTuple_SET_ITEM(stat, index, number)
    return 0
