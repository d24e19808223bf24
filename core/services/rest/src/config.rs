//! The settings of the proxy. Each field names its property.

use klamm_client::consumer::{ConsumerConfig, ConsumerOptions, GroupConfig};
use klamm_client::producer::ProducerConfig;
use klamm_common::security::sasl::Mechanism;
use klamm_schema_client::Settings as RegistrySettings;
use klamm_wire::Str;

/// Whose Kafka permissions a request has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KafkaIdentity {
    /// The proxy's own, for every caller.
    Proxy,
    /// The caller's. A password is presented with this mechanism, and a token with OAUTHBEARER.
    Caller(Mechanism),
}

/// The settings of a [`Proxy`](crate::Proxy). The limits apply to each task.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Config {
    /// `klamm.rest.kafka.identity`.
    pub identity: KafkaIdentity,
    /// `api.v2.enable`.
    pub has_v2: bool,
    /// `api.v3.enable`.
    pub has_v3: bool,
    /// `schema.registry.url` and its credentials. Without it, only the formats without a schema work.
    pub registry: Option<RegistrySettings>,
    /// `producer.*`. The bootstrap servers and the credentials come from the host.
    pub producer: ProducerConfig,
    /// `consumer.*`. The bootstrap servers and the credentials come from the host, and the group id from the request.
    pub consumer: ConsumerConfig,
    /// `consumer.group.protocol`.
    pub consumer_options: ConsumerOptions,
    /// `consumer.max.poll.records`.
    pub poll_records_max: usize,
    /// `consumer.request.max.bytes`: a poll returns this many bytes of records at most, but always one record.
    pub poll_bytes_max: usize,
    /// `consumer.request.timeout.ms`: how long a poll waits for records, unless the instance or the request says otherwise.
    pub poll_timeout_ms: u32,
    /// `klamm.rest.consumer.join.timeout.ms`: how long a first poll waits for the group and the first fetch.
    pub join_timeout_ms: u32,
    /// `consumer.instance.timeout.ms`: a consumer instance without a request for this long is deleted.
    pub instance_timeout_ms: u32,
    /// `klamm.rest.max.consumer.instances`.
    pub instances_max: usize,
    /// `klamm.rest.consumers.topic`: the owners of consumer instances. Without it, a consumer instance is known only to its proxy.
    pub owners_topic: Option<Str>,
    /// How often an owner renews its claim to a consumer instance. A claim expires after three of these intervals.
    pub claim_renewal_ms: u32,
    /// `klamm.rest.max.clients`: the number of different credentials with open Kafka clients.
    pub sessions_max: usize,
    /// `klamm.rest.client.idle.timeout.ms`: the Kafka clients of a caller are closed after this time without a request.
    pub session_idle_ms: u32,
    /// `klamm.rest.client.max.age.ms`: after this time, new requests get new clients, so that credentials are verified again.
    pub session_age_ms: u32,
    /// `klamm.rest.api.timeout.ms`: the time for an admin call, and for finding the owner of a consumer instance.
    pub api_timeout_ms: u32,
    /// `klamm.rest.max.buffered.bytes`: the memory of all requests that have no response yet.
    pub buffered_bytes_max: usize,
    /// `klamm.max.request.body.size`, which also limits one record of a stream.
    pub body_bytes_max: usize,
    /// An injected bug.
    pub flaw: Option<Flaw>,
}

impl Default for Config {
    fn default() -> Self {
        // A request is a batch already, and its client waits for the response.
        let producer =
            ProducerConfig { linger_ms: 0, batch_size: 256 << 10, max_block_ms: 5_000, ..Default::default() };
        let consumer = ConsumerConfig {
            group: Some(GroupConfig::new(Str::default())),
            fetch_max_bytes: 4 << 20,
            max_decompressed_bytes: 32 << 20,
            max_partition_decompressed_bytes: 4 << 20,
            ..Default::default()
        };
        let mut consumer_options = ConsumerOptions::default();
        consumer_options.max_buffered_bytes = 4 << 20;
        Self {
            identity: KafkaIdentity::Proxy,
            has_v2: true,
            has_v3: true,
            registry: None,
            producer,
            consumer,
            consumer_options,
            poll_records_max: 10_000,
            poll_bytes_max: 8 << 20,
            poll_timeout_ms: 1_000,
            join_timeout_ms: 10_000,
            instance_timeout_ms: 300_000,
            instances_max: 256,
            owners_topic: Some("_klamm_rest_consumers".into()),
            claim_renewal_ms: 600_000,
            sessions_max: 256,
            session_idle_ms: 60_000,
            session_age_ms: 300_000,
            api_timeout_ms: 30_000,
            buffered_bytes_max: 256 << 20,
            body_bytes_max: 16 << 20,
            flaw: None,
        }
    }
}

impl Config {
    pub(crate) fn has_flaw(&self, flaw: Flaw) -> bool {
        cfg!(feature = "flaws") && self.flaw == Some(flaw)
    }
}

/// An injected bug. It has an effect only in a build with the Cargo feature `flaws`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Flaw {
    /// A record's offset is computed as if its request had the producer's batch to itself.
    OffsetWithinRequest,
    /// A commit is acknowledged before the coordinator has answered.
    CommitNotAwaited,
    /// A consumer instance is created before its claim is read back from the topic.
    ClaimNotAwaited,
}
