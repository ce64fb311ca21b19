"""The calls about who may do what, and who we are: add_auth, whoami, set_acls.

Rule: what was shown once is shown again to every server that the client connects to, before any other request.
Rule: a server that refuses it ends the client (KeeperState.AUTH_FAILED): nothing may be done under a weaker identity."""

from collections.abc import Sequence

from fastzk.client import values
from fastzk.client.caller import Caller
from fastzk.client.results import AsyncResult
from fastzk.data import ACL, Id, ZnodeStat
from fastzk.defs import ANY_VERSION, OpCode
from fastzk.errors import AuthFailedError
from fastzk.wire import records
from fastzk.wire.jute import BUFFER
lazy from fastzk.client.proof import Proof


class Identities(Caller):
    """Of a Client."""

    # Schemes and credentials, in the order in which they are shown.
    auth_data: list[tuple[str, str | bytes]]

    def add_auth(self, scheme: str, credential: str | bytes, *, timeout: float | None = None) -> bool:
        """Shows the server who this client is, now and after each reconnect; "digest" and "sasl" take "user:password".

        Gives True.  Raises AuthFailedError when the server refuses it; then every other call does, too, until the client
        is started again (with `auth_data` put right)."""
        return self.add_auth_async(scheme, credential).get(timeout=timeout)

    def add_auth_async(self, scheme: str, credential: str | bytes) -> AsyncResult[bool]:
        """As add_auth()."""
        values.check_credential(scheme, credential)
        if (scheme, credential) not in self.auth_data:
            self.auth_data.append((scheme, credential))
        if scheme == "sasl":
            return self._prove(credential)
        shown = credential.encode() if isinstance(credential, str) else credential
        return self._call(records.Auth(0, scheme, shown), None, values.true_of)

    def _prove(self, credential: str | bytes) -> AsyncResult[bool]:
        """By SASL, word for word."""
        proof = Proof(credential)
        result: AsyncResult[bool] = self._result(None, values.true_of)

        def on_token(answered: AsyncResult[bytes | None]) -> None:
            error = answered.exception
            if error is None:
                try:
                    if (token := proof.answer(answered.value)) is not None:
                        ask(token)
                        return
                except AuthFailedError as failure:
                    error = failure
            result.complete(None, error)

        def ask(token: bytes) -> None:
            answered: AsyncResult[bytes | None] = self._ask(OpCode.SASL, BUFFER.encode(token), None)
            answered.on_ready(on_token)

        ask(b"")
        return result

    def whoami(self, *, timeout: float | None = None) -> list[Id]:
        """The identities that the server in use takes this client for."""
        return self.whoami_async().get(timeout=timeout)

    def whoami_async(self) -> AsyncResult[list[Id]]:
        """As whoami()."""
        return self._call(records.WhoAmI(), None, values.ids_of)

    def set_acls(self, path: str, acls: Sequence[ACL], version: int = ANY_VERSION, *, timeout: float | None = None) -> ZnodeStat:
        """Changes a znode's ACL, if it has the aversion.  Raises NoNodeError, BadVersionError, InvalidACLError."""
        return self.set_acls_async(path, acls, version).get(timeout=timeout)

    def set_acls_async(self, path: str, acls: Sequence[ACL], version: int = ANY_VERSION) -> AsyncResult[ZnodeStat]:
        """As set_acls()."""
        path = self._checked_path(path)
        entries = values.checked_acl(acls)
        values.check_version(version)
        return self._call(records.SetAcl(self._full(path), entries, version), path, values.value_of)
