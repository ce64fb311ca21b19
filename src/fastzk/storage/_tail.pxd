"""The end of the log as the log thread writes it: batches, seals, new segments, cuts.  Without the GIL, no locks.

Rule: one thread at a time.  Rule: after a function answered -1 nothing more is done with the tail; `failed` says why.
docs/internals/log-format.md says what is written when, and why in that order."""

from fastzk.storage._ahead cimport ahead_t
from fastzk.storage._direct cimport direct_t
from fastzk.storage._free_files cimport free_files_t
from fastzk.storage._stamps cimport stamped_place
from libc.stdint cimport int64_t, uint32_t, uint64_t
from posix.uio cimport iovec


cdef enum:
    BATCH_BLOCKS_MAX = 1000     # pwritev takes 1024 parts
    HEADER_SIZE = 64
    MARK_SIZE = 40


ctypedef struct end_t:          # where a log ends: what the next block must follow
    uint64_t last_index
    uint64_t last_zxid
    int64_t last_time_ms
    uint64_t last_checksum


ctypedef packed struct mark_t:  # what stands before each batch
    uint32_t magic
    uint32_t size
    uint64_t checksum
    uint64_t offset
    uint64_t previous
    uint64_t batch_end


ctypedef struct failure_t:
    int code                    # errno; 0 = nothing failed
    const char *what
    uint64_t segment            # 0 = the directory itself
    uint64_t offset


ctypedef struct tail_t:
    int directory_fd
    int fd                      # of the last segment; -1 = there is none yet
    uint64_t segment            # its first index
    uint64_t stamp              # of its sectors; 0: it is of version 1
    uint64_t offset             # where the next mark goes, as records count; everything before is synced
    uint64_t file_size          # from tail_place(offset) to here: what reads as zeros
    uint64_t written_to         # from there to here: what was written once, and not only set aside
    bint is_reserved            # the file may have blocks behind its end, which a cut gives back
    uint64_t appended           # bytes, since the start
    ahead_t ahead               # files for the next segments: of zeros,
    free_files_t free_files     # and of former segments
    uint64_t segment_bytes_max
    uint64_t sync_ns            # how long the last sync took
    end_t end
    iovec parts[BATCH_BLOCKS_MAX + 2]   # what the next batch is made of; blocks from [1] on
    char *zeros
    char *stamped               # the next batch with its stamps, in pages as it is to lie in the file's
    size_t stamped_room
    direct_t direct
    failure_t failed
    int lacks_room              # the disk is full, and a write waits for room; other threads may look
    uint64_t kept_free          # another thread's wish: bytes of the disk that blocks leave to something else, and wait
    int is_hasty                # another thread's wish: a full disk is a failure, as any other
    int may_reuse               # another thread's wish: new segments are of version 2, and old ones of that are written over
    int is_thrifty              # another thread's wish: the disk is short of room, and no file is kept for the next segments


cdef inline uint64_t tail_place(const tail_t *tail, uint64_t offset) noexcept nogil:
    """Where in the last segment's file the records end that end at this offset."""
    return stamped_place(offset) if tail.stamp else offset


# Whether these bytes, which are there, are a right mark for this offset.
cdef bint mark_is_right(const mark_t *mark, uint64_t offset) noexcept nogil
# All zero but for the directory, and no segment yet.  Opens `segment` unless it is 0.  An errno, or 0.
cdef int tail_open(tail_t *tail, const char *directory, uint64_t segment, uint64_t segment_bytes_max) noexcept nogil
cdef void tail_free(tail_t *tail) noexcept nogil
# Another thread's: the directory may have been made anew.  An errno, or 0.
cdef int tail_find_directory(tail_t *tail, const char *directory) noexcept nogil
# Makes sure there is a segment with room for a block of so many bytes, and with stamps as soon as it may have them.
cdef int tail_prepare(tail_t *tail, uint64_t block_size) noexcept nogil
# Writes and syncs parts[1] to parts[count], `size` bytes of blocks, after which the log ends at `end`.
cdef int tail_append(tail_t *tail, int count, uint64_t size, const end_t *end) noexcept nogil
# For an idle moment: writes some of the zeros that the next batches write over.  1: there is more to do; 0: not now; -1: it failed.
cdef int tail_tend(tail_t *tail) noexcept nogil
# Removes segments in order, each removal synced before the next.  Not the one that is open.  are_oldest: they are of the log's
# beginning, and their files may be used again.
cdef int tail_remove(tail_t *tail, const uint64_t *segments, size_t count, bint are_oldest) noexcept nogil
# Goes on from `end`: in `segment` cut at offset, or in a new segment if that is 0.
cdef int tail_go_on(tail_t *tail, uint64_t segment, uint64_t offset, const end_t *end) noexcept nogil
# Seals and closes the last segment, if there is one.
cdef int tail_close(tail_t *tail) noexcept nogil
# Forgets the open segment as it is.
cdef void tail_leave(tail_t *tail) noexcept nogil
cdef uint64_t fnv1a_over(const void *at, size_t size) noexcept nogil
