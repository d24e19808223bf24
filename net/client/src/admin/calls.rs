//! One method for each [`AdminCall`].

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{
    AdminCall, AdminReply, ApiError, BrokerApis, ByName, ByPartition, ClusterDescription, ConfigChange,
    ConfigEntry, ConfigResource, ConfigResourceType, CreatedTopic, DelegationToken, DescribedTopic,
    ElectionType, FeatureDescription, FeatureUpdate, GroupDescription, GroupListing, HangingTransaction,
    ListedOffset, LogDir, NewToken, NewTopic, NewVoter, ProducerState, QuorumDescription, QuotaFilter,
    QuotasByEntity, Reassignment, ShareOffset, TransactionDescription, TransactionFilter, TransactionListing,
    UserChange,
};
use klamm_client::consumer::CommittedOffset;
use klamm_common::quota::Entity;
use klamm_common::security::Principal;
use klamm_common::security::acl::{Acl, Filter};
use klamm_common::security::sasl::Scram;
use klamm_common::types::{BrokerId, Offset, TopicPartition};
use klamm_wire::{F64, Secret, Str, Uuid};

use super::Admin;
use crate::error::Result;

type Offsets = BTreeMap<TopicPartition, Offset>;
type Partitions = BTreeSet<TopicPartition>;
type PartitionResults = BTreeMap<TopicPartition, Result<(), ApiError>>;

/// Each row: whether the call changes anything, the method, its call and its reply. `?` unpacks a reply that is one result.
macro_rules! calls {
    (@write read) => { false };
    (@write write) => { true };
    (@call $call:ident) => { AdminCall::$call };
    (@call $call:ident $($argument:ident)+) => { AdminCall::$call($($argument.into()),+) };
    ($(
        $(#[$doc:meta])*
        $mode:ident $name:ident($($argument:ident: $type:ty),*) -> $output:ty = $call:ident => $reply:ident $([$unpack:tt])?;
    )*) => {
        impl Admin {$(
            $(#[$doc])*
            pub async fn $name(&self, $($argument: $type),*) -> Result<$output> {
                match self.call(calls!(@call $call $($argument)*), calls!(@write $mode)).await? {
                    AdminReply::$reply(reply) => Ok(reply $($unpack)?),
                    _ => unreachable!(concat!("the reply to ", stringify!($call), " is ", stringify!($reply))),
                }
            }
        )*}
    };
}

calls! {
    /// Creates topics.
    write create_topics(topics: Vec<NewTopic>, validate_only: bool) -> ByName<CreatedTopic> = CreateTopics => TopicsCreated;
    /// Deletes topics.
    write delete_topics(topics: Vec<Str>) -> ByName<()> = DeleteTopics => Done;
    /// Increases the partitions of topics to these totals.
    write create_partitions(totals: BTreeMap<Str, i32>, validate_only: bool) -> ByName<()> = CreatePartitions => Done;
    /// Increases the partitions of topics to these totals, with the replicas of each new partition.
    write place_partitions(totals: BTreeMap<Str, (i32, Vec<Vec<BrokerId>>)>) -> ByName<()> = PlacePartitions => Done;
    /// Describes these topics, or all.
    read describe_topics(topics: Option<Vec<Str>>) -> ByName<DescribedTopic> = DescribeTopics => Topics;
    /// Returns the configurations of topics, brokers, loggers, groups or client metrics.
    read describe_configs(resources: Vec<ConfigResource>)
        -> BTreeMap<ConfigResource, Result<Vec<ConfigEntry>, ApiError>> = DescribeConfigs => Configs;
    /// Changes a configuration incrementally.
    write alter_configs(resource: ConfigResource, changes: Vec<ConfigChange>, validate_only: bool)
        -> ByName<()> = AlterConfigs => Done;
    /// Lists the resources of these types that have a configuration.
    read list_config_resources(types: BTreeSet<ConfigResourceType>)
        -> BTreeSet<ConfigResource> = ListConfigResources => ConfigResources;

    /// Lists the groups of all types.
    read list_groups() -> BTreeMap<Str, GroupListing> = ListGroups => Groups;
    /// Describes consumer groups of either protocol.
    read describe_groups(groups: Vec<Str>) -> ByName<GroupDescription> = DescribeGroups => GroupDescriptions;
    /// Describes a streams group.
    read describe_streams_group(group: &str) -> ByName<GroupDescription> = DescribeStreamsGroup => GroupDescriptions;
    /// Describes a share group.
    read describe_share_group(group: &str) -> ByName<GroupDescription> = DescribeShareGroup => GroupDescriptions;
    /// Deletes empty groups.
    write delete_groups(groups: Vec<Str>) -> ByName<()> = DeleteGroups => Done;
    /// Returns the committed offsets of a group.
    read list_group_offsets(group: &str) -> ByPartition<CommittedOffset> = ListGroupOffsets => GroupOffsets;
    /// Sets the committed offsets of an empty group.
    write alter_group_offsets(group: &str, offsets: Offsets) -> ByPartition<()> = AlterGroupOffsets => Partitions;
    /// Deletes committed offsets of a group.
    write delete_group_offsets(group: &str, partitions: Partitions) -> ByPartition<()> = DeleteGroupOffsets => Partitions;
    /// Returns the start offsets and the lag of a share group.
    read list_share_group_offsets(group: &str) -> ByPartition<ShareOffset> = ListShareGroupOffsets => ShareOffsets;
    /// Sets the start offsets of an empty share group.
    write alter_share_group_offsets(group: &str, offsets: Offsets) -> ByPartition<()> = AlterShareGroupOffsets => Partitions;
    /// Deletes the state of an empty share group for these topics.
    write delete_share_group_offsets(group: &str, topics: BTreeSet<Str>) -> ByName<()> = DeleteShareGroupOffsets => Done;

    /// Looks up offsets by timestamp in milliseconds; -1 is the log end, -2 the log start, -3 the largest timestamp.
    read list_offsets(timestamps: BTreeMap<TopicPartition, i64>) -> ByPartition<ListedOffset> = ListOffsets => Offsets;
    /// Deletes the records below these offsets, and returns the new log start offsets; -1 is the high watermark.
    write delete_records(offsets: Offsets) -> ByPartition<Offset> = DeleteRecords => LowWatermarks;
    /// Describes the log directories of all brokers.
    read describe_log_dirs() -> BTreeMap<BrokerId, Vec<LogDir>> = DescribeLogDirs => LogDirs;
    /// Starts to move replicas between the log directories of a broker.
    write alter_replica_log_dirs(broker: BrokerId, directories: BTreeMap<TopicPartition, Str>)
        -> PartitionResults = AlterReplicaLogDirs => PartitionsDone;
    /// Elects leaders for these partitions, or all.
    write elect_leaders(election: ElectionType, partitions: Option<Partitions>) -> PartitionResults = ElectLeaders => PartitionsDone;
    /// Starts reassignments; `None` cancels one.
    write alter_partition_reassignments(replicas: BTreeMap<TopicPartition, Option<Vec<BrokerId>>>, allow_replication_factor_change: bool)
        -> PartitionResults = Reassign => PartitionsDone;
    /// Lists the reassignments in progress of these partitions, or all.
    read list_partition_reassignments(partitions: Option<Partitions>)
        -> BTreeMap<TopicPartition, Reassignment> = ListReassignments => Reassignments;

    /// Returns the cluster id, the controller and the brokers.
    read describe_cluster() -> ClusterDescription = DescribeCluster => Cluster;
    /// Returns the API versions of each broker.
    read describe_api_versions() -> BTreeMap<BrokerId, BrokerApis> = DescribeApis => Apis;
    /// Describes the metadata quorum.
    read describe_quorum() -> QuorumDescription = DescribeQuorum => Quorum;
    /// Adds a controller to the quorum.
    write add_voter(voter: NewVoter) -> () = AddVoter => Changed[?];
    /// Removes a controller from the quorum.
    write remove_voter(id: BrokerId, directory_id: Uuid) -> () = RemoveVoter => Changed[?];
    /// Removes the registration of a broker.
    write unregister_broker(id: BrokerId) -> () = UnregisterBroker => Changed[?];
    /// Returns the supported and the finalized feature levels.
    read describe_features() -> FeatureDescription = DescribeFeatures => Features;
    /// Changes feature levels, all or none.
    write update_features(updates: Vec<FeatureUpdate>, validate_only: bool) -> () = UpdateFeatures => Changed[?];

    /// Lists the transactional ids, by coordinator.
    read list_transactions(filter: TransactionFilter) -> BTreeMap<BrokerId, Vec<TransactionListing>> = ListTransactions => Transactions;
    /// Describes transactional ids.
    read describe_transactions(ids: Vec<Str>) -> ByName<TransactionDescription> = DescribeTransactions => TransactionDescriptions;
    /// Returns the producer states of partitions, on this broker or on their leaders.
    read describe_producers(broker: Option<BrokerId>, partitions: Vec<TopicPartition>)
        -> ByPartition<Vec<ProducerState>> = DescribeProducers => Producers;
    /// Aborts a hanging transaction in one partition.
    write abort_transaction(partition: TopicPartition, transaction: HangingTransaction) -> ByPartition<()> = AbortTransaction => Partitions;

    /// Returns the ACLs that match a filter.
    read describe_acls(filter: Filter) -> Vec<Acl> = DescribeAcls => Acls[?];
    /// Creates ACLs.
    write create_acls(acls: Vec<Acl>) -> () = CreateAcls => Changed[?];
    /// Deletes the ACLs that match any filter, and returns them.
    write delete_acls(filters: Vec<Filter>) -> Vec<Acl> = DeleteAcls => Acls[?];
    /// Returns the SCRAM mechanisms and iteration counts of these users, or of all if the list is empty.
    read describe_users(users: Vec<Str>) -> ByName<Vec<(Scram, u32)>> = DescribeUsers => Users;
    /// Sets or deletes SCRAM credentials.
    write alter_users(changes: Vec<UserChange>) -> ByName<()> = AlterUsers => Done;
    /// Creates a delegation token; the result has one element.
    write create_delegation_token(token: NewToken) -> Vec<DelegationToken> = CreateToken => Tokens[?];
    /// Extends a delegation token by `period_ms`, or by the default if that is not positive. Returns its expiry time.
    write renew_delegation_token(hmac: Secret, period_ms: i64) -> i64 = RenewToken => TokenEnds[?];
    /// Expires a delegation token after `period_ms`, or now if that is negative. Returns its expiry time.
    write expire_delegation_token(hmac: Secret, period_ms: i64) -> i64 = ExpireToken => TokenEnds[?];
    /// Returns the delegation tokens of these owners, or all.
    read describe_delegation_tokens(owners: Option<Vec<Principal>>) -> Vec<DelegationToken> = DescribeTokens => Tokens[?];
    /// Returns the client quotas that match a filter.
    read describe_quotas(filter: QuotaFilter) -> QuotasByEntity = DescribeQuotas => Quotas[?];
    /// Sets the quotas of an entity; `None` removes one.
    write alter_quotas(entity: Entity, quotas: BTreeMap<Str, Option<F64>>) -> () = AlterQuotas => Changed[?];
}
