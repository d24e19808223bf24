//! Logical replication connections to PostgreSQL, which `tokio-postgres` does not offer.

mod wire;

use std::fmt;
use std::time::{Duration, SystemTime};

use bytes::BufMut as _;
use klamm_connect_api::{Payload, Reply};
use klamm_connect_cdc::postgres::Lsn;
use klamm_connect_cdc::postgres::replication::{Batch, Connection, CreatedSlot, ReplicationCall, Status};
use klamm_connect_database::{Dialect, SqlError, Target};
use klamm_service::CallError;
use postgres_protocol::message::backend::{DataRowBody, Message};
use postgres_protocol::message::frontend;
use tokio::sync::Mutex;
use tokio::time::timeout;
use tokio_postgres::fallible_iterator::FallibleIterator as _;

use wire::{Reader, Received, Writer, lost, unexpected};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// A batch has about this many bytes at most, unless one message is larger.
const BATCH_BYTES: usize = 256 << 10;
/// The server sends each message by itself. Waiting this long for more makes batches.
const LINGER: Duration = Duration::from_millis(5);
/// From 1970 to 2000, where PostgreSQL's timestamps begin.
const EPOCH: Duration = Duration::from_secs(946_684_800);

/// The content of a [`Connection`].
struct Handle {
    reader: Mutex<Reader>,
    writer: Mutex<Writer>,
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Handle")
    }
}

/// Executes a call. A failure after the TCP connection is made is a reply with a [`SqlError`].
pub(crate) async fn execute(call: &ReplicationCall) -> Result<Reply, CallError> {
    fn handle(connection: &Connection) -> Result<&Handle, CallError> {
        connection.0.get().ok_or_else(crate::unsupported)
    }
    let result = match call {
        ReplicationCall::Connect(target) => {
            let target = &match crate::sql::hosts::choose(target).await {
                Ok(chosen) => chosen,
                Err(error) => return Ok(Reply::new(error)),
            };
            let timed_out = |_| CallError::NotSent(format!("Cannot connect to {target}: timed out").into());
            return timeout(CONNECT_TIMEOUT, connect(target)).await.map_err(timed_out)?;
        }
        ReplicationCall::CreateSlot { connection, slot, has_failover } => {
            handle(connection)?.create_slot(slot, *has_failover).await.map(Reply::new)
        }
        ReplicationCall::Start { connection, slot, publication, from, has_messages } => {
            handle(connection)?.start(slot, publication, *from, *has_messages).await.map(Reply::new)
        }
        ReplicationCall::Read(connection) => handle(connection)?.read().await.map(Reply::new),
        ReplicationCall::Report(connection, status) => {
            handle(connection)?.report(*status).await.map(Reply::new)
        }
        ReplicationCall::Close(connection, status) => {
            _ = timeout(CLOSE_TIMEOUT, handle(connection)?.close(*status)).await;
            Ok(Reply::new(()))
        }
        _ => return Err(crate::unsupported()),
    };
    Ok(result.unwrap_or_else(Reply::new))
}

async fn connect(target: &Target) -> Result<Reply, CallError> {
    let stream = crate::sql::postgres::secure(target).await?;
    Ok(match wire::start(stream, target).await {
        Ok((reader, writer)) => {
            Reply::new(Connection(Payload::new(Handle { reader: reader.into(), writer: writer.into() })))
        }
        Err(error) => Reply::new(error),
    })
}

impl Handle {
    async fn command(&self, text: &str) -> Result<(), SqlError> {
        self.writer.lock().await.send(|bytes| frontend::query(text, bytes)).await
    }

    async fn create_slot(&self, slot: &str, has_failover: bool) -> Result<CreatedSlot, SqlError> {
        let options = if has_failover { "(SNAPSHOT 'export', FAILOVER)" } else { "EXPORT_SNAPSHOT" };
        self.command(&format!(
            "CREATE_REPLICATION_SLOT {} LOGICAL pgoutput {options}",
            Dialect::Postgres.quote(slot)
        ))
        .await?;
        let (mut reader, mut created) = (self.reader.lock().await, None);
        loop {
            match reader.next().await? {
                Received::Other(Message::DataRow(row)) => created = created_slot(&row),
                Received::Other(Message::ReadyForQuery(_)) => return created.ok_or_else(unexpected),
                _ => {}
            }
        }
    }

    async fn start(
        &self,
        slot: &str,
        publication: &str,
        from: Lsn,
        has_messages: bool,
    ) -> Result<(), SqlError> {
        let (slot, names) =
            (Dialect::Postgres.quote(slot), Dialect::Postgres.quote(publication).replace('\'', "''"));
        let messages = if has_messages { ", messages 'true'" } else { "" };
        self.command(&format!(
            "START_REPLICATION SLOT {slot} LOGICAL {from} (proto_version '1', publication_names '{names}'{messages})"
        ))
        .await?;
        let mut reader = self.reader.lock().await;
        loop {
            match reader.next().await? {
                Received::CopyBoth => return Ok(()),
                Received::Other(Message::ReadyForQuery(_)) => return Err(unexpected()),
                Received::Other(_) => {}
            }
        }
    }

    async fn read(&self) -> Result<Batch, SqlError> {
        let (mut reader, mut messages) = (self.reader.lock().await, Vec::new());
        loop {
            while let Some(received) = reader.buffered()? {
                match received {
                    Received::Other(Message::CopyData(body)) => messages.push(body.into_bytes()),
                    Received::Other(Message::CopyDone | Message::CommandComplete(_)) => {
                        return Err(lost("the server has ended streaming"));
                    }
                    _ => {}
                }
            }
            if !messages.is_empty() {
                return Ok(Batch(messages.into()));
            }
            let count = reader.fill(BATCH_BYTES).await?;
            if count < BATCH_BYTES / 2 {
                tokio::time::sleep(LINGER).await;
                reader.fill_without_waiting(BATCH_BYTES);
            }
        }
    }

    async fn report(&self, status: Status) -> Result<(), SqlError> {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH + EPOCH).unwrap_or_default();
        let mut update = vec![b'r'];
        for field in [status.received.0, status.confirmed.0, status.confirmed.0, now.as_micros() as u64] {
            update.put_u64(field);
        }
        update.put_u8(0);
        self.writer
            .lock()
            .await
            .send(|bytes| frontend::CopyData::new(&update[..]).map(|data| data.write(bytes)))
            .await
    }

    /// Reads until the server closes the connection, because closing it with unread data could discard the status update.
    async fn close(&self, status: Status) -> Result<(), SqlError> {
        self.report(status).await?;
        let terminate = |bytes: &mut _| {
            frontend::terminate(bytes);
            Ok(())
        };
        self.writer.lock().await.send(terminate).await?;
        let mut reader = self.reader.lock().await;
        loop {
            reader.next().await?;
        }
    }
}

/// The columns are the slot, its consistent point, the snapshot and the plugin.
fn created_slot(row: &DataRowBody) -> Option<CreatedSlot> {
    let text = |column| std::str::from_utf8(row.buffer().get(row.ranges().nth(column).ok()???)?).ok();
    Some(CreatedSlot { consistent_point: Lsn::parse(text(1)?)?, snapshot: text(2)?.into() })
}
