//! Requests in progress: those of clients, and the worker's own.
//!
//! A job is executed from its start after each input, until it has a response. It keeps only what it cannot derive again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use klamm_connect_api::{Cx, Position};
use klamm_connect_tasks::{Order, Run, Unit};
use klamm_service::{Collector, Event, ExchangeId, Halt, RequestHead, Timestamp};
use klamm_wire::Str;

use super::forwarding::CONFIG_OFFSET;
use super::probing::Probing;
use super::runs::Lookup;
use super::{Coordinator, Timer};
use crate::flaw::WorkerFlaw;
use crate::rest::{Change, Command, PutMode, Response};
use crate::storage::Fencing;

/// As in Kafka.
const TIMEOUT_MS: i64 = 90_000;
const DRAIN_TIMEOUT_MS: i64 = 2_000;
/// For the task configurations of one connector.
const INTERNAL_BODY_BYTES_MAX: usize = 16 * 1024 * 1024;
const CHORE_PAUSE_MS: i64 = 100;
const CHORE_RETRY_MS: i64 = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct JobId(u64);

/// A request of the worker itself. Each runs at most once at a time, and again for as long as it is needed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Chore {
    PublishTasks(Str),
    Fence(Str),
    RotateKey,
    /// Writes the declared connector with this index.
    Declare(usize),
}

#[derive(Clone, Debug)]
pub(super) enum Origin {
    Client(ExchangeId, Box<RequestHead>, Bytes),
    Chore(Chore),
}

pub(super) type RunResult = Result<Vec<(Position, Position)>, (u16, String)>;

#[derive(Clone, Debug)]
pub(super) enum Stage {
    Ready,
    NotBefore(Timestamp),
    /// To the worker with this URL.
    Forwarded(ExchangeId, Str),
    /// A runner executes an operation.
    Running(Run),
    Ran(RunResult),
    Restarting,
    /// With the response for a successful write.
    Writing(Response),
    /// The response is sent when the config topic has been read to this offset, so that a client sees its own change.
    Done(Response, i64),
}

#[derive(Clone, Debug)]
pub(super) struct Job {
    pub(super) id: JobId,
    pub(super) command: Arc<Command>,
    pub(super) origin: Origin,
    pub(super) stage: Stage,
    pub(super) lookup: Option<Lookup>,
    pub(super) probing: Option<Probing>,
    /// The round of fencing that the job has started.
    pub(super) fencing: Option<Fencing>,
    lock: Option<Lock>,
    deadline: Timestamp,
}

/// Why a job does not continue now.
#[derive(Debug)]
pub(super) enum Interrupt {
    Wait,
    Respond(Response),
}

pub(super) type Step<T> = Result<T, Interrupt>;

impl From<Response> for Interrupt {
    fn from(response: Response) -> Self {
        Self::Respond(response)
    }
}

pub(super) fn wait_until(condition: bool) -> Step<()> {
    if condition { Ok(()) } else { Err(Interrupt::Wait) }
}

/// What only one job at a time may do for a connector, on the leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lock {
    Change(Str),
    /// A second round could reach the tasks that the first one has allowed to start.
    Fence(Str),
}

#[derive(Clone, Debug)]
pub(super) struct Jobs {
    pub(super) all: BTreeMap<JobId, Job>,
    pub(super) collector: Collector,
    last_id: u64,
    /// Those that run, or pause after running.
    chores: BTreeSet<Chore>,
    locks: BTreeSet<Lock>,
    /// The job whose records are being written.
    pub(super) writer: Option<JobId>,
}

impl Default for Jobs {
    fn default() -> Self {
        let (all, chores, locks) = Default::default();
        Self {
            all,
            collector: Collector::new(INTERNAL_BODY_BYTES_MAX),
            last_id: 0,
            chores,
            locks,
            writer: None,
        }
    }
}

impl Jobs {
    pub(super) fn add(&mut self, now: Timestamp, command: Command, origin: Origin) {
        self.last_id += 1;
        let (id, command, deadline) = (JobId(self.last_id), Arc::new(command), now.after_ms(TIMEOUT_MS));
        self.all.insert(
            id,
            Job {
                id,
                command,
                origin,
                stage: Stage::Ready,
                lookup: None,
                probing: None,
                fencing: None,
                lock: None,
                deadline,
            },
        );
    }

    /// Ends the pause of a chore, and returns the connector that may need it again.
    pub(super) fn allow(&mut self, chore: Chore) -> Option<Str> {
        self.chores.remove(&chore);
        if let Chore::PublishTasks(name) | Chore::Fence(name) = chore { Some(name) } else { None }
    }

    pub(super) fn lock(&mut self, job: &mut Job, lock: Lock) -> Step<()> {
        wait_until(job.lock.is_some() || self.locks.insert(lock.clone()))?;
        job.lock = Some(lock);
        Ok(())
    }

    pub(super) fn hurry(&mut self, now: Timestamp) {
        self.all.values_mut().for_each(|job| job.deadline = job.deadline.min(now.after_ms(DRAIN_TIMEOUT_MS)));
    }

    /// The client has gone. What has begun is completed.
    pub(super) fn on_disconnected(&mut self, exchange: ExchangeId) {
        let is_its = |job: &&mut Job| matches!(job.origin, Origin::Client(id, ..) if id == exchange);
        if let Some(job) = self.all.values_mut().find(is_its).filter(|job| job.lock.is_none()) {
            job.deadline = Timestamp::default();
        }
    }

    pub(super) fn on_written(&mut self, result: Result<(), String>, offset: i64) {
        let Some(job) = self.writer.take().and_then(|id| self.all.get_mut(&id)) else { return };
        let Stage::Writing(response) = &job.stage else { return };
        let response = match result {
            Ok(()) => response.clone().header(CONFIG_OFFSET, &offset.to_string()),
            Err(reason) => Response::error(
                500,
                format!(
                    "Cannot write to the config topic: {reason}. The change may have been made; try again."
                ),
            ),
        };
        job.stage = Stage::Done(response, 0);
    }

    pub(super) fn on_ran(&mut self, id: JobId, result: RunResult) {
        if let Some(job) = self.all.get_mut(&id) {
            job.stage = Stage::Ran(result);
        }
    }

    pub(super) fn on_resolved(&mut self, id: JobId, lookup: Lookup) {
        if let Some(job) = self.all.get_mut(&id) {
            job.lookup = Some(lookup);
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        let deadline = |job: &Job| {
            if let Stage::NotBefore(at) = job.stage { at.min(job.deadline) } else { job.deadline }
        };
        self.all.values().map(deadline).min()
    }
}

impl Coordinator {
    pub(super) fn start_chore(&mut self, cx: &Cx<'_>, chore: Chore) {
        if !self.jobs.chores.insert(chore.clone()) {
            return;
        }
        let command = match &chore {
            Chore::PublishTasks(name) => Command::Change(
                name.clone(),
                Change::Tasks(self.unpublished_tasks(name).cloned().unwrap_or_default()),
            ),
            Chore::Fence(name) => Command::Fence(name.clone()),
            Chore::RotateKey => Command::Change(Str::default(), Change::RotateKey),
            Chore::Declare(index) => {
                let declared = &self.config.connectors[*index];
                let name = declared.config.get("name").map_or("", String::as_str).into();
                Command::Change(
                    name,
                    Change::Put(declared.config.clone(), PutMode::Declare, declared.initial_state),
                )
            }
        };
        self.jobs.add(cx.now.monotonic, command, Origin::Chore(chore));
    }

    pub(super) fn start_leader_chores(&mut self, cx: &Cx<'_>) {
        self.rotate_at = None;
        if !self.group.is_leader() || !self.config_topic.is_loaded() || self.shutdown.is_some() {
            return;
        }
        match self.key_expires_in_ms(cx) {
            Some(..=0) => self.start_chore(cx, Chore::RotateKey),
            wait_ms => self.rotate_at = wait_ms.map(|wait_ms| cx.now.monotonic.after_ms(wait_ms)),
        }
        if let Some(index) = self.undeclared.first() {
            self.start_chore(cx, Chore::Declare(*index));
        }
    }

    /// `None` if no new session key will be needed.
    pub(super) fn key_expires_in_ms(&self, cx: &Cx<'_>) -> Option<i64> {
        let ttl_ms = self.config.distributed.as_ref().filter(|it| it.is_sessioned)?.key_ttl_ms;
        let Some(key) = &self.configs.session_key else { return Some(0) };
        (ttl_ms > 0).then(|| key.created_ms.saturating_add(ttl_ms).saturating_sub(cx.now.wall_ms).min(ttl_ms))
    }

    /// Says whether a job has ended or was added, so that others may be able to continue.
    pub(super) fn advance_jobs(&mut self, cx: &mut Cx<'_>) -> bool {
        let is_blocked = WorkerFlaw::HungConnectorBlocksWorker.is_on(self.config.flaw)
            && self
                .slots
                .iter()
                .any(|(unit, slot)| matches!(unit, Unit::Connector(_)) && slot.is_starting_connector());
        let (ids, last_id) = (Vec::from_iter(self.jobs.all.keys().copied()), self.jobs.last_id);
        let mut has_ended = false;
        for id in ids {
            let mut job = self.jobs.all.remove(&id).expect("only this loop removes jobs");
            if matches!(job.stage, Stage::NotBefore(at) if at <= cx.now.monotonic) {
                job.stage = Stage::Ready;
            }
            let is_late = job.deadline <= cx.now.monotonic || self.shutdown.is_some();
            let step = match &job.stage {
                Stage::Done(response, offset) if is_late || *offset <= self.configs.offset => {
                    Ok(response.clone())
                }
                _ if is_late => Ok(self.timeout(&job)),
                Stage::Ready | Stage::Ran(_) | Stage::Restarting if !is_blocked => self.execute(cx, &mut job),
                _ => Err(Interrupt::Wait),
            };
            match step {
                Ok(response) | Err(Interrupt::Respond(response)) => {
                    self.finish(cx, job, response);
                    has_ended = true;
                }
                Err(Interrupt::Wait) => _ = self.jobs.all.insert(id, job),
            }
        }
        has_ended || self.jobs.last_id != last_id
    }

    /// A former leader starts its jobs again, and a chore no longer waits for a former leader.
    pub(super) fn on_leader_known(&mut self, cx: &mut Cx<'_>, was_leader: bool) {
        let has_resigned = was_leader && !self.group.is_leader();
        for (id, mut job) in std::mem::take(&mut self.jobs.all) {
            let starts_again = match (&job.stage, &job.origin) {
                (Stage::Forwarded(_, url), Origin::Chore(_)) => Some(url) != self.group.leader_url(),
                (Stage::Writing(_) | Stage::Done(..), _) => false,
                _ => has_resigned && job.lock.is_some(),
            };
            if starts_again {
                self.release(cx, &mut job);
            }
            self.jobs.all.insert(id, job);
        }
    }

    fn timeout(&self, job: &Job) -> Response {
        match job.stage {
            Stage::Forwarded(..) | Stage::Running(_) | Stage::Writing(_) | Stage::Restarting => {
                Response::error(500, "Request timed out. It may still take effect.")
            }
            _ if self.shutdown.is_some() => Response::error(503, "The worker is shutting down."),
            _ if matches!(job.probing, Some(Probing::Waiting(..))) => Response::error(
                500,
                "Request timed out: the connector's server has not responded to the validation.",
            ),
            _ if !self.is_loaded() => Response::error(503, "The worker is still starting up."),
            _ if !self.group.is_stable() || matches!(job.stage, Stage::NotBefore(_)) => Response::error(
                409,
                "The request cannot be completed, because the workers are rebalancing. Try again.",
            ),
            _ => Response::error(500, "Request timed out."),
        }
    }

    fn release(&mut self, cx: &mut Cx<'_>, job: &mut Job) {
        match std::mem::replace(&mut job.stage, Stage::Ready) {
            Stage::Forwarded(exchange, _) => self.jobs.collector.abort(cx, exchange),
            Stage::Running(run) => {
                self.runs.order(cx, run, Order::Stop(run));
                self.runs.forget(run);
            }
            _ => {}
        }
        if let Some(lookup) = job.lookup.take() {
            self.runs.cancel_lookup(cx, &lookup);
        }
        if let Some(probing) = job.probing.take() {
            probing.cancel(cx);
        }
        if let Some(lock) = job.lock.take() {
            self.jobs.locks.remove(&lock);
        }
        job.fencing = None;
    }

    fn finish(&mut self, cx: &mut Cx<'_>, mut job: Job, response: Response) {
        self.release(cx, &mut job);
        let chore = match job.origin {
            Origin::Client(id, ..) => return response.send(cx, id),
            Origin::Chore(chore) => chore,
        };
        let failure = response.failure().filter(|_| self.shutdown.is_none());
        let name =
            if let Command::Change(name, _) | Command::Fence(name) = &*job.command { &**name } else { "" };
        match (&chore, &failure) {
            (Chore::Declare(index), None) => _ = self.undeclared.remove(index),
            (Chore::Declare(_), Some(reason)) if response.head.status == 400 => {
                self.stop(Halt::Failed(format!("cannot create the connector {name}: {reason}").into()));
            }
            (_, Some(reason)) => {
                let event =
                    Event::warn("an internal request has failed, and is repeated").with("connector", name);
                cx.observe(event.with("reason", reason.as_str()));
            }
            _ => {}
        }
        let pause_ms = if failure.is_some() { CHORE_RETRY_MS } else { CHORE_PAUSE_MS };
        self.timers.insert((cx.now.monotonic.after_ms(pause_ms), Timer::Chore(chore)));
    }
}
