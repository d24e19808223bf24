//! Sessions, transactions and locks.

use std::collections::{BTreeMap, BTreeSet};

use klamm_connect_api::{Payload, Reply};
use klamm_connect_database::{
    Dialect, Param, Rows, Session, SqlCall, SqlError, SqlErrorKind, Statement, TableName,
};
use klamm_connect_jdbc::describe_table;

use crate::parser::{Command, Parser};
use crate::table::{Key, Table, error, text};

/// The beginnings of settings and of checks of privileges, which the model's user has all.
const WITHOUT_RESULT: [&str; 3] = ["SET ", "SELECT '' WHERE NOT has_", "SELECT 'SCHEMA "];

/// A table with a key, or an empty name with the argument of an advisory lock.
type Lock = (String, Key);

/// A SQL server with one schema.
#[derive(Clone, Debug)]
pub struct Database {
    dialect: Dialect,
    host: String,
    tables: BTreeMap<String, Table>,
    opened: u64,
    sessions: BTreeSet<u64>,
    /// The newest session that has taken each lock.
    locks: BTreeMap<Lock, u64>,
}

#[derive(Debug)]
struct Handle {
    host: String,
    number: u64,
}

impl Database {
    /// An empty server.
    pub fn new(dialect: Dialect, host: impl Into<String>) -> Self {
        let (tables, sessions, locks) = Default::default();
        Self { dialect, host: host.into(), tables, opened: 0, sessions, locks }
    }

    /// Whether the call connects to this server, or uses one of its sessions.
    pub fn owns(&self, call: &SqlCall) -> bool {
        match call {
            SqlCall::Connect(target) => target.host == self.host,
            SqlCall::Execute(session, _) | SqlCall::Transaction(session, _) => self.number(session).is_some(),
            _ => false,
        }
    }

    /// Executes a call.
    ///
    /// # Panics
    /// The sink makes no such call, or sends no such statement.
    pub fn execute(&mut self, call: &SqlCall) -> Reply {
        let result = match call {
            SqlCall::Connect(_) => return Reply::new(self.connect()),
            SqlCall::Execute(session, statements) => self.run(session, statements),
            SqlCall::Transaction(session, statements) => self.atomically(|it| it.run(session, statements)),
            other => panic!("the model cannot execute {other:?}"),
        };
        result.map_or_else(Reply::new, Reply::new)
    }

    /// Ends all sessions. Committed rows stay.
    pub fn restart(&mut self) {
        self.sessions.clear();
        self.locks.clear();
    }

    /// The rows of a table as text, in the order of their keys. A missing table has none.
    pub fn rows(&self, table: &str) -> Vec<BTreeMap<String, Option<String>>> {
        self.tables.get(table).map(Table::content).unwrap_or_default()
    }

    fn connect(&mut self) -> Session {
        self.opened += 1;
        self.sessions.insert(self.opened);
        let version = if self.dialect == Dialect::Postgres { "15.0" } else { "10.11.0-MariaDB" };
        Session {
            handle: Payload::new(Handle { host: self.host.clone(), number: self.opened }),
            version: version.into(),
        }
    }

    fn number(&self, session: &Session) -> Option<u64> {
        session.handle.get::<Handle>().filter(|handle| handle.host == self.host).map(|handle| handle.number)
    }

    fn atomically<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T, SqlError>) -> Result<T, SqlError> {
        let before = (self.tables.clone(), self.locks.clone());
        work(self).inspect_err(|_| (self.tables, self.locks) = before)
    }

    fn run(&mut self, session: &Session, statements: &[Statement]) -> Result<Vec<Rows>, SqlError> {
        let number =
            self.number(session).filter(|number| self.sessions.contains(number)).ok_or_else(closed)?;
        let run = |(index, statement): (usize, &Statement)| {
            let result = self.atomically(|it| it.statement(number, statement));
            result.and_then(|rows| statement.check_rows(rows.affected).map(|()| rows)).map_err(|mut error| {
                error.statement = Some(index);
                error
            })
        };
        statements.iter().enumerate().map(run).collect()
    }

    fn statement(&mut self, session: u64, statement: &Statement) -> Result<Rows, SqlError> {
        let sql = &statement.sql;
        if *sql == describe_table(self.dialect, &TableName { schema: None, table: "t".into() }).sql {
            return Ok(self.describe(&statement.params));
        } else if sql.starts_with("SELECT pg_advisory_xact_lock(") {
            self.lock(session, "", statement.params.iter().map(|name| vec![name.clone()]))?;
            return Ok(Rows::of(&vec![""; statement.params.len()], [vec![Some(""); statement.params.len()]]));
        } else if **sql == *"SELECT CURRENT_USER" {
            return Ok(Rows::of(&["user"], [vec![Some("user")]]));
        } else if WITHOUT_RESULT.iter().any(|start| sql.starts_with(start)) {
            return Ok(Rows::default());
        }
        let (name, command) =
            Parser::parse(self.dialect, statement).unwrap_or_else(|| panic!("the model cannot parse {sql}"));
        self.command(session, &name, command)
    }

    fn command(&mut self, session: u64, name: &str, command: Command) -> Result<Rows, SqlError> {
        let mut absent = Vec::new();
        let written = match (command, self.tables.get_mut(name)) {
            (Command::Create(columns, key), None) => {
                self.tables.insert(name.to_owned(), Table::new(self.dialect, columns, &key)?);
                BTreeSet::new()
            }
            (Command::Create(..), Some(_)) => BTreeSet::new(),
            (Command::Drop, _) => {
                self.tables.remove(name);
                BTreeSet::new()
            }
            (_, None) => {
                return Err(error(self.dialect, "42P01", 1146, format!("table {name} does not exist")));
            }
            (Command::AddColumns(columns), Some(table)) => {
                table.add_columns(columns).map(|()| BTreeSet::new())?
            }
            (Command::Select(names, condition), Some(table)) => return table.select(&names, &condition),
            (Command::Insert(names, rows, updated), Some(table)) => {
                table.insert(&names, &rows, updated.as_deref())?
            }
            (Command::Update(values, condition), Some(table)) => table.update(&values, &condition)?,
            (Command::Delete(condition), Some(table)) => {
                // InnoDB waits for a row that is being inserted. PostgreSQL does not see it.
                absent = if self.dialect == Dialect::MySql { table.named_keys(&condition) } else { absent };
                table.delete(&condition)?
            }
        };
        let affected = Rows::affected(written.len() as u64);
        self.lock(session, name, written.into_iter().chain(absent)).map(|()| affected)
    }

    fn describe(&self, params: &[Param]) -> Rows {
        let name = match self.dialect {
            Dialect::Postgres => text(&params[0]).and_then(|quoted| Parser::table_of(self.dialect, &quoted)),
            Dialect::MySql => text(&params[1]),
        };
        let rows = name.and_then(|name| self.tables.get(&name)).map(Table::description).unwrap_or_default();
        Rows::of(&["name", "type", "nullable", "incrementing", "exact", "unique"], rows)
    }

    fn lock(&mut self, session: u64, table: &str, keys: impl Iterator<Item = Key>) -> Result<(), SqlError> {
        for key in keys {
            if self.locks.insert((table.to_owned(), key), session) > Some(session) {
                self.sessions.remove(&session);
                return Err(closed());
            }
        }
        Ok(())
    }
}

fn closed() -> SqlError {
    SqlError::new(SqlErrorKind::Connection, "the server has closed the connection")
}
