"""What one client's flood does to another: the other's p99 before it and during it, in turns, for each kind of flood.

Three nodes, on real disk.  Both clients are at the same node, from addresses of their own (127.0.0.1, 127.0.0.2): limits go by
address.  The quiet one reads and writes 100 bytes, one request after the other.  The flood is a process of its own, with as many
connections as an address may have, none of which ever rests:
    reads         bursts of getData of 100 bytes           writes         bursts of setData of 100 bytes
    large_reads   getData of 1 MB                          large_writes   setData of 1 MB
    watches       all watch a znode, again and again, that one of them changes
    sessions      begins sessions, and ends them           connections    connects, where there is no room for it
    slow          asks for 1 MB again and again, and reads nothing of it
Where there are no more cores than busy processes, a part of `during` is the wait for a core.  `other_node` tells how much: reads
flood another node on the same machine, which shares nothing with the quiet client but the cores.

After each flood it says its row of docs/limits.md: the medians of the turns, of reads before and during, and of writes."""

import contextlib
import itertools
import multiprocessing
import socket
import time
from collections.abc import Callable, Iterator, Sequence
from multiprocessing.connection import Connection

import stage
from crowd import ERROR_BYTES, SILENCE_S_MAX, Crowd, data_reply_bytes, event_bytes, latencies_us, request
from fastzk.data import OPEN_ACL_UNSAFE
from fastzk.limits import CONNECTIONS_PER_ADDRESS_MAX
from fastzk.testing.ensemble import Address, monitored, wait_for
from fastzk.wire import frames, records
from figures import Book, Condition, Figure
from results import number

QUIET, LOUD = "127.0.0.1", "127.0.0.2"
CONNECTIONS = CONNECTIONS_PER_ADDRESS_MAX - 1  # one is left for whoever takes its place
SESSION_MS = 10_000
SMALL, LARGE = bytes(100), bytes(1_000_000)
BURST = 1000  # requests
TURNS = 5
READS, WRITES = 2000, 300  # of the quiet client in a turn...
SECONDS_MAX = 5.0  # ... of each kind, or as many as are answered in this time
FOREVER_S = 1e6
STAT_REPLY_BYTES = ERROR_BYTES + 68


def reads(host: Address) -> Iterator[None]:
    yield from pump(host, request(1, records.GetData("/loud", False)), BURST, data_reply_bytes(len(SMALL)))


def writes(host: Address) -> Iterator[None]:
    yield from pump(host, request(1, records.SetData("/loud", SMALL, -1)), BURST, STAT_REPLY_BYTES)


def large_reads(host: Address) -> Iterator[None]:
    yield from pump(host, request(1, records.GetData("/large", False)), 4, data_reply_bytes(len(LARGE)))


def large_writes(host: Address) -> Iterator[None]:
    yield from pump(host, request(1, records.SetData("/large", LARGE, -1)), 1, STAT_REPLY_BYTES)


def pump(host: Address, asked: bytes, window: int, reply_bytes: int) -> Iterator[None]:
    """Bursts of one request on all connections."""
    with Crowd.open([host], CONNECTIONS, SESSION_MS, LOUD) as crowd:
        yield
        crowd.pump([asked * window], window, reply_bytes, FOREVER_S)


def watches(host: Address) -> Iterator[None]:
    arm, change = request(1, records.GetData("/loud", True)), request(1, records.SetData("/loud", SMALL, -1))
    with Crowd.open([host], CONNECTIONS, SESSION_MS, LOUD) as crowd, Crowd.open([host], 1, SESSION_MS, LOUD) as writer:
        yield
        while True:
            crowd.ask([[arm]] * CONNECTIONS)
            writer.ask([[change]])
            crowd.on_message(CONNECTIONS * event_bytes("/loud"))
            for heard in crowd.inputs:
                heard.clear()


def sessions(host: Address) -> Iterator[None]:
    hello = frames.frame(records.ConnectRequest(0, SESSION_MS, 0, bytes(16)).encode())
    goodbye = frames.frame(records.RequestHeader(1, records.CloseSession.op).encode())
    yield
    while True:
        with contextlib.ExitStack() as stack:
            some = [stack.enter_context(connected(host)) for _ in range(CONNECTIONS)]
            for stream in some:
                stream.sendall(hello + goodbye)
            for stream in some:
                while stream.recv(4096):
                    pass


def connections(host: Address) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for _ in range(CONNECTIONS_PER_ADDRESS_MAX):
            stack.enter_context(connected(host))
        yield
        while True:
            with contextlib.suppress(OSError), connected(host) as refused:
                refused.recv(1)


def slow(host: Address) -> Iterator[None]:
    asked = request(1, records.GetData("/large", False)) * BURST
    with Crowd.open([host], CONNECTIONS, SESSION_MS, LOUD) as crowd:
        yield
        for stream in itertools.cycle(crowd.streams):
            stream.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                stream.send(asked)
            time.sleep(0.001)


def connected(host: Address) -> socket.socket:
    return socket.create_connection(host, SILENCE_S_MAX, (LOUD, 0))


Flood = Callable[[Address], Iterator[None]]
FLOODS: Sequence[Flood] = (reads, writes, large_reads, large_writes, watches, sessions, connections, slow)


def run(book: Book, scale: float) -> None:
    """Every flood in turns with none."""
    options = ["--max-client-cnxns", str(CONNECTIONS_PER_ADDRESS_MAX)]
    with stage.nodes(3, options) as ensemble, stage.nodes(1, options) as other:
        for each in (ensemble, other):
            prepare(each.node(1).zk)
        for flood in FLOODS:
            measure(book, flood.__name__, ensemble.node(1).zk, flood, ensemble.node(1).zk, scale)
        measure(book, "other_node", ensemble.node(1).zk, reads, other.node(1).zk, scale)


def prepare(host: Address) -> None:
    """Makes the znodes that are read and written."""
    znodes = {"/quiet": SMALL, "/loud": SMALL, "/large": LARGE}
    with Crowd.open([host], 1) as crowd:
        crowd.ask([[request(1, records.Create(path, data, OPEN_ACL_UNSAFE, 0)) for path, data in znodes.items()]])


def measure(book: Book, name: str, host: Address, flood: Flood, flooded: Address, scale: float) -> None:
    """The quiet client's p99 without the flood and with it, in turns."""
    counts = {"read": stage.scaled(READS, scale, 20), "write": stage.scaled(WRITES, scale, 10)}
    seconds = min(SECONDS_MAX, SECONDS_MAX * scale * TURNS)
    found: dict[tuple[str, str], list[float]] = {(kind, when): [] for kind in counts for when in ("before", "during")}
    asked = {"read": request(1, records.GetData("/quiet", False)), "write": request(1, records.SetData("/quiet", SMALL, -1))}
    replies = {"read": data_reply_bytes(len(SMALL)), "write": STAT_REPLY_BYTES}
    for turn in range(1, stage.scaled(TURNS, scale, 1) + 1):
        for when in ("before", "during"):
            with contextlib.ExitStack() as stack:
                if when == "during":
                    stack.enter_context(flooding(flood, flooded))
                crowd = stack.enter_context(Crowd.open([host], 1, SESSION_MS, QUIET))
                for kind, count in counts.items():
                    took = latencies_us(crowd.streams[0], for_so_long(asked[kind], count, seconds), replies[kind])
                    found[kind, when].append(stage.quantile(took, 0.99))
                    conditions: dict[str, Condition] = {"flood": name, "op": kind, "when": when, "nodes": 3}
                    book.note(Figure("neighbours", "fastzk", "p99_us", found[kind, when][-1], "us", conditions, turn))
    stage.say(f"| {name} | " + " | ".join(f"{number(stage.quantile(each, 0.5) / 1000)} ms" for each in found.values()) + " |")


def for_so_long(asked: bytes, count: int, seconds: float) -> Iterator[bytes]:
    """A request so many times, or fewer when the time is over."""
    ends = time.monotonic() + seconds
    yield asked
    for _ in range(count - 1):
        if time.monotonic() > ends:
            return
        yield asked


@contextlib.contextmanager
def flooding(flood: Flood, host: Address) -> Iterator[None]:
    """Has a process do it meanwhile; it ends without a word.  Raises RuntimeError when it had ended before."""
    here, there = multiprocessing.Pipe()
    process = multiprocessing.Process(target=_flood, args=(flood, host, there))
    process.start()
    there.close()
    try:
        here.recv()
        yield
        if not process.is_alive():
            raise RuntimeError(f"the flood of {flood.__name__} has ended with status {process.exitcode}")
    finally:
        process.kill()
        process.join()
    # They count against the address until the node has done with them, and the next flood needs all that it may have.
    wait_for(lambda: int(monitored(host)["zk_num_alive_connections"]) <= 1, SILENCE_S_MAX, "the flood's connections to go")


def _flood(flood: Flood, host: Address, told: Connection) -> None:
    for _ in flood(host):
        told.send(True)


if __name__ == "__main__":
    stage.main(run, __doc__)
