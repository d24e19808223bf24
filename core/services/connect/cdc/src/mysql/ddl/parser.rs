//! A cursor over tokens.

use klamm_wire::Str;

use super::Context;
use super::lexer::{Token, tokens};
use crate::debezium::TableId;

/// The error says what was expected.
pub(super) type Parsed<T> = Result<T, String>;

pub(super) struct Parser<'a> {
    pub(super) context: &'a Context,
    folds_case: bool,
    /// In reverse order.
    rest: Vec<Token>,
}

impl<'a> Parser<'a> {
    pub(super) fn new(sql: &str, context: &'a Context, folds_case: bool) -> Self {
        let mut rest = tokens(sql, context.sql_mode);
        rest.reverse();
        Self { context, folds_case, rest }
    }

    pub(super) fn peek(&self) -> Option<&Token> {
        self.rest.last()
    }

    pub(super) fn take(&mut self) -> Option<Token> {
        self.rest.pop()
    }

    /// Whether these keywords follow, which are separated by spaces.
    pub(super) fn is_at(&self, keywords: &str) -> bool {
        let mut tokens = self.rest.iter().rev();
        keywords.split(' ').all(
            |keyword| matches!(tokens.next(), Some(Token::Word(word)) if word.eq_ignore_ascii_case(keyword)),
        )
    }

    pub(super) fn is_at_any(&self, choices: &[&str]) -> bool {
        choices.iter().any(|keywords| self.is_at(keywords))
    }

    /// Consumes the keywords if they follow.
    pub(super) fn eat(&mut self, keywords: &str) -> bool {
        let is_found = self.is_at(keywords);
        if is_found {
            self.rest.truncate(self.rest.len() - keywords.split(' ').count());
        }
        is_found
    }

    /// Consumes the first of the choices that follows.
    pub(super) fn eat_any(&mut self, choices: &[&str]) -> bool {
        choices.iter().any(|keywords| self.eat(keywords))
    }

    pub(super) fn is_at_symbol(&self, symbol: char) -> bool {
        self.peek() == Some(&Token::Symbol(symbol))
    }

    pub(super) fn eat_symbol(&mut self, symbol: char) -> bool {
        self.rest.pop_if(|token| *token == Token::Symbol(symbol)).is_some()
    }

    pub(super) fn expect_symbol(&mut self, symbol: char) -> Parsed<()> {
        if self.eat_symbol(symbol) { Ok(()) } else { Err(format!("expected '{symbol}'")) }
    }

    /// Whether an item of a list ends here.
    pub(super) fn is_at_item_end(&self) -> bool {
        matches!(self.peek(), None | Some(Token::Symbol(',' | ')' | ';')))
    }

    /// Consumes one token, or everything in parentheses.
    pub(super) fn skip(&mut self) {
        let mut depth = 0_usize;
        while let Some(token) = self.take() {
            match token {
                Token::Symbol('(') => depth += 1,
                Token::Symbol(')') => depth = depth.saturating_sub(1),
                _ => {}
            }
            if depth == 0 {
                return;
            }
        }
    }

    pub(super) fn skip_item(&mut self) {
        while !self.is_at_item_end() {
            self.skip();
        }
    }

    pub(super) fn skip_all(&mut self) {
        self.rest.clear();
    }

    /// One or more items that are separated by commas.
    pub(super) fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.eat_symbol(',') {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// A list in parentheses.
    pub(super) fn group<T>(&mut self, item: impl FnMut(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        self.expect_symbol('(')?;
        let items = self.list(item)?;
        self.expect_symbol(')').map(|()| items)
    }

    pub(super) fn name(&mut self) -> Parsed<Str> {
        match self.take() {
            Some(Token::Word(name) | Token::Name(name)) => Ok(name.into()),
            _ => Err("expected a name".into()),
        }
    }

    /// The name of a database or table, as the server stores it.
    pub(super) fn stored_name(&mut self) -> Parsed<Str> {
        self.name().map(|name| self.fold(name))
    }

    pub(super) fn default_database(&self) -> Str {
        self.fold(self.context.database.clone())
    }

    pub(super) fn table_name(&mut self) -> Parsed<TableId> {
        let first = self.stored_name()?;
        Ok(match self.eat_symbol('.') {
            true => TableId { namespace: first, name: self.stored_name()? },
            false => TableId { namespace: self.default_database(), name: first },
        })
    }

    /// The character set of a clause `CHARACTER SET` or `COLLATE`, if one follows.
    pub(super) fn charset_clause(&mut self) -> Option<Str> {
        if !self.eat_any(&["CHARACTER SET", "CHAR SET", "CHARSET", "COLLATE"]) {
            return None;
        }
        self.eat_symbol('=');
        self.charset_name()
    }

    /// The name of a collation begins with that of its character set.
    pub(super) fn charset_name(&mut self) -> Option<Str> {
        let (Token::Word(name) | Token::Name(name) | Token::Text(name)) = self.take()? else { return None };
        name.split('_').next().map(|charset| charset.to_ascii_lowercase().into())
    }

    fn fold(&self, name: Str) -> Str {
        if self.folds_case { name.to_lowercase().into() } else { name }
    }
}
