class AppendHead:
    epoch: int
    previous_index: int
    previous_epoch: int
    committed_index: int
    probe: int

class ReplyHead:
    is_rejected: bool
    is_sound: bool
    is_patient: bool
    epoch: int
    index: int
    hint_index: int
    hint_epoch: int
    probe: int

class SyncedHead:
    epoch: int
    index: int
    directory: int

class ForwardHead:
    count: int
    epoch: int

def unpack_append(part: bytes) -> AppendHead: ...
def unpack_reply(part: bytes) -> ReplyHead: ...
def unpack_synced(part: bytes) -> SyncedHead: ...
def unpack_forward(part: bytes) -> ForwardHead: ...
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
def pack_forward(count: int, epoch: int) -> bytes: ...
