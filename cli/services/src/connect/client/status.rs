//! `klamm connect list` and `klamm connect status`.

use klamm_cli_common::context::Context;
use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::render::{print_json, print_line, print_table};
use klamm_service::http::Method;
use serde_json::{Value, json};

use super::api::{Api, connector_path};
use super::connectors::items;
use super::{Connector, cell, printable};

pub(super) fn list(context: &Context, api: &Api) -> Outcome {
    let what = "cannot list the connectors";
    let Value::Object(all) = api.call(what, Method::GET, "/connectors?expand=status&expand=info", None)?
    else {
        return Err(Failure::new(Exit::Failure, what, "the response is not a list of connectors"));
    };
    let mut connectors: Vec<Value> = all.iter().map(|(name, expanded)| summary(name, expanded)).collect();
    connectors.sort_by(|a, b| a["name"].as_str().cmp(&b["name"].as_str()));
    if context.is_json() {
        print_json(&connectors.into());
        return Ok(());
    }
    let columns = ["name", "type", "state", "tasks", "running_tasks", "failed_tasks", "class"];
    let rows = connectors.iter().map(|connector| columns.map(|column| cell(&connector[column])).to_vec());
    print_table(context, &["NAME", "TYPE", "STATE", "TASKS", "RUNNING", "FAILED", "CLASS"], rows.collect());
    Ok(())
}

pub(super) fn show(context: &Context, Connector { name, worker }: &Connector) -> Outcome {
    let what = format!("cannot show the connector {}", printable(name));
    let status = worker.api()?.call(&what, Method::GET, &(connector_path(name) + "/status"), None)?;
    if context.is_json() {
        print_json(&status);
        return Ok(());
    }
    let tasks = items(&status["tasks"]).iter().map(|task| (format!("task {}", cell(&task["id"])), task));
    let parts: Vec<_> = [("connector".to_owned(), &status["connector"])].into_iter().chain(tasks).collect();
    let rows = parts.iter().map(|(part, it)| vec![part.clone(), cell(&it["state"]), cell(&it["worker_id"])]);
    print_table(context, &["COMPONENT", "STATE", "WORKER"], rows.collect());
    for (part, trace) in parts.iter().filter_map(|(part, it)| Some((part, it["trace"].as_str()?))) {
        print_line(&format!("\nFailure of {part}:"));
        trace.lines().for_each(|line| print_line(&format!("  {}", printable(&line.replace('\t', "  ")))));
    }
    Ok(())
}

fn summary(name: &str, expanded: &Value) -> Value {
    let (status, tasks) = (&expanded["status"], items(&expanded["status"]["tasks"]));
    let count = |state: &str| tasks.iter().filter(|task| task["state"] == state).count();
    json!({
        "name": name,
        "type": status["type"],
        "state": status["connector"]["state"],
        "tasks": tasks.len(),
        "running_tasks": count("RUNNING"),
        "failed_tasks": count("FAILED"),
        "class": expanded["info"]["config"]["connector.class"],
    })
}
