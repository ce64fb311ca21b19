"""Goal: an operator hears in time what is wrong with certificates, once a day and no more; and bad ones never replace good ones.

Method: certificates as `fastzk cert` makes them, watched as a worker does, with a clock of the test's own."""

import logging
import os
import resource
import shutil
import socket
import ssl
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509

from fastzk.cli import authority
from fastzk.config import Address, TlsConfig
from fastzk.node.security.certificates import from_pem, host_names, validity
from fastzk.node.security.tls_context import CertificateFiles

NOW = datetime.now(UTC).replace(microsecond=0)
DAY = timedelta(days=1)


class Files:
    """A node's files in a directory."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.keys = [authority.new_key(False), authority.new_key(False)]
        self.signer = authority.authority_certificate(self.keys[0], NOW, 3650, None)
        self.write("ca.crt", authority.chain_text(self.signer, []))
        self.write("node.key", authority.key_text(self.keys[1]))
        self.sign()

    def write(self, name: str, text: str) -> None:
        path = self.directory / name
        path.touch(mode=0o600)
        path.write_text(text)

    def sign(self, *hosts: str, begin: datetime = NOW, days: int = 100, signer: x509.Certificate | None = None) -> None:
        """A new certificate for the node."""
        names = [authority.general_name(host) for host in hosts or ["localhost"]]
        signer = self.signer if signer is None else signer
        made = authority.signed_certificate(self.keys[1], "h1", names, begin, days, signer, self.keys[0])
        self.write("node.crt", authority.chain_text(made, []))

    def watched(self, host: str = "127.0.0.1") -> CertificateFiles:
        paths = [self.directory / name for name in ("node.crt", "node.key", "ca.crt")]
        return CertificateFiles(TlsConfig(Address(host, 1), *paths))


@pytest.fixture
def files(tmp_path: Path) -> Files:
    return Files(tmp_path)


@pytest.fixture
def told(caplog: pytest.LogCaptureFixture) -> Callable[[], list[tuple[int, str]]]:
    """What the log got since this was called last."""
    caplog.set_level(logging.INFO)

    def take() -> list[tuple[int, str]]:
        found = [(record.levelno, record.getMessage()) for record in caplog.records]
        caplog.clear()
        return found

    return take


def test_an_end_that_is_near_is_told_once_a_day_and_then_that_it_has_come(files: Files, told: Callable) -> None:
    watched = files.watched()
    levels: list[list[int]] = []
    for hours in range(0, 102 * 24, 6):
        watched.look(NOW + timedelta(hours=hours))
        if hours % 24 == 18:
            levels.append([level for level, _ in told()])
    assert levels[:86] == [[]] * 86
    assert levels[86:100] == [[logging.WARNING]] * 14
    assert levels[100:] == [[logging.ERROR]] * 2
    watched = files.watched()
    for days, left, text in (
        (0, 100, ""),
        (90, 10, "(days left: 10): a new one in the file"),
        (103, 0, "(days since then: 3), and clients refuse"),
    ):
        watched.look(NOW + days * DAY)
        assert watched.days_left == left
        assert text in "".join(text for _, text in told())


def test_an_authority_that_expires_is_watched_too_and_told_once_when_it_has(files: Files, told: Callable) -> None:
    other = authority.authority_certificate(authority.new_key(False), NOW, 20, None)
    files.write("ca.crt", authority.chain_text(files.signer, []) + authority.chain_text(other, []))
    watched = files.watched()
    watched.look(NOW)
    assert watched.days_left == 20
    assert not told()
    for days, left in ((21, 79), (22, 78)):
        watched.look(NOW + days * DAY)
        assert watched.days_left == left
    ((level, text),) = told()
    assert level == logging.WARNING
    assert "whoever it has signed is refused" in text


def test_what_is_not_valid_takes_no_place_of_what_is(files: Files, told: Callable) -> None:
    watched = files.watched()
    watched.look(NOW)
    good = watched.context
    files.sign(days=1, begin=NOW + timedelta(hours=3))
    watched.look(NOW)
    watched.look(NOW + timedelta(seconds=1))
    ((level, text),) = told()
    assert level == logging.ERROR
    assert "those from before stay in use: --tls-cert" in text
    assert "is not valid before" in text
    assert watched.context is good
    watched.look(NOW + timedelta(hours=3))
    assert watched.context is not good, "its time has come"
    told()
    files.sign(days=200)
    watched.look(NOW)
    good = watched.context
    files.sign(days=1)
    watched.look(NOW + 2 * DAY)
    assert watched.context is good
    assert "expired at" in told()[-1][1]
    # Nothing better is there at a start.
    watched = files.watched()
    watched.look(NOW + 2 * DAY)
    assert [level for level, _ in told()] == [logging.ERROR]


def test_a_certificate_for_another_host_is_told(files: Files, told: Callable) -> None:
    own = socket.gethostname()
    for hosts, listening, is_wrong in (
        (["other-host", "192.0.2.7"], "0.0.0.0", True),
        (["localhost", "127.0.0.1"], "0.0.0.0", True),
        (["other-host"], "127.0.0.1", False),
        (["other-host", f"{own}.example"], "0.0.0.0", False),
        (["*.example"], "::", False),
        (["192.0.2.7"], "192.0.2.7", False),
    ):
        files.sign(*hosts)
        files.watched(listening).look(NOW)
        texts = [text for _, text in told()]
        assert [f"is for {', '.join(hosts)}, and not for this machine" in text for text in texts] == [True] * is_wrong


def test_a_signer_that_nobody_knows_is_told(files: Files, told: Callable) -> None:
    key = authority.new_key(False)
    files.write("ca.crt", authority.chain_text(authority.authority_certificate(key, NOW, 100, None), []))
    files.watched().look(NOW)
    ((_, text),) = told()
    assert f"--tls-ca {files.directory / 'ca.crt'} alone refuses it (unable to get local issuer certificate)" in text


def test_a_key_that_everybody_can_read_is_told_until_it_is_closed(files: Files, told: Callable) -> None:
    key = files.directory / "node.key"
    key.chmod(0o644)
    watched = files.watched()
    watched.look(NOW)
    watched.look(NOW)
    ((_, text),) = told()
    assert f"every user of this machine can read or write it (mode 644); `chmod o= {key}`" in text
    key.chmod(0o640)
    watched.look(NOW)
    assert all(level == logging.INFO for level, _ in told())
    key.chmod(0o604)
    watched.look(NOW)
    assert "mode 604" in told()[-1][1]


def test_what_a_certificate_says_is_read_as_the_library_does(files: Files) -> None:
    files.sign("h1.example", "10.0.0.1", "fd00::1", days=3000)
    for name in ("node.crt", "ca.crt"):
        text = (files.directory / name).read_text()
        expected = x509.load_pem_x509_certificate(text.encode())
        found = from_pem(text)
        assert validity(found) == (expected.not_valid_before_utc, expected.not_valid_after_utc)
        assert host_names(found) == [str(host.value) for host in authority.hosts_of(expected)]


def test_files_that_are_copied_over_are_read_anew(files: Files, told: Callable) -> None:
    """With the times of before, as `cp -p` does."""
    watched = files.watched()
    before = watched.context
    path = files.directory / "node.crt"
    times = path.stat()
    kept = files.directory / "kept"
    shutil.copy2(path, kept)
    shutil.copy2(kept, path)
    assert path.stat().st_mtime_ns == times.st_mtime_ns
    watched.look(NOW)
    assert watched.context is not before


def test_new_certificates_are_used_though_no_descriptor_was_left_when_they_came(files: Files, told: Callable) -> None:
    watched = files.watched()
    before = watched.context
    files.sign(days=200)
    lowest = os.dup(0)
    os.close(lowest)
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (lowest, limits[1]))
    try:
        for _ in range(3):
            watched.look(NOW)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    ((_, text),) = told()
    assert "cannot be used, those from before stay in use" in text
    assert "Too many open files" in text
    watched.look(NOW)
    assert watched.context is not before


def test_a_certificate_that_makes_no_sense_is_refused_with_the_reason() -> None:
    made = authority.authority_certificate(authority.new_key(False), NOW, 1, None)
    damaged = bytearray(authority.der(made))
    damaged[damaged.index(bytes.fromhex("a003020102")) + 4] = 103
    with pytest.raises(ValueError, match="103 is not a valid X509 version"):
        authority.read_chain(ssl.DER_cert_to_PEM_cert(bytes(damaged)).encode())


def with_list(files: Files, text: str) -> CertificateFiles:
    files.write("refused", text)
    paths = [files.directory / name for name in ("node.crt", "node.key", "ca.crt")]
    watched = CertificateFiles(TlsConfig(Address("127.0.0.1", 1), *paths, refused=files.directory / "refused"))
    watched.look(NOW)
    return watched


@pytest.mark.parametrize("hindrance", ["broken", "early"])
def test_what_is_added_to_a_list_counts_while_other_new_files_do_not(files: Files, told: Callable, hindrance: str) -> None:
    watched = with_list(files, "serial=01\n")
    before = watched.context
    if hindrance == "broken":
        files.write("node.crt", "none")
    else:
        files.sign(begin=NOW + DAY)
    watched.look(NOW)
    told()
    for text, serials in (("serial=02\nserial=03\n", {1, 2, 3}), ("serial=03\nserial=04\n", {1, 2, 3, 4})):
        files.write("refused", text)
        watched.look(NOW)
        watched.look(NOW)
        assert (watched.used.refused.serials, watched.context, watched.has_unused) == (serials, before, True)
        assert sum("whom it has now is refused" in said for _, said in told()) == 1
    files.sign()
    watched.look(NOW)
    assert (watched.used.refused.serials, watched.has_unused) == ({3, 4}, False)


@pytest.mark.parametrize("others", [[], ["node.key"]])
def test_who_adds_to_a_list_that_cannot_count_hears_of_it(files: Files, told: Callable, others: list[str]) -> None:
    watched = with_list(files, "serial=01\n")
    told()
    for name in [*others, "refused"]:
        files.write(name, "nothing of use")
    watched.look(NOW)
    watched.look(NOW)
    assert [level for level, said in told() if "refused, line 1: is neither" in said] == [logging.ERROR]
    assert watched.used.refused.serials == {1}
