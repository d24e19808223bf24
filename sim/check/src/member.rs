//! Members of a group of the consumer protocol (KIP-848), as far as partitions and epochs go.

use klamm_core::edge::PeerRequest;
use klamm_core::sorted::SortedSet;
use klamm_wire::messages::consumer_group_heartbeat_request::TopicPartitions;
use klamm_wire::messages::{ConsumerGroupHeartbeatRequest, FindCoordinatorRequest, Response};
use klamm_wire::{ErrorCode, Str, Uuid};

use crate::writer::{TOPIC, ask};

pub(crate) const GROUP: &str = "g";
const JOINS: i32 = 0;
const LEAVES: i32 = -1;

/// A member that believes what it was told last.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Member {
    id: Str,
    epoch: i32,
    topic_id: Uuid,
    pub(crate) owned: SortedSet<i32>,
    /// Whether it waits for an answer.
    pub(crate) is_waiting: bool,
}

impl Member {
    pub(crate) fn new(id: &str) -> Self {
        Self { id: id.into(), epoch: JOINS, topic_id: Uuid::ZERO, owned: SortedSet::new(), is_waiting: false }
    }

    pub(crate) fn has_joined(&self) -> bool {
        self.epoch > JOINS
    }

    /// Joins, or says what it owns.
    pub(crate) fn beat(&mut self) -> PeerRequest {
        self.is_waiting = true;
        let partitions = self.owned.iter().copied().collect();
        let owned = TopicPartitions { topic_id: self.topic_id, partitions };
        let request = ConsumerGroupHeartbeatRequest {
            rebalance_timeout_ms: i32::MAX,
            subscribed_topic_names: Some(vec![TOPIC.into()]),
            topic_partitions: Some(if self.owned.is_empty() { Vec::new() } else { vec![owned] }),
            ..self.request(self.epoch)
        };
        ask(0, 1, request.into())
    }

    /// Gives everything up and says so. Who comes back is another member: the goodbye of one of the same name could
    /// arrive when it is back, and nothing in the protocol tells the two apart.
    pub(crate) fn leave(&mut self) -> PeerRequest {
        let request = self.request(LEAVES);
        *self = Self { is_waiting: true, ..Self::new(&format!("{}'", self.id)) };
        ask(0, 1, request.into())
    }

    fn request(&self, member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.id.clone(),
            member_epoch,
            ..ConsumerGroupHeartbeatRequest::default()
        }
    }

    /// `None` if the answer is lost.
    pub(crate) fn on_answer(&mut self, response: Option<&Response>) {
        self.is_waiting = false;
        let Some(Response::ConsumerGroupHeartbeat(response)) = response else { return };
        match response.error_code {
            ErrorCode::NONE if response.member_epoch >= JOINS => {
                self.epoch = response.member_epoch;
                if let Some(assignment) = &response.assignment {
                    let topics = &assignment.topic_partitions;
                    self.topic_id = topics.first().map_or(self.topic_id, |topic| topic.topic_id);
                    self.owned = topics.iter().flat_map(|topic| topic.partitions.iter().copied()).collect();
                }
            }
            ErrorCode::FENCED_MEMBER_EPOCH | ErrorCode::UNKNOWN_MEMBER_ID => *self = Self::new(&self.id),
            _ => {}
        }
    }
}

/// A request that makes the coordinator's topic.
pub(crate) fn find_coordinator() -> PeerRequest {
    let request =
        FindCoordinatorRequest { coordinator_keys: vec![GROUP.into()], ..FindCoordinatorRequest::default() };
    ask(-1, 4, request.into())
}
