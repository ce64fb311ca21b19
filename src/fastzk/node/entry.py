"""Where the command `fastzk-node` begins.  main.py is what it does; this comes first, and imports nothing that takes time."""

import gc
import os
import signal


def main() -> int:
    """Gives the exit status."""
    while (fd := os.open(os.devnull, os.O_RDWR)) <= 2:
        pass  # it was closed, and no file of the data directory is to have the number of stderr
    os.close(fd)
    is_interruptible = signal.getsignal(signal.SIGINT) is signal.default_int_handler
    if is_interruptible:
        signal.signal(signal.SIGINT, signal.SIG_DFL)  # nothing is begun yet: Ctrl-C ends it as SIGTERM does, without a traceback
    gc.disable()  # what is imported stays to the end: to look for garbage in it takes a twentieth of a start
    from fastzk.node.main import main as run

    gc.freeze()
    gc.enable()
    if is_interruptible:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    return run()
