//! Divides a script into statements.

use crate::ast::Statement;
use crate::error::{Span, SqlError};
use crate::lexer::{Kind, Lexer};
use crate::parser::{parse_statement, unterminated};
use crate::types::TypeLookup;
use crate::variables::Variables;

/// The text of one statement, and its position in the script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatementText {
    /// From the first token up to and including the semicolon.
    pub text: String,
    /// The line of the first token, from 1.
    pub line: usize,
    /// The column of the first token, from 1.
    pub column: usize,
}

impl StatementText {
    /// A statement that is the whole script.
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), line: 1, column: 1 }
    }

    /// The statement with `${name}` replaced by the values of variables. An error has its location.
    pub fn substitute(&self, variables: &Variables) -> Result<Self, SqlError> {
        let text = variables.substitute(&self.text).map_err(|error| self.locate(error))?;
        Ok(Self { text, ..*self })
    }

    /// Parses the statement. An error has its location.
    pub fn parse(&self, types: &dyn TypeLookup) -> Result<Statement, SqlError> {
        parse_statement(&self.text, types).map_err(|error| self.locate(error))
    }

    /// Gives an error about this statement its line and column in the script.
    pub fn locate(&self, error: SqlError) -> SqlError {
        error.locate_from(&self.text, self.line, self.column)
    }
}

/// The statements of a script, each of which must end with a semicolon. Empty statements are left out.
pub fn split(script: &str) -> Result<Vec<StatementText>, SqlError> {
    let (statements, rest) = split_partial(script);
    let Some(rest) = rest else { return Ok(statements) };
    let error = match Lexer::new(&rest.text).last() {
        Some(last) if last.kind == Kind::Unterminated => unterminated(last),
        last => SqlError::at(
            last.map_or(Span::NONE, |it| it.span()),
            "Syntax error: missing ';' at the end of the input",
        )
        .with_hint("End each statement with a semicolon."),
    };
    Err(rest.locate(error))
}

/// The complete statements of a script, and the incomplete one at its end, up to its last token.
pub fn split_partial(script: &str) -> (Vec<StatementText>, Option<StatementText>) {
    let script = script.strip_prefix('\u{feff}').unwrap_or(script);
    let mut cursor = Cursor { script, offset: 0, line: 1, column: 1 };
    let mut statements = Vec::new();
    let mut open = None;
    for token in Lexer::new(script) {
        if !token.is(";") {
            open = Some((open.map_or(token.start, |(start, _)| start), token.end()));
        } else if let Some((start, _)) = open.take() {
            statements.push(cursor.statement(start, token.end()));
        }
    }
    (statements, open.map(|(start, end)| cursor.statement(start, end)))
}

/// Counts lines and columns in one pass over the script.
struct Cursor<'a> {
    script: &'a str,
    offset: usize,
    line: usize,
    column: usize,
}

impl Cursor<'_> {
    fn statement(&mut self, start: usize, end: usize) -> StatementText {
        for character in self.script[self.offset..start].chars() {
            (self.line, self.column) =
                if character == '\n' { (self.line + 1, 1) } else { (self.line, self.column + 1) };
        }
        self.offset = start;
        // A string that spans lines has the same value however the file was saved.
        StatementText {
            text: self.script[start..end].replace("\r\n", "\n"),
            line: self.line,
            column: self.column,
        }
    }
}
