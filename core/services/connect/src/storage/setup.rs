//! The first steps of a worker: it learns the cluster's id, and creates and checks its internal topics.

use std::collections::VecDeque;

use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminOutcome, AdminReply, ApiError, CallId, ConfigEntry, ConfigResource,
    ConfigResourceType,
};
use klamm_connect_api::{Cx, Input};
use klamm_service::{Client, ClientSpec, Event, Timestamp, UnknownCluster, earliest};
use klamm_wire::{ErrorCode, Str};

use crate::config::{Distributed, WorkerConfig};

const CALL_TIMEOUT_MS: u32 = 15_000;
const RETRY_MS: i64 = 250;

enum Problem {
    Temporary(String),
    Fatal(String),
}

#[derive(Clone, Debug)]
pub(crate) struct Setup {
    admin: Client<Admin>,
    /// The first one is running, or waits for its retry.
    calls: VecDeque<AdminCall>,
    send_at: Option<Timestamp>,
    cluster_id: Str,
    last_problem: String,
}

impl Setup {
    pub(crate) fn new(cx: &mut Cx<'_>, config: &WorkerConfig) -> Result<Self, UnknownCluster> {
        let admin = Client::open(cx, ClientSpec::cluster(config.cluster.clone()), |cluster, rng| {
            Admin::new(cluster, CALL_TIMEOUT_MS, rng)
        })?;
        let mut calls = VecDeque::from([AdminCall::DescribeCluster]);
        if let Some(Distributed { config_topic, status_topic, .. }) = &config.distributed {
            let mut topics = vec![config_topic.clone(), status_topic.clone()];
            topics.extend(config.runner.offsets_topic());
            let resource =
                |name: &Str| ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() };
            let resources = topics.iter().map(|topic| resource(&topic.name)).collect();
            calls.push_back(AdminCall::CreateTopics(topics, false));
            calls.push_back(AdminCall::DescribeTopics(Some(vec![config_topic.name.clone()])));
            calls.push_back(AdminCall::DescribeConfigs(resources));
        }
        let send_at = Some(Timestamp::default());
        Ok(Self { admin, calls, send_at, cluster_id: Str::default(), last_problem: String::new() })
    }

    /// Gives the cluster's id when the setup is complete, or why the worker cannot start.
    pub(crate) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Option<Result<Str, String>> {
        self.admin.drive(cx, input);
        if let Some(refusal) = self.admin.take_refusal() {
            self.report(cx, format!("authentication failed: {refusal}"));
        }
        while let Some(AdminOutcome::Done(_, reply)) = self.admin.outcome() {
            match reply.map_err(|error| Problem::Temporary(error.to_string())).and_then(|it| self.check(it)) {
                Ok(()) => {
                    self.calls.pop_front();
                    self.send_at = Some(cx.now.monotonic);
                }
                Err(Problem::Temporary(reason)) => {
                    self.report(cx, reason);
                    self.send_at = Some(cx.now.monotonic.after_ms(RETRY_MS));
                }
                Err(Problem::Fatal(reason)) => return Some(Err(reason)),
            }
        }
        let Some(call) = self.calls.front() else { return Some(Ok(self.cluster_id.clone())) };
        if self.send_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.admin.command(cx, AdminCommand::Call(CallId(0), call.clone()));
        }
        None
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.admin.next_deadline(), self.send_at])
    }

    pub(crate) fn close(self, cx: &mut Cx<'_>) {
        self.admin.close(cx);
    }

    fn check(&mut self, reply: AdminReply) -> Result<(), Problem> {
        match reply {
            AdminReply::Cluster(cluster) => {
                self.cluster_id = cluster.cluster_id;
                Ok(())
            }
            AdminReply::TopicsCreated(topics) => {
                topics.into_iter().try_for_each(|(name, result)| result.err().map_or(Ok(()), |it| not_created(&name, &it)))
            }
            AdminReply::Topics(topics) => topics.into_iter().try_for_each(|(name, result)| {
                let topic = result.map_err(|error| Problem::Temporary(format!("cannot describe the topic {name}: {error}")))?;
                match topic.partitions.len() {
                    ..=1 => Ok(()),
                    count => Err(Problem::Fatal(format!(
                        "config.storage.topic must have one partition, but {name} has {count}: choose another topic"
                    ))),
                }
            }),
            // As in Kafka, a worker that may not read the settings starts without this check.
            AdminReply::Configs(topics) => topics
                .into_iter()
                .try_for_each(|(topic, result)| check_compacted(&topic.name, &result.unwrap_or_default())),
            _ => Ok(()),
        }
    }

    fn report(&mut self, cx: &mut Cx<'_>, reason: String) {
        if reason != self.last_problem {
            cx.observe(Event::warn("the worker cannot start yet").with("reason", reason.as_str()));
            self.last_problem = reason;
        }
    }
}

fn not_created(name: &str, error: &ApiError) -> Result<(), Problem> {
    let failure = format!("cannot create the topic {name}: {error}");
    match error.code {
        // A worker without this permission uses topics that an operator has created.
        ErrorCode::TOPIC_ALREADY_EXISTS
        | ErrorCode::TOPIC_AUTHORIZATION_FAILED
        | ErrorCode::CLUSTER_AUTHORIZATION_FAILED => Ok(()),
        ErrorCode::INVALID_REPLICATION_FACTOR => Err(Problem::Temporary(format!(
            "{failure}; start more brokers, or lower {{config,status,offset}}.storage.replication.factor"
        ))),
        ErrorCode::INVALID_TOPIC_EXCEPTION
        | ErrorCode::INVALID_CONFIG
        | ErrorCode::INVALID_PARTITIONS
        | ErrorCode::POLICY_VIOLATION => Err(Problem::Fatal(failure)),
        _ => Err(Problem::Temporary(failure)),
    }
}

fn check_compacted(name: &str, entries: &[ConfigEntry]) -> Result<(), Problem> {
    let policy = entries.iter().find(|entry| &*entry.name == "cleanup.policy");
    match policy.and_then(|entry| entry.value.as_deref()) {
        Some(policy) if policy.trim() != "compact" => Err(Problem::Fatal(format!(
            "the internal topic {name} has cleanup.policy={policy}, which can delete its records: set cleanup.policy=compact"
        ))),
        _ => Ok(()),
    }
}
