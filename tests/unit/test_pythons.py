"""Goal: fastzk runs on the Pythons of uv and conda, which lack what the C library of 2012 lacked that they were built with.

Method: no file names any of it.  The list is what the CPythons of conda-forge lack beside one built on a new system."""

import ast
from pathlib import Path

from each_file import of_each

ROOT = Path(__file__).parents[2]
FILES = sorted(path for part in ("src", "tests", "bench", "tools", "examples") for path in (ROOT / part).rglob("*.py"))
MISSING = {
    "os": "copy_file_range memfd_create pidfd_open P_PIDFD MFD_ALLOW_SEALING MFD_CLOEXEC MFD_HUGETLB "
    "RWF_APPEND RWF_DSYNC RWF_HIPRI RWF_NOWAIT RWF_SYNC",
    "socket": "IPPROTO_MPTCP IPV6_DONTFRAG IPV6_PATHMTU IPV6_RECVPATHMTU SO_INCOMING_CPU TCP_NOTSENT_LOWAT",
    "signal": "pidfd_send_signal",
    "mmap": "MADV_FREE",
    "fcntl": "F_ADD_SEALS F_GET_SEALS F_SEAL_GROW F_SEAL_SEAL F_SEAL_SHRINK F_SEAL_WRITE",
    "select": "EPOLLEXCLUSIVE",
}
NAMES = {(module, name) for module, names in MISSING.items() for name in names.split()}


@of_each(FILES)
def test_nothing_is_used_that_many_pythons_lack(path: Path) -> None:
    text = path.read_text()
    if any(name in text for _, name in NAMES):
        nodes = [node for node in ast.walk(ast.parse(text)) if isinstance(node, ast.Attribute)]
        used = {(node.value.id, node.attr) for node in nodes if isinstance(node.value, ast.Name)} & NAMES
        assert not used, f"{path.relative_to(ROOT)} uses {sorted(used)}"
