"""Goal: one table, _core/operations.h, says what an operation is.  A row that forgets something is refused, an operation without a
row is nobody's, and all else that knows operations agrees with the table; ZooKeeper's other numbers, and those that engine and
workers tell each other, mean the same in the compiled core and in Python.

Method: the core's lists are read as text.  A table with a broken row is given to the compiler.  Then every number that an operation
could have is sent by a client, handed to the engine, and applied: what happens must be what the table says."""

import re
import shutil
import struct
import subprocess
from enum import IntEnum, IntFlag
from pathlib import Path
from typing import NamedTuple

import pytest

import fastzk
from fastzk import defs
from fastzk._core.apply.blocks import count_entries, make_entry, seal
from fastzk._core.apply.machine import RULES, Machine
from fastzk._core.memory.arena import Arena
from fastzk._core.tree.namespace import format_tree
from fastzk.client.call import Call
from fastzk.defs import READ_OPS, CreateMode, EventType, KeeperState, OpCode, Perms, Xid
from fastzk.errors import ErrorCode
from fastzk.node.engine import worker_links
from fastzk.wire import blocks, records
from support.items import parse_items
from support.serving import Node, connected, framed, move


class Row(NamedTuple):
    """One of the table."""

    name: str
    code: int
    kind: str
    function: str


PACKAGE = Path(fastzk.__file__).parent
CORE = PACKAGE / "_core"
TABLE = (CORE / "operations.h").read_text()
ROWS = [
    Row(name, int(code), kind, function)
    for name, code, kind, function in re.findall(r"^    ROW\(OPCODE_(\w+), +(-?\d+), +(\w+), +(\w+)\)", TABLE, re.MULTILINE)
]
POSSIBLE = range(-64, 256)
UNIMPLEMENTED = ErrorCode.UNIMPLEMENTED
NEWEST_RULES = make_entry(OpCode.RULES, RULES.to_bytes(4, "little"))


def codes(*kinds: str) -> set[int]:
    """The operations of these kinds."""
    return {row.code for row in ROWS if row.kind in kinds}


def compiles(header: str) -> bool:
    compiler = shutil.which("gcc") or shutil.which("cc")
    assert compiler is not None, "no C compiler, which built the core"
    done = subprocess.run(
        [compiler, "-x", "c", "-fsyntax-only", "-"], input=header, capture_output=True, text=True, timeout=60, check=False
    )
    return done.returncode == 0


@pytest.mark.parametrize(
    ("forgets", "broken"),
    [
        ("whom it may come from", "OPCODE_SYNC, 9, sync"),
        ("what applies it", "OPCODE_SYNC, 9, WRITE"),
        ("that the number is taken", "OPCODE_SYNC, 11, WRITE, sync"),
        ("what kinds there are", "OPCODE_SYNC, 9, WRITES, sync"),
    ],
)
def test_a_row_that_forgets_something_is_refused(forgets: str, broken: str) -> None:
    changed, count = re.subn(r"ROW\(OPCODE_SYNC, .*?\)", f"ROW({broken})", TABLE)
    assert count == 1
    assert compiles(TABLE)
    assert not compiles(changed), f"a row that forgets {forgets}"


def test_python_has_every_operation_under_the_same_name() -> None:
    # NOTIFICATION and ERROR stand in replies.
    named = {name: int(code) for name, code in OpCode.__members__.items() if name not in ("NOTIFICATION", "ERROR")}
    assert named == {row.name: row.code for row in ROWS}, "see OpCode in defs.py"
    assert codes("READ") - {OpCode.SET_WATCHES, OpCode.SET_WATCHES2} == READ_OPS, "see defs.py"


def test_every_function_is_there() -> None:
    source = "\n".join(path.read_text() for path in PACKAGE.rglob("*.pyx"))
    missing = [row for row in ROWS if not re.search(rf"^ *c?p?def [^\n(]*\b{row.function}\(", source, re.MULTILINE)]
    assert not missing, "no .pyx has these functions"


def test_every_request_has_a_record_and_a_reply() -> None:
    # SASL is answered; fastzk's own client does not speak it.
    for op in codes("READ", "WRITE", "LOCAL", "PART") - {OpCode.SASL}:
        assert op in records.REQUESTS, f"operation {op} has no class in wire/records.py"
        try:
            records.decode_reply(op, b"")
        except records.RecordError:
            pass


def test_the_manual_has_the_body_of_every_entry() -> None:
    page = (Path(__file__).parents[2] / "docs" / "internals" / "records.md").read_text()
    table = page.partition("| op | | body | from |\n")[2].partition("\n\n")[0]
    listed = {int(code) for first in re.findall(r"^\| ([-\d, ]+) \|", table, re.MULTILINE) for code in first.split(",")}
    assert listed == codes("WRITE", "SESSION", "LEADER"), "see docs/internals/records.md"


def test_a_client_is_answered_what_the_table_has_for_it_and_nothing_it_sends_ends_the_engine() -> None:
    passed_on, refused = set(), set()
    for op in POSSIBLE:
        node = Node((b"/",))
        node.propose(NEWEST_RULES)
        move(node)
        client = connected(node)
        client.send(framed(struct.pack(">ii", 5, op)))
        count, entries = client.server.take_writes()
        assert count_entries(entries, node_id=1) == count, f"the engine would end at operation {op}"
        if count:
            passed_on.add(op)
        answered = client.server.output(client.slot)
        if answered and struct.unpack_from(">iiqi", answered)[3] == UNIMPLEMENTED:
            refused.add(op)
    assert passed_on == codes("WRITE") - {OpCode.SYNC} | {OpCode.CLOSE_SESSION}
    assert refused == {*POSSIBLE} - passed_on - codes("READ", "LOCAL") - {OpCode.SYNC}
    assert {op for op in POSSIBLE if Call(op, b"").is_logged} == passed_on | {OpCode.SYNC}


def is_taken(op: int, *, reads: bool) -> bool:
    """Whether the engine takes such an entry from a worker or another node."""
    body = bytes(20) if op in (OpCode.CREATE_SESSION, OpCode.ATTACH_SESSION) else b""
    try:
        return count_entries(make_entry(op, body, serial=1), reads=reads) == 1
    except ValueError:
        return False


def test_an_engine_takes_from_others_only_what_the_table_lets_in() -> None:
    assert {op for op in POSSIBLE if is_taken(op, reads=False)} == codes("WRITE", "SESSION")
    assert {op for op in POSSIBLE if is_taken(op, reads=True)} == codes("READ")


def test_everything_that_is_logged_is_applied() -> None:
    unknown = set()
    for op in POSSIBLE:
        arena = Arena.create(bytearray(1 << 20))
        format_tree(arena)
        machine = Machine(arena, 1)
        machine.add_worker(5)
        zxid = 1 << 32
        create = make_entry(OpCode.CREATE_SESSION, struct.pack(">i", 4000) + bytes(16), session_id=7, serial=77)
        entry = make_entry(op, b"", session_id=7, attach_zxid=zxid, serial=1, node_id=1, worker=5)
        machine.apply(seal([create, NEWEST_RULES, entry], 3, 1, zxid, 1000, 0))
        if UNIMPLEMENTED in {item.err for item in parse_items(machine.take_items(5))}:
            unknown.add(op)
    # A reconfig is carried out by the leader.
    logged = codes("WRITE", "SESSION", "LEADER") - {OpCode.RECONFIG}
    assert unknown == {*POSSIBLE} - logged, "see apply_entry in apply/machine.pyx and write_apply in apply/writes.pyx"


# --- other numbers

CODES = {
    name: int(value) for name, value in re.findall(r"^    ([A-Z0-9_]+) = (-?\d+)\b", (CORE / "codes.pxd").read_text(), re.MULTILINE)
}
# Where the core's short name is not Python's.
OTHER_NAMES = {
    "ERR_SYSTEM": "SYSTEM_ERROR",
    "ERR_MARSHALLING": "MARSHALLING_ERROR",
    "EVENT_DATA_CHANGED": "CHANGED",
    "EVENT_CHILDREN_CHANGED": "CHILD",
    "CREATE_SEQUENTIAL": "PERSISTENT_SEQUENTIAL",
    "XID_EVENT": "NOTIFICATION",
}
ENUMS: dict[str, type[IntEnum] | type[IntFlag]] = {
    "ERR": ErrorCode,
    "PERM": Perms,
    "EVENT": EventType,
    "CREATE": CreateMode,
    "XID": Xid,
    "STATE": KeeperState,
}


@pytest.mark.parametrize("name", CODES)
def test_a_code_is_the_same_on_both_sides(name: str) -> None:
    kind, _, rest = name.partition("_")
    known = ENUMS[kind][OTHER_NAMES.get(name, rest)] if kind in ENUMS else getattr(defs, name)
    assert known == CODES[name]


def test_the_lists_were_read() -> None:
    assert len(CODES) > 30
    assert CODES["ERR_NO_NODE"] == -101
    assert len(ROWS) == TABLE.count(" ROW(")


def test_engine_and_workers_speak_of_the_same() -> None:
    layout = (CORE / "memory" / "layout.h").read_text()
    numbers = {name: int(value) for name, value in re.findall(r"\b((?:LINK|ROLE|BLOCK)_[A-Z]+) = (\d)", layout)}
    assert len(numbers) == 7 + 5 + 2
    for name, number in numbers.items():
        kind, _, rest = name.partition("_")
        if kind != "BLOCK":
            assert getattr(worker_links, "STATUS_KIND" if name == "LINK_STATUS" else rest) == number, name
    assert numbers["BLOCK_MEMBERS"] == blocks.BLOCK_MEMBERS
