//! Requests about groups of every protocol, and about transactions.

use bytes::Bytes;
use klamm_wire::ApiKey;
use klamm_wire::messages::*;

use super::{MAX_BYTES, TIMEOUT_MS, message};
use crate::authorization::acl::Kind;
use crate::authorization::attempt::{Attempt, Item};

impl Attempt {
    pub(super) fn of_groups(&self) -> Option<Request> {
        let (group_id, member_id) = (self.group.clone(), self.member_id.clone());
        let include_authorized_operations = self.api != ApiKey::DescribeGroups || self.version >= 3;
        Some(match self.api {
            ApiKey::FindCoordinator => {
                let key_type = match self.items[0].kind {
                    Kind::Group => 0,
                    Kind::TransactionalId => 1,
                    _ => 2,
                };
                match self.version {
                    ..4 => message!(FindCoordinatorRequest { key: self.items[0].name.clone(), key_type }),
                    _ => message!(FindCoordinatorRequest { coordinator_keys: self.names(), key_type }),
                }
                .into()
            }
            ApiKey::JoinGroup => {
                let protocols = vec![join_group_request::JoinGroupRequestProtocol {
                    name: "any".into(),
                    metadata: Bytes::new(),
                }];
                let protocol_type = "tenant".into();
                message!(JoinGroupRequest { group_id, session_timeout_ms: 6_000, protocol_type, protocols })
                    .into()
            }
            ApiKey::SyncGroup => {
                let protocol = |name: &str| (self.version >= 5).then(|| name.into());
                let (protocol_type, protocol_name) = (protocol("tenant"), protocol("any"));
                message!(SyncGroupRequest { group_id, member_id, protocol_type, protocol_name }).into()
            }
            ApiKey::Heartbeat => message!(HeartbeatRequest { group_id, member_id }).into(),
            ApiKey::LeaveGroup if self.version < 3 => {
                message!(LeaveGroupRequest { group_id, member_id }).into()
            }
            ApiKey::LeaveGroup => {
                let members = vec![message!(leave_group_request::MemberIdentity { member_id })];
                message!(LeaveGroupRequest { group_id, members }).into()
            }
            ApiKey::ConsumerGroupHeartbeat => {
                let mut request = message!(ConsumerGroupHeartbeatRequest { group_id, member_id });
                (request.rebalance_timeout_ms, request.topic_partitions) = (TIMEOUT_MS, Some(Vec::new()));
                request.subscribed_topic_names = Some(self.names());
                request.subscribed_topic_regex = self.variant.then(|| "(order|pay).*".into());
                request.into()
            }
            ApiKey::StreamsGroupHeartbeat => self.streams_heartbeat().into(),
            ApiKey::OffsetCommit => {
                use offset_commit_request::*;
                let committed_offset = 1 + i64::from(self.number);
                let partition = |partition_index| {
                    message!(OffsetCommitRequestPartition { partition_index, committed_offset })
                };
                let topics = self.each(|it| OffsetCommitRequestTopic {
                    name: self.name(it),
                    topic_id: self.id(it),
                    partitions: self.partitions(partition),
                });
                message!(OffsetCommitRequest { group_id, topics }).into()
            }
            ApiKey::OffsetFetch if self.version < 8 => {
                let topics = self.nested(|it| offset_fetch_request::OffsetFetchRequestTopic {
                    name: self.name(it),
                    partition_indexes: self.partitions(|index| index),
                });
                message!(OffsetFetchRequest { group_id: self.items[0].name.clone(), topics }).into()
            }
            ApiKey::OffsetFetch => {
                use offset_fetch_request::*;
                let topics = self.nested(|it| OffsetFetchRequestTopics {
                    name: self.name(it),
                    topic_id: self.id(it),
                    partition_indexes: self.partitions(|index| index),
                });
                let groups = self.each(|it| {
                    message!(OffsetFetchRequestGroup { group_id: it.name.clone(), topics: topics.clone() })
                });
                message!(OffsetFetchRequest { groups }).into()
            }
            ApiKey::OffsetDelete => {
                use offset_delete_request::*;
                let partition = |partition_index| OffsetDeleteRequestPartition { partition_index };
                let topics = self.each(|it| OffsetDeleteRequestTopic {
                    name: self.name(it),
                    partitions: self.partitions(partition),
                });
                OffsetDeleteRequest { group_id, topics }.into()
            }
            ApiKey::ListGroups => ListGroupsRequest::default().into(),
            ApiKey::DeleteGroups => DeleteGroupsRequest { groups_names: self.names() }.into(),
            ApiKey::DescribeGroups => {
                DescribeGroupsRequest { groups: self.names(), include_authorized_operations }.into()
            }
            ApiKey::ConsumerGroupDescribe => {
                ConsumerGroupDescribeRequest { group_ids: self.names(), include_authorized_operations }.into()
            }
            ApiKey::ShareGroupDescribe => {
                ShareGroupDescribeRequest { group_ids: self.names(), include_authorized_operations }.into()
            }
            ApiKey::StreamsGroupDescribe => {
                StreamsGroupDescribeRequest { group_ids: self.names(), include_authorized_operations }.into()
            }
            _ => return None,
        })
    }

    fn streams_heartbeat(&self) -> StreamsGroupHeartbeatRequest {
        use streams_group_heartbeat_request::*;
        let mut part = message!(Subtopology { subtopology_id: "0".into() });
        for (index, name) in self.names().into_iter().enumerate() {
            match self.streams_role(index) {
                0 => part.source_topics.push(name),
                1 => part.repartition_sink_topics.push(name),
                2 => part.repartition_source_topics.push(message!(TopicInfo { name, partitions: 1 })),
                _ => part.state_changelog_topics.push(message!(TopicInfo { name })),
            }
        }
        StreamsGroupHeartbeatRequest {
            group_id: self.group.clone(),
            member_id: self.member_id.clone(),
            rebalance_timeout_ms: TIMEOUT_MS,
            topology: Some(Topology { epoch: 0, subtopologies: vec![part] }),
            active_tasks: Some(Vec::new()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            process_id: Some(self.member_id.clone()),
            ..Default::default()
        }
    }

    pub(super) fn of_share_groups(&self) -> Option<Request> {
        let (group_id, member_id) = (self.group.clone(), self.member_id.clone());
        let (share_session_epoch, offset) = (self.session.1, i64::from(self.number % 2));
        Some(match self.api {
            ApiKey::ShareGroupHeartbeat => message!(ShareGroupHeartbeatRequest {
                group_id,
                member_id,
                subscribed_topic_names: Some(self.names())
            })
            .into(),
            ApiKey::ShareFetch => {
                use share_fetch_request::*;
                let accepted = AcknowledgementBatch {
                    first_offset: offset,
                    last_offset: offset,
                    acknowledge_types: vec![1],
                };
                let batches =
                    if share_session_epoch > 0 && self.variant { vec![accepted] } else { Vec::new() };
                let partition = |partition_index| FetchPartition {
                    partition_index,
                    acknowledgement_batches: batches.clone(),
                };
                let topics =
                    self.each(|it| FetchTopic { topic_id: it.id, partitions: self.partitions(partition) });
                let mut request = message!(ShareFetchRequest { share_session_epoch, topics });
                (request.group_id, request.member_id) = (Some(group_id), Some(member_id));
                (request.max_bytes, request.max_records, request.batch_size) = (MAX_BYTES, 10_000, 10_000);
                request.into()
            }
            ApiKey::ShareAcknowledge => {
                use share_acknowledge_request::*;
                let accepted = AcknowledgementBatch {
                    first_offset: offset,
                    last_offset: offset,
                    acknowledge_types: vec![1],
                };
                let partition = |partition_index| AcknowledgePartition {
                    partition_index,
                    acknowledgement_batches: vec![accepted.clone()],
                };
                let topics = self
                    .each(|it| AcknowledgeTopic { topic_id: it.id, partitions: self.partitions(partition) });
                let (group_id, member_id) = (Some(group_id), Some(member_id));
                message!(ShareAcknowledgeRequest { group_id, member_id, share_session_epoch, topics }).into()
            }
            ApiKey::DescribeShareGroupOffsets => {
                use describe_share_group_offsets_request::*;
                let topics = self.nested(|it| DescribeShareGroupOffsetsRequestTopic {
                    topic_name: self.name(it),
                    partitions: self.partitions(|index| index),
                });
                let groups = self.each(|it| DescribeShareGroupOffsetsRequestGroup {
                    group_id: it.name.clone(),
                    topics: topics.clone(),
                });
                DescribeShareGroupOffsetsRequest { groups }.into()
            }
            ApiKey::AlterShareGroupOffsets => {
                use alter_share_group_offsets_request::*;
                let partition = |partition_index| AlterShareGroupOffsetsRequestPartition {
                    partition_index,
                    start_offset: offset,
                };
                let topics = self.each(|it| AlterShareGroupOffsetsRequestTopic {
                    topic_name: self.name(it),
                    partitions: self.partitions(partition),
                });
                AlterShareGroupOffsetsRequest { group_id, topics }.into()
            }
            ApiKey::DeleteShareGroupOffsets => {
                let topics =
                    self.each(|it| delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic {
                        topic_name: self.name(it),
                    });
                DeleteShareGroupOffsetsRequest { group_id, topics }.into()
            }
            _ => return None,
        })
    }

    pub(super) fn of_transactions(&self) -> Option<Request> {
        let (transactional_id, group_id) = (self.transactional_id.clone(), self.group.clone());
        let (producer_id, producer_epoch) = self.producer;
        Some(match self.api {
            ApiKey::InitProducerId => {
                let transactional_id = self.variant.then_some(transactional_id);
                message!(InitProducerIdRequest { transactional_id, transaction_timeout_ms: 5_000 }).into()
            }
            ApiKey::AddPartitionsToTxn => {
                use add_partitions_to_txn_request::*;
                let topic = |it: &Item| AddPartitionsToTxnTopic { name: self.name(it), partitions: vec![0] };
                let mut request = AddPartitionsToTxnRequest::default();
                if self.version < 4 {
                    request.v3_and_below_transactional_id = transactional_id;
                    (request.v3_and_below_producer_id, request.v3_and_below_producer_epoch) = self.producer;
                    request.v3_and_below_topics = self.each(topic);
                } else {
                    let (verify_only, topics) = (self.variant, self.topics.iter().map(topic).collect());
                    request.transactions.push(AddPartitionsToTxnTransaction {
                        transactional_id,
                        producer_id,
                        producer_epoch,
                        verify_only,
                        topics,
                    });
                }
                request.into()
            }
            ApiKey::AddOffsetsToTxn => {
                AddOffsetsToTxnRequest { transactional_id, producer_id, producer_epoch, group_id }.into()
            }
            ApiKey::TxnOffsetCommit => {
                use txn_offset_commit_request::*;
                let committed_offset = 1 + i64::from(self.number);
                let partition = |partition_index| {
                    message!(TxnOffsetCommitRequestPartition { partition_index, committed_offset })
                };
                let topics = self.each(|it| TxnOffsetCommitRequestTopic {
                    name: self.name(it),
                    partitions: self.partitions(partition),
                });
                message!(TxnOffsetCommitRequest {
                    transactional_id,
                    group_id,
                    producer_id,
                    producer_epoch,
                    topics
                })
                .into()
            }
            ApiKey::EndTxn => {
                EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: self.variant }
                    .into()
            }
            ApiKey::WriteTxnMarkers => {
                use write_txn_markers_request::*;
                let topics = self.nested(|it| WritableTxnMarkerTopic {
                    name: self.name(it),
                    partition_indexes: vec![0],
                })?;
                let markers = vec![message!(WritableTxnMarker { producer_id: 1 << 41, topics })];
                WriteTxnMarkersRequest { markers }.into()
            }
            ApiKey::DescribeTransactions => {
                DescribeTransactionsRequest { transactional_ids: self.names() }.into()
            }
            ApiKey::ListTransactions => ListTransactionsRequest::default().into(),
            _ => return None,
        })
    }
}
