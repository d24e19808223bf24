//! The request of each API for an [`Attempt`].

use klamm_core::edge::ListenerKind;
use klamm_wire::batch::{BatchBuilder, Codec};
use klamm_wire::messages::*;
use klamm_wire::{ApiKey, Str, Uuid};

use super::acl::Kind;
use super::attempt::{Attempt, CLIENT_METRICS, Item};

mod cluster;
mod groups;

/// A struct with these fields, and defaults for the others.
macro_rules! message {
    ($($path:ident)::+ { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        #[allow(clippy::needless_update, reason = "some messages have no other fields")]
        let message = $($path)::+ { $($field $(: $value)?,)* ..Default::default() };
        message
    }};
}
use message;

/// The id of no node.
const NO_NODE: i32 = 999;
const TIMEOUT_MS: i32 = 1_000;
const MAX_BYTES: i32 = 1 << 20;

/// `ConfigResource.Type`.
fn config_type(item: &Item) -> i8 {
    match (item.kind, &*item.name) {
        (Kind::Topic, _) => 2,
        (Kind::Group, _) => 32,
        (_, "") => 4,
        (_, CLIENT_METRICS) => 16,
        _ => 8,
    }
}

impl Attempt {
    /// Whether a fetch waits for more records than there are.
    pub(crate) fn waits(&self) -> bool {
        self.api == ApiKey::Fetch && self.listener == ListenerKind::Broker && self.number.is_multiple_of(3)
    }

    fn each<T>(&self, part: impl FnMut(&Item) -> T) -> Vec<T> {
        self.items.iter().map(part).collect()
    }

    fn names(&self) -> Vec<Str> {
        self.each(|item| item.name.clone())
    }

    /// The nested topics; `None` for all.
    fn nested<T>(&self, part: impl FnMut(&Item) -> T) -> Option<Vec<T>> {
        (!self.topics.is_empty()).then(|| self.topics.iter().map(part).collect())
    }

    fn name(&self, item: &Item) -> Str {
        if self.by_id { Str::default() } else { item.name.clone() }
    }

    fn id(&self, item: &Item) -> Uuid {
        if self.by_id { item.id } else { Uuid::ZERO }
    }

    /// One or two partitions of a topic. The second may not exist.
    fn partitions<T>(&self, part: impl FnMut(i32) -> T) -> Vec<T> {
        (0..=i32::from(self.number % 4 == 1)).map(part).collect()
    }

    /// A setting that the resource has, and a new value.
    fn setting(&self, item: &Item) -> (Str, Option<Str>) {
        let large = 1_000_000_000 + u32::from(self.number);
        let (key, value) = match config_type(item) {
            2 => ("retention.ms", large.to_string()),
            32 => (
                "share.auto.offset.reset",
                ["earliest", "latest"][usize::from(self.number.is_multiple_of(4))].into(),
            ),
            4 => ("log.retention.ms", large.to_string()),
            16 => ("interval.ms", "60000".into()),
            _ => ("root", ["INFO", "WARN"][usize::from(self.number.is_multiple_of(16))].into()),
        };
        (key.into(), Some(value.into()))
    }

    /// The request, with record timestamps of this time.
    ///
    /// # Panics
    /// If the API has no generator.
    pub(crate) fn request(&self, wall_ms: i64) -> Request {
        let request = self.of_records(wall_ms).or_else(|| self.of_topics()).or_else(|| self.of_groups());
        let request = request.or_else(|| self.of_share_groups()).or_else(|| self.of_transactions());
        request.or_else(|| self.of_cluster()).unwrap_or_else(|| panic!("{self} has no request generator"))
    }

    fn of_records(&self, wall_ms: i64) -> Option<Request> {
        let number = i64::from(self.number);
        Some(match self.api {
            ApiKey::Produce => {
                let mut batch = BatchBuilder::new(Codec::None);
                if self.variant {
                    batch = batch.producer(self.producer.0, self.producer.1, 0).transactional();
                }
                batch.append(wall_ms, Some(b"key"), Some(b"value"), &[]);
                let records = batch.build().expect("a small batch");
                let partition = |index| produce_request::PartitionProduceData {
                    index,
                    records: Some(records.clone().into()),
                };
                let topic_data = self.each(|it| produce_request::TopicProduceData {
                    name: self.name(it),
                    topic_id: self.id(it),
                    partition_data: self.partitions(partition),
                });
                let transactional_id = self.variant.then(|| self.transactional_id.clone());
                let acks = if number % 2 == 0 { 1 } else { -1 };
                ProduceRequest { transactional_id, acks, timeout_ms: TIMEOUT_MS, topic_data }.into()
            }
            ApiKey::Fetch => {
                let partition = |partition| {
                    message!(fetch_request::FetchPartition { partition, partition_max_bytes: 500 })
                };
                let topics = self.each(|it| fetch_request::FetchTopic {
                    topic: self.name(it),
                    topic_id: self.id(it),
                    partitions: self.partitions(partition),
                });
                let (max_wait_ms, min_bytes) = if self.waits() { (100, MAX_BYTES) } else { (0, 0) };
                let (session_id, session_epoch) = self.session;
                let mut request =
                    message!(FetchRequest { max_wait_ms, min_bytes, session_id, session_epoch, topics });
                request.max_bytes = MAX_BYTES;
                match self.version {
                    _ if !self.variant => {}
                    ..15 => request.replica_id = NO_NODE,
                    _ => request.replica_state.replica_id = NO_NODE,
                }
                request.into()
            }
            ApiKey::ListOffsets => {
                use list_offsets_request::*;
                let timestamp = number % 3 - 2;
                let partition =
                    |partition_index| message!(ListOffsetsPartition { partition_index, timestamp });
                let topics = self.each(|it| ListOffsetsTopic {
                    name: self.name(it),
                    partitions: self.partitions(partition),
                });
                message!(ListOffsetsRequest { replica_id: -1, topics }).into()
            }
            ApiKey::OffsetForLeaderEpoch => {
                use offset_for_leader_epoch_request::*;
                let partition = |partition| message!(OffsetForLeaderPartition { partition });
                let topics = self.each(|it| OffsetForLeaderTopic {
                    topic: self.name(it),
                    partitions: self.partitions(partition),
                });
                message!(OffsetForLeaderEpochRequest { topics }).into()
            }
            ApiKey::DeleteRecords => {
                use delete_records_request::*;
                let offset = if number % 8 == 0 { -1 } else { number % 2 };
                let partition = |partition_index| DeleteRecordsPartition { partition_index, offset };
                let topics = self.each(|it| DeleteRecordsTopic {
                    name: self.name(it),
                    partitions: self.partitions(partition),
                });
                DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS }.into()
            }
            ApiKey::DescribeProducers => {
                let topics = self.each(|it| describe_producers_request::TopicRequest {
                    name: self.name(it),
                    partition_indexes: self.partitions(|index| index),
                });
                DescribeProducersRequest { topics }.into()
            }
            _ => return None,
        })
    }

    fn of_topics(&self) -> Option<Request> {
        let (validate_only, timeout_ms) = (self.validate_only, TIMEOUT_MS);
        Some(match self.api {
            ApiKey::Metadata => {
                let topics = self.each(|it| metadata_request::MetadataRequestTopic {
                    topic_id: self.id(it),
                    name: (!self.by_id).then(|| it.name.clone()),
                });
                MetadataRequest {
                    topics: (!topics.is_empty() || self.version == 0).then_some(topics),
                    allow_auto_topic_creation: self.variant,
                    include_cluster_authorized_operations: (8..=10).contains(&self.version),
                    include_topic_authorized_operations: self.version >= 8,
                }
                .into()
            }
            ApiKey::DescribeTopicPartitions => {
                let topics =
                    self.each(|it| describe_topic_partitions_request::TopicRequest { name: self.name(it) });
                let is_page = self.variant && topics.is_empty();
                let response_partition_limit = if is_page { 1 + i32::from(self.number % 4) } else { 2_000 };
                DescribeTopicPartitionsRequest { topics, response_partition_limit, cursor: None }.into()
            }
            ApiKey::CreateTopics => {
                let topics = self.each(|it| {
                    message!(create_topics_request::CreatableTopic {
                        name: self.name(it),
                        num_partitions: 1,
                        replication_factor: 1
                    })
                });
                CreateTopicsRequest { topics, timeout_ms, validate_only }.into()
            }
            ApiKey::DeleteTopics if self.version < 6 => {
                message!(DeleteTopicsRequest { topic_names: self.names(), timeout_ms }).into()
            }
            ApiKey::DeleteTopics => {
                let topics = self.each(|it| delete_topics_request::DeleteTopicState {
                    name: (!self.by_id).then(|| it.name.clone()),
                    topic_id: self.id(it),
                });
                message!(DeleteTopicsRequest { topics, timeout_ms }).into()
            }
            ApiKey::CreatePartitions => {
                let count = 2 + i32::from(self.number % 2);
                let topics = self.each(|it| create_partitions_request::CreatePartitionsTopic {
                    name: self.name(it),
                    count,
                    assignments: None,
                });
                CreatePartitionsRequest { topics, timeout_ms, validate_only }.into()
            }
            ApiKey::DescribeConfigs => {
                let resources = self.each(|it| describe_configs_request::DescribeConfigsResource {
                    resource_type: config_type(it),
                    resource_name: self.name(it),
                    configuration_keys: Some(vec![self.setting(it).0]),
                });
                message!(DescribeConfigsRequest { resources }).into()
            }
            ApiKey::AlterConfigs => {
                use alter_configs_request::*;
                let resources = self.each(|it| {
                    let (name, value) = self.setting(it);
                    let configs = vec![AlterableConfig { name, value }];
                    AlterConfigsResource {
                        resource_type: config_type(it),
                        resource_name: self.name(it),
                        configs,
                    }
                });
                AlterConfigsRequest { resources, validate_only }.into()
            }
            ApiKey::IncrementalAlterConfigs => {
                use incremental_alter_configs_request::*;
                let resources = self.each(|it| {
                    let (name, value) = self.setting(it);
                    let configs = vec![AlterableConfig { name, config_operation: 0, value }];
                    AlterConfigsResource {
                        resource_type: config_type(it),
                        resource_name: self.name(it),
                        configs,
                    }
                });
                IncrementalAlterConfigsRequest { resources, validate_only }.into()
            }
            _ => return None,
        })
    }
}
