"""The recipes of fastzk.recipes on three nodes of fastzk, beside kazoo's on three of Apache ZooKeeper, on the same disk, in turns.

Contenders are threads of this process, each with a client of its own; all use the same path.

  lock      taken and given back: hand-overs per second
  queue     an item put, got and consumed (LockingQueue): items per second
  counter   raised by one: changes per second; the floor is one write for each, to a znode that nobody else writes"""

import contextlib
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from kazoo.client import KazooClient

import zookeeper
from fastzk import Client
from fastzk.recipes import Counter, Lock, LockingQueue
from fastzk.testing.ensemble import Ensemble
from figures import Book, Figure
from turns import DIRECTORY, Pace

NODES = 3
CONTENDERS = (1, 16)

Step = Callable[[], object]
# By recipe: makes the step that one contender repeats, of its client.
Recipes = Mapping[str, Callable[[Any], Step]]


def handed_over(lock: Any) -> Step:
    """One turn with a lock, either client's."""

    def step() -> None:
        with lock:
            pass

    return step


def passed_on(queue: Any) -> Step:
    """One item through a queue, either client's."""

    def step() -> None:
        queue.put(b"x" * 100)
        if queue.get() is None or not queue.consume():
            raise RuntimeError("an item was taken from who had it")

    return step


def raised(counter: Any) -> Step:
    """One change of a counter, either client's."""

    def step() -> None:
        nonlocal counter
        counter += 1

    return step


OURS: Recipes = {
    "lock": lambda client: handed_over(Lock(client, "/lock")),
    "queue": lambda client: passed_on(LockingQueue(client, "/queue")),
    "counter": lambda client: raised(Counter(client, "/counter")),
}


def written(client: Client) -> Step:
    """One write to a znode of one's own."""
    path = client.create("/own-", b"", sequence=True)
    return lambda: client.set(path, b"1")


FLOORS: Recipes = {"counter": written}
KAZOOS: Recipes = {
    "lock": lambda client: handed_over(client.Lock("/lock")),
    "queue": lambda client: passed_on(client.LockingQueue("/queue")),
    "counter": lambda client: raised(client.Counter("/counter")),
}


@contextlib.contextmanager
def our_clients(count: int) -> Iterator[list[Client]]:
    """Connected to nodes of fastzk that run as long."""
    with contextlib.ExitStack() as stack:
        nodes = stack.enter_context(Ensemble(NODES, DIRECTORY, ["--max-client-cnxns", "0"]))
        yield [stack.enter_context(Client(nodes.native_hosts)) for _ in range(count)]


@contextlib.contextmanager
def kazoo_clients(count: int) -> Iterator[list[KazooClient]]:
    """Connected to servers of ZooKeeper that run as long."""
    with contextlib.ExitStack() as stack:
        servers = stack.enter_context(zookeeper.running(NODES, DIRECTORY))
        clients = [KazooClient(",".join(f"{host}:{port}" for host, port in servers)) for _ in range(count)]
        for client in clients:
            client.start(timeout=30)
            stack.callback(client.close)
            stack.callback(client.stop)
        yield clients


def per_second(steps: list[Step], seconds: float) -> float:
    """All repeat their steps for so long.  Raises what a step raises."""
    ends = time.perf_counter() + seconds
    counts = [0] * len(steps)
    faults: list[BaseException] = []

    def repeat(index: int) -> None:
        try:
            while time.perf_counter() < ends:
                steps[index]()
                counts[index] += 1
        except BaseException as fault:
            faults.append(fault)

    begun = time.perf_counter()
    threads = [threading.Thread(target=repeat, args=(index,)) for index in range(len(steps))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if faults:
        raise faults[0]
    return sum(counts) / (time.perf_counter() - begun)


def run(book: Book, scale: float) -> None:
    """All recipes.  Raises Unavailable without a ZooKeeper, and what a client raises."""
    pace = Pace.at(scale)
    DIRECTORY.mkdir(parents=True, exist_ok=True)
    with our_clients(max(CONTENDERS)) as ours, kazoo_clients(max(CONTENDERS)) as kazoos:
        for recipe in OURS:
            for contenders in CONTENDERS:
                systems = {
                    "fastzk": [OURS[recipe](client) for client in ours[:contenders]],
                    "kazoo": [KAZOOS[recipe](client) for client in kazoos[:contenders]],
                }
                if recipe in FLOORS:
                    systems["floor"] = [FLOORS[recipe](client) for client in ours[:contenders]]
                about = {"recipe": recipe, "contenders": contenders, "nodes": NODES}
                for turn in range(1, pace.turns + 1):
                    for name, steps in systems.items():
                        per_second(steps, pace.warm_up_s)
                        book.note(Figure("recipes", name, "per_second", per_second(steps, pace.seconds), "1/s", about, turn))


if __name__ == "__main__":
    with Book(DIRECTORY / "figures.jsonl") as open_book:
        run(open_book, float(sys.argv[1]) if len(sys.argv) > 1 else 1.0)
