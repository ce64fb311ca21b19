"""What a node was started with, and where each value comes from: a file of the node's own, for `fastzk config show`.

DATA/settings    a line of JSON for each option: name, value, origin"""

import argparse
import json
import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from fastzk.config import NodeConfig
from fastzk.node.process.zoo_result import ZooCfg
from fastzk.node.security.secret_files import SUPER_DIGEST_VARIABLE

_NAME = "settings"
_UNSAID = "what a zoo.cfg leaves out"
_ASIDE = ("help", "version", "config", "check")


class Setting(NamedTuple):
    """One option."""

    option: str
    value: str
    origin: str


def settings_of(
    parser: argparse.ArgumentParser, arguments: Sequence[str], options: argparse.Namespace, zoo: ZooCfg, config: NodeConfig
) -> Iterator[Setting]:
    """parser: is changed.  options: all that counts, by the parser.  zoo: what a zoo.cfg has said."""
    used = vars(options) | {
        "id": config.node_id,
        "workers": config.workers,
        "data_dir": config.data_dir.resolve(),
        "session_timeout_ms_min_asked": config.session_timeout_ms_min,
        "session_timeout_ms_max_asked": config.session_timeout_ms_max,
        "words": ",".join(sorted(config.words)),
    }
    for action in parser._actions:
        action.default = argparse.SUPPRESS
    typed, in_file = (vars(parser.parse_args(words)) for words in (arguments, zoo.words))
    for action in parser._actions:
        if action.dest in _ASIDE:
            continue
        name = action.option_strings[0]
        origin = "command line" if action.dest in typed else zoo.origins.get(name, _UNSAID) if action.dest in in_file else "default"
        value = _text(used.get(action.dest))
        if action.dest == "super_digest_file" and not value and (SUPER_DIGEST_VARIABLE in os.environ or zoo.super_digest):
            value, origin = "set", SUPER_DIGEST_VARIABLE if SUPER_DIGEST_VARIABLE in os.environ else "zoo.cfg"
        yield Setting(name, value, origin)


def write_settings(data_dir: Path, settings: Iterator[Setting]) -> None:
    """Once the directory is the node's."""
    (data_dir / _NAME).write_text("".join(f"{json.dumps(each)}\n" for each in settings))


def read_settings(data_dir: Path) -> list[Setting]:
    """Raises OSError."""
    return [Setting(*json.loads(line)) for line in (data_dir / _NAME).read_text().splitlines()]


def _text(value: object) -> str:
    if isinstance(value, bool):
        return "on" if value else "off"
    return ",".join(map(str, value)) if isinstance(value, list) else "" if value is None else str(value)
