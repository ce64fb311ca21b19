"""ZooKeeper's four-letter words: what monitoring tools and scripts ask a server, answered in ZooKeeper 3.9's own texts.

The words are those of defs.py; each has its answer in one of the two tables at the end of this file.
Rule: values in, text out.  Tools parse these lines with patterns, so names, order and separators are ZooKeeper's; what is
fastzk's own comes last.  Rule: a node that does not serve says so, except to ruok, isro, envi, gtmk and stmk.

What lists connections, sessions or watches needs what other processes know: listing() writes it while it is gathered
(gathering.py, four_letter_lists.py).  ZooKeeper's trace mask says what it writes into its log of traces; there is none here, so
gtmk tells the mask that a ZooKeeper begins with, and stmk leaves it so."""

from collections.abc import Callable, Mapping, Sequence
from typing import ClassVar

from fastzk.frozen import frozen
from fastzk.node.admin.counters import ARENA, COUNTERS, ENGINE, FOREIGN, HEARD, LOOP, WORKER, Counter
from fastzk.node.admin.four_letter_lists import (
    Gathered,
    Texts,
    clients_text,
    cons_text,
    dump_text,
    watches_by_connection,
    watches_by_path,
    watches_summary,
)
from fastzk.node.admin.queries import RESET, RESET_CONNECTIONS
from fastzk.version import VERSION

# Tools compare the first three numbers with ZooKeeper's.
FULL_VERSION = f"3.9.5-fastzk-{VERSION}, built on 2026-11-22 00:00 UTC"

NOT_SERVING = "This ZooKeeper instance is not currently serving requests\n"
NOT_LISTED = " is not executed because it is not in the whitelist.\n"
READ_ONLY = "READ-ONLY mode; serving only read-only clients\n"
TRACE_MASK = "306"

_PEER_STATES = {"leader": "leading", "follower": "following", "observer": "observing"}


@frozen
class NodeFacts:
    """What the words tell of a node at one moment."""

    is_serving: bool
    is_read_only: bool
    mode: str  # leader, follower, observer, standalone, read-only, looking
    zxid: int
    digest: int
    uptime_ms: int
    now_ms: int  # monotonic
    open_descriptors: int
    descriptors_max: int
    voter_count: int
    arena: Mapping[str, int]  # Arena.counters()
    total: Mapping[str, int]  # StatsPage.total()
    engine: Mapping[str, int]  # StatsPage.engine()
    conf: Sequence[tuple[str, object]]
    # These four cost something: they are there for the words that NodeStatus.facts() names, and empty for others.
    environment: Mapping[str, str]
    membership: str  # the ensemble as /zookeeper/config has it; empty for a standalone node
    data_bytes: int  # of all files in the data directory
    log_bytes: int  # of those of the log

    version: ClassVar[str] = FULL_VERSION
    # What tools look for, and what has no counterpart here.
    connection_drop_probability: ClassVar[float] = 0.0
    synced_non_voting_followers: ClassVar[int] = 0
    pending_syncs: ClassVar[int] = 0

    def value(self, counter: Counter) -> object:
        """What is counted of it."""
        counted = {LOOP: self.total, WORKER: self.total, ENGINE: self.engine, ARENA: self.arena}
        return counted[counter.by][counter.name] if counter.by in counted else getattr(self, counter.name)

    @property
    def node_id(self) -> object:
        """Its number in the ensemble; 0 where it stands alone."""
        return dict(self.conf)["serverId"]

    @property
    def heard(self) -> set[int]:
        """The other nodes that were heard of lately."""
        return self._nodes_in(HEARD)

    @property
    def foreign(self) -> set[int]:
        """Those that were not listened to lately, since they are of another ensemble."""
        return self._nodes_in(FOREIGN)

    def _nodes_in(self, names: Mapping[str, int]) -> set[int]:
        return {first + bit for name, first in names.items() for bit in range(64) if self.engine[name] >> bit & 1}

    @property
    def is_rejoining(self) -> bool:
        """Whether it follows as a voter, and could not elect anybody yet: the others must not be restarted."""
        return self.mode == "follower" and bool(self.engine["rejoining"])

    @property
    def znode_count(self) -> int:
        """As ZooKeeper counts, whose root stands in its table under two names."""
        return self.arena["znode_count"] + 1

    @property
    def latency_ms_avg(self) -> float:
        """Mean time a write took."""
        count = self.total["latency_count"]
        return round(self.total["latency_ms_total"] / count, 4) if count else 0.0

    @property
    def peer_state(self) -> str:
        """What it does in its ensemble."""
        return f"{_PEER_STATES[self.mode]} - broadcast"

    @property
    def leader_uptime_ms(self) -> int:
        """How long it has led."""
        return max(0, self.now_ms - self.engine["leader_since_ms"])

    @property
    def last_proposal_size(self) -> int:
        """-1 before the first, as in ZooKeeper; so are the other two."""
        return self.engine["proposal_bytes_last"] if self.engine["proposals"] else -1

    @property
    def min_proposal_size(self) -> int:
        """The smallest."""
        return self.engine["proposal_bytes_min"] if self.engine["proposals"] else -1

    @property
    def max_proposal_size(self) -> int:
        """The largest."""
        return self.engine["proposal_bytes_max"] if self.engine["proposals"] else -1

    @property
    def tls_certificate_days_left(self) -> int:
        """Of those for clients and for other nodes the sooner; -1 without any."""
        return min(filter(None, (self.total["tls_certificate_days"], self.engine["peer_certificate_days"])), default=0) - 1

    @property
    def tls_files_unused(self) -> int:
        """Of either kind."""
        return int(bool(self.total["client_files_unused"] or self.engine["peer_files_unused"]))

    @property
    def applied_zxid(self) -> str:
        """In hex."""
        return f"{self.zxid:#x}"

    @property
    def tree_digest(self) -> str:
        """In hex, whole."""
        return f"{self.digest:032x}"


def is_told_while_not_serving(word: bytes) -> bool:
    """False for a word that a node that does not serve answers by saying just that."""
    return word in (b"ruok", b"isro", b"envi", b"gtmk", b"stmk")


def refusal(word: bytes) -> bytes:
    """The answer to a word that the operator does not offer."""
    return word + NOT_LISTED.encode()


def answer(word: bytes, facts: NodeFacts) -> bytes | None:
    """The text for a word of this node alone; None for one that needs what other processes know."""
    if not facts.is_serving and not is_told_while_not_serving(word):
        return NOT_SERVING.encode()
    return _TELLERS[word](facts).encode() if word in _TELLERS else None


def listing(word: bytes, facts: NodeFacts, gathered: Gathered) -> Texts:
    """The text for one that does, while it is gathered."""
    return _LISTERS[word](facts, gathered)


def _stat(facts: NodeFacts, gathered: Gathered) -> Texts:
    yield f"{_version(facts)}Clients:\n".encode()
    yield from clients_text(gathered)
    yield f"\n{_statistics(facts)}".encode()


def _srst(facts: NodeFacts, gathered: Gathered) -> Texts:
    for source in (*gathered.sources(RESET), gathered.engine(RESET)):
        yield from source
    yield b"Server stats reset.\n"


def _crst(facts: NodeFacts, gathered: Gathered) -> Texts:
    for source in gathered.sources(RESET_CONNECTIONS):
        yield from source
    yield b"Connection stats reset.\n"


def _ruok(facts: NodeFacts) -> str:
    return "imok"


def _isro(facts: NodeFacts) -> str:
    if not facts.is_serving:
        return "null"
    return "ro" if facts.is_read_only else "rw"


def _mask(facts: NodeFacts) -> str:
    return TRACE_MASK


def _srvr(facts: NodeFacts) -> str:
    return f"{_version(facts)}{_statistics(facts)}"


def _version(facts: NodeFacts) -> str:
    return f"Zookeeper version: {FULL_VERSION}\n" + (READ_ONLY if facts.is_read_only else "")


def _statistics(facts: NodeFacts) -> str:
    total = facts.total
    text = (
        f"Latency min/avg/max: {total['latency_ms_min']}/{facts.latency_ms_avg}/{total['latency_ms_max']}\n"
        f"Received: {total['received']}\n"
        f"Sent: {total['sent']}\n"
        f"Connections: {total['connections']}\n"
        f"Outstanding: {total['outstanding']}\n"
        f"Zxid: {facts.zxid:#x}\n"
        f"Mode: {facts.mode}\n"
        f"Node count: {facts.znode_count}\n"
    )
    if facts.mode == "leader":
        text += f"Proposal sizes last/min/max: {facts.last_proposal_size}/{facts.min_proposal_size}/{facts.max_proposal_size}\n"
    return text + ("Rejoining: true\n" if facts.is_rejoining else "")


def _envi(facts: NodeFacts) -> str:
    lines = {"zookeeper.version": FULL_VERSION, **facts.environment}
    return "Environment:\n" + "".join(f"{key}={value}\n" for key, value in lines.items())


def _conf(facts: NodeFacts) -> str:
    lines = []
    for key, value in facts.conf:
        lines.append(f"{key}={int(facts.mode == 'observer') if key == 'peerType' else value}\n")
        if key == "dataDir":
            lines.append(f"dataDirSize={facts.data_bytes}\n")
        elif key == "dataLogDir":
            lines.append(f"dataLogSize={facts.log_bytes}\n")
    return "".join(lines) + (f"membership: \n{facts.membership}" if facts.membership else "")


def _dirs(facts: NodeFacts) -> str:
    return f"datadir_size: {facts.data_bytes}\nlogdir_size: {facts.log_bytes}\n"


def _hash(facts: NodeFacts) -> str:
    return f"{facts.zxid:x}: {facts.digest}\n"


def _mntr(facts: NodeFacts) -> str:
    told = (each for each in COUNTERS if facts.mode in each.mntr)
    return "".join(f"zk_{each.public_name}\t{facts.value(each)}\n" for each in told)


# Words of this node alone.
_TELLERS: dict[bytes, Callable[[NodeFacts], str]] = {
    b"ruok": _ruok,
    b"isro": _isro,
    b"srvr": _srvr,
    b"envi": _envi,
    b"mntr": _mntr,
    b"conf": _conf,
    b"dirs": _dirs,
    b"gtmk": _mask,
    b"stmk": _mask,
    b"hash": _hash,
}
# Words that need what other processes know.
_LISTERS: dict[bytes, Callable[[NodeFacts, Gathered], Texts]] = {
    b"stat": _stat,
    b"srst": _srst,
    b"crst": _crst,
    b"cons": lambda _, gathered: cons_text(gathered),
    b"dump": lambda _, gathered: dump_text(gathered),
    b"wchs": lambda _, gathered: watches_summary(gathered),
    b"wchc": lambda _, gathered: watches_by_connection(gathered),
    b"wchp": lambda _, gathered: watches_by_path(gathered),
}
