//! `kafka-producer-perf-test`.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::{ArgGroup, Args};
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_core::Rng;
use klamm_net::client::Client;
use klamm_wire::Str;

use super::parse_property;
use crate::client_properties::ClientProperties;
use crate::connection::{ClusterOptions, entropy, runtime, spawn};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::render::print_line;
use crate::stopping::StopRequest;
use crate::text;
use crate::waiting::watch;

/// Records under way at most: their bytes are bounded by `buffer.memory`, too.
const UNDER_WAY_MAX: usize = 100_000;

/// Measures how fast records are written, with the flags of Kafka's tool.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("payload").required(true))]
pub struct KafkaProducerPerfTest {
    /// Brokers to connect to [default: bootstrap.servers of the properties]
    #[arg(long, value_name = "HOST:PORT,...")]
    bootstrap_server: Option<String>,
    /// Topic to produce to
    #[arg(long)]
    topic: String,
    /// Number of records
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    num_records: u64,
    /// Record size in bytes
    #[arg(long, value_name = "BYTES", group = "payload")]
    record_size: Option<usize>,
    /// Choose payloads at random from this file
    #[arg(long, value_name = "FILE", group = "payload")]
    payload_file: Option<PathBuf>,
    /// Use increasing integers as payloads
    #[arg(long, group = "payload")]
    payload_monotonic: bool,
    /// Delimiter between the payloads in the file
    #[arg(long, default_value = "\\n")]
    payload_delimiter: String,
    /// Maximum records per second; -1 for no limit
    #[arg(long, allow_negative_numbers = true)]
    throughput: f64,
    /// Producer properties, such as linger.ms=10; they override --command-config
    #[arg(long = "command-property", alias = "producer-props", value_name = "NAME=VALUE", num_args = 1..,
          value_parser = parse_property)]
    properties: Vec<(String, String)>,
    /// A producer properties file
    #[arg(long, alias = "producer.config", value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Ignored: client metrics are not available
    #[arg(long, hide = true)]
    print_metrics: bool,
    /// Produce in transactions with this transactional id
    #[arg(long, value_name = "ID")]
    transactional_id: Option<String>,
    /// Commit each transaction after this many milliseconds
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..))]
    transaction_duration_ms: Option<u64>,
    /// Number of initial records to exclude from the steady-state summary
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    warmup_records: u64,
    /// Interval between progress reports, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
    reporting_interval: u64,
}

impl KafkaProducerPerfTest {
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, _: &Context) -> Outcome {
        if self.warmup_records >= self.num_records {
            let why = "--warmup-records must be less than --num-records";
            return Err(Failure::new(Exit::Usage, "nothing would be measured", why));
        }
        let properties = ClientProperties::read(self.command_config.as_deref(), &self.properties)?;
        let Some(servers) = self.bootstrap_server.as_deref().or(properties.get("bootstrap.servers")) else {
            let why = "--bootstrap-server, or bootstrap.servers in the properties";
            return Err(Failure::new(Exit::Usage, "Missing required argument", why));
        };
        let options = ClusterOptions::of(servers).with(properties)?;
        let config = self.config(&options)?;
        let mut payloads = self.payloads()?;
        options.knock()?;
        let runtime = runtime(&options)?;
        let is_transactional = config.transactional_id.is_some();
        let client = spawn(&runtime, Producer::new(config, entropy()));
        watch(&runtime, &client);
        if self.warmup_records > 0 {
            print_line(&format!(
                "Warmup first {} records. Steady state results will print after the complete test summary.",
                self.warmup_records
            ));
        }
        let interval = Duration::from_millis(self.reporting_interval);
        let mut run =
            Run { client, sent: VecDeque::new(), all: Stats::new("", interval), steady: None, failed: None };
        let stop = StopRequest::for_client();
        let done = runtime.block_on(run.write(&self, &mut payloads, is_transactional, &stop));
        run.all.print_total();
        if let Some(steady) = &mut run.steady {
            steady.print_total();
        }
        done.and(stop.outcome())
    }

    fn config(&self, options: &ClusterOptions) -> Result<ProducerConfig, Failure> {
        let cluster = options.config("perf-producer-client")?;
        let mut config = ProducerConfig { cluster, ..ProducerConfig::default() };
        options.properties.producer(&mut config)?;
        if let Some(id) = &self.transactional_id {
            config.transactional_id = Some(id.as_str().into());
        }
        if self.transaction_duration_ms.is_some() && config.transactional_id.is_none() {
            config.transactional_id = Some(format!("performance-producer-{}", std::process::id()).into());
        }
        config.check().map_err(|why| Failure::new(Exit::Usage, "invalid producer configuration", why))?;
        Ok(config)
    }

    fn payloads(&self) -> Result<Payloads, Failure> {
        if let Some(size) = self.record_size {
            return Ok(Payloads::Random(size, Rng::new(0)));
        }
        let Some(file) = &self.payload_file else { return Ok(Payloads::Numbers(0)) };
        print_line(&format!("Reading payloads from: {}", file.display()));
        let delimiter = self.payload_delimiter.replace("\\n", "\n");
        let text = text::read(file)?;
        let pieces = text.split(delimiter.as_str()).filter(|piece| !piece.is_empty());
        let pieces: Vec<Bytes> = pieces.map(|piece| Bytes::copy_from_slice(piece.as_bytes())).collect();
        if pieces.is_empty() {
            let what = format!("cannot use {}", file.display());
            return Err(Failure::new(Exit::Usage, what, "it contains no payload"));
        }
        print_line(&format!("Number of records read: {}", pieces.len()));
        Ok(Payloads::Chosen(pieces, Rng::new(0)))
    }
}

/// What is written.
enum Payloads {
    /// Capital letters.
    Random(usize, Rng),
    Chosen(Vec<Bytes>, Rng),
    Numbers(u64),
}

impl Payloads {
    fn next(&mut self) -> Bytes {
        let below = |rng: &mut Rng, end: usize| {
            usize::try_from(rng.below(u64::try_from(end).expect("a length"))).expect("below a length")
        };
        match self {
            Self::Random(size, rng) => {
                (0..*size).map(|_| b"ABCDEFGHIJKLMNOPQRSTUVWXYZ"[below(rng, 26)]).collect()
            }
            Self::Chosen(pieces, rng) => pieces[below(rng, pieces.len())].clone(),
            Self::Numbers(next) => {
                *next += 1;
                Bytes::from((*next - 1).to_string())
            }
        }
    }
}

struct Run {
    client: Client<Producer>,
    /// When the records were sent that wait for their outcome, and how large they are. `None` for those that have it.
    sent: VecDeque<(u64, Option<(Instant, usize)>)>,
    all: Stats,
    steady: Option<Stats>,
    /// Why the first record was not written.
    failed: Option<String>,
}

impl Run {
    async fn write(
        &mut self,
        test: &KafkaProducerPerfTest,
        payloads: &mut Payloads,
        is_transactional: bool,
        stop: &StopRequest,
    ) -> Outcome {
        let topic: Str = test.topic.as_str().into();
        let transaction = Duration::from_millis(test.transaction_duration_ms.unwrap_or(3_000));
        let started = Instant::now();
        let mut began = None;
        if is_transactional {
            self.client.command(ProducerCommand::InitTransactions).await;
            self.decided().await?;
        }
        for index in 0..test.num_records {
            if test.throughput > 0.0 {
                let due = started + Duration::from_secs_f64(index as f64 / test.throughput);
                tokio::select! {
                    biased;
                    () = self.until(due) => {}
                    () = stop.requested() => {}
                }
            }
            if stop.is_requested() {
                break;
            }
            if index == test.warmup_records && index > 0 {
                self.all.is_quiet = true;
                self.steady = Some(Stats::new(" steady state", self.all.interval));
            }
            if is_transactional && began.is_none() {
                self.client.command(ProducerCommand::BeginTransaction).await;
                began = Some(Instant::now());
            }
            let value = payloads.next();
            self.sent.push_back((index, Some((Instant::now(), value.len()))));
            let record =
                ProducerRecord { topic: topic.clone(), value: Some(value), ..ProducerRecord::default() };
            self.client.command(ProducerCommand::Send(RecordId(index), record)).await;
            while let Some(outcome) = self.client.try_outcome() {
                self.on_outcome(&outcome);
            }
            while self.sent.len() >= UNDER_WAY_MAX {
                let Some(outcome) = self.client.outcome().await else { break };
                self.on_outcome(&outcome);
            }
            if began.is_some_and(|began: Instant| began.elapsed() >= transaction) {
                began = None;
                self.client.command(ProducerCommand::EndTransaction { commits: true }).await;
                self.decided().await?;
            }
        }
        if began.is_some() {
            self.client.command(ProducerCommand::EndTransaction { commits: true }).await;
            self.decided().await?;
        }
        self.client.command(ProducerCommand::Close).await;
        while let Some(outcome) = self.client.outcome().await {
            self.on_outcome(&outcome);
            if outcome == ProducerOutcome::Closed {
                break;
            }
        }
        match &self.failed {
            None => Ok(()),
            Some(why) => Err(Failure::new(Exit::Failure, "some records were not written", why)),
        }
    }

    /// Looks after outcomes until it is time for the next record.
    async fn until(&mut self, due: Instant) {
        while Instant::now() < due {
            tokio::select! {
                outcome = self.client.outcome() => match outcome {
                    Some(outcome) => self.on_outcome(&outcome),
                    None => return,
                },
                () = tokio::time::sleep_until(due.into()) => return,
            }
        }
    }

    /// Until the producer has its transactional id, or a transaction has ended.
    async fn decided(&mut self) -> Outcome {
        while let Some(outcome) = self.client.outcome().await {
            self.on_outcome(&outcome);
            match outcome {
                ProducerOutcome::Initialized | ProducerOutcome::TransactionEnded { .. } => return Ok(()),
                ProducerOutcome::TransactionFailed { error, .. } => {
                    return Err(Failure::new(Exit::Failure, "a transaction failed", error));
                }
                _ => {}
            }
        }
        Err(Failure::new(Exit::Failure, "cannot produce", "the producer stopped unexpectedly"))
    }

    fn on_outcome(&mut self, outcome: &ProducerOutcome) {
        let (ProducerOutcome::Delivered { record, .. } | ProducerOutcome::Failed { record, .. }) = outcome
        else {
            return;
        };
        let first = self.sent.front().map_or(record.0, |(first, _)| *first);
        let place = record.0.checked_sub(first).and_then(|index| usize::try_from(index).ok());
        let sent = place.and_then(|index| self.sent.get_mut(index)?.1.take());
        while self.sent.front().is_some_and(|(_, sent)| sent.is_none()) {
            self.sent.pop_front();
        }
        match outcome {
            ProducerOutcome::Failed { reason, .. } if self.failed.is_none() => {
                say(&format!("a record was not written: {reason}"));
                self.failed = Some(reason.to_string());
            }
            ProducerOutcome::Delivered { .. } => {
                let Some((at, bytes)) = sent else { return };
                let latency = at.elapsed();
                self.all.add(latency, bytes);
                if let Some(steady) = &mut self.steady {
                    steady.add(latency, bytes);
                }
            }
            _ => {}
        }
    }
}

/// Kafka's `ProducerPerformance.Stats`.
struct Stats {
    name: &'static str,
    interval: Duration,
    is_quiet: bool,
    started: Instant,
    latencies_ms: Vec<u64>,
    bytes: usize,
    window: Window,
}

struct Window {
    started: Instant,
    count: u64,
    bytes: usize,
    total_ms: u64,
    longest_ms: u64,
}

impl Window {
    fn new() -> Self {
        Self { started: Instant::now(), count: 0, bytes: 0, total_ms: 0, longest_ms: 0 }
    }
}

impl Stats {
    fn new(name: &'static str, interval: Duration) -> Self {
        let (started, window) = (Instant::now(), Window::new());
        Self { name, interval, is_quiet: false, started, latencies_ms: Vec::new(), bytes: 0, window }
    }

    fn add(&mut self, latency: Duration, bytes: usize) {
        let ms = u64::try_from(latency.as_millis()).unwrap_or(u64::MAX);
        self.latencies_ms.push(ms);
        self.bytes += bytes;
        let window = &mut self.window;
        window.count += 1;
        window.bytes += bytes;
        window.total_ms += ms;
        window.longest_ms = window.longest_ms.max(ms);
        if window.started.elapsed() >= self.interval {
            if !self.is_quiet {
                let (per_second, mb) = rates(window.count, window.bytes, window.started.elapsed());
                print_line(&format!(
                    "{} records sent, {per_second:.1} records/sec ({mb:.2} MB/sec), {:.1} ms avg latency, {:.1} ms max \
                     latency.",
                    window.count,
                    window.total_ms as f64 / window.count as f64,
                    window.longest_ms as f64
                ));
            }
            self.window = Window::new();
        }
    }

    fn print_total(&mut self) {
        self.latencies_ms.sort_unstable();
        let count = self.latencies_ms.len();
        let (per_second, mb) = rates(count as u64, self.bytes, self.started.elapsed());
        let at =
            |permille: usize| self.latencies_ms.get(count * permille / 1_000).copied().unwrap_or_default();
        let total: u64 = self.latencies_ms.iter().sum();
        print_line(&format!(
            "{count}{} records sent, {per_second:.6} records/sec ({mb:.2} MB/sec), {:.2} ms avg latency, {:.2} ms max \
             latency, {} ms 50th, {} ms 95th, {} ms 99th, {} ms 99.9th.",
            self.name,
            total as f64 / count.max(1) as f64,
            self.latencies_ms.last().copied().unwrap_or_default() as f64,
            at(500),
            at(950),
            at(990),
            at(999)
        ));
    }
}

/// Records and megabytes per second.
fn rates(records: u64, bytes: usize, elapsed: Duration) -> (f64, f64) {
    let seconds = elapsed.as_secs_f64().max(0.001);
    (records as f64 / seconds, bytes as f64 / seconds / f64::from(1 << 20))
}
