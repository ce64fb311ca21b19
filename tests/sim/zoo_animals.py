"""The animals of the bug zoo (zoo.py): what is broken in each.  The rows are those of docs/internals/simulation.md."""

from dataclasses import dataclass

EVENTS = 5_000
LONG_EVENTS = 30_000  # where it takes time until what is wrong shows


@dataclass(frozen=True)
class Animal:
    """One thing broken: in this file this text becomes that."""

    row: int  # of the catalogue of bugs that systems of this kind had
    name: str
    what: str  # happens then
    file: str
    old: str
    new: str
    hardship: str = ""  # what lasts in the worlds where it is hunted; any world if it is empty
    events: int = EVENTS  # of each world
    adds: float = 0.0  # the share of writes that count, there
    reads: float = 0.0  # the share of requests that read, there; 0: as it is drawn

    @property
    def is_compiled(self) -> bool:
        return self.file.endswith(".pyx")


ANIMALS = (
    Animal(
        1,
        "acks what is not synced",
        "a follower vouches for what its log thread still writes",
        "fastzk/raft/follower.py",
        "index = min(self._matched_index, self._log.synced_index)",
        "index = self._matched_index",
    ),
    Animal(
        2,
        "takes handed over for synced",
        "a node counts as synced what it has given to the log thread",
        "fastzk/node/engine/core.py",
        "        self._log_matching.hand_over(ready)\n",
        "        self._log_matching.hand_over(ready)\n"
        "        if ready.append:\n"
        "            self.peer.synced(ready.append[-1].last_index, ready.append[-1].epoch, ready.generation)\n",
    ),
    Animal(
        3,
        "votes for a shorter log",
        "a node of a high epoch and a short log is elected",
        "fastzk/raft/elector.py",
        "is_longer = (vote.last_epoch, vote.last_index) >= (self._log.last_epoch, self._log.last_index)",
        "is_longer = True",
    ),
    Animal(
        4,
        "commits what is only proposed",
        "what came behind what is known to match counts as committed",
        "fastzk/raft/follower.py",
        "self._log.commit(min(message.committed_index, matched_index))",
        "self._log.commit(min(message.committed_index, self._log.last_index))",
    ),
    Animal(
        5,
        "does not see a hole",
        "ranges are taken without a look at what precedes them",
        "fastzk/raft/follower.py",
        "return found == epoch\n",
        "return found is not None\n",
    ),
    Animal(
        7,
        "keeps what it matched across epochs",
        "what matched the last leader's log is vouched for to the next",
        "fastzk/raft/follower.py",
        'be another one."""\n        self._matched_index = 0',
        'be another one."""',
    ),
    Animal(
        8,
        "leaves superseded segments",
        "a cut of the log leaves the files behind it",
        "fastzk/storage/log.py",
        "removed = [s for s in reversed(log.segments) if s > (end.last_index if is_gone else segment)]",
        "removed = []",
        "superseded",
    ),
    Animal(
        10,
        "does not sync its vote",
        "a vote is written and may be lost in a crash",
        "fastzk/storage/vote.py",
        "_pack((sequence, epoch, vote, committed_index, self._uid)))\n            file.sync()",
        "_pack((sequence, epoch, vote, committed_index, self._uid)))",
    ),
    Animal(
        11,
        "votes twice",
        "a node votes for whoever asks",
        "fastzk/raft/elector.py",
        "is_free = self.vote is None or self.vote == vote.sender",
        "is_free = True",
    ),
    Animal(
        12,
        "answers a sync by itself",
        "a worker answers sync as of what it has handled",
        "fastzk/node/worker/requests.pyx",
        "        if not r.failed and not c.is_read_only:     #",
        "        if fz_zoo() == 12:\n"
        "            if not connection_is_level(c):\n"
        "                return False\n"
        "            self.put_answer(c, slot, self.handled_zxid, xid, self.present_zxid(c), 0, body, size)\n"
        "            return True\n"
        "        if not r.failed and not c.is_read_only:     #",
    ),
    Animal(
        14,
        "lets a batch in before its epoch begins",
        "a leader proposes before the entry that opens its epoch",
        "fastzk/raft/peer.py",
        "if self._leader is None or self._is_new_leader:",
        "if self._leader is None:",
    ),
    Animal(
        15,
        "keeps its own tail behind a fetched snapshot",
        "a log that does not hold the snapshot's last block is gone on with",
        "fastzk/storage/recovery.py",
        "    index = end.last_index\n    try:\n        if index == log.start.last_index:\n",
        "    return True\n    index = end.last_index\n    try:\n        if index == log.start.last_index:\n",
        "deposed",
    ),
    Animal(
        16,
        "counts as synced what it has cut",
        "the synced index stays above the end of a cut log",
        "fastzk/raft/log.py",
        "self.synced_index = min(self.synced_index, index)",
        "pass",
        "deposed",
    ),
    Animal(
        17,
        "takes a torn tail for damage",
        "the end of a write that a crash cut short is not cut off",
        "fastzk/storage/segments.py",
        "        self.found.cut = Cut(self.file.path, place(offset), place(self.size) - place(offset), reason)\n",
        "        raise self.damaged(offset, reason)\n",
    ),
    Animal(
        18,
        "takes damage for a torn tail",
        "whatever is not right in the last segment is cut off with all behind it",
        "fastzk/storage/segments.py",
        "        behind = self._find_mark(offset + 8)\n",
        "        self.found.cut = Cut(self.file.path, offset, self.size - offset, 'torn')\n"
        "        return\n"
        "        behind = self._find_mark(offset + 8)\n",
        "lagging_rot",
    ),
    Animal(
        19,
        "begins with an empty tree",
        "a snapshot that is there is not loaded, and the log behind it goes on from nothing",
        "fastzk/storage/recovery.py",
        "            snapshot=self.snapshot.index if self.snapshot else 0,\n",
        "            snapshot=0,\n",
    ),
    Animal(
        20,
        "takes a fuzzy snapshot",
        "what is written while the tree changes is not what there was at its index",
        "fastzk/node/engine/snapshots.py",
        "        self._arena.pin()\n",
        "        self._arena.pin()\n        self._arena.unpin()\n",
    ),
    Animal(
        21,
        "lives on when its disk has failed",
        "an error of the log thread is not looked at",
        "fastzk/storage/log.py",
        "return None if failed is None else LogFailed(*failed)",
        "return None",
    ),
    Animal(
        23,
        "counts itself before its disk has it",
        "a leader, or a node alone, commits what its own disk may lose",
        "fastzk/raft/leader.py",
        "matched[self._node_id] = self._log.synced_index",
        "matched[self._node_id] = self._log.last_index",
    ),
    Animal(
        26,
        "refuses what its leader has accepted",
        "a follower takes no block above a size that the leader does not mind",
        "fastzk/wire/ensemble.py",
        "    head, ranges = unpack_append(part), tuple([range_of(block) for block in rest])",
        "    if any(len(block) > 2500 for block in rest):\n"
        "        raise WireError('too large')\n"
        "    head, ranges = unpack_append(part), tuple([range_of(block) for block in rest])",
    ),
    Animal(
        27,
        "leaves an ephemeral on one node",
        "where a session expires, node 2 keeps one of its ephemerals",
        "fastzk/_core/apply/session_entries.pyx",
        "    while session.first_ephemeral != 0 and left:\n",
        "    if fz_zoo() == 27 and entry.serial == 0 and out.node_id == 2 and session.first_ephemeral != 0:\n"
        "        change_delete(a, out, now, session.first_ephemeral)\n"
        "        arena_write_end(a, now.zxid, now.index, now.time_ms)\n"
        "        return ERR_OK\n"
        "    while session.first_ephemeral != 0 and left:\n",
    ),
    Animal(
        28,
        "judges a moved session apart",
        "node 1 does the writes of an older connection that the others refuse",
        "fastzk/_core/apply/machine.pyx",
        "        if session.attach_zxid != entry.attach_zxid:\n",
        "        if (session.attach_zxid != entry.attach_zxid\n"
        "                and not (fz_zoo() == 28 and self.out.node_id == 1 and not is_expiry)):\n",
        "moved",
    ),
    Animal(
        29,
        "lets both connections write",
        "a session that has moved may be written through its old connection, too",
        "fastzk/_core/apply/machine.pyx",
        "            return pass_by(a, &self.out, entry, now, ENTRY_IGNORED if is_expiry else ERR_SESSION_MOVED)\n",
        "            if fz_zoo() != 29:\n"
        "                return pass_by(a, &self.out, entry, now, ENTRY_IGNORED if is_expiry else ERR_SESSION_MOVED)\n",
        "moved",
    ),
    Animal(
        30,
        "keeps for itself whom it heard",
        "a follower does not tell the leader which sessions are alive",
        "fastzk/node/engine/touches.py",
        " and self._nodes.send(leader_id, Touch(session_ids))",
        "",
    ),
    Animal(
        31,
        "answers an expired session with a new one",
        "whoever comes back with a session that is over gets another",
        "fastzk/node/worker/session_open.pyx",
        "            if found == FOUND_WRONG:\n",
        "            if fz_zoo() == 31 and (found == FOUND_WRONG or found == FOUND_NOT):\n"
        "                said.session_id = 0\n"
        "            elif found == FOUND_WRONG:\n",
    ),
    Animal(
        32,
        "shows data before its event",
        "what is answered ahead of the commits is not held back",
        "fastzk/node/worker/connection.pyx",
        "    if zxid > handled or buffer_live(&c.held):\n",
        "    if fz_zoo() != 32 and (zxid > handled or buffer_live(&c.held)):\n",
    ),
    Animal(
        33,
        "forgets what a client has missed",
        "a watch that is set again does not tell of a change meanwhile",
        "fastzk/_core/tree/set_watches.pyx",
        "        return EVENT_DATA_CHANGED if <int64_t>znode.mzxid > <int64_t>seen_zxid else 0\n",
        "        return EVENT_DATA_CHANGED if <int64_t>znode.mzxid > <int64_t>seen_zxid and fz_zoo() != 33 else 0\n",
    ),
    Animal(
        34,
        "wakes the wrong kind of watch",
        "a watch of children fires when data is set",
        "fastzk/node/worker/watches.pyx",
        "        if event == EVENT_DELETED or event == EVENT_CHILDREN_CHANGED:\n",
        "        if event == EVENT_DELETED or event == EVENT_CHILDREN_CHANGED or fz_zoo() == 34:\n",
    ),
    Animal(
        35,
        "tells of what was before the watch",
        "a watch fires for changes that its reader has seen",
        "fastzk/node/worker/watches.pyx",
        "        if watch.zxid < zxid:\n",
        "        if watch.zxid < zxid or fz_zoo() == 35:\n",
    ),
    Animal(
        37,
        "counts sessions from the same number",
        "session ids begin anew with each life of a worker",
        "fastzk/node/worker/connection_table.pyx",
        "        self.next_session_id = (session_seed << 16) + worker % WORKERS_APART\n",
        "        self.next_session_id = ((1 if fz_zoo() == 37 else session_seed) << 16) + worker % WORKERS_APART\n",
    ),
    Animal(
        39,
        "does a repeated write again",
        "a write that was sent again is applied again",
        "fastzk/_core/apply/machine.pyx",
        "        if not is_expiry and entry.serial != session.last_serial + 1:\n",
        "        if (not is_expiry and entry.serial != session.last_serial + 1\n"
        "                and not (fz_zoo() == 39 and entry.serial <= session.last_serial)):\n",
    ),
    Animal(
        40,
        "trusts what a failed sync has left",
        "a start goes on from what is in memory, and was lost on the way to the disk",
        "fastzk/storage/segments.py",
        '        disk.settle(f"{directory}/{names[-1]}")\n',
        "        pass\n",
        "failed_sync",
    ),
    Animal(
        41,
        "serves what is old",
        "a follower that cannot keep up goes on serving",
        "fastzk/state/serving_state.py",
        "        if self.is_alone or self.is_late:\n",
        "        if self.is_alone:\n",
        "slow_disk",
    ),
    Animal(
        42,
        "counts votes of any directory",
        "a number that was given to an empty directory votes twice",
        "fastzk/raft/elector.py",
        "        if self.membership.directory(reply.sender) not in (0, reply.directory):\n            return\n",
        "",
        "twin",
    ),
    Animal(
        43,
        "goes with its own clock, and never back",
        "one wrong second of a leader's clock is the log's time for good",
        "fastzk/state/log_clock.py",
        "        if abs(target_ms - shown_ms) <= NEAR_MS or (target_ms < shown_ms and not may_fall):\n",
        "        target_ms, is_agreed = wall_ms, True\n        if target_ms - shown_ms <= NEAR_MS:\n",
        "wrong_year",
    ),
    Animal(
        45,
        "brings ended sessions back",
        "a create that comes late is not known as late",
        "fastzk/_core/apply/session_entries.pyx",
        "    if past_rules(a) and past_may_have_ended(a, entry.session_id, entry.attach_zxid):\n",
        "    if fz_zoo() != 45 and past_rules(a) and past_may_have_ended(a, entry.session_id, entry.attach_zxid):\n",
        "stall",
    ),
    Animal(
        46,
        "waits for whoever asks",
        "a node that hears nobody, and asks for votes again and again, keeps the others from electing",
        "fastzk/raft/elector.py",
        "if self._is_giving_way and self._silent_ticks >= self._courtesy_ticks:",
        "if False:",
        "deaf",
    ),
    Animal(
        48,
        "serves though its leader does not hear it",
        "nobody hears that its clients live",
        "fastzk/state/serving_state.py",
        "        self.is_unheard = silent_ms > 0\n",
        "        return\n",
        "mute",
        events=12_000,
        reads=1.0,  # who writes gets no answer there, and has found another node in time
    ),
    Animal(
        49,
        "leads from an older copy",
        "a node whose directory was put back as it had been does not mind what others know it to have had",
        "fastzk/raft/elector.py",
        "        return known if known > self._log.last_index else 0\n",
        "        return 0\n",
        "lagging_copy",
    ),
    Animal(
        50,
        "elects who lacks what is committed",
        "a node that lags votes for one with an older copy, whose log is as long as its own",
        "fastzk/raft/elector.py",
        "        return is_longer and vote.last_index >= max(self.confirmed.values(), default=0)\n",
        "        return is_longer\n",
        "lagging_copy",
    ),
    Animal(
        51,
        "lets what is fetched be overtaken",
        "a snapshot goes as soon as there are newer ones, though a node is fetching it",
        "fastzk/node/engine/sharing.py",
        "        return sorted({*self._offered.values(), *(fetch.index for fetch in self._fetches.values())})\n",
        "        return []\n",
        "overtaking",
        LONG_EVENTS,
    ),
    Animal(
        52,
        "answers before anybody has confirmed that it leads",
        "a leader says what is committed without asking whether there is another one",
        "fastzk/raft/leader.py",
        "first_probe > probe or ",
        "",
        "outlived",
    ),
    Animal(
        53,
        "acks ahead of its disk",
        "what the log thread is to say once it has synced a block is said before",
        "fastzk/node/engine/core.py",
        "self._nodes.prepare(self.peer.leader_id, reply, not self.peer.is_commit_due())",
        "self._nodes.send(self.peer.leader_id, reply)",
    ),
    Animal(
        54,
        "acks though it has voted since",
        "the log thread says what was prepared before its node voted in another epoch",
        "fastzk/node/engine/core.py",
        "self._nodes.take_back() if self._has_prepared else 0",
        "0",
    ),
    Animal(
        55,
        "commits by its leader's disk alone",
        "a follower that is told of its leader's disk does not wait for its own",
        "fastzk/raft/follower.py",
        "min(self._offered_index, self._matched_index, self._log.synced_index)",
        "min(self._offered_index, self._matched_index)",
    ),
    Animal(
        56,
        "lets a follower commit ahead of its disk",
        "what a leader's log thread is to say once it has synced a block is said before",
        "fastzk/node/engine/commit_notices.py",
        "self._nodes.prepare(self._origin, synced, False)",
        "self._nodes.send(self._origin, synced)",
    ),
    Animal(
        57,
        "answers a sync without what a follower has committed",
        "a leader says what is committed, and a follower has told its client of more",
        "fastzk/raft/leader.py",
        "if offered_index > committed_index and self._may_know_less(first_probe):",
        "if False:",
        "heard_late",
    ),
    Animal(
        58,
        "forgets a file's former use",
        "what a segment that was written over has left behind the log's end is taken for damage",
        "fastzk/storage/segments.py",
        "file.stamp, file.former_stamp = _HEADER.unpack_from(header)[-2:]",
        "file.stamp = _HEADER.unpack_from(header)[-2]",
        "written_over",
    ),
    Animal(
        59,
        "looks for a tear in the wrong sectors",
        "a sector that a crash has left unwritten is looked for as if there were no stamps",
        "fastzk/storage/segment_file.py",
        "return offset_of(end) if self.stamp else end",
        "return (offset // SECTOR + 1) * SECTOR",
        "written_over",
    ),
    Animal(
        60,
        "goes on in a sector without a stamp",
        "a block that ends in a client's zeros counts as whole, though a crash has left its last sector unwritten",
        "fastzk/storage/segments.py",
        "return check(data) if offset + size <= self.written_to else None",
        "return check(data)",
        "written_over",
        LONG_EVENTS,
    ),
    Animal(
        61,
        "watches before changes are told",
        "a worker that has gone without changes arms its first watch as it asks for them, and not when they begin",
        "fastzk/node/worker/watch_requests.pyx",
        "CHANGES_ASKED\n            self.say_of_changes(OPCODE_ADD_WATCH)\n",
        "CHANGES_TOLD\n            self.say_of_changes(OPCODE_ADD_WATCH)\n            return True\n",
        "seldom_watched",
    ),
    Animal(
        62,
        "adds before all know how",
        "a worker passes an add on while an earlier version may be a member",
        "fastzk/node/worker/requests.pyx",
        "op == OPCODE_ADD and not rules_hold(",
        "op == OPCODE_ADD and fz_zoo() != 62 and not rules_hold(",
        adds=0.6,
    ),
    Animal(
        63,
        "adds twice",
        "an add that was sent again counts again, and no other write does",
        "fastzk/_core/apply/machine.pyx",
        "        if is_over(session) and not is_expiry:\n",
        "        if (fz_zoo() == 63 and entry.op == 200 and session.attach_zxid == entry.attach_zxid\n"
        "                and entry.serial == session.last_serial):\n"
        "            return self.apply_write(a, self.session, entry, now)\n"
        "        if is_over(session) and not is_expiry:\n",
        adds=0.6,
    ),
    Animal(
        64,
        "adds to a sum that is not the znode's",
        "the sum before is taken for 0 once it is below that",
        "fastzk/_core/apply/operation.pyx",
        "    o.number += before\n",
        "    o.number += max(before, 0) if fz_zoo() == 64 else before\n",
        adds=0.6,
    ),
    Animal(
        65,
        "tells once who was heard",
        "a link that keeps breaking loses each report of a client that only pings",
        "fastzk/node/engine/touches.py",
        "        if session_ids:\n",
        "        if False:\n",
        hardship="flapping",
    ),
)
