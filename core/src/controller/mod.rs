//! The controller: the replicated machine over the metadata log.
//!
//! A command is decided on the image with all written records applied, so that a topic cannot be created
//! twice while its first creation is still on the way to the disk. Requests that administer several things
//! at once are answered for each of them: what can be done is done, in one batch of records, and the rest
//! is refused with a code and a sentence.

mod acls;
mod activation;
mod alter_partition;
mod brokers;
mod configs;
mod controllers;
mod departures;
mod directories;
mod elect_leaders;
mod election;
mod elr;
mod features;
mod heartbeats;
mod invariants;
mod names;
mod partition_change;
mod partitions;
mod placement;
mod quotas;
mod reassignment;
mod soft;
mod tokens;
mod topics;
mod unclean_shutdown;
mod update_features;
mod users;

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::messages::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, AlterClientQuotasRequest, AlterConfigsRequest,
    AlterPartitionReassignmentsRequest, AlterPartitionRequest, AlterUserScramCredentialsRequest,
    AssignReplicasToDirsRequest, BrokerHeartbeatRequest, BrokerRegistrationRequest,
    ControllerRegistrationRequest, CreateAclsRequest, CreatePartitionsRequest, CreateTopicsRequest,
    DeleteAclsRequest, DeleteTopicsRequest, ElectLeadersRequest, IncrementalAlterConfigsRequest,
    ListPartitionReassignmentsRequest, Response, UnregisterBrokerRequest, UpdateFeaturesRequest,
};
use klamm_wire::metadata_records::{MetadataRecord, ProducerIdsRecord};
use klamm_wire::{ErrorCode, Str};

use crate::connection::Ticket;
use crate::coordinator::{Decision, ReplicatedState};
use crate::cx::Cx;
use crate::flaw::Flaw;
use crate::image::MetadataImage;
use crate::quorum::KraftVersion;
use crate::quota::Charge;
use crate::security::Principal;
use crate::timer::ControllerTimer;
use crate::types::{Offset, TopicIdPartition};

pub(crate) use brokers::{LastLife, registration_of};
pub(crate) use configs::check_resource;
pub(crate) use controllers::{METADATA_VERSION_OF_CONTROLLERS, controller_registration_of};
pub(crate) use features::{FEATURES, Feature, beginning, check_beginning};
pub(crate) use names::check_name;
use soft::Soft;
pub(crate) use tokens::{TokenCommand, is_owner_or_renewer, owner_of, token_for};
pub(crate) use topics::is_auto_created;
pub(crate) use update_features::updated_features;

/// Producer ids are handed to brokers in blocks of this size, as Kafka does.
pub(crate) const PRODUCER_ID_BLOCK: i32 = 1000;

/// The most partitions one request may create: what fits a batch of metadata records.
const PARTITIONS_PER_REQUEST_MAX: usize = 10_000;

/// State of the controller: the metadata, and what it has seen of its history.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Controller {
    image: MetadataImage,
    departures: departures::Departures,
}

/// What is asked of the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    /// This controller has become active: the first command, once in every epoch it leads.
    /// A cluster that begins now has these features and settings, or the newest if there are none.
    Activate(Vec<MetadataRecord>),
    /// A broker has started; `epoch` is the log's end offset at the time of the command. The answer has its epoch.
    RegisterBroker { request: BrokerRegistrationRequest, epoch: Offset },
    /// A broker lives.
    Heartbeat(BrokerHeartbeatRequest),
    /// Forgets a broker.
    UnregisterBroker(UnregisterBrokerRequest),
    /// Creates topics as a client asks for them; what partitions it may change is somebody's quota.
    CreateTopics(CreateTopicsRequest, Option<Charge>),
    /// Deletes topics by name or id. In versions below 6 the caller moves `topic_names` into `topics`.
    DeleteTopics(DeleteTopicsRequest, Option<Charge>),
    /// Adds partitions to topics.
    CreatePartitions(CreatePartitionsRequest, Option<Charge>),
    /// Replaces all settings of resources.
    AlterConfigs(AlterConfigsRequest),
    /// Changes some settings of resources.
    IncrementalAlterConfigs(IncrementalAlterConfigsRequest),
    /// Gives a broker the next block of producer ids.
    AllocateProducerIds(AllocateProducerIdsRequest),
    /// A leader proposes who is in sync.
    AlterPartition(AlterPartitionRequest),
    /// A broker says where its replicas lie.
    AssignReplicasToDirs(AssignReplicasToDirsRequest),
    /// Elects leaders.
    ElectLeaders(ElectLeadersRequest),
    /// Moves partitions to other brokers, or takes that back.
    AlterReassignments(AlterPartitionReassignmentsRequest),
    /// Tells which partitions are moving.
    ListReassignments(ListPartitionReassignmentsRequest),
    /// Changes the levels of features; the version of the request says what its fields mean. The quorum has said what
    /// it knows of its own.
    UpdateFeatures { request: UpdateFeaturesRequest, version: i16, kraft_version: KraftVersion },
    /// Makes access rules.
    CreateAcls(CreateAclsRequest),
    /// Takes access rules back.
    DeleteAcls(DeleteAclsRequest),
    /// Takes in passwords of users, and forgets others.
    AlterUsers(AlterUserScramCredentialsRequest),
    /// Makes, renews or ends a delegation token, for this one.
    ChangeTokens(Principal, TokenCommand),
    /// Changes quotas of clients.
    AlterQuotas(AlterClientQuotasRequest),
    /// A controller says what it can do.
    RegisterController(ControllerRegistrationRequest),
    /// A timer of the controller has come.
    Timer(ControllerTimer),
}

/// What the one who asked gets.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ControllerAnswer {
    /// The response of the request.
    Response(Response),
    /// The response of a request that creates partitions: it is held until they can be written to here.
    Created(Response),
    /// It has happened.
    Done,
    /// The quorum has to do the rest, and answers.
    RaiseKraftVersion { request: UpdateFeaturesRequest, version: i16 },
}

/// Producer ids that belong to one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ProducerIdBlock {
    /// The first id.
    pub(crate) first: i64,
    /// How many there are.
    pub(crate) length: i32,
}

/// Why a part of a request is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) code: ErrorCode,
    pub(crate) message: String,
}

impl Refusal {
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// The sentence as a message carries it.
    pub(crate) fn text(&self) -> Option<Str> {
        Some(self.message.as_str().into())
    }
}

impl From<crate::config::ConfigError> for Refusal {
    fn from(error: crate::config::ConfigError) -> Self {
        Self::new(error.code(), alloc::format!("{error}"))
    }
}

/// Records and the one answer that waits for them.
type Outcome = (Vec<MetadataRecord>, ControllerAnswer);

impl Controller {
    /// A controller that knows what `image` knows.
    pub(crate) fn new(image: MetadataImage) -> Self {
        Self { image, departures: departures::Departures::default() }
    }

    fn outcome(&self, soft: &mut Soft, cx: &mut Cx<'_>, command: Command) -> Result<Outcome, Refusal> {
        Ok(match command {
            Command::Activate(beginning) => (self.activate(soft, cx, beginning), ControllerAnswer::Done),
            Command::RegisterBroker { request, epoch } => self.register_broker(soft, cx, &request, epoch)?,
            Command::Heartbeat(request) => self.heartbeat(soft, cx, &request)?,
            Command::UnregisterBroker(request) => self.unregister_broker(cx, &request),
            Command::CreateTopics(request, charge) => {
                self.create_topics(cx, &mut soft.meter(cx, charge), &request)
            }
            Command::DeleteTopics(request, charge) => {
                self.delete_topics(&mut soft.meter(cx, charge), request)
            }
            Command::CreatePartitions(request, charge) => {
                self.create_partitions(cx, &mut soft.meter(cx, charge), &request)
            }
            Command::AlterConfigs(request) => self.alter_configs(cx, &request),
            Command::IncrementalAlterConfigs(request) => self.incremental_alter_configs(cx, &request),
            Command::AllocateProducerIds(request) => self.allocate_producer_ids(cx, &request)?,
            Command::AlterPartition(request) => self.alter_partition(cx, &request)?,
            Command::AssignReplicasToDirs(request) => self.assign_replicas_to_dirs(cx, &request)?,
            Command::ElectLeaders(request) => self.elect_leaders(cx, &request)?,
            Command::AlterReassignments(request) => self.alter_reassignments(cx, &request),
            Command::ListReassignments(request) => self.list_reassignments(&request),
            Command::UpdateFeatures { request, version, kraft_version } => {
                self.update_features(cx.config, &request, version, &kraft_version)
            }
            Command::CreateAcls(request) => self.create_acls(cx, &request)?,
            Command::DeleteAcls(request) => self.delete_acls(&request)?,
            Command::AlterUsers(request) => self.alter_users(request),
            Command::ChangeTokens(principal, command) => self.change_tokens(cx, &principal, command),
            Command::AlterQuotas(request) => self.alter_quotas(&request),
            Command::RegisterController(request) => self.register_controller(&request),
            Command::Timer(timer) => (self.on_timer(soft, cx, timer), ControllerAnswer::Done),
        })
    }

    /// Checks the partition that a record has changed.
    fn check_changed(&self, record: &MetadataRecord) {
        let (topic_id, partition) = match record {
            MetadataRecord::Partition(record) => (record.topic_id, record.partition_id),
            MetadataRecord::PartitionChange(record) => (record.topic_id, record.partition_id),
            _ => return,
        };
        if let Some(state) = self.image.partition(TopicIdPartition { topic_id, partition }) {
            state.check();
        }
    }

    /// The next producer ids, for the present start of a broker.
    ///
    /// # Errors
    /// STALE_BROKER_EPOCH: the broker registers anew.
    fn allocate_producer_ids(
        &self,
        cx: &Cx<'_>,
        request: &AllocateProducerIdsRequest,
    ) -> Result<Outcome, Refusal> {
        let AllocateProducerIdsRequest { broker_id, broker_epoch } = *request;
        self.check_epoch(broker_id, broker_epoch)?;
        let mut first = self.image.next_producer_id;
        if first > 0 && cx.config.has_flaw(Flaw::ProducerIdsOverlap) {
            first -= i64::from(PRODUCER_ID_BLOCK) - 1;
        }
        let next = first.checked_add(PRODUCER_ID_BLOCK.into());
        let next_producer_id = next.ok_or_else(|| {
            Refusal::new(ErrorCode::UNKNOWN_SERVER_ERROR, "There are no producer ids left.")
        })?;
        let record = ProducerIdsRecord { broker_id, broker_epoch, next_producer_id };
        let response = AllocateProducerIdsResponse {
            producer_id_start: first,
            producer_id_len: PRODUCER_ID_BLOCK,
            ..AllocateProducerIdsResponse::default()
        };
        Ok((vec![record.into()], ControllerAnswer::Response(response.into())))
    }
}

impl ReplicatedState for Controller {
    type Soft = Soft;
    type Command = Command;
    type Record = MetadataRecord;
    type Answer = ControllerAnswer;

    fn decide(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Option<Ticket>,
        command: Command,
    ) -> Result<Decision<MetadataRecord, ControllerAnswer>, ErrorCode> {
        // The records of the first activation come from a file.
        let is_own = !matches!(command, Command::Activate(_));
        let (records, answer) = self.outcome(soft, cx, command).map_err(|refusal| refusal.code)?;
        if is_own {
            invariants::check_records(&self.image, &records);
        }
        if !records.is_empty() {
            soft.last_write = cx.now.monotonic;
        }
        Ok(Decision { records, answers: ticket.map(|ticket| (ticket, answer)).into_iter().collect() })
    }

    fn apply(&mut self, offset: Offset, record: &MetadataRecord) {
        self.departures.observe(&self.image, offset, record);
        self.image.apply(offset, record);
        self.check_changed(record);
    }

    /// # Panics
    /// If a record cannot be encoded: every decision must fit the newest version of its records.
    fn encode(record: &MetadataRecord) -> (Option<Bytes>, Option<Bytes>) {
        let value = record.encode_framed().unwrap_or_else(|error| panic!("{record:?}: {error}"));
        (None, Some(value))
    }

    fn decode(_: Option<&Bytes>, value: Option<&Bytes>) -> Option<MetadataRecord> {
        MetadataRecord::decode_framed(value?).ok()
    }
}

#[cfg(test)]
mod tests;
