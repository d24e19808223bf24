//! A copy of a running node and its disk, with a minimal driver: no faults, and disk operations and jobs take no time.
//!
//! The node must be a whole cluster, because the copy has no peers.

use std::collections::VecDeque;

use klamm_core::edge::{self, Client, ConnId, Effect, Effects, Input, ListenerKind, Reply};
use klamm_core::node::Node;
use klamm_core::sorted::SortedMap;
use klamm_wire::frame::{self, RequestHeader};
use klamm_wire::messages::{Request, Response};

use crate::clock::{Clock, Time};
use crate::disk::{Disk, DiskFaults, Due};

/// Above the connection ids of the simulated network.
const FIRST_CONNECTION: u64 = 1 << 40;
/// A node that needs more inputs than this to become idle is in a loop, which other checks report.
const INPUTS_MAX: usize = 100_000;

/// A response as its client decodes it.
///
/// # Panics
/// If the node's response cannot be encoded or decoded.
pub(crate) fn as_received(reply: &Reply) -> Option<Response> {
    let bytes = edge::encode_reply(reply)?.to_bytes().slice(4..);
    let decoded = frame::decode_response(bytes, reply.api_key, reply.api_version);
    Some(
        decoded
            .unwrap_or_else(|error| panic!("a {} response cannot be decoded: {error}", reply.api_key.name()))
            .1,
    )
}

/// A request as a node decodes it.
///
/// # Panics
/// If the request is not valid in this version.
pub(super) fn as_sent(body: &Request, api_version: i16, listener: ListenerKind) -> edge::Request {
    let api_key = body.api_key();
    let header = RequestHeader { api_key, api_version, correlation_id: 0, client_id: Some("tenant".into()) };
    let frame = frame::encode_request(&header, body);
    let frame =
        frame.unwrap_or_else(|error| panic!("{} v{api_version} cannot be encoded: {error}", api_key.name()));
    edge::parse_request(frame.to_bytes().slice(4..), listener, 1 << 20)
        .expect("the broker serves this version")
}

#[derive(Debug)]
pub(super) struct NodeCopy {
    pub(super) node: Node,
    disk: Disk,
    clock: Clock,
    pub(super) time: Time,
    /// The open connections of this driver, each with its unread response.
    connections: SortedMap<ConnId, Option<Reply>>,
    opened: u64,
    pub(super) has_stopped: bool,
}

impl NodeCopy {
    /// The disk must be idle.
    pub(super) fn new(node: &Node, disk: &Disk, clock: &Clock, time: Time) -> Self {
        let mut disk = disk.clone();
        disk.faults = DiskFaults::default();
        let (node, clock) = (node.clone(), clock.clone());
        Self { node, disk, clock, time, connections: SortedMap::new(), opened: 0, has_stopped: false }
    }

    /// Opens a connection with a client certificate for this user.
    pub(super) fn connect(&mut self, client: Client, user: &str) -> ConnId {
        self.opened += 1;
        let id = ConnId(FIRST_CONNECTION + self.opened);
        self.connections.insert(id, None);
        self.feed(Input::Opened(id, client));
        self.feed(Input::Certified(id, user.into()));
        id
    }

    pub(super) fn is_open(&self, id: ConnId) -> bool {
        self.connections.contains_key(&id)
    }

    pub(super) fn wall_ms(&self) -> i64 {
        self.clock.read(self.time).wall_ms
    }

    /// The immediate effects of an input on another copy of the node, and that copy.
    pub(super) fn try_on_twin(&self, input: Option<Input>) -> (Node, Effects) {
        let (mut twin, mut effects) = (self.node.clone(), Effects::new());
        if let Some(input) = input {
            twin.handle(self.clock.read(self.time), input, &mut effects);
        }
        (twin, effects)
    }

    /// Gives the node one input. The caller must pass the effects to [`Self::perform`].
    pub(super) fn handle(&mut self, input: Input) -> Effects {
        let mut effects = Effects::new();
        self.node.handle(self.clock.read(self.time), input, &mut effects);
        effects
    }

    pub(super) fn feed(&mut self, input: Input) {
        let effects = self.handle(input);
        self.perform(effects);
    }

    /// Performs these effects and all that follow from them, until the node is idle.
    pub(super) fn perform(&mut self, mut effects: Effects) {
        let (mut inputs, mut due) = (VecDeque::new(), Due::new());
        for _ in 0..INPUTS_MAX {
            for effect in effects {
                match effect {
                    Effect::Disk(op) => self.disk.submit(self.time, op, &mut due),
                    Effect::Job(job) => {
                        let done = job.run();
                        inputs.push_back(Input::Job(job, done));
                    }
                    Effect::Reply(id, reply) => {
                        if let Some(unread) = self.connections.get_mut(&id) {
                            *unread = Some(reply);
                        }
                    }
                    Effect::Close(id, _) => drop(self.connections.remove(&id)),
                    Effect::Halt(_) => self.has_stopped = true,
                    _ => {}
                }
            }
            while !due.is_empty() {
                let (_, token) = due.remove(0);
                let finished = self.disk.finish_step(self.time, token, &mut due);
                inputs.extend(finished.map(|(op, result)| Input::Disk(op, result)));
            }
            let is_due = || self.next_deadline().is_some_and(|deadline| deadline <= self.time);
            let Some(input) = inputs.pop_front().or_else(|| is_due().then_some(Input::Wake)) else { return };
            effects = self.handle(input);
        }
        self.has_stopped = true;
    }

    fn next_deadline(&self) -> Option<Time> {
        self.node.next_deadline().map(|deadline| self.clock.reaches(deadline))
    }

    pub(super) fn pass_ms(&mut self, ms: u64) {
        self.time = self.time.after_ms(ms);
        self.perform(Effects::new());
    }

    pub(super) fn has_response(&self, id: ConnId) -> bool {
        self.connections.get(&id).is_some_and(Option::is_some)
    }

    /// Waits for a response. Closes the connection if there is none in time.
    pub(super) fn receive(&mut self, id: ConnId, timeout_ms: u64) -> Option<Response> {
        let end = self.time.after_ms(timeout_ms);
        while self.is_open(id) && !self.has_response(id) && !self.has_stopped {
            match self.next_deadline().filter(|deadline| *deadline <= end) {
                Some(deadline) => {
                    self.time = self.time.max(deadline);
                    self.feed(Input::Wake);
                }
                None => {
                    self.connections.remove(&id);
                    self.feed(Input::Closed(id));
                }
            }
        }
        as_received(&self.connections.get_mut(&id)?.take()?)
    }
}
