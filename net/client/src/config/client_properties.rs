//! What a client is told by a properties file or by `key=value` on the command line, with the names of Kafka's Java clients.

mod security;

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use crate::PollOptions;
use crate::bearer::Bearer;
use crate::tickets::NOT_BUILT;
use crate::tickets::{self, Tickets};
use crate::tls::ClientTls;
use klamm_client::ClusterConfig;
use klamm_client::consumer::{
    Assignor, ConsumerConfig, ConsumerOptions, GroupConfig, GroupProtocol, Isolation, OffsetReset,
};
use klamm_client::producer::{Acks, ProducerConfig};
use klamm_common::config::{SecurityProtocol, TlsSettings, parse_boolean};
use klamm_common::security::delegation::TOKEN_AUTH;
use klamm_common::security::sasl::{Credentials, Mechanism};
use klamm_common::security::ticket_source::TicketSource;
use klamm_wire::batch::Codec;
use klamm_wire::{Secret, Str};

use crate::config::SettingsError;
use crate::config::java_options::{TRUSTSTORE_KEYS, default_truststore};
use crate::config::properties::Properties;
use crate::config::tokens::{self, Tokens};

/// Keys that count here.
const KNOWN: [&str; 51] = [
    "acks",
    "allow.auto.create.topics",
    "auto.commit.interval.ms",
    "auto.offset.reset",
    "batch.size",
    "bootstrap.servers",
    "buffer.memory",
    "client.id",
    "client.rack",
    "compression.type",
    "config.providers",
    "default.api.timeout.ms",
    "delivery.timeout.ms",
    "enable.auto.commit",
    "enable.idempotence",
    "fetch.max.bytes",
    "fetch.max.wait.ms",
    "fetch.min.bytes",
    "group.id",
    "group.instance.id",
    "group.protocol",
    "heartbeat.interval.ms",
    "isolation.level",
    "klamm.services",
    "linger.ms",
    "max.block.ms",
    "max.in.flight.requests.per.connection",
    "max.partition.fetch.bytes",
    "max.poll.interval.ms",
    "max.poll.records",
    "max.request.size",
    "metadata.max.age.ms",
    "partition.assignment.strategy",
    "reconnect.backoff.max.ms",
    "reconnect.backoff.ms",
    "request.timeout.ms",
    "retries",
    "retry.backoff.max.ms",
    "retry.backoff.ms",
    "sasl.jaas.config",
    "sasl.kerberos.service.name",
    "sasl.mechanism",
    "sasl.mechanisms",
    "sasl.password",
    "sasl.username",
    "security.protocol",
    "session.timeout.ms",
    "socket.connection.setup.timeout.max.ms",
    "socket.connection.setup.timeout.ms",
    "transaction.timeout.ms",
    "transactional.id",
];

/// How keys of TLS begin. They count where `security.protocol` asks for it.
const TLS: &str = "ssl.";

/// Beginnings of keys of Kafka's clients that have nothing to change in these: classes of Java, sizes of its buffers, its
/// figures, and logins, which `security.protocol` has to ask for.
const WITHOUT_EFFECT: [&str; 24] = [
    "auto.include.jmx.reporter",
    "check.crcs",
    "client.dns.lookup",
    "compression.",
    "config.providers.",
    "connections.max.idle.ms",
    "enable.metrics.push",
    "exclude.internal.topics",
    "group.remote.assignor",
    "interceptor.classes",
    "key.deserializer",
    "key.serializer",
    "metadata.max.idle.ms",
    "metadata.recovery.",
    "metric",
    "partitioner.",
    "receive.buffer.bytes",
    "sasl.",
    "security.providers",
    "send.buffer.bytes",
    "share.",
    "transaction.two.phase.commit.enable",
    "value.deserializer",
    "value.serializer",
];

/// Settings of a client by key. The last one counts.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ClientProperties {
    pairs: Vec<(String, String)>,
    tokens: Tokens,
}

/// Without the values: any of them may be a password.
impl fmt::Debug for ClientProperties {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.pairs.iter().map(|(key, _)| key)).finish()
    }
}

impl ClientProperties {
    /// These, which a program has chosen.
    ///
    /// # Errors
    /// They ask for a protocol that is not spoken.
    pub fn given(pairs: Vec<(String, String)>) -> Result<Self, SettingsError> {
        let properties = Self { pairs, tokens: Tokens::default() };
        properties.security_protocol().map(|_| properties)
    }

    /// Those of a file, and then those of the command line, which are stronger. Keys without effect are logged as warnings.
    ///
    /// # Errors
    /// The file cannot be read, or asks for a protocol that is not spoken.
    pub fn read(file: Option<&Path>, more: &[(String, String)]) -> Result<Self, SettingsError> {
        Self::read_with(file, more, &mut |warning| {
            tracing::warn!("{}", warning.trim_start_matches("warning: "))
        })
    }

    /// As [`read`](Self::read); `say` gets one sentence for each key without effect.
    ///
    /// # Errors
    /// As for [`read`](Self::read).
    pub fn read_with(
        file: Option<&Path>,
        more: &[(String, String)],
        say: &mut dyn FnMut(&str),
    ) -> Result<Self, SettingsError> {
        let mut pairs: Vec<(String, String)> = Vec::new();
        if let Some(file) = file {
            let properties = Properties::read(file)?;
            crate::config::secrets::check_swallowed(&properties)?;
            pairs.extend(properties.pairs().map(|(key, value)| (key.to_owned(), value.to_owned())));
        }
        pairs.extend(more.iter().map(|(key, value)| (key.trim().to_owned(), value.trim().to_owned())));
        let properties = Self { pairs, tokens: Tokens::default() };
        properties.audit(say).map(|()| properties)
    }

    /// Whether Kafka's clients have this key.
    pub fn knows(key: &str) -> bool {
        KNOWN.contains(&key)
            || key.starts_with(TLS)
            || WITHOUT_EFFECT.iter().any(|beginning| key.starts_with(beginning))
    }

    /// Whether Kafka's clients have this key, and these ignore it. Security settings are checked when they are read.
    pub(crate) fn ignores(key: &str) -> bool {
        let is_read = ["config.providers.", "group.remote.assignor", "sasl.", TLS]
            .iter()
            .any(|start| key.starts_with(start));
        Self::knows(key) && !KNOWN.contains(&key) && !is_read
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &str> {
        self.pairs.iter().map(|(key, _)| key.as_str())
    }

    /// How the client logs in, if `security.protocol` says that it does.
    fn mechanism(&self) -> Result<Option<Mechanism>, SettingsError> {
        if !self.security_protocol()?.uses_sasl() {
            return Ok(None);
        }
        let key = if self.get("sasl.mechanism").is_some() { "sasl.mechanism" } else { "sasl.mechanisms" };
        let text = self.get(key).unwrap_or("GSSAPI");
        let names = Mechanism::ALL.map(Mechanism::name).join(", ");
        let expected = match Mechanism::parse(text) {
            // Which is meant if nothing is said.
            Some(Mechanism::Gssapi) if !tickets::IS_BUILT => {
                format!("{NOT_BUILT}. The other mechanisms are {}", names.replace(", GSSAPI", ""))
            }
            Some(mechanism) => return Ok(Some(mechanism)),
            None => format!("expected one of {names}"),
        };
        Err(wrong("sasl.mechanism", text, &expected))
    }

    /// Where the tokens come from that the client logs in with, if it does so with tokens.
    ///
    /// # Errors
    /// A setting is missing or wrong.
    pub fn bearer(&self) -> Result<Option<Arc<Bearer>>, SettingsError> {
        if self.mechanism()? != Some(Mechanism::OAuthBearer) {
            return Ok(None);
        }
        let get = |key: &str| self.get(key).map(Into::into);
        self.tokens.bearer(get, self.module()?.as_ref()).map(Some)
    }

    /// The same settings, with which OAUTHBEARER presents this token.
    #[doc(hidden)]
    #[must_use]
    pub fn with_token(self, token: Secret) -> Self {
        Self { tokens: Tokens::fixed(token), ..self }
    }

    /// Where the tickets come from that the client logs in with, if it does so by Kerberos.
    ///
    /// # Errors
    /// A setting is missing or wrong.
    pub fn tickets(&self) -> Result<Option<Tickets>, SettingsError> {
        if self.mechanism()? != Some(Mechanism::Gssapi) {
            return Ok(None);
        }
        let source = TicketSource::read(|key| self.get(key).map(Into::into), self.module()?.as_ref());
        let source = source.map_err(|error| SettingsError::invalid("authentication failed", error))?;
        Ok(Some(Tickets::new(source)))
    }

    /// Who logs in, if `security.protocol` says that somebody does. The user stands in `sasl.jaas.config`, or in `sasl.username` and
    /// `sasl.password` as clients of librdkafka have it.
    #[doc(hidden)]
    pub fn credentials(&self) -> Result<Option<Credentials>, SettingsError> {
        let Some(mechanism) = self.mechanism()? else { return Ok(None) };
        if self.tickets()?.is_some() {
            // They are shown when a connection is made.
            return Ok(None);
        }
        if let Some(bearer) = self.bearer()? {
            let password = tokens::fetch(&bearer)?;
            return Ok(Some(Credentials { mechanism, username: "".into(), password, by_token: false }));
        }
        let module = self.module()?;
        let by_token = module.as_ref().and_then(|module| module.options.get(TOKEN_AUTH));
        let by_token = by_token.and_then(Secret::text).is_some_and(|text| text.eq_ignore_ascii_case("true"));
        let (username, password) = match module {
            Some(module) => {
                let option = |name: &str| module.options.get(name).cloned();
                (option("username").and_then(|name| name.text().map(str::to_owned)), option("password"))
            }
            None => (self.get("sasl.username").map(str::to_owned), self.get("sasl.password").map(Into::into)),
        };
        match (username, password) {
            (Some(username), Some(password)) if !username.is_empty() => {
                Ok(Some(Credentials { mechanism, username: username.into(), password, by_token }))
            }
            _ => {
                let why = format!(
                    "security.protocol is {}, but no credentials are configured",
                    self.security_protocol()?
                );
                let next = "add this line to the file: \
                     sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
                     username=\"NAME\" password=\"...\";";
                Err(SettingsError::invalid("authentication failed", why).next(next))
            }
        }
    }

    /// What brokers are spoken to: `security.protocol`.
    ///
    /// # Errors
    /// There is no such protocol.
    pub fn security_protocol(&self) -> Result<SecurityProtocol, SettingsError> {
        let mut protocol = SecurityProtocol::default();
        let names = SecurityProtocol::ALL.map(SecurityProtocol::name).join(", ");
        self.set(
            "security.protocol",
            &mut protocol,
            SecurityProtocol::parse,
            &format!("expected one of {names}"),
        )?;
        Ok(protocol)
    }

    /// What TLS is spoken with, if it is.
    ///
    /// # Errors
    /// A store that cannot be used, or a value that cannot be.
    pub fn tls(&self) -> Result<Option<ClientTls>, SettingsError> {
        if !self.security_protocol()?.uses_tls() {
            return Ok(None);
        }
        let refused = |why: String| SettingsError::invalid("cannot set up TLS", why);
        let has_truststore =
            TRUSTSTORE_KEYS.iter().any(|key| self.get(key).is_some_and(|value| !value.is_empty()));
        let defaults = if has_truststore { Vec::new() } else { default_truststore(crate::java::options()) };
        let default = |key: &str| defaults.iter().find(|(name, _)| *name == key).map(|(_, value)| *value);
        let settings =
            TlsSettings::read(|key| default(key).or(self.get(key)).map(|value| (key.into(), value)));
        let settings = settings.map_err(|errors| {
            refused(errors.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))
        })?;
        ClientTls::open(&settings).map(Some).map_err(|error| refused(error.to_string()))
    }

    /// The value of a key.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.pairs.iter().rev().find(|(name, _)| name == key).map(|(_, value)| value.as_str())
    }

    fn set<T>(
        &self,
        key: &str,
        target: &mut T,
        read: impl FnOnce(&str) -> Option<T>,
        expected: &str,
    ) -> Result<(), SettingsError> {
        if let Some(text) = self.get(key) {
            *target = read(text).ok_or_else(|| wrong(key, text, expected))?;
        }
        Ok(())
    }

    fn number<T: std::str::FromStr>(&self, key: &str, target: &mut T) -> Result<(), SettingsError> {
        self.set(
            key,
            target,
            |text| text.parse().ok(),
            "expected an integer within the range of this setting",
        )
    }

    fn boolean(&self, key: &str, target: &mut bool) -> Result<(), SettingsError> {
        self.set(key, target, parse_boolean, "expected true or false")
    }

    fn text(&self, key: &str, target: &mut Str) -> Result<(), SettingsError> {
        self.set(key, target, |text| Some(text.into()), "")
    }

    /// Settings of every client.
    ///
    /// # Errors
    /// A value that cannot be.
    pub fn cluster(&self, config: &mut ClusterConfig) -> Result<(), SettingsError> {
        self.text("client.id", &mut config.client_id)?;
        self.number("request.timeout.ms", &mut config.request_timeout_ms)?;
        self.number("retry.backoff.ms", &mut config.retry_backoff_ms)?;
        self.number("retry.backoff.max.ms", &mut config.retry_backoff_max_ms)?;
        self.number("reconnect.backoff.ms", &mut config.reconnect_backoff_ms)?;
        self.number("reconnect.backoff.max.ms", &mut config.reconnect_backoff_max_ms)?;
        self.number("socket.connection.setup.timeout.ms", &mut config.connection_setup_timeout_ms)?;
        self.number("socket.connection.setup.timeout.max.ms", &mut config.connection_setup_timeout_max_ms)?;
        self.number("metadata.max.age.ms", &mut config.metadata_max_age_ms)?;
        if let Some(credentials) = self.credentials()? {
            config.credentials = Some(credentials);
        }
        self.boolean("allow.auto.create.topics", &mut config.allow_auto_create_topics)
    }

    /// How long a command may take altogether: `default.api.timeout.ms`.
    ///
    /// # Errors
    /// It is no number.
    pub fn timeout_ms(&self) -> Result<Option<u32>, SettingsError> {
        let mut timeout_ms = 0;
        self.number("default.api.timeout.ms", &mut timeout_ms)?;
        Ok((timeout_ms > 0).then_some(timeout_ms))
    }

    /// Settings of consumers, `group.id` included; those of every client are left alone.
    ///
    /// # Errors
    /// A value that cannot be.
    pub fn consumer(&self, config: &mut ConsumerConfig) -> Result<(), SettingsError> {
        if let Some(group) = self.get("group.id").filter(|group| !group.is_empty()) {
            config.group.get_or_insert_with(|| GroupConfig::new(group.into())).group_id = group.into();
        }
        if let Some(group) = &mut config.group {
            self.set("group.instance.id", &mut group.instance_id, |text| Some(Some(text.into())), "")?;
            self.number("session.timeout.ms", &mut group.session_timeout_ms)?;
            self.number("heartbeat.interval.ms", &mut group.heartbeat_interval_ms)?;
            self.number("max.poll.interval.ms", &mut group.max_poll_interval_ms)?;
            let known = "expected range, roundrobin, sticky, cooperative-sticky, or the name of Kafka's \
                     class for one of them";
            self.set("partition.assignment.strategy", &mut group.assignors, assignors, known)?;
        }
        self.set(
            "auto.offset.reset",
            &mut config.auto_offset_reset,
            offset_reset,
            "expected earliest, latest or none",
        )?;
        let levels = "expected read_committed or read_uncommitted";
        self.set("isolation.level", &mut config.isolation, isolation, levels)?;
        self.text("client.rack", &mut config.client_rack)?;
        self.boolean("enable.auto.commit", &mut config.enable_auto_commit)?;
        self.number("auto.commit.interval.ms", &mut config.auto_commit_interval_ms)?;
        self.number("fetch.min.bytes", &mut config.fetch_min_bytes)?;
        self.number("fetch.max.bytes", &mut config.fetch_max_bytes)?;
        self.number("fetch.max.wait.ms", &mut config.fetch_max_wait_ms)?;
        self.number("max.partition.fetch.bytes", &mut config.max_partition_fetch_bytes)
    }

    /// `group.protocol` and `group.remote.assignor`.
    ///
    /// # Errors
    /// A value is invalid.
    pub fn consumer_options(&self) -> Result<ConsumerOptions, SettingsError> {
        let mut options = ConsumerOptions::default();
        let protocol = |text: &str| match text.to_lowercase().as_str() {
            "classic" => Some(GroupProtocol::Classic),
            "consumer" => Some(GroupProtocol::Consumer),
            _ => None,
        };
        self.set("group.protocol", &mut options.group_protocol, protocol, "expected classic or consumer")?;
        options.remote_assignor =
            self.get("group.remote.assignor").filter(|name| !name.is_empty()).map(Into::into);
        Ok(options)
    }

    /// `max.poll.records` and `default.api.timeout.ms`.
    ///
    /// # Errors
    /// A value is invalid.
    pub fn poll_options(&self) -> Result<PollOptions, SettingsError> {
        let mut options = PollOptions::default();
        let positive = |text: &str| text.parse().ok().filter(|count| *count > 0);
        self.set(
            "max.poll.records",
            &mut options.max_records,
            positive,
            "expected an integer of at least 1",
        )?;
        options.api_timeout_ms = self.timeout_ms()?.unwrap_or(options.api_timeout_ms);
        Ok(options)
    }

    /// Settings of producers; those of every client are left alone.
    ///
    /// # Errors
    /// A value that cannot be, or that contradicts another one.
    pub fn producer(&self, config: &mut ProducerConfig) -> Result<(), SettingsError> {
        self.set("acks", &mut config.acks, acks, "expected 0, 1, all or -1")?;
        // Without acks=all there is none, unless somebody insists.
        config.enable_idempotence &= config.acks == Acks::All;
        self.boolean("enable.idempotence", &mut config.enable_idempotence)?;
        self.number("batch.size", &mut config.batch_size)?;
        self.number("linger.ms", &mut config.linger_ms)?;
        let codecs = "expected none, gzip, snappy, lz4 or zstd";
        self.set("compression.type", &mut config.compression, Codec::from_name, codecs)?;
        self.number("max.request.size", &mut config.max_request_size)?;
        self.number("buffer.memory", &mut config.buffer_memory)?;
        self.number("max.block.ms", &mut config.max_block_ms)?;
        self.number("max.in.flight.requests.per.connection", &mut config.max_in_flight)?;
        self.number("retries", &mut config.retries)?;
        self.set("transactional.id", &mut config.transactional_id, |text| Some(Some(text.into())), "")?;
        self.number("transaction.timeout.ms", &mut config.transaction_timeout_ms)?;
        self.number("delivery.timeout.ms", &mut config.delivery_timeout_ms)?;
        if self.get("delivery.timeout.ms").is_none() {
            let least = config.linger_ms.saturating_add(config.cluster.request_timeout_ms);
            config.delivery_timeout_ms = config.delivery_timeout_ms.max(least);
        }
        config.check().map_err(|why| SettingsError::invalid("invalid producer configuration", why))
    }
}

fn wrong(key: &str, value: &str, why: &str) -> SettingsError {
    SettingsError::invalid(format!("{key} cannot be `{value}`"), why)
}

fn acks(text: &str) -> Option<Acks> {
    match text {
        "0" => Some(Acks::None),
        "1" => Some(Acks::Leader),
        "all" | "-1" => Some(Acks::All),
        _ => None,
    }
}

fn offset_reset(text: &str) -> Option<OffsetReset> {
    match text.to_lowercase().as_str() {
        "earliest" => Some(OffsetReset::Earliest),
        "latest" => Some(OffsetReset::Latest),
        "none" => Some(OffsetReset::None),
        _ => None,
    }
}

/// Parses a value of `isolation.level`. Source: Kafka's `IsolationLevel`.
pub fn isolation(text: &str) -> Option<Isolation> {
    match text.to_lowercase().as_str() {
        "read_committed" => Some(Isolation::ReadCommitted),
        "read_uncommitted" => Some(Isolation::ReadUncommitted),
        _ => None,
    }
}

/// By the name on the wire, or by the class that has it.
fn assignors(text: &str) -> Option<Vec<Assignor>> {
    let assignor = |name: &str| {
        let class = name.trim().strip_prefix("org.apache.kafka.clients.consumer.").unwrap_or(name.trim());
        match class {
            "RangeAssignor" => Some(Assignor::Range),
            "RoundRobinAssignor" => Some(Assignor::RoundRobin),
            "StickyAssignor" => Some(Assignor::Sticky),
            "CooperativeStickyAssignor" => Some(Assignor::CooperativeSticky),
            name => Assignor::from_name(name),
        }
    };
    text.split(',').map(assignor).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(pairs: &[(&str, &str)]) -> ClientProperties {
        let pairs = pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        ClientProperties::read(None, &pairs.collect::<Vec<_>>()).expect("settings")
    }

    /// Goal: what a file says reaches the clients, whichever key it is. Source: Kafka's `ConsumerConfig`, `ProducerConfig`.
    #[test]
    fn settings_reach_the_clients() {
        let strategy = "org.apache.kafka.clients.consumer.StickyAssignor,range";
        let properties = of(&[
            ("group.id", "g"),
            ("partition.assignment.strategy", strategy),
            ("auto.offset.reset", "EARLIEST"),
            ("enable.auto.commit", "False"),
            ("client.id", "me"),
            ("request.timeout.ms", "1000"),
            ("acks", "1"),
            ("linger.ms", "1"),
            ("linger.ms", "7"),
        ]);
        let mut consumer = ConsumerConfig::default();
        properties.consumer(&mut consumer).expect("settings of consumers");
        let group = consumer.group.expect("a group");
        assert_eq!((&*group.group_id, group.assignors), ("g", vec![Assignor::Sticky, Assignor::Range]));
        assert_eq!((consumer.auto_offset_reset, consumer.enable_auto_commit), (OffsetReset::Earliest, false));
        let mut producer = ProducerConfig::default();
        properties.cluster(&mut producer.cluster).expect("settings of clients");
        properties.producer(&mut producer).expect("settings of producers");
        assert_eq!((&*producer.cluster.client_id, producer.cluster.request_timeout_ms), ("me", 1_000));
        assert_eq!(
            (producer.acks, producer.enable_idempotence, producer.linger_ms),
            (Acks::Leader, false, 7)
        );
    }

    /// Goal: whoever a file names logs in, in the words of Java's clients and of librdkafka's. Source: Kafka's `SaslConfigs`.
    #[test]
    fn a_file_names_who_logs_in() {
        let of = |pairs: &[(&str, &str)]| {
            let mut config = ClusterConfig::default();
            let with =
                [&[("security.protocol", "sasl_plaintext"), ("sasl.mechanism", "plain")], pairs].concat();
            of(&with).cluster(&mut config).map(|()| config.credentials.expect("somebody"))
        };
        let text = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"hush\";";
        let java = of(&[("sasl.jaas.config", text)]).expect("a user");
        assert_eq!((java.mechanism, &*java.username), (Mechanism::Plain, "a"));
        assert_eq!(of(&[("sasl.username", "a"), ("sasl.password", "hush")]).expect("a user"), java);
        for pairs in [&[][..], &[("sasl.jaas.config", "X required password=\"hush\"")]] {
            assert!(!of(pairs).expect_err("nobody").to_string().contains("hush"));
        }
    }

    /// Goal: without a word about it a client has tickets, as Java's; a program without Kerberos says what to do.
    #[test]
    fn tickets_are_those_of_the_system() {
        let properties = of(&[("security.protocol", "sasl_plaintext")]);
        match properties.tickets() {
            Ok(tickets) => assert!(tickets::IS_BUILT && tickets.is_some()),
            Err(failure) => assert!(!tickets::IS_BUILT && failure.to_string().contains("--features gssapi")),
        }
        assert_eq!(of(&[]).tickets().expect("nobody logs in"), None);
    }

    /// Goal: a value that cannot be is refused with its key, and so are settings that contradict each other.
    #[test]
    fn impossible_values_are_refused() {
        let refused = |key, value| {
            let (mut consumer, mut producer) = (ConsumerConfig::default(), ProducerConfig::default());
            let properties = of(&[(key, value)]);
            let refused =
                properties.consumer(&mut consumer).and_then(|()| properties.producer(&mut producer));
            refused.expect_err(key).to_string()
        };
        for (key, value) in
            [("auto.offset.reset", "first"), ("acks", "2"), ("linger.ms", "-1"), ("isolation.level", "x")]
        {
            assert!(refused(key, value).starts_with(key), "{key}");
        }
        let contradiction =
            [("enable.idempotence".to_owned(), "true".to_owned()), ("acks".into(), "1".into())];
        let properties = ClientProperties::read(None, &contradiction).expect("settings");
        assert!(properties.producer(&mut ProducerConfig::default()).is_err());
        for protocol in ["TLS", "SASL"] {
            let unspoken = [("security.protocol".to_owned(), protocol.to_owned())];
            assert!(ClientProperties::read(None, &unspoken).is_err(), "{protocol}");
        }
        let without_store = of(&[("security.protocol", "ssl"), ("ssl.truststore.location", "/no/such/file")]);
        let told = without_store.tls().expect_err("there is no such file").to_string();
        assert!(told.contains("ssl.truststore.location: /no/such/file cannot be read"), "{told}");
    }
}
