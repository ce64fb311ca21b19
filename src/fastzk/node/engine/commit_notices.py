"""The news of commits on its way to the other nodes: Appends of the consensus that bring no blocks.

A follower that is told of each commit wakes up twice for each write.  If nobody there waits for it, the news can go with the next
block.  So it leaves at once to a node whose workers wait for changes, or which has just passed on writes of its clients, whose
results depend on it; to any other after NEWS_MS_MAX at the latest.

Rule: what is newer makes older news superfluous, but a heartbeat (its probe is not 0) is to be answered, and always leaves."""

from __future__ import annotations

from fastzk.limits import EAGER_MS, NEWS_MS_MAX
from fastzk.node.engine.ports import Nodes
from fastzk.raft.messages import Append, Message


class Listener:
    """One other node."""

    def __init__(self, node_id: int) -> None:
        self.node_id = node_id
        self.news: Append | None = None  # that waits
        # Whether it has called itself patient, and until when it is not, since it has passed on writes.
        self.is_patient = False
        self.eager_until_ms = 0


class CommitNotices:
    """One leader's."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._listeners: dict[int, Listener] = {}
        self.has_news = False  # some may wait
        # When what waits is to leave at the latest; 0: nothing waits.
        self.due_ms = 0

    def _listener(self, node_id: int) -> Listener:
        listener = self._listeners.get(node_id)
        if listener is None:
            listener = self._listeners[node_id] = Listener(node_id)
        return listener

    def on_message(self, node_id: int, is_patient: bool) -> None:
        """A node has said whether nobody there waits for changes."""
        self._listener(node_id).is_patient = is_patient

    def passed_on(self, node_id: int, now_ms: int) -> None:
        """A node has passed on writes of its clients."""
        self._listener(node_id).eager_until_ms = now_ms + EAGER_MS

    def send(self, node_id: int, message: Message) -> None:
        """Sends what the consensus says: blocks at once, since a disk waits for them; the news of a commit when it is time."""
        if isinstance(message, Append):
            self._put(self._listener(node_id), message)
        else:
            self._nodes.send(node_id, message)

    def _put(self, listener: Listener, message: Append) -> None:
        older, listener.news = listener.news, None
        if older is not None and older.probe and (message.ranges or not message.probe):
            self._nodes.send(listener.node_id, older)  # of all else the newer one says the same
        if message.ranges:
            self._nodes.send(listener.node_id, message)
        else:
            listener.news, self.has_news = message, True

    def clear(self) -> None:
        """This node does not lead any more."""
        for listener in self._listeners.values():
            listener.news = None
        self.has_news, self.due_ms = False, 0

    def tell(self, now_ms: int, members: tuple[int, ...]) -> None:
        """Sends what may not wait; a turn ends.

        Who is no member any more is told at once: there is no next block for it, and soon no way to it."""
        if not self.due_ms:
            self.due_ms = now_ms + NEWS_MS_MAX
        is_due = now_ms >= self.due_ms
        self.has_news = False
        for listener in self._listeners.values():
            if (news := listener.news) is None:
                continue
            may_wait = listener.is_patient and now_ms >= listener.eager_until_ms
            if is_due or news.probe or not may_wait or listener.node_id not in members:
                self._nodes.send(listener.node_id, news)
                listener.news = None
            else:
                self.has_news = True
        if not self.has_news:
            self.due_ms = 0
