"""Which servers of a ZooKeeper ensemble run: the port on which they elect is open for as long as they do."""

import re
import socket
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from fastzk.addresses import Address

LOOK_S_MAX = 1.0
# server.N=HOST:PORT:PORT:ROLE..., of which the second port is that one.
_MEMBER = re.compile(r"^server\.(\d+)=(\S+?):\d+:(\d+)(:observer)?(?=[:;\s]|$)", re.MULTILINE)


class Server(NamedTuple):
    """One member, as it was found."""

    number: int
    is_voter: bool
    is_running: bool | None  # None: it cannot be told from here


def look(members: str) -> list[Server]:
    """members: as /zookeeper/config has them."""
    lines = _MEMBER.findall(members)
    with ThreadPoolExecutor(len(lines) or 1) as pool:
        found = pool.map(_is_running, [Address(host.strip("[]"), int(port)) for _, host, port, _ in lines])
        return [
            Server(int(number), not observer, is_running) for (number, *_, observer), is_running in zip(lines, found, strict=True)
        ]


def has_majority(members: str) -> bool:
    """Whether enough are seen to run to take writes."""
    voters = [server.is_running for server in look(members) if server.is_voter]
    return voters.count(True) > len(voters) // 2


def _is_running(address: Address) -> bool | None:
    try:
        with socket.create_connection(address, LOOK_S_MAX):
            return True
    except ConnectionRefusedError:
        return False
    except OSError:
        return None
