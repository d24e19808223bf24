//! Compares the data of two nodes.

use crate::node::Node;

impl Node {
    /// The first part of the cluster's data in which two nodes differ, such as `groups`.
    ///
    /// Connections, sessions, waiting requests, timers and metrics are not compared.
    pub fn first_difference(&self, other: &Self) -> Option<&'static str> {
        let mut shares = other.shares.clone();
        shares.sessions.clone_from(&self.shares.sessions);
        let parts = [
            ("metadata", self.metadata == other.metadata && self.env.image == other.env.image),
            ("pending topic creations", self.creating == other.creating),
            ("groups", self.groups == other.groups),
            ("transactions", self.transactions == other.transactions),
            ("producer ids", self.producer_ids == other.producer_ids),
            ("share groups", self.shares == shares && self.share_coordinator == other.share_coordinator),
            ("partitions", self.partitions == other.partitions && self.moves == other.moves),
            ("log levels", self.loggers == other.loggers),
        ];
        parts.into_iter().find(|(_, is_equal)| !is_equal).map(|(name, _)| name)
    }
}
