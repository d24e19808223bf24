//! A query that fails whenever it processes a record. It must be quarantined and then terminated, and harm nothing else.

use std::collections::BTreeMap;

use klamm_service::Event;
use klamm_sim_host::{CheckCode, Draw, Observation, Origin, Stage, Time};
use klamm_sql_server::Config;
use serde_json::Value;

use super::History;
use crate::client::{Choices, Request, Script};

pub(super) const QUARANTINE: CheckCode =
    CheckCode::new("QUARANTINE", "a query that keeps failing was restarted too often");

/// The name of the query's stream and topic, which is also a part of its id.
const NAME: &str = "POISON";
/// The failures after which a task quarantines a query, times the most tasks of a server.
const FAILURES_MAX: usize = 5 * 2;
/// They are counted within this time, because a task forgets them when the query has run for a minute.
const WINDOW_MS: u64 = 50_000;

/// Why the query fails.
#[derive(Clone, Copy, Debug)]
pub(super) enum Poison {
    Panic,
    /// No producer takes its result.
    LargeRecord,
}

impl Poison {
    /// Half of the runs have none.
    pub(super) fn draw(draw: &mut Draw) -> Option<Self> {
        *draw.random.pick(&[None, None, Some(Self::Panic), Some(Self::LargeRecord)])
    }

    pub(super) fn configure(self, config: &mut Config) {
        config.panicking_sink = matches!(self, Self::Panic).then(|| NAME.to_owned());
    }

    fn statement(self) -> String {
        let length = match self {
            Self::Panic => 1,
            Self::LargeRecord => 2_000_000,
        };
        format!("CREATE STREAM IF NOT EXISTS {NAME} AS SELECT k, RPAD(k, {length}, 'x') AS text FROM events;")
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Progress {
    /// The run has no such query.
    #[default]
    Absent,
    Creating,
    Failing,
    Explaining,
    Terminating,
    Terminated,
}

impl Progress {
    /// What a run must wait for.
    pub(super) fn awaited(self) -> Option<&'static str> {
        match self {
            Self::Creating => Some("no server has acknowledged the failing query"),
            Self::Failing => Some("no server shows that the failing query is quarantined"),
            Self::Explaining => Some("no server shows the errors of the quarantined query"),
            Self::Terminating => Some("no server has acknowledged the end of the quarantined query"),
            Self::Absent | Self::Terminated => None,
        }
    }
}

/// Creates the query, waits until `SHOW QUERIES` says that it is quarantined and `EXPLAIN` says why, and terminates it.
#[derive(Clone, Debug)]
pub(super) struct Operator {
    poison: Poison,
    query_id: String,
}

impl Operator {
    pub(super) fn new(poison: Poison) -> Self {
        Self { poison, query_id: String::new() }
    }
}

impl Script<History> for Operator {
    fn round(&mut self, choices: &mut Choices<'_, '_>, history: &mut History) -> Vec<Request> {
        let statements = match history.poison {
            Progress::Creating if history.deployed > 0 => vec![self.poison.statement()],
            Progress::Failing => vec!["SHOW QUERIES;".to_owned()],
            Progress::Explaining => vec![format!("EXPLAIN {};", self.query_id)],
            // TERMINATE cannot be repeated, so only the list shows whether one without a response has had an effect.
            Progress::Terminating => {
                vec![format!("TERMINATE {};", self.query_id), "SHOW QUERIES;".to_owned()]
            }
            _ => Vec::new(),
        };
        statements.into_iter().map(|sql| choices.any_server(sql)).collect()
    }

    fn on_success(&mut self, request: Request, values: Vec<Value>, history: &mut History) {
        if history.poison == Progress::Creating {
            history.poison = Progress::Failing;
        }
        if request.sql.starts_with("EXPLAIN") {
            let mut errors = values[0][0]["queryDescription"]["queryErrors"].as_array().into_iter().flatten();
            if errors.any(|error| !error.to_string().contains("quarantined")) {
                history.poison = Progress::Terminating;
            }
        }
        if !request.sql.starts_with("SHOW") {
            return;
        }

        let mut queries = values.iter().filter_map(|entities| entities[0]["queries"].as_array()).flatten();
        match (history.poison, queries.find(|query| query["sinks"][0] == NAME)) {
            (Progress::Failing, Some(query)) if query["quarantined"] == true && query["state"] == "ERROR" => {
                query["id"].as_str().unwrap_or_default().clone_into(&mut self.query_id);
                history.poison = Progress::Explaining;
            }
            (Progress::Terminating, None) => history.poison = Progress::Terminated,
            _ => {}
        }
    }
}

/// Counts the failures of the query in each incarnation of a server.
#[derive(Debug, Default)]
pub(super) struct Failures(BTreeMap<Origin, Vec<Time>>);

impl Failures {
    /// Returns whether this is such a failure, which is no error of the run.
    pub(super) fn observe(
        &mut self,
        stage: &mut Stage,
        origin: &Origin,
        observation: Observation<'_>,
    ) -> bool {
        let Observation::Event(event @ Event { name: "query failed", .. }) = observation else {
            return false;
        };
        if !event.to_string().contains(NAME) {
            return false;
        }

        let (times, now) = (self.0.entry(origin.clone()).or_default(), stage.now());
        times.retain(|time| now < time.after_ms(WINDOW_MS));
        times.push(now);
        if times.len() > FAILURES_MAX {
            stage.violate(QUARANTINE, origin, format!("this is failure {} in a row: {event}", times.len()));
        }
        true
    }
}
