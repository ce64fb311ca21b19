"""Questions between the processes of a node: a worker that is asked a four-letter word asks the others what they know.

    worker 0                                     worker 1, worker 2 ... engine
      | {"ask": 7, "from": "worker0", "what": "connections"}       one datagram
      |------------------------------------------------>|
      | {"answer": 7, "from": "worker1"} + memfd        |          one datagram that carries a descriptor
      |<------------------------------------------------|
      |   ... u32 size | piece | u32 size | piece | 0 ...          written there, turn by turn, while it is read here

Each process has a Unix datagram socket DATA/run/ask-NAME; the directory is the owner's only.  An answer is a memory file whose
descriptor is sent: nobody waits for anybody to read, and between the pieces of a long one its process serves its clients.
Rules: nothing here may be relied on.  A question to a process that is not there, or an answer that cannot leave, is lost, and
who asked must stop waiting.  The engine's links are not used for this: there, what is lost ends a process, and a list of ten
thousand connections would stand before the commits.
Names of sockets go through the directory's descriptor, which all processes of a node have inherited: paths may be long."""

import contextlib
import json
import logging
import os
import socket
import struct
from collections.abc import Iterable, Iterator

from fastzk.frozen import frozen
from fastzk.storage.shm import create_shared

# The engine's name; workers have their own.
ENGINE = "engine"
# What may be asked.
CONNECTIONS, SESSIONS, RESET, RESET_CONNECTIONS = "connections", "sessions", "reset", "reset connections"
WATCHES, WATCHED_PATHS, WATCH_COUNTS = "watches", "watched paths", "watch counts"
SERVING = "serving"  # whether it serves clients, whether only those who read, and as of which zxid: of a worker

DATAGRAM_BYTES_MAX = 4096
# Datagrams taken in one go.
TAKEN_MAX = 64
PIECE_BYTES_MAX = 256 << 20

_SIZE = struct.Struct("<I")

logger = logging.getLogger("fastzk.asks")


@frozen
class Question:
    """What another process wants to know, or to have done."""

    number: int
    sender: str
    what: str


@frozen
class Answer:
    """What another process has said to a question of ours."""

    number: int
    sender: str
    pieces: Pieces


class Pieces:
    """An answer, read while it is written.  To be closed."""

    def __init__(self, fd: int) -> None:
        """Takes the descriptor over."""
        self._file = os.fdopen(fd, "rb", buffering=0)
        self._at = 0

    def take(self) -> bytes | None:
        """The next piece; None while it is not there, empty at the end.  Raises ValueError when it is none."""
        fd = self._file.fileno()
        there = os.fstat(fd).st_size - self._at
        if there < _SIZE.size:
            return None
        (size,) = _SIZE.unpack(os.pread(fd, _SIZE.size, self._at))
        if size > PIECE_BYTES_MAX:
            raise ValueError(f"a piece of {size} bytes")
        if there < _SIZE.size + size:
            return None
        piece = os.pread(fd, size, self._at + _SIZE.size)
        self._at += _SIZE.size + size
        return piece

    def close(self) -> None:
        """Lets go of it."""
        self._file.close()


class Queries:
    """One process's end.  Raises OSError when its socket cannot be made."""

    def __init__(self, directory_fd: int, name: str) -> None:
        self.name = name
        self._directory = f"/proc/self/fd/{directory_fd}"
        self._last_number = 0
        self.remove()  # of the process that had this place before
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.setblocking(False)
        self._socket.bind(self._path(name))

    def fileno(self) -> int:
        """What to poll for input."""
        return self._socket.fileno()

    def has_name(self) -> bool:
        """False when somebody has removed it."""
        return os.path.lexists(self._path(self.name))

    def names(self) -> list[str]:
        """Of the processes that have a socket; some may have ended."""
        return [name.removeprefix("ask-") for name in os.listdir(self._directory)]

    def ask(self, names: list[str], what: str) -> tuple[int, list[str]]:
        """Asks several processes one thing: the question's number, and those who could be asked."""
        self._last_number += 1
        message = json.dumps({"ask": self._last_number, "from": self.name, "what": what}).encode()
        asked = []
        for name in names:
            try:
                self._socket.sendto(message, self._path(name))
            except OSError as error:  # it is not there, or has not read its questions
                logger.debug("%s cannot be asked: %s", name, error)
                continue
            asked.append(name)
        return self._last_number, asked

    def answer(self, question: Question, pieces: Iterable[bytes]) -> Iterator[None]:
        """Answers a question, a piece with each step; it does not matter whether it arrives."""
        message = json.dumps({"answer": question.number, "from": self.name}).encode()
        try:
            fd = create_shared("fastzk-answer", 0)
        except OSError as error:
            logger.warning("%s cannot be answered: %s", question.sender, error)
            return
        with os.fdopen(fd, "wb", buffering=0) as file:
            rights = [(socket.SOL_SOCKET, socket.SCM_RIGHTS, file.fileno().to_bytes(4, "little"))]
            try:
                self._socket.sendmsg([message], rights, 0, self._path(question.sender))
            except OSError as error:
                logger.debug("%s cannot be answered: %s", question.sender, error)
                return
            for piece in pieces:
                if piece:  # an empty one is the end
                    file.write(_SIZE.pack(len(piece)) + piece)
                yield
            file.write(_SIZE.pack(0))

    def go_on(self) -> None:
        """Has the socket be readable once more, for a process that goes by that alone and has more to do."""
        with contextlib.suppress(OSError):  # it is full, and so readable
            self._socket.sendto(b"", self._path(self.name))

    def take(self) -> list[Question | Answer]:
        """What has arrived.  What makes no sense is dropped."""
        taken: list[Question | Answer] = []
        for _ in range(TAKEN_MAX):
            try:
                data, fds, _, _ = socket.recv_fds(self._socket, DATAGRAM_BYTES_MAX, 1)
            except BlockingIOError:
                break
            if not data and not fds:
                continue  # go_on()
            try:
                taken.append(_understood(data, fds))
            except (ValueError, KeyError, TypeError, OSError) as error:
                logger.warning("%s: a message of another process makes no sense: %s", self.name, error)
            finally:
                for fd in fds:
                    os.close(fd)
        return taken

    def remove(self) -> None:
        """Takes the socket's name away."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self._path(self.name))

    def close(self) -> None:
        """Closes the socket."""
        self._socket.close()

    def _path(self, name: str) -> str:
        return f"{self._directory}/ask-{name}"


def _understood(data: bytes, fds: list[int]) -> Question | Answer:
    head = json.loads(data)
    if "ask" in head:
        return Question(int(head["ask"]), str(head["from"]), str(head["what"]))
    if not fds:
        raise ValueError("an answer without its file")
    return Answer(int(head["answer"]), str(head["from"]), Pieces(os.dup(fds[0])))
