"""Goal: the native client leaves or passes over a server that is none, and keeps one that is only idle.
Method: servers that refuse, keep silent, talk nonsense, stand still or move."""

import queue
import shutil
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest
import zmq

from fastzk import Client
from fastzk.client.hosts import Address
from fastzk.client.server_connection import Link
from fastzk.defs import ClientState
from fastzk.errors import (
    ClientTimeoutError,
    ConnectionLoss,
)
from fastzk.testing.ensemble import free_ports
from support.clients import States
from support.engine import TinyEngine

WAIT_S = 20.0


def test_a_name_is_looked_up_at_every_try(engine: TinyEngine, tmp_path: Path) -> None:
    """A server that moves is found under its name.  Its /etc/hosts is the client's alone, in a mount namespace of its own."""
    names = tmp_path / "hosts"
    names.write_text("127.0.0.2 moving.test\n")  # where nobody listens
    private = ["unshare", "--map-root-user", "--mount"]
    if shutil.which("unshare") is None or subprocess.run([*private, "true"], capture_output=True, check=False).returncode:
        pytest.skip("no mount namespaces for this user")
    script = "import sys; from fastzk import Client; client = Client(sys.argv[1]); live = client.start_async(); "
    script += "print(live.wait(0.5), flush=True); sys.stdin.readline(); print(live.wait(20)); client.stop()"
    mounted = 'mount --bind "$0" /etc/hosts && exec "$@"'
    port = engine.native_host.rpartition(":")[2]
    command = [*private, "sh", "-c", mounted, str(names), sys.executable, "-c", script, f"moving.test:{port}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "False\n"
        names.write_text("127.0.0.1 moving.test\n")
        assert process.communicate("\n")[0] == "True\n"


def test_no_server_at_all() -> None:
    client = Client("127.0.0.1:1", timeout=4.0)
    with pytest.raises(ClientTimeoutError, match="none of 1 servers"):
        client.start(timeout=0.3)
    assert client.state is ClientState.LOST


def test_a_server_that_says_nothing_may_be_slow_or_a_stranger() -> None:
    with socket.create_server(("127.0.0.1", 0)) as mute, zmq.Context() as context:
        link = Link(context, Address(*mute.getsockname()), 1, 0.5)
        try:
            assert link.monitor.poll(int(WAIT_S * 1000))
            causes = "hangs or lags, takes no more connections (--max-client-cnxns), or does not speak ZeroMQ"
            assert link.take_news() == (False, f"{link.address} {causes}")
        finally:
            link.close()


def test_servers_that_refuse_or_do_not_exist_are_passed_over(engine: TinyEngine) -> None:
    (port,) = free_ports(1)
    with Client(f"127.0.0.1:{port},127.0.0.1:1,{engine.native_host}", randomize_hosts=False) as client:
        assert client.server_info().port == int(engine.native_host.rpartition(":")[2])


@pytest.mark.parametrize("greeting", [b"", b"HTTP/1.0 400 Bad Request\r\n\r\n", bytes(200), b"\xff" * 200])
def test_servers_that_speak_something_else_are_passed_over(engine: TinyEngine, greeting: bytes) -> None:
    with socket.create_server(("127.0.0.1", 0)) as odd:

        def talk() -> None:
            taken, _ = odd.accept()
            with taken:
                taken.sendall(greeting)
                taken.settimeout(WAIT_S)
                try:
                    while taken.recv(1000):
                        pass
                except OSError:
                    pass

        thread = threading.Thread(target=talk)
        thread.start()
        with Client(f"127.0.0.1:{odd.getsockname()[1]},{engine.native_host}", 1.5, randomize_hosts=False) as client:
            assert client.exists("/") is not None
        thread.join()


@pytest.mark.parametrize(
    "answers",
    [
        [],
        [b""],
        [b"x"],
        [bytes(3)],
        [b"\x7f\xff\xff\xff"],
        [b"\x00\x00\x00\x25" + bytes(37)],
        [b"\xff" * 100],
    ],
)
def test_servers_that_answer_with_nonsense_are_passed_over(engine: TinyEngine, answers: list[bytes]) -> None:
    context = zmq.Context()
    router = context.socket(zmq.ROUTER)
    router.linger = 0
    port = router.bind_to_random_port("tcp://127.0.0.1")
    farewells: list[bool] = []

    def talk() -> None:
        if router.poll(WAIT_S * 1000):
            identity, _ = router.recv_multipart()
            for answer in answers:
                router.send_multipart([identity, answer])
            if router.poll(WAIT_S * 1000):
                farewells.append(router.recv_multipart() == [identity, b""])

    thread = threading.Thread(target=talk)
    thread.start()
    with Client(f"127.0.0.1:{port},{engine.native_host}", timeout=1.5, randomize_hosts=False) as client:
        assert client.exists("/") is not None
    thread.join()
    assert farewells == [True], "ZeroMQ would not tell it that the client has gone"
    router.close()
    context.term()


def test_stop_does_not_wait_for_a_server_that_is_frozen(engine: TinyEngine) -> None:
    client = Client(engine.native_host, timeout=4.0)
    client.start()
    worker = engine._workers[0]
    worker.send_signal(19)
    try:
        began = time.monotonic()
        write = client.create_async("/a")
        client.stop()
        assert time.monotonic() - began < 4.0
        with pytest.raises(ConnectionLoss):
            write.get()
    finally:
        worker.send_signal(18)


def test_a_stop_that_nobody_confirms_warns_who_has_ephemerals(engine: TinyEngine, caplog: pytest.LogCaptureFixture) -> None:
    with Client(engine.native_host) as confirmed:
        confirmed.create("/confirmed", ephemeral=True)
    with Client(engine.native_host) as plain, Client(engine.native_host) as single, Client(engine.native_host) as multi:
        plain.create("/plain")
        single.create("/single", ephemeral=True)
        with multi.transaction() as transaction:
            transaction.create("/multi", ephemeral=True)
        engine._workers[0].kill()
        for client, warnings in ((plain, 0), (single, 1), (multi, 2)):
            client.stop()
            assert caplog.text.count("with its ephemeral znodes and locks, may live until it times out") == warnings


def test_a_frozen_server_is_left(engine: TinyEngine) -> None:
    client = Client(engine.native_host, timeout=4.0)
    states = States(client)
    with client:
        assert states.next() is ClientState.CONNECTED
        engine._workers[0].send_signal(19)
        engine.start_worker(2)
        assert states.next() is ClientState.SUSPENDED
        assert states.next() is ClientState.CONNECTED
        engine._workers[0].send_signal(18)


def test_an_idle_client_stays_connected(engine: TinyEngine) -> None:
    client = Client(engine.native_host, timeout=4.0)
    states = States(client)
    with client:
        assert states.next() is ClientState.CONNECTED
        with pytest.raises(queue.Empty):
            states.next(4.5)
        assert client.connected
