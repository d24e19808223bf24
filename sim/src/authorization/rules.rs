//! What each API requires.
//!
//! Kafka 4.3: `KafkaApis`, `ControllerApis`, `AclApis`, `ConfigHelper`, `AuthHelper`.

use klamm_core::edge::ListenerKind;
use klamm_wire::{ApiKey, ErrorCode};

use super::acl::{Kind, Op, Rights};
use super::attempt::{Attempt, Item};

/// The permissions that a request needs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rule {
    /// The whole request needs one of these on the cluster, unless there are none.
    pub(crate) cluster: &'static [Op],
    /// Then it needs this on its transactional id,
    pub(crate) transactional_id: Option<Op>,
    /// and then this on its group.
    pub(crate) group: Option<Op>,
    /// The resource types of its items, and what each item needs.
    pub(crate) items: Option<(&'static [Kind], Op)>,
    /// This operation on the cluster allows every item.
    pub(crate) bypass: Option<Op>,
    /// What the topics inside an item need.
    pub(crate) nested: Option<Op>,
    pub(crate) scope: Scope,
    pub(crate) listing: Listing,
    /// It changes nothing, even if it is allowed.
    pub(crate) is_read_only: bool,
}

/// What a forbidden item does to the rest of its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Nothing.
    Item,
    /// Only that item is denied, but no other is executed.
    Atomic,
    /// The whole request is denied.
    Request,
}

/// Whether a request asks for all resources instead of naming some. Forbidden ones are then omitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Listing {
    Never,
    Optional,
    Always,
}

const OPEN: Rule = Rule {
    cluster: &[],
    transactional_id: None,
    group: None,
    items: None,
    bypass: None,
    nested: None,
    scope: Scope::Item,
    listing: Listing::Never,
    is_read_only: false,
};

/// The rule for a request; `None` for an API without one. [`Attempt::variant`] explains `variant`.
pub(crate) fn rule(api: ApiKey, version: i16, listener: ListenerKind, variant: bool) -> Option<Rule> {
    use ApiKey as A;
    use Op::*;
    let cluster = |cluster| Rule { cluster, ..OPEN };
    let each = |kinds, op| Rule { items: Some((kinds, op)), ..OPEN };
    let topics = |op| each(&[Kind::Topic], op);
    let groups = |op| each(&[Kind::Group], op);
    let read_only = |rule| Rule { is_read_only: true, ..rule };
    let in_group = |op, rule| Rule { group: Some(op), ..rule };
    let transactional = |rule| Rule { transactional_id: Some(Write), ..rule };
    let list = |rule| Rule { listing: Listing::Always, ..rule };
    let with_topics = |rule| Rule { nested: Some(Describe), is_read_only: true, ..rule };
    let configs = &[Kind::Topic, Kind::Group, Kind::Cluster];
    let is_controller = listener == ListenerKind::Controller;
    Some(match api {
        A::Produce if variant => transactional(topics(Write)),
        A::Produce => topics(Write),
        A::Fetch if is_controller => cluster(&[ClusterAction]),
        A::Fetch if variant => {
            read_only(Rule { cluster: &[ClusterAction], bypass: Some(ClusterAction), ..topics(Read) })
        }
        A::Fetch | A::DescribeProducers => read_only(topics(Read)),
        A::ListOffsets => read_only(topics(Describe)),
        A::OffsetForLeaderEpoch => read_only(Rule { bypass: Some(ClusterAction), ..topics(Describe) }),
        A::Metadata => Rule { listing: Listing::Optional, is_read_only: !variant, ..topics(Describe) },
        A::DescribeTopicPartitions => read_only(Rule { listing: Listing::Optional, ..topics(Describe) }),
        A::CreateTopics => Rule { bypass: Some(Create), nested: Some(DescribeConfigs), ..topics(Create) },
        A::DeleteTopics => Rule { bypass: Some(Delete), nested: Some(Describe), ..topics(Delete) },
        A::CreatePartitions => topics(Alter),
        A::DeleteRecords => topics(Delete),
        A::DescribeConfigs => read_only(each(configs, DescribeConfigs)),
        A::AlterConfigs | A::IncrementalAlterConfigs => each(configs, AlterConfigs),

        A::FindCoordinator => each(&[Kind::Group, Kind::TransactionalId, Kind::Cluster], Describe),
        A::JoinGroup | A::SyncGroup | A::Heartbeat | A::LeaveGroup => in_group(Read, OPEN),
        A::ConsumerGroupHeartbeat if variant => in_group(Read, list(topics(Describe))),
        A::ConsumerGroupHeartbeat | A::ShareGroupHeartbeat | A::StreamsGroupHeartbeat => {
            in_group(Read, Rule { scope: Scope::Request, ..topics(Describe) })
        }
        A::OffsetCommit | A::ShareFetch | A::ShareAcknowledge | A::AlterShareGroupOffsets => {
            in_group(Read, topics(Read))
        }
        A::OffsetDelete | A::DeleteShareGroupOffsets => in_group(Delete, topics(Read)),
        A::DeleteGroups => groups(Delete),
        A::DescribeGroups => read_only(groups(Describe)),
        A::ListGroups => read_only(list(Rule { bypass: Some(Describe), ..groups(Describe) })),
        A::OffsetFetch
        | A::DescribeShareGroupOffsets
        | A::ConsumerGroupDescribe
        | A::ShareGroupDescribe
        | A::StreamsGroupDescribe => with_topics(groups(Describe)),

        A::InitProducerId if variant => transactional(OPEN),
        A::InitProducerId => cluster(&[IdempotentWrite]),
        A::AddPartitionsToTxn if version >= 4 => cluster(&[ClusterAction]),
        A::AddPartitionsToTxn => transactional(Rule { scope: Scope::Atomic, ..topics(Write) }),
        A::AddOffsetsToTxn => transactional(in_group(Read, OPEN)),
        A::TxnOffsetCommit => transactional(in_group(Read, topics(Read))),
        A::EndTxn => transactional(OPEN),
        A::WriteTxnMarkers => cluster(&[Alter, ClusterAction]),
        A::DescribeTransactions => with_topics(each(&[Kind::TransactionalId], Describe)),
        A::ListTransactions => read_only(list(each(&[Kind::TransactionalId], Describe))),

        A::CreateDelegationToken => Rule { scope: Scope::Request, ..each(&[Kind::User], CreateTokens) },
        A::DescribeDelegationToken => read_only(list(each(&[Kind::DelegationToken], Describe))),
        // No ACL applies: the token's owner may send them.
        A::RenewDelegationToken | A::ExpireDelegationToken => OPEN,

        A::DescribeCluster if is_controller => read_only(cluster(&[Alter])),
        A::DescribeCluster | A::ApiVersions => read_only(OPEN),
        A::DescribeAcls
        | A::DescribeLogDirs
        | A::DescribeUserScramCredentials
        | A::DescribeQuorum
        | A::ListPartitionReassignments => read_only(cluster(&[Describe])),
        A::DescribeClientQuotas | A::ListConfigResources => read_only(cluster(&[DescribeConfigs])),
        A::AlterClientQuotas => cluster(&[AlterConfigs]),
        A::CreateAcls
        | A::DeleteAcls
        | A::AlterReplicaLogDirs
        | A::ElectLeaders
        | A::AlterPartitionReassignments
        | A::AlterUserScramCredentials
        | A::UpdateFeatures
        | A::UnregisterBroker
        | A::AddRaftVoter
        | A::RemoveRaftVoter => cluster(&[Alter]),
        A::Vote
        | A::BeginQuorumEpoch
        | A::EndQuorumEpoch
        | A::FetchSnapshot
        | A::UpdateRaftVoter
        | A::Envelope
        | A::AlterPartition
        | A::BrokerRegistration
        | A::BrokerHeartbeat
        | A::ControllerRegistration
        | A::AllocateProducerIds
        | A::AssignReplicasToDirs
        | A::InitializeShareGroupState
        | A::ReadShareGroupState
        | A::WriteShareGroupState
        | A::DeleteShareGroupState
        | A::ReadShareGroupStateSummary => cluster(&[ClusterAction]),
        _ => return None,
    })
}

impl Attempt {
    /// The error code that denies the whole request, if it is forbidden.
    pub(crate) fn denial(&self, rights: &Rights<'_>) -> Option<ErrorCode> {
        let rule = &self.rule;
        let has_cluster = rule.cluster.is_empty()
            || rule.cluster.iter().any(|op| rights.allows_on_cluster(*op))
            || (self.api == ApiKey::InitProducerId && rights.allows_writing_any_topic());
        if !has_cluster {
            let is_follower = self.api == ApiKey::Fetch && self.listener == ListenerKind::Broker;
            return Some(if is_follower { Kind::Topic } else { Kind::Cluster }.denial());
        }
        let named = [
            (rule.transactional_id, Kind::TransactionalId, &self.transactional_id),
            (rule.group, Kind::Group, &self.group),
        ];
        for (op, kind, name) in named {
            if op.is_some_and(|op| !rights.allows(op, kind, name)) {
                return Some(kind.denial());
            }
        }
        if matches!(self.api, ApiKey::RenewDelegationToken | ApiKey::ExpireDelegationToken) {
            let foreign = self.token.as_ref().filter(|token| &*token.owner != rights.principal);
            return foreign.map(|_| ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH);
        }
        let mut items = self.items.iter().filter(|_| rule.scope == Scope::Request);
        items.find(|item| !self.allows(rights, item)).map(|item| item.kind.denial())
    }

    /// Whether one item is allowed.
    ///
    /// Kafka lets a member of a streams group join even if it may not create the group's internal topics. Klamm denies that
    /// heartbeat. Neither creates the topics.
    pub(crate) fn allows(&self, rights: &Rights<'_>, item: &Item) -> bool {
        let Some((_, op)) = self.rule.items else { return true };
        let allows = |op| rights.allows(op, item.kind, &item.name);
        if self.rule.bypass.is_some_and(|op| rights.allows_on_cluster(op)) {
            return true;
        }
        match self.api {
            ApiKey::DeleteTopics if !self.by_id => allows(Op::Describe) && (!item.exists || allows(op)),
            // The key of a share coordinator.
            ApiKey::FindCoordinator if item.kind == Kind::Cluster => allows(Op::ClusterAction),
            ApiKey::CreateDelegationToken => &*item.name == rights.principal || allows(op),
            _ => {
                allows(op)
                    && (!item.is_auto_created || rights.allows_on_cluster(Op::Create) || allows(Op::Create))
            }
        }
    }

    /// The request that must have the same effect as this one: its allowed part. `None` if it must have no effect.
    pub(crate) fn allowed_part(&self, rights: &Rights<'_>) -> Option<Self> {
        if self.denial(rights).is_some() {
            return None;
        }
        let mut part = self.clone();
        // An unknown id names no resource, so no ACL applies to it.
        part.items.retain(|item| (self.by_id && !item.exists) || self.allows(rights, item));
        // A share session continues even without a partition.
        let has_session = matches!(self.api, ApiKey::ShareFetch | ApiKey::ShareAcknowledge);
        let is_void = self.rule.scope == Scope::Atomic || (part.items.is_empty() && !has_session);
        (part.items.len() == self.items.len() || !is_void).then_some(part)
    }
}
