"""Goal: a node's log is lines for people, or objects for machines to the last of them; each part has its level.

Method: records are formatted as a node does it, in a process of its own; that of a whole node is read in
tests/process/test_log_process.py."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from fastzk.config import LOG_AREAS, ConfigError, parse_log_levels
from fastzk.node.main import parse_arguments

SOURCE = Path(__file__).parents[2] / "src" / "fastzk"
PROGRAM = """
import logging, sys
from fastzk.node.process import log
log.set_up(sys.argv[1], sys.argv[2])
for area in ("engine", "links"):
    logging.getLogger(f"fastzk.{area}").debug("two\\nlines of %s", area)
logging.getLogger("fastzk.engine").warning("größer als %d", 5)
log.say_end("the disk is full")
try:
    raise RuntimeError("never thought of")
except RuntimeError:
    log.say_fault()
"""


def said(log_format: str, levels: str) -> list[str]:
    done = subprocess.run([sys.executable, "-c", PROGRAM, log_format, levels], capture_output=True, text=True, check=True)
    return done.stderr.splitlines()


@pytest.mark.parametrize("log_format", ["text", "json"])
def test_a_fault_is_told_when_no_descriptor_is_left(log_format: str) -> None:
    program = PROGRAM.replace("try:", "import resource\nresource.setrlimit(resource.RLIMIT_NOFILE, (3, 3))\ntry:")
    done = subprocess.run([sys.executable, "-c", program, log_format, "info"], capture_output=True, text=True, check=True)
    assert "line 12" in done.stderr
    assert "RuntimeError: never thought of" in done.stderr.splitlines()[-1]


def test_lines_for_people() -> None:
    first, second, third, fourth, *rest = said("text", "links=debug,WARN")
    assert re.fullmatch(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3} DEBUG   fastzk\.links: two", first)
    assert second == "lines of links"
    assert third.endswith(" WARNING fastzk.engine: größer als 5")
    assert fourth == "fastzk-node: the disk is full"
    assert (rest[0], rest[-1]) == ("Traceback (most recent call last):", "RuntimeError: never thought of")


def test_lines_for_machines() -> None:
    first, second, third, fourth = map(json.loads, said("json", "fastzk.links=debug,error,engine=warning"))
    assert (first["level"], first["area"], first["message"]) == ("debug", "links", "two\nlines of links")
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}\+00:00", first["time"])
    assert second["message"] == "größer als 5"
    assert (third["level"], third["message"]) == ("error", "the disk is full")
    assert "never thought of" in fourth["traceback"]


@pytest.mark.parametrize(
    ("text", "why"), [("loud", "a level is one of"), ("link=debug", "an area is one of"), ("links=", "a level")]
)
def test_what_is_no_level_is_refused(text: str, why: str) -> None:
    with pytest.raises(ConfigError, match=why):
        parse_log_levels(text)
    with pytest.raises(ConfigError, match=why):
        parse_arguments(["--log-level", text])


def test_each_part_that_writes_to_the_log_has_a_level() -> None:
    parts = [SOURCE / name for name in ("node", "storage", "transport", "raft", "state")]
    files = [file for part in parts for file in part.rglob("*.py*") if file.suffix in (".py", ".pyx")]
    written = {name for file in files for name in re.findall(r'getLogger\("fastzk\.(\w+)"\)', file.read_text())}
    assert len(written) > 5
    assert written <= set(LOG_AREAS)
