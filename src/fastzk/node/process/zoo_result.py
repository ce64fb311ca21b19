"""What a zoo.cfg comes to.  Who starts without one loads this alone, and not what reads the file (zoo_cfg.py)."""

from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

from fastzk.config import ConfigError


class Fate(StrEnum):
    """What a key can come to."""

    FOLLOWED = "followed"
    NEEDLESS = "not needed"  # all is as well without it
    MISSING = "not there"  # somebody may miss it; nothing is unsafe without it
    REFUSED = "refused"  # the node does not start: what was asked for protects something


class Remark(NamedTuple):
    """What is to be said of a line.  Never its value, which may be a secret."""

    fate: Fate
    text: str


@dataclass
class ZooCfg:
    """What a file comes to."""

    words: list[str] = field(default_factory=list)  # options of fastzk-node
    origins: dict[str, str] = field(default_factory=dict)  # the line of each; some it has without a line
    clear_ports: frozenset[str] = frozenset()  # what may listen beyond loopback: the file says so by naming the port
    super_digest: str = field(default="", repr=False)
    data_dir: str = ""
    log_dir: str = ""  # ZooKeeper's dataLogDir, if it has one
    remarks: list[Remark] = field(default_factory=list)

    def check(self) -> None:
        """Raises ConfigError with what the node must not start with."""
        if refused := [remark.text for remark in self.remarks if remark.fate is Fate.REFUSED]:
            more = f" (and {len(refused) - 1} more, which --check lists)" if refused[1:] else ""
            raise ConfigError(refused[0] + more)
