"""Goal: what is handed on as a source distribution can be built: `python -m build` makes its wheel from it.

Method: one is made, without building anything, and compared with the sources."""

import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SOURCES = (".py", ".pyi", ".pyx", ".pxd", ".h", ".c", ".typed")


def test_the_source_distribution_holds_every_source(tmp_path: Path) -> None:
    make = "import sys; from setuptools.build_meta import build_sdist; build_sdist(sys.argv[1])"
    environment = os.environ | {"FASTZK_BUILD": "none"}
    subprocess.run([sys.executable, "-c", make, str(tmp_path)], cwd=ROOT, env=environment, check=True, capture_output=True)
    (path,) = tmp_path.iterdir()
    with tarfile.open(path) as archive:
        found = {name.partition("/")[2] for name in archive.getnames()}
    sources = {str(each.relative_to(ROOT)) for each in (ROOT / "src").rglob("*.*") if each.suffix in SOURCES}
    assert not (sources | {"setup.py", "pyproject.toml", "README.md", "LICENSE"}) - found


@pytest.mark.parametrize(("compiler", "why"), [("no-such-gcc", "No such file"), ("gcc -U__GNUC__ -D__GNUC__=15", "too old")])
def test_a_compiler_that_will_not_do_is_named_at_once(compiler: str, why: str) -> None:
    environment = os.environ | {"FASTZK_BUILD": "release", "CC": compiler}
    command = [sys.executable, "setup.py", "--version"]
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (1, "")
    assert "needs GCC 16" in done.stderr
    assert why in done.stderr


def test_a_python_that_is_too_old_is_named_at_once() -> None:
    """pip looks at requires-python only when Cython is through."""
    program = "import runpy, sys; sys.version_info = (3, 14, 0); runpy.run_path('setup.py')"
    done = subprocess.run([sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "fastzk needs Python 3.15" in done.stderr


def test_setup_can_be_imported() -> None:
    """Python does so in each process that it starts for Cython."""
    command = [sys.executable, "-c", "import runpy; runpy.run_path('setup.py', run_name='__mp_main__')"]
    subprocess.run(command, cwd=ROOT, env=os.environ | {"FASTZK_BUILD": "none"}, check=True, capture_output=True)
