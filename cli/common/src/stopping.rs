//! Clean shutdown of commands that hold something: a group membership, unsent records, a terminal, a partial report.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::Notify;

use crate::exit::{Exit, Failure};
use crate::logging::say;
use crate::signals::Signals;

/// Signals this close together are one request: `timeout` and a closing terminal each send two.
const SAME_REQUEST: Duration = Duration::from_millis(300);
/// How long a client may take to flush and to leave its group. Its brokers may be unreachable, or its output blocked.
const CLIENT_GRACE: Duration = Duration::from_secs(10);

/// Whether the process has received SIGINT, SIGTERM or SIGHUP. A second signal ends the process at once.
#[derive(Clone, Debug, Default)]
pub struct StopRequest {
    is_requested: Arc<AtomicBool>,
    notify: Arc<Notify>,
}

impl StopRequest {
    /// Starts to watch for signals, for a command that is a Kafka client. The process ends ten seconds after the first one
    /// at the latest.
    pub fn for_client() -> Self {
        Self::watch(Some(CLIENT_GRACE))
    }

    /// Starts to watch for signals, for a command that finishes its current work however long that takes.
    pub fn without_deadline() -> Self {
        Self::watch(None)
    }

    /// Whether a signal has arrived.
    pub fn is_requested(&self) -> bool {
        self.is_requested.load(Ordering::Acquire)
    }

    /// [`StopRequest::is_requested`] as a plain flag.
    pub fn flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.is_requested)
    }

    /// Completes when a signal has arrived.
    pub async fn requested(&self) {
        let notified = self.notify.notified();
        if !self.is_requested() {
            notified.await;
        }
    }

    /// The result of a command that is incomplete if it was stopped.
    ///
    /// # Errors
    /// A signal has arrived.
    pub fn outcome(&self) -> Result<(), Failure> {
        match self.is_requested() {
            true => Err(Failure::new(Exit::Interrupted, "stopped", "interrupted before completion")),
            false => Ok(()),
        }
    }

    /// If the handlers cannot be installed, signals keep their default action and end the process.
    fn watch(grace: Option<Duration>) -> Self {
        let request = Self::default();
        let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else {
            return request;
        };
        let signals = {
            let _context = runtime.enter();
            Signals::new()
        };
        if let Ok(signals) = signals {
            let request = request.clone();
            std::thread::spawn(move || runtime.block_on(request.relay(signals, grace)));
        }
        request
    }

    async fn relay(self, mut signals: Signals, grace: Option<Duration>) {
        signals.next().await;
        let first = Instant::now();
        self.is_requested.store(true, Ordering::Release);
        self.notify.notify_waiters();
        let second = async {
            while first.elapsed() < SAME_REQUEST {
                signals.next().await;
            }
        };
        if tokio::time::timeout(grace.unwrap_or(Duration::MAX), second).await.is_err() {
            let why =
                format!("the command did not finish within {} s of the signal", first.elapsed().as_secs());
            say(&Failure::new(Exit::Interrupted, "stopped without a clean shutdown", why).paint(false));
        }
        std::process::exit(Exit::Interrupted.code().into());
    }
}
