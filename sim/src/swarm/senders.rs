//! Producers as programs use them, beside those of the simulator's own.

use klamm_client::producer::Acks;

use super::workload::{pick_some, start};
use crate::clients::sender::SenderConfig;
use crate::clock::Time;
use crate::ledger::PartitionId;
use crate::random::Stream;

/// One or two, numbered in the ledger from `first` on.
pub(super) fn draw(
    random: &mut Stream,
    first: usize,
    partitions: &[PartitionId],
    small_batch_bytes: u64,
) -> Vec<(Time, SenderConfig)> {
    let small = |value: u64| u32::try_from(value).expect("small");
    let senders = (0..random.index(2) + 1).map(|number| {
        let idempotent = random.chance(700_000);
        let config = SenderConfig {
            producer: u32::try_from(first + number).expect("few producers"),
            idempotent,
            acks: if idempotent || random.chance(500_000) { Acks::All } else { Acks::Leader },
            // Without idempotence, what is tried again may be overtaken.
            in_flight_max: if idempotent { random.index(5) + 1 } else { 1 },
            batch_bytes: usize::try_from(random.between(1, small_batch_bytes)).expect("small"),
            linger_ms: small(random.below(20)),
            partitions: pick_some(random, partitions),
            filler_max: small(random.scaled(1, (small_batch_bytes / 2).min(4_000))),
            pause_ms_max: random.scaled(1, 200),
            records: small(random.scaled(50, 1_000)),
            flaw: None,
        };
        (start(random), config)
    });
    senders.collect()
}
