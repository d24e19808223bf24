//! Transactions of a producer: what has to be asked of coordinators, when, and what an error means.
//!
//! One request at a time goes to a coordinator. What comes next is a function of the state and of what the
//! transaction holds (see `Transaction::next_step` and [`Producer::next_step`]), so a lost answer needs no memory.
//!
//! Under `transaction.version` 1 the transactions of a producer share its epoch, and so do requests that come late: one
//! that was given up may be executed when the next transaction is open. Whoever has doubts takes a new epoch before that,
//! which fences them (KIP-360). Kafka's producer does so after errors; this one also after an answer was lost. From
//! version 2 on every transaction has an epoch of its own (KIP-890).
//!
//! Source: Kafka's `TransactionManager`.

mod answers;
mod requests;

use alloc::collections::{BTreeMap, VecDeque};

use klamm_wire::{ErrorCode, Str};

use super::{Effects, Producer, ProducerConfig, ProducerOutcome, SendError};
use crate::emit;
use klamm_common::sorted::SortedSet;
use klamm_common::time::{Now, Timestamp};
use klamm_common::types::{LeaderEpoch, Offset, TopicPartition};

/// How far a group is once a transaction is committed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupOffsets {
    /// `group.id`.
    pub group_id: Str,
    /// Who commits; empty for somebody who is no member.
    pub member_id: Str,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<Str>,
    /// The generation, or member epoch, in which the partitions are the member's; -1 for nobody in particular. An older
    /// one is refused, which fails the transaction (KIP-447).
    pub generation: i32,
    /// The next offsets to be read, with the leader epoch of the record before, or -1.
    pub offsets: BTreeMap<TopicPartition, (Offset, LeaderEpoch)>,
}

/// | from | to | when |
/// |---|---|---|
/// | new | asking | the owner asks for the transactional id |
/// | asking | ready | the coordinator has fenced whoever had it, and given an epoch |
/// | ready | open | the owner begins, or had begun while the id was asked for |
/// | open | ending | the owner commits or aborts |
/// | open, ending | failed | a record or an offset could not be written: all that is left is to abort |
/// | failed | ending | the owner aborts |
/// | ending | ready, asking | the coordinator has decided; with doubts a new epoch is asked for |
/// | any | dead | another producer has the id, or nobody knows any more what holds |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    New,
    /// For a producer id and an epoch; at the end of a transaction, it says which way that ended.
    Asking(Option<bool>),
    Ready,
    Open,
    Failed,
    Ending {
        commits: bool,
    },
    Dead,
}

/// The metadata to store with committed offsets.
pub(super) type OffsetMetadata = BTreeMap<TopicPartition, Str>;

/// One request to a coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Init,
    /// These partitions become part of the transaction (version 1).
    AddPartitions(SortedSet<TopicPartition>),
    /// The offsets of this group become part of the transaction (version 1).
    AddOffsets(Str),
    /// To the coordinator of the group.
    CommitOffsets(GroupOffsets, OffsetMetadata),
    End {
        commits: bool,
    },
}

/// The transactions of a producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Transaction {
    id: Str,
    state: State,
    /// Which protocol this transaction is spoken in: 1 or 2.
    version: i16,
    /// Partitions that the coordinator has taken in (version 1).
    partitions: SortedSet<TopicPartition>,
    /// Groups whose offsets the coordinator has taken in (version 1).
    groups: SortedSet<Str>,
    /// Not yet written, in order.
    offsets: VecDeque<(GroupOffsets, OffsetMetadata)>,
    /// Some broker may know of the transaction, so it has to be ended.
    is_known: bool,
    /// The next transaction needs a new epoch.
    has_doubts: bool,
    /// The coordinator does not know the producer id: there is nothing to end.
    is_forgotten: bool,
    /// A commit was asked for, and not refused.
    maybe_committed: bool,
    /// A request is on its way.
    is_busy: bool,
    /// The owner has begun before the id was its own: the transaction opens as soon as it is.
    is_begun: bool,
    /// The owner has ended it, too, and whether it commits.
    is_ended: Option<bool>,
    failures: u32,
    retry_at: Timestamp,
    /// When the owner is told that what it has asked for cannot be done.
    deadline: Option<Timestamp>,
}

impl Transaction {
    pub(super) fn new(config: &ProducerConfig) -> Option<Self> {
        Some(Self {
            id: config.transactional_id.clone()?,
            state: State::New,
            version: 1,
            partitions: SortedSet::new(),
            groups: SortedSet::new(),
            offsets: VecDeque::new(),
            is_known: false,
            has_doubts: false,
            is_forgotten: false,
            maybe_committed: false,
            is_busy: false,
            is_begun: false,
            is_ended: None,
            failures: 0,
            retry_at: Timestamp::default(),
            deadline: None,
        })
    }

    pub(super) fn id(&self) -> &Str {
        &self.id
    }

    /// Whether every batch adds its partition by itself, and every transaction has an epoch of its own.
    pub(super) fn is_implicit(&self) -> bool {
        self.version >= 2
    }

    /// Whether records can be taken now; what is wrong if not.
    pub(super) fn refusal(&self) -> Option<SendError> {
        match self.state {
            State::Open => None,
            State::Asking(None) if self.waits_to_open() => None,
            State::Failed | State::Dead => Some(SendError::TransactionFailed),
            State::New | State::Asking(_) | State::Ready | State::Ending { .. } => {
                Some(SendError::NoTransaction)
            }
        }
    }

    /// Whether what is sent belongs to a transaction that opens when the id is the owner's.
    fn waits_to_open(&self) -> bool {
        self.state == State::Asking(None) && self.is_begun && self.is_ended.is_none()
    }

    /// Whether batches of a partition may be sent now.
    pub(super) fn lets_through(&self, partition: &TopicPartition) -> bool {
        self.gate().is_some() && (self.is_implicit() || self.partitions.contains(partition))
    }

    /// A value that changes whenever [`Transaction::lets_through`] changes for any partition. `None` if no batch may be sent.
    pub(super) fn gate(&self) -> Option<usize> {
        let is_writing = matches!(self.state, State::Open | State::Ending { commits: true });
        is_writing.then(|| if self.is_implicit() { usize::MAX } else { self.partitions.len() })
    }

    /// A batch is on its way.
    pub(super) fn on_batch_sent(&mut self) {
        self.is_known = true;
    }

    /// Whether nothing lingers: the end is waited for.
    pub(super) fn is_ending(&self) -> bool {
        matches!(self.state, State::Ending { .. })
    }

    /// Whether what is not yet sent will never be.
    fn is_given_up(&self) -> bool {
        matches!(self.state, State::Failed | State::Ending { commits: false } | State::Dead)
    }

    /// Whether the producer can go without leaving anything open behind it.
    pub(super) fn is_over(&self) -> bool {
        matches!(self.state, State::New | State::Ready | State::Dead)
    }

    /// The next transaction begins with nothing.
    fn clear(&mut self) {
        self.partitions.clear();
        self.groups.clear();
        self.offsets.clear();
        (self.is_known, self.is_forgotten, self.maybe_committed) = (false, false, false);
    }
}

impl Producer {
    fn transaction(&mut self) -> &mut Transaction {
        self.transaction.as_mut().expect("transactions need a transactional.id")
    }

    /// The owner wants the transactional id for itself.
    pub(super) fn init_transactions(&mut self, now: Now) {
        let deadline = now.monotonic.after_ms(i64::from(self.config.max_block_ms));
        let transaction = self.transaction();
        assert!(matches!(transaction.state, State::New | State::Dead), "the id is asked for once");
        if transaction.state == State::New {
            transaction.state = State::Asking(None);
            transaction.deadline = Some(deadline);
        }
    }

    /// The owner begins a transaction. One that has not asked for the id is told that this is wrong.
    pub(super) fn begin_transaction(&mut self, fx: &mut Effects) {
        let transaction = self.transaction();
        match transaction.state {
            State::Ready => transaction.state = State::Open,
            State::Asking(None) if !transaction.is_begun => transaction.is_begun = true,
            State::Dead => {}
            State::New => fx.push(emit(ProducerOutcome::TransactionFailed {
                error: ErrorCode::INVALID_TXN_STATE,
                is_fatal: false,
                maybe_committed: false,
            })),
            state => panic!("one transaction at a time: {state:?}"),
        }
    }

    /// The owner wants these offsets to be committed with the transaction.
    pub(super) fn add_offsets(&mut self, offsets: GroupOffsets, metadata: OffsetMetadata) {
        let transaction = self.transaction();
        let is_open = transaction.state == State::Open || transaction.waits_to_open();
        if is_open && !offsets.offsets.is_empty() {
            transaction.offsets.push_back((offsets, metadata));
        }
    }

    /// The owner ends the transaction. A commit of one that has failed meanwhile has no answer of its own.
    pub(super) fn end_transaction(&mut self, now: Now, commits: bool) {
        let deadline = now.monotonic.after_ms(i64::from(self.config.max_block_ms));
        let transaction = self.transaction();
        match transaction.state {
            State::Open => {}
            State::Failed if !commits => {}
            State::Failed | State::Dead | State::New => return,
            State::Asking(None) if transaction.waits_to_open() => {
                transaction.is_ended = Some(commits);
                return;
            }
            state => panic!("no transaction is open: {state:?}"),
        }
        transaction.state = State::Ending { commits };
        transaction.deadline = Some(deadline);
    }

    /// Who closes leaves nothing open.
    pub(super) fn close_transaction(&mut self, now: Now) {
        let state = self.transaction.as_ref().map(|transaction| transaction.state);
        match state {
            Some(State::Open | State::Failed) => self.end_transaction(now, false),
            // It is aborted as soon as it is open.
            Some(State::Asking(None)) if self.transaction().is_begun => {
                self.transaction().is_ended.get_or_insert(false);
            }
            Some(State::Asking(None)) => self.transaction().state = State::New,
            _ => {}
        }
    }

    /// A record could not be written, which fails its transaction.
    ///
    /// Kafka: `TransactionManager.maybeTransitionToErrorState`.
    pub(super) fn fail_with_records(&mut self, fx: &mut Effects) {
        if self.transaction.as_ref().is_some_and(|it| it.state == State::Asking(None) && it.is_begun) {
            return; // Told when it is open.
        }
        let Some(reason) = self.lost.take() else { return };
        let code = match reason {
            SendError::Refused(code) | SendError::TimedOut(code) | SendError::NoMetadata(code) => code,
            SendError::RecordTooLarge => ErrorCode::MESSAGE_TOO_LARGE,
            SendError::NoSuchPartition => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
            SendError::Unsupported(_) => ErrorCode::UNSUPPORTED_VERSION,
            SendError::BufferFull => ErrorCode::REQUEST_TIMED_OUT,
            SendError::Closed | SendError::NoTransaction | SendError::TransactionFailed => return,
        };
        let code = if code == ErrorCode::NONE { ErrorCode::REQUEST_TIMED_OUT } else { code };
        match code {
            ErrorCode::PRODUCER_FENCED
            | ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            | ErrorCode::CLUSTER_AUTHORIZATION_FAILED
            | ErrorCode::UNSUPPORTED_VERSION => self.give_up_id(code, fx),
            code => self.fail_transaction(code, fx),
        }
    }

    /// All that is left of the transaction is to abort it.
    fn fail_transaction(&mut self, error: ErrorCode, fx: &mut Effects) {
        let Some(transaction) = &mut self.transaction else { return };
        transaction.has_doubts = true;
        transaction.is_forgotten |= error == ErrorCode::INVALID_PRODUCER_ID_MAPPING;
        if matches!(transaction.state, State::Open | State::Ending { commits: true }) {
            transaction.state = State::Failed;
            transaction.deadline = None;
            transaction.offsets.clear();
            let maybe_committed = core::mem::take(&mut transaction.maybe_committed);
            fx.push(emit(ProducerOutcome::TransactionFailed { error, is_fatal: false, maybe_committed }));
        }
    }

    /// The transactional id is somebody else's, or it is not known any more what holds: this producer ends. Its successor
    /// finds everything decided.
    fn give_up_id(&mut self, error: ErrorCode, fx: &mut Effects) {
        let transaction = self.transaction();
        if transaction.state == State::Dead {
            return;
        }
        let maybe_committed = transaction.maybe_committed || transaction.state == State::Asking(Some(true));
        transaction.state = State::Dead;
        transaction.deadline = None;
        transaction.offsets.clear();
        self.fail_all(SendError::TransactionFailed, fx);
        fx.push(emit(ProducerOutcome::TransactionFailed { error, is_fatal: true, maybe_committed }));
    }

    /// Drops what will never be sent, and gives up what takes too long.
    pub(super) fn settle_transaction(&mut self, now: Now, fx: &mut Effects) {
        if self.transaction.as_ref().is_some_and(|transaction| transaction.state == State::Open)
            && let Some(commits) = self.transaction().is_ended.take()
        {
            self.end_transaction(now, commits);
        }
        self.fail_with_records(fx);
        let Some(transaction) = &self.transaction else { return };
        if transaction.deadline.is_some_and(|deadline| deadline <= now.monotonic) {
            return self.give_up_id(ErrorCode::REQUEST_TIMED_OUT, fx);
        }
        if transaction.is_given_up() {
            let has_sequence = self.drop_unsent(fx);
            self.transaction().has_doubts |= has_sequence;
        }
    }

    /// The transaction is decided, one way or the other.
    fn finish_transaction(&mut self, commits: bool, fx: &mut Effects) {
        let version = self.spoken_version();
        let transaction = self.transaction();
        // What was sent under the old protocol may come late, also once the new one is spoken.
        let changes = version != transaction.version || transaction.is_forgotten;
        transaction.clear();
        if (transaction.has_doubts && !transaction.is_implicit()) || changes {
            transaction.state = State::Asking(Some(commits));
            return;
        }
        self.become_ready(Some(commits), fx);
    }

    fn become_ready(&mut self, ended: Option<bool>, fx: &mut Effects) {
        let version = self.spoken_version();
        let transaction = self.transaction();
        transaction.version = version;
        transaction.state = State::Ready;
        transaction.has_doubts = false;
        transaction.deadline = None;
        let outcome = match ended {
            None => ProducerOutcome::Initialized,
            Some(committed) => ProducerOutcome::TransactionEnded { committed },
        };
        fx.push(emit(outcome));
        if core::mem::take(&mut self.transaction().is_begun) {
            self.transaction().state = State::Open;
        }
    }

    /// What brokers and this producer both speak.
    fn spoken_version(&self) -> i16 {
        self.cluster.transaction_version().min(self.config.transaction_version_max).clamp(1, 2)
    }
}
