"""What it takes to look at random places of a memory as large as a tree, and to do nothing else: the floor of its reads.

A read looks at the index's bucket, then at a znode and its data, which lie behind each other.  Here the places are known before, so
the processor has as many looks under way as it can."""

import time

import numpy as np
from numpy.typing import NDArray

ZNODE_WORDS = 27  # of eight bytes: a path of 20 characters, and 100 bytes of data
LINE_WORDS = 8
LOOKS = 1 << 20


class Memory:
    """As much as so many znodes take, all touched."""

    def __init__(self, znodes: int) -> None:
        self._znodes = znodes
        self._index: NDArray[np.uint32] = np.ones(1 << (znodes - 1).bit_length(), np.uint32)
        self._tree: NDArray[np.uint64] = np.ones(znodes * ZNODE_WORDS, np.uint64)

    def look_ns(self, seed: int) -> float:
        """Processor time of what one read looks at, numpy's own part included."""
        chosen = np.random.default_rng(seed).integers(0, self._znodes, LOOKS)
        places = chosen * ZNODE_WORDS
        began_s = time.thread_time()
        self._index.take(chosen)
        for first in range(0, ZNODE_WORDS, LINE_WORDS):
            self._tree.take(places + first)
        return (time.thread_time() - began_s) / LOOKS * 1e9
