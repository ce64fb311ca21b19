"""One end of TLS over memory, by Python's ssl: no socket, no clock.

    seal()      plain bytes that are to leave               take()  what is to go over the wire, that of a handshake, too
    unseal()    what the wire has brought, to plain bytes

Rule: which certificates are good the context says.  Whether one is that of whoever was meant, its owner judges.
Rule: one thread of a process reads; what it reads goes through the same memory for all connections."""

cimport cython
from cpython.buffer cimport PyBUF_READ, PyBUF_WRITE
from cpython.bytes cimport PyBytes_FromStringAndSize
from cpython.memoryview cimport PyMemoryView_FromMemory
from fastzk._core.memory.layout cimport buffer_append, buffer_t


cdef enum:
    WANT_READ = 2               # the errno of ssl.SSLWantReadError
    SMALL_BYTES = 4 << 10       # what is copied sooner than a view of it is made

# A record that was read, of one connection at a time, and the view of it that ssl writes to.
cdef char[RECORD_BYTES] RECORD
cdef object RECORD_VIEW = PyMemoryView_FromMemory(RECORD, RECORD_BYTES, PyBUF_WRITE)


cdef inline object given(const char *at, size_t size):
    """Bytes as ssl takes them."""
    return PyBytes_FromStringAndSize(at, size) if size <= SMALL_BYTES else PyMemoryView_FromMemory(<char *>at, size, PyBUF_READ)


@cython.final
cdef class TlsEnd:
    """Of a server or client of `context`.  Raises ssl.SSLError for whatever makes no sense, or is not believed."""

    def __cinit__(self, context not None, *, bint is_server):
        from ssl import MemoryBIO  # takes longer than all else here, and not every node needs it

        self.is_server = is_server
        self.incoming, self.outgoing = MemoryBIO(), MemoryBIO()
        self.feed, self.fetch = self.incoming.write, self.outgoing.read
        self.session = context.wrap_bio(self.incoming, self.outgoing, server_side=is_server)
        # What ssl.SSLObject passes all on to: a call less for each message, where it is there.
        within = getattr(self.session, "_sslobj", self.session)
        self.encrypt, self.decrypt = within.write, within.read
        if not is_server:
            self.shake_hands()

    cdef int shake_hands(self) except -1:
        """Goes on with it as far as the other side's words reach."""
        try:
            self.session.do_handshake()
        except OSError as error:
            if error.errno != WANT_READ:
                raise
            return 0
        self.certificate = self.session.getpeercert(True)
        self.is_open = True
        return 0

    cdef size_t seal(self, const char *at, size_t size) except? 0:
        """Takes plain bytes, and gives how many."""
        return self.encrypt(given(at, size))

    cdef bytes take(self):
        return self.fetch()

    cdef int unseal(self, const char *at, size_t size, buffer_t *plain) except -1:
        """Appends to `plain` what these bytes and those before them make."""
        cdef size_t count
        cdef bint is_in_place
        self.feed(given(at, size))
        if not self.is_open:
            self.shake_hands()
        while self.is_open:
            # The buffer is not made larger for that: there may be one for each of many clients.
            is_in_place = size > SMALL_BYTES and plain.capacity - plain.size >= RECORD_BYTES
            view = PyMemoryView_FromMemory(plain.data + plain.size, RECORD_BYTES, PyBUF_WRITE) if is_in_place else RECORD_VIEW
            try:
                count = self.decrypt(RECORD_BYTES, view)
            except OSError as error:
                if error.errno != WANT_READ:
                    raise
                break
            if not count:
                self.has_ended = True
                break
            if is_in_place:
                plain.size += count
            else:
                buffer_append(plain, RECORD, count)
            # That was a whole record.  Who asks for more than there is gets an error, which costs more than a small message.
            if not self.incoming.pending:
                break
        return 0
