//! ATO: a transaction shows in all its partitions or in none, and one whose commit was told shows. ABR: an aborted one
//! does not, nor does one that nobody was asked to commit. DUP: none shows twice.
//!
//! In the old protocol the transactions of a producer share its epoch, and so do their markers. One that its
//! coordinator has given up and sent again may arrive when the next transaction is open, and ends it in that partition
//! (KIP-890). The waiver `late-marker` covers that partition of that transaction; in the new protocol every
//! transaction has an epoch of its own, and it does not apply.

use klamm_core::sorted::SortedMap;
use klamm_core::types::TopicPartition;

use crate::checkers::{Check, Violation};
use crate::clock::Time;
use crate::coverage::Point;
use crate::describe::plain;
use crate::ledger::{Ledger, PartitionId};
use crate::waivers::{LATE_MARKER, Scope, Subject};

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
    /// Adds the late markers to a subject that can explain why the transaction `shows` in a partition, or does not. They must
    /// have arrived between its start and `ended`.
    fn with_late_markers(
        &self,
        subject: Subject,
        name: &TopicPartition,
        shows: bool,
        ended: Time,
    ) -> Subject {
        if !self.is_old {
            return subject;
        }
        subject
            .and(Scope::markers(name, self.producer, shows))
            .during(self.begun..=ended)
            .waivable_by(&LATE_MARKER)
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
    /// The subject of a violation by its transactions.
    pub(crate) fn subject(&self, ledger: &Ledger) -> Subject {
        ledger.transaction_subject(Some(self.id), self.partitions)
    }
}

fn raise(ledger: &mut Ledger, violation: Violation, subject: &Subject) {
    match ledger.waive(violation.check, violation.time, subject) {
        Some(waiver) if *waiver == LATE_MARKER => ledger.coverage.hit(Point::GhostMarker),
        Some(_) => {}
        None => ledger.violations.push(violation),
    }
}

/// A transaction that is not decided was looked at; `shows_in` is the partition in which a record of it was read.
pub(crate) fn check_open(
    ledger: &mut Ledger,
    now: Time,
    transactor: &Transactor<'_>,
    (number, transaction): (u32, &Transaction),
    shows_in: Option<PartitionId>,
) {
    ledger.coverage.hit(Point::OpenTransactionLookedAt);
    let Some(partition) = shows_in else { return };
    let object = format!("transaction {number} of {}", transactor.id);
    let sentence = format!("{}, but its records are visible with read_committed", transaction.outcome);
    let subject = transaction.with_late_markers(
        transactor.subject(ledger),
        &ledger.partitions[partition].name,
        true,
        now,
    );
    raise(ledger, Violation::new(Check::Abr, now, object, sentence), &subject);
}

/// Holds what was read against what was told: `shown` says for each partition which transactions show, and how often.
pub(crate) fn check(
    ledger: &mut Ledger,
    now: Time,
    transactor: &Transactor<'_>,
    transactions: &[Transaction],
    shown: &[SortedMap<u32, u32>],
) {
    // A transaction that is committed and visible shows that earlier losses have no further consequences.
    let mut sound_since = Time::default();
    for (number, transaction) in transactions.iter().enumerate() {
        let own = ledger.transaction_subject_since(Some(transactor.id), transactor.partitions, sound_since);
        // The coordinator accepts nothing of the next transaction until all markers of this one are written.
        let ended = transactions.get(number + 2).map_or(now, |later| later.begun);
        let number = u32::try_from(number).expect("few transactions");
        let times: Vec<u32> = shown.iter().map(|shown| shown.get(&number).copied().unwrap_or(0)).collect();
        let (some, all) = (times.iter().any(|times| *times > 0), times.iter().all(|times| *times > 0));
        let object = format!("transaction {number} of {}", transactor.id);
        if times.iter().any(|times| *times > 1) {
            let sentence = format!("its records are duplicated; copies per partition: {}", plain(&times));
            raise(ledger, Violation::new(Check::Dup, now, object.clone(), sentence), &own);
        }
        let outcome = transaction.outcome;
        if outcome == Outcome::Committed && times.iter().all(|times| *times == 1) {
            sound_since = transaction.begun;
        }
        let Some(check) = outcome.breaks(some, all) else { continue };
        // Each partition that contradicts the outcome needs its own late marker.
        let subjects = |shows: bool| -> Vec<Subject> {
            let wrong = transactor.partitions.iter().zip(&times).filter(|(_, times)| (**times > 0) == shows);
            let names = wrong.map(|(partition, _)| &ledger.partitions[*partition].name);
            names.map(|name| transaction.with_late_markers(own.clone(), name, shows, ended)).collect()
        };
        let is_covered = |subject: &Subject| ledger.waiver_for(check, now, subject).is_some();
        let subjects = subjects(match outcome {
            Outcome::Open | Outcome::Aborted => true,
            Outcome::Committed => false,
            Outcome::Unknown => subjects(true).iter().all(is_covered),
        });
        let subject = subjects.iter().find(|subject| !is_covered(subject)).unwrap_or(&subjects[0]);
        let sentence = format!(
            "{outcome}, but it is not visible in all of its partitions; copies per partition: {}",
            plain(&times)
        );
        raise(ledger, Violation::new(check, now, object, sentence), subject);
    }
}
