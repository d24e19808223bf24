//! An idempotent producer: a batch that is sent again is written once, in its place, and what is acknowledged stays.

use klamm_core::config::{Config, Roles};
use klamm_core::flaw::Flaw;
use klamm_core::types::METADATA_PARTITION;
use stateright::Property;

use super::Subject;
use crate::model::Model;
use crate::truth::Rule;
use crate::world::{Budget, Mishap, Rules, Traffic, World};
use crate::writer::Writer;

pub(super) const SUBJECT: Subject = Subject {
    name: "producer",
    about: "a producer retries unacknowledged batches, while connections break and the broker loses power",
    beyond: "replicas",
    bound: None,
    depth: 6,
    finds: &[Flaw::NoDedupeOnRetry, Flaw::DuplicateAckedEarly, Flaw::AckBeforeFsync],
    model,
};

fn model(flaw: Option<Flaw>) -> Model {
    let config = Config { offsets_topic_replication_factor: 1, ..World::config(1, 1, Roles::BOTH, flaw) };
    let mishaps = &[Mishap::PowerLoss, Mishap::Kill, Mishap::Cut];
    let rules = Rules { mishaps, traffic: |_| Traffic::AtOnce, slow_syncs: |_| false, are_alike: false };
    let mut world = World::new(vec![config], rules);
    world.create_topic(1);
    world.rules.slow_syncs = |log| log != METADATA_PARTITION;
    world.writer = Some(Writer::new(3));
    world.budget = Budget { waits: 0, mishaps: 2 };
    Model::new(world, properties)
}

fn properties() -> Vec<Property<Model>> {
    vec![
        Property::always("each batch is in the log once and in order", |model, world| {
            model.holds(world, Rule::Sequence)
        }),
        Property::always("acknowledged batches are never lost", |model, world| {
            model.holds(world, Rule::Acknowledged)
        }),
        Property::always("no node fails", |model, world| model.holds(world, Rule::Assertions)),
        Property::sometimes("a retried batch is acknowledged", |_, world: &World| {
            world.writer.as_ref().is_some_and(|writer| writer.has_repeated && writer.is_heard())
        }),
    ]
}
