"""What a client is told of TLS: whom it believes, and who it is; and what went wrong, in words.

Rules: files are PEM or PKCS #12, and are read anew for each connection, so new ones need no restart; while they cannot be
used, what was read before is.  Only a client with TLS imports this."""

import logging
import ssl
from pathlib import Path

from fastzk.client.server_connection import NO_TLS
from fastzk.config import ConfigError
from fastzk.errors import ConfigurationError
from fastzk.node.security.tls_context import held, read_pem
lazy from fastzk.node.security.refused_certificates import read_refused

# What a server says of this client's certificate, as OpenSSL's reasons end.
_ALERTS = {
    "CERTIFICATE_REQUIRED": "wants a certificate of this client, which has none",
    "HANDSHAKE_FAILURE": "refuses this client, perhaps since it has no certificate",
    "UNKNOWN_CA": "does not know who has signed this client's certificate",
    "CERTIFICATE_EXPIRED": "refuses this client's certificate: it has expired",
    "CERTIFICATE_REVOKED": "refuses this client's certificate: it was revoked",
    "BAD_CERTIFICATE": "refuses this client's certificate",
    "CERTIFICATE_UNKNOWN": "refuses this client's certificate",
    "UNSUPPORTED_CERTIFICATE": "refuses this client's certificate: it is not one for clients",
}
# A server has closed, as one that is restarted does: without a word, or in order.
_ENDED = (ssl.SSLEOFError, ssl.SSLZeroReturnError)
# What OpenSSL's check of a certificate finds when nobody known has signed it.
_UNKNOWN_SIGNER = (2, 18, 19, 20, 21)

_log = logging.getLogger("fastzk.client")


class Tls:
    """The files and the password, and what was made of them."""

    def __init__(
        self,
        ca: str | None = None,
        certfile: str | None = None,
        keyfile: str | None = None,
        keyfile_password: str | None = None,
        verify_certs: bool = True,
        crl: str | None = None,
    ) -> None:
        """ca: the authorities that servers are believed by; None: those of this system.  keyfile: None: the key is in certfile.
        verify_certs: False: whoever answers is believed.  crl: certificates that are refused all the same.

        Raises ConfigurationError."""
        self.ca = ca
        self.certfile = certfile
        self._keyfile = keyfile
        self._password = keyfile_password
        self._verifies = verify_certs
        self._crl = crl
        if certfile is None and keyfile is not None:
            raise ConfigurationError(f"keyfile {keyfile}: there is no certfile for it")
        self._context = self._read()
        self._told = ""  # last, of files that cannot be used

    def context(self) -> ssl.SSLContext:
        """For a new connection."""
        try:
            self._context = self._read()
            self._told = ""
        except ConfigurationError as error:
            if str(error) != self._told:
                self._told = str(error)
                _log.warning("%s; what was read before stays in use", error)
        return self._context

    def _read(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        # Each of ca is believed by itself, an authority in between as well, as nodes do.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        if not self._verifies:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        if self.ca is None:
            context.load_default_certs()
        else:
            where = f"ca {self.ca}"
            try:
                context.load_verify_locations(cadata="\n".join(read_pem(Path(self.ca), where, "CERTIFICATE")))
            except ConfigError as error:
                raise ConfigurationError(str(error)) from error
            except ssl.SSLError as error:
                raise ConfigurationError(f"{where}: a certificate in it is damaged") from error
        if self.certfile is not None:
            self._show(context, self.certfile)
        if self._crl is not None:
            self._refuse(context, Path(self._crl))
        return context

    def _refuse(self, context: ssl.SSLContext, path: Path) -> None:
        """Has the context refuse those of a file.  Raises ConfigurationError."""
        try:
            refused = read_refused(path)
        except ConfigError as error:
            raise ConfigurationError(str(error)) from error
        context.sslsocket_class = refused.session_class(ssl.SSLSocket)
        context.sslobject_class = refused.session_class()

    def _show(self, context: ssl.SSLContext, certfile: str) -> None:
        """Has the context show a certificate.  Raises ConfigurationError."""
        asked: list[str] = []

        def password() -> str:  # else OpenSSL would ask for it at the terminal
            asked.append(self._password or "")
            return asked[0]

        where = f"certfile {certfile}" + (f", keyfile {self._keyfile}" if self._keyfile else "")
        try:
            try:
                context.load_cert_chain(certfile, self._keyfile, password)
            except ssl.SSLError:  # OpenSSL knows PEM only, and only as it saves it itself
                with held(self._as_pem(certfile)) as path:
                    context.load_cert_chain(path, password=password)
        except ConfigError as error:
            raise ConfigurationError(str(error)) from error
        except ssl.SSLError as error:
            if asked:
                what = "that is not the password of the key" if asked[0] else "the key has a password: keyfile_password"
            elif error.reason and "MISMATCH" in error.reason:
                what = "the key is that of another certificate"
            else:
                what = "what stands between BEGIN and END is damaged"
            raise ConfigurationError(f"{where}: {what}") from error
        except OSError as error:
            raise ConfigurationError(f"{where}: {error.strerror}") from error

    def _as_pem(self, certfile: str) -> str:
        """The certificates and the key.  Raises ConfigError."""
        password = (self._password or "").encode()
        keyfile, option = (self._keyfile, "keyfile") if self._keyfile else (certfile, "certfile")
        chain = read_pem(Path(certfile), f"certfile {certfile}", "CERTIFICATE", password)
        return "\n".join([*chain, *read_pem(Path(keyfile), f"{option} {keyfile}", "PRIVATE KEY", password)])

    def explain(self, error: Exception) -> str:
        """What went wrong with a server, as behind its name."""
        if isinstance(error, ssl.SSLCertVerificationError):
            if error.verify_code in _UNKNOWN_SIGNER:
                return f"has a certificate that nobody in {self.ca or 'the list of this system'} has signed"
            return f"has a certificate that is refused: {error.verify_message.rstrip('.')}"
        if _has_ended(error):
            return "ended the connection instead of speaking TLS"
        if isinstance(error, ssl.SSLError):
            reason = getattr(error, "reason", None) or str(error)  # one that OpenSSL gave no code for has none
            said = next((text for name, text in _ALERTS.items() if reason.endswith(f"ALERT_{name}")), None)
            return said or f"{NO_TLS} ({reason.lower().replace('_', ' ')})"
        return getattr(error, "strerror", None) or str(error)

    @staticmethod
    def is_refused(error: Exception) -> bool:
        """Whether time will not mend it: one side does not believe the other, or does not speak TLS."""
        return isinstance(error, ssl.SSLError) and not _has_ended(error)


def _has_ended(error: Exception) -> bool:
    # After a broken pipe newer Pythons give the end that follows as a plain SSLError.
    return isinstance(error, _ENDED) or getattr(error, "reason", None) == "UNEXPECTED_EOF_WHILE_READING"
