//! What a node has asked another one, or the answer to it, is late, and the world does not wait: a third machine restarts
//! meanwhile, perhaps more than once.
//!
//! A purpose is drawn before a connection. Else nearly all that is late would be fetches, which there are most of.

use klamm_core::edge::Purpose;

use super::{Blow, FaultKind, Mix, links, nothing_to_ease, pick_by_kind};
use crate::coverage::Point;
use crate::describe::plain;
use crate::failover::End;
use crate::network::{Caller, Direction, NodeId};
use crate::random::Stream;
use crate::world::{Event, World};

pub(super) const KIND: FaultKind = FaultKind {
    name: "overtaken",
    letter: 'N',
    mix: Mix::Promise,
    machines: 2,
    chance: 350_000,
    gap_ms: (500, 8_000),
    strike,
    ease: nothing_to_ease,
};

fn strike(world: &mut World, random: &mut Stream) -> Option<Blow> {
    let (purpose, (connection, ends)) = pick(world, random)?;
    let direction = if random.chance(600_000) { Direction::Up } else { Direction::Down };
    let lasts_ms = random.scaled(300, 12_000);
    world.network.stall(connection, direction, world.now().after_ms(lasts_ms));
    world.hit(Point::Stall);
    let mut text =
        format!("c{connection} ({}, {}) stalls for {lasts_ms} ms", plain(&purpose), plain(&direction));
    let others = links::shuffled_nodes(world, random).into_iter().find(|node| !ends.contains(node));
    if let Some(node) = others.filter(|_| random.chance(700_000)) {
        let mut at_ms = random.scaled(1, lasts_ms);
        for _ in 0..random.between(1, 2) {
            // Whoever stops in order is let in at once in its next life.
            let end = [End::Stopped, End::Killed, End::PowerLost][random.weighted(&[6, 2, 2])];
            world.push(world.now().after_ms(at_ms), Event::Restart(node, end));
            at_ms += random.scaled(100, lasts_ms.max(200));
        }
        text.push_str(&format!("; n{node} restarts"));
    }
    Blow::once(text)
}

/// What a connection between two nodes is for, which one it is, and its ends.
fn pick(world: &mut World, random: &mut Stream) -> Option<(Purpose, (usize, [NodeId; 2]))> {
    let mut open = Vec::new();
    for index in world.network.open().to_vec() {
        let connection = world.network.connection(index);
        if let Caller::Node(from, _, channel) = connection.caller {
            open.push((channel.purpose, (index, [from, connection.node])));
        }
    }
    pick_by_kind(random, open)
}

/// A machine is started again, at once or nearly; not if the chaos is over.
pub(crate) fn restart(world: &mut World, node: NodeId, end: End) {
    if world.now() >= world.faults.until || !world.machines[node].is_running() {
        return;
    }
    match end {
        // It is started again when it has ended.
        End::Stopped | End::Paused => return world.shut_down(node),
        End::Killed => world.crash(node),
        End::PowerLost => world.lose_power(node),
    }
    let wait_ms = world.machines[node].random.scaled(1, 500);
    world.push(world.now().after_ms(wait_ms), Event::Start(node));
}
