"""The command `fastzk-node`: words to a configuration, and into the supervisor."""

import argparse
import functools
import gc
import logging
import os
import shlex
import signal
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, NoReturn
lazy import difflib

from fastzk import defs, limits
from fastzk.addresses import TLS_SCHEMES, ZOOKEEPER_SCHEMES
from fastzk.config import (
    CLEAR_PORTS,
    HTTP,
    OPTIONS,
    SECURITY,
    SESSIONS,
    Address,
    ConfigError,
    NodeConfig,
    Option,
    TlsConfig,
    check_node_id,
    check_peer_tls,
    check_tls,
    parse_address,
    parse_clear_ports,
    parse_cpus,
    parse_demanded_schemes,
    parse_http_path,
    parse_http_port,
    parse_log_levels,
    parse_peers,
    parse_port,
    parse_super_users,
    parse_words,
)
from fastzk.node.process import log
from fastzk.node.process.cores import quota
from fastzk.node.process.restart import VARIABLE
from fastzk.node.process.restrictions import say_restriction
from fastzk.node.process.settings import settings_of, write_settings
from fastzk.node.process.supervisor import Supervisor, check_tls_files
from fastzk.node.process.zoo_result import Fate, ZooCfg
from fastzk.node.security.secret_files import SUPER_DIGEST_VARIABLE, SecretFile, read_super_digest, read_super_digests, read_users
from fastzk.storage.data_directory import LOG_NAME, SNAPSHOTS_NAME, IdentityError
from fastzk.storage.mounts import durability_warnings
from fastzk.version import VERSION
lazy from fastzk.node.process.recover import main as recover
lazy from fastzk.node.process.zoo_cfg import load

logger = logging.getLogger("fastzk.node")

_EPILOG = """\
A three-node ensemble on one machine (each command in its own terminal):
  PEERS=1=127.0.0.1:2881,2=127.0.0.1:2882,3=127.0.0.1:2883
  fastzk-node --id 1 --peers $PEERS --zk 127.0.0.1:2181 --native 127.0.0.1:2281 --data-dir data/1
  fastzk-node --id 2 --peers $PEERS --zk 127.0.0.1:2182 --native 127.0.0.1:2282 --data-dir data/2
  fastzk-node --id 3 --peers $PEERS --zk 127.0.0.1:2183 --native 127.0.0.1:2283 --data-dir data/3

Exit status: 0 ended by SIGTERM, SIGINT or SIGHUP; 1 a failure, told on stderr; 2 a mistake in the options or the data directory.
"""


def parse_arguments(arguments: Sequence[str], *, is_import: bool = False) -> NodeConfig:
    """The configuration that the options ask for.  is_import: it may name a place where only ZooKeeper has data.

    Raises ConfigError; argparse itself exits with status 2."""
    return _configuration(*_with_file(_parser(), _named(arguments), is_import))


def zookeeper_log_dir(arguments: Sequence[str], data_dir: str) -> str | None:
    """Where ZooKeeper keeps the log that belongs to its dataDir, if the zoo.cfg among the options is of that one and says so.

    A copy of another server's files has its log elsewhere.  Raises ConfigError."""
    zoo = _with_file(_parser(), _named(arguments), is_import=True)[1]
    is_its_own = bool(zoo.log_dir) and Path(zoo.data_dir).parent.resolve() == Path(data_dir).resolve()
    return zoo.log_dir if is_its_own else None


def _named(arguments: Sequence[str]) -> Sequence[str]:
    """A file may stand first without its option."""
    return ["--config", *arguments] if arguments and not arguments[0].startswith("-") else arguments


def _with_file(
    parser: argparse.ArgumentParser, arguments: Sequence[str], is_import: bool = False
) -> tuple[argparse.Namespace, ZooCfg]:
    """The options as given, or else as the zoo.cfg that they name has them; and what that comes to.  Raises ConfigError."""
    given = parser.parse_args(arguments, argparse.Namespace(id=None))  # without its default: myid counts where --id is not given
    path = given.check or given.config
    zoo = ZooCfg()
    if path:
        zoo = load(path, given.id, given.data_dir, is_import, is_check=bool(given.check))
    return parser.parse_args([*zoo.words, *arguments]), zoo


def _configuration(options: argparse.Namespace, zoo: ZooCfg) -> NodeConfig:
    """What the options ask for.  Raises ConfigError."""
    zoo.check()
    node_id = check_node_id(options.id, "--id")
    parse_log_levels(options.log_level)
    cpus, workers = _processors(options)
    if not options.data_dir.isprintable():
        raise ConfigError(f"--data-dir {options.data_dir!a}: the path must be valid UTF-8 without control characters")
    clear = parse_clear_ports(options.insecure_listen) | zoo.clear_ports
    zk = parse_port(options.zk, "--zk", clear, ZOOKEEPER_SCHEMES)
    native = parse_port(options.native, "--native", clear)
    admin = parse_http_port(options.admin, "--admin", clear)
    metrics = parse_http_port(options.metrics, "--metrics", clear)
    secure = {f"--{name}": str(port.address) for name, port in (("admin", admin), ("metrics", metrics)) if port and port.is_secure}
    files = (options.tls_cert, options.tls_key, options.tls_ca)
    secrets = (options.tls_key_password_file, options.tls_crl)
    has_all = bool((options.tls_cert and options.tls_ca) or (options.tls_peer_cert and options.tls_peer_ca))
    peers, observers = parse_peers(options.peers, node_id, is_consented=has_all or "peers" in clear)
    tls = check_tls(options.zk_tls, *files, options.tls_client_auth, *secrets, are_used=bool(peers or secure))
    peer_tls, is_peer_tls_needed = _peer_tls(options, peers.get(node_id), has_clients=tls is not None or bool(secure))
    if not (zk or native or tls):
        raise ConfigError(
            "--zk none --native none: no client could reach this node; leave one of them, or give it --zk-tls "
            "(in zoo.cfg: clientPort, or secureClientPort)"
        )
    listeners = {"--zk": zk, "--native": native, "--peers": peers.get(node_id), "--zk-tls": tls.address if tls else None}
    _check_listeners({**listeners, "--admin": admin and admin.address, "--metrics": metrics and metrics.address})
    config = NodeConfig(
        node_id=node_id,
        peers=peers,
        zk=zk,
        native=native,
        data_dir=Path(options.data_dir or f"data/{node_id}"),
        outside_data_dir=tuple(Path(zoo.data_dir).parent / name for name in (".", "myid") if zoo.data_dir),
        workers=workers,
        cpus=cpus,
        is_pinned=options.cpus != "any",
        words=defs.WORDS_OFFERED if options.words is None else parse_words(options.words),
        super_digest=_super_digest(options.super_digest_file, options.digest_algorithm, zoo.super_digest),
        demanded_schemes=parse_demanded_schemes(options.require_auth, has_users=bool(options.sasl_users), tls=tls),
        super_users=parse_super_users(options.super_user or ()),
        sasl_users=SecretFile(options.sasl_users, read_users) if options.sasl_users else {},
        tls=tls,
        peer_tls=peer_tls,
        is_peer_tls_needed=is_peer_tls_needed and "peers" not in clear,
        observers=observers,
        client_address=parse_address(options.client_address, "--client-address", {*ZOOKEEPER_SCHEMES, *TLS_SCHEMES})
        if options.client_address
        else None,
        admin=admin,
        metrics=metrics,
        admin_commands=parse_http_path(options.admin_commands, "--admin-commands"),
        gives_backups=options.admin_snapshot,
        http_tls=next(
            (check_tls(address, *files, options.tls_client_auth, *secrets, option=option) for option, address in secure.items()),
            None,
        ),
        **{name: option.taken(getattr(options, name)) for name, option in OPTIONS.items() if hasattr(options, name)},
    )
    if 0 < config.session_timeout_ms_max_asked < config.session_timeout_ms_min:
        raise ConfigError(
            f"--max-session-timeout {config.session_timeout_ms_max_asked}: is below the smallest session timeout, "
            f"{config.session_timeout_ms_min}"
        )
    return config


def _peer_tls(options: argparse.Namespace, address: Address | None, *, has_clients: bool) -> tuple[TlsConfig | None, bool]:
    """What nodes speak with each other inside of, and whether all must.  has_clients: there are other ports inside TLS.

    Raises ConfigError."""
    own = (options.tls_peer_cert, options.tls_peer_key, options.tls_peer_ca, options.tls_peer_key_password_file)
    if any(own):
        if address is None:
            raise ConfigError("--tls-peer-cert and those beside it: are for --peers, and none are given")
        return check_peer_tls(address, *own, options.tls_crl, has_clients=False, options="--tls-peer"), True
    files = (options.tls_cert, options.tls_key, options.tls_ca, options.tls_key_password_file, options.tls_crl)
    found = check_peer_tls(address, *files, has_clients=has_clients)
    # Beside those ports the files may be for clients alone, and other nodes on loopback speak in the clear.
    return found, found is None or not (has_clients and found.address.is_loopback)


def _processors(options: argparse.Namespace) -> tuple[tuple[int, ...], int]:
    """The cores that --cpus names, and how many workers there are to be.  Raises ConfigError."""
    allowed = sorted(os.sched_getaffinity(0))
    cpus = parse_cpus(options.cpus) if options.cpus and options.cpus != "any" else ()
    missing = [cpu for cpu in cpus if cpu not in allowed]
    if missing and VARIABLE not in os.environ:  # a node that starts itself anew goes on with those that are left to it
        raise ConfigError(f"--cpus {options.cpus!r}: core {missing[0]} is not among those this process may use ({_spans(allowed)})")
    workers = max(1, min((len(cpus) or int(min(len(allowed), quota()))) - 1, 8)) if options.workers is None else options.workers
    if not 1 <= workers <= limits.WORKERS_MAX:
        raise ConfigError(f"--workers {workers}: must be from 1 to {limits.WORKERS_MAX}")
    return cpus, workers


def _super_digest(path: str, algorithm: str, configured: str) -> str | SecretFile:
    """The operator's, from a file that is followed, or from the environment, which stays as it is, or from zoo.cfg."""
    if path:
        return SecretFile(path, functools.partial(read_super_digests, algorithm=algorithm))
    return read_super_digest("", os.environ, algorithm) or configured


def _check_listeners(listeners: Mapping[str, Address | None]) -> None:
    """Raises ConfigError when two listeners of this node have one address."""
    seen: list[Address] = []
    for option, address in listeners.items():
        if address is None:
            continue
        if address.folded in seen:
            raise ConfigError(f"{option} {address}: the same address is given to two listeners")
        seen.append(address.folded)


class _Parser(argparse.ArgumentParser):
    """Tells of a mistake in one line, and what may have been meant."""

    def format_help(self, formatter: argparse.HelpFormatter | None = None) -> str:
        self.formatter_class = argparse.RawDescriptionHelpFormatter  # as wide as the terminal
        return super().format_help(formatter)

    def parse_args(self, args: Any = None, namespace: Any = None) -> Any:
        options, unknown = self.parse_known_args(args, namespace)
        if unknown and unknown[0].endswith((".cfg", ".properties")) and not unknown[0].startswith("-"):
            self.error(f"{unknown[0]}: a file of settings stands first, or behind --config")
        if unknown:
            near = difflib.get_close_matches(unknown[0].partition("=")[0], self._option_string_actions, 1)
            self.error(f"there is no option {unknown[0]}" + (f"; did you mean {near[0]}?" if near else ""))
        return options

    def error(self, message: str) -> NoReturn:
        self.exit(2, f"{self.prog}: error: {message} (--help lists all options)\n")


def _parser() -> argparse.ArgumentParser:
    """The options, as `--help` tells them."""
    parser = _Parser(
        prog="fastzk-node",
        description="One node of a fastzk ensemble: ZooKeeper's data model and guarantees.",
        epilog=_EPILOG,
        # Each option makes one; without a width it would import shutil and three compressors, which the engine would keep.
        formatter_class=functools.partial(argparse.HelpFormatter, width=80),
    )
    option = parser.add_argument
    _add_file_options(parser)
    option("--id", type=int, default=1, metavar="N", help="this node's number, 1 to 254 (default 1)")
    option(
        "--peers",
        default="",
        metavar="ID=HOST:PORT[:observer],...",
        help="every node's ensemble address, this one's included; without it the node stands alone. Counts at the first use of a "
        "data directory: later on members change by reconfig",
    )
    option(
        "--zk",
        default="127.0.0.1:2181",
        metavar="HOST:PORT",
        help="where ZooKeeper's protocol is served (default %(default)s); none: nowhere but at --zk-tls",
    )
    option(
        "--native",
        default="127.0.0.1:2281",
        metavar="HOST:PORT",
        help="where ZeroMQ clients are served (default %(default)s); none: nowhere but at --zk-tls",
    )
    option(
        "--client-address",
        default="",
        metavar="HOST:PORT",
        help="where clients of ZooKeeper's protocol are to go, as /zookeeper/config tells them. Curator's go there and nowhere "
        "else, so it must be right for all, TLS included, and be given to every node (default: nothing is told, and clients keep "
        "to their own list)",
    )
    option("--data-dir", default="", metavar="DIR", help="where log and votes are kept (default data/ID)")
    option(
        "--workers",
        type=int,
        metavar="N",
        help="processes that serve clients (default: one for each core but the engine's, at most 8)",
    )
    option(
        "--cpus",
        default="",
        metavar="0,1,...",
        help="cores to run on, the engine's first (default: all that are allowed); `any`: the kernel chooses, "
        "which is better where several nodes share a machine",
    )
    groups: dict[str, argparse._ActionsContainer] = {"": parser}
    for field, each in OPTIONS.items():
        if each.group not in groups:
            groups[each.group] = parser.add_argument_group(each.group)
        _add_field(groups[each.group], field, each)
    groups[SESSIONS].add_argument(
        "--4lw-whitelist",
        dest="words",
        metavar="WORD,...",
        help="four-letter words that are answered; * for all (default: " + ",".join(sorted(defs.WORDS_OFFERED)) + ")",
    )
    _add_security_options(groups[SECURITY])
    _add_peer_tls_options(groups[SECURITY])
    _add_http_options(parser.add_argument_group(HTTP))
    option("--version", action="version", version=f"fastzk-node {VERSION}")
    return parser


def _add_file_options(group: argparse._ActionsContainer) -> None:
    option = group.add_argument
    option(
        "--config",
        default="",
        metavar="FILE",
        help="a zoo.cfg of ZooKeeper's, whose settings count where no option here says otherwise; also as the first word alone",
    )
    option("--check", default="", metavar="FILE", help="say what becomes of each line of a zoo.cfg, and end")


def _add_field(group: argparse._ActionsContainer, field: str, option: Option) -> None:
    """An option that config.py says everything of."""
    add = functools.partial(group.add_argument, option.name, dest=field, help=option.help)
    if isinstance(option.default, bool):
        add(default=option.default, action=argparse.BooleanOptionalAction if option.default else "store_true")
    elif isinstance(option.default, str):
        add(default=option.default, choices=option.choices or None, metavar=None if option.choices else option.unit or "TEXT")
    else:
        default = option.default // option.size
        metavar = {"milliseconds": "MS", "MiB": "MIB"}.get(option.unit, "N")
        # Where the default is none of the values, it means that nothing was asked for.
        add(default=default if default >= option.least else argparse.SUPPRESS, type=_number(option.unit), metavar=metavar)


def _number(unit: str) -> Callable[[str], int]:
    """Reads what an option is given that counts in this unit."""

    def read(text: str) -> int:
        try:
            return int(text)
        except ValueError:
            asked = f"a whole number of {unit}, without the unit" if unit else "a whole number"
            raise argparse.ArgumentTypeError(f"{text!r}: must be {asked}") from None

    return read


def _add_security_options(group: argparse._ActionsContainer) -> None:
    option = group.add_argument
    option("--zk-tls", default="", metavar="HOST:PORT", help="where clients of both protocols are served inside TLS")
    option(
        "--tls-cert",
        default="",
        metavar="FILE",
        help="certificate and chain of this node, PEM: for --zk-tls, and for the other nodes, who speak inside TLS where this, "
        "--tls-key and --tls-ca are given; all these files are read anew when they change",
    )
    option("--tls-key", default="", metavar="FILE", help="its key, PEM (default: stands in --tls-cert)")
    option("--tls-key-password-file", default="", metavar="FILE", help="holds the password of --tls-key, if it has one")
    option(
        "--tls-ca",
        default="",
        metavar="FILE",
        help="authorities that certificates of clients and other nodes are checked with, PEM",
    )
    option(
        "--tls-crl",
        default="",
        metavar="FILE",
        help="certificates that are refused all the same: an authority's list (CRL), or lines as `openssl x509 -noout -serial` "
        "prints them",
    )
    option(
        "--tls-client-auth",
        default="need",
        choices=["none", "want", "need"],
        help="whether clients must show a certificate; its name becomes the identity x509:NAME (default %(default)s)",
    )
    option(
        "--super-digest-file",
        default="",
        metavar="FILE",
        help=f"holds USER:BASE64(HASH(USER:PASSWORD)) of the client that may do everything, with the hash of --digest-alg; "
        f"read anew when it changes; or in {SUPER_DIGEST_VARIABLE}",
    )
    option(
        "--super-user",
        action="append",
        metavar="SCHEME:NAME",
        help="who may do everything, too: x509:SUBJECT of a client's certificate, or sasl:USER; may be given several times",
    )
    option(
        "--sasl-users",
        default="",
        metavar="FILE",
        help="USER:PASSWORD lines for SASL DIGEST-MD5; readable by its owner only, and read anew when it changes",
    )
    option(
        "--require-auth",
        default="",
        metavar="SCHEME,...",
        help="answer only clients that have shown who they are by one of these of sasl, x509 and digest (default: all clients)",
    )
    option(
        "--insecure-listen",
        nargs="?",
        default="",
        const=",".join(CLEAR_PORTS),
        metavar="PORT,...",
        help=f"let these of {', '.join(CLEAR_PORTS)} listen beyond loopback, where they are neither encrypted nor authenticated "
        "(without a list: all of them)",
    )


def _add_peer_tls_options(group: argparse._ActionsContainer) -> None:
    option = group.add_argument
    option(
        "--tls-peer-cert",
        default="",
        metavar="FILE",
        help="for the other nodes alone, where clients are shown another certificate; with the three below in place of --tls-cert, "
        "--tls-key, --tls-key-password-file and --tls-ca",
    )
    option("--tls-peer-key", default="", metavar="FILE", help="its key (default: stands in --tls-peer-cert)")
    option("--tls-peer-key-password-file", default="", metavar="FILE", help="holds the password of --tls-peer-key, if it has one")
    option("--tls-peer-ca", default="", metavar="FILE", help="authorities that other nodes' certificates are checked with")


def _add_http_options(group: argparse._ActionsContainer) -> None:
    option = group.add_argument
    option(
        "--admin",
        default="",
        metavar="HOST:PORT",
        help="where HTTP is spoken: /metrics for Prometheus, /health/live and /health/ready for probes, and the /commands of "
        "ZooKeeper's AdminServer; https://HOST:PORT: inside TLS, with the --tls- files (default: nowhere)",
    )
    option(
        "--admin-commands",
        default="/commands",
        metavar="PATH",
        help="where on --admin the commands of ZooKeeper's AdminServer are (default %(default)s)",
    )
    option(
        "--admin-snapshot",
        action=argparse.BooleanOptionalAction,
        default=True,
        help="who may do everything gets a backup there, by the command `snapshot` (default: yes)",
    )
    option("--metrics", default="", metavar="HOST:PORT", help="a port for /metrics alone, written as for --admin (default: none)")


def _spans(cpus: Sequence[int]) -> str:
    return ",".join(map(str, cpus)) if len(cpus) <= 8 else f"{cpus[0]}-{cpus[-1]}"


def check(arguments: Sequence[str]) -> None:
    """Says what becomes of each line of the zoo.cfg that they name.  Raises ConfigError when no node would start so."""
    _tell(*_with_file(_parser(), arguments))


def _tell(options: argparse.Namespace, zoo: ZooCfg) -> None:
    """What keeps a node from starting comes last, where people look."""
    remarks = sorted(zoo.remarks, key=lambda remark: remark.fate is Fate.REFUSED)
    _say(f"As options: {shlex.join(zoo.words)}", *(remark.text for remark in remarks))
    config = _configuration(options, zoo)
    _say(*_disk_warnings(config))
    check_tls_files(config)


def _say(*lines: str) -> None:
    encoding = sys.stdout.encoding  # which may lack letters of the file
    for line in lines:
        print(line.encode(encoding, "backslashreplace").decode(encoding), flush=True)


def _disk_warnings(config: NodeConfig) -> list[str]:
    return durability_warnings(config.data_dir, config.data_dir / LOG_NAME, config.data_dir / SNAPSHOTS_NAME)


def main() -> int:
    """Runs a node until it is told to end.  Gives the exit status."""
    if_interrupted = 128 + signal.SIGINT  # a check is not passed then, and a recovery not done
    try:
        if sys.argv[1:2] == ["recover"]:
            return recover(sys.argv[2:])
        parser, arguments = _parser(), _named(sys.argv[1:])
        options, zoo = _with_file(parser, arguments)
        if options.check:
            _tell(options, zoo)
            return 0
        if_interrupted = 0
        config = _configuration(options, zoo)
        log.set_up(config.log_format, config.log_level)
        for remark in zoo.remarks:
            if remark.fate is not Fate.FOLLOWED:
                logger.log(logging.WARNING if remark.fate is Fate.MISSING else logging.INFO, "%s", remark.text)
        # It may wait for a name server before it takes signals itself.
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        supervisor = Supervisor(config)
        try:
            write_settings(config.data_dir, settings_of(parser, arguments, options, zoo, config))
        except OSError as error:  # a full disk does not keep a node from trying
            logger.warning("%s: %s; `fastzk config show` does not know this start", config.data_dir, error.strerror)
        for warning in _disk_warnings(config):
            logger.warning("%s", warning)
        gc.freeze()  # what is imported stays: neither a worker nor the end of this process looks for garbage in it
        return supervisor.run()
    except KeyboardInterrupt:
        return if_interrupted
    except (ConfigError, IdentityError) as error:
        log.say_end(error)
        return 2
    except OSError as error:
        if status := say_restriction(error):
            return status
        raise


if __name__ == "__main__":
    sys.exit(main())
