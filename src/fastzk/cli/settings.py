"""The commands about the settings of a node: what one that runs uses, and what a zoo.cfg would come to.

Both need no server, and no other command waits for what they need."""

from collections.abc import Sequence
from pathlib import Path

import click

from fastzk.cli.connection import Connection, pass_connection
lazy from fastzk.node.main import check as check_file
lazy from fastzk.node.process.settings import read_settings
lazy from fastzk.storage.data_directory import one_below
lazy from fastzk.storage.disk import RealDisk


@click.command()
@click.argument("data_dir", type=click.Path(exists=True, file_okay=False, path_type=Path))
@pass_connection
def show(connection: Connection, data_dir: Path) -> None:
    """What the node of DATA_DIR was started with, and where each value comes from."""
    try:
        settings = read_settings(data_dir)
    except FileNotFoundError:
        raise click.ClickException(f"{data_dir}: no node has been started here{one_below(RealDisk(), str(data_dir))}") from None
    widths = [max(map(len, column)) for column in list(zip(*settings, strict=True))[:2]]
    lines = (f"{option:{widths[0]}}  {value:{widths[1]}}  {origin}" for option, value, origin in settings)
    connection.say([each._asdict() for each in settings], "\n".join(lines))


@click.command(context_settings={"ignore_unknown_options": True})
@click.argument("file", type=click.Path(exists=True, dir_okay=False))
@click.argument("node_options", nargs=-1, type=click.UNPROCESSED)
def check(file: str, node_options: Sequence[str]) -> None:
    """What becomes of each line of a zoo.cfg.  NODE_OPTIONS are those that fastzk-node is given besides.

    Gives 1 when no node would start so."""
    check_file(["--check", file, *node_options])


COMMANDS = [show, check]
