//! What the doctor finds at the services: outages, failed tasks and failed queries.

use klamm_cli_base::exit::{Exit, Failure};

use super::connectors::Connector;
use super::json::Json as _;
use super::sql::queries;
use super::{headline, read};
use crate::doctor::{Finding, word};
use crate::remote::{Remote, Service};
use crate::{Visit, ui};

pub(crate) fn examine(visit: &Visit<'_>) -> Vec<Finding> {
    let results = [
        (
            "Schemas",
            read(visit, Service::Registry, |registry| registry.get("/schemas/types").map(|_| Vec::new())),
        ),
        ("Connectors", read(visit, Service::Connect, of_connectors)),
        ("Queries", read(visit, Service::Sql, of_queries)),
    ];
    let failed = |what: &str, failure: Failure| match failure.exit {
        Exit::Unreachable => Finding::problem(
            "service-down",
            ui::capitalized(&format!("{}: {}.", failure.what, failure.why)),
            ui::capitalized(&failure.next),
        ),
        _ => Finding::unchecked(what, &failure),
    };
    results
        .into_iter()
        .flat_map(|(what, result)| result.unwrap_or_else(|failure| vec![failed(what, failure)]))
        .collect()
}

fn of_connectors(connect: &Remote) -> Result<Vec<Finding>, Failure> {
    let finding = |connector: &Connector| {
        let trace = connector.errors().next().map_or("", |(_, trace)| trace);
        let what = format!(
            "Connector {} has failed: {}",
            connector.name,
            headline(trace.split_once("Exception: ").map_or(trace, |(_, cause)| cause))
        );
        let name = word(&connector.name);
        Finding::problem(
            "task-failed",
            what,
            format!(
                "See `klamm connect status {name}`, correct the cause, and run `klamm connect restart {name} --only-failed`."
            ),
        )
    };
    Ok(Connector::all(connect)?
        .iter()
        .filter(|connector| connector.state() == "FAILED")
        .map(finding)
        .collect())
}

fn of_queries(server: &Remote) -> Result<Vec<Finding>, Failure> {
    let finding = |id: &str| {
        let what = format!("Query {id} has failed: {}", headline(&queries::last_error(server, id)));
        Finding::problem(
            "query-failed",
            what,
            format!("Correct the cause; it is retried. `EXPLAIN {};` lists its errors.", word(id)),
        )
    };
    Ok(queries::all(server)?
        .iter()
        .filter(|query| query["state"] == "ERROR")
        .map(|query| finding(query["id"].text()))
        .collect())
}
