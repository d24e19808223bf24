//! Waivers for faults that may damage the only copy of some data, or every copy.

use klamm_core::types::TopicPartition;

use super::{Scope, Subject, Waiver};
use crate::checkers::Check;
use crate::coverage::Point;
use crate::ledger::Ledger;
use crate::network::NodeId;

pub(super) const ALL: &[&Waiver] = &[&DAMAGED_LOG, &DAMAGED_METADATA, &DAMAGED_DISK, &MISDIRECTED_WRITE];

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

/// Granted for a node when a fault damages its files.
pub const DAMAGED_DISK: Waiver = Waiver {
    name: "damaged-disk",
    checks: &[Check::Crash, Check::Live],
    contract: "A node with damaged files can refuse to start, and the cluster can stay unavailable without that node or its data.",
};

/// Granted for a record that a disk has written to a wrong place.
pub const MISDIRECTED_WRITE: Waiver = Waiver {
    name: "misdirected-write",
    checks: &[Check::Off, Check::Exo],
    contract: "A batch that a disk has written into the log of another partition is served if its offsets fit.",
};

impl Ledger {
    /// A fault has damaged the metadata, and may have reached every copy.
    pub fn damage(&mut self) {
        self.damaged = true;
        self.coverage.hit(Point::Damage);
        self.grant(&DAMAGED_METADATA, Scope::metadata(), self.expiry.now..);
    }

    /// A fault has damaged these logs on a node, and may have reached every copy.
    pub(crate) fn damage_logs(&mut self, node: NodeId, names: &[TopicPartition]) {
        let now = self.expiry.now;
        self.damaged = true;
        self.coverage.hit(Point::Damage);
        self.grant(&DAMAGED_DISK, Scope::node(node), now..);
        names.iter().for_each(|name| self.grant(&DAMAGED_LOG, Scope::partition(name), now..));
    }

    /// Whether damage dismisses every violation in a scope. A checker raises its violation instead of asking this.
    pub(crate) fn is_damaged(&self, scope: Scope) -> bool {
        self.waiver_for(Check::Ack, self.expiry.now, &Subject::of(scope)).is_some()
    }
}
