"""The variables that ZooKeeper's images make a zoo.cfg of, as its settings: those of the official image and of Bitnami's.

They count as they do there: only where no zoo.cfg is."""

import re
from collections.abc import Iterator, Mapping

from fastzk.node.process.zoo_flags import Setting

# By their variables, which stand for `yes` and `no`, too.
KEYS: Mapping[str, str] = {
    "ZOO_DATA_DIR": "dataDir",
    "ZOO_DATA_LOG_DIR": "dataLogDir",
    "ZOO_TICK_TIME": "tickTime",
    "ZOO_INIT_LIMIT": "initLimit",
    "ZOO_SYNC_LIMIT": "syncLimit",
    "ZOO_PORT_NUMBER": "clientPort",
    "ZOO_MAX_CNXNS": "maxCnxns",
    "ZOO_MAX_CLIENT_CNXNS": "maxClientCnxns",
    "ZOO_MAX_SESSION_TIMEOUT": "maxSessionTimeout",
    "ZOO_PRE_ALLOC_SIZE": "preAllocSize",
    "ZOO_SNAPCOUNT": "snapCount",
    "ZOO_AUTOPURGE_PURGEINTERVAL": "autopurge.purgeInterval",
    "ZOO_AUTOPURGE_INTERVAL": "autopurge.purgeInterval",
    "ZOO_AUTOPURGE_SNAPRETAINCOUNT": "autopurge.snapRetainCount",
    "ZOO_AUTOPURGE_RETAIN_COUNT": "autopurge.snapRetainCount",
    "ZOO_STANDALONE_ENABLED": "standaloneEnabled",
    "ZOO_RECONFIG_ENABLED": "reconfigEnabled",
    "ZOO_LISTEN_ALLIPS_ENABLED": "quorumListenOnAllIPs",
    "ZOO_PEER_TYPE": "peerType",
    "ZOO_4LW_COMMANDS_WHITELIST": "4lw.commands.whitelist",
    "ZOO_ADMINSERVER_ENABLED": "admin.enableServer",
    "ZOO_ENABLE_ADMIN_SERVER": "admin.enableServer",
    "ZOO_ADMIN_SERVER_PORT_NUMBER": "admin.serverPort",
    "ZOO_ENABLE_PROMETHEUS_METRICS": "metricsProvider.className",
    "ZOO_PROMETHEUS_METRICS_PORT_NUMBER": "metricsProvider.httpPort",
    "ZOO_LOG_LEVEL": "root.logger",
    "ZOO_ENABLE_AUTH": "requireClientAuthScheme",
    "ZOO_SERVER_USERS": "-Djava.security.auth.login.config",
    "ZOO_ENABLE_QUORUM_AUTH": "quorum.auth.enableSasl",
    "ZOO_TLS_QUORUM_ENABLE": "sslQuorum",
    "ZOO_TLS_QUORUM_KEYSTORE_FILE": "ssl.quorum.keyStore.location",
    "ZOO_TLS_QUORUM_KEYSTORE_PASSWORD": "ssl.quorum.keyStore.password",
    "ZOO_TLS_QUORUM_KEYSTORE_PASSWORD_FILE": "ssl.quorum.keyStore.passwordPath",
    "ZOO_TLS_QUORUM_TRUSTSTORE_FILE": "ssl.quorum.trustStore.location",
    "ZOO_TLS_PORT_NUMBER": "secureClientPort",
    "ZOO_TLS_CLIENT_AUTH": "ssl.clientAuth",
    "ZOO_TLS_CLIENT_KEYSTORE_FILE": "ssl.keyStore.location",
    "ZOO_TLS_CLIENT_KEYSTORE_PASSWORD": "ssl.keyStore.password",
    "ZOO_TLS_CLIENT_KEYSTORE_PASSWORD_FILE": "ssl.keyStore.passwordPath",
    "ZOO_TLS_CLIENT_TRUSTSTORE_FILE": "ssl.trustStore.location",
}
NUMBERS = ("ZOO_MY_ID", "ZOO_SERVER_ID")  # what myid is to hold where it is missing
SERVERS = "ZOO_SERVERS"
EXTRA = "ZOO_CFG_EXTRA"
ANY_KEY = "ZOO_CFG_"  # and the key behind it, with _ for each dot

# What the images write where nothing is said.
_DEFAULTS = {"ZOO_DATA_DIR": "/data", "ZOO_TICK_TIME": "2000", "ZOO_TLS_PORT_NUMBER": "3181"}
_WORDS = {"yes": "true", "no": "false"}
_PROVIDERS = {"true": "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider", "false": ""}
_HAS_TLS = "ZOO_TLS_CLIENT_ENABLE"
_BITNAMI_S = {"ZOO_SERVER_ID", "ZOO_ENABLE_ADMIN_SERVER", "ALLOW_ANONYMOUS_LOGIN", "ZOO_ENABLE_AUTH"}


def are_given(environment: Mapping[str, str]) -> bool:
    """True where somebody configures an image."""
    return any(name in KEYS or name in (*NUMBERS, SERVERS) or name.startswith(ANY_KEY) for name in environment)


def number_of(environment: Mapping[str, str]) -> bytes | None:
    """What myid would hold; None when no variable says it."""
    return next((environment[name].encode() for name in NUMBERS if environment.get(name)), None)


def settings_of_variables(environment: Mapping[str, str]) -> Iterator[Setting]:
    """What the variables set.  Empty ones say nothing."""
    given = _DEFAULTS | {name: value for name, value in environment.items() if value}
    if not given.keys() & _BITNAMI_S:
        given = {"ZOO_ADMINSERVER_ENABLED": "true"} | given  # of the official image
    has_tls = given.get(_HAS_TLS, "").lower() in ("true", "yes")
    for name, key in KEYS.items():
        if name in given and (has_tls or not name.startswith(("ZOO_TLS_PORT", "ZOO_TLS_CLIENT"))):
            value = _WORDS.get(given[name].lower(), given[name])
            yield Setting(name, key, _PROVIDERS.get(value, value) if key == "metricsProvider.className" else value)
    servers = list(_servers(given.get(SERVERS, "")))
    yield from servers
    if "ZOO_PORT_NUMBER" not in given and not any(";" in server.value for server in servers):
        yield Setting("ZOO_PORT_NUMBER", "clientPort", "2181")
    for word in given.get(EXTRA, "").split():
        key, _, value = word.partition("=")
        yield Setting(EXTRA, key, value)
    for name in sorted(given):
        if name.startswith(ANY_KEY) and name != EXTRA:
            yield Setting(name, name.removeprefix(ANY_KEY).replace("_", "."), given[name])


def _servers(text: str) -> Iterator[Setting]:
    """`server.1=zk1:2888:3888;2181 ...` as it is; `zk1:2888:3888,...` numbered from 1, or as each says: `zk1:2888:3888::7`."""
    if "server." in text and "=" in text:
        for word in text.split():
            key, _, value = word.partition("=")
            yield Setting(SERVERS, key, value)
        return
    words = re.findall(r"[^\s,;]+", text)
    for place, word in enumerate(words if len(words) > 1 else (), 1):
        server, _, number = word.partition("::")
        yield Setting(SERVERS, f"server.{number or place}", server)
