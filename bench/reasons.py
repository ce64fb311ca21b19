"""Where the time goes when a goal falls short, as flame graphs show it, and what the next step would be.

Rule: it is shown only with goals that fall short, so it says nothing of whether they do.  The shares are those of
"Where a write's time goes" in docs/internals/profiling.md."""

REASONS = {
    "writes": (
        "Three nodes, each of which logs and applies every write, share two cores and one disk with the load. For a fifth of "
        "the time the cores wait for the disk. Three fifths of the rest are the engines'; half of that is applying (some "
        "1,200 instructions for a setData, 2,000 for a create), the other half is there for each block of writes: copies between "
        "sockets, the log and the tree, and the engine's loop in cold caches. Creates also need fresh memory, up to a quarter of "
        "the cores' time, and snapshots of a tree that grows. Next: a loop without Python objects."
    ),
    "mix": (
        "The clients go round together: a block takes some 70 writes, and syncs, engines, workers and the load have their turns "
        "mostly one after the other, on two cores that idle a fifth of the time. Most of an engine's time is the block's and not "
        "the writes'. Next: a loop without Python objects."
    ),
    "one write": (
        "A write passes through six threads of two nodes, and through ten of three where its client is a follower's. These "
        "hand-overs and the syncs alone take most of its time; the rest are the engines' loops, each of which finds "
        "other processes' memory in the caches: a leader's runs through 170 KB of code for one write. Next: a loop without "
        "Python objects, in code that stands together."
    ),
    "slowest writes": (
        "It measures the machine more than the program: the floor's slowest writes are no faster. They take about as long as the "
        "host of this virtual machine stops all of it now and then, 6 to 12 ms."
    ),
    "encrypted failover": (
        "The others hear of a killed leader when the kernel has taken its engine apart, and that takes some 3 ms longer for one "
        "that uses OpenSSL. The gap's own quartiles are farther apart than that."
    ),
    "encryption": (
        "With small messages most of it is OpenSSL's way to a record, some 9,000 instructions in cold caches, four times and "
        "more for each write; with large ones it is AES, of every byte for each follower and "
        "from each: a ninth of the two cores with OpenSSL 3.0, so the faster the rest is, the lower the ratio. "
        "Next: less to send, since a follower is sent its own clients' writes, too."
    ),
    "one read": (
        "Both cores sleep between two requests, and most of such a request is the time a sleeping core takes to wake, which "
        "differs from minute to minute on a virtual machine. With all on one core there is no such wait."
    ),
    "one core": (
        "On a processor of another make the node was as fast as the echo; on this one it takes 10 µs more, and why that is was "
        "not looked into, which is the next step."
    ),
    "restart": (
        "More than half of it is the snapshot: it is checked, then a million znodes are put at random places of a memory that no "
        "cache knows yet. A third is Python's start. Next: the file is checked by another core."
    ),
    "idle": "A thousand pings a second, each of which wakes a worker, for 40 to 70 µs. Next: workers that gather pings.",
    "python": (
        "An answer is checked, matched with its request and decoded, and the receiving thread is told twice for each call, where "
        "pyzmq alone hands over its bytes. Next: a receiving thread that stays away while calls follow each other closely."
    ),
    "counter": (
        "A step is one write, as the floor's is, and every sixteenth a read besides. Sixteen clients share one interpreter, and "
        "mostly wait for its lock, so the recipe's own lines count. Next: these compiled."
    ),
    "memory": (
        "A znode with a path of 20 characters and 100 bytes of data takes 216 bytes of the arena: 104 for itself, 104 for its "
        "data, the rest is the index and its place among the children. What is above that is the process, some 29 MB, a part "
        "of which is code that it shares with others. Next: fewer modules in an engine."
    ),
    "large tree": (
        "A tree of gigabytes fits no cache: a read waits for memory for the index, the znode and its data, each on a page that "
        "is not in its cache. Pipelined reads fetch ahead for one another, and the arena has huge pages; to fetch for more of "
        "them at once gained nothing. Next: a part of the hash in the index, so that fewer znodes are looked at in vain."
    ),
}
