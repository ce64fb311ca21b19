"""Goal: whatever clients of the admin port do, others are answered, and memory has a limit.

Method: the server on a port of loopback, in the test's own event loop; clients are plain streams that say right and wrong things,
say nothing, or do not read.  Times and numbers are made small."""

import asyncio
import contextlib
import socket
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from typing import Any

import h11
import pytest

from fastzk.node.http import server
from fastzk.node.http.server import Answer, HttpServer, Request

SECONDS = 10.0
PIECE = bytes(32 << 10)


class Site:
    """Notes what is asked, and answers by the path."""

    def __init__(self) -> None:
        self.asked: list[Request] = []
        self.pieces = 0
        self.is_closed = False

    async def respond(self, request: Request) -> Answer:
        self.asked.append(request)
        if request.path == "/broken":
            raise RuntimeError("a fault of ours")
        return Answer(200, self._endless() if request.path == "/endless" else b"here\n")

    async def _endless(self) -> AsyncGenerator[bytes]:
        try:
            while True:
                self.pieces += 1
                yield PIECE
        finally:
            self.is_closed = True


@contextlib.asynccontextmanager
async def serving(site: Site) -> AsyncIterator[int]:
    """Gives the port."""
    listener = socket.create_server(("127.0.0.1", 0), backlog=1024)
    task = asyncio.create_task(HttpServer([listener], site.respond, None).serve())
    try:
        yield listener.getsockname()[1]
        assert not task.done(), "the server has ended"
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
        listener.close()


def run(test: Callable[[Site, int], Awaitable[None]]) -> Site:
    """Runs a test's clients against a server."""
    site = Site()

    async def story() -> None:
        async with asyncio.timeout(SECONDS), serving(site) as port:
            await test(site, port)

    asyncio.run(story())
    return site


async def told(port: int, text: bytes) -> bytes:
    """All that is answered to some bytes, until the server closes."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(text)
    answer = await reader.read()
    writer.close()
    return answer


def asking(target: str, method: str = "GET", more: str = "Connection: close\r\n", body: bytes = b"") -> bytes:
    return f"{method} {target} HTTP/1.1\r\nHost: here\r\n{more}\r\n".encode() + body


def test_a_request_comes_as_it_was_meant() -> None:
    async def story(site: Site, port: int) -> None:
        headers = "Connection: close\r\nAuthorization: digest a:b\r\nauthorization: other\r\n"
        answer = await told(port, asking("/a%20b%2F%C3%BC?x=1&x=2&empty=&%26=%3D", "POST", headers))
        assert answer.startswith(b"HTTP/1.1 200 OK\r\n")
        assert answer.endswith(b"Content-Length: 5\r\nConnection: close\r\n\r\nhere\n")

    (request,) = run(story).asked
    assert (request.method, request.path, request.address) == ("POST", "/a b/ü", "127.0.0.1")
    assert request.arguments == {"x": "1", "empty": "", "&": "="}
    assert request.headers["authorization"] == "digest a:b"


def test_one_connection_has_many_requests_also_before_their_answers() -> None:
    async def story(site: Site, port: int) -> None:
        answer = await told(port, asking("/1", more="") + asking("/2", "HEAD", "") + asking("/3"))
        assert answer.count(b"HTTP/1.1 200 OK") == 3
        assert answer.count(b"here\n") == 2, "who asks for the head gets no more"

    assert [request.path for request in run(story).asked] == ["/1", "/2", "/3"]


@pytest.mark.parametrize(
    ("text", "status"),
    [
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", b"400"),
        (b"ruok\r\n\r\n", b"400"),
        (b"GET /\xff HTTP/1.1\r\nHost: here\r\n\r\n", b"400"),
        (b"GET / HTTP/1.1\r\n\r\n", b"400"),  # without its host
        (b"GET / HTTP/1.1\r\nHost: here\r\nContent-Length: -1\r\n\r\n", b"400"),
        (asking("/" + "a" * 4 * server.HEAD_BYTES_MAX), b"431"),
        (asking("/", more="X: " + "a" * 4 * server.HEAD_BYTES_MAX), b"431"),
    ],
)
def test_what_is_no_request_is_refused_with_the_reason(text: bytes, status: bytes) -> None:
    async def story(site: Site, port: int) -> None:
        answer = await told(port, text)
        assert answer.startswith(b"HTTP/1.1 " + status), answer
        assert not answer.endswith(b"\r\n\r\n"), "it says why"
        assert b"here" in await told(port, asking("/"))

    assert [request.path for request in run(story).asked] == ["/"]


def test_a_fault_of_ours_is_told_and_ends_nothing(caplog: pytest.LogCaptureFixture) -> None:
    async def story(site: Site, port: int) -> None:
        assert (await told(port, asking("/broken"))).startswith(b"HTTP/1.1 500 ")
        assert b"here" in await told(port, asking("/"))

    run(story)
    assert "a fault of ours" in caplog.text


@pytest.mark.parametrize("more", ["", "Expect: 100-continue\r\n"])
def test_a_body_is_not_waited_for_and_who_sends_one_gets_his_answer_all_the_same(more: str) -> None:
    """Some megabytes, of which the server takes no more than it must."""

    async def story(site: Site, port: int) -> None:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(asking("/", "POST", f"{more}Content-Length: {1 << 40}\r\n"))
        if not more:
            writer.write(bytes(4 << 20))
        answer = await reader.read()
        assert answer.startswith(b"HTTP/1.1 200 OK"), "he is not asked to go on"
        assert answer.endswith(b"Connection: close\r\n\r\nhere\n")
        writer.close()

    run(story)


def test_who_holds_all_connections_keeps_nobody_out(monkeypatch: pytest.MonkeyPatch) -> None:
    """A thousand that say nothing, or half a request: the one silent longest goes for each newcomer."""
    monkeypatch.setattr(server, "HTTP_CONNECTIONS_MAX", 20)

    async def story(site: Site, port: int) -> None:
        crowd = []
        for number in range(200):
            crowd.append(await asyncio.open_connection("127.0.0.1", port))
            crowd[-1][1].write(b"GET / HT" if number % 2 else b"")
            if number % 20 == 0:
                assert b"here" in await told(port, asking("/"))
        assert await crowd[0][0].read() == b"", "the first one was let go of"
        busy = await asyncio.open_connection("127.0.0.1", port)
        for _ in range(30):
            crowd.append(await asyncio.open_connection("127.0.0.1", port))
            busy[1].write(asking("/", more=""))
            assert b"200 OK" in await busy[0].readuntil(b"here\n"), "who speaks stays"
        for _, writer in (*crowd, busy):
            writer.close()

    run(story)


def test_who_does_not_read_has_little_kept_for_him_and_is_cut_off(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server, "SEND_S", 0.5)

    async def story(site: Site, port: int) -> None:
        with socket.create_connection(("127.0.0.1", port)) as client:
            client.sendall(asking("/endless"))
            while not site.is_closed:
                assert b"here" in await told(port, asking("/"))
                await asyncio.sleep(0.05)

    site = run(story)
    assert site.pieces * len(PIECE) < 16 << 20, "no more was made than the kernel takes"


def test_an_answer_that_is_read_too_slowly_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server, "ANSWER_S", 0.3)
    monkeypatch.setattr(server, "REQUEST_S", 0.3)

    async def story(site: Site, port: int) -> None:
        answer = await told(port, asking("/endless"))
        assert not answer.endswith(b"0\r\n\r\n"), "it is not taken for a whole one"
        assert await told(port, b"GET / HTTP/1.1\r\nHo") == b"", "nor is half a request waited for"

    assert run(story).is_closed


def test_what_is_sent_is_what_a_client_of_http_understands() -> None:
    async def story(site: Site, port: int) -> None:
        client: Any = h11.Connection(h11.CLIENT)
        client.send(h11.Request(method="GET", target="/", headers=[("Host", "here"), ("Connection", "close")]))
        client.receive_data(await told(port, asking("/")))
        events = [client.next_event() for _ in range(3)]
        assert [type(event) for event in events] == [h11.Response, h11.Data, h11.EndOfMessage]

    run(story)
