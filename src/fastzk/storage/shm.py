"""Memory that processes of a node share: memfds, and their mappings."""

import mmap
import os

from fastzk.storage._pages import address, memory_file

HUGE_PAGE = 2 << 20
TRIES = 50  # more than there are gaps among a process's mappings that hold one of these


def create_shared(name: str, size: int) -> int:
    """A new memfd of `size` bytes that nothing has touched yet, so that it takes no memory.  Raises OSError."""
    fd = memory_file(name.encode())
    try:
        os.ftruncate(fd, size)
    except OSError:
        os.close(fd)
        raise
    return fd


def reopen_read_only(fd: int) -> int:
    """The same memory behind a descriptor through which nobody can write (Z7)."""
    return os.open(f"/proc/self/fd/{fd}", os.O_RDONLY | os.O_CLOEXEC)


def map_shared(fd: int, size: int, *, is_writable: bool) -> mmap.mmap:
    """Maps it.  Raises OSError when the address space is limited too far (ulimit -v)."""
    protection = mmap.PROT_READ | mmap.PROT_WRITE if is_writable else mmap.PROT_READ
    return mmap.mmap(fd, size, mmap.MAP_SHARED | mmap.MAP_NORESERVE, protection)


def map_aligned(fd: int, size: int, *, is_writable: bool) -> memoryview:
    """Maps the first `size` bytes of a memfd that has HUGE_PAGE more, beginning at a multiple of HUGE_PAGE, so that huge pages can
    hold them; elsewhere if the kernel has another opinion of where mappings go.  Raises as map_shared() does."""
    regions = [map_shared(fd, size, is_writable=is_writable)]
    while address(regions[-1]) % HUGE_PAGE and len(regions) < TRIES:
        # Mappings are put below one another: the next one is as long as it must be to begin right.
        slack = (address(regions[-1]) - size) % HUGE_PAGE
        try:
            regions.append(map_shared(fd, size + slack, is_writable=is_writable))
        except OSError:
            break  # there is no room for two
    region = regions.pop()
    for each in regions:
        each.close()
    return memoryview(region)[:size]
