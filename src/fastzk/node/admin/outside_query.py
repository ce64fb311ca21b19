"""Whether a node serves, for a command that knows its data directory and none of its ports: it asks as the node's processes do.

Rule: it leaves nothing behind, and waits for a node that says nothing no longer than a four-letter word does.
Rule: this may be root in a directory of the node's user, who could put a link there: no name in it is followed to change a file."""

from __future__ import annotations

import json
import os
import select
from contextlib import ExitStack, closing

from fastzk.node.admin.gathering import Gathering
from fastzk.node.admin.node_status import monotonic_ms
from fastzk.node.admin.queries import SERVING, Answer, Queries
from fastzk.storage.stored_state import is_in_use

POLL_S = 0.01


def says_it_does_not_serve(data_dir: str) -> bool:
    """False also of one that is down or cannot be asked; one that serves only those who read does not serve."""
    if not (os.path.isdir(data_dir) and is_in_use(data_dir)):
        return False
    with ExitStack() as opened:
        mask = os.umask(0)  # so that the node's user may answer; the directory keeps strangers out
        try:
            run_fd = os.open(f"{data_dir}/run", os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
            opened.callback(os.close, run_fd)
            asks = opened.enter_context(closing(Queries(run_fd, f"command{os.getpid()}")))
            opened.callback(asks.remove)
        except OSError:
            return False  # it is mounted here to be read only, or on a file system without sockets
        finally:
            os.umask(mask)
        gathered = opened.enter_context(closing(Gathering(asks, ["worker1"], lambda what: iter(()), monotonic_ms())))
        for source in gathered.sources(SERVING):
            for piece in source:
                if piece is not None:
                    is_serving, _ = json.loads(piece)
                    return not is_serving
                select.select([asks], [], [], POLL_S)
                for message in asks.take():
                    if isinstance(message, Answer) and not gathered.on_message(message):
                        message.pieces.close()
                gathered.now_ms = monotonic_ms()
    return False
