//! Whether groups keep up, judged over a window of their commits as Burrow does.
//!
//! Source: Burrow's wiki, "Consumer Lag Evaluation Rules", and what Burrow 1.2.1 says, which looks first whether a group has
//! stopped. `net/interop/run --only burrow` compares.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use klamm_core::figures::{GroupKind, lag};
use klamm_core::types::{Offset, TopicIdPartition};
use klamm_wire::Str;

use super::collect::Followed;

/// So many commits are judged together: Burrow's `intervals`.
const COMMITS: usize = 10;
/// For so long after it had read everything, a group that commits nothing is not called stopped: there was nothing to commit. Burrow
/// looks at as many ends of a log, ten seconds apart.
const RECENTLY_MS: i64 = 100_000;

/// A judgement. Numbered as in `burrow_kafka_consumer_status`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Status {
    /// The group keeps up.
    Ok = 1,
    /// It reads, and falls behind.
    Warn = 2,
    /// A partition of it is one of those below.
    Err = 3,
    /// It has stopped committing.
    Stop = 4,
    /// It commits the same offset again and again.
    Stall = 5,
    /// It went back.
    Rewind = 6,
}

impl Status {
    /// As Burrow writes it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ok => "OK",
            Self::Warn => "WARN",
            Self::Err => "ERR",
            Self::Stop => "STOP",
            Self::Stall => "STALL",
            Self::Rewind => "REWIND",
        }
    }
}

/// A commit, and how much there was to read then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Commit {
    pub(crate) offset: Offset,
    /// Wall clock, in milliseconds.
    pub(crate) at_ms: i64,
    pub(crate) lag: i64,
}

/// What is known of a group in a partition.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    pub(crate) topic: Str,
    /// The newest ones, oldest first.
    pub(crate) commits: VecDeque<Commit>,
    /// At the last look.
    pub(crate) lag: i64,
    /// When it had read everything, as far as anybody has looked.
    caught_up_ms: Option<i64>,
}

impl Progress {
    /// How much of the window is filled, from 0 to 1.
    pub(crate) fn complete(&self) -> f64 {
        self.commits.len() as f64 / COMMITS as f64
    }

    /// The rules. Who has stopped may have read everything once, long ago; else, who had nothing to read at any time keeps up.
    pub(crate) fn status(&self, now_ms: i64) -> Status {
        let (Some(first), Some(last)) = (self.commits.front(), self.commits.back()) else {
            return Status::Ok;
        };
        if self.lag == 0 {
            return Status::Ok;
        }
        // One commit says nothing about when the next one is due. Burrow would call the group stopped at once.
        let due_ms = if self.commits.len() < 2 { RECENTLY_MS } else { last.at_ms - first.at_ms };
        let is_idle = self.caught_up_ms.is_some_and(|at_ms| now_ms - at_ms <= RECENTLY_MS);
        if now_ms - last.at_ms > due_ms && !is_idle {
            return Status::Stop;
        }
        if self.commits.len() < 2 || self.commits.iter().any(|commit| commit.lag == 0) {
            return Status::Ok;
        }
        let pairs = || self.commits.iter().zip(self.commits.iter().skip(1));
        if pairs().any(|(one, next)| next.offset < one.offset) {
            Status::Rewind
        } else if pairs().all(|(one, next)| next.offset == one.offset) {
            Status::Stall
        } else if pairs().all(|(one, next)| next.lag >= one.lag) {
            Status::Warn
        } else {
            Status::Ok
        }
    }
}

/// The partitions of a group.
pub(crate) type Group = BTreeMap<TopicIdPartition, Progress>;

/// The gravest judgement of its partitions; whatever is worse than an error is one.
pub(crate) fn status(group: &Group, now_ms: i64) -> Status {
    let statuses = group.values().map(|progress| progress.status(now_ms));
    statuses.max().unwrap_or(Status::Ok).min(Status::Err)
}

/// Windows of the groups that this node coordinates.
#[derive(Clone, Debug, Default)]
pub(crate) struct Commits(pub(crate) BTreeMap<Str, Group>);

impl Commits {
    /// Takes in what was read. Groups and partitions that are not among it are forgotten.
    pub(crate) fn note(&mut self, groups: &[Followed], now_ms: i64) {
        let before = std::mem::take(&mut self.0);
        self.merge(before, groups, now_ms);
    }

    /// Takes in what was read of some groups, and leaves the others as they are.
    pub(crate) fn update(&mut self, groups: &[Followed], now_ms: i64) {
        let before =
            groups.iter().filter_map(|group| self.0.remove_entry(&group.figures.place.group)).collect();
        self.merge(before, groups, now_ms);
    }

    fn merge(&mut self, mut before: BTreeMap<Str, Group>, groups: &[Followed], now_ms: i64) {
        for Followed { figures, ends } in groups.iter().filter(|group| group.figures.kind != GroupKind::Share)
        {
            let name = &figures.place.group;
            let (name, mut partitions) =
                before.remove_entry(name).unwrap_or_else(|| (name.clone(), Group::new()));
            let committed = figures.offsets.iter().zip(&figures.committed_ms);
            for (((id, topic, committed), at_ms), ends) in committed.zip(ends) {
                let progress = partitions
                    .entry(*id)
                    .or_insert_with(|| Progress { topic: topic.clone(), ..Progress::default() });
                // Where nobody knows the end, the last look counts.
                progress.lag = ends.map_or(progress.lag, |ends| lag(*committed, ends));
                if progress.lag == 0 {
                    progress.caught_up_ms = Some(now_ms);
                }
                let is_new = progress.commits.back().is_none_or(|last| last.at_ms != *at_ms);
                if let Some(offset) = committed.filter(|_| is_new) {
                    if progress.commits.len() == COMMITS {
                        progress.commits.pop_front();
                    }
                    progress.commits.push_back(Commit { offset, at_ms: *at_ms, lag: progress.lag });
                }
            }
            if partitions.len() > figures.offsets.len() {
                let read: BTreeSet<&TopicIdPartition> = figures.offsets.iter().map(|(id, ..)| id).collect();
                partitions.retain(|id, _| read.contains(id));
            }
            self.0.insert(name, partitions);
        }
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::figures::{EndOffsets, GroupFigures, GroupPlace};
    use klamm_wire::Uuid;

    use super::*;

    /// Goal: each rule of Burrow's, by an example of its own.
    #[test]
    fn groups_are_judged_by_their_commits() {
        // Offsets and lags of commits, one a second; then so many seconds until now.
        let judged = |commits: &[(Offset, i64)], quiet: i64| {
            let commits: VecDeque<Commit> = (0..)
                .zip(commits)
                .map(|(at, (offset, lag))| Commit { offset: *offset, at_ms: at * 1_000, lag: *lag })
                .collect();
            let (last, lag) = commits.back().map_or((0, 0), |last| (last.at_ms, last.lag));
            let progress = Progress { topic: "t".into(), commits, lag, caught_up_ms: None };
            progress.status(last + quiet * 1_000)
        };
        assert_eq!((judged(&[], 0), judged(&[(3, 5)], 9)), (Status::Ok, Status::Ok));
        assert_eq!(judged(&[(3, 5)], 101), Status::Stop, "nothing came after it");
        assert_eq!(judged(&[(1, 5), (2, 0), (3, 9)], 2), Status::Ok, "it had read everything");
        assert_eq!(judged(&[(1, 5), (2, 0), (3, 9)], 3), Status::Stop, "that was before it stopped");
        assert_eq!(judged(&[(1, 5), (4, 4), (9, 3)], 1), Status::Ok, "it comes nearer");
        assert_eq!(judged(&[(1, 5), (2, 6), (3, 7)], 1), Status::Warn);
        assert_eq!(judged(&[(3, 5), (3, 6), (3, 7)], 1), Status::Stall);
        assert_eq!(judged(&[(3, 5), (4, 5), (5, 5)], 3), Status::Stop);
        assert_eq!(judged(&[(3, 5), (2, 6), (5, 5)], 1), Status::Rewind);
        assert_eq!(
            judged(&[(3, 5), (2, 6), (5, 5)], 3),
            Status::Stop,
            "this counts more than that it went back"
        );
    }

    /// Goal: a window is kept from look to look, and forgotten with what it is about.
    #[test]
    fn what_is_not_read_any_more_is_forgotten() {
        let id = |partition: i32| TopicIdPartition { topic_id: Uuid([7; 16]), partition };
        let group = |name: &str, offsets: &[(i32, Offset)], at_ms: i64| Followed {
            figures: GroupFigures {
                place: GroupPlace { shard: 0, group: name.into() },
                kind: GroupKind::Classic,
                members: 1,
                offsets: offsets.iter().map(|(index, at)| (id(*index), "t".into(), Some(*at))).collect(),
                committed_ms: vec![at_ms; offsets.len()],
            },
            ends: vec![Some(EndOffsets { start: 0, end: 9 }); offsets.len()],
        };
        let mut commits = Commits::default();
        commits.note(&[group("a", &[(0, 1), (1, 1)], 1_000), group("b", &[(0, 5)], 1_000)], 1_000);
        commits.note(&[group("a", &[(1, 4), (2, 6)], 2_000)], 2_000);
        assert_eq!(commits.0.keys().map(|name| &**name).collect::<Vec<_>>(), ["a"]);
        let known: Vec<_> =
            commits.0["a"].iter().map(|(id, it)| (id.partition, it.commits.len(), it.lag)).collect();
        assert_eq!(known, [(1, 2, 5), (2, 1, 3)]);
    }

    /// Goal: a group that waits for records is not called stopped as soon as some come.
    #[test]
    fn who_had_nothing_to_read_has_not_stopped() {
        let commits = (0..3).map(|at| Commit { offset: at, at_ms: at * 1_000, lag: 0 }).collect();
        let quiet = Progress { topic: "t".into(), commits, lag: 4, caught_up_ms: Some(60_000) };
        assert_eq!(quiet.status(61_000), Status::Ok);
        assert_eq!(quiet.status(160_001), Status::Stop);
    }
}
