//! The names of `kafka_exporter`: topics, their offsets, and how far groups are.
//!
//! A partition is told by its leader, one without a leader by the active controller, a group by its coordinator: whoever
//! scrapes every node of a cluster finds each once.

use klamm_core::figures::{EndOffsets, GroupKind, lag};
use klamm_core::image::PartitionState;
use klamm_core::types::Offset;
use klamm_wire::Str;

use super::collect::{Followed, Reading};
use super::text::Kind::Gauge;
use super::text::{Labels, Text};

/// What is told of a partition.
struct Told<'a> {
    labels: &'a Labels,
    /// End and start; unknown without a leader.
    offsets: Option<EndOffsets>,
    leader: i32,
    is_preferred: bool,
    replicas: usize,
    in_sync: usize,
}

/// `names` are the labels of the partitions.
pub(super) fn write(text: &mut Text, reading: &Reading, names: &[Labels]) {
    brokers(text, reading);
    topics(text, reading, names);
    groups(text, reading);
}

fn brokers(text: &mut Text, Reading { node, .. }: &Reading) {
    if let Some(cluster) = &node.cluster {
        let help = "Number of online brokers, according to the active controller.";
        text.one("kafka_brokers", Gauge, help, cluster.active_brokers);
    }
    if let Some(address) = &node.address {
        let address = address.to_string();
        let labels = Labels::new(&[("id", &node.node_id), ("address", &address.as_str())]);
        text.family("kafka_broker_info", Gauge, "Advertised address of this broker.").add(&labels, 1);
    }
}

fn topics(text: &mut Text, reading: &Reading, names: &[Labels]) {
    let mut counts: Vec<(Labels, usize)> = Vec::new();
    let mut told: Vec<Told<'_>> = Vec::with_capacity(reading.partitions.len());
    for (partition, labels) in reading.partitions.iter().zip(names) {
        let Some(led) = partition.led else { continue };
        if let Some(count) = led.topic_partitions {
            counts.push((Labels::new(&[("topic", &partition.topic)]), count));
        }
        told.push(Told {
            labels,
            offsets: Some(partition.ends()),
            leader: reading.node.node_id,
            is_preferred: led.is_preferred,
            replicas: led.replicas,
            in_sync: led.in_sync,
        });
    }
    for topic in &reading.cluster.ailing {
        if topic.partitions.values().all(|state| state.leader.is_none()) {
            counts.push((Labels::new(&[("topic", &topic.name)]), topic.partitions.len()));
        }
    }
    let leaderless = reading.cluster.leaderless();
    let leaderless: Vec<(Labels, &PartitionState)> =
        leaderless.map(|(topic, index, state)| (Labels::of_partition(&topic.name, index), state)).collect();
    told.extend(leaderless.iter().map(|(labels, state)| Told {
        labels,
        offsets: None,
        leader: -1,
        is_preferred: false,
        replicas: state.replicas.len(),
        in_sync: state.isr.len(),
    }));
    let mut family = text.family("kafka_topic_partitions", Gauge, "Number of partitions of a topic.");
    counts.iter().for_each(|(labels, count)| family.count(labels, *count));
    let mut family =
        text.family("kafka_topic_partition_current_offset", Gauge, "High watermark of a partition.");
    let known = || told.iter().filter_map(|told| Some((told.labels, told.offsets?)));
    known().for_each(|(labels, offsets)| family.count(labels, offsets.end));
    let help = "Log start offset of a partition.";
    let mut family = text.family("kafka_topic_partition_oldest_offset", Gauge, help);
    known().for_each(|(labels, offsets)| family.count(labels, offsets.start));
    let help = "Broker id of a partition's leader; -1 for none.";
    let mut family = text.family("kafka_topic_partition_leader", Gauge, help);
    told.iter().for_each(|told| family.count(told.labels, told.leader));
    let help = "1 if a partition's leader is its preferred replica.";
    let mut family = text.family("kafka_topic_partition_leader_is_preferred", Gauge, help);
    told.iter().for_each(|told| family.count(told.labels, u8::from(told.is_preferred)));
    let mut family =
        text.family("kafka_topic_partition_replicas", Gauge, "Number of replicas of a partition.");
    told.iter().for_each(|told| family.count(told.labels, told.replicas));
    let help = "Number of in-sync replicas of a partition.";
    let mut family = text.family("kafka_topic_partition_in_sync_replica", Gauge, help);
    told.iter().for_each(|told| family.count(told.labels, told.in_sync));
    let help = "1 if a partition is under-replicated or has no leader.";
    let mut family = text.family("kafka_topic_partition_under_replicated_partition", Gauge, help);
    let lacks = |told: &Told<'_>| told.in_sync < told.replicas || told.leader < 0;
    told.iter().for_each(|told| family.count(told.labels, u8::from(lacks(told))));
}

/// How far a group is in a partition.
struct Progress<'a> {
    group: &'a Str,
    topic: &'a Str,
    partition: i32,
    committed: Option<Offset>,
    /// `None` as long as nobody knows where the log ends.
    lag: Option<i64>,
}

fn groups(text: &mut Text, reading: &Reading) {
    let mut told = Vec::new();
    let others = reading.groups.iter().filter(|group| group.figures.kind != GroupKind::Share);
    for Followed { figures, ends } in others {
        for ((id, topic, committed), ends) in figures.offsets.iter().zip(ends) {
            let lag = ends.map(|ends| lag(*committed, ends));
            let (group, partition, committed) = (&figures.place.group, id.partition, *committed);
            told.push(Progress { group, topic, partition, committed, lag });
        }
    }
    let others = told.len();
    for (share, ends) in &reading.shares {
        let Some(topic) = &share.topic else { continue };
        let lag = ends.map(|ends| share.lag(ends));
        let (group, partition) = (&share.place.group, share.place.partition.partition);
        told.push(Progress { group, topic, partition, committed: share.start, lag });
    }
    // The state of a share group is spread over several shards. Here, too, partitions of a topic follow one another.
    told[others..].sort_by_key(|it| (it.group, it.topic, it.partition));
    let help = "Number of members of a group.";
    let mut family = text.family("kafka_consumergroup_members", Gauge, help);
    for Followed { figures, .. } in &reading.groups {
        family.count(&Labels::new(&[("consumergroup", &figures.place.group)]), figures.members);
    }
    let labels: Vec<Labels> = told
        .iter()
        .map(|it| {
            Labels::new(&[("consumergroup", it.group), ("topic", it.topic), ("partition", &it.partition)])
        })
        .collect();
    let help = "Committed offset of a group, or start offset of a share group; -1 for none.";
    let mut family = text.family("kafka_consumergroup_current_offset", Gauge, help);
    for (it, labels) in told.iter().zip(&labels) {
        family.count(labels, it.committed.unwrap_or(-1));
    }
    let help = "Consumer lag of a group in a partition. Before the first commit, all records count.";
    let mut family = text.family("kafka_consumergroup_lag", Gauge, help);
    for (lag, labels) in told.iter().zip(&labels).filter_map(|(it, labels)| Some((it.lag?, labels))) {
        family.count(labels, lag);
    }
    let same = |one: &Progress<'_>, next: &Progress<'_>| (one.group, one.topic) == (next.group, next.topic);
    let sum = |topic: &[Progress<'_>]| {
        let committed = topic.iter().map(|it| it.committed.unwrap_or(-1)).sum::<i64>();
        let lag = topic.iter().map(|it| it.lag.unwrap_or(0)).sum::<i64>();
        (Labels::new(&[("consumergroup", topic[0].group), ("topic", topic[0].topic)]), (committed, lag))
    };
    let sums: Vec<(Labels, (i64, i64))> = told.chunk_by(same).map(sum).collect();
    let help = "Sum of a group's committed offsets over the partitions of a topic.";
    let mut family = text.family("kafka_consumergroup_current_offset_sum", Gauge, help);
    sums.iter().for_each(|(labels, (committed, _))| family.count(labels, *committed));
    let help = "Consumer lag of a group, summed over the partitions of a topic.";
    let mut family = text.family("kafka_consumergroup_lag_sum", Gauge, help);
    sums.iter().for_each(|(labels, (_, lag))| family.count(labels, *lag));
}
