"""Requests that arm and remove watches.  Python's face of them is in serve.pyi."""

from fastzk.node.worker.credentials import Credentials

class WatchRequests(Credentials): ...
