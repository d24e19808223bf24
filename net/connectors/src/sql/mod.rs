//! SQL sessions on PostgreSQL, MySQL and MariaDB.

pub(crate) mod hosts;
pub(crate) mod mysql;
mod mysql_rows;
mod mysql_tls;
pub(crate) mod postgres;
mod postgres_values;

use std::fmt;
use std::time::Duration;

use klamm_connect_api::{Payload, Reply};
use klamm_connect_database::{
    Dialect, Rows, Session, SqlCall, SqlError, SqlErrorKind, Statement, Target, outcome,
};
use klamm_service::CallError;
use tokio::sync::Mutex;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// Prepared statements per session.
const STATEMENTS_MAX: usize = 128;

/// The handle of a [`Session`].
struct Handle {
    /// A call takes the connection out, so that it closes if the call is cancelled.
    slot: Mutex<Option<Connection>>,
    timeout: Option<Duration>,
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Handle")
    }
}

struct Connection {
    driver: Driver,
    /// The chunk size of the query whose result is being fetched.
    chunk_bytes: Option<usize>,
    /// A rollback has failed, as after MySQL has refused a packet for its size.
    is_broken: bool,
}

enum Driver {
    Postgres(Box<postgres::Connection>),
    MySql(mysql::Connection),
}

/// Executes a call. Every failure is a reply with a [`SqlError`].
pub(crate) async fn execute(call: &SqlCall) -> Result<Reply, CallError> {
    let result = match call {
        SqlCall::Connect(target) => hosts::connect(target).await.map(Reply::new),
        SqlCall::Execute(session, _)
        | SqlCall::Transaction(session, _)
        | SqlCall::Query { session, .. }
        | SqlCall::Fetch(session) => run(session.handle.get().ok_or_else(crate::unsupported)?, call).await,
        _ => return Err(crate::unsupported()),
    };
    Ok(result.unwrap_or_else(Reply::new))
}

async fn connect(target: &Target) -> Result<Session, SqlError> {
    let open = async {
        Ok(match target.dialect {
            Dialect::Postgres => {
                let (connection, version) = postgres::Connection::open(target).await?;
                (Driver::Postgres(Box::new(connection)), version)
            }
            Dialect::MySql => {
                let (connection, version) = mysql::Connection::open(target).await?;
                (Driver::MySql(connection), version)
            }
        })
    };
    let (driver, version) = within(Some(CONNECT_TIMEOUT), open).await.map_err(|mut error| {
        if !error.message.starts_with("Cannot connect to ") {
            error.message = format!("Cannot connect to {target}: {}", error.message);
        }
        error
    })?;
    let slot = Mutex::new(Some(Connection { driver, chunk_bytes: None, is_broken: false }));
    Ok(Session { handle: Payload::new(Handle { slot, timeout: target.timeout }), version: version.into() })
}

async fn run(handle: &Handle, call: &SqlCall) -> Result<Reply, SqlError> {
    let mut slot = handle.slot.lock().await;
    let mut connection = slot.take().ok_or_else(|| lost("The connection is closed"))?;
    let result = within(handle.timeout, connection.run(call)).await;
    if !connection.is_broken && !result.as_ref().is_err_and(|error| error.kind == SqlErrorKind::Connection) {
        *slot = Some(connection);
    }
    result
}

impl Connection {
    async fn run(&mut self, call: &SqlCall) -> Result<Reply, SqlError> {
        match (call, self.chunk_bytes) {
            (SqlCall::Execute(_, statements), None) => self.execute_all(statements).await.map(Reply::new),
            (SqlCall::Transaction(_, statements), None) => self.transaction(statements).await.map(Reply::new),
            (SqlCall::Query { statement, chunk_bytes, .. }, None) => {
                match &mut self.driver {
                    Driver::Postgres(connection) => connection.query(statement).await?,
                    Driver::MySql(connection) => connection.query(statement).await?,
                }
                self.fetch(*chunk_bytes).await.map(Reply::new)
            }
            (SqlCall::Fetch(_), Some(chunk_bytes)) => self.fetch(chunk_bytes).await.map(Reply::new),
            _ => Err(SqlError::new(SqlErrorKind::Other, "The call does not match the state of the session")),
        }
    }

    async fn transaction(&mut self, statements: &[Statement]) -> Result<Vec<Rows>, SqlError> {
        self.execute(&Statement::new("START TRANSACTION")).await?;
        let result = self.execute_all(statements).await;
        match &result {
            Ok(_) => drop(self.execute(&Statement::new("COMMIT")).await?),
            Err(error) if error.kind == SqlErrorKind::Connection => {}
            Err(_) => self.is_broken = self.execute(&Statement::new("ROLLBACK")).await.is_err(),
        }
        result
    }

    async fn execute_all(&mut self, statements: &[Statement]) -> Result<Vec<Rows>, SqlError> {
        let mut results = Vec::with_capacity(statements.len());
        for (index, statement) in statements.iter().enumerate() {
            results.push(self.execute(statement).await.map_err(|mut error| {
                error.statement = Some(index);
                error
            })?);
        }
        Ok(results)
    }

    async fn execute(&mut self, statement: &Statement) -> Result<Rows, SqlError> {
        let rows = match &mut self.driver {
            Driver::Postgres(connection) => connection.execute(statement).await?,
            Driver::MySql(connection) => connection.execute(statement).await?,
        };
        statement.check_rows(rows.affected).map(|()| rows)
    }

    async fn fetch(&mut self, chunk_bytes: usize) -> Result<Rows, SqlError> {
        let result = match &mut self.driver {
            Driver::Postgres(connection) => connection.fetch(chunk_bytes.max(1)).await,
            Driver::MySql(connection) => connection.fetch(chunk_bytes.max(1)).await,
        };
        self.chunk_bytes = result.as_ref().is_ok_and(|rows| rows.has_more).then_some(chunk_bytes);
        result
    }
}

pub(crate) async fn within<T>(
    limit: Option<Duration>,
    work: impl Future<Output = Result<T, SqlError>>,
) -> Result<T, SqlError> {
    let Some(limit) = limit else { return work.await };
    let timed_out = |_| lost(format!("The server has not responded within {} ms", limit.as_millis()));
    tokio::time::timeout(limit, work).await.map_err(timed_out)?
}

fn lost(reason: impl fmt::Display) -> SqlError {
    SqlError::new(SqlErrorKind::Connection, reason)
}

fn of_call(error: CallError) -> SqlError {
    outcome::<()>(Err(error)).expect_err("a failed call has no content")
}
