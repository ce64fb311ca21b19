"""Goal: a zoo.cfg of ZooKeeper's means here what it means there, and what it cannot mean is said, by its line.

Method: files as images, charts and people leave them, each with its meaning; the same as Windows and editors save them; the
grammar of java.util.Properties line by line; each kind of mistake, and what the message must name.  No node is started."""

import codecs
import contextlib
import io
import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fastzk import defs
from fastzk.config import Address, ConfigError, HttpPort, NodeConfig
from fastzk.node.main import _configuration, _parser, main, parse_arguments
from fastzk.node.process.zoo_cfg import read_zoo_cfg, settings_of
from fastzk.node.process.zoo_keys import BY_NAME, ROWS, meant, row_of
from fastzk.node.process.zoo_result import Fate, ZooCfg
from fastzk.node.process.zoo_variables import EXTRA, NUMBERS, SERVERS
from fastzk.node.process.zoo_variables import KEYS as KEYS_OF_IMAGES
from fastzk.node.security.credentials import digest_of
from support.certificates import Authority

SAMPLES = Path(__file__).parent / "zoo-cfg"
PAGE = Path(__file__).parents[2] / "docs" / "zoo-cfg.md"


def understood(data: bytes, myid: bytes | None = b"1\n", node_id: int | None = None) -> ZooCfg:
    """What becomes of a file; others are those of the samples, by their names alone."""

    def read(path: str) -> bytes | None:
        if path.endswith("/myid"):
            return myid
        file = SAMPLES / Path(path).name
        return data if path == "zoo.cfg" else file.read_bytes() if file.is_file() else None

    return read_zoo_cfg("zoo.cfg", read, node_id)


def configured(data: bytes, myid: bytes | None = b"1\n") -> NodeConfig:
    zoo = understood(data, myid)
    return _configuration(_parser().parse_args(zoo.words), zoo)


def sample(name: str) -> bytes:
    return (SAMPLES / name).read_bytes()


def said(zoo: ZooCfg, fate: Fate) -> str:
    return "\n".join(remark.text for remark in zoo.remarks if remark.fate is fate)


# ---- files as they are


def test_three_voters_with_a_client_port() -> None:
    config = configured(sample("plain.cfg"), b"2\n")
    assert config.node_id == 2
    assert config.peers == {number: Address(f"zk{number}.example.net", 2888) for number in (1, 2, 3)}
    assert (config.voters, config.zk, config.native, config.client_address) == ([1, 2, 3], Address("0.0.0.0", 2181), None, None)
    assert (config.snapshots_kept, config.connections_per_address_max) == (5, 200)
    assert (config.session_timeout_ms_min, config.session_timeout_ms_max) == (4000, 40000)
    assert config.words == {"mntr", "ruok", "stat", "srvr"}
    assert config.data_dir == Path("/var/lib/zookeeper/fastzk")
    assert not config.is_reconfig_enabled


def test_a_pod_of_three() -> None:
    zoo = understood(sample("bitnami-like.cfg"), b"3\n")
    config = configured(sample("bitnami-like.cfg"), b"3\n")
    assert config.zk == Address("0.0.0.0", 2181)
    assert config.client_address == Address("zk-2.zk-headless.prod.svc.cluster.local", 2181)
    assert not config.demanded_schemes
    assert "line 9: autopurge.purgeInterval: not needed" in said(zoo, Fate.NEEDLESS)
    assert (config.admin, config.metrics) == (None, None)
    assert "line 19: admin.serverPort: not needed: admin.enableServer does not ask" in said(zoo, Fate.NEEDLESS)
    assert "line 16: quorumListenOnAllIPs: not there" in said(zoo, Fate.MISSING)


def test_what_the_official_image_writes() -> None:
    config = configured(sample("docker-env.cfg"))
    assert (config.zk, config.connections_per_address_max, config.words) == (Address("0.0.0.0", 2181), 0, defs.WORDS)
    assert (config.admin, config.metrics) == (HttpPort(Address("0.0.0.0", 8080), is_secure=False), None)
    assert "metricsProvider.httpPort: not needed" in said(understood(sample("docker-env.cfg")), Fate.NEEDLESS)


def test_members_of_a_second_file() -> None:
    config = configured(sample("dynamic.cfg"), b"9\n")
    assert (config.voters, config.observers) == ([1, 2, 3], {9})
    assert config.peers[9] == Address("2001:db8::9", 2888)
    assert config.zk == Address("::", 2181)
    assert config.client_address == Address("2001:db8::9", 2181)
    assert config.is_reconfig_enabled


def test_clients_by_tls_alone_and_nodes_with_files_of_their_own() -> None:
    home = Path("/etc/zk/tls")
    for more, is_needed in ((b"", True), (b"portUnification=true\n", False)):
        config = configured(sample("tls.cfg") + more)
        assert config.peer_tls is not None
        assert (config.peer_tls.address, config.is_peer_tls_needed) == (Address("zk-a", 2888), is_needed)
        assert (config.peer_tls.certificate, config.peer_tls.key) == (home / "peer.p12", home / "peer.p12")
        assert (config.peer_tls.authorities, config.peer_tls.key_password) == (home / "peer-ca.p12", home / "peer.pass")
    config = configured(sample("tls.cfg").replace(b"sslQuorum=true", b"sslQuorum=false"))
    assert not config.is_peer_tls_needed
    assert config.zk is None
    assert config.tls is not None
    assert (config.tls.address, config.tls.client_auth) == (Address("0.0.0.0", 2281), "want")
    assert (config.tls.certificate, config.tls.authorities) == (Path("/etc/zk/tls/client-facing.pem"), Path("/etc/zk/tls/ca.pem"))


def test_a_file_of_notepad() -> None:
    config = configured(sample("windows-crlf-bom.cfg"), None)
    assert (config.node_id, config.peers, config.tick_time_ms, config.zk) == (1, {}, 2500, Address("0.0.0.0", 2181))
    assert config.data_dir == Path("C:/zk/data/fastzk")
    remarks = [
        remark.text
        for remark in read_zoo_cfg(
            "zoo.cfg", lambda path: sample("windows-crlf-bom.cfg") if path == "zoo.cfg" else None, 1, {}
        ).remarks
    ]
    assert any("is a path of Windows" in each for each in remarks)
    logs = {each.key: each.value for each in settings_of(sample("windows-crlf-bom.cfg"), "zoo.cfg")}["dataLogDir"]
    assert logs == r"D:\zk\log"


@pytest.mark.parametrize("name", sorted(path.name for path in SAMPLES.glob("*.cfg")))
def test_how_an_editor_saves_a_file_changes_nothing(name: str) -> None:
    plain = sample(name).removeprefix(codecs.BOM_UTF8).replace(b"\r\n", b"\n")
    expected = understood(plain)
    assert len(expected.words) > 5
    for ends in (b"\n", b"\r\n", b"\r"):
        text = plain.replace(b"\n", ends)
        for saved in (text, codecs.BOM_UTF8 + text, text.decode().encode("UTF-16"), text.rstrip(), text + b"\x20" + ends):
            assert understood(saved) == expected


# ---- the grammar


@pytest.mark.parametrize(
    ("text", "pairs"),
    [
        (r"a=1", [("a", "1")]),
        ("a = 1\nb: 2\nc 3\n\t d\t=4", [("a", "1"), ("b", "2"), ("c", "3"), ("d", "4")]),
        ("! no\n# no\n\na=1 # in it", [("a", "1 # in it")]),
        ("a=b=c:d", [("a", "b=c:d")]),
        ("a=1,\\\n   2\nb=3", [("a", "1,2"), ("b", "3")]),
        ("a=1\\\\\nb=3", [("a", "1\\"), ("b", "3")]),
        (r"a=C:\zk\\d\u0041", [("a", r"C:zk\dA")]),
        (r"a\=b=1", [("a=b", "1")]),
        ("a", [("a", "")]),
        ("a=1\\", [("a", "1")]),
    ],
)
def test_lines_are_read_as_java_reads_them(text: str, pairs: list[tuple[str, str]]) -> None:
    assert [(each.key, each.value) for each in settings_of(text.encode(), "zoo.cfg")] == pairs


def test_the_last_one_of_a_key_counts_and_the_first_is_told() -> None:
    zoo = understood(b"dataDir=/d\nclientPort=1\nclientPort=2\n")
    assert "--zk=0.0.0.0:2" in zoo.words
    assert "line 2: clientPort: is set anew in zoo.cfg, line 3" in said(zoo, Fate.NEEDLESS)


def test_a_remark_behind_a_value_is_a_part_of_it_as_for_java_and_that_is_told() -> None:
    zoo = understood(b"dataDir=/d  # on the new disk\nclientPort=2181\n")
    assert "--data-dir=/d  # on the new disk/fastzk" in zoo.words
    assert "line 1: dataDir: what stands behind # is a part of the value" in said(zoo, Fate.MISSING)


def test_what_is_said_of_tls_counts_only_where_there_is_tls() -> None:
    zoo = understood(b"dataDir=/d\nclientPort=2181\nssl.keyStore.password=hush\nssl.ciphersuites=X\n")
    zoo.check()
    assert "line 4: ssl.ciphersuites: not needed: there is no secureClientPort" in said(zoo, Fate.NEEDLESS)


PROMETHEUS = b"metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n"
STORES = b"ssl.keyStore.location=/k.pem\nssl.trustStore.location=/ca.pem\n"


@pytest.mark.parametrize(
    ("lines", "admin", "metrics"),
    [
        (b"", "None", "None"),
        (b"admin.serverPort=9090\nmetricsProvider.httpPort=7001\n", "None", "None"),
        (b"admin.enableServer=true\n" + PROMETHEUS, "0.0.0.0:8080 clear", "0.0.0.0:7000 clear"),
        (b"admin.enableServer=TRUE\nadmin.serverPort=9090\nadmin.serverAddress=::1\n", "[::1]:9090 clear", "None"),
        (PROMETHEUS + b"metricsProvider.httpPort=7001\nmetricsProvider.httpHost=127.0.0.1\n", "None", "127.0.0.1:7001 clear"),
        (b"admin.enableServer=true\nadmin.forceHttps=true\n" + STORES, "0.0.0.0:8080 TLS", "None"),
        (PROMETHEUS + b"metricsProvider.httpsPort=7443\n" + STORES, "None", "0.0.0.0:7443 TLS"),
        (b"metricsProvider.className=org.apache.zookeeper.metrics.impl.DefaultMetricsProvider\n", "None", "None"),
    ],
)
def test_http_is_spoken_where_zookeeper_would(lines: bytes, admin: str, metrics: str) -> None:
    config = configured(b"dataDir=/d\nclientPort=2181\n" + lines)
    told = [str(port and f"{port.address} {'TLS' if port.is_secure else 'clear'}") for port in (config.admin, config.metrics)]
    assert told == [admin, metrics]
    assert (config.http_tls is not None) == ("TLS" in admin + metrics)
    assert config.tls is None


def test_the_path_of_the_admin_server_s_commands_is_kept() -> None:
    assert configured(b"dataDir=/d\nclientPort=2181\nadmin.enableServer=true\nadmin.commandURL=/zk/\n").admin_commands == "/zk"


@pytest.mark.parametrize(
    ("lines", "variables", "expected"),
    [
        ("", {}, ""),
        ("audit.enable=false", {}, ""),
        ("audit.enable=true", {}, "/d/zookeeper_audit.log"),
        ("audit.enable=true", {"ZOO_LOG_DIR": "/logs"}, "/logs/zookeeper_audit.log"),
        ("audit.enable=TRUE\nlog.dir=/var/log/zk", {"ZOO_LOG_DIR": "/logs"}, "/var/log/zk/zookeeper_audit.log"),
        ("", {"SERVER_JVMFLAGS": "-Dzookeeper.audit.enable=true"}, "/d/zookeeper_audit.log"),
    ],
)
def test_the_audit_log_is_where_zookeeper_has_it(lines: str, variables: dict[str, str], expected: str) -> None:
    files = {"zoo.cfg": f"dataDir=/d\nclientPort=2181\n{lines}".encode()}
    zoo = read_zoo_cfg("zoo.cfg", files.get, None, variables)
    assert _configuration(_parser().parse_args(zoo.words), zoo).audit_log == expected


# ---- flags for Java


def test_flags_for_java_count_where_the_file_says_nothing() -> None:
    script = b'export JVMFLAGS="-Xmx2g -Djute.maxbuffer=4194304 -Dreadonlymode.enabled=true $JVMFLAGS"\r\nZK_SERVER_HEAP=500\n'
    files = {
        "/c/zoo.cfg": b"dataDir=/d\nclientPort=2181\n4lw.commands.whitelist=ruok\n",
        "/c/java.env": script,
        "/d/myid": b"2",
    }
    environment = {
        "JVMFLAGS": "-Dzookeeper.superUser=ann -Dcom.sun.management.jmxremote -Dzookeeper.4lw.commands.whitelist=*",
        "SERVER_JVMFLAGS": "-Dzookeeper.superUser=bob -Dzookeeper.skipAcl=yes",
    }
    zoo = read_zoo_cfg("/c/zoo.cfg", files.get, None, environment)
    assert {"--max-request-bytes=4194304", "--read-only-mode", "--super-user=sasl:ann", "--4lw-whitelist=ruok", "--id=2"} <= set(
        zoo.words
    )
    assert "SERVER_JVMFLAGS: skipAcl: no such setting; did you mean skipACL?" in said(zoo, Fate.MISSING)
    assert "jmxremote" not in str(zoo)
    with pytest.raises(ConfigError, match="JVMFLAGS: the flags for Java cannot be read"):
        read_zoo_cfg("/c/zoo.cfg", files.get, None, {"SERVER_JVMFLAGS": "'"})


@pytest.mark.parametrize(
    ("given", "taken"), [("0x9fffff", 10485759), ("1000", 1048575), ("1073741824", 64_000_000), ("50000000", 50_000_000)]
)
def test_the_largest_request_is_as_near_as_there_is(given: str, taken: int) -> None:
    start, setting = b"dataDir=/d\nclientPort=2181\n", b"jute.maxbuffer=%s\n" % given.encode()
    for files in ({"/c/zoo.cfg": start + setting}, {"/c/zoo.cfg": start, "/c/java.env": b"JVMFLAGS=-D" + setting}):
        zoo = read_zoo_cfg("/c/zoo.cfg", files.get)
        zoo.check()
        assert f"--max-request-bytes={taken}" in zoo.words


# ---- the variables of images


def of_variables(environment: dict[str, str], files: dict[str, bytes]) -> tuple[ZooCfg, NodeConfig]:
    zoo = read_zoo_cfg("/conf/zoo.cfg", files.get, None, environment)
    return zoo, _configuration(_parser().parse_args(zoo.words), zoo)


def test_variables_of_the_official_image_count_where_there_is_no_file() -> None:
    servers = "server.1=zoo1:2888:3888;2181 server.2=zoo2:2888:3888;2181 server.3=zoo3:2888:3888:observer;2181"
    variables = {
        "ZOO_MY_ID": "2",
        "ZOO_SERVERS": servers,
        "ZOO_4LW_COMMANDS_WHITELIST": "*",
        "ZOO_CFG_EXTRA": "reconfigEnabled=true maxSessionTimeout=90000",
        "JVMFLAGS": "-Dzookeeper.superUser=ann",
    }
    zoo, config = of_variables(variables, {})
    assert (config.node_id, config.voters, config.observers) == (2, [1, 2], {3})
    assert (config.zk, config.tick_time_ms, config.session_timeout_ms_max) == (Address("0.0.0.0", 2181), 2000, 90000)
    assert (config.data_dir, config.words, config.is_reconfig_enabled) == (Path("/data/fastzk"), defs.WORDS, True)
    assert config.super_users == {"sasl:ann"}
    assert config.admin == HttpPort(Address("0.0.0.0", 8080), is_secure=False)
    assert "/conf/zoo.cfg: there is no such file; the ZOO_ variables" in said(zoo, Fate.MISSING)
    assert of_variables(variables, {"/data/myid": b"1"})[1].node_id == 1
    file = b"dataDir=/d\nclientPort=2182"
    assert of_variables(variables, {"/conf/zoo.cfg": file})[1].zk == Address("0.0.0.0", 2182)


def test_variables_of_bitnami_s_image() -> None:
    variables = {
        "ZOO_SERVER_ID": "7",
        "ZOO_SERVERS": "a:2888:3888::5,b:2888:3888:observer::6;c:2888:3888::7",
        "ZOO_PORT_NUMBER": "2182",
        "ZOO_ENABLE_ADMIN_SERVER": "no",
        "ZOO_CFG_localSessionsEnabled": "true",
        "ALLOW_ANONYMOUS_LOGIN": "yes",
    }
    zoo, config = of_variables(variables | {"ZOO_SERVER_USERS": "ann", "ZOO_LOG_LEVEL": "WARN"}, {})
    assert "ZOO_SERVER_USERS: -Djava.security.auth.login.config: not there: users of SASL" in said(zoo, Fate.MISSING)
    assert "ZOO_LOG_LEVEL: root.logger: not needed" in said(zoo, Fate.NEEDLESS)
    assert (config.node_id, config.voters, config.observers, config.zk) == (7, [5, 7], {6}, Address("0.0.0.0", 2182))
    assert config.has_local_sessions
    assert config.admin is None
    numbered = of_variables({"ZOO_SERVERS": "a:2888:3888 b:2888:3888", "ZOO_SERVER_ID": "2"}, {})[1]
    assert (numbered.voters, numbered.zk) == ([1, 2], Address("0.0.0.0", 2181))
    assert not of_variables({"ZOO_SERVERS": "a:2888:3888"}, {})[1].peers
    metrics = of_variables({"ZOO_SERVER_ID": "1", "ZOO_ENABLE_PROMETHEUS_METRICS": "yes"}, {})[1]
    assert (metrics.admin, metrics.metrics) == (None, HttpPort(Address("0.0.0.0", 7000), is_secure=False))
    secured = {
        "ZOO_TLS_CLIENT_ENABLE": "true",
        "ZOO_TLS_CLIENT_KEYSTORE_FILE": "/k.pem",
        "ZOO_TLS_CLIENT_KEYSTORE_PASSWORD_FILE": "/k.pass",
        "ZOO_TLS_CLIENT_TRUSTSTORE_FILE": "/ca.pem",
    }
    tls = of_variables({"ZOO_SERVER_ID": "1", **secured}, {})[1].tls
    assert tls is not None
    assert (tls.address.port, tls.certificate, tls.key_password, tls.client_auth) == (3181, Path("/k.pem"), Path("/k.pass"), "need")
    three = {"ZOO_SERVERS": "a:2888:3888,b:2888:3888,c:2888:3888", "ZOO_SERVER_ID": "1"}
    sealed = {name.replace("CLIENT", "QUORUM"): value for name, value in secured.items()}
    peer_tls = of_variables(three | sealed, {})[1].peer_tls
    assert peer_tls is not None
    assert (peer_tls.address, peer_tls.key_password) == (Address("a", 2888), Path("/k.pass"))
    for name in ("ZOO_TLS_QUORUM_ENABLE", "ZOO_ENABLE_QUORUM_AUTH"):
        with pytest.raises(ConfigError, match=f"^{name}: "):
            of_variables(three | {name: "yes"}, {})


# ---- mistakes


@pytest.mark.parametrize(
    ("line", "names"),
    [
        ("tickTime=2s", "tickTime: '2s' is not a number"),
        ("tickTime=2000 # ms", "is not a number"),
        ("tickTime=5", "must be from 100 to 60000"),
        ("reconfigEnabled=yes", "'yes' is none of true, false"),
        ("standaloneEnabled=1", "'1' is none of true, false"),
        ("clientPort=0", "the port must be a number"),
        ("clientPort=", "port"),
        ("group.1=1:2", "each voter has one vote"),
        ("sslQuorum=yes", "'yes' is none of true, false"),
        ("sslQuorum=true\nserver.1=a:1:2\nserver.2=b:1:2", "needs ssl.quorum.keyStore.location"),
        ("quorum.auth.enableSasl=true", "know each other by certificates"),
        ("secureClientPort=2281\nssl.crl=true", "called back"),
        ("server.1=zk1:2888:3888;;2281\nssl.keyStore.password=hush", "ssl.keyStore.passwordPath"),
        ("authProvider.1=com.example.Own", "com.example.Own cannot be loaded"),
        ("enforce.auth.enabled=true", "needs enforce.auth.schemes"),
        ("DigestAuthenticationProvider.digestAlg=MD5", "'MD5' is none of SHA1"),
        ("DigestAuthenticationProvider.superDigest=hush", "expected one line such as"),
        ("secureClientPort=2281\nssl.keyStore.location=/k.jks", "is JKS, and must be PEM or PKCS12"),
        ("secureClientPort=2281\nssl.trustStore.location=/ca.crt", "does not tell its type: add ssl.trustStore.type=PEM"),
        (
            "secureClientPort=1\nssl.keyStore.passwordPath=/k\nssl.trustStore.location=/t.p12\nssl.trustStore.passwordPath=/t",
            "ssl.trustStore.passwordPath: is another file than ssl.keyStore.passwordPath, and both stores",
        ),
        ("secureClientPort=2281\nssl.clientAuth=maybe", "'maybe' is none of none, want, need"),
        ("server.1=zk1:2888", "is not HOST:PORT:PORT"),
        ("server.1=zk1:2888:3888:boss", "'boss' is neither participant nor observer"),
        ("server.0=zk1:2888:3888", "1 to 254"),
        ("server.1=0.0.0.0:2888:3888\nserver.2=zk2:2888:3888", "server.1: 0.0.0.0 tells the others nothing"),
        ("server.one=zk1:2888:3888", "'one' is not a node's number"),
        ("server.1=zk1:2888:3888;2182\nclientPort=2181", "one of them must go"),
        ("dynamicConfigFile=dynamic.cfg.dynamic.200000004\nserver.1=zk1:2888:3888", "remove it here"),
        ("dynamicConfigFile=plain.cfg", "only servers, groups and weights"),
    ],
)
def test_a_line_that_must_not_be_passed_over_is_named(line: str, names: str) -> None:
    zoo = understood(b"dataDir=/d\n" + line.encode())
    assert names in said(zoo, Fate.REFUSED)
    assert ", line " in said(zoo, Fate.REFUSED)
    assert "hush" not in str(zoo.remarks), "a secret is repeated"
    with pytest.raises(ConfigError):
        zoo.check()


KEYS = st.sampled_from(sorted(name.replace("*", "1") for name in BY_NAME))
VALUES = st.sampled_from(
    ["", "true", "-1", "0", ":", ";", "[", "a:1:2;b", "[::1]:1:2|x;3", "\\", "/", "\0", "²", "a,,b"]
) | st.text(max_size=12)


@given(st.lists(st.tuples(KEYS, VALUES), max_size=8), st.binary(max_size=4))
def test_whatever_stands_in_a_file_it_is_read_or_refused(pairs: list[tuple[str, str]], myid: bytes) -> None:
    text = "\n".join(f"{key}={value}" for key, value in pairs)
    with contextlib.suppress(ConfigError):
        assert configured(text.encode("utf-8", "replace"), myid).data_dir.name == "fastzk"


@pytest.mark.parametrize("data", [b"dynamicConfigFile=/none", b"dynamicConfigFile=", b"a=\\u12", b"a=\xff"])
def test_a_file_of_which_nothing_can_be_made_is_refused_by_its_line(data: bytes) -> None:
    with pytest.raises(ConfigError, match=r"^zoo\.cfg, line 1: "):
        understood(data)


@pytest.mark.parametrize(
    ("typed", "right"),
    [
        ("clientport", "clientPort"),
        ("tickTimes", "tickTime"),
        ("sslQurom", "sslQuorum"),
        ("zookeeper.snapCount", "snapCount"),
        ("4lw.command.whitelist", "4lw.commands.whitelist"),
        ("colour", ""),
    ],
)
def test_a_mistyped_key_is_told(typed: str, right: str) -> None:
    assert meant(typed) == right
    advice = f"did you mean {right}?" if right else "it has no effect"
    assert f"line 2: {typed}: no such setting; {advice}" in said(understood(f"dataDir=/d\n{typed}=1".encode()), Fate.MISSING)


@pytest.mark.parametrize(
    ("myid", "names"),
    [(None, "is missing; it holds this node's number, one of 1, 2, 3"), (b"4", "no line server.4"), (b"x", "'x'")],
)
def test_a_node_that_does_not_know_its_number_says_so(myid: bytes | None, names: str) -> None:
    assert names in said(understood(sample("plain.cfg"), myid), Fate.REFUSED)
    assert not said(understood(sample("plain.cfg"), myid, node_id=3), Fate.REFUSED), "--id says it"


# ---- who may come in


def test_who_may_come_in_and_do_everything() -> None:
    digest = digest_of("super:secret", "SHA-256")
    zoo = understood(
        f"dataDir=/d\nclientPort=2181\nsuperUser=ann\nX509AuthenticationProvider.superUser=CN=bob\n"
        f"DigestAuthenticationProvider.digestAlg=SHA-256\nDigestAuthenticationProvider.superDigest={digest}\n"
        "enforce.auth.enabled=true\nenforce.auth.schemes=digest\n".encode()
    )
    config = _configuration(_parser().parse_args(zoo.words), zoo)
    assert config.super_users == {"sasl:ann", "x509:CN=bob"}
    assert (config.super_digest, config.digest_algorithm, config.demanded_schemes) == (digest, "SHA-256", {"digest"})
    with pytest.raises(ConfigError, match="--sasl-users"):
        configured(b"dataDir=/d\nclientPort=2181\nsessionRequireClientSASLAuth=true\n")


# ---- as files


def test_options_win_over_the_file(tmp_path: Path) -> None:
    file = tmp_path / "zoo.cfg"
    file.write_text(f"dataDir={tmp_path}\nclientPort=2181\nreconfigEnabled=false\ntickTime=2500\n")
    (tmp_path / "myid").write_text("7\n")
    config = parse_arguments([str(file), "--zk", "127.0.0.1:2199", "--reconfig", "--native", "127.0.0.1:2299"])
    assert (config.node_id, config.zk, config.native) == (7, Address("127.0.0.1", 2199), Address("127.0.0.1", 2299))
    assert (config.is_reconfig_enabled, config.tick_time_ms) == (True, 2500)
    assert parse_arguments(["--id", "8", "--config", str(file)]).node_id == 8


def test_check_says_all_and_starts_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "zoo.cfg"
    file.write_text(f"dataDir={tmp_path}\nclientPort=2181\nsyncLimit=5\n")
    monkeypatch.setattr("sys.argv", ["fastzk-node", "--check", str(file)])
    assert main() == 0
    told = capsys.readouterr().out
    assert all(f"line {number}: " in told for number in (1, 2, 3))
    assert f"--data-dir={tmp_path}/fastzk" in told
    file.write_text(f"dataDir={tmp_path}\nclientPort=2181\nquorum.auth.enableSasl=true\ngroup.1=1\nsyncLimit=5\n")
    assert main() == 2
    told, mistake = capsys.readouterr()
    *_, refused, last = told.splitlines()
    assert ("line 3: quorum.auth.enableSasl: refused" in refused, "line 4: group.1: refused" in last) == (True, True)
    assert "line 3: quorum.auth.enableSasl: refused" in mistake
    assert [path.name for path in tmp_path.iterdir()] == ["zoo.cfg"]


def test_check_opens_the_files_of_keys_as_a_start_does(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Of clients, and of nodes: a store that is not there, one with another password, one that nothing here reads."""
    own, store, password = Authority(tmp_path).own, tmp_path / "keys.p12", tmp_path / "password"
    password.write_text("hush")
    clients = f"clientPort=2181\nsecureClientPort=2281\nssl.keyStore.location={store}\nssl.trustStore.location={own.certificate}\n"
    members = "sslQuorum=true\nserver.1=127.0.0.1:2888:3888\nserver.2=127.0.0.2:2888:3888\nclientPort=2181\nssl.quorum.keyStore"
    nodes = f"{members}.location={store}\nssl.quorum.trustStore.location={own.certificate}\n"
    file = tmp_path / "zoo.cfg"
    monkeypatch.setattr("sys.argv", ["fastzk-node", "--id", "1", "--check", str(file)])

    def mistakes() -> list[str]:
        found = []
        for text, prefix in ((clients, "ssl."), (nodes, "ssl.quorum.")):
            file.write_text(f"dataDir={tmp_path}/data\n{text}{prefix}keyStore.passwordPath={password}\n")
            status = main()
            found.append(capsys.readouterr().err)
            assert status == (2 if found[-1] else 0)
        return found

    assert all(f"cert {store}: No such file" in mistake for mistake in mistakes())
    words = ["-inkey", own.key, "-in", own.certificate, "-out", store, "-passout", "pass:hush"]
    subprocess.run(["openssl", "pkcs12", "-export", *words], check=True)
    assert mistakes() == ["", ""]
    password.write_text("other")
    assert all("its password does not open it" in mistake for mistake in mistakes())
    monkeypatch.setitem(sys.modules, "cryptography.hazmat.primitives.serialization", None)
    assert all("is PKCS #12, and `pip install 'fastzk[tls]'` brings" in mistake for mistake in mistakes())


def test_check_says_letters_that_a_terminal_lacks_by_their_numbers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file, terminal = tmp_path / "zoo.cfg", io.BytesIO()
    file.write_text(f"dataDir={tmp_path}/dät\nclientPort=2181\n", "utf-8")
    monkeypatch.setattr("sys.argv", ["fastzk-node", "--check", str(file)])
    monkeypatch.setattr("sys.stdout", io.TextIOWrapper(terminal, "ascii", write_through=True))
    assert main() == 0
    assert rb"d\xe4t/fastzk" in terminal.getvalue()


def test_each_option_knows_the_line_that_it_comes_from() -> None:
    """Lines whose options begin alike, or stand in one row of the table, among them."""
    lines = """dataDir=/d
        server.1=zk1:2888:3888
        server.2=zk2:2888:3888;2182
        secureClientPort=2281
        ssl.keyStore.location=/k.pem
        ssl.trustStore.location=/ca.pem
        sslQuorum=true
        ssl.quorum.keyStore.location=/q.p12
        ssl.quorum.keyStore.passwordPath=/q
        ssl.quorum.trustStore.location=/qa.pem
        admin.enableServer=true
        admin.commandURL=/zk
        reconfigEnabled=false
        sessionRequireClientSASLAuth=true"""
    zoo = understood(lines.encode(), b"2\n")
    numbers = {option: int(origin.split()[2].rstrip(":")) for option, origin in zoo.origins.items()}
    assert zoo.origins["--tls-peer-cert"] == "zoo.cfg, line 8: ssl.quorum.keyStore.location"
    assert numbers == {
        "--data-dir": 1,
        "--id": 1,
        "--peers": 2,
        "--zk": 3,
        "--client-address": 3,
        "--zk-tls": 4,
        "--tls-cert": 5,
        "--tls-ca": 6,
        "--tls-peer-cert": 8,
        "--tls-peer-key-password-file": 9,
        "--tls-peer-ca": 10,
        "--admin": 11,
        "--admin-commands": 12,
        "--reconfig": 13,
        "--require-auth": 14,
    }


# ---- the page


def test_the_page_has_each_key_with_what_becomes_of_it() -> None:
    listed = [line for line in PAGE.read_text().splitlines() if line.startswith("| `") and not line.startswith("| `ZOO_")]
    assert listed == [f"| {', '.join(f'`{name}`' for name in row.names.split())} | {row.fate} | {row.text} |" for row in ROWS]
    assert len(BY_NAME) == sum(len(row.names.split()) for row in ROWS), "a key has two rows"


def test_the_page_has_each_variable_of_images_with_its_key() -> None:
    rows = [line.split("|")[1:3] for line in PAGE.read_text().splitlines() if line.startswith("| `ZOO_")]
    listed = {name.strip(" `"): key.strip(" `") for names, key in rows for name in names.split(",")}
    assert KEYS_OF_IMAGES.items() <= listed.items()
    assert {*NUMBERS, SERVERS, EXTRA} <= listed.keys()
    assert all(row_of(key) for key in KEYS_OF_IMAGES.values())
