"""Goal: who may use the commands of the admin port is decided by what a client has and has shown, not by what it says of itself.

Method: the port's judge beside a tree whose root is closed to all but one address; requests with the headers that proxies add."""

import asyncio
import struct

import pytest

from fastzk.node.http.authority import Authority
from fastzk.node.http.server import Request
from fastzk.node.main import parse_arguments
from support.model import packed
from support.serving import Node, connected, framed, move

SET_ACL = 7
OPERATOR, STRANGER = "10.0.0.1", "10.0.0.2"


@pytest.fixture
def authority() -> Authority:
    node = Node()
    acl = struct.pack(">ii", 1, 31) + packed(b"ip") + packed(OPERATOR.encode())
    connected(node).send(framed(struct.pack(">ii", 1, SET_ACL) + packed(b"/") + acl + struct.pack(">i", -1)))
    move(node)
    return Authority(parse_arguments([]), node.machine_arena)


@pytest.mark.parametrize("header", ["x-forwarded-for", "x-real-ip", "forwarded", "x-client-ip", "x-originating-ip", "host"])
@pytest.mark.parametrize("authorization", ["", "ip", f"ip {OPERATOR}"])
def test_an_address_is_that_of_the_connection(authority: Authority, header: str, authorization: str) -> None:
    headers = {header: f"for={OPERATOR}" if header == "forwarded" else OPERATOR}
    if authorization:
        headers["authorization"] = authorization

    def is_refused(address: str) -> bool:
        return asyncio.run(authority.refusal(Request("GET", "/commands/dump", {}, headers, address))) is not None

    assert is_refused(STRANGER)
    assert not is_refused(OPERATOR)


@pytest.mark.parametrize(("subject", "status"), [("", 401), ("CN=ann", 403)])
def test_who_has_shown_a_certificate_is_not_told_to_say_who_she_is(authority: Authority, subject: str, status: int) -> None:
    assert asyncio.run(authority.refusal(Request("GET", "/commands/dump", {}, {}, STRANGER, subject))).status == status
