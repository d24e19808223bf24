//! What can be asked of a cluster, and what it answers.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::{ErrorCode, F64, Secret, Str, Uuid};

use super::delegation::{DelegationToken, NewToken};
use super::quotas::{QuotaFilter, QuotasByEntity};
use super::transactions::{
    HangingTransaction, ProducerState, TransactionDescription, TransactionFilter, TransactionListing,
};
use super::users::UserChange;
use crate::consumer::CommittedOffset;
pub use klamm_common::operations::description::{QuorumDescription, QuorumListener, QuorumReplica};
use klamm_common::quota::Entity;
use klamm_common::security::Principal;
use klamm_common::security::acl::{Acl, Filter};
use klamm_common::security::sasl::Scram;
use klamm_common::types::{BrokerId, LeaderEpoch, Offset, TopicPartition};

/// An error code with what the broker says about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    /// What is wrong.
    pub code: ErrorCode,
    /// In the broker's words.
    pub message: Option<Str>,
}

impl ApiError {
    /// `Ok` for `NONE`.
    ///
    /// # Errors
    /// The error, if the code is one.
    pub fn check(code: ErrorCode, message: Option<&Str>) -> Result<(), Self> {
        if code == ErrorCode::NONE { Ok(()) } else { Err(Self { code, message: message.cloned() }) }
    }
}

impl From<ErrorCode> for ApiError {
    fn from(code: ErrorCode) -> Self {
        Self { code, message: None }
    }
}

impl core::fmt::Display for ApiError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self.message.as_deref().filter(|message| !message.is_empty()) {
            Some(message) => write!(f, "{message} ({})", self.code),
            None => write!(f, "{}", self.code),
        }
    }
}

/// Results by topic, group or resource name.
pub type ByName<T> = BTreeMap<Str, Result<T, ApiError>>;
/// Results by partition.
pub type ByPartition<T> = BTreeMap<TopicPartition, Result<T, ErrorCode>>;

/// A topic to be created.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewTopic {
    /// Its name.
    pub name: Str,
    /// -1 for `num.partitions`, and with `assignments`.
    pub partitions: i32,
    /// -1 for `default.replication.factor`, and with `assignments`.
    pub replication_factor: i16,
    /// Replicas by partition, if they are chosen by hand.
    pub assignments: BTreeMap<i32, Vec<BrokerId>>,
    /// Settings that differ from the broker's.
    pub configs: BTreeMap<Str, Str>,
}

/// What was created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CreatedTopic {
    /// Zero if the broker is too old to tell.
    pub topic_id: Uuid,
    /// -1 if the broker does not tell.
    pub partitions: i32,
    /// -1 if the broker does not tell.
    pub replication_factor: i16,
}

/// A partition in detail.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DescribedPartition {
    /// Who leads.
    pub leader: Option<BrokerId>,
    /// -1 if unknown.
    pub leader_epoch: LeaderEpoch,
    /// The preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// In sync.
    pub isr: Vec<BrokerId>,
    /// Eligible to lead although not in sync (KIP-966); `None` if the broker does not tell.
    pub elr: Option<Vec<BrokerId>>,
    /// Eligible before they all were lost.
    pub last_known_elr: Option<Vec<BrokerId>>,
    /// On brokers or directories that are down.
    pub offline_replicas: Vec<BrokerId>,
}

/// A topic in detail.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DescribedTopic {
    /// Zero if the broker is too old to tell.
    pub topic_id: Uuid,
    /// Whether the cluster keeps it for itself.
    pub is_internal: bool,
    /// By index.
    pub partitions: BTreeMap<i32, DescribedPartition>,
}

/// Kinds of things that are configured, with their number on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i8)]
pub enum ConfigResourceType {
    /// A topic, by name.
    Topic = 2,
    /// A broker, by id; an empty name is the default of all brokers.
    Broker = 4,
    /// Log levels of a broker, by id.
    BrokerLogger = 8,
    /// A client-metrics subscription.
    ClientMetrics = 16,
    /// A group, by id.
    Group = 32,
}

impl ConfigResourceType {
    /// The kind of a number on the wire.
    pub fn from_wire(number: i8) -> Option<Self> {
        let all = [Self::Topic, Self::Broker, Self::BrokerLogger, Self::ClientMetrics, Self::Group];
        all.into_iter().find(|kind| *kind as i8 == number)
    }
}

/// Something that is configured.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConfigResource {
    /// What it is.
    pub kind: ConfigResourceType,
    /// Which one.
    pub name: Str,
}

/// Where a value comes from, the strongest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ConfigSource {
    /// Set on the topic.
    DynamicTopic,
    /// Set on this broker at run time.
    DynamicBroker,
    /// Set on all brokers at run time.
    DynamicDefaultBroker,
    /// In the broker's file.
    StaticBroker,
    /// Nobody set it.
    Default,
    /// Set on the broker's loggers at run time.
    BrokerLogger,
    /// Set on the subscription.
    ClientMetrics,
    /// Set on the group.
    Group,
    /// Anything else.
    Other(i8),
}

impl ConfigSource {
    pub(super) fn from_wire(number: i8) -> Self {
        match number {
            1 => Self::DynamicTopic,
            2 => Self::DynamicBroker,
            3 => Self::DynamicDefaultBroker,
            4 => Self::StaticBroker,
            5 => Self::Default,
            6 => Self::BrokerLogger,
            7 => Self::ClientMetrics,
            8 => Self::Group,
            other => Self::Other(other),
        }
    }

    /// Kafka's name for it.
    pub fn name(self) -> &'static str {
        match self {
            Self::DynamicTopic => "DYNAMIC_TOPIC_CONFIG",
            Self::DynamicBroker => "DYNAMIC_BROKER_CONFIG",
            Self::DynamicDefaultBroker => "DYNAMIC_DEFAULT_BROKER_CONFIG",
            Self::StaticBroker => "STATIC_BROKER_CONFIG",
            Self::Default => "DEFAULT_CONFIG",
            Self::BrokerLogger => "DYNAMIC_BROKER_LOGGER_CONFIG",
            Self::ClientMetrics => "DYNAMIC_CLIENT_METRICS_CONFIG",
            Self::Group => "GROUP_CONFIG",
            Self::Other(_) => "UNKNOWN",
        }
    }
}

/// One setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigEntry {
    /// Kafka's name for it.
    pub name: Str,
    /// `None` if it is unset or secret.
    pub value: Option<Str>,
    /// Where the value comes from.
    pub source: ConfigSource,
    /// Cannot be changed at run time.
    pub is_read_only: bool,
    /// The value is not shown.
    pub is_sensitive: bool,
    /// All places that set it, the strongest first: name, value, source.
    pub synonyms: Vec<(Str, Option<Str>, ConfigSource)>,
}

/// A change of one setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigChange {
    /// Set it.
    Set(Str, Str),
    /// Back to what it would be without.
    Unset(Str),
    /// Add to a list.
    Append(Str, Str),
    /// Remove from a list.
    Subtract(Str, Str),
}

/// A group in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// Its name.
    pub group_id: Str,
    /// `consumer` for consumers; empty for groups that only commit.
    pub protocol_type: Str,
    /// Empty if the broker is too old to tell.
    pub state: Str,
    /// `classic` or `consumer`; empty if the broker is too old to tell.
    pub group_type: Str,
}

/// A member in a description.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupMember {
    /// Given by the coordinator.
    pub member_id: Str,
    /// Of static members.
    pub instance_id: Option<Str>,
    /// As the client calls itself.
    pub client_id: Str,
    /// Where it connects from.
    pub host: Str,
    /// What it has; empty also if it is no consumer.
    pub assignment: BTreeSet<TopicPartition>,
    /// The assignment as it stands on the wire, in classic groups.
    pub raw_assignment: Bytes,
    /// Where it is on the way to what it shall have; `None` in classic groups.
    pub epoch: Option<i32>,
    /// What it shall have; `None` in classic groups.
    pub target: Option<BTreeSet<TopicPartition>>,
    /// Whether it speaks the group's protocol, rather than the classic one; `None` if the broker does not tell.
    pub is_upgraded: Option<bool>,
}

/// The broker that looks after a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupCoordinator {
    /// Its id.
    pub id: BrokerId,
    /// As told to clients.
    pub host: Str,
    /// As told to clients.
    pub port: u16,
}

/// A group in detail, whatever protocol its members speak.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupDescription {
    /// `Dead` if there is no such group.
    pub state: Str,
    /// `consumer` for consumers, `share`, `streams`, or what a classic group's members call it.
    pub protocol_type: Str,
    /// The strategy.
    pub protocol: Str,
    /// Counts changes of members and subscriptions; `None` in classic groups.
    pub group_epoch: Option<i32>,
    /// The group's epoch that the latest assignment is for; `None` in classic groups.
    pub assignment_epoch: Option<i32>,
    /// The broker that answered.
    pub coordinator: Option<GroupCoordinator>,
    /// In the coordinator's order.
    pub members: Vec<GroupMember>,
}

/// Where a share group is in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareOffset {
    /// Everything below is done; -1 if it has not begun.
    pub start: Offset,
    /// Records that are not done; `None` if nobody can tell.
    pub lag: Option<Offset>,
}

/// What a broker offers: its APIs by key, with the lowest and the highest version.
pub type BrokerApis = BTreeMap<i16, (i16, i16)>;

/// An offset that was looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedOffset {
    /// -1 if no record is as young as asked.
    pub offset: Offset,
    /// -1 for the log's ends.
    pub timestamp_ms: i64,
    /// -1 if unknown.
    pub leader_epoch: LeaderEpoch,
}

/// A replica in a log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogDirReplica {
    /// Bytes of its segments.
    pub size: i64,
    /// How far it is behind the high watermark.
    pub offset_lag: i64,
    /// Being moved here from another directory.
    pub is_future: bool,
    /// Where its log ends. Brokers of Apache Kafka do not say it.
    pub log_end_offset: Option<Offset>,
    /// Its disk has lost records from the log's end on. At least those below this offset had been synced.
    pub lost_end_offset: Option<Offset>,
}

/// A log directory of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDir {
    /// Its path on the broker.
    pub path: Str,
    /// `NONE`, or `KAFKA_STORAGE_ERROR` if it is offline.
    pub error: ErrorCode,
    /// Of the volume; -1 if unknown.
    pub total_bytes: i64,
    /// Of the volume; -1 if unknown.
    pub usable_bytes: i64,
    /// What is in it.
    pub replicas: BTreeMap<TopicPartition, LogDirReplica>,
}

/// A broker in a description of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterBroker {
    /// Its id.
    pub id: BrokerId,
    /// As told to clients.
    pub host: Str,
    /// As told to clients.
    pub port: i32,
    /// `broker.rack`.
    pub rack: Option<Str>,
    /// Whether the controller keeps it from serving.
    pub is_fenced: bool,
}

/// The cluster at a glance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterDescription {
    /// Its name.
    pub cluster_id: Str,
    /// The broker that takes requests for the controller.
    pub controller: Option<BrokerId>,
    /// By id.
    pub brokers: Vec<ClusterBroker>,
}

/// How a leader is chosen. Numbered as on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum ElectionType {
    /// The first of the replicas, which must be in sync.
    Preferred = 0,
    /// Any live replica, whatever it has, where no other can lead: records may be lost.
    Unclean = 1,
}

/// A partition on its way to other brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// All that hold it for the time being.
    pub replicas: Vec<BrokerId>,
    /// Of them, those that are to stay and have been added.
    pub adding: Vec<BrokerId>,
    /// Of them, those that are to go.
    pub removing: Vec<BrokerId>,
}

/// A controller that is to become a voter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewVoter {
    /// Its node.
    pub id: BrokerId,
    /// `directory.id` of its metadata directory.
    pub directory_id: Uuid,
    /// Where the others find it.
    pub listeners: Vec<QuorumListener>,
}

/// What brokers can do, and what the cluster has agreed on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FeatureDescription {
    /// Offset of the last change; -1 if unknown.
    pub epoch: i64,
    /// Lowest and highest level of the broker that was asked.
    pub supported: BTreeMap<Str, (i16, i16)>,
    /// What is agreed; features that are off are left out.
    pub finalized: BTreeMap<Str, i16>,
}

/// In which direction a level may go. Numbered as on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum FeatureDirection {
    /// Up.
    Upgrade = 1,
    /// Down, if nothing is lost.
    SafeDowngrade = 2,
    /// Down.
    UnsafeDowngrade = 3,
}

/// A level that shall be agreed on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureUpdate {
    /// For example `metadata.version`.
    pub name: Str,
    /// 0 is off.
    pub level: i16,
    /// What is allowed.
    pub direction: FeatureDirection,
}

/// A call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminCall {
    /// Answered by [`AdminReply::TopicsCreated`]. With the flag, nothing is created.
    CreateTopics(Vec<NewTopic>, bool),
    /// Answered by [`AdminReply::Done`].
    DeleteTopics(Vec<Str>),
    /// Total numbers of partitions by topic; answered by [`AdminReply::Done`]. With the flag, nothing changes.
    CreatePartitions(BTreeMap<Str, i32>, bool),
    /// The same with the replicas of each new partition; answered by [`AdminReply::Done`].
    PlacePartitions(BTreeMap<Str, (i32, Vec<Vec<BrokerId>>)>),
    /// These topics, or all; answered by [`AdminReply::Topics`].
    DescribeTopics(Option<Vec<Str>>),
    /// Answered by [`AdminReply::Configs`].
    DescribeConfigs(Vec<ConfigResource>),
    /// Answered by [`AdminReply::Done`]. With the flag, nothing changes.
    AlterConfigs(ConfigResource, Vec<ConfigChange>, bool),
    /// Answered by [`AdminReply::Groups`].
    ListGroups,
    /// Groups of consumers, of either protocol; answered by [`AdminReply::GroupDescriptions`].
    DescribeGroups(Vec<Str>),
    /// A group of Kafka Streams; answered by [`AdminReply::GroupDescriptions`].
    DescribeStreamsGroup(Str),
    /// Answered by [`AdminReply::Done`].
    DeleteGroups(Vec<Str>),
    /// All offsets of a group; answered by [`AdminReply::GroupOffsets`].
    ListGroupOffsets(Str),
    /// Answered by [`AdminReply::GroupDescriptions`].
    DescribeShareGroup(Str),
    /// Where a share group is; answered by [`AdminReply::ShareOffsets`].
    ListShareGroupOffsets(Str),
    /// Lets a share group without members begin elsewhere; answered by [`AdminReply::Partitions`].
    AlterShareGroupOffsets(Str, BTreeMap<TopicPartition, Offset>),
    /// Forgets what a share group without members has done in topics; answered by [`AdminReply::Done`].
    DeleteShareGroupOffsets(Str, BTreeSet<Str>),
    /// Sets offsets of a group without members; answered by [`AdminReply::Partitions`].
    AlterGroupOffsets(Str, BTreeMap<TopicPartition, Offset>),
    /// Forgets offsets of a group; answered by [`AdminReply::Partitions`].
    DeleteGroupOffsets(Str, BTreeSet<TopicPartition>),
    /// Offsets by timestamp: -1 the end, -2 the log start, -3 the youngest record; answered by
    /// [`AdminReply::Offsets`].
    ListOffsets(BTreeMap<TopicPartition, i64>),
    /// Deletes what lies below; -1 is the high watermark. Answered by [`AdminReply::LowWatermarks`].
    DeleteRecords(BTreeMap<TopicPartition, Offset>),
    /// Of all brokers; answered by [`AdminReply::LogDirs`].
    DescribeLogDirs,
    /// Moves replicas of a broker to these of its log directories; answered by [`AdminReply::PartitionsDone`] when the broker has taken
    /// it on. `REPLICA_NOT_AVAILABLE`: the replica is not there yet, and will lie there when it comes.
    AlterReplicaLogDirs(BrokerId, BTreeMap<TopicPartition, Str>),
    /// Answered by [`AdminReply::Cluster`].
    DescribeCluster,
    /// Of all brokers; answered by [`AdminReply::Apis`].
    DescribeApis,
    /// Everything of these kinds that has settings; answered by [`AdminReply::ConfigResources`].
    ListConfigResources(BTreeSet<ConfigResourceType>),
    /// Of these partitions, or all; answered by [`AdminReply::PartitionsDone`].
    ElectLeaders(ElectionType, Option<BTreeSet<TopicPartition>>),
    /// New replicas, or `None` to cancel what is under way; the flag allows another number of them. Answered by
    /// [`AdminReply::PartitionsDone`].
    Reassign(BTreeMap<TopicPartition, Option<Vec<BrokerId>>>, bool),
    /// Of these partitions, or all; answered by [`AdminReply::Reassignments`].
    ListReassignments(Option<BTreeSet<TopicPartition>>),
    /// Answered by [`AdminReply::Quorum`].
    DescribeQuorum,
    /// Answered by [`AdminReply::Changed`].
    AddVoter(NewVoter),
    /// By node and directory id; answered by [`AdminReply::Changed`].
    RemoveVoter(BrokerId, Uuid),
    /// Forgets a broker that is gone for good; answered by [`AdminReply::Changed`].
    UnregisterBroker(BrokerId),
    /// Answered by [`AdminReply::Features`].
    DescribeFeatures,
    /// All or none; answered by [`AdminReply::Changed`]. With the flag, nothing changes.
    UpdateFeatures(Vec<FeatureUpdate>, bool),
    /// Access rules that a filter selects; answered by [`AdminReply::Acls`].
    DescribeAcls(Filter),
    /// Answered by [`AdminReply::Changed`]; what exists already stays.
    CreateAcls(Vec<Acl>),
    /// Takes back what the filters select; answered by [`AdminReply::Acls`] with what was taken back.
    DeleteAcls(Vec<Filter>),
    /// List transactional ids, by the broker that coordinates them.
    ListTransactions(TransactionFilter),
    /// What coordinators know of these transactional ids.
    DescribeTransactions(Vec<Str>),
    /// The producers that a partition remembers: as its leader does, or as this broker does.
    DescribeProducers(Option<BrokerId>, Vec<TopicPartition>),
    /// Write the marker of an abort into a partition. Only for a transaction that no coordinator ends.
    AbortTransaction(TopicPartition, HangingTransaction),
    /// Who can log in by SCRAM: these, or everybody if there are none; answered by [`AdminReply::Users`].
    DescribeUsers(Vec<Str>),
    /// Each user once; answered by [`AdminReply::Done`].
    AlterUsers(Vec<UserChange>),
    /// Makes a delegation token; answered by [`AdminReply::Tokens`] with that one.
    CreateToken(NewToken),
    /// Lets the token of this signature last for so many milliseconds from now on, or if that is not positive for as long as the
    /// cluster allows; answered by [`AdminReply::TokenEnds`].
    RenewToken(Secret, i64),
    /// Lets the token of this signature end in so many milliseconds, or if they are negative now; answered by
    /// [`AdminReply::TokenEnds`].
    ExpireToken(Secret, i64),
    /// Delegation tokens of these owners, or of everybody, as far as one may see them; answered by [`AdminReply::Tokens`].
    DescribeTokens(Option<Vec<Principal>>),
    /// Quotas that a filter selects; answered by [`AdminReply::Quotas`].
    DescribeQuotas(QuotaFilter),
    /// Sets quotas of an entity by key, or with `None` takes them back; answered by [`AdminReply::Changed`].
    AlterQuotas(Entity, BTreeMap<Str, Option<F64>>),
}

/// A reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminReply {
    /// By topic.
    TopicsCreated(ByName<CreatedTopic>),
    /// By topic, group or resource.
    Done(ByName<()>),
    /// By topic.
    Topics(ByName<DescribedTopic>),
    /// By resource.
    Configs(BTreeMap<ConfigResource, Result<Vec<ConfigEntry>, ApiError>>),
    /// By name, each once.
    Groups(BTreeMap<Str, GroupListing>),
    /// By group.
    GroupDescriptions(ByName<GroupDescription>),
    /// By partition.
    GroupOffsets(ByPartition<CommittedOffset>),
    /// By partition.
    ShareOffsets(ByPartition<ShareOffset>),
    /// By partition.
    Partitions(ByPartition<()>),
    /// By partition.
    Offsets(ByPartition<ListedOffset>),
    /// First offsets that are left, by partition.
    LowWatermarks(ByPartition<Offset>),
    /// By broker.
    LogDirs(BTreeMap<BrokerId, Vec<LogDir>>),
    /// The cluster.
    Cluster(ClusterDescription),
    /// By broker.
    Apis(BTreeMap<BrokerId, BrokerApis>),
    /// What has settings.
    ConfigResources(BTreeSet<ConfigResource>),
    /// By partition, in the broker's words.
    PartitionsDone(BTreeMap<TopicPartition, Result<(), ApiError>>),
    /// What is under way, by partition.
    Reassignments(BTreeMap<TopicPartition, Reassignment>),
    /// The quorum.
    Quorum(QuorumDescription),
    /// The features.
    Features(FeatureDescription),
    /// Access rules.
    Acls(Result<Vec<Acl>, ApiError>),
    /// The one thing that was to be changed.
    Changed(Result<(), ApiError>),
    /// Transactional ids by coordinator.
    Transactions(BTreeMap<BrokerId, Vec<TransactionListing>>),
    /// Transactional ids in detail.
    TransactionDescriptions(ByName<TransactionDescription>),
    /// Producers by partition.
    Producers(ByPartition<Vec<ProducerState>>),
    /// Mechanisms by user, with how often the password is hashed.
    Users(ByName<Vec<(Scram, u32)>>),
    /// Delegation tokens.
    Tokens(Result<Vec<DelegationToken>, ApiError>),
    /// When a delegation token ends, in milliseconds since 1970.
    TokenEnds(Result<i64, ApiError>),
    /// Quotas.
    Quotas(Result<QuotasByEntity, ApiError>),
}

impl AdminReply {
    /// What is known before any broker has answered.
    pub(super) fn empty(call: &AdminCall) -> Self {
        match call {
            AdminCall::CreateTopics(..) => Self::TopicsCreated(BTreeMap::new()),
            AdminCall::DeleteTopics(_)
            | AdminCall::CreatePartitions(..)
            | AdminCall::PlacePartitions(_)
            | AdminCall::AlterConfigs(..)
            | AdminCall::DeleteGroups(_)
            | AdminCall::DeleteShareGroupOffsets(..) => Self::Done(BTreeMap::new()),
            AdminCall::DescribeTopics(_) => Self::Topics(BTreeMap::new()),
            AdminCall::DescribeConfigs(_) => Self::Configs(BTreeMap::new()),
            AdminCall::ListGroups => Self::Groups(BTreeMap::new()),
            AdminCall::DescribeGroups(_)
            | AdminCall::DescribeShareGroup(_)
            | AdminCall::DescribeStreamsGroup(_) => Self::GroupDescriptions(BTreeMap::new()),
            AdminCall::ListShareGroupOffsets(_) => Self::ShareOffsets(BTreeMap::new()),
            AdminCall::ListGroupOffsets(_) => Self::GroupOffsets(BTreeMap::new()),
            AdminCall::AlterGroupOffsets(..)
            | AdminCall::DeleteGroupOffsets(..)
            | AdminCall::AlterShareGroupOffsets(..) => Self::Partitions(BTreeMap::new()),
            AdminCall::ListOffsets(_) => Self::Offsets(BTreeMap::new()),
            AdminCall::DeleteRecords(_) => Self::LowWatermarks(BTreeMap::new()),
            AdminCall::DescribeLogDirs => Self::LogDirs(BTreeMap::new()),
            AdminCall::DescribeCluster => Self::Cluster(ClusterDescription::default()),
            AdminCall::DescribeApis => Self::Apis(BTreeMap::new()),
            AdminCall::ListConfigResources(_) => Self::ConfigResources(BTreeSet::new()),
            AdminCall::AlterReplicaLogDirs(..) | AdminCall::ElectLeaders(..) | AdminCall::Reassign(..) => {
                Self::PartitionsDone(BTreeMap::new())
            }
            AdminCall::ListReassignments(_) => Self::Reassignments(BTreeMap::new()),
            AdminCall::DescribeQuorum => Self::Quorum(QuorumDescription::default()),
            AdminCall::DescribeFeatures => Self::Features(FeatureDescription::default()),
            AdminCall::AddVoter(_)
            | AdminCall::RemoveVoter(..)
            | AdminCall::UnregisterBroker(_)
            | AdminCall::UpdateFeatures(..)
            | AdminCall::CreateAcls(_)
            | AdminCall::AlterQuotas(..) => Self::Changed(Ok(())),
            AdminCall::DescribeAcls(_) | AdminCall::DeleteAcls(_) => Self::Acls(Ok(Vec::new())),
            AdminCall::ListTransactions(_) => Self::Transactions(BTreeMap::new()),
            AdminCall::DescribeTransactions(_) => Self::TransactionDescriptions(BTreeMap::new()),
            AdminCall::DescribeProducers(..) => Self::Producers(BTreeMap::new()),
            AdminCall::AbortTransaction(..) => Self::Partitions(BTreeMap::new()),
            AdminCall::DescribeUsers(_) => Self::Users(BTreeMap::new()),
            AdminCall::AlterUsers(_) => Self::Done(BTreeMap::new()),
            AdminCall::CreateToken(_) | AdminCall::DescribeTokens(_) => Self::Tokens(Ok(Vec::new())),
            AdminCall::RenewToken(..) | AdminCall::ExpireToken(..) => Self::TokenEnds(Ok(0)),
            AdminCall::DescribeQuotas(_) => Self::Quotas(Ok(BTreeMap::new())),
        }
    }

    /// Adds who coordinates a transactional id.
    pub(super) fn set_transaction_coordinator(&mut self, id: &Str, coordinator: Option<BrokerId>) {
        if let Self::TransactionDescriptions(transactions) = self
            && let Some(Ok(description)) = transactions.get_mut(id)
        {
            description.coordinator = coordinator;
        }
    }

    /// Says which broker the description of a group comes from.
    pub(super) fn set_coordinator(&mut self, group: &Str, coordinator: Option<GroupCoordinator>) {
        if let Self::GroupDescriptions(groups) = self
            && let Some(Ok(description)) = groups.get_mut(group)
        {
            description.coordinator = coordinator;
        }
    }

    /// Adds what another broker, or a later answer, has to say.
    pub(super) fn merge(&mut self, more: Self) {
        match (self, more) {
            (Self::TopicsCreated(all), Self::TopicsCreated(more)) => all.extend(more),
            (Self::Done(all), Self::Done(more)) => all.extend(more),
            (Self::Topics(all), Self::Topics(more)) => merge_topics(all, more),
            (Self::Configs(all), Self::Configs(more)) => all.extend(more),
            (Self::Groups(all), Self::Groups(more)) => all.extend(more),
            (Self::GroupDescriptions(all), Self::GroupDescriptions(more)) => all.extend(more),
            (Self::GroupOffsets(all), Self::GroupOffsets(more)) => all.extend(more),
            (Self::ShareOffsets(all), Self::ShareOffsets(more)) => all.extend(more),
            (Self::Partitions(all), Self::Partitions(more)) => all.extend(more),
            (Self::Offsets(all), Self::Offsets(more)) => all.extend(more),
            (Self::LowWatermarks(all), Self::LowWatermarks(more)) => all.extend(more),
            (Self::LogDirs(all), Self::LogDirs(more)) => all.extend(more),
            (Self::Cluster(all), Self::Cluster(more)) => *all = more,
            (Self::Apis(all), Self::Apis(more)) => all.extend(more),
            (Self::ConfigResources(all), Self::ConfigResources(more)) => all.extend(more),
            (Self::PartitionsDone(all), Self::PartitionsDone(more)) => all.extend(more),
            (Self::Reassignments(all), Self::Reassignments(more)) => all.extend(more),
            (Self::Quorum(all), Self::Quorum(more)) => *all = more,
            (Self::Features(all), Self::Features(more)) => *all = more,
            (Self::Acls(all), Self::Acls(more)) => *all = more,
            (Self::Changed(all), Self::Changed(more)) => *all = more,
            (Self::Transactions(all), Self::Transactions(more)) => all.extend(more),
            (Self::TransactionDescriptions(all), Self::TransactionDescriptions(more)) => all.extend(more),
            (Self::Producers(all), Self::Producers(more)) => all.extend(more),
            (Self::Users(all), Self::Users(more)) => all.extend(more),
            (Self::Tokens(all), Self::Tokens(more)) => *all = more,
            (Self::TokenEnds(all), Self::TokenEnds(more)) => *all = more,
            (Self::Quotas(all), Self::Quotas(more)) => *all = more,
            (all, more) => unreachable!("{more:?} does not belong to {all:?}"),
        }
    }
}

/// A topic may be described in several answers, some partitions in each.
fn merge_topics(all: &mut ByName<DescribedTopic>, mut more: ByName<DescribedTopic>) {
    while let Some((name, described)) = more.pop_first() {
        let is_behind = all.last_key_value().is_none_or(|(last, _)| *last < name);
        match (all.get_mut(&name), described) {
            (Some(Ok(known)), Ok(described)) => known.partitions.extend(described.partitions),
            (_, described) => {
                all.insert(name, described);
            }
        }
        if is_behind {
            // So are all others: the next page of a long list.
            return all.append(&mut more);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: pages of a long list add up to it, a topic included that is told of on two of them.
    #[test]
    fn pages_of_topics_add_up() {
        let page = |topics: &[(&str, &[i32])]| -> ByName<DescribedTopic> {
            let described = |indexes: &[i32]| DescribedTopic {
                partitions: indexes.iter().map(|index| (*index, DescribedPartition::default())).collect(),
                ..DescribedTopic::default()
            };
            topics.iter().map(|(name, indexes)| ((*name).into(), Ok(described(indexes)))).collect()
        };
        let mut all = page(&[("a", &[0]), ("b", &[0, 1])]);
        merge_topics(&mut all, page(&[("b", &[2]), ("c", &[0]), ("d", &[0])]));
        merge_topics(&mut all, page(&[("a", &[1]), ("e", &[0])]));
        let whole: [(&str, &[i32]); 5] =
            [("a", &[0, 1]), ("b", &[0, 1, 2]), ("c", &[0]), ("d", &[0]), ("e", &[0])];
        assert_eq!(all, page(&whole));
    }
}
