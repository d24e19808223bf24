//! Waivers for behaviour that Kafka's protocols allow without any data loss. Each is granted for one violation, by the checker
//! that knows its cause.

use super::Waiver;
use crate::checkers::Check;

pub(super) const ALL: &[&Waiver] = &[
    &FORGOTTEN_PRODUCER,
    &DEPOSED_LEADER,
    &EXPIRED_OFFSET,
    &RECREATED_GROUP,
    &CHANGED_VOTERS,
    &LOST_DELIVERIES,
];

/// The cause: the leader's log began after the producer's earlier records.
pub const FORGOTTEN_PRODUCER: Waiver = Waiver {
    name: "forgotten-producer",
    checks: &[Check::Dup],
    contract: "A leader whose log began after a producer's earlier records can append a retried batch again, or reject the next \
               one as out of order.",
};

/// The cause: the sender of a response had a successor, or was still loading the group.
pub const DEPOSED_LEADER: Waiver = Waiver {
    name: "deposed-leader",
    checks: &[Check::Dup, Check::Grp, Check::Shr],
    contract: "A leader or coordinator that has not learned of its successor, or is still loading a group, can respond from \
               outdated state.",
};

/// The cause: the offset is older than the retention, and its group may have been empty for as long.
pub const EXPIRED_OFFSET: Waiver = Waiver {
    name: "expired-offset",
    checks: &[Check::Grp],
    contract: "A committed offset can be deleted when it is older than `offsets.retention.minutes`, and its group was empty for \
               as long.",
};

/// The cause: the group had no committed offset.
pub const RECREATED_GROUP: Waiver = Waiver {
    name: "recreated-group",
    checks: &[Check::Grp],
    contract: "A group without committed offsets can be deleted when it is empty, and its generations and epochs then start again.",
};

/// The cause: the healed nodes are no longer a majority of the voters.
pub const CHANGED_VOTERS: Waiver = Waiver {
    name: "changed-voters",
    checks: &[Check::Live],
    contract: "The reachable nodes make no progress if a pending change of the voters takes their majority away.",
};

/// The cause: a broker has sent the record's last allowed delivery, and no consumer has received any.
pub const LOST_DELIVERIES: Waiver = Waiver {
    name: "lost-deliveries",
    checks: &[Check::Shr],
    contract: "A share group counts a delivery whose response is lost, so a record can reach the delivery limit without reaching \
               a consumer.",
};
