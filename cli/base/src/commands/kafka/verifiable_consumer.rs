//! `kafka-verifiable-consumer`.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, ConsumerRecord, GroupConfig,
};
use klamm_core::types::TopicPartition;
use klamm_net::client::Client;
use klamm_wire::ErrorCode;
use serde_json::{Value, json};

use super::KafkaServer;
use super::verifiable_producer::event;
use crate::commands::serve::signals::Signals;
use crate::connection::{entropy, runtime, spawn};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::waiting::watch;

/// How long the group may take to hear that the consumer leaves.
const FAREWELL: Duration = Duration::from_secs(5);

/// Reads a topic as a member of a group and says what happens, a line of JSON for each event, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaVerifiableConsumer {
    #[command(flatten)]
    server: KafkaServer,
    /// Topic to consume
    #[arg(long)]
    topic: String,
    /// Consumer group id
    #[arg(long, value_name = "GROUP")]
    group_id: String,
    /// Join as a static member, which keeps its partitions during a restart
    #[arg(long, value_name = "NAME")]
    group_instance_id: Option<String>,
    /// Only `classic` is supported; it can join a group that uses the consumer protocol
    #[arg(long, value_name = "PROTOCOL", default_value = "classic")]
    group_protocol: String,
    /// Ignored: it applies only to the consumer protocol
    #[arg(long, hide = true, value_name = "ASSIGNOR")]
    group_remote_assignor: Option<String>,
    /// Number of records; -1 for no limit
    #[arg(long, value_name = "COUNT", default_value_t = -1, allow_negative_numbers = true)]
    max_messages: i64,
    /// Session timeout in milliseconds
    #[arg(long, value_name = "MS")]
    session_timeout: Option<u32>,
    /// Commit offsets periodically instead of after each poll
    #[arg(long)]
    enable_autocommit: bool,
    /// Start position without a committed offset: earliest, latest or none
    #[arg(long, value_name = "WHERE", default_value = "earliest")]
    reset_policy: String,
    /// Partition assignor: range, roundrobin, sticky, cooperative-sticky, or the name of Kafka's class
    #[arg(long, value_name = "STRATEGY", default_value = "range")]
    assignment_strategy: String,
}

impl KafkaVerifiableConsumer {
    /// Kafka: `VerifiableConsumer`.
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, context: &Context) -> Outcome {
        // `--verbose` belongs to all commands; here it also prints each record.
        let is_verbose = context.verbose > 0;
        if !self.group_protocol.eq_ignore_ascii_case("classic") {
            let what = format!("cannot join with the protocol `{}`", self.group_protocol);
            return Err(Failure::new(
                Exit::Usage,
                what,
                "this consumer supports only `classic`, which can join groups of either protocol",
            ));
        }
        let mut own = vec![
            ("auto.offset.reset".to_owned(), self.reset_policy.clone()),
            ("partition.assignment.strategy".to_owned(), self.assignment_strategy.clone()),
            ("enable.auto.commit".to_owned(), self.enable_autocommit.to_string()),
            ("group.id".to_owned(), self.group_id.clone()),
        ];
        own.extend(self.session_timeout.map(|ms| ("session.timeout.ms".to_owned(), ms.to_string())));
        own.extend(self.group_instance_id.clone().map(|id| ("group.instance.id".to_owned(), id)));
        let options = self.server.options_with(&own)?;
        let mut config = ConsumerConfig {
            cluster: options.config("verifiable-consumer")?,
            group: Some(GroupConfig::new(self.group_id.as_str().into())),
            ..ConsumerConfig::default()
        };
        options.properties.consumer(&mut config)?;
        options.knock()?;
        let runtime = runtime(&options)?;
        let mut client = spawn(&runtime, Consumer::new(config, entropy()));
        watch(&runtime, &client);
        runtime.block_on(async {
            let mut signals = Signals::new()
                .map_err(|error| Failure::new(Exit::Failure, "cannot install signal handlers", error))?;
            event("startup_complete", json!({}));
            client.command(ConsumerCommand::Subscribe([self.topic.as_str().into()].into())).await;
            let done = tokio::select! {
                done = self.read(&mut client, is_verbose) => done,
                () = signals.next() => {
                    event("shutdown_requested", json!({}));
                    Ok(())
                }
            };
            client.command(ConsumerCommand::Close).await;
            let closed = async {
                while let Some(outcome) = client.outcome().await {
                    tell(&outcome);
                    if outcome == ConsumerOutcome::Closed {
                        break;
                    }
                }
            };
            // The group notices by itself.
            let _ = tokio::time::timeout(FAREWELL, closed).await;
            event("shutdown_complete", json!({}));
            done
        })
    }

    async fn read(&self, client: &mut Client<Consumer>, is_verbose: bool) -> Outcome {
        let mut left = u64::try_from(self.max_messages).unwrap_or(u64::MAX);
        while left > 0 {
            let max_records = usize::try_from(left.min(500)).expect("at most 500");
            client.command(ConsumerCommand::Poll { max_records, timeout_ms: 1_000 }).await;
            let records = loop {
                match next(client).await? {
                    ConsumerOutcome::Polled(records) => break records,
                    outcome => tell(&outcome),
                }
            };
            if records.is_empty() {
                continue;
            }
            left -= records.len() as u64;
            let next_offsets = tell_records(&records, is_verbose);
            if !self.enable_autocommit {
                client.command(ConsumerCommand::Commit(Some(next_offsets))).await;
                loop {
                    let outcome = next(client).await?;
                    tell(&outcome);
                    if matches!(outcome, ConsumerOutcome::Committed { automatic: false, .. }) {
                        break;
                    }
                }
            }
        }
        Ok(())
    }
}

/// Returns where each partition goes on.
fn tell_records(records: &[ConsumerRecord], is_verbose: bool) -> BTreeMap<TopicPartition, i64> {
    let mut parts: BTreeMap<&TopicPartition, Vec<&ConsumerRecord>> = BTreeMap::new();
    for record in records {
        parts.entry(&record.partition).or_default().push(record);
    }
    let text =
        |bytes: &Option<bytes::Bytes>| bytes.as_ref().map(|it| String::from_utf8_lossy(it).into_owned());
    for record in parts.values().flatten().filter(|_| is_verbose) {
        let TopicPartition { topic, partition } = &record.partition;
        let shown = json!({
            "key": text(&record.key), "value": text(&record.value), "topic": **topic, "partition": partition,
            "offset": record.offset,
        });
        event("record_data", shown);
    }
    let ends = |of: &[&ConsumerRecord]| (of[0].offset, of[of.len() - 1].offset);
    let summary = |(name, of): (&&TopicPartition, &Vec<&ConsumerRecord>)| {
        let (first, last) = ends(of);
        json!({
            "topic": *name.topic, "partition": name.partition, "count": of.len(), "minOffset": first,
            "maxOffset": last,
        })
    };
    let partitions: Vec<Value> = parts.iter().map(summary).collect();
    event("records_consumed", json!({ "count": records.len(), "partitions": partitions }));
    parts.into_iter().map(|(name, of)| (name.clone(), ends(&of).1 + 1)).collect()
}

async fn next(client: &mut Client<Consumer>) -> Result<ConsumerOutcome, Failure> {
    match client.outcome().await {
        Some(ConsumerOutcome::Error(error)) => Err(Failure::new(Exit::Failure, "cannot consume", error)),
        Some(outcome) => Ok(outcome),
        None => Err(Failure::new(Exit::Failure, "cannot consume", "the consumer stopped unexpectedly")),
    }
}

fn tell(outcome: &ConsumerOutcome) {
    let named = |partitions: &[TopicPartition]| -> Vec<Value> {
        partitions.iter().map(|it| json!({ "topic": *it.topic, "partition": it.partition })).collect()
    };
    match outcome {
        ConsumerOutcome::Assigned(partitions) => {
            event("partitions_assigned", json!({ "partitions": named(partitions) }));
        }
        ConsumerOutcome::Revoked(partitions) | ConsumerOutcome::Lost(partitions) => {
            event("partitions_revoked", json!({ "partitions": named(partitions) }));
        }
        ConsumerOutcome::Committed { offsets, error, automatic: false } => {
            let offset = |(name, offset): (&TopicPartition, &i64)| json!({ "topic": *name.topic, "partition": name.partition, "offset": offset });
            let offsets: Vec<Value> = offsets.iter().map(offset).collect();
            let mut told = json!({ "offsets": offsets, "success": *error == ErrorCode::NONE });
            if *error != ErrorCode::NONE {
                told["error"] = error.to_string().into();
            }
            event("offsets_committed", told);
        }
        _ => {}
    }
}
