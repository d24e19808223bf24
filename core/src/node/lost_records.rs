//! What a disk has lost, its broker no longer claims.
//!
//! ```text
//! found when the log is loaded: cut there and then, reported, used again when the metadata says so
//! found while it is in use:     reported when others are in sync; set aside when the metadata says so
//! ```
//!
//! Either way the controller hears of it in the words of [`assignments`](super::assignments): the replica is neither in sync nor
//! eligible, another one leads, and what is missing is copied from there. A replica in use that nobody else is in sync with goes on:
//! who reads what is damaged is told so, and the rest is worth more than nothing. [`repair`](super::repair) rebuilds the log.

use alloc::format;

use klamm_wire::ErrorCode;

use crate::disk::{DiskError, DiskErrorKind};
use crate::edge::{Effect, Effects};
use crate::event::{Event, Reason};
use crate::flaw::Flaw;
use crate::log::Lost;
use crate::node::repair::LastEligible;
use crate::node::{Node, Phase, RepairBug};
use crate::replica::Partition;
use crate::time::Now;
use crate::types::{METADATA_PARTITION, Offset, TopicIdPartition};

impl Node {
    /// A log was loaded and lacks what its disk had synced. The controller hears of it before the replica is used.
    pub(crate) fn on_loss(&mut self, fx: &mut Effects, id: TopicIdPartition, lost: Lost) {
        self.tell_loss(fx, id, lost);
        if !self.env.config.has_flaw(Flaw::DamagedReplicaStaysEligible) {
            self.assignments.lose(id);
        }
    }

    /// Whether a replica has lost synced records, and those who count on it do not know yet.
    pub(crate) fn hides_loss(&self, id: TopicIdPartition) -> bool {
        match id {
            METADATA_PARTITION => self.metadata.quorum.has_lost_records(),
            _ => self.assignments.is_loss_unknown(id),
        }
    }

    /// Tells whoever watches.
    pub(crate) fn tell_loss(&self, fx: &mut Effects, id: TopicIdPartition, lost: Lost) {
        let partition = self.partitions[&id].name.clone();
        let Lost { log_end_offset, synced_end } = lost;
        fx.push(Effect::Observe(Event::SyncedRecordsLost { partition, log_end_offset, synced_end }));
    }

    /// Whether a corrupt replica can be repaired now, by copying from another in-sync replica.
    pub(crate) fn is_repairable(&self, id: TopicIdPartition) -> bool {
        let me = self.env.config.node_id;
        let state = self.env.image.partition(id);
        let has_others =
            state.is_some_and(|state| state.leader.is_some() && state.isr.iter().any(|other| *other != me));
        id != METADATA_PARTITION && self.phase == Phase::Serving && has_others
    }

    /// Synced records of a log in use are not what was written: at `offset`, or before it.
    pub(crate) fn on_damaged(&mut self, fx: &mut Effects, id: TopicIdPartition, offset: Offset) {
        if id != METADATA_PARTITION {
            let known = self.repairs.known_damage.entry(id).or_insert(offset);
            *known = offset.min(*known);
        }
        if !self.is_repairable(id) || self.opening.contains(&id) {
            return;
        }
        if self.assignments.is_damaged(id) || self.env.config.has_flaw(Flaw::DamagedReplicaStaysEligible) {
            return;
        }
        let synced_end = self.partitions[&id].log.recovery_point();
        self.tell_loss(fx, id, Lost { log_end_offset: offset, synced_end });
        self.assignments.lose_in_use(id, offset, !self.is_lost_at_controller(id));
    }

    /// The state of a partition has changed, which may allow the next step in dealing with its damage.
    pub(crate) fn follow_up_damage(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let Some(log) = self.partitions.get(&id).map(|partition| &partition.log) else { return };
        match self.repairs.known_damage.get(&id).copied().filter(|_| log.is_open()) {
            Some(offset) if (log.log_start_offset()..log.log_end_offset()).contains(&offset) => {
                self.on_damaged(fx, id, offset);
            }
            // Retention or a truncation has removed it.
            Some(_) => {
                self.repairs.known_damage.remove(&id);
            }
            None => {}
        }
        self.cut_damaged(now, fx, id);
        self.maybe_settle_repair(now, fx, id);
    }

    /// A truncation may have met damage, and removed committed records. The replica is then not used until the controller knows.
    pub(crate) fn report_truncation_loss(&mut self, fx: &mut Effects, id: TopicIdPartition) {
        let Some(lost) = self.partitions.get_mut(&id).and_then(|it| it.log.take_truncation_loss()) else {
            return;
        };
        if self.is_lost_at_controller(id) {
            self.assignments.lose_more(id);
            return self.tell_loss(fx, id, lost);
        }
        // A log that is not in use is not set aside. Damage that it still has is reported again once it is used.
        self.assignments.forget_loss(id);
        self.opening.insert(id);
        self.on_loss(fx, id, lost);
    }

    /// Sets a log aside where it is damaged, once the metadata says that this replica does not count. It is copied from there on.
    pub(crate) fn cut_damaged(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let Some(offset) = self.assignments.damaged_at(id) else { return };
        if self.last_eligible(id) == Some(LastEligible::Restored) {
            // No other replica can lead any more. This one does, and is repaired when a second one has caught up.
            self.assignments.forget_loss(id);
            self.compare_directory(id);
            return;
        }
        let Some(partition) = self.partitions.get_mut(&id) else { return };
        let is_led = self.env.image.partition(id).is_some_and(|state| state.leader.is_some());
        if !partition.log.is_open() || partition.follower().is_none() || !is_led {
            return;
        }
        self.assignments.restart(id);
        let (start, end) = (partition.log.log_start_offset(), partition.log.log_end_offset());
        let cx = &mut self.env.cx(now, fx);
        let offset = self.repairs.known_damage.remove(&id).map_or(offset, |known| known.min(offset));
        if !self.repairs.has_bug(RepairBug::DiscardsReplacedData) {
            partition.begin_repair(cx, offset);
            self.compare_directory(id);
            return;
        }
        if offset > start && offset < end && offset >= partition.log.superseded_end() {
            partition.truncate_to(cx, offset);
        } else {
            partition.reset_to(cx, start);
        }
        self.lower_recovery_point(now, fx, id);
        self.compare_directory(id);
    }

    /// A log that gives other bytes than were written holds state this node must not guess at; a disk that cannot
    /// be read at all is another matter.
    pub(crate) fn refuse_log(&mut self, fx: &mut Effects, id: TopicIdPartition, code: ErrorCode) {
        let Partition { name, dir, .. } = &self.partitions[&id];
        if code == ErrorCode::KAFKA_STORAGE_ERROR {
            let error = DiskError { step: 0, kind: DiskErrorKind::Io };
            return self.fail_directory(fx, *dir, error);
        }
        if self.assignments.is_loss_unknown(id) {
            return; // Somebody else leads as soon as the controller knows, and loads what is whole.
        }
        let has_others = self.env.image.partition(id).is_some_and(|state| state.replicas.len() > 1);
        if let Some(offset) = self.repairs.known_damage.get(&id).copied().filter(|_| has_others) {
            // Another replica can take over when it has caught up, for which it needs this broker.
            let segment = self.partitions[&id].log.segment_start(offset);
            let partition = name.clone();
            fx.push(Effect::Observe(Event::CorruptSegment {
                partition,
                segment,
                offset,
                is_repairable: false,
            }));
            self.repairs.unloadable.insert(id);
            return;
        }
        let reason = format!("the log of {name} is corrupt before its end and cannot be loaded");
        self.halt(fx, Reason::Refused(reason));
    }

    /// Halts a node whose log has lost what was synced: without the metadata no log could be told from a stray.
    pub(crate) fn refuse_short_log(
        &mut self,
        fx: &mut Effects,
        id: TopicIdPartition,
        end: Offset,
        expected: Offset,
    ) {
        let name = &self.partitions[&id].name;
        let reason = format!(
            "the log of {name} ends at offset {end}, but was synced up to offset {expected}: \
             records were lost; restore {name} from a backup"
        );
        self.halt(fx, Reason::Refused(reason));
    }
}
