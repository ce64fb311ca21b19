"""Goal: a key of zoo.cfg that has no value, as a template leaves it, is as good as none or is refused by its line.

Method: each key in turn, behind a file in which every part is in use."""

import pytest

from fastzk.config import ConfigError, NodeConfig
from fastzk.node.main import _configuration, _parser
from fastzk.node.process.zoo_cfg import read_zoo_cfg
from fastzk.node.process.zoo_keys import BY_NAME

WHOLE = {
    "dataDir": "/d",
    "server.1": "127.0.0.1:2888:3888",
    "server.2": "127.0.0.2:2888:3888",
    "secureClientPort": "2281",
    "sslQuorum": "true",
    "admin.enableServer": "true",
    "metricsProvider.className": "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
    **{
        f"{prefix}.{store}.{name}": value
        for prefix in ("ssl", "ssl.quorum")
        for store in ("keyStore", "trustStore")
        for name, value in (("location", f"/{store}"), ("type", "PKCS12"), ("passwordPath", "/password"))
    },
}


def outcome(settings: dict[str, str]) -> NodeConfig | str:
    """What a node begins with, or why it does not."""
    files = {"zoo.cfg": "\n".join(f"{key}={value}" for key, value in settings.items()).encode(), "/d/myid": b"1"}
    try:
        zoo = read_zoo_cfg("zoo.cfg", files.get)
        zoo.check()
        return _configuration(_parser().parse_args(zoo.words), zoo)
    except ConfigError as error:
        return str(error)


def without(key: str) -> dict[str, str]:
    return {name: value for name, value in WHOLE.items() if name != key}


def test_no_key_without_a_value_becomes_an_option_that_lacks_one() -> None:
    assert isinstance(outcome(WHOLE), NodeConfig)
    for key in (name.replace("*", "1") for name in BY_NAME):
        blank = outcome(without(key) | {key: ""})
        assert blank == outcome(without(key)) or f": {key}" in str(blank), key


@pytest.mark.parametrize("key", [key for key in WHOLE if key.endswith(("location", "passwordPath"))])
def test_a_file_without_a_name_is_not_set(key: str) -> None:
    assert outcome(without(key) | {key: ""}) == outcome(without(key))
