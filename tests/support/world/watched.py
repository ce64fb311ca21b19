"""Parts of a simulated node that tell the judges what they do."""

from collections.abc import Callable, Sequence

from fastzk.node.engine.core import NodeCore
from fastzk.raft.messages import Payload, Range
from support.appender import SimulatedAppender


class WatchedCore(NodeCore):
    """The production core; what it applies is shown to the judge."""

    on_applied: Callable[[Range], None]

    def _apply(self, batch: Range) -> None:
        super()._apply(batch)
        self.on_applied(batch)


class WatchedAppender(SimulatedAppender):
    """The log thread's twin; says what it is given, and when it is told to cut."""

    on_block: Callable[[Payload], None]
    on_cut: Callable[[], None]

    def append(self, payloads: Sequence[Payload]) -> None:
        super().append(payloads)
        for payload in payloads:
            self.on_block(payload)

    def cut(self, removed: Sequence[int], target: int, target_offset: int, end: tuple[int, int, int, int]) -> None:
        super().cut(removed, target, target_offset, end)
        self.on_cut()
