//! Scopes: what a cause has touched, and what a violation is about.

use core::ops::{Bound, RangeBounds};

use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::Str;

use super::Waiver;
use crate::clock::Time;
use crate::network::NodeId;

/// A thing in the cluster that a cause can touch.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Resource {
    /// The cluster's metadata. Every topic, partition, group and transactional id depends on it.
    Metadata,
    /// A node.
    Node(NodeId),
    /// A topic. As a subject, it depends on each of its partitions.
    Topic(Str),
    /// A partition.
    Partition(TopicPartition),
    /// What one replica of a partition has acknowledged alone, with `acks=1`.
    Replica(TopicPartition, NodeId),
    /// A group. As a subject, it depends on its partition of `__consumer_offsets`.
    Group(Str),
    /// A transactional id. As a subject, it depends on its partition of `__transaction_state`.
    TransactionalId(Str),
    /// Anything else, such as `user alice`. It matches only the same text.
    Named(String),
}

/// A closed range, which is empty if `first > last`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span {
    first: i128,
    last: i128,
}

impl Span {
    const ALL: Self = Self { first: i128::MIN, last: i128::MAX };

    fn of<T>(range: &impl RangeBounds<T>, number: impl Fn(&T) -> i128) -> Self {
        let bound = |bound: Bound<&T>, inward: i128, open: i128| match bound {
            Bound::Included(value) => number(value),
            Bound::Excluded(value) => number(value) + inward,
            Bound::Unbounded => open,
        };
        Self {
            first: bound(range.start_bound(), 1, i128::MIN),
            last: bound(range.end_bound(), -1, i128::MAX),
        }
    }

    pub(super) fn of_time(range: &impl RangeBounds<Time>) -> Self {
        Self::of(range, |time| time.0.into())
    }

    pub(super) fn overlaps(self, other: Self) -> bool {
        self.first.max(other.first) <= self.last.min(other.last)
    }
}

/// A resource, and a range of offsets in it: all of them, unless [`Self::offsets`] says otherwise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    pub(super) resource: Resource,
    pub(super) offsets: Span,
}

impl Scope {
    /// All of a resource.
    pub fn of(resource: Resource) -> Self {
        Self { resource, offsets: Span::ALL }
    }

    /// The cluster's metadata.
    pub fn metadata() -> Self {
        Self::of(Resource::Metadata)
    }

    /// A node.
    pub fn node(node: NodeId) -> Self {
        Self::of(Resource::Node(node))
    }

    /// A topic.
    pub fn topic(name: &str) -> Self {
        Self::of(Resource::Topic(name.into()))
    }

    /// A partition.
    pub fn partition(name: &TopicPartition) -> Self {
        Self::of(Resource::Partition(name.clone()))
    }

    /// A group.
    pub fn group(id: &str) -> Self {
        Self::of(Resource::Group(id.into()))
    }

    /// A transactional id.
    pub fn transactional_id(id: &str) -> Self {
        Self::of(Resource::TransactionalId(id.into()))
    }

    /// Anything else; see [`Resource::Named`].
    pub fn named(name: impl Into<String>) -> Self {
        Self::of(Resource::Named(name.into()))
    }

    /// Only these offsets.
    #[must_use]
    pub fn offsets(self, offsets: impl RangeBounds<Offset>) -> Self {
        Self { offsets: Span::of(&offsets, |offset| (*offset).into()), ..self }
    }

    /// Only this offset.
    #[must_use]
    pub fn offset(self, offset: Offset) -> Self {
        self.offsets(offset..=offset)
    }
}

/// What a violation is about, and which waivers apply to it. A grant has to cover one of its scopes.
#[derive(Clone, Debug, Default)]
pub struct Subject {
    /// Each scope with its time; `None` for the time of the violation.
    pub(super) scopes: Vec<(Scope, Option<Span>)>,
    pub(super) waivers: Vec<&'static Waiver>,
    /// Waivers that are granted for this one violation.
    pub(super) granted: Vec<&'static Waiver>,
}

impl Subject {
    /// A violation in this scope, at the time that it is noticed.
    pub fn of(scope: Scope) -> Self {
        Self::default().and(scope)
    }

    /// The violation also depends on this scope.
    #[must_use]
    pub fn and(mut self, scope: Scope) -> Self {
        self.scopes.push((scope, None));
        self
    }

    /// A cause at any of these times explains the violation, in the scope that was named last. Usually this is the time from
    /// a guarantee to its violation.
    #[must_use]
    pub fn during(mut self, time: impl RangeBounds<Time>) -> Self {
        let (_, span) = self.scopes.last_mut().expect("a time belongs to a scope");
        *span = Some(Span::of_time(&time));
        self
    }

    /// A grant of this waiver dismisses the violation if it covers one of the scopes.
    #[must_use]
    pub fn waivable_by(mut self, waiver: &'static Waiver) -> Self {
        self.waivers.push(waiver);
        self
    }

    /// Grants a waiver for this one violation, if the observation itself has its `cause`.
    #[must_use]
    pub fn granted_if(mut self, cause: bool, waiver: &'static Waiver) -> Self {
        self.granted.extend(cause.then_some(waiver));
        self
    }
}
