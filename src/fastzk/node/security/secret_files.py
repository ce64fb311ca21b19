"""The operator's secrets: the digest of `super`, and the users of SASL.  Their files are read anew when they change.

Rules: a secret is never an option's value, which every user of the machine sees in the list of processes; it stands in a file
that others cannot read, or (the digest) in the environment.  No error and no log line repeats what the file holds.

Kubernetes, systemd and Docker mount secrets as files of root, or without a right to write, and with modes of their own (0440,
0444), which who runs the node cannot change.  So only a file that this process itself could close is refused for being readable."""

import io
import logging
import os
import re
import stat
import time
from collections.abc import Callable, Iterator, Mapping

from fastzk.config import ConfigError
from fastzk.text_files import lines_of
lazy from fastzk.node.security.credentials import digest_of

SUPER_DIGEST_VARIABLE = "FASTZK_SUPER_DIGEST"
FILE_BYTES_MAX = 1 << 20
# So often at most a file is looked at.
LOOK_S = 1.0

_PROPERTY = r"(?:-D)?zookeeper\.DigestAuthenticationProvider\.superDigest\s*=\s*"  # as ZooKeeper is told it
# What crypt(3) and htpasswd make of a password.
_HASH = r"\$(?:apr1|1|2[abxy]?|5|6|y|argon2\w+)\$\S{20,}|\{SHA\}[A-Za-z0-9+/]{27}="

# Files that every user can read, once the log has heard of them: a change is read by each process of the node.
_told: set[str] = set()

logger = logging.getLogger("fastzk.node")


class SecretFile(Mapping[str, str]):
    """Secrets by name, as a file has them at present; those from before while it cannot be used.

    Each process of a node has one, of the same file.  The log is told by the process that made it, once for all of them.
    Raises ConfigError when the file cannot be used at the start."""

    def __init__(self, path: str, read: Callable[[str], dict[str, str]], seconds: Callable[[], float] = time.monotonic) -> None:
        self._path = path
        self._read = read
        self._seconds = seconds
        self._teller = os.getpid()
        self._mark = _mark(path)
        self._secrets = read(path)
        self._looked_s = seconds()

    def __getitem__(self, name: str) -> str:
        return self._present()[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._present())

    def __len__(self) -> int:
        return len(self._present())

    def look(self) -> None:
        """Reads the file anew if it has changed."""
        self._looked_s = self._seconds()
        mark = _mark(self._path)
        if mark == self._mark:
            return
        self._mark = mark
        former = self._secrets
        try:
            self._secrets = self._read(self._path)
        except ConfigError as error:
            self._tell(logging.ERROR, "%s; what it had before is in use until it is right, or the node is started anew", error)
            return
        added, gone = self._secrets.keys() - former.keys(), former.keys() - self._secrets.keys()
        changed = [name for name in self._secrets.keys() & former.keys() if self._secrets[name] != former[name]]
        text = "%s was read anew: %d added, %d gone, %d with another secret, %d in all"
        self._tell(logging.INFO, text, self._path, len(added), len(gone), len(changed), len(self._secrets))

    def _present(self) -> dict[str, str]:
        if self._seconds() - self._looked_s >= LOOK_S:
            self.look()
        return self._secrets

    def _tell(self, level: int, text: str, *what: object) -> None:
        if os.getpid() == self._teller:
            logger.log(level, text, *what)


def read_super_digest(path: str, environment: Mapping[str, str], algorithm: str = "SHA1") -> str:
    """The operator's `user:base64(hash(user:password))`, from the file or from the environment; empty when neither is given.

    Raises ConfigError."""
    if path:
        where = f"--super-digest-file {path}"
        lines = [line.text for line in lines_of(io.BytesIO(_read(path, "--super-digest-file")), where)]
    else:
        where = SUPER_DIGEST_VARIABLE
        lines = list(filter(None, [environment.get(SUPER_DIGEST_VARIABLE, "").strip()]))
    digests = [re.sub(_PROPERTY, "", line, count=1) for line in lines]
    if not path and not digests:
        return ""
    example = digest_of("super:admin", algorithm)
    if not (len(digests) == 1 and _has_form(digests[0], example)):
        command = f"openssl dgst -{algorithm.lower().replace('sha-', 'sha')} -binary"
        how_to = f"`printf %s super:PASSWORD | {command} | base64 -w0` gives what stands behind `super:`"
        raise ConfigError(f"{where}: expected one line such as {example}; {how_to}")
    return "".join(digests)


def read_super_digests(path: str, algorithm: str = "SHA1") -> dict[str, str]:
    """The same from the file, as the hash by its user, for a SecretFile.  Raises ConfigError."""
    user, _, digest = read_super_digest(path, {}, algorithm).partition(":")
    return {user: digest}


def read_users(path: str) -> dict[str, str]:
    """Passwords by name, from a file of `user:password` lines; empty without a file.  Raises ConfigError."""
    if not path:
        return {}
    users: dict[str, str] = {}
    for number, line in lines_of(io.BytesIO(_read(path, "--sasl-users")), f"--sasl-users {path}"):
        user, _, password = (part.strip() for part in line.partition(":"))
        where = f"--sasl-users {path}, line {number}"
        if line.startswith("--"):
            raise ConfigError(f"{where}: looks like an option; a line is USER:PASSWORD")
        if not user or not password or not line.isprintable() or "@" in user or '"' in user:
            raise ConfigError(f'{where}: expected USER:PASSWORD, printable, without @ or " in the name')
        if re.fullmatch(_HASH, password):
            raise ConfigError(f"{where}: looks like a hash of htpasswd; DIGEST-MD5 needs the password itself here")
        if user in users:
            raise ConfigError(f"{where}: the user stands there twice")
        users[user] = password
    if not users:
        raise ConfigError(f"--sasl-users {path}: no users in it; each line is USER:PASSWORD")
    return users


def _has_form(digest: str, example: str) -> bool:
    """Whether it is a name and as much base64 as the example has."""
    encoded = example.partition(":")[2]
    bare = encoded.rstrip("=")
    return re.fullmatch(rf"[^:\s=]+:[A-Za-z0-9+/]{{{len(bare)}}}{encoded[len(bare) :]}", digest) is not None


def _mark(path: str) -> tuple[int, int, int] | None:
    """What tells one state of a file from another."""
    try:
        found = os.stat(path)
    except OSError:
        return None
    return found.st_mtime_ns, found.st_size, found.st_ino


def _read(path: str, option: str) -> bytes:
    """What is in a file that others cannot read, as far as that is in our hands.  Raises ConfigError."""
    try:
        # A pipe that nobody writes into must not make the node wait without a word.
        with os.fdopen(os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC), "rb") as file:
            _check_closed(file.fileno(), f"{option} {path}", path)
            return file.read(FILE_BYTES_MAX)
    except OSError as error:
        raise ConfigError(f"{option} {path}: {error.strerror or error}") from error


def _check_closed(descriptor: int, where: str, path: str) -> None:
    found = os.fstat(descriptor)
    mode = stat.S_IMODE(found.st_mode)
    if not stat.S_ISREG(found.st_mode):
        raise ConfigError(f"{where}: is no file")
    is_ours = found.st_uid == os.geteuid() and mode & stat.S_IWUSR and not os.fstatvfs(descriptor).f_flag & os.ST_RDONLY
    if mode & 0o022 or (is_ours and mode & 0o044):
        raise ConfigError(f"{where}: others may read or write it (mode {mode:o}); run chmod 600 {path}")
    if mode & 0o004 and path not in _told:
        _told.add(path)
        logger.warning("%s: every user of this machine can read it (mode %o); mount it with mode 0400 or 0440", where, mode)
