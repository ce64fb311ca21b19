"""Keeps empty nodes from founding a second ensemble beside the one that they are members of.

Their --peers may be older than their ensemble.  If all that it names have lost their disks, it looks like a first start; but the
later members call them.  So an empty node listens before it founds anything, and founds nothing once a node with data has
called: that one may be stopped only to be recovered.

Rule: it only leaves messages out, as a network may.  Who is not heard here, being down or cut off, keeps nobody from founding."""

import logging

from fastzk import limits
from fastzk.addresses import Address
from fastzk.config import NodeConfig
from fastzk.state.founding import SoundState
from fastzk.state.known_directories import BASE
from fastzk.storage.data_directory import IdentityError
from fastzk.storage.soundness import Soundness
from fastzk.transport._waiter import Waiter, monotonic_s
from fastzk.transport.dialer import RETRY_S_MAX
from fastzk.transport.peer_links import Links
from fastzk.wire.ensemble import Present

TURN_S = 2 * limits.TICK_MS / 1000  # between those of an engine that has nothing to do
LOOK_MS = 20

logger = logging.getLogger("fastzk.engine")


def listen_s(own: Address) -> float:
    """By then each node that misses the one at this address has called again.  A call to a host that was off is waited for."""
    return RETRY_S_MAX + TURN_S + (0 if own.is_loopback else limits.LINK_CONNECT_MS_MAX / 1000 + TURN_S)


class FirstStart:
    """Of a node whose links were just made."""

    def __init__(self, config: NodeConfig) -> None:
        self._node_id = config.node_id
        own = config.peers.get(config.node_id)
        self._ends_s = monotonic_s() + (0 if own is None else listen_s(own))
        self.callers: list[int] = []  # for whose sake it founds nothing

    def listen_alone(self, links: Links, waiter: Waiter) -> None:
        """Before an empty node whose --peers names no other begins to decide.  Raises IdentityError."""
        while monotonic_s() < self._ends_s:
            links.receive(waiter.wait(LOOK_MS))  # who is to be added says it again
            self.callers = links.foreign()
            if self.callers:
                raise IdentityError(self._refusal())

    def holds_back(self, present: Present, own: Soundness, links: Links) -> bool:
        """Whether this is not to be heard yet: a word by which empty nodes would found an ensemble."""
        if own.state is not SoundState.NEW:
            self.callers = []
            return False
        if present.state is not SoundState.NEW or own.base_index or BASE in dict(present.uids):  # a restore is meant to found
            return False
        if others := set(links.foreign()) - set(self.callers):
            self.callers += others
            logger.warning("%s", self._refusal())
        return bool(self.callers) or monotonic_s() < self._ends_s

    def _refusal(self) -> str:
        callers = ", ".join(map(str, sorted(self.callers)))
        return (
            f"node {self._node_id} is empty, and begins no second ensemble since it is called by node {callers} of one with data: "
            "name today's members in --peers; or, if a new ensemble is meant, end those nodes and start this one again"
        )
