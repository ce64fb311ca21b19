"""Naming: services say where they are, and are found while they live.

    registry = Registry(client)
    registry.register("web", "10.0.0.1", 80, {"zone": "a"})
    registry.discover("web")                            [Instance(name='web', id='5f0c...', address='10.0.0.1', port=80, ...
    registry.watch("web", balancer.use)                 called with all instances, now and after each change

It serves the members of a cluster as well: a service whose instances are the members, with what they tell of themselves.

    /services                  the registry's path
             /web              a service
                 /5f0c...      an instance: ephemeral, and this record in JSON
                               {"name": "web", "id": "5f0c...", "address": "10.0.0.1", "port": 80, "payload": {"zone": "a"}}

Any program may read it.  Path and record are those of Apache Curator's ServiceDiscovery, so that its services and these find each
other.

**What is promised.**  An instance is there when register() returns; who asks another server may find it a moment later.  It
vanishes when its process dies or is cut off, as soon as its session times out; at once when it is unregistered or its client is
stopped.  Lost connections and servers do not touch it; after the end of a session it comes again as soon as there is a server."""

import json
import logging
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple
from uuid import uuid4

from fastzk import paths
from fastzk.client.client import Client
from fastzk.client.values import check_function
from fastzk.errors import NoNodeError
from fastzk.recipes.presence import Presence
from fastzk.recipes.tree_cache import TreeCache, TreeEvent, TreeEventType
from fastzk.recipes.znodes import checked_client, texts_of

_log = logging.getLogger("fastzk.recipes")


class Instance(NamedTuple):
    """One of those who offer a service."""

    name: str  # of the service
    id: str
    address: str
    port: int | None
    metadata: dict[str, Any]


class Registry:
    """Services by their names.  What is registered here stays for as long as the client has sessions."""

    def __init__(self, client: Client, path: str = "/services") -> None:
        self.client = checked_client(client)
        self.path = path
        self._presences: dict[str, Presence] = {}

    def register(self, name: str, address: str, port: int | None = None, metadata: Mapping[str, Any] | None = None) -> Instance:
        """Offers a service.  metadata: what JSON can say.

        Raises ValueError for a name with a slash, TypeError when JSON cannot say it, and what a Client's create() does."""
        instance = Instance(name, uuid4().hex, address, None if port is None else int(port), dict(metadata or {}))
        presence = Presence(self.client, paths.join(self.service_path(name), instance.id), _encode(instance))
        presence.enter()
        self._presences[instance.id] = presence
        return instance

    def unregister(self, instance: Instance) -> bool:
        """Takes an offer back; False when it was not made here, or is not there any more."""
        presence = self._presences.pop(instance.id, None)
        return presence is not None and presence.leave()

    def services(self) -> list[str]:
        """The names of all services that there ever were, in no order."""
        return self._names(self.path)

    def discover(self, name: str) -> list[Instance]:
        """All instances of a service, in no order; none for one that nobody knows.  Raises ValueError for a name with a slash."""
        service = self.service_path(name)
        return [instance for text in texts_of(self.client, service, self._names(service)) if (instance := decode(text, service))]

    def service_path(self, name: str) -> str:
        """The znode of a service.  Raises ValueError for a name with a slash: it would stand among another one's instances."""
        if "/" in name:
            raise ValueError(f"the name of a service has no slash, as {name!r} does")
        return paths.join(self.path, name)

    def watch(self, name: str, function: Callable[[list[Instance]], object]) -> TreeCache:
        """Has a function called with all instances of a service: before this returns, and after each change, for good.

        It runs on the client's callback thread.  Call close() of what this gives to end it.  Raises as TreeCache.start() does, and
        TypeError for an async function."""
        check_function(function, "function")
        tree = TreeCache(self.client, self.service_path(name), max_depth=1)
        found: dict[str, Instance] = {}
        is_complete = False

        def on_event(event: TreeEvent) -> None:
            nonlocal is_complete
            data = event.event_data
            if event.event_type is TreeEventType.INITIALIZED:
                is_complete = True
            elif data is None or data.path == tree.path:
                return  # the end, or the service's own znode
            else:
                found.pop(data.path, None)
                if event.event_type is not TreeEventType.NODE_REMOVED and (
                    instance := decode(data.data.decode(errors="replace"), tree.path)
                ):
                    found[data.path] = instance
            if is_complete:
                function(list(found.values()))

        tree.listen(on_event)
        tree.start()
        return tree

    def _names(self, path: str) -> list[str]:
        try:
            return self.client.get_children(path)
        except NoNodeError:
            return []


def _encode(instance: Instance) -> bytes:
    record = instance._asdict()
    record["payload"] = record.pop("metadata")
    return json.dumps(record).encode()


def decode(text: str, service: str) -> Instance | None:
    """An instance's record.  None when it is none, which is logged: the others are found all the same."""
    try:
        record = json.loads(text)
        payload = dict(record.get("payload") or {})
        payload.pop("@class", None)  # Curator's word for the type that it had in Java
        return Instance(record["name"], record["id"], record.get("address") or "", record.get("port"), payload)
    except ValueError, KeyError, TypeError, AttributeError, RecursionError:
        _log.warning("below %s is something that is no record of an instance: %r", service, text[:80])
        return None
