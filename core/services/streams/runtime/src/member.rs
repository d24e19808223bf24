//! The group member, which also reads the committed offsets.
//!
//! Offsets are read on the connection that has delivered the assignment. A second client could reach a deposed coordinator,
//! which would answer with offsets from before the previous owner's last commit.

use std::collections::BTreeMap;

use klamm_client::consumer::CommittedOffset;
use klamm_client::group::streams::{StreamsCommand, StreamsConfig, StreamsMember, StreamsOutcome};
use klamm_client::{ClientEffect, ClientInput, ClientMachine, ClientRequest, ErrorClass, NodeRef};
use klamm_common::types::TopicPartition;
use klamm_service::{Now, Rng, Str, Timestamp, earliest};
use klamm_wire::ErrorCode;
use klamm_wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use klamm_wire::messages::{OffsetFetchRequest, OffsetFetchResponse, Response};

/// The last version that names topics. Every broker with streams groups has it.
const OFFSET_FETCH_VERSION: i16 = 9;
const RETRY_MS: i64 = 100;

/// Names one request for offsets.
pub(crate) type Ticket = u64;
/// The requested partitions with their committed offsets.
pub(crate) type Committed = Vec<(TopicPartition, Option<CommittedOffset>)>;

#[derive(Clone, Debug)]
pub(crate) enum MemberCommand {
    Group(StreamsCommand),
    /// Retries until no transaction is changing these offsets.
    FetchOffsets(Ticket, Vec<TopicPartition>),
}

#[derive(Clone, Debug)]
pub(crate) enum MemberEvent {
    Group(StreamsOutcome),
    Offsets(Ticket, Result<Committed, ErrorCode>),
}

type Effects = Vec<ClientEffect<MemberEvent>>;

#[derive(Clone, Debug)]
pub(crate) struct Member {
    member: StreamsMember,
    group_id: Str,
    client_id: Str,
    requires_stable: bool,
    /// The longest wait for the next heartbeat.
    heartbeat_ms_max: i32,
    /// The connection of the last accepted heartbeat, while it is up.
    coordinator: Option<NodeRef>,
    wanted: BTreeMap<Ticket, Vec<TopicPartition>>,
    in_flight: Option<InFlight>,
    retry_at: Timestamp,
    /// Counts down, because the member's own ids count up.
    correlation_id: i32,
}

#[derive(Clone, Debug)]
struct InFlight {
    node: NodeRef,
    tickets: Vec<Ticket>,
}

impl Member {
    /// `rng` decides the member id.
    pub(crate) fn new(
        config: StreamsConfig,
        requires_stable: bool,
        first_heartbeat_ms: Option<u32>,
        rng: Rng,
    ) -> Self {
        Self {
            group_id: config.group_id.clone(),
            client_id: config.cluster.client_id.clone(),
            member: StreamsMember::new(config, rng),
            requires_stable,
            heartbeat_ms_max: first_heartbeat_ms
                .and_then(|ms| i32::try_from(ms).ok())
                .unwrap_or(i32::MAX)
                .max(2),
            coordinator: None,
            wanted: BTreeMap::new(),
            in_flight: None,
            retry_at: Timestamp::default(),
            correlation_id: i32::MAX,
        }
    }

    pub(crate) fn group(&self) -> &StreamsMember {
        &self.member
    }

    fn forward(&mut self, now: Now, mut input: ClientInput<StreamsCommand>, fx: &mut Effects) {
        match &mut input {
            ClientInput::Disconnected(node) => self.on_closed(node),
            ClientInput::Response(node, _, Response::StreamsGroupHeartbeat(response)) => {
                self.coordinator = (response.error_code == ErrorCode::NONE).then(|| node.clone());
                response.heartbeat_interval_ms = response.heartbeat_interval_ms.min(self.heartbeat_ms_max);
                self.heartbeat_ms_max = self.heartbeat_ms_max.saturating_add(self.heartbeat_ms_max / 2);
            }
            _ => {}
        }
        let mut effects = Vec::new();
        self.member.handle(now, input, &mut effects);
        for effect in effects {
            if let ClientEffect::Disconnect(node) = &effect {
                self.on_closed(node);
            }
            fx.extend(effect.filter_map(|outcome| Some(MemberEvent::Group(outcome))));
        }
    }

    fn on_closed(&mut self, node: &NodeRef) {
        self.coordinator.take_if(|coordinator| coordinator == node);
        self.in_flight.take_if(|in_flight| in_flight.node == *node);
    }

    fn fetch_at(&self) -> Option<Timestamp> {
        let is_ready = self.coordinator.is_some() && self.in_flight.is_none() && !self.wanted.is_empty();
        is_ready.then_some(self.retry_at)
    }

    /// A request that is never answered needs no timeout: the heartbeat behind it closes the connection.
    fn fetch(&mut self, node: NodeRef, fx: &mut Effects) {
        let mut topics: BTreeMap<Str, Vec<i32>> = BTreeMap::new();
        for name in self.wanted.values().flatten() {
            let partitions = topics.entry(name.topic.clone()).or_default();
            if !partitions.contains(&name.partition) {
                partitions.push(name.partition);
            }
        }
        let topic = |(name, partition_indexes)| OffsetFetchRequestTopics {
            name,
            partition_indexes,
            ..Default::default()
        };
        let group = OffsetFetchRequestGroup {
            group_id: self.group_id.clone(),
            topics: Some(topics.into_iter().map(topic).collect()),
            ..Default::default()
        };
        let body = OffsetFetchRequest {
            groups: vec![group],
            require_stable: self.requires_stable,
            ..Default::default()
        };
        self.correlation_id -= 1;
        let request = ClientRequest {
            correlation_id: self.correlation_id,
            api_version: OFFSET_FETCH_VERSION,
            client_id: self.client_id.clone(),
            body: body.into(),
            answered: true,
        };
        self.in_flight =
            Some(InFlight { node: node.clone(), tickets: self.wanted.keys().copied().collect() });
        fx.push(ClientEffect::Send(node, Box::new(request)));
    }

    fn on_offsets(&mut self, now: Now, response: &OffsetFetchResponse, fx: &mut Effects) {
        for ticket in self.in_flight.take().map(|in_flight| in_flight.tickets).unwrap_or_default() {
            let wanted = self.wanted[&ticket].iter();
            let result = wanted.map(|name| Ok((name.clone(), committed(response, name)?))).collect();
            if matches!(result, Err(code) if ErrorClass::of(code).is_retriable()) {
                self.retry_at = now.monotonic.after_ms(RETRY_MS);
            } else {
                self.wanted.remove(&ticket);
                fx.push(ClientEffect::Outcome(MemberEvent::Offsets(ticket, result)));
            }
        }
    }
}

fn committed(
    response: &OffsetFetchResponse,
    name: &TopicPartition,
) -> Result<Option<CommittedOffset>, ErrorCode> {
    let check = |code| if code == ErrorCode::NONE { Ok(()) } else { Err(code) };
    let group = response.groups.first().ok_or(ErrorCode::COORDINATOR_NOT_AVAILABLE)?;
    check(group.error_code)?;
    let topics = group.topics.iter().filter(|topic| topic.name == name.topic);
    let found = topics.flat_map(|topic| &topic.partitions).find(|it| it.partition_index == name.partition);
    let found = found.ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    check(found.error_code)?;
    Ok((found.committed_offset >= 0).then(|| CommittedOffset {
        offset: found.committed_offset,
        leader_epoch: found.committed_leader_epoch,
        metadata: found.metadata.clone().unwrap_or_default(),
    }))
}

impl ClientMachine for Member {
    type Command = MemberCommand;
    type Outcome = MemberEvent;

    fn handle(&mut self, now: Now, input: ClientInput<MemberCommand>, fx: &mut Effects) {
        match input {
            ClientInput::Response(_, _, Response::OffsetFetch(response)) => {
                self.on_offsets(now, &response, fx)
            }
            ClientInput::Command(MemberCommand::FetchOffsets(ticket, partitions)) => {
                self.wanted.insert(ticket, partitions);
            }
            ClientInput::Command(MemberCommand::Group(command)) => {
                self.forward(now, ClientInput::Command(command), fx);
            }
            input => self.forward(now, input.map(|_| unreachable!("commands are handled above")), fx),
        }
        if self.fetch_at().is_some_and(|at| at <= now.monotonic)
            && let Some(node) = self.coordinator.clone()
        {
            self.fetch(node, fx);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.member.next_deadline(), self.fetch_at()])
    }
}
