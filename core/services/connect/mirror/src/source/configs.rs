//! Copies the configurations of topics. Only differences are written.

use std::collections::BTreeMap;

use klamm_client::admin::{
    AdminCall, AdminReply, ConfigChange, ConfigEntry, ConfigResource, ConfigResourceType, ConfigSource,
};
use klamm_connect_api::{Cx, Input};
use klamm_service::{DefinedCluster, Event, Timestamp, earliest};
use klamm_wire::Str;

use super::topics::Mirrored;
use crate::admin::{Admins, Reply, reason, warn};
use crate::flow::{Flow, Side};
use crate::patterns::Patterns;
use crate::policy::Policy;
use crate::schedule::Schedule;

pub(super) fn describe_configs(topics: impl IntoIterator<Item = Str>) -> AdminCall {
    let resource = |name| ConfigResource { kind: ConfigResourceType::Topic, name };
    AdminCall::DescribeConfigs(topics.into_iter().map(resource).collect())
}

/// Decides which configurations are copied.
#[derive(Clone, Debug)]
pub(super) struct ConfigFilter {
    excluded: Patterns,
    copies_defaults: bool,
}

impl ConfigFilter {
    pub(super) fn new(flow: &Flow) -> Self {
        let copies_defaults = flow.settings.is("use.defaults.from", "source");
        Self { excluded: flow.patterns("config.properties.exclude"), copies_defaults }
    }

    /// The configuration of a new mirror.
    pub(super) fn values(&self, source: &[ConfigEntry]) -> BTreeMap<Str, Str> {
        self.wanted(source).filter_map(|(key, value)| Some((key.clone(), value?.clone()))).collect()
    }

    /// What makes the mirror's configuration like the source's.
    fn changes(&self, source: &[ConfigEntry], target: &[ConfigEntry]) -> Vec<ConfigChange> {
        let own = target.iter().filter(|entry| entry.source == ConfigSource::DynamicTopic);
        let own: BTreeMap<&Str, &Str> =
            own.filter_map(|entry| Some((&entry.name, entry.value.as_ref()?))).collect();
        let change = |(key, value): (&Str, Option<&Str>)| match value {
            Some(value) => ConfigChange::Set(key.clone(), value.clone()),
            None => ConfigChange::Unset(key.clone()),
        };
        self.wanted(source).filter(|(key, value)| own.get(key).copied() != *value).map(change).collect()
    }

    /// The keys that are copied, with `None` for the target's default. As in Kafka, a value from a broker's file is left alone.
    fn wanted<'a>(&self, source: &'a [ConfigEntry]) -> impl Iterator<Item = (&'a Str, Option<&'a Str>)> {
        let is_copied = |entry: &&ConfigEntry| {
            let is_fixed = entry.is_read_only || entry.source == ConfigSource::StaticBroker;
            // A key whose match was abandoned may be excluded.
            !(is_fixed || entry.is_sensitive) && self.excluded.matches(&entry.name) == Ok(false)
        };
        source.iter().filter(is_copied).map(|entry| {
            let is_set = entry.source != ConfigSource::Default || self.copies_defaults;
            (&entry.name, entry.value.as_ref().filter(|_| is_set))
        })
    }
}

#[derive(Clone, Debug)]
enum Step {
    Source,
    /// With the source's configurations, by the name of the mirror.
    Target(BTreeMap<Str, Vec<ConfigEntry>>),
    Alter,
}

#[derive(Clone, Debug)]
pub(super) struct ConfigSync {
    admins: Admins<Step>,
    schedule: Schedule,
    policy: Policy,
    filter: ConfigFilter,
    /// Whether the first round waits for the first mirrored topics.
    is_waiting: bool,
}

impl ConfigSync {
    pub(super) fn new(cx: &Cx<'_>, flow: &Flow, source: &DefinedCluster, target: &DefinedCluster) -> Self {
        let interval_ms = flow.interval_ms("sync.topic.configs");
        let mut schedule = Schedule::delayed(cx.now, interval_ms);
        schedule.due_at = None;
        let (policy, filter) = (flow.policy.clone(), ConfigFilter::new(flow));
        Self {
            admins: Admins::new(flow, source, target),
            schedule,
            policy,
            filter,
            is_waiting: interval_ms.is_some(),
        }
    }

    pub(super) fn handle(&mut self, cx: &mut Cx<'_>, input: &mut Input, topics: &Mirrored) {
        self.admins.drive(cx, input);
        let is_first = !topics.is_empty() && std::mem::take(&mut self.is_waiting);
        if is_first || self.schedule.starts(cx.now) {
            self.admins.call(cx, Side::Source, Step::Source, describe_configs(topics.keys().cloned()));
        }
        while let Some((step, reply)) = self.admins.reply() {
            let has_failed = reply.is_err();
            self.on_reply(cx, step, reply);
            if self.admins.is_idle() {
                self.admins.disconnect(cx);
                if has_failed { self.schedule.failed(cx) } else { self.schedule.succeeded(cx.now) }
            }
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.admins.next_deadline(), self.schedule.due_at])
    }

    fn on_reply(&mut self, cx: &mut Cx<'_>, step: Step, reply: Reply) {
        match (step, reply) {
            (Step::Source, Ok(AdminReply::Configs(configs))) => {
                let mut wanted = BTreeMap::new();
                for (resource, entries) in configs {
                    match entries {
                        Ok(entries) => _ = wanted.insert(self.policy.remote(&resource.name), entries),
                        Err(error) => {
                            warn(cx, "cannot read the configuration of a topic", &resource.name, error)
                        }
                    }
                }
                let call = describe_configs(wanted.keys().cloned());
                self.admins.call(cx, Side::Target, Step::Target(wanted), call);
            }
            (Step::Target(wanted), Ok(AdminReply::Configs(configs))) => {
                for (resource, entries) in configs {
                    let source = wanted.get(&resource.name).map_or(&[][..], Vec::as_slice);
                    match entries.map(|entries| self.filter.changes(source, &entries)) {
                        Ok(changes) if changes.is_empty() => {}
                        Ok(changes) => {
                            let call = AdminCall::AlterConfigs(resource, changes, false);
                            self.admins.call(cx, Side::Target, Step::Alter, call);
                        }
                        Err(error) => {
                            warn(cx, "cannot read the configuration of a topic", &resource.name, error)
                        }
                    }
                }
            }
            (Step::Alter, Ok(AdminReply::Done(results))) => {
                for (topic, result) in results {
                    match result {
                        Ok(()) => cx
                            .observe(Event::info("copied the configuration of a topic").with("topic", topic)),
                        Err(error) => warn(cx, "cannot change the configuration of a topic", &topic, error),
                    }
                }
            }
            (_, reply) => warn(cx, "cannot copy topic configurations", &self.policy.source, reason(&reply)),
        }
    }
}

#[cfg(test)]
mod tests {
    use ConfigSource::{Default, DynamicTopic, StaticBroker};

    use super::*;
    use crate::flow::tests::flow;

    fn entries(rows: &[(&str, &str, ConfigSource)]) -> Vec<ConfigEntry> {
        let entry = |&(name, value, source): &(&str, &str, ConfigSource)| ConfigEntry {
            name: name.into(),
            value: Some(value.into()),
            source,
            is_read_only: false,
            is_sensitive: false,
            synonyms: Vec::new(),
        };
        rows.iter().map(entry).collect()
    }

    #[test]
    fn only_differences_of_copied_keys_are_changes() {
        let source = entries(&[
            ("cleanup.policy", "compact", DynamicTopic),
            ("min.insync.replicas", "2", DynamicTopic),
            ("retention.ms", "5", DynamicTopic),
            ("retention.bytes", "-1", Default),
            ("segment.ms", "7", Default),
            ("segment.bytes", "9", StaticBroker),
        ]);
        let target =
            entries(&[("cleanup.policy", "compact", DynamicTopic), ("segment.ms", "8", DynamicTopic)]);
        let changes =
            [ConfigChange::Set("retention.ms".into(), "5".into()), ConfigChange::Unset("segment.ms".into())];
        assert_eq!(ConfigFilter::new(&flow(&[])).changes(&source, &target), changes);
        assert_eq!(ConfigFilter::new(&flow(&[("use.defaults.from", "source")])).values(&source).len(), 4);
    }
}
