//! Strings and lists in JSON.

use super::scan::plain_len;

/// The characters of a string that are escaped, beside quotation marks and backslashes. The bytes of a key decide its
/// partition, so each format keeps those of its original.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Escapes {
    /// Control characters, with hexadecimal digits in lower case.
    Plain,
    /// The same in upper case, as Jackson writes to a string.
    JacksonText,
    /// Also the characters that need two UTF-16 units, as Jackson writes to bytes.
    JacksonBytes,
}

impl Escapes {
    /// The length of the start of `bytes` that needs no escape.
    #[inline]
    fn plain_len(self, bytes: &[u8]) -> usize {
        if self != Self::JacksonBytes {
            return plain_len(bytes);
        }
        // Only a character with two units has a byte from 0xf0.
        let is_special = |byte: &u8| !(0x20..0xf0).contains(byte) | (*byte == b'"') | (*byte == b'\\');
        // Without an early exit, the compiler checks a whole block at once.
        let is_plain = |block: &&[u8]| !block.iter().fold(false, |any, byte| any | is_special(byte));
        let start: usize = bytes.chunks(32).take_while(is_plain).map(<[u8]>::len).sum();
        bytes[start..].iter().position(is_special).map_or(bytes.len(), |at| start + at)
    }
}

/// Appends a string with its quotation marks.
#[inline]
pub fn write_string(out: &mut Vec<u8>, mut text: &str, escapes: Escapes) {
    out.reserve(text.len() + 2);
    out.push(b'"');
    loop {
        let (plain, rest) = text.split_at(escapes.plain_len(text.as_bytes()));
        out.extend_from_slice(plain.as_bytes());

        let mut rest = rest.chars();
        let Some(special) = rest.next() else { break };
        write_escape(out, special, escapes);
        text = rest.as_str();
    }
    out.push(b'"');
}

/// Appends items between brackets, separated by commas.
#[inline]
pub fn write_list<T, E>(
    out: &mut Vec<u8>,
    [open, close]: [u8; 2],
    items: impl IntoIterator<Item = T>,
    mut write: impl FnMut(&mut Vec<u8>, T) -> Result<(), E>,
) -> Result<(), E> {
    out.push(open);
    for (index, item) in items.into_iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write(out, item)?;
    }
    out.push(close);
    Ok(())
}

fn write_escape(out: &mut Vec<u8>, special: char, escapes: Escapes) {
    let letter = match special {
        '"' | '\\' => special as u8,
        '\u{8}' => b'b',
        '\u{c}' => b'f',
        '\t' => b't',
        '\n' => b'n',
        '\r' => b'r',
        _ => {
            let digits = if escapes == Escapes::Plain { b"0123456789abcdef" } else { b"0123456789ABCDEF" };
            for unit in special.encode_utf16(&mut [0; 2]) {
                out.extend_from_slice(br"\u");
                out.extend([12, 8, 4, 0].map(|shift| digits[usize::from((*unit >> shift) & 15)]));
            }
            return;
        }
    };
    out.extend([b'\\', letter]);
}
