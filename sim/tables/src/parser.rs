//! The part of SQL that the sink uses.

use klamm_connect_database::{Dialect, Param, Statement};

use crate::table::ModelColumn;

/// Alternatives, each of which is a list of columns with the values that they must equal.
pub(crate) type Condition = Vec<Vec<(String, Param)>>;

#[derive(Debug)]
pub(crate) enum Command {
    Create(Vec<ModelColumn>, Vec<String>),
    AddColumns(Vec<ModelColumn>),
    /// The last part is the columns that an upsert sets in an existing row.
    Insert(Vec<String>, Vec<Vec<Param>>, Option<Vec<String>>),
    Update(Vec<(String, Param)>, Condition),
    Delete(Condition),
    /// No names are all columns.
    Select(Vec<String>, Condition),
    Drop,
}

#[derive(Clone, Debug, PartialEq)]
enum Token {
    Word(String),
    Name(String),
    Value(Param),
    Symbol(char),
}

pub(crate) struct Parser {
    /// In reverse order.
    tokens: Vec<Token>,
}

impl Parser {
    /// The table and the command, or `None` for a statement that the model does not know.
    pub(crate) fn parse(dialect: Dialect, statement: &Statement) -> Option<(String, Command)> {
        let mut parser = Self { tokens: tokens(dialect, statement)?.into_iter().rev().collect() };
        parser.command().filter(|_| parser.tokens.is_empty())
    }

    /// The last part of a quoted name.
    pub(crate) fn table_of(dialect: Dialect, text: &str) -> Option<String> {
        Self { tokens: tokens(dialect, &Statement::new(text))?.into_iter().rev().collect() }.name()
    }

    fn command(&mut self) -> Option<(String, Command)> {
        Some(if self.eat("CREATE TABLE IF NOT EXISTS") {
            (self.name()?, self.create()?)
        } else if self.eat("ALTER TABLE") {
            (
                self.name()?,
                Command::AddColumns(self.list(|it| it.expect("ADD COLUMN").and_then(|()| it.column()))?),
            )
        } else if self.eat("INSERT INTO") {
            (self.name()?, self.insert()?)
        } else if self.eat("UPDATE") {
            let table = self.name()?;
            self.expect("SET")?;
            (table, Command::Update(self.list(Self::equality)?, self.condition()?))
        } else if self.eat("DELETE FROM") || self.eat("TRUNCATE") {
            (self.name()?, Command::Delete(self.condition()?))
        } else if self.eat("DROP TABLE IF EXISTS") {
            (self.name()?, Command::Drop)
        } else {
            self.expect("SELECT")?;
            let names = if self.eat("*") { Vec::new() } else { self.list(Self::name)? };
            self.expect("FROM")?;
            (self.name()?, Command::Select(names, self.condition()?))
        })
    }

    fn create(&mut self) -> Option<Command> {
        let (mut columns, mut key) = (Vec::new(), Vec::new());
        self.bracketed(|it| {
            match it.eat("PRIMARY KEY") {
                true => key = it.bracketed(Self::name)?,
                false => columns.push(it.column()?),
            }
            Some(())
        })?;
        self.eat("DEFAULT CHARSET = utf8mb4");
        Some(Command::Create(columns, key))
    }

    fn column(&mut self) -> Option<ModelColumn> {
        let (name, mut kind, mut depth) = (self.name()?, String::new(), 0);
        loop {
            match self.tokens.last() {
                Some(Token::Word(word)) if !matches!(word.as_str(), "COLLATE" | "DEFAULT" | "NOT") => {
                    kind += &format!("{}{word}", if kind.is_empty() { "" } else { " " });
                }
                Some(Token::Value(value)) => kind += &format!("{value:?}"),
                Some(Token::Symbol(symbol)) if depth > 0 || "([]".contains(*symbol) => {
                    depth += i32::from(*symbol == '(') - i32::from(*symbol == ')');
                    kind.push(*symbol);
                }
                _ => break,
            }
            self.tokens.pop();
        }
        let has_collation = self.eat("COLLATE") && self.name().is_some();
        let default = if self.eat("DEFAULT") { self.value()? } else { Param::Null };
        Some(ModelColumn { name, kind, has_collation, default, is_required: self.eat("NOT NULL") })
    }

    fn insert(&mut self) -> Option<Command> {
        let names = self.bracketed(Self::name)?;
        self.expect("VALUES")?;
        let rows = self.list(|it| it.bracketed(Self::value))?;
        let is_upsert =
            (self.eat("ON CONFLICT") && self.bracketed(Self::name).is_some()) || self.eat("ON DUPLICATE KEY");
        let updated = match is_upsert {
            true if self.eat("DO NOTHING") => Some(Vec::new()),
            true if self.eat("DO UPDATE SET") || self.eat("UPDATE") => {
                Some(self.list(Self::upserted)?.into_iter().flatten().collect())
            }
            _ => None,
        };
        Some(Command::Insert(names, rows, updated))
    }

    /// The column of an assignment from the new row, or `None` for one that assigns a column to itself.
    fn upserted(&mut self) -> Option<Option<String>> {
        let column = self.name()?;
        self.expect("=")?;
        let (source, is_new) = match self.eat("VALUES") {
            true => (self.bracketed(Self::name)?.pop()?, true),
            false => {
                let is_new = self.eat("EXCLUDED .");
                (self.name()?, is_new)
            }
        };
        (source == column).then_some(is_new.then_some(column))
    }

    fn condition(&mut self) -> Option<Condition> {
        if !self.eat("WHERE") {
            return Some(vec![Vec::new()]);
        }
        if self.tokens.iter().rev().nth(1) == Some(&Token::Word("IN".into())) {
            let column = self.name()?;
            self.expect("IN")?;
            return Some(
                self.bracketed(Self::value)?.into_iter().map(|value| vec![(column.clone(), value)]).collect(),
            );
        }
        self.separated("OR", |it| {
            let is_bracketed = it.eat("(");
            it.separated("AND", Self::equality).filter(|_| !is_bracketed || it.eat(")"))
        })
    }

    fn equality(&mut self) -> Option<(String, Param)> {
        let column = self.name()?;
        self.expect("=")?;
        Some((column, self.value()?))
    }

    fn bracketed<T>(&mut self, item: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        self.expect("(")?;
        self.list(item).filter(|_| self.eat(")"))
    }

    fn list<T>(&mut self, item: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        self.separated(",", item)
    }

    fn separated<T>(
        &mut self,
        separator: &str,
        mut item: impl FnMut(&mut Self) -> Option<T>,
    ) -> Option<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.eat(separator) {
            items.push(item(self)?);
        }
        Some(items)
    }

    /// The model has one schema, so a qualifier is dropped.
    fn name(&mut self) -> Option<String> {
        let (Token::Word(name) | Token::Name(name)) = self.tokens.pop()? else { return None };
        if self.eat(".") { self.name() } else { Some(name) }
    }

    fn value(&mut self) -> Option<Param> {
        if let Token::Value(value) = self.tokens.pop()? { Some(value) } else { None }
    }

    fn expect(&mut self, words: &str) -> Option<()> {
        self.eat(words).then_some(())
    }

    /// Takes these words and symbols, if they come next.
    fn eat(&mut self, words: &str) -> bool {
        let mut next = self.tokens.iter().rev();
        let is_present = words.split(' ').all(|word| match next.next() {
            Some(Token::Word(known)) => known == word,
            Some(Token::Symbol(symbol)) => word.chars().eq([*symbol]),
            _ => false,
        });
        if is_present {
            self.tokens.truncate(self.tokens.len() - words.split(' ').count());
        }
        is_present
    }
}

/// Placeholders are replaced by their values.
fn tokens(dialect: Dialect, statement: &Statement) -> Option<Vec<Token>> {
    let quote = if dialect == Dialect::Postgres { '"' } else { '`' };
    let (mut tokens, mut rest, mut params) =
        (Vec::new(), statement.sql.chars().peekable(), statement.params.iter());
    while let Some(first) = rest.next() {
        let mut text = String::new();
        if first == quote || first == '\'' {
            loop {
                match rest.next()? {
                    '\\' if first == '\'' && dialect == Dialect::MySql => text.push(rest.next()?),
                    next if next == first && rest.next_if_eq(&first).is_none() => break,
                    next => text.push(next),
                }
            }
            tokens.push(if first == quote { Token::Name(text) } else { Token::Value(text.as_str().into()) });
        } else if first.is_ascii_alphanumeric() || first == '$' {
            text.push(first);
            text.extend(std::iter::from_fn(|| {
                rest.next_if(|next| next.is_ascii_alphanumeric() || *next == '_')
            }));
            tokens.push(match (text.strip_prefix('$'), text.parse()) {
                (Some(number), _) => {
                    Token::Value(statement.params.get(number.parse::<usize>().ok()?.checked_sub(1)?)?.clone())
                }
                (None, Ok(number)) => Token::Value(Param::Integer(number)),
                (None, Err(_)) => Token::Word(text),
            });
        } else if first == '?' {
            tokens.push(Token::Value(params.next()?.clone()));
        } else if first != ' ' {
            tokens.push(Token::Symbol(first));
        }
    }
    Some(tokens)
}
