//! Judges a run of an application.
//!
//! Ownership and failed instances are checked while it runs. The rest is checked when all input is committed and no transaction
//! is open.

mod executor;
mod expect;
mod history;
mod logs;
mod members;
mod queries;
mod replay;
mod stores;
mod zombies;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_common::types::TopicPartition;
use klamm_service::{Event, Halt, Level, Str};
use klamm_sim_host::waivers::ZOMBIE_WRITE;
use klamm_sim_host::{CheckCode, Checker, Ending, Observation, Origin, Stage, Time};
use klamm_streams_core::{Plan, Subtopology};
use klamm_streams_runtime::{Guarantee, TaskId, ThreadConfig};
use klamm_wire::messages::Request;

pub use expect::Expect;
pub(crate) use expect::{Comparison, no_item_is_lost};
pub use logs::committed_offsets;
pub(crate) use queries::Querier;
pub(crate) use stores::StateCopy;
pub use zombies::Zombies;

use crate::application::Application;
use crate::instance::Board;
use executor::{Executor, Written, tasks_of};
use logs::{Entry, Logs, partition_count};
use members::{Members, Thread};

const REPLAY: CheckCode = CheckCode::new(
    "REPLAY",
    "under exactly-once, a topic differs from a fault-free replay of the committed order",
);
const RESULT: CheckCode =
    CheckCode::new("RESULT", "an output topic lacks a record or a final value of a fault-free run");
const STORE: CheckCode = CheckCode::new("STORE", "a store differs from its changelog");
const OWNER: CheckCode =
    CheckCode::new("OWNER", "a task is active on two members that both have a valid session");
const ERROR: CheckCode =
    CheckCode::new("ERROR", "an instance has stopped with an error that no fault explains");
pub(crate) const CHECKS: &[CheckCode] = &[REPLAY, RESULT, STORE, OWNER, ERROR, queries::QUERY];

/// How often the logs are read while the application finishes.
const LOOK_MS: u64 = 200;
/// How long a difference may last, for example while a standby catches up.
const SETTLE_MS: u64 = 8_000;

/// A difference, which is a violation if it lasts.
#[derive(Debug)]
struct Problem {
    object: String,
    sentence: String,
}

impl Problem {
    fn new(object: impl Into<String>, sentence: String) -> Self {
        Self { object: object.into(), sentence }
    }
}

pub(crate) struct StreamsChecker {
    application: Application,
    plan: Plan,
    config: ThreadConfig,
    board: Board,
    /// The processes that write the topics of global stores, until they have finished.
    global_sources: BTreeSet<Str>,
    members: Members,
    zombies: Zombies,
    logs: Logs,
    querier: Option<Querier>,
    /// When to look again, and what was unfinished at the last look.
    next_look: (Time, String),
    differs_since: Option<Time>,
    /// It often explains why processing does not finish.
    last_warning: Option<String>,
}

impl Checker for StreamsChecker {
    fn observe(&mut self, stage: &mut Stage, origin: &Origin, observation: Observation<'_>) {
        let Observation::Ended(ending) = observation else { return };
        self.members.remove_process(origin);
        self.global_sources.remove(&origin.process);
        if let Ending::Halted(Halt::Failed(reason)) = ending {
            stage.violate(ERROR, origin, reason.to_string());
        }
    }

    fn observe_task(
        &mut self,
        stage: &mut Stage,
        origin: &Origin,
        task: usize,
        observation: Observation<'_>,
    ) {
        if let Observation::Request(Request::DeleteRecords(request)) = observation {
            for topic in &request.topics {
                let partitions = topic.partitions.iter().map(|it| it.partition_index);
                partitions.for_each(|partition| {
                    self.logs.expect_purge(TopicPartition { topic: topic.name.clone(), partition })
                });
            }
        }
        if let Observation::Event(event @ Event { level: Level::Warn, .. }) = observation {
            self.last_warning =
                Some(format!("; the last warning was from {origin} at {}: {event}", stage.now()));
        }
        self.logs.save_purged(stage);
        self.maybe_start_instances(stage);
        self.zombies.observe(stage, origin, task, observation);
        self.members.observe(stage, Thread(origin.clone(), task), observation);
    }

    fn unfinished(&mut self, stage: &mut Stage) -> Option<String> {
        self.maybe_start_instances(stage);
        if stage.now() >= self.next_look.0 {
            self.next_look = (stage.now().after_ms(LOOK_MS), self.look(stage).err()?);
        }
        Some(self.next_look.1.clone() + self.last_warning.as_deref().unwrap_or_default())
    }
}

impl StreamsChecker {
    pub(crate) fn new(
        application: &Application,
        config: ThreadConfig,
        board: Board,
        global_sources: BTreeSet<Str>,
        querier: Option<Querier>,
    ) -> Self {
        Self {
            application: application.clone(),
            plan: application.topology.plan(&config.application_id),
            config,
            board,
            global_sources,
            members: Members::default(),
            zombies: Zombies::default(),
            logs: Logs::default(),
            querier,
            next_look: Default::default(),
            differs_since: None,
            last_warning: None,
        }
    }

    /// An application fails without its topics, and a join with a global table that still grows has no defined result.
    fn maybe_start_instances(&self, stage: &Stage) {
        if !self.board.may_start() && self.global_sources.is_empty() {
            let mut topics = stage.clusters()[0].topics.iter();
            if topics.all(|topic| partition_count(stage, &topic.name).unsigned_abs() == topic.partitions) {
                self.board.allow_start();
            }
        }
    }

    /// The error says what is unfinished.
    fn look(&mut self, stage: &mut Stage) -> Result<(), String> {
        if let Some(querier) = self.querier.as_ref().filter(|querier| querier.is_settled()) {
            return querier.judge(stage);
        }
        for topic in self.topics(stage) {
            self.logs.read_topic(stage, &topic)?;
        }
        self.await_processing(stage)?;
        let copies = self.board.exchange_copies();
        let has_reported = |task: &TaskId| copies.iter().any(|copy| copy.task == *task && copy.is_active);
        if let Some((_, task)) = self.tasks().find(|(_, task)| !has_reported(task)) {
            return Err(format!("the owner of task {task} has not reported its stores"));
        }
        let Err((code, Problem { object, sentence })) = self.judge(stage, &copies) else {
            return self.begin_queries(stage, &copies);
        };
        if stage.now() >= self.differs_since.get_or_insert(stage.now()).after_ms(SETTLE_MS) {
            stage.violate(code, &object, sentence.clone());
        }
        Err(format!("{object}: {sentence}"))
    }

    fn begin_queries(&self, stage: &mut Stage, copies: &[StateCopy]) -> Result<(), String> {
        let Some(querier) = &self.querier else { return Ok(()) };
        // A store that differs from its changelog because of a zombie changes when its task moves.
        let is_final = |copy: &&StateCopy| {
            self.tasks().any(|(subtopology, task)| {
                task == copy.task && stores::check(subtopology, copy, &self.logs).is_ok()
            })
        };
        querier.settle(&self.plan, copies.iter().filter(|copy| copy.is_active).filter(is_final));
        querier.judge(stage)
    }

    fn tasks(&self) -> impl Iterator<Item = (&Arc<Subtopology>, TaskId)> {
        let counts = self.logs.partition_counts();
        self.plan
            .subtopologies
            .iter()
            .flat_map(move |it| tasks_of(it, &counts).into_iter().map(move |task| (it, task)))
    }

    /// The application's own topics and its internal ones.
    fn topics(&self, stage: &Stage) -> BTreeSet<Str> {
        let mut topics: BTreeSet<Str> =
            stage.clusters()[0].topics.iter().map(|topic| topic.name.clone()).collect();
        for subtopology in &self.plan.subtopologies {
            topics.extend(subtopology.repartition_sinks.iter().cloned());
            topics.extend(
                subtopology.stores.iter().filter_map(|store| Some(store.changelog.as_ref()?.name.clone())),
            );
        }
        topics
    }

    /// Every task has one owner, and has committed all its input.
    fn await_processing(&self, stage: &Stage) -> Result<(), String> {
        let offsets = committed_offsets(stage, &self.config.application_id);
        for (subtopology, task) in self.tasks() {
            let owners = self.members.owners(task);
            if owners != 1 {
                return Err(format!("task {task} has {owners} owners"));
            }
            for input in &subtopology.inputs {
                let name = TopicPartition { topic: input.topic.clone(), partition: task.partition };
                let last = self.logs.partition(&name.topic, name.partition).keys().next_back();
                if let Some(last) = last.filter(|last| offsets.get(&name) <= Some(last)) {
                    return Err(format!("task {task} has not committed offset {last} of {name}"));
                }
            }
        }
        Ok(())
    }

    fn judge(&self, stage: &mut Stage, copies: &[StateCopy]) -> Result<(), (CheckCode, Problem)> {
        let (is_exactly_once, mut by_zombies) = (self.config.guarantee == Guarantee::ExactlyOnce, Vec::new());
        for (subtopology, task) in self.tasks() {
            let is_own = |topic: &str| subtopology.stores.iter().any(|store| *store.topic == *topic);
            let has_zombie = !is_exactly_once && self.zombies.have_written(task.partition, is_own);
            for copy in copies.iter().filter(|copy| copy.task == task) {
                match stores::check(subtopology, copy, &self.logs) {
                    Err(problem) if has_zombie => by_zombies.push(problem),
                    result => result.map_err(|problem| (STORE, problem))?,
                }
            }
        }

        let is_replayed = is_exactly_once && self.application.is_replayed;
        if is_replayed {
            self.check_replay(stage).map_err(|problem| (REPLAY, problem))?;
        }
        self.check_expectations().map_err(|problem| (RESULT, problem))?;

        // The run is judged until it passes, so only that time counts.
        let records = |topic: &Str| self.logs.entries(topic).count();
        let replayed = self.topics(stage).iter().filter(|_| is_replayed).map(records).sum();
        stage.compared(REPLAY, replayed);
        stage.compared(RESULT, self.application.comparisons.iter().map(|(topic, _)| records(topic)).sum());
        stage.compared(STORE, copies.iter().map(|copy| copy.row_count()).sum());
        by_zombies
            .into_iter()
            .find(|_| !stage.waives(&ZOMBIE_WRITE, true))
            .map_or(Ok(()), |problem| Err((STORE, problem)))
    }

    fn check_replay(&self, stage: &Stage) -> Result<(), Problem> {
        let written = replay::replay(&self.plan, &self.config.task, &self.logs, &self.members.history)?;
        let mut by_topic = BTreeMap::<Str, Vec<&Written>>::from_iter(
            self.topics(stage).into_iter().map(|it| (it, Vec::new())),
        );
        written.iter().for_each(|record| by_topic.entry(record.topic.clone()).or_default().push(record));
        by_topic.retain(|topic, _| !self.application.inputs.contains_key(topic));
        let compacts = stage.brokers(0).any(|broker| broker.cleaner_enable);
        let stores = self.plan.subtopologies.iter().flat_map(|subtopology| &subtopology.stores);
        let changelogs: BTreeSet<&Str> = stores.map(|store| &store.topic).collect();
        by_topic.iter().try_for_each(|(topic, written)| {
            let check = if compacts && changelogs.contains(topic) {
                replay::check_compacted
            } else {
                replay::check_topic
            };
            check(topic, written, &self.logs)
        })
    }

    fn check_expectations(&self) -> Result<(), Problem> {
        if self.application.comparisons.is_empty() {
            return Ok(());
        }
        let written = Executor::new(&self.plan, &self.config.task, &self.logs)
            .and_then(|it| it.run(self.inputs_by_time()));
        let written = written.map_err(|sentence| Problem::new("fault-free run", sentence))?;
        for (topic, compare) in &self.application.comparisons {
            let expected: Vec<&Entry> =
                written.iter().filter(|it| it.topic == *topic).map(|it| &it.entry).collect();
            if let Some(sentence) = compare(&expected, &Vec::from_iter(self.logs.entries(topic))) {
                return Err(Problem::new(format!("topic {topic}"), sentence));
            }
        }
        Ok(())
    }

    /// The input records, merged by their timestamps. Each partition keeps its order.
    fn inputs_by_time(&self) -> Vec<(Str, i32, Entry)> {
        let mut inputs = Vec::new();
        for topic in self.application.inputs.keys() {
            for (partition, log) in self.logs.topic(topic) {
                let mut time = i64::MIN;
                for entry in log.values() {
                    time = time.max(entry.timestamp);
                    inputs.push((time, (topic.clone(), partition, entry.clone())));
                }
            }
        }
        inputs.sort_by_key(|(time, _)| *time);
        inputs.into_iter().map(|(_, input)| input).collect()
    }
}
