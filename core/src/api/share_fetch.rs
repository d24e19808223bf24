//! ShareFetch: a member of a share group says what it has done, and is given records that nobody else has.

use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::messages::share_fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use klamm_wire::messages::share_fetch_response::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchableTopicResponse,
};
use klamm_wire::messages::{Response, ShareFetchRequest, ShareFetchResponse};

use super::access;
use super::current_leader::{self, At, CurrentLeaders};
use crate::connection::{Call, Ticket};
use crate::edge::Effects;
use crate::image::SHARE_VERSION;
use crate::node::Node;
use crate::node::shares::serve::{self, DelayedShare, Got, ShareFetching};
use crate::security::acl::{Operation, ResourceType};
use crate::share::session::{BEGINS, ENDS};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Now, Timestamp};
use crate::types::TopicIdPartition;

/// `ShareAcquireMode`: not a record more than was asked for.
const RECORD_LIMIT: i8 = 1;

/// Answered when what the member has decided is written, and there are enough records, an error, or no time.
pub(crate) fn handle(
    node: &mut Node,
    now: Now,
    fx: &mut Effects,
    call: &Call,
    request: ShareFetchRequest,
) -> Option<Response> {
    let deadline = now.monotonic.after_ms(request.max_wait_ms.max(0).into());
    match begin(node, fx, deadline, call, &request) {
        Ok((delayed, decisions)) => serve::begin(node, now, fx, call.ticket, delayed, decisions),
        // The member asks again as soon as it hears of it. Kafka: `SharePartitionManager.createIdleShareFetchTimerTask`.
        Err(error @ ErrorCode::SHARE_SESSION_LIMIT_REACHED) if deadline > now.monotonic => {
            let member = serve::member_of(request.group_id.as_ref(), request.member_id.as_ref());
            let member = member.expect("a member was named when its session was looked up");
            serve::refuse_later(node, call.ticket, member, error, deadline);
            None
        }
        Err(error_code) => Some(refused(error_code)),
    }
}

/// The response to a request that is refused as a whole.
pub(crate) fn refused(error_code: ErrorCode) -> Response {
    let error_message = Some(error_code.name().into());
    ShareFetchResponse { error_code, error_message, ..ShareFetchResponse::default() }.into()
}

type Decisions = Vec<(TopicIdPartition, Vec<crate::share::partition::Acknowledgement>)>;

/// Takes the request into its session.
///
/// # Errors
/// `UNSUPPORTED_VERSION`; `INVALID_REQUEST`; those of [`ShareSessions::take_in`](crate::share::session::ShareSessions).
fn begin(
    node: &mut Node,
    fx: &mut Effects,
    deadline: Timestamp,
    call: &Call,
    request: &ShareFetchRequest,
) -> Result<(DelayedShare, Decisions), ErrorCode> {
    if node.env.image.feature(SHARE_VERSION) < 1 {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    let member = serve::member_of(request.group_id.as_ref(), request.member_id.as_ref())?;
    let bounds = [request.max_bytes, request.min_bytes, request.max_records, request.max_wait_ms];
    if request.is_renew_ack && bounds.into_iter().any(|bound| bound != 0) {
        // Locks would be over again before the answer with the records came (KIP-1222).
        return Err(ErrorCode::INVALID_REQUEST);
    }
    let epoch = request.share_session_epoch;
    let mut decisions = Decisions::new();
    let mut added = Vec::new();
    for FetchTopic { topic_id, partitions } in &request.topics {
        for FetchPartition { partition_index, acknowledgement_batches } in partitions {
            let id = TopicIdPartition { topic_id: *topic_id, partition: *partition_index };
            added.push(id);
            let batches = acknowledgement_batches.iter();
            let decided: Vec<_> = batches
                .map(|it| {
                    serve::acknowledgement(
                        it.first_offset,
                        it.last_offset,
                        &it.acknowledge_types,
                        request.is_renew_ack,
                    )
                })
                .collect();
            if !decided.is_empty() {
                decisions.push((id, decided));
            }
        }
    }
    // A member that begins holds nothing here that it could decide about.
    if epoch == BEGINS && !decisions.is_empty() {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    let sessions_max = node.env.config.share_sessions_max;
    node.shares.sessions.take_in(&member, epoch, call.ticket.connection, sessions_max)?;
    let forgotten: SortedSet<TopicIdPartition> = request
        .forgotten_topics_data
        .iter()
        .flat_map(|ForgottenTopic { topic_id, partitions }| {
            partitions.iter().map(|partition| TopicIdPartition { topic_id: *topic_id, partition: *partition })
        })
        .collect();
    let ends = epoch == ENDS;
    let mut partitions = match ends {
        true => Vec::new(),
        false => node.shares.sessions.update(&member, added.into_iter(), &forgotten),
    };
    let decided = access::take_forbidden(node, fx, call, &mut decisions, |(id, _)| *id);
    let forbidden = access::take_forbidden(node, fx, call, &mut partitions, |id| *id);
    // Whoever asks for no records, or only wants to keep what it has, is given none.
    let wants_records = !ends && !request.is_renew_ack && request.max_records > 0 && request.max_bytes > 0;
    let bytes_max = request.max_bytes.min(node.env.config.fetch_max_bytes);
    let fetch = wants_records.then(|| ShareFetching {
        call: node.has_access_control(call).then(|| call.clone()),
        partitions,
        bytes_min: u64::try_from(request.min_bytes).unwrap_or(0),
        bytes_max: usize::try_from(bytes_max).unwrap_or(0),
        records_max: usize::try_from(request.max_records).unwrap_or(0),
        is_strict: request.share_acquire_mode == RECORD_LIMIT,
        batch_size: usize::try_from(request.batch_size).unwrap_or(1),
        deadline,
        got: forbidden.into_iter().map(|(id, error)| (id, error.into())).collect(),
    });
    let (refusal, is_fetch) = (None, true);
    let decided = decided.into_iter().map(|(id, error)| (id, Some(error))).collect();
    Ok((DelayedShare { member, decisions: decided, fetch, ends, is_fetch, refusal }, decisions))
}

/// Refuses the partitions that a member may no longer read, before any record is acquired for it.
pub(crate) fn check_access(node: &mut Node, fx: &mut Effects, group: &str, fetch: &mut ShareFetching) {
    let Some(call) = &fetch.call else { return };
    let forbidden = if node.may(fx, call, Operation::Read, ResourceType::Group, group) {
        access::take_forbidden(node, fx, call, &mut fetch.partitions.clone(), |id| *id)
    } else {
        fetch.partitions.iter().map(|id| (*id, ErrorCode::GROUP_AUTHORIZATION_FAILED)).collect()
    };
    fetch.got.extend(forbidden.into_iter().map(|(id, error)| (id, error.into())));
}

/// The response to a request that is done.
pub(crate) fn answer(
    node: &Node,
    ticket: Ticket,
    decisions: Vec<(TopicIdPartition, Option<ErrorCode>)>,
    got: SortedMap<TopicIdPartition, Got>,
    acquisition_lock_timeout_ms: i32,
) -> Response {
    let listener = node.connections.listener(ticket.connection).cloned().unwrap_or_default();
    let mut leaders = CurrentLeaders::new(&node.env.image, listener);
    let mut partitions: SortedMap<TopicIdPartition, PartitionData> = SortedMap::new();
    let empty =
        |id: TopicIdPartition| PartitionData { partition_index: id.partition, ..PartitionData::default() };
    for (id, outcome) in decisions {
        let error = outcome.expect("every partition has an outcome before the request is answered");
        let data = partitions.entry(id).or_insert_with(|| empty(id));
        data.acknowledge_error_code = error;
        data.acknowledge_error_message = error.is_error().then(|| error.name().into());
    }
    for (id, got) in got {
        let data = partitions.entry(id).or_insert_with(|| empty(id));
        (data.error_code, data.records, data.acquired_records) = (got.error, got.records, got.acquired);
        data.error_message = got.error.is_error().then(|| got.error.name().into());
    }
    let mut responses: Vec<ShareFetchableTopicResponse> = Vec::new();
    for (id, mut data) in partitions {
        let is_elsewhere = [data.error_code, data.acknowledge_error_code].map(current_leader::is_told_with);
        if is_elsewhere.contains(&true)
            && let Some((leader_id, leader_epoch)) = leaders.tell(id)
        {
            data.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
        }
        match responses.last_mut().filter(|last| last.topic_id == id.topic_id) {
            Some(last) => last.partitions.push(data),
            None => responses
                .push(ShareFetchableTopicResponse { topic_id: id.topic_id, partitions: alloc::vec![data] }),
        }
    }
    let endpoint = |At { node_id, host, port, rack }| NodeEndpoint { node_id, host, port, rack };
    let node_endpoints = leaders.endpoints().map(endpoint).collect();
    ShareFetchResponse {
        acquisition_lock_timeout_ms,
        responses,
        node_endpoints,
        ..ShareFetchResponse::default()
    }
    .into()
}
