//! Waivers: the one mechanism for exceptions to the checks.
//!
//! A checker always raises its violation, and a named [`Waiver`] may dismiss it. There are three steps:
//!
//! 1. **Define** the waiver as a constant in a file of your own, and list it in `TABLES` below. Give it a row in the table of
//!    waivers in `docs/use/contract.md`; a test compares the two.
//! 2. **Grant** it where its cause happens, for the resource, offsets and time that the cause touched: [`Ledger::grant`].
//! 3. **Raise** the violation with its [`Subject`]: what it is about, and which waivers apply to it: [`Ledger::raise`].
//!
//! The ledger dismisses the violation, and counts that, only if the waiver lists its check and a grant covers its subject: the same
//! resource, and offsets and times that overlap. Campaigns report the counts.
//!
//! ```
//! use klamm_core::types::TopicPartition;
//! use klamm_sim::checkers::{Check, Violation};
//! use klamm_sim::clock::Time;
//! use klamm_sim::ledger::Ledger;
//! use klamm_sim::waivers::{Scope, Subject, Waiver};
//!
//! const PURGED: Waiver =
//!     Waiver { name: "purged", checks: &[Check::Own], contract: "An operator can purge records." };
//!
//! let (mut ledger, name) = (Ledger::default(), TopicPartition { topic: "t".into(), partition: 0 });
//! ledger.grant(&PURGED, Scope::partition(&name).offsets(..10), Time(5)..);
//! for (offset, is_violation) in [(9, false), (10, true)] {
//!     let violation = Violation::new(Check::Own, Time(7), "t-0", "a record is missing");
//!     let subject = Subject::of(Scope::partition(&name).offset(offset)).waivable_by(&PURGED);
//!     assert_eq!(ledger.raise(violation, &subject), is_violation);
//! }
//! assert_eq!(ledger.waived().count("purged"), 1);
//! ```
//!
//! Some causes are a property of the observation itself, such as a response from a deposed leader. [`Subject::granted_if`] grants a
//! waiver for that one violation.
//!
//! **Damage needs no code in a checker.** [`DAMAGED_LOG`] and [`DAMAGED_METADATA`] apply to every subject that depends on a damaged
//! log: a partition, its topic, the groups and transactional ids that it stores, and all of these if it is the metadata log. Use
//! [`Scope::metadata`] for users, ACLs, quotas and other metadata. A violation that no waiver may dismiss, such as a panic, goes to
//! [`Ledger::violate`].
//!
//! Test each waiver with one case inside its boundary and one just outside.

pub(crate) mod counts;
mod damage;
mod fencing;
mod grants;
mod late;
mod loss;
mod protocol;
mod retired;
mod scope;
#[cfg(test)]
mod tests;

pub use counts::WaiverCounts;
pub use damage::{DAMAGED_DISK, DAMAGED_LOG, DAMAGED_METADATA, MISDIRECTED_WRITE};
pub use fencing::{HEARTBEAT_WHILE_LOADING, MISSED_DELETION, OFFSETS_AFTER_LOSS};
pub(crate) use grants::Grants;
pub use late::{LATE_COMMIT, LATE_MARKER, LATE_TOPIC_CREATION};
pub use loss::{
    DAMAGED_COPIES, DISK_LOSS, FAILOVER, LOST_GROUP_STATE, LOST_PRODUCER_STATE, LOST_SHARE_STATE,
    LOST_SUCCESSOR, LOST_TRANSACTION_STATE, POWER_LOSS, UNCLEAN_ELECTION,
};
pub use protocol::{
    CHANGED_VOTERS, DEPOSED_LEADER, EXPIRED_OFFSET, FORGOTTEN_PRODUCER, LOST_DELIVERIES, RECREATED_GROUP,
};
pub use retired::{ABANDONED_BATCH, DELETED_TRANSACTION, LOST_QUORUM, SLOW_READER};
pub use scope::{Resource, Scope, Subject};

use crate::checkers::Check;
#[cfg(doc)]
use crate::ledger::Ledger;

/// An exception that the contract makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Waiver {
    /// The name in reports and in the contract: lower case, with hyphens.
    pub name: &'static str,
    /// The checks whose violations it may dismiss.
    pub checks: &'static [Check],
    /// Its sentence in the contract.
    pub contract: &'static str,
}

/// The waivers of each file.
const TABLES: &[&[&Waiver]] = &[
    // Data loss, protocols and disks.
    loss::ALL,
    late::ALL,
    protocol::ALL,
    damage::ALL,
    // Authentication and authorization.

    // Stale epochs.
    fencing::ALL,
    // Retention and expiry.
];

/// The simulator's own waivers. A waiver of another crate is counted too, but is reported only once it has been used.
pub fn all() -> impl Iterator<Item = &'static Waiver> {
    TABLES.iter().copied().flatten().copied()
}
