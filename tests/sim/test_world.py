"""Goal: whole nodes keep what they promise (C1 to C15) in worlds that break in every way we could think of.

Method: each seed draws a world and its faults, runs production nodes in it below the sockets, with clients that speak ZooKeeper's
protocol, and holds every block and every answer against the model (fastzk/testing/world).  Some dozen seeds run in make test,
of 5,000 events each instead of 20,000, and more in make thorough; `python tools/sim.py` runs fresh ones.  That the checks can fail
is shown by the bug zoo: test_world_zoo.py."""

import os
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from support.world.draw import HARDSHIPS, only
from support.world.hardships import CLEAN_UPS
from support.world.world import Simulation

ROOT = Path(__file__).resolve().parents[2]
SEEDS_THAT_MEET = 60
SEEDS_OF_EACH = 3  # hardship
SEED_COUNT = 120
CHUNK = 20
EVENTS = 5_000
MORE = [pytest.param(first, marks=pytest.mark.thorough) for first in range(SEEDS_THAT_MEET + CHUNK, SEED_COUNT, CHUNK)]

pytestmark = pytest.mark.usefixtures("quiet_engine")


def past_seeds() -> list[tuple[int, int]]:
    """Those of world_seeds.txt: (seed, events)."""
    lines = (Path(__file__).parent / "world_seeds.txt").read_text().splitlines()
    words = [line.split() for line in lines if line and not line.startswith("#")]
    return [(int(seed), int(events)) for seed, events, *_ in words]


@pytest.mark.parametrize("first", [SEEDS_THAT_MEET, *MORE])
def test_no_seed_breaks_a_promise(first: int) -> None:
    for seed in range(first, first + CHUNK):
        simulation = Simulation(seed, events=EVENTS)
        simulation.run()
        assert simulation.events >= EVENTS or simulation.is_out_of_time, f"seed {seed} has only {simulation.events} events"
        assert simulation.judge.last_index > 0, f"seed {seed} commits nothing and so shows nothing"


@pytest.mark.parametrize(
    ("seed", "events"), [pytest.param(*past, marks=[pytest.mark.thorough] if past[1] > 2 * EVENTS else []) for past in past_seeds()]
)
def test_what_a_seed_once_found_stays_mended(seed: int, events: int) -> None:
    Simulation(seed, events=events).run()


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.thorough) for seed in range(1, SEEDS_OF_EACH))])
@pytest.mark.parametrize("hardship", HARDSHIPS)
def test_what_lasts_breaks_no_promise(hardship: str, seed: int) -> None:
    """Each of them broke one once: tools/sim.py --hardship NAME runs more."""
    Simulation(seed, events=EVENTS, change=only(hardship, seed)).run()


def test_an_older_copy_learns_of_it_when_the_one_who_knows_is_heard_again() -> None:
    simulation = Simulation(44000000, events=20_000, change=only("lagging_copy", 44000000))
    simulation.run()
    assert simulation.counts["old copy"] > 0


def test_a_number_may_stay_with_the_old_directory() -> None:
    """The new one was let in, and the next leader hears only the old one: its operator has to empty it again."""
    Simulation(43000222, events=20_000, change=only("twin", 43000222)).run()


def test_a_new_directory_that_has_ended_for_that_is_emptied_and_let_in() -> None:
    world = Simulation(42148442, events=20_000)
    world.run()
    assert world.counts["ends: IdentityError"] == 1


def test_a_leader_that_has_started_anew_hears_the_directory_that_its_log_names() -> None:
    """The last words of the former one come after its farewell."""
    Simulation(42097012, events=20_000).run()


def test_a_snapshot_gets_to_a_follower_though_its_leader_s_disk_turns_slow() -> None:
    Simulation(42104462, events=20_000).run()


def test_no_copy_is_put_back_over_a_vote_whose_winner_still_waits_for_its_disk() -> None:
    """That is beyond the promise, though the winner takes itself for the leader already."""
    Simulation(42099214, events=20_000).run()


def test_a_segment_is_removed_before_the_engine_has_heard_of_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(CLEAN_UPS, "emptied", CLEAN_UPS["removed"])
    monkeypatch.setitem(CLEAN_UPS, "replaced", CLEAN_UPS["removed"])
    Simulation(89, events=20_000, change=only("cleaned_up", 89)).run()


def test_a_node_that_must_read_an_emptied_segment_ends_and_gets_all_back() -> None:
    world = Simulation(9, events=20_000, change=only("cleaned_up", 9))
    world.run()
    assert world.counts["ends: LogDamaged"]


@pytest.mark.parametrize("seed", [1, 4])
def test_sessions_of_idle_clients_live_on_while_their_node_s_links_keep_breaking(seed: int) -> None:
    world = Simulation(seed, events=20_000, change=only("flapping", seed))
    world.run()
    assert world.counts["flapping"]


def test_the_history_is_damaged_beside_a_log_that_begins_anew() -> None:
    Simulation(42128745, events=20_000).run()


def test_the_power_goes_in_files_that_are_written_over() -> None:
    simulation = Simulation(1, events=EVENTS, change=only("written_over", 1))
    simulation.run()
    assert simulation.counts["power armed in a file written over"] > 0
    assert simulation.counts["power gone at the disk"] > 0


@pytest.mark.parametrize("seed", range(4))
def test_a_leader_of_an_earlier_version_logs_what_it_is_asked(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """It takes a question for a write, and syncs are answered all the same."""
    monkeypatch.setattr("fastzk.node.engine.read_index.question_of", lambda message: 0)
    simulation = Simulation(seed, events=EVENTS)
    simulation.run()
    assert simulation.judge.counts["syncs"] > 0


def test_the_seeds_meet_what_they_are_for() -> None:
    """A swarm in which no session expires or no log is cut would prove little."""
    counts: Counter[str] = Counter()
    for seed in range(SEEDS_THAT_MEET):
        simulation = Simulation(seed, events=EVENTS)
        simulation.run()
        counts.update(simulation.counts)
        counts.update(simulation.judge.counts)
    for kind in (
        "all crash",
        "ambush",
        "bit flip",
        "blocks",
        "client breaks off",
        "client falls silent",
        "clients cut off",
        "clog",
        "crash",
        "deaf",
        "disk error armed",
        "disk slow for long",
        "drift",
        "epoch full",
        "ends: LogFailed",
        "expired",
        "answered with an error",
        "hand-over",
        "hole seen",
        "leader",
        "log cut",
        "made good",
        "members changed",
        "orderly end",
        "partition both",
        "partition in",
        "partition out",
        "pause",
        "power armed",
        "power gone at the disk",
        "reads",
        "reset",
        "session closed",
        "session expired",
        "session moved",
        "slow disk",
        "snapshot fetched",
        "snapshot loaded",
        "snapshot written",
        "torn tail cut",
        "wall clock step",
        "watch events",
        "wipe",
        "wrong year",
        "worker dies",
        "writes",
    ):
        assert counts[kind] > 0, f"sixty seeds, and none has {kind!r}: {sorted(counts.items())}"


def test_a_seed_gives_the_same_run_whatever_the_hash_seed() -> None:
    """The order of a set of strings changes with PYTHONHASHSEED; nothing that decides may depend on it."""
    command = [sys.executable, str(ROOT / "tools" / "sim.py"), "--seeds", "0:8", "--events", "3000", "--digests"]
    runs = []
    for hash_seed in ("1", "2"):
        environment = {**os.environ, "PYTHONHASHSEED": hash_seed}
        result = subprocess.run(command, capture_output=True, text=True, check=True, env=environment, timeout=60)
        runs.append([line for line in result.stdout.splitlines() if line.startswith("seed ")])
    assert len(runs[0]) == 8
    assert runs[0] == runs[1]
