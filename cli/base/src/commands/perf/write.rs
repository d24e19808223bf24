//! Producers, as fast as they are served or at a fixed rate.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bytes::Bytes;
use klamm_client::producer::ProducerConfig;
use klamm_net_client::{Delivery, Error, Producer, Record, RecordMetadata};
use klamm_wire::Str;

use super::{Load, Measured, usage};
use crate::commands::produce::AcksChoice;
use crate::connection::runtime;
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
        let producer = Producer::new(&runtime.connector(), config.clone())
            .map_err(|error| Failure::new(Exit::Usage, "invalid producer configuration", error))?;
        let pace = rate.map(|rate| Duration::from_nanos(1_000_000_000 * producers / rate));
        let writer = Writer {
            producer,
            keys: load.keys,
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
        let Results { latencies, failed, error, .. } =
            runtime.block_on(task).expect("a writer does not panic");
        all.records += u64::try_from(latencies.len()).expect("a count fits");
        all.failed += failed;
        match all.latencies_us.is_empty() {
            true => all.latencies_us = latencies,
            false => all.latencies_us.extend(latencies),
        }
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
    producer: Producer,
    keys: u64,
    topic: Str,
    payload: Bytes,
    /// Bytes under way at most.
    window: usize,
    /// Time between two records; none means as fast as possible.
    pace: Option<Duration>,
}

/// Results are collected after so many records; that costs one read of the clock.
const RECORDS_PER_ROUND: u64 = 32;

struct Results {
    /// Records under way, with the time of sending.
    under_way: VecDeque<(Instant, Delivery)>,
    /// In microseconds.
    latencies: Vec<u64>,
    failed: u64,
    /// Why the first record failed.
    error: Option<String>,
}

impl Writer {
    /// With a pace, the clock of a record starts when it should have been sent: a broker that stalls cannot hide it
    /// by stalling the load ("coordinated omission").
    async fn run(self, count: u64) -> Results {
        let latencies = Vec::with_capacity(usize::try_from(count).unwrap_or(0));
        let mut results = Results { under_way: VecDeque::new(), latencies, failed: 0, error: None };
        let under_way_max = (self.window / (self.payload.len() + 100)).max(1);
        let started = Instant::now();
        let mut now = started;
        for number in 0..count {
            let due = self.pace.map(|pace| started + pace * u32::try_from(number).unwrap_or(u32::MAX));
            while let Some(due) = due.filter(|due| *due > Instant::now()) {
                tokio::select! {
                    biased;
                    () = results.wait(), if !results.under_way.is_empty() => {}
                    () = tokio::time::sleep_until(due.into()) => {}
                }
            }
            if results.under_way.len() >= under_way_max {
                results.wait().await;
                now = Instant::now();
            } else if number.is_multiple_of(RECORDS_PER_ROUND) {
                now = Instant::now();
                results.collect(now);
            }
            let key = number.checked_rem(self.keys).map(u64::to_be_bytes);
            let record = Record::to(&self.topic).value(&self.payload);
            let record = match &key {
                Some(key) => record.key(key),
                None => record,
            };
            match self.producer.enqueue(record).await {
                Ok(delivery) => results.under_way.push_back((due.unwrap_or(now), delivery)),
                Err(error) => results.add(Duration::ZERO, Err(error)),
            }
        }
        let rest = async {
            while !results.under_way.is_empty() {
                results.wait().await;
            }
        };
        // Every record has its own result.
        let _ = tokio::join!(self.producer.close(), rest);
        results
    }
}

impl Results {
    /// Waits for the oldest record. Nothing is lost if the future is dropped.
    async fn wait(&mut self) {
        let Some((sent, delivery)) = self.under_way.front_mut() else { return };
        let (sent, result) = (*sent, delivery.await);
        self.under_way.pop_front();
        let now = Instant::now();
        self.add(now - sent, result);
        self.collect(now);
    }

    fn collect(&mut self, now: Instant) {
        while let Some((sent, delivery)) = self.under_way.front_mut()
            && let Some(result) = delivery.try_result()
        {
            let latency = now - *sent;
            self.under_way.pop_front();
            self.add(latency, result);
        }
    }

    fn add(&mut self, latency: Duration, result: Result<RecordMetadata, Error>) {
        match result {
            Ok(_) => self.latencies.push(u64::try_from(latency.as_micros()).unwrap_or(u64::MAX)),
            Err(error) => {
                self.failed += 1;
                self.error.get_or_insert_with(|| error.to_string());
            }
        }
    }
}
