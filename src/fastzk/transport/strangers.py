"""What strangers may cost a node's loop: time, and lines in its log.

Rule: whoever has called and has not shown that it is of this ensemble is a stranger; its address pays for the time that it takes.
An address that has used up its share is let in again when that is worked off, so one that knocks all day keeps nobody else out."""

import logging

# Of the loop's time: for one address, and for all together; and so much may come at once, a hundred handshakes and more.
SHARE, SHARE_OF_ALL = 0.05, 0.25
BURST_S = 0.25
ADDRESSES_MAX = 1000
ALL = ""

TOLD_S = 1.0  # between two lines, whatever they say
REPEATED_S = 600.0  # between two that say the same
TEXTS_MAX = 100


class StrangerTime:
    """How much of the loop's time has been used for whom."""

    def __init__(self) -> None:
        # By address: seconds that are not worked off, and as of when; who was here last stands last.
        self._debts: dict[str, tuple[float, float]] = {}
        self._homes: set[str] = set()  # addresses of nodes

    def know(self, address: str) -> None:
        """A node of this ensemble is there: strangers elsewhere do not keep it out when it comes again."""
        if len(self._homes) < ADDRESSES_MAX:
            self._homes.add(address)

    def spend(self, address: str, seconds: float, now_s: float) -> None:
        """Somebody there has taken so long."""
        for each in (address, ALL):
            debt_s = self._debt(each, now_s) + seconds
            self._debts.pop(each, None)
            self._debts[each] = (debt_s, now_s)
        if len(self._debts) > ADDRESSES_MAX:
            del self._debts[next(iter(self._debts))]

    def is_used_up(self, address: str, now_s: float) -> bool:
        """Whether nobody from there is let in for now."""
        return self._debt(address, now_s) > BURST_S or (address not in self._homes and self._debt(ALL, now_s) > BURST_S)

    def _debt(self, address: str, now_s: float) -> float:
        seconds, since_s = self._debts.get(address, (0.0, now_s))
        return max(0.0, seconds - (now_s - since_s) * (SHARE if address else SHARE_OF_ALL))


class Complaints:
    """Lines about strangers: each once in REPEATED_S, and no more than one in TOLD_S."""

    def __init__(self, logger: logging.Logger) -> None:
        self._logger = logger
        self._said: dict[str, float] = {}  # and when, oldest first
        self._said_s = -TOLD_S
        self._count = 0

    def say(self, text: str, now_s: float) -> None:
        """Tells the log, if it is time to."""
        self._count += 1
        if now_s - self._said_s < TOLD_S or now_s - self._said.get(text, -REPEATED_S) < REPEATED_S:
            return
        self._said.pop(text, None)
        self._said[text] = self._said_s = now_s
        if len(self._said) > TEXTS_MAX:
            del self._said[next(iter(self._said))]
        self._logger.warning("%s (%d so far)", text, self._count)
