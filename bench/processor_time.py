"""What became of the processors' time between two moments: idle, or stolen, that is given by a hypervisor to other machines.

Rule: what is stolen is counted while a load runs.  Of a machine that sleeps nothing can be taken, however busy its host is."""

from dataclasses import dataclass
from pathlib import Path
from typing import Self

STOLEN_PERCENT_MAX = 10.0  # more is said: it changes a figure by more than turns differ anyway


@dataclass(frozen=True)
class ProcessorTime:
    """Ticks of all processors since the machine's start."""

    whole: int
    idle: int
    stolen: int

    @classmethod
    def of(cls, stat: str) -> Self:
        """As the text of /proc/stat has it; guests' time, which follows, is a part of the user's."""
        user, nice, system, idle, iowait, irq, softirq, steal = map(int, stat.split()[1:9])
        return cls(user + nice + system + idle + iowait + irq + softirq + steal, idle + iowait, steal)

    @classmethod
    def now(cls) -> Self:
        """This machine's."""
        return cls.of(Path("/proc/stat").read_text())

    def busy_percent(self, since: Self) -> float:
        """What was not idle."""
        return 100.0 * (1 - (self.idle - since.idle) / max(1, self.whole - since.whole))

    def stolen_percent(self, since: Self) -> float:
        """What the machine would have used, and was not given."""
        return 100.0 * (self.stolen - since.stolen) / max(1, self.whole - since.whole)
