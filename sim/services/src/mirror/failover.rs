//! A consumer group that reads the source, and at some time continues in the target from the offsets that the mirror has synced.

use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, GroupConfig, Isolation, OffsetReset,
};
use klamm_service::{Client, ClientSpec, Cx, Event, Halt, Input, Service, Timestamp, earliest};
use klamm_sim_host::Process;

use super::{A, B, EVENTS, ORDERS};
use crate::support::{number, unexpected};

/// The event for each record, with the fields `cluster`, `topic` as the target names it, `partition` and `number`.
pub(super) const CONSUMED: &str = "has consumed a record";

const POLL: ConsumerCommand = ConsumerCommand::Poll { max_records: 5, timeout_ms: 500 };

/// It stops reading the source at `leaves_ms`, and joins its group in the target `break_ms` later.
pub(super) fn process(leaves_ms: u32, break_ms: u32) -> Process {
    let create = move |cx: &mut Cx<'_, ()>| Failover {
        cluster: A,
        consumer: Some(open(cx, A, "")),
        next_at: Some(cx.now.monotonic.after_ms(leaves_ms.into())),
        break_ms,
    };
    Process::new("consumer", create).without_faults()
}

fn open(cx: &mut Cx<'_, ()>, cluster: &str, prefix: &str) -> Client<Consumer> {
    let opened = Client::open(cx, ClientSpec::cluster(cluster), |mut cluster, rng| {
        cluster.metadata_max_age_ms = 1_000;
        let group = GroupConfig {
            session_timeout_ms: 6_000,
            max_poll_interval_ms: 8_000,
            ..GroupConfig::new("moving".into())
        };
        let config = ConsumerConfig {
            cluster,
            group: Some(group),
            auto_offset_reset: OffsetReset::Earliest,
            isolation: Isolation::ReadCommitted,
            enable_auto_commit: true,
            auto_commit_interval_ms: 300,
            ..ConsumerConfig::default()
        };
        Consumer::new(config, rng)
    });

    let mut consumer = opened.expect("the run has this cluster");
    consumer.command(
        cx,
        ConsumerCommand::Subscribe([ORDERS, EVENTS].map(|topic| format!("{prefix}{topic}").into()).into()),
    );
    consumer.command(cx, POLL);
    consumer
}

#[derive(Clone, Debug)]
struct Failover {
    cluster: &'static str,
    /// `None` during the break.
    consumer: Option<Client<Consumer>>,
    next_at: Option<Timestamp>,
    break_ms: u32,
}

impl Service for Failover {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        if input == Input::Stop {
            return cx.halt(Halt::Done);
        }
        if self.next_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            match self.consumer.take() {
                Some(consumer) => {
                    consumer.close(cx);
                    self.next_at = Some(cx.now.monotonic.after_ms(self.break_ms.into()));
                }
                None => (self.cluster, self.consumer) = (B, Some(open(cx, B, "A."))),
            }
        }

        let Some(consumer) = &mut self.consumer else { return };
        consumer.drive(cx, &mut input);
        while let Some(outcome) = consumer.outcome() {
            match outcome {
                ConsumerOutcome::Polled(records) => {
                    for record in records {
                        let topic = format!("A.{}", record.partition.topic.trim_start_matches("A."));
                        let event = Event::debug(CONSUMED).with("cluster", self.cluster).with("topic", topic);
                        let number = number(record.value.as_ref()).expect("the writers send numbers");
                        cx.observe(
                            event.with("partition", record.partition.partition).with("number", number),
                        );
                    }
                    consumer.command(cx, POLL);
                }
                ConsumerOutcome::Error(error) => unexpected(cx, error),
                _ => {}
            }
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.consumer.as_ref().and_then(Client::next_deadline), self.next_at])
    }
}
