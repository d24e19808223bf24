//! What administrators ask about groups: ListGroups, DescribeGroups, DeleteGroups.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use klamm_wire::messages::delete_groups_response::DeletableGroupResult;
use klamm_wire::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use klamm_wire::messages::list_groups_response::ListedGroup;
use klamm_wire::{ErrorCode, Str};

use crate::connection::Ticket;
use crate::coordinator::Decision;
use crate::cx::Cx;
use crate::group::GroupAnswer;
use crate::group::classic::{CONSUMER, Group, Member, Phase};
use crate::group::consumer::ConsumerGroup;
use crate::group::offsets::forget_offset;
use crate::group::rebalance::fits;
use crate::group::records::Record;
use crate::group::shard::{GroupShard, Soft};
use crate::group::streams::StreamsGroup;
use crate::sorted::{SortedMap, SortedSet};

/// The kinds of groups, as Kafka spells them.
const CLASSIC: &str = "classic";
const CONSUMER_TYPE: &str = "consumer";
const SHARE_TYPE: &str = "share";
/// What share groups have for a protocol type.
const SHARE: &str = "share";
const STREAMS_TYPE: &str = "streams";
/// First version of DescribeGroups that says so when a group is not known (KIP-1043).
const SAYS_NOT_FOUND: i16 = 6;

/// Operations on a group, as bits: read, delete, describe, describe and alter its configs.
///
/// Without an authorizer everyone may do everything that can be done.
pub(super) const ALL_OPERATIONS: i32 = 1 << 3 | 1 << 6 | 1 << 8 | 1 << 10 | 1 << 11;

/// Which group is to be described, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Describe {
    pub(crate) group: Str,
    pub(crate) api_version: i16,
    pub(crate) include_operations: bool,
}

/// Which groups are to be listed. Empty filters let everything through; case does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct List {
    states: SortedSet<String>,
    types: SortedSet<String>,
}

impl List {
    pub(crate) fn new(states: &[Str], types: &[Str]) -> Self {
        let lower = |texts: &[Str]| texts.iter().map(|text| text.to_ascii_lowercase()).collect();
        Self { states: lower(states), types: lower(types) }
    }

    fn wants(&self, state: &str, kind: &str) -> bool {
        let passes = |filter: &SortedSet<String>, text: &str| {
            filter.is_empty() || filter.contains(&text.to_ascii_lowercase())
        };
        passes(&self.states, state) && passes(&self.types, kind)
    }
}

/// A group that cannot be described.
pub(crate) fn undescribed(group: &Str, error: ErrorCode) -> DescribedGroup {
    DescribedGroup { error_code: error, group_id: group.clone(), ..DescribedGroup::default() }
}

impl GroupShard {
    pub(crate) fn list(&self, live: &SortedMap<Str, Group>, list: &List) -> Vec<ListedGroup> {
        let ids: SortedSet<&Str> = self.groups.keys().chain(live.keys()).collect();
        let listed = |id: &Str| {
            let group = self.view(live, id)?;
            list.wants(group.state_name(), CLASSIC).then(|| ListedGroup {
                group_id: id.clone(),
                protocol_type: group.protocol_type.clone().unwrap_or_default(),
                group_state: group.state_name().into(),
                group_type: CLASSIC.into(),
            })
        };
        let wanted = |group: &ConsumerGroup| list.wants(group.state_name(), CONSUMER_TYPE);
        let consumers = self.consumers.iter().filter(|(_, group)| wanted(group));
        let consumers = consumers.map(|(id, group)| ListedGroup {
            group_id: id.clone(),
            protocol_type: CONSUMER.into(),
            group_state: group.state_name().into(),
            group_type: CONSUMER_TYPE.into(),
        });
        let shares = self.shares.iter().filter(|(_, group)| list.wants(group.state_name(), SHARE_TYPE));
        let shares = shares.map(|(id, group)| ListedGroup {
            group_id: id.clone(),
            protocol_type: SHARE.into(),
            group_state: group.state_name().into(),
            group_type: SHARE_TYPE.into(),
        });
        let wanted = |group: &StreamsGroup| list.wants(group.state_name(), STREAMS_TYPE);
        let streams = self.streams.iter().filter(|(_, group)| wanted(group));
        let streams = streams.map(|(id, group)| ListedGroup {
            group_id: id.clone(),
            protocol_type: "streams".into(),
            group_state: group.state_name().into(),
            group_type: STREAMS_TYPE.into(),
        });
        ids.into_iter().filter_map(listed).chain(consumers).chain(shares).chain(streams).collect()
    }

    pub(crate) fn describe(&self, live: &SortedMap<Str, Group>, describe: &Describe) -> DescribedGroup {
        let id = &describe.group;
        let Some(group) = self.view(live, id) else { return not_found(describe) };
        let stable = group.protocol.as_deref().filter(|_| group.phase == Phase::Stable);
        let member = |(id, member): (&Str, &Member)| DescribedGroupMember {
            member_id: id.clone(),
            group_instance_id: member.instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            member_metadata: stable.map(|protocol| member.metadata(protocol)).unwrap_or_default(),
            member_assignment: stable.map(|_| member.assignment.clone()).unwrap_or_default(),
        };
        let mut described = DescribedGroup {
            group_id: id.clone(),
            group_state: group.state_name().into(),
            protocol_type: group.protocol_type.clone().unwrap_or_default(),
            protocol_data: stable.unwrap_or_default().into(),
            members: group.members.iter().map(member).collect(),
            ..DescribedGroup::default()
        };
        if describe.include_operations {
            described.authorized_operations = ALL_OPERATIONS;
        }
        described
    }

    /// Decides the deletion of one group with all its offsets.
    pub(crate) fn delete_group(
        &self,
        soft: &mut Soft,
        cx: &mut Cx<'_>,
        ticket: Ticket,
        group: Str,
    ) -> Decision<Record, GroupAnswer> {
        if let Some(shares) = self.shares.get(&group) {
            return self.delete_shares(soft, ticket, &group, shares);
        }
        let live = &mut soft.groups;
        let (records, error_code) = match self.group_to_delete(live, cx, &group) {
            Ok(records) => (records, ErrorCode::NONE),
            Err(error) => (Vec::new(), error),
        };
        if error_code == ErrorCode::NONE {
            self.forget_classic(live, cx, &group);
            soft.topics_seen.remove(&group);
        }
        let answer = GroupAnswer::Deleted(DeletableGroupResult { group_id: group, error_code });
        Decision { records, answers: vec![(ticket, answer)] }
    }

    /// # Errors
    /// `GROUP_ID_NOT_FOUND`; `NON_EMPTY_GROUP`: stop its members first.
    fn group_to_delete(
        &self,
        live: &SortedMap<Str, Group>,
        cx: &Cx<'_>,
        id: &Str,
    ) -> Result<Vec<Record>, ErrorCode> {
        let mut records = Vec::new();
        let (consumers, streams) = (self.consumers.get(id), self.streams.get(id));
        let is_empty = match (consumers, streams) {
            (Some(group), _) => group.members.is_empty(),
            (None, Some(group)) => group.members.is_empty(),
            (None, None) => match self.view(live, id) {
                Some(group) => group.phase == Phase::Empty,
                None if self.has_pending_offsets(id) => true,
                None => return Err(ErrorCode::GROUP_ID_NOT_FOUND),
            },
        };
        if !is_empty {
            return Err(ErrorCode::NON_EMPTY_GROUP);
        }
        let mut offsets = SortedSet::new();
        for (topic, partitions) in self.committed_offsets(id).into_iter().flatten() {
            offsets.extend(partitions.keys().map(|partition| (topic, *partition)));
        }
        let pending = self.pending_offsets().filter(|(group, ..)| *group == id);
        offsets.extend(pending.map(|(_, topic, partition, _)| (topic, partition)));
        records.extend(offsets.into_iter().map(|(topic, partition)| forget_offset(id, topic, partition)));
        if self.groups.contains_key(id) {
            records.push(Record::Group { group: id.clone(), value: None });
        }
        records.extend(consumers.into_iter().flat_map(|group| group.tombstones(id)));
        records.extend(streams.into_iter().flat_map(|group| group.tombstones(id)));
        if fits(cx, &records) { Ok(records) } else { Err(ErrorCode::UNKNOWN_SERVER_ERROR) }
    }
}

/// A group that is not known is dead, which tools depend on.
fn not_found(describe: &Describe) -> DescribedGroup {
    let id = &describe.group;
    let mut described = undescribed(id, ErrorCode::NONE);
    described.group_state = "Dead".into();
    if describe.api_version >= SAYS_NOT_FOUND {
        described.error_code = ErrorCode::GROUP_ID_NOT_FOUND;
        described.error_message = Some(format!("Group {id} not found.").into());
    }
    described
}
