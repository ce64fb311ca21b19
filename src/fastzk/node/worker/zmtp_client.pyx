"""A client's connection in ZeroMQ's protocol, as a worker sees it: ZMTP 3 (rfc.zeromq.org/spec/37), the mechanism NULL, a ROUTER's
side.  What is inside the messages is ZooKeeper's protocol, as over plain TCP.

libzmq would gather the parts of a message until the last has come, however many there are; it accepts, reads ahead and keeps what
a slow client does not take, all behind the back of whoever has to say when it is enough.  Here a connection is one like any other.

    greeting, 64 bytes, each way -> READY, each way -> messages of one frame each; the empty one is the end
    frame   flags | size: 1 byte, or 8 with FRAME_LONG | bytes

Rule: the bytes of a message are handed on as they come, and nothing is kept but what belongs to no message.
Rule: a message has one part, so a frame that says that more will follow is a fault.
Rule: the client closes a connection that is over: when the other side does, its libzmq drops what it has not handed on."""

from fastzk._core.memory.layout cimport (
    FZ_ASSERT, buffer_append, buffer_begin, buffer_clear, buffer_consume, buffer_free, buffer_live, load_be32, load_be64,
    store_be64)
from fastzk.transport._linux cimport MSG_DONTWAIT, MSG_NOSIGNAL, send, send_both
from fastzk.transport._zmtp cimport FRAME_COMMAND, FRAME_LONG, FRAME_MORE, GREETING_BYTES
from fastzk.node.worker.connection cimport SENT_BYTES_MAX
from libc.errno cimport EAGAIN, EINTR, errno
from libc.stdint cimport uint8_t, uint64_t
from libc.stdlib cimport calloc, free
from libc.string cimport memcmp, memcpy

cdef enum:
    MECHANISM_AT = 12           # of the greeting: its name, 20 bytes
    MECHANISM_BYTES = 20

cdef bytes MECHANISM = b"NULL".ljust(MECHANISM_BYTES, b"\0")
cdef bytes READY = b"\x05READY\x0bSocket-Type\0\0\0\x06ROUTER\x08Identity\0\0\0\0"
# All that we say before the first message.
cdef bytes OWN_GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x01" + MECHANISM + bytes(32)
cdef bytes WELCOME = OWN_GREETING + bytes([FRAME_COMMAND, len(READY)]) + READY
cdef bytes REFUSAL = OWN_GREETING + bytes([FRAME_COMMAND, 10]) + b"\x05ERROR\x03400"
cdef const char *MECHANISM_TEXT = MECHANISM
cdef const char *WELCOME_TEXT = WELCOME
cdef size_t WELCOME_BYTES = len(WELCOME)
NATIVE_REFUSAL = REFUSAL
NATIVE_REFUSAL_BYTES = len(REFUSAL)


# Connections that have begun as those of ZooKeeper's protocol do, with a length.
cdef uint64_t strangers = 0


def stranger_count() -> int:
    """How many there were."""
    return strangers


cdef native_t *native_new() noexcept nogil:
    cdef native_t *n = <native_t *>calloc(1, sizeof(native_t))
    FZ_ASSERT(n != NULL)
    buffer_append(&n.out, WELCOME_TEXT, WELCOME_BYTES)
    return n


cdef void native_free(native_t *n) noexcept nogil:
    if n != NULL:
        buffer_free(&n.got)
        buffer_free(&n.out)
        free(n)


# ---- from the client

cdef int native_take(native_t *n, const char **at, size_t *size, const char **body, size_t *body_size) noexcept nogil:
    cdef int found = NATIVE_NOTHING
    while size[0] and found == NATIVE_NOTHING:
        if n.left and not n.is_command:
            body[0] = at[0]
            body_size[0] = min(size[0], n.left)
            pass_by(at, size, body_size[0])
            n.left -= body_size[0]
            return NATIVE_BYTES
        if n.phase == NATIVE_GREETING:
            found = take_greeting(n, at, size)
        elif n.left:
            found = take_command(n, at, size)
        else:
            found = take_head(n, at, size)
    return found


cdef inline void pass_by(const char **at, size_t *size, size_t count) noexcept nogil:
    at[0] += count
    size[0] -= count


cdef const char *gather(native_t *n, const char **at, size_t *size, size_t wanted) noexcept nogil:
    """So many bytes in one piece, once they are there; valid until the next call.  NULL: some have not come yet."""
    cdef const char *found = at[0]
    cdef size_t more = min(size[0], wanted - buffer_live(&n.got))
    if buffer_live(&n.got) == 0 and more == wanted:
        pass_by(at, size, more)
        return found
    buffer_append(&n.got, at[0], more)
    pass_by(at, size, more)
    return buffer_begin(&n.got) if buffer_live(&n.got) == wanted else NULL


cdef int take_greeting(native_t *n, const char **at, size_t *size) noexcept nogil:
    """Who speaks something else is found out by the first bytes: he would wait for an answer, and never say 64."""
    cdef size_t more = min(size[0], GREETING_BYTES - buffer_live(&n.got))
    cdef const uint8_t *said
    cdef size_t live
    global strangers
    strangers += buffer_live(&n.got) == 0 and at[0][0] == 0
    buffer_append(&n.got, at[0], more)
    pass_by(at, size, more)
    said = <const uint8_t *>buffer_begin(&n.got)
    live = buffer_live(&n.got)
    if said[0] != 0xff or (live >= 10 and not said[9] & 1) or (live >= 11 and said[10] < 3):
        return NATIVE_FAULT
    if live < GREETING_BYTES:
        return NATIVE_NOTHING
    if memcmp(said + MECHANISM_AT, MECHANISM_TEXT, MECHANISM_BYTES) != 0:
        return NATIVE_FAULT
    buffer_free(&n.got)
    n.phase = NATIVE_HANDSHAKE
    return NATIVE_NOTHING


cdef int take_head(native_t *n, const char **at, size_t *size) noexcept nogil:
    cdef uint8_t flags = <uint8_t>buffer_begin(&n.got)[0] if buffer_live(&n.got) else <uint8_t>at[0][0]
    cdef const char *head = gather(n, at, size, 9 if flags & FRAME_LONG else 2)
    if head == NULL:
        return NATIVE_NOTHING
    n.left = load_be64(head + 1) if flags & FRAME_LONG else <uint8_t>head[1]
    n.is_command = flags & FRAME_COMMAND != 0
    if buffer_live(&n.got):
        buffer_free(&n.got)
    if flags & FRAME_MORE or flags > (FRAME_LONG | FRAME_COMMAND):
        return NATIVE_FAULT
    if n.is_command:
        return NATIVE_NOTHING if 0 < n.left <= COMMAND_BYTES_MAX else NATIVE_FAULT
    if n.phase != NATIVE_OPEN:
        return NATIVE_FAULT
    return NATIVE_NOTHING if n.left else NATIVE_END


cdef int take_command(native_t *n, const char **at, size_t *size) noexcept nogil:
    """READY; then PING, with a time to live of two bytes and what it wants back.  Others say nothing to us."""
    cdef size_t whole = n.left
    cdef const char *said = gather(n, at, size, whole)
    if said == NULL:
        return NATIVE_NOTHING
    n.left = 0
    if n.phase == NATIVE_HANDSHAKE:
        if whole < 6 or memcmp(said, b"\x05READY", 6) != 0:
            return NATIVE_FAULT
        n.phase = NATIVE_OPEN
    elif 7 <= whole <= 7 + PONG_BYTES_MAX and memcmp(said, b"\x04PING", 5) == 0:
        n.is_pong_due = 1
        n.pong_size = <uint8_t>(whole - 7)
        memcpy(n.pong, said + 7, n.pong_size)
    if buffer_live(&n.got):
        buffer_free(&n.got)
    return NATIVE_NOTHING


# ---- to the client

cdef void put_head(native_t *n, uint8_t flags, size_t size) noexcept nogil:
    cdef char head[9]
    if size > 255:
        head[0] = <char>(flags | FRAME_LONG)
        store_be64(head + 1, size)
        buffer_append(&n.out, head, 9)
    else:
        head[0] = <char>flags
        head[1] = <char>size
        buffer_append(&n.out, head, 2)


cdef size_t message_bytes(native_t *n, const char *output, size_t size) noexcept nogil:
    """How much of the output the next message holds: whole frames, or a piece of a large one and nothing else."""
    cdef size_t used = 0
    cdef size_t frame
    if n.split:
        used = min(n.split, <size_t>MESSAGE_BYTES)
        n.split -= used
        return used
    if size <= MESSAGE_BYTES:
        return size
    while used < MESSAGE_BYTES:
        frame = 4 + <size_t>load_be32(output + used)
        if n.may_split and frame > MESSAGE_BYTES:
            if used == 0:
                used = MESSAGE_BYTES
                n.split = frame - used
            break
        used += frame
    FZ_ASSERT(used <= size)
    return used


cdef void begin_message(native_t *n, const char *rest, size_t size) noexcept nogil:
    """Puts before the output, or what is left of it, what it wants there."""
    if n.owed:
        return
    if n.is_pong_due:
        n.is_pong_due = 0
        put_head(n, FRAME_COMMAND, 5 + n.pong_size)
        buffer_append(&n.out, b"\x04PONG", 5)
        buffer_append(&n.out, n.pong, n.pong_size)
    if size:
        n.owed = message_bytes(n, rest, size)
        put_head(n, 0, n.owed)


cdef int native_send(native_t *n, int fd, const char *output, size_t size, size_t *gone) noexcept nogil:
    cdef ssize_t count
    cdef size_t head, rest
    gone[0] = 0
    while True:
        begin_message(n, output + gone[0], size - gone[0])
        head = buffer_live(&n.out)
        rest = min(n.owed, size - gone[0])          # less when the rest was thrown away: the connection is to be cut
        if head + rest == 0:
            return 0
        count = send_both(fd, buffer_begin(&n.out), head, output + gone[0], rest)
        if count < 0:
            if errno == EINTR:
                continue
            return errno
        buffer_consume(&n.out, min(<size_t>count, head))
        if <size_t>count > head:
            gone[0] += <size_t>count - head
            n.owed -= <size_t>count - head
        if <size_t>count < head + rest or SENT_BYTES_MAX <= gone[0] < size:
            return EAGAIN


cdef size_t native_put(native_t *n, const char *output, size_t size, size_t most, buffer_t *into) noexcept nogil:
    cdef size_t gone = 0
    cdef size_t part
    while buffer_live(into) < most:
        begin_message(n, output + gone, size - gone)
        part = min(n.owed, min(size - gone, most))  # less when the rest was thrown away: the connection is to be cut
        if buffer_live(&n.out) + part == 0:
            break
        buffer_append(into, buffer_begin(&n.out), buffer_live(&n.out))
        buffer_clear(&n.out)
        buffer_append(into, output + gone, part)
        gone += part
        n.owed -= part
    return gone


cdef bint native_may_end(const native_t *n) noexcept nogil:
    return n.phase == NATIVE_OPEN and n.owed == 0 and buffer_live(&n.out) == 0


cdef bint native_end(native_t *n, int fd) noexcept nogil:
    return native_may_end(n) and send(fd, b"\0\0", 2, MSG_DONTWAIT | MSG_NOSIGNAL) == 2
