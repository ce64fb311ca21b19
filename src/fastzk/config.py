"""A node's configuration: words on the command line to checked values.  Opens nothing."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import field, fields, replace
from pathlib import Path
from typing import Any, NamedTuple

from fastzk import addresses, defs, limits
from fastzk.addresses import Address as Address
from fastzk.addresses import AddressError
from fastzk.frozen import frozen


class ConfigError(ValueError):
    """The operator's mistake, in one line that says what is wrong and what to do."""


# Headings of --help.
SNAPSHOTS = "snapshots, and the log that they make needless"
MEMORY = "memory"
SESSIONS = "sessions and what clients may ask"
SECURITY = "who may come in, and what"
HTTP = "HTTP, for people, probes and programs"

# What listens without encryption, as --insecure-listen calls it, and what serves those on other machines safely.
CLEAR_PORTS = {
    "zk": "Clients on other machines: --zk-tls",
    "native": "Clients on other machines: --zk-tls, which is for them, too",
    "peers": "Nodes on other machines: --tls-cert, --tls-key and --tls-ca, which `fastzk cert` makes",
    "admin": "People and programs on other machines: --admin https://HOST:PORT",
    "metrics": "A Prometheus on another machine: --metrics https://HOST:PORT",
}

# Hashes that a digest's user and password can be known by, as Java and --digest-alg call them.
DIGEST_ALGORITHMS = ("SHA1", "SHA-224", "SHA-256", "SHA-384", "SHA-512", "SHA3-224", "SHA3-256", "SHA3-384", "SHA3-512")

LOG_LEVELS = ("DEBUG", "INFO", "WARNING", "WARN", "ERROR")  # WARN is ZooKeeper's
# The parts of a node that write to its log.
LOG_AREAS = ("admin", "asks", "engine", "gate", "links", "listen", "node", "reconfig", "snapshots", "supervisor", "tls", "worker")


class Option(NamedTuple):
    """An option of fastzk-node whose value becomes a field of NodeConfig as it is."""

    name: str
    default: bool | int | str  # as the field has it
    help: str
    group: str = ""  # its heading
    least: int = 0
    most: int | None = None
    unit: str = ""  # of what is given; the field of a size is in bytes
    choices: Sequence[str] = ()

    @property
    def size(self) -> int:
        """Bytes of the unit, if it is one of sizes."""
        return 1 << 20 if self.unit == "MiB" else 1

    def taken(self, given: Any) -> Any:
        """The field's value.  Raises ConfigError for a number that cannot be."""
        if isinstance(given, bool | str):
            return given
        if not self.least <= given <= (given if self.most is None else self.most):
            span = f"{self.least} or more" if self.most is None else f"from {self.least} to {self.most}"
            raise ConfigError(f"{self.name} {given}: must be {span} {self.unit}".rstrip())
        return given * self.size


def option(name: str, default: bool | int | str, text: str, group: str = "", **more: Any) -> Any:
    """A field of NodeConfig with its Option, which is all that there is to say of it."""
    return field(default=default, metadata={"option": Option(name, default, text, group, **more)})


@frozen
class TlsConfig:
    """A port inside TLS."""

    address: Address
    certificate: Path  # PEM, with its chain
    key: Path  # PEM; may stand in the certificate's file
    authorities: Path | None  # PEM; whose certificates clients are believed with
    client_auth: str = "need"  # none, want or need
    key_password: Path | None = None  # a file that holds it
    refused: Path | None = None  # certificates that are called back
    options: str = "--tls"  # what those begin with that name these files


class HttpPort(NamedTuple):
    """Where HTTP is spoken."""

    address: Address
    is_secure: bool  # inside TLS


@frozen
class NodeConfig:
    """Everything a node is started with."""

    node_id: int
    peers: Mapping[int, Address]  # every node's ensemble address, this one's included; empty = standalone
    zk: Address | None  # None: this protocol is not spoken in the clear
    native: Address | None
    data_dir: Path
    workers: int
    cpus: Sequence[int] = field(default_factory=tuple)  # cores to run on
    is_pinned: bool = True  # each process on a core of its own, where there are enough
    words: frozenset[str] = defs.WORDS_OFFERED  # the four-letter words that are answered
    super_digest: str | Mapping[str, str] = field(default="", repr=False)  # `user:hash`, or hashes by user
    sasl_users: Mapping[str, str] = field(default_factory=dict, repr=False)
    super_users: frozenset[str] = frozenset()  # `sasl:NAME` and `x509:NAME` of those who may do everything
    demanded_schemes: frozenset[str] = frozenset()  # who has shown credentials of none of them gets no answer; empty: all do
    tls: TlsConfig | None = None  # of ZooKeeper's protocol
    peer_tls: TlsConfig | None = None  # of what nodes say to each other
    is_peer_tls_needed: bool = True  # else those are spoken with, too, that have none
    observers: frozenset[int] = frozenset()  # of peers: those that get everything and decide nothing
    client_address: Address | None = None  # where clients of ZooKeeper's protocol are to go, as /zookeeper/config tells them
    admin: HttpPort | None = None
    metrics: HttpPort | None = None
    admin_commands: str = "/commands"  # below this path --admin answers as ZooKeeper's AdminServer
    gives_backups: bool = True  # there
    http_tls: TlsConfig | None = None  # the certificates of these two, if one is inside TLS
    outside_data_dir: Sequence[Path] = field(default=(), kw_only=True)  # what a start needs there: dataDir and myid of a zoo.cfg

    # What an option gives as it is, in the order of --help.
    log_level: str = option(
        "--log-level",
        "info",
        "what goes to stderr: debug, info, warning or error; of one part, as in info,links=debug (default %(default)s)",
        unit="LEVEL,AREA=LEVEL,...",
    )
    log_format: str = option("--log-format", "text", "json: a line is an object (default %(default)s)", choices=("text", "json"))
    audit_log: str = option("--audit-log", "", "gets a line for each change that clients make, in ZooKeeper's format", unit="FILE")
    snapshot_entries: int = option(
        "--snapshot-entries",
        limits.SNAPSHOT_ENTRIES,
        "a snapshot is taken after so many writes (default %(default)s)",
        SNAPSHOTS,
        least=10,
        most=1 << 40,
    )
    snapshot_log_bytes: int = option(
        "--snapshot-log-mib",
        limits.SNAPSHOT_LOG_BYTES,
        "or after so much log, if that comes first (default %(default)s)",
        SNAPSHOTS,
        least=1,
        most=1 << 20,
        unit="MiB",
    )
    snapshots_kept: int = option(
        "--snapshots-kept",
        limits.SNAPSHOTS_KEPT,
        "so many are kept, with the log behind the oldest of them; the rest is removed (default %(default)s)",
        SNAPSHOTS,
        least=1,
        most=1000,
    )
    memory_limit_bytes: int = option(
        "--memory-limit",
        0,
        "what this node may take; near it nothing is added to the tree, at any node (default: nine tenths of what the container "
        "may have, or the machine has)",
        MEMORY,
        least=64,
        most=1 << 24,
        unit="MiB",
    )
    tick_time_ms: int = option(
        "--tick-time",
        limits.TICK_TIME_MS,
        "the unit of session timeouts, which are from 2 to 20 of it (default %(default)s)",
        SESSIONS,
        least=100,
        most=60_000,
        unit="milliseconds",
    )
    container_check_ms: int = option(
        "--container-check-interval",
        limits.CONTAINER_CHECK_MS,
        "how often containers that have become empty are removed (default %(default)s)",
        SESSIONS,
        least=1000,
        most=86_400_000,
        unit="milliseconds",
    )
    session_timeout_ms_min_asked: int = option(
        "--min-session-timeout",
        0,
        "the smallest session timeout (default: 2 ticks)",
        SESSIONS,
        least=1,
        most=limits.SESSION_TIMEOUT_MS_MAX,
        unit="milliseconds",
    )
    session_timeout_ms_max_asked: int = option(
        "--max-session-timeout",
        0,
        "the largest session timeout (default: 20 ticks)",
        SESSIONS,
        least=1,
        most=limits.SESSION_TIMEOUT_MS_MAX,
        unit="milliseconds",
    )
    request_bytes_max: int = option(
        "--max-request-bytes",
        limits.FRAME_BYTES_MAX,
        "the largest request, and so the most data of a znode, as ZooKeeper's jute.maxbuffer (default %(default)s)",
        SESSIONS,
        least=limits.FRAME_BYTES_MAX,
        most=limits.REQUEST_BYTES_MAX,
        unit="bytes",
    )
    connections_per_address_max: int = option(
        "--max-client-cnxns",
        limits.CONNECTIONS_PER_ADDRESS_MAX,
        "connections from one address to this node, over all ports; 0: any number. Clients behind one NAT gateway or proxy share "
        "theirs (default %(default)s)",
        SESSIONS,
    )
    balance: str = option(  # docs/internals/placement.md
        "--balance",
        "on",
        "on: when this node has clearly more clients than others, native ones move there with their sessions; all: those of "
        "ZooKeeper's protocol, too, whose connections are closed, once each, so that they try their next host: their applications "
        "see a short disconnect (default %(default)s)",
        SESSIONS,
        choices=("off", "on", "all"),
    )
    has_local_sessions: bool = option(
        "--local-sessions",
        False,
        "sessions begin local to their worker, without a write to the ensemble, and cannot own ephemerals",
        SESSIONS,
    )
    upgrades_sessions: bool = option(
        "--session-upgrade", True, "a local session that creates an ephemeral becomes a global one (default: yes)", SESSIONS
    )
    has_read_only_mode: bool = option(
        "--read-only-mode",
        False,
        "a node that has lost its ensemble serves reads to clients that accept a read-only node",
        SESSIONS,
    )
    is_reconfig_enabled: bool = option(
        "--reconfig",
        True,
        "clients that may write /zookeeper/config (the super user, unless its ACL is changed) may change the members of "
        "the ensemble (default: yes)",
        SECURITY,
    )
    digest_algorithm: str = option(
        "--digest-alg",
        DIGEST_ALGORITHMS[0],
        "the hash that users of scheme digest are known by in ACLs; the same on all nodes (default %(default)s)",
        SECURITY,
        choices=DIGEST_ALGORITHMS,
    )

    @property
    def voters(self) -> list[int]:
        """Ids of the nodes that decide, in order, as --peers has it: once the log says otherwise, this counts no more."""
        return sorted(set(self.peers) - self.observers) if self.peers else [self.node_id]

    @property
    def session_timeout_ms_min(self) -> int:
        return self.session_timeout_ms_min_asked or 2 * self.tick_time_ms

    @property
    def session_timeout_ms_max(self) -> int:
        return self.session_timeout_ms_max_asked or max(20 * self.tick_time_ms, self.session_timeout_ms_min)

    @property
    def leaderless_ms_max(self) -> int:
        """How long it serves without a leader: half of the smallest session timeout, so that a client still has as long to find
        a node that serves; but longer than any election, or each of them would disconnect everybody."""
        return max(self.session_timeout_ms_min // 2, limits.LEADERLESS_MS_MIN)


# By their fields.
OPTIONS: Mapping[str, Option] = {each.name: each.metadata["option"] for each in fields(NodeConfig) if "option" in each.metadata}


_USUAL_PORTS = {"--peers": 2881, "--native": 2281, "--zk-tls": 2182, "--admin": 8080, "--metrics": 7000}


def parse_address(text: str, option: str, schemes: Collection[str] = addresses.NATIVE_SCHEMES) -> Address:
    """`host:port` as an Address.  Raises ConfigError."""
    try:
        return addresses.parse_address(text, schemes=schemes, usual_port=_USUAL_PORTS.get(option.partition(":")[0], 2181))
    except AddressError as error:
        raise ConfigError(f"{option}: {error}") from None


def parse_listen(
    text: str, option: str, *, is_consented: bool = False, schemes: Collection[str] = addresses.NATIVE_SCHEMES
) -> Address:
    """An address to listen on without encryption: loopback only, unless the operator consents.  Raises ConfigError."""
    address = parse_address(text, option, schemes)
    if not address.is_loopback and not is_consented:
        port = option.partition(":")[0].removeprefix("--")
        raise ConfigError(
            f"{option} {text!r}: only loopback addresses (127.0.0.0/8, ::1, localhost) are accepted here, because nothing on this "
            f"port is encrypted and whoever reaches it may do all that ACLs leave open. {CLEAR_PORTS[port]}. "
            f"A network that keeps strangers out: say so, for all such ports in one list, with --insecure-listen {port}"
        )
    return address


def parse_port(
    text: str, option: str, ports: Collection[str], schemes: Collection[str] = addresses.NATIVE_SCHEMES
) -> Address | None:
    """Where clients come in without encryption; `none` is nowhere.  ports: what may listen beyond loopback.  Raises ConfigError."""
    if text.strip().lower() == "none":
        return None
    return parse_listen(text, option, is_consented=option.removeprefix("--") in ports, schemes=schemes)


def parse_http_port(text: str, option: str, ports: Collection[str]) -> HttpPort | None:
    """`host:port`, or `https://host:port` inside TLS; `none` or nothing is nowhere.  ports: as for parse_port.

    Raises ConfigError."""
    if addresses.scheme_of(text) == "https":
        return HttpPort(parse_address(text, option, ("https",)), is_secure=True)
    address = parse_port(text or "none", option, ports, ("http", "https"))
    return HttpPort(address, is_secure=False) if address else None


def parse_http_path(text: str, option: str) -> str:
    """A path of its own, as `/commands`.  Raises ConfigError."""
    path = "/" + text.strip("/")
    if path in ("/", "/metrics", "/health") or not re.fullmatch(r"[\w./~-]+", path, re.ASCII):
        raise ConfigError(f"{option} {text!r}: expected a path that nothing else has, such as /commands")
    return path


def parse_clear_ports(text: str) -> frozenset[str]:
    """`zk,native,peers` or fewer as what may listen beyond loopback without encryption.  Raises ConfigError."""
    ports = {word.strip() for word in text.split(",") if word.strip()}
    if unknown := sorted(ports - CLEAR_PORTS.keys()):
        raise ConfigError(f"--insecure-listen: {unknown[0]!r} is none of {','.join(CLEAR_PORTS)} (none named: all of them)")
    return frozenset(ports)


def parse_peers(text: str, node_id: int, *, is_consented: bool = False) -> tuple[dict[int, Address], frozenset[int]]:
    """`1=host:port,2=host:port:observer,...` as addresses by node id, and who is an observer; "" is a standalone node.

    Raises ConfigError."""
    peers: dict[int, Address] = {}
    observers: set[int] = set()
    if not text.strip():
        return peers, frozenset()
    for word in text.strip().rstrip(", ").split(","):
        key, equals, where = (part.strip() for part in word.partition("="))
        if not equals or not (key.isascii() and key.isdigit()):
            raise ConfigError(f"--peers: {word.strip()!r} is not ID=HOST:PORT (whole list: 1=127.0.0.1:2881,2=127.0.0.1:2882,...)")
        peer_id = check_node_id(int(key), "--peers")
        if peer_id in peers:
            raise ConfigError(f"--peers: node {peer_id} is listed twice")
        place, _, role = where.rpartition(":")
        role = role.strip().lower()
        if role.isalpha() and ":" in place:
            if role not in ("observer", "participant"):
                raise ConfigError(f"--peers: node {peer_id}: {role!r} is neither observer nor participant")
            where = place
        if re.fullmatch(r"[^:]+:\d+:\d+", where):
            raise ConfigError(
                f"--peers: node {peer_id}: {where!r} has two ports, and there is none for elections here: one will do"
            )
        address = parse_listen(where, f"--peers: node {peer_id}", is_consented=is_consented)
        if address.folded in [each.folded for each in peers.values()]:
            raise ConfigError(f"--peers: {address} is listed twice")
        peers[peer_id] = address
        if role == "observer":
            observers.add(peer_id)
    if node_id not in peers:
        listed = ", ".join(str(peer) for peer in sorted(peers))
        raise ConfigError(f"--peers lists nodes {listed} but not this one; add {node_id}=HOST:PORT or correct --id {node_id}")
    if len(peers) == len(observers):
        raise ConfigError("--peers lists observers only; somebody must decide")
    if len(peers) - len(observers) > limits.PEERS_MAX:
        raise ConfigError(f"--peers lists {len(peers) - len(observers)} voters; at most {limits.PEERS_MAX} are allowed")
    if len(peers) > limits.MEMBERS_MAX:
        raise ConfigError(f"--peers lists {len(peers)} nodes; at most {limits.MEMBERS_MAX} are allowed")
    return peers, frozenset(observers)


def check_node_id(node_id: int, option: str) -> int:
    """A node id: 1 to 254, since it is the top byte of session ids and 255 marks TTL znodes.  Raises ConfigError."""
    if not 1 <= node_id <= 254:
        raise ConfigError(f"{option}: a node id must be from 1 to 254, not {node_id}")
    return node_id


def parse_cpus(text: str) -> tuple[int, ...]:
    """`0,2,4-6` as core numbers.  Raises ConfigError."""
    cpus: list[int] = []
    for word in text.split(","):
        low, dash, high = word.strip().partition("-")
        if not (low.isascii() and low.isdigit()) or (dash and not (high.isascii() and high.isdigit())):
            raise ConfigError(f"--cpus {text!r}: expected core numbers such as 0,1 or 0-3")
        span = range(int(low), int(high if dash else low) + 1)
        if not span or span[-1] > 4095:
            raise ConfigError(f"--cpus {text!r}: {word.strip()!r} is not a range of cores")
        cpus.extend(cpu for cpu in span if cpu not in cpus)
    return tuple(cpus)


def parse_log_levels(text: str) -> tuple[str, dict[str, str]]:
    """`info,links=debug` as Python's level for all, and for each area that has its own.  Raises ConfigError."""
    common, areas = "INFO", {}
    for word in filter(None, (word.strip() for word in text.split(","))):
        area, equals, level = word.rpartition("=")
        area = area.strip().removeprefix("fastzk.")
        level = level.strip().upper()
        if level not in LOG_LEVELS:
            raise ConfigError(f"--log-level {word!r}: a level is one of {', '.join(LOG_LEVELS).lower()}")
        if not equals:
            common = level
        elif area in LOG_AREAS:
            areas[area] = level
        else:
            raise ConfigError(f"--log-level {word!r}: an area is one of {', '.join(LOG_AREAS)}")
    return common, areas


def parse_words(text: str) -> frozenset[str]:
    """`srvr,stat,...` or `*` as the four-letter words that are answered; srvr always is, as in ZooKeeper.  Raises ConfigError."""
    words = {word.strip() for word in text.split(",") if word.strip()}
    if "*" in words:
        return defs.WORDS
    if unknown := sorted(words - defs.WORDS):
        raise ConfigError(f"--4lw-whitelist: {unknown[0]!r} is none of {','.join(sorted(defs.WORDS))} (or * for all)")
    return frozenset(words | {"srvr"})


def parse_demanded_schemes(text: str, *, has_users: bool, tls: TlsConfig | None) -> frozenset[str]:
    """`sasl,x509,digest` or fewer as what clients must have shown one of.  Raises ConfigError, also where nobody could show it."""
    there = {
        "digest": "",
        "sasl": "" if has_users else "--sasl-users FILE",
        "x509": "" if tls and tls.client_auth != "none" else "--zk-tls, with a --tls-client-auth other than none",
    }
    schemes = {word.strip() for word in text.split(",") if word.strip()}
    for scheme in sorted(schemes):
        if scheme not in there:
            raise ConfigError(f"--require-auth: {scheme!r} is none of {','.join(there)}")
        if there[scheme]:
            raise ConfigError(f"--require-auth {scheme}: needs {there[scheme]}; nobody could come in by it")
    return frozenset(schemes)


def parse_super_users(texts: Collection[str]) -> frozenset[str]:
    """`sasl:NAME` and `x509:NAME` as they are.  Raises ConfigError."""
    for text in texts:
        scheme, _, name = text.partition(":")
        if scheme not in ("sasl", "x509") or not name or not name.isprintable():
            raise ConfigError(f"--super-user {text!r}: expected sasl:NAME, or x509:SUBJECT as in x509:CN=admin,O=example")
    return frozenset(texts)


def check_tls(
    address: str,
    certificate: str,
    key: str,
    authorities: str,
    client_auth: str,
    key_password: str = "",
    refused: str = "",
    *,
    option: str = "--zk-tls",
    are_used: bool = False,
) -> TlsConfig | None:
    """What --zk-tls, or another option for a port inside TLS, and those beside it ask for.

    are_used: the files may be for something else.  Raises ConfigError."""
    if not address:
        given = {"cert": certificate, "key": key, "ca": authorities, "key-password-file": key_password, "crl": refused}
        if (stray := next(filter(given.get, given), "")) and not are_used:
            raise ConfigError(f"--tls-{stray}: is for --zk-tls HOST:PORT, --peers or --admin https://HOST:PORT, and none is given")
        return None
    if not certificate:
        raise ConfigError(
            f"{option} {address}: needs --tls-cert FILE (PEM), and --tls-key FILE unless the key stands in the same file"
        )
    if client_auth != "none" and not authorities:
        raise ConfigError(
            f"{option} {address}: needs --tls-ca FILE (PEM), whose authorities clients' certificates are checked with; "
            "--tls-client-auth none asks clients for no certificate"
        )
    where = parse_address(address, option, addresses.TLS_SCHEMES)
    return _tls(where, certificate, key, authorities, client_auth, key_password, refused)


def check_peer_tls(
    address: Address | None,
    certificate: str,
    key: str,
    authorities: str,
    key_password: str,
    refused: str,
    *,
    has_clients: bool,
    options: str = "--tls",
) -> TlsConfig | None:
    """What nodes speak with each other inside of, if certificates are given for it.

    address: this node's own among --peers.  has_clients: they may be for --zk-tls alone.  options: what those begin with that
    name the files.  Raises ConfigError."""
    if address is None or (has_clients and not authorities):
        return None
    given = {"cert": certificate, "ca": authorities}
    if not any((*given.values(), key, key_password, refused)):
        return None
    if missing := [name for name, value in given.items() if not value]:
        raise ConfigError(
            f"--peers: nodes speak inside TLS only with {options}-cert, {options}-key and {options}-ca; "
            f"{options}-{missing[0]} is not given"
        )
    return replace(_tls(address, certificate, key, authorities, "need", key_password, refused), options=options)


def _tls(address: Address, certificate: str, key: str, authorities: str, client_auth: str, *more: str) -> TlsConfig:
    believed, password, refused = (Path(path) if path else None for path in (authorities, *more))
    return TlsConfig(address, Path(certificate), Path(key or certificate), believed, client_auth, password, refused)
