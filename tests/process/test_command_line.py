"""Goal: `fastzk` does what its help says, tells errors to people, and is a shell that one likes.

Method: the installed program, as a process, at one real node; the shell through a pseudo-terminal."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pexpect
import pytest
from click.testing import CliRunner

from fastzk import Client
from fastzk.cli.program import cli
from fastzk.data import OPEN_ACL_UNSAFE, make_acl, make_digest_acl
from fastzk.recipes import Lock
from fastzk.testing.ensemble import Ensemble, four_letter_word, free_ports, process_name, wait_for
from support.command import PROGRAM, environment, fastzk
from support.cutting import Fate, FrameCutter

pytestmark = pytest.mark.process

WAIT_S = 20.0

Run = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture(scope="module")
def node(disk: Path) -> Iterator[Ensemble]:
    with Ensemble(1, disk) as nodes:
        yield nodes


@pytest.fixture
def client(node: Ensemble) -> Iterator[Client]:
    """A client; the tree is empty afterwards."""
    with Client(node.native_hosts) as client:
        yield client
        for name in client.get_children("/"):
            if name != "zookeeper":
                client.delete(f"/{name}", recursive=True)


@pytest.fixture
def run(node: Ensemble, tmp_path: Path) -> Run:
    """Runs `fastzk` with these words; what it is given is text."""

    def run(*words: str, given: str = "", code: int = 0) -> subprocess.CompletedProcess[str]:
        return fastzk(tmp_path, *words, given=given, code=code, FASTZK_SERVERS=node.native_hosts)

    return run


def test_znodes_as_zkcli_has_them(client: Client, run: Run) -> None:
    assert run("create", "/a", "hello").stdout == "/a\n"
    assert run("get", "/a").stdout == "hello", "a pipe gets what is there, and no more"
    run("set", "-v", "0", "/a", "-", given="from a pipe")
    assert json.loads(run("-o", "json", "get", "-s", "/a").stdout)["stat"]["version"] == 1
    assert "dataVersion = 1" in run("stat", "/a").stdout
    run("create", "-p", "/a/b/c")
    assert run("create", "-s", "/a/n-").stdout == "/a/n-0000000001\n"
    assert run("ls", "/a").stdout == "b\nn-0000000001\n"
    assert run("ls", "-R", "/a").stdout.split() == ["/a", "/a/b", "/a/b/c", "/a/n-0000000001"]
    assert run("getAcl", "/a").stdout == "world:anyone:cdrwa\n"
    run("setAcl", "-R", "/a/b", "world:anyone:cdr")
    assert client.get_acls("/a/b/c")[0][0].perms == 13
    run("deleteall", "/a")
    assert client.exists("/a") is None


def test_errors_say_what_to_do(client: Client, run: Run) -> None:
    client.create("/a/b", makepath=True)
    for words, code, told in [
        (("get", "/none"), 1, "there is no znode /none"),
        (("create", "/a"), 1, "/a exists already"),
        (("delete", "/a"), 1, "`deleteall /a`"),
        (("set", "-v", "7", "/a", "x"), 1, "`stat /a` tells which"),
        (("get", "/a/../b"), 1, "/a/../b"),
        (("create", "-e", "/e"), 2, "would go with this command"),
        (("setAcl", "/a", "world"), 2, "'world' is not scheme:id:perms"),
        (("gte", "/a"), 2, "gte"),
        (("reconfig",), 2, "who joins"),
        (("setquota", "/a"), 2, "how much?"),
        (("listquota", "/a"), 1, "`setquota` gives it one"),
        (("addWatch", "/a"), 2, "`watch -R /a` prints changes"),
        (("connect", "h:1"), 2, "a single command has -s"),
        (("addauth", "digest", "me:x"), 2, "a single command has --auth"),
        (("reconfig", "-remove", "2"), 1, "fastzk: "),
        (("-s", f"127.0.0.1:{free_ports(1)[0]}", "--timeout", "0.5", "ls"), 69, "no server answers at 127.0.0.1"),
        (("-s", "host:port", "ls"), 1, "'host:port' is not host:port"),
    ]:
        done = run(*words, code=code)
        assert told in done.stderr, done.stderr
        assert done.stdout == ""


def test_trees_are_drawn_found_copied_and_come_back_from_a_file(client: Client, run: Run, tmp_path: Path) -> None:
    client.create("/app/db/url", b"postgres", makepath=True)
    client.create("/app/key", b"\xff\x00")
    client.create("/app/alive", ephemeral=True)
    assert run("tree", "/app").stdout == "/app\n├── alive\n├── db\n│   └── url\n└── key\n"
    assert run("find", "u*").stdout == "/app/db/url\n"
    assert run("find", "nobody", code=1).stdout == ""
    assert run("cp", "/app", "/copy/of").stdout == "4 znodes\n"
    assert client.get("/copy/of/key")[0] == b"\xff\x00"
    run("cp", "/app", "/app/in", code=2)
    file = tmp_path / "tree"
    file.write_text("precious")
    assert "there is no znode /none" in run("export", "/none", str(file), code=1).stderr
    assert (file.read_text(), list(tmp_path.glob(".tree*"))) == ("precious", [])
    run("export", "/app", str(file))
    assert run("import", "/back", str(file)).stdout == "4 znodes\n"
    assert run("import", "/back", given=run("export", "/app").stdout).stdout == "4 znodes\n", "a second time, and through a pipe"
    assert client.get("/back/db/url")[0] == b"postgres"
    assert "line 2 of" in run("import", "/wrong", given='{"path": "/"}\n{"path": 7}\n', code=1).stderr


def test_who_may_write_and_not_read_can_import(client: Client, run: Run) -> None:
    client.create("/shut", b"before", acl=[make_acl("world", "anyone", write=True, create=True, admin=True)])
    assert run("import", "/shut", given='{"path": "/", "data": "after"}').stdout == "1 znodes\n"
    client.set_acls("/shut", OPEN_ACL_UNSAFE)
    assert client.get("/shut")[0] == b"after"


def test_what_may_not_be_seen_is_told_and_the_rest_is_shown(client: Client, run: Run) -> None:
    client.create("/a/closed/deep", makepath=True)
    client.create("/a/open")
    client.set_acls("/a/closed", [make_digest_acl("me", "secret", all=True)])
    for words, shown in [
        (("ls", "-R", "/a"), "/a\n/a/closed\n/a/open\n"),
        (("tree", "/a"), "/a\n├── closed\n└── open\n"),
        (("find", "o*", "/a"), "/a/open\n"),
    ]:
        done = run(*words, code=1)
        assert (done.stdout, done.stderr) == (shown, "fastzk: the ACL of /a/closed does not let you see what is below it\n")
    client.add_auth("digest", "me:secret")


def test_everything_is_deleted_but_what_the_servers_keep(client: Client, run: Run) -> None:
    client.create("/a/b", makepath=True)
    client.create("/c")
    assert run("deleteall", "/").stderr == "fastzk: / and /zookeeper stay, which are the servers' own\n"
    assert client.get_children("/") == ["zookeeper"]
    client.create("/a")
    assert client.delete("/", recursive=True)
    assert client.get_children("/") == ["zookeeper"]


def test_a_root_that_is_missing_is_named(node: Ensemble, client: Client, tmp_path: Path) -> None:
    for words in (("ls",), ("tree",), ("create", "/x")):
        told = fastzk(tmp_path, "-s", f"{node.native_hosts}/no/root", *words, code=1).stderr
        assert "there is no znode /no/root" in told


def test_data_is_bytes_and_what_cannot_be_written_is_told_in_a_line(node: Ensemble, client: Client, run: Run) -> None:
    run("create", "/a", os.fsdecode(b"\xff\xfe"))
    assert client.get("/a")[0] == b"\xff\xfe"
    for word in ("get", "ls"):
        with open("/dev/full", "w") as full:
            done = subprocess.run(
                [PROGRAM, "-s", node.native_hosts, word, "/a" if word == "get" else "/"], stdout=full, stderr=subprocess.PIPE
            )
        assert (done.returncode, done.stderr) == (1, b"fastzk: No space left on device\n")


def test_a_command_gets_the_descriptors_of_its_caller_and_no_others(client: Client) -> None:
    line = '"$0" -s "$1" lock /l -- sh -c "cat <&7; ls /proc/\\$\\$/fd; true" 7<<END\ngiven\nEND'
    done = subprocess.run(["sh", "-c", line, PROGRAM, client_hosts(client)], capture_output=True, text=True, timeout=WAIT_S)
    assert done.stdout.split() == ["given", "0", "1", "2", "7"], done.stderr


def test_a_command_runs_under_a_lock(client: Client, run: Run, tmp_path: Path) -> None:
    assert run("lock", "/l", "--", "sh", "-c", "echo $FASTZK_TOKEN; exit 3", code=3).stdout.strip().isdigit()
    holding = subprocess.Popen([PROGRAM, "-s", client_hosts(client), "lock", "/l", "--", "sleep", "60"], start_new_session=True)
    wait_for(lambda: client.exists("/l") and client.get_children("/l"), WAIT_S, "the lock to be taken")
    assert (
        "/l is taken by"
        in run("lock", "--wait", "0.1", "/l", "--", "true", code=1).stderr
        + run("lock", "--wait", "0", "/l", "--", "true", code=1).stderr
    )
    holding.send_signal(signal.SIGTERM)
    assert holding.wait(WAIT_S) == 128 + signal.SIGTERM
    run("elect", "/l", "--", "true")
    assert "no-such-program: No such file" in run("lock", "/l", "--", "no-such-program", code=127).stderr
    assert client.get_children("/l") == []


def client_hosts(client: Client) -> str:
    info = client.server_info()
    return f"{info.host}:{info.port}"


def test_a_job_that_fails_is_told_from_a_lock_that_is_taken(client: Client, run: Run) -> None:
    with Lock(client, "/l"):
        for wait_s in ("0", "0.1"):
            assert "/l is taken by" in run("lock", "-E", "75", "--wait", wait_s, "/l", "--", "true", code=75).stderr
    assert run("lock", "-E", "75", "/l", "--", "false", code=1).stderr == ""
    assert "No such option '--waits'" in run("lock", "--waits", "2", "/l", "true", code=2).stderr
    run("queue", "push", "/q", "-5")
    assert run("queue", "pop", "/q").stdout == "-5"


def test_items_go_through_a_queue(client: Client, run: Run) -> None:
    run("queue", "push", "/q", "one", "two")
    run("queue", "push", "--priority", "1", "/q", given="urgent")
    assert run("queue", "pop", "/q").stdout == "urgent"
    assert run("queue", "pop", "/q", "--", "sh", "-c", "cat; exit 4", code=4).stdout == "one"
    assert run("queue", "pop", "/q", "--", "cat").stdout == "one", "what failed is given back"
    assert run("queue", "pop", "/q").stdout == "two"
    assert "is empty" in run("queue", "pop", "--wait", "0", "/q", code=1).stderr


def test_who_finds_its_item_removed_does_not_blame_its_session(client: Client, run: Run) -> None:
    run("queue", "push", "/q", "one")
    purge = [PROGRAM, "-s", client_hosts(client), "deleteall", "/q"]
    assert "somebody has taken away this item of /q" in run("queue", "pop", "/q", "--", *map(str, purge), code=1).stderr


def test_changes_are_told(client: Client) -> None:
    command = [PROGRAM, "-s", client_hosts(client), "-o", "json", "watch", "-R", "-n", "2", "/"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as watching:
        assert watching.stderr is not None
        assert watching.stderr.readline() == "watching /\n"
        client.create("/a")
        client.set("/a", b"x")
        told = [json.loads(line) for line in watching.communicate(timeout=WAIT_S)[0].splitlines()]
    assert [(event["type"], event["path"]) for event in told] == [("CREATED", "/a"), ("CHANGED", "/a")]


def test_changes_are_told_by_the_next_session_too(client: Client) -> None:
    """Who watches is stopped for longer than his session lives, and goes on."""
    command = [PROGRAM, "-s", client_hosts(client), "--timeout", "4"]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as watching, ExitStack() as ending:
        ending.callback(watching.kill)  # one that is stopped would be waited for for ever
        assert watching.stdin is not None
        assert watching.stdout is not None
        watching.stdin.write("create -e /mine\nwatch -R -n 2 /a\n")
        watching.stdin.close()
        assert watching.stdout.readline() == "/mine\n"
        assert watching.stderr is not None
        assert watching.stderr.readline() == "watching /a\n"
        watching.send_signal(signal.SIGSTOP)
        wait_for(lambda: client.exists("/mine") is None, WAIT_S, "the session to end")
        watching.send_signal(signal.SIGCONT)
        assert "EXPIRED_SESSION /a" in (watching.stdout.readline() or pytest.fail(watching.stderr.read()))
        client.create("/a")
        assert "CREATED /a" in watching.stdout.readline()
        assert watching.wait(WAIT_S) == 0


def test_changes_are_told_though_no_new_session_is_to_be_had_for_long(node: Ensemble, client: Client) -> None:
    """His second connection tells that his session is over; all later ones are cut, for longer than a call waits."""
    native, is_open, pipe = node.node(1).native, False, subprocess.PIPE
    with ExitStack() as stack:
        gate = stack.enter_context(FrameCutter([native], lambda sender, number: Fate.PASSES if is_open else Fate.LOST))
        proxy = stack.enter_context(FrameCutter([native, native, *[gate.address] * 1000], lambda sender, number: Fate.PASSES))
        command = [PROGRAM, "-s", "{}:{}".format(*proxy.address), "--timeout", "4", "--connect-timeout", "3"]
        watching = stack.enter_context(subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True))
        stack.callback(watching.kill)
        watching.stdin.write("create -e /mine\nwatch -n 2 /a\n")
        watching.stdin.close()
        assert (watching.stdout.readline(), watching.stderr.readline()) == ("/mine\n", "watching /a\n")
        watching.send_signal(signal.SIGSTOP)
        wait_for(lambda: client.exists("/mine") is None, WAIT_S, "the session to end")
        watching.send_signal(signal.SIGCONT)
        wait_for(lambda: gate.cuts, WAIT_S, "a new session to be asked for")
        with contextlib.suppress(subprocess.TimeoutExpired):
            watching.wait(6)
        assert watching.returncode is None, watching.stderr.read()
        is_open = True
        assert "EXPIRED_SESSION /a" in watching.stdout.readline()
        client.create("/a")
        assert "CREATED /a" in watching.stdout.readline()
        assert watching.wait(WAIT_S) == 0


def test_commands_from_a_file_end_with_the_first_that_fails(client: Client, run: Run) -> None:
    assert run(given="create /a x   # comment\ncreate -e /e\nls /\n").stdout.split() == ["/a", "/e", "a", "e", "zookeeper"]
    run(given="get /none\ncreate /b\n", code=1)
    assert client.exists("/b") is None


def test_the_shell(node: Ensemble, client: Client, tmp_path: Path) -> None:
    """Completion, history, Ctrl-C, an event, and the node killed meanwhile."""
    client.create("/longname", b"data")

    def start() -> pexpect.spawn[str]:
        shell = pexpect.spawn(PROGRAM, ["-s", node.native_hosts], env=environment(tmp_path), encoding="utf-8", timeout=WAIT_S)
        shell.expect("Tab completes")
        shell.expect("> ")
        return shell

    shell = start()
    shell.send("get /lon\t")
    shell.expect("lone")  # a terminal that can do nothing is shown the last letter of what was completed
    shell.send("\r")
    shell.expect("data")
    shell.expect("> ")
    shell.send("half a line\x03")
    shell.expect("> ")
    shell.send("get -w /longname\r")
    shell.expect("data")
    shell.expect("> ")
    client.set("/longname", b"new")
    shell.expect("CHANGED /longname")
    shell.send("nonsense\r")
    shell.expect("No such command 'nonsense'")
    shell.expect("> ")
    node.node(1).kill9()
    node.restart(node.node(1))
    shell.send("get /longname\r")
    shell.expect("new")
    shell.expect("> ")
    shell.send("addauth digest me:secret\r")
    shell.expect("> ")
    shell.send("whoami\r")
    shell.expect("digest:me")
    shell.expect("> ")
    shell.send("quit\r")
    shell.expect(pexpect.EOF)
    shell.close()
    assert shell.exitstatus == 0
    shell = start()
    shell.send("\x1b[A\x1b[A\x1b[A\r")  # quit, whoami, get: what holds a secret is not kept
    shell.expect("new")
    shell.expect("> ")
    # On a terminal that can do nothing the prompt stands there before keys are read as they come; until then a Ctrl-D is lost.
    for _ in range(int(WAIT_S)):
        shell.send("\x04")
        if shell.expect([pexpect.EOF, pexpect.TIMEOUT], timeout=1) == 0:
            break
    assert shell.flag_eof
    (history,) = tmp_path.rglob("history")
    assert "secret" not in history.read_text()
    assert history.stat().st_mode & 0o077 == 0


def test_the_state_of_each_node(ensemble: Ensemble) -> None:
    command = [PROGRAM, "-s", ensemble.native_hosts]

    def status(*options: str, of: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run([*command, *options, "status", *of.split()], capture_output=True, text=True, timeout=60)

    assert status().returncode == 0
    roles = [node["role"] for node in json.loads(status("-o", "json").stdout)]
    assert sorted(roles) == ["follower", "follower", "leader"]
    listed = subprocess.run([*command, "config", "-c"], capture_output=True, text=True, timeout=60).stdout.strip()
    assert sorted(listed.split(",")) == sorted(ensemble.zk_hosts.split(","))
    killed = ensemble.followers()[0]
    killed.kill9()
    done = status()
    assert done.returncode == 1
    assert f"{killed.zk_host}  does not answer: Connection refused" in done.stdout
    assert "only a port of ZooKeeper's protocol tells" in status(of=ensemble.native_hosts).stdout
    done = status(of=f"--wait 600 {ensemble.native_hosts}")  # no wait mends that
    assert (done.returncode, done.stdout.count("is a native port")) == (1, 2)
    advised = re.search(r"`fastzk (-s \S+ status)` finds", done.stderr)
    assert advised, done.stderr
    told = subprocess.run([PROGRAM, *advised[1].split()], capture_output=True, text=True, timeout=60)
    assert "leader" in told.stdout
    top = pexpect.spawn(PROGRAM, [*command[1:], "top"], encoding="utf-8", timeout=WAIT_S, dimensions=(24, 200))
    for _ in range(2):
        top.expect("latency ms")
    top.send("\x03")
    top.expect(pexpect.EOF)
    top.close()
    assert top.exitstatus == 0
    alone = ensemble.leader()
    ensemble.followers()[0].kill9()
    wait_for(lambda: "not currently serving" in four_letter_word(alone.zk, "srvr"), WAIT_S, "the last one to give up")
    done = status("-s", f"zk://{ensemble.zk_hosts}")
    assert done.returncode == 1
    assert f"{alone.zk_host}  This ZooKeeper instance is not currently serving requests: " in done.stdout
    missing = r"no leader is known, and 2 of 3 voters must be there: nothing is heard of node \d at \S+, node \d at"
    wait_for(lambda: re.search(missing, status("-s", f"zk://{ensemble.zk_hosts}").stdout), WAIT_S, "the others to be missed")
    assert f"{killed.zk_host}  does not answer: Connection refused" in done.stdout
    assert status(of="--wait 0.1").returncode == 1
    with subprocess.Popen([*command, "status", "--wait", str(WAIT_S)], stdout=subprocess.PIPE, text=True) as waiting:
        for node in ensemble.nodes:
            if node is not alone:
                node.start()
        told, _ = waiting.communicate(timeout=2 * WAIT_S)
    assert waiting.returncode == 0, told
    assert told.count("follower") == 2


def test_once_a_node_with_a_new_disk_is_said_to_be_well_the_leader_may_die(disk: Path) -> None:
    """It serves a moment before it counts: who took that for the end of the repair was left without a majority."""
    with Ensemble(3, disk) as nodes:
        leader, (new, other) = nodes.leader(), nodes.followers()
        new.kill9()
        shutil.rmtree(new.data_dir)
        new.start()

        def is_well() -> bool:
            return CliRunner().invoke(cli, ["status", new.zk_host], standalone_mode=False).return_value == 0

        wait_for(is_well, WAIT_S, "status to be content")
        leader.kill9()
        with Client(f"{new.native_host},{other.native_host}") as client:
            client.create("/without-the-leader")


def test_status_says_when_one_of_several_servers_stands_alone(node: Ensemble) -> None:
    for servers, is_said in ((node.native_hosts, False), (f"{node.native_hosts},127.0.0.1:{free_ports(1)[0]}", True)):
        done = subprocess.run([PROGRAM, "-s", servers, "status"], capture_output=True, text=True, check=True)
        assert ("stands alone, though several servers were named" in done.stderr) == is_said


def test_status_says_what_the_native_port_of_a_lone_node_does_not_tell(node: Ensemble) -> None:
    for servers, is_said in ((node.native_hosts, True), (f"zk://{node.zk_hosts}", False)):
        done = subprocess.run([PROGRAM, "-s", servers, "status"], capture_output=True, text=True, check=True)
        assert ("would not show" in done.stderr) == is_said


def test_a_command_is_ended_when_its_lock_is_lost(node: Ensemble, client: Client) -> None:
    """Who holds the lock is stopped for longer than its session lives, and goes on."""
    command = [PROGRAM, "-s", node.native_hosts, "--timeout", "4", "lock", "/l", "--", "sh", "-c", "echo runs; exec sleep 60"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as holding:
        assert holding.stdout.readline() == "runs\n"  # who is stopped before it knows of its znode takes the lock anew
        assert client.get_children("/l")
        holding.send_signal(signal.SIGSTOP)
        wait_for(lambda: not client.get_children("/l"), WAIT_S, "the session to end")
        holding.send_signal(signal.SIGCONT)
        _, told = holding.communicate(timeout=WAIT_S)
    assert holding.returncode == 128 + signal.SIGTERM
    assert "and with it the right to run sh:" in told


@pytest.mark.parametrize("word", ["lock", "elect"])
def test_a_command_is_ended_when_somebody_removes_its_lock(node: Ensemble, client: Client, word: str) -> None:
    command = [PROGRAM, "-s", node.native_hosts, word, "/l", "--", "sleep", "60"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as holding:
        (name,) = wait_for(lambda: client.exists("/l") and client.get_children("/l"), WAIT_S, "the lock to be taken")
        client.delete(f"/l/{name}")
        _, told = holding.communicate(timeout=WAIT_S)
    assert holding.returncode == 128 + signal.SIGTERM
    assert f"/l was lost when its znode /l/{name} was removed, and with it the right to run sleep" in told


def test_behind_its_command_a_lock_waits_for_a_server_that_hangs_less_than_a_session(node: Ensemble, client: Client) -> None:
    command = [PROGRAM, "-s", node.native_hosts, "--timeout", "10", "lock", "/l", "--", "sh", "-c", "echo runs; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holding:
        assert holding.stdout.readline() == b"runs\n"
        os.kill(engine := node.node(1).engine_pid(), signal.SIGSTOP)
        try:
            holding.communicate(timeout=9)
        finally:
            os.kill(engine, signal.SIGCONT)
    assert holding.returncode == 0
    wait_for(lambda: not client.get_children("/l"), WAIT_S, "the lock to be free")


def test_a_command_is_ended_before_another_one_may_have_its_lock(node: Ensemble, client: Client) -> None:
    """Who holds the lock is cut off for good, so that nobody tells him that his session ends.  His command would rather not end."""
    stubborn = ["sh", "-c", "trap '' TERM; echo $$; exec sleep 60"]
    with FrameCutter([node.node(1).native], lambda sender, number: Fate.PASSES) as proxy:
        command = [PROGRAM, "-s", "{}:{}".format(*proxy.address), "--timeout", "4", "lock", "/l", "--", *stubborn]
        holding = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        assert holding.stdout is not None
        pid = int(holding.stdout.readline())
    try:
        wait_for(lambda: not process_name(pid), WAIT_S, "the command to end")
        assert client.get_children("/l"), "nobody else can have it yet"
        _, told = holding.communicate(timeout=WAIT_S)
    finally:
        holding.kill()
    assert holding.returncode == 128 + signal.SIGKILL
    assert "no server was heard for so long" in told


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM])
def test_nothing_of_a_command_outlives_the_one_that_holds_its_lock(node: Ensemble, client: Client, number: int) -> None:
    """A script, what it waits for, and what it has left in the background and without a parent."""
    script = "(sleep 61 & echo $!); sleep 62 & echo $! $$; wait"
    command = [PROGRAM, "-s", node.native_hosts, "lock", "/l", "--", "sh", "-c", script]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as holding:
        assert holding.stdout is not None
        pids = [int(word) for _ in range(2) for word in holding.stdout.readline().split()]
        wait_for(lambda: [process_name(pid) for pid in pids] == ["sleep", "sleep", "sh"], WAIT_S, "all of them to run")
        holding.send_signal(number)
    if number == signal.SIGTERM:
        assert holding.returncode == 128 + signal.SIGTERM
        assert [process_name(pid) for pid in pids] == ["", "", ""], "the lock is free before they have ended"
    wait_for(lambda: not any(map(process_name, pids)), WAIT_S, "them to end, too")


def test_a_command_under_a_lock_goes_on_when_its_terminal_is_gone(node: Ensemble, client: Client) -> None:
    """With nohup.  Without it the command ends."""
    script = "echo begun; read line; echo $line"
    for prefix, told, code in (["nohup"], "done\n", 0), ([], "", 128 + signal.SIGHUP):
        command = [*prefix, PROGRAM, "-s", node.native_hosts, "lock", "/l", "--", "sh", "-c", script]
        with subprocess.Popen(
            command,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
            start_new_session=True,
        ) as holding:
            assert holding.stdin is not None
            assert holding.stdout is not None
            assert holding.stdout.readline() == "begun\n"
            os.killpg(holding.pid, signal.SIGHUP)
            with contextlib.suppress(BrokenPipeError):
                holding.stdin.write("done\n")
                holding.stdin.close()
            assert (holding.stdout.read(), holding.wait(WAIT_S)) == (told, code)


def test_ctrl_c_is_the_commands_and_the_lock_is_kept_until_it_has_ended(node: Ensemble, client: Client) -> None:
    """Twice, to a script that cleans up, and has somebody in the background who does not hear it."""
    script = "(trap '' INT; exec sleep 60) & echo $!; trap 'sleep 0.5; exit 130' INT; while :; do sleep 0.05; done"
    command = [PROGRAM, "-s", node.native_hosts, "lock", "/l", "--", "bash", "-c", script]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, start_new_session=True) as holding:
        assert holding.stdout is not None
        pid = int(holding.stdout.readline())
        for _ in range(2):
            os.killpg(holding.pid, signal.SIGINT)
            assert client.get_children("/l"), "it is still at work"
        assert holding.wait(WAIT_S) == 130
    assert process_name(pid) == "", "the lock is free, and this goes on"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP, signal.SIGINT])
def test_who_stops_waiting_for_a_lock_leaves_the_queue(node: Ensemble, client: Client, number: int) -> None:
    with Lock(client, "/l"):
        waiting = subprocess.Popen([PROGRAM, "-s", node.native_hosts, "lock", "/l", "--", "true"], start_new_session=True)
        wait_for(lambda: len(client.get_children("/l")) == 2, WAIT_S, "the second in the queue")
        waiting.send_signal(number)
        assert waiting.wait(WAIT_S) == 128 + number
        assert len(client.get_children("/l")) == 1


def test_what_was_never_meant_is_refused(client: Client, run: Run) -> None:
    client.create("/kept")
    for words in ["deleteall", ""], ["set", "", "x"], ["lock", "", "--", "true"], ["cp", "/kept", ""]:
        assert "it is empty; the root is /" in run(*words, code=2).stderr
    assert client.exists("/kept")
    assert "--wait must stand before PATH" in run("lock", "/l", "--wait", "1", "--", "true", code=2).stderr
    assert "Missing argument" in run("lock", "/l", "--", "", code=2).stderr


def test_a_closed_output_changes_no_exit_code_unless_data_would_be_lost(node: Ensemble, client: Client) -> None:
    def ended(words: str) -> tuple[int, bytes]:
        done = subprocess.run(["sh", "-c", f"{PROGRAM} -s {node.native_hosts} {words}"], capture_output=True, check=False)
        return done.returncode, done.stdout + done.stderr

    for words, code in (("create /x y >&-", 0), ("get /x >&-", 0), ("get /none 2>&-", 1)):
        assert ended(words) == (code, b"")
    assert client.exists("/x")
    for words in ("set /x - <&-", "queue push /q <&-", "<&-"):
        code, said = ended(words)
        assert code == 2
        assert said.endswith(b"standard input is closed, and would be read\n")
    assert ended("queue push /q precious") == (0, b"")
    for words in ("queue pop /q", "export /x", f"backup {node.node(1).data_dir}"):
        code, said = ended(f"{words} >&-")
        assert (code, said.endswith(b"standard output is closed, and the data would be lost\n")) == (2, True)
    assert ended("queue pop /q") == (0, b"precious")


def test_what_a_command_leaves_in_the_background_is_left_alone(client: Client, run: Run) -> None:
    pid = int(run("lock", "/l", "--", "sh", "-c", "sleep 60 > /dev/null 2>&1 & echo $!").stdout)
    assert process_name(pid), "it has ended with the command"
    os.kill(pid, signal.SIGKILL)


def test_exists_says_no_only_when_it_has_asked(run: Run, client: Client, tmp_path: Path) -> None:
    """A script that takes 1 for "it is not there" would make anew, or give up, what is."""
    client.create("/closed", acl=[make_digest_acl("zoe", "secret", all=True)])
    run("exists", "/none", code=1)
    run("exists", "/closed", code=2)
    run("Exists", "/no\x01path", code=2)
    run("--auth-file", str(tmp_path / "none"), "exists", "/", code=2)
    run(given="exists /none\n", code=1)
    run(given="exists /closed\n", code=2)
    run("get", "/closed", code=1)
    client.delete("/closed")
