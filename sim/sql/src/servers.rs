//! The servers of a run, their settings, and what must never happen to them.

use klamm_client::producer::ProducerRecord;
use klamm_service::{Event, Halt, Level};
use klamm_sim_host::{CheckCode, Ending, LoggedRecord, Observation, Origin, Process, Stage, Time};
use klamm_sql_server::{Config, Server};
use klamm_streams_core::BytesRecord;
use klamm_streams_runtime::Guarantee;
use klamm_streams_sim::with_pause;

pub(crate) const ERROR: CheckCode =
    CheckCode::new("ERROR", "a server, a query or a request has failed with an error that no fault explains");

pub fn name(index: u32) -> String {
    format!("sql-{index}")
}

/// Settings with intervals so short that a run of some seconds has many commits, timeouts and retries.
pub fn draw_config(stage: &mut Stage) -> Config {
    let mut config = Config::default();
    // The settings of each query decide its guarantee.
    config.thread = klamm_streams_sim::draw_config(stage, Guarantee::AtLeastOnce);
    (config.thread.mock_registry, config.thread.allow_orphaned_state) = (false, true);
    config.statement_timeout_ms = stage.draw().between(1_000, 5_000);
    config.pull_timeout_ms = stage.draw().between(300, 2_000);
    (config.retry_initial_ms, config.retry_max_ms) = (100, 1_000);
    config.processing_log.creates_stream = false;
    config
}

/// The first server starts at once, and the others within two seconds.
pub fn processes(stage: &mut Stage, count: u32, config: &Config) -> Vec<Process> {
    let process = |index| {
        let config = config.clone();
        let process = Process::new(name(index), move |cx| Server::new(cx, config.clone()));
        let start =
            Time::default().after_ms(stage.draw().between(0, if index == 0 { 0 } else { 2_000 }).into());
        let tasks = *stage.draw().random.pick(&[1, 1, 1, 2]);
        with_pause(stage, process.tasks(tasks)).listening().starting_at(start)
    };
    (0..count).map(process).collect()
}

/// Fails the run for errors, and keeps the last warning, which often explains why a run does not finish.
#[derive(Debug, Default)]
pub struct Health {
    last_warning: Option<String>,
}

impl Health {
    pub fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        match observation {
            Observation::Ended(Ending::Halted(Halt::Failed(reason))) => {
                stage.violate(ERROR, origin, reason.to_string())
            }
            Observation::Event(
                event @ (Event { level: Level::Error, .. } | Event { name: "query failed", .. }),
            ) => {
                stage.violate(ERROR, origin, event.to_string());
            }
            Observation::Event(event @ Event { level: Level::Warn, .. }) => {
                self.last_warning =
                    Some(format!("; the last warning was from {origin} at {}: {event}", stage.now()));
            }
            _ => {}
        }
    }

    pub fn explain(&self, sentence: &str) -> String {
        format!("{sentence}{}", self.last_warning.as_deref().unwrap_or_default())
    }
}

pub(crate) fn to_produce(
    topic: &str,
    BytesRecord { key, value, timestamp, headers }: BytesRecord,
) -> ProducerRecord {
    ProducerRecord {
        topic: topic.into(),
        timestamp_ms: Some(timestamp),
        key,
        value,
        headers,
        ..ProducerRecord::default()
    }
}

pub(crate) fn from_log(record: LoggedRecord) -> BytesRecord {
    BytesRecord { key: record.key, value: record.value, timestamp: record.timestamp, headers: record.headers }
}
