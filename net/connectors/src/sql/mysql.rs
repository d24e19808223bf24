//! A session on MySQL or MariaDB.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use klamm_connect_api::remote::TlsMode;
use klamm_connect_database::{Column, Rows, RowsBuilder, SqlError, SqlErrorKind, Statement, Target};
use mysql_async::prelude::{Protocol, Queryable as _};
use mysql_async::{
    BinaryProtocol, Conn, DriverError, Error, IoError, OptsBuilder, QueryResult, SslOpts, TextProtocol,
};

use super::mysql_rows::{bind, columns, push};
use super::{CONNECT_TIMEOUT, STATEMENTS_MAX, mysql_tls, of_call, within};

const SETTINGS: &str = "SET NAMES utf8mb4, time_zone = '+00:00', autocommit = 1";
const KEEPALIVE_IDLE: Duration = Duration::from_secs(60);

/// Opens a connection with the target's TLS settings, in UTC and UTF-8.
pub(crate) async fn open(target: &Target) -> Result<Conn, SqlError> {
    open_with(target, None).await
}

/// The same with another limit for packets than the server's `max_allowed_packet`.
pub(crate) async fn open_with(target: &Target, packet_bytes_max: Option<usize>) -> Result<Conn, SqlError> {
    let options = |ssl| options(target, ssl).max_allowed_packet(packet_bytes_max);
    let tls = target.tls.clone();
    let ssl = crate::blocking(move || mysql_tls::options(&tls)).await.map_err(of_call)?;
    let attempts = async {
        match (Conn::new(options(ssl.clone())).await, target.tls.mode) {
            (Err(Error::Driver(DriverError::NoClientSslFlagFromServer)), TlsMode::Preferred) => {
                Conn::new(options(None)).await
            }
            (Err(failure), TlsMode::VerifyCa) => match mysql_tls::name_in_certificate(&failure.to_string()) {
                Some(name) => {
                    let ssl = ssl.map(|ssl| ssl.with_danger_tls_hostname_override(Some(name)));
                    Conn::new(options(ssl)).await
                }
                None => Err(failure),
            },
            (result, _) => result,
        }
        .map_err(error)
    };
    within(Some(CONNECT_TIMEOUT), attempts).await
}

/// Classifies an error of the driver.
pub(crate) fn error(error: Error) -> SqlError {
    let kind = match &error {
        Error::Server(server) => return SqlError::mysql(server.code, &server.state, &server.message),
        Error::Driver(DriverError::NoClientSslFlagFromServer) => {
            return SqlError::new(
                SqlErrorKind::Other,
                "the server does not offer TLS, which sslMode requires",
            );
        }
        // A certificate that is not trusted arrives as invalid data.
        Error::Io(IoError::Io(io)) if io.kind() != ErrorKind::InvalidData => SqlErrorKind::Connection,
        Error::Driver(
            DriverError::ConnectionClosed
            | DriverError::PacketOutOfOrder
            | DriverError::UnexpectedPacket { .. },
        ) => SqlErrorKind::Connection,
        Error::Driver(DriverError::PacketTooLarge) => SqlErrorKind::Data,
        _ => SqlErrorKind::Other,
    };
    match error {
        Error::Io(IoError::Io(io)) => SqlError::new(kind, io),
        Error::Driver(driver) => SqlError::new(kind, driver),
        other => SqlError::new(kind, other),
    }
}

fn options(target: &Target, ssl: Option<SslOpts>) -> OptsBuilder {
    OptsBuilder::default()
        .ip_or_hostname(&target.host)
        .tcp_port(target.port)
        .prefer_socket(false)
        .tcp_keepalive(Some(KEEPALIVE_IDLE))
        .user(Some(&target.user))
        .pass(target.password.as_ref().map(|password| password.reveal()))
        .db_name(Some(&target.database).filter(|name| !name.is_empty()))
        .ssl_opts(ssl)
        .client_found_rows(true)
        .stmt_cache_size(STATEMENTS_MAX)
        .init(target.initial_statements.iter().map(String::as_str).chain([SETTINGS]).collect())
}

pub(super) struct Connection {
    conn: Conn,
    /// The columns of the last statement.
    columns: Arc<[Column]>,
    /// Whether the last statement was prepared.
    is_binary: bool,
}

impl Connection {
    /// Also returns the server's version.
    pub(super) async fn open(target: &Target) -> Result<(Self, String), SqlError> {
        let mut opened = Self { conn: open(target).await?, columns: Arc::default(), is_binary: false };
        let rows = opened.execute(&Statement::new("SELECT VERSION()")).await?;
        let version = rows.row(0).and_then(|row| row.text(0)).unwrap_or_default().to_owned();
        Ok((opened, version))
    }

    pub(super) async fn execute(&mut self, statement: &Statement) -> Result<Rows, SqlError> {
        self.query(statement).await?;
        let affected = self.conn.affected_rows();
        let rows = self.fetch(usize::MAX).await?;
        Ok(if rows.columns.is_empty() { Rows::affected(affected) } else { rows })
    }

    /// The result stays pending in the connection.
    pub(super) async fn query(&mut self, statement: &Statement) -> Result<(), SqlError> {
        self.is_binary = !statement.params.is_empty();
        self.columns = if self.is_binary {
            let params: Vec<_> = statement.params.iter().map(bind).collect::<Result<_, _>>()?;
            columns(self.conn.exec_iter(&*statement.sql, params).await.map_err(error)?.columns_ref())
        } else {
            columns(self.conn.query_iter(&*statement.sql).await.map_err(error)?.columns_ref())
        };
        Ok(())
    }

    pub(super) async fn fetch(&mut self, chunk_bytes: usize) -> Result<Rows, SqlError> {
        let rows = RowsBuilder::new(self.columns.clone());
        if self.is_binary {
            read_chunk(QueryResult::<BinaryProtocol>::new(&mut self.conn), rows, chunk_bytes).await
        } else {
            read_chunk(QueryResult::<TextProtocol>::new(&mut self.conn), rows, chunk_bytes).await
        }
    }
}

async fn read_chunk<P: Protocol>(
    mut result: QueryResult<'_, 'static, P>,
    mut rows: RowsBuilder,
    chunk_bytes: usize,
) -> Result<Rows, SqlError> {
    while rows.size_bytes() < chunk_bytes {
        let Some(row) = result.next().await.map_err(error)? else {
            result.drop_result().await.map_err(error)?;
            return Ok(rows.finish(false));
        };
        push(&mut rows, &row);
    }
    Ok(rows.finish(true))
}
