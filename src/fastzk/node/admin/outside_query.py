"""What a node holds and whether that is the newest, for a command that knows its data directory and none of its ports.

It asks as the node's processes do.

Rule: it leaves nothing behind, and waits for a node that says nothing no longer than SILENT_S.
Rule: this may be root in a directory of the node's user, who could put a link there: no name in it is followed to change a file."""

import json
import os
import select
import time
from contextlib import ExitStack, closing

from fastzk.node.admin.queries import SERVING, Answer, Pieces, Queries
from fastzk.storage.directory_lock import is_in_use
from fastzk.storage.stored_state import StoredState, read_state

SILENT_S = 3.0  # a worker that has ended is started anew sooner
ASK_S, POLL_S = 0.2, 0.01


def read_newest(path: str) -> StoredState:
    """As read_state(); `is_cut_off` also where a node runs there and does not serve, or serves more than its disk has."""
    zxid = _served_zxid(path)
    state = read_state(path, served_zxid=zxid or 0)
    state.is_cut_off |= zxid is None
    return state


def _served_zxid(data_dir: str) -> int | None:
    """0 of a node that is down or cannot be asked.

    None of one that does not serve, or only those who read, or whose workers are all silent: it is stopped, or waits for room."""
    if not (os.path.isdir(data_dir) and is_in_use(data_dir)):
        return 0
    with ExitStack() as opened:
        mask = os.umask(0)  # so that the node's user may answer; the directory keeps strangers out
        try:
            run_fd = os.open(f"{data_dir}/run", os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
            opened.callback(os.close, run_fd)
            asks = opened.enter_context(closing(Queries(run_fd, f"command{os.getpid()}")))
            opened.callback(asks.remove)
        except OSError:
            return 0  # it is mounted here to be read only, or on a file system without sockets
        finally:
            os.umask(mask)
        ends = time.monotonic() + SILENT_S
        while time.monotonic() < ends:
            asks.ask([name for name in asks.names() if name.startswith("worker")], SERVING)
            select.select([asks], [], [], ASK_S)
            answers = [opened.enter_context(closing(each.pieces)) for each in asks.take() if isinstance(each, Answer)]
            if answers:
                return _zxid_in(answers[0], ends)
    return None if is_in_use(data_dir) else 0


def _zxid_in(answer: Pieces, ends: float) -> int | None:
    """A former version does not know the question, and answers with nothing, or in another form."""
    try:
        while (piece := answer.take()) is None and time.monotonic() < ends:
            time.sleep(POLL_S)
    except ValueError:
        return 0
    is_serving, _, *zxid = json.loads(piece) if piece else (True, False)
    return max(zxid, default=0) if is_serving else None
