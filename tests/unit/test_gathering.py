"""Goal: blocks wait only where that is seen to pay, and it is asked ever more seldom.

Method: made-up loads, each of which says what its blocks have when they wait and when they do not."""

from typing import NamedTuple

import pytest

from fastzk.node.engine.gathering import Gathering

SPAN = 64


class Block(NamedTuple):
    count: int
    behind: int
    took_ms: int


PROMPT = Block(40, 40, 1)
TOGETHER = Block(72, 8, 1)


class Leader:
    """Has had a pause."""

    def __init__(self) -> None:
        self.gathering, self.now_ms = Gathering(), 0
        self.pause()

    def pause(self) -> None:
        self.now_ms += 1000
        self.gathering.proposed(1, self.now_ms)

    def spans(self, count: int, waiting: Block, prompt: Block = PROMPT) -> str:
        """A letter for each: W if its blocks have waited."""
        letters, block = "", prompt
        for number in range(count * SPAN):
            self.gathering.committed(block.behind)
            has_waited = self.gathering.wanted > 0
            block = waiting if has_waited else prompt
            self.now_ms += block.took_ms
            self.gathering.proposed(block.count, self.now_ms)
            if number % SPAN == 1:
                letters += "W" if has_waited else "."
        return letters


def runs(letters: str, trial: str) -> list[int]:
    return [len(run) for run in letters.split(trial)]


def test_writers_that_come_together_are_waited_for_and_it_is_doubted_ever_less() -> None:
    assert runs(Leader().spans(700, TOGETHER), ".")[:7] == [0, 2, 2, 9, 65, 257, 257]


@pytest.mark.parametrize(
    "waiting",
    [Block(120, 40, 3), Block(68, 0, 2), Block(37, 29, 1)],
    ids=["as many come meanwhile", "together, but slower", "fewer meanwhile since all is slower"],
)
def test_others_are_not_and_it_is_tried_ever_less(waiting: Block) -> None:
    assert runs(Leader().spans(700, waiting), "W")[:6] == [1, 2, 9, 65, 257, 257]


@pytest.mark.parametrize("prompt", [Block(1, 0, 1), Block(200, 200, 1)], ids=["nobody is behind a block", "large blocks"])
def test_where_nothing_can_be_won_nothing_is_tried(prompt: Block) -> None:
    assert Leader().spans(20, TOGETHER, prompt) == "." * 20


def test_waiting_ends_at_once_when_it_gets_slower() -> None:
    leader = Leader()
    assert leader.spans(100, TOGETHER).endswith("W" * 10)
    assert leader.spans(3, Block(72, 8, 4)) == "W.."


def test_a_pause_ends_it() -> None:
    leader = Leader()
    assert leader.spans(100, TOGETHER).endswith("W" * 10)
    leader.pause()
    assert leader.spans(2, TOGETHER) == ".W"


@pytest.mark.parametrize(("count", "behind", "wanted"), [(1, 0, 1), (1, 1, 2), (10, 10, 15), (200, 56, 192), (200, 57, 0)])
def test_three_quarters_of_those_that_go_round_are_waited_for(count: int, behind: int, wanted: int) -> None:
    leader = Leader()
    leader.spans(1, TOGETHER)
    leader.gathering.proposed(count, leader.now_ms)
    leader.gathering.committed(behind)
    assert leader.gathering.wanted == wanted
