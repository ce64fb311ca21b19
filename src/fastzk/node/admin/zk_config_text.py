"""What an ensemble is made of, in ZooKeeper's own words: the text of /zookeeper/config, and what the word conf tells.

    server.1=10.0.0.1:2881:0:participant;zk1.example:2181          id = host : port : election port : role ; clients' host : port
    server.2=10.0.0.2:2881:0:participant                           the operator has not said where clients are to go
    #clients.1=10.0.0.1:2181 10.0.0.1:2281                         its ports for ZooKeeper's protocol and for native clients
    #clients.2=- 10.0.0.2:2281                                     - is a port that others do not reach
    #tls.1=10.0.0.1:2182                                           its port for both inside TLS
    version=0                                                      of the membership, in hex; no line feed behind it

Curator's EnsembleTracker, zkCli's `config` and others read this.  Curator replaces its list of hosts by what stands behind the
semicolons, and speaks to it as it spoke before: a client that came over TLS, or from outside, would be lost for ever.  So nothing
stands there but what an operator has named for clients (--client-address, or a reconfig), as with ZooKeeper's clientPort.
To all who read ZooKeeper's text a line that begins with # is a remark; fastzk's own clients find the servers there.
A node has one port for all that nodes say to each other, and none for elections: that is told as 0, since ZooKeeper's own reader of
this text refuses two ports that are the same.
Rule: values in, text out."""

import contextlib
import re
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

from fastzk.addresses import Address, AddressError
from fastzk.config import NodeConfig
from fastzk.state.members import Members

_OPENED = "doors"
_TLS = "tls="
_MEMBER = re.compile(r"^server\.(\d+)=(\S+):(\d+):(\d+):(\w+)(?:;(\S+))?$", re.MULTILINE)


class MemberLine(NamedTuple):
    """A line of /zookeeper/config."""

    node_id: int
    host: str
    port: int
    is_observer: bool
    clients: str  # where they go; empty where the operator has not said it

    @property
    def address(self) -> str:
        return f"{self.host}:{self.port}"


class Doors(NamedTuple):
    """Where clients come in to a node, as it tells the others."""

    named: Address | None = None  # by its operator, for all clients of ZooKeeper's protocol
    zk: Address | None = None  # where it listens for that protocol, without TLS
    native: Address | None = None
    ports: tuple[int, ...] = ()  # all that lead to ZooKeeper's protocol; none of a node that does not say
    tls: Address | None = None  # for both protocols

    def __str__(self) -> str:
        """What other nodes are told; one that knows addresses only takes it for none."""
        words = [_OPENED, *map(_text, (self.named, self.zk, self.native)), *map(str, self.ports)]
        if self.tls:  # an older version passes over it; a host is not told again, since there is room for 300 bytes
            words.append(f"{_TLS}{self.tls.port if self.tls.host == self._host else self.tls}")
        return " ".join([*words, "."])

    @property
    def _host(self) -> str:
        return next((each.host for each in (self.native, self.zk) if each), "")

    @classmethod
    def decode(cls, text: str) -> Doors:
        """What a node has told; what makes no sense tells nothing."""
        if not are_doors(text):
            return cls(zk=_address(text))
        words = text.split(" ")
        named, zk, native = map(_address, words[1:4])
        doors = cls(named, zk, native, tuple(int(word) for word in words[4:-1] if word.isdecimal()))
        tls = next((word.removeprefix(_TLS) for word in words[4:-1] if word.startswith(_TLS)), "")
        return doors._replace(tls=_address(f"{doors._host}:{tls}" if tls.isdecimal() else tls))


def are_doors(text: str) -> bool:
    """Whether a node has told all of them, and is not of a version that tells one address only."""
    return text.startswith(f"{_OPENED} ") and text.count(" ") >= 4


def client_address(config: NodeConfig) -> Doors:
    """Where this node's clients come in.  Ports that only this machine reaches are not told where the ensemble is on others."""
    every = (config.zk, config.tls.address if config.tls else None, config.client_address)
    return Doors(
        named=config.client_address,
        zk=_reached(config.zk, config),
        native=native_address(config),
        ports=tuple(dict.fromkeys(each.port for each in every if each)),
        tls=_reached(config.tls.address, config) if config.tls else None,
    )


def native_address(config: NodeConfig) -> Address | None:
    """Where native clients of other nodes are sent to; None when others do not reach it, or when this node stands alone."""
    return _reached(config.native, config) if config.node_id in config.peers else None


def members_text(members: Members, clients: Mapping[int, Doors | Address]) -> str:
    """The data of /zookeeper/config; `clients` is what nodes say of their clients."""
    doors = {number: Doors(named=each) if isinstance(each, Address) else each for number, each in clients.items()}
    # Members of a version that let the port for elections be the same as the other.
    every = [replace(each, election_port=0) if each.election_port == each.address.port else each for each in members.members]
    named = {number: each.named for number, each in doors.items() if each.named}
    servers, version = replace(members, members=tuple(every)).zookeeper_text(named).rsplit("\n", 1)
    remarks = []
    for each in members.settled().members:
        found = doors.get(each.node_id, Doors())
        if found.zk or found.native:
            # A node of version 5bc7fca tells the address that it listens on, which may be all of its host.
            remarks.append(f"#clients.{each.node_id}={_text(_at(each.address.host, found.zk))} {_text(found.native)}")
        if found.tls:
            remarks.append(f"#tls.{each.node_id}={found.tls}")
    return "\n".join([servers, *remarks, version])


def first_members_text(config: NodeConfig) -> str:
    """The same of those that the configuration names, who are the members until an ensemble is founded."""
    return members_text(Members.from_peers(config.peers, config.observers), {}) if config.peers else ""


def members_of(text: str) -> list[MemberLine]:
    """Who belongs to the ensemble, by a text of /zookeeper/config; nobody where a node stands alone."""
    found = _MEMBER.findall(text)
    return [MemberLine(int(number), host, int(port), role == "observer", clients) for number, host, port, _, role, clients in found]


def doors_in(text: str) -> dict[int, Doors]:
    """What a text of /zookeeper/config tells of those that have said something."""
    named = clients_of(text)
    clear = {int(number): where for number, *where in re.findall(r"^#clients\.(\d+)=(\S+) (\S+)$", text, re.MULTILINE)}
    tls = {int(number): where for number, where in re.findall(r"^#tls\.(\d+)=(\S+)$", text, re.MULTILINE)}
    doors = {}
    for each in sorted({*clear, *tls}):
        zk, native = map(_address, clear.get(each, ("", "")))
        doors[each] = Doors(named.get(each), zk, native, tls=_address(tls.get(each, "")))
    return doors


def clients_of(text: str) -> dict[int, Address]:
    """The addresses that a text of /zookeeper/config names for clients; lines that are not ours are passed over."""
    found = re.findall(r"^server\.(\d+)=[^;\n]*;(\S+)$", text, re.MULTILINE)
    return {int(number): address for number, where in found if (address := _address(where)) is not None}


def add_command(node_id: int, address: Address | str, is_observer: bool) -> str:
    """What an operator types to make a member of this node."""
    return f"fastzk reconfig -add {node_id}={address}{':observer' if is_observer else ''}"


def _reached(address: Address | None, config: NodeConfig) -> Address | None:
    """An address that this node listens on, as other machines know it."""
    if address is None or (address.is_loopback and any(not peer.is_loopback for peer in config.peers.values())):
        return None
    own = config.peers.get(config.node_id)
    return _at(own.host, address) if own is not None else address


def _at(host: str, address: Address | None) -> Address | None:
    """An address of a host as others know it, who do not get to `all addresses`."""
    return Address(host, address.port) if address is not None and address.host in ("0.0.0.0", "::") else address


def _text(address: Address | None) -> str:
    return "-" if address is None else str(address)


def _address(text: str) -> Address | None:
    with contextlib.suppress(AddressError):
        return Address.decode(text)
    return None


def config_lines(config: NodeConfig) -> list[tuple[str, object]]:
    """What `conf` tells, in ZooKeeper's order.  Sizes of directories are added where it is told."""
    directory = config.data_dir.resolve()
    lines: list[tuple[str, object]] = [
        ("clientPort", config.zk.port if config.zk else -1),
        ("secureClientPort", config.tls.address.port if config.tls else -1),
        ("dataDir", directory),
        ("dataLogDir", directory / "log"),
        ("tickTime", config.tick_time_ms),
        ("maxClientCnxns", config.connections_per_address_max),
        ("minSessionTimeout", config.session_timeout_ms_min),
        ("maxSessionTimeout", config.session_timeout_ms_max),
        ("clientPortListenBacklog", -1),
        ("serverId", config.node_id if config.peers else 0),
    ]
    if config.peers:
        port = config.peers[config.node_id].port
        # Limits in ticks, which have no counterpart here, are those of ZooKeeper's sample configuration.
        lines += [("initLimit", 10), ("syncLimit", 5), ("electionAlg", 3), ("electionPort", port), ("quorumPort", port)]
        lines += [("peerType", 0)]
    return lines
