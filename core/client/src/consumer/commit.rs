//! Committing: on command, every `auto.commit.interval.ms`, before a rebalance, at the end.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use klamm_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use klamm_wire::messages::{OffsetCommitRequest, OffsetCommitResponse};
use klamm_wire::{ApiKey, ErrorCode, Str};

use super::group::Group;
use super::revocation::Revocation;
use super::subscription::Position;
use super::{
    Closing, CommittedOffset, Consumer, ConsumerError, ConsumerEvent, ConsumerOutcome, Effects, RequestId,
    Tag,
};
use crate::producer::GroupOffsets;
use crate::{ErrorClass, emit};
use klamm_common::sorted::{SortedMap, btree_map};
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{LeaderEpoch, Offset, TopicPartition};

/// The last version that names topics; later ones carry their ids.
const LAST_VERSION_WITH_NAMES: i16 = 9;

/// Next offset and leader epoch by partition.
pub(super) type Offsets = BTreeMap<TopicPartition, (Offset, LeaderEpoch)>;

/// A commit that waits for the coordinator, or for a retry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PendingCommit {
    /// Those with a greater number began later.
    pub(super) number: u64,
    /// The owner's name for it, if it has one.
    id: Option<RequestId>,
    /// The [`Consumer::commit_term`] that it began in: in another one, the partitions may have had another owner since.
    term: (Str, i64),
    /// The generation or member epoch of the last attempt.
    sent_in: i32,
    metadata: BTreeMap<TopicPartition, Str>,
    pub(super) offsets: Offsets,
    pub(super) automatic: bool,
    failures: u32,
    retry_at: Timestamp,
    /// Given up then; an automatic one is overtaken by the next instead.
    deadline: Timestamp,
}

impl Consumer {
    /// Positions of everything that was handed out, as far as they are not committed.
    pub(super) fn uncommitted(&self) -> Offsets {
        let is_released = self.revocation.as_ref().is_some_and(Revocation::is_committing);
        let known = |state: &super::PartitionState| {
            state.position == Position::At && !(is_released && state.is_revoking)
        };
        let all = self.partitions.iter().filter(|(_, state)| known(state));
        let offsets = all.map(|(name, state)| (name.clone(), (state.next, state.leader_epoch)));
        btree_map(offsets.filter(|(name, (offset, _))| self.committed.get(name) != Some(offset)))
    }

    /// The positions behind all records that polls have returned, for [`crate::producer::ProducerCommand::SendOffsets`].
    /// Positions that are known to be committed are left out.
    ///
    /// `None` without a group, and while a subscribed consumer is not a member: others may have its partitions then. Abort
    /// the transaction if partitions are revoked or lost between its first poll and this call.
    pub fn group_offsets(&self) -> Option<GroupOffsets> {
        let offsets = self.uncommitted();
        match self.group_metadata() {
            Some(member) => Some(member.with_offsets(offsets)),
            None if self.is_subscribed() => None,
            None => {
                let group_id = self.config.group.as_ref()?.group_id.clone();
                Some(GroupOffsets { group_id, generation: -1, offsets, ..GroupOffsets::default() })
            }
        }
    }

    /// Records that a transaction has committed these offsets. [`Consumer::rewind`] returns to them from now on.
    pub fn settle(&mut self, offsets: &BTreeMap<TopicPartition, (Offset, LeaderEpoch)>) {
        for (name, (offset, _)) in offsets {
            let Some(state) = self.partitions.get_unplanned(name) else { continue };
            // The log may have changed since, and the position gone back: what stands there now is not settled.
            state.settled = (*offset).min(state.next);
            if state.settled == *offset {
                self.committed.insert(name.clone(), *offset);
            }
        }
    }

    /// Hands out again what was handed out since positions were committed last, by [`Consumer::settle`], or since it began.
    ///
    /// The group is not asked: a coordinator that has not heard of its successor would name an offset from before.
    /// [`crate::ClientMachine::next_deadline`] changes.
    pub fn rewind(&mut self) {
        let behind = self.partitions.iter().filter(|(_, state)| state.position == Position::At);
        let behind = behind.filter(|(_, state)| state.settled < state.next);
        let behind: Vec<_> = behind.map(|(name, state)| (name.clone(), state.settled)).collect();
        for (name, offset) in behind {
            self.partitions.rewind(&name, offset);
        }
    }

    /// Takes a commit in hand; with nothing to commit it is done at once.
    pub(super) fn begin_commit(&mut self, now: Now, offsets: Offsets, automatic: bool, fx: &mut Effects) {
        if offsets.is_empty() {
            if !automatic {
                let offsets = BTreeMap::new();
                let error = ErrorCode::NONE;
                fx.push(emit(ConsumerOutcome::Committed { offsets, error, automatic }));
            }
            return;
        }
        let timeout_ms = i64::from(self.config.cluster.request_timeout_ms);
        self.commits_begun += 1;
        self.commits.push_back(PendingCommit {
            number: self.commits_begun,
            id: None,
            term: self.commit_term(),
            sent_in: -1,
            metadata: BTreeMap::new(),
            offsets,
            automatic,
            failures: 0,
            retry_at: Timestamp::default(),
            deadline: now.monotonic.after_ms(timeout_ms),
        });
    }

    pub(super) fn begin_named_commit(
        &mut self,
        now: Now,
        id: RequestId,
        given: Option<BTreeMap<TopicPartition, CommittedOffset>>,
        fx: &mut Effects,
    ) {
        let offsets = match &given {
            Some(given) => {
                btree_map(given.iter().map(|(name, it)| (name.clone(), (it.offset, it.leader_epoch))))
            }
            None => self.uncommitted(),
        };
        if offsets.is_empty() {
            return fx.push(emit(ConsumerEvent::Committed(id, ErrorCode::NONE)));
        }
        self.begin_commit(now, offsets, false, fx);
        let commit = self.commits.back_mut().expect("it has just begun");
        commit.id = Some(id);
        commit.metadata = btree_map(given.into_iter().flatten().map(|(name, it)| (name, it.metadata)));
    }

    /// Begins the automatic commit, and sends all commits, because a join or a leave follows.
    pub(super) fn commit_last(&mut self, now: Now, fx: &mut Effects) {
        if self.auto_commits() {
            self.begin_commit(now, self.uncommitted(), true, fx);
        }
        self.send_commits(now, true, fx);
    }

    /// Whether a commit with this number or a lower one has not ended.
    pub(super) fn has_commits_up_to(&self, last: u64) -> bool {
        let first_waiting = self.commits.front().map(|commit| &commit.number);
        first_waiting.into_iter().chain(self.commits_in_flight.first()).any(|number| *number <= last)
    }

    /// Begins an automatic commit when one is due. Called while the owner polls: what was handed out before is
    /// processed by then.
    pub(super) fn maybe_auto_commit(&mut self, now: Now, fx: &mut Effects) {
        if !self.auto_commits() || self.auto_commit_at > now.monotonic {
            return;
        }
        self.auto_commit_at = now.monotonic.after_ms(i64::from(self.config.auto_commit_interval_ms));
        if self.commits.iter().any(|commit| commit.automatic) {
            return; // the last one still waits
        }
        let offsets = self.uncommitted();
        self.begin_commit(now, offsets, true, fx);
    }

    pub(super) fn auto_commits(&self) -> bool {
        self.config.enable_auto_commit && self.config.group.is_some()
    }

    /// Sends commits that wait, in order: one after the other, because one that is lost is sent again.
    pub(super) fn maybe_send_commits(&mut self, now: Now, fx: &mut Effects) {
        self.send_commits(now, false, fx);
    }

    /// As [`Consumer::maybe_send_commits`]. If they are the last, because a join or a farewell follows, none waits for the one before:
    /// what is sent behind those is refused.
    pub(super) fn send_commits(&mut self, now: Now, are_last: bool, fx: &mut Effects) {
        while let Some(first) = self.commits.front() {
            if first.term != self.commit_term() {
                let stale = self.commits.pop_front().expect("there is a first one");
                if !stale.automatic {
                    self.finish_commit(stale, ErrorCode::ILLEGAL_GENERATION, fx);
                }
                continue;
            }
            if first.deadline <= now.monotonic {
                let expired = self.commits.pop_front().expect("there is a first one");
                self.finish_commit(expired, ErrorCode::REQUEST_TIMED_OUT, fx);
                continue;
            }
            if first.retry_at > now.monotonic || (!self.commits_in_flight.is_empty() && !are_last) {
                return;
            }
            let Some(node) = self.coordinator(now, are_last, fx) else { return };
            let Some(version) = self.cluster.version(&node, ApiKey::OffsetCommit, LAST_VERSION_WITH_NAMES)
            else {
                let unsupported = self.commits.pop_front().expect("there is a first one");
                self.finish_commit(unsupported, ErrorCode::UNSUPPORTED_VERSION, fx);
                return self.report(ConsumerError::Unsupported(ApiKey::OffsetCommit), fx);
            };
            let mut commit = self.commits.pop_front().expect("there is a first one");
            let request = self.commit_request(&commit, version);
            commit.sent_in = request.generation_id_or_member_epoch;
            self.commits_in_flight.insert(commit.number);
            self.cluster.send(now, &node, Tag::Commit(commit), version, request.into(), fx);
        }
    }

    fn commit_request(&self, commit: &PendingCommit, version: i16) -> OffsetCommitRequest {
        let group = self.config.group.as_ref().expect("only groups commit");
        let mut topics: SortedMap<Str, Vec<OffsetCommitRequestPartition>> = SortedMap::new();
        for (name, (offset, leader_epoch)) in &commit.offsets {
            topics.entry(name.topic.clone()).or_default().push(OffsetCommitRequestPartition {
                partition_index: name.partition,
                committed_offset: *offset,
                committed_leader_epoch: *leader_epoch,
                committed_metadata: Some(commit.metadata.get(name).cloned().unwrap_or_default()),
            });
        }
        let by_name =
            |(name, partitions)| OffsetCommitRequestTopic { name, partitions, ..Default::default() };
        let (member_id, generation) = self.identity();
        OffsetCommitRequest {
            group_id: group.group_id.clone(),
            generation_id_or_member_epoch: generation,
            member_id,
            group_instance_id: group.instance_id.clone().filter(|_| version >= 7 && generation >= 0),
            topics: topics.into_iter().map(by_name).collect(),
            ..Default::default()
        }
    }

    pub(super) fn on_commit_answered(
        &mut self,
        now: Now,
        commit: PendingCommit,
        response: &OffsetCommitResponse,
        fx: &mut Effects,
    ) {
        let codes = response.topics.iter().flat_map(|topic| &topic.partitions).map(|p| p.error_code);
        let worst = codes
            .filter(|code| *code != ErrorCode::NONE)
            .max_by_key(|code| (ErrorClass::of(*code) == ErrorClass::Fatal, core::cmp::Reverse(code.0)));
        let Some(code) = worst else {
            return self.finish_commit(commit, ErrorCode::NONE, fx);
        };
        if ErrorClass::of(code).is_retriable() {
            if ErrorClass::of(code) == ErrorClass::FindCoordinator {
                self.forget_coordinator(now);
            }
            return self.retry_commit(now, commit);
        }
        if commit.term == self.commit_term() {
            self.on_commit_rejected(now, code, fx);
            if code == ErrorCode::STALE_MEMBER_EPOCH && self.may_commit_in_next_epoch(&commit) {
                return self.retry_commit(now, commit);
            }
        }
        self.finish_commit(commit, code, fx);
    }

    /// Whether a commit with a stale member epoch can be repeated: the member still owns the partitions, and learns its epoch.
    fn may_commit_in_next_epoch(&self, commit: &PendingCommit) -> bool {
        matches!(self.group, Group::Consumer(_))
            && self.is_subscribed()
            && (self.closing == Closing::No || self.identity().1 != commit.sent_in)
            && commit.offsets.keys().all(|name| self.partitions.contains(name))
    }

    /// The coordinator may or may not have it; committing the same offsets again does no harm.
    pub(super) fn retry_commit(&mut self, now: Now, mut commit: PendingCommit) {
        commit.failures += 1;
        commit.retry_at = self.cluster.retry_at(now, commit.failures);
        // A later commit of the same partition must stay later.
        let place = self.commits.partition_point(|other| other.number < commit.number);
        self.commits.insert(place, commit);
    }

    pub(super) fn finish_commit(&mut self, commit: PendingCommit, error: ErrorCode, fx: &mut Effects) {
        let automatic = commit.automatic;
        let offsets: BTreeMap<TopicPartition, Offset> =
            btree_map(commit.offsets.into_iter().map(|(name, (offset, _))| (name, offset)));
        if error == ErrorCode::NONE {
            let ours = |name: &TopicPartition| self.partitions.contains(name);
            let kept = offsets.iter().filter(|(name, _)| ours(name));
            self.committed.extend(kept.map(|(name, offset)| (name.clone(), *offset)));
        }
        self.metrics.commits += u64::from(error == ErrorCode::NONE);
        self.metrics.failed_commits += u64::from(error != ErrorCode::NONE);
        fx.push(match commit.id {
            Some(id) => emit(ConsumerEvent::Committed(id, error)),
            None => emit(ConsumerOutcome::Committed { offsets, error, automatic }),
        });
    }

    pub(super) fn next_commit_deadline(&self) -> Option<Timestamp> {
        let first = self.commits.front();
        let next = first.filter(|_| self.commits_in_flight.is_empty());
        let send = next.and_then(|first| self.coordinator_free_at(first.retry_at));
        let expiry = first.map(|first| first.deadline);
        let due = self.auto_commits()
            && self.closing == Closing::No
            && self.is_polling()
            && !self.partitions.is_empty();
        [send, expiry, due.then_some(self.auto_commit_at)].into_iter().flatten().min()
    }
}
