//! Fetch: records from the memory of the log's tail or from the disk; waits until `min_bytes` are there.

mod parked;

use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::messages::fetch_response::{
    AbortedTransaction, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData,
};
use klamm_wire::messages::{FetchRequest, FetchResponse, Response};
use klamm_wire::{ErrorCode, Str, Uuid};

use super::access;
use super::current_leader::{self, At, CurrentLeaders};
use crate::config::{Config, LEADER_RATE, ReplicaSelector};
use crate::connection::{Call, Ticket};
use crate::cx::Cx;
use crate::edge::{Effects, ListenerKind};
use crate::event::Event;
use crate::figures::Traffic;
use crate::flaw::Flaw;
use crate::log::{self, Read};
use crate::node::Node;
use crate::replica::{
    DelayedFetch, FetchPartition, FetchState, FollowerFetch, Partition, Place, Reader, SessionFetch,
    SessionKey, Throttles, fetch_error, is_current, throttle_bound,
};
use crate::security::acl::{CLUSTER, Operation, ResourceType};
use crate::sorted::SortedSet;
use crate::time::Now;
use crate::timer::Timer;
use crate::types::{BrokerId, Offset, TopicIdPartition};
use parked::{follower_deadline, park};
pub(crate) use parked::{hurry_followers, resume, resume_at, waits_at, wake};

/// Reads what is there. On the listeners of controllers that is the metadata log. Parked until `min_bytes` are, an error shows, or `max_wait_ms` is over.
pub(crate) fn handle(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    mut request: FetchRequest,
) -> Option<Response> {
    if call.peer.kind == ListenerKind::Controller {
        node.ask_quorum(now, fx, call.ticket, call.api_version, request.into());
        return None;
    }
    if crate::node::is_lookup(&request) {
        return node.serve_lookup(now, fx, call, &request);
    }
    let slots = node.env.config.fetch_session_slots;
    if cfg!(feature = "flaws")
        && let Some(next) = node.sessions.next_epoch(request.session_id)
        && (1..next).contains(&request.session_epoch)
        && node.env.config.has_flaw(Flaw::FetchSessionOldEpoch)
    {
        request.session_epoch = next;
    }
    let begun = node.sessions.begin(now.monotonic, slots, &mut node.env.rng, call.api_version, &request);
    let (session, wanted) = match begun {
        Ok(begun) => begun,
        Err(error_code) => {
            return Some(Response::Fetch(FetchResponse { error_code, ..FetchResponse::default() }));
        }
    };
    let reader = reader(call, &request);
    let max_bytes = usize::try_from(request.max_bytes.min(node.env.config.fetch_max_bytes)).unwrap_or(0);
    let deadline = now.monotonic.after_ms(request.max_wait_ms.into());
    let mut fetch = DelayedFetch {
        call: node.has_access_control(call).then(|| call.clone()),
        api_version: call.api_version,
        partitions: wanted.into_iter().map(|fetch| resolve(node, fetch)).collect(),
        session,
        deadline: match reader {
            Reader::Consumer { .. } => deadline,
            Reader::Follower { .. } => deadline.min(follower_deadline(now, node.followers_changed_at)),
        },
        reader,
        min_bytes: usize::try_from(request.min_bytes).unwrap_or(0).min(max_bytes),
        max_bytes,
        awaited: SortedSet::new(),
        bytes: 0,
        others_rest: node.sessions.has_resting(session),
    };
    check_access(node, fx, &mut fetch);
    advance(node, now, fx, call.ticket, fetch)
}

/// Refuses what the reader may not have, also of what was read already: the rules may have changed since.
fn check_access(node: &mut Node, fx: &mut Effects, fetch: &mut DelayedFetch) {
    let Some(call) = &fetch.call else { return };
    let is_follower = matches!(fetch.reader, Reader::Follower { .. });
    let may_all = is_follower && node.may(fx, call, Operation::ClusterAction, ResourceType::Cluster, CLUSTER);
    for wanted in fetch.partitions.iter_mut().filter(|_| !may_all) {
        let checked = match is_follower {
            true => Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            false => access::check_records(node, fx, call, Operation::Read, (&wanted.topic, wanted.topic_id)),
        };
        if let Err(code) = checked {
            if wanted.bytes() > 0 && node.env.config.has_flaw(Flaw::WaitingFetchKeepsAccess) {
                continue;
            }
            wanted.state = FetchState::Done(fetch_error(wanted.partition, code));
        }
    }
}

/// The first version in which clients name their rack.
const RACK_SINCE: i16 = 11;
/// The first version whose clients know `KAFKA_STORAGE_ERROR`. Others look for a leader elsewhere.
const STORAGE_ERROR_SINCE: i16 = 6;
/// In an answer: the one who answers serves the reader.
const NO_REPLICA: BrokerId = -1;

fn reader(call: &Call, request: &FetchRequest) -> Reader {
    let (old, new) = (request.replica_id, &request.replica_state);
    let replica = old.max(new.replica_id);
    if replica >= 0 {
        return Reader::Follower { replica, broker_epoch: new.replica_epoch };
    }
    let place = Place { rack: request.rack_id.clone(), listener: call.peer.listener.clone() };
    let place = Some(place).filter(|_| call.api_version >= RACK_SINCE);
    Reader::Consumer { read_committed: request.isolation_level == 1, place }
}

/// Finds the partition that is meant; a client that names an unknown one gets the error of its version.
fn resolve(node: &Node, fetch: SessionFetch) -> FetchPartition {
    let (id, state) = match node.resolve(&fetch.topic, fetch.topic_id, fetch.partition) {
        Ok((_, id)) => (id, FetchState::Unread),
        Err(code) => {
            let id = TopicIdPartition { topic_id: fetch.topic_id, partition: fetch.partition };
            (id, FetchState::Done(fetch_error(fetch.partition, code)))
        }
    };
    FetchPartition {
        topic: fetch.topic,
        topic_id: fetch.topic_id,
        partition: fetch.partition,
        id,
        current_leader_epoch: fetch.current_leader_epoch,
        fetch_offset: fetch.fetch_offset,
        last_fetched_epoch: fetch.last_fetched_epoch,
        log_start_offset: fetch.log_start_offset,
        max_bytes: fetch.max_bytes,
        state,
        more_follows: false,
        expected: 0,
    }
}

/// Reads on; the answer if there is enough, else the request is parked.
fn advance(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    ticket: Ticket,
    mut fetch: DelayedFetch,
) -> Option<Response> {
    let mut bytes: usize = fetch.partitions.iter().map(FetchPartition::bytes).sum();
    // The disk has brought enough: it is not asked for what else would fit, which would take as long again. The next fetch does.
    // What it is asked for already is waited for, whoever else has news meanwhile.
    let has_enough = fetch.awaited.is_empty() && bytes > 0 && bytes >= fetch.min_bytes;
    let bytes_max = if has_enough { bytes } else { fetch.max_bytes };
    let mut waits = false;
    for index in 0..fetch.partitions.len() {
        if fetch.partitions[index].state != FetchState::Unread {
            continue;
        }
        // What the disk is asked for may fill the answer. Whether there is room for more shows when it is here.
        if waits && bytes >= bytes_max {
            break;
        }
        bytes += look(node, now, fx, &mut fetch, index, (bytes, bytes_max));
        waits |= fetch.partitions[index].state == FetchState::Pending;
    }
    if fetch.may_answer(now) {
        node.env.timers.cancel(&Timer::Request(ticket));
        if matches!(fetch.reader, Reader::Follower { .. }) {
            count_throttled(node, now, &fetch);
        }
        check_access(node, fx, &mut fetch);
        return Some(answer(node, ticket, fetch));
    }
    park(node, now, ticket, fetch);
    None
}

/// Reads one partition, beside so many bytes of the others and up to so many in all; how many more it brings, or is going to.
fn look(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    fetch: &mut DelayedFetch,
    index: usize,
    (others, bytes_max): (usize, usize),
) -> usize {
    let room = bytes_max.saturating_sub(others);
    let wanted = &fetch.partitions[index];
    let (mut more_follows, mut expected) = (false, 0);
    let state = match node.partitions.get_mut(&wanted.id) {
        None => FetchState::Done(fetch_error(wanted.partition, node.offline.error_of(wanted.id))),
        Some(partition) => {
            let mut cx = node.env.cx(now, fx);
            // A replica that is copied too fast is given nothing, and no error.
            let room = match is_too_fast(&cx, &node.throttles, partition, &fetch.reader) {
                true => Room::None,
                false => Room::Bytes { room, first: others == 0 },
            };
            let end = readable_end(&cx, partition, &fetch.reader);
            let mut next_offset = None;
            let state = read(&mut cx, partition, wanted, &fetch.reader, room, &mut next_offset);
            partition.traffic.fetches += 1;
            if let FetchState::Done(data) = &state {
                partition.traffic.failed_fetches += u64::from(data.error_code.is_error());
            }
            more_follows = partition.log.is_in_older_segment(wanted.fetch_offset, end)
                || next_offset.is_some_and(|next| next < end);
            if state == FetchState::Pending {
                let ahead = partition.log.bytes_ahead(wanted.fetch_offset);
                expected = usize::try_from(ahead.min(wanted.max_bytes.into())).unwrap_or(usize::MAX);
            }
            state
        }
    };
    if let Reader::Follower { replica, broker_epoch } = fetch.reader
        && tells_progress(&node.env.config, &state)
    {
        let FetchPartition { id, fetch_offset, log_start_offset, .. } = *wanted;
        let progress = FollowerFetch { replica, broker_epoch, fetch_offset, log_start_offset };
        node.on_follower_fetch(now, fx, id, progress);
    }
    let read = &mut fetch.partitions[index];
    (read.state, read.more_follows) = (state, more_follows);
    read.expected = expected;
    read.bytes()
}

/// Whether a follower's offset says what it holds: not if its history differs, or could not be compared.
fn tells_progress(config: &Config, state: &FetchState) -> bool {
    match state {
        FetchState::Done(_) if config.has_flaw(Flaw::DivergingFetchCounts) => true,
        FetchState::Done(data) => data.error_code.is_none() && data.diverging_epoch.end_offset == -1,
        FetchState::Empty(_) | FetchState::Pending => true,
        FetchState::Unread => false,
    }
}

/// Whether a replica may be read by this reader.
///
/// # Errors
/// What it is told: another replica may serve it, or its epoch is over.
fn check_reader(
    cx: &Cx<'_>,
    partition: &Partition,
    wanted: &FetchPartition,
    reader: &Reader,
) -> Result<(), ErrorCode> {
    let epoch = wanted.current_leader_epoch;
    match *reader {
        Reader::Consumer { place: Some(_), .. } => partition.check_replica(epoch),
        Reader::Consumer { place: None, .. } => partition.check_leader(epoch).map(|_| ()),
        Reader::Follower { replica, broker_epoch } => {
            if !cx.config.has_flaw(Flaw::ZombieFetchUnfenced) {
                partition.check_leader(epoch)?;
            }
            let leader = partition.leader().ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
            // What an earlier life of the follower held says nothing about this one.
            let current = is_current(cx.image, replica, broker_epoch);
            if current && leader.is_follower(replica) {
                Ok(())
            } else {
                Err(ErrorCode::NOT_LEADER_OR_FOLLOWER)
            }
        }
    }
}

/// How much of a partition may be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Room {
    /// Nothing for now.
    None,
    /// So many bytes; of the `first` partition with records one batch, however large.
    Bytes { room: usize, first: bool },
}

/// Whether this is a throttled replica out of sync, and such replicas were sent more than may be.
///
/// Kafka: `ReplicaManager.shouldLeaderThrottle`.
fn is_too_fast(cx: &Cx<'_>, throttles: &Throttles, partition: &Partition, reader: &Reader) -> bool {
    let Reader::Follower { replica, .. } = *reader else { return false };
    let is_in_sync = partition.leader().is_none_or(|leader| leader.isr().contains(&replica));
    if is_in_sync || !is_throttled(cx.config, partition) {
        return false;
    }
    let bound = throttle_bound(cx.image, cx.config.node_id, LEADER_RATE);
    crate::probe::reached(LEADER_RATE, throttles.leader.exceeds(cx.now.monotonic, bound))
}

fn is_throttled(config: &Config, partition: &Partition) -> bool {
    partition.config().leader_throttled.contains(partition.id.partition, config.node_id)
}

/// Counts what throttled replicas are sent, those in sync included.
fn count_throttled(node: &mut Node, now: Now, fetch: &DelayedFetch) {
    let throttled = fetch.partitions.iter().filter(|wanted| {
        let partition = node.partitions.get(&wanted.id);
        partition.is_some_and(|partition| is_throttled(&node.env.config, partition))
    });
    let bytes: usize = throttled.map(FetchPartition::bytes).sum();
    if bytes > 0 {
        node.throttles.leader.record(now.monotonic, bytes as u64);
    }
}

/// Whom this reader should ask instead of this leader (KIP-392).
fn preferred_replica(
    cx: &Cx<'_>,
    partition: &Partition,
    reader: &Reader,
    offset: Offset,
) -> Option<BrokerId> {
    match (cx.config.replica_selector, reader) {
        (ReplicaSelector::RackAware, Reader::Consumer { place: Some(place), .. }) => {
            partition.leader()?.preferred_replica(cx, place, offset)
        }
        _ => None,
    }
}

/// The offset before which this reader may see records.
fn readable_end(cx: &Cx<'_>, partition: &Partition, reader: &Reader) -> Offset {
    match reader {
        Reader::Consumer { read_committed: true, .. } => partition.stable_visible_end(cx.config),
        Reader::Consumer { read_committed: false, .. } => partition.visible_end(cx.config),
        Reader::Follower { .. } => partition.log.log_end_offset(),
    }
}

/// What a follower's fetch says about it; `None` of a consumer.
fn follower_fetch(reader: &Reader, wanted: &FetchPartition) -> Option<FollowerFetch> {
    let Reader::Follower { replica, broker_epoch } = *reader else { return None };
    let FetchPartition { fetch_offset, log_start_offset, .. } = *wanted;
    Some(FollowerFetch { replica, broker_epoch, fetch_offset, log_start_offset })
}

/// One partition's part of the answer.
fn read(
    cx: &mut Cx<'_>,
    partition: &mut Partition,
    wanted: &FetchPartition,
    reader: &Reader,
    room: Room,
    next_offset: &mut Option<Offset>,
) -> FetchState {
    let failed = |code| FetchState::Done(fetch_error(wanted.partition, code));
    if let Err(code) = check_reader(cx, partition, wanted, reader) {
        return failed(code);
    }
    let read_committed = matches!(reader, Reader::Consumer { read_committed: true, .. });
    let upper = readable_end(cx, partition, reader);
    let mut data = PartitionData {
        partition_index: wanted.partition,
        high_watermark: partition.high_watermark(),
        last_stable_offset: partition.last_stable_offset(),
        log_start_offset: partition.log.log_start_offset(),
        aborted_transactions: read_committed.then(Vec::new),
        records: Some(Bytes::new().into()),
        ..PartitionData::default()
    };
    if let Some(preferred) = preferred_replica(cx, partition, reader, wanted.fetch_offset) {
        data.preferred_read_replica = preferred;
        return FetchState::Done(data);
    }
    let (start, end) = (partition.log.log_start_offset(), partition.log.log_end_offset());
    if wanted.fetch_offset < start {
        data.error_code = ErrorCode::OFFSET_OUT_OF_RANGE;
        return FetchState::Done(data);
    }
    let compares = wanted.last_fetched_epoch >= 0 && !cx.config.has_flaw(Flaw::ZombieFetchUnfenced);
    if compares {
        let (epoch, end_offset) = partition.log.end_offset_for_epoch(wanted.last_fetched_epoch);
        if end_offset < 0 {
            // Nothing is known that the two could share.
            data.error_code = ErrorCode::OFFSET_OUT_OF_RANGE;
            return FetchState::Done(data);
        }
        let names_no_epoch = cx.config.has_flaw(Flaw::TruncSingleRound);
        let epoch = if names_no_epoch { wanted.last_fetched_epoch } else { epoch };
        if epoch < wanted.last_fetched_epoch || end_offset < wanted.fetch_offset {
            data.diverging_epoch.epoch = epoch;
            data.diverging_epoch.end_offset = end_offset;
            return FetchState::Done(data);
        }
    }
    let follower = follower_fetch(reader, wanted);
    if let (Some(fetch), Some(leader)) = (follower, partition.leader())
        && wanted.last_fetched_epoch < 0
        && leader.must_have_all(cx.config, fetch, start)
    {
        data.error_code = ErrorCode::OFFSET_OUT_OF_RANGE;
        return FetchState::Done(data);
    }
    if let (Some(fetch), Some(leader)) = (follower, partition.leader())
        && (wanted.fetch_offset == start && start > 0 && wanted.last_fetched_epoch >= 0)
        && partition.log.epoch_of(start).is_some_and(|first| wanted.last_fetched_epoch < first)
        && !leader.may_lead_next(cx.config, fetch.replica)
    {
        // It ends where this log begins. What lay before is deleted, and with it what could tell whether the two were the same.
        data.error_code = ErrorCode::OFFSET_OUT_OF_RANGE;
        return FetchState::Done(data);
    }
    // Only now: a follower behind the end of its leader is told where their histories part, not that it is lost.
    if wanted.fetch_offset > end {
        data.error_code = ErrorCode::OFFSET_OUT_OF_RANGE;
        return FetchState::Done(data);
    }
    if let Some(fetch) = follower
        && partition.must_begin_anew(cx.config, fetch)
    {
        let (partition, dropped_end) = (partition.name.clone(), partition.log.dropped_end());
        cx.observe(Event::ReplicaBeginsAnew { partition, replica: fetch.replica, dropped_end });
        // As if the two shared nothing: a follower cuts its log there, and fetches all of this one. One that ends there would find
        // nothing to cut, and ask again.
        if fetch.fetch_offset == start {
            data.error_code = ErrorCode::OFFSET_OUT_OF_RANGE;
            return FetchState::Done(data);
        }
        data.diverging_epoch.epoch = wanted.last_fetched_epoch;
        data.diverging_epoch.end_offset = start;
        return FetchState::Done(data);
    }
    // Between the high watermark and the end: nothing yet, and no error.
    if wanted.fetch_offset >= upper {
        return FetchState::Empty(data);
    }
    let (room, first) = match room {
        Room::None => return FetchState::Empty(data),
        // A full answer reads no further.
        Room::Bytes { room: 0, first: false } => return FetchState::Done(data),
        Room::Bytes { room, first } => (room, first),
    };
    let max_bytes = wanted.max_bytes.min(u32::try_from(room).unwrap_or(u32::MAX));
    match partition.log.read(cx, wanted.fetch_offset, upper, max_bytes, first) {
        // Without a record, if not even the next batch fits beside the others. That is final, too: looking again
        // whenever another partition has news could go on for ever, two partitions bringing news to each other.
        Read::Records { records, next_offset: next, .. } => {
            *next_offset = Some(next).filter(|_| !records.is_empty());
            if read_committed {
                let aborted = partition.log.aborted_in(wanted.fetch_offset, next);
                data.aborted_transactions = Some(aborted.into_iter().map(AbortedTransaction::from).collect());
            }
            // A follower's copy must be what was read: the file may be cut while it is being sent, once another leader is known.
            data.records = Some(if follower.is_some() { records.in_memory() } else { records });
            FetchState::Done(data)
        }
        Read::Pending => FetchState::Pending,
        Read::OutOfRange => {
            data.error_code = ErrorCode::OFFSET_OUT_OF_RANGE;
            FetchState::Done(data)
        }
        Read::Corrupt => failed(ErrorCode::CORRUPT_MESSAGE),
        Read::Failed(_) => failed(ErrorCode::KAFKA_STORAGE_ERROR),
    }
}

impl From<log::AbortedTransaction> for AbortedTransaction {
    fn from(aborted: log::AbortedTransaction) -> Self {
        Self { producer_id: aborted.producer_id, first_offset: aborted.first_offset }
    }
}

fn answer(node: &mut Node, ticket: Ticket, mut fetch: DelayedFetch) -> Response {
    for wanted in &fetch.partitions {
        assert!(
            !matches!(wanted.state, FetchState::Pending | FetchState::Unread),
            "a fetch is answered only when every partition has been read"
        );
    }
    count_bytes(node, &fetch);
    let api_version = fetch.api_version;
    let node_endpoints = tell_leaders(node, ticket, &mut fetch);
    let settled = settled(node, &fetch);
    let answers = fetch.partitions.into_iter().filter_map(|wanted| match wanted.state {
        FetchState::Empty(data) | FetchState::Done(data) => Some((wanted.topic, wanted.topic_id, data)),
        FetchState::Unread | FetchState::Pending => None,
    });
    let answers = node.sessions.finish(fetch.session, answers.collect());
    for partition in settled {
        node.sessions.rest(fetch.session, partition);
    }
    let session_id = match fetch.session {
        SessionKey::Sessionless => 0,
        SessionKey::Session { id, .. } => id,
    };
    let mut response = FetchResponse { session_id, node_endpoints, ..FetchResponse::default() };
    for (topic, topic_id, mut data) in answers {
        data.error_code = known_error(api_version, data.error_code);
        push(&mut response.responses, topic, topic_id, data);
    }
    Response::Fetch(response)
}

/// What leaves with an answer counts for its partitions.
fn count_bytes(node: &mut Node, fetch: &DelayedFetch) {
    let is_follower = matches!(fetch.reader, Reader::Follower { .. });
    for wanted in fetch.partitions.iter().filter(|wanted| wanted.bytes() > 0) {
        if let Some(partition) = node.partitions.get_mut(&wanted.id) {
            let Traffic { bytes_out, replicated_out, .. } = &mut *partition.traffic;
            *(if is_follower { replicated_out } else { bytes_out }) += wanted.bytes() as u64;
        }
    }
}

/// The partitions of which a follower has everything and hears all there is to hear with this answer.
fn settled(node: &Node, fetch: &DelayedFetch) -> Vec<TopicIdPartition> {
    let Reader::Follower { replica, .. } = fetch.reader else { return Vec::new() };
    let is_settled = |wanted: &&FetchPartition| {
        let FetchState::Empty(data) = &wanted.state else { return false };
        node.partitions.get(&wanted.id).is_some_and(|partition| {
            wanted.fetch_offset == partition.log.log_end_offset()
                && data.high_watermark == partition.high_watermark()
                && data.log_start_offset == partition.log.log_start_offset()
                && partition.leader().is_some_and(|leader| leader.is_settled(replica))
        })
    };
    fetch.partitions.iter().filter(is_settled).map(|wanted| wanted.id).collect()
}

/// The error as clients of that version know it.
///
/// Kafka: `KafkaApis.handleFetchRequest`, `maybeDownConvertStorageError`.
fn known_error(api_version: i16, error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::KAFKA_STORAGE_ERROR if api_version < STORAGE_ERROR_SINCE => {
            ErrorCode::NOT_LEADER_OR_FOLLOWER
        }
        error => error,
    }
}

/// Says who leads the partitions that are led elsewhere; where those leaders are found.
fn tell_leaders(node: &Node, ticket: Ticket, fetch: &mut DelayedFetch) -> Vec<NodeEndpoint> {
    let Some(listener) = node.connections.listener(ticket.connection) else { return Vec::new() };
    if fetch.api_version < current_leader::FETCH_SINCE {
        return Vec::new();
    }
    let mut leaders = CurrentLeaders::new(&node.env.image, listener.clone());
    for wanted in &mut fetch.partitions {
        if let FetchState::Done(data) = &mut wanted.state
            && current_leader::is_told_with(data.error_code)
            && let Some((leader_id, leader_epoch)) = leaders.tell(wanted.id)
        {
            data.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
        }
    }
    let endpoint = |At { node_id, host, port, rack }| NodeEndpoint { node_id, host, port, rack };
    leaders.endpoints().map(endpoint).collect()
}

/// Puts a partition behind those of the same topic that precede it.
fn push(topics: &mut Vec<FetchableTopicResponse>, topic: Str, topic_id: Uuid, data: PartitionData) {
    match topics.last_mut() {
        Some(last) if last.topic == topic && last.topic_id == topic_id => last.partitions.push(data),
        _ => topics.push(FetchableTopicResponse { topic, topic_id, partitions: alloc::vec![data] }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_consumers_look_for_a_leader_after_a_disk_error() {
        for (version, expected) in
            [(5, ErrorCode::NOT_LEADER_OR_FOLLOWER), (6, ErrorCode::KAFKA_STORAGE_ERROR)]
        {
            assert_eq!(known_error(version, ErrorCode::KAFKA_STORAGE_ERROR), expected);
            assert_eq!(known_error(version, ErrorCode::OFFSET_OUT_OF_RANGE), ErrorCode::OFFSET_OUT_OF_RANGE);
        }
    }
}
