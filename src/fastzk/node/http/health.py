"""Whether a node lives, and whether it serves, with the reason in words: for probes, which read the status, and for people.

    live    no: its engine has stood still for STILL_S_MAX seconds; to start it anew may help
    ready   no: clients that come now are turned away, or it does not count for a majority yet; to wait, or to mend what the
            reason names, helps

Rule: who starts, reads a long log or has lost its ensemble is live: whoever is started anew then only begins once more."""

from __future__ import annotations

from http import HTTPStatus

from fastzk.node.admin.four_letter_words import NodeFacts
from fastzk.node.admin.zk_config_text import add_command
from fastzk.node.http.command_fields import members

STILL_S_MAX = 30


def live(still_s: int) -> tuple[HTTPStatus, str]:
    """The answer for who asks whether it lives; still_s: for so many seconds the engine has not moved."""
    if still_s > STILL_S_MAX:
        return HTTPStatus.SERVICE_UNAVAILABLE, f"not live: the engine has stood still for {still_s} s"
    return HTTPStatus.OK, "live"


def ready(facts: NodeFacts, answering: int, still_s: int) -> tuple[HTTPStatus, str]:
    """The answer for who asks whether clients are served; answering: how many workers have said something."""
    if facts.is_serving and not facts.is_read_only and not facts.is_rejoining:
        if not facts.engine["disk_full"]:
            return HTTPStatus.OK, f"ready: {_role(facts)}"
        if facts.mode != "standalone":  # others' disks write for its clients, too
            return HTTPStatus.OK, f"ready: {_role(facts)}; its disk is full"
    return HTTPStatus.SERVICE_UNAVAILABLE, f"not ready: {_obstacle(facts, answering, still_s)}"


def _role(facts: NodeFacts) -> str:
    if facts.mode in ("follower", "observer"):
        return f"{facts.mode} of node {facts.engine['leader_id']}"
    return facts.mode


def _obstacle(facts: NodeFacts, answering: int, still_s: int) -> str:
    """What keeps it from serving."""
    if not facts.engine["ticks"]:
        return "it reads its snapshot and its log"
    if facts.engine["disk_full"]:
        return "its disk is full, and its log waits for room, with all writes and new clients; it goes on by itself"
    if still_s > 1:
        return f"the engine has stood still for {still_s} s"
    if not answering:
        return "no worker answers; they are started anew when they have ended"
    if facts.is_rejoining:
        return f"it is new or has lost data, and does not count before node {facts.engine['leader_id']} has brought it level"
    if facts.engine["leader_id"]:
        return f"it has to catch up with node {facts.engine['leader_id']}, which leads"
    known = members(facts)
    if known and facts.node_id not in {each.node_id for each in known}:
        every = ", ".join(str(each.node_id) for each in known)
        return f"it is no member of its ensemble (nodes {every}): end it, or add it again by reconfig"
    voters = [each for each in known if not each.is_observer]
    missing = [each for each in voters if each.node_id not in (facts.node_id, *facts.heard)]
    needed = len(voters) // 2 + 1 if facts.zxid else len(voters)  # all of them found the ensemble
    is_voter = facts.node_id in {each.node_id for each in voters}
    is_unsound = bool(is_voter and facts.zxid and facts.engine["rejoining"])
    others_unsound = facts.engine["heard_unsound"] if facts.zxid else 0  # founders do not count yet, and need not
    if len(voters) - len(missing) - is_unsound - others_unsound >= needed:
        return "no leader is known; an election is under way"
    reasons = []
    if missing:
        reasons.append("nothing is heard of " + ", ".join(f"node {each.node_id} at {each.address}" for each in missing))
    if is_unsound:
        reasons.append("this one has no vote, since it is new or has lost data")
    if others_unsound:
        reasons.append(f"no vote comes from {others_unsound} of those that are heard: they are new or have lost data")
    more = "; who only reads is served" if facts.is_read_only else ""
    if not facts.zxid:  # who is no member yet is not answered by those that run
        own = next(each for each in known if each.node_id == facts.node_id)
        more += f"; or it is to be added: `{add_command(own.node_id, own.address, own.is_observer)}`"
    return f"no leader is known, and {needed} of {len(voters)} voters must be there: {'; '.join(reasons)}{more}"
