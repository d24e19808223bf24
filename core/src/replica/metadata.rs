//! Applies a partition's state and its topic's settings in one step.
//!
//! The high watermark depends on both the ISR and `min.insync.replicas`. A leader that combined an old ISR with a new, lower
//! minimum could commit records that its successor lacks. So neither can be set alone: a replica that cannot apply the state yet,
//! because its log is opening, truncating or moving, keeps its old settings too.

use crate::config::TopicConfig;
use crate::cx::Cx;
use crate::image::PartitionState;
use crate::replica::Partition;

/// The effect of [`Partition::apply_metadata`] on the replica's role. `is_new`: in a new leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoleChange {
    Leads {
        is_new: bool,
    },
    Follows {
        is_new: bool,
    },
    /// The replica already has a newer state, from a response to AlterPartition.
    None,
}

impl Partition {
    /// The topic's settings as this replica has applied them.
    pub(crate) fn config(&self) -> &TopicConfig {
        &self.config
    }

    /// Applies a state and settings that come from the same metadata image.
    pub(crate) fn apply_metadata(
        &mut self,
        cx: &mut Cx<'_>,
        state: &PartitionState,
        config: &TopicConfig,
    ) -> RoleChange {
        assert!(self.is_usable(), "{}: metadata is applied only to a usable log", self.name);
        let node_id = cx.config.node_id;
        assert!(state.replicas.contains(&node_id), "{}: the state must assign a replica here", self.name);
        let is_reconfigured = self.config != *config;
        if is_reconfigured {
            self.config = config.clone();
            self.log.set_config(config.clone());
        }
        let change = if state.partition_epoch < self.partition_epoch() {
            RoleChange::None
        } else if state.leader == Some(node_id) {
            RoleChange::Leads { is_new: self.become_leader(cx, state.clone()) }
        } else {
            RoleChange::Follows { is_new: self.become_follower(cx, state) }
        };
        if is_reconfigured {
            self.log.maybe_sync(cx);
            self.maybe_advance_high_watermark(cx);
        }
        assert!(self.partition_epoch() >= state.partition_epoch, "{}: the state must be applied", self.name);
        change
    }
}
