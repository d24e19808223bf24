//! The messages of a replication connection, and its authentication.

use std::io;

use bytes::BytesMut;
use futures_util::FutureExt as _;
use klamm_connect_database::{SqlError, SqlErrorKind, Target};
use klamm_net_client::tls::Secured;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, ScramSha256};
use postgres_protocol::message::backend::{ErrorResponseBody, Header, Message};
use postgres_protocol::message::frontend;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf};
use tokio::net::TcpStream;
use tokio_postgres::fallible_iterator::FallibleIterator as _;

/// The least room for one read from the socket.
const READ_BYTES: usize = 64 << 10;
/// `CopyBothResponse`, which `postgres-protocol` does not know.
const COPY_BOTH: u8 = b'W';

/// The settings that decide the text format of values.
const FORMATS: [(&str, &str); 6] = [
    ("client_encoding", "UTF8"),
    ("TimeZone", "UTC"),
    ("DateStyle", "ISO"),
    ("IntervalStyle", "postgres"),
    ("bytea_output", "hex"),
    ("extra_float_digits", "3"),
];

type Stream = Secured<TcpStream>;

pub(super) enum Received {
    CopyBoth,
    Other(Message),
}

pub(super) struct Reader {
    stream: ReadHalf<Stream>,
    buffer: BytesMut,
}

impl Reader {
    /// The next message, if it has arrived completely. An `ErrorResponse` is an error.
    pub(super) fn buffered(&mut self) -> Result<Option<Received>, SqlError> {
        let Some(header) = Header::parse(&self.buffer).map_err(malformed)? else { return Ok(None) };
        // Memory is taken as the bytes arrive, not as the header announces them.
        let length = 1 + header.len() as usize;
        if self.buffer.len() < length {
            return Ok(None);
        }
        if header.tag() == COPY_BOTH {
            drop(self.buffer.split_to(length));
            return Ok(Some(Received::CopyBoth));
        }
        match Message::parse(&mut self.buffer).map_err(malformed)? {
            Some(Message::ErrorResponse(body)) => Err(server_error(&body)),
            message => Ok(message.map(Received::Other)),
        }
    }

    /// Waits for more bytes, and returns how many have come. Cancelling it loses none.
    pub(super) async fn fill(&mut self, room: usize) -> Result<usize, SqlError> {
        self.buffer.reserve(room.max(READ_BYTES));
        match self.stream.read_buf(&mut self.buffer).await.map_err(lost)? {
            0 => Err(lost("the server has closed it")),
            count => Ok(count),
        }
    }

    /// Reads what has arrived, until `limit` bytes are buffered. The next `fill` reports a failure.
    pub(super) fn fill_without_waiting(&mut self, limit: usize) {
        while self.buffer.len() < limit && matches!(self.fill(0).now_or_never(), Some(Ok(_))) {}
    }

    pub(super) async fn next(&mut self) -> Result<Received, SqlError> {
        loop {
            if let Some(received) = self.buffered()? {
                return Ok(received);
            }
            self.fill(0).await?;
        }
    }
}

pub(super) struct Writer(WriteHalf<Stream>);

impl Writer {
    pub(super) async fn send(
        &mut self,
        encode: impl FnOnce(&mut BytesMut) -> io::Result<()>,
    ) -> Result<(), SqlError> {
        let mut bytes = BytesMut::new();
        encode(&mut bytes).map_err(|error| SqlError::new(SqlErrorKind::Other, error))?;
        self.0.write_all(&bytes).await.map_err(lost)?;
        self.0.flush().await.map_err(lost)
    }
}

/// Starts a replication connection on `stream`, and authenticates.
pub(super) async fn start(stream: Stream, target: &Target) -> Result<(Reader, Writer), SqlError> {
    let (stream, writer) = tokio::io::split(stream);
    let (mut reader, mut writer) = (Reader { stream, buffer: BytesMut::new() }, Writer(writer));
    let identity = [
        ("user", target.user.as_str()),
        ("database", &target.database),
        ("application_name", &target.application),
        ("replication", "database"),
        ("standard_conforming_strings", "on"),
    ];
    let options = target.options.as_deref().map(|options| ("options", options));
    writer
        .send(|bytes| frontend::startup_message(identity.into_iter().chain(options).chain(FORMATS), bytes))
        .await?;
    let password = || {
        let missing = || {
            SqlError::new(
                SqlErrorKind::Authentication,
                "The server requires a password: set database.password",
            )
        };
        target.password.as_ref().map(|password| password.reveal().as_bytes()).ok_or_else(missing)
    };
    loop {
        let Received::Other(message) = reader.next().await? else { return Err(unexpected()) };
        match message {
            Message::AuthenticationCleartextPassword => {
                let password = password()?;
                writer.send(|bytes| frontend::password_message(password, bytes)).await?;
            }
            Message::AuthenticationMd5Password(body) => {
                let hash = md5_hash(target.user.as_bytes(), password()?, body.salt());
                writer.send(|bytes| frontend::password_message(hash.as_bytes(), bytes)).await?;
            }
            Message::AuthenticationSasl(_) => scram(&mut reader, &mut writer, password()?).await?,
            Message::AuthenticationOk
            | Message::ParameterStatus(_)
            | Message::BackendKeyData(_)
            | Message::NoticeResponse(_) => {}
            Message::ReadyForQuery(_) => return Ok((reader, writer)),
            _ => {
                let reason = "The server requires an authentication method other than SCRAM, MD5, password and certificate";
                return Err(SqlError::new(SqlErrorKind::Authentication, reason));
            }
        }
    }
}

/// The server has to prove that it knows the password too.
async fn scram(reader: &mut Reader, writer: &mut Writer, password: &[u8]) -> Result<(), SqlError> {
    let refused = |error| {
        SqlError::new(SqlErrorKind::Authentication, format!("SCRAM authentication has failed: {error}"))
    };
    let mut scram = ScramSha256::new(password, ChannelBinding::unsupported());
    writer.send(|bytes| frontend::sasl_initial_response(SCRAM_SHA_256, scram.message(), bytes)).await?;
    let Received::Other(Message::AuthenticationSaslContinue(body)) = reader.next().await? else {
        return Err(unexpected());
    };
    scram.update(body.data()).map_err(refused)?;
    writer.send(|bytes| frontend::sasl_response(scram.message(), bytes)).await?;
    let Received::Other(Message::AuthenticationSaslFinal(body)) = reader.next().await? else {
        return Err(unexpected());
    };
    scram.finish(body.data()).map_err(refused)
}

fn server_error(body: &ErrorResponseBody) -> SqlError {
    let field = |kind: u8| {
        let found = body.fields().find(|field| Ok(field.type_() == kind)).ok().flatten();
        found.map(|field| String::from_utf8_lossy(field.value_bytes()).into_owned()).unwrap_or_default()
    };
    SqlError::postgres(&field(b'C'), field(b'M'))
}

pub(super) fn lost(reason: impl std::fmt::Display) -> SqlError {
    SqlError::new(SqlErrorKind::Connection, format!("The replication connection is lost: {reason}"))
}

pub(super) fn unexpected() -> SqlError {
    malformed("unexpected message")
}

fn malformed(reason: impl std::fmt::Display) -> SqlError {
    SqlError::new(
        SqlErrorKind::Other,
        format!("The server has violated the protocol of PostgreSQL: {reason}"),
    )
}
