"""Goal: `fastzk status` does not pass over a voter that it cannot ask: by its word the next node of a rolling restart is ended.

Method: texts of /zookeeper/config."""

import pytest

from fastzk.addresses import Address
from fastzk.cli.member_ports import Ports, clear_ports, tls_ports
from fastzk.cli.status import unknown_voters

CONFIG = """\
server.1=10.0.0.1:2881:0:participant
server.2=10.0.0.2:2881:0:participant;10.0.0.2:2181
server.3=10.0.0.3:2881:0:participant
server.4=10.0.0.4:2881:0:participant
server.5=10.0.0.5:2881:0:observer
server.11=10.0.0.11:2881:0:participant
#clients.3=- 10.0.0.3:2281
#tls.4=10.0.0.4:2182
#clients.11=10.0.0.11:2181 -
version=0"""


def asked(ports: Ports) -> dict[int, Address]:
    return {member.node_id: port for member, port in ports.items() if port}


def test_each_voter_is_asked_or_has_a_row_that_says_why_not() -> None:
    ports = clear_ports(CONFIG)
    assert asked(ports) == {2: Address("10.0.0.2", 2181), 11: Address("10.0.0.11", 2181)}
    rows = unknown_voters(ports, is_tls=False)
    assert [(row.node, row.role) for row in rows] == [("node 1", ""), ("node 3", ""), ("node 4", "")]
    assert "is it down?" in rows[0].fault


@pytest.mark.parametrize(
    ("line", "port"),
    [
        ("zk1:2888:3888:participant;0.0.0.0:2181", "zk1:2181"),
        ("zk1:2888:3888:observer;outer:2181", "outer:2181"),
        ("[fd00::1]:2888:3888:participant;[0:0:0:0:0:0:0:0]:2181", "[fd00::1]:2181"),
        ("zk1a:2888:3888|zk1b:2888:3888:participant;0.0.0.0:2181", "zk1b:2181"),
        ("zk1:2888:3888:participant;0.0.0.0:2181;0.0.0.0:2182", "zk1:2181"),
    ],
)
def test_a_server_of_zookeeper_is_asked_on_its_host(line: str, port: str) -> None:
    assert asked(clear_ports(f"server.1={line}\nversion=0")) == {1: Address.decode(port)}


def test_inside_tls_a_voter_of_a_former_version_is_asked_where_the_operator_named_it_or_has_a_row() -> None:
    named = [Address("10.0.0.4", 2182), Address("10.0.0.3", 2190), Address("10.0.0.9", 2182)]
    ports = tls_ports(CONFIG, named)
    assert asked(ports) == {3: named[1], 4: named[0]}
    assert [row.node for row in unknown_voters(ports, is_tls=True)] == ["node 1", "node 2", "node 11"]


def test_members_on_one_host_do_not_share_a_port() -> None:
    config = "".join(f"server.{n}=[::1]:288{n}:0:participant;[::1]:218{n}\n" for n in (1, 2, 3)) + "#tls.2=[::1]:2282\nversion=0"
    named = [Address("::1", 2282), Address("::1", 2281)]
    ports = tls_ports(config, named)
    assert asked(ports) == {1: named[1], 2: named[0]}
    assert [row.node for row in unknown_voters(ports, is_tls=True)] == ["node 3"]
