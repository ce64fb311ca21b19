"""Goal: `fastzk status` does not pass over a voter that it cannot ask: by its word the next node of a rolling restart is ended.

Method: texts of /zookeeper/config."""

from fastzk.addresses import Address
from fastzk.cli.status import tls_ports, unknown_voters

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


def test_a_voter_without_any_port_has_a_row_that_says_so() -> None:
    (row,) = unknown_voters(CONFIG)
    assert (row.node, row.role) == ("node 1", "")
    assert "is it down?" in row.fault


def test_inside_tls_a_voter_of_a_former_version_is_asked_where_the_operator_named_it_or_has_a_row() -> None:
    named = [Address("10.0.0.4", 2182), Address("10.0.0.3", 2190), Address("10.0.0.9", 2182)]
    assert tls_ports(CONFIG, named) == {"3": named[1], "4": named[0]}
    assert [row.node for row in unknown_voters(CONFIG, named)] == ["node 1", "node 2", "node 11"]


def test_members_on_one_host_do_not_share_a_port() -> None:
    config = "".join(f"server.{n}=[::1]:288{n}:0:participant;[::1]:218{n}\n" for n in (1, 2, 3)) + "#tls.2=[::1]:2282\nversion=0"
    named = [Address("::1", 2282), Address("::1", 2281)]
    assert tls_ports(config, named) == {"1": named[1], "2": named[0]}
    assert [row.node for row in unknown_voters(config, named)] == ["node 3"]
