//! `/metrics`: the host's counters, and those of the tasks.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hyper::{Method, StatusCode};
use klamm_service::{Histogram, Metrics};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use super::Server;
use crate::lock;
use crate::task::Mail;

/// Other methods share one label, so that clients cannot create time series.
const METHODS: [&str; 7] = ["DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT"];
/// A task that is busy for longer is left out of a scrape.
const TASK_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Counters {
    requests: BTreeMap<(&'static str, StatusCode), u64>,
    durations: Histogram,
}

impl Default for Counters {
    fn default() -> Self {
        Self { requests: BTreeMap::new(), durations: Histogram::new(Histogram::SECONDS) }
    }
}

impl Counters {
    pub(super) fn count(&mut self, method: &Method, status: StatusCode, duration: Duration) {
        let method = METHODS.into_iter().find(|name| *name == method.as_str()).unwrap_or("OTHER");
        *self.requests.entry((method, status)).or_default() += 1;
        self.durations.observe(duration.as_secs_f64());
    }

    fn report(&self, into: &mut Metrics) {
        for ((method, status), count) in &self.requests {
            let labels = [("method", *method), ("status", status.as_str())];
            into.counter("klamm_http_requests_total", "HTTP requests that were answered.", &labels, *count);
        }
        let help = "Time from the head of a request to the head of its response.";
        into.histogram("klamm_http_request_duration_seconds", help, &[], &self.durations);
    }
}

impl Server {
    pub(super) async fn metrics(&self) -> Metrics {
        let ask = |inbox: &crate::task::Inbox| {
            let (reply, answer) = oneshot::channel();
            inbox.send(Mail::Metrics(reply));
            answer
        };
        let answers: Vec<_> = self.shared.current.borrow().inboxes.iter().map(ask).collect();
        let (mut all, mut silent, deadline) = (Metrics::default(), 0, Instant::now() + TASK_TIMEOUT);
        for (task, answer) in answers.into_iter().enumerate() {
            match timeout_at(deadline, answer).await {
                Ok(Ok(metrics)) if self.tasks == 1 => all.merge(metrics, &[]),
                Ok(Ok(metrics)) => all.merge(metrics, &[("host_task", &task.to_string())]),
                _ => silent += 1,
            }
        }
        lock(&self.counters).report(&mut all);
        let active = self.limits.requests - self.slots.available_permits();
        for (name, help, value) in [
            ("klamm_http_connections", "Open HTTP connections.", lock(&self.connections).len()),
            ("klamm_http_active_requests", "HTTP requests in progress.", active),
            ("klamm_service_ready", "1 if all tasks are ready.", self.is_ready().into()),
            ("klamm_service_unresponsive_tasks", "Tasks whose metrics are missing from this scrape.", silent),
        ] {
            all.gauge(name, help, &[], value as f64);
        }

        let help = "Bytes of request bodies and unsent responses in the memory budget.";
        all.gauge("klamm_http_request_memory_bytes", help, &[], self.budget.used() as f64);
        let (failures, panics) =
            (self.shared.health.borrow().failures, self.shared.panics.load(Ordering::Relaxed));
        all.counter(
            "klamm_service_failures_total",
            "Failures after which the service is restarted.",
            &[],
            failures,
        );
        all.counter(
            "klamm_service_isolated_panics_total",
            "Panics in the host that needed no restart.",
            &[],
            panics,
        );
        all
    }
}
