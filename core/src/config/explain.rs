//! What a line of a configuration file comes to, in words.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::broker_keys::broker_key;
use super::listeners::Endpoint;
use super::properties::Settings;
use super::topic_keys::topic_key_of_broker;

/// Keys that count, and mean something else than in Kafka. Ordered by name.
const DIFFERENCES: [(&str, &str); 6] = [
    ("cluster.id", "Klamm-specific key: Kafka sets it only with `kafka-storage format`"),
    (
        "log.flush.interval.messages",
        "any limit sets the flush policy of topics to 'synced', which is stronger",
    ),
    ("log.flush.interval.ms", "any limit sets the flush policy of topics to 'synced', which is stronger"),
    (
        "log.flush.scheduler.interval.ms",
        "any limit sets the flush policy of topics to 'synced', which is stronger",
    ),
    ("num.io.threads", "threads for disk I/O and computation; requests are handled on one separate thread"),
    ("num.network.threads", "the total for all listeners"),
];

impl Settings {
    /// What a key that counts comes to, where that is more than its value, and where it differs from Kafka; empty if there is
    /// nothing to add.
    pub fn comes_to(&self, key: &str) -> String {
        let difference = DIFFERENCES.iter().find(|(name, _)| *name == key).map(|(_, text)| *text);
        let own = || key.starts_with("klamm.").then_some("Klamm-specific key");
        let parts = [self.value_of(key), difference.or_else(own).map(String::from)];
        parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
    }

    /// Another value or another name than the one that was given.
    fn value_of(&self, key: &str) -> Option<String> {
        let given = self.config.given.get(key)?;
        if let Some((row, broker)) = topic_key_of_broker(key) {
            let value = (row.key.access.get)(&self.config.topic);
            let is_more = broker.unit != 1 || row.broker.len() > 1 || !value.eq_ignore_ascii_case(given);
            return is_more.then(|| format!("topic default {}={value}", row.key.name));
        }
        if let Some(row) = broker_key(key) {
            let value = (row.access.get)(&self.config);
            // Lists are written without white space, and that is all the same.
            let is_same = value.replace(' ', "").eq_ignore_ascii_case(&given.replace(' ', ""));
            return (!is_same && key != "log.dirs").then(|| format!("effective value {value}"));
        }
        match key {
            "listeners" => Some(
                self.listeners.iter().map(|endpoint| self.place(endpoint)).collect::<Vec<_>>().join("; "),
            ),
            _ => None,
        }
    }

    /// Where a listener is, and where others are told that it is.
    fn place(&self, endpoint: &Endpoint) -> String {
        let told = self.config.listeners.iter().find(|listener| listener.name == endpoint.name);
        let host = if endpoint.host.is_empty() { "*" } else { &endpoint.host };
        let what = if self.config.is_controller_listener(&endpoint.name) {
            "for controllers"
        } else {
            "for clients"
        };
        let told = told.map(|told| match self.without_host.contains(&told.name) {
            true => format!("advertised as this machine's host name, port {}", told.advertised_port),
            false => format!("advertised as {}:{}", told.advertised_host, told.advertised_port),
        });
        format!("{} {what} at {host}:{}, {}", endpoint.name, endpoint.port, told.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;

    /// Goal: whoever reads a file that is told hears what he does not see in it.
    #[test]
    fn lines_are_told_by_what_they_come_to() {
        let properties = [
            ("log.retention.hours", "2"),
            ("log.retention.minutes", "3"),
            ("num.partitions", "3"),
            ("compression.type", "ZSTD"),
            ("group.consumer.assignors", "org.apache.kafka.coordinator.group.assignor.RangeAssignor"),
            ("num.io.threads", "3"),
            ("listeners", "in://:9092"),
        ];
        let settings = Settings::from_properties(Config::default(), properties).expect("legal");
        for (key, text) in [
            ("log.retention.hours", "topic default retention.ms=180000"),
            ("num.partitions", ""),
            ("compression.type", ""),
            ("group.consumer.assignors", "effective value range"),
            ("listeners", "IN for clients at *:9092, advertised as this machine's host name, port 9092"),
        ] {
            assert_eq!(settings.comes_to(key), text, "{key}");
        }
        assert!(settings.comes_to("num.io.threads").contains("threads"));
    }
}
