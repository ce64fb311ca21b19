"""Goal: `fastzk mirror` makes a copy and keeps it level, whatever the servers go through, and deletes only what it is told to.

Method: the installed program between two real nodes, of which one is killed and started again meanwhile."""

import shutil
import signal
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from fastzk import Client
from fastzk.cli.mirror import Mirror
from fastzk.cli.walking import LISTINGS_MAX
from fastzk.data import make_digest_acl
from fastzk.errors import NoNodeError
from fastzk.testing.ensemble import Ensemble, wait_for
from support.command import PROGRAM, environment, fastzk

pytestmark = pytest.mark.process

WAIT_S = 20.0


@pytest.fixture(scope="module")
def nodes(disk: Path) -> Iterator[tuple[Ensemble, Ensemble]]:
    with Ensemble(1, disk) as source, Ensemble(1, disk) as target:
        yield source, target


@pytest.fixture
def clients(nodes: tuple[Ensemble, Ensemble]) -> Iterator[tuple[Client, Client]]:
    """One at each, and empty trees."""
    me = [("digest", "me:secret")]
    with Client(nodes[0].native_hosts, auth_data=me) as source, Client(nodes[1].native_hosts, auth_data=me) as target:
        yield source, target
        for client in (source, target):
            for name in client.get_children("/"):
                if name != "zookeeper":
                    client.delete(f"/{name}", recursive=True)


def tree_of(client: Client, path: str) -> dict[str, bytes]:
    """All at and below a path, by what follows it; what goes meanwhile is left out."""
    found: dict[str, bytes] = {}
    waiting = [path]
    while waiting:
        each = waiting.pop()
        with suppress(NoNodeError):
            found[each.removeprefix(path)] = client.get(each)[0]
            waiting += [f"{each}/{name}" for name in client.get_children(each)]
    return found


@contextmanager
def started(command: list[str], home: Path) -> Iterator[subprocess.Popen[str]]:
    """A command that runs until it is told to end; or the test fails, and it is killed."""
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdout=pipe, stderr=pipe, text=True, env=environment(home)) as running:
        try:
            yield running
        finally:
            running.kill()


def test_a_copy_is_made_once(nodes: tuple[Ensemble, Ensemble], clients: tuple[Client, Client], tmp_path: Path) -> None:
    source, target = clients
    acl = [make_digest_acl("me", "secret", all=True), make_digest_acl("you", "secret", read=True)]
    source.create("/app/db/url", b"one", makepath=True)
    source.create("/app/box", container=True)
    source.create("/app/box/item", b"two")
    source.create("/app/alive", ephemeral=True)
    source.create("/app/closed", b"three", acl=acl)
    words = ("-s", nodes[0].native_hosts, "mirror", "--once", "--to", nodes[1].native_hosts, "/app", "/backup/app")
    assert "the ACL of /app/closed, or of its parent, does not allow it" in fastzk(tmp_path, *words, code=1).stderr
    assert "hide the ACL" in fastzk(tmp_path, "--auth", "digest:you:secret", *words, code=1).stderr
    words = ("--auth", "digest:me:secret", *words)
    assert fastzk(tmp_path, *words).stdout == "6 created, 0 changed, 0 deleted\n"
    assert target.get_acls("/backup/app/closed")[0] == acl
    target.create("/backup/app/extra/deep", makepath=True)
    target.create("/backup/app/theirs", ephemeral=True)
    source.set("/app/db/url", b"new")
    assert fastzk(tmp_path, *words).stdout == "0 created, 1 changed, 0 deleted\n"
    assert fastzk(tmp_path, *words, "--delete").stdout == "0 created, 0 changed, 2 deleted\n"
    assert sorted(target.get_children("/backup/app")) == ["box", "closed", "db", "theirs"]


def test_a_copied_queue_whose_numbers_would_not_go_on_is_named(
    nodes: tuple[Ensemble, Ensemble], clients: tuple[Client, Client], tmp_path: Path
) -> None:
    source, target = clients
    for queue, taken in (("/app/used", 8), ("/app/whole", 0)):
        for made in [source.create(f"{queue}/job-", sequence=True, makepath=True) for _ in range(10)][:taken]:
            source.delete(made)
    source.create("/app/days/1798700000", makepath=True)
    there, file = ("-s", nodes[0].native_hosts), str(tmp_path / "app.jsonl")
    fastzk(tmp_path, *there, "export", "/app", file)
    for top, words in (
        ("/m", ("mirror", "--once", "--to", nodes[1].native_hosts, "/app", "/m")),
        ("/c", ("cp", "/app", "/c")),
        ("/i", ("import", "/i", file)),
    ):
        assert f"fastzk: sequence numbers are not copied: below {top}/used the next" in fastzk(tmp_path, *there, *words).stderr
    assert target.create("/m/used/job-", sequence=True) == "/m/used/job-0000000002"
    assert target.create("/m/whole/job-", sequence=True) == "/m/whole/job-0000000010"
    assert fastzk(tmp_path, *there, "cp", "/app/whole", "/w").stderr == ""


def test_it_is_said_once_that_what_was_deleted_stays_in_the_copy(
    nodes: tuple[Ensemble, Ensemble], clients: tuple[Client, Client], tmp_path: Path
) -> None:
    source, target = clients
    for name in ("one", "two"):
        source.create(f"/app/{name}", makepath=True)
    with started(
        [PROGRAM, "-s", nodes[0].native_hosts, "mirror", "--to", nodes[1].native_hosts, "/app", "/c"], tmp_path
    ) as running:
        assert running.stderr is not None
        assert running.stderr.readline() == "fastzk: the copy is level\n"
        source.delete(source.create("/app/never-copied", ephemeral=True))
        for name in ("one", "two"):
            source.delete(f"/app/{name}")
            source.create(f"/app/after-{name}")
            wait_for(lambda name=name: target.exists(f"/c/after-{name}"), WAIT_S, "the copy to go on")
        running.send_signal(signal.SIGINT)
        said = [line for line in running.stderr if "is level" not in line]
    assert said == ["fastzk: /c/one stays, as does all that is deleted at the source, unless --delete is given\n"]


def test_that_is_said_behind_more_than_are_asked_for_at_once(
    clients: tuple[Client, Client], capsys: pytest.CaptureFixture[str]
) -> None:
    source, target = clients
    source.create("/app/one", makepath=True)
    mirror = Mirror(source, "/app", target, "/c", is_deleting=False)
    mirror.watch()
    mirror.level()
    for made in [source.create_async(f"/app/never-copied-{number}") for number in range(LISTINGS_MAX)]:
        source.delete_async(made.get())
    source.delete("/app/one")
    is_all_told = threading.Event()
    source.exists("/behind", lambda _: is_all_told.set())
    source.create("/behind")
    assert is_all_told.wait(WAIT_S)
    mirror.follow()
    assert "/c/one stays" in capsys.readouterr().err


def test_a_tree_is_not_copied_into_itself(nodes: tuple[Ensemble, Ensemble], clients: tuple[Client, Client], tmp_path: Path) -> None:
    clients[0].create("/app/db", makepath=True)
    host, port = nodes[0].native_hosts.split(":")
    for to in ((), ("--to", nodes[0].native_hosts), ("--to", f"zk://{nodes[0].zk_hosts}")):
        told = fastzk(tmp_path, "-s", f"{host}:{port}", "mirror", *to, "--delete", "/app/db", "/app", code=2).stderr
        assert "one is within the other" in told
    here = nodes[0].native_hosts
    for words in (
        (f"{here}/app/", "/db", "/app", here),
        (here, "/app/db", "/", f"zk://{nodes[0].zk_hosts}/app"),
        (here, "/app", "/", f"{here}/app/not-yet"),
    ):
        servers, source, target, to = words
        told = fastzk(tmp_path, "-s", servers, "mirror", "--once", "--delete", source, target, "--to", to, code=2).stderr
        assert "one is within the other" in told
    assert clients[0].get_children("/app") == ["db"]
    clients[0].create("/beside")
    fastzk(tmp_path, "-s", f"{here}/app", "mirror", "--once", "/", "/", "--to", f"{here}/beside")
    assert clients[0].get_children("/beside") == ["db"]


@pytest.mark.parametrize("scheme", ["", "zk://"])
def test_a_copy_is_kept_level(
    nodes: tuple[Ensemble, Ensemble], clients: tuple[Client, Client], tmp_path: Path, scheme: str
) -> None:
    """While the source is there, while the target is away, and after the source was."""
    source, target = clients
    (from_node,), (to_node,) = nodes[0].nodes, nodes[1].nodes
    hosts = nodes[0].zk_hosts if scheme else nodes[0].native_hosts
    source.create("/app/one", b"1", makepath=True)
    there = ["--to", nodes[1].native_hosts, "/app", "/copy"]
    command = [PROGRAM, "--timeout", "4", "-s", scheme + hosts, "mirror", "--delete", *there]

    def is_level() -> bool:
        return tree_of(target, "/copy") == tree_of(source, "/app")

    with started(command, tmp_path) as mirroring:
        assert mirroring.stdout is not None
        assert mirroring.stderr is not None
        assert mirroring.stdout.readline() == "2 created, 0 changed, 0 deleted\n"
        assert mirroring.stderr.readline() == "fastzk: the copy is level\n"
        source.create("/app/two/deep/er", b"2", makepath=True)
        assert mirroring.stdout.readline() == "created /copy/two\n"
        source.set("/app/one", b"one")
        wait_for(is_level, WAIT_S, "the copy to have what is new")
        source.delete("/app/two", recursive=True)
        wait_for(is_level, WAIT_S, "the copy not to have what is gone")
        to_node.kill9()
        source.create("/app/three", b"3")
        assert "looking at everything again" in mirroring.stderr.readline()
        nodes[1].restart(to_node)
        wait_for(is_level, WAIT_S, "the copy to have what came while it was away")
        mirroring.send_signal(signal.SIGSTOP)
        from_node.kill9()
        nodes[0].restart(from_node)
        source.create("/app/four", b"4")
        mirroring.send_signal(signal.SIGCONT)
        wait_for(is_level, WAIT_S, "the copy to have what came while nobody watched")
        mirroring.send_signal(signal.SIGINT)
        assert mirroring.wait(WAIT_S) == 0


def test_a_target_that_has_lost_all_is_filled_again_and_a_source_that_is_away_is_told_of(disk: Path, tmp_path: Path) -> None:
    with Ensemble(1, disk) as here, Ensemble(1, disk) as there, Client(here.native_hosts) as source:
        for number in range(20):
            source.create(f"/app/{number}", makepath=True)
        words = ["--timeout", "4", "-s", here.native_hosts, "mirror", "--to", there.native_hosts, "/app", "/copy"]
        with started([PROGRAM, *words], tmp_path) as mirroring:
            assert mirroring.stderr is not None
            assert mirroring.stderr.readline() == "fastzk: the copy is level\n"
            there.node(1).kill9()
            shutil.rmtree(there.node(1).data_dir)
            there.restart(there.node(1))
            assert "looking at everything again" in mirroring.stderr.readline()
            assert mirroring.stderr.readline() == "fastzk: the copy is level\n"
            with Client(there.native_hosts) as target:
                assert tree_of(target, "/copy") == tree_of(source, "/app")
            here.node(1).kill9()
            assert "looking at everything again" in mirroring.stderr.readline()
            mirroring.send_signal(signal.SIGINT)
            assert "the copy is not known to be level" in mirroring.stderr.read()


def test_a_wrong_port_of_the_target_is_told_as_the_target_s(nodes: tuple[Ensemble, Ensemble], tmp_path: Path) -> None:
    words = ("-s", nodes[0].native_hosts, "--connect-timeout", "0.3", "mirror", "--once", "--to", nodes[1].zk_hosts, "/a", "/b")
    said = fastzk(tmp_path, *words, code=69).stderr
    assert f"--to: no server answers at {nodes[1].zk_hosts}" in said
    assert f"or say zk://{nodes[1].zk_hosts}" in said
