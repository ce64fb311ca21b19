"""Goal: logins are judged alike with Python's own hashes and with OpenSSL's, and by a worker that can open no file.

Method: a new interpreter for each case, since what it has loaded is the question."""

import base64
import hashlib
import subprocess
import sys

import pytest

LOGIN = """
import os, resource, sys
algorithm, super_digest, *lacking = sys.argv[1:]
sys.modules.update(dict.fromkeys(lacking))
from fastzk.defs import OpCode
from fastzk.node.security.credentials import Credentials
credentials = Credentials(super_digest, {}, os.urandom, algorithm)
resource.setrlimit(resource.RLIMIT_NOFILE, (0, 0))
for secret in (b"super:right", b"super:wrong"):
    body = bytes(4) + b"".join(len(part).to_bytes(4) + part for part in (b"digest", secret))
    print(*(each.scheme for each in credentials.judge(1, OpCode.AUTH, body).identities))
"""
WORKER = """
import sys, fastzk.node.main, fastzk.node.worker.worker, fastzk.transport.lookup
fastzk.transport.lookup.resolve("127.0.0.1", 2181)
print(*sys.modules)
"""


def said_by(program: str, *arguments: str) -> str:
    return subprocess.run([sys.executable, "-c", program, *arguments], stdout=subprocess.PIPE, text=True, check=True).stdout


@pytest.mark.parametrize(("algorithm", "lacking"), [("SHA1", ""), ("SHA1", "_sha1 _md5"), ("SHA-256", ""), ("SHA3-512", "")])
def test_a_login_needs_no_descriptor(algorithm: str, lacking: str) -> None:
    digest = base64.b64encode(hashlib.new(algorithm, b"super:right").digest()).decode()
    assert said_by(LOGIN, algorithm, f"super:{digest}", *lacking.split()) == "digest super\ndigest\n"


def test_a_worker_loads_neither_openssl_nor_the_tables_of_unicode() -> None:
    assert not {"_hashlib", "_ssl", "unicodedata"} & set(said_by(WORKER).split())
