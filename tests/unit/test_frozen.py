"""Goal: a class that is `frozen` does what it would as a frozen dataclass.

Method: each test runs with both decorators."""

import copy
import pickle
from dataclasses import FrozenInstanceError, dataclass, field, fields, replace

import pytest

from fastzk.frozen import frozen
from fastzk.raft.membership import Membership
from fastzk.wire.ensemble import Resend
from fastzk.wire.maintenance_messages import Ask, Offer


@pytest.fixture(params=[frozen, dataclass(frozen=True)], ids=["frozen", "dataclass"])
def login(request):
    @request.param
    class Login:
        user: str
        secret: str = field(default="", repr=False)
        tries: int = field(default=0, compare=False)

    return Login


def test_it_is_equal_and_hashed_by_what_is_compared(login) -> None:
    assert login("a", "b", 1) == login("a", secret="b", tries=2)
    assert len({login("a", "b", 1), login("a", "b", 2), login("a", "c"), login("c", "b")}) == 3
    assert login("a", "b") != login("a", "c")
    assert login("a", "b") != ("a", "b")


def test_it_is_shown_without_its_secrets(login) -> None:
    assert repr(login("a", "b")) == f"{login.__qualname__}(user='a', tries=0)"


@pytest.mark.parametrize("name", ["user", "secret", "other"])
def test_nothing_is_changed_added_or_removed(login, name: str) -> None:
    made = login("a")
    with pytest.raises(FrozenInstanceError):
        setattr(made, name, "b")
    with pytest.raises(FrozenInstanceError):
        delattr(made, name)
    assert vars(made) == {"user": "a", "secret": "", "tries": 0}


def test_it_is_a_dataclass(login) -> None:
    assert [each.name for each in fields(login)] == list(login.__match_args__) == ["user", "secret", "tries"]
    assert replace(login("a", "b"), user="c") == login("c", "b")


def test_messages_of_two_kinds_differ_whatever_they_hold() -> None:
    assert Ask(1, 2, 3) != Offer(1, 2, 3)
    assert {Resend(), Resend()} == {Resend()}


def test_copies_have_what_was_computed_when_it_was_made() -> None:
    made = Membership((1, 2), (3,))
    for copied in (copy.deepcopy(made), pickle.loads(pickle.dumps(made))):
        assert (copied, copied.ids) == (made, (1, 2, 3))
