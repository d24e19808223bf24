//! Finds the boundaries of concatenated JSON objects. Each byte is examined once, however the input is chunked.

use crate::request::BYTE_ORDER_MARK;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Split {
    /// The input starts with this many bytes that separate objects.
    Gap(usize),
    /// The input starts with an object of this many bytes. Only its brackets and quotation marks are checked.
    Object(usize),
    Incomplete,
    /// The input starts with something else.
    Invalid,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Splitter {
    scanned: usize,
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl Splitter {
    /// After [`Split::Incomplete`], the next input must begin with this one.
    pub(super) fn split(&mut self, input: &[u8]) -> Split {
        match input.first() {
            Some(b'{') => self.scan(input),
            Some(byte) if byte.is_ascii_whitespace() => {
                Split::Gap(input.len() - input.trim_ascii_start().len())
            }
            _ if input.starts_with(BYTE_ORDER_MARK) => Split::Gap(BYTE_ORDER_MARK.len()),
            _ if BYTE_ORDER_MARK.starts_with(input) => Split::Incomplete,
            _ => Split::Invalid,
        }
    }

    fn scan(&mut self, input: &[u8]) -> Split {
        for (index, byte) in input.iter().enumerate().skip(self.scanned) {
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'"' => self.is_in_string = !self.is_in_string,
                _ if self.is_in_string => self.is_escaped = *byte == b'\\',
                b'{' | b'[' => self.depth += 1,
                b'}' | b']' if self.depth == 1 => {
                    *self = Self::default();
                    return Split::Object(index + 1);
                }
                b'}' | b']' => self.depth -= 1,
                _ => {}
            }
        }
        self.scanned = input.len();
        Split::Incomplete
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::{Config, RngSeed};
    use serde_json::json;

    use super::*;

    fn objects(input: &[u8], chunk_bytes: usize) -> Vec<Vec<u8>> {
        let (mut splitter, mut buffer, mut found) = (Splitter::default(), Vec::new(), Vec::new());
        for chunk in input.chunks(chunk_bytes) {
            buffer.extend_from_slice(chunk);
            loop {
                match splitter.split(&buffer) {
                    Split::Gap(length) => drop(buffer.drain(..length)),
                    Split::Object(length) => found.push(buffer.drain(..length).collect()),
                    Split::Incomplete => break,
                    Split::Invalid => return found,
                }
            }
        }
        found
    }

    fn text(alphabet: &'static [u8]) -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(prop::sample::select(alphabet), 0..12)
    }

    proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

        #[test]
        fn finds_every_object(parts in prop::collection::vec((text(b"{}[]\"\\a"), text(b" \r\n")), 0..6), chunk in 1..20usize) {
            let (mut input, mut expected) = (BYTE_ORDER_MARK.to_vec(), Vec::new());
            for (content, gap) in parts {
                let content = String::from_utf8(content).unwrap();
                expected.push(json!({&content: [{"a": content}]}).to_string().into_bytes());
                input.extend(expected.last().unwrap().iter().chain(&gap));
            }
            prop_assert_eq!(objects(&input, chunk), expected);
        }

        #[test]
        fn chunks_do_not_matter_for_invalid_input(input in text(b"{{}]\"\\ a\xef"), chunk in 1..5usize) {
            prop_assert_eq!(objects(&input, chunk), objects(&input, 100));
        }
    }
}
