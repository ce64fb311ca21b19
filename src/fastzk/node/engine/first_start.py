"""Keeps empty nodes from founding a second ensemble beside the one that they are members of.

Their --peers may be older than their ensemble.  If all that it names have lost their disks, it looks like a first start; but the
later members call them.  So an empty node listens before it founds anything, and founds nothing while a node with data calls.

Rule: it only leaves messages out, as a network may.  Who is not heard here, being down or cut off, keeps nobody from founding."""

from __future__ import annotations

import logging

from fastzk.state.founding import SoundState
from fastzk.state.known_directories import BASE
from fastzk.storage.data_directory import IdentityError
from fastzk.storage.soundness import Soundness
from fastzk.transport._waiter import Waiter, monotonic_s
from fastzk.transport.dialer import RETRY_S_MAX
from fastzk.transport.peer_links import Links
from fastzk.wire.ensemble import Present

LISTEN_S = RETRY_S_MAX + 0.1  # by then each node that misses this one has called again, in its next turn
LOOK_MS = 20

logger = logging.getLogger("fastzk.engine")


class FirstStart:
    """Of a node whose links were just made."""

    def __init__(self, node_id: int) -> None:
        self._node_id = node_id
        self._ends_s = monotonic_s() + LISTEN_S
        self._has_warned = False

    def listen_alone(self, links: Links, waiter: Waiter) -> None:
        """Before an empty node whose --peers names no other begins to decide.  Raises IdentityError."""
        while monotonic_s() < self._ends_s:
            links.receive(waiter.wait(LOOK_MS))  # who is to be added says it again
            if links.foreign():
                raise IdentityError(self._refusal(links))

    def holds_back(self, present: Present, own: Soundness, links: Links) -> bool:
        """Whether this is not to be heard yet: a word by which empty nodes would found an ensemble."""
        if present.state is not SoundState.NEW or own.state is not SoundState.NEW:
            return False
        if own.base_index or BASE in dict(present.uids):  # who restores a backup means a new ensemble
            return False
        if not links.foreign():
            return monotonic_s() < self._ends_s
        if not self._has_warned:
            self._has_warned = True
            logger.warning("%s", self._refusal(links))
        return True

    def _refusal(self, links: Links) -> str:
        callers = ", ".join(map(str, sorted(links.foreign())))
        return (
            f"node {self._node_id} is empty, and begins no second ensemble while it is called by node {callers} of one with data: "
            "name today's members in --peers, or end those nodes if a new ensemble is meant"
        )
