//! ListOffsets: earliest, latest, newest timestamp, or the first record at or after a timestamp.

use alloc::vec::Vec;

use klamm_wire::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use klamm_wire::messages::{ListOffsetsRequest, ListOffsetsResponse, Response};
use klamm_wire::{ErrorCode, Str, Uuid};

use crate::connection::{Call, Ticket};
use crate::cx::Cx;
use crate::edge::Effects;
use crate::flaw::Flaw;
use crate::log::Lookup;
use crate::node::{Delayed, Node};
use crate::replica::{DelayedLookup, LookupPartition, Partition, ProduceSlot};
use crate::time::Now;
use crate::types::{LeaderEpoch, Offset};

/// Special timestamps of the protocol.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// The replica id with which any replica responds. Kafka: `ListOffsetsRequest.DEBUGGING_REPLICA_ID`.
const DEBUGGING: i32 = -2;

/// First version whose answer has leader epochs.
const EPOCHS_SINCE: i16 = 4;
/// First version whose clients know `OFFSET_NOT_AVAILABLE`. Others are told that there is no leader, and ask again, too.
const UNAVAILABLE_SINCE: i16 = 5;

/// Lowest version in which a special timestamp may be asked.
fn since_version(timestamp: i64) -> i16 {
    match timestamp {
        MAX_TIMESTAMP => 7,
        EARLIEST_LOCAL => 8,
        LATEST_TIERED => 9,
        EARLIEST_PENDING_UPLOAD => 11,
        _ => 0,
    }
}

/// Answers what is known; timestamps that only the disk knows are waited for.
pub(crate) fn handle(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: ListOffsetsRequest,
) -> Option<Response> {
    let mut lookup = DelayedLookup {
        partitions: Vec::new(),
        response: ListOffsetsResponse::default(),
        read_committed: request.isolation_level == 1,
        api_version: call.api_version,
    };
    for topic in &request.topics {
        let mut answers = Vec::new();
        for asked in &topic.partitions {
            let slot = ProduceSlot { topic: lookup.response.topics.len(), partition: answers.len() };
            let mut answer = ListOffsetsPartitionResponse {
                partition_index: asked.partition_index,
                ..ListOffsetsPartitionResponse::default()
            };
            if request.replica_id == DEBUGGING && asked.timestamp == LATEST {
                match log_end(node, &topic.name, asked.partition_index) {
                    Ok((end, epoch)) if call.api_version >= EPOCHS_SINCE => {
                        (answer.offset, answer.leader_epoch) = (end, epoch);
                    }
                    Ok((end, _)) => answer.offset = end,
                    Err(code) => answer.error_code = code,
                }
                answers.push(answer);
                continue;
            }
            let checked = node.resolve(&topic.name, Uuid::ZERO, asked.partition_index).and_then(|(_, id)| {
                let partition = node.partitions.get(&id).ok_or_else(|| node.offline.error_of(id))?;
                partition.check_leader(asked.current_leader_epoch)?;
                let known = asked.timestamp >= EARLIEST_PENDING_UPLOAD
                    && call.api_version >= since_version(asked.timestamp);
                if known { Ok(id) } else { Err(ErrorCode::UNSUPPORTED_VERSION) }
            });
            match checked {
                Ok(id) => {
                    lookup.partitions.push(LookupPartition { slot, id, timestamp: asked.timestamp });
                }
                Err(code) => answer.error_code = code,
            }
            answers.push(answer);
        }
        let name = topic.name.clone();
        lookup.response.topics.push(ListOffsetsTopicResponse { name, partitions: answers });
    }
    advance(node, now, fx, call.ticket, lookup)
}

/// The log end offset of a replica in any role, and the leader epoch of its last record (-1 without one). Together they show which
/// replica is the most complete (KIP-966). Kafka returns the current leader epoch instead.
fn log_end(node: &Node, topic: &Str, index: i32) -> Result<(Offset, LeaderEpoch), ErrorCode> {
    let (_, id) = node.resolve(topic, Uuid::ZERO, index)?;
    let log = &node.partitions.get(&id).ok_or_else(|| node.offline.error_of(id))?.log;
    if !log.is_loaded() {
        return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
    }
    let end = log.log_end_offset();
    Ok((end, log.epoch_of(end - 1).unwrap_or(-1)))
}

/// The disk has answered: looks again.
pub(crate) fn resume(node: &mut Node, now: Now, fx: &mut Effects, ticket: Ticket) {
    let Some(Delayed::Lookup(lookup)) = node.delayed.take(ticket) else { return };
    if let Some(response) = advance(node, now, fx, ticket, lookup) {
        node.answer(fx, ticket, response);
    }
}

fn advance(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    ticket: Ticket,
    mut lookup: DelayedLookup,
) -> Option<Response> {
    let mut pending = Vec::new();
    let unavailable = unavailable(lookup.api_version);
    for asked in core::mem::take(&mut lookup.partitions) {
        let answer = &mut lookup.response.topics[asked.slot.topic].partitions[asked.slot.partition];
        let Some(partition) = node.partitions.get_mut(&asked.id) else {
            answer.error_code = node.offline.error_of(asked.id);
            continue;
        };
        if asked.timestamp == LATEST
            && !partition.is_high_watermark_current()
            && !node.env.config.has_flaw(Flaw::LatestOffsetGoesBack)
        {
            // A client may have been told of more by the leader before (KIP-207).
            answer.error_code = unavailable;
            continue;
        }
        let mut cx = node.env.cx(now, fx);
        match find(&mut cx, partition, asked.timestamp, lookup.read_committed) {
            Lookup::Found { timestamp, offset, leader_epoch } => {
                (answer.timestamp, answer.offset) = (timestamp, offset);
                if lookup.api_version >= EPOCHS_SINCE {
                    answer.leader_epoch = leader_epoch;
                }
            }
            Lookup::NotFound if asked.timestamp >= 0 && !partition.is_high_watermark_current() => {
                answer.error_code = unavailable;
            }
            Lookup::NotFound => {}
            Lookup::Failed => answer.error_code = ErrorCode::KAFKA_STORAGE_ERROR,
            Lookup::Corrupt => answer.error_code = ErrorCode::CORRUPT_MESSAGE,
            Lookup::Pending => {
                partition.wait_for_disk(ticket);
                pending.push(asked);
            }
        }
    }
    if pending.is_empty() {
        return Some(Response::ListOffsets(lookup.response));
    }
    lookup.partitions = pending;
    node.delayed.park(ticket, Delayed::Lookup(lookup));
    None
}

/// What a client is told while a new leader does not know yet how much is committed.
fn unavailable(api_version: i16) -> ErrorCode {
    match api_version {
        UNAVAILABLE_SINCE.. => ErrorCode::OFFSET_NOT_AVAILABLE,
        _ => ErrorCode::LEADER_NOT_AVAILABLE,
    }
}

fn find(cx: &mut Cx<'_>, partition: &mut Partition, timestamp: i64, read_committed: bool) -> Lookup {
    let upper = if read_committed { partition.last_stable_offset() } else { partition.high_watermark() };
    let leader_epoch = partition.leadership().unwrap_or(-1);
    let start = partition.log.log_start_offset();
    match timestamp {
        LATEST => Lookup::Found { timestamp: -1, offset: upper, leader_epoch },
        // Nothing is tiered: what is local is all there is.
        EARLIEST | EARLIEST_LOCAL => {
            let leader_epoch = partition.log.epoch_of(start).unwrap_or(leader_epoch);
            Lookup::Found { timestamp: -1, offset: start, leader_epoch }
        }
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD => Lookup::NotFound,
        MAX_TIMESTAMP => partition.log.max_timestamp(cx, upper),
        _ => partition.log.offset_for_timestamp(cx, timestamp, upper),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: nobody is told an error that its version does not know. Source: `ReplicaManager.fetchOffset`.
    #[test]
    fn old_clients_are_told_what_they_know() {
        assert_eq!(unavailable(4), ErrorCode::LEADER_NOT_AVAILABLE);
        assert_eq!(unavailable(5), ErrorCode::OFFSET_NOT_AVAILABLE);
    }
}
