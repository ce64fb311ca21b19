"""Listening sockets, opened once by the supervisor and shared by the processes it starts.

So a port that is taken is found before anything is started, and a worker that is restarted finds its queue of connections.
A name is listened on at all its addresses: localhost is ::1 to some clients and 127.0.0.1 to others."""

import contextlib
import errno
import logging
import os
import socket
import time
from collections.abc import Callable

from fastzk.addresses import Address
from fastzk.config import ConfigError
from fastzk.transport.lookup import Place, Resolver, numeric, resolve

BACKLOG = 65535  # as many as the kernel allows (somaxconn): who finds no place tries again after a second, then after three
ADDRESSES_MAX = 7  # of one name: a worker has two, and room for 16 sockets (io_loop.pxd)
# Of a name that nobody knows yet: between two questions, and between two lines of the log.
ASK_S = 1.0
TOLD_S = 600.0
# What a machine without IPv6 says of ::1, which is localhost there all the same.
NOT_HERE = (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT)

logger = logging.getLogger("fastzk.listen")


def listen_all(
    address: Address, option: str, resolver: Resolver = resolve, pause: Callable[[float], object] = time.sleep
) -> list[socket.socket]:
    """Non-blocking listening sockets at all addresses of a host that are this machine's; waits while nobody knows its name.

    Raises ConfigError that says what is wrong and what to do."""
    places = [numeric(place) for place in _known(address, option, resolver, pause)]
    if address.is_loopback:  # whatever a file of hosts says: that is what was allowed
        places = [place for place in places if place.is_loopback]
    listeners: list[socket.socket] = []
    fault = ConfigError(f"{option} {address}: the name has no address that may be listened on")
    for place in places[:ADDRESSES_MAX]:
        try:
            listeners.append(listen(place, option))
        except ConfigError as error:
            fault = error
            if not isinstance(error.__cause__, OSError) or error.__cause__.errno not in NOT_HERE:
                for listener in listeners:
                    listener.close()
                raise
    if not listeners:
        raise fault
    hosts = [str(listener.getsockname()[0]) for listener in listeners]
    if not address.is_loopback and all(Address(host, address.port).is_loopback for host in hosts):
        what = "%s %s: here this name means %s, which no other machine reaches: if one is to, put the real address into /etc/hosts"
        logger.warning(what, option, address, " and ".join(hosts))
    return listeners


def _known(address: Address, option: str, resolver: Resolver, pause: Callable[[float], object]) -> list[Place]:
    """What a name server says as soon as it knows the name, which it may not while a whole cluster starts."""
    with contextlib.suppress(OSError, UnicodeError):
        return resolve(*address, socket.AI_NUMERICHOST)
    asked = 0
    while True:
        try:
            return resolver(*address)
        except UnicodeError as error:
            raise ConfigError(f"{option} {address}: no such host") from error
        except OSError as error:
            if asked % int(TOLD_S / ASK_S) == 0:
                what = "nobody knows this name, so the node waits until somebody does"
                logger.warning("%s %s: %s (%s)", option, address, what, error.strerror)
            asked += 1
            pause(ASK_S)


def listen(address: Address, option: str) -> socket.socket:
    """A non-blocking listening socket at one address, a number.  Raises ConfigError that says what is wrong and what to do."""
    try:
        family, where = resolve(*address, socket.AI_NUMERICHOST)[0]
        listener = socket.socket(family, socket.SOCK_STREAM)
    except OSError as error:
        raise ConfigError(f"{option} {address}: {error.strerror}") from error
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.setblocking(False)
        listener.bind(where)
        listener.listen(BACKLOG)
    except OSError as error:
        listener.close()
        if error.errno == errno.EADDRINUSE:
            what = "the port is in use; stop the process that has it or choose another port"
            raise ConfigError(f"{option} {address}: {what}") from error
        raise ConfigError(f"{option} {address}: cannot listen there: {error.strerror}") from error
    return listener


def listen_unix(path: str) -> socket.socket:
    """A non-blocking listening Unix socket in a directory of the node's own; one that stood there is replaced.

    Raises OSError."""
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    listener.setblocking(False)
    listener.bind(path)
    listener.listen(BACKLOG)
    return listener
