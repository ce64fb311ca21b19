"""Files that people hand to the program, damaged by chance, and the functions that read them.

    python -m support.hostile_files SEED COUNT DIRECTORY        so many of each kind; DIRECTORY has certificates of `fastzk cert`

Rules: a file is read, or refused with the error that its reader promises; anything else ends this process and tells the input.
So do FILE_S_MAX of processor time for one file and MEMORY_BYTES for all, which is why it is a process of its own.  The same seed
gives the same files."""

import base64
import re
import resource
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from io import BytesIO
from itertools import islice
from pathlib import Path
from random import Random
from types import FrameType

import click

from fastzk.cli import authority
from fastzk.cli.trees import _parsed, _valid_acl_of
from fastzk.config import Address, ConfigError, TlsConfig
from fastzk.node.main import _configuration, _parser
from fastzk.node.process.zoo_cfg import read_zoo_cfg
from fastzk.node.security.refused_certificates import read_refused
from fastzk.node.security.secret_files import read_users
from fastzk.node.security.tls_context import load
from fastzk.text_files import text_of

MEMORY_BYTES = 1 << 30
FILE_S_MAX = 5.0
# Of one thing, again and again.  What takes time with the square of it is seen.
RUN_BYTES = 50_000
THINGS = (b" ", b"\n", b"[", b'{"a":', b'"', b"\\", b":", b",", b"=", b"a", b"\xef\xbb\xbf", b"-----BEGIN CERTIFICATE-----\n")
PEM_BLOCK = re.compile(rb"(?<=-----\n)[A-Za-z0-9+/=\n]+(?=-----END)")

ZOO_CFG = b"""tickTime=2000
dataDir=/var/lib/zookeeper
clientPortAddress=10.0.0.1
clientPort=2181
4lw.commands.whitelist=srvr, ruok
maxClientCnxns=60
server.1=zk1.example.net:2888:3888:participant;0.0.0.0:2181
server.2=[2001:db8::2]:2888:3888
"""
EXPORT = b"""{"path": "/", "data": "text \\u00e9", "acl": "world:anyone:cdrwa"}
{"path": "/a", "data": {"base64": "/w=="}, "acl": "digest:ann:hash=:cdrwa,x509:\\"CN=a,O=b\\":r"}
[{"path": "/a/b", "data": ""}]
"""
REFUSED = b"""serial=4F0C2B  # stolen
-----BEGIN X509 CRL-----
MIG6MGICAQEwCgYIKoZIzj0EAwIwHTEbMBkGA1UEAwwSZmFzdHprIENBIGQ1Yzcx
NTY4Fw0yNjAxMDEwMDAwMDBaFw0yNjAxMzEwMDAwMDBaMBQwEgIBTRcNMjYwMTAx
MDAwMDAwWjAKBggqhkjOPQQDAgNIADBFAiEAvWGiRiCqHoWx1NMDYe4cWYGIj17y
3PZ/rsArddJD6BwCIDLM1BLqi/OxsRkWfeZ6CXwA4BnLkOtqAF0ygNhP9G7k
-----END X509 CRL-----
"""
USERS = b"# of SASL\nbob:secret\nann:an other\n"


def damaged(generator: Random, data: bytes) -> bytes:
    """The data after one accident."""
    at, end = sorted(generator.randrange(len(data) + 1) for _ in range(2))
    match generator.randrange(8):
        case 0:
            return data[:at] + generator.randbytes(1) + data[at + 1 :]
        case 1:
            return data[:at]
        case 2:
            return data[:at] + data[end:]
        case 3:
            return data[:end] + data[at:]
        case 4:
            thing = generator.choice(THINGS)
            return data[:at] + thing * generator.randrange(1000) + data[at:]
        case 5:
            return data[:at] + generator.randbytes(generator.randrange(40)) + data[at:]
        case 6:
            return data.decode("latin-1").encode(generator.choice(("utf-8-sig", "utf-16", "utf-32")))
        case _:
            return PEM_BLOCK.sub(lambda found: _damaged_inside(generator, found[0]), data)


def files(generator: Random, sample: bytes) -> Iterator[bytes]:
    """Without end: the sample with a long run of each thing before it and in its midst, and then by chance."""
    yield sample
    for thing in THINGS:
        run, middle = thing * (RUN_BYTES // len(thing)), len(sample) // 2
        yield from (run + sample, sample[:middle] + run + sample[middle:])
    while True:
        data = sample
        for _ in range(generator.randrange(1, 4)):
            data = damaged(generator, data)
        yield data


def _damaged_inside(generator: Random, block: bytes) -> bytes:
    """A block of PEM whose base64 is right, with a byte changed of what it says."""
    try:
        data = bytearray(base64.b64decode(block))
    except ValueError:
        return block  # it has had another accident
    data[generator.randrange(len(data))] = generator.getrandbits(8)
    return base64.encodebytes(data)


class Readers:
    """Each reads what a file of its kind holds, and raises nothing but what it does not promise."""

    def __init__(self, directory: Path) -> None:
        self._certificate, self._key, self._authority = (
            directory / name for name in ("node.localhost.crt", "node.localhost.key", "ca.crt")
        )
        self._damaged = directory / "damaged"
        self._damaged.touch(0o600)
        pem = b"".join(path.read_bytes() for path in (self._certificate, self._key, self._authority))
        self.kinds: dict[str, tuple[bytes, Callable[[bytes], object]]] = {
            "zoo.cfg": (ZOO_CFG, self.zoo_cfg),
            "import": (EXPORT, self.import_),
            "certificates": (pem, self.certificates),
            "refused certificates": (REFUSED, self.refused),
            "users": (USERS, self.users),
        }

    def zoo_cfg(self, data: bytes) -> None:
        with suppress(ConfigError):
            zoo = read_zoo_cfg("zoo.cfg", {"zoo.cfg": data, "/var/lib/zookeeper/myid": b"1"}.get)
            _configuration(_parser().parse_args(zoo.words), zoo)

    def import_(self, data: bytes) -> None:
        with suppress(ConfigError, click.ClickException):
            _parsed(text_of(BytesIO(data), "an export"), "an export", _valid_acl_of)

    def certificates(self, data: bytes) -> None:
        """As the node's certificate, its key, its authorities; and as `fastzk cert` reads them."""
        self._damaged.write_bytes(data)
        certificate, key, authorities, bad = self._certificate, self._key, self._authority, self._damaged
        for paths in ((bad, key, authorities), (certificate, bad, authorities), (certificate, key, bad)):
            with suppress(ConfigError):
                load(TlsConfig(Address("127.0.0.1", 1), *paths))
        for read in (authority.read_chain, authority.read_key):
            with suppress(ValueError):
                read(data)

    def refused(self, data: bytes) -> None:
        self._damaged.write_bytes(data)
        with suppress(ConfigError):
            read_refused(self._damaged)

    def users(self, data: bytes) -> None:
        self._damaged.write_bytes(data)
        with suppress(ConfigError):
            read_users(str(self._damaged))


def _on_time(number: int, frame: FrameType | None) -> None:
    raise TimeoutError(f"more than {FILE_S_MAX:g} s")


def main(seed: int, count: int, directory: Path) -> None:
    """Reads so many of each kind."""
    resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES))
    signal.signal(signal.SIGPROF, _on_time)
    generator = Random(seed)
    for kind, (sample, read) in Readers(directory).kinds.items():
        for number, data in enumerate(islice(files(generator, sample), count)):
            signal.setitimer(signal.ITIMER_PROF, FILE_S_MAX, FILE_S_MAX)  # again, should a finalizer drop the exception
            try:
                read(data)
            except BaseException as error:
                raise AssertionError(f"{kind}, input {number} of seed {seed}, {len(data)} bytes: {data[:300]!r}") from error
            finally:
                signal.setitimer(signal.ITIMER_PROF, 0)


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), Path(sys.argv[3]))
