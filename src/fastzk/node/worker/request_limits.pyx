"""Bodies of request_limits.pxd."""

from fastzk._core.codes cimport OPCODE_GET_DATA, OPCODE_MULTI, OPCODE_MULTI_READ
from fastzk._core.jute cimport jute_bytes, jute_int, jute_over, jute_t
from fastzk._core.memory.layout cimport FZ_ASSERT, NULL_DATA, buffer_begin, buffer_clear, buffer_live, load_be32
from fastzk._core.tree.reads cimport READ_LOST, read_answer, read_t
from libc.stdint cimport int32_t, int64_t, uint32_t, uint64_t
from libc.stdlib cimport calloc, free, malloc
from libc.string cimport memcmp, memcpy, memset


cdef enum:
    HOME_SIZE = 16              # "/zookeeper/quota"
    END_SIZE = 17               # "/zookeeper_limits"
    CLIENTS_SIZE = 19           # "/zookeeper/clients/"
    MULTI_HEAD = 9              # of a multi's first operation, before its path
    PER_SECOND_MAX = 1 << 30    # more is as good as no limit

cdef const char *SUPER = b"\0\0\0\1\0\0\0\5super\0\0\0\0"     # who may read whatever there is
cdef const char *CLIENTS = b"/zookeeper/clients/"
cdef const char *PER_SECOND = b"requestsPerSecond="
cdef const char *UNDER_WAY = b"requestsUnderWay="


cdef int64_t value_of(const char *text, uint32_t size, const char *key, uint32_t key_size) noexcept nogil:
    """The number behind `key` and "="; -1: there is none."""
    cdef uint32_t at = 0
    cdef int64_t value = 0
    while at + key_size < size and memcmp(text + at, key, key_size) != 0:
        at += 1
    at += key_size
    if at >= size or not c"0" <= text[at] <= c"9":
        return -1
    while at < size and c"0" <= text[at] <= c"9":
        value = min(value * 10 + text[at] - c"0", <int64_t>PER_SECOND_MAX)
        at += 1
    return value


cdef bint limits_heed(limits_t *l, arena_t *a, const char *path, uint32_t size, buffer_t *scratch) noexcept nogil:
    cdef read_t read
    cdef uint64_t zxid = 0
    cdef uint32_t text_size
    cdef int err = READ_LOST
    memset(&read, 0, sizeof(read))
    read.op, read.is_of_znode, read.path, read.path_size = OPCODE_GET_DATA, True, path, size
    read.who.identities, read.who.size = SUPER, 17
    while err == READ_LOST:                         # seldom once, for it is short
        buffer_clear(scratch)
        err = read_answer(a, &read, scratch, &zxid)
    if err != 0:
        return limits_set(l, path, size, NULL, 0)
    text_size = load_be32(buffer_begin(scratch))
    return limits_set(l, path, size, buffer_begin(scratch) + 4, 0 if text_size == NULL_DATA else text_size)


cdef bint limits_set(limits_t *l, const char *path, uint32_t path_size, const char *text, uint32_t size) noexcept nogil:
    """Takes up the limits that a quota's text has, NULL: it is gone.  False: there are too many."""
    cdef const char *name = path + HOME_SIZE
    cdef uint32_t name_size = path_size - HOME_SIZE - END_SIZE
    cdef bint is_client = name_size > CLIENTS_SIZE and memcmp(name, CLIENTS, CLIENTS_SIZE) == 0
    cdef int64_t per_second = -1 if text is NULL else value_of(text, size, PER_SECOND, 18)
    cdef int64_t under_way = -1 if text is NULL or not is_client else value_of(text, size, UNDER_WAY, 17)
    cdef int place = -1
    cdef int i
    cdef limit_t *limit
    if is_client:
        name += CLIENTS_SIZE
        name_size -= CLIENTS_SIZE
    if l.limits is NULL:
        if per_second < 0 and under_way < 0:
            return True                             # a quota of room
        l.limits = <limit_t *>calloc(LIMITS_MAX, sizeof(limit_t))
        FZ_ASSERT(l.limits != NULL)
    for i in range(LIMITS_MAX):
        limit = &l.limits[i]
        limit.under_way = 0
        if limit.name is NULL:
            place = i if place < 0 else place
        elif (limit.size == name_size and memcmp(limit.name, name, name_size) == 0 and is_client == <int>(l.of_clients >> i & 1)):
            free(limit.name)
            limit.name = NULL
            l.count -= 1
            place = i
    l.version += 1
    if per_second < 0 and under_way < 0:
        return True
    if place < 0:
        l.is_short = True
        return False
    limit = &l.limits[place]
    memset(limit, 0, sizeof(limit_t))
    limit.name = <char *>malloc(name_size)
    FZ_ASSERT(limit.name != NULL)
    memcpy(limit.name, name, name_size)
    limit.size = name_size
    limit.per_second, limit.under_way_max = per_second, under_way
    limit.left = per_second * 1000
    l.of_clients = l.of_clients & ~(<uint64_t>1 << place) | <uint64_t>is_client << place
    l.count += 1
    return True


cdef void limits_free(limits_t *l) noexcept nogil:
    cdef int i
    if l.limits != NULL:
        for i in range(LIMITS_MAX):
            free(l.limits[i].name)
    free(l.limits)


cdef bint is_named(const limit_t *limit, const char *scheme, uint32_t scheme_size, const char *id, uint32_t id_size) noexcept nogil:
    """Whether a limit is for this identity; for a digest the user's name is enough."""
    cdef uint32_t rest = limit.size - scheme_size - 1
    if (limit.size <= scheme_size + 1 or memcmp(limit.name, scheme, scheme_size) != 0 or limit.name[scheme_size] != c":"
            or id_size < rest or memcmp(limit.name + scheme_size + 1, id, rest) != 0):
        return False
    return id_size == rest or (id[rest] == c":" and scheme_size == 6 and memcmp(scheme, b"digest", 6) == 0)


cdef void find_clients(limits_t *l, connection_t *c) noexcept nogil:
    """Finds the limits that are for a connection's identities."""
    cdef jute_t r = jute_over(buffer_begin(&c.identities), buffer_live(&c.identities))
    cdef const char *scheme
    cdef const char *id
    cdef int32_t scheme_size = 0
    cdef int32_t id_size = 0
    cdef int i
    c.limited = 0
    c.is_unlimited = False
    c.limits_version = l.version
    c.limits_identities = <uint32_t>buffer_live(&c.identities)
    jute_int(&r)
    while r.at < r.end:
        scheme = jute_bytes(&r, &scheme_size)
        id = jute_bytes(&r, &id_size)
        if r.failed:
            return
        if scheme_size == 5 and memcmp(scheme, b"super", 5) == 0:
            c.limited, c.is_unlimited = 0, True
            return
        for i in range(LIMITS_MAX):
            if l.of_clients >> i & 1 and l.limits[i].name is not NULL and is_named(
                    &l.limits[i], scheme, <uint32_t>scheme_size, id, <uint32_t>id_size):
                c.limited |= <uint64_t>1 << i


cdef uint64_t limits_of(limits_t *l, connection_t *c, int32_t op, const char *body, size_t size) noexcept nogil:
    cdef uint64_t which
    cdef size_t path_size
    cdef const limit_t *limit
    cdef int i
    if c.limits_version != l.version or c.limits_identities != buffer_live(&c.identities):
        if c.limits_version == l.version:
            count(l, c, 0)
        c.limits_counted = 0
        find_clients(l, c)
    if c.is_unlimited:
        return 0
    which = c.limited
    if op == OPCODE_MULTI or op == OPCODE_MULTI_READ:
        body += MULTI_HEAD
        size = size - MULTI_HEAD if size > MULTI_HEAD else 0
    if size < 4:
        return which
    path_size = load_be32(body)
    if path_size > size - 4:
        return which
    for i in range(LIMITS_MAX):
        limit = &l.limits[i]
        if (limit.name is not NULL and not l.of_clients >> i & 1 and path_size >= limit.size
                and memcmp(body + 4, limit.name, limit.size) == 0 and (path_size == limit.size or body[4 + limit.size] == c"/")):
            which |= <uint64_t>1 << i
    return which


cdef bint limits_permit(limits_t *l, uint64_t which, bint is_write, uint64_t now_ms) noexcept nogil:
    cdef limit_t *limit
    cdef int i
    for i in range(LIMITS_MAX):
        if not which >> i & 1:
            continue
        limit = &l.limits[i]
        if limit.per_second >= 0:
            limit.left = min(limit.per_second * 1000, limit.left + <int64_t>min(now_ms - limit.filled_ms, 1000u) * limit.per_second)
            limit.filled_ms = now_ms
            if limit.left < 1000:
                return False
        if is_write and 0 <= limit.under_way_max <= limit.under_way:
            return False
    return True


cdef void limits_spend(limits_t *l, uint64_t which) noexcept nogil:
    cdef int i
    for i in range(LIMITS_MAX):
        if which >> i & 1:
            l.limits[i].left -= 1000


cdef void count(limits_t *l, connection_t *c, int64_t now) noexcept nogil:
    cdef int i
    for i in range(LIMITS_MAX):
        if c.limited >> i & 1:
            l.limits[i].under_way += now - c.limits_counted
    c.limits_counted = now


cdef void limits_count(limits_t *l, connection_t *c) noexcept nogil:
    if c.limits_version == l.version:
        count(l, c, <int64_t>(c.sent_serial - c.answered_serial))
    else:
        c.limits_counted = 0                        # what was counted went with the limits as they were
