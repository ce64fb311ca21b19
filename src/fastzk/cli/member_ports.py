"""Where each member of an ensemble answers four-letter words, by the text of /zookeeper/config: fastzk's, or ZooKeeper's.

Rule: every member is in the result, with None if it cannot be asked: nobody is passed over."""

from collections.abc import Sequence
from contextlib import suppress

from fastzk.addresses import Address, AddressError
from fastzk.node.admin.zk_config_text import Doors, MemberLine, doors_in, members_of

Ports = dict[MemberLine, Address | None]


def clear_ports(config: str) -> Ports:
    """Their ports of ZooKeeper's protocol.  A leader of a former version takes that of one that is down out of the text."""
    doors = doors_in(config)
    return {each: doors.get(each.node_id, Doors()).zk or _for_clients(each) for each in members_of(config)}


def tls_ports(config: str, named: Sequence[Address]) -> Ports:
    """Their ports inside TLS.  Those of a former version do not say: they have the one of `named` that is on their host."""
    doors = doors_in(config)
    ports: Ports = {each: doors.get(each.node_id, Doors()).tls for each in members_of(config)}
    told = {port.folded for port in ports.values() if port}
    spare = [each for each in named if each.folded not in told]
    for member in [member for member, port in ports.items() if port is None]:
        if on_host := [each for each in spare if each.folded == Address(_host(member), each.port).folded]:
            ports[member] = on_host[0]
            spare.remove(on_host[0])
    return ports


def _for_clients(member: MemberLine) -> Address | None:
    """What stands behind the semicolon; ZooKeeper has there the address that it listens on, which may be all of its host."""
    with suppress(AddressError):
        host, port = Address.decode(member.clients.partition(";")[0])
        return Address(_host(member) if host in ("0.0.0.0", "::", "0:0:0:0:0:0:0:0") else host, port)
    return None


def _host(member: MemberLine) -> str:
    """One of ZooKeeper's may have several, with | between them."""
    return member.host.rpartition("|")[2].strip("[]")
