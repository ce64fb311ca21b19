"""What the model takes a write to ask for: the operations in its bytes.

Rule: no code is shared with fastzk._core (see model.py)."""

from dataclasses import dataclass

from support.model_rules import MARSHALLING_ERROR, GivenAcl, Reader, WriteError

CREATE, DELETE, EXISTS, GET_DATA, SET_DATA, SET_ACL, GET_CHILDREN, SYNC, GET_CHILDREN2 = 1, 2, 3, 4, 5, 7, 8, 9, 12
CHECK, MULTI, CREATE2, RECONFIG, CREATE_CONTAINER, CREATE_TTL, ADD = 13, 14, 15, 16, 19, 21, 200
CREATES = (CREATE, CREATE2, CREATE_CONTAINER, CREATE_TTL)
WRITES = (*CREATES, DELETE, SET_DATA, SET_ACL, SYNC, MULTI, RECONFIG, ADD)


@dataclass
class Create:
    """What a create asks for."""

    op: int
    path: bytes | None
    data: bytes | None
    acl: GivenAcl | None
    flags: int
    ttl: int


Other = tuple[int, bytes | None, "bytes | GivenAcl | None", int]  # op, path, data or ACL, expected version


def taken(op: int, reader: Reader) -> Create | Other:
    """The operation that the bytes ask for."""
    path = reader.string()
    if op in CREATES:
        data, acl, flags = reader.string(), reader.acl(), reader.number()
        return Create(op, path, data, acl, flags, reader.long() if op == CREATE_TTL else -1)
    value = reader.string() if op == SET_DATA else reader.acl() if op == SET_ACL else None
    return op, path, value, reader.number()


def iterate(reader: Reader) -> list[Create | Other]:
    """The operations of a multi.  Raises WriteError(MarshallingError)."""
    found: list[Create | Other] = []
    while True:
        op, is_done, _ = reader.number(), reader.boolean(), reader.number()
        if is_done:
            return found
        if op not in (*CREATES, DELETE, SET_DATA, CHECK):
            raise WriteError(MARSHALLING_ERROR)
        found.append(taken(op, reader))


def settled(asked: Create | Other) -> Create | Other:
    """What a multi makes of an operation.  Raises WriteError(MarshallingError): it refuses the whole."""
    if not isinstance(asked, Create):
        if asked[1] is None:
            raise WriteError(MARSHALLING_ERROR)
        return asked
    if asked.path is None:
        raise WriteError(MARSHALLING_ERROR)
    if asked.op != CREATE_TTL and (asked.flags not in range(5) or asked.acl is None):
        raise WriteError(MARSHALLING_ERROR)
    if asked.op == CREATE_TTL and asked.flags not in (5, 6):
        asked.op = CREATE
    if asked.flags == 4:
        asked.op = CREATE_CONTAINER
    return asked
