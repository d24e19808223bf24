//! The decisions of a setup, with the test in the place of the cluster.

use std::collections::BTreeMap;

use klamm_client::admin::{
    AdminCall, AdminReply, ApiError, ClusterBroker, ClusterDescription, ConfigEntry, ConfigSource,
    CreatedTopic, DescribedPartition, DescribedTopic, NewTopic,
};
use klamm_wire::ErrorCode;

use super::setup::{Next, Plan};
use super::{Cleanup, PreparedTopics, SetupError, SetupStep, TopicSpec};

/// A cluster of an online and a fenced broker, with at most the topic `state`.
#[derive(Default)]
struct Cluster {
    topic: Option<NewTopic>,
    denied: Vec<SetupStep>,
}

fn topic(partitions: i32, policy: &str) -> NewTopic {
    let configs = BTreeMap::from([("cleanup.policy".into(), policy.into())]);
    NewTopic { name: "state".into(), partitions, replication_factor: 1, configs, ..NewTopic::default() }
}

fn checked() -> TopicSpec {
    TopicSpec { needs_one_partition: true, cleanup: Cleanup::Compact, ..TopicSpec::new(topic(1, "compact")) }
}

impl Cluster {
    fn prepare(&mut self, spec: TopicSpec) -> Result<PreparedTopics, SetupError> {
        let (mut plan, mut call) = (Plan::new(vec![spec]), AdminCall::DescribeCluster);
        for _ in 0..5 {
            match plan.on_reply(self.execute(call))? {
                Next::Call(next) => call = next,
                Next::Done(prepared) => return Ok(prepared),
                Next::Retry => panic!("this cluster has no delays"),
            }
        }
        panic!("a setup has at most five requests");
    }

    fn authorize(&self, step: SetupStep) -> Result<(), ApiError> {
        if self.denied.contains(&step) { Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED.into()) } else { Ok(()) }
    }

    fn existing(&self, step: SetupStep) -> Result<&NewTopic, ApiError> {
        self.authorize(step)?;
        self.topic.as_ref().ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.into())
    }

    fn create(&mut self, topic: NewTopic) -> Result<CreatedTopic, ApiError> {
        self.authorize(SetupStep::Create)?;
        if self.topic.is_some() {
            return Err(ErrorCode::TOPIC_ALREADY_EXISTS.into());
        }
        if topic.replication_factor > 2 {
            return Err(ErrorCode::INVALID_REPLICATION_FACTOR.into());
        }
        self.topic = Some(topic);
        Ok(CreatedTopic::default())
    }

    fn execute(&mut self, call: AdminCall) -> AdminReply {
        match call {
            AdminCall::DescribeCluster => {
                let broker =
                    |id, is_fenced| ClusterBroker { id, host: "h".into(), port: 1, rack: None, is_fenced };
                let brokers = vec![broker(1, false), broker(2, true)];
                AdminReply::Cluster(ClusterDescription { cluster_id: "c".into(), controller: None, brokers })
            }
            AdminCall::DescribeTopics(_) => {
                let described = self.existing(SetupStep::Describe).map(|topic| DescribedTopic {
                    partitions: (0..topic.partitions)
                        .map(|index| (index, DescribedPartition::default()))
                        .collect(),
                    ..DescribedTopic::default()
                });
                AdminReply::Topics([("state".into(), described)].into())
            }
            AdminCall::CreateTopics(mut topics, _) => {
                AdminReply::TopicsCreated([("state".into(), self.create(topics.remove(0)))].into())
            }
            AdminCall::DescribeConfigs(mut resources) => {
                let entries = self.existing(SetupStep::DescribeConfigs).map(|topic| {
                    vec![ConfigEntry {
                        name: "cleanup.policy".into(),
                        value: topic.configs.get("cleanup.policy").cloned(),
                        source: ConfigSource::DynamicTopic,
                        is_read_only: false,
                        is_sensitive: false,
                        synonyms: Vec::new(),
                    }]
                });
                AdminReply::Configs([(resources.remove(0), entries)].into())
            }
            call => panic!("unexpected call {call:?}"),
        }
    }
}

#[test]
fn a_missing_topic_is_created_with_the_replicas_that_the_cluster_allows() {
    let (mut cluster, mut spec) = (Cluster::default(), checked());
    spec.topic.replication_factor = 3;
    let error = cluster.prepare(spec.clone()).unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::INVALID_REPLICATION_FACTOR));

    let prepared = cluster.prepare(TopicSpec { fits_cluster: true, ..spec }).unwrap();
    assert_eq!((&*prepared.cluster_id, prepared.config("state", "cleanup.policy")), ("c", Some("compact")));
    assert_eq!(cluster.topic, Some(NewTopic { replication_factor: 2, ..topic(1, "compact") }));
}

#[test]
fn a_topic_that_would_lose_or_reorder_state_is_refused() {
    let prepare = |topic| Cluster { topic: Some(topic), ..Cluster::default() }.prepare(checked());
    assert_eq!(prepare(topic(2, "compact")), Err(SetupError::Partitions("state".into(), 2)));
    let policy = "compact,delete";
    assert_eq!(prepare(topic(1, policy)), Err(SetupError::NotCompacted("state".into(), policy.into())));
}

#[test]
fn a_missing_permission_is_named() {
    for (step, name) in [
        (SetupStep::Describe, "the Describe permission"),
        (SetupStep::Create, "the Create permission"),
        (SetupStep::DescribeConfigs, "the DescribeConfigs permission"),
    ] {
        let cluster = || Cluster { topic: None, denied: vec![step] };
        let error = cluster().prepare(checked()).unwrap_err();
        assert!(error.to_string().contains(name) && !error.is_retriable(), "{error}");
        assert!(cluster().prepare(TopicSpec { is_optional: true, ..checked() }).is_ok());
    }
}

#[test]
fn a_permission_that_is_not_needed_may_be_missing() {
    let denied = vec![SetupStep::Create, SetupStep::DescribeConfigs];
    let mut cluster = Cluster { topic: Some(topic(1, "compact")), denied };
    assert!(cluster.prepare(TopicSpec { cleanup: Cleanup::CompactIfDescribable, ..checked() }).is_ok());

    let mut cluster = Cluster { topic: None, denied: vec![SetupStep::Describe] };
    assert!(cluster.prepare(TopicSpec::new(topic(1, "delete"))).is_ok());
    assert!(cluster.topic.is_some());
}
