//! A client that writes a few batches with sequence numbers, and repeats what was not answered.
//!
//! It is what the protocol asks of an idempotent producer and no more: batches in their order, some of them in flight,
//! the same bytes again when an answer is lost.

use bytes::Bytes;
use klamm_core::edge::PeerRequest;
use klamm_core::types::{BrokerId, Offset};
use klamm_wire::batch::{BatchBuilder, BatchError, BatchView, Codec, Inspected};
use klamm_wire::frame::RequestHeader;
use klamm_wire::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use klamm_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use klamm_wire::messages::{CreateTopicsRequest, ProduceRequest, Request, Response};
use klamm_wire::{ErrorCode, Records};

use crate::machine::Entry;
use crate::truth::Rule;

/// The directory of the log that is written to.
pub(crate) const LOG: &str = "t-0";
pub(crate) const TOPIC: &str = "t";
const PRODUCER_ID: i64 = 7;
/// Of what is not answered.
const IN_FLIGHT_MAX: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Batch {
    ToSend,
    /// By its correlation id.
    Sent(i32),
    Acknowledged(Offset),
}

/// The client, with one entry per batch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Writer {
    batches: Vec<Batch>,
    next_correlation: i32,
    /// Whether a batch was sent again.
    pub(crate) has_repeated: bool,
}

impl Writer {
    pub(crate) fn new(batches: usize) -> Self {
        Self { batches: vec![Batch::ToSend; batches], next_correlation: 0, has_repeated: false }
    }

    /// The batch that is sent next, if it may be.
    pub(crate) fn next(&self) -> Option<usize> {
        let in_flight = self.batches.iter().filter(|batch| matches!(batch, Batch::Sent(_))).count();
        let next = self.batches.iter().position(|batch| *batch == Batch::ToSend);
        next.filter(|_| in_flight < IN_FLIGHT_MAX)
    }

    /// Whether this batch was acknowledged.
    pub(crate) fn is_acknowledged(&self, number: usize) -> bool {
        matches!(self.batches[number], Batch::Acknowledged(_))
    }

    /// Whether a batch was acknowledged.
    pub(crate) fn is_heard(&self) -> bool {
        self.batches.iter().any(|batch| matches!(batch, Batch::Acknowledged(_)))
    }

    pub(crate) fn send(&mut self) -> PeerRequest {
        let number = self.next().expect("something is to be sent");
        let correlation_id = self.next_correlation;
        self.next_correlation += 1;
        self.batches[number] = Batch::Sent(correlation_id);
        produce(correlation_id, -1, batch(number))
    }

    pub(crate) fn on_answer(&mut self, correlation_id: i32, response: &Response) {
        let Response::Produce(response) = response else { return };
        let answer = &response.responses[0].partition_responses[0];
        for batch in self.batches.iter_mut().filter(|batch| **batch == Batch::Sent(correlation_id)) {
            let is_written = answer.error_code == ErrorCode::NONE;
            *batch = if is_written { Batch::Acknowledged(answer.base_offset) } else { Batch::ToSend };
            self.has_repeated |= !is_written;
        }
    }

    /// The connection is gone: what was not answered is sent again.
    pub(crate) fn on_lost(&mut self) {
        for batch in self.batches.iter_mut().filter(|batch| matches!(batch, Batch::Sent(_))) {
            *batch = Batch::ToSend;
            self.has_repeated = true;
        }
    }

    /// Holds the log against what this client has sent and was told.
    ///
    /// # Errors
    /// What is broken, and how.
    pub(crate) fn judge(&self, log: &[Entry]) -> Result<(), (Rule, String)> {
        let crcs: Vec<u32> = (0..self.batches.len()).map(|number| crc(&batch(number))).collect();
        let numbers: Vec<usize> =
            log.iter().filter_map(|entry| crcs.iter().position(|crc| *crc == entry.crc)).collect();
        if !numbers.iter().copied().eq(0..numbers.len()) {
            return Err((
                Rule::Sequence,
                format!("the log holds the batches {}", crate::telling::listed(numbers)),
            ));
        }
        for (number, state) in self.batches.iter().enumerate() {
            let Batch::Acknowledged(offset) = *state else { continue };
            if !log.iter().any(|entry| entry.base_offset == offset && entry.crc == crcs[number]) {
                let sentence =
                    format!("batch {number} was acknowledged at offset {offset}, but is not in the log");
                return Err((Rule::Acknowledged, sentence));
            }
        }
        Ok(())
    }
}

/// A request that makes the topic.
pub(crate) fn create_topic(partitions: i32) -> PeerRequest {
    create(CreatableTopic {
        name: TOPIC.into(),
        num_partitions: partitions,
        replication_factor: 1,
        ..CreatableTopic::default()
    })
}

/// A request that makes the topic with one partition on these brokers, of which the first one leads.
pub(crate) fn create_replicated_topic(broker_ids: Vec<BrokerId>) -> PeerRequest {
    create(CreatableTopic {
        name: TOPIC.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids }],
        ..CreatableTopic::default()
    })
}

fn create(topic: CreatableTopic) -> PeerRequest {
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, ..CreateTopicsRequest::default() };
    ask(-1, 5, request.into())
}

/// A record of a client that does not number what it sends, and is content when the leader has it.
pub(crate) fn record() -> PeerRequest {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(0, None, Some(b"a"), &[]);
    produce(0, 1, builder.build().expect("a small batch"))
}

fn produce(correlation_id: i32, acks: i16, batch: Bytes) -> PeerRequest {
    let data = PartitionProduceData { index: 0, records: Some(batch.into()) };
    let topic =
        TopicProduceData { name: TOPIC.into(), partition_data: vec![data], ..TopicProduceData::default() };
    let request =
        ProduceRequest { acks, timeout_ms: i32::MAX, topic_data: vec![topic], ..ProduceRequest::default() };
    ask(correlation_id, 9, request.into())
}

/// What a node is told of the batches in a request, before it sees them.
pub(crate) fn inspect(request: &Request) -> Vec<Result<Inspected, BatchError>> {
    let Request::Produce(produce) = request else { return Vec::new() };
    let partitions = produce.topic_data.iter().flat_map(|topic| &topic.partition_data);
    let found = partitions.map(|data| {
        let bytes = data.records.as_ref().map(Records::to_bytes).unwrap_or_default();
        klamm_wire::batch::inspect(&BatchView::parse_first(&bytes)?, 1 << 20)
    });
    found.collect()
}

/// A request of a client.
pub(crate) fn ask(correlation_id: i32, api_version: i16, body: Request) -> PeerRequest {
    let header = RequestHeader {
        api_key: body.api_key(),
        api_version,
        correlation_id,
        client_id: Some("client".into()),
    };
    PeerRequest { header, body }
}

/// The batch of that number, always the same bytes.
fn batch(number: usize) -> Bytes {
    let sequence = i32::try_from(number).expect("few batches");
    let mut builder = BatchBuilder::new(Codec::None).producer(PRODUCER_ID, 0, sequence);
    builder.append(0, None, Some(&[b'a' + number as u8]), &[]);
    builder.build().expect("a small batch")
}

fn crc(batch: &Bytes) -> u32 {
    BatchView::parse_first(batch).expect("just built").header().crc
}
