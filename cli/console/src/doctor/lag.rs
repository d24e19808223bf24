//! Why a group is behind, from two samples. Lag that does not grow is no finding.

use std::collections::BTreeSet;

use klamm_core::types::TopicPartition;

use super::{Finding, named, word};
use crate::sampler::{GroupSample, Sample};
use crate::ui;

/// Consumers commit every 5 s by default, Streams every 30 s, and Connect every 60 s.
const SPAN_MS_MIN: i64 = 11_000;
const SERVICE_SPAN_MS_MIN: i64 = 70_000;
/// Transaction markers leave a lag that no commit removes.
const MARKERS_MAX: i64 = 2;

/// One partition between the samples, in records.
struct Change {
    name: TopicPartition,
    lag: i64,
    written: i64,
    read: i64,
    deleted: i64,
}

pub(super) fn examine(earlier: &Sample, now: &Sample, blocked: &BTreeSet<TopicPartition>) -> Vec<Finding> {
    let finding = |(id, group): (&klamm_wire::Str, &GroupSample)| {
        let is_service = id.starts_with("connect-")
            || id.starts_with("_confluent-ksql-")
            || group.listing.group_type.eq_ignore_ascii_case("streams");
        let span_ms = Some(now.at_ms - earlier.at_ms)
            .filter(|ms| *ms >= if is_service { SERVICE_SPAN_MS_MIN } else { SPAN_MS_MIN })?;
        let is_rebalancing = [earlier.groups.get(id)?, group]
            .iter()
            .all(|group| group.listing.state.contains("Rebalance") || &*group.listing.state == "Reconciling");
        let (check, cause, next) = cause(
            word(id),
            group.members?,
            is_rebalancing,
            &changes(id, earlier, now)?,
            blocked,
            span_ms / 1000,
        )?;
        Some(Finding::warning(
            check,
            format!("Group {id} is {} records behind: {cause}.", ui::grouped(group.lag()?.unsigned_abs())),
            next,
        ))
    };
    now.groups.iter().filter_map(finding).collect()
}

fn changes(id: &str, earlier: &Sample, now: &Sample) -> Option<Vec<Change>> {
    let change = |name: TopicPartition| {
        let place = |sample: &Sample| {
            let log = sample
                .topics
                .get(&name.topic)?
                .partitions
                .get(usize::try_from(name.partition).ok()?)?
                .as_ref()?;
            Some((
                log.start,
                *sample.groups.get(id)?.topics.as_ref()?.get(&name.topic)?.committed.get(&name.partition)?,
                log.end,
            ))
        };
        let ((_, was_at, old_end), (start, at, end)) = (place(earlier)?, place(now)?);
        Some(Change { name, lag: end - at, written: end - old_end, read: at - was_at, deleted: start - at })
    };
    let topics = now.groups.get(id)?.topics.as_ref()?.iter();
    let names = topics.flat_map(|(topic, progress)| {
        progress.committed.keys().map(|index| TopicPartition { topic: topic.clone(), partition: *index })
    });
    Some(names.filter_map(change).collect())
}

fn cause(
    id: &str,
    members: usize,
    is_rebalancing: bool,
    changes: &[Change],
    blocked: &BTreeSet<TopicPartition>,
    seconds: i64,
) -> Option<(&'static str, String, String)> {
    let sum = |of: fn(&Change) -> i64| changes.iter().map(of).sum::<i64>();
    let (lag, written, read) =
        (sum(|change| change.lag), sum(|change| change.written), sum(|change| change.read));
    let stuck = || {
        changes
            .iter()
            .filter(|change| change.read == 0 && change.lag - change.written > MARKERS_MAX)
            .map(|change| &change.name)
    };

    if let Some(names) =
        named(changes.iter().filter(|change| change.deleted > MARKERS_MAX).map(|change| &change.name))
    {
        return Some((
            "group-lost-records",
            format!("records in {names} were deleted before it read them"),
            format!("Raise retention.ms, and choose where it continues with `klamm group reset {id}`."),
        ));
    }
    if let Some(names) = named(stuck()) {
        return Some(if members == 0 && read == 0 {
            (
                "group-empty",
                "no consumer is running".into(),
                format!("Start one, or run `klamm group delete {id}` if it is no longer used."),
            )
        } else if let Some(names) = named(stuck().filter(|name| blocked.contains(name))) {
            (
                "group-blocked",
                format!("an open transaction blocks {names}"),
                "It continues when that transaction ends.".into(),
            )
        } else if is_rebalancing {
            (
                "group-rebalancing",
                "it does not complete its rebalance".into(),
                "Look for a member that restarts, or does not poll.".into(),
            )
        } else {
            (
                "group-stuck",
                format!("it has committed nothing in {names} for {seconds} s"),
                format!(
                    "Its consumer may hang, or fail on one record. `klamm group describe {id}` names the member and the offset."
                ),
            )
        });
    }

    // Commits lag by up to 5 s, so a smaller difference says nothing.
    let largest = changes
        .iter()
        .max_by_key(|change| change.lag)
        .filter(|_| read >= 0 && read * seconds < written * (seconds - 6) && lag > 2 * written)?;
    let next = if changes.len() > 1 && largest.lag > lag / 5 * 4 {
        format!(
            "Most of the lag is in {}: check its consumer, and whether one key has most records.",
            largest.name
        )
    } else if members < changes.len() {
        format!("Add consumers: it has {members} for {} partitions.", changes.len())
    } else {
        "Each partition has its own consumer: add partitions, or make the processing faster.".into()
    };
    Some(("group-slow", format!("in {seconds} s it read {read} records, while {written} arrived"), next))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(members: usize, lag: i64, written: i64, read: i64) -> Option<&'static str> {
        let change = Change {
            name: TopicPartition { topic: "t".into(), partition: 0 },
            lag,
            written,
            read,
            deleted: 0,
        };
        cause("g", members, false, &[change], &BTreeSet::new(), 12).map(|(check, ..)| check)
    }

    #[test]
    fn steady_lag_markers_and_new_records_are_no_finding() {
        assert_eq!(
            [check(1, 9_000, 120, 100), check(1, 1, 0, 0), check(1, 500, 500, 0), check(0, 9_000, 10, 500)],
            [None; 4]
        );
    }

    #[test]
    fn the_cause_depends_on_members_and_progress() {
        assert_eq!(
            [check(0, 50, 0, 0), check(1, 50, 0, 0), check(1, 900, 120, 20)],
            ["group-empty", "group-stuck", "group-slow"].map(Some)
        );
    }
}
