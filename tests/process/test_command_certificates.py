"""Goal: `fastzk cert` makes what a node and its clients take, and never costs anybody a key.

Method: the installed program; the openssl command judges what it makes, and a real node lets its clients in."""

import json
import socket
import ssl
import subprocess
from datetime import datetime
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from kazoo.client import KazooClient
from kazoo.security import make_acl

from fastzk.cli import authority
from fastzk.node.security.refused_certificates import read_refused
from fastzk.testing.ensemble import Ensemble, free_ports, monitored, wait_for
from support.certificates import Authority, has_openssl
from support.command import PROGRAM, environment, fastzk

pytestmark = pytest.mark.process


def mode(path: Path) -> int:
    return path.stat().st_mode & 0o777


def end(path: Path) -> datetime:
    """Until when a certificate is good."""
    return x509.load_pem_x509_certificate(path.read_bytes()).not_valid_after_utc


@pytest.mark.parametrize("kind", [[], ["--rsa"]])
def test_a_node_and_its_clients_take_them(tmp_path: Path, kind: list[str]) -> None:
    certs = tmp_path / "certs"
    for words in (["ca"], ["node", "localhost", "127.0.0.1"], ["client", "alice"]):
        fastzk(tmp_path, "cert", *words, "--dir", str(certs), *kind)
    (port,) = free_ports(1)
    tls = ["--zk-tls", f"127.0.0.1:{port}", "--tls-ca", f"{certs}/ca.crt"]
    tls += ["--tls-cert", f"{certs}/node.localhost.crt", "--tls-key", f"{certs}/node.localhost.key"]
    with Ensemble(1, tmp_path, tls):
        files = {"ca": f"{certs}/ca.crt", "certfile": f"{certs}/client.alice.crt", "keyfile": f"{certs}/client.alice.key"}
        client = KazooClient(f"localhost:{port}", use_ssl=True, **files)
        client.start(timeout=20)
        try:
            client.create("/hers", b"", [make_acl("x509", "CN=alice", all=True)])
            assert client.get("/hers")[0] == b""
        finally:
            client.stop()
            client.close()


@pytest.mark.skipif(not has_openssl(), reason="the openssl command is not installed (apt-get install openssl)")
def test_openssl_takes_each_for_what_it_is_made_for_and_an_operator_s_intermediate_signs_too(tmp_path: Path) -> None:
    def judged(purpose: str, name: str, *options: str) -> str:
        command = ["openssl", "verify", "-x509_strict", "-CAfile", "certs/ca.crt", "-purpose", purpose, *options, f"certs/{name}"]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        return done.stdout + done.stderr

    certs = ["--dir", str(tmp_path / "certs")]
    for words in (["ca"], ["node", "h1", "10.0.0.1", "fd00::1"], ["client", "bob"]):
        fastzk(tmp_path, "cert", *words, *certs)
    for host in (["-verify_hostname", "h1"], ["-verify_ip", "10.0.0.1"], ["-verify_ip", "fd00::1"]):
        assert "OK" in judged("sslserver", "node.h1.crt", *host)
    assert "OK" in judged("sslclient", "node.h1.crt")
    assert "OK" in judged("sslclient", "client.bob.crt")
    assert "unsuitable certificate purpose" in judged("sslserver", "client.bob.crt")
    assert "hostname mismatch" in judged("sslserver", "node.h1.crt", "-verify_hostname", "h2")

    # An authority of the operator's own, signed by another, in a directory of its own.
    root = Authority(tmp_path, "root", "rsa")
    between = tmp_path / "between"
    between.mkdir()
    own = root.between("company").own
    own.certificate.replace(between / "ca.crt")
    own.key.replace(between / "ca.key")
    fastzk(tmp_path, "cert", "node", "h9", "--dir", str(between))
    root.own.certificate.replace(tmp_path / "certs" / "ca.crt")
    assert "OK" in judged("sslserver", "../between/node.h9.crt", "-untrusted", "between/node.h9.crt")


def test_an_expired_certificate_is_told_and_renewed_without_a_restart(tmp_path: Path) -> None:
    certs = tmp_path / "certs"
    fastzk(tmp_path, "cert", "ca", "--dir", str(certs))
    fastzk(tmp_path, "cert", "node", "localhost", "--dir", str(certs))
    own, signer = (x509.load_pem_x509_certificate((certs / name).read_bytes()) for name in ("node.localhost.crt", "ca.crt"))
    keys = [authority.read_key((certs / name).read_bytes()) for name in ("node.localhost.key", "ca.key")]
    long_ago = signer.not_valid_before_utc
    expired = authority.signed_certificate(keys[0], "localhost", authority.hosts_of(own), long_ago, 0, signer, keys[1])
    (certs / "node.localhost.crt").write_text(authority.chain_text(expired, []))
    (port,) = free_ports(1)
    tls = ["--zk-tls", f"127.0.0.1:{port}", "--tls-client-auth", "none"]
    tls += ["--tls-cert", f"{certs}/node.localhost.crt", "--tls-key", f"{certs}/node.localhost.key"]
    client_context = ssl.create_default_context(cafile=str(certs / "ca.crt"))

    def shown() -> bool:
        """Whether a client is content."""
        with socket.create_connection(("127.0.0.1", port), 20) as plain:
            try:
                client_context.wrap_socket(plain, server_hostname="localhost").close()
            except ssl.SSLCertVerificationError:
                return False
            return True

    with Ensemble(1, tmp_path, tls) as ensemble:
        node = ensemble.node(1)
        wait_for(lambda: "of CN=localhost expired at" in node.log_tail(), 20, "the log to tell of it")
        assert monitored(node.zk)["zk_tls_certificate_days_left"] == "0"
        assert not shown()
        fastzk(tmp_path, "cert", "node", "localhost", "--renew", "--dir", str(certs))
        wait_for(shown, 20, "the new certificate to be in use")
        wait_for(lambda: monitored(node.zk)["zk_tls_certificate_days_left"] in ("364", "365"), 20, "its days to be told")


def test_a_key_is_its_owner_s_and_stays(tmp_path: Path) -> None:
    certs = tmp_path / "certs"
    words = ["cert", "node", "h1", "--dir", str(certs)]
    assert "`fastzk cert ca --dir" in fastzk(tmp_path, *words, code=1).stderr
    assert not certs.exists()
    fastzk(tmp_path, "cert", "ca", "--dir", str(certs))
    assert "nothing to renew" in fastzk(tmp_path, *words, "--renew", code=1).stderr
    fastzk(tmp_path, *words)
    assert {path.name: mode(path) for path in certs.iterdir()} == {
        "ca.crt": 0o644,
        "ca.key": 0o600,
        "node.h1.crt": 0o644,
        "node.h1.key": 0o600,
    }
    before = {path.name: path.read_bytes() for path in certs.iterdir()}
    for again in (words, ["cert", "ca", "--dir", str(certs)]):
        assert "stays as it is; --renew" in fastzk(tmp_path, *again, code=1).stderr
    assert {path.name: path.read_bytes() for path in certs.iterdir()} == before

    # Renewed, an authority's certificate still stands for what it has signed; a node's keeps its names.
    fastzk(tmp_path, "cert", "ca", "--renew", "--days", "9000", "--dir", str(certs))
    told = fastzk(
        tmp_path, "-o", "json", "cert", "node", "h1", "h1.example", "--renew", "--days", "9999", "--dir", str(certs)
    ).stdout
    after = {path.name: path.read_bytes() for path in certs.iterdir()}
    assert {name for name in before if before[name] == after[name]} == {"ca.key", "node.h1.key"}
    renewed = x509.load_pem_x509_certificate(after["ca.crt"])
    x509.load_pem_x509_certificate(before["node.h1.crt"]).verify_directly_issued_by(renewed)
    assert end(certs / "node.h1.crt") == end(certs / "ca.crt"), "it would outlive its signer's"
    assert json.loads(told)["key"] == str(certs / "node.h1.key")


def test_the_earlier_certificates_of_a_key_can_be_refused(tmp_path: Path) -> None:
    certs, made = tmp_path / "certs", []
    fastzk(tmp_path, "cert", "ca", "--dir", str(certs))
    for words in ([], ["--renew"], ["--renew"]):
        fastzk(tmp_path, "cert", "client", "eve", "--dir", str(certs), *words)
        made.append(authority.der(x509.load_pem_x509_certificate((certs / "client.eve.crt").read_bytes())))
    assert list(map(read_refused(certs / "client.eve.earlier").has, made)) == [True, True, False]


def test_what_cannot_be_is_said(tmp_path: Path) -> None:
    certs = ["--dir", str(tmp_path / "certs")]
    fastzk(tmp_path, "cert", "ca", *certs)
    for name in ("h1:2181", "300.1.2.3", "a b", "", "-h"):
        assert "neither a host's name nor an address" in fastzk(tmp_path, "cert", "node", *certs, "--", name, code=1).stderr
    for name in ("a/b", "x" * 65, "a\nb", ""):
        assert "1 to 64 printable characters" in fastzk(tmp_path, "cert", "client", name, *certs, code=2).stderr
    (tmp_path / "certs" / "ca.key").write_text("no key\n")
    assert "ca.key: " in fastzk(tmp_path, "cert", "client", "alice", *certs, code=1).stderr
    assert sorted(path.name for path in (tmp_path / "certs").iterdir()) == ["ca.crt", "ca.key"]


def test_a_disk_that_is_full_leaves_no_half_key(tmp_path: Path) -> None:
    command = ["prlimit", "--fsize=100", PROGRAM, "cert", "ca"]
    done = subprocess.run(command, cwd=tmp_path, env=environment(tmp_path), capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (1, "fastzk: File too large\n")
    assert not list((tmp_path / "certs").iterdir())


def test_without_the_library_it_says_how_to_get_it(tmp_path: Path) -> None:
    (tmp_path / "cryptography.py").write_text("raise ModuleNotFoundError(name='cryptography')\n")
    done = fastzk(tmp_path, "cert", "ca", code=1, PYTHONPATH=str(tmp_path))
    assert "`pip install cryptography`" in done.stderr


def test_the_command_line_takes_its_key_s_password_from_a_file_however_that_is_saved(tmp_path: Path) -> None:
    certs, locked, password = tmp_path / "certs", tmp_path / "locked.key", tmp_path / "password"
    for words in (["ca"], ["node", "localhost"], ["client", "alice"]):
        fastzk(tmp_path, "cert", *words, "--dir", str(certs))
    key = authority.read_key((certs / "client.alice.key").read_bytes())
    locking = serialization.BestAvailableEncryption("s\u00e9same".encode())
    locked.write_bytes(key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, locking))
    (port,) = free_ports(1)
    tls = ["--zk-tls", f"127.0.0.1:{port}", "--tls-ca", f"{certs}/ca.crt"]
    tls += ["--tls-cert", f"{certs}/node.localhost.crt", "--tls-key", f"{certs}/node.localhost.key"]
    asking = ["-s", f"localhost:{port}", "--tls-ca", f"{certs}/ca.crt", "--tls-cert", f"{certs}/client.alice.crt"]
    asking += ["--tls-key", str(locked), "--tls-key-password-file", str(password), "whoami"]
    with Ensemble(1, tmp_path, tls):
        for saved in ("utf-8", "utf-8-sig", "utf-16"):
            password.write_text("s\u00e9same\r\n", saved)
            assert "CN=alice" in fastzk(tmp_path, *asking).stdout
        password.write_text("s\u00e9same\n", "latin-1")
        assert f"{password}: the password in it is not UTF-8" in fastzk(tmp_path, *asking, code=1).stderr


def test_a_password_keeps_the_authority_s_key_and_signs_all_the_same(tmp_path: Path) -> None:
    certs = ["--dir", str(tmp_path / "certs")]
    password, wrong = tmp_path / "password", tmp_path / "wrong"
    password.write_text("s\u00e9same\n")
    wrong.write_text("seed\n")
    fastzk(tmp_path, "cert", "ca", *certs, "--password-file", str(password))
    assert b"ENCRYPTED" in (tmp_path / "certs" / "ca.key").read_bytes()
    assert "--password-file FILE says it" in fastzk(tmp_path, "cert", "node", "h1", *certs, code=1).stderr
    assert "not the password" in fastzk(tmp_path, "cert", "node", "h1", *certs, "--password-file", str(wrong), code=1).stderr
    password.write_text("s\u00e9same\r\n", "utf-16")  # as PowerShell's `>` has it
    fastzk(tmp_path, "cert", "node", "h1", *certs, "--password-file", str(password))
    assert b"ENCRYPTED" not in (tmp_path / "certs" / "node.h1.key").read_bytes(), "no node is asked for it"
    fastzk(tmp_path, "cert", "ca", "--renew", *certs, "--password-file", str(password))
