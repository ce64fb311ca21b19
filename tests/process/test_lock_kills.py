"""Goal: a lock keeps its promise when those who have it die, and when the servers do.

Method: four processes take one lock in turns, and each writes into one file that it enters, and that it leaves.  Again and again
the one inside is killed with SIGKILL, and then the leader of three nodes.  The file must tell of one after the other, of tokens
that rise, and of nobody who is inside when another enters, but for the dead.  A holder that is stopped for longer than its session
lives is the one case in which two believe that they have the lock: there the tokens must tell who is right, nothing that it writes
as the holder may be done, and what it does as a leader has to end."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.recipes import Election, Lock
from fastzk.testing.ensemble import Ensemble, wait_for

pytestmark = [pytest.mark.process, pytest.mark.timeout(300)]

CONTENDERS = 4
KILLS = 2
TURNS_BETWEEN = 30
SESSION_S = 4.0
WAIT_S = 60.0

CONTENDER = f"""
import os, sys
from fastzk import Client
from fastzk.recipes import Election, Lock
from support.told import Teller
tell = Teller(sys.argv[2])
with Client(sys.argv[1], timeout={SESSION_S}) as client:
    client.ensure_path("/work")
    lock = Lock(client, "/lock")
    while True:
        with lock as token:
            tell("enter", token, os.getpid())
            client.set("/work", b"done by one")
            tell("leave", token, os.getpid())
"""

HOLDER = f"""
import sys, threading
from fastzk import Client
from fastzk.recipes import Election, Lock
with Client(sys.argv[1], timeout={SESSION_S}) as client:
    is_over = threading.Event()
    client.add_listener(lambda state: state == "LOST" and is_over.set())
    lock = Lock(client, "/lock")
    with lock as token:
        print(token, lock.is_acquired, flush=True)
        is_over.wait()
        print(token, lock.is_acquired, flush=True)
"""

# It does not look at its lead, and goes on after each error.
LEADER = f"""
import sys, time
from fastzk import Client
from fastzk.recipes import Election, LockLostError
with Client(sys.argv[1], timeout={SESSION_S}) as client:
    election = Election(client, "/leader")
    refused = 0
    def serve():
        global refused
        leader = election.as_leader()
        leader.ensure_path("/state")
        print("leads", flush=True)
        while True:
            try:
                leader.set("/state", b"of the first")
            except LockLostError:
                refused += 1
    try:
        election.run(serve)
    except LockLostError as loss:
        print(loss, refused > 0, sep="; ", flush=True)
"""


def start(nodes: Ensemble, told: Path) -> subprocess.Popen[bytes]:
    return subprocess.Popen([sys.executable, "-c", CONTENDER, nodes.native_hosts, str(told)])


def turns(told: Path) -> list[tuple[str, int, int]]:
    """What was told: entered or left, token, process."""
    return [(word, int(token), int(pid)) for word, token, pid in map(str.split, told.read_text().splitlines())]


def wait_more(told: Path) -> None:
    enough = len(turns(told)) + 2 * TURNS_BETWEEN
    wait_for(lambda: len(turns(told)) >= enough, WAIT_S, f"{TURNS_BETWEEN} more turns")


def check(history: list[tuple[str, int, int]], dead: set[int]) -> None:
    """One inside at a time, and tokens that rise.  Raises AssertionError."""
    inside: tuple[int, int] | None = None
    last = 0
    for word, token, pid in history:
        if word == "enter":
            assert inside is None or inside[1] in dead, f"{pid} entered with {token:#x} while {inside} was inside"
            assert token > last, f"token {token:#x} after {last:#x}"
            inside, last = (token, pid), token
        else:
            assert inside == (token, pid), f"{pid} left with {token:#x}, but {inside} was inside"
            inside = None


def test_the_check_sees_what_it_is_for() -> None:
    check([("enter", 1, 7), ("enter", 2, 8), ("leave", 2, 8)], dead={7})
    for wrong in (
        [("enter", 1, 7), ("enter", 2, 8)],
        [("enter", 2, 7), ("leave", 2, 7), ("enter", 1, 8)],
        [("enter", 1, 7), ("leave", 1, 8)],
    ):
        with pytest.raises(AssertionError):
            check(wrong, dead=set())


def test_one_holder_at_a_time_while_holders_and_leaders_are_killed(ensemble: Ensemble, tmp_path: Path) -> None:
    told = tmp_path / "told"
    told.touch()
    running = {process.pid: process for process in (start(ensemble, told) for _ in range(CONTENDERS))}
    dead: set[int] = set()
    try:
        for _ in range(KILLS):
            wait_more(told)
            victim = turns(told)[-1][2]
            running[victim].kill()
            running.pop(victim).wait()
            dead.add(victim)
            process = start(ensemble, told)
            running[process.pid] = process
            wait_more(told)
            leader = ensemble.leader()
            leader.kill9()
            wait_more(told)
            ensemble.restart(leader)
            ensemble.wait_all_serving()
        assert all(process.poll() is None for process in running.values()), "a contender has failed"
    finally:
        for process in running.values():
            process.kill()
            process.wait()
    check(turns(told), dead)


def test_who_slept_through_its_session_has_the_lower_token(ensemble: Ensemble) -> None:
    command = [sys.executable, "-c", HOLDER, ensemble.native_hosts]
    with Client(ensemble.native_hosts) as client, subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as holder:
        assert holder.stdout is not None
        said = holder.stdout.readline().split()
        assert said[1] == "True"
        token = int(said[0])
        lock = Lock(client, "/lock")
        assert lock.acquire(blocking=False) is False
        os.kill(holder.pid, signal.SIGSTOP)
        assert lock.acquire(timeout=WAIT_S)
        assert lock.token > token
        os.kill(holder.pid, signal.SIGCONT)
        assert holder.stdout.readline().split() == [str(token), "False"]
        assert holder.wait(WAIT_S) == 0
        assert lock.is_acquired


def test_a_leader_who_slept_through_its_session_writes_nothing_and_is_ended(ensemble: Ensemble) -> None:
    command = [sys.executable, "-c", LEADER, ensemble.native_hosts]
    with Client(ensemble.native_hosts) as client, subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as leader:
        assert leader.stdout is not None
        assert leader.stdout.readline() == "leads\n"
        os.kill(leader.pid, signal.SIGSTOP)
        with Election(client, "/leader"):
            version = client.set("/state", b"of the second").version
            os.kill(leader.pid, signal.SIGCONT)
            said = leader.stdout.readline()
            assert said.startswith("/leader was lost ")
            assert said.endswith("; True\n"), "a write was refused"
            assert leader.wait(WAIT_S) == 0
            assert client.get("/state", linearizable=True)[1].version == version
