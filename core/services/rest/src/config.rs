//! The settings of the proxy.

use std::num::NonZero;

use klamm_client::consumer::{ConsumerConfig, ConsumerOptions, GroupConfig};
use klamm_client::producer::ProducerConfig;
use klamm_common::security::sasl::Mechanism;
use klamm_schema_client::Settings as RegistrySettings;
use klamm_service::config::{Format, Typed};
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

klamm_service::settings! {
    /// The settings of a [`Proxy`](crate::Proxy). The limits apply to each task.
    #[derive(Clone, Debug)]
    #[non_exhaustive]
    pub struct Config {
        /// Whether version 2 of the API is served.
        "api.v2.enable" => pub has_v2: bool = true, Format::parsed();
        /// Whether version 3 of the API is served.
        "api.v3.enable" => pub has_v3: bool = true, Format::parsed();
        /// Whether JSON is written as it was sent, and an Avro record must not have additional fields.
"klamm.rest.produce.verbatim" => pub is_verbatim: bool = false, Format::parsed();
        /// How long a poll waits for records, unless the instance or the request says otherwise.
        "consumer.request.timeout.ms" => pub poll_timeout_ms: u32 = 1_000, Format::parsed();
        /// How long a first poll waits for the group and the first fetch.
        "klamm.rest.consumer.join.timeout.ms" => pub join_timeout_ms: u32 = 10_000, Format::parsed();
        /// A consumer instance without a request for this long is deleted.
        "consumer.instance.timeout.ms" => pub instance_timeout_ms: u32 = 300_000, duration();
        /// The Kafka clients of a caller are closed after this time without a request.
        "klamm.rest.client.idle.timeout.ms" => pub session_idle_ms: u32 = 60_000, duration();
        /// After this time, new requests get new clients, so that credentials are verified again.
        "klamm.rest.client.max.age.ms" => pub session_age_ms: u32 = 300_000, duration();
        /// The time for an admin call, and for finding the owner of a consumer instance.
        "klamm.rest.api.timeout.ms" => pub api_timeout_ms: u32 = 30_000, duration();
        /// A poll returns this many records at most.
        "consumer.max.poll.records" => pub poll_records_max: usize = 10_000, limit();
        /// A poll returns this many bytes of records at most, but always one record.
        "consumer.request.max.bytes" => pub poll_bytes_max: usize = { 8 << 20 }, limit();
        /// The number of consumer instances.
        "klamm.rest.max.consumer.instances" => pub instances_max: usize = 256, limit();
        /// The number of different credentials with open Kafka clients.
        "klamm.rest.max.clients" => pub sessions_max: usize = 256, limit();
        /// The memory of all requests that have no response yet.
        "klamm.rest.max.buffered.bytes" => pub buffered_bytes_max: usize = { 256 << 20 }, limit();
    }
    other {
        /// `klamm.rest.kafka.identity`.
        pub identity: KafkaIdentity = KafkaIdentity::Proxy;
        /// `schema.registry.url` and its credentials. Without it, only the formats without a schema work.
        pub registry: Option<RegistrySettings> = None;
        /// `producer.*`. The bootstrap servers and the credentials come from the host.
        pub producer: ProducerConfig = producer();
        /// `consumer.*`. The bootstrap servers and the credentials come from the host, and the group id from the request.
        pub consumer: ConsumerConfig = consumer();
        /// `consumer.group.protocol`.
        pub consumer_options: ConsumerOptions = consumer_options();
        /// `klamm.rest.consumers.topic`: the owners of consumer instances. Without it, a consumer instance is known only to its proxy.
        pub owners_topic: Option<Str> = Some("_klamm_rest_consumers".into());
        /// How often an owner renews its claim to a consumer instance. A claim expires after three of these intervals.
        pub claim_renewal_ms: u32 = 600_000;
        /// `klamm.max.request.body.size`, which also limits one record of a stream.
        pub body_bytes_max: usize = 16 << 20;
        /// An injected bug.
        pub flaw: Option<Flaw> = None;
    }
}

impl Default for Config {
    fn default() -> Self {
        Self::defaults()
    }
}

fn duration() -> Format<u32> {
    Format::parsed_as::<NonZero<u32>>()
}

fn limit() -> Format<usize> {
    Format::parsed_as::<NonZero<usize>>()
}

/// A request is a batch already, and its client waits for the response.
fn producer() -> ProducerConfig {
    ProducerConfig { linger_ms: 0, batch_size: 256 << 10, max_block_ms: 5_000, ..Default::default() }
}

fn consumer() -> ConsumerConfig {
    ConsumerConfig {
        group: Some(GroupConfig::new(Str::default())),
        fetch_max_bytes: 4 << 20,
        max_decompressed_bytes: 32 << 20,
        max_partition_decompressed_bytes: 4 << 20,
        ..Default::default()
    }
}

fn consumer_options() -> ConsumerOptions {
    let mut options = ConsumerOptions::default();
    options.max_buffered_bytes = 4 << 20;
    options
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
    /// The records that do not fit into the response of a poll are dropped.
    #[doc(hidden)]
    RestOfPageDropped,
    /// A change of settings with `validate_only` is applied.
    #[doc(hidden)]
    ValidationApplied,
    /// A topic's setting is reset for every topic.
    #[doc(hidden)]
    SettingForAllTopics,
    /// A shutdown does not close the consumer instances.
    #[doc(hidden)]
    InstancesAbandoned,
    /// The metrics of the producers are not reported.
    #[doc(hidden)]
    RecordsNotCounted,
}
