//! How partitions come and go in a group, and revocations that wait for the owner and for commits.

use alloc::vec::Vec;

use super::group::Group;
use super::{Consumer, ConsumerEvent, ConsumerOutcome, Effects, StartAt};
use crate::emit;
use crate::flaw::ClientFlaw;
use crate::group::RevocationId;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::TopicPartition;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The next poll says that the records are processed.
    AwaitingPoll,
    /// The owner confirms it before this deadline.
    AwaitingOwner(Timestamp),
    /// Commits up to this number must end first.
    Committing(u64),
}

/// Partitions that the member still owns, but neither fetches nor hands out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Revocation {
    partitions: Vec<TopicPartition>,
    stage: Stage,
}

impl Revocation {
    /// Whether the last commit of these partitions has been issued.
    pub(super) fn is_committing(&self) -> bool {
        matches!(self.stage, Stage::Committing(_))
    }
}

impl Consumer {
    pub(super) fn gain(&mut self, now: Now, gained: Vec<TopicPartition>, fx: &mut Effects) {
        for partition in &gained {
            if self.pattern.is_none() {
                self.cluster.add_topic(&partition.topic);
            }
            self.partitions.add(partition.clone(), StartAt::Committed);
        }
        self.auto_commit_at = now.monotonic.after_ms(i64::from(self.config.auto_commit_interval_ms));
        fx.push(emit(ConsumerOutcome::Assigned(gained)));
    }

    /// Drops partitions now, and reports them as revoked or as lost.
    pub(super) fn release(&mut self, partitions: Vec<TopicPartition>, is_orderly: bool, fx: &mut Effects) {
        if partitions.is_empty() {
            return;
        }
        for partition in &partitions {
            self.partitions.remove(partition);
            self.committed.remove(partition);
        }
        if let Group::Consumer(reconciler) = &mut self.group {
            reconciler.acknowledge_release(&partitions);
        }
        let outcome = if is_orderly { ConsumerOutcome::Revoked } else { ConsumerOutcome::Lost };
        fx.push(emit(outcome(partitions)));
    }

    /// All partitions are gone without a chance to commit.
    pub(super) fn lose_all(&mut self, fx: &mut Effects) {
        self.revocation = None;
        self.commits.retain(|commit| !commit.automatic);
        self.release(self.partitions.names().cloned().collect(), false, fx);
        if let Group::Consumer(reconciler) = &mut self.group {
            reconciler.forget_assignment();
        }
    }

    pub(super) fn begin_revocation(&mut self, now: Now, partitions: Vec<TopicPartition>, fx: &mut Effects) {
        assert!(self.revocation.is_none(), "one revocation at a time");
        if let Group::Consumer(reconciler) = &mut self.group
            && ClientFlaw::AcknowledgedWhileFetching.is_on(self.options.flaw)
        {
            reconciler.acknowledge_release(&partitions);
        } else {
            for partition in &partitions {
                self.partitions.get_mut(partition).into_iter().for_each(|state| state.is_revoking = true);
            }
        }
        self.last_revocation.0 += 1;
        let stage = self.revocation_timeout_ms.map_or(Stage::AwaitingPoll, |timeout_ms| {
            fx.push(emit(ConsumerEvent::Revoking(self.last_revocation, partitions.clone())));
            Stage::AwaitingOwner(now.monotonic.after_ms(timeout_ms.into()))
        });
        self.revocation = Some(Revocation { partitions, stage });
        if ClientFlaw::RevocationNotAwaited.is_on(self.options.flaw) {
            self.confirm_revocation(now, self.last_revocation, fx);
        }
        self.advance_revocation(now, fx);
    }

    pub(super) fn confirm_revocation(&mut self, now: Now, id: RevocationId, fx: &mut Effects) {
        let is_awaited =
            self.revocation.as_ref().is_some_and(|it| matches!(it.stage, Stage::AwaitingOwner(_)));
        if is_awaited && id == self.last_revocation {
            self.commit_for_revocation(now, fx);
        }
    }

    fn commit_for_revocation(&mut self, now: Now, fx: &mut Effects) {
        if self.auto_commits() {
            // Records of the other partitions may still be in process.
            let mut offsets = self.uncommitted();
            offsets.retain(|name, _| self.partitions.get(name).is_some_and(|state| state.is_revoking));
            self.begin_commit(now, offsets, true, fx);
        }
        if let Some(revocation) = &mut self.revocation {
            revocation.stage = Stage::Committing(self.commits_begun);
        }
    }

    pub(super) fn advance_revocation(&mut self, now: Now, fx: &mut Effects) {
        if self.is_polling() && self.revocation.as_ref().is_some_and(|it| it.stage == Stage::AwaitingPoll) {
            self.commit_for_revocation(now, fx);
        }
        if self.next_revocation_deadline().is_some_and(|at| at <= now.monotonic) {
            let revocation = self.revocation.take().expect("it has a deadline");
            let is_orderly = revocation.is_committing();
            self.release(revocation.partitions, is_orderly, fx);
        }
    }

    /// When the revocation ends, as far as time decides.
    pub(super) fn next_revocation_deadline(&self) -> Option<Timestamp> {
        match self.revocation.as_ref()?.stage {
            Stage::AwaitingPoll => None,
            Stage::AwaitingOwner(deadline) => Some(deadline),
            Stage::Committing(last) => (!self.has_commits_up_to(last)).then(Timestamp::default),
        }
    }
}
