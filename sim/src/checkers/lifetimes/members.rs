//! EXP: a group member stays for its session timeout after its last heartbeat, and then goes.

use klamm_core::config::Config;
use klamm_core::probe::{reached, took_effect};
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::time::Timestamp;
use klamm_wire::messages::{Request, Response};
use klamm_wire::{ErrorCode, Str};

use super::NodeState;
use super::clock::Due;
use super::context::{About, Context};
use super::groups::{Groups, Protocol};
use crate::checkers::Check;

impl Protocol {
    /// The session timeout, and the setting that it comes from.
    fn session(self, config: &Config) -> (i64, &'static str) {
        let (timeout_ms, key) = match self {
            Self::Classic(timeout_ms) => (timeout_ms, "session.timeout.ms"),
            Self::Consumer => (config.group_consumer_session_timeout_ms, "group.consumer.session.timeout.ms"),
            Self::Share => (config.group_share_session_timeout_ms, "group.share.session.timeout.ms"),
            Self::Streams => (config.group_streams_session_timeout_ms, "group.streams.session.timeout.ms"),
        };
        (timeout_ms.into(), key)
    }
}

/// The sessions of group members at one node. Members are named by group and member id.
#[derive(Clone, Debug, Default)]
pub(super) struct Sessions {
    /// The session cannot have begun earlier.
    renewed: SortedMap<(Str, Str), (Timestamp, Protocol)>,
    /// The session cannot have begun later, unless the member has a request in flight.
    contacted: SortedMap<(Str, Str), Timestamp>,
    /// When a member id first came in a `JoinGroup`, and its shortest session timeout. A repeated join does not renew the session.
    first_joins: SortedMap<(Str, Str), (Timestamp, i32)>,
    /// Classic groups that may have members that are not in a record yet.
    joining: SortedSet<Str>,
}

/// The group and the member that send a heartbeat of the consumer, share or streams protocol.
pub(super) fn sender(request: &Request) -> Option<(&Str, &Str)> {
    match request {
        Request::ConsumerGroupHeartbeat(it) => Some((&it.group_id, &it.member_id)),
        Request::ShareGroupHeartbeat(it) => Some((&it.group_id, &it.member_id)),
        Request::StreamsGroupHeartbeat(it) => Some((&it.group_id, &it.member_id)),
        _ => None,
    }
}

impl Sessions {
    /// The node has become the coordinator: each member has a whole session from now on.
    pub(super) fn loaded(&mut self, cx: &Context<'_>, groups: &Groups) {
        for (id, group) in &groups.by_id {
            let classic = group.classic.iter().flat_map(|(group, _)| &group.members);
            let classic = classic.map(|it| (&it.member_id, Protocol::Classic(it.session_timeout)));
            for (member, protocol) in classic.chain(group.members.iter().map(|(id, it)| (id, it.protocol))) {
                self.renewed.insert((id.clone(), member.clone()), (cx.now.monotonic, protocol));
            }
        }
    }

    /// The coordinator has written the state of a classic group.
    pub(super) fn recorded(&mut self, group: &Str) {
        self.joining.remove(group);
    }

    pub(super) fn is_joining(&self, group: &Str) -> bool {
        self.joining.contains(group)
    }

    /// A request has arrived or ended, with a response or with its connection.
    pub(super) fn contact(&mut self, now: Timestamp, request: &Request) {
        if let Some((group, member)) = sender(request) {
            self.contacted.insert((group.clone(), member.clone()), now);
        } else if let Request::JoinGroup(join) = request {
            self.joining.insert(join.group_id.clone());
            // A member may join again with a shorter session.
            let key = (join.group_id.clone(), join.member_id.clone());
            if let Some((_, Protocol::Classic(timeout_ms))) = self.renewed.get_mut(&key) {
                *timeout_ms = join.session_timeout_ms.min(*timeout_ms);
            }
            let (_, timeout_ms) = self.first_joins.entry(key).or_insert((now, join.session_timeout_ms));
            *timeout_ms = join.session_timeout_ms.min(*timeout_ms);
        }
    }

    /// A request that arrived at `arrived` is answered.
    pub(super) fn answered(&mut self, arrived: Timestamp, request: &Request, response: &Response) {
        let (group, member, protocol) = match (request, response) {
            (Request::JoinGroup(join), Response::JoinGroup(it)) if it.error_code.is_none() => {
                let key = (join.group_id.clone(), it.member_id.clone());
                let (first, timeout_ms) =
                    self.first_joins.get(&key).copied().unwrap_or((arrived, join.session_timeout_ms));
                self.renewed.entry(key).or_insert((first, Protocol::Classic(timeout_ms)));
                return;
            }
            (Request::SyncGroup(sync), Response::SyncGroup(it)) if it.error_code.is_none() => {
                (&sync.group_id, &sync.member_id, None)
            }
            (Request::Heartbeat(beat), Response::Heartbeat(it))
                if matches!(it.error_code, ErrorCode::NONE | ErrorCode::REBALANCE_IN_PROGRESS) =>
            {
                (&beat.group_id, &beat.member_id, None)
            }
            (Request::ConsumerGroupHeartbeat(beat), Response::ConsumerGroupHeartbeat(it))
                if it.error_code.is_none() && it.member_epoch >= 0 =>
            {
                took_effect("group.consumer.heartbeat.interval.ms");
                (&beat.group_id, &beat.member_id, Some(Protocol::Consumer))
            }
            (Request::ShareGroupHeartbeat(beat), Response::ShareGroupHeartbeat(it))
                if it.error_code.is_none() && it.member_epoch >= 0 =>
            {
                took_effect("group.share.heartbeat.interval.ms");
                (&beat.group_id, &beat.member_id, Some(Protocol::Share))
            }
            (Request::StreamsGroupHeartbeat(beat), Response::StreamsGroupHeartbeat(it))
                if it.error_code.is_none() && it.member_epoch >= 0 =>
            {
                took_effect("group.streams.heartbeat.interval.ms");
                (&beat.group_id, &beat.member_id, Some(Protocol::Streams))
            }
            _ => return,
        };
        let key = (group.clone(), member.clone());
        let before = self.renewed.get(&key).copied();
        if let Some(protocol) = protocol.or(before.map(|(_, protocol)| protocol)) {
            self.renewed.insert(key, (before.map_or(arrived, |(at, _)| at.max(arrived)), protocol));
        }
    }
}

/// The coordinator removes a member because its session timeout or its rebalance timeout is over.
pub(super) fn expired(cx: &mut Context<'_>, state: &NodeState, group: &Str, member: &Str) {
    let Some((renewed, protocol)) = state.members.renewed.get(&(group.clone(), member.clone())) else {
        return;
    };
    let (silent_ms, (session_ms, key)) = (cx.now.ms_since(*renewed), protocol.session(cx.config));
    if silent_ms >= session_ms {
        reached(key, !matches!(protocol, Protocol::Classic(_)));
        return;
    }
    let mut coordinators = state.replicas.logs().filter_map(|log| log.groups.as_ref());
    let recorded = coordinators.find_map(|groups| groups.by_id.get(group)?.members.get(member));
    let is_late = recorded.is_some_and(|member| {
        member.awaited_since.is_some_and(|since| cx.now.ms_since(since) >= member.rebalance_timeout_ms)
    });
    if !is_late && !cx.cluster.settings.altered_groups.contains(group) {
        let sentence = format!(
            "removed member {member} at most {silent_ms} ms after it renewed its session, but {key} is {session_ms}"
        );
        cx.raise(Check::Exp, About::Group(group.clone()), sentence);
    }
}

/// Notes the members of consumer, share and streams groups that are silent. Their session timeout is their grace period.
pub(super) fn sweep(cx: &Context<'_>, groups: &Groups, state: &NodeState, due: &mut Vec<Due>) {
    for (id, group) in groups.by_id.iter().filter(|(id, _)| !cx.cluster.settings.altered_groups.contains(*id))
    {
        for (member_id, member) in &group.members {
            let Some(record) = member.record.filter(|_| !matches!(member.protocol, Protocol::Classic(_)))
            else {
                continue;
            };
            let contacted = state.members.contacted.get(&(id.clone(), member_id.clone())).copied();
            // Most members have just sent a heartbeat.
            let is_recent = contacted.is_some_and(|at| cx.now.ms_since(at) < super::SWEEP_MS);
            if is_recent || state.connections.in_flight().any(|it| sender(it) == Some((id, member_id))) {
                continue;
            }
            let (grace_ms, key) = member.protocol.session(cx.config);
            due.push(Due {
                resource: About::Group(id.clone()),
                what: format!("member {member_id}"),
                key,
                version: (record, contacted.unwrap_or_default().0.cast_signed()),
                grace_ms,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use klamm_wire::messages::{HeartbeatRequest, HeartbeatResponse, JoinGroupRequest, JoinGroupResponse};

    use super::*;

    /// As in Kafka, the coordinator only repeats its response if the first one was lost with its connection.
    #[test]
    fn a_repeated_join_does_not_renew_the_session() {
        let (group_id, member_id) = (Str::from("g"), Str::from("m"));
        let key = (group_id.clone(), member_id.clone());
        let joined = JoinGroupResponse { member_id: member_id.clone(), ..Default::default() };
        let beat = HeartbeatRequest {
            group_id: group_id.clone(),
            member_id: member_id.clone(),
            ..Default::default()
        };
        let join = JoinGroupRequest { group_id, member_id, ..Default::default() }.into();
        let mut sessions = Sessions::default();
        sessions.contact(Timestamp(1), &join);
        sessions.contact(Timestamp(2), &join);
        sessions.answered(Timestamp(2), &join, &joined.into());
        assert_eq!(sessions.renewed[&key].0, Timestamp(1));
        sessions.answered(Timestamp(3), &beat.into(), &HeartbeatResponse::default().into());
        assert_eq!(sessions.renewed[&key].0, Timestamp(3));
    }
}
