"""The figures that the page in the repository was made of: kept beside its plots, so that it can be made again, and so that a run
of some scenarios leaves the others on it.

Rules: of each scenario the run that was begun last is kept, and no more.  Figures of two kinds of machine never share a page."""

import lzma
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from figures import Figure, line_of, parsed

NAME = "figures.jsonl.xz"
SAME_MACHINE = ("cpu", "cores", "memory_gib", "file_system")
MAY_DIFFER = ("kernel", "generation")  # the page says where they do

Runs = dict[str, list[Figure]]


def read(path: Path) -> list[Figure]:
    """Nothing where none are kept.  Raises OSError, and ValueError when they cannot be read."""
    try:
        return list(parsed(lzma.decompress(path.read_bytes()).decode(), path))
    except FileNotFoundError:
        return []
    except lzma.LZMAError as error:
        raise ValueError(f"{path}: cannot be unpacked: {error}") from error


def write(path: Path, figures: Sequence[Figure]) -> None:
    """Raises OSError."""
    path.write_bytes(lzma.compress("".join(map(line_of, figures)).encode()))


def differences(kept: Sequence[Figure], taken: Sequence[Figure]) -> list[str]:
    """In what the machines of both differ, as far as both are described."""
    before, now = (_last_runs(figures).get("machine") for figures in (kept, taken))
    if not before or not now:
        return []
    return [name for name in SAME_MACHINE if before[0].conditions.get(name) != now[0].conditions.get(name)]


def merged(kept: Sequence[Figure], taken: Sequence[Figure]) -> list[Figure]:
    """The last run of each scenario, and the description of the machine that came with the last of all."""
    before, now = _last_runs(kept), _last_runs(taken)
    is_newer = not before or max(map(_begun, now.values()), default=0.0) >= max(map(_begun, before.values()))
    runs = before | now if is_newer else now | before
    for name in before.keys() & now.keys() - {"machine", "others"}:
        runs[name] = max(now[name], before[name], key=_begun)
    return [figure for name in sorted(runs) for figure in runs[name]]


def _last_runs(figures: Sequence[Figure]) -> Runs:
    """By scenario, with the runner's lines of it; `machine` and `others` have their last line.

    A scenario's lines are given what MAY_DIFFER of its machine: the machine may be described anew while they are kept."""
    runs: Runs = {}
    machine = next((each for each in figures if (each.scenario, each.system) == ("run", "machine")), None)
    for line in figures:
        is_runners = line.scenario == "run"
        name = line.system if is_runners else line.scenario
        figure = line
        if is_runners and name == "machine":
            machine = line
        elif is_runners and name != "others" and machine is not None:
            ran_on = {each: machine.conditions.get(each, "") for each in MAY_DIFFER}
            figure = replace(line, conditions={**ran_on, **line.conditions})
        if is_runners and (figure.measure == "begun" or name in ("machine", "others")):
            runs[name] = []
        runs.setdefault(name, []).append(figure)
    return runs


def _begun(run: Sequence[Figure]) -> float:
    """When; 0 for what was not begun by the runner."""
    return run[0].value if run[0].measure == "begun" else 0.0
