//! Divides text into tokens. It never fails: text that is no token becomes a token that the parser rejects.

use crate::error::Span;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A keyword or a name without quotes.
    Word,
    /// A name in backticks or double quotes.
    QuotedName,
    String,
    Integer,
    Decimal,
    Double,
    Symbol,
    /// `${name}`.
    Variable,
    /// A string, quoted name or comment that lasts to the end of the text.
    Unterminated,
    Unknown,
    End,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Token<'a> {
    pub(crate) kind: Kind,
    pub(crate) text: &'a str,
    pub(crate) start: usize,
}

impl Token<'_> {
    pub(crate) fn end(&self) -> usize {
        self.start + self.text.len()
    }

    pub(crate) fn span(&self) -> Span {
        Span::new(self.start, self.end())
    }

    /// Whether this is the given keyword or symbol.
    pub(crate) fn is(&self, text: &str) -> bool {
        matches!(self.kind, Kind::Word | Kind::Symbol) && self.text.eq_ignore_ascii_case(text)
    }

    pub(crate) fn is_number(&self) -> bool {
        matches!(self.kind, Kind::Integer | Kind::Decimal | Kind::Double)
    }

    /// The content of a string or quoted name; the text of any other token.
    pub(crate) fn unquoted(&self) -> String {
        if !matches!(self.kind, Kind::String | Kind::QuotedName) {
            return self.text.to_owned();
        }
        let quote = &self.text[..1];
        self.text[1..self.text.len() - 1].replace(&quote.repeat(2), quote)
    }
}

/// Longer symbols come before their prefixes.
const SYMBOLS: &[&str] = &[
    "->", "=>", ":=", "||", "<>", "!=", "<=", ">=", "(", ")", "[", "]", ",", ";", ".", "=", "<", ">", "+",
    "-", "*", "/", "%",
];

/// The tokens of a text, without white space and comments.
pub(crate) struct Lexer<'a> {
    text: &'a str,
    position: usize,
}

impl<'a> Lexer<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        Self { text, position: 0 }
    }

    fn skip_blank(&mut self) {
        let mut rest = &self.text[self.position..];
        loop {
            // Scripts that were concatenated have byte order marks in the middle.
            rest = rest.trim_start_matches(|it: char| it.is_ascii_whitespace() || it == '\u{feff}');
            if rest.starts_with("--") {
                rest = rest.split_once(['\n', '\r']).map_or("", |(_, after)| after);
            } else if let Some((_, after)) = rest.strip_prefix("/*").and_then(|it| it.split_once("*/")) {
                rest = after;
            } else {
                break;
            }
        }
        self.position = self.text.len() - rest.len();
    }
}

impl<'a> Iterator for Lexer<'a> {
    type Item = Token<'a>;

    fn next(&mut self) -> Option<Token<'a>> {
        self.skip_blank();
        let (before, rest) = self.text.split_at(self.position);
        let first = rest.chars().next()?;
        let follows_name = || before.ends_with(|it| is_word_part(it) || it == '`' || it == '"');
        let (kind, length) = match first {
            '\'' => quoted(rest, Kind::String),
            '`' | '"' => quoted(rest, Kind::QuotedName),
            '0'..='9' => number_or_word(rest),
            // In `s.1st` the point qualifies a name.
            '.' if digits(&rest[1..]) > 0 && !follows_name() => number(rest),
            'a'..='z' | 'A'..='Z' | '_' => (Kind::Word, word(rest)),
            '/' if rest.starts_with("/*") => (Kind::Unterminated, rest.len()),
            '$' => variable(rest).map_or((Kind::Unknown, 1), |length| (Kind::Variable, length)),
            _ => match SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
                Some(symbol) => (Kind::Symbol, symbol.len()),
                None => (Kind::Unknown, first.len_utf8()),
            },
        };
        let token = Token { kind, text: &rest[..length], start: self.position };
        self.position += length;
        Some(token)
    }
}

/// The length of the `${name}` at the start of the text.
pub(crate) fn variable(text: &str) -> Option<usize> {
    let rest = text.strip_prefix("${")?;
    let length = word(rest);
    (length > 0 && rest[length..].starts_with('}')).then_some(length + "${}".len())
}

pub(crate) fn is_word_part(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_' || character == '@'
}

fn word(text: &str) -> usize {
    text.find(|it| !is_word_part(it)).unwrap_or(text.len())
}

fn digits(text: &str) -> usize {
    text.bytes().take_while(u8::is_ascii_digit).count()
}

fn quoted(text: &str, kind: Kind) -> (Kind, usize) {
    let quote = char::from(text.as_bytes()[0]);
    let mut length = 1;
    while let Some(distance) = text[length..].find(quote) {
        length += distance + 1;
        if !text[length..].starts_with(quote) {
            return (kind, length);
        }
        length += 1;
    }
    (Kind::Unterminated, text.len())
}

/// A name may begin with a digit, so the longer reading wins.
fn number_or_word(text: &str) -> (Kind, usize) {
    let (kind, length) = number(text);
    let word = word(text);
    if word > length { (Kind::Word, word) } else { (kind, length) }
}

fn number(text: &str) -> (Kind, usize) {
    let (mut kind, mut length) = (Kind::Integer, digits(text));
    if let Some(fraction) = text[length..].strip_prefix('.') {
        (kind, length) = (Kind::Decimal, length + 1 + digits(fraction));
    }
    if let Some(exponent) = text[length..].strip_prefix(['e', 'E']) {
        let unsigned = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
        if digits(unsigned) > 0 {
            return (Kind::Double, text.len() - unsigned.len() + digits(unsigned));
        }
    }
    (kind, length)
}
