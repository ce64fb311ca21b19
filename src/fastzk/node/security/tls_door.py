"""Who may come in at --zk-tls, and who that is: what a worker's loop asks once hands are shaken (node/worker/tls_clients.pyx).

The name in a client's certificate is an identity of scheme x509, written as ZooKeeper writes it (certificates.py).

Rule: each worker has its own; certificates that change on disk are read anew within a second, for new connections, and what cannot
be read leaves the old in use."""

import logging
import ssl
from dataclasses import replace
from datetime import UTC, datetime

from fastzk.config import TlsConfig
from fastzk.data import Id
from fastzk.node.security.certificates import subject_name
from fastzk.node.security.refusal_log import RefusalLog
from fastzk.node.security.refused_certificates import noting_class
from fastzk.node.security.tls_context import CertificateFiles, Loaded, load
from fastzk.wire.jute import IDS

logger = logging.getLogger("fastzk.gate")


class TlsDoor:
    """One worker's.  Raises ConfigError when the certificates cannot be used."""

    def __init__(self, tls: TlsConfig, *, tells: bool) -> None:
        """tells: whether the log hears from this one what is wrong with the certificates."""
        self._files = CertificateFiles(tls, _read, tells=tells)
        self.refusals = RefusalLog(logger)

    @property
    def context(self) -> ssl.SSLContext:
        """For new connections."""
        return self._files.context

    @property
    def days_left(self) -> int:
        """Until the next certificate expires, as of the last look()."""
        return self._files.days_left

    @property
    def has_unused(self) -> bool:
        """Whether the files have changed to what is not used."""
        return self._files.has_unused

    def let_in(self, certificate: bytes | None) -> bytes | None:
        """Who has shown this, as a vector of Id; None: it is refused.  Raises ValueError for a name that makes no sense."""
        if self.is_refused(certificate):
            return None
        return IDS.encode([Id("x509", subject_name(certificate))] if certificate else [])

    def is_refused(self, certificate: bytes | None) -> bool:
        """Whether whoever shows this is not let in, or any longer."""
        return certificate is not None and self._files.used.refused.has(certificate)

    def look(self) -> bool:
        """Once a second.  True when there are other files than before."""
        self.refusals.on_second()
        used = self._files.used
        self._files.look(datetime.now(UTC))
        return self._files.used is not used

    def refusal(self, certificate: bytes) -> Exception:
        """Why let_in() has refused it, though the list may be another one by now."""
        return self._files.used.refused.refusal(certificate)


def _read(tls: TlsConfig) -> Loaded:
    loaded = load(tls)
    # Whoever is refused is told so by let_in(): a handshake that has ended well has no word for it.
    loaded.context.sslobject_class = noting_class()
    return replace(loaded, refusers=())
