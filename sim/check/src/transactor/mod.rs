//! A transactional producer: it writes one record to each of two partitions, ends the transaction, and begins the next.
//! One that processes input writes one record, and commits how far it is for its group.
//!
//! It does one thing after the other, each over a connection of its own, and repeats what was not answered. It may give a
//! transaction up at any time: what it has sent is then still on its way, perhaps.

use klamm_core::edge::PeerRequest;
use klamm_sim::checkers::transactions::Outcome;
use klamm_wire::ErrorCode;
use klamm_wire::messages::{EndTxnRequest, Response};

use crate::scenario::What;
use crate::step::Step;
use crate::writer::{TOPIC, ask};

mod judge;
mod requests;

pub(crate) use requests::{begin, find_coordinator};

/// The transactional id.
pub(crate) const ID: &str = "x";
/// Of the topic; each transaction writes one record to each.
pub(crate) const PARTITIONS: usize = 2;
/// After so long a transaction is aborted.
pub(crate) const TIMEOUT_MS: i32 = 1000;
/// The place of the offset, for one that processes input.
const OFFSET: usize = 1;
/// The group whose offsets it commits.
pub(crate) const GROUP: &str = "g";

/// How transactions go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Protocol {
    /// The producer says what is part of its transaction, and keeps its epoch.
    Old,
    /// Leaders say it, and each transaction has an epoch of its own (KIP-890).
    New,
}

/// What it has asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum InFlight {
    /// The partitions of the transaction.
    Add,
    /// The record for this partition, or what stands for it.
    Write(usize),
    /// To commit, or to abort.
    End(bool),
}

/// What it can do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Mood {
    Works,
    /// Its transaction cannot be committed any more.
    HasToAbort,
    /// Another one has its id, as far as it knows, or it has no say any more.
    GivesUp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Transaction {
    outcome: Outcome,
    /// Those that were sent at least once.
    sent: [bool; PARTITIONS],
    acknowledged: [bool; PARTITIONS],
    /// Those that a consumer was shown.
    shown: [bool; PARTITIONS],
}

const BEGUN: Transaction = Transaction {
    outcome: Outcome::Open,
    sent: [false; PARTITIONS],
    acknowledged: [false; PARTITIONS],
    shown: [false; PARTITIONS],
};

/// The client, with what it knows of its transactions.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Transactor {
    protocol: Protocol,
    /// What stands in the second place of each transaction is an offset of its group.
    processes: bool,
    producer: (i64, i16),
    /// In each partition, of its next record in this epoch.
    sequences: [i32; PARTITIONS],
    /// The last one may be open.
    transactions: Vec<Transaction>,
    /// How many it may begin.
    transactions_max: usize,
    /// Whether the coordinator knows the partitions, in the old protocol.
    has_added: bool,
    /// What it waits for.
    waits_for: Option<InFlight>,
    /// What was not answered, or has to be asked again.
    again: Option<InFlight>,
    mood: Mood,
    /// Whether a process has left a transaction behind whose end was decided and not everywhere.
    pub(crate) has_resumed: bool,
}

impl Transactor {
    pub(crate) fn new(protocol: Protocol, transactions_max: usize) -> Self {
        Self {
            protocol,
            processes: false,
            producer: (-1, -1),
            sequences: [0; PARTITIONS],
            transactions: Vec::new(),
            transactions_max,
            has_added: protocol == Protocol::New,
            waits_for: None,
            again: None,
            mood: Mood::Works,
            has_resumed: false,
        }
    }

    /// One that processes input, in the new protocol.
    pub(crate) fn processing(transactions_max: usize) -> Self {
        Self { processes: true, ..Self::new(Protocol::New, transactions_max) }
    }

    pub(crate) fn processes(&self) -> bool {
        self.processes
    }

    /// Whether it has a transaction that is not decided, as far as it knows.
    pub(crate) fn has_open(&self) -> bool {
        self.open().is_some()
    }

    /// Whether a transaction has come to this, and consumers see all of it or nothing.
    pub(crate) fn has_seen(&self, outcome: Outcome) -> bool {
        let shows = outcome == Outcome::Committed;
        self.transactions.iter().any(|one| one.outcome == outcome && one.shown == [shows; PARTITIONS])
    }

    fn open(&self) -> Option<&Transaction> {
        self.transactions.last().filter(|last| matches!(last.outcome, Outcome::Open | Outcome::Unknown))
    }

    /// What it may do now.
    pub(crate) fn steps(&self, steps: &mut Vec<Step>) {
        if self.waits_for.is_some() || self.mood == Mood::GivesUp || self.producer.0 < 0 {
            return;
        }
        let Some(open) = self.open() else {
            if self.transactions.len() < self.transactions_max {
                steps.push(Step::Send);
            }
            return;
        };
        let may_go_on = self.mood == Mood::Works || matches!(self.again, Some(InFlight::End(_)));
        if may_go_on && self.next().is_some() {
            steps.push(Step::Send);
        }
        if matches!(self.again, Some(InFlight::End(_))) {
            return;
        }
        if self.mood == Mood::Works && open.acknowledged == [true; PARTITIONS] {
            steps.push(Step::End(true));
        }
        if self.has_added {
            steps.push(Step::End(false));
        }
    }

    /// What it asks for when it goes on.
    fn next(&self) -> Option<InFlight> {
        if self.again.is_some() {
            return self.again;
        }
        if !self.has_added {
            return Some(InFlight::Add);
        }
        let acknowledged = self.open().map_or([false; PARTITIONS], |open| open.acknowledged);
        acknowledged.iter().position(|acknowledged| !acknowledged).map(InFlight::Write)
    }

    /// What it does when it goes on, for a scenario.
    pub(crate) fn next_act(&self) -> What {
        match self.next().expect("there is something to do") {
            InFlight::Add => What::Add,
            InFlight::End(commit) => What::End(commit),
            InFlight::Write(OFFSET) if self.processes => What::Offset(self.transactions.len()),
            InFlight::Write(partition) => {
                let sent = self.open().map_or([false; PARTITIONS], |open| open.sent);
                let number = self.transactions.len() - usize::from(self.has_open());
                What::Write {
                    label: label(number, partition),
                    partition,
                    begins: sent == [false; PARTITIONS],
                    again: sent[partition],
                }
            }
        }
    }

    /// Whether the last answer was what it has hoped for.
    pub(crate) fn is_content(&self) -> bool {
        self.mood == Mood::Works && self.again.is_none()
    }

    /// Whether it has asked to commit what is open.
    pub(crate) fn may_be_committed(&self) -> bool {
        self.open().is_some_and(|open| open.outcome == Outcome::Unknown)
    }

    /// As `transaction.version` counts, for a scenario: there the coordinator has to be told of a group.
    pub(crate) fn version(&self) -> i8 {
        if self.protocol == Protocol::New && !self.processes { 2 } else { 1 }
    }

    /// In words, what it does when it goes on.
    pub(crate) fn next_in_words(&self) -> String {
        let again = if self.again.is_some() { " again" } else { "" };
        match self.next() {
            Some(InFlight::Add) => format!("sends AddPartitionsToTxn{again}"),
            Some(InFlight::Write(OFFSET)) if self.processes => {
                format!("commits an offset in its transaction{again}")
            }
            Some(InFlight::Write(partition)) => {
                let number = self.transactions.len() - usize::from(self.has_open());
                format!("sends {} to {TOPIC}-{partition}{again}", label(number, partition))
            }
            Some(InFlight::End(true)) => format!("commits{again}"),
            Some(InFlight::End(false)) => format!("aborts{again}"),
            None => "is idle".to_owned(),
        }
    }

    /// Goes on with its transaction, or begins one.
    pub(crate) fn send(&mut self) -> PeerRequest {
        if self.open().is_none() {
            self.transactions.push(BEGUN);
        }
        let next = self.next().expect("there is something to do");
        self.ask(next)
    }

    /// Ends its transaction, and does not wait for anything else of it.
    pub(crate) fn end(&mut self, commit: bool) -> PeerRequest {
        self.ask(InFlight::End(commit))
    }

    fn ask(&mut self, what: InFlight) -> PeerRequest {
        (self.waits_for, self.again) = (Some(what), None);
        match what {
            InFlight::Add => ask(0, 3, self.add()),
            InFlight::Write(OFFSET) if self.processes => ask(0, 5, self.commit_offset()),
            InFlight::Write(partition) => {
                let request = self.write(partition);
                ask(0, if self.protocol == Protocol::New { 12 } else { 11 }, request)
            }
            InFlight::End(committed) => {
                if committed {
                    // From now on it may be committed, whoever hears of it.
                    self.current().outcome = Outcome::Unknown;
                }
                let (producer_id, producer_epoch) = self.producer;
                let request =
                    EndTxnRequest { transactional_id: ID.into(), producer_id, producer_epoch, committed };
                ask(0, if self.protocol == Protocol::New { 5 } else { 4 }, request.into())
            }
        }
    }

    fn current(&mut self) -> &mut Transaction {
        self.transactions.last_mut().expect("it has begun one")
    }

    /// `None` if the answer is lost: it asks again.
    pub(crate) fn on_answer(&mut self, response: Option<&Response>) {
        let asked = self.waits_for.take();
        match (asked, response) {
            (_, Some(Response::InitProducerId(begun))) => {
                assert!(begun.error_code.is_none(), "{:?}", begun.error_code);
                self.producer = (begun.producer_id, begun.producer_epoch);
            }
            (asked, None) => self.again = asked,
            (Some(InFlight::Add), Some(Response::AddPartitionsToTxn(added))) => {
                let topics = added.results_by_topic_v3_and_below.iter();
                let codes = topics.flat_map(|topic| &topic.results_by_partition);
                let code = codes.map(|partition| partition.partition_error_code).find(|code| code.is_error());
                self.has_added = self.takes(InFlight::Add, code.unwrap_or(ErrorCode::NONE));
            }
            (Some(InFlight::Write(partition)), Some(Response::Produce(written))) => {
                self.on_written(partition, written.responses[0].partition_responses[0].error_code);
            }
            (Some(InFlight::Write(partition)), Some(Response::TxnOffsetCommit(written))) => {
                self.on_written(partition, written.topics[0].partitions[0].error_code);
            }
            (Some(InFlight::End(commit)), Some(Response::EndTxn(ended))) => {
                if ended.error_code == ErrorCode::CONCURRENT_TRANSACTIONS || ended.error_code.is_retriable() {
                    self.again = Some(InFlight::End(commit));
                } else if ended.error_code.is_error() {
                    self.mood = Mood::GivesUp;
                } else {
                    self.current().outcome = if commit { Outcome::Committed } else { Outcome::Aborted };
                    self.mood = Mood::Works;
                    self.begin_epoch((ended.producer_id, ended.producer_epoch));
                }
            }
            _ => {}
        }
    }

    fn on_written(&mut self, partition: usize, code: ErrorCode) {
        let code = if code == ErrorCode::DUPLICATE_SEQUENCE_NUMBER { ErrorCode::NONE } else { code };
        if self.takes(InFlight::Write(partition), code) {
            self.current().acknowledged[partition] = true;
        }
    }

    fn begin_epoch(&mut self, producer: (i64, i16)) {
        if self.protocol == Protocol::New && producer != self.producer {
            self.producer = producer;
            self.sequences = [0; PARTITIONS];
        }
        self.has_added = self.protocol == Protocol::New;
    }

    /// Whether it is done; if not, it knows how to go on.
    fn takes(&mut self, asked: InFlight, code: ErrorCode) -> bool {
        match code {
            ErrorCode::NONE => return true,
            ErrorCode::INVALID_PRODUCER_EPOCH
            | ErrorCode::PRODUCER_FENCED
            | ErrorCode::INVALID_PRODUCER_ID_MAPPING => self.mood = Mood::GivesUp,
            code if code == ErrorCode::CONCURRENT_TRANSACTIONS || code.is_retriable() => {
                self.again = Some(asked);
            }
            _ => self.mood = Mood::HasToAbort,
        }
        false
    }
}

/// What the record of a transaction in a partition is called.
pub(crate) fn label(transaction: usize, partition: usize) -> String {
    let number = u8::try_from(transaction * PARTITIONS + partition).expect("few records");
    char::from(b'a' + number).to_string()
}
