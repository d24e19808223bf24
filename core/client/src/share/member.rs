//! Membership: the coordinator hears from the member in time, and says what it is to read.

use klamm_wire::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use klamm_wire::{ApiKey, ErrorCode, Str, Uuid};

use super::{Closing, Effects, ShareConsumer, ShareError, Tag};
use crate::cluster::Coordinated;
use crate::{ErrorClass, Lane, NodeRef};
use klamm_common::sorted::SortedSet;
use klamm_common::time::{Now, Timestamp};

/// In a heartbeat: the member joins, and leaves.
const JOINS: i32 = 0;
const LEAVES: i32 = -1;

/// A member as it sees itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Member {
    id: Str,
    epoch: i32,
    /// What it is to read.
    pub(super) assigned: SortedSet<(Uuid, i32)>,
    in_flight: bool,
    failures: u32,
    heartbeat_at: Timestamp,
    /// The coordinator will not have it.
    is_refused: bool,
}

impl Member {
    pub(super) fn new(id: Str) -> Self {
        Self {
            id,
            epoch: JOINS,
            assigned: SortedSet::new(),
            in_flight: false,
            failures: 0,
            heartbeat_at: Timestamp::default(),
            is_refused: false,
        }
    }

    pub(super) fn id(&self) -> Str {
        self.id.clone()
    }

    /// It has something to say, and does not wait.
    pub(super) fn speak_up(&mut self, now: Now) {
        self.heartbeat_at = now.monotonic;
    }

    pub(super) fn has_left(&mut self) {
        self.epoch = LEAVES;
        self.in_flight = false;
    }

    /// Whether the group does not wait for it.
    pub(super) fn is_outside(&self) -> bool {
        !self.in_flight && matches!(self.epoch, JOINS | LEAVES)
    }

    fn join_again(&mut self) {
        self.epoch = JOINS;
        self.assigned.clear();
    }
}

impl ShareConsumer {
    fn key(&self) -> Coordinated {
        Coordinated::Group(self.config.group_id.clone())
    }

    /// Says that the member is there, or that it goes once its sessions are closed.
    pub(super) fn maybe_heartbeat(&mut self, now: Now, fx: &mut Effects) {
        let closes = self.closing != Closing::No;
        let has_reason = match closes {
            true => self.sessions.is_empty() && !self.member.is_outside(),
            false => !self.topics.is_empty() && self.member.heartbeat_at <= now.monotonic,
        };
        if self.member.in_flight || self.member.is_refused || !has_reason {
            return;
        }
        let node = match self.cluster.coordinator(&self.key(), Lane::Coordinator) {
            Ok(Some(node)) => node,
            Ok(None) => return,
            Err(code) => return self.refuse(ShareError::Group(code), fx),
        };
        if !self.cluster.is_ready(now, &node, fx) {
            return;
        }
        let Some(version) = self.cluster.version(&node, ApiKey::ShareGroupHeartbeat, i16::MAX) else {
            return self.refuse(ShareError::Unsupported(ApiKey::ShareGroupHeartbeat), fx);
        };
        let rack = Some(self.config.client_rack.clone()).filter(|rack| !rack.is_empty());
        let joins = self.member.epoch == JOINS;
        let request = ShareGroupHeartbeatRequest {
            group_id: self.config.group_id.clone(),
            member_id: self.member.id(),
            member_epoch: if closes { LEAVES } else { self.member.epoch },
            rack_id: rack.filter(|_| joins),
            subscribed_topic_names: (!closes).then(|| self.topics.iter().cloned().collect()),
        };
        self.member.in_flight = true;
        let tag = if closes { Tag::Leave } else { Tag::Heartbeat };
        self.cluster.send(now, &node, tag, version, request.into(), fx);
    }

    fn refuse(&mut self, error: ShareError, fx: &mut Effects) {
        self.member.is_refused = true;
        self.member.has_left();
        self.report(error, fx);
    }

    pub(super) fn on_heartbeat_lost(&mut self, now: Now) {
        let key = self.key();
        self.cluster.forget_coordinator(now, &key);
        self.heartbeat_later(now);
    }

    fn heartbeat_later(&mut self, now: Now) {
        self.member.in_flight = false;
        self.member.failures += 1;
        self.member.heartbeat_at = self.cluster.retry_at(now, self.member.failures);
    }

    pub(super) fn on_heartbeat(
        &mut self,
        now: Now,
        response: &ShareGroupHeartbeatResponse,
        fx: &mut Effects,
    ) {
        match (response.error_code, ErrorClass::of(response.error_code)) {
            (ErrorCode::NONE, _) => {
                self.member.in_flight = false;
                self.member.failures = 0;
                self.member.epoch = response.member_epoch;
                let interval_ms = i64::from(response.heartbeat_interval_ms.max(1));
                self.member.heartbeat_at = now.monotonic.after_ms(interval_ms);
                if let Some(assignment) = &response.assignment {
                    let topics = assignment.topic_partitions.iter();
                    let partitions =
                        topics.flat_map(|topic| topic.partitions.iter().map(|it| (topic.topic_id, *it)));
                    self.member.assigned = partitions.collect();
                }
            }
            (
                ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::FENCED_MEMBER_EPOCH | ErrorCode::GROUP_ID_NOT_FOUND,
                _,
            ) => {
                self.heartbeat_later(now);
                self.member.join_again();
            }
            (_, ErrorClass::Fatal) => self.refuse(ShareError::Group(response.error_code), fx),
            (_, class) => {
                if class == ErrorClass::FindCoordinator {
                    let key = self.key();
                    self.cluster.forget_coordinator(now, &key);
                }
                self.heartbeat_later(now);
            }
        }
    }

    /// When there is something to say to the coordinator, as far as time decides.
    pub(super) fn next_heartbeat(&self) -> Option<Timestamp> {
        if self.member.in_flight || self.member.is_refused || self.topics.is_empty() {
            return None;
        }
        let at = match self.closing {
            Closing::No => self.member.heartbeat_at,
            // It says goodbye as soon as it can.
            _ if self.sessions.is_empty() && !self.member.is_outside() => Timestamp::default(),
            _ => return None,
        };
        let (_, node): (_, NodeRef) = self.cluster.known_coordinator(&self.key())?;
        self.cluster.can_send_at(&node.on(Lane::Coordinator), at, usize::MAX)
    }
}
