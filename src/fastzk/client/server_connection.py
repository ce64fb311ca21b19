"""One connection attempt to one server over ZeroMQ: a DEALER of its own, and a monitor that tells how it fares.

Rule: a link connects once and is thrown away; libzmq never reconnects it, so no message can be lost unseen in between.
Rule: only the client's thread touches it."""

import sys

import zmq

from fastzk.client.hosts import Address
from fastzk.client.session import FAREWELL
from fastzk.limits import FAREWELL_MS, MESSAGE_BYTES_MAX
lazy from fastzk.client.tunnels import Tunnel

NO_TLS = "does not speak TLS"
# Twelve days, long after a lost link was closed.  With -1 libzmq lists the machine's interfaces to forget a lost endpoint, and
# aborts the process where it gets no netlink socket for that.
_NEVER_MS = 1 << 30
_OVER: dict[int, str] = {
    zmq.EVENT_CLOSED: "could not connect",
    zmq.EVENT_CONNECT_RETRIED: "could not connect",
    zmq.EVENT_DISCONNECTED: "was disconnected",
    zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL: "hangs or lags, takes no more connections (--max-client-cnxns), or does not speak ZeroMQ",
    zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL: "does not speak ZeroMQ",
    zmq.EVENT_HANDSHAKE_FAILED_AUTH: "refuses this client's certificate: it was revoked",
}
_WATCHED = zmq.EVENT_HANDSHAKE_SUCCEEDED
for _event in _OVER:
    _WATCHED |= _event


class Link:
    """A connection to a server, being made, standing, or over."""

    def __init__(
        self,
        context: zmq.Context[zmq.Socket[bytes]],
        address: Address,
        attempt: int,
        connect_s: float,
        tunnel: Tunnel | None = None,
    ) -> None:
        """Starts to connect.  attempt: another for each link of the context.  tunnel: to the address, inside TLS.

        Raises zmq.ZMQError when the address makes no sense to libzmq, or there are no descriptors."""
        self.address = address
        self.tunnel = tunnel
        self._is_unwanted = False
        connect_ms = int(connect_s * 1000)
        # Moves to True with the ZeroMQ handshake, and back when the connection is over.
        self.is_open = False
        self.socket: zmq.Socket[bytes] = context.socket(zmq.DEALER)
        try:
            self.socket.linger = 0
            self.socket.setsockopt(zmq.RECONNECT_IVL, _NEVER_MS)
            self.socket.setsockopt(zmq.IMMEDIATE, 1)
            self.socket.setsockopt(zmq.CONNECT_TIMEOUT, connect_ms)
            self.socket.setsockopt(zmq.HANDSHAKE_IVL, connect_ms)
            self.socket.setsockopt(zmq.IPV6, 1)
            self.socket.setsockopt(zmq.MAXMSGSIZE, MESSAGE_BYTES_MAX)
            self.monitor: zmq.Socket[bytes] = self.socket.get_monitor_socket(_WATCHED, f"inproc://monitor-{attempt}")
        except zmq.ZMQError:
            self.socket.close(linger=0)  # one that is left open keeps its context, and who stops the client, for ever
            raise
        self.monitor.linger = 0
        try:
            self.socket.connect(address.endpoint if tunnel is None else tunnel.endpoint)
        except zmq.ZMQError:
            self.close()
            raise

    @property
    def is_refused(self) -> bool:
        """Whether it is over because one side does not believe the other."""
        return self._is_unwanted or (self.tunnel is not None and self.tunnel.is_refused)

    def send(self, message: bytes) -> bool:
        """Passes a message on; False when there is no room for it now."""
        try:
            self.socket.send(message, zmq.NOBLOCK)
        except zmq.Again:
            return False
        return True

    def take_news(self) -> tuple[bool, str | None]:
        """Whether the connection has begun to stand since the last time, and why it is over, if it is."""
        is_opened = False
        while True:
            try:
                # Two frames: u16 event and i32 value in the machine's order, then the endpoint.  pyzmq's own reader needs asyncio.
                event = int.from_bytes(self.monitor.recv_multipart(zmq.NOBLOCK)[0][:2], sys.byteorder)
            except zmq.Again:
                return is_opened, None
            if event == zmq.EVENT_HANDSHAKE_SUCCEEDED:
                self.is_open = is_opened = True
            elif event in _OVER:
                self.is_open = False
                self._is_unwanted = event == zmq.EVENT_HANDSHAKE_FAILED_AUTH
                why = self.tunnel.fault if self.tunnel is not None else ""
                return is_opened, f"{self.address} {why or _OVER[event]}"

    def close(self) -> None:
        """Ends it, telling the server if it still listens."""
        is_told = self.is_open and self.send(FAREWELL)
        self.is_open = False
        self.socket.disable_monitor()
        self.monitor.close(linger=0)
        self.socket.close(linger=FAREWELL_MS if is_told else 0)
        if self.tunnel is not None:
            self.tunnel.close()
