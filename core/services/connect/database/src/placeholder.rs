//! What a change event has in the place of a large value that an update has not changed. Capture makes it, and sinks recognise it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use klamm_connect_api::{Config, ConfigError, Value};
use klamm_wire::Str;

/// The value of [`Placeholder::KEY`]. An empty one matches nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placeholder {
    bytes: Bytes,
    text: Str,
    /// As JSON without a schema has its bytes, and as a document has it that was an `hstore`.
    other_texts: [String; 2],
}

impl Placeholder {
    /// The key of the source and of the sink.
    pub const KEY: &'static str = "unavailable.value.placeholder";
    /// Debezium's default.
    pub const DEFAULT: &'static str = "__debezium_unavailable_value";
    /// The name-based UUID of the default.
    const UUID: &'static str = "b68a35a7-17ad-35b3-af2a-ae46edb4545a";

    /// Reads text, or `hex:` with hexadecimal digits.
    ///
    /// # Errors
    /// The digits are invalid.
    pub fn of(config: &Config) -> Result<Self, ConfigError> {
        let given = config.get(Self::KEY).map_or(Self::DEFAULT, |text| text.trim());
        let byte = |pair: &[u8]| {
            Some((char::from(pair[0]).to_digit(16)? << 4 | char::from(*pair.get(1)?).to_digit(16)?) as u8)
        };
        let bytes: Option<Bytes> = match given.strip_prefix("hex:") {
            Some(digits) => digits.as_bytes().chunks(2).map(byte).collect(),
            None => Some(given.bytes().collect()),
        };
        let bytes = bytes
            .ok_or_else(|| ConfigError::new(Self::KEY, format!("Invalid {}: not hexadecimal", Self::KEY)))?;

        let text = Str::from(String::from_utf8_lossy(&bytes));
        let other_texts = [STANDARD.encode(&bytes), serde_json::json!({&*text: &*text}).to_string()];
        Ok(Self { bytes, text, other_texts })
    }

    /// For binary types. A struct has it as one of its fields.
    pub fn bytes(&self) -> Bytes {
        self.bytes.clone()
    }

    /// For text. An array has it as its only element, and a map as its only key and value.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The only element of an array of UUIDs.
    pub fn uuid(&self) -> &str {
        if *self.text == *Self::DEFAULT { Self::UUID } else { &self.text }
    }

    /// The elements of an array of numbers, times or points.
    pub fn numbers(&self) -> impl Iterator<Item = i8> {
        self.bytes.iter().map(|byte| byte.cast_signed())
    }

    /// The elements of an array of booleans.
    pub fn bits(&self) -> impl Iterator<Item = Value> {
        self.bytes.iter().flat_map(|byte| (0..8).map(move |bit| Value::Boolean(byte >> bit & 1 == 1)))
    }

    /// Whether a value is one of these forms.
    pub fn matches(&self, value: &Value) -> bool {
        match value {
            _ if self.bytes.is_empty() => false,
            Value::String(text) => {
                *text == self.text || self.other_texts.iter().any(|other| **other == **text)
            }
            Value::Bytes(bytes) => *bytes == self.bytes,
            Value::Struct(fields) => {
                fields.iter().any(|field| matches!(field, Value::Bytes(bytes) if *bytes == self.bytes))
            }
            Value::Map(entries) => {
                matches!(&entries[..], [(key, value)] if key == value && self.matches(key))
            }
            Value::Array(items) => {
                matches!(&items[..], [item] if self.matches(item) || item.as_str() == Some(self.uuid()))
                    || (items.len() == self.bytes.len()
                        && items.iter().map(number).eq(self.numbers().map(|it| Some(it.into()))))
                    || (items.len() == 8 * self.bytes.len()
                        && items.iter().zip(self.bits()).all(|(item, bit)| *item == bit))
            }
            _ => false,
        }
    }
}

fn number(value: &Value) -> Option<f64> {
    match value {
        Value::Float32(number) => Some((*number).into()),
        Value::Float64(number) => Some(*number),
        Value::Date(number) | Value::Time(number) => Some((*number).into()),
        Value::Timestamp(number) => Some(*number as f64),
        Value::Decimal(number) => number.to_string().parse().ok(),
        Value::String(text) => text.parse().ok(),
        Value::Struct(fields) => match &fields[..] {
            [Value::Int32(0), Value::Bytes(unscaled)] if unscaled.len() == 1 => {
                Some(unscaled[0].cast_signed().into())
            }
            [Value::Float64(x), ..] => Some(*x),
            _ => None,
        },
        _ => value.as_i64().map(|number| number as f64),
    }
}
