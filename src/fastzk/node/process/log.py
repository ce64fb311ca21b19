"""What a node says on stderr: lines for people or for machines, and how much of which part.

    text    2026-12-23 16:26:48.746 INFO    fastzk.engine: node 1 leads epoch 0x1
    json    {"time": "2026-12-23T16:26:48.746+00:00", "level": "info", "area": "engine", "message": "node 1 leads epoch 0x1"}

Rule: with json each line is an object, that of an error too which ends the node.
Rule: nobody waits for a reader that has stopped, nor ends for one that has gone: lines are dropped, and counted."""

import json
import logging
import os
import select
import sys
import time
import traceback
from typing import Any, TextIO

from fastzk.config import parse_log_levels

_ROOT = "fastzk."
_END = "fastzk-node"  # who says why the node ends: people know errors of a command by its name

# For a reader that is slow; one that has missed it is not waited for until it has taken a line again.
READER_MS = 50

_end = logging.getLogger(_END)


class _Formatter(logging.Formatter):
    """Tells of an exception without a descriptor, too: Python imports a module for its first traceback."""

    def formatException(self, ei: Any) -> str:  # noqa: N802
        try:
            return super().formatException(ei)
        except OSError:
            places = [f'  File "{frame.f_code.co_filename}", line {line}' for frame, line in traceback.walk_tb(ei[2])]
            return "\n".join(["Traceback (most recent call last):", *places, f"{ei[0].__name__}: {ei[1]}"])


class _Text(_Formatter):
    """For people."""

    def __init__(self) -> None:
        super().__init__("%(asctime)s.%(msecs)03d %(levelname)-7s %(name)s: %(message)s", "%Y-%m-%d %H:%M:%S")

    def format(self, record: logging.LogRecord) -> str:
        if record.name != _END:
            return super().format(record)
        return self.formatException(record.exc_info) if record.exc_info else f"{_END}: {record.getMessage()}"


class _Json(_Formatter):
    """For machines."""

    def format(self, record: logging.LogRecord) -> str:
        said: dict[str, Any] = {
            "time": f"{time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(record.created))}.{int(record.msecs):03}+00:00",
            "level": record.levelname.lower(),
            "area": record.name.removeprefix(_ROOT),
            "message": record.getMessage(),
        }
        if record.exc_info:
            said["traceback"] = self.formatException(record.exc_info)
        return json.dumps(said, ensure_ascii=False)


class _Stderr(logging.Handler):
    """Writes what is taken without a long wait."""

    def __init__(self) -> None:
        super().__init__()
        self._dropped = 0

    def emit(self, record: logging.LogRecord) -> None:
        try:
            text = f"{self.format(record)}\n"
        except Exception:
            self.handleError(record)
            return
        if self._dropped:
            told = "%d lines of process %d are missing before this one: stderr did not take them"
            missing = logging.LogRecord(f"{_ROOT}node", logging.WARNING, "", 0, told, (self._dropped, os.getpid()), None)
            text = f"{self.format(missing)}\n{text}"
        self._dropped = 0 if put(sys.stderr, text, 0 if self._dropped else READER_MS) else self._dropped + 1


def put(stream: TextIO | None, text: str, wait_ms: int = READER_MS) -> bool:
    """Writes past the stream's buffer; False when not all was taken.  Others share the descriptor, so it stays a blocking one."""
    if stream is None:
        return False
    left, poller = text.encode(stream.encoding, "backslashreplace"), select.poll()
    try:
        poller.register(stream, select.POLLOUT)
        while left and poller.poll(wait_ms):
            left = left[os.write(stream.fileno(), left[: select.PIPE_BUF]) :]  # so much a pipe with room takes at once
    except OSError:
        return False
    return not left


def set_up(log_format: str, levels: str) -> None:
    """Before anything is said.  levels: as --log-level has them."""
    handler = _Stderr()
    handler.setFormatter(_Json() if log_format == "json" else _Text())
    root, areas = parse_log_levels(levels)
    logging.basicConfig(level=root, handlers=[handler])
    _end.addHandler(handler)
    _end.propagate = False
    for area, level in areas.items():
        logging.getLogger(_ROOT + area).setLevel(level)


def say_end(why: object) -> None:
    """Why the node ends, or does not start."""
    if _end.handlers:  # set_up() was here
        _end.error("%s", why)
    else:
        print(f"{_END}: {why}", file=sys.stderr)


def say_fault() -> None:
    """The exception that is handled, which nobody has thought of."""
    _end.exception("a fault of the program")
