"""Goal: each alarm of deploy/ goes off when its trouble lasts, no other one with it, and none while all is well.

Method: promtool evaluates the rules on made-up series of a leader and a follower, a sample each minute.  That nodes tell these
series is seen by tests/process/test_prometheus.py."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

RULES = Path(__file__).parents[2] / "deploy" / "prometheus" / "fastzk.rules.yml"
MINUTES = 20
# A series of the leader: its first value, and by how much it grows in a minute.
WELL = {
    'fastzk_state{state="leader"}': (1, 0),
    "up": (1, 0),
    "fastzk_is_serving": (1, 0),
    "quorum_size": (3, 0),
    "synced_followers": (2, 0),
    'fastzk_member_heard{member="2"}': (1, 0),
    "election_time_count": (1, 0),
    "fastzk_applied_index": (50_000, 600),
    'fastzk_applied_index{instance="follower"}': (49_000, 600),
    "updatelatency_count": (0, 600),
    "updatelatency_sum": (0, 6_000),
    "fsynctime_count": (0, 600),
    "fsynctime_sum": (0, 6_000),
    "fastzk_disk_bytes": (1000, 0),
    "fastzk_disk_free_bytes": (200, 0),
    "fastzk_snapshot_failed": (0, 0),
    "fastzk_tree_bytes_max": (1000, 0),
    "fastzk_tree_bytes": (700, 0),
    "connection_rejected": (5, 0),
    "max_file_descriptor_count": (1000, 0),
    "open_file_descriptor_count": (700, 0),
    "fastzk_tls_certificate_days_left": (-1, 0),
    "fastzk_peer_tls_refusals": (0, 0),
    "fastzk_tls_files_unused": (0, 0),
}
TROUBLES = {
    "FastzkNoLeader": {'fastzk_state{state="leader"}': (0, 0)},
    "FastzkNodeDown": {"up": (0, 0)},
    "FastzkNotServing": {"fastzk_is_serving": (0, 0)},
    "FastzkNoSpareNode": {"synced_followers": (1, 0)},
    "FastzkMemberMissing": {'fastzk_member_heard{member="2"}': (0, 0)},
    "FastzkElections": {"election_time_count": (1, 1)},
    "FastzkBehind": {'fastzk_applied_index{instance="follower"}': (49_000, 0)},
    "FastzkSlowWrites": {"updatelatency_sum": (0, 120_000)},
    "FastzkSlowDisk": {"fsynctime_sum": (0, 120_000)},
    "FastzkDiskFull": {"fastzk_disk_free_bytes": (50, 0)},
    "FastzkSnapshotFailed": {"fastzk_snapshot_failed": (1, 0)},
    "FastzkTreeFull": {"fastzk_tree_bytes": (900, 0)},
    "FastzkConnectionsRefused": {"connection_rejected": (5, 1)},
    "FastzkDescriptors": {"open_file_descriptor_count": (900, 0)},
    "FastzkCertificateExpires": {"fastzk_tls_certificate_days_left": (0, 0)},
    "FastzkCertificateRefused": {"fastzk_peer_tls_refusals": (1, 0)},
    "FastzkCertificateUnused": {"fastzk_tls_files_unused": (1, 0)},
}


def case(series: dict[str, tuple[int, int]], *alarms: str) -> dict[str, object]:
    """As promtool reads it: these, and no others, have gone off in the end."""
    given = []
    for text, (first, step) in series.items():
        name, _, labels = text.removesuffix("}").partition("{")
        every = ",".join(filter(None, ['job="fastzk"', labels]))
        given.append({"series": f"{name}{{{every}}}", "values": f"{first}+{step}x{MINUTES}"})
    firing = {
        "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
        "eval_time": f"{MINUTES}m",
        "exp_samples": [{"labels": f'{{alertname="{alarm}"}}', "value": 1} for alarm in alarms],
    }
    return {"interval": "1m", "input_series": given, "promql_expr_test": [firing]}


def test_no_alarm_is_left_out() -> None:
    assert re.findall(r"alert: (\w+)", RULES.read_text()) == list(TROUBLES)


@pytest.mark.skipif(shutil.which("promtool") is None, reason="promtool is not installed (apt-get install prometheus)")
def test_each_alarm_goes_off_for_its_trouble_alone(tmp_path: Path) -> None:
    cases = [case(WELL), *(case(WELL | changed, alarm) for alarm, changed in TROUBLES.items())]
    (file := tmp_path / "cases.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": cases}))
    done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
