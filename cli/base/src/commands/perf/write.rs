//! Producers, as fast as they are served or at a fixed rate.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bytes::Bytes;
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_net::client::Client;
use klamm_wire::Str;

use super::{Load, Measured, usage};
use crate::commands::produce::AcksChoice;
use crate::connection::{entropy, runtime, spawn};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};

pub(super) fn produce(context: &Context, load: &Load, rate: Option<u64>) -> Outcome {
    let request_ms = load.target.cluster.timeout_ms();
    let config = ProducerConfig {
        cluster: load.target.cluster.config("klamm-perf")?,
        acks: load.acks.acks(),
        enable_idempotence: load.acks == AcksChoice::All && !load.no_idempotence,
        compression: load.compression.codec(),
        batch_size: load.batch_bytes,
        linger_ms: load.linger_ms,
        max_request_size: (1 << 20).max(load.batch_bytes * 2),
        buffer_memory: (32 << 20).max(load.batch_bytes * 16),
        max_block_ms: request_ms,
        ..ProducerConfig::default()
    };
    let producers = load.producers.max(1);
    let runtime = runtime(&load.target.cluster)?;
    let before = load.target.pid.map(usage).transpose()?;
    let started = Instant::now();
    let mut tasks = Vec::new();
    for index in 0..producers {
        let share = load.records / producers + u64::from(index < load.records % producers);
        let client = spawn(&runtime, Producer::new(config.clone(), entropy()));
        let pace = rate.map(|rate| Duration::from_nanos(1_000_000_000 * producers / rate));
        let writer = Writer {
            client,
            topic: load.target.topic.as_str().into(),
            payload: payload(load.size, index),
            window: config.buffer_memory / 2,
            pace,
        };
        tasks.push(runtime.spawn(writer.run(share)));
    }
    let mut all =
        Measured { records: 0, bytes: 0, failed: 0, elapsed: Duration::ZERO, latencies_us: Vec::new() };
    let mut first_error = None;
    for task in tasks {
        let (latencies, failed, error) = runtime.block_on(task).expect("a writer does not panic");
        all.records += u64::try_from(latencies.len()).expect("a count fits");
        all.failed += failed;
        all.latencies_us.extend(latencies);
        first_error = first_error.or(error);
    }
    all.elapsed = started.elapsed();
    all.bytes = all.records * u64::try_from(load.size).expect("a size fits");
    all.latencies_us.sort_unstable();
    let after = load.target.pid.map(usage).transpose()?;
    if all.records > 0 {
        all.report(context, before, after);
    }
    match first_error {
        Some(error) => {
            Err(Failure::new(Exit::Failure, format!("{} records were not written", all.failed), error))
        }
        None => Ok(()),
    }
}

/// Bytes that compress about as well as text does, the same in every run.
fn payload(size: usize, seed: u64) -> Bytes {
    let mut rng = klamm_core::Rng::new(seed);
    let letters = b"etaoin shrdlu cmfwyp vbgkjq xz0123456789";
    let count = u64::try_from(letters.len()).expect("few letters");
    (0..size).map(|_| letters[usize::try_from(rng.below(count)).expect("few letters")]).collect()
}

struct Writer {
    client: Client<Producer>,
    topic: Str,
    payload: Bytes,
    /// Bytes under way at most.
    window: usize,
    /// Time between two records; none means as fast as possible.
    pace: Option<Duration>,
}

impl Writer {
    /// Latencies in microseconds, failures, and why the first one failed.
    ///
    /// With a pace, the clock of a record starts when it should have been sent: a broker that stalls cannot hide it
    /// by stalling the load ("coordinated omission").
    async fn run(mut self, count: u64) -> (Vec<u64>, u64, Option<String>) {
        let capacity = usize::try_from(count).unwrap_or(0);
        let (mut latencies, mut failed, mut error) = (Vec::with_capacity(capacity), 0, None);
        let mut sent_at: VecDeque<(u64, Option<Instant>)> = VecDeque::new();
        let record_bytes = self.payload.len() + 100;
        let started = Instant::now();
        let (mut next, mut under_way) = (0u64, 0usize);
        let mut closing = false;
        loop {
            if next == count && !closing {
                closing = true;
                self.client.command(ProducerCommand::Close).await;
            }
            let may_send = next < count && (under_way + 1) * record_bytes <= self.window.max(record_bytes);
            let due = self.pace.map(|pace| started + pace * u32::try_from(next).unwrap_or(u32::MAX));
            let outcome = tokio::select! {
                biased;
                outcome = self.client.outcome() => outcome,
                () = wait_until(due), if may_send => {
                    let record = ProducerRecord {
                        topic: self.topic.clone(),
                        value: Some(self.payload.clone()),
                        ..ProducerRecord::default()
                    };
                    sent_at.push_back((next, Some(due.unwrap_or_else(Instant::now))));
                    under_way += 1;
                    self.client.command(ProducerCommand::Send(RecordId(next), record)).await;
                    next += 1;
                    continue;
                }
            };
            match outcome {
                Some(ProducerOutcome::Delivered { record, .. }) => {
                    under_way -= 1;
                    if let Some(at) = take(&mut sent_at, record.0) {
                        latencies.push(u64::try_from(at.elapsed().as_micros()).unwrap_or(u64::MAX));
                    }
                }
                Some(ProducerOutcome::Failed { record, reason, .. }) => {
                    under_way -= 1;
                    take(&mut sent_at, record.0);
                    failed += 1;
                    error.get_or_insert_with(|| reason.to_string());
                }
                Some(ProducerOutcome::Closed) | None => return (latencies, failed, error),
                // Nothing is flushed, and there are no transactions.
                Some(_) => {}
            }
        }
    }
}

/// When a record was sent. Records are sent in the order of their numbers and mostly end in it, too.
fn take(sent_at: &mut VecDeque<(u64, Option<Instant>)>, record: u64) -> Option<Instant> {
    let first = sent_at.front()?.0;
    let index = usize::try_from(record.checked_sub(first)?).ok()?;
    let at = sent_at.get_mut(index)?.1.take();
    while sent_at.front().is_some_and(|(_, at)| at.is_none()) {
        sent_at.pop_front();
    }
    at
}

async fn wait_until(due: Option<Instant>) {
    if let Some(due) = due
        && due > Instant::now()
    {
        tokio::time::sleep_until(due.into()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: outcomes out of order find their time of sending, each once.
    #[test]
    fn a_time_of_sending_is_taken_once() {
        let now = Instant::now();
        let mut sent_at: VecDeque<_> = (5..8).map(|record| (record, Some(now))).collect();
        assert_eq!(take(&mut sent_at, 6), Some(now));
        assert_eq!(take(&mut sent_at, 6), None);
        assert_eq!(take(&mut sent_at, 5), Some(now));
        assert_eq!(sent_at.len(), 1);
        assert_eq!(take(&mut sent_at, 99), None);
    }
}
