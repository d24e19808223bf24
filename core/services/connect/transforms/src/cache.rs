//! Bounded caches of what is derived from a schema or a topic name.

use std::collections::BTreeMap;
use std::fmt;

use klamm_connect_api::{Error, Schema};
use klamm_wire::Str;

use crate::budget::{TOPIC_BYTES_MAX, schema_bytes};

/// The sizes of the schemas in one cache: enough for the change events of a thousand tables with 25 columns.
const SCHEMA_BYTES_MAX: usize = 16 << 20;
/// The entries of one cache. A full cache is emptied.
pub(crate) const ENTRIES: usize = 1_000;

/// Finds a schema by its identity, and the latest one also by its contents, so a lookup never compares many schemas.
#[derive(Clone)]
pub struct SchemaCache<T> {
    entries: Vec<(Schema, T)>,
    /// By address. An entry keeps its schema alive, so no other schema can have that address.
    positions: BTreeMap<usize, usize>,
    latest: usize,
    bytes: usize,
}

impl<T> Default for SchemaCache<T> {
    fn default() -> Self {
        Self { entries: Vec::new(), positions: BTreeMap::new(), latest: 0, bytes: 0 }
    }
}

impl<T> SchemaCache<T> {
    /// The entry of a schema, which is derived if it is missing.
    ///
    /// # Errors
    /// That of `derive`.
    pub fn get(&mut self, schema: &Schema, derive: impl FnOnce() -> Result<T, Error>) -> Result<&T, Error> {
        let address = std::ptr::from_ref(schema.kind()).addr();
        if let Some(position) = self.positions.get(&address) {
            self.latest = *position;
        } else if self.entries.get(self.latest).is_none_or(|(latest, _)| latest != schema) {
            let derived = derive()?;
            let bytes = schema_bytes(schema);
            if self.entries.len() == ENTRIES || self.bytes + bytes > SCHEMA_BYTES_MAX {
                *self = Self::default();
            }
            self.bytes += bytes;
            self.latest = self.entries.len();
            self.positions.insert(address, self.latest);
            self.entries.push((schema.clone(), derived));
        }
        Ok(&self.entries[self.latest].1)
    }
}

/// Shows no addresses, which differ between runs.
impl<T> fmt::Debug for SchemaCache<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SchemaCache").field("entries", &self.entries.len()).finish()
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct TopicCache<T>(BTreeMap<Str, T>);

impl<T: Clone> TopicCache<T> {
    pub(crate) fn get(&mut self, topic: &Str, derive: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
        if let Some(known) = self.0.get(topic) {
            return Ok(known.clone());
        }
        let derived = derive()?;
        // A router may be given the text of a field.
        if topic.len() > TOPIC_BYTES_MAX {
            return Ok(derived);
        }
        if self.0.len() == ENTRIES {
            self.0.clear();
        }
        self.0.insert(topic.clone(), derived.clone());
        Ok(derived)
    }
}

#[cfg(test)]
mod tests {
    use klamm_connect_api::Kind;

    use super::*;

    #[test]
    fn a_schema_is_derived_once_and_the_cache_is_bounded() {
        let versioned = |version| Schema::new(Kind::Int8).with_version(Some(version));
        let (mut cache, first) = (SchemaCache::default(), versioned(0));
        assert_eq!(cache.get(&first, || Ok(0)), Ok(&0));
        assert_eq!(cache.get(&versioned(0), || Ok(-1)), Ok(&0));
        assert_eq!(cache.get(&versioned(1), || Ok(1)), Ok(&1));
        assert_eq!(cache.get(&first, || Ok(-1)), Ok(&0));
        for version in 2..10 * ENTRIES as i32 {
            assert_eq!(cache.get(&versioned(version), || Ok(version)), Ok(&version));
            assert!(cache.entries.len() <= ENTRIES);
        }
    }

    #[test]
    fn large_schemas_fill_a_cache_sooner() {
        let doc = Str::from("x".repeat(SCHEMA_BYTES_MAX / 4));
        let mut cache = SchemaCache::default();
        for version in 0..10 {
            let schema = Schema::new(Kind::Int8).with_doc(Some(doc.clone())).with_version(Some(version));
            assert_eq!(cache.get(&schema, || Ok(version)), Ok(&version));
            assert!(cache.entries.len() < 4);
        }
    }
}
