"""How a connection comes in, and is sent to another node.  The rest is not for Python: see serve.pyi."""

from collections.abc import Iterable

from fastzk.node.worker.connection_table import Slots

class SessionOpen(Slots):
    """Newcomers of one worker."""

    def let_in_slot(self, slot: int, ids: bytes) -> None:
        """Serve a connection inside TLS from now on: who it is, as a vector of Id."""

    def set_super_users(self, users: Iterable[str]) -> None:
        """Say who may do everything, as `x509:NAME` for a certificate; others are not this one's business."""

    def take_ahead(self) -> tuple[int, int] | None:
        """The zxid of a client that was sent away before the last call, and the last one here, if that is still the lower."""

    def send_clients_on(self, count: int, are_native: bool = True) -> int:
        """Tell so many native clients that wait for nothing to go on at nodes with fewer, or close connections of the others, each
        session's once; gives how many there were."""

    def send_all_on(self) -> int:
        """Tell all native clients that follow to go on at other nodes, since this one ends; gives how many there were.

        What they wait for they ask again there.
        """
