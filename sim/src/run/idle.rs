//! LIVE without clients: the healed nodes recover by themselves.
//!
//! A new record wakes fetches, and a new request renews metadata, so traffic hides a cluster that would stay stuck without it.

use klamm_core::config::ThrottledReplicas;
use klamm_core::image::PartitionState;
use klamm_core::types::BrokerId;

use super::liveness::demand_all;
use crate::checkers::Violation;
use crate::network::NodeId;
use crate::random::Stream;
use crate::replicas::Truth;
use crate::swarm::Plan;
use crate::world::World;

/// The share of the runs in which the clients are disconnected when the faults end, in parts per million.
const CHANCE: u32 = 300_000;

/// Whether a run has this phase. After damage, a partition may need an operator.
pub(super) fn is_drawn(world: &World, plan: &Plan) -> bool {
    let has_damage = world.faults.victim.is_some() || world.ledger.damaged || world.faults.has_damaged_voter;
    !has_damage && plan.machines.len() > 1 && Stream::new(plan.luck, "idle").chance(CHANCE)
}

/// Disconnects all clients until the healed nodes have done what they can.
pub(super) fn recover(world: &mut World, plan: &Plan, healed: &[NodeId]) -> Result<(), Violation> {
    let healed: Vec<BrokerId> = healed.iter().map(|node| world.machines[*node].config.node_id).collect();

    world.disconnect_clients(true);
    let result = demand_all(world, "the healed nodes to recover without clients", |world| {
        let image = world.newest_image()?;
        world.replicas.partitions().iter().find_map(|truth| {
            let state = image.topic(&truth.name.topic)?.partitions.get(&truth.name.partition)?;
            // The client that would remove the throttle is disconnected too. The check with clients follows.
            let config = || image.topic_config(&world.machines[0].config, &truth.name.topic);
            let is_throttled =
                plan.has_hard_throttle() && config().follower_throttled != ThrottledReplicas::None;
            Some(format!("{}: {}", truth.name, pending(truth, state, &healed, is_throttled)?))
        })
    });
    world.disconnect_clients(false);
    result
}

/// The next step that the healed brokers owe a partition.
fn pending(truth: &Truth, state: &PartitionState, healed: &[BrokerId], is_throttled: bool) -> Option<String> {
    let is_healed = |broker: &&BrokerId| healed.contains(broker);
    let Some(leader) = state.leader else {
        let eligible = state.isr.iter().chain(&state.elr).find(is_healed)?;
        return Some(format!("broker {eligible} is eligible, and there is no leader"));
    };

    if let Some(broker) = state.isr.iter().find(|broker| !is_healed(broker)) {
        return Some(format!("broker {broker} is unreachable, and still in the ISR"));
    }
    if let Some(broker) =
        state.replicas.iter().filter(is_healed).find(|broker| !is_throttled && !state.isr.contains(broker))
    {
        return Some(format!("broker {broker} has not joined the ISR of broker {leader}"));
    }
    if state.isr.len() < state.replicas.len() {
        return None;
    }

    if !state.adding.is_empty() {
        return Some("all replicas are in sync, and the reassignment has not completed".into());
    }
    let (_, log) = truth.logs().find(|(_, log)| log.leads == Some(state.leader_epoch))?;
    (log.end > truth.committed_end)
        .then(|| format!("all replicas are in sync, and offset {} is not committed", truth.committed_end))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::Rest;
    use crate::run::{Options, world_after};
    use crate::swarm::Size;

    #[test]
    fn a_follower_that_never_rejoins_is_found() {
        let found = (1..=10).any(|seed| {
            let options = Options { size: Size::Many, ..Options::default() };
            let mut world = world_after(seed, &options, u64::MAX);
            let all = Vec::from_iter(0..world.machines.len());
            world.heal_core(&all[..all.len() - 1], Rest::Down);
            world.run_until(world.now().after_ms(10_000), |_| false);
            world.patience_ms = 2_000;
            recover(&mut world, &options.plan(seed), &all)
                .is_err_and(|violation| violation.sentence.contains("has not joined the ISR"))
        });
        assert!(found);
    }
}
