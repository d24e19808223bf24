//! `klamm perf`: how fast, and at what price.

mod machine;
mod read;
mod write;

use std::fs;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::produce::{AcksChoice, Compression};
use crate::connection::ClusterOptions;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{human_bytes, print_json, print_line};
use machine::Appends;

/// Measures throughput and latency of a broker.
#[derive(Debug, Args)]
pub struct Perf {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Measures producer throughput
    Produce(Load),
    /// Measures consumer throughput
    Consume(Read),
    /// Measures acknowledgement latency at a fixed produce rate
    Latency {
        #[command(flatten)]
        load: Load,
        /// Total records per second of all producers
        #[arg(long, default_value_t = 1_000)]
        rate: u64,
    },
    /// Measures how fast one core verifies the checksum of a 1 MiB batch; needs no broker
    Crc,
    /// Measures the latency of appending to a file and syncing it, at a fixed rate; needs no broker
    Disk(Appends),
}

/// What is common to all measurements.
#[derive(Clone, Debug, Args)]
struct Target {
    /// Topic
    topic: String,
    #[command(flatten)]
    cluster: ClusterOptions,
    /// Process id of a local broker; its CPU time and memory are reported too
    #[arg(long)]
    pid: Option<u32>,
}

/// What is written.
#[derive(Clone, Debug, Args)]
struct Load {
    #[command(flatten)]
    target: Target,
    /// Number of records
    #[arg(short = 'n', long, default_value_t = 100_000)]
    records: u64,
    /// Value size in bytes
    #[arg(short, long, default_value_t = 1_024)]
    size: usize,
    /// Number of distinct 8-byte keys, used in turn; 0 for records without a key
    #[arg(long, default_value_t = 0)]
    keys: u64,
    /// Batch size in bytes
    #[arg(long, default_value_t = 16_384)]
    batch_bytes: usize,
    /// Time to wait for more records before sending a batch, in milliseconds
    #[arg(long, default_value_t = 5)]
    linger_ms: u32,
    /// Required acknowledgements
    #[arg(long, value_enum, default_value_t = AcksChoice::All)]
    acks: AcksChoice,
    /// Compression codec
    #[arg(short = 'z', long, value_enum, default_value_t = Compression::None)]
    compression: Compression,
    /// Number of concurrent producers, each with its own connection
    #[arg(short, long, default_value_t = 1)]
    producers: u64,
    /// Disable idempotence
    #[arg(long)]
    no_idempotence: bool,
}

/// What is read.
#[derive(Clone, Debug, Args)]
struct Read {
    #[command(flatten)]
    target: Target,
    /// Number of records
    #[arg(short = 'n', long, default_value_t = 100_000)]
    records: u64,
    /// `fetch.max.bytes`
    #[arg(long, default_value_t = 52_428_800)]
    fetch_bytes: i32,
    /// `max.partition.fetch.bytes`
    #[arg(long, default_value_t = 1_048_576)]
    partition_bytes: i32,
}

impl Perf {
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, context: &Context) -> Outcome {
        match self.action {
            Action::Produce(load) => write::produce(context, &load, None),
            Action::Latency { load, rate } => write::produce(context, &load, Some(rate.max(1))),
            Action::Consume(read) => read::consume(context, &read),
            Action::Crc => {
                machine::verify(Duration::from_millis(500)).report(context, None, None);
                Ok(())
            }
            Action::Disk(appends) => {
                appends.run()?.report(context, None, None);
                Ok(())
            }
        }
    }
}

/// What a process has used so far, as Linux tells.
#[derive(Clone, Copy, Debug)]
struct Usage {
    cpu: Duration,
    resident_bytes: u64,
}

fn usage(pid: u32) -> Result<Usage, Failure> {
    let failure = |why: String| {
        Failure::new(Exit::Usage, format!("cannot inspect process {pid}"), why)
            .next("specify the process id of a local broker, or omit --pid")
    };
    let read = |file: &str| {
        fs::read_to_string(format!("/proc/{pid}/{file}")).map_err(|error| failure(error.to_string()))
    };
    parse_usage(&read("stat")?, &read("statm")?)
        .ok_or_else(|| failure("its statistics cannot be parsed".into()))
}

/// Source: proc(5): user and system time are the 14th and 15th field, in ticks of which Linux shows 100 per second;
/// resident pages of 4096 bytes are the second field of statm.
fn parse_usage(stat: &str, statm: &str) -> Option<Usage> {
    let after_name = &stat[stat.rfind(')')? + 1..];
    let mut fields = after_name.split_whitespace().skip(11);
    let ticks = fields.next()?.parse::<u64>().ok()? + fields.next()?.parse::<u64>().ok()?;
    let pages = statm.split_whitespace().nth(1)?.parse::<u64>().ok()?;
    Some(Usage { cpu: Duration::from_millis(ticks * 10), resident_bytes: pages * 4096 })
}

/// What was measured.
struct Measured {
    records: u64,
    bytes: u64,
    failed: u64,
    elapsed: Duration,
    /// Sorted, in microseconds; empty where latency has no meaning.
    latencies_us: Vec<u64>,
}

impl Measured {
    /// The latency that `permille` of the records did not exceed.
    fn percentile(&self, permille: usize) -> u64 {
        assert!(!self.latencies_us.is_empty(), "percentiles need records");
        let last = self.latencies_us.len() - 1;
        self.latencies_us[(last * permille).div_ceil(1000)]
    }

    fn report(&self, context: &Context, before: Option<Usage>, after: Option<Usage>) {
        let micros = u64::try_from(self.elapsed.as_micros()).unwrap_or(u64::MAX).max(1);
        let per_second = |amount: u64| {
            u64::try_from(u128::from(amount) * 1_000_000 / u128::from(micros)).unwrap_or(u64::MAX)
        };
        let (records_per_s, bytes_per_s) = (per_second(self.records), per_second(self.bytes));
        let cpu = before.zip(after).map(|(before, after)| after.cpu.saturating_sub(before.cpu));
        let percentiles = [("p50", 500), ("p90", 900), ("p99", 990), ("p99.9", 999), ("max", 1000)];
        let latency = || percentiles.map(|(name, permille)| (name, self.percentile(permille)));
        if context.is_json() {
            let mut report = json!({
                "records": self.records,
                "bytes": self.bytes,
                "failed": self.failed,
                "seconds": self.elapsed.as_secs_f64(),
                "records_per_second": records_per_s,
                "bytes_per_second": bytes_per_s,
            });
            if !self.latencies_us.is_empty() {
                let named = latency().map(|(name, us)| (name.to_owned(), json!(us)));
                report["latency_us"] = Value::Object(named.into_iter().collect());
            }
            if let (Some(cpu), Some(after)) = (cpu, after) {
                report["broker"] =
                    json!({"cpu_seconds": cpu.as_secs_f64(), "resident_bytes": after.resident_bytes});
            }
            print_json(&report);
            return;
        }
        print_line(&format!(
            "{} records, {} in {:.2} s: {records_per_s} records/s, {}/s",
            self.records,
            human_bytes(self.bytes),
            self.elapsed.as_secs_f64(),
            human_bytes(bytes_per_s),
        ));
        if !self.latencies_us.is_empty() {
            let shown = latency().map(|(name, us)| format!("{name} {}.{:03} ms", us / 1000, us % 1000));
            print_line(&format!("latency: {}", shown.join("  ")));
        }
        if let (Some(cpu), Some(after)) = (cpu, after) {
            let gigabytes = self.bytes as f64 / 1e9;
            let millions = self.records as f64 / 1e6;
            print_line(&format!(
                "broker: {:.2} s CPU, {:.2} s per GB, {:.2} s per million records, {} resident",
                cpu.as_secs_f64(),
                cpu.as_secs_f64() / gigabytes,
                cpu.as_secs_f64() / millions,
                human_bytes(after.resident_bytes),
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: CPU time is found whatever the process is called. Source: proc(5).
    #[test]
    fn the_statistics_of_a_process_are_read() {
        let stat = "42 (a (b) c) S 1 42 42 0 -1 4194560 1 0 0 0 150 50 0 0 20 0 5 0 100 1000 200 1 1";
        let usage = parse_usage(stat, "1000 200 30 1 0 50 0").expect("well-formed");
        assert_eq!((usage.cpu, usage.resident_bytes), (Duration::from_secs(2), 200 * 4096));
        assert!(parse_usage("nonsense", "").is_none());
    }

    /// Goal: percentiles of a known sample are exact.
    #[test]
    fn percentiles_are_exact() {
        let latencies_us = (1..=1000).collect();
        let measured = Measured { records: 1000, bytes: 0, failed: 0, elapsed: Duration::ZERO, latencies_us };
        assert_eq!(
            [500, 990, 999, 1000].map(|permille| measured.percentile(permille)),
            [501, 991, 1000, 1000]
        );
    }
}
