//! The contents of binlog events.

use std::borrow::Cow;
use std::sync::LazyLock;

use klamm_connect_api::Error;
use mysql_common::binlog::consts::{BinlogVersion, EventType};
use mysql_common::binlog::events::{FormatDescriptionEvent, QueryEvent, StatusVarVal};
use mysql_common::binlog::{BinlogCtx, BinlogEvent as Content};
use mysql_common::collations::{Collation, CollationId};
use mysql_common::io::ParseBuf;

use super::calls::BinlogEvent;
use super::cells::little_endian;
use super::charset::Charset;
use super::ddl::{Context, SqlMode};

const HEADER_BYTES: usize = 19;

/// The lengths of headers, which are the same in all supported versions.
static FORMAT: LazyLock<FormatDescriptionEvent<'static>> =
    LazyLock::new(|| FormatDescriptionEvent::new(BinlogVersion::Version4));

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Insert,
    Update,
    Delete,
}

/// Changed rows of one table.
#[derive(Clone, Debug)]
pub(super) struct RowsEvent<'a> {
    pub(super) operation: Operation,
    pub(super) table: u64,
    /// The number of columns.
    pub(super) width: usize,
    /// Whether its rows have the whole values of all columns.
    pub(super) is_complete: bool,
    pub(super) rows: &'a [u8],
}

impl<'a> RowsEvent<'a> {
    /// Returns `None` for an event of another type.
    pub(super) fn parse(kind: EventType, body: &'a [u8]) -> Result<Option<Self>, Error> {
        use EventType::*;
        let operation = match kind {
            WRITE_ROWS_EVENT | WRITE_ROWS_EVENT_V1 => Operation::Insert,
            UPDATE_ROWS_EVENT | UPDATE_ROWS_EVENT_V1 | PARTIAL_UPDATE_ROWS_EVENT => Operation::Update,
            DELETE_ROWS_EVENT | DELETE_ROWS_EVENT_V1 => Operation::Delete,
            _ => return Ok(None),
        };
        let has_extra_data =
            !matches!(kind, WRITE_ROWS_EVENT_V1 | UPDATE_ROWS_EVENT_V1 | DELETE_ROWS_EVENT_V1);
        let mut event = Self::split(operation, has_extra_data, body).ok_or_else(|| malformed("row"))?;
        event.is_complete &= kind != PARTIAL_UPDATE_ROWS_EVENT;
        Ok(Some(event))
    }

    fn split(operation: Operation, has_extra_data: bool, mut rest: &'a [u8]) -> Option<Self> {
        let table = table_number(rest.split_off(..8)?);
        if has_extra_data {
            let size = little_endian(rest.get(..2)?) as usize;
            rest.split_off(..size)?;
        }
        let width = match *rest.split_off_first()? {
            0xfc => little_endian(rest.split_off(..2)?) as usize,
            width => width.into(),
        };
        let mut is_complete = true;
        for _ in 0..if operation == Operation::Update { 2 } else { 1 } {
            let present = rest.split_off(..width.div_ceil(8))?;
            is_complete &= (0..width).all(|index| bit(present, index));
        }
        Some(Self { operation, table, width, is_complete, rows: rest })
    }
}

/// The number with which a table map event and its row events begin.
pub(super) fn table_number(body: &[u8]) -> u64 {
    little_endian(body.get(..6).unwrap_or_default())
}

pub(super) fn bit(bitmap: &[u8], index: usize) -> bool {
    bitmap[index / 8] >> (index % 8) & 1 == 1
}

pub(super) fn content<'a, T: Content<'a>>(event: &'a BinlogEvent, name: &str) -> Result<T, Error> {
    let context = BinlogCtx::new(HEADER_BYTES + event.body.len(), &FORMAT, event.kind);
    ParseBuf(&event.body).parse(context).map_err(|_| malformed(name))
}

pub(super) fn malformed(name: &str) -> Error {
    Error::new(format!("The binlog has a malformed {name} event"))
}

/// The text of a statement, and the state of its session. A binary literal may contain bytes that are no text.
pub(super) fn statement<'a>(query: &'a QueryEvent<'a>) -> (Cow<'a, str>, Context) {
    let charset = |collation: u16| Collation::from(CollationId::from(collation)).charset().to_owned();
    let (mut context, mut client) = (Context { database: query.schema().into(), ..Context::default() }, None);
    for variable in query.status_vars().iter() {
        match variable.get_value() {
            Ok(StatusVarVal::SqlMode(mode)) => context.sql_mode = SqlMode(mode.0),
            Ok(StatusVarVal::Charset { charset_client, collation_server, .. }) => {
                client = Charset::named(&charset(charset_client));
                context.server_charset = Some(charset(collation_server).into());
            }
            _ => {}
        }
    }
    let text = client.and_then(|charset| charset.encoding.decode(query.query_raw()));
    (text.unwrap_or_else(|| query.query()), context)
}
