"""Settings that ZooKeeper's scripts hand to its JVM: `-Dzookeeper.key=value` in JVMFLAGS, SERVER_JVMFLAGS and java.env.

What begins with zookeeper. could as well stand in zoo.cfg, whose lines win over it; the few others keep their -D as a part of
their name.  What is Java's own (its heap, its collector, JMX) is passed over."""

import re
import shlex
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from fastzk.config import ConfigError
from fastzk.node.process.zoo_keys import BY_NAME

JAVA_ENV = "java.env"  # beside zoo.cfg; a script that zkServer.sh reads
# In the order in which Java sees them: the last one of a flag counts.
_VARIABLES = ("SERVER_JVMFLAGS", "JVMFLAGS")
LOG_DIRECTORY = "ZOO_LOG_DIR"  # of which zkServer.sh makes a flag
_ASSIGNMENT = re.compile(rf"^(?:export\s+)?({'|'.join(_VARIABLES)})=(.*)$", re.MULTILINE)


class Setting(NamedTuple):
    """What is set, and where."""

    where: str  # file and line, or variable
    key: str
    value: str


def flags_of(environment: Mapping[str, str], script: str, name: str) -> Iterator[Setting]:
    """The settings among the flags.  script: the text of java.env, which adds to the environment; name: what errors call it.

    Raises ConfigError for quotes that do not end."""
    if directory := environment.get(LOG_DIRECTORY):
        yield Setting(LOG_DIRECTORY, "log.dir", directory)
    flags = {variable: (variable, environment.get(variable, "")) for variable in _VARIABLES}
    for variable, text in _ASSIGNMENT.findall(script):
        before = flags[variable][1]
        words = " ".join(_words(text, name)).replace(f"${{{variable}}}", before).replace(f"${variable}", before)
        flags[variable] = (name, words)
    for where, text in flags.values():
        for word in _words(text, where):
            key, _, value = word.removeprefix("-Dzookeeper.").partition("=")
            if word.startswith("-Dzookeeper.") or key in BY_NAME:
                yield Setting(where, key, value)


def _words(text: str, where: str) -> list[str]:
    try:
        return shlex.split(text, comments=True)
    except ValueError as error:
        raise ConfigError(f"{where}: the flags for Java cannot be read: {error}") from error
