"""Goal: members of a group that die, and servers that die, neither hold up the others for ever nor let two have the same.

Method: members in processes of their own write into one file what they have, and what they let go of.  Again and again one is
killed with SIGKILL, and the leader of three nodes.  The file must tell of no item that two had at once, and of nobody who went
through a double barrier before the others had come."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.recipes import Registry
from fastzk.testing.ensemble import Ensemble, wait_for

pytestmark = [pytest.mark.process, pytest.mark.timeout(300)]

MEMBERS = 3
ITEMS = 6
SESSION_S = 4.0
WORK_S = 0.3  # what a member has begun it brings to an end; longer than the others need to agree
WAIT_S = 60.0

BEGIN = f"""
import os, sys, threading
from fastzk import Client
from fastzk.recipes import DoubleBarrier, Registry, SetPartitioner
from support.told import Teller
told = Teller(sys.argv[2])
def tell(word, what):
    told(word, what, os.getpid())
with Client(sys.argv[1], timeout={SESSION_S}) as client:
"""
DIVIDES = f"""
    while True:
        share = SetPartitioner(client, "/set", range({ITEMS}), time_boundary=0.1)
        while not share.failed:
            if share.acquired:
                items = list(share)
                for item in items:
                    tell("takes", item)
                while share.acquired:
                    share.state_change_event.wait(1.0)
                    share.state_change_event.clear()
                threading.Event().wait({WORK_S})
                for item in items:
                    tell("leaves", item)
            elif share.release:
                share.release_set()
            else:
                share.wait_for_acquire()
"""
OFFERS = """
    Registry(client).register("web", "10.0.0.1", os.getpid())
    tell("offers", 0)
    threading.Event().wait()
"""
MEETS = f"""
    barrier = DoubleBarrier(client, "/barrier", {MEMBERS})
    while True:
        barrier.enter()
        tell("begins", 0)
        barrier.leave()
        tell("ends", 0)
"""

Words = list[tuple[str, int, int]]


class Group:
    """Processes that run one program, and what they have told: word, item, process."""

    def __init__(self, program: str, nodes: Ensemble, told: Path) -> None:
        self.told = told
        self.command = [sys.executable, "-c", BEGIN + program, nodes.native_hosts, str(told)]
        self.running: dict[int, subprocess.Popen[bytes]] = {}
        self.dead: set[int] = set()

    def start(self) -> None:
        process = subprocess.Popen(self.command)
        self.running[process.pid] = process

    def kill(self, pid: int) -> None:
        self.running[pid].kill()
        self.running.pop(pid).wait()
        self.dead.add(pid)

    def words(self) -> Words:
        return [(word, int(item), int(pid)) for word, item, pid in map(str.split, self.told.read_text().splitlines())]


@contextmanager
def group(program: str, nodes: Ensemble, told: Path) -> Iterator[Group]:
    told.touch()
    members = Group(program, nodes, told)
    try:
        for _ in range(MEMBERS):
            members.start()
        yield members
        assert all(process.poll() is None for process in members.running.values()), "a member has failed"
    finally:
        for process in members.running.values():
            process.kill()
            process.wait()


def owners(words: Words, dead: set[int]) -> dict[int, int]:
    """By item: who has it in the end.  Raises AssertionError when one was taken from a living owner."""
    found: dict[int, int] = {}
    for word, item, pid in words:
        if word == "takes":
            assert found.get(item) in {None, *dead}, f"{pid} takes {item}, which {found[item]} has"
            found[item] = pid
        else:
            assert found.pop(item) == pid, f"{pid} leaves {item}, which it does not have"
    return found


def cut_rounds(words: Words) -> int:
    """How many rounds had fewer than all members, as when one dies before it has told.  Raises AssertionError when one begins
    before all who had begun have ended, but for such as never did."""
    inside: set[int] = set()
    has_ended, count = False, 0
    for word, _, pid in words:
        if word == "begins":
            if has_ended:
                count += bool(inside)
                inside.clear()
            has_ended = False
            inside.add(pid)
            assert len(inside) <= MEMBERS, f"{pid} begins with {inside}"
        else:
            count += not has_ended and len(inside) < MEMBERS
            has_ended = True
            inside.remove(pid)
    return count


def test_the_check_sees_who_goes_alone() -> None:
    whole = [(word, 0, pid) for word in ("begins", "ends") for pid in (7, 8, 9)]
    assert cut_rounds(whole * 2) == 0
    assert cut_rounds([word for word in whole if word != ("ends", 0, 7)] + whole) == 1
    assert cut_rounds([word for word in whole if word[2] != 7] + whole) == 1


def test_the_check_sees_an_item_that_two_have() -> None:
    assert owners([("takes", 1, 7), ("takes", 1, 8)], dead={7}) == {1: 8}
    with pytest.raises(AssertionError, match="8 takes 1, which 7 has"):
        owners([("takes", 1, 7), ("takes", 1, 8)], dead=set())


def test_no_item_has_two_owners_while_members_and_leaders_are_killed(ensemble: Ensemble, tmp_path: Path) -> None:
    with group(DIVIDES, ensemble, tmp_path / "told") as members:

        def is_divided() -> bool:
            has = owners(members.words(), members.dead)
            return set(has.values()) == set(members.running) and len(has) == ITEMS

        wait_for(is_divided, WAIT_S, "all to have their shares")
        members.kill(next(iter(members.running)))
        wait_for(is_divided, WAIT_S, "the others to have the dead one's")
        members.start()
        leader = ensemble.leader()
        leader.kill9()
        wait_for(is_divided, WAIT_S, "the new one to have its share")


def test_all_go_through_a_double_barrier_together_while_members_and_leaders_are_killed(ensemble: Ensemble, tmp_path: Path) -> None:
    with group(MEETS, ensemble, tmp_path / "told") as members:

        def wait_rounds(count: int) -> None:
            enough = len(members.words()) + 2 * MEMBERS * count
            wait_for(lambda: len(members.words()) >= enough, WAIT_S, f"{count} more rounds")

        wait_rounds(20)
        members.kill(members.words()[-1][2])
        members.start()
        wait_rounds(20)
        leader = ensemble.leader()
        leader.kill9()
        wait_rounds(20)
    assert cut_rounds(members.words()) <= len(members.dead)


def test_a_service_is_found_until_its_process_is_killed(ensemble: Ensemble, tmp_path: Path) -> None:
    found: list[set[int | None]] = []
    with Client(ensemble.native_hosts) as client, group(OFFERS, ensemble, tmp_path / "told") as members:
        wait_for(lambda: len(members.words()) == MEMBERS, WAIT_S, "all to be registered")
        client.sync("/")
        Registry(client).watch("web", lambda instances: found.append({instance.port for instance in instances}))
        assert found == [set(members.running)]
        leader = ensemble.leader()
        leader.kill9()
        ensemble.leader()
        members.kill(next(iter(members.running)))
        wait_for(lambda: found[-1] == set(members.running), WAIT_S, "the dead one to vanish")
        assert len(found) == 2, "the loss of a server is no news"
