"""The files of TLS: certificate, key, authorities and what is refused, to contexts of ssl, again whenever they change.

Rules: TLS 1.2 and newer.  Files that cannot be used are one clear error: at the start it ends the node, later it is logged and the
context that was in use stays.  So it does while new ones are not valid and it is, or would shut the node out of its ensemble,
or lack their signers; but what is added to the list of refused certificates counts meanwhile.  What else is wrong with them the log
tells at the start, when it comes about, and once a day (certificate_faults.py).  A key's password stands in a file, since there is
nobody to ask."""

import codecs
import logging
import os
import re
import ssl
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import Self

from fastzk.config import ConfigError, TlsConfig
from fastzk.node.security.certificate_faults import Dated, Fault, lasting_faults, why_refused
from fastzk.node.security.certificates import from_pem, signer, subject_name
from fastzk.node.security.key_stores import is_store, pem_of_store
from fastzk.node.security.refused_certificates import Refused, read_refused
from fastzk.storage.shm import create_shared
from fastzk.text_files import password_bytes_of

PASSWORD_BYTES_MAX = 1024  # OpenSSL's

_VERIFY = {"none": ssl.CERT_NONE, "want": ssl.CERT_OPTIONAL, "need": ssl.CERT_REQUIRED}

# At the begin of a line, as it is meant, or right behind another block.  None begins within another one.
_BLOCK = re.compile(
    r"(?:^(?:[^\S\n]|\ufeff)*|(?<=-----))(-----BEGIN ([A-Z0-9 ]+)-----[^-]*(?:-(?!----BEGIN )[^-]*)*?-----END \2-----)",
    re.MULTILINE,
)

_BEGUN = re.compile(r"(?:^(?:[^\S\n]|\ufeff)*|(?<=-----))-----BEGIN ([A-Z0-9 ]+)-----", re.MULTILINE)

# The key is that of another certificate: of the same kind, or of another (RSA and EC).
_MISMATCHES = ("KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED")

_DAMAGED = "what stands between BEGIN and END is damaged"

_Mark = tuple[int, int, int] | None  # what tells one state of a file from another; None: it is not there

logger = logging.getLogger("fastzk.tls")


@dataclass(frozen=True, slots=True)
class Loaded:
    """What was made of the files at one time."""

    context: ssl.SSLContext
    chain: list[Dated]  # the node's own certificate, and those behind it
    authorities: list[Dated]
    faults: list[Fault]  # that no time mends
    refused: Refused
    shut_out: str = ""  # why other nodes with the same authorities would refuse this one
    is_believed: bool = True  # by clients that know the same authorities
    refusers: tuple[ssl.SSLContext, ...] = ()  # the contexts that look at `refused` when hands are shaken

    def refusing(self, refused: Refused) -> Self:
        """The same with another list, by which its contexts go from now on."""
        for context in self.refusers:
            context.sslobject_class = refused.session_class()
        return replace(self, refused=refused)

    def lacks_signers(self, before: Loaded) -> bool:
        """Whether clients would refuse it, since it was renewed without the certificates that stood behind it."""
        is_shorter = len(self.chain) < len(before.chain) and signer(self.chain[0].der) == signer(before.chain[0].der)
        return is_shorter and before.is_believed and not self.is_believed

    def is_valid(self, now: datetime) -> bool:
        """Whether clients accept the node's own certificate at a time."""
        return self.chain[0].is_valid(now)


class CertificateFiles:
    """The files, and what was made of them last.  Raises ConfigError when they cannot be used at the start.

    read: makes that of them.  tells: the log, of all that is wrong with them; else another process of the node does, and here only
    those faults are told that `read` has found."""

    def __init__(self, tls: TlsConfig, read: Callable[[TlsConfig], Loaded] | None = None, *, tells: bool = True) -> None:
        self._tls = tls
        self._read = read or load
        self._tells = tells
        paths = (tls.certificate, tls.key, tls.key_password, tls.authorities, tls.refused)
        self._paths = [path for path in paths if path is not None]
        self._seen = self._failed = self._marks()  # when they were read last, and when that has failed last
        self.used = self._read(tls)
        self._list_seen: _Mark = None  # when the list was last read without them
        self._next: Loaded | None = None  # newer, and not valid yet or any more
        self._told: list[Fault] = []
        # Until the next of the certificates expires, as of the last look(); 0 from its last day on.
        self.days_left = 0
        self.has_unused = False  # the files are others than those in use: a restart would meet them

    @property
    def context(self) -> ssl.SSLContext:
        """For new connections."""
        return self.used.context

    def look(self, now: datetime) -> None:
        """Reads the files anew if they have changed, and tells what is wrong with them, once a day."""
        unusable = self._read_changed()
        if self._next is not None and self._is_no_worse(self._next, now):
            self.used, self._next = self._next, None
            self._list_seen = None
            if self._tells:
                logger.info("the certificates have changed and are in use for new connections")
        self.has_unused = bool(unusable) or self._next is not None
        if self.has_unused and self._tls.refused is not None:
            unusable += self._read_list(self._tls.refused, unusable)
        chain, authorities = self.used.chain, self.used.authorities
        alive = [each for each in authorities if each.days_left(now) >= 0] or authorities
        self.days_left = max(0, min(each.days_left(now) for each in (*chain, *alive)))
        dated: list[Dated | Refused] = [*chain, *authorities, self.used.refused]
        aged = [fault for each in dated if (fault := each.fault(now))]
        self._tell([*([*aged, *unusable, *self._unused(now)] if self._tells else []), *self._shutting_out(), *self.used.faults])

    def _is_no_worse(self, new: Loaded, now: datetime) -> bool:
        """Than what is in use."""
        is_refused = (new.shut_out and not self.used.shut_out) or new.lacks_signers(self.used)
        return not self.used.is_valid(now) or (new.is_valid(now) and not is_refused)

    def _shutting_out(self) -> list[Fault]:
        """That the newest certificates are not in use for this reason."""
        if self._next is not None and self._next.lacks_signers(self.used):
            text = f"the certificates have changed, and those from before stay in use: {self._next.chain[0].where}"
            why = "behind the node's own must stand that of who has signed it, as before"
            return [Fault(logging.ERROR, f"{text}: {why}")] if self._tells else []
        if self._next is None or not self._next.shut_out or self.used.shut_out:
            return []
        text = f"the certificates have changed, and those from before stay in use between nodes: {self._next.chain[0].where}"
        return [Fault(logging.ERROR, f"{text}: other nodes would refuse this one: {self._next.shut_out}")]

    def _read_changed(self) -> list[Fault]:
        """Reads the files if they have changed, until that succeeds: it may be for want of descriptors that it does not."""
        marks = self._marks()
        if marks == self._seen:
            return []
        self._next = None
        try:
            self._next = self._read(self._tls)
        except ConfigError as error:
            fault = Fault(
                logging.ERROR, f"the certificates have changed and cannot be used, those from before stay in use: {error}"
            )
            if marks != self._failed:
                self._failed, self._told = marks, [each for each in self._told if each != fault]
            return [fault]
        self._seen = marks
        # Again with each change: who has tried to mend it must hear that he has not.
        self._told = [fault for fault in self._told if fault not in self._shutting_out()]
        return []

    def _read_list(self, path: Path, told: list[Fault]) -> list[Fault]:
        """Refuses whom the list has by now, beside files that are not in use.

        Whom it has no more stays refused: his authority may be one that only those files do without."""
        mark = _mark(path)
        if mark is not None and mark == self._list_seen:
            return []
        try:
            refused = read_refused(path).joined(self.used.refused)
        except ConfigError as error:
            is_told = any(fault.text.endswith(str(error)) for fault in told)
            return [] if is_told else [Fault(logging.ERROR, f"a change of the list does not count: {error}")]
        self._list_seen = mark
        if refused != self.used.refused:
            self.used = self.used.refusing(refused)
            if self._tells:
                logger.info("%s: whom it has now is refused, though the other new files are not in use", refused.where)
        return []

    def _unused(self, now: datetime) -> list[Fault]:
        """Why the newest certificates are not in use."""
        fault = self._next.chain[0].fault(now) if self._next is not None else None
        if fault is None:
            return []
        return [Fault(fault.level, f"the certificates have changed, and those from before stay in use: {fault.text}")]

    def _tell(self, faults: list[Fault]) -> None:
        """Logs what was not said before."""
        for fault in faults:
            if fault not in self._told:
                logger.log(fault.level, "%s", fault.text)
        self._told = faults

    def _marks(self) -> list[_Mark]:
        """What tells one state of the files from another."""
        return [_mark(path) for path in self._paths]


def load(tls: TlsConfig) -> Loaded:
    """Reads the files of a port for clients.  Raises ConfigError."""
    try:
        context = make_context(tls)
        chain, authorities, refused = read_certificates(tls)
        context.sslobject_class = refused.session_class()
        unbelieved = why_refused(context, b"".join(each.der for each in authorities)) if authorities else ""
        faults = lasting_faults(tls, chain[0], unbelieved)
        return Loaded(context, chain, authorities, list(faults), refused, is_believed=not unbelieved, refusers=(context,))
    except OSError as error:
        where = f"{tls.options}-cert {tls.certificate}, {tls.options}-key {tls.key}"
        raise ConfigError(f"{where}: {error.strerror or error}") from error


def read_certificates(tls: TlsConfig) -> tuple[list[Dated], list[Dated], Refused]:
    """The node's own with those behind it, the authorities, and what is refused all the same.  Raises ConfigError."""
    authorities = _certificates(tls, tls.authorities, is_authority=True) if tls.authorities is not None else []
    return _certificates(tls, tls.certificate, is_authority=False), authorities, read_refused(tls.refused)


def _certificates(tls: TlsConfig, path: Path, *, is_authority: bool) -> list[Dated]:
    """Those of a file, one at least.  Raises ConfigError."""
    where = f"{tls.options}-{'ca' if is_authority else 'cert'} {path}"
    blocks = read_pem(path, where, "CERTIFICATE", _password(tls))
    try:
        return [Dated.read(where, is_authority, from_pem(block)) for block in blocks]
    except ValueError as error:
        raise ConfigError(f"{where}: {_DAMAGED} ({error})") from error


def make_context(tls: TlsConfig, *, is_server: bool = True) -> ssl.SSLContext:
    """A server's context, or that of a client whose owner looks at the other side's name himself.  Raises ConfigError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if is_server else ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.options |= ssl.OP_NO_RENEGOTIATION | ssl.OP_CIPHER_SERVER_PREFERENCE
    context.verify_mode = _VERIFY[tls.client_auth]
    # Who stands in --tls-ca is believed, an authority between as well, as with Java's trust stores.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    certificate, key, password = f"{tls.options}-cert {tls.certificate}", f"{tls.options}-key {tls.key}", _password(tls)
    chain = read_pem(tls.certificate, certificate, "CERTIFICATE", password)
    try:
        with held("\n".join([*chain, *_key(tls, key, password)])) as path:
            context.load_cert_chain(path, password=password)
    except ssl.SSLError as error:
        if error.reason in _MISMATCHES:
            hint = f"the first one of {certificate} is {_whose(chain[0])}; the server's own must come first, then who signed it"
            raise ConfigError(f"{key}: is the key of another certificate ({hint})") from error
        if tls.key_password is not None and not error.reason:
            where = f"{tls.options}-key-password-file {tls.key_password}"
            raise ConfigError(f"{where}: is not the password of {key}, or the key is damaged") from error
        raise ConfigError(f"{certificate}, {key}: {error.reason or _DAMAGED}") from error
    if tls.authorities is not None:
        authorities = f"{tls.options}-ca {tls.authorities}"
        try:
            with held("\n".join(read_pem(tls.authorities, authorities, "CERTIFICATE", password))) as path:
                context.load_verify_locations(path)
        except ssl.SSLError as error:
            raise ConfigError(f"{authorities}: {error.reason or _DAMAGED}") from error
    return context


def _whose(block: str) -> str:
    """Of a certificate in PEM, whether or not it can be read."""
    try:
        return f"that of {subject_name(from_pem(block))}"
    except ValueError:
        return "damaged"


def _key(tls: TlsConfig, where: str, password: bytes) -> list[str]:
    """The node's key as PEM.  Raises ConfigError, also when it has a password that no file says."""
    blocks = read_pem(tls.key, where, "PRIVATE KEY", password)
    if tls.key_password is None and any("ENCRYPTED" in block for block in blocks):
        how = f"{tls.options}-key-password-file FILE says it, or `openssl pkey -in {tls.key}` takes it off"
        raise ConfigError(f"{where}: the key has a password: {how}")
    return blocks


def _password(tls: TlsConfig) -> bytes:
    """What the file of a key's password says; empty without a file.  Raises ConfigError."""
    if tls.key_password is None:
        return b""
    where = f"{tls.options}-key-password-file {tls.key_password}"
    try:
        password = password_bytes_of(tls.key_password.read_bytes(), where)
    except OSError as error:
        raise ConfigError(f"{where}: {error.strerror or error}") from error
    if not 0 < len(password) <= PASSWORD_BYTES_MAX:
        raise ConfigError(f"{where}: a password has 1 to {PASSWORD_BYTES_MAX} bytes, and there are {len(password)}")
    return password


def read_pem(path: Path, where: str, kind: str, password: bytes = b"") -> list[str]:
    """The blocks of a PEM file that are of a kind, whatever stands around them; or what PKCS #12 has for them.

    where: what errors call it.  Raises ConfigError.

    OpenSSL wants each at the begin of a line, which it is not when two files were joined of which the first had no line end."""
    try:
        data = path.read_bytes()
    except OSError as error:
        raise ConfigError(f"{where}: {error.strerror or error}") from error
    if is_store(data):
        data = pem_of_store(data, password, where).encode()
    elif data[:1] == b"\x30":  # a SEQUENCE, which no text begins with but one that begins with a zero
        command = f"openssl {'x509' if kind == 'CERTIFICATE' else 'pkey'} -inform der -in {path}"
        raise ConfigError(f"{where}: is DER, and PEM or PKCS #12 is needed: `{command}`")
    # What stands between the blocks is for people, and of any encoding.
    text = data.decode("utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8", "replace")
    blocks = {re.sub(r"(?<!\s)\s*[\r\n]\s*", "\n", block): name for block, name in _BLOCK.findall(text)}
    if _is_cut_short(_BLOCK.sub("\n", text), kind):
        raise ConfigError(f"{where}: is cut short: a {kind.lower()} in it has a BEGIN and no END; copy it again")
    wanted = [block for block, name in blocks.items() if name.endswith(kind)]
    if not wanted:
        others = " and ".join(dict.fromkeys(name.lower() for name in blocks.values()))
        raise ConfigError(f"{where}: there is no {kind.lower()} in it, {f'only {others}' if others else 'nor anything of PEM'}")
    # An older format of keys has headers, and an empty line behind them.
    return [re.sub(r"(\nDEK-Info: .*)", r"\1\n", block) for block in wanted]


def _is_cut_short(between: str, kind: str) -> bool:
    """Whether a block of this kind begins in what stands between the whole ones; its first line may lack its end, too."""
    last = between.rpartition("\n")[2].lstrip(" \t\ufeff")
    is_line_cut = last.startswith("-----B") and f"-----BEGIN {kind}-----".startswith(last)
    return is_line_cut or any(name.endswith(kind) for name in _BEGUN.findall(between))


@contextmanager
def held(text: str) -> Iterator[str]:
    """The path of a file that is in memory only, since ssl takes keys from files alone."""
    descriptor = create_shared("fastzk-tls", 0)
    try:
        os.write(descriptor, text.encode())
        yield f"/proc/self/fd/{descriptor}"
    finally:
        os.close(descriptor)


def _mark(path: Path) -> _Mark:
    try:
        found = path.stat()
    except OSError:
        return None
    return found.st_ctime_ns, found.st_size, found.st_ino  # ctime: other rights are a change, too
