//! Keys and claims: whose epoch a request carries, and which part of the response decides on it.

use core::fmt;

use klamm_core::image::MetadataImage;
use klamm_core::types::{BrokerId, TopicIdPartition, TopicPartition};
use klamm_wire::{Str, Uuid};

use crate::network::NodeId;

/// Something that has an epoch.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    /// The leader epoch of a partition.
    Leader(TopicIdPartition),
    /// The partition epoch.
    Partition(TopicIdPartition),
    /// The epoch of a broker's registration.
    Broker(BrokerId),
    /// The epoch of the metadata quorum.
    Quorum,
    /// The next epoch of a fetch session.
    FetchSession(NodeId, i32),
    /// The next epoch of a share session, by group and member.
    ShareSession(NodeId, Str, Str),
    /// The epoch of a producer id in a partition.
    Producer(TopicIdPartition, i64),
    /// The epoch of the coordinator that wrote the producer's last marker there.
    Coordinator(TopicIdPartition, i64),
    /// The lowest producer epoch of a marker of transaction version 2, which must be above that of the open transaction.
    Marker(TopicIdPartition, i64),
    /// The producer epoch at the transaction coordinator, by transactional id and producer id.
    Transaction(Str, i64),
    /// The generation or member epoch, by group and member.
    Member(Str, Str),
    /// The lowest member epoch in which a member can have received a partition (KIP-1251).
    Assignment(Str, Str, TopicIdPartition),
    /// The member that holds a `group.instance.id`, by group and instance id.
    Instance(Str, Str),
    /// The leader epoch at the share coordinator, by group.
    ShareLeader(Str, TopicIdPartition),
    /// The state epoch at the share coordinator, by group.
    ShareState(Str, TopicIdPartition),
}

/// Keys whose epochs a request may legitimately set back.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reset {
    /// A member joins or leaves, by group and member.
    Member(Str, Str),
    /// Another member asks for an instance id, or an administrator releases it.
    Instance(Str, Str),
    /// A share session starts or ends.
    ShareSession(NodeId, Str, Str),
    /// The state of a share group is deleted.
    ShareGroup(Str),
}

impl Key {
    /// The kind of epoch, in Kafka's words.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Leader(_) => "leader epoch",
            Self::Partition(_) => "partition epoch",
            Self::Broker(_) => "broker epoch",
            Self::Quorum => "quorum epoch",
            Self::FetchSession(..) => "fetch session epoch",
            Self::ShareSession(..) => "share session epoch",
            Self::Producer(..) => "producer epoch",
            Self::Coordinator(..) => "coordinator epoch",
            Self::Marker(..) => "marker epoch",
            Self::Transaction(..) => "transactional producer epoch",
            Self::Member(..) => "generation or member epoch",
            Self::Assignment(..) => "assignment epoch",
            Self::Instance(..) => "static instance id",
            Self::ShareLeader(..) => "share leader epoch",
            Self::ShareState(..) => "share state epoch",
        }
    }

    /// The reset that ends what is known of this key.
    pub(super) fn reset(&self) -> Option<Reset> {
        Some(match self {
            Self::Member(group, member) | Self::Assignment(group, member, _) => {
                Reset::Member(group.clone(), member.clone())
            }
            Self::Instance(group, instance) => Reset::Instance(group.clone(), instance.clone()),
            Self::ShareSession(node, group, member) => {
                Reset::ShareSession(*node, group.clone(), member.clone())
            }
            Self::ShareLeader(group, _) | Self::ShareState(group, _) => Reset::ShareGroup(group.clone()),
            _ => return None,
        })
    }

    /// The object of a violation.
    pub(super) fn object(&self, image: &MetadataImage) -> String {
        let name = |id: &TopicIdPartition| name_of(image, *id);
        match self {
            Self::Leader(id) | Self::Partition(id) => name(id).to_string(),
            Self::Broker(id) => format!("broker {id}"),
            Self::Quorum => "metadata quorum".to_owned(),
            Self::FetchSession(_, id) => format!("fetch session {id}"),
            Self::Producer(id, producer) | Self::Coordinator(id, producer) | Self::Marker(id, producer) => {
                format!("{}, producer id {producer}", name(id))
            }
            Self::Transaction(id, producer) => format!("transactional id {id}, producer id {producer}"),
            Self::ShareSession(_, group, member) | Self::Member(group, member) => {
                format!("group {group}, member {member}")
            }
            Self::Assignment(group, member, id) => format!("group {group}, member {member}, {}", name(id)),
            Self::Instance(group, instance) => format!("group {group}, instance id {instance}"),
            Self::ShareLeader(group, id) | Self::ShareState(group, id) => {
                format!("group {group}, {}", name(id))
            }
        }
    }
}

/// The name of a partition; its topic id if the topic is gone.
pub(super) fn name_of(image: &MetadataImage, id: TopicIdPartition) -> TopicPartition {
    let topic = image.topic_by_id(id.topic_id).map(|topic| topic.name.clone());
    TopicPartition { topic: topic.unwrap_or_else(|| id.topic_id.to_base64().into()), partition: id.partition }
}

/// The partition that a message names, by topic id if it has one.
pub(super) fn resolve(
    image: &MetadataImage,
    name: &str,
    id: Uuid,
    partition: i32,
) -> Option<TopicIdPartition> {
    let topic_id = if id == Uuid::ZERO { image.topic(name)?.id } else { id };
    Some(TopicIdPartition { topic_id, partition })
}

/// The partition of an internal topic that stores a coordinator key. Kafka: `Utils.abs(key.hashCode()) % partitions`.
pub(super) fn shard(image: &MetadataImage, topic: &str, key: &str) -> Option<TopicIdPartition> {
    let topic = image.topic(topic)?;
    let hash = key.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
    let index = hash.checked_abs().unwrap_or(0).checked_rem(i32::try_from(topic.partitions.len()).ok()?)?;
    Some(topic.partition(index))
}

/// One epoch in a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Claim {
    pub(super) key: Key,
    pub(super) epoch: i64,
    pub(super) rule: Rule,
    pub(super) item: Item,
}

/// Which epochs Kafka accepts in a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Rule {
    /// None below the current one.
    Current,
    /// Also the previous one, in a retry after a lost response.
    CurrentOrPrevious,
    /// Any epoch of a member that is still in the group.
    AnyOfMember,
    /// The current one, if the group has this member: OffsetFetch does not check other groups.
    CurrentIfMember,
    /// This member must hold the instance id.
    Holder(Str),
    /// This member joins with an instance id, which its holder must have released (KIP-848).
    Successor(Str),
}

/// The part of a response that accepts or rejects a claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Item {
    /// The response as a whole.
    Whole,
    /// A partition, with the topic's name or id as in the request.
    Partition(Str, Uuid, i32),
    /// A group, member or transactional id.
    Named(Str),
    /// A partition of the marker at this index.
    Marker(usize, Str, i32),
}

impl Item {
    /// Whether this is the partition of a response.
    pub(super) fn is(&self, name: &str, id: Uuid, index: i32) -> bool {
        match self {
            Self::Partition(own_name, own_id, own_index) => {
                *own_index == index && if *own_id == Uuid::ZERO { **own_name == *name } else { *own_id == id }
            }
            Self::Whole => true,
            Self::Named(_) | Self::Marker(..) => false,
        }
    }
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.rule {
            Rule::Holder(member) | Rule::Successor(member) => write!(f, "member id {member}"),
            _ => write!(f, "{} {}", self.key.kind(), self.epoch),
        }
    }
}
