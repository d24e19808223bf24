//! An admin client that commands call without thinking about tasks, and what they make of its results.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::{Duration, Instant};

use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, ApiError, BrokerApis, ByName,
    ByPartition, CallId, ClusterBroker, ClusterDescription, ConfigChange, ConfigEntry, ConfigResource,
    ConfigResourceType, CreatedTopic, DelegationToken, DescribedTopic, ElectionType, FeatureDescription,
    FeatureUpdate, GroupDescription, GroupListing, HangingTransaction, ListedOffset, LogDir, NewToken,
    NewTopic, NewVoter, ProducerState, QuorumDescription, QuotaFilter, QuotasByEntity, Reassignment,
    ShareOffset, TransactionDescription, TransactionFilter, TransactionListing, UserChange,
};
use klamm_client::consumer::CommittedOffset;
use klamm_common::quota::Entity;
use klamm_common::security::Principal;
use klamm_common::security::acl::{Acl, Filter};
use klamm_common::security::sasl::Scram;
use klamm_common::types::{Offset, TopicPartition};
use klamm_net_client::client::{Client, Peers};
use klamm_wire::{ErrorCode, F64, Secret, Str, Uuid};

use super::{ClusterOptions, Runtime, entropy, runtime, spawn, unreachable_brokers};
use crate::exit::{Exit, Failure};
use crate::names;
use crate::render::joined;
use crate::waiting::{refused_login, watch};

/// How often it is looked whether anybody will talk.
const REFUSAL_LOOK: Duration = Duration::from_millis(100);
/// So many looks in a row a broker must be out of reach that alone can answer, before that is the answer.
const ABSENCE_LOOKS: u32 = 20;
/// How long figures that only some broker knows are waited for, where the rest can be shown without them.
const PATIENCE: Duration = Duration::from_millis(1_500);

/// An admin client to be called step by step.
pub struct AdminSession {
    /// For other clients beside it.
    pub runtime: Runtime,
    client: Client<Admin>,
    next_call: u64,
    options: ClusterOptions,
    /// Somebody was asked who has not answered in time.
    is_kept_waiting: bool,
}

/// Makes one method per call: its name, what it asks, what it expects.
macro_rules! calls {
    ($($(#[$doc:meta])* $name:ident($($arg:ident: $type:ty),*) = $call:expr, $reply:ident -> $result:ty;)*) => {
        impl AdminSession {
            $(
                $(#[$doc])*
                ///
                /// # Errors
                /// The call as a whole failed.
                pub fn $name(&mut self, $($arg: $type),*) -> Result<$result, Failure> {
                    match self.call($call)? {
                        AdminReply::$reply(result) => Ok(result),
                        other => unreachable!("{other:?} answers another call"),
                    }
                }
            )*
        }
    };
}

calls! {
    /// Creates topics.
    create_topics(topics: Vec<NewTopic>, validate_only: bool) =
        AdminCall::CreateTopics(topics, validate_only), TopicsCreated -> ByName<CreatedTopic>;
    /// Deletes topics.
    delete_topics(topics: Vec<Str>) = AdminCall::DeleteTopics(topics), Done -> ByName<()>;
    /// Raises numbers of partitions.
    create_partitions(counts: BTreeMap<Str, i32>) =
        AdminCall::CreatePartitions(counts, false), Done -> ByName<()>;
    /// Raises numbers of partitions, with replicas by hand.
    place_partitions(places: BTreeMap<Str, (i32, Vec<Vec<i32>>)>) =
        AdminCall::PlacePartitions(places), Done -> ByName<()>;
    /// Describes topics, or all of them.
    describe_topics(topics: Option<Vec<Str>>) =
        AdminCall::DescribeTopics(topics), Topics -> ByName<DescribedTopic>;
    /// Describes settings.
    describe_configs(resources: Vec<ConfigResource>) = AdminCall::DescribeConfigs(resources),
        Configs -> BTreeMap<ConfigResource, Result<Vec<ConfigEntry>, ApiError>>;
    /// Changes settings.
    alter_configs(resource: ConfigResource, changes: Vec<ConfigChange>) =
        AdminCall::AlterConfigs(resource, changes, false), Done -> ByName<()>;
    /// Lists groups.
    list_groups() = AdminCall::ListGroups, Groups -> BTreeMap<Str, GroupListing>;
    /// Describes groups.
    describe_groups(groups: Vec<Str>) =
        AdminCall::DescribeGroups(groups), GroupDescriptions -> ByName<GroupDescription>;
    /// Describes a group of Kafka Streams.
    describe_streams_group(group: Str) =
        AdminCall::DescribeStreamsGroup(group), GroupDescriptions -> ByName<GroupDescription>;
    /// Deletes groups.
    delete_groups(groups: Vec<Str>) = AdminCall::DeleteGroups(groups), Done -> ByName<()>;
    /// What a group has committed.
    group_offsets(group: Str) = AdminCall::ListGroupOffsets(group), GroupOffsets -> ByPartition<CommittedOffset>;
    /// Describes a share group.
    describe_share_group(group: Str) =
        AdminCall::DescribeShareGroup(group), GroupDescriptions -> ByName<GroupDescription>;
    /// Where a share group is.
    share_group_offsets(group: Str) =
        AdminCall::ListShareGroupOffsets(group), ShareOffsets -> ByPartition<ShareOffset>;
    /// Lets a share group begin elsewhere.
    alter_share_group_offsets(group: Str, offsets: BTreeMap<TopicPartition, Offset>) =
        AdminCall::AlterShareGroupOffsets(group, offsets), Partitions -> ByPartition<()>;
    /// Forgets what a share group has done in topics.
    delete_share_group_offsets(group: Str, topics: BTreeSet<Str>) =
        AdminCall::DeleteShareGroupOffsets(group, topics), Done -> ByName<()>;
    /// Sets what a group has committed.
    alter_group_offsets(group: Str, offsets: BTreeMap<TopicPartition, Offset>) =
        AdminCall::AlterGroupOffsets(group, offsets), Partitions -> ByPartition<()>;
    /// Forgets what a group has committed.
    delete_group_offsets(group: Str, partitions: BTreeSet<TopicPartition>) =
        AdminCall::DeleteGroupOffsets(group, partitions), Partitions -> ByPartition<()>;
    /// Looks offsets up.
    list_offsets(timestamps: BTreeMap<TopicPartition, i64>) =
        AdminCall::ListOffsets(timestamps), Offsets -> ByPartition<ListedOffset>;
    /// Deletes records.
    delete_records(offsets: BTreeMap<TopicPartition, Offset>) =
        AdminCall::DeleteRecords(offsets), LowWatermarks -> ByPartition<Offset>;
    /// Describes disks.
    describe_log_dirs() = AdminCall::DescribeLogDirs, LogDirs -> BTreeMap<i32, Vec<LogDir>>;
    /// Moves replicas of a broker to others of its directories.
    alter_replica_log_dirs(broker: i32, wanted: BTreeMap<TopicPartition, Str>) =
        AdminCall::AlterReplicaLogDirs(broker, wanted),
        PartitionsDone -> BTreeMap<TopicPartition, Result<(), ApiError>>;
    /// What has settings of its own.
    list_config_resources(kinds: BTreeSet<ConfigResourceType>) =
        AdminCall::ListConfigResources(kinds), ConfigResources -> BTreeSet<ConfigResource>;
    /// Describes the cluster.
    describe_cluster() = AdminCall::DescribeCluster, Cluster -> ClusterDescription;
    /// Elects leaders.
    elect_leaders(kind: ElectionType, partitions: Option<BTreeSet<TopicPartition>>) =
        AdminCall::ElectLeaders(kind, partitions), PartitionsDone -> BTreeMap<TopicPartition, Result<(), ApiError>>;
    /// Moves partitions to other brokers, or cancels that.
    reassign(targets: BTreeMap<TopicPartition, Option<Vec<i32>>>, allow_replication_factor_change: bool) =
        AdminCall::Reassign(targets, allow_replication_factor_change),
        PartitionsDone -> BTreeMap<TopicPartition, Result<(), ApiError>>;
    /// What is being moved.
    list_reassignments(partitions: Option<BTreeSet<TopicPartition>>) =
        AdminCall::ListReassignments(partitions), Reassignments -> BTreeMap<TopicPartition, Reassignment>;
    /// Describes the metadata quorum.
    describe_quorum() = AdminCall::DescribeQuorum, Quorum -> QuorumDescription;
    /// Makes a controller a voter.
    add_voter(voter: NewVoter) = AdminCall::AddVoter(voter), Changed -> Result<(), ApiError>;
    /// Takes a voter's vote.
    remove_voter(id: i32, directory_id: Uuid) =
        AdminCall::RemoveVoter(id, directory_id), Changed -> Result<(), ApiError>;
    /// Forgets a broker.
    unregister_broker(id: i32) = AdminCall::UnregisterBroker(id), Changed -> Result<(), ApiError>;
    /// Describes features.
    describe_features() = AdminCall::DescribeFeatures, Features -> FeatureDescription;
    /// Changes levels of features.
    update_features(updates: Vec<FeatureUpdate>, validate_only: bool) =
        AdminCall::UpdateFeatures(updates, validate_only), Changed -> Result<(), ApiError>;
    /// Lists access rules.
    describe_acls(filter: Filter) = AdminCall::DescribeAcls(filter), Acls -> Result<Vec<Acl>, ApiError>;
    /// Makes access rules.
    create_acls(acls: Vec<Acl>) = AdminCall::CreateAcls(acls), Changed -> Result<(), ApiError>;
    /// Takes access rules back, and says which.
    delete_acls(filters: Vec<Filter>) = AdminCall::DeleteAcls(filters), Acls -> Result<Vec<Acl>, ApiError>;
    /// Lists transactional ids, by coordinator.
    list_transactions(filter: TransactionFilter) =
        AdminCall::ListTransactions(filter), Transactions -> BTreeMap<i32, Vec<TransactionListing>>;
    /// Describes transactional ids.
    describe_transactions(ids: Vec<Str>) =
        AdminCall::DescribeTransactions(ids), TransactionDescriptions -> ByName<TransactionDescription>;
    /// The producers that partitions remember.
    describe_producers(broker: Option<i32>, partitions: Vec<TopicPartition>) =
        AdminCall::DescribeProducers(broker, partitions), Producers -> ByPartition<Vec<ProducerState>>;
    /// Who can log in by SCRAM: these, or everybody.
    describe_users(names: Vec<Str>) = AdminCall::DescribeUsers(names), Users -> ByName<Vec<(Scram, u32)>>;
    /// Gives users passwords, or takes them away.
    alter_users(changes: Vec<UserChange>) = AdminCall::AlterUsers(changes), Done -> ByName<()>;
    /// Makes a delegation token.
    create_token(token: NewToken) = AdminCall::CreateToken(token), Tokens -> Result<Vec<DelegationToken>, ApiError>;
    /// Lets the delegation token of a signature last longer.
    renew_token(signature: Secret, ms: i64) =
        AdminCall::RenewToken(signature, ms), TokenEnds -> Result<i64, ApiError>;
    /// Lets the delegation token of a signature end sooner, or now.
    expire_token(signature: Secret, ms: i64) =
        AdminCall::ExpireToken(signature, ms), TokenEnds -> Result<i64, ApiError>;
    /// Lists delegation tokens.
    describe_tokens(owners: Option<Vec<Principal>>) =
        AdminCall::DescribeTokens(owners), Tokens -> Result<Vec<DelegationToken>, ApiError>;
    /// Describes quotas.
    describe_quotas(filter: QuotaFilter) =
        AdminCall::DescribeQuotas(filter), Quotas -> Result<QuotasByEntity, ApiError>;
    /// Sets quotas of an entity, or takes them back.
    alter_quotas(entity: Entity, changes: BTreeMap<Str, Option<F64>>) =
        AdminCall::AlterQuotas(entity, changes), Changed -> Result<(), ApiError>;
    /// Aborts a transaction in one partition, whatever its coordinator says.
    abort_transaction(partition: TopicPartition, transaction: HangingTransaction) =
        AdminCall::AbortTransaction(partition, transaction), Partitions -> ByPartition<()>;
}

impl AdminSession {
    /// Connects as soon as something is called.
    ///
    /// # Errors
    /// An address that is none.
    pub fn open(options: &ClusterOptions) -> Result<Self, Failure> {
        options.knock()?;
        let session = Self::quiet(options, "klamm-admin")?;
        watch(&session.runtime, &session.client);
        Ok(session)
    }

    /// The same for a program that goes on whatever happens, and tells it in its own way.
    ///
    /// # Errors
    /// An address that is none.
    pub fn quiet(options: &ClusterOptions, client_id: &str) -> Result<Self, Failure> {
        let config = options.config(client_id)?;
        let runtime = runtime(options)?;
        let client = spawn(&runtime, Admin::new(config, options.timeout_ms(), entropy()));
        Ok(Self { runtime, client, next_call: 0, options: options.clone(), is_kept_waiting: false })
    }

    fn call(&mut self, call: AdminCall) -> Result<AdminReply, Failure> {
        self.call_within(call, None)
    }

    /// Offsets as far as they can be had soon: those that only a broker knows which does not answer are left out.
    ///
    /// # Errors
    /// The call as a whole failed.
    pub fn list_offsets_soon(
        &mut self,
        timestamps: BTreeMap<TopicPartition, i64>,
    ) -> Result<ByPartition<ListedOffset>, Failure> {
        match self.call_within(AdminCall::ListOffsets(timestamps), Some(PATIENCE))? {
            AdminReply::Offsets(offsets) => Ok(offsets),
            other => unreachable!("{other:?} answers another call"),
        }
    }

    /// Groups as far as they can be had soon, and whether these are all: those of a broker that does not answer are left out.
    ///
    /// # Errors
    /// The call as a whole failed.
    pub fn list_groups_soon(&mut self) -> Result<(BTreeMap<Str, GroupListing>, bool), Failure> {
        let started = Instant::now();
        match self.call_within(AdminCall::ListGroups, Some(PATIENCE))? {
            AdminReply::Groups(groups) => Ok((groups, started.elapsed() < PATIENCE)),
            other => unreachable!("{other:?} answers another call"),
        }
    }

    /// The quorum as its leader sees it, if somebody tells it soon: without a leader nobody can.
    ///
    /// # Errors
    /// The call as a whole failed.
    pub fn describe_quorum_soon(&mut self) -> Result<Option<QuorumDescription>, Failure> {
        self.describe_quorum_within(PATIENCE)
    }

    /// The configurations that brokers return promptly; the others are left out.
    ///
    /// # Errors
    /// The call as a whole failed.
    pub fn describe_configs_soon(
        &mut self,
        resources: Vec<ConfigResource>,
    ) -> Result<BTreeMap<ConfigResource, Result<Vec<ConfigEntry>, ApiError>>, Failure> {
        match self.call_within(AdminCall::DescribeConfigs(resources), Some(PATIENCE))? {
            AdminReply::Configs(configs) => Ok(configs),
            other => unreachable!("{other:?} answers another call"),
        }
    }

    /// The state of the quorum, or `None` if no active controller responds within `patience`.
    ///
    /// # Errors
    /// The call as a whole failed.
    pub fn describe_quorum_within(
        &mut self,
        patience: Duration,
    ) -> Result<Option<QuorumDescription>, Failure> {
        match self.call_within(AdminCall::DescribeQuorum, Some(patience))? {
            AdminReply::Quorum(quorum) => Ok(Some(quorum).filter(|quorum| !quorum.voters.is_empty())),
            other => unreachable!("{other:?} answers another call"),
        }
    }

    /// Whether somebody has still to answer. Answers keep the order of questions, so that the next one would wait, too.
    #[must_use]
    pub fn is_kept_waiting(&self) -> bool {
        self.is_kept_waiting
    }

    /// Creates a topic. If the answer does not come in time, what has become of it is looked at: many partitions take long.
    ///
    /// # Errors
    /// The call as a whole failed.
    pub fn create_topic(
        &mut self,
        topic: NewTopic,
        validate_only: bool,
    ) -> Result<Result<CreatedTopic, ApiError>, Failure> {
        let name = topic.name.clone();
        let created = self.create_topics(vec![topic], validate_only).map(|mut created| created.remove(&name));
        let is_late = match &created {
            Err(failure) => failure.exit == Exit::Unreachable,
            Ok(Some(Err(error))) => error.code == ErrorCode::REQUEST_TIMED_OUT,
            Ok(_) => false,
        };
        if is_late
            && !validate_only
            && let Some(there) = self.topic_soon(&name)
        {
            return Ok(Ok(there));
        }
        match created {
            Ok(Some(created)) => Ok(created),
            Ok(None) => Err(Failure::new(
                Exit::Failure,
                format!("cannot create topic {name}"),
                "the response does not include it",
            )),
            Err(failure) if is_late && !validate_only => {
                let next = format!(
                    "{}; the topic may still have been created, so check with `klamm topic describe {name}`",
                    failure.next
                );
                Err(failure.next(next))
            }
            Err(failure) => Err(failure),
        }
    }

    /// A topic that is there, if somebody says so soon.
    fn topic_soon(&mut self, name: &Str) -> Option<CreatedTopic> {
        let call = AdminCall::DescribeTopics(Some(vec![name.clone()]));
        let AdminReply::Topics(mut topics) = self.call_within(call, Some(PATIENCE)).ok()? else {
            return None;
        };
        let topic = topics.remove(name)?.ok()?;
        let replicas = topic.partitions.values().next()?.replicas.len();
        Some(CreatedTopic {
            topic_id: topic.topic_id,
            partitions: i32::try_from(topic.partitions.len()).ok()?,
            replication_factor: i16::try_from(replicas).ok()?,
        })
    }

    /// Disks, as far as their brokers answer soon; whether all of them have answered.
    ///
    /// # Errors
    /// The call as a whole failed.
    pub fn describe_log_dirs_soon(&mut self) -> Result<(BTreeMap<i32, Vec<LogDir>>, bool), Failure> {
        let started = Instant::now();
        match self.call_within(AdminCall::DescribeLogDirs, Some(PATIENCE))? {
            AdminReply::LogDirs(brokers) => Ok((brokers, started.elapsed() < PATIENCE)),
            other => unreachable!("{other:?} answers another call"),
        }
    }

    /// What each broker offers; those that do not answer soon are left out.
    ///
    /// # Errors
    /// The call as a whole failed.
    pub fn describe_apis_soon(&mut self) -> Result<BTreeMap<i32, BrokerApis>, Failure> {
        match self.call_within(AdminCall::DescribeApis, Some(PATIENCE))? {
            AdminReply::Apis(apis) => Ok(apis),
            other => unreachable!("{other:?} answers another call"),
        }
    }

    /// After `patience`, what is known by then is the answer.
    fn call_within(&mut self, call: AdminCall, patience: Option<Duration>) -> Result<AdminReply, Failure> {
        self.call_or(call, patience, |_| None)
    }

    /// The reassignments in progress, or none if the user may not list them or the cluster cannot.
    ///
    /// Kafka: `TopicCommand.listAllReassignments`.
    ///
    /// # Errors
    /// The call failed for another reason.
    pub fn list_visible_reassignments(
        &mut self,
        partitions: BTreeSet<TopicPartition>,
    ) -> Result<BTreeMap<TopicPartition, Reassignment>, Failure> {
        let fallback = |error: &AdminError| match error {
            AdminError::Refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED) | AdminError::Unsupported(_) => {
                Some(AdminReply::Reassignments(BTreeMap::new()))
            }
            _ => None,
        };
        match self.call_or(AdminCall::ListReassignments(Some(partitions)), None, fallback)? {
            AdminReply::Reassignments(reassignments) => Ok(reassignments),
            other => unreachable!("{other:?} answers another call"),
        }
    }

    /// `fallback` may replace an error by a reply.
    fn call_or(
        &mut self,
        call: AdminCall,
        patience: Option<Duration>,
        fallback: fn(&AdminError) -> Option<AdminReply>,
    ) -> Result<AdminReply, Failure> {
        names::check_call(&call)?;
        let brokers = brokers_of(&call);
        let needed = match self.options.controllers {
            false if !brokers.is_empty() => self.present(&brokers)?,
            _ => Vec::new(),
        };
        let started = Instant::now();
        let id = CallId(self.next_call);
        self.next_call += 1;
        let (runtime, client) = (&self.runtime, &mut self.client);
        let (peers, servers) = (client.peers(), self.options.bootstrap_server.len());
        let result = runtime.block_on(async {
            client.command(AdminCommand::Call(id, call)).await;
            let commands = client.commands();
            let mut impatience = pin!(async {
                match patience {
                    Some(patience) => tokio::time::sleep(patience).await,
                    None => std::future::pending().await,
                }
                let _ = commands.send(AdminCommand::Conclude(id)).await;
                std::future::pending::<()>().await;
            });
            let mut refusal = pin!(refusal(&peers, servers));
            let mut absence = pin!(absence(&peers, &needed));
            loop {
                let outcome = tokio::select! {
                    biased;
                    outcome = client.outcome() => outcome,
                    () = &mut impatience => unreachable!("it never ends"),
                    refused = &mut refusal => return Err(refused),
                    absent = &mut absence => return Err(absent),
                };
                match outcome {
                    Some(AdminOutcome::Done(done, result)) if done == id => return Ok(result),
                    Some(AdminOutcome::Done(..)) => {}
                    Some(AdminOutcome::Closed) | None => return Ok(Err(AdminError::Closed)),
                }
            }
        });
        let result = result?.or_else(|error| fallback(&error).ok_or_else(|| self.failure(error, &brokers)));
        self.is_kept_waiting |= match &result {
            Ok(_) => patience.is_some_and(|patience| started.elapsed() >= patience),
            Err(failure) => failure.exit == Exit::Unreachable,
        };
        result
    }

    /// What somebody may have meant by the name of a topic that is not there.
    pub fn similar_topic(&mut self, name: &str) -> Option<Str> {
        // It only helps to understand a message: without an answer there is none.
        let topics = self.describe_topics(None).ok()?;
        names::similar(name, topics.keys()).cloned()
    }

    /// All brokers of the cluster, also those that are away.
    ///
    /// # Errors
    /// One of `expected` is none of them.
    pub fn brokers(&mut self, expected: &[i32]) -> Result<Vec<ClusterBroker>, Failure> {
        let brokers = self.describe_cluster()?.brokers;
        let ids: Vec<i32> = brokers.iter().map(|broker| broker.id).collect();
        match expected.iter().find(|id| !ids.contains(id)) {
            None => Ok(brokers),
            Some(missing) => {
                let why = format!("the cluster has the brokers {}", joined(&ids));
                Err(Failure::new(Exit::Failure, format!("broker {missing} does not exist"), why))
            }
        }
    }

    /// These brokers. Fails if one of them is known to be away: only it could answer.
    fn present(&mut self, brokers: &[i32]) -> Result<Vec<ClusterBroker>, Failure> {
        let mut known = self.brokers(brokers)?;
        known.retain(|broker| brokers.contains(&broker.id));
        match known.iter().find(|broker| broker.is_fenced) {
            None => Ok(known),
            Some(broker) => Err(away(&[broker.id])),
        }
    }

    /// `brokers` are those that nobody could answer for.
    fn failure(&self, error: AdminError, brokers: &[i32]) -> Failure {
        match error {
            AdminError::TimedOut(ErrorCode::NONE | ErrorCode::NETWORK_EXCEPTION) if !brokers.is_empty() => {
                let why = format!("no response within {} s", self.options.timeout_ms() / 1000);
                Failure::new(Exit::Unreachable, format!("cannot reach broker {}", joined(brokers)), why)
                    .next("see `klamm cluster status`")
            }
            AdminError::Refused(ErrorCode::BROKER_NOT_AVAILABLE) if !brokers.is_empty() => away(brokers),
            AdminError::TimedOut(ErrorCode::NONE | ErrorCode::NETWORK_EXCEPTION) => {
                unreachable_brokers(&self.options)
            }
            AdminError::TimedOut(_) => Failure::new(Exit::Unreachable, "the request failed", error)
                .next("check the brokers with `klamm cluster status`, or increase --timeout"),
            AdminError::Unsupported(_) => {
                Failure::new(Exit::Failure, "the cluster does not support the request", error)
                    .next("upgrade the brokers")
            }
            AdminError::Refused(_) | AdminError::Closed => {
                Failure::new(Exit::Failure, "the request failed", error)
            }
        }
    }
}

/// Waits until somebody is not let in, or every server has been reached and none of them will be talked to.
async fn refusal(peers: &Peers, servers: usize) -> Failure {
    loop {
        tokio::time::sleep(REFUSAL_LOOK).await;
        if let Some(failure) = peers.all().unwrap_or_default().iter().find_map(refused_login) {
            return failure;
        }
        let refusing = peers.refusing();
        if let Some((node, why)) = refusing.first().filter(|_| refusing.len() >= servers) {
            return Failure::new(Exit::Failure, format!("cannot communicate with {node}"), why);
        }
    }
}

/// Waits until one of these brokers could not be reached for a while. The cluster may not have noticed yet that it is away.
async fn absence(peers: &Peers, needed: &[ClusterBroker]) -> Failure {
    let mut looks = 0;
    loop {
        tokio::time::sleep(REFUSAL_LOOK).await;
        let all = peers.all().unwrap_or_default();
        let is_lost = |broker: &&ClusterBroker| {
            let mut at = all
                .iter()
                .filter(|peer| peer.node.host == broker.host && i32::from(peer.node.port) == broker.port);
            at.any(|peer| peer.failure.is_some())
        };
        looks = match needed.iter().find(is_lost) {
            Some(broker) if looks == ABSENCE_LOOKS => return away(&[broker.id]),
            Some(_) => looks + 1,
            None => 0,
        };
    }
}

/// Brokers that have to be asked themselves: those whose settings a call is about.
fn brokers_of(call: &AdminCall) -> Vec<i32> {
    let resources = match call {
        AdminCall::DescribeConfigs(resources) => resources.as_slice(),
        AdminCall::AlterConfigs(resource, ..) => std::slice::from_ref(resource),
        _ => &[],
    };
    let is_broker = |resource: &&ConfigResource| {
        matches!(resource.kind, ConfigResourceType::Broker | ConfigResourceType::BrokerLogger)
    };
    resources.iter().filter(is_broker).filter_map(|resource| resource.name.parse().ok()).collect()
}

fn away(brokers: &[i32]) -> Failure {
    let why = "it is unavailable, and no other broker can serve this request";
    Failure::new(Exit::Unreachable, format!("cannot reach broker {}", joined(brokers)), why)
        .next("see `klamm cluster status`")
}

/// Splits results into those that worked and the failure of the others, if there are any.
pub fn split<K: Ord, T, E: std::fmt::Display>(
    what: &str,
    results: BTreeMap<K, Result<T, E>>,
    name: impl Fn(&K) -> String,
) -> (BTreeMap<K, T>, Option<Failure>) {
    let mut good = BTreeMap::new();
    let mut bad = Vec::new();
    for (key, result) in results {
        match result {
            Ok(value) => drop(good.insert(key, value)),
            Err(error) => bad.push(format!("{}: {error}", name(&key))),
        }
    }
    let failure = (!bad.is_empty()).then(|| Failure::new(Exit::Failure, what, bad.join("; ")));
    (good, failure)
}

/// The same for topics or groups that somebody has named: `verb` is what was to be done, `noun` what one of them is. The
/// failure says which and what can be done now.
pub fn split_named<T>(verb: &str, noun: &str, results: ByName<T>) -> (BTreeMap<Str, T>, Option<Failure>) {
    let mut good = BTreeMap::new();
    let mut bad = Vec::new();
    for (name, result) in results {
        match result {
            Ok(value) => drop(good.insert(name, value)),
            Err(error) => bad.push((name, error)),
        }
    }
    let Some((name, error)) = bad.first() else { return (good, None) };
    let failure = if bad.len() == 1 {
        Failure::new(Exit::Failure, format!("cannot {verb} {noun} {name}"), error)
    } else {
        let each: Vec<String> = bad.iter().map(|(name, error)| format!("{name}: {error}")).collect();
        Failure::new(Exit::Failure, format!("cannot {verb} {} {noun}s", bad.len()), each.join("; "))
    };
    let next = match error.code {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => "see `klamm topic list`",
        ErrorCode::GROUP_ID_NOT_FOUND => "see `klamm group list`",
        ErrorCode::NON_EMPTY_GROUP => "stop its members first",
        _ => "",
    };
    (good, Some(failure.next(next)))
}

/// Fails if anything failed.
///
/// # Errors
/// What failed, all in one sentence.
pub fn all_or_failure<E: std::fmt::Display>(
    what: &str,
    results: BTreeMap<Str, Result<(), E>>,
) -> Result<(), Failure> {
    match split(what, results, |name| name.to_string()).1 {
        None => Ok(()),
        Some(failure) => Err(failure),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what was asked for is named, with what can be done now.
    #[test]
    fn a_failure_names_what_was_asked_for() {
        let unknown = || Err(ApiError::from(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
        let told = |results: ByName<()>| split_named("delete", "topic", results).1.map(|it| it.to_string());
        assert_eq!(told([("a".into(), Ok(()))].into()), None);
        let one = told([("a".into(), Ok(())), ("b".into(), unknown())].into()).expect("a failure");
        let next = "UNKNOWN_TOPIC_OR_PARTITION; see `klamm topic list`";
        assert_eq!(one, format!("cannot delete topic b: {next}"));
        let two = told([("a".into(), unknown()), ("b".into(), unknown())].into()).expect("a failure");
        assert_eq!(two, format!("cannot delete 2 topics: a: UNKNOWN_TOPIC_OR_PARTITION; b: {next}"));
    }
}
