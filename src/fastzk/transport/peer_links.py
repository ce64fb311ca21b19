"""The links between this node's engine and the other nodes' engines, in ZeroMQ's protocol (_zmtp.pyx).

Each node has one ROUTER and one DEALER for every other node; what it says goes out through its DEALER, what it hears comes in
through its ROUTER.  Each message begins with a head part:

    u16 magic 'fz'  u8 version  u8 abilities  u32 sender  u64 uid  u64 history  u64 incarnation  u64 sequence   (little-endian)

A connection that ends is made anew (dialer.py), and what was on its way is lost, or comes late: `incarnation` is random per process
start and `sequence` counts 1, 2, 3... per link, so a hole is seen (`holes`) and an echo of an older life is dropped.  Raft needs
neither; forwarded writes do, to be sent again at once rather than after a timeout.
`uid` is the sender's data directory's: while one node of a number is alive, another that calls itself so is not listened to.
`history` tells ensembles apart (storage/history.py); 0 is not known yet, and fits any.  What it does not tell apart: shut_out().
Inside TLS a node shows a certificate, too, and its words are taken only if that is its own: the members know its host or number.
Who the members are may change: set_addresses() says whom to talk to.  Anybody with our history is listened to, too: a node
that was away while the members changed hears of it from nodes that it does not know yet.  One that has no history goes by that of
those it talks to: its --peers may be older than its leader.
Rule: nothing waits here.  A message to a node that is not connected, or is too far behind, is dropped, since the consensus above
repeats what matters.
Rule: without TLS who may connect is limited by the loopback rule (config.py).  Who has connected and does not show within
STRANGER_S that it is of this ensemble is cut off, and may make this node hold no more than STRANGER_BYTES_MAX; all together,
whoever they are, no more than HELD_BYTES_MAX."""

from __future__ import annotations

import errno
import logging
import socket
import time
from collections.abc import Mapping, Sequence

from fastzk import limits
from fastzk.config import Address
from fastzk.transport._ack_sender import AckSender
from fastzk.transport._link_head import HEAD_BYTES, LinkHead, pack_head
from fastzk.transport._tls import TlsEnd
from fastzk.transport._waiter import Waiter, monotonic_s
from fastzk.transport._zmtp import Connection
from fastzk.transport.dialer import RETRY_S, STRANGER_BYTES_MAX, Dialer
from fastzk.transport.inbound import BEHIND_A_HOLE, HEARD_S, NEXT, STRANGER, Inbound
from fastzk.transport.peer_tls import LOOK_S, RENEW_S, PeerTls
from fastzk.transport.strangers import Complaints, StrangerTime

NODE_ID_MAX = 254
# So long and so many may be connected and have not shown that they are of this ensemble.
STRANGER_S = 5.0
STRANGERS_MAX = 100
# What has arrived and is no whole message yet, of all callers together: two of the largest.  Nodes say again what is lost.
HELD_BYTES_MAX = 2 * limits.LINK_MESSAGE_BYTES_MAX
HELD_BYTES_TOLD = HELD_BYTES_MAX // 64  # who holds less is not worth counting them all
# Without a file descriptor or memory for a caller there will be none a moment later either; each try costs a turn of the engine.
CROWDED = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
CROWDED_S = 0.5
CROWDED_TOLD_S = 60.0

CLEAR_REFUSAL = "nodes speak inside TLS here: --tls-cert, --tls-key, --tls-ca"
ANOTHER_RESTORE = (
    "its data is of another restore of the same backup: restore all nodes; one that is to join the others begins with an empty "
    "--data-dir"
)

logger = logging.getLogger("fastzk.links")


class Links:
    """All links of one node.  `socket_fds` are the listening sockets of its ensemble address; what is to be waited for is
    added to `waiter`.  tls: None where nodes speak in the clear."""

    def __init__(
        self,
        node_id: int,
        peers: Mapping[int, Address],
        socket_fds: Sequence[int],
        incarnation: int,
        waiter: Waiter,
        *,
        uid: int,
        tls: PeerTls | None = None,
    ) -> None:
        self.waiter = waiter
        self._node_id = node_id
        self._uid = uid
        # This node's; set when it becomes known.
        self.history = 0
        self._heard_history = 0  # until then: the last one that a node has shown which we talk to
        self._incarnation = incarnation
        self._tls = tls
        # Sequence of the last message to each node, kept while it is no member: to it we are the same all along.
        self._sequence = [0] * (NODE_ID_MAX + 1)
        self.acks = AckSender()
        self._prepared_for = 0
        self._inbound: dict[int, Inbound] = {}
        self._named: dict[int, int] = {}  # the directories that the log names, by node
        # Nodes whose link was closed by them since the last take_lost(): a killed process closes its sockets at once.
        self._lost: dict[int, None] = {}
        # Nodes from which a message is missing since the last take_holes().
        self._holes: dict[int, None] = {}
        # Whether one of the two has something.
        self.has_lost = False
        # Nodes that can be spoken to since the last take_found(), and could not before.
        self.found: list[int] = []
        self._head_heard = LinkHead()
        self._complaints = Complaints(logger)
        self._stranger_time = StrangerTime()
        # Nodes that are no members and have said something, as a node does that is to be added.
        self._knocked: set[int] = set()
        # When those spoke last, members or not, whose heads name no abilities.
        self._former: dict[int, float] = {}
        # Nodes of another ensemble, and when they spoke last; of those that have our history the directory, by node.
        self._foreign: dict[int, float] = {}
        self._shut_out: dict[int, int] = {}
        self._listeners = [socket.socket(fileno=fd) for fd in socket_fds]
        for listener in self._listeners:
            listener.setblocking(False)
        self._wait_for_callers(True)
        self._dialers: dict[int, Dialer] = {}
        # Who has called, and when.
        self._callers: dict[Connection, float] = {}
        self._tend_due_s = 0.0
        self._look_due_s = 0.0
        # No caller is taken in before that; 0: they are.  And when that was told last.
        self._crowded_until_s = 0.0
        self._crowded_told_s = -CROWDED_TOLD_S
        self.set_addresses(peers)

    def set_addresses(self, addresses: Mapping[int, Address]) -> None:
        """From now on these are the nodes to talk to; this one's own address may be among them."""
        for peer in [peer for peer, dialer in self._dialers.items() if addresses.get(peer) != dialer.address]:
            self._dialers.pop(peer).close()
        for peer, address in addresses.items():
            if peer != self._node_id and peer not in self._dialers:
                self._dialers[peer] = Dialer(peer, address, self.waiter, tls=self._tls)
        for connection in self._callers:
            connection.speaks_for = 0  # to be judged by these

    def replace_directory(self, peer: int, former: int, named: int) -> None:
        """The log names another data directory for a node than it did."""
        self._named[peer] = named
        if peer in self._inbound:
            self._inbound[peer].replace(former, named)

    def shut_out(self, peer: int) -> None:
        """The data directory that speaks for a node is of another restore of our history, and is not listened to any more."""
        self._shut_out[peer] = self.directory(peer)
        self._inbound[peer].close()
        self._drop_foreign(peer, ANOTHER_RESTORE, monotonic_s())

    def _drop_foreign(self, sender: int, reason: str, now_s: float) -> None:
        self._foreign[sender] = now_s
        self.complain(f"node {sender}", reason)

    def send(self, peer: int, parts: Sequence[bytes]) -> bool:
        """Sends to a node; False when the message was dropped: it cannot leave now, or we do not know where that node is."""
        dialer = self._dialers.get(peer)
        connection = dialer.connection if dialer is not None else None
        if connection is None:
            return False
        sequence = self._sequence[peer]
        if not connection.send(self._head(sequence + 1), parts):
            return False
        self._sequence[peer] = sequence + 1
        return True

    def _head(self, sequence: int) -> bytes:
        return pack_head(self._node_id, self._uid, self.history, self._incarnation, sequence)

    def prepare(self, peer: int, reply: bytes, index_at: int, is_enough: bool = True) -> None:
        """Lets the log thread send an acknowledgement to a node until take_back(), as _ack_sender.pxd has it."""
        dialer = self._dialers.get(peer)
        connection = dialer.connection if dialer is not None else None
        sequence = self._sequence[peer]
        if connection is not None and self.acks.prepare(connection, self._head(sequence + 1), reply, index_at, is_enough):
            self._prepared_for = peer

    def take_back(self) -> int:
        """Ends that, before anything else is done here; where the log on the disk ended when it was sent last, 0 if it was not."""
        count = self.acks.take_back()
        if count:
            sequence = self._sequence[self._prepared_for]
            self._sequence[self._prepared_for] = sequence + count
        return self.acks.told_index

    def send_all(self, parts: Sequence[bytes], *, is_later: bool = False) -> None:
        """Sends to every other node; it does not matter whether it arrives.

        is_later: versions whose heads name no abilities do not know it, and would warn of it in their logs."""
        for peer in self._dialers:
            if not is_later or peer not in self._inbound or self.knows_askers(peer):
                self.send(peer, parts)

    def receive(self, ready: list[object]) -> list[tuple[int, list[bytes]]]:
        """(sender, parts) of what has arrived at the sources that are ready, at most a turn's worth."""
        heard: list[tuple[int, list[bytes]]] = []
        now_s = monotonic_s()
        for source in ready:
            if isinstance(source, Connection):
                connection = source
                was_ready = connection.is_ready
                if connection.is_known or connection.node_id:
                    messages = connection.receive()
                else:
                    messages = self._receive_stranger(connection, now_s)
                if connection.node_id and connection.certificate is not None:
                    self._may_speak(connection, connection.node_id)
                if connection.is_held:
                    messages += self._release(connection)
                for message in messages:
                    sender = self._accept(connection, message, now_s)
                    if sender:
                        del message[0]
                        heard.append((sender, message))
                if connection.held_bytes() > HELD_BYTES_TOLD and self._held_bytes() > HELD_BYTES_MAX:
                    self.complain("a caller", f"more than {HELD_BYTES_MAX} bytes of messages that do not end: it is cut off")
                    connection.give_up("too much has arrived that is no whole message")
                if connection.fault is not None:
                    self._end(connection, now_s)
                elif connection.node_id and connection.is_ready and not was_ready:
                    self.found.append(connection.node_id)
            elif source in self._listeners:
                self._take_in(source, now_s)
        if now_s >= self._tend_due_s:
            self._tend_due_s = now_s + RETRY_S
            self._tend(now_s)
        return heard

    def _receive_stranger(self, connection: Connection, now_s: float) -> list[list[bytes]]:
        """What somebody says who has not shown yet who it is, at the expense of its address."""
        began_s = time.thread_time()  # however busy the machine is
        messages = connection.receive()
        self._stranger_time.spend(connection.address, time.thread_time() - began_s, now_s)
        return messages

    def _may_speak(self, connection: Connection, sender: int) -> bool:
        """Whether this node is at the other end, as far as that must be shown: looked at once, a certificate stays the same."""
        if connection.speaks_for == sender:
            return True
        if self._tls is not None and connection.certificate is not None:
            if connection.is_refused:
                return False
            dialer = self._dialers.get(sender)
            why = connection.credentials.why_not(connection.certificate, sender, dialer.address.host if dialer is not None else "")
            if why and self._tls.is_needed:
                connection.refuse(why)
                return False
            if why:
                self._complaints.say(f"were TLS demanded between nodes, this would be refused: {why}", time.monotonic())
        connection.speaks_for = sender
        return True

    def _release(self, connection: Connection) -> list[list[bytes]]:
        """What a caller says whose message is larger than a stranger's may be, if its head shows that it is none."""
        head = LinkHead()
        if not connection.node_id and head.take(connection.head) and self._is_of_ensemble(head.sender, head.history):
            if not self._may_speak(connection, head.sender):
                return []
            connection.trust()
            return connection.receive()
        connection.give_up(f"a message of more than {STRANGER_BYTES_MAX} bytes, and no sign of a node of this ensemble")
        return []

    def _is_of_ensemble(self, sender: int, history: int) -> bool:
        """Whether a node shows that it is one of ours: by our history, or, where one of us has none yet, as somebody we talk to,
        or by the history of such a one."""
        if history and self.history:
            return history == self.history
        return sender in self._dialers or (history != 0 and history == self._heard_history)

    def _is_heard_unasked(self, connection: Connection, sender: int, history: int, now_s: float) -> bool:
        """Whether a node is listened to that we do not talk to; if not, the log is told once."""
        # Inside TLS nothing speaks for a stranger without a history but an authority, which may have signed others than nodes.
        if self._is_of_ensemble(sender, history) or not (history or self.history or connection.certificate is not None):
            return True
        if history:
            self._foreign[sender] = now_s
        if sender not in self._knocked:
            self._knocked.add(sender)
            if history:
                logger.info("node %d has data, and --peers does not name it: it is heard once one is that --peers names", sender)
            else:
                logger.info("node %d knocks, and is no member: it is heard once it is added (reconfig)", sender)
        return False

    def _held_bytes(self) -> int:
        """What all callers make this node hold."""
        return sum([connection.held_bytes() for connection in self._callers])

    def _end(self, connection: Connection, now_s: float) -> None:
        """A connection is over."""
        peer = connection.node_id
        logger.debug("a connection with %s has ended: %s", f"node {peer}" if peer else "a caller", connection.fault)
        if not peer:
            if connection.is_refused and not connection.speaks_for:
                self._complaints.say(f"refused a caller at {connection.address}: {connection.fault}", now_s)
            del self._callers[connection]
            connection.close()
            return
        dialer = self._dialers.get(peer)
        if dialer is not None and dialer.successor is connection:
            dialer.end_successor(now_s)
        if dialer is None or dialer.connection is not connection:
            return
        dialer.end(now_s)
        if connection.is_ready:
            self._lost[peer] = None
            self.has_lost = True
            if peer in self._inbound:
                self._inbound[peer].close()

    def _wait_for_callers(self, wanted: bool) -> None:
        for listener in self._listeners:
            if wanted:
                self.waiter.add(listener.fileno(), listener)
            else:
                self.waiter.remove(listener.fileno())

    def _take_in(self, listener: socket.socket, now_s: float) -> None:
        """Takes in who has called."""
        credentials = self._tls.credentials if self._tls is not None else None
        while True:
            try:
                caller, place = listener.accept()
            except BlockingIOError:
                return
            except OSError as error:
                if error.errno in CROWDED:
                    self._pause(error, now_s)
                else:
                    self.complain("a caller", error)
                return
            address = str(place[0])
            strangers = [connection for connection in self._callers if not connection.is_known]
            if self._stranger_time.is_used_up(address, now_s):
                caller.close()
                continue
            if len(strangers) >= STRANGERS_MAX:  # who means it needs no time: the one that has taken longest goes
                self._callers.pop(strangers[0])
                strangers[0].close()
            caller.setblocking(False)
            caller.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            # Of one whose host is gone nothing is heard any more, not even the end.
            caller.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            caller.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 10)
            connection = Connection(
                caller.detach(),
                self.waiter,
                socket_type="ROUTER",
                message_bytes_max=limits.LINK_MESSAGE_BYTES_MAX,
                taken_bytes_max=STRANGER_BYTES_MAX,
                tls=None if credentials is None else TlsEnd(credentials.called, is_server=True),
                clear_refusal=CLEAR_REFUSAL if self._tls is not None and self._tls.is_needed else None,
                own_id=self._node_id,
            )
            connection.address, connection.credentials = address, credentials
            self._callers[connection] = now_s

    def _pause(self, error: OSError, now_s: float) -> None:
        """Nobody can be taken in: callers wait in the kernel's queue until there is room again."""
        if not self._crowded_until_s:
            self._wait_for_callers(False)
        self._crowded_until_s = now_s + CROWDED_S
        if now_s - self._crowded_told_s >= CROWDED_TOLD_S:
            self._crowded_told_s = now_s
            logger.error("other nodes cannot connect to this one, which tries again all the time: %s (ulimit -n)", error.strerror)

    def _tend(self, now_s: float) -> None:
        if self._crowded_until_s and now_s >= self._crowded_until_s:
            self._crowded_until_s = 0.0
            self._wait_for_callers(True)
        for dialer in self._dialers.values():
            dialer.tend(now_s)
        for connection, since_s in [*self._callers.items()]:
            if not connection.is_known and now_s - since_s > STRANGER_S:
                del self._callers[connection]
                connection.close()
        if self._tls is not None and now_s >= self._look_due_s:
            self._look_due_s = now_s + LOOK_S
            self._look_at_certificates(self._tls, now_s)

    def _look_at_certificates(self, tls: PeerTls, now_s: float) -> None:
        """Ends connections whose certificates are good no more, and has those replaced that were made when others were believed."""
        credentials, wall_s = tls.credentials, time.time()
        for connection in [*self._callers, *(dialer.connection for dialer in self._dialers.values())]:
            if connection is None or connection.certificate is None:
                continue
            why = credentials.why_over(connection.certificate, wall_s)
            if connection.over_s and now_s >= connection.over_s:
                why = "it has not shown a certificate that is believed by now"
            elif not connection.over_s and connection.credentials.believed != credentials.believed:
                connection.over_s = now_s + RENEW_S
                if not connection.node_id:
                    connection.ask_anew()
            if why:
                if connection.speaks_for:
                    self._complaints.say(f"node {connection.speaks_for} is refused from now on: {why}", now_s)
                connection.refuse(why)
                self._end(connection, now_s)

    def take_lost(self) -> list[int]:
        """Nodes that closed their link since the last call."""
        lost = list(self._lost)
        self._lost.clear()
        self.has_lost = bool(self._holes)
        return lost

    def take_found(self) -> list[int]:
        """Nodes to which a connection was made since the last call."""
        found, self.found = self.found, []
        return found

    def take_holes(self) -> list[int]:
        """Nodes from which at least one message was lost since the last call."""
        holes = list(self._holes)
        self._holes.clear()
        self.has_lost = bool(self._lost)
        return holes

    def heard(self) -> list[int]:
        """Nodes that have said something in the last HEARD_S: they say that they are there each second."""
        now_s = time.monotonic()
        return [peer for peer, inbound in self._inbound.items() if inbound.uid and now_s - inbound.heard_s < HEARD_S]

    def former(self) -> list[int]:
        """The same of those that are of version 5bc7fca, with such as only knock."""
        now_s = time.monotonic()
        return [peer for peer, heard_s in self._former.items() if now_s - heard_s < HEARD_S]

    def foreign(self) -> list[int]:
        """The same of those that are of another ensemble."""
        now_s = time.monotonic()
        return [peer for peer, heard_s in self._foreign.items() if now_s - heard_s < HEARD_S]

    def refusals(self) -> int:
        """To how many nodes no new connection can be made, since a certificate is refused."""
        return sum([dialer.is_refused for dialer in self._dialers.values()])

    def directory(self, peer: int) -> int:
        """The data directory that a node speaks for.  Whatever one receive() gives of a node is of that one."""
        inbound = self._inbound.get(peer)
        return inbound.uid if inbound is not None else 0

    def knows_askers(self, peer: int) -> bool:
        """Whether the version of a node reads and writes whom the answer to a vote is for."""
        inbound = self._inbound.get(peer)
        return inbound is not None and inbound.knows_askers

    def knows_synced(self, peer: int) -> bool:
        """Whether the version of a node reads a SYNCED."""
        inbound = self._inbound.get(peer)
        return inbound is not None and inbound.knows_synced

    def close(self) -> None:
        """Closes every socket; nothing more can be sent or received."""
        for dialer in self._dialers.values():
            dialer.close()
        for connection in self._callers:
            connection.close()
        if not self._crowded_until_s:
            self._wait_for_callers(False)
        for listener in self._listeners:
            listener.close()

    def complain(self, sender: object, reason: object) -> None:
        """Logs what makes no sense."""
        self._complaints.say(f"dropped a message on the ensemble port, from {sender}: {reason}", time.monotonic())

    def _complain_of_head(self, head: LinkHead, *, is_own: bool) -> None:
        what = f"magic {head.magic:#x}, version {head.version}: not a node of this ensemble and version"
        own = "that is this node's own number: two nodes have one --id, or another member was given this one's address"
        self.complain(f"node {head.sender}", own if is_own else what)

    def _accept(self, connection: Connection, message: Sequence[bytes], now_s: float) -> int:
        """The sender of a message whose head is good and new, else 0."""
        head = self._head_heard
        is_head = bool(message) and head.take(message[0])
        if len(message) < 2 or (not is_head and len(message[0]) != HEAD_BYTES):
            self.complain("somebody", f"{len(message)} parts, and no head of {HEAD_BYTES} bytes")
            return 0
        sender, history = head.sender, head.history
        if not is_head or not 1 <= sender <= NODE_ID_MAX or sender == self._node_id:
            self._complain_of_head(head, is_own=is_head and sender == self._node_id)
            return 0
        if connection.speaks_for != sender and not self._may_speak(connection, sender):
            return 0
        if not connection.is_known and self._is_of_ensemble(sender, history):
            connection.is_known = True
            connection.trust()
            self._stranger_time.know(connection.address)
            if sender in self._dialers:  # it is there again
                self._dialers[sender].hurry(is_inside_tls=connection.certificate is not None)
                self._tend_due_s = now_s
        if self.history and history and history != self.history:
            self._drop_foreign(sender, f"its data is of another ensemble: history {history:016x}, ours {self.history:016x}", now_s)
            return 0
        if self._shut_out and self._shut_out.get(sender) == head.uid:
            self._drop_foreign(sender, ANOTHER_RESTORE, now_s)
            return 0
        if not head.knows_askers:
            self._former[sender] = now_s
        elif self._former:
            self._former.pop(sender, None)
        if sender not in self._dialers:
            if not self._is_heard_unasked(connection, sender, history, now_s):
                return 0
        elif history:
            self._heard_history = history
        inbound = self._inbound.get(sender)
        if inbound is None:
            inbound = self._inbound[sender] = Inbound(named=self._named.get(sender, 0))
        found = inbound.on_message(head.uid, head.incarnation, head.sequence, now_s)
        if found is STRANGER:
            until = f"until it has been silent for {inbound.pause_s(head.uid):g} s, as a node is that was replaced"
            two = f"data directory {head.uid:016x}, and {inbound.uid:016x}, which is listened to {until}"
            self.complain(f"node {sender}", f"two nodes call themselves {sender}: {two}")
            return 0
        if found is BEHIND_A_HOLE:
            self._holes[sender] = None
            self.has_lost = True
        elif found is not NEXT:
            return 0
        inbound.knows_askers, inbound.knows_synced = head.knows_askers, head.knows_synced
        return sender
