//! Reads ranges of offsets with bounded memory, and knows exactly how far it got.

use std::collections::BTreeMap;
use std::time::Instant;

use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, ConsumerRecord, OffsetReset, StartAt,
};
use klamm_client::{ClientEffect, ClientInput, ClientMachine};
use klamm_core::time::{Now, Timestamp};
use klamm_core::types::{Offset, TopicPartition};
use klamm_net::client::Client;
use klamm_wire::Str;

use klamm_cli_base::connection::{ClusterOptions, Runtime, entropy, runtime, spawn};
use klamm_cli_base::exit::{Exit, Failure};

const POLL_MS: u32 = 50;
/// What one fetch returns, over all partitions.
const FETCH_BYTES: usize = 8 << 20;
/// Partitions that are read at the same time. With more, each would get too small a share of a fetch for its batches.
const PARTITIONS_MAX: usize = 32;

/// The offsets from the first up to the second, which is excluded, by partition.
pub(crate) type Ranges = BTreeMap<i32, (Offset, Offset)>;

/// A consumer that reports its positions with each outcome. Records alone do not show that a range was read to its end: compaction
/// and transaction markers leave gaps.
struct Positioned(Consumer);

impl ClientMachine for Positioned {
    type Command = ConsumerCommand;
    type Outcome = (ConsumerOutcome, Vec<(i32, Offset)>);

    fn handle(
        &mut self,
        now: Now,
        input: ClientInput<ConsumerCommand>,
        fx: &mut Vec<ClientEffect<Self::Outcome>>,
    ) {
        let mut effects = Vec::new();
        self.0.handle(now, input, &mut effects);
        let position = |name: &TopicPartition| Some((name.partition, self.0.position(name)?));
        fx.extend(effects.into_iter().map(|effect| match effect {
            ClientEffect::Outcome(outcome) => {
                ClientEffect::Outcome((outcome, self.0.assignment().filter_map(position).collect()))
            }
            ClientEffect::Connect(node) => ClientEffect::Connect(node),
            ClientEffect::Send(node, request) => ClientEffect::Send(node, request),
            ClientEffect::Disconnect(node) => ClientEffect::Disconnect(node),
            ClientEffect::Refused(node, error) => ClientEffect::Refused(node, error),
        }));
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.0.next_deadline()
    }
}

/// A consumer of one topic.
pub(super) struct Scanner {
    client: Client<Positioned>,
    runtime: Runtime,
    topic: Str,
}

impl Scanner {
    /// For a search of so many partitions.
    pub(super) fn open(options: &ClusterOptions, topic: &Str, partitions: usize) -> Result<Self, Failure> {
        let per_partition = (FETCH_BYTES / partitions.clamp(1, PARTITIONS_MAX)).min(1 << 20);
        let config = ConsumerConfig {
            cluster: options.config(crate::CLIENT_ID)?,
            // Retention may delete the start of a range while it is read.
            auto_offset_reset: OffsetReset::Earliest,
            fetch_max_wait_ms: 2,
            fetch_max_bytes: i32::try_from(FETCH_BYTES).expect("a few megabytes"),
            max_partition_fetch_bytes: i32::try_from(per_partition).expect("at most a megabyte"),
            // A page needs several copies of a record, in the broker's process.
            max_decompressed_bytes: 32 << 20,
            max_partition_decompressed_bytes: 4 * per_partition,
            ..ConsumerConfig::default()
        };
        let runtime = runtime(options)?;
        let client = spawn(&runtime, Positioned(Consumer::new(config, entropy())));
        Ok(Self { client, runtime, topic: topic.clone() })
    }

    /// Passes each record in the ranges to `take`, in the order of its partition. If `take` returns `false`, that record and the rest
    /// of its range are dropped. Returns the parts of the other ranges that were not read by the deadline.
    pub(super) fn scan(
        &mut self,
        ranges: Ranges,
        deadline: Instant,
        take: &mut dyn FnMut(&ConsumerRecord) -> bool,
    ) -> Result<Ranges, Failure> {
        let (ranges, mut unread) = (Vec::from_iter(ranges), Ranges::new());
        for some in ranges.chunks(PARTITIONS_MAX) {
            unread.extend(self.scan_together(some.iter().copied().collect(), deadline, take)?);
        }
        Ok(unread)
    }

    fn scan_together(
        &mut self,
        mut left: Ranges,
        deadline: Instant,
        take: &mut dyn FnMut(&ConsumerRecord) -> bool,
    ) -> Result<Ranges, Failure> {
        let Self { client, runtime, topic } = self;
        let name = |partition: i32| TopicPartition { topic: topic.clone(), partition };
        let failed = |why: &dyn std::fmt::Display| {
            Failure::new(Exit::Failure, format!("cannot read topic {topic}"), why)
        };
        runtime.block_on(async {
            let starts = left.iter().map(|(partition, (from, _))| (name(*partition), StartAt::Offset(*from)));
            client.command(ConsumerCommand::Assign(starts.collect())).await;
            while !left.is_empty() && Instant::now() < deadline {
                client.command(ConsumerCommand::Poll { max_records: 2_000, timeout_ms: POLL_MS }).await;
                let (records, positions) = loop {
                    match client.outcome().await {
                        Some((ConsumerOutcome::Polled(records), positions)) => break (records, positions),
                        Some((ConsumerOutcome::Error(error), _)) => return Err(failed(&error)),
                        Some(_) => {}
                        None => return Err(failed(&"the consumer has stopped")),
                    }
                };
                for record in records {
                    if let Some((from, to)) = left.get_mut(&record.partition.partition)
                        && (*from..*to).contains(&record.offset)
                    {
                        *from = if take(&record) { record.offset + 1 } else { *to };
                    }
                }
                for (partition, position) in positions {
                    left.entry(partition).and_modify(|(from, _)| *from = position.max(*from));
                }
                let done: Vec<_> = left.extract_if(.., |_, (from, to)| from >= to).collect();
                for (partition, (_, to)) in done {
                    // The seek releases what was fetched ahead.
                    client.command(ConsumerCommand::Seek(name(partition), StartAt::Offset(to))).await;
                    client.command(ConsumerCommand::Pause(vec![name(partition)])).await;
                }
            }
            client.command(ConsumerCommand::Assign(Vec::new())).await;
            Ok(left)
        })
    }
}
