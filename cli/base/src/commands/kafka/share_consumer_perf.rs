//! `kafka-share-consumer-perf-test`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use klamm_client::consumer::ConsumerRecord;
use klamm_client::share::{ShareCommand, ShareConsumer, ShareOutcome};
use klamm_net::client::Client;

use super::consumer_perf::kafka_time;
use super::{KafkaServer, parse_property};
use crate::connection::{entropy, runtime, spawn};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;
use crate::sharing;
use crate::stopping::StopRequest;
use crate::waiting::watch;
use crate::when::now_ms;

/// Measures how fast a share group reads, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaShareConsumerPerfTest {
    #[command(flatten)]
    server: KafkaServer,
    /// Topic to consume
    #[arg(long)]
    topic: String,
    /// Number of records
    #[arg(long, alias = "messages", value_name = "COUNT")]
    num_records: u64,
    /// Share group id
    #[arg(long, default_value = "perf-share-consumer")]
    group: String,
    /// Number of share consumers
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    threads: u16,
    /// Maximum bytes in a fetch response
    #[arg(long, value_name = "BYTES", default_value_t = 1_048_576)]
    fetch_size: i32,
    /// Exit if no record arrives for this many milliseconds
    #[arg(long, value_name = "MS", default_value_t = 10_000)]
    timeout: u64,
    /// Print statistics at each reporting interval
    #[arg(long)]
    show_detailed_stats: bool,
    /// Print statistics for each consumer at the end
    #[arg(long)]
    show_consumer_stats: bool,
    /// Interval between progress reports, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
    reporting_interval: u64,
    /// Do not print the header
    #[arg(long)]
    hide_header: bool,
    /// A consumer property, such as client.id=x; overrides --command-config
    #[arg(long = "command-property", value_name = "NAME=VALUE", value_parser = parse_property)]
    properties: Vec<(String, String)>,
    /// Ignored: the operating system chooses the size
    #[arg(long, hide = true, value_name = "BYTES")]
    socket_buffer_size: Option<i64>,
    /// Ignored: client metrics are not available
    #[arg(long, hide = true)]
    print_metrics: bool,
    /// Ignored: times are printed as 2026-01-31 12:00:00:000, in UTC
    #[arg(long, hide = true, value_name = "FORMAT")]
    date_format: Option<String>,
}

/// What was read by some moment.
#[derive(Clone, Copy, Default)]
struct Read {
    records: u64,
    bytes: u64,
}

impl KafkaShareConsumerPerfTest {
    /// Kafka: `ShareConsumerPerformance`.
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, _: &Context) -> Outcome {
        let options = self.server.options_with(&self.properties)?;
        let mut config = sharing::config(&options, "perf-share-consumer-client", &self.group)?;
        config.fetch_max_bytes = self.fetch_size;
        options.knock()?;
        let runtime = runtime(&options)?;
        if !self.hide_header {
            print_line(
                "start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms",
            );
        }
        let client_id = config.cluster.client_id.clone();
        let (started, started_ms, all) = (Instant::now(), now_ms(), Arc::new(AtomicU64::new(0)));
        let (test, stop) = (Arc::new(self), StopRequest::for_client());
        let members: Vec<_> = (1..=test.threads)
            .map(|number| {
                let client = spawn(&runtime, ShareConsumer::new(config.clone(), entropy()));
                watch(&runtime, &client);
                let (test, all, stop) = (test.clone(), all.clone(), stop.clone());
                runtime.spawn(async move { test.read(client, number, &all, &stop).await })
            })
            .collect();
        let mut total = Read::default();
        for (number, member) in (1..).zip(members) {
            let ended = |error| Failure::new(Exit::Failure, "cannot consume", error);
            let read = runtime.block_on(member).map_err(ended)??;
            total = Read { records: total.records + read.records, bytes: total.bytes + read.bytes };
            if test.show_consumer_stats {
                let figures = figures(started_ms, read, read, started.elapsed());
                print_line(&format!(
                    "Share consumer {number} having client id {client_id} consumption metrics- {figures}"
                ));
            }
        }
        if total.records < test.num_records && !stop.is_requested() {
            print_line(&format!(
                "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can \
                 use the --timeout option to increase the timeout.",
                test.timeout
            ));
        }
        print_line(&figures(started_ms, total, total, started.elapsed()));
        stop.outcome()
    }

    async fn read(
        &self,
        mut client: Client<ShareConsumer>,
        number: u16,
        all: &AtomicU64,
        stop: &StopRequest,
    ) -> Result<Read, Failure> {
        client.command(ShareCommand::Subscribe([self.topic.as_str().into()].into())).await;
        let interval = Duration::from_millis(self.reporting_interval);
        let (mut read, mut last) = (Read::default(), Instant::now());
        let (mut reported, mut reported_at, mut reported_ms) = (read, last, now_ms());
        while all.load(Ordering::Relaxed) < self.num_records
            && !stop.is_requested()
            && last.elapsed() <= Duration::from_millis(self.timeout)
        {
            client.command(ShareCommand::Poll { max_records: 500, timeout_ms: 100 }).await;
            let records = loop {
                if let ShareOutcome::Polled(records) = sharing::next(&mut client).await? {
                    break records;
                }
            };
            if !records.is_empty() {
                last = Instant::now();
            }
            all.fetch_add(records.len() as u64, Ordering::Relaxed);
            read.records += records.len() as u64;
            read.bytes +=
                records.iter().map(|it| ConsumerRecord::payload_bytes(&it.record) as u64).sum::<u64>();
            if self.show_detailed_stats && reported_at.elapsed() >= interval {
                let since =
                    Read { records: read.records - reported.records, bytes: read.bytes - reported.bytes };
                let figures = figures(reported_ms, read, since, reported_at.elapsed());
                print_line(&format!("{figures} for share consumer {number}"));
                (reported, reported_at, reported_ms) = (read, Instant::now(), now_ms());
            }
        }
        sharing::close(&mut client, |_| {}).await;
        Ok(read)
    }
}

/// A line of numbers: what was read altogether, and how fast since the last line.
fn figures(started_ms: i64, all: Read, since: Read, elapsed: Duration) -> String {
    let mb = |bytes: u64| bytes as f64 / f64::from(1 << 20);
    let seconds = elapsed.as_secs_f64().max(0.001);
    format!(
        "{}, {}, {:.4}, {:.4}, {:.4}, {}, {}",
        kafka_time(started_ms),
        kafka_time(now_ms()),
        mb(all.bytes),
        mb(since.bytes) / seconds,
        since.records as f64 / seconds,
        all.records,
        elapsed.as_millis()
    )
}
