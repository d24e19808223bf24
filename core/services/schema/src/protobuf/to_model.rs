//! The type of a message in the data model, with the names and parameters of Confluent's `ProtobufConverter`.
//!
//! A oneof is a struct with one field set, and an enum is a string. A wrapper such as `StringValue` is its value.

use std::collections::{BTreeMap, BTreeSet};

use klamm_wire::Str;
use prost::Message as _;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind as Type, MessageDescriptor, OneofDescriptor};

use super::compatibility::{oneof_of, oneofs};
use super::names;
use super::{print, wire};
use crate::{Field, Kind, Schema, SchemaError, limits};

/// The parameter with a field's number.
pub(super) const TAG: &str = "io.confluent.connect.protobuf.Tag";
/// The parameter with an integer type that the model does not have.
pub(super) const TYPE: &str = "io.confluent.connect.protobuf.Type";
/// The parameter with an enum's name. `ENUM.VALUE` has the number of each value.
pub(super) const ENUM: &str = "io.confluent.connect.protobuf.Enum";
/// The prefix of the name of a oneof's struct.
pub(super) const UNION: &str = "io.confluent.connect.protobuf.Union.";
/// The fields and parameters of a schema, if each use of a message is counted.
pub(super) const EXPANDED_SIZE: usize = 200_000;
/// Long options count towards that size, because they are read again for each use.
const OPTION_BYTES_PER_FIELD: usize = 100;

pub(super) const DATE: &str = "google.type.Date";
pub(super) const TIME: &str = "google.type.TimeOfDay";
pub(super) const TIMESTAMP: &str = "google.protobuf.Timestamp";
pub(super) const DECIMAL: &str = "confluent.type.Decimal";
pub(super) const WRAPPERS: [&str; 9] = [
    "BoolValue",
    "BytesValue",
    "DoubleValue",
    "FloatValue",
    "Int32Value",
    "Int64Value",
    "StringValue",
    "UInt32Value",
    "UInt64Value",
];

pub(super) fn schema(message: &MessageDescriptor) -> Result<Schema, SchemaError> {
    Converter::default().message(message, &Meta::default())
}

/// The only field of a wrapper.
pub(super) fn wrapped(message: &MessageDescriptor) -> Option<FieldDescriptor> {
    let name = message.full_name().strip_prefix("google.protobuf.")?;
    let is_scalar = |field: &FieldDescriptor| !field.is_list() && field.kind().as_message().is_none();
    message.get_field(1).filter(|field| WRAPPERS.contains(&name) && is_scalar(field))
}

/// The key and value of a map. Confluent's converter writes a map as a list of messages with such a name and such fields.
pub(super) fn entry_fields(field: &FieldDescriptor) -> Option<(FieldDescriptor, FieldDescriptor)> {
    let Type::Message(entry) = field.kind() else { return None };
    if !(field.is_map() || (field.is_list() && entry.name().ends_with("Entry") && entry.fields().len() == 2))
    {
        return None;
    }
    entry.get_field_by_name("key").zip(entry.get_field_by_name("value"))
}

/// The option `confluent.field_meta`.
#[derive(Default)]
struct Meta {
    doc: Option<Str>,
    params: BTreeMap<String, String>,
}

impl Meta {
    fn of(options: &DynamicMessage) -> Option<Self> {
        let (_, meta) = options.extensions().find(|(it, _)| it.full_name() == "confluent.field_meta")?;
        let meta = meta.as_message()?;
        let (doc, params) = (meta.get_field_by_name("doc")?, meta.get_field_by_name("params")?);
        let params = wire::entries(&params).into_iter();
        let params =
            params.filter_map(|(key, value)| Some((key.as_str()?.to_owned(), value.as_str()?.to_owned())));
        Some(Self {
            doc: doc.as_str().filter(|doc| !doc.is_empty()).map(Str::from),
            params: params.collect(),
        })
    }

    fn number<T: std::str::FromStr>(&self, key: &str) -> Option<T> {
        self.params.get(key)?.parse().ok()
    }
}

#[derive(Default)]
struct Converter {
    /// The messages that are being converted.
    open: Vec<MessageDescriptor>,
    size: usize,
}

impl Converter {
    fn message(&mut self, message: &MessageDescriptor, meta: &Meta) -> Result<Schema, SchemaError> {
        if let Some(field) = wrapped(message) {
            return self.element(&field, meta);
        }
        let kind = match message.full_name() {
            DATE => Kind::Date,
            TIME => Kind::Time,
            TIMESTAMP => Kind::Timestamp,
            DECIMAL => Kind::Decimal {
                precision: meta.number("precision"),
                scale: meta.number("scale").unwrap_or(0),
            },
            _ => {
                let fields = self.inside(message, |it| it.fields(message))?;
                return Ok(Schema::new(Kind::Struct(fields)).with_name(Some(message.name().into())));
            }
        };
        Ok(Schema::new(kind))
    }

    fn inside<T>(
        &mut self,
        message: &MessageDescriptor,
        convert: impl FnOnce(&mut Self) -> Result<T, SchemaError>,
    ) -> Result<T, SchemaError> {
        let name = message.full_name();
        if self.open.contains(message) {
            return Err(SchemaError::unsupported(format!("the message {name} is recursive")));
        }
        if self.open.len() >= limits::RECORD_DEPTH {
            let limit = limits::RECORD_DEPTH;
            return Err(SchemaError::unsupported(format!(
                "the message {name} is more than {limit} levels deep"
            )));
        }
        self.open.push(message.clone());
        let converted = convert(self);
        self.open.pop();
        converted
    }

    fn fields(&mut self, message: &MessageDescriptor) -> Result<Vec<Field>, SchemaError> {
        let mut fields = Vec::new();
        for (at, oneof) in oneofs(message).enumerate() {
            fields.push(Field::new(format!("{}_{at}", oneof.name()), self.oneof(&oneof)?));
        }
        let declared =
            message.descriptor_proto().field.iter().filter_map(|it| message.get_field_by_name(it.name()));
        for field in declared.filter(|field| oneof_of(field).is_none()) {
            fields.push(Field::new(names::declared(field.name()), self.field(&field)?));
        }
        let mut names = BTreeSet::new();
        if let Some(Field { name, .. }) = fields.iter().find(|field| !names.insert(&field.name)) {
            return Err(SchemaError::unsupported(format!("both a field and a oneof would be named {name}")));
        }
        Ok(fields)
    }

    fn oneof(&mut self, oneof: &OneofDescriptor) -> Result<Schema, SchemaError> {
        let members =
            oneof.fields().map(|member| Ok(Field::new(names::declared(member.name()), self.field(&member)?)));
        let members = members.collect::<Result<_, SchemaError>>()?;
        Ok(Schema::optional(Kind::Struct(members)).with_name(Some(format!("{UNION}{}", oneof.name()).into())))
    }

    fn field(&mut self, field: &FieldDescriptor) -> Result<Schema, SchemaError> {
        let options = field.field_descriptor_proto().options.as_ref().map(|_| field.options());
        let meta = options.as_ref().and_then(Meta::of).unwrap_or_default();
        let schema = if let Some((key, value)) = entry_fields(field) {
            let kind =
                self.inside(key.parent_message(), |it| Ok(Kind::Map(it.field(&key)?, it.field(&value)?)))?;
            Schema::new(kind)
        } else if field.is_list() {
            Schema::new(Kind::Array(self.element(field, &meta)?.with_optional(true)))
        } else {
            self.element(field, &meta)?
        };
        let mut parameters = schema.parameters().to_vec();
        parameters.push((TAG.into(), field.number().to_string().into()));
        self.size += 1 + options.map_or(0, |it| it.encoded_len() / OPTION_BYTES_PER_FIELD);
        if self.size > EXPANDED_SIZE {
            return Err(SchemaError::unsupported(format!(
                "the message expands to more than {EXPANDED_SIZE} fields"
            )));
        }
        Ok(schema.with_optional(!field.is_required()).with_parameters(parameters).with_doc(meta.doc))
    }

    fn element(&mut self, field: &FieldDescriptor, meta: &Meta) -> Result<Schema, SchemaError> {
        let kind = match field.kind() {
            Type::Message(message) => return self.message(&message, meta),
            Type::Enum(it) => {
                let values = it.values().map(|value| {
                    (format!("{ENUM}.{}", names::declared(value.name())), value.number().to_string())
                });
                let parameters = [(ENUM.to_owned(), it.name().to_owned())].into_iter().chain(values);
                let parameters: Vec<_> = parameters.map(|(key, value)| (key.into(), value.into())).collect();
                self.size += parameters.len();
                return Ok(Schema::new(Kind::String)
                    .with_name(Some(it.name().into()))
                    .with_parameters(parameters));
            }
            Type::Int32 | Type::Sint32 | Type::Sfixed32 => {
                match meta.params.get("connect.type").map(String::as_str) {
                    Some("int8") => Kind::Int8,
                    Some("int16") => Kind::Int16,
                    _ => Kind::Int32,
                }
            }
            Type::Int64 | Type::Sint64 | Type::Sfixed64 => Kind::Int64,
            Type::Uint32 | Type::Fixed32 | Type::Uint64 | Type::Fixed64 => Kind::Int64,
            Type::Float => Kind::Float32,
            Type::Double => Kind::Float64,
            Type::Bool => Kind::Boolean,
            Type::String => Kind::String,
            Type::Bytes => Kind::Bytes,
        };
        if matches!(kind, Kind::Int32 | Kind::Int64) && !matches!(field.kind(), Type::Int32 | Type::Int64) {
            let name = print::type_name(field.field_descriptor_proto());
            return Ok(Schema::new(kind).with_parameters(vec![(TYPE.into(), name.into())]));
        }
        Ok(Schema::new(kind))
    }
}
