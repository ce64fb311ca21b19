"""Goal: what is made field by field is what its type makes of the same values.

Method: every field gets a value that no other has, so one that is forgotten, or put into another's place, is seen."""

import inspect
from collections.abc import Callable

import pytest

from fastzk.raft import making, messages, ready


@pytest.mark.parametrize(
    ("make", "kind", "values"),
    [
        (making.make_range, messages.Range, (1, 2, 3, 4, b"payload", None)),
        (making.make_append, messages.Append, (1, 2, 3, 4, (), 5, 6)),
        (making.make_reply, messages.AppendReply, (1, 2, True, 3, 4, 5, 6, False, True, 7)),
        (making.make_ready, ready.Ready, ((1, 2), 3, (), 4, ((5, None),), (), True, None, False)),
    ],
)
def test_what_is_made_field_by_field_is_whole(make: Callable, kind: type, values: tuple) -> None:
    names = [name for name in dir(kind) if inspect.isdatadescriptor(getattr(kind, name)) and not name.startswith("__")]
    made, asked = make(*values), kind(*values)
    assert [getattr(made, name) for name in names] == [getattr(asked, name) for name in names]
