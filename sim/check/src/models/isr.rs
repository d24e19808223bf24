//! The ISR of a partition on two brokers that hear late of what their controller has decided.
//!
//! The model begins when the leader has gone on alone: the follower lacks a record that is committed, and is about to catch
//! up.

use klamm_core::edge::Purpose;
use klamm_core::flaw::Flaw;
use stateright::Property;

use super::Subject;
use crate::model::Model;
use crate::replicas::Replicas;
use crate::step::Step;
use crate::truth::{Rule, Truth};
use crate::world::{Budget, Mishap, Rules, Traffic, World};
use crate::writer::LOG;

pub(super) const SUBJECT: Subject = Subject {
    name: "isr",
    about: "a follower joins and leaves the ISR, while one broker is unreachable, restarts or loses its disk",
    beyond: "a third replica; a controller failure",
    bound: None,
    depth: 6,
    finds: &[Flaw::FencedReplicaJoinsIsr, Flaw::ShrinkAppliedBeforeAck],
    model: |flaw| Model::new(follower_lags(flaw), properties),
};

/// The second record is on its way to the follower, which has left the ISR by then.
fn follower_lags(flaw: Option<Flaw>) -> World {
    let healthy =
        Rules { mishaps: &[], traffic: |_| Traffic::AtOnce, slow_syncs: |_| false, are_alike: false };
    let mut world = World::new(World::cluster(2, flaw), healthy);
    world.gather();
    world.create_replicated_topic();
    world.truth = Truth::of(LOG);
    world.play(&[Step::Write(0)]);
    world.rules.traffic = |purpose| match purpose {
        Purpose::Replica => Traffic::LateAnswers,
        _ => Traffic::AtOnce,
    };
    world.play(&[Step::Write(0), Step::Lag(0)]);
    world.rules.mishaps = &[Mishap::Silence, Mishap::NewDisk, Mishap::Kill];
    world.rules.traffic = |purpose| match purpose {
        Purpose::Isr => Traffic::Explored,
        Purpose::Replica => Traffic::LateAnswers,
        Purpose::Metadata => Traffic::LateNews,
        _ => Traffic::AtOnce,
    };
    world.replicas = Some(Replicas::new(&world, 1));
    world.budget = Budget { waits: 1, mishaps: 1 };
    world
}

fn properties() -> Vec<Property<Model>> {
    vec![
        Property::always("every ISR member has all committed records", |model, world| {
            model.holds(world, Rule::InSync)
        }),
        Property::always("committed records are never lost", |model, world| {
            model.holds(world, Rule::Committed)
        }),
        Property::always("an epoch has one leader", |model, world| model.holds(world, Rule::OneLeader)),
        Property::always("no node fails", |model, world| model.holds(world, Rule::Assertions)),
        Property::sometimes("the ISR grows", |_, world| has(world, |it| it.has_grown)),
        Property::sometimes("the ISR shrinks", |_, world| has(world, |it| it.has_shrunk)),
        Property::sometimes("another broker becomes leader", |_, world| has(world, |it| it.has_moved)),
    ]
}

fn has(world: &World, what: fn(&Replicas) -> bool) -> bool {
    world.replicas.as_ref().is_some_and(what)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: the model begins where it says.
    #[test]
    fn one_committed_record_is_missing_at_first() {
        let world = follower_lags(None);
        let logs = [0, 1].map(|index: usize| world.machines[index].log(LOG).len());
        assert_eq!((logs, world.truth.committed_end()), ([2, 1], 2));
        assert!(!world.truth.is_broken());
    }
}
