//! Topics with settings of their own.

use std::collections::BTreeSet;

use klamm_core::config::FlushPolicy;
use klamm_core::sorted::SortedSet;

use super::MachinePlan;
use crate::clients::admin::NewTopic;
use crate::random::Stream;

/// A topic of the workload.
#[derive(Clone, Debug)]
pub(super) struct TopicPlan {
    pub(super) new: NewTopic,
    pub(super) policy: FlushPolicy,
    pub(super) may_expire: bool,
    /// `min.insync.replicas`.
    pub(super) min_isr: usize,
    /// `unclean.leader.election.enable`.
    pub(super) wants_unclean: bool,
    /// Only transactors write to it.
    pub(super) is_transactional: bool,
    /// `cleanup.policy` has `compact`.
    pub(super) is_compacted: bool,
    /// A pipeline reads it: nobody deletes its records.
    pub(super) is_processed: bool,
}

impl TopicPlan {
    fn set(&mut self, name: &'static str, value: String) {
        self.new.configs.retain(|(other, _)| *other != name);
        self.new.configs.push((name, value));
    }
}

/// Topics with settings of their own, no more than `most`.
pub(super) fn draw_topics(random: &mut Stream, machines: &[MachinePlan], most: u64) -> Vec<TopicPlan> {
    let brokers = machines.iter().filter(|machine| machine.config.roles.broker).count();
    let default_policy = machines[0].config.flush_policy;
    let count = random.between(1, most);
    (0..count).map(|number| draw_topic(random, number, brokers as u64, default_policy)).collect()
}

/// Leaves topics out, by number, but never all of them, and partitions behind the first ones of each.
pub(super) fn leave_out(topics: &mut Vec<TopicPlan>, left_out: &BTreeSet<usize>, partitions_max: u32) {
    let mut left = (0..topics.len()).filter(|number| !left_out.contains(number)).peekable();
    let left: SortedSet<usize> = if left.peek().is_none() { [0].into() } else { left.collect() };
    let mut number = 0..;
    topics.retain(|_| number.next().is_some_and(|number| left.contains(&number)));
    for topic in topics {
        topic.new.partitions = topic.new.partitions.min(i32::try_from(partitions_max).unwrap_or(i32::MAX));
    }
}

pub(super) fn draw_topic(
    random: &mut Stream,
    number: u64,
    brokers: u64,
    default_policy: FlushPolicy,
) -> TopicPlan {
    let mut configs = Vec::new();
    let mut policy = default_policy;
    if random.chance(300_000) {
        policy = *random.pick(&[FlushPolicy::Synced, FlushPolicy::Written]);
        let value = if policy == FlushPolicy::Synced { "synced" } else { "written" };
        configs.push(("klamm.flush.policy", value.to_owned()));
    }
    let may_expire = random.chance(250_000);
    if may_expire {
        if random.chance(500_000) {
            configs.push(("retention.ms", random.scaled(500, 20_000).to_string()));
        } else {
            configs.push(("retention.bytes", random.scaled(2_000, 200_000).to_string()));
        }
    }
    if random.chance(150_000) {
        configs.push(("message.timestamp.type", "LogAppendTime".to_owned()));
    }
    let factor = if random.chance(700_000) { brokers.min(3) } else { random.between(1, brokers.min(5)) };
    // One less than there are replicas is what people should choose; the rest is for corners.
    let min_isr = if random.chance(700_000) { factor.max(2) - 1 } else { random.between(1, factor) };
    let mut wants_unclean = false;
    if brokers > 1 {
        configs.push(("min.insync.replicas", min_isr.to_string()));
        wants_unclean = random.chance(120_000);
        if wants_unclean {
            configs.push(("unclean.leader.election.enable", "true".to_owned()));
        }
    }
    let partitions = i32::try_from(random.between(1, if brokers > 1 { 5 } else { 3 })).expect("small");
    let replication_factor = i16::try_from(factor).expect("small");
    TopicPlan {
        new: NewTopic { name: format!("t{number}").into(), partitions, replication_factor, configs },
        policy,
        may_expire,
        min_isr: usize::try_from(min_isr).expect("small"),
        wants_unclean,
        is_transactional: false,
        is_compacted: false,
        is_processed: false,
    }
}

/// Records of a topic are kept for a second or so.
pub(super) fn expire_soon(random: &mut Stream, topic: &mut TopicPlan) {
    topic.may_expire = true;
    topic.set("retention.ms", random.scaled(50, 2_000).to_string());
}

/// One replica is enough to commit, and any may lead when no other does.
pub(super) fn allow_unclean(topic: &mut TopicPlan) {
    (topic.min_isr, topic.wants_unclean) = (1, true);
    topic.set("min.insync.replicas", "1".to_owned());
    topic.set("unclean.leader.election.enable", "true".to_owned());
}

/// At most three replicas, so that one of four brokers can be drained.
pub(super) fn leave_a_broker_free(_: &mut Stream, topic: &mut TopicPlan) {
    topic.new.replication_factor = topic.new.replication_factor.min(3);
    if topic.min_isr > 3 {
        topic.min_isr = 3;
        topic.set("min.insync.replicas", "3".to_owned());
    }
}

/// Two or three replicas that sync their records, and no unclean elections.
pub(super) fn replicate_safely(random: &mut Stream, topic: &mut TopicPlan) {
    topic.new.replication_factor = if random.chance(500_000) { 2 } else { 3 };
    topic.min_isr = if random.chance(500_000) { 1 } else { 2 };
    (topic.policy, topic.wants_unclean) = (FlushPolicy::Synced, false);
    topic.set("min.insync.replicas", topic.min_isr.to_string());
    topic.set("klamm.flush.policy", "synced".to_owned());
    topic.set("unclean.leader.election.enable", "false".to_owned());
}

/// By `chance`, a topic is compacted. One whose records expire may lose whole segments as before.
pub(super) fn draw_compaction(random: &mut Stream, topic: &mut TopicPlan, chance: u32) {
    topic.is_compacted = random.chance(chance);
    let policy = if topic.may_expire { "compact,delete" } else { "compact" };
    let mut settings = vec![
        ("cleanup.policy", policy.to_owned()),
        // Short enough for tombstones and markers to go while a replica is away.
        ("delete.retention.ms", random.scaled(1, 10_000).to_string()),
        ("min.cleanable.dirty.ratio", format!("0.{}", random.below(8))),
    ];
    let mut least = 0;
    if random.chance(200_000) {
        least = random.scaled(1, 3_000);
        settings.push(("min.compaction.lag.ms", least.to_string()));
    }
    if random.chance(300_000) {
        settings.push(("max.compaction.lag.ms", random.scaled(100, 5_000).max(least).to_string()));
    }
    if topic.is_compacted {
        topic.new.configs.extend(settings);
    }
}

/// A topic that only transactions write to, with so many partitions and replicas. Nothing is legally lost there that is not
/// lost elsewhere.
pub(super) fn of_transactions(
    machines: &[MachinePlan],
    name: &str,
    partitions: u64,
    factor: u64,
) -> TopicPlan {
    let min_isr = factor.max(2) - 1;
    let brokers = machines.iter().filter(|machine| machine.config.roles.broker).count();
    let configs = if brokers > 1 { vec![("min.insync.replicas", min_isr.to_string())] } else { Vec::new() };
    TopicPlan {
        new: NewTopic {
            name: name.into(),
            partitions: i32::try_from(partitions).expect("small"),
            replication_factor: i16::try_from(factor).expect("small"),
            configs,
        },
        policy: machines[0].config.flush_policy,
        may_expire: false,
        min_isr: usize::try_from(min_isr).expect("small"),
        wants_unclean: false,
        is_transactional: true,
        is_compacted: false,
        is_processed: false,
    }
}
