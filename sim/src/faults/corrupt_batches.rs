//! Committed batches are corrupted on any replica, running or not, as long as another replica has the same batch intact.
//!
//! No waiver applies: repairs must put every log together again. A run has this fault only if it is asked for.

use super::{Blow, FaultKind, Mix, nothing_to_ease, victim};
use crate::checkers::repairs::{self, Corruption};
use crate::network::NodeId;
use crate::random::Stream;
use crate::replicas::{Entry, Truth};
use crate::world::World;

pub(crate) const NAME: &str = "corrupt-batches";

pub(super) const KIND: FaultKind = FaultKind {
    name: NAME,
    letter: 'D',
    mix: Mix::Promise,
    machines: 2,
    chance: 0,
    gap_ms: (100, 2_000),
    strike,
    ease: nothing_to_ease,
};

/// The checker searches the disks for every corrupted batch, so their number bounds its cost.
const CORRUPTIONS_MAX: usize = 24;
/// The position of a batch's magic byte. A reader cannot step over a batch whose magic is wrong.
const MAGIC: usize = 16;
/// The simulator's own model of a log reads the other bytes before this position.
const MODELLED_BYTES: usize = 27;

fn strike(world: &mut World, random: &mut Stream) -> Option<Blow> {
    let is_exposed = |truth: &&Truth| {
        let is_plain = truth.workload.is_some_and(|it| !world.ledger.partitions[it].is_compacted);
        is_plain && truth.terms.policy == klamm_core::config::FlushPolicy::Synced && truth.has_one_history()
    };
    let exposed: Vec<&Truth> = world.replicas.partitions().iter().filter(is_exposed).collect();
    let truth = *exposed.get(random.index(exposed.len().max(1)))?;
    let (name, nodes) = (truth.name.clone(), truth.logs().map(|(node, _)| node).collect::<Vec<_>>());
    if nodes.len() < 2 {
        return None;
    }

    // Several at once, so that a repair meets damage on the replica that it copies from.
    let mut hits = Vec::new();
    for _ in 0..random.between(1, 4) {
        let node = *random.pick(&nodes);
        if let Some(offset) = corrupt(world, random, node, &name) {
            hits.push(format!("{offset} on n{node}"));
        }
    }
    if hits.is_empty() {
        return None;
    }

    // Recovery then finds the damage on all replicas at once, and none of them can lead as it is.
    let loses_power = random.chance(150_000);
    for node in nodes.into_iter().filter(|_| loses_power) {
        world.lose_power(node);
        victim::start_later(world, random, node);
    }
    let power = if loses_power { "; all replicas lose power" } else { "" };
    Blow::once(format!("{name} at {}{power}", hits.join(", ")))
}

/// Flips a bit in one batch of a replica. Returns its offset.
fn corrupt(
    world: &mut World,
    random: &mut Stream,
    node: NodeId,
    name: &klamm_core::types::TopicPartition,
) -> Option<i64> {
    let truth = &world.replicas.partitions()[world.replicas.named(node, name)?];
    let (log, disk) = (truth.log(node)?, &world.machines[node].disk);
    // Above the checkpoint, damage cannot be told from a partial write.
    let end = disk.vouched_end(log.dir, name).min(log.compared).min(log.end);
    let start = repairs::retained_start(truth);

    let mut batches = Vec::new();
    for (segment, bytes) in disk.segments_by_base(log.dir, &name.to_string()) {
        let mut at = 0;
        while let Some((entry, size)) =
            Entry::parse(&bytes[at..]).filter(|(_, size)| at + size <= bytes.len())
        {
            if entry.base >= start && entry.end <= end {
                batches.push((segment, at, entry, &bytes[at..at + size]));
            }
            at += size;
        }
    }
    let (segment, at, entry, bytes) = *batches.get(random.index(batches.len().max(1)))?;

    let corruption = Corruption {
        partition: name.clone(),
        offsets: entry.base..entry.end,
        batch: bytes.to_vec(),
        is_deleted: false,
    };
    let is_spare = |other| other != node && repairs::relies_on(world, other, &corruption);
    let is_allowed = world.faults.corruptions.len() < CORRUPTIONS_MAX
        && crate::checkers::scrubs::valid_batch(bytes).is_some()
        && (0..world.machines.len()).any(is_spare);
    if !is_allowed {
        return None;
    }

    let byte = if random.chance(200_000) {
        MAGIC
    } else {
        MODELLED_BYTES + random.index(bytes.len() - MODELLED_BYTES)
    };
    let path = klamm_core::disk::Path::new(log.dir, format!("{name}/{segment:020}.log"));
    if !world.machines[node].disk.flip(&path, (at, &corruption.batch), byte, 1 << random.below(8)) {
        return None;
    }
    world.replicas.on_corrupted(node, name);
    world.faults.corruptions.push(corruption);
    Some(entry.base)
}
