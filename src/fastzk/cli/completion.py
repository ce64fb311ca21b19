"""Completion in the shells that people have: of commands, options and live paths.

    source <(fastzk completion bash)          also zsh; fish: fastzk completion fish | source

The script that this prints asks `fastzk` itself at each Tab, by a variable of the environment (click's protocol)."""

import os
from collections.abc import Sequence

import click
from click.shell_completion import CompletionItem, get_completion_class, shell_complete
from click.types import StringParamType

from fastzk.cli.connection import Connection
from fastzk.client.client import Client
from fastzk.errors import FastzkError

VARIABLE = "_FASTZK_COMPLETE"
CHILDREN_SHOWN_MAX = 1000
ANSWER_S_MAX = 1.0  # a completion that takes longer helps nobody


def paths_like(client: Client, word: str) -> list[str]:
    """The znodes whose path may be what a word, which begins with a slash, is the begin of."""
    parent = word.rpartition("/")[0]
    try:
        names = client.get_children_async(parent or "/").get(timeout=ANSWER_S_MAX)
    except FastzkError:
        return []  # a path that is no path yet
    return [path for name in sorted(names)[:CHILDREN_SHOWN_MAX] if (path := f"{parent}/{name}").startswith(word)]


class ZnodePath(StringParamType):
    """The path of a znode, as text."""

    def shell_complete(self, ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        """Live paths; none when no server answers soon."""
        root = ctx.find_root()
        root.invoked_subcommand = ctx.info_name
        try:
            with root:
                assert root.command.callback is not None
                root.invoke(root.command.callback, **root.params)  # which finds out where the servers are
                connection: Connection = root.obj
                connection.connect_s = ANSWER_S_MAX
                found = paths_like(connection.client, incomplete or "/")
                if len(found) == 1:  # else shells would take the word for whole, and end it with a space
                    found += paths_like(connection.client, f"{found[0]}/")
        except click.ClickException, FastzkError, ValueError, OSError:
            return []  # nobody looks for an error there
        return [CompletionItem(path) for path in found]


ZNODE = ZnodePath()


def answer(program: click.Command) -> int:
    """What the script asks at a Tab.  Gives the exit code."""
    return shell_complete(program, {}, "fastzk", VARIABLE, os.environ[VARIABLE])


@click.command()
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
def completion(shell: str) -> None:
    """Prints a script that completes commands, options and live paths, for `source <(fastzk completion bash)`."""
    made = get_completion_class(shell)
    assert made is not None, "click knows all three"
    click.echo(made(completion, {}, "fastzk", VARIABLE).source())


COMMANDS: Sequence[click.Command] = [completion]
