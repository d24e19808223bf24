//! FEN: a request with a stale epoch is rejected and changes nothing.
//!
//! The monitor sees every request, response and append of every node, and keeps its own model of the epochs that each node has to
//! know (`facts`). It checks in two ways:
//!
//! - A request of the run that is stale when it arrives must not be accepted.
//! - At random moments, a copy of a node receives probes: for each kind of epoch, a request of every API that carries it, with a
//!   stale epoch or one that was never issued. The copy must reject them and stay equal to the original.
//!
//! The same responses show whether offsets go back for clients (`offsets`). The table in `tests` lists every epoch field of every
//! request, as checked or exempt.

mod appends;
mod claims;
mod facts;
mod finding;
mod forge;
mod fork;
mod keys;
mod learn;
pub(crate) mod offsets;
mod outcomes;
mod probe;
mod rare;
mod resets;
#[cfg(test)]
mod tests;

use klamm_core::edge::{ConnId, Effect, Input, ListenerKind, Reply, Request};
use klamm_core::event::Event;
use klamm_core::node::Node;
use klamm_core::time::Now;
use klamm_core::types::{TopicIdPartition, TopicPartition};
use klamm_wire::messages::list_offsets_request::ListOffsetsPartition;
use klamm_wire::messages::{FetchRequest, ProduceRequest, Request as Body};
use klamm_wire::{ApiKey, Uuid};

use facts::{Facts, Term, Tick, View};
use finding::{Finding, subject};
use keys::{Claim, Key, Reset, name_of};
use learn::{Groups, Lesson};
use offsets::{Offsets, Sending};

use crate::checkers::{Check, Violation};
use crate::coverage::Point;
use crate::ledger::Ledger;
use crate::network::NodeId;
use crate::random::Stream;
use crate::world::World;

/// There are at most so many inputs of nodes between two rounds of probes.
const INPUTS_BETWEEN_PROBES: u64 = 2_000;

/// A request that a node has not answered yet.
#[derive(Clone, Debug)]
struct Pending {
    connection: ConnId,
    correlation_id: i32,
    arrived: Tick,
    /// What the response has to be read with.
    request: Option<Body>,
    claims: Vec<Claim>,
    /// The claims that were stale when it arrived.
    stale: Vec<Claim>,
    resets: Vec<Reset>,
    was_loading: bool,
}

/// The monitor of one run.
#[derive(Clone, Debug)]
pub(crate) struct Monitor {
    tick: Tick,
    facts: Facts,
    groups: Groups,
    offsets: Offsets,
    changes: rare::Changes,
    /// By node.
    pending: Vec<Vec<Pending>>,
    /// Partitions whose new leader, elected in this input, starts below a high watermark that clients have received.
    lagging: Vec<TopicIdPartition>,
    inputs_until_probes: u64,
    random: Stream,
    /// The API, the kind of epoch and the error of each rejected probe.
    #[cfg(test)]
    rejections: std::collections::BTreeSet<(ApiKey, &'static str, &'static str)>,
}

/// The part of a request that is needed to read its response. Fetch and Produce are too frequent to be copied.
fn keep(request: &Body) -> Option<Body> {
    Some(match request {
        Body::Fetch(fetch) => {
            let (session_id, session_epoch) = (fetch.session_id, fetch.session_epoch);
            FetchRequest {
                session_id,
                session_epoch,
                replica_id: claims::follower(fetch).unwrap_or(-1),
                ..Default::default()
            }
            .into()
        }
        Body::Produce(produce) => ProduceRequest { acks: produce.acks, ..Default::default() }.into(),
        Body::Metadata(_) | Body::OffsetCommit(_) | Body::OffsetFetch(_) | Body::Envelope(_) => return None,
        other => other.clone(),
    })
}

impl Monitor {
    pub(crate) fn new(seed: u64, nodes: usize) -> Box<Self> {
        let mut random = Stream::new(seed, "fencing probes");
        Box::new(Self {
            tick: 0,
            facts: Facts::new(nodes),
            groups: Groups::default(),
            offsets: Offsets::default(),
            changes: rare::Changes::default(),
            pending: vec![Vec::new(); nodes],
            lagging: Vec::new(),
            inputs_until_probes: random.below(INPUTS_BETWEEN_PROBES),
            random,
            #[cfg(test)]
            rejections: std::collections::BTreeSet::new(),
        })
    }

    /// A node sends a request to another one on this connection.
    pub(crate) fn on_peer_request(&mut self, connection: usize) {
        self.changes.on_sent(connection);
    }

    fn on_request(
        &mut self,
        view: &View<'_>,
        node: &Node,
        (connection, listener): (ConnId, ListenerKind),
        request: &Request,
    ) {
        if let Body::ConsumerGroupHeartbeat(it) = &request.body {
            self.facts.converted.insert(it.group_id.clone());
        } else if let Body::StreamsGroupHeartbeat(it) = &request.body {
            self.facts.converted.insert(it.group_id.clone());
        }
        if let Body::EndTxn(it) = &request.body
            && request.header.api_version < claims::END_TXN_BUMPS
            && let Some(fact) =
                self.facts.all.get_mut(&Key::Transaction(it.transactional_id.clone(), it.producer_id))
        {
            // Once a transaction has ended without a bump, the previous epoch looks like that of a retry, as in Kafka.
            fact.retry_epoch = fact.epoch - 1;
        }
        let resets = resets::of(view.node, &request.body);
        resets.iter().for_each(|reset| self.facts.begin_reset(reset, self.tick));
        let claims = claims::of(view, &self.facts, listener, request.header.api_version, &request.body);
        let stale: Vec<Claim> =
            claims.iter().filter(|claim| self.facts.is_stale(view, claim)).cloned().collect();
        self.pending[view.node].push(Pending {
            connection,
            correlation_id: request.header.correlation_id,
            arrived: self.tick,
            request: keep(&request.body),
            was_loading: !stale.is_empty() && node.is_loading_groups(),
            claims,
            stale,
            resets,
        });
    }

    /// The requests of a connection, or of all, will not be answered.
    fn abandon(&mut self, node: NodeId, connection: Option<ConnId>) {
        for pending in self.pending[node].extract_if(.., |it| connection.is_none_or(|id| id == it.connection))
        {
            for reset in &pending.resets {
                self.facts.end_reset(reset, pending.arrived, self.tick);
            }
        }
    }

    fn on_reply(
        &mut self,
        view: &View<'_>,
        node: &Node,
        connection: ConnId,
        reply: &Reply,
        ledger: &mut Ledger,
    ) {
        let all = &mut self.pending[view.node];
        let Some(place) = all
            .iter()
            .position(|it| (it.connection, it.correlation_id) == (connection, reply.correlation_id))
        else {
            return;
        };
        let Pending { arrived, request, claims, stale, resets, was_loading, .. } = all.remove(place);
        let alone = resets.iter().filter(|reset| self.facts.end_reset(reset, arrived, self.tick)).count();
        let Some(response) = &reply.body else { return };
        // The request may have waited, and is judged only if it was stale all the time.
        for claim in stale.iter().filter(|claim| self.facts.is_undisturbed(&claim.key, arrived)) {
            let Some(floor) = self.facts.floor(view, claim).filter(|floor| claim.epoch < *floor) else {
                continue;
            };
            if outcomes::has_passed(response, &claim.item) {
                let finding = Finding {
                    api: reply.api_key,
                    claim,
                    floor,
                    outcome: "accepted".to_owned(),
                    is_probe: false,
                };
                finding.raise(view, was_loading || node.is_loading_groups(), ledger);
            } else {
                ledger.coverage.hit(Point::StaleRequestRejected);
            }
        }
        rare::count_fenced_instance(response, &mut ledger.coverage);
        let mut sending =
            Sending { view, facts: &self.facts, ledger, api: reply.api_key, arrived, sent: Some(self.tick) };
        self.offsets.take(&mut sending, request.as_ref(), response);
        let Some(request) = request else { return };
        let since = if !resets.is_empty() && alone == resets.len() { self.tick } else { arrived };
        let mut lesson = Lesson {
            view,
            facts: &mut self.facts,
            groups: &mut self.groups,
            arrived,
            since,
            unbumped: Vec::new(),
        };
        lesson.take(reply.api_version, &request, &claims, response);
        for (key, sentence) in lesson.unbumped {
            let violation = Violation::new(
                Check::Fen,
                view.now,
                key.object(view.image),
                format!("n{} {sentence}", view.node),
            );
            ledger.raise(violation, &subject(view, &key));
        }
    }

    fn on_event(&mut self, view: &View<'_>, event: &Event) {
        self.changes.observe(view.now, event);
        let (node, since) = (view.node, self.tick);
        let id = |name: &TopicPartition| keys::resolve(view.image, &name.topic, Uuid::ZERO, name.partition);
        match event {
            Event::LeaderElected { partition, leader_epoch, high_watermark } => {
                let Some(id) = id(partition) else { return };
                self.facts.begin_term(node, id, Term { since, epoch: *leader_epoch });
                if self.offsets.on_elected(node, id, *high_watermark) {
                    self.lagging.push(id);
                }
            }
            Event::FollowerOf { partition, .. } => {
                if let Some(id) = id(partition) {
                    self.facts.nodes[node].terms.remove(&id);
                }
            }
            // A log that has moved to another directory is loaded again, and so is its coordinator.
            Event::LogLoaded { partition, log_start_offset, log_end_offset } => {
                let Some(id) = id(partition) else { return };
                if *log_end_offset == 0 {
                    self.offsets.on_new_replica(node, id);
                }
                self.offsets.on_log_start(node, id, *log_start_offset);
                if let Some(term) = self.facts.nodes[node].terms.get_mut(&id) {
                    term.since = since;
                }
            }
            Event::LogStartMoved { partition, log_start_offset, .. } => {
                id(partition)
                    .into_iter()
                    .for_each(|id| self.offsets.on_log_start(node, id, *log_start_offset));
            }
            Event::QuorumLeader { leader, leader_epoch } => {
                let published = &mut self.facts.nodes[node];
                (published.quorum_epoch, published.leads_quorum) =
                    (Some(*leader_epoch), *leader == Some(view.config.node_id));
            }
            Event::MemberExpired { group, member } => {
                self.facts.disturb(Reset::Member(group.clone(), member.clone()), since);
                let (facts, groups) = (&mut self.facts, &mut self.groups);
                Lesson { view, facts, groups, arrived: since, since, unbumped: Vec::new() }
                    .remove_member(group, member, false);
            }
            _ => {}
        }
    }

    /// Asks a copy of a new leader for its latest offsets, before any follower has fetched from it.
    fn list_latest_offsets(&mut self, view: &View<'_>, node: &Node, now: Now, ledger: &mut Ledger) {
        let mut fork = fork::Fork::new(node, now);
        for id in &self.lagging {
            for isolation_level in [0, 1] {
                let latest = ListOffsetsPartition {
                    partition_index: id.partition,
                    current_leader_epoch: -1,
                    timestamp: offsets::LATEST,
                };
                let request =
                    forge::list_offsets(name_of(view.image, *id).topic, latest, isolation_level).into();
                let forged = forge::Forged { listener: ListenerKind::Broker, version: 7, request };
                let Some(response) = fork.send(&forged).response else { return };
                let mut sending = Sending {
                    view,
                    facts: &self.facts,
                    ledger,
                    api: ApiKey::ListOffsets,
                    arrived: self.tick,
                    sent: None,
                };
                self.offsets.take(&mut sending, Some(&forged.request), &response);
            }
        }
    }
}

/// Calls the monitor for a running node, if the run has one.
fn watch(world: &mut World, index: NodeId, call: impl FnOnce(&mut Monitor, &View<'_>, &Node, &mut Ledger)) {
    let now = world.now();
    let (Some(monitor), Some(process)) = (&mut world.fencing, &world.machines[index].process) else { return };
    let node = &process.node;
    monitor.tick += 1;
    let view =
        View { node: index, now, image: node.image(), config: node.config(), replicas: &world.replicas };
    call(monitor, &view, node, &mut world.ledger);
}

/// A node is about to handle an input.
pub(crate) fn before_input(world: &mut World, index: NodeId, now: Now, input: &Input) {
    let connection = match input {
        Input::Request(id, _) if world.fencing.is_some() => {
            // The node drops a request on a connection that it has closed.
            let is_open =
                world.machines[index].process.as_ref().is_some_and(|process| process.outstanding.knows(*id));
            let place = world.network.of_node(*id);
            is_open.then(|| (place, world.network.connection(place).kind))
        }
        _ => None,
    };
    watch(world, index, |monitor, view, node, ledger| {
        monitor.facts.read_clock(view.now, now.wall_ms);
        match (input, connection) {
            (Input::Request(id, request), Some((place, listener))) => {
                ledger.coverage.add(Point::LateRequest, monitor.changes.is_late(place).into());
                monitor.on_request(view, node, (*id, listener), request);
            }
            (Input::Closed(id), _) => monitor.abandon(index, Some(*id)),
            (Input::Start, _) => {
                monitor.abandon(index, None);
                monitor.facts.restart(index);
            }
            _ => rare::count_snapshot(node, input, &mut ledger.coverage),
        }
    });
}

/// An effect of a node is about to be performed.
pub(crate) fn before_effect(world: &mut World, index: NodeId, effect: &Effect) {
    watch(world, index, |monitor, view, node, ledger| match effect {
        Effect::Reply(connection, reply) => monitor.on_reply(view, node, *connection, reply, ledger),
        Effect::Close(connection, _) => monitor.abandon(index, Some(*connection)),
        Effect::Observe(event) => monitor.on_event(view, event),
        Effect::Disk(op) => {
            for (claim, floor) in appends::take(&mut monitor.facts, view, monitor.tick, op) {
                let sentence = format!(
                    "n{} appended a batch with {claim}; every epoch below {floor} is stale",
                    view.node
                );
                let violation = Violation::new(Check::Fen, view.now, claim.key.object(view.image), sentence);
                ledger.raise(violation, &subject(view, &claim.key));
            }
        }
        _ => {}
    });
}

/// A node has handled an input, and its effects were performed.
pub(crate) fn after_input(world: &mut World, index: NodeId, now: Now) {
    let is_stopping = world.machines[index].is_stopping();
    watch(world, index, |monitor, view, node, ledger| {
        monitor.inputs_until_probes = monitor.inputs_until_probes.saturating_sub(1);
        let is_due = monitor.inputs_until_probes == 0 || !monitor.lagging.is_empty();
        // A timer that is due would change the copy.
        if is_due
            && !is_stopping
            && ledger.violations.is_empty()
            && node.next_deadline().is_none_or(|at| at > now.monotonic)
        {
            if !monitor.lagging.is_empty() && probe::is_open(node, ListenerKind::Broker) {
                monitor.list_latest_offsets(view, node, now, ledger);
            }
            if monitor.inputs_until_probes == 0 {
                monitor.inputs_until_probes = monitor.random.below(INPUTS_BETWEEN_PROBES);
                monitor.probe(view, node, now, ledger);
            }
        }
    });
    if let Some(monitor) = &mut world.fencing {
        monitor.lagging.clear();
    }
}
