"""Real certificates for tests, made by the openssl command: an authority, and certificates that it has signed.

Rules: elliptic curves, since a key of RSA takes a tenth of a second and tests make many; and all that RFC 5280 asks for, since
Python's clients believe nobody else."""

import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

_KINDS = {"ec": ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"], "rsa": ["-newkey", "rsa:2048"]}


def has_openssl() -> bool:
    """False when the openssl command is not installed; a test then skips and says so."""
    return shutil.which("openssl") is not None


@dataclass(frozen=True, slots=True)
class Certificate:
    """One certificate and its key, as PEM files."""

    certificate: Path
    key: Path


class Authority:
    """An authority whose files lie in a directory."""

    def __init__(self, directory: Path, name: str = "ca", kind: str = "ec") -> None:
        self._directory = directory
        self._key = [*_KINDS[kind], "-nodes", "-utf8"]
        self.own = Certificate(directory / f"{name}.pem", directory / f"{name}.key")
        usage = ["-addext", "keyUsage=critical,keyCertSign,cRLSign"]
        files = ["-keyout", self.own.key, "-out", self.own.certificate]
        self._openssl("req", "-x509", *self._key, "-days", "2", *files, "-subj", f"/CN={name}", *usage)

    def issue(self, name: str, subject: str, *, days: int = 2) -> Certificate:
        """A certificate for localhost and 127.0.0.1; `subject` as openssl writes it, `/O=Acme/CN=somebody`."""
        made = Certificate(self._directory / f"{name}.pem", self._directory / f"{name}.key")
        request, extensions = self._directory / f"{name}.csr", self._directory / f"{name}.ext"
        extensions.write_text("subjectAltName=DNS:localhost,IP:127.0.0.1\nauthorityKeyIdentifier=keyid\n")
        self._openssl("req", *self._key, "-keyout", made.key, "-out", request, "-subj", subject)
        signed_by = ["-CA", self.own.certificate, "-CAkey", self.own.key, "-CAcreateserial"]
        self._openssl(
            "x509", "-req", "-in", request, *signed_by, "-days", str(days), "-extfile", extensions, "-out", made.certificate
        )
        return made

    def between(self, name: str, serial: int = 7) -> Authority:
        """Another authority, which this one has signed."""
        made = Authority(self._directory, name)
        extensions = self._directory / f"{name}.ext"
        extensions.write_text("basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign\nsubjectKeyIdentifier=hash\n")
        own = ["-in", made.own.certificate, "-out", made.own.certificate, "-clrext", "-extfile", extensions]
        self._openssl("x509", *own, "-CA", self.own.certificate, "-CAkey", self.own.key, "-set_serial", serial, "-days", "2")
        return made

    def _openssl(self, *arguments: object) -> None:
        subprocess.run(["openssl", *(str(argument) for argument in arguments)], check=True, capture_output=True)
