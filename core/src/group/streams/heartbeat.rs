//! StreamsGroupHeartbeat: a member joins, goes on, or leaves.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::messages::create_topics_request::CreatableTopic;
use klamm_wire::messages::streams_group_heartbeat_request::TaskIds;
use klamm_wire::messages::streams_group_heartbeat_response::{
    self, Endpoint, EndpointToPartitions, Status, TopicPartition,
};
use klamm_wire::messages::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};
use klamm_wire::{ErrorCode, Str};

use super::reconcile::Goal;
use super::records::Change;
use super::topology::{self, ASSIGNMENT_DELAYED, Configured, SHUTDOWN_APPLICATION, STALE_TOPOLOGY};
use super::turn::StreamsTurn;
use super::{Current, Facts, Member, Role, SoftStreams, StreamsGroup, Task, Tasks, Topology, grouped};
use crate::connection::Ticket;
use crate::coordinator::Decision;
use crate::cx::Cx;
use crate::flaw::Flaw;
use crate::group::GroupAnswer;
use crate::group::draft::Refusal;
use crate::group::records::Record;
use crate::group::shard::{GroupShard, Soft};
use crate::image::MetadataImage;
use crate::sorted::SortedSet;

/// In a heartbeat: the member joins, or joins again with nothing.
const JOINS: i32 = 0;
/// In a heartbeat: the member leaves.
const LEAVES: i32 = -1;

/// A StreamsGroupHeartbeat with what is known about its sender.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Heartbeat {
    pub(crate) client_id: Str,
    pub(crate) client_host: Str,
    pub(crate) request: StreamsGroupHeartbeatRequest,
}

/// What a heartbeat is answered, and the topics that are to be created for the group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Heard {
    pub(crate) response: StreamsGroupHeartbeatResponse,
    pub(crate) missing: Vec<CreatableTopic>,
}

/// A heartbeat that was refused.
pub(crate) fn heartbeat_refusal(error: ErrorCode, message: Option<Str>) -> StreamsGroupHeartbeatResponse {
    StreamsGroupHeartbeatResponse {
        error_code: error,
        error_message: message,
        ..StreamsGroupHeartbeatResponse::default()
    }
}

/// The tasks in a list of a request.
fn tasks(ids: &[TaskIds]) -> SortedSet<Task> {
    let task = |ids: &TaskIds| {
        let id = ids.subtopology_id.clone();
        ids.partitions.clone().into_iter().map(move |partition| (id.clone(), partition))
    };
    ids.iter().flat_map(task).collect()
}

impl Heartbeat {
    /// Whether the request makes sense, and asks for nothing that this version of the protocol does not have yet.
    ///
    /// # Errors
    /// `INVALID_REQUEST`, `STREAMS_INVALID_TOPOLOGY`.
    ///
    /// Kafka: `throwIfStreamsGroupHeartbeatRequestIsInvalid`, `...IsUsingUnsupportedFeatures`.
    fn validate(&self) -> Result<(), Refusal> {
        let request = &self.request;
        let invalid = |message: &str| Err(Refusal::new(ErrorCode::INVALID_REQUEST, message));
        let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
        let joins = request.member_epoch == JOINS;
        if request.instance_id.is_some() {
            return invalid("Static membership is not yet supported.");
        }
        if request.task_offsets.is_some() || request.task_end_offsets.is_some() {
            return invalid("TaskOffsets are not supported yet.");
        }
        if request.warmup_tasks.as_ref().is_some_and(|tasks| !tasks.is_empty()) {
            return invalid("WarmupTasks are not supported yet.");
        }
        if request.member_id.trim().is_empty() || request.group_id.trim().is_empty() {
            return invalid("MemberId and GroupId can't be empty.");
        }
        if request.rack_id.as_ref().is_some_and(|rack| rack.trim().is_empty()) {
            return invalid("RackId can't be empty.");
        }
        if request.member_epoch < LEAVES {
            return invalid("MemberEpoch must be -1, 0, or the member's current epoch.");
        }
        if joins && request.rebalance_timeout_ms == -1 {
            return invalid("RebalanceTimeoutMs must be provided in first request.");
        }
        if joins && !lists.iter().all(|list| list.as_ref().is_some_and(Vec::is_empty)) {
            return invalid("Tasks must be empty when (re-)joining.");
        }
        if lists.iter().any(|list| list.is_some()) && lists.iter().any(|list| list.is_none()) {
            return invalid("If one task-type is non-null, all must be non-null.");
        }
        if joins != request.topology.is_some() {
            return invalid("Topology must be provided when (re-)joining, and only then.");
        }
        let mut subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
        if subtopologies.clone().any(|it| !it.source_topic_regex.is_empty()) {
            return invalid("Regular expressions for source topics are not supported yet.");
        }
        if subtopologies.any(|it| it.state_changelog_topics.iter().any(|topic| topic.partitions != 0)) {
            let message = "Changelog topics must have an undefined partition count.";
            return Err(Refusal::new(ErrorCode::STREAMS_INVALID_TOPOLOGY, message));
        }
        Ok(())
    }

    /// What the member says it has; `None` if it does not say.
    fn owned(&self) -> Option<Tasks> {
        let StreamsGroupHeartbeatRequest { active_tasks, standby_tasks, warmup_tasks, .. } = &self.request;
        Some(Tasks([
            tasks(active_tasks.as_ref()?),
            tasks(standby_tasks.as_ref()?),
            tasks(warmup_tasks.as_ref()?),
        ]))
    }

    /// What is known of the member after this request: what is not said stays.
    fn facts(&self, before: &Facts) -> Facts {
        let request = &self.request;
        let tags = request.client_tags.as_ref();
        let endpoint = request.user_endpoint.as_ref().map(|endpoint| (endpoint.host.clone(), endpoint.port));
        Facts {
            rack_id: request.rack_id.clone().or_else(|| before.rack_id.clone()),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout_ms: match request.rebalance_timeout_ms {
                -1 => before.rebalance_timeout_ms,
                said => said,
            },
            topology_epoch: request
                .topology
                .as_ref()
                .map_or(before.topology_epoch, |topology| topology.epoch),
            process_id: request.process_id.clone().unwrap_or_else(|| before.process_id.clone()),
            user_endpoint: endpoint.or_else(|| before.user_endpoint.clone()),
            client_tags: match tags {
                Some(tags) => tags.iter().map(|tag| (tag.key.clone(), tag.value.clone())).collect(),
                None => before.client_tags.clone(),
            },
        }
    }
}

impl GroupShard {
    /// Decides a heartbeat.
    ///
    /// Kafka: `GroupMetadataManager.streamsGroupHeartbeat`.
    pub(crate) fn streams_heartbeat(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Ticket,
        heartbeat: &Heartbeat,
    ) -> Decision<Record, GroupAnswer> {
        let (records, heard) = self.decide_streams_heartbeat(soft, cx, heartbeat).unwrap_or_else(|refusal| {
            let response = heartbeat_refusal(refusal.error, Some(refusal.message));
            (Vec::new(), Heard { response, missing: Vec::new() })
        });
        Decision { records, answers: alloc::vec![(ticket, GroupAnswer::StreamsHeard(heard))] }
    }

    fn decide_streams_heartbeat(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        heartbeat: &Heartbeat,
    ) -> Result<(Vec<Record>, Heard), Refusal> {
        heartbeat.validate()?;
        let id = &heartbeat.request.group_id;
        let known = self.streams.get(id);
        let mut before = Vec::new();
        if known.is_none() {
            let is_other = self.is_of_other_protocol(id)
                || self.view(&soft.groups, id).is_some_and(|group| !group.members.is_empty());
            if heartbeat.request.member_epoch != JOINS || is_other {
                let message = format!("Streams group {id} not found.");
                return Err(Refusal::new(ErrorCode::GROUP_ID_NOT_FOUND, message));
            }
            if self.groups.contains_key(id) {
                before.push(Record::Group { group: id.clone(), value: None });
            }
        }
        let mut own = soft.streams.get(id).cloned().unwrap_or_default();
        let mut turn = StreamsTurn::new(self.shard, id, known, cx, before);
        let heard = if heartbeat.request.member_epoch == LEAVES {
            turn.leave(&heartbeat.request, &mut own)?
        } else {
            turn.heartbeat(heartbeat, &mut own)?
        };
        let is_empty = turn.group.members.is_empty();
        let records = turn.finish()?;
        if known.is_none() {
            self.forget_classic(&mut soft.groups, cx, id);
        }
        if is_empty {
            soft.streams.remove(id);
        } else {
            soft.streams.insert(id.clone(), own);
        }
        Ok((records, heard))
    }
}

impl StreamsTurn<'_, '_> {
    fn heartbeat(&mut self, heartbeat: &Heartbeat, own: &mut SoftStreams) -> Result<Heard, Refusal> {
        let request = &heartbeat.request;
        let id = &request.member_id;
        let joins = request.member_epoch == JOINS;
        self.refuse_if_full(id)?;
        let known = self.group.members.get(id).cloned();
        if known.is_none() && !joins {
            return Err(self.unknown_member(id));
        }
        let owned = heartbeat.owned();
        let before = known.clone().unwrap_or_default();
        fence(&before.current, request.member_epoch, owned.as_ref())?;
        let was_empty = self.group.members.is_empty();
        let facts = heartbeat.facts(&before.facts);
        let has_changed = known.is_none() || facts != before.facts;
        if has_changed {
            self.change(Change::Facts(id.clone(), Some(facts)));
        }
        let said = request.topology.as_ref().map(topology::recorded);
        let is_new_topology = self.take_over_topology(said)?;
        let configured = self.configured()?;
        self.refuse_unknown_tasks(owned.as_ref(), &configured)?;
        self.maybe_begin_epoch(has_changed || is_new_topology, &configured);
        if was_empty {
            self.delay_first_rebalance();
        }
        let mut status = Vec::new();
        let mut tell = |status_code, detail: Str| {
            status.push(Status { status_code, status_detail: detail });
        };
        let topology_epoch = self.group.topology.as_ref().map_or(0, |topology| topology.epoch);
        let own_epoch = self.group.members[id].facts.topology_epoch;
        if own_epoch < topology_epoch {
            let detail = format!(
                "The member's topology epoch {own_epoch} is behind the group's topology epoch {topology_epoch}."
            );
            tell(STALE_TOPOLOGY, detail.into());
        }
        if let Err(why) = self.maybe_assign(&configured) {
            tell(ASSIGNMENT_DELAYED, why.into());
        }
        let current = self.reconcile(id, owned.as_ref());
        self.arm_session(id);
        if request.shutdown_application {
            own.shutdown = Some(id.clone());
        }
        if let Some((code, detail)) = &configured.problem {
            tell(*code, detail.clone());
        }
        if let Some(who) = &own.shutdown {
            tell(SHUTDOWN_APPLICATION, shutdown_detail(who));
        }
        let has_moved = current.assigned != before.current.assigned;
        // Who did not get the last answer says so by its epoch, or by the tasks that it names: it is told again. Kafka leaves it at
        // that, and a task whose member has missed the answer is nobody's work.
        let is_lost = request.member_epoch != before.current.epoch
            || owned.as_ref().is_some_and(|owned| *owned != current.assigned);
        let is_told = joins || has_moved || is_lost;
        if has_moved && self.group.members[id].facts.user_endpoint.is_some() {
            own.endpoint_epoch += 1;
        }
        let endpoints = (own.endpoint_epoch != request.endpoint_information_epoch)
            .then(|| endpoints(&self.group, self.cx.image));
        let ids = |role| is_told.then(|| task_ids(&current.assigned, role));
        let response = StreamsGroupHeartbeatResponse {
            member_id: id.clone(),
            member_epoch: current.epoch,
            heartbeat_interval_ms: self.config().streams_heartbeat_interval_ms,
            active_tasks: ids(Role::Active),
            standby_tasks: ids(Role::Standby),
            warmup_tasks: ids(Role::Warmup),
            endpoint_information_epoch: own.endpoint_epoch,
            partitions_by_user_endpoint: endpoints,
            status: Some(status),
            ..StreamsGroupHeartbeatResponse::default()
        };
        Ok(Heard { response, missing: configured.missing })
    }

    /// # Errors
    /// `GROUP_MAX_SIZE_REACHED`.
    fn refuse_if_full(&self, id: &Str) -> Result<(), Refusal> {
        let max = usize::try_from(self.cx.config.group_streams_max_size).unwrap_or(usize::MAX);
        if self.group.members.len() < max || self.group.members.contains_key(id) {
            return Ok(());
        }
        let message = format!("The streams group has reached its maximum capacity of {max} members.");
        Err(Refusal::new(ErrorCode::GROUP_MAX_SIZE_REACHED, message))
    }

    pub(super) fn unknown_member(&self, id: &str) -> Refusal {
        let message = format!("Member {id} is not a member of group {}.", self.id);
        Refusal::new(ErrorCode::UNKNOWN_MEMBER_ID, message)
    }

    /// The first member brings the topology; whether this one has.
    ///
    /// # Errors
    /// `INVALID_REQUEST`: it is another one than the group has.
    fn take_over_topology(&mut self, said: Option<Topology>) -> Result<bool, Refusal> {
        match (&self.group.topology, said) {
            (None, Some(said)) => {
                self.change(Change::Topology(Some(said)));
                Ok(true)
            }
            // A member that is behind is told so.
            (Some(known), Some(said)) if said.epoch >= known.epoch && said != *known => {
                Err(Refusal::new(ErrorCode::INVALID_REQUEST, "Topology updates are not supported yet."))
            }
            _ => Ok(false),
        }
    }

    /// The topology with the topics there are.
    ///
    /// # Errors
    /// `STREAMS_INVALID_TOPOLOGY`.
    pub(super) fn configured(&self) -> Result<Configured, Refusal> {
        let topology = self.group.topology.as_ref();
        topology.map_or_else(
            || Ok(Configured::default()),
            |topology| topology::configure(topology, self.cx.image),
        )
    }

    /// # Errors
    /// `INVALID_REQUEST`: the member claims what the topology does not have.
    fn refuse_unknown_tasks(&self, owned: Option<&Tasks>, configured: &Configured) -> Result<(), Refusal> {
        if configured.problem.is_some() {
            return Ok(());
        }
        for (subtopology, partition) in owned.into_iter().flat_map(|owned| owned.0.iter().flatten()) {
            let work = configured.subtopologies.get(subtopology);
            if !work.is_some_and(|work| (0..work.tasks).contains(partition)) {
                let message = format!("Task {partition} of subtopology {subtopology} does not exist.");
                return Err(Refusal::new(ErrorCode::INVALID_REQUEST, message));
            }
        }
        Ok(())
    }

    /// Moves the member as far as it can get, and says where it is.
    fn reconcile(&mut self, id: &Str, owned: Option<&Tasks>) -> Current {
        let group = &*self.group;
        let current = &group.members[id].current;
        if current.is_reconciled_to(group.assignment_epoch) {
            return current.clone();
        }
        let nothing = Tasks::default();
        let target = group.targets.get(id).unwrap_or(&nothing);
        let takes_at_once = self.cx.config.has_flaw(Flaw::TaskBeforeRevoked);
        let next = Goal::new(group, id, target, owned, takes_at_once).reconcile(current);
        if next != *current {
            self.move_to(id, next.clone());
        }
        next
    }
}

fn shutdown_detail(who: &str) -> Str {
    format!(
        "Streams group member {who} encountered a fatal error and requested a shutdown for the entire application."
    )
    .into()
}

/// Whether the member's epoch is the one it is in, or the one before if only its last answer was lost.
///
/// # Errors
/// `FENCED_MEMBER_EPOCH`: it lets go of everything and joins with epoch 0.
fn fence(current: &Current, said: i32, owned: Option<&Tasks>) -> Result<(), Refusal> {
    let is_lost = || {
        said == current.previous_epoch
            && said < current.epoch
            && owned.is_some_and(|owned| owned.is_subset(&current.assigned))
    };
    if said == JOINS || said == current.epoch || is_lost() {
        return Ok(());
    }
    let than = if said > current.epoch { "greater" } else { "smaller" };
    let message = format!(
        "The streams group member has a {than} member epoch ({said}) than the one known by the group coordinator ({}). \
         The member must abandon all its partitions and rejoin.",
        current.epoch
    );
    Err(Refusal::new(ErrorCode::FENCED_MEMBER_EPOCH, message))
}

fn task_ids(tasks: &Tasks, role: Role) -> Vec<streams_group_heartbeat_response::TaskIds> {
    let grouped = grouped(tasks.of(role)).into_iter();
    grouped
        .map(|(subtopology_id, partitions)| streams_group_heartbeat_response::TaskIds {
            subtopology_id,
            partitions,
        })
        .collect()
}

/// Where the state of which partitions is found, of members that may be asked for it.
fn endpoints(group: &StreamsGroup, image: &MetadataImage) -> Vec<EndpointToPartitions> {
    let partitions = |member: &Member, role| {
        let mut topics: Vec<TopicPartition> = Vec::new();
        for (subtopology, tasks) in grouped(member.current.assigned.of(role)) {
            let subtopologies = group.topology.iter().flat_map(|topology| &topology.subtopologies);
            for subtopology in subtopologies.filter(|it| it.subtopology_id == subtopology) {
                let made = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
                for name in subtopology.source_topics.iter().chain(made) {
                    let width = image.topic(name).map_or(0, |topic| topic.partitions.len());
                    let is_there = |task: &&i32| usize::try_from(**task).is_ok_and(|task| task < width);
                    let partitions = tasks.iter().filter(is_there).copied().collect();
                    topics.push(TopicPartition { topic: name.clone(), partitions });
                }
            }
        }
        topics
    };
    let members = group.members.values().filter_map(|member| {
        let (host, port) = member.facts.user_endpoint.clone()?;
        Some(EndpointToPartitions {
            user_endpoint: Endpoint { host, port },
            active_partitions: partitions(member, Role::Active),
            standby_partitions: partitions(member, Role::Standby),
        })
    });
    members.collect()
}
