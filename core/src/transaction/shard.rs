//! One shard of the transaction coordinator: the transactional ids that hash to one partition of
//! `__transaction_state`.

use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use klamm_wire::{ErrorCode, Str};

use crate::connection::Ticket;
use crate::coordinator::{Decision, ReplicatedState};
use crate::cx::Cx;
use crate::image::TRANSACTION_VERSION;
use crate::sorted::SortedMap;
use crate::timer::Timer;
use crate::transaction::add::Add;
use crate::transaction::admin::List;
use crate::transaction::end::End;
use crate::transaction::init::Init;
use crate::transaction::markers::Ending;
use crate::transaction::records::Record;
use crate::transaction::state::{EPOCH_MAX, Transaction};
use crate::transaction::{State, TransactionAnswer};
use crate::types::{LeaderEpoch, Offset};

/// What is asked of a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Init(Init),
    Add(Add),
    End(End),
    /// Every partition of the transaction of this id and epoch has its marker.
    Complete(Str, i16),
    Describe(Str),
    List(List),
    /// Time to look for transactions that take longer than their producers allow.
    AbortTimedOut,
    /// Time to look for ids that nobody has used for long.
    ForgetIds,
}

/// The replicated state: what the records of the partition add up to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct TransactionShard {
    /// Index of the partition.
    pub(crate) shard: i32,
    pub(crate) transactions: SortedMap<Str, Transaction>,
}

/// What the leader of a shard knows besides the records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Soft {
    /// The leader epoch of the partition: it fences the markers of earlier coordinators.
    pub(crate) coordinator_epoch: LeaderEpoch,
    /// The epoch before the current one, where the producer that has it may ask for the current one again.
    pub(super) last_epochs: SortedMap<Str, i16>,
    /// Transactions whose outcome is decided and committed, and not in all their partitions yet.
    pub(crate) endings: SortedMap<Str, Ending>,
}

impl Soft {
    /// A transaction was aborted in an epoch that nobody has: its producer, of the epoch before, may ask for that one.
    pub(super) fn keep_last_epoch(&mut self, id: &Str, last_epoch: i16, epoch: i16) {
        if last_epoch < epoch && epoch <= EPOCH_MAX {
            self.last_epochs.insert(id.clone(), last_epoch);
        } else {
            self.last_epochs.remove(id);
        }
    }
}

pub(super) type Decided = Decision<Record, TransactionAnswer>;

impl TransactionShard {
    pub(crate) fn new(shard: i32) -> Self {
        Self { shard, transactions: SortedMap::new() }
    }

    /// The transaction that a producer speaks of.
    ///
    /// # Errors
    /// `INVALID_PRODUCER_ID_MAPPING`: the id is not known, or belongs to another producer.
    pub(super) fn transaction_of(&self, id: &Str, producer_id: i64) -> Result<&Transaction, ErrorCode> {
        let found = self.transactions.get(id).filter(|found| found.producer_id == producer_id);
        found.ok_or(ErrorCode::INVALID_PRODUCER_ID_MAPPING)
    }

    /// The record that makes a transactional id what `value` says.
    pub(super) fn record(cx: &Cx<'_>, id: &Str, value: Option<Transaction>) -> Record {
        let is_flexible = cx.image.feature(TRANSACTION_VERSION) >= 1;
        Record { transactional_id: id.clone(), value, is_flexible }
    }

    /// Begins to lead: transactions whose outcome is decided are ended, whoever has decided it.
    ///
    /// Kafka: `TransactionCoordinator.onElection`, `TransactionStateManager.loadTransactionsForTxnTopicPartition`.
    pub(crate) fn on_loaded(&self, soft: &mut Soft, cx: &mut Cx<'_>, coordinator_epoch: LeaderEpoch) {
        soft.coordinator_epoch = coordinator_epoch;
        for (id, transaction) in &self.transactions {
            if transaction.state.is_prepared() {
                soft.endings.insert(id.clone(), Ending::of(transaction));
            }
        }
        self.arm_timeouts(cx);
        self.arm_forgetting(cx);
    }

    /// Stops leading: no timer of this shard stays.
    pub(crate) fn on_unloaded(&self, cx: &mut Cx<'_>) {
        cx.timers.cancel(&Timer::TransactionTimeouts(self.shard));
        cx.timers.cancel(&Timer::TransactionalIds(self.shard));
    }

    /// Forgets what was begun, as if it had never been in the log.
    pub(crate) fn forget_ongoing(&mut self) {
        for transaction in self.transactions.values_mut() {
            if transaction.state == State::Ongoing {
                transaction.state = State::Empty;
                transaction.partitions.clear();
            }
        }
    }

    /// Asserts that a record of this coordinator continues the transaction's state. Loaded records are not checked: compaction
    /// removes the states between them.
    fn check_decided(&self, record: &Record) {
        let known = self.transactions.get(&record.transactional_id);
        let (Some(before), Some(after)) = (known, &record.value) else { return };
        if after.producer_id == before.producer_id {
            assert!(after.producer_epoch >= before.producer_epoch, "the producer epoch must not decrease");
            assert!(
                after.producer_epoch <= before.producer_epoch.saturating_add(1),
                "the producer epoch grows by one at most"
            );
        } else {
            assert!(after.state.is_idle(), "the producer id must not change within a transaction");
        }
        if before.state == State::Ongoing {
            assert!(
                after.holds(&before.partitions),
                "a transaction must keep its partitions until it is complete"
            );
            assert_eq!(after.start_ms, before.start_ms, "a transaction must keep its start time");
        }
    }

    pub(super) fn arm_timeouts(&self, cx: &mut Cx<'_>) {
        let at = cx.now.monotonic.after_ms(cx.config.transaction_timeout_check_interval_ms.max(1));
        cx.timers.arm(Timer::TransactionTimeouts(self.shard), at);
    }

    pub(super) fn arm_forgetting(&self, cx: &mut Cx<'_>) {
        let at = cx.now.monotonic.after_ms(cx.config.transactional_id_check_interval_ms.max(1));
        cx.timers.arm(Timer::TransactionalIds(self.shard), at);
    }
}

/// An answer, and nothing to be written.
pub(super) fn answer_only(ticket: Ticket, answer: impl Into<TransactionAnswer>) -> Decided {
    Decision { records: Vec::new(), answers: vec![(ticket, answer.into())] }
}

/// A record, and an answer that leaves when it is committed.
pub(super) fn write(ticket: Ticket, record: Record, answer: impl Into<TransactionAnswer>) -> Decided {
    Decision { records: vec![record], answers: vec![(ticket, answer.into())] }
}

impl ReplicatedState for TransactionShard {
    type Soft = Soft;
    type Command = Command;
    type Record = Record;
    type Answer = TransactionAnswer;

    fn decide(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Option<Ticket>,
        command: Command,
    ) -> Result<Decided, ErrorCode> {
        let asked = || ticket.expect("a command that is answered comes with a ticket");
        let decided = match command {
            Command::Init(init) => self.init(soft, cx, asked(), &init),
            Command::Add(add) => self.add(cx, asked(), &add),
            Command::End(end) => self.end(soft, cx, asked(), &end),
            Command::Complete(id, epoch) => self.complete(cx, &id, epoch),
            Command::Describe(id) => answer_only(asked(), TransactionAnswer::Described(self.describe(&id))),
            Command::List(list) => answer_only(asked(), TransactionAnswer::Listed(self.list(cx, &list))),
            Command::AbortTimedOut => self.abort_timed_out(soft, cx),
            Command::ForgetIds => self.forget_ids(soft, cx),
        };
        decided.records.iter().for_each(|record| self.check_decided(record));
        Ok(decided)
    }

    fn apply(&mut self, _: Offset, record: &Record) {
        match &record.value {
            Some(value) => drop(self.transactions.insert(record.transactional_id.clone(), value.clone())),
            None => drop(self.transactions.remove(&record.transactional_id)),
        }
    }

    fn encode(record: &Record) -> (Option<Bytes>, Option<Bytes>) {
        let (key, value) = record.encode();
        (Some(key), value)
    }

    fn decode(key: Option<&Bytes>, value: Option<&Bytes>) -> Option<Record> {
        Record::decode(key, value)
    }
}
