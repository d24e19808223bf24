//! How each API says that a whole request is refused.
//!
//! Kafka: `AbstractRequest.getErrorResponse`.

use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::*;
use klamm_wire::{ErrorCode, Str};

use super::message;
use crate::connection::refused_envelope;
use crate::sorted::SortedSet;

/// The answer to a request that is refused as a whole.
///
/// # Panics
/// For an API whose requests are not: our mistake.
pub(in crate::api) fn refuse(request: &Request, version: i16, error_code: ErrorCode) -> Response {
    use Request as R;
    let error_message = message(error_code);
    /// Those that have room for nothing but a code, and perhaps a sentence.
    macro_rules! refused {
        ($response:ident) => {
            $response { error_code, ..$response::default() }.into()
        };
        ($response:ident with message) => {
            $response { error_code, error_message, ..$response::default() }.into()
        };
    }
    match request {
        R::Fetch(_) => refused!(FetchResponse),
        R::FetchSnapshot(_) => refused!(FetchSnapshotResponse),
        R::Vote(_) => refused!(VoteResponse),
        R::BeginQuorumEpoch(_) => refused!(BeginQuorumEpochResponse),
        R::EndQuorumEpoch(_) => refused!(EndQuorumEpochResponse),
        R::DescribeQuorum(_) => refused!(DescribeQuorumResponse with message),
        R::AlterPartition(_) => refused!(AlterPartitionResponse),
        R::UpdateFeatures(_) => refused!(UpdateFeaturesResponse with message),
        R::Envelope(_) => refused_envelope(error_code),
        R::DescribeCluster(_) => refused!(DescribeClusterResponse with message),
        R::BrokerRegistration(_) => refused!(BrokerRegistrationResponse),
        R::BrokerHeartbeat(_) => refused!(BrokerHeartbeatResponse),
        R::UnregisterBroker(_) => refused!(UnregisterBrokerResponse with message),
        R::AllocateProducerIds(_) => refused!(AllocateProducerIdsResponse),
        R::ControllerRegistration(_) => refused!(ControllerRegistrationResponse with message),
        R::AssignReplicasToDirs(_) => refused!(AssignReplicasToDirsResponse),
        R::ListConfigResources(_) => refused!(ListConfigResourcesResponse),
        R::AddRaftVoter(_) => refused!(AddRaftVoterResponse with message),
        R::RemoveRaftVoter(_) => refused!(RemoveRaftVoterResponse with message),
        R::UpdateRaftVoter(_) => refused!(UpdateRaftVoterResponse),
        R::DescribeLogDirs(_) => refused!(DescribeLogDirsResponse),
        R::ListPartitionReassignments(_) => refused!(ListPartitionReassignmentsResponse with message),
        R::DescribeAcls(_) => refused!(DescribeAclsResponse with message),
        R::DescribeUserScramCredentials(_) => refused!(DescribeUserScramCredentialsResponse with message),
        R::DescribeClientQuotas(_) => DescribeClientQuotasResponse {
            error_code,
            error_message,
            entries: None,
            ..DescribeClientQuotasResponse::default()
        }
        .into(),
        R::JoinGroup(_) => JoinGroupResponse {
            error_code,
            protocol_name: if version >= 7 { None } else { Some(Str::default()) },
            ..JoinGroupResponse::default()
        }
        .into(),
        R::SyncGroup(_) => refused!(SyncGroupResponse),
        R::Heartbeat(_) => refused!(HeartbeatResponse),
        R::LeaveGroup(_) => refused!(LeaveGroupResponse),
        R::OffsetDelete(_) => refused!(OffsetDeleteResponse),
        R::ConsumerGroupHeartbeat(_) => refused!(ConsumerGroupHeartbeatResponse with message),
        R::ShareGroupHeartbeat(_) => refused!(ShareGroupHeartbeatResponse with message),
        R::StreamsGroupHeartbeat(_) => refused!(StreamsGroupHeartbeatResponse with message),
        R::ShareFetch(_) => refused!(ShareFetchResponse with message),
        R::ShareAcknowledge(_) => refused!(ShareAcknowledgeResponse with message),
        R::AlterShareGroupOffsets(_) => refused!(AlterShareGroupOffsetsResponse with message),
        R::DeleteShareGroupOffsets(_) => refused!(DeleteShareGroupOffsetsResponse with message),
        R::EndTxn(_) => refused!(EndTxnResponse),
        R::AddOffsetsToTxn(_) => refused!(AddOffsetsToTxnResponse),
        R::InitProducerId(_) => InitProducerIdResponse {
            error_code,
            producer_id: -1,
            producer_epoch: -1,
            ..InitProducerIdResponse::default()
        }
        .into(),
        R::FindCoordinator(_) => FindCoordinatorResponse {
            error_code,
            error_message,
            node_id: -1,
            port: -1,
            ..FindCoordinatorResponse::default()
        }
        .into(),
        other => in_parts(other, version, error_code),
    }
}

/// Those that have a code for each part only.
fn in_parts(request: &Request, version: i16, error_code: ErrorCode) -> Response {
    use Request as R;
    let error_message = message(error_code);
    match request {
        R::CreateAcls(request) => {
            let result = create_acls_response::AclCreationResult { error_code, error_message };
            CreateAclsResponse { throttle_time_ms: 0, results: vec![result; request.creations.len()] }.into()
        }
        R::DeleteAcls(request) => {
            let result = delete_acls_response::DeleteAclsFilterResult {
                error_code,
                error_message,
                ..Default::default()
            };
            let filter_results = vec![result; request.filters.len()];
            DeleteAclsResponse { throttle_time_ms: 0, filter_results }.into()
        }
        R::ElectLeaders(request) => {
            let asked = request.topic_partitions.clone().unwrap_or_default();
            super::super::elect_leaders::refused(version, asked, error_code).into()
        }
        R::AlterPartitionReassignments(request) => {
            use alter_partition_reassignments_response::{
                ReassignablePartitionResponse, ReassignableTopicResponse,
            };
            let topic = |topic: &alter_partition_reassignments_request::ReassignableTopic| {
                let partitions = topic.partitions.iter().map(|partition| ReassignablePartitionResponse {
                    partition_index: partition.partition_index,
                    error_code,
                    error_message: message(error_code),
                });
                ReassignableTopicResponse { name: topic.name.clone(), partitions: partitions.collect() }
            };
            AlterPartitionReassignmentsResponse {
                error_code,
                error_message,
                responses: request.topics.iter().map(topic).collect(),
                ..AlterPartitionReassignmentsResponse::default()
            }
            .into()
        }
        R::AlterClientQuotas(request) => {
            use alter_client_quotas_response::{EntityData, EntryData};
            let entry = |entry: &alter_client_quotas_request::EntryData| {
                let entity = entry.entity.iter().map(|part| EntityData {
                    entity_type: part.entity_type.clone(),
                    entity_name: part.entity_name.clone(),
                });
                EntryData { error_code, error_message: message(error_code), entity: entity.collect() }
            };
            let entries = request.entries.iter().map(entry).collect();
            AlterClientQuotasResponse { throttle_time_ms: 0, entries }.into()
        }
        R::AlterUserScramCredentials(request) => {
            let deleted = request.deletions.iter().map(|user| &user.name);
            let users: SortedSet<&Str> =
                deleted.chain(request.upsertions.iter().map(|user| &user.name)).collect();
            let result =
                |user: &Str| alter_user_scram_credentials_response::AlterUserScramCredentialsResult {
                    user: user.clone(),
                    error_code,
                    error_message: message(error_code),
                };
            let results = users.into_iter().map(result).collect();
            AlterUserScramCredentialsResponse { throttle_time_ms: 0, results }.into()
        }
        R::AlterReplicaLogDirs(request) => {
            super::super::alter_replica_log_dirs::refused(request, error_code).into()
        }
        R::WriteTxnMarkers(request) => markers(request, error_code).into(),
        R::AddPartitionsToTxn(request) => {
            let topics = super::transactions::refused_topics(&request.v3_and_below_topics, |_| error_code);
            // Older versions have no room for an error of the whole.
            let error_code = if version >= 4 { error_code } else { ErrorCode::NONE };
            AddPartitionsToTxnResponse {
                error_code,
                results_by_topic_v3_and_below: topics,
                ..AddPartitionsToTxnResponse::default()
            }
            .into()
        }
        R::OffsetCommit(request) => super::groups::refused_offsets(&request.topics, error_code).into(),
        R::TxnOffsetCommit(request) => {
            super::groups::refused_transactional_offsets(&request.topics, error_code).into()
        }
        R::OffsetFetch(request) => offsets(request, version, error_code).into(),
        other => share_state(other, error_code),
    }
}

fn markers(request: &WriteTxnMarkersRequest, error_code: ErrorCode) -> WriteTxnMarkersResponse {
    use write_txn_markers_response::{
        WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    };
    let topic = |topic: &write_txn_markers_request::WritableTxnMarkerTopic| {
        let partitions = topic.partition_indexes.iter();
        WritableTxnMarkerTopicResult {
            name: topic.name.clone(),
            partitions: partitions
                .map(|index| WritableTxnMarkerPartitionResult { partition_index: *index, error_code })
                .collect(),
        }
    };
    let marker = |marker: &write_txn_markers_request::WritableTxnMarker| WritableTxnMarkerResult {
        producer_id: marker.producer_id,
        topics: marker.topics.iter().map(topic).collect(),
    };
    WriteTxnMarkersResponse { markers: request.markers.iter().map(marker).collect() }
}

/// Of the one group that old versions ask about. The first of them has no room for an error of the whole.
fn offsets(request: &OffsetFetchRequest, version: i16, error_code: ErrorCode) -> OffsetFetchResponse {
    use offset_fetch_response::{OffsetFetchResponsePartition, OffsetFetchResponseTopic};
    let topic = |topic: &offset_fetch_request::OffsetFetchRequestTopic| {
        let partition = |index: &i32| OffsetFetchResponsePartition {
            partition_index: *index,
            committed_offset: -1,
            committed_leader_epoch: -1,
            metadata: Some(Str::default()),
            error_code,
        };
        OffsetFetchResponseTopic {
            name: topic.name.clone(),
            partitions: topic.partition_indexes.iter().map(partition).collect(),
        }
    };
    let topics: Vec<_> =
        if version < 2 { request.topics.iter().flatten().map(topic).collect() } else { Vec::new() };
    OffsetFetchResponse { topics, error_code, ..OffsetFetchResponse::default() }
}

/// What brokers ask of share coordinators. Kafka: `toGlobalErrorResponse`.
#[allow(clippy::needless_update, reason = "some of the answers have more fields than others")]
fn share_state(request: &Request, error_code: ErrorCode) -> Response {
    use Request as R;
    macro_rules! refused {
        ($request:ident, $response:ident, $module:ident, $result:ident) => {{
            let partition = |partition: i32| $module::PartitionResult {
                partition,
                error_code,
                error_message: message(error_code),
                ..Default::default()
            };
            let results = $request.topics.iter().map(|topic| $module::$result {
                topic_id: topic.topic_id,
                partitions: topic.partitions.iter().map(|asked| partition(asked.partition)).collect(),
            });
            $response { results: results.collect() }.into()
        }};
    }
    match request {
        R::InitializeShareGroupState(request) => refused!(
            request,
            InitializeShareGroupStateResponse,
            initialize_share_group_state_response,
            InitializeStateResult
        ),
        R::ReadShareGroupState(request) => {
            refused!(request, ReadShareGroupStateResponse, read_share_group_state_response, ReadStateResult)
        }
        R::WriteShareGroupState(request) => {
            refused!(
                request,
                WriteShareGroupStateResponse,
                write_share_group_state_response,
                WriteStateResult
            )
        }
        R::DeleteShareGroupState(request) => refused!(
            request,
            DeleteShareGroupStateResponse,
            delete_share_group_state_response,
            DeleteStateResult
        ),
        R::ReadShareGroupStateSummary(request) => refused!(
            request,
            ReadShareGroupStateSummaryResponse,
            read_share_group_state_summary_response,
            ReadStateSummaryResult
        ),
        other => unreachable!("{:?} is refused in parts", other.api_key()),
    }
}
