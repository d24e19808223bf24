//! Keeps the models of a node's logs up to date, from its disk operations and events.

use std::collections::VecDeque;

use bytes::Bytes;
use klamm_core::disk::{DirIndex, DiskOp, DiskStep, LogOp, Owner};
use klamm_core::event::Event;
use klamm_core::probe::{reached, took_effect};
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::types::{
    METADATA_PARTITION, OFFSETS_TOPIC, Offset, SHARE_TOPIC, TRANSACTION_TOPIC, TopicIdPartition,
    TopicPartition,
};

use super::context::Context;
use super::groups::Groups;
use super::log::{Batch, Log, Segment};
use super::settings::AlteredTopics;
use super::transactions::Transactions;
use super::{NodeState, compaction, limits, producers, retention, sessions};

/// The logs of one node.
#[derive(Clone, Debug, Default)]
pub(super) struct Replicas {
    /// Where the logs of planned topics were last created or loaded.
    places: SortedMap<TopicPartition, (TopicIdPartition, DirIndex)>,
    /// Open logs. A log that was corrupt when it was loaded has no model.
    logs: SortedMap<TopicIdPartition, Log>,
    leads: SortedSet<TopicPartition>,
}

impl Replicas {
    pub(super) fn logs(&self) -> impl Iterator<Item = &Log> {
        self.logs.values()
    }

    pub(super) fn leads(&self, name: &TopicPartition) -> bool {
        self.leads.contains(name)
    }

    fn named(&mut self, name: &TopicPartition) -> Option<&mut Log> {
        self.logs.get_mut(&self.places.get(name)?.0)
    }

    fn close(&mut self, name: &TopicPartition) -> Option<Log> {
        self.logs.remove(&self.places.get(name)?.0)
    }

    /// The disk has completed an operation.
    pub(super) fn completed(&mut self, op: &DiskOp) {
        let Owner::Log(id, LogOp::Replace { base, end }) = &op.owner else { return };
        let Some(log) = self.logs.get_mut(id) else { return };
        if let Some(pass) = &mut log.pass {
            let mut batches = core::mem::take(&mut pass.output);
            // An empty segment is not written, and the one before it may have been discarded.
            batches.retain(|batch| batch.base >= *base);
            log.replace((*base, *end), batches);
        }
    }
}

/// The node submits a disk operation.
pub(super) fn submitted(cx: &mut Context<'_>, state: &mut NodeState, op: &DiskOp) {
    let Owner::Log(id, purpose) = &op.owner else { return };
    let mut writes = op.steps.iter().filter_map(|step| match step {
        DiskStep::Write { path, position, data } => Some((path, *position, &data[..])),
        _ => None,
    });
    let reads = |bytes: u32| {
        op.steps
            .iter()
            .any(|step| matches!(step, DiskStep::Read { length, .. } if *length == u64::from(bytes)))
    };
    match purpose {
        LogOp::Append { .. } if *id == METADATA_PARTITION => {
            writes.for_each(|(.., data)| sessions::metadata_appended(cx, state.brokers.is_active(), data));
        }
        LogOp::Append { .. } => writes.for_each(|(_, position, data)| append(cx, state, *id, position, data)),
        LogOp::Create | LogOp::Load => {
            let name = op.steps.iter().find_map(partition_of);
            if let Some(name) = name.filter(|name| cx.cluster.settings.is_planned(&name.topic)) {
                state.replicas.places.insert(name, (*id, op.dir()));
            }
        }
        LogOp::Delete => {
            if let Some(log) = state.replicas.logs.remove(id) {
                state.replicas.leads.remove(&log.name);
            }
        }
        LogOp::Roll { .. } => {
            let has_entries = writes.any(|(path, _, data)| path.name.ends_with(".index") && !data.is_empty());
            reached("index.interval.bytes", has_entries);
        }
        LogOp::Read { .. } => drop(reached("klamm.read.chunk.bytes", reads(cx.config.read_chunk_bytes))),
        LogOp::Compact { began } => {
            reached("log.cleaner.io.buffer.size", reads(cx.config.cleaner_io_buffer_bytes));
            let Some(log) = state.replicas.logs.get_mut(id) else { return };
            let output = writes.find(|(path, ..)| path.name.ends_with(".log.cleaned"));
            if !compaction::step(cx, log, *began, output.map(|(_, position, data)| (position, data))) {
                state.replicas.logs.remove(id);
            }
        }
        LogOp::Replace { base, end } => {
            if let Some(log) = state.replicas.logs.get(id) {
                compaction::replaced(cx, &state.topics, log, *base..*end);
            }
        }
        _ => {}
    }
}

fn partition_of(step: &DiskStep) -> Option<TopicPartition> {
    let (DiskStep::List { path } | DiskStep::CreateDir { path }) = step else { return None };
    let (topic, partition) = path.name.rsplit_once('-')?;
    Some(TopicPartition { topic: topic.into(), partition: partition.parse().ok()? })
}

fn append(cx: &mut Context<'_>, state: &mut NodeState, id: TopicIdPartition, position: u64, data: &[Bytes]) {
    let Some(log) = state.replicas.logs.get_mut(&id) else { return };
    let Some(batch) = Batch::written(data, log.has_records) else {
        state.replicas.logs.remove(&id);
        return;
    };
    if position == 0
        && let Some(closed) = log.segments.iter().rev().nth(1)
    {
        note_full_segment(cx, &log.name.topic, closed.size() + batch.size);
    }
    producers::appended(&mut log.producers, &batch, cx.now, true);
    if state.replicas.leads.contains(&log.name) {
        limits::appended(cx, &state.topics, &log.name, &batch);
    }
    if let Some(groups) = &mut log.groups {
        groups.append(cx, &mut state.members, &batch);
    }
    if let Some(transactions) = &mut log.transactions {
        transactions.append(cx, &batch);
    }
    log.segments.back_mut().expect("a log has an active segment").batches.push(batch);
}

fn note_full_segment(cx: &Context<'_>, topic: &str, bytes: u64) {
    let (key, limit) = match topic {
        OFFSETS_TOPIC => ("offsets.topic.segment.bytes", cx.config.offsets_topic_segment_bytes),
        TRANSACTION_TOPIC => {
            ("transaction.state.log.segment.bytes", cx.config.transaction_topic_segment_bytes)
        }
        SHARE_TOPIC => ("share.coordinator.state.topic.segment.bytes", cx.config.share_topic_segment_bytes),
        _ => return,
    };
    reached(key, bytes > limit.unsigned_abs().into());
}

/// The node reports an event.
pub(super) fn observed(cx: &mut Context<'_>, state: &mut NodeState, event: &Event) {
    let replicas = &mut state.replicas;
    match event {
        Event::LogLoaded { partition, log_start_offset, log_end_offset } => {
            retention::allow_start(cx, partition, *log_start_offset);
            let before = replicas.close(partition);
            let Some(mut log) = load(cx, replicas, partition, (*log_start_offset, *log_end_offset)) else {
                return;
            };
            // A coordinator keeps running while its log moves to another directory.
            if let Some(before) = before {
                (log.groups, log.transactions) = (before.groups, before.transactions);
            }
            replicas.logs.insert(log.id, log);
            coordinate(cx, state, partition);
        }
        Event::LeaderElected { partition, .. } => {
            replicas.leads.insert(partition.clone());
            coordinate(cx, state, partition);
        }
        Event::FollowerOf { partition, .. } => {
            replicas.leads.remove(partition);
            if let Some(log) = replicas.named(partition) {
                (log.groups, log.transactions) = (None, None);
            }
        }
        Event::LogTruncated { partition, .. } => drop(replicas.close(partition)),
        Event::LogDirFailed { dir, .. } => {
            let is_there = |name: &TopicPartition| replicas.places.get(name).is_some_and(|it| it.1 != *dir);
            replicas.logs.retain(|_, log| is_there(&log.name));
        }
        Event::SegmentRolled { partition, base } => {
            if let Some(log) = replicas.named(partition) {
                log.segments.push_back(Segment { base: *base, batches: Vec::new() });
                log.raise_start(log.start);
            }
        }
        Event::LogStartMoved { partition, log_start_offset, cause } => match replicas.named(partition) {
            Some(log) => {
                retention::start_moved(cx, &state.topics, log, *log_start_offset, *cause);
                log.raise_start(*log_start_offset);
            }
            None => retention::allow_start(cx, partition, *log_start_offset),
        },
        Event::ScrubCompleted { .. } => took_effect("klamm.scrub.interval.ms"),
        _ => {}
    }
}

/// Reads a log from the disk, as the node has just done.
fn load(
    cx: &Context<'_>,
    replicas: &Replicas,
    name: &TopicPartition,
    (start, end): (Offset, Offset),
) -> Option<Log> {
    let (id, dir) = *replicas.places.get(name)?;
    let has_records = AlteredTopics::needs_records(cx, &name.topic);
    let mut segments = VecDeque::new();
    for (base, bytes) in cx.machine.disk.segments_by_base(dir, &name.to_string()) {
        if base <= end {
            let batches = if base < end { Batch::all(bytes, end, has_records)? } else { Vec::new() };
            segments.push_back(Segment { base, batches });
        }
    }
    segments.back()?;
    let mut producers = SortedMap::new();
    let batches = segments.iter().flat_map(|segment| &segment.batches).filter(|batch| batch.end > start);
    batches.for_each(|batch| producers::appended(&mut producers, batch, cx.now, false));
    let (name, pass, groups, transactions) = (name.clone(), None, None, None);
    let mut log = Log { id, name, has_records, start, segments, pass, producers, groups, transactions };
    log.raise_start(start);
    Some(log)
}

/// Replays the log of a coordinator's partition, if the node leads it.
fn coordinate(cx: &Context<'_>, state: &mut NodeState, name: &TopicPartition) {
    state.overdue.clear();
    let leads = state.replicas.leads(name);
    let Some(log) = state.replicas.named(name).filter(|_| leads) else { return };
    match &*name.topic {
        OFFSETS_TOPIC if log.groups.is_none() => {
            let groups = Groups::replay(cx.now.monotonic, log.batches());
            state.members.loaded(cx, &groups);
            log.groups = Some(groups);
        }
        TRANSACTION_TOPIC if log.transactions.is_none() => {
            log.transactions = Some(Transactions::replay(log.batches()));
        }
        _ => {}
    }
}
