//! Commits to Kafka, and checkpoints in the local store.
//!
//! 1. Processing pauses, and the caches are flushed.
//! 2. All records are acknowledged, so the ends of the changelogs are known.
//! 3. The offsets are committed, with the transaction if there is one.
//! 4. Only now may the state be saved or shown to a query.

use std::collections::BTreeMap;

use klamm_client::consumer::CommittedOffset;
use klamm_common::types::TopicPartition;
use klamm_service::{Cx, Timestamp};
use klamm_wire::ErrorCode;

use super::{Phase, Session};
use crate::active::Active;
use crate::flaw::Flaw;
use crate::interrupt::{Interrupt, Result};
use crate::shared::Shared;
use crate::sink::Progress;

/// The least time between two commits while queries wait for committed state.
const QUERY_INTERVAL_MS: i64 = 10;

type Offsets = BTreeMap<TopicPartition, CommittedOffset>;

/// Each has the time at which the commit began.
#[derive(Clone, Debug)]
pub(super) enum Commit {
    Idle,
    Flushing(Timestamp),
    Committing(Timestamp, Offsets),
}

impl Session {
    pub(super) fn is_committing(&self) -> bool {
        !matches!(self.commit, Commit::Idle)
    }

    pub(super) fn is_committed(&self) -> bool {
        !self.is_committing() && !self.active.values().any(Active::needs_commit)
    }

    pub(super) fn commit_at(&self, shared: &Shared) -> Option<Timestamp> {
        if self.is_committing() || self.is_committed() {
            return None;
        }
        let is_urgent = self.phase == Phase::Draining
            || self.revoking.is_some()
            || self.active.values().any(|active| active.is_dirty && active.replica.is_full());
        let interval_ms = match shared.config.commit_interval() {
            _ if is_urgent => 0,
            interval_ms if shared.queries.is_waiting() => interval_ms.min(QUERY_INTERVAL_MS),
            interval_ms => interval_ms,
        };
        Some(self.committed_at.after_ms(interval_ms))
    }

    pub(super) fn maybe_commit<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        let now = cx.now.monotonic;
        if self.commit_at(shared).is_none_or(|at| at > now) {
            return Ok(());
        }
        self.each_task(cx, shared, |active, io| match active.is_dirty {
            true => Ok(active.replica.task.flush(io)?),
            false => Ok(()),
        })?;
        if shared.config.has_flaw(Flaw::OffsetsBeforeAcks) && !shared.config.is_transactional() {
            return self.commit_offsets(cx, shared, now);
        }
        self.commit = Commit::Flushing(now);
        self.sink.flush(cx);
        Ok(())
    }

    /// `committed` is the result of a commit without a transaction.
    pub(super) fn continue_commit<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        shared: &mut Shared,
        committed: Option<ErrorCode>,
    ) -> Result {
        while let Some(progress) = self.sink.progress(cx, shared)? {
            match (progress, &self.commit) {
                (Progress::Flushed, Commit::Flushing(began)) => self.commit_offsets(cx, shared, *began)?,
                (Progress::Committed, _) => self.on_committed(cx, shared),
                (Progress::Flushed, _) => {}
            }
        }
        match (committed, &self.commit) {
            (Some(ErrorCode::NONE), _) => self.on_committed(cx, shared),
            // The member's epoch has changed before the request was sent, or the coordinator has not answered.
            (
                Some(ErrorCode::ILLEGAL_GENERATION | ErrorCode::REQUEST_TIMED_OUT),
                Commit::Committing(began, _),
            ) => {
                self.commit_offsets(cx, shared, *began)?;
            }
            (Some(code), _) => {
                return Err(Interrupt::of_code(code, format!("cannot commit the offsets: {code}")));
            }
            (None, _) => {}
        }
        Ok(())
    }

    /// When committed state is due to be saved.
    pub(super) fn save_at(&self) -> Option<Timestamp> {
        let restoring = self.restorer.tasks.values().map(|it| &it.replica);
        let mut replicas = restoring.chain(self.active.values().map(|active| &active.replica));
        let is_clean = !self.active.values().any(|active| active.is_dirty);
        (is_clean && replicas.any(|replica| replica.is_unsaved)).then_some(self.save_at)
    }

    /// Saves all tasks at the interval, and in between those whose memory is full.
    pub(super) fn save<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) -> Result {
        let is_due = self.save_at().is_some_and(|at| at <= cx.now.monotonic);
        if is_due {
            self.save_at = cx.now.monotonic.after_ms(shared.config.checkpoint_interval_ms.into());
        }
        let clean =
            self.active.values_mut().filter(|active| !active.is_dirty).map(|active| &mut active.replica);
        let replicas = clean.chain(self.restorer.tasks.values_mut().map(|it| &mut it.replica));
        let mut has_written = false;
        for replica in replicas.filter(|replica| replica.is_unsaved && (is_due || replica.is_full())) {
            replica.save(cx, shared)?;
            has_written |= replica.has_stores();
        }
        if has_written {
            cx.store.commit()?;
            shared.counters.checkpoints += 1;
        }
        Ok(())
    }

    fn commit_offsets<C>(&mut self, cx: &mut Cx<'_, C>, shared: &Shared, began: Timestamp) -> Result {
        let Some(member) = self.member.machine().group().group_metadata() else {
            return Err(Interrupt::Rejoin("the thread is no longer a member of the group".into()));
        };
        let mut offsets = Offsets::new();
        for active in self.active.values_mut().filter(|active| active.needs_commit()) {
            for log in &mut active.replica.logs {
                log.offset = log.offset.max(self.sink.end(&log.partition));
            }
            for queue in &active.queues {
                let offset = queue.position().expect("a task that has started has positions");
                let metadata = active.replica.commit_metadata(queue.input);
                offsets
                    .insert(queue.partition.clone(), CommittedOffset { offset, leader_epoch: -1, metadata });
            }
        }
        if shared.config.is_transactional() {
            self.sink.commit(cx, member, &offsets);
        } else {
            self.source.commit(cx, member, offsets.clone());
        }
        self.commit = Commit::Committing(began, offsets);
        Ok(())
    }

    fn on_committed<C>(&mut self, cx: &mut Cx<'_, C>, shared: &mut Shared) {
        let Commit::Committing(began, offsets) = std::mem::replace(&mut self.commit, Commit::Idle) else {
            return;
        };
        for active in self.active.values_mut() {
            active.replica.is_unsaved |= std::mem::take(&mut active.is_dirty);
            for queue in &mut active.queues {
                let Some(committed) = offsets.get(&queue.partition) else { continue };
                queue.committed = Some(committed.offset);
                if active.replica.task.subtopology().inputs[queue.input].repartition.is_some() {
                    shared.topics.purge(&queue.partition, committed.offset);
                }
            }
        }
        self.committed_at = cx.now.monotonic;
        shared.counters.on_commit(self.committed_at.since(began));
    }
}
