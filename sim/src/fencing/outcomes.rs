//! What a response says about a claim.

use klamm_wire::messages::Response;
use klamm_wire::{ErrorCode, Uuid};

use super::keys::Item;

/// Whether the request got past the check of its epoch: it succeeded, or failed for a reason that is checked later.
pub(super) fn has_passed(response: &Response, item: &Item) -> bool {
    let later: &[ErrorCode] = match response {
        Response::Fetch(_) => &[ErrorCode::OFFSET_OUT_OF_RANGE],
        Response::ListOffsets(_) => &[ErrorCode::OFFSET_NOT_AVAILABLE],
        Response::Produce(_) => &[ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER],
        Response::AlterPartition(_) => &[ErrorCode::NEW_LEADER_ELECTED],
        Response::Heartbeat(_) => &[ErrorCode::REBALANCE_IN_PROGRESS],
        Response::AddPartitionsToTxn(_) => &[ErrorCode::TRANSACTION_ABORTABLE],
        Response::FetchSnapshot(_) => &[ErrorCode::SNAPSHOT_NOT_FOUND, ErrorCode::POSITION_OUT_OF_RANGE],
        Response::UpdateRaftVoter(_) => &[ErrorCode::VOTER_NOT_FOUND, ErrorCode::UNSUPPORTED_VERSION],
        _ => &[],
    };
    outcome(response, item).is_some_and(|code| code.is_none() || later.contains(&code))
}

/// Whether the request succeeded for this item.
pub(super) fn has_succeeded(response: &Response, item: &Item) -> bool {
    outcome(response, item) == Some(ErrorCode::NONE)
}

/// The first error, if there are several results.
fn worst(codes: impl Iterator<Item = ErrorCode>) -> Option<ErrorCode> {
    codes.reduce(|first, next| if first.is_error() { first } else { next })
}

/// The error of the whole response, or else that of its part.
fn unless(error: ErrorCode, part: Option<ErrorCode>) -> Option<ErrorCode> {
    if error.is_error() { Some(error) } else { part }
}

/// The error code for an item; `None` if the response does not mention it.
pub(super) fn outcome(response: &Response, item: &Item) -> Option<ErrorCode> {
    macro_rules! partitions {
        ($topics:expr, |$topic:ident| ($name:expr, $id:expr), $list:ident.$index:ident) => {
            worst($topics.iter().flat_map(|$topic| {
                let partitions = $topic.$list.iter().filter(move |data| item.is($name, $id, data.$index));
                partitions.map(|data| data.error_code)
            }))
        };
    }
    macro_rules! quorum {
        ($response:ident) => {{
            let partitions = $response.topics.iter().flat_map(|topic| &topic.partitions);
            unless($response.error_code, worst(partitions.map(|data| data.error_code)))
        }};
    }
    let is_named = |name: &str| matches!(item, Item::Named(own) if **own == *name);
    const NO_ID: Uuid = Uuid::ZERO;
    match response {
        // The session is the only named item of a fetch.
        Response::Fetch(it) if matches!(item, Item::Named(_)) => Some(it.error_code),
        Response::Fetch(it) => unless(
            it.error_code,
            partitions!(it.responses, |topic| (&topic.topic, topic.topic_id), partitions.partition_index),
        ),
        Response::ListOffsets(it) => {
            partitions!(it.topics, |topic| (&topic.name, NO_ID), partitions.partition_index)
        }
        Response::OffsetForLeaderEpoch(it) => {
            partitions!(it.topics, |topic| (&topic.topic, NO_ID), partitions.partition)
        }
        Response::Produce(it) => {
            partitions!(it.responses, |topic| (&topic.name, topic.topic_id), partition_responses.index)
        }
        Response::AlterPartition(it) if *item == Item::Whole => Some(it.error_code),
        Response::AlterPartition(it) => unless(
            it.error_code,
            partitions!(it.topics, |topic| ("", topic.topic_id), partitions.partition_index),
        ),
        Response::BrokerHeartbeat(it) => Some(it.error_code),
        Response::AllocateProducerIds(it) => Some(it.error_code),
        Response::AssignReplicasToDirs(it) => Some(it.error_code),
        Response::Vote(it) => quorum!(it),
        Response::BeginQuorumEpoch(it) => quorum!(it),
        Response::EndQuorumEpoch(it) => quorum!(it),
        Response::FetchSnapshot(it) => quorum!(it),
        Response::UpdateRaftVoter(it) => Some(it.error_code),
        Response::InitProducerId(it) => Some(it.error_code),
        Response::AddPartitionsToTxn(it) => {
            let named = it.results_by_transaction.iter().filter(|result| is_named(&result.transactional_id));
            let topics =
                named.flat_map(|result| &result.topic_results).chain(&it.results_by_topic_v3_and_below);
            let partitions = topics.flat_map(|topic| &topic.results_by_partition);
            unless(it.error_code, worst(partitions.map(|data| data.partition_error_code)))
        }
        Response::AddOffsetsToTxn(it) => Some(it.error_code),
        Response::EndTxn(it) => Some(it.error_code),
        Response::WriteTxnMarkers(it) => {
            let Item::Marker(place, name, index) = item else { return None };
            let topics = it.markers.get(*place)?.topics.iter().filter(|topic| topic.name == *name);
            let partitions =
                topics.flat_map(|topic| &topic.partitions).filter(|data| data.partition_index == *index);
            worst(partitions.map(|data| data.error_code))
        }
        Response::JoinGroup(it) => Some(it.error_code),
        Response::Heartbeat(it) => Some(it.error_code),
        Response::SyncGroup(it) => Some(it.error_code),
        Response::LeaveGroup(it) => {
            let members = it.members.iter().filter(|member| is_named(&member.member_id));
            unless(it.error_code, worst(members.map(|member| member.error_code)))
        }
        Response::OffsetCommit(it) => {
            partitions!(it.topics, |topic| (&topic.name, topic.topic_id), partitions.partition_index)
        }
        Response::TxnOffsetCommit(it) => {
            partitions!(it.topics, |topic| (&topic.name, NO_ID), partitions.partition_index)
        }
        Response::OffsetFetch(it) => {
            worst(it.groups.iter().filter(|group| is_named(&group.group_id)).map(|group| group.error_code))
        }
        Response::ConsumerGroupHeartbeat(it) => Some(it.error_code),
        Response::StreamsGroupHeartbeat(it) => Some(it.error_code),
        Response::ShareGroupHeartbeat(it) => Some(it.error_code),
        Response::ShareFetch(it) => Some(it.error_code),
        Response::ShareAcknowledge(it) => Some(it.error_code),
        Response::InitializeShareGroupState(it) => {
            partitions!(it.results, |topic| ("", topic.topic_id), partitions.partition)
        }
        Response::ReadShareGroupState(it) => {
            partitions!(it.results, |topic| ("", topic.topic_id), partitions.partition)
        }
        Response::WriteShareGroupState(it) => {
            partitions!(it.results, |topic| ("", topic.topic_id), partitions.partition)
        }
        _ => None,
    }
}
