//! Pairs each response with its request, and passes both to the parts of the checker that need them.

use std::collections::VecDeque;

use klamm_core::edge::{self, ConnId, ListenerKind, Reply};
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::time::Timestamp;
use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::Str;
use klamm_wire::messages::{Request, Response};

use super::clock::Moment;
use super::context::Context;
use super::{NodeState, limits, retention, sessions};

/// What is kept of a request until its response.
#[derive(Clone, Debug)]
enum Kept {
    /// Fetches are too frequent to be copied.
    Fetch {
        is_follower: bool,
    },
    Whole(Box<Request>),
    Nothing,
}

/// One connection to a node.
#[derive(Clone, Debug)]
pub(super) struct Connection {
    pub(super) kind: ListenerKind,
    pub(super) last_request: Timestamp,
    /// When its SASL session began, and its lifetime in milliseconds.
    pub(super) session: Option<(Timestamp, i64)>,
    /// Members that have opened share sessions on it, since the last other share request.
    pub(super) share_sessions: SortedSet<Str>,
    in_flight: VecDeque<(Moment, Kept)>,
}

/// The open connections of a node.
#[derive(Clone, Debug, Default)]
pub(super) struct Connections {
    open: SortedMap<ConnId, Connection>,
    /// The session lifetime that the next SaslAuthenticate response has to grant.
    pub(super) login_limit_ms: Option<i64>,
}

impl Connections {
    pub(super) fn opened(&mut self, cx: &Context<'_>, id: ConnId, kind: ListenerKind) {
        let (share_sessions, in_flight) = (SortedSet::new(), VecDeque::new());
        let last_request = cx.now.monotonic;
        self.open.insert(id, Connection { kind, last_request, session: None, share_sessions, in_flight });
    }

    pub(super) fn get(&self, id: ConnId) -> Option<&Connection> {
        self.open.get(&id)
    }

    /// The requests without a response, as far as they are kept.
    pub(super) fn in_flight(&self) -> impl Iterator<Item = &Request> {
        self.open.values().flat_map(Connection::requests)
    }
}

impl Connection {
    fn requests(&self) -> impl Iterator<Item = &Request> {
        self.in_flight.iter().filter_map(|(_, kept)| match kept {
            Kept::Whole(request) => Some(&**request),
            _ => None,
        })
    }
}

/// A request arrives.
pub(super) fn arrived(cx: &mut Context<'_>, state: &mut NodeState, id: ConnId, request: &edge::Request) {
    let Some(connection) = state.connections.open.get_mut(&id) else { return };
    let request = &request.body;
    let kept = match request {
        Request::Fetch(it) => {
            Kept::Fetch { is_follower: it.replica_id.max(it.replica_state.replica_id) >= 0 }
        }
        Request::BrokerHeartbeat(_)
        | Request::ConsumerGroupHeartbeat(_)
        | Request::CreateDelegationToken(_)
        | Request::DescribeTopicPartitions(_)
        | Request::Heartbeat(_)
        | Request::IncrementalAlterConfigs(_)
        | Request::InitProducerId(_)
        | Request::JoinGroup(_)
        | Request::OffsetCommit(_)
        | Request::Produce(_)
        | Request::ShareGroupHeartbeat(_)
        | Request::StreamsGroupHeartbeat(_)
        | Request::SyncGroup(_)
        | Request::TxnOffsetCommit(_) => Kept::Whole(Box::new(request.clone())),
        Request::ShareFetch(it) if it.share_session_epoch == 0 => Kept::Whole(Box::new(request.clone())),
        Request::ShareFetch(_) | Request::ShareAcknowledge(_) => {
            connection.share_sessions.clear();
            Kept::Nothing
        }
        _ => Kept::Nothing,
    };
    connection.last_request = cx.now.monotonic;
    connection.in_flight.push_back((cx.now, kept));
    state.members.contact(cx.now.monotonic, request);
    match request {
        Request::BrokerHeartbeat(heartbeat) => state.brokers.arrived(id, heartbeat),
        _ => note_permission(cx, request),
    }
}

/// Notes what a request allows any node to do from now on.
fn note_permission(cx: &mut Context<'_>, request: &Request) {
    let cluster = &mut *cx.cluster;
    match request {
        Request::DeleteRecords(it) => {
            for (topic, data) in
                it.topics.iter().flat_map(|it| it.partitions.iter().map(move |data| (it, data)))
            {
                let name = TopicPartition { topic: topic.name.clone(), partition: data.partition_index };
                retention::allow_start(cx, &name, if data.offset < 0 { Offset::MAX } else { data.offset });
            }
        }
        Request::DeleteGroups(it) => cluster.deleted_groups.extend(it.groups_names.iter().cloned()),
        Request::OffsetDelete(it) => drop(cluster.deleted_groups.insert(it.group_id.clone())),
        Request::InitProducerId(it) => {
            let timeout = it.transactional_id.clone().map(|id| (id, it.transaction_timeout_ms));
            cluster.transaction_timeouts.extend(timeout);
        }
        Request::ExpireDelegationToken(it) => cluster.tokens.revoke(&it.hmac),
        Request::AlterConfigs(it) if !it.validate_only => {
            it.resources
                .iter()
                .for_each(|it| cluster.settings.altered(it.resource_type, &it.resource_name, None));
        }
        Request::IncrementalAlterConfigs(it) if !it.validate_only => {
            for resource in &it.resources {
                for config in &resource.configs {
                    cluster.settings.altered(
                        resource.resource_type,
                        &resource.resource_name,
                        Some(&config.name),
                    );
                }
            }
        }
        _ => {}
    }
}

/// The node answers the oldest request of a connection.
pub(super) fn answered(cx: &mut Context<'_>, state: &mut NodeState, id: ConnId, reply: &Reply) {
    let Some(connection) = state.connections.open.get_mut(&id) else { return };
    let (Some((arrived, kept)), Some(response)) = (connection.in_flight.pop_front(), &reply.body) else {
        return;
    };
    match (kept, response) {
        (Kept::Fetch { is_follower }, Response::Fetch(response)) => {
            limits::fetched(cx, (connection.kind, is_follower), arrived, response);
        }
        (_, Response::FetchSnapshot(response)) => limits::snapshot_fetched(cx, response),
        (_, Response::SaslAuthenticate(response)) if response.error_code.is_none() => {
            let lifetime_ms = response.session_lifetime_ms;
            connection.session = (lifetime_ms > 0).then_some((arrived.monotonic, lifetime_ms));
            if let Some(limit_ms) = state.connections.login_limit_ms.take() {
                sessions::authenticated(cx, limit_ms, lifetime_ms);
            }
        }
        (Kept::Whole(request), response) => {
            state.members.contact(cx.now.monotonic, &request);
            state.members.answered(arrived.monotonic, &request, response);
            match (&*request, response) {
                (Request::BrokerHeartbeat(request), Response::BrokerHeartbeat(it))
                    if it.error_code.is_none() =>
                {
                    state.brokers.accepted(arrived.monotonic, request);
                }
                (Request::CreateDelegationToken(request), Response::CreateDelegationToken(it))
                    if it.error_code.is_none() =>
                {
                    sessions::token_created(cx, request, it);
                }
                (Request::ShareFetch(request), Response::ShareFetch(it)) => {
                    limits::share_session(cx, &mut connection.share_sessions, request, it.error_code);
                }
                (request, response) => limits::answered(cx, state, arrived, request, response),
            }
        }
        _ => {}
    }
}

/// A connection is closed, from either side.
pub(super) fn closed(cx: &Context<'_>, state: &mut NodeState, id: ConnId) {
    let Some(connection) = state.connections.open.remove(&id) else { return };
    connection.requests().for_each(|request| state.members.contact(cx.now.monotonic, request));
    state.brokers.closed(cx.now.monotonic, id);
}
