"""fastzk: a coordination service with ZooKeeper's data model and guarantees.

What users need is `from fastzk import Client`, or AsyncClient."""

from fastzk.version import VERSION
lazy from fastzk.client.aio import AsyncClient  # a node needs neither
lazy from fastzk.client.client import Client

__all__ = ["AsyncClient", "Client"]
__version__ = VERSION
