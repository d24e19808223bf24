//! Writes Kafka's offset syncs, so that its checkpoint connector can take over. Klamm translates with runs, and never reads them.

use std::collections::BTreeMap;

use klamm_client::producer::{
    Producer, ProducerCommand, ProducerConfig, ProducerOutcome, ProducerRecord, RecordId,
};
use klamm_common::types::{Offset, TopicPartition};
use klamm_connect_api::client::producer_config;
use klamm_connect_api::{Cx, Error, Input};
use klamm_service::{Client, DefinedCluster, Timestamp, earliest};
use klamm_wire::Str;

use crate::admin::warn;
use crate::flow::{Flow, PRODUCER};
use crate::formats::offset_sync;
use crate::runs::Run;

/// The least time between two syncs of a partition.
const INTERVAL_MS: i64 = 1_000;
/// The pause after a failure, for example in a source cluster that this user may only read.
const AFTER_FAILURE_MS: i64 = 600_000;

/// The upstream and downstream offset of the last record of each partition.
type Syncs = BTreeMap<TopicPartition, (Offset, Offset)>;

#[derive(Clone, Debug)]
pub(super) struct OffsetSyncs {
    topic: Str,
    producer: Client<Producer>,
    uncommitted: Syncs,
    committed: Syncs,
    send_at: Timestamp,
    sent: u64,
    has_failed: bool,
}

impl OffsetSyncs {
    pub(super) fn new(cx: &mut Cx<'_>, flow: &Flow, cluster: &DefinedCluster) -> Result<Self, Error> {
        let (side, topic) = flow.offset_syncs_topic();
        let mut config = ProducerConfig { cluster: cluster.config.clone(), ..ProducerConfig::default() };
        producer_config(&flow.client(side, PRODUCER), &mut config)?;
        config.cluster.allow_auto_create_topics = false;
        Ok(Self {
            topic,
            producer: Client::open_in(cx, cluster, |_, rng| Producer::new(config, rng)),
            uncommitted: Syncs::new(),
            committed: Syncs::new(),
            send_at: cx.now.monotonic,
            sent: 0,
            has_failed: false,
        })
    }

    /// The commit that is running ends with this run.
    pub(super) fn stage(&mut self, partition: &TopicPartition, run: &Run) {
        self.uncommitted.insert(partition.clone(), (run.upstream_end() - 1, run.downstream_end() - 1));
    }

    pub(super) fn on_committed(&mut self) {
        self.committed.extend(std::mem::take(&mut self.uncommitted));
    }

    pub(super) fn handle(&mut self, cx: &mut Cx<'_>, input: &mut Input) {
        self.producer.drive(cx, input);
        if !self.committed.is_empty() && self.send_at <= cx.now.monotonic {
            (self.send_at, self.has_failed) = (cx.now.monotonic.after_ms(INTERVAL_MS), false);
            for (partition, (upstream, downstream)) in std::mem::take(&mut self.committed) {
                let (key, value) = offset_sync(&partition, upstream, downstream);
                let (topic, key, value) = (self.topic.clone(), Some(key), Some(value));
                let record =
                    ProducerRecord { topic, partition: Some(0), key, value, ..ProducerRecord::default() };
                self.sent += 1;
                self.producer.command(cx, ProducerCommand::Send(RecordId(self.sent), record));
            }
        }
        while let Some(outcome) = self.producer.outcome() {
            if let ProducerOutcome::Failed { reason, .. } = outcome
                && !std::mem::replace(&mut self.has_failed, true)
            {
                warn(cx, "cannot write offset syncs", &self.topic, reason);
                self.send_at = cx.now.monotonic.after_ms(AFTER_FAILURE_MS);
            }
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Timestamp> {
        earliest([self.producer.next_deadline(), (!self.committed.is_empty()).then_some(self.send_at)])
    }
}
