//! The keys of the configuration tables that are durations, sizes or other limits.
//!
//! The simulator draws small values for them, and reports which of them took effect.

use alloc::vec::Vec;

use super::Config;
use super::alter::THROTTLED_RATES;
use super::broker_keys::{broker_key, broker_keys};
use super::known_keys::{Fate, KNOWN_KEYS};
use super::topic_keys::{TOPIC_KEYS, topic_key};
use super::value::{Kind, Value};

/// A numeric key is a limit if one part of its name is among these.
const UNITS: [&str; 13] = [
    "ms", "seconds", "minutes", "hours", "bytes", "size", "max", "min", "limit", "slots", "messages", "once",
    "per",
];

/// A broker or topic key that is a duration, a size or another limit. Broker keys that give the default of a topic key are listed
/// under the topic key's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LimitKey {
    /// The key.
    pub name: &'static str,
    /// Why the key is accepted without effect; `None` if it has one.
    pub without_effect: Option<&'static str>,
}

fn is_limit(name: &str, kind: Kind) -> bool {
    let is_number = matches!(kind, Kind::Short | Kind::Int | Kind::Long | Kind::Double);
    // `min.insync.replicas`, `min.cleanable.dirty.ratio` and their relatives are neither durations nor sizes.
    let is_other = [".replicas", ".isr", ".ratio"].iter().any(|end| name.ends_with(end));
    is_number && !is_other && name.split('.').any(|part| UNITS.contains(&part))
}

/// All limits of all tables, sorted by name.
pub fn limit_keys() -> Vec<LimitKey> {
    let broker = broker_keys().map(|key| (key.name, key.kind, None));
    let topic = TOPIC_KEYS.iter().map(|row| (row.key.name, row.key.kind, row.without_effect));
    let others = KNOWN_KEYS.iter().map(|key| match key.fate {
        Fate::Read(_) | Fate::OfListener(_) => (key.name, key.kind, None),
        Fate::Ignored(reason) | Fate::Refused(reason) => (key.name, key.kind, Some(reason)),
    });
    let limits = broker.chain(topic).chain(others).filter(|(name, kind, _)| is_limit(name, *kind));
    let rates = THROTTLED_RATES.iter().map(|(name, _)| LimitKey { name, without_effect: None });
    let mut keys: Vec<LimitKey> =
        limits.map(|(name, _, without_effect)| LimitKey { name, without_effect }).chain(rates).collect();
    keys.sort_unstable_by_key(|key| key.name);
    keys
}

impl Config {
    /// The value of a numeric broker key, or the default of a numeric topic key, in the key's unit. `None` for other keys.
    pub fn limit(&self, name: &str) -> Option<i64> {
        let mechanisms = || self.sasl.listeners.values().flat_map(|mechanisms| mechanisms.values());
        match name {
            "connection.failed.authentication.delay.ms" => Some(self.sasl.failed_delay_ms),
            "connections.max.reauth.ms" => Some(mechanisms().map(|it| it.max_reauth_ms).max().unwrap_or(0)),
            "delegation.token.expiry.check.interval.ms" => Some(self.delegation.check_interval_ms),
            "delegation.token.expiry.time.ms" => Some(self.delegation.expiry_ms),
            "delegation.token.max.lifetime.ms" => Some(self.delegation.lifetime_ms),
            _ => match broker_key(name) {
                Some(key) => (key.access.get)(self).parse().ok(),
                None => (topic_key(name)?.key.access.get)(&self.topic).parse().ok(),
            },
        }
    }

    /// Sets a numeric broker key, or the default of a numeric topic key. Unlike a properties file, this accepts values below
    /// Kafka's minimum. Returns whether the key has that value now.
    #[must_use]
    pub fn set_limit(&mut self, name: &str, value: i64) -> bool {
        let number = Value::Number(value);
        match name {
            _ if self.limit(name).is_none() => {}
            "delegation.token.expiry.check.interval.ms" => self.delegation.check_interval_ms = value,
            "delegation.token.expiry.time.ms" => self.delegation.expiry_ms = value,
            "delegation.token.max.lifetime.ms" => self.delegation.lifetime_ms = value,
            _ => match (broker_key(name), topic_key(name)) {
                (Some(key), _) if is_limit(name, key.kind) => (key.access.set)(self, &number),
                (_, Some(row)) if is_limit(name, row.key.kind) => {
                    (row.key.access.set)(&mut self.topic, &number)
                }
                _ => {}
            },
        }
        self.limit(name) == Some(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_come_from_every_table_and_are_listed_once() {
        let keys = limit_keys();
        assert!(keys.windows(2).all(|pair| pair[0].name < pair[1].name));
        let has_effect =
            |name| keys.iter().find(|key| key.name == name).map(|key| key.without_effect.is_none());
        for name in ["fetch.max.bytes", "retention.ms", "group.max.size", "connections.max.reauth.ms"] {
            assert_eq!(has_effect(name), Some(true), "{name}");
        }
        assert_eq!(has_effect("local.retention.ms"), Some(false));
        assert_eq!((has_effect("node.id"), has_effect("min.insync.replicas")), (None, None));
    }

    #[test]
    fn only_limits_are_set_and_they_may_be_small() {
        let mut config = Config::default();
        assert!(config.set_limit("fetch.max.bytes", 7) && config.set_limit("segment.bytes", 9));
        assert_eq!((config.fetch_max_bytes, config.topic.segment_bytes), (7, 9));
        assert!(!config.set_limit("no.such.ms", 1) && !config.set_limit("broker.rack", 1));
    }
}
