//! The batches that wait for the schema validator (decision 0045).

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::ErrorCode;
use klamm_wire::batch::BatchHeader;

use super::Node;
use crate::api;
use crate::cx::Cx;
use crate::edge::Effects;
use crate::log::Verdict;
use crate::replica::{Admitted, AppendError, Partition};
use crate::schema_validation::{BatchId, SchemaCheck, SchemaVerdict};
use crate::sorted::SortedMap;
use crate::time::Now;
use crate::types::TopicIdPartition;

/// The size of [`Validation::undecided`]. Above it, the oldest producer id is forgotten.
const UNDECIDED_MAX: usize = 10_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Validation {
    checks: Vec<(BatchId, SchemaCheck)>,
    verdicts: Vec<(BatchId, SchemaVerdict)>,
    /// By producer id, the batch that has no final verdict yet. A log accepts any sequence number from a producer that it does not
    /// know, so without this, a batch with a cached schema could overtake one that waits for the registry.
    undecided: SortedMap<(i64, TopicIdPartition), BatchHeader>,
}

impl Validation {
    /// Passes a batch to the validator if it is its producer's next one.
    pub(crate) fn begin(
        &mut self,
        cx: &Cx<'_>,
        partition: &Partition,
        id: BatchId,
        admitted: &Admitted,
    ) -> Verdict {
        let header = header_of(admitted);
        if header.producer_id >= 0 {
            let (producers, key) = (partition.log.producers(), (header.producer_id, admitted.id));
            let precedes = |other: &BatchHeader| {
                other.producer_epoch == header.producer_epoch
                    && other.base_sequence < header.base_sequence
                    && producers.check(cx, other) == Verdict::Append
            };
            match producers.check(cx, &header) {
                Verdict::Append if self.undecided.get(&key).is_some_and(precedes) => {
                    return Verdict::Refuse(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER);
                }
                Verdict::Append => _ = self.undecided.insert(key, header),
                decided => return decided,
            }
            if self.undecided.len() > UNDECIDED_MAX {
                self.undecided.pop_first();
            }
        }

        let topic = partition.name.topic.clone();
        self.checks
            .push((id, SchemaCheck { topic, rules: partition.schema_rules, batch: admitted.batch.clone() }));
        Verdict::Append
    }

    /// # Errors
    /// `INVALID_RECORD`; `INVALID_CONFIG` without a registry; during an outage `NOT_ENOUGH_REPLICAS`, which all clients retry and
    /// which tells them that nothing was written.
    pub(crate) fn end(&mut self, admitted: &Admitted, verdict: SchemaVerdict) -> Result<(), AppendError> {
        let header = header_of(admitted);
        let key = (header.producer_id, admitted.id);
        if !matches!(verdict, SchemaVerdict::Unavailable(_)) && self.undecided.get(&key) == Some(&header) {
            self.undecided.remove(&key);
        }

        let impossible = |code, reason| {
            Err(AppendError::new(code, format!("the broker cannot validate schemas: {reason}")))
        };
        match verdict {
            SchemaVerdict::Valid => Ok(()),
            SchemaVerdict::Invalid(records) => {
                let message = records
                    .first()
                    .map(|(index, fault)| format!("record {index} failed schema validation: {fault}"));
                Err(AppendError { code: ErrorCode::INVALID_RECORD, message, records })
            }
            SchemaVerdict::Unavailable(reason) => impossible(ErrorCode::NOT_ENOUGH_REPLICAS, reason),
            SchemaVerdict::Misconfigured(reason) => impossible(ErrorCode::INVALID_CONFIG, reason),
        }
    }
}

fn header_of(admitted: &Admitted) -> BatchHeader {
    BatchHeader::read(&admitted.batch).expect("an inspected batch is whole")
}

impl Node {
    /// The batches for the schema validator. A driver calls it after its inputs. Without a verdict, a request times out.
    #[doc(hidden)]
    pub fn take_schema_checks(&mut self) -> Vec<(BatchId, SchemaCheck)> {
        core::mem::take(&mut self.validation.checks)
    }

    /// Queues a verdict. The driver then delivers `Input::Wake`.
    #[doc(hidden)]
    pub fn put_schema_verdict(&mut self, id: BatchId, verdict: SchemaVerdict) {
        self.validation.verdicts.push((id, verdict));
    }

    pub(super) fn apply_schema_verdicts(&mut self, now: Now, fx: &mut Effects) {
        for (id, verdict) in core::mem::take(&mut self.validation.verdicts) {
            api::produce_validated(self, now, fx, id, verdict);
        }
    }
}
