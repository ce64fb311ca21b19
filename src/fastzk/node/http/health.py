"""Whether a node lives, and whether it serves, with the reason in words: for probes, which read the status, and for people.

    live    no: its engine has stood still for STILL_S_MAX seconds; to start it anew may help
    ready   no: clients that come now are turned away, or it does not count for a majority yet; to wait, or to mend what the
            reason names, helps

Rule: who starts, reads a long log or has lost its ensemble is live: whoever is started anew then only begins once more."""

from http import HTTPStatus

from fastzk.node.admin.four_letter_words import NodeFacts
from fastzk.node.admin.not_serving import has_just_begun, why_not_serving

STILL_S_MAX = 30


def live(still_s: int) -> tuple[HTTPStatus, str]:
    """The answer for who asks whether it lives; still_s: for so many seconds the engine has not moved."""
    if still_s > STILL_S_MAX:
        return HTTPStatus.SERVICE_UNAVAILABLE, f"not live: the engine has stood still for {still_s} s"
    return HTTPStatus.OK, "live"


def ready(facts: NodeFacts, answering: int, still_s: int) -> tuple[HTTPStatus, str]:
    """The answer for who asks whether clients are served; answering: how many workers have said something."""
    if facts.is_serving and not facts.is_read_only and not facts.is_rejoining:
        disk = "full" if facts.engine["disk_full"] else "stalled" if facts.engine["disk_stalled"] else ""
        if not disk:
            return HTTPStatus.OK, f"ready: {_role(facts)}"
        if facts.mode != "standalone":  # others' disks write for its clients, too
            return HTTPStatus.OK, f"ready: {_role(facts)}; its disk is {disk}"
    return HTTPStatus.SERVICE_UNAVAILABLE, f"not ready: {_obstacle(facts, answering, still_s)}"


def _role(facts: NodeFacts) -> str:
    if facts.mode in ("follower", "observer"):
        return f"{facts.mode} of node {facts.engine['leader_id']}"
    return facts.mode


def _obstacle(facts: NodeFacts, answering: int, still_s: int) -> str:
    """What keeps it from serving: here the engine and the workers are seen from outside."""
    if facts.engine["ticks"] and not facts.engine["disk_full"]:
        if still_s > 1:
            return f"the engine has stood still for {still_s} s"
        if not answering and facts.open_descriptors >= facts.descriptors_max:
            return f"its workers have used up their {facts.descriptors_max} descriptors; allow more (ulimit -n, LimitNOFILE)"
        if not answering and has_just_begun(facts):
            return "it has only just read its log, and its workers begin"
        if not answering:
            return "no worker answers; they are started anew when they have ended"
    return why_not_serving(facts)
