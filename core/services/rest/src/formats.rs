//! The formats in which keys and values are embedded in JSON.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_PAD_INDIFFERENT};
use klamm_schema::Codec;
use klamm_schema_client::Writer;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::error::{Code, Error, isolated};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Format {
    Binary,
    Json,
    String,
    Avro,
    JsonSchema,
    Protobuf,
}

impl Format {
    pub(crate) const IN_V2: [Self; 5] =
        [Self::Binary, Self::Json, Self::Avro, Self::JsonSchema, Self::Protobuf];

    pub(crate) fn media_type(self) -> &'static str {
        match self {
            Self::Binary | Self::String => "application/vnd.kafka.binary.v2+json",
            Self::Json => "application/vnd.kafka.json.v2+json",
            Self::Avro => "application/vnd.kafka.avro.v2+json",
            Self::JsonSchema => "application/vnd.kafka.jsonschema.v2+json",
            Self::Protobuf => "application/vnd.kafka.protobuf.v2+json",
        }
    }

    pub(crate) fn of_media_type(media_type: &str) -> Option<Self> {
        Self::IN_V2.into_iter().find(|format| format.media_type().eq_ignore_ascii_case(media_type))
    }

    /// The format of a consumer instance, such as `avro`.
    pub(crate) fn of_name(name: &str) -> Option<Self> {
        Self::of_media_type(&format!("application/vnd.kafka.{name}.v2+json"))
    }

    /// The schema language, for the formats that need a registry.
    pub(crate) fn language(self) -> Option<klamm_schema::Format> {
        match self {
            Self::Binary | Self::Json | Self::String => None,
            Self::Avro => Some(klamm_schema::Format::Avro),
            Self::JsonSchema => Some(klamm_schema::Format::Json),
            Self::Protobuf => Some(klamm_schema::Format::Protobuf),
        }
    }
}

/// Converts embedded data to the bytes of a key or value.
#[derive(Clone, Debug)]
pub(crate) enum Encoder {
    Binary,
    Json,
    String,
    Schema(Writer),
}

impl Encoder {
    /// `None` for a format that needs a schema.
    pub(crate) fn plain(format: Format) -> Option<Self> {
        match format {
            Format::Binary => Some(Self::Binary),
            Format::Json => Some(Self::Json),
            Format::String => Some(Self::String),
            _ => None,
        }
    }

    pub(crate) fn writer(&self) -> Option<&Writer> {
        if let Self::Schema(writer) = self { Some(writer) } else { None }
    }

    pub(crate) fn format(&self) -> Format {
        match self {
            Self::Binary => Format::Binary,
            Self::Json => Format::Json,
            Self::String => Format::String,
            Self::Schema(writer) => match writer.definition.format() {
                klamm_schema::Format::Protobuf => Format::Protobuf,
                klamm_schema::Format::Json => Format::JsonSchema,
                _ => Format::Avro,
            },
        }
    }

    pub(crate) fn encode<'a>(&self, data: &'a RawValue, is_verbatim: bool) -> Result<Cow<'a, [u8]>, Error> {
        Ok(match self {
            Self::Json if is_verbatim => Cow::Borrowed(data.get().as_bytes()),
            Self::Json => klamm_schema::json::compact(data.get()),
            Self::Binary => Cow::Owned(from_base64(&string(data)?)?),
            Self::String => match string(data)? {
                Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
                Cow::Owned(text) => Cow::Owned(text.into_bytes()),
            },
            Self::Schema(writer) => {
                let mut bytes = Vec::new();
                writer.write_frame(&mut bytes);
                let write = if is_verbatim { Codec::write_json } else { Codec::write_json_coerced };
                isolated(|| write(&*writer.codec, data.get(), &mut bytes))?
                    .map_err(|error| Code::CONVERSION.because(error))?;
                Cow::Owned(bytes)
            }
        })
    }
}

pub(crate) fn from_base64(text: &str) -> Result<Vec<u8>, Error> {
    STANDARD_PAD_INDIFFERENT
        .decode(text)
        .map_err(|error| Code::CONVERSION.because(format_args!("invalid Base64: {error}")))
}

/// Appends bytes as a JSON string in Base64, or `null`.
pub(crate) fn write_base64(bytes: Option<&[u8]>, out: &mut Vec<u8>) {
    let Some(bytes) = bytes else { return out.extend_from_slice(b"null") };
    out.push(b'"');
    out.extend_from_slice(STANDARD.encode(bytes).as_bytes());
    out.push(b'"');
}

/// Appends a value as JSON.
pub(crate) fn write_json(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) {
    serde_json::to_writer(out, value)
        .expect("a vector accepts every write, and no type has keys other than strings");
}

fn string(data: &RawValue) -> Result<Cow<'_, str>, Error> {
    let unescaped = || serde_json::from_str(data.get()).map(Cow::Owned);
    let text = serde_json::from_str(data.get()).map(Cow::Borrowed).or_else(|_| unescaped());
    text.map_err(|_| Code::CONVERSION.because("this format needs a JSON string"))
}
