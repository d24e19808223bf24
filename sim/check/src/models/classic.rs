//! A group of the classic protocol: two members, and a partition that changes hands with every generation.
//!
//! The model begins when both have joined and one of them has the partition.

use klamm_core::config::{Config, Roles};
use klamm_core::flaw::Flaw;
use stateright::Property;

use super::Subject;
use crate::classic::ClassicGroup;
use crate::link::{LinkId, MEMBER};
use crate::model::Model;
use crate::step::Step;
use crate::truth::Rule;
use crate::world::{Budget, Mishap, Rules, Traffic, World};

pub(super) const SUBJECT: Subject = Subject {
    name: "group-classic",
    about: "two members of a classic group rebalance and commit, while one is removed and the coordinator crashes",
    beyond: "reordered commits of one member",
    bound: None,
    depth: 10,
    finds: &[Flaw::CommitUnfencedGeneration],
    model,
};

fn model(flaw: Option<Flaw>) -> Model {
    let config = Config {
        offsets_topic_partitions: 1,
        offsets_topic_replication_factor: 1,
        group_initial_rebalance_delay_ms: 0,
        ..World::config(1, 1, Roles::BOTH, flaw)
    };
    // What is sent arrives in time, or never: the protocol does not know the later one of two commits of a member.
    let mishaps = &[Mishap::Kill, Mishap::LostAnswer, Mishap::Delay, Mishap::Expulsion];
    let rules = Rules { mishaps, traffic: |_| Traffic::AtOnce, slow_syncs: |_| false, are_alike: false };
    let mut world = World::new(vec![config], rules);
    world.create_topic(1);
    world.create_coordinator();
    world.classic = Some(ClassicGroup::new(2));
    begin(&mut world);
    world.budget = Budget { waits: 0, mishaps: 2 };
    Model::new(world, properties)
}

fn begin(world: &mut World) {
    let link = |member| LinkId { from: MEMBER + member, to: 0, purpose: None, number: 0 };
    let goes_on = |member| [Step::GoOn(member), Step::Ask(link(member))];
    // The first one is alone, and the second one waits until it has heard of it and joins again.
    for member in [0, 0, 1, 0, 0] {
        world.play(&goes_on(member));
    }
    world.play(&[Step::Answer(link(1))]);
    for member in [0, 1] {
        world.play(&goes_on(member));
    }
}

fn properties() -> Vec<Property<Model>> {
    vec![
        Property::always("a partition has one owner in a generation", |model, world| {
            model.holds(world, Rule::OneOwner)
        }),
        Property::always("only the partition's owner commits its offset", |model, world| {
            model.holds(world, Rule::GroupOffset)
        }),
        Property::always("no node fails", |model, world| model.holds(world, Rule::Assertions)),
        Property::sometimes("the partition gets a new owner", |_, world| {
            has(world, |it| it.has_changed_hands)
        }),
        Property::sometimes("the group makes progress", |_, world| has(world, |it| it.offset > 0)),
    ]
}

fn has(world: &World, what: fn(&ClassicGroup) -> bool) -> bool {
    world.classic.as_ref().is_some_and(what)
}
