//! The record of applied migrations: a stream of events, and a table with the last event of each version.

use std::collections::BTreeMap;

use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_sql_syntax::{quote_name, quote_string};
use serde_json::Value;

use super::files::Migrations;
use super::project::{Project, Source};
use crate::remote::{Remote, items};

pub(super) const RUNNING: &str = "RUNNING";
pub(super) const MIGRATED: &str = "MIGRATED";
pub(super) const ERROR: &str = "ERROR";
/// The key of the last event of all.
const CURRENT: &str = "CURRENT";
const COLUMNS: [&str; 8] =
    ["version", "name", "state", "checksum", "started_on", "completed_on", "previous", "error_reason"];

/// One value for each of [`COLUMNS`].
#[derive(Clone)]
pub(super) struct Event {
    pub(super) version: String,
    pub(super) name: String,
    pub(super) state: String,
    pub(super) checksum: String,
    pub(super) started_on: String,
    pub(super) completed_on: String,
    pub(super) previous: String,
    pub(super) error_reason: String,
}

#[derive(Default)]
pub(super) struct History {
    pub(super) versions: BTreeMap<u32, Event>,
    pub(super) current: Option<Event>,
}

impl History {
    /// The highest version that has been applied.
    pub(super) fn latest(&self) -> Option<u32> {
        self.applied().last().map(|(version, _)| *version)
    }

    /// Returns the number of applied migrations, if each still has its file.
    pub(super) fn validate(&self, files: &Migrations) -> Result<usize, Failure> {
        for (version, event) in self.applied() {
            let why = match files.get(version) {
                None => format!("version {version} was applied, but has no file"),
                Some(file) if !file.has_checksum(&event.checksum)? => {
                    format!("{} has changed since it was applied", file.path.display())
                }
                Some(_) => continue,
            };
            return Err(Failure::new(Exit::Violation, "the migrations are invalid", why)
                .next("restore the file, and put the change into a new version"));
        }
        Ok(self.applied().count())
    }

    fn applied(&self) -> impl Iterator<Item = (&u32, &Event)> {
        self.versions.iter().filter(|(_, event)| event.state == MIGRATED)
    }

    fn add(&mut self, row: &Value) {
        let [key, version, name, state, checksum, started_on, completed_on, previous, error_reason] =
            std::array::from_fn(|index| row[index].as_str().unwrap_or_default().to_owned());
        let event =
            Event { version, name, state, checksum, started_on, completed_on, previous, error_reason };
        match key.parse() {
            Ok(version) => _ = self.versions.insert(version, event),
            Err(_) if key == CURRENT => self.current = Some(event),
            Err(_) => {}
        }
    }
}

pub(super) struct Metadata<'a> {
    pub(super) server: Remote,
    project: &'a Project,
    /// Both names in the form for statements.
    stream: String,
    table: String,
}

impl<'a> Metadata<'a> {
    pub(super) fn connect(project: &'a Project) -> Result<Self, Failure> {
        let [stream, table] = [&project.stream, &project.table]
            .map(|source| quote_name(&source.name.to_uppercase()).to_string());
        Ok(Self { server: project.connect()?, project, stream, table })
    }

    pub(super) fn create(&self) -> Outcome {
        let (Self { stream, table, project, .. }, service_id) = (self, self.server.service_id()?);
        let topic = |source: &Source| {
            quote_string(&source.topic.clone().unwrap_or_else(|| format!("{service_id}ksql_{}", source.name)))
                .to_string()
        };
        let (stream_topic, table_topic) = (topic(&project.stream), topic(&project.table));
        let replicas = project.replicas.map(|count| format!(", REPLICAS={count}")).unwrap_or_default();
        let columns = COLUMNS.map(|name| format!("{name} STRING")).join(", ");
        let latest = COLUMNS.map(|name| format!("LATEST_BY_OFFSET({name}) AS {name}")).join(", ");

        let statements = format!(
            "CREATE STREAM IF NOT EXISTS {stream} (version_key STRING KEY, {columns}) \
             WITH (KAFKA_TOPIC={stream_topic}, KEY_FORMAT='KAFKA', VALUE_FORMAT='JSON', PARTITIONS=1{replicas}); \
             CREATE TABLE IF NOT EXISTS {table} WITH (KAFKA_TOPIC={table_topic}) \
             AS SELECT version_key, {latest} FROM {stream} GROUP BY version_key;"
        );
        self.server
            .execute_with(&statements, &[("auto.offset.reset".into(), "earliest".into())].into())
            .map(drop)
    }

    pub(super) fn destroy(&self) -> Outcome {
        let Self { stream, table, .. } = self;
        self.server
            .execute(&format!(
                "DROP TABLE IF EXISTS {table} DELETE TOPIC; DROP STREAM IF EXISTS {stream} DELETE TOPIC;"
            ))
            .map(drop)
    }

    /// The table keeps events beyond the stream's retention, and the stream has those that the table has not processed yet.
    pub(super) fn history(&self) -> Result<History, Failure> {
        let name = self.project.table.name.to_uppercase();
        if !items(&self.server.execute("SHOW TABLES;")?["tables"]).any(|table| table["name"] == name) {
            let why = format!("the server has no table {name}");
            return Err(Failure::new(Exit::Failure, "cannot read the applied versions", why)
                .next("run `klamm sql migrate initialize-metadata`"));
        }

        let mut history = History::default();
        for source in [&self.table, &self.stream] {
            self.server
                .rows(&format!("SELECT version_key, {} FROM {source};", COLUMNS.join(", ")))?
                .iter()
                .for_each(|row| history.add(row));
        }
        Ok(history)
    }

    pub(super) fn record(&self, event: &Event) -> Outcome {
        let Event { version, name, state, checksum, started_on, completed_on, previous, error_reason } =
            event;
        let insert = |key: &str| {
            let values =
                [key, version, name, state, checksum, started_on, completed_on, previous, error_reason]
                    .map(|it| quote_string(it).to_string());
            format!(
                "INSERT INTO {} (version_key, {}) VALUES ({});",
                self.stream,
                COLUMNS.join(", "),
                values.join(", ")
            )
        };
        self.server.execute(&[version, CURRENT].map(insert).concat()).map(drop)
    }
}
