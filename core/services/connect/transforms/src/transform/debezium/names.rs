//! Names that Avro accepts.

use std::fmt::Write;

/// A value of Debezium's `schema.name.adjustment.mode` or `field.name.adjustment.mode`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum NameAdjustment {
    /// Names stay as they are.
    #[default]
    None,
    /// An underscore replaces each character that Avro does not allow.
    Avro,
    /// `_u` and its hexadecimal code replace each such character, and each underscore.
    AvroUnicode,
}

impl NameAdjustment {
    /// The values of the keys.
    pub const MODES: &[&str] = &["none", "avro", "avro_unicode"];

    /// The adjustment for one of [`Self::MODES`], in any case.
    pub fn of_mode(mode: &str) -> Self {
        match mode.to_ascii_lowercase().as_str() {
            "avro" => Self::Avro,
            "avro_unicode" => Self::AvroUnicode,
            _ => Self::None,
        }
    }

    /// The name of a schema, in which dots stay.
    pub fn schema_name(self, name: &str) -> String {
        self.adjust(name, true)
    }

    /// The name of a field.
    pub fn field_name(self, name: &str) -> String {
        self.adjust(name, false)
    }

    fn adjust(self, name: &str, keeps_dots: bool) -> String {
        if self == Self::None {
            return name.into();
        }
        let mut adjusted = String::with_capacity(name.len());
        for (at, unit) in name.encode_utf16().enumerate() {
            let ascii = char::from(u8::try_from(unit).unwrap_or(0));
            let is_valid_later = ascii.is_ascii_digit() || (keeps_dots && ascii == '.');
            match self {
                _ if ascii.is_ascii_alphabetic() || (at > 0 && is_valid_later) => adjusted.push(ascii),
                Self::AvroUnicode => {
                    let padding = if unit < 0x100 { "00" } else { "" };
                    write!(adjusted, "_u{padding}{unit:x}").expect("a string has room");
                }
                _ if ascii.is_ascii_digit() => adjusted.extend(['_', ascii]),
                _ => adjusted.push('_'),
            }
        }
        adjusted
    }
}
