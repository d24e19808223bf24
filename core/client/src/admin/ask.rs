//! One request of a call: where it goes, how it is written, what its answer means.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::{Request, Response};
use klamm_wire::{ApiKey, ErrorCode, F64, Secret, Str, Uuid};

use super::call::{
    AdminCall, AdminReply, ConfigChange, ConfigResource, ConfigResourceType, ElectionType, FeatureUpdate,
    NewTopic, NewVoter,
};
use super::delegation::NewToken;
use super::quotas::QuotaFilter;
use super::transactions::{HangingTransaction, TransactionFilter};
use super::users::UserChange;
use super::{
    acls, cluster, configs, delegation, groups, lost_answers, offsets, partitions, protocols, quorum, quotas,
    shares, topics, transactions, users,
};
use crate::NodeRef;
use crate::cluster::Coordinated;
use klamm_common::quota::Entity;
use klamm_common::security::Principal;
use klamm_common::security::acl::{Acl, Filter};
use klamm_common::sorted::btree_map;
use klamm_common::types::{BrokerId, Offset, TopicPartition};

/// Which broker can answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Route {
    Any,
    Controller,
    Broker(BrokerId),
    Node(NodeRef),
    /// The coordinator of a group.
    Group(Str),
    /// The coordinator of a transactional id.
    Transaction(Str),
    /// The leader of one partition.
    Leader(TopicPartition),
    /// To be cut into one ask per broker.
    EveryBroker,
    /// To be cut into one ask per leader.
    Leaders,
}

impl Route {
    /// Whose coordinator it is.
    pub(super) fn coordinated(&self) -> Option<Coordinated> {
        match self {
            Self::Group(group) => Some(Coordinated::Group(group.clone())),
            Self::Transaction(id) => Some(Coordinated::Transaction(id.clone())),
            _ => None,
        }
    }
}

/// One request. Also the state of its retries: what is answered leaves the ask.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Ask {
    CreateTopics {
        topics: Vec<NewTopic>,
        validate_only: bool,
    },
    DeleteTopics(Vec<Str>),
    CreatePartitions {
        counts: BTreeMap<Str, i32>,
        /// Replicas of the new partitions; the controller chooses for topics that are missing here.
        places: BTreeMap<Str, Vec<Vec<BrokerId>>>,
        validate_only: bool,
    },
    /// By the API for descriptions; no names mean all topics. The cursor is where the last answer stopped.
    DescribeTopics {
        names: Vec<Str>,
        cursor: Option<TopicPartition>,
    },
    /// The same by the API for clients, which every broker has.
    Metadata {
        names: Option<Vec<Str>>,
    },
    DescribeConfigs(Vec<ConfigResource>),
    AlterConfigs {
        resource: ConfigResource,
        changes: Vec<ConfigChange>,
        validate_only: bool,
    },
    ListGroups(Option<BrokerId>),
    /// A group of the classic protocol.
    DescribeGroup(Str),
    /// A group of the consumer protocol; if it is none, it is asked for as a classic one.
    DescribeConsumerGroup(Str),
    DescribeStreamsGroup(Str),
    DeleteGroup(Str),
    DescribeShareGroup(Str),
    FetchShareOffsets(Str),
    AlterShareOffsets(Str, BTreeMap<TopicPartition, Offset>),
    DeleteShareOffsets(Str, BTreeSet<Str>),
    FetchOffsets(Str),
    CommitOffsets(Str, BTreeMap<TopicPartition, Offset>),
    DeleteOffsets(Str, BTreeSet<TopicPartition>),
    ListOffsets(Option<NodeRef>, BTreeMap<TopicPartition, i64>),
    /// Of the replicas on one broker, whether or not they lead.
    ListReplicaOffsets(BrokerId, BTreeMap<TopicPartition, i64>),
    DeleteRecords(Option<NodeRef>, BTreeMap<TopicPartition, Offset>),
    DescribeLogDirs(Option<BrokerId>),
    AlterReplicaLogDirs(BrokerId, BTreeMap<TopicPartition, Str>),
    DescribeCluster,
    DescribeApis(Option<BrokerId>),
    ListConfigResources(BTreeSet<ConfigResourceType>),
    /// What became of topics whose creation was not answered.
    ConfirmTopics(Vec<Str>),
    /// Whether these numbers of partitions were reached by a request that was not answered.
    ConfirmPartitions(BTreeMap<Str, i32>),
    ElectLeaders(ElectionType, Option<BTreeSet<TopicPartition>>),
    Reassign(BTreeMap<TopicPartition, Option<Vec<BrokerId>>>, bool),
    ListReassignments(Option<BTreeSet<TopicPartition>>),
    DescribeQuorum,
    AddVoter(NewVoter),
    RemoveVoter(BrokerId, Uuid),
    UnregisterBroker(BrokerId),
    DescribeFeatures,
    UpdateFeatures(Vec<FeatureUpdate>, bool),
    ListTransactions(Option<BrokerId>, TransactionFilter),
    DescribeAcls(Filter),
    CreateAcls(Vec<Acl>),
    DeleteAcls(Vec<Filter>),
    DescribeTransaction(Str),
    DescribeProducers(Option<BrokerId>, TopicPartition),
    AbortTransaction(TopicPartition, HangingTransaction),
    DescribeUsers(Vec<Str>),
    AlterUsers(Vec<UserChange>),
    CreateToken(NewToken),
    RenewToken(Secret, i64),
    ExpireToken(Secret, i64),
    DescribeTokens(Option<Vec<Principal>>),
    DescribeQuotas(QuotaFilter),
    AlterQuotas(Entity, BTreeMap<Str, Option<F64>>),
}

/// What an answer leads to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Absorbed {
    /// What is known now.
    pub(super) reply: Option<AdminReply>,
    /// What has to be asked again, and why; `NONE` if the answer was only a part.
    pub(super) again: Option<(Ask, ErrorCode)>,
    /// The whole request was refused.
    pub(super) refused: Option<ErrorCode>,
}

impl Absorbed {
    pub(super) fn done(reply: AdminReply) -> Self {
        Self { reply: Some(reply), ..Self::default() }
    }

    pub(super) fn again(ask: Ask, code: ErrorCode) -> Self {
        Self { again: Some((ask, code)), ..Self::default() }
    }

    pub(super) fn refused(code: ErrorCode) -> Self {
        Self { refused: Some(code), ..Self::default() }
    }
}

/// An ask cut up.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Pieces {
    /// One per broker.
    pub(super) asks: Vec<Ask>,
    /// Partitions whose leader is unknown for the moment.
    pub(super) later: Option<(Ask, ErrorCode)>,
    /// Partitions that do not exist.
    pub(super) hopeless: Option<AdminReply>,
}

impl Ask {
    /// What a call takes.
    pub(super) fn for_call(call: &AdminCall) -> Vec<Self> {
        match call.clone() {
            AdminCall::CreateTopics(topics, validate_only) => {
                vec![Self::CreateTopics { topics, validate_only }]
            }
            AdminCall::DeleteTopics(names) => vec![Self::DeleteTopics(names)],
            AdminCall::CreatePartitions(counts, validate_only) => {
                vec![Self::CreatePartitions { counts, places: BTreeMap::new(), validate_only }]
            }
            AdminCall::PlacePartitions(topics) => {
                let counts = topics.iter().map(|(name, (count, _))| (name.clone(), *count)).collect();
                let places = topics.into_iter().map(|(name, (_, places))| (name, places)).collect();
                vec![Self::CreatePartitions { counts, places, validate_only: false }]
            }
            AdminCall::DescribeTopics(names) => {
                vec![Self::DescribeTopics { names: names.unwrap_or_default(), cursor: None }]
            }
            AdminCall::DescribeConfigs(resources) => {
                // Settings of a broker are known to itself alone, so each resource goes its own way.
                resources.into_iter().map(|resource| Self::DescribeConfigs(vec![resource])).collect()
            }
            AdminCall::AlterConfigs(resource, changes, validate_only) => {
                vec![Self::AlterConfigs { resource, changes, validate_only }]
            }
            AdminCall::ListGroups => vec![Self::ListGroups(None)],
            AdminCall::DescribeGroups(groups) => {
                groups.into_iter().map(Self::DescribeConsumerGroup).collect()
            }
            AdminCall::DescribeStreamsGroup(group) => vec![Self::DescribeStreamsGroup(group)],
            AdminCall::DeleteGroups(groups) => groups.into_iter().map(Self::DeleteGroup).collect(),
            AdminCall::DescribeShareGroup(group) => vec![Self::DescribeShareGroup(group)],
            AdminCall::ListShareGroupOffsets(group) => vec![Self::FetchShareOffsets(group)],
            AdminCall::AlterShareGroupOffsets(group, offsets) => {
                vec![Self::AlterShareOffsets(group, offsets)]
            }
            AdminCall::DeleteShareGroupOffsets(group, topics) => {
                vec![Self::DeleteShareOffsets(group, topics)]
            }
            AdminCall::ListGroupOffsets(group) => vec![Self::FetchOffsets(group)],
            AdminCall::AlterGroupOffsets(group, offsets) => vec![Self::CommitOffsets(group, offsets)],
            AdminCall::DeleteGroupOffsets(group, partitions) => vec![Self::DeleteOffsets(group, partitions)],
            AdminCall::ListOffsets(timestamps) => vec![Self::ListOffsets(None, timestamps)],
            AdminCall::DeleteRecords(offsets) => vec![Self::DeleteRecords(None, offsets)],
            AdminCall::DescribeLogDirs => vec![Self::DescribeLogDirs(None)],
            AdminCall::AlterReplicaLogDirs(broker, wanted) => vec![Self::AlterReplicaLogDirs(broker, wanted)],
            AdminCall::DescribeCluster => vec![Self::DescribeCluster],
            AdminCall::DescribeApis => vec![Self::DescribeApis(None)],
            AdminCall::ListConfigResources(kinds) => vec![Self::ListConfigResources(kinds)],
            AdminCall::ElectLeaders(kind, partitions) => vec![Self::ElectLeaders(kind, partitions)],
            AdminCall::Reassign(targets, allow) => vec![Self::Reassign(targets, allow)],
            AdminCall::ListReassignments(partitions) => vec![Self::ListReassignments(partitions)],
            AdminCall::DescribeQuorum => vec![Self::DescribeQuorum],
            AdminCall::AddVoter(voter) => vec![Self::AddVoter(voter)],
            AdminCall::RemoveVoter(id, directory) => vec![Self::RemoveVoter(id, directory)],
            AdminCall::UnregisterBroker(id) => vec![Self::UnregisterBroker(id)],
            AdminCall::DescribeFeatures => vec![Self::DescribeFeatures],
            AdminCall::UpdateFeatures(updates, validate) => vec![Self::UpdateFeatures(updates, validate)],
            AdminCall::DescribeAcls(filter) => vec![Self::DescribeAcls(filter)],
            AdminCall::CreateAcls(acls) => vec![Self::CreateAcls(acls)],
            AdminCall::DeleteAcls(filters) => vec![Self::DeleteAcls(filters)],
            AdminCall::ListTransactions(filter) => vec![Self::ListTransactions(None, filter)],
            AdminCall::DescribeTransactions(ids) => ids.into_iter().map(Self::DescribeTransaction).collect(),
            AdminCall::DescribeProducers(broker, names) => {
                names.into_iter().map(|name| Self::DescribeProducers(broker, name)).collect()
            }
            AdminCall::AbortTransaction(name, transaction) => {
                vec![Self::AbortTransaction(name, transaction)]
            }
            AdminCall::DescribeUsers(names) => vec![Self::DescribeUsers(names)],
            AdminCall::AlterUsers(changes) => vec![Self::AlterUsers(changes)],
            AdminCall::CreateToken(token) => vec![Self::CreateToken(token)],
            AdminCall::RenewToken(signature, ms) => vec![Self::RenewToken(signature, ms)],
            AdminCall::ExpireToken(signature, ms) => vec![Self::ExpireToken(signature, ms)],
            AdminCall::DescribeTokens(owners) => vec![Self::DescribeTokens(owners)],
            AdminCall::DescribeQuotas(filter) => vec![Self::DescribeQuotas(filter)],
            AdminCall::AlterQuotas(entity, changes) => vec![Self::AlterQuotas(entity, changes)],
        }
    }

    pub(super) fn route(&self) -> Route {
        let of_resource = |resource: &ConfigResource| match resource.kind {
            ConfigResourceType::Broker | ConfigResourceType::BrokerLogger => {
                resource.name.parse().map_or(Route::Any, Route::Broker)
            }
            _ => Route::Any,
        };
        match self {
            Self::CreateTopics { .. } | Self::DeleteTopics(_) | Self::CreatePartitions { .. } => {
                Route::Controller
            }
            Self::DescribeTopics { .. }
            | Self::Metadata { .. }
            | Self::ConfirmTopics(_)
            | Self::ConfirmPartitions(_)
            | Self::ListConfigResources(_)
            | Self::DescribeUsers(_)
            | Self::DescribeTokens(_)
            | Self::DescribeQuotas(_)
            | Self::DescribeCluster => Route::Any,
            // Every broker passes these on to the active controller.
            Self::ElectLeaders(..)
            | Self::Reassign(..)
            | Self::ListReassignments(_)
            | Self::DescribeQuorum
            | Self::AddVoter(_)
            | Self::RemoveVoter(..)
            | Self::UnregisterBroker(_)
            | Self::DescribeFeatures
            | Self::AlterUsers(_)
            | Self::CreateToken(_)
            | Self::RenewToken(..)
            | Self::ExpireToken(..)
            | Self::AlterQuotas(..)
            | Self::DescribeAcls(_)
            | Self::CreateAcls(_)
            | Self::DeleteAcls(_)
            | Self::UpdateFeatures(..) => Route::Any,
            Self::DescribeConfigs(resources) => resources.first().map_or(Route::Any, of_resource),
            Self::AlterConfigs { resource, .. } => of_resource(resource),
            Self::ListGroups(None)
            | Self::DescribeLogDirs(None)
            | Self::DescribeApis(None)
            | Self::ListTransactions(None, _) => Route::EveryBroker,
            Self::ListGroups(Some(broker))
            | Self::DescribeLogDirs(Some(broker))
            | Self::AlterReplicaLogDirs(broker, _)
            | Self::ListReplicaOffsets(broker, _)
            | Self::DescribeApis(Some(broker))
            | Self::ListTransactions(Some(broker), _)
            | Self::DescribeProducers(Some(broker), _) => Route::Broker(*broker),
            Self::DescribeTransaction(id) => Route::Transaction(id.clone()),
            Self::DescribeProducers(None, name) | Self::AbortTransaction(name, _) => {
                Route::Leader(name.clone())
            }
            Self::DescribeGroup(group)
            | Self::DescribeConsumerGroup(group)
            | Self::DescribeStreamsGroup(group)
            | Self::DeleteGroup(group)
            | Self::DescribeShareGroup(group)
            | Self::FetchShareOffsets(group)
            | Self::AlterShareOffsets(group, _)
            | Self::DeleteShareOffsets(group, _)
            | Self::FetchOffsets(group)
            | Self::CommitOffsets(group, _)
            | Self::DeleteOffsets(group, _) => Route::Group(group.clone()),
            Self::ListOffsets(None, _) | Self::DeleteRecords(None, _) => Route::Leaders,
            Self::ListOffsets(Some(node), _) | Self::DeleteRecords(Some(node), _) => {
                Route::Node(node.clone())
            }
        }
    }

    pub(super) fn api_key(&self) -> ApiKey {
        match self {
            Self::CreateTopics { .. } => ApiKey::CreateTopics,
            Self::DeleteTopics(_) => ApiKey::DeleteTopics,
            Self::CreatePartitions { .. } => ApiKey::CreatePartitions,
            Self::DescribeTopics { .. } => ApiKey::DescribeTopicPartitions,
            Self::Metadata { .. } | Self::ConfirmTopics(_) | Self::ConfirmPartitions(_) => ApiKey::Metadata,
            Self::DescribeConfigs(_) => ApiKey::DescribeConfigs,
            Self::AlterConfigs { .. } => ApiKey::IncrementalAlterConfigs,
            Self::ListGroups(_) => ApiKey::ListGroups,
            Self::DescribeGroup(_) => ApiKey::DescribeGroups,
            Self::DescribeConsumerGroup(_) => ApiKey::ConsumerGroupDescribe,
            Self::DescribeStreamsGroup(_) => ApiKey::StreamsGroupDescribe,
            Self::DeleteGroup(_) => ApiKey::DeleteGroups,
            Self::DescribeShareGroup(_) => ApiKey::ShareGroupDescribe,
            Self::FetchShareOffsets(_) => ApiKey::DescribeShareGroupOffsets,
            Self::AlterShareOffsets(..) => ApiKey::AlterShareGroupOffsets,
            Self::DeleteShareOffsets(..) => ApiKey::DeleteShareGroupOffsets,
            Self::FetchOffsets(_) => ApiKey::OffsetFetch,
            Self::CommitOffsets(..) => ApiKey::OffsetCommit,
            Self::DeleteOffsets(..) => ApiKey::OffsetDelete,
            Self::ListOffsets(..) | Self::ListReplicaOffsets(..) => ApiKey::ListOffsets,
            Self::DeleteRecords(..) => ApiKey::DeleteRecords,
            Self::DescribeLogDirs(_) => ApiKey::DescribeLogDirs,
            Self::AlterReplicaLogDirs(..) => ApiKey::AlterReplicaLogDirs,
            Self::DescribeCluster => ApiKey::DescribeCluster,
            Self::ElectLeaders(..) => ApiKey::ElectLeaders,
            Self::Reassign(..) => ApiKey::AlterPartitionReassignments,
            Self::ListReassignments(_) => ApiKey::ListPartitionReassignments,
            Self::DescribeQuorum => ApiKey::DescribeQuorum,
            Self::AddVoter(_) => ApiKey::AddRaftVoter,
            Self::RemoveVoter(..) => ApiKey::RemoveRaftVoter,
            Self::UnregisterBroker(_) => ApiKey::UnregisterBroker,
            Self::DescribeFeatures | Self::DescribeApis(_) => ApiKey::ApiVersions,
            Self::ListConfigResources(_) => ApiKey::ListConfigResources,
            Self::UpdateFeatures(..) => ApiKey::UpdateFeatures,
            Self::DescribeAcls(_) => ApiKey::DescribeAcls,
            Self::CreateAcls(_) => ApiKey::CreateAcls,
            Self::DeleteAcls(_) => ApiKey::DeleteAcls,
            Self::ListTransactions(..) => ApiKey::ListTransactions,
            Self::DescribeTransaction(_) => ApiKey::DescribeTransactions,
            Self::DescribeProducers(..) => ApiKey::DescribeProducers,
            Self::AbortTransaction(..) => ApiKey::WriteTxnMarkers,
            Self::DescribeUsers(_) => ApiKey::DescribeUserScramCredentials,
            Self::AlterUsers(_) => ApiKey::AlterUserScramCredentials,
            Self::CreateToken(_) => ApiKey::CreateDelegationToken,
            Self::RenewToken(..) => ApiKey::RenewDelegationToken,
            Self::ExpireToken(..) => ApiKey::ExpireDelegationToken,
            Self::DescribeTokens(_) => ApiKey::DescribeDelegationToken,
            Self::DescribeQuotas(_) => ApiKey::DescribeClientQuotas,
            Self::AlterQuotas(..) => ApiKey::AlterClientQuotas,
        }
    }

    /// The last version that says things our way, by name rather than by id.
    pub(super) fn highest_version(&self) -> i16 {
        match self {
            Self::FetchOffsets(_) | Self::CommitOffsets(..) => 9,
            // Later ones say of which protocol the transaction is, which only its coordinator knows.
            Self::AbortTransaction(..) => 1,
            _ => i16::MAX,
        }
    }

    /// The part of the reply for an ask whose coordinator or leader cannot be found, if its call has a result for each item.
    pub(super) fn refusal(&self, code: ErrorCode) -> Option<AdminReply> {
        Some(match self {
            Self::DescribeGroup(group) | Self::DescribeConsumerGroup(group) => {
                AdminReply::GroupDescriptions([(group.clone(), Err(code.into()))].into())
            }
            Self::DeleteGroup(group) => AdminReply::Done([(group.clone(), Err(code.into()))].into()),
            Self::DescribeTransaction(id) => {
                AdminReply::TransactionDescriptions([(id.clone(), Err(code.into()))].into())
            }
            Self::DescribeProducers(_, name) => AdminReply::Producers([(name.clone(), Err(code))].into()),
            _ => return None,
        })
    }

    /// What to ask instead if the broker does not offer the API.
    pub(super) fn fallback(&self) -> Option<Self> {
        match self {
            Self::DescribeTopics { names, .. } => {
                Some(Self::Metadata { names: (!names.is_empty()).then(|| names.clone()) })
            }
            Self::DescribeConsumerGroup(group) => Some(Self::DescribeGroup(group.clone())),
            _ => None,
        }
    }

    /// The same for whoever leads these partitions by now, if it was meant for one leader.
    pub(super) fn for_other_leaders(&self) -> Option<Self> {
        match self {
            Self::ListOffsets(Some(_), timestamps) => Some(Self::ListOffsets(None, timestamps.clone())),
            Self::DeleteRecords(Some(_), offsets) => Some(Self::DeleteRecords(None, offsets.clone())),
            _ => None,
        }
    }

    /// What is left to ask when the broker that this was meant for has gone from the cluster: others look after its groups and
    /// transactions by now; its disks are gone with it.
    ///
    /// # Errors
    /// It has to be that broker.
    pub(super) fn without_broker(&self) -> Result<Option<Self>, ()> {
        match self {
            Self::ListGroups(Some(_)) => Ok(Some(Self::ListGroups(None))),
            Self::ListTransactions(Some(_), filter) => Ok(Some(Self::ListTransactions(None, filter.clone()))),
            Self::DescribeLogDirs(Some(_)) | Self::DescribeApis(Some(_)) => Ok(None),
            _ => Err(()),
        }
    }

    /// The request; `None` if the version cannot say it.
    pub(super) fn build(&self, version: i16, timeout_ms: i32) -> Option<Request> {
        Some(match self {
            Self::CreateTopics { topics, validate_only } => {
                topics::create_request(topics, *validate_only, timeout_ms)
            }
            Self::DeleteTopics(names) => topics::delete_request(names, version, timeout_ms),
            Self::CreatePartitions { counts, places, validate_only } => {
                topics::create_partitions_request(counts, places, *validate_only, timeout_ms)
            }
            Self::DescribeTopics { names, cursor } => topics::describe_request(names, cursor.as_ref()),
            Self::Metadata { names } => topics::metadata_request(names.as_deref(), version)?,
            Self::ConfirmTopics(names) => topics::metadata_request(Some(names), version)?,
            Self::ConfirmPartitions(counts) => {
                let names: Vec<Str> = counts.keys().cloned().collect();
                topics::metadata_request(Some(&names), version)?
            }
            Self::DescribeConfigs(resources) => configs::describe_request(resources),
            Self::AlterConfigs { resource, changes, validate_only } => {
                configs::alter_request(resource, changes, *validate_only)
            }
            Self::ListGroups(_) => groups::list_request(),
            Self::DescribeGroup(group) => groups::describe_request(group),
            Self::DescribeConsumerGroup(group) => protocols::describe_consumers_request(group),
            Self::DescribeStreamsGroup(group) => protocols::describe_streams_request(group),
            Self::DeleteGroup(group) => groups::delete_request(group),
            Self::DescribeShareGroup(group) => shares::describe_request(group),
            Self::FetchShareOffsets(group) => shares::offsets_request(group),
            Self::AlterShareOffsets(group, wanted) => shares::alter_request(group, wanted),
            Self::DeleteShareOffsets(group, topics) => shares::delete_request(group, topics),
            Self::FetchOffsets(group) => offsets::fetch_request(group, version)?,
            Self::CommitOffsets(group, wanted) => offsets::commit_request(group, wanted),
            Self::DeleteOffsets(group, partitions) => offsets::forget_request(group, partitions),
            Self::ListOffsets(_, timestamps) => offsets::list_request(offsets::CLIENT, timestamps),
            Self::ListReplicaOffsets(_, timestamps) => offsets::list_request(offsets::DEBUGGING, timestamps),
            Self::DeleteRecords(_, wanted) => offsets::delete_records_request(wanted, timeout_ms),
            Self::DescribeLogDirs(_) => cluster::log_dirs_request(),
            Self::AlterReplicaLogDirs(_, wanted) => cluster::alter_log_dirs_request(wanted),
            Self::DescribeCluster => cluster::describe_request(version),
            Self::ElectLeaders(kind, wanted) => {
                partitions::elect_request(*kind, wanted.as_ref(), version, timeout_ms)?
            }
            Self::Reassign(targets, allow) => {
                partitions::reassign_request(targets, *allow, version, timeout_ms)?
            }
            Self::ListReassignments(wanted) => partitions::list_request(wanted.as_ref(), timeout_ms),
            Self::DescribeQuorum => quorum::describe_request(),
            Self::AddVoter(voter) => quorum::add_request(voter, timeout_ms),
            Self::RemoveVoter(id, directory) => quorum::remove_request(*id, *directory),
            Self::UnregisterBroker(id) => quorum::unregister_request(*id),
            Self::DescribeFeatures | Self::DescribeApis(_) => quorum::features_request(),
            Self::ListConfigResources(kinds) => configs::list_request(kinds, version)?,
            Self::UpdateFeatures(updates, validate_only) => {
                quorum::update_request(updates, *validate_only, version, timeout_ms)?
            }
            Self::DescribeAcls(filter) => acls::describe_request(filter),
            Self::CreateAcls(rules) => acls::create_request(rules),
            Self::DeleteAcls(filters) => acls::delete_request(filters),
            Self::ListTransactions(_, filter) => transactions::list_request(filter, version)?,
            Self::DescribeTransaction(id) => transactions::describe_request(id),
            Self::DescribeProducers(_, name) => transactions::producers_request(name),
            Self::AbortTransaction(name, transaction) => transactions::abort_request(name, *transaction),
            Self::DescribeUsers(names) => users::describe_request(names),
            Self::AlterUsers(changes) => users::alter_request(changes),
            Self::CreateToken(token) => delegation::create_request(token, version)?,
            Self::RenewToken(signature, ms) => delegation::renew_request(signature, *ms),
            Self::ExpireToken(signature, ms) => delegation::expire_request(signature, *ms),
            Self::DescribeTokens(owners) => delegation::describe_request(owners.as_deref()),
            Self::DescribeQuotas(filter) => quotas::describe_request(filter),
            Self::AlterQuotas(entity, changes) => quotas::alter_request(entity, changes),
        })
    }

    pub(super) fn absorb(&self, response: Response) -> Absorbed {
        match response {
            Response::CreateTopics(response) => topics::created(self, &response),
            Response::DeleteTopics(response) => topics::deleted(self, &response),
            Response::CreatePartitions(response) => topics::partitions_created(self, &response),
            Response::DescribeTopicPartitions(response) => topics::described(self, response),
            Response::Metadata(response) => match self {
                Self::Metadata { .. } => topics::metadata(&response),
                _ => lost_answers::confirmed(self, &response),
            },
            Response::DescribeConfigs(response) => configs::described(&response),
            Response::IncrementalAlterConfigs(response) => configs::altered(self, &response),
            Response::ListGroups(response) => groups::listed(self, &response),
            Response::DescribeGroups(response) => groups::described(self, &response),
            Response::ConsumerGroupDescribe(response) => protocols::consumers_described(self, &response),
            Response::StreamsGroupDescribe(response) => protocols::streams_described(self, &response),
            Response::ListConfigResources(response) => configs::listed(&response),
            Response::DeleteGroups(response) => groups::deleted(self, &response),
            Response::ShareGroupDescribe(response) => shares::described(self, &response),
            Response::DescribeShareGroupOffsets(response) => shares::offsets(self, &response),
            Response::AlterShareGroupOffsets(response) => shares::altered(self, &response),
            Response::DeleteShareGroupOffsets(response) => shares::deleted(self, &response),
            Response::OffsetFetch(response) => offsets::fetched(self, &response),
            Response::OffsetCommit(response) => offsets::committed(self, &response),
            Response::OffsetDelete(response) => offsets::forgotten(self, &response),
            Response::ListOffsets(response) => offsets::listed(self, &response),
            Response::DeleteRecords(response) => offsets::records_deleted(self, &response),
            Response::DescribeLogDirs(response) => cluster::log_dirs(self, &response),
            Response::AlterReplicaLogDirs(response) => cluster::log_dirs_altered(&response),
            Response::DescribeCluster(response) => cluster::described(&response),
            Response::ElectLeaders(response) => partitions::elected(self, &response),
            Response::AlterPartitionReassignments(response) => partitions::reassigned(self, &response),
            Response::ListPartitionReassignments(response) => partitions::listed(self, &response),
            Response::DescribeQuorum(response) => quorum::described(self, &response),
            Response::AddRaftVoter(response) => {
                quorum::changed(self, response.error_code, response.error_message.as_ref())
            }
            Response::RemoveRaftVoter(response) => {
                quorum::changed(self, response.error_code, response.error_message.as_ref())
            }
            Response::UnregisterBroker(response) => {
                quorum::changed(self, response.error_code, response.error_message.as_ref())
            }
            Response::UpdateFeatures(response) => {
                // Before version 2 each feature has a result of its own.
                let failed = response.results.iter().find(|result| result.error_code != ErrorCode::NONE);
                let (code, message) = match failed {
                    Some(result) if response.error_code == ErrorCode::NONE => {
                        (result.error_code, result.error_message.as_ref())
                    }
                    _ => (response.error_code, response.error_message.as_ref()),
                };
                quorum::changed(self, code, message)
            }
            Response::ApiVersions(response) => match self {
                Self::DescribeApis(_) => cluster::apis(self, &response),
                _ => quorum::features(&response),
            },
            Response::DescribeAcls(response) => acls::described(&response),
            Response::CreateAcls(response) => acls::created(self, &response),
            Response::DeleteAcls(response) => acls::deleted(self, &response),
            Response::ListTransactions(response) => transactions::listed(self, &response),
            Response::DescribeTransactions(response) => transactions::described(self, &response),
            Response::DescribeProducers(response) => transactions::producers(self, &response),
            Response::WriteTxnMarkers(response) => transactions::aborted(self, &response),
            Response::DescribeUserScramCredentials(response) => users::described(&response),
            Response::AlterUserScramCredentials(response) => users::altered(self, &response),
            Response::CreateDelegationToken(response) => delegation::created(self, &response),
            Response::RenewDelegationToken(response) => {
                delegation::prolonged(self, response.error_code, response.expiry_timestamp_ms)
            }
            Response::ExpireDelegationToken(response) => {
                delegation::prolonged(self, response.error_code, response.expiry_timestamp_ms)
            }
            Response::DescribeDelegationToken(response) => delegation::described(self, &response),
            Response::DescribeClientQuotas(response) => quotas::described(&response),
            Response::AlterClientQuotas(response) => quotas::altered(self, &response),
            other => unreachable!("{self:?} was answered with {:?}", other.api_key()),
        }
    }

    /// Topics whose leaders must be known.
    pub(super) fn topics(&self) -> BTreeSet<Str> {
        match self {
            Self::ListOffsets(_, partitions) | Self::DeleteRecords(_, partitions) => {
                partitions.keys().map(|name| name.topic.clone()).collect()
            }
            _ => BTreeSet::new(),
        }
    }

    /// One ask per broker; `None` while no broker is known.
    pub(super) fn for_brokers(&self, brokers: &[BrokerId]) -> Option<Pieces> {
        let of_broker = |broker: &BrokerId| match self {
            Self::ListGroups(_) => Self::ListGroups(Some(*broker)),
            Self::ListTransactions(_, filter) => Self::ListTransactions(Some(*broker), filter.clone()),
            Self::DescribeApis(_) => Self::DescribeApis(Some(*broker)),
            _ => Self::DescribeLogDirs(Some(*broker)),
        };
        if brokers.is_empty() {
            return None;
        }
        Some(Pieces { asks: brokers.iter().map(of_broker).collect(), ..Pieces::default() })
    }

    /// One ask per leader; `None` while metadata says nothing about some topic. `leader` says for a partition of a
    /// known topic who leads it, or why nobody does.
    pub(super) fn for_leaders(
        &self,
        leader: impl Fn(&Str, i32) -> Option<Result<NodeRef, ErrorCode>>,
    ) -> Option<Pieces> {
        let (Self::ListOffsets(_, values) | Self::DeleteRecords(_, values)) = self else {
            unreachable!("{self:?} does not go to leaders");
        };
        let with = |node: Option<NodeRef>, values: BTreeMap<TopicPartition, i64>| match self {
            Self::ListOffsets(..) => Self::ListOffsets(node, values),
            _ => Self::DeleteRecords(node, values),
        };
        let mut by_leader: BTreeMap<NodeRef, BTreeMap<TopicPartition, i64>> = BTreeMap::new();
        let mut later: BTreeMap<TopicPartition, i64> = BTreeMap::new();
        let mut later_code = ErrorCode::NONE;
        let mut hopeless = BTreeMap::new();
        for (name, value) in values {
            match leader(&name.topic, name.partition)? {
                Ok(node) => {
                    by_leader.entry(node).or_default().insert(name.clone(), *value);
                }
                Err(code) if code == ErrorCode::LEADER_NOT_AVAILABLE => {
                    later.insert(name.clone(), *value);
                    later_code = code;
                }
                Err(code) => {
                    hopeless.insert(name.clone(), code);
                }
            }
        }
        let hopeless = (!hopeless.is_empty()).then(|| match self {
            Self::ListOffsets(..) => {
                AdminReply::Offsets(btree_map(hopeless.into_iter().map(|(name, code)| (name, Err(code)))))
            }
            _ => AdminReply::LowWatermarks(btree_map(
                hopeless.into_iter().map(|(name, code)| (name, Err(code))),
            )),
        });
        Some(Pieces {
            asks: by_leader.into_iter().map(|(node, values)| with(Some(node), values)).collect(),
            later: (!later.is_empty()).then(|| (with(None, later), later_code)),
            hopeless,
        })
    }
}
