"""One end of a connection in ZeroMQ's protocol: ZMTP 3.1 (rfc.zeromq.org/spec/37), the mechanism NULL, a DEALER's or a ROUTER's.

libzmq gives every message to a thread of its own, which gives it to the kernel, and so on the other side: four more threads to wake
for a question and its answer.  The engine has a few connections, and reads and writes them itself.
On the wire nothing differs, which libzmq judges (tests/unit/test_zmtp.py).

    greeting, 64 bytes, each way -> READY, each way -> messages: frames, all but the last with FRAME_MORE

Inside TLS (_tls.pyx) it is the same.  Who was called sees by the first byte what the other side speaks; who calls knows it.

Rule: nothing waits.  What the kernel does not take at once stays in `out`, and leaves when there is room.
Rule: whatever makes no sense ends the connection, and `fault` says why; nothing that came before is lost by it."""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from fastzk._core.memory.layout cimport (
    buffer_append, buffer_begin, buffer_consume, buffer_free, buffer_live, buffer_room, load_be64, store_be64)
from fastzk.transport._linux cimport IPPROTO_TCP, MSG_DONTWAIT, MSG_NOSIGNAL, TCP_QUICKACK, close, recv, send_both, setsockopt
from fastzk.transport._linux cimport send as send_some
from fastzk.transport._tls cimport TlsEnd
from fastzk.transport._waiter cimport Waiter
from libc.errno cimport EAGAIN, EINTR, errno
from libc.stdint cimport uint8_t, uint64_t
from libc.string cimport memcmp, strerror

cdef enum:
    TLS_ALERT = 0x15            # the first byte of what TLS says, when it refuses and else
    TLS_HANDSHAKE = 0x16
    UNCOPIED_BYTES = 4 << 10    # the last part of a message, from so many bytes on, goes to the kernel from where it lies
    DELAY_ACKS_READS = 64       # the kernel forgets it in each pause, and is told again after so many

# What was read and is still encrypted, of one connection at a time.
cdef char[READ_BYTES] SEALED

cdef bytes GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x01" + b"NULL".ljust(20, b"\0") + bytes(32)


cdef bytes property_of(bytes name, bytes value):
    return bytes([len(name)]) + name + len(value).to_bytes(4, "big") + value


cdef bytes value_of(bytes name, bytes properties):
    """Empty if there is no such property."""
    cdef Py_ssize_t at = 0, begin, end
    while at < len(properties):
        begin = at + 1 + properties[at] + 4
        end = begin + int.from_bytes(properties[begin - 4:begin], "big")
        if properties[at + 1:begin - 4] == name:
            return properties[begin:end]
        at = end
    return b""


cdef void delay_acks(int fd) noexcept:
    """Nothing goes back on a link, so Linux would send a segment of its own for each message, inside recv(), while a write waits.
    After this it does so for every second one, as on a connection that answers.  A socket that refuses is only slower."""
    cdef int is_quick = 0
    setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &is_quick, sizeof(is_quick))


cdef str reason_of(error):
    """What OpenSSL says of an ssl.SSLError."""
    return getattr(error, "verify_message", None) or (getattr(error, "reason", None) or str(error)).replace("_", " ").lower()


@cython.final
cdef class Connection:
    """Owns `fd`, a non-blocking socket that is connected or about to be; `waiter` gives this object when there is something to
    receive().  Raises OSError when it cannot be waited for.

    tls: speaks inside it; who was called takes those in, too, who begin in the clear, unless `clear_refusal` says why not.
    own_id: of the node that was called; a caller who has meant another one ends the connection."""

    def __cinit__(
        self, int fd, Waiter waiter not None, *, str socket_type, size_t message_bytes_max, size_t taken_bytes_max=0,
        TlsEnd tls=None, str clear_refusal=None, int own_id=0
    ):
        self.ready = b"\x05READY" + property_of(b"Socket-Type", socket_type.encode()) + property_of(b"Identity", b"")
        if own_id:
            self.ready += property_of(b"X-Node", b"%d" % own_id)
        if socket_type == "ROUTER":
            self.ready += property_of(b"X-Port", b"ensemble")   # for who has mixed up a node's ports (spoken.py)
        self.fd = -1
        self.waiter = waiter
        self.message_bytes_max = message_bytes_max
        self.taken_bytes_max = taken_bytes_max or message_bytes_max
        self.tls = tls
        self.clear_refusal = clear_refusal
        self.sealed = b""
        self.parts = []
        waiter.add(fd, self)
        self.fd = fd
        if tls is None or not tls.is_server:
            self.greet()
            self.flush()

    def __dealloc__(self):
        if self.fd >= 0:
            close(self.fd)
        buffer_free(&self.got)
        buffer_free(&self.out)

    def close(self) -> None:
        """Ends the connection; what the kernel has taken still arrives."""
        if self.fd >= 0:
            self.waiter.remove(self.fd)
            close(self.fd)
        self.fd = -1
        buffer_free(&self.out)
        self.tls = None
        self.sealed = b""

    @property
    def certificate(self) -> bytes | None:
        """What the other side has shown, in DER; None in the clear, and before."""
        return self.tls.certificate if self.tls is not None else None

    @property
    def head(self) -> bytes:
        """The first part of the message under way, empty before it is there."""
        return self.parts[0] if self.parts else b""

    def trust(self) -> None:
        """From now on the other side may send as much as we do; receive() goes on with what was held."""
        self.taken_bytes_max = self.message_bytes_max
        self.is_held = False

    def give_up(self, why: str) -> None:
        """Ends it with a reason, like a fault of the other side, who may come again at once."""
        self.is_held = False
        self.fail(why)

    def refuse(self, why: str) -> None:
        """Ends it since the other side is not who it should be, and tells it so."""
        reason = why.encode("ascii", "replace")[:255]
        said = b"\x05ERROR" + bytes([len(reason)]) + reason
        self.is_held = False
        if self.fault is None:
            self.put(FRAME_COMMAND, PyBytes_AS_STRING(said), PyBytes_GET_SIZE(said))
            if not self.wants_room:
                self.flush()
        self.is_refused = True
        self.fail(why)

    def ask_anew(self) -> None:
        """Asks who has called to make another connection, and then to end this one: nothing is lost by it."""
        self.put(FRAME_COMMAND, b"\x04ANEW", 5)
        if not self.wants_room:
            self.flush()

    cpdef size_t held_bytes(self) noexcept:
        """Memory that the other side makes us hold."""
        return self.got.capacity + self.out.capacity + PyBytes_GET_SIZE(self.sealed) + self.parts_bytes

    cpdef bint send(self, bytes head, parts) except -1:
        """Sends one message: the head and the parts, at least one.  False when it was dropped: the other side is not ready, or
        too much waits for it already."""
        cdef const uint8_t[::1] view
        cdef Py_ssize_t left = len(parts)
        cdef const char *at
        cdef size_t size
        if not self.is_ready or self.fault is not None or buffer_live(&self.out) > self.message_bytes_max:
            return False
        self.put(FRAME_MORE, PyBytes_AS_STRING(head), PyBytes_GET_SIZE(head))
        for part in parts:
            left -= 1
            if type(part) is bytes:
                at, size = PyBytes_AS_STRING(part), PyBytes_GET_SIZE(part)
            else:
                view = part
                at, size = <const char *>&view[0] if view.shape[0] else NULL, view.shape[0]
            if left or size < UNCOPIED_BYTES or self.wants_room or self.tls is not None:
                self.put(FRAME_MORE if left else 0, at, size)
            else:
                self.send_last(at, size)
        if not self.wants_room and self.fault is None:
            self.flush()
        return self.fault is None

    cpdef list receive(self):
        """The messages that have arrived, each a list of its parts; writes what waits, if there is room for it now."""
        cdef list messages = []
        if self.fd < 0 or self.fault is not None:
            return messages
        if self.wants_room:
            self.flush()
        self.read_more(messages)
        if self.need and self.fault is None and self.is_trusted():
            self.read_more(messages)    # the rest of a large frame is mostly there, and its owner is spared a turn
        return messages

    cdef bint has_room(self) noexcept:
        """Whether a message leaves at once: nothing is before it."""
        return (self.is_ready and self.fault is None and not buffer_live(&self.out)
                and self.sealed_sent == <size_t>PyBytes_GET_SIZE(self.sealed))

    # ---- to the kernel

    cdef void greet(self) noexcept:
        buffer_append(&self.out, PyBytes_AS_STRING(GREETING), GREETING_BYTES)
        self.put(FRAME_COMMAND, PyBytes_AS_STRING(self.ready), PyBytes_GET_SIZE(self.ready))

    cdef void put(self, int flags, const void *at, size_t size) noexcept:
        """One frame."""
        self.put_head(flags, size)
        buffer_append(&self.out, at, size)

    cdef void put_head(self, int flags, size_t size) noexcept:
        cdef uint8_t *head = <uint8_t *>buffer_room(&self.out, 9)
        if size > 255:
            head[0] = <uint8_t>(flags | FRAME_LONG)
            store_be64(<char *>head + 1, size)
            self.out.size += 9
        else:
            head[0] = <uint8_t>flags
            head[1] = <uint8_t>size
            self.out.size += 2

    cdef int send_last(self, const char *at, size_t size) except -1:
        """The last frame of a message, with all before it; only what the kernel does not take of it is copied."""
        cdef size_t before, gone
        cdef ssize_t count
        self.put_head(0, size)
        before = buffer_live(&self.out)
        count = send_both(self.fd, buffer_begin(&self.out), before, at, size)
        if count < 0 and errno != EAGAIN and errno != EINTR:
            return self.fail(strerror(errno).decode())
        gone = max(count, 0)
        self.sent_bytes += gone
        buffer_consume(&self.out, min(gone, before))
        gone -= min(gone, before)
        buffer_append(&self.out, at + gone, size - gone)
        return 0

    cdef int flush(self) except -1:
        cdef const char *at
        cdef size_t size
        cdef ssize_t count
        cdef bint has_asked = False     # TLS, whether it has something to say itself
        while True:
            if self.tls is None:
                at, size = buffer_begin(&self.out), buffer_live(&self.out)
            else:
                if self.sealed_sent == <size_t>PyBytes_GET_SIZE(self.sealed) and (buffer_live(&self.out) or not has_asked):
                    self.seal_more()
                    has_asked = True
                at, size = PyBytes_AS_STRING(self.sealed) + self.sealed_sent, PyBytes_GET_SIZE(self.sealed) - self.sealed_sent
            if not size:
                break
            count = send_some(self.fd, at, size, MSG_DONTWAIT | MSG_NOSIGNAL)
            if count >= 0:
                self.sent_bytes += count
                if self.tls is None:
                    buffer_consume(&self.out, count)
                else:
                    self.sealed_sent += count
            elif errno == EAGAIN:
                break
            elif errno != EINTR:
                self.fail(strerror(errno).decode())
                return 0
        if self.wants_room != (size != 0):
            self.wants_room = not self.wants_room
            self.waiter.want_room(self.fd, self.wants_room)
        if not self.wants_room and self.out.capacity > KEPT_BYTES:
            buffer_free(&self.out)
        return 0

    cdef int seal_more(self) except -1:
        """Encrypts the next piece of `out`, once hands are shaken; before that their shaking is what there is to say."""
        if self.tls.is_open and buffer_live(&self.out):
            buffer_consume(&self.out, self.tls.seal(buffer_begin(&self.out), min(buffer_live(&self.out), <size_t>SEALED_BYTES)))
        self.sealed, self.sealed_sent = self.tls.take(), 0
        return 0

    # ---- from the kernel

    cdef bint is_trusted(self) noexcept:
        return self.taken_bytes_max == self.message_bytes_max

    cdef int read_more(self, list messages) except -1:
        """And takes what is whole then."""
        cdef size_t size = READ_BYTES if self.is_trusted() else SMALL_BYTES
        if not buffer_live(&self.got) and self.got.capacity > KEPT_BYTES:
            buffer_free(&self.got)
        if self.tls is not None:
            self.read_sealed(size)
        else:
            size = max(size, self.need)
            self.got.size += self.read(buffer_room(&self.got, size), size)
        while self.take_frame(messages) if self.is_greeted else self.take_greeting():
            pass
        return 0

    cdef size_t read(self, char *at, size_t size) except? 0:
        """What is there, 0 when nothing is."""
        cdef ssize_t count = recv(self.fd, at, size, MSG_DONTWAIT)
        if count > 0:
            self.reads += 1
            if self.reads % DELAY_ACKS_READS == 0:
                delay_acks(self.fd)
            return count
        if count == 0:
            self.fail("the other side has closed it")
        elif errno != EAGAIN and errno != EINTR:
            self.fail(strerror(errno).decode())
        return 0

    cdef int read_sealed(self, size_t size) except -1:
        """A piece, and more of them while a frame is under way: whole ones must not be lost when the other side ends."""
        cdef size_t count, wanted = buffer_live(&self.got) + self.need
        while True:
            count = self.read(SEALED, size)
            if count:
                self.take_sealed(SEALED, count)
            if count < size or self.tls is None or self.fault is not None or buffer_live(&self.got) >= wanted:
                return 0

    cdef int take_sealed(self, const char *at, size_t size) except -1:
        cdef bint was_open = self.tls.is_open
        if not self.has_heard:
            self.has_heard = True
            self.take_first(<uint8_t>at[0])
            if self.fault is not None:
                return 0
            if self.tls is None:
                buffer_append(&self.got, at, size)
                return 0
        try:
            self.tls.unseal(at, size, &self.got)
        except (OSError, ValueError) as error:  # ssl.SSLError is the former
            self.is_refused = True
            self.fail(f"no TLS: {reason_of(error)}")
            self.flush()    # the other side is told why
            return 0
        if not was_open:
            self.flush()
        return 0

    cdef int take_first(self, uint8_t first) except -1:
        """The other side has begun, and shows what it speaks."""
        if first in (TLS_HANDSHAKE, TLS_ALERT):
            if self.tls.is_server:
                self.greet()
        elif first != 0xff:
            self.fail("the other side speaks neither TLS nor ZMTP 3")
        elif not self.tls.is_server:
            self.is_refused = True
            self.fail("the other side speaks without TLS only")
        else:
            self.tls = None
            if self.clear_refusal is None:
                self.greet()
                self.flush()
            else:
                buffer_append(&self.out, PyBytes_AS_STRING(GREETING), GREETING_BYTES)
                self.refuse(self.clear_refusal)
        return 0

    cdef bint take_greeting(self) except -1:
        cdef const uint8_t *at = <const uint8_t *>buffer_begin(&self.got)
        cdef size_t live = buffer_live(&self.got)
        # As soon as it can be seen: who speaks something else waits for an answer.
        if (live and at[0] != 0xff) or (live >= 10 and not at[9] & 1) or (live >= 11 and at[10] < 3):
            self.fail("the other side does not speak ZMTP 3")
            return False
        if live < GREETING_BYTES:
            return False
        if memcmp(at + 12, PyBytes_AS_STRING(GREETING) + 12, 20) != 0:
            self.fail("the other side asks for another security mechanism than NULL")
            return False
        buffer_consume(&self.got, GREETING_BYTES)
        self.is_greeted = True
        return True

    cdef bint take_frame(self, list messages) except -1:
        """Takes the next frame, if all of it is there."""
        cdef const char *at = buffer_begin(&self.got)
        cdef size_t live = buffer_live(&self.got), head
        cdef uint64_t size
        cdef uint8_t flags
        if live < 2:
            return False
        flags = <uint8_t>at[0]
        head = 9 if flags & FRAME_LONG else 2
        if live < head:
            return False
        size = load_be64(at + 1) if flags & FRAME_LONG else <uint8_t>at[1]
        if flags > 7 or (flags & FRAME_COMMAND and flags & FRAME_MORE) or not (self.is_ready or flags & FRAME_COMMAND):
            self.fail(f"a frame with flags {flags:#x}")
            return False
        if size > self.message_bytes_max or self.parts_bytes + size > self.message_bytes_max:
            self.fail(f"a message of more than {self.message_bytes_max} bytes")
            return False
        if self.parts_bytes + size > self.taken_bytes_max:
            self.is_held = True
            return False
        if live < head + size:
            self.need = head + size - live
            return False
        self.need = 0
        buffer_consume(&self.got, head + size)      # its bytes stay where they are until more is read
        if flags & FRAME_COMMAND:
            self.take_command(at + head, size)
        else:
            self.parts.append(PyBytes_FromStringAndSize(at + head, size))
            self.parts_bytes += size + PART_BYTES
            if not flags & FRAME_MORE:
                messages.append(self.parts)
                self.parts = []
                self.parts_bytes = 0
        return self.fault is None

    cdef int take_command(self, const char *at, size_t size) except -1:
        """READY, PING with a time to live of two bytes and a context, ERROR with a reason, ANEW; others say nothing to us."""
        if size >= 6 and memcmp(at, b"\x05READY", 6) == 0:
            self.take_ready(at[6:size])
        elif size >= 7 and size <= 7 + 16 and memcmp(at, b"\x04PING", 5) == 0:
            if buffer_live(&self.out) > SMALL_BYTES:
                return 0    # who asks and does not listen is not answered
            pong = b"\x04PONG" + at[7:size]
            self.put(FRAME_COMMAND, PyBytes_AS_STRING(pong), PyBytes_GET_SIZE(pong))
            if not self.wants_room:
                self.flush()
        elif size >= 6 and memcmp(at, b"\x05ERROR", 6) == 0:
            self.is_refused = True
            self.fail("the other side refuses: " + at[7:max(size, <size_t>7)].decode("ascii", "replace"))
        elif size == 5 and memcmp(at, b"\x04ANEW", 5) == 0:
            self.is_outdated = True
        return 0

    cdef int take_ready(self, bytes properties) except -1:
        """Earlier versions do not say which node they are."""
        number = value_of(b"X-Node", properties) if self.node_id else b""
        if number.isdigit() and number != b"%d" % self.node_id:
            self.is_mistaken = True
            return self.fail(f"node {number[:3].decode()} listens there")
        self.is_ready = True
        return 0

    cdef int fail(self, str why) except -1:
        """Nothing more goes over it; its owner closes it."""
        if self.fault is None:
            self.fault = why
        buffer_free(&self.got)
        self.parts = []
        self.parts_bytes = 0
        return 0
