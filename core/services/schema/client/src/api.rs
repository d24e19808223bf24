//! The parts of the registry's API that clients use.

use klamm_schema::{Definition, Format};
use klamm_wire::Str;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// A registered schema that another one refers to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SchemaReference {
    /// The name under which the schema refers to it.
    pub name: Str,
    /// Its subject.
    pub subject: Str,
    /// Its version.
    pub version: i32,
}

/// A schema as it is sent to a registry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct SchemaText {
    /// The schema language.
    pub format: Format,
    /// The text.
    pub text: Str,
    /// The references.
    pub references: Vec<SchemaReference>,
    /// See [`Definition::with_compiled_indexes`].
    pub(crate) has_compiled_indexes: bool,
}

impl SchemaText {
    /// A schema without references.
    pub fn new(format: Format, text: impl Into<Str>) -> Self {
        Self { format, text: text.into(), references: Vec::new(), has_compiled_indexes: false }
    }

    /// The body of a request that registers, looks up or checks the schema.
    pub fn to_json(&self) -> serde_json::Value {
        let mut body = json!({"schema": self.text});
        if self.format != Format::Avro {
            body["schemaType"] = self.format.name().into();
        }
        if !self.references.is_empty() {
            body["references"] = json!(self.references);
        }
        body
    }

    /// The schema in a response of the registry. `None` if it has none, or an unknown type.
    pub fn from_json(response: &serde_json::Value) -> Option<Self> {
        let format = response["schemaType"].as_str().map_or(Some(Format::Avro), Format::from_name)?;
        let references = Option::deserialize(&response["references"]).ok()?.unwrap_or_default();
        Some(Self {
            format,
            text: response["schema"].as_str()?.into(),
            references,
            has_compiled_indexes: response["messageIndexes"] == "COMPILED",
        })
    }
}

/// The text of a definition that has no references.
impl From<&Definition> for SchemaText {
    fn from(definition: &Definition) -> Self {
        Self::new(definition.format(), definition.text())
    }
}

/// Encodes a subject or another name as one segment of a path, or as the value of a query parameter.
pub fn path_segment(name: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    let is_dots = name.bytes().all(|byte| byte == b'.');
    utf8_percent_encode(name, if is_dots { NON_ALPHANUMERIC } else { RESERVED }).to_string()
}
