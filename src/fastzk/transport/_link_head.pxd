"""See _link_head.pyx."""


cdef class LinkHead:
    cdef readonly unsigned int magic
    cdef readonly unsigned int version
    cdef readonly bint knows_askers
    cdef readonly bint knows_synced
    cdef readonly long long sender
    cdef readonly unsigned long long uid
    cdef readonly unsigned long long history
    cdef readonly unsigned long long incarnation
    cdef readonly unsigned long long sequence

    cpdef bint take(self, bytes part) except -1


cpdef bytes pack_head(long long sender, unsigned long long uid, unsigned long long history, unsigned long long incarnation,
                      unsigned long long sequence)
