//! A query that fails on some records. It must stop and harm nothing else. It is then terminated, or skips exactly those records.

use std::collections::BTreeMap;

use klamm_client::producer::SendError;
use klamm_service::Event;
use klamm_sim_host::{CheckCode, Draw, Observation, Origin, Stage, Time};
use klamm_sql_server::Config;
use klamm_wire::ErrorCode;
use serde_json::Value;

use super::History;
use crate::client::{Choices, Request, Script};

pub(super) const QUARANTINE: CheckCode =
    CheckCode::new("QUARANTINE", "a query that keeps failing was restarted too often");

/// The name of the query's stream and topic, which is also a part of its id.
pub(super) const NAME: &str = "POISON";
/// The failures after which a task quarantines a query, times the most tasks of a server.
const FAILURES_MAX: usize = 5 * 2;
/// They are counted within this time, because a task forgets them when the query has run for a minute.
const WINDOW_MS: u64 = 50_000;

const PERIOD: i64 = 25;
const TOO_LARGE: i64 = 3;
const TOO_LATE: i64 = 2;

/// Whether the result for this input can be written.
pub(super) fn is_writable(id: i64) -> bool {
    ![TOO_LARGE, TOO_LATE].contains(&(id % PERIOD))
}

/// Why the query fails.
#[derive(Clone, Copy, Debug)]
pub(super) enum Poison {
    Panic,
    /// Of each [`PERIOD`] results, one is too large for the producer, and one is too far in the future for the broker.
    Rejected,
}

impl Poison {
    /// Half of the runs have none.
    pub(super) fn draw(draw: &mut Draw) -> Option<Self> {
        *draw.random.pick(&[None, None, Some(Self::Panic), Some(Self::Rejected)])
    }

    pub(super) fn configure(self, config: &mut Config) {
        config.panicking_sink = matches!(self, Self::Panic).then(|| NAME.to_owned());
    }

    fn statement(self) -> String {
        match self {
            Self::Panic => format!(
                "CREATE STREAM IF NOT EXISTS {NAME} AS SELECT k, RPAD(k, 1, 'x') AS text FROM events;"
            ),
            Self::Rejected => format!(
                "CREATE STREAM IF NOT EXISTS {NAME} WITH (TIMESTAMP='due') AS SELECT k, id, \
                 ROWTIME * CASE WHEN id % {PERIOD} = {TOO_LATE} THEN 2 ELSE 1 END AS due, \
                 RPAD(k, CASE WHEN id % {PERIOD} = {TOO_LARGE} THEN 1100000 ELSE 1 END, 'x') AS text FROM events;"
            ),
        }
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
    /// The servers are being told to skip rejected results.
    Releasing,
    Released,
}

impl Progress {
    /// What a run must wait for.
    pub(super) fn awaited(self) -> Option<&'static str> {
        match self {
            Self::Creating => Some("no server has acknowledged the failing query"),
            Self::Failing => Some("no server shows that the failing query has stopped"),
            Self::Explaining => Some("no server shows the errors of the quarantined query"),
            Self::Terminating => Some("no server has acknowledged the end of the quarantined query"),
            Self::Releasing => Some("no server has acknowledged the setting that skips rejected results"),
            Self::Absent | Self::Terminated | Self::Released => None,
        }
    }
}

/// Creates the query, waits until `SHOW QUERIES` says that it has stopped and `EXPLAIN` says why, and terminates or releases it.
#[derive(Clone, Debug)]
pub(super) struct Operator {
    poison: Poison,

    remedy: Progress,
    query_id: String,
}

impl Operator {
    pub(super) fn new(poison: Poison, draw: &mut Draw) -> Self {
        let is_rejected = matches!(poison, Poison::Rejected);
        let remedy = if is_rejected && draw.random.chance(750_000) {
            Progress::Releasing
        } else {
            Progress::Terminating
        };
        Self { poison, remedy, query_id: String::new() }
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
            Progress::Releasing => vec!["ALTER SYSTEM 'ksql.fail.on.production.error'='false';".to_owned()],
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
                history.poison = self.remedy;
            }
        }
        if request.sql.starts_with("ALTER") {
            history.poison = Progress::Released;
        }
        if !request.sql.starts_with("SHOW") {
            return;
        }

        let mut queries = values.iter().filter_map(|entities| entities[0]["queries"].as_array()).flatten();
        // A result that the broker rejects is retried without a limit.
        let is_retried = matches!(self.poison, Poison::Rejected);
        match (history.poison, queries.find(|query| query["sinks"][0] == NAME)) {
            (Progress::Failing, Some(query))
                if (is_retried || query["quarantined"] == true) && query["state"] == "ERROR" =>
            {
                query["id"].as_str().unwrap_or_default().clone_into(&mut self.query_id);
                history.poison = Progress::Explaining;
            }
            (Progress::Terminating, None) => history.poison = Progress::Terminated,
            _ => {}
        }
    }
}

/// Counts the failures of the query in each incarnation of a server, except the broker's rejections, which cause no quarantine.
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

        if event.to_string().contains(&SendError::Refused(ErrorCode::INVALID_TIMESTAMP).to_string()) {
            return true;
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
