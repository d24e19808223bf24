//! One admin client for each Kafka cluster, opened on demand.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use klamm_client::ClusterConfig;
use klamm_client::admin::{Admin, AdminCall, AdminCommand, AdminOutcome, AdminReply, CallId};
use klamm_service::{Client, ClusterProperties, Cx, Definition, Input, Secret, Timestamp, earliest};

use crate::call::Call;
use crate::kubernetes::Key;

/// A client without calls is closed after this time, so that it does not look for a deleted cluster forever.
const IDLE_MS: i64 = 30_000;
/// A call for all brokers goes to those in the client's metadata, which must soon include one that has restarted.
const METADATA_AGE_MS: u32 = 1_000;

pub(crate) type Finished = Vec<(CallId, Result<AdminReply, String>)>;

#[derive(Clone, Debug)]
struct Connection {
    cluster: Key,
    properties: Arc<ClusterProperties>,
    definition: Definition,
    client: Option<Client<Admin>>,
    /// Calls that wait for the client, and those that it has.
    queued: BTreeMap<CallId, AdminCall>,
    running: BTreeSet<CallId>,
    /// `None` after a failure, or when newer credentials exist: it takes no more calls.
    closes_at: Option<Timestamp>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Connections {
    all: Vec<Connection>,
    last_call: u64,
}

impl Connections {
    pub(crate) fn call(
        &mut self,
        cx: &mut Cx<'_, Call>,
        cluster: &Key,
        properties: &Arc<ClusterProperties>,
        call: AdminCall,
    ) -> CallId {
        for other in self.all.iter_mut().filter(|it| it.cluster == *cluster && it.properties != *properties) {
            other.closes_at = None;
        }
        let found = self.all.iter().position(|it| it.cluster == *cluster && it.closes_at.is_some());
        let index = found.unwrap_or_else(|| {
            self.all.push(Connection::new(cx, cluster, properties));
            self.all.len() - 1
        });
        self.last_call += 1;
        let (connection, id) = (&mut self.all[index], CallId(self.last_call));
        connection.closes_at = Some(cx.now.monotonic.after_ms(IDLE_MS));
        connection.queued.insert(id, call);
        connection.flush(cx);
        id
    }

    /// Gives the clients their share of an input, and returns the calls that have ended.
    pub(crate) fn drive(
        &mut self,
        cx: &mut Cx<'_, Call>,
        input: &mut Input<Secret>,
        timeout_ms: u32,
    ) -> Finished {
        let mut finished = Vec::new();
        for connection in &mut self.all {
            connection.drive(cx, input, timeout_ms, &mut finished);
        }
        let now = cx.now.monotonic;
        let is_over = |it: &mut Connection| it.is_idle() && it.closes_at.is_none_or(|at| at <= now);
        self.all.extract_if(.., is_over).for_each(|connection| connection.close(cx));
        finished
    }

    /// Gives up all calls.
    pub(crate) fn close(&mut self, cx: &mut Cx<'_, Call>) {
        self.all.drain(..).for_each(|connection| connection.close(cx));
    }

    pub(crate) fn deadline(&self) -> Option<Timestamp> {
        earliest(self.all.iter().flat_map(|it| {
            [it.client.as_ref().and_then(Client::next_deadline), it.closes_at.filter(|_| it.is_idle())]
        }))
    }
}

impl Connection {
    fn new(cx: &mut Cx<'_, Call>, cluster: &Key, properties: &Arc<ClusterProperties>) -> Self {
        Self {
            cluster: cluster.clone(),
            properties: properties.clone(),
            definition: Definition::new(cx, ClusterProperties::clone(properties)),
            client: None,
            queued: BTreeMap::new(),
            running: BTreeSet::new(),
            closes_at: None,
        }
    }

    fn is_idle(&self) -> bool {
        self.queued.is_empty() && self.running.is_empty()
    }

    fn drive(
        &mut self,
        cx: &mut Cx<'_, Call>,
        input: &mut Input<Secret>,
        timeout_ms: u32,
        finished: &mut Finished,
    ) {
        match self.definition.result(input) {
            Some(Ok(cluster)) => {
                self.client = Some(Client::open_in(cx, &cluster, |config, rng| {
                    Admin::new(
                        ClusterConfig { metadata_max_age_ms: METADATA_AGE_MS, ..config },
                        timeout_ms,
                        rng,
                    )
                }));
                self.flush(cx);
            }
            Some(Err(error)) => {
                self.closes_at = None;
                finished.extend(
                    std::mem::take(&mut self.queued).into_keys().map(|id| (id, Err(error.to_string()))),
                );
            }
            None => {}
        }
        let Some(client) = &mut self.client else { return };
        client.drive(cx, input);
        while let Some(outcome) = client.outcome() {
            let AdminOutcome::Done(id, result) = outcome else { continue };
            self.running.remove(&id);
            if result.is_err() {
                // The next call begins again at the bootstrap Service, in case the known brokers are gone.
                self.closes_at = None;
            }
            finished.push((id, result.map_err(|error| error.to_string())));
        }
    }

    fn flush(&mut self, cx: &mut Cx<'_, Call>) {
        let Some(client) = &mut self.client else { return };
        while let Some((id, call)) = self.queued.pop_first() {
            self.running.insert(id);
            client.command(cx, AdminCommand::Call(id, call));
        }
    }

    fn close(self, cx: &mut Cx<'_, Call>) {
        self.client.into_iter().for_each(|client| client.close(cx));
        self.definition.release(cx);
    }
}
