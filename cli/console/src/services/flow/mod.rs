//! The data flow: connectors, topics, queries and consumer groups as a graph, and as a table with the same content.

mod drawing;
mod graph;
mod layout;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use axum::http::Method;
use klamm_cli_base::exit::Failure;
use maud::{Markup, html};
use tokio::task::JoinSet;

use super::connectors::{self, Connector};
use super::json::Json as _;
use super::sql::queries;
use super::{listed, matches_filter, page, state_badge};
use crate::fields::encoded;
use crate::remote::{Remote, Service};
use crate::ui::{self, Form, Page, Table, Tone, Unit};
use crate::{Visit, wait};
use graph::{Graph, Key};

pub(super) const SCRIPT: &str = "/services-flow.js";
/// The time that the page waits for one response of a service, and for the topics of all connectors.
const TIMEOUT: Duration = Duration::from_secs(4);
/// The requests for the topics of connectors that run at the same time.
const REQUESTS_MAX: usize = 8;
/// A larger graph is only listed.
const NODES_MAX: usize = 300;
const EDGES_MAX: usize = 600;
/// The inputs and the outputs that one row of the table names.
const NEIGHBOURS_MAX: usize = 20;

/// A link to the part of the graph around a name.
pub(super) fn button(name: &str) -> Markup {
    ui::button(&format!("/flow?q={}", encoded(name)), "Data flow")
}

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (sampled, mut problems) = (visit.sampled()?, Vec::new());
    let connectors = read(visit, Service::Connect, "Connectors", &mut problems, connectors_with_topics);
    let queries = read(visit, Service::Sql, "Queries", &mut problems, queries::all);
    if !sampled.now.has_all_groups || sampled.now.groups.values().any(|group| group.topics.is_none()) {
        problems.push("Some groups or lags are missing, because their offsets could not be read.".into());
    }
    let mut graph = Graph::of(&sampled, &connectors, &queries);
    if visit.fields.is_set("q") {
        graph.focus(|name| matches_filter(visit, name));
    } else {
        graph.remove_unconnected();
    }
    let is_drawn = graph.nodes.len() <= NODES_MAX && graph.edges.len() <= EDGES_MAX;
    let filter = Form::get("/flow", visit.fields).filter("Show the flow through a name", "q").toolbar();
    let body = html! {
        (filter)
        @for problem in &problems { (ui::notice(Tone::Warning, &ui::name(problem))) }
        @if !is_drawn {
            (ui::note(&format!("The graph is drawn for up to {NODES_MAX} nodes and {EDGES_MAX} edges. Enter a name to see a part of it.")))
        } @else if !graph.nodes.is_empty() {
            (drawing::draw(&graph))
        }
        (table(visit, &graph))
    };
    Ok(page("Data flow", body).asset(SCRIPT))
}

/// What a service contributes. A failure leaves it out, and adds to `problems`.
fn read<T>(
    visit: &Visit<'_>,
    service: Service,
    what: &str,
    problems: &mut Vec<String>,
    read: fn(&Remote) -> Result<Vec<T>, Failure>,
) -> Vec<T> {
    super::read(visit, service, read).unwrap_or_else(|failure| {
        problems.push(format!("{what} are not shown, because {}: {}", failure.what, failure.why));
        Vec::new()
    })
}

/// Each connector with the topics that it has used, if Connect reports them in time.
fn connectors_with_topics(connect: &Remote) -> Result<Vec<(Connector, Vec<String>)>, Failure> {
    let mut all: Vec<_> =
        Connector::all(connect)?.into_iter().map(|connector| (connector, Vec::new())).collect();
    let began = Instant::now();
    for chunk in all.chunks_mut(REQUESTS_MAX).take_while(|_| began.elapsed() < TIMEOUT) {
        let mut requests = JoinSet::new();
        for (index, (connector, _)) in chunk.iter().enumerate() {
            let (connect, path) = (connect.clone(), connectors::path(&connector.name, "/topics"));
            requests.spawn(async move { (index, connect.exchange(Method::GET, &path, None).await) });
        }
        for (index, reply) in wait(requests.join_all()) {
            let (connector, topics) = &mut chunk[index];
            let json = reply.map(|reply| reply.json).unwrap_or_default();
            topics.extend(json[&connector.name]["topics"].texts().map(str::to_owned));
        }
    }
    Ok(all)
}

fn table(visit: &Visit<'_>, graph: &Graph) -> Markup {
    let (mut inputs, mut outputs) = (BTreeMap::<&Key, Vec<&Key>>::new(), BTreeMap::<&Key, Vec<&Key>>::new());
    for (from, to) in graph.edges.keys() {
        inputs.entry(to).or_default().push(from);
        outputs.entry(from).or_default().push(to);
    }
    let links = |keys: Option<&Vec<&Key>>| {
        let keys = keys.map_or(&[][..], Vec::as_slice);
        let shown = keys.iter().take(NEIGHBOURS_MAX).map(|key| ui::link(&graph.nodes[*key].href, &key.1));
        html! {
            @if !keys.is_empty() { (listed(shown)) }
            @if keys.len() > NEIGHBOURS_MAX { " and " (keys.len() - NEIGHBOURS_MAX) " more" }
        }
    };
    let table = Table::new("Data flow", &graph.nodes)
        .text("Name", |(key, node)| html! {
            (ui::link(&node.href, &key.1))
            @if let Some(state) = &node.state { " " (state_badge(state)) }
            span.note.narrow { (ui::name(&node.label)) @if outputs.contains_key(key) { ", to " (links(outputs.get(key))) } }
        })
        .by_text("name", |(key, _)| key.1.clone())
        .text("Type", |(_, node)| ui::name(&node.label))
        .by_text("type", |(_, node)| node.label.clone())
        .optional()
        .text("From", |(key, _)| links(inputs.get(key)))
        .optional()
        .text("To", |(key, _)| links(outputs.get(key)))
        .optional()
        .number("Records", |(_, node)| Unit::PerSecond.show(node.rate))
        .by_number("rate", |(_, node)| node.rate)
        .number("Lag", |(_, node)| html! { @if node.lag.is_some() { (ui::count(node.lag)) } })
        .by_number("lag", |(_, node)| node.lag.map(|lag| lag as f64))
        .or_empty("Nothing to show", "Topics appear here once a connector, a query or a consumer group uses them.");
    html! { section #flow { (table.paged(visit.fields)) } }
}
