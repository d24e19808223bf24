//! Transactions of the async producer.

use klamm_client::producer::{GroupOffsets, ProducerCommand};
use klamm_wire::ErrorCode;

use super::Producer;
use crate::error::{Error, ErrorKind, Result};
use crate::health::Health;

/// The state of the machine's transaction, so that a call in the wrong state is an error and not a panic.
#[derive(Clone)]
pub(super) enum Phase {
    NotTransactional,
    New,
    /// With the authentication error that no caller has seen yet.
    Initializing(Option<Error>),
    /// With whether the last transaction was committed.
    Ready(Option<bool>),
    Open,
    Ending {
        commits: bool,
    },
    Abortable(Error),
    Fatal(Error),
}

impl Phase {
    pub(super) fn failed(code: ErrorCode, is_fatal: bool, maybe_committed: bool, health: &Health) -> Self {
        let outage = health.outage().filter(|_| code == ErrorCode::REQUEST_TIMED_OUT);
        let why = outage.as_ref().map_or_else(|| code.to_string(), Error::to_string);
        let error =
            |kind, message: String| Error::new(kind, message).with_code(code).unknown_if(maybe_committed);
        match (is_fatal, outage) {
            // No transaction has begun.
            (true, Some(outage)) if !health.has_served() => Self::Fatal(outage),
            (true, _) => Self::Fatal(error(
                ErrorKind::TransactionFatal,
                format!("the transactional producer has failed: {why}; create a new one"),
            )),
            (false, _) => Self::Abortable(error(
                ErrorKind::TransactionAbortable,
                format!("the transaction has failed: {why}; abort it"),
            )),
        }
    }

    /// Why a call is not possible in this phase.
    pub(super) fn error(&self) -> Error {
        Error::invalid_use(match self {
            Self::Abortable(error) | Self::Fatal(error) => return error.clone(),
            Self::NotTransactional => "transactions need a transactional.id",
            Self::New | Self::Initializing(_) => "init_transactions has not completed",
            Self::Ready(_) => "no transaction is open",
            Self::Open => "a transaction is open already",
            Self::Ending { commits: true } => {
                "the transaction is being committed; call commit_transaction to wait for it"
            }
            Self::Ending { commits: false } => {
                "the transaction is being aborted; call abort_transaction to wait for it"
            }
        })
    }
}

/// Transactions. A producer and its clones have one transaction at a time.
///
/// ```no_run
/// # use klamm_net_client::{Consumer, ErrorKind, Producer, Record, Result};
/// # async fn example(producer: Producer, mut consumer: Consumer) -> Result<()> {
/// // The consumer has enable.auto.commit=false and isolation.level=read_committed.
/// loop {
///     let records = consumer.poll().await?;
///     let transaction = async {
///         producer.begin_transaction()?;
///         for record in records {
///             producer.enqueue(Record::to("copies").value(&record.value.unwrap_or_default())).await?;
///         }
///         producer.send_offsets(consumer.group_offsets()?)?;
///         producer.commit_transaction().await
///     };
///     match transaction.await {
///         Ok(()) => consumer.mark_committed(),
///         Err(error) if error.kind() == ErrorKind::TransactionFatal => return Err(error),
///         Err(_) => {
///             producer.abort_transaction().await?;
///             consumer.rewind();
///         }
///     }
/// }
/// # }
/// ```
impl Producer {
    /// Fences earlier producers of the `transactional.id`, and completes their transaction.
    /// [`ClientConfig::producer`](crate::ClientConfig::producer) calls it. If the future is dropped, the operation continues.
    ///
    /// # Errors
    /// It did not complete within `max.block.ms`, or the coordinator rejects it.
    pub async fn init_transactions(&self) -> Result<()> {
        self.0
            .until(|core| {
                if let Err(error) = core.check_open() {
                    return Some(Err(error));
                }
                if matches!(core.session.phase, Phase::New) {
                    core.session.phase = Phase::Initializing(None);
                    core.command(ProducerCommand::InitTransactions.into());
                }
                match &mut core.session.phase {
                    Phase::Initializing(refusal) => refusal.take().map(Err),
                    phase @ (Phase::NotTransactional | Phase::Fatal(_)) => Some(Err(phase.error())),
                    _ => Some(Ok(())),
                }
            })
            .await
    }

    /// Begins a transaction, which contains all records until it ends.
    ///
    /// # Errors
    /// The previous transaction has not ended, or the producer has failed.
    pub fn begin_transaction(&self) -> Result<()> {
        let mut core = self.0.lock();
        core.check_open()?;
        let Phase::Ready(_) = core.session.phase else { return Err(core.session.phase.error()) };
        core.session.phase = Phase::Open;
        core.command(ProducerCommand::BeginTransaction.into());
        Ok(())
    }

    /// Adds the offsets of [`Consumer::group_offsets`](crate::Consumer::group_offsets) to the transaction. If the consumer has lost
    /// its partitions, the commit fails (KIP-447).
    ///
    /// # Errors
    /// No transaction is open, or it has failed.
    pub fn send_offsets(&self, offsets: GroupOffsets) -> Result<()> {
        let mut core = self.0.lock();
        core.check_open()?;
        let Phase::Open = core.session.phase else { return Err(core.session.phase.error()) };
        core.command(ProducerCommand::SendOffsets(offsets).into());
        Ok(())
    }

    /// Sends all records of the transaction, and commits it. If the future is dropped, the commit continues, and another call
    /// returns its result.
    ///
    /// # Errors
    /// [`ErrorKind::TransactionAbortable`] if a record or an offset has failed. [`ErrorKind::TransactionFatal`] if the producer is
    /// fenced or `max.block.ms` has passed; [`Error::is_outcome_unknown`] then says whether the commit may have succeeded.
    pub async fn commit_transaction(&self) -> Result<()> {
        self.end_transaction(true).await
    }

    /// Aborts the transaction; its unsent records fail. If the future is dropped, the abort continues.
    ///
    /// # Errors
    /// No transaction is open, or the producer has failed.
    pub async fn abort_transaction(&self) -> Result<()> {
        self.end_transaction(false).await
    }

    async fn end_transaction(&self, commits: bool) -> Result<()> {
        self.0
            .until(|core| {
                let can_end = match core.session.phase {
                    Phase::Open => true,
                    Phase::Abortable(_) => !commits,
                    _ => false,
                };
                if can_end {
                    if let Err(error) = core.check_open() {
                        return Some(Err(error));
                    }
                    core.session.phase = Phase::Ending { commits };
                    core.command(ProducerCommand::EndTransaction { commits }.into());
                }
                match &core.session.phase {
                    Phase::Ending { commits: ending } if *ending == commits => {
                        core.is_stopped.then(|| Err(Error::closed().unknown_if(commits)))
                    }
                    Phase::Ready(Some(committed)) if *committed == commits => {
                        // The result of the transaction stands for the results of its records.
                        let _ = core.session.deliveries.take_unobserved();
                        Some(Ok(()))
                    }
                    phase => Some(Err(phase.error())),
                }
            })
            .await
    }
}
