"""Who may speak as which node: what nodes show each other inside TLS, and how it is judged.

A node's certificate is signed by an authority of --tls-ca, may be a server's, and names
    the host that the members have for the node, as a name, an address or *.DOMAIN
    or the node's number, as the name node-N.fastzk: that holds wherever the node moves.
Of a node that is no member as far as this one knows it names what it likes, but no other number: that node must know the ensemble's
history besides (transport/peer_links.py).  So one that was away hears from those who came meanwhile.

Rule: a thread reads the files, since the engine waits for no disk."""

import ipaddress
import logging
import re
import ssl
import threading
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import lru_cache
from typing import NamedTuple, Self

from fastzk.config import NodeConfig, TlsConfig
from fastzk.node.security.certificate_faults import Fault, key_faults, why_no_tls
from fastzk.node.security.certificates import host_names, is_for_servers, subject_name, validity
from fastzk.node.security.refused_certificates import WHY_REFUSED, Refused
from fastzk.node.security.tls_context import CertificateFiles, Loaded, make_context, read_certificates

RELOAD_S = 1.0
_NUMBER = re.compile(r"node-([0-9]{1,3})\.fastzk", re.IGNORECASE)

logger = logging.getLogger("fastzk.links")


class Shown(NamedTuple):
    """What counts of a certificate."""

    subject: str
    names: tuple[str, ...]
    is_for_servers: bool
    end_s: float

    def __str__(self) -> str:
        return f"the certificate of {self.subject}, which is for {', '.join(self.names) or 'no host'}"


@lru_cache(256)  # some are looked at twice a second
def read_shown(certificate: bytes) -> Shown:
    """Raises ValueError when it makes no sense."""
    names = tuple(host_names(certificate))
    return Shown(subject_name(certificate), names, is_for_servers(certificate), validity(certificate)[1].timestamp())


def names_host(names: Sequence[str], host: str) -> bool:
    """Whether one of a certificate's names is that of a host, or stands for its whole domain."""
    host, folded = _folded(host), [_folded(name) for name in names]
    label, _, domain = host.partition(".")
    return host in folded or (bool(label and domain) and not _is_address(host) and f"*.{domain}" in folded)


def _folded(host: str) -> str:
    """The same for all ways to write one."""
    if _is_address(host):
        return str(ipaddress.ip_address(host))
    return host.lower().removesuffix(".")


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def why_not(certificate: bytes, node_id: int, host: str) -> str:
    """Why the owner of a certificate is not this node; "" when it is.  host: where the members have it, "" when it is none."""
    try:
        shown = read_shown(certificate)
    except ValueError as error:
        return f"its certificate makes no sense: {error}"
    if not shown.is_for_servers:
        return f"it shows {shown}: a client's, and no node's"
    numbers = [int(found[1]) for name in shown.names if (found := _NUMBER.fullmatch(name))]
    if node_id in numbers or (names_host(shown.names, host) if host else shown.names and not numbers):
        return ""
    return f"node {node_id} is {f'at {host}' if host else 'no member'}, and it shows {shown}"


@dataclass(frozen=True, slots=True)
class PeerCredentials(Loaded):
    """What a node shows to others, and whom it believes, as its files were at one time."""

    caller: ssl.SSLContext = field(kw_only=True)  # for connections that it makes
    is_called_back: bool = field(kw_only=True)

    @property
    def called(self) -> ssl.SSLContext:
        """For those that others make."""
        return self.context

    @property
    def believed(self) -> object:
        """The authorities, and what is refused all the same."""
        return frozenset(each.der for each in self.authorities), self.refused

    def refusing(self, refused: Refused) -> Self:
        """As Loaded's."""
        return replace(Loaded.refusing(self, refused), is_called_back=refused.has(self.chain[0].der))

    def why_over(self, certificate: bytes, wall_s: float) -> str:
        """Why a certificate that was good is so no more; "" when it still is."""
        try:
            if self.refused.has(certificate):
                return WHY_REFUSED
            shown = read_shown(certificate)
        except ValueError as error:
            return f"its certificate makes no sense: {error}"
        return f"{shown}, has expired" if wall_s >= shown.end_s else ""

    def why_not(self, certificate: bytes, node_id: int, host: str) -> str:
        """As the function of this name."""
        return why_not(certificate, node_id, host)


class PeerCertificates:
    """The files of one node, followed.  Raises ConfigError when they cannot be used at the start."""

    def __init__(self, config: NodeConfig) -> None:
        assert config.peer_tls is not None, "there is TLS between nodes"
        self.is_needed = config.is_peer_tls_needed
        self._node_id = config.node_id
        # Where clients come inside TLS by the same files the workers tell of them.
        self._tells = config.tls is None or config.tls.options != config.peer_tls.options
        self._files = CertificateFiles(config.peer_tls, self._read, tells=self._tells)

    @property
    def credentials(self) -> PeerCredentials:
        """The newest."""
        found = self._files.used
        assert isinstance(found, PeerCredentials), "as _read gives them"
        return found

    @property
    def days_left(self) -> int:
        """Until the next certificate expires."""
        return self._files.days_left

    @property
    def has_unused(self) -> bool:
        """Whether the files have changed to what is not used."""
        return self._files.has_unused

    def follow(self) -> None:
        """From now on a thread looks after the files."""
        self._files.look(datetime.now(UTC))
        threading.Thread(target=self._run, name="certificates", daemon=True).start()

    def _run(self) -> None:
        pause = threading.Event()
        while not pause.wait(RELOAD_S):
            self._files.look(datetime.now(UTC))

    def _read(self, tls: TlsConfig) -> PeerCredentials:
        """Raises ConfigError."""
        called, caller = make_context(tls), make_context(tls, is_server=False)
        called.num_tickets = 0  # who comes again shows a certificate again
        chain, authorities, refused = read_certificates(tls)
        both = called, caller
        for context in both:
            context.minimum_version = ssl.TLSVersion.TLSv1_3
            context.sslobject_class = refused.session_class()
        faults = key_faults(tls) if self._tells else []
        if why := why_no_tls(caller, called, is_mutual=True) or why_not(chain[0].der, self._node_id, tls.address.host):
            level, what = (logging.ERROR, "will") if self.is_needed else (logging.WARNING, "would, if they demanded TLS,")
            faults.append(Fault(level, f"{chain[0].where}: other nodes {what} refuse this one: {why}"))
        is_called_back = why.startswith(WHY_REFUSED)
        shut_out = "" if is_called_back else why  # a list counts, whomever it has
        return PeerCredentials(
            called, chain, authorities, faults, refused, shut_out, refusers=both, caller=caller, is_called_back=is_called_back
        )
