//! Membership in a streams group (KIP-1071): the member sends its topology, and the coordinator assigns tasks.
//!
//! The member neither fetches nor commits. Its owner assigns the tasks' partitions to a consumer, and commits with the
//! metadata from [`StreamsOutcome::Epoch`].
//!
//! Kafka: `StreamsMembershipManager`, `StreamsGroupHeartbeatRequestManager`.

mod types;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use klamm_wire::messages::streams_group_heartbeat_request::{TaskIds, TaskOffset};
use klamm_wire::messages::streams_group_heartbeat_response as response;
use klamm_wire::messages::{Response, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};
use klamm_wire::{ApiKey, Str};

use super::heartbeats::{Beat, Heartbeats, JOIN, Reply, Verdict};
use super::{GroupError, GroupMetadata, GroupRequest, RevocationId, wire_ms};
use crate::cluster::{Cluster, Note};
use crate::flaw::ClientFlaw;
use crate::metrics::MemberMetrics;
use crate::{ClientEffect, ClientInput, ClientMachine};
use klamm_common::rng::Rng;
use klamm_common::sorted::SortedMap;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{Offset, TopicPartition};

pub use klamm_wire::messages::streams_group_heartbeat_request::{
    CopartitionGroup, Endpoint, KeyValue, Subtopology, TopicInfo, Topology,
};
pub use types::{
    EndpointPartitions, StatusCode, StreamsCommand, StreamsConfig, StreamsOutcome, TaskId, Tasks,
};

const API: ApiKey = ApiKey::StreamsGroupHeartbeat;
/// A coordinator that loads a group counts its endpoint epoch from zero again, so an equal epoch does not prove equal endpoints.
/// A member with an endpoint asks for all of them after this many heartbeats.
const ENDPOINT_REFRESH_BEATS: u32 = 6;

type Effects = Vec<ClientEffect<StreamsOutcome>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    New,
    Running,
    Closing,
    Closed,
}

/// A member of a streams group. It joins as soon as it is driven.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsMember {
    config: StreamsConfig,
    cluster: Cluster<GroupRequest>,
    heartbeats: Heartbeats,
    phase: Phase,
    /// Includes the tasks that are being revoked.
    owned: Tasks,
    /// The coordinator's last assignment, until it is reconciled.
    target: Option<Tasks>,
    must_acknowledge: bool,
    last_revocation: RevocationId,
    /// The tasks and the deadline of the last revocation, while it is not confirmed.
    revoking: Option<(Tasks, Timestamp)>,
    statuses: Vec<(StatusCode, Str)>,
    endpoints: Vec<EndpointPartitions>,
    endpoint_epoch: i32,
    beats_since_refresh: u32,
    task_offsets: BTreeMap<TaskId, (Offset, Offset)>,
    task_offset_interval_ms: i32,
    task_offsets_at: Timestamp,
    requests_shutdown: bool,
    metrics: MemberMetrics,
}

impl StreamsMember {
    /// A member that has not joined yet. `rng` decides about its member id and about jitter.
    pub fn new(config: StreamsConfig, mut rng: Rng) -> Self {
        let member_id = rng.uuid().to_base64().into();
        Self {
            heartbeats: Heartbeats::new(config.group_id.clone(), member_id, config.instance_id.clone()),
            cluster: Cluster::new(config.cluster.clone(), rng),
            config,
            phase: Phase::New,
            owned: Tasks::default(),
            target: None,
            must_acknowledge: false,
            last_revocation: RevocationId::default(),
            revoking: None,
            statuses: Vec::new(),
            endpoints: Vec::new(),
            endpoint_epoch: -1,
            beats_since_refresh: 0,
            task_offsets: BTreeMap::new(),
            task_offset_interval_ms: 0,
            task_offsets_at: Timestamp::default(),
            requests_shutdown: false,
            metrics: MemberMetrics::default(),
        }
    }

    /// The tasks that the member owns, including those that are being revoked.
    pub fn tasks(&self) -> &Tasks {
        &self.owned
    }

    /// Member id and epoch; `None` while the member is not in the group.
    pub fn group_metadata(&self) -> Option<GroupMetadata> {
        self.heartbeats.group_metadata()
    }

    /// The last statuses of the group.
    pub fn statuses(&self) -> &[(StatusCode, Str)] {
        &self.statuses
    }

    /// The last endpoints of the group.
    pub fn endpoints(&self) -> &[EndpointPartitions] {
        &self.endpoints
    }

    /// A snapshot of the metrics.
    pub fn metrics(&self) -> MemberMetrics {
        MemberMetrics { network: self.cluster.metrics(), ..self.metrics }
    }

    fn on_command(&mut self, now: Now, command: StreamsCommand, fx: &mut Effects) {
        match command {
            StreamsCommand::ConfirmRevocation(id) if id == self.last_revocation => self.release(true, fx),
            StreamsCommand::ConfirmRevocation(_) => {}
            StreamsCommand::TaskOffsets(offsets) => self.task_offsets = offsets,
            StreamsCommand::ShutdownApplication => {
                self.requests_shutdown = true;
                self.heartbeats.hurry();
            }
            StreamsCommand::Close => {
                self.phase = Phase::Closing;
                if let Some(beat) = self.heartbeats.leave(now, &mut self.cluster, API, fx) {
                    self.send(now, beat, fx);
                }
            }
        }
    }

    fn on_response(&mut self, now: Now, request: GroupRequest, body: Option<Response>, fx: &mut Effects) {
        let response = body.map(|body| match body {
            Response::StreamsGroupHeartbeat(response) => response,
            body => unreachable!("a heartbeat was answered with {:?}", body.api_key()),
        });
        let reply = response.as_ref().map(|response| Reply {
            code: response.error_code,
            message: response.error_message.clone(),
            member_id: Some(response.member_id.clone()),
            epoch: response.member_epoch,
            interval_ms: response.heartbeat_interval_ms,
        });
        let epoch = self.heartbeats.member.generation;
        match self.heartbeats.on_response(now, &mut self.cluster, request, reply) {
            Verdict::Nothing => {}
            Verdict::Accepted => {
                if self.heartbeats.member.generation != epoch {
                    fx.push(ClientEffect::Outcome(StreamsOutcome::Epoch(self.heartbeats.member.clone())));
                }
                self.on_accepted(*response.expect("a response was accepted"), fx);
            }
            Verdict::Fenced => self.lose_all(fx),
            Verdict::Failed(error) => self.fail(error, fx),
        }
    }

    fn on_accepted(&mut self, response: StreamsGroupHeartbeatResponse, fx: &mut Effects) {
        self.task_offset_interval_ms = response.task_offset_interval_ms;
        self.beats_since_refresh = (self.beats_since_refresh + 1) % ENDPOINT_REFRESH_BEATS;
        let is_due = self.beats_since_refresh == 0 && self.config.endpoint.is_some();
        self.endpoint_epoch = if is_due { -1 } else { response.endpoint_information_epoch };
        if let Some(statuses) = response.status {
            let statuses =
                statuses.into_iter().map(|it| (StatusCode::from_wire(it.status_code), it.status_detail));
            let statuses: Vec<_> = statuses.collect();
            if statuses != self.statuses {
                self.statuses.clone_from(&statuses);
                fx.push(ClientEffect::Outcome(StreamsOutcome::Statuses(statuses)));
            }
        }
        if let Some(endpoints) = response.partitions_by_user_endpoint {
            let endpoints: Vec<_> = endpoints.iter().map(endpoint_from_wire).collect();
            if endpoints != self.endpoints {
                self.endpoints.clone_from(&endpoints);
                fx.push(ClientEffect::Outcome(StreamsOutcome::Endpoints(endpoints)));
            }
        }
        if let (Some(active), Some(standby), Some(warmup)) =
            (response.active_tasks, response.standby_tasks, response.warmup_tasks)
        {
            let [active, standby, warmup] = [active, standby, warmup].map(|tasks| tasks_from_wire(&tasks));
            self.target = Some(Tasks { active, standby, warmup });
        }
    }

    fn fail(&mut self, error: GroupError, fx: &mut Effects) {
        if error != GroupError::TopicsDenied {
            self.lose_all(fx);
        }
        fx.push(ClientEffect::Outcome(StreamsOutcome::Error(error)));
    }

    fn lose_all(&mut self, fx: &mut Effects) {
        (self.target, self.revoking, self.endpoint_epoch) = (None, None, -1);
        let lost = core::mem::take(&mut self.owned);
        if !lost.is_empty() {
            self.metrics.assignments_lost += 1;
            fx.push(ClientEffect::Outcome(StreamsOutcome::Lost(lost)));
        }
    }

    /// Ends the revocation, if there is one.
    fn release(&mut self, is_confirmed: bool, fx: &mut Effects) {
        let Some((tasks, _)) = self.revoking.take() else { return };
        self.owned = self.owned.without(&tasks);
        self.must_acknowledge = true;
        self.heartbeats.hurry();
        self.metrics.assignments_lost += u64::from(!is_confirmed);
        let outcome = if is_confirmed { StreamsOutcome::Revoked(tasks) } else { StreamsOutcome::Lost(tasks) };
        fx.push(ClientEffect::Outcome(outcome));
    }

    /// Moves toward the target: releases tasks first, then takes the new ones.
    fn reconcile(&mut self, now: Now, fx: &mut Effects) {
        if self.revoking.as_ref().is_some_and(|(_, deadline)| *deadline <= now.monotonic) {
            self.release(false, fx);
        }
        if self.revoking.is_some() || !self.heartbeats.is_settled() {
            return;
        }
        let Some(target) = &self.target else { return };
        let revoked = self.owned.without(target);
        if !revoked.is_empty() {
            let timeout_ms = self.config.revocation_timeout_ms;
            self.last_revocation.0 += 1;
            self.revoking = Some((revoked.clone(), now.monotonic.after_ms(timeout_ms.unwrap_or(0).into())));
            if timeout_ms.is_some() {
                fx.push(ClientEffect::Outcome(StreamsOutcome::Revoking(self.last_revocation, revoked)));
                if !ClientFlaw::RevocationNotAwaited.is_on(self.config.flaw) {
                    return;
                }
            }
            self.release(true, fx);
        }
        let target = self.target.take().expect("it was there above");
        let gained = target.without(&self.owned);
        self.owned = target;
        self.must_acknowledge = true;
        self.heartbeats.hurry();
        if !gained.is_empty() {
            self.metrics.rebalances += 1;
            fx.push(ClientEffect::Outcome(StreamsOutcome::Assigned(gained)));
        }
    }

    fn send(&mut self, now: Now, beat: Beat, fx: &mut Effects) {
        let GroupMetadata { group_id, member_id, instance_id, .. } = self.heartbeats.member.clone();
        let mut request = StreamsGroupHeartbeatRequest {
            group_id,
            member_id,
            member_epoch: beat.epoch,
            // A new coordinator counts from zero again, and could reach the epoch that this member remembers.
            endpoint_information_epoch: if beat.is_full { -1 } else { self.endpoint_epoch },
            instance_id,
            shutdown_application: self.requests_shutdown,
            ..Default::default()
        };
        if beat.epoch == JOIN {
            let config = self.config.clone();
            request.topology = Some(config.topology);
            request.rebalance_timeout_ms = wire_ms(config.rebalance_timeout_ms);
            request.process_id = Some(config.process_id);
            (request.user_endpoint, request.rack_id) = (config.endpoint, config.rack);
            let tags = config.client_tags.into_iter().map(|(key, value)| KeyValue { key, value });
            request.client_tags = Some(tags.collect());
        }
        if beat.epoch >= JOIN && (core::mem::take(&mut self.must_acknowledge) || beat.is_full) {
            request.active_tasks = Some(tasks_to_wire(&self.owned.active));
            request.standby_tasks = Some(tasks_to_wire(&self.owned.standby));
            request.warmup_tasks = Some(tasks_to_wire(&self.owned.warmup));
        }
        let has_offsets = self.task_offset_interval_ms > 0 && !self.task_offsets.is_empty();
        if beat.epoch > JOIN && has_offsets && self.task_offsets_at <= now.monotonic {
            self.task_offsets_at = now.monotonic.after_ms(self.task_offset_interval_ms.into());
            let entry = |task: &TaskId, offset| TaskOffset {
                subtopology_id: task.subtopology.clone(),
                partition: task.partition,
                offset,
            };
            let all = self.task_offsets.iter();
            request.task_offsets =
                Some(all.clone().map(|(task, (offset, _))| entry(task, *offset)).collect());
            request.task_end_offsets = Some(all.map(|(task, (_, end))| entry(task, *end)).collect());
        }
        beat.send(now, &mut self.cluster, request.into(), fx);
    }
}

fn tasks_to_wire(tasks: &BTreeSet<TaskId>) -> Vec<TaskIds> {
    let mut grouped: SortedMap<Str, Vec<i32>> = SortedMap::new();
    for task in tasks {
        grouped.entry(task.subtopology.clone()).or_default().push(task.partition);
    }
    grouped.into_iter().map(|(subtopology_id, partitions)| TaskIds { subtopology_id, partitions }).collect()
}

fn tasks_from_wire(tasks: &[response::TaskIds]) -> BTreeSet<TaskId> {
    let all = tasks.iter().flat_map(|ids| {
        ids.partitions
            .iter()
            .map(|partition| TaskId { subtopology: ids.subtopology_id.clone(), partition: *partition })
    });
    all.collect()
}

fn endpoint_from_wire(entry: &response::EndpointToPartitions) -> EndpointPartitions {
    let partitions = |topics: &[response::TopicPartition]| {
        let all = topics.iter().flat_map(|it| {
            it.partitions
                .iter()
                .map(|partition| TopicPartition { topic: it.topic.clone(), partition: *partition })
        });
        all.collect()
    };
    EndpointPartitions {
        endpoint: Endpoint { host: entry.user_endpoint.host.clone(), port: entry.user_endpoint.port },
        active: partitions(&entry.active_partitions),
        standby: partitions(&entry.standby_partitions),
    }
}

impl ClientMachine for StreamsMember {
    type Command = StreamsCommand;
    type Outcome = StreamsOutcome;

    fn handle(&mut self, now: Now, input: ClientInput<StreamsCommand>, fx: &mut Effects) {
        match self.phase {
            Phase::Closed => return,
            Phase::New => self.phase = Phase::Running,
            Phase::Running | Phase::Closing => {}
        }
        let (mut notes, command) = self.cluster.on_input(now, input, fx);
        if let Some(command) = command {
            self.on_command(now, command, fx);
        }
        notes.append(&mut self.cluster.settle(now, fx));
        for note in notes {
            match note {
                Note::MetadataUpdated => {}
                Note::Lost { tag } => self.on_response(now, tag, None, fx),
                Note::Answered { tag, body, .. } => self.on_response(now, tag, Some(body), fx),
            }
        }
        if self.phase == Phase::Running {
            self.reconcile(now, fx);
            match self.heartbeats.next_beat(now, &mut self.cluster, (API, true), fx) {
                Ok(Some(beat)) => self.send(now, beat, fx),
                Ok(None) => {}
                Err(error) => self.fail(error, fx),
            }
        } else if !self.heartbeats.is_leaving() {
            self.phase = Phase::Closed;
            self.cluster.close(fx);
            fx.push(ClientEffect::Outcome(StreamsOutcome::Closed));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        match self.phase {
            Phase::New => Some(Timestamp::default()),
            Phase::Running => {
                let revocation = self.revoking.as_ref().map(|(_, deadline)| *deadline);
                let heartbeat = self.heartbeats.next_deadline(&self.cluster, true);
                [self.cluster.next_deadline(), heartbeat, revocation].into_iter().flatten().min()
            }
            Phase::Closing => self.cluster.next_deadline(),
            Phase::Closed => None,
        }
    }
}
