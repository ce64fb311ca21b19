"""What ZooKeeper's commands tell of a node at one moment, as the members of their JSON.

Rule: names and types are ZooKeeper's, since programs read them.  What is not counted here is 0 or -1 there."""

import os
from collections.abc import Mapping
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from fastzk.node.admin.counters import COUNTERS
from fastzk.node.admin.four_letter_words import FULL_VERSION, TRACE_MASK, NodeFacts
from fastzk.node.admin.zk_config_text import members_of
from fastzk.storage.disk import RealFile
from fastzk.storage.snapshot_file import SnapshotDamaged, read_header

Fields = Mapping[str, Any]

# conf's names, in the order in which `configuration` tells them.
_SETTINGS = {
    "clientPort": "client_port",
    "dataDir": "data_dir",
    "dataLogDir": "data_log_dir",
    "tickTime": "tick_time",
    "maxClientCnxns": "max_client_cnxns",
    "minSessionTimeout": "min_session_timeout",
    "maxSessionTimeout": "max_session_timeout",
    "serverId": "server_id",
    "clientPortListenBacklog": "client_port_listen_backlog",
}
_LONG = (1 << 63) - 1  # what one of Java's can hold
# Of an observer.
_UNCOUNTED = dict.fromkeys(
    ("established", "queued_packets", "queued_packets_size", "packets_received", "packets_sent", "requests", "last_zxid"), 0
)


class UnanswerableError(Exception):
    """What a node like this one cannot tell; the text is ZooKeeper's."""


def configuration(facts: NodeFacts) -> Fields:
    settings = {key: value if isinstance(value, int) else str(value) for key, value in facts.conf}
    return {name: settings[key] for key, name in _SETTINGS.items()}


def initial_configuration(facts: NodeFacts) -> Fields:
    """Not a file, which may hold passwords, but what came of it."""
    return {"initial_configuration": "".join(f"{key}={value}\n" for key, value in facts.conf)}


def directories(facts: NodeFacts) -> Fields:
    return {"datadir_size": facts.data_bytes, "logdir_size": facts.log_bytes}


def environment(facts: NodeFacts) -> Fields:
    return {"zookeeper.version": FULL_VERSION, **facts.environment}


def trace_mask(facts: NodeFacts) -> Fields:
    """There is no log of traces, so the mask stays."""
    return {"tracemask": int(TRACE_MASK)}


def digests(facts: NodeFacts) -> Fields:
    """The lower half of the tree's digest."""
    return {"digests": [{"zxid": facts.zxid, "digest_version": 0, "digest": facts.digest & _LONG}]}


def read_only(facts: NodeFacts) -> Fields:
    return {"read_only": facts.is_read_only}


def last_snapshot(facts: NodeFacts) -> Fields:
    """The newest that can be read; -1 before the first."""
    directory = Path(str(dict(facts.conf)["dataDir"]), "snapshots")
    for _ in range(2):  # the engine may just put a newer one in its place
        for path in sorted(directory.glob(f"snapshot.{16 * '?'}"), reverse=True):
            # Of damage the engine tells, when it needs the file.
            with suppress(FileNotFoundError, SnapshotDamaged), closing(RealFile(str(path), os.O_RDONLY)) as file:
                return {"zxid": f"{read_header(file)[0].end.last_zxid:x}", "timestamp": int(path.stat().st_mtime)}
    return {"zxid": 16 * "f", "timestamp": -1}


def leader(facts: NodeFacts) -> Fields:
    if facts.mode in ("standalone", "read-only"):
        raise UnanswerableError("server is not initialized")
    leader_id = facts.engine["leader_id"]
    host = next((each.host for each in members_of(facts.membership) if each.node_id == leader_id), "")
    return {"is_leader": facts.mode == "leader", "leader_id": leader_id, "leader_ip": host}


def monitor(facts: NodeFacts) -> Fields:
    """What `mntr` tells, without its zk_."""
    return {each.public_name: facts.value(each) for each in COUNTERS if facts.mode in each.mntr}


def observers(facts: NodeFacts) -> Fields:
    """A leader tells those that it hears."""
    heard = facts.heard if facts.mode == "leader" else ()
    listed = [
        {"remote_socket_address": each.address, "sid": each.node_id, **_UNCOUNTED}
        for each in members_of(facts.membership)
        if each.is_observer and each.node_id in heard
    ]
    return {"synced_observers": facts.engine["synced_observers"], "observers": listed}


def nothing(facts: NodeFacts) -> Fields:
    """That it answers is all."""
    return {}


def server_stats(facts: NodeFacts) -> Fields:
    total = facts.total
    buffers = dict.fromkeys(("last_buffer_size", "min_buffer_size", "max_buffer_size"), -1)
    told: dict[str, Any] = {
        "version": FULL_VERSION,
        "read_only": facts.is_read_only,
        "server_stats": {
            "packets_sent": total["sent"],
            "packets_received": total["received"],
            "fsync_threshold_exceed_count": 0,
            "client_response_stats": buffers,
            "provider_null": False,
            "uptime": facts.uptime_ms,
            "server_state": facts.mode,
            "outstanding_requests": total["outstanding"],
            "min_latency": total["latency_ms_min"],
            "avg_latency": facts.latency_ms_avg,
            "max_latency": total["latency_ms_max"],
            "data_dir_size": facts.data_bytes,
            "log_dir_size": facts.log_bytes,
            "last_processed_zxid": facts.zxid,
            "num_alive_client_connections": total["connections"],
            "auth_failed_count": total["auth_failed"],
            "non_mtlsremote_conn_count": 0,
            "non_mtlslocal_conn_count": 0,
        },
        "client_response": buffers,
    }
    if facts.mode == "leader":
        sizes = (facts.last_proposal_size, facts.min_proposal_size, facts.max_proposal_size)
        told["proposal_stats"] = dict(zip(buffers, sizes, strict=True))
    return {**told, "node_count": facts.znode_count}


def voting_view(facts: NodeFacts) -> Fields:
    view = {
        str(each.node_id): {
            "server_addresses": [each.address],
            "election_addresses": [each.address],
            "client_address": each.clients,
            "learner_type": "participant",
        }
        for each in members_of(facts.membership)
        if not each.is_observer
    }
    return {"current_config": view}


def zab_state(facts: NodeFacts) -> Fields:
    own = next((each for each in members_of(facts.membership) if each.node_id == facts.node_id), None)
    if own is None:
        return {"voting": False, "zabstate": ""}
    address = {"all_addresses": [own.address]}
    state = "election" if facts.mode == "looking" else "broadcast" if facts.is_serving else "synchronization"
    return {
        "myid": own.node_id,
        "is_leader": facts.mode == "leader",
        "quorum_address": address,
        "election_address": address,
        "client_address": own.clients,
        "voting": not own.is_observer,
        "last_zxid": f"{facts.zxid:#x}",
        "zab_epoch": facts.zxid >> 32,
        "zab_counter": facts.zxid & 0xFFFFFFFF,
        "zabstate": state,
    }
