//! A broker keeps running, but its fetches of the metadata log stall. Meanwhile the controller takes snapshots and deletes the start of
//! its log, so that the broker has to catch up from a snapshot.

use klamm_core::edge::Purpose;

use super::{Blow, FaultKind, Mix, links};
use crate::network::{Caller, Direction};
use crate::random::Stream;
use crate::world::World;

pub(crate) const NAME: &str = "metadata-lag";

pub(super) const KIND: FaultKind = FaultKind {
    name: NAME,
    letter: 'N',
    mix: Mix::Promise,
    machines: 2,
    chance: 300_000,
    gap_ms: (1_000, 4_000),
    strike,
    ease: |world| world.faults.lagging = None,
};

fn strike(world: &mut World, random: &mut Stream) -> Option<Blow> {
    let (nodes, lasts_ms) = (links::shuffled_nodes(world, random), random.between(1_500, 4_000));
    let mut fetching = Vec::new();
    for index in world.network.open().to_vec() {
        let connection = world.network.connection(index);
        match connection.caller {
            Caller::Node(node, _, channel)
                if channel.purpose == Purpose::Metadata && connection.caller_open =>
            {
                fetching.push(node)
            }
            _ => {}
        }
    }
    let may_lag = |node: &usize| {
        fetching.contains(node)
            && world.machines[*node].config.roles.broker
            && world.machines[*node].is_ready()
    };
    let node = nodes.into_iter().find(may_lag).filter(|_| world.faults.lagging.is_none())?;
    world.faults.lagging = Some((node, world.now().after_ms(lasts_ms).min(world.faults.until)));
    Blow::lasting(format!("n{node} for {lasts_ms} ms"), lasts_ms)
}

/// A node is about to send a request on this connection.
pub(super) fn hold_back(world: &mut World, index: usize) {
    if let Some((lagging, until)) = world.faults.lagging
        && let Caller::Node(node, _, channel) = world.network.connection(index).caller
        && (node, channel.purpose) == (lagging, Purpose::Metadata)
    {
        world.network.stall(index, Direction::Up, until);
    }
}
