"""Addresses as people write them: HOST:PORT, lists of these, and a chroot.  The one place that reads them.

    zk1.example:2281   10.0.0.1:2281   [fd00::1]:2281   localhost     a port may be left out where there is a usual one
    tcp://zk1:2281/, ZK2.example.:2281,                               schemes, spaces, and commas and slashes at an end are taken
    zk1:2281,zk2:2281/app   zk1:2281/app,zk2:2281/app                 one chroot, said once or behind each

Rule: a host stays as it was typed, with its capital letters and the dot at its end: it stands in the members' records.
Rule: names are not looked up here, but anew for each connection (transport/lookup.py)."""

import ipaddress
import re
from collections.abc import Collection, Iterable, Mapping
from typing import Any, NamedTuple

lazy from fastzk.paths import normalise

# What may stand before an address, and says nothing new, where each protocol is spoken.
NATIVE_SCHEMES = ("tcp",)
ZOOKEEPER_SCHEMES = ("zk", "tcp")
TLS_SCHEMES = ("tls", "ssl", "tcp")

_SCHEME = re.compile(r"\s*([A-Za-z][A-Za-z0-9+.-]*)://")
_NAME = re.compile(r"[A-Za-z0-9_.-]+")
# After a chroot, which may have commas: what can only be one more address.
_NEXT = re.compile(r"\s*([A-Za-z]+://.*|(\[[^\]]*\]|[^/:\[\]]+):[0-9]+\s*(/.*)?)", re.DOTALL)
_NOT_IN_ZONE = re.compile(r"[^!-~]|[\[\],]")  # ipaddress takes any text behind %; these would end the address when it is read
_PORT = re.compile(r"0*[1-9][0-9]{0,4}")
_SEVERAL = re.compile(r"[^\s;:][\s;]+[^\s;:]")
_LABEL_MAX = 63  # DNS


class AddressError(ValueError):
    """Text that is no address; says what is wrong with it, and what would be right."""


class Address(NamedTuple):
    """A host and port to listen on or to connect to."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @classmethod
    def decode(cls, text: str) -> Address:
        """From what str() gives, as records and other nodes have it, byte by byte.  Raises AddressError."""
        host, colon, port = text.rpartition(":")
        host = host.removeprefix("[").removesuffix("]")
        if not colon or not host:
            raise AddressError(f"{text!r} is not host:port")
        return cls(host, _port(port))

    @property
    def endpoint(self) -> str:
        """As libzmq wants it."""
        return f"tcp://{self}"

    @property
    def folded(self) -> Address:
        """The same for all ways to write one name."""
        return Address(self.host.lower().removesuffix("."), self.port)

    @property
    def is_loopback(self) -> bool:
        """True for addresses that only this machine reaches."""
        host = self.folded.host
        if host == "localhost":
            return True
        try:
            return ipaddress.ip_address(host).is_loopback
        except ValueError:
            return False


def parse_address(
    text: str, default_port: int | None = None, schemes: Collection[str] = NATIVE_SCHEMES, usual_port: int = 2181
) -> Address:
    """One address.  default_port: where it may be left out.  usual_port: for the example.  Raises AddressError."""
    example = f"127.0.0.1:{default_port or usual_port}"
    try:
        place = _without_scheme(text, schemes).strip().rstrip("/").rstrip()
        if "/" in place:
            raise AddressError(f"no path can stand here, and {place[place.index('/') :]!r} is one")
        host, port = _split(place, default_port is not None)
        if not port and default_port is None:
            raise AddressError("it has no port")
        return Address(_checked_host(host), _port(port) if port else default_port or 0)
    except AddressError as error:
        several = "; commas stand between addresses" if _SEVERAL.search(text.strip()) else ""
        raise AddressError(f"{text.strip()!r} is not host:port: {error}{several}; right is, for example, {example}") from None


def parse_hosts(hosts: Any, default_port: int, schemes: Collection[str] = NATIVE_SCHEMES) -> tuple[tuple[Address, ...], str]:
    """The addresses in a connection string, a pair of host and port, or a list of these, and the chroot ("" when there is none).

    Raises AddressError, or InvalidPathError for the chroot."""
    text = _joined(hosts)
    places, chroot = _split_chroot(text, schemes)
    found: list[Address] = []
    for number, place in enumerate(places, 1):
        try:
            found.append(parse_address(place, default_port, schemes))
        except AddressError as error:
            raise AddressError(f"{error} (address {number} of {text!r})" if len(places) > 1 else str(error)) from None
    if not found:
        raise AddressError(f"no host in {text!r}; right is, for example, 127.0.0.1:{default_port}")
    if not chroot:
        return tuple(found), ""
    return tuple(found), normalise(chroot)


def scheme_of(text: str) -> str:
    """What stands before ://, in small letters; "" where nothing does."""
    found = _SCHEME.match(text)
    return found[1].lower() if found else ""


def _without_scheme(text: str, schemes: Collection[str]) -> str:
    found = _SCHEME.match(text)
    if found is None:
        return text
    if found[1].lower() not in schemes:
        raise AddressError(f"{found[1]}:// is not spoken here, but {' and '.join(f'{each}://' for each in schemes)}")
    return text[found.end() :]


def _joined(hosts: Any) -> str:
    """As one connection string."""
    if isinstance(hosts, str):
        return hosts
    if _is_pair(hosts):
        return _pair_text(hosts)
    if isinstance(hosts, Iterable) and not isinstance(hosts, bytes | bytearray | memoryview | Mapping):
        parts = [_pair_text(each) if _is_pair(each) else each for each in hosts]
        if all(isinstance(each, str) for each in parts):
            return ",".join(parts)
    wanted = "text such as 'zk1:2281,zk2:2281', a pair such as ('zk1', 2281), or a list of these"
    raise AddressError(f"hosts are {wanted}, not {hosts!r}")


def _is_pair(value: Any) -> bool:
    return isinstance(value, tuple | list) and len(value) == 2 and isinstance(value[0], str) and type(value[1]) is int


def _pair_text(pair: tuple[str, int]) -> str:
    host, port = pair
    return f"[{host}]:{port}" if ":" in host and not host.startswith("[") else f"{host}:{port}"


def _split_chroot(text: str, schemes: Collection[str]) -> tuple[list[str], str]:
    """The single addresses, and the chroot, which may stand once at the end or behind each.  Raises AddressError."""
    places: list[str] = []
    chroots: list[str] = []  # of each place; "" for none
    for piece in text.strip().rstrip(", \t\r\n").split(","):
        scheme = _SCHEME.match(piece)
        start = scheme.end() if scheme else 0
        place, _, path = piece[start:].partition("/")
        path = path.strip().strip("/")
        if any(chroots) and not (_NEXT.fullmatch(piece) or path == chroots[-1]):
            chroots[-1] += f",{piece.rstrip().rstrip('/')}"  # a comma within the chroot
        elif place.strip():
            places.append(piece[:start] + place)
            chroots.append(path)
        elif path and chroots:
            chroots[-1] = path  # h1,h2,/chroot
    said = {path: place.strip() for place, path in zip(places, chroots, strict=True) if path}
    if len(said) > 1:
        (one, first), (other, second) = list(said.items())[:2]
        raise AddressError(
            f"{first!r} has the chroot /{one} and {second!r} has /{other}: a client has one, so write it once, at the end"
        )
    if said and not chroots[-1]:
        ((path, place),) = said.items()
        raise AddressError(f"{place!r} has the chroot /{path} and {places[-1].strip()!r} has none: write it once, at the end")
    return places, "".join(f"/{path}" for path in said)


def _split(text: str, may_lack_port: bool) -> tuple[str, str]:
    """Host and port, "" where none is said.  Raises AddressError."""
    if text.startswith("["):
        host, bracket, rest = text[1:].partition("]")
        if not bracket or (rest and not rest.startswith(":")):
            raise AddressError("after [ stands an IPv6 address, then ] and the port")
        if rest == ":":
            raise AddressError("there is no port behind the colon")
        if not _is_ipv6(host):
            raise AddressError(f"{host!r} is no IPv6 address")
        return host, rest[1:]
    if text.count(":") < 2:
        host, colon, port = text.partition(":")
        if colon and not port.strip():
            raise AddressError("there is no port behind the colon")
        return host, port.strip()
    head, _, tail = text.rpartition(":")
    has_port = _is_ipv6(head) and tail.isdecimal()
    if not (may_lack_port and _is_ipv6(text)):
        if has_port:
            return head, tail
        raise AddressError("it has no port" if _is_ipv6(text) else "it has more than one colon, and is no IPv6 address")
    if has_port:
        raise AddressError(f"is it [{head}]:{tail} or [{text}]? An IPv6 address stands in brackets")
    return text, ""


def _is_ipv6(text: str) -> bool:
    try:
        ipaddress.IPv6Address(text)
    except ValueError:
        return False
    return True


def _checked_host(host: str) -> str:
    """A host that can be one, in ASCII.  Raises AddressError."""
    host = host.strip()
    if ":" in host:
        if host.endswith("%"):
            raise AddressError("there is no name of an interface behind %")
        if odd := _NOT_IN_ZONE.search(host):
            raise AddressError(f"{odd[0]!r} cannot stand in the name of an interface, behind %")
        return host
    if not host:
        raise AddressError("there is no host")
    if not host.isascii():
        try:
            host = host.encode("idna").decode()
        except UnicodeError:
            raise AddressError(f"{host!r} is no name of a host") from None
    if wrong := _NAME.sub("", host):
        raise AddressError(f"{wrong[0]!r} cannot stand in the name of a host")
    labels = host.removesuffix(".").split(".")
    if not all(0 < len(label) <= _LABEL_MAX for label in labels):
        raise AddressError(f"{host!r} has an empty part, or one of more than {_LABEL_MAX} characters")
    if all(label.isdecimal() for label in labels):
        if len(labels) == 1:
            raise AddressError(f"{host} is a port without a host")
        if len(labels) > 4 or any(int(label) > 255 for label in labels[:-1]) or (len(labels) == 4 and int(labels[3]) > 255):
            raise AddressError(f"{host} is no IPv4 address")
    return host


def _port(text: str) -> int:
    if not _PORT.fullmatch(text) or int(text) > 65535:
        raise AddressError(f"the port must be a number from 1 to 65535, not {text!r}")
    return int(text)
