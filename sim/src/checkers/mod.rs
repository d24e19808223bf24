//! Checks: what must hold, each in a file of its own.
//!
//! Some watch while the run goes on (through the [`Ledger`](crate::ledger::Ledger) and the world), the rest
//! compare what clients were told with what a last reader found. Each knows the durability contract: the
//! flush policy, the acks and the faults that really happened decide what had to survive.

pub(crate) mod access;
pub mod acknowledged;
pub(crate) mod cleaning;
pub mod commits;
pub mod consumers;
pub(crate) mod copies;
pub(crate) mod derived;
pub mod duplicates;
pub(crate) mod figures;
pub mod groups;
pub(crate) mod lifetimes;
pub mod marks;
pub mod metadata;
pub mod order;
pub(crate) mod pipelines;
pub mod reads;
pub(crate) mod repairs;
pub mod replies;
pub mod retention;
pub(crate) mod scrubs;
pub(crate) mod share_state;
pub mod shares;
pub mod transactions;

use core::fmt;

use crate::clock::Time;

/// The invariant that was broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Check {
    /// An acknowledged write is lost.
    Ack,
    /// An offset shows two records, or one that nobody sent.
    Off,
    /// A record of an idempotent producer is there twice.
    Dup,
    /// Records of one producer are out of order, or a consumer saw offsets out of order.
    Ord,
    /// What a consumer was given is different or gone.
    Vis,
    /// A mark went back.
    Mon,
    /// Compaction has taken what it may not, or left what is deleted.
    Ret,
    /// Something expired before its configured lifetime was over, or did not expire after it.
    Exp,
    /// A configured limit was not enforced, or a request within it was rejected.
    Lim,
    /// A committed offset was lost or changed.
    Grp,
    /// A record of a share group has two holders, is given too often or again, or is passed over.
    Shr,
    /// A pipeline has processed a record twice, or another one than there was.
    Exo,
    /// A transaction is torn, or a committed one does not show.
    Ato,
    /// What was aborted shows.
    Abr,
    /// Metadata that was confirmed is gone.
    Meta,
    /// Somebody was let in or got what he may not have, or was refused what he may.
    Auth,
    /// Two replicas differ where both believe that it is committed.
    Div,
    /// Two leaders in one epoch, or a leader that may not be one.
    Ldr,
    /// Nothing moves although nothing is broken any more.
    Live,
    /// A panic, or a refusal to start that nothing explains.
    Crash,
    /// A reply that nobody asked for, twice, or out of turn.
    Reply,
    /// A step of a scenario has not come true.
    Script,
    /// What operators are shown is not what is there.
    Fig,
    /// A check that was added from outside has found something.
    Own,
    /// A request with a stale epoch was accepted or changed something, or an epoch was not bumped.
    Fen,
}

impl Check {
    /// All of them.
    pub const ALL: [Self; 25] = [
        Self::Ack,
        Self::Off,
        Self::Dup,
        Self::Ord,
        Self::Vis,
        Self::Mon,
        Self::Ret,
        Self::Exp,
        Self::Lim,
        Self::Grp,
        Self::Shr,
        Self::Exo,
        Self::Ato,
        Self::Abr,
        Self::Meta,
        Self::Auth,
        Self::Div,
        Self::Ldr,
        Self::Fen,
        Self::Live,
        Self::Crash,
        Self::Reply,
        Self::Script,
        Self::Fig,
        Self::Own,
    ];

    /// The code people use.
    pub fn code(self) -> &'static str {
        match self {
            Self::Ack => "ACK",
            Self::Off => "OFF",
            Self::Dup => "DUP",
            Self::Ord => "ORD",
            Self::Vis => "VIS",
            Self::Mon => "MON",
            Self::Ret => "RET",
            Self::Exp => "EXP",
            Self::Lim => "LIM",
            Self::Grp => "GRP",
            Self::Shr => "SHR",
            Self::Exo => "EXO",
            Self::Ato => "ATO",
            Self::Abr => "ABR",
            Self::Meta => "META",
            Self::Auth => "AUTH",
            Self::Div => "DIV",
            Self::Ldr => "LDR",
            Self::Fen => "FEN",
            Self::Live => "LIVE",
            Self::Crash => "CRASH",
            Self::Reply => "REPLY",
            Self::Script => "SCRIPT",
            Self::Fig => "FIG",
            Self::Own => "OWN",
        }
    }

    /// What is broken when it fires, in words.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Ack => "an acknowledged record is lost, or a record was committed before it was durable",
            Self::Off => "an offset holds two different records, or a record that no producer sent",
            Self::Dup => "a record of an idempotent producer is duplicated",
            Self::Ord => "records are out of order",
            Self::Vis => "a record that a consumer read has changed or is missing",
            Self::Mon => "a high watermark or log start offset decreased",
            Self::Ret => "compaction or retention removed a needed record, or kept a deleted one",
            Self::Exp => {
                "something expired before its configured lifetime was over, or did not expire after it"
            }
            Self::Lim => "a configured limit was not enforced, or a request within it was rejected",
            Self::Grp => "a group's committed offset or assignment is wrong",
            Self::Shr => "a share group locked a record twice, delivered it too often, or skipped it",
            Self::Exo => {
                "an exactly-once pipeline processed a record twice, or a record that is not in the log"
            }
            Self::Ato => "a transaction is partly visible, or a committed transaction is missing",
            Self::Abr => "records of an aborted or open transaction are visible",
            Self::Meta => "confirmed metadata is lost or inconsistent",
            Self::Auth => "authentication or authorization gave the wrong result",
            Self::Div => "two replicas differ below the high watermark",
            Self::Ldr => "an epoch has two leaders, or a leader was not eligible",
            Self::Fen => "a request with a stale epoch had an effect, or an epoch was not bumped",
            Self::Live => "the cluster makes no progress although all faults are healed",
            Self::Crash => "a node panicked or refused to start",
            Self::Reply => "a response is unsolicited, duplicated or out of order",
            Self::Script => "a step of the scenario did not happen as written",
            Self::Fig => "metrics disagree with the state of the cluster",
            Self::Own => "a custom check failed",
        }
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code())
    }
}

/// A broken promise.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Violation {
    /// Which invariant.
    pub check: Check,
    /// What it was broken on: a partition and offset, a producer, a group, a node.
    pub object: String,
    /// In words.
    pub sentence: String,
    /// When it was noticed.
    pub time: Time,
}

impl Violation {
    /// A broken promise, noticed now.
    pub fn new(check: Check, time: Time, object: impl Into<String>, sentence: impl Into<String>) -> Self {
        Self { check, object: object.into(), sentence: sentence.into(), time }
    }

    /// A workload's check is [`Check::Own`], with its code in brackets before the object.
    fn of_workload(&self) -> Option<(&str, &str)> {
        self.object.strip_prefix('[').filter(|_| self.check == Check::Own)?.split_once("] ")
    }

    /// Whether a check of a [workload](crate::workload) has failed.
    pub fn is_of_workload(&self) -> bool {
        self.of_workload().is_some()
    }

    /// The code of the check, also if it belongs to a workload.
    pub fn code(&self) -> &str {
        self.of_workload().map_or(self.check.code(), |(code, _)| code)
    }

    /// The object, without the code of a workload's check.
    pub fn subject(&self) -> &str {
        self.of_workload().map_or(&self.object, |(_, subject)| subject)
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}: {}: {}", self.code(), self.time, self.subject(), self.sentence)
    }
}

/// The record of that producer and number.
pub(crate) fn record_id(producer: usize, number: usize) -> crate::clients::record::RecordId {
    crate::clients::record::RecordId {
        producer: u32::try_from(producer).expect("few producers"),
        number: u32::try_from(number).expect("few records"),
    }
}

/// Runs every check that compares the ledger with what the last reader found.
pub fn check_all(ledger: &crate::ledger::Ledger, audit: &crate::clients::auditor::Audit) -> Vec<Violation> {
    let mut found = Vec::new();
    acknowledged::check(ledger, audit, &mut found);
    duplicates::check(ledger, audit, &mut found);
    order::check(ledger, audit, &mut found);
    reads::check(ledger, audit, &mut found);
    retention::check(ledger, audit, &mut found);
    metadata::check(ledger, audit, &mut found);
    found
}
