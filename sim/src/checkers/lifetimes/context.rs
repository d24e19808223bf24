//! What every part of the checker needs to know about the node that it judges.

use klamm_core::config::Config;
use klamm_core::types::TopicPartition;
use klamm_wire::Str;

use super::ClusterState;
use super::clock::{Moment, WallClock};
use crate::checkers::{Check, Violation};
use crate::clock::Time;
use crate::ledger::Ledger;
use crate::network::NodeId;
use crate::waivers::{Scope, Subject};
use crate::world::{Machine, Process};

/// What a violation is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum About {
    Partition(TopicPartition),
    Group(Str),
    TransactionalId(Str),
    Metadata,
    Node,
}

/// One node, while it handles one input.
pub(super) struct Context<'a> {
    pub(super) id: NodeId,
    pub(super) time: Time,
    /// The node's own clocks.
    pub(super) now: Moment,
    pub(super) clock: &'a WallClock,
    /// As planned, not as the node has it.
    pub(super) config: &'a Config,
    pub(super) machine: &'a Machine,
    pub(super) process: &'a Process,
    pub(super) cluster: &'a mut ClusterState,
    pub(super) ledger: &'a mut Ledger,
}

impl Context<'_> {
    /// Raises a violation. The node is the subject of the sentence.
    pub(super) fn raise(&mut self, check: Check, about: About, sentence: String) {
        let (object, scope) = match &about {
            About::Partition(name) => (name.to_string(), Scope::partition(name)),
            About::Group(id) => (format!("group {id}"), Scope::group(id)),
            About::TransactionalId(id) => (format!("transactional id {id}"), Scope::transactional_id(id)),
            About::Metadata => ("metadata".to_owned(), Scope::metadata()),
            About::Node => (format!("node {}", self.id), Scope::node(self.id)),
        };
        let violation = Violation::new(check, self.time, object, format!("n{} {sentence}", self.id));
        self.ledger.raise(violation, &Subject::of(scope));
    }
}
