//! A client believes that its connection is gone and goes on elsewhere, at once. What it had asked arrives later, behind what it
//! does next.
//!
//! A ghost request without the wait: a client that has to lose patience first is seconds late itself, and what it had asked meets
//! nothing new. A client is drawn before a connection, so that those with few are met as often as others.

use super::{Blow, FaultKind, Mix, nothing_to_ease, pick_by_kind};
use crate::clock::Time;
use crate::network::Caller;
use crate::random::Stream;
use crate::world::{Event, World};

/// It is looked so often whether the client has asked something.
const LOOK_MS: u64 = 20;
/// A client that asks nothing for so long is left alone.
const PATIENCE_MS: u64 = 300;

pub(super) const KIND: FaultKind = FaultKind {
    name: "given-up",
    letter: 'N',
    mix: Mix::Promise,
    machines: 1,
    chance: 350_000,
    gap_ms: (100, 3_000),
    strike,
    ease: nothing_to_ease,
};

fn strike(world: &mut World, random: &mut Stream) -> Option<Blow> {
    let connection = pick(world, random)?;
    let delay_ms = random.scaled(5, 1_000);
    world.network.haunt(connection, delay_ms * 1_000_000);
    let patience = world.now().after_ms(PATIENCE_MS);
    world.push(world.now().after_ms(random.scaled(1, LOOK_MS)), Event::GiveUp(connection, patience));
    Blow::once(format!("the next request on c{connection} times out, and arrives {delay_ms} ms later"))
}

/// A connection of some client.
fn pick(world: &mut World, random: &mut Stream) -> Option<usize> {
    let mut open = Vec::new();
    for index in world.network.open().to_vec() {
        let connection = world.network.connection(index);
        if let Caller::Client(client, _) = connection.caller
            && connection.caller_open
        {
            open.push((client, index));
        }
    }
    pick_by_kind(random, open).map(|(_, connection)| connection)
}

/// The client is told that its connection is gone, once it has asked something. If it asks nothing for so long, nothing happens; and
/// if the chaos is over, nothing is held back any more.
pub(crate) fn give_up(world: &mut World, connection: usize, patience: Time) {
    let now = world.now();
    if now >= world.faults.until || !world.network.connection(connection).caller_open {
        return;
    }
    if world.network.holds_back(connection) {
        world.break_off(connection);
    } else if now < patience {
        world.push(now.after_ms(LOOK_MS), Event::GiveUp(connection, patience));
    } else {
        world.let_go(connection);
    }
}
