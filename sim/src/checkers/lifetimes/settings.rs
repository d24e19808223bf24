//! The settings by which topics are judged.
//!
//! They come from the plan of the run. Once a client has tried to alter a topic, each node is judged by the settings in its own
//! metadata, for as long as these stay the same.

use klamm_core::config::{TimestampType, TopicConfig};
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::time::Timestamp;
use klamm_core::types::{OFFSETS_TOPIC, Offset, SHARE_TOPIC, TRANSACTION_TOPIC};
use klamm_wire::Str;

use super::context::Context;
use crate::clients::admin::NewTopic;

/// `ConfigResource.Type`.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
pub(super) const GROUP: i8 = 32;

/// Parts of the names of the keys in [`TopicLimits`], and of their broker-level synonyms.
const JUDGED: [&str; 5] = ["retention", "cleanup.policy", "compaction.lag", "message.", "timestamp"];

/// The settings of a topic that this checker judges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TopicLimits {
    pub(super) deletes: bool,
    pub(super) compacts: bool,
    pub(super) has_log_append_time: bool,
    pub(super) retention_ms: i64,
    pub(super) retention_bytes: i64,
    pub(super) delete_retention_ms: i64,
    pub(super) min_compaction_lag_ms: i64,
    pub(super) max_message_bytes: i64,
    pub(super) timestamp_before_ms: i64,
    pub(super) timestamp_after_ms: i64,
}

impl TopicLimits {
    pub(super) fn of(config: &TopicConfig) -> Self {
        Self {
            deletes: config.cleanup_policy.delete,
            compacts: config.cleanup_policy.compact,
            has_log_append_time: config.timestamp_type == TimestampType::LogAppendTime,
            retention_ms: config.retention_ms,
            retention_bytes: config.retention_bytes,
            delete_retention_ms: config.delete_retention_ms,
            min_compaction_lag_ms: config.min_compaction_lag_ms,
            max_message_bytes: config.max_message_bytes.into(),
            timestamp_before_ms: config.timestamp_before_max_ms,
            timestamp_after_ms: config.timestamp_after_max_ms,
        }
    }

    fn set(&mut self, key: &str, value: &str) {
        let number = || value.parse().expect("the plan has numbers for numeric keys");
        match key {
            "cleanup.policy" => {
                (self.deletes, self.compacts) = (value.contains("delete"), value.contains("compact"));
            }
            "message.timestamp.type" => self.has_log_append_time = value == "LogAppendTime",
            "retention.ms" => self.retention_ms = number(),
            "retention.bytes" => self.retention_bytes = number(),
            "delete.retention.ms" => self.delete_retention_ms = number(),
            "min.compaction.lag.ms" => self.min_compaction_lag_ms = number(),
            "max.message.bytes" => self.max_message_bytes = number(),
            "message.timestamp.before.max.ms" => self.timestamp_before_ms = number(),
            "message.timestamp.after.max.ms" => self.timestamp_after_ms = number(),
            _ => {}
        }
    }
}

/// The planned topics, and what clients have tried to alter.
#[derive(Clone, Debug, Default)]
pub(super) struct Settings {
    planned: SortedMap<Str, Vec<(&'static str, String)>>,
    altered_topics: SortedSet<Str>,
    /// Groups that may have session timeouts of their own.
    pub(super) altered_groups: SortedSet<Str>,
}

impl Settings {
    pub(super) fn new<'a>(topics: impl Iterator<Item = &'a NewTopic>) -> Self {
        let internal = [(OFFSETS_TOPIC, "compact"), (TRANSACTION_TOPIC, "compact"), (SHARE_TOPIC, "")];
        let internal =
            internal.map(|(name, policy)| (name.into(), vec![("cleanup.policy", policy.to_owned())]));
        let planned = topics.map(|topic| (topic.name.clone(), topic.configs.clone())).chain(internal);
        Self { planned: planned.collect(), ..Self::default() }
    }

    /// Whether the topic is judged. No client deletes such a topic.
    pub(super) fn is_planned(&self, topic: &str) -> bool {
        self.planned.contains_key(topic)
    }

    /// A client tries to alter a key of a resource; without a key, all of them.
    pub(super) fn altered(&mut self, resource_type: i8, name: &Str, key: Option<&str>) {
        let has = |part: &str| key.is_none_or(|key| key.contains(part));
        match resource_type {
            TOPIC if JUDGED.into_iter().any(has) && self.is_planned(name) => {
                self.altered_topics.insert(name.clone());
            }
            BROKER if JUDGED.into_iter().any(has) => self.altered_topics.extend(self.planned.keys().cloned()),
            GROUP if has("session.timeout.ms") => drop(self.altered_groups.insert(name.clone())),
            _ => {}
        }
    }
}

/// The settings of altered topics in one node's metadata, each with the time since which it has had them.
#[derive(Clone, Debug, Default)]
pub(super) struct AlteredTopics {
    current: SortedMap<Str, (TopicLimits, Timestamp)>,
    /// The metadata offset and the number of altered topics at the last refresh.
    seen: (Offset, usize),
}

impl AlteredTopics {
    /// Takes over what the node's metadata says, between two inputs.
    pub(super) fn refresh(&mut self, cx: &Context<'_>) {
        let (image, altered) = (cx.process.node.image(), &cx.cluster.settings.altered_topics);
        if core::mem::replace(&mut self.seen, (image.offset, altered.len())) == self.seen {
            return;
        }
        for topic in altered.iter().filter(|topic| image.topic(topic).is_some()) {
            let limits = TopicLimits::of(&image.topic_config(cx.config, topic));
            if self.current.get(topic).is_none_or(|(before, _)| *before != limits) {
                self.current.insert(topic.clone(), (limits, cx.now.monotonic));
            }
        }
    }

    /// The settings that have held for a topic from `since` until now; `None` if they may have changed, or it is not planned.
    pub(super) fn limits(&self, cx: &Context<'_>, topic: &str, since: Timestamp) -> Option<TopicLimits> {
        let settings = &cx.cluster.settings;
        if settings.altered_topics.contains(topic) {
            let (limits, changed_at) = self.current.get(topic)?;
            return (*changed_at < since && self.seen.0 == cx.process.node.image().offset).then_some(*limits);
        }
        let mut limits = TopicLimits::of(&cx.config.topic);
        settings.planned.get(topic)?.iter().for_each(|(key, value)| limits.set(key, value));
        Some(limits)
    }

    /// Changes whenever the settings of the topic do.
    pub(super) fn version(&self, topic: &str) -> i64 {
        self.current.get(topic).map_or(0, |(_, changed_at)| changed_at.0.cast_signed())
    }

    /// Whether the checker needs the records of a topic, and not only its batch headers.
    pub(super) fn needs_records(cx: &Context<'_>, topic: &str) -> bool {
        let compacts = |(key, value): &(&str, String)| *key == "cleanup.policy" && value.contains("compact");
        cx.cluster.settings.planned.get(topic).is_some_and(|configs| configs.iter().any(compacts))
    }
}
