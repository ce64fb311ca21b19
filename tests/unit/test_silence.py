"""Goal: who is not heard by its leader is told so at once, and better as soon as it is heard.

Method: one leader's looks, at ticks that are numbers."""

from fastzk.limits import SILENT_TICKS, TICK_MS
from fastzk.node.engine.silence import Silence


def test_who_falls_silent_is_told_at_once_and_once() -> None:
    silence = Silence()
    assert not silence.look([2, 3], 0), "who never spoke begins now"
    silence.heard(2, 5)
    assert not silence.look([2, 3], SILENT_TICKS)
    assert silence.look([2, 3], SILENT_TICKS + 1)
    assert silence.told == {3: (SILENT_TICKS + 1) * TICK_MS}
    assert not silence.look([2, 3], SILENT_TICKS + 5)
    assert silence.look([2, 3], SILENT_TICKS + 6), "the other one, too"
    assert silence.told == {2: (SILENT_TICKS + 1) * TICK_MS, 3: (SILENT_TICKS + 6) * TICK_MS}


def test_who_is_heard_again_is_told_better() -> None:
    silence = Silence()
    silence.look([2], 0)
    assert silence.look([2], SILENT_TICKS + 1)
    assert silence.heard(2, SILENT_TICKS + 2)
    assert not silence.look([2], SILENT_TICKS + 2)
    assert silence.told == {}
    assert not silence.heard(2, SILENT_TICKS + 3)
