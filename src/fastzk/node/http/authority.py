"""Who may use commands that change something, or name sessions and paths: ZooKeeper's rule, who has all permissions on /.

    Authorization: digest USER:PASSWORD      any scheme of `auth`; besides a client has its address, and its certificate's subject

As long as / has the ACL that it begins with, that is everybody who reaches the port; but a backup has what other ACLs hide, and is
for those alone whom the ACL names, and for the super user."""

import asyncio
import contextlib
import os
from http import HTTPStatus
from typing import NamedTuple

from fastzk._core.memory.arena import Arena
from fastzk._core.tree.acl import permits
from fastzk._core.tree.reads import answer
from fastzk.config import NodeConfig
from fastzk.data import Id
from fastzk.defs import OpCode, Perms
from fastzk.node.http.server import Request
from fastzk.node.security.credentials import Credentials
from fastzk.wire.jute import ACLS, BUFFER, IDS, INT, decode_fields, encode_fields

ROOT_ACL_S = 1  # for the engine to end a write
_WHO_HAS_ALL = ": this is for the super user, and for whom the ACL of / names with all permissions"
_SUPER = encode_fields([IDS], [[Id("super", "")]])
_PAUSE_S = 0.01


class Refusal(NamedTuple):
    """Why a command is not carried out, in ZooKeeper's words."""

    status: HTTPStatus
    reason: str


class Authority:
    """The judge of one process."""

    def __init__(self, config: NodeConfig, arena: Arena) -> None:
        self._arena = arena
        self._super_users = config.super_users
        self._credentials = Credentials(config.super_digest, {}, os.urandom, config.digest_algorithm)

    async def refusal(self, request: Request, *, has_all: bool = False) -> Refusal | None:
        """None: the client may.  has_all: the answer has all that ACLs hide."""
        said = request.headers.get("authorization", "")
        scheme, _, secret = said.partition(" ")
        identities = [Id("ip", request.address)]
        if request.subject:
            identities.append(Id("x509", request.subject))
            identities += [Id("super", "")] if f"x509:{request.subject}" in self._super_users else []
        if said and not (scheme == "x509" and request.subject):
            body = encode_fields([INT, BUFFER, BUFFER], [0, scheme.encode("latin-1"), secret.encode("latin-1")])
            verdict = self._credentials.judge(0, OpCode.AUTH, body)
            if verdict.err:
                return Refusal(HTTPStatus.UNAUTHORIZED, "Not authenticated")
            identities += verdict.identities
        acl = await self._root_acl()
        if not acl:
            return Refusal(HTTPStatus.INTERNAL_SERVER_ERROR, "Error occurred during auth")
        if has_all:
            acl = encode_fields([ACLS], [[each for each in decode_fields([ACLS], acl)[0][0] if each.id.scheme != "world"]])
        who = encode_fields([IDS], [identities])
        if all(permits(acl, permission, who) for permission in Perms):
            return None
        if said or request.subject:
            return Refusal(HTTPStatus.FORBIDDEN, f"Not authorized{_WHO_HAS_ALL if has_all else ''}")
        return Refusal(HTTPStatus.UNAUTHORIZED, "Auth info is missing for the command")

    async def _root_acl(self) -> bytes:
        """Empty where it cannot be read: the node has no tree yet, or its engine is stopped in the midst of a write."""
        for _ in range(round(ROOT_ACL_S / _PAUSE_S)):
            with contextlib.suppress(BlockingIOError):
                err, _, found = answer(self._arena, OpCode.GET_ACL, b"/", _SUPER)
                return b"" if err else found[: decode_fields([ACLS], found)[1]]
            await asyncio.sleep(_PAUSE_S)  # the engine may need this very core to end its write
        return b""
