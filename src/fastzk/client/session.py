"""One client's session, sans-IO: calls and messages in; messages, answers, events and states out.

The driver gives time (seconds, monotonic), and does what it reads here: opens a link to `address` when `attempt`
changes and drops the one before, sends what take_message() gives, hands in what arrives, and delivers take_outcomes().

Rules:
  * Replies come in the order of the calls (Z5), with zxids that never fall; a server that breaks this is left.
  * A call that was not sent waits for the next connection.  What was sent and is unanswered: unanswered.py.
  * A connection begins with who we are and what we watch (the prelude), before any call: the next server knows neither.
  * Watches outlive connections and end with the session, with an event of type NONE (watching.py).
  * A server may send us to another one.  As a rule no listener is told of that; see _on_sent and _move.
  * Nothing waits for ever: without a connection for as long as a session lives, what waits fails (ConnectionLoss)."""

import math
from collections import deque
from collections.abc import Callable, Sequence
from typing import Any

from fastzk import limits
from fastzk.client import unanswered
from fastzk.client._pipeline import Pipeline
from fastzk.client.call import Answer, Call, Outcome, StateChange
from fastzk.client.hosts import Address, HostRing
from fastzk.client.own_frames import PING, address_in, sasl_frame
from fastzk.client.phase import Phase as Phase
from fastzk.client.retry import Backoff
from fastzk.client.watching import SessionWatches
from fastzk.defs import PASSWORD_SIZE, KeeperState, OpCode, Xid
from fastzk.errors import (
    AuthFailedError,
    ConnectionClosedError,
    ConnectionLoss,
    FastzkError,
    MarshallingError,
    ProtocolError,
    SessionExpiredError,
)
from fastzk.wire import frames, records
from fastzk.wire.jute import RecordError
lazy from fastzk.client.proof import Proof

NOT_ACCEPTED = "the server does not accept who we say we are"
# Bits of protocolVersion: results are wanted, or kept; we go where we are sent; we were sent here; how large may a request be?
_REMEMBERS, _FOLLOWS, _SENT, _ASKS = 1, 2, 4, 8
_ADDS = 16  # does the server know OpCode.ADD?
FAREWELL = b""  # the message that says, either way: this connection is over
NO_PASSWORD = bytes(PASSWORD_SIZE)
NOT_CLOSED = "stopped, and no server has answered: the session may live until it times out"
_HEARING = (Phase.GREETING, Phase.PROVING, Phase.OPEN)


class Session:
    """The session of one client, over as many connections as it takes."""

    def __init__(
        self,
        hosts: HostRing,
        backoff: Backoff,
        timeout_s: float,
        now: float,
        client_id: tuple[int, bytes] | None = None,
        chroot: str = "",
        credentials: Sequence[tuple[str, str | bytes]] = (),
    ) -> None:
        """credentials: schemes and what is shown for them, the caller's own list; it may grow."""
        self.phase = Phase.IDLE
        # Grows with every link that the driver shall open; `address` is where to.
        self.attempt = 0
        self.address: Address | None = None
        # Why the last connection, or attempt at one, has failed; how many in a row did because one side does not believe the other.
        self.fault = ""
        self.refusals = 0
        self.session_id, self.password = client_id or (0, NO_PASSWORD)
        # What was asked for, and what the server grants while a session lives.
        self._wanted_timeout_s = timeout_s
        self.timeout_s = timeout_s
        self.watches = SessionWatches(chroot)
        # The calls, queued and sent, and what is known of their answers.  Calling threads use it, too: see CallerIo.
        self.flow = Pipeline(self.watches)
        self.flow.sent_at = self.flow.heard_at = self.flow.asked_at = now

        self.hosts = hosts
        self.chroot = chroot
        self._backoff = backoff
        self._credentials = credentials
        # We may ask for memory: the session is ours from its beginning, so no other client has used the xids that we shall use.
        self._can_repeat = client_id is None
        # Why a server has refused who we are: calls that come afterwards are told.
        self._auth_fault = ""
        # What is said next while the connection is not open yet, and the exchanges of SASL that are left.
        self._opening: bytes | None = None
        self._proofs: list[Proof] = []
        # Of the server in use: whether it does and we may ask it to; whether it adds; the largest request.
        self._remembers, self._adds, self._takes = False, False, limits.FRAME_BYTES_MAX
        self._is_ping_due = False
        self._pings: deque[float] = deque()  # when those were sent that are not answered
        # A server has sent us where we are going now; and whether our connection stood then, and the user believes that it does.
        self._is_sent = self._is_moving = False
        # Where we go on once this server has answered what it was asked, and when at the latest.
        self._sent_to: Address | None = None
        self._leave_by = now
        self._moves_failed = 0  # in a row
        self._move_by = now  # until when the new server may take our session; it lives for longer
        self._close_call: Call | None = None
        self._outcomes: list[Outcome] = []
        # Times.  A link that is not OPEN by _open_by is given up; without one until _give_up_at, what waits fails.
        self._retry_at = now
        self._open_by = now
        self.start_s: float | None = None  # how long the program waits for its first connection
        self._greeted_at = self._opened_at = now
        self._give_up_at = now + timeout_s
        self._stopped_at = now
        self._close_elsewhere_by = -math.inf  # until when it is worth looking for a server only to end the session

    # ---- what the driver reads

    @property
    def heard_at(self) -> float:
        """When a server that has our session has heard of us last, at the earliest: it lives for timeout_s from then."""
        return self.flow.asked_at

    @property
    def last_zxid(self) -> int:
        """The highest zxid an answer had; sent at connect, so that no server shows us an older state."""
        return self.flow.last_zxid

    @property
    def is_flowing(self) -> bool:
        """Calls need nothing but to be queued in `flow` and sent from there."""
        return self.phase is Phase.OPEN and self._close_call is None and self._sent_to is None

    def take_outcomes(self) -> list[Outcome]:
        """What has happened since the last time, in order."""
        outcomes = self._outcomes
        self._outcomes = []
        return outcomes

    def take_message(self, now: float) -> bytes | None:
        """The next message for the link, None when there is none."""
        if self.phase is not Phase.OPEN:
            said, self._opening = self._opening, None
            return said
        if self._sent_to is not None:
            return None
        if not self._is_ping_due:
            return self.flow.take_calls(b"", now)
        self._is_ping_due = False
        self._pings.append(now)
        return self.flow.take_calls(PING, now)

    def deadline(self) -> float | None:
        """When tick() must be called at the latest."""
        match self.phase:
            case Phase.OVER:
                return None
            case Phase.IDLE:
                due = self._retry_at
            case Phase.OPENING | Phase.GREETING | Phase.PROVING:
                due = self._open_by
            case Phase.OPEN if self._sent_to is not None:
                due = self._leave_by if self.flow.pending else self.flow.heard_at
            case Phase.OPEN:
                due = self._silent_at
                if not self._is_ping_due:
                    due = min(due, self.flow.sent_at + self._ping_s)
        if self._close_call is not None:
            return min(due, self._closing_ends_at)
        return min(due, self._give_up_at) if self.flow.queue and self.phase is not Phase.OPEN else due

    # ---- what the driver tells

    def submit(self, call: Call) -> None:
        """Takes a call; its answer will be among the outcomes."""
        if self.phase is Phase.OVER or self._close_call is not None:
            self._fail(call, self.refusal())
        elif (excess := self.flow.excess(call.body)) is not None:
            self._fail(call, excess)
        else:
            self.flow.queue.append(call)

    def refusal(self) -> FastzkError:
        """Why no call is taken any more."""
        return AuthFailedError(self._auth_fault) if self._auth_fault else ConnectionClosedError("the client was stopped")

    def tick(self, now: float) -> None:
        """Does what is due."""
        if self._close_call is not None and now >= self._closing_ends_at:
            self._end(NOT_CLOSED)
        if self._sent_to is not None and (now >= self._leave_by or not self.flow.pending):
            self._move(self._sent_to, now)
        match self.phase:
            case Phase.OVER:
                return
            case Phase.IDLE if now >= self._retry_at:
                self._begin_attempt(now)
            case Phase.OPENING | Phase.GREETING | Phase.PROVING if now >= self._open_by:
                self._lose(now, f"no answer from {self.address}")
            case Phase.OPEN:
                self._tick_open(now)
        if self.phase not in (Phase.OPEN, Phase.OVER) and now >= self._give_up_at:
            why = f": {self.fault}" if self.fault else ""
            self._fail_all(self.flow.queue, ConnectionLoss, f"no server could be reached for as long as a session lives{why}")

    def on_open(self, now: float) -> None:
        """The link stands."""
        assert self.phase is Phase.OPENING, self.phase
        self.phase = Phase.GREETING
        self._greeted_at = now
        self._pings.clear()
        self._opening = frames.frame(self._connect_request().encode())
        self._open_by = self._move_by if self._is_moving else now + self.connect_s

    def on_lost(self, now: float, reason: str, *, is_refusal: bool = False) -> None:
        """The link is no more.  is_refusal: because one side does not believe the other."""
        self.refusals = self.refusals + 1 if is_refusal else 0
        if self.phase not in (Phase.IDLE, Phase.OVER):
            self._lose(now, reason)

    def on_message(self, message: bytes, now: float) -> None:
        """A message came in over the link of this attempt."""
        if self.phase not in _HEARING:
            return
        if message == FAREWELL:
            self._lose(now, "the server ended the connection")
            return
        self.flow.heard_at = now
        try:
            at = 0
            while at < len(message) and self.phase in _HEARING:
                if self.phase is Phase.OPEN:
                    at = self.flow.take_replies(message, at, self._outcomes)
                if at < len(message):
                    record, at = frames.split_first(message, at, limits.REPLY_BYTES_MAX)
                    self._on_record(record, now)
        except (RecordError, ProtocolError) as error:
            self._lose(now, f"{self.address} does not keep to the protocol: {error}")

    def close(self, now: float) -> None:
        """Ends the session, after the calls that wait.  If a connection has just been lost, or is meanwhile, the servers are tried
        for a short time, or once each if none is there; listeners are told nothing of that."""
        if self.phase is not Phase.OPEN and self._close_call is None and now >= self._close_elsewhere_by:
            self._end(NOT_CLOSED if self.session_id else "stopped")
        elif self._close_call is None and self.phase is not Phase.OVER:
            self._queue_close()
            self._stopped_at = now
            self._hurry(now)

    def abort(self, reason: str) -> None:
        """Ends everything here and now, without a word to the server."""
        self._end(reason)

    # ---- connecting

    @property
    def connect_s(self) -> float:
        """How long a server may take to answer ConnectRequest."""
        if self._is_sent or self.hosts.is_trial:
            return limits.CONNECT_S_MIN
        return max(self._wanted_timeout_s / len(self.hosts), limits.CONNECT_S_MIN)

    @property
    def link_s(self) -> float:
        """How long a link may take to stand.  Hosts that are silent leave the others their turn while the program still waits."""
        if self.start_s is None or self.attempt >= len(self.hosts):
            return self.connect_s
        return min(self.connect_s, max(self.start_s / len(self.hosts), limits.FIRST_LINK_S_MIN))

    @property
    def _ping_s(self) -> float:
        return self.timeout_s / 3

    @property
    def _silent_at(self) -> float:
        """When a server that says nothing is left.  Who stops does not wait so long, and needs the rest of its time for another."""
        due = self.flow.heard_at + self.timeout_s * 2 / 3
        if self._close_call is None or len(self.hosts) == 1:
            return due
        return min(due, max(self.flow.heard_at, self._stopped_at) + self.timeout_s / 3)

    def _begin_attempt(self, now: float) -> None:
        self.phase = Phase.OPENING
        self.attempt += 1
        self.address = self.hosts.take()
        self._open_by = now + self.link_s
        self._hurry(now)

    def _connect_request(self) -> records.ConnectRequest:
        timeout_ms = int(self._wanted_timeout_s * 1000)
        version = _ASKS | _ADDS | (_REMEMBERS if self._can_repeat else 0)
        if self._moves_failed < limits.MOVES_FAILED_MAX:
            version |= _FOLLOWS
        if self._is_sent or self._moves_failed:  # who could not get there is not to be sent there again
            version |= _SENT
        return records.ConnectRequest(self.last_zxid, timeout_ms, self.session_id, self.password, protocol_version=version)

    def _on_response(self, response: records.ConnectResponse, now: float) -> None:
        if response.timeout_ms <= 0:
            if not self.session_id:
                raise ProtocolError("it refuses a new session")
            if self._close_call is None:
                self._expire(now)
            else:
                self._end("stopped")
            return
        if response.password is None or len(response.password) != PASSWORD_SIZE:
            raise ProtocolError(f"a password of {len(response.password or b'')} bytes")
        if self.session_id and response.session_id != self.session_id:
            raise ProtocolError(f"session {response.session_id:#x} instead of {self.session_id:#x}")
        self.session_id = response.session_id
        self.password = response.password
        self.flow.asked_at = self._greeted_at
        self.timeout_s = response.timeout_ms / 1000
        self._remembers = self._can_repeat and bool(response.protocol_version & _REMEMBERS)
        self._adds = bool(response.protocol_version & _ADDS)
        self._takes = response.request_bytes_max or limits.FRAME_BYTES_MAX
        if credentials := [credential for scheme, credential in self._credentials if scheme == "sasl"]:
            self._proofs = [Proof(each) for each in credentials]
            self.phase = Phase.PROVING
            self._opening = sasl_frame(b"")
        else:
            self._begin(now)

    def _on_token(self, header: records.ReplyHeader, record: bytes, now: float) -> None:
        """The server's next word of SASL."""
        if header.err:
            self._refuse(f"{NOT_ACCEPTED} (SASL)")
            return
        try:
            answer = self._proofs[0].answer(records.decode_reply(OpCode.SASL, record, records.REPLY_HEADER_SIZE))
        except AuthFailedError as error:
            self._refuse(str(error))
            return
        if answer is None:
            del self._proofs[0]
        if self._proofs:
            self._opening = sasl_frame(answer or b"")
        else:
            self._begin(now)

    def _begin(self, now: float) -> None:
        """The connection is open."""
        self.phase = Phase.OPEN
        self.refusals = 0
        self._opened_at = self.flow.sent_at = now
        self._is_ping_due = False
        self.hosts.on_served()
        if self._is_sent:
            self._moves_failed = 0
        self._is_sent = self._is_moving = False
        is_less = self._takes < self.flow.request_bytes_max
        self.flow.is_remembered, self.flow.may_add, self.flow.request_bytes_max = self._remembers, self._adds, self._takes
        if is_less or not (self._remembers and self._adds):
            self._fail_each(unanswered.take_unfit(self.flow))
        self._begin_prelude()
        if self._close_call is not None and self._close_call not in self.flow.queue:
            self._queue_close()
        self._tell(KeeperState.CONNECTED, f"session {self.session_id:#x} at {self.address}")

    def _begin_prelude(self) -> None:
        prelude: list[Call] = []
        for scheme, credential in [each for each in self._credentials if each[0] != "sasl"]:
            shown = credential.encode() if isinstance(credential, str) else credential
            prelude.append(Call(OpCode.AUTH, records.encode_request(records.Auth(0, scheme, shown)), is_own=True))
        prelude += self.watches.arming_calls(self.last_zxid)
        self.flow.queue.extendleft(reversed(prelude))

    def _expire(self, now: float) -> None:
        """The server says that the session is over.  The next attempt makes a new one."""
        reason = f"session {self.session_id:#x} has expired"
        self.session_id, self.password = 0, NO_PASSWORD
        self._is_sent = self._is_moving = False
        self.timeout_s, self._close_elsewhere_by = self._wanted_timeout_s, -math.inf
        self._outcomes.append(StateChange(KeeperState.EXPIRED_SESSION, reason))
        self._can_repeat = True
        assert not self.flow.pending, "they went back into the queue with the connection"
        self._fail_all(self.flow.queue, SessionExpiredError, reason)
        self._outcomes += self.watches.end(KeeperState.EXPIRED_SESSION)
        self._give_up_at = now + self.timeout_s
        self._become_idle(now)

    def _lose(self, now: float, reason: str) -> None:
        """The connection is over, or could not be made."""
        if self._sent_to is not None:
            self._move(self._sent_to, now)
            return
        self.fault = reason
        if self._is_sent:
            self._lose_move(now, reason)
            return
        if self.phase is not Phase.OPEN:
            is_round_over = self.hosts.on_failed()
            self._become_idle(now, self._backoff.next_s() if is_round_over else 0.0)
            # One that is there and turns us away may only lack what its dead leader has shown us: the next leader brings it.
            if is_round_over and self._close_call is not None and self._greeted_at <= self._opened_at:
                self._end(NOT_CLOSED)
            return
        # A server that takes us and drops us at once is not to be stormed.
        if now - self._opened_at >= limits.BACKOFF_MAX_S:
            self._backoff.reset()
            self._become_idle(now)
        else:
            self._become_idle(now, self._backoff.next_s())
        self._leave(now)
        self._tell(KeeperState.CONNECTING, reason)

    def _leave(self, now: float) -> None:
        """A connection that was open is no more."""
        self._give_up_at, self._close_elsewhere_by = now + self.timeout_s, now + limits.CLOSE_ELSEWHERE_S
        self._fail_each(unanswered.take_back(self.flow))

    def _tell(self, state: KeeperState, reason: str) -> None:
        if self._close_call is None:
            self._outcomes.append(StateChange(state, reason))

    def _on_sent(self, address: Address, now: float) -> None:
        """The server asks us to go on at another one.  What it was asked it still answers, and not all can be asked again."""
        if self.phase is Phase.GREETING and self._is_sent:
            raise ProtocolError("we were sent there, and it sends us on")
        if self.phase is not Phase.OPEN:
            self._move(address, now)
        elif self._sent_to is None:
            self._sent_to = address
            self._leave_by = now + min(limits.LEAVE_S_MAX, self._ping_s / 4)  # nothing is sent meanwhile, not even a ping

    def _move(self, address: Address, now: float) -> None:
        """The session has just been heard of, so it lives for longer than the attempt may take: until that has failed we are still
        connected as far as anybody else is concerned.  But who has a persistent watch must know that it may miss something."""
        self._is_sent, self._sent_to = True, None
        if self.phase is Phase.OPEN:
            self._is_moving = True
            self._move_by = now + self._ping_s
            if self.watches.has_persistent or any(call.op == OpCode.ADD_WATCH for call in self.flow.pending):
                self._tell(KeeperState.CONNECTING, f"{self.address} sends us to {address}")
            self._leave(now)
        self.hosts.prefer(address)
        self._become_idle(now)

    def _lose_move(self, now: float, reason: str) -> None:
        """Back to our own hosts at once; but a server that is there and refuses us has yet to see what we have seen, so it is asked
        again."""
        if self._is_moving and self.phase is Phase.GREETING and now < self._move_by:
            assert self.address is not None, "there is one while a connection is made"
            self.hosts.prefer(self.address)
            self._become_idle(now, limits.BACKOFF_FIRST_S)
            return
        self._moves_failed += 1
        if self._is_moving:
            self._tell(KeeperState.CONNECTING, reason)
        self._is_sent = self._is_moving = False
        self._become_idle(now)

    def _become_idle(self, now: float, pause_s: float = 0.0) -> None:
        self.phase, self.address, self._retry_at = Phase.IDLE, None, now + pause_s
        self._hurry(now)

    def _hurry(self, now: float) -> None:
        """Who stops has little time: neither a pause nor one silent host of several may take all of it."""
        if self._close_call is not None:
            self._retry_at = min(self._retry_at, now + limits.CLOSE_PAUSE_S_MAX)
            if self.phase is Phase.OPENING and len(self.hosts) > 1:
                self._open_by = min(self._open_by, now + limits.CLOSE_ELSEWHERE_S / 2)

    # ---- an open connection

    def _tick_open(self, now: float) -> None:
        if now >= self._silent_at:
            self._lose(now, f"{self.address} is silent")
        elif now >= self.flow.sent_at + self._ping_s:
            self._is_ping_due = True

    def _on_record(self, record: bytes, now: float) -> None:
        header = records.decode_reply_header(record)
        if header.xid == Xid.MOVE:
            self._on_sent(address_in(record), now)
        elif self.phase is Phase.GREETING:
            self._on_response(records.ConnectResponse.decode(record), now)
        elif self.phase is Phase.PROVING:
            self._on_token(header, record, now)
        elif header.xid > 0 or header.xid in (Xid.AUTH, Xid.SET_WATCHES):
            self._on_reply(header, record)
        elif header.xid == Xid.NOTIFICATION:
            self._outcomes += self.watches.on_event(records.WatcherEvent.decode(record, records.REPLY_HEADER_SIZE))
        elif header.xid != Xid.PING:
            raise ProtocolError(f"a reply to xid {header.xid}")
        elif self._pings:  # else it says by itself that it is there, while a long request of ours arrives
            self.flow.asked_at = max(self.flow.asked_at, self._pings.popleft())

    def _on_reply(self, header: records.ReplyHeader, record: bytes) -> None:
        pending = self.flow.pending
        if not pending or pending[0].xid != header.xid:
            raise ProtocolError(f"a reply to xid {header.xid}, not {pending[0].xid if pending else 'expected at all'}")
        # Only these tell how far we are: between two batches of watches the later ones have missed what the first have not.
        if header.xid > 0:
            if header.zxid < self.last_zxid:
                raise ProtocolError(f"Z5: zxid {header.zxid:#x} after {self.last_zxid:#x}")
            self.flow.last_zxid = header.zxid
        call = pending.popleft()
        self.flow.asked_at = max(self.flow.asked_at, call.sent_at)
        if call.is_logged:
            self.flow.logged_count -= 1
        value: Any = None
        error: FastzkError | None = None
        if header.err:
            error = call.failure(header.err)
            if call.op in (OpCode.AUTH, OpCode.SASL):
                self._fail(call, AuthFailedError(NOT_ACCEPTED))
                self._refuse(NOT_ACCEPTED)
                return
        else:
            try:
                value = records.decode_reply(call.op, record, records.REPLY_HEADER_SIZE)
            except RecordError as fault:
                # It would be as malformed on every other connection, so it is not tried again.
                self._fail(call, MarshallingError(f"reply to {call.path}: {fault}"))
                raise
        if call.doubt is not None:
            value, error = unanswered.judged(call, call.doubt, value, error)
        if not call.is_plain:
            error = self._on_special_reply(call, error)
        if not call.is_own:
            self._outcomes.append(Answer(call, value, error, header.zxid))

    def _on_special_reply(self, call: Call, error: FastzkError | None) -> FastzkError | None:
        """What more there is to do; gives the error that the caller shall see."""
        if call is self._close_call:
            self._end("stopped")
        elif call.is_own:
            if error is not None:
                raise ProtocolError(f"it does not arm our watches: {error!r}")
        elif call.removes is not None:
            fired, error = self.watches.on_removed(call, error)
            self._outcomes += fired
        elif call.function is not None:
            self.watches.enter(call, error)
        return error

    # ---- endings

    def _queue_close(self) -> None:
        self._close_call = Call(OpCode.CLOSE_SESSION, b"", is_own=True)
        self.flow.queue.append(self._close_call)

    @property
    def _closing_ends_at(self) -> float:
        latest = self._stopped_at + self.timeout_s / 2
        return latest if self.phase is Phase.OPEN else min(latest, self._close_elsewhere_by)

    def _refuse(self, reason: str) -> None:
        """Nothing may be done under a weaker identity than the user wants."""
        self._end(reason, KeeperState.AUTH_FAILED, AuthFailedError)

    def _end(
        self,
        reason: str,
        state: KeeperState = KeeperState.CLOSED,
        error: Callable[[str], FastzkError] = ConnectionClosedError,
    ) -> None:
        """The session is over for good: whoever waits is told."""
        if self.phase is Phase.OVER:
            return
        self.phase, self._sent_to = Phase.OVER, None
        self._auth_fault = reason if state is KeeperState.AUTH_FAILED else ""
        is_closed = state is KeeperState.CLOSED
        for call in self.flow.pending:
            self._fail(call, unanswered.loss_of(call) if is_closed else error(reason))
        for call in self.flow.queue:
            may_be_done = call.tries and not call.is_repeatable
            self._fail(call, unanswered.loss_of(call) if is_closed and may_be_done else error(reason))
        self.flow.pending.clear()
        self.flow.queue.clear()
        self._outcomes.append(StateChange(state, reason))
        self._outcomes += self.watches.end(state)

    def _fail(self, call: Call, error: FastzkError) -> None:
        if not call.is_own:
            self._outcomes.append(Answer(call, None, error, 0))

    def _fail_each(self, failed: unanswered.Failed) -> None:
        for call, error in failed:
            self._fail(call, error)

    def _fail_all(self, calls: deque[Call], error: Callable[[str], FastzkError], reason: str) -> None:
        for call in calls:
            self._fail(call, error(reason))  # each its own, since raising one writes a traceback into it
        calls.clear()
