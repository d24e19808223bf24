//! Parses stored schemas on demand, with their references, and keeps a bounded number of the results.

use std::collections::{BTreeMap, BTreeSet};

use klamm_schema::{Definition, SchemaError, SchemaErrorKind, limits};

use super::record::Record;
use super::schema::{Content, Guid, MessageIndexes, Reference, Version};
use super::state::State;
use super::subject;

/// The bytes of schema text in one generation of the cache. A parsed schema is some tens of times larger than its text.
const GENERATION_BYTES: usize = 256 << 10;
/// What an entry counts in addition to its text.
const ENTRY_BYTES: usize = 200;

/// The remembered comparisons. When there are more, all are forgotten.
const COMPARISONS: usize = 50_000;

/// Identifies a stored schema: its context, its id, and its digest, because another registry may have issued an id twice.
type Key = (String, i32, Guid);

/// The digests of a schema's [`klamm_schema::Meaning`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Prints {
    pub(crate) resolved: Guid,
    pub(crate) normalized: Guid,
    pub(crate) indexes: Guid,
    pub(crate) declares_map_entries: bool,
}

impl Prints {
    pub(crate) fn of(definition: &Definition) -> Self {
        let meaning = definition.meaning();
        Self {
            resolved: Guid::of(&meaning.resolved),
            normalized: Guid::of(&meaning.normalized),
            indexes: Guid::of(&meaning.indexes),
            declares_map_entries: meaning.declares_map_entries,
        }
    }
}

/// A cache with two generations: when the young one is full it replaces the old one, and a hit in the old one is copied.
#[derive(Clone, Debug, Default)]
pub(crate) struct Parser {
    young: BTreeMap<Key, Definition>,
    old: BTreeMap<Key, Definition>,
    young_bytes: usize,
    /// Kept beyond the cache, so that a lookup does not parse all versions of its subject again.
    prints: BTreeMap<Key, Option<Prints>>,
    /// The entries of `prints` without a value. A later record may bring the reference that they lack.
    unparsable: Vec<Key>,
    /// The comparisons that have found no problem, so that a request can continue where it was interrupted.
    compatible: BTreeSet<Guid>,
}

fn key(name: &str, version: &Version) -> Key {
    (subject::context_of(name).to_owned(), version.schema.id, version.schema.digest)
}

/// The version that a schema in the subject `from` refers to.
fn target<'a>(
    state: &'a State,
    from: &str,
    reference: &Reference,
) -> Result<(&'a str, &'a Version), SchemaError> {
    let name = subject::qualify(subject::context_of(from), &reference.subject);
    let (name, version) = state.entry(&name, reference.version).ok_or_else(|| {
        let Reference { name: label, version, .. } = reference;
        SchemaError::invalid(format!(
            "the reference {label} names version {version} of '{name}', which does not exist"
        ))
    })?;
    Ok((name, version))
}

impl Parser {
    /// Forgets everything if the record removes a version, because a reference to its number may later name another schema.
    pub(crate) fn observe(&mut self, record: &Record) {
        self.unparsable.drain(..).for_each(|key| _ = self.prints.remove(&key));
        if matches!(record, Record::Schema(_, _, None) | Record::ClearSubject(_)) {
            *self = Self::default();
        }
    }

    /// Parses a schema that is not stored.
    pub(crate) fn parse(
        &mut self,
        state: &State,
        name: &str,
        content: &Content,
    ) -> Result<Definition, SchemaError> {
        let parsed = self.parse_references(state, name, content)?;
        build(state, name, content, &parsed)
    }

    pub(crate) fn stored(
        &mut self,
        state: &State,
        name: &str,
        version: &Version,
    ) -> Result<Definition, SchemaError> {
        if let Some(definition) = self.cached(name, version) {
            return Ok(definition);
        }
        let definition = self.parse(state, name, &version.schema.content)?;
        let definition = with_indexes_of(version, definition);
        self.keep(name, version, &definition);
        Ok(definition)
    }

    pub(crate) fn prints(&mut self, state: &State, name: &str, version: &Version) -> Option<Prints> {
        if let Some(prints) = self.prints.get(&key(name, version)) {
            return *prints;
        }

        let prints = self.stored(state, name, version).ok().as_ref().map(Prints::of);
        self.prints.insert(key(name, version), prints);
        self.unparsable.extend(prints.is_none().then(|| key(name, version)));
        prints
    }

    pub(crate) fn has_prints(&self, name: &str, version: &Version) -> bool {
        self.prints.contains_key(&key(name, version))
    }

    pub(crate) fn is_compatible(&self, comparison: Guid) -> bool {
        self.compatible.contains(&comparison)
    }

    pub(crate) fn note_compatible(&mut self, comparison: Guid) {
        if self.compatible.len() >= COMPARISONS {
            self.compatible.clear();
        }
        self.compatible.insert(comparison);
    }

    /// All schemas that `content` refers to, directly or not. Each is parsed once, and without recursion.
    fn parse_references(
        &mut self,
        state: &State,
        name: &str,
        content: &Content,
    ) -> Result<BTreeMap<Key, Definition>, SchemaError> {
        let (mut parsed, mut entered, mut stack) = (BTreeMap::new(), BTreeSet::new(), Vec::new());
        for reference in &content.references {
            stack.push((target(state, name, reference)?, false));
        }
        while let Some(((name, version), is_expanded)) = stack.pop() {
            let content = &version.schema.content;
            if is_expanded {
                let definition = build(state, name, content, &parsed).map_err(|error| {
                    let message = format!("version {} of '{name}' cannot be parsed: {error}", version.number);
                    SchemaError::new(error.kind, message)
                })?;
                let definition = with_indexes_of(version, definition);
                self.keep(name, version, &definition);
                parsed.insert(key(name, version), definition);
            } else if !entered.insert(key(name, version)) {
                continue;
            } else if entered.len() > limits::REFERENCES {
                let message = format!("the schema has more than {} references", limits::REFERENCES);
                return Err(SchemaError::new(SchemaErrorKind::TooLarge, message));
            } else if let Some(definition) = self.cached(name, version) {
                parsed.insert(key(name, version), definition);
            } else {
                stack.push(((name, version), true));
                for reference in &content.references {
                    stack.push((target(state, name, reference)?, false));
                }
            }
        }
        Ok(parsed)
    }

    fn cached(&mut self, name: &str, version: &Version) -> Option<Definition> {
        let key = key(name, version);
        if let Some(definition) = self.young.get(&key) {
            return Some(definition.clone());
        }
        let definition = self.old.remove(&key)?;
        self.keep(name, version, &definition);
        Some(definition)
    }

    fn keep(&mut self, name: &str, version: &Version, definition: &Definition) {
        if self.young_bytes >= GENERATION_BYTES {
            (self.old, self.young_bytes) = (std::mem::take(&mut self.young), 0);
        }
        self.young_bytes += version.schema.content.text.len() + ENTRY_BYTES;
        self.young.insert(key(name, version), definition.clone());
    }
}

fn with_indexes_of(version: &Version, definition: Definition) -> Definition {
    match version.schema.message_indexes {
        MessageIndexes::Compiled => definition.with_compiled_indexes(),
        MessageIndexes::Declared | MessageIndexes::Imported => definition,
    }
}

fn build(
    state: &State,
    name: &str,
    content: &Content,
    parsed: &BTreeMap<Key, Definition>,
) -> Result<Definition, SchemaError> {
    let resolve = |reference: &Reference| {
        let (name, version) = target(state, name, reference)?;
        let definition = parsed.get(&key(name, version)).cloned();
        let definition = definition.ok_or_else(|| SchemaError::invalid("its references form a cycle"))?;
        Ok(klamm_schema::Reference { name: reference.name.as_str().into(), definition })
    };
    let references = content.references.iter().map(resolve).collect::<Result<_, SchemaError>>()?;
    Definition::parse(content.format, &content.text, references)
}
