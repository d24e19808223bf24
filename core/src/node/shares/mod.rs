//! What a node does for share groups, as the leader of partitions and as the coordinator of groups.
//!
//! | part | owns |
//! |---|---|
//! | [`leader`] | the share-partitions that this broker leads |
//! | [`serve`] | ShareFetch and ShareAcknowledge |
//! | [`groups`] | what groups coordinated here want of share coordinators |
//! | [`offsets`] | where groups are, for administrators |
//! | [`persister`] | asking share coordinators |
//! | [`coordinator`] | being one |

mod coordinator;
mod groups;
mod leader;
pub(crate) mod offsets;
mod persister;
pub(crate) mod serve;

use crate::share::session;
use crate::sorted::{SortedMap, SortedSet};
use crate::types::SharePartitionKey;

pub(crate) use persister::Waiting;

/// What a broker knows of share groups besides their coordinators.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Shares {
    partitions: SortedMap<SharePartitionKey, leader::Led>,
    /// How many there have been.
    lives: u64,
    pub(crate) sessions: session::ShareSessions,
    pub(crate) persister: persister::Persister,
    /// States that groups of this coordinator have asked to begin or to forget.
    asked: SortedSet<groups::StateRequest>,
}

impl Shares {
    /// A share-partition that is led here.
    pub(crate) fn led_mut(&mut self, key: &SharePartitionKey) -> Option<&mut leader::Led> {
        self.partitions.get_mut(key)
    }
}
