//! Kafka's APIs: one file each, one row each.
//!
//! What has no row is not advertised, and a request for it closes the connection. ApiVersions, dispatch and
//! the check of incoming frames derive from the table.

mod access;
mod acls;
mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod allocate_producer_ids;
mod alter_configs;
mod alter_partition;
mod alter_partition_reassignments;
mod alter_replica_log_dirs;
mod api_versions;
mod assign_replicas_to_dirs;
mod broker_heartbeat;
pub(crate) mod broker_loggers;
mod broker_registration;
mod client_quotas;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod controller_registration;
mod create_partitions;
mod create_topics;
mod current_leader;
mod delegation_tokens;
mod delete_groups;
mod delete_records;
mod delete_topics;
mod describe_cluster;
mod describe_configs;
mod describe_groups;
mod describe_log_dirs;
mod describe_producers;
mod describe_topic_partitions;
mod describe_transactions;
mod elect_leaders;
mod end_txn;
mod envelope;
mod fetch;
mod find_coordinator;
mod heartbeat;
mod incremental_alter_configs;
mod init_producer_id;
mod join_group;
mod leave_group;
mod list_config_resources;
mod list_groups;
mod list_offsets;
mod list_partition_reassignments;
mod list_transactions;
mod metadata;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offset_for_leader_epoch;
mod operations;
mod produce;
mod quorum;
#[cfg(test)]
mod sample;
mod sasl;
mod scram_credentials;
mod served;
mod share_acknowledge;
mod share_fetch;
mod share_group_describe;
mod share_group_heartbeat;
mod share_group_offsets;
mod share_group_state;
mod streams_group_describe;
mod streams_group_heartbeat;
mod sync_group;
mod txn_offset_commit;
mod unregister_broker;
mod update_features;
mod write_txn_markers;

use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::ApiKey;
use klamm_wire::frame::{self, FrameError};
use klamm_wire::messages::{self, ApiVersionsRequest, Response};

use crate::connection::{Call, Ticket};
use crate::edge::{Effects, ListenerKind, Reject, Request};
use crate::node::{Delayed, Node};
use crate::security::acl::{Operation, ResourceType};
use crate::time::Now;

pub(crate) use access::look_at_answer;
pub(crate) use delegation_tokens::refuse_before_forwarding;
pub(crate) use delete_records::{on_timeout as deletion_timed_out, resume as resume_deletion};
pub(crate) use envelope::{encode_host, encode_principal};
pub(crate) use fetch::{
    hurry_followers, resume as resume_fetch, resume_at as resume_fetch_at, waits_at as fetch_waits_at,
    wake as wake_followers,
};
pub(crate) use find_coordinator::on_coordinators as find_coordinators;
pub(crate) use init_producer_id::{ProducerIds, on_block as on_producer_id_block};
pub(crate) use list_offsets::resume as resume_lookup;
pub(crate) use metadata::{DelayedMetadata, on_timeout as metadata_timed_out, resume as resume_metadata};
pub(crate) use produce::{
    on_rebuilt as produce_rebuilt, on_timeout as produce_timed_out, on_validated as produce_validated,
    on_verified as produce_verified, renew as renew_produce,
};
pub(crate) use sasl::{DelayedToken, negotiated, on_refused as login_refused, token_checked, token_salted};
pub use served::{ServedApi, served};
pub(crate) use share_acknowledge::answer as share_acknowledged;
pub(crate) use share_fetch::{
    answer as share_fetched, check_access as check_share_access, refused as share_fetch_refused,
};
pub(crate) use txn_offset_commit::{on_verified as offsets_verified, renew as renew_offsets};
pub(crate) use write_txn_markers::on_timeout as markers_timed_out;

/// Answers a request now (`Some`) or parks it (`None`).
type Handler = fn(&mut Node, Now, &mut Effects, &Call, Request) -> Option<Response>;

/// One API this broker serves.
pub(crate) struct Row {
    pub(crate) key: ApiKey,
    /// Lowest version served.
    pub(crate) min: i16,
    /// Highest version served.
    pub(crate) max: i16,
    /// Lowest version told to clients; differs from `min` for Produce only.
    pub(crate) advertised_min: i16,
    /// Listeners it is served on.
    listeners: Listeners,
    /// A broker passes it on to the active controller.
    pub(crate) forwards: bool,
    /// Everything that a request may need, of which type of resource.
    needs: &'static [access::Need],
    /// Asks for what a request does need.
    check: access::Check,
    handler: Handler,
}

/// Which listeners an API is served on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Listeners {
    Broker,
    Controller,
    Both,
    /// On both; brokers pass it on to the active controller.
    Forward,
}

impl Row {
    /// Whether the API is served on listeners of this kind.
    pub(crate) fn is_on(&self, kind: ListenerKind) -> bool {
        match self.listeners {
            Listeners::Broker => kind == ListenerKind::Broker,
            Listeners::Controller => kind == ListenerKind::Controller,
            Listeners::Both | Listeners::Forward => true,
        }
    }
}

macro_rules! row {
    ($name:ident, $min:literal ..= $max:literal, $listeners:ident, [$($need:ident $resource:ident),*] $check:ident,
        $handler:path) => {
        Row {
            key: ApiKey::$name,
            min: $min,
            max: $max,
            advertised_min: $min,
            listeners: Listeners::$listeners,
            forwards: matches!(Listeners::$listeners, Listeners::Forward),
            needs: &[$((Operation::$need, ResourceType::$resource)),*],
            check: access::$check,
            handler: |node, now, fx, call, request| match request.body {
                messages::Request::$name(body) => $handler(node, now, fx, call, body),
                other => unreachable!("{:?} was decoded as {:?}", ApiKey::$name, other.api_key()),
            },
        }
    };
}

/// Every API served, by key.
pub(crate) const TABLE: &[Row] = &[
    // librdkafka stops compressing when Produce starts above 0, and never sends less than 3 (KAFKA-18659).
    Row {
        key: ApiKey::Produce,
        min: 3,
        max: 13,
        advertised_min: 0,
        listeners: Listeners::Broker,
        forwards: false,
        needs: &[(Operation::Write, ResourceType::Topic), (Operation::Write, ResourceType::TransactionalId)],
        check: access::later,
        handler: produce::handle,
    },
    row!(Fetch, 4..=18, Both, [Read Topic, ClusterAction Cluster] fetch, fetch::handle),
    row!(ListOffsets, 1..=11, Broker, [Describe Topic] later, list_offsets::handle),
    row!(
        Metadata, 0..=13, Broker,
        [Describe Topic, Create Topic, Create Cluster, Describe Cluster] later, metadata::handle
    ),
    row!(OffsetCommit, 2..=10, Broker, [Read Group, Read Topic] offset_commit, offset_commit::handle),
    row!(OffsetFetch, 1..=10, Broker, [Describe Group, Describe Topic] offset_fetch, offset_fetch::handle),
    row!(
        FindCoordinator, 0..=6, Broker,
        [Describe Group, Describe TransactionalId, ClusterAction Cluster] find_coordinator, find_coordinator::handle
    ),
    row!(JoinGroup, 0..=9, Broker, [Read Group] member, join_group::handle),
    row!(Heartbeat, 0..=4, Broker, [Read Group] member, heartbeat::handle),
    row!(LeaveGroup, 0..=5, Broker, [Read Group] member, leave_group::handle),
    row!(SyncGroup, 0..=5, Broker, [Read Group] member, sync_group::handle),
    row!(DescribeGroups, 0..=6, Broker, [Describe Group] later, describe_groups::handle),
    row!(ListGroups, 0..=5, Broker, [Describe Cluster, Describe Group] later, list_groups::handle),
    row!(SaslHandshake, 0..=1, Both, [] everybody, sasl::handshake),
    row!(ApiVersions, 0..=4, Both, [] everybody, api_versions::handle),
    row!(
        CreateTopics, 2..=7, Forward,
        [Create Cluster, Create Topic, DescribeConfigs Topic] create_topics, create_topics::handle
    ),
    row!(
        DeleteTopics, 1..=6, Forward,
        [Delete Cluster, Delete Topic, Describe Topic] delete_topics, delete_topics::handle
    ),
    row!(DeleteRecords, 0..=2, Broker, [Delete Topic] delete_records, delete_records::handle),
    // Version 6 is unstable in Kafka 4.3 and hidden there, too.
    row!(
        InitProducerId, 0..=5, Broker,
        [Write TransactionalId, TwoPhaseCommit TransactionalId, IdempotentWrite Cluster] init_producer_id, init_producer_id::handle
    ),
    row!(
        AddPartitionsToTxn, 0..=5, Broker,
        [Write TransactionalId, Write Topic, ClusterAction Cluster] add_partitions, add_partitions_to_txn::handle
    ),
    row!(
        AddOffsetsToTxn, 0..=4, Broker,
        [Write TransactionalId, Read Group] transaction, add_offsets_to_txn::handle
    ),
    row!(EndTxn, 0..=5, Broker, [Write TransactionalId] transaction, end_txn::handle),
    row!(
        WriteTxnMarkers, 1..=2, Broker,
        [Alter Cluster, ClusterAction Cluster] markers, write_txn_markers::handle
    ),
    row!(
        TxnOffsetCommit, 0..=5, Broker,
        [Write TransactionalId, Read Group, Read Topic] txn_offset_commit, txn_offset_commit::handle
    ),
    row!(
        OffsetForLeaderEpoch, 2..=4, Broker,
        [ClusterAction Cluster, Describe Topic] leader_epochs, offset_for_leader_epoch::handle
    ),
    row!(DescribeAcls, 1..=3, Both, [Describe Cluster] whole, acls::describe),
    row!(CreateAcls, 1..=3, Forward, [Alter Cluster] whole, acls::create),
    row!(DeleteAcls, 1..=3, Forward, [Alter Cluster] whole, acls::delete),
    row!(
        DescribeConfigs, 1..=4, Both,
        [DescribeConfigs Cluster, DescribeConfigs Topic, DescribeConfigs Group] later, describe_configs::handle
    ),
    row!(
        AlterConfigs, 0..=2, Forward,
        [AlterConfigs Cluster, AlterConfigs Topic, AlterConfigs Group] alter_configs, alter_configs::handle
    ),
    row!(AlterReplicaLogDirs, 1..=2, Broker, [Alter Cluster] whole, alter_replica_log_dirs::handle),
    row!(DescribeLogDirs, 1..=5, Broker, [Describe Cluster] whole, describe_log_dirs::handle),
    row!(SaslAuthenticate, 0..=2, Both, [] everybody, sasl::authenticate),
    row!(CreatePartitions, 0..=3, Forward, [Alter Topic] create_partitions, create_partitions::handle),
    row!(CreateDelegationToken, 1..=3, Forward, [CreateTokens User] create_token, delegation_tokens::create),
    row!(RenewDelegationToken, 1..=2, Forward, [] everybody, delegation_tokens::renew),
    row!(ExpireDelegationToken, 1..=2, Forward, [] everybody, delegation_tokens::expire),
    row!(
        DescribeDelegationToken, 1..=3, Broker,
        [Describe DelegationToken, DescribeTokens User] later, delegation_tokens::describe
    ),
    row!(DeleteGroups, 0..=2, Broker, [Delete Group] delete_groups, delete_groups::handle),
    row!(ElectLeaders, 0..=2, Forward, [Alter Cluster] whole, elect_leaders::handle),
    row!(
        IncrementalAlterConfigs, 0..=1, Forward,
        [AlterConfigs Cluster, AlterConfigs Topic, AlterConfigs Group] alter_configs, incremental_alter_configs::handle
    ),
    row!(
        AlterPartitionReassignments, 0..=1, Forward,
        [Alter Cluster] whole, alter_partition_reassignments::handle
    ),
    row!(
        ListPartitionReassignments, 0..=0, Forward,
        [Describe Cluster] whole, list_partition_reassignments::handle
    ),
    row!(OffsetDelete, 0..=0, Broker, [Delete Group, Read Topic] offset_delete, offset_delete::handle),
    row!(DescribeClientQuotas, 0..=1, Broker, [DescribeConfigs Cluster] whole, client_quotas::describe),
    row!(AlterClientQuotas, 0..=1, Forward, [AlterConfigs Cluster] whole, client_quotas::alter),
    row!(DescribeUserScramCredentials, 0..=0, Broker, [Describe Cluster] whole, scram_credentials::describe),
    row!(AlterUserScramCredentials, 0..=0, Forward, [Alter Cluster] whole, scram_credentials::alter),
    row!(AlterPartition, 2..=3, Controller, [ClusterAction Cluster] whole, alter_partition::handle),
    row!(UpdateFeatures, 0..=2, Forward, [Alter Cluster] whole, update_features::handle),
    row!(Vote, 0..=2, Controller, [ClusterAction Cluster] whole, quorum::handle),
    row!(BeginQuorumEpoch, 0..=1, Controller, [ClusterAction Cluster] whole, quorum::handle),
    row!(EndQuorumEpoch, 0..=1, Controller, [ClusterAction Cluster] whole, quorum::handle),
    row!(DescribeQuorum, 0..=2, Forward, [Describe Cluster] whole, quorum::handle),
    row!(FetchSnapshot, 0..=1, Controller, [ClusterAction Cluster] whole, quorum::handle),
    row!(Envelope, 0..=0, Controller, [ClusterAction Cluster] whole, envelope::handle),
    row!(
        DescribeCluster, 0..=2, Both,
        [Describe Cluster, Alter Cluster] describe_cluster, describe_cluster::handle
    ),
    row!(DescribeProducers, 0..=0, Broker, [Read Topic] later, describe_producers::handle),
    row!(BrokerRegistration, 0..=4, Controller, [ClusterAction Cluster] whole, broker_registration::handle),
    row!(BrokerHeartbeat, 0..=2, Controller, [ClusterAction Cluster] whole, broker_heartbeat::handle),
    row!(UnregisterBroker, 0..=0, Forward, [Alter Cluster] whole, unregister_broker::handle),
    row!(
        AllocateProducerIds, 0..=0, Controller,
        [ClusterAction Cluster] whole, allocate_producer_ids::handle
    ),
    row!(
        ConsumerGroupHeartbeat, 0..=1, Broker,
        [Read Group, Describe Topic] subscriber, consumer_group_heartbeat::handle
    ),
    row!(
        ConsumerGroupDescribe, 0..=1, Broker,
        [Describe Group, Describe Topic] later, consumer_group_describe::handle
    ),
    row!(
        ControllerRegistration, 0..=0, Controller,
        [ClusterAction Cluster] whole, controller_registration::handle
    ),
    row!(
        AssignReplicasToDirs, 0..=0, Controller,
        [ClusterAction Cluster] whole, assign_replicas_to_dirs::handle
    ),
    row!(
        DescribeTransactions, 0..=0, Broker,
        [Describe TransactionalId, Describe Topic] later, describe_transactions::handle
    ),
    row!(ListTransactions, 0..=2, Broker, [Describe TransactionalId] later, list_transactions::handle),
    row!(ListConfigResources, 0..=1, Broker, [DescribeConfigs Cluster] whole, list_config_resources::handle),
    row!(
        DescribeTopicPartitions, 0..=0, Broker,
        [Describe Topic] describe_topic_partitions, describe_topic_partitions::handle
    ),
    row!(
        ShareGroupHeartbeat, 1..=1, Broker,
        [Read Group, Describe Topic] subscriber, share_group_heartbeat::handle
    ),
    row!(
        ShareGroupDescribe, 1..=1, Broker,
        [Describe Group, Describe Topic] later, share_group_describe::handle
    ),
    row!(ShareFetch, 1..=2, Broker, [Read Group, Read Topic] member, share_fetch::handle),
    row!(ShareAcknowledge, 1..=2, Broker, [Read Group, Read Topic] member, share_acknowledge::handle),
    row!(AddRaftVoter, 0..=1, Forward, [Alter Cluster] whole, quorum::handle),
    row!(RemoveRaftVoter, 0..=0, Forward, [Alter Cluster] whole, quorum::handle),
    row!(UpdateRaftVoter, 0..=0, Controller, [ClusterAction Cluster] whole, quorum::handle),
    row!(
        InitializeShareGroupState, 0..=0, Broker,
        [ClusterAction Cluster] whole, share_group_state::initialize
    ),
    row!(ReadShareGroupState, 0..=0, Broker, [ClusterAction Cluster] whole, share_group_state::read),
    row!(WriteShareGroupState, 0..=1, Broker, [ClusterAction Cluster] whole, share_group_state::write),
    row!(DeleteShareGroupState, 0..=0, Broker, [ClusterAction Cluster] whole, share_group_state::delete),
    row!(
        ReadShareGroupStateSummary, 0..=1, Broker,
        [ClusterAction Cluster] whole, share_group_state::summarize
    ),
    row!(
        DescribeShareGroupOffsets, 0..=1, Broker,
        [Describe Group, Describe Topic] describe_share_offsets, share_group_offsets::describe
    ),
    row!(
        AlterShareGroupOffsets, 0..=0, Broker,
        [Read Group, Read Topic] alter_share_offsets, share_group_offsets::alter
    ),
    row!(
        DeleteShareGroupOffsets, 0..=0, Broker,
        [Delete Group, Read Topic] delete_share_offsets, share_group_offsets::delete
    ),
    row!(
        StreamsGroupHeartbeat, 0..=0, Broker,
        [Read Group, Describe Topic, Create Cluster, Create Topic] streams_member, streams_group_heartbeat::handle
    ),
    row!(
        StreamsGroupDescribe, 0..=0, Broker,
        [Describe Group, Describe Topic] later, streams_group_describe::handle
    ),
];

/// The row of an API, if it is served on such a listener.
pub(crate) fn row(key: ApiKey, kind: ListenerKind) -> Option<&'static Row> {
    TABLE.iter().find(|row| row.key == key && row.is_on(kind))
}

/// Whether a broker passes this API on to the active controller.
pub(crate) fn forwards(key: ApiKey) -> bool {
    TABLE.iter().find(|row| row.key == key).is_some_and(|row| row.forwards)
}

/// Whether only nodes may ask for this.
pub(crate) fn is_for_nodes(key: ApiKey) -> bool {
    let row = TABLE.iter().find(|row| row.key == key);
    row.is_some_and(|row| {
        row.needs.contains(&(Operation::ClusterAction, ResourceType::Cluster))
            && row.needs.iter().all(|(_, resource_type)| *resource_type == ResourceType::Cluster)
    })
}

/// Decodes a request. Its batches have yet to be inspected; see [`crate::edge::parse_request`].
pub(crate) fn parse(content: Bytes, kind: ListenerKind) -> Result<Request, Reject> {
    let (header, body) = match frame::decode_request(content) {
        Ok(decoded) => decoded,
        // Answered whatever the version: the client learns which ones there are.
        Err(FrameError::UnsupportedVersion(header)) if header.api_key == ApiKey::ApiVersions => {
            (header, messages::Request::ApiVersions(ApiVersionsRequest::default()))
        }
        Err(error) => return Err(Reject::Malformed(error)),
    };
    let served =
        row(header.api_key, kind).is_some_and(|row| (row.min..=row.max).contains(&header.api_version));
    if !served && header.api_key != ApiKey::ApiVersions {
        return Err(Reject::Unsupported { api_key: header.api_key, api_version: header.api_version });
    }
    Ok(Request { header, body, batches: Vec::new() })
}

/// Something has happened at a partition where a request waits for the high watermark.
pub(crate) fn committed(
    node: &mut Node,
    fx: &mut Effects,
    ticket: Ticket,
    at: crate::types::TopicIdPartition,
) {
    match node.delayed.find_mut(ticket) {
        Some(Delayed::Produce(_)) => produce::on_committed(node, fx, ticket, at),
        Some(Delayed::Markers(_)) => write_txn_markers::on_committed(node, fx, ticket),
        Some(_) | None => {}
    }
}

/// Runs a request's handler.
pub(crate) fn dispatch(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: Request,
) -> Option<Response> {
    let row = row(call.api_key, call.peer.kind)
        .expect("every request that was parsed has a row in the table of APIs");
    serve(node, now, fx, call, row, request)
}

/// Runs the handler of a request, or of what is left of it, unless it is refused.
fn serve(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    row: &'static Row,
    mut request: Request,
) -> Option<Response> {
    if let Some(refused) = access::ask(node, fx, call, row, &mut request.body) {
        return Some(refused);
    }
    (row.handler)(node, now, fx, call, request)
}
