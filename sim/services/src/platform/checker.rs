//! Follows each row from the source database through both topics to the target table.

use std::collections::BTreeMap;

use klamm_service::DEFAULT_CLUSTER;
use klamm_sim_host::{CheckCode, Checker, External, Observation, Origin, Stage, partition_log};
use klamm_sql_sim::servers::Health;
use klamm_wire::messages::Request;
use serde_json::{Value, json};

use super::clients::CONSUMED;
use super::{CAPTURED, DOUBLED};
use crate::cdc::TARGET_TABLE;
use crate::cdc::clients::Databases;
use crate::cdc::offsets::Offsets;
use crate::cdc::topic::{Version, versions};
use crate::connect::failures::Failures;

pub(super) const CAPTURE: CheckCode =
    CheckCode::new("CAPTURE", "the captured changes of a row differ from its history");
pub(super) const QUERY: CheckCode =
    CheckCode::new("QUERY", "the query has lost, repeated, reordered or miscalculated a change");
pub(super) const TARGET: CheckCode =
    CheckCode::new("TARGET", "a row of the target table does not follow from the source table");
pub(super) const CONSUMER: CheckCode =
    CheckCode::new("CONSUMER", "a REST consumer has not got exactly the committed records");

/// A record as the REST consumer has got it.
#[derive(Clone, Copy, Debug)]
struct Change {
    partition: i64,
    offset: i64,
    id: i32,
    /// `None` after a delete.
    value: Option<i32>,
    is_snapshot: bool,
}

impl Change {
    fn read(record: &Value) -> Option<Self> {
        // Avro's JSON names the branch of a union.
        let column = |name: &str| {
            let value = &record["value"][name];
            value.as_object().and_then(|union| union.values().next()).unwrap_or(value)
        };
        Some(Self {
            partition: record["partition"].as_i64()?,
            offset: record["offset"].as_i64()?,
            id: column("id").as_i64()? as i32,
            value: column("value").as_i64().filter(|_| column("__op") != "d").map(|value| value as i32),
            is_snapshot: column("__op") == "r",
        })
    }
}

/// One row at each stage.
#[derive(Debug, Default)]
struct Row {
    versions: Vec<Version>,
    captured: Vec<Change>,
    doubled: Vec<Change>,
    target: Option<i32>,
}

impl Row {
    /// The first stage that is wrong. The versions from `first_streamed` on are newer than the replication slot.
    fn wrong_stage(&self, first_streamed: usize) -> Option<CheckCode> {
        let (snapshots, streamed): (Vec<Change>, Vec<Change>) =
            self.captured.iter().partition(|change| change.is_snapshot);
        let latest = self.versions.last().and_then(|version| version.value);
        let is_captured = values(&streamed)
            .eq(self.versions[first_streamed..].iter().map(|version| version.value))
            && values(&snapshots).all(|value| self.versions.iter().any(|version| version.value == value))
            && values(&self.captured).last().flatten() == latest;

        let double = |value: Option<i32>| value.map(|value| 2 * value);
        let stages = [
            (CAPTURE, is_captured),
            (QUERY, values(&self.captured).map(double).eq(values(&self.doubled))),
            (TARGET, self.target == double(latest)),
        ];
        stages.into_iter().find(|(_, is_right)| !is_right).map(|(check, _)| check)
    }

    fn describe(&self) -> String {
        let list = |changes: &[Change]| {
            let changes =
                changes.iter().map(|change| format!("{} at offset {}", json!(change.value), change.offset));
            changes.collect::<Vec<_>>().join(", ")
        };
        let history: Value = self.versions.iter().map(|version| version.value).collect();
        format!(
            "the source had {history}; the REST consumer got [{}] from {CAPTURED} and [{}] from {DOUBLED}; the target has {}",
            list(&self.captured),
            list(&self.doubled),
            json!(self.target)
        )
    }
}

fn values(changes: &[Change]) -> impl Iterator<Item = Option<i32>> {
    changes.iter().map(|change| change.value)
}

#[derive(Debug)]
pub(super) struct PlatformChecker {
    databases: External<Databases>,
    failures: Failures,
    sql: Health,
    offsets: Offsets,
    captured: Vec<Change>,
    doubled: Vec<Change>,
    /// The highest offset that the query or the sink has tried to commit, by partition.
    query_commits: BTreeMap<i32, i64>,
    sink_commits: BTreeMap<i32, i64>,
}

impl PlatformChecker {
    pub(super) fn new(databases: External<Databases>) -> Self {
        let (failures, sql, offsets, captured, doubled, query_commits, sink_commits) = Default::default();
        Self { databases, failures, sql, offsets, captured, doubled, query_commits, sink_commits }
    }

    /// What the readers of a partition have not done yet.
    fn unread(
        stage: &mut Stage,
        topic: &str,
        partition: i32,
        consumed: &[Change],
        committed: Option<&i64>,
    ) -> Option<String> {
        let name = format!("{topic}-{partition}");
        let Some(log) =
            partition_log(stage, DEFAULT_CLUSTER, topic, partition).filter(|log| !log.has_open_transaction)
        else {
            return Some(format!("{name} has an open transaction, or no complete replica"));
        };

        let mut logged = log.records.iter().map(|record| record.offset);
        let mut consumed = consumed.iter().filter(|change| change.partition == i64::from(partition));
        if let Some(change) = consumed.find(|change| logged.next() != Some(change.offset)) {
            stage.violate(
                CONSUMER,
                &name,
                format!("the consumer got offset {}, which is not the next committed record", change.offset),
            );
        }

        if let Some(offset) = logged.next() {
            return Some(format!("the REST consumer has not got offset {offset} of {name}"));
        }
        let last = log.records.last()?.offset;
        (committed <= Some(&last))
            .then(|| format!("the next stage has not committed offset {last} of {name}"))
    }

    fn rows(&self) -> BTreeMap<i32, Row> {
        let (databases, mut rows) = (self.databases.state(), BTreeMap::<i32, Row>::new());
        for (id, versions) in versions(databases.source.log()) {
            rows.entry(id).or_default().versions = versions;
        }
        self.captured.iter().for_each(|change| rows.entry(change.id).or_default().captured.push(*change));
        self.doubled.iter().for_each(|change| rows.entry(change.id).or_default().doubled.push(*change));
        for row in databases.target.rows(TARGET_TABLE) {
            let number = |column: &str| row[column].as_ref().map(|text| text.parse().expect("a number"));
            rows.entry(number("id").expect("a row has its key")).or_default().target = number("value");
        }
        rows
    }
}

impl Checker for PlatformChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        let is_sql = origin.process.starts_with("sql");
        self.failures.on_disturbances(stage, self.databases.state().disturbances);
        if is_sql {
            self.sql.observe(stage, origin, observation);
        } else {
            self.failures.observe(stage, origin, observation);
        }

        let commits = if is_sql { &mut self.query_commits } else { &mut self.sink_commits };
        let mut commit = |partition, offset: i64| {
            _ = commits
                .entry(partition)
                .and_modify(|highest| *highest = offset.max(*highest))
                .or_insert(offset)
        };
        match observation {
            Observation::Request(Request::OffsetCommit(request)) => {
                request
                    .topics
                    .iter()
                    .flat_map(|topic| &topic.partitions)
                    .for_each(|partition| commit(partition.partition_index, partition.committed_offset));
            }
            Observation::Request(Request::TxnOffsetCommit(request)) => {
                request
                    .topics
                    .iter()
                    .flat_map(|topic| &topic.partitions)
                    .for_each(|partition| commit(partition.partition_index, partition.committed_offset));
            }
            Observation::Response { request, response, .. } if origin.process.starts_with("worker") => {
                self.offsets.on_response(request, response)
            }
            Observation::Event(event) if event.name == CONSUMED => {
                let record: Value =
                    serde_json::from_str(event.text("record").unwrap_or_default()).expect("JSON");
                let changes =
                    if record["topic"] == CAPTURED { &mut self.captured } else { &mut self.doubled };
                changes.push(Change::read(&record).unwrap_or_else(|| panic!("{record} is no change")));
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let end = self.databases.state().source.log().end;
        if self.offsets.committed < end {
            return Some(format!("the capture has committed {}, before {end}", self.offsets.committed));
        }

        let unread = (0..stage.clusters()[0].topics[0].partitions.cast_signed()).find_map(|partition| {
            Self::unread(stage, CAPTURED, partition, &self.captured, self.query_commits.get(&partition))
                .or_else(|| {
                    Self::unread(stage, DOUBLED, partition, &self.doubled, self.sink_commits.get(&partition))
                })
        });
        // The transaction of a commit may have been aborted.
        let is_short = self.doubled.len() < self.captured.len();
        unread
            .or_else(|| is_short.then(|| "the query has fewer results than inputs".to_owned()))
            .map(|sentence| self.sql.explain(&sentence))
    }

    fn check(&mut self, stage: &mut Stage) {
        let (rows, since) = (
            self.rows(),
            self.databases.state().source.first_slot().expect("the run has waited for the slot"),
        );
        let (captured, doubled) = (self.captured.len(), self.doubled.len());
        for (check, count) in
            [(CAPTURE, captured), (QUERY, doubled), (TARGET, rows.len()), (CONSUMER, captured + doubled)]
        {
            stage.compared(check, count);
        }

        for (id, row) in &rows {
            if let Some(check) =
                row.wrong_stage(row.versions.partition_point(|version| version.commit < since))
            {
                return stage.violate(check, format!("row {id}"), row.describe());
            }
        }
        if let Some((id, row)) = rows.iter().max_by_key(|(_, row)| row.captured.len().min(3)) {
            stage.show_example(|| format!("row {id}: {}", row.describe()));
        }
    }
}
