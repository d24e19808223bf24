//! The balancer without its REST API: it runs jobs, follows the topic of plans, and executes a plan that has no executor.

use std::collections::BTreeMap;
use std::fmt;

use klamm_service::{Cx, Halt, Input, Service, Timestamp, earliest};
use klamm_wire::Str;

use crate::config::Config;
use crate::executor::Executor;
use crate::job::{Job, JobError, Report, Shared, Work};
use crate::journal::{Execution, Journal, Receipt, Record};
use crate::monitor::Rates;

/// How long a shutdown waits until the running plan is released.
const RELEASE_TIMEOUT_MS: i64 = 3_000;

/// Names a job, and the plan that it submits. It has the form of a UUID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobId(pub(crate) Str);

impl fmt::Display for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A service that plans and executes. Its host needs a default cluster, and no listener.
#[derive(Clone, Debug)]
pub struct Engine {
    pub(crate) config: Config,
    pub(crate) rates: Rates,
    journal: Journal,
    jobs: BTreeMap<JobId, Job>,
    results: BTreeMap<JobId, Result<Report, JobError>>,
    executor: Option<Box<Executor>>,
    executes: bool,
    /// The sequence number of the last claim, and when it was sent.
    claim: Option<(u64, Timestamp)>,
    /// The end of a shutdown, and the record that it waits for.
    shutdown: Option<(Timestamp, Option<u64>)>,
}

impl Engine {
    /// An engine that executes nothing until [`Engine::start_executing`].
    ///
    /// # Panics
    /// If the host has no default cluster.
    pub fn new(cx: &mut Cx<'_, ()>, config: Config) -> Self {
        Self {
            journal: Journal::new(cx, &config),
            config,
            rates: Rates::default(),
            jobs: BTreeMap::new(),
            results: BTreeMap::new(),
            executor: None,
            executes: false,
            claim: None,
            shutdown: None,
        }
    }

    /// From now on, it claims any running plan that has no executor.
    pub fn start_executing(&mut self) {
        self.executes = true;
    }

    /// Starts a job. Its result is kept until it is taken.
    pub fn begin(&mut self, cx: &mut Cx<'_, ()>, work: Work) -> JobId {
        let hex = format!("{:016x}{:016x}", cx.rng.bits(), cx.rng.bits());
        let id = JobId(
            format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
                .into(),
        );
        self.jobs.insert(id.clone(), Job::new(cx.now.monotonic, &self.config, id.0.clone(), work));
        id
    }

    /// The result of a job that has ended.
    pub fn take(&mut self, id: &JobId) -> Option<Result<Report, JobError>> {
        self.results.remove(id)
    }

    /// The last plans of all instances, the oldest first.
    pub fn executions(&self) -> impl DoubleEndedIterator<Item = &Execution> {
        self.journal.state.plans.iter()
    }

    /// The plan that has not ended.
    pub fn running(&self) -> Option<&Execution> {
        self.journal.state.running()
    }

    /// Whether this instance executes the running plan.
    pub fn is_executor(&self) -> bool {
        self.executor.is_some()
    }

    fn check_executor(&mut self, cx: &mut Cx<'_, ()>) {
        if let Some(executor) =
            self.executor.take_if(|it| !it.is_valid(cx.now.monotonic, &self.config, &self.journal))
        {
            executor.calls.close(cx);
        }
    }

    /// When to claim the running plan.
    fn claim_at(&self) -> Option<Timestamp> {
        let plan = self
            .running()
            .filter(|_| self.executes && self.executor.is_none() && self.journal.is_loaded())?;
        let rival = plan.owner.as_ref().filter(|owner| owner.writer != self.journal.writer);
        let free_at = self.journal.heard_at.after_ms(rival.map_or(0, |owner| owner.lease_ms.into()));
        Some(
            free_at.max(self.claim.map_or(free_at, |(_, at)| at.after_ms((self.config.lease_ms / 2).into()))),
        )
    }

    fn claim(&mut self, cx: &mut Cx<'_, ()>) {
        let Some(plan) = self.journal.state.running() else { return self.claim = None };
        let is_accepted =
            |claim: &mut (u64, Timestamp)| self.journal.receipt(claim.0) == Some(&Receipt::Accepted);
        if let Some((_, sent_at)) = self.claim.take_if(is_accepted).filter(|_| self.executes) {
            let is_owner = plan.owner.as_ref().is_some_and(|owner| owner.writer == self.journal.writer);
            self.executor =
                is_owner.then(|| Executor::new(cx, &self.config, plan, sent_at)).flatten().map(Box::new);
        } else if self.claim_at().is_some_and(|at| at <= cx.now.monotonic) {
            let (id, record) = (
                plan.id.clone(),
                Record::Claim { last_sign: plan.last_sign, lease_ms: self.config.lease_ms },
            );
            self.claim = Some((self.journal.write(cx, &id, record), cx.now.monotonic));
        }
    }

    fn advance_jobs(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        let mut shared = Shared { config: &self.config, journal: &mut self.journal, rates: &mut self.rates };
        self.jobs.retain(|id, job| {
            job.drive(cx, input);
            job.advance(cx, &mut shared).map(|result| self.results.insert(id.clone(), result)).is_none()
        });
    }

    /// Handles everything but HTTP, which it leaves in `input`.
    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        self.journal.drive(cx, input);
        self.claim(cx);
        self.check_executor(cx);
        if *input == Input::Stop {
            self.executes = false;
            let release = self.executor.take().map(|executor| executor.release(cx, &mut self.journal));
            self.shutdown = Some((cx.now.monotonic.after_ms(RELEASE_TIMEOUT_MS), release));
        }
        if let Some(executor) = &mut self.executor {
            executor.calls.drive(cx, input);
            executor.advance(cx, &self.config, &mut self.journal);
        }
        self.advance_jobs(cx, input);
        if let Some((until, release)) = self.shutdown
            && (until <= cx.now.monotonic
                || release.is_none_or(|sequence| self.journal.receipt(sequence).is_some()))
        {
            cx.halt(Halt::Done);
        }
    }
}

impl Service for Engine {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        self.drive(cx, &mut input);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let executor = self.executor.as_ref().and_then(|executor| executor.next_deadline(&self.config));
        let own =
            [self.journal.next_deadline(), executor, self.claim_at(), self.shutdown.map(|(until, _)| until)];
        earliest(own.into_iter().chain(self.jobs.values().map(Job::next_deadline)))
    }
}
