//! FIG: the scrubber reports no corruption on an undamaged disk, and reports no log as verified that was corrupt before its pass began.
//!
//! The second half reads the simulated disk with a parser of its own.

use klamm_core::event::Event;
use klamm_core::types::{Offset, TopicPartition};

use super::Check;
use crate::network::NodeId;
use crate::world::World;

/// The size of a batch header.
const HEADER_SIZE: usize = 61;

/// Compares what a node's scrubber reports with the node's disk.
pub(crate) fn observe(world: &mut World, node: NodeId, event: &Event) {
    let (partition, sentence) = match event {
        Event::Ready | Event::ScrubCompleted { .. } => {
            let damage = damage(world, node);
            if let Some(process) = &mut world.machines[node].process {
                process.damage_before_scrub = damage;
            }
            return;
        }
        Event::CorruptSegment { partition, offset, .. } => {
            if damage(world, node) > 0 {
                return;
            }
            // A leader with a damaged log may hand corruption on.
            let sentence =
                format!("n{node} reports corruption at offset {offset}, but its disk was never damaged");
            return world.ledger.raise_in(Check::Fig, world.now(), partition, sentence);
        }
        Event::LogScrubbed { partition, log_start_offset, end } => {
            let Some(offset) = overlooked(world, node, partition, *log_start_offset..*end) else { return };
            (
                partition,
                format!("n{node} reports the log as verified, but the batch at offset {offset} is corrupt"),
            )
        }
        _ => return,
    };
    world.ledger.violate(Check::Fig, world.now(), partition.to_string(), sentence);
}

/// How often the disk of a node has been damaged.
pub(super) fn damage(world: &World, node: NodeId) -> u64 {
    let counters = world.machines[node].disk.counters();
    counters.damaged_at_rest + counters.misdirected
}

/// A corrupt batch among the verified offsets. Damage during a pass may lie behind the scrubber, so such a pass is not judged.
fn overlooked(
    world: &World,
    node: NodeId,
    partition: &TopicPartition,
    verified: core::ops::Range<Offset>,
) -> Option<Offset> {
    let machine = &world.machines[node];
    let before = machine.process.as_ref()?.damage_before_scrub;
    if before == 0 || before != damage(world, node) {
        return None;
    }
    let dir = world.replicas.log_named(node, partition)?.dir;
    let segments = machine.disk.segments_by_base(dir, &partition.to_string());
    segments.iter().enumerate().find_map(|(index, (base, bytes))| {
        let end = segments.get(index + 1).map_or(Offset::MAX, |(next, _)| *next);
        first_corrupt(*base, bytes).filter(|offset| *offset < end && verified.contains(offset))
    })
}

/// The offset behind the last valid batch of a segment, if other bytes follow it.
pub(super) fn first_corrupt(mut offset: Offset, mut bytes: &[u8]) -> Option<Offset> {
    while !bytes.is_empty() {
        let Some((size, next)) = valid_batch(bytes) else { return Some(offset) };
        (bytes, offset) = (&bytes[size..], next);
    }
    None
}

/// The size of the first batch and the offset behind it, if it is complete and its magic byte and CRC are right.
pub(crate) fn valid_batch(bytes: &[u8]) -> Option<(usize, Offset)> {
    let word = |at: usize| Some(u32::from_be_bytes(*bytes.get(at..)?.first_chunk()?));
    let size = usize::try_from(word(8)?).ok()?.checked_add(12).filter(|size| *size >= HEADER_SIZE)?;
    let next = i64::from_be_bytes(*bytes.first_chunk()?).checked_add(i64::from(word(23)?) + 1)?;
    (crc32c::crc32c(bytes.get(21..size)?) == word(17)? && bytes[16] == 2).then_some((size, next))
}
