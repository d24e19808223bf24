//! The properties of Kafka clients, applied to the configurations of the client machines.
//!
//! Keys for which [`is_connection_key`] holds are not read here: the host opens connections.

use std::str::FromStr;

use klamm_client::ClusterConfig;
use klamm_client::consumer::{
    Assignor, ConsumerConfig, ConsumerOptions, GroupProtocol, Isolation, OffsetReset,
};
use klamm_client::producer::{Acks, ProducerConfig};
use klamm_common::config::parse_boolean;
use klamm_wire::batch::Codec;

use crate::config::{Config, ConfigError};

/// Whether a key says where a client connects, or how it authenticates.
pub fn is_connection_key(key: &str) -> bool {
    key == "bootstrap.servers" || ["security.", "ssl.", "sasl."].iter().any(|prefix| key.starts_with(prefix))
}

/// The entries whose keys start with `prefix`, without it.
pub fn with_prefix(config: &Config, prefix: &str) -> Config {
    let stripped =
        |(key, value): (&String, &String)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone()));
    config.range(prefix.to_owned()..).map_while(stripped).collect()
}

/// Applies the properties that all clients have.
///
/// # Errors
/// A value is invalid.
pub fn cluster_config(properties: &Config, config: &mut ClusterConfig) -> Result<(), ConfigError> {
    let read = Reader(properties);
    read.set("client.id", &mut config.client_id, |text| Some(text.into()), "")?;
    read.number("request.timeout.ms", &mut config.request_timeout_ms)?;
    read.number("retry.backoff.ms", &mut config.retry_backoff_ms)?;
    read.number("retry.backoff.max.ms", &mut config.retry_backoff_max_ms)?;
    read.number("reconnect.backoff.ms", &mut config.reconnect_backoff_ms)?;
    read.number("reconnect.backoff.max.ms", &mut config.reconnect_backoff_max_ms)?;
    read.number("socket.connection.setup.timeout.ms", &mut config.connection_setup_timeout_ms)?;
    read.number("socket.connection.setup.timeout.max.ms", &mut config.connection_setup_timeout_max_ms)?;
    read.number("metadata.max.age.ms", &mut config.metadata_max_age_ms)?;
    read.set("allow.auto.create.topics", &mut config.allow_auto_create_topics, parse_boolean, "true or false")
}

/// Applies the properties of a producer, including those of [`cluster_config`], but not `transactional.id`.
///
/// # Errors
/// A value is invalid, or contradicts another one.
pub fn producer_config(properties: &Config, config: &mut ProducerConfig) -> Result<(), ConfigError> {
    cluster_config(properties, &mut config.cluster)?;
    let read = Reader(properties);
    let acks = [("0", Acks::None), ("1", Acks::Leader), ("all", Acks::All), ("-1", Acks::All)];
    read.choice("acks", &mut config.acks, &acks)?;
    read.number("batch.size", &mut config.batch_size)?;
    read.number("linger.ms", &mut config.linger_ms)?;
    read.set(
        "compression.type",
        &mut config.compression,
        Codec::from_name,
        "none, gzip, snappy, lz4 or zstd",
    )?;
    read.number("max.request.size", &mut config.max_request_size)?;
    read.number("buffer.memory", &mut config.buffer_memory)?;
    read.limit("max.block.ms", &mut config.max_block_ms)?;
    read.number("max.in.flight.requests.per.connection", &mut config.max_in_flight)?;
    read.number("retries", &mut config.retries)?;
    read.number("transaction.timeout.ms", &mut config.transaction_timeout_ms)?;
    let least_timeout_ms = config.linger_ms.saturating_add(config.cluster.request_timeout_ms);
    config.delivery_timeout_ms = config.delivery_timeout_ms.max(least_timeout_ms);
    read.limit("delivery.timeout.ms", &mut config.delivery_timeout_ms)?;
    // As in Kafka, idempotence yields to a setting that excludes it, unless it is asked for.
    config.enable_idempotence &= config.acks == Acks::All && config.retries > 0;
    read.set("enable.idempotence", &mut config.enable_idempotence, parse_boolean, "true or false")?;
    if !config.enable_idempotence && !properties.contains_key("max.in.flight.requests.per.connection") {
        config.max_in_flight = 1; // keeps the order across retries
    }
    config.check().map_err(|reason| {
        let key = reason.rsplit([' ', '=']).find(|word| properties.contains_key(*word)).unwrap_or("acks");
        ConfigError::new(key, format!("Invalid producer configuration: {reason}"))
    })
}

/// Applies the properties of a consumer, including those of [`cluster_config`]. Those of groups apply if `config` has a group.
///
/// # Errors
/// A value is invalid.
pub fn consumer_config(properties: &Config, config: &mut ConsumerConfig) -> Result<(), ConfigError> {
    cluster_config(properties, &mut config.cluster)?;
    let read = Reader(properties);
    if let Some(group) = &mut config.group {
        let name = |text: &str| (!text.is_empty()).then(|| text.into());
        read.set("group.id", &mut group.group_id, name, "a name")?;
        read.set("group.instance.id", &mut group.instance_id, |text| Some(name(text)), "")?;
        read.number("session.timeout.ms", &mut group.session_timeout_ms)?;
        read.number("heartbeat.interval.ms", &mut group.heartbeat_interval_ms)?;
        read.number("max.poll.interval.ms", &mut group.max_poll_interval_ms)?;
        let assignors = |text: &str| text.split(',').map(assignor).collect();
        let expected = "RangeAssignor, RoundRobinAssignor, StickyAssignor or CooperativeStickyAssignor";
        read.set("partition.assignment.strategy", &mut group.assignors, assignors, expected)?;
    }
    let resets =
        [("earliest", OffsetReset::Earliest), ("latest", OffsetReset::Latest), ("none", OffsetReset::None)];
    read.choice("auto.offset.reset", &mut config.auto_offset_reset, &resets)?;
    let levels =
        [("read_committed", Isolation::ReadCommitted), ("read_uncommitted", Isolation::ReadUncommitted)];
    read.choice("isolation.level", &mut config.isolation, &levels)?;
    read.set("client.rack", &mut config.client_rack, |text| Some(text.into()), "")?;
    read.number("fetch.min.bytes", &mut config.fetch_min_bytes)?;
    read.number("fetch.max.bytes", &mut config.fetch_max_bytes)?;
    read.number("fetch.max.wait.ms", &mut config.fetch_max_wait_ms)?;
    read.number("max.partition.fetch.bytes", &mut config.max_partition_fetch_bytes)
}

/// Applies `group.protocol` and `group.remote.assignor`.
///
/// # Errors
/// A value is invalid.
pub fn consumer_options(properties: &Config, options: &mut ConsumerOptions) -> Result<(), ConfigError> {
    let read = Reader(properties);
    let protocols = [("classic", GroupProtocol::Classic), ("consumer", GroupProtocol::Consumer)];
    read.choice("group.protocol", &mut options.group_protocol, &protocols)?;
    let name = |text: &str| Some((!text.is_empty()).then(|| text.into()));
    read.set("group.remote.assignor", &mut options.remote_assignor, name, "")
}

/// The value of a property that is a positive integer, such as `max.poll.records`.
///
/// # Errors
/// The value is invalid.
pub fn positive(properties: &Config, key: &str, default: u32) -> Result<u32, ConfigError> {
    let (mut value, parse) = (default, |text: &str| text.parse().ok().filter(|number| *number > 0));
    Reader(properties).set(key, &mut value, parse, "a positive integer").map(|()| value)
}

fn assignor(name: &str) -> Option<Assignor> {
    match name.trim().trim_start_matches("org.apache.kafka.clients.consumer.") {
        "RangeAssignor" => Some(Assignor::Range),
        "RoundRobinAssignor" => Some(Assignor::RoundRobin),
        "StickyAssignor" => Some(Assignor::Sticky),
        "CooperativeStickyAssignor" => Some(Assignor::CooperativeSticky),
        name => Assignor::from_name(name),
    }
}

struct Reader<'a>(&'a Config);

impl Reader<'_> {
    fn set<T>(
        &self,
        key: &str,
        target: &mut T,
        parse: impl FnOnce(&str) -> Option<T>,
        expected: &str,
    ) -> Result<(), ConfigError> {
        if let Some(text) = self.0.get(key) {
            let message = || format!("Invalid value {text} for configuration {key}: Expected {expected}");
            *target = parse(text.trim()).ok_or_else(|| ConfigError::new(key, message()))?;
        }
        Ok(())
    }

    fn number<T: FromStr>(&self, key: &str, target: &mut T) -> Result<(), ConfigError> {
        let parse = |text: &str| text.parse().ok().filter(|_| !text.starts_with('-'));
        self.set(key, target, parse, "a non-negative integer in the range of this setting")
    }

    /// A time limit, for which configurations use the largest 64-bit integer to mean none.
    fn limit(&self, key: &str, target: &mut u32) -> Result<(), ConfigError> {
        let parse = |text: &str| text.parse::<u64>().ok().map(|ms| u32::try_from(ms).unwrap_or(u32::MAX));
        self.set(key, target, parse, "a non-negative integer")
    }

    fn choice<T: Copy>(&self, key: &str, target: &mut T, choices: &[(&str, T)]) -> Result<(), ConfigError> {
        let parse = |text: &str| choices.iter().find(|it| it.0.eq_ignore_ascii_case(text)).map(|it| it.1);
        let names: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
        self.set(key, target, parse, &format!("one of: {}", names.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn producer(pairs: &[(&str, &str)]) -> Result<ProducerConfig, ConfigError> {
        let properties = pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        let mut config = ProducerConfig::default();
        producer_config(&properties, &mut config).map(|()| config)
    }

    #[test]
    fn a_producer_without_idempotence_keeps_the_order() {
        let config = producer(&[("acks", "1"), ("max.block.ms", "9223372036854775807")]).unwrap();
        assert_eq!(
            (config.enable_idempotence, config.max_in_flight, config.max_block_ms),
            (false, 1, u32::MAX)
        );
    }

    #[test]
    fn an_error_names_its_key() {
        assert_eq!(producer(&[("linger.ms", "-1")]).unwrap_err().key, "linger.ms");
        let contradiction = producer(&[("acks", "1"), ("enable.idempotence", "true")]);
        assert_eq!(contradiction.unwrap_err().key, "acks");
    }
}
