//! What no other broker's names have a word for, and the names that Prometheus has for every process.

use std::collections::BTreeMap;

use klamm_core::figures::Throttled;
use klamm_core::quota::Part;

use super::burrow::{self, Commits};
use super::collect::{Followed, Reading};
use super::meters::EVENTS;
use super::text::Kind::{Counter, Gauge};
use super::text::{Labels, Text};

pub(super) fn write(text: &mut Text, reading: &Reading) {
    let node = &reading.node;
    let version = env!("CARGO_PKG_VERSION");
    text.family("klamm_build_info", Gauge, "Always 1; the label is the running version.")
        .add(&Labels::new(&[("version", &version), ("node_id", &node.node_id)]), 1);
    let help = "1 if the node is ready for clients; otherwise /readyz gives the reason.";
    text.one("klamm_ready", Gauge, help, u8::from(node.unready.is_none()));
    let unsynced =
        reading.partitions.iter().map(|it| (it.log_end_offset - it.synced_end).max(0)).sum::<i64>();
    let help = "Records on this node that are not synced yet, and that a power loss would erase.";
    text.one("klamm_log_unsynced_records", Gauge, help, unsynced);
    let help = "Number of notable events on this node, by type.";
    let mut family = text.family("klamm_events_total", Counter, help);
    for (event, count) in EVENTS.iter().zip(reading.events) {
        family.add(&Labels::new(&[("event", event)]), count);
    }
    let help = "Always 1; the labels describe a group that this broker coordinates.";
    let mut family = text.family("klamm_group_info", Gauge, help);
    for Followed { figures, .. } in &reading.groups {
        let labels = Labels::new(&[("consumergroup", &figures.place.group), ("kind", &figures.kind.name())]);
        family.count(&labels, 1);
    }
    let help = "1 if klamm.metrics.groups.max has left groups out of this response.";
    text.one("klamm_group_metrics_truncated", Gauge, help, u8::from(reading.groups_truncated));
    volumes(text, reading);
    process(text, reading);
}

fn volumes(text: &mut Text, reading: &Reading) {
    let help = "Size of the volume of a log directory, in bytes.";
    let mut family = text.family("klamm_log_directory_total_bytes", Gauge, help);
    for (directory, space) in &reading.volumes {
        family.add(&Labels::new(&[("directory", directory)]), space.total);
    }

    let help = "Free space on the volume of a log directory, in bytes.";
    let mut family = text.family("klamm_log_directory_free_bytes", Gauge, help);
    for (directory, space) in &reading.volumes {
        family.add(&Labels::new(&[("directory", directory)]), space.usable);
    }
}

/// Throttling by quotas. As in Kafka, a label is empty if the quota does not depend on it.
pub(super) fn write_throttling(text: &mut Text, reading: &Reading) {
    fn name(part: &Part) -> &str {
        match part {
            Part::Named(name) => name,
            Part::Absent | Part::Default => "",
        }
    }
    let labels = |Throttled { quota, entity, .. }: &Throttled| {
        let (user, client_id, ip) = (name(&entity.user), name(&entity.client_id), name(&entity.ip));
        Labels::new(&[("quota", quota), ("user", &user), ("client_id", &client_id), ("ip", &ip)])
    };
    // Entities that differ only in an empty name have the same labels, and a series must not appear twice.
    let mut rows: BTreeMap<Labels, (u64, f64)> = BTreeMap::new();
    for throttled in &reading.throttling {
        let (count, seconds) = rows.entry(labels(throttled)).or_default();
        *count += throttled.count;
        *seconds += throttled.time.as_secs_f64();
    }
    if rows.is_empty() {
        return;
    }
    let help = "Requests or connections that a quota has throttled.";
    let mut family = text.family("klamm_quota_throttled_total", Counter, help);
    rows.iter().for_each(|(labels, (count, _))| family.count(labels, *count));
    let help = "Total time for which a quota has throttled them, in seconds.";
    let mut family = text.family("klamm_quota_throttle_seconds_total", Counter, help);
    rows.iter().for_each(|(labels, (_, seconds))| family.measure(labels, *seconds));
}

/// How often one of [`EVENTS`] has happened.
pub(super) fn count_of(reading: &Reading, event: &str) -> u64 {
    let place = EVENTS.iter().position(|known| *known == event);
    reading.events[place.expect("it is one of them")]
}

fn process(text: &mut Text, reading: &Reading) {
    let Some(process) = &reading.process else { return };
    let help = "CPU time of this process, in seconds.";
    text.one("process_cpu_seconds_total", Counter, help, process.cpu_seconds);
    for (name, help, value) in [
        ("process_resident_memory_bytes", "Resident memory size in bytes.", process.resident_bytes),
        ("process_virtual_memory_bytes", "Virtual memory size in bytes.", process.virtual_bytes),
        ("process_open_fds", "Number of open file descriptors.", process.open_files),
    ] {
        text.one(name, Gauge, help, value);
    }
    if let Some(max) = process.open_files_max {
        text.one("process_max_fds", Gauge, "Maximum number of open file descriptors.", max);
    }
    let help = "Start time of this process, in seconds since the Unix epoch.";
    text.one("process_start_time_seconds", Gauge, help, process.start_seconds);
}

/// How groups do, under Burrow's names.
pub(super) fn write_judgements(text: &mut Text, commits: &Commits, now_ms: i64) {
    let groups = commits.0.iter().map(|(name, group)| (Labels::new(&[("consumer_group", name)]), group));
    let groups: Vec<_> = groups.collect();
    let help = "Status of a group: 1 OK, 2 WARN (lag is growing), 3 ERR (stopped, stalled or rewound).";
    let mut family = text.family("burrow_kafka_consumer_status", Gauge, help);
    groups.iter().for_each(|(labels, group)| family.count(labels, burrow::status(group, now_ms) as u8));
    let help = "Consumer lag of a group.";
    let mut family = text.family("burrow_kafka_consumer_lag_total", Gauge, help);
    let lag = |group: &burrow::Group| group.values().map(|it| it.lag).sum::<i64>();
    groups.iter().for_each(|(labels, group)| family.count(labels, lag(group)));
}
