"""Goal: Prometheus takes what nodes tell it, and the rules and dashboards that people have for ZooKeeper, and ours, work on it.

Method: a real Prometheus, with the configuration of deploy/ but for addresses and times, scrapes three nodes; it is asked what it
thinks of each rule, and for each panel of the dashboard.  Then a node is killed."""

import contextlib
import json
import re
import shutil
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from fastzk.testing.ensemble import Ensemble, free_ports, process_name, wait_for

PROGRAM = shutil.which("prometheus")
pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(PROGRAM is None, reason="prometheus is not installed (apt-get install prometheus): nobody scrapes"),
]

SECONDS = 30.0
DEPLOY = Path(__file__).parents[2] / "deploy"
# As ZooKeeper's documentation and the chart of Bitnami have them.
OF_OTHERS = (
    "up == 0",
    "znode_count > 1000000",
    "num_alive_connections > 50",
    "approximate_data_size / 1024 / 1024 > 1024",
    "watch_count > 10000",
    "increase(election_time_count[5m]) > 0",
    "open_file_descriptor_count > 300",
    "rate(fsynctime_sum[1m]) > 100",
    "rate(snapshottime_sum[5m]) > 100",
    "avg_latency > 100",
    'jvm_memory_bytes_used / jvm_memory_bytes_max{area="heap"} > 0.8',
    "max(synced_followers) < 2",
    "outstanding_requests > 10",
)


@dataclass(frozen=True, slots=True)
class Scraped:
    """Three nodes, and the Prometheus that scrapes them."""

    ensemble: Ensemble
    port: int

    def ask(self, what: str, **arguments: str) -> Any:
        """What its API answers."""
        url = f"http://127.0.0.1:{self.port}/api/v1/{what}?{urllib.parse.urlencode(arguments)}"
        try:
            with urllib.request.urlopen(url, timeout=SECONDS) as answer:
                told = json.load(answer)
        except urllib.error.HTTPError as refused:  # as while it starts
            refused.close()
            raise
        assert told["status"] == "success", told
        return told["data"]

    def values(self, query: str) -> list[float]:
        """The result of a query, one for each series."""
        return [float(each["value"][1]) for each in self.ask("query", query=query)["result"]]

    def rules(self) -> dict[str, dict[str, Any]]:
        """The rules by their names, as they were evaluated last."""
        return {rule["name"]: rule for group in self.ask("rules")["groups"] for rule in group["rules"]}


@pytest.fixture(scope="module")
def scraped(disk: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Scraped]:
    home = tmp_path_factory.mktemp("prometheus")
    ensemble, (port, *metrics) = Ensemble(3, disk, ["--workers", "1"]), free_ports(4)
    for node, place in zip(ensemble.nodes, metrics, strict=True):
        node.command += ["--metrics", f"127.0.0.1:{place}"]
    config = (DEPLOY / "prometheus" / "prometheus.yml").read_text()
    config = re.sub(r"targets: \[.*\]", f"targets: {[f'127.0.0.1:{place}' for place in metrics]}", config.replace("15s", "1s"))
    (home / "prometheus.yml").write_text(config.replace("rule_files:\n", "rule_files:\n  - others.yml\n"))
    shutil.copy(DEPLOY / "prometheus" / "fastzk.rules.yml", home)
    rules = [{"alert": f"other{number}", "expr": query} for number, query in enumerate(OF_OTHERS)]
    (home / "others.yml").write_text(json.dumps({"groups": [{"name": "others", "rules": rules}]}))  # JSON is YAML, too
    with ensemble, (home / "log").open("wb") as log:
        command = [str(PROGRAM), f"--config.file={home}/prometheus.yml", f"--storage.tsdb.path={home}/data"]
        program = subprocess.Popen([*command, f"--web.listen-address=127.0.0.1:{port}"], stdout=log, stderr=log)
        found = Scraped(ensemble, port)

        def has_scraped() -> bool:
            assert program.poll() is None, (home / "log").read_text()
            with contextlib.suppress(OSError):
                return found.values("count_over_time(up[1m]) > 3 and up == 1") != [] and len(found.values("up == 1")) == 3
            return False

        try:
            wait_for(has_scraped, SECONDS, "Prometheus to have scraped three nodes")
            yield found
        finally:
            program.terminate()
            program.wait(SECONDS)


def test_every_rule_is_evaluated_and_all_is_well(scraped: Scraped) -> None:
    def are_evaluated() -> bool:
        return all(rule["health"] != "unknown" for rule in scraped.rules().values())

    wait_for(are_evaluated, SECONDS, "each rule to be evaluated")
    rules = scraped.rules()
    assert len(rules) == len(OF_OTHERS) + (DEPLOY / "prometheus" / "fastzk.rules.yml").read_text().count("- alert:")
    assert not {name: rule["lastError"] for name, rule in rules.items() if rule["health"] != "ok"}
    assert not [name for name, rule in rules.items() if name.startswith("Fastzk") and rule["state"] != "inactive"]


def test_each_panel_of_the_dashboard_has_something_to_show(scraped: Scraped) -> None:
    panels = json.loads((DEPLOY / "grafana" / "fastzk.json").read_text())["panels"]
    queries = [target["expr"] for panel in panels for target in panel.get("targets", ())]
    assert len(queries) > 20
    for query in queries:
        plain = query.replace("$job", "fastzk").replace("$instance", ".*").replace("$__rate_interval", "10s")
        assert scraped.values(plain), plain


def test_metrics_have_their_types_and_a_line_of_help(scraped: Scraped) -> None:
    told = scraped.ask("metadata")
    assert {name: told[name][0]["type"] for name in ("znode_count", "commit_count", "election_time")} == {
        "znode_count": "gauge",
        "commit_count": "counter",
        "election_time": "summary",
    }
    assert all(each["help"] for entries in told.values() for each in entries)
    assert scraped.values("max(quorum_size)") == [3]
    assert scraped.values("max(synced_followers)") == [2]


def test_to_be_scraped_each_second_costs_less_than_a_hundredth_of_a_core(scraped: Scraped) -> None:
    """Processor time of what answers; the node's other processes do a tenth of that for it."""

    def scrapes() -> float:
        return min(scraped.values("count_over_time(up[5m])"))

    def used_s() -> float:
        pids = [pid for node in scraped.ensemble.nodes for pid in node.pids() if process_name(pid).endswith("-admin")]
        assert len(pids) == 3
        return sum(int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) for pid in pids) / 1e9 / 3

    count, before_s = scrapes(), used_s()
    wait_for(lambda: scrapes() >= count + 10, SECONDS, "ten more scrapes")
    assert (used_s() - before_s) / 10 < 0.01


def test_a_node_that_is_lost_raises_the_alarm(scraped: Scraped) -> None:
    """The last one: it is not started again."""
    scraped.ensemble.followers()[0].kill9()

    def are_raised() -> bool:
        rules = scraped.rules()
        return all(
            rules[name]["state"] != "inactive" for name in ("FastzkNodeDown", "FastzkMemberMissing", "FastzkNoSpareNode", "other0")
        )

    wait_for(are_raised, SECONDS, "the alarms for a lost node")
    assert scraped.rules()["FastzkNoLeader"]["state"] == "inactive"
