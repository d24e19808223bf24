//! Writes messages. Unlike `prost-reflect`, it sorts the entries of maps, so that equal messages have equal bytes.

use prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{DynamicMessage, Kind, ReflectMessage as _, Syntax, Value};
use prost_types::FieldDescriptorProto;
use prost_types::field_descriptor_proto::Type;

use super::compatibility::is_number;
use crate::DataError;

pub(super) fn put_message(message: &DynamicMessage, out: &mut Vec<u8>) {
    for (field, value) in message.fields() {
        put_field(field.field_descriptor_proto(), &field.kind(), field.is_packed(), value, out);
    }
    for (field, value) in message.extensions() {
        put_field(field.field_descriptor_proto(), &field.kind(), field.is_packed(), value, out);
    }
    message.unknown_fields().for_each(|field| field.encode(out));
}

/// Fails if a required field is missing, at any depth.
pub(super) fn check_required(message: &DynamicMessage) -> Result<(), DataError> {
    let descriptor = message.descriptor();
    if descriptor.parent_file().syntax() == Syntax::Proto2
        && let Some(field) = descriptor.fields().find(|it| it.is_required() && !message.has_field(it))
    {
        return Err(DataError::new("the field is required").within(field.name()));
    }
    message.fields().try_for_each(|(field, value)| check_value(value).map_err(|it| it.within(field.name())))
}

fn check_value(value: &Value) -> Result<(), DataError> {
    match value {
        Value::Message(message) => check_required(message),
        Value::List(list) => {
            list.iter().enumerate().try_for_each(|(at, it)| check_value(it).map_err(|it| it.within(at)))
        }
        Value::Map(_) => entries(value).into_iter().try_for_each(|(_, value)| check_value(value)),
        _ => Ok(()),
    }
}

/// The entries of a map, sorted by key.
pub(super) fn entries(map: &Value) -> Vec<(Value, &Value)> {
    let mut entries: Vec<_> = map.as_map().into_iter().flatten().collect();
    entries.sort_unstable_by_key(|&(key, _)| key);
    entries.into_iter().map(|(key, value)| (key.clone().into(), value)).collect()
}

/// The types of the keys and values of a map with this entry type.
pub(super) fn entry_kinds(entry: &Kind) -> (Kind, Kind) {
    let kind =
        |number| entry.as_message().and_then(|it| it.get_field(number)).map_or(Kind::Bytes, |it| it.kind());
    (kind(1), kind(2))
}

fn put_field(field: &FieldDescriptorProto, kind: &Kind, is_packed: bool, value: &Value, out: &mut Vec<u8>) {
    let (number, is_group) = (field.number().cast_unsigned(), field.r#type() == Type::Group);
    // The linker decides about packing before it has read the options of a text.
    let is_packed = field.options.as_ref().and_then(|options| options.packed).unwrap_or(is_packed);
    match value {
        Value::List(list) if is_packed && is_number(kind) => {
            encode_key(number, WireType::LengthDelimited, out);
            delimited(out, |out| list.iter().for_each(|element| put_value(kind, element, out)));
        }
        Value::List(list) => list.iter().for_each(|element| put_keyed(number, kind, is_group, element, out)),
        Value::Map(_) => {
            let (key_kind, value_kind) = entry_kinds(kind);
            for (key, value) in entries(value) {
                encode_key(number, WireType::LengthDelimited, out);
                delimited(out, |out| {
                    put_keyed(1, &key_kind, false, &key, out);
                    put_keyed(2, &value_kind, false, value, out);
                });
            }
        }
        _ => put_keyed(number, kind, is_group, value, out),
    }
}

fn put_keyed(number: u32, kind: &Kind, is_group: bool, value: &Value, out: &mut Vec<u8>) {
    if let Some(group) = value.as_message().filter(|_| is_group) {
        encode_key(number, WireType::StartGroup, out);
        put_message(group, out);
        encode_key(number, WireType::EndGroup, out);
    } else {
        encode_key(number, kind.wire_type(), out);
        put_value(kind, value, out);
    }
}

fn put_value(kind: &Kind, value: &Value, out: &mut Vec<u8>) {
    let zigzag = |number: i64| ((number << 1) ^ (number >> 63)).cast_unsigned();
    match (value, kind) {
        (Value::I32(it), Kind::Sfixed32) => out.extend(it.to_le_bytes()),
        (Value::I64(it), Kind::Sfixed64) => out.extend(it.to_le_bytes()),
        (Value::U32(it), Kind::Fixed32) => out.extend(it.to_le_bytes()),
        (Value::U64(it), Kind::Fixed64) => out.extend(it.to_le_bytes()),
        (Value::F32(it), _) => out.extend(it.to_le_bytes()),
        (Value::F64(it), _) => out.extend(it.to_le_bytes()),
        (&Value::I32(it), Kind::Sint32) => encode_varint(zigzag(it.into()), out),
        (&Value::I64(it), Kind::Sint64) => encode_varint(zigzag(it), out),
        (&(Value::I32(it) | Value::EnumNumber(it)), _) => encode_varint(i64::from(it).cast_unsigned(), out),
        (&Value::I64(it), _) => encode_varint(it.cast_unsigned(), out),
        (&Value::U32(it), _) => encode_varint(it.into(), out),
        (&Value::U64(it), _) => encode_varint(it, out),
        (&Value::Bool(it), _) => out.push(it.into()),
        (Value::String(it), _) => delimited(out, |out| out.extend_from_slice(it.as_bytes())),
        (Value::Bytes(it), _) => delimited(out, |out| out.extend_from_slice(it)),
        (Value::Message(it), _) => delimited(out, |out| put_message(it, out)),
        (Value::List(_) | Value::Map(_), _) => unreachable!("lists and maps cannot be nested"),
    }
}

/// Puts the length of what `write` appends in front of it.
fn delimited(out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    write(out);
    let end = out.len();
    encode_varint((end - start) as u64, out);
    let prefix = out.len() - end;
    out[start..].rotate_right(prefix);
}
