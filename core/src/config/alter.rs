//! What may be written into the metadata log as configuration.

use alloc::format;
use alloc::vec::Vec;

use klamm_wire::Str;

use super::TopicConfig;
use super::broker_keys::broker_key;
use super::key::{ConfigError, ConfigErrorKind};
use super::known_keys::known_key;
use super::live::is_live;
use super::tls::{is_store_key, store_of_listener};
use super::topic_keys::{topic_key, topic_key_of_broker};
use super::value::{self, Check, Kind, Value};

/// What an incremental change does to a key. Numbered as on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Operation {
    Set = 0,
    Delete = 1,
    Append = 2,
    Subtract = 3,
}

impl Operation {
    pub(crate) fn from_id(id: i8) -> Option<Self> {
        [Self::Set, Self::Delete, Self::Append, Self::Subtract].into_iter().find(|op| *op as i8 == id)
    }
}

/// Whether a topic may have this setting.
///
/// # Errors
/// The key is unknown or the value is none of it.
pub(crate) fn check_topic(name: &str, text: &str) -> Result<(), ConfigError> {
    if let Some(key) = super::schema_keys::schema_key(name) {
        return key.parse(text).map(drop);
    }
    let row = topic_key(name).ok_or_else(|| ConfigError::unknown(name, "topic"))?;
    row.key.parse(text).map(|_| ())
}

/// Whether a topic may have all of these settings together.
///
/// # Errors
/// Two of them exclude each other. Source: Kafka's `LogConfig.validateValues`.
pub(crate) fn check_together(topic: &TopicConfig) -> Result<(), ConfigError> {
    let (min, max) = (topic.min_compaction_lag_ms, topic.max_compaction_lag_ms);
    if min > max {
        let reason = format!("{min} exceeds max.compaction.lag.ms, which is {max}");
        return Err(ConfigError::value("min.compaction.lag.ms", reason));
    }
    Ok(())
}

/// Of a broker, or of all of them: bytes per second that its leaders send to throttled replicas.
pub(crate) const LEADER_RATE: &str = "leader.replication.throttled.rate";
/// Of a broker, or of all of them: bytes per second that its throttled replicas fetch.
pub(crate) const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";

/// Of a broker, or of all of them: bytes per second that replicas may take which move between its log directories.
pub(crate) const DIRECTORY_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// Bounds of replication: set on brokers at run time only, and taken away when partitions have moved.
pub(super) const THROTTLED_RATES: [(&str, &str); 3] = [
    (FOLLOWER_RATE, "The maximum rate at which this broker fetches throttled replicas, in bytes per second."),
    (LEADER_RATE, "The maximum rate at which this broker sends throttled replicas, in bytes per second."),
    (
        DIRECTORY_RATE,
        "The maximum rate at which this broker moves replicas between its log directories, in \
         bytes per second.",
    ),
];

fn is_throttled_rate(name: &str) -> bool {
    THROTTLED_RATES.iter().any(|(rate, _)| *rate == name)
}

/// Whether a broker (or all of them) may have this setting while running.
///
/// # Errors
/// The key is unknown, fixed at start, or the value is none of it.
pub(crate) fn check_broker(name: &str, text: &str) -> Result<(), ConfigError> {
    check_broker_alterable(name)?;
    if store_of_listener(name).is_some() {
        return Ok(()); // validated by the broker that opens the store
    }
    if is_throttled_rate(name) {
        let checked = value::parse_checked(Kind::Long, Check::at_least(0), text);
        return checked.map(|_| ()).map_err(|reason| ConfigError::value(name, reason));
    }
    if let Some((row, _)) = topic_key_of_broker(name) {
        return row.key.parse(text).map(|_| ()).map_err(|error| ConfigError { key: name.into(), ..error });
    }
    if let Some(key) = broker_key(name) {
        return key.parse(text).map(|_| ());
    }
    known_key(name).expect("what can be changed is in one of the tables").check(text)
}

/// Whether a name is a broker key behind `listener.name.NAME.`, and perhaps a SASL mechanism.
fn is_key_of_listener(name: &str) -> bool {
    let mut endings = name.match_indices('.').skip(2).map(|(dot, _)| &name[dot + 1..]);
    name.starts_with("listener.name.")
        && endings.any(|key| known_key(key).is_some() || broker_key(key).is_some())
}

/// Whether the broker key can be changed at run time.
///
/// # Errors
/// The key is unknown or fixed at start.
pub(crate) fn check_broker_alterable(name: &str) -> Result<(), ConfigError> {
    let known = known_key(name);
    match topic_key_of_broker(name) {
        None if store_of_listener(name).is_some() => Ok(()),
        None if is_store_key(name) => Err(ConfigError {
            key: name.into(),
            kind: ConfigErrorKind::ReadOnly,
            reason: format!("must be changed per listener: use listener.name.NAME.{name}"),
        }),
        None if is_key_of_listener(name) => Err(ConfigError {
            key: name.into(),
            kind: ConfigErrorKind::ReadOnly,
            reason: "cannot be changed dynamically: only a listener's keystore and truststore can. \
                 Set it in the broker's configuration file and restart the broker"
                .into(),
        }),
        None if is_throttled_rate(name) || is_live(name) => Ok(()),
        // Kafka changes it at run time, and scripts do; `DescribeConfigs` says that it has no effect.
        None if known.is_some_and(|known| known.is_dynamic) => Ok(()),
        Some((_, broker)) if broker.is_dynamic => Ok(()),
        None if broker_key(name).is_none() && known.is_none() => Err(ConfigError::unknown(name, "broker")),
        _ => Err(ConfigError {
            key: name.into(),
            kind: ConfigErrorKind::ReadOnly,
            reason: "cannot be changed dynamically: set it in the broker's configuration file and \
                 restart the broker"
                .into(),
        }),
    }
}

/// The list that `current` becomes when elements are appended or taken away.
///
/// # Errors
/// The key is unknown or no list.
pub(crate) fn alter_list(
    name: &str,
    operation: Operation,
    current: &str,
    elements: &str,
) -> Result<Str, ConfigError> {
    assert!(matches!(operation, Operation::Append | Operation::Subtract));
    let row = topic_key(name).or_else(|| topic_key_of_broker(name).map(|(row, _)| row));
    let kind = row.map(|row| row.key.kind).or_else(|| Some(known_key(name)?.kind));
    let kind = kind.or_else(|| Some(broker_key(name)?.kind));
    let kind = kind.ok_or_else(|| ConfigError::unknown(name, "topic"))?;
    if kind != Kind::List {
        let verb = if operation == Operation::Append { "append to" } else { "subtract from" };
        return Err(ConfigError::value(name, format!("cannot {verb} it, because its type is not list")));
    }
    let read = |text| match value::parse(Kind::List, text) {
        Ok(Value::List(list)) => list,
        _ => Vec::new(),
    };
    let (mut list, elements) = (read(current), read(elements));
    match operation {
        Operation::Append => {
            for element in elements {
                if !list.contains(&element) {
                    list.push(element);
                }
            }
        }
        _ => list.retain(|element| !elements.contains(element)),
    }
    Ok(value::join(&list).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: names and values that mean nothing are refused with the reason. Source: Kafka's
    /// `ControllerConfigurationValidator`.
    #[test]
    fn unknown_names_and_bad_values_are_refused() {
        let kind = |result: Result<(), ConfigError>| result.map_err(|error| error.kind);
        assert_eq!(check_topic("retention.ms", "1000"), Ok(()));
        assert_eq!(kind(check_topic("retention.ms", "-2")), Err(ConfigErrorKind::Value));
        assert_eq!(kind(check_topic("retention.msx", "1")), Err(ConfigErrorKind::Unknown));
        assert_eq!(kind(check_topic("segment.bytes", "1000")), Err(ConfigErrorKind::Value));
        assert_eq!(kind(check_topic("min.insync.replicas", "0")), Err(ConfigErrorKind::Value));
        assert_eq!(kind(check_topic("cleanup.policy", "purge")), Err(ConfigErrorKind::Value));
        let error = check_topic("remote.storage.enable", "true").unwrap_err();
        assert!(error.reason.contains("tiered storage is not supported"), "{error}");
    }

    /// Goal: only defaults of topic keys change at run time, in the unit of the topic key.
    #[test]
    fn most_broker_keys_are_fixed() {
        let kind = |result: Result<(), ConfigError>| result.map_err(|error| error.kind);
        assert_eq!(check_broker("log.retention.ms", "5"), Ok(()));
        assert_eq!(kind(check_broker("log.retention.ms", "-5")), Err(ConfigErrorKind::Value));
        assert_eq!(&*check_broker("log.retention.ms", "-5").unwrap_err().key, "log.retention.ms");
        assert_eq!(kind(check_broker("log.retention.hours", "5")), Err(ConfigErrorKind::ReadOnly));
        assert_eq!(kind(check_broker("num.partitions", "5")), Err(ConfigErrorKind::ReadOnly));
        assert_eq!(kind(check_broker("nothing", "5")), Err(ConfigErrorKind::Unknown));
        for taken in ["num.io.threads", "log.cleaner.threads", "max.connections", "log.cleaner.backoff.ms"] {
            assert_eq!(check_broker(taken, "5"), Ok(()));
            assert_eq!(kind(check_broker(taken, "many")), Err(ConfigErrorKind::Value));
        }
        assert_eq!(kind(check_broker("listeners", "A://:1")), Err(ConfigErrorKind::ReadOnly));
        assert_eq!(check_broker("listener.name.in.ssl.keystore.location", "/new.jks"), Ok(()));
        for fixed in ["listener.name.in.ssl.client.auth", "listener.name.in.plain.sasl.jaas.config"] {
            assert_eq!(kind(check_broker(fixed, "x")), Err(ConfigErrorKind::ReadOnly));
        }
        assert_eq!(kind(check_broker("listener.name.in.nothing", "x")), Err(ConfigErrorKind::Unknown));
        assert_eq!(kind(check_broker("ssl.keystore.location", "/new.jks")), Err(ConfigErrorKind::ReadOnly));
    }

    /// Goal: bounds of replication are set while a broker runs, and in no other way.
    #[test]
    fn replication_is_throttled_at_run_time() {
        for (rate, _) in THROTTLED_RATES {
            assert_eq!(check_broker_alterable(rate), Ok(()));
            assert_eq!(check_broker(rate, "0"), Ok(()));
            assert_eq!(check_broker(rate, "-1").unwrap_err().kind, ConfigErrorKind::Value);
            assert!(broker_key(rate).is_none() && topic_key_of_broker(rate).is_none());
        }
    }

    /// Goal: lists grow and shrink by element. Source: KIP-339.
    #[test]
    fn lists_are_appended_to_and_subtracted_from() {
        let alter = |operation, current, elements| {
            alter_list("cleanup.policy", operation, current, elements).expect("a list")
        };
        assert_eq!(&*alter(Operation::Append, "delete", "compact"), "delete,compact");
        assert_eq!(&*alter(Operation::Append, "delete", "delete"), "delete");
        assert_eq!(&*alter(Operation::Subtract, "compact,delete", "compact"), "delete");
        assert_eq!(&*alter(Operation::Subtract, "delete", "delete"), "");
        assert!(alter_list("retention.ms", Operation::Append, "1", "2").is_err());
        assert!(alter_list("nothing", Operation::Append, "1", "2").is_err());
    }
}
