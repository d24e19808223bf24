//! Batches that a broker rejects because of one of their records.

use klamm_common::time::Now;
use klamm_common::types::TopicPartition;
use klamm_wire::ErrorCode;

use super::Producer;
use super::batch::BatchId;

/// The time between two attempts with a held record.
const HOLD_MS: i64 = 1_000;

/// What becomes of such a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rejections {
    /// All its records fail, as in Kafka's producer.
    #[default]
    FailBatch,
    /// It is split until only the rejected record fails.
    FailRecord,
    /// It is split, and the record is repeated without a time limit. The later records of its partition wait.
    HoldRecord,
}

impl Rejections {
    /// Whether one record can cause this error.
    pub fn include(code: ErrorCode) -> bool {
        matches!(
            code,
            ErrorCode::INVALID_RECORD
                | ErrorCode::INVALID_TIMESTAMP
                | ErrorCode::MESSAGE_TOO_LARGE
                | ErrorCode::RECORD_LIST_TOO_LARGE
        )
    }

    pub(super) fn split(self, code: ErrorCode) -> bool {
        code == ErrorCode::MESSAGE_TOO_LARGE || (self != Self::FailBatch && Self::include(code))
    }
}

impl Producer {
    pub(super) fn hold(&mut self, now: Now, partition: &TopicPartition, id: BatchId, code: ErrorCode) {
        let Some(queue) = self.partitions.get_mut(partition) else { return };
        let Some(index) = queue.position(id) else { return };
        let retry_at = now.monotonic.after_ms(HOLD_MS);
        queue.batches[index].on_retry(code, false, retry_at);
        queue
            .batches
            .iter_mut()
            .for_each(|batch| batch.deadline = retry_at.after_ms(self.config.delivery_timeout_ms.into()));

        let mut held = core::mem::take(&mut self.held);
        held.retain(|(partition, other, _)| *other != id && self.is_queued(partition, *other));
        held.push((partition.clone(), id, code));
        self.held = held;
    }

    pub(super) fn is_queued(&self, partition: &TopicPartition, id: BatchId) -> bool {
        self.partitions.get(partition).is_some_and(|queue| queue.position(id).is_some())
    }
}
