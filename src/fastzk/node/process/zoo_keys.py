"""What becomes of each key of ZooKeeper's zoo.cfg: the one table, which docs/zoo-cfg.md shows."""

import difflib
from collections.abc import Mapping
from dataclasses import dataclass

from fastzk.node.process.zoo_result import Fate


@dataclass(frozen=True, slots=True)
class Row:
    """Keys with one fate, and the words on it."""

    names: str  # with blanks between; one that ends in * stands for all that begin so
    fate: Fate
    text: str
    option: str = ""  # of fastzk-node, which takes the value as it is
    idle: str = "false"  # values that ask for nothing, so that no more is said


_F, _N, _M, _R = Fate.FOLLOWED, Fate.NEEDLESS, Fate.MISSING, Fate.REFUSED

ROWS = (
    # Who it is, and where.
    Row(
        "server.*",
        _F,
        "`--peers` with the first port of each; client ports behind `;` are `--zk`, `--zk-tls` and `--client-address`",
    ),
    Row("dynamicConfigFile", _F, "the server lines are read from there"),
    Row("standaloneEnabled", _F, "where it is `false`, a single server line is an ensemble of one, which can grow"),
    Row("dataDir", _F, "`--data-dir` is `fastzk` in it, `--id` is `myid` in it"),
    Row("dataLogDir", _N, "the log is in `log` of the data directory, which may be a link to another disk"),
    Row("clientPort clientPortAddress", _F, "`--zk`; all addresses where none is said"),
    Row("secureClientPort secureClientPortAddress", _F, "`--zk-tls`"),
    Row("peerType", _N, "the server lines say who observes"),
    Row(
        "quorumListenOnAllIPs",
        _M,
        "a node listens for others at the addresses that its own server line has, which must be this machine's",
    ),
    Row("group.* weight.*", _R, "each voter has one vote here; remove the line if that is right", idle=""),
    Row("oraclePath", _M, "a majority decides, and nobody else", idle=""),
    Row("multiAddress.enabled", _M, "the first address of each server line is used"),
    Row("multiAddress.reachabilityCheckEnabled multiAddress.reachabilityCheckTimeoutMs", _N, "each node has one address"),
    # Time and sessions.
    Row("tickTime", _F, "`--tick-time`; 3000 where it is not set", "--tick-time"),
    Row("minSessionTimeout", _F, "`--min-session-timeout`", "--min-session-timeout", "-1"),
    Row("maxSessionTimeout", _F, "`--max-session-timeout`", "--max-session-timeout", "-1"),
    Row("maxClientCnxns", _F, "`--max-client-cnxns`", "--max-client-cnxns", ""),
    Row("localSessionsEnabled", _F, "`--local-sessions`", "--local-sessions"),
    Row("localSessionsUpgradingEnabled", _F, "`--session-upgrade`; off where it is not set", "--session-upgrade"),
    Row("reconfigEnabled", _F, "`--reconfig`; off where it is not set", "--reconfig"),
    Row(
        "initLimit syncLimit connectToLearnerMasterLimit cnxTimeout quorumCnxnTimeoutMs electionPortBindRetry "
        "quorum.cnxn.threads.size",
        _N,
        "how long nodes wait for each other is measured, not set",
    ),
    Row("electionAlg leaderServes observerMasterPort syncEnabled", _N, "there is one way: all nodes serve clients and keep a log"),
    Row("maxCnxns", _M, "connections are limited by address: `maxClientCnxns`", idle="0"),
    Row(
        "clientPortListenBacklog tcpKeepAlive clientTcpKeepAlive globalOutstandingLimit request_throttle_max_requests "
        "request_throttle_stall_time throttled_op_wait_time",
        _N,
        "a client that sends too much is read more slowly",
    ),
    Row("connection_throttle_*", _N, "connections are cheap to take; `maxClientCnxns` limits them"),
    # Log and snapshots.
    Row("autopurge.snapRetainCount", _F, "`--snapshots-kept`, at least 3", "--snapshots-kept"),
    Row("autopurge.purgeInterval", _N, "what is older than the snapshots kept is removed after each new one, also with 0", idle=""),
    Row(
        "snapCount snapSizeLimitInKb txnLogSizeLimitInKb preAllocSize commitLogCount",
        _N,
        "fastzk's own measures: `--snapshot-entries` and `--snapshot-log-mib`",
    ),
    Row(
        "snapshot.compression.method snapshot.trust.empty serializeLastProcessedZxid.enabled",
        _N,
        "snapshots have a format of their own",
    ),
    Row("forceSync", _N, "each write is on disk before it is answered, also with `no`"),
    Row(
        "fsync.warningthresholdms flushDelay maxBatchSize maxWriteQueuePollTime",
        _N,
        "writes are synced together as the disk allows",
    ),
    Row(
        "maxResponseCacheSize maxGetChildrenResponseCacheSize digest.enabled",
        _N,
        "the tree is read from memory, and its digest kept",
    ),
    Row("extendedTypesEnabled", _N, "znodes with a time to live are always there"),
    Row("enforceQuota", _N, "hard quotas always count"),
    # Who may come in.
    Row("serverCnxnFactory", _N, "plain and TLS ports are served alike"),
    Row("ssl.keyStore.location ssl.quorum.keyStore.location", _F, "`--tls-cert`, `--tls-peer-cert`; with the key in it"),
    Row(
        "ssl.keyStore.passwordPath ssl.quorum.keyStore.passwordPath",
        _F,
        "`--tls-key-password-file`, `--tls-peer-key-password-file`",
    ),
    Row(
        "ssl.keyStore.password ssl.quorum.keyStore.password",
        _R,
        "write it into a file of its own, and name that as `ssl.keyStore.passwordPath` or `ssl.quorum.keyStore.passwordPath`",
        idle="",
    ),
    Row("ssl.trustStore.location ssl.quorum.trustStore.location", _F, "`--tls-ca`, `--tls-peer-ca`"),
    Row(
        "ssl.trustStore.passwordPath ssl.quorum.trustStore.passwordPath",
        _F,
        "of PKCS12; the same file as for the key store. Certificates in PEM have no password",
    ),
    Row(
        "ssl.trustStore.password ssl.quorum.trustStore.password",
        _N,
        "certificates in PEM have no password; that of PKCS12 stands in a file, which `.passwordPath` names",
    ),
    Row(
        "ssl.keyStore.type ssl.trustStore.type ssl.quorum.keyStore.type ssl.quorum.trustStore.type",
        _F,
        "PEM and PKCS12 are taken; others are refused, with the command that makes it",
    ),
    Row("ssl.clientAuth", _F, "`--tls-client-auth`"),
    Row("ssl.hostnameVerification ssl.protocol", _N, "clients are known by their certificates; TLS is 1.2 or 1.3"),
    Row(
        "ssl.enabledProtocols ssl.ciphersuites ssl.quorum.enabledProtocols ssl.quorum.ciphersuites",
        _R,
        "TLS 1.2 and 1.3 with OpenSSL's ciphers, 1.3 between nodes; remove the line if that will do",
        idle="",
    ),
    Row(
        "ssl.crl ssl.ocsp ssl.quorum.crl ssl.quorum.ocsp",
        _R,
        "nobody is asked for certificates that were called back; name a list of them by `--tls-crl`, and write `false`",
    ),
    Row("client.portUnification", _M, "plain clients need a port of their own: `clientPort`"),
    Row(
        "client.certReload sslQuorumReloadCertFiles fips-mode",
        _N,
        "files are read anew when they change; OpenSSL has its own FIPS mode",
    ),
    Row("sslQuorum", _F, "nodes speak inside TLS, by the files that `ssl.quorum` names"),
    Row("portUnification", _F, "`true`: `--insecure-listen peers`, so that nodes without TLS are heard, too"),
    Row(
        "ssl.quorum.hostnameVerification",
        _M,
        "a node is known by its certificate, which must name its host in the server line, or its number: `node-1.fastzk`",
        idle="true",
    ),
    Row("ssl.quorum.*", _N, "nodes always show a certificate, and speak TLS 1.3"),
    Row(
        "quorum.auth.enableSasl quorum.auth.learnerRequireSasl quorum.auth.serverRequireSasl",
        _R,
        "nodes know each other by certificates, not by SASL: `sslQuorum=true`, and write `false`",
    ),
    Row(
        "quorum.auth.learner.saslLoginContext quorum.auth.server.saslLoginContext quorum.auth.kerberos.servicePrincipal",
        _N,
        "these belong to `quorum.auth.enableSasl`",
    ),
    Row(
        "authProvider.*",
        _F,
        "ZooKeeper's own for SASL, X.509, digest and IP are there, SASL with `--sasl-users`; others are refused",
    ),
    Row("requireClientAuthScheme", _N, "ZooKeeper does not read it either; `sessionRequireClientSASLAuth` is what works"),
    Row("sessionRequireClientSASLAuth", _F, "`--require-auth sasl`; needs `--sasl-users`"),
    Row("enforce.auth.enabled enforce.auth.schemes", _F, "`--require-auth`"),
    Row("allowSaslFailedClients", _N, "who fails to log in has no identity, and may do what ACLs leave open to all"),
    Row("superUser", _F, "`--super-user sasl:NAME`"),
    Row("X509AuthenticationProvider.superUser", _F, "`--super-user x509:NAME`"),
    Row("DigestAuthenticationProvider.superDigest", _F, "as `--super-digest-file` has it"),
    Row("DigestAuthenticationProvider.digestAlg", _F, "`--digest-alg`", "--digest-alg"),
    Row("kerberos.removeHostFromPrincipal kerberos.removeRealmFromPrincipal", _M, "there is no Kerberos; SASL is DIGEST-MD5"),
    Row("skipACL", _N, "ACLs always count", idle="no"),
    # Watching it.
    Row("4lw.commands.whitelist", _F, "`--4lw-whitelist`; `srvr` where it is not set"),
    Row("admin.enableServer", _F, "`--admin`; off where it is not set, as in ZooKeeper 3.10"),
    Row("admin.serverPort admin.serverAddress", _F, "`--admin`; 8080, and all addresses, where they are not set"),
    Row("admin.commandURL", _F, "`--admin-commands`"),
    Row("admin.forceHttps", _F, "`--admin https://HOST:PORT`, with the certificates that `ssl.keyStore` and `ssl.trustStore` name"),
    Row("admin.portUnification", _M, "a port speaks HTTP, or with `admin.forceHttps` HTTPS"),
    Row("admin.needClientAuth", _N, "`ssl.clientAuth` says it for all ports"),
    Row("admin.idleTimeout", _N, "who says nothing for 30 s is let go of", idle="30000"),
    Row("admin.snapshot.enabled", _F, "`--admin-snapshot`"),
    Row("admin.restore.enabled", _N, "`fastzk restore` begins a new ensemble, and nothing is restored over HTTP"),
    Row("admin.rateLimiterIntervalInMS", _N, "one backup is made at a time"),
    Row("metricsProvider.className", _F, "`--metrics`, for Prometheus's; others have nothing that listens"),
    Row("metricsProvider.httpPort metricsProvider.httpHost", _F, "`--metrics`; 7000, and all addresses, where they are not set"),
    Row("metricsProvider.httpsPort", _F, "`--metrics https://HOST:PORT`, where there is no `metricsProvider.httpPort`"),
    Row("metricsProvider.*", _N, "these are ZooKeeper's own measures"),
    Row("audit.enable", _F, "`--audit-log` is `zookeeper_audit.log` in `log.dir`, or in `dataDir` where that is not set"),
    Row("audit.impl.class", _N, "it belongs to `audit.enable`"),
    Row("log.dir", _F, "where `audit.enable` keeps its file, as `ZOO_LOG_DIR` says it, too; the log itself goes to stderr"),
    Row("log.file root.logger jmx.log4j.disable", _N, "the log goes to stderr; `--log-level` says how much of it"),
    Row(
        "jvm.pause.monitor jvm.pause.info-threshold.ms jvm.pause.warn-threshold.ms jvm.pause.sleep.time.ms",
        _N,
        "there is no JVM that pauses",
    ),
    # Flags of Java's that zoo.cfg cannot hold.
    Row("-Djute.maxbuffer jute.maxbuffer", _F, "`--max-request-bytes`, from 1048575 to 64000000", "--max-request-bytes"),
    Row("-Dreadonlymode.enabled", _F, "`--read-only-mode`", "--read-only-mode"),
    Row("-Dznode.container.checkIntervalMs", _F, "`--container-check-interval`", "--container-check-interval"),
    Row("-Dznode.container.maxPerMinute", _N, "to remove containers costs little"),
    Row("-Djava.security.auth.login.config", _M, "users of SASL stand in the file of `--sasl-users`", idle=""),
    Row("datadir.autocreate db.autocreate", _M, "a node without data takes it from the others before it votes", idle="true"),
)

BY_NAME: Mapping[str, Row] = {name: row for row in ROWS for name in row.names.split()}


def row_of(key: str) -> Row | None:
    """What becomes of a key; None for one that ZooKeeper does not know."""
    if key in BY_NAME:
        return BY_NAME[key]
    return next((row for name, row in BY_NAME.items() if name.endswith("*") and key.startswith(name[:-1])), None)


def meant(key: str) -> str:
    """The key that was likely meant by an unknown one; "" when none is near."""
    bare = key.removeprefix("zookeeper.")
    if row_of(bare):
        return bare
    folded = {name.rstrip("*").lower(): name for name in BY_NAME}
    return next((folded[near] for near in difflib.get_close_matches(bare.lower(), folded, 1, 0.8)), "")
