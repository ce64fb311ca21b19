"""Goal: `fastzk status` does not pass over a voter that it cannot ask: by its word the next node of a rolling restart is ended.

Method: texts of /zookeeper/config."""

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


def test_a_voter_without_any_port_has_a_row_that_says_so() -> None:
    (row,) = unknown_voters(CONFIG)
    assert (row.node, row.role) == ("node 1", "")
    assert "is it down?" in row.fault
