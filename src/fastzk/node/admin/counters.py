"""The numbers that a node tells of itself: the one list that `mntr` is made from, and the page that its processes share.

    LOOP     a worker's compiled loop    self.stats[STAT_NAME] in node/worker/io_loop.pyx; io_loop.pxd has STAT_* in this order, too
    WORKER   a worker's Python           StatsPage.count() in node/worker/
    ENGINE   the engine                  EngineStatus.publish() in engine_status.py
    ARENA    the tree, as it changes     Arena.counters()
    NODE     nobody: it is looked up     an attribute of NodeFacts in four_letter_words.py

Rule: the order is that of `mntr`, as tools know it; what is new comes last."""

from collections.abc import Collection, Mapping
from typing import NamedTuple

# From one slot of the page to the next: 512 bytes.
SLOT_COUNTERS = 64

# Who counts.
LOOP, WORKER, ENGINE, ARENA, NODE = "loop", "worker", "engine", "arena", "node"
# A gauge goes up and down, a counter only up, until its process is started anew or `srst` sets it to 0.
COUNTER, GAUGE, TEXT = "counter", "gauge", "text"
# In which modes of the node `mntr` tells it.
LEADER = ("leader",)
ENSEMBLE = (*LEADER, "follower", "observer")
ALWAYS = (*ENSEMBLE, "standalone", "read-only", "looking")
NEVER = ()
# Of the engine's counters those that say which other nodes are heard of, by the lowest number that each has a bit for.
HEARD = {"heard_first": 0, "heard_second": 64, "heard_third": 128, "heard_fourth": 192}
FOREIGN = {name.replace("heard", "foreign"): first for name, first in HEARD.items()}  # and which are of another ensemble


class Counter(NamedTuple):
    """One number, or one line of text."""

    by: str
    name: str  # where it is counted
    kind: str
    unit: str  # ms or bytes; empty: it is a number of things
    help: str
    told_as: str = ""  # ZooKeeper's name where it has such a one; empty: as it is counted
    mntr: Collection[str] = ALWAYS
    is_maximum: bool = False  # the node's is the largest of its workers', not their sum

    @property
    def public_name(self) -> str:
        """What people know it by; `mntr` puts zk_ before it."""
        return self.told_as or self.name


# ZooKeeper's, and what the processes of a node go by.
_SHARED = (
    # What the processes of a node go by themselves, and what others are computed from.
    Counter(LOOP, "heartbeat_ms", GAUGE, "ms", "monotonic time of a turn; 0: no worker is here", mntr=NEVER, is_maximum=True),
    Counter(LOOP, "turns", COUNTER, "", "turns of the workers' loops", mntr=NEVER),
    Counter(LOOP, "dropped", COUNTER, "", "connections that ended, for whatever reason", "connection_drop_count", mntr=NEVER),
    Counter(LOOP, "latency_count", COUNTER, "", "writes that were answered", mntr=NEVER),
    Counter(LOOP, "latency_ms_total", COUNTER, "ms", "time that they took together", mntr=NEVER),
    Counter(ENGINE, "ticks", COUNTER, "", "looks of the engine at the clock: workers see by it that it runs", mntr=NEVER),
    Counter(ENGINE, "role", GAUGE, "", "what the node is in its ensemble, as worker_links.py numbers it", mntr=NEVER),
    Counter(ENGINE, "leader_id", GAUGE, "", "the node that leads; 0: none is known", mntr=NEVER),
    Counter(ENGINE, "epoch", GAUGE, "", "reigns of leaders since the ensemble was founded", mntr=NEVER),
    *(
        Counter(ENGINE, name, GAUGE, "", f"the other nodes heard of, a bit for each from node {n} on", mntr=NEVER)
        for name, n in HEARD.items()
    ),
    *(Counter(ENGINE, name, GAUGE, "", "the same of nodes of another ensemble", mntr=NEVER) for name in FOREIGN),
    Counter(ENGINE, "heard_unsound", GAUGE, "", "the voters among them that do not count yet", mntr=NEVER),
    Counter(ENGINE, "outside", GAUGE, "", "1 while its log, applied or not, has it as no member", mntr=NEVER),
    Counter(ENGINE, "founding", GAUGE, "", "1 while it waits for all voters, as at the first start of an ensemble", mntr=NEVER),
    Counter(ENGINE, "unheard", GAUGE, "", "1 while its leader says that it does not hear it", mntr=NEVER),
    Counter(ENGINE, "writes_lacked", GAUGE, "", "writes that it knows to be committed, and has not applied", mntr=NEVER),
    Counter(ENGINE, "fetch_bytes", GAUGE, "bytes", "size of the snapshot that it fetches; 0: none", mntr=NEVER),
    Counter(ENGINE, "fetched_bytes", GAUGE, "bytes", "what has come of it", mntr=NEVER),
    Counter(ENGINE, "searches", COUNTER, "", "times that no leader was known", "looking_count", mntr=NEVER),
    Counter(ENGINE, "elections", COUNTER, "", "leaders that this node has seen begin", mntr=NEVER),
    Counter(ENGINE, "election_ms_total", COUNTER, "ms", "time without a leader before them", mntr=NEVER),
    Counter(ENGINE, "syncs", COUNTER, "", "times that the log was synced", mntr=NEVER),
    Counter(ENGINE, "sync_ms_total", COUNTER, "ms", "time that this took", mntr=NEVER),
    Counter(ENGINE, "snapshots", COUNTER, "", "snapshots that were written", mntr=NEVER),
    Counter(ENGINE, "snapshot_ms_total", COUNTER, "ms", "time that these took", mntr=NEVER),
    Counter(ENGINE, "commits", COUNTER, "", "writes that this node has seen committed", "commit_count", mntr=NEVER),
    Counter(ENGINE, "leader_since_ms", GAUGE, "ms", "monotonic time at which this node began to lead", mntr=NEVER),
    Counter(ENGINE, "proposals", COUNTER, "", "blocks of writes proposed", "proposal_count", mntr=NEVER),
    Counter(ENGINE, "proposal_bytes_last", GAUGE, "bytes", "size of the last of them", mntr=NEVER),
    Counter(ENGINE, "proposal_bytes_min", GAUGE, "bytes", "size of the smallest", mntr=NEVER),
    Counter(ENGINE, "proposal_bytes_max", GAUGE, "bytes", "size of the largest", mntr=NEVER),
    # ZooKeeper's.
    Counter(NODE, "version", TEXT, "", "version of ZooKeeper that it answers like, and its own"),
    Counter(NODE, "mode", TEXT, "", "what the node is in its ensemble", "server_state"),
    Counter(NODE, "peer_state", TEXT, "", "the same as ZooKeeper's peers say it", mntr=ENSEMBLE),
    Counter(NODE, "voter_count", GAUGE, "", "members that decide", "quorum_size", mntr=ENSEMBLE),
    Counter(ARENA, "ephemeral_count", GAUGE, "", "ephemeral znodes", "ephemerals_count"),
    Counter(NODE, "latency_ms_avg", GAUGE, "ms", "mean time that a write took", "avg_latency"),
    Counter(LOOP, "connections", GAUGE, "", "connections of clients", "num_alive_connections"),
    Counter(LOOP, "outstanding", GAUGE, "", "writes without an answer", "outstanding_requests"),
    Counter(NODE, "znode_count", GAUGE, "", "znodes, the root counted twice as in ZooKeeper"),
    Counter(ARENA, "session_count", GAUGE, "", "sessions of the ensemble", "global_sessions"),
    Counter(LOOP, "sent", COUNTER, "", "replies and events sent to clients", "packets_sent"),
    Counter(LOOP, "received", COUNTER, "", "requests of clients", "packets_received"),
    Counter(NODE, "connection_drop_probability", GAUGE, "", "no connection is dropped at random: always 0"),
    Counter(LOOP, "watches", GAUGE, "", "watches", "watch_count"),
    Counter(WORKER, "auth_failed", COUNTER, "", "credentials that were refused", "auth_failed_count"),
    Counter(LOOP, "latency_ms_min", GAUGE, "ms", "shortest time that a write took", "min_latency"),
    Counter(ARENA, "data_bytes", GAUGE, "bytes", "paths and data of all znodes", "approximate_data_size"),
    Counter(NODE, "open_descriptors", GAUGE, "", "descriptors that a process has open", "open_file_descriptor_count"),
    Counter(WORKER, "local_sessions", GAUGE, "", "sessions that only their worker knows"),
    Counter(NODE, "uptime_ms", GAUGE, "ms", "time since the process that answers began", "uptime"),
    Counter(LOOP, "latency_ms_max", GAUGE, "ms", "longest time that a write took", "max_latency", is_maximum=True),
    Counter(LOOP, "tls_handshakes", GAUGE, "", "TLS handshakes under way", "outstanding_tls_handshake"),
    Counter(NODE, "descriptors_max", GAUGE, "", "descriptors that a process may have open", "max_file_descriptor_count"),
    Counter(LOOP, "refused", COUNTER, "", "connections for which there was no room", "connection_rejected"),
    Counter(LOOP, "accepted", COUNTER, "", "connections that were let in", "connection_request_count"),
    Counter(LOOP, "bytes_received", COUNTER, "bytes", "bytes from clients", "bytes_received_count"),
    Counter(LOOP, "bytes_sent", COUNTER, "bytes", "bytes to clients, events too", "response_bytes", mntr=NEVER),
    Counter(ENGINE, "synced_followers", GAUGE, "", "voters at most five seconds behind that count for a quorum", mntr=LEADER),
    Counter(NODE, "synced_non_voting_followers", GAUGE, "", "who has no vote is an observer: always 0", mntr=LEADER),
    Counter(ENGINE, "synced_observers", GAUGE, "", "observers that follow closely", mntr=ENSEMBLE),
    Counter(ENGINE, "learners", GAUGE, "", "other nodes that were heard of", mntr=LEADER),
    Counter(NODE, "pending_syncs", GAUGE, "", "always 0: syncs are not counted while they wait", mntr=LEADER),
    Counter(NODE, "leader_uptime_ms", GAUGE, "ms", "time since this node began to lead", "leader_uptime", mntr=LEADER),
    Counter(NODE, "last_proposal_size", GAUGE, "bytes", "size of the last block proposed; -1: there is none", mntr=LEADER),
    Counter(NODE, "max_proposal_size", GAUGE, "bytes", "size of the largest block proposed; -1: there is none", mntr=LEADER),
    Counter(NODE, "min_proposal_size", GAUGE, "bytes", "size of the smallest block proposed; -1: there is none", mntr=LEADER),
)
# fastzk's own, which nobody else's tools know.
OWN_COUNTERS = (
    Counter(NODE, "applied_zxid", TEXT, "", "zxid up to which writes are applied"),
    Counter(NODE, "tree_digest", TEXT, "", "digest of all znodes: the same on all nodes at the same zxid"),
    Counter(WORKER, "sent_away", COUNTER, "", "clients that were sent to other nodes", "clients_sent_away"),
    Counter(LOOP, "bytes_received", COUNTER, "bytes", "bytes from clients"),
    Counter(LOOP, "bytes_sent", COUNTER, "bytes", "bytes to clients"),
    Counter(LOOP, "native_connections", GAUGE, "", "connections of fastzk's own clients"),
    Counter(LOOP, "refused", COUNTER, "", "connections for which there was no room", "refused_connections"),
    Counter(LOOP, "resends", COUNTER, "", "times that a worker sent its unanswered writes again"),
    Counter(LOOP, "tls_connections", GAUGE, "", "connections inside TLS"),
    Counter(LOOP, "tls_refused", COUNTER, "", "connections for which there was no room inside TLS", "tls_refused_connections"),
    Counter(WORKER, "tls_failures", COUNTER, "", "connections to --zk-tls that were refused for a certificate, or a fault of TLS"),
    Counter(
        WORKER,
        "tls_certificate_days",
        GAUGE,
        "",
        "days left to the certificates, and one; 0: nobody comes inside TLS",
        mntr=NEVER,
        is_maximum=True,
    ),
    Counter(
        ENGINE, "peer_certificate_days", GAUGE, "", "the same of those that nodes show each other; 0: they show none", mntr=NEVER
    ),
    Counter(NODE, "tls_certificate_days_left", GAUGE, "", "days until the next certificate expires; -1: there is none"),
    Counter(WORKER, "client_files_unused", GAUGE, "", "1 while the files of --zk-tls are not those in use", mntr=NEVER),
    Counter(ENGINE, "peer_files_unused", GAUGE, "", "the same of those for other nodes", mntr=NEVER),
    Counter(NODE, "tls_files_unused", GAUGE, "", "1 while certificate files have changed and are not used: the log says why"),
    Counter(ENGINE, "peer_tls_refusals", GAUGE, "", "nodes to which it can make no new connection, since a certificate is refused"),
    Counter(ARENA, "heap_bytes", GAUGE, "bytes", "memory that the tree takes"),
    Counter(ARENA, "heap_free_bytes", GAUGE, "bytes", "what of it is free, between znodes, and is used before it grows"),
    Counter(ARENA, "room_taken", GAUGE, "bytes", "what the tree counts against its limit", "tree_bytes"),
    Counter(ARENA, "room", GAUGE, "bytes", "that limit: beyond it nothing is added", "tree_bytes_max"),
    Counter(ARENA, "is_closed", GAUGE, "", "1 while disks are full, and nothing may be added at all", "tree_closed"),
    Counter(ENGINE, "memory_limit_bytes", GAUGE, "bytes", "memory that this node may take"),
    Counter(ENGINE, "request_bytes_max", GAUGE, "bytes", "the largest request that clients may send"),
    Counter(ENGINE, "rejoining", GAUGE, "", "1 while it does not count: it is new, or has lost data, and is not level yet"),
    Counter(ENGINE, "disk_full", GAUGE, "", "1 while the log waits for room on its disk"),
    Counter(ENGINE, "disk_stalled", GAUGE, "", "1 while its disk has room, and lacks what it was given five seconds ago"),
    Counter(ENGINE, "proposals_waited", COUNTER, "", "blocks that have waited for the writers whom the one before had answered"),
    Counter(ENGINE, "snapshot_failed", GAUGE, "", "1 from a snapshot that was given up until one is written"),
    Counter(ENGINE, "upgrade_open", GAUGE, "", "1 while a former version can come back: `fastzk finalize` ends that"),
    Counter(ENGINE, "upgrade_ended", GAUGE, "", "1 once this version's rules hold; while neither is 1 the node does not know"),
    Counter(ENGINE, "rules_known", GAUGE, "", "the newest rules of its version; a former version has a lower number, or none"),
)
COUNTERS = (*_SHARED, *OWN_COUNTERS)


def counted_by(*who: str) -> tuple[str, ...]:
    """The names of what they count, in the order of their places in the page; one may be told under two names."""
    return tuple(dict.fromkeys(each.name for by in who for each in COUNTERS if each.by == by))


def check_places(loop: Mapping[str, object]) -> None:
    """That a compiled loop, whose names these are, has each of its counters where the page has it."""
    places = {name: place for name, place in loop.items() if name.startswith("STAT_")}
    expected = {f"STAT_{name.upper()}": place for place, name in enumerate(counted_by(LOOP))}
    differing = [name for name in {**expected, **places} if places.get(name) != expected.get(name)]
    assert not differing, f"io_loop.pxd and counters.py differ in {', '.join(differing)}; the order counts. Then: make build"
