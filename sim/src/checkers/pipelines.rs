//! EXO: what a pipeline reads is processed exactly once, as far as committed output shows.
//!
//! Workers write for each record that they read where it stands and what it is. Whoever reads the output finds every
//! record that was promised in the input, and none twice, whatever has happened to workers, coordinators and brokers.

use klamm_core::sorted::SortedMap;
use klamm_wire::Str;

use super::{Check, Violation};
use crate::clients::record::RecordId;
use crate::clock::Time;
use crate::coverage::Point;
use crate::ledger::{Ledger, PartitionId};
use crate::waivers::{LOST_GROUP_STATE, Scope, Subject};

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
    /// The subject of a violation by the pipeline. It depends on the group's offsets, its transactions and its output.
    fn subject(&self, ledger: &Ledger) -> Subject {
        ledger
            .transaction_subject(None, self.outputs)
            .and(Scope::group(self.group))
            .during(..)
            .waivable_by(&LOST_GROUP_STATE)
    }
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
        _ if times > 1 => format!("record {first} was processed {times} times (now as {id})"),
        Some(promised) if promised != id => {
            format!("record {id} was processed, but the log holds record {promised}")
        }
        _ => return,
    };
    let object = format!("group {}, {} offset {offset}", pipeline.group, ledger.partitions[partition].name);
    let subject =
        pipeline.subject(ledger).and(Scope::partition(&ledger.partitions[partition].name)).during(..);
    ledger.raise(Violation::new(Check::Exo, now, object, sentence), &subject);
}

/// The first promised record of the input that was not processed yet, unless a waiver dismisses that. Lost input does not:
/// consumers go back to where the log has changed, and pass over nothing (KIP-320).
pub(crate) fn missing(
    ledger: &Ledger,
    pipeline: &Pipeline<'_>,
    processed: &Processed,
) -> Option<(PartitionId, i64)> {
    let is_missing =
        |place, id| processed.get(&place).is_none_or(|all| all.iter().all(|(shown, _)| *shown != id));
    let first_of = |partition: &PartitionId| {
        let promised = ledger.partitions[*partition].acknowledged.iter();
        let mut promised = promised.map(|(offset, promise)| ((*partition, *offset), promise.id));
        promised.find(|(place, id)| is_missing(*place, *id)).map(|(place, _)| place)
    };
    let stands = |subject: Subject| ledger.waive(Check::Live, ledger.expiry.now, &subject).is_none();
    let mut missing = pipeline.inputs.iter().filter_map(first_of);
    missing.find(|(partition, _)| stands(pipeline.subject(ledger)) && stands(ledger.subject(*partition)))
}
