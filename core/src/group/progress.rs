//! How far groups are, for those who read figures.

use alloc::vec::Vec;
use core::ops::Bound;

use klamm_wire::Str;

use crate::figures::GroupKind;
use crate::group::shard::{GroupShard, Soft};
use crate::image::MetadataImage;
use crate::sorted::SortedSet;
use crate::types::{Offset, TopicIdPartition};

/// What a group has committed in each partition; `None` where it has no committed offset in a topic that it reads.
type Offsets = Vec<(TopicIdPartition, Str, Option<Offset>)>;

impl GroupShard {
    /// Whether a group has members or offsets here.
    pub(crate) fn knows(&self, id: &str) -> bool {
        self.groups.contains_key(id)
            || self.consumers.contains_key(id)
            || self.shares.contains_key(id)
            || self.streams.contains_key(id)
            || self.offsets.contains_key(id)
    }

    /// The next group behind `last`, by id.
    pub(crate) fn id_after(&self, last: Option<&str>) -> Option<&Str> {
        let behind = (last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let next = [
            self.groups.range::<str, _>(behind).next().map(|(id, _)| id),
            self.consumers.range::<str, _>(behind).next().map(|(id, _)| id),
            self.shares.range::<str, _>(behind).next().map(|(id, _)| id),
            self.streams.range::<str, _>(behind).next().map(|(id, _)| id),
            self.offsets.range::<str, _>(behind).next().map(|(id, _)| id),
        ];
        next.into_iter().flatten().min()
    }

    /// What kind of group it is, how many members it has, and how far it is in the topics that there are.
    pub(crate) fn progress(
        &self,
        soft: &Soft,
        image: &MetadataImage,
        group: &Str,
    ) -> (GroupKind, usize, Offsets, Vec<i64>) {
        let (kind, members, subscribed) = self.subscribed(soft, image, group);
        let (mut offsets, mut committed_ms) = (Vec::new(), Vec::new());
        let committed = self.offsets.get(group);
        let names: SortedSet<&Str> =
            committed.into_iter().flat_map(|topics| topics.keys()).chain(&subscribed).collect();
        for name in names {
            let known = committed.and_then(|topics| topics.get(name));
            // Most commits say which topic they are of, and numbers are compared faster than names.
            let id = known.and_then(|partitions| partitions.values().next()).map(|at| at.topic_id);
            let found = id.and_then(|id| image.topic_by_id(id)).filter(|topic| topic.name == *name);
            let Some(topic) = found.or_else(|| image.topic(name)) else { continue };
            // One committed offset makes all partitions of the topic count.
            let is_read = subscribed.contains(name)
                || known.is_some_and(|partitions| partitions.values().any(|at| at.is_of(topic.id)));
            if !is_read {
                continue;
            }
            for index in topic.partitions.keys() {
                let at = known.and_then(|partitions| partitions.get(index)).filter(|at| at.is_of(topic.id));
                offsets.push((topic.partition(*index), topic.name.clone(), at.map(|at| at.offset)));
                committed_ms.push(at.map_or(-1, |at| at.commit_timestamp));
            }
        }
        (kind, members, offsets, committed_ms)
    }

    /// The topics that members want to read. A share group has no offsets here.
    fn subscribed(&self, soft: &Soft, image: &MetadataImage, id: &Str) -> (GroupKind, usize, SortedSet<Str>) {
        if let Some(group) = self.shares.get(id) {
            return (GroupKind::Share, group.members.len(), SortedSet::new());
        }
        if let Some(group) = self.streams.get(id) {
            return (GroupKind::Streams, group.members.len(), group.sources());
        }
        if let Some(group) = self.consumers.get(id) {
            let topics = group.subscribed(image).into_values().map(|topic| topic.name.clone());
            return (GroupKind::Consumer, group.members.len(), topics.collect());
        }
        let Some(group) = self.view(&soft.groups, id) else {
            return (GroupKind::Classic, 0, SortedSet::new());
        };
        (GroupKind::Classic, group.members.len(), group.subscribed_topics().unwrap_or_default())
    }
}
