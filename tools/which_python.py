"""Prints the Python that `make` makes .venv of: the one that runs this, or the system's where that is its faster like.

pyenv builds a Python without the optimisations that distributions and containers have; the tests then take a quarter longer."""

import subprocess
import sys
import sysconfig
from pathlib import Path

SYSTEM = Path("/usr/bin/python3")
# Debian has what a .venv and a compiler need in packages of their own.
FITS = """
import ensurepip, os, sys, sysconfig
print(sys.version_info[:2] if os.path.exists(sysconfig.get_path("include") + "/Python.h") else None)
"""


def chosen(config_args: str, system: Path) -> str:
    """config_args: how the Python that runs this was configured."""
    if "--enable-optimizations" in config_args or not system.exists():
        return sys.executable
    said = subprocess.run([system, "-I", "-c", FITS], capture_output=True, text=True, check=False).stdout
    return str(system) if said.strip() == str(sys.version_info[:2]) else sys.executable


if __name__ == "__main__":
    print(chosen(sysconfig.get_config_var("CONFIG_ARGS") or "", SYSTEM))
