//! EXP and LIM: state lasts as long as its setting says and no longer, and configured limits are enforced exactly.
//!
//! The checker sees every input and effect of every node. From requests, responses and disk writes it keeps its own model of each
//! replica and coordinator, and judges every removal against the planned settings and the clock of the node that decides.
//!
//! - **Too early** is judged at the moment of the removal.
//! - **Never** is judged by a periodic sweep: what has been due for longer than the node's check interval is overdue.

mod brokers;
mod clock;
mod compaction;
mod context;
mod groups;
mod limits;
mod log;
mod members;
mod offsets;
mod producers;
mod replicas;
mod requests;
mod retention;
mod sessions;
mod settings;
#[cfg(test)]
mod tests;
mod transactions;

use klamm_core::edge::{Effect, Input};
use klamm_core::event::Event;
use klamm_core::sorted::{SortedMap, SortedSet};
use klamm_core::types::{Offset, TopicPartition};
use klamm_wire::Str;

pub(crate) use limits::group_bounds;

use super::Check;
use crate::clients::admin::NewTopic;
use crate::network::NodeId;
use crate::world::World;
use clock::{Overdue, WallClock};
use context::Context;

/// Milliseconds between two sweeps of a node, at least.
const SWEEP_MS: i64 = 100;

/// The checker's state for one run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lifetimes {
    cluster: ClusterState,
    nodes: Vec<(WallClock, NodeState)>,
}

/// What clients have requested anywhere in the cluster. A request counts from its arrival, whatever its response.
#[derive(Clone, Debug, Default)]
struct ClusterState {
    settings: settings::Settings,
    /// The highest log start offset that a client has requested or that retention has justified.
    allowed_start: SortedMap<TopicPartition, Offset>,
    /// Groups for which a client has sent DeleteGroups or OffsetDelete.
    deleted_groups: SortedSet<Str>,
    /// The timeouts that producers have requested for each transactional id.
    transaction_timeouts: SortedSet<(Str, i32)>,
    tokens: sessions::Tokens,
}

/// What is known of one incarnation of a node.
#[derive(Clone, Debug, Default)]
struct NodeState {
    connections: requests::Connections,
    replicas: replicas::Replicas,
    members: members::Sessions,
    brokers: brokers::BrokerSessions,
    topics: settings::AlteredTopics,
    overdue: Overdue,
}

impl Lifetimes {
    /// A checker for a run that creates these topics.
    pub(crate) fn new<'a>(topics: impl Iterator<Item = &'a NewTopic>) -> Self {
        let settings = settings::Settings::new(topics);
        Self { cluster: ClusterState { settings, ..ClusterState::default() }, nodes: Vec::new() }
    }
}

/// Calls `check` with the state of a running node, if the run has this checker.
fn with(world: &mut World, node: NodeId, check: impl FnOnce(&mut Context<'_>, &mut NodeState)) {
    let time = world.now();
    let World { machines, ledger, lifetimes: Some(lifetimes), .. } = world else { return };
    let machine = &machines[node];
    let Some(process) = &machine.process else { return };
    if lifetimes.nodes.len() <= node {
        lifetimes.nodes.resize_with(node + 1, Default::default);
    }
    let (clock, state) = &mut lifetimes.nodes[node];
    let now = clock.read(time, machine.clock.read(time));
    let cluster = &mut lifetimes.cluster;
    let config = &machine.config;
    check(&mut Context { id: node, time, now, clock, config, machine, process, cluster, ledger }, state);
}

/// A node is about to handle an input.
pub(crate) fn before_input(world: &mut World, node: NodeId, input: &Input) {
    with(world, node, |cx, state| match input {
        Input::Start => *state = NodeState::default(),
        Input::Opened(id, client) => state.connections.opened(cx, *id, client.kind),
        Input::Request(id, request) => requests::arrived(cx, state, *id, request),
        Input::Closed(id) => requests::closed(cx, state, *id),
        Input::Disk(op, Ok(_)) => state.replicas.completed(op),
        _ => {}
    });
}

/// A node has requested an effect.
pub(crate) fn on_effect(world: &mut World, node: NodeId, effect: &Effect) {
    match effect {
        Effect::Disk(op) => with(world, node, |cx, state| replicas::submitted(cx, state, op)),
        Effect::Reply(id, reply) => with(world, node, |cx, state| requests::answered(cx, state, *id, reply)),
        Effect::Close(id, reason) => with(world, node, |cx, state| {
            sessions::closed_by_node(cx, &state.connections, *id, *reason);
            requests::closed(cx, state, *id);
        }),
        Effect::Observe(Event::HighWatermark { .. }) => {}
        Effect::Observe(event) => with(world, node, |cx, state| observed(cx, state, event)),
        _ => {}
    }
}

fn observed(cx: &mut Context<'_>, state: &mut NodeState, event: &Event) {
    match event {
        Event::MemberExpired { group, member } => members::expired(cx, state, group, member),
        Event::TransactionTimedOut { transactional_id, .. } => {
            let mut coordinators = state.replicas.logs().filter_map(|log| log.transactions.as_ref());
            if let Some(transaction) = coordinators.find_map(|it| it.get(transactional_id)) {
                transactions::timed_out(cx, transactional_id, transaction);
            }
        }
        Event::LoggedIn { .. } => state.connections.login_limit_ms = sessions::login_limit_ms(cx, event),
        _ => {
            if matches!(event, Event::LogLoaded { .. }) {
                // The periodic checks skip a log while it is closed, so the wait for them starts again.
                state.overdue.clear();
            }
            state.brokers.observed(cx, event);
            replicas::observed(cx, state, event);
        }
    }
}

/// A node has handled an input, and all its timers that were due have fired.
pub(crate) fn after_input(world: &mut World, node: NodeId) {
    with(world, node, |cx, state| {
        state.topics.refresh(cx);
        state.connections.login_limit_ms = None;
        if !cx.process.node.is_serving() || cx.process.stopping {
            return state.overdue.clear();
        }
        if !state.overdue.is_sweep_due(cx.now, SWEEP_MS) {
            return;
        }
        let mut due = Vec::new();
        for log in state.replicas.logs() {
            producers::sweep(cx, log, &mut due);
            if !state.replicas.leads(&log.name) || cx.process.node.awaits_directory(log.id) {
                continue;
            }
            retention::sweep(cx, &state.topics, log, &mut due);
            if let Some(groups) = log.groups.as_ref().filter(|_| cx.process.node.coordinates(&log.name)) {
                offsets::sweep(cx, groups, state, &mut due);
                members::sweep(cx, groups, state, &mut due);
            }
            if let Some(ids) = log.transactions.as_ref().filter(|_| cx.process.node.coordinates(&log.name)) {
                ids.sweep(cx, &mut due);
            }
        }
        if let Some((item, waited_ms)) = state.overdue.update(cx.now, due) {
            let (what, key) = (&item.what, item.key);
            let sentence =
                format!("still keeps {what} after {waited_ms} ms, although it has expired by {key}");
            cx.raise(Check::Exp, item.resource, sentence);
        }
    });
}
