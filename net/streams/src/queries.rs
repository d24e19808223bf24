//! Typed interactive queries.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use klamm_service::Str;
use klamm_streams_core::state::Window;
use klamm_streams_core::{Data, Plan, Serde, SerdeContext, SerdeError};
use klamm_streams_runtime::{Base64, Entry, Owners, QUERY_LIMIT_MAX, Query, QueryError};

use crate::streams::{KafkaStreams, stopped};

/// How often, and how long each time, a query waits for a schema.
const SCHEMA_WAITS: u32 = 250;
const SCHEMA_WAIT: Duration = Duration::from_millis(20);

type Result<T> = std::result::Result<T, QueryError>;

/// Reads a store of the application, from [`KafkaStreams::store`]. Under exactly-once it sees only committed state.
///
/// With `klamm.http.listeners`, a read is forwarded to the instance that has the partition. Otherwise it fails with
/// [`QueryError::NotOwner`], and [`StoreReader::owners`] names that instance.
#[derive(Debug)]
pub struct StoreReader<'a, K, V> {
    streams: &'a KafkaStreams,
    template: Query,
    topic: Str,
    serdes: (Serde<K>, Serde<V>),
    is_windowed: bool,
    uses_registry: bool,
}

impl<'a, K: Data, V: Data> StoreReader<'a, K, V> {
    pub(crate) fn new(streams: &'a KafkaStreams, plan: &Plan, name: &str) -> Result<Self> {
        let invalid = |reason: &str| QueryError::Invalid(format!("{reason} {name:?}"));
        let (subtopology, id) =
            plan.find_store(name).ok_or_else(|| invalid("the topology has no store named"))?;
        let store = &subtopology.stores[id.0];
        let serdes: &(Serde<K>, Serde<V>) =
            store.serdes().ok_or_else(|| invalid("these are not the key and value types of the store"))?;
        Ok(Self {
            streams,
            template: Query::new(name),
            topic: store.topic.clone(),
            uses_registry: serdes.0.requirement().or(serdes.1.requirement()).is_some(),
            serdes: serdes.clone(),
            is_windowed: store.spec.kind.is_windowed(),
        })
    }

    /// Lets standby tasks and restoring ones answer, with state that may be behind.
    #[must_use]
    pub fn allow_stale(mut self) -> Self {
        self.template.allows_stale = true;
        self
    }

    /// The value of a key in a key-value store.
    pub fn get(&self, key: &K) -> Result<Option<V>> {
        self.get_version(key, None)
    }

    /// The value that a key of a versioned store had at a time.
    pub fn get_as_of(&self, key: &K, timestamp: i64) -> Result<Option<V>> {
        self.get_version(key, Some(timestamp))
    }

    /// The entries of a key-value store between two keys, inclusive, in the order of their serialized keys. Each partition is
    /// read separately and in pages, so the result is not a snapshot.
    pub fn range(&self, from: Option<&K>, to: Option<&K>) -> Result<Vec<(K, V)>> {
        self.expect_windows(false)?;
        let mut range = self.template.clone();
        range.from = from.map(|key| self.encode(key)).transpose()?;
        range.to = to.map(|key| self.encode(key)).transpose()?;
        let store = range.store.clone();
        let partitions =
            self.streams.inspect(0, move |thread| thread.partitions(&store)).ok_or_else(stopped)??;
        let mut entries: Vec<Entry> = Vec::new();
        for partition in 0..partitions {
            let mut query = range.clone();
            query.partition = Some(partition);
            loop {
                let page = self.streams.query(query.clone())?;
                let next = page.get(QUERY_LIMIT_MAX - 1).map(|last| Base64([&last.key.0[..], &[0]].concat()));
                entries.extend(page);
                let Some(next) = next else { break };
                query.from = Some(next);
            }
        }
        entries.sort_by(|a, b| a.key.cmp(&b.key));
        Ok(self.decode(entries)?.into_iter().map(|(key, _, value)| (key, value)).collect())
    }

    /// All entries of a key-value store.
    pub fn all(&self) -> Result<Vec<(K, V)>> {
        self.range(None, None)
    }

    /// The windows of a key that start between two times, inclusive; or its sessions that end then. At most
    /// [`QUERY_LIMIT_MAX`] of them, oldest first.
    pub fn fetch(&self, key: &K, from_ms: i64, to_ms: i64) -> Result<Vec<(Window, V)>> {
        self.expect_windows(true)?;
        let mut query = self.for_key(key)?;
        (query.from_ms, query.to_ms) = (Some(from_ms), Some(to_ms));
        let entries = self.decode(self.streams.query(query)?)?;
        Ok(entries.into_iter().map(|(_, window, value)| (window, value)).collect())
    }

    /// The partition of a key, and the `application.server` of the instances that have it.
    pub fn owners(&self, key: &K) -> Result<Owners> {
        let query = self.for_key(key)?;
        self.streams.inspect(0, move |thread| thread.owners(&query)).ok_or_else(stopped)?
    }

    fn get_version(&self, key: &K, timestamp: Option<i64>) -> Result<Option<V>> {
        self.expect_windows(false)?;
        let mut query = self.for_key(key)?;
        query.to_ms = timestamp;
        Ok(self.decode(self.streams.query(query)?)?.pop().map(|(_, _, value)| value))
    }

    fn expect_windows(&self, is_windowed: bool) -> Result<()> {
        let advice = if self.is_windowed {
            "has windows, so use fetch"
        } else {
            "has no windows, so use get or range"
        };
        let error = || QueryError::Invalid(format!("the store {:?} {advice}", self.template.store));
        if is_windowed == self.is_windowed { Ok(()) } else { Err(error()) }
    }

    fn for_key(&self, key: &K) -> Result<Query> {
        let mut query = self.template.clone();
        query.key = Some(self.encode(key)?);
        Ok(query)
    }

    fn encode(&self, key: &K) -> Result<Base64> {
        let (serde, topic, key) = (self.serdes.0.clone(), self.topic.clone(), key.clone());
        self.with_schemas(move |resources| {
            serde.to_bytes(&SerdeContext::key(&topic, resources), &key).map(Base64)
        })
    }

    fn decode(&self, entries: Vec<Entry>) -> Result<Vec<(K, Window, V)>> {
        let ((keys, values), topic) = (self.serdes.clone(), self.topic.clone());
        self.with_schemas(move |resources| {
            let decode = |entry: &Entry| {
                let key = keys.deserialize(&SerdeContext::key(&topic, resources), &entry.key.0)?;
                let value = values.deserialize(&SerdeContext::value(&topic, resources), &entry.value.0)?;
                Ok((key, entry.window.map(|(start, end)| Window { start, end }).unwrap_or_default(), value))
            };
            entries.iter().map(decode).collect()
        })
    }

    /// Runs serdes. Those for the registry run on a stream thread, which has the schemas.
    fn with_schemas<T: Send + 'static>(
        &self,
        convert: impl Fn(&dyn Any) -> std::result::Result<T, SerdeError> + Send + Sync + 'static,
    ) -> Result<T> {
        let invalid = |error: SerdeError| QueryError::Invalid(error.to_string());
        if !self.uses_registry {
            return convert(&()).map_err(invalid);
        }
        let convert = Arc::new(convert);
        for _ in 0..SCHEMA_WAITS {
            let convert = convert.clone();
            match self
                .streams
                .inspect(0, move |thread| convert(thread.serde_resources()))
                .ok_or_else(stopped)?
            {
                Err(SerdeError::Pending(_)) => std::thread::sleep(SCHEMA_WAIT),
                result => return result.map_err(invalid),
            }
        }
        Err(QueryError::Unavailable("the schema registry has not responded".into()))
    }
}
