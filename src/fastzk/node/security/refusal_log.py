"""What the log hears of clients that are not let in inside TLS, or stay no longer: never more than one line a second for long."""

import logging

LINES_MAX = 10  # at once


class RefusalLog:
    """Of one process."""

    def __init__(self, logger: logging.Logger) -> None:
        self.count = 0
        self._logger = logger
        self._lines_left = LINES_MAX

    def on_second(self) -> None:
        """One has passed."""
        self._lines_left = min(self._lines_left + 1, LINES_MAX)

    def tell(self, address: str, error: Exception) -> None:
        """Of a client at that address."""
        self.count += 1
        if self._lines_left > 0:
            self._lines_left -= 1
            said = (getattr(error, name, None) for name in ("verify_message", "reason"))  # of ssl; the first says more
            reason = next(filter(None, said), None) or str(error) or type(error).__name__
            self._logger.warning("no TLS with a client at %s: %s (%d so far)", address, reason, self.count)
