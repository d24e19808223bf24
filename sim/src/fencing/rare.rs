//! Coverage of the states in which fencing matters, and which faults and clients have to make common.

use klamm_core::edge::Input;
use klamm_core::event::Event;
use klamm_core::node::Node;
use klamm_wire::ErrorCode;
use klamm_wire::messages::Response;

use super::keys::Item;
use super::outcomes::outcome;
use crate::clock::Time;
use crate::coverage::{Coverage, Point};

/// A request is late if so many elections, ISR expansions and changes of brokers happen while it is in flight.
const LATE_CHANGES: u32 = 3;
/// Changes within this time count as one: a single failure leads to several.
const SAME_CHANGE_MS: u64 = 200;

/// Counts state changes of the cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct Changes {
    count: u32,
    last: Time,
    /// For each connection between nodes, the count when its last request was sent.
    sent: Vec<Option<u32>>,
}

impl Changes {
    pub(super) fn observe(&mut self, now: Time, event: &Event) {
        let is_change = matches!(
            event,
            Event::LeaderElected { .. }
                | Event::JoinedIsr { .. }
                | Event::BrokerRegistered { .. }
                | Event::BrokerFenced { .. }
                | Event::BrokerUnfenced { .. }
        );
        if is_change && now >= self.last.after_ms(SAME_CHANGE_MS) {
            (self.count, self.last) = (self.count + 1, now);
        }
    }

    pub(super) fn on_sent(&mut self, connection: usize) {
        if self.sent.len() <= connection {
            self.sent.resize(connection + 1, None);
        }
        self.sent[connection] = Some(self.count);
    }

    /// Whether the request that arrives on a connection is late.
    pub(super) fn is_late(&self, connection: usize) -> bool {
        self.sent.get(connection).copied().flatten().is_some_and(|sent| self.count - sent >= LATE_CHANGES)
    }
}

/// Counts a running broker that receives the last part of a metadata snapshot.
pub(super) fn count_snapshot(node: &Node, input: &Input, coverage: &mut Coverage) {
    let Input::Answered(_, _, Response::FetchSnapshot(response)) = input else { return };
    let mut parts = response.topics.iter().flat_map(|topic| &topic.partitions);
    let is_complete =
        parts.any(|part| part.size > 0 && part.position + part.unaligned_records.len() as i64 == part.size);
    if is_complete && node.config().roles.broker && node.is_serving() {
        coverage.hit(Point::SnapshotWhileServing);
    }
}

/// Counts a member that learns that another one has its instance id.
pub(super) fn count_fenced_instance(response: &Response, coverage: &mut Coverage) {
    let is_of_member = matches!(
        response,
        Response::JoinGroup(_)
            | Response::SyncGroup(_)
            | Response::Heartbeat(_)
            | Response::OffsetCommit(_)
            | Response::ConsumerGroupHeartbeat(_)
    );
    if is_of_member && outcome(response, &Item::Whole) == Some(ErrorCode::FENCED_INSTANCE_ID) {
        coverage.hit(Point::InstanceFenced);
    }
}
