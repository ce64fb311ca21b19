"""The requests of a worker's connections.  Python's face of them is in serve.pyi."""

from fastzk.node.worker.watch_requests import WatchRequests

class Requests(WatchRequests): ...
