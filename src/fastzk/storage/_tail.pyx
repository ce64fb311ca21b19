"""Bodies of _tail.pxd.  Every write is checked to be whole, every sync to have succeeded; the first failure is kept.

A full disk is no failure but a slow disk: nothing was promised of what does not fit, so it is written again, as a whole and in the
same place, until there is room."""

from fastzk._core.memory.layout cimport FZ_ASSERT
from fastzk.storage._ahead cimport ahead_drop, ahead_open, ahead_size, ahead_take, ahead_write
from fastzk.storage._direct cimport ALIGNMENT, direct_open, direct_pays, direct_write
from fastzk.storage._free_files cimport NAME_ROOM, free_files_drop, free_files_keep, free_files_take
from fastzk.storage._stamps cimport stamp_of, stamp_parts
from libc.errno cimport EDQUOT, EINVAL, EIO, ENOENT, ENOMEM, ENOSPC, ENOSYS, EOPNOTSUPP, EPERM, errno
from libc.stdint cimport int64_t, uint32_t, uint64_t
from libc.stdio cimport snprintf
from libc.stdlib cimport calloc, free
from libc.string cimport memset
from posix.stat cimport fstat, lstat, struct_stat
from posix.stdlib cimport posix_memalign
from posix.uio cimport iovec


cdef extern from "<stdio.h>" nogil:
    int renameat(int from_directory, const char *old, int directory, const char *new)

cdef extern from "<sys/uio.h>" nogil:
    ssize_t pwritev(int fd, const iovec *parts, int count, int64_t offset)
    ssize_t pread(int fd, void *to, size_t size, int64_t offset)
    ssize_t pwrite(int fd, const void *at, size_t size, int64_t offset)

cdef extern from "<sys/statvfs.h>" nogil:
    ctypedef struct statvfs_t "struct statvfs":
        unsigned long f_frsize
        unsigned long f_bavail
    int fstatvfs(int fd, statvfs_t *found)

cdef extern from "<fcntl.h>" nogil:
    enum:
        AT_FDCWD
        AT_SYMLINK_FOLLOW
        FALLOC_FL_KEEP_SIZE
        O_CLOEXEC
        O_CREAT
        O_DIRECTORY
        O_EXCL
        O_RDONLY
        O_RDWR
        SYNC_FILE_RANGE_WRITE
    int c_open "open"(const char *path, int flags, ...)
    int openat(int directory, const char *path, int flags, ...)
    int fallocate(int fd, int mode, int64_t offset, int64_t size)
    int sync_file_range(int fd, int64_t offset, int64_t size, unsigned int flags)

cdef extern from "<unistd.h>" nogil:
    int c_close "close"(int fd)
    int dup3(int old, int new, int flags)
    int fdatasync(int fd)
    int fsync(int fd)
    int ftruncate(int fd, int64_t size)
    int linkat(int from_directory, const char *path, int directory, const char *name, int flags)
    int unlinkat(int directory, const char *path, int flags)
    int usleep(unsigned int us)

cdef extern from "<time.h>" nogil:
    struct timespec:
        long tv_sec
        long tv_nsec
    enum:
        CLOCK_MONOTONIC
    int clock_gettime(int clock, timespec *now)


cdef enum:
    CHECKED_FROM = 16
    # Measured: log-format.md.
    ZEROS_AHEAD = 256 << 10     # for small batches
    SMALL_BATCH = 32 << 10
    ROOM_AHEAD = 4 << 20        # for others
    PIECE = 512 << 10           # of a large batch: the disk takes one while the next is copied
    IDLE_AHEAD_MAX = 256 << 20  # for all, in idle moments: as many as bytes came since the start, but no more than this
    FREE_TO_MAKE = 4            # times what is ready then must be free on the disk,
    FREE_TO_KEEP = 2            # and so many times while it is kept
    UNEVENNESS = 32             # zeros are fewer by less than so many times ALIGNMENT
    FULL_WAIT_US = 100000       # between two tries of what finds the disk full
    KEPT_WAIT_US = 10000        # the same, of what is to leave room for something else
    GONE_WAIT_US = 5000000      # in all, for tail_find_directory(), where the directory was removed

cdef uint32_t HEADER_MAGIC = 0x67537a46u
cdef uint32_t MARK_MAGIC = 0x316b724du


cdef packed struct header_t:
    uint32_t magic
    uint32_t version
    uint64_t checksum
    uint64_t first_index
    uint64_t previous
    uint64_t previous_zxid
    int64_t previous_time_ms
    uint64_t stamp
    uint64_t former_stamp


cdef uint64_t fnv1a_over(const void *at, size_t size) noexcept nogil:
    cdef const unsigned char *byte = <const unsigned char *>at
    cdef uint64_t value = 0xcbf29ce484222325ull
    cdef size_t i
    for i in range(size):
        value = (value ^ byte[i]) * 0x100000001b3ull
    return value


cdef bint mark_is_right(const mark_t *mark, uint64_t offset) noexcept nogil:
    return (
        mark.magic == MARK_MAGIC and mark.size == MARK_SIZE and mark.offset == offset
        and mark.checksum == fnv1a_over(&mark.offset, MARK_SIZE - CHECKED_FROM)
    )


def fnv1a(const unsigned char[::1] data not None):
    """FNV-1a, 64 bits: the checksum of headers and marks."""
    return fnv1a_over(&data[0] if data.shape[0] else NULL, <size_t>data.shape[0])


cdef int tail_open(tail_t *tail, const char *directory, uint64_t segment, uint64_t segment_bytes_max) noexcept nogil:
    FZ_ASSERT(sizeof(header_t) == HEADER_SIZE)
    FZ_ASSERT(sizeof(mark_t) == MARK_SIZE)
    memset(tail, 0, sizeof(tail_t))
    tail.fd = tail.ahead.fd = -1
    tail.directory_fd = c_open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    if tail.directory_fd < 0:
        return errno
    tail.segment_bytes_max = segment_bytes_max
    ahead_open(&tail.ahead, tail.directory_fd, segment_bytes_max)
    direct_open(&tail.direct, tail.directory_fd)
    tail.free_files.directory_fd = tail.directory_fd
    tail.zeros = <char *>calloc(1, ZEROS_AHEAD)
    if tail.zeros == NULL:
        return ENOMEM
    return open_segment(tail, segment) if segment else 0


cdef void tail_free(tail_t *tail) noexcept nogil:
    tail_leave(tail)
    ahead_drop(&tail.ahead)
    if tail.directory_fd >= 0:
        c_close(tail.directory_fd)
    free(tail.zeros)
    free(tail.stamped)


cdef void tail_leave(tail_t *tail) noexcept nogil:
    if tail.fd >= 0:
        c_close(tail.fd)
    tail.fd = -1
    tail.is_reserved = False


cdef int tail_find_directory(tail_t *tail, const char *directory) noexcept nogil:
    cdef int fd = c_open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    cdef int code = errno
    cdef struct_stat found
    if fd < 0:      # one that is gone is made again, but not where a link leads
        return 0 if code == ENOENT and lstat(directory, &found) != 0 else code
    code = errno if dup3(fd, tail.directory_fd, O_CLOEXEC) < 0 else 0       # in one step: the log thread has one or the other
    c_close(fd)
    return code


cdef int tail_prepare(tail_t *tail, uint64_t block_size) noexcept nogil:
    cdef bint has_blocks = tail.end.last_index >= tail.segment
    cdef bint is_full = has_blocks and tail_place(tail, tail.offset + MARK_SIZE + block_size) > tail.segment_bytes_max
    # Without stamps a changed byte beside a client's zeros passes for a tear, and few writes would take months to fill the segment.
    cdef bint is_outdated = has_blocks and tail.may_reuse and not tail.stamp
    if tail.fd >= 0 and (is_full or is_outdated) and end_file(tail) != 0:
        return -1
    return create_segment(tail) if tail.fd < 0 else 0


cdef int tail_append(tail_t *tail, int count, uint64_t size, const end_t *end) noexcept nogil:
    cdef mark_t mark
    cdef uint64_t place = tail_place(tail, tail.offset)
    cdef uint64_t after = tail_place(tail, tail.offset + MARK_SIZE + size)
    cdef bint is_direct
    cdef int done = 0
    if tail.is_thrifty:
        give_back(tail)
    while tail.kept_free and not tail.is_hasty and free_bytes(tail) < tail.kept_free + size:
        usleep(KEPT_WAIT_US)
    make_mark(tail, &mark, size)
    tail.parts[0].iov_base = &mark
    tail.parts[0].iov_len = MARK_SIZE
    count = add_stamps(tail, count + 1, after)
    if count < 0:
        return -1
    is_direct = direct_pays(&tail.direct, end.last_index - tail.end.last_index, now_ns()) and tail.stamp != 0
    if after > tail.file_size and (is_direct or size >= SMALL_BATCH) and max(after, <uint64_t>ROOM_AHEAD) < tail.segment_bytes_max:
        if is_direct and not tail.is_reserved:
            reserve(tail)
        if set_aside(tail, min(after + ROOM_AHEAD, tail.segment_bytes_max)) != 0:
            return -1
    if is_direct and after <= tail.file_size // ALIGNMENT * ALIGNMENT:
        done = direct_write(&tail.direct, tail.fd, <char *>tail.parts[0].iov_base, after - place, place)
        if done < 0:
            return fail(tail, "write", tail.segment, place, errno)
    if (not done and write_cached(tail, count, size, after) != 0) or sync_file(tail) != 0:
        return -1
    tail.offset += MARK_SIZE + size
    tail.written_to = max(tail.written_to, after)
    tail.appended += MARK_SIZE + size
    tail.end = end[0]
    return 0


cdef int write_cached(tail_t *tail, int count, uint64_t size, uint64_t after) noexcept nogil:
    """Gives the kernel the `count` parts of a batch, `size` bytes of blocks that end at the place `after`, and their zeros."""
    cdef uint64_t place = tail_place(tail, tail.offset)
    cdef int spare = 0
    if after > tail.file_size:
        tail.file_size = after
        if size < SMALL_BATCH and after + ZEROS_AHEAD <= tail.segment_bytes_max:
            # How long a sync took is by chance: nodes that write their zeros with the same block keep a quorum waiting for them.
            tail.file_size = tail.written_to = ((after + ZEROS_AHEAD) // ALIGNMENT - tail.sync_ns % UNEVENNESS) * ALIGNMENT
            tail.parts[count].iov_base = tail.zeros
            tail.parts[count].iov_len = tail.file_size - after
            count += 1
            spare = 1
    else:
        count = fill_page(tail, count, after)
    if tail.stamp and write_pieces(tail, &place) != 0:
        return -1
    return write_parts(tail, place, count, spare)


cdef int tail_tend(tail_t *tail) noexcept nogil:
    cdef bint is_open = tail.fd >= 0 and tail.written_to + ZEROS_AHEAD <= tail.segment_bytes_max
    cdef uint64_t free_now = free_bytes(tail)
    cdef uint64_t ready = ahead_size(&tail.ahead) + tail.written_to - tail_place(tail, tail.offset)
    cdef uint64_t wanted = min(tail.appended, <uint64_t>IDLE_AHEAD_MAX) if tail.segment_bytes_max >= ZEROS_AHEAD else 0
    if tail.is_thrifty:
        give_back(tail)
        return 0
    if free_now < FREE_TO_KEEP * ahead_size(&tail.ahead):
        ahead_drop(&tail.ahead)
        return 0
    ready += <uint64_t>ZEROS_AHEAD if is_open else <uint64_t>(tail.free_files.count + 1) * tail.segment_bytes_max
    if ready > wanted or free_now < FREE_TO_MAKE * ready:
        return 0
    return write_zeros(tail) if is_open else ahead_write(&tail.ahead, tail.zeros, ZEROS_AHEAD)


cdef int tail_remove(tail_t *tail, const uint64_t *segments, size_t count, bint are_oldest) noexcept nogil:
    cdef char name[NAME_ROOM]
    cdef size_t i
    cdef bint is_kept
    for i in range(count):
        segment_name(name, segments[i])
        is_kept = are_oldest and tail.may_reuse and not tail.is_thrifty and free_files_keep(&tail.free_files, name, segments[i])
        if not is_kept and unlinkat(tail.directory_fd, name, 0) != 0 and errno != ENOENT:
            return fail(tail, "remove", segments[i], 0, errno)
        if sync_directory(tail) != 0:
            return -1
    return 0


cdef int tail_go_on(tail_t *tail, uint64_t segment, uint64_t offset, const end_t *end) noexcept nogil:
    cdef int code
    tail_leave(tail)
    tail.end = end[0]
    if segment == 0:
        return create_segment(tail)
    code = open_segment(tail, segment)
    if code != 0:
        return fail(tail, "open", segment, 0, code)
    tail.offset = offset
    # In this order: behind a seal there is nothing but zeros.
    return -1 if cut_file(tail) != 0 else seal(tail)


cdef int tail_close(tail_t *tail) noexcept nogil:
    give_back(tail)
    if tail.fd < 0:
        return 0
    return -1 if seal(tail) != 0 else end_file(tail)


cdef void give_back(tail_t *tail) noexcept nogil:
    """The files that were kept for the next segments."""
    ahead_drop(&tail.ahead)
    free_files_drop(&tail.free_files)


cdef int fail(tail_t *tail, const char *what, uint64_t segment, uint64_t offset, int code) noexcept nogil:
    """Keeps what failed; always answers -1."""
    tail.failed.code = code
    tail.failed.what = what
    tail.failed.segment = segment
    tail.failed.offset = offset
    return -1


cdef void segment_name(char *name, uint64_t segment) noexcept nogil:
    snprintf(name, NAME_ROOM, "log.%016llx", <unsigned long long>segment)


cdef uint64_t now_ns() noexcept nogil:
    cdef timespec now
    clock_gettime(CLOCK_MONOTONIC, &now)
    return <uint64_t>now.tv_sec * 1000000000 + <uint64_t>now.tv_nsec


cdef uint64_t free_bytes(const tail_t *tail) noexcept nogil:
    """What the disk has left; any number where it does not say."""
    cdef statvfs_t found
    if fstatvfs(tail.directory_fd, &found) != 0:
        return ~<uint64_t>0
    return <uint64_t>found.f_bavail * found.f_frsize


cdef void reserve(tail_t *tail) noexcept nogil:
    """Asks for the rest of the segment's blocks at once, where the disk has much room.  Without them it is only slower."""
    if not tail.is_thrifty and free_bytes(tail) >= tail.kept_free + FREE_TO_MAKE * tail.segment_bytes_max:
        tail.is_reserved = True         # a failure may leave some, too
        fallocate(tail.fd, FALLOC_FL_KEEP_SIZE, <int64_t>tail.file_size, <int64_t>(tail.segment_bytes_max - tail.file_size))


cdef int set_aside(tail_t *tail, uint64_t size) noexcept nogil:
    """Has the file system make the file so long, if it can: its end is read as zeros, and none are written."""
    if fallocate(tail.fd, 0, <int64_t>tail.file_size, <int64_t>(size - tail.file_size)) == 0:
        tail.file_size = size
    elif ftruncate(tail.fd, <int64_t>tail.file_size) != 0:      # of what it took before the disk was full
        return fail(tail, "truncate", tail.segment, tail.file_size, errno)
    return 0


cdef int write_zeros(tail_t *tail) noexcept nogil:
    """The same as tail_tend(), in the segment that is open."""
    cdef uint64_t begin = tail.written_to
    cdef uint64_t end = (begin + ZEROS_AHEAD) // ALIGNMENT * ALIGNMENT
    FZ_ASSERT(begin >= tail_place(tail, tail.offset))
    tail.file_size = max(tail.file_size, end)       # before it is: what a failure leaves there is cut off at the end
    if pwrite(tail.fd, tail.zeros, end - begin, <int64_t>begin) != <ssize_t>(end - begin):
        return 0        # a full disk; the next batch says so, if it still is
    if sync_file(tail) != 0:
        return -1
    tail.written_to = end
    return 1


cdef int add_stamps(tail_t *tail, int count, uint64_t after) noexcept nogil:
    """Makes the first `count` parts, records that end at the place `after`, what is written; gives how many that are, or -1."""
    cdef size_t size = after - tail_place(tail, tail.offset)
    cdef char *to
    if not tail.stamp:
        return count
    if size > tail.stamped_room:
        free(tail.stamped)
        tail.stamped = NULL
        if posix_memalign(<void **>&tail.stamped, ALIGNMENT, 2 * size + 2 * ALIGNMENT) != 0:
            return fail(tail, "write", tail.segment, after - size, ENOMEM)
        tail.stamped_room = 2 * size
    to = tail.stamped + (after - size) % ALIGNMENT
    stamp_parts(to, tail.parts, count, tail.offset, tail.stamp)
    tail.parts[0].iov_base = to
    tail.parts[0].iov_len = size
    return 1


cdef int fill_page(tail_t *tail, int count, uint64_t after) noexcept nogil:
    """Puts zeros behind `count` parts that end at the place `after`, if they need them; gives how many parts there are then.

    What was written long ago has left the kernel's cache: to write a part of its page it would first read it.  And in a sector
    that gets a new stamp nothing may stay of the file's former use."""
    cdef bint is_new_page = tail_place(tail, tail.offset) <= after // ALIGNMENT * ALIGNMENT
    if after >= tail.written_to or after % ALIGNMENT == 0 or not (is_new_page or tail.stamp):
        return count
    tail.parts[count].iov_base = tail.zeros
    tail.parts[count].iov_len = min(ALIGNMENT - after % ALIGNMENT, tail.written_to - after)
    return count + 1


cdef int write_pieces(tail_t *tail, uint64_t *place) noexcept nogil:
    """Writes a long first part but for its end, which it leaves there, at `place`; and has the disk begin with each piece.

    Pieces end where pages do: a sector that reached the disk half written would look like damage after a crash."""
    cdef iovec rest = tail.parts[0]
    cdef size_t size
    while rest.iov_len >= 2 * PIECE:
        size = tail.parts[0].iov_len = PIECE - place[0] % PIECE
        if write_parts(tail, place[0], 1, 0) != 0:
            return -1
        # It promises nothing, and may be unknown or forbidden here.  But a failure that it tells the sync may not tell again.
        if sync_file_range(tail.fd, <int64_t>place[0], <int64_t>size, SYNC_FILE_RANGE_WRITE) != 0:
            if errno not in (ENOSYS, EPERM, EINVAL, EOPNOTSUPP):
                return fail(tail, "sync", tail.segment, tail_place(tail, tail.offset), errno)
        place[0] += size
        rest.iov_base, rest.iov_len = <char *>rest.iov_base + size, rest.iov_len - size
        tail.parts[0] = rest
    return 0


cdef int write_parts(tail_t *tail, uint64_t place, int count, int spare) noexcept nogil:
    """Writes the first `count` parts; the last of them is left out when the disk is full and it is `spare`."""
    cdef uint64_t size
    cdef ssize_t written
    cdef int i, code
    tail.direct.end = 0
    while True:
        size = 0
        for i in range(count):
            size += tail.parts[i].iov_len
        written = pwritev(tail.fd, tail.parts, count, <int64_t>place)
        if written >= 0 and <uint64_t>written == size:
            tail.lacks_room = 0
            return 0
        code = errno
        if written >= 0:        # the kernel stops where the next byte would fail, and says why when it is asked for that one
            code = errno if pwrite(tail.fd, tail.zeros, 1, <int64_t>place + written) < 0 else ENOSPC
        if spare and is_full(code):
            count -= 1
            spare = 0
        elif not waits_for_room(tail, code):
            return fail(tail, "write", tail.segment, place + <uint64_t>max(written, 0), code)


cdef inline bint is_full(int code) noexcept nogil:
    return code == ENOSPC or code == EDQUOT


cdef bint waits_for_room(tail_t *tail, int code) noexcept nogil:
    """Whether what has failed is to be tried again; a moment has passed."""
    if not is_full(code):
        return False
    if ahead_drop(&tail.ahead) or free_files_drop(&tail.free_files):
        return True
    if tail.is_hasty:
        return False
    tail.lacks_room = 1
    usleep(FULL_WAIT_US)
    return True


cdef int sync_file(tail_t *tail) noexcept nogil:
    cdef uint64_t begin = now_ns()
    if fdatasync(tail.fd) != 0:
        return fail(tail, "sync", tail.segment, tail_place(tail, tail.offset), errno)
    tail.sync_ns = now_ns() - begin
    return 0


cdef int sync_directory(tail_t *tail) noexcept nogil:
    if fsync(tail.directory_fd) != 0:
        return fail(tail, "sync of the directory", 0, 0, errno)
    return 0


cdef void make_mark(tail_t *tail, mark_t *mark, uint64_t batch_size) noexcept nogil:
    mark.magic = MARK_MAGIC
    mark.size = MARK_SIZE
    mark.offset = tail.offset
    mark.previous = tail.end.last_checksum
    mark.batch_end = tail.offset + MARK_SIZE + batch_size
    mark.checksum = fnv1a_over(&mark.offset, MARK_SIZE - CHECKED_FROM)


cdef int cut_file(tail_t *tail) noexcept nogil:
    """Ends the file at tail.offset, and syncs that."""
    cdef uint64_t size = tail_place(tail, tail.offset)
    if ftruncate(tail.fd, <int64_t>size) != 0:
        return fail(tail, "truncate", tail.segment, size, errno)
    tail.file_size = tail.written_to = size
    return sync_file(tail)


cdef int seal(tail_t *tail) noexcept nogil:
    """Proves all that stands before it, which is synced."""
    cdef uint64_t after = tail_place(tail, tail.offset + MARK_SIZE)
    cdef mark_t mark
    make_mark(tail, &mark, 0)
    tail.parts[0].iov_base = &mark
    tail.parts[0].iov_len = MARK_SIZE
    if add_stamps(tail, 1, after) < 0 or write_parts(tail, tail_place(tail, tail.offset), fill_page(tail, 1, after), 0) != 0:
        return -1
    tail.offset += MARK_SIZE
    tail.file_size = max(tail.file_size, after)
    tail.written_to = max(tail.written_to, after)
    return sync_file(tail)


cdef int read_stamp(int fd, uint64_t *stamp) noexcept nogil:
    """What a segment's header says of it; an errno, or 0."""
    cdef header_t header
    cdef ssize_t size = pread(fd, &header, HEADER_SIZE, 0)
    if size < 0:
        return errno
    if size != HEADER_SIZE or header.checksum != fnv1a_over(&header.first_index, HEADER_SIZE - CHECKED_FROM):
        return EIO
    stamp[0] = header.stamp
    return 0


cdef int open_segment(tail_t *tail, uint64_t segment) noexcept nogil:
    """One that is there, to go on in; an errno, or 0."""
    cdef char name[NAME_ROOM]
    segment_name(name, segment)
    tail.segment = segment
    tail.fd = openat(tail.directory_fd, name, O_RDWR | O_CLOEXEC)
    return errno if tail.fd < 0 else read_stamp(tail.fd, &tail.stamp)


cdef int create_segment(tail_t *tail) noexcept nogil:
    """A new segment that goes on from tail.end: in a file of zeros, a free one, or a new one."""
    cdef char name[NAME_ROOM]
    cdef char free_name[NAME_ROOM]
    cdef uint64_t former_stamp = 0, waited_us = 0
    tail.segment = tail.end.last_index + 1
    tail.stamp = stamp_of(tail.segment) if tail.may_reuse else 0
    segment_name(name, tail.segment)
    tail.fd = named_ahead(tail, name)
    tail.file_size = tail.ahead.file_size if tail.fd >= 0 else 0
    if tail.fd < 0:
        former_stamp = open_free(tail, free_name)
    while tail.fd < 0:
        tail.fd = openat(tail.directory_fd, name, O_CREAT | O_EXCL | O_RDWR | O_CLOEXEC, 0o600)
        if tail.fd < 0 and errno == ENOENT and waited_us < GONE_WAIT_US:
            waited_us += KEPT_WAIT_US
            usleep(KEPT_WAIT_US)
        elif tail.fd < 0 and not waits_for_room(tail, errno):
            return fail(tail, "create", tail.segment, 0, errno)
    if write_header(tail, former_stamp) != 0:
        return -1
    # Not before: under a segment's name there is never the header of another.
    while former_stamp and renameat(tail.directory_fd, free_name, tail.directory_fd, name) != 0:
        if errno == ENOENT:     # somebody has removed the free file just now
            tail_leave(tail)
            return create_segment(tail)
        if not waits_for_room(tail, errno):
            return fail(tail, "create", tail.segment, 0, errno)
    return sync_directory(tail)


cdef uint64_t open_free(tail_t *tail, char *name) noexcept nogil:
    """Makes a free file the open one, if there is one with stamps; gives that stamp, or 0."""
    cdef struct_stat found
    cdef uint64_t stamp = 0
    while True:
        tail.fd = free_files_take(&tail.free_files, name)
        if tail.fd < 0:
            return 0
        if read_stamp(tail.fd, &stamp) == 0 and stamp not in (0, tail.stamp) and fstat(tail.fd, &found) == 0:
            tail.file_size = <uint64_t>found.st_size
            return stamp
        tail_leave(tail)
        unlinkat(tail.directory_fd, name, 0)


cdef int write_header(tail_t *tail, uint64_t former_stamp) noexcept nogil:
    """Begins the open file, which has tail.file_size bytes, and syncs that."""
    cdef header_t header
    header.magic = HEADER_MAGIC
    header.version = 2 if tail.stamp else 1
    header.first_index = tail.segment
    header.previous = tail.end.last_checksum
    header.previous_zxid = tail.end.last_zxid
    header.previous_time_ms = tail.end.last_time_ms
    header.stamp = tail.stamp
    header.former_stamp = former_stamp
    header.checksum = fnv1a_over(&header.first_index, HEADER_SIZE - CHECKED_FROM)
    tail.parts[0].iov_base = &header
    tail.parts[0].iov_len = HEADER_SIZE
    tail.offset = 0
    tail.file_size = tail.written_to = max(tail.file_size, <uint64_t>HEADER_SIZE)
    if write_parts(tail, 0, fill_page(tail, 1, HEADER_SIZE), 0) != 0:
        return -1
    tail.offset = HEADER_SIZE
    return fail(tail, "sync", tail.segment, 0, errno) if fsync(tail.fd) != 0 else 0


cdef int named_ahead(tail_t *tail, const char *name) noexcept nogil:
    """A file of zeros that has this name now; -1: there is none, or it takes no name."""
    cdef char path[NAME_ROOM]
    cdef int fd = ahead_take(&tail.ahead)
    if fd < 0:
        return -1
    snprintf(path, NAME_ROOM, "/proc/self/fd/%d", fd)       # open(2) says so of O_TMPFILE
    if linkat(AT_FDCWD, path, tail.directory_fd, name, AT_SYMLINK_FOLLOW) == 0:
        return fd
    c_close(fd)
    return -1


cdef int end_file(tail_t *tail) noexcept nogil:
    """Ends the last segment exactly where its last batch ends, and closes it."""
    if (tail.is_reserved or tail.file_size > tail_place(tail, tail.offset)) and cut_file(tail) != 0:
        return -1
    tail_leave(tail)
    return 0
