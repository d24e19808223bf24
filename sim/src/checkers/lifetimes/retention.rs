//! EXP: records stay for `retention.ms` and `retention.bytes`, and then go.

use klamm_core::event::LogStartCause;
use klamm_core::probe::took_effect;
use klamm_core::types::{Offset, SHARE_TOPIC, TopicIdPartition, TopicPartition};

use super::clock::Due;
use super::context::{About, Context};
use super::log::{Batch, Log, Segment};
use super::settings::{AlteredTopics, TopicLimits};
use crate::checkers::Check;

/// Replicas may move their log start offset up to `start`.
pub(super) fn allow_start(cx: &mut Context<'_>, name: &TopicPartition, start: Offset) {
    if cx.cluster.settings.is_planned(&name.topic) {
        let allowed = cx.cluster.allowed_start.entry(name.clone()).or_default();
        *allowed = start.max(*allowed);
    }
}

/// A replica raises its log start offset.
pub(super) fn start_moved(
    cx: &mut Context<'_>,
    topics: &AlteredTopics,
    log: &Log,
    start: Offset,
    cause: LogStartCause,
) {
    let allowed = cx.cluster.allowed_start.get(&log.name).copied().unwrap_or(0);
    let verdict = match cause {
        LogStartCause::RetentionTime | LogStartCause::RetentionSize => {
            let limits = topics.limits(cx, &log.name.topic, cx.now.monotonic);
            limits.map(|limits| justify(&limits, log, start, cx.now.wall_ms).map(took_effect))
        }
        // The share coordinator prunes its own log.
        LogStartCause::Snapshot if &*log.name.topic == SHARE_TOPIC => None,
        _ => (start > allowed).then(|| Err(format!("deletion is allowed only below offset {allowed}"))),
    };
    if let Some(Err(reason)) = verdict {
        let sentence = format!("deleted the records from offset {} to {start}, but {reason}", log.start);
        cx.raise(Check::Exp, About::Partition(log.name.clone()), sentence);
    }
    allow_start(cx, &log.name, start);
}

/// The key that lets retention delete the records below `start`, or the reason why none does.
pub(super) fn justify(
    limits: &TopicLimits,
    log: &Log,
    start: Offset,
    now_ms: i64,
) -> Result<&'static str, String> {
    if !limits.deletes {
        return Err("cleanup.policy does not include delete".to_owned());
    }
    let deleted = log.batches().skip_while(|it| it.end <= log.start).take_while(|it| it.base < start);
    let age_ms = deleted.filter_map(Batch::timestamp).max().map(|newest| now_ms.saturating_sub(newest));
    if limits.retention_ms >= 0 && age_ms.is_none_or(|age_ms| age_ms > limits.retention_ms) {
        return Ok("retention.ms");
    }
    let left: u64 = log.segments.iter().filter(|it| it.base >= start).map(Segment::size).sum();
    if u64::try_from(limits.retention_bytes).is_ok_and(|limit| left >= limit) {
        return Ok("retention.bytes");
    }
    let age = age_ms.map_or("they have no timestamps".to_owned(), |ms| format!("the newest is {ms} ms old"));
    Err(format!(
        "{age} (retention.ms={}) and only {left} bytes remain (retention.bytes={})",
        limits.retention_ms, limits.retention_bytes
    ))
}

/// Notes the oldest segment of a leader if retention has to roll or delete it.
pub(super) fn sweep(cx: &Context<'_>, topics: &AlteredTopics, log: &Log, due: &mut Vec<Due>) {
    let Some(limits) = topics.limits(cx, &log.name.topic, cx.now.monotonic).filter(|it| it.deletes) else {
        return;
    };
    let oldest = &log.segments[0];
    let Some(last) = oldest.batches.last() else { return };
    let next = log.segments.get(1).map(|next| next.base);
    let newest = oldest.batches.iter().filter_map(Batch::timestamp).max();
    let is_old = |newest: i64| cx.now.wall_ms.saturating_sub(newest) > limits.retention_ms;
    let rest = || log.segments.iter().skip(1).map(Segment::size).sum::<u64>();
    let key = if limits.retention_ms >= 0 && newest.is_some_and(is_old) {
        "retention.ms"
    } else if next.is_some() && u64::try_from(limits.retention_bytes).is_ok_and(|limit| rest() >= limit) {
        "retention.bytes"
    } else {
        return;
    };
    // Only records that are committed and synced are deleted, and only after older files and a running compaction are done.
    let end = next.unwrap_or(last.end);
    let before = TopicIdPartition { partition: log.id.partition - 1, ..log.id };
    let figures = cx.process.node.partitions_after(Some(before), 1).pop().filter(|it| it.id == log.id);
    let size: u64 = log.segments.iter().map(Segment::size).sum();
    let is_free = figures.is_some_and(|it| {
        let is_synced = next.is_none() || end <= it.synced_end;
        it.led.is_some() && end <= it.high_watermark && is_synced && it.size_bytes == size
    });
    if is_free {
        due.push(Due {
            resource: About::Partition(log.name.clone()),
            what: format!("the segment from offset {} to {end}", oldest.base),
            key,
            version: (next.unwrap_or(-1), topics.version(&log.name.topic)),
            grace_ms: cx.config.retention_check_interval_ms,
        });
    }
}
