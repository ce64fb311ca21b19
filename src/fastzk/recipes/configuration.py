"""Configuration: values that several processes share, changed together, with their history.

    config = Configuration(client, "/app/config")
    config.watch(use)                                   called with the Settings, now and after each change
    config.read().values["port"]                        5432

    config.update(host="db2", port=5433)                both or neither, over what is there at that moment

    def move(values):
        values["port"] += 1
    config.update(move)                                 the same for what depends on the old values
    config.rollback(config.history()[-2].version)

    /app/config                  all values: one JSON object; the znode's version is theirs
               /0000000006       earlier versions, and the newest, as they were written
               /0000000007

All values are one znode, so whoever reads has those of one version, and any program can read them.  They may have some 500 KB.
A program that writes the znode itself makes a version like any other, but for the history, which has no entry of it.

**What is promised.**  A change is made over exactly the version that it was made from: of changes at the same time none is lost.
It is on a quorum's disks, with its entry in the history, when the call returns; a lost connection or server only delays it.  Ends
of sessions do not touch the values.  A reader may be a moment behind, and never goes back."""

import json
import re
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from functools import partial
from typing import Any, NamedTuple

from fastzk import paths
from fastzk.client.client import Client
from fastzk.client.values import check_function
from fastzk.data import ACL, AUTH_IDS, OPEN_ACL_UNSAFE, ZnodeStat
from fastzk.defs import ANY_VERSION, Perms
from fastzk.errors import BadVersionError, NoNodeError
from fastzk.recipes.watchers import DataWatch
from fastzk.recipes.znodes import checked_client

_NOTHING: Mapping[str, Any] = {}
_MISSING = object()
_PART = "the function has returned a mapping that lacks some of the names: it is not taken; remove them in place, by values.pop()"
_ENTRY = re.compile("[0-9]{10}")  # other children are not of the history


class Settings(NamedTuple):
    """All values, as one change has left them."""

    version: int
    values: dict[str, Any]
    written_at: float  # seconds since 1970; 0 when nothing was written yet


class Told:
    """What one watcher knows.  The znode is there a moment before its first values, and that is no change."""

    def __init__(self) -> None:
        self._is_empty = False

    def take(self, settings: Settings) -> bool:
        """Whether these are news."""
        was_empty, self._is_empty = self._is_empty, not (settings.version or settings.values)
        return not (was_empty and self._is_empty)


def _mappings_in(value: Any) -> Iterator[dict[str, Any]]:
    """All in what JSON can say."""
    if isinstance(value, dict):
        yield value
    for part in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from _mappings_in(part)


def _changed_by(change: Callable[[dict[str, Any]], object], before: dict[str, Any]) -> tuple[dict[str, Any], str]:
    """The values that a function makes; and why what it has returned is not taken for them, if its author may have meant that."""
    values = deepcopy(before)
    own = list(_mappings_in(values))
    made = change(values)
    if not isinstance(made, Mapping) or any(made is each for each in (*own, *_mappings_in(values))):
        return values, ""  # `lambda values: values.pop("db")` gives what it removes
    if not all(name in made for name in values):
        return values, _PART  # `values.pop("gone", {"port": 1})` gives its default
    changed = {name: value for name, value in values.items() if before.get(name, _MISSING) != value}
    return {name: value for name, value in made.items() if name in values or name not in before} | changed, ""


def _encoded(values: Mapping[str, Any]) -> bytes:
    return json.dumps(dict(values), allow_nan=False, sort_keys=True).encode()


def _mark_of(stat: ZnodeStat | None) -> int:
    """What tells values apart where versions do not: those of a znode that is made anew begin again."""
    return stat.mzxid if stat is not None and stat.data_length else 0


class Configuration:
    """The values below one path.  What JSON can say comes back with its type."""

    def __init__(self, client: Client, path: str, versions_kept: int = 20) -> None:
        """versions_kept: how many stay in the history, the newest among them."""
        if versions_kept < 1:
            raise ValueError(f"a history of {versions_kept} versions cannot have the newest one")
        self.client = checked_client(client)
        self.path = path
        self._versions_kept = versions_kept

    def read(self) -> Settings:
        """The values now; none, of version 0, when nothing was written yet.  Raises ValueError when the znode holds others."""
        return self.settings_of(*self._read())

    def _read(self) -> tuple[bytes | None, ZnodeStat | None]:
        try:
            return self.client.get(self.path)
        except NoNodeError:
            return None, None

    def write(self, values: Mapping[str, Any], version: int) -> Settings:
        """Puts these in the place of all values, if those still have the version that was read; gives what is there then.

        version: -1 is any.  Raises BadVersionError when somebody was faster: nothing is changed then.  TypeError or ValueError for
        what JSON cannot say.  After a ConnectionLoss nobody knows whether it was done; read() tells."""
        data = _encoded(values)
        while version == ANY_VERSION:
            stat = self.client.exists(self.path)
            with suppress(BadVersionError):
                return self._write(data, 0 if stat is None else stat.version)
        return self._write(data, version)

    def _write(self, data: bytes, version: int, mark: int | None = None) -> Settings:
        """mark: the _mark_of() what was read, which must still be there."""
        while True:
            asked = self.client.get_acls_async(self.path)
            entries = self._entries()
            try:
                acl, stat = asked.get()
            except NoNodeError:
                self.client.ensure_path(self.path)  # it is the first time
                continue
            if mark is not None and mark != _mark_of(stat):
                raise BadVersionError(self.path)
            transaction = self.client.transaction()
            transaction.set_data(self.path, data, version)
            # Later ones are of the znode that this one is a copy of.
            earlier = [name for name in entries if int(name) <= version]
            for name in earlier[: max(0, len(earlier) + 1 - self._versions_kept)] + entries[len(earlier) :]:
                transaction.delete(paths.join(self.path, name))
            transaction.create(self._entry(version + 1), data, self._acl_of_entry(acl))
            try:
                stat, *_ = transaction.commit(check=True)
                return self.settings_of(data, stat)
            except BadVersionError:
                raise BadVersionError(f"{self.path} has changed since version {version} was read") from None
            except NoNodeError:
                continue  # somebody has removed an old entry, or all

    def _acl_of_entry(self, told: Sequence[ACL]) -> Sequence[ACL]:
        """An entry is a copy of the values, so it has their ACL, unless that is the open one.

        Who may not change an ACL is not told its digests: he gives his default_acl, or else stands in their place himself."""
        own = self.client.default_acl
        known = [each for each in told if each.id.scheme != "digest" or not each.id.id.endswith(":x")]
        if len(known) == len(told):
            return own if tuple(told) == OPEN_ACL_UNSAFE else told
        if tuple(own) != OPEN_ACL_UNSAFE:
            return own
        has_name = any(scheme == "digest" for scheme, _ in self.client.auth_data)
        return [*known, ACL(int(Perms.READ), AUTH_IDS)] if has_name else known

    def update(self, /, change: Callable[[dict[str, Any]], object] | Mapping[str, Any] = _NOTHING, **values: Any) -> Settings:
        """Changes some values, given as for dict.update(), and gives what is there then.

        change: may also be a function that changes the values in place, or returns a new mapping that has all their names: none
        is removed that way, and what it has done in place counts more.  It is called again with newer ones when somebody was
        faster: it must do nothing else.  What it raises is raised, and nothing is changed.
        Raises as write() does, but for BadVersionError; TypeError for an async function."""
        if not callable(change):
            some = dict(change, **values)
            return self._update(lambda all_values: all_values.update(some))
        check_function(change, "change")
        if values:
            raise TypeError("a function makes the change, or values are given: not both")
        return self._update(change)

    def _update(self, change: Callable[[dict[str, Any]], object]) -> Settings:
        while True:
            data, stat = self._read()
            before = self.settings_of(data, stat)
            values, doubt = _changed_by(change, before.values)
            if doubt:
                warnings.warn(f"{self.path}: {doubt}", RuntimeWarning, stacklevel=3)
            data = _encoded(values)
            if data == json.dumps(before.values, sort_keys=True).encode():  # to Python True is 1
                return before
            try:
                return self._write(data, before.version, _mark_of(stat))
            except BadVersionError:
                continue

    def history(self) -> list[Settings]:
        """The versions that are kept, the newest last."""
        asked = [(name, self.client.get_async(paths.join(self.path, name))) for name in self._entries()]
        found = []
        for name, answer in asked:
            try:
                data, stat = answer.get()
            except NoNodeError:
                continue
            found.append(Settings(int(name), json.loads(data), stat.created))
        return found

    def rollback(self, version: int) -> Settings:
        """Makes the values of an earlier version the newest ones, whatever there is.  Raises NoNodeError when it is not kept."""
        try:
            old = json.loads(self.client.get(self._entry(version))[0])
        except NoNodeError:
            raise NoNodeError(f"version {version} of {self.path} is not kept any more, or never was") from None

        def restore(values: dict[str, Any]) -> None:
            values.clear()
            values.update(old)

        with suppress(ValueError):  # somebody has written something else there
            return self._update(restore)
        return self.write(old, ANY_VERSION)

    def watch(self, function: Callable[[Settings], object]) -> DataWatch:
        """Has a function called with the values, now and after each change, for good; what changes several times in a moment may be
        told once.  It ends when the function returns False, or by stop() of what this gives.

        Raises what read() does, and TypeError for an async function."""
        check_function(function, "function")
        return DataWatch(self.client, self.path, partial(self._tell, function, Told()))

    def _tell(self, function: Callable[[Settings], object], told: Told, data: bytes | None, stat: ZnodeStat | None) -> object:
        settings = self.settings_of(data, stat)
        return function(settings) if told.take(settings) else None

    def settings_of(self, data: bytes | None, stat: ZnodeStat | None) -> Settings:
        """What the znode says.  Raises ValueError when it holds something else."""
        if not data or stat is None:
            return Settings(0 if stat is None else stat.version, {}, 0.0)
        try:
            values = json.loads(data)
        except ValueError, RecursionError:
            values = None
        if not isinstance(values, dict):
            raise ValueError(f"{self.path} holds no configuration: {data[:80]!r}")
        return Settings(stat.version, values, stat.last_modified)

    def _entry(self, version: int) -> str:
        return paths.join(self.path, f"{version:010d}")

    def _entries(self) -> list[str]:
        """The names of the versions that are kept, the oldest first."""
        try:
            return sorted(filter(_ENTRY.fullmatch, self.client.get_children(self.path)))
        except NoNodeError:
            return []
