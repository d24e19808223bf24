//! The state of the controller quorum, from DescribeQuorum responses.
//!
//! A replica of the metadata log is identified by node id and directory id (KIP-853). After a disk replacement the leader
//! reports one node twice: with its old directory and with its new one.

use alloc::vec::Vec;

use crate::types::{BrokerId, Offset};

use super::description::{QuorumDescription, QuorumReplica};

/// The number of voters that form a majority of `voters`.
pub const fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// The voter with this node id.
pub fn voter(quorum: &QuorumDescription, id: BrokerId) -> Option<&QuorumReplica> {
    quorum.voters.iter().find(|voter| voter.id == id)
}

/// The replica that a node runs with: of those with its id, the one that fetched last. A voter wins a tie.
pub fn current_replica(quorum: &QuorumDescription, id: BrokerId) -> Option<&QuorumReplica> {
    let replicas = quorum.observers.iter().chain(&quorum.voters);
    // A fetch in the future is from before the leader's clock was set back, and so older than all others.
    let now_ms = leader_time_ms(quorum);
    replicas
        .filter(|replica| replica.id == id)
        .max_by_key(|replica| (replica.last_fetch_ms <= now_ms, replica.last_fetch_ms))
}

/// The observer that a voter's node runs as since its metadata disk was replaced. It cannot vote.
pub fn replacement(quorum: &QuorumDescription, id: BrokerId) -> Option<&QuorumReplica> {
    let recorded = voter(quorum, id)?.directory_id;
    current_replica(quorum, id).filter(|current| !recorded.is_zero() && current.directory_id != recorded)
}

/// Whether the voters come from `controller.quorum.voters` (`kraft.version=0`) and cannot be changed at run time.
pub fn is_static(quorum: &QuorumDescription) -> bool {
    quorum.voters.iter().any(|voter| voter.directory_id.is_zero())
}

/// The leader's wall clock when it responded, in milliseconds. The leader reports it as its own last fetch.
pub fn leader_time_ms(quorum: &QuorumDescription) -> i64 {
    let replicas = quorum.voters.iter().chain(&quorum.observers);
    let own = voter(quorum, quorum.leader).map(|leader| leader.last_fetch_ms);
    own.or_else(|| replicas.map(|replica| replica.last_fetch_ms).max()).unwrap_or(-1)
}

/// Evidence of which nodes are alive, from successive DescribeQuorum responses.
///
/// A node that was killed a moment ago still looks healthy in a single response, and stays in every ISR until it is fenced. But
/// every running node, broker or controller, fetches the metadata log at least twice a second. So a node counts as alive only
/// if it has fetched after the first response. Only the leader's clock is used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Liveness {
    since_ms: i64,
    committed: Offset,
    latest: QuorumDescription,
}

impl Liveness {
    /// How long to collect responses, in milliseconds, before a node that has not fetched counts as down.
    pub const WINDOW_MS: u64 = 2_500;

    /// Starts with a first response, which proves only that the leader is alive.
    pub fn new(first: QuorumDescription) -> Self {
        Self { since_ms: leader_time_ms(&first), committed: first.high_watermark, latest: first }
    }

    /// Adds a later response. A new leader has its own clock, so the evidence starts again.
    pub fn update(&mut self, next: QuorumDescription) {
        let is_same_leader =
            (next.leader, next.leader_epoch) == (self.latest.leader, self.latest.leader_epoch);
        if is_same_leader && self.committed >= 0 {
            self.latest = next;
        } else {
            *self = Self::new(next);
        }
    }

    /// The latest response.
    pub fn quorum(&self) -> &QuorumDescription {
        &self.latest
    }

    /// The high watermark of the metadata log in the first response; `None` if the leader had committed nothing yet.
    pub fn committed(&self) -> Option<Offset> {
        (self.committed >= 0).then_some(self.committed)
    }

    /// Whether a replica has fetched since the first response.
    pub fn has_fetched(&self, replica: &QuorumReplica) -> bool {
        let now_ms = leader_time_ms(&self.latest);
        let is_leader = replica.id == self.latest.leader && replica.last_fetch_ms == now_ms;
        is_leader || (self.since_ms < replica.last_fetch_ms && replica.last_fetch_ms <= now_ms)
    }

    /// Whether a replica is alive and has everything that was committed at the first response.
    pub fn is_up_to_date(&self, replica: &QuorumReplica) -> bool {
        self.has_fetched(replica) && self.committed().is_some_and(|end| replica.log_end_offset >= end)
    }

    /// Whether a node is alive and has current metadata, as a voter or as an observer.
    pub fn is_current(&self, id: BrokerId) -> bool {
        current_replica(&self.latest, id).is_some_and(|replica| self.is_up_to_date(replica))
    }

    /// The voters that are down, behind, or running on another disk.
    pub fn lagging_voters(&self) -> Vec<BrokerId> {
        self.latest.voters.iter().filter(|voter| !self.is_up_to_date(voter)).map(|voter| voter.id).collect()
    }

    /// The number of up-to-date voters other than this node.
    pub fn up_to_date_voters_without(&self, id: BrokerId) -> usize {
        self.latest.voters.iter().filter(|voter| voter.id != id && self.is_up_to_date(voter)).count()
    }

    /// Whether the quorum has an up-to-date majority after this voter is removed from it.
    pub fn survives_removal_of(&self, id: BrokerId) -> bool {
        let remaining = self.latest.voters.iter().filter(|voter| voter.id != id).count();
        self.up_to_date_voters_without(id) >= majority(remaining)
    }

    /// Whether more responses would add nothing: all voters and these brokers are known to be current.
    pub fn is_complete(&self, brokers: impl IntoIterator<Item = BrokerId>) -> bool {
        self.latest.voters.iter().map(|voter| voter.id).chain(brokers).all(|id| self.is_current(id))
    }
}
