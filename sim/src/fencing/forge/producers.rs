//! Requests with producer and coordinator epochs.

use klamm_core::types::{OFFSETS_TOPIC, TopicIdPartition, is_internal_topic};
use klamm_wire::Str;
use klamm_wire::batch::{BatchBuilder, Codec};
use klamm_wire::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use klamm_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use klamm_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use klamm_wire::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use klamm_wire::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, ProduceRequest,
    TxnOffsetCommitRequest, WriteTxnMarkersRequest,
};

use super::super::keys::{Key, name_of, shard};
use super::Forge;

impl Forge<'_> {
    /// A partition of any topic that clients may use.
    pub(super) fn any_partition(&self) -> Option<TopicIdPartition> {
        self.view.image.topics().find(|topic| !is_internal_topic(&topic.name)).map(|topic| topic.partition(0))
    }

    fn transactional_id(&self, producer_id: i64) -> Option<Str> {
        let mut keys = self
            .facts
            .all
            .range(Key::Transaction(Str::default(), 0)..Key::Member(Str::default(), Str::default()));
        keys.find_map(|(key, _)| match key {
            Key::Transaction(id, producer) if *producer == producer_id => Some(id.clone()),
            _ => None,
        })
    }

    /// A transactional commit of one offset, by no member.
    pub(super) fn transactional_commit(
        &self,
        group: Str,
        id: TopicIdPartition,
        (producer_id, producer_epoch): (i64, i16),
    ) -> TxnOffsetCommitRequest {
        let partitions =
            vec![TxnOffsetCommitRequestPartition { partition_index: id.partition, ..Default::default() }];
        TxnOffsetCommitRequest {
            transactional_id: self.transactional_id(producer_id).unwrap_or_else(|| "probe".into()),
            group_id: group,
            producer_id,
            producer_epoch,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: name_of(self.view.image, id).topic,
                partitions,
            }],
            ..Default::default()
        }
    }

    pub(super) fn of_producer(&mut self, id: TopicIdPartition, producer_id: i64, epoch: i16) -> Option<()> {
        self.markers(id, producer_id, Some(epoch), None);
        let name = name_of(self.view.image, id).topic;
        if &*name == OFFSETS_TOPIC {
            let mut groups = (0..100).map(|number| format!("probe-{number}"));
            let group = groups.find(|group| shard(self.view.image, OFFSETS_TOPIC, group) == Some(id))?;
            self.for_broker(
                4,
                self.transactional_commit(group.into(), self.any_partition()?, (producer_id, epoch)),
            );
            return Some(());
        }
        for transactional_id in [None].into_iter().chain(self.transactional_id(producer_id).map(Some)) {
            // The first batch of an epoch has the sequence 0.
            let mut batch = BatchBuilder::new(Codec::None).producer(producer_id, epoch, 0);
            if transactional_id.is_some() {
                batch = batch.transactional();
            }
            batch.append(self.wall_ms, Some(b"probe"), Some(b"probe"), &[]);
            let partition_data =
                vec![PartitionProduceData { index: id.partition, records: Some(batch.build().ok()?.into()) }];
            let topic_data =
                vec![TopicProduceData { name: name.clone(), partition_data, ..Default::default() }];
            self.for_broker(11, ProduceRequest { transactional_id, acks: -1, timeout_ms: 1_000, topic_data });
        }
        Some(())
    }

    /// Abort markers of both transaction versions. An epoch that is not given is a valid one.
    pub(super) fn markers(
        &mut self,
        id: TopicIdPartition,
        producer_id: i64,
        epoch: Option<i16>,
        coordinator: Option<i32>,
    ) -> Option<()> {
        let producer_epoch =
            epoch.or_else(|| i16::try_from(self.last(&Key::Producer(id, producer_id))? + 1).ok())?;
        let coordinator_epoch =
            coordinator.or_else(|| self.last(&Key::Coordinator(id, producer_id))).unwrap_or(0);
        for transaction_version in [0, 2] {
            let topics = vec![WritableTxnMarkerTopic {
                name: name_of(self.view.image, id).topic,
                partition_indexes: vec![id.partition],
            }];
            let marker = WritableTxnMarker {
                producer_id,
                producer_epoch,
                transaction_result: false,
                topics,
                coordinator_epoch,
                transaction_version,
            };
            self.for_broker(2, WriteTxnMarkersRequest { markers: vec![marker] });
        }
        Some(())
    }

    pub(super) fn of_transaction(&mut self, id: &Str, producer_id: i64, producer_epoch: i16) -> Option<()> {
        let init = InitProducerIdRequest {
            transactional_id: Some(id.clone()),
            producer_id,
            producer_epoch,
            ..Default::default()
        };
        self.for_broker(4, InitProducerIdRequest { transaction_timeout_ms: 1, ..init });
        for (version, committed) in [(4, false), (4, true), (5, false), (5, true)] {
            self.for_broker(
                version,
                EndTxnRequest { transactional_id: id.clone(), producer_id, producer_epoch, committed },
            );
        }
        // Otherwise the request has the topic created, whatever its epoch.
        if self.view.image.topic(OFFSETS_TOPIC).is_some() {
            let group_id = "probe".into();
            self.for_broker(
                3,
                AddOffsetsToTxnRequest {
                    transactional_id: id.clone(),
                    producer_id,
                    producer_epoch,
                    group_id,
                },
            );
        }
        let name = name_of(self.view.image, self.any_partition()?);
        let topics = vec![AddPartitionsToTxnTopic { name: name.topic, partitions: vec![name.partition] }];
        for verify_only in [false, true] {
            let (transactional_id, topics) = (id.clone(), topics.clone());
            let transaction = AddPartitionsToTxnTransaction {
                transactional_id,
                producer_id,
                producer_epoch,
                verify_only,
                topics,
            };
            self.for_broker(
                5,
                AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() },
            );
        }
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: id.clone(),
            v3_and_below_producer_id: producer_id,
            v3_and_below_producer_epoch: producer_epoch,
            v3_and_below_topics: topics,
            ..Default::default()
        };
        self.for_broker(3, request);
        Some(())
    }
}
