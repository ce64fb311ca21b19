"""Goal: nodes that begin with empty directories found an ensemble exactly if all of them are new; whoever has lost something
does not vote before it has rejoined.

Method: stories of a few nodes that hear each other's words, and random orders of words, losses and replaced directories."""

from random import Random

from fastzk.state.founding import Founding, SoundState, is_of_another_restore

VOTERS = (1, 2, 3)


class Node:
    """A node and the directory it has at the moment."""

    def __init__(self, number: int, uid: int) -> None:
        self.number, self.uid = number, uid
        self.formation = Founding(number, uid, VOTERS)

    def tell(self, other: Node) -> None:
        other.formation.on_message(self.number, self.uid, self.formation.state, dict(self.formation.seen))


def test_a_single_voter_is_sound_at_once() -> None:
    assert Founding(1, 77, [1]).state is SoundState.SOUND


def test_three_new_nodes_found_an_ensemble_and_two_of_three_do_not() -> None:
    nodes = [Node(number, number * 11) for number in VOTERS]
    for _ in range(3):
        nodes[0].tell(nodes[1])
        nodes[1].tell(nodes[0])
    assert nodes[0].formation.state is SoundState.NEW, "node 3 may be the only one that knows of the ensemble's past"
    assert nodes[0].formation.missing() == [3]
    for _ in range(3):
        for one in nodes:
            for other in nodes:
                if one is not other:
                    one.tell(other)
    assert {node.formation.state for node in nodes} == {SoundState.SOUND}
    assert {tuple(sorted(node.formation.seen.items())) for node in nodes} == {((1, 11), (2, 22), (3, 33))}


def test_a_sound_node_vouches_for_the_directories_it_was_founded_with_and_for_no_others() -> None:
    founded = {1: 11, 2: 22, 3: 33}
    late, wiped, stranger = Founding(3, 33, VOTERS), Founding(3, 34, VOTERS), Founding(4, 44, (1, 4))
    for formation in (late, wiped, stranger):
        formation.on_message(1, 11, SoundState.SOUND, founded)
    assert late.state is SoundState.SOUND
    assert wiped.state is stranger.state is SoundState.REJOINING


def test_hearing_of_a_node_that_rejoins_decides_nothing() -> None:
    """An observer may hear the first sound node before the last founder does; founders once gave up for its word."""
    nodes = [Node(number, number * 11) for number in VOTERS]
    late = Founding(3, 33, VOTERS)
    late.on_message(4, 44, SoundState.REJOINING, {})
    assert late.state is SoundState.NEW
    late.on_message(1, 11, SoundState.SOUND, {node.number: node.uid for node in nodes})
    assert late.state is SoundState.SOUND


def test_no_two_sound_nodes_were_founded_with_different_directories() -> None:
    """Directories are lost meanwhile, words are lost; words of an older life are not heard (transport/peer_links.py)."""
    for seed in range(400):
        random = Random(seed)
        nodes = [Node(number, number * 100) for number in VOTERS]
        for _ in range(60):
            one, other = random.sample(nodes, 2)
            one.tell(other)
            if random.random() < 0.05:
                number = random.randrange(3)
                nodes[number] = Node(number + 1, nodes[number].uid + 1)
            sound = [node for node in nodes if node.formation.state is SoundState.SOUND]
            assert len({tuple(sorted(node.formation.seen.items())) for node in sound}) <= 1, f"seed {seed}"
            for node in sound:
                assert node.formation.seen[node.number] == node.uid, f"seed {seed}"


def test_who_begins_with_a_backup_founds_an_ensemble_with_his_like_only() -> None:
    """Two empty directories of three are a majority, and would begin without what the third has brought."""
    restored, empty = Founding(1, 11, VOTERS, 700), [Founding(number, number * 11, VOTERS) for number in (2, 3)]
    watching = Founding(4, 44, VOTERS)
    for _ in range(3):
        for other in (*empty, watching):
            other.on_message(1, 11, SoundState.NEW, restored.seen, 700)
        for number, other in enumerate(empty, 2):
            restored.on_message(number, number * 11, SoundState.NEW, {1: 11, 2: 22, 3: 33})
            empty[3 - number].on_message(number, number * 11, SoundState.NEW, other.seen)
    assert {each.state for each in (restored, *empty)} == {SoundState.NEW}
    assert restored.missing() == [2, 3]
    assert [each.is_forgotten for each in (restored, *empty, watching)] == [False, True, True, False]
    for number in (2, 3):
        restored.on_message(number, number * 12, SoundState.NEW, {1: 11, 2: 24, 3: 36}, 700)
    assert restored.state is SoundState.SOUND


def test_a_restored_node_listens_to_no_ensemble_that_was_founded_with_another_directory_of_its_number() -> None:
    founders = {1: 11, 2: 22, 3: 33}
    assert is_of_another_restore(1, 12, 9, {}, founders)
    assert not is_of_another_restore(1, 11, 9, {}, founders), "it is one of them, and has not heard the last echo"
    assert not is_of_another_restore(4, 44, 9, {}, founders), "an observer founds nothing"
    assert not is_of_another_restore(1, 12, 9, {}, {}), "the other one has not heard its founders yet"
    assert not is_of_another_restore(1, 12, 0, {}, founders), "an empty one is to join"


def test_ensembles_without_a_founder_in_common_are_two() -> None:
    founders = {1: 11, 2: 22, 3: 33}
    assert is_of_another_restore(1, 11, 0, founders, {1: 12, 2: 23, 3: 34})
    assert not is_of_another_restore(1, 11, 0, founders, {1: 11, 2: 22, 3: 34}), "a directory was lost while they began"
    assert not is_of_another_restore(1, 11, 0, founders, {})
