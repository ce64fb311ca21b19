"""How many connections each address has at all workers of a node; see address_counts.pxd."""

from fastzk._core.memory.arena cimport peek64, poke64
from fastzk._core.memory.layout cimport hash_bytes
from libc.stdint cimport uint32_t, uint64_t

cdef extern from "atomics.h" nogil:
    void fence_full()

HEAD_WORDS = SET_WORDS


def tally_bytes(places: int) -> int:
    return 8 * (HEAD_WORDS + places * (PLACE_WORDS + 1))


cdef class Tally:

    def share(self, uint64_t[::1] memory not None, place: int) -> None:
        cdef uint64_t *is_used
        cdef Py_ssize_t i
        places = (memory.shape[0] - HEAD_WORDS) // (PLACE_WORDS + 1)
        if not 0 <= place < places:
            raise ValueError(f"no place {place} of {places}")
        self._memory = memory
        self.seed = memory[0]
        self.first = &memory[<Py_ssize_t>HEAD_WORDS]
        self.place, self.places = place, places
        is_used = &self.first[self.places * PLACE_WORDS + self.place]
        if is_used[0]:              # even to read a page of shared memory takes one
            for i in range(PLACE_WORDS):
                poke64(&self.first[self.place * PLACE_WORDS + i], 0)
        is_used[0] = True

    cdef uint64_t tell(self, const char *address, uint32_t size, uint32_t count) noexcept nogil:
        cdef uint64_t total = count
        cdef uint64_t mark, word
        cdef uint64_t *words
        cdef uint64_t *own = NULL
        cdef uint32_t place
        cdef int i
        if self.first == NULL:
            return total
        mark = hash_bytes(address, size, self.seed)
        words = self.first + (mark % SETS) * SET_WORDS
        mark |= COUNT_MAX
        for i in range(SET_WORDS):
            word = words[self.place * PLACE_WORDS + i]
            if word and word | COUNT_MAX == mark:
                own = &words[self.place * PLACE_WORDS + i]
                break
            if word == 0 and own == NULL:
                own = &words[self.place * PLACE_WORDS + i]
        if own != NULL:
            poke64(own, mark - COUNT_MAX + min(count, <uint32_t>COUNT_MAX) if count else 0)
        fence_full()
        for place in range(self.places):
            if place == self.place:
                continue
            for i in range(SET_WORDS):
                word = peek64(&words[place * PLACE_WORDS + i])
                if word and word | COUNT_MAX == mark:
                    total += word & COUNT_MAX
        return total

    def total(self, address: bytes, count: int) -> int:
        return self.tell(address, len(address), count)
