class AppendHead:
    epoch: int
    previous_index: int
    previous_epoch: int
    committed_index: int
    probe: int
    def __init__(self, part: bytes) -> None: ...

class ReplyHead:
    is_rejected: bool
    is_sound: bool
    is_patient: bool
    epoch: int
    index: int
    hint_index: int
    hint_epoch: int
    probe: int
    def __init__(self, part: bytes) -> None: ...

class SyncedHead:
    epoch: int
    index: int
    directory: int

    def __init__(self, part: bytes) -> None: ...

def pack_append(epoch: int, previous_index: int, previous_epoch: int, committed_index: int, probe: int) -> bytes: ...
def pack_reply(
    is_rejected: bool,
    is_sound: bool,
    is_patient: bool,
    epoch: int,
    index: int,
    hint_index: int,
    hint_epoch: int,
    probe: int,
) -> bytes: ...
def pack_synced(epoch: int, index: int, directory: int) -> bytes: ...
