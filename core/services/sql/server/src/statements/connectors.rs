//! The statements about connectors, which call the REST API of Kafka Connect.
//!
//! With `authentication.method=CLUSTER`, Connect checks them as requests of the caller. Otherwise a connector reads and writes any
//! topic with the permissions of Connect, so these statements are for administrators.

use std::time::Duration;

use klamm_schema_client::path_segment;
use klamm_service::http::{Method, StatusCode};
use klamm_sql_syntax::{ConnectorKind, CreateConnector};
use serde_json::{Map, Value, json};

use super::describe::{fields, keyword};
use super::{Shown, warning};
use crate::error::{Code, Step, fail};
use crate::job::{Io, Request};

pub(super) fn create(io: &mut Io<'_, '_>, create: &CreateConnector) -> Step<Shown> {
    let name = &create.name.text;
    let mut config: Map<_, _> =
        create.properties.0.iter().map(|it| (it.name.text.clone(), it.value.to_text().into())).collect();
    config.insert("name".into(), name.as_str().into());
    let class = config.get("connector.class").and_then(Value::as_str).unwrap_or_default();
    let plugins = succeed("list the plugins", call(io, Method::GET, "/connector-plugins", None)?)?;
    let plugin = plugins.as_array().into_iter().flatten().find(|plugin| plugin["class"] == class);
    if let Some(actual) = plugin.and_then(|it| it["type"].as_str()).filter(|it| *it != type_name(create.kind))
    {
        return fail(Code::STATEMENT, format_args!("{class} is a {actual} connector"));
    }
    let exists = |(status, body): &(StatusCode, Value)| {
        *status == StatusCode::CONFLICT
            && body["message"].as_str().is_some_and(|it| it.contains("already exists"))
    };
    match call(io, Method::POST, "/connectors", Some(json!({"name": name, "config": config})))? {
        response if create.if_not_exists && exists(&response) => {
            Ok(warning(format!("Connector {name} already exists")))
        }
        response => Ok(("connector_info", json!({"info": succeed("create the connector", response)?}))),
    }
}

pub(super) fn drop(io: &mut Io<'_, '_>, name: &str, if_exists: bool) -> Step<Shown> {
    match call(io, Method::DELETE, &format!("/connectors/{}", path_segment(name)), None)? {
        (StatusCode::NOT_FOUND, _) if if_exists => Ok(warning(format!("Connector '{name}' does not exist."))),
        response => succeed("drop the connector", response)
            .map(|_| ("drop_connector", json!({"connectorName": name}))),
    }
}

pub(super) fn list(io: &mut Io<'_, '_>, kind: Option<ConnectorKind>) -> Step<Shown> {
    let all = succeed(
        "list the connectors",
        call(io, Method::GET, "/connectors?expand=status&expand=info", None)?,
    )?;
    let mut rows = Vec::new();
    for (name, connector) in all.as_object().into_iter().flatten() {
        let (info, status) = (&connector["info"], &connector["status"]);
        if kind.is_some_and(|kind| info["type"] != type_name(kind)) {
            continue;
        }
        let tasks = status["tasks"].as_array().map_or(&[][..], Vec::as_slice);
        let running = tasks.iter().filter(|task| task["state"] == "RUNNING").count();
        let state = match status["connector"]["state"].as_str().unwrap_or("UNKNOWN") {
            "RUNNING" if running == 0 && !tasks.is_empty() => "WARNING",
            state => state,
        };
        let state = format!("{state} ({running}/{} tasks RUNNING)", tasks.len());
        rows.push(json!({"name": name, "type": info["type"], "className": info["config"]["connector.class"], "state": state}));
    }
    Ok(("connector_list", json!({"connectors": rows})))
}

pub(super) fn plugins(io: &mut Io<'_, '_>) -> Step<Shown> {
    let plugins = succeed("list the plugins", call(io, Method::GET, "/connector-plugins", None)?)?;
    let row = |it: &Value| json!({"className": it["class"], "type": it["type"], "version": it["version"]});
    let rows: Vec<_> = plugins.as_array().into_iter().flatten().map(row).collect();
    Ok(("connector_plugins_list", json!({"connectorsPlugins": rows})))
}

pub(super) fn describe(io: &mut Io<'_, '_>, name: &str) -> Step<Shown> {
    let mut get =
        |part: &str| call(io, Method::GET, &format!("/connectors/{}{part}", path_segment(name)), None);
    let (status, config, topics) = (get("/status"), get("/config"), get("/topics"));
    let (status, config) =
        (succeed("describe the connector", status?)?, succeed("describe the connector", config?)?);
    let topics = topics?.1[name]["topics"].as_array().cloned().unwrap_or_default();
    let sources = io
        .node
        .log
        .state
        .catalog
        .sources()
        .filter(|source| io.sees(&source.name) && topics.iter().any(|it| *it == *source.topic));
    let sources: Vec<_> = sources
        .map(|it| json!({"name": it.name, "topic": it.topic, "type": keyword(it.kind), "fields": fields(&it.columns)}))
        .collect();
    let fields = json!({"connectorClass": config["connector.class"], "status": status, "sources": sources, "topics": topics});
    Ok(("connector_description", fields))
}

fn type_name(kind: ConnectorKind) -> &'static str {
    if kind == ConnectorKind::Source { "source" } else { "sink" }
}

fn call(io: &mut Io<'_, '_>, method: Method, path: &str, body: Option<Value>) -> Step<(StatusCode, Value)> {
    if io.actor().is_none() || !is_guarded(io)? {
        io.authorize_administration()?;
    }
    send(io, method, path, body)
}

/// Whether Connect checks the user on whose behalf it is called. Only then does it answer with that user's name.
fn is_guarded(io: &mut Io<'_, '_>) -> Step<bool> {
    let (_, root) = send(io, Method::GET, "/", None)?;
    Ok(io.actor().is_some_and(|actor| root["principal"] == actor.principal().to_string()))
}

fn send(io: &mut Io<'_, '_>, method: Method, path: &str, body: Option<Value>) -> Step<(StatusCode, Value)> {
    let config = io.node.config.clone();
    let Some(connect) = &config.connect else {
        return fail(
            Code::STATEMENT,
            "the statement needs Kafka Connect: set ksql.connect.url on the server",
        );
    };
    let (url, authorization) = (format!("{}{path}", connect.url), connect.authorization.clone());
    let timeout = Duration::from_millis(config.statement_timeout_ms.into());
    let reply = io.http(Request { method, url, authorization, body, timeout })?;
    reply.or_else(|reason| {
        fail(Code::NOT_READY, format_args!("Kafka Connect at {} has not responded: {reason}", connect.url))
    })
}

/// `action` continues "cannot".
fn succeed(action: &str, (status, body): (StatusCode, Value)) -> Step<Value> {
    if status.is_success() {
        return Ok(body);
    }
    let code = if status.is_server_error() {
        Code::SERVER
    } else if status == StatusCode::FORBIDDEN {
        Code::FORBIDDEN
    } else {
        Code::STATEMENT
    };
    let reason = body["message"].as_str().map_or_else(|| format!("HTTP status {status}"), str::to_owned);
    fail(code, format_args!("cannot {action}: {reason}"))
}
