//! LIM: a request beyond a configured limit is rejected, and a request within it is not rejected because of that limit.

use core::ops::RangeInclusive;

use klamm_core::config::{Config, limit_keys};
use klamm_core::edge::ListenerKind;
use klamm_core::probe::{reached, took_effect};
use klamm_core::sorted::SortedSet;
use klamm_core::types::TopicPartition;
use klamm_wire::messages::{
    FetchResponse, FetchSnapshotResponse, IncrementalAlterConfigsRequest, ProduceRequest, ProduceResponse,
    Request, Response, ShareFetchRequest,
};
use klamm_wire::{ErrorCode, Records, Str};

use super::NodeState;
use super::clock::Moment;
use super::context::{About, Context};
use super::groups::{Group, Protocol};
use super::log::Batch;
use super::settings::{AlteredTopics, GROUP, TopicLimits};
use crate::checkers::Check;

/// The bounds of one value in a request, each with its key.
type Bounds = [(&'static str, i64); 2];

/// Judges the response to a request with this value. `rejection` is the error for a value out of bounds.
fn judge(
    cx: &mut Context<'_>,
    about: impl FnOnce() -> About,
    (value, [min, max]): (i64, Bounds),
    (error, rejection): (ErrorCode, ErrorCode),
) {
    let beyond =
        [(value < min.1).then_some(min), (value > max.1).then_some(max)].into_iter().flatten().next();
    let sentence = match beyond {
        Some((key, limit)) if error.is_none() => format!("accepted the value {value}, but {key} is {limit}"),
        Some((key, _)) if error == rejection => return took_effect(key),
        None if error == rejection => {
            let (key, limit) = if value - min.1 < max.1 - value && min.0 != max.0 { min } else { max };
            format!("rejected the value {value} with {}, but {key} is {limit}", error.name())
        }
        _ => return,
    };
    cx.raise(Check::Lim, about(), sentence);
}

fn at_most(key: &'static str, limit: impl Into<i64>) -> Bounds {
    [(key, 0), (key, limit.into())]
}

fn count(count: usize) -> i64 {
    i64::try_from(count).expect("small")
}

/// A request that arrived at `arrived` is answered.
pub(super) fn answered(
    cx: &mut Context<'_>,
    state: &NodeState,
    arrived: Moment,
    request: &Request,
    response: &Response,
) {
    let config = cx.config;
    let (group, protocol, error) = match (request, response) {
        (Request::Produce(request), Response::Produce(response)) => {
            return produced(cx, &state.topics, arrived, request, response);
        }
        (Request::OffsetCommit(request), Response::OffsetCommit(response)) => {
            let sent: Vec<_> = request.topics.iter().flat_map(|it| &it.partitions).collect();
            let error = response.topics.iter().flat_map(|it| &it.partitions).map(|it| it.error_code).next();
            if let ([sent], Some(error)) = (&sent[..], error) {
                offset_metadata(cx, &request.group_id, sent.committed_metadata.as_deref(), error);
            }
            return;
        }
        (Request::TxnOffsetCommit(request), Response::TxnOffsetCommit(response)) => {
            let sent: Vec<_> = request.topics.iter().flat_map(|it| &it.partitions).collect();
            let error = response.topics.iter().flat_map(|it| &it.partitions).map(|it| it.error_code).next();
            if let ([sent], Some(error)) = (&sent[..], error) {
                offset_metadata(cx, &request.group_id, sent.committed_metadata.as_deref(), error);
            }
            return;
        }
        (Request::InitProducerId(request), Response::InitProducerId(response)) => {
            let Some(id) = request.transactional_id.as_ref().filter(|_| request.transaction_timeout_ms > 0)
            else {
                return;
            };
            let bounds = at_most("transaction.max.timeout.ms", config.transaction_max_timeout_ms);
            let errors = (response.error_code, ErrorCode::INVALID_TRANSACTION_TIMEOUT);
            let value = request.transaction_timeout_ms.into();
            return judge(cx, || About::TransactionalId(id.clone()), (value, bounds), errors);
        }
        (Request::JoinGroup(request), Response::JoinGroup(response)) => {
            let about = || About::Group(request.group_id.clone());
            let bounds = [
                ("group.min.session.timeout.ms", config.group_min_session_timeout_ms.into()),
                ("group.max.session.timeout.ms", config.group_max_session_timeout_ms.into()),
            ];
            let errors = (response.error_code, ErrorCode::INVALID_SESSION_TIMEOUT);
            judge(cx, about, (request.session_timeout_ms.into(), bounds), errors);
            reached("group.max.size", response.error_code == ErrorCode::GROUP_MAX_SIZE_REACHED);
            // Static members that have not joined again stay in the group without counting.
            let members = response.members.iter().filter(|it| it.group_instance_id.is_none()).count();
            return exceeds(cx, about, "members", members, ("group.max.size", config.group_max_size));
        }
        (Request::DescribeTopicPartitions(request), Response::DescribeTopicPartitions(response)) => {
            let (key, limit) = ("max.request.partition.size.limit", config.request_partition_limit);
            let partitions = response.topics.iter().map(|it| it.partitions.len()).sum();
            let is_binding = i64::from(limit) < request.response_partition_limit.into();
            reached(key, is_binding && response.next_cursor.is_some());
            return exceeds(cx, || About::Node, "partitions", partitions, (key, limit));
        }
        (Request::IncrementalAlterConfigs(request), Response::IncrementalAlterConfigs(response)) => {
            let error = response.responses.first().map(|it| it.error_code);
            return error.into_iter().for_each(|error| group_setting(cx, request, error));
        }
        (Request::ConsumerGroupHeartbeat(request), Response::ConsumerGroupHeartbeat(it)) => {
            (&request.group_id, Protocol::Consumer, it.error_code)
        }
        (Request::ShareGroupHeartbeat(request), Response::ShareGroupHeartbeat(it)) => {
            (&request.group_id, Protocol::Share, it.error_code)
        }
        (Request::StreamsGroupHeartbeat(request), Response::StreamsGroupHeartbeat(it)) => {
            (&request.group_id, Protocol::Streams, it.error_code)
        }
        _ => return,
    };
    if error == ErrorCode::GROUP_MAX_SIZE_REACHED {
        let (key, limit) = max_size(config, protocol);
        took_effect(key);
        let mut coordinators = state.replicas.logs().filter_map(|log| log.groups.as_ref());
        let peak = coordinators.find_map(|groups| groups.by_id.get(group)).map(|group| group.peak);
        if let Some(peak) = peak.filter(|peak| count(*peak) < limit.into()) {
            let sentence = format!("rejected a member of a group of at most {peak}, but {key} is {limit}");
            cx.raise(Check::Lim, About::Group(group.clone()), sentence);
        }
    }
}

/// Raises a violation if there are more things than a limit allows.
fn exceeds(
    cx: &mut Context<'_>,
    about: impl FnOnce() -> About,
    what: &str,
    actual: usize,
    limit: (&str, u32),
) {
    let (key, limit) = limit;
    if count(actual) > limit.into() {
        cx.raise(Check::Lim, about(), format!("allowed {actual} {what}, but {key} is {limit}"));
    }
}

fn offset_metadata(cx: &mut Context<'_>, group: &Str, metadata: Option<&str>, error: ErrorCode) {
    let length = count(metadata.map_or(0, |text| text.encode_utf16().count()));
    let bounds = at_most("offset.metadata.max.bytes", cx.config.offset_metadata_max_bytes);
    judge(
        cx,
        || About::Group(group.clone()),
        (length, bounds),
        (error, ErrorCode::OFFSET_METADATA_TOO_LARGE),
    );
}

/// The keys of groups that brokers bound, each with the broker keys of its lower and upper bound.
pub(crate) fn group_bounds() -> Vec<(String, [&'static str; 2])> {
    let keys = limit_keys();
    let find = |name: String| keys.iter().find(|key| key.name == name).map(|key| key.name);
    let bounded = keys.iter().filter_map(|key| {
        let (kind, rest) = key.name.strip_prefix("group.")?.split_once(".min.")?;
        Some((format!("{kind}.{rest}"), [key.name, find(format!("group.{kind}.max.{rest}"))?]))
    });
    bounded.collect()
}

/// A client validates one setting of a group.
fn group_setting(cx: &mut Context<'_>, request: &IncrementalAlterConfigsRequest, error: ErrorCode) {
    let [resource] = &request.resources[..] else { return };
    let ([setting], GROUP) = (&resource.configs[..], resource.resource_type) else { return };
    let Some(value) = setting.value.as_deref().and_then(|text| text.parse().ok()) else { return };
    let Some((_, keys)) = group_bounds().into_iter().find(|(name, _)| **name == *setting.name) else {
        return;
    };
    let bounds = keys.map(|key| (key, cx.config.limit(key).expect("a bound is a number")));
    judge(cx, || About::Metadata, (value, bounds), (error, ErrorCode::INVALID_CONFIG));
}

fn max_size(config: &Config, protocol: Protocol) -> (&'static str, u32) {
    match protocol {
        Protocol::Classic(_) | Protocol::Consumer => {
            ("group.consumer.max.size", config.group_consumer_max_size)
        }
        Protocol::Share => ("group.share.max.size", config.group_share_max_size),
        Protocol::Streams => ("group.streams.max.size", config.group_streams_max_size),
    }
}

/// The coordinator has written records of a group.
pub(super) fn group_size(cx: &mut Context<'_>, id: &Str, group: &Group) {
    if let Some((_, member)) = group.members.first_key_value() {
        let limit = max_size(cx.config, member.protocol);
        exceeds(cx, || About::Group(id.clone()), "members", group.members.len(), limit);
    }
}

/// A request that opens a share session is answered. `open` has the sessions of its connection.
pub(super) fn share_session(
    cx: &mut Context<'_>,
    open: &mut SortedSet<Str>,
    request: &ShareFetchRequest,
    error: ErrorCode,
) {
    let limit = ("group.share.max.share.sessions", cx.config.share_sessions_max);
    reached(limit.0, error == ErrorCode::SHARE_SESSION_LIMIT_REACHED);
    open.extend(request.member_id.clone().filter(|_| error.is_none()));
    exceeds(cx, || About::Node, "share sessions", open.len(), limit);
}

fn produced(
    cx: &mut Context<'_>,
    topics: &AlteredTopics,
    arrived: Moment,
    request: &ProduceRequest,
    response: &ProduceResponse,
) {
    let during_ms = cx.clock.between(arrived, cx.now);
    for (topic, data) in
        request.topic_data.iter().flat_map(|it| it.partition_data.iter().map(move |data| (it, data)))
    {
        let by_id = || cx.process.node.image().topic_by_id(topic.topic_id).map(|topic| topic.name.clone());
        let Some(name) = Some(topic.name.clone()).filter(|name| !name.is_empty()).or_else(by_id) else {
            continue;
        };
        let Some(limits) = topics.limits(cx, &name, arrived.monotonic) else { continue };
        let same = response
            .responses
            .iter()
            .filter(|it| it.name == name || it.name.is_empty() && it.topic_id == topic.topic_id);
        let mut results = same.flat_map(|it| &it.partition_responses).filter(|it| it.index == data.index);
        let (Some(result), None, Some(records)) = (results.next(), results.next(), &data.records) else {
            continue;
        };
        let about = || About::Partition(TopicPartition { topic: name.clone(), partition: data.index });
        let error = result.error_code;
        let bounds = at_most("max.message.bytes", limits.max_message_bytes);
        judge(cx, about, (count(records.len()), bounds), (error, ErrorCode::MESSAGE_TOO_LARGE));
        if let Err(sentence) = timestamps(&limits, records, during_ms, error) {
            cx.raise(Check::Lim, about(), sentence);
        }
    }
}

/// Judges the response to a batch by its timestamps. The node's clock showed a time in `during_ms` when it validated the batch.
pub(super) fn timestamps(
    limits: &TopicLimits,
    records: &Records,
    (first_ms, last_ms): (i64, i64),
    error: ErrorCode,
) -> Result<(), String> {
    let (before_ms, after_ms) = (limits.timestamp_before_ms, limits.timestamp_after_ms);
    let range = |from: i64, to: i64| match limits.has_log_append_time {
        true => i64::MIN..=i64::MAX,
        false => from.saturating_sub(before_ms)..=to.saturating_add(after_ms),
    };
    let outside = |range: RangeInclusive<i64>| {
        let batch = Batch::written(records.chunks(), true).filter(|batch| !batch.has_log_append_time())?;
        // -1 is no timestamp.
        Some(batch.records.iter().map(|it| it.timestamp).find(|ms| *ms != -1 && !range.contains(ms)))
    };
    let settings =
        || format!("message.timestamp.before.max.ms={before_ms}, message.timestamp.after.max.ms={after_ms}");
    if error.is_none() {
        let widest = range(first_ms, last_ms);
        // Without a lower limit, the header says enough.
        let is_plain = *widest.start() < 0
            && Batch::header(records.chunks()).is_some_and(|it| widest.contains(&it.max_timestamp));
        if !is_plain && let Some(Some(timestamp)) = outside(widest) {
            let ahead_ms = timestamp - last_ms;
            return Err(format!(
                "accepted a timestamp that is {ahead_ms:+} ms from its clock ({})",
                settings()
            ));
        }
    } else if error == ErrorCode::INVALID_TIMESTAMP {
        match outside(range(last_ms, first_ms)) {
            Some(Some(timestamp)) if timestamp < first_ms => took_effect("message.timestamp.before.max.ms"),
            Some(Some(_)) => took_effect("message.timestamp.after.max.ms"),
            Some(None) => {
                return Err(format!("rejected a batch whose timestamps are allowed ({})", settings()));
            }
            None => {}
        }
    }
    Ok(())
}

/// A leader appends a batch. Retention will go by its timestamp.
pub(super) fn appended(cx: &mut Context<'_>, topics: &AlteredTopics, name: &TopicPartition, batch: &Batch) {
    let Some(limits) = topics.limits(cx, &name.topic, cx.now.monotonic) else { return };
    let expected = match batch.is_marker() || limits.has_log_append_time {
        true => Some(cx.now.wall_ms),
        false => batch.records.iter().map(|record| record.timestamp).max(),
    };
    let sentence = if !batch.is_marker() && batch.has_log_append_time() != limits.has_log_append_time {
        "another timestamp type than message.timestamp.type".to_owned()
    } else if let Some(expected) = expected.filter(|expected| *expected != batch.max_timestamp) {
        format!("the timestamp {} instead of {expected}", batch.max_timestamp)
    } else {
        return;
    };
    let sentence = format!("appended the batch at offset {} with {sentence}", batch.base);
    cx.raise(Check::Lim, About::Partition(name.clone()), sentence);
}

/// A fetch is answered. One whole batch is always allowed.
pub(super) fn fetched(
    cx: &mut Context<'_>,
    (listener, is_follower): (ListenerKind, bool),
    arrived: Moment,
    response: &FetchResponse,
) {
    let config = cx.config;
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    let sets = || partitions.clone().filter_map(|it| it.records.as_ref()).filter(|it| !it.is_empty());
    let bytes: usize = sets().map(Records::len).sum();
    let is_replica = is_follower && listener == ListenerKind::Broker;
    if is_replica && cx.now.ms_since(arrived.monotonic) >= config.replica_fetch_wait_max_ms.into() {
        took_effect("replica.fetch.wait.max.ms");
        reached(
            "replica.fetch.min.bytes",
            (1..config.replica_fetch_min_bytes.into()).contains(&count(bytes)),
        );
    }
    let first_batches = sets().filter_map(|records| Batch::header(records.chunks()));
    let Some(batch_bytes) = first_batches.map(|batch| batch.size as usize).max() else { return };
    let largest = sets().map(Records::len).max().unwrap_or(0);
    let limits = [
        (listener == ListenerKind::Broker, bytes, "fetch.max.bytes", config.fetch_max_bytes.unsigned_abs()),
        (is_replica, bytes, "replica.fetch.response.max.bytes", config.replica_fetch_response_max_bytes),
        (is_replica, largest, "replica.fetch.max.bytes", config.replica_fetch_max_bytes),
        (
            listener == ListenerKind::Controller,
            bytes,
            "controller.quorum.fetch.max.bytes",
            config.quorum_fetch_max_bytes,
        ),
    ];
    for (_, bytes, key, limit) in limits.into_iter().filter(|(applies, ..)| *applies) {
        // Another batch of the same size would not have fitted.
        reached(key, count(bytes + batch_bytes) > i64::from(limit));
        let what = "bytes besides one batch in a fetch response";
        exceeds(cx, || About::Node, what, bytes.saturating_sub(batch_bytes), (key, limit));
    }
}

/// A fetch of a metadata snapshot is answered.
pub(super) fn snapshot_fetched(cx: &mut Context<'_>, response: &FetchSnapshotResponse) {
    let limit = ("controller.quorum.fetch.snapshot.max.bytes", cx.config.quorum_fetch_snapshot_max_bytes);
    let bytes =
        response.topics.iter().flat_map(|it| &it.partitions).map(|it| it.unaligned_records.len()).sum();
    reached(limit.0, count(bytes) == i64::from(limit.1));
    exceeds(cx, || About::Node, "bytes in a snapshot response", bytes, limit);
}
