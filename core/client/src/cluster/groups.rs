//! Reaching the coordinator of a group.

use alloc::vec::Vec;

use klamm_wire::ApiKey;

use super::{Cluster, Coordinated};
use crate::group::GroupError;
use crate::{ClientEffect, Lane, NodeRef};
use klamm_common::time::{Now, Timestamp};

impl<T: Clone> Cluster<T> {
    /// The coordinator and the version of `api` to use, if a request can be sent now. If not, starts what is missing.
    pub(crate) fn group_target<O>(
        &mut self,
        now: Now,
        key: &Coordinated,
        api: ApiKey,
        fx: &mut Vec<ClientEffect<O>>,
    ) -> Result<Option<(NodeRef, i16)>, GroupError> {
        let node =
            self.coordinator(key, Lane::Coordinator).map_err(|code| GroupError::Rejected(code, None))?;
        let Some(node) = node.filter(|node| self.is_ready(now, node, fx)) else { return Ok(None) };
        let version = self.version(&node, api, i16::MAX).ok_or(GroupError::Unsupported(api))?;
        Ok(Some((node, version)))
    }

    /// The same for the request that leaves the group. It has one chance only, so it does not wait for a throttle.
    pub(crate) fn leave_target<O>(
        &mut self,
        now: Now,
        key: &Coordinated,
        lane: Lane,
        api: ApiKey,
        fx: &mut Vec<ClientEffect<O>>,
    ) -> Option<(NodeRef, i16)> {
        let node = self.coordinator(key, lane).ok()?.filter(|node| self.is_connected(now, node, fx))?;
        let version = self.version(&node, api, i16::MAX)?;
        Some((node, version))
    }

    /// When a request that is due at `at` can go to the coordinator. `None` while the coordinator is looked up, which
    /// has a deadline of its own.
    pub(crate) fn coordinator_free_at(&self, key: &Coordinated, at: Timestamp) -> Option<Timestamp> {
        let (_, node) = self.known_coordinator(key)?;
        self.can_send_at(&node.on(Lane::Coordinator), at, usize::MAX)
    }
}
