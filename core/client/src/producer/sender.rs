//! From batches to requests and from responses to outcomes.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use klamm_wire::messages::produce_response::{LeaderIdAndEpoch, PartitionProduceResponse};
use klamm_wire::messages::{ProduceRequest, ProduceResponse};
use klamm_wire::{ApiKey, ErrorCode, Records, Str, Uuid};

use super::batch::{Batch, BatchId, excludes_write};
use super::identity::Identity;
use super::queues::{Conditions, Plan};
use super::rejections::Rejections;
use super::{
    Acks, CONCURRENT_WAIT_MS, Effects, PartitionQueue, Producer, ProducerConfig, SendError, Tag, Transaction,
};
use crate::cluster::{Cluster, CurrentLeader};
use crate::{ErrorClass, NodeRef};
use klamm_common::flaw::Flaw;
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::TopicPartition;

/// The last version whose transactional batches belong to partitions that were added before.
const LAST_EXPLICIT_VERSION: i16 = 11;
/// The last version that names topics; later ones carry their ids.
const LAST_VERSION_WITH_NAMES: i16 = 12;
/// How often a gap in the sequence is attributed to a former leader. With the default backoff, that takes about five seconds.
const GAPS_DOUBTED: u32 = 8;

/// The parts of a producer that decide when a queue needs attention.
struct Planner<'a> {
    config: &'a ProducerConfig,
    cluster: &'a Cluster<Tag>,
    identity: &'a Identity,
    transaction: Option<&'a Transaction>,
    hurry: bool,
}

impl Planner<'_> {
    fn plan(&self, partition: &TopicPartition, queue: &PartitionQueue) -> Plan {
        let expiry = queue.batches.front().map(|batch| batch.deadline);
        let is_held = expiry.is_some()
            && self.transaction.is_some_and(|transaction| !transaction.lets_through(partition));
        let due = queue.ready_at(self.identity, self.config, self.hurry).filter(|_| !is_held);
        Plan {
            send: due.map(|at| (at, self.cluster.leader(&partition.topic, partition.partition))),
            expiry,
            can_reset: queue.resetting && queue.in_flight() == 0 && self.transaction.is_none(),
            is_held,
        }
    }
}

impl Producer {
    /// Nothing lingers while somebody waits for the end.
    fn hurry(&self) -> bool {
        let is_ending = self.transaction.as_ref().is_some_and(Transaction::is_ending);
        self.flushing > 0 || self.closing || is_ending
    }

    fn conditions(&self) -> Conditions {
        let gate = self.transaction.as_ref().and_then(Transaction::gate);
        Conditions { identity: self.identity.current(), hurry: self.hurry(), gate }
    }

    /// Updates the index of the queues after they, or the state that they depend on, have changed.
    pub(super) fn reindex(&mut self) {
        let conditions = self.conditions();
        let Self { partitions, config, cluster, identity, transaction, .. } = self;
        let planner =
            Planner { config, cluster, identity, transaction: transaction.as_ref(), hurry: conditions.hurry };
        partitions.reindex(conditions, |partition, queue| planner.plan(partition, queue));
    }

    /// Requests metadata if a batch has no leader. Such a batch has no deadline, so this cannot wait until it is due.
    pub(super) fn find_leaders(&mut self) {
        if self.partitions.leaders().next().is_some_and(|(leader, _)| leader.is_none()) {
            self.cluster.refresh_metadata();
        }
    }

    /// Sends what is ready to every leader that can take it.
    pub(super) fn maybe_send(&mut self, now: Now, fx: &mut Effects) {
        self.find_leaders();
        let due = self.partitions.leaders().filter(|(_, at)| *at <= now.monotonic);
        let leaders: Vec<NodeRef> = due.filter_map(|(leader, _)| leader.cloned()).collect();
        for leader in leaders {
            while self.cluster.is_ready(now, &leader, fx)
                && self.cluster.in_flight(&leader) < self.config.max_in_flight
            {
                let ready = self.partitions.due_for(&leader, now.monotonic);
                let is_sent = !ready.is_empty() && self.send_request(now, &leader, &ready, fx);
                self.reindex();
                if !is_sent {
                    break;
                }
            }
        }
    }

    /// Sends one request with at most one batch of each partition. Batches that still linger are not taken along:
    /// they would leave half empty.
    fn send_request(
        &mut self,
        now: Now,
        leader: &NodeRef,
        ready: &SortedSet<TopicPartition>,
        fx: &mut Effects,
    ) -> bool {
        // From version 12 on a batch is taken into its transaction by itself.
        let is_explicit = self.transaction.as_ref().is_some_and(|transaction| !transaction.is_implicit());
        let highest = if is_explicit { LAST_EXPLICIT_VERSION } else { i16::MAX };
        let Some(version) = self.cluster.version(leader, ApiKey::Produce, highest) else {
            self.fail_all(SendError::Unsupported(ApiKey::Produce), fx);
            return false;
        };
        let mut size = 0;
        let mut sent = Vec::new();
        let mut topics: SortedMap<Str, TopicProduceData> = SortedMap::new();
        let hurry = self.hurry();
        for partition in ready {
            let queue = self.partitions.get_mut(partition).expect("it was ready");
            let due =
                queue.ready_at(&self.identity, &self.config, hurry).is_some_and(|at| at <= now.monotonic);
            if !due || !queue.can_send(now.monotonic, &self.identity) {
                continue;
            }
            let batch = queue.next_size(&self.identity);
            if size > 0 && size + batch > self.config.max_request_size {
                break;
            }
            size += batch;
            let (id, data) = self.encode_next(partition);
            sent.push((partition.clone(), id));
            let topic_id =
                self.cluster.metadata.topics.get(&partition.topic).map_or(Uuid::ZERO, |t| t.topic_id);
            let by_name = version <= LAST_VERSION_WITH_NAMES;
            let entry = topics.entry(partition.topic.clone()).or_insert_with(|| TopicProduceData {
                name: if by_name { partition.topic.clone() } else { Str::default() },
                topic_id: if by_name { Uuid::ZERO } else { topic_id },
                partition_data: vec![],
            });
            entry.partition_data.push(data);
        }
        if sent.is_empty() {
            return false;
        }
        if let Some(transaction) = &mut self.transaction {
            transaction.on_batch_sent();
        }
        let request = ProduceRequest {
            transactional_id: self.transaction.as_ref().map(|transaction| transaction.id().clone()),
            acks: self.config.acks.to_wire(),
            timeout_ms: i32::try_from(self.config.cluster.request_timeout_ms).unwrap_or(i32::MAX),
            topic_data: topics.into_values().collect(),
        };
        if self.config.acks == Acks::None {
            self.cluster.send_unanswered(now, leader, version, request.into(), fx);
            for (partition, id) in sent {
                self.deliver(&partition, id, None, None, fx);
            }
        } else {
            self.cluster.send(now, leader, Tag::Produce(sent), version, request.into(), fx);
        }
        true
    }

    fn encode_next(&mut self, partition: &TopicPartition) -> (BatchId, PartitionProduceData) {
        let queue = self.partitions.get_mut(partition).expect("it was ready");
        let id = queue.take_next(&self.identity);
        let owner = queue.identity.filter(|_| self.identity.is_enabled());
        let index = queue.position(id).expect("just taken");
        let batch = &mut queue.batches[index];
        let encoded = batch.encode(owner, self.transaction.is_some());
        self.metrics.batches_sent += 1;
        self.metrics.batches_retried += u64::from(batch.attempts > 1);
        self.metrics.bytes_sent += encoded.len() as u64;
        let data = PartitionProduceData { index: partition.partition, records: Some(Records::from(encoded)) };
        (id, data)
    }

    pub(super) fn on_produced(
        &mut self,
        now: Now,
        batches: &[(TopicPartition, BatchId)],
        response: &ProduceResponse,
        fx: &mut Effects,
    ) {
        for at in &response.node_endpoints {
            self.cluster.learn_broker(at.node_id, &at.host, at.port, at.rack.as_ref());
            self.partitions.invalidate();
        }
        // A response names a topic or, in newer versions, carries its id.
        let mut answers = SortedMap::new();
        for topic in &response.responses {
            let topic_id = if topic.name.is_empty() { topic.topic_id } else { Uuid::ZERO };
            for answer in &topic.partition_responses {
                answers.entry((&*topic.name, topic_id, answer.index)).or_insert(answer);
            }
        }
        for (partition, id) in batches {
            let topic_id =
                self.cluster.metadata.topics.get(&partition.topic).map_or(Uuid::ZERO, |t| t.topic_id);
            let answer = answers.get(&("", topic_id, partition.partition)).copied();
            let answer = answer
                .or_else(|| answers.get(&(&*partition.topic, Uuid::ZERO, partition.partition)).copied());
            match answer {
                Some(answer) => self.on_batch_answered(now, partition, *id, answer, fx),
                // The broker owes an answer for every batch; without one nothing is known.
                None => self.on_batch_lost(now, partition, *id, ErrorCode::UNKNOWN_SERVER_ERROR, fx),
            }
        }
    }

    pub(super) fn on_produce_lost(
        &mut self,
        now: Now,
        batches: &[(TopicPartition, BatchId)],
        fx: &mut Effects,
    ) {
        for (partition, id) in batches {
            self.on_batch_lost(now, partition, *id, ErrorCode::NETWORK_EXCEPTION, fx);
        }
    }

    fn on_batch_lost(
        &mut self,
        now: Now,
        partition: &TopicPartition,
        id: BatchId,
        error: ErrorCode,
        fx: &mut Effects,
    ) {
        self.cluster.refresh_metadata();
        self.retry_or_fail(now, partition, id, error, fx);
    }

    fn on_batch_answered(
        &mut self,
        now: Now,
        partition: &TopicPartition,
        id: BatchId,
        answer: &PartitionProduceResponse,
        fx: &mut Effects,
    ) {
        let code = answer.error_code;
        let class = ErrorClass::of(code);
        match code {
            ErrorCode::NONE => {
                let appended_at = (answer.log_append_time_ms >= 0).then_some(answer.log_append_time_ms);
                self.deliver(partition, id, Some(answer.base_offset), appended_at, fx);
            }
            // The broker has it, and no longer knows where.
            ErrorCode::DUPLICATE_SEQUENCE_NUMBER => self.deliver(partition, id, None, None, fx),
            ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
            | ErrorCode::UNKNOWN_PRODUCER_ID
            | ErrorCode::INVALID_PRODUCER_EPOCH
                if self.identity.is_enabled() =>
            {
                self.on_sequence_refused(now, partition, id, code, fx);
            }
            _ if self.rejections.split(code) && self.is_divisible(partition, id) => {
                let second = BatchId(self.next_batch);
                self.next_batch += 1;
                let queue = self.partitions.get_mut(partition).expect("checked");
                let index = queue.position(id).expect("checked");
                queue.batches[index].on_retry(code, false, now.monotonic);
                queue.split(index, second);
            }
            _ if self.rejections == Rejections::HoldRecord && Rejections::include(code) => {
                self.hold(now, partition, id, code)
            }
            _ if class.is_retriable() => {
                if class == ErrorClass::RefreshMetadata {
                    self.cluster.refresh_metadata();
                }
                let LeaderIdAndEpoch { leader_id, leader_epoch } = answer.current_leader;
                let leader = CurrentLeader { id: leader_id, epoch: leader_epoch };
                let is_learned = self.cluster.learn_leader(&partition.topic, partition.partition, leader);
                self.retry_or_fail(now, partition, id, code, fx);
                if is_learned && let Some(queue) = self.partitions.get_mut(partition) {
                    // The new leader is known, and can be asked at once.
                    queue.hurry(id, now.monotonic);
                }
            }
            _ => self.fail(partition, id, SendError::Refused(code), code, fx),
        }
    }

    fn is_divisible(&self, partition: &TopicPartition, id: BatchId) -> bool {
        let Some(queue) = self.partitions.get(partition) else { return false };
        queue.position(id).is_some_and(|index| queue.batches[index].records.len() > 1)
    }

    /// The broker expected another sequence. If an earlier batch is still open, or our sequence moved up meanwhile,
    /// another attempt settles it; else the sequence of this partition starts again under a new epoch.
    /// In a transaction, that fails it. Otherwise a gap is first retried [`GAPS_DOUBTED`] times if a batch is uncertain.
    fn on_sequence_refused(
        &mut self,
        now: Now,
        partition: &TopicPartition,
        id: BatchId,
        code: ErrorCode,
        fx: &mut Effects,
    ) {
        let Some(queue) = self.partitions.get_mut(partition) else { return };
        let Some(index) = queue.position(id) else { return };
        let batch = &mut queue.batches[index];
        let retry_at = self.cluster.retry_at(now, batch.gaps + 1);
        let moved = batch.sent_sequence != batch.sequence;
        batch.on_retry(code, false, if moved { now.monotonic } else { retry_at });
        let settles = code == ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER && (index > 0 || moved);
        if settles {
            return;
        }
        if self.transaction.is_some() {
            return self.fail(partition, id, SendError::Refused(code), code, fx);
        }

        // A former leader lacks the batches that its successor has acknowledged. A reset would fail the uncertain batches.
        let is_costly = queue.batches.iter().any(Batch::is_uncertain);
        let batch = &mut queue.batches[index];
        if code == ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER && is_costly && batch.gaps < GAPS_DOUBTED {
            batch.gaps += 1;
            return self.cluster.refresh_metadata();
        }
        queue.resetting = true;
    }

    fn retry_or_fail(
        &mut self,
        now: Now,
        partition: &TopicPartition,
        id: BatchId,
        error: ErrorCode,
        fx: &mut Effects,
    ) {
        let Some(queue) = self.partitions.get_mut(partition) else { return };
        let Some(index) = queue.position(id) else { return };
        let attempts = queue.batches[index].attempts;
        if attempts > self.config.retries {
            self.fail(partition, id, SendError::Refused(error), error, fx);
            return;
        }
        let mut retry_at = self.cluster.retry_at(now, attempts);
        if error == ErrorCode::CONCURRENT_TRANSACTIONS {
            // The markers of the transaction before are on their way.
            retry_at = retry_at.min(now.monotonic.after_ms(CONCURRENT_WAIT_MS * i64::from(attempts)));
        }
        let uncertain = !excludes_write(error);
        queue.batches[index].on_retry(error, uncertain, retry_at);
        if self.config.cluster.has_flaw(Flaw::RetryReorders) && !self.identity.is_enabled() {
            queue.batches.rotate_left(1);
        }
    }

    fn deliver(
        &mut self,
        partition: &TopicPartition,
        id: BatchId,
        base_offset: Option<i64>,
        log_append_time_ms: Option<i64>,
        fx: &mut Effects,
    ) {
        let Some(queue) = self.partitions.get_mut(partition) else { return };
        let Some(index) = queue.position(id) else { return }; // given up meanwhile
        let batch = queue.batches.remove(index).expect("just found");
        queue.on_acknowledged();
        self.buffered_bytes -= batch.buffered_bytes();
        batch.deliver(partition, base_offset, log_append_time_ms, fx);
    }

    /// Gives a batch up. If it may be in the log, the broker's sequence is unknown from here on.
    fn fail(
        &mut self,
        partition: &TopicPartition,
        id: BatchId,
        reason: SendError,
        error: ErrorCode,
        fx: &mut Effects,
    ) {
        let Some(queue) = self.partitions.get_mut(partition) else { return };
        let Some(index) = queue.position(id) else { return };
        if queue.batches[index].is_in_flight() {
            queue.batches[index].on_retry(error, !excludes_write(error), Timestamp::default());
        }
        let batch = Self::remove(queue, index);
        self.lost.get_or_insert(reason);
        self.buffered_bytes -= batch.buffered_bytes();
        let maybe_written = batch.is_uncertain();
        batch.fail(reason, maybe_written, fx);
    }

    fn remove(queue: &mut PartitionQueue, index: usize) -> Batch {
        if queue.batches[index].is_uncertain() && queue.batches[index].sequence.is_some() {
            queue.resetting = true;
            queue.batches.remove(index).expect("the caller knows the index")
        } else {
            queue.remove_unwritten(index)
        }
    }

    /// Gives up on batches whose delivery timeout is over, in flight or not, and ends resets.
    pub(super) fn expire_batches(&mut self, now: Now, fx: &mut Effects) {
        for partition in &self.partitions.expired_or_resetting(now.monotonic) {
            let queue = self.partitions.get_mut(partition).expect("it is indexed");
            // Batches stand in the order of their creation, so the first one is given up first.
            while queue.batches.front().is_some_and(|batch| batch.deadline <= now.monotonic) {
                let batch = Self::remove(queue, 0);
                self.buffered_bytes -= batch.buffered_bytes();
                let (reason, maybe_written) = (SendError::TimedOut(batch.last_error), batch.is_uncertain());
                self.lost.get_or_insert(reason);
                batch.fail(reason, maybe_written, fx);
            }
            // The coordinator of transactions gives their epochs.
            if queue.resetting && queue.in_flight() == 0 && self.transaction.is_none() {
                for batch in queue.finish_reset(&mut self.identity) {
                    self.buffered_bytes -= batch.buffered_bytes();
                    let reason = SendError::Refused(batch.last_error);
                    batch.fail(reason, true, fx);
                }
                if self.config.cluster.has_flaw(Flaw::ResequenceOrder) {
                    queue.batches.make_contiguous().reverse();
                }
            }
        }
    }

    /// When a batch has lingered, may be repeated, or is given up.
    pub(super) fn next_send_deadline(&self) -> Option<Timestamp> {
        // Without a leader that can be reached, time alone does not help before the connection may be retried.
        let sendable = |(leader, at): (Option<&NodeRef>, Timestamp)| {
            self.cluster.can_send_at(leader?, at, self.config.max_in_flight)
        };
        self.partitions.leaders().filter_map(sendable).chain(self.partitions.next_expiry()).min()
    }

    /// What must hold between two inputs.
    pub(super) fn check(&self) {
        let waiting = self.waiting.values().flatten().map(|waiting| waiting.content.size_upper_bound());
        let batched = self.partitions.values().flat_map(|queue| &queue.batches).map(Batch::buffered_bytes);
        assert_eq!(
            self.buffered_bytes,
            waiting.chain(batched).sum::<usize>(),
            "every buffered byte is owned"
        );
        assert!(self.buffered_bytes <= self.config.buffer_memory, "the buffer is bounded");
        let Self { config, cluster, identity, transaction, .. } = self;
        let planner =
            Planner { config, cluster, identity, transaction: transaction.as_ref(), hurry: self.hurry() };
        self.partitions.check(|partition, queue| planner.plan(partition, queue));
    }
}
