"""The addresses of a host, found without waiting: by a thread of its own, since nobody knows how long a name server takes.

Rule: nothing is kept.  Who connects looks a name up anew, for what it names may have moved, and tries every address of it."""

import socket
import threading
from collections.abc import Callable
from typing import Any

from fastzk.addresses import Address

# As getaddrinfo() gives them: family, and where to connect to.
Place = tuple[int, Any]
Resolver = Callable[[str, int], list[Place]]


def resolve(host: str, port: int, flags: int = 0) -> list[Place]:
    """All places of a host, each once.  Raises OSError, and UnicodeError for a name that is none."""
    name = host.encode() if host.isascii() else host  # for any str Python loads the tables of IDNA, and keeps them
    found = socket.getaddrinfo(name, port, type=socket.SOCK_STREAM, flags=flags)
    return list(dict.fromkeys((int(family), place) for family, _, _, _, place in found))


def numeric(place: Place) -> Address:
    """A place as an address that needs no looking up."""
    host, port, *more = place[1]
    is_link_local = len(more) > 1 and more[1] and "%" not in host
    return Address(f"{host}%{more[1]}" if is_link_local else host, port)


class Lookup:
    """One question; `places` is None until it is answered."""

    def __init__(self, address: Address, resolver: Resolver = resolve, on_ready: Callable[[], object] | None = None) -> None:
        """on_ready: called by the thread, if it takes one."""
        self.address = address
        self.places: list[Place] | None = None  # empty: there are none
        self.fault = ""  # why there are none
        self._resolver = resolver
        self._on_ready = on_ready
        try:
            self.places = resolve(*address, socket.AI_NUMERICHOST)
        except OSError, UnicodeError:
            try:
                threading.Thread(target=self._run, name="name lookup", daemon=True).start()
            except RuntimeError as error:  # there are too many threads
                self.places, self.fault = [], str(error)

    def _run(self) -> None:
        try:
            places = self._resolver(*self.address)
        except (OSError, UnicodeError) as error:
            places, self.fault = [], getattr(error, "strerror", None) or "no such name"
        self.places = places
        if self._on_ready is not None:
            self._on_ready()
