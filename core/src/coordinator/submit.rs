//! Letting a machine decide, and appending what it decides to its partition.

use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::ErrorCode;
use klamm_wire::batch::{BatchBuilder, Codec, Inspected};

use crate::coordinator::{Envelope, Hosted, ReplicatedState, Shards, Submitted};
use crate::cx::Cx;
use crate::log::facts_of;
use crate::replica::Partition;
use crate::sorted::SortedMap;
use crate::types::{Ticket, TopicIdPartition};

/// Who asked, and what a machine answers.
pub(crate) type Answers<M> = Vec<(Ticket, <M as ReplicatedState>::Answer)>;

/// Lets a hosted machine decide, and appends what it decides to its partition.
///
/// # Errors
/// The machine's refusal.
pub(crate) fn submit<M: ReplicatedState>(
    hosted: &mut Hosted<M>,
    partition: &mut Partition,
    cx: &mut Cx<'_>,
    ticket: Option<Ticket>,
    command: M::Command,
) -> Result<Answers<M>, ErrorCode> {
    match hosted.submit(cx, ticket, command)? {
        Submitted::Answers(answers) => Ok(answers),
        Submitted::Waiting => Ok(Vec::new()),
        Submitted::Append(records, answers) => {
            let (batch, facts) = own_batch::<M>(cx, &records);
            let base_offset = partition.append_own(cx, batch, &facts);
            hosted.appended(base_offset, records, answers);
            Ok(Vec::new())
        }
    }
}

/// As [`submit`], to the shard of a coordinator; with its answers comes the partition it lives on.
///
/// # Errors
/// The shard's refusal; `NOT_COORDINATOR` and `COORDINATOR_LOAD_IN_PROGRESS` where it does not serve.
pub(crate) fn submit_to_shard<M: ReplicatedState>(
    shards: &mut Shards<M>,
    partitions: &mut SortedMap<TopicIdPartition, Partition>,
    cx: &mut Cx<'_>,
    shard: i32,
    ticket: Option<Ticket>,
    command: M::Command,
) -> Result<(TopicIdPartition, Answers<M>), ErrorCode> {
    let id = shards.partition(shard).ok_or(ErrorCode::NOT_COORDINATOR)?;
    let hosted = shards.hosted_mut(shard).ok_or(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)?;
    let partition = partitions.get_mut(&id).ok_or(ErrorCode::NOT_COORDINATOR)?;
    Ok((id, submit(hosted, partition, cx, ticket, command)?))
}

/// Reads on in the log of a shard that is being loaded; whether it is to serve now.
///
/// # Errors
/// As [`Loading::advance`](crate::coordinator::Loading::advance).
pub(crate) fn load_shard<M: ReplicatedState>(
    shards: &mut Shards<M>,
    partitions: &mut SortedMap<TopicIdPartition, Partition>,
    cx: &mut Cx<'_>,
    id: TopicIdPartition,
) -> Result<bool, ErrorCode> {
    let Some(loading) = shards.loading_mut(id.partition) else { return Ok(false) };
    let Some(partition) = partitions.get_mut(&id) else { return Ok(false) };
    // What a new leader has taken over, and may still lose, is told to nobody.
    Ok(loading.advance(cx, partition)? && partition.high_watermark() >= partition.log.log_end_offset())
}

/// One batch with a machine's records, stamped with the broker's clock.
fn own_batch<M: ReplicatedState>(cx: &Cx<'_>, records: &[M::Record]) -> (Bytes, Inspected) {
    let envelope = records.first().map_or(Envelope::Plain, M::envelope);
    assert!(
        records.iter().all(|record| M::envelope(record) == envelope),
        "all records of a decision must go into the same kind of batch"
    );
    let mut builder = BatchBuilder::new(Codec::None);
    match envelope {
        Envelope::Plain => {}
        // Kafka's coordinators begin at sequence 0 each time, and nobody counts.
        Envelope::Transaction { producer_id, producer_epoch } => {
            builder = builder.transactional().producer(producer_id, producer_epoch, 0);
        }
        Envelope::Marker(end) => {
            assert!(records.len() == 1, "a transaction marker must be the only record of its batch");
            let batch = end.to_batch(cx.now.wall_ms);
            let facts = facts_of(&batch);
            return (batch, facts);
        }
    }
    for record in records {
        let (key, value) = M::encode(record);
        builder.append(cx.now.wall_ms, key.as_deref(), value.as_deref(), &[]);
    }
    let batch = builder.build().expect("a batch of coordinator records is within the size limit");
    let facts = facts_of(&batch);
    (batch, facts)
}
