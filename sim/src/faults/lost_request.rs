//! For a while, some nodes lose the first request of each API that they send, together with its connection.
//!
//! Random resets mostly hit fetches and heartbeats, which are repeated anyway. This hits what a node sends only once, such as a
//! registration.

use klamm_core::sorted::SortedSet;
use klamm_wire::ApiKey;

use super::{Blow, FaultKind, Mix};
use crate::network::{Caller, NodeId};
use crate::random::Stream;
use crate::world::World;

pub(super) const KIND: FaultKind = FaultKind {
    name: "lost-request",
    letter: 'N',
    mix: Mix::Promise,
    machines: 2,
    chance: 150_000,
    gap_ms: (20, 1_000),
    strike,
    ease: |world| world.faults.losing = None,
};

/// The nodes that lose requests.
#[derive(Clone, Debug)]
pub(crate) struct Losing {
    nodes: Vec<NodeId>,
    /// What each has lost already.
    lost: SortedSet<(NodeId, i16)>,
    random: Stream,
}

fn strike(world: &mut World, random: &mut Stream) -> Option<Blow> {
    if world.faults.losing.is_some() {
        return None;
    }
    let nodes: Vec<NodeId> = (0..world.machines.len()).filter(|_| random.chance(600_000)).collect();
    let lasts_ms = random.between(3_000, 10_000);
    let blow =
        Blow::to_machines(&nodes, format!("will lose the first request of each API for {lasts_ms} ms"))?;
    let random = Stream::new(random.bits(), KIND.name);
    world.faults.losing = Some(Losing { nodes, lost: SortedSet::new(), random });
    Some(blow.for_ms(lasts_ms))
}

/// A node is about to send a request on this connection. Returns whether it is lost.
pub(crate) fn loses_request(world: &mut World, index: usize, api: ApiKey) -> bool {
    let Some(losing) = &mut world.faults.losing else { return false };
    let Caller::Node(sender, ..) = world.network.connection(index).caller else { return false };
    if !losing.nodes.contains(&sender) || !losing.lost.insert((sender, api as i16)) {
        return false;
    }
    let random = &mut Stream::new(losing.random.bits(), KIND.name);
    world.tell(|| format!("** c{index} is reset, and a {} request of n{sender} is lost", api.name()));
    world.reset(index, random);
    true
}
