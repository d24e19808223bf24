//! Turns properties into the settings of the host, the clients and the threads.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use klamm_common::config::security_keys::is_security_key;
use klamm_host::{Cluster, Listener};
use klamm_net_client::config::{ClientProperties, SettingsError};
use klamm_net_client::connector::parse_address;
use klamm_net_client::klamm_client::ClusterConfig;
use klamm_streams_core::ErrorHandler;
use klamm_streams_runtime::{Endpoint, Guarantee, RegistrySettings, ThreadConfig};

use crate::config::StreamsConfig;

type Result<T = ()> = std::result::Result<T, SettingsError>;
type Pairs = Vec<(String, String)>;

const HTTP: &str = "klamm.http.";
const CLIENT_PREFIXES: [&str; 6] =
    ["consumer.", "main.consumer.", "producer.", "restore.consumer.", "global.consumer.", "admin."];
/// Keys that have no effect here, and why.
const IGNORED: [(&str, &str); 12] = [
    ("acks", "records are always written with acks=all"),
    ("default.key.serde", "serdes are chosen in the topology"),
    ("default.value.serde", "serdes are chosen in the topology"),
    ("enable.auto.commit", "the application commits its offsets"),
    ("enable.idempotence", "the producer is always idempotent"),
    ("group.id", "application.id is the group id"),
    ("heartbeat.interval.ms", "set the group's streams.heartbeat.interval.ms on the broker"),
    ("max.poll.records", "the number adapts to the speed of processing"),
    ("num.standby.replicas", "set the group's streams.num.standby.replicas on the broker"),
    ("retries", "delivery.timeout.ms limits the retries"),
    ("session.timeout.ms", "set the group's streams.session.timeout.ms on the broker"),
    ("transactional.id", "each thread has its own"),
];
/// Keys that would change the results, and what to do instead.
const REFUSED: [(&str, &str); 6] = [
    ("default.timestamp.extractor", "use Consumed::with_timestamp_extractor"),
    (
        "group.instance.id",
        "streams groups have no static members; a restart with the same state.dir keeps its tasks",
    ),
    ("interceptor.classes", "Java classes cannot be loaded"),
    ("partitioner.class", "use Produced::with_partitioner"),
    ("production.exception.handler", "use StreamsConfig::serialization_handler"),
    ("default.production.exception.handler", "use StreamsConfig::serialization_handler"),
];

pub(crate) struct Settings {
    pub(crate) thread: ThreadConfig,
    pub(crate) host: klamm_host::Settings,
    pub(crate) cluster: Cluster,
    /// The application's own directory.
    pub(crate) directory: PathBuf,
    pub(crate) block_cache_bytes: u64,
}

impl Settings {
    /// `warn` gets a sentence for each key without effect.
    pub(crate) fn new(config: StreamsConfig, warn: &mut dyn FnMut(&str)) -> Result<Self> {
        let mut values = Values(config.pairs.into_iter().collect());
        values.check_unsupported(warn)?;
        let mut thread = ThreadConfig::new(values.required("application.id")?);
        thread.task = config.task;
        values.read_processing(&mut thread)?;
        values.read_handlers(&mut thread)?;
        values.read_topics(&mut thread)?;
        let threads =
            values.parse::<NonZero<u16>>("num.stream.threads")?.map_or(1, |count| count.get().into());
        let memory_bytes = values.read_memory(&mut thread, threads)?;
        let base = values
            .take("state.dir")
            .map_or_else(|| std::env::temp_dir().join("klamm-streams"), PathBuf::from);
        let mut host = values.read_http(&mut thread, warn)?;
        host.tasks = threads;
        host.shutdown_timeout =
            Duration::from_millis(thread.close_timeout_ms.into()) * 2 + Duration::from_secs(5);
        let cluster = values.read_clients(&mut thread, warn)?;
        thread.check().map_err(|why| SettingsError::invalid("invalid configuration", why))?;
        let directory = base.join(&*thread.application_id);
        Ok(Self {
            thread,
            host,
            cluster,
            directory,
            block_cache_bytes: (memory_bytes as u64 / 4).max(1 << 20),
        })
    }
}

/// The properties that have not been read yet.
struct Values(BTreeMap<String, String>);

impl Values {
    fn check_unsupported(&mut self, warn: &mut dyn FnMut(&str)) -> Result {
        for key in self.0.keys().cloned().collect::<Vec<_>>() {
            let unprefixed = CLIENT_PREFIXES.iter().find_map(|prefix| key.strip_prefix(prefix));
            let find = |table: &[(&str, &'static str)]| {
                table.iter().find(|(name, _)| *name == unprefixed.unwrap_or(&key)).map(|(_, advice)| *advice)
            };
            if let Some(advice) = find(&REFUSED) {
                return Err(refuse(&key, advice));
            }
            if unprefixed.is_some_and(|name| is_security_key(name) || name == "bootstrap.servers") {
                return Err(refuse(&key, "all clients connect in the same way, so set it without a prefix"));
            }
            if let Some(reason) = find(&IGNORED) {
                warn(&format!("{key} has no effect: {reason}"));
                self.0.remove(&key);
            }
        }
        match self.take("group.protocol") {
            Some(protocol) if !protocol.eq_ignore_ascii_case("streams") => {
                Err(refuse("group.protocol", "only the protocol `streams` (KIP-1071) is supported"))
            }
            _ => Ok(()),
        }
    }

    fn read_processing(&mut self, thread: &mut ThreadConfig) -> Result {
        thread.guarantee = match self.take("processing.guarantee").as_deref() {
            None | Some("at_least_once") => Guarantee::AtLeastOnce,
            Some("exactly_once_v2") => Guarantee::ExactlyOnce,
            Some(_) => {
                return Err(refuse("processing.guarantee", "expected at_least_once or exactly_once_v2"));
            }
        };
        thread.commit_interval_ms = self.parse("commit.interval.ms")?;
        self.read("max.task.idle.ms", &mut thread.max_task_idle_ms)?;
        self.read("max.poll.interval.ms", &mut thread.rebalance_timeout_ms)?;
        thread.revocation_timeout_ms = thread.rebalance_timeout_ms / 5 * 4;
        self.read("task.timeout.ms", &mut thread.task_timeout_ms)?;
        self.read("state.cleanup.delay.ms", &mut thread.cleanup_delay_ms)?;
        self.read("klamm.checkpoint.interval.ms", &mut thread.checkpoint_interval_ms)?;
        self.read("klamm.close.timeout.ms", &mut thread.close_timeout_ms)
    }

    fn read_handlers(&mut self, thread: &mut ThreadConfig) -> Result {
        for key in [
            "default.deserialization.exception.handler",
            "deserialization.exception.handler",
            "processing.exception.handler",
        ] {
            let handler = match self.take(key) {
                None => continue,
                Some(class) if class.contains("LogAndContinue") => ErrorHandler::log_and_continue(),
                Some(class) if class.contains("LogAndFail") => ErrorHandler::fail(),
                Some(_) => {
                    return Err(refuse(
                        key,
                        "expected LogAndContinue or LogAndFail; set other handlers in code",
                    ));
                }
            };
            match key.starts_with("processing") {
                true => thread.task.processing_handler = handler,
                false => thread.task.deserialization_handler = handler,
            }
        }
        thread.task.dead_letter_topic = self.take("errors.dead.letter.queue.topic.name").map(Into::into);
        Ok(())
    }

    fn read_topics(&mut self, thread: &mut ThreadConfig) -> Result {
        let configs = self.take_prefixed("topic.").into_iter();
        thread.topic_configs = configs.map(|(key, value)| (key.into(), value.into())).collect();
        self.read("replication.factor", &mut thread.replication_factor)?;
        self.read("repartition.purge.interval.ms", &mut thread.purge_interval_ms)?;
        self.read("klamm.topic.timeout.ms", &mut thread.topic_timeout_ms)?;
        self.read("klamm.allow.orphaned.state", &mut thread.allow_orphaned_state)
    }

    /// Divides the instance's memory among its threads, and returns the part for state.
    fn read_memory(&mut self, thread: &mut ThreadConfig, threads: usize) -> Result<usize> {
        let budget = &mut thread.task.budget;
        self.read("cache.max.bytes.buffering", &mut budget.cache_bytes)?;
        self.read("statestore.cache.max.bytes", &mut budget.cache_bytes)?;
        self.read("klamm.state.memory.bytes", &mut budget.memory_bytes)?;
        let total = budget.memory_bytes;
        (budget.cache_bytes, budget.memory_bytes) =
            (budget.cache_bytes.div_ceil(threads), total.div_ceil(threads));
        Ok(total)
    }

    fn read_http(
        &mut self,
        thread: &mut ThreadConfig,
        warn: &mut dyn FnMut(&str),
    ) -> Result<klamm_host::Settings> {
        if let Some(server) = self.take("application.server") {
            let Ok(Listener { host, port, .. }) = format!("http://{server}").parse() else {
                return Err(refuse("application.server", "expected HOST:PORT"));
            };
            thread.endpoint = Some(Endpoint { host: host.into(), port });
        }
        let registry: Pairs = self.0.extract_if(.., |key, _| RegistrySettings::is_key(key)).collect();
        thread.registry = RegistrySettings::from_properties(borrowed(&registry))
            .map_err(|why| SettingsError::invalid("cannot use the schema registry", why))?;
        let pairs = self.take_prefixed(HTTP);
        let (host, ignored) = klamm_host::Settings::from_properties(borrowed(&pairs), None)?;
        ignored.iter().for_each(|key| warn(&format!("{HTTP}{key} is not a setting and has no effect")));
        Ok(host)
    }

    /// Reads all that is left. As in Kafka Streams, a key with a prefix overrides the one without.
    fn read_clients(mut self, thread: &mut ThreadConfig, warn: &mut dyn FnMut(&str)) -> Result<Cluster> {
        let bootstrap = self.required("bootstrap.servers")?;
        self.0.entry("client.id".into()).or_insert_with(|| thread.application_id.to_string());
        let consumer = [self.take_prefixed("consumer."), self.take_prefixed("main.consumer.")].concat();
        let producer = self.take_prefixed("producer.");
        let common: Pairs = self.0.into_iter().collect();
        let mut say = |warning: &str| {
            warn(&warning.trim_start_matches("warning: ").replace("a client setting", "a setting"))
        };
        let properties = ClientProperties::read_with(None, &common, &mut say)?;
        let mut with = |own: &Pairs| {
            let mut connection = ClusterConfig::default();
            ClientProperties::read_with(None, own, &mut say)?.cluster(&mut connection)?;
            if connection != ClusterConfig::default() {
                say("client.id and the settings of connections have no effect with the prefix of a client");
            }
            ClientProperties::given([&common[..], own].concat())
        };
        with(&consumer)?.consumer(&mut thread.consumer)?;
        with(&producer)?.producer(&mut thread.producer)?;
        let protocol = properties.security_protocol()?;
        let addresses = bootstrap.split(',').map(|address| parse_address(address.trim(), protocol));
        Cluster::with_properties(addresses.collect::<Result<_>>()?, &properties)
    }

    fn take(&mut self, key: &str) -> Option<String> {
        self.0.remove(key).filter(|value| !value.is_empty())
    }

    fn take_prefixed(&mut self, prefix: &str) -> Pairs {
        let taken = self.0.extract_if(.., |key, _| key.starts_with(prefix));
        taken.map(|(key, value)| (key[prefix.len()..].to_owned(), value)).collect()
    }

    fn required(&mut self, key: &str) -> Result<String> {
        self.take(key)
            .ok_or_else(|| SettingsError::invalid("invalid configuration", format!("{key} must be set")))
    }

    fn parse<T: FromStr<Err: std::fmt::Display>>(&mut self, key: &str) -> Result<Option<T>> {
        let parse = |text: String| {
            text.to_lowercase()
                .parse()
                .map_err(|why| SettingsError::invalid(format!("{key} cannot be `{text}`"), why))
        };
        self.take(key).map(parse).transpose()
    }

    fn read<T: FromStr<Err: std::fmt::Display> + Copy>(&mut self, key: &str, target: &mut T) -> Result {
        *target = self.parse(key)?.unwrap_or(*target);
        Ok(())
    }
}

fn borrowed(pairs: &Pairs) -> impl Iterator<Item = (&str, &str)> {
    pairs.iter().map(|(key, value)| (key.as_str(), value.as_str()))
}

fn refuse(key: &str, why: &str) -> SettingsError {
    SettingsError::invalid(format!("cannot apply {key}"), why)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(pairs: &[(&str, &str)]) -> (Result<Settings>, Vec<String>) {
        let config = StreamsConfig::new("app", "127.0.0.1:9092");
        let (config, mut warnings) =
            (pairs.iter().fold(config, |config, it| config.set(it.0, it.1)), Vec::new());
        (Settings::new(config, &mut |warning| warnings.push(warning.to_owned())), warnings)
    }

    #[test]
    fn properties_reach_their_client_and_memory_is_divided_among_threads() {
        let (settings, warnings) = read(&[
            ("producer.linger.ms", "7"),
            ("linger.ms", "9"),
            ("main.consumer.fetch.min.bytes", "5"),
            ("num.stream.threads", "4"),
            ("statestore.cache.max.bytes", "400"),
            ("topic.min.insync.replicas", "2"),
            ("num.standby.replicas", "1"),
            ("comit.interval.ms", "1"),
        ]);
        let Settings { thread, host, directory, .. } = settings.unwrap();
        assert_eq!((thread.producer.linger_ms, thread.consumer.fetch_min_bytes), (7, 5));
        assert_eq!((host.tasks, thread.task.budget.cache_bytes), (4, 100));
        assert_eq!(&*thread.topic_configs["min.insync.replicas"], "2");
        assert!(directory.ends_with("klamm-streams/app"));
        assert!(
            warnings[0].contains("streams.num.standby.replicas") && warnings[1].contains("comit.interval.ms")
        );
    }

    #[test]
    fn a_setting_that_cannot_be_applied_is_refused_by_name() {
        for (key, value) in [
            ("application.id", "../other"),
            ("application.id", ".."),
            ("application.server", "host"),
            ("bootstrap.servers", ""),
            ("commit.interval.ms", "soon"),
            ("consumer.group.instance.id", "a"),
            ("group.protocol", "classic"),
            ("num.stream.threads", "0"),
            ("processing.exception.handler", "com.example.Handler"),
            ("processing.guarantee", "exactly_once"),
            ("producer.security.protocol", "SSL"),
            ("restore.consumer.sasl.jaas.config", "secret"),
        ] {
            let error = read(&[(key, value)]).0.err().expect(key).to_string();
            assert!(error.contains(key) && !error.contains("secret"), "{error}");
        }
    }
}
