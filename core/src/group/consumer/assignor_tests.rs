//! The assignors against what they promise, on many drawn groups.

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::{Str, Uuid};

use super::Assignment;
use super::assignor::{Candidate, assign};
use crate::rng::Rng;
use crate::sorted::{SortedMap, SortedSet};

/// A member of a drawn group.
#[derive(Clone, Debug)]
struct Drawn {
    id: Str,
    instance: Option<Str>,
    topics: SortedSet<Uuid>,
    target: Assignment,
}

struct World {
    rng: Rng,
    topics: SortedMap<Uuid, i32>,
    members: Vec<Drawn>,
    names: u64,
    all_alike: bool,
}

impl World {
    fn draw(seed: u64, all_alike: bool) -> Self {
        let mut rng = Rng::new(seed);
        let topics = (0..1 + rng.below(4)).map(|number| {
            (Uuid([u8::try_from(number + 1).unwrap(); 16]), i32::try_from(1 + rng.below(9)).unwrap())
        });
        let topics = topics.collect();
        let mut world = Self { rng, topics, members: Vec::new(), names: 0, all_alike };
        for _ in 0..=world.rng.below(6) {
            world.add();
        }
        world
    }

    fn add(&mut self) {
        let mut topics: SortedSet<Uuid> = self.topics.keys().copied().collect();
        if !self.all_alike {
            topics.retain(|_| self.rng.below(3) > 0);
        }
        self.names += 1;
        let instance = (self.rng.below(3) == 0).then(|| format!("instance-{}", self.names).into());
        let id = format!("{}-{}", self.rng.below(1000), self.names).into();
        self.members.push(Drawn { id, instance, topics, target: Assignment::new() });
    }

    fn assign(&mut self, name: &str) {
        let candidate = |member: &'_ Drawn| Drawn::clone(member);
        let before: Vec<Drawn> = self.members.iter().map(candidate).collect();
        let candidates: Vec<Candidate<'_>> = before
            .iter()
            .map(|member| Candidate {
                id: &member.id,
                instance_id: member.instance.as_ref(),
                topics: member.topics.clone(),
                before: Some(&member.target),
            })
            .collect();
        let given = assign(name, &self.topics, &candidates);
        assert_eq!(given.len(), self.members.len());
        for (member, target) in self.members.iter_mut().zip(given) {
            member.target = target;
        }
    }

    /// Every partition of a topic with subscribers is with one of them, and nothing else is with anybody.
    fn check_complete(&self) {
        let mut owned = SortedMap::new();
        for (place, member) in self.members.iter().enumerate() {
            for (topic, partitions) in &member.target {
                assert!(!partitions.is_empty() && member.topics.contains(topic), "{member:?}");
                for partition in partitions {
                    assert!((0..self.topics[topic]).contains(partition));
                    assert_eq!(owned.insert((*topic, *partition), place), None, "{partition} is given once");
                }
            }
        }
        let wanted = |topic: &Uuid| self.members.iter().any(|member| member.topics.contains(topic));
        let expected = self.topics.iter().filter(|(topic, _)| wanted(topic)).map(|(_, count)| *count);
        assert_eq!(owned.len(), usize::try_from(expected.sum::<i32>()).unwrap(), "nothing is left over");
    }

    fn load(member: &Drawn) -> usize {
        member.target.values().map(SortedSet::len).sum()
    }

    /// No partition could go to another subscriber and make two loads more even.
    fn check_even(&self) {
        for member in &self.members {
            for topic in member.target.keys() {
                for other in self.members.iter().filter(|other| other.topics.contains(topic)) {
                    assert!(Self::load(member) <= Self::load(other) + 1, "{member:?} and {other:?}");
                }
            }
        }
    }

    /// How many partitions are with somebody else than in `before`, of those that could have stayed.
    fn moved(&self, before: &[Drawn]) -> usize {
        let stays = |member: &&Drawn| self.members.iter().any(|now| now.id == member.id);
        let lost = |member: &Drawn| {
            let now = self.members.iter().find(|now| now.id == member.id).expect("it stays");
            let topics = member.target.iter();
            let lost = topics.map(|(topic, partitions)| {
                now.target.get(topic).map_or(partitions.len(), |kept| partitions.difference(kept).count())
            });
            lost.sum::<usize>()
        };
        before.iter().filter(stays).map(lost).sum()
    }
}

/// Goal: whatever the group, each partition is with exactly one of its subscribers. Method: 2000 drawn groups that
/// members join and leave, both assignors.
#[test]
fn every_partition_is_given_to_exactly_one_subscriber() {
    for seed in 0..1000 {
        for name in ["uniform", "range"] {
            let mut world = World::draw(seed, seed % 2 == 0);
            for _ in 0..6 {
                world.assign(name);
                world.check_complete();
                if world.rng.below(2) == 0 || world.members.is_empty() {
                    world.add();
                } else {
                    let leaving = usize::try_from(world.rng.below(world.members.len() as u64)).unwrap();
                    world.members.remove(leaving);
                }
            }
        }
    }
}

/// Goal: loads are as even as one move at a time can make them, and differ by one at most where everyone subscribes to
/// the same.
#[test]
fn uniform_is_even() {
    for seed in 0..1000 {
        let mut world = World::draw(seed, seed % 2 == 0);
        for _ in 0..4 {
            world.assign("uniform");
            world.check_even();
            if world.all_alike {
                let loads: Vec<usize> = world.members.iter().map(World::load).collect();
                let (least, most) = (loads.iter().min().unwrap(), loads.iter().max().unwrap());
                assert!(most - least <= 1, "{loads:?}");
            }
            world.add();
        }
    }
}

/// Goal: nothing moves that need not. Where all subscribe to the same, one who joins takes its share and nothing else
/// moves; one who leaves leaves everybody else what they have; and without a change nothing happens.
#[test]
fn uniform_is_sticky() {
    for seed in 0..1000 {
        let mut world = World::draw(seed, true);
        world.assign("uniform");
        let before = world.members.clone();
        world.assign("uniform");
        assert_eq!(world.moved(&before), 0);
        world.add();
        world.assign("uniform");
        let newest = world.members.last().expect("one has joined");
        assert_eq!(world.moved(&before), World::load(newest), "its share, and no more");
        let before = world.members.clone();
        world.members.remove(0);
        world.assign("uniform");
        assert_eq!(world.moved(&before), 0, "what is left behind is given out, the rest stays");
        // Subscriptions that differ: without a change, nothing moves either.
        let mut world = World::draw(seed, false);
        world.assign("uniform");
        let before = world.members.clone();
        world.assign("uniform");
        assert_eq!(world.moved(&before), 0);
    }
}

/// Goal: range gives ranges, the first members one more, and static members keep theirs when dynamic ones change.
/// Source: Kafka's `RangeAssignor`.
#[test]
fn range_gives_ranges_in_the_order_of_members() {
    let topic = Uuid([1; 16]);
    let other = Uuid([2; 16]);
    let topics = SortedMap::from([(topic, 5), (other, 2)]);
    let ids: Vec<Str> = vec!["b".into(), "a".into(), "z".into()];
    let instance: Str = "i".into();
    let candidates: Vec<Candidate<'_>> = ids
        .iter()
        .map(|id| Candidate {
            id,
            instance_id: (&**id == "z").then_some(&instance),
            topics: topics.keys().copied().collect(),
            before: None,
        })
        .collect();
    let given = assign("range", &topics, &candidates);
    let of = |place: usize, topic: Uuid| given[place].get(&topic).cloned().unwrap_or_default();
    assert_eq!(of(2, topic), SortedSet::from([0, 1]), "the static member is first");
    assert_eq!(of(1, topic), SortedSet::from([2, 3]));
    assert_eq!(of(0, topic), SortedSet::from([4]));
    assert_eq!((of(2, other), of(1, other), of(0, other)), ([0].into(), [1].into(), [].into()));
    assert!(!given[0].contains_key(&other), "who gets nothing of a topic is not told of it");
}
