"""Goal: a request that its server would not take fails alone, and by name, however the server changes while it waits.
Method: no threads, no sockets: a script plays server, link and clock."""

import pytest

from fastzk import limits
from fastzk.client.call import Answer
from fastzk.client.session import Phase
from fastzk.errors import BadArgumentsError, ConnectionLoss, ErrorCode, FastzkError
from fastzk.wire import records
from support.client_script import Script

LARGE, SMALL = 5_000_000, 100


def put(path: str, size: int) -> records.SetData:
    return records.SetData(path, bytes(size), -1)


def connect(script: Script, takes: int) -> None:
    script.tick()
    script.greet()
    script.respond(takes=takes)
    assert script.session.phase is Phase.OPEN


def failures(script: Script) -> dict[str | None, FastzkError]:
    answers = [each for each in script.take() if isinstance(each, Answer)]
    return {each.call.path: each.error for each in answers if each.error is not None}


@pytest.mark.parametrize("takes", [0, limits.FRAME_BYTES_MAX, LARGE])
def test_what_waits_for_a_server_that_does_not_take_it_fails_alone(takes: int) -> None:
    script = Script(version=1)
    script.submit(put("/small", SMALL))
    script.submit(put("/large", LARGE))
    script.submit(put("/small2", SMALL))
    connect(script, takes)
    failed = failures(script)
    assert list(failed) == ["/large"]
    assert isinstance(failed["/large"], BadArgumentsError)
    size = len(records.encode_request(put("/large", LARGE))) + 8
    assert f"{size} bytes; the server takes {takes or limits.FRAME_BYTES_MAX} (--max-request-bytes)" in str(failed["/large"])
    assert len(script.session.flow.queue) == 2


@pytest.mark.parametrize(("version", "is_gateway"), [(0, True), (1, False)])
def test_only_who_may_be_behind_a_gateway_hears_that_no_larger_limit_is_learned_there(version: int, is_gateway: bool) -> None:
    script = Script(version=version)
    connect(script, 0)
    script.submit(put("/large", LARGE))
    assert ("zk://" in str(failures(script)["/large"])) == is_gateway


def test_what_was_sent_to_a_server_that_took_more_may_have_been_done() -> None:
    script = Script(version=1)
    connect(script, 2 * LARGE)
    script.submit(put("/large", LARGE))
    script.submit(put("/small", SMALL))
    assert script.session.take_message(script.now) is not None
    script.lose()
    script.submit(put("/later", LARGE))
    connect(script, limits.FRAME_BYTES_MAX)
    failed = failures(script)
    assert type(failed["/large"]) is ConnectionLoss
    assert type(failed["/later"]) is BadArgumentsError
    assert [request.path for _, request in script.sent()] == ["/small"]
    script.submit(put("/last", LARGE))
    assert type(failures(script)["/last"]) is BadArgumentsError


def test_servers_that_have_not_agreed_yet_say_so() -> None:
    script = Script(version=1)
    connect(script, 2 * LARGE)
    script.submit(put("/large", LARGE))
    assert script.session.take_message(script.now) is not None
    script.receive(script.reply(1, err=ErrorCode.BAD_ARGUMENTS))
    assert "/large: the servers have not agreed yet" in str(failures(script)["/large"])
    assert script.session.phase is Phase.OPEN
