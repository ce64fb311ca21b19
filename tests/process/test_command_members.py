"""Goal: no member leaves the ensemble because a line of a file was not understood, or was not there.

Method: two real nodes; what `fastzk config` prints, saved by editors and shortened, given back to `fastzk reconfig -file`."""

import codecs
import re
import shutil
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pexpect
import pytest

from fastzk import Client
from fastzk.errors import BadVersionError, ReconfigInProcessError
from fastzk.testing.ensemble import SERVE_S_MAX, Ensemble, free_ports, wait_for
from support.command import PROGRAM, environment, fastzk
from support.growing import SUPER, GrowingEnsemble

pytestmark = pytest.mark.process


@pytest.fixture(scope="module")
def ensemble(disk: Path) -> Iterator[GrowingEnsemble]:
    with GrowingEnsemble(2, disk) as ensemble:
        ensemble.wait_members([ensemble.spec(node) for node in ensemble.nodes], ensemble.nodes)
        yield ensemble


def test_members_come_from_a_file_and_leave_only_when_that_is_meant(ensemble: GrowingEnsemble, tmp_path: Path) -> None:
    me = {"FASTZK_SERVERS": ensemble.native_hosts, "FASTZK_AUTH": f"digest:{SUPER}"}
    file = tmp_path / "members"
    asked = ("reconfig", "-file", str(file))

    def members() -> list[str]:
        lines = fastzk(tmp_path, "config", **me).stdout.splitlines()
        return [line for line in lines if line.startswith("server.")]

    first, second = before = members()
    file.write_bytes(codecs.BOM_UTF8 + f"# all\r\n  {first}\r\n{second.replace('=', ' = ', 1)}\r\nversion=0\r\n".encode())
    fastzk(tmp_path, *asked, **me)
    assert members() == before
    file.write_text(f"{first}\nServer.2=127.0.0.1:1:1\n")
    assert f"{file}, line 2: 'Server.2=127.0.0.1:1:1' is not server.ID=" in fastzk(tmp_path, *asked, code=1, **me).stderr
    file.write_text(first)
    told = fastzk(tmp_path, *asked, code=2, **me).stderr
    assert "--yes says that it may" in told
    assert second in told
    terminal = pexpect.spawn(
        PROGRAM, list(asked), env=environment(tmp_path, **me), encoding="utf-8", timeout=60, dimensions=(24, 400)
    )
    terminal.expect("Shall that leave the ensemble")
    terminal.sendline("n")
    terminal.expect("nothing is changed")
    terminal.expect(pexpect.EOF)
    assert members() == before
    assert "7 was no member" in fastzk(tmp_path, "reconfig", "-remove", "7", **me).stderr
    assert "7, 8, 9 was no member" in fastzk(tmp_path, "reconfig", "-remove", "7", "-remove", "8,9", **me).stderr
    assert "only one" in fastzk(tmp_path, *asked, *asked[1:], code=2, **me).stderr
    assert "both say who" in fastzk(tmp_path, *asked, "-members", first, code=2, **me).stderr
    assert fastzk(tmp_path, "reconfig", "-remove", "1", "-remove", "2", code=1, **me).stderr == "fastzk: no member is a voter\n"
    fastzk(tmp_path, *asked, "--yes", **me)
    assert members() == [first]


def test_who_keeps_the_members_from_changing_is_named(ensemble: GrowingEnsemble, tmp_path: Path) -> None:
    me = {"FASTZK_SERVERS": ensemble.native_hosts, "FASTZK_AUTH": f"digest:{SUPER}"}
    node = ensemble.add()
    absent = ensemble.spec(node)
    ensemble.leave(node)
    told = fastzk(tmp_path, "reconfig", "-add", absent, code=1, **me).stderr
    assert f"the members stay as they are: {absent}" in told
    assert "did not come" in told
    assert re.search(rf"node {node.number} at \S+ did not get level: it has acknowledged nothing", ensemble.leader().log_tail())


def test_who_interrupts_a_change_is_told_that_it_goes_on(ensemble: GrowingEnsemble, tmp_path: Path) -> None:
    me = {"FASTZK_SERVERS": ensemble.native_hosts, "FASTZK_AUTH": f"digest:{SUPER}"}
    node = ensemble.add()
    absent = ensemble.spec(node)
    ensemble.leave(node)
    with Client(ensemble.native_hosts, auth_data=[("digest", SUPER)]) as client:

        def is_under_way() -> bool:
            try:
                client.reconfig(None, "77", None, 0x7777)
            except (BadVersionError, ReconfigInProcessError) as error:
                return isinstance(error, ReconfigInProcessError)
            raise AssertionError("that is not its version")

        terminal = pexpect.spawn(
            PROGRAM, ["reconfig", "-add", absent], env=environment(tmp_path, **me), encoding="utf-8", timeout=60
        )
        wait_for(is_under_way, 60, "the change to begin")
        terminal.sendintr()
        terminal.expect("the change is not taken back")
        assert "another change of members is under way" in fastzk(tmp_path, "reconfig", "-remove", "7", code=1, **me).stderr
        assert "a change of members is under way" in fastzk(tmp_path, "finalize", code=1, **me).stderr
        terminal.expect(pexpect.EOF)
        wait_for(lambda: not is_under_way(), 60, "the change to be given up")


def test_status_says_when_more_servers_were_named_than_are_members(disk: Path, tmp_path: Path) -> None:
    with GrowingEnsemble(1, disk) as alone:
        for others, is_said in (("", False), (f",127.0.0.1:{free_ports(1)[0]}", True)):
            told = fastzk(tmp_path, "-s", alone.native_hosts + others, "status", "--wait", "20").stderr
            assert ("2 servers were named, and this ensemble has only 1" in told) == is_said


def test_status_tells_of_a_member_that_has_never_run(ensemble: GrowingEnsemble, tmp_path: Path) -> None:
    me = {"FASTZK_SERVERS": ensemble.native_hosts, "FASTZK_AUTH": f"digest:{SUPER}"}
    assert "were asked" not in fastzk(tmp_path, "status", "--wait", "30", **me).stderr
    fastzk(tmp_path, "reconfig", "-add", f"9=127.0.0.1:{free_ports(1)[0]}:0:observer", **me)
    for servers in (ensemble.native_hosts, f"zk://{ensemble.zk_hosts}"):
        assert "as before their first start: node 9\n" in fastzk(tmp_path, "-s", servers, "status", **me).stderr


def test_a_node_that_lost_its_disk_comes_back_with_the_peers_of_its_first_day(disk: Path, tmp_path: Path) -> None:
    """They do not name who leads now; and where they name no member any more it says so."""
    with GrowingEnsemble(2, disk) as grown:
        first, second = grown.nodes
        later = [grown.add(), grown.add()]
        me = {"FASTZK_SERVERS": ",".join(node.native_host for node in grown.nodes), "FASTZK_AUTH": f"digest:{SUPER}"}

        def lose_disk() -> None:
            first.stop()
            shutil.rmtree(first.data_dir)
            wait_for(lambda: "leader" in [node.mode() for node in later], SERVE_S_MAX, "a later one to lead")
            first.start()

        fastzk(tmp_path, "reconfig", "-add", ",".join([grown.spec(second, "observer"), *map(grown.spec, later)]), **me)
        lose_disk()
        fastzk(tmp_path, "status", "--wait", "20", first.zk_host)
        fastzk(tmp_path, "reconfig", "-remove", "2", **me)
        grown.leave(second)
        lose_disk()
        said = "it has no data, and is called by node 3, 4, which --peers does not name"
        wait_for(lambda: said in fastzk(tmp_path, "status", first.zk_host, code=1).stdout, SERVE_S_MAX, "it to say so")
        assert "node 3 has data, and --peers does not name it" in first.log_tail()


def test_status_begins_no_look_after_its_wait_is_over(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        told = fastzk(tmp_path, "status", "--wait", "1", f"127.0.0.1:{silent.getsockname()[1]}", code=1).stdout
        assert "does not answer within 2 s" in told
        silent.setblocking(False)
        silent.accept()[0].close()
        with pytest.raises(BlockingIOError):
            silent.accept()


def test_status_warns_that_nobody_names_the_members_only_if_that_is_so_in_the_end(disk: Path, tmp_path: Path) -> None:
    ensemble = Ensemble(1, disk)
    words = ["-s", ensemble.native_hosts, "--timeout", "1", "status"]
    assert "no server tells who the members are" in fastzk(tmp_path, *words, code=1).stderr
    pipe = subprocess.PIPE
    with socket.create_server(ensemble.node(1).native) as closed:
        waiting = subprocess.Popen([PROGRAM, *words, "--wait", "40"], stdout=pipe, stderr=pipe, env=environment(tmp_path))
        closed.settimeout(SERVE_S_MAX)
        word = b""
        while word != b"srvr":  # by which it asks those that were named
            with closed.accept()[0] as caller:
                word = caller.recv(4)
    with ensemble, waiting:
        (said,) = waiting.communicate(timeout=50)[1].splitlines()
        assert said.startswith(b"fastzk: at the native port of a node that stands alone")
        assert waiting.returncode == 0
