//! Starts the tasks of a host, restarts them after a failure, and stops them.
//!
//! **Invariant:** the tasks of one start have all ended before those of the next begin, so two never use the same store.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::time::Duration;

use klamm_net_client::Platform as _;
use klamm_service::{Backoff, Rng, isolate};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::effects::Ended;
use crate::error::{Error, cannot_start};
use crate::server::Phase;
use crate::task::{self, Inbox, Mail, Recipe, Shared};

/// The first restart is hardly noticed, and a service whose cause of failure has gone is back within seconds.
const BACKOFF: Backoff = Backoff::new(100, 10_000);
/// A service that has run for this long is not in a loop of failures, and gets the first delay again.
const STABLE: Duration = Duration::from_secs(60);
/// Requests wait for a delay up to this long, and as long again for the new tasks to become ready. Clients wait longer by default.
pub(crate) const HOLD: Duration = Duration::from_secs(3);

/// Which failures a host survives by creating all its tasks again. Its listeners stay open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Restart {
    /// The host stops with the error.
    #[default]
    Never,
    /// A panic, or an effect that breaks the contract. A service that halts still stops the host.
    AfterBug,
    /// Whatever ends a task before the shutdown.
    Always,
}

/// The newest tasks of a host.
#[derive(Clone, Debug)]
pub(crate) struct Current {
    pub(crate) inboxes: Arc<[Inbox]>,
    pub(crate) intake: Intake,
}

/// What happens to a new request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Intake {
    /// It is delivered.
    Open,
    /// It waits for a restart.
    Held,
    /// It is refused, because the restart is too far away.
    Down,
    /// It is refused, because the host stops.
    Closed,
}

pub(crate) struct Supervisor {
    pub(crate) shared: Arc<Shared>,
    pub(crate) recipe: Arc<Recipe>,
    pub(crate) tasks: usize,
    pub(crate) restart: Restart,
    pub(crate) before_restart: Box<dyn Fn() + Send + Sync>,
    pub(crate) shutdown_timeout: Duration,
    pub(crate) phase: watch::Sender<Phase>,
}

/// The tasks of one start.
pub(crate) struct Running {
    inboxes: Arc<[Inbox]>,
    /// Each task reports exactly once.
    reports: mpsc::UnboundedReceiver<Ended>,
    count: usize,
    since: Instant,
    /// The first error of a task that has ended.
    result: Result<(), Error>,
}

impl Supervisor {
    /// Starts each task on a thread of its own.
    pub(crate) fn start(&self, intake: Intake) -> Running {
        let channels = (0..self.tasks).map(|_| mpsc::unbounded_channel());
        let (inboxes, receivers): (Vec<_>, Vec<_>) =
            channels.map(|(sender, receiver)| (Inbox(sender), receiver)).unzip();
        let inboxes: Arc<[Inbox]> = inboxes.into();

        let (report, reports) = mpsc::unbounded_channel();
        for (index, inbox) in receivers.into_iter().enumerate() {
            let (shared, inboxes, own) = (self.shared.clone(), inboxes.clone(), report.clone());
            let recipe = self.recipe.clone();
            let thread = std::thread::Builder::new().name(format!("{}-{index}", shared.name));
            let spawned = thread.spawn(move || {
                let ended = isolate(|| task::run(&shared, &recipe, index, inboxes, inbox));
                drop(recipe);
                let _ = own.send(ended.unwrap_or_else(|panic| Ended::panicked(&panic)));
            });
            if let Err(error) = spawned {
                let _ = report.send(Ended::Failed(cannot_start(&error)));
            }
        }

        self.shared.current.send_replace(Current { inboxes: inboxes.clone(), intake });
        Running { inboxes, reports, count: self.tasks, since: Instant::now(), result: Ok(()) }
    }

    /// Runs until `stopped` completes or the service ends for good, and then shuts down.
    pub(crate) async fn run(self, mut running: Running, stopped: oneshot::Receiver<()>) -> Result<(), Error> {
        tokio::select! {
            () = self.keep_running(&mut running) => {}
            _ = stopped => {}
        }

        self.set_intake(Intake::Closed);
        self.phase.send_replace(Phase::Draining);
        self.drain(&running);
        let _ = timeout(self.shutdown_timeout, async {
            running.join().await;
            // Each listener and each connection holds a receiver.
            self.phase.closed().await;
        })
        .await;

        self.phase.send_replace(Phase::Closed);
        running.kill();
        self.phase.closed().await;
        running.result?;
        if running.count == 0 { Ok(()) } else { Err(Error::ShutdownTimedOut(self.shutdown_timeout)) }
    }

    /// Returns when a task has ended and no restart follows. Cancellation-safe: `running` always has the newest tasks.
    async fn keep_running(&self, running: &mut Running) {
        let (mut backoff, mut rng) = (BACKOFF, Rng::new(RandomState::new().hash_one(self.tasks)));
        loop {
            let since = running.since;
            let ended = tokio::select! {
                ended = running.next() => ended,
                never = self.note_recovery(since) => match never {},
            };
            let is_bug = matches!(ended, Ended::Bug(_));
            if self.restart == Restart::Never || self.restart == Restart::AfterBug && !is_bug {
                running.result = ended.into_result();
                return;
            }

            if since.elapsed() >= STABLE {
                backoff.reset();
            }
            let delay = Duration::from_millis(backoff.fail_ms(&mut rng).unsigned_abs());
            self.note_failure(ended, delay);

            // The other tasks finish their requests first.
            self.drain(running);
            if timeout(self.shutdown_timeout, running.join()).await.is_err() {
                running.kill();
                running.join().await;
            }
            running.result = Ok(());

            sleep(delay).await;
            (self.before_restart)();
            *running = self.start(Intake::Held);
        }
    }

    fn note_failure(&self, ended: Ended, delay: Duration) {
        let error =
            ended.into_result().err().map_or("it has stopped by itself".into(), |error| error.to_string());
        let (service, delay_ms) = (&*self.shared.name, delay.as_millis());
        tracing::error!(service, error, delay_ms, "the service has failed, and will be restarted");

        self.shared
            .health
            .send_modify(|health| (health.is_down, health.failures) = (true, health.failures + 1));
        self.set_intake(if delay <= HOLD { Intake::Held } else { Intake::Down });
    }

    /// Waits until restarted tasks are ready. Requests reach them earlier if that takes long, because they may need some to get there.
    async fn note_recovery(&self, since: Instant) -> std::convert::Infallible {
        if self.shared.health.borrow().is_down {
            let mut ready = self.shared.ready.subscribe();
            let mut all_ready =
                std::pin::pin!(async move { ready.wait_for(|tasks| !tasks.contains(&false)).await.is_ok() });
            if timeout_at(since + HOLD, all_ready.as_mut()).await.is_err() {
                self.set_intake(Intake::Open);
                all_ready.await;
            }

            self.shared.health.send_modify(|health| health.is_down = false);
            self.set_intake(Intake::Open);
            tracing::warn!(service = &*self.shared.name, "the service is ready again");
        }
        std::future::pending().await
    }

    fn drain(&self, running: &Running) {
        self.shared.ready.send_modify(|ready| ready.fill(false));
        let stop_at = self.shared.platform.now().monotonic.after(self.shutdown_timeout / 2);
        running.inboxes.iter().for_each(|inbox| _ = inbox.send(Mail::Drain(stop_at)));
    }

    fn set_intake(&self, intake: Intake) {
        self.shared.current.send_modify(|current| current.intake = intake);
    }
}

impl Running {
    /// Waits until one more task has ended. Cancellation-safe.
    async fn next(&mut self) -> Ended {
        assert!(self.count > 0, "all tasks have ended");
        let ended = self.reports.recv().await.expect("each task reports its end");
        self.count -= 1;
        ended
    }

    /// Waits until all tasks have ended. Cancellation-safe.
    async fn join(&mut self) {
        while self.count > 0 {
            let ended = self.next().await;
            self.result = self.result.clone().and(ended.into_result());
        }
    }

    fn kill(&self) {
        self.inboxes.iter().for_each(|inbox| _ = inbox.send(Mail::Kill));
    }
}
