"""Goal: a session whose end takes several steps is over for everybody from the first one on, whatever happens between them.

Method: whole worlds with their faults, where each step deletes one ephemeral, under the judge of every simulated world: who is told
that his session is over, or that he has closed it, finds none of its znodes."""

import pytest

from support.world.draw import Draw
from support.world.world import Simulation


@pytest.mark.parametrize(("seeds", "steps_min"), [pytest.param(range(1, 15), 11, marks=pytest.mark.thorough), (range(12, 15), 1)])
def test_worlds_where_sessions_end_in_steps(seeds: range, steps_min: int) -> None:
    def slow(draw: Draw) -> None:
        draw.session_piece, draw.reads = 1, 0.2
        draw.client_close = draw.client_silence = 0.02

    steps = 0  # in the last of these worlds a worker dies with the only news of a client that then pauses
    for seed in seeds:
        simulation = Simulation(seed, events=10_000, change=slow)
        simulation.run()
        steps += simulation.judge.counts.get("steps of ends", 0)
    assert steps >= steps_min
