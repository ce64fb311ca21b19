"""Certificates for nodes that speak inside TLS, made as `fastzk cert` makes them.

Rule: one key serves all: what counts is who has signed what for whom."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509

from fastzk.cli import authority
from fastzk.config import Address, NodeConfig
from fastzk.node.main import parse_arguments

KEY = authority.new_key(False)


def now() -> datetime:
    """Of this moment, in whole seconds."""
    return datetime.now(UTC).replace(microsecond=0)


class Signer:
    """An authority, with a key of its own."""

    def __init__(self) -> None:
        self._key = authority.new_key(False)
        self.own = authority.authority_certificate(self._key, now() - timedelta(days=9), 100, None)

    def sign(self, *hosts: str, name: str = "", seconds: float = 20 * 86_400) -> x509.Certificate:
        """A node's certificate for these hosts, or without any a client's, good for so long from now on."""
        begin = now() - timedelta(days=8)
        names = [authority.general_name(host) for host in hosts]
        days = (now() - begin + timedelta(seconds=seconds)) / timedelta(days=1)
        return authority.signed_certificate(KEY, name or hosts[0], names, begin, days, self.own, self._key)  # type: ignore[arg-type]


class NodeFiles:
    """One node's, in a directory."""

    def __init__(self, directory: Path, certificate: x509.Certificate, believed: Sequence[Signer]) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self.certificate, self.key, self.authorities, self.refused = (
            directory / name for name in ("node.crt", "node.key", "ca.crt", "refused")
        )
        self.refused.touch()
        self.key.touch(mode=0o600)
        self.key.write_text(authority.key_text(KEY))
        self.show(certificate)
        self.believe(*believed)

    def show(self, certificate: x509.Certificate) -> None:
        """From now on this is its own."""
        _replace(self.certificate, authority.chain_text(certificate, []))

    def believe(self, *signers: Signer) -> None:
        """From now on these are its authorities."""
        _replace(self.authorities, "".join(authority.chain_text(each.own, []) for each in signers))

    def refuse(self, *certificates: x509.Certificate) -> None:
        """From now on these are refused."""
        _replace(self.refused, "".join(f"serial={each.serial_number:X}\n" for each in certificates))

    @property
    def options(self) -> list[str]:
        """Of fastzk-node."""
        files = {"cert": self.certificate, "key": self.key, "ca": self.authorities, "crl": self.refused}
        return [f"--tls-{name}={path}" for name, path in files.items()]

    def config(self, node_id: int, peers: dict[int, Address], *more: str) -> NodeConfig:
        """Of a node with these files."""
        listed = ",".join(f"{peer}={address}" for peer, address in peers.items())
        return parse_arguments(["--id", str(node_id), "--peers", listed, *self.options, *more])


def _replace(path: Path, text: str) -> None:
    """In one step, as it should be done."""
    new = path.with_suffix(".new")
    new.write_text(text)
    new.rename(path)
