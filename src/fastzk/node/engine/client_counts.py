"""How many clients each node has: what this one tells the others, and what it hears of them, on a board for its workers.

    board   u32 checksum | u32 size | JSON: [number of this writing, [[connections, native address, node], ...]]

Rule: the board is written by the engine alone, and is read while it is written: what does not fit its checksum is not there yet.
Rule: only nodes stand there that are heard of, and serve."""

import json
import struct
import zlib
from collections.abc import Collection

from fastzk.config import NodeConfig
from fastzk.node.admin.counter_page import StatsPage
from fastzk.node.admin.zk_config_text import native_address
from fastzk.wire.maintenance_messages import Load

_HEAD = struct.Struct("<II")
# What has not changed is told again after so many looks, since a node that was started meanwhile has not heard it.
_LOOKS_MAX = 5


class ClientCounts:
    """The engine's side."""

    def __init__(self, config: NodeConfig, page: StatsPage) -> None:
        self._page = page
        self._address = str(native_address(config) or "")
        self._heard: dict[int, Load] = {}
        self._told: Load | None = None
        self._looks = 0
        # How often the board was written: what is the same again is news, too.
        self._writings = 0

    def on_message(self, sender: int, load: Load) -> None:
        """Another node has told its load."""
        if sender not in self._heard:
            self._told = None  # it is new, or was started anew, and has not heard us
        self._heard[sender] = load
        self._write()

    def look(self, present: Collection[int], *, is_serving: bool) -> Load | None:
        """Brings the board up to date with the nodes that are heard of; gives what the others are to be told, None if nothing."""
        gone = [node_id for node_id in self._heard if node_id not in present]
        for node_id in gone:
            del self._heard[node_id]
        if gone:
            self._write()
        own = Load(is_serving, self._page.connections(), self._address)
        self._looks += 1
        if own == self._told and self._looks < _LOOKS_MAX:
            return None
        self._told, self._looks = own, 0
        return own

    def _write(self) -> None:
        self._writings += 1
        places = [(load.connections, load.address, node_id) for node_id, load in self._heard.items() if load.is_serving]
        text = json.dumps([self._writings, places]).encode()
        self._page.board[_HEAD.size : _HEAD.size + len(text)] = text
        self._page.board[: _HEAD.size] = _HEAD.pack(zlib.crc32(text), len(text))


class BoardReader:
    """A worker's side."""

    def __init__(self, page: StatsPage) -> None:
        self._board = page.board
        self._head = bytes(_HEAD.size)

    def news(self) -> list[tuple[int, str, int]] | None:
        """(connections, native address, node) of each other node that serves, None if nothing was written since the last time."""
        head = bytes(self._board[: _HEAD.size])
        if head == self._head:
            return None
        checksum, size = _HEAD.unpack(head)
        text = bytes(self._board[_HEAD.size : _HEAD.size + size])
        if zlib.crc32(text) != checksum:
            return None
        self._head = head
        return [(connections, address, node_id) for connections, address, node_id in json.loads(text)[1]]
