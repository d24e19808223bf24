//! Waivers for data loss that the contract allows, and for its consequences.

use klamm_core::types::{OFFSETS_TOPIC, Offset, SHARE_TOPIC, TRANSACTION_TOPIC, TopicPartition};

use super::{Scope, Subject, Waiver};
use crate::checkers::{Check, shares};
use crate::ledger::{Excuse, Ledger};

pub(super) const ALL: &[&Waiver] = &[
    &FAILOVER,
    &POWER_LOSS,
    &DISK_LOSS,
    &UNCLEAN_ELECTION,
    &DAMAGED_COPIES,
    &LOST_PRODUCER_STATE,
    &LOST_GROUP_STATE,
    &LOST_TRANSACTION_STATE,
    &LOST_SHARE_STATE,
    &LOST_SUCCESSOR,
];

/// Granted at an election, for the records that only another replica has acknowledged.
pub const FAILOVER: Waiver = Waiver {
    name: "failover",
    checks: &[Check::Ack],
    contract: "A record that was acknowledged with `acks=1` can be lost when another replica is elected.",
};

/// Granted at an election, from the first offset that the new leader lacks.
pub const POWER_LOSS: Waiver = Waiver {
    name: "power-loss",
    checks: &[Check::Ack],
    contract: "Under `written`, unsynced records can be lost in a power loss of `min.insync.replicas` replicas, or of the leader \
               with `acks=1`.",
};

/// Granted when a leader is elected again on another disk, for the records that only it has acknowledged.
pub const DISK_LOSS: Waiver = Waiver {
    name: "disk-loss",
    checks: &[Check::Ack],
    contract: "A record that was acknowledged with `acks=1` can be lost with the leader's disk.",
};

/// Granted at an unclean election, from the offset at which the logs diverge.
pub const UNCLEAN_ELECTION: Waiver = Waiver {
    name: "unclean-election",
    checks: &[Check::Ack],
    contract: "An unclean election can lose committed records, and those that earlier leaders acknowledge before they learn of it.",
};

/// Granted at an election, from the first offset that the new leader lacks.
pub const DAMAGED_COPIES: Waiver = Waiver {
    name: "damaged-copies",
    checks: &[Check::Ack, Check::Meta],
    contract: "Records can be lost by damage to `min.insync.replicas` copies, to the leader's copy with `acks=1`, or by damage \
               that looks like a partial write.",
};

/// Granted with each allowed loss, from its first offset.
pub const LOST_PRODUCER_STATE: Waiver = Waiver {
    name: "lost-producer-state",
    checks: &[Check::Ord, Check::Dup],
    contract: "From the first offset of an allowed loss, a producer's batches can be reordered, appended again, or rejected as \
               out of order.",
};

/// Granted for the moment of an allowed loss in `__consumer_offsets`, and so for the groups of that partition.
pub const LOST_GROUP_STATE: Waiver = Waiver {
    name: "lost-group-state",
    checks: &[Check::Grp, Check::Exo, Check::Live],
    contract: "An allowed loss in a partition of `__consumer_offsets` can undo the earlier commits, epochs and assignments of its \
               groups.",
};

/// Granted for the moment of an allowed loss, for the partition of data or of `__transaction_state`. It does not reach beyond a
/// later transaction of the same id that is committed and visible.
pub const LOST_TRANSACTION_STATE: Waiver = Waiver {
    name: "lost-transaction-state",
    checks: &[Check::Ato, Check::Abr, Check::Dup, Check::Exo, Check::Grp, Check::Ret, Check::Live],
    contract: "After an allowed loss in a partition that a transaction reads, writes or keeps its state in, the transaction can \
               be partial, be repeated, or stay open.",
};

/// Granted from the first lost offset of a partition. A loss in `__share_group_state` covers start offsets, and the records that
/// had been delivered. A loss in `__consumer_offsets` covers those of a partition that the group then initializes again.
pub const LOST_SHARE_STATE: Waiver = Waiver {
    name: "lost-share-state",
    checks: &[Check::Shr, Check::Live],
    contract: "After an allowed loss in a partition or in the group's state, a share group can deliver its records again, \
               skip them, or report a lag.",
};

/// Granted for one key of a compacted partition.
pub const LOST_SUCCESSOR: Waiver = Waiver {
    name: "lost-successor",
    checks: &[Check::Ret],
    contract: "If an allowed loss takes a record of a compacted partition, the earlier records of its key may already have been \
               removed.",
};

impl Excuse {
    /// The waiver for records that are lost for this reason.
    pub fn waiver(self) -> &'static Waiver {
        match self {
            Self::Failover => &FAILOVER,
            Self::Power => &POWER_LOSS,
            Self::Disk => &DISK_LOSS,
            Self::Unclean => &UNCLEAN_ELECTION,
            Self::Damage => &DAMAGED_COPIES,
        }
    }
}

impl Subject {
    /// The violation is a lost record, which each kind of allowed loss may explain.
    pub(crate) fn waivable_by_loss(self) -> Self {
        Excuse::ALL.into_iter().fold(self, |subject, excuse| subject.waivable_by(excuse.waiver()))
    }
}

impl Ledger {
    /// Committed records of a log are lost, as the contract allows: grants the waivers for the state that they held.
    pub(crate) fn grant_lost_state(&mut self, log: &TopicPartition, from: Offset) {
        let (now, scope) = (self.expiry.now, Scope::partition(log));
        match &*log.topic {
            OFFSETS_TOPIC => self.grant(&LOST_GROUP_STATE, scope, now..=now),
            TRANSACTION_TOPIC => self.grant(&LOST_TRANSACTION_STATE, scope, now..=now),
            SHARE_TOPIC => {
                self.grant(&LOST_SHARE_STATE, scope, now..);
                for delivered in shares::delivered(self) {
                    self.grant(&LOST_SHARE_STATE, delivered, now..);
                }
            }
            _ => {
                self.grant(&LOST_TRANSACTION_STATE, scope.clone(), now..=now);
                self.grant(&LOST_SHARE_STATE, scope.offsets(from..), now..);
            }
        }
    }
}
