//! Keeps moves from filling a disk.
//!
//! A plan is made from one measurement, or from a capacity file. Partitions and other files grow while it runs, so each round compares
//! what remains to be copied with the free space that the brokers report now.

use std::collections::BTreeMap;

use klamm_client::admin::LogDir;
use klamm_common::types::BrokerId;
use klamm_wire::Str;

use super::view::name;
use crate::model::{Change, Move};

/// A move starts only if it leaves a tenth of the volume free, or this much. The broker needs space for its journal and new records.
const RESERVE_MAX: u64 = 1 << 30;

/// Whether the destinations of a move have space for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fit {
    Fits,
    /// Not beside the other moves, or a destination has not described its log directories.
    Later,
    /// With the reason.
    Lacks(Str),
}

/// The free space of one round, and what moves have claimed of it.
pub(super) struct Space<'a> {
    log_dirs: &'a BTreeMap<BrokerId, Vec<LogDir>>,
    /// By broker and size of the volume: directories that report the same size may share one.
    claimed: BTreeMap<(BrokerId, i64), u64>,
}

impl<'a> Space<'a> {
    pub(super) fn new(log_dirs: &'a BTreeMap<BrokerId, Vec<LogDir>>) -> Self {
        Self { log_dirs, claimed: BTreeMap::new() }
    }

    /// Claims what a move has yet to copy. One that has started may use half of the reserve, so that small changes do not cancel it.
    pub(super) fn claim(&mut self, change: &Move, has_started: bool) -> Fit {
        let partition = name(change);
        let size_in = |dir: &LogDir| Some(dir.replicas.get(&partition)?.size.max(0).unsigned_abs());
        let size = self.log_dirs.values().flatten().filter_map(size_in).max().unwrap_or(change.size);

        let (mut claims, mut fit) = (Vec::new(), Fit::Fits);
        for (broker, path) in destinations(change) {
            let Some(dirs) = self.log_dirs.get(&broker) else {
                fit = if has_started { fit } else { Fit::Later };
                continue;
            };
            let dir = match path {
                Some(path) => dirs.iter().find(|dir| dir.path == *path),
                None => dirs.iter().max_by_key(|dir| (size_in(dir).is_some(), dir.usable_bytes)),
            };
            let Some(dir) = dir.filter(|dir| dir.total_bytes > 0 && dir.usable_bytes >= 0) else { continue };
            let remaining = size.saturating_sub(size_in(dir).unwrap_or(0));
            if has_started && remaining == 0 {
                continue;
            }

            let reserve = (dir.total_bytes.unsigned_abs() / 10).min(RESERVE_MAX) >> u32::from(has_started);
            let room = dir.usable_bytes.unsigned_abs().saturating_sub(reserve);
            let volume = (broker, dir.total_bytes);
            if remaining > room {
                return Fit::Lacks(
                    format!("{} on broker {broker} has too little free space", dir.path).into(),
                );
            }
            if remaining.saturating_add(self.claimed.get(&volume).copied().unwrap_or(0)) > room {
                fit = Fit::Later;
            }
            claims.push((volume, remaining));
        }

        if fit == Fit::Fits || has_started {
            for (volume, bytes) in claims {
                let claimed = self.claimed.entry(volume).or_default();
                *claimed = claimed.saturating_add(bytes);
            }
        }
        fit
    }
}

/// The brokers that receive a copy, with the log directory if the plan names one.
fn destinations(change: &Move) -> Vec<(BrokerId, Option<&Str>)> {
    match &change.change {
        Change::Disk { broker, to, .. } => vec![(*broker, Some(to))],
        Change::Replicas { directories, .. } => {
            let path = |broker| directories.iter().find(|(id, _)| *id == broker).map(|(_, path)| path);
            change.destinations().map(|broker| (broker, path(broker))).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use klamm_wire::ErrorCode;

    use super::*;

    fn move_of(size: u64, to: BrokerId) -> Move {
        let change = Change::Replicas {
            from: vec![1],
            to: vec![to],
            old_leader: Some(1),
            elects: true,
            directories: Vec::new(),
        };
        Move {
            topic: "t".into(),
            topic_id: Str::default(),
            partition: 0,
            size,
            reason: Str::default(),
            change,
        }
    }

    /// Goal: moves to one volume together leave its reserve free, and a started move ends before the volume is full.
    #[test]
    fn moves_leave_the_reserve_free() {
        let volume = |total_bytes, usable_bytes| {
            vec![LogDir {
                path: "/a".into(),
                error: ErrorCode::NONE,
                total_bytes,
                usable_bytes,
                replicas: BTreeMap::new(),
            }]
        };
        let log_dirs = BTreeMap::from([(2, volume(1_000, 300)), (3, volume(-1, -1))]);
        let lacks = Fit::Lacks("/a on broker 2 has too little free space".into());

        let mut space = Space::new(&log_dirs);
        assert_eq!(space.claim(&move_of(201, 2), false), lacks);
        assert_eq!(space.claim(&move_of(150, 2), false), Fit::Fits);
        assert_eq!(space.claim(&move_of(51, 2), false), Fit::Later);
        assert_eq!(space.claim(&move_of(50, 2), false), Fit::Fits);
        assert_eq!(space.claim(&move_of(5_000, 3), false), Fit::Fits, "its size is unknown");
        assert_eq!(space.claim(&move_of(1, 4), false), Fit::Later, "it has not responded");

        assert_eq!(Space::new(&log_dirs).claim(&move_of(250, 2), true), Fit::Fits);
        assert_eq!(Space::new(&log_dirs).claim(&move_of(251, 2), true), lacks);
    }
}
