"""Worlds in which nothing happens by chance: three nodes, and what a test does to them.

    world = Calm(); world.leader_host().slow_us = 2_500_000; world.write(seconds=30, rate=10)

All of it is production code below the sockets, as in every simulated world (support/world)."""

import struct
from collections import deque
from collections.abc import Callable
from dataclasses import fields

from fastzk._core.apply.blocks import block_checksum, make_entry
from fastzk._core.apply.machine import Machine
from fastzk.defs import OpCode
from fastzk.node.engine.worker_links import WRITES
from fastzk.raft.messages import Range
from support.checkers import ensure
from support.world.draw import Draw
from support.world.node import Host
from support.world.world import Simulation

SESSION = 77


def calm(draw: Draw) -> None:
    """Makes a world one of three nodes, without faults and clients."""
    fresh = Draw(clients=0)
    for field in fields(Draw):
        setattr(draw, field.name, getattr(fresh, field.name))


class Calm(Simulation):
    """A simulation without faults and clients."""

    def __init__(self, change: Callable[[Draw], None] = lambda draw: None) -> None:
        def changed(draw: Draw) -> None:
            calm(draw)
            change(draw)

        super().__init__(4, change=changed)
        self.serial = 0
        # Epochs and who led them, in order.
        self.led: list[tuple[int, int]] = []
        # Checksums of what was applied, by last index: the judge of other worlds wants to know who has asked for a write.
        self.applied_blocks: dict[int, int] = {}
        for host in self.hosts.values():
            host.start()
        self.run_for(5)

    def leads(self, host: Host, epoch: int) -> None:
        super().leads(host, epoch)
        self.led.append((epoch, host.node_id))

    def starts(self, host: Host) -> None:
        """Nobody but applied() judges."""

    def applied(self, host: Host, batch: Range, machine: Machine) -> None:
        first = self.applied_blocks.setdefault(batch.last_index, block_checksum(batch.payload))
        ensure(first == block_checksum(batch.payload), "Z3", f"node {host.node_id} applies another entry {batch.last_index}")

    def leader_host(self) -> Host:
        """Whoever leads now."""
        leader = self.leader()
        assert leader is not None, "nobody leads"
        return leader

    def followers(self) -> list[Host]:
        """The others."""
        return [host for host in self.hosts.values() if host is not self.leader_host()]

    def run_for(self, seconds: float) -> None:
        """Simulated time passes."""
        self.heap.run_until(self.heap.now_us + int(seconds * 1_000_000))

    def write(self, seconds: float, rate: int) -> None:
        """Writes so many entries a second through the leader, one after the other."""
        for _ in range(int(seconds * rate)):
            host = self.leader()
            if host is not None and host.core is not None and host.workers:
                self.serial += 1
                worker = next(iter(host.workers.values()))
                entry = make_entry(
                    OpCode.SYNC, b"\0\0\0\1/", session_id=SESSION, serial=self.serial, node_id=host.node_id, worker=worker.number
                )
                host.on_worker_message(worker, WRITES, 1, host.core.worker_updates.round, entry)
            self.run_for(1 / rate)


class Line:
    """A client's connection, which keeps what it is sent."""

    def __init__(self) -> None:
        self.slot = -1
        self.on_way: deque[bytes] = deque()
        self.received = b""
        self.is_over = False

    def to_client(self, data: bytes) -> None:
        self.received += data

    def cut_by_server(self) -> None:
        self.is_over = True

    @property
    def session(self) -> tuple[int, bytes]:
        """Id and password, as the ConnectResponse has them."""
        (session_id,) = struct.unpack_from(">Q", self.received, 12)
        return session_id, self.received[24:40]


def is_serving(host: Host) -> bool:
    """Whether a node serves its clients."""
    return host.core is not None and host.core.worker_updates.status is not None and host.core.worker_updates.status.is_serving


def applied_index(host: Host) -> int:
    """How far a node is; 0 while it is down."""
    return host.core.machine.applied_index if host.core is not None else 0
