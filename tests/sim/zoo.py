"""The bug zoo: nodes with one thing broken that was broken in a system of this kind once, and how soon the simulator sees it.

They stand in zoo_animals.py.  An animal of Python is a piece of a file, replaced as it is imported; one of
compiled code is built apart (zoo_build.py).  Each hunt runs in a process of its own.

python tests/sim/zoo.py                          every animal, five ranges of seeds each; writes the table of simulation.md
python tests/sim/zoo.py --only "acks at once"    one
python tests/sim/zoo.py --hunt "acks at once" --seeds 0:200     prints each seed, and the one that finds it; --sound: without it
"""

import argparse
import importlib.abc
import importlib.util
import logging
import os
import statistics
import subprocess
import sys
import textwrap
from collections.abc import Mapping, Sequence
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path.insert(0, str(HERE))

from mutants import MUTANTS  # noqa: E402
from zoo_animals import ANIMALS, Animal  # noqa: E402
from zoo_build import NAME, Piece, build  # noqa: E402

TABLE = ROOT / "docs" / "internals" / "simulation.md"
BEGIN, END = "<!-- zoo -->", "<!-- end of zoo -->"
# Five ranges of seeds that have nothing in common, and how many of each are tried.
RANGES = (0, 10_000, 20_000, 30_000, 40_000)
SEEDS_MAX = 200


def pieces() -> list[Piece]:
    """Of all compiled animals together."""
    return [Piece(animal.file, animal.old, animal.new) for animal in ANIMALS if animal.is_compiled]


# --- one hunt, in a process of its own


class Planter(importlib.abc.MetaPathFinder, importlib.abc.Loader):
    """Imports one module with a piece of it replaced.

    The modules of Python that are built, too, know each other as compiled ones; so all of them are run from their sources."""

    def __init__(self, animal: Animal) -> None:
        self._animal = animal
        self._module = animal.file.removesuffix(".py").replace("/", ".")

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name == self._module:
            return importlib.util.spec_from_loader(name, self)
        file = ROOT / "src" / name.replace(".", "/")
        if file.with_suffix(".py").exists() and file.with_suffix(".pxd").exists():
            return importlib.util.spec_from_file_location(name, file.with_suffix(".py"))
        return None

    def exec_module(self, module: ModuleType) -> None:
        animal = self._animal
        source = (ROOT / "src" / animal.file).read_text()
        found = source.count(animal.old)
        assert found == 1, f"animal {animal.name!r}: its piece is {found} times in {animal.file}"
        exec(compile(source.replace(animal.old, animal.new), f"{animal.file} ({animal.name})", "exec"), module.__dict__)


def hunt(animal: Animal, seeds: range, *, is_planted: bool = True) -> int:
    """Runs seeds until one finds the animal, or something in the sound code; 0 when one does."""
    if is_planted and not animal.is_compiled:
        sys.meta_path.insert(0, Planter(animal))
    from support.endless import ended_after
    from support.world.draw import changed
    from support.world.world import Simulation, SimulationFailed

    logging.disable(logging.CRITICAL)
    settings = {"adds": animal.adds} | ({"reads": animal.reads} if animal.reads else {})
    for seed in seeds:
        # Said before: a node's assert in compiled code ends this process, and has found it then.
        print(f"seed {seed}", flush=True)
        try:
            with ended_after():
                Simulation(seed, events=animal.events, change=changed(seed, animal.hardship, settings)).run()
        except SimulationFailed as failed:
            print(str(failed).splitlines()[0], flush=True)
            return 0
    return 1


def is_home(animal: Animal) -> bool:
    """Whether this process runs the code in which an animal lives: compiled ones are in a copy of the package (zoo_build.py)."""
    return not animal.is_compiled or os.environ.get(NAME) == str(animal.row)


def home_of(animal: Animal) -> dict[str, str]:
    """The environment of a process that runs it."""
    if animal.is_compiled:
        return {**os.environ, "PYTHONPATH": str(build(pieces())), NAME: str(animal.row)}
    return {**os.environ, "PYTHONPATH": str(ROOT / "src")}


def first_seed(animal: Animal, seeds: range) -> tuple[int, str] | None:
    """Which seed of a range finds an animal, and what it says; None if none does."""
    while seeds and (found := told(animal, seeds, home_of(animal))) is not None:
        seed, _ = found
        # Some worlds are harder than any code can bear (hardships.py): what the sound code fails in, too, has found nothing.
        if told(animal, range(seed, seed + 1), {**os.environ, "PYTHONPATH": str(ROOT / "src")}, "--sound") is None:
            return found
        seeds = range(seed + 1, seeds.stop)
    return None


def told(animal: Animal, seeds: range, environment: Mapping[str, str], *options: str) -> tuple[int, str] | None:
    """The first seed that fails, in a process of its own, and what it says."""
    command = [sys.executable, __file__, "--hunt", animal.name, "--seeds", f"{seeds.start}:{seeds.stop}", *options]
    run = subprocess.run(command, capture_output=True, text=True, env=environment, check=False)
    seen = [line for line in run.stdout.splitlines() if line.startswith("seed ") and ":" not in line]
    said = [line for line in run.stdout.splitlines() if line.startswith("seed ") and ":" in line]
    assert seen, f"the hunt for {animal.name!r} did not begin: {run.stderr[-2000:]}"
    if run.returncode == 1 and not said and "Traceback" not in run.stderr:
        return None
    verdict = said[0].partition(": ")[2] if said else (run.stderr.strip().splitlines() or ["the process ends"])[-1]
    return int(seen[-1].split()[1]), verdict


# --- the table


def table_row(animal: Animal) -> str:
    """How many seeds it takes, in each of the ranges; or that only the consensus's simulator finds it."""
    lengths, seeds, verdict = [], [], ""
    for start in RANGES:
        found = first_seed(animal, range(start, start + SEEDS_MAX))
        if found is None and not lengths and any((mutant.old, mutant.new) == (animal.old, animal.new) for mutant in MUTANTS):
            return f"| {animal.row} | {animal.name}: {animal.what} | *Raft* | | | |"
        lengths.append(SEEDS_MAX if found is None else found[0] - start + 1)
        seeds.append("none" if found is None else str(found[0]))
        verdict = verdict or (found[1] if found else "")
    error, _, said = verdict.partition(": ")
    check = textwrap.shorten(said.partition(":")[0] if said and not said.startswith("/") else error, 60, placeholder=" ...")
    median, worst = int(statistics.median(lengths)), max(lengths)
    return f"| {animal.row} | {animal.name}: {animal.what} | {check} | {seeds[0]} | {median} | {worst} |"


def write_table(animals: Sequence[Animal]) -> None:
    """Fills the table of simulation.md."""
    lines = ["| row | what is broken | seen by | first seed | median of seeds | worst |", "|---|---|---|---|---|---|"]
    for animal in animals:
        lines.append(table_row(animal))
        print(lines[-1], flush=True)
    text = TABLE.read_text()
    before, _, rest = text.partition(BEGIN)
    after = rest.partition(END)[2]
    TABLE.write_text(f"{before}{BEGIN}\n" + "\n".join(lines) + f"\n{END}{after}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hunt", metavar="NAME")
    parser.add_argument("--seeds", default="0:1000")
    parser.add_argument("--sound", action="store_true", help="hunt in the code as it is")
    parser.add_argument("--only", metavar="NAME")
    options = parser.parse_args()
    named = {animal.name: animal for animal in ANIMALS}
    if options.hunt:
        animal = named[options.hunt]
        if not options.sound and not is_home(animal):
            os.execve(sys.executable, [sys.executable, *sys.argv], home_of(animal))
        first, _, end = options.seeds.partition(":")
        return hunt(animal, range(int(first), int(end)), is_planted=not options.sound)
    if options.only:
        print(table_row(named[options.only]))
        return 0
    write_table(ANIMALS)
    return 0


if __name__ == "__main__":
    sys.exit(main())
