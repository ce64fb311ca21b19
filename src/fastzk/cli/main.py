"""The command `fastzk`.  program.py is what it does; this comes first, and imports nothing that takes time."""

import gc
import sys

from fastzk.cli.interrupts import INTERRUPTED, keep_interrupts, let_signals_end
from fastzk.cli.process_list import hide_credentials


def main() -> int:
    """The entry point.  Returns the exit code."""
    hide_credentials(sys.argv)  # before others had time to look
    keep_interrupts()
    gc.disable()  # what is imported stays to the end: to look for garbage in it takes a tenth of a command's time
    try:
        from fastzk.cli.program import run

        gc.freeze()
        gc.enable()
        return run()
    except KeyboardInterrupt:  # before the command has begun, or while it told of the first
        return INTERRUPTED
    finally:
        let_signals_end()
