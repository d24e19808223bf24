//! A stream thread, as a part of any service.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_client::group::streams::{Endpoint, EndpointPartitions};
use klamm_client::partitioner::partition_for_key;
use klamm_client::producer::Rejections;
use klamm_common::types::TopicPartition;
use klamm_service::{Backoff, Cx, Event, Input, Metrics, Str, Timestamp, earliest, isolate};
use klamm_streams_core::{Plan, Task, Topology};

use crate::config::ThreadConfig;
use crate::flaw::Flaw;
use crate::interrupt::{Interrupt, Result};
use crate::local::{LocalState, TaskId};
use crate::metrics::{Counters, Totals};
use crate::query::{Answer, QUERY_LIMIT_MAX, Queries, Query, QueryError, QueryId, Waiting};
use crate::schemas::Schemas;
use crate::session::Session;
use crate::shared::Shared;
use crate::status::{Role, State};
use crate::topics::Topics;

const BACKOFF: Backoff = Backoff::new(50, 3_200);
/// A store that is corrupt again this often, each time within an hour, cannot be rebuilt.
const RESETS_MAX: u32 = 3;
const RESET_WINDOW_MS: i64 = 3_600_000;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Phase {
    Running,
    /// Waits for [`StreamThread::on_store_reset`].
    Corrupt,
    /// Until this time at the latest.
    Stopping(Timestamp),
    Stopped,
}

/// The instances that have one partition of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Owners {
    /// The partition.
    pub partition: i32,
    /// The instance with the active task, if it has an endpoint.
    pub active: Option<Endpoint>,
    /// Those with a standby task.
    pub standbys: Vec<Endpoint>,
}

/// Runs a topology as one member of a streams group.
///
/// [`crate::StreamService`] is a service with one of these. Another service can have several, each with its own
/// [`ThreadConfig::key_prefix`]. It must:
/// - call [`StreamThread::drive`] with every input, and include [`StreamThread::next_deadline`] in its own;
/// - if [`StreamThread::needs_store_reset`], reset the store and call [`StreamThread::on_store_reset`] on all its threads;
/// - never roll the store back, and leave no writes of its own in it that a thread must not commit;
/// - call [`StreamThread::stop`], wait for [`StreamThread::result`], and then [`StreamThread::close`].
#[derive(Clone, Debug)]
pub struct StreamThread {
    shared: Shared,
    session: Option<Session>,
    phase: Phase,
    failure: Option<Str>,
    is_failure_recurring: bool,
    join_at: Timestamp,
    setbacks: Setbacks,
}

#[derive(Clone, Copy, Debug, Default)]
struct Setbacks {
    /// The rejoins since the commit with this number.
    commits: u64,
    rejoins: u32,
    /// The resets of the store, which count until this time.
    resets: u32,
    resets_until: Timestamp,
}

impl StreamThread {
    /// A thread that checks the topics and joins its group as soon as it is driven.
    ///
    /// # Errors
    /// The configuration is invalid.
    pub fn new<C>(
        cx: &mut Cx<'_, C>,
        topology: &Topology,
        config: ThreadConfig,
    ) -> std::result::Result<Self, String> {
        config.check()?;
        let plan = topology.plan(&config.application_id);
        let shared = Shared {
            rejected: Default::default(),
            schemas: Schemas::new(&config, &plan)?,
            topics: Topics::new(cx, &config, &plan).map_err(|error| error.to_string())?,
            index: cx.instance.task,
            process_id: config.shared_store.as_ref().map(|it| it.process_id.clone()).unwrap_or_default(),
            local: LocalState::new(&config, cx.now),
            is_paused: false,
            counters: Counters::new(),
            queries: Queries::default(),
            beyond_end: BTreeMap::new(),
            config,
            plan,
        };
        let (join_at, setbacks) = Default::default();
        Ok(Self {
            shared,
            session: None,
            phase: Phase::Running,
            failure: None,
            is_failure_recurring: false,
            join_at,
            setbacks,
        })
    }

    /// Gives the thread its share of an input, which [`Input::Wake`] then replaces, and lets it work.
    pub fn drive<C, R>(&mut self, cx: &mut Cx<'_, C>, input: &mut Input<R>) {
        let was_wake = matches!(input, Input::Wake);
        let is_due = self.next_deadline().is_some_and(|at| at <= cx.now.monotonic);
        self.guarded(cx, |thread, cx| {
            thread.shared.schemas.drive(cx, input);
            thread.shared.topics.drive(cx, input);
            if let Some(session) = &mut thread.session {
                session.drive(cx, input);
            }
        });
        if is_due || !was_wake && matches!(input, Input::Wake) {
            self.advance(cx);
        }
    }

    /// When the thread must be driven with [`Input::Wake`].
    pub fn next_deadline(&self) -> Option<Timestamp> {
        let (shared, session) = (&self.shared, self.session.as_ref().and_then(Session::next_deadline));
        let may_join = self.session.is_none() && shared.topics.is_checked();
        let own = match self.phase {
            Phase::Running => earliest([may_join.then_some(self.join_at), Some(shared.local.cleanup_at())]),
            Phase::Stopping(deadline) => Some(deadline),
            Phase::Corrupt | Phase::Stopped => return None,
        };
        earliest([own, session, shared.topics.next_deadline(), shared.schemas.next_deadline()])
    }

    /// Commits, saves the state and leaves the group.
    pub fn stop<C>(&mut self, cx: &mut Cx<'_, C>) {
        self.begin_stop(cx);
        self.session.iter_mut().for_each(Session::drain);
        self.advance(cx);
    }

    /// How the thread has ended, once it has. The error says what failed, and what the operator should do.
    pub fn result(&self) -> Option<std::result::Result<(), Str>> {
        (self.phase == Phase::Stopped).then(|| self.failure.clone().map_or(Ok(()), Err))
    }

    /// Whether it has failed because of its records, its topology or a panic, and not because of the cluster.
    #[doc(hidden)]
    pub fn is_failure_recurring(&self) -> bool {
        self.is_failure_recurring
    }

    /// Closes all connections. A thread that has not stopped ends as in a crash.
    pub fn close<C>(mut self, cx: &mut Cx<'_, C>) {
        self.close_session(cx);
        self.shared.topics.close(cx);
    }

    /// Whether the thread has found the store corrupt, and waits until it is empty.
    pub fn needs_store_reset(&self) -> bool {
        self.phase == Phase::Corrupt
    }

    /// Starts again without local state.
    pub fn on_store_reset<C>(&mut self, cx: &mut Cx<'_, C>) {
        self.close_session(cx);
        if self.phase == Phase::Corrupt {
            self.phase = Phase::Running;
        }
        self.advance(cx);
    }

    /// What the thread is doing.
    pub fn state(&self) -> State {
        match (&self.phase, &self.session) {
            (Phase::Stopped, _) if self.failure.is_some() => State::Failed,
            (Phase::Stopped, _) => State::Stopped,
            (Phase::Stopping(_), _) => State::Stopping,
            (_, Some(session)) => session.state(&self.shared),
            (_, None) if self.shared.topics.is_checked() => State::Rebalancing,
            (_, None) => State::Starting,
        }
    }

    /// Its open tasks. The state of an active one includes what is not committed yet.
    pub fn tasks(&self) -> impl Iterator<Item = (TaskId, Role, &Task)> {
        self.session.iter().flat_map(Session::tasks)
    }

    /// The topology, with the names of its topics.
    pub fn plan(&self) -> &Plan {
        &self.shared.plan
    }

    /// For `SerdeContext::resources`. If a serde finds its schema missing there, the thread fetches it.
    pub fn serde_resources(&self) -> &dyn Any {
        &self.shared.schemas
    }

    /// Pauses or resumes processing. A paused thread stays in its group, commits, and answers queries.
    pub fn set_paused<C>(&mut self, cx: &mut Cx<'_, C>, is_paused: bool) {
        self.shared.is_paused = is_paused;
        self.advance(cx);
    }

    /// Lets the thread survive an output record that cannot be written: it skips the record, or else holds it and waits. A transaction
    /// cannot wait, so under exactly-once the thread then fails. Both settings may change while a record is held.
    #[doc(hidden)]
    pub fn survive_rejections<C>(&mut self, cx: &mut Cx<'_, C>, skips: bool, max_request_size: usize) {
        let Shared { config, rejected, .. } = &mut self.shared;
        let policy = match (skips, config.is_transactional()) {
            (true, _) => Rejections::FailRecord,
            (false, true) => Rejections::FailBatch,
            (false, false) => Rejections::HoldRecord,
        };
        if (rejected.policy, config.producer.max_request_size) != (policy, max_request_size) {
            (rejected.policy, config.producer.max_request_size) = (policy, max_request_size);
            self.advance(cx);
        }
    }

    /// Why the record that the thread holds cannot be written.
    #[doc(hidden)]
    pub fn held_record(&self) -> Option<String> {
        self.session.as_ref()?.held_record()
    }

    /// The topic and the reason of each record that was skipped since the last call.
    #[doc(hidden)]
    pub fn take_skipped(&mut self) -> Vec<(Str, String)> {
        std::mem::take(&mut self.shared.rejected.skipped)
    }

    /// The numbers of records that it has read and written.
    pub fn totals(&self) -> &Totals {
        &self.shared.counters.totals
    }

    /// The instances in its group with their partitions, as of the last heartbeat.
    pub fn endpoints(&self) -> impl Iterator<Item = &EndpointPartitions> {
        self.session.iter().flat_map(Session::endpoints)
    }

    /// Reports its metrics, with the label `application`.
    pub fn metrics(&self, into: &mut Metrics) {
        let application = ("application", &*self.shared.config.application_id);
        self.shared.counters.report(into, &[application]);
        if let Some(session) = &self.session {
            session.metrics(into, application);
        }
    }

    /// The number of partitions of a store. A global one has 1.
    ///
    /// # Errors
    /// There is no such store, or its topics are not known yet.
    pub fn partitions(&self, store: &str) -> std::result::Result<i32, QueryError> {
        let plan = &self.shared.plan;
        let (subtopology, _) = plan.find_store(store).ok_or_else(|| unknown_store(store))?;
        if plan.global.as_ref().is_some_and(|global| Arc::ptr_eq(global, subtopology)) {
            return Ok(1);
        }
        let tasks = self.shared.topics.tasks(subtopology);
        tasks.ok_or_else(|| QueryError::Unavailable("the application is starting".into()))
    }

    /// The instances that can answer a query, as of the last heartbeat.
    ///
    /// # Errors
    /// The query is invalid, or the topics of its store are not known yet.
    pub fn owners(&self, query: &Query) -> std::result::Result<Owners, QueryError> {
        let partition = self.partition(query)?;
        let (subtopology, _) =
            self.shared.plan.find_store(&query.store).ok_or_else(|| unknown_store(&query.store))?;
        let is_input = |name: &TopicPartition| {
            name.partition == partition && subtopology.inputs.iter().any(|input| input.topic == name.topic)
        };
        let with = |partitions: fn(&EndpointPartitions) -> &[TopicPartition]| {
            let endpoints = self.session.iter().flat_map(Session::endpoints);
            endpoints.filter(move |it| partitions(it).iter().any(is_input)).map(|it| it.endpoint.clone())
        };
        Ok(Owners {
            partition,
            active: with(|it| &it.active).next(),
            standbys: with(|it| &it.standby).collect(),
        })
    }

    /// Starts a query of this thread's own tasks. Under exactly-once, it waits until their state is committed.
    pub fn query<C>(&mut self, cx: &mut Cx<'_, C>, id: QueryId, query: Query) {
        match self.address(id, query) {
            Ok(waiting) => self.shared.queries.push(waiting),
            Err(error) => self.shared.queries.answers.push_back((id, Err(error))),
        }
        self.advance(cx);
    }

    /// The next answer. Each query has exactly one; take them after each call that has a `Cx`.
    pub fn answer(&mut self) -> Option<(QueryId, Answer)> {
        self.shared.queries.answers.pop_front()
    }

    fn partition(&self, query: &Query) -> std::result::Result<i32, QueryError> {
        let count = self.partitions(&query.store)?;
        match (query.partition, &query.key) {
            (Some(partition), _) if (0..count).contains(&partition) => Ok(partition),
            (None, Some(key)) => Ok(partition_for_key(&key.0, count)),
            (None, None) if count == 1 => Ok(0),
            _ => Err(QueryError::Invalid(format!("it needs a key, or a partition from 0 to {}", count - 1))),
        }
    }

    fn address(&self, id: QueryId, mut query: Query) -> std::result::Result<Waiting, QueryError> {
        query.to.take_if(|_| self.shared.config.has_flaw(Flaw::RangeUnbounded));
        if query.limit > Some(QUERY_LIMIT_MAX) {
            return Err(QueryError::Invalid(format!("the limit is at most {QUERY_LIMIT_MAX}")));
        }
        let (plan, partition) = (&self.shared.plan, self.partition(&query)?);
        let (subtopology, store) =
            plan.find_store(&query.store).ok_or_else(|| unknown_store(&query.store))?;
        let task = match plan.global.as_ref().is_some_and(|global| Arc::ptr_eq(global, subtopology)) {
            true => TaskId::global(self.shared.index),
            false => TaskId { subtopology: subtopology.id as u32, partition },
        };
        Ok(Waiting { id, task, store, query })
    }

    /// After a panic, nothing of the session is committed: it leaves the group if it still can, and else ends as in a crash.
    fn guarded<C>(&mut self, cx: &mut Cx<'_, C>, work: impl FnOnce(&mut Self, &mut Cx<'_, C>)) {
        if !self.shared.config.isolates_panics {
            return work(self, cx);
        }
        let Err(panic) = isolate(|| work(self, cx)) else { return };

        let is_first = self.failure.is_none();
        self.is_failure_recurring |= is_first;
        self.failure.get_or_insert(panic.to_string().into());
        if !is_first || isolate(|| self.on_interrupt(cx, Interrupt::Recurring(panic.to_string()))).is_err() {
            self.phase = Phase::Stopped;
            self.close_session(cx);
            self.shared.queries.refuse_all();
        }
    }

    fn advance<C>(&mut self, cx: &mut Cx<'_, C>) {
        self.guarded(cx, Self::advance_unguarded);
    }

    fn advance_unguarded<C>(&mut self, cx: &mut Cx<'_, C>) {
        if let Err(interrupt) = self.step(cx) {
            self.on_interrupt(cx, interrupt);
        }
        if let Phase::Stopping(deadline) = self.phase {
            let has_left = self.session.as_ref().is_none_or(Session::has_left);
            if has_left || deadline <= cx.now.monotonic {
                if !has_left {
                    cx.observe(Event::warn("stopped before the brokers had answered"));
                }
                self.close_session(cx);
                self.phase = Phase::Stopped;
            }
        }
        if self.session.is_none() {
            self.shared.queries.refuse_all();
        }
    }

    fn step<C>(&mut self, cx: &mut Cx<'_, C>) -> Result {
        if matches!(self.phase, Phase::Corrupt | Phase::Stopped) {
            return Ok(());
        }
        let shared = &mut self.shared;
        shared.schemas.advance(cx)?;
        shared.topics.advance(cx, &shared.config)?;
        if self.phase == Phase::Running {
            if let Some(task) = shared.local.clean_up(cx.store, cx.now)? {
                cx.observe(Event::info("unused local state deleted").with("task", task.to_string()));
            }
            if self.session.is_none() && shared.topics.is_checked() && self.join_at <= cx.now.monotonic {
                if shared.config.shared_store.is_none() {
                    let known = Some(shared.process_id.clone()).filter(|id| !id.is_empty());
                    shared.process_id = shared.local.process_id(cx.store, known, cx.rng)?;
                }
                self.session = Some(Session::open(cx, shared)?);
            }
        }
        let Some(session) = &mut self.session else { return Ok(()) };
        session.advance(cx, shared)?;
        // The last commit cannot pass a record that is held.
        if self.phase != Phase::Running
            && shared.rejected.policy == Rejections::HoldRecord
            && session.held_record().is_some()
        {
            session.leave(cx, shared);
            session.advance(cx, shared)?;
        }
        Ok(())
    }

    fn on_interrupt<C>(&mut self, cx: &mut Cx<'_, C>, interrupt: Interrupt) {
        let commits = self.shared.counters.commits;
        if self.setbacks.commits != commits {
            (self.setbacks.commits, self.setbacks.rejoins) = (commits, 0);
        }
        if self.setbacks.resets_until <= cx.now.monotonic {
            self.setbacks.resets = 0;
        }
        let is_running = self.phase == Phase::Running;
        match interrupt {
            Interrupt::Rejoin(reason) if is_running => {
                cx.observe(Event::warn("rejoining").with("reason", reason));
                self.close_session(cx);
                self.shared.counters.rejoins += 1;
                self.shared.topics.refresh();
                self.setbacks.rejoins += 1;
                self.join_at = cx.now.monotonic.after_ms(BACKOFF.delay_ms(self.setbacks.rejoins, cx.rng));
            }
            Interrupt::Corrupt(reason) if is_running && self.setbacks.resets < RESETS_MAX => {
                cx.observe(Event::warn("rebuilding the local store").with("reason", reason));
                self.close_session(cx);
                self.setbacks.resets += 1;
                self.setbacks.resets_until = cx.now.monotonic.after_ms(RESET_WINDOW_MS);
                self.phase = Phase::Corrupt;
            }
            interrupt => {
                if matches!(interrupt, Interrupt::Rejoin(_)) {
                    cx.observe(Event::warn("the last commit failed").with("reason", interrupt.to_string()));
                } else {
                    self.is_failure_recurring |=
                        self.failure.is_none() && matches!(interrupt, Interrupt::Recurring(_));
                    self.failure.get_or_insert(interrupt.to_string().into());
                }
                self.begin_stop(cx);
                if let Some(session) = &mut self.session {
                    session.leave(cx, &mut self.shared);
                }
                self.shared.queries.refuse_all();
            }
        }
    }

    fn begin_stop<C>(&mut self, cx: &mut Cx<'_, C>) {
        if matches!(self.phase, Phase::Running | Phase::Corrupt) {
            self.phase =
                Phase::Stopping(cx.now.monotonic.after_ms(self.shared.config.close_timeout_ms.into()));
        }
    }

    fn close_session<C>(&mut self, cx: &mut Cx<'_, C>) {
        match self.session.take() {
            Some(session) => session.close(cx, &mut self.shared),
            None => self.shared.local.unlock_all(cx.now),
        }
    }
}

fn unknown_store(name: &str) -> QueryError {
    QueryError::Invalid(format!("the topology has no store named {name:?}"))
}
