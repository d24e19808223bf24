//! Transactions and producer ids.

use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use klamm_wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
};
use klamm_wire::messages::{self, AddPartitionsToTxnResponse};

use super::{Gate, Stop};
use crate::api::delegation_tokens::refused_token;
use crate::controller::owner_of;
use crate::flaw::Flaw;
use crate::security::acl::{CLUSTER, Operation, ResourceType};
use crate::types::is_internal_topic;

/// First version of AddPartitionsToTxn that only brokers send.
const FROM_BROKERS: i16 = 4;

/// Whoever may write to any topic may have a producer id (KIP-679); one for transactions is for whoever may write under that id.
pub(in crate::api) fn init_producer_id(
    gate: &mut Gate<'_>,
    request: &mut messages::Request,
) -> Result<(), Stop> {
    let messages::Request::InitProducerId(request) = request else { unreachable!("by its row") };
    if let Some(id) = &request.transactional_id {
        gate.transactional_id(Operation::Write, id)?;
        if request.enable2_pc {
            gate.transactional_id(Operation::TwoPhaseCommit, id)?;
        }
        return Ok(());
    }
    if gate.sees(Operation::IdempotentWrite, ResourceType::Cluster, CLUSTER)
        || gate.node.may_write_somewhere(gate.call)
    {
        return Ok(());
    }
    Ok(gate.cluster(Operation::IdempotentWrite)?)
}

/// Ends a transaction, or adds a group to it.
pub(in crate::api) fn transaction(gate: &mut Gate<'_>, request: &mut messages::Request) -> Result<(), Stop> {
    use messages::Request as R;
    match request {
        R::EndTxn(request) => gate.transactional_id(Operation::Write, &request.transactional_id)?,
        R::AddOffsetsToTxn(request) => {
            gate.transactional_id(Operation::Write, &request.transactional_id)?;
            let read = gate.group(Operation::Read, &request.group_id);
            read.or_else(
                |error| if gate.has_flaw(Flaw::AddOffsetsSkipsGroup) { Ok(()) } else { Err(error) },
            )?;
        }
        other => unreachable!("{:?} is about no transaction", other.api_key()),
    }
    Ok(())
}

/// All partitions are added, or none.
pub(in crate::api) fn add_partitions(
    gate: &mut Gate<'_>,
    request: &mut messages::Request,
) -> Result<(), Stop> {
    let messages::Request::AddPartitionsToTxn(request) = request else { unreachable!("by its row") };
    if gate.call.api_version >= FROM_BROKERS {
        return Ok(gate.cluster(Operation::ClusterAction)?);
    }
    gate.transactional_id(Operation::Write, &request.v3_and_below_transactional_id)?;
    let mut refused = Vec::new();
    for topic in &request.v3_and_below_topics {
        if !is_internal_topic(&topic.name) && !gate.topic(Operation::Write, &topic.name) {
            refused.push(topic.name.clone());
        }
    }
    if refused.is_empty() {
        return Ok(());
    }
    let results = refused_topics(&request.v3_and_below_topics, |topic| {
        if refused.contains(&topic.name) {
            ErrorCode::TOPIC_AUTHORIZATION_FAILED
        } else {
            ErrorCode::OPERATION_NOT_ATTEMPTED
        }
    });
    let response =
        AddPartitionsToTxnResponse { results_by_topic_v3_and_below: results, ..Default::default() };
    Err(Stop::Answered(response.into()))
}

pub(super) fn refused_topics(
    topics: &[AddPartitionsToTxnTopic],
    error_of: impl Fn(&AddPartitionsToTxnTopic) -> ErrorCode,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let topic = |topic: &AddPartitionsToTxnTopic| {
        let partition_error_code = error_of(topic);
        let partition =
            |index: &i32| AddPartitionsToTxnPartitionResult { partition_index: *index, partition_error_code };
        AddPartitionsToTxnTopicResult {
            name: topic.name.clone(),
            results_by_partition: topic.partitions.iter().map(partition).collect(),
        }
    };
    topics.iter().map(topic).collect()
}

/// Brokers write markers, and whoever may administer the cluster: to end a transaction that hangs.
pub(in crate::api) fn markers(gate: &mut Gate<'_>, _: &mut messages::Request) -> Result<(), Stop> {
    if gate.sees(Operation::Alter, ResourceType::Cluster, CLUSTER) {
        return Ok(());
    }
    Ok(gate.cluster(Operation::ClusterAction)?)
}

/// A token for somebody else needs a right of its own.
pub(in crate::api) fn create_token(gate: &mut Gate<'_>, request: &mut messages::Request) -> Result<(), Stop> {
    let messages::Request::CreateDelegationToken(request) = request else { unreachable!("by its row") };
    let owner = owner_of(&gate.call.principal, request);
    if owner == gate.call.principal
        || gate.may(Operation::CreateTokens, ResourceType::User, &alloc::format!("{owner}"))
    {
        return Ok(());
    }
    let refused = ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    Err(Stop::Answered(refused_token(gate.call, request, refused)))
}
