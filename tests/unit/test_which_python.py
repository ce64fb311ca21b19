"""Goal: `make` takes the system's Python only for one that was built without optimisations, and only if it can stand in for it.

Method: scripts in the place of the system's, which say what another Python would."""

import runpy
import subprocess
import sys
from pathlib import Path

import pytest

chosen = runpy.run_path(str(Path(__file__).parents[2] / "tools" / "which_python.py"))["chosen"]
SAME = f'exec "{sys.executable}" "$@"'


@pytest.mark.parametrize(
    ("config_args", "script", "is_taken"),
    [
        ("'--enable-shared'", SAME, True),
        ("'--enable-shared' '--enable-optimizations'", SAME, False),
        ("", "echo '(3, 9)'", False),
        ("", "echo None", False),
        ("", "echo No module named ensurepip >&2; exit 1", False),
        ("", None, False),
    ],
    ids=["slow", "optimised", "another version", "no headers", "no venv", "none"],
)
def test_which_is_taken(tmp_path: Path, config_args: str, script: str | None, is_taken: bool) -> None:
    system = tmp_path / "python3"
    if script is not None:
        system.write_text(f"#!/bin/sh\n{script}\n")
        system.chmod(0o700)
    assert chosen(config_args, system) == (str(system) if is_taken else sys.executable)


def test_one_that_is_too_old_is_named_before_anything_is_made(tmp_path: Path) -> None:
    old = tmp_path / "python3"
    old.write_text(f'#!/bin/sh\n[ "$1" = -c ] && exec "{sys.executable}" -c "import sys; sys.version_info = (3, 14); $2"\n')
    old.chmod(0o700)
    command = ["make", "-C", Path(__file__).parents[2], f"PYTHON={old}", f"VENV={tmp_path}/venv", f"{tmp_path}/venv/.deps"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode
    assert f"{old} is too old: `make PYTHON=PATH` names a Python 3.15" in done.stderr
