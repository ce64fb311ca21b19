"""The way to one other node: finds its address, connects, and does so again whenever the connection has ended.

A host's name is looked up anew each time, since a node that moves has another address, and all its addresses are tried in turn.
A name that nobody knows yet, as while a name server starts, is told, and asked for again.

Inside TLS, where the node has it.  Where it may also speak in the clear it does so with a node that cannot do better, and says so
in the log; until that calls inside TLS.  A connection whose certificates are out of date ends when its successor is ready.

Silence is the kernel's to notice (TCP_USER_TIMEOUT): nodes say each second that they are there, and who does not acknowledge that
for LINK_SILENCE_MS_MAX is called anew.  TCP itself would try the old connection only after as long as a cut has lasted.
Nor is a call waited for that was made during the cut, once the node has called itself: both ways are to be back together."""

from __future__ import annotations

import logging
import socket

from fastzk import limits
from fastzk.addresses import Address
from fastzk.transport._tls import TlsEnd
from fastzk.transport._waiter import Waiter
from fastzk.transport._zmtp import Connection
from fastzk.transport.lookup import Lookup, Place, Resolver, resolve
from fastzk.transport.peer_tls import AGAIN_S, SENT_BYTES_MAX, PeerTls

# Between two tries, at first and at most.
RETRY_S = 0.02
RETRY_S_MAX = 0.2
# So large may a message be of whoever has not shown that it is of the ensemble: a node that begins says little.
STRANGER_BYTES_MAX = 16 << 10
STEADY_S = 1.0  # a connection that ends sooner has reached nobody
PATIENCE_S = 10.0  # a node that is missed for so long is not just starting: the log is told
TOLD_S = 600.0  # and then so often

logger = logging.getLogger("fastzk.links")


class Dialer:
    """One other node's.  `connection` is None while there is none; it may not be ready yet."""

    def __init__(
        self, node_id: int, address: Address, waiter: Waiter, resolver: Resolver = resolve, tls: PeerTls | None = None
    ) -> None:
        self.address = address
        self.connection: Connection | None = None
        self.successor: Connection | None = None  # is to take its place
        self._node_id = node_id
        self._waiter = waiter
        self._resolver = resolver
        self._tls = tls
        self._lookup: Lookup | None = None
        self._tries = 0  # since it was open for a while
        self._turn = 0  # of the host's addresses
        self._missed_s = 0.0  # since when it is not reached; 0: it is
        self._tell_s = 0.0  # when the log may be told why, and what it was told last
        self._told = ""
        self._called_s = 0.0
        self._due_s = 0.0  # when to try again, or to give up what has not become a connection
        self._is_there = False  # the node has called since we did
        self._replace_s = 0.0  # when another successor may be tried
        self._is_clear = False  # without TLS: the last one, and the next one, since TLS has failed and is not needed
        self._is_clear_next = False
        self._tell_clear_s = 0.0
        self._has_told_inside = False  # since it was last in the clear
        # For a certificate, where TLS is needed: the last connection, and what was to take the place of the one that stays.
        self._was_refused = self._is_successor_refused = False

    @property
    def is_refused(self) -> bool:
        """Whether no new connection can be made, since one side refuses the other."""
        return self._was_refused or self._is_successor_refused or self._is_called_back()

    def tend(self, now_s: float) -> None:
        """Takes the next step, if it is time for one."""
        connection = self.connection
        if connection is not None and connection.is_ready:
            if now_s - self._called_s >= STEADY_S:
                self._tries = 0
                self._missed_s = self._tell_s = 0.0
                self._was_refused = False
            if not self._has_told_inside and connection.certificate is not None:
                self._tell_inside()
            self._replace(connection, now_s)
        elif self._is_there and connection is not None and not connection.sent_bytes and now_s >= self._called_s + RETRY_S_MAX:
            connection.close()  # TCP would say its first word again only after a second
            self._due_s = now_s
            self.connection = self._call(now_s)
        elif now_s < self._due_s:
            return
        elif connection is not None:
            self.end(now_s)
        else:
            self.connection = self._call(now_s)

    def hurry(self, *, is_inside_tls: bool) -> None:
        """The node has called: the next try is not put off.  If inside TLS, a connection in the clear is out of date."""
        self._is_there = True
        if self.connection is None:
            self._due_s = 0.0
        elif is_inside_tls and self.connection.is_ready and self.connection.certificate is None:
            self.connection.credentials = None

    def end(self, now_s: float) -> None:
        """The connection is over: there will be another."""
        self._wait(now_s)
        connection, self.connection = self.connection, None
        if connection is None:
            return
        if self.successor is not None:
            self.successor.close()
            self.successor = None
        self._missed_s = self._missed_s or now_s
        self._was_refused, self._is_successor_refused = self._counts_as_refused(connection), False
        fault = connection.fault or "no answer"
        if connection.is_refused and not self._is_clear and self._tls is not None and not self._tls.is_needed:
            self._is_clear_next, self._due_s = True, now_s
            if now_s >= self._tell_clear_s:
                self._tell_clear_s, self._has_told_inside = now_s + TOLD_S, False
                logger.warning("node %d at %s is spoken to in the clear: %s", self._node_id, self.address, fault)
        elif connection.is_refused or connection.is_mistaken:
            self._due_s = now_s + AGAIN_S
            self._tell(fault, now_s)
        elif now_s - self._missed_s >= PATIENCE_S:
            hint = "is it running, and is that its port for other nodes (--peers)?"
            self._tell(f"{fault}; {'this node has a certificate that is revoked' if self._is_called_back() else hint}", now_s)
        connection.close()

    def end_successor(self, now_s: float) -> None:
        """What was to take the connection's place has failed: that stays, and shows what it has shown.

        If it was refused another is tried, and the connection stays out of date, to be cut off if others are believed by now."""
        if self.connection is not None and self.successor is not None:
            fault = self.successor.fault or "no answer"
            if not self._counts_as_refused(self.successor):
                logger.info("node %d: %s; the connection from before stays", self._node_id, fault)
                self.connection.credentials = self.successor.credentials
            elif not self._is_successor_refused:
                self._is_successor_refused = True
                logger.warning("no new connection to node %d can be made, and the one from before stays: %s", self._node_id, fault)
            self.successor.close()
        self.successor = None
        self._replace_s = now_s + AGAIN_S

    def close(self) -> None:
        """Ends it for good."""
        for connection in (self.connection, self.successor):
            if connection is not None:
                connection.close()

    def _replace(self, connection: Connection, now_s: float) -> None:
        """Has another one made in place of a connection that is out of date, and takes it when it is ready."""
        if self.successor is not None:
            if self.successor.is_ready and not connection.wants_room:
                if connection.certificate is None and self.successor.certificate is not None:
                    self._tell_inside()
                self.connection, self.successor, self._is_successor_refused = self.successor, None, False
                connection.close()
            elif now_s >= self._due_s:
                self.end_successor(now_s)
        elif now_s >= self._replace_s and self._is_outdated(connection):
            self.successor = self._call(now_s)

    def _tell_inside(self) -> None:
        self._tell_clear_s, self._has_told_inside = 0.0, True
        logger.info("node %d is spoken to inside TLS from now on", self._node_id)

    def _counts_as_refused(self, connection: Connection) -> bool:
        return connection.is_refused and self._tls is not None and self._tls.is_needed

    def _is_called_back(self) -> bool:
        """Others close on such a node without a word: the handshake has ended well by then."""
        return self._tls is not None and self._tls.is_needed and self._tls.credentials.is_called_back

    def _is_outdated(self, connection: Connection) -> bool:
        if self._tls is None:
            return False
        is_new = connection.credentials is self._tls.credentials
        return not is_new or connection.is_outdated or connection.sent_bytes > SENT_BYTES_MAX

    def _wait(self, now_s: float) -> None:
        """Until the next try."""
        self._due_s = now_s + min(RETRY_S * 2**self._tries, RETRY_S_MAX)
        self._tries = min(self._tries + 1, 10)

    def _tell(self, reason: str, now_s: float) -> None:
        if now_s >= self._tell_s or (reason != self._told and now_s >= self._tell_s - TOLD_S + PATIENCE_S):
            self._tell_s, self._told = now_s + TOLD_S, reason
            logger.warning(
                "node %d cannot be reached at %s, and is tried again all the time: %s", self._node_id, self.address, reason
            )

    def _call(self, now_s: float) -> Connection | None:
        """Looks up where the node is, and connects; None while nothing has come of it."""
        if self._lookup is None:
            self._lookup = Lookup(self.address, self._resolver)
        lookup = self._lookup
        if lookup.places is None:
            return None
        self._lookup = None
        if not lookup.places:
            self._tell(f"nobody knows the name {self.address.host} ({lookup.fault})", now_s)
            self._wait(now_s)
            return None
        return self._connect(lookup.places, now_s)

    def _connect(self, places: list[Place], now_s: float) -> Connection | None:
        family, place = places[self._turn % len(places)]
        self._turn += 1  # not _tries, which begins anew, and ends at some time
        try:
            caller = socket.socket(family, socket.SOCK_STREAM)
        except OSError as error:  # this host has no IPv6, say
            logger.debug("cannot call node %d at %s: %s", self._node_id, self.address, error)
            self._wait(now_s)
            return None
        caller.setblocking(False)
        caller.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        caller.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, limits.LINK_SILENCE_MS_MAX)
        caller.connect_ex(place)  # what comes of it shows when it is used
        credentials = self._tls.credentials if self._tls is not None else None
        self._is_clear, self._is_clear_next = credentials is None or self._is_clear_next, False
        connection = Connection(
            caller.detach(),
            self._waiter,
            socket_type="DEALER",
            message_bytes_max=limits.LINK_MESSAGE_BYTES_MAX,
            taken_bytes_max=STRANGER_BYTES_MAX,  # nothing comes this way but what ZeroMQ itself says
            tls=None if self._is_clear or credentials is None else TlsEnd(credentials.caller, is_server=False),
        )
        connection.node_id = self._node_id
        connection.credentials = credentials
        self._called_s, self._is_there = now_s, False
        self._due_s = now_s + limits.LINK_CONNECT_MS_MAX / 1000
        return connection
