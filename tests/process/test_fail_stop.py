"""Goal: a node whose disk refuses a write or a sync ends within a second and says where, acknowledges nothing after it, and starts
again when it is mended; its peers go on.  One whose disk is full stays, and goes on by itself when there is room.  And what its
user may not read it names.

Method: real nodes under a shim (faults.c) that makes the kernel's answer a failure, from a moment on that the test chooses; clients
write before, meanwhile and after."""

import os
import shutil
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import KazooTimeoutError
from kazoo.security import make_acl, make_digest_acl

from fastzk.storage.disk import RealDisk
from fastzk.storage.segments import scan
from fastzk.testing.ensemble import Ensemble, Node, file_system_of, free_ports, monitored, wait_for
from support.blocks import LOAD_ENTRIES
from support.command import fastzk
from support.faults import HANG, Faults
from support.first_segment import last_segment, leave_first_segment
from support.stored import make_directory

pytestmark = pytest.mark.process
SECONDS = 20
END_S_MAX = 1.0  # from the write that meets the failure to the node's end
EIO, EINVAL, ENOSPC, ENOSYS, SHORT = 5, 22, 28, 38, 0

LOG_FAULTS = [("fdatasync", EIO, "sync failed: EIO"), ("write", EIO, "write failed: EIO")]


@pytest.fixture
def one(disk: Path, shim: Path) -> Iterator[tuple[Ensemble, Faults]]:
    """A node that stands alone."""
    ensemble = Ensemble(1, disk)
    faults = Faults(ensemble.node(1), shim)
    with ensemble:
        yield ensemble, faults


@pytest.fixture
def three(disk: Path, shim: Path) -> Iterator[tuple[Ensemble, list[Faults]]]:
    """Three nodes, each with a disk of its own that may fail."""
    ensemble = Ensemble(3, disk)
    faults = [Faults(node, shim) for node in ensemble.nodes]
    with ensemble:
        yield ensemble, faults


class Writer:
    """A client of one node, and what was acknowledged to it."""

    def __init__(self, node: Node, prefix: str) -> None:
        self.client = KazooClient(node.zk_host, timeout=10, connection_retry={"max_tries": 0}, command_retry={"max_tries": 0})
        self.client.start(SECONDS)
        self.node = node
        self.prefix = prefix
        self.acknowledged: list[str] = []

    def write(self, count: int = 1) -> bool:
        """Writes one after the other; False when one was not acknowledged."""
        for _ in range(count):
            path = f"/{self.prefix}-{len(self.acknowledged)}"
            try:
                result, end_s = self.client.create_async(path, b"x" * 100), time.monotonic() + 1.5
                while not result.ready() and self._may_be_answered() and time.monotonic() < end_s:
                    result.wait(0.01)
                result.get_nowait()
            except KazooException, KazooTimeoutError:
                return False
            self.acknowledged.append(path)
        return True

    def _may_be_answered(self) -> bool:
        """A node may end between two writes; kazoo then keeps the second for a connection that never comes."""
        return self.client.connected or (self.node.process is not None and self.node.process.poll() is None)

    def close(self) -> None:
        self.client.stop()
        self.client.close()


def all_present(node: Node, paths: list[str]) -> None:
    reader = Writer(node, "reader")
    reader.client.sync("/")
    missing = [path for path in paths if reader.client.exists(path) is None]
    reader.close()
    assert not missing, f"{len(missing)} of {len(paths)} acknowledged writes are lost"


def ends(node: Node, *told: str) -> None:
    """It ends soon, with an error that says why and where."""
    began_s = time.monotonic()
    status = node.wait_end()
    took_s = time.monotonic() - began_s
    assert status == 1
    assert took_s < END_S_MAX, f"it took {took_s:.2f} s"
    text = node.log_tail()
    assert all(word in text for word in told), text
    assert "Traceback" not in text


@pytest.mark.parametrize(("call", "code", "reason", "skip"), [*((*fault, 0) for fault in LOG_FAULTS), (*LOG_FAULTS[0], 3)])
def test_a_node_alone_acknowledges_nothing_after_its_log_failed(
    one: tuple[Ensemble, Faults], call: str, code: int, reason: str, skip: int
) -> None:
    ensemble, faults = one
    node = ensemble.node(1)
    leave_first_segment(ensemble)
    writer = Writer(node, "alone")
    assert writer.write(20)
    faults.begin(call, "/log/log.", code, skip)
    began_s = time.monotonic()
    assert not writer.write(skip + 1), "a write was acknowledged that met the failure"
    ends(node, reason, f"{last_segment(node)}: offset ")
    assert time.monotonic() - began_s < END_S_MAX + 0.5
    writer.close()
    node.start()
    if call == "fdatasync" and not skip:  # its disk still refuses: it must not serve
        assert node.wait_end() != 0
    else:
        node.kill9()
    faults.end()
    ensemble.restart(node)
    all_present(node, writer.acknowledged)


@pytest.mark.parametrize(
    ("who", "call", "code", "reason"),
    [("leader", *LOG_FAULTS[0]), ("follower", *LOG_FAULTS[0]), ("follower", *LOG_FAULTS[1])],
)
def test_a_member_ends_and_its_peers_go_on(
    three: tuple[Ensemble, list[Faults]], who: str, call: str, code: int, reason: str
) -> None:
    ensemble, faults = three
    node = ensemble.leader() if who == "leader" else ensemble.followers()[0]
    others = [other for other in ensemble.nodes if other is not node]
    leave_first_segment(ensemble)
    through, beside = Writer(node, "through"), Writer(others[0], "beside")
    assert through.write(10)
    assert beside.write(10)
    faults[node.number - 1].begin(call, "/log/log.", code)
    beside.write()  # the client's connection may be lost with the leader; what counts is what it was told
    ends(node, reason, f"{last_segment(node)}: offset ")
    wait_for(lambda: any(other.mode() == "leader" for other in others), SECONDS, "a leader among the others")
    after = Writer(others[1], "after")
    assert after.write(10)
    faults[node.number - 1].end()
    ensemble.restart(node)
    for writer in (through, beside, after):
        writer.close()
    for each in ensemble.nodes:
        all_present(each, through.acknowledged + beside.acknowledged + after.acknowledged)
    assert ensemble.digest()


# A small batch and a large one in a segment with stamps; prints how that ends.
LARGE_BATCH = """
import sys
from fastzk.storage.disk import RealDisk
from fastzk.storage.log import LogFailed, LogWriter, SegmentLog
from fastzk.testing.ensemble import wait_for
from support.blocks import next_range
writer = LogWriter(SegmentLog.open(RealDisk(), sys.argv[1]))
writer.reuse_files()
end = writer.queued_end.copy()
try:
    for body, count in ((b"small", 1), (b"large" * int(sys.argv[2]), int(sys.argv[3]))):
        writer.append([next_range(end, body, count)])
        print(wait_for(writer.take_done, 20, "the disk").last_index)
    writer.close()
except LogFailed as failed:
    print(str(failed).rpartition(": ")[0].rpartition(": ")[2])
"""


def told_of_batches(directory: Path, shim: Path, fault: str, words: int, count: int) -> list[str]:
    """What becomes of a small batch, and of one of `count` entries with so many words each."""
    (directory / "fault").write_text(fault)
    environment = os.environ | {"LD_PRELOAD": str(shim), "FASTZK_FAULT": str(directory / "fault")}
    command = [sys.executable, "-c", LARGE_BATCH, str(directory), str(words), str(count)]
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=True).stdout.splitlines()


@pytest.mark.parametrize("code", [EINVAL, ENOSPC, SHORT, EIO])
def test_what_is_not_taken_directly_goes_the_usual_way_unless_the_disk_has_failed(tmp_path: Path, shim: Path, code: int) -> None:
    has_failed = code == EIO and file_system_of(tmp_path) == "ext4"
    told = told_of_batches(tmp_path, shim, f"direct /log. {code} 0", 1, LOAD_ENTRIES)
    assert told == ["1", "write failed" if has_failed else str(1 + LOAD_ENTRIES)]
    assert scan(RealDisk(), str(tmp_path)).end.last_index == (1 if has_failed else 1 + LOAD_ENTRIES)


@pytest.mark.parametrize(
    ("fault", "told"),
    [
        (f"sync_file_range /log. {ENOSYS} 0", "31"),
        (f"sync_file_range /log. {EIO} 1", "sync failed"),
        (f"write /log. {EIO} 4", "write failed"),  # behind the header, the small batch and two pieces
    ],
)
def test_a_large_batch_goes_in_pieces_and_counts_as_a_whole(tmp_path: Path, shim: Path, fault: str, told: str) -> None:
    assert told_of_batches(tmp_path, shim, fault, 20_001, 30) == ["1", told]
    found = scan(RealDisk(), str(tmp_path))
    if told == "31":
        assert (found.end.last_index, found.cut) == (31, None)
    else:
        assert found.end.last_index == 1
        assert found.cut is not None
        assert len(next(tmp_path.glob("log.*")).read_bytes().rstrip(b"\0")) == 1 << 20, "no sector is half written"


@pytest.mark.parametrize("code", [ENOSPC, SHORT])  # the kernel stops early where the next byte would fail
def test_nodes_whose_disks_are_full_answer_reads_and_go_on_when_there_is_room(
    three: tuple[Ensemble, list[Faults]], code: int, tmp_path: Path
) -> None:
    ensemble, faults = three
    node = ensemble.followers()[0]
    writer, reader = Writer(node, "full"), Writer(node, "reader")
    assert writer.write(10)
    processes = [each.process for each in ensemble.nodes]
    for fault in faults:
        fault.begin("write", "/log/log.", code)
    late = writer.client.create_async("/late", b"x")
    with pytest.raises(KazooTimeoutError):
        late.get(timeout=3)
    assert all(reader.client.exists(path) for path in writer.acknowledged)
    wait_for(lambda: all("the disk is full" in each.log_tail() for each in ensemble.nodes), SECONDS, "a word of it in each log")
    asked = ("status", *(each.zk_host for each in ensemble.nodes))
    wait_for(lambda: monitored(node.zk).get("zk_disk_full") == "1", SECONDS, "its counter to tell of it")
    assert "The disk is full at" in fastzk(tmp_path, *asked, code=1).stdout
    for fault in faults:
        fault.end()
    assert late.get(timeout=SECONDS) == "/late"
    # While nothing may grow it is refused; then it is not.
    wait_for(lambda: writer.write(1), SECONDS, "room for another znode")
    assert [each.process for each in ensemble.nodes] == processes
    assert all(process is not None and process.poll() is None for process in processes)
    for each in ensemble.nodes:
        all_present(each, [*writer.acknowledged, "/late"])
    writer.close()
    reader.close()


def test_what_a_full_disk_lacks_is_missed_in_its_backup(three: tuple[Ensemble, list[Faults]], tmp_path: Path) -> None:
    """The node serves it all the same, since the others have stored it."""
    ensemble, faults = three
    node = ensemble.followers()[0]
    writer = Writer(node, "lacked")
    faults[node.number - 1].begin("write", "/log/log.", ENOSPC)
    assert writer.write(3)
    command = ("backup", str(node.data_dir), str(tmp_path / "today"))
    assert "the newest writes may be missing" in fastzk(tmp_path, *command, code=1).stderr
    faults[node.number - 1].end()
    assert fastzk(tmp_path, *command).stderr == ""
    assert fastzk(tmp_path, "--data-dir", str(tmp_path / "today"), "get", writer.acknowledged[-1]).stdout == "x" * 100
    writer.close()


def test_what_a_full_disk_lacks_keeps_its_backup_from_being_sent_by_http(disk: Path, shim: Path) -> None:
    ensemble, ports = Ensemble(3, disk), free_ports(3)
    faults = [Faults(node, shim) for node in ensemble.nodes]
    for node, port in zip(ensemble.nodes, ports, strict=True):
        node.command += ["--admin", f"127.0.0.1:{port}"]
    with ensemble:
        node = ensemble.followers()[0]
        url = f"http://127.0.0.1:{ports[node.number - 1]}/commands/snapshot"
        request = urllib.request.Request(url, headers={"Authorization": "digest ann:secret"})
        writer = Writer(node, "lacked")
        writer.client.set_acls("/", [make_acl("world", "anyone", all=True), make_digest_acl("ann", "secret", all=True)])
        faults[node.number - 1].begin("write", "/log/log.", ENOSPC)
        assert writer.write(3)
        with pytest.raises(urllib.error.HTTPError, match="503") as refused:
            urllib.request.urlopen(request, timeout=2 * SECONDS)
        with refused.value as answer:
            assert b"the newest writes would be missing; ask another node" in answer.read()
        faults[node.number - 1].end()
        with urllib.request.urlopen(request, timeout=2 * SECONDS) as answer:
            assert int(answer.headers["last_zxid"], 16) >= writer.client.exists(writer.acknowledged[-1]).czxid
        writer.close()


def test_a_follower_with_a_full_disk_is_no_spare_and_blames_nobody_else(three: tuple[Ensemble, list[Faults]]) -> None:
    ensemble, faults = three
    leader, node = ensemble.leader(), ensemble.followers()[0]
    writer = Writer(leader, "spare")
    writer.client.create("/large", bytes(1_000_000))
    wait_for(lambda: monitored(leader.zk)["zk_synced_followers"] == "2", SECONDS, "both to count")
    faults[node.number - 1].begin("write", "/log/log.", ENOSPC)
    for _ in range(40):  # more than it takes without storing it
        writer.client.set("/large", bytes(1_000_000))
    wait_for(lambda: monitored(leader.zk)["zk_synced_followers"] == "1", SECONDS, "it to count no more")
    wait_for(lambda: writer.write() and "serves nobody until" in node.log_tail(), 3 * SECONDS, "it to serve no more")
    assert "s old; its disk is full" in node.log_tail()
    assert "do the other nodes listen to it" not in node.log_tail()
    faults[node.number - 1].end()
    wait_for(lambda: monitored(leader.zk)["zk_synced_followers"] == "2", SECONDS, "it to count again")
    writer.close()


def test_a_follower_whose_disk_hangs_blames_nobody_else(three: tuple[Ensemble, list[Faults]]) -> None:
    ensemble, faults = three
    leader, node = ensemble.leader(), ensemble.followers()[0]
    writer = Writer(leader, "hangs")
    writer.client.create("/large", bytes(1_000_000))
    faults[node.number - 1].begin("fdatasync", "/log/log.", HANG)
    for _ in range(40):  # more than it takes without storing it
        writer.client.set("/large", bytes(1_000_000))
    wait_for(lambda: writer.write() and "does not get what is committed" in node.log_tail(), 3 * SECONDS, "it to say so")
    assert "): its disk has not stored what it was given" in node.log_tail()
    faults[node.number - 1].end()
    wait_for(lambda: monitored(leader.zk)["zk_synced_followers"] == "2", SECONDS, "it to count again")
    writer.close()


def test_a_node_that_a_full_disk_keeps_from_ending_in_order_ends(one: tuple[Ensemble, Faults]) -> None:
    ensemble, faults = one
    node = ensemble.node(1)
    writer = Writer(node, "alone")
    assert writer.write(5)
    faults.begin("write", "/log/log.", ENOSPC)
    assert not writer.write()
    assert node.stop() == 1
    assert "write failed: ENOSPC" in node.log_tail()
    faults.end()
    ensemble.restart(node)
    all_present(node, writer.acknowledged)
    writer.close()


def test_a_vote_for_which_there_is_no_room_is_given_when_there_is_some(three: tuple[Ensemble, list[Faults]]) -> None:
    """Some file systems need room for what they write over, too.  The node starts itself anew, and is not to be started."""
    ensemble, faults = three
    leader = ensemble.leader()
    node, other = [each for each in ensemble.nodes if each is not leader]
    faults[node.number - 1].begin("write", "/data/vote", ENOSPC)
    leader.kill9()
    wait_for(lambda: "No space left on device; the node waits for room" in node.log_tail(), SECONDS, "a word of it in the log")
    assert other.mode() != "leader", "with one vote of three"
    faults[node.number - 1].end()
    wait_for(lambda: {node.mode(), other.mode()} == {"leader", "follower"}, SECONDS, "two of three")
    assert node.is_running


def test_a_vote_that_cannot_be_stored_is_not_given(three: tuple[Ensemble, list[Faults]]) -> None:
    ensemble, faults = three
    leader = ensemble.leader()
    node, other = [each for each in ensemble.nodes if each is not leader]
    writer = Writer(leader, "before")
    assert writer.write(10)
    writer.close()
    faults[node.number - 1].begin("fdatasync", "/data/vote", EIO)
    leader.kill9()
    assert node.wait_end() == 1
    text = node.log_tail()
    assert str(node.data_dir / "vote") in text
    assert "sync failed: Input/output" in text
    assert "Traceback" not in text
    assert other.mode() != "leader", "with one vote of three"
    leader.start()
    wait_for(lambda: {leader.mode(), other.mode()} == {"leader", "follower"}, SECONDS, "two of three")
    faults[node.number - 1].end()
    ensemble.restart(node)
    ensemble.wait_all_serving()
    all_present(node, writer.acknowledged)


@pytest.mark.parametrize("call", ["write", "fdatasync", "rename"])
def test_a_first_use_on_a_full_disk_is_said_and_begun_again_later(disk: Path, shim: Path, call: str) -> None:
    ensemble = Ensemble(1, disk)
    node = ensemble.node(1)
    faults = Faults(node, shim)
    try:
        faults.begin(call, "/data/", ENOSPC)
        node.start()
        assert node.wait_end() == 2
        text = node.log_tail()
        assert "no space left on device" in text
        assert str(node.data_dir) in text
        assert "Traceback" not in text
        faults.end()
        ensemble.restart(node)
        writer = Writer(node, "first")
        assert writer.write(3)
        writer.close()
    finally:
        ensemble.__exit__(None, None, None)


NOBODY = 65534
# Root may read everything by these two capabilities; a program that is executed without them may not, and is an ordinary user here.
AS_ORDINARY = """
import ctypes, os, sys
PR_CAPBSET_DROP, CAP_DAC_OVERRIDE, CAP_DAC_READ_SEARCH = 24, 1, 2
for capability in (CAP_DAC_OVERRIDE, CAP_DAC_READ_SEARCH):
    assert ctypes.CDLL(None).prctl(PR_CAPBSET_DROP, capability, 0, 0, 0) == 0
os.execv(sys.executable, [sys.executable, *sys.argv[1:]])
"""


def test_what_an_ordinary_user_may_not_read_is_named(one: tuple[Ensemble, Faults]) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can give a file to another user: run this test as root")
    ensemble, _ = one
    node = ensemble.node(1)
    writer = Writer(node, "root")
    assert writer.write(3)
    writer.close()
    assert node.stop() == 0
    main = "import sys; from fastzk.node.main import main; sys.exit(main())"
    command = [sys.executable, "-c", AS_ORDINARY, "-c", main, *node.command[node.command.index("--id") :]]
    names = ("vote", "log", "identity", "soundness", "members")
    for path in [*(node.data_dir / name for name in names), *(node.data_dir / "log").iterdir()]:
        shutil.chown(path, NOBODY, NOBODY)
        found = run_until_it_ends(command)
        assert found.returncode == 2, found.stderr
        assert str(path) in found.stderr
        assert "Traceback" not in found.stderr
        shutil.chown(path, 0, 0)


def test_so_is_a_directory_beside_zookeepers_that_was_given_to_its_user(tmp_path: Path) -> None:
    if os.geteuid() != 0:
        pytest.skip("only root can give a file to another user: run this test as root")
    file, own = tmp_path / "zoo.cfg", make_directory(tmp_path / "fastzk")
    file.write_text(f"dataDir={tmp_path}\nclientPortAddress=127.0.0.1\nclientPort={free_ports(1)[0]}\n")
    own.chmod(0o700)
    shutil.chown(own, NOBODY, NOBODY)
    main = "import sys; from fastzk.node.main import main; sys.exit(main())"
    found = run_until_it_ends([sys.executable, "-c", AS_ORDINARY, "-c", main, str(file)])
    assert (found.returncode, str(own) in found.stderr, "Traceback" in found.stderr) == (2, True, False), found.stderr


def run_until_it_ends(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False, start_new_session=True)


def test_the_shim_is_seen(one: tuple[Ensemble, Faults]) -> None:
    """Otherwise the tests above say nothing: with nothing to fail, nothing fails."""
    ensemble, faults = one
    faults.begin("write", "/no-such-file/", EIO)
    writer = Writer(ensemble.node(1), "seen")
    assert writer.write(20)
    writer.close()
    assert ensemble.node(1).is_running
    check: Callable[[str], bool] = (ensemble.home / "1" / "log").read_text().__contains__
    assert not check("failed")
