//! The tokens of a statement.

use super::SqlMode;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Token {
    /// A keyword, or a name without quotes.
    Word(String),
    /// A name in quotes.
    Name(String),
    Text(String),
    Number(String),
    /// A hexadecimal or binary literal.
    Binary(Vec<u8>),
    Symbol(char),
}

/// Splits a statement that the server has accepted. Anything else gives some tokens, but no error.
pub(super) fn tokens(sql: &str, mode: SqlMode) -> Vec<Token> {
    let mut lexer = Lexer { rest: sql, mode, is_in_version_comment: false, tokens: Vec::new() };
    loop {
        lexer.skip_space();
        let Some(first) = lexer.rest.chars().next() else { return lexer.tokens };
        let token = lexer.token(first);
        lexer.tokens.push(token);
    }
}

struct Lexer<'a> {
    rest: &'a str,
    mode: SqlMode,
    is_in_version_comment: bool,
    tokens: Vec<Token>,
}

impl<'a> Lexer<'a> {
    /// The content of `/*!80000 ... */` counts: the binlog has a plain comment where the server has skipped one.
    fn skip_space(&mut self) {
        loop {
            let rest = self.rest.trim_start_matches(is_space);
            let is_dashes = rest.strip_prefix("--").is_some_and(|it| it.chars().next().is_none_or(is_space));
            self.rest = if let Some(content) = rest.strip_prefix("/*!") {
                self.is_in_version_comment = true;
                content.trim_start_matches(|it: char| it.is_ascii_digit())
            } else if let Some(content) = rest.strip_prefix("/*") {
                content.split_once("*/").map_or("", |(_, after)| after)
            } else if let Some(after) = rest.strip_prefix("*/").filter(|_| self.is_in_version_comment) {
                self.is_in_version_comment = false;
                after
            } else if is_dashes || rest.starts_with('#') {
                rest.split_once('\n').map_or("", |(_, after)| after)
            } else {
                self.rest = rest;
                return;
            };
        }
    }

    fn token(&mut self, first: char) -> Token {
        match first {
            '`' => return Token::Name(self.quoted(first, false)),
            '"' if self.mode.has_ansi_quotes() => return Token::Name(self.quoted(first, false)),
            '"' | '\'' => return Token::Text(self.quoted(first, self.mode.has_backslash_escapes())),
            _ => {}
        }
        if let Some(length) = self.number_length() {
            return Token::Number(self.take(length).into());
        }
        if !is_word_character(first) {
            self.take(first.len_utf8());
            return Token::Symbol(first);
        }
        let word = self.take(self.rest.find(|it| !is_word_character(it)).unwrap_or(self.rest.len()));
        let literal = match (word, word.split_at_checked(2)) {
            ("x" | "X", _) if self.rest.starts_with('\'') => binary(&self.quoted('\'', false), 4),
            ("b" | "B", _) if self.rest.starts_with('\'') => binary(&self.quoted('\'', false), 1),
            _ if self.follows_dot() => None,
            (_, Some(("0x", digits))) if !digits.is_empty() => binary(digits, 4),
            (_, Some(("0b", digits))) if !digits.is_empty() => binary(digits, 1),
            _ => None,
        };
        literal.map_or_else(|| Token::Word(word.into()), Token::Binary)
    }

    /// A name may begin with digits, and after a dot it may consist of them.
    fn number_length(&self) -> Option<usize> {
        let bytes = self.rest.as_bytes();
        let digits_end =
            |from: usize| from + bytes[from..].iter().take_while(|it| it.is_ascii_digit()).count();
        let mut end = digits_end(0);
        let follows_name = match self.tokens.last() {
            Some(Token::Word(word)) => !word.eq_ignore_ascii_case("DEFAULT"),
            last => matches!(last, Some(Token::Name(_))),
        };
        if bytes.get(end) == Some(&b'.') && (end > 0 || !follows_name) {
            end = digits_end(end + 1);
        }
        if self.follows_dot() || !bytes[..end].iter().any(u8::is_ascii_digit) {
            return None;
        }
        if matches!(bytes.get(end), Some(b'e' | b'E')) {
            let start = end + 1 + usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
            end = Some(digits_end(start)).filter(|after| *after > start).unwrap_or(end);
        }
        (!self.rest[end..].starts_with(is_word_character)).then_some(end)
    }

    fn follows_dot(&self) -> bool {
        self.tokens.last() == Some(&Token::Symbol('.'))
    }

    fn quoted(&mut self, quote: char, has_escapes: bool) -> String {
        let (mut text, mut characters) = (String::new(), self.rest[1..].chars());
        while let Some(character) = characters.next() {
            match character {
                '\\' if has_escapes => unescape(characters.next().unwrap_or('\\'), &mut text),
                _ if character != quote => text.push(character),
                _ if characters.as_str().starts_with(quote) => text.extend(characters.next()),
                _ => break,
            }
        }
        self.rest = characters.as_str();
        text
    }

    fn take(&mut self, length: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(length);
        self.rest = rest;
        taken
    }
}

fn is_space(character: char) -> bool {
    character <= ' '
}

fn is_word_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '_' | '$') || !character.is_ascii()
}

fn unescape(escaped: char, into: &mut String) {
    match escaped {
        '0' => into.push('\0'),
        'b' => into.push('\x08'),
        'n' => into.push('\n'),
        'r' => into.push('\r'),
        't' => into.push('\t'),
        'Z' => into.push('\x1a'),
        '%' | '_' => into.extend(['\\', escaped]),
        other => into.push(other),
    }
}

/// The big-endian bytes of digits that have `bits` bits each.
fn binary(digits: &str, bits: usize) -> Option<Vec<u8>> {
    let byte = |digits: &[u8]| u8::from_str_radix(str::from_utf8(digits).ok()?, 1 << bits).ok();
    digits.as_bytes().rchunks(8 / bits).rev().map(byte).collect()
}
