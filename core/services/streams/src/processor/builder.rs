//! The definition of a processor's store.

use std::time::Duration;

use crate::dsl::{Materialized, TypedStore, millis};
use crate::record::Data;
use crate::serdes::Serde;
use crate::state::StoreKind;
use crate::topology::{Graph, StoreRef};

/// A store for processors. It has a changelog, no cache, and the default serdes of its types.
#[derive(Clone, Debug)]
#[must_use]
pub struct StoreBuilder<K, V> {
    pub(super) options: Materialized<K, V>,
    pub(super) kind: StoreKind,
}

impl<K: Data, V: Data> StoreBuilder<K, V> {
    /// One value for each key.
    pub fn key_value(name: &str) -> Self {
        Self::new(name, StoreKind::KeyValue)
    }

    /// The values that each key has had, for this much time before the latest write.
    pub fn versioned(name: &str, history_retention: Duration) -> Self {
        Self::new(name, StoreKind::Versioned { history: millis(history_retention) })
    }

    /// One value for each key and window, or any number of them with `retain_duplicates`.
    pub fn window(name: &str, retention: Duration, size: Duration, retain_duplicates: bool) -> Self {
        Self::new(
            name,
            StoreKind::Window {
                size: millis(size),
                retention: millis(retention),
                duplicates: retain_duplicates,
            },
        )
    }

    /// One value for each key and session.
    pub fn session(name: &str, retention: Duration) -> Self {
        Self::new(name, StoreKind::Session { retention: millis(retention) })
    }

    /// Sets the serdes.
    pub fn with_serdes(self, key: Serde<K>, value: Serde<V>) -> Self {
        Self { options: self.options.with_key_serde(key).with_value_serde(value), ..self }
    }

    /// Writes only the last update of each key before a commit to the changelog.
    pub fn with_caching_enabled(mut self) -> Self {
        self.options.cached = true;
        self
    }

    /// Writes no changelog. The state is then lost when the task moves or fails.
    pub fn with_logging_disabled(self) -> Self {
        Self { options: self.options.with_logging_disabled(), ..self }
    }

    /// Overrides a setting of the changelog topic.
    pub fn with_changelog_config(self, key: &str, value: &str) -> Self {
        Self { options: self.options.with_changelog_config(key, value), ..self }
    }

    pub(super) fn declare(&self, graph: &mut Graph) -> StoreRef {
        let store = TypedStore::new(graph, &self.options, "", self.kind).store;
        if let StoreKind::Window { size, retention, .. } = self.kind
            && retention < size
        {
            let name = &graph.store(store).name;
            graph.problem(format!("the retention of store {name} is shorter than its windows"));
        }
        store
    }

    fn new(name: &str, kind: StoreKind) -> Self {
        Self { options: Materialized::named(name).with_caching_disabled(), kind }
    }
}
