//! Transactions: a client writes to two partitions and commits or aborts, while its requests are executed late, the
//! broker that coordinates it dies, and time is up.

use klamm_core::config::{Config, Roles};
use klamm_core::flaw::Flaw;
use klamm_core::types::METADATA_PARTITION;
use klamm_sim::checkers::transactions::Outcome;
use stateright::Property;

use super::Subject;
use crate::model::Model;
use crate::transactor::{PARTITIONS, Protocol, Transactor};
use crate::truth::Rule;
use crate::world::{Budget, Mishap, Rules, Traffic, World};

pub(super) const SUBJECT: Subject = Subject {
    name: "transaction",
    about: "a producer commits or aborts two transactions, while requests are delayed and the coordinator crashes",
    beyond: "partitions on brokers other than the coordinator",
    bound: Some(12),
    depth: 6,
    finds: &[Flaw::DelayedEndTxn, Flaw::TimeoutAbortNoBump, Flaw::TxnBeginVolatile, Flaw::LsoOffByOne],
    model: |flaw| model(Transactor::new(Protocol::New, 2), flaw),
};

pub(super) const OLD: Subject = Subject {
    name: "transaction-old",
    about: "one transaction of the old protocol, whose records may arrive after it has ended",
    beyond: "a second transaction, which the old protocol can confuse with the first",
    bound: None,
    depth: 8,
    finds: &[Flaw::LateProduceAfterAbort],
    model: |flaw| model(Transactor::new(Protocol::Old, 1), flaw),
};

pub(super) const PIPELINE: Subject = Subject {
    name: "pipeline",
    about: "a client commits its input offset and its output in one transaction, while requests are delayed",
    beyond: "a second transaction; rebalances",
    bound: Some(6),
    depth: 6,
    finds: &[Flaw::PendingTxnOffsetVisible],
    model: |flaw| model(Transactor::processing(2), flaw),
};

fn model(client: Transactor, flaw: Option<Flaw>) -> Model {
    let config = Config {
        offsets_topic_partitions: 1,
        offsets_topic_replication_factor: 1,
        transaction_topic_partitions: 1,
        transaction_topic_replication_factor: 1,
        transaction_topic_min_isr: 1,
        // The client asks again itself.
        verification_retry_max_ms: 0,
        ..World::config(1, 1, Roles::BOTH, flaw)
    };
    let mishaps = &[Mishap::PowerLoss, Mishap::Kill, Mishap::Cut, Mishap::Timeout, Mishap::SlowDisk];
    let rules = Rules { mishaps, traffic: |_| Traffic::AtOnce, slow_syncs: |_| false, are_alike: false };
    let mut world = World::new(vec![config], rules);
    world.create_topic(i32::try_from(PARTITIONS).expect("few partitions"));
    if client.processes() {
        world.create_coordinator();
    }
    world.create_transactor(client);
    world.rules.slow_syncs = |log| log != METADATA_PARTITION;
    world.budget = Budget { waits: 0, mishaps: 2 };
    Model::new(world, properties)
}

fn properties() -> Vec<Property<Model>> {
    vec![
        Property::always("a transaction is visible completely or not at all", |model, world| {
            model.holds(world, Rule::Atomicity)
        }),
        Property::always("only committed records are visible", |model, world| {
            model.holds(world, Rule::AbortedRead)
        }),
        Property::always("visible records stay visible", |model, world| {
            model.holds(world, Rule::Acknowledged)
        }),
        Property::always("no record is duplicated", |model, world| model.holds(world, Rule::Sequence)),
        Property::always("no transaction hangs", |model, world| model.holds(world, Rule::Ends)),
        Property::always("a stable offset has no pending transactional commit", |model, world| {
            model.holds(world, Rule::StableOffset)
        }),
        Property::always("no node fails", |model, world| model.holds(world, Rule::Assertions)),
        Property::sometimes("a transaction is committed", |_, world| has(world, Outcome::Committed)),
        Property::sometimes("a transaction is aborted", |_, world| has(world, Outcome::Aborted)),
        Property::sometimes("a transaction times out", |_, world: &World| world.truth.has_timed_out),
        Property::sometimes(
            "the coordinator crashes after the decision, before all markers are written",
            |_, world: &World| world.transactor.as_ref().is_some_and(|client| client.has_resumed),
        ),
    ]
}

/// Whether the client was told this of a transaction, and consumers see the same.
fn has(world: &World, outcome: Outcome) -> bool {
    world.transactor.as_ref().is_some_and(|client| client.has_seen(outcome))
}
