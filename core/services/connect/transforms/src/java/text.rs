//! Values as text: Java's `toString`, and Connect's `Values.convertToString`.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use klamm_connect_api::{Data, Error, Kind, Schema, Value};

use crate::budget::{ENCODED_BYTES_MAX, too_long};
use crate::java::{DAY_MS, DateFormat, number};

pub(crate) static ISO_DATE: LazyLock<DateFormat> = LazyLock::new(|| pattern("yyyy-MM-dd"));
pub(crate) static ISO_TIME: LazyLock<DateFormat> = LazyLock::new(|| pattern("HH:mm:ss.SSS'Z'"));
pub(crate) static ISO_TIMESTAMP: LazyLock<DateFormat> =
    LazyLock::new(|| pattern("yyyy-MM-dd'T'HH:mm:ss.SSS'Z'"));
static JAVA_DATE: LazyLock<DateFormat> = LazyLock::new(|| pattern("EEE MMM dd HH:mm:ss z y"));

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Style {
    /// `Struct{a=1,b=[x, y]}`. Bytes, for which Java prints an address, are Base64.
    ToString,
    /// `{"a":1,"b":["x","y"]}`, with dates in ISO 8601.
    Connect,
}

/// What Java's `toString` gives for a value, such as `Struct{id=1,tags=[a, b]}` or `null`. Bytes are in Base64.
///
/// # Errors
/// A struct has no schema.
pub fn to_string(data: &Data) -> Result<String, Error> {
    let mut out = Vec::new();
    write(&mut out, Style::ToString, data.schema.as_ref(), &data.value)?;
    Ok(String::from_utf8(out).expect("the writer appends only text"))
}

/// Appends the text of a value in UTF-8.
pub(crate) fn write(
    out: &mut Vec<u8>,
    style: Style,
    schema: Option<&Schema>,
    value: &Value,
) -> Result<(), Error> {
    Writer { out, style }.value(schema, value, false)
}

/// The instant for which Java has a `java.util.Date`.
pub(crate) fn millis(value: &Value) -> Option<i64> {
    match *value {
        Value::Date(days) => Some(i64::from(days) * DAY_MS),
        Value::Time(millis) => Some(millis.into()),
        Value::Timestamp(millis) => Some(millis),
        _ => None,
    }
}

struct Writer<'a> {
    out: &'a mut Vec<u8>,
    style: Style,
}

impl Writer<'_> {
    fn value(&mut self, schema: Option<&Schema>, value: &Value, is_nested: bool) -> Result<(), Error> {
        if self.out.len() > ENCODED_BYTES_MAX {
            return Err(Error::data(too_long()));
        }
        match value {
            Value::Null => self.push("null"),
            Value::Boolean(flag) => self.push(if *flag { "true" } else { "false" }),
            Value::Float32(float) => number::write_float(self.out, *float),
            Value::Float64(float) => number::write_float(self.out, *float),
            Value::Decimal(decimal) => self.push(&number::decimal_text(decimal)),
            Value::String(text) => self.string(text, is_nested),
            Value::Bytes(bytes) => self.string(&STANDARD.encode(bytes), is_nested),
            Value::Array(elements) => self.array(schema, elements)?,
            Value::Map(entries) => self.map(schema, entries)?,
            Value::Struct(values) => {
                self.fields(schema.ok_or_else(|| Error::data("a struct has no schema"))?, values)?
            }
            other => match (other.as_i64(), millis(other)) {
                (Some(integer), _) => number::write_integer(self.out, integer),
                (_, Some(millis)) => self.date(millis),
                _ => return Err(Error::data(format!("cannot write a value of type {}", other.type_name()))),
            },
        }
        Ok(())
    }

    fn string(&mut self, text: &str, is_nested: bool) {
        if is_nested && self.style == Style::Connect {
            self.push(&format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")));
        } else {
            self.push(text);
        }
    }

    /// Connect chooses the format by the value, not by its type.
    fn date(&mut self, millis: i64) {
        let format = match self.style {
            Style::ToString => &JAVA_DATE,
            Style::Connect if millis < DAY_MS => &ISO_TIME,
            Style::Connect if millis % DAY_MS == 0 => &ISO_DATE,
            Style::Connect => &ISO_TIMESTAMP,
        };
        self.push(&format.format(millis));
    }

    fn array(&mut self, schema: Option<&Schema>, elements: &[Value]) -> Result<(), Error> {
        let schema = match schema.map(Schema::kind) {
            Some(Kind::Array(element)) => Some(element),
            _ => None,
        };
        self.push("[");
        for (at, element) in elements.iter().enumerate() {
            self.either_if(at > 0, ", ", ",");
            self.value(schema, element, true)?;
        }
        self.push("]");
        Ok(())
    }

    fn map(&mut self, schema: Option<&Schema>, entries: &[(Value, Value)]) -> Result<(), Error> {
        let (keys, values) = match schema.map(Schema::kind) {
            Some(Kind::Map(keys, values)) => (Some(keys), Some(values)),
            _ => (None, None),
        };
        self.push("{");
        for (at, (key, value)) in entries.iter().enumerate() {
            self.either_if(at > 0, ", ", ",");
            self.value(keys, key, true)?;
            self.either_if(true, "=", ":");
            self.value(values, value, true)?;
        }
        self.push("}");
        Ok(())
    }

    fn fields(&mut self, schema: &Schema, values: &[Value]) -> Result<(), Error> {
        let style = self.style;
        let shown = schema
            .fields()
            .iter()
            .zip(values)
            .filter(|(_, value)| style == Style::Connect || !value.is_null());
        self.either_if(true, "Struct{", "{");
        for (at, (field, value)) in shown.enumerate() {
            self.either_if(at > 0, ",", ",");
            self.string(&field.name, true);
            self.either_if(true, "=", ":");
            let value = field.schema.default_value().filter(|_| value.is_null()).unwrap_or(value);
            self.value(Some(&field.schema), value, true)?;
        }
        self.push("}");
        Ok(())
    }

    fn either_if(&mut self, condition: bool, to_string: &str, connect: &str) {
        if condition {
            self.push(if self.style == Style::ToString { to_string } else { connect });
        }
    }

    fn push(&mut self, text: &str) {
        self.out.extend_from_slice(text.as_bytes());
    }
}

fn pattern(text: &str) -> DateFormat {
    DateFormat::new(text).expect("the pattern is valid")
}
