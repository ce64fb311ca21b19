"""Builds the compiled modules: every .pyx below src/ is one extension of the same dotted name, and so is every .py that has a .pxd
beside it.  Such a module is plain Python, and runs as such where it is not built (tests that break a rule on purpose do that);
the .pxd tells the compiler its types.

FASTZK_BUILD_JOBS is how many are compiled at a time: one for each core, four at most, if it is not set.

FASTZK_BUILD_TESTS=1 builds those of tests/support, too, which no installation needs: `make build` has it.

FASTZK_BUILD chooses the mode (run `make clean` when changing it):
    release  -O3; FZ_ASSERT stays on (the default)
    debug    -Og, bounds checks, FZ_DEBUG's expensive walks, .pyx line numbers in C
    asan     debug plus AddressSanitizer and UndefinedBehaviorSanitizer
    none     nothing is compiled: for an installation that uses what was built in place before
"""

import gc
import os
import platform
import shlex
import subprocess
import sys
import sysconfig
from pathlib import Path

from Cython.Build import cythonize
from Cython.Compiler import Code
from setuptools import Extension, setup

if sys.version_info < (3, 15):  # noqa: UP036  (pip looks at requires-python only when Cython is through)
    raise SystemExit(f"fastzk needs Python 3.15; {sys.executable} is {platform.python_version()}")

SOURCE = Path("src")
TESTS = Path("tests")
SHARED = "fastzk._shared"  # what Cython would put into each module anew, memory views above all: a quarter of all C
MODE = os.environ.get("FASTZK_BUILD", "release")
# A container may see all cores of its host, and have memory for few compilers.
JOBS = int(os.environ.get("FASTZK_BUILD_JOBS", min(os.cpu_count() or 1, 4)))
WITH_TESTS = bool(os.environ.get("FASTZK_BUILD_TESTS"))
COMPILER = os.environ.get("CC", sysconfig.get_config_var("CC"))
STANDARD = "-std=gnu23"
GCC_MIN = 16
# Where GCC knows a bound of a size it copies by `rep movs`, which is slower than the C library for a path or a znode.
IS_GCC_ON_X86 = platform.machine() == "x86_64" and "gcc" in COMPILER
COPIES = ["-mstringop-strategy=libcall"] if IS_GCC_ON_X86 else []
FLAGS = {
    # Python's own flags keep frame pointers, for a fiftieth more instructions; tools/profile.sh finds its stacks without them.
    "release": ["-O3", "-g1", "-fno-plt", "-fno-semantic-interposition", "-fomit-frame-pointer", *COPIES],
    "debug": ["-Og", "-g3", "-DFZ_DEBUG=1"],
    "none": [],
    "asan": ["-O1", "-g3", "-DFZ_DEBUG=1", "-fsanitize=address,undefined", "-fno-omit-frame-pointer"],
}
if MODE not in FLAGS:
    raise SystemExit(f"FASTZK_BUILD={MODE!r} is not a build mode; use one of {', '.join(FLAGS)}")
WARNINGS = ["-Wall", "-Wextra", "-Wno-unused-function", "-Wno-unused-parameter", "-Wno-missing-field-initializers"]
WARNINGS.append("-Wno-misleading-indentation")  # in Cython's long files GCC spends a tenth of its time on it
CHECKED = MODE != "release"
gc.set_threshold(200_000, 50, 50)  # Cython's trees live long: to look for garbage in them takes a tenth of its time

# What would copy and pickle every object is a twentieth of all code; values ask for it by `@cython.auto_pickle(True)`.
BOTH = {"language_level": 3, "binding": True, "embedsignature": True, "freethreading_compatible": False, "auto_pickle": False}
COMPILED = {**BOTH, "wraparound": False, "cdivision": True, "boundscheck": CHECKED, "initializedcheck": CHECKED}
# What is also run as Python must mean the same here; what an `int` is in C the .pxd says, not the annotation.
PYTHON = {**BOTH, "annotation_typing": False, "infer_types": True}
# It runs once per turn, when others have used the caches: no loop unrolled, no padding.  (-Os is smaller, and slower: it jumps over
# each check.)  The warnings are of what Cython makes of Python's `==`.
DENSE = ["-O2", "-fno-align-jumps", "-fno-align-labels", "-fno-align-loops", "-Wno-array-bounds", "-Wno-stringop-overread"]
OF_PYTHON = ["-Wno-sign-compare", *(DENSE if MODE == "release" else [])]
COLD_ERRORS = SOURCE / "fastzk" / "_core" / "cold_errors.h"
COLD_START = SOURCE / "fastzk" / "_core" / "cold_start.h"
# Cython makes each field of a dataclass by a call, and first asks `inspect` which of its keywords this Python takes: a twentieth of
# a node's start, and a megabyte.  Here that is asked only if not all of them are taken.
ASKS_INSPECT = '    inspect = PyImport_ImportModule("inspect");\n'
TRIES_FIRST = """\
    result = PyObject_Call(callable, EMPTY(tuple), kwds);
    if (result || !PyErr_ExceptionMatches(PyExc_TypeError)) return result;
    PyErr_Clear();
"""


def read_utilities(name: str) -> list[str]:
    """The lines of one of Cython's own files of C."""
    text = "".join(Code.read_utilities_from_utility_dir(name))
    return (text.replace(ASKS_INSPECT, TRIES_FIRST + ASKS_INSPECT) if name == "Dataclasses.c" else text).splitlines(keepends=True)


Code.read_utilities_hook = read_utilities


def check_compiler() -> None:
    """Ends here, and not after minutes of Cython, if it will not do."""
    probe = f"#if defined __GNUC__ && !defined __clang__ && __GNUC__ < {GCC_MIN}\n#error it is too old\n#endif\n"
    try:
        command = [*shlex.split(COMPILER), STANDARD, "-E", "-x", "c", "-"]
        subprocess.run(command, input=probe, capture_output=True, text=True, check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        why = error.strerror if isinstance(error, OSError) else error.stderr.strip().partition("\n")[0]
        raise SystemExit(f"fastzk is C23 and needs GCC {GCC_MIN}; CC=PATH names it.  `{COMPILER}` will not do: {why}") from None


def extensions(paths: list[Path], flags: list[str]) -> list[Extension]:
    """One extension for each source, named by its place below src/ or tests/."""
    headers = sorted(SOURCE.rglob("*.h"))
    return [
        Extension(
            ".".join(path.with_suffix("").parts[1:]),
            [str(path)],
            include_dirs=sorted({str(header.parent) for header in headers}),
            depends=["setup.py", *map(str, headers)],  # other flags are a reason to compile anew
            extra_compile_args=[STANDARD, *WARNINGS, *FLAGS[MODE], *flags],
            extra_link_args=["-fsanitize=address,undefined"] if MODE == "asan" else [],
        )
        for path in paths
    ]


def translated(paths: list[Path], directives: dict[str, object], flags: list[str]) -> list[Extension]:
    """Their extensions, with the C that Cython makes of them."""
    made = cythonize(
        extensions(paths, flags),
        build_dir="build/cython",
        include_path=[str(SOURCE), str(TESTS)],
        nthreads=JOBS,
        emit_linenums=CHECKED,
        compiler_directives=directives,
        shared_utility_qualified_name=SHARED,
    )
    for extension in made:
        extension.extra_compile_args += ["-include", str(COLD_START)]
        if b"static void __Pyx_AddTraceback(" in Path(extension.sources[0]).read_bytes():  # another Cython may do it otherwise
            extension.extra_compile_args += ["-include", str(COLD_ERRORS)]
    return made


def modules() -> list[Extension]:
    """All that is compiled; the largest first, so that in the end no core waits for one of them."""
    check_compiler()
    typed = [path.with_suffix(".py") for path in sorted(SOURCE.rglob("*.pxd")) if path.with_suffix(".py").exists()]
    shared = translated([SOURCE / "fastzk" / "_shared.c"], {}, [])  # there is no such file: Cython writes it
    compiled = sorted(SOURCE.rglob("*.pyx"))
    if WITH_TESTS:
        compiled += sorted(TESTS.rglob("*.pyx"))
    made = shared + translated(compiled, COMPILED, []) + translated(typed, PYTHON, OF_PYTHON)
    return sorted(made, key=lambda extension: -Path(extension.sources[0]).stat().st_size)


# Cython's helpers are processes that import this file, where Python does not fork them.
if __name__ == "__main__":
    places = {"": "src", "support": "tests/support"} if WITH_TESTS else {}
    setup(ext_modules=[] if MODE == "none" else modules(), package_dir=places, options={"build_ext": {"parallel": JOBS}})
