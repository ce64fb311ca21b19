"""Which nodes may speak over connections inside TLS, and for how long; node/security/peer_certificates.py knows of certificates.

A connection lasts as long as the certificates and lists that it was made with.  When these have changed whoever has called makes
another one first, and ends this one then, so that nothing is lost; one that is not replaced within RENEW_S is cut off."""

from typing import Protocol
lazy from ssl import SSLContext

# From asking for another connection to the end of the one that is there.
RENEW_S = 5.0
AGAIN_S = 1.0  # between two tries
# How often certificates that are in use are looked at.
LOOK_S = 0.5
# So much may be encrypted with one key: a third of what AES-GCM is sure for (RFC 8446, 5.5).
SENT_BYTES_MAX = 128 << 30


class Credentials(Protocol):
    """What a node shows to others, and whom it believes, as its files were at one time."""

    @property
    def caller(self) -> SSLContext:
        """For connections that it makes."""

    @property
    def called(self) -> SSLContext:
        """For those that others make."""

    @property
    def believed(self) -> object:
        """The authorities, and what is refused all the same: the same for the same."""

    @property
    def is_called_back(self) -> bool:
        """Whether the node's own certificate is refused all the same."""

    def why_over(self, certificate: bytes, wall_s: float) -> str:
        """Why a certificate that was good is so no more; "" when it still is."""

    def why_not(self, certificate: bytes, node_id: int, host: str) -> str:
        """Why the owner of a certificate is not this node, which the members know at a host; "" when it is.

        host: "" for a node that we do not know."""


class PeerTls(Protocol):
    """What the links of a node have of TLS."""

    @property
    def is_needed(self) -> bool:
        """Else nodes that speak without it are heard, too, and spoken to."""

    @property
    def credentials(self) -> Credentials:
        """The newest."""
