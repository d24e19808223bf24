//! What clients do: some write, one reads along, one asks many things at once; in the end everything is read again.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use klamm_client::ClusterConfig;
use klamm_client::consumer::{Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, StartAt};
use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_core::Rng;
use klamm_core::types::TopicPartition;
use klamm_jepsen::history::{Atom, Kind, Record};
use klamm_net::broker::BrokerConnection;
use klamm_net::client::Client;
use klamm_wire::messages::{ApiVersionsRequest, MetadataRequest};

use crate::history::History;
use crate::host::Host;
use crate::simulator::{elapsed, sleep, spawn, timeout};
use crate::world::{CLIENT_PORT, broker_name};

/// Partitions of the one topic.
pub(crate) const PARTITIONS: i32 = 2;
const TOPIC: &str = "t";
const PRODUCERS: u64 = 3;
/// Requests that are sent before the first response is read.
const AT_ONCE: usize = 8;

/// How long a poll waits for a record.
const POLL_MS: u32 = 300;
/// After so many polls without a record there is none: 30 s, longer than any election takes.
const POLLS_IN_VAIN_MAX: u32 = 100;
/// What one fetch returns: the slowest connection has to bring it within the time for an answer.
const FETCH_BYTES: i32 = 4000;

/// What all clients of a run have in common.
#[derive(Clone)]
pub(crate) struct Clients {
    pub(crate) host: Host,
    pub(crate) history: History,
    pub(crate) brokers: u16,
    pub(crate) seed: u64,
    /// When they stop to write, after the beginning of the simulation.
    pub(crate) until: Duration,
}

impl Clients {
    /// Runs all of them, and ends when each has.
    pub(crate) async fn run(self) -> io::Result<()> {
        let mut writing = Vec::new();
        for number in 0..PRODUCERS {
            writing.push(spawn(self.clone().produce(number)));
        }
        writing.push(spawn(self.clone().consume()));
        writing.push(spawn(self.clone().ask()));
        for client in writing {
            client.await?;
        }
        self.read_back().await;
        Ok(())
    }

    fn is_over(&self) -> bool {
        elapsed() >= self.until
    }

    fn cluster(&self) -> ClusterConfig {
        ClusterConfig {
            bootstrap: (1..=self.brokers).map(|id| (broker_name(id).into(), CLIENT_PORT)).collect(),
            request_timeout_ms: 2000,
            connection_setup_timeout_ms: 1000,
            ..ClusterConfig::default()
        }
    }

    fn random(&self, number: u64) -> Rng {
        Rng::new(self.seed.wrapping_mul(1000).wrapping_add(number))
    }

    /// Sends one record after the other.
    async fn produce(self, number: u64) {
        let mut random = self.random(number);
        let config = ProducerConfig { cluster: self.cluster(), ..ProducerConfig::default() };
        let mut client =
            Client::spawn_on(self.host.clone(), Producer::new(config, self.random(100 + number)));
        let mut process = self.history.process();
        for record in (0..).map(RecordId) {
            if self.is_over() {
                break;
            }
            let partition = i32::try_from(random.below(2)).expect("small");
            let value = self.history.sends(process, partition);
            let content = ProducerRecord {
                topic: TOPIC.into(),
                partition: Some(partition),
                value: Some(padded(value, random.below(300))),
                ..ProducerRecord::default()
            };
            client.command(ProducerCommand::Send(record, content)).await;
            let outcome = loop {
                match client.outcome().await {
                    Some(ProducerOutcome::Delivered { record: told, offset, .. }) if told == record => {
                        break (Kind::Ok, offset);
                    }
                    Some(ProducerOutcome::Failed { record: told, maybe_written, .. }) if told == record => {
                        break (if maybe_written { Kind::Info } else { Kind::Fail }, None);
                    }
                    Some(_) => {}
                    None => break (Kind::Info, None),
                }
            };
            self.history.sent(process, partition, value, outcome);
            if outcome.0 == Kind::Info {
                process = self.history.process();
            }
            sleep(Duration::from_millis(random.below(80))).await;
        }
        client.command(ProducerCommand::Close).await;
        while client.outcome().await.is_some_and(|told| told != ProducerOutcome::Closed) {}
    }

    /// Reads what is written while it is written.
    async fn consume(self) {
        let (mut client, process) = self.reader(200).await;
        while !self.is_over() {
            self.poll(&mut client, process).await;
        }
        close(client).await;
    }

    /// Reads everything that was acknowledged. What does not come is not there; the checker will say so.
    async fn read_back(&self) {
        let (mut client, process) = self.reader(201).await;
        let mut ends = self.history.ends();
        let mut polls_in_vain = 0;
        while !ends.is_empty() && polls_in_vain < POLLS_IN_VAIN_MAX {
            let polled = self.poll(&mut client, process).await;
            polls_in_vain = if polled.is_empty() { polls_in_vain + 1 } else { 0 };
            for (partition, records) in polled {
                let last = records.last().and_then(|record| record.offset).expect("offsets are told");
                ends.retain(|other, end| *other != partition || last + 1 < *end);
            }
        }
        close(client).await;
    }

    async fn reader(&self, number: u64) -> (Client<Consumer>, i64) {
        let config = ConsumerConfig {
            cluster: self.cluster(),
            fetch_max_wait_ms: 200,
            fetch_max_bytes: FETCH_BYTES,
            max_partition_fetch_bytes: FETCH_BYTES,
            ..ConsumerConfig::default()
        };
        let client = Client::spawn_on(self.host.clone(), Consumer::new(config, self.random(number)));
        let partitions: Vec<i32> = (0..PARTITIONS).collect();
        let name = |partition: &i32| TopicPartition { topic: TOPIC.into(), partition: *partition };
        let assigned = partitions.iter().map(|partition| (name(partition), StartAt::Earliest)).collect();
        client.command(ConsumerCommand::Assign(assigned)).await;
        let process = self.history.process();
        self.history.assigned(process, &partitions);
        (client, process)
    }

    async fn poll(&self, client: &mut Client<Consumer>, process: i64) -> BTreeMap<i32, Vec<Record>> {
        self.history.polls(process);
        client.command(ConsumerCommand::Poll { max_records: 100, timeout_ms: POLL_MS }).await;
        let polled = loop {
            if let ConsumerOutcome::Polled(records) = client.outcome().await.expect("the consumer lives") {
                break records;
            }
        };
        let mut records: BTreeMap<i32, Vec<Record>> = BTreeMap::new();
        for record in polled {
            let value = record.value.as_ref().map_or(Atom::Nil, unpadded);
            let here = records.entry(record.partition.partition).or_default();
            here.push(Record { offset: Some(record.offset), value });
        }
        self.history.polled(process, records.clone());
        records
    }

    /// Asks many things before it reads the first answer; whoever gets no answer asks again elsewhere.
    async fn ask(self) {
        let mut random = self.random(300);
        while !self.is_over() {
            let broker = 1 + u16::try_from(random.below(self.brokers.into())).expect("a broker's number");
            let asking = self.ask_once(broker, &mut random);
            // An answer that does not come in time, or a connection that has gone, is the network's right.
            let _ = timeout(Duration::from_secs(1), asking).await;
            sleep(Duration::from_millis(200)).await;
        }
    }

    async fn ask_once(&self, broker: u16, random: &mut Rng) -> io::Result<()> {
        let mut broker =
            BrokerConnection::connect(&self.host, &broker_name(broker), CLIENT_PORT, "asks").await?;
        for _ in 0..AT_ONCE {
            match random.below(2) {
                0 => broker.send(0, &ApiVersionsRequest::default().into()).await?,
                _ => broker.send(1, &MetadataRequest::default().into()).await?,
            };
        }
        for _ in 0..AT_ONCE {
            broker.receive().await?;
        }
        Ok(())
    }
}

async fn close(mut client: Client<Consumer>) {
    client.command(ConsumerCommand::Close).await;
    while client.outcome().await.is_some_and(|told| told != ConsumerOutcome::Closed) {}
}

/// A record that says a number, and is longer than that.
fn padded(value: i64, length: u64) -> Bytes {
    let length = usize::try_from(length).expect("short");
    format!("{value} {}", ".".repeat(length)).into()
}

/// What it says; something else if it has changed on its way.
fn unpadded(value: &Bytes) -> Atom {
    let text = String::from_utf8_lossy(value);
    match text.split_once(' ') {
        Some((number, padding)) if padding.bytes().all(|byte| byte == b'.') => {
            number.parse::<i64>().map_or_else(|_| Atom::from(&*text), Atom::Int)
        }
        _ => Atom::from(&*text),
    }
}
