"""fastzk beside Apache ZooKeeper where nodes are far from each other: latency, throughput, and the loss of a leader.

Three nodes of each, every one on a host of its own (a network namespace), in turns.  What nodes send each other takes 1 and 10 ms
each way; then 1 ms, but 10 to a follower and from it.  Clients are near all nodes, and go round them,
the leader first and the farthest last, so that turns which are held against each other are at the same distance.
    setData, getData    as in versus.py
    gap_ms              the leader is cut off from the others: the longest time without an answer for a client of another node
It needs root.  All nodes write to one disk, since this machine has one."""

import contextlib
from collections.abc import Iterator, Mapping
from functools import partial
from pathlib import Path

import stage
import zookeeper
from fastzk.testing.ensemble import SERVE_S_MAX, Address, Ensemble, wait_for
from figures import Book, Condition, Figure
from scenarios.versus import warm_up
from support.chaos.distance import Distance
from support.chaos.namespaces import Network
from support.machines import own_network
from turns import Load, Noter, Pace, over_tcp
from writers import Place, Writers

NODES = 3
WARM_UP_S = 4.0
LOADS = [Load("setData", connections=1, window=1), Load("setData"), Load("getData")]
CUTS = 3
ANSWERS = 100  # of each client before the cut, and again after it
PORTS = (2181, 2281, 2881)


class Apart(Ensemble):
    """Nodes of fastzk, each on its host."""

    def __init__(self, directory: Path, network: Network) -> None:
        self._network = network
        super().__init__(NODES, directory, ["--max-client-cnxns", "0", "--balance", "off", "--insecure-listen"])
        for node in self.nodes:
            node.prefix = network.prefix(node.number)

    def _addresses(self, size: int) -> list[Address]:
        return [(self._network.address(number), port) for port in PORTS for number in range(1, size + 1)]


@contextlib.contextmanager
def running(network: Network) -> Iterator[dict[str, list[Address]]]:
    """Both systems; each one's leader first."""
    with Apart(stage.DIRECTORY, network) as ensemble, zookeeper.running(NODES, stage.DIRECTORY, network) as servers:
        yield {"fastzk": stage.leader_first(ensemble), "zookeeper": servers}


def run(book: Book, scale: float) -> None:
    """All distances.  Raises NoNamespaces without root, maven.Unavailable without ZooKeeper."""
    numbers = range(1, NODES + 1)
    with own_network(), Network(NODES) as network:
        for one_way_ms, farthest_ms in ((1, 1), (10, 10), (1, 10)):
            with running(network) as systems:
                places = [address for addresses in systems.values() for address in addresses]
                leaders = [addresses[0][0] for addresses in systems.values()]
                farthest = next(number for number in numbers if network.address(number) not in leaders)
                for addresses in systems.values():
                    put_last(addresses, network.address(farthest))
                with Distance(network, one_way_ms, {farthest: farthest_ms}):
                    about = {"nodes": NODES, "one_way_ms": one_way_ms, "farthest_ms": farthest_ms}
                    measure(book, scale, systems, about)
                    for turn in range(1, stage.scaled(CUTS, scale) + 1):
                        for name, addresses in systems.items():
                            gap_ms = cut_off(network, addresses)
                            # Both have nodes on the host that was cut off.
                            wait_for(partial(all_serve, places), SERVE_S_MAX, "all to serve again")
                            book.note(Figure("distances", name, "gap_ms", gap_ms, "ms", about, turn))


def put_last(addresses: list[Address], host: str) -> None:
    """The others keep their order."""
    addresses.sort(key=lambda address: address[0] == host)


def all_serve(places: list[Address]) -> bool:
    """Whether each has a leader."""
    return all(map(zookeeper.mode, places))


def measure(book: Book, scale: float, systems: Mapping[str, list[Address]], about: Mapping[str, Condition]) -> None:
    """Rates and latencies."""
    measures = {name: over_tcp(addresses) for name, addresses in systems.items()}
    warm_up(measures, WARM_UP_S * scale)
    for load in LOADS:
        Noter(book, "distances", Pace.at(scale)).note_turns(measures, load, about)


def cut_off(network: Network, addresses: list[Address]) -> float:
    """Nobody hears a system's leader any more, nor it them; how long the others' clients wait."""
    places = [Place(number, address) for number, address in enumerate(addresses, 1)]
    leading = next(place for place in places if zookeeper.mode(place.zk) == "leader")
    leader = next(number for number in range(1, network.size + 1) if network.address(number) == leading.zk[0])
    with Writers(places) as writers:
        writers.run_until_answered(ANSWERS)
        survivors = writers.without(leading)
        for writer in survivors:
            writer.longest_gap_s = 0.0
        others = [number for number in range(1, network.size + 1) if number != leader]
        network.cut([pair for other in others for pair in ((leader, other), (other, leader))])
        try:
            writers.run_until_answered(ANSWERS)
        finally:
            network.heal()
    return 1000 * max(writer.longest_gap_s for writer in survivors)


if __name__ == "__main__":
    stage.main(run, __doc__)
