//! Text files as people have them: with or without a byte order mark, from any system.

use std::path::Path;
use std::{fs, io};

use crate::config::SettingsError;

/// The text of a file, whatever it is encoded in: see [`decode`].
///
/// # Errors
/// The file cannot be read; never for its encoding.
pub fn read_to_string(file: &Path) -> io::Result<String> {
    fs::read(file).map(|bytes| decode(&bytes))
}

/// As [`read_to_string`], with the error that commands end with.
///
/// # Errors
/// The file cannot be read.
pub fn read(file: &Path) -> Result<String, SettingsError> {
    read_to_string(file).map_err(|error| {
        SettingsError::invalid(format!("cannot read {}", file.display()), error).next("check the path")
    })
}

/// Text from bytes of UTF-8, of UTF-16, or else of ISO-8859-1.
///
/// A byte order mark in front decides and is stepped over. Without one, a first character with one byte of zero can only be
/// UTF-16. Everything is some text in ISO-8859-1, so this never fails.
pub fn decode(bytes: &[u8]) -> String {
    match bytes {
        [0xef, 0xbb, 0xbf, rest @ ..] => utf8_or_latin1(rest),
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [1..=255, 0, ..] => utf16(bytes, u16::from_le_bytes),
        [0, 1..=255, ..] => utf16(bytes, u16::from_be_bytes),
        _ => utf8_or_latin1(bytes),
    }
}

fn utf8_or_latin1(bytes: &[u8]) -> String {
    match str::from_utf8(bytes) {
        Ok(text) => text.to_owned(),
        Err(_) => bytes.iter().map(|byte| char::from(*byte)).collect(),
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> String {
    let units: Vec<u16> = bytes.as_chunks().0.iter().map(|pair| unit(*pair)).collect();
    String::from_utf16_lossy(&units)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a file says the same in every encoding that editors write.
    #[test]
    fn the_same_text_comes_out_of_every_encoding() {
        let text = "größe=1\n";
        let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        let (little, big) = (utf16(u16::to_le_bytes), utf16(u16::to_be_bytes));
        let latin1 = b"gr\xf6\xdfe=1\n".to_vec();
        let marked = |mark: &[u8], bytes: &[u8]| [mark, bytes].concat();
        for bytes in [
            text.as_bytes().to_vec(),
            marked(&[0xef, 0xbb, 0xbf], text.as_bytes()),
            marked(&[0xff, 0xfe], &little),
            marked(&[0xfe, 0xff], &big),
            little,
            big,
            latin1,
        ] {
            assert_eq!(decode(&bytes), text, "{bytes:?}");
        }
        assert_eq!((decode(b""), decode(b"a")), (String::new(), "a".to_owned()));
    }
}
