HEAD_BYTES: int
MAGIC: int
VERSION: int

class LinkHead:
    magic: int
    version: int
    knows_askers: bool
    knows_synced: bool
    sender: int
    uid: int
    history: int
    incarnation: int
    sequence: int

    def take(self, part: bytes) -> bool: ...

def pack_head(sender: int, uid: int, history: int, incarnation: int, sequence: int) -> bytes: ...
