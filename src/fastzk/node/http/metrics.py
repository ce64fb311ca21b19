"""/metrics: what a node counts, in Prometheus's text format, made from the one list of counters (admin/counters.py).

    znode_count, election_time_sum      ZooKeeper's names and types, as 3.9 has them: dashboards and alert rules go by these
    fastzk_...                          our own, by Prometheus's customs

Rules: a name of ZooKeeper's means what it means there; one that has no equal is left out, and stands in docs/monitoring.md with the
reason.  What only a leader knows is told while the node leads.  Labels may hold any text."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from fastzk.node.admin.counters import COUNTER, COUNTERS, GAUGE, NEVER, OWN_COUNTERS, TEXT
from fastzk.node.admin.four_letter_words import FULL_VERSION, NodeFacts
from fastzk.node.admin.processes import Usage
from fastzk.node.admin.zk_config_text import members_of
from fastzk.storage.disk import RealDisk
from fastzk.storage.log_directory import rooms
from fastzk.version import VERSION

KIND = "text/plain; version=0.0.4; charset=utf-8"

# What ZooKeeper calls a gauge, though it only goes up.
ZOOKEEPER_GAUGES = ("auth_failed_count", "packets_received", "packets_sent")
# ZooKeeper's summaries, and the counters that they are made of: how often, and how many ms all of it took.  There are no quantiles.
SUMMARIES = (
    ("election_time", "elections", "election_ms_total", "elections, and ms without a leader before each"),
    ("fsynctime", "syncs", "sync_ms_total", "syncs of the log, and ms that each took"),
    ("snapshottime", "snapshots", "snapshot_ms_total", "snapshots that were written, and ms that each took beside the writes"),
    ("updatelatency", "latency_count", "latency_ms_total", "writes that were answered, and ms that each took"),
)
# What a node can be, as `mntr` has it.
STATES = ("leader", "follower", "observer", "standalone", "read-only", "looking")

_OWN_NAMES = frozenset(each.public_name for each in OWN_COUNTERS)
_ESCAPES = str.maketrans({"\\": r"\\", "\n": r"\n", '"': r"\""})


class Sample(NamedTuple):
    """One number of a family."""

    value: float
    suffix: str = ""
    labels: Sequence[tuple[str, str]] = ()


class Family(NamedTuple):
    """What has one name."""

    name: str
    kind: str
    help: str
    samples: Sequence[Sample]


def metrics_text(facts: NodeFacts, usages: Mapping[str, Usage], data_dir: str) -> bytes:
    """All there is.  usages: of the node's processes, by their names."""
    families = (*_counted(facts), *_summaries(facts), *_state(facts), *_resources(facts, usages, data_dir))
    return "".join(map(_text, families)).encode()


def _counted(facts: NodeFacts) -> Iterator[Family]:
    """The numbers of the list of counters."""
    for each in COUNTERS:
        name, kind = each.public_name, each.kind
        # What only processes go by has no name for people.
        is_told = facts.mode in each.mntr if each.mntr != NEVER else bool(each.told_as)
        if kind == TEXT or not is_told:
            continue
        value = facts.value(each)
        assert isinstance(value, int | float), f"{name} is {value!r}"
        if name in _OWN_NAMES:
            name = f"fastzk_{name}_total" if kind == COUNTER else f"fastzk_{name}"
        elif name in ZOOKEEPER_GAUGES:
            kind = GAUGE
        yield Family(name, kind, each.help, [Sample(value)])


def _summaries(facts: NodeFacts) -> Iterator[Family]:
    counted = {**facts.total, **facts.engine}
    for name, count, total_ms, text in SUMMARIES:
        yield Family(name, "summary", text, [Sample(counted[total_ms], "_sum"), Sample(counted[count], "_count")])


def _state(facts: NodeFacts) -> Iterator[Family]:
    """How the node stands to its ensemble."""
    versions = [("version", VERSION), ("zookeeper_version", FULL_VERSION.partition("-")[0])]
    yield _gauge("info", "always 1; versions are in its labels", Sample(1, labels=versions))
    yield _gauge("is_serving", "1 while clients are served", Sample(int(facts.is_serving and not facts.is_read_only)))
    states = (Sample(int(state == facts.mode), labels=[("state", state)]) for state in STATES)
    yield _gauge("state", "1 for what the node is in its ensemble", *states)
    yield _gauge("leader_id", "the node that leads; 0: none is known", Sample(facts.engine["leader_id"]))
    yield _gauge("epoch", "how often a leader was elected, ever", Sample(facts.engine["epoch"]))
    yield _gauge("applied_index", "writes applied, since the ensemble was founded", Sample(facts.arena["applied_index"]))
    others = [each for each in members_of(facts.membership) if each.node_id != facts.node_id]
    if others:
        heard = (
            Sample(int(each.node_id in facts.heard), labels=[("member", str(each.node_id)), ("address", each.address)])
            for each in others
        )
        yield _gauge("member_heard", "1 for each other member that was heard of lately", *heard)


def _resources(facts: NodeFacts, usages: Mapping[str, Usage], data_dir: str) -> Iterator[Family]:
    """What the node takes of its machine."""
    free, size = min(rooms(RealDisk(), data_dir), key=lambda room: room[0] / max(room[1], 1))
    yield _gauge("disk_free_bytes", "room for the data directory, or for its log where that disk is fuller", Sample(free))
    yield _gauge("disk_bytes", "size of its file system", Sample(size))
    by_process = [(usage, [("process", name)]) for name, usage in usages.items()]
    cpu = [Sample(usage.cpu_s, labels=labels) for usage, labels in by_process]
    yield Family("fastzk_process_cpu_seconds_total", COUNTER, "processor time of each process of the node", cpu)
    memory = [Sample(usage.own_bytes, labels=labels) for usage, labels in by_process]
    yield _gauge("process_own_memory_bytes", "memory that each process shares with none", *memory)
    # As the client libraries of Prometheus tell them of a program that is one process.
    every = usages.values()
    total_s = sum(usage.cpu_s + usage.ended_cpu_s for usage in every)  # it must not fall when a worker ends
    yield Family("process_cpu_seconds_total", COUNTER, "processor time of the node", [Sample(round(total_s, 2))])
    resident = sum(usage.own_bytes for usage in every) + max((usage.shared_bytes for usage in every), default=0)
    yield Family("process_resident_memory_bytes", GAUGE, "memory of the node; what is shared counts once", [Sample(resident)])
    begun_s = min((usage.started_s for usage in every), default=0.0)
    yield Family("process_start_time_seconds", GAUGE, "when the node was started", [Sample(begun_s)])
    yield Family("process_open_fds", GAUGE, "descriptors of the process that has most", [Sample(facts.open_descriptors)])
    yield Family("process_max_fds", GAUGE, "descriptors that a process may have", [Sample(facts.descriptors_max)])


def _gauge(name: str, text: str, *samples: Sample) -> Family:
    return Family(f"fastzk_{name}", GAUGE, text, samples)


def _text(family: Family) -> str:
    name = family.name
    lines = [f"# HELP {name} {family.help}", f"# TYPE {name} {family.kind}"]
    for value, suffix, labels in family.samples:
        told = ",".join(f'{label}="{text.translate(_ESCAPES)}"' for label, text in labels)
        lines.append(f"{name}{suffix}{{{told}}} {value}" if told else f"{name}{suffix} {value}")
    return "\n".join([*lines, ""])
