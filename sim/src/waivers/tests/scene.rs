//! A ledger with two partitions, and the test that every boundary shares.

use klamm_core::config::FlushPolicy;
use klamm_core::types::TopicPartition;

use crate::checkers::check_all;
use crate::clients::auditor::{Audit, AuditedLog};
use crate::clients::record::RecordId;
use crate::clock::Time;
use crate::ledger::{Election, Excuse, Ledger, Level, Loss};
use crate::network::{NodeId, Stamp};
use crate::replicas::Timeline;
use crate::waivers::Waiver;

/// Plays a case inside the boundary of a waiver, and the same case just outside it.
#[track_caller]
pub(super) fn boundary<T: core::fmt::Debug + Copy>(
    waiver: &Waiver,
    inside: T,
    outside: &[T],
    case: impl Fn(&mut Scene, T),
) {
    let play = |value| {
        let mut scene = Scene::new();
        case(&mut scene, value);
        (scene.ledger.waived().count(waiver.name), scene.ledger.violations)
    };
    let (count, violations) = play(inside);
    assert!(count > 0 && violations.is_empty(), "{} inside: {count}, {violations:?}", waiver.name);
    for value in outside {
        let (_, violations) = play(*value);
        let is_found = violations.iter().any(|violation| waiver.checks.contains(&violation.check));
        assert!(is_found, "{} at {value:?}: {violations:?}", waiver.name);
    }
}

pub(super) fn name(topic: &str, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.into(), partition }
}

pub(super) fn record(number: u32) -> RecordId {
    RecordId { producer: 0, number }
}

/// `t-0` and `t-1`, and four partitions of each internal topic. The group or transactional id `a` is in partition 1 of those.
pub(super) struct Scene {
    pub(super) ledger: Ledger,
    epoch: i32,
}

impl Scene {
    /// Node 0 leads `t-0` in epoch 1, and an idempotent producer has sent four records to it.
    fn new() -> Self {
        let mut ledger = Ledger::default();
        ledger.losses.shards = (4, 4);
        ledger.share_deliveries_max = 2;
        ledger.add_producer(true, 20);
        for partition in 0..2 {
            ledger.add_partition(name("t", partition), FlushPolicy::Written, (2, 3), false);
        }
        (0..4).for_each(|number| ledger.sent(record(number), 0, 7));
        let mut scene = Self { ledger, epoch: 0 };
        scene.elect(0, 0, |_| {});
        scene
    }

    /// Lets a millisecond pass.
    pub(super) fn tick(&mut self) -> Time {
        self.ledger.expiry.now = self.ledger.expiry.now.after_ms(1);
        self.ledger.expiry.now
    }

    pub(super) fn stamp(&mut self, node: NodeId) -> Stamp {
        Stamp { node, at: self.tick(), moment: self.ledger.moment, ..Stamp::default() }
    }

    /// Node 0 acknowledges a record in epoch 1.
    pub(super) fn acknowledge(&mut self, number: u32, offset: i64, level: Level) {
        let stamp = self.stamp(0);
        self.ledger.acknowledged(stamp.at, record(number), Some(offset), level, 1, &stamp);
    }

    /// A node leads `t-0` in the next epoch, with a log of epoch 1 that has this end.
    pub(super) fn elect(&mut self, node: NodeId, end: i64, change: impl FnOnce(&mut Election)) {
        self.epoch += 1;
        let (now, epoch) = (self.tick(), self.epoch);
        let timeline = Timeline::new(vec![(1, 0)], epoch, end);
        let mut election =
            Election { node, epoch, is_unclean: false, timeline, begun: 0, lost: None, own_lost: None };
        change(&mut election);
        self.ledger.elected(now, 0, election);
    }

    /// An allowed loss in a log.
    pub(super) fn lose(&mut self, topic: &str, partition: i32) {
        self.tick();
        let log = name(topic, partition);
        self.ledger.lose(Loss {
            log,
            from: 0,
            leader: (0, 3),
            excuse: Excuse::Power,
            lost_by: vec![0],
            kept_by: vec![],
        });
    }

    /// The final audit finds these records in `t-0`, as pairs of offset and number.
    pub(super) fn audit(&mut self, start: i64, records: &[(i64, u32)]) {
        let records = records.iter().map(|(offset, number)| (*offset, record(*number))).collect();
        let logs = [(0, AuditedLog { start, end: 100, records })].into();
        let audit = Audit { time: self.tick(), logs, ..Audit::default() };
        let found = check_all(&self.ledger, &audit);
        self.ledger.violations.extend(found);
    }
}
