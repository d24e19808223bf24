//! A restricted user. It sends every API that changes nothing for other clients, with allowed and forbidden items mixed.
//!
//! Its responses are judged where a node sends them. The other APIs go to copies of a node: see `authorization::branch`.

use klamm_wire::Str;

use super::session::{Heard, Session};
use super::{ClientEffect, ClientInput, SimClient};
use crate::authorization::attempt::{Attempt, Item, Resources, Sessions, draw_api};
use crate::clock::Time;
use crate::ledger::Ledger;
use crate::network::{Link, NodeId};
use crate::random::Stream;

const TIMEOUT_MS: u64 = 3_000;
/// Each of the two branches of a run has one request for so many milliseconds of the run.
const MS_PER_BRANCH_REQUEST: u64 = 16;

/// How a tenant behaves.
#[derive(Clone, Debug)]
pub struct TenantConfig {
    /// Its user is `tenant-N`.
    pub number: usize,
    /// What it asks for.
    pub topics: Vec<Str>,
    /// Milliseconds between two requests, at most.
    pub pause_ms_max: u64,
    /// It asks for nothing later.
    pub until: Time,
}

/// The topics of the workload, and one that does not exist.
pub(super) fn resources(topics: &[Str], ledger: &Ledger, random: &mut Stream) -> Resources {
    let missing = format!("{}-missing", topics[0]);
    let names = topics.iter().map(|name| &**name).chain([&*missing]);
    let topic = |name: &str| Item::topic(name, ledger.topics.get(name).and_then(|topic| topic.id), random);
    Resources { topics: names.map(topic).collect(), ..Resources::default() }
}

/// Its connection to one broker. It stays open while the ACLs change.
#[derive(Clone, Debug)]
struct Connection {
    node: NodeId,
    session: Session<Attempt>,
    sessions: Sessions,
}

/// The tenant.
#[derive(Clone, Debug)]
pub struct Tenant {
    config: TenantConfig,
    name: Str,
    connections: Vec<Connection>,
    links: Link,
    next_at: Time,
    has_started: bool,
    ending: bool,
    random: Stream,
}

impl Tenant {
    /// A tenant that starts at `start` and knows these brokers.
    pub fn new(seed: u64, start: Time, bootstrap: &[NodeId], config: TenantConfig) -> Self {
        let name = Str::from(format!("tenant-{}", config.number));
        let connection = |node: &NodeId| {
            let random = Stream::numbered(seed, &format!("{name} session"), *node as u64);
            let session = Session::new(*node, &name, TIMEOUT_MS, start, random);
            Connection { node: *node, session, sessions: Sessions::default() }
        };
        Self {
            connections: bootstrap.iter().map(connection).collect(),
            name,
            links: 0,
            next_at: start,
            has_started: false,
            ending: false,
            random: Stream::numbered(seed, "tenant", config.number as u64),
            config,
        }
    }

    fn is_busy(&self) -> bool {
        self.connections.iter().any(|connection| connection.session.in_flight() > 0)
    }

    fn wants_more(&self) -> bool {
        !self.is_busy() && !self.ending && self.next_at < self.config.until
    }

    /// Sends a request to any broker, or connects to it first.
    fn act(&mut self, now: Time, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        let random = &mut self.random;
        self.next_at = now.after_ms(random.below(self.config.pause_ms_max) + 1);
        let index = random.index(self.connections.len());
        let Connection { node, session, sessions } = &mut self.connections[index];
        if session.may_connect_at().is_some_and(|at| at <= now) {
            self.links += 1;
            session.connect(now, self.links, fx);
        } else if session.is_up() {
            let resources = resources(&self.config.topics, ledger, random);
            let api = draw_api(random, &resources);
            let attempt = Attempt::draw(random, api, &resources, (&self.name, sessions));
            session.send(now, attempt.version, attempt.request(now.wall_ms()), attempt.clone(), fx);
            let Some(ClientEffect::Send(_, header, _)) = fx.last() else { unreachable!("it was just sent") };
            ledger.access.sent.insert((self.name.clone(), *node, header.correlation_id), attempt);
        }
    }
}

impl SimClient for Tenant {
    fn handle(&mut self, now: Time, input: ClientInput, ledger: &mut Ledger, fx: &mut Vec<ClientEffect>) {
        if !core::mem::replace(&mut self.has_started, true) {
            let ms = self.config.until.as_ms();
            let branch = |at_ms| (Time::default().after_ms(at_ms), ms / MS_PER_BRANCH_REQUEST);
            ledger.access.branches = vec![branch(ms * 3 / 4), branch(ms / 4)];
        }
        for Connection { session, sessions, .. } in &mut self.connections {
            if let Heard::Answer(attempt, response, _) = session.hear(now, input.clone(), fx) {
                sessions.on_response(&attempt, &response);
            }
        }
        if self.wants_more() && self.next_at <= now {
            self.act(now, ledger, fx);
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        let timeouts = self.connections.iter().filter_map(|connection| connection.session.next_deadline());
        timeouts.chain(self.wants_more().then_some(self.next_at)).min()
    }

    fn wind_down(&mut self, _now: Time) {
        self.ending = true;
    }

    fn is_done(&self) -> bool {
        self.ending && !self.is_busy()
    }

    fn user(&self) -> Option<String> {
        Some(self.name.to_string())
    }

    fn describe(&self) -> String {
        self.name.to_string()
    }

    fn clone_box(&self) -> Box<dyn SimClient> {
        Box::new(self.clone())
    }
}
