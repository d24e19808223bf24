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
pub mod duplicates;
pub(crate) mod figures;
pub mod groups;
pub mod marks;
pub mod metadata;
pub mod order;
pub(crate) mod pipelines;
pub mod reads;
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
}

impl Check {
    /// All of them.
    pub const ALL: [Self; 22] = [
        Self::Ack,
        Self::Off,
        Self::Dup,
        Self::Ord,
        Self::Vis,
        Self::Mon,
        Self::Ret,
        Self::Grp,
        Self::Shr,
        Self::Exo,
        Self::Ato,
        Self::Abr,
        Self::Meta,
        Self::Auth,
        Self::Div,
        Self::Ldr,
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
            Self::Grp => "GRP",
            Self::Shr => "SHR",
            Self::Exo => "EXO",
            Self::Ato => "ATO",
            Self::Abr => "ABR",
            Self::Meta => "META",
            Self::Auth => "AUTH",
            Self::Div => "DIV",
            Self::Ldr => "LDR",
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
            Self::Ack => "an acknowledged record is lost",
            Self::Off => "an offset shows two records, or one that nobody sent",
            Self::Dup => "a record of an idempotent producer is there twice",
            Self::Ord => "records are out of order",
            Self::Vis => "what a consumer was given is different or gone",
            Self::Mon => "a mark went back",
            Self::Ret => "compaction has taken what it may not, or left what is deleted",
            Self::Grp => "a group's committed offset or assignment is wrong",
            Self::Shr => "a record of a share group has two holders, is given too often, or is passed over",
            Self::Exo => "a pipeline has processed a record twice, or another one than there was",
            Self::Ato => "a transaction is torn, or a committed one does not show",
            Self::Abr => "what was aborted, or is not decided yet, shows",
            Self::Meta => "metadata that was confirmed is gone or contradicts itself",
            Self::Auth => "somebody is let in or served who may not be, or refused what access rules allow",
            Self::Div => "two replicas differ where both believe that it is committed",
            Self::Ldr => "two leaders in one epoch, or a leader that may not be one",
            Self::Live => "nothing moves although nothing is broken any more",
            Self::Crash => "a node has panicked, or refuses to start",
            Self::Reply => "a reply nobody asked for, twice, or out of turn",
            Self::Script => "a step of the scenario has not come true",
            Self::Fig => "what operators are shown is not what is there",
            Self::Own => "a check that was added from outside has found something",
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
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}: {}: {}", self.check, self.time, self.object, self.sentence)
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
