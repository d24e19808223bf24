//! The proto3 schema for a type of the data model, as Confluent's `ProtobufConverter` derives it.
//!
//! Structs are nested messages, and a map is a list of entries. Fields are numbered by position, unless they have the parameter
//! [`TAG`]. A primitive at the top is a wrapper such as `google.protobuf.StringValue`.

use std::collections::{BTreeMap, BTreeSet};

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FieldDescriptorProto, FieldOptions,
    FileDescriptorProto, OneofDescriptorProto,
};

use super::print::{self, Order};
use super::to_model::{DATE, DECIMAL, ENUM, EXPANDED_SIZE, TAG, TIME, TIMESTAMP, TYPE, UNION};
use super::{constant, is_identifier, options, simple_name};
use crate::{Field, Kind, ModelOptions, Schema, SchemaError, limits};

pub(crate) fn from_model(schema: &Schema, options: &ModelOptions) -> Result<String, SchemaError> {
    let mut builder = Builder { options, imports: BTreeSet::new(), unnamed: 0, size: 0, depth: 0, root: "" };
    let (package, message) = if let Kind::Struct(fields) = schema.kind() {
        let package =
            schema.name().and_then(|name| name.rsplit_once('.')).map(|(package, _)| package.split('.'));
        let parts =
            package.into_iter().flatten().map(|part| builder.name(part)).collect::<Result<Vec<_>, _>>()?;
        if parts.iter().skip(1).any(|part| part == "google" || part == "confluent") {
            builder.root = ".";
        }
        let name = builder.type_name(schema)?;
        (parts.join("."), DescriptorProto { name: Some(name), ..builder.message(fields)? })
    } else {
        let unsupported =
            || SchemaError::unsupported("a Protobuf record must be a struct or a primitive value");
        let (kind, wrapper) = primitive(schema.kind()).ok_or_else(unsupported)?;
        let mut field =
            FieldDescriptorProto { name: Some("value".into()), number: Some(1), ..Default::default() };
        field.set_type(kind);
        let message =
            DescriptorProto { name: Some(wrapper.into()), field: vec![field], ..Default::default() };
        ("google.protobuf".to_owned(), message)
    };
    let file = FileDescriptorProto {
        syntax: Some("proto3".into()),
        package: Some(package),
        dependency: builder.imports.into_iter().map(str::to_owned).collect(),
        message_type: vec![message],
        ..Default::default()
    };
    Ok(print::file(&file, Order::Written, print::Entries::AsMaps))
}

/// A valid identifier for any name.
pub(super) fn scrubbed(name: &str) -> String {
    let prefix =
        if name.starts_with(|c: char| c.is_ascii_alphabetic()) || is_identifier(name) { "" } else { "x" };
    prefix.chars().chain(name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' })).collect()
}

struct Builder<'a> {
    options: &'a ModelOptions,
    imports: BTreeSet<&'static str>,
    unnamed: usize,
    size: usize,
    depth: usize,
    /// A dot if the package would hide the imported packages.
    root: &'static str,
}

/// A message that is being built.
#[derive(Default)]
struct Message {
    proto: DescriptorProto,
    /// The names of its fields and nested messages, the latter with their positions.
    names: BTreeMap<String, Option<usize>>,
    enums: BTreeSet<String>,
    /// The field numbers that parameters ask for, and the last number that was chosen.
    claimed: BTreeSet<i32>,
    used: BTreeSet<i32>,
    last: i32,
}

impl Builder<'_> {
    fn message(&mut self, fields: &[Field]) -> Result<DescriptorProto, SchemaError> {
        self.depth += 1;
        if self.depth > limits::PROTOBUF_DEPTH {
            let limit = limits::PROTOBUF_DEPTH;
            return Err(SchemaError::unsupported(format!(
                "structs are nested more than {limit} levels deep"
            )));
        }
        let mut message = Message::default();
        let mut members = Vec::new();
        for field in fields {
            if let Some(name) = field.schema.name().and_then(|name| name.strip_prefix(UNION)) {
                let index = i32::try_from(message.proto.oneof_decl.len()).ok();
                message
                    .proto
                    .oneof_decl
                    .push(OneofDescriptorProto { name: Some(self.name(name)?), options: None });
                members.extend(field.schema.fields().iter().map(|member| (member, index)));
            } else {
                members.push((field, None));
            }
        }
        for (field, _) in &members {
            message.names.insert(self.name(&field.name)?, None);
            message.claimed.extend(tag(&field.schema));
        }
        for (field, oneof) in members {
            let field = self.field(&mut message, field, oneof)?;
            message.proto.field.push(field);
        }
        self.depth -= 1;
        Ok(message.proto)
    }

    fn field(
        &mut self,
        parent: &mut Message,
        Field { name, schema }: &Field,
        oneof_index: Option<i32>,
    ) -> Result<FieldDescriptorProto, SchemaError> {
        self.size += 1;
        if self.size > EXPANDED_SIZE {
            return Err(SchemaError::unsupported(format!(
                "the struct expands to more than {EXPANDED_SIZE} fields"
            )));
        }
        let (number, name) = (Some(parent.number(schema)), self.name(name)?);
        let mut field = FieldDescriptorProto { name: Some(name), number, oneof_index, ..Default::default() };
        let element = if let Kind::Array(element) = schema.kind() { element } else { schema };
        if matches!(schema.kind(), Kind::Array(_) | Kind::Map(..)) {
            field.set_label(Label::Repeated);
            if matches!((schema.kind(), element.kind()), (Kind::Array(_), Kind::Array(_) | Kind::Map(..))) {
                let message = format!(
                    "Protobuf has no type for the field {}: an array of arrays or maps",
                    field.name()
                );
                return Err(SchemaError::unsupported(message));
            }
        }
        let is_nullable = schema.is_optional() && field.label.is_none() && oneof_index.is_none();
        match primitive(element.kind()) {
            Some(_) if parameter(element, ENUM).is_some() => {
                field.type_name = Some(self.enumeration(parent, element)?)
            }
            Some((_, wrapper)) if is_nullable && self.options.wrapper_for_nullables => {
                self.imports.insert("google/protobuf/wrappers.proto");
                field.type_name = Some(format!("{}google.protobuf.{wrapper}", self.root));
            }
            Some((kind, _)) => field.set_type(declared_type(element).unwrap_or(kind)),
            None => field.type_name = Some(self.composite(parent, element)?),
        }
        field.proto3_optional = (is_nullable && self.options.optional_for_nullables).then_some(true);
        field.options = self.meta(schema, element);
        Ok(field)
    }

    fn composite(&mut self, parent: &mut Message, schema: &Schema) -> Result<String, SchemaError> {
        let (import, name) = match schema.kind() {
            Kind::Date => ("google/type/date.proto", DATE),
            Kind::Time => ("google/type/timeofday.proto", TIME),
            Kind::Timestamp => ("google/protobuf/timestamp.proto", TIMESTAMP),
            Kind::Decimal { .. } => ("confluent/type/decimal.proto", DECIMAL),
            Kind::Map(key, value) => {
                let name = self.type_name(schema)?;
                let entry =
                    self.message(&[Field::new("key", key.clone()), Field::new("value", value.clone())])?;
                return Ok(parent.nest(name, "Entry", entry));
            }
            _ => {
                let name = self.type_name(schema)?;
                return Ok(parent.nest(name, "", self.message(schema.fields())?));
            }
        };
        self.imports.insert(import);
        Ok(format!("{}{name}", self.root))
    }

    fn enumeration(&mut self, parent: &mut Message, schema: &Schema) -> Result<String, SchemaError> {
        let name = self.name(simple_name(parameter(schema, ENUM).unwrap_or_default()))?;
        if parent.enums.insert(name.clone()) {
            let mut values = Vec::new();
            for (key, number) in schema.parameters() {
                if let Some(value) = key.strip_prefix(ENUM).and_then(|rest| rest.strip_prefix('.')) {
                    let (name, number) = (Some(self.name(value)?), number.parse().ok());
                    values.push(EnumValueDescriptorProto { name, number, options: None });
                }
            }
            // In proto3 the first value is 0. Aliases are left out.
            values.sort_by_key(|value| (value.number() != 0, value.number()));
            values.dedup_by_key(|value| value.number());
            if values.first().is_none_or(|first| first.number() != 0) {
                let name = Some(format!("{}_UNSPECIFIED", name.to_ascii_uppercase()));
                values.insert(0, EnumValueDescriptorProto { name, number: Some(0), options: None });
            }
            let name = Some(name.clone());
            parent.proto.enum_type.push(EnumDescriptorProto { name, value: values, ..Default::default() });
        }
        Ok(name)
    }

    fn meta(&self, schema: &Schema, element: &Schema) -> Option<FieldOptions> {
        let keeps = self.options.connect_metadata;
        let params = match element.kind() {
            Kind::Int8 if keeps => vec![("connect.type", "int8".to_owned())],
            Kind::Int16 if keeps => vec![("connect.type", "int16".to_owned())],
            Kind::Decimal { precision, scale } => {
                let precision = precision.map(|it| ("precision", it.to_string()));
                precision.into_iter().chain([("scale", scale.to_string())]).collect()
            }
            _ => Vec::new(),
        };
        let params: Vec<_> =
            params.iter().map(|(key, it)| format!("{{ key : \"{key}\" value : \"{it}\" }}")).collect();
        let params = (!params.is_empty()).then(|| format!("params : [ {} ]", params.join(" , ")));
        let doc =
            schema.doc().filter(|_| keeps).map(|doc| format!("doc : {}", constant::quote(doc.as_bytes())));
        let fields = doc.into_iter().chain(params).reduce(|doc, params| format!("{doc} {params}"))?;
        let uninterpreted_option = vec![options::aggregate("confluent.field_meta", true, fields)];
        Some(FieldOptions { uninterpreted_option, ..Default::default() })
    }

    fn type_name(&mut self, schema: &Schema) -> Result<String, SchemaError> {
        if let Some(name) = schema.name() {
            return self.name(simple_name(name));
        }
        self.unnamed += 1;
        Ok(format!("ConnectDefault{}", self.unnamed))
    }

    fn name(&self, name: &str) -> Result<String, SchemaError> {
        if is_identifier(name) || self.options.scrub_names {
            return Ok(scrubbed(name));
        }
        let message =
            format!("'{name}' is not a valid name in Protobuf; rename it, or set scrub.invalid.names=true");
        Err(SchemaError::unsupported(message))
    }
}

impl Message {
    fn number(&mut self, schema: &Schema) -> i32 {
        if let Some(number) = tag(schema).filter(|&number| self.used.insert(number)) {
            return number;
        }
        self.last += 1;
        while self.claimed.contains(&self.last) || (19_000..20_000).contains(&self.last) {
            self.last += 1;
        }
        self.last
    }

    /// Adds a nested message unless an equal one has its name. Returns the name that it got.
    fn nest(&mut self, name: String, suffix: &str, mut nested: DescriptorProto) -> String {
        let mut stem = name.strip_suffix(suffix).map_or(name.clone(), str::to_owned);
        // A field of the type `string` would not refer to a message of that name.
        if Type::from_str_name(&format!("TYPE_{}", stem.to_ascii_uppercase())).is_some()
            && !stem.contains(char::is_uppercase)
        {
            stem += "Message";
        }
        loop {
            let name = format!("{stem}{suffix}");
            nested.name = Some(name.clone());
            match self.names.get(&name) {
                Some(&Some(at)) if self.proto.nested_type[at] == nested => return name,
                Some(Some(_)) => stem += &self.proto.nested_type.len().to_string(),
                Some(None) => stem += "Message",
                None => {
                    self.names.insert(name.clone(), Some(self.proto.nested_type.len()));
                    self.proto.nested_type.push(nested);
                    return name;
                }
            }
        }
    }
}

/// The scalar type and the wrapper of a primitive.
fn primitive(kind: &Kind) -> Option<(Type, &'static str)> {
    Some(match kind {
        Kind::Boolean => (Type::Bool, "BoolValue"),
        Kind::Int8 | Kind::Int16 | Kind::Int32 => (Type::Int32, "Int32Value"),
        Kind::Int64 => (Type::Int64, "Int64Value"),
        Kind::Float32 => (Type::Float, "FloatValue"),
        Kind::Float64 => (Type::Double, "DoubleValue"),
        Kind::String => (Type::String, "StringValue"),
        Kind::Bytes => (Type::Bytes, "BytesValue"),
        _ => return None,
    })
}

fn declared_type(schema: &Schema) -> Option<Type> {
    let name = parameter(schema, TYPE).filter(|name| name.ends_with("32") || name.ends_with("64"))?;
    let is_integer = matches!(schema.kind(), Kind::Int32 | Kind::Int64);
    Type::from_str_name(&format!("TYPE_{}", name.to_ascii_uppercase())).filter(|_| is_integer)
}

fn tag(schema: &Schema) -> Option<i32> {
    parameter(schema, TAG)?.parse().ok()
}

fn parameter<'a>(schema: &'a Schema, key: &str) -> Option<&'a str> {
    schema.parameters().iter().find(|(name, _)| &**name == key).map(|(_, value)| &**value)
}
