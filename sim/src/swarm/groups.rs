//! Groups of every kind: who is in them, and how their members behave.

use super::MachinePlan;
use super::topics::TopicPlan;
use super::workload::{pick_some, start};
use crate::clients::consumer::{Change, ConsumerConfig};
use crate::clients::member::MemberConfig;
use crate::clients::sharer::SharerConfig;
use crate::clock::Time;
use crate::ledger::PartitionId;
use crate::random::Stream;

/// A group of some members, or two.
pub(super) fn draw_members(random: &mut Stream, partitions: &[PartitionId]) -> Vec<(Time, MemberConfig)> {
    let mut members = Vec::new();
    for group in 0..random.between(1, 2) {
        let partitions = pick_some(random, partitions);
        let session_ms = i32::try_from(random.scaled(200, 6_000)).expect("small");
        let rebalance_ms = i32::try_from(random.scaled(300, 3_000)).expect("small");
        let pause_ms_max = random.scaled(10, 500);
        for _ in 0..random.between(1, 3) {
            let config = MemberConfig {
                group,
                number: members.len() as u64,
                partitions: partitions.clone(),
                session_ms,
                rebalance_ms,
                is_static: random.chance(300_000),
                pause_ms_max,
            };
            members.push((start(random), config));
        }
    }
    members
}

/// A group of the consumer protocol, or two. Its members subscribe to the same topics or to some
/// of them each, by name or, if to all, by a regular expression.
pub(super) fn draw_consumers(
    random: &mut Stream,
    machines: &[MachinePlan],
    topics: &[TopicPlan],
) -> Vec<(Time, ConsumerConfig)> {
    let mut members = Vec::new();
    let session_ms = machines[0].config.group_consumer_session_timeout_ms.unsigned_abs().into();
    let topics: Vec<&TopicPlan> = topics.iter().filter(|topic| !topic.is_transactional).collect();
    for group in 0..random.between(1, 2) {
        let rebalance_ms = i32::try_from(random.scaled(300, 3_000)).expect("small");
        let pause_ms_max = random.scaled(10, 500);
        let all_alike = random.chance(600_000);
        let mut subscriptions = Vec::new();
        for _ in 0..random.between(1, 4) {
            let some: Vec<usize> =
                (0..topics.len()).filter(|_| all_alike || random.chance(600_000)).collect();
            subscriptions.push(if some.is_empty() { vec![0] } else { some });
        }
        let mut partitions = Vec::new();
        let mut first = 0;
        for (place, topic) in topics.iter().enumerate() {
            let count = topic.new.partitions.unsigned_abs() as usize;
            if subscriptions.iter().any(|some| some.contains(&place)) {
                partitions.extend(first..first + count);
            }
            first += count;
        }
        for some in subscriptions {
            let by_regex = some.len() == topics.len() && random.chance(300_000);
            let names = some.iter().filter(|_| !by_regex).map(|place| topics[*place].new.name.clone());
            let config = ConsumerConfig {
                group,
                number: members.len() as u64,
                topics: names.collect(),
                partitions: partitions.clone(),
                session_ms,
                rebalance_ms,
                is_static: random.chance(300_000),
                assignor: *random.pick(&[None, None, Some("uniform"), Some("range")]),
                pause_ms_max,
                change: None,
                is_streams: false,
            };
            members.push((start(random), config));
        }
    }
    members
}

/// A share group, or two.
pub(super) fn draw_sharers(
    random: &mut Stream,
    machines: &[MachinePlan],
    topics: &[TopicPlan],
) -> Vec<(Time, SharerConfig)> {
    let mut sharers = Vec::new();
    let lock_ms = machines[0].config.share_record_lock_ms.unsigned_abs();
    for group in 0..random.between(1, 2) {
        let from_start = random.chance(600_000);
        let (mut names, mut partitions, mut first) = (Vec::new(), Vec::new(), 0);
        for topic in topics.iter().filter(|topic| !topic.is_transactional) {
            let count = topic.new.partitions.unsigned_abs() as usize;
            if names.is_empty() || random.chance(500_000) {
                names.push(topic.new.name.clone());
                partitions.extend(first..first + count);
            }
            first += count;
        }
        for _ in 0..random.between(1, 4) {
            let config = SharerConfig {
                group,
                number: sharers.len() as u64,
                topics: names.clone(),
                partitions: partitions.clone(),
                from_start,
                lock_ms,
                records_max: i32::try_from(random.scaled(1, 500)).expect("small"),
                pause_ms_max: random.scaled(1, 300),
            };
            sharers.push((start(random), config));
        }
    }
    sharers
}

/// A group whose members are changed from one protocol to the other and back. They are numbered from
/// `first` on, and subscribe to the same topics.
pub(super) fn draw_changing(
    random: &mut Stream,
    machines: &[MachinePlan],
    topics: &[TopicPlan],
    first: u64,
) -> Vec<(Time, ConsumerConfig)> {
    let is_cooperative = random.chance(500_000);
    let rebalance_ms = i32::try_from(random.scaled(300, 3_000)).expect("small");
    let pause_ms_max = random.scaled(10, 500);
    let topics: Vec<&TopicPlan> = topics.iter().filter(|topic| !topic.is_transactional).collect();
    let partitions = topics.iter().map(|topic| topic.new.partitions.unsigned_abs() as usize).sum();
    let members = (0..random.between(2, 4)).map(|number| {
        let config = ConsumerConfig {
            // Groups of the consumer protocol alone have lower numbers.
            group: 9,
            number: first + number,
            topics: topics.iter().map(|topic| topic.new.name.clone()).collect(),
            partitions: (0..partitions).collect(),
            session_ms: machines[0].config.group_consumer_session_timeout_ms.unsigned_abs().into(),
            rebalance_ms,
            is_static: random.chance(300_000),
            assignor: None,
            pause_ms_max,
            change: Some(Change { starts_classic: random.chance(500_000), is_cooperative }),
            is_streams: false,
        };
        (start(random), config)
    });
    members.collect()
}

/// A group of Kafka Streams. Its members are numbered from `first` on, and have one topology.
pub(super) fn draw_streams(
    random: &mut Stream,
    machines: &[MachinePlan],
    topics: &[TopicPlan],
    first: u64,
) -> Vec<(Time, ConsumerConfig)> {
    let (mut names, mut partitions, mut place) = (Vec::new(), Vec::new(), 0);
    for topic in topics.iter().filter(|topic| !topic.is_transactional) {
        let count = topic.new.partitions.unsigned_abs() as usize;
        if names.is_empty() || random.chance(600_000) {
            names.push(topic.new.name.clone());
            partitions.extend(place..place + count);
        }
        place += count;
    }
    let rebalance_ms = i32::try_from(random.scaled(300, 3_000)).expect("small");
    let pause_ms_max = random.scaled(10, 500);
    let members = (0..random.between(1, 4)).map(|number| {
        let config = ConsumerConfig {
            group: 0,
            number: first + number,
            topics: names.clone(),
            partitions: partitions.clone(),
            session_ms: machines[0].config.group_streams_session_timeout_ms.unsigned_abs().into(),
            rebalance_ms,
            is_static: false,
            assignor: None,
            pause_ms_max,
            change: None,
            is_streams: true,
        };
        (start(random), config)
    });
    members.collect()
}
