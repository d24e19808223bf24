//! Kafka's broker keys that have no field in [`Config`](super::Config): read by another module, without effect here, or refused.

use super::key::ConfigError;
use super::value::Kind::{self, Boolean, Class, Double, Int, List, Long, Password, Short, String};
use super::value::parse;

/// One of them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KnownKey {
    pub(crate) name: &'static str,
    pub(crate) kind: Kind,
    /// Kafka's default as its text.
    default: &'static str,
    /// Whether Kafka changes it while brokers run, for all of them. Here it is taken, and has no effect unless it is read.
    pub(crate) is_dynamic: bool,
    pub(crate) fate: Fate,
}

/// What becomes of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It counts. One sentence about it.
    Read(&'static str),
    /// It counts for listeners that are secured, and may be set for one of them with `listener.name.*`. One sentence about it.
    OfListener(&'static str),
    /// It changes nothing, for this reason.
    Ignored(&'static str),
    /// Only its default is taken, for this reason: anything else would promise what is not there.
    Refused(&'static str),
}

use Fate::{Ignored, OfListener, Read, Refused};

impl KnownKey {
    /// Kafka's default; `None` where it has none.
    pub(crate) fn default(&self) -> Option<&'static str> {
        (self.default != "null").then_some(self.default)
    }

    /// Whether Kafka's documentation leaves it out.
    pub(crate) fn is_internal(&self) -> bool {
        self.fate == Ignored(INTERNAL)
    }

    /// Holds a value against the key's type, and a refused key against its default. Case does not count.
    ///
    /// # Errors
    /// It is no value of this key, or it would have to have an effect.
    pub(crate) fn check(&self, text: &str) -> Result<(), ConfigError> {
        parse(self.kind, text).map_err(|reason| ConfigError::value(self.name, reason))?;
        match self.fate {
            Refused(reason) if !text.is_empty() && !text.eq_ignore_ascii_case(self.default) => {
                Err(ConfigError::value(self.name, alloc::format!("'{text}' is not supported: {reason}")))
            }
            _ => Ok(()),
        }
    }
}

/// The row of a key.
pub(crate) fn known_key(name: &str) -> Option<&'static KnownKey> {
    KNOWN_KEYS.binary_search_by(|key| key.name.cmp(name)).ok().map(|index| &KNOWN_KEYS[index])
}

/// Why a key that is in none of the tables changes nothing: those for one listener, for plug-ins, and those of older releases.
pub(super) fn known_otherwise(name: &str) -> Option<&'static str> {
    if OLD_KEYS.contains(&name) || name.starts_with("zookeeper.") || name.starts_with("password.encoder.") {
        return Some("it was removed in Kafka 4");
    }
    if name.starts_with("rsm.config.") || name.starts_with("rlmm.config.") {
        return Some(NO_TIERING);
    }
    match key_of_listener(name)?.fate {
        Ignored(reason) | Refused(reason) => Some(reason),
        Read(_) => Some("it applies to all listeners together, without a listener.name.* prefix"),
        OfListener(_) => None,
    }
}

/// The key that `listener.name.NAME.KEY` sets for one listener. For mechanisms of SASL their name stands between.
pub(super) fn key_of_listener(name: &str) -> Option<&'static KnownKey> {
    let (_, mut key) = name.strip_prefix("listener.name.")?.split_once('.')?;
    loop {
        if let Some(known) = known_key(key) {
            return Some(known);
        }
        key = key.split_once('.')?.1;
    }
}

/// Keys of Kafka 3 that files still carry.
const OLD_KEYS: [&str; 19] = [
    "advertised.host.name",
    "advertised.port",
    "auto.include.jmx.reporter",
    "broker.id.generation.enable",
    "control.plane.listener.name",
    "controlled.shutdown.max.retries",
    "controlled.shutdown.retry.backoff.ms",
    "delegation.token.master.key",
    "group.coordinator.new.enable",
    "host.name",
    "inter.broker.protocol.version",
    "log.message.downconversion.enable",
    "log.message.format.version",
    "log.message.timestamp.difference.max.ms",
    "offsets.commit.required.acks",
    "port",
    "quota.consumer.default",
    "quota.producer.default",
    "reserved.broker.max.id",
];

const CHUNKS: &str = "klamm.read.chunk.bytes sets the read size";
const ELEVEN_SECONDS: &str = "replication quotas are measured over a fixed window of 11 seconds";
const INTERNAL: &str = "it is internal to Apache Kafka";
const JAAS_OF_ONE: &str = "it needs the prefix listener.name.NAME.MECHANISM., as in Kafka";
const LINGER: &str = "records that arrive during a sync are written together, without a linger time";
const NOT_COMPRESSED: &str = "coordinator records are not compressed";
const NO_CLASS: &str = "Klamm cannot load a Java TLS implementation";
const NO_BUFFERS: &str = "coordinators do not cache buffers";
const NO_LOGIN_CLASSES: &str = "Klamm cannot load Java authentication classes";
const NO_POLICIES: &str = "Klamm cannot load Java classes, so the policy would not be enforced";
const NO_POOL: &str = "Klamm has no such thread pool";
const NO_PURGATORY: &str = "delayed requests are completed by events, and need no purging";
const QUOTA_WINDOW: &str = "client quotas are measured over a fixed window of 11 seconds";
const NO_REPORTERS: &str = "Klamm cannot load Java metrics reporters";
const NO_TIERING: &str = "tiered storage is not supported";
const NO_TIMEOUT: &str =
    "the response is sent when the required replicas have the record, or when the leader changes";
const ONE_BOUND: &str = "only the total number of connections is limited, by max.connections";
const ONE_CHECKPOINT: &str = "log.flush.offset.checkpoint.interval.ms applies to all checkpoints";
const ONE_CLEANER: &str = "one thread compacts one log at a time";
const ONE_CONNECTION: &str = "nodes use one connection for each purpose";
const QUEUES: &str = "klamm.connection.requests.max limits queued requests";
const RENEWED: &str = "credentials are renewed in time without it";
const RUSTLS: &str = "it is specific to Java's TLS implementation";
const SNAPSHOTS: &str = "the metadata log is deleted up to its snapshots";
const SYSTEM: &str = "the operating system's default is used";

/// Fixed at start, in Kafka, too, or changed there for each broker alone.
const fn fixed(name: &'static str, kind: Kind, default: &'static str, fate: Fate) -> KnownKey {
    KnownKey { name, kind, default, is_dynamic: false, fate }
}

/// Changed in Kafka while brokers run.
const fn live(name: &'static str, kind: Kind, default: &'static str, fate: Fate) -> KnownKey {
    KnownKey { name, kind, default, is_dynamic: true, fate }
}

/// Ordered by name; those of the log are Klamm's own. Source: Kafka 4.3.1's `AbstractKafkaConfig.CONFIG_DEF` and `DynamicBrokerConfig`.
pub(crate) static KNOWN_KEYS: &[KnownKey] = &[
    fixed(
        "advertised.listeners",
        List,
        "null",
        Read("The addresses that clients are given for this node; defaults to listeners."),
    ),
    fixed(
        "allow.everyone.if.no.acl.found",
        Boolean,
        "false",
        Read("Whether all users may access a resource that has no ACL."),
    ),
    fixed("alter.config.policy.class.name", Class, "null", Refused(NO_POLICIES)),
    fixed("alter.log.dirs.replication.quota.window.num", Int, "11", Ignored(ELEVEN_SECONDS)),
    fixed("alter.log.dirs.replication.quota.window.size.seconds", Int, "1", Ignored(ELEVEN_SECONDS)),
    fixed("authorizer.class.name", String, "", Read("The authorizer; if empty, all operations are allowed.")),
    live("background.threads", Int, "10", Ignored(NO_POOL)),
    fixed("broker.id", Int, "-1", Read("The old name of node.id.")),
    fixed("client.quota.callback.class", Class, "null", Refused("Klamm cannot load Java quota callbacks")),
    live(
        "config.providers",
        List,
        "",
        Read("The providers that resolve variables such as ${env:NAME} in the configuration file."),
    ),
    fixed(
        "connection.failed.authentication.delay.ms",
        Int,
        "100",
        Read("The delay before the response to a failed authentication, in milliseconds."),
    ),
    fixed(
        "connections.max.reauth.ms",
        Long,
        "0",
        Read(
            "The time after which a connection must re-authenticate, in milliseconds; 0 disables \
             re-authentication.",
        ),
    ),
    fixed(
        "controller.listener.names",
        List,
        "null",
        Read("The names of the listeners that controllers use."),
    ),
    fixed("controller.performance.always.log.threshold.ms", Long, "2000", Ignored(INTERNAL)),
    fixed("controller.performance.sample.period.ms", Long, "60000", Ignored(INTERNAL)),
    fixed("controller.quorum.append.linger.ms", Int, "25", Ignored(LINGER)),
    fixed(
        "controller.quorum.auto.join.enable",
        Boolean,
        "false",
        Ignored("add controllers with `klamm cluster add-controller`"),
    ),
    fixed(
        "controller.quorum.bootstrap.servers",
        List,
        "",
        Read("The addresses used to discover the controller quorum when no voter is known."),
    ),
    fixed("controller.quorum.voters", List, "", Read("The voters of the controller quorum.")),
    fixed("controller.quota.window.num", Int, "11", Ignored(QUOTA_WINDOW)),
    fixed("controller.quota.window.size.seconds", Int, "1", Ignored(QUOTA_WINDOW)),
    fixed("controller.socket.timeout.ms", Int, "30000", Ignored(ONE_CONNECTION)),
    live(
        "cordoned.log.dirs",
        List,
        "",
        Read("The log directories that get no new replicas, or * for all of them."),
    ),
    fixed("create.topic.policy.class.name", Class, "null", Refused(NO_POLICIES)),
    fixed(
        "delegation.token.expiry.check.interval.ms",
        Long,
        "3600000",
        Read("The interval at which expired delegation tokens are removed."),
    ),
    fixed(
        "delegation.token.expiry.time.ms",
        Long,
        "86400000",
        Read("The time after which a delegation token expires unless it is renewed."),
    ),
    fixed(
        "delegation.token.max.lifetime.ms",
        Long,
        "604800000",
        Read("The maximum lifetime of a delegation token, including renewals."),
    ),
    fixed(
        "delegation.token.secret.key",
        Password,
        "null",
        Read(
            "The secret that signs delegation tokens, the same on every node; empty disables \
             delegation tokens.",
        ),
    ),
    fixed("delete.records.purgatory.purge.interval.requests", Int, "1", Ignored(NO_PURGATORY)),
    fixed(
        "early.start.listeners",
        List,
        "null",
        Ignored("a listener starts as soon as the node can serve it"),
    ),
    fixed("fetch.purgatory.purge.interval.requests", Int, "1000", Ignored(NO_PURGATORY)),
    live("follower.fetch.last.tiered.offset.enable", Boolean, "false", Ignored(NO_TIERING)),
    fixed(
        "group.consumer.regex.refresh.interval.ms",
        Int,
        "600000",
        Ignored("regular expressions are evaluated whenever a topic is created or deleted"),
    ),
    fixed("group.coordinator.append.linger.ms", Int, "-1", Ignored(LINGER)),
    fixed("group.coordinator.background.threads", Int, "2", Ignored(NO_POOL)),
    live("group.coordinator.cached.buffer.max.bytes", Int, "1048588", Ignored(NO_BUFFERS)),
    fixed(
        "group.coordinator.rebalance.protocols",
        List,
        "classic,consumer,streams",
        Ignored("a protocol is enabled when its feature is finalized"),
    ),
    fixed("group.coordinator.threads", Int, "4", Ignored(NO_POOL)),
    fixed("group.share.assignors", List, "simple", Refused("only the built-in assignor is available")),
    fixed("group.share.initialize.retry.interval.ms", Int, "30000", Ignored(INTERNAL)),
    fixed(
        "group.share.persister.class.name",
        String,
        "org.apache.kafka.server.share.persister.DefaultStatePersister",
        Ignored(INTERNAL),
    ),
    fixed(
        "initial.broker.registration.timeout.ms",
        Int,
        "60000",
        Ignored("a broker retries without a time limit"),
    ),
    fixed(
        "inter.broker.listener.name",
        String,
        "null",
        Read("The name of the listener used between brokers."),
    ),
    fixed("internal.metadata.delete.delay.millis", Long, "60000", Ignored(INTERNAL)),
    fixed("internal.metadata.log.segment.bytes", Int, "null", Ignored(INTERNAL)),
    fixed("internal.metadata.max.batch.size.in.bytes", Int, "8388608", Ignored(INTERNAL)),
    fixed("kafka.metrics.polling.interval.secs", Int, "10", Ignored(NO_REPORTERS)),
    fixed("kafka.metrics.reporters", List, "", Ignored(NO_REPORTERS)),
    fixed(
        "klamm.audit.client.config",
        String,
        "",
        Read("A file with the client properties for the audit topic; empty for the node's own."),
    ),
    fixed("klamm.audit.file", String, "", Read("The file of the audit log; empty for none.")),
    fixed("klamm.audit.topic", String, "", Read("The topic of the audit log; empty for none.")),
    fixed(
        "klamm.groups.claim.name",
        String,
        "",
        Read("The claim of an OAuth token that lists its user's groups."),
    ),
    fixed(
        "klamm.journal.bytes",
        Long,
        "268435456",
        Read("The maximum size of a log directory's journal; 0 disables it."),
    ),
    fixed("klamm.log.file", String, "", Read("The file for the server log; empty for standard error.")),
    fixed("klamm.log.file.bytes", Long, "104857600", Read("The size at which klamm.log.file is rotated.")),
    fixed(
        "klamm.log.files",
        Int,
        "10",
        Read("The maximum number of server log files, including the active one."),
    ),
    fixed(
        "klamm.log.format",
        String,
        "text",
        Read("The server log format: text, or json for one object per line with ECS field names."),
    ),
    live(
        "klamm.services",
        String,
        "",
        Read("The services of the cluster as NAME=URL,..., where Klamm's commands look them up."),
    ),
    fixed(
        "listener.security.protocol.map",
        String,
        "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
        Read("The security protocol of each listener."),
    ),
    fixed("listeners", List, "PLAINTEXT://:9092", Read("The addresses that this node listens on.")),
    live(
        "log.cleaner.io.buffer.load.factor",
        Double,
        "0.9",
        Ignored("Klamm's compaction has no hash table with a load factor"),
    ),
    live(
        "log.cleaner.io.max.bytes.per.second",
        Double,
        "1.7976931348623157E308",
        Ignored("compaction is not throttled"),
    ),
    live("log.cleaner.threads", Int, "1", Ignored(ONE_CLEANER)),
    fixed("log.dir", List, "/tmp/kafka-logs", Read("The old name of log.dirs.")),
    fixed(
        "log.dir.failure.timeout.ms",
        Long,
        "30000",
        Ignored("a broker retries its request to the controller without a limit"),
    ),
    fixed("log.flush.start.offset.checkpoint.interval.ms", Int, "60000", Ignored(ONE_CHECKPOINT)),
    fixed("log.initial.task.delay.ms", Long, "30000", Ignored(INTERNAL)),
    live("max.connection.creation.rate", Int, "2147483647", Ignored(ONE_BOUND)),
    live("max.connections", Int, "2147483647", Read("The maximum number of open connections.")),
    live("max.connections.per.ip", Int, "2147483647", Ignored(ONE_BOUND)),
    live("max.connections.per.ip.overrides", String, "", Ignored(ONE_BOUND)),
    fixed(
        "metadata.log.dir",
        String,
        "null",
        Read("The directory of the metadata log; the first of log.dirs if not given."),
    ),
    fixed("metadata.log.segment.bytes", Int, "1073741824", Ignored(SNAPSHOTS)),
    fixed("metadata.log.segment.ms", Long, "604800000", Ignored(SNAPSHOTS)),
    fixed("metadata.max.retention.bytes", Long, "104857600", Ignored(SNAPSHOTS)),
    fixed("metadata.max.retention.ms", Long, "604800000", Ignored(SNAPSHOTS)),
    live("metric.reporters", List, "org.apache.kafka.common.metrics.JmxReporter", Ignored(NO_REPORTERS)),
    fixed("metrics.num.samples", Int, "2", Ignored(NO_REPORTERS)),
    fixed("metrics.recording.level", String, "INFO", Ignored(NO_REPORTERS)),
    fixed("metrics.sample.window.ms", Long, "30000", Ignored(NO_REPORTERS)),
    live("num.io.threads", Int, "8", Read("The number of threads for disk I/O and computation.")),
    live(
        "num.network.threads",
        Int,
        "3",
        Read("The number of threads that read requests and write responses."),
    ),
    live("num.recovery.threads.per.data.dir", Int, "2", Ignored(NO_POOL)),
    fixed("num.replica.alter.log.dirs.threads", Int, "null", Ignored(NO_POOL)),
    live("num.replica.fetchers", Int, "1", Ignored(NO_POOL)),
    fixed("offsets.commit.timeout.ms", Int, "5000", Ignored(NO_TIMEOUT)),
    fixed("offsets.load.buffer.size", Int, "5242880", Ignored(CHUNKS)),
    fixed("offsets.topic.compression.codec", Int, "0", Ignored(NOT_COMPRESSED)),
    fixed(
        "principal.builder.class",
        Class,
        "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
        Refused("Klamm cannot load Java principal builders"),
    ),
    fixed("process.roles", List, "null", Read("Whether this node is a broker, a controller, or both.")),
    fixed("producer.id.expiration.check.interval.ms", Int, "600000", Ignored(INTERNAL)),
    fixed("producer.purgatory.purge.interval.requests", Int, "1000", Ignored(NO_PURGATORY)),
    fixed(
        "queued.max.request.bytes",
        Long,
        "-1",
        Read("The memory for queued requests of all connections; a default limit applies if unset."),
    ),
    fixed("queued.max.requests", Int, "500", Ignored(QUEUES)),
    fixed("quota.window.num", Int, "11", Ignored(QUOTA_WINDOW)),
    fixed("quota.window.size.seconds", Int, "1", Ignored(QUOTA_WINDOW)),
    live("remote.fetch.max.wait.ms", Int, "500", Ignored(NO_TIERING)),
    live("remote.list.offsets.request.timeout.ms", Long, "30000", Ignored(NO_TIERING)),
    live("remote.log.index.file.cache.total.size.bytes", Long, "1073741824", Ignored(NO_TIERING)),
    fixed("remote.log.index.file.cache.ttl.ms", Long, "900000", Ignored(NO_TIERING)),
    live("remote.log.manager.copier.thread.pool.size", Int, "10", Ignored(NO_TIERING)),
    live("remote.log.manager.copy.max.bytes.per.second", Long, "9223372036854775807", Ignored(NO_TIERING)),
    fixed("remote.log.manager.copy.quota.window.num", Int, "11", Ignored(NO_TIERING)),
    fixed("remote.log.manager.copy.quota.window.size.seconds", Int, "1", Ignored(NO_TIERING)),
    live("remote.log.manager.expiration.thread.pool.size", Int, "10", Ignored(NO_TIERING)),
    live("remote.log.manager.fetch.max.bytes.per.second", Long, "9223372036854775807", Ignored(NO_TIERING)),
    fixed("remote.log.manager.fetch.quota.window.num", Int, "11", Ignored(NO_TIERING)),
    fixed("remote.log.manager.fetch.quota.window.size.seconds", Int, "1", Ignored(NO_TIERING)),
    live("remote.log.manager.follower.thread.pool.size", Int, "2", Ignored(NO_TIERING)),
    fixed("remote.log.manager.task.interval.ms", Long, "30000", Ignored(NO_TIERING)),
    fixed("remote.log.manager.task.retry.backoff.max.ms", Long, "30000", Ignored(NO_TIERING)),
    fixed("remote.log.manager.task.retry.backoff.ms", Long, "500", Ignored(NO_TIERING)),
    fixed("remote.log.manager.task.retry.jitter", Double, "0.2", Ignored(NO_TIERING)),
    fixed("remote.log.manager.thread.pool.size", Int, "2", Ignored(NO_TIERING)),
    fixed("remote.log.metadata.custom.metadata.max.bytes", Int, "128", Ignored(NO_TIERING)),
    fixed(
        "remote.log.metadata.manager.class.name",
        String,
        "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
        Ignored(NO_TIERING),
    ),
    fixed("remote.log.metadata.manager.class.path", String, "null", Ignored(NO_TIERING)),
    fixed("remote.log.metadata.manager.impl.prefix", String, "rlmm.config.", Ignored(NO_TIERING)),
    fixed("remote.log.metadata.manager.listener.name", String, "null", Ignored(NO_TIERING)),
    fixed("remote.log.reader.max.pending.tasks", Int, "100", Ignored(NO_TIERING)),
    live("remote.log.reader.threads", Int, "10", Ignored(NO_TIERING)),
    fixed("remote.log.storage.manager.class.name", String, "null", Ignored(NO_TIERING)),
    fixed("remote.log.storage.manager.class.path", String, "null", Ignored(NO_TIERING)),
    fixed("remote.log.storage.manager.impl.prefix", String, "rsm.config.", Ignored(NO_TIERING)),
    fixed("remote.log.storage.system.enable", Boolean, "false", Refused(NO_TIERING)),
    fixed("replica.high.watermark.checkpoint.interval.ms", Long, "5000", Ignored(ONE_CHECKPOINT)),
    fixed("replica.socket.receive.buffer.bytes", Int, "65536", Ignored(SYSTEM)),
    fixed("replica.socket.timeout.ms", Int, "30000", Ignored(ONE_CONNECTION)),
    fixed("replication.quota.window.num", Int, "11", Ignored(ELEVEN_SECONDS)),
    fixed("replication.quota.window.size.seconds", Int, "1", Ignored(ELEVEN_SECONDS)),
    fixed("sasl.client.callback.handler.class", Class, "null", Refused(NO_LOGIN_CLASSES)),
    fixed(
        "sasl.enabled.mechanisms",
        List,
        "GSSAPI",
        Read("The SASL mechanisms that clients may authenticate with."),
    ),
    fixed("sasl.jaas.config", Password, "null", Ignored(JAAS_OF_ONE)),
    fixed("sasl.kerberos.kinit.cmd", String, "/usr/bin/kinit", Ignored(RENEWED)),
    fixed("sasl.kerberos.min.time.before.relogin", Long, "60000", Ignored(RENEWED)),
    fixed(
        "sasl.kerberos.principal.to.local.rules",
        List,
        "DEFAULT",
        Read("The rules that map Kerberos principals to usernames."),
    ),
    fixed("sasl.kerberos.service.name", String, "null", Read("The Kerberos service name of the nodes.")),
    fixed("sasl.kerberos.ticket.renew.jitter", Double, "0.05", Ignored(RENEWED)),
    fixed("sasl.kerberos.ticket.renew.window.factor", Double, "0.8", Ignored(RENEWED)),
    fixed(
        "sasl.login.callback.handler.class",
        Class,
        "null",
        Read(
            "The login callback handler for OAUTHBEARER on one listener: one of Kafka's own \
             classes.",
        ),
    ),
    fixed("sasl.login.class", Class, "null", Refused(NO_LOGIN_CLASSES)),
    fixed(
        "sasl.login.connect.timeout.ms",
        Int,
        "null",
        Read("The time to connect to the OAuth token endpoint; 10 seconds if unset."),
    ),
    fixed(
        "sasl.login.read.timeout.ms",
        Int,
        "null",
        Read("The time for the OAuth token endpoint's response; 10 seconds if unset."),
    ),
    fixed(
        "sasl.login.refresh.buffer.seconds",
        Short,
        "300",
        Read("The minimum time before its expiry at which the node's OAuth token is refreshed."),
    ),
    fixed(
        "sasl.login.refresh.min.period.seconds",
        Short,
        "60",
        Read(
            "The minimum time before the node's OAuth token is refreshed, unless it expires \
             earlier.",
        ),
    ),
    fixed(
        "sasl.login.refresh.window.factor",
        Double,
        "0.8",
        Read("The fraction of its lifetime after which the node's OAuth token is refreshed."),
    ),
    fixed(
        "sasl.login.refresh.window.jitter",
        Double,
        "0.05",
        Read("The maximum random jitter added to that fraction."),
    ),
    fixed(
        "sasl.login.retry.backoff.max.ms",
        Long,
        "10000",
        Read("How long a failed request to the OAuth token endpoint is retried."),
    ),
    fixed(
        "sasl.login.retry.backoff.ms",
        Long,
        "100",
        Read("The initial backoff between requests to the OAuth token endpoint."),
    ),
    fixed(
        "sasl.mechanism.controller.protocol",
        String,
        "GSSAPI",
        Read("The SASL mechanism used to authenticate to controllers."),
    ),
    fixed(
        "sasl.mechanism.inter.broker.protocol",
        String,
        "GSSAPI",
        Read("The SASL mechanism used between brokers."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.algorithm",
        String,
        "RS256",
        Read("How the node's assertions are signed: RS256 or ES256."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.claim.aud",
        String,
        "null",
        Read("The aud claim of the node's assertions."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.claim.exp.seconds",
        Int,
        "300",
        Read("The lifetime of the node's assertions."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.claim.iss",
        String,
        "null",
        Read("The iss claim of the node's assertions."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.claim.jti.include",
        Boolean,
        "false",
        Read("Whether the node's assertions have a random jti claim."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.claim.nbf.seconds",
        Int,
        "60",
        Read("How long before their creation the node's assertions are valid."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.claim.sub",
        String,
        "null",
        Read("The sub claim of the node's assertions."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.file",
        String,
        "null",
        Read("A file with a pre-generated assertion for the token endpoint."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.private.key.file",
        String,
        "null",
        Read("The private key that signs the node's assertions."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.private.key.passphrase",
        Password,
        "null",
        Read("The passphrase of the private key that signs assertions."),
    ),
    fixed(
        "sasl.oauthbearer.assertion.template.file",
        String,
        "null",
        Read("A JSON file with more header parameters and claims for assertions."),
    ),
    fixed(
        "sasl.oauthbearer.client.credentials.client.id",
        String,
        "null",
        Read("The OAuth client id of this node."),
    ),
    fixed(
        "sasl.oauthbearer.client.credentials.client.secret",
        Password,
        "null",
        Read("The OAuth client secret of this node."),
    ),
    fixed(
        "sasl.oauthbearer.clock.skew.seconds",
        Int,
        "30",
        Read("The allowed clock skew between this node and the token issuer, in seconds."),
    ),
    fixed(
        "sasl.oauthbearer.expected.audience",
        List,
        "",
        Read("The accepted values of a token's aud claim."),
    ),
    fixed(
        "sasl.oauthbearer.expected.issuer",
        String,
        "null",
        Read("The required value of a token's iss claim."),
    ),
    fixed(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        Long,
        "3600000",
        Read("The interval at which the JWKS is refreshed, in milliseconds."),
    ),
    fixed(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
        Long,
        "10000",
        Read("How long a failed request for the JWKS is retried."),
    ),
    fixed(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
        Long,
        "100",
        Read("The initial backoff between requests for the JWKS."),
    ),
    fixed(
        "sasl.oauthbearer.jwks.endpoint.url",
        String,
        "null",
        Read("The URL of the JWKS, which has the keys that verify token signatures."),
    ),
    fixed(
        "sasl.oauthbearer.jwt.retriever.class",
        Class,
        "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
        Read("How the node gets its tokens: one of Kafka's own classes."),
    ),
    fixed(
        "sasl.oauthbearer.jwt.validator.class",
        Class,
        "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
        Read("How tokens are validated: DefaultJwtValidator or BrokerJwtValidator."),
    ),
    fixed(
        "sasl.oauthbearer.scope",
        String,
        "null",
        Read("The scope that this node requests for its tokens."),
    ),
    fixed(
        "sasl.oauthbearer.scope.claim.name",
        String,
        "scope",
        Read("The name of the claim that contains a token's scope."),
    ),
    fixed(
        "sasl.oauthbearer.sub.claim.name",
        String,
        "sub",
        Read("The name of the claim that contains the username."),
    ),
    fixed(
        "sasl.oauthbearer.token.endpoint.url",
        String,
        "null",
        Read("The URL of the token endpoint from which this node gets its own tokens."),
    ),
    fixed(
        "sasl.server.callback.handler.class",
        Class,
        "null",
        Read(
            "The server callback handler for OAUTHBEARER on one listener: one of Kafka's own \
             classes.",
        ),
    ),
    fixed(
        "sasl.server.max.receive.size",
        Int,
        "524288",
        Read("The maximum size of a request before authentication."),
    ),
    fixed(
        "security.inter.broker.protocol",
        String,
        "PLAINTEXT",
        Read("The security protocol used between brokers."),
    ),
    fixed("security.providers", String, "null", Refused("Klamm cannot load Java security providers")),
    fixed("server.max.startup.time.ms", Long, "9223372036854775807", Ignored(INTERNAL)),
    fixed("share.coordinator.append.linger.ms", Int, "-1", Ignored(LINGER)),
    live("share.coordinator.cached.buffer.max.bytes", Int, "1048588", Ignored(NO_BUFFERS)),
    fixed("share.coordinator.cold.partition.snapshot.interval.ms", Int, "300000", Ignored(INTERNAL)),
    fixed("share.coordinator.load.buffer.size", Int, "5242880", Ignored(CHUNKS)),
    fixed("share.coordinator.state.topic.compression.codec", Int, "0", Ignored(NOT_COMPRESSED)),
    fixed("share.coordinator.state.topic.prune.interval.ms", Int, "300000", Ignored(INTERNAL)),
    fixed("share.coordinator.threads", Int, "1", Ignored(NO_POOL)),
    fixed("share.coordinator.write.timeout.ms", Int, "5000", Ignored(NO_TIMEOUT)),
    fixed("share.fetch.purgatory.purge.interval.requests", Int, "1000", Ignored(NO_PURGATORY)),
    fixed("socket.connection.setup.timeout.max.ms", Long, "30000", Ignored(ONE_CONNECTION)),
    fixed("socket.connection.setup.timeout.ms", Long, "10000", Ignored(ONE_CONNECTION)),
    fixed("socket.listen.backlog.size", Int, "50", Ignored(SYSTEM)),
    fixed("socket.receive.buffer.bytes", Int, "102400", Ignored(SYSTEM)),
    fixed("socket.send.buffer.bytes", Int, "102400", Ignored(SYSTEM)),
    fixed(
        "ssl.allow.dn.changes",
        Boolean,
        "false",
        OfListener("Whether a dynamically updated certificate may have a different distinguished name."),
    ),
    fixed(
        "ssl.allow.san.changes",
        Boolean,
        "false",
        OfListener(
            "Whether a dynamically updated certificate may have different subject alternative \
             names.",
        ),
    ),
    fixed(
        "ssl.cipher.suites",
        List,
        "",
        OfListener("The enabled TLS cipher suites, by their Java names; empty enables all supported ones."),
    ),
    fixed(
        "ssl.client.auth",
        String,
        "none",
        OfListener("Whether clients authenticate with certificates: none, requested or required."),
    ),
    fixed("ssl.enabled.protocols", List, "TLSv1.2,TLSv1.3", OfListener("The enabled TLS versions.")),
    fixed(
        "ssl.endpoint.identification.algorithm",
        String,
        "https",
        OfListener("Host name verification of other nodes' certificates: https, or empty to disable it."),
    ),
    fixed("ssl.engine.factory.class", Class, "null", Refused(NO_CLASS)),
    fixed("ssl.key.password", Password, "null", OfListener("The password of the private key.")),
    fixed("ssl.keymanager.algorithm", String, "SunX509", Ignored(RUSTLS)),
    fixed(
        "ssl.keystore.certificate.chain",
        Password,
        "null",
        OfListener("The certificate chain of this node, in PEM format."),
    ),
    fixed("ssl.keystore.key", Password, "null", OfListener("The private key of this node, in PEM format.")),
    fixed(
        "ssl.keystore.location",
        String,
        "null",
        OfListener("The keystore file, with this node's private key and certificate chain."),
    ),
    fixed("ssl.keystore.password", Password, "null", OfListener("The password of the keystore.")),
    fixed(
        "ssl.keystore.type",
        String,
        "JKS",
        OfListener("JKS, PKCS12 or PEM; detected automatically if unset."),
    ),
    fixed(
        "ssl.principal.mapping.rules",
        String,
        "DEFAULT",
        OfListener("The rules that map a certificate's distinguished name to a principal."),
    ),
    fixed("ssl.protocol", String, "TLSv1.3", Ignored("ssl.enabled.protocols selects the TLS versions")),
    fixed("ssl.provider", String, "null", Ignored(RUSTLS)),
    fixed("ssl.secure.random.implementation", String, "null", Ignored(RUSTLS)),
    fixed("ssl.trustmanager.algorithm", String, "PKIX", Ignored(RUSTLS)),
    fixed(
        "ssl.truststore.certificates",
        Password,
        "null",
        OfListener("The trusted CA certificates, in PEM format."),
    ),
    fixed(
        "ssl.truststore.location",
        String,
        "null",
        OfListener("The truststore file, with the trusted CA certificates."),
    ),
    fixed("ssl.truststore.password", Password, "null", OfListener("The password of the truststore.")),
    fixed(
        "ssl.truststore.type",
        String,
        "JKS",
        OfListener("JKS, PKCS12 or PEM; detected automatically if unset."),
    ),
    fixed(
        "super.users",
        String,
        "",
        Read("The principals that are allowed every operation, separated by semicolons."),
    ),
    fixed("telemetry.max.bytes", Int, "1048576", Ignored(NO_REPORTERS)),
    fixed("transaction.state.log.load.buffer.size", Int, "5242880", Ignored(CHUNKS)),
    fixed(
        "transaction.two.phase.commit.enable",
        Boolean,
        "false",
        Refused("two-phase commit is not supported"),
    ),
    fixed("unstable.api.versions.enable", Boolean, "false", Ignored(INTERNAL)),
    fixed("unstable.feature.versions.enable", Boolean, "false", Ignored(INTERNAL)),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::broker_keys::broker_key;
    use crate::config::topic_keys::topic_key_of_broker;

    /// Goal: lookup finds every row, every default is a value, and a key that means something is not told to mean nothing.
    #[test]
    fn the_table_is_ordered_and_names_nothing_that_has_a_field() {
        assert!(KNOWN_KEYS.windows(2).all(|pair| pair[0].name < pair[1].name));
        for key in KNOWN_KEYS {
            assert!(known_key(key.name).is_some(), "{}", key.name);
            assert!(
                broker_key(key.name).is_none() && topic_key_of_broker(key.name).is_none(),
                "{}",
                key.name
            );
            if let Some(default) = key.default() {
                assert_eq!(key.check(default), Ok(()), "{}", key.name);
            }
        }
    }

    /// Goal: what would make a cluster less safe than its file says is refused; types are checked where nothing else is.
    #[test]
    fn what_is_not_there_is_refused_where_it_would_matter() {
        let check = |name: &str, text: &str| {
            known_key(name).expect("known").check(text).map_err(|error| error.reason)
        };
        assert_eq!(check("remote.log.storage.system.enable", "FALSE"), Ok(()));
        assert!(check("remote.log.storage.system.enable", "True").is_err());
        assert!(check("num.replica.fetchers", "many").is_err());
        assert_eq!(check("num.replica.fetchers", "4"), Ok(()));
        assert!(check("log.cleaner.io.buffer.load.factor", "most").is_err());
    }

    /// Goal: settings for one listener are known by what they end with. Source: KIP-103, KIP-226.
    #[test]
    fn keys_of_one_listener_are_known() {
        assert!(known_otherwise("listener.name.in.scram-sha-256.sasl.jaas.config").is_some());
        let counts = key_of_listener("listener.name.in.ssl.keystore.location").expect("known");
        assert!(matches!(counts.fate, OfListener(_)));
        assert_eq!(known_otherwise("listener.name.in.nothing"), None);
        assert!(known_otherwise("zookeeper.connection.timeout.ms").is_some());
        assert_eq!(known_otherwise("no.such.key"), None);
    }
}
