//! The first steps of a worker: it learns the cluster's id, and creates and checks its internal topics.

use klamm_connect_api::{Cx, Input};
use klamm_service::state_topic::{Cleanup, ClusterAccess, SetupError, TopicSetup, TopicSpec};
use klamm_service::{Event, Timestamp, UnknownCluster};
use klamm_wire::{ErrorCode, Str};

use crate::config::{Distributed, WorkerConfig};

const CALL_TIMEOUT_MS: u32 = 15_000;
/// The brokers' reasons against a topic for which the worker's configuration has to change.
const INVALID_TOPIC: [ErrorCode; 4] = [
    ErrorCode::INVALID_TOPIC_EXCEPTION,
    ErrorCode::INVALID_CONFIG,
    ErrorCode::INVALID_PARTITIONS,
    ErrorCode::POLICY_VIOLATION,
];

/// A worker waits for everything that can be corrected in the cluster, such as a permission or a missing broker.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    topics: TopicSetup,
    last_problem: String,
}

impl Setup {
    pub(crate) fn new(cx: &mut Cx<'_>, config: &WorkerConfig) -> Result<Self, UnknownCluster> {
        let compacted = |topic| TopicSpec { cleanup: Cleanup::CompactIfDescribable, ..TopicSpec::new(topic) };
        let mut specs = Vec::new();
        if let Some(Distributed { config_topic, status_topic, .. }) = &config.distributed {
            specs.push(TopicSpec { needs_one_partition: true, ..compacted(config_topic.clone()) });
            specs.push(compacted(status_topic.clone()));
            // Only source connectors need it.
            let offsets = config.runner.offsets_topic();
            specs.extend(offsets.map(|topic| TopicSpec { is_optional: true, ..compacted(topic) }));
        }

        let access = ClusterAccess::named(cx, config.cluster.clone())?;
        Ok(Self { topics: TopicSetup::new(cx, &access, CALL_TIMEOUT_MS, specs), last_problem: String::new() })
    }

    /// Gives the cluster's id when the setup is complete, or why the worker cannot start.
    pub(crate) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Option<Result<Str, String>> {
        let error = match self.topics.drive(cx, input)? {
            Ok(prepared) => return Some(Ok(prepared.cluster_id)),
            Err(error) => error,
        };
        let reason = match (&error, error.code()) {
            (SetupError::Partitions(name, count), _) => {
                return Some(Err(format!(
                    "config.storage.topic must have one partition, but {name} has {count}: choose another topic"
                )));
            }
            (SetupError::NotCompacted(..), _) => return Some(Err(error.to_string())),
            (_, Some(code)) if INVALID_TOPIC.contains(&code) => return Some(Err(error.to_string())),
            (_, Some(ErrorCode::INVALID_REPLICATION_FACTOR)) => {
                format!(
                    "{error}; start more brokers, or lower {{config,status,offset}}.storage.replication.factor"
                )
            }
            _ => error.to_string(),
        };

        if reason != self.last_problem {
            cx.observe(Event::warn("the worker cannot start yet").with("reason", reason.as_str()));
            self.last_problem = reason;
        }
        None
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        self.topics.next_deadline()
    }

    pub(crate) fn close(self, cx: &mut Cx<'_>) {
        self.topics.close(cx);
    }
}
