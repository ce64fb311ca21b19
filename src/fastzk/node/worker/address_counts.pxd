"""How many connections each address has at all workers of a node: each tells the others its own count, in memory that they share.

    seed | 56 bytes | place 0: sets | place 1: sets | ... | used       one place for each worker
    used            a word for each place: whether a worker has been there
    set             a cache line of 8 words: 48 bits of an address's hash, 16 of its count; 0 = free

Rule: a place is written by its worker only, a word at a time; so there is no lock, and what a dead worker has left is cleared by
the next one at its place.
Rule: a worker tells before it looks, so that two that take the last connection at the same time see each other."""

from libc.stdint cimport uint32_t, uint64_t


cdef enum:
    SET_WORDS = 8
    SETS = 4096                 # room for 32768 addresses; one whose set is full is counted by its own worker alone
    PLACE_WORDS = SETS * SET_WORDS
    COUNT_MAX = 0xffff


cdef class Tally:
    cdef uint64_t[::1] _memory
    cdef uint64_t *first        # word of the first place; NULL: this worker is alone
    cdef uint64_t seed
    cdef uint32_t place
    cdef uint32_t places

    # Tells that this worker has so many from there now; gives how many there are at all of them.
    cdef uint64_t tell(self, const char *address, uint32_t size, uint32_t count) noexcept nogil
