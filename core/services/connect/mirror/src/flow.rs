//! The configuration of a connector or task, for one direction between two clusters.

use std::fmt;

use klamm_client::admin::NewTopic;
use klamm_common::config::security_keys::is_security_key;
use klamm_connect_api::client::{is_connection_key, with_prefix};
use klamm_connect_api::{Config, ConfigDef, ConfigError, Settings};
use klamm_java::RegexError;
use klamm_service::ClusterProperties;
use klamm_wire::Str;

use crate::definitions::IDENTITY_POLICY;
use crate::flaw::Flaw;
use crate::patterns::{Patterns, Selection};
use crate::policy::Policy;

/// The interval that 0 seconds stands for.
const INTERVAL_MS_MIN: i64 = 100;

/// One of the two clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Source,
    Target,
}

impl Side {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Source => "source",
            Self::Target => "target",
        }
    }
}

/// The kinds of clients, as the prefixes of their properties name them.
pub(crate) const CLIENTS: [&str; 3] = [ADMIN, CONSUMER, PRODUCER];
pub(crate) const ADMIN: &str = "admin";
pub(crate) const CONSUMER: &str = "consumer";
pub(crate) const PRODUCER: &str = "producer";

/// A valid configuration.
#[derive(Clone)]
pub(crate) struct Flow {
    pub(crate) config: Config,
    pub(crate) settings: Settings,
    pub(crate) policy: Policy,
    pub(crate) flaw: Option<Flaw>,
}

/// Without the configuration, which has secrets.
impl fmt::Debug for Flow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Flow").field("policy", &self.policy).finish_non_exhaustive()
    }
}

impl Flow {
    pub(crate) fn new(
        definition: &ConfigDef,
        config: &Config,
        flaw: Option<Flaw>,
    ) -> Result<Self, ConfigError> {
        let settings = definition.parse(config)?;
        let text = |key| settings.text(key).unwrap_or_default();
        let separator = text("replication.policy.separator");
        let is_shared = settings.boolean("replication.policy.internal.topic.separator.enabled");
        let policy = Policy {
            source: text("source.cluster.alias").into(),
            target: text("target.cluster.alias").into(),
            is_identity: settings.is("replication.policy.class", IDENTITY_POLICY),
            separator: separator.to_owned(),
            internal_separator: if is_shared { separator } else { "." }.to_owned(),
        };
        Ok(Self { config: config.clone(), settings, policy, flaw })
    }

    /// The properties of one kind of client of a cluster.
    pub(crate) fn client(&self, side: Side, kind: &str) -> Config {
        let mut properties = client_properties(&self.config, side, kind);
        let name = self.config.get("name").map_or("", String::as_str);
        let label = format!("{}->{}|{name}|{}-{kind}", self.policy.source, self.policy.target, side.name());
        let client_id = properties.entry("client.id".to_owned()).or_default();
        *client_id = if client_id.is_empty() { label } else { format!("{client_id}|{label}") };
        properties
    }

    /// The same, for the host.
    pub(crate) fn cluster(&self, side: Side, kind: &str) -> (Side, ClusterProperties) {
        (side, ClusterProperties::default().untrusted(self.client(side, kind)))
    }

    /// The interval of `NAME.interval.seconds`, unless it is negative or `NAME.enabled` is false.
    pub(crate) fn interval_ms(&self, name: &str) -> Option<i64> {
        self.seconds_as_ms(&format!("{name}.interval.seconds"))
            .filter(|_| self.settings.boolean(&format!("{name}.enabled")))
    }

    pub(crate) fn seconds_as_ms(&self, key: &str) -> Option<i64> {
        let seconds = self.settings.integer(key).filter(|seconds| *seconds >= 0)?;
        Some((seconds.min(i32::MAX.into()) * 1000).max(INTERVAL_MS_MIN))
    }

    pub(crate) fn admin_timeout_ms(&self) -> u32 {
        self.settings.integer("admin.timeout.ms").and_then(|ms| ms.try_into().ok()).expect("it was validated")
    }

    pub(crate) fn replication_factor(&self, key: &str) -> i16 {
        self.settings.integer(key).and_then(|factor| factor.try_into().ok()).expect("it was validated")
    }

    /// A compacted topic with one partition.
    pub(crate) fn internal_topic(&self, name: Str, replication_factor_key: &str) -> NewTopic {
        NewTopic {
            name,
            partitions: 1,
            replication_factor: self.replication_factor(replication_factor_key),
            configs: [("cleanup.policy".into(), "compact".into())].into(),
            ..NewTopic::default()
        }
    }

    /// The cluster and the name of the topic of Kafka's offset syncs.
    pub(crate) fn offset_syncs_topic(&self) -> (Side, Str) {
        match self.settings.is("offset-syncs.topic.location", "source") {
            true => (Side::Source, self.policy.offset_syncs_topic(&self.policy.target)),
            false => (Side::Target, self.policy.offset_syncs_topic(&self.policy.source)),
        }
    }

    pub(crate) fn patterns(&self, key: &str) -> Patterns {
        Patterns::parse(self.settings.text(key).unwrap_or_default()).expect("it was validated")
    }

    pub(crate) fn selection(&self, key: &str) -> Selection {
        Selection { include: self.patterns(key), exclude: self.patterns(&format!("{key}.exclude")) }
    }

    pub(crate) fn topics(&self) -> TopicFilter {
        TopicFilter {
            selection: self.selection("topics"),
            has_heartbeats: self.settings.boolean("heartbeats.replication.enabled"),
            policy: self.policy.clone(),
            flaw: self.flaw,
        }
    }

    /// The configurations of at most `tasks_max` tasks, which get the items in turn.
    pub(crate) fn task_configs<T>(
        &self,
        items: &[T],
        tasks_max: u32,
        keys: impl Fn(Vec<&T>) -> Vec<(&'static str, String)>,
    ) -> Vec<Config> {
        let tasks = items.len().min(tasks_max as usize);
        let task = |index: usize| {
            let mut config = self.config.clone();
            config.insert("task.index".to_owned(), index.to_string());
            let own = keys(items.iter().skip(index).step_by(tasks).collect());
            config.extend(own.into_iter().map(|(key, value)| (key.to_owned(), value)));
            config
        };
        (0..tasks).map(task).collect()
    }

    /// The items of a list that a connector has put into the configuration of a task.
    pub(crate) fn assigned(&self, key: &str) -> impl Iterator<Item = &str> {
        self.config.get(key).into_iter().flat_map(|list| list.split(',')).filter(|item| !item.is_empty())
    }
}

/// `SIDE.cluster.*` says how to connect. `KIND.*` and then `SIDE.KIND.*` override it, and may have any key of the client.
pub(crate) fn client_properties(config: &Config, side: Side, kind: &str) -> Config {
    let mut properties = with_prefix(config, &format!("{}.cluster.", side.name()));
    properties.retain(|key, _| is_cluster_key(key));
    // The worker reads `KIND.override.*`.
    let general = with_prefix(config, &format!("{kind}."));
    properties.extend(general.into_iter().filter(|(key, _)| !key.starts_with("override.")));
    properties.extend(with_prefix(config, &format!("{}.{kind}.", side.name())));
    properties
}

/// Whether a key after `SIDE.cluster.` is for clients. It includes misspelt security keys, which the host refuses.
pub(crate) fn is_cluster_key(key: &str) -> bool {
    let of_worker = ["advertised.", "authentication.", "klamm.", "listeners", "rest."];
    is_connection_key(key) || is_security_key(key) && !of_worker.iter().any(|prefix| key.starts_with(prefix))
}

/// Decides which topics of the source cluster are mirrored.
#[derive(Clone, Debug)]
pub(crate) struct TopicFilter {
    selection: Selection,
    has_heartbeats: bool,
    policy: Policy,
    flaw: Option<Flaw>,
}

impl TopicFilter {
    pub(crate) fn contains(&self, topic: &str) -> Result<bool, RegexError> {
        let is_cycle = self.policy.is_cycle(topic) && !Flaw::MirrorsCycle.is_on(self.flaw);
        if self.policy.is_internal(topic) || is_cycle {
            return Ok(false);
        }
        Ok(self.has_heartbeats && self.policy.is_heartbeats(topic) || self.selection.contains(topic)?)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::definitions;

    pub(crate) fn config(pairs: &[(&str, &str)]) -> Config {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    /// Of the source connector, from `A` to `B`.
    pub(crate) fn flow(pairs: &[(&str, &str)]) -> Flow {
        let pairs = [&[("source.cluster.alias", "A"), ("target.cluster.alias", "B")], pairs].concat();
        Flow::new(&definitions::source(), &config(&pairs), None).unwrap()
    }

    #[test]
    fn internal_topics_and_cycles_are_not_mirrored() {
        let topics = flow(&[("topics.exclude", "")]).topics();
        for topic in ["orders", "C.orders", "orders.B", "B.", "heartbeats", "C.heartbeats", "my.internal"] {
            assert!(topics.contains(topic).unwrap(), "{topic}");
        }
        let internal = ["__consumer_offsets", "mm2-offset-runs.C.internal", "C.checkpoints.internal"];
        for topic in internal.into_iter().chain(["B.orders", "C.B.orders", "B.heartbeats"]) {
            assert!(!topics.contains(topic).unwrap(), "{topic}");
        }
    }

    #[test]
    fn patterns_match_whole_names_and_heartbeats_are_always_selected() {
        let topics = flow(&[("topics", "a, b.*"), ("topics.exclude", "b-(?!keep).*")]).topics();
        let selected =
            ["a", "ab", "b-drop", "b-keep", "C.heartbeats"].map(|topic| topics.contains(topic).unwrap());
        assert_eq!(selected, [true, false, false, true, true]);
    }

    #[test]
    fn an_exclusion_that_is_abandoned_does_not_select_the_topic() {
        let topics = flow(&[("topics.exclude", r"(a|aa)+\1b")]).topics();
        assert_eq!(["ab", "aab"].map(|topic| topics.contains(topic)), [Ok(true), Ok(false)]);
        assert!(topics.contains(&"a".repeat(100)).is_err());
    }

    #[test]
    fn the_identity_policy_renames_only_heartbeats() {
        let flow =
            flow(&[("replication.policy.class", IDENTITY_POLICY), ("replication.policy.separator", "_")]);
        let names = ["orders", "heartbeats"].map(|topic| flow.policy.remote(topic));
        assert_eq!(names, ["orders".into(), "A_heartbeats".into()]);
        assert!(
            flow.topics().contains("B_orders").unwrap() && !flow.topics().contains("B_heartbeats").unwrap()
        );
        assert_eq!(&*flow.policy.checkpoints_topic(), "A_checkpoints_internal");
        assert_eq!(flow.offset_syncs_topic(), (Side::Source, "mm2-offset-syncs_B_internal".into()));
    }

    #[test]
    fn the_most_specific_client_property_applies() {
        let flow = flow(&[
            ("source.cluster.bootstrap.servers", "a:1"),
            ("source.cluster.sasl.jaas.config", "hush"),
            ("source.cluster.securty.protocol", "SSL"),
            ("source.cluster.listeners", "http://a:2"),
            ("consumer.fetch.max.bytes", "1"),
            ("consumer.override.ssl.key.password", "hush"),
            ("source.consumer.fetch.max.bytes", "2"),
        ]);
        let properties = flow.client(Side::Source, CONSUMER);
        let keys =
            ["bootstrap.servers", "client.id", "fetch.max.bytes", "sasl.jaas.config", "securty.protocol"];
        assert!(properties.keys().eq(keys), "{properties:?}");
        assert_eq!(properties["fetch.max.bytes"], "2");
        assert!(!format!("{flow:?}").contains("hush"));
    }
}
