//! Conversions between text and bytes.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::{GeneralPurpose, PAD_INDIFFERENT};

/// Like Java's, the decoder needs no padding and ignores unused bits.
const BASE64: GeneralPurpose =
    GeneralPurpose::new(&STANDARD, PAD_INDIFFERENT.with_decode_allow_trailing_bits(true));

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    Hex,
    Utf8,
    Ascii,
    Base64,
}

impl Encoding {
    pub fn new(name: &str) -> Result<Self, String> {
        let all =
            [("hex", Self::Hex), ("utf8", Self::Utf8), ("ascii", Self::Ascii), ("base64", Self::Base64)];
        let found = all.iter().find(|it| it.0.eq_ignore_ascii_case(name)).map(|it| it.1);
        found.ok_or_else(|| format!("unknown encoding '{name}'; use hex, utf8, ascii or base64"))
    }

    /// The bytes that a text stands for.
    pub fn to_bytes(self, text: &str) -> Result<Vec<u8>, String> {
        match self {
            Self::Hex => {
                from_hex(text).ok_or_else(|| "the text is not an even number of hexadecimal digits".into())
            }
            Self::Utf8 => Ok(text.into()),
            Self::Ascii => Ok(text.chars().map(|it| if it.is_ascii() { it as u8 } else { b'?' }).collect()),
            Self::Base64 => {
                // As in MIME, other characters, such as line breaks, are ignored.
                let digits: Vec<u8> =
                    text.bytes().filter(|it| it.is_ascii_alphanumeric() || b"+/=".contains(it)).collect();
                BASE64.decode(digits).map_err(|_| "the text is not valid Base64".into())
            }
        }
    }

    /// Hexadecimal digits are in lower case. Invalid characters become U+FFFD.
    pub fn to_text(self, bytes: &[u8]) -> String {
        match self {
            Self::Hex => {
                let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
                digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
            }
            Self::Utf8 => String::from_utf8_lossy(bytes).into_owned(),
            Self::Ascii => bytes
                .iter()
                .map(|&it| if it.is_ascii() { it.into() } else { char::REPLACEMENT_CHARACTER })
                .collect(),
            Self::Base64 => BASE64.encode(bytes),
        }
    }
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    text.as_bytes().chunks(2).map(|pair| Some((digit(&pair[0])? * 16 + digit(pair.get(1)?)?) as u8)).collect()
}
