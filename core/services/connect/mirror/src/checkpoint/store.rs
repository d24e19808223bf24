//! Follows the topic of runs, and keeps those that the task's groups can still need.
//!
//! The runs below the slowest group of a partition are dropped. If a group moves back or is new, the topic is read again.

use std::collections::BTreeMap;

use klamm_client::consumer::ConsumerRecord;
use klamm_common::types::{Offset, TopicPartition};
use klamm_connect_api::{Cx, Input};
use klamm_service::state_topic::{ClusterAccess, StateEvent, StateTopic};
use klamm_service::{DefinedCluster, Event, Timestamp};
use klamm_wire::Str;

use crate::admin::warn;
use crate::runs::{Incarnation, RunRecord};
use crate::translation::{Runs, Translation};

/// How many runs are read at least between two attempts to drop some.
const READ_RUNS_MIN: usize = 50_000;

/// A partition of the source, by its name there.
pub(super) type Key = (TopicPartition, Incarnation);

#[derive(Clone, Debug)]
pub(super) struct RunStore {
    topic: Str,
    cluster: DefinedCluster,
    /// `None` until the offsets of the groups are known.
    reader: Option<StateTopic>,
    partitions: BTreeMap<Key, Runs>,
    /// The lowest offset of any group in each partition that has one.
    floors: BTreeMap<Key, Offset>,
    /// How many more runs are read before some are dropped.
    allowance: usize,
    has_warned: bool,
}

impl RunStore {
    pub(super) fn new(topic: Str, cluster: DefinedCluster) -> Self {
        Self {
            topic,
            cluster,
            reader: None,
            partitions: BTreeMap::new(),
            floors: BTreeMap::new(),
            allowance: READ_RUNS_MIN,
            has_warned: false,
        }
    }

    /// Whether the runs are complete for the floors. After compaction, a part of the topic has gaps that mean nothing.
    pub(super) fn is_loaded(&self) -> bool {
        self.reader.as_ref().is_some_and(StateTopic::is_loaded)
    }

    pub(super) fn translation(&self, key: &Key) -> Option<Translation> {
        self.partitions.get(key).map(Runs::translation)
    }

    /// From now on, only offsets from these on are translated.
    pub(super) fn set_floors(&mut self, cx: &mut Cx<'_>, floors: BTreeMap<Key, Offset>) {
        let lacks = |(key, floor): (&Key, &Offset)| {
            self.partitions.get(key).is_some_and(|runs| runs.has_dropped(*floor))
        };
        if self.reader.is_none() || floors.iter().any(lacks) {
            self.reload(cx);
        }
        (self.floors, self.has_warned) = (floors, false);
        self.drop_unneeded();
    }

    pub(super) fn handle(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        let Some(reader) = &mut self.reader else { return };
        reader.drive(cx, input);
        while let Some(event) = self.reader.as_mut().and_then(|reader| reader.event(cx)) {
            match event {
                StateEvent::Records(records) => {
                    records.into_iter().for_each(|record| self.on_record(cx, record))
                }
                StateEvent::Replaced => self.partitions.clear(),
                StateEvent::Unreadable(error) if error.is_missing() => {
                    self.warn(cx, "the topic does not exist yet; Klamm's MirrorSourceConnector creates it");
                }
                StateEvent::Unreadable(error) => self.warn(cx, error),
                _ => {}
            }
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        self.reader.as_ref()?.next_deadline()
    }

    fn reload(&mut self, cx: &mut Cx<'_>) {
        cx.observe(Event::debug("reading the runs").with("topic", self.topic.clone()));
        let reader = StateTopic::open(cx, &ClusterAccess::defined(&self.cluster), self.topic.clone());
        if let Some(old) = self.reader.replace(reader) {
            old.close(cx);
        }
        self.partitions.clear();
    }

    fn on_record(&mut self, cx: &mut Cx<'_>, record: ConsumerRecord) {
        // A tombstone removes runs that no group needs.
        let Some((key, value)) = record.key.zip(record.value) else { return };
        let Some(RunRecord { partition, incarnation, runs }) = RunRecord::decode(key, &value) else {
            return self
                .warn(cx, format!("the record at offset {} is invalid, and is ignored", record.offset));
        };
        self.allowance = self.allowance.saturating_sub(runs.len());
        let known = self.partitions.entry((partition, incarnation)).or_default();
        runs.into_iter().for_each(|run| known.insert(run));
        if self.allowance == 0 {
            self.drop_unneeded();
        }
    }

    fn drop_unneeded(&mut self) {
        for (key, runs) in &mut self.partitions {
            runs.drop_below(self.floors.get(key).copied().unwrap_or(Offset::MAX));
        }
        self.allowance = self.partitions.values().map(Runs::len).sum::<usize>().max(READ_RUNS_MIN);
    }

    /// At most once for each round of checkpoints.
    fn warn(&mut self, cx: &mut Cx<'_>, reason: impl std::fmt::Display) {
        if !std::mem::replace(&mut self.has_warned, true) {
            warn(cx, "cannot read runs", &self.topic, reason);
        }
    }
}
