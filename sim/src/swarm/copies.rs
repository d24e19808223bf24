//! Clusters in which one copy may be damaged: everything lies on three machines, and is synced on two before it counts.

use klamm_core::config::{Config, FlushPolicy};

use super::MachinePlan;
use super::topics::TopicPlan;
use crate::network::NodeId;
use crate::random::Stream;

/// So many copies there are.
pub(super) const COPIES: usize = 3;
/// So many have a record before it counts.
pub(super) const MIN_ISR: usize = 2;

/// What nodes make of topics that say nothing else, and of their own.
pub(super) fn secure(configs: &mut [Config]) {
    let (copies, min_isr) = (i16::try_from(COPIES).expect("few"), i32::try_from(MIN_ISR).expect("few"));
    for config in configs {
        config.flush_policy = FlushPolicy::Synced;
        config.topic.flush_policy = FlushPolicy::Synced;
        config.topic.min_insync_replicas = min_isr;
        config.offsets_topic_replication_factor = copies;
        config.transaction_topic_replication_factor = copies;
        config.transaction_topic_min_isr = min_isr;
        config.share_topic_replication_factor = copies;
        config.share_topic_min_isr = min_isr;
    }
}

/// The same of the workload's topics.
pub(super) fn secure_topics(topics: &mut [TopicPlan]) {
    const REPLACED: [&str; 3] =
        ["klamm.flush.policy", "min.insync.replicas", "unclean.leader.election.enable"];
    for topic in topics {
        topic.new.replication_factor = i16::try_from(COPIES).expect("few");
        topic.new.configs.retain(|(name, _)| !REPLACED.contains(name));
        topic.new.configs.push(("min.insync.replicas", MIN_ISR.to_string()));
        topic.policy = FlushPolicy::Synced;
        topic.min_isr = MIN_ISR;
        topic.wants_unclean = false;
    }
}

/// The one machine whose copies are damaged; most often one that is no controller, where there is one.
pub(super) fn draw_victim(random: &mut Stream, machines: &[MachinePlan]) -> NodeId {
    let with = |is_controller: bool| {
        let nodes = (0..machines.len()).filter(move |node| machines[*node].config.roles.broker);
        nodes.filter(move |node| machines[*node].config.roles.controller == is_controller)
    };
    let (mere, both): (Vec<NodeId>, Vec<NodeId>) = (with(false).collect(), with(true).collect());
    let is_mere = random.chance(700_000);
    let wanted = if both.is_empty() || is_mere && !mere.is_empty() { &mere } else { &both };
    *random.pick(wanted)
}
