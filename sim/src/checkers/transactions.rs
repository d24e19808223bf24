//! ATO: a transaction shows in all its partitions or in none, and one whose commit was told shows. ABR: an aborted one
//! does not, nor does one that nobody was asked to commit. DUP: none shows twice.
//!
//! In the old protocol the transactions of a producer share its epoch, and so do their markers. One that its
//! coordinator has given up and sent again may arrive when the next transaction is open, and ends it in that partition
//! (KIP-890). A transaction that such a marker was seen to meet is counted and not failed; in the new protocol every
//! transaction has an epoch of its own, and nothing is excused.

use klamm_core::sorted::SortedMap;

use crate::checkers::Check;
use crate::clock::Time;
use crate::coverage::Point;
use crate::describe::plain;
use crate::ledger::{Ledger, PartitionId};

/// What a transaction has come to, as far as its producer knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// Nobody was asked to commit it.
    Open,
    /// Told.
    Committed,
    /// Told.
    Aborted,
    /// Asked to be committed, and not told.
    Unknown,
}

impl Outcome {
    /// What is broken if this much of a transaction shows, and with which check that is noticed.
    pub fn breaks(self, some: bool, all: bool) -> Option<Check> {
        match self {
            Self::Open | Self::Aborted => some.then_some(Check::Abr),
            Self::Committed => (!all).then_some(Check::Ato),
            Self::Unknown => (some && !all).then_some(Check::Ato),
        }
    }
}

impl core::fmt::Display for Outcome {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            Self::Open => "its commit was never requested",
            Self::Committed => "it was committed",
            Self::Aborted => "it was aborted",
            Self::Unknown => "its outcome is unknown to the producer",
        })
    }
}

/// One transaction, as its producer knows it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transaction {
    /// What it has come to.
    pub(crate) outcome: Outcome,
    /// Its producer, with its epoch.
    pub(crate) producer: (i64, i16),
    /// When it began.
    pub(crate) begun: Time,
    /// Its epoch is that of other transactions, too.
    pub(crate) is_old: bool,
}

impl Transaction {
    /// A marker of another transaction of its epoch may have ended it.
    fn has_met_ghost(&self, ledger: &Ledger) -> bool {
        let meets = |(at, producer): &(Time, (i64, i16))| *at >= self.begun && *producer == self.producer;
        self.is_old && ledger.ghost_markers.iter().any(meets)
    }
}

/// Who writes in transactions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transactor<'a> {
    /// Its transactional id.
    pub(crate) id: &'a str,
    /// What it writes to.
    pub(crate) partitions: &'a [PartitionId],
}

impl Transactor<'_> {
    /// Whether some of its transactions are legally lost, or what was known of them.
    pub(crate) fn has_lost(&self, ledger: &Ledger) -> bool {
        ledger.has_lost_transactions(Some(self.id), self.partitions)
    }
}

/// A transaction that is not decided was looked at; `shows` says whether a record of it was read.
pub(crate) fn check_open(
    ledger: &mut Ledger,
    now: Time,
    transactor: &Transactor<'_>,
    (number, transaction): (u32, &Transaction),
    shows: bool,
) {
    ledger.coverage.hit(Point::OpenTransactionLookedAt);
    if !shows || transactor.has_lost(ledger) {
        return;
    }
    if transaction.has_met_ghost(ledger) {
        return ledger.coverage.hit(Point::GhostMarker);
    }
    let object = format!("transaction {number} of {}", transactor.id);
    ledger.violate(
        Check::Abr,
        now,
        object,
        format!("{}, but its records are visible with read_committed", transaction.outcome),
    );
}

/// Holds what was read against what was told: `shown` says for each partition which transactions show, and how often.
pub(crate) fn check(
    ledger: &mut Ledger,
    now: Time,
    transactor: &Transactor<'_>,
    transactions: &[Transaction],
    shown: &[SortedMap<u32, u32>],
) {
    if transactor.has_lost(ledger) {
        return;
    }
    for (number, transaction) in transactions.iter().enumerate() {
        let number = u32::try_from(number).expect("few transactions");
        let times: Vec<u32> = shown.iter().map(|shown| shown.get(&number).copied().unwrap_or(0)).collect();
        let (some, all) = (times.iter().any(|times| *times > 0), times.iter().all(|times| *times > 0));
        let object = format!("transaction {number} of {}", transactor.id);
        if times.iter().any(|times| *times > 1) {
            ledger.violate(
                Check::Dup,
                now,
                object.clone(),
                format!("its records are duplicated; copies per partition: {}", plain(&times)),
            );
        }
        let outcome = transaction.outcome;
        match outcome.breaks(some, all) {
            Some(_) if transaction.has_met_ghost(ledger) => ledger.coverage.hit(Point::GhostMarker),
            Some(check) => {
                let sentence = format!(
                    "{outcome}, but it is not visible in all of its partitions; copies per partition: {}",
                    plain(&times)
                );
                ledger.violate(check, now, object, sentence);
            }
            None => {}
        }
    }
}
