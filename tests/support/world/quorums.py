"""Whose disks must hold a block before anybody applies it, while the members change.

A leader counts by the newest membership in its log, committed or not.  So a block was committed by the last membership that was
applied before it, or by one that a leader has had since."""

from collections.abc import Collection

from fastzk.raft.membership import Membership


class Quorums:
    """The memberships by which the next block may have been committed."""

    def __init__(self, first: Membership) -> None:
        # By the index at which its block ends.  Leaders of several epochs may each have had one there.
        self._memberships: set[tuple[int, Membership]] = {(0, first)}
        self._applied_index = 0

    def led(self, index: int, membership: Membership) -> None:
        """A leader has this one in force."""
        if index >= self._applied_index:
            self._memberships.add((index, membership))

    def applied(self, index: int, membership: Membership) -> None:
        """The block that brings this one is applied: earlier ones commit nothing any more."""
        self._applied_index = index
        self._memberships = {(index, membership), *(held for held in self._memberships if held[0] > index)}

    def is_quorum(self, node_ids: Collection[int]) -> bool:
        """Whether these are one, of any of them."""
        return any(
            all(2 * sum(voter in node_ids for voter in voters) > len(voters) for voters in (each.voters, each.old_voters) if voters)
            for _, each in self._memberships
        )
