//! `kafka-verifiable-producer`.

use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::Args;
use klamm_client::producer::{
    Acks, Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_net::client::Client;
use serde_json::{Value, json};

use super::KafkaServer;
use crate::commands::serve::signals::Signals;
use crate::connection::{entropy, runtime, spawn};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;
use crate::waiting::watch;
use crate::when::now_ms;

/// Records under way at most.
const UNDER_WAY_MAX: usize = 10_000;

/// Writes numbers and says what became of each, a line of JSON for each event, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaVerifiableProducer {
    #[command(flatten)]
    server: KafkaServer,
    /// Topic to produce to
    #[arg(long)]
    topic: String,
    /// Number of records; -1 for no limit
    #[arg(long, value_name = "COUNT", default_value_t = -1, allow_negative_numbers = true)]
    max_messages: i64,
    /// Maximum records per second; -1 for no limit
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    throughput: i64,
    /// Required acknowledgements: 0, 1, or -1 for all in-sync replicas
    #[arg(long, default_value_t = -1, allow_negative_numbers = true, value_parser = clap::value_parser!(i16).range(-1..=1))]
    acks: i16,
    /// The first record's timestamp, in milliseconds since the epoch; -1 for now
    #[arg(long, value_name = "MS", default_value_t = -1, allow_negative_numbers = true)]
    message_create_time: i64,
    /// Prefix each value with this number and a dot
    #[arg(long, value_name = "NUMBER", allow_negative_numbers = true)]
    value_prefix: Option<i64>,
    /// Use the keys from 0 to this number minus 1, in rotation
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    repeating_keys: Option<u64>,
}

/// What is under way, and what became of the others.
#[derive(Default)]
struct Sent {
    under_way: usize,
    count: u64,
    acknowledged: u64,
}

impl KafkaVerifiableProducer {
    /// Kafka: `VerifiableProducer`.
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, _: &Context) -> Outcome {
        let options = self.server.options()?;
        let mut config =
            ProducerConfig { cluster: options.config("verifiable-producer")?, ..ProducerConfig::default() };
        config.acks = match self.acks {
            0 => Acks::None,
            1 => Acks::Leader,
            _ => Acks::All,
        };
        config.retries = 0;
        config.enable_idempotence = false;
        options.properties.producer(&mut config)?;
        options.knock()?;
        let runtime = runtime(&options)?;
        let mut client = spawn(&runtime, Producer::new(config, entropy()));
        watch(&runtime, &client);
        runtime.block_on(async {
            let mut signals = Signals::new()
                .map_err(|error| Failure::new(Exit::Failure, "cannot install signal handlers", error))?;
            event("startup_complete", json!({}));
            let started = Instant::now();
            let mut sent = Sent::default();
            tokio::select! {
                () = self.write(&mut client, &mut sent, started) => {}
                () = signals.next() => {}
            }
            client.command(ProducerCommand::Close).await;
            while let Some(outcome) = client.outcome().await {
                self.tell(&outcome, &mut sent);
                if outcome == ProducerOutcome::Closed {
                    break;
                }
            }
            event("shutdown_complete", json!({}));
            let seconds = started.elapsed().as_secs_f64().max(0.001);
            let summary = json!({
                "sent": sent.count, "acked": sent.acknowledged, "target_throughput": self.throughput,
                "avg_throughput": sent.acknowledged as f64 / seconds,
            });
            event("tool_data", summary);
            Ok(())
        })
    }

    async fn write(&self, client: &mut Client<Producer>, sent: &mut Sent, started: Instant) {
        let end = u64::try_from(self.max_messages).unwrap_or(u64::MAX);
        while sent.count < end {
            if let Ok(rate @ 1..) = u32::try_from(self.throughput) {
                let due = started + Duration::from_secs_f64(sent.count as f64 / f64::from(rate));
                while Instant::now() < due {
                    tokio::select! {
                        outcome = client.outcome() => match outcome {
                            Some(outcome) => self.tell(&outcome, sent),
                            None => return,
                        },
                        () = tokio::time::sleep_until(due.into()) => {}
                    }
                }
            }
            let id = RecordId(sent.count);
            let bytes = |text: String| Bytes::from(text);
            let record = ProducerRecord {
                topic: self.topic.as_str().into(),
                timestamp_ms: (self.message_create_time >= 0).then(|| {
                    let elapsed = i64::try_from(started.elapsed().as_millis()).unwrap_or(i64::MAX);
                    self.message_create_time.saturating_add(elapsed)
                }),
                key: self.key(id).map(bytes),
                value: Some(bytes(self.value(id))),
                ..ProducerRecord::default()
            };
            sent.count += 1;
            sent.under_way += 1;
            client.command(ProducerCommand::Send(id, record)).await;
            while let Some(outcome) = client.try_outcome() {
                self.tell(&outcome, sent);
            }
            while sent.under_way >= UNDER_WAY_MAX {
                let Some(outcome) = client.outcome().await else { return };
                self.tell(&outcome, sent);
            }
        }
        while sent.under_way > 0 {
            let Some(outcome) = client.outcome().await else { return };
            self.tell(&outcome, sent);
        }
    }

    fn key(&self, id: RecordId) -> Option<String> {
        self.repeating_keys.map(|count| (id.0 % count).to_string())
    }

    fn value(&self, id: RecordId) -> String {
        self.value_prefix.map_or_else(|| id.0.to_string(), |prefix| format!("{prefix}.{}", id.0))
    }

    fn tell(&self, outcome: &ProducerOutcome, sent: &mut Sent) {
        match outcome {
            ProducerOutcome::Delivered { record, partition, offset, .. } => {
                sent.under_way -= 1;
                sent.acknowledged += 1;
                let written = json!({
                    "key": self.key(*record), "value": self.value(*record), "topic": *partition.topic,
                    "partition": partition.partition, "offset": offset.unwrap_or(-1),
                });
                event("producer_send_success", written);
            }
            ProducerOutcome::Failed { record, reason, .. } => {
                sent.under_way -= 1;
                // The kind of error only: the message has its details.
                let exception = format!("{reason:?}");
                let failed = json!({
                    "key": self.key(*record), "value": self.value(*record), "topic": self.topic,
                    "exception": exception.split('(').next(), "message": reason.to_string(),
                });
                event("producer_send_error", failed);
            }
            _ => {}
        }
    }
}

/// Prints an event as Kafka's verifiable tools do: an object with its time and name on a line of its own.
pub(super) fn event(name: &str, mut fields: Value) {
    fields["timestamp"] = now_ms().into();
    fields["name"] = name.into();
    print_line(&fields.to_string());
}
