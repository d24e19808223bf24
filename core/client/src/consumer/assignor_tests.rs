//! The strategies of the classic protocol over the lives of drawn groups: members come and go, subscribe to more and to less.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::Str;
use proptest::prelude::*;
use proptest::sample::Index;

use super::assignor::{Assignment, Assignor, Member};
use crate::for_all::for_all;
use klamm_common::sorted::{SortedMap, SortedSet};
use klamm_common::types::TopicPartition;

/// What happens between two rebalances.
#[derive(Clone, Copy, Debug)]
enum Step {
    Join {
        topics: u8,
    },
    Leave(Index),
    Subscribe {
        who: Index,
        topics: u8,
    },
    /// A topic gets more partitions.
    Grow {
        topic: Index,
        partitions: i32,
    },
    Nothing,
}

/// Subscriptions are sets of bits. With one that all share, more can be promised.
fn step(all_alike: bool) -> impl Strategy<Value = Step> {
    let topics = if all_alike { u8::MAX..=u8::MAX } else { 0..=u8::MAX };
    prop_oneof![
        4 => topics.clone().prop_map(|topics| Step::Join { topics }),
        2 => any::<Index>().prop_map(Step::Leave),
        1 => (any::<Index>(), topics).prop_map(|(who, topics)| Step::Subscribe { who, topics }),
        1 => (any::<Index>(), 1..4).prop_map(|(topic, partitions)| Step::Grow { topic, partitions }),
        1 => Just(Step::Nothing),
    ]
}

fn groups(all_alike: bool) -> impl Strategy<Value = (Vec<i32>, Vec<Step>)> {
    (prop::collection::vec(1..8_i32, 1..4), prop::collection::vec(step(all_alike), 1..12))
}

/// A group and what its members have.
#[derive(Debug)]
struct Group {
    topics: SortedMap<Str, i32>,
    members: Vec<Member>,
    joined: u32,
    generation: i32,
}

impl Group {
    fn new(partitions: &[i32]) -> Self {
        let topics = partitions.iter().zip(0..).map(|(count, topic)| (format!("t{topic}").into(), *count));
        Self { topics: topics.collect(), members: Vec::new(), joined: 0, generation: 0 }
    }

    fn subscription(&self, bits: u8) -> SortedSet<Str> {
        let chosen = self.topics.keys().zip(0..).filter(|(_, bit)| bits >> bit & 1 == 1);
        chosen.map(|(topic, _)| topic.clone()).collect()
    }

    fn apply(&mut self, step: Step) {
        match step {
            Step::Join { topics } => {
                let topics = self.subscription(topics);
                self.joined += 1;
                // Names do not ascend with the time of joining.
                let id = format!("{}-{}", self.joined % 3, self.joined).into();
                self.members.push(Member { id, topics, generation: -1, ..Member::default() });
            }
            Step::Leave(who) if !self.members.is_empty() => {
                self.members.remove(who.index(self.members.len()));
            }
            Step::Subscribe { who, topics } if !self.members.is_empty() => {
                let topics = self.subscription(topics);
                let who = who.index(self.members.len());
                self.members[who].topics = topics;
            }
            Step::Grow { topic, partitions } => {
                let topic = topic.index(self.topics.len());
                *self.topics.values_mut().nth(topic).expect("it is one of them") += partitions;
            }
            Step::Leave(_) | Step::Subscribe { .. } | Step::Nothing => {}
        }
    }

    /// Everybody rejoins with what it has, and gets what it is given.
    fn rebalance(&mut self, assignor: Assignor) -> Assignment {
        let given = assignor.assign(&self.members, &self.topics);
        assert_eq!(given.len(), self.members.len(), "everybody gets an answer");
        self.generation += 1;
        for member in &mut self.members {
            member.owned.clone_from(&given[&member.id]);
            member.generation = self.generation;
        }
        given
    }

    /// Each partition of a topic that somebody subscribes to is with one subscriber.
    fn check_complete(&self) {
        let mut owned = SortedSet::new();
        for member in &self.members {
            for partition in &member.owned {
                assert!(member.topics.contains(&partition.topic), "{partition} is wanted");
                assert!((0..self.topics[&partition.topic]).contains(&partition.partition));
                assert!(owned.insert(partition), "{partition} has one owner");
            }
        }
        assert!(self.is_complete(), "nothing is left over");
    }

    fn is_complete(&self) -> bool {
        let is_wanted = |topic: &Str| self.members.iter().any(|member| member.topics.contains(topic));
        let wanted = self.topics.iter().filter(|(topic, _)| is_wanted(topic)).map(|(_, count)| *count);
        let owned: usize = self.members.iter().map(|member| member.owned.len()).sum();
        owned == usize::try_from(wanted.sum::<i32>()).expect("few")
    }

    /// No partition could go to another subscriber and make two loads more even.
    fn check_even(&self) {
        for member in &self.members {
            for partition in &member.owned {
                for other in self.members.iter().filter(|other| other.topics.contains(&partition.topic)) {
                    let (load, less) = (member.owned.len(), other.owned.len());
                    assert!(load <= less + 1, "{} has {load} and {} {less}", member.id, other.id);
                }
            }
        }
    }

    /// Partitions that each member had, could have kept, and has not.
    fn lost(&self, before: &[Member]) -> usize {
        let lost = |member: &Member| {
            let now = self.members.iter().find(|now| now.id == member.id);
            now.map_or(0, |now| {
                let is_lost =
                    |it: &&TopicPartition| now.topics.contains(&it.topic) && !now.owned.contains(it);
                member.owned.iter().filter(is_lost).count()
            })
        };
        before.iter().map(lost).sum()
    }
}

/// Goal: the sticky strategy is complete and even whatever the subscriptions, and moves nothing when nothing has changed.
/// Source: KIP-54.
#[test]
fn sticky_is_complete_even_and_at_rest() {
    for_all(groups(false), |(partitions, steps)| {
        let mut group = Group::new(&partitions);
        for step in steps {
            group.apply(step);
            let first = group.rebalance(Assignor::Sticky);
            group.check_complete();
            group.check_even();
            assert_eq!(group.rebalance(Assignor::Sticky), first, "nothing has changed");
        }
    });
}

/// Goal: where all subscribe to the same, what moves is what newcomers need: nobody loses a partition to a member that was
/// there before, and nobody loses one because somebody has left.
#[test]
fn sticky_takes_only_what_newcomers_get() {
    for_all(groups(true), |(partitions, steps)| {
        let mut group = Group::new(&partitions);
        for step in steps {
            let before = group.members.clone();
            group.apply(step);
            group.rebalance(Assignor::Sticky);
            let is_new = |member: &&Member| !before.iter().any(|it| it.id == member.id);
            let newcomers: usize = group.members.iter().filter(is_new).map(|it| it.owned.len()).sum();
            assert!(group.lost(&before) <= newcomers, "{step:?}");
        }
    });
}

/// Goal: with the cooperative strategy no partition is with two members at any time, and soon all is as the sticky one would
/// have it: after two rebalances where all subscribe to the same, and after few more where what becomes free makes it better
/// to move something else. Source: KIP-429.
#[test]
fn cooperative_gives_nothing_that_another_member_has_and_comes_to_rest() {
    for (all_alike, rebalances_max) in [(true, 2), (false, 5)] {
        for_all(groups(all_alike), |(partitions, steps)| {
            let mut group = Group::new(&partitions);
            for step in steps {
                group.apply(step);
                let mut rebalances = 0;
                while rebalances == 0 || !group.is_complete() {
                    rebalances += 1;
                    assert!(rebalances <= rebalances_max, "{group:?}");
                    let before = group.members.clone();
                    let given = group.rebalance(Assignor::CooperativeSticky);
                    check_nothing_is_taken(&before, &given);
                }
                group.check_complete();
                group.check_even();
            }
        });
    }
}

fn check_nothing_is_taken(before: &[Member], given: &Assignment) {
    for member in before {
        for (other, partitions) in given.iter().filter(|(other, _)| **other != member.id) {
            let both = partitions.iter().find(|partition| member.owned.contains(partition));
            assert_eq!(both, None, "{other} gets what {} still has", member.id);
        }
    }
}

/// Goal: range gives each subscriber of a topic neighbouring partitions, and as many as any other, give or take one; and round
/// robin does so over all topics where all subscribe to the same.
#[test]
fn range_and_round_robin_give_equal_shares() {
    for_all(groups(true), |(partitions, steps)| {
        let mut group = Group::new(&partitions);
        for step in steps {
            group.apply(step);
            group.rebalance(Assignor::Range);
            group.check_complete();
            for topic in group.topics.keys() {
                let of = |member: &Member| -> Vec<i32> {
                    let mine = member.owned.iter().filter(|it| it.topic == *topic);
                    mine.map(|it| it.partition).collect()
                };
                let shares: Vec<Vec<i32>> = group.members.iter().map(of).collect();
                assert!(shares.iter().all(|share| share.windows(2).all(|two| two[0] + 1 == two[1])));
                assert_level(shares.iter().map(Vec::len));
            }
            group.rebalance(Assignor::RoundRobin);
            group.check_complete();
            assert_level(group.members.iter().map(|member| member.owned.len()));
        }
    });
}

fn assert_level(counts: impl Iterator<Item = usize> + Clone) {
    let (least, most) = (counts.clone().min(), counts.max());
    assert!(most.unwrap_or(0) <= least.unwrap_or(0) + 1, "{least:?} to {most:?}");
}
