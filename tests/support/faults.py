"""Makes the disk of a real node fail or hang, from a moment on that the test chooses (faults.c)."""

import os
import subprocess
from pathlib import Path

from fastzk.testing.ensemble import Node

HANG = -2  # in the place of an errno
# The words before a command that is to be held to the modes of files, though root runs it.
ORDINARY = [] if os.geteuid() else ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]


def build_shim(directory: Path) -> Path:
    """faults.c, compiled."""
    made = directory / "faults.so"
    subprocess.run(["cc", "-O1", "-Wall", "-shared", "-fPIC", "-o", made, Path(__file__).with_suffix(".c"), "-ldl"], check=True)
    return made


class Faults:
    """The disk of one node, from its next start on."""

    def __init__(self, node: Node, shim: Path) -> None:
        self.path = node.home.parent / f"fault-{node.number}"
        node.command = ["env", f"LD_PRELOAD={shim}", f"FASTZK_FAULT={self.path}", *node.command]

    def begin(self, call: str, part: str, code: int, skip: int = 0) -> None:
        """From now on, after `skip` more, such calls fail."""
        new = self.path.with_suffix(".new")
        new.write_text(f"{call} {part} {code} {skip}\n")
        new.rename(self.path)

    def is_hanging(self) -> bool:
        """Whether a call waits for end()."""
        return self.path.read_text().endswith("hangs\n")

    def end(self) -> None:
        self.path.unlink()
