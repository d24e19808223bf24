//! A group of the consumer protocol: two members share the partitions of a topic, and hand them over.

use klamm_core::config::{Config, Roles};
use klamm_core::flaw::Flaw;
use stateright::Property;

use super::Subject;
use crate::member::Member;
use crate::model::Model;
use crate::truth::Rule;
use crate::world::{Budget, Mishap, Rules, Traffic, World};

pub(super) const SUBJECT: Subject = Subject {
    name: "group",
    about: "two members join, leave and hand over partitions, while heartbeats are lost and the \
         coordinator crashes",
    beyond: "delayed join requests, which the protocol cannot distinguish from new ones",
    bound: None,
    depth: 10,
    finds: &[Flaw::AssignedBeforeRevoked],
    model,
};

fn model(flaw: Option<Flaw>) -> Model {
    let config = Config {
        offsets_topic_partitions: 1,
        offsets_topic_replication_factor: 1,
        group_consumer_assignment_interval_ms: 0,
        ..World::config(1, 1, Roles::BOTH, flaw)
    };
    // A request to join that is executed when the member has long joined says that it owns nothing, and nothing in the
    // protocol tells it from a member that begins anew. So what is sent arrives in time, or never.
    let mishaps = &[Mishap::Kill, Mishap::LostAnswer, Mishap::Delay, Mishap::Leave];
    let rules = Rules { mishaps, traffic: |_| Traffic::AtOnce, slow_syncs: |_| false, are_alike: false };
    let mut world = World::new(vec![config], rules);
    world.create_topic(2);
    world.create_coordinator();
    world.members = vec![Member::new("m1"), Member::new("m2")];
    world.budget = Budget { waits: 0, mishaps: 2 };
    Model::new(world, properties)
}

fn properties() -> Vec<Property<Model>> {
    vec![
        Property::always("a partition has one owner", |model, world| model.holds(world, Rule::OneOwner)),
        Property::always("no node fails", |model, world| model.holds(world, Rule::Assertions)),
        Property::sometimes("one member owns all partitions", |_, world: &World| {
            world.members.iter().any(|member| member.owned.len() == 2)
        }),
        Property::sometimes("each member owns a partition", |_, world: &World| {
            world.members.iter().all(|member| member.owned.len() == 1)
        }),
    ]
}
