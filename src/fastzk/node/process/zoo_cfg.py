"""ZooKeeper's zoo.cfg as options of fastzk-node: text in, options and remarks out.  What becomes of each key: zoo_keys.py.

The grammar is that of java.util.Properties, which ZooKeeper reads its file with: `key=value`, `key: value` or `key value`; lines
go on behind a backslash; the last one of a key counts.  Files are asked for through `read`; only load() opens them."""

import io
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path, PurePath
from typing import NamedTuple

from fastzk import defs
from fastzk.addresses import Address, AddressError, parse_address
from fastzk.config import DIGEST_ALGORITHMS, OPTIONS, ConfigError, check_node_id
from fastzk.limits import FRAME_BYTES_MAX, REQUEST_BYTES_MAX
from fastzk.node.process.zoo_data import left_by_fastzk, left_by_zookeeper, unused_log_disk
from fastzk.node.process.zoo_flags import JAVA_ENV, Setting, flags_of
from fastzk.node.process.zoo_keys import meant, row_of
from fastzk.node.process.zoo_result import Fate, Remark, ZooCfg
from fastzk.node.process.zoo_variables import are_given, number_of, settings_of_variables
from fastzk.node.security.secret_files import SUPER_DIGEST_VARIABLE, read_super_digest
from fastzk.storage.data_directory import DATA_NAME
from fastzk.text_files import text_of

# The bytes of a file; None when there is none.
Read = Callable[[str], bytes | None]

ANY_HOST = "0.0.0.0"
_ANY_HOSTS = (ANY_HOST, "::")
TICK_TIME_MS = 3000  # ZooKeeper's, where the file says nothing
SNAPSHOTS_KEPT_MIN = 3
ADMIN_PORT, METRICS_PORT = "8080", "7000"  # ZooKeeper's, too
AUDIT_NAME = "zookeeper_audit.log"
_PKCS12 = ("PKCS12", "P12", "PFX")
# How the options end that have what these settings say.
_STORES = {
    "keyStore.location": "cert",
    "trustStore.location": "ca",
    "keyStore.passwordPath": "key-password-file",
    "trustStore.passwordPath": "key-password-file",
}

_REQUESTS = "--max-request-bytes"
_NEAREST = {"--snapshots-kept": (SNAPSHOTS_KEPT_MIN, 10**18), _REQUESTS: (FRAME_BYTES_MAX, REQUEST_BYTES_MAX)}

_PAIR = re.compile(r"((?:\\.|[^\\=:\s])*)\s*[=:]?\s*(.*)", re.DOTALL)
_ESCAPE = re.compile(r"\\(u[0-9a-fA-F]{4}|.)", re.DOTALL)
_CONTROLS = {"t": "\t", "n": "\n", "r": "\r", "f": "\f"}
_PEER = re.compile(r"(\[[^\]]+\]|[^:\s]+):(\d+):(\d+)(?::\s*([A-Za-z]+)\s*)?")
_PROVIDERS = re.compile(r"org\.apache\.zookeeper\.server\.auth\.(SASL|X509|Digest|IP)AuthenticationProvider")
_OPTIONS = {option.name: option for option in OPTIONS.values()}


class Server(NamedTuple):
    """What a server line says."""

    where: str
    peer: Address
    is_observer: bool
    client: Address | None
    secure: Address | None


def load(path: str, node_id: int | None = None, data_dir: str = "", is_import: bool = False, is_check: bool = False) -> ZooCfg:
    """The same as read_zoo_cfg, of files.  data_dir: --data-dir, if it is given.  is_import, is_check: no node is to start now.

    Raises ConfigError."""
    found = read_zoo_cfg(path, _read, node_id, os.environ)
    if found.data_dir and not (data_dir or is_import):
        found.remarks += left_by_fastzk(found) + left_by_zookeeper(found, path, Fate.MISSING if is_check else Fate.REFUSED)
        found.remarks += unused_log_disk(found)
    return found


def _read(path: str) -> bytes | None:
    try:
        return Path(path).read_bytes()
    except FileNotFoundError:
        return None
    except (OSError, ValueError) as error:
        raise ConfigError(f"{path}: {getattr(error, 'strerror', None) or error}") from error


def settings_of(data: bytes, name: str) -> Iterator[Setting]:
    """The settings of a file, in its order.  Raises ConfigError for what is no text."""
    lines = enumerate(text_of(io.BytesIO(data), name).split("\n"), 1)
    for number, line in lines:
        if not line or line.startswith("!"):
            continue
        while (len(line) - len(line.rstrip("\\"))) % 2:
            line = line[:-1] + next(lines, (0, ""))[1]
        where = f"{name}, line {number}"
        found = _PAIR.fullmatch(line)
        assert found is not None, line
        if re.search(r"(?<!\\)(?:\\\\)*\\u(?![0-9a-fA-F]{4})", line):
            raise ConfigError(f"{where}: behind \\u stand four hexadecimal digits; a backslash itself is written \\\\")
        yield Setting(where, *(_ESCAPE.sub(_unescaped, part).strip() for part in found.groups()))


def _unescaped(found: re.Match[str]) -> str:
    what = found[1]
    return chr(int(what[1:], 16)) if len(what) > 1 else _CONTROLS.get(what, what)


def read_zoo_cfg(name: str, read: Read, node_id: int | None = None, environment: Mapping[str, str] | None = None) -> ZooCfg:
    """What a zoo.cfg, its dynamic file, its myid and the flags for Java ask for; or the variables of ZooKeeper's images, where
    there is no such file.  node_id: --id, if it is given.

    Raises ConfigError where nothing can be made of it; what must not be passed over is among the remarks."""
    environment = environment or {}
    path = str(PurePath(name).parent / JAVA_ENV)
    flags = flags_of(environment, text_of(io.BytesIO(read(path) or b""), path), path)
    data = read(name)
    if data is not None:
        return _Reader(name, read, None).result(chain(flags, settings_of(data, name)), node_id)
    if not are_given(environment):
        raise ConfigError(f"{name}: there is no such file")
    reader = _Reader("ZOO_ variables", read, number_of(environment))
    found = reader.result(chain(flags, settings_of_variables(environment)), node_id)
    found.remarks.insert(0, Remark(Fate.MISSING, f"{name}: there is no such file; the ZOO_ variables of the environment count"))
    return found


class _Reader:
    """One reading."""

    def __init__(self, name: str, read: Read, number: bytes | None) -> None:
        self._name = name
        self._read = read
        self._number = number  # what counts where there is no myid
        self._settings: dict[str, Setting] = {}
        self._found = ZooCfg()

    def result(self, settings: Iterable[Setting], node_id: int | None) -> ZooCfg:
        self._take(settings)
        self._take_dynamic()
        for setting in self._settings.values():
            self._judge(setting)
        servers = self._servers()
        own = self._own_id(servers, node_id)
        self._say_members(servers, own)
        self._say_ports(servers.get(own), f"server.{own}")
        self._say_security()
        self._say_http()
        if self._is_true("audit.enable"):
            self._say("--audit-log", str(PurePath(self._value("log.dir") or self._value("dataDir"), AUDIT_NAME)), "audit.enable")
        self._say_tls([prefix for prefix, is_used in (("ssl.", self._has_tls()), ("ssl.quorum.", self._has_peer_tls())) if is_used])
        self._say_defaults()
        return self._found

    def _remark(self, fate: Fate, where: str, text: str) -> None:
        self._found.remarks.append(Remark(fate, f"{where}: {text}"))

    def _refuse(self, setting: Setting, text: str) -> None:
        self._remark(Fate.REFUSED, setting.where, f"{setting.key}: {text}")

    def _say(self, option: str, value: str = "", *keys: str) -> None:
        """keys: settings that it comes from; the first one that is there counts."""
        self._found.words.append(f"{option}={value}" if value else option)
        if setting := next((self._settings[key] for key in keys if key in self._settings), None):
            self._found.origins[option.replace("--no-", "--", 1)] = f"{setting.where}: {setting.key}"

    def _value(self, key: str) -> str:
        return self._settings[key].value if key in self._settings else ""

    def _is_true(self, key: str, default: bool = False) -> bool:
        if key not in self._settings:
            return default
        try:
            return _truth(self._value(key))
        except ConfigError as error:
            self._refuse(self._settings[key], str(error))
            return default

    def _take(self, settings: Iterable[Setting]) -> None:
        """The last one of a key counts, and stands where it stands."""
        for setting in settings:
            former = self._settings.pop(setting.key, None)
            if former is not None and former.value != setting.value:
                self._remark(Fate.NEEDLESS, former.where, f"{setting.key}: is set anew in {setting.where}, which counts")
            self._settings[setting.key] = setting

    def _take_dynamic(self) -> None:
        """The members, from the file that dynamicConfigFile names."""
        dynamic = self._settings.get("dynamicConfigFile")
        if dynamic is None:
            return
        data = self._read(dynamic.value) if dynamic.value else None
        if data is None:
            raise ConfigError(f"{dynamic.where}: dynamicConfigFile: there is no file {dynamic.value!r}")
        members = re.compile(r"(server|group|weight)\.\d+")
        for setting in self._settings.values():
            if members.fullmatch(setting.key):
                self._refuse(setting, f"stands in {dynamic.value}, too, or should; remove it here")
        found = list(settings_of(data, dynamic.value))
        for setting in found:
            if not members.fullmatch(setting.key):
                self._refuse(setting, "only servers, groups and weights stand in a dynamic file")
        self._take(setting for setting in found if members.fullmatch(setting.key))

    def _judge(self, setting: Setting) -> None:
        """What the table says of a line; with an option's name there, the option, too."""
        row = row_of(setting.key)
        if row is None:
            near = meant(setting.key)
            advice = f"did you mean {near}?" if near else "it has no effect"
            self._remark(Fate.MISSING, setting.where, f"{setting.key}: no such setting; {advice}")
            return
        if lacking := self._lacking(setting.key):
            self._remark(Fate.NEEDLESS, setting.where, f"{setting.key}: {Fate.NEEDLESS}: {lacking}")
            return
        if setting.key.startswith("ssl.quorum.") and not self._is_true("sslQuorum"):
            self._remark(Fate.NEEDLESS, setting.where, f"{setting.key}: {Fate.NEEDLESS}: there is no sslQuorum=true")
            return
        if re.search(r"\s#", setting.value):
            text = "what stands behind # is a part of the value: a remark has a line of its own"
            self._remark(Fate.MISSING, setting.where, f"{setting.key}: {text}")
        is_idle = setting.value.lower() == row.idle
        if row.option and not self._follow(setting, row.option, is_idle):
            return
        if row.fate in (Fate.REFUSED, Fate.MISSING) and is_idle:
            self._remark(Fate.NEEDLESS, setting.where, f"{setting.key}: asks for nothing")
        else:
            self._remark(row.fate, setting.where, f"{setting.key}: {row.fate}: {row.text}")

    def _lacking(self, key: str) -> str:
        """What a setting belongs to, and is not there; empty where all is there."""
        if re.match(r"ssl\.(?!quorum\.)", key) and not self._has_tls():
            return "there is no secureClientPort"
        if key.startswith("admin.") and key != "admin.enableServer" and self._value("admin.enableServer").lower() != "true":
            return "admin.enableServer does not ask for it"
        if key.startswith("metricsProvider.") and key != "metricsProvider.className" and self._metrics_port()[1] is None:
            return "metricsProvider.className does not name Prometheus's"
        return ""

    def _has_tls(self) -> bool:
        servers = (setting.value for setting in self._settings.values() if setting.key.startswith("server."))
        is_inside = "secureClientPort" in self._settings or any(server.count(";") > 1 for server in servers)
        return is_inside or "https://" in (self._admin_scheme(), self._metrics_port()[0])

    def _has_peer_tls(self) -> bool:
        return self._is_true("sslQuorum") and any(word.startswith("--peers=") for word in self._found.words)

    def _admin_scheme(self) -> str:
        is_secure = all(self._value(f"admin.{key}").lower() == "true" for key in ("enableServer", "forceHttps"))
        return "https://" if is_secure else ""

    def _metrics_port(self) -> tuple[str, Setting | None]:
        """Scheme and port, if there is one."""
        if not self._value("metricsProvider.className").endswith(".PrometheusMetricsProvider"):
            return "", None
        plain, secure = (self._settings.get(f"metricsProvider.{name}") for name in ("httpPort", "httpsPort"))
        if secure and not plain:
            return "https://", secure
        return "", plain or Setting(self._name, "metricsProvider.httpPort", METRICS_PORT)

    def _follow(self, setting: Setting, name: str, is_idle: bool) -> bool:
        """An option that takes the value as it is; False when it does not."""
        option = _OPTIONS[name]
        value = setting.value
        try:
            if isinstance(option.default, bool):
                if _truth(value):
                    self._say(name, "", setting.key)
                elif option.default:
                    self._say(f"--no-{name.removeprefix('--')}", "", setting.key)
            elif isinstance(option.default, str):
                self._say(name, _one_of(value, option.choices), setting.key)
            else:
                number = _number(value, name)
                if not is_idle:
                    option.taken(number)
                    self._say(name, str(number), setting.key)
        except ConfigError as error:
            self._refuse(setting, str(error))
            return False
        return True

    def _servers(self) -> dict[int, Server]:
        """The server lines that can be read, by id."""
        found: dict[int, Server] = {}
        for setting in self._settings.values():
            if not setting.key.startswith("server."):
                continue
            try:
                number = setting.key.removeprefix("server.")
                if not re.fullmatch("[0-9]{1,9}", number):
                    raise ConfigError(f"{number!r} is not a node's number")
                found[check_node_id(int(number), "its number")] = _server(setting)
            except (AddressError, ConfigError) as error:
                self._refuse(setting, str(error))
        return found

    def _own_id(self, servers: dict[int, Server], node_id: int | None) -> int:
        """This node's id: as the command line, myid or the only server line says."""
        path = str(PurePath(self._value("dataDir")) / "myid")
        if node_id is not None:
            return node_id
        if not self._value("dataDir"):
            self._remark(Fate.REFUSED, self._name, "dataDir is not set: the directory of the node's data, and of myid")
            return 0
        data = self._read(path)
        if data is None:
            data = self._number
        if data is None:
            if len(servers) <= 1:
                return next(iter(servers), 1)
            listed = ", ".join(map(str, sorted(servers)))
            self._remark(Fate.REFUSED, path, f"is missing; it holds this node's number, one of {listed}. Or give --id N")
            return 0
        text = text_of(io.BytesIO(data), path).split("\n")[0]
        if not re.fullmatch("[0-9]{1,9}", text):
            self._remark(Fate.REFUSED, path, f"holds {text[:40]!r} where this node's number should be")
            return 0
        if servers and int(text) not in servers:
            self._remark(Fate.REFUSED, path, f"says {text}, and there is no line server.{text}")
        return int(text)

    def _say_members(self, servers: dict[int, Server], own: int) -> None:
        if own:
            self._say("--id", str(own), "dataDir")
        if directory := self._value("dataDir"):
            self._found.data_dir = str(PurePath(directory) / DATA_NAME)
            self._found.log_dir = self._value("dataLogDir")
            self._say("--data-dir", self._found.data_dir, "dataDir")
            if re.match(r"[A-Za-z]:[\\/]", directory):
                text = f"dataDir: {directory} is a path of Windows, so it lies below the current directory: set another"
                self._remark(Fate.MISSING, self._settings["dataDir"].where, text)
        may_stand_alone = self._is_true("standaloneEnabled", default=True)
        if len(servers) > 1 or (servers and not may_stand_alone):
            peers = (f"{number}={each.peer}{':observer' if each.is_observer else ''}" for number, each in servers.items())
            self._say("--peers", ",".join(peers), *(f"server.{number}" for number in servers))
            for number, each in servers.items():
                if each.peer.host in _ANY_HOSTS:
                    text = f"server.{number}: {each.peer.host} tells the others nothing; write the name that they know this node by"
                    self._remark(Fate.REFUSED, each.where, text)
            if (server := servers.get(own)) and server.client:
                host = server.peer.host if server.client.host in _ANY_HOSTS else server.client.host
                self._say("--client-address", str(Address(host, server.client.port)), f"server.{own}")

    def _say_ports(self, server: Server | None, key: str) -> None:
        """Where clients come in: as clientPort says, or the server line, which has this key, or both if they agree."""
        zk = self._port("clientPort", server.client if server else None)
        secure = self._port("secureClientPort", server.secure if server else None)
        self._say("--zk", str(zk) if zk else "none", "clientPort", key if zk else "")
        self._say("--native", "none")
        self._found.clear_ports = frozenset(("zk", "peers", "admin", "metrics"))
        if (zk and not zk.is_loopback) or (server and not server.peer.is_loopback):
            text = "ports that it names are open to other machines without encryption, as ZooKeeper's are: keep strangers out"
            self._remark(Fate.MISSING, self._name, text)
        if secure:
            self._say("--zk-tls", str(secure), "secureClientPort", key)
        if self._has_peer_tls() and not self._is_true("portUnification"):
            self._found.clear_ports -= {"peers"}

    def _port(self, key: str, said: Address | None) -> Address | None:
        """The listener of a key and its address, which a server line may say, too."""
        port, host = self._settings.get(key), self._value(f"{key}Address")
        if port is None:
            return said
        address = self._address(port, host)
        if address is None:
            return None
        if said and (said.port != address.port or (host and said.host not in (*_ANY_HOSTS, address.host))):
            self._refuse(port, f"{address} here, and {said} in this node's server line; one of them must go")
        return said if said and not host else address

    def _address(self, port: Setting, host: str) -> Address | None:
        """Where a port listens: at all addresses where no host is said."""
        try:
            return parse_address(
                f"[{host}]:{port.value}" if host.count(":") > 1 and host[0] != "[" else f"{host or ANY_HOST}:{port.value}"
            )
        except AddressError as error:
            self._refuse(port, str(error))
            return None

    def _say_http(self) -> None:
        """The AdminServer, and the port for Prometheus."""
        if self._is_true("admin.enableServer"):
            port = self._settings.get("admin.serverPort") or Setting(self._name, "admin.serverPort", ADMIN_PORT)
            if address := self._address(port, self._value("admin.serverAddress")):
                self._say("--admin", f"{self._admin_scheme()}{address}", "admin.serverPort", "admin.enableServer")
        if path := self._value("admin.commandURL"):
            self._say("--admin-commands", path, "admin.commandURL")
        if not self._is_true("admin.snapshot.enabled", default=True):
            self._say("--no-admin-snapshot", "", "admin.snapshot.enabled")
        scheme, metrics = self._metrics_port()
        if metrics and (address := self._address(metrics, self._value("metricsProvider.httpHost"))):
            self._say("--metrics", f"{scheme}{address}", metrics.key, "metricsProvider.className")

    def _say_tls(self, prefixes: Sequence[str]) -> None:
        """The files of clients, and those of nodes."""
        for prefix in prefixes:
            option = "--tls" if prefix == "ssl." else "--tls-peer"
            said: dict[str, Setting] = {}
            for name, end in _STORES.items():
                setting = self._settings.get(f"{prefix}{name}")
                if setting is None or not setting.value:  # ZooKeeper, too, takes an empty one for none
                    continue
                store = f"{prefix}{name.partition('.')[0]}"
                kind = self._kind(store)
                former = said.setdefault(end, setting)
                if name.endswith("location") and kind not in ("PEM", *_PKCS12):
                    self._refuse(setting, self._why_unread(store, kind, setting.value))
                elif former is setting and (name != "trustStore.passwordPath" or kind in _PKCS12):
                    self._say(f"{option}-{end}", setting.value, setting.key)
                elif former.value != setting.value and kind in _PKCS12:
                    self._refuse(setting, f"is another file than {former.key}, and both stores are opened by one password")
            if prefix == "ssl.quorum." and not {"cert", "ca"} <= said.keys():
                self._refuse(self._settings["sslQuorum"], "needs ssl.quorum.keyStore.location and ssl.quorum.trustStore.location")
        if "ssl." in prefixes and (asked := self._settings.get("ssl.clientAuth")) is not None:
            try:
                self._say("--tls-client-auth", _one_of(asked.value.lower(), ("none", "want", "need")), asked.key)
            except ConfigError as error:
                self._refuse(asked, str(error))

    def _why_unread(self, store: str, kind: str, path: str) -> str:
        if not self._value(f"{store}.type") and kind not in ("JKS", "BCFKS"):
            return f"has a name that does not tell its type: add {store}.type=PEM, or PKCS12 if it is that"
        how = f"`keytool -importkeystore -srckeystore {path} -destkeystore {path}.p12 -deststoretype PKCS12` makes that"
        return f"is {kind}, and must be PEM or PKCS12: {how}"

    def _kind(self, store: str) -> str:
        """The type of a store, as it is said or as the file's name ends."""
        return self._value(f"{store}.type").upper() or PurePath(self._value(f"{store}.location")).suffix.lstrip(".").upper()

    def _say_security(self) -> None:
        """Who may come in, and who may do everything."""
        for setting in self._settings.values():
            if setting.key.startswith("authProvider.") and not _PROVIDERS.fullmatch(setting.value):
                self._refuse(setting, f"{setting.value} cannot be loaded, and who came in by it could not")
        key = "sessionRequireClientSASLAuth"
        schemes = ["sasl"] if self._is_true(key) else []
        if self._is_true("enforce.auth.enabled"):
            if not self._value("enforce.auth.schemes"):
                self._refuse(self._settings["enforce.auth.enabled"], "needs enforce.auth.schemes")
            key = "enforce.auth.schemes"
            schemes += filter(None, map(str.strip, self._value("enforce.auth.schemes").split(",")))
        if schemes:
            self._say("--require-auth", ",".join(dict.fromkeys(schemes)), key)
        for key, scheme in (("superUser", "sasl"), ("X509AuthenticationProvider.superUser", "x509")):
            if name := self._value(key):
                self._say("--super-user", f"{scheme}:{name}", key)
        algorithm = self._value("DigestAuthenticationProvider.digestAlg") or DIGEST_ALGORITHMS[0]
        if (digest := self._settings.get("DigestAuthenticationProvider.superDigest")) and algorithm in DIGEST_ALGORITHMS:
            try:
                self._found.super_digest = read_super_digest("", {SUPER_DIGEST_VARIABLE: digest.value}, algorithm)
            except ConfigError as error:
                self._refuse(digest, str(error).partition(": ")[2])

    def _say_defaults(self) -> None:
        """What clients would notice: ZooKeeper's defaults, where they differ from ours, and the words."""
        if "tickTime" not in self._settings:
            self._say("--tick-time", str(TICK_TIME_MS))
        for key, option in (("reconfigEnabled", "--no-reconfig"), ("localSessionsUpgradingEnabled", "--no-session-upgrade")):
            if key not in self._settings:
                self._say(option)
        words = [word.strip() for word in self._value("4lw.commands.whitelist").split(",") if word.strip()]
        for word in words:
            if word != "*" and word not in defs.WORDS:
                where = self._settings["4lw.commands.whitelist"].where
                self._remark(Fate.MISSING, where, f"4lw.commands.whitelist: there is no word {word!r}")
        known = ",".join(word for word in words if word == "*" or word in defs.WORDS)
        self._say("--4lw-whitelist", known or "srvr", "4lw.commands.whitelist")


def _server(setting: Setting) -> Server:
    """`host:port:port[:role][|...][;client[;secure]]`.  Raises AddressError or ConfigError."""
    peers, *clients = setting.value.split(";")
    found = _PEER.fullmatch(peers.split("|")[0].strip())
    if found is None or len(clients) > 2:
        raise ConfigError(f"{setting.value!r} is not HOST:PORT:PORT, as in zk1.example:2888:3888:participant;2181")
    role = (found[4] or "participant").lower()
    if role not in ("participant", "observer"):
        raise ConfigError(f"{role!r} is neither participant nor observer")
    client, secure = (_client(text.strip()) for text in (*clients, "", "")[:2])
    return Server(setting.where, parse_address(f"{found[1]}:{found[2]}"), role == "observer", client, secure)


def _client(text: str) -> Address | None:
    """`2181` or `host:2181`; None for nothing."""
    return parse_address(text if ":" in text else f"{ANY_HOST}:{text}") if text else None


def _number(value: str, name: str) -> int:
    """The nearest one that an option takes, where ZooKeeper takes more.  Raises ConfigError."""
    if name == _REQUESTS and re.fullmatch("0x[0-9a-fA-F]{1,8}", value):  # as Java reads its flags
        value = str(int(value, 16))
    if not re.fullmatch(r"[+-]?[0-9]{1,18}", value):
        raise ConfigError(f"{value!r} is not a number; nothing else may stand in its line, a remark neither")
    least, most = _NEAREST.get(name, (int(value), int(value)))
    return min(max(int(value), least), most)


def _truth(value: str) -> bool:
    return _one_of(value.lower(), ("true", "false")) == "true"


def _one_of(value: str, choices: Sequence[str]) -> str:
    """The value.  Raises ConfigError where it is none of them."""
    if value not in choices:
        raise ConfigError(f"{value!r} is none of {', '.join(choices)}")
    return value
