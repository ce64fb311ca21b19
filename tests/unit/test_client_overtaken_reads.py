"""Goal: a read that is asked again shows no write that its thread asked for behind it, and fails only if it might.
Method: a script plays the server: the connection is lost with everything unanswered, and the next one answers with a Stat of the
script's choice.  Real nodes: tests/compat/test_client_cuts.py."""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from fastzk.client.call import Answer
from fastzk.client.results import AsyncResult
from fastzk.client.watches import WatchKind
from fastzk.data import OPEN_ACL_UNSAFE, ZnodeStat
from fastzk.defs import OpCode
from fastzk.errors import ConnectionLoss, ErrorCode, SessionMovedError
from fastzk.wire import records
from support.client_script import DATA_REPLY, STAT, Script, get, put

SEEN = 101  # the zxid of the last answer before the loss
AS_IT_WAS = STAT._replace(mzxid=SEEN, pzxid=SEEN)
CHANGED = [AS_IT_WAS._replace(mzxid=SEEN + 1), AS_IT_WAS._replace(pzxid=SEEN + 1)]
SET_ACL = records.SetAcl("/a", OPEN_ACL_UNSAFE, -1)


@pytest.fixture(params=[1, 0], ids=["remembers", "forgets"])
def script(request: pytest.FixtureRequest) -> Script:
    script = Script(version=request.param).connect()
    script.submit(get())
    script.sent()
    script.receive(script.reply(1, DATA_REPLY, zxid=SEEN))
    return script


def lose(script: Script) -> records.RequestHeader:
    """All is sent and lost; gives the first request of the next connection."""
    script.sent()
    script.lose()
    script.connect()
    script.take()
    return script.sent()[0][0]


def answer_again(script: Script, stat: ZnodeStat, err: int = 0) -> Answer:
    """Of the first call, a read."""
    xid, op = lose(script)
    values: dict[int, Any] = {
        OpCode.EXISTS: stat,
        OpCode.GET_DATA: (b"v", stat),
        OpCode.GET_CHILDREN2: (("b",), stat),
        OpCode.GET_ACL: (OPEN_ACL_UNSAFE, stat),
        OpCode.GET_ALL_CHILDREN_NUMBER: 1,
    }
    script.receive(script.reply(xid, b"" if err else records.encode_reply(op, values[op]), err, zxid=SEEN + 9))
    (answer,) = script.take()
    return answer


READS = [
    (records.Exists("/a", False), AS_IT_WAS),
    (get(), (b"v", AS_IT_WAS)),
    (records.GetChildren("/a", False), ("b",)),
    (records.GetChildren2("/a", False), (("b",), AS_IT_WAS)),
]


@pytest.mark.parametrize(("read", "value"), READS)
def test_a_znode_that_is_as_it_was_is_told(script: Script, read: Any, value: Any) -> None:
    script.submit(read)
    script.submit(records.SetAcl("/other", OPEN_ACL_UNSAFE, -1))
    lose(script)
    assert answer_again(script, AS_IT_WAS)[1:3] == (value, None)


@pytest.mark.parametrize("stat", CHANGED)
@pytest.mark.parametrize("read", [read for read, _ in READS])
def test_one_that_has_changed_is_not(script: Script, read: Any, stat: ZnodeStat) -> None:
    """Whatever the write is of: it may be the release of a lock, whose next holder has changed the znode."""
    script.submit(read)
    script.submit(put("/other"))
    answer = answer_again(script, stat)
    assert (answer.value, type(answer.error)) == (None, ConnectionLoss)
    assert str(answer.error).startswith("/a: the read was lost with its connection")


@pytest.mark.parametrize(
    ("read", "write", "err"),
    [
        (get(), put(), ErrorCode.NO_NODE),
        (get(), put(), ErrorCode.NO_AUTH),
        (get(), SET_ACL, 0),
        (records.GetAcl("/a"), put(), 0),
        (records.GetAllChildrenNumber("/a"), put(), 0),
    ],
)
def test_nor_what_no_stat_tells_the_age_of(script: Script, read: Any, write: Any, err: int) -> None:
    for request in (read, put(), write, put()):
        script.submit(request)
    assert type(answer_again(script, AS_IT_WAS, err).error) is ConnectionLoss


def test_an_error_of_the_session_stays_what_it_is(script: Script) -> None:
    script.submit(get())
    script.submit(put())
    assert type(answer_again(script, AS_IT_WAS, ErrorCode.SESSION_MOVED).error) is SessionMovedError


def test_a_read_that_fails_leaves_no_watch(script: Script) -> None:
    script.submit(get(watch=True), watch=WatchKind.DATA, function=print)
    script.submit(put())
    assert type(answer_again(script, CHANGED[0]).error) is ConnectionLoss
    assert len(script.session.watches) == 0


def test_one_that_is_told_has_its_watch(script: Script) -> None:
    script.submit(records.GetChildren("/a", True), watch=WatchKind.CHILD, function=print)
    script.submit(put())
    assert answer_again(script, AS_IT_WAS).error is None
    assert list(script.session.watches.by_path(WatchKind.CHILD)) == ["/a"]


def test_a_thread_is_not_taken_for_one_that_has_ended(script: Script) -> None:
    """The system gives it the same number."""
    for request in (get(), *[put()] * 20):
        with ThreadPoolExecutor(1) as thread:
            thread.submit(script.submit, request).result()
    assert answer_again(script, CHANGED[0]).error is None


def test_an_answer_between_two_losses_does_not_make_a_read_younger(script: Script) -> None:
    for request in (records.Sync("/"), get(), put()):
        script.submit(request)
    xid, _ = lose(script)
    script.receive(script.reply(xid, records.encode_reply(OpCode.SYNC, "/"), zxid=SEEN + 5))
    assert type(answer_again(script, CHANGED[0]).error) is ConnectionLoss


@pytest.mark.parametrize("behind", ["a sync", "another thread's write", "a write that has not left", "a write that it may show"])
def test_a_read_that_nothing_has_overtaken_is_told_as_it_is_now(script: Script, behind: str) -> None:
    result: AsyncResult[Any] = AsyncResult(lambda function, argument: False)
    script.submit(get(), token=result)
    if behind == "a sync":
        script.submit(records.Sync("/"))
    elif behind == "another thread's write":
        with ThreadPoolExecutor(1) as other:
            other.submit(script.submit, put()).result()
    elif behind == "a write that it may show":
        result.in_any_order()
        script.submit(put())
    else:
        script.sent()
        script.submit(put())
        script.lose()
        script.connect()
        script.take()
        script.receive(script.reply(script.sent()[0][0].xid, records.encode_reply(OpCode.GET_DATA, (b"v", CHANGED[0])), zxid=200))
    answer = script.take()[0] if behind == "a write that has not left" else answer_again(script, CHANGED[0])
    assert answer[1:3] == ((b"v", CHANGED[0]), None)
