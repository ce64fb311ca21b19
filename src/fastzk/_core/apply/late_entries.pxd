"""By which rules entries are judged (layout.h), and what the state machine remembers of what is over, so that what comes late is
known as late, on every node alike.

Sessions that ended: a worker sends a create again until it is answered, and a copy may come when the session has lived and ended.
It carries the newest zxid that its worker knew when it was made; a session of that id that ended since then was that very one.

Steps of the log's clock (state/log_clock.py): between two of them it goes as time does, so the time that has passed since a
change is what it showed in between, without the steps.

Both are bounded, and kept since the rules are 1 (layout.h).  Who is older than what is remembered is refused, or found younger
than it is: neither does harm."""

from fastzk._core.memory.arena cimport Arena, arena_own, arena_see, arena_t, peek32, peek64
from fastzk._core.memory.layout cimport RULES_KNOWN
from libc.stdint cimport int64_t, uint32_t, uint64_t


cdef enum:
    # Sessions' ends.  More of them between the making of a create and its apply: it is refused, and its worker makes another.
    ENDED_MAX = 1024
    # Steps of the clock.  They are rare: a stop of the whole ensemble, or a clock that was wrong.
    STEPS_MAX = 256


ctypedef struct ended_t:
    uint64_t session_id
    uint64_t zxid

ctypedef struct step_t:
    uint64_t zxid
    int64_t before_ms           # what the clock showed without the step
    int64_t after_ms            # what it was set to

ctypedef struct past_t:         # rings: the next one goes to [count % MAX]
    uint64_t ended_count        # ever
    uint64_t step_count         # ever
    uint64_t rules              # OPCODE_RULES raises them
    uint64_t forgotten_zxid     # of sessions that ended up to here not all are known
    step_t steps[STEPS_MAX]
    ended_t ended[ENDED_MAX]


cdef inline uint32_t past_rules(arena_t *a) noexcept nogil:
    """The rules that hold.  Reads are not replayed: a worker answers them by the newest."""
    if not a.is_writer:
        return RULES_KNOWN
    return <uint32_t>(<const past_t *>arena_own(a, a.header.past)).rules if a.header.past else 0


cdef inline bint rules_hold(arena_t *a, uint32_t rules) noexcept nogil:
    """Whether these do, or later ones.  For readers, too: once they do they always will."""
    cdef const past_t *past = <const past_t *>arena_see(a, peek32(&a.header.past), sizeof(past_t))
    return past is not NULL and peek64(&past.rules) >= rules


# Makes room for it in an arena that has none yet: within a write (False: the arena is too small), or between two, by its writer.
cdef bint past_begin(arena_t *a) noexcept nogil
cdef int past_begin_in(Arena arena) except -1
# Within a write: these rules hold from this zxid on.
cdef void past_begin_rules(arena_t *a, uint64_t zxid, uint32_t rules) noexcept nogil
# Within a write; nothing while the rules are 0.
cdef void past_end_session(arena_t *a, uint64_t session_id, uint64_t zxid) noexcept nogil
cdef void past_step(arena_t *a, uint64_t zxid, int64_t before_ms, int64_t after_ms) noexcept nogil
# Whether a session of this id has ended after `since_zxid`; also when so many have since then that it cannot be told.  0: of a
# worker of an earlier version, which did not say what it knew; then only if it is known.
cdef bint past_may_have_ended(arena_t *a, uint64_t session_id, uint64_t since_zxid) noexcept nogil
# How much time has passed since a change at `zxid`, when the clock showed time_ms, until now; at least.
cdef int64_t past_age_ms(arena_t *a, uint64_t zxid, int64_t time_ms, int64_t now_ms) noexcept nogil
