//! Writes transactions to the source and aborts some, so that its offsets have gaps. The checker takes the outcome from the log.

use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_service::{Client, ClientSpec, Cx, Halt, Input, Service, Timestamp, earliest};
use klamm_sim_host::Process;

use super::{A, ORDERS};
use crate::support::within;

pub(super) fn process(transactions: u32, gap_ms: u32, partitions: i32) -> Process {
    let create = move |cx: &mut Cx<'_, ()>| Application {
        producer: open(cx),
        remaining: transactions,
        gap_ms,
        partitions,
        last_number: 0,
        next_at: None,
    };
    Process::new("application", create).without_faults().awaited()
}

fn open(cx: &mut Cx<'_, ()>) -> Client<Producer> {
    let opened = Client::open(cx, ClientSpec::cluster(A), |mut cluster, rng| {
        cluster.metadata_max_age_ms = 1_000;
        let (transactional_id, max_block_ms) = (Some("application".into()), 1_000);
        Producer::new(
            ProducerConfig { cluster, transactional_id, max_block_ms, ..ProducerConfig::default() },
            rng,
        )
    });
    let mut producer = opened.expect("the run has this cluster");
    producer.command(cx, ProducerCommand::InitTransactions);
    producer
}

#[derive(Clone, Debug)]
struct Application {
    producer: Client<Producer>,
    remaining: u32,
    gap_ms: u32,
    /// How many the topic has in the end.
    partitions: i32,
    last_number: u64,
    next_at: Option<Timestamp>,
}

impl Application {
    fn transact(&mut self, cx: &mut Cx<'_, ()>) {
        self.remaining -= 1;
        self.producer.command(cx, ProducerCommand::BeginTransaction);
        let known =
            self.producer.machine().metadata().topics.get(ORDERS).map_or(0, |topic| topic.partition_count());
        for _ in 0..=cx.rng.below(4) {
            self.last_number += 1;
            let record = ProducerRecord {
                topic: ORDERS.into(),
                partition: Some(cx.rng.below(known.clamp(1, self.partitions) as u64) as i32),
                value: Some(self.last_number.to_string().into()),
                headers: vec![("empty".into(), None), ("origin".into(), Some(A.into()))],
                ..ProducerRecord::default()
            };
            self.producer.command(cx, ProducerCommand::Send(RecordId(self.last_number), record));
        }
        // Without the flush, the records of an aborted transaction would rarely reach the log.
        self.producer.command(cx, ProducerCommand::Flush);
    }
}

impl Service for Application {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.producer.drive(cx, &mut input);
        if self.next_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            if self.remaining == 0 {
                return cx.halt(Halt::Done);
            }
            self.transact(cx);
        }
        while let Some(outcome) = self.producer.outcome() {
            match outcome {
                ProducerOutcome::Flushed => {
                    let commits = cx.rng.below(4) > 0;
                    self.producer.command(cx, ProducerCommand::EndTransaction { commits });
                }
                ProducerOutcome::Initialized | ProducerOutcome::TransactionEnded { .. } => {
                    self.next_at = Some(within(cx, 2 * self.gap_ms));
                }
                // A new producer decides the transaction.
                ProducerOutcome::TransactionFailed { .. } => {
                    std::mem::replace(&mut self.producer, open(cx)).close(cx)
                }
                _ => {}
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.producer.next_deadline(), self.next_at])
    }
}
