//! What a disk has lost, its broker no longer claims.
//!
//! ```text
//! found when the log is loaded: cut there and then, reported, used again when the metadata says so
//! found while it is in use:     reported, if others are in sync; cut when the metadata says so
//! ```
//!
//! Either way the controller hears of it in the words of [`assignments`](super::assignments): the replica is neither in sync nor
//! eligible, another one leads, and what is missing is copied from there. A replica in use that nobody else is in sync with goes on:
//! who reads what is damaged is told so, and the rest is worth more than nothing.

use alloc::format;

use klamm_wire::ErrorCode;

use crate::disk::{DiskError, DiskErrorKind};
use crate::edge::{Effect, Effects};
use crate::event::{Event, Reason};
use crate::flaw::Flaw;
use crate::log::Lost;
use crate::node::{Node, Phase};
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
        let has_others = state.is_some_and(|state| state.isr.iter().any(|other| *other != me));
        id != METADATA_PARTITION && self.phase == Phase::Serving && has_others
    }

    /// Synced records of a log in use are not what was written: at `offset`, or before it.
    pub(crate) fn on_damaged(&mut self, fx: &mut Effects, id: TopicIdPartition, offset: Offset) {
        if !self.is_repairable(id) {
            return;
        }
        if self.assignments.is_damaged(id) || self.env.config.has_flaw(Flaw::DamagedReplicaStaysEligible) {
            return;
        }
        let synced_end = self.partitions[&id].log.recovery_point();
        self.tell_loss(fx, id, Lost { log_end_offset: offset, synced_end });
        self.assignments.lose_in_use(id, offset);
    }

    /// Cuts a log where it is damaged, once the metadata says that this replica does not count. It is copied from there on.
    pub(crate) fn cut_damaged(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let Some(offset) = self.assignments.damaged_at(id) else { return };
        let Some(partition) = self.partitions.get_mut(&id) else { return };
        let is_led = self.env.image.partition(id).is_some_and(|state| state.leader.is_some());
        if !partition.log.is_open() || partition.follower().is_none() || !is_led {
            return;
        }
        self.assignments.restart(id);
        let (start, end) = (partition.log.log_start_offset(), partition.log.log_end_offset());
        let cx = &mut self.env.cx(now, fx);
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
