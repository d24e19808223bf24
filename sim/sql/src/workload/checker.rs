//! Judges a run. After the faults, the catalogues and the results must become right and stay so for a moment.

use std::collections::BTreeSet;

use klamm_service::{Bytes, DEFAULT_CLUSTER, Event};
use klamm_sim_host::waivers::ZOMBIE_WRITE;
use klamm_sim_host::{CheckCode, Checker, Observation, Origin, Stage, Time, committed_records};
use klamm_streams_core::BytesRecord;
use klamm_streams_sim::Zombies;
use serde_json::json;

use super::History;
use super::pipeline::{self, INPUT, LATE, Pipeline, Results, TOTALS};
use super::poison::{self, Failures, Progress};
use crate::servers::{self, Health};
use crate::shared::Shared;

pub(super) const CATALOG: CheckCode = CheckCode::new("CATALOG", "two servers have different catalogues");
pub(super) const LOST: CheckCode = CheckCode::new("LOST", "an acknowledged statement has no effect");
pub(super) const RESULT: CheckCode =
    CheckCode::new("RESULT", "the result of a query differs from that of a fault-free run");
pub(super) const UNCOMMITTED: CheckCode = CheckCode::new(
    "UNCOMMITTED",
    "under exactly-once, a pull query has returned a row that was never committed",
);

/// How often the logs are read while the servers finish.
const LOOK_MS: u64 = 250;
/// How long a difference may last, for example while a transaction times out.
const SETTLE_MS: u64 = 30_000;
/// How long there must be no difference, because duplicates come late.
const QUIET_MS: u64 = 1_500;

/// What is not as it must be at the end. It is a violation of its check if it lasts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Problem {
    check: Option<(CheckCode, String)>,
    sentence: String,
}

impl Problem {
    fn new(check: CheckCode, object: impl Into<String>, sentence: String) -> Self {
        Self { check: Some((check, object.into())), sentence }
    }

    fn waiting(sentence: String) -> Self {
        Self { check: None, sentence }
    }
}

pub(super) struct SqlChecker {
    pipeline: Pipeline,
    expected: [Vec<BytesRecord>; 2],
    servers: u32,
    history: Shared<History>,
    health: Health,
    zombies: Zombies,
    poison_failures: Failures,
    look_at: Time,
    /// The outcome of the last look, and since when it has been the same.
    latest: (Result<(), Problem>, Time),
}

impl Checker for SqlChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        if !self.poison_failures.observe(stage, origin, observation) {
            self.health.observe(stage, origin, observation);
        }
        let mut history = self.history.lock();
        history.is_healed = stage.is_healed();
        history.sent += usize::from(matches!(observation, Observation::Event(Event { name: "sent", .. })));
    }

    fn observe_task(
        &mut self,
        stage: &mut Stage,
        origin: &Origin,
        task: usize,
        observation: Observation<'_>,
    ) {
        self.zombies.observe(stage, origin, task, observation);
        self.observe(stage, origin, observation);
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        let now = stage.now();
        if now >= self.look_at {
            self.look_at = now.after_ms(LOOK_MS);
            let outcome = self.look(stage);
            if outcome != self.latest.0 {
                self.latest = (outcome, now);
            }
        }
        let (outcome, since) = &self.latest;
        let Err(Problem { check, sentence }) = outcome else {
            return (now < since.after_ms(QUIET_MS)).then(|| "the results have just become right".to_owned());
        };
        if let Some((check, object)) = check.as_ref().filter(|_| now >= since.after_ms(SETTLE_MS)) {
            stage.violate(*check, object, self.health.explain(sentence));
        }
        Some(self.health.explain(sentence))
    }

    fn check(&mut self, stage: &mut Stage) {
        let history = self.history.lock();
        stage.compared(CATALOG, history.catalogs.len());
        stage.compared(LOST, history.created.len() + history.dropped.len());
        stage.compared(RESULT, self.expected.iter().map(Vec::len).sum());
        if !self.pipeline.is_exactly_once {
            // The scans have passed. This counts their waivers.
            let waives = |has_cause| stage.waives(&ZOMBIE_WRITE, has_cause);
            return (0..self.servers).for_each(|server| _ = self.check_scan(stage, &history, server, waives));
        }

        stage.compared(UNCOMMITTED, history.pulled.len());
        let row = |record: &BytesRecord| json!([text(&record.key), pipeline::value(record)]).to_string();
        let committed: BTreeSet<String> = records(stage, TOTALS).iter().map(row).collect();
        if let Some(row) = history.pulled.difference(&committed).next() {
            stage.violate(
                UNCOMMITTED,
                TOTALS,
                format!("a pull query has returned {row}, which the table's topic lacks"),
            );
        }
    }
}

impl SqlChecker {
    pub(super) fn new(pipeline: Pipeline, servers: u32, history: Shared<History>) -> Self {
        let (expected, latest) = (pipeline.run_without_faults(), (Err(Problem::default()), Time::default()));
        Self {
            pipeline,
            expected,
            servers,
            history,
            health: Health::default(),
            zombies: Zombies::default(),
            poison_failures: Failures::default(),
            look_at: Time::default(),
            latest,
        }
    }

    fn look(&self, stage: &Stage) -> Result<(), Problem> {
        let mut history = self.history.lock();
        history.is_healed = true;
        if let Some(sentence) = history.poison.awaited() {
            return Err(Problem::waiting(sentence.into()));
        }
        self.check_catalogs(&history)?;
        if let Some(id) = history.unlisted.first() {
            return Err(Problem::new(LOST, "/status", format!("it does not list the command {id}")));
        }
        if let Some(statement) = self.pipeline.statements.get(history.deployed) {
            return Err(Problem::waiting(format!("no server has acknowledged {statement}")));
        }
        for (sink, expected) in self.pipeline.sinks.into_iter().zip(&self.expected) {
            let actual = self.pipeline.results(sink, &records(stage, sink));
            let mut expected = self.pipeline.results(sink, expected);
            if sink == LATE {
                drop_early_records(&mut expected, &actual, history.late_from.unwrap_or_default());
            }
            compare(sink, &expected, &actual)?;
        }
        if history.poison == Progress::Released {
            self.check_skipped(stage)?;
        }
        (0..self.servers)
            .try_for_each(|server| self.check_scan(stage, &history, server, |has_cause| has_cause))
    }

    /// The query that skips rejected results has written all others.
    fn check_skipped(&self, stage: &Stage) -> Result<(), Problem> {
        let written = records(stage, poison::NAME);
        let mut actual: Vec<i64> =
            written.iter().filter_map(|record| pipeline::value(record)["ID"].as_i64()).collect();
        actual.sort_unstable();
        if !self.pipeline.is_exactly_once {
            actual.dedup();
        }

        let expected: Vec<i64> =
            (0..).take(self.pipeline.inputs.len()).filter(|id| poison::is_writable(*id)).collect();
        if actual == expected {
            return Ok(());
        }
        Err(Problem::new(
            RESULT,
            poison::NAME,
            format!("it has the ids {actual:?}, and should have {expected:?}"),
        ))
    }

    fn check_catalogs(&self, History { catalogs, created, dropped, .. }: &History) -> Result<(), Problem> {
        if let Some(server) = (0..self.servers).find(|server| !catalogs.contains_key(server)) {
            return Err(Problem::waiting(format!("{} has not shown its catalogue", servers::name(server))));
        }
        let first = &catalogs[&0];
        if let Some((server, other)) = catalogs.iter().find(|(_, other)| *other != first) {
            let same = first.bytes().zip(other.bytes()).take_while(|(first, other)| first == other).count();
            let part = |text: &str| text.chars().skip(same.saturating_sub(30)).take(90).collect::<String>();
            let sentence = format!("it has {} where {} has {}", part(other), servers::name(0), part(first));
            return Err(Problem::new(CATALOG, servers::name(*server), sentence));
        }
        let missing = created.iter().filter(|(text, _)| !first.contains(*text));
        match missing.chain(dropped.iter().filter(|(text, _)| first.contains(*text))).next() {
            Some((_, sql)) => {
                Err(Problem::new(LOST, "catalogue", format!("{sql} was acknowledged, but has no effect")))
            }
            None => Ok(()),
        }
    }

    fn check_scan(
        &self,
        stage: &Stage,
        history: &History,
        server: u32,
        waives: impl Fn(bool) -> bool,
    ) -> Result<(), Problem> {
        let (mut expected, mut actual) = (self.pipeline.results(TOTALS, &self.expected[0]), Results::new());
        for row in history.scans.get(&server).into_iter().flatten() {
            let key = row[0].as_str().map(|key| key.to_owned().into());
            actual.entry(key).or_default().push(self.pipeline.fixed_part(row[1].clone()));
        }
        // A row that a zombie has written to the changelog is one that the table has had.
        let written = committed_records(stage, DEFAULT_CLUSTER, INPUT).unwrap_or_default();
        for (key, rows) in actual.iter().filter(|_| !self.pipeline.is_exactly_once) {
            let is_old = |record: &BytesRecord| {
                record.key == *key && *rows == [self.pipeline.fixed_part(pipeline::value(record))]
            };
            let has_zombie = |partition| self.zombies.have_written(partition, |topic| topic.contains(TOTALS));
            let partition = written.iter().find(|record| record.key == *key).map(|record| record.partition);
            if expected.get(key) != Some(rows)
                && waives(partition.is_some_and(has_zombie) && self.expected[0].iter().any(is_old))
            {
                expected.insert(key.clone(), rows.clone());
            }
        }
        compare(&format!("a scan at {}", servers::name(server)), &expected, &actual)
    }
}

/// A query that starts at the end may miss the records that were sent before its acknowledgement, but only the first of a key.
fn drop_early_records(expected: &mut Results, actual: &Results, required_from: usize) {
    expected.retain(|key, values| {
        let first = actual.get(key).and_then(|values| values.first()?["ID"].as_u64());
        let start = first.unwrap_or(u64::MAX).min(required_from as u64);
        values.retain(|value| value["ID"].as_u64() >= Some(start));
        !values.is_empty()
    });
}

fn compare(object: &str, expected: &Results, actual: &Results) -> Result<(), Problem> {
    let Some(key) = expected.keys().chain(actual.keys()).find(|key| expected.get(key) != actual.get(key))
    else {
        return Ok(());
    };
    let (expected, actual) = (json!(expected.get(key)), json!(actual.get(key)));
    Err(Problem::new(
        RESULT,
        object,
        format!("the key {:?} has {actual}, and without faults {expected}", text(key)),
    ))
}

fn records(stage: &Stage, topic: &str) -> Vec<BytesRecord> {
    committed_records(stage, DEFAULT_CLUSTER, topic).into_iter().flatten().map(servers::from_log).collect()
}

fn text(key: &Option<Bytes>) -> String {
    String::from_utf8_lossy(key.as_deref().unwrap_or_default()).into_owned()
}
