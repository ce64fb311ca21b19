"""Text that people write and save, as their editors leave it: lists of users, credentials, members, commands, exports.

    byte-order marks, CRLF, white space at both ends of a line      dropped
    empty lines, and those that begin with #                        skipped
    UTF-16 and UTF-32 with their mark                               taken
    all else that is not UTF-8                                      refused, by file and line

Rule: no other file decodes such a text, so that none of them is picky where another is not."""

import codecs
import re
from collections.abc import Iterator
from itertools import chain
from typing import BinaryIO, NamedTuple

from fastzk.config import ConfigError

# The longer one first: it begins with the shorter.
_WIDE = {codecs.BOM_UTF32_LE: "UTF-32", codecs.BOM_UTF32_BE: "UTF-32", codecs.BOM_UTF16_LE: "UTF-16", codecs.BOM_UTF16_BE: "UTF-16"}
# White space, and the mark, which may stand between: a regular expression would take forty times as long.
_SPACES = (*range(9, 14), *range(28, 33), 0x85, 0xA0, 0x1680, *range(0x2000, 0x200B), 0x2028, 0x2029, 0x202F, 0x205F, 0x3000)
_BLANK = "".join(map(chr, (*_SPACES, 0xFEFF)))


class Line(NamedTuple):
    """One that says something."""

    number: int  # from 1, as editors count
    text: str


def lines_of(file: BinaryIO, where: str) -> Iterator[Line]:
    """The lines that say something, each as soon as it is there.  where: what errors call the file.  Raises ConfigError."""
    for number, text in enumerate(_decoded(file, where), 1):
        if text and not text.startswith("#"):
            yield Line(number, text)


def text_of(file: BinaryIO, where: str) -> str:
    """The same as one text, in which each line has kept its number.  Raises ConfigError."""
    return "\n".join("" if text.startswith("#") else text for text in _decoded(file, where))


def password_bytes_of(data: bytes, where: str) -> bytes:
    """All of a file but its mark and the end of its line: a password may have anything.  Raises ConfigError."""
    name = _wide_name(data)
    plain = _wide_text(data, name, where).encode() if name else data.removeprefix(codecs.BOM_UTF8)
    return plain.rstrip(b"\r\n")


def password_of(data: bytes, where: str) -> str:
    """The same for who needs a text.  Raises ConfigError."""
    try:
        return password_bytes_of(data, where).decode()
    except UnicodeDecodeError:
        raise ConfigError(f"{where}: the password in it is not UTF-8; save it as UTF-8") from None


def _wide_name(data: bytes) -> str:
    """Of the encoding whose mark it begins with, unless that is UTF-8; else empty."""
    return next((name for mark, name in _WIDE.items() if data.startswith(mark)), "")


def _wide_text(data: bytes, name: str, where: str) -> str:
    try:
        return data.decode(name)
    except UnicodeDecodeError:  # which would show the bytes, of a secret perhaps
        raise ConfigError(f"{where}: begins as {name} does, but is none; save it as UTF-8") from None


def _decoded(file: BinaryIO, where: str) -> Iterator[str]:
    first = file.readline()
    if name := _wide_name(first):
        text = _wide_text(first + file.read(), name, where)
        yield from (line.strip(_BLANK) for line in re.split("\r\n?|\n", text))
        return
    number = 0
    for part in chain([first], file):
        for line in part.rstrip(b"\r\n").split(b"\r"):
            number += 1
            if b"\0" in line:
                raise ConfigError(f"{where}, line {number}: is UTF-16 without its mark, or no text at all; save it as UTF-8")
            try:
                yield line.decode().strip(_BLANK)
            except UnicodeDecodeError as error:
                raise ConfigError(
                    f"{where}, line {number}: is not UTF-8 (byte {line[error.start]:#x}); save it as UTF-8"
                ) from error
