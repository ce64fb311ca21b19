"""Frozen dataclasses that are quick to make: a node's start makes thirty, and `dataclass` would compile six methods for each."""

from dataclasses import FrozenInstanceError, dataclass, field, fields
from operator import attrgetter
from typing import Any, dataclass_transform


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
def frozen[T](cls: type[T]) -> type[T]:
    """As `dataclass(frozen=True)`, for a class without bases; only `__init__` is compiled."""
    made: Any = dataclass(cls, repr=False, eq=False)  # with slots it would be made twice, and import `inspect`
    names = [each.name for each in fields(made) if each.compare]
    compared = attrgetter(*names) if names else _nothing

    def is_equal(self: T, other: object) -> Any:
        return compared(self) == compared(other) if type(other) is type(self) else NotImplemented

    def hashed(self: T) -> int:
        return hash(compared(self))

    made.__eq__, made.__hash__, made.__repr__, made.__setattr__, made.__delattr__ = is_equal, hashed, _shown, _set_once, _refuse
    return made  # type: ignore[no-any-return]


def _nothing(self: object) -> tuple[()]:
    return ()


def _shown(self: Any) -> str:
    shown = ", ".join(f"{each.name}={getattr(self, each.name)!r}" for each in fields(self) if each.repr)
    return f"{type(self).__qualname__}({shown})"


def _set_once(self: Any, name: str, value: object) -> None:
    known = self.__dict__
    if name in known or name not in self.__dataclass_fields__:
        _refuse(self, name)
    known[name] = value


def _refuse(self: object, name: str) -> None:
    raise FrozenInstanceError(f"{type(self).__qualname__}.{name} cannot be changed; dataclasses.replace() makes another")
