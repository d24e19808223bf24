//! Finds stores by their names.

use std::any::{Any, type_name};
use std::fmt;
use std::ops::{Bound, RangeBounds};

use klamm_service::{KeyRange, Store};

use super::{KeyValueStore, SessionStore, WindowStore};
use crate::engine::Scratch;
use crate::error::{Error, Result};
use crate::record::{Data, ValueAndTimestamp};
use crate::serdes::{Serde, SerdeContext};
use crate::state::{Stamped, State, StoreId, StoreKind};
use crate::topology::{StoreInfo, StoreRef};

/// The stores of one task.
pub(crate) type Group<'a> = (&'a mut State, &'a [StoreInfo]);

/// The stores that a processor, a test or a query can use. The types must be those that the store was declared with.
pub struct Stores<'a> {
    local: Group<'a>,
    global: Option<Group<'a>>,
    disk: &'a dyn Store,
    resources: &'a dyn Any,
    /// The local stores that can be used, if not all.
    connected: Option<&'a [StoreRef]>,
    /// The timestamp of writes, if they are allowed.
    timestamp: Option<i64>,
}

impl<'a> Stores<'a> {
    /// For reading.
    pub(crate) fn new(
        local: Group<'a>,
        global: Option<Group<'a>>,
        disk: &'a dyn Store,
        resources: &'a dyn Any,
    ) -> Self {
        Self { local, global, disk, resources, connected: None, timestamp: None }
    }

    /// Allows writes to the local stores.
    pub(crate) fn writable(self, timestamp: i64) -> Self {
        Self { timestamp: Some(timestamp), ..self }
    }

    /// Hides the other local stores.
    pub(crate) fn among(self, connected: &'a [StoreRef]) -> Self {
        Self { connected: Some(connected), ..self }
    }

    /// A key-value store or a versioned store.
    pub fn key_value<K: Data, V: Data>(self, name: &str) -> Result<KeyValueStore<'a, K, V>> {
        self.open(name, "key-value", |kind| !kind.is_windowed()).map(KeyValueStore)
    }

    /// A window store. `K` is the key without its window.
    pub fn window<K: Data, V: Data>(self, name: &str) -> Result<WindowStore<'a, K, V>> {
        self.open(name, "window", |kind| matches!(kind, StoreKind::Window { .. })).map(WindowStore)
    }

    /// A session store. `K` is the key without its session.
    pub fn session<K: Data, V: Data>(self, name: &str) -> Result<SessionStore<'a, K, V>> {
        self.open(name, "session", |kind| matches!(kind, StoreKind::Session { .. })).map(SessionStore)
    }

    fn open<K: Data, V: Data>(
        self,
        name: &str,
        kind: &str,
        is_kind: fn(StoreKind) -> bool,
    ) -> Result<Handle<'a, K, V>> {
        let (disk, resources) = (self.disk, self.resources);
        let (state, id, info, timestamp) = self.find(name)?;
        if !is_kind(info.spec.kind) {
            return Err(Error::new(format_args!("{name} is not a {kind} store")));
        }
        let Some((key, value)) = info.serdes() else {
            let (key, value) = (type_name::<K>(), type_name::<V>());
            return Err(Error::new(format_args!(
                "the store {name} does not have keys of {key} and values of {value}"
            )));
        };
        Ok(Handle { state, id, disk, timestamp, codec: StoreCodec { info, key, value, resources } })
    }

    fn find(self, name: &str) -> Result<(&'a mut State, StoreId, &'a StoreInfo, Option<i64>)> {
        let position = |stores: &[StoreInfo]| stores.iter().position(|store| &*store.spec.name == name);
        let (state, stores) = self.local;
        let is_connected =
            |index: &usize| self.connected.is_none_or(|all| all.contains(&stores[*index].reference));
        if let Some(index) = position(stores).filter(is_connected) {
            return Ok((state, StoreId(index), &stores[index], self.timestamp));
        }
        let global = self.global.and_then(|(state, stores)| {
            let index = position(stores)?;
            Some((state, StoreId(index), &stores[index], None))
        });
        global.ok_or_else(|| match self.connected {
            Some(_) => Error::new(format_args!(
                "the store {name} is not among those that the processor was added with"
            )),
            None => Error::new(format_args!("there is no store named {name}")),
        })
    }
}

impl fmt::Debug for Stores<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.local.1.iter().map(|store| &store.spec.name)).finish()
    }
}

/// An open store of any kind.
pub(super) struct Handle<'a, K, V> {
    pub(super) state: &'a mut State,
    pub(super) id: StoreId,
    pub(super) disk: &'a dyn Store,
    pub(super) codec: StoreCodec<'a, K, V>,
    timestamp: Option<i64>,
}

impl<K, V> Handle<'_, K, V> {
    /// The timestamp of the current record, if the store can be written.
    pub(super) fn write_timestamp(&self) -> Result<i64> {
        self.timestamp.ok_or_else(|| {
            Error::new(format_args!("the store {} is read-only here", self.codec.info.spec.name))
        })
    }
}

impl<K, V> fmt::Debug for Handle<'_, K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.codec.info.spec.name)
    }
}

/// The serdes of an open store.
pub(super) struct StoreCodec<'a, K, V> {
    pub(super) info: &'a StoreInfo,
    key: &'a Serde<K>,
    value: &'a Serde<V>,
    resources: &'a dyn Any,
}

impl<K: Data, V: Data> StoreCodec<'_, K, V> {
    pub(super) fn write_key(&self, key: &K) -> Result<Scratch> {
        Ok(Scratch::of(self.key, &SerdeContext::key(&self.info.topic, self.resources), key)?)
    }

    pub(super) fn write_value(&self, value: &V) -> Result<Scratch> {
        Ok(Scratch::of(self.value, &SerdeContext::value(&self.info.topic, self.resources), value)?)
    }

    pub(super) fn read_key(&self, bytes: &[u8]) -> Result<K> {
        Ok(self.key.deserialize(&SerdeContext::key(&self.info.topic, self.resources), bytes)?)
    }

    pub(super) fn read_value(&self, bytes: &[u8]) -> Result<V> {
        Ok(self.value.deserialize(&SerdeContext::value(&self.info.topic, self.resources), bytes)?)
    }

    pub(super) fn read_stamped(&self, entry: Option<Stamped>) -> Result<Option<ValueAndTimestamp<V>>> {
        let Some(Stamped { value, timestamp }) = entry else { return Ok(None) };
        Ok(Some(ValueAndTimestamp { value: self.read_value(&value)?, timestamp }))
    }

    /// The serialized keys between two bounds.
    pub(super) fn key_range(&self, keys: &impl RangeBounds<K>) -> Result<KeyRange> {
        let from = match keys.start_bound() {
            Bound::Included(key) => KeyRange::all().starting_at(&self.write_key(key)?),
            Bound::Excluded(key) => KeyRange::all().after(&self.write_key(key)?),
            Bound::Unbounded => KeyRange::all(),
        };
        Ok(match keys.end_bound() {
            Bound::Included(key) => from.before(&[&self.write_key(key)?[..], &[0]].concat()),
            Bound::Excluded(key) => from.before(&self.write_key(key)?),
            Bound::Unbounded => from,
        })
    }
}
