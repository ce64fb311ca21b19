"""Every limit of fastzk, with its reason.  Sizes in bytes, times in milliseconds, unless the name says otherwise.

Rule: nothing grows without one of these (a queue, a buffer, a batch, a loop)."""

# What a client may send in one frame, as ZooKeeper's jute.maxbuffer.
FRAME_BYTES_MAX = 0xFFFFF

# What an operator may allow at most: its answer is to fit into OUTPUT_BYTES_MAX.
REQUEST_BYTES_MAX = 64_000_000

# A path; ZooKeeper has no limit of its own, and znode_t stores sizes in 16 bits.
PATH_BYTES_MAX = 4096

# Replies that a client has not read; beyond it the client is cut off, so that one cannot eat the node's memory.
OUTPUT_BYTES_MAX = 64 << 20

# Client connections of one worker: each has a slot in a table made at the start, and a file descriptor.
CONNECTIONS_MAX = 65536

# The arena's reservation: what 32-bit refs of 8-byte granules reach, some 130 million znodes.  Untouched pages cost nothing.
ARENA_BYTES = 32 << 30

# A disk with less free than this part of it, or this much, is nearly full: what is left is for deletes, sessions and the next
# snapshot, which lets go of the log before it.
DISK_RESERVE_PARTS = 10
DISK_RESERVE_BYTES_MAX = 256 << 20

# While a disk is short of room a snapshot is taken after so much log, and one is enough.
THRIFTY_LOG_BYTES = 16 << 20

# One block: large enough that its overhead vanishes, small enough that a lost one is cheap to send again.
BLOCK_BYTES_MAX = 4 << 20

# Blocks the leader has handed to its log thread and not seen synced.  Two: one is being synced while the next waits, so the
# disk never idles; more would only make the blocks smaller.
BLOCKS_IN_FLIGHT_MAX = 2

# So long may the next block gather writes while the one before is on its way to a quorum: what a commit takes among near nodes.
# And so long again behind the commit, where that pays.
GATHER_MS = 3

# So long may the news of a commit wait for the next block, on its way to a node where nobody waits for it; and so long after a
# node has passed on writes of its clients somebody does.
NEWS_MS_MAX = 2
EAGER_MS = 100

# Requests a leader holds that are in no block yet; beyond it new ones are dropped and their workers send them again.
PENDING_BYTES_MAX = 256 << 20

# What a node that stands alone keeps of its log in memory: there is nobody who lags behind.
ALONE_WINDOW_BYTES = 1 << 20

# A log segment; a restart reads whole segments, a purge deletes them.
SEGMENT_BYTES_MAX = 64 << 20

# Starts whose damaged files are kept for people (storage/damaged_files.py): enough to see a pattern, and a disk has an end.
EVIDENCE_KEPT = 3

# Of the log in memory while it is replayed.
REPLAY_BYTES = 4 << 20

# A snapshot is taken after so many entries, or bytes of log, or blocks since the last one: that bounds what a start replays
# (a million creates are half a second) while snapshots keep up, and small blocks are not read one by one for ever.
SNAPSHOT_ENTRIES = 1_000_000
SNAPSHOT_LOG_BYTES = 256 << 20
SNAPSHOT_BLOCKS = 50_000

# Snapshots kept, with the log behind the oldest: two may be damaged, and nothing is lost.
SNAPSHOTS_KEPT = 3

# From a snapshot that was given up to the next try: who has mended the cause sees it work, though nobody writes.  The same
# from one beside which the next was skipped: under load that lasts another is due sooner.
SNAPSHOT_RETRY_MS = 60_000

# A start reads the log behind its snapshot, and before it one in so many of the entries between two, or of the bytes if
# that is less: followers that were a little behind get those, and not the snapshot.
LOG_OVERLAP_PARTS = 10

# A snapshot's chunk is closed when it has so much, half a millisecond of encoding; every node must take the same, since it
# decides the file's bytes.  One record may make it larger: the largest are a znode's data, 64 MB.
SNAPSHOT_CHUNK_BYTES = 256 << 10
SNAPSHOT_CHUNK_BYTES_MAX = 72 << 20

# What of a snapshot is written before it is synced: a flood of dirty pages would delay the log's sync beside it.
SNAPSHOT_SYNC_BYTES = 512 << 10
# The same of one that is fetched or copied, for which somebody waits.
COPY_SYNC_BYTES = 4 << 20

# What a worker has not taken in of what was done, and its ring has no room for: one that lags so far will not catch up.
WORKER_LAG_BYTES_MAX = 256 << 20

# A snapshot's header: the membership as text of some hundred bytes for each node, and what is chained to the digest.
SNAPSHOT_MEMBERSHIP_BYTES_MAX = 1 << 20
SNAPSHOT_CHAIN_BYTES_MAX = 4096

# A piece of a snapshot on its way to a follower.
SNAPSHOT_PIECE_BYTES = 1 << 20

# Messages drained from one socket in one turn, so that no source starves the others.
MESSAGES_PER_TURN_MAX = 256

# A link between nodes is made anew when the other side has acknowledged nothing for so long: longer than an election takes, so
# that no link is given up for what an election mends.  A host that is there connects in less.
LINK_SILENCE_MS_MAX = 2000
LINK_CONNECT_MS_MAX = 1000

# A message between nodes: an Append of several blocks.  As much may wait for a node that does not read.
LINK_MESSAGE_BYTES_MAX = 32 << 20

# Ensemble: beyond this a quorum's acknowledgements cost more than they protect.
PEERS_MAX = 15
# Voters and observers: the leader keeps a link to each and sends each the whole log.
MEMBERS_MAX = 64
HOST_BYTES_MAX = 253  # a name, as DNS allows
MEMBERS_BYTES_MAX = 64 << 10  # of all members as text: twice what as many of the longest names need
WORKERS_MAX = 63

# Requests to change the members that wait to be judged; more of them come again.
RECONFIGS_WAITING_MAX = 64

# A new voter that stands still for so long on its way to what was logged when it came in does not become one.
CATCH_UP_MS_MAX = 10_000

# A leader that will not be a voter waits so long for another one to take over: longer than any election.
TRANSFER_MS_MAX = 3_000

# Raft's tick.  A silent leader is replaced after ELECTION_TICKS and up to half as many more (0.85 to 1.25 s); a killed one at once.
TICK_MS = 50
ELECTION_TICKS = 16
HEARTBEAT_TICKS = 4

# A leader tells who has said nothing for longer than this, in ticks: twice it was to answer.
SILENT_TICKS = 2 * HEARTBEAT_TICKS

# So many ticks between two looks at what is in no hurry: an idle node is to cost next to nothing.
TEND_TICKS = 4

# How often a node writes down what is committed and on its disk, beside its vote; also when it ends.  A log that is found to end
# before that was shortened by somebody; what came later cannot be told from what a crash takes.
FLOOR_TICKS = 100

# How long a leader that is told to end waits for another to take over; an election would take longer only if that fails.
HANDOVER_MS_MAX = 1000

# Each node tells all others once a second that its number is taken.
PRESENT_TICKS = 20

# Every ten minutes a node gives its small files the present time: jobs that remove old files count in hours or days.
FILE_TIMES_MS = 600_000

# ZooKeeper's tickTime as its sample configuration has it; session timeouts are clamped to [2, 20] times it (config.py).
TICK_TIME_MS = 2000

# The longest session timeout an operator may allow: what ZooKeeper's int of milliseconds holds.
SESSION_TIMEOUT_MS_MAX = 2**31 - 1

# A node without a leader closes its clients after half the smallest session timeout (config.py), but not sooner than this: an
# election takes about a second when the leader fell silent, and is no reason to disconnect anybody.  A worker whose engine stands
# still for as long does the same.
LEADERLESS_MS_MIN = 2000

# What a node serves may be so old by what it has heard of commits, as a follower of ZooKeeper's may (syncLimit, 5 ticks of 2 s, in
# its sample configuration): one that lags further serves nobody until it has caught up.
STALE_MS_MAX = 10_000

# A leader whose disk takes so long for a block, and much longer than another's, lets that one lead.
SLOW_DISK_MS = 500

# A snapshot that somebody fetches is kept, and the log behind it, while pieces of it are asked for, and so much longer: the other
# node then starts with it, and comes for the log.  But no fetch holds a leader's disk for longer than the second.
FETCH_IDLE_MS_MAX = 60_000
FETCH_MS_MAX = 3_600_000

# Client connections from one address, as ZooKeeper's maxClientCnxns: one client that leaks them must not use up all.
CONNECTIONS_PER_ADDRESS_MAX = 60

# How long a four-letter word waits for what the node's other workers know; then it tells what there is, and what is missing.
WORD_WAIT_MS_MAX = 1000

# How often empty containers are looked for, as in ZooKeeper: one that is filled again at once is rarely removed in between.
CONTAINER_CHECK_MS = 60_000

# How often a worker tells which sessions it has heard of; and how much longer the leader waits than a session's timeout, since
# that news is so old when it comes, and has been on its way: a client that was answered is not expired for it.
TOUCH_MS = 250
TOUCH_GRACE_MS = 500

# How often a silent session gets its time anew because a worker or a node has ended, perhaps with the only news of it.
# Where workers keep ending, a dead client keeps its locks for so many timeouts more, at most.
SESSION_SPARED_MAX = 3

# Of a node's connections that are asked to move to another node in a second, if it has too many: a node that returns has its share
# after some twenty seconds, and no connect storm.
MOVES_SHARE = 0.05

# A client that is sent on waits so long for the answers that it is owed, and a node that ends for its clients to go: a write takes
# milliseconds, and one that is stopped must not hold up the other.
LEAVE_S_MAX = 0.5

# The longest stretch between two turns that session time counts.  A process that was stopped for longer did not hear its
# clients, so that time is not held against them.
SESSION_STEP_MS_MAX = 500

# ---- the client

REPLY_BYTES_MAX = 64 << 20  # one reply, to our client: a listing of a million children fits; more is damage, not data

MESSAGE_BYTES_MAX = 2 * REPLY_BYTES_MAX  # what a client takes at once: a node's whole output, and one reply more
SEND_BYTES_MAX = 1 << 20  # of requests in one message: larger messages gain nothing and delay the first request in them
SEND_REQUESTS_MAX = 4096  # in one message: bounds how long the client's thread encodes before it listens again
PENDING_REQUESTS_MAX = 1 << 17  # queued or unanswered of one client; a caller beyond it waits for room
RESULTS_REMEMBERED_MAX = 128  # writes of a client that are unanswered: as many results a server remembers of each session
SET_WATCHES_BYTES_MAX = 128 << 10  # of paths in one request that arms watches again, as with ZooKeeper's clients
READ_TRIES_MAX = 5  # a read that was lost with so many connections may be what breaks them: it fails
BACKOFF_FIRST_S = 0.05  # pause after every host was tried in vain; doubles...
BACKOFF_MAX_S = 2.0  # ... up to this: a restarted ensemble is found again soon, and not stormed
CONNECT_S_MIN = 0.5  # for one host, however short the session's timeout: a far handshake takes so long
FIRST_LINK_S_MIN = 1.0  # for one host, however soon the program gives up: the same inside TLS
CLOSE_ELSEWHERE_S = 2.0  # after a lost connection stop() looks so long for another: a leader that hangs is replaced by then
CLOSE_PAUSE_S_MAX = 0.2  # meanwhile, after all have turned it away: it is soon back when they have a new leader
MOVES_FAILED_MAX = 3  # in a row: a client that cannot reach where it is sent does not ask to be sent any more
CALL_THREADS_MAX = 8  # of an AsyncClient, for calls and recipes of several steps; each step ends without another's help
FAREWELL_MS = 200  # a connection's last message may need so long to leave
