"""The smallest world in which a seed fails as it does: faults turned off one by one, then the run made shorter.

Rule: what must remain is the kind of the violation (its first word), not its every detail."""

from collections.abc import Callable, Mapping
from operator import attrgetter

from support.world.draw import FAULTS, changed, options_of
from support.world.world import Simulation, SimulationFailed

EVENTS_MIN = 200


def kind_of(failure: str) -> str:
    """`seed 3: Violation: C9: event...` -> `Violation: C9`."""
    return ":".join(failure.splitlines()[0].split(":")[1:3]).strip()


def failure_of(seed: int, events: int, hardship: str, settings: Mapping[str, object]) -> str:
    """What a seed fails with in such a world, and the command that shows it again; empty: it does not fail."""
    try:
        Simulation(seed, events=events, change=changed(seed, hardship, settings)).run()
    except SimulationFailed as failed:
        return f"{failed}{options_of(hardship, settings)}"
    return ""


def shrink(seed: int, events: int, hardship: str, given: Mapping[str, object], say: Callable[[str], None]) -> str:
    """The failure in the smallest world found, with its command."""
    settings = dict(given)
    failure = failure_of(seed, events, hardship, settings)
    if not failure:
        return f"seed {seed} does not fail"
    kind = kind_of(failure)
    say(f"seed {seed}: {kind}")
    draw = Simulation(seed, change=changed(seed, hardship, settings)).draw
    for name, value in (("clients", 2), ("workers", 1), *FAULTS):
        if attrgetter(name)(draw) == value:
            continue
        if kind_of(failure_of(seed, events, hardship, {**settings, name: value}) or "::") == kind:
            settings[name] = value
            say(f"  without {name}: still {kind}")
    low = EVENTS_MIN
    while events - low > events // 10:
        middle = (low + events) // 2
        if kind_of(failure_of(seed, middle, hardship, settings) or "::") == kind:
            events = middle
        else:
            low = middle
    return failure_of(seed, events, hardship, settings)
