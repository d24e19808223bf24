//! The response of each API, reduced to what authorization decides: error codes, the resources that it names, and whether it says
//! anything about them.

use klamm_wire::messages::Response;
use klamm_wire::{ErrorCode, Records, Str, Uuid};

use super::acl::Kind;
use super::attempt::Attempt;
use cluster::{of_cluster, of_transactions};

mod cluster;

/// The value of an authorized operations field that was not filled in.
pub(crate) const NO_OPERATIONS: i32 = i32::MIN;

/// How a response names a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Name(Str),
    Id(Uuid),
}

/// What a response says about one resource or partition. The whole response is an entry for the cluster.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) kind: Kind,
    pub(crate) target: Target,
    pub(crate) code: ErrorCode,
    /// It holds more than the request did: an id, an offset, a member, a setting.
    pub(crate) has_data: bool,
    pub(crate) operations: i32,
    /// Of a delegation token: its owner, its requester and its renewers.
    pub(crate) parties: Vec<String>,
    pub(crate) children: Vec<Self>,
}

impl Entry {
    fn with(self, children: impl IntoIterator<Item = Self>) -> Self {
        Self { children: children.into_iter().collect(), ..self }
    }

    fn operations(self, operations: i32) -> Self {
        Self { operations, ..self }
    }
}

fn entry(kind: Kind, name: &Str, code: ErrorCode, has_data: bool) -> Entry {
    let (target, operations) = (Target::Name(name.clone()), NO_OPERATIONS);
    Entry { kind, target, code, has_data, operations, parties: Vec::new(), children: Vec::new() }
}

fn whole(code: ErrorCode, has_data: bool) -> Entry {
    entry(Kind::Cluster, &Str::default(), code, has_data)
}

fn parts(entries: impl IntoIterator<Item = Entry>) -> Entry {
    whole(ErrorCode::NONE, false).with(entries)
}

fn topic(name: &Str, code: ErrorCode, has_data: bool) -> Entry {
    entry(Kind::Topic, name, code, has_data)
}

fn topic_by_id(id: Uuid, code: ErrorCode, has_data: bool) -> Entry {
    Entry { target: Target::Id(id), ..topic(&Str::default(), code, has_data) }
}

/// A topic in a version that carries either its name or its id.
fn either(name: &Str, id: Uuid, code: ErrorCode, has_data: bool) -> Entry {
    if name.is_empty() { topic_by_id(id, code, has_data) } else { topic(name, code, has_data) }
}

fn listed(kind: Kind, name: &Str) -> Entry {
    entry(kind, name, ErrorCode::NONE, true)
}

fn config(resource_type: i8, name: &Str, code: ErrorCode, has_data: bool) -> Entry {
    let kind = match resource_type {
        2 => Kind::Topic,
        32 => Kind::Group,
        _ => Kind::Cluster,
    };
    entry(kind, name, code, has_data)
}

/// One entry for each partition of each topic.
macro_rules! partitions {
    ($topics:expr, $partitions:ident, |$t:pat_param, $p:ident| $entry:expr) => {
        $topics.iter().flat_map(|outer| {
            outer.$partitions.iter().map(move |$p| {
                let $t = outer;
                $entry
            })
        })
    };
}
use partitions;

/// The common form of a response that was decoded from its frame, so that it has only the fields of its version.
///
/// # Panics
/// If the API has no reader.
pub(crate) fn read(attempt: &Attempt, response: &Response) -> Entry {
    let entry = of_topics(attempt, response).or_else(|| of_groups(attempt, response));
    let entry = entry.or_else(|| of_transactions(response)).or_else(|| of_cluster(attempt, response));
    entry.unwrap_or_else(|| panic!("{attempt} has no response reader"))
}

fn of_topics(attempt: &Attempt, response: &Response) -> Option<Entry> {
    use Response as R;
    let name = |name: &Option<Str>| name.clone().unwrap_or_default();
    Some(match response {
        R::Produce(it) => parts(partitions!(it.responses, partition_responses, |t, p| {
            let has_data = p.base_offset > 0 || p.log_start_offset >= 0 || p.current_leader.leader_id >= 0;
            either(&t.name, t.topic_id, p.error_code, has_data)
        })),
        R::Fetch(it) => whole(it.error_code, false).with(partitions!(it.responses, partitions, |t, p| {
            let offsets = [p.high_watermark, p.last_stable_offset, p.log_start_offset];
            let has_data = !p.records.as_ref().is_none_or(Records::is_empty)
                || offsets.iter().any(|offset| *offset >= 0)
                || p.current_leader.leader_id.max(p.preferred_read_replica) >= 0;
            either(&t.topic, t.topic_id, p.error_code, has_data)
        })),
        R::ListOffsets(it) => parts(partitions!(it.topics, partitions, |t, p| {
            topic(&t.name, p.error_code, p.offset.max(p.timestamp) >= 0 || p.leader_epoch >= 0)
        })),
        R::OffsetForLeaderEpoch(it) => parts(partitions!(it.topics, partitions, |t, p| {
            topic(&t.topic, p.error_code, p.end_offset >= 0 || p.leader_epoch >= 0)
        })),
        R::DeleteRecords(it) => parts(partitions!(it.topics, partitions, |t, p| {
            topic(&t.name, p.error_code, p.low_watermark >= 0)
        })),
        R::DescribeProducers(it) => parts(partitions!(it.topics, partitions, |t, p| {
            topic(&t.name, p.error_code, !p.active_producers.is_empty())
        })),
        R::Metadata(it) => {
            let topics = it.topics.iter().map(|t| {
                let has_data = !t.partitions.is_empty();
                let entry = match attempt.by_id {
                    true => topic_by_id(t.topic_id, t.error_code, has_data || t.name.is_some()),
                    false => topic(&name(&t.name), t.error_code, has_data || !t.topic_id.is_zero()),
                };
                entry.operations(t.topic_authorized_operations)
            });
            whole(it.error_code, false).with(topics).operations(it.cluster_authorized_operations)
        }
        R::DescribeTopicPartitions(it) => {
            let topics = it.topics.iter().map(|t| {
                let has_data = !t.partitions.is_empty() || !t.topic_id.is_zero();
                topic(&name(&t.name), t.error_code, has_data).operations(t.topic_authorized_operations)
            });
            parts(topics.chain(it.next_cursor.iter().map(|cursor| listed(Kind::Topic, &cursor.topic_name))))
        }
        R::CreateTopics(it) => parts(it.topics.iter().map(|t| {
            let has_configs = t.num_partitions > 0 || t.configs.as_ref().is_some_and(|all| !all.is_empty());
            let configs = topic(&t.name, t.topic_config_error_code, has_configs);
            let configs = (t.error_code.is_none() && attempt.version >= 5).then_some(configs);
            topic(&t.name, t.error_code, has_configs || !t.topic_id.is_zero()).with(configs)
        })),
        R::DeleteTopics(it) => parts(it.responses.iter().map(|t| {
            if !attempt.by_id {
                return topic(&name(&t.name), t.error_code, !t.topic_id.is_zero());
            }
            let revealed = t.name.iter().filter(|_| t.error_code == Kind::Topic.denial());
            topic_by_id(t.topic_id, t.error_code, false).with(revealed.map(|name| listed(Kind::Topic, name)))
        })),
        R::CreatePartitions(it) => parts(it.results.iter().map(|t| topic(&t.name, t.error_code, false))),
        R::DescribeConfigs(it) => parts(
            it.results
                .iter()
                .map(|r| config(r.resource_type, &r.resource_name, r.error_code, !r.configs.is_empty())),
        ),
        R::AlterConfigs(it) => {
            parts(it.responses.iter().map(|r| config(r.resource_type, &r.resource_name, r.error_code, false)))
        }
        R::IncrementalAlterConfigs(it) => {
            parts(it.responses.iter().map(|r| config(r.resource_type, &r.resource_name, r.error_code, false)))
        }
        _ => return None,
    })
}

fn of_groups(attempt: &Attempt, response: &Response) -> Option<Entry> {
    use Response as R;
    macro_rules! described {
        ($group:ident) => {{
            let has_data = !$group.members.is_empty() || !$group.group_state.is_empty();
            entry(Kind::Group, &$group.group_id, $group.error_code, has_data)
                .operations($group.authorized_operations)
        }};
    }
    Some(match response {
        R::FindCoordinator(it) => {
            let first = attempt.items.first()?;
            let found = |key: &Str, code, host: &Str| entry(first.kind, key, code, !host.is_empty());
            match attempt.version {
                ..4 => parts([found(&first.name, it.error_code, &it.host)]),
                _ => parts(it.coordinators.iter().map(|c| found(&c.key, c.error_code, &c.host))),
            }
        }
        R::JoinGroup(it) => whole(it.error_code, !it.leader.is_empty() || !it.members.is_empty()),
        R::SyncGroup(it) => whole(it.error_code, !it.assignment.is_empty()),
        R::Heartbeat(it) => whole(it.error_code, false),
        R::LeaveGroup(it) => whole(it.error_code, !it.members.is_empty()),
        R::ConsumerGroupHeartbeat(it) => {
            let assigned =
                it.assignment.iter().flat_map(|it| &it.topic_partitions).filter(|_| attempt.variant);
            whole(it.error_code, it.assignment.is_some())
                .with(assigned.map(|t| topic_by_id(t.topic_id, ErrorCode::NONE, true)))
        }
        R::ShareGroupHeartbeat(it) => whole(it.error_code, it.assignment.is_some()),
        R::StreamsGroupHeartbeat(it) => whole(it.error_code, it.active_tasks.is_some()),
        R::OffsetCommit(it) => {
            parts(partitions!(it.topics, partitions, |t, p| either(&t.name, t.topic_id, p.error_code, false)))
        }
        R::OffsetDelete(it) => whole(it.error_code, false).with(partitions!(
            it.topics,
            partitions,
            |t, p| topic(&t.name, p.error_code, false)
        )),
        R::OffsetFetch(it) if attempt.version < 8 => {
            let topics = partitions!(it.topics, partitions, |t, p| topic(
                &t.name,
                p.error_code,
                p.committed_offset >= 0
            ));
            let mut group =
                entry(Kind::Group, &attempt.items.first()?.name, it.error_code, false).with(topics);
            // Version 1 has the group's error code in each partition.
            if attempt.version < 2
                && group.children.iter().all(|t| t.code == Kind::Group.denial() && !t.has_data)
            {
                (group.code, group.children) = (Kind::Group.denial(), Vec::new());
            }
            group.has_data = !group.children.is_empty();
            parts([group])
        }
        R::OffsetFetch(it) => parts(it.groups.iter().map(|g| {
            let topics = partitions!(g.topics, partitions, |t, p| either(
                &t.name,
                t.topic_id,
                p.error_code,
                p.committed_offset >= 0
            ));
            entry(Kind::Group, &g.group_id, g.error_code, !g.topics.is_empty()).with(topics)
        })),
        R::ListGroups(it) => {
            whole(it.error_code, false).with(it.groups.iter().map(|g| listed(Kind::Group, &g.group_id)))
        }
        R::DeleteGroups(it) => {
            parts(it.results.iter().map(|g| entry(Kind::Group, &g.group_id, g.error_code, false)))
        }
        R::DescribeGroups(it) => parts(it.groups.iter().map(|g| described!(g))),
        R::ConsumerGroupDescribe(it) => parts(it.groups.iter().map(|g| {
            let assignments = g.members.iter().flat_map(|m| [&m.assignment, &m.target_assignment]);
            let topics = assignments.flat_map(|assignment| &assignment.topic_partitions);
            described!(g).with(topics.map(|t| listed(Kind::Topic, &t.topic_name)))
        })),
        R::ShareGroupDescribe(it) => parts(it.groups.iter().map(|g| {
            let topics = g.members.iter().flat_map(|m| &m.assignment.topic_partitions);
            described!(g).with(topics.map(|t| listed(Kind::Topic, &t.topic_name)))
        })),
        R::StreamsGroupDescribe(it) => parts(it.groups.iter().map(|g| {
            let names = g.topology.iter().flat_map(|it| it.subtopologies.iter().flatten()).flat_map(|s| {
                let internal = s.repartition_source_topics.iter().chain(&s.state_changelog_topics);
                s.source_topics.iter().chain(&s.repartition_sink_topics).chain(internal.map(|t| &t.name))
            });
            described!(g).with(names.map(|name| listed(Kind::Topic, name)))
        })),
        R::ShareFetch(it) => {
            whole(it.error_code, false).with(partitions!(it.responses, partitions, |t, p| {
                let code = if p.error_code.is_error() { p.error_code } else { p.acknowledge_error_code };
                topic_by_id(t.topic_id, code, !p.records.is_empty() || !p.acquired_records.is_empty())
            }))
        }
        R::ShareAcknowledge(it) => whole(it.error_code, false).with(partitions!(
            it.responses,
            partitions,
            |t, p| topic_by_id(t.topic_id, p.error_code, false)
        )),
        R::DescribeShareGroupOffsets(it) => parts(it.groups.iter().map(|g| {
            let topics = partitions!(g.topics, partitions, |t, p| {
                topic(&t.topic_name, p.error_code, !t.topic_id.is_zero() || p.start_offset.max(p.lag) >= 0)
            });
            entry(Kind::Group, &g.group_id, g.error_code, !g.topics.is_empty()).with(topics)
        })),
        R::AlterShareGroupOffsets(it) => whole(it.error_code, false).with(partitions!(
            it.responses,
            partitions,
            |t, p| topic(&t.topic_name, p.error_code, !t.topic_id.is_zero())
        )),
        R::DeleteShareGroupOffsets(it) => whole(it.error_code, false)
            .with(it.responses.iter().map(|t| topic(&t.topic_name, t.error_code, !t.topic_id.is_zero()))),
        _ => return None,
    })
}
