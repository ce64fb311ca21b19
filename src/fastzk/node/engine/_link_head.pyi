from fastzk.transport._ring import Ring

class Said:
    kind: int
    worker: int
    count: int
    incarnation: int
    sequence: int
    round: int
    payload: bytes

def take_said(ring: Ring) -> Said | None: ...
def link_head(kind: int, worker: int, incarnation: int, sequence: int, zxid: int, round_: int) -> bytes: ...
