//! Performs the effects of one task.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Poll;

use klamm_net_client::Platform as _;
use klamm_service::{CallError, CallId, Effect, Event, Halt, Level, Now, Panic, Store, isolate};
use tokio::task::{AbortHandle, JoinSet};

use crate::error::Error;
use crate::exchanges::Exchanges;
use crate::kafka::Clients;
use crate::machine::{Call, Reply};
use crate::task::{Inbox, Mail, Shared};

/// Why a task ends.
#[derive(Debug)]
pub(crate) enum Ended {
    /// A clean halt.
    Done,
    /// The service has halted with an error, or could not be started.
    Failed(Error),
    /// The service has panicked, or has broken the contract.
    Bug(Error),
}

impl Ended {
    pub(crate) fn panicked(panic: &Panic) -> Self {
        Self::Bug(Error::Panicked(panic.message().to_owned()))
    }

    pub(crate) fn unknown_effect() -> Self {
        Self::broke_contract("it requested an effect that this host does not know")
    }

    fn broke_contract(how: &str) -> Self {
        Self::Bug(Error::Failed(format!("the service has a bug: {how}")))
    }

    pub(crate) fn into_result(self) -> Result<(), Error> {
        match self {
            Self::Done => Ok(()),
            Self::Failed(error) | Self::Bug(error) => Err(error),
        }
    }
}

/// The store, connections, exchanges and calls of a task.
pub(crate) struct Performer {
    pub(crate) shared: Arc<Shared>,
    pub(crate) index: usize,
    /// The tasks that were started together with this one.
    inboxes: Arc<[Inbox]>,
    pub(crate) store: Box<dyn Store>,
    pub(crate) clients: Clients,
    pub(crate) exchanges: Exchanges,
    pub(crate) running: JoinSet<(CallId, Result<Reply, CallError>)>,
    /// The calls whose replies the service awaits.
    pub(crate) calls: BTreeMap<CallId, AbortHandle>,
}

impl Performer {
    pub(crate) fn new(
        shared: Arc<Shared>,
        index: usize,
        inboxes: Arc<[Inbox]>,
        store: Box<dyn Store>,
    ) -> Self {
        let inbox = &inboxes[index];
        Self {
            clients: Clients::new(shared.clone(), inbox.clone()),
            exchanges: Exchanges::new(inbox.clone(), shared.client.clone(), shared.runtime.clone()),
            running: JoinSet::new(),
            calls: BTreeMap::new(),
            shared,
            index,
            inboxes,
            store,
        }
    }

    pub(crate) fn now(&self) -> Now {
        self.shared.platform.now()
    }

    pub(crate) fn perform(&mut self, effect: Effect<Call>) -> Result<(), Ended> {
        let mut performed = Ok(());
        match effect {
            Effect::OpenClient(id, spec) => performed = self.clients.open(id, spec),
            Effect::Kafka(id, effect) => performed = self.clients.perform(id, effect),
            Effect::CloseClient(id) => self.clients.close(id),
            Effect::DefineCluster(id, properties) => self.clients.define(id, *properties),
            Effect::ReleaseCluster(id) => self.clients.release(id),
            Effect::Http(id, effect) => performed = self.exchanges.perform(id, effect),
            Effect::Call(id, call) => self.start_call(id, call),
            Effect::Cancel(id) => self.calls.remove(&id).iter().for_each(AbortHandle::abort),
            Effect::Message(task, message) => {
                self.inboxes[task].send(Mail::Message(self.index, message));
            }
            Effect::Observe(event) => {
                match self.shared.audit.as_ref().zip(klamm_service::access::entry_in(&event)) {
                    Some((audit, entry)) => audit.record(entry),
                    None => log(&self.shared.name, self.index, &event),
                }
            }
            Effect::Halt(Halt::Done) => return Err(Ended::Done),
            Effect::Halt(Halt::Failed(reason)) => {
                return Err(Ended::Failed(Error::Failed(reason.to_string())));
            }
            _ => return Err(Ended::unknown_effect()),
        }
        performed.map_err(Ended::broke_contract)
    }

    /// A panic of the executor fails only this call. It may have taken effect before.
    fn start_call(&mut self, id: CallId, mut call: Call) {
        let shared = self.shared.clone();
        let isolated = std::future::poll_fn(move |context| {
            let polled = isolate(|| call.as_mut().poll(context)).unwrap_or_else(|panic| {
                shared.note_panic("a call", &panic);
                Poll::Ready(Err(CallError::Unknown(panic.to_string().into())))
            });
            polled.map(|result| (id, result))
        });
        self.calls.insert(id, self.running.spawn_on(isolated, &self.shared.runtime));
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
