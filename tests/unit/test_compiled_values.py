"""Goal: a value can be copied though its class is compiled, as it can where it is not.

Method: one of each public dataclass of each compiled module, with empty fields."""

import copy
import dataclasses
from importlib import import_module
from pathlib import Path

SOURCE = Path(__file__).parents[2] / "src"
MODULES = [".".join(path.with_suffix("").relative_to(SOURCE).parts) for path in sorted(SOURCE.rglob("*.pxd"))]
HEAP_TYPE = 1 << 9  # a class of Python's own


def test_each_can_be_copied() -> None:
    modules = [import_module(name) for name in MODULES if any(SOURCE.glob(f"{name.replace('.', '/')}.*.so"))]
    kinds = {each for module in modules for each in vars(module).values() if isinstance(each, type)}
    values = [kind for kind in kinds if dataclasses.is_dataclass(kind) and not kind.__flags__ & HEAP_TYPE]
    public = [kind for kind in values if not kind.__name__.startswith("_")]
    assert len(public) > 10
    for kind in public:
        value = kind.__new__(kind)
        assert dataclasses.astuple(copy.deepcopy(value)) == dataclasses.astuple(value)
