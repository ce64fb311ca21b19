"""What a version offers to those who program with it or call its commands: names, arguments, values, options.

    names-COMMIT.json     what COMMIT offered: each name, argument and option in it must be there for ever

Another one is made with the compiled sources of that commit:

    PYTHONPATH=CHECKOUT/src python tests/former/former_names.py > tests/former/names-COMMIT.json"""

import inspect
import json
import sys
from collections.abc import Iterator
from enum import Enum
from importlib import import_module
from types import ModuleType
from typing import Any

import click

MODULES = ("fastzk", "fastzk.recipes", "fastzk.recipes.aio", "fastzk.errors", "fastzk.defs", "fastzk.data")


def offered() -> dict[str, Any]:
    """By its whole name: the arguments of what can be called, the value of a constant, else None."""
    found: dict[str, Any] = {}
    for name in MODULES:
        module = import_module(name)
        for each in _public_names(module):
            found |= _parts(f"{name}.{each}", getattr(module, each))
    from fastzk import AsyncClient, Client

    for kind in (Client, AsyncClient):
        found |= {f"fastzk.{kind.__name__}.{each}": None for each in vars(kind("127.0.0.1:1")) if not each.startswith("_")}
    return found


def commands() -> dict[str, Any]:
    """By its words: the arguments of a command and its options, each with whether it takes a value."""
    from fastzk.bench.command import parser
    from fastzk.node.main import _parser

    others = {
        words: {
            "arguments": [],
            "options": {name: each.nargs not in (0, "?") for each in made._actions for name in each.option_strings},
        }
        for words, made in (("fastzk-node", _parser()), ("fastzk-bench", parser()))
    }
    return others | dict(_commands("fastzk", _program()))


def _program() -> click.Command:
    try:
        return import_module("fastzk.cli.program").cli  # type: ignore[no-any-return]
    except ModuleNotFoundError:
        return import_module("fastzk.cli.main").cli  # type: ignore[no-any-return]


def _commands(words: str, command: click.Command) -> Iterator[tuple[str, Any]]:
    options = {
        name: not each.is_flag
        for each in command.params
        if isinstance(each, click.Option)
        for name in (*each.opts, *each.secondary_opts)
    }
    arguments = [
        {"name": each.name, "is_required": each.required, "nargs": each.nargs}
        for each in command.params
        if isinstance(each, click.Argument)
    ]
    yield words, {"arguments": arguments, "options": options}
    for name, each in command.commands.items() if isinstance(command, click.Group) else ():
        yield from _commands(f"{words} {name}", each)


def _public_names(module: ModuleType) -> list[str]:
    """Without what a module has only imported."""
    if (listed := getattr(module, "__all__", None)) is not None:
        return list(listed)
    return [
        name
        for name, each in vars(module).items()
        if not name.startswith("_")
        and not isinstance(each, ModuleType)
        and getattr(each, "__module__", module.__name__) == module.__name__
    ]


def _parts(name: str, value: Any) -> dict[str, Any]:
    if isinstance(value, type) and issubclass(value, Enum):
        return {f"{name}.{each}": member.value for each, member in value.__members__.items()}
    if not isinstance(value, type):
        return {name: arguments_of(value) if callable(value) else value if isinstance(value, int | str) else None}
    found = {name: arguments_of(value)}
    for each in dir(value):
        if each.endswith("_steps"):
            continue  # what recipes for asyncio ask of those for threads
        if not each.startswith("_") and not any(hasattr(base, each) for base in (BaseException, dict, tuple)):
            member = getattr(value, each, None)  # what only an instance has is none of the class
            found[f"{name}.{each}"] = arguments_of(member) if callable(member) else member if isinstance(member, int) else None
    return found


def arguments_of(function: Any) -> list[list[Any]] | None:
    """Name, kind, and whether it may be left out; None when that cannot be asked for."""
    try:
        found = inspect.signature(function).parameters.values()
    except TypeError, ValueError:
        return None
    return [[each.name, each.kind.name, each.default is not each.empty] for each in found]


if __name__ == "__main__":
    lines = (f"{json.dumps(name)}: {json.dumps(each)}" for name, each in sorted((offered() | commands()).items()))
    sys.stdout.write("{\n" + ",\n".join(lines) + "\n}\n")
