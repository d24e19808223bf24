//! From the keys and values of a `server.properties` to typed settings.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::Config;
use super::audit::audit;
use super::broker_keys::broker_key;
use super::delegation;
use super::driver::DriverSettings;
use super::group;
use super::http;
use super::key::ConfigError;
use super::known_keys::{Fate, KnownKey, key_of_listener, known_key, known_otherwise};
use super::listeners::{self, Endpoint, name_of};
use super::quorum::{self, Roles};
use super::sasl;
use super::security;
use super::tls::TlsSettings;
use super::topic_keys::{TOPIC_KEYS, TopicKey, topic_key_of_broker};
use super::value::{Kind, Value};

/// What a configuration file says, to the node and to the driver around it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// For the node.
    pub config: Config,
    /// `listeners`: where to bind, in the order of `config.listeners`.
    pub listeners: Vec<Endpoint>,
    /// Listeners that neither `listeners` nor `advertised.listeners` gives a host. They are advertised as `127.0.0.1` until the
    /// driver puts this machine's name there, with [`advertise_as`](Self::advertise_as).
    pub without_host: Vec<Str>,
    /// `log.dirs` or `log.dir`; empty if neither was given.
    pub log_dirs: Vec<Str>,
    /// For the driver.
    pub driver: DriverSettings,
    /// What listeners that speak TLS do it with, those of controllers elsewhere included.
    pub tls: BTreeMap<Str, TlsSettings>,
    /// Keys of Kafka's that change nothing here, each with the reason.
    pub without_effect: Vec<(Str, &'static str)>,
    /// Keys that Klamm does not know. They change nothing; whoever reads the file decides what to do.
    pub unknown: Vec<Str>,
    /// Keys that were taken, and mean something else than their file says, each with what that is.
    pub warnings: Vec<ConfigError>,
}

/// Where brokers of Kafka 3 found each other.
const ZOOKEEPER: &str = "zookeeper.connect";

impl Settings {
    /// Reads keys and values over `base`, usually `Config::default()`.
    ///
    /// # Errors
    /// All values that are wrong, each with its key and the reason.
    pub fn from_properties<K: AsRef<str>, V: AsRef<str>>(
        base: Config,
        properties: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Self, Vec<ConfigError>> {
        let (settings, errors) = Self::examine(base, properties);
        if errors.is_empty() { Ok(settings) } else { Err(errors) }
    }

    /// As [`from_properties`](Self::from_properties), with what could be made of a file in which something is wrong: to be told,
    /// not to be started with.
    pub fn examine<K: AsRef<str>, V: AsRef<str>>(
        base: Config,
        properties: impl IntoIterator<Item = (K, V)>,
    ) -> (Self, Vec<ConfigError>) {
        let mut given: BTreeMap<Str, Str> = BTreeMap::new();
        for (key, value) in properties {
            given.insert(key.as_ref().trim().into(), value.as_ref().trim().into());
        }
        let mut reader = Reader {
            given,
            config: base,
            without_effect: Vec::new(),
            unknown: Vec::new(),
            without_host: Vec::new(),
            warnings: Vec::new(),
            errors: Vec::new(),
        };
        reader.topic_defaults();
        reader.broker_keys();
        let driver = DriverSettings::read(&reader.given, &mut reader.errors);
        let listeners = reader.listeners();
        let log_dirs = reader.log_dirs();
        if let Some(cordoned) = reader.given.get(super::CORDONED_LOG_DIRS) {
            reader.errors.extend(super::check_cordoned(cordoned, &log_dirs).err());
        }
        reader.contradictions();
        let tls = reader.tls();
        let Reader { given, mut config, without_effect, unknown, without_host, warnings, mut errors, .. } =
            reader;
        config.flush_policy = config.topic.flush_policy;
        config.given = given.clone().into_iter().filter_map(told).collect();
        let mut settings = Self {
            config,
            listeners,
            without_host,
            log_dirs,
            driver,
            tls,
            without_effect,
            unknown,
            warnings,
        };
        audit(&given, &mut settings, &mut errors);
        (settings, errors)
    }

    /// Gives a host to the listeners that have none of their own: the name by which other machines find this one.
    pub fn advertise_as(&mut self, host: &str) {
        for listener in &mut self.config.listeners {
            if self.without_host.contains(&listener.name) {
                listener.advertised_host = host.into();
            }
        }
    }
}

/// What clients that describe this broker are told of a given key: no secret, and nothing that is not known.
fn told((key, value): (Str, Str)) -> Option<(Str, Str)> {
    let is_known = broker_key(&key).is_some() || topic_key_of_broker(&key).is_some();
    match known_key(&key).or_else(|| key_of_listener(&key)) {
        Some(known) if known.kind == Kind::Password => Some((key, "".into())),
        Some(_) => Some((key, value)),
        None => is_known.then_some((key, value)),
    }
}

struct Reader {
    given: BTreeMap<Str, Str>,
    config: Config,
    without_effect: Vec<(Str, &'static str)>,
    unknown: Vec<Str>,
    without_host: Vec<Str>,
    warnings: Vec<ConfigError>,
    errors: Vec<ConfigError>,
}

impl Reader {
    fn topic_defaults(&mut self) {
        for row in TOPIC_KEYS {
            if let Err(error) = self.topic_default(row) {
                self.errors.push(error);
            }
        }
    }

    /// Of several names for one default the most specific one counts; all that were given are checked.
    fn topic_default(&mut self, row: &TopicKey) -> Result<(), ConfigError> {
        for broker in row.broker.iter().rev() {
            let Some(text) = self.given.get(broker.name) else { continue };
            // Kafka: any negative log.retention.* means for ever, in whatever unit.
            let is_retention = row.key.name == "retention.ms";
            let is_negative = is_retention && text.parse::<i64>().is_ok_and(|number| number < 0);
            let text = if is_negative { "-1" } else { text };
            let value = row.key.parse(text).map_err(|error| ConfigError::value(broker.name, error.reason))?;
            let value = match value {
                Value::Number(0) if is_retention => {
                    let reason = "0 would delete every record immediately; use -1 to keep records forever";
                    return Err(ConfigError::value(broker.name, reason));
                }
                Value::Number(number) if number >= 0 => Value::Number(number.saturating_mul(broker.unit)),
                other => other,
            };
            (row.key.access.set)(&mut self.config.topic, &value);
            if let Some(reason) = row.without_effect {
                self.without_effect.push((broker.name.into(), reason));
            }
        }
        Ok(())
    }

    fn broker_keys(&mut self) {
        let given = core::mem::take(&mut self.given);
        for (name, text) in &given {
            if let Some(key) = broker_key(name) {
                match key.parse(text) {
                    Ok(value) => (key.access.set)(&mut self.config, &value),
                    Err(error) => self.errors.push(error),
                }
            } else if !security::reads(name) && !http::reads(name) && topic_key_of_broker(name).is_none() {
                self.other_key(name, text);
            }
        }
        self.given = given;
        self.errors.extend(security::access(&self.given, &mut self.config));
        self.zookeeper();
        self.node_id();
        self.cluster();
    }

    /// A key without a field.
    fn other_key(&mut self, name: &Str, text: &str) {
        // Whoever writes `Authorizer.Class.Name` means it, although Kafka does not listen.
        let is_meant = |known: &&KnownKey| known.name == &**name || matches!(known.fate, Fate::Refused(_));
        let lower = name.to_ascii_lowercase();
        if key_of_listener(&lower).is_some_and(|known| matches!(known.fate, Fate::OfListener(_))) {
            return; // by another module, for its listener
        }
        if let Some(known) = known_key(&lower).or_else(|| key_of_listener(&lower)).filter(is_meant) {
            match (known.fate, known.check(text)) {
                (Fate::Read(_) | Fate::OfListener(_), _) => {} // by another module, which says what is wrong
                (_, Err(error)) => self.errors.push(ConfigError { key: name.clone(), ..error }),
                (Fate::Ignored(reason) | Fate::Refused(reason), Ok(())) => {
                    self.without_effect.push((name.clone(), reason));
                }
            }
        } else if klamm_common::schema_validation::client_key(name).is_some() {
            // The schema validator reads it.
        } else if sasl::reads(name) {
            // Which is known once the listeners are.
        } else if let Some(reason) = known_otherwise(name) {
            self.without_effect.push((name.clone(), reason));
        } else if !name.starts_with("config.providers.") {
            // Whoever has read the file has used those.
            self.unknown.push(name.clone());
        }
    }

    /// A file of Kafka 3 for ZooKeeper says nothing about controllers: each node would become a cluster of its own.
    fn zookeeper(&mut self) {
        if self.given.contains_key(ZOOKEEPER) && !self.given.contains_key("process.roles") {
            let id = self.given.get("broker.id").or_else(|| self.given.get("node.id"));
            let id = id.map_or("1", |id| id);
            let reason = format!(
                "ZooKeeper is not supported, as in Kafka 4. Set instead: \
                 process.roles=broker,controller, node.id={id}, \
                 controller.listener.names=CONTROLLER, an additional listener CONTROLLER://:9093, \
                 and on all nodes the same controller.quorum.voters with each node's id and \
                 host: {id}@HOST:9093,..."
            );
            self.errors.push(ConfigError::value(ZOOKEEPER, reason));
        }
    }

    /// `broker.id` is the old name of `node.id`.
    fn node_id(&mut self) {
        let Some(old) = self.given.get("broker.id") else { return };
        let key = broker_key("node.id").expect("the table has node.id");
        match key.parse(old) {
            Err(error) => self.errors.push(ConfigError::value("broker.id", error.reason)),
            Ok(Value::Number(id)) if self.given.contains_key("node.id") => {
                if id != i64::from(self.config.node_id) {
                    self.errors.push(ConfigError::value("broker.id", "differs from node.id"));
                }
            }
            Ok(value) => (key.access.set)(&mut self.config, &value),
        }
    }

    /// What this node is and where the others are.
    fn cluster(&mut self) {
        let Self { given, config, errors, .. } = self;
        let mut read = |key: &str, set: &mut dyn FnMut(&mut Config, &str) -> Result<(), ConfigError>| {
            if let Some(Err(error)) = given.get(key).map(|text| set(config, text)) {
                errors.push(error);
            }
        };
        read("process.roles", &mut |config, text| Roles::parse(text).map(|roles| config.roles = roles));
        read("controller.quorum.voters", &mut |config, text| {
            quorum::parse_voters(text).map(|voters| config.quorum_voters = voters)
        });
        read("controller.quorum.bootstrap.servers", &mut |config, text| {
            quorum::parse_bootstrap_servers(text).map(|servers| config.quorum_bootstrap_servers = servers)
        });
        read("controller.listener.names", &mut |config, text| {
            let names = text.split(',').map(name_of).filter(|name| !name.is_empty());
            config.controller_listeners = names.collect();
            Ok(())
        });
        read("inter.broker.listener.name", &mut |config, text| {
            config.inter_broker_listener = Some(name_of(text)).filter(|name| !name.is_empty());
            Ok(())
        });
    }

    fn listeners(&mut self) -> Vec<Endpoint> {
        let read = |key: &str| self.given.get(key).map(|text| listeners::parse(key, text)).transpose();
        let default = || vec![Endpoint { name: "PLAINTEXT".into(), host: "".into(), port: 9092 }];
        match (read("listeners"), read("advertised.listeners")) {
            // Nothing said: what the caller set stays.
            (Ok(None), Ok(None)) => {
                let of = |listener: &super::Listener| Endpoint {
                    name: listener.name.clone(),
                    host: listener.advertised_host.clone(),
                    port: listener.advertised_port,
                };
                self.config.listeners.iter().map(of).collect()
            }
            (Ok(bound), Ok(advertised)) => {
                let bound = bound.unwrap_or_else(default);
                match listeners::advertise(&self.config, &bound, advertised.as_deref()) {
                    Ok(told) => {
                        (self.config.listeners, self.without_host) = (told.listeners, told.without_host)
                    }
                    Err(error) => self.errors.push(error),
                }
                bound
            }
            (bound, advertised) => {
                self.errors.extend(bound.err().into_iter().chain(advertised.err()));
                Vec::new()
            }
        }
    }

    /// `log.dir` is the old name of `log.dirs`, which counts if both are given. `metadata.log.dir` comes first, whether it is
    /// one of them or not.
    fn log_dirs(&mut self) -> Vec<Str> {
        let given = ["log.dirs", "log.dir"].into_iter().find_map(|key| Some((key, self.given.get(key)?)));
        let Some((name, text)) = given else { return Vec::new() };
        let key = broker_key("log.dirs").expect("the table has log.dirs");
        match key.parse(text) {
            Ok(Value::List(mut dirs)) if !dirs.is_empty() && dirs.iter().all(|dir| !dir.is_empty()) => {
                if let Some(first) = self.given.get("metadata.log.dir").filter(|dir| !dir.is_empty()) {
                    let count = dirs.len();
                    dirs.retain(|dir| dir != first);
                    self.config.metadata_dir_apart = dirs.len() == count;
                    dirs.insert(0, first.clone());
                }
                (key.access.set)(&mut self.config, &Value::List(dirs.clone()));
                dirs
            }
            _ => {
                self.errors.push(ConfigError::value(name, "must name at least one directory"));
                Vec::new()
            }
        }
    }

    fn contradictions(&mut self) {
        if self.errors.is_empty() {
            self.errors.extend(quorum::contradictions(&self.config));
        }
        self.errors.extend(security::listeners(&self.given, &mut self.config));
        self.errors.extend(sasl::read(&self.given, &mut self.config));
        let (errors, warnings) = delegation::read(&self.given, &mut self.config);
        self.errors.extend(errors);
        self.warnings.extend(warnings);
        self.times();
        self.errors.extend(group::contradictions(&self.config, &self.given));
        if self.config.group_consumer_assignors.is_empty() {
            self.errors
                .push(ConfigError::value("group.consumer.assignors", "must name at least one assignor"));
        }
        let (min, max) = (self.config.group_min_session_timeout_ms, self.config.group_max_session_timeout_ms);
        if min > max {
            let reason = format!("{max} is below group.min.session.timeout.ms, which is {min}");
            self.errors.push(ConfigError::value("group.max.session.timeout.ms", reason));
        }
        self.segments();
    }

    /// Topics have larger segments than Kafka lets one ask for where it makes topics for itself.
    fn segments(&mut self) {
        const SEGMENT_BYTES_MIN: i32 = 1 << 20;
        let Config {
            offsets_topic_segment_bytes: offsets,
            transaction_topic_segment_bytes: transactions,
            share_topic_segment_bytes: shares,
            ..
        } = &mut self.config;
        for (key, bytes) in [
            ("offsets.topic.segment.bytes", offsets),
            ("transaction.state.log.segment.bytes", transactions),
            ("share.coordinator.state.topic.segment.bytes", shares),
        ] {
            if self.given.contains_key(key) && *bytes < SEGMENT_BYTES_MIN {
                *bytes = SEGMENT_BYTES_MIN;
                let reason = format!("was raised to {SEGMENT_BYTES_MIN}, the minimum segment size");
                self.warnings.push(ConfigError::value(key, reason));
            }
        }
    }
}

impl Reader {
    /// What listeners speak TLS with, once it is known which do.
    fn tls(&mut self) -> BTreeMap<Str, TlsSettings> {
        let (tls, errors) = security::tls(&self.given, &mut self.config);
        self.errors.extend(errors);
        self.errors.extend(http::read(&self.given, &tls, &mut self.config));
        let unused = super::tls_unused::find(&self.given, &self.config);
        self.without_effect.extend(unused.without_effect);
        self.warnings.extend(unused.warnings);
        self.errors.extend(unused.errors);
        tls
    }

    /// Times that would make a cluster that never comes to rest.
    fn times(&mut self) {
        let Config {
            broker_heartbeat_interval_ms: heartbeat,
            broker_session_timeout_ms: session,
            replica_fetch_wait_max_ms: wait,
            replica_lag_time_max_ms: lag,
            ..
        } = self.config;
        if heartbeat >= session {
            let reason =
                format!("{heartbeat} must be less than broker.session.timeout.ms, which is {session}");
            self.errors.push(ConfigError::value("broker.heartbeat.interval.ms", reason));
        } else if heartbeat > session / 2 {
            let reason = format!(
                "is more than half of broker.session.timeout.ms ({session}), so one late \
                 heartbeat fences the broker"
            );
            self.warnings.push(ConfigError::value("broker.heartbeat.interval.ms", reason));
        }
        if i64::from(wait) > lag {
            let reason = format!("{wait} is above replica.lag.time.max.ms, which is {lag}");
            self.errors.push(ConfigError::value("replica.fetch.wait.max.ms", reason));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::FlushPolicy;

    fn read(properties: &[(&str, &str)]) -> Result<Settings, Vec<ConfigError>> {
        Settings::from_properties(Config::default(), properties.iter().copied())
    }

    /// Goal: the directory of the metadata log is the first one, and takes partitions if it is one of `log.dirs`.
    #[test]
    fn the_metadata_directory_comes_first() {
        let with = |dir| {
            let settings = read(&[("log.dirs", "/a,/b"), ("metadata.log.dir", dir)]).expect("legal");
            (settings.log_dirs.join(","), settings.config.log_dirs, settings.config.metadata_dir_apart)
        };
        assert_eq!(with(""), ("/a,/b".into(), 2, false));
        assert_eq!(with("/b"), ("/b,/a".into(), 2, false));
        assert_eq!(with("/c"), ("/c,/a,/b".into(), 3, true));
    }

    /// Goal: a typical file is read whole, and what Klamm does not know is named and changes nothing.
    #[test]
    fn a_properties_file_becomes_settings() {
        let settings = read(&[
            ("node.id", "7"),
            ("process.roles", "broker,controller"),
            ("listeners", "PLAINTEXT://:19092"),
            ("advertised.listeners", "PLAINTEXT://localhost:19092"),
            ("log.dirs", "/a, /b"),
            ("num.partitions", "3"),
            ("num.io.threads", "8"),
            ("socket.send.buffer.bytes", "102400"),
            ("no.such.key", "8"),
            ("klamm.flush.policy", "written"),
        ])
        .expect("legal");
        assert_eq!(settings.config.node_id, 7);
        assert_eq!(settings.config.num_partitions, 3);
        assert_eq!(settings.config.log_dirs, 2);
        assert_eq!(settings.log_dirs, ["/a".into(), "/b".into()]);
        assert_eq!(settings.config.log_dir_names, settings.log_dirs);
        assert!(!settings.config.metadata_dir_apart);
        assert_eq!(&*settings.config.listeners[0].advertised_host, "localhost");
        assert_eq!(settings.config.flush_policy, FlushPolicy::Written);
        assert_eq!(settings.config.topic.flush_policy, FlushPolicy::Written);
        assert_eq!(settings.driver.io_threads, Some(8));
        assert_eq!(settings.unknown, ["no.such.key".into()]);
        assert_eq!(&*settings.without_effect[0].0, "socket.send.buffer.bytes");
        assert!(!settings.config.given.contains_key("no.such.key"));
    }

    /// Goal: nothing given changes nothing.
    #[test]
    fn an_empty_file_is_the_default() {
        assert_eq!(read(&[]).expect("legal").config, Config::default());
    }

    /// Goal: the most specific unit wins, whatever the order in the file. Source: Kafka's
    /// `KafkaConfig.logRetentionTimeMillis`.
    #[test]
    fn milliseconds_beat_minutes_and_minutes_beat_hours() {
        let retention =
            |properties: &[(&str, &str)]| read(properties).expect("legal").config.topic.retention_ms;
        assert_eq!(retention(&[("log.retention.hours", "2")]), 7_200_000);
        assert_eq!(retention(&[("log.retention.hours", "2"), ("log.retention.minutes", "3")]), 180_000);
        assert_eq!(retention(&[("log.retention.ms", "5"), ("log.retention.minutes", "3")]), 5);
        assert_eq!(retention(&[("log.retention.hours", "-1")]), -1);
    }

    /// Goal: every wrong value is reported at once, each with its own key.
    #[test]
    fn errors_name_every_key_that_is_wrong() {
        let errors = read(&[
            ("num.partitions", "0"),
            ("log.segment.bytes", "100"),
            ("log.retention.hours", "many"),
            ("listeners", "nonsense"),
            ("log.dirs", "/a,"),
            ("process.roles", "brok"),
            ("broker.id", "1"),
            ("node.id", "2"),
            ("group.min.session.timeout.ms", "10"),
            ("group.max.session.timeout.ms", "5"),
            ("num.io.threads", "0"),
            ("broker.heartbeat.interval.ms", "9000"),
            ("replica.lag.time.max.ms", "499"),
        ])
        .expect_err("all of them are wrong");
        let mut keys: Vec<&str> = errors.iter().map(|error| &*error.key).collect();
        keys.sort_unstable();
        assert_eq!(
            keys,
            [
                "broker.heartbeat.interval.ms",
                "broker.id",
                "group.max.session.timeout.ms",
                "listeners",
                "log.dirs",
                "log.retention.hours",
                "log.segment.bytes",
                "num.io.threads",
                "num.partitions",
                "process.roles",
                "replica.fetch.wait.max.ms",
            ]
        );
    }

    /// Goal: what Kafka starts with is taken, with a word where it means something else.
    #[test]
    fn odd_values_that_kafka_starts_with_are_taken() {
        let settings = read(&[
            ("broker.heartbeat.interval.ms", "5000"),
            ("log.retention.bytes", "-2"),
            ("log.retention.ms", "-5"),
            ("log.preallocate", "True"),
            ("offsets.topic.segment.bytes", "1000"),
            ("max.connections", "0"),
            ("compression.type", "ZSTD"),
            ("group.consumer.migration.policy", "BIDIRECTIONAL"),
            ("group.consumer.assignors", "org.apache.kafka.coordinator.group.assignor.RangeAssignor"),
            ("log.flush.scheduler.interval.ms", "1000"),
        ])
        .expect("legal");
        let Settings { config, warnings, .. } = &settings;
        assert_eq!((config.topic.retention_bytes, config.topic.retention_ms), (-1, -1));
        assert_eq!(config.offsets_topic_segment_bytes, 1 << 20);
        assert_eq!(settings.driver.connections_max, None);
        assert_eq!(config.group_consumer_assignors, ["range".into()]);
        assert_eq!(config.topic.flush_ms, 1000);
        let warned: Vec<&str> = warnings.iter().map(|warning| &*warning.key).collect();
        assert_eq!(warned, ["broker.heartbeat.interval.ms", "offsets.topic.segment.bytes"]);
        assert_eq!(&*settings.without_effect[0].0, "log.preallocate");
    }

    /// Goal: nobody loses every record by a zero. Source: Kafka's `KafkaConfig.validateValues`.
    #[test]
    fn a_retention_of_nothing_is_refused() {
        for key in ["log.retention.ms", "log.retention.minutes", "log.retention.hours"] {
            assert_eq!(&*read(&[(key, "0")]).expect_err(key)[0].key, key);
        }
    }

    /// Goal: three nodes of a cluster with ZooKeeper do not become three clusters; a left-over line does no harm.
    #[test]
    fn files_for_zookeeper_are_refused_with_what_to_write() {
        let zookeeper = [("broker.id", "7"), (ZOOKEEPER, "localhost:2181")];
        let errors = read(&zookeeper).expect_err("ZooKeeper is not supported");
        assert!(
            errors[0].reason.contains("node.id=7") && errors[0].reason.contains("controller.quorum.voters")
        );
        let settings = read(&[("process.roles", "broker,controller"), (ZOOKEEPER, "")]).expect("legal");
        assert_eq!(&*settings.without_effect[0].0, ZOOKEEPER);
    }

    /// Goal: brokers talk over the listener that Kafka chooses.
    #[test]
    fn brokers_talk_over_plaintext_unless_told_otherwise() {
        let between = |properties: &[(&str, &str)]| {
            read(properties).expect("legal").config.inter_broker_listener_name()
        };
        let listeners = ("listeners", "EXTERNAL://h:1,PLAINTEXT://h:2");
        let map = ("listener.security.protocol.map", "EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT");
        assert_eq!(between(&[listeners, map]), Some("PLAINTEXT".into()));
        assert_eq!(
            between(&[listeners, map, ("inter.broker.listener.name", "external")]),
            Some("EXTERNAL".into())
        );
        assert_eq!(between(&[("listeners", "A://h:1,B://h:2")]), Some("A".into()));
    }
}
