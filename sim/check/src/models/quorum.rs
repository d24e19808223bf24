//! Elections of the metadata quorum: three voters, who may die, lose their power, and wait for each other in vain.

use klamm_core::config::Roles;
use klamm_core::edge::Purpose;
use klamm_core::flaw::Flaw;
use stateright::Property;

use super::Subject;
use crate::model::Model;
use crate::truth::Rule;
use crate::world::{Budget, Mishap, Rules, Traffic, World};

pub(super) const SUBJECT: Subject = Subject {
    name: "quorum",
    about: "three voters elect leaders, while one loses power, a connection breaks or a response is delayed",
    beyond: "more than one restart; five voters",
    bound: None,
    depth: 6,
    finds: &[Flaw::VoteNotDurable, Flaw::LeaderResumesSameEpoch],
    model,
};

fn model(flaw: Option<Flaw>) -> Model {
    let configs = (1..=3).map(|id| World::config(id, 3, Roles::CONTROLLER, flaw)).collect();
    let mishaps = &[Mishap::PowerLoss, Mishap::Cut, Mishap::Delay];
    let mut world = World::new(configs, Rules { mishaps, traffic, slow_syncs: |_| false, are_alike: true });
    world.budget = Budget { waits: 2, mishaps: 1 };
    Model::new(world, properties)
}

/// What follows an election is another model's.
fn traffic(purpose: Purpose) -> Traffic {
    match purpose {
        Purpose::Quorum => Traffic::Explored,
        _ => Traffic::Lost,
    }
}

fn properties() -> Vec<Property<Model>> {
    vec![
        Property::always("an epoch has one leader", |model, world| model.holds(world, Rule::OneLeader)),
        Property::always("no node fails", |model, world| model.holds(world, Rule::Assertions)),
        Property::sometimes("a leader is elected", |_, world: &World| !world.truth.leaders.is_empty()),
        Property::sometimes("a second leader is elected", |_, world: &World| world.truth.leaders.len() > 1),
    ]
}
