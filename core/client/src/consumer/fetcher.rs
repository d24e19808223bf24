//! Fetching: requests to leaders, and records out of their answers.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::batch::{BatchError, BatchView, Batches, ControlRecordType};
use klamm_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use klamm_wire::messages::fetch_response::{
    AbortedTransaction, EpochEndOffset, LeaderIdAndEpoch, PartitionData,
};
use klamm_wire::messages::{FetchRequest, FetchResponse};
use klamm_wire::{ApiKey, ErrorCode, Str, Uuid};

use super::subscription::{PartitionState, Position, held_bytes};
use super::{Consumer, ConsumerError, ConsumerOutcome, ConsumerRecord, Effects, Isolation, OffsetReset, Tag};
use crate::cluster::CurrentLeader;
use crate::{ClientEffect, ErrorClass, NodeRef};
use klamm_common::flaw::Flaw;
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::Now;
use klamm_common::types::{BrokerId, LeaderEpoch, Offset, TopicPartition};

/// The last version that names topics; later ones carry their ids.
const LAST_VERSION_WITH_NAMES: i16 = 12;
/// The first version in which a fetch says what was read last, and hears where that has become another history.
const EPOCHS_SINCE: i16 = 12;
/// The first version in which consumers name their rack.
const RACK_SINCE: i16 = 11;
/// How often a broker is asked for some partitions while another one of it is full.
const BRIEF_INTERVAL_MS: i64 = 100;
/// Without a fetch session: every request names all its partitions (KIP-227).
const SESSIONLESS_EPOCH: i32 = -1;

/// What a fetch was sent for: the partition and its serial.
pub(super) type Fetched = Vec<(TopicPartition, u64)>;

impl Consumer {
    /// Sends a fetch to every broker that has none, for all partitions that can use one: to their leaders, or to the
    /// replicas that leaders have named (KIP-392).
    pub(super) fn maybe_fetch(&mut self, now: Now, fx: &mut Effects) {
        self.leave_useless_replicas(now);
        let ahead = usize::try_from(self.config.max_partition_fetch_bytes).unwrap_or(usize::MAX);
        let mut leaders: SortedMap<NodeRef, Vec<TopicPartition>> = SortedMap::new();
        let mut leaderless = false;
        for (name, state) in self.partitions.iter() {
            if !state.is_fetchable(now.monotonic, ahead) {
                continue;
            }
            match self.source(name, state) {
                Some(leader) => leaders.entry(leader).or_default().push(name.clone()),
                None => leaderless = true,
            }
        }
        if leaderless {
            self.cluster.refresh_metadata();
        }
        let full = self.full_sources(ahead);
        for (leader, partitions) in leaders {
            let is_brief = full.contains(&leader);
            let rests = is_brief && self.brief_at.get(&leader).is_some_and(|at| *at > now.monotonic);
            if !rests && !self.fetching.contains(&leader) && self.cluster.is_ready(now, &leader, fx) {
                self.send_fetch(now, &leader, &partitions, is_brief, fx);
            }
        }
    }

    /// Whom a partition is read from: the replica that its leader has named, or the leader.
    pub(super) fn source(&self, name: &TopicPartition, state: &PartitionState) -> Option<NodeRef> {
        let preferred = state.preferred().and_then(|id| self.cluster.broker(id));
        preferred.or_else(|| self.cluster.leader(&name.topic, name.partition))
    }

    /// Goes back to the leaders of partitions whose replica is gone, cannot be reached, or was named long ago.
    fn leave_useless_replicas(&mut self, now: Now) {
        let cluster = &self.cluster;
        let is_there = |id: BrokerId| {
            let node = cluster.broker(id)?;
            // `None` while it is busy or being connected to.
            let free_at = cluster.can_send_at(&node, now.monotonic, usize::MAX);
            Some(free_at.is_none_or(|at| at <= now.monotonic))
        };
        for (_, state) in self.partitions.iter_mut() {
            let Some(replica) = state.preferred() else { continue };
            if state.is_preference_over(now.monotonic) || is_there(replica) != Some(true) {
                state.prefer_leader();
            }
        }
    }

    /// Brokers of which a partition has as much buffered as it may. A fetch for the others alone must not wait there until they have
    /// something, for that one would wait with them.
    pub(super) fn full_sources(&self, ahead: usize) -> SortedSet<NodeRef> {
        let is_full = |state: &PartitionState| !state.paused && state.buffered_bytes >= ahead;
        let full = self.partitions.iter().filter(|(_, state)| is_full(state));
        full.filter_map(|(name, state)| self.source(name, state)).collect()
    }

    /// A brief fetch does not wait at the broker.
    fn send_fetch(
        &mut self,
        now: Now,
        leader: &NodeRef,
        partitions: &[TopicPartition],
        is_brief: bool,
        fx: &mut Effects,
    ) {
        let Some(version) = self.cluster.version(leader, ApiKey::Fetch, i16::MAX) else {
            return self.report(ConsumerError::Unsupported(ApiKey::Fetch), fx);
        };
        let by_name = version <= LAST_VERSION_WITH_NAMES;
        let mut topics: SortedMap<Str, FetchTopic> = SortedMap::new();
        let mut fetched = Fetched::new();
        let mut names_rack = version >= RACK_SINCE;
        let names_epochs = version >= EPOCHS_SINCE && !self.config.cluster.has_flaw(Flaw::ConsumerReadsOn);
        for name in partitions {
            let metadata = self.cluster.metadata.topics.get(&name.topic).expect("it has a leader");
            let leader_epoch = metadata.partitions.get(&name.partition).map_or(-1, |p| p.leader_epoch);
            let topic = topics.entry(name.topic.clone()).or_insert_with(|| FetchTopic {
                topic: if by_name { name.topic.clone() } else { Str::default() },
                topic_id: if by_name { Uuid::ZERO } else { metadata.topic_id },
                partitions: vec![],
            });
            let state = self.partitions.get_mut(name).expect("just listed");
            state.in_flight = true;
            let last_fetched_epoch = state.last_fetched_epoch(metadata.topic_id);
            names_rack &= !state.asks_leader;
            fetched.push((name.clone(), state.serial));
            topic.partitions.push(FetchPartition {
                partition: name.partition,
                current_leader_epoch: leader_epoch,
                fetch_offset: state.fetch_offset,
                last_fetched_epoch: if names_epochs { last_fetched_epoch } else { -1 },
                partition_max_bytes: self.config.max_partition_fetch_bytes,
                ..Default::default()
            });
        }
        let request = FetchRequest {
            max_wait_ms: if is_brief { 0 } else { self.config.fetch_max_wait_ms },
            min_bytes: self.config.fetch_min_bytes,
            max_bytes: self.config.fetch_max_bytes,
            isolation_level: self.config.isolation.to_wire(),
            session_epoch: SESSIONLESS_EPOCH,
            rack_id: if names_rack { self.config.client_rack.clone() } else { Str::default() },
            topics: topics.into_values().collect(),
            ..Default::default()
        };
        if is_brief {
            self.brief_at.insert(leader.clone(), now.monotonic.after_ms(BRIEF_INTERVAL_MS));
        }
        self.fetching.insert(leader.clone());
        let tag = Tag::Fetch(leader.clone(), fetched);
        self.cluster.send(now, leader, tag, version, request.into(), fx);
    }

    pub(super) fn on_fetch_lost(&mut self, now: Now, leader: &NodeRef, fetched: &Fetched) {
        self.fetching.remove(leader);
        for (name, serial) in fetched {
            self.retry_later(now, name, *serial);
            self.leave_preferred(name, *serial);
        }
    }

    /// The replica that was preferred to the leader is of no use.
    fn leave_preferred(&mut self, name: &TopicPartition, serial: u64) -> bool {
        self.partitions.current(name, serial).is_some_and(PartitionState::prefer_leader)
    }

    /// The partition waits before it is asked for again.
    pub(super) fn retry_later(&mut self, now: Now, name: &TopicPartition, serial: u64) {
        let Some(state) = self.partitions.current(name, serial) else { return };
        state.in_flight = false;
        state.failures += 1;
        let failures = state.failures;
        let retry_at = self.cluster.retry_at(now, failures);
        self.partitions.current(name, serial).expect("just found").retry_at = retry_at;
    }

    pub(super) fn on_fetched(
        &mut self,
        now: Now,
        leader: &NodeRef,
        fetched: &Fetched,
        response: &FetchResponse,
        fx: &mut Effects,
    ) {
        self.fetching.remove(leader);
        if response.error_code != ErrorCode::NONE {
            self.cluster.refresh_metadata();
            for (name, serial) in fetched {
                self.retry_later(now, name, *serial);
            }
            return;
        }
        for at in &response.node_endpoints {
            self.cluster.learn_broker(at.node_id, &at.host, at.port, at.rack.as_ref());
        }
        let mut answers: SortedMap<(Str, i32), &PartitionData> = SortedMap::new();
        for topic in &response.responses {
            let name = if topic.topic.is_empty() {
                self.topic_name(topic.topic_id)
            } else {
                Some(topic.topic.clone())
            };
            let Some(name) = name else { continue };
            answers.extend(topic.partitions.iter().map(|data| ((name.clone(), data.partition_index), data)));
        }
        for (name, serial) in fetched {
            match answers.get(&(name.topic.clone(), name.partition)) {
                Some(data) => self.on_partition_fetched(now, name, *serial, data, fx),
                None => self.retry_later(now, name, *serial),
            }
        }
    }

    fn topic_name(&self, topic_id: Uuid) -> Option<Str> {
        let topics = &self.cluster.metadata.topics;
        topics.iter().find(|(_, topic)| topic.topic_id == topic_id).map(|(name, _)| name.clone())
    }

    fn on_partition_fetched(
        &mut self,
        now: Now,
        name: &TopicPartition,
        serial: u64,
        data: &PartitionData,
        fx: &mut Effects,
    ) {
        let serial = match self.partitions.get(name) {
            Some(state)
                if state.serial != serial
                    && state.position == Position::At
                    && self.config.cluster.has_flaw(Flaw::LeftPositionFetched) =>
            {
                state.serial
            }
            _ => serial,
        };
        if self.partitions.current(name, serial).is_none() {
            return; // given up or moved meanwhile
        }
        match (data.error_code, ErrorClass::of(data.error_code)) {
            (ErrorCode::NONE, _) if data.preferred_read_replica >= 0 => {
                // Asked for again when metadata would be, so that a better one is found.
                let until = now.monotonic.after_ms(i64::from(self.config.cluster.metadata_max_age_ms));
                let state = self.partitions.current(name, serial).expect("checked above");
                state.in_flight = false;
                state.prefer(data.preferred_read_replica, until);
            }
            // A follower may lag behind what this consumer has read elsewhere; the leader knows better.
            (ErrorCode::NONE, _)
                if data.diverging_epoch.end_offset >= 0 && self.leave_preferred(name, serial) =>
            {
                let state = self.partitions.current(name, serial).expect("checked above");
                (state.in_flight, state.asks_leader) = (false, true);
            }
            (ErrorCode::NONE, _) if data.diverging_epoch.end_offset >= 0 => {
                self.on_diverging(name, serial, &data.diverging_epoch, fx);
            }
            (ErrorCode::NONE, _) => self.on_records(now, name, serial, data, fx),
            (ErrorCode::OFFSET_OUT_OF_RANGE, _) if self.leave_preferred(name, serial) => {
                self.retry_later(now, name, serial);
            }
            // Perhaps it only does not know the epoch: who has just heard of a leader may ask the one before.
            (ErrorCode::OFFSET_OUT_OF_RANGE, _) if self.forget_epochs(name, serial) => {
                self.cluster.refresh_metadata();
                self.retry_later(now, name, serial);
            }
            (ErrorCode::OFFSET_OUT_OF_RANGE, _) => self.on_out_of_range(now, name, serial, fx),
            (_, ErrorClass::RefreshMetadata) => {
                self.cluster.refresh_metadata();
                self.leave_preferred(name, serial);
                self.retry_later(now, name, serial);
                let LeaderIdAndEpoch { leader_id, leader_epoch } = data.current_leader;
                let leader = CurrentLeader { id: leader_id, epoch: leader_epoch };
                if self.cluster.learn_leader(&name.topic, name.partition, leader) {
                    // The new leader is known, and can be asked at once.
                    let state = self.partitions.current(name, serial).expect("checked above");
                    state.retry_at = now.monotonic;
                }
            }
            (_, class) => {
                self.leave_preferred(name, serial);
                self.retry_later(now, name, serial);
                if !class.is_retriable() {
                    self.report(ConsumerError::Partition(name.clone(), data.error_code), fx);
                }
            }
        }
    }

    fn forget_epochs(&mut self, name: &TopicPartition, serial: u64) -> bool {
        self.partitions.current(name, serial).is_some_and(PartitionState::forget_epochs)
    }

    /// What was read is not what the leader has: after an unclean election, or where records were lost that were not promised.
    ///
    /// Source: KIP-320; Kafka's `SubscriptionState.maybeCompleteValidation`.
    fn on_diverging(
        &mut self,
        name: &TopicPartition,
        serial: u64,
        diverging: &EpochEndOffset,
        fx: &mut Effects,
    ) {
        let state = self.partitions.current(name, serial).expect("checked by the caller");
        (state.in_flight, state.asks_leader) = (false, false);
        let (offset, end) = (state.next, (diverging.epoch, diverging.end_offset));
        if !state.go_back(end) {
            return;
        }
        if self.config.auto_offset_reset == OffsetReset::None {
            state.position = Position::Stuck;
            self.report(ConsumerError::OffsetOutOfRange(name.clone(), offset), fx);
        }
        // The same offset will mean other records, and is committed again.
        self.committed.remove(name);
    }

    /// The position is below the log start or above the end. What is buffered from before is still handed out
    /// first by waiting for it.
    fn on_out_of_range(&mut self, now: Now, name: &TopicPartition, serial: u64, fx: &mut Effects) {
        let rule = self.config.auto_offset_reset;
        let state = self.partitions.current(name, serial).expect("checked by the caller");
        state.in_flight = false;
        if !state.buffered.is_empty() {
            // Asked again now and then, until the records before are handed out.
            return self.retry_later(now, name, serial);
        }
        let offset = state.fetch_offset;
        state.reset(rule);
        if state.position == Position::Stuck {
            self.report(ConsumerError::OffsetOutOfRange(name.clone(), offset), fx);
        }
    }

    fn on_records(
        &mut self,
        now: Now,
        name: &TopicPartition,
        serial: u64,
        data: &PartitionData,
        fx: &mut Effects,
    ) {
        let (isolation, limit) = (self.config.isolation, self.config.max_decompressed_bytes);
        let budget = self.config.max_partition_decompressed_bytes;
        let state = self.partitions.current(name, serial).expect("checked by the caller");
        let aborted = match isolation {
            Isolation::ReadCommitted => data.aborted_transactions.as_deref().unwrap_or_default(),
            Isolation::ReadUncommitted => &[],
        };
        let bytes = data.records.as_ref().map_or_else(Bytes::new, klamm_wire::Records::to_bytes);
        let (read, error) = read_records(name, state.fetch_offset, bytes, aborted, (limit, budget));
        (state.in_flight, state.asks_leader) = (false, false);
        state.high_watermark = Some(data.high_watermark);
        read.batches.iter().for_each(|(epoch, base_offset)| state.has_read(*epoch, *base_offset));
        state.fetch_offset = read.next_offset;
        state.buffered_bytes += read.records.iter().map(held_bytes).sum::<usize>();
        state.buffered.extend(read.records);
        if state.buffered.is_empty() {
            state.next = state.fetch_offset; // only markers, or nothing
        }
        match error {
            None => state.failures = 0,
            Some(error) => {
                let offset = state.fetch_offset;
                self.retry_later(now, name, serial);
                self.report(ConsumerError::Damaged(name.clone(), offset, error), fx);
            }
        }
    }

    pub(super) fn report(&mut self, error: ConsumerError, fx: &mut Effects) {
        fx.push(ClientEffect::Outcome(ConsumerOutcome::Error(error)));
    }
}

/// What the batches of one partition hold from an offset on.
struct Read {
    records: VecDeque<ConsumerRecord>,
    /// Epoch and base offset of each.
    batches: Vec<(LeaderEpoch, Offset)>,
    next_offset: Offset,
}

/// Reads whole batches: drops what lies below `from`, control records and aborted transactions.
///
/// The next offset follows the last *batch*, not the last record: compaction and markers leave gaps. A batch that
/// cannot be read ends it, with what came before intact. So does the first batch that exceeds `budget`.
fn read_records(
    name: &TopicPartition,
    from: Offset,
    bytes: Bytes,
    aborted: &[AbortedTransaction],
    (limit, budget): (usize, usize),
) -> (Read, Option<BatchError>) {
    let mut read = Read { records: VecDeque::new(), batches: Vec::new(), next_offset: from };
    let mut filter = AbortFilter::new(aborted);
    let mut decoded = 0;
    for batch in Batches::new(bytes) {
        let before = read.records.len();
        let outcome = batch.and_then(|batch| {
            batch.verify_crc()?;
            if batch.last_offset() < from {
                return Ok(());
            }
            if filter.lets_through(&batch, limit)? {
                read_batch(name, from, &batch, limit, &mut read.records)?;
            }
            read.batches.push((batch.partition_leader_epoch(), batch.base_offset()));
            read.next_offset = batch.last_offset() + 1;
            Ok(())
        });
        if let Err(error) = outcome {
            return (read, Some(error));
        }
        if budget < usize::MAX {
            decoded += read.records.range(before..).map(held_bytes).sum::<usize>();
            if decoded > budget {
                break;
            }
        }
    }
    (read, None)
}

/// All records from an offset on, of whole batches; what cannot be read ends them.
pub(crate) fn read_all(
    name: &TopicPartition,
    from: Offset,
    bytes: Bytes,
    limit: usize,
) -> (VecDeque<ConsumerRecord>, Option<BatchError>) {
    let (read, error) = read_records(name, from, bytes, &[], (limit, usize::MAX));
    (read.records, error)
}

fn read_batch(
    name: &TopicPartition,
    from: Offset,
    batch: &BatchView,
    limit: usize,
    records: &mut VecDeque<ConsumerRecord>,
) -> Result<(), BatchError> {
    let leader_epoch: LeaderEpoch = batch.partition_leader_epoch();
    let before = records.len();
    for record in batch.records_decompressed(limit)? {
        let record = match record {
            Ok(record) => record,
            Err(error) => {
                records.truncate(before); // a batch is handed out whole or not at all
                return Err(error);
            }
        };
        let offset = batch.base_offset() + i64::from(record.offset_delta);
        if offset < from {
            continue;
        }
        records.push_back(ConsumerRecord {
            partition: name.clone(),
            offset,
            leader_epoch,
            timestamp_ms: batch.timestamp(record.timestamp_delta),
            is_log_append_time: batch.is_log_append_time(),
            key: record.key,
            value: record.value,
            headers: record.headers,
        });
    }
    Ok(())
}

/// Hides aborted transactions: a producer's batches from the first offset of the transaction to its abort marker.
struct AbortFilter<'a> {
    /// Not reached yet, by first offset.
    ahead: Vec<&'a AbortedTransaction>,
    /// Producers whose transaction is being hidden.
    hidden: SortedSet<i64>,
}

impl<'a> AbortFilter<'a> {
    fn new(aborted: &'a [AbortedTransaction]) -> Self {
        let mut ahead: Vec<&AbortedTransaction> = aborted.iter().collect();
        ahead.sort_by_key(|aborted| core::cmp::Reverse(aborted.first_offset));
        Self { ahead, hidden: SortedSet::new() }
    }

    fn lets_through(&mut self, batch: &BatchView, limit: usize) -> Result<bool, BatchError> {
        while self.ahead.last().is_some_and(|aborted| aborted.first_offset <= batch.last_offset()) {
            let reached = self.ahead.pop().expect("there is a last one");
            self.hidden.insert(reached.producer_id);
        }
        if batch.is_control() {
            if is_abort_marker(batch, limit)? {
                self.hidden.remove(&batch.producer_id());
            }
            return Ok(false);
        }
        Ok(!(batch.is_transactional() && self.hidden.contains(&batch.producer_id())))
    }
}

fn is_abort_marker(batch: &BatchView, limit: usize) -> Result<bool, BatchError> {
    let Some(marker) = batch.records_decompressed(limit)?.next().transpose()? else { return Ok(false) };
    let kind = marker.key.as_ref().and_then(|key| ControlRecordType::of_key(key).ok()).flatten();
    Ok(kind == Some(ControlRecordType::Abort))
}
