//! The task of `FileStreamSourceConnector`: one record for each line.
//!
//! The file is opened by its name for each read, so the task has no state outside this machine. The offset counts bytes. Java's
//! counts characters, and uses them as bytes after a restart, which repeats data unless the file is ASCII.

use std::sync::Arc;
use std::time::Duration;

use klamm_connect_api::{
    Call, Cx, Data, Error, Input, Kind, Machine, Position, Record, Schema, Settings, SourceRecord,
    SourceTask, TaskContext, Value,
};
use klamm_service::{CallId, Event, Str, Timestamp};

use super::lines::Lines;
use super::{BATCH_SIZE, FILENAME, POSITION, TOPIC, location, position};
use crate::calls::{self, Chunk, FileCall, Location};

/// The task reads this much at once, and only when it has no complete line.
pub(super) const CHUNK_BYTES: usize = 256 * 1024;
pub(super) const LINE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The wait at the end of the file.
const BACKOFF: Duration = Duration::from_millis(200);

#[derive(Clone, Debug)]
pub(super) struct FileSource {
    /// `None` is standard input.
    file: Option<Location>,
    topic: Str,
    batch_size: usize,
    schema: Schema,
    partition: Arc<Position>,
    lines: Lines,
    state: State,
    /// The last warning, which is not repeated.
    warning: Option<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Idle,
    Reading(CallId),
    Waiting(Timestamp),
    Stopped,
}

impl FileSource {
    pub(super) fn new(settings: &Settings, context: &TaskContext) -> Result<Self, Error> {
        let file = location(context);
        let partition = vec![(FILENAME.into(), file.as_ref().map(|file| file.path.as_str()).into())];
        let offset = context.offsets.get(&partition).filter(|_| file.is_some());
        Ok(Self {
            file,
            topic: settings.text(TOPIC).unwrap_or_default().into(),
            batch_size: settings.integer(BATCH_SIZE).and_then(|it| it.try_into().ok()).unwrap_or(0).max(1),
            schema: Schema::new(Kind::String),
            lines: Lines::starting_at(offset.map_or(Ok(None), position)?.unwrap_or(0)),
            partition: Arc::new(partition),
            state: State::Idle,
            warning: None,
        })
    }

    fn name(&self) -> &str {
        self.file.as_ref().map_or("standard input", |file| &file.path)
    }

    /// The offset of the next read.
    fn end(&self) -> u64 {
        self.lines.position() + self.lines.buffered() as u64
    }

    fn read(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        if self.lines.buffered() > LINE_BYTES_MAX {
            let (name, position) = (self.name(), self.lines.position());
            return Err(Error::new(format!(
                "The line at byte {position} of {name} is longer than the limit of {LINE_BYTES_MAX} bytes"
            )));
        }
        let call = self.file.clone().map_or(FileCall::ReadInput, |file| FileCall::Read {
            file,
            position: self.end(),
            bytes_max: CHUNK_BYTES,
        });
        self.state = State::Reading(cx.call(Call::new(call)));
        Ok(())
    }

    fn on_read(&mut self, cx: &mut Cx<'_>, chunk: Option<Chunk>) {
        let warning = match &chunk {
            None => Some("waiting for the source file to be created"),
            Some(it) if self.file.is_some() && it.file_size < self.end() => Some(
                "the source file is shorter than its offset; reset the offsets to read it from the start",
            ),
            Some(_) => None,
        };
        if let Some(name) = warning.filter(|_| warning != self.warning) {
            cx.observe(Event::warn(name).with("file", self.name()).with("offset", self.lines.position()));
        }
        self.warning = warning;
        let bytes = chunk.unwrap_or_default().bytes;
        self.lines.push(&bytes);
        self.state =
            if bytes.is_empty() { State::Waiting(cx.now.monotonic.after(BACKOFF)) } else { State::Idle };
    }

    fn record(&self, line: &[u8], timestamp: i64) -> SourceRecord {
        let value = Data::new(self.schema.clone(), Value::from(&*String::from_utf8_lossy(line)));
        let mut record = Record::new(self.topic.clone(), Data::default(), value);
        record.timestamp = Some(timestamp);
        let position = self.file.as_ref().map(|_| self.lines.position());
        SourceRecord::new(record, self.partition.clone(), vec![(POSITION.into(), position.into())])
    }
}

impl Machine for FileSource {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        match (input, self.state) {
            (Input::Reply(id, reply), State::Reading(call)) if id == call => {
                self.on_read(cx, calls::content(reply)?)
            }
            (Input::Wake, State::Waiting(until)) if until <= cx.now.monotonic => self.state = State::Idle,
            (Input::Stop, _) => self.state = State::Stopped,
            _ => {}
        }
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        if let State::Waiting(until) = self.state { Some(until) } else { None }
    }
}

impl SourceTask for FileSource {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        for _ in 0..self.batch_size {
            match self.lines.pop() {
                Some(line) => into.push(self.record(&line, cx.now.wall_ms)),
                None if self.state == State::Idle => return self.read(cx),
                None => break,
            }
        }
        Ok(())
    }
}
