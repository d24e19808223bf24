//! A schema registry in memory, for tests.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use klamm_schema::framing::{self, SchemaId};
use klamm_schema::{Codec, DataError, Definition};

/// A schema with its id.
#[derive(Clone, Debug)]
pub struct Registered {
    /// The id.
    pub id: i32,
    /// The schema.
    pub definition: Definition,
}

impl Registered {
    /// Appends what precedes a payload. `indexes` select a Protobuf message.
    pub fn write_frame(&self, indexes: &[u32], out: &mut Vec<u8>) {
        SchemaId::Id(self.id).write(out);
        if self.definition.format() == klamm_schema::Format::Protobuf {
            framing::write_indexes(indexes, out);
        }
    }
}

/// A registry without compatibility checks. Clones share their schemas.
///
/// As the `resources` of a test driver, it serves every [`RowCodec`](crate::RowCodec).
#[derive(Clone, Debug, Default)]
pub struct MemoryRegistry(Arc<Mutex<Schemas>>);

#[derive(Debug, Default)]
struct Schemas {
    by_id: BTreeMap<i32, Definition>,
    /// The ids of the versions, in order.
    subjects: BTreeMap<String, Vec<i32>>,
    /// By id and message indexes.
    codecs: BTreeMap<(i32, Vec<u32>), Arc<dyn Codec>>,
}

impl MemoryRegistry {
    /// The latest version of a subject.
    pub fn latest(&self, subject: &str) -> Option<Registered> {
        let id = *self.lock().subjects.get(subject)?.last()?;
        self.by_id(id)
    }

    /// The ids of the versions of a subject, in order.
    pub fn versions(&self, subject: &str) -> Vec<i32> {
        self.lock().subjects.get(subject).cloned().unwrap_or_default()
    }

    /// The schema with an id.
    pub fn by_id(&self, id: i32) -> Option<Registered> {
        self.lock().by_id.get(&id).map(|definition| Registered { id, definition: definition.clone() })
    }

    /// Adds a schema to a subject, unless it is there already. Equal schemas have the same id.
    pub fn register(&self, subject: &str, definition: Definition) -> Registered {
        let id = {
            let (schemas, text) = (self.lock(), definition.text());
            let is_equal = |known: &Definition| known.format() == definition.format() && known.text() == text;
            let equal = schemas.by_id.iter().find(|(_, known)| is_equal(known)).map(|(id, _)| *id);
            equal.or_else(|| (1..).find(|id| !schemas.by_id.contains_key(id))).expect("an id is free")
        };
        self.register_as(subject, id, definition)
    }

    /// Adds a schema to a subject with a given id. An id that is taken keeps its schema.
    pub fn register_as(&self, subject: &str, id: i32, definition: Definition) -> Registered {
        let mut schemas = self.lock();
        let versions = schemas.subjects.entry(subject.to_owned()).or_default();
        if !versions.contains(&id) {
            versions.push(id);
        }
        Registered { id, definition: schemas.by_id.entry(id).or_insert(definition).clone() }
    }

    /// Deletes a subject. Its schemas keep their ids.
    pub fn delete(&self, subject: &str) {
        self.lock().subjects.remove(subject);
    }

    /// The codec and the payload of a key or value.
    ///
    /// # Errors
    /// The bytes do not start with the id of a known schema.
    pub fn reader<'a>(&self, bytes: &'a [u8]) -> Result<(Arc<dyn Codec>, &'a [u8]), DataError> {
        let Some((SchemaId::Id(id), rest)) = SchemaId::read(bytes) else { return Err(unframed()) };
        let schema = self.by_id(id).ok_or_else(|| DataError::new(format!("no schema has the id {id}")))?;
        let (indexes, payload) = match schema.definition.format() {
            klamm_schema::Format::Protobuf => framing::read_indexes(rest)?,
            _ => (Vec::new(), rest),
        };
        let key = (id, indexes);
        let mut schemas = self.lock();
        if !schemas.codecs.contains_key(&key) {
            let codec = schema.definition.codec(&key.1).map_err(|error| DataError::new(error.message))?;
            schemas.codecs.insert(key.clone(), codec);
        }
        Ok((schemas.codecs[&key].clone(), payload))
    }

    fn lock(&self) -> MutexGuard<'_, Schemas> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) fn unframed() -> DataError {
    DataError::new("it does not start with a schema id (unknown magic byte)")
}
