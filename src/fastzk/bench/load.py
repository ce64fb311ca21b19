"""A measurement from beginning to end: prepare the znodes, connect, load, sum up, clean up.

    result = run([("127.0.0.1", 2181)], Workload(connections=10, mix={"get": 90, "set": 10}))

Rule: preparing and cleaning up (znodes.py) are not measured.  The histograms of the threads (threads.py) are added."""

import random
import resource
import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from fastzk.addresses import Address as Host
from fastzk.bench._load import Load
from fastzk.bench._requests import OPERATIONS
from fastzk.bench.connections import (
    CONNECT_S_MAX,
    OPEN_ACL,
    SESSION_TIMEOUT_MS,
    Address,
    Sockets,
    UnreachableError,
    connect,
    connections,
    create_frame,
    delete_frame,
    native_links,
    receive,
    receive_frame,
    sockets,
)
from fastzk.bench.threads import Progress, Tell, new_load, new_requests, run_all, unanswered_by
from fastzk.bench.workload import Result, Workload, error_name, percentiles
from fastzk.bench.znodes import (
    NO_NODE,
    NODE_EXISTS,
    NOT_EMPTY,
    PREPARE_S_MAX,
    PREPARE_WINDOW,
    ask,
    check_swept,
    prefix_paths,
    prepare,
    remove_keys,
    remove_keys_anywhere,
    remove_own,
    sweep,
)

# With what programs import from here, wherever it is written.
__all__ = [
    "CONNECT_S_MAX",
    "NODE_EXISTS",
    "NOT_EMPTY",
    "NO_NODE",
    "OPEN_ACL",
    "OPERATIONS",
    "PREPARE_S_MAX",
    "PREPARE_WINDOW",
    "SESSION_TIMEOUT_MS",
    "Address",
    "Interrupted",
    "Progress",
    "Result",
    "Sockets",
    "Tell",
    "UnreachableError",
    "Workload",
    "allow_descriptors",
    "ask",
    "check_swept",
    "connect",
    "connections",
    "create_frame",
    "delete_frame",
    "error_name",
    "measure",
    "native_links",
    "new_load",
    "new_requests",
    "percentiles",
    "prefix_paths",
    "prepare",
    "receive",
    "receive_frame",
    "remove_keys",
    "remove_own",
    "run",
    "run_all",
    "sockets",
    "sweep",
]

NUMBERS = 10**8  # a run's and thread's number has eight digits


class Interrupted(KeyboardInterrupt):
    """Ctrl-C while loading: `result` has what was measured until then."""

    def __init__(self, result: Result) -> None:
        super().__init__("interrupted")
        self.result = result


def run(
    hosts: Sequence[Address], workload: Workload, tell: Tell | None = None, measured: Callable[[Result, bool], None] | None = None
) -> Result:
    """Measures the hosts under the workload.  measured: is given the result before cleaning up, which may fail, and whether
    Ctrl-C has ended the load.

    Raises UnreachableError when a host is not there or gives no session, ConnectionError when one closes a connection later,
    RuntimeError when a znode cannot be made or removed, Interrupted at Ctrl-C while loading.  Of several errors it is the first;
    a note at it says when znodes may remain that were to be removed."""
    allow_descriptors()
    with leftovers_noted(workload, unless=UnreachableError):
        made = prepare(hosts[0], workload, tell)
    with leftovers_noted(workload):
        try:
            result, is_interrupted = load_and_remove_own(hosts, workload, tell, measured)
        except BaseException as cause:
            if workload.is_cleaning:
                try:
                    remove_keys_anywhere(hosts, workload, made, tell)
                except (OSError, RuntimeError) as error:
                    cause.add_note(f"cleaning up has failed, too: {error}")
            raise
        if workload.is_cleaning:
            remove_keys_anywhere(sorted(hosts, key=lambda host: str(Host(*host)) in result.unanswered_by), workload, made, tell)
    if is_interrupted:
        raise Interrupted(result)
    return result


def load_and_remove_own(
    hosts: Sequence[Address], workload: Workload, tell: Tell | None, measured: Callable[[Result, bool], None] | None
) -> tuple[Result, bool]:
    """The part of run() that has all the connections."""
    with sockets(hosts, workload, workload.connections) as opened:
        threads = min(workload.threads, len(opened))
        number = random.randrange(NUMBERS)
        requests = [new_requests(workload, (number + thread) % NUMBERS) for thread in range(threads)]
        names = [str(Host(*hosts[each % len(hosts)])) for each in range(len(opened))]
        loads = [
            new_load(workload, opened[thread::threads], requests[thread], len(opened), names[thread::threads])
            for thread in range(threads)
        ]
        result, is_interrupted = measure(loads, workload, tell)
        if measured is not None:
            measured(result, is_interrupted)
        if workload.is_cleaning and workload.is_creating:
            if result.unanswered:
                raise RuntimeError(f"what it has created is not removed, since {', '.join(result.unanswered_by)} does not answer")
            remove_own(loads, requests, tell)
    return result, is_interrupted


@contextmanager
def leftovers_noted(workload: Workload, unless: type[Exception] | tuple[()] = ()) -> Iterator[None]:
    """Adds to an error that znodes may remain, where they were to be removed."""
    try:
        yield
    except unless:
        raise
    except (ConnectionError, RuntimeError, KeyboardInterrupt) as error:  # of a run; not those of files, which come before it
        if workload.is_cleaning:
            removing = f"`fastzk deleteall {shlex.quote(workload.prefix)}` removes all that is there"
            error.add_note(f"znodes may remain below {workload.prefix}: {removing}")
        raise


def allow_descriptors() -> None:
    """Takes as many file descriptors as the system allows at most; a ZeroMQ connection needs several."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))


def measure(loads: Sequence[Load], workload: Workload, tell: Tell | None) -> tuple[Result, bool]:
    """Runs the loads at once, sums up, and says whether Ctrl-C ended them.  Raises ConnectionError."""
    warm_up_ns, duration_ns = int(workload.warm_up_s * 1e9), int(workload.duration_s * 1e9)
    operations = -(-workload.operations // len(loads))
    parts, is_interrupted = run_all(loads, lambda load: load.run(warm_up_ns, duration_ns, operations), "loading", tell)
    reads, writes = ([sum(at) for at in zip(*(load.histogram(kind) for load in loads), strict=True)] for kind in (False, True))
    first = next((part for part in parts if part["first_error"]), parts[0])
    result = Result(
        per_second=sum(part["operations"] / max(part["elapsed_ns"], 1) * 1e9 for part in parts),
        operations=sum(part["operations"] for part in parts),
        errors=sum(part["errors"] for part in parts),
        first_error=first["first_error"],
        first_error_operation=first["first_error_operation"],
        disorders=sum(part["disorders"] for part in parts),
        unanswered=sum(part["unanswered"] for part in parts),
        unanswered_by=unanswered_by(parts),
        unsent=sum(part["unsent"] for part in parts),
        elapsed_s=max(part["elapsed_ns"] for part in parts) / 1e9,
        read_us=percentiles(reads, max(load.maximum_ns(False) for load in loads)),
        write_us=percentiles(writes, max(load.maximum_ns(True) for load in loads)),
        reads=reads,
        writes=writes,
    )
    return result, is_interrupted
