//! The character sets of text in the binlog.

use std::borrow::Cow;

/// The characters 0x80 to 0x9f of `latin1`, which is Windows-1252 with control characters in its gaps.
const LATIN1: [char; 32] = [
    '€', '\u{81}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{8d}', 'Ž', '\u{8f}', '\u{90}',
    '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{9d}', 'ž', 'Ÿ',
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encoding {
    Utf8,
    Latin1,
    Utf16,
    Utf16Le,
    Utf32,
}

/// A supported character set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Charset {
    pub(super) encoding: Encoding,
    /// The most bytes of one character.
    pub(super) width: u32,
}

impl Charset {
    pub(super) fn named(name: &str) -> Option<Self> {
        let (encoding, width) = match name {
            "utf8mb4" => (Encoding::Utf8, 4),
            "utf8mb3" | "utf8" => (Encoding::Utf8, 3),
            "ascii" => (Encoding::Utf8, 1),
            "latin1" => (Encoding::Latin1, 1),
            "ucs2" => (Encoding::Utf16, 2),
            "utf16" => (Encoding::Utf16, 4),
            "utf16le" => (Encoding::Utf16Le, 4),
            "utf32" => (Encoding::Utf32, 4),
            _ => return None,
        };
        Some(Self { encoding, width })
    }
}

impl Encoding {
    /// Returns `None` for invalid text.
    pub(super) fn decode(self, bytes: &[u8]) -> Option<Cow<'_, str>> {
        let utf16 = |unit: fn([u8; 2]) -> u16| {
            let (units, rest) = bytes.as_chunks();
            let text: Result<String, _> = char::decode_utf16(units.iter().copied().map(unit)).collect();
            text.ok().filter(|_| rest.is_empty()).map(Cow::Owned)
        };
        match self {
            Self::Latin1 if !bytes.is_ascii() => Some(bytes.iter().copied().map(latin1).collect()),
            Self::Utf8 | Self::Latin1 => str::from_utf8(bytes).ok().map(Cow::Borrowed),
            Self::Utf16 => utf16(u16::from_be_bytes),
            Self::Utf16Le => utf16(u16::from_le_bytes),
            Self::Utf32 => bytes
                .chunks(4)
                .map(|unit| char::from_u32(u32::from_be_bytes(unit.try_into().ok()?)))
                .collect(),
        }
    }
}

fn latin1(byte: u8) -> char {
    LATIN1.get(usize::from(byte.wrapping_sub(0x80))).copied().unwrap_or(byte.into())
}
