//! A session on PostgreSQL.
//!
//! Results in text format are available only from the simple query protocol, which has no parameters. A query with parameters is
//! therefore bound to a cursor, from which simple queries fetch.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::io::ErrorKind;
use std::pin::{Pin, pin};
use std::sync::Arc;

use bytes::BytesMut;
use futures_util::TryStreamExt as _;
use klamm_connect_api::remote::TlsMode;
use klamm_connect_database::{Column, Rows, RowsBuilder, SqlError, SqlErrorKind, Statement, Target};
use klamm_net_client::platform::TokioPlatform;
use klamm_net_client::tls::Secured;
use klamm_service::{CallError, Str};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::AbortHandle;
use tokio_postgres::config::SslMode;
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage, SimpleQueryRow, SimpleQueryStream};

use super::postgres_values::{Bound, Printed, columns};
use super::{STATEMENTS_MAX, lost, of_call};
use crate::tls;

const SETTINGS: &str = "SET TimeZone = 'UTC'; SET DateStyle = 'ISO'; SET bytea_output = 'hex'; \
     SET extra_float_digits = 3; SET standard_conforming_strings = on";
const FETCH_ROWS: u64 = 10_000;

/// Connects and negotiates TLS. The startup message comes next.
pub(crate) async fn secure(target: &Target) -> Result<Secured<TcpStream>, CallError> {
    let tls = tls::open(&target.tls).await?;
    let mut stream = tls::connect(&target.host, target.port).await?;
    let Some(tls) = tls else { return Ok(Secured::Plain(stream)) };
    let message = |reason: &str| Str::from(format!("Cannot connect to {target}: {reason}"));
    let failed = |error: std::io::Error| match error.kind() {
        ErrorKind::InvalidData | ErrorKind::InvalidInput => CallError::Refused(message(&error.to_string())),
        _ => CallError::NotSent(message(&error.to_string())),
    };
    let mut request = BytesMut::new();
    postgres_protocol::message::frontend::ssl_request(&mut request);
    stream.write_all(&request).await.map_err(failed)?;
    // Exactly one byte is read, so that nothing from before the handshake is taken for encrypted data.
    match stream.read_u8().await.map_err(failed)? {
        b'S' => tls.begin(&TokioPlatform::current(), stream, &target.host).await.map_err(failed),
        b'N' if target.tls.mode == TlsMode::Preferred => Ok(Secured::Plain(stream)),
        b'N' => Err(CallError::Refused(message("the server does not offer TLS, which sslmode requires"))),
        b'E' => Err(CallError::NotSent(message("the server cannot accept connections now"))),
        _ => Err(CallError::Refused(message("the server does not use the protocol of PostgreSQL"))),
    }
}

pub(super) struct Connection {
    client: Client,
    task: AbortHandle,
    /// Whether the server may still send a response.
    is_busy: bool,
    prepared: BTreeMap<Str, tokio_postgres::Statement>,
    result: Option<OpenResult>,
}

struct OpenResult {
    columns: Arc<[Column]>,
    stream: Pin<Box<SimpleQueryStream>>,
    has_cursor: bool,
    /// Whether the cursor may have rows after those of the stream.
    continues: bool,
}

impl Connection {
    /// Also returns the server's version.
    pub(super) async fn open(target: &Target) -> Result<(Self, String), SqlError> {
        let mut config = Config::new();
        config.ssl_mode(SslMode::Disable).user(&target.user).application_name(&target.application);
        if !target.database.is_empty() {
            config.dbname(&target.database);
        }
        if let Some(password) = &target.password {
            config.password(password.reveal());
        }
        if let Some(options) = &target.options {
            config.options(options);
        }
        let stream = secure(target).await.map_err(of_call)?;
        let (client, connection) = config.connect_raw(stream, NoTls).await.map_err(error)?;
        let version = connection.parameter("server_version").unwrap_or_default().to_owned();
        let task = tokio::spawn(connection).abort_handle();
        let mut opened = Self { client, task, is_busy: false, prepared: BTreeMap::new(), result: None };
        for sql in target.initial_statements.iter().map(String::as_str).chain([SETTINGS]) {
            opened.execute(&Statement::new(sql)).await?;
        }
        if let Some(path) = &target.search_path {
            let sql = "SELECT pg_catalog.set_config('search_path', $1, false)";
            opened.execute(&Statement::with(sql, vec![path.as_str().into()])).await?;
        }
        Ok((opened, version))
    }

    pub(super) async fn execute(&mut self, statement: &Statement) -> Result<Rows, SqlError> {
        self.is_busy = true;
        let result = if statement.params.is_empty() {
            self.execute_simple(&statement.sql).await
        } else {
            self.execute_prepared(statement).await
        };
        self.is_busy = result.as_ref().is_err_and(|error| error.kind == SqlErrorKind::Connection);
        if result.is_err() {
            // A prepared statement keeps the types of its parameters, also after a column has been changed.
            self.prepared.clear();
        }
        result
    }

    pub(super) async fn query(&mut self, statement: &Statement) -> Result<(), SqlError> {
        self.is_busy = true;
        let columns = columns(&self.client.prepare(&statement.sql).await.map_err(error)?);
        let has_cursor = !statement.params.is_empty();
        let stream = if has_cursor {
            self.client.batch_execute("START TRANSACTION").await.map_err(error)?;
            let declare = format!("DECLARE klamm_result NO SCROLL CURSOR FOR {}", statement.sql);
            if let Err(failure) = self.client.execute_raw(&*declare, statement.params.iter().map(Bound)).await
            {
                return Err(self.roll_back(error(failure)).await);
            }
            self.fetch_from_cursor().await?
        } else {
            Box::pin(self.client.simple_query_raw(&statement.sql).await.map_err(error)?)
        };
        self.result = Some(OpenResult { columns, stream, has_cursor, continues: false });
        Ok(())
    }

    pub(super) async fn fetch(&mut self, chunk_bytes: usize) -> Result<Rows, SqlError> {
        let mut result = self.result.take().ok_or_else(|| lost("The session has no query"))?;
        match self.read_chunk(&mut result, chunk_bytes).await {
            Ok(rows) => {
                self.is_busy = rows.has_more;
                self.result = rows.has_more.then_some(result);
                Ok(rows)
            }
            Err(failure) if result.has_cursor && failure.kind != SqlErrorKind::Connection => {
                drop(result);
                Err(self.roll_back(failure).await)
            }
            Err(failure) => Err(failure),
        }
    }

    async fn read_chunk(&mut self, result: &mut OpenResult, chunk_bytes: usize) -> Result<Rows, SqlError> {
        let mut rows = RowsBuilder::new(result.columns.clone());
        while rows.size_bytes() < chunk_bytes {
            match result.stream.try_next().await.map_err(error)? {
                Some(SimpleQueryMessage::Row(row)) => push(&mut rows, &row)?,
                Some(SimpleQueryMessage::RowDescription(names)) => {
                    if !names.iter().map(|it| it.name()).eq(result.columns.iter().map(|it| &*it.name)) {
                        return Err(lost("The columns of the query have changed while it started"));
                    }
                }
                Some(SimpleQueryMessage::CommandComplete(count)) => {
                    result.continues = result.has_cursor && count == FETCH_ROWS;
                }
                Some(_) => {}
                None if result.continues => result.stream = self.fetch_from_cursor().await?,
                None => {
                    if result.has_cursor {
                        self.client.batch_execute("COMMIT").await.map_err(error)?;
                    }
                    return Ok(rows.finish(false));
                }
            }
        }
        Ok(rows.finish(true))
    }

    async fn fetch_from_cursor(&mut self) -> Result<Pin<Box<SimpleQueryStream>>, SqlError> {
        let sql = format!("FETCH {FETCH_ROWS} FROM klamm_result");
        self.client.simple_query_raw(&sql).await.map(Box::pin).map_err(error)
    }

    async fn roll_back(&mut self, cause: SqlError) -> SqlError {
        match self.client.batch_execute("ROLLBACK").await {
            Ok(()) => cause,
            Err(_) => lost(cause),
        }
    }

    async fn execute_simple(&mut self, sql: &str) -> Result<Rows, SqlError> {
        let mut stream = pin!(self.client.simple_query_raw(sql).await.map_err(error)?);
        let (mut rows, mut affected) = (None, 0);
        while let Some(message) = stream.try_next().await.map_err(error)? {
            match (message, &mut rows) {
                (SimpleQueryMessage::RowDescription(names), _) => {
                    rows =
                        Some(RowsBuilder::new(names.iter().map(|it| Column::new(it.name(), "")).collect()));
                }
                (SimpleQueryMessage::Row(row), Some(rows)) => push(rows, &row)?,
                (SimpleQueryMessage::CommandComplete(count), _) => affected = count,
                _ => {}
            }
        }
        Ok(rows.map_or_else(|| Rows::affected(affected), |rows| rows.finish(false)))
    }

    async fn execute_prepared(&mut self, statement: &Statement) -> Result<Rows, SqlError> {
        let prepared = self.prepare(&statement.sql).await?;
        let params = statement.params.iter().map(Bound);
        if prepared.columns().is_empty() {
            return self.client.execute_raw(&prepared, params).await.map(Rows::affected).map_err(error);
        }
        let mut stream = pin!(self.client.query_raw(&prepared, params).await.map_err(error)?);
        let mut rows = RowsBuilder::new(columns(&prepared));
        while let Some(row) = stream.try_next().await.map_err(error)? {
            for index in 0..row.len() {
                let value: Option<Printed<'_>> = row.try_get(index).map_err(error)?;
                rows.push(value.as_ref().map(|value| &*value.0));
            }
        }
        Ok(rows.finish(false))
    }

    async fn prepare(&mut self, sql: &Str) -> Result<tokio_postgres::Statement, SqlError> {
        if let Some(prepared) = self.prepared.get(sql) {
            return Ok(prepared.clone());
        }
        if self.prepared.len() >= STATEMENTS_MAX {
            self.prepared.clear();
        }
        let prepared = self.client.prepare(sql).await.map_err(error)?;
        self.prepared.insert(sql.clone(), prepared.clone());
        Ok(prepared)
    }
}

impl Drop for Connection {
    /// An idle connection ends with `Terminate` when its client is dropped. A busy one would first read all responses.
    fn drop(&mut self) {
        if self.is_busy {
            self.task.abort();
        }
    }
}

fn push(rows: &mut RowsBuilder, row: &SimpleQueryRow) -> Result<(), SqlError> {
    for index in 0..row.len() {
        rows.push(row.try_get(index).map_err(error)?.map(str::as_bytes));
    }
    Ok(())
}

fn error(error: tokio_postgres::Error) -> SqlError {
    let Some(server) = error.as_db_error() else {
        let cause = error.source();
        let io = cause.and_then(|cause| cause.downcast_ref::<std::io::Error>());
        let is_lost = error.is_closed() || io.is_some_and(|io| io.kind() != ErrorKind::InvalidInput);
        let message = cause.map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"));
        return SqlError::new(if is_lost { SqlErrorKind::Connection } else { SqlErrorKind::Other }, message);
    };
    let mut converted = SqlError::postgres(server.code().code(), server.message());
    // The last line of the context of an error while binding is "unnamed portal parameter $3 = ...".
    let context = server.where_().and_then(|context| context.rsplit_once("portal parameter $"));
    let number = context.and_then(|(_, rest)| rest.split(' ').next()?.parse::<usize>().ok());
    converted.param = number.and_then(|number| number.checked_sub(1));
    converted
}
