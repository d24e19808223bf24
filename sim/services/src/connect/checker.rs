//! The guarantees of Connect, checked on the topics and on the table of the sink.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::{DEFAULT_CLUSTER, Event, MemoryStore, Metrics};
use klamm_sim_host::shutdown::{METRIC, SHUTDOWN};
use klamm_sim_host::waivers::ABANDONED_TASK;
use klamm_sim_host::{
    CheckCode, Checker, External, LoggedRecord, Observation, Origin, Stage, Time, committed_records,
};
use klamm_wire::messages::Request;

use super::classes::{ALIVE, HANDLED, PULSE_MS, STARTED, STOPS};
use super::failures::Failures;
use super::operator::COMPARED;
use super::pauses::Pauses;
use super::sink::{Place, Table, is_refused};
use super::source::{self, FINISHED, TOPIC, is_malformed};
use crate::connect::commits::Commits;
use crate::support::field;

pub(super) const DEAD_LETTERS: &str = "dead-letters";

pub(super) const LOST: CheckCode = CheckCode::new("SOURCE", "a source record is missing, or out of order");
pub(super) const TWICE: CheckCode =
    CheckCode::new("TWICE", "a source record was written twice under exactly-once");
pub(super) const ZOMBIE: CheckCode =
    CheckCode::new("ZOMBIE", "a source task has written after its successor");
pub(super) const SINK: CheckCode = CheckCode::new("SINK", "a sink lacks a record, or has it out of order");
pub(super) const DEAD: CheckCode =
    CheckCode::new("DEAD", "a bad record has no dead letter, or a good one has");

/// How long the last transaction may take to become visible. After that its records count as lost.
const VISIBILITY_MS: u64 = 20_000;

/// What a run ends with.
#[derive(Debug)]
pub(super) struct Expected {
    pub(super) is_exactly_once: bool,
    pub(super) streams: i64,
    pub(super) records: i64,
    /// The tasks with their revisions.
    pub(super) tasks: BTreeSet<(String, i64)>,
}

#[derive(Debug)]
struct Instance {
    /// The number of instances that have started before.
    rank: usize,
    task: (String, i64),
    heard: Time,
    /// Its worker, until the task gets `Input::Stop`.
    worker: Option<Origin>,
    /// Its worker has reported that it cannot stop it in order.
    is_abandoned: bool,
}

#[derive(Debug)]
pub(super) struct ConnectChecker {
    expected: Expected,
    table: External<Table>,
    failures: Failures,
    pauses: Pauses,
    instances: BTreeMap<i64, Instance>,
    /// What the operator still waits for.
    difference: Option<String>,
    /// When each stream was first reported as committed.
    finished: BTreeMap<i64, Time>,
    commits: Commits,
}

impl ConnectChecker {
    pub(super) fn new(expected: Expected, table: External<Table>) -> Self {
        let (instances, finished, commits) = Default::default();
        Self {
            expected,
            table,
            failures: Failures::default(),
            pauses: Pauses::default(),
            instances,
            difference: Some("no worker has responded".into()),
            finished,
            commits,
        }
    }

    fn on_event(&mut self, stage: &Stage, origin: &Origin, event: &Event) {
        match event.name {
            STARTED | ALIVE => {
                let task = (event.text("task").unwrap_or_default().to_owned(), field(event, "revision"));
                let instance = Instance {
                    rank: self.instances.len(),
                    task,
                    heard: stage.now(),
                    worker: Some(origin.clone()),
                    is_abandoned: false,
                };
                self.instances.entry(field(event, "instance")).or_insert(instance).heard = stage.now();
            }
            STOPS => self.instances.get_mut(&field(event, "instance")).expect("it has started").worker = None,
            // Such a task is dropped, which closes its connections.
            "abandoned a run that did not end in time" | "a run failed while stopping" => {
                let name = format!(
                    "{}-{}",
                    event.text("connector").unwrap_or_default(),
                    event.integer("task").unwrap_or(-1)
                );
                let own = self
                    .instances
                    .values_mut()
                    .filter(|instance| instance.task.0 == name && instance.worker.as_ref() == Some(origin));
                if let Some(latest) = own.max_by_key(|instance| instance.rank) {
                    latest.is_abandoned = true;
                }
            }
            FINISHED => _ = self.finished.entry(field(event, "stream")).or_insert(stage.now()),
            COMPARED => self.difference = event.text("difference").map(str::to_owned),
            _ => {}
        }
    }

    fn unowned(&self, stage: &Stage) -> Option<String> {
        let is_alive = |it: &&Instance| it.heard.after_ms(2 * PULSE_MS.cast_unsigned()) >= stage.now();
        let mut running: Vec<_> = self.instances.values().filter(is_alive).map(|it| &it.task).collect();
        running.sort();
        let is_right = running.iter().copied().eq(&self.expected.tasks);
        (!is_right)
            .then(|| format!("the tasks and revisions {running:?} run, instead of {:?}", self.expected.tasks))
    }

    /// A zombie also causes duplicates, which may precede its late record. So this check comes first.
    fn check_fencing(&self, stage: &mut Stage, log: &[LoggedRecord]) {
        let mut latest = BTreeMap::new();
        for [stream, number, instance] in log.iter().map(content) {
            let rank = self.instances[&instance].rank;
            if latest.insert(stream, rank) > Some(rank) {
                let sentence = format!("record {number} comes from a task that had been replaced");
                return stage.violate(ZOMBIE, format!("stream {stream}"), sentence);
            }
        }
    }

    /// The first copies of each stream's records count from zero. Under exactly-once there are no others.
    fn check_source(&self, stage: &mut Stage, log: &[LoggedRecord]) {
        let mut streams: BTreeMap<i64, i64> = (0..self.expected.streams).map(|stream| (stream, 0)).collect();
        for [stream, number, _] in log.iter().map(content) {
            let next = streams.get_mut(&stream).expect("a stream");
            let (check, text) = match self.expected.is_exactly_once {
                true if number < *next => (TWICE, "is in the topic twice".into()),
                _ if number > *next => (LOST, format!("comes before record {next}")),
                _ => {
                    *next = (*next).max(number + 1);
                    continue;
                }
            };
            return stage.violate(check, format!("stream {stream}"), format!("record {number} {text}"));
        }
        if let Some((stream, next)) = streams.iter().find(|(_, next)| **next < self.expected.records) {
            stage.violate(
                LOST,
                format!("stream {stream}"),
                format!("record {next} counts as committed, but is missing"),
            );
        }
    }

    fn check_sink(&self, stage: &mut Stage, log: &[LoggedRecord], letters: &[LoggedRecord]) {
        let (table, place) = (self.table.state(), |record: &LoggedRecord| (record.partition, record.offset));
        let letters: BTreeMap<Place, _> =
            letters.iter().map(|letter| (origin_of(letter), &letter.value)).collect();
        let consumed = log.iter().filter(|record| self.commits.covers(record.partition, record.offset));
        for record in consumed {
            let (is_bad, letter) =
                (is_malformed(content(record)[1]) || is_refused(place(record)), letters.get(&place(record)));
            let (check, text) = match (is_bad, table.seen.contains(&place(record))) {
                (false, false) => (SINK, "is committed, but is not in the table"),
                (true, true) => (SINK, "is in the table, although it is bad"),
                (true, _) if letter != Some(&&record.value) => (DEAD, "is committed, but has no dead letter"),
                (false, _) if letter.is_some() => (DEAD, "has a dead letter, although it is good"),
                _ => continue,
            };
            return stage.violate(
                check,
                format!("{TOPIC}-{}", record.partition),
                format!("offset {} {text}", record.offset),
            );
        }
        let mut last = BTreeMap::new();
        if let Some((partition, offset)) =
            table.rows.iter().find(|(it, offset)| last.insert(*it, *offset) > Some(*offset))
        {
            stage.violate(
                SINK,
                format!("{TOPIC}-{partition}"),
                format!("offset {offset} has arrived after a later one"),
            );
        }
    }
}

fn content(record: &LoggedRecord) -> [i64; 3] {
    source::parse(record.value.as_deref().unwrap_or_default())
}

fn origin_of(letter: &LoggedRecord) -> Place {
    let header = |name: &str| {
        let found =
            letter.headers.iter().find(|(key, _)| key.strip_prefix("__connect.errors.") == Some(name));
        crate::support::number(found.and_then(|(_, value)| value.as_ref()))
            .expect("a dead letter names its origin")
    };
    (header("partition") as i32, header("offset"))
}

impl Checker for ConnectChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        self.failures.observe(stage, origin, observation);
        match observation {
            Observation::Event(event) => {
                self.pauses.on_event(stage, origin, event);
                self.on_event(stage, origin, event);
            }
            Observation::Request(Request::OffsetCommit(request)) => {
                self.commits.on_request(request);
            }
            _ => {}
        }
    }

    fn inspect(&mut self, stage: &mut Stage, origin: &Origin, metrics: &Metrics, _: &MemoryStore) {
        for (connector, task) in self.expected.tasks.iter().filter_map(|(name, _)| name.split_once('-')) {
            let name = match connector {
                "source" => "kafka_connect_source_task_source_record_poll_total",
                _ => "kafka_connect_sink_task_sink_record_send_total",
            };
            let [counted, handled] = [name, HANDLED]
                .map(|name| metrics.value(name, &[("connector", connector), ("task", task)]).unwrap_or(0.0));
            if counted != handled {
                stage.violate(
                    METRIC,
                    origin,
                    format!("{name} is {counted}, but task {task} reports {handled} records"),
                );
            }
        }

        for task in self.expected.tasks.iter().filter_map(|(name, _)| name.strip_prefix("source-")) {
            let [polled, written, active] = ["poll_total", "write_total", "active_count"].map(|name| {
                let name = format!("kafka_connect_source_task_source_record_{name}");
                metrics.value(&name, &[("connector", "source"), ("task", task)]).unwrap_or(0.0)
            });
            if !(written..=written + active).contains(&polled) {
                stage.violate(
                    METRIC,
                    origin,
                    format!(
                        "source-{task} counts {polled} polled records, {written} written and {active} active"
                    ),
                );
            }
        }
    }

    fn observe_shutdown(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        match observation {
            Observation::Event(event) => self.on_event(stage, origin, event),
            Observation::Ended(_) => {
                let mut unstopped =
                    self.instances.values().filter(|instance| instance.worker.as_ref() == Some(origin));
                if let Some(instance) =
                    unstopped.find(|instance| !stage.waives(&ABANDONED_TASK, instance.is_abandoned))
                {
                    stage.violate(
                        SHUTDOWN,
                        origin,
                        format!("it has halted without stopping the task {}", instance.task.0),
                    );
                }
            }
            _ => {}
        }
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        if let Some(reason) = self.difference.clone().or_else(|| self.unowned(stage)) {
            return Some(reason);
        }
        if let Some(stream) = (0..self.expected.streams).find(|stream| !self.finished.contains_key(stream)) {
            return Some(format!("stream {stream} is not committed"));
        }
        let [Some(log), Some(_)] =
            [TOPIC, DEAD_LETTERS].map(|it| committed_records(stage, DEFAULT_CLUSTER, it))
        else {
            return Some("a topic has no complete replica".into());
        };
        let ends: BTreeSet<i64> =
            log.iter().map(content).filter(|it| it[1] + 1 == self.expected.records).map(|it| it[0]).collect();
        let is_recent = |at: &Time| at.max(&stage.faults_end()).after_ms(VISIBILITY_MS) > stage.now();
        if let Some((stream, _)) =
            self.finished.iter().find(|(stream, at)| !ends.contains(stream) && is_recent(at))
        {
            return Some(format!("the end of stream {stream} is not visible"));
        }
        self.commits.missing(&log)
    }

    fn check(&mut self, stage: &mut Stage) {
        let read =
            |topic| committed_records(stage, DEFAULT_CLUSTER, topic).expect("the run has waited for it");
        let [log, letters] = [TOPIC, DEAD_LETTERS].map(read);
        let exact = if self.expected.is_exactly_once { log.len() } else { 0 };
        for (check, count) in
            [(LOST, log.len()), (TWICE, exact), (ZOMBIE, exact), (SINK, log.len()), (DEAD, letters.len())]
        {
            stage.compared(check, count);
        }
        self.check_fencing(stage, &log[..exact]);
        self.check_source(stage, &log);
        self.check_sink(stage, &log, &letters);
    }
}
