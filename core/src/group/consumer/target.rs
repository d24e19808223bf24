//! What a group subscribes to, and the target that follows from it.

use alloc::vec::Vec;

use klamm_wire::{Str, Uuid};

use super::assignor::{self, Candidate};
use super::{Assignment, ConsumerGroup, Subscription};
use crate::group::fingerprint::Fingerprint;
use crate::image::{MetadataImage, Topic};
use crate::sorted::{SortedMap, SortedSet};

impl ConsumerGroup {
    /// The topics there are that a member subscribes to, by name or by its regular expression.
    pub(super) fn topics_of(&self, image: &MetadataImage, subscription: &Subscription) -> SortedSet<Uuid> {
        let resolved = subscription.regex.as_ref().and_then(|pattern| self.regexes.get(pattern));
        let names = subscription.topics.iter().chain(resolved.into_iter().flat_map(|it| &it.topics));
        names.filter_map(|name| Some(image.topic(name)?.id)).collect()
    }

    /// Every topic there is that any member subscribes to.
    pub(crate) fn subscribed<'a>(&self, image: &'a MetadataImage) -> SortedMap<Uuid, &'a Topic> {
        let topics = self.members.values().flat_map(|member| self.topics_of(image, &member.subscription));
        topics.filter_map(|id| Some((id, image.topic_by_id(id)?))).collect()
    }

    /// Tells apart what the group could be given: its topics, and how many partitions they have.
    pub(super) fn hash_of_topics(&self, image: &MetadataImage) -> i64 {
        let mut hash = Fingerprint::default();
        for topic in self.subscribed(image).values() {
            hash.add_topic(topic);
        }
        hash.finish()
    }

    /// The assignor that most members want of those that there are; where they are even, the one that is named first.
    pub(super) fn assignor<'a>(&self, assignors: &'a [Str]) -> &'a str {
        let votes = |name: &str| {
            let wanted = self.members.values().filter_map(|member| member.subscription.assignor.as_deref());
            wanted.filter(|wanted| *wanted == name).count()
        };
        let best = assignors.iter().rev().max_by_key(|name| votes(name));
        best.expect("at least one assignor is configured")
    }

    /// What each member should get to, as things are now.
    pub(super) fn compute_targets(&self, image: &MetadataImage, assignors: &[Str]) -> Vec<(Str, Assignment)> {
        let topics = self.subscribed(image).into_iter();
        let topics: SortedMap<Uuid, i32> = topics
            .map(|(id, topic)| (id, i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX)))
            .collect();
        let mut candidates = Vec::with_capacity(self.members.len());
        for (id, member) in &self.members {
            candidates.push(Candidate {
                id,
                instance_id: member.subscription.instance_id.as_ref(),
                topics: self.topics_of(image, &member.subscription),
                before: self.targets.get(id),
            });
        }
        let given = assignor::assign(self.assignor(assignors), &topics, &candidates);
        candidates.iter().map(|candidate| candidate.id.clone()).zip(given).collect()
    }
}
