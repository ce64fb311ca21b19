"""Who a connection is: judges the credentials that clients send, `auth` (op 100) and `sasl` (op 102), as ZooKeeper 3.9 does.

    auth    int type, string scheme, buffer auth     digest: user:password -> digest:user:base64(hash(user:password))
                                                     ip: every connection has its address already
                                                     anything else: AuthFailed
    sasl    buffer token -> buffer token             sasl.py; -> sasl:user

Rules: sans-IO.  It tells what to answer and which identities the connection has gained; the caller does both.  Passwords and
digests never go into a log or an error.  A digest is no password check: whoever says a password is who has that digest, and
ACLs tell what that is worth.  Only the operator's own digest is compared, in constant time, and makes `super`."""

import base64
import logging
from collections.abc import Callable, Collection, Mapping

from fastzk.data import Id
from fastzk.defs import OpCode
from fastzk.errors import ErrorCode
from fastzk.frozen import frozen
from fastzk.node.security.hashes import compare_digest, hasher
from fastzk.node.security.sasl import NONCE_BYTES, DigestServer, SaslFailed
from fastzk.wire.jute import BUFFER, INT, RecordError, decode_fields

# Exchanges of SASL that are begun and not answered; the oldest is forgotten, so that hanging clients cost nothing.
EXCHANGES_MAX = 4096

logger = logging.getLogger("fastzk.worker")


@frozen
class Verdict:
    """What a client is answered, and who it has proved to be."""

    err: int  # 0, or what closes the connection after the answer
    identities: tuple[Id, ...] = ()
    token: bytes | None = None  # of sasl


class Credentials:
    """The judge of one worker.  `super_digest` is `user:base64(hash(user:password))` or empty, or has hashes by user; without
    `users` there is no SASL.  `super_users` are those who may do everything, as `sasl:NAME`."""

    def __init__(
        self,
        super_digest: str | Mapping[str, str],
        users: Mapping[str, str],
        random_bytes: Callable[[int], bytes],
        algorithm: str = "SHA1",
        super_users: Collection[str] = (),
        demanded_schemes: Collection[str] = (),
    ) -> None:
        if isinstance(super_digest, str):
            user, colon, digest = super_digest.partition(":")
            super_digest = {user: digest} if colon else {}
        self._super_digests = super_digest
        self._users = users
        self._hash = hasher(algorithm)
        self._super_users = super_users
        # Who must come in over SASL is told so when that fails, as ZooKeeper does.
        self._sasl_error = ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH if "sasl" in demanded_schemes else ErrorCode.AUTH_FAILED
        self._random_bytes = random_bytes
        # By slot.  A slot's next owner may find the exchange of one before it; whatever it answers, it does not know the nonce.
        self._exchanges: dict[int, DigestServer] = {}
        # Connections that were told that there is no SASL here.
        self._refused: dict[int, None] = {}
        # Credentials that were refused since the start.
        self.failed_count = 0
        self._complained = 0

    def judge(self, connection: int, op: int, body: bytes) -> Verdict:
        """Judges one request of a connection, whose number no other one ever has."""
        try:
            verdict = self._auth(body) if op == OpCode.AUTH else self._sasl(connection, body)
        except RecordError:
            verdict = Verdict(ErrorCode.MARSHALLING_ERROR)
        self.failed_count += verdict.err in (ErrorCode.AUTH_FAILED, self._sasl_error)
        return verdict

    def _auth(self, body: bytes) -> Verdict:
        # A scheme that is null or no text is one that nobody knows.
        (_, scheme, secret), _ = decode_fields([INT, BUFFER, BUFFER], body)
        if scheme == b"ip":
            return Verdict(ErrorCode.OK)
        if scheme != b"digest" or secret is None:
            return Verdict(ErrorCode.AUTH_FAILED)
        digest = _digest(secret.decode(errors="replace"), self._hash)
        user, _, said = digest.partition(":")
        expected = self._super_digests.get(user)
        is_super = expected is not None and compare_digest(said, expected)
        return Verdict(ErrorCode.OK, (Id("digest", digest), *_super(is_super)))

    def _sasl(self, connection: int, body: bytes) -> Verdict:
        (token,), _ = decode_fields([BUFFER], body)
        if not self._users:
            return self._without_users(connection)
        exchange = self._exchanges.pop(connection, None)
        if not token or exchange is None:
            # Java's server answers whatever comes first with its challenge, too.
            exchange = DigestServer(self._users, base64.b64encode(self._random_bytes(NONCE_BYTES)).decode())
            while len(self._exchanges) >= EXCHANGES_MAX:
                del self._exchanges[next(iter(self._exchanges))]
            self._exchanges[connection] = exchange
            return Verdict(ErrorCode.OK, (), exchange.challenge())
        try:
            user, answer = exchange.answer(token)
        except SaslFailed as failure:
            self._complain(failure)
            return Verdict(self._sasl_error)
        return Verdict(ErrorCode.OK, (Id("sasl", user), *_super(f"sasl:{user}" in self._super_users)), answer)

    def _without_users(self, connection: int) -> Verdict:
        """A null token, as ZooKeeper without a section for its server: Java's clients understand.  Others take it for a challenge
        and ask again, a ZooKeeper for ever: these are told that they have failed."""
        if connection in self._refused:
            del self._refused[connection]
            self._complain(SaslFailed("this node has no --sasl-users"))
            return Verdict(ErrorCode.AUTH_FAILED)
        while len(self._refused) >= EXCHANGES_MAX:
            del self._refused[next(iter(self._refused))]
        self._refused[connection] = None
        return Verdict(ErrorCode.OK)

    def _complain(self, failure: SaslFailed) -> None:
        """Logs a login that failed, cut short: the first ten, then each thousandth.  Anyone can fail as often as he likes."""
        self._complained += 1
        if self._complained <= 10 or self._complained % 1000 == 0:
            logger.warning("a client failed to authenticate over SASL: %.200s (%d so far)", failure, self._complained)


def _super(is_super: bool) -> tuple[Id, ...]:
    """The identity of who may do everything, for one who may."""
    return (Id("super", ""),) if is_super else ()


def digest_of(user_and_password: str, algorithm: str = "SHA1") -> str:
    """What ACLs know a `user:password` by.  algorithm: one of config.DIGEST_ALGORITHMS."""
    return _digest(user_and_password, hasher(algorithm))


def _digest(user_and_password: str, hash_of: Callable[[bytes], bytes]) -> str:
    user = user_and_password.partition(":")[0]
    return f"{user}:{base64.b64encode(hash_of(user_and_password.encode())).decode()}"
