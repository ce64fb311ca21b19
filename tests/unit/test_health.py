"""Goal: who asks why a node does not serve gets the reason, and what is missing by its name.

Method: facts of a node in each state that keeps clients away, and the whole sentence."""

import dataclasses

import pytest
from node_facts import FACTS

from fastzk.node.admin.four_letter_words import answer
from fastzk.node.http.health import STILL_S_MAX, live, ready

MEMBERS = "".join(f"server.{n}=zk{n}:2881:0:participant\n" for n in (1, 2, 3)) + "server.4=zk4:2881:0:observer\nversion=0"
LOOKING = dataclasses.replace(FACTS, is_serving=False, mode="looking", membership=MEMBERS, engine=FACTS.engine | {"ticks": 900})
FULL = "its disk is full, and its log waits for room, with all writes and new clients; it goes on by itself"
BEHIND = "it has to catch up with node 2, which leads"
CONNECT = "can it connect to the other nodes?"
FOREIGN = "are not of one ensemble, or not of one restore or import"
NODE_2, NODE_3, NODE_4 = 1 << 2, 1 << 3, 1 << 4
NO_NODE_2, UNSOUND = "nothing is heard of node 2 at zk2:2881", "they are new or have lost data"


@pytest.mark.parametrize(
    ("engine", "answering", "still_s", "reason"),
    [
        ({"ticks": 0}, 0, 0, "it reads its snapshot and its log"),
        ({}, 1, 7, "the engine has stood still for 7 s"),
        ({}, 0, 0, "no worker answers; they are started anew when they have ended"),
        ({"ticks": 1}, 0, 0, "it has only just read its log, and its workers begin"),
        ({"ticks": 1}, 1, 0, "it has only just begun to listen for the others"),
        ({"leader_id": 2, "fetch_bytes": 4000, "fetched_bytes": 12}, 1, 0, "it fetches a snapshot: 12 of 4,000 bytes have come"),
        ({"leader_id": 2, "writes_lacked": 7}, 1, 0, f"{BEHIND}: 7 writes are still to be applied"),
        ({"leader_id": 2, "writes_lacked": 1}, 1, 0, f"{BEHIND}: 1 write is still to be applied"),
        ({"leader_id": 2}, 1, 0, BEHIND),
        ({"leader_id": 2, "unheard": 1}, 1, 0, f"it hears its leader, node 2, and is not heard by it: {CONNECT}"),
        ({"outside": 1, "heard_first": NODE_3}, 1, 0, "it is no member of its ensemble: end it, or add it again by reconfig"),
        (
            {"heard_first": NODE_3 | NODE_4},
            1,
            0,
            "no leader is known; an election is under way, or the others follow one that is not heard here: node 2 at zk2:2881",
        ),
        ({"heard_first": NODE_2 | NODE_3, "heard_unsound": 1}, 1, 0, "no leader is known; an election is under way"),
        (
            {"foreign_first": NODE_3 | NODE_4},
            1,
            0,
            f"no leader is known, and 2 of 3 voters must be there: {NO_NODE_2}; this one and node 3 at zk3:2881 {FOREIGN}",
        ),
        (
            {"heard_first": NODE_4},
            1,
            0,
            "no leader is known, and 2 of 3 voters must be there: nothing is heard of node 2 at zk2:2881, node 3 at zk3:2881",
        ),
    ],
)
def test_a_node_that_does_not_serve_says_why(engine: dict[str, int], answering: int, still_s: int, reason: str) -> None:
    facts = dataclasses.replace(LOOKING, engine=LOOKING.engine | engine)
    assert ready(facts, answering, still_s) == (503, f"not ready: {reason}")


def test_workers_without_descriptors_cannot_answer_and_are_not_said_to_have_ended() -> None:
    facts = dataclasses.replace(LOOKING, open_descriptors=100, descriptors_max=100)
    assert "have used up their 100 descriptors" in ready(facts, 0, 0)[1]


def test_a_full_disk_is_named_and_keeps_clients_only_from_a_node_that_is_alone() -> None:
    full = {"disk_full": 1, "ticks": 9, "leader_id": 2}
    alone = dataclasses.replace(FACTS, is_serving=True, mode="standalone", engine=FACTS.engine | full)
    assert ready(alone, 1, 0) == (503, f"not ready: {FULL}")
    follower = dataclasses.replace(alone, mode="follower")
    assert ready(follower, 1, 0) == (200, "ready: follower of node 2; its disk is full")
    assert ready(dataclasses.replace(LOOKING, engine=LOOKING.engine | full), 1, 0) == (503, f"not ready: {FULL}")


def test_so_is_a_stalled_one() -> None:
    stalled = FACTS.engine | {"disk_stalled": 1, "ticks": 9, "leader_id": 2}
    alone = dataclasses.replace(FACTS, is_serving=True, mode="standalone", engine=stalled)
    assert ready(alone, 1, 0) == (503, "not ready: its disk is stalled: it has not stored what it was given seconds ago")
    assert ready(dataclasses.replace(alone, mode="follower"), 1, 0) == (200, "ready: follower of node 2; its disk is stalled")


def test_a_voter_that_does_not_count_yet_is_not_ready_and_says_so_to_srvr() -> None:
    """Who restarts one node after the other goes on when it is."""
    follower = dataclasses.replace(FACTS, is_serving=True, mode="follower", engine=FACTS.engine | {"ticks": 9, "leader_id": 2})
    rejoining = dataclasses.replace(follower, engine=follower.engine | {"rejoining": 1})
    reason = "it is new or has lost data, and does not count before node 2 has brought it level"
    assert ready(rejoining, 1, 0) == (503, f"not ready: {reason}")
    leaderless = dataclasses.replace(rejoining, engine=rejoining.engine | {"leader_id": 0})
    assert ready(leaderless, 1, 0)[1].startswith("not ready: no leader is known")
    assert answer(b"srvr", rejoining) == answer(b"srvr", follower) + b"Rejoining: true\n"
    assert ready(dataclasses.replace(rejoining, mode="observer"), 1, 0) == (200, "ready: observer of node 2")


@pytest.mark.parametrize(
    ("engine", "reasons"),
    [
        ({"rejoining": 1, "heard_first": NODE_3}, f"{NO_NODE_2}; this one has no vote, since it is new or has lost data"),
        ({"heard_unsound": 1, "heard_first": NODE_3}, f"{NO_NODE_2}; no vote comes from 1 of those that are heard: {UNSOUND}"),
        ({"heard_unsound": 2, "heard_first": NODE_2 | NODE_3}, f"no vote comes from 2 of those that are heard: {UNSOUND}"),
    ],
)
def test_no_election_is_promised_that_needs_a_node_without_a_vote(engine: dict[str, int], reasons: str) -> None:
    facts = dataclasses.replace(LOOKING, engine=LOOKING.engine | engine)
    assert ready(facts, 1, 0) == (503, f"not ready: no leader is known, and 2 of 3 voters must be there: {reasons}")


def test_an_ensemble_that_was_never_there_waits_for_all_its_voters() -> None:
    new = dataclasses.replace(LOOKING, zxid=0, engine=LOOKING.engine | {"heard_first": NODE_2, "founding": 1})
    missing = "and 3 of 3 voters must be there: nothing is heard of node 3 at zk3:2881"
    assert ready(new, 1, 0)[1].endswith(f"{missing}; or it is to be added: `fastzk reconfig -add 1=zk1:2881`")
    watcher = dataclasses.replace(new, conf=[("serverId", 4)])
    assert ready(watcher, 1, 0)[1].endswith("`fastzk reconfig -add 4=zk4:2881:observer`")
    known = dataclasses.replace(new, engine=new.engine | {"heard_first": NODE_2 | NODE_3})
    assert ready(known, 1, 0)[1].endswith("not begun with this one; or it is to be added: `fastzk reconfig -add 1=zk1:2881`")
    restored = dataclasses.replace(new, zxid=7, engine=new.engine | {"rejoining": 1, "heard_unsound": 1})
    assert ready(restored, 1, 0)[1].endswith(missing)


def test_who_was_removed_is_told_so_and_not_of_an_election() -> None:
    left = dataclasses.replace(
        LOOKING, membership=MEMBERS.partition("\n")[2], engine=LOOKING.engine | {"heard_first": NODE_2 | NODE_3}
    )
    reason = "it is no member of its ensemble (nodes 2, 3, 4): end it, or add it again by reconfig"
    assert ready(left, 1, 0) == (503, f"not ready: {reason}")


def test_who_serves_says_as_what() -> None:
    follower = dataclasses.replace(LOOKING, is_serving=True, mode="follower", engine=LOOKING.engine | {"leader_id": 2})
    assert ready(follower, 1, 0) == (200, "ready: follower of node 2")
    assert ready(dataclasses.replace(follower, mode="leader"), 1, 0) == (200, "ready: leader")


def test_who_serves_readers_alone_is_not_ready() -> None:
    status, text = ready(dataclasses.replace(LOOKING, is_serving=True, is_read_only=True, mode="read-only"), 1, 0)
    assert status == 503
    assert text.endswith("; who only reads is served")


def test_a_node_lives_until_its_engine_has_stood_still_for_long() -> None:
    assert live(STILL_S_MAX) == (200, "live")
    assert live(STILL_S_MAX + 1) == (503, f"not live: the engine has stood still for {STILL_S_MAX + 1} s")


def test_a_new_node_that_stands_alone_has_no_members_to_wait_for() -> None:
    alone = dataclasses.replace(LOOKING, zxid=0, membership="", engine=LOOKING.engine | {"founding": 1})
    assert ready(alone, 1, 0) == (503, "not ready: no leader is known; an election is under way")
