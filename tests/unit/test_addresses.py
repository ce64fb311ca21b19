"""Goal: an address means what whoever typed it meant, or is refused with the text, the place in it and a right example.

Method: what people type, save and pass; stored addresses byte by byte."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fastzk.addresses import Address, AddressError, parse_address, parse_hosts, scheme_of
from fastzk.state.members import Members

ONE, TWO = Address("zk1", 2181), Address("zk2", 2281)


@pytest.mark.parametrize(
    ("hosts", "addresses", "chroot"),
    [
        ("zk1:2181,zk2", [ONE, TWO], ""),
        (" zk1:2181 , zk2:2281 , ", [ONE, TWO], ""),
        ("tcp://zk1:2181/,TCP://zk2/", [ONE, TWO], ""),
        ("ZK1.Example.:2181", [("ZK1.Example.", 2181)], ""),
        ("::1,[fd00::2],[fe80::1%eth0]:5", [("::1", 2281), ("fd00::2", 2281), ("fe80::1%eth0", 5)], ""),
        ("fd00:0:0:0:0:0:0:1:2281", [("fd00:0:0:0:0:0:0:1", 2281)], ""),
        ("zoë:2181", [("xn--zo-ija", 2181)], ""),
        # A chroot.
        ("zk1:2181,zk2:2281/app/", [ONE, TWO], "/app"),
        ("zk1:2181/app,zk2:2281/app", [ONE, TWO], "/app"),
        ("zk1:2181/app, tcp://zk2:2281/app/,", [ONE, TWO], "/app"),
        ("zk1/app,zk2/app", [("zk1", 2281), TWO], "/app"),
        ("zk1:2181/a,b", [ONE], "/a,b"),
        ("zk1:2181/a,b/c", [ONE], "/a,b/c"),
        # Not a text.
        (("zk1", 2181), [ONE], ""),
        ([("zk1", 2181), "zk2:2281"], [ONE, TWO], ""),
        (("zk1:2181", "zk2"), [ONE, TWO], ""),
        (["zk1:2181", "zk2", "/app"], [ONE, TWO], "/app"),
        (["zk1:2181/app", "zk2/app"], [ONE, TWO], "/app"),
        (("::1", 2281), [("::1", 2281)], ""),
    ],
)
def test_what_is_meant_is_taken(hosts: Any, addresses: list[tuple[str, int]], chroot: str) -> None:
    assert parse_hosts(hosts, 2281) == (tuple(addresses), chroot)


@pytest.mark.parametrize(
    ("hosts", "says"),
    [
        ("zk1:2181,zk2:x", r"^'zk2:x' is not host:port: the port .* not 'x'; .* 127.0.0.1:2281 \(address 2 of 'zk1:2181,zk2:x'\)$"),
        ("zk1:2181/a,zk2:2281/b", "'zk1:2181' has the chroot /a and 'zk2:2281' has /b"),
        ("zk1:2181/a,zk2:2281", "'zk1:2181' has the chroot /a and 'zk2:2281' has none"),
        ("zk1:2181;zk2:2181", "more than one colon.*; commas stand between addresses"),
        ("zk1 zk2", "commas stand between addresses"),
        ("zk1 zk2:2181", "' ' cannot stand in the name of a host"),
        ('"zk1:2181"', """'"' cannot stand"""),
        ("fd00::1:2281", r"is it \[fd00::1\]:2281 or \[fd00::1:2281\]\?"),
        ("zk://zk1:2181", "zk:// is not spoken here, but tcp://"),
        ("2281", "2281 is a port without a host"),
        ("10.0.0.256:2281", "no IPv4 address"),
        ("zk1..example", "empty part"),
        ("[zk1]:2281", "no IPv6 address"),
        ("::%]", r"'\]' cannot stand in the name of an interface"),
        ("[fe80::1%eth 0]:2281", "' ' cannot stand in the name of an interface"),
        ("[fe80::1%eth\n0]:2281", r"'\\n' cannot stand in the name of an interface"),
        ("[::% ]:2281", "no name of an interface behind %"),
        ("zk1:" + "9" * 5000, "from 1 to 65535"),
        (None, r"hosts are text such as .* a pair .* or a list of these, not None"),
        (b"zk1:2181", "not b'zk1:2181'"),
        (2181, "not 2181"),
        ([b"zk1"], r"not \[b'zk1'\]"),
        (("zk1", True), r"not \('zk1', True\)"),
        ([], "no host in ''; right is"),
    ],
)
def test_what_cannot_be_meant_is_named(hosts: Any, says: str) -> None:
    with pytest.raises(AddressError, match=says):
        parse_hosts(hosts, 2281)


def test_one_address_alone() -> None:
    with pytest.raises(AddressError, match="',' cannot stand in the name of an interface"):
        parse_address("[fe80::1%a,b]:2181")
    assert parse_address("::1:2181") == Address("::1", 2181), "a port must be there, so it is the last part"
    for text, says in (("fd00::1", "no port"), ("zk1", "no port"), ("zk1:2181/app", "no path can stand here, and '/app' is one")):
        with pytest.raises(AddressError, match=says):
            parse_address(text)
    assert [scheme_of(text) for text in ("ZK://h", " tcp://h", "h:1")] == ["zk", "tcp", ""]


def test_ways_to_write_one_name() -> None:
    assert Address("LocalHost.", 1).folded == Address("localhost", 1)
    assert all(Address(host, 1).is_loopback for host in ("LOCALHOST", "localhost.", "127.1.2.3", "::1"))
    assert not any(Address(host, 1).is_loopback for host in ("localhost.example", "10.0.0.1", "::"))


def test_members_are_kept_as_they_were_written() -> None:
    """Other bytes would be another record; and what an older version has stored must open."""
    peers = {1: parse_address("ZK1.Example.:2881"), 2: parse_address("[FD00::1]:2881"), 3: parse_address("010.0.0.1:02881")}
    data = Members.from_peers(peers).encode()
    assert data.splitlines()[2:] == [
        b"member 1 voter ZK1.Example.:2881 - 0",
        b"member 2 voter [FD00::1]:2881 - 0",
        b"member 3 voter 010.0.0.1:2881 - 0",
    ]
    assert Members.decode(data).encode() == data
    odd = data.replace(b"ZK1.Example.", b"300.1..x")  # no parser would take it today
    assert Members.decode(odd).encode() == odd


@given(st.sampled_from(["", "::%", "[::%"]).flatmap(lambda head: st.text("ab.:[]/,% 0195\u0664", max_size=12).map(head.__add__)))
def test_whatever_is_taken_can_be_written_and_read(text: str) -> None:
    try:
        address = parse_address(text, 2281)
    except AddressError:
        return
    assert parse_address(str(address)) == Address.decode(str(address)) == address
    assert Members.decode(Members.from_peers({1: address}).encode()) == Members.from_peers({1: address})
