//! What the four clients send, and what they note of the responses.

use serde_json::{Value, json};

use super::History;
use super::pipeline::{KEYS, Pipeline};
use crate::client::{Choices, Request, Script};

const SCAN: &str = "SELECT k, n, top, attempt FROM totals";
const STATUS: &str = "/status";

/// Creates the pipeline. It repeats each statement until that is acknowledged.
#[derive(Clone, Debug)]
pub(super) struct Deployer {
    statements: Vec<&'static str>,
    /// The input records that precede the last statement, so that it meets a query with offsets and state.
    last_after: usize,
}

impl Deployer {
    pub(super) fn new(pipeline: &Pipeline) -> Self {
        Self { statements: pipeline.statements.clone(), last_after: pipeline.inputs.len() / 3 }
    }
}

impl Script<History> for Deployer {
    fn round(&mut self, choices: &mut Choices<'_, '_>, history: &mut History) -> Vec<Request> {
        let is_due = history.deployed + 1 < self.statements.len() || history.sent >= self.last_after;
        self.statements
            .get(history.deployed)
            .filter(|_| is_due)
            .map(|sql| choices.any_server(*sql))
            .into_iter()
            .collect()
    }

    fn on_success(&mut self, request: Request, _: Vec<Value>, history: &mut History) {
        history.deployed += 1;
        if request.sql.starts_with("SET") {
            history.late_from = Some(history.sent);
        }
        let name = request.sql.split_once("IF NOT EXISTS ").and_then(|(_, rest)| rest.split(' ').next());
        let text = name.map_or(request.sql.clone(), |name| format!("\"{}\"", name.to_uppercase()));
        history.created.insert(text, request.sql);
    }
}

/// Sends different definitions of one type to several servers at once, and drops some of the types that were created.
#[derive(Clone, Debug, Default)]
pub(super) struct Racer {
    round: u32,
    /// The statement of this round that was acknowledged.
    winner: Option<String>,
}

impl Racer {
    /// The name of the type and of its only field, which shows whose statement it was.
    fn names(&self, server: u32) -> (String, String) {
        (format!("T{}", self.round), format!("FIELD_{}_{server}", self.round))
    }
}

impl Script<History> for Racer {
    fn round(&mut self, choices: &mut Choices<'_, '_>, history: &mut History) -> Vec<Request> {
        if history.is_healed {
            return Vec::new();
        }
        // Only a type with one definition is dropped: a delayed second one could create it again.
        let is_contested = |round: u32| !round.is_multiple_of(3);
        if let Some(winner) = self.winner.take().filter(|_| !is_contested(self.round)) {
            history.created.retain(|_, statement| *statement != winner);
            return vec![choices.any_server(format!("DROP TYPE T{};", self.round))];
        }
        self.round += 1;
        let first = choices.below(choices.servers.into()) as u32;
        let servers = (0..choices.servers).filter(|server| is_contested(self.round) || *server == first);
        let create = |server| {
            let (name, field) = self.names(server);
            Request { server, sql: format!("CREATE TYPE {name} AS STRUCT<{field} INT>;") }
        };
        servers.map(create).collect()
    }

    fn on_success(&mut self, Request { server, sql }: Request, values: Vec<Value>, history: &mut History) {
        history.unlisted.extend(values[0][0]["commandId"].as_str().map(str::to_owned));

        let (name, field) = self.names(server);
        if sql.starts_with("DROP") {
            history.dropped.insert(format!("\"{name}\""), sql);
            return;
        }
        self.winner = Some(sql.clone());
        history.created.insert(format!("\"{field}\""), sql);
    }
}

/// Sends pull queries by key, and scans.
#[derive(Clone, Debug)]
pub(super) struct Reader;

impl Script<History> for Reader {
    fn round(&mut self, choices: &mut Choices<'_, '_>, history: &mut History) -> Vec<Request> {
        if history.deployed < 2 || history.is_healed {
            return Vec::new();
        }
        let key = choices.below(2 * KEYS);
        vec![choices.any_server(if key < KEYS {
            format!("{SCAN} WHERE k = 'k{key}';")
        } else {
            format!("{SCAN};")
        })]
    }

    fn on_success(&mut self, _: Request, values: Vec<Value>, history: &mut History) {
        history.pulled.extend(rows(&values).map(|row| row.to_string()));
    }
}

/// After the faults, reads the catalogue and the table of every server.
#[derive(Clone, Debug)]
pub(super) struct Auditor;

impl Script<History> for Auditor {
    fn round(&mut self, choices: &mut Choices<'_, '_>, history: &mut History) -> Vec<Request> {
        let statements =
            ["SHOW TYPES; SHOW STREAMS; SHOW TABLES; SHOW QUERIES;".to_owned(), format!("{SCAN};")];
        let servers = (0..choices.servers).filter(|_| history.is_healed);
        let status = (history.is_healed && !history.unlisted.is_empty()).then(|| choices.any_server(STATUS));
        servers
            .flat_map(|server| statements.clone().map(|sql| Request { server, sql }))
            .chain(status)
            .collect()
    }

    fn on_success(&mut self, request: Request, values: Vec<Value>, history: &mut History) {
        if request.sql == STATUS {
            return history.unlisted.retain(|id| values[0]["commandStatuses"][id] != "SUCCESS");
        }
        if request.sql.starts_with(SCAN) {
            history.pulled.extend(rows(&values).map(|row| row.to_string()));
            history.scans.insert(request.server, rows(&values).collect());
            return;
        }
        let entities = values.first().unwrap_or(&Value::Null);
        let queries = entities[3]["queries"].as_array().into_iter().flatten();
        let queries = queries.filter(|query| query["queryType"] == "PERSISTENT");
        let queries: Vec<_> = queries.map(|query| json!([query["id"], query["queryString"]])).collect();
        let catalog = json!([entities[0]["types"], entities[1]["streams"], entities[2]["tables"], queries]);
        history.catalogs.insert(request.server, catalog.to_string());
    }
}

/// Each row of a response as its key and the value that the table's topic has for it.
fn rows(values: &[Value]) -> impl Iterator<Item = Value> {
    let rows = values.iter().filter(|value| value.is_array());
    rows.map(|row| json!([row[0], {"N": row[1], "TOP": row[2], "ATTEMPT": row[3]}]))
}
