//! Creates topics that are missing, and refuses those that would lose or reorder state.

use std::collections::BTreeMap;

use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminOutcome, AdminReply, ApiError, ByName, CallId, ConfigEntry,
    ConfigResource, ConfigResourceType, CreatedTopic, DescribedTopic, NewTopic,
};
use klamm_wire::ErrorCode;

use super::{ClusterAccess, SetupError, SetupStep};
use crate::{Backoff, Client, ClientId, Cx, Event, Input, Str, Timestamp, earliest};

/// A new topic is visible within milliseconds. An administrator takes minutes, and should not wait long afterwards.
const BACKOFF: Backoff = Backoff::new(50, 1_000);

/// The `cleanup.policy` that a topic must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cleanup {
    /// It is not checked.
    Any,
    /// Only `compact`.
    Compact,
    /// Only `compact`, but a policy that the client may not describe passes, as in Kafka Connect.
    CompactIfDescribable,
}

/// A topic that has to exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicSpec {
    /// How it is created.
    pub topic: NewTopic,
    /// Whether a cluster with fewer registered brokers than the replication factor uses all of them.
    pub fits_cluster: bool,
    /// Whether several partitions are an error.
    pub needs_one_partition: bool,
    /// The policy that it needs.
    pub cleanup: Cleanup,
    /// Whether a missing permission is only logged, because the service can start without the topic.
    pub is_optional: bool,
}

impl TopicSpec {
    /// Any existing topic of this name is accepted.
    pub fn new(topic: NewTopic) -> Self {
        Self {
            topic,
            fits_cluster: false,
            needs_one_partition: false,
            cleanup: Cleanup::Any,
            is_optional: false,
        }
    }

    fn has_checks(&self) -> bool {
        self.needs_one_partition || self.cleanup != Cleanup::Any
    }
}

/// The result of a [`TopicSetup`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreparedTopics {
    /// The id of the cluster.
    pub cluster_id: Str,
    configs: BTreeMap<Str, Vec<ConfigEntry>>,
}

impl PreparedTopics {
    /// A setting of a topic whose [`Cleanup`] was checked.
    pub fn config(&self, topic: &str, key: &str) -> Option<&str> {
        self.configs.get(topic)?.iter().find(|entry| &*entry.name == key)?.value.as_deref()
    }
}

/// Describes the cluster and the topics, creates the missing ones, and checks them all.
///
/// After an error it starts again with a backoff. The owner decides whether to wait for that, or to close it.
#[derive(Clone, Debug)]
pub struct TopicSetup {
    admin: Client<Admin>,
    specs: Vec<TopicSpec>,
    /// `None` after a success.
    plan: Option<Plan>,
    backoff: Backoff,
    start_at: Option<Timestamp>,
    last_call: u64,
}

impl TopicSetup {
    /// `timeout_ms` limits each request.
    pub fn new<C>(
        cx: &mut Cx<'_, C>,
        access: &ClusterAccess,
        timeout_ms: u32,
        specs: Vec<TopicSpec>,
    ) -> Self {
        let admin = access.open(cx, |cluster, rng| Admin::new(cluster, timeout_ms, rng));
        let plan = Some(Plan::new(specs.clone()));
        Self { admin, specs, plan, backoff: BACKOFF, start_at: Some(cx.now.monotonic), last_call: 0 }
    }

    /// Takes its share of an input. Returns the result of an attempt that has ended.
    pub fn drive<C, R>(
        &mut self,
        cx: &mut Cx<'_, C>,
        input: &mut Input<R>,
    ) -> Option<Result<PreparedTopics, SetupError>> {
        self.admin.drive(cx, input);
        if self.start_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.call(cx, AdminCall::DescribeCluster);
        }
        if let Some(refusal) = self.admin.take_refusal() {
            return Some(Err(SetupError::Authentication(refusal)));
        }

        let AdminOutcome::Done(_, reply) = self.admin.outcome()? else { return None };
        let plan = self.plan.as_mut().expect("only an attempt has calls");
        let next = reply.map_err(SetupError::Cluster).and_then(|reply| plan.on_reply(reply));
        plan.events.drain(..).for_each(|event| cx.observe(event));
        match next {
            Ok(Next::Call(call)) => self.call(cx, call),
            Ok(Next::Done(prepared)) => {
                self.plan = None;
                self.backoff.reset();
                return Some(Ok(prepared));
            }
            Ok(Next::Retry) | Err(_) => {
                self.start_at = Some(self.backoff.fail(cx.now.monotonic, cx.rng));
                return next.err().map(Err);
            }
        }
        None
    }

    /// Starts again after a success, for a topic that has been deleted since.
    pub fn repeat(&mut self, now: Timestamp) {
        if self.plan.is_none() {
            (self.plan, self.start_at) = (Some(Plan::new(self.specs.clone())), Some(now));
        }
    }

    /// When the service has to be woken.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.admin.next_deadline(), self.start_at])
    }

    /// The id of its client, for a service that dispatches inputs by id.
    pub fn client_id(&self) -> ClientId {
        self.admin.id()
    }

    /// Closes the connections.
    pub fn close<C>(self, cx: &mut Cx<'_, C>) {
        self.admin.close(cx);
    }

    fn call<C>(&mut self, cx: &mut Cx<'_, C>, call: AdminCall) {
        self.last_call += 1;
        self.admin.command(cx, AdminCommand::Call(CallId(self.last_call), call));
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    Call(AdminCall),
    /// Nothing is wrong, but the brokers do not agree yet.
    Retry,
    Done(PreparedTopics),
}

/// The decisions of a setup, apart from its client and its timer.
#[derive(Clone, Debug, Default)]
pub(super) struct Plan {
    /// The topics that are not known to be ready.
    specs: BTreeMap<Str, TopicSpec>,
    /// Fenced ones count: they are usually starting, and a topic keeps its replication factor for good.
    brokers: i16,
    /// Whether this attempt has sent its creations.
    has_created: bool,
    /// The topics that are created blindly, because the client may not describe them.
    hidden: Vec<Str>,
    prepared: PreparedTopics,
    pub(super) events: Vec<Event>,
}

impl Plan {
    pub(super) fn new(specs: Vec<TopicSpec>) -> Self {
        Self {
            specs: specs.into_iter().map(|spec| (spec.topic.name.clone(), spec)).collect(),
            ..Self::default()
        }
    }

    pub(super) fn on_reply(&mut self, reply: AdminReply) -> Result<Next, SetupError> {
        match reply {
            AdminReply::Cluster(cluster) => {
                self.brokers = cluster.brokers.len().try_into().unwrap_or(i16::MAX).max(1);
                (self.prepared.cluster_id, self.has_created) = (cluster.cluster_id, false);
                self.hidden.clear();
                Ok(self.describe())
            }
            AdminReply::Topics(topics) => self.on_described(topics),
            AdminReply::TopicsCreated(results) => self.on_created(results),
            AdminReply::Configs(configs) => {
                configs
                    .into_iter()
                    .try_for_each(|(resource, result)| self.on_configs(&resource.name, result))?;
                Ok(if self.specs.is_empty() { self.done() } else { Next::Retry })
            }
            _ => Ok(Next::Retry),
        }
    }

    fn done(&mut self) -> Next {
        Next::Done(std::mem::take(&mut self.prepared))
    }

    fn describe(&mut self) -> Next {
        match self.specs.is_empty() {
            true => self.done(),
            false => Next::Call(AdminCall::DescribeTopics(Some(self.specs.keys().cloned().collect()))),
        }
    }

    fn on_described(&mut self, topics: ByName<DescribedTopic>) -> Result<Next, SetupError> {
        let (mut missing, mut is_settled) =
            (Vec::new(), self.specs.keys().all(|name| topics.contains_key(name)));
        for (name, result) in topics {
            let Some(spec) = self.specs.get(&name) else { continue };
            match result.map(|topic| topic.partitions.len()) {
                Ok(0) => is_settled = false,
                Ok(count @ 2..) if spec.needs_one_partition => {
                    return Err(SetupError::Partitions(name, count));
                }
                Ok(_) if spec.cleanup == Cleanup::Any => _ = self.specs.remove(&name),
                Ok(_) => {}
                Err(error) if error.code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => missing.push(name),
                // The Create permission does not imply Describe.
                Err(error) if error.code == ErrorCode::TOPIC_AUTHORIZATION_FAILED && !spec.has_checks() => {
                    self.hidden.push(name.clone());
                    missing.push(name);
                }
                Err(error) => self.fail(&name, SetupStep::Describe, error)?,
            }
        }

        if !missing.is_empty() && !std::mem::replace(&mut self.has_created, true) {
            let topics = missing.iter().map(|name| self.new_topic(name)).collect();
            return Ok(Next::Call(AdminCall::CreateTopics(topics, false)));
        }
        if !missing.is_empty() || !is_settled {
            return Ok(Next::Retry);
        }
        if self.specs.is_empty() {
            return Ok(self.done());
        }
        let resource = |name: &Str| ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() };
        Ok(Next::Call(AdminCall::DescribeConfigs(self.specs.keys().map(resource).collect())))
    }

    fn new_topic(&self, name: &Str) -> NewTopic {
        let TopicSpec { topic, fits_cluster, .. } = &self.specs[name];
        let most = if *fits_cluster { self.brokers } else { i16::MAX };
        NewTopic { replication_factor: topic.replication_factor.min(most), ..topic.clone() }
    }

    fn on_created(&mut self, results: ByName<CreatedTopic>) -> Result<Next, SetupError> {
        for (name, result) in results {
            let Some(spec) = self.specs.get(&name) else { continue };
            let (fits_cluster, has_checks) = (spec.fits_cluster, spec.has_checks());
            match result {
                Ok(_) => self.events.push(Event::info("topic created").with("topic", name.clone())),
                Err(error) if error.code == ErrorCode::TOPIC_ALREADY_EXISTS => {}
                // All brokers are fenced, or one was unregistered after the cluster was described.
                Err(error) if error.code == ErrorCode::INVALID_REPLICATION_FACTOR && fits_cluster => {
                    return Ok(Next::Retry);
                }
                Err(error) => {
                    let is_hidden =
                        self.hidden.contains(&name) && error.code == ErrorCode::TOPIC_AUTHORIZATION_FAILED;
                    self.fail(&name, if is_hidden { SetupStep::Describe } else { SetupStep::Create }, error)?;
                }
            }
            if !has_checks {
                self.specs.remove(&name);
            }
        }
        Ok(self.describe())
    }

    fn on_configs(
        &mut self,
        name: &Str,
        result: Result<Vec<ConfigEntry>, ApiError>,
    ) -> Result<(), SetupError> {
        let Some(spec) = self.specs.get(name) else { return Ok(()) };
        match result {
            Ok(entries) => _ = self.prepared.configs.insert(name.clone(), entries),
            Err(_) if spec.cleanup == Cleanup::CompactIfDescribable => {}
            Err(error) => return self.fail(name, SetupStep::DescribeConfigs, error),
        }

        if let Some(policy) = self.prepared.config(name, "cleanup.policy")
            && policy.trim() != "compact"
        {
            return Err(SetupError::NotCompacted(name.clone(), policy.into()));
        }
        self.specs.remove(name);
        Ok(())
    }

    /// Succeeds if the service can do without the topic.
    fn fail(&mut self, name: &Str, step: SetupStep, error: ApiError) -> Result<(), SetupError> {
        let error = SetupError::of_broker(name, step, error);
        if !matches!(error, SetupError::Denied(..)) || !self.specs[name].is_optional {
            return Err(error);
        }

        self.specs.remove(name);
        self.events.push(Event::warn("starting without a topic").with("reason", error.to_string()));
        Ok(())
    }
}
