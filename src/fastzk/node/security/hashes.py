"""The hashes of ZooKeeper's logins, and their comparison in constant time, without OpenSSL where Python has its own.

hashlib and hmac load OpenSSL, megabytes for a few bytes per login.  Nor can they be loaded at the first one: a worker may have no
descriptor left by then.  These are the modules that the two themselves use where there is no OpenSSL."""

from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from hashlib import md5, sha1
    from hmac import compare_digest
else:
    try:
        from _md5 import md5
        from _operator import _compare_digest as compare_digest
        from _sha1 import sha1
    except ImportError:  # a Python may be built without them
        from hashlib import md5, sha1
        from hmac import compare_digest

__all__ = ["compare_digest", "hasher"]


def hasher(algorithm: str) -> Callable[[bytes], bytes]:
    """The function of MD5, or of one of config.DIGEST_ALGORITHMS.  All that it needs is loaded now."""
    begin = {"MD5": md5, "SHA1": sha1}.get(algorithm)
    if begin is not None:
        return lambda data: begin(data, usedforsecurity=False).digest()
    import hashlib

    name = algorithm.lower().replace("sha-", "sha").replace("-", "_")  # as hashlib calls it
    return lambda data: hashlib.new(name, data, usedforsecurity=False).digest()
