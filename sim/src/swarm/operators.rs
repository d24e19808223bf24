//! Those who change a cluster while it runs: leaders, settings, replicas, voters.

use klamm_core::edge::ListenerKind;
use klamm_core::types::BrokerId;

use super::MachinePlan;
use super::topics::TopicPlan;
use super::workload::count_partitions;
use crate::clients::carrier::CarrierConfig;
use crate::clients::juggler::JugglerConfig;
use crate::clients::mover::MoverConfig;
use crate::clients::operator::OperatorConfig;
use crate::clients::voters::VoterConfig;
use crate::clock::Time;
use crate::network::NodeId;
use crate::random::Stream;
use crate::world::address::address;

/// In a cluster, somebody who changes things.
pub(super) fn draw_operator(
    random: &mut Stream,
    machines: &[MachinePlan],
    topics: &[TopicPlan],
) -> Option<(Time, OperatorConfig)> {
    if machines.len() == 1 {
        return None;
    }
    let partitions = (0..count_partitions(topics)).collect();
    let config = OperatorConfig { partitions, min_isr_least: 1, pause_ms_max: random.scaled(20, 3_000) };
    Some((Time::default().after_ms(random.between(200, 3_000)), config))
}

/// In a cluster, somebody who moves the leaders of the coordinators' partitions.
pub(super) fn draw_juggler(
    random: &mut Stream,
    machines: &[MachinePlan],
    chaos_ms: u64,
) -> Option<(Time, JugglerConfig)> {
    let brokers = machines.iter().filter(|machine| machine.config.roles.broker);
    let mut replicas: Vec<BrokerId> = brokers.map(|machine| machine.config.node_id).collect();
    let common = &machines[0].config;
    let factor = usize::try_from(common.transaction_topic_replication_factor).expect("small");
    if replicas.len() < 2 || factor < 2 {
        return None;
    }
    random.shuffle(&mut replicas);
    replicas.truncate(factor);
    let config = JugglerConfig {
        partitions: [common.transaction_topic_partitions, common.offsets_topic_partitions],
        replicas,
        pause_ms_max: random.scaled(20, 3_000),
        until: Time::default().after_ms(chaos_ms),
    };
    Some((Time::default().after_ms(random.between(500, 3_000)), config))
}

/// In a cluster whose voters can change, somebody who changes them.
pub(super) fn draw_voters(
    random: &mut Stream,
    machines: &[MachinePlan],
    chaos_ms: u64,
) -> Option<(Time, VoterConfig)> {
    let controllers: Vec<NodeId> =
        (0..machines.len()).filter(|node| machines[*node].format.is_some()).collect();
    if controllers.is_empty() {
        return None;
    }
    let id_of = |node: &NodeId| machines[*node].config.node_id;
    let mut target: Vec<BrokerId> = controllers.iter().map(id_of).collect();
    if random.chance(500_000) {
        random.shuffle(&mut target);
        target.truncate(random.index(target.len()) + 1);
        target.sort_unstable();
    }
    let config = VoterConfig {
        are_configured: !machines[0].config.quorum_voters.is_empty(),
        controllers: controllers
            .iter()
            .map(|node| (id_of(node), address(*node, ListenerKind::Controller)))
            .collect(),
        target,
        pause_ms_max: random.scaled(20, 3_000),
        hurry: if random.chance(500_000) { 0 } else { 500_000 },
        until: Time::default().after_ms(chaos_ms),
    };
    Some((Time::default().after_ms(random.between(200, 2_000)), config))
}

/// Where brokers have several log directories, mostly somebody who moves replicas between them.
pub(super) fn draw_carrier(
    random: &mut Stream,
    machines: &[MachinePlan],
    topics: &[TopicPlan],
    chaos_ms: u64,
) -> Option<(Time, CarrierConfig)> {
    let directories = machines.iter().map(|machine| machine.config.log_dirs).max().unwrap_or(1);
    if directories < 2 || !random.chance(700_000) {
        return None;
    }
    let common = &machines[0].config;
    let own = topics.iter().map(|topic| (topic.new.name.clone(), topic.new.partitions));
    let shards = [
        ("__consumer_offsets", common.offsets_topic_partitions),
        ("__transaction_state", common.transaction_topic_partitions),
        ("__share_group_state", common.share_topic_partitions),
    ];
    let shards = shards.into_iter().map(|(name, partitions)| (name.into(), partitions));
    let config = CarrierConfig {
        topics: own.chain(shards).filter(|(_, partitions)| *partitions > 0).collect(),
        directories,
        pause_ms_max: random.scaled(5, 2_000),
        until: Time::default().after_ms(chaos_ms),
    };
    Some((Time::default().after_ms(random.between(100, 2_000)), config))
}

/// In a cluster, partitions are moved while the chaos lasts.
pub(super) fn draw_mover(
    random: &mut Stream,
    machines: &[MachinePlan],
    topics: &[TopicPlan],
    chaos_ms: u64,
) -> Option<MoverConfig> {
    let brokers = machines.iter().filter(|machine| machine.config.roles.broker);
    let brokers: Vec<BrokerId> = brokers.map(|machine| machine.config.node_id).collect();
    if brokers.len() < 2 {
        return None;
    }
    let factors = topics.iter().flat_map(|topic| {
        let factor = usize::try_from(topic.new.replication_factor).expect("small");
        (0..topic.new.partitions).map(move |_| factor)
    });
    Some(MoverConfig {
        partitions: factors.enumerate().collect(),
        brokers,
        throttle: random.chance(500_000).then(|| random.scaled(100_000, 5_000_000)),
        pause_ms_max: random.scaled(50, 5_000),
        until: Time::default().after_ms(chaos_ms),
    })
}
