"""Goal: a text means the same however its editor has saved it; what cannot be read is named by file and line.

Method: one text in each of the forms that editors, shells and spreadsheets give it."""

import codecs
import io

import pytest

from fastzk.config import ConfigError
from fastzk.text_files import lines_of, password_bytes_of, text_of

TEXT = "# people\nZoë:secret\n\n  # staff\nbob:pa ss\n"
LINES = [(2, "Zoë:secret"), (5, "bob:pa ss")]


@pytest.mark.parametrize(
    "data",
    [
        TEXT.encode(),
        codecs.BOM_UTF8 + TEXT.encode(),
        TEXT.replace("\n", "\r\n").encode(),
        TEXT.replace("\n", "\r").encode(),
        TEXT.replace("\n", " \t\n").encode(),
        TEXT.replace("bob", "\N{NO-BREAK SPACE} \ufeffbob").encode(),  # the second of two files that were joined
        TEXT.rstrip("\n").encode(),
        codecs.BOM_UTF16_LE + TEXT.encode("utf-16-le"),
        codecs.BOM_UTF16_BE + TEXT.replace("\n", "\r\n").encode("utf-16-be"),
        codecs.BOM_UTF32_LE + TEXT.encode("utf-32-le"),
    ],
)
def test_a_text_is_the_same_in_every_form(data: bytes) -> None:
    assert list(lines_of(io.BytesIO(data), "users")) == LINES
    assert text_of(io.BytesIO(data), "users").split("\n")[:5] == ["", "Zoë:secret", "", "", "bob:pa ss"]


@pytest.mark.parametrize(
    ("data", "says"),
    [
        (TEXT.encode("latin-1"), "users, line 2: is not UTF-8 .byte 0xeb"),
        (TEXT.encode("utf-16-le"), "users, line 1: is UTF-16 without its mark"),
        (codecs.BOM_UTF16_LE + b"a", "users: begins as UTF-16 does, but is none"),
    ],
)
def test_what_is_no_text_is_named(data: bytes, says: str) -> None:
    with pytest.raises(ConfigError, match=says):
        list(lines_of(io.BytesIO(data), "users"))


@pytest.mark.parametrize("saved", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])
@pytest.mark.parametrize("end", ["", "\n", "\r\n"])
def test_a_password_is_the_same_in_every_form_and_keeps_its_spaces(saved: str, end: str) -> None:
    assert password_bytes_of(f" #Zoë {end}".encode(saved), "file") == " #Zoë ".encode()


def test_a_password_need_be_no_text_unless_it_begins_as_one() -> None:
    assert password_bytes_of(b"\x80\xff\n", "file") == b"\x80\xff"
    with pytest.raises(ConfigError, match="file: begins as UTF-16 does"):
        password_bytes_of(codecs.BOM_UTF16_LE + b"odd", "file")


def test_nothing_is_read_ahead_of_a_line() -> None:
    """Who writes into a pipe waits for the answer to a line before he writes the next."""
    lines = lines_of(file := io.BytesIO(b"one\ntwo\n"), "pipe")
    assert (next(lines).text, file.tell()) == ("one", 4)


@pytest.mark.timeout(30)
def test_white_space_within_a_line_costs_no_more_than_other_characters() -> None:
    """The data of a znode may be a megabyte of it; the time once grew with its square."""
    line = "a" + " " * 1_000_000 + "b"
    assert text_of(io.BytesIO(f"  {line} \n".encode()), "an export") == line
