//! One machine of a cluster is the victim: its copies are damaged, and nobody else's.
//!
//! Everything that was acknowledged is on at least one other disk, so every promise stands. Each kind of damage has a file of its
//! own; they share who it strikes and how. It strikes while nothing runs there, in files that the next start reads through: what
//! nobody reads, nobody notices.

use super::{Blow, FaultKind, Mix, pick_by_kind};
use klamm_core::types::{METADATA_TOPIC, TopicPartition};

use crate::coverage::Point;
use crate::disk::{Harm, LogAtRest};
use crate::network::NodeId;
use crate::random::Stream;
use crate::world::{Event, World};

/// A kind of damage to one of several copies.
pub(super) const fn kind(
    name: &'static str,
    letter: char,
    chance: u32,
    strike: fn(&mut World, &mut Stream) -> Option<Blow>,
    ease: fn(&mut World),
) -> FaultKind {
    FaultKind { name, letter, mix: Mix::OneCopy, machines: 3, chance, gap_ms: (1_000, 15_000), strike, ease }
}

/// The process ends in no good order, and some of its logs are harmed before the next one starts.
pub(super) fn harm(world: &mut World, random: &mut Stream, harm: Harm) -> Option<Blow> {
    let node = world.faults.victim.filter(|node| world.machines[*node].is_running())?;
    if random.chance(500_000) {
        world.crash(node);
    } else {
        world.lose_power(node);
    }
    start_later(world, random, node);
    let harmed: Vec<String> =
        (0..random.scaled(1, 4)).filter_map(|_| harm_log(world, random, node, harm, |_| true)).collect();
    Blow::once(format!(
        "n{node}, {}",
        if harmed.is_empty() { "no file".to_owned() } else { harmed.join(", ") }
    ))
}

/// Harms one of the `wanted` logs of a node that is down. Returns which file.
pub(super) fn harm_log(
    world: &mut World,
    random: &mut Stream,
    node: NodeId,
    harm: Harm,
    wanted: impl Fn(&TopicPartition) -> bool,
) -> Option<String> {
    let mut logs = world.machines[node].disk.logs_at_rest();
    logs.retain(|log| {
        wanted(&log.name) && has_others(world, node, &log.name) && !must_spare_recent_writes(world, node, log)
    });
    let is_internal = |place: usize| logs[place].name.topic.starts_with("__");
    let places = (0..logs.len()).map(|place| (is_internal(place), place)).collect();
    let log = &logs[pick_by_kind(random, places)?.1];
    let path = random.pick(&log.read_through);
    if !world.machines[node].disk.harm(path, harm) {
        return None;
    }
    world.replicas.on_damaged(node, &log.name, log.vouched);
    world.faults.has_damaged_voter |= &*log.name.topic == METADATA_TOPIC && mere_broker(world).is_none();
    world.hit(Point::CopyDamaged);
    Some(format!("{} (synced below {})", path.name, log.vouched))
}

/// Whether another replica of a partition may lead, too: what was lost with the only one is for an operator to decide.
pub(super) fn has_others(world: &World, victim: NodeId, name: &TopicPartition) -> bool {
    if &*name.topic == METADATA_TOPIC {
        // Voters that may change may be fewer soon.
        let machine = &world.machines[victim];
        let has_three_voters = machine.directory.is_none() && machine.config.quorum_voters.len() >= 3;
        return !machine.config.roles.controller || has_three_voters;
    }
    let Some(newest) = world.newest_image() else { return false };
    let Some(topic) = newest.topic(&name.topic) else { return false };
    let state = newest.partition(topic.partition(name.partition));
    let id = world.machines[victim].config.node_id;
    state.is_some_and(|state| state.isr.iter().chain(&state.elr).any(|other| *other != id))
}

/// Whether damage to a voter's metadata log might look like a torn end. The contract excuses what is lost then, and with lost
/// metadata nothing is left to check. The same holds for every log of a cluster that hosts a workload.
pub(super) fn must_spare_recent_writes(world: &World, victim: NodeId, log: &LogAtRest) -> bool {
    let is_voter = &*log.name.topic == METADATA_TOPIC && world.machines[victim].config.roles.controller;
    (is_voter || world.faults.hosts_workload)
        && world.replicas.log_named(victim, &log.name).is_none_or(|held| held.synced_end > log.vouched)
}

/// The victim, if it is no controller: a voter that forgets its votes is another matter than a copy that is damaged.
pub(super) fn mere_broker(world: &World) -> Option<NodeId> {
    world.faults.victim.filter(|node| !world.machines[*node].config.roles.controller)
}

/// Its machine comes back after a while.
pub(super) fn start_later(world: &mut World, random: &mut Stream, node: NodeId) {
    world.push(world.now().after_ms(random.scaled(1, 3_000)), Event::Start(node));
}
