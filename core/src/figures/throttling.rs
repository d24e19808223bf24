//! How often and for how long quotas have throttled clients.

use alloc::vec::Vec;
use core::time::Duration;

use crate::quota::{Entity, Part};
use crate::sorted::SortedMap;
use crate::time::Timestamp;

/// Entities that are tracked. Beyond that, the one that was throttled least recently is dropped.
const ENTITIES_MAX: usize = 1_000;
/// Clients choose their ids, so names are truncated to this many bytes.
const NAME_BYTES_MAX: usize = 256;

/// The throttling of one quota entity on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Throttled {
    /// The quota's key, such as `producer_byte_rate`.
    pub quota: &'static str,
    /// The user, client id or address that the quota is counted for.
    pub entity: Entity,
    /// How many requests or connections were throttled.
    pub count: u64,
    /// The sum of their throttle times.
    pub time: Duration,
}

/// Last occurrence, count and total time, by quota and entity.
#[derive(Clone, Debug, Default)]
pub(crate) struct Throttling(SortedMap<(&'static str, Entity), (Timestamp, u64, Duration)>);

impl Throttling {
    /// Counts a request that exceeded a quota by `excess`. Below a millisecond, a client is not throttled.
    pub(crate) fn count(&mut self, now: Timestamp, quota: &'static str, entity: &Entity, excess: Duration) {
        if excess.as_millis() == 0 {
            return;
        }
        let Entity { user, client_id, ip } = entity;
        let key = (quota, Entity { user: short(user), client_id: short(client_id), ip: ip.clone() });
        if self.0.len() >= ENTITIES_MAX && !self.0.contains_key(&key) {
            let oldest = self.0.iter().min_by_key(|(_, (at, ..))| *at).map(|(key, _)| key.clone());
            oldest.and_then(|key| self.0.remove(&key));
        }
        let (at, count, time) = self.0.entry(key).or_default();
        (*at, *count, *time) = (now, *count + 1, time.saturating_add(excess));
    }

    pub(crate) fn all(&self) -> Vec<Throttled> {
        let rows = self.0.iter();
        rows.map(|((quota, entity), &(_, count, time))| Throttled {
            quota,
            entity: entity.clone(),
            count,
            time,
        })
        .collect()
    }
}

fn short(part: &Part) -> Part {
    match part {
        Part::Named(name) if name.len() > NAME_BYTES_MAX => {
            Part::Named(name[..name.floor_char_boundary(NAME_BYTES_MAX)].into())
        }
        other => other.clone(),
    }
}
