"""What becomes of calls that were sent and not answered when their connection ended: the one place that decides it.

They are sent again, in their order and under their xids, before what waits.

Rule: a write only to a server that remembers results, so that it is done once (Z10).  Else it fails: it may have been done.
Rule: a read never shows a write that its thread asked for behind it.  That write may have been done already, and the tree as it was
before is gone: so the new answer counts only if its Stat shows that the znode has not changed since the last answer that came."""

from collections import deque
from collections.abc import Iterable
from typing import Any, NamedTuple

from fastzk import limits
from fastzk.client._pipeline import Pipeline
from fastzk.client.call import Call
from fastzk.defs import OpCode
from fastzk.errors import AnswerLostError, ConnectionLoss, FastzkError, NoAuthError, NoNodeError, UnimplementedError

Failed = list[tuple[Call, FastzkError]]

_WITH_STAT = (OpCode.EXISTS, OpCode.GET_DATA, OpCode.GET_CHILDREN, OpCode.GET_CHILDREN2)
_NO_ZXID = -1


class Doubt(NamedTuple):
    """Of a read that writes may have overtaken."""

    op: int  # as it was asked for
    zxid: int  # of a state before the read's: a znode that is as it was then is as the read should have found it


def take_back(flow: Pipeline) -> Failed:
    """The connection has ended: what is to be sent again goes back into the queue.  Gives the others."""
    while flow.queue and flow.queue[0].is_own:
        flow.queue.popleft()  # the next connection has a prelude of its own
    _doubt_reads(reversed(flow.pending), flow.last_zxid)
    again: list[Call] = []
    failed: Failed = []
    for call in flow.pending:
        if call.tries < limits.READ_TRIES_MAX if call.is_repeatable else flow.is_remembered:
            if not call.is_own:
                again.append(call)
        else:
            failed.append((call, AnswerLostError(call.path or "") if call.is_repeatable else loss_of(call)))
    flow.pending.clear()
    flow.logged_count = 0
    flow.queue.extendleft(reversed(again))
    return failed


def take_unfit(flow: Pipeline) -> Failed:
    """Out of the queue: what is too large for a new server or unknown to it, and writes that it would do again."""
    again: list[Call] = []
    failed: Failed = []
    for call in flow.queue:
        excess = flow.excess(call.body)
        if call.tries and not call.is_repeatable and (excess is not None or not flow.is_remembered):
            failed.append((call, loss_of(call)))
        elif excess is not None:
            failed.append((call, excess))
        elif call.op == OpCode.ADD and not flow.may_add:
            # It was not done before, either: the rules that have it done keep such a server out.
            failed.append((call, UnimplementedError(call.path or "")))
        else:
            again.append(call)
    flow.queue = deque(again)
    return failed


def judged(call: Call, doubt: Doubt, value: Any, error: FastzkError | None) -> tuple[Any, FastzkError | None]:
    """What the caller of a read in doubt is told of its reply's value and error."""
    if error is not None and not isinstance(error, NoNodeError | NoAuthError):
        return None, error  # it says nothing of the tree
    if error is None and doubt.op in _WITH_STAT:
        stat = value if doubt.op == OpCode.EXISTS else value[1]
        if max(stat.mzxid, stat.pzxid) <= doubt.zxid:
            return value[0] if doubt.op == OpCode.GET_CHILDREN else value, None
    what = "a read" if call.path is None else f"{call.path}: the read"
    return None, ConnectionLoss(f"{what} was lost with its connection, and a new answer might show writes that stand behind it")


def loss_of(call: Call) -> ConnectionLoss:
    """For one that may have been done."""
    return ConnectionLoss(call.path) if call.path else ConnectionLoss()


def _doubt_reads(last_first: Iterable[Call], zxid: int) -> None:
    writers: set[int] = set()  # the threads whose writes stand behind
    acls_set: set[tuple[int, str | None]] = set()  # by which of them, and where: no Stat says when that was
    for call in last_first:
        if not call.is_repeatable and not call.is_own:
            writers.add(call.thread)
            if call.op == OpCode.SET_ACL:
                acls_set.add((call.thread, call.path))
        elif call.thread in writers and call.is_ordered_read:
            doubt = call.doubt or Doubt(call.op, zxid)
            call.put_in_doubt(doubt._replace(zxid=_NO_ZXID) if (call.thread, call.path) in acls_set else doubt)
            if call.op == OpCode.GET_CHILDREN:
                call.op = OpCode.GET_CHILDREN2  # the same request, whose answer has a Stat
