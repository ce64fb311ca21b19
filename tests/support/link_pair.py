"""Two nodes' links over loopback in one process."""

import socket
import time
from collections.abc import Callable, Mapping

import zmq

from fastzk.config import Address
from fastzk.testing.ensemble import free_ports
from fastzk.transport._waiter import Waiter
from fastzk.transport.listen import listen
from fastzk.transport.peer_links import Links
from fastzk.transport.peer_tls import PeerTls

WAIT_S = 10.0
Heard = list[tuple[int, list[bytes]]]


class Pair:
    """Two nodes' links, 1 and 2; node 2 can end and come back.  tls: of each that speaks inside it."""

    def __init__(self, tls: Mapping[int, PeerTls] | None = None) -> None:
        self.tls = tls or {}
        self.context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self.listeners: dict[int, socket.socket] = {}
        self.peers = {node_id: Address("127.0.0.1", port) for node_id, port in enumerate(free_ports(2), 1)}
        self.heard: dict[Links, Heard] = {}
        self.one = self.start(1, incarnation=11)
        self.two = self.start(2, incarnation=22)

    def start(self, node_id: int, incarnation: int, uid: int = 0, history: int = 0) -> Links:
        listener = listen(self.peers[node_id], "--peers")
        tls = self.tls.get(node_id)
        links = Links(node_id, self.peers, [listener.detach()], incarnation, Waiter(), uid=uid or node_id, tls=tls)
        links.history = history
        self.heard[links] = []
        return links

    def end(self, links: Links) -> None:
        del self.heard[links]
        links.close()

    def until(self, condition: Callable[[], object]) -> None:
        """Lets both go on until the condition holds."""
        end_s = time.monotonic() + WAIT_S
        while not condition():
            assert time.monotonic() < end_s, "the condition did not come true in time"
            for links, heard in self.heard.items():
                heard += links.receive(links.waiter.wait(5))

    def send(self, links: Links, peer: int, *parts: bytes) -> None:
        self.until(lambda: links.send(peer, parts))

    def receive(self, links: Links, count: int) -> Heard:
        """The next messages."""
        heard = self.heard[links]
        self.until(lambda: len(heard) >= count)
        taken = heard[:]
        heard.clear()
        return taken

    def close(self) -> None:
        for links in [*self.heard]:
            self.end(links)
        self.context.term()
