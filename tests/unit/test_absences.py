"""Goal: the log names a member that has fallen silent, once, and says when it is back; of nobody else does it speak.

Method: looks by hand; tests/process/test_catching_up.py has a real node that is stopped."""

import logging

import pytest

from fastzk.node.admin.absences import SILENT_LOOKS, Absences

ALL = (1, 2, 3)
MISSED = "node 3 has not been heard for seconds: has it ended, does it hang, or is it cut off?"
HERE, AWAY = (ALL, (2, 3)), (ALL, (2,))


@pytest.mark.parametrize(
    ("looks", "told"),
    [
        pytest.param([HERE, *[AWAY] * SILENT_LOOKS], [MISSED], id="silent"),
        pytest.param([HERE, *[AWAY] * 3 * SILENT_LOOKS, HERE] * 2, [MISSED, "node 3 is heard again"] * 2, id="twice, for long"),
        pytest.param([HERE, *[AWAY] * (SILENT_LOOKS - 1)] * 2, [], id="restarts"),
        pytest.param([*[AWAY] * SILENT_LOOKS, HERE], [], id="starts late"),
        pytest.param([HERE, *[((1, 2), (2,))] * SILENT_LOOKS, *[AWAY] * SILENT_LOOKS], [], id="removed, and added again"),
    ],
)
def test_who_is_missed(caplog: pytest.LogCaptureFixture, looks: list[tuple], told: list[str]) -> None:
    caplog.set_level(logging.INFO, "fastzk.engine")
    absences = Absences()
    for members, heard in looks:
        absences.look(members, heard)
    assert caplog.messages == told
