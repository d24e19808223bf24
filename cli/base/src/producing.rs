//! Lines in, records out: what `produce` and Kafka's console producer share.

use std::collections::HashMap;
use std::io::{self, BufRead, Read as _};
use std::pin::pin;

use bytes::Bytes;
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId, SendError,
};
use klamm_net::client::Client;
use klamm_wire::ErrorCode;
use tokio::sync::mpsc;

use crate::connection::{ClusterOptions, entropy, runtime, spawn};
use crate::exit::{Exit, Failure};
use crate::names;
use crate::stopping::StopRequest;
use crate::waiting::watch;

/// Bytes of a line, or a broker would not even read the request: its `socket.request.max.bytes`, if nobody has changed it.
const LINE_BYTES_MAX: u64 = 104_857_600;
/// Lines read ahead of the producer.
const LINES_WAITING_MAX: usize = 1024;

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

/// Writes every line of `input` as one record, in order. `tell` sees each outcome.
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
    let window = config.buffer_memory / 2;
    let is_transactional = config.transactional_id.is_some();
    config.transactional_id.iter().try_for_each(names::check)?;
    let runtime = runtime(reach)?;
    let mut client = spawn(&runtime, Producer::new(config, entropy()));
    watch(&runtime, &client);
    let (lines, lines_in) = mpsc::channel(LINES_WAITING_MAX);
    std::thread::spawn(move || read_lines(input, &lines));
    let stop = StopRequest::for_client();
    runtime.block_on(async {
        let mut feed = Feed {
            stop,
            lines: lines_in,
            tally: Tally::default(),
            sizes: HashMap::new(),
            bytes: 0,
            next: 0,
            is_transactional,
            is_open: false,
            records,
        };
        if is_transactional {
            client.command(ProducerCommand::InitTransactions).await;
            feed.wait_for_transaction(&mut client, &mut tell).await;
        }
        let broken = match feed.tally.transaction_error {
            None => feed.run(&mut client, &mut parse, &mut tell, window).await,
            Some(_) => None,
        };
        let is_whole = broken.is_none() && !feed.tally.interrupted && feed.tally.transaction_error.is_none();
        if feed.is_open && is_whole {
            feed.commit(&mut client, &mut tell).await;
        }
        client.command(ProducerCommand::Close).await;
        while let Some(outcome) = client.outcome().await {
            feed.tally.add(&outcome);
            tell(&outcome);
            if outcome == ProducerOutcome::Closed {
                break;
            }
        }
        match broken {
            Some(failure) => Err(failure),
            None => Ok(feed.tally),
        }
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
struct Feed {
    stop: StopRequest,
    lines: mpsc::Receiver<io::Result<Vec<u8>>>,
    tally: Tally,
    sizes: HashMap<u64, usize>,
    bytes: usize,
    next: u64,
    is_transactional: bool,
    /// A transaction has begun: with its first record, so that none is empty.
    is_open: bool,
    records: Records,
}

impl Feed {
    async fn run(
        &mut self,
        client: &mut Client<Producer>,
        parse: &mut Box<ParseLine>,
        tell: &mut impl FnMut(&ProducerOutcome),
        window: usize,
    ) -> Option<Failure> {
        let stop = self.stop.clone();
        let mut stopped = pin!(stop.requested());
        loop {
            tokio::select! {
                biased;
                () = &mut stopped => {
                    self.tally.interrupted = true;
                    return None;
                }
                outcome = client.outcome() => match outcome {
                    Some(outcome) => {
                        self.on_outcome(&outcome, tell);
                        if self.tally.transaction_error.is_some() {
                            return None;
                        }
                    }
                    None => return None,
                },
                line = self.lines.recv(), if self.bytes < window && self.takes_more() => match line {
                    None => return None,
                    Some(Err(error)) => {
                        return Some(Failure::new(Exit::Failure, "cannot read the input", error));
                    }
                    Some(Ok(line)) => match parse(line) {
                        Ok(Some(record)) => {
                            if let Err(failure) = names::check(&record.topic) {
                                return Some(failure);
                            }
                            self.send(client, record).await;
                            if self.records.per_transaction.is_some_and(|count| self.next.is_multiple_of(count)) {
                                self.commit(client, tell).await;
                                if self.tally.transaction_error.is_some() {
                                    return None;
                                }
                            }
                        }
                        Ok(None) => {}
                        Err(why) => {
                            let what = format!("cannot parse line {}", self.next + 1);
                            return Some(Failure::new(Exit::Failure, what, why));
                        }
                    },
                },
            }
        }
    }

    fn takes_more(&self) -> bool {
        self.records.in_flight.is_none_or(|most| self.sizes.len() < most)
    }

    async fn send(&mut self, client: &Client<Producer>, record: ProducerRecord) {
        if self.is_transactional && !self.is_open {
            client.command(ProducerCommand::BeginTransaction).await;
            self.is_open = true;
        }
        let size = record.size_upper_bound();
        self.sizes.insert(self.next, size);
        self.bytes += size;
        client.command(ProducerCommand::Send(RecordId(self.next), record)).await;
        self.next += 1;
    }

    async fn commit(&mut self, client: &mut Client<Producer>, tell: &mut impl FnMut(&ProducerOutcome)) {
        client.command(ProducerCommand::EndTransaction { commits: true }).await;
        self.is_open = false;
        self.wait_for_transaction(client, tell).await;
    }

    /// Until the producer has its transactional id, or its transaction is decided.
    async fn wait_for_transaction(
        &mut self,
        client: &mut Client<Producer>,
        tell: &mut impl FnMut(&ProducerOutcome),
    ) {
        while let Some(outcome) = client.outcome().await {
            self.on_outcome(&outcome, tell);
            if let ProducerOutcome::Initialized
            | ProducerOutcome::TransactionEnded { .. }
            | ProducerOutcome::TransactionFailed { .. } = outcome
            {
                return;
            }
        }
    }

    fn on_outcome(&mut self, outcome: &ProducerOutcome, tell: &mut impl FnMut(&ProducerOutcome)) {
        if let ProducerOutcome::Delivered { record, .. } | ProducerOutcome::Failed { record, .. } = outcome {
            self.bytes -= self.sizes.remove(&record.0).unwrap_or(0);
        }
        self.tally.add(outcome);
        tell(outcome);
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
