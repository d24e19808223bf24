//! The tester's records and transactions: sizes and timestamps around the topic's limits, and producers that fall silent.

use klamm_wire::batch::{BatchBuilder, Codec};
use klamm_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use klamm_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use klamm_wire::messages::{
    EndTxnRequest, InitProducerIdRequest, ProduceRequest, Response, TxnOffsetCommitRequest,
};
use klamm_wire::{ErrorCode, Records, Str};

use super::{Activity, Step, Tester};
use crate::clients::record::BatchProducer;
use crate::clock::Time;

/// The tester's idempotent and transactional producers. It gives up a producer id as soon as it is unsure of its sequence.
#[derive(Clone, Debug, Default)]
pub(super) struct Producers {
    idempotent: Option<BatchProducer>,
    transactional: Option<BatchProducer>,
    /// Records of the batch in flight that have sequence numbers.
    in_flight: i32,
}

impl Producers {
    /// Takes in the response to a step, and returns its error.
    pub(super) fn answered(&mut self, activity: Activity, response: &Response) -> ErrorCode {
        let producer =
            if activity == Activity::Produce { &mut self.idempotent } else { &mut self.transactional };
        let (error, id, epoch) = match response {
            Response::InitProducerId(it) => (it.error_code, it.producer_id, it.producer_epoch),
            Response::EndTxn(it) => (it.error_code, it.producer_id, it.producer_epoch),
            Response::Produce(it) => {
                let mut results = it.responses.iter().flat_map(|topic| &topic.partition_responses);
                let error = results.next().map_or(ErrorCode::NONE, |result| result.error_code);
                match (error, producer.as_mut()) {
                    (ErrorCode::NONE, Some(producer)) => producer.base_sequence += self.in_flight,
                    (ErrorCode::INVALID_TIMESTAMP | ErrorCode::MESSAGE_TOO_LARGE, _) => {}
                    _ => *producer = None,
                }
                return error;
            }
            Response::TxnOffsetCommit(it) => {
                let mut results = it.topics.iter().flat_map(|topic| &topic.partitions);
                return results.next().map_or(ErrorCode::NONE, |result| result.error_code);
            }
            _ => return ErrorCode::NONE,
        };
        *producer = error.is_none().then_some(BatchProducer { id, epoch, base_sequence: 0 });
        error
    }
}

impl Tester {
    /// A limit of its topic, as it was created.
    fn topic_limit(&self, key: &str) -> i64 {
        let setting = self.config.topic.configs.iter().find(|(name, _)| *name == key);
        setting.and_then(|(_, value)| value.parse().ok()).expect("the tester's topic has this limit")
    }

    pub(super) fn produce(&mut self, now: Time) -> Step {
        if self.random.chance(100_000) {
            self.producers.idempotent = None;
            let request =
                InitProducerIdRequest { transactional_id: None, ..InitProducerIdRequest::default() };
            return (Activity::Produce, 4, request.into());
        }
        self.batch(now, self.producers.idempotent, None)
    }

    pub(super) fn transact(&mut self, now: Time) -> Step {
        if self.producers.transactional.is_some() && self.random.chance(150_000) {
            self.producers.transactional = None;
            self.abandon(Activity::Transaction);
        }
        let transactional_id = self.name(Activity::Transaction);
        let Some(producer) = self.producers.transactional else {
            let limit_ms = self.config.broker.transaction_max_timeout_ms;
            let timeout_ms = match limit_ms < 10_000 && self.random.chance(400_000) {
                true => self.around(limit_ms.into()),
                false => self.random.scaled(200, 4_000).cast_signed(),
            };
            let request = InitProducerIdRequest {
                transactional_id: Some(transactional_id),
                transaction_timeout_ms: i32::try_from(timeout_ms).expect("small"),
                ..InitProducerIdRequest::default()
            };
            return (Activity::Transaction, 4, request.into());
        };
        let (producer_id, producer_epoch) = (producer.id, producer.epoch);
        match self.random.weighted(&[5, 2, 3]) {
            0 => self.batch(now, Some(producer), Some(transactional_id)),
            1 => {
                let committed_metadata = Some(self.offset_metadata());
                let partitions =
                    vec![TxnOffsetCommitRequestPartition { committed_metadata, ..Default::default() }];
                let request = TxnOffsetCommitRequest {
                    transactional_id,
                    group_id: self.name(Activity::Commit),
                    producer_id,
                    producer_epoch,
                    topics: vec![TxnOffsetCommitRequestTopic {
                        name: self.config.topic.name.clone(),
                        partitions,
                    }],
                    ..TxnOffsetCommitRequest::default()
                };
                (Activity::Commit, 5, request.into())
            }
            _ => {
                let committed = producer.base_sequence > 0 && self.random.chance(500_000);
                let request = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed };
                (Activity::Transaction, 5, request.into())
            }
        }
    }

    /// A timestamp near the present, near a limit of the topic, far away, or none.
    fn timestamp(&mut self, now: Time) -> i64 {
        let near_ms = self.random.scaled(1, 3_000).cast_signed() * self.random.pick(&[-1, -1, -1, 1]);
        let far_ms = self.random.scaled(1 << 20, 1 << 40).cast_signed();
        match self.random.weighted(&[20, 2, 2, 1, 1, 1]) {
            0 => now.wall_ms() + near_ms,
            1 => now.wall_ms() + near_ms - self.topic_limit("message.timestamp.before.max.ms"),
            2 => now.wall_ms() - near_ms + self.topic_limit("message.timestamp.after.max.ms"),
            3 => now.wall_ms() - far_ms,
            4 => now.wall_ms() + far_ms,
            _ => -1,
        }
    }

    fn batch(&mut self, now: Time, producer: Option<BatchProducer>, transactional_id: Option<Str>) -> Step {
        let mut builder = BatchBuilder::new(Codec::None);
        if let Some(BatchProducer { id, epoch, base_sequence }) = producer {
            builder = builder.producer(id, epoch, base_sequence);
        }
        if transactional_id.is_some() {
            builder = builder.transactional();
        }
        for _ in 0..self.random.below(3) {
            let value = self.random.chance(600_000).then_some(&b"value"[..]);
            builder.append(self.timestamp(now), Some(&[b'a' + self.random.below(6) as u8]), value, &[]);
        }
        // The last record may fill the batch up to the limit.
        let timestamp = self.timestamp(now);
        let with_filler = |length: i64| {
            let mut builder = builder.clone();
            builder.append(
                timestamp,
                Some(b"z"),
                Some(&vec![b'.'; usize::try_from(length).unwrap_or(0)]),
                &[],
            );
            (builder.count(), builder.build().expect("a small batch"))
        };
        let length = match self.random.chance(150_000) {
            true => self.around(self.topic_limit("max.message.bytes")) + 64 - with_filler(64).1.len() as i64,
            false => 8,
        };
        let (count, batch) = with_filler(length);
        self.producers.in_flight = count;
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(Records::from(batch)) }];
        let name = self.config.topic.name.clone();
        let topic_data = vec![TopicProduceData { name, partition_data, ..TopicProduceData::default() }];
        let request = ProduceRequest { transactional_id, acks: -1, timeout_ms: 1500, topic_data };
        (Activity::Produce, 12, request.into())
    }
}
