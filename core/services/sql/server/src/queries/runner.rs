//! One persistent query in one task: its stream thread is started, replaced, and started again after a failure.
//!
//! A query whose failure recurs is quarantined: it has no thread until it is resumed or replaced, or the server restarts.

use std::sync::Arc;

use klamm_common::types::TopicPartition;
use klamm_service::access::Actor;
use klamm_service::access::audit::{Entry, Outcome};
use klamm_service::{Backoff, Cx, Event, Str, Timestamp, isolate};
use klamm_sql::{PersistentQuery, ProcessingLog};
use klamm_streams_runtime::{Guarantee, State, StreamThread};

use super::report::{ERRORS_MAX, QueryError, Report, Samples, Statistics};
use super::wipe;
use crate::config::Config;
use crate::flaw::Flaw;
use crate::log::Start;

/// A query that has run this long has recovered: its next failure is retried soon.
const RECOVERY_MS: i64 = 60_000;
/// The failures in a row after which a query is quarantined, if the cluster has not caused them. With the default backoff, this
/// takes 15 seconds.
const RECURRENCES_MAX: u32 = 5;
/// The start of a thread's error when a broker has rejected a record.
const WRITE_FAILURE: &str = "cannot write to the topic";
pub(super) const FAILS_ON_REJECTION: &str = "ksql.fail.on.production.error";
const WAYS_OUT: &str = "If a result exceeds a limit, raise that, or skip such results with ALTER SYSTEM 'ksql.fail.on.production.error'='false'";

#[derive(Clone, Debug)]
pub(super) struct Runner {
    pub(super) group: Str,
    /// As the catalogue has it, or last had it.
    pub(super) query: Arc<PersistentQuery>,
    pub(super) thread: Option<StreamThread>,
    /// It has been terminated, or the server stops.
    pub(super) is_ending: bool,
    /// The entries about its last failure, until they are sent to the processing log.
    pub(super) unlogged: Vec<Vec<u8>>,
    /// The results that could not be written, and were left out.
    pub(super) skipped: u64,
    /// The revision and the servers' default from which the thread has its rule for those.
    rejection_rule: Option<(u32, bool)>,
    /// Whether the thread waits with such a result.
    is_holding: bool,
    /// Whether one has caused the last failure.
    was_rejected: bool,
    starts: Vec<Start>,
    /// Whether it existed before this server started.
    is_restored: bool,
    /// The revision that the thread runs.
    revision: u32,
    started_at: Timestamp,
    start_at: Timestamp,
    /// The failures in a row.
    failures: u32,
    has_failed: bool,
    /// Those of the failures in a row that the query or its records have caused.
    recurrences: u32,
    is_quarantined: bool,
    owner: Option<Actor>,
    /// The version of the ACLs that the owner was last checked against.
    checked: Option<u64>,
    /// It has no thread while its owner lacks a permission.
    is_denied: bool,
    errors: Vec<QueryError>,
    /// The totals of earlier threads.
    earlier: Statistics,
    samples: Samples,
}

impl Runner {
    pub(super) fn new(
        group: Str,
        query: Arc<PersistentQuery>,
        starts: Vec<Start>,
        is_restored: bool,
    ) -> Self {
        Self {
            group,
            revision: query.revision,
            query,
            thread: None,
            is_ending: false,
            unlogged: Vec::new(),
            skipped: 0,
            rejection_rule: None,
            is_holding: false,
            was_rejected: false,
            starts,
            is_restored,
            started_at: Timestamp::default(),
            start_at: Timestamp::default(),
            failures: 0,
            has_failed: false,
            recurrences: 0,
            is_quarantined: false,
            owner: None,
            checked: None,
            is_denied: false,
            errors: Vec::new(),
            earlier: Statistics::default(),
            samples: Samples::default(),
        }
    }

    pub(super) fn update(
        &mut self,
        cx: &mut Cx<'_, ()>,
        query: &Arc<PersistentQuery>,
        owner: Option<&Actor>,
    ) {
        (self.owner, self.checked) = (owner.cloned(), None);
        let before = std::mem::replace(&mut self.query, query.clone());
        if before.revision != query.revision || before.is_paused && !query.is_paused {
            (self.recurrences, self.is_quarantined) = (0, false);
        }
        if before.revision != query.revision {
            (self.start_at, self.failures) = (Timestamp::default(), 0);
            self.thread.iter_mut().for_each(|thread| thread.stop(cx));
        } else if before.is_paused != query.is_paused {
            self.thread.iter_mut().for_each(|thread| thread.set_paused(cx, query.is_paused));
        }
    }

    pub(super) fn end(&mut self, cx: &mut Cx<'_, ()>) {
        if !std::mem::replace(&mut self.is_ending, true) {
            self.thread.iter_mut().for_each(|thread| thread.stop(cx));
        }
    }

    /// Whether a thread still runs something that the catalogue no longer has.
    pub(super) fn is_outdated(&self) -> bool {
        self.thread.is_some() && (self.is_ending || self.revision != self.query.revision)
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        match &self.thread {
            Some(thread) if thread.result().is_some() => Some(Timestamp::default()),
            Some(thread) => thread.next_deadline(),
            None => {
                Some(self.start_at).filter(|_| !self.is_ending && !self.is_quarantined && !self.is_denied)
            }
        }
    }

    /// Returns whether a thread has ended. Its answers must have been taken.
    pub(super) fn advance(&mut self, cx: &mut Cx<'_, ()>, config: &Config, skips_by_default: bool) -> bool {
        self.check_owner(cx);
        self.follow_rejection_rule(cx, config, skips_by_default);
        self.report_rejections(cx, config);

        let result = self.thread.as_ref().and_then(StreamThread::result);
        if let Some(result) = &result {
            self.earlier = self.totals(config);
            let is_recurring = self.thread.as_ref().is_some_and(StreamThread::is_failure_recurring);
            self.thread.take().into_iter().for_each(|thread| thread.close(cx));
            if let Err(reason) = result
                && !self.is_ending
            {
                self.on_failure(cx, config, reason, is_recurring);
            }
        }
        if !config.runs_queries && !self.is_quarantined {
            self.quarantine(cx, "klamm.sql.queries.run is false on this server");
        }
        if self.thread.is_none()
            && !self.is_ending
            && !self.is_quarantined
            && !self.is_denied
            && self.start_at <= cx.now.monotonic
        {
            (self.revision, self.started_at) = (self.query.revision, cx.now.monotonic);
            match isolate(|| self.start(cx, config)).unwrap_or_else(|panic| Err(panic.to_string())) {
                Ok(thread) => {
                    (self.thread, self.rejection_rule) = (Some(thread), None);
                    self.follow_rejection_rule(cx, config, skips_by_default);
                }
                Err(reason) => self.on_failure(cx, config, &reason, true),
            }
        }
        result.is_some()
    }

    /// A failed query counts as running again when its new thread has got past its first commit interval.
    pub(super) fn sample(&mut self, now: Timestamp, config: &Config) {
        let interval_ms = self.query.settings.number("commit.interval.ms").unwrap_or(0).min(RECOVERY_MS);
        let is_running = self.thread.as_ref().is_some_and(|thread| thread.state() == State::Running);
        self.has_failed &= self.is_denied
            || self.is_holding
            || !is_running
            || now < self.started_at.after_ms(interval_ms + 1_000);
        self.samples.add(now, self.totals(config));
    }

    pub(super) fn report(&self, now: Timestamp, config: &Config) -> Report {
        let statistics = self.samples.with_rates(now, self.totals(config));
        Report {
            has_failed: self.has_failed,
            is_quarantined: self.is_quarantined,
            errors: self.errors.clone(),
            statistics,
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.has_failed
    }

    pub(super) fn is_quarantined(&self) -> bool {
        self.is_quarantined
    }

    /// A thread that is being replaced gets the new settings too, so that it can commit, and its successor repeats nothing.
    fn follow_rejection_rule(&mut self, cx: &mut Cx<'_, ()>, config: &Config, skips_by_default: bool) {
        let rule = (self.query.revision, skips_by_default);
        if self.rejection_rule.replace(rule) == Some(rule) {
            return;
        }

        let skips =
            self.query.settings.get(FAILS_ON_REJECTION).map_or(skips_by_default, |fails| fails == "false");
        let size = config.thread_config(self.group.clone(), &self.query.settings).producer.max_request_size;
        match &mut self.thread {
            Some(thread) => thread.survive_rejections(cx, skips, size),
            None if skips && self.was_rejected => {
                (self.start_at, self.recurrences, self.is_quarantined) = Default::default()
            }
            None => {}
        }
    }

    fn report_rejections(&mut self, cx: &mut Cx<'_, ()>, config: &Config) {
        for (topic, reason) in self.thread.as_mut().map(StreamThread::take_skipped).unwrap_or_default() {
            self.skipped += 1;
            if self.skipped.is_power_of_two() {
                let event = Event::warn("result skipped").with("query", self.query.id.clone());
                cx.observe(event.with("reason", reason.clone()).with("total", self.skipped));
            }
            if config.processing_topic() != Some(topic) {
                self.unlogged.push(ProcessingLog::production_error(&self.query.id, &reason, cx.now.wall_ms));
            }
        }

        let held = self.thread.as_ref().and_then(StreamThread::held_record);
        if let (false, Some(reason)) = (std::mem::replace(&mut self.is_holding, held.is_some()), held) {
            self.has_failed = true;
            self.add_write_error(cx, &reason);
            cx.observe(
                Event::warn("query waits with a rejected result")
                    .with("query", self.query.id.clone())
                    .with("reason", reason),
            );
        }
    }

    fn add_write_error(&mut self, cx: &Cx<'_, ()>, reason: &str) {
        self.add_error(cx, &format!("{reason}. {WAYS_OUT}"));
        self.unlogged.push(ProcessingLog::production_error(&self.query.id, reason, cx.now.wall_ms));
    }

    fn check_owner(&mut self, cx: &mut Cx<'_, ()>) {
        let version = cx.acls.as_ref().map_or(0, |acls| acls.version);
        if self.checked.replace(version) == Some(version) {
            return;
        }
        let denial = self.owner.as_ref().and_then(|owner| {
            Some((
                owner.principal(),
                crate::permissions::check_owner(cx.acls.as_ref(), owner, &self.query).err()?,
            ))
        });
        let (false, Some((owner, reason))) =
            (std::mem::replace(&mut self.is_denied, denial.is_some()), denial)
        else {
            return;
        };

        // The permission may be newer than this task's ACLs.
        cx.acls.iter_mut().for_each(|acls| acls.wants_refresh = true);
        self.thread.iter_mut().for_each(|thread| thread.stop(cx));
        self.has_failed = true;
        self.add_error(cx, &reason);
        cx.audit(Entry {
            service: "sql".into(),
            principal: owner.to_string().into(),
            action: "RUN".into(),
            detail: self.query.id.as_str().into(),
            outcome: Outcome::Denied,
            reason: reason.into(),
            ..Entry::default()
        });
    }

    fn totals(&self, config: &Config) -> Statistics {
        let mut totals = self.earlier;
        if let Some(own) = self.thread.as_ref().map(StreamThread::totals) {
            let written =
                |topic: Option<&str>| topic.and_then(|it| own.written.get(it)).copied().unwrap_or(0);
            totals.consumed_total += own.consumed;
            totals.produced_total += written(self.query.sink.as_ref().map(|sink| &*sink.topic));
            totals.failed_total += written(config.processing_topic().as_deref());
        }
        totals
    }

    fn start(&self, cx: &mut Cx<'_, ()>, config: &Config) -> Result<StreamThread, String> {
        let log = config.processing_log();
        let topology = self.query.topology(&log).map_err(|error| error.to_string())?;
        let mut settings = config.thread_config(self.group.clone(), &self.query.settings);
        settings.registry = config.registry_for(self.owner.as_ref());
        settings.task = self.query.task_config(&log, settings.task);
        let budget = &mut settings.task.budget;
        budget.cache_bytes = budget.cache_bytes.div_ceil(cx.instance.tasks);
        budget.memory_bytes = budget.memory_bytes.div_ceil(cx.instance.tasks);
        settings.key_prefix = wipe::persistent_prefix(&self.group).into();
        settings.isolates_panics = !config.has_flaw(Flaw::QueryPanicEndsServer);
        settings.injects_panic =
            self.query.sink.as_ref().is_some_and(|sink| config.panicking_sink.as_ref() == Some(&sink.topic));
        let start = |(topic, partition, offset): &Start| {
            (TopicPartition { topic: topic.clone(), partition: *partition }, *offset)
        };
        settings.start_offsets = self.starts.iter().map(start).collect();
        if config.has_flaw(Flaw::StartOffsetsForgotten)
            && !std::mem::take(&mut settings.start_offsets).is_empty()
        {
            settings.consumer.auto_offset_reset = klamm_client::consumer::OffsetReset::Latest;
        }
        if config.has_flaw(Flaw::GuaranteeForgotten) && self.is_restored {
            settings.guarantee = Guarantee::AtLeastOnce;
        }
        if config.has_flaw(Flaw::PullReadsUncommitted) {
            settings.flaw = Some(klamm_streams_runtime::Flaw::QueryReadsUncommitted);
        }
        let mut thread = StreamThread::new(cx, &topology, settings)?;
        thread.set_paused(cx, self.query.is_paused);
        Ok(thread)
    }

    fn on_failure(&mut self, cx: &mut Cx<'_, ()>, config: &Config, reason: &str, is_recurring: bool) {
        let now = cx.now.monotonic;
        if self.started_at.after_ms(RECOVERY_MS) <= now {
            self.failures = 0;
            self.recurrences = 0;
        }
        let backoff = Backoff::new(config.retry_initial_ms, config.retry_max_ms);
        let wait_ms = backoff.delay_ms(self.failures + 1, cx.rng).min(config.retry_max_ms.into());
        (self.start_at, self.failures, self.has_failed) =
            (now.after_ms(wait_ms.max(1)), self.failures + 1, true);
        self.was_rejected = reason.starts_with(WRITE_FAILURE);
        match self.was_rejected {
            true => self.add_write_error(cx, reason),
            false => self.add_error(cx, reason),
        }
        let event = Event::warn("query failed").with("query", self.query.id.clone());
        cx.observe(event.with("reason", reason.to_owned()).with("retry_ms", wait_ms));

        self.recurrences += u32::from(is_recurring);
        if self.recurrences >= RECURRENCES_MAX && !config.has_flaw(Flaw::QuarantineOmitted) {
            let advice = "TERMINATE or replace it, or PAUSE and RESUME it to try again";
            self.quarantine(
                cx,
                &format!("it has failed {RECURRENCES_MAX} times in a row ({reason}). {advice}"),
            );
        }
    }

    fn quarantine(&mut self, cx: &mut Cx<'_, ()>, reason: &str) {
        assert!(self.thread.is_none(), "a quarantined query does not run");
        (self.is_quarantined, self.has_failed) = (true, true);
        self.add_error(cx, &format!("the query is quarantined, because {reason}"));

        let event = Event::warn("query quarantined").with("query", self.query.id.clone());
        cx.observe(event.with("reason", reason.to_owned()));
    }

    fn add_error(&mut self, cx: &Cx<'_, ()>, message: &str) {
        if self.errors.len() == ERRORS_MAX {
            self.errors.remove(0);
        }
        self.errors.push(QueryError {
            timestamp: cx.now.wall_ms,
            error_message: message.into(),
            kind: "UNKNOWN".into(),
        });
        self.unlogged.push(ProcessingLog::query_error(&self.query.id, message, cx.now.wall_ms));
    }
}
