//! SHOW QUERIES and EXPLAIN, with the state of each query on all servers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use klamm_service::http::Method;
use klamm_sql::{Explanation, PersistentQuery, Plan, Settings, Source};
use klamm_sql_syntax::Statement;
use serde_json::{Map, Value, json};

use super::describe::fields;
use super::{Session, Shown, plan};
use crate::error::Step;
use crate::job::{Io, Request, all};
use crate::node::{REPORTS_PATH, Transient};
use crate::queries::{Report, Reports};

const PEER_TIMEOUT: Duration = Duration::from_secs(2);

/// What the servers say about their queries.
pub(crate) struct Survey {
    /// By `HOST:PORT`. `None` for a server that has not responded.
    pub(crate) servers: BTreeMap<String, Option<Reports>>,
    /// The servers that have left all groups, and so have no share in any query.
    departed: Vec<String>,
}

pub(crate) fn survey(io: &mut Io<'_, '_>) -> Step<Survey> {
    let address = |url: &str| url.split_once("://").map_or(url, |(_, address)| address).to_owned();
    let peers = io.node.queries.peers.clone();
    let replies = all(peers.keys().map(|url| {
        let (url, authorization) = (format!("{url}{REPORTS_PATH}"), io.waits.authorization.clone());
        io.http(Request { method: Method::GET, url, authorization, body: None, timeout: PEER_TIMEOUT })
    }))?;
    let own = address(io.cx.instance.url.as_deref().unwrap_or("localhost"));
    let servers = [(own, Some(io.node.queries.reports(io.now(), &io.node.config)))].into();
    let mut survey = Survey { servers, departed: Vec::new() };
    for ((url, peer), reply) in peers.iter().zip(replies) {
        let body = reply.ok().filter(|(status, _)| status.is_success());
        let reports = body.and_then(|(_, body)| serde_json::from_value(body).ok());
        survey.departed.extend((reports.is_none() && !peer.is_member).then(|| address(url)));
        survey.servers.insert(address(url), reports);
    }
    Ok(survey)
}

impl Survey {
    /// The sum over all servers.
    pub(super) fn total(&self, id: &str) -> Report {
        let mut total = Report::default();
        self.servers
            .values()
            .flatten()
            .filter_map(|reports| reports.get(id))
            .for_each(|report| total.merge(report));
        total
    }

    /// An element of `queries`.
    pub(super) fn summary(&self, io: &Io<'_, '_>, query: &PersistentQuery) -> Value {
        let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
        self.states(query).for_each(|(_, state)| *counts.entry(state).or_default() += 1);
        let total = self.total(&query.id);
        let mut summary = flow(&query.sources, query.sink.as_ref());
        summary.extend(object(json!({
            "queryString": query.statement,
            "id": query.id,
            "statusCount": counts,
            "queryType": "PERSISTENT",
            "state": state(query, total.has_failed),
            "quarantined": total.is_quarantined,
            "consumerGroup": io.node.config.group_id(query),
            "statistics": total.statistics,
        })));
        let owner = io.node.log.state.owners.get(&io.node.config.group_id(query));
        summary.extend(owner.map(|owner| ("owner".into(), owner.principal().to_string().into())));
        summary.into()
    }

    fn states<'a>(&'a self, query: &'a PersistentQuery) -> impl Iterator<Item = (&'a str, &'static str)> {
        let present = self.servers.iter().filter(|(address, _)| !self.departed.contains(address));
        present.map(|(address, reports)| match reports {
            Some(reports) => {
                (&**address, state(query, reports.get(&query.id).is_some_and(|it| it.has_failed)))
            }
            None => (&**address, "UNRESPONSIVE"),
        })
    }

    fn description(&self, io: &Io<'_, '_>, query: &PersistentQuery, explanation: &Explanation) -> Value {
        let (mut description, total) = (description(explanation), self.total(&query.id));
        let defaults = Settings::default();
        let overridden = query.settings.overrides().filter(|(name, value)| defaults.get(name) != Some(value));
        description.extend(object(json!({
            "overriddenProperties": overridden.collect::<BTreeMap<_, _>>(),
            "ksqlHostQueryStatus": self.states(query).collect::<BTreeMap<_, _>>(),
            "queryErrors": total.errors,
            "state": state(query, total.has_failed),
            "quarantined": total.is_quarantined,
            "consumerGroup": io.node.config.group_id(query),
            "statistics": total.statistics,
        })));
        description.into()
    }
}

pub(super) fn list(io: &mut Io<'_, '_>, is_extended: bool) -> Step<Shown> {
    let survey = survey(io)?;
    let queries = io.node.log.state.catalog.queries().filter(|query| io.sees_query(query));
    let transients = io.node.transients.iter().filter(|(_, query)| is_visible(io, query));
    if !is_extended {
        let all: Vec<_> =
            queries.map(|query| survey.summary(io, query)).chain(transients.map(transient)).collect();
        return Ok(("queries", json!({"queries": all})));
    }
    let described = queries.map(|query| Ok(survey.description(io, query, &query.explain()?)));
    let all: Vec<_> = described.chain(transients.map(|it| Ok(transient(it)))).collect::<Step<_>>()?;
    Ok(("query_descriptions", json!({"queryDescriptions": all})))
}

pub(super) fn explain(io: &mut Io<'_, '_>, session: &Session, statement: (&str, &Statement)) -> Step<Shown> {
    let shown = |description: Value| Ok(("queryDescription", json!({"queryDescription": description})));
    let id = if let Statement::ExplainQuery(id) = statement.1 { Some(id) } else { None };
    if let Some(found) = id.and_then(|id| find_transient(io, &id.text)) {
        return shown(transient(found));
    }
    let Plan::Explain(explanation) = plan(io, &session.settings(io), statement)? else {
        unreachable!("EXPLAIN is planned as an explanation")
    };
    match id.map(|id| io.node.log.state.catalog.find_query(id).cloned()).transpose()? {
        Some(query) => shown(survey(io)?.description(io, &query, &explanation)),
        None => shown(description(&explanation).into()),
    }
}

/// Ends a push query of this server. Returns whether there is one with this id.
pub(crate) fn close_transient(io: &mut Io<'_, '_>, id: &str) -> Step<bool> {
    let Some((id, query)) = find_transient(io, id) else { return Ok(false) };
    let (id, job) = (id.clone(), query.job);
    let is_own = query.owner == *io.node.sessions.spec(io.waits.session)
        || io.actor().is_some() && query.user == io.waits.caller.principal;
    if !is_own {
        io.authorize_administration()?;
    }
    io.node.transients.entry(id).and_modify(|query| query.is_closed = true);
    io.node.ready.insert(job);
    Ok(true)
}

fn find_transient<'a>(io: &'a Io<'_, '_>, id: &str) -> Option<(&'a String, &'a Transient)> {
    io.node.transients.iter().find(|(known, query)| known.eq_ignore_ascii_case(id) && is_visible(io, query))
}

fn is_visible(io: &Io<'_, '_>, query: &Transient) -> bool {
    query.user == io.waits.caller.principal
        || io.may(crate::kafka::Operation::Describe, &crate::permissions::server())
}

fn state(query: &PersistentQuery, has_failed: bool) -> &'static str {
    match (has_failed, query.is_paused) {
        (true, _) => "ERROR",
        (_, true) => "PAUSED",
        _ => "RUNNING",
    }
}

/// It has the fields of a summary and those of a description.
fn transient((id, query): (&String, &Transient)) -> Value {
    let mut summary = flow(&query.sources, None);
    summary.extend(object(json!({
        "id": id,
        "queryString": query.statement,
        "statementText": query.statement,
        "statusCount": {"RUNNING": 1},
        "queryType": "PUSH",
        "state": "RUNNING",
        "fields": [],
        "topology": "",
        "executionPlan": "",
        "queryErrors": [],
    })));
    summary.into()
}

fn description(explanation: &Explanation) -> Map<String, Value> {
    let Explanation { query_id, statement, columns, window, sources, sink, execution_plan, topology, .. } =
        explanation;
    let mut description = flow(sources, sink.as_ref());
    description.extend(object(json!({
        "id": query_id.as_deref().unwrap_or_default(),
        "statementText": statement,
        "windowType": window.map(|window| window.name()),
        "fields": fields(columns),
        "topology": topology,
        "executionPlan": execution_plan,
        "overriddenProperties": {},
        "ksqlHostQueryStatus": {},
        "queryType": if query_id.is_some() { "PERSISTENT" } else { "PUSH" },
        "queryErrors": [],
        "tasksMetadata": [],
        "state": null,
    })));
    description
}

/// The streams, tables and topics that a query reads and writes.
fn flow(sources: &[Arc<Source>], sink: Option<&Arc<Source>>) -> Map<String, Value> {
    let list = |sources: &[Arc<Source>], name: fn(&Source) -> &String| -> Value {
        let mut names: Vec<&String> = Vec::new();
        for name in sources.iter().map(|source| name(source)) {
            names.extend((!names.contains(&name)).then_some(name));
        }
        json!(names)
    };
    let sinks = sink.map_or(&[][..], std::slice::from_ref);
    object(json!({
        "sources": list(sources, |it| &it.name),
        "sourceKafkaTopics": list(sources, |it| &it.topic),
        "sinks": list(sinks, |it| &it.name),
        "sinkKafkaTopics": list(sinks, |it| &it.topic),
    }))
}

fn object(json: Value) -> Map<String, Value> {
    if let Value::Object(fields) = json { fields } else { Map::new() }
}
