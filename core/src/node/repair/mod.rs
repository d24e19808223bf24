//! Repairs: a damaged replica gets each batch from whichever file has it intact, on any replica.
//!
//! [`lost_records`](super::lost_records) reports the damage and has the log set aside. From then on:
//!
//! | situation | the log grows by |
//! |---|---|
//! | another replica leads | ordinary fetches; where the leader's batch is damaged too, a copy from any replica |
//! | no replica leads | the batches of its former self, from the kept files or from any replica |
//!
//! The last eligible replica does not give up that status at once. It is withheld from use while it restores its log, and leads
//! again if it succeeds. Design: `docs/decisions/0036-a-repair-keeps-what-it-replaces.md`.

mod reads;
mod recover;
mod wire;

use alloc::collections::VecDeque;

use klamm_common::Backoff;

pub(crate) use reads::Reader;
pub(crate) use recover::Attempt;
pub(crate) use wire::is_lookup;

use crate::disk::Checkpoint;
use crate::edge::Effects;
use crate::image::LOST_DIRECTORY;
use crate::node::{Node, Phase};
use crate::replica::Partition;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Now, Timestamp};
use crate::timer::Timer;
use crate::types::{Offset, TopicIdPartition};

/// How often a repair checks whether it can continue. Each check lists one directory.
const POLL_MS: i64 = 500;
/// The pause after a step that has succeeded, which is about the time of a sync.
const NEXT_STEP_MS: i64 = 5;
/// A lookup that has failed has read files on every replica, so it is repeated at most every few seconds in the end.
const BACKOFF: Backoff = Backoff::new(100, 5_000);
/// How long the last eligible replica waits for others that are down. Until then, an operator cannot elect it. After a power loss
/// of the whole cluster, the other brokers usually start within this time.
const PATIENCE_MS: i64 = 60_000;

/// A bug that the simulator injects, to prove that its checks detect it. It has an effect only with the feature `flaws`.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum RepairBug {
    /// A running broker deletes its log from the damaged batch on, and copies only from the leader.
    DiscardsReplacedData,
}

/// The repairs of a broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Repairs {
    all: SortedMap<TopicIdPartition, Repair>,
    /// The lowest damaged offset of logs that have not been set aside. The only in-sync replica waits here for a second one.
    pub(super) known_damage: SortedMap<TopicIdPartition, Offset>,
    /// Logs whose damage keeps a coordinator from loading. They are not read again in this leader epoch.
    pub(super) unloadable: SortedSet<TopicIdPartition>,
    /// One for each operation in the scrubber's lane, oldest first.
    readers: VecDeque<Reader>,
    bug: Option<RepairBug>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Repair {
    is_attempting: bool,
    is_reviewing: bool,
    backoff: Backoff,
    /// No attempt begins earlier.
    retry_at: Timestamp,
    /// When the first attempt since the last progress has failed.
    stalled_since: Option<Timestamp>,
    /// Set while the replica is withheld, once it knows.
    is_restored: Option<bool>,
}

impl Repair {
    fn on_progress(&mut self, now: Now) {
        self.backoff.reset();
        (self.is_attempting, self.retry_at, self.stalled_since) = (false, now.monotonic, None);
    }
}

impl Repairs {
    fn of(&mut self, id: TopicIdPartition) -> &mut Repair {
        self.all.entry(id).or_insert(Repair {
            is_attempting: false,
            is_reviewing: false,
            backoff: BACKOFF,
            retry_at: Timestamp::default(),
            stalled_since: None,
            is_restored: None,
        })
    }

    /// The replica has left this broker.
    pub(super) fn forget(&mut self, id: TopicIdPartition) {
        self.all.remove(&id);
        self.known_damage.remove(&id);
        self.unloadable.remove(&id);
    }

    pub(super) fn has_bug(&self, bug: RepairBug) -> bool {
        cfg!(feature = "flaws") && self.bug == Some(bug)
    }
}

/// What has become of the last eligible replica, which has lost records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LastEligible {
    Restoring,
    Restored,
}

impl Node {
    /// The same node with an injected bug.
    #[doc(hidden)]
    #[must_use]
    pub fn with_repair_bug(mut self, bug: Option<RepairBug>) -> Self {
        self.repairs.bug = bug;
        self
    }

    /// Schedules the next step of a repair, if the log is in one.
    pub(super) fn arm_repair(&mut self, now: Now, id: TopicIdPartition, delay_ms: i64) {
        if self.phase < Phase::Stopping && self.partitions.get(&id).is_some_and(|it| it.log.is_in_repair()) {
            self.env.timers.arm(Timer::Repair(id), now.monotonic.after_ms(delay_ms));
        }
    }

    /// A log was loaded or truncated, and may have lost records by that.
    pub(super) fn resume_repair(&mut self, now: Now, id: TopicIdPartition) {
        if let Some(repair) = self.repairs.all.get_mut(&id) {
            (repair.is_restored, repair.stalled_since) = (None, None);
        }
        self.arm_repair(now, id, NEXT_STEP_MS);
    }

    /// The first batch of a log may have begun below its start, for which the checkpoint was lowered. A deletion that this replica
    /// has confirmed must stay durable.
    pub(super) fn restore_log_start(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let Partition { log, dir, .. } = &self.partitions[&id];
        if log.is_in_repair() && log.log_start_offset() > log.segment_start(log.log_start_offset()) {
            self.write_checkpoint(now, fx, *dir, Checkpoint::LogStartOffset);
        }
    }

    /// Takes the next step of a repair.
    pub(super) fn continue_repair(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        self.arm_repair(now, id, POLL_MS);
        if self.phase == Phase::Serving && !self.opening.contains(&id) {
            self.cut_damaged(now, fx, id);
        }
        if self.phase != Phase::Serving || !self.is_searchable(id) || !self.partitions[&id].log.is_in_repair()
        {
            return;
        }
        self.maybe_settle_repair(now, fx, id);

        let log = &self.partitions[&id].log;
        if self.restores_itself(id) {
            // Reading waits for writing, which bounds the memory.
            match log.stable_end(&self.env.config) < log.log_end_offset() {
                true => self.arm_repair(now, id, NEXT_STEP_MS),
                false => self.restore_next(now, fx, id),
            }
        }

        if !self.is_searchable(id) {
            return;
        }
        // Reading back would only find the known damage again.
        let must_wait = self.repairs.known_damage.contains_key(&id) || self.moves.is_moving(id);
        if !must_wait && !self.repairs.of(id).is_reviewing {
            self.begin_review(now, fx, id);
        }
    }

    /// Notes in the plan that the replica is in sync again, once the controller has heard of its loss and says so.
    pub(super) fn maybe_settle_repair(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        if !self.partitions.get(&id).is_some_and(|it| it.log.is_unsettled() && it.log.is_open()) {
            return;
        }
        let me = self.env.config.node_id;
        let is_in_sync = self.env.image.partition(id).is_some_and(|state| state.is_in_sync_or_eligible(me));
        let is_reported = self.assignments.is_damaged_after_return(id)
            || (!self.assignments.is_troubled(id) && self.known_directory(id) != LOST_DIRECTORY);
        if is_in_sync && is_reported && !self.opening.contains(&id) {
            let partition = self.partitions.get_mut(&id).expect("it was just looked at");
            partition.log.settle_repair(&mut self.env.cx(now, fx));
        }
    }

    /// Whether a replica lacks records that it had, and has no leader to fetch them from.
    fn restores_itself(&self, id: TopicIdPartition) -> bool {
        let me = self.env.config.node_id;
        let Some(state) = self.env.image.partition(id) else { return false };
        let may_change = match self.opening.contains(&id) {
            true => self.repairs.all.get(&id).is_none_or(|repair| repair.is_restored != Some(true)),
            false => !state.is_in_sync_or_eligible(me) && self.partitions[&id].leader().is_none(),
        };
        self.partitions[&id].log.is_unsettled()
            && state.leader.is_none_or(|leader| leader == me)
            && may_change
    }

    /// `Some` while this replica keeps its eligibility although the controller knows of its loss: no other replica could lead, and
    /// others may have the batches that it lacks.
    pub(super) fn last_eligible(&self, id: TopicIdPartition) -> Option<LastEligible> {
        let me = self.env.config.node_id;
        let (state, partition) = (self.env.image.partition(id)?, self.partitions.get(&id)?);
        let mut eligible = state.isr.iter().chain(&state.elr);
        // Where no replica is eligible, the controller elects the last known leader.
        let is_last_known = state.isr.is_empty()
            && state.elr.is_empty()
            && state.last_known_elr[..] == [me]
            && state.directory(me) == LOST_DIRECTORY;
        let is_last = state.leader.is_none()
            && state.replicas.len() > 1
            && (state.is_in_sync_or_eligible(me) || is_last_known)
            && eligible.all(|replica| state.directory(*replica) == LOST_DIRECTORY);
        if !is_last {
            return None;
        }
        if !partition.log.is_unsettled() {
            // Its damage was found while it was in use, and nothing was removed. An empty log may be on a new disk.
            let is_complete = partition.log.is_open() && partition.log.log_end_offset() > 0;
            return is_complete.then_some(LastEligible::Restored);
        }
        if !self.opening.contains(&id) {
            return None;
        }

        match self.repairs.all.get(&id).and_then(|repair| repair.is_restored) {
            None => Some(LastEligible::Restoring),
            Some(true) => Some(LastEligible::Restored),
            Some(false) => None,
        }
    }

    /// No replica has sent the next batch of a log that restores itself.
    fn conclude_restoring(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        is_inconclusive: bool,
    ) {
        let repair = self.repairs.of(id);
        let stalled_since = *repair.stalled_since.get_or_insert(now.monotonic);
        let keeps_waiting = is_inconclusive && now.monotonic < stalled_since.after_ms(PATIENCE_MS);
        if keeps_waiting || !self.opening.contains(&id) {
            return;
        }

        // A replica that has not answered may hold records that this one had synced after its last checkpoint.
        let is_restored = !is_inconclusive && self.partitions[&id].log.is_restored(&self.env.config);
        self.repairs.of(id).is_restored = Some(is_restored);
        let me = self.env.config.node_id;
        if is_restored && self.env.image.partition(id).is_some_and(|state| state.leader == Some(me)) {
            // The controller has refused the report, because this is the only in-sync replica. Now there is nothing to report.
            self.assignments.forget_loss(id);
        }
        self.maybe_use(now, fx, id);
    }
}
