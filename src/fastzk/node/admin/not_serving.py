"""Why a node does not serve, in words for its operator: /health/ready tells them, and `envi`, for `fastzk status`.

Rule: values in, text out."""

from fastzk.limits import TEND_TICKS, TICK_MS
from fastzk.node.admin.four_letter_words import NodeFacts
from fastzk.node.admin.zk_config_text import MemberLine, add_command, members_of

FIRST_MS = 1000  # nodes that run have been heard by then, as a rule
ENGINE_STILL = "its engine stands still: was it stopped, or swapped out?"


def has_just_begun(facts: NodeFacts) -> bool:
    """Whether its engine is in the first second behind its start."""
    return facts.engine["ticks"] * TEND_TICKS * TICK_MS <= FIRST_MS


def why_not_serving(facts: NodeFacts) -> str:
    """What is missing, as far as its engine has said."""
    if not facts.engine["ticks"]:
        return "it reads its snapshot and its log"
    if facts.engine["disk_full"]:
        return "its disk is full, and its log waits for room, with all writes and new clients; it goes on by itself"
    if facts.engine["disk_stalled"]:
        return "its disk is stalled: it has not stored what it was given seconds ago"
    if facts.engine["leader_id"] and facts.engine["unheard"]:
        return f"it hears its leader, node {facts.engine['leader_id']}, and is not heard by it: can it connect to the other nodes?"
    if facts.engine["leader_id"] and facts.engine["fetch_bytes"]:
        return f"it fetches a snapshot: {facts.engine['fetched_bytes']:,} of {facts.engine['fetch_bytes']:,} bytes have come"
    lacked = facts.engine["writes_lacked"]
    left = f": {lacked:,} {'write is' if lacked == 1 else 'writes are'} still to be applied" if lacked else ""
    if facts.engine["leader_id"] and facts.is_rejoining:  # its workers may still know the leader of an engine that has ended
        return f"it is new or has lost data, and does not count before node {facts.engine['leader_id']} has brought it level{left}"
    if facts.engine["leader_id"]:
        return f"it has to catch up with node {facts.engine['leader_id']}, which leads{left}"
    known = members_of(facts.membership)
    if known and facts.node_id not in {each.node_id for each in known}:
        every = ", ".join(str(each.node_id) for each in known)
        return f"it is no member of its ensemble (nodes {every}): end it, or add it again by reconfig"
    if facts.engine["outside"] and not facts.engine["founding"]:  # it has started since, and applies nothing without a leader
        return "it is no member of its ensemble: end it, or add it again by reconfig"
    if not facts.zxid and (callers := sorted(facts.foreign - facts.heard - {each.node_id for each in known})):
        called = f"it has no data, and is called by node {', '.join(map(str, callers))}, which --peers does not name"
        return f"{called}: if it is of their ensemble, name today's members there, and start it with an empty --data-dir"
    voters = [each for each in known if not each.is_observer]
    missing = [each for each in voters if each.node_id not in (facts.node_id, *facts.heard)]
    is_founded = not facts.engine["founding"]
    needed = len(voters) // 2 + 1 if is_founded else len(voters)
    is_voter = facts.node_id in {each.node_id for each in voters}
    is_unsound = bool(is_voter and is_founded and facts.engine["rejoining"])
    others_unsound = facts.engine["heard_unsound"] if is_founded else 0  # founders do not count yet, and need not
    silent = [each for each in missing if each.node_id not in facts.foreign]
    if not known or (is_founded and len(voters) - len(missing) - is_unsound - others_unsound >= needed):
        unheard = f", or the others follow one that is not heard here: {_named(silent)}" if silent else ""
        return f"no leader is known; an election is under way{unheard}"
    if silent and has_just_begun(facts):
        return "it has only just begun to listen for the others"
    reasons = []
    if silent:
        reasons.append(f"nothing is heard of {_named(silent)}")
    if refusals := facts.engine["peer_tls_refusals"]:
        reasons.append(f"TLS fails with {refusals} of the others, and the log says whose certificate is refused")
    if foreign := [each for each in voters if each.node_id in facts.foreign and (each in missing or not is_founded)]:
        reasons.append(f"this one and {_named(foreign)} are not of one ensemble, or not of one restore or import")
    if is_unsound:
        reasons.append("this one has no vote, since it is new or has lost data")
    if others_unsound:
        reasons.append(f"no vote comes from {others_unsound} of those that are heard: they are new or have lost data")
    if not reasons:
        reasons.append("they have not begun with this one")
    more = "; who only reads is served" if facts.is_read_only else ""
    if not is_founded and not facts.zxid:  # who is no member yet is not answered by those that run
        own = next(each for each in known if each.node_id == facts.node_id)
        more += f"; or it is to be added: `{add_command(own.node_id, own.address, own.is_observer)}`"
    return f"no leader is known, and {needed} of {len(voters)} voters must be there: {'; '.join(reasons)}{more}"


def _named(members: list[MemberLine]) -> str:
    return ", ".join(f"node {each.node_id} at {each.address}" for each in members)
