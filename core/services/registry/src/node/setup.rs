//! The topic that the registry needs, and the settings of its clients.

use std::collections::BTreeMap;

use klamm_client::ClusterConfig;
use klamm_client::admin::NewTopic;
use klamm_service::state_topic::{Cleanup, ClusterAccess, PreparedTopics, TopicSetup, TopicSpec};
use klamm_service::{Cx, Str};

use crate::config::RegistryConfig;

/// `max.message.bytes` of a new topic: the largest schema fits, with the escapes of JSON.
const MESSAGE_BYTES: usize = 4 << 20;

/// What the registry needs to know about its topic.
#[derive(Clone, Debug, Default)]
pub(super) struct TopicFacts {
    pub(super) cluster_id: Str,
    pub(super) message_bytes_max: usize,
}

impl TopicFacts {
    pub(super) fn new(prepared: PreparedTopics, config: &RegistryConfig) -> Self {
        let limit = prepared.config(&config.topic, "max.message.bytes").and_then(|text| text.parse().ok());
        Self { cluster_id: prepared.cluster_id, message_bytes_max: limit.unwrap_or(1 << 20) }
    }
}

/// Creates the topic if it is missing, and refuses one that would lose schemas.
pub(super) fn start(cx: &mut Cx<'_, ()>, config: &RegistryConfig) -> TopicSetup {
    let mut configs = BTreeMap::from([("max.message.bytes".into(), MESSAGE_BYTES.to_string().into())]);
    configs.extend(config.topic_configs.clone());
    configs.insert("cleanup.policy".into(), "compact".into());
    let topic = NewTopic {
        name: config.topic.clone(),
        partitions: 1,
        replication_factor: config.replication_factor.max(1),
        configs,
        ..NewTopic::default()
    };

    let spec = TopicSpec {
        fits_cluster: true,
        needs_one_partition: true,
        cleanup: Cleanup::Compact,
        ..TopicSpec::new(topic)
    };
    let access = access(cx, config);
    TopicSetup::new(cx, &access, config.kafka_timeout_ms(), vec![spec])
}

pub(super) fn access(cx: &Cx<'_, ()>, config: &RegistryConfig) -> ClusterAccess {
    let mut access = ClusterAccess::own(cx);
    access.config = bounded(access.config, config);
    access
}

/// The connection settings of all the registry's clients. None of them may create the topic with the broker's defaults.
pub(super) fn bounded(cluster: ClusterConfig, config: &RegistryConfig) -> ClusterConfig {
    let request_timeout_ms = cluster.request_timeout_ms.min(config.kafka_timeout_ms());
    ClusterConfig { request_timeout_ms, allow_auto_create_topics: false, ..cluster }
}
