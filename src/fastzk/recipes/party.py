"""Who is there: each member has an ephemeral znode with what it says of itself.

    with Party(client, "/app/members", "host-7:8080") as party:
        print(list(party))

A member stays one until it leaves: after the end of a session it joins again by itself, as soon as there is a server.  Members
that have more to tell than a word, and want to hear of each other, use a Registry (registry.py)."""

from collections.abc import Iterator
from types import TracebackType
from typing import Self
from uuid import uuid4

from fastzk import paths
from fastzk.client.client import Client
from fastzk.errors import NoNodeError
from fastzk.recipes.presence import Presence
from fastzk.recipes.znodes import Identifier, checked_client, data_of, texts_of

_KIND = "__party__"


class Party:
    """One member, or somebody who only looks (kazoo: Party)."""

    def __init__(self, client: Client, path: str, identifier: Identifier = None) -> None:
        """identifier: what the others see of this member."""
        self.client = checked_client(client)
        self.path = path
        self._presence = Presence(client, paths.join(path, uuid4().hex + _KIND), data_of(identifier))

    @property
    def participating(self) -> bool:
        """True from join() to leave(), or until the client is stopped."""
        return self._presence.is_wanted

    def join(self) -> None:
        """Becomes a member.  Does nothing when it is one."""
        self._presence.enter()

    def leave(self) -> bool:
        """Ends the membership; False when there was none."""
        return self._presence.leave()

    def __iter__(self) -> Iterator[str]:
        """The identifiers of all members, in no order."""
        return iter(texts_of(self.client, self.path, self._names()))

    def __len__(self) -> int:
        return len(self._names())

    def __enter__(self) -> Self:
        self.join()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self.leave()

    def _names(self) -> list[str]:
        try:
            return [name for name in self.client.get_children(self.path) if name.endswith(_KIND)]
        except NoNodeError:
            return []
