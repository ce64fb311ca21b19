"""Whom a node talks to: the members as its log has them, who was a member of late, and who says that it is one.

Rule: a node that is no member yet, as far as it knows, talks to those of --peers, and for them --peers counts: while it takes over
an old log it meets members as they once were, and must not lose its leader over an address of then.  It may meet its
own number there, too: so until it is level, --peers also counts for each node that says the same of itself.
Rule: a former member is kept for FORMER_MS, since it must hear that it is none any more; so is a node that we have heard of and
that is no member as far as we know: we may be the ones who know too little."""

from fastzk.addresses import Address, AddressError
from fastzk.config import NodeConfig
from fastzk.node.engine.logged_members import NOWHERE, LoggedMembers
from fastzk.node.engine.ports import Nodes
from fastzk.raft.messages import ProtocolError, Range
from fastzk.state.members import Members
from fastzk.storage.data_directory import IdentityError

FORMER_MS = 9_000  # shorter than the log's patience with who is missed (transport/dialer.py): a former member may have ended


class PeerAddresses:
    """One node's.  Follows the log by way of the roster, and tells the links."""

    def __init__(self, config: NodeConfig, logged_members: LoggedMembers, nodes: Nodes) -> None:
        self._config = config
        self._logged_members = logged_members
        self._nodes = nodes
        # Nodes that are no members as far as we know: (address, until when it is kept).
        self._others: dict[int, tuple[Address, int]] = {}
        # Those for which --peers counts in spite of the log.
        self._as_given: set[int] = set()
        _refuse_to_be_alone(config, logged_members.in_force)
        for node_id, directory in logged_members.in_force.directories.items():
            nodes.replace_directory(node_id, 0, directory)
        self._tell()

    @property
    def members(self) -> Members:
        """Those in force."""
        return self._logged_members.in_force

    @property
    def own(self) -> Address | None:
        """Where this node was told to be reached; None for one that stands alone."""
        return self._config.peers.get(self._config.node_id)

    def log_changed(self, cut: int | None, appended: tuple[Range, ...], now_ms: int) -> None:
        """The log was cut after an index, and has grown by these batches."""
        former = self._logged_members.in_force
        if cut is not None:
            self._logged_members.cut(cut)
        for batch in appended:
            self._logged_members.append(batch)
        if self._logged_members.in_force is former:
            return
        for each in former.members:
            if self._logged_members.in_force.get(each.node_id) is None:
                self._others[each.node_id] = (each.address, now_ms + FORMER_MS)
        for each in self._logged_members.in_force.members:
            if (before := former.directories.get(each.node_id, 0)) != each.directory:
                self._nodes.replace_directory(each.node_id, before, each.directory)
        self._tell()

    def on_message(self, sender: int, text: str, now_ms: int, *, is_taking_over: bool) -> None:
        """A node says where it is reached; empty: nowhere.  Raises ProtocolError for what is no address."""
        given = self._config.peers.get(sender)
        agreeing = {sender} if given is not None and str(given) == text else set()
        as_given = self._as_given - {sender} | agreeing if is_taking_over else set()
        if as_given != self._as_given:
            self._as_given = as_given
            self._tell()
        if not text or sender in self._logged_members.in_force.addresses:
            return
        try:
            address = Address.decode(text)
        except AddressError as error:
            raise ProtocolError(f"node {sender}: {error}") from error
        known = self._others.get(sender)
        self._others[sender] = (address, now_ms + FORMER_MS)
        if known is None or known[0] != address:
            self._tell()

    def tick(self, now_ms: int) -> None:
        """Forgets those that were kept for long enough."""
        gone = [node_id for node_id, (_, until_ms) in self._others.items() if now_ms > until_ms]
        for node_id in gone:
            del self._others[node_id]
        if gone:
            self._tell()

    def _tell(self) -> None:
        in_force = self._logged_members.in_force.addresses
        members = {node_id: address for node_id, address in in_force.items() if address != NOWHERE}
        # What the log says counts, unless we are no member yet; of a member that it does not know how to reach the option tells.
        is_member = self._config.node_id in in_force
        given = {
            each: where
            for each, where in self._config.peers.items()
            if not is_member or in_force.get(each) == NOWHERE or each in self._as_given
        }
        others = {node_id: address for node_id, (address, _) in self._others.items()}
        self._nodes.set_addresses({**others, **members, **given})


def _refuse_to_be_alone(config: NodeConfig, members: Members) -> None:
    """A node that was alone from its first day, and is told of others now.  Raises IdentityError.

    If the others know it as one of them, its directory is a copy from before: it would lead at once, and answer writes that they
    never see.  Whoever has gone back to one node by reconfig is alone on purpose."""
    others = sorted(set(config.peers) - {config.node_id})
    if not others or members.version or [each.node_id for each in members.members] != [config.node_id]:
        return
    own = config.peers[config.node_id]
    raise IdentityError(
        f"{config.data_dir}: says that node {config.node_id} decides alone, and --peers names {', '.join(map(str, others))}, too. "
        f"If those have its data already, this directory is an old copy: start with an empty --data-dir. If they are to join it, "
        f"start with --peers {config.node_id}={own} and add them by reconfig"
    )
