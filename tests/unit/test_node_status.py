"""Goal: a node can be asked how it is at any moment, also while its engine is stopped in the midst of a write.

Method: a tree whose sequence counter says that the writer is inside, as it stays when the engine loses its core there."""

import asyncio
import os

import pytest

from fastzk._core.apply.blocks import make_entry
from fastzk._core.memory.arena import Arena
from fastzk.config import NodeConfig
from fastzk.defs import OpCode
from fastzk.node.admin.counter_page import STATS_BYTES, StatsPage
from fastzk.node.admin.node_status import NodeStatus
from fastzk.node.http.authority import Authority
from fastzk.node.http.server import Request
from fastzk.node.main import parse_arguments
from fastzk.storage.shm import create_shared
from support.serving import Node

MEMBERS = "server.1=zk1:2881:0:participant\nversion=0"


@pytest.fixture
def node() -> Node:
    node = Node()
    node.propose(make_entry(OpCode.CONFIG, MEMBERS.encode()))
    node.apply()
    return node


def test_members_are_as_they_were_while_the_writer_is_inside(node: Node) -> None:
    fd = create_shared("test-status", STATS_BYTES)
    status = NodeStatus(Arena.open(node.region), StatsPage(fd), data_dir="", conf=[("serverId", 1)], voter_count=3)
    os.close(fd)

    def members(word: bytes) -> tuple[str, int]:
        facts = status.facts(word, "leader", is_serving=True, is_read_only=False)
        return facts.membership, facts.voter_count

    node.writer_is_inside(True)
    assert members(b"mntr") == ("", 3)
    node.writer_is_inside(False)
    assert members(b"mntr") == (MEMBERS, 1)
    node.writer_is_inside(True)
    assert members(b"mntr") == members(b"conf") == (MEMBERS, 1)


def test_nobody_is_let_in_while_the_acl_of_the_root_cannot_be_read(node: Node) -> None:
    config: NodeConfig = parse_arguments([])
    authority = Authority(config, Arena.open(node.region))
    request = Request("GET", "/commands/dump", {}, {}, "127.0.0.1")
    assert asyncio.run(authority.refusal(request)) is None
    node.writer_is_inside(True)
    refusal = asyncio.run(authority.refusal(request))
    assert refusal is not None
    assert refusal == (500, "Error occurred during auth")


def test_nobody_is_refused_because_a_write_was_under_way(node: Node) -> None:
    authority = Authority(parse_arguments([]), Arena.open(node.region))

    async def ask() -> object:
        node.writer_is_inside(True)
        asyncio.get_running_loop().call_later(0.05, node.writer_is_inside, False)
        return await authority.refusal(Request("GET", "/commands/dump", {}, {}, "127.0.0.1"))

    assert asyncio.run(ask()) is None
