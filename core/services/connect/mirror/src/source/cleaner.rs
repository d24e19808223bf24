//! Removes the runs of records that the source has deleted, because no group can be there any more.
//!
//! A pass lists the source's log start offsets, reads the topic of runs, and writes tombstones. The newest key of a partition stays.

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_client::admin::{AdminCall, AdminReply};
use klamm_client::consumer::ConsumerRecord;
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_common::types::{Offset, TopicPartition};
use klamm_connect_api::{Cx, Input};
use klamm_service::state_topic::{ClusterAccess, ReadError, StateEvent, StateTopic};
use klamm_service::{Client, DefinedCluster, Event, Timestamp, earliest};
use klamm_wire::Str;

use super::topics::{Mirrored, partitions};
use crate::admin::{Admins, reason, warn};
use crate::flow::{Flow, Side};
use crate::runs::{Incarnation, RunRecord};
use crate::schedule::Schedule;

/// The timestamp with which `ListOffsets` asks for the log start offset.
const EARLIEST: i64 = -2;
/// Reading pauses while more tombstones are unacknowledged.
const TOMBSTONES_MAX: usize = 10_000;
const STEP: &str = "cannot remove old runs";

#[derive(Clone, Debug)]
pub(super) struct Cleaner {
    topic: Str,
    admins: Admins<()>,
    reader: DefinedCluster,
    writer: DefinedCluster,
    schedule: Schedule,
    pass: Option<Box<Pass>>,
}

#[derive(Clone, Debug)]
struct Pass {
    reader: StateTopic,
    producer: Client<Producer>,
    finder: Finder,
    sent: usize,
    unacknowledged: usize,
    is_read: bool,
}

/// Finds the keys that are no longer needed, in one pass over the topic.
#[derive(Clone, Debug, Default)]
struct Finder {
    /// The incarnation and the log start offset of each mirrored partition.
    starts: BTreeMap<TopicPartition, (Incarnation, Offset)>,
    newest: BTreeMap<(TopicPartition, Incarnation), Key>,
}

#[derive(Clone, Debug)]
struct Key {
    bytes: Bytes,
    downstream: Offset,
    upstream_end: Offset,
}

impl Finder {
    /// The key that this record makes unnecessary, if any.
    fn obsolete(&mut self, bytes: Bytes, record: RunRecord) -> Option<Bytes> {
        let &(incarnation, start) = self.starts.get(&record.partition)?;
        let start = if incarnation == record.incarnation { start } else { Offset::MAX };
        let (first, last) = (record.runs.first()?, record.runs.last()?);
        let key = Key { bytes, downstream: first.downstream, upstream_end: last.upstream_end() };
        let newest = self.newest.entry((record.partition, record.incarnation)).or_insert_with(|| key.clone());
        if key.downstream < newest.downstream {
            return None;
        }
        let previous = std::mem::replace(newest, key);
        let is_obsolete =
            previous.downstream < first.downstream && previous.upstream_end.max(first.from) <= start;
        is_obsolete.then_some(previous.bytes)
    }
}

impl Cleaner {
    pub(super) fn new(
        cx: &Cx<'_>,
        flow: &Flow,
        source: &DefinedCluster,
        reader: &DefinedCluster,
        writer: &DefinedCluster,
    ) -> Self {
        Self {
            topic: flow.policy.runs_topic(),
            admins: Admins::new(flow, source, source),
            reader: reader.clone(),
            writer: writer.clone(),
            schedule: Schedule::delayed(cx.now, flow.seconds_as_ms("offset-runs.cleanup.interval.seconds")),
            pass: None,
        }
    }

    pub(super) fn handle(&mut self, cx: &mut Cx<'_>, input: &mut Input, topics: &Mirrored) {
        self.admins.drive(cx, input);
        if self.schedule.starts(cx.now) {
            let call =
                AdminCall::ListOffsets(partitions(topics).map(|partition| (partition, EARLIEST)).collect());
            self.admins.call(cx, Side::Source, (), call);
        }
        if let Some(((), reply)) = self.admins.reply() {
            self.admins.disconnect(cx);
            if let Ok(AdminReply::Offsets(offsets)) = reply {
                let starts = offsets.into_iter().filter_map(|(partition, listed)| {
                    let start = (topics.get(&partition.topic)?.incarnation, listed.ok()?.offset);
                    Some((partition, start))
                });
                self.begin(cx, Finder { starts: starts.collect(), ..Finder::default() });
            } else {
                warn(cx, STEP, &self.topic, reason(&reply));
                self.schedule.succeeded(cx.now);
            }
        }
        let Some(result) = self.pass.as_mut().and_then(|pass| pass.handle(cx, input, &self.topic)) else {
            return;
        };
        let Pass { reader, producer, sent, .. } = *self.pass.take().expect("it has just ended");
        reader.close(cx);
        producer.close(cx);
        match result {
            Ok(()) => cx.observe(Event::debug("removed old runs").with("keys", sent)),
            Err(reason) => warn(cx, STEP, &self.topic, reason),
        }
        self.schedule.succeeded(cx.now);
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        let pass =
            self.pass.iter().flat_map(|pass| [pass.reader.next_deadline(), pass.producer.next_deadline()]);
        earliest(pass.chain([self.admins.next_deadline(), self.schedule.due_at]))
    }

    fn begin(&mut self, cx: &mut Cx<'_>, finder: Finder) {
        let reader = StateTopic::open(cx, &ClusterAccess::defined(&self.reader), self.topic.clone());
        let producer = Client::open_in(cx, &self.writer, |mut cluster, rng| {
            cluster.allow_auto_create_topics = false;
            let delivery_timeout_ms = cluster.request_timeout_ms.saturating_add(120_000);
            Producer::new(ProducerConfig { cluster, delivery_timeout_ms, ..ProducerConfig::default() }, rng)
        });
        self.pass =
            Some(Box::new(Pass { reader, producer, finder, sent: 0, unacknowledged: 0, is_read: false }));
    }
}

impl Pass {
    /// The result, once the pass has ended.
    fn handle(&mut self, cx: &mut Cx<'_>, input: &mut Input, topic: &Str) -> Option<Result<(), String>> {
        self.reader.drive(cx, input);
        self.producer.drive(cx, input);
        let was_full = self.unacknowledged > TOMBSTONES_MAX;
        while let Some(event) = self.reader.event(cx) {
            match event {
                StateEvent::Records(records) if !self.is_read => self.on_records(cx, topic, records),
                StateEvent::Loaded => self.is_read = true,
                StateEvent::Unreadable(error @ ReadError::Topic(_)) => return Some(Err(error.to_string())),
                _ => {}
            }
        }
        while let Some(outcome) = self.producer.outcome() {
            match outcome {
                ProducerOutcome::Delivered { .. } => self.unacknowledged -= 1,
                ProducerOutcome::Failed { reason, .. } => return Some(Err(reason.to_string())),
                _ => {}
            }
        }
        if was_full != (self.unacknowledged > TOMBSTONES_MAX) {
            self.reader.set_paused(cx, !was_full);
        }
        (self.is_read && self.unacknowledged == 0).then_some(Ok(()))
    }

    fn on_records(&mut self, cx: &mut Cx<'_>, topic: &Str, records: Vec<ConsumerRecord>) {
        for ConsumerRecord { key, value, .. } in records {
            let decoded =
                key.zip(value).and_then(|(key, value)| Some((key.clone(), RunRecord::decode(key, &value)?)));
            if let key @ Some(_) = decoded.and_then(|(key, record)| self.finder.obsolete(key, record)) {
                let tombstone = ProducerRecord {
                    topic: topic.clone(),
                    partition: Some(0),
                    key,
                    ..ProducerRecord::default()
                };
                (self.sent, self.unacknowledged) = (self.sent + 1, self.unacknowledged + 1);
                self.producer.command(cx, ProducerCommand::Send(RecordId(self.sent as u64), tombstone));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runs::Run;

    #[test]
    fn a_key_is_removed_once_a_later_one_covers_the_log_start() {
        let partition = TopicPartition { topic: "t".into(), partition: 0 };
        let mut finder =
            Finder { starts: [(partition.clone(), (Incarnation(1), 25))].into(), ..Finder::default() };
        let mut read = |incarnation, upstream, count| {
            let run = Run { from: upstream, upstream, downstream: upstream, count, is_transactional: true };
            let record = RunRecord {
                partition: partition.clone(),
                incarnation: Incarnation(incarnation),
                runs: vec![run],
            };
            finder.obsolete(format!("{upstream}").into(), record)
        };
        let removed = [read(1, 0, 5), read(1, 0, 20), read(1, 20, 2), read(1, 20, 10), read(1, 30, 10)];
        assert_eq!(removed, [None, None, Some("0".into()), None, None]);
        assert_eq!([read(2, 90, 5), read(2, 95, 5)], [None, Some("90".into())], "of an earlier topic");
    }
}
