//! One state machine on its own thread: the loop that delivers its inputs and performs its effects.

use std::collections::BTreeMap;
use std::future::pending;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use klamm_client::ClientInput;
use klamm_net_client::service_health::ServiceHealth;
use klamm_net_client::{Platform as _, TokioPlatform};
use klamm_service::{
    ClusterError, ClusterId, ExchangeId, HttpInput, Input, Instance, Metrics, Panic, RequestHead, Rng,
    Secret, Store, Str, Timestamp, earliest, isolate,
};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot, watch};

use crate::definitions::Allowed;
use crate::effects::{Ended, Performer};
use crate::error::Error;
use crate::exchanges::Arrival;
use crate::kafka::{Cluster, ClusterKey};
use crate::machine::{Factory, Machine, Reply};
use crate::outgoing::Client;
use crate::supervisor::Current;

pub(crate) type OpenStore = dyn Fn(usize) -> Result<Box<dyn Store>, Error> + Send + Sync;

/// What other threads tell a task.
pub(crate) enum Mail {
    Request(Box<Arrival>),
    /// A chunk comes with its place in the window of its body.
    Part(ExchangeId, HttpInput, Option<OwnedSemaphorePermit>),
    /// Held parts of this exchange can be delivered.
    Resumed(ExchangeId),
    Token(ClusterKey, Secret),
    Defined(ClusterId, Result<Box<Cluster>, ClusterError>),
    Message(usize, Bytes),
    Metrics(oneshot::Sender<Metrics>),
    /// A [`Visit`](crate::machine::Visit).
    Visit(Box<dyn std::any::Any + Send>),
    /// A shutdown begins. `Stop` is due at this time at the latest.
    Drain(Timestamp),
    /// The rest of this request body does not fit into the memory budget.
    OverBudget(ExchangeId),
    /// The shutdown has timed out.
    Kill,
}

/// The way to a task. The limits on requests and the windows of bodies bound what waits in it.
#[derive(Clone, Debug)]
pub(crate) struct Inbox(pub(crate) mpsc::UnboundedSender<Mail>);

impl Inbox {
    /// Returns `false` if the task has ended.
    pub(crate) fn send(&self, mail: Mail) -> bool {
        self.0.send(mail).is_ok()
    }

    pub(crate) fn part(&self, id: ExchangeId, part: HttpInput) {
        self.send(Mail::Part(id, part, None));
    }
}

/// How a task is created. The functions may own a locked directory, so they are dropped before the host reports its end.
pub(crate) struct Recipe {
    pub(crate) factory: Box<Factory>,
    pub(crate) open_store: Box<OpenStore>,
}

/// What the tasks of a host have in common.
pub(crate) struct Shared {
    pub(crate) name: Str,
    pub(crate) platform: TokioPlatform,
    /// The runtime that has the sockets.
    pub(crate) runtime: Handle,
    pub(crate) clusters: Arc<BTreeMap<Str, Cluster>>,
    pub(crate) allowed: Arc<Allowed>,
    pub(crate) client: Client,
    pub(crate) access: Option<klamm_service::access::AccessConfig>,
    pub(crate) audit: Option<klamm_audit::AuditLog>,
    pub(crate) url: Option<Str>,
    pub(crate) before_request: Option<fn(&RequestHead)>,
    pub(crate) current: watch::Sender<Current>,
    /// One flag for each task.
    pub(crate) ready: watch::Sender<Vec<bool>>,
    pub(crate) health: watch::Sender<ServiceHealth>,
    /// Panics that needed no restart.
    pub(crate) panics: AtomicU64,
}

impl Shared {
    /// Reports a panic that has failed only this piece of work.
    pub(crate) fn note_panic(&self, work: &str, panic: &Panic) {
        self.panics.fetch_add(1, Ordering::Relaxed);
        tracing::error!(
            service = &*self.name,
            error = panic.message(),
            "{work} has panicked; report this as a bug"
        );
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Serving,
    /// Until this time at the latest.
    Draining(Timestamp),
    Stopping,
}

struct Task<'a> {
    service: Box<dyn Machine>,
    performer: &'a mut Performer,
    phase: Phase,
    is_ready: bool,
}

/// Runs a task on this thread until it ends. The service is dropped then, also after a panic, which may have left it inconsistent.
pub(crate) fn run(
    shared: &Arc<Shared>,
    recipe: &Recipe,
    index: usize,
    inboxes: Arc<[Inbox]>,
    mut inbox: mpsc::UnboundedReceiver<Mail>,
) -> Ended {
    let mut instance = Instance::default();
    (instance.task, instance.tasks, instance.url) = (index, inboxes.len(), shared.url.clone());
    instance.clusters =
        shared.clusters.iter().map(|(name, cluster)| (name.clone(), cluster.config.clone())).collect();

    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    let runtime = runtime.map_err(|error| crate::error::cannot_start(&error));
    let (runtime, store) = match runtime.and_then(|runtime| Ok((runtime, (recipe.open_store)(index)?))) {
        Ok(opened) => opened,
        Err(error) => {
            return_requests(inbox);
            return Ended::Failed(error);
        }
    };

    let mut performer = Performer::new(shared.clone(), index, inboxes, store);
    let served = isolate(|| {
        let service =
            (recipe.factory)(instance, Rng::new(RandomState::new().hash_one(index)), &mut performer)?;
        let task = Task { service, performer: &mut performer, phase: Phase::Serving, is_ready: false };
        Ok(runtime.block_on(task.serve(&mut inbox)))
    });
    let ended = match served {
        Ok(Ok(ended) | Err(ended)) => ended,
        Err(panic) => Ended::panicked(&panic),
    };

    // Peers and calls do not wait for the Kafka connections.
    let Performer { clients, exchanges, running, store, .. } = performer;
    shared.ready.send_modify(|ready| ready[index] = false);
    return_requests(inbox);
    match ended {
        Ended::Done => drop(exchanges),
        Ended::Failed(_) | Ended::Bug(_) => exchanges.fail(),
    }
    drop((running, store));
    runtime.block_on(clients.shut_down());
    ended
}

/// The service has not seen the requests in its inbox, so its successor can serve them.
fn return_requests(mut inbox: mpsc::UnboundedReceiver<Mail>) {
    inbox.close();
    while let Some(mail) = inbox.blocking_recv() {
        if let Mail::Request(arrival) = mail {
            arrival.give_back();
        }
    }
}

impl Task<'_> {
    async fn serve(mut self, inbox: &mut mpsc::UnboundedReceiver<Mail>) -> Ended {
        let mut step = self.deliver(Input::Start);
        loop {
            match step {
                Ok(()) => step = self.step(inbox).await,
                Err(ended) => return ended,
            }
        }
    }

    /// Waits for one event, and delivers the inputs that follow from it.
    async fn step(&mut self, inbox: &mut mpsc::UnboundedReceiver<Mail>) -> Result<(), Ended> {
        if let Some((id, token)) = self.performer.clients.next_token() {
            return self.deliver(Input::Kafka(id, ClientInput::Token(token)));
        }
        let now = self.performer.shared.platform.now().monotonic;
        let stop_at = if let Phase::Draining(at) = self.phase { Some(at) } else { None };
        if stop_at.is_some_and(|at| at <= now || !self.performer.exchanges.has_incoming()) {
            self.phase = Phase::Stopping;
            return self.deliver(Input::Stop);
        }
        let is_ready = self.phase == Phase::Serving && self.service.is_ready();
        if std::mem::replace(&mut self.is_ready, is_ready) != is_ready {
            self.performer.shared.ready.send_modify(|ready| ready[self.performer.index] = is_ready);
        }
        let (deadline, platform) =
            (earliest([self.service.next_deadline(), stop_at]), &self.performer.shared.platform);
        let wake = async {
            match deadline {
                // A timer would round up to the next millisecond.
                Some(at) if at <= now => tokio::task::coop::consume_budget().await,
                Some(at) => platform.sleep_until(at).await,
                None => pending().await,
            }
        };
        // The choice among ready branches is random, so that none of them starves.
        tokio::select! {
            Some(mail) = inbox.recv() => self.on_mail(mail),
            (id, input) = self.performer.clients.next() => self.deliver(Input::Kafka(id, input)),
            Some(joined) = self.performer.running.join_next() => match joined {
                Ok((id, result)) if self.performer.calls.remove(&id).is_some() => self.deliver(Input::Reply(id, result)),
                Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                _ => Ok(()),
            },
            () = wake => self.deliver(Input::Wake),
        }
    }

    fn on_mail(&mut self, mail: Mail) -> Result<(), Ended> {
        match mail {
            Mail::Request(arrival) if self.phase != Phase::Serving => arrival.give_back(),
            Mail::Request(arrival) => {
                let id = arrival.id;
                if let Some(head) = self.performer.exchanges.on_arrival(*arrival) {
                    if let Some(inspect) = self.performer.shared.before_request {
                        inspect(&head);
                    }
                    self.deliver_parts(id, Some(HttpInput::Request(head)))?;
                }
            }
            Mail::OverBudget(id) => {
                let closed = self.performer.exchanges.on_over_budget(id);
                self.deliver_parts(id, closed)?;
            }
            Mail::Part(id, part, place) => {
                let part = self.performer.exchanges.on_part(id, part, place);
                self.deliver_parts(id, part)?;
            }
            Mail::Resumed(id) => self.deliver_parts(id, None)?,
            Mail::Token(cluster, token) => self.performer.clients.on_token(&cluster, token),
            Mail::Defined(id, result) => {
                if let Some(result) = self.performer.clients.on_defined(id, result) {
                    self.deliver(Input::Cluster(id, result))?;
                }
            }
            Mail::Message(from, message) => self.deliver(Input::Message(from, message))?,
            Mail::Metrics(reply) => {
                let mut metrics = Metrics::default();
                // It cannot change the service, so that continues.
                match isolate(|| self.service.metrics(&mut metrics)) {
                    Ok(()) => drop(reply.send(metrics)),
                    Err(panic) => self.performer.shared.note_panic("the report of metrics", &panic),
                }
            }
            Mail::Visit(visit) => self.service.visit(self.performer, visit)?,
            // The host may stop while it drains the tasks for a restart.
            Mail::Drain(_) if self.phase != Phase::Serving => {}
            Mail::Drain(stop_at) => {
                self.phase = Phase::Draining(stop_at);
                self.deliver(Input::Drain)?;
            }
            Mail::Kill => return Err(Ended::Done),
        }
        Ok(())
    }

    fn deliver_parts(&mut self, id: ExchangeId, mut first: Option<HttpInput>) -> Result<(), Ended> {
        while let Some(part) = first.take().or_else(|| self.performer.exchanges.next_held(id)) {
            self.deliver(Input::Http(id, part))?;
        }
        Ok(())
    }

    fn deliver(&mut self, input: Input<Reply>) -> Result<(), Ended> {
        self.service.deliver(self.performer, input)
    }
}
