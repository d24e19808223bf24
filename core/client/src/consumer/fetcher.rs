//! Fetch responses: records, errors, and leaders that have changed.

use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::ErrorCode;
use klamm_wire::messages::FetchResponse;
use klamm_wire::messages::fetch_response::{EpochEndOffset, LeaderIdAndEpoch, PartitionData};

use super::planner::source;
use super::records::{Budget, read_records};
use super::session::Entry;
use super::subscription::{PartitionState, Position};
use super::{Consumer, ConsumerError, ConsumerOutcome, Effects, Isolation, OffsetReset};
use crate::cluster::CurrentLeader;
use crate::{ErrorClass, NodeRef, emit};
use klamm_common::flaw::Flaw;
use klamm_common::sorted::SortedSet;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::TopicPartition;

/// What a request was sent for: the partition and its serial.
pub(super) type Fetched = Vec<(TopicPartition, u64)>;

/// Whether the partition is still where it was when the entry was sent. A former leader's response may come late.
fn is_current(state: &PartitionState, entry: &Entry) -> bool {
    state.serial == entry.serial
        && state.position == Position::At
        && state.fetch_offset == entry.wanted.offset
        && state.latest_epoch() == entry.wanted.last_fetched_epoch
}

impl Consumer {
    /// The partitions of a broker's session that have not moved since the last request.
    fn session_partitions(&self, node: &NodeRef) -> Fetched {
        let entries = self.sessions[node].entries.iter();
        let current =
            entries.filter(|(name, entry)| self.partitions.get(name).is_some_and(|it| is_current(it, entry)));
        current.map(|(name, entry)| (name.clone(), entry.serial)).collect()
    }

    /// A whole fetch has failed: its partitions wait, and the next request is a full one.
    pub(super) fn back_off_session(&mut self, now: Now, node: &NodeRef, is_lost: bool) {
        let session = self.sessions.get_mut(node).expect("a fetch has a session");
        session.in_flight = false;
        session.restart();
        for (name, serial) in self.session_partitions(node) {
            self.retry_later(now, &name, serial);
            if is_lost {
                self.leave_preferred(&name, serial);
            }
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
        node: &NodeRef,
        response: &FetchResponse,
        fx: &mut Effects,
    ) {
        let session = self.sessions.get_mut(node).expect("a fetch has a session");
        session.in_flight = false;
        let is_incremental = session.is_incremental();
        match response.error_code {
            ErrorCode::NONE => session.on_served(response.session_id),
            // The broker has evicted the session, or has restarted.
            ErrorCode::FETCH_SESSION_ID_NOT_FOUND
            | ErrorCode::INVALID_FETCH_SESSION_EPOCH
            | ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR
                if is_incremental =>
            {
                return session.restart();
            }
            _ => {
                self.cluster.refresh_metadata();
                return self.back_off_session(now, node, false);
            }
        }
        for at in &response.node_endpoints {
            self.cluster.learn_broker(at.node_id, &at.host, at.port, at.rack.as_ref());
            self.partitions.invalidate();
        }
        let mut answered = SortedSet::new();
        self.decoded_bytes = 0;
        for topic in &response.responses {
            let Some(topic_name) = self.sessions[node].topic_name(&topic.topic, topic.topic_id) else {
                continue;
            };
            let mut name = TopicPartition { topic: topic_name, partition: 0 };
            for data in &topic.partitions {
                name.partition = data.partition_index;
                self.on_partition_answered(now, node, &name, data, fx);
                if !is_incremental {
                    answered.insert(name.clone());
                }
            }
        }
        // Only an incremental response may omit partitions.
        if !is_incremental && answered.len() < self.sessions[node].entries.len() {
            self.sessions.get_mut(node).expect("a fetch has a session").restart();
            for (name, serial) in
                self.session_partitions(node).iter().filter(|(name, _)| !answered.contains(name))
            {
                self.retry_later(now, name, *serial);
            }
        }
    }

    fn on_partition_answered(
        &mut self,
        now: Now,
        node: &NodeRef,
        name: &TopicPartition,
        data: &PartitionData,
        fx: &mut Effects,
    ) {
        let session = self.sessions.get_mut(node).expect("a fetch has a session");
        let Some(entry) = session.entries.get_mut(name) else { return };
        let is_served = data.error_code == ErrorCode::NONE
            && data.preferred_read_replica < 0
            && data.diverging_epoch.end_offset < 0;
        let marks = is_served.then_some((data.high_watermark, data.last_stable_offset));
        entry.marks = marks.or(entry.marks);
        let entry = *entry;
        let bytes = data.records.as_ref().map_or(0, klamm_wire::Records::len);
        if bytes > 0 {
            self.metrics.bytes_fetched += bytes as u64;
            session.brief_at = Timestamp::default();
        }
        let Some(state) = self.partitions.get_unplanned(name) else { return };
        state.marks = marks.or(state.marks);
        let is_moved = state.serial != entry.serial && state.position == Position::At;
        let applies =
            is_current(state, &entry) || is_moved && self.config.cluster.has_flaw(Flaw::LeftPositionFetched);
        // The records of a former source are valid, but it no longer decides where the log ends.
        if applies && (is_served || source(&self.cluster, name, state).is_none_or(|current| current == *node))
        {
            let serial = state.serial;
            self.on_partition_fetched(now, name, serial, data, fx);
        }
    }

    fn on_partition_fetched(
        &mut self,
        now: Now,
        name: &TopicPartition,
        serial: u64,
        data: &PartitionData,
        fx: &mut Effects,
    ) {
        match (data.error_code, ErrorClass::of(data.error_code)) {
            (ErrorCode::NONE, _) if data.preferred_read_replica >= 0 => {
                // Asked for again when metadata would be, so that a better one is found.
                let until = now.monotonic.after_ms(i64::from(self.config.cluster.metadata_max_age_ms));
                let state = self.partitions.current(name, serial).expect("checked above");
                state.prefer(data.preferred_read_replica, until);
            }
            // A follower may lag behind what this consumer has read elsewhere; the leader knows better.
            (ErrorCode::NONE, _)
                if data.diverging_epoch.end_offset >= 0 && self.leave_preferred(name, serial) =>
            {
                let state = self.partitions.current(name, serial).expect("checked above");
                state.asks_leader = true;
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
        state.asks_leader = false;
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
        // Records beyond the limit of this response are fetched again.
        let Some(memory) = limit.checked_sub(self.decoded_bytes) else { return };
        let budget = Budget {
            batch: limit,
            held: self.config.max_partition_decompressed_bytes,
            memory,
            marks_transactions: self.options.marks_transactions,
        };
        let state = self.partitions.current(name, serial).expect("checked by the caller");
        let aborted = match isolation {
            Isolation::ReadCommitted => data.aborted_transactions.as_deref().unwrap_or_default(),
            Isolation::ReadUncommitted => &[],
        };
        let bytes = data.records.as_ref().map_or_else(Bytes::new, klamm_wire::Records::to_bytes);
        let (mut read, error) = read_records(name, state.fetch_offset, bytes, aborted, budget);
        self.decoded_bytes += read.memory_bytes;
        state.asks_leader = false;
        read.batches.iter().for_each(|(epoch, base_offset)| state.has_read(*epoch, *base_offset));
        state.fetch_offset = read.next_offset;
        state.buffered_bytes += read.held_bytes;
        match state.buffered.is_empty() {
            true => state.buffered = read.records,
            false => state.buffered.append(&mut read.records),
        }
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
        fx.push(emit(ConsumerOutcome::Error(error)));
    }
}
