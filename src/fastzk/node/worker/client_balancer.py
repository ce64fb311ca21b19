"""A worker's part in spreading clients over the nodes: it looks at the board, and asks native clients to move when there are too
many here.  What becomes of newcomers node/worker/placement.pyx decides; docs/internals/placement.md tells why."""

import contextlib
import logging
import time

from fastzk import limits
from fastzk._core.memory.arena import Arena
from fastzk.node.admin.counter_page import StatsPage
from fastzk.node.admin.zk_config_text import Doors, doors_in
from fastzk.node.engine.client_counts import BoardReader
from fastzk.node.engine.housekeeping import config_text
from fastzk.node.worker.io_loop import Loop
from fastzk.node.worker.serve import Server

logger = logging.getLogger("fastzk.worker")


class Pace:
    """So many of a node's clients in a second, in small steps."""

    def __init__(self, share: float) -> None:
        self._share = share
        # What is due; the part of one is kept, so that a small node moves somebody, too.
        self._due = 0.0

    def take(self, own: int, surplus: int) -> int:
        """How many it is this time, of `own` clients, and never more than there are too many."""
        if not surplus:
            self._due = 0.0
            return 0
        self._due += own * self._share * limits.TOUCH_MS / 1000
        count = min(int(self._due), surplus)
        self._due -= int(self._due)
        return count


class ClientBalancer:
    """One worker's."""

    def __init__(self, server: Server, arena: Arena, page: StatsPage, place: int, *, is_closing: bool) -> None:
        """is_closing: clients of ZooKeeper's protocol are sent away, too, each once."""
        self._server = server
        self._arena = arena
        self._page = page
        self._place = place
        self._is_closing = is_closing
        self._reader = BoardReader(page)
        # By node.  Ports with TLS are told once, in the tree, to clients and to us.
        self._doors: dict[int, Doors] = {}
        self._pace = Pace(limits.MOVES_SHARE)
        # Clients asked to move since this node had clearly more than another.
        self._moved = 0
        server.placement.remember_in(page.groups)
        server.placement.refuses = is_closing

    def look(self) -> int:
        """Takes in what is known of the others, and gives how many clients were asked to move; for once in TOUCH_MS."""
        server, placement, own = self._server, self._server.placement, self._page.connections(self._place)
        placement.beside = self._page.connections() - own
        self._hear()
        surplus = max(placement.surplus(own), placement.surplus(own, is_tls=True))
        if not surplus and self._moved:
            logger.info("%d clients were asked to go on at nodes that had fewer", self._moved)
            self._moved = 0
        wanted = self._pace.take(own, surplus)
        moved = server.send_clients_on(wanted)
        if self._is_closing:
            moved += server.send_clients_on(wanted - moved, are_native=False)
        self._moved += moved
        self._page.count(self._place, "sent_away", placement.sent)
        return moved

    def leave(self, loop: Loop) -> None:
        """This node ends: sends native clients on, and serves them until they have gone, but not for long."""
        self._hear()
        staying = self._natives() - self._server.send_all_on()
        end_s = time.monotonic() + limits.LEAVE_S_MAX
        loop.hurry()
        while self._natives() > staying and time.monotonic() < end_s:
            loop.turn(10)

    def _hear(self) -> None:
        places = self._reader.news()
        if places is None:
            return
        with contextlib.suppress(BlockingIOError):  # the engine is writing: they stay as they were until the next news
            self._doors = doors_in(config_text(self._arena))
        told = [(load, native, str(self._doors.get(node_id, Doors()).tls or "")) for load, native, node_id in places]
        self._server.placement.know(told)

    def _natives(self) -> int:
        return self._page.worker(self._place)["native_connections"]
