//! Compares the logs of both clusters, and judges every checkpoint by them.

use std::collections::{BTreeMap, BTreeSet};

use klamm_common::types::{Offset, TopicPartition};
use klamm_connect_mirror::Checkpoint;
use klamm_service::{Event, Str};
use klamm_sim_host::waivers::MIRRORED_DUPLICATES;
use klamm_sim_host::{CheckCode, Checker, LoggedRecord, Observation, Origin, Stage, committed_records};
use klamm_wire::messages::Request;

use super::failover::CONSUMED;
use super::groups::{COMMITS, FOUND, GROUPS};
use super::{A, B, EVENTS, ORDERS, REPLIES, settings};
use crate::connect::failures::Failures;
use crate::support::{event, field};

pub(super) const COPY: CheckCode = CheckCode::new(
    "MIRROR",
    "a mirrored topic lacks a record, has it changed or out of order, or has it twice under exactly-once",
);
pub(super) const OFFSET: CheckCode =
    CheckCode::new("TRANSLATE", "a consumer that continues at a translated offset would skip a record");
pub(super) const LOOP: CheckCode =
    CheckCode::new("LOOP", "a topic was mirrored back to the cluster that it came from");

const CHECKPOINTS: &str = "A.checkpoints.internal";

/// A group, and a partition by its name in the target.
type Key = (Str, TopicPartition);

/// The committed records of a partition and of its mirror.
struct Pair {
    source: Vec<LoggedRecord>,
    target: Vec<LoggedRecord>,
}

impl Pair {
    /// The offset in the source of a record of the target. Values are unique.
    fn upstream(&self, copy: &LoggedRecord) -> Option<Offset> {
        let is_original =
            |it: &&LoggedRecord| (&it.key, &it.value, &it.headers) == (&copy.key, &copy.value, &copy.headers);
        self.source.iter().find(is_original).map(|original| original.offset)
    }

    fn has_last(&self) -> bool {
        self.source.last().is_none_or(|last| self.target.iter().any(|copy| copy.value == last.value))
    }

    fn difference(&self, is_exactly_once: bool) -> Option<String> {
        let (mut originals, mut seen) = (self.source.iter(), BTreeSet::new());
        self.target.iter().find_map(|copy| {
            let at = copy.offset;
            let Some(upstream) = self.upstream(copy) else {
                return Some(format!("the record at offset {at} is no committed record of the source"));
            };
            if !seen.insert(upstream) {
                return is_exactly_once
                    .then(|| format!("offset {at} repeats the source's offset {upstream}"));
            }
            let expected = originals.next().map_or(-1, |original| original.offset);
            (upstream != expected)
                .then(|| format!("offset {at} has the source's offset {upstream} before {expected}"))
        })
    }

    /// Why a consumer at `upstream` in the source must not continue at `downstream`.
    fn danger(&self, upstream: Offset, downstream: Offset) -> Option<String> {
        let end = self.target.last().map_or(0, |last| last.offset + 1);
        let mut before = self.target.iter().take_while(|copy| copy.offset < downstream);
        match before.find(|copy| self.upstream(copy) >= Some(upstream)) {
            Some(skipped) => Some(format!("which is after the unconsumed record at {}", skipped.offset)),
            None => (downstream > end).then(|| format!("but the mirrored records end at {end}")),
        }
    }

    /// How many records a consumer would read again, and how many duplicates are ahead of it.
    fn rereads(&self, upstream: Offset, downstream: Offset) -> (usize, usize) {
        let (mut seen, mut again, mut duplicates) = (BTreeSet::new(), 0, 0);
        for copy in &self.target {
            let original = self.upstream(copy);
            let is_duplicate = !seen.insert(original);
            if copy.offset >= downstream {
                again += usize::from(original < Some(upstream));
                duplicates += usize::from(is_duplicate);
            }
        }
        (again, duplicates)
    }
}

pub(super) struct MirrorChecker {
    is_exactly_once: bool,
    /// Of the topic of orders.
    partitions: i32,
    /// The last offsets that the groups have committed in the source.
    committed: BTreeMap<Key, Offset>,
    /// The last offsets that the groups were seen to have in the target.
    synced: BTreeMap<Key, Offset>,
    /// Each offset that was seen there, with the highest offset that the group had committed in the source by then.
    history: BTreeSet<(Key, Offset, Offset)>,
    highest: BTreeMap<Key, Offset>,
    failures: Failures,
    has_copied_acl: bool,
    /// As they were last read.
    checkpoints: Vec<Checkpoint>,
    /// The numbers that the consumer has read in either cluster, by the name of their mirror.
    consumed: BTreeSet<(TopicPartition, u64)>,
}

impl MirrorChecker {
    pub(super) fn new(is_exactly_once: bool, partitions: i32) -> Self {
        let (committed, synced, highest, failures, checkpoints) = Default::default();
        Self {
            is_exactly_once,
            partitions,
            committed,
            synced,
            history: BTreeSet::new(),
            highest,
            failures,
            checkpoints,
            consumed: BTreeSet::new(),
            has_copied_acl: false,
        }
    }

    /// By the name of the mirror. The error is a partition that has no complete replica.
    fn pairs(&self, stage: &Stage) -> Result<BTreeMap<TopicPartition, Pair>, String> {
        let mut pairs = BTreeMap::new();
        for (from, to, topic, partitions) in
            [(A, B, ORDERS, self.partitions), (A, B, EVENTS, 1), (B, A, REPLIES, 1)]
        {
            let remote: Str = format!("{from}.{topic}").into();
            let (source, target) =
                (logs(stage, from, topic, partitions)?, logs(stage, to, &remote, partitions)?);
            for (partition, (source, target)) in (0..).zip(source.into_iter().zip(target)) {
                pairs.insert(TopicPartition { topic: remote.clone(), partition }, Pair { source, target });
            }
        }
        Ok(pairs)
    }

    fn check_safety(
        &self,
        stage: &mut Stage,
        pairs: &BTreeMap<TopicPartition, Pair>,
        checkpoints: &[Checkpoint],
    ) {
        for (partition, pair) in pairs {
            if let Some(sentence) = pair.difference(self.is_exactly_once) {
                return stage.violate(COPY, partition, sentence);
            }
        }
        let emitted = checkpoints.iter().map(|it| (&it.group, &it.partition, it.upstream, it.downstream));
        let synced = self
            .history
            .iter()
            .map(|((group, partition), downstream, upstream)| (group, partition, *upstream, *downstream));
        for (group, partition, upstream, downstream) in emitted.chain(synced) {
            if let Some(danger) = pairs[partition].danger(upstream, downstream) {
                let sentence = format!(
                    "offset {upstream} of the group {group} was translated to {downstream}, {danger}"
                );
                return stage.violate(OFFSET, partition, sentence);
            }
        }
    }

    /// The first record that the consumer has not read. It must not have read a later one.
    fn unconsumed(&self, stage: &mut Stage, partition: &TopicPartition, pair: &Pair) -> Option<String> {
        let is_consumed = |record: &LoggedRecord| {
            record.number().is_some_and(|number| self.consumed.contains(&(partition.clone(), number)))
        };
        let first = pair.source.iter().position(|record| !is_consumed(record))?;

        let offset = pair.source[first].offset;
        if pair.source[first..].iter().any(is_consumed) {
            stage.violate(
                OFFSET,
                partition,
                format!("the consumer has skipped the source's offset {offset} in its failover"),
            );
        }
        Some(format!("the consumer has not read the source's offset {offset} of {partition}"))
    }

    /// What a group still lacks for an exact failover in a partition.
    fn lack(&self, key: &Key, pair: &Pair, checkpoint: Option<&Checkpoint>) -> Option<String> {
        let Some(&upstream) = self.committed.get(key) else {
            return Some("has committed no offset".to_owned());
        };
        let Some(&Checkpoint { downstream, .. }) = checkpoint.filter(|it| it.upstream == upstream) else {
            return Some(format!("has no checkpoint for its offset {upstream}"));
        };
        let (again, duplicates) = pair.rereads(upstream, downstream);
        if again > 2 * duplicates {
            return Some(format!(
                "would read records again, because {upstream} is translated to {downstream}"
            ));
        }
        // An offset moves back in the target only until the task restarts.
        let is_synced = |synced: &Offset| *synced >= downstream;
        (!self.synced.get(key).is_some_and(is_synced))
            .then(|| format!("lacks the offset {downstream} in the target"))
    }
}

/// Kafka's checkpoint connector translates with the offset syncs if it takes over. Each must name a record and its copy.
fn check_offset_syncs(stage: &mut Stage, pairs: &BTreeMap<TopicPartition, Pair>) {
    let number = |bytes: &[u8]| bytes.iter().fold(0, |number, byte| number << 8 | i64::from(*byte));
    for (cluster, other) in [(A, B), (B, A)] {
        let syncs = committed_records(stage, cluster, &format!("mm2-offset-syncs.{other}.internal"));
        for (key, value) in syncs.into_iter().flatten().filter_map(|record| record.key.zip(record.value)) {
            let (topic, partition) = key[2..].split_at(key.len() - 6);
            let is_meant = |name: &TopicPartition| {
                name.topic.as_bytes()[2..] == *topic && i64::from(name.partition) == number(partition)
            };
            let Some((name, pair)) = pairs.iter().find(|(name, _)| is_meant(name)) else { continue };

            let (upstream, downstream) = (number(&value[..8]), number(&value[8..]));
            let copy = pair.target.iter().find(|copy| copy.offset == downstream);
            stage.compared(OFFSET, 1);
            if copy.and_then(|copy| pair.upstream(copy)) != Some(upstream) {
                stage.violate(
                    OFFSET,
                    name,
                    format!("an offset sync maps {upstream} to {downstream}, which is not its copy"),
                );
            }
        }
    }
}

/// The records of each partition.
fn logs(
    stage: &Stage,
    cluster: &str,
    topic: &str,
    partitions: i32,
) -> Result<Vec<Vec<LoggedRecord>>, String> {
    let exists = |partition| {
        stage
            .committed_batches(usize::from(cluster == B), &TopicPartition { topic: topic.into(), partition })
            .is_some()
    };
    let records = committed_records(stage, cluster, topic).filter(|_| (0..partitions).all(exists));
    let records =
        records.ok_or_else(|| format!("the cluster {cluster} lacks a complete replica of {topic}"))?;
    Ok((0..partitions)
        .map(|partition| records.iter().filter(|it| it.partition == partition).cloned().collect())
        .collect())
}

fn key(event: &Event, prefix: &str) -> Key {
    let text = |name| event.text(name).expect("the event has this field");
    let topic = format!("{prefix}{}", text("topic")).into();
    (text("group").into(), TopicPartition { topic, partition: field(event, "partition") as i32 })
}

impl Checker for MirrorChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        match observation {
            Observation::Request(Request::CreateTopics(request)) => {
                stage.compared(LOOP, request.topics.len());
                let mut names = request.topics.iter().map(|topic| &topic.name);
                if let Some(name) = names.find(|name| name.starts_with("A.B.") || name.starts_with("B.A.")) {
                    stage.violate(LOOP, origin, format!("creates the topic {name}"));
                }
            }
            Observation::Request(Request::CreateAcls(request)) => {
                self.has_copied_acl |= settings::copies_acl(request)
            }
            _ if origin.process.starts_with("to-") => self.failures.observe(stage, origin, observation),
            _ => match event(stage, origin, observation) {
                Some(event) if event.name == COMMITS => {
                    let (key, offset) = (key(event, "A."), field(event, "offset"));
                    self.highest.entry(key.clone()).and_modify(|it| *it = offset.max(*it)).or_insert(offset);
                    self.committed.insert(key, offset);
                }
                Some(event) if event.name == CONSUMED => {
                    stage.count(
                        "record consumed after a failover",
                        usize::from(event.text("cluster") == Some(B)),
                    );
                    let topic = event.text("topic").unwrap_or_default().into();
                    let partition = TopicPartition { topic, partition: field(event, "partition") as i32 };
                    self.consumed.insert((partition, field(event, "number").cast_unsigned()));
                }
                Some(event) if event.name == FOUND => {
                    let (key, offset) = (key(event, ""), field(event, "offset"));
                    self.history.insert((key.clone(), offset, self.highest[&key]));
                    self.synced.insert(key, offset);
                }
                _ => {}
            },
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        if !self.has_copied_acl || !settings::has_copied_retention(stage) {
            return Some(format!(
                "the target lacks {} of the source",
                if self.has_copied_acl { "a setting" } else { "an ACL" }
            ));
        }
        let (pairs, mut checkpoints) =
            match self.pairs(stage).and_then(|it| Ok((it, logs(stage, B, CHECKPOINTS, 1)?))) {
                Ok(found) => found,
                Err(missing) => return Some(missing),
            };
        if let Some((partition, _)) = pairs.iter().find(|(_, pair)| !pair.has_last()) {
            return Some(format!("{partition} lacks the last record of its source"));
        }
        let decode = |record: LoggedRecord| {
            record.key.zip(record.value).and_then(|(key, value)| Checkpoint::decode(key, value))
        };
        let checkpoints: Vec<_> =
            checkpoints.remove(0).into_iter().map(|it| decode(it).expect("a checkpoint")).collect();
        self.check_safety(stage, &pairs, &checkpoints);
        self.checkpoints.clone_from(&checkpoints);
        let mirrored = pairs.iter().filter(|(partition, _)| partition.topic.starts_with(A));
        if let Some(missing) =
            mirrored.clone().find_map(|(partition, pair)| self.unconsumed(stage, partition, pair))
        {
            return Some(missing);
        }
        mirrored.flat_map(|mirrored| GROUPS.map(|group| (group, mirrored))).find_map(
            |(group, (partition, pair))| {
                let last = checkpoints.iter().rfind(|it| *it.group == *group && it.partition == *partition);
                let lack = self.lack(&(group.into(), partition.clone()), pair, last)?;
                Some(format!("in {partition}, the group {group} {lack}"))
            },
        )
    }

    /// Mostly counts: the other comparisons are repeated until the run has finished.
    fn check(&mut self, stage: &mut Stage) {
        let pairs = self.pairs(stage).expect("the run has waited for them");
        check_offset_syncs(stage, &pairs);
        stage.compared(COPY, pairs.values().map(|pair| pair.target.len()).sum());
        stage.compared(OFFSET, self.checkpoints.len() + self.history.len() + self.consumed.len());

        let last: BTreeMap<_, _> =
            self.checkpoints.iter().map(|last| ((&last.group, &last.partition), last)).collect();
        for checkpoint in last.values().filter(|checkpoint| GROUPS.contains(&&*checkpoint.group)) {
            let (again, duplicates) =
                pairs[&checkpoint.partition].rereads(checkpoint.upstream, checkpoint.downstream);
            assert!(again == 0 || stage.waives(&MIRRORED_DUPLICATES, again <= 2 * duplicates));
        }
    }
}
