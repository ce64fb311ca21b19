"""Goal: the manual's lists are those of the program: options, commands, calls, recipes, errors and limits.

Method: the tables of docs/ are read, and each name, argument, default and number in them is looked up in what the program
itself says; where a list is to be whole, what the program has and the page has not is an error, too.  Messages that a page
quotes are looked for in the source; `…` stands for what is filled in."""

import argparse
import ast
import inspect
import re
from collections.abc import Callable, Iterator
from enum import Enum
from pathlib import Path

import click
import pytest

from fastzk import AsyncClient, Client, defs, errors, limits, recipes
from fastzk.cli.program import cli
from fastzk.config import ConfigError
from fastzk.node.main import _parser, parse_arguments
from fastzk.recipes import aio

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
PAGES = [ROOT / "README.md", ROOT / "SECURITY.md", *sorted(DOCS.rglob("*.md"))]
CODE = re.compile(r"`([^`]+)`")
UNITS = {"bytes": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "ms": 1, "s": 1000, "min": 60_000, "h": 3_600_000, "%": 0.01}


def rows(page: str) -> list[list[str]]:
    """The rows of all tables of a page, by their cells."""
    lines = [line for line in (DOCS / page).read_text().splitlines() if line.startswith("|") and not line.startswith("|---")]
    return [[cell.strip().replace("\\|", "|") for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in lines]


def options(text: str) -> set[str]:
    """The options that a text names."""
    return {word for code in CODE.findall(text) for word in re.findall(r"(?<![\w-])-[\w-]+", code)}


# ---- fastzk-node


def node_options() -> Iterator[tuple[argparse.Action, list[str]]]:
    """Each option of the program, and its row."""
    listed = {code.split()[0]: row for row in rows("node-options.md") for code in CODE.findall(row[0])}
    actions = _parser()._actions
    assert set(listed) - {"`"} == {name for action in actions for name in action.option_strings}
    return ((action, listed[action.option_strings[0]]) for action in actions)


def test_the_page_of_the_node_s_options_has_each_with_its_argument_and_default() -> None:
    for action, row in node_options():
        argument = action.metavar or (f"{{{','.join(action.choices)}}}" if action.choices else "")
        if argument:
            assert f"`{action.option_strings[0]} {argument}`" in row[0], f"{row[0]} takes {argument}"
        if isinstance(action.default, bool):
            assert row[1] == ("on" if action.default else "off"), row
        elif action.default not in (None, "", argparse.SUPPRESS):
            assert row[1] == str(action.default), f"{row[0]}: the default is {action.default}"


def test_the_page_of_the_node_s_options_has_each_four_letter_word() -> None:
    (row,) = (row for action, row in node_options() if action.dest == "words")
    assert row[1] == ",".join(sorted(defs.WORDS_OFFERED))
    assert set(re.findall(r"\b[a-z]{4}\b", row[2])) == defs.WORDS - defs.WORDS_OFFERED, row[2]


def test_the_node_takes_what_the_page_allows_and_no_more() -> None:
    checked = 0
    for action, row in node_options():
        bounds = re.fullmatch(r"(\d+) to (\d+)", row[2])
        if bounds is None:
            continue
        checked += 1
        name, least, most = action.option_strings[0], int(bounds[1]), int(bounds[2])
        for allowed in (least, most):
            parse_arguments([name, str(allowed), *(["--max-session-timeout", str(most)] if "session" in name else [])])
        for refused in (least - 1, most + 1):
            with pytest.raises(ConfigError):
                parse_arguments([name, str(refused)])
    assert checked > 5


# ---- fastzk


def commands(group: click.Group, above: str = "") -> Iterator[tuple[str, click.Command]]:
    """Each command with its words."""
    for name, command in group.commands.items():
        if isinstance(command, click.Group):
            yield from commands(command, f"{above}{name} ")
        if not isinstance(command, click.Group) or command.invoke_without_command:
            yield above + name, command


def shown(command: click.Command) -> set[str]:
    """The options that its --help shows."""
    options = [each for each in command.params if isinstance(each, click.Option) and not each.hidden]
    return {name for option in options for name in (*option.opts, *option.secondary_opts)}


def test_the_page_of_the_command_line_has_each_command_with_its_arguments_and_options() -> None:
    listed = {code: row for row in rows("command-line.md") for code in CODE.findall(row[0]) if code[0] not in "-("}
    context = click.Context(cli, **cli.context_settings)  # commands remember what asks for their help
    for words, command in commands(cli):
        usage = " ".join([words, *command.collect_usage_pieces(context)[1:]]).strip()
        assert usage in listed, f"`{usage}` is not on the page"
        missing = shown(command) - options(listed[usage][1])
        assert not missing, f"{usage}: {missing} are not on the page"
    offered = {name for _, command in commands(cli) for name in shown(command)} | shown(cli) | {"-h", "--help"}
    page = {name for row in rows("command-line.md") for name in options(row[0]) | options(row[1])}
    assert shown(cli) | {"-h"} <= page
    assert page <= offered, f"{page - offered} are on the page, and no command has them"


# ---- errors


def test_the_page_of_errors_has_each_class_with_its_code() -> None:
    listed = {code: row for row in rows("errors.md") for code in CODE.findall(row[0])}
    classes = {name: each for name, each in vars(errors).items() if inspect.isclass(each) and issubclass(each, errors.FastzkError)}
    text = (DOCS / "errors.md").read_text()
    for name, each in {**classes, "LockLostError": recipes.LockLostError}.items():
        assert f"`{name}`" in text, f"{name} is not on the page"
        if name in listed and len(listed[name]) > 2:
            code = str(each.code) if issubclass(each, errors.ZookeeperError) else ""
            assert listed[name][1] == code, f"{name} has the code {code}"


def texts(file: Path) -> Iterator[str]:
    """What a file of source can say, with `…` for what is filled in."""
    for item in ast.walk(ast.parse(file.read_text())):
        if isinstance(item, ast.JoinedStr):
            yield "".join(str(part.value) if isinstance(part, ast.Constant) else "…" for part in item.values)
        elif isinstance(item, ast.Constant) and isinstance(item.value, str):
            yield re.sub(r"%[-+#.\d]*[a-z]", "…", item.value)


def test_each_message_that_the_manual_explains_is_one_of_the_program() -> None:
    said = "\n".join(text for file in (ROOT / "src").rglob("*.py") for text in texts(file))
    messages = [code for row in rows("errors.md") for code in CODE.findall(row[0]) if " " in code]
    assert len(messages) > 30
    unknown = [message for message in messages if message not in said]
    assert not unknown, f"nothing says {unknown}"


# ---- the client


def usage(name: str, function: Callable[..., object]) -> str:
    """A call as the manual has it: with its arguments and their defaults, but for the timeout that all have."""
    arguments = []
    for argument in list(inspect.signature(function).parameters.values())[1:]:
        default = argument.default
        value = default.name if isinstance(default, Enum) else repr(default)
        arguments.append(argument.name if default is argument.empty else f"{argument.name}={value}")
    return f"{name}({', '.join(each for each in arguments if not each.startswith('timeout='))})"


def test_the_page_of_the_client_has_each_call_with_its_arguments() -> None:
    text = (DOCS / "client.md").read_text()
    public = {name: each for name, each in inspect.getmembers(Client) if not name.startswith("_") and not name.endswith("_async")}
    calls = {usage(name, each) for name, each in public.items() if callable(each)} - {"start()"}
    listed = {code for row in rows("client.md") for code in CODE.findall(row[0])}
    assert not calls - listed, f"{calls - listed} are not on the page"
    assert all(f"`{name}`" in text for name, each in public.items() if not callable(each))
    told = {code for row in rows("client.md") if len(row) == 3 and "(" in row[0] for code in CODE.findall(row[0])}
    assert told <= calls, f"{told - calls} are on the page, and the client has no such call"
    missing = public.keys() - set(dir(AsyncClient))
    assert not missing, f"an AsyncClient has no {missing}, and the page says that it has all calls"


def test_the_page_of_the_client_has_each_argument_of_its_own_with_the_default() -> None:
    listed = {row[0]: row[1] for row in rows("client.md") if len(row) == 3}
    for argument in inspect.signature(Client).parameters.values():
        assert listed.get(f"`{argument.name}`") == f"`{argument.default!r}`".replace("'", '"'), argument


def test_the_page_of_recipes_has_each_and_none_that_is_not_there() -> None:
    text = (DOCS / "recipes.md").read_text()
    for module in (recipes, aio):
        missing = [name for name in module.__all__ if f"`{name}" not in text]
        assert not missing, f"{module.__name__}: {missing} are not on the page"
    for name, method in re.findall(r"`([A-Z]\w+)\.(\w+)\(", text):
        assert hasattr(getattr(recipes, name), method), f"{name} has no {method}()"


# ---- limits


def constants() -> dict[str, set[float]]:
    """Every number in the source that has a name, by it."""
    found: dict[str, set[float]] = {}
    for file in (file for suffix in ("py", "pyx", "pxd") for file in (ROOT / "src").rglob(f"*.{suffix}")):
        for name, value in re.findall(
            r"^ *([A-Z][A-Z\d_]+) = ([\dxXa-fA-F_.]+(?: << \d+)?)(?: *#.*)?$", file.read_text(), re.MULTILINE
        ):
            base, _, shift = value.partition(" << ")
            found.setdefault(name, set()).add(ast.literal_eval(base) * (1 << int(shift or 0)))
    for name, value in vars(limits).items():
        if name.isupper():
            found[name] = {value}
    return found


def test_the_page_of_limits_has_each_with_its_number() -> None:
    known, listed = constants(), set()
    for _, most, name, _ in (row for row in rows("limits.md") if len(row) == 4 and row[2]):
        number, _, unit = most.replace(",", "").partition(" ")
        constant = name.strip("`")
        listed.add(constant)
        ticks = limits.TICK_MS if constant.endswith("_TICKS") else 1000 if "_S_" in f"{constant}_" else 1
        said = float(number) * UNITS.get(unit, 1)
        assert any(abs(said - value * ticks) < 1e-6 for value in known[constant]), f"{constant} is {known[constant]}, not {most}"
    missing = {name for name in vars(limits) if name.isupper()} - listed
    assert not missing, f"{missing} are not on the page"


# ---- the pages themselves


def test_the_readme_s_figures_are_those_of_the_page_of_performance() -> None:
    measured = (DOCS / "performance.md").read_text()
    figures = [
        cell.partition(" times")[0] for row in rows("../README.md") if len(row) == 3 for cell in row[1:] if re.match(r"\d", cell)
    ]
    assert len(figures) > 5
    unknown = [figure for figure in figures if not re.search(rf"(?<![\d.,]){re.escape(figure)}", measured)]
    assert not unknown, f"{unknown} are not measured"


def anchors(page: Path) -> set[str]:
    """The headings of a page, as links name them."""
    headings = re.findall(r"^#+ (.*)$", page.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def test_every_link_of_the_manual_leads_somewhere() -> None:
    for page in PAGES:
        for place, anchor in re.findall(r"\]\((?!\w+:)([^)#]*)#?([^)]*)\)", page.read_text()):
            target = page.parent / place if place else page
            assert target.exists(), f"{page.name}: there is no {place}"
            assert not anchor or anchor in anchors(target), f"{page.name}: {target.name} has no heading #{anchor}"


def test_every_file_that_the_manual_names_is_there_and_named_with_its_folder() -> None:
    folders = ("src", "tests", "bench", "tools", "examples", "requirements")
    files = [f"/{path.relative_to(ROOT)}" for folder in folders for path in (ROOT / folder).rglob("*.*")]
    wrong = []
    for page in PAGES:
        for name in re.findall(r"(?<![\w/.-])((?:[\w-]+/)*[\w-]{2,}\.(?:py|pyx|pxd|h|c|txt))\b(?!\()", page.read_text()):
            has_folder = "/" in name or (ROOT / "src" / "fastzk" / name).exists()
            if not has_folder or not any(path.endswith(f"/{name}") for path in files):
                wrong.append(f"{page.name}: {name}")
    assert not wrong, f"these are not there, or need their folders: {wrong}"


def test_the_walks_of_the_architecture_name_functions_that_are_there() -> None:
    walks = [row for row in rows("ARCHITECTURE.md") if len(row) == 4 and re.fullmatch(r"`[\w/]+\.pyx?`", row[1])]
    assert len(walks) > 20
    for _, file, names, _ in walks:
        text = (ROOT / "src" / "fastzk" / file.strip("`")).read_text()
        for name in CODE.findall(names):
            assert re.search(rf"^\s*(?:cp?def|def)\b.*\b{name}\(", text, re.MULTILINE), f"{file} has no {name}()"
