//! The visitor's ACLs, for what comes from the node directly and not through Kafka's protocol.

use std::collections::BTreeSet;

use klamm_core::node::Node;
use klamm_core::security::acl::{CLUSTER, Operation, ResourceType};
use klamm_wire::Str;

use super::Visit;

/// Decisions that are made between two inputs of the node.
const SLICE: usize = 128;

/// An operation on a resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Right(pub(super) Operation, pub(super) ResourceType, pub(super) Str);

impl Right {
    pub(super) fn on_cluster(operation: Operation) -> Self {
        Self(operation, ResourceType::Cluster, CLUSTER.into())
    }

    pub(super) fn describe(resource_type: ResourceType, name: &str) -> Self {
        Self(Operation::Describe, resource_type, name.into())
    }
}

impl Visit<'_> {
    /// Those of the rights that the visitor has now. If the node does not respond, none.
    pub(super) fn granted(&self, rights: BTreeSet<Right>) -> BTreeSet<Right> {
        let rights: Vec<Right> = rights.into_iter().collect();
        let mut granted = BTreeSet::new();
        for mut slice in rights.chunks(SLICE).map(<[Right]>::to_vec) {
            let asker = self.session.login.asker.clone();
            let decide = move |node: &Node| {
                slice.retain(|Right(operation, kind, name)| node.permits(&asker, *operation, *kind, name));
                slice
            };
            // Pages are made on threads that may block.
            let Some(slice) = tokio::runtime::Handle::current().block_on(self.console.view.look(decide))
            else {
                return BTreeSet::new();
            };
            granted.extend(slice);
        }
        granted
    }

    pub(super) fn may(&self, right: Right) -> bool {
        !self.granted([right].into()).is_empty()
    }
}
