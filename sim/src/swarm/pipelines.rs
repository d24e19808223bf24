//! Exactly-once pipelines: workers that share a group, what they read and write, and who examines it.

use klamm_client::consumer::Assignor;
use klamm_core::types::TopicPartition;

use super::topics::TopicPlan;
use super::workload::start;
use super::{MachinePlan, topics};
use crate::clients::examiner::ExaminerConfig;
use crate::clients::worker::WorkerConfig;
use crate::clock::Time;
use crate::random::Stream;

/// Workers and their examiner.
#[derive(Clone, Debug)]
pub(super) struct Pipelines {
    pub(super) workers: Vec<(Time, WorkerConfig)>,
    pub(super) examiner: (Time, ExaminerConfig),
}

/// A group that processes topics from which nothing is ever deleted, into a topic of its own behind
/// all others.
pub(super) fn draw(
    random: &mut Stream,
    machines: &[MachinePlan],
    topics: &mut Vec<TopicPlan>,
    partitions_max: u32,
    small_batch_bytes: u64,
) -> Option<Pipelines> {
    let is_kept = |topic: &TopicPlan| !topic.may_expire && !topic.is_compacted && !topic.is_transactional;
    if !topics.iter().any(is_kept) {
        return None;
    }
    let (mut inputs, mut names, mut first) = (Vec::new(), Vec::new(), 0);
    for topic in topics.iter_mut() {
        let count = topic.new.partitions.unsigned_abs() as usize;
        if is_kept(topic) && (names.is_empty() || random.chance(500_000)) {
            topic.is_processed = true;
            names.push(topic.new.name.clone());
            inputs.extend(first..first + count);
        }
        first += count;
    }
    let brokers = machines.iter().filter(|machine| machine.config.roles.broker).count() as u64;
    let partitions = random.between(1, 3).min(partitions_max.into());
    let output = topics::of_transactions(machines, "processed", partitions, brokers.min(3));
    let small = |value: u64| u32::try_from(value).expect("small");
    let partitions = output.new.partitions;
    let session_ms = small(random.scaled(300, 6_000));
    let rebalance_ms = small(random.scaled(1_000, 6_000));
    let assignor = *random.pick(&[Assignor::Range, Assignor::Sticky, Assignor::CooperativeSticky]);
    let is_old = random.chance(250_000);
    let workers = (0..random.between(1, 3)).map(|number| {
        let config = WorkerConfig {
            group: "workers".into(),
            number,
            inputs: names.clone(),
            output: (output.new.name.clone(), u64::from(partitions.unsigned_abs())),
            session_ms,
            rebalance_ms,
            transaction_ms: small(random.scaled(3_000, 30_000)),
            is_old,
            assignor,
            // A transaction takes half a second where the network is slow, and thousands may be left in the end.
            records_max: usize::try_from(random.between(5, 200)).expect("small"),
            batch_bytes: usize::try_from(small_batch_bytes).expect("small"),
            pause_ms_max: random.scaled(1, 200),
            flaw: None,
        };
        (start(random), config)
    });
    let workers = workers.collect();
    let output_of = |partition| TopicPartition { topic: output.new.name.clone(), partition };
    let examiner =
        ExaminerConfig { group: "workers".into(), inputs, outputs: (0..partitions).map(output_of).collect() };
    let examiner = (start(random), examiner);
    topics.push(output);
    Some(Pipelines { workers, examiner })
}
