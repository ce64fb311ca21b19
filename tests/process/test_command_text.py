"""Goal: what people type and save does what it says: nothing of it is lost, guessed or done to something else.

Method: commands, lines and files as they come from zkCli, editors, jq and scripts, at one real node.  Where it is not the process
that matters, a command runs in this one: that is many times as fast."""

import codecs
import json
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from pathlib import Path

import pytest
from prompt_toolkit.completion import CompleteEvent
from prompt_toolkit.document import Document

from fastzk import Client
from fastzk.cli.connection import Connection
from fastzk.cli.copying import ANYONE, Copied, put
from fastzk.cli.places import Place
from fastzk.cli.program import run_line
from fastzk.cli.shell import Words
from fastzk.cli.texts import text_of_acl
from fastzk.client.results import AsyncResult
from fastzk.data import ACL, Id, ZnodeStat, make_digest_acl
from fastzk.errors import NoAuthError
from fastzk.testing.ensemble import Ensemble, free_ports, wait_for
from support.command import PROGRAM, environment, fastzk

pytestmark = pytest.mark.process

Do = Callable[..., str]


@pytest.fixture(scope="module")
def nodes(disk: Path) -> Iterator[Ensemble]:
    with Ensemble(1, disk) as nodes:
        yield nodes


@pytest.fixture(scope="module")
def hosts(nodes: Ensemble) -> str:
    return nodes.native_hosts


@pytest.fixture
def client(hosts: str) -> Iterator[Client]:
    """A client; the tree is empty afterwards."""
    with Client(hosts) as client:
        yield client
        for name in client.get_children("/"):
            if name != "zookeeper":
                client.delete(f"/{name}", recursive=True)


@pytest.fixture
def do(hosts: str, capfd: pytest.CaptureFixture[str]) -> Iterator[Do]:
    """Does a line, which must end with a code, and gives what it says."""
    connection = Connection(Place(hosts), 10.0, is_json=False)
    connection.is_shell = True

    def do(line: str, code: int = 0) -> str:
        ended = run_line(connection, line)
        said = capfd.readouterr()
        assert ended == code, said
        return said.err if code else said.out

    yield do
    connection.close()


# ---- lines


def test_a_file_of_commands_is_done_line_by_line(hosts: str, client: Client, tmp_path: Path) -> None:
    """With what zkCli's users write; and no line can take those behind it for its input."""
    lines = [
        'create /cfg {"host":"db1","port":5432}',
        "create /page http://wiki/doc#install",
        "lock /l -- cat",
        "quit",
        "create /never",
    ]
    said = fastzk(tmp_path, given="\ufeff" + "\r\n".join(lines), FASTZK_SERVERS=hosts)
    assert said.stdout.split() == ["/cfg", "/page"]
    assert client.get("/cfg")[0] == b'{"host":"db1","port":5432}'
    assert client.get("/page")[0] == b"http://wiki/doc#install"
    assert client.exists("/never") is None
    for word in ("set /cfg -", "import /cfg", "queue push /q"):
        said = fastzk(tmp_path, given=f"# first\n{word}\ncreate /never\n", code=2, FASTZK_SERVERS=hosts)
        assert "standard input is where these commands come from" in said.stderr
        assert "that was line 2; those behind it are not done" in said.stderr
    assert client.get("/cfg")[0] == b'{"host":"db1","port":5432}'
    said = fastzk(tmp_path, "-o", "json", given="ls /\n\nget /none\n", code=1, FASTZK_SERVERS=hosts)
    told = {"error": "there is no znode /none", "type": "NoNodeError", "code": 1, "line": 3}
    assert json.loads(said.stderr) == told


@pytest.mark.timeout(60)
def test_a_line_may_be_of_any_length(do: Do) -> None:
    """It is done or refused, whatever in it is long; zkCli's C shell once wrote it behind its buffer."""
    long = "x" * 3_000_000
    for line, code in [(long, 2), (f"get /{long}", 1), (f"create /a {long}", 1), (f"create /a '{long}", 1), (f"ls / -{long}", 2)]:
        assert do(line, code)
    assert do("ls /")


def test_data_may_begin_with_a_dash_and_options_stay_options(client: Client, do: Do) -> None:
    do("create /a -5")
    assert client.get("/a")[0] == b"-5"
    do("set -v -1 /a -3s")
    assert client.get("/a")[0] == b"-3s"
    assert "stands behind `--`" in do("set /a -x", code=2)
    do("set /a -- -x")
    assert client.get("/a")[0] == b"-x"
    assert "DATA with a space in it stands in quotes" in do('create /b {"a": 1}', code=2)
    assert "No such option" in do("get -5", code=2)
    assert "No such option" in do("set -5 x", code=2)
    assert json.loads(do("get -o json /a"))["data"] == "-x"
    assert do("get /a") == "-x\n", "the next command is not asked for JSON"


def test_what_is_typed_from_habit_is_done_or_the_error_says_how(hosts: str, client: Client, do: Do) -> None:
    """Of zkCli's users, redis-cli's and a shell's."""
    client.create("/app/db", b"x", makepath=True)
    assert do("LS /app") == "db\n"
    assert do("getacl /app") == "world:anyone:cdrwa\n"
    do("addauth digest:me:pw")
    assert "digest:me" in do("whoami")
    for line in ("get -h", "help get", "help queue push"):
        assert "Usage: " in do(line)
    do("create -e /eph")
    for line, code, says in [
        ("rmr /app", 2, "Here it is `deleteall`"),
        ("conect", 2, "'connect'"),
        ("queue add /q x", 2, "Here it is `push`"),
        ("context rm prod", 2, "Here it is `remove`"),
        ("help nonsense", 2, "No such command 'nonsense'"),
        ("help ls nonsense", 2, "`ls` has no commands of its own"),
        ("set /app two words", 2, "DATA with a space in it stands in quotes"),
        ("ls / --timeout 3", 2, "stands before the command: `fastzk --timeout ... ls`"),
        (f"ls / -s {hosts}", 2, f"`fastzk -s {hosts} ls`"),
        (hosts, 2, f"`-s {hosts}`"),
        ("addauth me", 1, "a credential is SCHEME:CREDENTIAL"),
        ("create /eph/x", 1, "its parent is ephemeral"),
        ("lock /l 'echo hi'", 127, "`sh -c LINE`"),
        ("reconfig -remove 4 -v x", 2, "'x' is no number in hex"),
        ("reconfig -add '4=127.0.0.1:1;127.0.0.1:2'", 1, "stands alone"),
    ]:
        assert says in do(line, code=code)


def test_a_password_in_an_acl_is_not_taken_for_its_hash(client: Client, do: Do) -> None:
    """Nobody but the super user could have used the znode any more."""
    client.create("/a")
    right = make_digest_acl("me", "pw", all=True)
    for line in ("setAcl /a digest:me:pw:cdrwa", "create /b x digest:me:pw:cdrwa"):
        assert f"it is digest:{right.id.id}" in do(line, code=2).replace("\n", "")
        assert "--digest-alg" in do(line, code=2)
    assert "the servers have hidden the hash" in do("setAcl /a digest:me:x:cdrwa", code=2)
    assert client.exists("/b") is None
    do("setAcl /a world:anyone:cdrwa,digest:me:pw:r")  # who means it may have it, and is told
    do(f"setAcl /a digest:{right.id.id}:cdrwa")
    do("addauth digest me:pw")
    assert do("getAcl /a") == f"digest:{right.id.id}:cdrwa\n"
    do("setAcl /a world:anyone:cdrwa")


def test_the_other_protocol_s_port_is_named_with_how_to_use_it(hosts: str, tmp_path: Path) -> None:
    """The way to ZooKeeper's protocol is asked what it speaks, too, and goes on."""
    told = fastzk(tmp_path, "-s", f"zk://{hosts}", "--connect-timeout", "0.5", "ls", code=69).stderr
    assert told.endswith(f"or say {hosts}\n")
    assert told.count("\n") == 1


def test_what_is_printed_in_base64_is_taken_again(hosts: str, client: Client, tmp_path: Path) -> None:
    client.create("/a", bytes(range(256)))
    printed = fastzk(tmp_path, "get", "-b", "/a", FASTZK_SERVERS=hosts).stdout
    client.create("/b")
    fastzk(tmp_path, "set", "-b", "/b", "-", given=printed[:76] + "\n" + printed[76:], FASTZK_SERVERS=hosts)
    assert client.get("/b")[0] == bytes(range(256))


def test_tab_completes_a_path_with_a_space(hosts: str, client: Client) -> None:
    client.create("/two words")
    connection = Connection(Place(hosts), 10.0, is_json=False)
    with closing(connection):
        assert connection.client.exists("/two words")
        found = Words(connection).get_completions(Document("get /tw"), CompleteEvent())
        assert [each.text for each in found] == ["'/two words'"]


def test_an_exit_code_says_whether_it_is_there(client: Client, do: Do) -> None:
    client.create("/a")
    assert do("exists /a") == "yes\n"
    do("exists /b", code=1)
    client.create("/a/name")
    assert do("find /a 'n*'") == do("find 'n*' /a") == "/a/name\n", "in the order of find(1), too"


def test_a_queue_is_looked_at(client: Client, do: Do) -> None:
    do("queue push /q one two")
    assert [line.split()[-1] for line in do("queue ls /q").splitlines()] == ["one", "two"]
    assert do("queue len /q") == "2\n"
    assert "there is no queue /none" in do("queue ls /none", code=1)


def test_a_node_that_stands_alone_has_a_status(hosts: str, client: Client, do: Do) -> None:
    (node,) = json.loads(do("status -o json"))
    assert (node["node"], node["role"], node["znodes"]) == (hosts, "standalone", client.get_all_children_number("/") + 1)
    assert "standalone" in do("status")


def test_programs_are_told_errors_as_json(hosts: str, tmp_path: Path) -> None:
    nobody = f"127.0.0.1:{free_ports(1)[0]}"
    for words, code, kind in [
        (("-s", nobody, "--connect-timeout", "0.2", "ls"), 69, "ClientTimeoutError"),
        (("-s", hosts, "ls", "--nonsense"), 2, "NoSuchOption"),
        (("--host", "127.0.0.1", "ls"), 2, "NoSuchOption"),
        (("-s", "host:port", "ls"), 1, "ConfigurationError"),
        (("--context", "none", "ls"), 1, "ClickException"),
    ]:
        told = json.loads(fastzk(tmp_path, "-o", "json", *words, code=code).stderr)
        assert (told["type"], told["code"]) == (kind, code)
        assert ("`-s HOST:PORT,...`" in told["error"]) is (words[0] == "--host")


def test_bash_completes_commands_and_live_paths(hosts: str, client: Client, tmp_path: Path) -> None:
    client.create("/app/name", makepath=True)
    for words, offered in [("fastzk compl", ["completion"]), ("fastzk get /a", ["/app", "/app/name"])]:
        typed = f"COMP_WORDS=({words}); COMP_CWORD={words.count(' ')}; _fastzk_completion {PROGRAM}; echo ${{COMPREPLY[@]}}"
        script = f"source <({PROGRAM} completion bash); {typed}"
        done = subprocess.run(
            ["bash", "-c", script], env=environment(tmp_path, FASTZK_SERVERS=hosts), capture_output=True, text=True
        )
        assert (done.stdout.split(), done.stderr) == (offered, "")


# ---- trees


def test_an_import_changes_what_it_mentions_and_nothing_else(client: Client, do: Do, tmp_path: Path) -> None:
    file = tmp_path / "tree"
    client.create("/app/db", b"keep", makepath=True)
    file.write_text('{"path": "/db", "acl": "world:anyone:cdr"}\n')
    do(f"import /app {file}")
    assert (client.get("/app/db")[0], client.get_acls("/app/db")[0][0].perms) == (b"keep", 13)
    file.write_text('{"path": "/d", "data": "base"}\n{"path": "/d", "data": "override"}\n')
    for _ in range(2):
        assert do(f"import /app {file}") == "1 znodes\n"
        assert client.get("/app/d")[0] == b"override"
    file.write_text('{"path": "/far/below/url", "data": "x"}\n{"path": "/far", "data": "y"}\n')
    do(f"import /new {file}")
    assert (client.get("/new/far/below/url")[0], client.get("/new/far")[0]) == (b"x", b"y")


def test_an_import_takes_what_tools_and_editors_make_of_an_export(client: Client, do: Do, tmp_path: Path) -> None:
    znodes = [{"path": "/", "data": ""}, {"path": "/name", "data": "Zoë\nMüller"}, {"path": "/port", "data": "2181"}]
    pretty = "\n".join(json.dumps(each, indent=2) for each in znodes)  # jq .
    file = tmp_path / "tree"
    for number, text in enumerate([pretty, json.dumps(znodes, indent=2), "\ufeff" + pretty.replace("\n", "\r\n")]):
        for encoding in ("utf-8", "utf-16"):
            file.write_bytes(text.encode(encoding))
            path = f"/{encoding}{number}"
            assert do(f"import {path} {file}") == "3 znodes\n"
            assert client.get(f"{path}/name")[0] == "Zoë\nMüller".encode()
            assert client.get(f"{path}/port")[0] == b"2181"


def test_an_import_of_nothing_is_told(hosts: str, tmp_path: Path) -> None:
    assert "there is nothing in standard input" in fastzk(tmp_path, "import", "/app", FASTZK_SERVERS=hosts).stderr


@pytest.mark.parametrize(
    ("data", "says"),
    [
        (b'{"path": "/", "data": null}', 'line 1 of {}: data is text or {{"base64": "..."}}, not null'),
        (b'{"path": "/", "data": "new"}\n{"path": "/db", "value": "x"}', "line 2 of {}: 'value' is not among path, data and acl"),
        (b'{"path": "/", "data": "new"}\n{"path": "/db", "data": 5}', "line 2 of {}: data is text or"),
        ('{"path": "/", "data": "Zoë"}'.encode("latin-1"), "{}, line 1: is not UTF-8"),
        (b'[{"path": "/", "data": "new"},\n', "line 1 of {}: Expecting"),
        (b'{"path": "/", "data": "new"}, {}', "line 1 of {}: "),
        (b'{"path": "/", "data": "new", "acl": ["world:anyone:r"]}', "line 1 of {}: acl is text, as in world:anyone:cdrwa"),
        (b'{"path": "/", "data": "new", "acl": "digest:\\ud800:r"}', "line 1 of {}: "),
        (b'{"path": "/", "data": "new", "acl": ""}', 'line 1 of {}: acl is text, as in world:anyone:cdrwa, not ""'),
        (b'{"path": "/", "data": "new"}\n{"path": "/db", "acl": "wrld:anyone:r"}', "line 2 of {}: wrld:anyone names nobody"),
        (b'{"path": "/", "data": "new"}\n{"path": "/db", "acl": "auth::r,ip:1.2.3:r"}', "line 2 of {}: ip:1.2.3 names nobody"),
        (b'{"path": "/", "data": "new"}' + b"[" * 100_000, "line 1 of {}: "),
    ],
)
def test_an_import_that_is_not_understood_changes_nothing(client: Client, do: Do, tmp_path: Path, data: bytes, says: str) -> None:
    client.create("/app", b"old")
    file = tmp_path / "tree"
    file.write_bytes(data)
    assert says.format(file) in do(f"import /app {file}", code=1)
    assert client.get("/app")[0] == b"old"


def test_a_backup_comes_back_whatever_its_acls_name(client: Client, do: Do, tmp_path: Path) -> None:
    names = ["CN=me,O=we", r"CN=client\=1,O=Acme\, \"Inc.\""]
    acl = [ACL(31, Id("world", "anyone")), *(ACL(1, Id("x509", name)) for name in names), ACL(0, Id("ip", "10.0.0.1"))]
    client.create("/app", b"data", acl=acl)
    do(f"export /app {tmp_path}/tree")
    do(f"import /back {tmp_path}/tree")
    assert client.get_acls("/back")[0] == acl
    client.create("/other")
    do(f"setAcl /other '{do('getAcl /app').strip()}'")
    assert client.get_acls("/other")[0] == acl


def test_who_writes_nonsense_into_a_quota_is_told_its_form(nodes: Ensemble, do: Do) -> None:
    wait_for(lambda: "hold from now on" in nodes.node(1).log_path.read_text(), 20, "the newest rules")
    do("create /app")
    do("setquota /app -N 10")
    assert "as in count=10,bytes=1000" in do("set /zookeeper/quota/app/zookeeper_limits count=abc", code=1)
    do("delquota /app")
    do("delete /app")


def test_an_import_opens_nothing_that_is_closed(hosts: str, client: Client, do: Do, tmp_path: Path) -> None:
    """Unless a line is about the ACL alone.  Nor does it need the right to change an ACL that is as it should be."""
    file = tmp_path / "tree"
    closed = [ACL(3, Id("ip", "127.0.0.1")), make_digest_acl("me", "pw", all=True)]
    client.create("/app", acl=closed)
    for acl in (text_of_acl(closed), "world:anyone:cdrwa"):
        file.write_text(json.dumps({"path": "/", "data": acl, "acl": acl}))
        do(f"import /app {file}")
        assert client.get("/app")[0] == acl.encode()
    with Client(hosts, auth_data=[("digest", "me:pw")]) as owner:
        assert owner.get_acls("/app")[0] == closed
    file.write_text('{"path": "/", "data": "new", "acl": "ip:10.0.0.1:cdrwa"}')
    assert "the ACL of /app, or of its parent, does not allow it" in do(f"import /app {file}", code=1)
    assert client.get("/app")[0] != b"new"


@pytest.mark.parametrize(
    ("now", "copied", "later"),
    [
        ("ip:127.0.0.1:cdrwa", "world:anyone:r", "ip:127.0.0.1:cdrwa"),
        ("ip:127.0.0.1:cdrwa", "world:anyone:r,sasl:bob:a", "ip:127.0.0.1:cdrwa"),
        ("ip:127.0.0.1:cdrwa", "ip:127.0.0.1:r,sasl:bob:a", "ip:127.0.0.1:r,sasl:bob:a"),
        ("ip:127.0.0.1:cdrwa,sasl:bob:r", "ip:127.0.0.1:cdrwa,world:anyone:cdwa", "ip:127.0.0.1:cdrwa"),
        ("ip:127.0.0.1:cdrwa,world:anyone:r", "world:anyone:rw", "ip:127.0.0.1:cdrwa,world:anyone:r"),
        ("world:anyone:cdrwa", "world:anyone:r", "world:anyone:r"),
    ],
)
def test_nor_does_one_that_takes_rights_away(client: Client, do: Do, tmp_path: Path, now: str, copied: str, later: str) -> None:
    do(f"create /app old {now}")
    (tmp_path / "tree").write_text(json.dumps({"path": "/", "data": "new", "acl": copied}))
    do(f"import /app {tmp_path}/tree")
    assert (do("getAcl /app").strip(), client.get("/app")[0]) == (later, b"new")


@pytest.mark.parametrize(
    ("line", "code", "says"),
    [
        ("create /app secret ''", 2, "the ACL is empty"),
        ("create /app secret auth::cdrwa", 1, "auth::PERMS needs somebody who has logged in"),
        ("setquota ip:nonsense -r 5", 2, "no client is called ip:nonsense"),
        ("setquota user:bob -r 5", 2, "no client is called user:bob"),
        (f"setquota /app -B {2**63}", 2, "is not in the range"),
        ("addauth digest bob top-secret", 2, "with a colon"),
        ("addauth digest -top-secret", 2, "with a colon"),
    ],
)
def test_a_slip_in_who_may_what_changes_nothing(client: Client, do: Do, line: str, code: int, says: str) -> None:
    told = do(line, code=code)
    assert (says in told, "top-secret" in told) == (True, False)
    assert (client.exists("/app"), client.get_children("/zookeeper/quota")) == (None, [])


def test_the_history_has_no_password_behind_a_mistyped_command(client: Client, do: Do) -> None:
    for line in ("adauth digest bob:top-secret", "login sasl bob:top-secret", "adauth sasl:bob:top-secret", "lss /digest"):
        do(line, code=2)
    told = do("history")
    assert ("top-secret" in told, "lss /digest" in told) == (False, True)


def test_an_export_is_its_owners_alone(hosts: str, client: Client, do: Do, tmp_path: Path) -> None:
    client.create("/app", "Zoë".encode(), acl=[ACL(31, Id("ip", "127.0.0.1"))])
    file = tmp_path / "tree"
    for _ in range(2):
        do(f"export /app {file}")
        assert file.stat().st_mode & 0o777 == 0o600
        file.chmod(0o644)
    with file.open("w") as target:
        elsewhere = environment(tmp_path, PYTHONIOENCODING="latin-1")
        done = subprocess.run(
            [PROGRAM, "-s", hosts, "export", "/app"], stdout=target, stderr=subprocess.PIPE, text=True, env=elsewhere
        )
    assert done.returncode == 0
    assert "every user of this machine can read that file" in done.stderr
    do(f"import /back {file}")
    assert client.get("/back")[0] == "Zoë".encode(), "it is UTF-8 wherever it is written"


class Checked(Client):
    """Has a stranger look at a znode after each write."""

    def __init__(self, hosts: str, stranger: Client, path: str) -> None:
        super().__init__(hosts, auth_data=[("digest", "me:pw")])
        self.seen: list[bytes] = []
        self._stranger, self._path = stranger, path

    def _look(self) -> None:
        try:
            self.seen.append(self._stranger.get(self._path)[0])
        except NoAuthError:
            self.seen.append(b"")

    def set_async(self, path: str, value: bytes, version: int = -1) -> AsyncResult[ZnodeStat]:
        result = super().set_async(path, value, version)
        result.wait()
        self._look()
        return result

    def set_acls_async(self, path: str, acls: Sequence[ACL], version: int = -1) -> AsyncResult[ZnodeStat]:
        result = super().set_acls_async(path, acls, version)
        result.wait()
        self._look()
        return result


@pytest.mark.parametrize("is_closing", [True, False])
def test_what_is_closed_is_at_no_time_open(hosts: str, client: Client, is_closing: bool) -> None:
    """A znode that all can read becomes a secret, and a secret becomes one that all can read."""
    mine, everybodys = [make_digest_acl("me", "pw", all=True)], [make_digest_acl("me", "pw", all=True), ACL(1, ANYONE)]
    before, after = (everybodys, mine) if is_closing else (mine, everybodys)
    client.create("/a", b"public" if is_closing else b"secret", acl=before)
    with Checked(hosts, client, "/a") as writer:
        put(writer, "/a", [Copied("/", b"secret" if is_closing else b"public", after)], is_mirror=True)
        assert writer.get("/a")[0] == (b"secret" if is_closing else b"public")
        assert writer.get_acls("/a")[0] == after
        assert b"secret" not in writer.seen
        assert len(writer.seen) > 1
        writer.delete("/a")


# ---- who we are


def test_a_credential_is_not_shown_in_the_list_of_processes(hosts: str, client: Client, tmp_path: Path) -> None:
    for words in (["--auth", "digest:me:top-secret"], ["--auth=digest:me:top-secret"]):
        pipe = subprocess.PIPE
        with subprocess.Popen([PROGRAM, "-s", hosts, *words], stdin=pipe, stdout=pipe, env=environment(tmp_path)) as running:
            assert running.stdin is not None
            assert running.stdout is not None
            running.stdin.write(b"whoami\n")
            running.stdin.flush()
            assert b"digest:me" in running.stdout.readline() + running.stdout.readline(), "it is used all the same"
            shown = Path(f"/proc/{running.pid}/cmdline").read_bytes()
            assert (b"--auth" in shown, b"top-secret" in shown) == (True, False)


def test_who_we_are_comes_from_a_file_or_the_environment(hosts: str, tmp_path: Path) -> None:
    file = tmp_path / "who"
    file.write_bytes(codecs.BOM_UTF8 + b"# see: wiki\r\ndigest:me:my pw\r\n")
    file.chmod(0o600)
    said = fastzk(tmp_path, "--auth-file", str(file), "whoami", FASTZK_SERVERS=hosts, FASTZK_AUTH="digest:you:x")
    assert ("digest:me" in said.stdout, "digest:you" in said.stdout, said.stderr) == (True, False, "")
    said = fastzk(
        tmp_path, "whoami", FASTZK_SERVERS=hosts, FASTZK_AUTH="digest:you:my pw digest:them:y", FASTZK_AUTH_FILE=str(file)
    )
    assert [name in said.stdout for name in ("digest:me", "digest:you", "digest:them")] == [True] * 3
    file.write_text("# me\nbob:pw\n")
    file.chmod(0o644)
    told = fastzk(tmp_path, "--auth-file", str(file), "whoami", code=1, FASTZK_SERVERS=hosts).stderr
    assert f"every user of this machine can read {file}" in told
    assert f"do not accept the credential of {file}, line 2; a credential is SCHEME:CREDENTIAL" in told
    file.write_text("--auth digest:me:pw\n")
    told = fastzk(tmp_path, "--auth-file", str(file), "whoami", code=1, FASTZK_SERVERS=hosts).stderr
    assert f"{file}, line 1: a credential is SCHEME:CREDENTIAL" in told
