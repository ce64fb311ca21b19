"""A proxy that keeps what goes through it: whoever stands between two nodes sees no more."""

import contextlib
import socket
import threading
from types import TracebackType
from typing import Self

from fastzk.testing.ensemble import Address


class Recorder:
    """Listens at `address` while its `with` lasts, and passes all on to `target`."""

    def __init__(self, target: Address) -> None:
        self.seen = bytearray()
        self._target = target
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address: Address = self._listener.getsockname()
        self._streams = [self._listener]
        self._threads: list[threading.Thread] = []

    def __enter__(self) -> Self:
        self._start(self._run)
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        while self._threads:  # a connection may just have come
            for stream in self._streams:
                _end(stream)
            self._threads.pop().join()
        for stream in self._streams:
            stream.close()

    def _start(self, function: object, *arguments: socket.socket) -> None:
        thread = threading.Thread(target=function, args=arguments, name="recorder")  # type: ignore[arg-type]
        self._threads.append(thread)
        thread.start()

    def _run(self) -> None:
        with contextlib.suppress(OSError):  # the listener is closed
            while True:
                caller, _ = self._listener.accept()
                self._streams.append(caller)
                try:
                    called = socket.create_connection(self._target)
                except OSError:
                    _end(caller)
                    continue
                self._streams.append(called)
                self._start(self._pass_on, caller, called)
                self._start(self._pass_on, called, caller)

    def _pass_on(self, one: socket.socket, other: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := one.recv(65536):
                self.seen += data
                other.sendall(data)
        _end(one)
        _end(other)


def _end(stream: socket.socket) -> None:
    with contextlib.suppress(OSError):
        stream.shutdown(socket.SHUT_RDWR)
