//! Whether a member of a group can be sure of its membership.

use klamm_sim::clock::Time;
use klamm_sim::workload::Stage;
use klamm_wire::messages::{Request, Response};

use crate::checker::Observation;

/// The session of one member of a classic, consumer or streams group in the first cluster, for checks of ownership.
///
/// A member can be sure of its place in the group for one session timeout after it has sent a request that the current
/// coordinator has accepted. It cannot be sure after it has abandoned a request that changes its membership: that request may
/// still be executed. Both are derived from the member's requests and responses, not from the client's state.
#[derive(Clone, Debug, Default)]
pub struct Session {
    /// The timeout that the member of a classic group has requested.
    timeout_ms: i32,
    valid_until: Time,
    has_abandoned: bool,
}

impl Session {
    /// Takes note of something that the member has done.
    pub fn observe(&mut self, stage: &Stage, observation: Observation<'_>) {
        match observation {
            Observation::Request(Request::JoinGroup(join)) => self.timeout_ms = join.session_timeout_ms,
            Observation::Abandoned(request) => self.has_abandoned |= changes_membership(request),
            Observation::Response { sent, response, is_stale: false, .. } => {
                let broker = || stage.brokers(0).next().expect("a cluster has a broker");
                let timeout_ms = match response {
                    Response::Heartbeat(it) if it.error_code.is_none() => self.timeout_ms,
                    Response::SyncGroup(it) if it.error_code.is_none() => self.timeout_ms,
                    Response::ConsumerGroupHeartbeat(it) if it.error_code.is_none() => {
                        broker().group_consumer_session_timeout_ms
                    }
                    Response::StreamsGroupHeartbeat(it) if it.error_code.is_none() => {
                        broker().group_streams_session_timeout_ms
                    }
                    _ => return,
                };
                // The coordinator's clock may run slightly fast.
                let until = sent.after_ms(u64::from(timeout_ms.unsigned_abs()) * 99 / 100);
                self.valid_until = self.valid_until.max(until);
            }
            _ => {}
        }
    }

    /// Whether the coordinator certainly has the member at this time.
    pub fn is_valid(&self, now: Time) -> bool {
        now < self.valid_until && !self.has_abandoned
    }
}

fn changes_membership(request: &Request) -> bool {
    match request {
        Request::JoinGroup(_) | Request::SyncGroup(_) | Request::LeaveGroup(_) => true,
        Request::ConsumerGroupHeartbeat(it) => it.member_epoch <= 0 || it.topic_partitions.is_some(),
        Request::StreamsGroupHeartbeat(it) => it.member_epoch <= 0 || it.active_tasks.is_some(),
        _ => false,
    }
}
