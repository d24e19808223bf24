//! Schemas in the three formats of a registry.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use klamm_wire::Str;

use crate::codec::Codec;
use crate::error::{SchemaError, SchemaErrorKind};
use crate::model::Schema;
use crate::{avro, json_schema, limits, protobuf};

/// A schema language.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Format {
    /// Apache Avro.
    #[default]
    Avro,
    /// Protocol Buffers.
    Protobuf,
    /// JSON Schema.
    Json,
}

impl Format {
    /// All formats.
    pub const ALL: &[Self] = &[Self::Json, Self::Protobuf, Self::Avro];

    /// The value of `schemaType` in the registry's API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Protobuf => "PROTOBUF",
            Self::Json => "JSON",
        }
    }

    /// The format with this [`Format::name`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|format| format.name() == name)
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A schema that another one refers to.
#[derive(Clone, Debug)]
pub struct Reference {
    /// Avro: a type name. Protobuf: an import path. JSON Schema: the URI of a `$ref`.
    pub name: Str,
    /// The schema, with its own references.
    pub definition: Definition,
}

/// One reason why a reader cannot read a writer's data.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Incompatibility {
    /// The rule, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    pub rule: &'static str,
    /// The field or type.
    pub path: String,
    /// A sentence that explains the rule for this case.
    pub message: String,
}

/// How strictly JSON Schemas are compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Policy {
    /// The reader accepts every document of the writer.
    #[default]
    Strict,
    /// As [`Policy::Standard`]. Also allows adding an optional property to an open object, removing one from a closed object, and
    /// narrowing `additionalProperties`.
    Lenient,
    /// The default of a registry. Unlike [`Policy::Strict`], it lets the branches of `oneOf` overlap, and does not compare formats,
    /// or the integers of different drafts.
    Standard,
}

/// The rules that a new schema must satisfy. Each level includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Validation {
    /// Records can be written with it.
    Usable,
    /// Avro names are valid.
    Names,
    /// Avro default values are valid.
    Defaults,
    /// A JSON Schema is valid by its meta-schema, and a Protobuf file has all its imports and no conflicting names.
    Strict,
}

/// Texts that are equal for all spellings of one schema.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Meaning {
    /// With resolved names. Everything is sorted, except fields, symbols, branches, messages and the keys of a JSON Schema.
    pub resolved: String,
    /// The same with sorted Protobuf fields and JSON Schema keys.
    pub normalized: String,
    /// The indexes of all Protobuf messages.
    pub indexes: String,
    /// Whether a Protobuf text declares the entry type of a map, as that of a descriptor does.
    pub declares_map_entries: bool,
}

/// Options of [`Definition::from_model`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ModelOptions {
    /// Keeps what the format cannot express in `connect.*` properties, so that [`Codec::schema`] restores it. On by default.
    pub connect_metadata: bool,
    /// Replaces characters that the format does not allow in names, instead of failing.
    pub scrub_names: bool,
    /// Protobuf: marks an optional field `optional`, so that null is not read back as the default value.
    pub optional_for_nullables: bool,
    /// Protobuf: gives an optional primitive a wrapper type such as `google.protobuf.StringValue`, for the same purpose.
    pub wrapper_for_nullables: bool,
}

impl Default for ModelOptions {
    fn default() -> Self {
        Self {
            connect_metadata: true,
            scrub_names: false,
            optional_for_nullables: false,
            wrapper_for_nullables: false,
        }
    }
}

/// A valid schema with its references. Cloning is cheap.
#[derive(Clone, Debug)]
pub struct Definition(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    parsed: Parsed,
    references: Vec<Reference>,
}

#[derive(Debug)]
pub(crate) enum Parsed {
    Avro(avro::Parsed),
    Protobuf(protobuf::Parsed),
    Json(json_schema::Parsed),
}

impl Definition {
    /// Parses and validates a schema. A byte order mark and the kind of line ending make no difference. Protobuf may also be a
    /// `FileDescriptorProto` in Base64.
    ///
    /// # Errors
    /// The schema is invalid, exceeds a limit, or refers to something that is not in `references`.
    pub fn parse(format: Format, text: &str, references: Vec<Reference>) -> Result<Self, SchemaError> {
        if text.len() > limits::SCHEMA_BYTES {
            let message =
                format!("the schema has {} bytes; the limit is {}", text.len(), limits::SCHEMA_BYTES);
            return Err(SchemaError::new(SchemaErrorKind::TooLarge, message));
        }
        let text = text.strip_prefix('\u{feff}').unwrap_or(text).replace("\r\n", "\n");
        let all = transitive(&references)?;
        if let Some(other) = all.iter().find(|reference| reference.definition.format() != format) {
            let (name, found) = (&other.name, other.definition.format());
            return Err(SchemaError::invalid(format!(
                "the reference {name} has the type {found}, not {format}"
            )));
        }
        let parsed = match format {
            Format::Avro => Parsed::Avro(avro::Parsed::new(&text, &all)?),
            Format::Protobuf => Parsed::Protobuf(protobuf::Parsed::new(&text, &all)?),
            Format::Json => Parsed::Json(json_schema::Parsed::new(&text, &all)?),
        };
        Ok(Self(Arc::new(Inner { parsed, references })))
    }

    /// The schema in `format` for values of the data model, as Confluent's converters derive it.
    ///
    /// # Errors
    /// The format cannot express the schema.
    pub fn from_model(format: Format, schema: &Schema, options: &ModelOptions) -> Result<Self, SchemaError> {
        let text = match format {
            Format::Avro => avro::from_model(schema, options)?,
            Format::Protobuf => protobuf::from_model(schema, options)?,
            Format::Json => json_schema::from_model(schema, options)?,
        };
        Self::parse(format, &text, Vec::new())
    }

    /// Applies the rules that only a new schema must satisfy: valid names and default values in Avro, and valid keywords in JSON
    /// Schema. [`Definition::parse`] leaves them out, because registries hold schemas that break them.
    ///
    /// # Errors
    /// The first rule that the schema breaks.
    pub fn check_new(&self) -> Result<(), SchemaError> {
        self.validate(Validation::Defaults)
    }

    /// Like [`Definition::check_new`], at a chosen level.
    #[doc(hidden)]
    pub fn validate(&self, level: Validation) -> Result<(), SchemaError> {
        match self.parsed() {
            Parsed::Avro(parsed) => parsed.validate(level),
            Parsed::Protobuf(parsed) => parsed.validate(level),
            Parsed::Json(parsed) => parsed.validate(level),
        }
    }

    /// The same schema, with message indexes that count the entry type of each `map` field, as `protoc` does.
    #[doc(hidden)]
    #[must_use]
    pub fn with_compiled_indexes(self) -> Self {
        let Parsed::Protobuf(parsed) = self.parsed() else { return self };
        let parsed = Parsed::Protobuf(parsed.with_compiled_indexes());
        Self(Arc::new(Inner { parsed, references: self.0.references.clone() }))
    }

    /// The identity of the schema in a registry.
    #[doc(hidden)]
    pub fn meaning(&self) -> Meaning {
        let (resolved, normalized) = match self.parsed() {
            Parsed::Avro(parsed) => (parsed.meaning(), None),
            Parsed::Protobuf(parsed) => return parsed.meaning(),
            // The order of properties is that of the fields in Connect and SQL.
            Parsed::Json(parsed) => (parsed.text(), Some(parsed.normalized())),
        };
        Meaning { normalized: normalized.unwrap_or_else(|| resolved.clone()), resolved, ..Meaning::default() }
    }

    /// The schema for a value of the registry's parameter `format`. `None` if that does not apply to the schema's language.
    #[doc(hidden)]
    pub fn formatted(&self, format: &str) -> Result<Option<String>, SchemaError> {
        Ok(match (self.parsed(), format) {
            (Parsed::Avro(parsed), "resolved") => Some(parsed.resolved()?),
            (Parsed::Protobuf(parsed), "ignore_extensions") => Some(parsed.without_extensions()),
            (_, "serialized") => self.serialized(),
            _ => None,
        })
    }

    /// The schema language.
    pub fn format(&self) -> Format {
        match self.parsed() {
            Parsed::Avro(_) => Format::Avro,
            Parsed::Protobuf(_) => Format::Protobuf,
            Parsed::Json(_) => Format::Json,
        }
    }

    /// The direct references.
    pub fn references(&self) -> &[Reference] {
        &self.0.references
    }

    /// The schema as a registry stores it: printed again, so that white space does not count.
    pub fn text(&self) -> String {
        match self.parsed() {
            Parsed::Avro(parsed) => parsed.text(),
            Parsed::Protobuf(parsed) => parsed.text(),
            Parsed::Json(parsed) => parsed.text(),
        }
    }

    /// The same with `normalize=true`: schemas that differ only in order or in the spelling of names have the same text.
    pub fn normalized(&self) -> String {
        match self.parsed() {
            Parsed::Avro(parsed) => parsed.normalized(),
            Parsed::Protobuf(parsed) => parsed.normalized(),
            Parsed::Json(parsed) => parsed.normalized(),
        }
    }

    /// The schema for `format=serialized`: a `FileDescriptorProto` in Base64. `None` for the other formats.
    pub fn serialized(&self) -> Option<String> {
        match self.parsed() {
            Parsed::Protobuf(parsed) => Some(parsed.serialized()),
            _ => None,
        }
    }

    /// The name for subject name strategies: Avro's full name, the full name of the first Protobuf message, or the `title`.
    pub fn name(&self) -> Option<String> {
        match self.parsed() {
            Parsed::Avro(parsed) => parsed.name(),
            Parsed::Protobuf(parsed) => parsed.name(),
            Parsed::Json(parsed) => parsed.name(),
        }
    }

    /// Why this schema cannot read data that was written with `writer`. Empty if it can.
    pub fn incompatibilities(&self, writer: &Self, policy: Policy) -> Vec<Incompatibility> {
        match (self.parsed(), writer.parsed()) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => reader.incompatibilities(writer),
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => reader.incompatibilities(writer),
            (Parsed::Json(reader), Parsed::Json(writer)) => reader.incompatibilities(writer, policy),
            _ => vec![Incompatibility {
                rule: "SCHEMA_TYPE_CHANGED",
                path: "/".into(),
                message: format!("A {} schema cannot read {} data", self.format(), writer.format()),
            }],
        }
    }

    /// Compiles a codec. `message` is the message indexes of a Protobuf record; empty means the first message. The other
    /// formats ignore it.
    ///
    /// # Errors
    /// There is no such message.
    pub fn codec(&self, message: &[u32]) -> Result<Arc<dyn Codec>, SchemaError> {
        match self.parsed() {
            Parsed::Avro(parsed) => parsed.codec(),
            Parsed::Protobuf(parsed) => parsed.codec(message),
            Parsed::Json(parsed) => parsed.codec(),
        }
    }

    /// The indexes of the Protobuf message with this name, with or without its package.
    pub fn message_indexes(&self, name: &str) -> Option<Vec<u32>> {
        match self.parsed() {
            Parsed::Protobuf(parsed) => parsed.message_indexes(name),
            _ => None,
        }
    }

    /// Like [`Definition::name`], for the Protobuf message with these indexes.
    #[doc(hidden)]
    pub fn record_name(&self, message: &[u32]) -> Option<String> {
        match self.parsed() {
            Parsed::Protobuf(parsed) if !message.is_empty() => parsed.message_name(message),
            _ => self.name(),
        }
    }

    pub(crate) fn parsed(&self) -> &Parsed {
        &self.0.parsed
    }
}

/// Direct and indirect references, each name once, and each after those that it refers to.
fn transitive(references: &[Reference]) -> Result<Vec<&Reference>, SchemaError> {
    let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
    let mut stack: Vec<(&Reference, bool)> = references.iter().rev().map(|it| (it, false)).collect();
    while let Some((reference, is_expanded)) = stack.pop() {
        if is_expanded {
            all.push(reference);
        } else if seen.insert(&reference.name) {
            if seen.len() > limits::REFERENCES {
                let message = format!("the schema has more than {} references", limits::REFERENCES);
                return Err(SchemaError::new(SchemaErrorKind::TooLarge, message));
            }
            stack.push((reference, true));
            stack.extend(reference.definition.references().iter().rev().map(|it| (it, false)));
        }
    }
    Ok(all)
}
