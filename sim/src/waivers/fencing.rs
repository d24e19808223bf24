//! Waivers for stale epochs, and for offsets that go back for clients.

use super::Waiver;
use crate::checkers::Check;

pub(super) const ALL: &[&Waiver] = &[&HEARTBEAT_WHILE_LOADING, &OFFSETS_AFTER_LOSS, &MISSED_DELETION];

/// Granted for the response of a node that is loading groups. Kafka: `GroupCoordinatorService.heartbeat`.
pub const HEARTBEAT_WHILE_LOADING: Waiver = Waiver {
    name: "heartbeat-while-loading",
    checks: &[Check::Fen],
    contract: "A group coordinator that is loading returns no error for a classic `Heartbeat` of any generation, as in Kafka.",
};

/// Granted for an offset that a leader returned before the election that lost records.
pub const OFFSETS_AFTER_LOSS: Waiver = Waiver {
    name: "offsets-after-loss",
    checks: &[Check::Mon],
    contract: "After an unclean election or allowed data loss, the new leader's offsets can be below those of earlier leaders.",
};

/// Granted once a replica leads that still had the records when their deletion was confirmed.
pub const MISSED_DELETION: Waiver = Waiver {
    name: "missed-deletion",
    checks: &[Check::Mon],
    contract: "The log start offset can go back below a confirmed deletion if a follower becomes the leader that missed the \
               deletion, or restarted before its own log start offset was durable.",
};
