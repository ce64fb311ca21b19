"""Everything below a znode, a level at a time, with many requests under way.

Rule: the tree may change meanwhile: what has gone when it is looked at is left out.
Rule: a quota of requests slows a walk down, and does not end it.
Rule: who only looks sees what he may, and is told what not (`closed`); who does more with it must not take a part for all."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager

import click

from fastzk.client import many
from fastzk.client.client import Client
from fastzk.client.patience import patiently
from fastzk.errors import AnswerLostError, FastzkError, NoAuthError, NoNodeError
from fastzk.limits import OUTPUT_BYTES_MAX, PATH_BYTES_MAX

LISTINGS_MAX = 1000  # under way at a time


def levels(
    client: Client, path: str, depth: int | None = None, closed: list[str] | None = None
) -> Iterator[list[tuple[str, Sequence[str]]]]:
    """For each level its znodes, with the names of their children, sorted.  depth: how many levels, None for all.

    closed: takes the paths of those whose children may not be seen.  Raises NoNodeError when the first one is missing; NoAuthError
    when that one is closed, and without a list for the others, too."""
    with listing(client):
        level: list[tuple[str, Sequence[str]]] = [(path, sorted(patiently(client.get_children, path)))]
    while level and depth != 0:
        yield level
        depth = None if depth is None else depth - 1
        lower = paths_in(level)
        level = []
        for start in range(0, len(lower), LISTINGS_MAX):
            level += listed(client, lower[start : start + LISTINGS_MAX], closed)


def paths_in(level: Iterable[tuple[str, Sequence[str]]]) -> list[str]:
    """The children of a level's znodes."""
    return [above + name for parent, names in level if names for above in (parent.rstrip("/") + "/",) for name in names]


def below(client: Client, path: str, closed: list[str] | None = None) -> list[str]:
    """The paths of all znodes below one, level by level.  closed: as for levels()."""
    return [each for level in levels(client, path, None, closed) for each in paths_in(level)]


@contextmanager
def listing(client: Client) -> Iterator[None]:
    """Names a znode whose children are more than a server tells, if it knows no pages."""
    try:
        yield
    except AnswerLostError as error:
        path = str(error)
        stat = client.exists(path)
        if stat is None or stat.numChildren * PATH_BYTES_MAX < OUTPUT_BYTES_MAX:
            raise
        told = (
            f"{path} has {stat.numChildren} children, and a list of them is more than a server sends ({OUTPUT_BYTES_MAX >> 20} MB)"
        )
        raise click.ClickException(told) from error


def tell_closed(closed: Sequence[str]) -> int:
    """Says what could not be seen; gives the exit code."""
    for path in closed:
        click.echo(f"fastzk: the ACL of {path} does not let you see what is below it", err=True)
    return 1 if closed else 0


def listed(client: Client, asked: Sequence[str], closed: list[str] | None = None) -> Iterator[tuple[str, Sequence[str]]]:
    """The children of each that is there, sorted.  closed: as for levels()."""
    for path, answer in zip(asked, many.get_children(client, asked), strict=True):
        names = _listed_alone(client, path) if isinstance(answer, AnswerLostError) else answer
        if not isinstance(names, FastzkError):
            yield path, sorted(names) if names else ()  # most have none: nothing is kept for them
        elif isinstance(names, NoAuthError) and closed is not None:
            closed.append(path)
        elif not isinstance(names, NoNodeError):
            raise names


def _listed_alone(client: Client, path: str) -> Sequence[str] | FastzkError:
    try:
        with listing(client):
            return patiently(client.get_children, path)
    except (NoAuthError, NoNodeError) as error:
        return error
