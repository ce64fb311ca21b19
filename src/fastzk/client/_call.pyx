"""What a call is made of: see _call.pxd for the rules, call.py and results.py for what each is for."""

cimport cython
from fastzk._core.codes cimport (
    ERR_BAD_ARGUMENTS, ERR_SYSTEM, ERR_THROTTLED_OP, OPCODE_AUTH, OPCODE_CLOSE_SESSION, OPCODE_SASL, OPCODE_SYNC, OPCODE_WHO_AM_I,
    OPERATION_LOCAL, OPERATION_READ, OPERATION_WRITE, operation_kind)
from fastzk.client._clock cimport monotonic_s
from libc.stdint cimport int64_t, uint64_t

import threading
from functools import partial
from types import BuiltinFunctionType, FunctionType, GenericAlias, MethodType

from fastzk.client.watches import WatchKind
from fastzk.defs import OpCode, Xid
from fastzk.errors import AnswerLostError, ClientTimeoutError, ConnectionLoss, FastzkError, error_for

cdef extern from "Python.h":
    ctypedef struct PyThreadState
    PyThreadState *PyThreadState_Get() noexcept
    uint64_t PyThreadState_GetID(PyThreadState *state) noexcept

cdef object _FastzkError = FastzkError
cdef object _AnswerLostError = AnswerLostError
cdef object _error_for = error_for
cdef object _make_lock = threading.Lock
cdef double _WAIT_S_MAX = threading.TIMEOUT_MAX
cdef object _DATA = WatchKind.DATA
cdef object _CHILD = WatchKind.CHILD
cdef type _Method = MethodType
cdef tuple _BY_ADDRESS = (FunctionType, BuiltinFunctionType, partial)

NOT_AGREED = (
    "the servers have not agreed yet to take more than 1 MB at once; new ones do within seconds, others once "
    "`fastzk finalize` was said")

# Numbers that are not counted up.
cdef dict _FIXED_XIDS = {
    OpCode.AUTH: Xid.AUTH, OpCode.SASL: Xid.AUTH, OpCode.SET_WATCHES: Xid.SET_WATCHES, OpCode.SET_WATCHES2: Xid.SET_WATCHES}


cdef bint _is_known_by_address(function) except -1:
    """Whether it is hashed and compared without a function of the user's."""
    return type(function.__func__ if type(function) is _Method else function) in _BY_ADDRESS


@cython.final
@cython.freelist(64)
cdef class Call:
    """One request on its way, encoded, and who waits for its answer."""

    def __init__(self, int op, bytes body not None, path=None, token=None, watch=None, function=None, removes=None,
                 bint is_own=False):
        """path: as the caller named it, for errors and events.  token: the driver's, handed back with the answer.
        watch: what function waits for.  removes: the watches that are taken off, all or those of function.
        is_own: the session's, nobody waits for it."""
        self.fill(op, body, path, token, watch, function, removes, is_own)

    cdef int fill(self, int op, bytes body, path, token, watch, function, removes, bint is_own) except -1:
        self.op = op
        self.body = body
        self.path = path
        self.token = token
        self.watch = watch
        self.function = function
        self.removes = removes
        self.is_own = is_own
        self.thread = PyThreadState_GetID(PyThreadState_Get())
        self.is_logged = operation_kind(op) == OPERATION_WRITE or op == OPCODE_CLOSE_SESSION
        self.is_plain = function is None and removes is None and not is_own and op != OPCODE_AUTH and op != OPCODE_SASL
        if not self.is_plain:
            self.xid = _FIXED_XIDS.get(op, 0)
            self.is_watching = (watch is _DATA or watch is _CHILD) and type(path) is str and _is_known_by_address(function)
        return 0

    @property
    def is_repeatable(self):
        """It may be done twice without harm."""
        cdef int kind = operation_kind(self.op)
        return kind == OPERATION_READ or kind == OPERATION_LOCAL or self.op == OPCODE_SYNC

    @property
    def is_ordered_read(self):
        """It shows the tree, and must not show what its thread has asked for behind it."""
        if operation_kind(self.op) != OPERATION_READ or self.op == OPCODE_WHO_AM_I or self.is_own:
            return False
        return not (type(self.token) is AsyncResult and (<AsyncResult>self.token).is_unordered)

    def put_in_doubt(self, doubt not None):
        """The session is to look at its answer."""
        self.doubt = doubt
        self.is_plain = self.is_watching = False

    def failure(self, int err):
        """The exception for the error of its reply."""
        if err == ERR_SYSTEM and operation_kind(self.op) == OPERATION_READ:
            return _AnswerLostError(self.path or "")    # it is longer than a server sends
        if err == ERR_BAD_ARGUMENTS and self.is_large():
            return _error_for(err, f"{self.path}: {NOT_AGREED}")
        if err == ERR_THROTTLED_OP and self.tries > 1 and not self.is_repeatable:    # refused before anybody looks what was done
            what = "a write" if self.path is None else f"{self.path}: the write"
            return ConnectionLoss(f"{what} was lost with its connection, and a quota of requests has refused to tell its result")
        return _error_for(err, self.path)


cdef Call new_call(int op, bytes body, path, token, watch, function, removes):
    cdef Call call = Call.__new__(Call)
    call.fill(op, body, path, token, watch, function, removes, False)
    return call


cdef class Waiting:
    """Where a thread can wait that has nothing else to do; here there is nothing to be done."""

    cdef bint wait_for(self, AsyncResult result, double timeout_s) except -1:
        return False


@cython.final
@cython.freelist(64)
cdef class AsyncResult:
    """The result of a call that may not be there yet (kazoo: IAsyncResult)."""

    __class_getitem__ = classmethod(GenericAlias)

    def __init__(self, dispatch not None, finish=None, path=None):
        """dispatch: runs functions of the user elsewhere.  finish: makes the value of a reply's value or error, or raises.
        path: what is asked for."""
        self.dispatch = dispatch
        self.finish = finish
        self.path = path

    def ready(self):
        """True when there is a value or an exception."""
        return self.is_ready

    def successful(self):
        """True when there is a value."""
        return self.is_ready and self.exception is None

    def wait(self, timeout=None):
        """Waits until it is ready, or for so many seconds; tells whether it is."""
        cdef double left_s, end_s
        if self.is_ready:
            return True
        left_s = -1.0 if timeout is None else max(0.0, timeout)
        if self.lane is not None:
            end_s = monotonic_s() + left_s
            self.lane.wait_for(self, left_s)
            if self.is_ready:
                return True
            if left_s > 0:
                left_s = max(0.0, end_s - monotonic_s())
        waiter = _make_lock()
        waiter.acquire()
        if self.waiters is None:
            self.waiters = []
        self.waiters.append(waiter)
        if not self.is_ready:
            waiter.acquire(True, left_s if 0 <= left_s <= _WAIT_S_MAX else -1)
        return self.is_ready

    def get(self, block=True, timeout=None):
        """The value, when it is there.  Raises the call's exception, or ClientTimeoutError when it takes too long."""
        if not self.is_ready and not (block and self.wait(timeout)):
            raise self.late(timeout) if block else ClientTimeoutError("no result yet")
        if self.exception is not None:
            raise self.exception
        return self.value

    def get_nowait(self):
        """The value, if it is there.  Raises the call's exception, or ClientTimeoutError."""
        return self.get(False)

    def rawlink(self, callback):
        """Has a function called with this result once it is ready."""
        cdef list links = self.links
        if links is None:
            links = []
        # It compares functions of the user, who may run threads: what follows looks anew, and is one step.
        is_known = callback in links
        if not self.is_ready:
            if self.links is None:
                self.links = links
            if not is_known:
                self.links.append(callback)
            return
        self._run(callback)

    def unlink(self, callback):
        """Takes back what rawlink() did, if it is not too late."""
        cdef list links = self.links
        if links is not None and callback in links:
            links.remove(callback)

    # ---- the client's own

    def late(self, timeout):
        """What to raise when it is not there after so many seconds."""
        what = "" if self.path is None else f"{self.path}: "
        return ClientTimeoutError(
            f"{what}no answer within {timeout:.3g} s; the request is not taken back: a write may have been done, or be done yet")

    def in_any_order(self):
        """This result, of a read that may show what its thread asks for later: so no lost connection makes it fail."""
        self.is_unordered = True
        return self

    def on_ready(self, step):
        """Has a step of the client's own run in the thread that completes this: it must neither block nor raise."""
        cdef list fresh = []
        if not self.is_ready:
            if self.steps is None:
                self.steps = fresh
            self.steps.append(step)
            return
        step(self)

    def on_failure(self, callback):
        """As rawlink(), for a call that fails.  One that succeeds wakes no thread for it."""
        cdef list fresh = []
        if not self.is_ready:
            if self.failure_links is None:
                self.failure_links = fresh
            self.failure_links.append(callback)
        elif self.exception is not None:
            self._run(callback)

    def complete(self, value, error, int64_t zxid=0):
        """Sets the result from a reply's value or error, and wakes who waits."""
        made = self.made(value, error)
        self.settle(made[0], made[1], zxid)

    cdef tuple made(self, value, error):
        if self.finish is None:
            return value, error
        try:
            return self.finish(value, error), None
        except _FastzkError as raised:
            return None, raised

    cdef int settle(self, value, error, int64_t zxid) except -1:
        cdef list waiters, links, steps
        assert not self.is_ready, "a result is set once"
        self.value = value
        self.exception = error
        self.zxid = zxid
        self.is_ready = True
        if self.waiters is None and not self.has_followers(error is not None):
            return 0
        waiters, links, steps = self.waiters, self.links, self.steps
        self.waiters = self.links = self.steps = None
        for waiter in waiters or ():
            waiter.release()
        for step in steps or ():
            step(self)
        for link in links or ():
            self._run(link)
        if error is not None:
            for link in self.failure_links or ():
                self._run(link)
        return 0

    def _run(self, callback):
        if not self.dispatch(callback, self):
            callback(self)


def _any_function():
    """Its type is that of all compiled functions."""


cdef type _Compiled = type(_any_function)


cdef AsyncResult new_result(dispatch, finish, path, Waiting lane):
    cdef AsyncResult result = AsyncResult.__new__(AsyncResult)
    result.is_quick = finish is None or type(finish) is _Compiled
    result.dispatch = dispatch
    result.finish = finish
    result.path = path
    result.lane = lane
    return result
