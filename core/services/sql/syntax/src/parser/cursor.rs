//! The position in the tokens, the smallest parts of the grammar, and syntax errors.

use std::collections::BTreeSet;

use crate::ast::{Literal, Name};
use crate::error::{Span, SqlError};
use crate::keywords::is_reserved;
use crate::lexer::{Kind, Lexer, Token};
use crate::limits::{DECIMAL_DIGITS_MAX, STATEMENT_BYTES_MAX};
use crate::types::TypeLookup;

pub(super) type Parsed<T> = Result<T, SqlError>;

pub(super) struct Parser<'a> {
    /// The last one is of kind `End`.
    tokens: Vec<Token<'a>>,
    position: usize,
    /// The keywords and symbols that were tried at this position, for the error message.
    expected: Vec<&'static str>,
    pub(super) types: &'a dyn TypeLookup,
    /// The number of types so far, with all nested types.
    pub(super) type_nodes: usize,
    /// The number of expressions that enclose this position, with those in redundant parentheses.
    pub(super) recursion: usize,
    /// The height of the tallest operand that the current expression has so far.
    pub(super) height: usize,
    /// The parameters of the enclosing lambdas.
    pub(super) lambda_params: BTreeSet<String>,
}

impl<'a> Parser<'a> {
    /// Applies a rule of the grammar to the whole text.
    pub(super) fn run<T>(
        text: &'a str,
        types: &'a dyn TypeLookup,
        rule: impl FnOnce(&mut Self) -> Parsed<T>,
    ) -> Parsed<T> {
        if text.len() > STATEMENT_BYTES_MAX {
            return Err(too_long());
        }
        let mut tokens: Vec<_> = Lexer::new(text).collect();
        tokens.push(Token { kind: Kind::End, text: "", start: tokens.last().map_or(0, Token::end) });
        let mut parser = Self {
            tokens,
            position: 0,
            expected: Vec::new(),
            types,
            type_nodes: 0,
            recursion: 0,
            height: 0,
            lambda_params: BTreeSet::new(),
        };
        let result = rule(&mut parser)?;
        if parser.peek().kind == Kind::End { Ok(result) } else { Err(parser.unexpected()) }
    }

    pub(super) fn peek(&self) -> Token<'a> {
        self.peek_at(0)
    }

    pub(super) fn peek_at(&self, distance: usize) -> Token<'a> {
        self.tokens[(self.position + distance).min(self.tokens.len() - 1)]
    }

    pub(super) fn advance(&mut self) -> Token<'a> {
        let token = self.peek();
        self.position = (self.position + 1).min(self.tokens.len() - 1);
        self.expected.clear();
        token
    }

    /// From the start of `first` to the end of the last token that was consumed.
    pub(super) fn since(&self, first: Span) -> Span {
        first.to(self.tokens[self.position.saturating_sub(1)].span())
    }

    /// Whether these keywords or symbols, separated by spaces, come next.
    pub(super) fn at(&self, words: &str) -> bool {
        words.split(' ').enumerate().all(|(distance, word)| self.peek_at(distance).is(word))
    }

    /// Consumes these keywords or symbols, separated by spaces, if all of them come next.
    pub(super) fn eat(&mut self, words: &'static str) -> bool {
        if !self.at(words) {
            self.expected.push(words);
            return false;
        }
        for _ in words.split(' ') {
            self.advance();
        }
        true
    }

    /// Consumes these keywords or symbols, separated by spaces.
    pub(super) fn expect(&mut self, words: &'static str) -> Parsed<()> {
        words.split(' ').try_for_each(|word| if self.eat(word) { Ok(()) } else { Err(self.unexpected()) })
    }

    /// Consumes a phrase if its first word comes next.
    pub(super) fn phrase(&mut self, words: &'static str) -> Parsed<bool> {
        if !words.split(' ').next().is_some_and(|first| self.peek().is(first)) {
            self.expected.push(words);
            return Ok(false);
        }
        self.expect(words).map(|()| true)
    }

    /// Applies the rule if the phrase comes next.
    pub(super) fn clause<T>(
        &mut self,
        words: &'static str,
        rule: impl FnOnce(&mut Self) -> Parsed<T>,
    ) -> Parsed<Option<T>> {
        if self.phrase(words)? { rule(self).map(Some) } else { Ok(None) }
    }

    /// One or more items, separated by commas.
    pub(super) fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut items = Vec::new();
        while items.is_empty() || self.eat(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// One or more items in parentheses.
    pub(super) fn parenthesized<T>(&mut self, item: impl FnMut(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        self.expect("(")?;
        let items = self.list(item)?;
        self.expect(")")?;
        Ok(items)
    }

    /// Any number of items, and the symbol that closes the list.
    pub(super) fn list_until<T>(
        &mut self,
        close: &'static str,
        item: impl FnMut(&mut Self) -> Parsed<T>,
    ) -> Parsed<Vec<T>> {
        let items = if self.at(close) { Vec::new() } else { self.list(item)? };
        self.expect(close)?;
        Ok(items)
    }

    pub(super) fn is_name_at(&self, distance: usize) -> bool {
        let token = self.peek_at(distance);
        token.kind == Kind::QuotedName || (token.kind == Kind::Word && !is_reserved(token.text))
    }

    pub(super) fn name(&mut self) -> Parsed<Name> {
        if !self.is_name_at(0) {
            return Err(self.missing_name("a name"));
        }
        let token = self.advance();
        let text = if token.kind == Kind::Word { token.text.to_ascii_uppercase() } else { token.unquoted() };
        if text.is_empty() || text.trim() != text {
            return Err(SqlError::at(
                token.span(),
                "A name cannot be empty, or start or end with white space",
            ));
        }
        Ok(Name { text, span: token.span() })
    }

    /// A name or a string, in the case in which it was written.
    pub(super) fn name_as_written(&mut self) -> Parsed<String> {
        if self.is_name_at(0) || self.peek().kind == Kind::String {
            return Ok(self.advance().unquoted());
        }
        Err(self.missing_name("a name"))
    }

    pub(super) fn string(&mut self) -> Parsed<String> {
        if self.peek().kind != Kind::String {
            return Err(self.missing("a string in single quotes"));
        }
        Ok(self.advance().unquoted())
    }

    /// A whole number from 0 to `max`.
    pub(super) fn whole_number(&mut self, max: i64) -> Parsed<i64> {
        if self.peek().kind != Kind::Integer {
            return Err(self.missing("a whole number that is not negative"));
        }
        let token = self.advance();
        let number = token.text.parse().ok().filter(|number| *number <= max);
        number.ok_or_else(|| SqlError::at(token.span(), format!("The number must be at most {max}")))
    }

    /// A whole number that Java's `int` holds.
    pub(super) fn count(&mut self) -> Parsed<u32> {
        self.whole_number(i32::MAX.into()).map(|number| number as u32)
    }

    /// Consumes a literal, if one comes next.
    pub(super) fn literal(&mut self) -> Parsed<Option<Literal>> {
        let token = self.peek();
        let literal = match token.kind {
            Kind::String => Literal::String(token.unquoted()),
            _ if self.is_at_decimal() => {
                self.advance();
                quoted_decimal(self.peek())?
            }
            _ if token.is_number() => number("", token)?,
            _ if token.is("-") && self.peek_at(1).is_number() => {
                self.advance();
                number("-", self.peek())?
            }
            _ if token.is("NULL") => Literal::Null,
            _ if token.is("TRUE") || token.is("FALSE") => Literal::Boolean(token.is("TRUE")),
            _ => return Ok(None),
        };
        self.advance();
        Ok(Some(literal))
    }

    /// Whether a literal such as `DECIMAL '1.5'` follows.
    pub(super) fn is_at_decimal(&self) -> bool {
        self.at("DECIMAL") && self.peek_at(1).kind == Kind::String
    }

    /// The error for a position at which a name is allowed.
    pub(super) fn missing_name(&mut self, what: &'static str) -> SqlError {
        let token = self.peek();
        let error = self.missing(what);
        if token.kind != Kind::Word {
            return error;
        }
        let word = token.text.to_ascii_uppercase();
        error.with_hint(format!(
            "{word} is a reserved word. To use it as a name, write `{word}` in backticks."
        ))
    }

    pub(super) fn missing(&mut self, what: &'static str) -> SqlError {
        self.expected.push(what);
        self.unexpected()
    }

    pub(super) fn unexpected(&self) -> SqlError {
        let token = self.peek();
        let found = match token.kind {
            Kind::Unterminated => return unterminated(token),
            Kind::End => "the end of the input".to_owned(),
            Kind::Unknown => format!("the character '{}'", token.text.escape_default()),
            Kind::String => "a string".to_owned(),
            _ => {
                format!("'{}'", token.text.chars().take(40).filter(|it| !it.is_control()).collect::<String>())
            }
        };
        let error = SqlError::at(
            token.span(),
            format!("Syntax error: expected {}, found {found}", self.alternatives()),
        );
        // A misspelled keyword is often read as an alias, so that the error is at the next token.
        let previous = self.tokens[self.position.saturating_sub(1)];
        let keywords =
            || self.expected.iter().filter_map(|it| it.split(' ').next()).filter(|it| is_keyword(it));
        [previous, token]
            .iter()
            .filter(|token| token.kind == Kind::Word && !is_reserved(token.text))
            .fold(error, |error, token| error.suggest(token.text, keywords().filter(|it| !token.is(it))))
    }

    fn alternatives(&self) -> String {
        let mut seen = BTreeSet::new();
        let distinct = self.expected.iter().filter(|it| seen.insert(**it));
        let show = |it: &&str| {
            if it.starts_with(char::is_alphabetic) { (*it).to_owned() } else { format!("'{it}'") }
        };
        match distinct.map(show).collect::<Vec<_>>().as_slice() {
            [] => "the end of the input".to_owned(),
            [only] => only.clone(),
            [others @ .., last] => format!("{} or {last}", others.join(", ")),
        }
    }
}

fn is_keyword(word: &str) -> bool {
    word.bytes().all(|byte| byte.is_ascii_uppercase())
}

fn number(sign: &str, token: Token<'_>) -> Parsed<Literal> {
    let text = format!("{sign}{}", token.text);
    let (literal, ty) = match token.kind {
        Kind::Integer => {
            let narrowest =
                |number: i64| i32::try_from(number).map_or(Literal::BigInt(number), Literal::Integer);
            (text.parse().ok().map(narrowest), "BIGINT")
        }
        Kind::Double => {
            (text.parse().ok().filter(|number: &f64| number.is_finite()).map(Literal::Double), "DOUBLE")
        }
        _ if token.text.trim_start_matches('0').len() > DECIMAL_DIGITS_MAX as usize => (None, "DECIMAL"),
        _ => (text.parse().ok().map(|number| Literal::Decimal(Box::new(number))), "DECIMAL"),
    };
    literal.ok_or_else(|| {
        SqlError::at(token.span(), format!("Invalid numeric literal: the number overflows {ty}"))
    })
}

fn quoted_decimal(token: Token<'_>) -> Parsed<Literal> {
    let text = token.unquoted();
    let digits = text.strip_prefix(['+', '-']).unwrap_or(&text);
    let is_plain = digits.len() <= DECIMAL_DIGITS_MAX as usize
        && digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let number = is_plain.then(|| text.parse().ok()).flatten();
    number.map(|number| Literal::Decimal(Box::new(number))).ok_or_else(|| {
        SqlError::at(token.span(), "Invalid decimal literal: expected digits with an optional sign and point")
    })
}

/// Rejects the second of two equal names.
pub(super) fn distinct<'n>(what: &str, names: impl IntoIterator<Item = &'n Name>) -> Parsed<()> {
    let mut seen = BTreeSet::new();
    match names.into_iter().find(|name| !seen.insert(name.as_str())) {
        Some(name) => Err(SqlError::at(name.span, format!("Duplicate {what}: {name}"))),
        None => Ok(()),
    }
}

pub(crate) fn unterminated(token: Token<'_>) -> SqlError {
    let (what, close) = match &token.text[..1] {
        "'" => ("string", "'"),
        "/" => ("comment", "*/"),
        quote => ("quoted name", quote),
    };
    SqlError::at(Span::new(token.start, token.start + 1), format!("Syntax error: unterminated {what}"))
        .with_hint(format!("Close it with {close}"))
}

pub(crate) fn too_long() -> SqlError {
    SqlError::new(format!("The statement is longer than the limit of {STATEMENT_BYTES_MAX} bytes"))
}
