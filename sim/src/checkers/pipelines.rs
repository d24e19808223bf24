//! EXO: what a pipeline reads is processed exactly once, as far as committed output shows.
//!
//! Workers write for each record that they read where it stands and what it is. Whoever reads the output finds every
//! record that was promised in the input, and none twice, whatever has happened to workers, coordinators and brokers.

use klamm_core::sorted::SortedMap;
use klamm_wire::Str;

use super::Check;
use crate::clients::record::RecordId;
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::{Ledger, PartitionId};

/// Records that a group has processed, by place in the input, with how often that shows. Where records were legally lost, others
/// may have stood before.
pub(crate) type Processed = SortedMap<(PartitionId, i64), Vec<(RecordId, u32)>>;

/// A group that processes records exactly once.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pipeline<'a> {
    pub(crate) group: &'a Str,
    /// What it reads.
    pub(crate) inputs: &'a [PartitionId],
    /// What it writes.
    pub(crate) outputs: &'a [PartitionId],
}

impl Pipeline<'_> {
    /// Whether the group's offsets, its transactions or their records were legally lost.
    fn has_lost_work(&self, ledger: &Ledger) -> bool {
        ledger.offsets_lost(self.group) > 0 || ledger.has_lost_transactions(None, self.outputs)
    }
}

/// Whether nothing can be said any more: input that was processed, output, the group's offsets or its transactions were legally
/// lost.
fn is_excused(ledger: &Ledger, pipeline: &Pipeline<'_>) -> bool {
    pipeline.has_lost_work(ledger) || pipeline.inputs.iter().any(|partition| ledger.has_lost(*partition))
}

/// A committed record says that one of the input was processed.
pub(crate) fn shown(
    ledger: &mut Ledger,
    now: Time,
    pipeline: &Pipeline<'_>,
    processed: &mut Processed,
    (partition, offset, id): (PartitionId, i64, RecordId),
) {
    ledger.coverage.hit(Point::PipelineOutputRead);
    let known = processed.entry((partition, offset)).or_default();
    // The output has several partitions: what was written first may be read last.
    let is_new = known.iter().all(|(shown, _)| *shown != id);
    if known.is_empty() || is_new && ledger.has_lost(partition) {
        known.push((id, 0));
    }
    // Where nothing was lost, all that is shown counts as the first.
    let place = known.iter().position(|(shown, _)| *shown == id).unwrap_or(0);
    known[place].1 += 1;
    let (first, times) = known[place];
    let promised = ledger.partitions[partition].acknowledged.get(&offset).map(|promise| promise.id);
    let sentence = match promised {
        _ if is_excused(ledger, pipeline) => return,
        _ if times > 1 => format!("record {first} was processed {times} times (now as {id})"),
        Some(promised) if promised != id => {
            format!("record {id} was processed, but the log holds record {promised}")
        }
        _ => return,
    };
    let object = format!("group {}, {} offset {offset}", pipeline.group, ledger.partitions[partition].name);
    ledger.violate(Check::Exo, now, object, sentence);
}

/// The first promised record of the input that was not processed yet, if nothing excuses that. That others were lost does not:
/// consumers go back to where the log has changed, and pass over nothing (KIP-320).
pub(crate) fn missing(
    ledger: &Ledger,
    pipeline: &Pipeline<'_>,
    processed: &Processed,
) -> Option<(PartitionId, i64)> {
    if pipeline.has_lost_work(ledger) {
        return None;
    }
    let promised = pipeline.inputs.iter().flat_map(|partition| {
        let promised = ledger.partitions[*partition].acknowledged.iter();
        promised.map(|(offset, promise)| ((*partition, *offset), promise.id))
    });
    let is_missing =
        |place, id| processed.get(&place).is_none_or(|all| all.iter().all(|(shown, _)| *shown != id));
    promised.filter(|(place, id)| is_missing(*place, *id)).map(|(place, _)| place).next()
}
