//! The endpoints of the REST API.

use klamm_connect_api::TaskId;
use klamm_connect_tasks::Unit;
use klamm_service::access::Operation::{self, Alter, Delete, Describe};
use klamm_service::access::{Kind, Need, RouteAccess};
use klamm_service::routes::RouteTable;
use klamm_wire::Str;

use super::command::{Change, Command, Query};
use super::parse::Request;
use super::response::Response;
use crate::config::TargetState;

use Requires::{Connector, Creation, Signature, User, Validation, Worker};

/// The permission of an endpoint.
#[derive(Clone, Copy, Debug)]
pub(super) enum Requires {
    /// Any authenticated user. A list has only the connectors that the user may describe.
    User,
    /// On the connector in the path.
    Connector(Operation),
    /// `Alter` on the connector in the body.
    Creation,
    /// `Alter` on any connector, because a validation connects to the systems that it names.
    Validation,
    /// On the service.
    Worker(Operation),
    /// That of another worker.
    Signature,
}

/// Gets the values of the parameters in the path.
type Parser = fn(&Request<'_>, &[Str]) -> Result<Command, Response>;

pub(super) const ROUTES: RouteTable<(&str, &str, Requires, Parser)> = RouteTable::new(ENDPOINTS);

const ENDPOINTS: &[(&str, &str, Requires, Parser)] = &[
    ("GET", "/", User, |_, _| query(Query::Root)),
    ("GET", "/health", User, |_, _| Ok(Command::Health)),
    ("GET", "/connectors", User, |request, _| {
        query(Query::Connectors(request.head.query("expand").map(Into::into).collect()))
    }),
    ("POST", "/connectors", Creation, |request, _| request.create()),
    ("GET", "/connectors/{name}", Connector(Describe), |_, path| query(Query::Connector(path[0].clone()))),
    ("DELETE", "/connectors/{name}", Connector(Delete), |_, path| change(path, Change::Delete)),
    ("GET", "/connectors/{name}/config", Connector(Describe), |_, path| {
        query(Query::Config(path[0].clone()))
    }),
    ("PUT", "/connectors/{name}/config", Connector(Alter), |request, path| {
        change(path, request.replace(&path[0])?)
    }),
    ("PATCH", "/connectors/{name}/config", Connector(Alter), |request, path| {
        change(path, request.patch(&path[0])?)
    }),
    ("GET", "/connectors/{name}/status", Connector(Describe), |_, path| {
        query(Query::Status(path[0].clone()))
    }),
    ("PUT", "/connectors/{name}/pause", Connector(Alter), |_, path| {
        change(path, Change::Target(TargetState::Paused))
    }),
    ("PUT", "/connectors/{name}/resume", Connector(Alter), |_, path| {
        change(path, Change::Target(TargetState::Started))
    }),
    ("PUT", "/connectors/{name}/stop", Connector(Alter), |_, path| {
        change(path, Change::Target(TargetState::Stopped))
    }),
    ("POST", "/connectors/{name}/restart", Connector(Alter), |request, path| Ok(request.restart(&path[0]))),
    ("GET", "/connectors/{name}/tasks", Connector(Describe), |_, path| query(Query::Tasks(path[0].clone()))),
    ("GET", "/connectors/{name}/tasks/{task}/status", Connector(Describe), |_, path| {
        query(Query::TaskStatus(task(path)?))
    }),
    ("POST", "/connectors/{name}/tasks/{task}/restart", Connector(Alter), |_, path| {
        Ok(Command::RestartUnit(Unit::Task(task(path)?)))
    }),
    ("GET", "/connectors/{name}/topics", Connector(Describe), |_, path| {
        query(Query::Topics(path[0].clone()))
    }),
    ("PUT", "/connectors/{name}/topics/reset", Connector(Alter), |_, path| {
        Ok(Command::ResetTopics(path[0].clone()))
    }),
    ("GET", "/connectors/{name}/offsets", Connector(Describe), |_, path| {
        Ok(Command::ReadOffsets(path[0].clone()))
    }),
    ("PATCH", "/connectors/{name}/offsets", Connector(Alter), |request, path| {
        Ok(Command::AlterOffsets(path[0].clone(), Some(request.offsets()?)))
    }),
    ("DELETE", "/connectors/{name}/offsets", Connector(Alter), |_, path| {
        Ok(Command::AlterOffsets(path[0].clone(), None))
    }),
    ("GET", "/connector-plugins", User, |request, _| {
        query(Query::Plugins { connectors_only: request.flag("connectorsOnly", true) })
    }),
    ("GET", "/connector-plugins/{plugin}/config", User, |_, path| {
        query(Query::PluginConfig((&*path[0]).into()))
    }),
    ("PUT", "/connector-plugins/{plugin}/config/validate", Validation, |request, path| {
        request.validate(&path[0])
    }),
    ("GET", "/admin/loggers", Worker(Describe), |_, _| Ok(Command::Loggers(None))),
    ("GET", "/admin/loggers/{logger}", Worker(Describe), |_, path| {
        Ok(Command::Loggers(Some((&*path[0]).into())))
    }),
    ("PUT", "/admin/loggers/{logger}", Worker(Alter), |request, path| request.set_level(&path[0])),
    // The requests of other workers. The host does not authenticate paths below `/internal`, so they all need a signature.
    ("POST", "/connectors/{name}/tasks", Signature, put_tasks),
    ("POST", "/internal/connectors/{name}/tasks", Signature, put_tasks),
    ("PUT", "/connectors/{name}/fence", Signature, fence),
    ("PUT", "/internal/connectors/{name}/fence", Signature, fence),
];

/// The method and the path template of each endpoint, for the simulator.
pub fn routes() -> impl Iterator<Item = (&'static str, &'static str)> {
    ENDPOINTS.iter().map(|(method, path, ..)| (*method, *path))
}

/// The declaration of a request's endpoint.
pub(crate) fn declared(head: &klamm_service::RequestHead) -> RouteAccess {
    let path = head.segments().unwrap_or_default();
    let (need, is_change) =
        match ROUTES.find(head.method.as_str(), &path).map_or(User, |(_, _, requires, _)| *requires) {
            User => (Need::Authentication, false),
            Connector(operation) => {
                (Need::Permission(operation, Kind::Connector.named(&path[1])), operation != Describe)
            }
            Creation => (Need::Authentication, true),
            Validation => (Need::Any(Alter, Kind::Connector), false),
            Worker(operation) => {
                (Need::Permission(operation, Kind::Service.named("connect")), operation != Describe)
            }
            Signature => (Need::Nothing, false),
        };
    RouteAccess { is_change, ..need.into() }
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
