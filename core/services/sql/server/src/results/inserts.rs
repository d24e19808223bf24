//! `/inserts-stream`, and the records of inserted rows.

use std::collections::VecDeque;

use bytes::{Buf as _, Bytes, BytesMut};
use klamm_client::producer::{ProducerRecord, SendError};
use klamm_service::{HttpEffect, HttpInput, Str};
use klamm_sql::{InsertRow, Inserter};
use klamm_sql_formats::RowCodec;
use klamm_sql_syntax::{Name, SqlError};
use klamm_wire::ErrorCode;
use serde::Deserialize;
use serde_json::json;

use super::Rows;
use crate::error::{Code, Error, Step, Stop, fail, settled};
use crate::job::Io;
use crate::kafka::{Operation, Topic};
use crate::request;

const LINE_BYTES_MAX: usize = 4 << 20;
/// No further lines are read while this many records, or bytes, have no outcome.
const RECORDS_AHEAD: usize = 4_096;
const BYTES_AHEAD: usize = 1 << 20;
/// The acknowledgements that are kept for a client that reads only when it has sent all rows.
const UNREAD_BYTES_MAX: usize = 8 << 20;

#[derive(Deserialize)]
struct Arguments {
    target: String,
}

#[derive(Clone, Debug)]
pub(crate) struct Inserts {
    rows: Rows,
    input: BytesMut,
    /// The start of the input that is known to have no line break.
    searched: usize,
    has_ended: bool,
    is_abandoned: bool,
    is_paused: bool,
    target: Option<(Inserter, Topic)>,
    /// The size and the outcome of each row that is not acknowledged yet.
    pending: VecDeque<(usize, Option<Result<(), Error>>)>,
    pending_bytes: usize,
    /// The number of the first of those.
    sequence: u64,
}

impl Inserts {
    pub(crate) fn new(rows: Rows) -> Self {
        let (input, pending) = Default::default();
        let (has_ended, is_abandoned, is_paused) = Default::default();
        Self {
            rows,
            input,
            searched: 0,
            has_ended,
            is_abandoned,
            is_paused,
            target: None,
            pending,
            pending_bytes: 0,
            sequence: 0,
        }
    }

    pub(crate) fn on_part(&mut self, part: HttpInput) {
        match part {
            HttpInput::Data(chunk) => self.input.extend_from_slice(&chunk),
            HttpInput::End => self.has_ended = true,
            HttpInput::Closed(_) => self.is_abandoned = true,
            HttpInput::Writable => drop(self.rows.on_writable()),
            _ => {}
        }
    }

    /// Holds back the client while the job cannot use its bytes. It runs after every step.
    pub(crate) fn regulate(&mut self, io: &mut Io<'_, '_>) {
        let is_full = self.input.len() > BYTES_AHEAD && self.searched < self.input.len();
        if std::mem::replace(&mut self.is_paused, is_full) != is_full {
            io.cx.http(io.waits.id, if is_full { HttpEffect::Pause } else { HttpEffect::Resume });
        }
    }

    pub(crate) fn step(&mut self, io: &mut Io<'_, '_>) -> Step {
        if self.is_abandoned {
            return Ok(());
        }
        if self.target.is_none() {
            self.open(io)?;
        }
        self.acknowledge(io)?;
        let is_open = self.pending.back().is_none_or(|(_, outcome)| !matches!(outcome, Some(Err(_))));
        if is_open && let Ok(Err(error)) = settled(self.send_rows(io)) {
            self.pending.push_back((0, Some(Err(error))));
        }
        self.acknowledge(io)?;
        if self.has_ended && self.input.is_empty() && self.pending.is_empty() {
            self.rows.finish(io.cx, None);
            return Ok(());
        }
        self.rows.flush(io.cx);
        Err(Stop::Pending)
    }

    /// An error after the first line concerns the next row, and ends the response.
    pub(crate) fn fail(&mut self, io: &mut Io<'_, '_>, error: &Error) {
        if self.target.is_none() {
            return self.rows.fail(io.cx, error);
        }
        let (code, message) = (error.code.0, &error.message);
        self.rows.push_json(
            &json!({"status": "error", "seq": self.sequence, "error_code": code, "message": message}),
        );
        self.rows.finish(io.cx, None);
    }

    fn open(&mut self, io: &mut Io<'_, '_>) -> Step {
        let Some(length) = self.next_line()? else {
            return if self.has_ended {
                fail(Code::REQUEST, "the first line must name the target")
            } else {
                Err(Stop::Pending)
            };
        };
        let name = identifier(&request::parse::<Arguments>(&self.input[..length])?.target);
        io.catch_up()?;
        let state = &io.node.log.state;
        let inserter = Inserter::new(state.catalog.find_source(&name)?, &state.settings)?;
        io.require(Operation::Write, klamm_service::access::Kind::Sql.named(&inserter.target.name))?;
        io.authorize(Operation::Write, &inserter.target.topic)?;
        self.target = Some((inserter.clone(), io.topic(&inserter.target.topic)?));
        self.consume(length);
        io.waits.deadline = None;
        Ok(())
    }

    fn send_rows(&mut self, io: &mut Io<'_, '_>) -> Step {
        io.node.check_running()?;
        while self.pending.len() < RECORDS_AHEAD
            && self.pending_bytes < BYTES_AHEAD
            && self.rows.bytes_ahead() < UNREAD_BYTES_MAX
            && let Some(length) = self.next_line()?
            && let Some((inserter, topic)) = &self.target
        {
            if io
                .node
                .log
                .state
                .catalog
                .source(&inserter.target.name)
                .is_none_or(|now| now.topic != inserter.target.topic)
            {
                return fail(Code::STATEMENT, format_args!("{} has been dropped", inserter.target.name));
            }
            let record = encode(
                io,
                (&inserter.key, &inserter.value),
                &inserter.row_from_json(&self.input[..length])?,
            )?;
            io.send(topic, self.sequence + self.pending.len() as u64, record);
            self.pending.push_back((length, None));
            self.pending_bytes += length;
            self.consume(length);
        }
        Ok(())
    }

    /// Acknowledges the rows in their order, up to the first that has failed.
    fn acknowledge(&mut self, io: &mut Io<'_, '_>) -> Step {
        let topic = self.target.as_ref().map_or("", |(inserter, _)| &inserter.target.topic);
        for (number, result) in io.waits.records.drain(..) {
            self.pending[(number - self.sequence) as usize].1 =
                Some(result.map_err(|it| write_error(topic, it)));
        }
        while let Some((length, Some(result))) = self.pending.front().cloned() {
            result?;
            self.rows.push(|out| out.extend(format!(r#"{{"status":"ok","seq":{}}}"#, self.sequence).bytes()));
            self.pending.pop_front();
            (self.pending_bytes, self.sequence) = (self.pending_bytes - length, self.sequence + 1);
        }
        Ok(())
    }

    /// The length of the next complete line that is not blank.
    fn next_line(&mut self) -> Step<Option<usize>> {
        if self.searched == 0 {
            self.input.advance(self.input.len() - self.input.trim_ascii_start().len());
        }
        let end = self.input[self.searched..].iter().position(|byte| *byte == b'\n');
        self.searched = end.map_or(self.input.len(), |end| self.searched + end);
        if self.searched > LINE_BYTES_MAX {
            return fail(Code::REQUEST, format_args!("a line exceeds the limit of {LINE_BYTES_MAX} bytes"));
        }
        Ok((end.is_some() || self.has_ended && self.searched > 0).then_some(self.searched))
    }

    fn consume(&mut self, length: usize) {
        self.input.advance(length);
        self.searched = 0;
    }
}

/// A name as in a statement: in backticks or double quotes it keeps its case.
fn identifier(text: &str) -> Name {
    let quoted = ['`', '"'].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote));
    Name::new(quoted.map_or_else(|| text.to_uppercase(), str::to_owned))
}

/// `codecs` are those of the key and the value.
pub(crate) fn encode(
    io: &mut Io<'_, '_>,
    codecs: (&RowCodec, &RowCodec),
    row: &InsertRow,
) -> Step<ProducerRecord> {
    let topic = &row.target.topic;
    let mut write = |codec: &RowCodec, values| -> Step<Option<Bytes>> {
        match io.with_registry(|cx, registry| codec.write_with(cx, registry, topic, values)) {
            Err(klamm_schema_client::Error::Data(error)) => {
                Err(SqlError::new(format!("Cannot serialize the row: {error}")).into())
            }
            written => Ok(written?.map(Bytes::from)),
        }
    };
    let (key, value) = (write(codecs.0, &row.key), write(codecs.1, &row.value));
    Ok(ProducerRecord {
        topic: Str::from(&**topic),
        timestamp_ms: row.timestamp,
        key: key?,
        value: value?,
        ..Default::default()
    })
}

pub(crate) fn write_error(topic: &str, (reason, may_be_written): (SendError, bool)) -> Error {
    let code = match reason {
        SendError::Refused(ErrorCode::TOPIC_AUTHORIZATION_FAILED)
        | SendError::NoMetadata(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => Code::FORBIDDEN,
        SendError::RecordTooLarge | SendError::Refused(_) => Code::STATEMENT,
        _ => Code::NOT_READY,
    };
    let doubt = if may_be_written { "; the row may have been written" } else { "" };
    code.because(format_args!("cannot write to the topic {topic}: {reason}{doubt}"))
}
