"""Goal: bad words on the command line get one clear line.  Method: each wrong form, and what its message must name."""

import subprocess
import sys
from pathlib import Path

import pytest

from fastzk import defs
from fastzk.config import (
    CLEAR_PORTS,
    Address,
    ConfigError,
    HttpPort,
    NodeConfig,
    check_tls,
    parse_cpus,
    parse_listen,
    parse_peers,
    parse_words,
)
from fastzk.node.admin.zk_config_text import Doors, client_address, config_lines
from fastzk.node.main import parse_arguments
from fastzk.node.process.child import share_cores

PEERS = "1=127.0.0.1:2881,2=127.0.0.1:2882,3=localhost:2883"


def test_peers_lists_every_node() -> None:
    peers = {1: Address("127.0.0.1", 2881), 2: Address("127.0.0.1", 2882), 3: Address("localhost", 2883)}
    assert parse_peers(PEERS, 2) == (peers, frozenset())
    assert parse_peers("", 7) == ({}, frozenset())


def test_a_peer_may_be_an_observer() -> None:
    peers, observers = parse_peers("1=127.0.0.1:2881:participant,2=[::1]:2882:observer", 2)
    assert (peers, observers) == ({1: Address("127.0.0.1", 2881), 2: Address("::1", 2882)}, {2})
    config = parse_arguments(["--peers", "1=127.0.0.1:2881,2=127.0.0.1:2882:observer"])
    assert (config.voters, config.observers) == ([1], {2})
    most = ",".join(f"{n}=127.0.0.1:{2880 + n}" + (":observer" if n > 15 else "") for n in range(1, 65))
    assert len(parse_peers(most, 1)[0]) == 64


def test_reconfig_is_allowed_unless_it_is_switched_off() -> None:
    assert parse_arguments([]).is_reconfig_enabled
    assert not parse_arguments(["--no-reconfig"]).is_reconfig_enabled


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("1=127.0.0.1:2881,1=127.0.0.1:2882", "listed twice"),
        ("1=127.0.0.1:2881,2=127.0.0.1:2881", "127.0.0.1:2881 is listed twice"),
        ("2=127.0.0.1:2882", "not this one"),
        ("127.0.0.1:2881", "ID=HOST:PORT"),
        ("1=127.0.0.1", "no port; right is, for example, 127.0.0.1:"),
        ("1=127.0.0.1:0", "1 to 65535"),
        ("1=127.0.0.1:x", "1 to 65535"),
        ("1=127.0.0.1:\u0664", "1 to 65535"),
        ("0=127.0.0.1:2881", "1 to 254"),
        ("255=127.0.0.1:2881", "1 to 254"),
        ("1=127.0.0.1:2881,,2=127.0.0.1:2882", "'' is not ID=HOST:PORT"),
        ("1=LocalHost:2881,2=localhost.:2881", "listed twice"),
        ("1=10.0.0.1:2881", "loopback"),
        (",".join(f"{n}=127.0.0.1:{2880 + n}" for n in range(1, 18)), "17 voters; at most"),
        (",".join(f"{n}=127.0.0.1:{2880 + n}" + (":observer" if n > 1 else "") for n in range(1, 67)), "66 nodes; at most"),
        ("1=127.0.0.1:2881:observer", "observers only"),
        ("1=127.0.0.1:2881:learner", "node 1: 'learner' is neither observer nor participant"),
    ],
)
def test_unreadable_peers_are_named(text: str, names: str) -> None:
    with pytest.raises(ConfigError, match=names):
        parse_peers(text, 1)


@pytest.mark.parametrize("text", ["0.0.0.0:2181", "192.168.1.1:2181", "example.org:2181", "[::]:2181"])
def test_only_loopback_is_listened_on(text: str) -> None:
    with pytest.raises(ConfigError, match="loopback"):
        parse_listen(text, "--zk")


def test_loopback_forms() -> None:
    assert parse_listen("[::1]:2181", "--zk") == Address("::1", 2181)
    assert parse_listen("127.1.2.3:2181", "--zk").is_loopback
    assert parse_listen("localhost:2181", "--zk").is_loopback


def test_options_take_an_address_however_it_is_written() -> None:
    assert parse_peers(" 1 = 127.0.0.1:2881 , 2=tcp://LOCALHOST.:2882:Observer, ", 1) == (
        {1: Address("127.0.0.1", 2881), 2: Address("LOCALHOST.", 2882)},
        {2},
    )
    config = parse_arguments(
        ["--zk", "ZK://LocalHost:2191/", "--native", " tcp://::1:2281", "--client-address", "zk://Zk1.example.:2181"]
    )
    assert (config.zk, config.native) == (Address("LocalHost", 2191), Address("::1", 2281))
    assert config.client_address == Address("Zk1.example.", 2181)
    tls = check_tls("TLS://0.0.0.0:2182", "cert.pem", "", "ca.pem", "need")
    assert tls is not None
    assert tls.address == Address("0.0.0.0", 2182)
    with pytest.raises(
        ConfigError, match="--zk: 'tls://localhost:2181' is not host:port: tls:// is not spoken here, but zk:// and tcp://"
    ):
        parse_arguments(["--zk", "tls://localhost:2181"])


def test_cpus() -> None:
    assert parse_cpus("0,2,4-6,2") == (0, 2, 4, 5, 6)
    for text in ("", "a", "1-", "-1", "3-1", "0-99999999"):
        with pytest.raises(ConfigError):
            parse_cpus(text)


def test_processes_have_cores_of_their_own_where_there_are_enough() -> None:
    assert share_cores([0, 1, 5], 3, is_pinned=True) == [[0], [1], [5]]
    assert share_cores([0, 1], 3, is_pinned=True) == [[0, 1]] * 3
    assert share_cores([0, 1, 5], 2, is_pinned=False) == [[0, 1, 5]] * 2


def test_an_operator_may_consent_to_listen_beyond_loopback() -> None:
    with pytest.raises(ConfigError, match="--insecure-listen"):
        parse_arguments(["--zk", "0.0.0.0:2181"])
    config = parse_arguments(["--zk", "0.0.0.0:2181", "--native", "[::]:2281", "--insecure-listen"])
    assert (config.zk, config.native) == (Address("0.0.0.0", 2181), Address("::", 2281))
    with pytest.raises(ConfigError, match=r"--peers: node 2.*loopback"):
        parse_arguments(["--peers", "1=127.0.0.1:2881,2=10.0.0.2:2881"])


@pytest.mark.parametrize(
    ("port", "safe"),
    [
        ("--zk 10.0.0.1:2181", "--zk-tls"),
        ("--native 10.0.0.1:2281", "--zk-tls"),
        ("--peers 1=10.0.0.1:2881", "--tls-ca"),
        ("--admin 10.0.0.1:8080", "https://"),
        ("--metrics 10.0.0.1:7000", "https://"),
    ],
)
def test_each_port_is_opened_by_itself(port: str, safe: str) -> None:
    name = port.split()[0].removeprefix("--")
    others = ",".join(sorted(CLEAR_PORTS.keys() - {name}))
    for refused in ([], ["--insecure-listen", others], ["--insecure-listen", ""]):
        with pytest.raises(ConfigError, match=f"loopback.*{safe}.* --insecure-listen {name}$"):
            parse_arguments([*port.split(), *refused])
    for allowed in (["--insecure-listen"], [f"--insecure-listen={name}"], ["--insecure-listen", f"{others}, {name},"]):
        parse_arguments([*allowed, *port.split()])
    with pytest.raises(ConfigError, match="--insecure-listen: 'zk-tls' is none of zk,native,peers"):
        parse_arguments(["--insecure-listen", "zk-tls"])


def test_http_inside_tls_may_listen_anywhere_with_the_node_s_certificates() -> None:
    files = ["--tls-cert", "c", "--tls-ca", "a"]
    config = parse_arguments(["--admin", "https://0.0.0.0:8443", "--metrics", "127.0.0.1:7000", *files])
    assert (config.admin, config.metrics) == (
        HttpPort(Address("0.0.0.0", 8443), is_secure=True),
        HttpPort(Address("127.0.0.1", 7000), is_secure=False),
    )
    assert config.http_tls is not None
    assert (config.http_tls.certificate, config.tls) == (Path("c"), None)
    with pytest.raises(ConfigError, match=r"--metrics 0\.0\.0\.0:7443: needs --tls-cert"):
        parse_arguments(["--metrics", "https://0.0.0.0:7443"])
    with pytest.raises(ConfigError, match="--tls-cert: is for --zk-tls"):
        parse_arguments(["--admin", "127.0.0.1:8080", *files])


@pytest.mark.parametrize("path", ["", "/", "/metrics", "health", "/a b", "/a?b"])
def test_commands_need_a_path_of_their_own(path: str) -> None:
    assert parse_arguments(["--admin-commands", "zk/"]).admin_commands == "/zk"
    with pytest.raises(ConfigError, match="--admin-commands"):
        parse_arguments(["--admin-commands", path])


def test_a_plain_port_can_be_switched_off() -> None:
    tls = ["--zk-tls", "0.0.0.0:2182", "--tls-cert", "c", "--tls-client-auth", "none"]
    config = parse_arguments(["--zk", "none", "--native", " None", *tls])
    assert (config.zk, config.native) == (None, None)
    assert config_lines(config)[:2] == [("clientPort", -1), ("secureClientPort", 2182)]
    doors = client_address(config)
    assert (doors.zk, doors.native, doors.ports) == (None, None, (2182,))
    assert Doors.decode(str(doors)) == doors
    assert parse_arguments(["--zk", "none"]).native == Address("127.0.0.1", 2281)
    assert parse_arguments(["--native", "none"]).zk == Address("127.0.0.1", 2181)
    with pytest.raises(ConfigError, match=r"no client could reach this node; .* --zk-tls"):
        parse_arguments(["--zk", "none", "--native", "none"])


def test_super_users_are_named_with_their_scheme() -> None:
    config = parse_arguments(["--super-user", "x509:CN=admin,O=us", "--super-user", "sasl:bob"])
    assert config.super_users == {"x509:CN=admin,O=us", "sasl:bob"}
    for wrong in ("admin", "digest:bob:x", "x509:", "sasl:a\nb"):
        with pytest.raises(ConfigError, match=r"--super-user .*: expected sasl:NAME, or x509:SUBJECT"):
            parse_arguments(["--super-user", wrong])


@pytest.mark.parametrize(
    ("words", "names"),
    [
        ("--require-auth ip", "'ip' is none of digest,sasl,x509"),
        ("--require-auth digest,sasl", "--require-auth sasl: needs --sasl-users FILE"),
        ("--require-auth x509", "--require-auth x509: needs --zk-tls"),
        ("--require-auth x509 --zk-tls 127.0.0.1:2182 --tls-cert c --tls-client-auth none", "other than none"),
    ],
)
def test_what_nobody_could_show_is_not_demanded(words: str, names: str) -> None:
    with pytest.raises(ConfigError, match=names):
        parse_arguments(words.split())
    tls = ["--zk-tls", "127.0.0.1:2182", "--tls-cert", "c", "--tls-ca", "a"]
    assert parse_arguments(["--require-auth", "x509, digest", *tls]).demanded_schemes == {"x509", "digest"}


def test_words_that_are_answered() -> None:
    assert parse_words("*") == parse_words("ruok, *") == defs.WORDS
    assert parse_words("ruok, mntr,") == {"ruok", "mntr", "srvr"}
    assert parse_words("") == {"srvr"}
    assert parse_arguments([]).words == defs.WORDS_OFFERED < defs.WORDS
    with pytest.raises(ConfigError, match="'mtnr' is none of conf,cons"):
        parse_words("mtnr")


def test_session_timeouts_follow_the_tick_unless_they_are_given() -> None:
    config = parse_arguments(["--tick-time", "500"])
    assert (config.session_timeout_ms_min, config.session_timeout_ms_max, config.leaderless_ms_max) == (1000, 10_000, 2000)
    config = parse_arguments(["--min-session-timeout", "6000", "--max-session-timeout", "7000"])
    assert (config.session_timeout_ms_min, config.session_timeout_ms_max, config.leaderless_ms_max) == (6000, 7000, 3000)
    config = parse_arguments(["--min-session-timeout", "60000"])
    assert config.session_timeout_ms_max == 60_000, "never below the smallest"


@pytest.mark.parametrize(
    ("words", "names"),
    [
        ("--tick-time 50", "--tick-time 50: must be from 100 to 60000 milliseconds"),
        ("--min-session-timeout 0", "--min-session-timeout 0: must be from 1"),
        ("--max-session-timeout 2147483648", "--max-session-timeout 2147483648: must be from 1"),
        ("--max-session-timeout 3000", "3000: is below the smallest session timeout, 4000"),
        ("--min-session-timeout 9000 --max-session-timeout 8000", "below the smallest session timeout, 9000"),
        ("--snapshot-log-mib 0", "--snapshot-log-mib 0: must be from 1 to 1048576 MiB"),
        ("--snapshots-kept 1001", "--snapshots-kept 1001: must be from 1 to 1000$"),
        ("--max-client-cnxns -1", "--max-client-cnxns -1: must be 0 or more$"),
    ],
)
def test_numbers_that_cannot_be(words: str, names: str) -> None:
    with pytest.raises(ConfigError, match=names):
        parse_arguments(words.split())


def test_an_option_becomes_a_field_and_none_leaves_its_default() -> None:
    config = parse_arguments([])
    assert config == NodeConfig(config.node_id, config.peers, config.zk, config.native, config.data_dir, config.workers)
    words = "--snapshot-log-mib 3 --balance all --local-sessions --no-session-upgrade --max-client-cnxns 0"
    config = parse_arguments(words.split())
    assert (config.snapshot_log_bytes, config.balance, config.connections_per_address_max) == (3 << 20, "all", 0)
    assert (config.has_local_sessions, config.upgrades_sessions, config.has_read_only_mode) == (True, False, False)


def test_tls_needs_a_certificate_and_whom_to_believe() -> None:
    assert check_tls("", "", "", "", "need") is None
    tls = check_tls("0.0.0.0:2182", "cert.pem", "", "ca.pem", "need")
    assert tls is not None
    assert (tls.address, tls.key, tls.authorities) == (Address("0.0.0.0", 2182), Path("cert.pem"), Path("ca.pem"))
    assert check_tls("0.0.0.0:2182", "cert.pem", "key.pem", "", "none") is not None
    for arguments, names in [
        (("", "cert.pem", "", "", "need"), "--tls-cert: is for --zk-tls"),
        (("localhost:2182", "", "", "ca.pem", "need"), "needs --tls-cert"),
        (("localhost:2182", "cert.pem", "", "", "need"), "needs --tls-ca"),
        (("localhost:2182", "cert.pem", "", "", "want"), "needs --tls-ca"),
    ]:
        with pytest.raises(ConfigError, match=names):
            check_tls(*arguments)
    with pytest.raises(ConfigError, match=r"--zk-tls 127\.0\.0\.1:2181: the same address"):
        parse_arguments(["--zk-tls", "127.0.0.1:2181", "--tls-cert", "c", "--tls-ca", "a"])


@pytest.mark.parametrize(
    ("words", "speaks"),
    [
        ("--peers 1=127.0.0.1:2881", ""),
        ("--peers 1=10.0.0.1:2881 --insecure-listen peers", ""),
        ("--peers 1=10.0.0.1:2881 --tls-cert c --tls-ca a", "tls"),
        ("--peers 1=127.0.0.1:2881 --tls-cert c --tls-ca a", "tls"),
        ("--peers 1=10.0.0.1:2881 --tls-cert c --tls-ca a --zk-tls 0.0.0.0:2182", "tls"),
        ("--peers 1=10.0.0.1:2881 --tls-cert c --tls-ca a --insecure-listen", "both"),
        # Beside --zk-tls the files may be for clients alone.
        ("--peers 1=127.0.0.1:2881 --tls-cert c --tls-ca a --zk-tls 0.0.0.0:2182", "both"),
        ("--peers 1=127.0.0.1:2881 --tls-cert c --tls-client-auth none --zk-tls 0.0.0.0:2182", ""),
        ("--tls-cert c --tls-ca a --zk-tls 0.0.0.0:2182", ""),
        ("--peers 1=10.0.0.1:2881 --tls-peer-cert c --tls-peer-ca a", "tls"),
        ("--peers 1=127.0.0.1:2881 --tls-peer-cert c --tls-peer-ca a --zk-tls 0.0.0.0:2182 --tls-cert d --tls-ca b", "tls"),
    ],
)
def test_nodes_speak_inside_tls_where_they_have_certificates_for_it(words: str, speaks: str) -> None:
    config = parse_arguments(words.split())
    if not speaks:
        assert config.peer_tls is None
        return
    assert config.peer_tls is not None
    assert (config.peer_tls.address, config.is_peer_tls_needed) == (config.peers[1], speaks == "tls")


def test_half_of_what_tls_between_nodes_needs_is_a_mistake() -> None:
    for words, missing in (
        ("--tls-cert c", "ca"),
        ("--tls-ca a", "cert"),
        ("--tls-crl r", "cert"),
        ("--tls-peer-key c", "peer-cert"),
    ):
        with pytest.raises(ConfigError, match=f"--tls-{missing} is not given"):
            parse_arguments(["--peers", "1=127.0.0.1:2881", *words.split()])


def test_secrets_are_not_told(tmp_path: Path) -> None:
    users = tmp_path / "users"
    users.write_text("bob:top-secret\n")
    users.chmod(0o600)
    config = parse_arguments(["--sasl-users", str(users)])
    assert config.sasl_users == {"bob": "top-secret"}
    assert "top-secret" not in repr(config)


@pytest.mark.parametrize(
    ("option", "given", "asked"),
    [
        ("--max-request-bytes", "40MB", "'40MB': must be a whole number of bytes, without the unit"),
        ("--snapshot-log-mib", "64MiB", "'64MiB': must be a whole number of MiB, without the unit"),
        ("--snapshot-entries", "many", "'many': must be a whole number"),
    ],
)
def test_a_number_with_a_unit_is_told_which_unit_counts(
    capsys: pytest.CaptureFixture[str], option: str, given: str, asked: str
) -> None:
    with pytest.raises(SystemExit):
        parse_arguments([option, given])
    said = capsys.readouterr().err
    assert f"argument {option}: {asked} (" in said
    assert said.count("\n") == 1


def test_an_option_that_is_not_there_is_told_with_the_one_that_was_meant(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        parse_arguments(["--datadir", "x"])
    assert "there is no option --datadir; did you mean --data-dir?" in capsys.readouterr().err
    with pytest.raises(SystemExit):
        parse_arguments(["--id", "1", "zoo.cfg"])
    assert "zoo.cfg: a file of settings stands first, or behind --config" in capsys.readouterr().err


def test_a_second_port_as_zookeeper_has_it_is_told_to_be_needless() -> None:
    with pytest.raises(ConfigError, match="has two ports, and there is none for elections here"):
        parse_arguments(["--peers", "1=127.0.0.1:2891:3888"])


def test_what_an_engine_has_no_use_for_is_not_imported_before_it_runs() -> None:
    """Each of these would stay in the memory of a node's processes, and lengthen each start."""
    program = "import sys, fastzk.node.engine.engine, fastzk.node.main as main; main.parse_arguments([]); print(*sys.modules)"
    imported = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout.split()
    assert not {"base64", "ctypes", "datetime", "fastzk.paths", "inspect", "numpy", "shutil", "ssl", "zmq"} & set(imported)


def test_a_node_makes_no_frozen_dataclass_the_slow_way() -> None:
    """Each would lengthen its start by half a millisecond more than with `frozen`."""
    program = """if True:
        import dataclasses, fastzk.node.engine.engine, fastzk.node.main, fastzk.node.worker.worker
        for each in filter(dataclasses.is_dataclass, object.__subclasses__()):
            if each.__dataclass_params__.frozen and hasattr(each.__init__, "__code__"):  # else Cython has made it
                print(each)"""
    assert subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout == ""


def test_what_only_the_engine_or_workers_need_is_imported_after_its_fork() -> None:
    """Side by side, where there are cores: a start with a small tree is shorter by nearly a tenth."""
    program = "import sys, fastzk.node.main; print(*sys.modules)"
    imported = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout.split()
    assert not {"fastzk.node.engine.core", "fastzk.raft.peer", "fastzk.node.worker.worker"} & set(imported)
