//! When and how a source task commits its offsets: periodically, or in the transactions of its records.

use klamm_client::producer::{ProducerCommand, ProducerRecord};
use klamm_connect_api::offset_file::Changes;
use klamm_connect_api::{Cx, Error, Input, SourceOffsets, SourceTask};
use klamm_service::{Event, Timestamp, earliest};
use klamm_wire::Str;

use super::output::Output;
use crate::flaw::Flaw;
use crate::job::{AT_ONCE, Guest, Launch, RECORDS_PER_TURN};
use crate::offsets::{Store, Stores, Writer};

/// A transaction of `transaction.boundary=interval` ends early with this many records, because each takes memory until then.
const INTERVAL_RECORDS_MAX: usize = 100_000;
/// A transaction that the connector defines cannot end early, so the task fails above this many records.
const TRANSACTION_RECORDS_MAX: usize = 5_000_000;

pub(super) type Task = Guest<Box<dyn SourceTask>>;

/// What starts a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Boundary {
    Poll,
    Interval(i64),
    Connector,
}

impl Boundary {
    pub(super) fn of(launch: &Launch) -> Self {
        let (values, flush_interval_ms) = (&launch.values, launch.settings.flush_interval_ms);
        if !launch.settings.is_exactly_once() {
            Self::Interval(flush_interval_ms)
        } else if values.is("transaction.boundary", "interval") {
            Self::Interval(values.integer("transaction.boundary.interval.ms").unwrap_or(flush_interval_ms))
        } else if values.is("transaction.boundary", "connector") {
            Self::Connector
        } else {
            Self::Poll
        }
    }
}

/// | from | to | when |
/// |---|---|---|
/// | clean | open | a transaction gets its first record; without transactions, a record is stored |
/// | open | flushing, or without transactions sending | the boundary is reached |
/// | flushing | sending | all records of the transaction are stored |
/// | sending | ending | the producer has taken the records of the commit; without transactions, they are stored |
/// | ending | releasing | the transaction is committed, or the offsets are written |
/// | ending | open | the offsets could not be written |
/// | releasing | clean | the task knows of all committed records |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Clean,
    Open(Timestamp),
    Flushing,
    Sending,
    Ending,
    Releasing,
}

#[derive(Clone, Debug)]
enum Primary {
    /// The offsets topic, written by the task's own producer.
    Transactions(Str),
    Writer(Writer),
}

#[derive(Clone, Debug)]
pub(super) struct Committer {
    connector: Str,
    state: State,
    boundary: Boundary,
    /// The connector has ended the transaction, or the task is stopping.
    is_requested: bool,
    primary: Primary,
    secondary: Option<Writer>,
    /// The offsets with which the task has started.
    known: SourceOffsets,
    /// Those of the commit in progress.
    offsets: Changes,
    flaw: Option<Flaw>,
}

impl Committer {
    pub(super) fn new(
        cx: &mut Cx<'_>,
        launch: &Launch,
        stores: &Stores,
        known: SourceOffsets,
    ) -> Result<Self, Error> {
        let name = launch.id.to_string();
        let primary = match &stores.primary {
            Store::Topic(store) if launch.settings.is_exactly_once() => {
                Primary::Transactions(store.topic.name.clone())
            }
            store => Primary::Writer(Writer::new(cx, store, &name, None)?),
        };
        Ok(Self {
            connector: launch.id.connector.clone(),
            state: State::Clean,
            boundary: Boundary::of(launch),
            is_requested: false,
            primary,
            secondary: stores
                .secondary
                .as_ref()
                .map(|store| Writer::new(cx, store, &name, None))
                .transpose()?,
            known,
            offsets: Changes::new(),
            flaw: launch.settings.flaw,
        })
    }

    pub(super) fn is_transactional(&self) -> bool {
        matches!(self.primary, Primary::Transactions(_))
    }

    /// Whether a transaction is open that only the connector can end.
    pub(super) fn awaits_connector(&self) -> bool {
        self.boundary == Boundary::Connector && matches!(self.state, State::Open(_)) && !self.is_requested
    }

    /// Whether no commit is requested or in progress.
    pub(super) fn is_settled(&self) -> bool {
        !self.is_requested && !self.is_committing()
    }

    pub(super) fn is_committing(&self) -> bool {
        !matches!(self.state, State::Clean | State::Open(_))
    }

    pub(super) fn is_copying(&self) -> bool {
        self.secondary.as_ref().is_some_and(Writer::is_busy)
    }

    /// Whether more records may be polled: none joins a transaction that has reached its boundary.
    pub(super) fn admits(&self, output: &Output) -> bool {
        !self.is_transactional() || !(self.is_committing() || self.due_at(output) == Some(AT_ONCE))
    }

    /// Commits as soon as possible.
    pub(super) fn request(&mut self) {
        self.is_requested = matches!(self.state, State::Open(_));
    }

    /// Opens a transaction for the records of a poll, and lets the connector end it.
    pub(super) fn on_polled(
        &mut self,
        cx: &mut Cx<'_>,
        output: &mut Output,
        task: &mut Task,
    ) -> Result<(), Error> {
        if self.is_transactional() && self.state == State::Clean && !output.is_drained() {
            output.command(cx, ProducerCommand::BeginTransaction);
            self.state = State::Open(cx.now.monotonic);
        }
        if self.boundary == Boundary::Connector && task.running().is_some_and(|task| task.ends_transaction())
        {
            self.request();
        }
        if output.ledger.len() > TRANSACTION_RECORDS_MAX {
            return Err(Error::new(format!(
                "The connector's transaction exceeds {TRANSACTION_RECORDS_MAX} records"
            )));
        }
        Ok(())
    }

    pub(super) fn on_transaction_committed(&mut self) {
        self.state = State::Releasing;
    }

    /// Takes its share of an input.
    pub(super) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        if let Some(Err(error)) = self.secondary.as_mut().and_then(|writer| writer.drive(cx, input)) {
            self.warn(cx, "cannot copy offsets to the worker's store", error);
        }
        let Primary::Writer(writer) = &mut self.primary else { return };
        match writer.drive(cx, input) {
            Some(Ok(written)) => (self.state, self.offsets) = (State::Releasing, written),
            Some(Err(error)) => {
                self.state = State::Open(cx.now.monotonic);
                self.warn(cx, "cannot commit offsets", error);
            }
            None => {}
        }
    }

    /// Tells the task of stored records, and takes every step of a commit that is possible now.
    pub(super) fn advance(
        &mut self,
        cx: &mut Cx<'_>,
        output: &mut Output,
        task: &mut Task,
    ) -> Result<(), Error> {
        if self.may_store()
            && output.ledger.store(RECORDS_PER_TURN, task.machine_mut()) > 0
            && !self.is_transactional()
        {
            output.ledger.release(RECORDS_PER_TURN, task.machine_mut());
            if self.state == State::Clean {
                self.state = State::Open(cx.now.monotonic);
            }
        }
        if self.due_at(output).is_some_and(|at| at <= cx.now.monotonic) {
            (self.state, self.is_requested) = (State::Flushing, false);
            if self.is_transactional() {
                output.command(cx, ProducerCommand::Flush);
            }
        }
        if self.state == State::Flushing && (!self.is_transactional() || output.ledger.unstored() == 0) {
            self.prepare(cx, output, task);
        }
        if self.state == State::Sending && output.send_commit(cx)? {
            self.end(cx, output);
        }
        if self.state == State::Releasing {
            self.release(cx, output, task)?;
        }
        Ok(())
    }

    /// When the writers need a `Wake`.
    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        let primary = if let Primary::Writer(writer) = &self.primary { writer.next_deadline() } else { None };
        earliest([primary, self.secondary.as_ref().and_then(Writer::next_deadline)])
    }

    /// When [`Committer::advance`] can continue without another input.
    pub(super) fn next_turn(&self, output: &Output) -> Option<Timestamp> {
        let has_work = self.state == State::Releasing || (self.may_store() && output.ledger.can_store());
        if has_work { Some(AT_ONCE) } else { self.due_at(output) }
    }

    /// Without transactions, records wait during a commit: the task is then told that all it has heard of is committed.
    fn may_store(&self) -> bool {
        self.is_transactional() || !self.is_committing()
    }

    fn due_at(&self, output: &Output) -> Option<Timestamp> {
        let State::Open(since) = self.state else { return None };
        match self.boundary {
            _ if self.is_transactional() && !output.is_drained() => None,
            _ if self.is_requested => Some(AT_ONCE),
            Boundary::Poll => Some(AT_ONCE),
            Boundary::Interval(_)
                if output.ledger.len() >= INTERVAL_RECORDS_MAX && self.is_transactional() =>
            {
                Some(AT_ONCE)
            }
            Boundary::Interval(interval_ms) => Some(since.after_ms(interval_ms)),
            Boundary::Connector => None,
        }
    }

    fn prepare(&mut self, cx: &mut Cx<'_>, output: &mut Output, task: &mut Task) {
        let mut records = Vec::new();
        task.machine_mut().before_commit(cx, &mut records);
        let earlier =
            std::mem::replace(&mut self.offsets, output.ledger.take_offsets(&self.connector, &self.known));
        if let Primary::Transactions(topic) = &self.primary {
            let offsets =
                if Flaw::OffsetsInNextTransaction.is_on(self.flaw) { &earlier } else { &self.offsets };
            records.extend(offsets.iter().map(|(key, value)| {
                let (topic, key, value) = (topic.clone(), Some(key.clone()), value.clone());
                ProducerRecord { topic, key, value, ..ProducerRecord::default() }
            }));
        }
        output.commit_with(records);
        self.state = State::Sending;
    }

    fn end(&mut self, cx: &mut Cx<'_>, output: &mut Output) {
        match &mut self.primary {
            Primary::Transactions(_) => output.command(cx, ProducerCommand::EndTransaction { commits: true }),
            Primary::Writer(writer) if output.is_commit_stored() => {
                writer.write(cx, std::mem::take(&mut self.offsets))
            }
            Primary::Writer(_) => return,
        }
        self.state = State::Ending;
    }

    fn release(&mut self, cx: &mut Cx<'_>, output: &mut Output, task: &mut Task) -> Result<(), Error> {
        output.ledger.release(RECORDS_PER_TURN, task.machine_mut());
        if output.ledger.len() > output.ledger.unstored() {
            return Ok(());
        }
        self.state = State::Clean;
        if let Some(writer) = &mut self.secondary {
            writer.write(cx, self.offsets.clone());
        }
        task.call(cx, |task, cx| task.committed(cx))
    }

    fn warn(&self, cx: &mut Cx<'_>, name: &'static str, error: Error) {
        cx.observe(Event::warn(name).with("connector", self.connector.clone()).with("reason", error.message));
    }
}
