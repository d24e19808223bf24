//! Creates the topic if it is missing, and refuses one that would lose schemas.

use std::collections::BTreeMap;

use klamm_client::admin::{
    Admin, AdminCall, AdminCommand, AdminError, AdminOutcome, AdminReply, ApiError, CallId, ConfigEntry,
    ConfigResource, ConfigResourceType, NewTopic,
};
use klamm_client::{ClusterConfig, ErrorClass};
use klamm_service::{Client, Cx, Event, Input, Str, Timestamp, earliest};
use klamm_wire::ErrorCode;

use crate::config::RegistryConfig;

/// `max.message.bytes` of a new topic: the largest schema fits, with the escapes of JSON.
const MESSAGE_BYTES: usize = 4 << 20;
const RETRY_MS: i64 = 100;

/// What the registry needs to know about its topic.
#[derive(Clone, Debug, Default)]
pub(super) struct TopicFacts {
    pub(super) cluster_id: Str,
    pub(super) message_bytes_max: usize,
}

enum Step {
    Call(AdminCall),
    Retry,
    Done(Result<TopicFacts, String>),
}

/// Describes the cluster, then the topic, then its configuration. Any passing error starts it again.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    admin: Client<Admin>,
    cluster_id: Str,
    brokers: usize,
    start_at: Option<Timestamp>,
}

impl Setup {
    pub(super) fn new(cx: &mut Cx<'_, ()>, config: &RegistryConfig) -> Self {
        let timeout_ms = config.kafka_timeout_ms();
        let admin = Client::new(cx, |cluster, rng| Admin::new(bounded(cluster, config), timeout_ms, rng));
        Self { admin, cluster_id: Str::default(), brokers: 1, start_at: Some(cx.now.monotonic) }
    }

    /// Returns the result once there is one. An error is final.
    pub(super) fn drive(
        &mut self,
        cx: &mut Cx<'_, ()>,
        input: &mut Input<()>,
        config: &RegistryConfig,
    ) -> Option<Result<TopicFacts, String>> {
        self.admin.drive(cx, input);
        if let Some(refusal) = self.admin.take_refusal() {
            return Some(Err(format!("authentication with Kafka failed: {refusal}")));
        }
        if self.start_at.take_if(|at| *at <= cx.now.monotonic).is_some() {
            self.admin.command(cx, AdminCommand::Call(CallId(0), AdminCall::DescribeCluster));
        }
        while let Some(AdminOutcome::Done(CallId(last), result)) = self.admin.outcome() {
            match self.on_result(cx, result, config) {
                Step::Call(call) => self.admin.command(cx, AdminCommand::Call(CallId(last + 1), call)),
                Step::Retry => self.start_at = Some(cx.now.monotonic.after_ms(RETRY_MS)),
                Step::Done(result) => return Some(result),
            }
        }
        None
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.admin.next_deadline(), self.start_at])
    }

    pub(super) fn close(self, cx: &mut Cx<'_, ()>) {
        self.admin.close(cx);
    }

    fn on_result(
        &mut self,
        cx: &mut Cx<'_, ()>,
        result: Result<AdminReply, AdminError>,
        config: &RegistryConfig,
    ) -> Step {
        let topic = &config.topic;
        let describe = || Step::Call(AdminCall::DescribeTopics(Some(vec![topic.clone()])));
        match result {
            Ok(AdminReply::Cluster(cluster)) => {
                (self.cluster_id, self.brokers) = (cluster.cluster_id, cluster.brokers.len());
                describe()
            }
            Ok(AdminReply::Topics(mut topics)) => match topics.remove(topic) {
                Some(Ok(described)) => check_partitions(topic, described.partitions.len()),
                Some(Err(error)) if error.code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {
                    self.create(cx, config)
                }
                Some(Err(error)) => failed("describe", topic, &error),
                None => Step::Retry,
            },
            Ok(AdminReply::TopicsCreated(mut topics)) => match topics.remove(topic) {
                Some(Ok(_)) => describe(),
                Some(Err(error)) => failed("create", topic, &error),
                None => Step::Retry,
            },
            Ok(AdminReply::Configs(configs)) => match configs.into_values().next() {
                Some(Ok(entries)) => Step::Done(self.check_configs(topic, &entries)),
                Some(Err(error)) => failed("describe the configuration of", topic, &error),
                None => Step::Retry,
            },
            Ok(_) => Step::Retry,
            Err(error @ AdminError::TimedOut(_)) => {
                cx.observe(Event::warn("waiting for Kafka").with("reason", error.to_string()));
                Step::Retry
            }
            Err(error) => Step::Done(Err(format!("cannot check the topic {topic}: {error}"))),
        }
    }

    fn create(&self, cx: &mut Cx<'_, ()>, config: &RegistryConfig) -> Step {
        let replication_factor =
            config.replication_factor.min(self.brokers.try_into().unwrap_or(i16::MAX)).max(1);
        let mut configs = BTreeMap::from([("max.message.bytes".into(), MESSAGE_BYTES.to_string().into())]);
        configs.extend(config.topic_configs.clone());
        configs.insert("cleanup.policy".into(), "compact".into());
        let event = Event::info("creating the schemas topic").with("topic", config.topic.clone());
        cx.observe(event.with("replication_factor", i32::from(replication_factor)));
        let topic = NewTopic {
            name: config.topic.clone(),
            partitions: 1,
            replication_factor,
            configs,
            ..NewTopic::default()
        };
        Step::Call(AdminCall::CreateTopics(vec![topic], false))
    }

    fn check_configs(&self, topic: &str, entries: &[ConfigEntry]) -> Result<TopicFacts, String> {
        let value = |name: &str| entries.iter().find(|entry| &*entry.name == name)?.value.as_deref();
        let policy = value("cleanup.policy").unwrap_or_default();
        if policy.trim() != "compact" {
            return Err(format!(
                "the topic {topic} has cleanup.policy={policy}, so retention would delete schemas: set cleanup.policy=compact"
            ));
        }
        let message_bytes_max =
            value("max.message.bytes").and_then(|text| text.parse().ok()).unwrap_or(1 << 20);
        Ok(TopicFacts { cluster_id: self.cluster_id.clone(), message_bytes_max })
    }
}

fn check_partitions(topic: &Str, count: usize) -> Step {
    match count {
        0 => Step::Retry,
        1 => {
            let resource = ConfigResource { kind: ConfigResourceType::Topic, name: topic.clone() };
            Step::Call(AdminCall::DescribeConfigs(vec![resource]))
        }
        _ => Step::Done(Err(format!(
            "the topic {topic} has {count} partitions, but schemas need one order: use a topic with one partition"
        ))),
    }
}

fn failed(action: &str, topic: &str, error: &ApiError) -> Step {
    // Another instance has created it, or a broker was fenced after the cluster was described.
    let is_race =
        [ErrorCode::TOPIC_ALREADY_EXISTS, ErrorCode::INVALID_REPLICATION_FACTOR].contains(&error.code);
    if is_race || ErrorClass::of(error.code).is_retriable() {
        return Step::Retry;
    }
    Step::Done(Err(format!("cannot {action} the topic {topic}: {error}")))
}

/// The connection settings of all the registry's clients. None of them may create the topic with the broker's defaults.
pub(super) fn bounded(cluster: ClusterConfig, config: &RegistryConfig) -> ClusterConfig {
    let request_timeout_ms = cluster.request_timeout_ms.min(config.kafka_timeout_ms());
    ClusterConfig { request_timeout_ms, allow_auto_create_topics: false, ..cluster }
}
