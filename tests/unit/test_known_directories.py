"""Goal: the log names the directories that speak for members, and never takes one back by accident;
what a node once had is remembered for it.

Method: one node's knowledge, fed with what others would say."""

from fastzk.config import Address
from fastzk.state.founding import SoundState
from fastzk.state.known_directories import CONFIRMED, LACKS, UNHEARD, KnownDirectories
from fastzk.state.members import Members

MEMBERS = Members.from_peers({node_id: Address("h", node_id) for node_id in (1, 2, 3)})
SOUND, REJOINING, NEW = SoundState.SOUND, SoundState.REJOINING, SoundState.NEW


def one(founding: dict[int, int] | None = None) -> KnownDirectories:
    return KnownDirectories(1, 11, founding or {})


def test_a_node_names_itself_at_once_and_the_others_as_it_hears_them() -> None:
    """One name is enough to keep out a version that would go by other rules."""
    known, alone = one(), Members(MEMBERS.members[:1])
    assert known.named(alone, alone).directories == known.named(MEMBERS, MEMBERS).directories == {1: 11}
    known.on_message(3, 33, SOUND, {})
    assert known.named(MEMBERS, MEMBERS).directories == {1: 11, 3: 33}
    assert known.rejoining(MEMBERS, 4, 44) is None, "it is no member"


def test_who_may_have_lost_something_is_named_by_rejoining_alone() -> None:
    known = one(founding={1: 11, 2: 22, 3: 33})
    known.on_message(2, 22, NEW, {})
    known.on_message(2, 22, SOUND, {})
    known.on_message(3, 34, REJOINING, {})
    named = known.named(MEMBERS, MEMBERS)
    assert named.directories == {1: 11, 2: 22}
    let_in = known.rejoining(named, 3, 34)
    assert let_in is not None
    assert let_in.directories == {1: 11, 2: 22, 3: 34}


def test_who_asks_to_rejoin_is_named_whoever_was_heard_last() -> None:
    known = one()
    in_force = MEMBERS.with_directories({1: 11, 2: 22, 3: 33})
    assert known.rejoining(in_force, 3, 34) == in_force.with_directories({3: 34})
    known.on_message(3, 33, SOUND, {})
    assert known.rejoining(in_force, 3, 34) == in_force.with_directories({3: 34})


def test_whoever_was_heard_before_another_rejoined_is_not_named() -> None:
    """The log let the other one in before it could name it: this node has not heard that one yet, and the old one is gone."""
    known = one(founding={1: 11, 2: 22, 3: 33})
    known.on_message(2, 22, SOUND, {})
    known.on_message(3, 33, SOUND, {})
    known.rejoined(3)
    assert known.named(MEMBERS, MEMBERS).directories == {1: 11, 2: 22}
    known.on_message(3, 34, SOUND, {})
    assert known.named(MEMBERS, MEMBERS).directories == {1: 11, 2: 22, 3: 34}


def test_a_name_in_the_log_stays_whoever_is_heard_and_whatever_else_changes() -> None:
    known = one()
    in_force = MEMBERS.with_directories({1: 11, 2: 22, 3: 33})
    known.on_message(3, 34, SOUND, {})
    assert known.named(in_force, in_force) == in_force
    older = MEMBERS.with_directories({3: 30})
    assert known.named(older, in_force) == in_force, "what was prepared before the directory was replaced does not bring it back"


def test_what_a_directory_had_is_remembered_and_forgotten_with_it() -> None:
    known = one()
    known.on_message(2, 22, SOUND, {CONFIRMED: 50})
    known.on_message(2, 22, SOUND, {CONFIRMED: 10})
    assert known.confirmed == {2: 50}
    known.on_message(2, 23, REJOINING, {CONFIRMED: 20})
    assert known.confirmed == {2: 20}
    assert known.facts(60, {3: 40}, {2: 900}) == {CONFIRMED: 60, LACKS + 3: 40, UNHEARD + 2: 900}


def test_who_was_heard_before_the_history_was_known_is_named_by_nobody() -> None:
    """It may be of another ensemble, at an address that was one of ours once."""
    known = one()
    known.on_message(2, 99, SOUND, {CONFIRMED: 50})
    known.on_message(3, 33, SOUND, {})
    known.forget()
    assert known.confirmed == {}
    known.on_message(3, 33, SOUND, {})
    assert known.named(MEMBERS, MEMBERS).directories == {1: 11, 3: 33}


def test_members_with_directories_are_read_as_they_were_written() -> None:
    named = MEMBERS.with_directories({1: 11, 3: (1 << 64) - 1})
    assert Members.decode(named.encode()) == named
    assert named.encode().startswith(MEMBERS.encode())
    assert named.membership.directories == ((1, 11), (3, (1 << 64) - 1))
    assert Members.decode(MEMBERS.encode()) == MEMBERS
