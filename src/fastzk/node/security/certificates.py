"""What a certificate says: its subject, when it is valid, for which hosts and what for; and which ones a list calls back.

    Certificate ::= SEQUENCE { tbs SEQUENCE { [0] version, serial, algorithm, issuer, validity, subject Name, ... }, ... }
    Name ::= SEQUENCE OF SET OF SEQUENCE { type OBJECT IDENTIFIER, value ANY }            DER: tag, size, content
    CertificateList ::= SEQUENCE { tbs SEQUENCE { version?, algorithm, issuer Name, this update, next update?,
                                                  SEQUENCE OF SEQUENCE { serial, ... }?, ... }, ... }

The subject is what ACLs of scheme x509 name, so it is written as ZooKeeper's X509AuthenticationProvider does.  That is Java's
X500Principal.getName(): RFC 2253 with what Java does beyond it: the last part first, nine keywords, any other type as its number
with the value's DER in hex, and the characters of ESCAPED escaped wherever they stand.
Rule: OpenSSL has read the certificate before it comes here; still, bytes of no form raise ValueError."""

import base64
import ipaddress
from collections.abc import Iterator
from datetime import UTC, datetime

KEYWORDS = {
    "2.5.4.3": "CN",
    "2.5.4.6": "C",
    "2.5.4.7": "L",
    "2.5.4.8": "ST",
    "2.5.4.9": "STREET",
    "2.5.4.10": "O",
    "2.5.4.11": "OU",
    "0.9.2342.19200300.100.1.1": "UID",
    "0.9.2342.19200300.100.1.25": "DC",
}
ESCAPED = ',=+<>#;"\\'

_INTEGER, _SEQUENCE, _SET, _OID, _VERSION, _EXTENSIONS = 0x02, 0x30, 0x31, 0x06, 0xA0, 0xA3
_TIMES = {0x17: "%y%m%d%H%M%SZ", 0x18: "%Y%m%d%H%M%SZ"}  # UTCTime, GeneralizedTime
_HOST_NAMES = "2.5.29.17"  # subjectAltName
_SIGNING_KEY = "2.5.29.35"  # authorityKeyIdentifier
_PURPOSES = "2.5.29.37"  # extKeyUsage
_SERVER_PURPOSES = ("1.3.6.1.5.5.7.3.1", "2.5.29.37.0")  # serverAuth, anyExtendedKeyUsage
_DNS_NAME, _ADDRESS = 0x82, 0x87
# Tags of strings, and how they are encoded.
_CHARSETS = {
    0x0C: "utf-8",
    0x13: "ascii",  # PrintableString
    0x14: "latin-1",  # T61String
    0x16: "ascii",  # IA5String
    0x1B: "ascii",  # GeneralString
    0x1C: "utf-32-be",  # UniversalString
    0x1E: "utf-16-be",  # BMPString
}


def from_pem(block: str) -> bytes:
    """The DER in a block, without what OpenSSL keeps behind a TRUSTED CERTIFICATE.  Raises ValueError."""
    found = next(_items(base64.b64decode("".join(block.splitlines()[1:-1]))), None)
    if found is None:
        raise ValueError("nothing stands between BEGIN and END")
    return found[2]


def subject_name(certificate: bytes) -> str:
    """The subject of a certificate in DER.  Raises ValueError when the bytes are none."""
    parts = ["+".join(map(_attribute, _items(part))) for part in _sets(_fields(certificate)[1][1])]
    return ",".join(reversed(parts))


def validity(certificate: bytes) -> tuple[datetime, datetime]:
    """From when until when a certificate in DER is valid.  Raises ValueError."""
    begin, end = (_time(tag, text) for tag, text, _ in _items(_fields(certificate)[0][1]))
    return begin, end


def host_names(certificate: bytes) -> list[str]:
    """The names and addresses that a certificate in DER is for.  Raises ValueError."""
    return [
        name.decode("latin-1") if kind == _DNS_NAME else str(ipaddress.ip_address(name))
        for kind, name, _ in _items(_extension(certificate, _HOST_NAMES))
        if kind in (_DNS_NAME, _ADDRESS)
    ]


def is_for_servers(certificate: bytes) -> bool:
    """Whether a certificate in DER may be a server's: one that does not say what it is for may.  Raises ValueError."""
    purposes = [_number(content) for _, content, _ in _items(_extension(certificate, _PURPOSES))]
    return not purposes or any(purpose in _SERVER_PURPOSES for purpose in purposes)


def issuer_and_serial(certificate: bytes) -> tuple[bytes, int]:
    """Who has signed a certificate in DER, as a list of its authority names it, and its number.  Raises ValueError."""
    fields = _all_fields(certificate)
    return fields[2][2], int.from_bytes(fields[0][1], "big")


def signer(certificate: bytes) -> tuple[bytes, bytes]:
    """Who has signed a certificate in DER, and with which key, if it says so.  Raises ValueError."""
    return issuer_and_serial(certificate)[0], _extension(certificate, _SIGNING_KEY)


def called_back(revocations: bytes) -> tuple[bytes, list[int], datetime | None]:
    """An authority, the numbers of certificates that its list in DER calls back, and until when that is the newest.

    Raises ValueError."""
    fields = [*_items(_content(_content(revocations, _SEQUENCE), _SEQUENCE))]
    if fields and fields[0][0] == _INTEGER:
        del fields[0]
    if len(fields) < 3 or fields[1][0] != _SEQUENCE:
        raise ValueError("a list without an issuer")
    times = [_time(tag, text) for tag, text, _ in fields[2:4] if tag in _TIMES]
    entries = next((content for tag, content, _ in fields[3:] if tag == _SEQUENCE), b"")
    serials = [int.from_bytes(_content(entry, _INTEGER), "big") for _, entry, _ in _items(entries)]
    return fields[1][2], serials, times[1] if len(times) > 1 else None


def _extension(certificate: bytes, number: str) -> bytes:
    """What stands in the sequence that an extension holds; empty without it."""
    for tag, content, _ in _fields(certificate)[2:]:
        for _, extension, _ in _items(_content(content, _SEQUENCE)) if tag == _EXTENSIONS else ():
            (_, type_content, _), *_, (_, value, _) = _items(extension)
            if _number(type_content) == number:
                return _content(value, _SEQUENCE)
    return b""


def _all_fields(certificate: bytes) -> list[tuple[int, bytes, bytes]]:
    """From its serial number on."""
    fields = [*_items(_content(_content(certificate, _SEQUENCE), _SEQUENCE))]
    fields = fields[1:] if fields and fields[0][0] == _VERSION else fields
    if len(fields) < 5 or fields[4][0] != _SEQUENCE:
        raise ValueError("a certificate without a subject")
    return fields


def _time(tag: int, text: bytes) -> datetime:
    return datetime.strptime(text.decode(), _TIMES[tag]).replace(tzinfo=UTC)


def _fields(certificate: bytes) -> list[tuple[int, bytes, bytes]]:
    """Its validity, its subject, and all that comes behind them."""
    return _all_fields(certificate)[3:]


def _sets(name: bytes) -> Iterator[bytes]:
    for tag, content, _ in _items(name):
        if tag != _SET:
            raise ValueError("a name with a part that is no set")
        yield content


def _attribute(item: tuple[int, bytes, bytes]) -> str:
    """One type and value, as `CN=somebody`."""
    if item[0] != _SEQUENCE:
        raise ValueError("a part of a name that is no sequence")
    (type_tag, type_content, _), (tag, content, whole) = _items(item[1])
    if type_tag != _OID:
        raise ValueError("a part of a name without a type")
    number = _number(type_content)
    keyword = KEYWORDS.get(number)
    if keyword is None or tag not in _CHARSETS:
        return f"{keyword or number}=#{whole.hex()}"
    return f"{keyword}={_escaped(content.decode(_CHARSETS[tag], 'replace'))}"


def _escaped(value: str) -> str:
    text = "".join("\\" + each if each in ESCAPED else "\\00" if each == "\0" else each for each in value)
    inner = text.strip(" \r")
    lead = len(text) - len(text.lstrip(" \r")) if inner else len(text)
    before, after = text[:lead], text[lead + len(inner) :]
    return "".join("\\" + each for each in before) + inner + "".join("\\" + each for each in after)


def _number(content: bytes) -> str:
    """An object identifier with dots."""
    numbers, value = [], 0
    for byte in content:
        value = value << 7 | byte & 0x7F
        if not byte & 0x80:
            numbers.append(value)
            value = 0
    if not numbers:
        raise ValueError("an empty object identifier")
    first = min(numbers[0] // 40, 2)
    return ".".join(map(str, [first, numbers[0] - 40 * first, *numbers[1:]]))


def _content(data: bytes, expected: int) -> bytes:
    tag, content, _ = next(_items(data), (0, b"", b""))
    if tag != expected:
        raise ValueError(f"DER of tag {tag:#x} where {expected:#x} belongs")
    return content


def _items(data: bytes) -> Iterator[tuple[int, bytes, bytes]]:
    """(tag, content, the whole) of what stands one after the other."""
    at = 0
    while at < len(data):
        if at + 2 > len(data):
            raise ValueError("DER is cut short")
        size, begin = data[at + 1], at + 2
        if size & 0x80:
            begin += size & 0x7F
            size = int.from_bytes(data[at + 2 : begin], "big")
        end = begin + size
        if end > len(data):
            raise ValueError("DER is cut short")
        yield data[at], data[begin:end], data[at:end]
        at = end
