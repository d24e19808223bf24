//! `kafka-e2e-latency`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::Args;
use klamm_client::admin::NewTopic;
use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, ConsumerRecord, StartAt,
};
use klamm_client::producer::{
    Acks, Header, Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_core::types::TopicPartition;
use klamm_net::client::Client;
use klamm_wire::Str;

use crate::client_properties::ClientProperties;
use crate::commands::produce::AcksChoice;
use crate::connection::{AdminSession, ClusterOptions, entropy, spawn};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;
use crate::waiting::watch;

/// How long a record may take.
const PATIENCE: Duration = Duration::from_secs(60);

/// Measures how long a record takes from a producer to a consumer, one after the other, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaE2eLatency {
    /// Brokers to connect to
    #[arg(long, value_name = "HOST:PORT,...")]
    bootstrap_server: String,
    /// Topic to produce to and consume from; created if missing
    #[arg(long)]
    topic: String,
    /// Number of records
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    num_records: u64,
    /// Required acknowledgements: 1 or all
    #[arg(long, value_enum)]
    producer_acks: AcksChoice,
    /// Value size in bytes
    #[arg(long, value_name = "BYTES")]
    record_size: usize,
    /// Key size in bytes
    #[arg(long, value_name = "BYTES", default_value_t = 0)]
    record_key_size: usize,
    /// Number of headers
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    num_headers: usize,
    /// Header key size in bytes
    #[arg(long, value_name = "BYTES", default_value_t = 0)]
    record_header_key_size: usize,
    /// Header value size in bytes; -1 for null
    #[arg(long, value_name = "BYTES", default_value_t = 0, allow_negative_numbers = true)]
    record_header_size: i64,
    /// A client properties file
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
}

impl KafkaE2eLatency {
    /// Kafka: `EndToEndLatency`.
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, _: &Context) -> Outcome {
        let acks = self.producer_acks.acks();
        if acks == Acks::None {
            let why = "measuring latency needs an acknowledgement; use 1 or all";
            return Err(Failure::new(Exit::Usage, "Invalid value for --producer-acks", why));
        }
        let properties = ClientProperties::read(self.command_config.as_deref(), &[])?;
        let options = ClusterOptions::of(&self.bootstrap_server).with(properties)?;
        let cluster = options.config("e2e-latency")?;
        let mut producing = ProducerConfig { cluster: cluster.clone(), ..ProducerConfig::default() };
        options.properties.producer(&mut producing)?;
        producing.linger_ms = 0;
        producing.acks = acks;
        producing.enable_idempotence &= acks == Acks::All;
        let mut consuming = ConsumerConfig { cluster, ..ConsumerConfig::default() };
        options.properties.consumer(&mut consuming)?;
        consuming.group = None;
        let mut admin = AdminSession::open(&options)?;
        let partitions = self.partitions(&mut admin)?;
        let mut producer = spawn(&admin.runtime, Producer::new(producing, entropy()));
        let mut consumer = spawn(&admin.runtime, Consumer::new(consuming, entropy()));
        watch(&admin.runtime, &producer);
        let mut latencies = admin.runtime.block_on(async {
            let at_end = partitions.into_iter().map(|name| (name, StartAt::Latest)).collect();
            consumer.command(ConsumerCommand::Assign(at_end)).await;
            self.measure(&mut producer, &mut consumer).await
        })?;
        let total: Duration = latencies.iter().sum();
        latencies.sort_unstable();
        let at = |permille: usize| latencies[latencies.len() * permille / 1_000].as_millis();
        print_line(&format!("Avg latency: {:.4} ms", total.as_secs_f64() * 1_000.0 / latencies.len() as f64));
        print_line(&format!("Percentiles: 50th = {}, 99th = {}, 99.9th = {}", at(500), at(990), at(999)));
        Ok(())
    }

    fn partitions(&self, admin: &mut AdminSession) -> Result<Vec<TopicPartition>, Failure> {
        let topic: Str = self.topic.as_str().into();
        let found = admin.describe_topics(Some(vec![topic.clone()]))?.remove(&topic);
        let count = match found {
            Some(Ok(found)) => found.partitions.len(),
            _ => {
                print_line(&format!(
                    "Topic \"{topic}\" does not exist. Will create topic with 1 partition(s) and replication factor = 1"
                ));
                let wanted = NewTopic {
                    name: topic.clone(),
                    partitions: 1,
                    replication_factor: 1,
                    assignments: BTreeMap::new(),
                    configs: BTreeMap::new(),
                };
                let what = format!("Creation of topic {topic} failed");
                admin
                    .create_topic(wanted, false)?
                    .map_err(|error| Failure::new(Exit::Failure, what, error))?;
                1
            }
        };
        let count = i32::try_from(count).expect("partitions are counted in 32 bits");
        Ok((0..count).map(|partition| TopicPartition { topic: topic.clone(), partition }).collect())
    }

    async fn measure(
        &self,
        producer: &mut Client<Producer>,
        consumer: &mut Client<Consumer>,
    ) -> Result<Vec<Duration>, Failure> {
        // Whoever has not begun to read yet might begin behind the first record.
        consumer.command(ConsumerCommand::Poll { max_records: 1, timeout_ms: 1_000 }).await;
        polled(consumer).await?;
        let mut latencies = Vec::new();
        for index in 0..self.num_records {
            let record = self.record(index);
            let started = Instant::now();
            producer.command(ProducerCommand::Send(RecordId(index), record.clone())).await;
            written(producer).await?;
            let patience_ms = u32::try_from(PATIENCE.as_millis()).expect("a minute");
            consumer.command(ConsumerCommand::Poll { max_records: 2, timeout_ms: patience_ms }).await;
            let records = polled(consumer).await?;
            let elapsed = started.elapsed();
            check(&record, &records)?;
            if index % 1_000 == 0 {
                print_line(&format!("{index}\t{}", elapsed.as_secs_f64() * 1_000.0));
            }
            latencies.push(elapsed);
        }
        Ok(latencies)
    }

    fn record(&self, index: u64) -> ProducerRecord {
        // One letter throughout, another one for each record.
        let letter = b'A' + u8::try_from(index % 26).expect("a letter");
        let bytes = |size: usize| Bytes::from(vec![letter; size]);
        let name: Str = String::from_utf8(vec![letter; self.record_header_key_size]).expect("letters").into();
        let header =
            || -> Header { (name.clone(), usize::try_from(self.record_header_size).ok().map(bytes)) };
        ProducerRecord {
            topic: self.topic.as_str().into(),
            key: (self.record_key_size > 0).then(|| bytes(self.record_key_size)),
            value: Some(bytes(self.record_size)),
            headers: (0..self.num_headers).map(|_| header()).collect(),
            ..ProducerRecord::default()
        }
    }
}

async fn written(producer: &mut Client<Producer>) -> Outcome {
    loop {
        match producer.outcome().await {
            Some(ProducerOutcome::Delivered { .. }) => return Ok(()),
            Some(ProducerOutcome::Failed { reason, .. }) => {
                return Err(Failure::new(Exit::Failure, "a record was not written", reason));
            }
            Some(_) => {}
            None => {
                return Err(Failure::new(
                    Exit::Failure,
                    "cannot produce",
                    "the producer stopped unexpectedly",
                ));
            }
        }
    }
}

async fn polled(consumer: &mut Client<Consumer>) -> Result<Vec<ConsumerRecord>, Failure> {
    loop {
        match consumer.outcome().await {
            Some(ConsumerOutcome::Polled(records)) => return Ok(records),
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
}

/// What came has to be what was sent, and nothing else.
fn check(sent: &ProducerRecord, records: &[ConsumerRecord]) -> Outcome {
    let why = match records {
        [] => format!("no record arrived for {} s", PATIENCE.as_secs()),
        [one] if (&one.key, &one.value, &one.headers) == (&sent.key, &sent.value, &sent.headers) => {
            return Ok(());
        }
        [_] => "the consumed record differs from the produced one".to_owned(),
        _ => "another producer is writing to the topic".to_owned(),
    };
    Err(Failure::new(Exit::Failure, "cannot measure the latency", why))
}
