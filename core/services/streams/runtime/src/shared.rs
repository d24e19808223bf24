//! The parts of a thread that outlast its sessions.

use std::collections::BTreeMap;

use klamm_client::ClusterConfig;
use klamm_client::consumer::{
    ConsumerConfig, ConsumerError, ConsumerOptions, ExtendedConsumer, GroupConfig, Isolation, OffsetReset,
};
use klamm_common::types::{Offset, TopicPartition};
use klamm_service::{Client, Cx, Store, Str, Timestamp};
use klamm_streams_core::{Io, Output, Plan};

use crate::config::ThreadConfig;
use crate::interrupt::{Interrupt, Result};
use crate::local::LocalState;
use crate::metrics::Counters;
use crate::query::Queries;
use crate::schemas::Schemas;
use crate::topics::Topics;

#[derive(Clone, Debug)]
pub(crate) struct Shared {
    pub(crate) config: ThreadConfig,
    pub(crate) plan: Plan,
    /// The index of the thread in its process.
    pub(crate) index: usize,
    /// Empty until the first session starts.
    pub(crate) process_id: Str,
    pub(crate) local: LocalState,
    pub(crate) topics: Topics,
    pub(crate) schemas: Schemas,
    pub(crate) is_paused: bool,
    pub(crate) rejected: crate::rejected::Rejected,
    pub(crate) counters: Counters,
    pub(crate) queries: Queries,
    /// Input offsets that were found beyond the end of their partition, and since when.
    pub(crate) beyond_end: BTreeMap<TopicPartition, (Offset, Timestamp)>,
}

impl Shared {
    /// Unique among all threads, and the same after a restart. It is the transactional id.
    pub(crate) fn thread_id(&self) -> String {
        format!("{}-{}-{}", self.config.application_id, self.process_id, self.index + 1)
    }

    pub(crate) fn cluster(&self, cluster: ClusterConfig, role: &str) -> ClusterConfig {
        let client_id = format!("{}-StreamThread-{}-{role}", cluster.client_id, self.index + 1).into();
        ClusterConfig { client_id, ..cluster }
    }

    /// A consumer that neither commits nor resets offsets by itself.
    pub(crate) fn open_consumer<C>(
        &self,
        cx: &mut Cx<'_, C>,
        role: &str,
        isolation: Isolation,
    ) -> Result<Client<ExtendedConsumer>> {
        let consumer = Client::open(cx, self.config.client.clone(), |cluster, rng| {
            let config = ConsumerConfig {
                cluster: ClusterConfig { allow_auto_create_topics: false, ..self.cluster(cluster, role) },
                group: Some(GroupConfig::new(self.config.application_id.clone())),
                auto_offset_reset: OffsetReset::None,
                enable_auto_commit: false,
                isolation,
                ..self.config.consumer.clone()
            };
            let mut options = ConsumerOptions::default();
            options.max_buffered_bytes = usize::try_from(config.fetch_max_bytes).unwrap_or(0);
            ExtendedConsumer::new(config, options, rng)
        });
        Ok(consumer?)
    }

    pub(crate) fn io<'a>(&'a self, store: &'a dyn Store, output: &'a mut Output, now_ms: i64) -> Io<'a> {
        let mut io = Io::new(store, output, now_ms);
        (io.partition_counts, io.resources) = (self.topics.counts(), &self.schemas);
        io
    }
}

/// For the errors that a consumer does not recover from.
pub(crate) fn cannot_read(error: &ConsumerError) -> Interrupt {
    let reason = format!("cannot read a topic: {error}");
    match error {
        ConsumerError::Partition(_, code) | ConsumerError::Group(code) => Interrupt::of_code(*code, reason),
        ConsumerError::Unsupported(_) => Interrupt::Fatal(reason),
        _ => Interrupt::Rejoin(reason),
    }
}
