"""Runs a command with only the system calls and kinds of sockets that lines of a systemd unit leave it.

    subprocess.run([*confined("RestrictAddressFamilies=AF_INET AF_UNIX", "SystemCallFilter=~@resources"), "fastzk", "ls", "/"])

The filters are made by libseccomp, as systemd's are, and systemd-analyze says what a @group holds.  Other lines of a unit are
passed over.  A forbidden call ends the process with SIGSYS, unless there is a SystemCallErrorNumber."""

import ctypes
import errno
import os
import shutil
import socket
import struct
import subprocess
import sys
from collections.abc import Iterable

# Of seccomp.h.
_ALLOW, _FAIL, _KILL = 0x7FFF0000, 0x00050000, 0x80000000
_EQUAL = 4
_FAMILIES = range(64)


def has_sandbox() -> bool:
    """Whether systemd is installed, which brings libseccomp along.  It need not run."""
    return shutil.which("systemd-analyze") is not None


def confined(*lines: str) -> list[str]:
    """The words before a command."""
    return [sys.executable, "-I", __file__, "\n".join(lines)]


def _calls(names: Iterable[str]) -> set[str]:
    """With the groups among them spelled out."""
    found = set(names)
    while groups := {name for name in found if name.startswith("@")}:
        told = subprocess.run(["systemd-analyze", "syscall-filter", *groups], capture_output=True, text=True, check=True).stdout
        found = (found | {line.strip() for line in told.splitlines() if line and "#" not in line}) - groups
    return found


def _load(otherwise: int, action: int, rules: Iterable[tuple[str, int | None]]) -> None:
    """A rule is a call, and the first argument that it is meant with, or None for any."""
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(seccomp.seccomp_init(otherwise))
    for call, first in rules:
        if (number := seccomp.seccomp_syscall_resolve_name(call.encode())) >= 0:  # others are of other processors
            argument = struct.pack("IIQQ", 0, _EQUAL, first or 0, 0)
            assert seccomp.seccomp_rule_add_array(context, action, number, first is not None, argument) == 0, call
    assert seccomp.seccomp_load(context) == 0


def _confine(text: str) -> None:
    unit = dict(line.split("=", 1) for line in text.splitlines() if "=" in line)
    if families := {socket.AddressFamily[name] for name in unit.get("RestrictAddressFamilies", "").split()}:
        _load(_ALLOW, _FAIL | errno.EAFNOSUPPORT, [("socket", family) for family in _FAMILIES if family not in families])
    if names := unit.get("SystemCallFilter"):
        refuse = _FAIL | getattr(errno, unit["SystemCallErrorNumber"]) if "SystemCallErrorNumber" in unit else _KILL
        otherwise, action = (_ALLOW, refuse) if names.startswith("~") else (refuse, _ALLOW)
        _load(otherwise, action, [(call, None) for call in _calls(names.removeprefix("~").split())])


if __name__ == "__main__":
    _confine(sys.argv[1])
    os.execvp(sys.argv[2], sys.argv[2:])
