//! One state machine on its own thread: the loop that delivers its inputs and performs its effects.

use std::collections::BTreeMap;
use std::future::pending;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use klamm_client::ClientInput;
use klamm_net_client::http::Client;
use klamm_net_client::{Platform as _, TokioPlatform};
use klamm_service::{
    CallError, CallId, ClusterError, ClusterId, Cx, Effect, Environment, Event, ExchangeId, Halt, HttpInput,
    Input, Instance, Level, Metrics, Rng, Secret, Service, Store, Str, Timestamp, earliest,
};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot, watch};
use tokio::task::{AbortHandle, JoinSet};

use crate::definitions::Allowed;
use crate::error::Error;
use crate::exchanges::{Arrival, Exchanges};
use crate::kafka::{Clients, Cluster, ClusterKey};
use crate::server::shutting_down;

pub(crate) type Create<S> = dyn Fn(&mut Cx<'_, <S as Service>::Call>) -> S + Send + Sync;
pub(crate) type Execute<S> = dyn Fn(<S as Service>::Call) -> Running<<S as Service>::Reply> + Send + Sync;
pub(crate) type Visit<S> = Box<dyn FnOnce(&mut S, &mut Cx<'_, <S as Service>::Call>) + Send>;
type Running<R> = Pin<Box<dyn Future<Output = Result<R, CallError>> + Send>>;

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
    /// A [`Visit`].
    Visit(Box<dyn std::any::Any + Send>),
    /// A shutdown begins. `Stop` is due at this time at the latest.
    Drain(Timestamp),
    /// `Service::route` has panicked on another thread.
    Panic(Box<dyn std::any::Any + Send>),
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

/// What the tasks of a host have in common.
pub(crate) struct Shared {
    pub(crate) name: Str,
    pub(crate) platform: TokioPlatform,
    /// The runtime that has the sockets.
    pub(crate) runtime: Handle,
    pub(crate) clusters: Arc<BTreeMap<Str, Cluster>>,
    pub(crate) allowed: Arc<Allowed>,
    pub(crate) client: Client,
    pub(crate) inboxes: Vec<Inbox>,
    /// One flag for each task.
    pub(crate) ready: watch::Sender<Vec<bool>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Serving,
    /// Until this time at the latest.
    Draining(Timestamp),
    Stopping,
}

/// Why the loop ends: `Ok` for a clean halt.
struct Ended(Result<(), Error>);

pub(crate) struct Task<S: Service> {
    shared: Arc<Shared>,
    index: usize,
    service: S,
    environment: Environment<S::Call>,
    store: Box<dyn Store>,
    clients: Clients,
    exchanges: Exchanges,
    execute: Arc<Execute<S>>,
    running: JoinSet<(CallId, Result<S::Reply, CallError>)>,
    /// The calls whose replies the service awaits.
    calls: BTreeMap<CallId, AbortHandle>,
    phase: Phase,
    is_ready: bool,
}

impl<S: Service> Task<S> {
    pub(crate) fn new(
        shared: Arc<Shared>,
        instance: Instance,
        rng: Rng,
        mut store: Box<dyn Store>,
        create: &Create<S>,
        execute: Arc<Execute<S>>,
    ) -> Self {
        let index = instance.task;
        let inbox = &shared.inboxes[index];
        let mut environment = Environment::new(instance, rng);
        Self {
            service: create(&mut environment.cx(shared.platform.now(), &mut *store)),
            clients: Clients::new(shared.clone(), inbox.clone()),
            exchanges: Exchanges::new(inbox.clone(), shared.client.clone(), shared.runtime.clone()),
            running: JoinSet::new(),
            calls: BTreeMap::new(),
            phase: Phase::Serving,
            is_ready: false,
            shared,
            index,
            environment,
            store,
            execute,
        }
    }

    /// Runs until the service halts.
    pub(crate) async fn run(mut self, mut inbox: mpsc::UnboundedReceiver<Mail>) -> Result<(), Error> {
        let mut step = self.perform().and_then(|()| self.deliver(Input::Start));
        let result = loop {
            match step {
                Ok(()) => step = self.step(&mut inbox).await,
                Err(Ended(result)) => break result,
            }
        };
        // Peers and calls do not wait for the Kafka connections.
        drop((inbox, self.exchanges, self.running, self.store));
        self.clients.shut_down().await;
        result
    }

    /// Waits for one event, and delivers the inputs that follow from it.
    async fn step(&mut self, inbox: &mut mpsc::UnboundedReceiver<Mail>) -> Result<(), Ended> {
        if let Some((id, token)) = self.clients.next_token() {
            return self.deliver(Input::Kafka(id, ClientInput::Token(token)));
        }
        let now = self.shared.platform.now().monotonic;
        let stop_at = if let Phase::Draining(at) = self.phase { Some(at) } else { None };
        if stop_at.is_some_and(|at| at <= now || !self.exchanges.has_incoming()) {
            self.phase = Phase::Stopping;
            return self.deliver(Input::Stop);
        }
        let is_ready = self.phase == Phase::Serving && self.service.is_ready();
        if std::mem::replace(&mut self.is_ready, is_ready) != is_ready {
            self.shared.ready.send_modify(|ready| ready[self.index] = is_ready);
        }
        let (deadline, platform) = (earliest([self.service.next_deadline(), stop_at]), &self.shared.platform);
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
            (id, input) = self.clients.next() => self.deliver(Input::Kafka(id, input)),
            Some(joined) = self.running.join_next() => match joined {
                Ok((id, result)) if self.calls.remove(&id).is_some() => self.deliver(Input::Reply(id, result)),
                Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                _ => Ok(()),
            },
            () = wake => self.deliver(Input::Wake),
        }
    }

    fn on_mail(&mut self, mail: Mail) -> Result<(), Ended> {
        match mail {
            Mail::Request(arrival) if self.phase != Phase::Serving => {
                drop(arrival.responder.send(shutting_down()))
            }
            Mail::Request(arrival) => {
                let (id, request) = (arrival.id, self.exchanges.on_arrival(*arrival));
                self.deliver_parts(id, Some(request))?;
            }
            Mail::Part(id, part, place) => {
                let part = self.exchanges.on_part(id, part, place);
                self.deliver_parts(id, part)?;
            }
            Mail::Resumed(id) => self.deliver_parts(id, None)?,
            Mail::Token(cluster, token) => self.clients.on_token(&cluster, token),
            Mail::Defined(id, result) => {
                if let Some(result) = self.clients.on_defined(id, result) {
                    self.deliver(Input::Cluster(id, result))?;
                }
            }
            Mail::Message(from, message) => self.deliver(Input::Message(from, message))?,
            Mail::Metrics(reply) => {
                let mut metrics = Metrics::default();
                self.service.metrics(&mut metrics);
                let _ = reply.send(metrics);
            }
            Mail::Visit(visit) => {
                if let Ok(visit) = visit.downcast::<Visit<S>>() {
                    let now = self.shared.platform.now();
                    visit(&mut self.service, &mut self.environment.cx(now, &mut *self.store));
                    self.perform()?;
                }
            }
            Mail::Drain(stop_at) => {
                self.phase = Phase::Draining(stop_at);
                self.deliver(Input::Drain)?;
            }
            Mail::Panic(panic) => std::panic::resume_unwind(panic),
            Mail::Kill => return Err(Ended(Ok(()))),
        }
        Ok(())
    }

    fn deliver_parts(&mut self, id: ExchangeId, mut first: Option<HttpInput>) -> Result<(), Ended> {
        while let Some(part) = first.take().or_else(|| self.exchanges.next_held(id)) {
            self.deliver(Input::Http(id, part))?;
        }
        Ok(())
    }

    fn deliver(&mut self, input: Input<S::Reply>) -> Result<(), Ended> {
        self.service.handle(&mut self.environment.cx(self.shared.platform.now(), &mut *self.store), input);
        self.perform()
    }

    fn perform(&mut self) -> Result<(), Ended> {
        for effect in self.environment.take_effects() {
            let mut performed = Ok(());
            match effect {
                Effect::OpenClient(id, spec) => performed = self.clients.open(id, spec),
                Effect::Kafka(id, effect) => performed = self.clients.perform(id, effect),
                Effect::CloseClient(id) => self.clients.close(id),
                Effect::DefineCluster(id, properties) => self.clients.define(id, *properties),
                Effect::ReleaseCluster(id) => self.clients.release(id),
                Effect::Http(id, effect) => performed = self.exchanges.perform(id, effect),
                Effect::Call(id, call) => {
                    let execute = self.execute.clone();
                    let call = async move { (id, execute(call).await) };
                    self.calls.insert(id, self.running.spawn_on(call, &self.shared.runtime));
                }
                Effect::Cancel(id) => self.calls.remove(&id).iter().for_each(AbortHandle::abort),
                Effect::Message(task, message) => {
                    self.shared.inboxes[task].send(Mail::Message(self.index, message));
                }
                Effect::Observe(event) => log(&self.shared.name, self.index, &event),
                Effect::Halt(Halt::Done) => return Err(Ended(Ok(()))),
                Effect::Halt(Halt::Failed(reason)) => {
                    return Err(Ended(Err(Error::Failed(reason.to_string()))));
                }
                _ => performed = Err("it requested an effect that this host does not know"),
            }
            performed.map_err(|why| Ended(Err(Error::Failed(format!("the service has a bug: {why}")))))?;
        }
        Ok(())
    }
}

fn log(service: &str, task: usize, event: &Event) {
    // `tracing` needs the names of fields at compile time, so the event's own fields are a part of the message.
    match event.level {
        Level::Error => tracing::error!(service, task, event = event.name, "{event}"),
        Level::Warn => tracing::warn!(service, task, event = event.name, "{event}"),
        Level::Info => tracing::info!(service, task, event = event.name, "{event}"),
        _ => tracing::debug!(service, task, event = event.name, "{event}"),
    }
}
