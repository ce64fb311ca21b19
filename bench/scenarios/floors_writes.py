"""fastzk's writes beside the same hand-overs and syncs alone, over ZooKeeper's protocol: what of a write's time is fastzk's own.

The floor is three echo servers that log each write on two of three disks before they answer it, with the processes, threads and
messages of three nodes, and no tree, session, checksum or election (fastzk.bench.quorum_echo).  Its log files are written over,
so that their syncs cost as little as they can.  The load is the same for both, in turns, on disk; the turns go round the nodes,
with the leader first."""

import sys

from fastzk.bench.quorum_echo import logging
from figures import Book
from scenarios.versus import LOADS, NODES, fastzk_running, noter_of
from turns import DIRECTORY, Noter, Pace, over_tcp


def run(book: Book, scale: float) -> None:
    """Notes all loads with writes.  Raises RuntimeError when a turn is worth nothing or the floor does not start."""
    DIRECTORY.mkdir(parents=True, exist_ok=True)
    noter = Noter(book, "floors_writes", Pace.at(scale))
    about = {"nodes": NODES, "file_system": "disk"}
    with fastzk_running(NODES, DIRECTORY) as hosts, logging(DIRECTORY) as floor:
        systems = {"fastzk": over_tcp(hosts), "floor": over_tcp(floor)}
        for load in LOADS:
            if load.op != "getData":
                noter_of(noter, load).note_turns(systems, load, about)


if __name__ == "__main__":
    with Book(DIRECTORY / "figures.jsonl") as open_book:
        run(open_book, float(sys.argv[1]) if len(sys.argv) > 1 else 1.0)
