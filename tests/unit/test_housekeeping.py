"""Goal: a leader proposes removals and the configuration once, and again only when they did not come to pass.

Method: Upkeep over a machine of a few lines that has what it is told to have, and over a real arena for the configuration; a log
whose end and whose application the test moves."""

import dataclasses
import mmap

import pytest

from fastzk import limits
from fastzk._core.apply.blocks import make_entry, seal
from fastzk._core.apply.machine import Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk.client.hosts import members_in, tls_members_in
from fastzk.config import Address, ConfigError, NodeConfig, parse_address
from fastzk.node.admin.zk_config_text import Doors, client_address, doors_in, members_text
from fastzk.node.engine.housekeeping import CONFIG_MS, SWEEP_MS, Housekeeping, config_text
from fastzk.node.engine.logged_members import first_members
from fastzk.node.main import parse_arguments
from fastzk.state.members import Members

PEERS = "1=127.0.0.1:2881,2=127.0.0.1:2882,3=[::1]:2883"
FULL = (
    "server.1=127.0.0.1:2881:0:participant\n"
    "server.2=127.0.0.1:2882:0:participant;zk.example:2182\n"
    "server.3=[::1]:2883:0:participant\n"
    "#clients.1=127.0.0.1:2181 127.0.0.1:2281\n"
    "#clients.2=127.0.0.1:2182 -\n"
    "version=0"
)
SECOND = Doors(Address("zk.example", 2182), Address("127.0.0.1", 2182))
# What a node of a version that publishes its plain port says, and what such a leader has made of it.
OLD_SECOND = "127.0.0.1:2182"
OLD = "server.1=127.0.0.1:2881:0:participant;127.0.0.1:2181\nserver.2=127.0.0.1:2882:0:participant;127.0.0.1:2182\nversion=0"


class Twin:
    """A state machine with so many reapable znodes, ten buckets apart."""

    def __init__(self, count: int = 0) -> None:
        self.paths = [b"/c%d" % number for number in range(count)]
        self.applied_index = 0
        self.looks: list[tuple[int, int]] = []
        self.minded_containers: list[bool] = []

    def find_reapable(self, cursor: int, buckets: int, now_ms: int, has_containers: bool) -> tuple[int, list[bytes]]:
        self.looks.append((cursor, now_ms))
        self.minded_containers.append(has_containers)
        at = cursor // buckets
        return (cursor + buckets if at + 1 < len(self.paths) else 0), self.paths[at : at + 1]


@pytest.fixture(scope="module")
def arena() -> Arena:
    arena = Arena.create(mmap.mmap(-1, 1 << 20))
    format_tree(arena)
    return arena


def alone() -> NodeConfig:
    return parse_arguments([])


def ensemble() -> NodeConfig:
    return parse_arguments(["--peers", PEERS])


def test_what_is_found_is_proposed_once_and_the_sweep_goes_on_when_it_is_applied(arena: Arena) -> None:
    machine = Twin(2)
    housekeeping = Housekeeping(alone(), machine, arena)
    (first,) = housekeeping.due(1, 10_000, 5, 7, None, is_idle=True)
    assert b"\0\0\0\3/c0" in first
    assert housekeeping.due(1, 10_050, 5, 7, None, is_idle=False) == [], "it is not in the log yet"
    assert housekeeping.due(1, 10_100, 5, 8, None, is_idle=True) == [], "it is in the log, at 8, and not applied"
    machine.applied_index = 7
    assert housekeeping.due(1, 10_150, 5, 9, None, is_idle=True) == []
    machine.applied_index = 8
    (second,) = housekeeping.due(1, 10_200, 6, 9, None, is_idle=True)
    assert b"\0\0\0\3/c1" in second
    machine.applied_index = 9
    assert housekeeping.due(1, 10_250, 6, 9, None, is_idle=True) == [], "that round ends"
    machine.paths = []
    machine.looks.clear()
    for now_ms in range(10_300, 10_000 + SWEEP_MS, 50):
        assert housekeeping.due(1, now_ms, 6, 9, None, is_idle=True) == []
    assert machine.looks == [], "a sweep has ended, and the next has its time"
    housekeeping.due(1, 10_000 + SWEEP_MS, 7, 9, None, is_idle=True)
    assert machine.looks == [(0, 7)]


def test_a_new_epoch_begins_anew(arena: Arena) -> None:
    machine = Twin(3)
    housekeeping = Housekeeping(alone(), machine, arena)
    assert housekeeping.due(1, 0, 0, 1, None, is_idle=True)
    assert housekeeping.due(1, 50, 0, 1, None, is_idle=True) == []
    (again,) = housekeeping.due(2, 100, 0, 1, None, is_idle=True)
    assert b"/c0" in again, "the old epoch's proposal may be lost"


def test_the_configuration_is_proposed_while_it_differs(arena: Arena) -> None:
    housekeeping = Housekeeping(ensemble(), Twin(), arena)
    housekeeping.on_client_address(2, str(SECOND))
    housekeeping.on_client_address(3, "")
    housekeeping.on_client_address(3, "nonsense")
    (entry,) = housekeeping.due(1, 0, 0, 1, first_members(ensemble()), is_idle=True)
    assert FULL.encode() in entry
    assert config_text(arena) == "", "this test applies nothing"
    assert housekeeping.due(1, CONFIG_MS, 0, 1, first_members(ensemble()), is_idle=True) == [], "it is under way"


def test_a_new_leader_that_knows_less_writes_nothing() -> None:
    """Addresses of nodes that it has not heard of are taken from the znode; what it has heard counts for more."""
    arena = Arena.create(mmap.mmap(-1, 1 << 20))
    format_tree(arena)
    Machine(arena, 1).apply(seal([make_entry(-14, FULL.encode())], 1, first_index=1, first_zxid=1 << 32, time_ms=1, previous=0))
    assert config_text(arena) == FULL
    housekeeping = Housekeeping(ensemble(), Twin(), arena)
    assert housekeeping.due(1, 0, 0, 1, first_members(ensemble()), is_idle=True) == []
    housekeeping.on_client_address(2, str(Doors(Address("127.0.0.1", 9999))))
    (entry,) = housekeeping.due(1, CONFIG_MS, 0, 1, first_members(ensemble()), is_idle=True)
    assert b"participant;127.0.0.1:9999\n" in entry


def test_plain_ports_that_were_published_once_are_taken_back() -> None:
    arena = Arena.create(mmap.mmap(-1, 1 << 20))
    format_tree(arena)
    Machine(arena, 1).apply(seal([make_entry(-14, OLD.encode())], 1, first_index=1, first_zxid=1 << 32, time_ms=1, previous=0))
    housekeeping = Housekeeping(ensemble(), Twin(), arena)
    housekeeping.on_client_address(2, OLD_SECOND)
    (entry,) = housekeeping.due(1, 0, 0, 1, first_members(ensemble()), is_idle=True)
    assert b";" not in entry
    assert b"#clients.2=127.0.0.1:2182 -\n" in entry, "our own clients may know"


def test_containers_are_minded_less_often_than_times_to_live(arena: Arena) -> None:
    machine = Twin()
    housekeeping = Housekeeping(alone(), machine, arena)
    for now_ms in range(0, 3 * limits.CONTAINER_CHECK_MS + 1, SWEEP_MS):
        assert housekeeping.due(1, now_ms, 5, 7, None, is_idle=True) == []
    sweeps_apart = limits.CONTAINER_CHECK_MS // SWEEP_MS
    minded = [at for at, is_minded in enumerate(machine.minded_containers) if is_minded]
    assert minded == [sweeps_apart, 2 * sweeps_apart, 3 * sweeps_apart]


def test_a_node_that_stands_alone_has_no_configuration(arena: Arena) -> None:
    """As ZooKeeper's."""
    assert Housekeeping(alone(), Twin(), arena).due(1, 0, 0, 1, None, is_idle=True) == []


def test_the_text_is_zookeepers_and_can_be_read_back() -> None:
    own = client_address(ensemble())
    assert members_text(first_members(ensemble()), {1: own, 2: SECOND}) == FULL
    told = {1: Doors(None, own.zk, own.native), 2: SECOND}
    assert doors_in(FULL) == told
    assert doors_in(OLD) == {}, "nobody has named these for clients"
    assert doors_in("") == doors_in("garbage;\nserver.x=;y\n#clients.x=a b\n#clients.1=a") == {}


def test_a_node_that_tells_all_its_addresses_is_reached_at_its_own() -> None:
    """So do those of 5bc7fca; while one was left, `fastzk status` looked for it where it ran itself."""
    text = members_text(first_members(ensemble()), {2: Doors.decode("0.0.0.0:2182"), 3: Doors.decode("[::]:2183")})
    assert "#clients.2=127.0.0.1:2182 -\n#clients.3=[::1]:2183 -\n" in text


def test_ports_with_tls_stand_apart_from_those_without() -> None:
    """Clients of a version that does not know them read the text as ever."""
    doors = {1: Doors(tls=Address("h", 2182)), 2: Doors(zk=Address("h", 1), tls=Address("::1", 2182))}
    text = members_text(first_members(ensemble()), doors)
    assert "#tls.1=h:2182\n#clients.2=h:1 -\n#tls.2=[::1]:2182\n" in text
    assert doors_in(text) == doors
    assert tls_members_in(text) == [Address("h", 2182), Address("::1", 2182)]
    assert members_in(text) == []


def test_a_port_for_elections_that_clients_cannot_read_is_not_told() -> None:
    """ZooKeeper's own reader refuses the whole text over it; members of an older log may have one."""
    (member,) = first_members(parse_arguments(["--peers", "1=127.0.0.1:2881"])).members
    members = Members((dataclasses.replace(member, election_port=2881),))
    assert members_text(members, {}) == "server.1=127.0.0.1:2881:0:participant\nversion=0"


def test_what_a_node_tells_of_its_clients_can_be_read_back() -> None:
    every = Doors(Address("zk.example", 1), Address("::1", 2), Address("h", 3), (2, 4), Address("h", 5))
    for doors in (Doors(), every, Doors(native=Address("h", 3), ports=(7,)), Doors(tls=Address("::1", 5))):
        assert Doors.decode(str(doors)) == doors
        with pytest.raises(ConfigError):
            parse_address(str(doors), "a leader of a version that expects one address must take it for none")
    assert Doors.decode(OLD_SECOND) == Doors(zk=Address("127.0.0.1", 2182))
    assert Doors.decode("") == Doors.decode("nonsense") == Doors.decode("doors a b") == Doors()


def test_a_port_of_this_machine_only_is_not_told_to_others() -> None:
    peers = ["--peers", "1=10.0.0.1:2881,2=10.0.0.2:2881", "--insecure-listen"]
    here = client_address(ensemble())
    assert here == Doors(None, Address("127.0.0.1", 2181), Address("127.0.0.1", 2281), (2181,))
    assert client_address(parse_arguments(peers)) == Doors(ports=(2181,))
    anywhere = client_address(parse_arguments([*peers, "--zk", "0.0.0.0:2181", "--native", "10.0.0.9:2281"]))
    assert anywhere == Doors(None, Address("10.0.0.1", 2181), Address("10.0.0.9", 2281), (2181,))
    named = client_address(parse_arguments([*peers, "--client-address", "zk.example:12181"]))
    assert named == Doors(Address("zk.example", 12181), ports=(2181, 12181))
    assert client_address(alone()).native is None
