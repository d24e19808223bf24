//! ACK: a repair never deletes the last intact copy of a committed batch. LIVE: in the end, every replica is intact again.
//!
//! Both read the simulated disks, and believe nothing that a node says.

use core::ops::Range;

use klamm_core::types::{Offset, TopicPartition};

use super::{Check, scrubs};
use crate::network::NodeId;
use crate::replicas::Truth;
use crate::world::World;

/// A committed batch that a fault has corrupted on one replica, while another one had it intact.
#[derive(Clone, Debug)]
pub(crate) struct Corruption {
    pub(crate) partition: TopicPartition,
    pub(crate) offsets: Range<Offset>,
    /// As it was.
    pub(crate) batch: Vec<u8>,
    /// A replica has deleted it on purpose, and with it perhaps the intact copy.
    pub(crate) is_deleted: bool,
}

impl Corruption {
    fn is_in(&self, file: &[u8]) -> bool {
        // Comparing the CRC first makes the search fast.
        let crc = |batch: &[u8]| u32::from_ne_bytes([batch[17], batch[18], batch[19], batch[20]]);
        let own = crc(&self.batch);
        file.windows(self.batch.len()).any(|window| crc(window) == own && window == self.batch)
    }
}

/// Below this offset, some replica has deleted the records on purpose.
pub(crate) fn retained_start(truth: &Truth) -> Offset {
    truth.logs().map(|(_, log)| log.start).max().unwrap_or(0)
}

/// A replica has advanced its log start offset.
pub(crate) fn on_deletion(world: &mut World, partition: &TopicPartition, start: Offset) {
    for corruption in world.faults.corruptions.iter_mut().filter(|it| it.partition == *partition) {
        corruption.is_deleted |= corruption.offsets.start < start;
    }
}

/// Whether a node has an intact copy that it must keep: synced in its log, or in a kept file while its log ends before the batch.
pub(crate) fn relies_on(world: &World, node: NodeId, corruption: &Corruption) -> bool {
    let Some(log) = world.replicas.log_named(node, &corruption.partition) else { return false };
    let suffix = match corruption.offsets.end {
        end if end <= log.synced_end => ".log",
        end if end > log.end => ".damaged",
        _ => return false,
    };
    let (disk, name) = (&world.machines[node].disk, corruption.partition.to_string());
    disk.files(log.dir, &name, suffix).any(|file| corruption.is_in(file))
        && disk.durable_files(log.dir, &name, suffix).into_iter().any(|file| corruption.is_in(file))
}

/// A log was loaded or truncated: every corrupted batch of its partition must still be intact somewhere.
pub(crate) fn check_copies(world: &mut World, node: NodeId, partition: &TopicPartition) {
    let Some(index) = world.replicas.named(node, partition).filter(|_| !world.faults.corruptions.is_empty())
    else {
        return;
    };
    let truth = &world.replicas.partitions()[index];
    let name = partition.to_string();
    let survives = |corruption: &Corruption| {
        truth.logs().any(|(node, log)| {
            let disk = &world.machines[node].disk;
            let files = disk.files(log.dir, &name, ".log").chain(disk.files(log.dir, &name, ".damaged"));
            files.chain(disk.journal_files(log.dir)).any(|file| corruption.is_in(file))
        })
    };

    let corruptions = || world.faults.corruptions.iter().filter(|it| it.partition == *partition);
    let start = retained_start(truth);
    let is_owed = |it: &&Corruption| !it.is_deleted && it.offsets.start >= start;
    let lost = corruptions().filter(is_owed).find(|it| !survives(it)).map(|it| it.offsets.clone());

    // A leader that has missed a deletion can be left with the only copy of a batch, and that is corrupt. Followers cannot pass
    // it, so progress is waived. The checks of the partition's records stay in force.
    let leader = truth.logs().filter(|(_, log)| log.leads.is_some()).max_by_key(|(_, log)| log.leads);
    let end = truth.log(node).map_or(0, |log| log.end);
    let blocked = leader.filter(|(_, log)| {
        corruptions().any(|it| it.is_deleted && it.offsets.start >= log.start.max(end) && !survives(it))
    });
    if let Some(leader) = blocked.map(|(leader, _)| leader).filter(|_| lost.is_none()) {
        world.ledger.damage_logs(leader, &[]);
    }

    if let Some(Range { start, end }) = lost {
        let sentence =
            format!("n{node} deleted the last intact copy of the committed batch [{start}, {end})");
        world.ledger.violate(Check::Ack, world.now(), name, sentence);
    }
}

/// A replica that still has a corrupt batch or an unfinished repair, in words.
pub(crate) fn unrepaired(world: &World) -> Option<String> {
    let is_corrupted = |truth: &&Truth| world.faults.corruptions.iter().any(|it| it.partition == truth.name);
    world.replicas.partitions().iter().filter(is_corrupted).find_map(|truth| {
        let name = truth.name.to_string();
        truth.logs().filter(|(_, log)| log.opened).find_map(|(node, log)| {
            let disk = &world.machines[node].disk;
            let segments = disk.segments_by_base(log.dir, &name);
            let mut corrupt = segments.iter().filter_map(|(base, bytes)| scrubs::first_corrupt(*base, bytes));
            if let Some(offset) = corrupt.find(|offset| *offset >= log.start) {
                return Some(format!("{name} is corrupt at offset {offset} on n{node}"));
            }
            let is_in_repair = disk.files(log.dir, &name, "klamm.repair").next().is_some();
            is_in_repair.then(|| format!("the repair of {name} on n{node} has not ended"))
        })
    })
}
