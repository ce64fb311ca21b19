"""Goal: who reads ZooKeeper's AdminServer finds here every field where it was, of the type that it had.

Method: each command's answer for one set of facts, beside what ZooKeeper 3.9 has; lists from pieces as workers and the engine give
them, with paths as hostile as clients can make them."""

import dataclasses
import json
import os
from pathlib import Path
from typing import Any

import pytest
from node_facts import CONNECTION, FACTS, SESSIONS_PIECE, STRANGER, Told, as_json, packed

from fastzk._core.tree.namespace import format_tree
from fastzk.node.admin.four_letter_words import NodeFacts
from fastzk.node.http import command_lists
from fastzk.node.http.command_fields import UnanswerableError
from fastzk.node.http.commands import COMMANDS
from fastzk.storage.disk import RealDisk
from fastzk.storage.snapshots import SnapshotStore
from support.snapshots import new_arena, write

BUFFERS = {"last_buffer_size": int, "min_buffer_size": int, "max_buffer_size": int}
STATS = {
    "version": str,
    "read_only": bool,
    "server_stats": {
        **dict.fromkeys(("packets_sent", "packets_received", "fsync_threshold_exceed_count", "uptime"), int),
        "client_response_stats": BUFFERS,
        "provider_null": bool,
        "server_state": str,
        **dict.fromkeys(("outstanding_requests", "min_latency", "max_latency", "data_dir_size", "log_dir_size"), int),
        "avg_latency": float,
        **dict.fromkeys(("last_processed_zxid", "num_alive_client_connections", "auth_failed_count"), int),
        **dict.fromkeys(("non_mtlsremote_conn_count", "non_mtlslocal_conn_count"), int),
    },
    "client_response": BUFFERS,
    "proposal_stats": BUFFERS,
    "node_count": int,
}
BRIEF = {
    "remote_socket_address": str,
    **dict.fromkeys(("interest_ops", "outstanding_requests", "packets_received", "packets_sent"), int),
}
WHOLE = {
    **BRIEF,
    "last_operation": str,
    **dict.fromkeys(("session_id", "established", "session_timeout", "last_cxid", "last_zxid", "last_response_time"), int),
    **dict.fromkeys(("last_latency", "min_latency", "avg_latency", "max_latency"), int),
}
MEMBER = {"server_addresses": [str], "election_addresses": [str], "client_address": str, "learner_type": str}
OBSERVER = {
    "remote_socket_address": str,
    **dict.fromkeys(("sid", "established", "queued_packets", "queued_packets_size", "packets_received", "packets_sent"), int),
    **dict.fromkeys(("requests", "last_zxid"), int),
}
ADDRESSES = {"all_addresses": [str]}
# By ZooKeeper's source; `environment`, `monitor` and `system_properties` have whatever there is.
FIELDS: dict[str, Any] = {
    "configuration": {
        **dict.fromkeys(("client_port", "tick_time", "max_client_cnxns", "min_session_timeout", "max_session_timeout"), int),
        **dict.fromkeys(("server_id", "client_port_listen_backlog"), int),
        **dict.fromkeys(("data_dir", "data_log_dir"), str),
    },
    "connections": {"connections": [WHOLE], "secure_connections": [WHOLE]},
    "connection_stat_reset": {},
    "dirs": {"datadir_size": int, "logdir_size": int},
    "dump": {"expiry_time_to_session_ids": {"1": [int]}, "session_id_to_ephemeral_paths": {"1": [str]}},
    "get_trace_mask": {"tracemask": int},
    "set_trace_mask": {"tracemask": int},
    "hash": {"digests": [{"zxid": int, "digest_version": int, "digest": int}]},
    "initial_configuration": {"initial_configuration": str},
    "is_read_only": {"read_only": bool},
    "last_snapshot": {"zxid": str, "timestamp": int},
    "leader": {"is_leader": bool, "leader_id": int, "leader_ip": str},
    "observers": {"synced_observers": int, "observers": [OBSERVER]},
    "observer_connection_stat_reset": {},
    "ruok": {},
    "server_stats": STATS,
    "stats": {**STATS, "connections": [BRIEF], "secure_connections": [BRIEF]},
    "stat_reset": {},
    "voting_view": {"current_config": {"1": MEMBER}},
    "watches": {"session_id_to_watched_paths": {"1": [str]}},
    "watches_by_path": {"path_to_session_ids": {"1": [int]}},
    "watch_summary": {"num_connections": int, "num_paths": int, "num_total_watches": int},
    "zabstate": {
        **dict.fromkeys(("myid", "zab_epoch", "zab_counter"), int),
        **dict.fromkeys(("is_leader", "voting"), bool),
        **dict.fromkeys(("quorum_address", "election_address"), ADDRESSES),
        **dict.fromkeys(("client_address", "last_zxid", "zabstate"), str),
    },
}
MEMBERS = "server.1=zk1:2881:0:participant;zk1:2181\nserver.2=[fd00::2]:2881:0:participant\nserver.3=zk3:2881:0:observer\nversion=0"
CONF = [
    *(("clientPort", 2181), ("secureClientPort", -1), ("dataDir", "/nowhere"), ("dataLogDir", "/nowhere/log"), ("tickTime", 2000)),
    *(("maxClientCnxns", 60), ("minSessionTimeout", 4000), ("maxSessionTimeout", 40000), ("clientPortListenBacklog", -1)),
    ("serverId", 1),
]
ENGINE = FACTS.engine | {"leader_id": 1, "heard_first": 0b1100}
LEADER = dataclasses.replace(FACTS, membership=MEMBERS, conf=CONF, engine=ENGINE)
TOLD = Told(
    connections=[as_json([CONNECTION], [STRANGER])],
    engine=[
        as_json(["expiring", None], ["expiring", [1000, [1]]], ["expiring", [1000, [2]]], ["expiring", [2000, [3]]], SESSIONS_PIECE)
    ],
    watch_counts=[as_json([1, 2, 2])],
    watches=[[packed((7, 1, b"/e")), packed((7, 1 << 63, b"/e"))]],
)


def answer(name: str, facts: NodeFacts = LEADER, gathered: Told = TOLD) -> dict[str, Any]:
    """The members of a command's answer."""
    command = COMMANDS[name]
    if command.fields is not None:
        return json.loads(json.dumps(command.fields(facts)))
    assert command.listed is not None
    text = b"".join(piece or b"" for piece in command.listed(facts, gathered)).decode()
    assert not text or text.endswith(",\n")
    return json.loads("{" + text.removesuffix(",\n") + "}", object_pairs_hook=once)


def once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    assert len({name for name, _ in pairs}) == len(pairs), "a member stands there twice"
    return dict(pairs)


def check(value: Any, form: Any, where: str) -> None:
    """That a value has a form: a type, a list of one form or a map of one."""
    if isinstance(form, type):
        assert type(value) is form, f"{where} is {value!r}"
        return
    assert type(value) is type(form), f"{where} is {value!r}"
    if isinstance(form, list):
        assert bool(value) == bool(form), where
        for each in value:
            check(each, form[0], where)
    elif form.keys() == {"1"}:
        assert value
        for key, each in value.items():
            check(each, form["1"], f"{where}.{key}")
    else:
        assert value.keys() == form.keys(), where
        for key, each in form.items():
            check(value[key], each, f"{where}.{key}")


def test_each_command_has_zookeeper_s_fields_with_their_types() -> None:
    told = {name for name, command in COMMANDS.items() if command.fields or command.listed}
    assert told - FIELDS.keys() == {"environment", "monitor", "system_properties"}
    assert COMMANDS.keys() - told == {"restore", "shed_connections", "snapshot"}
    for name, form in FIELDS.items():
        check(answer(name), form, name)


def test_each_alias_is_one_command_s() -> None:
    names = [name for primary, command in COMMANDS.items() for name in (primary, *command.aliases.split())]
    assert len(set(names)) == len(names)
    assert {"srvr", "mntr", "cons", "wchp", "isro", "lead", "obsr", "sysp", "config", "env"} <= set(names)


def test_the_manual_has_each_command_with_its_aliases_and_who_may_use_it() -> None:
    page = (Path(__file__).parents[2] / "docs" / "monitoring.md").read_text().partition("| command | guarded | |")[2]
    rows = [line.split("|")[1:3] for line in page.splitlines() if line.startswith("| `")]
    listed = {names.strip(): guarded.strip() for names, guarded in rows}
    assert listed == {
        ", ".join(f"`{name}`" for name in (primary, *command.aliases.split())): "yes" if command.is_guarded else ""
        for primary, command in COMMANDS.items()
    }


def test_who_is_who() -> None:
    assert answer("leader") == {"is_leader": True, "leader_id": 1, "leader_ip": "zk1"}
    assert answer("voting_view")["current_config"].keys() == {"1", "2"}
    assert answer("voting_view")["current_config"]["2"]["server_addresses"] == ["[fd00::2]:2881"]
    assert [each["sid"] for each in answer("observers")["observers"]] == [3]
    assert answer("zabstate")["zabstate"] == "broadcast"


def test_the_last_snapshot_is_the_newest_that_can_be_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    facts = dataclasses.replace(LEADER, conf=[("dataDir", str(tmp_path))])
    store = SnapshotStore(RealDisk(), str(tmp_path / "snapshots"))
    Path(store.path(8)).write_bytes(b"damaged")
    assert answer("last_snapshot", facts) == {"zxid": "ffffffffffffffff", "timestamp": -1}
    arena = new_arena()
    format_tree(arena)
    older = store.path(write(store, arena))
    os.utime(older, (1234, 1234))
    os_open = os.open

    def open_too_late(path: str, *more: int) -> int:
        if path == older:
            os.rename(older, store.path(9))  # as a node does that keeps only one
        return os_open(path, *more)

    with monkeypatch.context() as patch:
        patch.setattr(os, "open", open_too_late)
        assert answer("last_snapshot", facts) == {"zxid": "0", "timestamp": 1234}
    assert store.list() == [8, 9]


def test_a_node_that_stands_alone_has_no_leader_and_no_part_in_zab() -> None:
    alone = dataclasses.replace(LEADER, mode="standalone", membership="")
    with pytest.raises(UnanswerableError, match="server is not initialized"):
        answer("leader", alone)
    assert answer("zabstate", alone) == {"voting": False, "zabstate": ""}
    assert answer("voting_view", alone) == {"current_config": {}}


def test_sessions_that_expire_together_stand_together_also_when_they_came_in_pieces() -> None:
    told = answer("dump")
    assert told["expiry_time_to_session_ids"] == {"1000": [1, 2], "2000": [3]}
    assert told["session_id_to_ephemeral_paths"] == {str(0x10000B32E070000): ["/e", "/f"]}
    follower = Told(engine=[as_json(SESSIONS_PIECE)])
    assert answer("dump", gathered=follower)["expiry_time_to_session_ids"] == {}
    assert answer("dump", gathered=follower)["session_id_to_ephemeral_paths"] == told["session_id_to_ephemeral_paths"]


def test_connections_inside_tls_stand_apart() -> None:
    told = answer("connections")
    assert [[each["remote_socket_address"] for each in told[name]] for name in ("connections", "secure_connections")] == [
        ["127.0.0.1:4000"],
        ["[::1]:4001"],
    ]


def test_numbers_of_sessions_are_those_of_java() -> None:
    assert answer("watches_by_path") == {"path_to_session_ids": {"/e": [1, -(1 << 63)]}}
    assert answer("watches") == {"session_id_to_watched_paths": {"1": ["/e"], str(-(1 << 63)): ["/e"]}}


@pytest.mark.parametrize(
    ("path", "shown"),
    [
        (b'/a"b\\', '/a"b\\'),
        (b"/a\n\t/b", "/a\n\t/b"),
        (b"/\xff\x00", "/\\xff\x00"),
        ("/ü</script>".encode(), "/ü</script>"),
    ],
)
def test_a_watched_path_may_be_any_bytes_and_stays_one_text(path: bytes, shown: str) -> None:
    gathered = Told(watches=[[packed((7, 1, path))]])
    assert answer("watches", gathered=gathered) == {"session_id_to_watched_paths": {"1": [shown]}}
    assert answer("watches_by_path", gathered=gathered) == {"path_to_session_ids": {shown: [1]}}


def test_too_many_watches_are_not_gathered(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(command_lists, "WATCHES_BYTES_MAX", 20)
    with pytest.raises(command_lists.TooManyError, match="wchc"):
        answer("watches")
