//! Blocking statements on a SQL server, for the commands other than the shell.

use std::collections::BTreeMap;

use klamm_cli_common::exit::{Exit, Failure};
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use crate::shell::api::{Api, Problem};

/// The time for one statement, in seconds.
pub(crate) const TIMEOUT_S: u32 = 300;

pub(crate) struct Remote {
    api: Api,
    runtime: Runtime,
}

impl Remote {
    pub(crate) fn connect(api: impl FnOnce() -> Result<Api, Failure>) -> Result<Self, Failure> {
        let runtime = Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(|error| Failure::new(Exit::Failure, "cannot start", error))?;
        Ok(Self { api: runtime.block_on(async { api() })?, runtime })
    }

    pub(crate) fn urls(&self) -> String {
        self.api.urls()
    }

    /// `ksql.service.id`.
    pub(crate) fn service_id(&self) -> Result<String, Failure> {
        let info = self.call("/info", None)?;
        let id = info["KsqlServerInfo"]["ksqlServiceId"].as_str();
        id.map(str::to_owned).ok_or_else(|| self.failure(Problem::unexpected("no service id")))
    }

    /// The first result of statements that are not queries.
    pub(crate) fn execute(&self, statements: &str) -> Result<Value, Failure> {
        self.execute_with(statements, &BTreeMap::new())
    }

    /// Variables are not substituted, so that `${` in a value stays text.
    pub(crate) fn execute_with(
        &self,
        statements: &str,
        settings: &BTreeMap<String, String>,
    ) -> Result<Value, Failure> {
        let mut body = json!({"ksql": statements, "streamsProperties": settings});
        if statements.contains("${") {
            body["streamsProperties"]["ksql.variable.substitution.enable"] = "false".into();
        }
        Ok(self.call("/ksql", Some(&body))?[0].clone())
    }

    /// The rows of a pull query, which may scan a table.
    pub(crate) fn rows(&self, query: &str) -> Result<Vec<Value>, Failure> {
        let body =
            json!({"ksql": query, "streamsProperties": {"ksql.query.pull.table.scan.enabled": "true"}});
        let response = self.call("/query", Some(&body))?;
        match items(&response).find_map(|item| item["errorMessage"]["message"].as_str()) {
            Some(message) => Err(self.failure(Problem::new(message))),
            None => Ok(items(&response).filter_map(|item| item["row"].get("columns").cloned()).collect()),
        }
    }

    fn call(&self, path: &str, body: Option<&Value>) -> Result<Value, Failure> {
        self.runtime.block_on(self.api.call(path, body)).map_err(|problem| self.failure(problem))
    }

    fn failure(&self, problem: Problem) -> Failure {
        let next = if problem.next.is_empty() { "" } else { "check the server's URL and the credentials" };
        Failure::new(problem.exit, format!("a request to {} failed", self.urls()), problem.message).next(next)
    }
}

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
