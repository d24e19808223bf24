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
    Legacy(&'static encoding_rs::Encoding),
    /// A part of ISO 8859 that `encoding_rs` has only as a Windows code page, with letters in the place of its control characters.
    Iso(&'static encoding_rs::Encoding),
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
            "latin5" => (Encoding::Iso(encoding_rs::WINDOWS_1254), 1),
            "tis620" => (Encoding::Iso(encoding_rs::WINDOWS_874), 1),
            _ => legacy(name).map(|(encoding, width)| (Encoding::Legacy(encoding), width))?,
        };
        Some(Self { encoding, width })
    }
}

fn legacy(name: &str) -> Option<(&'static encoding_rs::Encoding, u32)> {
    Some(match name {
        "big5" => (encoding_rs::BIG5, 2),
        "cp1250" => (encoding_rs::WINDOWS_1250, 1),
        "cp1251" => (encoding_rs::WINDOWS_1251, 1),
        "cp1256" => (encoding_rs::WINDOWS_1256, 1),
        "cp1257" => (encoding_rs::WINDOWS_1257, 1),
        "cp866" => (encoding_rs::IBM866, 1),
        "cp932" | "sjis" => (encoding_rs::SHIFT_JIS, 2),
        "eucjpms" | "ujis" => (encoding_rs::EUC_JP, 3),
        "euckr" => (encoding_rs::EUC_KR, 2),
        "gb18030" => (encoding_rs::GB18030, 4),
        "gb2312" | "gbk" => (encoding_rs::GBK, 2),
        "greek" => (encoding_rs::ISO_8859_7, 1),
        "hebrew" => (encoding_rs::ISO_8859_8, 1),
        "koi8r" => (encoding_rs::KOI8_R, 1),
        "koi8u" => (encoding_rs::KOI8_U, 1),
        "latin2" => (encoding_rs::ISO_8859_2, 1),
        "latin7" => (encoding_rs::ISO_8859_13, 1),
        "macroman" => (encoding_rs::MACINTOSH, 1),
        _ => return None,
    })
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
            Self::Legacy(encoding) => encoding.decode_without_bom_handling_and_without_replacement(bytes),
            Self::Iso(encoding) => {
                let letter =
                    |(letter, byte): (char, &u8)| if *byte < 0xa0 { char::from(*byte) } else { letter };
                Some(Self::Legacy(encoding).decode(bytes)?.chars().zip(bytes).map(letter).collect())
            }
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
