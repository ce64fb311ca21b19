"""What a stopped ZooKeeper server has logged behind a tree that followed its ensemble.

A server tells its client that a write is done once a majority has logged it.  If it ends before a guest has heard of that, the
write is in logs alone.  What stands there behind the last acknowledged one is right, too: had the ensemble elected this server, it
would have gone on with that."""

from fastzk.zookeeper.files import FileDamaged, Files, find_files
from fastzk.zookeeper.learner import is_next, zxid_of
from fastzk.zookeeper.log_reader import records


def find_logs(log_dir: str) -> Files:
    """Raises as find_files() does, also when there are snapshots alone."""
    files = find_files(log_dir)
    if not files.logs:
        raise FileNotFoundError(f"{log_dir}: holds snapshots, and no log: dataLogDir in zoo.cfg says where that is")
    return files


def read_tail(log_dir: str, zxid: int) -> list[bytes]:
    """The records behind this one, which is the last of the tree.

    Raises FileDamaged for a log that does not go as far, or does not go on from there; what find_logs() does; OSError."""
    found: list[bytes] = []
    files = find_logs(log_dir)
    path, at, last = log_dir, 0, 0
    for _, path in files.logs_from(zxid):
        for at, payload in records(path, is_last=path == files.logs[-1][1]):
            last = zxid_of(payload)
            if last <= zxid:
                continue
            if not is_next(last, zxid_of(found[-1]) if found else zxid):
                raise FileDamaged(path, at, f"before zxid {last:#x} records are missing")
            found.append(payload)
    if last < zxid:
        raise FileDamaged(path, at, f"the log ends with zxid {last:#x}, and the ensemble went on to {zxid:#x}")
    return found
