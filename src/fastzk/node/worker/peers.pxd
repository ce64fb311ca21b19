"""The transport's half of a connection, and whose turn it is among those that are ready.

    light   asks less than a share at a time, and takes its answers at once: each turn of the loop serves all of them
    heavy   has had a whole share, or more answers than its socket takes, one of the last HEAVY_TIMES: served one after the other,
            in the order of their slots, for as long as the light ones took, and for HEAVY_US at least; a fast processor ends sooner

So who asks one thing waits for some four shares of others, however many they are and whatever they have sent.

Rule: a heavy one stays ready, since epoll tells it by levels: nothing is kept of those whose turn has not come."""

from fastzk._core.memory.layout cimport buffer_begin, buffer_live, buffer_t, load_be32
from fastzk.node.worker.connection cimport CONNECTION_CLOSING, CONNECTION_WAITING, connection_t
from fastzk.node.worker.tls_clients cimport tls_t
from fastzk.node.worker.zmtp_client cimport native_t
from fastzk.transport._linux cimport EPOLLERR, EPOLLIN, EPOLLOUT, FIONREAD, SIOCOUTQ, epoll_event, ioctl
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t


cdef enum:
    SHARE_BYTES = 8 << 10       # received at a time: some 300 reads, which take a tenth of a millisecond
    SHARE_US = 30               # a whole one counts as so much, however fast it was served
    HEAVY_US = 100              # for the heavy ones in a turn...
    HEAVY_TIMES = 3             # so often it must ask for little to be light again
    LIGHT_US = 5                # ... and so much for each light one in it


# The index is the Server's slot.
ctypedef struct peer_t:
    uint8_t is_here
    uint8_t has_ended           # its side has said that nothing more will come; answers may still go out
    uint8_t is_blocked          # its last send found no room: wait for EPOLLOUT
    uint8_t heavy               # 0: it is light; HEAVY_TIMES: it was heavy the last time
    uint32_t interest           # what epoll is asked for
    int fd
    int unread                  # what the kernel had for us, and had of ours for the client, when hear_slow() looked last
    int untaken
    native_t *native            # how messages are framed; NULL: ZooKeeper's protocol as it is
    tls_t *tls                  # NULL: it speaks in the clear
    uint64_t parted_ms          # when it was told that it is over, and is to close the connection; 0 = it was not
    uint64_t stalled_serial     # answered_serial when it was last seen to change
    uint64_t stalled_since_ms   # when that was; 0 = nothing unanswered


cdef inline size_t share_of(buffer_t *input, size_t most) noexcept nogil:
    """How much to receive now: a share, or what a large request has yet to come, which costs no more than its copy."""
    cdef size_t live = buffer_live(input)
    cdef size_t whole = 4 + <size_t>load_be32(buffer_begin(input)) if live >= 4 else 0
    return min(whole - live, most) if whole > live + SHARE_BYTES else SHARE_BYTES


cdef inline bint has_more(const peer_t *peer) noexcept nogil:
    """Whether there may be more to receive of one that has just had a share."""
    return peer.heavy == HEAVY_TIMES and not peer.is_blocked and peer.interest & EPOLLIN


cdef inline int heavy_first(epoll_event *events, int count, const peer_t *peers) noexcept nogil:
    """Puts the heavy ones before all else that is ready; how many they are.  One that is broken is let go of at once."""
    cdef epoll_event event
    cdef int heavy = 0
    cdef int i
    for i in range(count):
        event = events[i]
        if (<int64_t>event.data.u64 >= 0 and not event.events & EPOLLERR
                and (event.events & EPOLLOUT or peers[event.data.u64].heavy)):
            events[i] = events[heavy]
            events[heavy] = event
            heavy += 1
    return heavy


cdef inline epoll_event take_next(epoll_event *events, int count, uint64_t slot) noexcept nogil:
    """Takes that one out of so many whose slot comes next, from this one on and round; the last place is free then."""
    cdef epoll_event found
    cdef int best = 0
    cdef int i
    for i in range(1, count):
        if <uint32_t>(events[i].data.u64 - slot) < <uint32_t>(events[best].data.u64 - slot):
            best = i
    found = events[best]
    events[best] = events[count - 1]
    return found


cdef inline bint shows_life(peer_t *peer) noexcept nogil:
    """Whether one that is not read from has sent more since the last look, or taken some of what it was sent; who waits for us, and
    not we for him, needs to give no sign."""
    cdef int unread = 0, untaken = 0
    cdef bint is_other
    ioctl(peer.fd, FIONREAD, &unread)
    ioctl(peer.fd, SIOCOUTQ, &untaken)
    is_other = unread != peer.unread or untaken != peer.untaken
    peer.unread, peer.untaken = unread, untaken
    return is_other or not (peer.is_blocked or peer.has_ended)


cdef inline bint has_waited(peer_t *peer, const connection_t *c, uint64_t now_ms, uint64_t ms) noexcept nogil:
    """Whether it has had no answer to its writes for so long."""
    if c.state == CONNECTION_CLOSING:
        return False
    if c.sent_serial == c.answered_serial and c.state != CONNECTION_WAITING and not c.is_upgrading:
        peer.stalled_since_ms = 0
    elif peer.stalled_since_ms == 0 or peer.stalled_serial != c.answered_serial:
        peer.stalled_since_ms = now_ms
        peer.stalled_serial = c.answered_serial
    else:
        return now_ms - peer.stalled_since_ms >= ms
    return False
