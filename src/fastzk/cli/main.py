"""The command `fastzk`.  program.py is what it does; this comes first, and imports nothing that takes time."""

import sys

from fastzk.cli.interrupts import keep_interrupts
from fastzk.cli.process_list import hide_credentials


def main() -> int:
    """The entry point.  Returns the exit code."""
    hide_credentials(sys.argv)  # before others had time to look
    keep_interrupts()
    from fastzk.cli.program import run

    return run()
