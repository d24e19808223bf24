//! The paths that run no statement.

use std::collections::BTreeSet;

use klamm_client::admin::AdminCall;
use klamm_java::Regex;
use klamm_service::http::header::LOCATION;
use klamm_service::http::{HeaderValue, StatusCode};
use klamm_service::{Body, Bytes, RequestHead, ResponseHead, Str, Timestamp};
use klamm_sql::Settings;
use klamm_streams_runtime::QueryRouter;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::error::{Code, Error, Step, fail, settled};
use crate::job::Io;
use crate::kafka::Operation;
use crate::log::{Append, Change, Done};
use crate::request::{self, Path};
use crate::statements::{close_transient, command_status, delete_topics, entity, survey};

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Kafka counts as unhealthy if it does not respond in this time.
const HEALTH_MS: i64 = 3_000;
const TERMINATE_ID: &str = "terminate/CLUSTER/execute";

#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    path: Path,
    head: Box<RequestHead>,
    body: Bytes,
    started_at: Option<Timestamp>,
    /// For `/ksql/terminate`.
    append: Option<Append>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct CloseQuery {
    query_id: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Terminate {
    delete_topic_list: Vec<String>,
}

impl Endpoint {
    pub(crate) fn new(path: Path, head: Box<RequestHead>, body: Bytes) -> Self {
        Self { path, head, body, started_at: None, append: None }
    }

    pub(crate) fn step(&mut self, io: &mut Io<'_, '_>) -> Step {
        let json = match &self.path {
            Path::Root => {
                let head = ResponseHead::new(StatusCode::TEMPORARY_REDIRECT)
                    .header(LOCATION, HeaderValue::from_static("/info"));
                io.cx.respond_with(io.waits.id, head, Body::Full(Bytes::new()));
                return Ok(());
            }
            Path::Health => return self.health(io),
            Path::State => return self.serve_state(io),
            Path::CloseQuery => return self.close_query(io),
            Path::Info => info(io),
            Path::Metadata => json!({"version": VERSION, "clusterId": cluster_id(io)}),
            Path::MetadataId => cluster_id(io),
            Path::ClusterStatus => cluster_status(io)?,
            Path::Status(id) => status(io, id.as_deref())?,
            Path::Property(name) if Settings::is_known(name) => true.into(),
            Path::Property(name) => {
                return fail(Code::REQUEST, format_args!("{name} is not a property that a request can set"));
            }
            Path::Reports => json!(io.node.queries.reports(io.now(), &io.node.config)),
            Path::Terminate => self.terminate(io)?,
            Path::Ksql | Path::Query | Path::QueryStream | Path::WebSocket | Path::Inserts => {
                unreachable!("these paths have jobs of their own")
            }
        };
        io.respond(StatusCode::OK, &json);
        Ok(())
    }

    fn health(&mut self, io: &mut Io<'_, '_>) -> Step {
        let limit = self.started_at.get_or_insert(io.now()).after_ms(HEALTH_MS);
        let kafka = match settled(io.own_admin(AdminCall::DescribeCluster)) {
            Ok(result) => result.is_ok(),
            Err(_) => io.sleep_until(limit).map(|()| false)?,
        };
        let (metastore, runner) = (io.node.check_serving().is_ok(), io.node.log.fault.is_none());
        let is_healthy = kafka && metastore && runner;
        let details = json!({
            "metastore": {"isHealthy": metastore}, "kafka": {"isHealthy": kafka}, "commandRunner": {"isHealthy": runner},
        });
        let status = if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        io.respond(
            status,
            &json!({"isHealthy": is_healthy, "details": details, "serverState": server_status(io)}),
        );
        Ok(())
    }

    /// Another server reads state for a pull query. A store has values before HAVING and the projection, so the permission to read
    /// the table is not enough. A sender that is not known as a server must be allowed to read the query's sources.
    fn serve_state(&self, io: &mut Io<'_, '_>) -> Step {
        let (config, group) =
            (&io.node.config, self.head.query(QueryRouter::APPLICATION).next().unwrap_or_default());
        let query =
            io.node.log.state.catalog.queries().find(|query| *config.group_id(query) == *group).cloned();
        let Some(query) = query else {
            return fail(Code::NOT_FOUND, "this server does not know the query yet");
        };
        if !io.is_trusted() && settled(io.authorize_administration())?.is_err() {
            query.sources.iter().try_for_each(|source| io.authorize(Operation::Read, &source.topic))?;
        }
        io.node.router.serve(io.cx, &mut io.node.queries, io.waits.id, &self.head, &self.body);
        Ok(())
    }

    fn close_query(&self, io: &mut Io<'_, '_>) -> Step {
        let id = request::parse::<CloseQuery>(&self.body)?.query_id;
        if !close_transient(io, &id)? {
            return fail(Code::REQUEST, format_args!("no query with the id {id} runs on this server"));
        }
        io.cx.respond_with(io.waits.id, ResponseHead::new(StatusCode::OK), Body::Full(Bytes::new()));
        Ok(())
    }

    /// Stops all queries on all servers, and deletes their internal topics, the chosen sinks and the command topic.
    fn terminate(&mut self, io: &mut Io<'_, '_>) -> Step<Value> {
        let request: Terminate =
            if self.body.is_empty() { Terminate::default() } else { request::parse(&self.body)? };
        let compile = |text: &String| {
            Regex::new(text)
                .map_err(|error| Code::REQUEST.because(format_args!("invalid pattern {text}: {error}")))
        };
        let patterns = request.delete_topic_list.iter().map(compile).collect::<Result<Vec<_>, _>>()?;
        io.authorize_administration()?;
        let append = match &self.append {
            Some(append) => append,
            None => self.append.insert(Append::start(io, TERMINATE_ID.into(), Change::Terminate)?),
        };
        let done = append.outcome(io)?.ok_or_else(Error::terminated)?;
        io.until(io.node.log.state.retired.is_empty())?;
        let catalog = &io.node.log.state.catalog;
        let sinks = catalog.sources().filter(|source| !source.derived_from.is_empty());
        let sinks: BTreeSet<Str> = sinks.map(|source| Str::from(&*source.topic)).collect();
        let mut chosen = Vec::new();
        for topic in sinks {
            let mut outcomes = patterns.iter().map(|pattern| pattern.matches(&topic));
            let decisive = outcomes.find(|outcome| *outcome != Ok(false)).transpose();
            chosen.extend(decisive.map_err(|error| Code::REQUEST.because(error))?.map(|_| topic));
        }
        delete_topics(io, chosen)?;
        io.own_admin(AdminCall::DeleteTopics(vec![io.node.config.command_topic()]))?;
        Ok(json!([entity("currentStatus", "TERMINATE CLUSTER;", command_status(TERMINATE_ID, &done))]))
    }
}

fn server_status(io: &Io<'_, '_>) -> &'static str {
    match &io.node.log {
        log if log.state.is_terminated => "TERMINATED",
        log if log.fault.is_some() => "DEGRADED",
        _ if io.node.is_ready => "RUNNING",
        _ => "INITIALIZING",
    }
}

fn info(io: &Io<'_, '_>) -> Value {
    json!({"KsqlServerInfo": {
        "version": VERSION,
        "kafkaClusterId": io.node.cluster_id,
        "ksqlServiceId": io.node.config.service_id,
        "serverStatus": server_status(io),
    }})
}

fn cluster_id(io: &Io<'_, '_>) -> Value {
    let clusters = json!({"kafka-cluster": io.node.cluster_id, "ksql-cluster": io.node.config.service_id});
    json!({"id": "", "scope": {"path": [], "clusters": clusters}})
}

fn cluster_status(io: &mut Io<'_, '_>) -> Step<Value> {
    let mut hosts = Map::new();
    for (address, reports) in survey(io)?.servers {
        let status = json!({
            "hostAlive": reports.is_some(),
            "lastStatusUpdateMs": io.cx.now.wall_ms,
            "activeStandbyPerQuery": io.node.queries.assignments(&address),
            "hostStoreLags": {"stateStoreLags": {}, "updateTimeMs": 0},
        });
        hosts.insert(address, status);
    }
    Ok(json!({"clusterStatus": hosts}))
}

fn status(io: &mut Io<'_, '_>, id: Option<&str>) -> Step<Value> {
    io.catch_up()?;
    let sees_all = io.may(Operation::Describe, &crate::permissions::server());
    let is_visible = |id: &str, done: &Done| {
        sees_all
            || done.user.as_ref() == io.actor().map(|actor| &actor.name)
            || id.split('/').nth(1).is_some_and(|name| io.sees(name.trim_matches('`')))
    };
    let statuses: std::collections::BTreeMap<_, _> = io
        .node
        .log
        .state
        .statuses
        .iter()
        .filter(|(id, done)| is_visible(id, done))
        .map(|(id, done)| (&**id, done))
        .collect();
    let Some(id) = id else {
        let all: Map<_, _> = statuses.keys().map(|id| ((*id).to_owned(), "SUCCESS".into())).collect();
        return Ok(json!({"commandStatuses": all}));
    };
    let plain = |id: &str| id.replace('`', "");
    let found = statuses
        .get(id)
        .or_else(|| statuses.iter().find(|(known, _)| plain(known) == plain(id)).map(|it| it.1));
    match found {
        Some(Done { message, query_id, .. }) => {
            Ok(json!({"status": "SUCCESS", "message": message, "queryId": query_id}))
        }
        None => fail(Code::NOT_FOUND, "no command has this id"),
    }
}
