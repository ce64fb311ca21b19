"""The news of commits on its way to the other nodes: Appends of the consensus that bring no blocks.

A follower that is told of each commit wakes up twice for each write.  If nobody there waits for it, the news can go with the next
block.  So it leaves at once to a node whose workers wait for changes, or which has just passed on writes of its clients, whose
results depend on it; to any other after NEWS_MS_MAX at the latest.

A follower whose writes alone have come from other nodes for the newest block need not wait for the news at all: the leader's log
thread tells it when the block is on this disk, and it commits by itself once it is on its own.  That spares it the way here and
back.  Where several wait, another block is about to follow and bring the news, and more messages would only cost; unless that one
has left without it, as where nodes are far apart.  Then each is told of the blocks before it.

Rule: what is newer makes older news superfluous, but a heartbeat (its probe is not 0) is to be answered, and always leaves."""

from __future__ import annotations

from fastzk.limits import EAGER_MS, NEWS_MS_MAX
from fastzk.node.engine.ports import Nodes
from fastzk.raft.making import make_synced
from fastzk.raft.messages import Append, AppendReply, Message
from fastzk.raft.peer import Peer

SEVERAL = -1


class Listener:
    """One other node."""

    def __init__(self, node_id: int) -> None:
        self.node_id = node_id
        self.news: Append | None = None  # that waits
        # Whether it has called itself patient, and until when it is not, since it has passed on writes.
        self.is_patient = False
        self.eager_until_ms = 0
        # How far it has said that its disk has the log, and how far it was told that of ours: what both have it knows as committed.
        self.synced_index = self.told_index = 0


class CommitNotices:
    """One leader's."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._listeners: dict[int, Listener] = {}
        self.has_news = False  # some may wait
        # When what waits is to leave at the latest; 0: nothing waits.
        self.due_ms = 0
        # The node that has passed on writes for the next block, or SEVERAL; the only one for the newest block.  0: none.
        self._next_origin = self._origin = 0

    def _listener(self, node_id: int) -> Listener:
        listener = self._listeners.get(node_id)
        if listener is None:
            listener = self._listeners[node_id] = Listener(node_id)
        return listener

    def on_message(self, node_id: int, reply: AppendReply) -> None:
        """A node has said what it has, and whether nobody there waits for changes."""
        listener = self._listener(node_id)
        listener.is_patient = reply.is_patient
        listener.synced_index = 0 if reply.is_rejected else reply.index

    def passed_on(self, node_id: int, now_ms: int) -> None:
        """A node has passed on writes of its clients."""
        self._listener(node_id).eager_until_ms = now_ms + EAGER_MS
        self._next_origin = node_id if self._next_origin in (0, node_id) else SEVERAL

    def proposed(self) -> None:
        """A block was made of what was passed on."""
        node_id, self._next_origin = self._next_origin, 0
        self._origin = node_id if node_id > 0 and self._nodes.knows_synced(node_id) else 0

    def prepare(self, peer: Peer, is_synced: bool, now_ms: int) -> bool:
        """The engine is about to wait; is_synced: its disk has all.  True: the log thread has been given something to say."""
        if peer.is_commit_late():
            self._tell_synced(peer, now_ms)
        if not self._origin or (synced := peer.synced_ahead(self._origin)) is None:
            return False
        if not is_synced:
            self._nodes.prepare(self._origin, synced, False)
        elif self._listener(self._origin).told_index < synced.index and self._nodes.send(self._origin, synced):
            self.told(synced.index)
        return not is_synced

    def _tell_synced(self, peer: Peer, now_ms: int) -> None:
        """Tells all who have passed on writes how far this node's disk is."""
        index = peer.synced_index
        for node_id, listener in self._listeners.items():
            if listener.told_index >= index or now_ms >= listener.eager_until_ms or not self._nodes.knows_synced(node_id):
                continue
            synced = peer.synced_ahead(node_id)
            if synced is not None and self._nodes.send(node_id, make_synced(synced.sender, synced.epoch, index, synced.directory)):
                listener.told_index = index

    def told(self, index: int) -> None:
        """That was said, up to this index."""
        self._listener(self._origin).told_index = index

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
            listener.synced_index = listener.told_index = 0
        self._next_origin = self._origin = 0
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
            is_known = min(listener.synced_index, listener.told_index) >= news.committed_index
            may_wait = is_known or (listener.is_patient and now_ms >= listener.eager_until_ms)
            if is_due or news.probe or not may_wait or listener.node_id not in members:
                self._nodes.send(listener.node_id, news)
                listener.news = None
            else:
                self.has_news = True
        if not self.has_news:
            self.due_ms = 0
