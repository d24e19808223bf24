//! Translates the committed offsets of some groups, and emits the checkpoints that have changed.
//!
//! A round describes the topics of both clusters, and lists the offsets of each group. What a cluster does not answer stays as it
//! was, so checkpoints still follow the last mirrored records when the source is down.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use klamm_client::admin::{AdminCall, AdminReply};
use klamm_client::consumer::CommittedOffset;
use klamm_common::types::{Offset, TopicPartition};
use klamm_connect_api::{Cx, Error, Input, Machine, SourceRecord, SourceTask, Written};
use klamm_service::{DefinedCluster, Metrics, Timestamp, earliest};
use klamm_wire::{Str, Uuid};

use super::GROUPS;
use super::group_sync::{Checkpoints, GroupSync};
use super::store::{Key, RunStore};
use crate::admin::{Admins, Reply, described, reason, warn};
use crate::connecting::Connecting;
use crate::flaw::Flaw;
use crate::flow::{ADMIN, CONSUMER, Flow, Side, TopicFilter};
use crate::formats::Checkpoint;
use crate::patterns::is_selected;
use crate::policy::Policy;
use crate::runs::Incarnation;
use crate::schedule::Schedule;

/// The timestamp with which `ListOffsets` asks for the high watermark.
const LATEST: i64 = -1;
/// Unchanged checkpoints are repeated after this many rounds, because a replaced task may have written older ones since.
const ROUNDS_PER_REPETITION: u64 = 10;
const LATENCY: &str = "kafka_connect_mirror_mirrorcheckpointconnector_checkpoint_latency_ms";

pub(crate) fn task(cx: &Cx<'_>, flow: Flow) -> Box<dyn SourceTask> {
    let clients = [(Side::Source, ADMIN), (Side::Target, ADMIN), (Side::Target, CONSUMER)];
    let clusters = clients.map(|(side, kind)| flow.cluster(side, kind)).into();
    Connecting::new(cx, clusters, move |cx, clusters| Ok(CheckpointTask::new(cx, &flow, clusters)))
}

#[derive(Clone, Debug)]
enum Step {
    Topics(Side),
    Offsets(Str),
    /// The ends of the mirrors of these partitions.
    Ends(BTreeMap<TopicPartition, Key>),
}

#[derive(Clone, Debug)]
struct CheckpointTask {
    policy: Policy,
    filter: TopicFilter,
    flaw: Option<Flaw>,
    admins: Admins<Step>,
    schedule: Schedule,
    store: RunStore,
    sync: GroupSync,
    /// For each side: the id and the number of partitions of each topic.
    topics: [BTreeMap<Str, (Uuid, i32)>; 2],
    /// By group: its offsets in the source.
    offsets: BTreeMap<Str, BTreeMap<TopicPartition, CommittedOffset>>,
    /// Whether the offsets of the last round wait for the store.
    is_untranslated: bool,
    rounds: u64,
    /// Partitions whose mirrors have been seen empty, so that any group may start at 0.
    empty: BTreeSet<Key>,
    checkpoints: Checkpoints,
    latencies: Latencies,
    /// The groups and partitions whose checkpoints the worker has yet to take.
    changed: BTreeSet<(Str, TopicPartition)>,
}

/// The time from polling each checkpoint to its acknowledgement.
#[derive(Clone, Debug, Default)]
struct Latencies {
    in_flight: VecDeque<((Str, TopicPartition), Timestamp)>,
    /// How many of those are acknowledged.
    acknowledged: usize,
    last_ms: BTreeMap<(Str, TopicPartition), f64>,
}

impl Latencies {
    fn measure(&mut self, now: Timestamp) {
        let acknowledged = self.in_flight.drain(..std::mem::take(&mut self.acknowledged));
        self.last_ms.extend(acknowledged.map(|(key, polled)| (key, now.since(polled).as_secs_f64() * 1e3)));
    }
}

impl CheckpointTask {
    fn new(cx: &Cx<'_>, flow: &Flow, clusters: &[DefinedCluster]) -> Self {
        let [source, target, reader] = clusters else { unreachable!("three clusters were defined") };
        Self {
            policy: flow.policy.clone(),
            filter: flow.topics(),
            flaw: flow.flaw,
            admins: Admins::new(flow, source, target),
            schedule: Schedule::immediate(cx.now, flow.interval_ms("emit.checkpoints")),
            store: RunStore::new(flow.policy.runs_topic(), reader.clone()),
            sync: GroupSync::new(cx, flow, target),
            topics: Default::default(),
            offsets: flow.assigned(GROUPS).map(|group| (group.into(), BTreeMap::new())).collect(),
            is_untranslated: false,
            rounds: 0,
            empty: BTreeSet::new(),
            checkpoints: Checkpoints::new(),
            latencies: Latencies::default(),
            changed: BTreeSet::new(),
        }
    }

    fn begin_round(&mut self, cx: &mut Cx<'_>) {
        for side in [Side::Source, Side::Target] {
            self.admins.call(cx, side, Step::Topics(side), AdminCall::DescribeTopics(None));
        }
        for group in self.offsets.keys() {
            self.admins.call(
                cx,
                Side::Source,
                Step::Offsets(group.clone()),
                AdminCall::ListGroupOffsets(group.clone()),
            );
        }
    }

    fn on_reply(&mut self, cx: &mut Cx<'_>, step: Step, reply: Reply) {
        match (step, reply) {
            (Step::Topics(side), Ok(AdminReply::Topics(topics))) => {
                let topics = described(topics).filter(|(name, _)| {
                    side == Side::Target || is_selected(cx, name, self.filter.contains(name))
                });
                self.topics[side as usize] =
                    topics.map(|(name, it)| (name, (it.topic_id, it.partitions.len() as i32))).collect();
            }
            (Step::Offsets(group), Ok(AdminReply::GroupOffsets(offsets))) => {
                let offsets =
                    offsets.into_iter().filter_map(|(partition, offset)| Some((partition, offset.ok()?)));
                self.offsets.insert(group, offsets.filter(|(_, committed)| committed.offset >= 0).collect());
            }
            (Step::Ends(mut keys), Ok(AdminReply::Offsets(ends))) => {
                let empty = ends.iter().filter(|(_, end)| end.is_ok_and(|end| end.offset == 0));
                self.empty.extend(empty.filter_map(|(partition, _)| keys.remove(partition)));
            }
            (Step::Offsets(group), reply) => {
                warn(cx, "cannot read the offsets of a group", &group, reason(&reply))
            }
            (Step::Topics(side), reply) => {
                warn(cx, "cannot describe the topics of a cluster", side.name(), reason(&reply))
            }
            (Step::Ends(_), reply) => warn(cx, "cannot list offsets", &self.policy.target, reason(&reply)),
        }
    }

    /// The groups of each mirrored partition, with their offsets.
    fn consumers(&self) -> BTreeMap<Key, Vec<(&Str, &CommittedOffset)>> {
        let mut consumers = BTreeMap::<Key, Vec<_>>::new();
        for (group, offsets) in &self.offsets {
            for (partition, offset) in offsets {
                if let Some(incarnation) = self.incarnation(partition) {
                    consumers.entry((partition.clone(), incarnation)).or_default().push((group, offset));
                }
            }
        }
        consumers
    }

    /// `None` unless the partition has a mirror.
    fn incarnation(&self, partition: &TopicPartition) -> Option<Incarnation> {
        let (source, _) = self.topics[Side::Source as usize].get(&partition.topic)?;
        let (target, partitions) =
            self.topics[Side::Target as usize].get(&self.policy.remote(&partition.topic))?;
        (partition.partition < *partitions).then(|| Incarnation::new(*source, *target))
    }

    fn remote(&self, partition: &TopicPartition) -> TopicPartition {
        TopicPartition { topic: self.policy.remote(&partition.topic), partition: partition.partition }
    }

    /// Updates the checkpoints, and returns the partitions for which a group has no translation.
    fn translate(&mut self) -> Vec<Key> {
        let (mut checkpoints, mut untranslated) = (Vec::new(), Vec::new());
        for (key, groups) in self.consumers() {
            let (translation, partition) = (self.store.translation(&key), self.remote(&key.0));
            for (group, CommittedOffset { offset, metadata, .. }) in groups {
                // The start of the mirror skips nothing, whatever is mirrored later.
                let start = (*offset == 0 || self.empty.contains(&key)).then_some(0);
                match translation.as_ref().and_then(|it| it.of(*offset, self.flaw)).or(start) {
                    Some(0) if Flaw::NoCheckpointAtZero.is_on(self.flaw) => {}
                    Some(downstream) => checkpoints.push(Checkpoint {
                        group: group.clone(),
                        partition: partition.clone(),
                        upstream: *offset,
                        downstream,
                        metadata: metadata.clone(),
                    }),
                    None => untranslated.push(key.clone()),
                }
            }
        }
        self.rounds += 1;
        let repeats = self.rounds.is_multiple_of(ROUNDS_PER_REPETITION);
        for checkpoint in checkpoints {
            let known = self.checkpoints.entry(checkpoint.group.clone()).or_default();
            if repeats || known.get(&checkpoint.partition) != Some(&checkpoint) {
                self.changed.insert((checkpoint.group.clone(), checkpoint.partition.clone()));
                known.insert(checkpoint.partition.clone(), checkpoint);
            }
        }
        untranslated
    }

    fn end_round(&mut self, cx: &mut Cx<'_>) {
        let floor = |groups: Vec<(&Str, &CommittedOffset)>| {
            groups.iter().map(|it| it.1.offset).fold(Offset::MAX, Offset::min)
        };
        let floors = self.consumers().into_iter().map(|(key, groups)| (key, floor(groups))).collect();
        self.store.set_floors(cx, floors);
        self.is_untranslated = true;
    }

    /// The next round starts only after this, so the offsets stay those that the store was prepared for.
    fn maybe_translate(&mut self, cx: &mut Cx<'_>) {
        if !self.store.is_loaded() || !std::mem::take(&mut self.is_untranslated) {
            return;
        }
        self.schedule.succeeded(cx.now);
        let unknown: BTreeMap<_, _> =
            self.translate().into_iter().map(|key| (self.remote(&key.0), key)).collect();
        if !unknown.is_empty() && self.admins.is_idle() {
            let call =
                AdminCall::ListOffsets(unknown.keys().map(|partition| (partition.clone(), LATEST)).collect());
            self.admins.call(cx, Side::Target, Step::Ends(unknown), call);
        }
    }
}

impl Machine for CheckpointTask {
    fn handle(&mut self, cx: &mut Cx<'_>, mut input: Input) -> Result<(), Error> {
        self.admins.drive(cx, &mut input);
        self.store.handle(cx, &mut input);
        if self.schedule.starts(cx.now) {
            self.begin_round(cx);
        }
        let is_of_round = |step: &Step| !matches!(step, Step::Ends(_));
        while let Some((step, reply)) = self.admins.reply() {
            let is_last = is_of_round(&step) && !self.admins.running().any(is_of_round);
            self.on_reply(cx, step, reply);
            if is_last {
                self.end_round(cx);
            }
        }
        self.maybe_translate(cx);
        self.sync.handle(cx, &mut input, &self.checkpoints);
        self.latencies.measure(cx.now.monotonic);
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let measure = (self.latencies.acknowledged > 0).then_some(Timestamp(0));
        let clients = [self.admins.next_deadline(), self.store.next_deadline(), self.sync.next_deadline()];
        earliest(clients.into_iter().chain([self.schedule.due_at, measure]))
    }

    fn metrics(&self, into: &mut Metrics) {
        let (source, target) = (("source", &*self.policy.source), ("target", &*self.policy.target));
        for ((group, TopicPartition { topic, partition }), latency_ms) in &self.latencies.last_ms {
            let labels =
                [source, target, ("group", group), ("topic", topic), ("partition", &partition.to_string())];
            into.gauge(LATENCY, "Time to write the last checkpoint.", &labels, *latency_ms);
        }
    }
}

impl SourceTask for CheckpointTask {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        for key in std::mem::take(&mut self.changed) {
            into.push(
                self.checkpoints[&key.0][&key.1].record(self.policy.checkpoints_topic(), cx.now.wall_ms),
            );
            self.latencies.in_flight.push_back((key, cx.now.monotonic));
        }
        Ok(())
    }

    fn stored(&mut self, _written: Option<&Written>) {
        self.latencies.acknowledged += 1;
    }
}
