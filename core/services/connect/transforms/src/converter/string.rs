//! `StringConverter`.

use bytes::Bytes;
use klamm_connect_api::{ConfigDef, ConfigKey, ConfigType, Data, Error, Kind, Schema, Settings, Value};
use klamm_wire::Str;

use crate::java;
use crate::plugin::Invalid;

const ENCODING: &str = "converter.encoding";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    Utf8,
    /// One byte for each character up to this one.
    SingleByte(u8),
    /// Big-endian unless a byte order mark says otherwise.
    Utf16,
    Utf16BigEndian,
    Utf16LittleEndian,
}

#[derive(Clone, Debug)]
pub(crate) struct Text {
    encoding: Encoding,
    schema: Schema,
}

impl Text {
    pub(super) fn definition() -> ConfigDef {
        let documentation = "The character set: UTF-8, US-ASCII, ISO-8859-1, UTF-16, UTF-16BE or UTF-16LE.";
        ConfigDef::default().key(ConfigKey::new(ENCODING, ConfigType::String, documentation).default("UTF-8"))
    }

    pub(super) fn new(settings: &Settings) -> Result<Self, Invalid> {
        let name = settings.text(ENCODING).unwrap_or_default();
        let encoding = match name.to_ascii_uppercase().replace(['-', '_'], "").as_str() {
            "UTF8" => Encoding::Utf8,
            "USASCII" | "ASCII" => Encoding::SingleByte(0x7f),
            "ISO88591" | "LATIN1" => Encoding::SingleByte(0xff),
            "UTF16" => Encoding::Utf16,
            "UTF16BE" => Encoding::Utf16BigEndian,
            "UTF16LE" => Encoding::Utf16LittleEndian,
            _ => {
                let supported = "UTF-8, US-ASCII, ISO-8859-1, UTF-16, UTF-16BE or UTF-16LE";
                return Err(Invalid::new(ENCODING, format!("{name} is not supported; use {supported}")));
            }
        };
        Ok(Self { encoding, schema: Schema::optional(Kind::String) })
    }

    pub(super) fn encode(&self, data: &Data) -> Result<Option<Bytes>, Error> {
        Ok(Some(match &data.value {
            Value::Null => return Ok(None),
            Value::String(text) => self.bytes(text),
            _ => self.bytes(&java::to_string(data)?),
        }))
    }

    pub(super) fn decode(&self, bytes: Option<&Bytes>) -> Data {
        Data::new(self.schema.clone(), bytes.map_or(Value::Null, |bytes| Value::String(self.text(bytes))))
    }

    fn bytes(&self, text: &str) -> Bytes {
        let units = text.encode_utf16();
        match self.encoding {
            Encoding::Utf8 => Bytes::copy_from_slice(text.as_bytes()),
            Encoding::SingleByte(last) => text
                .chars()
                .map(|it| u8::try_from(it).ok().filter(|byte| *byte <= last).unwrap_or(b'?'))
                .collect(),
            Encoding::Utf16 if !text.is_empty() => {
                [0xfeff].into_iter().chain(units).flat_map(u16::to_be_bytes).collect()
            }
            Encoding::Utf16 | Encoding::Utf16BigEndian => units.flat_map(u16::to_be_bytes).collect(),
            Encoding::Utf16LittleEndian => units.flat_map(u16::to_le_bytes).collect(),
        }
    }

    /// As in Java, invalid bytes become U+FFFD.
    fn text(&self, bytes: &[u8]) -> Str {
        match (self.encoding, bytes) {
            // The strict check is several times faster than the lossy one.
            (Encoding::Utf8, _) => {
                str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes).into(), Str::from)
            }
            (Encoding::SingleByte(last), _) => {
                let decode =
                    |byte: &u8| if *byte <= last { char::from(*byte) } else { char::REPLACEMENT_CHARACTER };
                bytes.iter().map(decode).collect::<String>().into()
            }
            (Encoding::Utf16, [0xff, 0xfe, rest @ ..]) | (Encoding::Utf16LittleEndian, rest) => {
                utf16(rest, u16::from_le_bytes)
            }
            (Encoding::Utf16, [0xfe, 0xff, rest @ ..]) | (_, rest) => utf16(rest, u16::from_be_bytes),
        }
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Str {
    let units: Vec<u16> = bytes.chunks(2).map(|pair| pair.try_into().map_or(0xfffd, unit)).collect();
    String::from_utf16_lossy(&units).into()
}
