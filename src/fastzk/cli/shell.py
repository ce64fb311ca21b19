"""The shell: commands one after the other over one session, with history, and completion of commands and of live paths.

Rule: credentials are not written into the history."""

import shlex
from collections.abc import Iterable

import click
from prompt_toolkit import PromptSession
from prompt_toolkit.completion import CompleteEvent, Completer, Completion
from prompt_toolkit.document import Document
from prompt_toolkit.history import FileHistory, InMemoryHistory
from prompt_toolkit.history import History as PromptHistory
from prompt_toolkit.patch_stdout import patch_stdout

from fastzk.cli.completion import paths_like
from fastzk.cli.connection import Connection, may_hold_secret
from fastzk.cli.contexts import read_contexts, user_directory
from fastzk.cli.program import cli, run_line
from fastzk.cli.tokenizer import words_of


class Words(Completer):
    """A command, then what it takes: paths begin with a slash, options with a dash."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def get_completions(self, document: Document, complete_event: CompleteEvent) -> Iterable[Completion]:
        """What the word before the cursor may become."""
        *before, word = document.text_before_cursor.split(" ")
        yield from (
            Completion(each, start_position=-len(word))
            for each in sorted(self._known(before, word))
            if each.lstrip("'").startswith(word)
        )

    def _known(self, before: list[str], word: str) -> Iterable[str]:
        if not before:
            return [*cli.commands, "quit"]
        if word.startswith("/"):
            found = paths_like(self._connection.client, word) if self._connection.is_connected else []
            return [path if words_of(path) == [path] else shlex.quote(path) for path in found]
        command = cli.commands.get(before[0])
        if isinstance(command, click.Group):
            if len(before) == 1:
                return command.commands
            command = command.commands.get(before[1])
        if word.startswith("-") and command is not None:
            return [name for each in command.params if isinstance(each, click.Option) for name in each.opts]
        if before in (["connect"], ["context", "use"], ["context", "remove"]):
            return read_contexts().by_name
        return list(cli.commands) if before == ["help"] else []


class History(FileHistory):
    """What was typed, in a file that only its owner reads."""

    def store_string(self, string: str) -> None:
        """Keeps a line, unless it may hold a secret."""
        if not may_hold_secret(string):
            super().store_string(string)


def kept_history() -> PromptHistory:
    """That of the shells before; without a place for it, that of this one alone."""
    path = user_directory() / "history"
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        path.touch(mode=0o600)
        if path.is_file():  # a link to /dev/null keeps none, and root's would close that to everybody
            path.chmod(0o600)  # also when it was there
        path.open("a").close()
    except OSError as error:
        click.echo(f"fastzk: {path} cannot be written ({error.strerror}), so no history is kept", err=True)
        return InMemoryHistory()
    return History(str(path))


def where(connection: Connection) -> str:
    """What stands before a line."""
    return connection.place.name or connection.place.servers if connection.is_connected else "(not connected)"


def run_shell(connection: Connection) -> None:
    """Until `quit` or Ctrl-D.  Raises ClientTimeoutError when no server answers at the start."""
    connection.is_shell = True
    click.echo(f"connected to {connection.server}; `help` lists the commands, Tab completes")
    history = kept_history()
    session: PromptSession[str] | None = None
    while True:
        try:
            session = session or PromptSession(
                history=history, completer=Words(connection), complete_while_typing=False, enable_suspend=True
            )
            with patch_stdout():  # an event that comes while somebody types is printed above the line
                line = session.prompt(f"{where(connection)}> ")
            if run_line(connection, line) is None:
                return
        except KeyboardInterrupt:
            session = None  # it may have been half way out of its prompt, and would show each letter twice from now on
        except EOFError:
            return
