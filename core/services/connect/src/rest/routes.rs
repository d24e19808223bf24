//! The endpoints of the REST API.

use klamm_connect_api::TaskId;
use klamm_connect_tasks::Unit;
use klamm_service::routes::RouteTable;
use klamm_wire::Str;

use super::command::{Change, Command, Query};
use super::parse::Request;
use super::response::Response;
use crate::config::TargetState;

/// Gets the values of the parameters in the path.
type Parser = fn(&Request<'_>, &[Str]) -> Result<Command, Response>;

pub(super) const ROUTES: RouteTable<(&str, &str, Parser)> = RouteTable::new(ENDPOINTS);

const ENDPOINTS: &[(&str, &str, Parser)] = &[
    ("GET", "/", |_, _| query(Query::Root)),
    ("GET", "/health", |_, _| Ok(Command::Health)),
    ("GET", "/connectors", |request, _| {
        query(Query::Connectors(request.head.query("expand").map(Into::into).collect()))
    }),
    ("POST", "/connectors", |request, _| request.create()),
    ("GET", "/connectors/{name}", |_, path| query(Query::Connector(path[0].clone()))),
    ("DELETE", "/connectors/{name}", |_, path| change(path, Change::Delete)),
    ("GET", "/connectors/{name}/config", |_, path| query(Query::Config(path[0].clone()))),
    ("PUT", "/connectors/{name}/config", |request, path| change(path, request.replace(&path[0])?)),
    ("PATCH", "/connectors/{name}/config", |request, path| change(path, request.patch(&path[0])?)),
    ("GET", "/connectors/{name}/status", |_, path| query(Query::Status(path[0].clone()))),
    ("PUT", "/connectors/{name}/pause", |_, path| change(path, Change::Target(TargetState::Paused))),
    ("PUT", "/connectors/{name}/resume", |_, path| change(path, Change::Target(TargetState::Started))),
    ("PUT", "/connectors/{name}/stop", |_, path| change(path, Change::Target(TargetState::Stopped))),
    ("POST", "/connectors/{name}/restart", |request, path| Ok(request.restart(&path[0]))),
    ("GET", "/connectors/{name}/tasks", |_, path| query(Query::Tasks(path[0].clone()))),
    ("GET", "/connectors/{name}/tasks/{task}/status", |_, path| query(Query::TaskStatus(task(path)?))),
    ("POST", "/connectors/{name}/tasks/{task}/restart", |_, path| {
        Ok(Command::RestartUnit(Unit::Task(task(path)?)))
    }),
    ("GET", "/connectors/{name}/topics", |_, path| query(Query::Topics(path[0].clone()))),
    ("PUT", "/connectors/{name}/topics/reset", |_, path| Ok(Command::ResetTopics(path[0].clone()))),
    ("GET", "/connectors/{name}/offsets", |_, path| Ok(Command::ReadOffsets(path[0].clone()))),
    ("PATCH", "/connectors/{name}/offsets", |request, path| {
        Ok(Command::AlterOffsets(path[0].clone(), Some(request.offsets()?)))
    }),
    ("DELETE", "/connectors/{name}/offsets", |_, path| Ok(Command::AlterOffsets(path[0].clone(), None))),
    ("GET", "/connector-plugins", |request, _| {
        query(Query::Plugins { connectors_only: request.flag("connectorsOnly", true) })
    }),
    ("GET", "/connector-plugins/{plugin}/config", |_, path| query(Query::PluginConfig((&*path[0]).into()))),
    ("PUT", "/connector-plugins/{plugin}/config/validate", |request, path| request.validate(&path[0])),
    ("GET", "/admin/loggers", |_, _| Ok(Command::Loggers(None))),
    ("GET", "/admin/loggers/{logger}", |_, path| Ok(Command::Loggers(Some((&*path[0]).into())))),
    ("PUT", "/admin/loggers/{logger}", |request, path| request.set_level(&path[0])),
    // The requests of other workers. The host does not authenticate paths below `/internal`, so they all need a signature.
    ("POST", "/connectors/{name}/tasks", put_tasks),
    ("POST", "/internal/connectors/{name}/tasks", put_tasks),
    ("PUT", "/connectors/{name}/fence", fence),
    ("PUT", "/internal/connectors/{name}/fence", fence),
];

/// The method and the path template of each endpoint, for the simulator.
pub fn routes() -> impl Iterator<Item = (&'static str, &'static str)> {
    ENDPOINTS.iter().map(|(method, path, _)| (*method, *path))
}

fn query(query: Query) -> Result<Command, Response> {
    Ok(Command::Query(query))
}

fn change(path: &[Str], change: Change) -> Result<Command, Response> {
    Ok(Command::Change(path[0].clone(), change))
}

fn task(path: &[Str]) -> Result<TaskId, Response> {
    let task = path[1].parse().map_err(|_| not_found())?;
    Ok(TaskId { connector: path[0].clone(), task })
}

fn put_tasks(request: &Request<'_>, path: &[Str]) -> Result<Command, Response> {
    (request.verify)()?;
    change(path, request.task_configs()?)
}

fn fence(request: &Request<'_>, path: &[Str]) -> Result<Command, Response> {
    (request.verify)()?;
    Ok(Command::Fence(path[0].clone()))
}

pub(super) fn not_found() -> Response {
    Response::error(404, "HTTP 404 Not Found")
}
