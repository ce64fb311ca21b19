"""Clients inside TLS, as a worker sees them: bytes in and out through memory (transport/_tls.pyx), and who shows which certificate.

    handshake -> door.let_in(certificate): who that is -> the client's bytes, as they would come in the clear

The loop asks without the interpreter's lock, which is taken here for as long as ssl works; no bytecode runs but for a handshake.

Rule: who is not let in is told why: by TLS itself, or, where that has no word for it, in the protocol of fastzk's own clients.
Rule: of what a client does not take SEALED_BYTES at most are sealed; all of it stays in its output, which is limited."""

from cpython.ref cimport Py_DECREF, Py_INCREF
from fastzk._core.memory.layout cimport (
    FZ_ASSERT, buffer_append, buffer_begin, buffer_clear, buffer_consume, buffer_free, buffer_live)
from fastzk.node.worker.connection cimport SENT_BYTES_MAX, connection_t
from fastzk.node.worker.zmtp_client cimport NATIVE_REFUSAL, NATIVE_REFUSAL_BYTES, native_may_end, native_put, native_t
from fastzk.transport._linux cimport MSG_DONTWAIT, MSG_NOSIGNAL, SHUT_WR, send, shutdown
from fastzk.transport._tls cimport TlsEnd
from libc.errno cimport EAGAIN, EINTR, EPROTO, errno
from libc.stdlib cimport calloc, free


cdef class TlsClients:
    """Those of one loop.  door (node/security/tls_door.py) says who may come in."""

    def __cinit__(self, door not None):
        self.door = door

    def __dealloc__(self):
        buffer_free(&self.plain)
        buffer_free(&self.framed)
        buffer_free(&self.identities)

    cdef tls_t *open(self) noexcept nogil:
        cdef tls_t *t = NULL
        cdef void *end = self.new_end() if self.shaking < SHAKING_MAX else NULL
        if end != NULL:
            t = <tls_t *>calloc(1, sizeof(tls_t))
            FZ_ASSERT(t != NULL)
            t.end, t.is_shaking = end, True
            self.shaking += 1
        return t

    cdef void *new_end(self) noexcept with gil:
        """A reference of the caller's; NULL: it cannot be made."""
        try:
            end = TlsEnd(self.door.context, is_server=True)
        except Exception as error:
            self.door.refusals.tell("", error)
            return NULL
        Py_INCREF(end)
        return <void *>end

    cdef void close(self, tls_t *t) noexcept nogil:
        if t.is_shaking:
            self.shaking -= 1
        else:
            self.shaken -= 1
        buffer_free(&t.sealed)
        with gil:
            Py_DECREF(<TlsEnd>t.end)
        free(t)

    cdef bint is_too_early(self, const tls_t *t) noexcept nogil:
        """Who is answered never is: if all were, and none let in before its time is over, nobody would ever be."""
        return not t.is_answered and self.shakes_left <= 0

    cdef int take(self, tls_t *t, const char *at, size_t size, const connection_t *c) noexcept with gil:
        try:
            return self.unsealed(t, at, size)
        except Exception as error:
            buffer_clear(&self.plain)
            self.door.refusals.tell(c.address.text[:c.address.size].decode() if c.address != NULL else "", error)
            return TLS_FAULT

    cdef int unsealed(self, tls_t *t, const char *at, size_t size) except -1:
        """Raises what the client, or its certificate, is not let in for."""
        cdef TlsEnd end = <TlsEnd>t.end
        cdef int found = TLS_BYTES
        cdef size_t piece
        if not t.is_answered:
            self.shakes_left -= 1
        try:
            while size and not end.has_ended:
                piece = min(size, <size_t>FED_BYTES)
                end.unseal(at, piece, &self.plain)
                at += piece
                size -= piece
        finally:
            if t.is_shaking:
                self.keep(t, end.take())
                t.is_answered = buffer_live(&t.sealed) != 0 or t.is_answered
        if t.is_shaking and end.is_open:
            t.is_shaking = False
            self.shaking -= 1
            self.shaken += 1
            who = self.door.let_in(end.certificate)
            t.is_refused = who is None
            if who is not None:
                buffer_clear(&self.identities)
                buffer_append(&self.identities, <const char *>who, len(who))
                found = TLS_OPENED
        if t.is_refused and buffer_live(&self.plain):
            if buffer_begin(&self.plain)[0] == <char>0xff:
                end.seal(NATIVE_REFUSAL, NATIVE_REFUSAL_BYTES)
                self.keep(t, end.take())
            raise self.door.refusal(end.certificate)
        if end.outgoing.pending > ASKED_BYTES_MAX:
            raise ValueError("asks for handshakes again and again, and for nothing else")
        return found | TLS_ENDED if end.has_ended else found

    cdef object certificate(self, tls_t *t):
        """What it has shown, in DER; None before it has, or if it was not asked."""
        return (<TlsEnd>t.end).certificate

    cdef int keep(self, tls_t *t, bytes sealed) except -1:
        buffer_append(&t.sealed, <const char *>sealed, len(sealed))
        return 0

    cdef bint seal(self, tls_t *t, const char *at, size_t size) noexcept with gil:
        """False: it cannot be done, and whoever reads from the client hears why."""
        cdef TlsEnd end = <TlsEnd>t.end
        cdef size_t done
        try:
            while size:
                done = end.seal(at, size)
                at += done
                size -= done
                self.keep(t, end.take())
        except Exception:
            return False
        return True

    cdef bint say_end(self, tls_t *t) noexcept with gil:
        """As TLS says it."""
        cdef TlsEnd end = <TlsEnd>t.end
        try:
            end.session.unwrap()
        except Exception:  # the other side has not said the same yet, or there was a fault
            pass
        try:
            self.keep(t, end.take())
        except Exception:
            return False
        return True

    cdef int say(self, tls_t *t, native_t *native, int fd, const char *output, size_t size, size_t *gone) noexcept nogil:
        cdef bint is_sealed
        cdef int error
        gone[0] = 0
        while True:
            error = flushed(t, fd)
            if error or t.is_shaking:
                return error
            gone[0] += min(t.owed, size - gone[0])  # less is left of it once the connection was aborted
            t.owed = 0
            if SENT_BYTES_MAX <= gone[0] < size:
                return EAGAIN                       # it is another's turn
            if native != NULL:
                t.owed = native_put(native, output + gone[0], size - gone[0], SEALED_BYTES, &self.framed)
                if not buffer_live(&self.framed):
                    return 0
                is_sealed = self.seal(t, buffer_begin(&self.framed), buffer_live(&self.framed))
                buffer_clear(&self.framed)
            else:
                t.owed = min(size - gone[0], <size_t>SEALED_BYTES)
                if not t.owed:
                    return 0
                is_sealed = self.seal(t, output + gone[0], t.owed)
            if not is_sealed:
                return EPROTO

    cdef bint part(self, tls_t *t, native_t *native, int fd) noexcept nogil:
        cdef int error
        if not (self.say_end(t) if native == NULL else native_may_end(native) and self.seal(t, b"\0\0", 2)):
            return False
        error = flushed(t, fd)
        if error == 0 and native == NULL:
            shutdown(fd, SHUT_WR)
        return error == 0 or error == EAGAIN


cdef int flushed(tls_t *t, int fd) noexcept nogil:
    """Sends what is sealed: 0, or the errno."""
    cdef ssize_t count
    while buffer_live(&t.sealed):
        count = send(fd, buffer_begin(&t.sealed), buffer_live(&t.sealed), MSG_NOSIGNAL | MSG_DONTWAIT)
        if count > 0:
            buffer_consume(&t.sealed, count)
        elif errno != EINTR:
            return errno
    if t.sealed.capacity > KEPT_BYTES:
        buffer_free(&t.sealed)
    return 0
