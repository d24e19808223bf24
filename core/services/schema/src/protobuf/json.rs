//! Writes a message in the proto3 JSON mapping.
//!
//! Unlike `prost-reflect`, it sorts the keys of maps and limits the nesting of `Any`. Like Confluent's tools, it includes fields
//! that have their default value.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::{DynamicMessage, Kind, ReflectMessage as _, Value};
use serde::Serialize;

use super::to_model::WRAPPERS;
use super::wire;
use crate::{DataError, limits};

/// The messages in `google.protobuf` that have a JSON form of their own, besides the wrappers.
const SPECIAL: [&str; 8] =
    ["Any", "Duration", "Empty", "FieldMask", "ListValue", "Struct", "Timestamp", "Value"];

pub(super) fn write(message: &DynamicMessage, out: &mut Vec<u8>) -> Result<(), DataError> {
    Writer { out, depth: 0 }.message(message)
}

struct Writer<'a> {
    out: &'a mut Vec<u8>,
    depth: usize,
}

impl Writer<'_> {
    fn message(&mut self, message: &DynamicMessage) -> Result<(), DataError> {
        if self.depth > limits::RECORD_DEPTH {
            return Err(DataError::new(format!(
                "the record is nested more than {} levels deep",
                limits::RECORD_DEPTH
            )));
        }
        self.depth += 1;
        let descriptor = message.descriptor();
        match special_name(descriptor.full_name()) {
            None | Some("Empty") => self.enclosed(b"{}", |it| it.fields(message)),
            Some("Any") => self.enclosed(b"{}", |it| it.any(message)),
            Some("Duration" | "FieldMask" | "Timestamp") => self.put(message),
            Some("Value") => match message.fields().next() {
                Some((field, value)) => self.value(&field.kind(), value),
                None => self.put(&()),
            },
            Some(_) => match descriptor.get_field(1) {
                Some(field) => self.value(&field.kind(), &message.get_field(&field)),
                None => self.put(&()),
            },
        }?;
        self.depth -= 1;
        Ok(())
    }

    fn fields(&mut self, message: &DynamicMessage) -> Result<(), DataError> {
        for field in
            message.descriptor().fields().filter(|it| !it.supports_presence() || message.has_field(it))
        {
            self.key(field.json_name())?;
            self.value(&field.kind(), &message.get_field(&field)).map_err(|it| it.within(field.name()))?;
        }
        for (extension, value) in message.extensions() {
            self.key(extension.json_name())?;
            self.value(&extension.kind(), value).map_err(|it| it.within(extension.name()))?;
        }
        Ok(())
    }

    fn any(&mut self, any: &DynamicMessage) -> Result<(), DataError> {
        let (url, bytes) = (any.get_field_by_number(1), any.get_field_by_number(2));
        let url = url.as_deref().and_then(Value::as_str).unwrap_or_default();
        let bytes = bytes.as_deref().and_then(Value::as_bytes).cloned().unwrap_or_default();
        if url.is_empty() && bytes.is_empty() {
            return Ok(());
        }
        self.key("@type")?;
        self.put(url)?;
        let name = url.rsplit('/').next().unwrap_or_default();
        let Some(descriptor) = any.descriptor().parent_pool().get_message_by_name(name) else {
            // The schema does not have to import the type, and the rest of the record is still worth showing.
            self.key("value")?;
            return self.put(&STANDARD.encode(bytes));
        };
        let content =
            DynamicMessage::decode(descriptor, bytes).map_err(|it| DataError::new(it.to_string()))?;
        if special_name(name).is_some() {
            self.key("value")?;
            return self.message(&content);
        }
        self.fields(&content)
    }

    fn value(&mut self, kind: &Kind, value: &Value) -> Result<(), DataError> {
        match value {
            Value::Bool(it) => self.put(it),
            Value::I32(it) => self.put(it),
            Value::U32(it) => self.put(it),
            Value::I64(it) => self.put(&it.to_string()),
            Value::U64(it) => self.put(&it.to_string()),
            Value::F32(it) if it.is_finite() => self.put(it),
            Value::F64(it) if it.is_finite() => self.put(it),
            Value::F32(it) => self.put(&it.to_string().replace("inf", "Infinity")),
            Value::F64(it) => self.put(&it.to_string().replace("inf", "Infinity")),
            Value::String(it) => self.put(it),
            Value::Bytes(it) => self.put(&STANDARD.encode(it)),
            Value::EnumNumber(number) => match kind.as_enum().and_then(|it| it.get_value(*number)) {
                Some(it) if it.parent_enum().full_name() == "google.protobuf.NullValue" => self.put(&()),
                Some(it) => self.put(super::names::declared(it.name())),
                None => self.put(number),
            },
            Value::Message(it) => self.message(it),
            Value::List(list) => self.enclosed(b"[]", |it| it.list(kind, list)),
            Value::Map(_) => self.enclosed(b"{}", |it| it.map(kind, value)),
        }
    }

    fn list(&mut self, kind: &Kind, list: &[Value]) -> Result<(), DataError> {
        for (at, element) in list.iter().enumerate() {
            if at > 0 {
                self.out.push(b',');
            }
            self.value(kind, element).map_err(|it| it.within(at))?;
        }
        Ok(())
    }

    fn map(&mut self, entry: &Kind, map: &Value) -> Result<(), DataError> {
        let (_, kind) = wire::entry_kinds(entry);
        for (key, value) in wire::entries(map) {
            let key = match key {
                Value::String(text) => text,
                other => other.to_string(),
            };
            self.key(&key)?;
            self.value(&kind, value).map_err(|it| it.within(key))?;
        }
        Ok(())
    }

    fn enclosed(
        &mut self,
        &[open, close]: &[u8; 2],
        content: impl FnOnce(&mut Self) -> Result<(), DataError>,
    ) -> Result<(), DataError> {
        self.out.push(open);
        content(self)?;
        self.out.push(close);
        Ok(())
    }

    fn key(&mut self, name: &str) -> Result<(), DataError> {
        if self.out.last() != Some(&b'{') {
            self.out.push(b',');
        }
        self.put(name)?;
        self.out.push(b':');
        Ok(())
    }

    fn put(&mut self, value: &(impl Serialize + ?Sized)) -> Result<(), DataError> {
        serde_json::to_writer(&mut *self.out, value).map_err(|error| DataError::new(error.to_string()))
    }
}

fn special_name(full_name: &str) -> Option<&str> {
    full_name
        .strip_prefix("google.protobuf.")
        .filter(|name| SPECIAL.contains(name) || WRAPPERS.contains(name))
}
