//! What happens to a record that cannot be processed: `errors.retry.*`, `errors.tolerance` and `errors.log.*`.

use klamm_connect_api::{Cx, Error, Settings, TaskId};
use klamm_connect_transforms::Failure;
use klamm_service::{Backoff, Event, Metrics, Rng, Timestamp};

const FIRST_DELAY_MS: u32 = 300;

/// Why one record cannot be processed.
#[derive(Clone, Debug)]
pub(crate) struct Problem {
    /// The name of the step in Kafka's `Stage`.
    pub(crate) stage: &'static str,
    /// The class that executed it.
    pub(crate) class: String,
    pub(crate) error: Error,
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        Self { stage: failure.stage.name(), class: failure.class.into(), error: failure.error }
    }
}

/// The retries of the current record.
#[derive(Clone, Copy, Debug)]
struct Retries {
    since: Timestamp,
    backoff: Backoff,
    next: Option<Timestamp>,
}

#[derive(Clone, Debug)]
pub(crate) struct ErrorPolicy {
    id: TaskId,
    tolerates: bool,
    /// Negative for no limit.
    retry_timeout_ms: i64,
    delay_max_ms: u32,
    logs: bool,
    logs_position: bool,
    retries: Option<Retries>,
    failures: u64,
    errors: u64,
    retried: u64,
}

impl ErrorPolicy {
    pub(crate) fn new(id: TaskId, values: &Settings) -> Self {
        Self {
            id,
            tolerates: values.is("errors.tolerance", "all"),
            retry_timeout_ms: values.integer("errors.retry.timeout").unwrap_or(0),
            delay_max_ms: values
                .integer("errors.retry.delay.max.ms")
                .unwrap_or(0)
                .max(1)
                .try_into()
                .unwrap_or(u32::MAX),
            logs: values.boolean("errors.log.enable"),
            logs_position: values.boolean("errors.log.include.messages"),
            retries: None,
            failures: 0,
            errors: 0,
            retried: 0,
        }
    }

    /// Whether the current record is tried again after this error. If so, it waits until [`ErrorPolicy::next_deadline`].
    pub(crate) fn retries(&mut self, now: Timestamp, rng: &mut Rng, error: &Error) -> bool {
        let backoff = Backoff::new(FIRST_DELAY_MS.min(self.delay_max_ms), self.delay_max_ms);
        let mut retries = self.retries.take().unwrap_or(Retries { since: now, backoff, next: None });
        let limit = if self.retry_timeout_ms < 0 {
            Timestamp(u64::MAX)
        } else {
            retries.since.after_ms(self.retry_timeout_ms)
        };
        if !error.is_retriable || now >= limit {
            return false;
        }
        let delay_ms = retries.backoff.fail_ms(rng).min(self.delay_max_ms.into());
        retries.next = Some(now.after_ms(delay_ms).min(limit));
        self.retries = Some(retries);
        self.failures += 1;
        self.retried += 1;
        true
    }

    /// The current record is done with, or has been dropped.
    pub(crate) fn reset(&mut self) {
        self.retries = None;
    }

    /// Ends the wait for a retry, if its time has come.
    pub(crate) fn on_time(&mut self, now: Timestamp) {
        if let Some(retries) = &mut self.retries {
            retries.next.take_if(|at| *at <= now);
        }
    }

    /// When the wait for a retry ends, while there is one.
    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        self.retries?.next
    }

    /// Gives up on a record, which `position` describes. It is skipped if the result is `Ok`.
    pub(crate) fn give_up(
        &mut self,
        cx: &mut Cx<'_>,
        problem: &Problem,
        position: impl Fn() -> String,
    ) -> Result<(), Error> {
        let Problem { stage, class, error } = problem;
        self.failures += 1;
        self.errors += 1;
        if self.logs {
            let event = Event::warn("cannot process a record").with("connector", self.id.connector.clone());
            let event = event.with("task", self.id.task).with("stage", *stage).with("class", class.as_str());
            let event = event.with("reason", error.message.as_str());
            cx.observe(if self.logs_position { event.with("record", position()) } else { event });
        }
        if self.tolerates {
            return Ok(());
        }
        let mut fatal = error.clone();
        fatal.message = format!(
            "Cannot process the record {}, at stage {stage} with {class}: {error}\nTo skip such records, set errors.tolerance=all.",
            position()
        );
        Err(fatal)
    }

    pub(crate) fn metrics(&self, labels: &[(&str, &str)], into: &mut Metrics) {
        let count_if = |holds: bool| if holds { self.errors } else { 0 };
        let mut counter = |name, help, value| into.counter(name, help, labels, value);
        counter(
            "kafka_connect_task_error_total_record_failures",
            "Failed attempts to process a record",
            self.failures,
        );
        counter(
            "kafka_connect_task_error_total_record_errors",
            "Records that could not be processed",
            self.errors,
        );
        counter(
            "kafka_connect_task_error_total_records_skipped",
            "Records skipped after an error",
            count_if(self.tolerates),
        );
        counter(
            "kafka_connect_task_error_total_errors_logged",
            "Records whose error was logged",
            count_if(self.logs),
        );
        counter("kafka_connect_task_error_total_retries", "Retries after an error", self.retried);
    }
}
