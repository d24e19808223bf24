//! Admin clients whose calls carry a tag, and the creation of internal topics.

use std::collections::BTreeMap;
use std::fmt::Display;

use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, ByName, CallId, DescribedTopic,
    NewTopic,
};
use klamm_connect_api::{Cx, Input};
use klamm_service::state_topic::{ClusterAccess, TopicSetup, TopicSpec};
use klamm_service::{Client, DefinedCluster, Event, Timestamp, earliest};
use klamm_wire::Str;

use crate::flow::{Flow, Side};

pub(crate) type Reply = Result<AdminReply, AdminError>;

/// An admin client for each cluster. A client connects when it is first used.
#[derive(Clone, Debug)]
pub(crate) struct Admins<T> {
    clusters: [DefinedCluster; 2],
    clients: [Option<Client<Admin>>; 2],
    timeout_ms: u32,
    calls: BTreeMap<CallId, T>,
    last_call: u64,
}

impl<T> Admins<T> {
    pub(crate) fn new(flow: &Flow, source: &DefinedCluster, target: &DefinedCluster) -> Self {
        Self {
            clusters: [source.clone(), target.clone()],
            clients: [None, None],
            timeout_ms: flow.admin_timeout_ms(),
            calls: BTreeMap::new(),
            last_call: 0,
        }
    }

    pub(crate) fn call(&mut self, cx: &mut Cx<'_>, side: Side, tag: T, call: AdminCall) {
        let (cluster, timeout_ms) = (&self.clusters[side as usize], self.timeout_ms);
        let client = self.clients[side as usize].get_or_insert_with(|| {
            Client::open_in(cx, cluster, |config, rng| Admin::new(config, timeout_ms, rng))
        });
        self.last_call += 1;
        self.calls.insert(CallId(self.last_call), tag);
        client.command(cx, AdminCommand::Call(CallId(self.last_call), call));
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        self.clients.iter_mut().flatten().for_each(|client| client.drive(cx, input));
    }

    /// The next call that has ended.
    pub(crate) fn reply(&mut self) -> Option<(T, Reply)> {
        match self.clients.iter_mut().flatten().find_map(Client::outcome)? {
            AdminOutcome::Done(id, reply) => Some((self.calls.remove(&id).expect("a call ends once"), reply)),
            AdminOutcome::Closed => None,
        }
    }

    /// The tags of the calls that are running.
    pub(crate) fn running(&self) -> impl Iterator<Item = &T> {
        self.calls.values()
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.calls.is_empty()
    }

    /// Closes the connections, for work that is done or rare.
    pub(crate) fn disconnect(&mut self, cx: &mut Cx<'_>) {
        assert!(self.is_idle(), "a call is running");
        self.clients.iter_mut().filter_map(Option::take).for_each(|client| client.close(cx));
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        earliest(self.clients.iter().flatten().map(Client::next_deadline))
    }
}

/// Logs a step that has failed, and will be repeated.
pub(crate) fn warn(cx: &mut Cx<'_>, step: &'static str, object: &str, reason: impl Display) {
    cx.observe(Event::warn(step).with("object", object).with("reason", reason.to_string()));
}

/// Why a reply is not the one that its call succeeds with.
pub(crate) fn reason(reply: &Reply) -> String {
    match reply {
        Err(error) => error.to_string(),
        Ok(AdminReply::Acls(Err(error)) | AdminReply::Changed(Err(error))) => error.to_string(),
        Ok(_) => "the broker sent an unexpected response".to_owned(),
    }
}

/// The topics that could be described.
pub(crate) fn described(topics: ByName<DescribedTopic>) -> impl Iterator<Item = (Str, DescribedTopic)> {
    topics.into_iter().filter_map(|(name, topic)| Some((name, topic.ok()?)))
}

/// Creates a topic unless it exists, however long that takes.
#[derive(Clone, Debug)]
pub(crate) struct InternalTopic {
    name: Str,
    /// `None` once the topic exists.
    setup: Option<TopicSetup>,
    last_problem: String,
}

impl InternalTopic {
    pub(crate) fn new(cx: &mut Cx<'_>, flow: &Flow, cluster: &DefinedCluster, topic: NewTopic) -> Self {
        let (name, access) = (topic.name.clone(), ClusterAccess::defined(cluster));
        let setup = TopicSetup::new(cx, &access, flow.admin_timeout_ms(), vec![TopicSpec::new(topic)]);
        Self { name, setup: Some(setup), last_problem: String::new() }
    }

    pub(crate) fn exists(&self) -> bool {
        self.setup.is_none()
    }

    pub(crate) fn handle(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        match self.setup.as_mut().and_then(|setup| setup.drive(cx, input)) {
            Some(Ok(_)) => self.setup.take().into_iter().for_each(|setup| setup.close(cx)),
            Some(Err(error)) if error.to_string() != self.last_problem => {
                self.last_problem = error.to_string();
                warn(cx, "cannot create an internal topic", &self.name, error);
            }
            _ => {}
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        self.setup.as_ref()?.next_deadline()
    }
}
