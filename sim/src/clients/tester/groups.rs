//! The tester's groups: members of every protocol that join, commit offsets and fall silent.

use klamm_core::types::TopicPartition;
use klamm_wire::messages::join_group_request::JoinGroupRequestProtocol;
use klamm_wire::messages::streams_group_heartbeat_request::{Subtopology, Topology};
use klamm_wire::messages::{
    ConsumerGroupHeartbeatRequest, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, Request, Response,
    ShareFetchRequest, ShareGroupHeartbeatRequest, StreamsGroupHeartbeatRequest, SyncGroupRequest,
};
use klamm_wire::{ErrorCode, Str};

use super::{Activity, Step, Tester};
use crate::clients::offsets;

/// Short, because the tester never waits for a member that it has abandoned.
const REBALANCE_TIMEOUT_MS: i32 = 300;

/// The tester's current members.
#[derive(Clone, Debug, Default)]
pub(super) struct Members {
    /// By activity: member id, and generation or member epoch.
    current: [Option<(Str, i32)>; Activity::ALL.len()],
    /// Whether the classic member has its assignment.
    is_synced: bool,
    /// Member ids made so far.
    count: u32,
}

impl Members {
    /// Takes in the response to a step, and returns its error.
    pub(super) fn answered(&mut self, activity: Activity, response: &Response) -> ErrorCode {
        let (error, joined) = match response {
            Response::JoinGroup(it) => (it.error_code, Some((it.member_id.clone(), it.generation_id))),
            Response::SyncGroup(it) => (it.error_code, None),
            Response::Heartbeat(it) => (it.error_code, None),
            Response::ConsumerGroupHeartbeat(it) => {
                (it.error_code, it.member_id.clone().map(|id| (id, it.member_epoch)))
            }
            Response::ShareGroupHeartbeat(it) => (it.error_code, None),
            Response::StreamsGroupHeartbeat(it) => {
                (it.error_code, Some((it.member_id.clone(), it.member_epoch)))
            }
            Response::OffsetCommit(it) => return offsets::outcome(it),
            _ => return ErrorCode::NONE,
        };
        if activity == Activity::ClassicGroup {
            self.is_synced = !matches!(response, Response::JoinGroup(_));
        }
        let current = &mut self.current[activity as usize];
        *current = joined.or(current.take()).filter(|_| error.is_none());
        error
    }

    fn new_id(&mut self) -> Str {
        self.count += 1;
        format!("tester-{}", self.count).into()
    }
}

impl Tester {
    /// A short text, or one around `offset.metadata.max.bytes`.
    pub(super) fn offset_metadata(&mut self) -> Str {
        let limit = i64::from(self.config.broker.offset_metadata_max_bytes);
        let length = if limit < 100 && self.random.chance(500_000) { self.around(limit) } else { 1 };
        "m".repeat(usize::try_from(length).unwrap_or(0)).into()
    }

    pub(super) fn group_step(&mut self, activity: Activity) -> Step {
        // A member falls silent, and in half of the cases its group is never used again.
        if self.random.chance(200_000) {
            self.members.current[activity as usize] = None;
            if self.random.chance(500_000) {
                self.abandon(activity);
            }
        }
        let (group_id, member) = (self.name(activity), self.members.current[activity as usize].clone());
        let may_commit = activity != Activity::ClassicGroup || self.members.is_synced;
        let (version, request) = match (activity, member) {
            (Activity::Commit, _) => self.commit(&group_id, (Str::default(), -1)),
            (_, Some(member)) if may_commit && self.random.chance(500_000) => self.commit(&group_id, member),
            (Activity::ClassicGroup, member) => self.classic_step(group_id, member),
            (Activity::ShareGroup, _)
                if self.config.broker.share_sessions_max < 10 && self.random.chance(500_000) =>
            {
                let (group_id, member_id) = (Some(group_id), Some(self.members.new_id()));
                (1, ShareFetchRequest { group_id, member_id, ..ShareFetchRequest::default() }.into())
            }
            (_, member) => {
                let member = member.unwrap_or_else(|| (self.members.new_id(), 0));
                self.heartbeat(activity, group_id, member)
            }
        };
        (activity, version, request)
    }

    fn commit(&mut self, group: &Str, (member_id, epoch): (Str, i32)) -> (i16, Request) {
        let name = TopicPartition { topic: self.config.topic.name.clone(), partition: 0 };
        let mut request = offsets::commit_request(group, &name, 0);
        request.topics[0].partitions[0].committed_metadata = Some(self.offset_metadata());
        (request.member_id, request.generation_id_or_member_epoch) = (member_id, epoch);
        // Up to version 4, a commit may have a retention time of its own.
        if epoch < 0 && self.random.chance(300_000) {
            request.retention_time_ms = self.random.scaled(100, 10_000).cast_signed();
            return (4, request.into());
        }
        (9, request.into())
    }

    fn classic_step(&mut self, group_id: Str, member: Option<(Str, i32)>) -> (i16, Request) {
        let Some((member_id, generation_id)) = member else {
            let config = &self.config.broker;
            let bound = *self
                .random
                .pick(&[config.group_min_session_timeout_ms, config.group_max_session_timeout_ms]);
            let session_ms = match self.random.chance(300_000) {
                true => self.around(bound.into()),
                false => self.random.scaled(200, 3_000).cast_signed(),
            };
            let request = JoinGroupRequest {
                group_id,
                session_timeout_ms: i32::try_from(session_ms).expect("small"),
                rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
                protocol_type: "consumer".into(),
                protocols: vec![JoinGroupRequestProtocol { name: "turns".into(), metadata: "all".into() }],
                ..JoinGroupRequest::default()
            };
            return (3, request.into());
        };
        if !self.members.is_synced {
            (3, SyncGroupRequest { group_id, generation_id, member_id, ..SyncGroupRequest::default() }.into())
        } else if self.random.chance(200_000) {
            self.members.current[Activity::ClassicGroup as usize] = None;
            (1, LeaveGroupRequest { group_id, member_id, ..LeaveGroupRequest::default() }.into())
        } else {
            (3, HeartbeatRequest { group_id, generation_id, member_id, group_instance_id: None }.into())
        }
    }

    /// A heartbeat of the consumer, share or streams protocol.
    fn heartbeat(
        &self,
        activity: Activity,
        group_id: Str,
        (member_id, member_epoch): (Str, i32),
    ) -> (i16, Request) {
        let topics = vec![self.config.topic.name.clone()];
        match activity {
            Activity::ConsumerGroup => {
                let request = ConsumerGroupHeartbeatRequest {
                    group_id,
                    member_id,
                    member_epoch,
                    rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
                    subscribed_topic_names: Some(topics),
                    topic_partitions: (member_epoch == 0).then(Vec::new),
                    ..ConsumerGroupHeartbeatRequest::default()
                };
                (1, request.into())
            }
            Activity::ShareGroup => {
                let (rack_id, subscribed_topic_names) = (None, Some(topics));
                let request = ShareGroupHeartbeatRequest {
                    group_id,
                    member_id,
                    member_epoch,
                    rack_id,
                    subscribed_topic_names,
                };
                (1, request.into())
            }
            _ => {
                let reader =
                    Subtopology { subtopology_id: "0".into(), source_topics: topics, ..Default::default() };
                let joins = member_epoch == 0;
                let request = StreamsGroupHeartbeatRequest {
                    group_id,
                    process_id: Some(member_id.clone()),
                    member_id,
                    member_epoch,
                    rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
                    topology: joins.then(|| Topology { epoch: 0, subtopologies: vec![reader] }),
                    active_tasks: joins.then(Vec::new),
                    standby_tasks: joins.then(Vec::new),
                    warmup_tasks: joins.then(Vec::new),
                    ..StreamsGroupHeartbeatRequest::default()
                };
                (0, request.into())
            }
        }
    }
}
