"""Goal: in a program that gevent has patched the client works, watches too, or says at once what to use instead; and that works.

Method: a process for each way of patching, and a real node."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from fastzk.testing.ensemble import Ensemble

pytestmark = pytest.mark.process

PROGRAM = """
from gevent import monkey
monkey.patch_all({patches})
import threading
from fastzk import Client
from kazoo.client import KazooClient
from kazoo.handlers.gevent import SequentialGeventHandler
client, changed = {client}, threading.Event()
client.start()
path = client.create("/own-", ephemeral=True, sequence=True)
client.get(path, watch=lambda event: changed.set())
client.set(path, b"1")
print(changed.wait(10))
client.stop()
"""


@pytest.fixture(scope="module")
def node(disk: Path) -> Iterator[Ensemble]:
    with Ensemble(1, disk) as nodes:
        yield nodes


def said(patches: str, client: str) -> str:
    command = [sys.executable, "-c", PROGRAM.format(patches=patches, client=client)]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=20, check=False).stdout


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_it_works_where_threads_are_real(node: Ensemble, host: str) -> None:
    assert said("thread=False", f"Client('{host}:{node.node(1).native[1]}')") == "True\n"


@pytest.mark.parametrize(
    ("patches", "scheme", "module"),
    [("", "", "threading"), ("select=False", "", "threading"), ("thread=False", "tls://", "select")],
)
def test_it_is_refused_where_it_would_hang(node: Ensemble, patches: str, scheme: str, module: str) -> None:
    assert f"ConfigurationError: gevent or eventlet has patched {module}" in said(patches, f"Client('{scheme}{node.native_hosts}')")


def test_kazoo_works_there(node: Ensemble) -> None:
    assert said("", f"KazooClient('{node.zk_hosts}', handler=SequentialGeventHandler())") == "True\n"
