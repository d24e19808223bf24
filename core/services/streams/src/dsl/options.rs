//! The options of operators. Each has `new()`, `named(name)`, `with(key_serde, value_serde)` and `with_*` methods.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use klamm_wire::Str;

use super::Serdes;
use crate::engine::TimestampExtractor;
use crate::record::Data;
use crate::serdes::Serde;
use crate::topology::AutoOffsetReset;

/// Whole milliseconds, saturating.
pub(crate) fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

type Partition<K, V> = dyn Fn(Option<&K>, Option<&V>, i32) -> Option<Vec<i32>> + Send + Sync;

/// Chooses the partitions of an output record.
#[derive(Clone)]
pub(crate) struct Partitioner<K, V>(pub(crate) Arc<Partition<K, V>>);

impl<K, V> fmt::Debug for Partitioner<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Partitioner")
    }
}

macro_rules! options {
    ($(#[$doc:meta])* $name:ident, named: $named:literal, { $($field:ident: $type:ty = $default:expr),* $(,)? }) => {
        $(#[$doc])*
        #[derive(Clone, Debug)]
        #[must_use]
        pub struct $name<K, V> {
            pub(crate) name: Option<Str>,
            pub(crate) serdes: Serdes<K, V>,
            $(pub(crate) $field: $type,)*
        }

        impl<K: Data, V: Data> Default for $name<K, V> {
            fn default() -> Self {
                Self::new()
            }
        }

        impl<K: Data, V: Data> $name<K, V> {
            /// The defaults.
            pub fn new() -> Self {
                Self { name: None, serdes: Serdes::NONE, $($field: $default,)* }
            }

            #[doc = $named]
            pub fn named(name: &str) -> Self {
                Self::new().with_name(name)
            }

            /// The defaults, with these serdes.
            pub fn with(key: Serde<K>, value: Serde<V>) -> Self {
                Self::new().with_key_serde(key).with_value_serde(value)
            }

            #[doc = $named]
            pub fn with_name(mut self, name: &str) -> Self {
                self.name = Some(name.into());
                self
            }

            /// Sets the serde of the keys.
            pub fn with_key_serde(mut self, serde: Serde<K>) -> Self {
                self.serdes.key = Some(serde);
                self
            }

            /// Sets the serde of the values.
            pub fn with_value_serde(mut self, serde: Serde<V>) -> Self {
                self.serdes.value = Some(serde);
                self
            }
        }
    };
}

options! {
    /// How a topic is read.
    Consumed, named: "Names the source node.", {
        extractor: TimestampExtractor<K, V> = TimestampExtractor::fail_on_invalid(),
        reset: Option<AutoOffsetReset> = None,
    }
}

options! {
    /// How a topic is written.
    Produced, named: "Names the sink node.", { partitioner: Option<Partitioner<K, V>> = None }
}

options! {
    /// How records are repartitioned for an aggregation.
    Grouped, named: "Names the repartition topic.", {}
}

options! {
    /// How a stream is repartitioned for a join with a table.
    Joined, named: "Names the join and its repartition topic.", {}
}

options! {
    /// How a stream is repartitioned on request.
    Repartitioned, named: "Names the repartition topic.", {
        partitions: Option<i32> = None,
        partitioner: Option<Partitioner<K, V>> = None,
    }
}

options! {
    /// How a table is stored.
    Materialized, named: "Names the store, so that it can be queried and keeps its state when the topology changes.", {
        logged: bool = true,
        cached: bool = true,
        changelog_configs: Vec<(Str, Str)> = Vec::new(),
        history_ms: Option<i64> = None,
        retention_ms: Option<i64> = None,
        ttl_ms: Option<i64> = None,
    }
}

impl<K: Data, V: Data> Consumed<K, V> {
    /// Sets how the timestamps of the records are chosen.
    pub fn with_timestamp_extractor(self, extractor: TimestampExtractor<K, V>) -> Self {
        Self { extractor, ..self }
    }

    /// Overrides the application's `auto.offset.reset`.
    pub fn with_offset_reset_policy(self, reset: AutoOffsetReset) -> Self {
        Self { reset: Some(reset), ..self }
    }
}

impl<K: Data, V: Data> Produced<K, V> {
    /// Chooses the partitions from the key, the value and the number of partitions. With `None` the key decides; a record
    /// with no partition is dropped, and one with several is written to each.
    pub fn with_partitioner(
        self,
        partitioner: impl Fn(Option<&K>, Option<&V>, i32) -> Option<Vec<i32>> + Send + Sync + 'static,
    ) -> Self {
        Self { partitioner: Some(Partitioner(Arc::new(partitioner))), ..self }
    }
}

impl<K: Data, V: Data> Repartitioned<K, V> {
    /// Sets the number of partitions, and so of the downstream tasks.
    pub fn with_number_of_partitions(self, partitions: i32) -> Self {
        Self { partitions: Some(partitions), ..self }
    }

    /// Like [`Produced::with_partitioner`].
    pub fn with_partitioner(
        self,
        partitioner: impl Fn(Option<&K>, Option<&V>, i32) -> Option<Vec<i32>> + Send + Sync + 'static,
    ) -> Self {
        Self { partitioner: Some(Partitioner(Arc::new(partitioner))), ..self }
    }
}

impl<K: Data, V: Data> Materialized<K, V> {
    /// A versioned store, which keeps the earlier values of each key for this much stream time.
    pub fn versioned(name: &str, history_retention: Duration) -> Self {
        Self { history_ms: Some(millis(history_retention)), ..Self::named(name) }
    }

    /// Sets how long a windowed store keeps its windows.
    pub fn with_retention(self, retention: Duration) -> Self {
        Self { retention_ms: Some(millis(retention)), ..self }
    }

    /// Deletes a row, and forwards a tombstone, once the stream time of its task is this far past the row's timestamp.
    pub fn with_ttl(self, ttl: Duration) -> Self {
        Self { ttl_ms: Some(millis(ttl)), ..self }
    }

    /// Forwards every update at once.
    pub fn with_caching_disabled(self) -> Self {
        Self { cached: false, ..self }
    }

    /// Writes no changelog. The state is then lost when the task moves or fails.
    pub fn with_logging_disabled(self) -> Self {
        Self { logged: false, ..self }
    }

    /// Overrides a setting of the changelog topic.
    pub fn with_changelog_config(mut self, key: &str, value: &str) -> Self {
        self.changelog_configs.push((key.into(), value.into()));
        self
    }

    /// Whether the table has a store even if no operator needs it.
    pub(crate) fn demands_store(&self) -> bool {
        self.name.is_some() || self.ttl_ms.is_some()
    }

    /// These options, with `inherited` for the serdes that are not set.
    pub(crate) fn or_serdes(mut self, inherited: &Serdes<K, V>) -> Self {
        self.serdes = self.serdes.or(inherited);
        self
    }
}
