//! Text as people save it: byte order marks, encodings and line ends.

use std::io::{self, BufRead, BufReader, Read};

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;

const BUFFER_BYTES: usize = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Charset {
    Detected,
    Binary,
    Named(&'static Encoding),
}

impl Charset {
    pub(super) fn parse(name: &str) -> Result<Self, &'static str> {
        match name {
            "auto" => Ok(Self::Detected),
            "binary" => Ok(Self::Binary),
            _ => Encoding::for_label_no_replacement(name.as_bytes())
                .map(Self::Named)
                .ok_or("expected auto, binary, or a name such as windows-1252"),
        }
    }
}

/// Looks at its input only at the first read, so that a terminal does not delay the connection.
pub(super) struct Text {
    inner: Box<dyn Read + Send>,
    undecided: Option<Charset>,
    is_file: bool,
    ends_with_return: bool,
}

impl Text {
    pub(super) fn open(inner: Box<dyn Read + Send>, charset: Charset, is_file: bool) -> impl BufRead + Send {
        BufReader::new(Self {
            inner,
            undecided: Some(charset).filter(|charset| *charset != Charset::Binary),
            is_file,
            ends_with_return: false,
        })
    }

    fn decide(&mut self, charset: Charset) -> io::Result<()> {
        let mut input =
            BufReader::with_capacity(BUFFER_BYTES, std::mem::replace(&mut self.inner, Box::new(io::empty())));
        let start = input.fill_buf()?;
        if start.is_empty() {
            return Ok(());
        }
        self.ends_with_return = self.is_file
            && start.contains(&b'\r')
            && !start.contains(&b'\n')
            && !(start.len() == BUFFER_BYTES && start.ends_with(b"\r"));
        let encoding = match (charset, start) {
            (Charset::Named(encoding), _) => Some(encoding),
            (_, [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..]) => {
                return Err(io::Error::other("it is UTF-32; save it as UTF-8"));
            }
            // Binary records may start with the bytes of a mark, but UTF-16 has a zero in each line end.
            (_, [0xff, 0xfe, rest @ ..] | [_, 0, 1..=255, 0, 1..=255, rest @ ..])
                if rest.contains(&0) && (self.is_file || start[1] > 0) =>
            {
                Some(UTF_16LE)
            }
            (_, [0xfe, 0xff, rest @ ..] | [0, 1..=255, 0, 1..=255, rest @ ..])
                if rest.contains(&0) && (self.is_file || start[0] > 0) =>
            {
                Some(UTF_16BE)
            }
            (_, [0xef, 0xbb, 0xbf, ..]) => {
                input.consume(3);
                None
            }
            _ => None,
        };
        self.inner = match encoding {
            None => Box::new(input),
            _ => Box::new(DecodeReaderBytesBuilder::new().encoding(encoding).bom_override(true).build(input)),
        };
        Ok(())
    }
}

impl Read for Text {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.undecided.take().map(|charset| self.decide(charset)).transpose()?;
        let count = self.inner.read(into)?;
        if self.ends_with_return {
            into[..count].iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        }
        Ok(count)
    }
}

/// Whether a line is text in an encoding that cannot be told from its bytes.
pub(super) fn is_legacy_text(line: &[u8]) -> bool {
    std::str::from_utf8(line).is_err() && line.iter().all(|byte| *byte >= b' ' || *byte == b'\t')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8], charset: &str) -> Vec<u8> {
        let mut all = Vec::new();
        Text::open(Box::new(io::Cursor::new(bytes.to_vec())), Charset::parse(charset).unwrap(), true)
            .read_to_end(&mut all)
            .unwrap();
        all
    }

    #[test]
    fn saved_files_read_as_the_clean_one() {
        let clean = "thé,1\ncafé,2\n".repeat(10_000);
        for text in [clean.clone(), format!("\u{feff}{clean}"), clean.replace('\n', "\r")] {
            assert!(read(text.as_bytes(), "auto") == clean.as_bytes());
            for unit in [u16::to_le_bytes, u16::to_be_bytes] {
                assert!(
                    read(&text.encode_utf16().flat_map(unit).collect::<Vec<_>>(), "auto") == clean.as_bytes()
                );
            }
        }
        assert_eq!(read(b"th\xe9 \x80", "windows-1252"), "thé €".as_bytes());
        assert_eq!(read(b"\xff\xfe\0\r", "binary"), b"\xff\xfe\0\r");
    }
}
