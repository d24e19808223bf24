//! Finds the topics to mirror, and creates their mirrors and new partitions.
//!
//! A round describes the source, then the target, and then creates what is missing. After a creation the next round follows soon.
//! A partition is assigned only when its mirror exists, so no producer creates a topic by accident.

use std::collections::BTreeMap;

use klamm_client::admin::{AdminCall, AdminReply, ByName, DescribedTopic, NewTopic};
use klamm_common::types::TopicPartition;
use klamm_connect_api::{Cx, Input};
use klamm_service::{DefinedCluster, Event, Timestamp, earliest};
use klamm_wire::{ErrorCode, Str};

use super::configs::{ConfigFilter, describe_configs};
use crate::admin::{Admins, Reply, described, reason, warn};
use crate::flow::{Flow, Side, TopicFilter};
use crate::patterns::is_selected;
use crate::policy::Policy;
use crate::runs::Incarnation;
use crate::schedule::Schedule;

/// The topics that exist in both clusters, by their names in the source.
pub(super) type Mirrored = BTreeMap<Str, MirroredTopic>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MirroredTopic {
    /// How many partitions both clusters have.
    partitions: i32,
    pub(super) incarnation: Incarnation,
}

pub(super) fn partitions(topics: &Mirrored) -> impl Iterator<Item = TopicPartition> {
    topics.iter().flat_map(|(name, topic)| {
        (0..topic.partitions).map(move |partition| TopicPartition { topic: name.clone(), partition })
    })
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Source,
    Target,
    Configs,
    Create,
}

#[derive(Clone, Debug)]
pub(super) struct TopicSync {
    admins: Admins<Step>,
    schedule: Schedule,
    policy: Policy,
    filter: TopicFilter,
    configs: ConfigFilter,
    replication_factor: i16,
    /// The selected topics of the source, during a round.
    source: BTreeMap<Str, DescribedTopic>,
    /// Whether the last round that described both clusters found something missing.
    was_incomplete: bool,
    mirrored: Mirrored,
    /// Counts the changes of `mirrored`; 0 until it is known.
    version: u64,
}

impl TopicSync {
    pub(super) fn new(cx: &Cx<'_>, flow: &Flow, source: &DefinedCluster, target: &DefinedCluster) -> Self {
        Self {
            admins: Admins::new(flow, source, target),
            schedule: Schedule::immediate(cx.now, flow.interval_ms("refresh.topics")),
            policy: flow.policy.clone(),
            filter: flow.topics(),
            configs: ConfigFilter::new(flow),
            replication_factor: flow.replication_factor("replication.factor"),
            source: BTreeMap::new(),
            was_incomplete: false,
            mirrored: Mirrored::new(),
            version: 0,
        }
    }

    pub(super) fn mirrored(&self) -> &Mirrored {
        &self.mirrored
    }

    pub(super) fn version(&self) -> u64 {
        self.version
    }

    pub(super) fn handle(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        self.admins.drive(cx, input);
        if self.schedule.starts(cx.now) {
            self.admins.call(cx, Side::Source, Step::Source, AdminCall::DescribeTopics(None));
        }
        while let Some((step, reply)) = self.admins.reply() {
            let is_complete = self.on_reply(cx, step, reply);
            if self.admins.is_idle() {
                self.source.clear();
                if is_complete { self.schedule.succeeded(cx.now) } else { self.schedule.failed(cx) }
            }
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.admins.next_deadline(), self.schedule.due_at])
    }

    /// Returns whether the target is known to have every partition.
    fn on_reply(&mut self, cx: &mut Cx<'_>, step: Step, reply: Reply) -> bool {
        match (step, reply) {
            (Step::Source, Ok(AdminReply::Topics(topics))) => {
                let is_mirrored = |(name, topic): &(Str, DescribedTopic)| {
                    !topic.is_internal && is_selected(cx, name, self.filter.contains(name))
                };
                self.source = described(topics).filter(is_mirrored).collect();
                self.admins.call(cx, Side::Target, Step::Target, AdminCall::DescribeTopics(None));
            }
            (Step::Target, Ok(AdminReply::Topics(topics))) => {
                return self.on_target(cx, &described(topics).collect());
            }
            (Step::Configs, Ok(AdminReply::Configs(configs))) => {
                let mut topics = Vec::new();
                for (resource, entries) in configs {
                    match entries {
                        Ok(entries) => {
                            topics.extend(self.new_topic(&resource.name, self.configs.values(&entries)))
                        }
                        Err(error) => {
                            warn(cx, "cannot read the configuration of a topic", &resource.name, error)
                        }
                    }
                }
                if !topics.is_empty() {
                    self.admins.call(cx, Side::Target, Step::Create, AdminCall::CreateTopics(topics, false));
                }
            }
            (Step::Create, Ok(AdminReply::TopicsCreated(results))) => {
                report(cx, "created a mirrored topic", &results)
            }
            (Step::Create, Ok(AdminReply::Done(results))) => {
                report(cx, "added partitions to a mirrored topic", &results)
            }
            (step, reply) => {
                let side =
                    if matches!(step, Step::Source | Step::Configs) { Side::Source } else { Side::Target };
                warn(cx, "cannot refresh the topics of a cluster", side.name(), reason(&reply));
            }
        }
        false
    }

    fn on_target(&mut self, cx: &mut Cx<'_>, target: &BTreeMap<Str, DescribedTopic>) -> bool {
        let (mut mirrored, mut missing, mut short) = (Mirrored::new(), Vec::new(), BTreeMap::new());
        for (name, topic) in &self.source {
            let (remote, wanted) = (self.policy.remote(name), topic.partitions.len() as i32);
            let Some(mirror) = target.get(&remote) else {
                // The broker's metadata may be old, and a restart of the tasks would be needless.
                mirrored.extend(self.mirrored.get(name).map(|known| (name.clone(), *known)));
                missing.push(name.clone());
                continue;
            };
            let partitions = wanted.min(mirror.partitions.len() as i32);
            let incarnation = Incarnation::new(topic.topic_id, mirror.topic_id);
            mirrored.insert(name.clone(), MirroredTopic { partitions, incarnation });
            if partitions < wanted {
                short.insert(remote, wanted);
            }
        }
        let is_complete = missing.is_empty() && short.is_empty();
        // The tasks wait for one attempt to create the rest, so that they usually restart once.
        let is_settled = std::mem::replace(&mut self.was_incomplete, !is_complete) || is_complete;
        if is_settled && (self.version == 0 || mirrored != self.mirrored) {
            (self.mirrored, self.version) = (mirrored, self.version + 1);
        }
        if !missing.is_empty() {
            self.admins.call(cx, Side::Source, Step::Configs, describe_configs(missing));
        }
        if !short.is_empty() {
            self.admins.call(cx, Side::Target, Step::Create, AdminCall::CreatePartitions(short, false));
        }
        is_complete
    }

    fn new_topic(&self, name: &str, configs: BTreeMap<Str, Str>) -> Option<NewTopic> {
        Some(NewTopic {
            name: self.policy.remote(name),
            partitions: self.source.get(name)?.partitions.len() as i32,
            replication_factor: self.replication_factor,
            configs,
            ..NewTopic::default()
        })
    }
}

fn report<T>(cx: &mut Cx<'_>, success: &'static str, results: &ByName<T>) {
    let is_done = [ErrorCode::TOPIC_ALREADY_EXISTS, ErrorCode::INVALID_PARTITIONS];
    for (topic, result) in results {
        let hint = |code| match code {
            ErrorCode::INVALID_CONFIG => "; add the key to config.properties.exclude",
            ErrorCode::INVALID_REPLICATION_FACTOR => "; lower replication.factor",
            _ => "",
        };
        match result {
            Ok(_) => cx.observe(Event::info(success).with("topic", topic.clone())),
            Err(error) if is_done.contains(&error.code) => {}
            Err(error) => {
                warn(cx, "cannot create a mirrored topic", topic, format!("{error}{}", hint(error.code)))
            }
        }
    }
}
