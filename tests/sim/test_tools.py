"""Goal: the simulator's commands end when they are told to, and find what they are sent for.

Method: each is run as people run it, with little time and short seeds."""

import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from support.endless import ended_after
from support.world.draw import BEARABLE
from support.world.world import Simulation, SimulationFailed

ROOT = Path(__file__).resolve().parents[2]
END_S_MAX = 60  # far more than is needed, on a machine that does something else besides


def run(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, *words], capture_output=True, text=True, timeout=END_S_MAX, check=False, cwd=ROOT)


@pytest.mark.parametrize("jobs", ["1", "2"])
def test_endless_seeds_end_with_their_time(jobs: str) -> None:
    done = run("tools/sim.py", "--seeds", "0:", "--minutes", "0.03", "--events", "500", "--jobs", jobs)
    assert done.returncode == 0, done.stdout + done.stderr
    count, *_, verdict = done.stdout.splitlines()[-1].split(",")
    assert int(count.removesuffix(" seeds")) > 0
    assert verdict == " none failed"


def test_the_last_line_of_a_failure_shows_it_again() -> None:
    """Here of a world whose clients are too far away to be answered in time."""
    failed = run("tools/sim.py", "--seeds", "1:2", "--events", "300", "--hardship", "deaf", "--set", "client_delay_us=1000000000")
    assert failed.returncode == 1, failed.stdout + failed.stderr
    first, *_, last = failed.stdout.splitlines()
    again = run(*shlex.split(last.removeprefix("replay: python ")))
    assert first in again.stdout.splitlines()


def test_hardships_that_no_seed_draws_take_turns_and_a_failure_names_its_own() -> None:
    hopeless = ["--events", "300", "--set", "client_delay_us=1000000000", "--keep-going"]
    failed = run("tools/sim.py", "--seeds", f"0:{len(BEARABLE)}", "--hardship", "asked", *hopeless)
    replays = [shlex.split(line)[2:] for line in failed.stdout.splitlines() if line.startswith("replay: ")]
    assert tuple(words[words.index("--hardship") + 1] for words in replays) == BEARABLE, failed.stdout + failed.stderr
    assert run(*replays[0]).stdout.count(failed.stdout.splitlines()[0]) == 1


def test_hardships_that_had_no_turn_are_named() -> None:
    done = run("tools/sim.py", "--seeds", "1:3", "--hardship", "asked", "--events", "300")
    assert f"seeds of each hardship: {BEARABLE[0]} 0, {BEARABLE[1]} 1, {BEARABLE[2]} 1, {BEARABLE[3]} 0" in done.stdout


@pytest.mark.parametrize(
    ("setting", "said"), [("crashes=0.0", "a world has no field 'crashes'"), ("crash=off", "'off' is no value")]
)
def test_a_setting_that_is_none_is_named(setting: str, said: str) -> None:
    done = run("tools/sim.py", "--seed", "1", "--set", setting)
    assert (done.returncode, said in done.stderr) == (2, True), done.stderr


def test_a_seed_that_uses_more_than_its_time_fails_and_is_named() -> None:
    """A planted bug once kept a node from ending, and the whole zoo with it."""
    with pytest.raises(SimulationFailed, match=r"seed 1: .*endless"), ended_after(0.1):
        Simulation(1, events=10_000_000).run()


def test_so_does_one_whose_time_is_up_where_python_drops_exceptions() -> None:
    """In a finalizer, or a callback of the garbage collector."""

    class Slow:
        def __del__(self) -> None:
            while True:
                pass

    def simulate() -> None:
        Slow()
        Simulation(1, events=200_000).run()

    with pytest.raises((AssertionError, SimulationFailed), match="endless"), ended_after(0.05):
        simulate()


def test_a_hunt_ends_with_the_seed_that_finds() -> None:
    done = run("tests/sim/zoo.py", "--hunt", "takes handed over for synced", "--seeds", "0:12")
    assert done.returncode == 0, done.stdout + done.stderr
    assert ": " in done.stdout.splitlines()[-1], "it does not say what was found"


@pytest.mark.long
@pytest.mark.timeout(1200)
def test_a_hunt_of_a_compiled_animal_runs_the_broken_code() -> None:
    """It once ran the sound code, in which there is nothing to be found.  Long, since the copy must be compiled."""
    command = [sys.executable, "tests/sim/zoo.py", "--hunt", "answers a sync by itself", "--seeds", "0:12"]
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=ROOT)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Violation" in done.stdout.splitlines()[-1]
