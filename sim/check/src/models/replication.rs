//! The metadata log: copied, cut and committed while leaders change.
//!
//! The model begins where it is hardest, in the situation of figure 8 of the Raft paper: the leader's log begins with a
//! record of an old epoch that nobody else has, another voter has a record of a later epoch in its place, and the third
//! one has nothing. It comes to that by steps like all others.

use klamm_core::config::{Config, Roles};
use klamm_core::edge::Purpose;
use klamm_core::flaw::Flaw;
use stateright::Property;

use super::Subject;
use crate::model::Model;
use crate::step::Step;
use crate::truth::Rule;
use crate::world::{Budget, Mishap, Rules, Traffic, World};

pub(super) const SUBJECT: Subject = Subject {
    name: "replication",
    about: "three voters reconcile different logs, while leaders change and one voter loses power",
    beyond: "the individual steps of an election",
    bound: None,
    depth: 5,
    finds: &[Flaw::CommitPriorEpoch, Flaw::VoterFetchBeforeFlush],
    model,
};

fn model(flaw: Option<Flaw>) -> Model {
    // Batches one by one, so that a follower may have the old record and not the new one.
    let config = |id| Config { quorum_fetch_max_bytes: 1, ..World::config(id, 3, Roles::CONTROLLER, flaw) };
    let healthy =
        Rules { mishaps: &[], traffic: |_| Traffic::AtOnce, slow_syncs: |_| false, are_alike: false };
    let mut world = World::new((1..=3).map(config).collect(), healthy);
    // What a new cluster writes once is everywhere.
    world.elect(0);
    world.rules = Rules {
        mishaps: &[Mishap::PowerLoss, Mishap::Isolation],
        traffic,
        slow_syncs: |_| true,
        are_alike: false,
    };
    begin(&mut world);
    world.budget = Budget { waits: 1, mishaps: 1 };
    Model::new(world, properties)
}

fn traffic(purpose: Purpose) -> Traffic {
    match purpose {
        Purpose::Metadata => Traffic::Explored,
        // Elections in all their orders are another model's.
        Purpose::Quorum => Traffic::AtOnce,
        _ => Traffic::Lost,
    }
}

/// The second voter leads epoch 2, the third one epoch 3, and the second one again, epoch 4; nobody fetches.
fn begin(world: &mut World) {
    use Step::{Kill, Sync};
    world.play(&[Kill(0)]);
    world.elect(1);
    world.play(&[Sync(1)]);
    world.elect(2);
    // All start again before the last election, so that nothing old is under way.
    world.play(&[Sync(2), Kill(0), Kill(1), Kill(2)]);
    world.elect(1);
    world.play(&[Sync(1)]);
}

fn properties() -> Vec<Property<Model>> {
    vec![
        Property::always("an epoch has one leader", |model, world| model.holds(world, Rule::OneLeader)),
        Property::always("committed records are never lost", |model, world| {
            model.holds(world, Rule::Committed)
        }),
        Property::always("no node fails", |model, world| model.holds(world, Rule::Assertions)),
        Property::sometimes("a record is committed", |_, world: &World| !world.truth.committed.is_empty()),
        Property::sometimes("a log is truncated", |_, world: &World| world.truth.has_cut),
        Property::sometimes("a second leader is elected", |_, world: &World| world.truth.leaders.len() > 4),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::truth::METADATA_LOG;

    /// Goal: the model begins where it says.
    #[test]
    fn the_logs_differ_at_first() {
        let world = &stateright::Model::init_states(&model(None))[0];
        let epochs = |index: usize| -> Vec<i32> {
            let log = world.machines[index].log(METADATA_LOG);
            log.iter().map(|entry| entry.leader_epoch).filter(|epoch| *epoch > 1).collect()
        };
        assert_eq!([epochs(0), epochs(1), epochs(2)], [vec![], vec![2, 4], vec![3]]);
        assert!(!world.truth.is_broken());
    }
}
