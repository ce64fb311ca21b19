"""The znodes of a measurement: made before it, removed after it.

Rule: none of it is measured.  What is asked again and again is asked by the compiled load; Ctrl-C is heard meanwhile."""

import socket
import struct
from collections.abc import Sequence
from contextlib import suppress

import zmq

from fastzk.addresses import Address as Host
from fastzk.bench._load import Load
from fastzk.bench._requests import Requests
from fastzk.bench.connections import (
    CONNECT_S_MAX,
    Address,
    Sockets,
    UnreachableError,
    create_frame,
    delete_frame,
    receive_frame,
    refused,
    sockets,
)
from fastzk.bench.threads import WHY_SILENT, Tell, new_requests, run_all
from fastzk.bench.workload import Workload, error_name
lazy from fastzk.bench._load import Counts

PREPARE_WINDOW = 500  # requests sent ahead while the znodes are made
PREPARE_S_MAX = 3600.0
# Without any answer, while znodes are made or removed.  Below the sessions' timeout: else sound hosts would close the idle ones.
SILENCE_S_MAX = 20.0
NODE_EXISTS, NO_NODE, NOT_EMPTY = -110, -101, -111


def prefix_paths(workload: Workload) -> list[bytes]:
    """The znodes that lead to the keys, from the root on."""
    parts = workload.prefix.encode().split(b"/")
    return [b"/".join(parts[:count]) for count in range(2, len(parts) + 1)]


def prepare(address: Address, workload: Workload, tell: Tell | None = None) -> list[bytes]:
    """Makes the znodes that will be read and set.  Those of an earlier run serve again.  Gives those above the keys that are
    to go with them: what was made, and the prefix itself.

    Raises UnreachableError, and RuntimeError when one cannot be made."""
    made = []
    with sockets([address], workload, 1) as opened:
        for xid, path in enumerate(prefix_paths(workload), 1):
            err = ask_host(address, opened[0], create_frame(xid, path, b""))
            if err not in (0, NODE_EXISTS):
                raise RuntimeError(f"create {path.decode()} failed with {error_name(err)}")
            if err == 0 or path == workload.prefix.encode():
                made.append(path)
        requests = new_requests(workload, 0)
        requests.make_keys()
        sweep(opened, requests, workload, NODE_EXISTS, "preparing", tell, [str(Host(*address))])
    return made


def remove_keys(address: Address, workload: Workload, made: Sequence[bytes], tell: Tell | None) -> None:
    """Removes the keys, and those above them that prepare() gave, unless something else is there now."""
    with sockets([address], workload, 1) as opened:
        requests = new_requests(workload, 0)
        requests.remove_keys()
        sweep(opened, requests, workload, NO_NODE, "cleaning up", tell, [str(Host(*address))])
        for xid, path in enumerate(reversed(made), 1):
            err = ask_host(address, opened[0], delete_frame(xid, path))
            if err not in (0, NO_NODE, NOT_EMPTY):
                raise RuntimeError(f"delete {path.decode()} failed with {error_name(err)}")


def remove_keys_anywhere(hosts: Sequence[Address], workload: Workload, made: Sequence[bytes], tell: Tell | None) -> None:
    """remove_keys() by the first host that can be reached, and stays."""
    for address in hosts[:-1]:
        with suppress(ConnectionError):
            return remove_keys(address, workload, made, tell)
    return remove_keys(hosts[-1], workload, made, tell)


def remove_own(loads: Sequence[Load], requests: Sequence[Requests], tell: Tell | None) -> None:
    """Removes what the loads have created."""
    for each, load in zip(requests, loads, strict=True):
        each.remove_own()
        load.interval_ns, load.tolerated = 0, NO_NODE
    parts, _ = run_all(loads, lambda load: load.run(0, int(PREPARE_S_MAX * 1e9)), "cleaning up", tell, SILENCE_S_MAX)
    check_swept(parts)


def sweep(
    opened: Sockets,
    requests: Requests,
    workload: Workload,
    tolerated: int,
    phase: str,
    tell: Tell | None,
    hosts: Sequence[str] = (),
) -> None:
    """Asks all that the requests have, once.  Raises RuntimeError when one fails."""
    batch = PREPARE_WINDOW // 10 if workload.protocol == "native" else 0
    load = Load(opened, requests, window=PREPARE_WINDOW, batch=batch, tolerated=tolerated, hosts=hosts)
    parts, _ = run_all([load], lambda load: load.run(0, int(PREPARE_S_MAX * 1e9)), phase, tell, SILENCE_S_MAX)
    check_swept(parts)


def check_swept(parts: Sequence[Counts]) -> None:
    """Raises RuntimeError when a znode could not be made or removed."""
    for part in parts:
        if part["errors"]:
            raise RuntimeError(f"{part['first_error_operation']} failed with {error_name(part['first_error'])}")
        if part["unanswered"]:
            raise RuntimeError(
                f"{part['unanswered']:,} requests that make or remove its znodes were never answered: do the servers still take "
                "writes? Their logs tell; if they are only slow, try fewer --keys, or fewer --value-bytes"
            )


def ask_host(address: Address, opened: socket.socket | zmq.Socket[bytes], frame: bytes) -> int:
    """As ask(), and names who fails.  Raises UnreachableError."""
    try:
        return ask(opened, frame)
    except TimeoutError:
        refused(address, 0, f"no answer within {CONNECT_S_MAX:g} s: {WHY_SILENT}")
    except UnreachableError as error:
        refused(address, 0, f"{error}: {WHY_SILENT}")
    except ConnectionError:
        raise ConnectionError(f"{Host(*address)} closed the connection while the bench made or removed its znodes") from None


def ask(opened: socket.socket | zmq.Socket[bytes], frame: bytes) -> int:
    """The error of one request, 0 for none."""
    if isinstance(opened, socket.socket):
        opened.sendall(frame)
        reply = receive_frame(opened)
    else:
        opened.send(frame)
        if not opened.poll(int(CONNECT_S_MAX * 1000)):
            raise UnreachableError(f"no answer within {CONNECT_S_MAX:g} s")
        reply = opened.recv()[4:]
    if len(reply) < 16:
        raise UnreachableError("the server said goodbye")
    err: int = struct.unpack_from(">iqi", reply)[2]
    return err
