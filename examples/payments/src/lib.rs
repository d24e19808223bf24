//! A service that charges a customer for each record in the topic `orders`, in three versions.
//!
//! Kafka cannot commit an offset and call a bank atomically. Only one [`Version`] charges each order exactly once, and
//! `tests/simulation.rs` shows it.

use klamm_client::consumer::{
    Consumer, ConsumerCommand, ConsumerConfig, ConsumerOutcome, GroupConfig, OffsetReset,
};
use klamm_service::{Client, Cx, Event, Halt, Input, Service, Timestamp, earliest};

/// The topic. The value of each record is an order number.
pub const ORDERS: &str = "orders";

/// The order of the commit and the side effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// Commits the offsets, then charges. A crash in between loses the charge.
    CommitFirst,
    /// Charges, then commits the offsets. A crash in between repeats the charge.
    ChargeFirst,
    /// The same with an idempotency key, by which the bank recognises a repeated charge.
    Idempotent,
}

/// The call to the bank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Charge {
    /// The order number.
    pub order: u64,
    /// The bank executes one charge for each key.
    pub idempotency_key: Option<String>,
}

/// The service. It handles the records of one poll before it polls again.
#[derive(Clone, Debug)]
pub struct Payments {
    version: Version,
    consumer: Client<Consumer>,
    /// The charges that are left from the last poll, last one first.
    charges: Vec<Charge>,
    retry_at: Option<Timestamp>,
}

const POLL: ConsumerCommand = ConsumerCommand::Poll { max_records: 10, timeout_ms: 1_000 };

impl Payments {
    /// Joins the consumer group `payments`.
    pub fn new(cx: &mut Cx<'_, Charge>, version: Version) -> Self {
        let group = GroupConfig {
            session_timeout_ms: 2_000,
            heartbeat_interval_ms: 500,
            max_poll_interval_ms: 10_000,
            ..GroupConfig::new("payments".into())
        };
        let config = ConsumerConfig {
            group: Some(group),
            auto_offset_reset: OffsetReset::Earliest,
            enable_auto_commit: false,
            ..ConsumerConfig::default()
        };
        let mut consumer =
            Client::new(cx, |cluster, rng| Consumer::new(ConsumerConfig { cluster, ..config }, rng));
        consumer.command(cx, ConsumerCommand::Subscribe([ORDERS.into()].into()));
        consumer.command(cx, POLL);
        Self { version, consumer, charges: Vec::new(), retry_at: None }
    }

    fn on_outcome(&mut self, cx: &mut Cx<'_, Charge>, outcome: ConsumerOutcome) {
        match outcome {
            ConsumerOutcome::Polled(records) if records.is_empty() => self.consumer.command(cx, POLL),
            ConsumerOutcome::Polled(records) => {
                let orders = records
                    .iter()
                    .rev()
                    .filter_map(|it| str::from_utf8(it.value.as_ref()?).ok()?.parse().ok());
                let has_key = self.version == Version::Idempotent;
                let charge =
                    |order| Charge { order, idempotency_key: has_key.then(|| format!("order-{order}")) };
                self.charges = orders.map(charge).collect();
                match self.version {
                    Version::CommitFirst => self.consumer.command(cx, ConsumerCommand::Commit(None)),
                    Version::ChargeFirst | Version::Idempotent => self.charge_next(cx),
                }
            }
            ConsumerOutcome::Committed { offsets, error, .. } => {
                for (partition, offset) in offsets.into_iter().filter(|_| error.is_none()) {
                    cx.observe(
                        Event::info("committed")
                            .with("partition", partition.partition)
                            .with("offset", offset),
                    );
                }
                match self.version {
                    Version::CommitFirst if error.is_error() => {
                        cx.fail(format!("the commit failed: {error}"))
                    }
                    Version::CommitFirst => self.charge_next(cx),
                    // A commit that fails only makes the next owner of the partition start earlier.
                    Version::ChargeFirst | Version::Idempotent => self.consumer.command(cx, POLL),
                }
            }
            _ => {}
        }
    }

    fn charge_next(&mut self, cx: &mut Cx<'_, Charge>) {
        match (self.charges.last(), self.version) {
            (Some(charge), _) => _ = cx.call(charge.clone()),
            (None, Version::CommitFirst) => self.consumer.command(cx, POLL),
            (None, Version::ChargeFirst | Version::Idempotent) => {
                self.consumer.command(cx, ConsumerCommand::Commit(None))
            }
        }
    }
}

impl Service for Payments {
    type Call = Charge;
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, Charge>, mut input: Input<()>) {
        self.consumer.drive(cx, &mut input);
        match input {
            Input::Reply(_, Ok(())) => {
                let charge = self.charges.pop().expect("a charge was running");
                cx.observe(Event::info("charged").with("order", charge.order));
                self.charge_next(cx);
            }
            // After `CallError::Unknown` the bank may have executed the charge. Without a key, a retry can repeat it.
            Input::Reply(_, Err(_)) => self.retry_at = Some(cx.now.monotonic.after_ms(100)),
            Input::Stop => return cx.halt(Halt::Done),
            _ => {}
        }
        if self.retry_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.charge_next(cx);
        }
        while let Some(outcome) = self.consumer.outcome() {
            self.on_outcome(cx, outcome);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.consumer.next_deadline(), self.retry_at])
    }
}
