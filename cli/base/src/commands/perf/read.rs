//! One consumer that reads as fast as records come.

use std::time::{Duration, Instant};

use klamm_client::consumer::{ConsumerConfig, OffsetReset, StartAt};
use klamm_core::types::TopicPartition;
use klamm_net_client::Consumer;

use super::{Measured, Read, usage};
use crate::connection::AdminSession;
use crate::consuming::{cannot_consume, start};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::groups::select_partitions;

pub(super) fn consume(context: &Context, read: &Read) -> Outcome {
    let mut admin = AdminSession::open(&read.target.cluster)?;
    let partitions = select_partitions(&mut admin, std::slice::from_ref(&read.target.topic))?;
    let starts: Vec<(TopicPartition, StartAt)> =
        partitions.into_iter().map(|partition| (partition, StartAt::Earliest)).collect();
    let config = ConsumerConfig {
        cluster: read.target.cluster.config("klamm-perf")?,
        auto_offset_reset: OffsetReset::Earliest,
        fetch_max_bytes: read.fetch_bytes,
        max_partition_fetch_bytes: read.partition_bytes,
        ..ConsumerConfig::default()
    };
    let before = read.target.pid.map(usage).transpose()?;
    let mut consumer = start(&admin.runtime, config, 5_000)?;
    let silence = Duration::from_millis(read.target.cluster.timeout_ms().into());
    let measured = admin.runtime.block_on(count_records(&mut consumer, starts, read.records, silence))?;
    let after = read.target.pid.map(usage).transpose()?;
    measured.report(context, before, after);
    Ok(())
}

async fn count_records(
    consumer: &mut Consumer,
    starts: Vec<(TopicPartition, StartAt)>,
    wanted: u64,
    silence: Duration,
) -> Result<Measured, Failure> {
    let started = Instant::now();
    let mut last = started;
    let mut measured =
        Measured { records: 0, bytes: 0, failed: 0, elapsed: Duration::ZERO, latencies_us: Vec::new() };
    consumer.assign(starts).map_err(cannot_consume)?;
    while measured.records < wanted {
        let records = consumer.poll_timeout(Duration::from_millis(500)).await.map_err(cannot_consume)?;
        for record in &records {
            measured.records += 1;
            measured.bytes += u64::try_from(record.payload_bytes()).expect("a size fits");
        }
        if !records.is_empty() {
            last = Instant::now();
        }
        if last.elapsed() > silence {
            let what = format!("only {} of {wanted} records arrived", measured.records);
            let why = format!("no record arrived for {} s", silence.as_secs());
            return Err(Failure::new(Exit::Failure, what, why)
                .next("produce records first with `klamm perf produce`"));
        }
    }
    measured.elapsed = last - started;
    Ok(measured)
}
