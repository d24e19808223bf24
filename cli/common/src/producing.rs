//! Lines in, records out: what `produce` and Kafka's console producer share.

use std::collections::VecDeque;
use std::io::{self, BufRead, Read as _};
use std::pin::pin;

use bytes::Bytes;
use clap::ValueEnum;
use klamm_client::producer::{Acks, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId, SendError};
use klamm_common::types::TopicPartition;
use klamm_net_client::{Cause, Delivery, Error, ErrorKind, Producer, Record, RecordMetadata};
use klamm_wire::{ErrorCode, Str};
use tokio::sync::mpsc;

use crate::connection::{ClusterOptions, runtime};
use crate::exit::{Exit, Failure};
use crate::names;
use crate::stopping::StopRequest;
use crate::waiting::{login_failure, watch_peers};

/// Bytes of a line, or a broker would not even read the request: its `socket.request.max.bytes`, if nobody has changed it.
const LINE_BYTES_MAX: u64 = 104_857_600;
/// Lines read ahead of the producer.
const LINES_WAITING_MAX: usize = 1024;

/// Records whose outcome is not told yet, because that of an earlier one is missing.
const UNTOLD_MAX: usize = 1 << 20;

/// How a run of a producer ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Records that were acknowledged, or sent with acks=0.
    pub delivered: u64,
    /// Records that were not.
    pub failed: u64,
    /// Of the failed ones, those that may be in the log all the same.
    pub maybe_written: u64,
    /// Why the first one failed.
    pub first_error: Option<SendError>,
    /// Whether the run was stopped from outside.
    pub interrupted: bool,
    /// Transactions that were committed.
    pub committed: u64,
    /// Why the last transaction was not committed, and whether it may be all the same.
    pub transaction_error: Option<(ErrorCode, bool)>,
}

impl Tally {
    fn add(&mut self, outcome: &ProducerOutcome) {
        match outcome {
            ProducerOutcome::Delivered { .. } => self.delivered += 1,
            ProducerOutcome::Failed { reason, maybe_written, .. } => {
                self.failed += 1;
                self.maybe_written += u64::from(*maybe_written);
                self.first_error.get_or_insert(*reason);
            }
            ProducerOutcome::TransactionEnded { committed } => self.committed += u64::from(*committed),
            ProducerOutcome::TransactionFailed { error, maybe_committed, .. } => {
                self.transaction_error = Some((*error, *maybe_committed));
            }
            ProducerOutcome::Initialized | ProducerOutcome::Flushed | ProducerOutcome::Closed => {}
        }
    }

    /// Fails if a record or a transaction did.
    ///
    /// # Errors
    /// How many failed, and why the first one did.
    pub fn outcome(&self) -> Result<(), Failure> {
        if let Some((error, maybe_committed)) = self.transaction_error {
            // Records that came too late for a transaction only say that it has failed, and not why.
            let cause = self.first_error.filter(|error| *error != SendError::TransactionFailed);
            let why = cause.map_or(error.to_string(), |error| error.to_string());
            let failure = Failure::new(Exit::Failure, "the transaction was not committed", why);
            return Err(match maybe_committed {
                true => failure
                    .next("it may still have been committed; check with `klamm consume --read-committed`"),
                false => failure.next("its records are not visible to read_committed consumers"),
            });
        }
        let Some(error) = self.first_error else { return Ok(()) };
        let what = format!("{} of {} records were not written", self.failed, self.failed + self.delivered);
        let exit = match error {
            SendError::NoMetadata(ErrorCode::NONE) => Exit::Unreachable,
            _ => Exit::Failure,
        };
        let failure = Failure::new(exit, what, error);
        Err(match (error, self.maybe_written) {
            (SendError::NoMetadata(_), _) => {
                failure.next("check that the broker is running and the topic exists")
            }
            (SendError::Refused(ErrorCode::INVALID_RECORD), 0) => failure
                .next("a compacted topic needs keys, and one with schema validation a schema of its subject"),
            (SendError::Refused(ErrorCode::INVALID_CONFIG), _) => failure.next(
                "a topic with schema validation needs the broker setting confluent.schema.registry.url",
            ),
            (_, 0) => failure,
            (_, count) => failure.next(format!("{count} of them may still be in the log")),
        })
    }
}

/// A line of input as a record; `None` skips it.
pub type ParseLine = dyn FnMut(Vec<u8>) -> Result<Option<ProducerRecord>, String> + Send;

/// How records follow one another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Records {
    /// A transaction is committed after so many, if not only at the end.
    pub per_transaction: Option<u64>,
    /// So many wait for their outcome at a time; without it, as many as the producer has memory for.
    pub in_flight: Option<usize>,
}

/// Writes every line of `input` as one record, in order. `tell` sees each outcome, in the order of the lines.
///
/// `reach` says how brokers are spoken to. With a `transactional.id` everything is one transaction, or one for every so many records; the last one is aborted if
/// the run is broken off.
///
/// # Errors
/// A line that cannot be parsed ends the run after what came before is written; the failure of records is told by
/// [`Tally::outcome`].
pub fn produce_lines(
    reach: &ClusterOptions,
    config: ProducerConfig,
    input: impl BufRead + Send + 'static,
    mut parse: Box<ParseLine>,
    records: Records,
    mut tell: impl FnMut(&ProducerOutcome),
) -> Result<Tally, Failure> {
    let is_transactional = config.transactional_id.is_some();
    config.transactional_id.iter().try_for_each(names::check)?;
    let runtime = runtime(reach)?;
    let producer = Producer::new(&runtime.connector(), config)
        .map_err(|error| Failure::new(Exit::Usage, "invalid producer configuration", error))?;
    watch_peers(&runtime, producer.peers());
    let (lines, lines_in) = mpsc::channel(LINES_WAITING_MAX);
    std::thread::spawn(move || read_lines(input, &lines));
    let stop = StopRequest::for_client();
    let mut feed = Feed {
        producer,
        tell: &mut tell,
        tally: Tally::default(),
        untold: VecDeque::new(),
        next: 0,
        is_transactional,
        is_open: false,
        refusal: None,
        records,
    };
    runtime.block_on(async {
        if is_transactional {
            let result = feed.producer.init_transactions().await;
            feed.on_transaction(result, &ProducerOutcome::Initialized);
        }
        let broken = feed.run(lines_in, &mut *parse, &stop).await;
        if feed.is_open
            && broken.is_none()
            && !feed.tally.interrupted
            && feed.tally.transaction_error.is_none()
        {
            feed.commit().await;
        }
        feed.close().await?;
        let Some(failure) = broken else { return Ok(feed.tally) };
        let written = if is_transactional {
            feed.tally.committed * feed.records.per_transaction.unwrap_or(0)
        } else {
            feed.tally.delivered
        };
        let next =
            format!("{} written before that; {}", crate::render::counted(written, "record"), failure.next);
        Err(failure.next(next.trim_end_matches("; ")))
    })
}

/// Hands lines over until there are none, or nobody wants them.
fn read_lines(mut input: impl BufRead, lines: &mpsc::Sender<io::Result<Vec<u8>>>) {
    loop {
        match read_line(&mut input, LINE_BYTES_MAX) {
            Ok(None) => return,
            Ok(Some(line)) => {
                if lines.blocking_send(Ok(line)).is_err() {
                    return;
                }
            }
            Err(error) => {
                let _ = lines.blocking_send(Err(error));
                return;
            }
        }
    }
}

/// The next line without its end; `None` at the end of the input.
fn read_line(input: &mut impl BufRead, bytes_max: u64) -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    if input.take(bytes_max + 1).read_until(b'\n', &mut line)? == 0 {
        return Ok(None);
    }
    if line.last() == Some(&b'\n') {
        line.pop();
        if line.last() == Some(&b'\r') {
            line.pop();
        }
    } else if line.len() as u64 > bytes_max {
        let why = format!("a line is longer than {bytes_max} bytes, the maximum size of a request");
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    Ok(Some(line))
}

/// From lines to the producer, with a bound on what is under way.
struct Feed<'a> {
    producer: Producer,
    tell: &'a mut dyn FnMut(&ProducerOutcome),
    tally: Tally,
    untold: VecDeque<(RecordId, Str, Delivery)>,
    next: u64,
    is_transactional: bool,
    /// A transaction has begun: with its first record, so that none is empty.
    is_open: bool,
    /// Authentication has failed.
    refusal: Option<Error>,
    records: Records,
}

impl Feed<'_> {
    async fn run(
        &mut self,
        mut lines: mpsc::Receiver<io::Result<Vec<u8>>>,
        parse: &mut ParseLine,
        stop: &StopRequest,
    ) -> Option<Failure> {
        let mut stopped = pin!(stop.requested());
        let mut line_number: u64 = 0;
        let untold_max = self.records.in_flight.unwrap_or(UNTOLD_MAX).max(1);
        while self.tally.transaction_error.is_none() && self.refusal.is_none() {
            if self.is_open && self.tally.failed > 0 {
                // The transaction has failed with its record; the attempt to commit says how.
                self.commit().await;
                break;
            }
            let takes_more = self.untold.len() < untold_max;
            let line = tokio::select! {
                biased;
                () = &mut stopped => {
                    self.tally.interrupted = true;
                    break;
                }
                () = self.tell_first(), if !self.untold.is_empty() => continue,
                line = lines.recv(), if takes_more => line?,
            };
            line_number += 1;
            let record = match line.map(&mut *parse) {
                Ok(Ok(Some(record))) => record,
                Ok(Ok(None)) => continue,
                Ok(Err(why)) => {
                    return Some(Failure::new(
                        Exit::Failure,
                        format!("cannot parse line {line_number}"),
                        why,
                    ));
                }
                Err(error) => return Some(Failure::new(Exit::Failure, "cannot read the input", error)),
            };
            if let Err(failure) = names::check(&record.topic) {
                return Some(failure);
            }
            self.send(record).await;
            let is_full = self.records.per_transaction.is_some_and(|count| self.next.is_multiple_of(count));
            if is_full && self.is_open && self.tally.transaction_error.is_none() {
                self.commit().await;
            }
        }
        None
    }

    async fn send(&mut self, record: ProducerRecord) {
        if self.is_transactional && !self.is_open {
            // If it fails, so does the record.
            self.is_open = self.producer.begin_transaction().is_ok();
        }
        let id = RecordId(self.next);
        self.next += 1;
        let enqueued = loop {
            match self.producer.try_enqueue(&Record::from(&record)) {
                // Not within max.block.ms only: the earlier records have a timeout of their own.
                Err(error) if error.kind() == ErrorKind::BufferFull && !self.untold.is_empty() => {
                    self.tell_first().await
                }
                Err(error) if error.kind() == ErrorKind::BufferFull => {
                    break self.producer.enqueue(Record::from(&record)).await;
                }
                result => break result,
            }
        };
        match enqueued {
            Ok(delivery) => self.untold.push_back((id, record.topic, delivery)),
            Err(error) => {
                self.on_record(id, record.topic, Err(error.clone()));
                if self.is_transactional {
                    self.on_transaction_error(&error);
                }
            }
        }
    }

    /// Waits for the oldest record. Nothing is lost if the future is dropped.
    async fn tell_first(&mut self) {
        let Some((_, _, delivery)) = self.untold.front_mut() else { return };
        let result = delivery.await;
        let (id, topic, _) = self.untold.pop_front().expect("it was awaited");
        self.on_record(id, topic, result);
    }

    async fn tell_all(&mut self) {
        while !self.untold.is_empty() {
            self.tell_first().await;
        }
    }

    async fn commit(&mut self) {
        let result = self.producer.commit_transaction().await;
        self.is_open = false;
        if result.is_ok() {
            self.tell_all().await;
        }
        self.on_transaction(result, &ProducerOutcome::TransactionEnded { committed: true });
    }

    async fn close(&mut self) -> Result<(), Failure> {
        let producer = self.producer.clone();
        if self.refusal.is_none() && !self.is_transactional {
            // Every record has its own result.
            let _ = tokio::join!(producer.flush(), self.tell_all());
        }
        if let Some(error) = &self.refusal {
            return Err(login_failure(&producer.peers(), error).await);
        }
        let _ = tokio::join!(producer.close(), self.tell_all());
        self.on_outcome(&ProducerOutcome::Closed);
        Ok(())
    }

    fn on_record(&mut self, record: RecordId, topic: Str, result: Result<RecordMetadata, Error>) {
        let outcome = match result {
            Ok(RecordMetadata { partition, offset, timestamp_ms, .. }) => ProducerOutcome::Delivered {
                record,
                partition: TopicPartition { topic, partition },
                offset,
                timestamp_ms,
            },
            Err(error) if error.kind() == ErrorKind::Authentication => return self.refusal = Some(error),
            Err(error) => {
                let reason = match error.cause() {
                    Some(Cause::Send(reason)) => *reason,
                    _ if self.is_transactional => SendError::TransactionFailed,
                    _ => SendError::Closed,
                };
                ProducerOutcome::Failed { record, reason, maybe_written: error.is_outcome_unknown() }
            }
        };
        self.on_outcome(&outcome);
    }

    fn on_transaction(&mut self, result: Result<(), Error>, success: &ProducerOutcome) {
        match result {
            Ok(()) => self.on_outcome(success),
            Err(error) if error.kind() == ErrorKind::Authentication => self.refusal = Some(error),
            Err(error) => self.on_transaction_error(&error),
        }
    }

    fn on_transaction_error(&mut self, error: &Error) {
        let code = error.code().unwrap_or(match error.kind() {
            ErrorKind::RecordTooLarge => ErrorCode::MESSAGE_TOO_LARGE,
            ErrorKind::InvalidUse => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
            _ => ErrorCode::REQUEST_TIMED_OUT,
        });
        let is_fatal = matches!(error.kind(), ErrorKind::TransactionFatal | ErrorKind::Unreachable);
        self.on_outcome(&ProducerOutcome::TransactionFailed {
            error: code,
            is_fatal,
            maybe_committed: error.is_outcome_unknown(),
        });
    }

    fn on_outcome(&mut self, outcome: &ProducerOutcome) {
        self.tally.add(outcome);
        (self.tell)(outcome);
    }
}

/// Cuts a line into key and value.
///
/// # Errors
/// The separator is missing.
pub fn split_key(line: Vec<u8>, separator: &str) -> Result<(Bytes, Bytes), String> {
    let line = Bytes::from(line);
    let wanted = separator.as_bytes();
    let at = line.windows(wanted.len()).position(|window| window == wanted);
    match at {
        Some(at) => Ok((line.slice(..at), line.slice(at + wanted.len()..))),
        None => Err(format!("it does not contain the key separator `{separator}`")),
    }
}

/// Acknowledgements by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[doc(hidden)]
pub enum AcksChoice {
    /// No acknowledgement
    #[value(name = "0")]
    None,
    /// The leader only
    #[value(name = "1")]
    Leader,
    /// All in-sync replicas
    #[value(name = "all", alias = "-1")]
    All,
}

impl AcksChoice {
    pub fn acks(self) -> Acks {
        match self {
            Self::None => Acks::None,
            Self::Leader => Acks::Leader,
            Self::All => Acks::All,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: an input without an end of line does not fill the memory.
    #[test]
    fn a_line_has_a_bound() {
        let mut input = &b"1234\r\n12345\n\n123"[..];
        let mut next = |bytes_max| read_line(&mut input, bytes_max).map_err(|error| error.kind());
        assert_eq!(next(5), Ok(Some(b"1234".to_vec())));
        assert_eq!(next(5), Ok(Some(b"12345".to_vec())));
        assert_eq!(next(5), Ok(Some(Vec::new())));
        assert_eq!(next(2), Err(io::ErrorKind::InvalidData));
        assert_eq!(next(2), Ok(None));
    }

    /// Goal: a transaction that could not begin says why, also if records came for it. Source: `--transaction-timeout-ms`
    /// above the broker's maximum.
    #[test]
    fn a_transaction_tells_what_was_wrong_with_it() {
        let tally = Tally {
            first_error: Some(SendError::TransactionFailed),
            transaction_error: Some((ErrorCode::INVALID_TRANSACTION_TIMEOUT, false)),
            ..Tally::default()
        };
        assert!(tally.outcome().unwrap_err().why.contains("INVALID_TRANSACTION_TIMEOUT"));
    }
}
