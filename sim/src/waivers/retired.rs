//! Waivers that no long campaign has used. They are not part of [`all`](super::all), and remain only because their names are public.
//! The contract describes the behaviour under "Rare cases".

use super::Waiver;
use crate::checkers::Check;

/// Not granted by any checker.
pub const ABANDONED_BATCH: Waiver = Waiver {
    name: "abandoned-batch",
    checks: &[Check::Ord],
    contract: "A batch that is in flight when its producer takes a new producer id can be appended after batches of the new id.",
};

/// Not granted by any checker.
pub const SLOW_READER: Waiver = Waiver {
    name: "slow-reader",
    checks: &[Check::Ret],
    contract: "A consumer can read a value and miss its tombstone if the partition is compacted, or changes its leader, during the \
               read.",
};

/// Not granted by any checker.
pub const LOST_QUORUM: Waiver = Waiver {
    name: "lost-quorum",
    checks: &[Check::Live],
    contract: "The cluster makes no progress once the voters that still have their disks are no majority.",
};

/// Not granted by any checker.
pub const DELETED_TRANSACTION: Waiver = Waiver {
    name: "deleted-open-transaction",
    checks: &[Check::Mon],
    contract: "If the first records of an open transaction were deleted, a new leader's last stable offset can go back into the \
               deleted range.",
};
