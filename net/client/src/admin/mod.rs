//! The async admin client.

mod calls;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use klamm_client::ClusterConfig;
use klamm_client::admin::{
    self as machine, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, CallId, NewTopic,
};
use klamm_wire::Str;
use tokio::sync::oneshot;

use crate::connector::{Connector, entropy};
use crate::error::{Cause, Error, Result};
use crate::health::Health;
use crate::shared::{Core, Session, Shared};

/// Manages topics, groups, configurations, ACLs, users, quotas, transactions and the cluster. Clones share the connections.
///
/// A call is routed to the right brokers and retried for `default.api.timeout.ms`. An `Err` concerns the whole call; the results of
/// single topics, groups or partitions are in the returned map. The argument and result types are in [`klamm_client::admin`].
///
/// **Cancellation:** a call starts when its future is first polled. If the future is dropped, the call still runs to its end, and
/// its result is discarded.
#[derive(Clone)]
pub struct Admin(Arc<Shared<Calls>>);

#[derive(Default)]
struct Calls {
    next_id: u64,
    running: BTreeMap<CallId, Running>,
    is_closed: bool,
}

struct Running {
    is_write: bool,
    result: oneshot::Sender<Result<AdminReply>>,
}

impl Admin {
    /// Starts a client whose calls time out after `timeout_ms`.
    pub fn new(connector: &Connector, config: ClusterConfig, timeout_ms: u32) -> Self {
        let machine = machine::Admin::new(config, timeout_ms, entropy());
        Self(Arc::new(Shared::spawn(connector, machine, Calls::default())))
    }

    /// Creates one topic. -1 selects the cluster's default number of partitions or replicas.
    ///
    /// # Errors
    /// Also if the topic exists: [`Error::code`] is `TOPIC_ALREADY_EXISTS`.
    pub async fn create_topic(
        &self,
        name: impl Into<Str>,
        partitions: i32,
        replication_factor: i16,
    ) -> Result<()> {
        let topic = NewTopic { name: name.into(), partitions, replication_factor, ..NewTopic::default() };
        for result in self.create_topics(vec![topic], false).await?.into_values() {
            result?;
        }
        Ok(())
    }

    /// Fails the calls in progress, and closes the connections of all clones.
    pub async fn close(&self) {
        self.0.close(Calls::on_abandoned).await;
    }

    async fn call(&self, call: AdminCall, is_write: bool) -> Result<AdminReply> {
        let (result, reply) = oneshot::channel();
        {
            let mut core = self.0.lock();
            core.check_open()?;
            let id = CallId(core.session.next_id);
            core.session.next_id += 1;
            core.session.running.insert(id, Running { is_write, result });
            core.command(AdminCommand::Call(id, call));
        }
        reply.await.unwrap_or_else(|_| Err(Error::closed().unknown_if(is_write)))
    }
}

impl Session for Calls {
    type Machine = machine::Admin;

    fn on_outcome(&mut self, outcome: AdminOutcome, health: &Health) {
        let AdminOutcome::Done(id, reply) = outcome else { return self.is_closed = true };
        let Some(Running { is_write, result }) = self.running.remove(&id) else { return };
        let _ = result.send(reply.map_err(|error| {
            // No call is sent before the first metadata response.
            let may_be_sent =
                matches!(error, AdminError::TimedOut(_) | AdminError::Closed) && health.has_served();
            Error::of(Cause::Admin(error), || health.outage()).unknown_if(is_write && may_be_sent)
        }));
    }

    fn on_refused(core: &mut Core<Self>, error: Error) {
        for (id, Running { is_write, result }) in std::mem::take(&mut core.session.running) {
            let _ = result.send(Err(error.clone().unknown_if(is_write && core.health.has_served())));
            core.command(AdminCommand::Conclude(id));
        }
    }

    fn on_abandoned(core: &mut Core<Self>) {
        core.command(AdminCommand::Close);
    }

    fn on_stopped(&mut self) {
        self.running.clear();
    }

    fn is_closed(&self) -> bool {
        self.is_closed
    }
}

impl fmt::Debug for Admin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Admin").finish_non_exhaustive()
    }
}
