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
    /// Whether Kafka changes it while brokers run, for all of them. Here it is taken, and has no effect.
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
                Err(ConfigError::value(self.name, alloc::format!("'{text}' is refused: {reason}")))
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
        return Some("Kafka 4 does not have it any more");
    }
    if name.starts_with("rsm.config.") || name.starts_with("rlmm.config.") {
        return Some(NO_TIERING);
    }
    match key_of_listener(name)?.fate {
        Ignored(reason) | Refused(reason) => Some(reason),
        Read(_) => Some("it counts for all listeners together, without listener.name.*"),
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

const CHUNKS: &str = "klamm.read.chunk.bytes says how much is read at a time";
const ELEVEN_SECONDS: &str = "bounds of replication are measured over eleven seconds";
const INTERNAL: &str = "it is for the insides of Kafka";
const JAAS_OF_ONE: &str = "it needs listener.name.NAME.MECHANISM. in front, as in Kafka";
const LINGER: &str = "what comes while the disk syncs is written together, and nothing waits for more";
const NOT_COMPRESSED: &str = "records of coordinators are not compressed";
const NO_CLASS: &str = "no Java class is loaded that could speak TLS";
const NO_BUFFERS: &str = "no buffers are kept for coordinators";
const NO_LOGIN_CLASSES: &str = "no Java class is loaded that could decide who is let in";
const NO_POLICIES: &str = "no Java class is loaded, and nobody would keep to its policy";
const NO_POOL: &str = "there is no such pool of threads here";
const NO_PURGATORY: &str = "requests that wait are looked at when they can be answered";
const QUOTA_WINDOW: &str = "rates of clients are measured over eleven seconds";
const NO_REPORTERS: &str = "no Java class is loaded that could report figures";
const NO_TIERING: &str = "there is no remote storage";
const NO_TIMEOUT: &str = "the answer comes with the last replica that has to have it, or with a new leader";
const ONE_BOUND: &str = "connections are bounded all together, by max.connections";
const ONE_CHECKPOINT: &str = "log.flush.offset.checkpoint.interval.ms counts for all checkpoints";
const ONE_CLEANER: &str = "one log is compacted at a time, by one thread";
const ONE_CONNECTION: &str = "nodes have one connection for each purpose";
const QUEUES: &str = "klamm.connection.requests.max bounds what waits";
const RENEWED: &str = "logins are renewed in time without it";
const RUSTLS: &str = "TLS is not Java's here, and has no such parts";
const SNAPSHOTS: &str = "the metadata log is cut at its snapshots";
const SYSTEM: &str = "the operating system decides";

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
        Read("Where clients are told to find this node; its listeners as they stand if not given."),
    ),
    fixed(
        "allow.everyone.if.no.acl.found",
        Boolean,
        "false",
        Read("Whether everybody may do everything with what no access rule is about."),
    ),
    fixed("alter.config.policy.class.name", Class, "null", Refused(NO_POLICIES)),
    fixed("alter.log.dirs.replication.quota.window.num", Int, "11", Ignored(ELEVEN_SECONDS)),
    fixed("alter.log.dirs.replication.quota.window.size.seconds", Int, "1", Ignored(ELEVEN_SECONDS)),
    fixed(
        "authorizer.class.name",
        String,
        "",
        Read("Who decides what clients may do; empty: they may do everything."),
    ),
    live("background.threads", Int, "10", Ignored(NO_POOL)),
    fixed("broker.id", Int, "-1", Read("The old name of node.id.")),
    fixed(
        "client.quota.callback.class",
        Class,
        "null",
        Refused("no Java class is loaded that could decide about quotas"),
    ),
    live(
        "config.providers",
        List,
        "",
        Read("Who resolves variables such as ${env:NAME} in the configuration file."),
    ),
    fixed(
        "connection.failed.authentication.delay.ms",
        Int,
        "100",
        Read("How long a failed login waits for its answer."),
    ),
    fixed(
        "connections.max.reauth.ms",
        Long,
        "0",
        Read("How long a login counts; 0: as long as its connection."),
    ),
    fixed("controller.listener.names", List, "null", Read("The listeners by which controllers are found.")),
    fixed("controller.performance.always.log.threshold.ms", Long, "2000", Ignored(INTERNAL)),
    fixed("controller.performance.sample.period.ms", Long, "60000", Ignored(INTERNAL)),
    fixed("controller.quorum.append.linger.ms", Int, "25", Ignored(LINGER)),
    fixed(
        "controller.quorum.auto.join.enable",
        Boolean,
        "false",
        Ignored("a controller is added with `klamm cluster add-controller`"),
    ),
    fixed(
        "controller.quorum.bootstrap.servers",
        List,
        "",
        Read("Where to ask for the quorum when no voter is known."),
    ),
    fixed("controller.quorum.voters", List, "", Read("Who votes in the metadata quorum.")),
    fixed("controller.quota.window.num", Int, "11", Ignored(QUOTA_WINDOW)),
    fixed("controller.quota.window.size.seconds", Int, "1", Ignored(QUOTA_WINDOW)),
    fixed("controller.socket.timeout.ms", Int, "30000", Ignored(ONE_CONNECTION)),
    fixed("cordoned.log.dirs", List, "", Refused("no directory can be closed to new partitions yet")),
    fixed("create.topic.policy.class.name", Class, "null", Refused(NO_POLICIES)),
    fixed(
        "delegation.token.expiry.check.interval.ms",
        Long,
        "3600000",
        Read("How often delegation tokens that have ended are removed."),
    ),
    fixed(
        "delegation.token.expiry.time.ms",
        Long,
        "86400000",
        Read("How long a delegation token lasts if nobody renews it."),
    ),
    fixed(
        "delegation.token.max.lifetime.ms",
        Long,
        "604800000",
        Read("How long a delegation token lasts at most, however often it is renewed."),
    ),
    fixed(
        "delegation.token.secret.key",
        Password,
        "null",
        Read("What delegation tokens are signed with, the same on every node; empty: there are none."),
    ),
    fixed("delete.records.purgatory.purge.interval.requests", Int, "1", Ignored(NO_PURGATORY)),
    fixed("early.start.listeners", List, "null", Ignored("a listener opens when the node can serve it")),
    fixed("fetch.purgatory.purge.interval.requests", Int, "1000", Ignored(NO_PURGATORY)),
    live("follower.fetch.last.tiered.offset.enable", Boolean, "false", Ignored(NO_TIERING)),
    fixed(
        "group.consumer.regex.refresh.interval.ms",
        Int,
        "600000",
        Ignored("regular expressions are looked at whenever topics come or go"),
    ),
    fixed("group.coordinator.append.linger.ms", Int, "-1", Ignored(LINGER)),
    fixed("group.coordinator.background.threads", Int, "2", Ignored(NO_POOL)),
    live("group.coordinator.cached.buffer.max.bytes", Int, "1048588", Ignored(NO_BUFFERS)),
    fixed(
        "group.coordinator.rebalance.protocols",
        List,
        "classic,consumer,streams",
        Ignored("every protocol is served whose feature is finalized"),
    ),
    fixed("group.coordinator.threads", Int, "4", Ignored(NO_POOL)),
    fixed("group.share.assignors", List, "simple", Refused("there is no other assignor")),
    fixed("group.share.initialize.retry.interval.ms", Int, "30000", Ignored(INTERNAL)),
    fixed(
        "group.share.persister.class.name",
        String,
        "org.apache.kafka.server.share.persister.DefaultStatePersister",
        Ignored(INTERNAL),
    ),
    fixed("initial.broker.registration.timeout.ms", Int, "60000", Ignored("a broker goes on trying")),
    fixed(
        "inter.broker.listener.name",
        String,
        "null",
        Read("The listener by which brokers find each other."),
    ),
    fixed("internal.metadata.delete.delay.millis", Long, "60000", Ignored(INTERNAL)),
    fixed("internal.metadata.log.segment.bytes", Int, "null", Ignored(INTERNAL)),
    fixed("internal.metadata.max.batch.size.in.bytes", Int, "8388608", Ignored(INTERNAL)),
    fixed("kafka.metrics.polling.interval.secs", Int, "10", Ignored(NO_REPORTERS)),
    fixed("kafka.metrics.reporters", List, "", Ignored(NO_REPORTERS)),
    fixed("klamm.log.file", String, "", Read("Where the log goes; empty: to standard error.")),
    fixed(
        "klamm.log.file.bytes",
        Long,
        "104857600",
        Read("How long klamm.log.file gets before it is renamed and begun anew."),
    ),
    fixed(
        "klamm.log.files",
        Int,
        "10",
        Read("How many files the log has at most, the one it is written to included."),
    ),
    fixed(
        "klamm.log.format",
        String,
        "text",
        Read("text for people, or json: one object a line, as ECS names its fields."),
    ),
    fixed(
        "listener.security.protocol.map",
        String,
        "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
        Read("Which protocol each listener speaks."),
    ),
    fixed("listeners", List, "PLAINTEXT://:9092", Read("Where this node listens.")),
    live(
        "log.cleaner.io.buffer.load.factor",
        Double,
        "0.9",
        Ignored("keys are kept whole, not in a table of hashes"),
    ),
    live(
        "log.cleaner.io.max.bytes.per.second",
        Double,
        "1.7976931348623157E308",
        Ignored("compaction is not throttled"),
    ),
    live("log.cleaner.threads", Int, "1", Ignored(ONE_CLEANER)),
    fixed("log.dir", List, "/tmp/kafka-logs", Read("The old name of log.dirs.")),
    fixed("log.dir.failure.timeout.ms", Long, "30000", Ignored("a broker goes on telling the controller")),
    fixed("log.flush.start.offset.checkpoint.interval.ms", Int, "60000", Ignored(ONE_CHECKPOINT)),
    fixed("log.initial.task.delay.ms", Long, "30000", Ignored(INTERNAL)),
    live("max.connection.creation.rate", Int, "2147483647", Ignored(ONE_BOUND)),
    live("max.connections", Int, "2147483647", Read("How many connections may be open at the same time.")),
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
    live("num.io.threads", Int, "8", Read("How many threads read, sync and compute.")),
    live("num.network.threads", Int, "3", Read("How many threads read requests and write answers.")),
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
        Refused("no Java class is loaded that could say who somebody is"),
    ),
    fixed("process.roles", List, "null", Read("Whether this node is a broker, a controller, or both.")),
    fixed("producer.id.expiration.check.interval.ms", Int, "600000", Ignored(INTERNAL)),
    fixed("producer.purgatory.purge.interval.requests", Int, "1000", Ignored(NO_PURGATORY)),
    fixed(
        "queued.max.request.bytes",
        Long,
        "-1",
        Read("The memory for requests of all connections together; without a value there is a bound, too."),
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
    fixed("sasl.enabled.mechanisms", List, "GSSAPI", Read("How clients may log in.")),
    fixed("sasl.jaas.config", Password, "null", Ignored(JAAS_OF_ONE)),
    fixed("sasl.kerberos.kinit.cmd", String, "/usr/bin/kinit", Ignored(RENEWED)),
    fixed("sasl.kerberos.min.time.before.relogin", Long, "60000", Ignored(RENEWED)),
    fixed(
        "sasl.kerberos.principal.to.local.rules",
        List,
        "DEFAULT",
        Read("From principals of Kerberos to names of users."),
    ),
    fixed(
        "sasl.kerberos.service.name",
        String,
        "null",
        Read("The first part of what nodes are called in Kerberos."),
    ),
    fixed("sasl.kerberos.ticket.renew.jitter", Double, "0.05", Ignored(RENEWED)),
    fixed("sasl.kerberos.ticket.renew.window.factor", Double, "0.8", Ignored(RENEWED)),
    fixed(
        "sasl.login.callback.handler.class",
        Class,
        "null",
        Read("Kafka's own class that gets tokens, for OAUTHBEARER on one listener."),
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
        Read("The node's OAuth token is refreshed at least this long before it expires."),
    ),
    fixed(
        "sasl.login.refresh.min.period.seconds",
        Short,
        "60",
        Read("The node's OAuth token is used at least this long, if it lasts."),
    ),
    fixed(
        "sasl.login.refresh.window.factor",
        Double,
        "0.8",
        Read("The part of its lifetime after which the node's OAuth token is refreshed."),
    ),
    fixed(
        "sasl.login.refresh.window.jitter",
        Double,
        "0.05",
        Read("The largest random addition to that part."),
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
        Read("The first wait between requests to the OAuth token endpoint."),
    ),
    fixed("sasl.mechanism.controller.protocol", String, "GSSAPI", Read("How nodes log in at controllers.")),
    fixed(
        "sasl.mechanism.inter.broker.protocol",
        String,
        "GSSAPI",
        Read("How brokers log in at each other."),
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
        Read("A file with a ready assertion for the token endpoint."),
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
        Read("Decrypts the private key that signs assertions."),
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
        Read("Who this node is for those who make tokens."),
    ),
    fixed(
        "sasl.oauthbearer.client.credentials.client.secret",
        Password,
        "null",
        Read("What proves that to them."),
    ),
    fixed(
        "sasl.oauthbearer.clock.skew.seconds",
        Int,
        "30",
        Read("How wrong the clocks of those may be who make tokens."),
    ),
    fixed("sasl.oauthbearer.expected.audience", List, "", Read("For whom tokens have to be.")),
    fixed("sasl.oauthbearer.expected.issuer", String, "null", Read("Who has to have made tokens.")),
    fixed(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        Long,
        "3600000",
        Read("How long the keys are believed that tokens are signed with."),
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
        Read("The first wait between requests for the JWKS."),
    ),
    fixed(
        "sasl.oauthbearer.jwks.endpoint.url",
        String,
        "null",
        Read("Where the keys are that tokens are signed with."),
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
    fixed("sasl.oauthbearer.scope", String, "null", Read("What this node asks tokens to be good for.")),
    fixed("sasl.oauthbearer.scope.claim.name", String, "scope", Read("Where the scope of a token stands.")),
    fixed("sasl.oauthbearer.sub.claim.name", String, "sub", Read("Where the user's name stands in a token.")),
    fixed(
        "sasl.oauthbearer.token.endpoint.url",
        String,
        "null",
        Read("Where this node gets the tokens with which it logs in at others."),
    ),
    fixed(
        "sasl.server.callback.handler.class",
        Class,
        "null",
        Read("Kafka's own class for tokens, for OAUTHBEARER on one listener."),
    ),
    fixed(
        "sasl.server.max.receive.size",
        Int,
        "524288",
        Read("The largest request of who has not logged in."),
    ),
    fixed("security.inter.broker.protocol", String, "PLAINTEXT", Read("The protocol between brokers.")),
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
        OfListener("Whether a certificate that is exchanged while the broker runs may be for somebody else."),
    ),
    fixed(
        "ssl.allow.san.changes",
        Boolean,
        "false",
        OfListener("Whether a certificate that is exchanged while the broker runs may be for other hosts."),
    ),
    fixed(
        "ssl.cipher.suites",
        List,
        "",
        OfListener("Cipher suites of TLS in Java's names; all there are if empty."),
    ),
    fixed(
        "ssl.client.auth",
        String,
        "none",
        OfListener("Whether clients show certificates: none, requested or required."),
    ),
    fixed("ssl.enabled.protocols", List, "TLSv1.2,TLSv1.3", OfListener("Versions of TLS that are spoken.")),
    fixed(
        "ssl.endpoint.identification.algorithm",
        String,
        "https",
        OfListener("Whether another node has to have the name that it is reached by; empty for no."),
    ),
    fixed("ssl.engine.factory.class", Class, "null", Refused(NO_CLASS)),
    fixed("ssl.key.password", Password, "null", OfListener("Opens the private key.")),
    fixed("ssl.keymanager.algorithm", String, "SunX509", Ignored(RUSTLS)),
    fixed(
        "ssl.keystore.certificate.chain",
        Password,
        "null",
        OfListener("Certificates of this node, as PEM."),
    ),
    fixed("ssl.keystore.key", Password, "null", OfListener("The private key of this node, as PEM.")),
    fixed(
        "ssl.keystore.location",
        String,
        "null",
        OfListener("The file with the private key of this node and its certificates."),
    ),
    fixed("ssl.keystore.password", Password, "null", OfListener("Opens the keystore.")),
    fixed(
        "ssl.keystore.type",
        String,
        "JKS",
        OfListener("JKS, PKCS12 or PEM; found out by itself if not given."),
    ),
    fixed(
        "ssl.principal.mapping.rules",
        String,
        "DEFAULT",
        OfListener("Who a client is by the name in its certificate."),
    ),
    fixed("ssl.protocol", String, "TLSv1.3", Ignored("ssl.enabled.protocols says which versions are spoken")),
    fixed("ssl.provider", String, "null", Ignored(RUSTLS)),
    fixed("ssl.secure.random.implementation", String, "null", Ignored(RUSTLS)),
    fixed("ssl.trustmanager.algorithm", String, "PKIX", Ignored(RUSTLS)),
    fixed(
        "ssl.truststore.certificates",
        Password,
        "null",
        OfListener("Certificates of those who vouch for others, as PEM."),
    ),
    fixed(
        "ssl.truststore.location",
        String,
        "null",
        OfListener("The file with the certificates of those who vouch for others."),
    ),
    fixed("ssl.truststore.password", Password, "null", OfListener("Opens the truststore.")),
    fixed(
        "ssl.truststore.type",
        String,
        "JKS",
        OfListener("JKS, PKCS12 or PEM; found out by itself if not given."),
    ),
    fixed("super.users", String, "", Read("Who may do everything, with semicolons between them.")),
    fixed("telemetry.max.bytes", Int, "1048576", Ignored(NO_REPORTERS)),
    fixed("transaction.state.log.load.buffer.size", Int, "5242880", Ignored(CHUNKS)),
    fixed(
        "transaction.two.phase.commit.enable",
        Boolean,
        "false",
        Refused("there are no prepared transactions"),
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
