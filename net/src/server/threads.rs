//! The threads of a node: one for its logic, a few for its disk.

use std::sync::Arc;

use klamm_core::event::Event;
use tokio::sync::{mpsc, oneshot, watch};

use super::StartError;
use crate::disk::Disk;
use crate::limits::Limits;
use crate::logins::Logins;
use crate::metrics::Meters;
use crate::platform::{Files, Platform};
use crate::pump::{Arrival, Ended, Life, Pump, StateMachine};
use crate::tls::PeerTls;

/// What is known of the threads from outside.
pub(super) struct Threads {
    /// Leads to the logic thread.
    pub(super) inputs: mpsc::Sender<Arrival>,
    /// How it has ended, once all threads have.
    pub(super) ended: watch::Receiver<Option<Ended>>,
    /// Comes when the node is ready; never if it ends before.
    pub(super) ready: oneshot::Receiver<()>,
}

/// Starts the disk threads and the logic thread. The locks are held until all of them have ended.
pub(super) fn start<P: Platform, M: StateMachine>(
    platform: &P,
    machine: M,
    (disk, seed): (Disk<P>, u64),
    limits: &Limits,
    (locks, meters): (Vec<<P::Files as Files>::Lock>, Arc<Meters>),
    life: &watch::Sender<Life>,
    (logins, tls): (Logins, PeerTls),
) -> Result<Threads, StartError> {
    let fail = |error| StartError::Thread(format!("cannot start a thread: {error}"));
    let (inputs, arrivals) = mpsc::channel(limits.queued_inputs);
    let (ready, when_ready) = oneshot::channel();
    let (mut ready, observing, clock) = (Some(ready), meters.clone(), platform.clone());
    let on_event = Box::new(move |event: &Event| {
        observing.observe(event);
        observing.recent.observe(|| clock.now().wall_ms, event);
        if *event == Event::Ready
            && let Some(ready) = ready.take()
        {
            let _ = ready.send(());
        }
    });
    // Closes the disk when it is dropped, so that the threads below end even if the last one cannot start.
    let pump = Pump::new(
        platform.clone(),
        machine,
        (arrivals, inputs.downgrade()),
        disk.clone(),
        limits,
        life.subscribe(),
        on_event,
    )
    .with_journal(limits.journal, seed)
    .with_logins(logins)
    .reaching(tls)
    .metered_by(meters);
    let (working, mut all_done) = mpsc::channel::<()>(1);
    let guard = || PanicGuard { life: life.clone(), _working: working.clone() };
    for number in 0..limits.disk_threads.max(1) {
        let work = guard().during(disk.clone().work(inputs.clone()));
        platform.spawn_thread(&format!("klamm-disk-{number}"), work).map_err(fail)?;
    }
    let cleaner = guard().during(disk.compact(inputs.clone()));
    platform.spawn_thread("klamm-disk-cleaner", cleaner).map_err(fail)?;
    drop(working);
    let (end, ended) = watch::channel(None);
    let run = async move {
        let reason = pump.run().await;
        // Nothing is ever sent: the channel ends when no disk thread is left that could write.
        all_done.recv().await;
        drop(locks);
        end.send_replace(Some(reason));
    };
    platform.spawn_logic(run).map_err(fail)?;
    Ok(Threads { inputs, ended, ready: when_ready })
}

/// Held by a disk thread: an operation that is never answered must not leave the node waiting.
struct PanicGuard {
    life: watch::Sender<Life>,
    _working: mpsc::Sender<()>,
}

impl PanicGuard {
    /// Does some work, and is held until that ends.
    async fn during(self, work: impl Future<Output = ()>) {
        work.await;
    }
}

impl Drop for PanicGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.life.send_replace(Life::Panicked);
        }
    }
}
