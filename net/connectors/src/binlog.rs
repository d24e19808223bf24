//! A replication connection to MySQL.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt as _, StreamExt as _};
use klamm_connect_api::{Payload, Reply};
use klamm_connect_cdc::mysql::GtidSet;
use klamm_connect_cdc::mysql::calls::{Binlog, BinlogCall, BinlogEvent, BinlogEvents, BinlogStart};
use klamm_connect_database::{SqlError, SqlErrorKind, Target};
use klamm_service::CallError;
use mysql_async::binlog::BinlogChecksumAlg;
use mysql_async::binlog::EventType::{FORMAT_DESCRIPTION_EVENT, ROTATE_EVENT};
use mysql_async::binlog::events::Event;
use mysql_async::prelude::Queryable as _;
use mysql_async::{BinlogStream, BinlogStreamRequest, GnoInterval, Sid};
use tokio::sync::Mutex;

use crate::sql::{mysql, within};

/// A heartbeat every 5 s, under the names of old and new servers. The server waits for a task that Kafka holds back.
const SETTINGS: &str = "SET @master_heartbeat_period = 5000000000, @source_heartbeat_period = 5000000000, net_write_timeout = 86400";
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// The limit of replication. An event with two images of a row can exceed the server's `max_allowed_packet`.
const EVENT_BYTES_MAX: usize = 1 << 30;
/// A reply ends with the event that reaches this size.
const REPLY_BYTES: usize = 256 << 10;
/// The error with which the server refuses a position, or ends the stream for good.
const FATAL_ERROR_READING_BINLOG: u16 = 1236;

struct Handle(Mutex<BinlogStream>);

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Handle")
    }
}

/// Executes a call. Every failure is a reply with a [`SqlError`].
pub(crate) async fn execute(call: &BinlogCall) -> Result<Reply, CallError> {
    let result = match call {
        BinlogCall::Open(target, server_id, start) => {
            within(Some(SILENCE_MAX), open(target, *server_id, start, "")).await.map(Reply::new)
        }
        BinlogCall::OpenMariaDb(target, server_id, start, gtids) => {
            // At level 4, the server sends its GTID events as they are.
            let state =
                gtids.as_ref().map(|gtids| format!(", @slave_connect_state = '{gtids}'")).unwrap_or_default();
            within(
                Some(SILENCE_MAX),
                open(target, *server_id, start, &format!(", @mariadb_slave_capability = 4{state}")),
            )
            .await
            .map(Reply::new)
        }
        BinlogCall::Read(Binlog(handle)) => {
            let Handle(stream) = handle.get().ok_or_else(crate::unsupported)?;
            within(Some(SILENCE_MAX), read(&mut *stream.lock().await)).await.map(Reply::new)
        }
        _ => return Err(crate::unsupported()),
    };
    Ok(result.unwrap_or_else(Reply::new))
}

async fn open(
    target: &Target,
    server_id: u32,
    start: &BinlogStart,
    settings: &str,
) -> Result<Binlog, SqlError> {
    let mut conn = mysql::open_with(&crate::sql::hosts::choose(target).await?, Some(EVENT_BYTES_MAX)).await?;
    conn.query_drop([SETTINGS, settings].concat()).await.map_err(mysql::error)?;
    let request = match start {
        BinlogStart::Position(file, position) => {
            BinlogStreamRequest::new(server_id).with_filename(file.as_bytes()).with_pos(*position)
        }
        BinlogStart::After(gtids) => {
            BinlogStreamRequest::new(server_id).with_gtid().with_gtid_set(sids(gtids)?)
        }
    };
    let stream = conn.get_binlog_stream(request).await.map_err(mysql::error)?;
    Ok(Binlog(Payload::new(Handle(Mutex::new(stream)))))
}

fn sids(gtids: &GtidSet) -> Result<Vec<Sid<'_>>, SqlError> {
    let mut sids = Vec::new();
    for (uuid, tag, ranges) in gtids.iter() {
        let sid = Sid::new(uuid)
            .with_intervals(ranges.iter().map(|it| GnoInterval::new(it.start, it.end)).collect());
        let invalid = |_| SqlError::new(SqlErrorKind::Other, format!("The GTID tag {tag} is invalid"));
        sids.push(if tag.is_empty() { sid } else { sid.with_tag(tag.try_into().map_err(invalid)?) });
    }
    Ok(sids)
}

/// Waits for one event, and adds those that have already arrived.
async fn read(stream: &mut BinlogStream) -> Result<BinlogEvents, SqlError> {
    let (mut events, mut bytes) = (Vec::new(), 0);
    let mut next = Some(stream.next().await);
    while let Some(item) = next {
        let closed =
            || SqlError::new(SqlErrorKind::Connection, "The server has closed the replication connection");
        let event = checked(&item.ok_or_else(closed)?.map_err(error)?)?;
        bytes += event.size as usize;
        events.push(event);
        next = if bytes < REPLY_BYTES { stream.next().now_or_never() } else { None };
    }
    Ok(events.into())
}

fn error(error: mysql_async::Error) -> SqlError {
    let mut error = mysql::error(error);
    // Any other error of a running stream, such as a shutdown or KILL, ends only this connection.
    if error.code != FATAL_ERROR_READING_BINLOG && error.kind == SqlErrorKind::Other {
        error.kind = SqlErrorKind::Connection;
    }
    error
}

/// The events inside a compressed transaction have no checksum, and the server rewrites the format description.
fn checked(event: &Event) -> Result<BinlogEvent, SqlError> {
    let header = event.header();
    let checksum = event.checksum().map_or(0, u32::from_le_bytes);
    let has_checksum = checksum != 0 && header.event_type_raw() != FORMAT_DESCRIPTION_EVENT as u8;
    if has_checksum && checksum != event.calc_checksum(BinlogChecksumAlg::BINLOG_CHECKSUM_ALG_CRC32) {
        let message =
            format!("The binlog event that ends at position {} has a wrong checksum", header.log_pos());
        return Err(SqlError::new(SqlErrorKind::Other, message));
    }
    Ok(BinlogEvent {
        kind: header.event_type_raw(),
        flags: header.flags_raw(),
        timestamp: header.timestamp(),
        server_id: header.server_id(),
        size: header.event_size(),
        end: header.log_pos(),
        body: Bytes::copy_from_slice(body(event)),
    })
}

/// MariaDB's first event has a checksum, although the event that announces checksums follows it.
fn body(event: &Event) -> &[u8] {
    let header = event.header();
    let is_first = header.event_type_raw() == ROTATE_EVENT as u8 && header.timestamp() == 0;
    let Some((body, checksum)) = event.data().split_last_chunk().filter(|_| is_first) else {
        return event.data();
    };
    let numbers = [header.server_id(), header.event_size(), header.log_pos()].map(u32::to_le_bytes);
    let whole = [
        &[0, 0, 0, 0, header.event_type_raw()],
        numbers.as_flattened(),
        &header.flags_raw().to_le_bytes(),
        body,
    ]
    .concat();
    if crc32fast::hash(&whole) == u32::from_le_bytes(*checksum) { body } else { event.data() }
}
