"""Goal: listening sockets are found out to be impossible before anything starts, and a name is listened on wherever it leads.

Method: real sockets on loopback, and functions that know the names."""

import contextlib
import socket
from pathlib import Path

import pytest

from fastzk.config import Address, ConfigError
from fastzk.transport.listen import listen, listen_all
from fastzk.transport.lookup import Place


def test_a_port_in_use_is_named() -> None:
    with listen(Address("127.0.0.1", 0), "--zk") as first:
        port = first.getsockname()[1]
        with pytest.raises(ConfigError, match=f"--zk 127.0.0.1:{port}: the port is in use"):
            listen(Address("127.0.0.1", port), "--zk")


def test_an_address_that_is_not_ours_is_refused() -> None:
    with pytest.raises(ConfigError, match="cannot listen there"):
        listen(Address("192.0.2.1", 2181), "--zk")


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return int(probe.getsockname()[1])


def names(*hosts: str) -> list[Place]:
    """What a name server says."""
    return [(socket.AF_INET, (host, PORT)) for host in hosts]


PORT = free_port()


def test_a_name_is_listened_on_at_all_its_addresses() -> None:
    """Those that are another machine's, as ::1 is where there is no IPv6, do no harm; nor does a localhost that leads outside."""
    address = Address("zk.example", PORT)
    listeners = listen_all(address, "--zk", lambda host, port: names("127.0.0.2", "192.0.2.1", "127.0.0.3"))
    assert [each.getsockname()[0] for each in listeners] == ["127.0.0.2", "127.0.0.3"]
    with pytest.raises(ConfigError, match=f"--zk 127.0.0.3:{PORT}: the port is in use"):
        listen_all(address, "--zk", lambda host, port: names("127.0.0.4", "127.0.0.3"))
    with socket.create_server(("127.0.0.4", PORT)):
        pass  # what had been opened was closed
    for each in listeners:
        each.close()
    with pytest.raises(ConfigError, match="cannot listen there"):
        listen_all(address, "--zk", lambda host, port: names("192.0.2.1"))
    with pytest.raises(ConfigError, match=r"localhost:.* no address that may be listened on"):
        listen_all(Address("localhost", PORT), "--zk", lambda host, port: names("0.0.0.0"))


@pytest.mark.parametrize(("name", "is_told"), [("zk1", True), ("localhost", False), ("127.0.1.1", False)])
def test_a_name_that_leads_only_to_loopback_is_told(caplog: pytest.LogCaptureFixture, name: str, is_told: bool) -> None:
    """Debian's installer writes a machine's own name into /etc/hosts as 127.0.1.1."""
    (listener,) = listen_all(Address(name, PORT), "--peers: node 1:", lambda host, port: names("127.0.1.1", "192.0.2.1"))
    listener.close()
    assert (f"{name}:{PORT}: here this name means 127.0.1.1, which no other machine reaches" in caplog.text) == is_told


def test_a_name_that_is_not_known_yet_is_waited_for(caplog: pytest.LogCaptureFixture) -> None:
    asked: list[str] = []
    pauses: list[float] = []

    def resolver(host: str, port: int) -> list[Place]:
        asked.append(host)
        if len(asked) < 1000:
            raise socket.gaierror(-2, "Name or service not known")
        return names("127.0.0.1")

    (listener,) = listen_all(Address("zk-0.zk", PORT), "--zk", resolver, pauses.append)
    listener.close()
    assert len(pauses) == 999
    assert [record.getMessage() for record in caplog.records if "here this name means" not in record.getMessage()] == [
        f"--zk zk-0.zk:{PORT}: nobody knows this name, so the node waits until somebody does (Name or service not known)"
    ] * 2, "once, then seldom"


def test_as_many_as_the_kernel_allows_may_come_at_once() -> None:
    """Who finds no place in the queue tries again after a second, then after three more."""
    count = min(int(Path("/proc/sys/net/core/somaxconn").read_text()), 1500)
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(listen(Address("127.0.0.1", 0), "--zk"))
        clients = [stack.enter_context(socket.socket()) for _ in range(count)]
        for client in clients:
            client.setblocking(False)
            client.connect_ex(listener.getsockname())
        for client in clients:
            listener.accept()[0].close()
            assert client.getpeername() == listener.getsockname()
