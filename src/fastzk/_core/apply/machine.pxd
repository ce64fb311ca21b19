"""The apply path: blocks of committed entries change the arena, and make the items that workers are told (layout.h).

Deterministic: the same blocks give the same arena and results on every node, failures included."""

from fastzk._core.memory.arena cimport Arena, arena_t
from fastzk._core.apply.worker_messages cimport outbox_t
from fastzk._core.memory.layout cimport buffer_t, entry_t, ref_t
from fastzk._core.apply.operation cimport moment_t, scratch_t
from fastzk._core.tree.digest_samples cimport samples_t
from fastzk._core.apply.usual_writes cimport known_t
from fastzk._core.apply.waiting_reads cimport waiting_reads_t
from libc.stdint cimport int32_t, int64_t, uint16_t, uint32_t, uint64_t


cdef enum:
    JUDGED_OVER = 1             # of a reconfig: a repeat, or behind a hole: nothing is to be done, and not even logged
    JUDGED_KNOWN = 2            # it was done before over another connection: logged, it is answered with what came of it then


cdef struct rejoin_t:           # a node that was not sound has seen all that it ever promised
    uint64_t nonce
    uint16_t node_id


cdef class Machine:
    """The replicated state machine over one arena; the arena's writer."""
    cdef Arena arena
    cdef outbox_t out               # what the workers attached now will be told
    cdef int attached               # so many of out.workers are there
    cdef bint is_terse
    cdef buffer_t session_changes   # session_change_t, since they were last taken
    cdef buffer_t rejoins           # rejoin_t, likewise
    cdef scratch_t scratch
    cdef known_t known
    cdef ref_t session              # of the last entry of this block that had one, while that is there; else 0
    cdef samples_t samples
    cdef waiting_reads_t waiting    # reads that stand behind writes which are not applied yet, and syncs
    cdef uint64_t newest_sync       # which question the last sync that came waits for
    # Questions of this node's syncs that an earlier version leads through the log: the last that was applied, and what tells
    # those of this process from others that are replayed.
    cdef readonly uint64_t logged_question
    cdef uint64_t life
    # As of the end of the last block: zxid and index of its last entry, and the leader's clock then.
    cdef readonly uint64_t applied_zxid
    cdef readonly uint64_t applied_index
    cdef readonly uint64_t applied_time_ms
    cdef readonly uint64_t applied_checksum     # of the last block; 0: this machine has applied none
    cdef uint64_t told_zxid         # up to there the workers know all
    cdef public uint32_t session_piece  # SESSION_PIECE, but for tests
    cdef readonly uint32_t rules    # by which entries are judged (layout.h)

    cpdef apply(self, block)
    cpdef set_terse(self, bint is_terse)
    cpdef bytes take_items(self, uint16_t worker)
    cpdef send_commits(self, workers)
    cpdef list take_session_changes(self)
    cpdef list take_rejoins(self)
    cpdef uint64_t ask(self) except? 0
    cpdef confirm(self, uint64_t question)
    cdef void look(self) noexcept
    cdef void count_workers(self) noexcept nogil
    cdef void set_watching(self, const entry_t *entry) noexcept nogil

    # Applies one entry.  Gives the operation's error code (0 is OK), or ENTRY_IGNORED.
    cdef inline int apply_entry(self, const entry_t *entry, const moment_t *now) noexcept nogil
    cdef int apply_sessionless(self, arena_t *a, const entry_t *entry, const moment_t *now) noexcept nogil
    cdef int apply_own(self, arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil
    cdef inline int write(self, arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil
    cdef inline int apply_write(self, arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil
    cdef int apply_whole(self, arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil
    cdef int apply_once(self, arena_t *a, ref_t session, const entry_t *entry, const moment_t *now) noexcept nogil
    cdef int apply_rejoin(self, arena_t *a, const entry_t *entry, const moment_t *now) noexcept nogil
    cdef int place_of(self, uint16_t worker) except -1
