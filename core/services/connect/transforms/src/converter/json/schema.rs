//! The field `schema` of an envelope.

use std::collections::BTreeMap;
use std::fmt;

use klamm_connect_api::{Error, Field, Kind, Schema};
use klamm_schema::json::write_list;
use klamm_schema::{DataError, limits};
use klamm_wire::Str;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::converter::json::reader::Reader;
use crate::converter::json::writer::{self, Writer};
use crate::transform::fields::struct_kind;

const SCALE: &str = "scale";
const PRECISION: &str = "connect.decimal.precision";

const SCALARS: [(&str, Kind); 9] = [
    ("boolean", Kind::Boolean),
    ("int8", Kind::Int8),
    ("int16", Kind::Int16),
    ("int32", Kind::Int32),
    ("int64", Kind::Int64),
    ("float", Kind::Float32),
    ("double", Kind::Float64),
    ("bytes", Kind::Bytes),
    ("string", Kind::String),
];

/// The logical types, with the types that represent them.
const LOGICAL: [(&str, Kind); 4] = [
    ("bytes", Kind::Decimal { precision: None, scale: 0 }),
    ("int32", Kind::Date),
    ("int32", Kind::Time),
    ("int64", Kind::Timestamp),
];

/// `None` for the schema `null`. `replaces_null` applies to the nulls within default values.
pub(super) fn parse(text: &str, replaces_null: bool) -> Result<Option<Schema>, Error> {
    if text == "null" { Ok(None) } else { Node::new(text, 0, replaces_null)?.schema().map(Some) }
}

/// The attributes of a schema. As in Java, one of the wrong type is ignored.
struct Node<'a> {
    attributes: BTreeMap<String, &'a RawValue>,
    depth: usize,
    replaces_null: bool,
}

impl<'a> Node<'a> {
    fn new(text: &'a str, depth: usize, replaces_null: bool) -> Result<Self, Error> {
        if depth > limits::SCHEMA_DEPTH {
            return Err(invalid(format!("it is nested more than {} levels deep", limits::SCHEMA_DEPTH)));
        }
        let attributes = serde_json::from_str(text).map_err(|_| invalid("it is not a JSON object"))?;
        Ok(Self { attributes, depth, replaces_null })
    }

    fn schema(&self) -> Result<Schema, Error> {
        let type_name: String = self.require("type")?;
        let (mut name, mut version, mut parameters) =
            (self.get::<Str>("name"), self.get("version"), self.parameters()?);
        let kind = match LOGICAL.iter().find(|(_, kind)| kind.logical_name() == name.as_deref()) {
            Some((base, kind)) if *base == type_name => {
                (name, version) = (None, version.filter(|version| *version != 1));
                logical(kind, &mut parameters)?
            }
            Some((base, _)) => {
                return Err(invalid(format!("{} needs the type {base}", name.unwrap_or_default())));
            }
            None => self.kind(&type_name)?,
        };
        let schema = Schema::new(kind).with_optional(self.get("optional") == Some(true));
        let schema = schema
            .with_name(name)
            .with_version(version)
            .with_doc(self.get("doc"))
            .with_parameters(parameters);
        let Some(default) = self.attributes.get("default") else { return Ok(schema) };
        let default = Reader::new(self.replaces_null).read(Some(&schema), default.get());
        Ok(schema
            .with_default(default.map_err(|error| invalid(format!("a default value is invalid: {error}")))?))
    }

    fn kind(&self, type_name: &str) -> Result<Kind, Error> {
        let child = |raw: &'a RawValue| Self::new(raw.get(), self.depth + 1, self.replaces_null);
        let schema_of = |name: &str| child(self.require(name)?)?.schema();
        let field = |raw| {
            let node = child(raw)?;
            Ok(Field::new(node.require::<Str>("field")?, node.schema()?))
        };
        match type_name {
            "array" => Ok(Kind::Array(schema_of("items")?)),
            "map" => Ok(Kind::Map(schema_of("keys")?, schema_of("values")?)),
            "struct" => struct_kind(
                self.require::<Vec<_>>("fields")?.into_iter().map(field).collect::<Result<_, Error>>()?,
            ),
            _ => {
                let scalar = SCALARS.into_iter().find(|(name, _)| *name == type_name);
                scalar
                    .map(|(_, kind)| kind)
                    .ok_or_else(|| invalid(format!("the type {type_name} is unknown")))
            }
        }
    }

    fn parameters(&self) -> Result<Vec<(Str, Str)>, Error> {
        let parameters: serde_json::Map<_, _> = self.get("parameters").unwrap_or_default();
        let texts =
            parameters.iter().map(|(name, value)| Some((name.as_str().into(), value.as_str()?.into())));
        texts.collect::<Option<_>>().ok_or_else(|| invalid("its parameters must be strings"))
    }

    fn get<T: Deserialize<'a>>(&self, name: &str) -> Option<T> {
        serde_json::from_str(self.attributes.get(name).copied()?.get()).ok()
    }

    fn require<T: Deserialize<'a>>(&self, name: &str) -> Result<T, Error> {
        self.get(name)
            .ok_or_else(|| invalid(format!("the attribute {name} is missing or has the wrong type")))
    }
}

/// Moves the scale and precision of a decimal from the parameters to the kind.
fn logical(kind: &Kind, parameters: &mut Vec<(Str, Str)>) -> Result<Kind, Error> {
    fn take<T: std::str::FromStr>(parameters: &mut Vec<(Str, Str)>, name: &str) -> Option<T> {
        let at = parameters.iter().position(|(key, _)| **key == *name)?;
        parameters[at].1.parse().ok().inspect(|_| drop(parameters.remove(at)))
    }
    let Kind::Decimal { .. } = kind else { return Ok(kind.clone()) };
    let scale = take(parameters, SCALE).ok_or_else(|| invalid("a decimal needs the parameter scale"))?;
    Ok(Kind::Decimal { precision: take(parameters, PRECISION), scale })
}

fn invalid(reason: impl fmt::Display) -> Error {
    Error::data(format!("the schema is invalid: {reason}"))
}

/// Appends a schema, with the name of the field that has it.
pub(super) fn write(
    out: &mut Vec<u8>,
    values: Writer,
    schema: &Schema,
    field: Option<&str>,
) -> Result<(), DataError> {
    write_type(out, values, schema.kind())?;
    let logical_name = schema.kind().logical_name();
    attribute(out, "optional").extend_from_slice(if schema.is_optional() { b"true" } else { b"false" });
    text_attribute(out, "name", logical_name.or(schema.name().map(|name| &**name)));
    if let Some(version) = schema.version().or(logical_name.map(|_| 1)) {
        attribute(out, "version").extend_from_slice(version.to_string().as_bytes());
    }
    text_attribute(out, "doc", schema.doc().map(|doc| &**doc));
    write_parameters(out, schema)?;
    if let Some(default) = schema.default_value() {
        values.value(attribute(out, "default"), Some(schema), default)?;
    }
    text_attribute(out, "field", field);
    out.push(b'}');
    Ok(())
}

fn write_type(out: &mut Vec<u8>, values: Writer, kind: &Kind) -> Result<(), DataError> {
    let is_same = |(_, known): &(&str, Kind)| std::mem::discriminant(known) == std::mem::discriminant(kind);
    let name = match kind {
        Kind::Array(_) => "array",
        Kind::Map(..) => "map",
        Kind::Struct(_) => "struct",
        _ => {
            SCALARS
                .into_iter()
                .chain(LOGICAL)
                .find(is_same)
                .ok_or_else(|| DataError::new("the type is not supported"))?
                .0
        }
    };
    out.extend_from_slice(br#"{"type":"#);
    writer::string(out, name);
    match kind {
        Kind::Array(element) => write(attribute(out, "items"), values, element, None),
        Kind::Map(key, value) => {
            write(attribute(out, "keys"), values, key, None)?;
            write(attribute(out, "values"), values, value, None)
        }
        Kind::Struct(fields) => write_list(attribute(out, "fields"), *b"[]", fields.iter(), |out, field| {
            write(out, values, &field.schema, Some(&field.name))
        }),
        _ => Ok(()),
    }
}

fn write_parameters(out: &mut Vec<u8>, schema: &Schema) -> Result<(), DataError> {
    let mut parameters: Vec<(Str, Str)> = Vec::new();
    if let Kind::Decimal { precision, scale } = schema.kind() {
        parameters.push((SCALE.into(), scale.to_string().into()));
        parameters.extend(precision.map(|precision| (PRECISION.into(), precision.to_string().into())));
    }
    parameters.extend_from_slice(schema.parameters());
    if parameters.is_empty() {
        return Ok(());
    }
    write_list(attribute(out, "parameters"), *b"{}", parameters.iter(), |out, (name, value)| {
        writer::string(out, name);
        out.push(b':');
        writer::string(out, value);
        Ok(())
    })
}

fn attribute<'a>(out: &'a mut Vec<u8>, name: &str) -> &'a mut Vec<u8> {
    out.push(b',');
    writer::string(out, name);
    out.push(b':');
    out
}

fn text_attribute(out: &mut Vec<u8>, name: &str, text: Option<&str>) {
    if let Some(text) = text {
        writer::string(attribute(out, name), text);
    }
}
