//! The KafkaConnector resource, through the REST API of Connect.

use klamm_service::http::Method;
use serde_json::{Value, json};

use crate::apply::{
    add_finalizer, check_paused, finalize, is_paused, parent, remove_annotation, required_parent,
};
use crate::connect::{self, USE_CONNECTOR_RESOURCES};
use crate::fields::{self, Properties, set};
use crate::json::{Json as _, format_time, parse_time};
use crate::kubernetes::api::{HttpRequest, HttpResponse, encoded};
use crate::kubernetes::{Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, fail, wait};

const FINALIZER: &str = "klamm/connector";
const SUPPORTED: [(&str, &str); 2] =
    [("spec", "class tasksMax config state"), ("spec.autoRestart", "enabled maxRestarts")];
/// What a worker shows in place of a secret.
const HIDDEN: &str = "[hidden]";
/// The field of `status.connectorStatus` with the generation whose configuration the workers have.
const APPLIED: &str = "appliedGeneration";
const MINUTE_MS: i64 = 60_000;

/// One connector in the API of its workers.
struct Connector {
    api: String,
    name: String,
}

impl Connector {
    fn new(pass: &Pass, connect: &Object) -> Flow<Self> {
        let name = format!("{}-connect", connect.name());
        let deployment = pass.get(&Kind::Deployment.named(connect.namespace(), &name))?;
        if deployment.is_none_or(|it| it["status"]["readyReplicas"].as_u64().unwrap_or(0) == 0) {
            return wait("ClusterNotReady", format!("Waiting for the Deployment {name}."));
        }
        Ok(Self { api: format!("{}/connectors", connect::url(connect)), name: pass.key.name.clone() })
    }

    fn request(&self, method: Method, path: &str) -> HttpRequest {
        HttpRequest::new(method, format!("{}/{}{path}", self.api, encoded(&self.name)))
    }

    /// The body of the response; `None` if the workers do not know the connector.
    fn send(&self, pass: &Pass, method: Method, path: &str) -> Flow<Option<Value>> {
        match pass.http(self.request(method, path), "")? {
            response if response.status == 404 => Ok(None),
            response => successful(response).map(Some),
        }
    }
}

fn successful(response: HttpResponse) -> Flow<Value> {
    match response.is_success() {
        true => Ok(response.body),
        false => fail("ConnectError", format!("Connect has rejected a request: {}", response.error())),
    }
}

pub(crate) fn reconcile(pass: &mut Pass, resource: &Object) -> Flow<Outcome> {
    if resource.is_terminating() {
        return finalize(pass, resource, FINALIZER, |pass| delete(pass, resource));
    }
    check_paused(resource)?;
    let spec = &resource["spec"];
    fields::report(pass, fields::unsupported(spec, &SUPPORTED))?;
    let connect = required_parent(pass, resource, Kind::KafkaConnect)?;
    if !connect.is_annotated(USE_CONNECTOR_RESOURCES) {
        let message = format!(
            "The KafkaConnect {} needs the annotation {USE_CONNECTOR_RESOURCES}=true.",
            connect.name()
        );
        return fail("NotManaged", message);
    }
    let connector = Connector::new(pass, &connect)?;
    add_finalizer(pass, resource, FINALIZER)?;
    let state = spec["state"].as_str().unwrap_or("running").to_uppercase();
    let has_changed = configure(pass, &connector, resource, &state)?;
    let mut status = connector.send(pass, Method::GET, "/status")?.unwrap_or_default();
    status.set(APPLIED, resource["metadata"]["generation"].clone());
    pass.status.set("connectorStatus", status.clone());
    pass.status.set("tasksMax", spec["tasksMax"].clone());
    let topics = connector.send(pass, Method::GET, "/topics")?.unwrap_or_default();
    pass.status.set("topics", topics[&connector.name]["topics"].clone());
    if has_changed {
        return wait("Starting", "The connector has a new configuration.");
    }
    restart_on_request(pass, &connector, resource)?;
    converge(pass, &connector, resource, &status, &state)
}

/// Returns whether it has changed anything.
fn configure(pass: &Pass, connector: &Connector, resource: &Object, state: &str) -> Flow<bool> {
    let spec = &resource["spec"];
    let mut wanted: Properties = fields::properties(&spec["config"], "spec.config")?;
    set(&mut wanted, [("name", resource.name()), ("connector.class", spec["class"].text())]);
    wanted.extend(spec["tasksMax"].scalar().map(|count| ("tasks.max".into(), count)));
    let Some(current) = connector.send(pass, Method::GET, "/config")? else {
        let body = json!({"name": resource.name(), "config": wanted, "initial_state": state});
        return successful(pass.http(HttpRequest::new(Method::POST, connector.api.clone()).json(&body), "")?)
            .map(|_| true);
    };
    let is_applied = resource["status"]["connectorStatus"][APPLIED] == resource["metadata"]["generation"];
    let is_same =
        |(key, value): (&String, &String)| current[key] == *value || is_applied && current[key] == HIDDEN;
    if current.entries().count() == wanted.len() && wanted.iter().all(is_same) {
        return Ok(false);
    }
    successful(pass.http(connector.request(Method::PUT, "/config").json(&json!(wanted)), "")?).map(|_| true)
}

fn restart_on_request(pass: &Pass, connector: &Connector, resource: &Object) -> Flow {
    if resource.is_annotated("strimzi.io/restart") {
        connector.send(pass, Method::POST, "/restart")?;
        remove_annotation(pass, resource, "strimzi.io/restart")?;
    }
    if let Ok(task) = resource.annotation("strimzi.io/restart-task").parse::<u32>() {
        connector.send(pass, Method::POST, &format!("/tasks/{task}/restart"))?;
        remove_annotation(pass, resource, "strimzi.io/restart-task")?;
    }
    Ok(())
}

/// Moves the connector to the wanted state, and reports its failures.
fn converge(
    pass: &mut Pass,
    connector: &Connector,
    resource: &Object,
    status: &Value,
    wanted: &str,
) -> Flow<Outcome> {
    let (current, tasks) = (status["connector"]["state"].text(), status["tasks"].items());
    let failed = [&status["connector"]].into_iter().chain(tasks).find(|it| it["state"] == "FAILED");
    if current != wanted && !(current == "FAILED" && wanted == "RUNNING") {
        let path = match wanted {
            "PAUSED" => "/pause",
            "STOPPED" => "/stop",
            _ => "/resume",
        };
        connector.send(pass, Method::PUT, path)?;
        return wait("Starting", format!("Waiting for the connector to be {}.", wanted.to_lowercase()));
    }
    restart_automatically(pass, connector, resource, failed.is_some())?;
    match failed {
        Some(it) => {
            fail("ConnectorFailed", format!("The connector or a task has failed: {}", it["trace"].text()))
        }
        None if tasks.iter().any(|task| task["state"] != wanted) => {
            wait("Starting", "Waiting for the connector's tasks.")
        }
        None => Ok(Outcome::READY),
    }
}

/// As in Strimzi, restart n + 1 follows n² + n minutes after restart n, at most an hour. That time without a failure resets n.
fn restart_automatically(
    pass: &mut Pass,
    connector: &Connector,
    resource: &Object,
    has_failed: bool,
) -> Flow {
    let (spec, status) = (&resource["spec"]["autoRestart"], &resource["status"]["autoRestart"]);
    let count = status["count"].integer::<u16>().map_or(0, i64::from);
    let last = parse_time(status["lastRestartTimestamp"].text()).unwrap_or(0);
    if spec.is_null()
        || spec["enabled"] == false
        || pass.now.wall_ms < last + (count * count + count).min(60) * MINUTE_MS
    {
        return Ok(());
    }
    if !has_failed {
        pass.status["autoRestart"] = Value::Null;
    } else if spec["maxRestarts"].as_i64().is_none_or(|limit| count < limit) {
        connector.send(pass, Method::POST, "/restart?includeTasks=true&onlyFailed=true")?;
        let time = format_time(pass.now.wall_ms, 0);
        pass.status.set(
            "autoRestart",
            json!({"count": count + 1, "connectorName": connector.name, "lastRestartTimestamp": time}),
        );
    }
    Ok(())
}

fn delete(pass: &Pass, resource: &Object) -> Flow {
    let connect = parent(pass, resource, Kind::KafkaConnect)?;
    match connect.filter(|it| it.is_annotated(USE_CONNECTOR_RESOURCES) && !is_paused(resource)) {
        Some(connect) => Connector::new(pass, &connect)?.send(pass, Method::DELETE, "").map(drop),
        None => Ok(()),
    }
}
