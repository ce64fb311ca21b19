"""Whole numbers as the text that counters keep in their znodes: a minus or none, and 1 to 18 digits.

Rule: so few that the sum of two always fits 64 bits."""

from libc.stdint cimport int64_t, uint32_t, uint64_t


cdef enum:
    DIGITS_MAX = 18


cdef inline bint decimal_fits(int64_t number) noexcept nogil:
    return -1_000_000_000_000_000_000LL < number < 1_000_000_000_000_000_000LL


cdef inline bint decimal_read(const char *text, uint32_t size, int64_t *number) noexcept nogil:
    """False when it is no such text."""
    cdef bint is_negative = text[0] == c"-"
    cdef int64_t value = 0
    cdef uint32_t i
    if not 1 <= size - is_negative <= DIGITS_MAX:
        return False
    for i in range(is_negative, size):
        if not c"0" <= text[i] <= c"9":
            return False
        value = 10 * value + (text[i] - c"0")
    number[0] = -value if is_negative else value
    return True


cdef inline uint32_t decimal_write(int64_t number, char *end) noexcept nogil:
    """Writes one that fits before `end`; gives the size of its text."""
    cdef uint64_t left = <uint64_t>(-number if number < 0 else number)
    cdef char *at = end
    while left or at == end:
        at -= 1
        at[0] = c"0" + <char>(left % 10)
        left //= 10
    if number < 0:
        at -= 1
        at[0] = c"-"
    return <uint32_t>(end - at)
