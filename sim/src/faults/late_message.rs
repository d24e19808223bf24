//! The next thing that a broker asks for a transaction, a share group, an ISR or a replica is late, or its answer is. Meanwhile the
//! world goes on: clients lose patience, or another broker restarts.
//!
//! A stall mostly meets a connection that is idle. This waits for its request, and leaves the rest of the cluster alone.

use klamm_core::edge::Purpose;

use super::{Blow, FaultKind, Mix};
use crate::coverage::Point;
use crate::describe::plain;
use crate::failover::End;
use crate::network::{Caller, Direction, NodeId};
use crate::random::Stream;
use crate::world::{Event, World};

const PURPOSES: [Purpose; 5] =
    [Purpose::Replica, Purpose::Markers, Purpose::Verification, Purpose::Shares, Purpose::Isr];

pub(super) const KIND: FaultKind = FaultKind {
    name: "late-message",
    letter: 'N',
    mix: Mix::Promise,
    machines: 2,
    chance: 350_000,
    gap_ms: (1_000, 6_000),
    strike,
    ease: |world| world.faults.delays.clear(),
};

/// What becomes of the next request for some purpose.
#[derive(Clone, Debug)]
pub(crate) struct Delay {
    direction: Direction,
    lasts_ms: u64,
    /// After so long the world goes on, if it does.
    meanwhile_ms: Option<u64>,
    /// Chooses who restarts.
    choice: usize,
}

fn strike(world: &mut World, random: &mut Stream) -> Option<Blow> {
    let mut texts = Vec::new();
    for purpose in PURPOSES {
        let direction = if random.chance(500_000) { Direction::Up } else { Direction::Down };
        let lasts_ms = random.scaled(200, 3_000);
        let meanwhile_ms = random.chance(600_000).then(|| random.scaled(1, lasts_ms / 2));
        let delay = Delay { direction, lasts_ms, meanwhile_ms, choice: random.index(1 << 16) };
        // There are always fetches, and all records wait for them.
        if random.chance(if purpose == Purpose::Replica { 150_000 } else { 600_000 }) {
            world.faults.delays.insert(purpose, delay);
            texts.push(format!("{} {} for {lasts_ms} ms", plain(&purpose), plain(&direction)));
        }
    }
    if texts.is_empty() {
        None
    } else {
        Blow::once(format!("will delay the next message of: {}", texts.join(", ")))
    }
}

/// A node is about to send a request on this connection.
pub(crate) fn delay_request(world: &mut World, index: usize) {
    super::metadata_lag::hold_back(world, index);
    super::stale_request::postpone(world, index);
    let connection = world.network.connection(index);
    let (Caller::Node(asker, _, channel), asked) = (connection.caller, connection.node) else { return };
    let Some(delay) = world.faults.delays.remove(&channel.purpose) else { return };
    world.network.stall(index, delay.direction, world.now().after_ms(delay.lasts_ms));
    world.hit(Point::Stall);
    world.tell(|| format!("** connection c{index} ({}) is delayed", plain(&channel.purpose)));
    let Some(at) = delay.meanwhile_ms.map(|wait_ms| world.now().after_ms(wait_ms)) else { return };
    match channel.purpose {
        Purpose::Isr => {}
        Purpose::Replica => return world.push(at, Event::Abandon(asked)),
        _ => return world.push(at, Event::Abandon(asker)),
    }
    let others = (0..world.machines.len()).filter(|node| ![asker, asked].contains(node));
    let others: Vec<NodeId> = others.filter(|node| world.machines[*node].config.roles.broker).collect();
    if !others.is_empty() {
        // Whoever stops in order is let in at once in its next life.
        world.push(at, Event::Restart(others[delay.choice % others.len()], End::Stopped));
    }
}

/// The clients of a node take their connections for gone; not if the chaos is over.
pub(crate) fn abandon(world: &mut World, node: NodeId) {
    if !world.faults.may_strike(world.now()) {
        return;
    }
    world.tell(|| format!("** the clients of n{node} time out"));
    for index in world.network.open().to_vec() {
        let has_client = world.network.has_client(index);
        let connection = world.network.connection(index);
        if has_client && connection.node == node && connection.caller_open {
            world.break_off(index);
        }
    }
}
