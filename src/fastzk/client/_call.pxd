"""One request on its way, and the place where its result will be: what compiled code of the client sees of both.

Rule: what stands here between two calls of Python functions is one step for all threads: the GIL is held, and nothing of it
runs the interpreter.  Only what says so below may."""

from cpython.bytes cimport PyBytes_GET_SIZE
from libc.stdint cimport int32_t, int64_t, uint64_t


cdef enum:
    USUAL_BYTES_MAX = 0xfffff       # limits.FRAME_BYTES_MAX


cdef class Call:
    """One request, encoded, and who waits for its answer; see call.py."""

    cdef public int op
    cdef public bytes body
    cdef public object path         # as the caller named it, for errors and events; None
    cdef public object token        # the driver's, handed back with the answer: an AsyncResult
    cdef public object watch        # what function waits for
    cdef public object function
    cdef public object removes      # the watches that are taken off, all or those of function
    cdef public bint is_own         # the session's, nobody waits for it
    cdef readonly bint is_logged    # it enters the log: the server remembers its result
    # False: the session has more to do with it than to send it and to hand over its answer.
    cdef readonly bint is_plain
    # Not plain only for its watch, whose function and path are kept in a dict without the interpreter's help.
    cdef bint is_watching
    cdef public int32_t xid         # under which it is sent, 0 before the first time
    cdef public int tries           # how often it was sent
    cdef public double sent_at      # when that was last, or earlier
    cdef readonly uint64_t thread   # that has asked: a number that no later one has again
    cdef readonly object doubt      # of a read that writes may have overtaken (unanswered.py); None

    # Larger than every server takes: why it failed is not in the error's number alone.
    cdef inline bint is_large(self) noexcept:
        return PyBytes_GET_SIZE(self.body) > USUAL_BYTES_MAX

    cdef int fill(self, int op, bytes body, path, token, watch, function, removes, bint is_own) except -1


cdef class Waiting:
    """Where a thread can wait that has nothing else to do: the CallerIo."""

    # Moves messages until the result is ready, or for so long (negative: without end).  False: that is not done here, or no
    # longer; wait for somebody else to do it.  Raises what a signal's handler raises.
    cdef bint wait_for(self, AsyncResult result, double timeout_s) except -1


cdef class AsyncResult:
    """See results.py."""

    cdef readonly object exception  # what get() raises, None when it raises nothing, or nothing yet
    cdef readonly object value      # None until there is one
    cdef public int64_t zxid        # the state it was answered at, 0 when no server answered
    cdef readonly object path       # what was asked for, for errors; None
    cdef object dispatch
    cdef object finish
    cdef Waiting lane               # None: there is none
    cdef list waiters               # locks; None as long as there are none, as of the three below
    cdef list links                 # functions of the user
    cdef list steps                 # of the client itself: these run at once, in the thread that completes
    cdef list failure_links         # as links, but only when it fails
    cdef bint is_ready
    cdef bint is_unordered          # see in_any_order()
    cdef bint is_quick              # making its value does not run the interpreter

    # True when its completion runs functions, which threads of callers must not do in the middle of a message.
    cdef inline bint has_followers(self, bint has_failed) noexcept:
        return self.links is not None or self.steps is not None or (has_failed and self.failure_links is not None)

    # The value and error that a reply makes; these may be set then.  May run the interpreter: a finish function.
    cdef tuple made(self, value, error)
    # Sets the result, and wakes who waits.
    cdef int settle(self, value, error, int64_t zxid) except -1


# Makes what AsyncResult() makes; is_quick if finish is compiled.
cdef AsyncResult new_result(dispatch, finish, path, Waiting lane)
# Makes what Call() makes.
cdef Call new_call(int op, bytes body, path, token, watch, function, removes)
