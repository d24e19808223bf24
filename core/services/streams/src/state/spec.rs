//! Definitions of stores.

use std::collections::BTreeMap;

use klamm_wire::Str;

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// A store's position among the definitions that its [`State`](super::State) was opened with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StoreId(pub usize);

/// How a store organizes its entries. Durations are in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum StoreKind {
    /// One timestamped value per key.
    KeyValue,
    /// One value per key and window start.
    Window {
        /// The length of each window.
        size: i64,
        /// A window expires once its start is this far behind the latest start.
        retention: i64,
        /// Whether a write adds a value instead of replacing one.
        duplicates: bool,
    },
    /// One value per key and session.
    Session {
        /// A session expires once its end is this far behind the latest end.
        retention: i64,
    },
    /// The values that each key has had.
    Versioned {
        /// How far behind the latest timestamp versions can be read and written.
        history: i64,
    },
    /// The buffer of `suppress`: a key-value store that is indexed by the time in the last eight bytes of each value.
    Buffer,
}

impl StoreKind {
    /// Whether keys have a window.
    pub fn is_windowed(self) -> bool {
        matches!(self, Self::Window { .. } | Self::Session { .. })
    }

    pub(super) fn retention(self) -> i64 {
        match self {
            Self::Window { retention, .. } | Self::Session { retention } => retention,
            _ => i64::MAX,
        }
    }

    pub(super) fn has_duplicates(self) -> bool {
        matches!(self, Self::Window { duplicates: true, .. })
    }
}

/// The definition of a store.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct StoreSpec {
    /// Unique in the topology.
    pub name: Str,
    /// The organization of its entries.
    pub kind: StoreKind,
    /// Whether it has a changelog topic.
    pub logged: bool,
    /// Whether it uses the record cache. Versioned stores and stores with duplicates never do.
    pub cached: bool,
    /// Whether its entries can also be read in order of time: for final results, or for a TTL.
    pub time_index: bool,
    /// Settings of the changelog topic that replace the defaults.
    pub log_config: Vec<(Str, Str)>,
}

impl StoreSpec {
    /// A store with a changelog, and without the record cache.
    pub fn new(name: impl Into<Str>, kind: StoreKind) -> Self {
        let time_index = kind == StoreKind::Buffer;
        Self { name: name.into(), kind, logged: true, cached: false, time_index, log_config: Vec::new() }
    }

    /// The configuration of the changelog topic: that of Kafka Streams, changed by `log_config`.
    pub fn topic_config(&self) -> Vec<(Str, Str)> {
        let plus_a_day = |ms: i64| ms.saturating_add(DAY_MS).to_string();
        let policy = match self.kind {
            kind if kind.has_duplicates() => "delete",
            kind if kind.is_windowed() => "compact,delete",
            _ => "compact",
        };
        let mut config =
            vec![("cleanup.policy", policy.to_owned()), ("message.timestamp.type", "CreateTime".to_owned())];
        if let StoreKind::Versioned { history } = self.kind {
            config.push(("min.compaction.lag.ms", plus_a_day(history)));
        } else if self.kind.is_windowed() {
            config.push(("retention.ms", plus_a_day(self.kind.retention())));
        }
        let defaults = config.into_iter().map(|(key, value)| (Str::from(key), Str::from(value)));
        defaults.chain(self.log_config.iter().cloned()).collect::<BTreeMap<_, _>>().into_iter().collect()
    }

    /// Describes what the records of its changelog mean. A store with another fingerprint cannot use them.
    pub fn fingerprint(&self) -> String {
        match self.kind {
            StoreKind::KeyValue => "key-value store".to_owned(),
            StoreKind::Window { duplicates: true, .. } => "window store with duplicates".to_owned(),
            StoreKind::Window { size, .. } => format!("window store with windows of {size} ms"),
            StoreKind::Session { .. } => "session store".to_owned(),
            StoreKind::Versioned { .. } => "versioned store".to_owned(),
            StoreKind::Buffer => "suppression buffer".to_owned(),
        }
    }

    pub(super) fn is_cacheable(&self) -> bool {
        self.cached && !self.kind.has_duplicates() && !matches!(self.kind, StoreKind::Versioned { .. })
    }

    /// Differs between definitions that cannot read each other's data on disk.
    pub(super) fn layout(&self) -> i64 {
        let kind = match self.kind {
            StoreKind::KeyValue => 0,
            StoreKind::Window { duplicates: false, .. } => 1,
            StoreKind::Window { duplicates: true, .. } => 2,
            StoreKind::Session { .. } => 3,
            StoreKind::Versioned { .. } => 4,
            StoreKind::Buffer => 5,
        };
        kind * 2 + i64::from(self.time_index)
    }
}

/// The memory that the stores of one task may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Budget {
    /// For the record cache: the task's share of `statestore.cache.max.bytes`. With 0, every update is forwarded.
    pub cache_bytes: usize,
    /// For entries that are kept in front of the disk. It has no effect on results.
    pub memory_bytes: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Self { cache_bytes: 10 << 20, memory_bytes: 32 << 20 }
    }
}
