"""The head of what an engine and a worker tell each other: link_t of _core/memory/layout.h."""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from fastzk._core.memory.layout cimport FZ_ASSERT, link_t
from fastzk.transport._ring cimport Ring
from libc.string cimport memset


cpdef bytes link_head(int kind, int worker, unsigned long long incarnation, unsigned long long sequence, unsigned long long zxid,
                      unsigned long long round_):
    """The bytes."""
    cdef bytes head = PyBytes_FromStringAndSize(NULL, sizeof(link_t))
    cdef link_t *it = <link_t *>PyBytes_AS_STRING(head)
    memset(it, 0, sizeof(link_t))
    it.kind, it.worker = kind, worker
    it.incarnation, it.sequence, it.zxid, it.round = incarnation, sequence, zxid, round_
    return head


cdef class Said:
    """One message of a worker."""


cpdef Said take_said(Ring ring):
    """The next one that has arrived; None when there is none."""
    cdef size_t size = 0
    cdef const link_t *it = <const link_t *>ring.take(&size)
    cdef Said said
    if it == NULL:
        return None
    FZ_ASSERT(size >= sizeof(link_t))
    said = Said.__new__(Said)
    said.kind, said.worker, said.count = it.kind, it.worker, it.count
    said.incarnation, said.sequence, said.round = it.incarnation, it.sequence, it.round
    said.payload = PyBytes_FromStringAndSize(<const char *>(it + 1), size - sizeof(link_t))
    return said
