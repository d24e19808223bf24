//! Finds the tombstones that compaction has removed before a running instance has read them.

use std::collections::{BTreeMap, BTreeSet};

use klamm_service::Bytes;
use klamm_sim_host::{Observation, Origin, Stage};
use klamm_wire::batch::{BatchView, Batches};
use klamm_wire::messages::{FetchRequest, FetchResponse, Request, Response};

use crate::registry::EAGER_MS;

#[derive(Debug, Default)]
pub(super) struct Tombstones {
    /// For each instance that has fetched: the keys of those that were sent since, and that it has not received.
    unread: BTreeMap<Origin, BTreeSet<Bytes>>,
    missed: BTreeSet<Bytes>,
}

impl Tombstones {
    pub(super) fn observe(&mut self, stage: &Stage, origin: &Origin, observation: Observation<'_>) {
        match observation {
            Observation::Request(Request::Produce(request)) => {
                let sent = request
                    .topic_data
                    .iter()
                    .flat_map(|topic| &topic.partition_data)
                    .flat_map(|data| &data.records);
                for key in batches(sent.flat_map(|records| records.chunks())).iter().flat_map(deleted_keys) {
                    self.unread.values_mut().for_each(|keys| _ = keys.insert(key.clone()));
                }
            }
            Observation::Response {
                request: Request::Fetch(request),
                response: Response::Fetch(response),
                ..
            } if stage.brokers(0).any(|broker| broker.topic.delete_retention_ms == EAGER_MS) => {
                self.on_fetched(origin, request, response)
            }
            _ => {}
        }
    }

    /// Whether an instance has missed one in the context with this prefix.
    pub(super) fn is_missed(&self, context: &str) -> bool {
        self.missed.iter().any(|key| String::from_utf8_lossy(key).contains(context))
    }

    fn on_fetched(&mut self, origin: &Origin, request: &FetchRequest, response: &FetchResponse) {
        let received =
            response.responses.iter().flat_map(|topic| &topic.partitions).flat_map(|data| &data.records);
        let batches = batches(received.flat_map(|records| records.chunks()));
        let unread = self.unread.entry(origin.clone()).or_default();
        batches.iter().flat_map(deleted_keys).for_each(|key| _ = unread.remove(&key));

        let (Some(first), Some(last)) = (batches.first(), batches.last()) else { return };
        let asked = request.topics.iter().flat_map(|topic| &topic.partitions).next();
        let start = asked.map_or(first.base_offset(), |partition| partition.fetch_offset);
        let count: i64 = batches.iter().map(|batch| i64::from(batch.records_count())).sum();
        if count <= last.last_offset() - start {
            self.missed.append(unread);
        }
    }
}

fn batches<'a>(chunks: impl Iterator<Item = &'a Bytes>) -> Vec<BatchView> {
    Batches::new(chunks.flatten().copied().collect()).map_while(Result::ok).collect()
}

fn deleted_keys(batch: &BatchView) -> impl Iterator<Item = Bytes> {
    let records = batch.records_decompressed(1 << 24).into_iter().flatten().map_while(Result::ok);
    records.filter(|record| record.value.is_none()).filter_map(|record| record.key)
}
