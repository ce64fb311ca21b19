"""Ctrl-C at a chosen one of all moments at which Python can raise it: where a function begins, and where one of C returns.

Not so the `__enter__` of a `with`: Python looks for no signal behind that call (gh-148874), as real ones show in test_flag.py."""

import dis
import gc
import itertools
import sys
import threading
import traceback
from collections.abc import Callable
from types import FrameType

_START = threading.Thread.start.__code__


class Interrupt(BaseException):
    """As KeyboardInterrupt, which would end pytest."""


def comes_back(function: Callable[[], object], timeout_s: float) -> bool:
    """Whether it does in another thread, which no lock lets in that this one may still have."""
    thread = threading.Thread(target=function, daemon=True)
    thread.start()
    thread.join(timeout_s)
    return not thread.is_alive()


def _enters_with(frame: FrameType) -> bool:
    return frame.f_code.co_code[frame.f_lasti - 2] == dis.opmap["LOAD_SPECIAL"]


def interrupted_in(function: Callable[[], object], moment: int) -> list[str]:
    """The functions that were running then, from the outermost below this one; none when it has fewer moments.

    Left out is what Python does itself: Thread.start(), which is not proof against it, and finalizers."""
    moments = itertools.count()
    stack: list[str] = []

    def on_event(frame: FrameType, event: str, argument: object) -> None:
        if event not in ("call", "c_return") or frame.f_code.co_filename == __file__:
            return
        if event == "c_return" and _enters_with(frame):
            return
        codes = [each.f_code for each, _ in traceback.walk_stack(frame)]
        if _START in codes or any(code.co_name in ("__del__", "_remove") for code in codes) or next(moments) != moment:
            return
        stack.extend(code.co_qualname for code in reversed(codes[: codes.index(interrupted_in.__code__)]))
        raise Interrupt

    gc.disable()
    sys.setprofile(on_event)
    try:
        function()
    except Interrupt:
        return stack
    finally:
        sys.setprofile(None)
        gc.enable()
    assert not stack, f"it was swallowed in {stack}"
    return stack
