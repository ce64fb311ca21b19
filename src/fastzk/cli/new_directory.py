"""What people are told when a command that makes a data directory does not get to its end."""

import os
from collections.abc import Iterator
from contextlib import contextmanager

import click

lazy from fastzk.storage.data_directory import IDENTITY_NAME, IdentityError


@contextmanager
def making_directory(path: str) -> Iterator[None]:
    """Around the making of a data directory.  Who interrupts that is told whether it is made: on an empty one a node starts."""
    identity = f"{path}/{IDENTITY_NAME}"
    was_used = os.path.exists(identity)
    try:
        yield
    except IdentityError as error:
        raise click.ClickException(str(error)) from error
    except KeyboardInterrupt, SystemExit:
        is_made = not was_used and os.path.exists(identity)
        said = "is made all the same" if is_made else "is not made: do this again before its node is started"
        click.echo(f"\nfastzk: interrupted; {path} {said}", err=True)
        raise
