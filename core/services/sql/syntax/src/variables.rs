//! The variables of a session, and their substitution into statements.

use std::collections::BTreeMap;

use crate::error::SqlError;
use crate::keywords::is_reserved;
use crate::lexer::{self, Kind, Lexer, Token};
use crate::limits::STATEMENT_BYTES_MAX;
use crate::parser::too_long;

/// The variables that `DEFINE` has set. Their names ignore case.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Variables {
    /// The name as written and the value, by the name in upper case.
    entries: BTreeMap<String, (String, String)>,
}

impl Variables {
    /// Sets a variable.
    pub fn define(&mut self, name: impl Into<String>, value: impl Into<String>) {
        let name = name.into();
        self.entries.insert(name.to_uppercase(), (name, value.into()));
    }

    /// Removes a variable, and returns whether it was defined.
    pub fn undefine(&mut self, name: &str) -> bool {
        self.entries.remove(&name.to_uppercase()).is_some()
    }

    /// The value of a variable.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.entries.get(&name.to_uppercase()).map(|(_, value)| value.as_str())
    }

    /// The names and values, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.entries.values().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Replaces each `${name}` in a statement. A value never changes the statement's structure.
    ///
    /// Outside quotes, the variable must be defined, and its value must be one name or literal. Inside quotes, an undefined
    /// variable stays as it is, and `$${name}` stands for the text `${name}`.
    pub fn substitute(&self, statement: &str) -> Result<String, SqlError> {
        let mut result = String::with_capacity(statement.len());
        let mut copied = 0;
        for token in Lexer::new(statement).filter(|token| token.text.contains("${")) {
            result.push_str(&statement[copied..token.start]);
            copied = token.end();
            match token.kind {
                Kind::Variable => self.write_bare(&mut result, token)?,
                Kind::String | Kind::QuotedName => self.write_quoted(&mut result, token.text)?,
                _ => result.push_str(token.text),
            }
        }
        result.push_str(&statement[copied..]);
        Ok(result)
    }

    fn write_bare(&self, out: &mut String, token: Token<'_>) -> Result<(), SqlError> {
        let name = name_of(token.text);
        let Some(value) = self.get(name).map(str::trim) else {
            return Err(SqlError::at(token.span(), format!("Variable {name} is not defined"))
                .with_hint(format!("Define it first: DEFINE {name} = 'value';"))
                .suggest(name, self.iter().map(|(name, _)| name)));
        };
        if !is_name_or_literal(value) {
            let message = format!("The value of variable {name} is not a single name or literal");
            return Err(SqlError::at(token.span(), message)
                .with_hint(format!("To use it as a string, write '{}'.", token.text)));
        }
        // Two minus signs would start a comment.
        if out.ends_with('-') && value.starts_with('-') {
            out.push(' ');
        }
        push_bounded(out, value)
    }

    fn write_quoted(&self, out: &mut String, mut text: &str) -> Result<(), SqlError> {
        let quote = &text[..1];
        while let Some(start) = text.find("${") {
            let length = lexer::variable(&text[start..]);
            let (before, rest) = text.split_at(start);
            let (reference, after) = rest.split_at(length.unwrap_or("${".len()));
            let escaped = before.strip_suffix('$');
            out.push_str(escaped.unwrap_or(before));
            match length.filter(|_| escaped.is_none()).and_then(|_| self.get(name_of(reference))) {
                Some(value) => push_bounded(out, &value.replace(quote, &quote.repeat(2)))?,
                None => out.push_str(reference),
            }
            text = after;
        }
        out.push_str(text);
        Ok(())
    }
}

impl<N: Into<String>, V: Into<String>> FromIterator<(N, V)> for Variables {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(entries: I) -> Self {
        let mut variables = Self::default();
        entries.into_iter().for_each(|(name, value)| variables.define(name, value));
        variables
    }
}

fn name_of(reference: &str) -> &str {
    &reference["${".len()..reference.len() - 1]
}

fn push_bounded(out: &mut String, value: &str) -> Result<(), SqlError> {
    if out.len() + value.len() > STATEMENT_BYTES_MAX {
        return Err(too_long());
    }
    out.push_str(value);
    Ok(())
}

fn is_name_or_literal(value: &str) -> bool {
    let unsigned = value.strip_prefix('-').unwrap_or(value);
    let Some(token) = Lexer::new(unsigned).next().filter(|token| token.text == unsigned) else {
        return false;
    };
    match token.kind {
        _ if unsigned != value => token.is_number(),
        Kind::Word => !is_reserved(value) || ["TRUE", "FALSE", "NULL"].iter().any(|word| token.is(word)),
        Kind::String | Kind::QuotedName => true,
        _ => token.is_number(),
    }
}
