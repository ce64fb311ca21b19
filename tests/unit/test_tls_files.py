"""Goal: certificates and keys are used as people and tools save them; of what cannot be used the file at fault is named.

Method: real ones of openssl, joined, turned round and converted; the same functions that a node starts with."""

import codecs
import ssl
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from fastzk.config import Address, ConfigError, TlsConfig
from fastzk.node.security.tls_context import make_context
from support.certificates import Authority, Certificate, has_openssl

pytestmark = pytest.mark.skipif(not has_openssl(), reason="the openssl command is not installed (apt-get install openssl)")

MARK = codecs.BOM_UTF8.decode()


@pytest.fixture(scope="module")
def made(tmp_path_factory: pytest.TempPathFactory) -> tuple[Certificate, Certificate]:
    """An authority, and the server whose certificate it has signed."""
    authority = Authority(tmp_path_factory.mktemp("tls"))
    return authority.own, authority.issue("server", "/CN=localhost")


def authorities_in(certificate: Path, key: Path, authorities: Path, password: Path | None = None) -> int:
    """How many there are in a context that is made of these files."""
    tls = TlsConfig(Address("127.0.0.1", 1), certificate, key, authorities, key_password=password)
    return make_context(tls).cert_store_stats()["x509"]


@pytest.mark.parametrize(
    "join",
    [
        lambda ca, server: ca + server,
        lambda ca, server: ca.rstrip() + server.rstrip(),  # -----END CERTIFICATE----------BEGIN CERTIFICATE-----
        lambda ca, server: MARK + ca + MARK + server,
        lambda ca, server: f"Z\xfcrich\r\n#-----BEGIN CERTIFICATE-----\r\n{ca}{server}".replace("\n", "\r\n"),
    ],
)
def test_every_authority_counts_however_files_were_joined(
    made: tuple[Certificate, Certificate], tmp_path: Path, join: Callable[[str, str], str]
) -> None:
    ca, server = made
    joined = tmp_path / "joined"
    joined.write_bytes(join(ca.certificate.read_text(), server.certificate.read_text()).encode("utf-8"))
    assert authorities_in(server.certificate, server.key, joined) == 2


def test_a_file_that_ends_within_a_block_is_refused(made: tuple[Certificate, Certificate], tmp_path: Path) -> None:
    """Dashes alone may be somebody's line below the last one."""
    ca, server = made
    first, second, cut = ca.certificate.read_text(), server.certificate.read_text().rstrip(), tmp_path / "cut"
    for size in (*range(len("-----B"), 40), *range(len(second) - 40, len(second))):
        cut.write_text(first + second[:size])
        with pytest.raises(ConfigError, match=f"--tls-ca {cut}: is cut short"):
            authorities_in(server.certificate, server.key, cut)
    for end in ("-----", "-----BEGIN PRIVATE", "#-----BEGIN CERT"):
        cut.write_text(first + end)
        assert authorities_in(server.certificate, server.key, cut) == 1


def test_one_file_may_hold_chain_and_key(made: tuple[Certificate, Certificate], tmp_path: Path) -> None:
    ca, server = made
    whole = tmp_path / "whole"
    whole.write_text("".join(path.read_text().strip() for path in (server.key, server.certificate, ca.certificate)))
    assert authorities_in(whole, whole, ca.certificate) == 1


def test_the_file_at_fault_is_named_and_what_it_is(made: tuple[Certificate, Certificate], tmp_path: Path) -> None:
    ca, server = made
    chain, der, locked, damaged = (tmp_path / name for name in ("chain", "der", "locked", "damaged"))
    rsa = Authority(tmp_path, "rsa", "rsa").own.certificate
    chain.write_text(ca.certificate.read_text() + server.certificate.read_text())
    damaged.write_text(server.certificate.read_text().replace("MII", "AAA"))
    for words in (["-outform", "der", "-out", der], ["-aes256", "-passout", "pass:word", "-out", locked]):
        subprocess.run(["openssl", "pkey", "-in", server.key, *words], check=True)
    for certificate, key, says in [
        (chain, server.key, f"--tls-key {server.key}: is the key of another certificate .*{chain} is that of CN=ca"),
        (rsa, server.key, f"--tls-key {server.key}: is the key of another certificate .*{rsa} is that of CN=rsa"),
        (server.key, server.certificate, f"--tls-cert {server.key}: there is no certificate in it, only private key"),
        (server.certificate, der, f"--tls-key {der}: is DER.*openssl pkey -inform der -in {der}"),
        (server.certificate, locked, f"--tls-key {locked}: the key has a password"),
        (server.certificate, tmp_path / "none", f"--tls-key {tmp_path}/none: No such file"),
        (damaged, server.key, f"--tls-cert {damaged}, --tls-key {server.key}: "),
    ]:
        with pytest.raises(ConfigError, match=says):
            authorities_in(certificate, key, ca.certificate)


@pytest.mark.parametrize("kind", ["ec", "rsa"])
def test_authorities_of_an_operator_s_own_count_with_others_between(tmp_path: Path, kind: str) -> None:
    """As cert-manager and company authorities have them: a root that clients know, and one between that signs."""
    root = Authority(tmp_path, "root", kind)
    between = root.between("between")
    ends = []
    for name in ("server", "client"):
        made = between.issue(name, f"/CN={name}")
        made.certificate.write_text(made.certificate.read_text() + between.own.certificate.read_text())
        ends.append(made)
    server, client = ends
    client_context = ssl.create_default_context(cafile=str(root.own.certificate))
    client_context.load_cert_chain(client.certificate, client.key)
    for believed in (root, between):
        context = make_context(TlsConfig(Address("127.0.0.1", 1), server.certificate, server.key, believed.own.certificate))
        up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
        sides = [client_context.wrap_bio(down, up, server_hostname="localhost"), context.wrap_bio(up, down, server_side=True)]
        for side in (*sides, *sides):
            try:
                side.do_handshake()
            except ssl.SSLWantReadError:
                continue
        assert sides[1].getpeercert()


@pytest.mark.parametrize("command", [["pkey"], ["ec"]])
def test_a_key_s_password_stands_in_a_file(made: tuple[Certificate, Certificate], tmp_path: Path, command: list[str]) -> None:
    """In PKCS #8, and in the format that was before it."""
    ca, server = made
    locked, password = tmp_path / "locked", tmp_path / "password"
    options = ["-in", server.key, "-aes256", "-passout", "pass:two words", "-out", locked]
    subprocess.run(["openssl", *command, *options], check=True, capture_output=True)
    tls = TlsConfig(Address("127.0.0.1", 1), server.certificate, locked, ca.certificate, key_password=password)
    for text, saved in (("two words", "ascii"), ("two words\r\n", "ascii"), ("two words", "utf-8-sig"), ("two words\n", "utf-16")):
        password.write_text(text, saved)
        make_context(tls)
    for text, says in (
        ("two", f"is not the password of --tls-key {locked}"),
        ("\n", "has 1 to 1024"),
        ("x" * 1025, "has 1 to 1024"),
    ):
        password.write_text(text)
        with pytest.raises(ConfigError, match=f"--tls-key-password-file {password}: .*{says}"):
            make_context(tls)
    password.unlink()
    with pytest.raises(ConfigError, match=f"--tls-key-password-file {password}: No such file"):
        make_context(tls)


def test_stores_of_java_are_read_as_they_are(made: tuple[Certificate, Certificate], tmp_path: Path) -> None:
    ca, server = made
    keys, trust, password = (tmp_path / name for name in ("keys.p12", "trust.p12", "password"))
    chain = ["-inkey", server.key, "-in", server.certificate, "-certfile", ca.certificate, "-out", keys]
    for words in (chain, ["-nokeys", "-in", ca.certificate, "-out", trust]):
        subprocess.run(["openssl", "pkcs12", "-export", *words, "-passout", "pass:two words"], check=True)
    password.write_text("two words\n")
    assert authorities_in(keys, keys, trust, password) == 1
    with pytest.raises(ConfigError, match=f"--tls-cert {keys}: is PKCS #12, and its password is not given"):
        authorities_in(keys, keys, trust)
    password.write_text("one")
    with pytest.raises(ConfigError, match=f"--tls-cert {keys}: is PKCS #12, and its password does not open it"):
        authorities_in(keys, keys, trust, password)
