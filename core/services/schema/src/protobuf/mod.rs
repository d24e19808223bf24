//! Protocol Buffers: proto2 and proto3, as text or as a `FileDescriptorProto` in Base64.
//!
//! A file has two forms. The *source* is a descriptor with type names and options as they were written; [`print`] turns it into
//! text. [`link`] resolves it against its imports, for comparing schemas and for reading records. A Base64 descriptor is printed
//! and parsed again, so every schema has a text.

mod check;
mod codec;
mod compatibility;
mod constant;
mod decode;
mod encode;
mod from_model;
mod indexes;
mod json;
mod known;
mod link;
mod names;
mod options;
#[cfg(test)]
mod pairs;
mod print;
mod source;
#[cfg(test)]
mod tests;
mod to_model;
mod wire;

use std::sync::{Arc, OnceLock};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::FileDescriptor;
use prost_types::FileDescriptorProto;

pub(crate) use from_model::from_model;
use indexes::Counting;
use link::{Imports, Leniency};
use print::{Entries, Order};

use crate::{
    Codec, Incompatibility, Meaning, Reference, SchemaError, SchemaErrorKind, Validation, definition, limits,
};

/// With more references than this, the linked form is kept only once it is needed. Otherwise a chain of references would take
/// quadratic memory, because each linked form contains all its imports.
const REFERENCES_KEPT_LINKED: usize = 8;

#[derive(Clone, Debug)]
pub(crate) struct Parsed {
    source: Arc<FileDescriptorProto>,
    imports: Imports,
    text: String,
    linked: OnceLock<FileDescriptor>,
    leniency: Leniency,
    /// Why the file cannot be linked without leniency.
    objection: Option<SchemaError>,
    counting: Counting,
}

impl Parsed {
    pub(crate) fn new(text: &str, references: &[&Reference]) -> Result<Self, SchemaError> {
        let imports: Imports = references
            .iter()
            .filter_map(|reference| match reference.definition.parsed() {
                definition::Parsed::Protobuf(it) => Some((reference.name.to_string(), it.source.clone())),
                _ => None,
            })
            .collect();
        if source::is_base64(text) {
            let text = source::descriptor_to_text(text, &imports)?;
            // The caller has never seen the lines of this text.
            return Self::from_text(&text, imports).map_err(|error| SchemaError { line: None, ..error });
        }
        Self::from_text(text, imports)
    }

    fn from_text(text: &str, imports: Imports) -> Result<Self, SchemaError> {
        let (mut source, lines) = source::parse(text)?;
        check::file(&mut source).map_err(|problem| lines.locate(problem))?;
        let (file, leniency, objection) =
            link::leniently(|leniency| link::source(&source, &imports, leniency))
                .map_err(|problem| lines.locate(problem))?;
        let objection = objection.map(|problem| lines.locate(problem));

        let text = print::file(&source, Order::Written, Entries::AsMaps);
        if text.len() > limits::SCHEMA_BYTES {
            let (size, limit) = (text.len(), limits::SCHEMA_BYTES);
            let message = format!("the schema has {size} bytes when it is formatted; the limit is {limit}");
            return Err(SchemaError::new(SchemaErrorKind::TooLarge, message));
        }
        let linked = if imports.len() <= REFERENCES_KEPT_LINKED { file.into() } else { OnceLock::new() };
        Ok(Self {
            source: Arc::new(source),
            imports,
            text,
            linked,
            leniency,
            objection,
            counting: Counting::Declared,
        })
    }

    pub(crate) fn with_compiled_indexes(&self) -> Self {
        Self { counting: Counting::Compiled, ..self.clone() }
    }

    pub(crate) fn validate(&self, level: Validation) -> Result<(), SchemaError> {
        self.objection.clone().filter(|_| level == Validation::Strict).map_or(Ok(()), Err)
    }

    pub(crate) fn text(&self) -> String {
        self.text.clone()
    }

    pub(crate) fn normalized(&self) -> String {
        let mut resolved = self.resolved();
        if indexes::depend_on_entries(&self.source.message_type) {
            source::unmark_map_entries(&mut resolved.message_type, &self.source.message_type);
        }
        print::file(&resolved, Order::Sorted, Entries::AsMaps)
    }

    pub(crate) fn meaning(&self) -> Meaning {
        let resolved = self.resolved();
        Meaning {
            resolved: print::file(&resolved, Order::SortedExceptMembers, Entries::AsMaps),
            normalized: print::file(&resolved, Order::Sorted, Entries::AsMaps),
            indexes: self.counting.outline(&self.source.message_type),
            declares_map_entries: indexes::declares_entries(&self.source.message_type),
        }
    }

    pub(crate) fn without_extensions(&self) -> String {
        print::file(&source::without_extensions(&self.source), Order::Written, Entries::AsMaps)
    }

    pub(crate) fn serialized(&self) -> String {
        STANDARD.encode(link::serialize(self.linked(), &self.source, self.counting))
    }

    pub(crate) fn name(&self) -> Option<String> {
        self.source.message_type.first().map(|message| qualify(self.source.package(), message.name()))
    }

    pub(crate) fn incompatibilities(&self, writer: &Self) -> Vec<Incompatibility> {
        compatibility::compare(self.linked(), writer.linked())
    }

    pub(crate) fn codec(&self, indexes: &[u32]) -> Result<Arc<dyn Codec>, SchemaError> {
        let indexes = if indexes.is_empty() { &[0] } else { indexes };
        let message = self
            .message_name(indexes)
            .and_then(|name| self.linked().parent_pool().get_message_by_name(&name));
        let message = message.ok_or_else(|| {
            SchemaError::invalid(format!("the schema has no message with the indexes {indexes:?}"))
        })?;
        Ok(Arc::new(codec::MessageCodec::new(message)))
    }

    pub(crate) fn message_name(&self, indexes: &[u32]) -> Option<String> {
        let name = |counting: Counting| counting.name(&self.source.message_type, indexes);
        // Java counts the declared messages, also for a schema with compiled indexes.
        Some(qualify(self.source.package(), &name(self.counting).or_else(|| name(Counting::Declared))?))
    }

    pub(crate) fn message_indexes(&self, name: &str) -> Option<Vec<u32>> {
        let name = name.strip_prefix('.').unwrap_or(name);
        let relative = name.strip_prefix(self.source.package()).and_then(|rest| rest.strip_prefix('.'));
        relative
            .into_iter()
            .chain([name])
            .find_map(|name| self.counting.indexes(&self.source.message_type, name))
    }

    fn resolved(&self) -> FileDescriptorProto {
        options::resolved_source(self.linked(), &self.source, self.leniency).0
    }

    fn linked(&self) -> &FileDescriptor {
        let link = || {
            link::source(&self.source, &self.imports, self.leniency).expect("the schema was linked before")
        };
        self.linked.get_or_init(link)
    }
}

/// An error at a path of field numbers and indexes in the file's descriptor.
#[derive(Debug)]
struct Problem {
    path: Vec<i32>,
    error: SchemaError,
}

impl Problem {
    fn invalid(path: &[i32], message: impl Into<String>) -> Self {
        Self { path: path.to_vec(), error: SchemaError::invalid(message) }
    }

    fn too_large(path: &[i32], message: impl Into<String>) -> Self {
        Self { path: path.to_vec(), error: SchemaError::new(SchemaErrorKind::TooLarge, message) }
    }
}

/// The path of an element of the repeated descriptor field `tag`.
fn child(path: &[i32], tag: i32, index: usize) -> Vec<i32> {
    [path, &[tag, i32::try_from(index).unwrap_or(i32::MAX)]].concat()
}

fn qualify(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") }
}

fn simple_name(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(|c: char| !c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Removes underscores and capitalises the letter after each: a field's default JSON name.
fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |all, word| all + &capitalized(word))
}

fn capitalized(word: &str) -> String {
    let mut letters = word.chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}

/// Field numbers in `descriptor.proto`, for paths.
mod tag {
    pub(super) const FILE_PACKAGE: i32 = 2;
    pub(super) const FILE_IMPORT: i32 = 3;
    pub(super) const FILE_MESSAGE: i32 = 4;
    pub(super) const FILE_ENUM: i32 = 5;
    pub(super) const FILE_SERVICE: i32 = 6;
    pub(super) const FILE_EXTENSION: i32 = 7;
    pub(super) const MESSAGE_FIELD: i32 = 2;
    pub(super) const MESSAGE_NESTED: i32 = 3;
    pub(super) const MESSAGE_ENUM: i32 = 4;
    pub(super) const MESSAGE_EXTENSION_RANGE: i32 = 5;
    pub(super) const MESSAGE_EXTENSION: i32 = 6;
    pub(super) const MESSAGE_ONEOF: i32 = 8;
    pub(super) const ENUM_VALUE: i32 = 2;
    pub(super) const SERVICE_METHOD: i32 = 2;
}
