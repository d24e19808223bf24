use alloc::format;
use alloc::string::{String, ToString};
use core::ops::Range;

use klamm_wire::batch::Batches;

use super::*;
use crate::disk::{DiskOp, Owner, StepDone};
use crate::log::testing::{Harness, Spec};
use crate::log::tests::{fill, read_all};
use crate::log::{Opening, ScrubStep};
use crate::rng::Rng;

const END: Offset = 80;

/// One replica: a log on a disk of its own.
struct Replica {
    h: Harness,
    log: Log,
}

impl Replica {
    /// A synced log of 40 batches with two records each, in several segments.
    fn filled() -> Self {
        let mut h = Harness::new();
        let mut log = h.create();
        fill(&mut h, &mut log, 40);
        h.settle(&mut log);
        assert!(log.segments.len() > 3);
        Self { h, log }
    }

    /// The file and the bytes of each batch of an undamaged log.
    fn batches(&self) -> Vec<(String, Range<usize>)> {
        let mut all = Vec::new();
        for segment in &self.log.segments {
            let (name, mut at) = (format!("{:020}.log", segment.base), 0);
            for batch in Batches::new(self.h.disk.content(&name).to_vec().into()) {
                let size = batch.expect("it is intact").len();
                all.push((name.clone(), at..at + size));
                at += size;
            }
        }
        all
    }

    /// Flips a bit, durably.
    fn damage(&mut self, name: &str, at: usize, mask: u8) {
        self.h.disk.content_mut(name)[at] ^= mask;
        self.h.disk.run_steps(&[DiskStep::Sync { path: self.log.files.file(name) }]);
    }

    fn perform(&mut self, step: DiskStep) -> Result<Vec<StepDone>, crate::disk::DiskError> {
        self.h.disk.run(&DiskOp { owner: Owner::Scrub(self.log.name.id), steps: vec![step] })
    }

    fn run(&mut self, mut search: Search) -> Found {
        let mut step = search.first_step();
        loop {
            match search.advance(self.perform(step)) {
                SearchStep::Disk(next) => step = next,
                SearchStep::Done(found) => {
                    self.log.end_salvage_search(search);
                    return found;
                }
            }
        }
    }

    fn set_aside(&mut self, offset: Offset) {
        self.h.with_cx(|cx| self.log.begin_repair(cx, offset));
        assert_eq!(self.h.settle(&mut self.log), [LogEvent::RepairPlanned]);
        self.h.with_cx(|cx| self.log.on_recovery_point_lowered(cx));
        assert_eq!(self.h.settle(&mut self.log), [LogEvent::Truncated]);
    }

    /// Extends the log from its kept files and another replica, until neither has the next batch.
    fn restore(&mut self, other: &mut Self) {
        loop {
            let Some(search) = self.log.search_former(&self.h.config) else { return };
            let found = match self.run(search) {
                Found::Damaged(wanted) => other.run(other.log.search_copies(&other.h.config, wanted)),
                found => found,
            };
            let Found::Batches(batches) = found else { return };
            let appended = self.h.with_cx(|cx| self.log.append_as_follower(cx, batches, LeaderEpoch::MAX));
            assert_eq!(appended, Ok(()));
            self.h.settle(&mut self.log);
        }
    }

    /// Reviews the kept files until that changes nothing or finds damage.
    fn review(&mut self) {
        loop {
            let Ok(done) = self.perform(self.log.listing()) else { panic!("the directory exists") };
            let [StepDone::Listed(entries)] = &done[..] else { panic!("a listing has entries") };
            let replaced = self.h.with_cx(|cx| self.log.review(cx, entries));
            self.h.settle(&mut self.log);
            let Some(replaced) = replaced else { return };

            while let ScrubStep::Read(step) = self.h.with_cx(|cx| self.log.next_read_back(cx, &replaced)) {
                let Ok(done) = self.perform(step) else { panic!("the segment exists") };
                let [StepDone::Read(bytes)] = &done[..] else { panic!("a read has bytes") };
                if self.log.on_read_back(&self.h.config, Ok(bytes)).is_err() {
                    return;
                }
            }
            self.h.settle(&mut self.log);
        }
    }

    fn kept(&self) -> Vec<String> {
        let names = self.h.disk.list().into_iter();
        names.filter(|name| name.ends_with(".damaged")).map(ToString::to_string).collect()
    }

    fn records(&mut self) -> Vec<(Offset, bytes::Bytes)> {
        read_all(&mut self.h, &mut self.log, 0)
    }
}

/// Goal: two replicas restore each other whenever each batch is intact on one of them. Method: any bit of random batches flips,
/// except in the leader epoch, which no check covers.
#[test]
fn replicas_with_different_damage_restore_each_other() {
    let expected = Replica::filled().records();
    for seed in 0..100 {
        let mut rng = Rng::new(seed);
        let mut replicas = [Replica::filled(), Replica::filled()];
        let mut first = [END - 1; 2];
        for (index, (name, bytes)) in (0..).zip(replicas[0].batches()) {
            let victim = usize::try_from(rng.below(12)).expect("small");
            let at = usize::try_from(rng.below(bytes.len() as u64)).expect("small");
            if victim < 2 && !(12..16).contains(&at) {
                replicas[victim].damage(&name, bytes.start + at, 1 << rng.below(8));
                first[victim] = first[victim].min(2 * index);
            }
        }

        let [one, other] = &mut replicas;
        one.set_aside(first[0]);
        other.set_aside(first[1]);
        one.restore(other);
        other.restore(one);
        for replica in &mut replicas {
            assert!(replica.log.is_restored(&replica.h.config), "seed {seed}");
            assert_eq!(replica.records(), expected, "seed {seed}");
        }
    }
}

/// Goal: a power loss at any step of setting a log aside deletes no batch, even if the checkpoint is already lowered.
#[test]
fn an_interrupted_repair_loses_nothing() {
    let expected = Replica::filled().records();
    // In the first segment the whole log is set aside, and in a later one its end.
    for index in [1, 25] {
        for mut steps in 0.. {
            let mut replica = Replica::filled();
            let (name, bytes) = replica.batches().swap_remove(index);
            replica.damage(&name, bytes.end - 1, 1);
            let Replica { h, log } = &mut replica;
            h.with_cx(|cx| log.begin_repair(cx, 2 * Offset::try_from(index).expect("small")));
            assert_eq!(log.vouched_end(), END, "the checkpoint stays until the plan is durable");
            h.settle(log);
            let checkpoint = log.vouched_end();
            h.with_cx(|cx| log.on_recovery_point_lowered(cx));

            while let Some(op) = h.pending.front().cloned() {
                if steps < op.steps.len() {
                    h.disk.run_steps(&op.steps[..steps]);
                    break;
                }
                steps -= op.steps.len();
                h.step(log);
            }
            let has_ended = h.pending.is_empty();
            h.crash();
            h.disk.lose_power(|_| steps % 2);
            *log = h.open(Opening {
                recovery_point: Some(checkpoint),
                synced_end: checkpoint,
                ..Opening::default()
            });

            assert_eq!(log.lost().map(|lost| lost.synced_end), Some(END));
            replica.restore(&mut Replica::filled());
            assert_eq!(replica.records(), expected);
            if has_ended {
                break;
            }
        }
    }
}

#[test]
fn a_kept_file_is_deleted_only_when_its_replacement_has_been_read_back() {
    let mut replica = Replica::filled();
    replica.set_aside(0);
    let kept = replica.kept();
    replica.review();
    assert_eq!(replica.kept(), kept, "nothing is replaced yet");

    replica.restore(&mut Replica::filled());
    let second = format!("{:020}.log", replica.log.segments[1].base);
    replica.damage(&second, 70, 1);
    replica.review();
    assert_eq!(replica.kept(), kept[1..], "the replacement of the second file is damaged");

    replica.damage(&second, 70, 1);
    replica.review();
    assert_eq!(replica.kept(), kept[kept.len() - 1..], "the last file waits until the replica is in sync");

    replica.h.with_cx(|cx| replica.log.settle_repair(cx));
    replica.review();
    assert!(replica.kept().is_empty() && !replica.log.is_in_repair());
    assert!(!replica.h.disk.list().contains(&PLAN_FILE));
}

#[test]
fn kept_files_stay_if_the_log_has_taken_another_history() {
    let mut replica = Replica::filled();
    replica.set_aside(0);
    let kept = replica.kept();
    let other = Spec::new(100).leader_epoch(9).build();
    assert_eq!(replica.h.with_cx(|cx| replica.log.append_as_follower(cx, other, 9)), Ok(()));
    assert!(replica.log.search_former(&replica.h.config).is_none());

    replica.h.with_cx(|cx| replica.log.settle_repair(cx));
    replica.h.settle(&mut replica.log);
    replica.review();
    assert_eq!((replica.kept(), replica.log.is_in_repair()), (kept, false));
}

#[test]
fn a_truncation_that_meets_damage_keeps_and_reports_what_it_removes() {
    let mut replica = Replica::filled();
    let (name, bytes) = replica.batches().swap_remove(37);
    replica.damage(&name, bytes.end - 1, 1);
    replica.h.with_cx(|cx| replica.log.truncate_to(cx, 78));
    assert_eq!(replica.log.vouched_end(), 78);
    replica.h.with_cx(|cx| replica.log.on_recovery_point_lowered(cx));
    replica.h.settle(&mut replica.log);

    assert_eq!(replica.log.take_truncation_loss(), Some(Lost { log_end_offset: 74, synced_end: 78 }));
    assert_eq!((replica.kept().len(), replica.log.take_truncation_loss()), (1, None));
}

/// Goal: where tombstones may be gone, only the very same batch replaces a damaged one; and never one of another epoch.
#[test]
fn a_copy_must_be_the_same_batch() {
    let (mut leader, mut other) = (Replica::filled(), Replica::filled());
    leader.log.missing = Missing { dropped_end: END, superseded_end: END };
    let (name, bytes) = leader.batches().swap_remove(5);
    leader.damage(&name, bytes.end - 1, 1);
    let Found::Damaged(wanted) = leader.run(leader.log.search_segments(&leader.h.config, 10)) else {
        panic!("the batch is damaged")
    };
    assert_eq!((wanted.offset, wanted.takes_complete), (10, false));

    let mut search = |wanted| other.run(other.log.search_copies(&leader.h.config, wanted));
    assert!(matches!(search(wanted.clone()), Found::Batches(found) if found.len() == bytes.len()));
    assert_eq!(search(Wanted { checksums: vec![1], ..wanted.clone() }), Found::Nothing);
    assert_eq!(search(Wanted { epoch: wanted.epoch + 1, ..wanted }), Found::Nothing);
}
