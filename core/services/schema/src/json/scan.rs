//! The tokens of JSON. Unlike `serde_json`, the scanner gives the text of a number, which a decimal needs.

use std::borrow::Cow;

use crate::{DataError, limits};

type Result<T> = std::result::Result<T, DataError>;

/// Whether the text is exactly one JSON value.
pub fn is_valid(text: &str) -> bool {
    let mut scanner = Scanner::new(text);
    scanner.skip(0).is_ok() && scanner.end().is_ok()
}

/// The length of the start of `bytes` that has no quotation mark, backslash or control character.
#[inline]
pub(super) fn plain_len(bytes: &[u8]) -> usize {
    const ONES: u64 = u64::MAX / 255;
    let below = |word: u64, limit: u8| word.wrapping_sub(ONES * u64::from(limit)) & !word;
    let (words, rest) = bytes.as_chunks::<8>();
    for (index, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let (quotes, backslashes) = (word ^ (ONES * u64::from(b'"')), word ^ (ONES * u64::from(b'\\')));
        // The lowest bit that is set belongs to the first such byte.
        let found = (below(word, b' ') | below(quotes, 1) | below(backslashes, 1)) & (ONES << 7);
        if found != 0 {
            return index * 8 + found.trailing_zeros() as usize / 8;
        }
    }
    words.len() * 8 + rest.iter().take_while(|&&byte| byte >= b' ' && byte != b'"' && byte != b'\\').count()
}

/// A number as it is written.
#[derive(Debug)]
pub struct Number<'a> {
    pub text: &'a str,
    /// Its value, if it is an integer of up to 18 digits.
    pub small: Option<i64>,
}

/// The text of one valid value, without white space around it. It is parsed further on demand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Raw<'a>(&'a str);

impl<'a> Raw<'a> {
    /// A text that is exactly one value.
    pub fn parse(text: &'a str) -> Result<Self> {
        let mut scanner = Scanner::new(text);
        let raw = scanner.raw()?;
        scanner.end().map(|()| raw)
    }

    pub fn text(self) -> &'a str {
        self.0
    }

    /// The content of a string, unless it has half of a surrogate pair.
    pub fn string(self) -> Option<Cow<'a, str>> {
        self.0.starts_with('"').then(|| Scanner::new(self.0).string().ok())?
    }

    /// The elements of an array.
    pub fn items(self) -> Option<impl Iterator<Item = Self>> {
        let mut scanner = Scanner::new(self.0.strip_prefix('[')?);
        Some(std::iter::from_fn(move || {
            let item = scanner.raw().ok()?;
            scanner.at += usize::from(scanner.peek().ok()? == b',');
            Some(item)
        }))
    }

    /// The members of an object, in order and with duplicates.
    pub fn members(self) -> Option<Vec<(Cow<'a, str>, Self)>> {
        let (mut scanner, mut members) = (self.0.starts_with('{').then(|| Scanner::new(self.0))?, Vec::new());
        let member = |scanner: &mut Scanner<'a>| {
            members.push((scanner.name(Scanner::string)?, scanner.raw()?));
            Ok(())
        };
        scanner.list(b'}', member).ok().map(|()| members)
    }
}

/// A position in a text.
#[derive(Clone, Copy, Debug)]
pub struct Scanner<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Scanner<'a> {
    pub fn new(text: &'a str) -> Self {
        Self { text, at: 0 }
    }

    /// The first byte of the next token.
    #[inline]
    pub fn peek(&mut self) -> Result<u8> {
        loop {
            match self.byte() {
                Some(b' ' | b'\t' | b'\n' | b'\r') => self.at += 1,
                Some(byte) => return Ok(byte),
                None => return Err(self.invalid()),
            }
        }
    }

    /// Takes `true`, `false` or `null`.
    #[inline]
    pub fn word(&mut self, word: &'static str) -> Result<&'static str> {
        if !self.rest().starts_with(word.as_bytes()) {
            return Err(self.invalid());
        }
        self.at += word.len();
        Ok(word)
    }

    /// Calls `member` with the name of each member of the object that starts here. It must take the value.
    #[inline]
    pub fn members(&mut self, mut member: impl FnMut(&mut Self, &str) -> Result<()>) -> Result<()> {
        self.list(b'}', |scanner| {
            let name = scanner.name(Self::string)?;
            member(scanner, &name)
        })
    }

    /// Takes the name of a member with `take`, and its colon.
    #[inline]
    fn name<T>(&mut self, take: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.peek()? != b'"' {
            return Err(self.invalid());
        }
        let name = take(self)?;
        if self.peek()? != b':' {
            return Err(self.invalid());
        }
        self.at += 1;
        Ok(name)
    }

    /// Calls `element` for each element of the array that starts here. It must take the value.
    #[inline]
    pub fn elements(&mut self, element: impl FnMut(&mut Self) -> Result<()>) -> Result<()> {
        self.list(b']', element)
    }

    #[inline]
    fn list(&mut self, end: u8, mut item: impl FnMut(&mut Self) -> Result<()>) -> Result<()> {
        self.at += 1;
        if self.peek()? != end {
            loop {
                item(self)?;
                match self.peek()? {
                    b',' => self.at += 1,
                    byte if byte == end => break,
                    _ => return Err(self.invalid()),
                }
            }
        }
        self.at += 1;
        Ok(())
    }

    /// Takes the string that starts here.
    #[inline]
    pub fn string(&mut self) -> Result<Cow<'a, str>> {
        let start = self.at;
        self.at += 1;
        self.at += plain_len(self.rest());
        if self.byte() == Some(b'"') {
            self.at += 1;
            return Ok(Cow::Borrowed(&self.text[start + 1..self.at - 1]));
        }
        self.escaped_string(start).map(Cow::Owned)
    }

    fn escaped_string(&mut self, start: usize) -> Result<String> {
        while self.byte() == Some(b'\\') && self.rest().len() >= 2 {
            self.at += 2;
            self.at += plain_len(self.rest());
        }
        if self.byte() != Some(b'"') {
            return Err(self.invalid());
        }
        self.at += 1;
        serde_json::from_str(&self.text[start..self.at]).map_err(|_| self.invalid())
    }

    /// Takes the number that starts here.
    #[inline]
    pub fn number(&mut self) -> Result<Number<'a>> {
        let start = self.at;
        let is_negative = self.byte() == Some(b'-');
        self.at += usize::from(is_negative);
        let (first, whole) = (self.byte(), self.at);
        let magnitude = self.digits()?;
        if first == Some(b'0') && self.at - whole > 1 {
            return Err(self.invalid());
        }
        let end = self.at;
        if self.byte() == Some(b'.') {
            self.at += 1;
            self.digits()?;
        }
        if matches!(self.byte(), Some(b'e' | b'E')) {
            self.at += 1;
            self.at += usize::from(matches!(self.byte(), Some(b'+' | b'-')));
            self.digits()?;
        }
        let small =
            (self.at == end && end - whole <= 18).then(|| if is_negative { -magnitude } else { magnitude });
        Ok(Number { text: &self.text[start..self.at], small })
    }

    /// Takes at least one digit. The result is their value, if there are at most 18.
    #[inline]
    fn digits(&mut self) -> Result<i64> {
        let (mut value, mut count) = (0i64, 0);
        for digit in self.rest().iter().take_while(|byte| byte.is_ascii_digit()) {
            value = value.wrapping_mul(10).wrapping_add(i64::from(digit & 15));
            count += 1;
        }
        self.at += count;
        if count == 0 { Err(self.invalid()) } else { Ok(value) }
    }

    /// Takes any value.
    pub fn skip(&mut self, depth: usize) -> Result<()> {
        match self.peek()? {
            b'"' => self.string().map(drop),
            b'{' => self.members(|scanner, _| scanner.skip(deeper(depth)?)),
            b'[' => self.elements(|scanner| scanner.skip(deeper(depth)?)),
            b't' => self.word("true").map(drop),
            b'f' => self.word("false").map(drop),
            b'n' => self.word("null").map(drop),
            _ => self.number().map(drop),
        }
    }

    /// Takes any value, of any depth, and returns its text.
    pub fn raw(&mut self) -> Result<Raw<'a>> {
        self.peek()?;
        // The closing bracket of each list that is open.
        let (start, mut open) = (self.at, Vec::new());
        loop {
            if open.last() == Some(&b'}') {
                self.name(Self::skip_string)?;
            }
            match self.peek()? {
                first @ (b'[' | b'{') => {
                    let close = if first == b'[' { b']' } else { b'}' };
                    self.at += 1;
                    open.push(close);
                    if self.peek()? != close {
                        continue;
                    }
                }
                b'"' => self.skip_string()?,
                _ => self.skip(0)?,
            }

            while let Some(close) = open.last()
                && self.peek()? == *close
            {
                self.at += 1;
                open.pop();
            }
            match self.byte() {
                _ if open.is_empty() => return Ok(Raw(&self.text[start..self.at])),
                Some(b',') => self.at += 1,
                _ => return Err(self.invalid()),
            }
        }
    }

    /// Takes a string without decoding it, so half of a surrogate pair is valid.
    fn skip_string(&mut self) -> Result<()> {
        self.at += 1;
        loop {
            self.at += plain_len(self.rest());
            self.at += match self.rest() {
                [b'"', ..] => break,
                [b'\\', b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', ..] => 2,
                [b'\\', b'u', a, b, c, d, ..] if [a, b, c, d].into_iter().all(u8::is_ascii_hexdigit) => 6,
                _ => return Err(self.invalid()),
            };
        }
        self.at += 1;
        Ok(())
    }

    /// Fails unless only white space is left.
    pub fn end(&mut self) -> Result<()> {
        if self.peek().is_ok() { Err(self.invalid()) } else { Ok(()) }
    }

    /// The number of bytes that it has taken.
    pub fn position(&self) -> usize {
        self.at
    }

    #[inline]
    fn byte(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    #[inline]
    fn rest(&self) -> &'a [u8] {
        &self.text.as_bytes()[self.at..]
    }

    #[cold]
    fn invalid(&self) -> DataError {
        DataError::new(format!("invalid JSON at byte {}", self.at))
    }
}

/// The depth of the values inside one at `depth`.
pub fn deeper(depth: usize) -> Result<usize> {
    if depth >= limits::RECORD_DEPTH {
        return Err(DataError::new(format!(
            "the JSON is nested more than {} levels deep",
            limits::RECORD_DEPTH
        )));
    }
    Ok(depth + 1)
}
