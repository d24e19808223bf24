//! The disk reads of repairs, and lookups that other replicas ask for. They share the scrubber's lane, which bypasses all caches.

use alloc::boxed::Box;
use alloc::vec;

use klamm_wire::ErrorCode;
use klamm_wire::messages::{FetchRequest, FetchResponse, Response};

use super::recover::Attempt;
use super::wire::{self, Lookup};
use crate::connection::{Call, Ticket};
use crate::disk::{DiskDone, DiskError, DiskStep, Owner, StepDone};
use crate::edge::Effects;
use crate::log::{Found, Replaced, ScrubFault, ScrubStep, Search, SearchStep};
use crate::node::{Node, Phase};
use crate::security::acl::{CLUSTER, Operation, ResourceType};
use crate::time::Now;
use crate::types::TopicIdPartition;

/// Who waits for an operation in the scrubber's lane.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Reader {
    Scrubber,
    Search(Box<Search>, Searcher),
    /// The listing from which a review of the kept files begins.
    Review,
    ReadBack(Replaced),
}

/// Who gets the result of a search.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Searcher {
    Own(Attempt),
    Peer(Ticket),
}

impl Node {
    /// Submits a step to the scrubber's lane, whose operations complete in order.
    pub(crate) fn read_uncached(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        step: DiskStep,
        reader: Reader,
    ) {
        self.repairs.readers.push_back(reader);
        self.env.cx(now, fx).disk(Owner::Scrub(id), vec![step]);
    }

    /// The oldest operation of the scrubber's lane has completed.
    pub(crate) fn on_uncached_read(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        result: Result<DiskDone, DiskError>,
    ) {
        match self.repairs.readers.pop_front().expect("the disk answered a read that was not asked for") {
            Reader::Scrubber => self.on_scrub_read(now, fx, id, result),
            _ if self.phase != Phase::Serving => {}
            Reader::Search(mut search, searcher) => match search.advance(result) {
                SearchStep::Disk(step) if self.is_searchable(id) => {
                    self.read_uncached(now, fx, id, step, Reader::Search(search, searcher));
                }
                SearchStep::Done(found) if self.is_searchable(id) => {
                    self.partitions.get_mut(&id).expect("it is open").log.end_salvage_search(*search);
                    self.on_searched(now, fx, id, searcher, found);
                }
                // The directory may belong to another topic by now.
                _ => self.on_searched(now, fx, id, searcher, Found::Unknown),
            },
            Reader::Review => self.on_review_listing(now, fx, id, result),
            Reader::ReadBack(replaced) => self.on_read_back(now, fx, id, replaced, result),
        }
    }

    /// Whether a replica's files are at rest, apart from appends and compaction.
    pub(super) fn is_searchable(&self, id: TopicIdPartition) -> bool {
        self.partitions.get(&id).is_some_and(|partition| {
            partition.log.is_open() && self.directories[usize::from(partition.dir)].is_online()
        })
    }

    pub(super) fn begin_search(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        search: Search,
        searcher: Searcher,
    ) {
        self.read_uncached(now, fx, id, search.first_step(), Reader::Search(search.into(), searcher));
    }

    fn on_searched(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        searcher: Searcher,
        found: Found,
    ) {
        match searcher {
            Searcher::Own(attempt) => self.on_found(now, fx, attempt, found),
            Searcher::Peer(ticket) => {
                let high_watermark =
                    self.partitions.get(&id).map_or(-1, |partition| partition.high_watermark());
                self.answer(fx, ticket, wire::response(id, found, high_watermark));
            }
        }
    }

    /// Serves another replica's lookup. It needs the permission of a follower, and changes nothing.
    pub(crate) fn serve_lookup(
        &mut self,
        now: Now,
        fx: &mut Effects,
        call: &Call,
        request: &FetchRequest,
    ) -> Option<Response> {
        let Some((id, lookup)) = Lookup::parse(request) else {
            return Some(
                FetchResponse { error_code: ErrorCode::INVALID_REQUEST, ..Default::default() }.into(),
            );
        };
        if !self.may(fx, call, Operation::ClusterAction, ResourceType::Cluster, CLUSTER) {
            return Some(wire::refusal(id, ErrorCode::TOPIC_AUTHORIZATION_FAILED));
        }
        // The image has no metadata partition, so its log is never served here.
        if self.env.image.partition(id).is_none() || !self.is_searchable(id) {
            return Some(wire::refusal(id, ErrorCode::NOT_LEADER_OR_FOLLOWER));
        }

        let (partition, config) = (&self.partitions[&id], &self.env.config);
        let search = match lookup {
            Lookup::Leader { offset, leader_epoch } => match partition.check_leader(leader_epoch) {
                Ok(_) => partition.log.search_segments(config, offset),
                Err(error) => return Some(wire::refusal(id, error)),
            },
            Lookup::Copy(wanted) => partition.log.search_copies(config, wanted),
        };
        self.begin_search(now, fx, id, search, Searcher::Peer(call.ticket));
        None
    }

    /// Looks for kept files whose records the log has again.
    pub(super) fn begin_review(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition) {
        self.repairs.of(id).is_reviewing = true;
        self.read_uncached(now, fx, id, self.partitions[&id].log.listing(), Reader::Review);
    }

    fn on_review_listing(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        result: Result<DiskDone, DiskError>,
    ) {
        let replaced = match (result.as_deref(), self.partitions.get_mut(&id)) {
            (Ok([StepDone::Listed(entries)]), Some(partition)) => {
                partition.log.review(&mut self.env.cx(now, fx), entries)
            }
            _ => None,
        };
        match replaced {
            Some(replaced) => self.continue_read_back(now, fx, id, replaced),
            None => self.end_review(id),
        }
    }

    fn continue_read_back(&mut self, now: Now, fx: &mut Effects, id: TopicIdPartition, replaced: Replaced) {
        let log = &mut self.partitions.get_mut(&id).expect("the log was just read").log;
        match log.next_read_back(&mut self.env.cx(now, fx), &replaced) {
            ScrubStep::Read(step) => self.read_uncached(now, fx, id, step, Reader::ReadBack(replaced)),
            ScrubStep::Verified(_) => {
                self.end_review(id);
                self.arm_repair(now, id, super::NEXT_STEP_MS);
            }
            ScrubStep::Wait => self.end_review(id),
            ScrubStep::Failed(fault) => self.on_read_back_fault(fx, id, fault),
        }
    }

    fn on_read_back(
        &mut self,
        now: Now,
        fx: &mut Effects,
        id: TopicIdPartition,
        replaced: Replaced,
        result: Result<DiskDone, DiskError>,
    ) {
        let read = match result.as_deref() {
            Ok([StepDone::Read(bytes)]) => Ok(&bytes[..]),
            Ok(other) => panic!("the disk must answer a read with one content: {other:?}"),
            Err(error) => Err(error.kind),
        };
        let Some(partition) = self.partitions.get_mut(&id) else { return };
        match partition.log.on_read_back(&self.env.config, read) {
            Ok(()) => self.continue_read_back(now, fx, id, replaced),
            Err(fault) => self.on_read_back_fault(fx, id, fault),
        }
    }

    /// The kept file stays. If its replacement is damaged too, the log is repaired once more.
    fn on_read_back_fault(&mut self, fx: &mut Effects, id: TopicIdPartition, fault: ScrubFault) {
        self.end_review(id);
        if let ScrubFault::Corrupt { offset, .. } = fault {
            self.on_damaged(fx, id, offset);
        }
    }

    fn end_review(&mut self, id: TopicIdPartition) {
        if let Some(repair) = self.repairs.all.get_mut(&id) {
            repair.is_reviewing = false;
        }
    }
}
