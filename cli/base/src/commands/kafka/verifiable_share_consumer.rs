//! `kafka-verifiable-share-consumer`.

use std::collections::BTreeMap;

use clap::Args;
use klamm_client::admin::{ConfigChange, ConfigResource, ConfigResourceType};
use klamm_client::share::{ShareCommand, ShareConsumer, ShareOutcome, SharedRecord};
use klamm_core::types::TopicPartition;
use klamm_net::client::Client;
use klamm_wire::ErrorCode;
use serde_json::{Value, json};

use super::KafkaServer;
use super::verifiable_producer::event;
use crate::commands::serve::signals::Signals;
use crate::connection::{AdminSession, all_or_failure, entropy, spawn};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::sharing;
use crate::waiting::watch;

/// Reads a topic as a member of a share group and says what happens, a line of JSON for each event, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaVerifiableShareConsumer {
    #[command(flatten)]
    server: KafkaServer,
    /// Topic to consume
    #[arg(long)]
    topic: String,
    /// Share group id
    #[arg(long, value_name = "GROUP")]
    group_id: String,
    /// Exit after this many accepted records; -1 for no limit
    #[arg(long, value_name = "COUNT", default_value_t = -1, allow_negative_numbers = true)]
    max_messages: i64,
    /// auto, sync or async; in every mode, records are accepted with the next poll
    #[arg(long, value_name = "MODE", default_value = "auto", value_parser = ["auto", "sync", "async"])]
    acknowledgement_mode: String,
    /// Start position of a new share group: earliest or latest
    #[arg(long, value_name = "WHERE")]
    offset_reset_strategy: Option<String>,
}

impl KafkaVerifiableShareConsumer {
    /// Kafka: `VerifiableShareConsumer`.
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, context: &Context) -> Outcome {
        // `--verbose` belongs to all commands; here it also prints each record.
        let is_verbose = context.verbose > 0;
        let options = self.server.options()?;
        let config = sharing::config(&options, "verifiable-share-consumer", &self.group_id)?;
        let mut admin = AdminSession::open(&options)?;
        event("startup_complete", json!({}));
        if let Some(strategy) = self.offset_reset_strategy.as_deref().filter(|it| !it.is_empty()) {
            let group =
                ConfigResource { kind: ConfigResourceType::Group, name: self.group_id.as_str().into() };
            let change = ConfigChange::Set("share.auto.offset.reset".into(), strategy.into());
            all_or_failure("cannot set share.auto.offset.reset", admin.alter_configs(group, vec![change])?)?;
            event("offset_reset_strategy_set", json!({ "offsetResetStrategy": strategy }));
        }
        let mut client = spawn(&admin.runtime, ShareConsumer::new(config, entropy()));
        watch(&admin.runtime, &client);
        admin.runtime.block_on(async {
            let mut signals = Signals::new()
                .map_err(|error| Failure::new(Exit::Failure, "cannot install signal handlers", error))?;
            client.command(ShareCommand::Subscribe([self.topic.as_str().into()].into())).await;
            let done = tokio::select! {
                done = self.read(&mut client, is_verbose) => done,
                () = signals.next() => Ok(()),
            };
            sharing::close(&mut client, |outcome| {
                tell(outcome);
            })
            .await;
            event("shutdown_complete", json!({}));
            done
        })
    }

    async fn read(&self, client: &mut Client<ShareConsumer>, is_verbose: bool) -> Outcome {
        let end = u64::try_from(self.max_messages).unwrap_or(u64::MAX);
        let mut accepted = 0;
        while accepted < end {
            let max_records = usize::try_from((end - accepted).min(500)).expect("at most 500");
            client.command(ShareCommand::Poll { max_records, timeout_ms: 1_000 }).await;
            loop {
                match sharing::next(client).await? {
                    ShareOutcome::Polled(records) => {
                        tell_records(&records, is_verbose);
                        break;
                    }
                    outcome => accepted += tell(&outcome),
                }
            }
        }
        Ok(())
    }
}

fn tell_records(records: &[SharedRecord], is_verbose: bool) {
    if records.is_empty() {
        return;
    }
    let mut offsets: BTreeMap<&TopicPartition, Vec<i64>> = BTreeMap::new();
    for SharedRecord { record, .. } in records {
        offsets.entry(&record.partition).or_default().push(record.offset);
        if is_verbose {
            let text = |bytes: &Option<bytes::Bytes>| {
                bytes.as_ref().map(|it| String::from_utf8_lossy(it).into_owned())
            };
            let TopicPartition { topic, partition } = &record.partition;
            let shown = json!({
                "key": text(&record.key), "value": text(&record.value), "topic": **topic, "partition": partition,
                "offset": record.offset,
            });
            event("record_data", shown);
        }
    }
    let partitions: Vec<Value> = offsets.into_iter().map(|(name, offsets)| summary(name, &offsets)).collect();
    event("records_consumed", json!({ "count": records.len(), "partitions": partitions }));
}

fn summary(name: &TopicPartition, offsets: &[i64]) -> Value {
    json!({ "topic": *name.topic, "partition": name.partition, "count": offsets.len(), "offsets": offsets })
}

/// Returns how many records were accepted for good.
fn tell(outcome: &ShareOutcome) -> u64 {
    let ShareOutcome::Decided { partition, offsets, error } = outcome else { return 0 };
    let offsets: Vec<i64> = offsets.iter().flat_map(|(first, last)| *first..=*last).collect();
    let mut told = json!({
        "count": offsets.len(), "partitions": [summary(partition, &offsets)], "success": *error == ErrorCode::NONE,
    });
    if *error != ErrorCode::NONE {
        told["error"] = error.to_string().into();
    }
    event("offsets_acknowledged", told);
    if *error == ErrorCode::NONE { offsets.len() as u64 } else { 0 }
}
