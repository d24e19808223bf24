//! From a record to the queue of its partition, without a lookup by name.

use alloc::vec::Vec;

use klamm_wire::Str;

use super::batch::{Batch, BatchId};
use super::queues::SlotId;
use super::{BorrowedRecord, Producer, RecordId, SendError};
use crate::Metadata;
use crate::partitioner::{StickyPartitioner, partition_for_key};
use klamm_common::sorted::SortedMap;
use klamm_common::time::Now;
use klamm_common::types::TopicPartition;

/// A topic, for the producer that has issued the handle: see [`super::ExtendedProducer::topic`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicHandle(usize);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Route {
    topic: Str,
    /// The number of partitions; zero until it is read from the current metadata.
    partitions: i32,
    /// By partition.
    slots: Vec<Option<SlotId>>,
    sticky: StickyPartitioner,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Routes {
    routes: Vec<Route>,
    handles: SortedMap<Str, TopicHandle>,
}

impl Routes {
    pub(super) fn handle(&mut self, topic: &Str) -> TopicHandle {
        if let Some(handle) = self.handles.get(topic) {
            return *handle;
        }
        let handle = TopicHandle(self.routes.len());
        self.routes.push(Route { topic: topic.clone(), ..Route::default() });
        self.handles.insert(topic.clone(), handle);
        handle
    }

    pub(super) fn name(&self, topic: TopicHandle) -> &Str {
        &self.routes[topic.0].topic
    }

    /// The metadata has changed.
    pub(super) fn invalidate(&mut self) {
        self.routes.iter_mut().for_each(|route| route.partitions = 0);
    }

    /// Whether the partitions of the topic are known.
    fn is_known(&mut self, topic: TopicHandle, metadata: &Metadata) -> bool {
        let route = &mut self.routes[topic.0];
        if route.partitions == 0
            && let Some(described) = metadata.usable_topic(&route.topic)
        {
            route.partitions = described.partition_count();
            route.slots.resize(described.partitions.len(), None);
            route.sticky.on_metadata(described);
        }
        route.partitions > 0
    }
}

impl Producer {
    /// Whether a record waits for metadata, or behind another record of its topic that does.
    ///
    /// Kafka: `KafkaProducer.waitOnMetadata`.
    pub(super) fn must_wait(&mut self, topic: TopicHandle, partition: Option<i32>) -> bool {
        if !self.routes.is_known(topic, &self.cluster.metadata) {
            return true;
        }
        let route = &self.routes.routes[topic.0];
        self.awaits_partitions
            && (partition >= Some(route.partitions) || self.waiting.contains_key(&route.topic))
    }

    /// Puts a record of a known topic into a batch.
    pub(super) fn place(
        &mut self,
        now: Now,
        topic: TopicHandle,
        id: RecordId,
        record: &BorrowedRecord<'_>,
        reports_batch: bool,
    ) -> Result<(), SendError> {
        let size = record.size_upper_bound();
        let route = &mut self.routes.routes[topic.0];
        let partition = match (record.partition, record.key) {
            (Some(partition), _) => partition,
            (None, Some(key)) => partition_for_key(key, route.partitions),
            (None, None) => {
                let (metadata, rng) = self.cluster.metadata_and_rng();
                route.sticky.choose(|| &metadata.topics[&route.topic], size, self.config.batch_size, rng)
            }
        };
        let slot = usize::try_from(partition).ok().and_then(|index| route.slots.get_mut(index));
        let slot = *slot.ok_or(SendError::NoSuchPartition)?.get_or_insert_with(|| {
            self.partitions.slot(TopicPartition { topic: route.topic.clone(), partition })
        });
        self.buffered_bytes += size;
        self.partitions.append(slot, &self.config, |partition, queue| {
            if !queue.has_room(size, reports_batch, &self.config) {
                let mut batch = Batch::new(BatchId(self.next_batch), now.monotonic, &self.config);
                batch.report_as = reports_batch.then(|| partition.clone());
                self.next_batch += 1;
                queue.batches.push_back(batch);
            }
            queue.batches.back_mut().expect("there is an open batch").push(id, record, now.wall_ms);
        });
        Ok(())
    }
}
