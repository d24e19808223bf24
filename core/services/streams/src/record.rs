//! The records that operators exchange.

use klamm_client::producer::Header;

/// A type that can be the key or the value of a record. It is implemented for every type with these bounds.
pub trait Data: Clone + Send + Sync + 'static {}

impl<T: Clone + Send + Sync + 'static> Data for T {}

/// A record of a stream. `None` is Kafka's `null`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record<K, V> {
    /// The key.
    pub key: Option<K>,
    /// The value. In the changelog of a table, `None` is a tombstone.
    pub value: Option<V>,
    /// Milliseconds since the epoch; never negative.
    pub timestamp: i64,
    /// The headers, in order.
    pub headers: Vec<Header>,
}

impl<K, V> Record<K, V> {
    /// A record without headers.
    pub fn new(key: Option<K>, value: Option<V>, timestamp: i64) -> Self {
        Self { key, value, timestamp, headers: Vec::new() }
    }

    /// This record with another key.
    pub fn with_key<KR>(self, key: Option<KR>) -> Record<KR, V> {
        Record { key, value: self.value, timestamp: self.timestamp, headers: self.headers }
    }

    /// This record with another value.
    pub fn with_value<VR>(self, value: Option<VR>) -> Record<K, VR> {
        Record { key: self.key, value, timestamp: self.timestamp, headers: self.headers }
    }

    /// This record with another timestamp.
    #[must_use]
    pub fn with_timestamp(self, timestamp: i64) -> Self {
        Self { timestamp, ..self }
    }
}

/// An update of one row of a table. The operators of tables exchange `Record<K, Change<V>>`, whose key and value are never `None`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Change<V> {
    /// `None` deletes the row.
    pub(crate) new: Option<V>,
    /// Set only if a downstream operator needs it: see `Context::sends_old_values`.
    pub(crate) old: Option<V>,
    /// False for an out-of-order update of a versioned table.
    pub(crate) is_latest: bool,
}

impl<V> Change<V> {
    /// An update of the latest version.
    pub(crate) fn new(new: Option<V>, old: Option<V>) -> Self {
        Self { new, old, is_latest: true }
    }
}

/// A stored value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueAndTimestamp<V> {
    /// The value.
    pub value: V,
    /// The timestamp of the record that has set it.
    pub timestamp: i64,
}
