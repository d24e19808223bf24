//! ShareFetch and ShareAcknowledge: first what a member has decided is written, then it is given more.

use alloc::vec::Vec;

use klamm_wire::batch::Batches;
use klamm_wire::messages::Response;
use klamm_wire::messages::share_fetch_response::AcquiredRecords;
use klamm_wire::{ErrorCode, Records, Str};

use crate::api;
use crate::connection::{Call, Ticket};
use crate::edge::Effects;
use crate::log::{Marker, Read};
use crate::node::{Delayed, Node};
use crate::share::partition::{Acknowledgement, AcquireRequest, RENEW, Span};
use crate::share::session::Member;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Now, Timestamp};
use crate::timer::Timer;
use crate::types::{Offset, SharePartitionKey, TopicIdPartition};

/// How many stretches of a log without anything for members one look may pass over.
const VOID_READS_MAX: usize = 16;

/// A ShareFetch or ShareAcknowledge at work.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct DelayedShare {
    pub(crate) member: Member,
    /// What becomes of the member's decisions, by partition; `None` while it is written.
    pub(crate) decisions: Vec<(TopicIdPartition, Option<ErrorCode>)>,
    /// What it wants besides; `None` for a ShareAcknowledge, and for the end of a session.
    pub(crate) fetch: Option<ShareFetching>,
    /// Its session is over when its decisions are written.
    pub(crate) ends: bool,
    /// Whether it is a ShareFetch, which may want nothing.
    pub(crate) is_fetch: bool,
    /// What a ShareFetch hears that is refused when its time is over, so that it does not ask again at once.
    pub(crate) refusal: Option<ErrorCode>,
}

/// What a member wants, and what it has got.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ShareFetching {
    /// Who asks, if the broker has ACLs. They may change while the request waits.
    pub(crate) call: Option<Call>,
    /// In the order in which they are looked at.
    pub(crate) partitions: Vec<TopicIdPartition>,
    /// How much there should be, or it waits.
    pub(crate) bytes_min: u64,
    pub(crate) bytes_max: usize,
    pub(crate) records_max: usize,
    pub(crate) is_strict: bool,
    pub(crate) batch_size: usize,
    /// When to answer with what there is.
    pub(crate) deadline: Timestamp,
    pub(crate) got: SortedMap<TopicIdPartition, Got>,
}

/// What a member gets of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Got {
    pub(crate) error: ErrorCode,
    /// Whole batches; what is not acquired in them is not for this member.
    pub(crate) records: Records,
    pub(crate) acquired: Vec<AcquiredRecords>,
}

impl From<ErrorCode> for Got {
    fn from(error: ErrorCode) -> Self {
        Self { error, records: Records::new(), acquired: Vec::new() }
    }
}

impl DelayedShare {
    /// What becomes of a decision is known. Whether that was the last one.
    pub(super) fn decided(&mut self, index: usize, error: ErrorCode) -> bool {
        let (_, outcome) = &mut self.decisions[index];
        assert!(outcome.is_none(), "the outcome of an acknowledgement was reported twice");
        *outcome = Some(error);
        self.is_decided()
    }

    fn is_decided(&self) -> bool {
        self.decisions.iter().all(|(_, outcome)| outcome.is_some())
    }

    /// A partition that is waited for gives nothing.
    pub(super) fn refuse(&mut self, partition: TopicIdPartition, error: ErrorCode) {
        if let Some(fetch) = &mut self.fetch {
            fetch.got.entry(partition).or_insert_with(|| error.into());
        }
    }
}

/// What a look at one partition brings.
enum Look {
    Got(Got),
    /// The request waits there.
    Waits,
}

/// Takes in a request: its decisions first. The response, if nothing has to be waited for.
pub(crate) fn begin(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    ticket: Ticket,
    mut delayed: DelayedShare,
    decisions: Vec<(TopicIdPartition, Vec<Acknowledgement>)>,
) -> Option<Response> {
    for (partition, acknowledgements) in decisions {
        let place = (ticket, delayed.decisions.len());
        let (group, member) = delayed.member.clone();
        let key = SharePartitionKey { group, partition };
        let taken = node.acknowledge_share(now, fx, &key, &member, &acknowledgements, place);
        let outcome = match taken {
            Ok(true) => None,
            Ok(false) => Some(ErrorCode::NONE),
            Err(error) => Some(error),
        };
        delayed.decisions.push((partition, outcome));
    }
    advance(node, now, fx, ticket, delayed)
}

/// Refuses a ShareFetch when its time is over.
pub(crate) fn refuse_later(
    node: &mut Node,
    ticket: Ticket,
    member: Member,
    refusal: ErrorCode,
    deadline: Timestamp,
) {
    let (decisions, refusal) = (Vec::new(), Some(refusal));
    let delayed = DelayedShare { member, decisions, fetch: None, ends: false, is_fetch: true, refusal };
    node.env.timers.arm(Timer::Request(ticket), deadline);
    node.delayed.park(ticket, Delayed::Share(delayed));
}

/// Something has happened that the request waits for.
pub(crate) fn resume(node: &mut Node, now: Now, fx: &mut Effects, ticket: Ticket) {
    let Some(Delayed::Share(delayed)) = node.delayed.take(ticket) else { return };
    if let Some(response) = advance(node, now, fx, ticket, delayed) {
        node.answer(fx, ticket, response);
    }
}

fn advance(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    ticket: Ticket,
    mut delayed: DelayedShare,
) -> Option<Response> {
    if let Some(refusal) = delayed.refusal {
        node.env.timers.cancel(&Timer::Request(ticket));
        return Some(api::share_fetch_refused(refusal));
    }
    if !delayed.is_decided() {
        node.delayed.park(ticket, Delayed::Share(delayed));
        return None;
    }
    if delayed.ends {
        node.shares.sessions.end(&delayed.member);
        node.release_shares(now, fx, &delayed.member);
    }
    let mut changed = SortedSet::new();
    if let Some(mut fetch) = delayed.fetch.take() {
        api::check_share_access(node, fx, &delayed.member.0, &mut fetch);
        let waits = delayed.decisions.is_empty()
            && now.monotonic < fetch.deadline
            && !has_enough(node, now, ticket, &delayed.member.0, &fetch);
        for partition in fetch.partitions.clone() {
            if waits {
                break;
            }
            if fetch.got.contains_key(&partition) {
                continue;
            }
            if fetch.records_max == 0 || fetch.bytes_max == 0 {
                break;
            }
            match look(node, now, fx, ticket, &delayed.member, partition, &fetch) {
                // The log may begin later now, or hold nothing for members there.
                Look::Waits => {
                    let key = SharePartitionKey { group: delayed.member.0.clone(), partition };
                    node.write_share_changes(now, &key);
                }
                Look::Got(got) => {
                    let count =
                        got.acquired.iter().map(|it| it.last_offset - it.first_offset + 1).sum::<i64>();
                    let count = usize::try_from(count).unwrap_or(usize::MAX);
                    fetch.records_max = fetch.records_max.saturating_sub(count);
                    fetch.bytes_max = fetch.bytes_max.saturating_sub(got.records.len());
                    fetch.got.insert(partition, got);
                    changed.insert(partition);
                }
            }
        }
        // The decisions that came with it are written: who has sent them hears of that now.
        let is_over =
            !fetch.got.is_empty() || !delayed.decisions.is_empty() || now.monotonic >= fetch.deadline;
        let deadline = fetch.deadline;
        delayed.fetch = Some(fetch);
        if !is_over {
            node.env.timers.arm(Timer::Request(ticket), deadline);
            node.delayed.park(ticket, Delayed::Share(delayed));
            return None;
        }
    }
    forget(node, ticket, &delayed);
    let group = delayed.member.0.clone();
    for partition in changed {
        node.on_share_change(now, fx, &SharePartitionKey { group: group.clone(), partition });
    }
    let config = node.env.image.group_config(&node.env.config, &group);
    let lock_ms = i32::try_from(config.share_record_lock_ms).unwrap_or(i32::MAX);
    let DelayedShare { decisions, fetch, is_fetch, .. } = delayed;
    Some(if is_fetch {
        let got = fetch.map(|fetch| fetch.got).unwrap_or_default();
        api::share_fetched(node, ticket, decisions, got, lock_ms)
    } else {
        api::share_acknowledged(node, ticket, decisions, lock_ms)
    })
}

/// Whether there is as much for a group as a member wants at least; else the request waits at each partition.
///
/// What the others of the group may take meanwhile is not known. Kafka: `DelayedShareFetch.isMinBytesSatisfied`.
fn has_enough(node: &mut Node, now: Now, ticket: Ticket, group: &Str, fetch: &ShareFetching) -> bool {
    if fetch.bytes_min <= 1 || !fetch.got.is_empty() {
        return true;
    }
    let config = node.env.image.group_config(&node.env.config, group);
    let mut there = 0;
    for id in &fetch.partitions {
        let key = SharePartitionKey { group: group.clone(), partition: *id };
        if node.env.image.partition(*id).is_none() || node.lead_share(now, &key).is_err() {
            return true; // The member hears of the error.
        }
        let Node { partitions, shares, env, .. } = node;
        let partition = partitions.get_mut(id).expect("the partition is led by this broker");
        let led = shares.led_mut(&key).expect("it was just looked up");
        led.wait(ticket);
        partition.wait_for_records(false, ticket);
        let Some(state) = led.partition_mut() else { continue };
        state.raise_start(partition.log.log_start_offset());
        let Some(from) = state.next_fetch_offset(config.share_record_locks_max) else { continue };
        let end = match config.share_read_committed {
            true => partition.stable_visible_end(&env.config),
            false => partition.visible_end(&env.config),
        };
        if from < end {
            if partition.log.is_in_older_segment(from, end) {
                return true;
            }
            there += partition.log.bytes_ahead(from).saturating_sub(partition.log.bytes_ahead(end));
        }
    }
    there >= fetch.bytes_min
}

/// The request waits for nothing any more.
pub(crate) fn forget(node: &mut Node, ticket: Ticket, delayed: &DelayedShare) {
    node.env.timers.cancel(&Timer::Request(ticket));
    for id in delayed.fetch.iter().flat_map(|fetch| &fetch.partitions) {
        if let Some(partition) = node.partitions.get_mut(id) {
            partition.forget(ticket);
        }
        let key = SharePartitionKey { group: delayed.member.0.clone(), partition: *id };
        if let Some(led) = node.shares.led_mut(&key) {
            led.forget(ticket);
        }
    }
}

/// Takes for a member what one partition has for it.
fn look(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    ticket: Ticket,
    (group, member): &Member,
    id: TopicIdPartition,
    fetch: &ShareFetching,
) -> Look {
    if node.env.image.partition(id).is_none() {
        return Look::Got(ErrorCode::UNKNOWN_TOPIC_ID.into());
    }
    let key = SharePartitionKey { group: group.clone(), partition: id };
    let config = node.env.image.group_config(&node.env.config, group);
    let until = node.share_locks_until(now, group);
    if let Err(error) = node.lead_share(now, &key) {
        return Look::Got(error.into());
    }
    let Node { partitions, shares, env, .. } = node;
    let partition = partitions.get_mut(&id).expect("the partition is led by this broker");
    let led = shares.led_mut(&key).expect("it was just looked up");
    // Whatever happens next: more may be available, or there is more to read.
    led.wait(ticket);
    partition.wait_for_records(false, ticket);
    let Some(state) = led.partition_mut() else { return Look::Waits };
    state.expire(now.monotonic, config.share_delivery_count_limit);
    let mut cx = env.cx(now, fx);
    for _ in 0..VOID_READS_MAX {
        state.raise_start(partition.log.log_start_offset());
        let Some(from) = state.next_fetch_offset(config.share_record_locks_max) else { return Look::Waits };
        let upper = if config.share_read_committed {
            partition.stable_visible_end(cx.config)
        } else {
            partition.visible_end(cx.config)
        };
        if from >= upper {
            return Look::Waits;
        }
        let bytes_max = u32::try_from(fetch.bytes_max).unwrap_or(u32::MAX);
        let (records, next_offset) = match partition.log.read(&mut cx, from, upper, bytes_max, true) {
            Read::Records { records, next_offset, .. } => (records, next_offset),
            Read::Pending => {
                partition.wait_for_disk(ticket);
                return Look::Waits;
            }
            Read::OutOfRange => return Look::Waits,
            Read::Corrupt => return Look::Got(ErrorCode::CORRUPT_MESSAGE.into()),
            Read::Failed(_) => return Look::Got(ErrorCode::KAFKA_STORAGE_ERROR.into()),
        };
        let aborted = match config.share_read_committed {
            true => partition.log.aborted_in(from, next_offset),
            false => Vec::new(),
        };
        let aborted = aborted.into_iter().map(|it| (it.producer_id, it.first_offset)).collect();
        let Ok(batches) = spans(&records, aborted) else {
            return Look::Got(ErrorCode::CORRUPT_MESSAGE.into());
        };
        if batches.is_empty() {
            state.pass_over(from, next_offset);
            continue;
        }
        let request = AcquireRequest {
            member,
            until,
            records_max: fetch.records_max,
            is_strict: fetch.is_strict,
            batch_size: fetch.batch_size,
            deliveries_max: config.share_delivery_count_limit,
        };
        let spans: Vec<Span> = batches.iter().map(|(span, _)| *span).collect();
        let acquired = state.acquire(from, &spans, &request, config.share_record_locks_max);
        if let (Some(first), Some(last)) = (acquired.first(), acquired.last()) {
            let records = cut(&records, &batches, first.first_offset, last.last_offset);
            return Look::Got(Got { error: ErrorCode::NONE, records, acquired });
        }
    }
    // Looked at again with the next news, or by the next fetch.
    Look::Waits
}

/// What lies in batches of a log, each with its length in bytes. `aborted` says where transactions begin that were
/// aborted, by producer.
fn spans(records: &Records, mut aborted: Vec<(i64, Offset)>) -> Result<Vec<(Span, usize)>, ErrorCode> {
    let mut open: SortedSet<i64> = SortedSet::new();
    let begins = |aborted: &mut Vec<(i64, Offset)>, producer_id, until| {
        let before = aborted.len();
        aborted.retain(|(producer, first)| *producer != producer_id || *first > until);
        aborted.len() < before
    };
    let mut spans = Vec::new();
    for batch in Batches::new(records.to_bytes()) {
        let batch = batch.map_err(|_| ErrorCode::CORRUPT_MESSAGE)?;
        let (header, producer_id) = (batch.header(), batch.producer_id());
        let (base, last) = (header.base_offset, header.last_offset());
        let mut is_void = batch.is_control();
        if batch.is_control() {
            if Marker::in_batch(&batch).is_some_and(|marker| !marker.commit) {
                begins(&mut aborted, producer_id, base);
                open.remove(&producer_id);
            }
        } else if batch.is_transactional()
            && (begins(&mut aborted, producer_id, base) || open.contains(&producer_id))
        {
            open.insert(producer_id);
            is_void = true;
        }
        spans.push((Span { base, last, is_void }, batch.len()));
    }
    Ok(spans)
}

/// The batches that hold anything between two offsets, both inclusive.
fn cut(records: &Records, batches: &[(Span, usize)], first: Offset, last: Offset) -> Records {
    let before = batches.iter().take_while(|(span, _)| span.last < first).map(|(_, length)| length).sum();
    let through: usize =
        batches.iter().take_while(|(span, _)| span.base <= last).map(|(_, length)| length).sum();
    records.to_bytes().slice(before..through).into()
}

/// What a member decides about a partition, from the wire. Who may not renew has said nothing that makes sense.
pub(crate) fn acknowledgement(first: Offset, last: Offset, types: &[i8], may_renew: bool) -> Acknowledgement {
    let types = if types.contains(&RENEW) && !may_renew { Vec::new() } else { types.to_vec() };
    Acknowledgement { first, last, types }
}

/// A member of a group, as a request names it.
///
/// # Errors
/// `INVALID_REQUEST`.
pub(crate) fn member_of(group: Option<&Str>, member: Option<&Str>) -> Result<Member, ErrorCode> {
    let named = |text: Option<&Str>| text.filter(|text| !text.is_empty()).cloned();
    named(group).zip(named(member)).ok_or(ErrorCode::INVALID_REQUEST)
}
