//! The next request of some kinds between nodes arrives seconds late. Its sender sees the connection fail at once and continues on a new
//! one, and a node other than the receiver may restart, so that the request meets a cluster that has changed several times.

use klamm_core::edge::Purpose;

use super::{Blow, FaultKind, Mix};
use crate::describe::plain;
use crate::failover::End;
use crate::network::{Caller, NodeId};
use crate::random::Stream;
use crate::world::{Event, World};

/// The requests that carry epochs.
const PURPOSES: [Purpose; 8] = [
    Purpose::Quorum,
    Purpose::Metadata,
    Purpose::Lifecycle,
    Purpose::Isr,
    Purpose::Replica,
    Purpose::Markers,
    Purpose::Verification,
    Purpose::Shares,
];

pub(super) const KIND: FaultKind = FaultKind {
    name: "stale-request",
    letter: 'N',
    mix: Mix::Promise,
    machines: 2,
    chance: 350_000,
    gap_ms: (1_000, 6_000),
    strike,
    ease: |world| world.faults.postponed.clear(),
};

/// What happens to the next request for some purpose.
#[derive(Clone, Debug)]
pub(crate) struct Postponement {
    delay_ms: u64,
    /// Chooses the node that restarts meanwhile; 0 is the sender.
    restart: Option<usize>,
}

fn strike(world: &mut World, random: &mut Stream) -> Option<Blow> {
    let mut texts = Vec::new();
    for purpose in PURPOSES {
        let delay_ms = random.between(500, 6_000);
        let restart =
            random.chance(150_000).then(|| if random.chance(500_000) { 0 } else { random.index(1 << 16) });
        if random.chance(400_000) {
            world.faults.postponed.insert(purpose, Postponement { delay_ms, restart });
            texts.push(format!("{} by {delay_ms} ms", plain(&purpose)));
        }
    }
    if texts.is_empty() { None } else { Blow::once(format!("the next request for {}", texts.join(", "))) }
}

/// A node is about to send a request on this connection.
pub(super) fn postpone(world: &mut World, index: usize) {
    let connection = world.network.connection(index);
    let (Caller::Node(sender, _, channel), receiver) = (connection.caller, connection.node) else { return };
    let Some(Postponement { delay_ms, restart }) = world.faults.postponed.remove(&channel.purpose) else {
        return;
    };
    let now = world.now();
    // The request arrives before the faults are healed.
    let delay = (delay_ms * 1_000_000).min(world.faults.until.0.saturating_sub(now.0));
    if delay == 0 {
        return;
    }
    world.network.haunt(index, delay);
    world.push(now, Event::GiveUp(index, now));
    world
        .tell(|| format!("** c{index} for {} fails, and its request arrives later", plain(&channel.purpose)));
    if let Some(choice) = restart {
        let others = (0..world.machines.len()).filter(|node| ![sender, receiver].contains(node));
        let nodes: Vec<NodeId> = [sender].into_iter().chain(others).collect();
        world.push(now.after_ms(1), Event::Restart(nodes[choice % nodes.len()], End::Stopped));
    }
}
