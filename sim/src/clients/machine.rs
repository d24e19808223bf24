//! Drives a client machine of the core, the same that programs use, over simulated connections.

use klamm_client::{ClientEffect as Effect, ClientInput as Input, ClientMachine, ClusterConfig, NodeRef};
use klamm_core::edge::ListenerKind;
use klamm_core::flaw::Flaw;
use klamm_core::sorted::SortedMap;
use klamm_core::time::{Now, Timestamp};
use klamm_wire::frame::RequestHeader;

use super::{ClientEffect, ClientInput};
use crate::clock::Time;
use crate::network::{Link, NodeId};
use crate::random::Stream;
use crate::world::address::{address, resolve};

/// What a client's clock shows: it is right.
fn read_clock(now: Time) -> Now {
    Now { monotonic: Timestamp(now.0), wall_ms: now.wall_ms() }
}

/// How a client reaches a simulated cluster: with little patience, because everything is small there.
pub(crate) fn cluster_config(
    client_id: &str,
    bootstrap: &[NodeId],
    flaw: Option<Flaw>,
    random: &mut Stream,
) -> ClusterConfig {
    let small = |value: u64| u32::try_from(value).expect("small");
    let bootstrap = bootstrap.iter().map(|node| address(*node, ListenerKind::Broker));
    ClusterConfig {
        bootstrap: bootstrap.map(|address| (address.host, address.port)).collect(),
        client_id: client_id.into(),
        request_timeout_ms: 3_000,
        retry_backoff_ms: 20,
        retry_backoff_max_ms: 200,
        reconnect_backoff_ms: 10,
        reconnect_backoff_max_ms: 500,
        connection_setup_timeout_ms: 2_500,
        metadata_max_age_ms: small(random.scaled(1_000, 30_000)),
        allow_auto_create_topics: false,
        flaw,
        ..ClusterConfig::default()
    }
}

/// A machine with its connections.
#[derive(Clone, Debug)]
pub(crate) struct Driver<M> {
    machine: M,
    links: SortedMap<Link, NodeRef>,
    /// Names of connections are never used twice, whatever machine they belong to.
    last_link: Link,
}

impl<M: ClientMachine> Driver<M> {
    pub(crate) fn new(machine: M) -> Self {
        Self { machine, links: SortedMap::new(), last_link: 0 }
    }

    /// As if the process had died and another one begun: connections end without a word.
    pub(crate) fn replace(&mut self, machine: M, fx: &mut Vec<ClientEffect>) {
        self.machine = machine;
        fx.extend(core::mem::take(&mut self.links).into_keys().map(ClientEffect::Close));
    }

    /// Tells the machine what it has to hear; what it has to say comes back.
    pub(crate) fn hear(
        &mut self,
        now: Time,
        input: ClientInput,
        fx: &mut Vec<ClientEffect>,
    ) -> Vec<M::Outcome> {
        let input = match input {
            ClientInput::Wake => Some(Input::Wake),
            ClientInput::Connected(link) => self.links.get(&link).cloned().map(Input::Connected),
            ClientInput::Closed(link) => self.links.remove(&link).map(Input::Disconnected),
            ClientInput::Response { link, correlation_id, body, .. } => {
                let node = self.links.get(&link).cloned();
                node.map(|node| Input::Response(node, correlation_id, *body))
            }
        };
        // Other links were given up.
        input.map(|input| self.tell(now, input, fx)).unwrap_or_default()
    }

    pub(crate) fn command(
        &mut self,
        now: Time,
        command: M::Command,
        fx: &mut Vec<ClientEffect>,
    ) -> Vec<M::Outcome> {
        self.tell(now, Input::Command(command), fx)
    }

    fn tell(&mut self, now: Time, input: Input<M::Command>, fx: &mut Vec<ClientEffect>) -> Vec<M::Outcome> {
        let mut effects = Vec::new();
        self.machine.handle(read_clock(now), input, &mut effects);
        let mut outcomes = Vec::new();
        for effect in effects {
            match effect {
                Effect::Outcome(outcome) => outcomes.push(outcome),
                Effect::Connect(node) => {
                    let (place, _) = resolve(&node.host, node.port).expect("only machines have addresses");
                    self.last_link += 1;
                    self.links.insert(self.last_link, node);
                    fx.push(ClientEffect::Connect(self.last_link, place));
                }
                // The connection is closed next.
                Effect::Refused(..) => {}
                Effect::Disconnect(node) => {
                    if let Some(link) = self.link_to(&node) {
                        self.links.remove(&link);
                        fx.push(ClientEffect::Close(link));
                    }
                }
                Effect::Send(node, request) => {
                    let link = self.link_to(&node).expect("requests go to connections that are up");
                    let header = RequestHeader {
                        api_key: request.body.api_key(),
                        api_version: request.api_version,
                        correlation_id: request.correlation_id,
                        client_id: Some(request.client_id),
                    };
                    fx.push(ClientEffect::Send(link, header, Box::new(request.body)));
                }
            }
        }
        outcomes
    }

    fn link_to(&self, node: &NodeRef) -> Option<Link> {
        self.links.iter().find(|(_, other)| *other == node).map(|(link, _)| *link)
    }

    pub(crate) fn next_deadline(&self) -> Option<Time> {
        self.machine.next_deadline().map(|at| Time(at.0))
    }
}
