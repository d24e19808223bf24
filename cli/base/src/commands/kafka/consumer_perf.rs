//! `kafka-consumer-perf-test`.

use std::time::{Duration, Instant};

use clap::Args;
use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, GroupConfig, OffsetReset,
};
use klamm_wire::Str;

use super::{KafkaServer, TopicFilter, parse_property};
use crate::connection::{AdminSession, entropy, spawn, split};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;
use crate::stopping::StopRequest;
use crate::waiting::watch;
use crate::when::{now_ms, show_time};

/// Measures how fast records are read, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaConsumerPerfTest {
    #[command(flatten)]
    server: KafkaServer,
    /// Topic to consume
    #[arg(long, required_unless_present = "include")]
    topic: Option<String>,
    /// Regular expression of the topics to consume
    #[arg(long, conflicts_with = "topic")]
    include: Option<String>,
    /// Number of records
    #[arg(long, alias = "messages", value_name = "COUNT")]
    num_records: u64,
    /// Consumer group id [default: a generated id]
    #[arg(long)]
    group: Option<String>,
    /// Maximum bytes per partition in a fetch response
    #[arg(long, value_name = "BYTES", default_value_t = 1_048_576)]
    fetch_size: i32,
    /// A consumer property, such as client.id=x; overrides --command-config
    #[arg(long = "command-property", value_name = "NAME=VALUE", value_parser = parse_property)]
    properties: Vec<(String, String)>,
    /// Start at the log end instead of the earliest offset if the group has no committed offset
    #[arg(long)]
    from_latest: bool,
    /// Ignored: the operating system chooses the size
    #[arg(long, hide = true, value_name = "BYTES")]
    socket_buffer_size: Option<i64>,
    /// Ignored: client metrics are not available
    #[arg(long, hide = true)]
    print_metrics: bool,
    /// Print statistics at each reporting interval
    #[arg(long)]
    show_detailed_stats: bool,
    /// Exit if no record arrives for this many milliseconds
    #[arg(long, value_name = "MS", default_value_t = 10_000)]
    timeout: u64,
    /// Interval between progress reports, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
    reporting_interval: u64,
    /// Ignored: times are printed as 2026-01-31 12:00:00:000, in UTC
    #[arg(long, hide = true, value_name = "FORMAT")]
    date_format: Option<String>,
    /// Do not print the header
    #[arg(long)]
    hide_header: bool,
}

/// What was read by some moment.
#[derive(Clone, Copy, Default)]
struct Read {
    records: u64,
    bytes: usize,
    /// Without partitions, because the group was sharing them out.
    joining: Duration,
}

impl KafkaConsumerPerfTest {
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, _: &Context) -> Outcome {
        let options = self.server.options_with(&self.properties)?;
        let mut config = ConsumerConfig {
            cluster: options.config("perf-consumer-client")?,
            max_partition_fetch_bytes: self.fetch_size,
            auto_offset_reset: OffsetReset::Earliest,
            ..ConsumerConfig::default()
        };
        options.properties.consumer(&mut config)?;
        let drawn = || format!("perf-consumer-{}", std::process::id());
        if self.group.is_some() || config.group.is_none() {
            config.group = Some(GroupConfig::new(self.group.clone().unwrap_or_else(drawn).into()));
        }
        if self.from_latest {
            config.auto_offset_reset = OffsetReset::Latest;
        }
        let mut admin = AdminSession::open(&options)?;
        let topics = self.topics(&mut admin)?;
        if !self.hide_header {
            let first = if self.show_detailed_stats { "time, threadId" } else { "start.time, end.time" };
            print_line(&format!(
                "{first}, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, \
                 fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
            ));
        }
        let mut client = spawn(&admin.runtime, Consumer::new(config, entropy()));
        watch(&admin.runtime, &client);
        let (started, started_ms) = (Instant::now(), now_ms());
        let stop = StopRequest::for_client();
        let read = admin.runtime.block_on(async {
            client.command(ConsumerCommand::Subscribe(topics.into_iter().collect())).await;
            let read = self.read(&mut client, &stop).await;
            client.command(ConsumerCommand::Close).await;
            let closed =
                async { while !matches!(client.outcome().await, Some(ConsumerOutcome::Closed) | None) {} };
            // The group notices by itself.
            let _ = tokio::time::timeout(Duration::from_secs(5), closed).await;
            read
        })?;
        if !self.show_detailed_stats {
            let times = format!("{}, {}", kafka_time(started_ms), kafka_time(now_ms()));
            print_line(&figures(&times, read, read, started.elapsed()));
        }
        stop.outcome()
    }

    fn topics(&self, admin: &mut AdminSession) -> Result<Vec<Str>, Failure> {
        if let Some(topic) = &self.topic {
            return Ok(vec![topic.as_str().into()]);
        }
        let filter = TopicFilter::new(self.include.as_deref())?;
        let (topics, _) = split("", admin.describe_topics(None)?, Str::to_string);
        let matching = filter.select(topics)?.into_iter().filter(|(_, topic)| !topic.is_internal);
        let matching: Vec<Str> = matching.map(|(name, _)| name).collect();
        match matching.is_empty() {
            true => Err(Failure::new(Exit::Failure, "nothing to consume", "no topic matches --include")),
            false => Ok(matching),
        }
    }

    async fn read(
        &self,
        client: &mut klamm_net::client::Client<Consumer>,
        stop: &StopRequest,
    ) -> Result<Read, Failure> {
        let interval = Duration::from_millis(self.reporting_interval);
        let (mut read, mut reported) = (Read::default(), Read::default());
        let (mut last, mut reported_at) = (Instant::now(), Instant::now());
        let mut without_partitions = Some(Instant::now());
        while read.records < self.num_records && !stop.is_requested() {
            if last.elapsed() > Duration::from_millis(self.timeout) {
                print_line(&format!(
                    "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can \
                     use the --timeout option to increase the timeout.",
                    self.timeout
                ));
                break;
            }
            client.command(ConsumerCommand::Poll { max_records: 500, timeout_ms: 100 }).await;
            loop {
                match client.outcome().await {
                    Some(ConsumerOutcome::Polled(records)) => {
                        read.records += records.len() as u64;
                        read.bytes += records.iter().map(|record| record.payload_bytes()).sum::<usize>();
                        if !records.is_empty() {
                            last = Instant::now();
                        }
                        break;
                    }
                    Some(ConsumerOutcome::Assigned(_)) => {
                        read.joining +=
                            without_partitions.take().map_or(Duration::ZERO, |since| since.elapsed());
                    }
                    Some(ConsumerOutcome::Revoked(_) | ConsumerOutcome::Lost(_)) => {
                        without_partitions.get_or_insert_with(Instant::now);
                    }
                    Some(ConsumerOutcome::Error(error)) => {
                        return Err(Failure::new(Exit::Failure, "cannot consume", error));
                    }
                    Some(_) => {}
                    None => {
                        return Err(Failure::new(
                            Exit::Failure,
                            "cannot consume",
                            "the consumer stopped unexpectedly",
                        ));
                    }
                }
            }
            if self.show_detailed_stats && reported_at.elapsed() >= interval {
                let since = Read {
                    records: read.records - reported.records,
                    bytes: read.bytes - reported.bytes,
                    joining: read.joining - reported.joining,
                };
                print_line(&figures(
                    &format!("{}, 0", kafka_time(now_ms())),
                    read,
                    since,
                    reported_at.elapsed(),
                ));
                (reported, reported_at) = (read, Instant::now());
            }
        }
        Ok(read)
    }
}

/// A line of numbers: what was read altogether, and how fast since the last line.
fn figures(times: &str, all: Read, since: Read, elapsed: Duration) -> String {
    let mb = |bytes: usize| bytes as f64 / f64::from(1 << 20);
    let fetching = elapsed.saturating_sub(since.joining);
    let per_second = |amount: f64, time: Duration| amount / time.as_secs_f64().max(0.001);
    format!(
        "{times}, {:.4}, {:.4}, {}, {:.4}, {}, {}, {:.4}, {:.4}",
        mb(all.bytes),
        per_second(mb(since.bytes), elapsed),
        all.records,
        per_second(since.records as f64, elapsed),
        since.joining.as_millis(),
        fetching.as_millis(),
        per_second(mb(since.bytes), fetching),
        per_second(since.records as f64, fetching)
    )
}

/// `yyyy-MM-dd HH:mm:ss:SSS`.
pub(super) fn kafka_time(ms: i64) -> String {
    show_time(ms).replace('T', " ").replace('.', ":").replace('Z', "")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: scripts that read the columns find the same ones. Source: `ConsumerPerformanceTest`.
    #[test]
    fn figures_stand_in_kafkas_columns() {
        let read = Read { records: 1_000, bytes: 2 << 20, joining: Duration::from_secs(1) };
        let line = figures("a, b", read, read, Duration::from_secs(2));
        assert_eq!(line, "a, b, 2.0000, 1.0000, 1000, 500.0000, 1000, 1000, 2.0000, 1000.0000");
        assert_eq!(kafka_time(1_709_164_800_123), "2024-02-29 00:00:00:123");
    }
}
