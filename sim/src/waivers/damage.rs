//! Waivers for faults that may damage the only copy of some data, or every copy.

use super::Waiver;
use crate::checkers::Check;

pub(super) const ALL: &[&Waiver] = &[&DAMAGED_LOG, &DAMAGED_METADATA];

/// Granted for a partition when a fault damages its files. It applies to every subject that depends on the partition.
pub const DAMAGED_LOG: Waiver = Waiver {
    name: "damaged-log",
    checks: &Check::ALL,
    contract: "After damage that may have reached every copy of a partition, its records and the groups and transactions that it \
               stores have no guarantee.",
};

/// Granted when a fault damages a controller's metadata. It applies to every subject that depends on the metadata.
pub const DAMAGED_METADATA: Waiver = Waiver {
    name: "damaged-metadata",
    checks: &Check::ALL,
    contract: "After damage that may have reached every copy of the metadata log, the metadata and the topics that it describes \
               have no guarantee.",
};
