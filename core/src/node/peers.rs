//! Other nodes: what this one asks them, and what it asks itself in the same way.

use alloc::vec::Vec;

use klamm_wire::Str;
use klamm_wire::messages::{self, Response};

use crate::connection::Ticket;
use crate::edge::{Address, Channel, Client, ConnId, Effects, Purpose, Request};
use crate::node::assignments::Place;
use crate::node::repair::Attempt;
use crate::node::shares::Waiting;
use crate::node::survey::End;
use crate::node::{Node, Phase, Question, replication};
use crate::peer::Outgoing;
use crate::quorum;
use crate::time::{Now, Timestamp};
use crate::transaction::Marked;
use crate::types::{BrokerId, TopicIdPartition};

/// What another node was asked for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum PeerCall {
    /// Records of the partitions that are followed there.
    Records,
    /// To record the ISRs this broker proposes.
    Isr,
    /// What a client wants of the controller.
    Forwarded(Ticket),
    /// What the quorum wants to know.
    Quorum(quorum::QuorumRequest),
    /// To register this broker, or to hear that it lives.
    Lifecycle,
    /// To take down what this controller can do.
    ControllerRegistration,
    /// To create these topics, which are used.
    Creation(Vec<Str>),
    /// For more producer ids.
    ProducerIds,
    /// To write the markers of these transactions.
    Markers(Vec<Marked>),
    /// These questions, each with the time until which it is asked again.
    Verification(Vec<(Question, Timestamp)>),
    /// What share coordinators know.
    Shares(Vec<Waiting>),
    /// To take down which directories these replicas lie in.
    Directories(Vec<(TopicIdPartition, Place)>),
    /// Where logs begin or end, for the survey of this number.
    Ends(u64, End),
    /// The state of the quorum, for a stop check.
    QuorumReport(u64),
    /// Whether a broker serves requests, for a stop check.
    Ping(u64),
    /// For an intact copy of a batch.
    Lookup(alloc::boxed::Box<Attempt>),
}

/// The answer is lost; what was asked for may have happened or not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lost;

impl Node {
    /// Asks another node, or this one; `asked` comes back with the answer or its loss.
    pub(crate) fn ask(&mut self, now: Now, fx: &mut Effects, request: Outgoing, asked: PeerCall) {
        self.peers.send(&mut self.env.cx(now, fx), request, asked);
    }

    /// Another node has answered.
    pub(crate) fn on_answered(
        &mut self,
        now: Now,
        fx: &mut Effects,
        channel: Channel,
        correlation_id: i32,
        response: Response,
    ) {
        let answered = self.peers.answered(&mut self.env.cx(now, fx), channel, correlation_id);
        if let Some((lost, asked)) = answered {
            for asked in lost {
                self.on_answer(now, fx, channel, asked, Err(Lost));
            }
            self.on_answer(now, fx, channel, asked, Ok(response));
        }
    }

    /// What was sent on a channel is lost up to this correlation id.
    pub(crate) fn on_disconnected(&mut self, now: Now, fx: &mut Effects, channel: Channel, through: i32) {
        let lost = self.peers.disconnected(&mut self.env.cx(now, fx), channel, through);
        // The controller has lost the connection, too, and waits less long for the next heartbeat.
        if lost.is_empty() && channel.purpose == Purpose::Lifecycle {
            self.hurry_lifecycle(now, fx);
        }
        if channel.purpose == Purpose::Quorum {
            self.maybe_lose_voter(now, fx, channel.node);
        }
        for asked in lost {
            self.on_answer(now, fx, channel, asked, Err(Lost));
        }
    }

    /// The oldest request of a channel may be late.
    pub(crate) fn on_channel_timer(&mut self, now: Now, fx: &mut Effects, channel: Channel) {
        let lost = self.peers.expire(&mut self.env.cx(now, fx), channel);
        let is_quorum = matches!(channel.purpose, Purpose::Quorum | Purpose::Metadata);
        let key = if is_quorum { "controller.quorum.request.timeout.ms" } else { "request.timeout.ms" };
        crate::probe::reached(key, !lost.is_empty());
        if channel.node == self.env.config.node_id && !lost.is_empty() {
            self.forget_own_connection(channel);
        }
        for asked in lost {
            self.on_answer(now, fx, channel, asked, Err(Lost));
        }
    }

    fn on_answer(
        &mut self,
        now: Now,
        fx: &mut Effects,
        channel: Channel,
        asked: PeerCall,
        answer: Result<Response, Lost>,
    ) {
        // A node that stops asks nothing any more.
        if self.phase >= Phase::Stopping {
            return;
        }
        match asked {
            PeerCall::Records => {
                let answer = answer.and_then(replication::fetch_in);
                self.on_fetch_answer(now, fx, channel.node, answer);
            }
            PeerCall::Isr => self.on_alter_answer(now, fx, answer),
            PeerCall::Forwarded(ticket) => self.on_forwarded(now, fx, ticket, answer),
            PeerCall::Quorum(asked) => self.on_quorum_answer(now, fx, channel, asked, answer),
            PeerCall::Lifecycle => self.on_lifecycle_answer(now, fx, answer),
            PeerCall::ControllerRegistration => self.on_controller_registered(now, &answer),
            PeerCall::Creation(names) => self.on_creation_answer(fx, &names, answer),
            PeerCall::ProducerIds => self.on_producer_ids(now, fx, answer),
            PeerCall::Markers(about) => self.on_markers_answer(now, channel.node, &about, answer),
            PeerCall::Directories(told) => self.on_directories_assigned(now, told, answer),
            PeerCall::Shares(questions) => self.on_share_answer(now, fx, questions, answer),
            PeerCall::Verification(asked) => self.on_verification_answer(now, fx, asked, answer),
            PeerCall::Ends(number, end) => self.on_survey_answer(fx, number, end, answer),
            PeerCall::QuorumReport(number) => self.on_quorum_report(number, answer),
            PeerCall::Lookup(attempt) => self.on_lookup_answer(now, fx, *attempt, answer),
            PeerCall::Ping(number) => self.on_ping(channel.node, number, answer.is_ok()),
        }
    }

    /// Asks the active controller, wherever it is; `false` if nobody knows who that is.
    pub(crate) fn ask_controller(
        &mut self,
        now: Now,
        fx: &mut Effects,
        purpose: Purpose,
        api_version: i16,
        body: messages::Request,
        asked: PeerCall,
    ) -> bool {
        let Some((node, address)) = self.controller_address() else { return false };
        let channel = Channel { node, purpose };
        let timeout_ms = self.env.config.request_timeout_ms;
        self.ask(now, fx, Outgoing { channel, address, api_version, body, timeout_ms }, asked);
        true
    }

    /// Where other brokers find a broker.
    pub(crate) fn broker_address(&self, id: BrokerId) -> Option<Address> {
        let listener = self.env.config.inter_broker_listener_name()?;
        let endpoint = self.env.image.brokers.get(&id)?.endpoint(&listener)?;
        Some(Address { host: endpoint.host.clone(), port: endpoint.port })
    }

    /// Takes the requests of this node to itself for requests like all others, and hands over the answers.
    /// Returns whether there were any.
    pub(crate) fn serve_own(&mut self, now: Now, fx: &mut Effects) -> bool {
        let mut any = false;
        while let Some((channel, request)) = self.peers.take_own() {
            any = true;
            let id = self.own_connection(now, channel);
            let request = Request { header: request.header, body: request.body, batches: Vec::new() };
            self.connections.arrived(now.monotonic, id, request);
        }
        while let Some((channel, correlation_id, response)) = self.connections.take_own_reply() {
            any = true;
            self.on_answered(now, fx, channel, correlation_id, response);
        }
        any
    }

    /// The connection on which this node serves itself.
    fn own_connection(&mut self, now: Now, channel: Channel) -> ConnId {
        if let Some(id) = self.own_connections.get(&channel) {
            return *id;
        }
        // Drivers count up from below.
        let id = ConnId(u64::MAX - self.own_connections_opened);
        self.own_connections_opened += 1;
        self.own_connections.insert(channel, id);
        let listener = self.env.config.controller_listeners.first().cloned().unwrap_or_default();
        let peer = Client { host: "localhost".into(), listener, kind: channel.purpose.listener() };
        self.connections.opened_own(now.monotonic, id, peer, channel);
        id
    }

    /// This node does not answer what it was asked on this connection of its own.
    pub(crate) fn lose_own(&mut self, now: Now, fx: &mut Effects, channel: Channel) {
        self.forget_own_connection(channel);
        self.lose(now, fx, channel);
    }

    /// What was asked on a channel is not waited for any more.
    pub(crate) fn lose(&mut self, now: Now, fx: &mut Effects, channel: Channel) {
        let lost = self.peers.give_up(&mut self.env.cx(now, fx), channel);
        for asked in lost {
            self.on_answer(now, fx, channel, asked, Err(Lost));
        }
    }

    /// What waits on a connection of this node to itself is not waited for any more.
    fn forget_own_connection(&mut self, channel: Channel) {
        if let Some(id) = self.own_connections.remove(&channel) {
            self.closed(id);
        }
    }
}
