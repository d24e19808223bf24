//! Getting the batch at the end of a log when no leader can send it.
//!
//! One log decides which batch belongs there: the leader's, or without a leader this replica's former one. If that log has no intact
//! copy, every replica is asked for one, this one first.

use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::messages::Response;

use super::reads::Searcher;
use super::wire::{self, Lookup};
use super::{NEXT_STEP_MS, RepairBug};
use crate::edge::{Channel, Effects, Purpose};
use crate::log::{Found, Wanted};
use crate::node::peers::{Lost, PeerCall};
use crate::node::{Node, Phase, replication};
use crate::peer::Outgoing;
use crate::replica::Marks;
use crate::time::Now;
use crate::types::{BrokerId, LeaderEpoch, Offset, TopicIdPartition};

/// One attempt to extend a log. It travels with its request or read, of which it has one at a time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Attempt {
    id: TopicIdPartition,
    /// The log end offset and the latest epoch. The result is dropped if either has changed.
    position: (Offset, Option<LeaderEpoch>),
    leader: Option<(BrokerId, LeaderEpoch)>,
    /// The leader's.
    high_watermark: Offset,
    /// Known once the deciding log has been searched.
    wanted: Option<Wanted>,
    /// The replicas that have not been asked. The last one is next.
    unasked: Vec<BrokerId>,
    /// A replica could not say whether it has a copy.
    is_inconclusive: bool,
    /// The lowest log start offset of the replicas that have deleted the batch.
    deleted_end: Option<Offset>,
}

impl Node {
    /// The leader cannot send the records at the end of this follower's log.
    pub(crate) fn on_corrupt_fetch(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let Some(leader @ (broker, leader_epoch)) = self.followed(id) else { return };
        if self.phase != Phase::Serving || self.repairs.has_bug(RepairBug::DiscardsReplacedData) {
            return;
        }
        let Some(attempt) = self.begin_attempt(now, id, Some(leader)) else { return };
        let offset = attempt.position.0;
        self.ask_replica(now, fx, broker, &Lookup::Leader { offset, leader_epoch }, attempt);
    }

    /// Looks for the next batch of a log that has no leader.
    pub(super) fn restore_next(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        let partition = self.partitions.get_mut(&id).expect("the log is in a repair");
        match partition.log.former_start() {
            Some(start) if start > partition.log.log_end_offset() => {
                return self.skip_deleted(now, fx, id, start);
            }
            Some(start) => {
                let marks = Marks { high_watermark: start, log_start_offset: start };
                partition.on_leader_marks(&mut self.env.cx(now, fx), marks);
                self.restore_log_start(now, fx, id);
            }
            None => {}
        }

        let Some(attempt) = self.begin_attempt(now, id, None) else { return };
        match self.partitions[&id].log.search_former(&self.env.config) {
            Some(search) => self.begin_search(now, fx, id, search, Searcher::Own(attempt)),
            None => self.on_not_found(now, fx, &attempt),
        }
    }

    /// Lets a log that restores itself continue behind records that were deleted on purpose.
    fn skip_deleted(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition, start: Offset) {
        let partition = self.partitions.get_mut(&id).expect("the log is in a repair");
        assert!(start > partition.log.log_end_offset(), "only records that the log lacks are skipped");
        partition.reset_to(&mut self.env.cx(now, fx), start);
        self.lower_recovery_point(now, fx, id);
    }

    /// The leader that this replica follows, and its epoch.
    fn followed(&self, id: TopicIdPartition) -> Option<(BrokerId, LeaderEpoch)> {
        let follower = self.partitions.get(&id)?.follower()?;
        Some((follower.leader?, follower.epoch))
    }

    fn position(&self, id: TopicIdPartition) -> (Offset, Option<LeaderEpoch>) {
        let log = &self.partitions[&id].log;
        (log.log_end_offset(), log.latest_epoch())
    }

    /// `None` while another attempt runs, or after one has failed recently.
    fn begin_attempt(
        &mut self,
        now: Now,
        id: TopicIdPartition,
        leader: Option<(BrokerId, LeaderEpoch)>,
    ) -> Option<Attempt> {
        let me = self.env.config.node_id;
        let others = self.env.image.partition(id)?.replicas.iter().copied().filter(|other| *other != me);
        let unasked = others.chain([me]).collect();

        let position = self.position(id);
        let repair = self.repairs.of(id);
        if repair.is_attempting || now.monotonic < repair.retry_at {
            return None;
        }
        repair.is_attempting = true;
        Some(Attempt {
            id,
            position,
            leader,
            high_watermark: -1,
            wanted: None,
            unasked,
            is_inconclusive: false,
            deleted_end: None,
        })
    }

    fn ask_replica(
        &mut self,
        now: Now,
        fx: &mut Effects,
        replica: BrokerId,
        lookup: &Lookup,
        attempt: Attempt,
    ) {
        // A fenced broker is down or starting, and its answer could take a whole request timeout.
        let is_online = self.env.image.brokers.get(&replica).is_some_and(|broker| !broker.fenced);
        let Some(address) = self.broker_address(replica).filter(|_| is_online) else {
            return self.on_found(now, fx, attempt, Found::Unknown);
        };

        let request = Outgoing {
            // A search can take seconds, so it must not hold up the fetches of other partitions.
            channel: Channel { node: replica, purpose: Purpose::Survey },
            address,
            api_version: wire::VERSION,
            body: lookup.request(self.env.config.node_id, attempt.id).into(),
            timeout_ms: self.env.config.request_timeout_ms,
        };
        self.ask(now, fx, request, PeerCall::Lookup(attempt.into()));
    }

    /// Another replica has answered a lookup, or the answer is lost.
    pub(crate) fn on_lookup_answer(
        &mut self,
        now: Now,
        fx: &mut Effects,
        mut attempt: Attempt,
        answer: Result<Response, Lost>,
    ) {
        let (found, high_watermark) =
            answer.and_then(replication::fetch_in).map_or((Found::Unknown, -1), wire::found_in);
        if attempt.wanted.is_none() {
            attempt.high_watermark = high_watermark;
        }
        self.on_found(now, fx, attempt, found);
    }

    /// A search has ended, here or on another replica.
    pub(super) fn on_found(&mut self, now: Now, fx: &mut Effects, mut attempt: Attempt, found: Found) {
        let id = attempt.id;
        if !self.is_current(&attempt) {
            if let Some(repair) = self.repairs.all.get_mut(&id) {
                repair.is_attempting = false;
            }
            return;
        }

        match found {
            Found::Batches(batches) => return self.append_found(now, fx, &attempt, batches),
            // The former log has no known end, and a request has a limit for its numbers.
            Found::Damaged(wanted) if attempt.wanted.is_none() => {
                attempt.wanted = Some(Wanted { end: wanted.end.min(Offset::MAX / 4), ..wanted });
            }
            Found::Nothing => {}
            Found::Deleted(end) => {
                attempt.deleted_end = Some(attempt.deleted_end.map_or(end, |other| other.min(end)))
            }
            Found::Damaged(_) | Found::Unknown => attempt.is_inconclusive = true,
        }

        match (attempt.wanted.clone(), attempt.unasked.pop()) {
            (Some(wanted), Some(replica)) if replica == self.env.config.node_id => {
                let search = self.partitions[&id].log.search_copies(&self.env.config, wanted);
                self.begin_search(now, fx, id, search, Searcher::Own(attempt));
            }
            (Some(wanted), Some(replica)) => {
                self.ask_replica(now, fx, replica, &Lookup::Copy(wanted), attempt)
            }
            _ => self.on_not_found(now, fx, &attempt),
        }
    }

    /// Whether the log and the role of the replica are what they were when the attempt began.
    fn is_current(&self, attempt: &Attempt) -> bool {
        let id = attempt.id;
        let has_same_source = || match attempt.leader {
            Some(leader) => self.followed(id) == Some(leader) && self.partitions[&id].is_usable(),
            None => self.restores_itself(id),
        };
        self.is_searchable(id) && self.position(id) == attempt.position && has_same_source()
    }

    fn append_found(&mut self, now: Now, fx: &mut Effects, attempt: &Attempt, batches: Bytes) {
        let id = attempt.id;
        let partition = self.partitions.get_mut(&id).expect("the attempt is current");
        let cx = &mut self.env.cx(now, fx);
        match attempt.leader {
            Some(_) => partition.log.begin_copy(cx, &batches, attempt.high_watermark),
            None => partition.log.begin_restoring(cx),
        }

        // The searches have compared the epoch of every batch.
        let any_epoch = LeaderEpoch::MAX;
        if let Some(start) = partition.log.begins_below(&batches) {
            let log_start_offset = partition.log.log_start_offset();
            let marks = Marks { high_watermark: log_start_offset, log_start_offset };
            partition.begin_with(cx, start, batches, any_epoch, marks);
            self.lower_recovery_point(now, fx, id);
        } else if partition.log.append_as_follower(cx, batches, any_epoch).is_err() {
            return self.on_not_found(now, fx, attempt);
        }

        self.repairs.of(id).on_progress(now);
        self.agenda.look_at(id);
        self.arm_repair(now, id, NEXT_STEP_MS);
    }

    fn on_not_found(&mut self, now: Now, fx: &mut Effects, attempt: &Attempt) {
        let repair = self.repairs.of(attempt.id);
        let is_decided = attempt.leader.is_none() && !attempt.is_inconclusive;
        if let Some(start) = attempt.deleted_end.filter(|end| is_decided && *end > attempt.position.0) {
            // This replica had missed the deletion.
            repair.on_progress(now);
            return self.skip_deleted(now, fx, attempt.id, start);
        }

        repair.is_attempting = false;
        repair.retry_at = repair.backoff.fail(now.monotonic, &mut self.env.rng);
        if attempt.leader.is_none() {
            self.conclude_restoring(now, fx, attempt.id, attempt.is_inconclusive);
        }
    }
}
