//! The task of `FileStreamSinkConnector`: one line for each value, as Java's `toString` prints it.
//!
//! One append is in progress at a time, and the lines that arrive meanwhile share the next one. An offset is durable when its
//! append has been synced.

use std::collections::BTreeMap;
use std::mem;
use std::task::Poll;

use klamm_connect_api::{
    Call, Config, Cx, Data, Error, Input, Machine, Record, SinkProgress, SinkRecord, SinkTask, Value,
};
use klamm_connect_transforms::Converters;
use klamm_service::{CallId, Str};

use crate::calls::{self, FileCall, Location};

/// The task takes no more records while this much waits for the next append.
const BUFFER_BYTES: usize = 1024 * 1024;

type Offsets = BTreeMap<(Str, i32), i64>;

#[derive(Clone, Debug)]
pub(super) struct FileSink {
    /// `None` is standard output.
    file: Option<Location>,
    strings: Converters,
    buffer: Vec<u8>,
    buffered: Offsets,
    appending: Option<(CallId, Offsets)>,
    durable: Offsets,
}

impl FileSink {
    pub(super) fn new(file: Option<Location>) -> Result<Self, Error> {
        let config = ["key.converter", "value.converter"].map(|key| (key.into(), "StringConverter".into()));
        Ok(Self {
            file,
            strings: Converters::new(&config.into(), &Config::new())?,
            buffer: Vec::new(),
            buffered: Offsets::new(),
            appending: None,
            durable: Offsets::new(),
        })
    }

    fn push_line(&mut self, cx: &mut Cx<'_>, record: Record) -> Result<(), Error> {
        if let Value::String(text) = &record.value.value {
            self.buffer.extend_from_slice(text.as_bytes());
        } else {
            let record = Record::new(record.topic, Data::default(), record.value);
            let Poll::Ready(encoded) = self.strings.encode(cx, &record).map_err(|failure| failure.error)?
            else {
                unreachable!("the string converter does not wait");
            };
            self.buffer.extend_from_slice(encoded.value.as_deref().unwrap_or(b"null"));
        }
        self.buffer.push(b'\n');
        Ok(())
    }

    fn maybe_append(&mut self, cx: &mut Cx<'_>) {
        if self.appending.is_none() && !self.buffer.is_empty() {
            self.append(cx);
        }
    }

    fn append(&mut self, cx: &mut Cx<'_>) {
        let bytes = mem::take(&mut self.buffer).into();
        let call = match self.file.clone() {
            Some(file) => FileCall::Append(file, bytes),
            None => FileCall::WriteOutput(bytes),
        };
        self.appending = Some((cx.call(Call::new(call)), mem::take(&mut self.buffered)));
    }
}

impl Machine for FileSink {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        match input {
            // Creates the file, so that a wrong path fails the task before it has records.
            Input::Start => self.append(cx),
            Input::Reply(id, reply) => {
                if let Some((_, offsets)) = self.appending.take_if(|(call, _)| *call == id) {
                    calls::content::<()>(reply)?;
                    self.durable.extend(offsets);
                    self.maybe_append(cx);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn has_stopped(&self) -> bool {
        self.appending.is_none()
    }
}

impl SinkTask for FileSink {
    fn is_ready(&self) -> bool {
        self.buffer.len() < BUFFER_BYTES
    }

    fn put(&mut self, cx: &mut Cx<'_>, records: Vec<SinkRecord>) -> Result<(), Error> {
        for SinkRecord { record, topic, partition, offset, .. } in records {
            self.push_line(cx, record).map_err(|error| {
                Error::data(format!(
                    "The record at offset {offset} of {topic}-{partition} has no text: {error}"
                ))
            })?;
            self.buffered.insert((topic, partition), offset + 1);
        }
        self.maybe_append(cx);
        Ok(())
    }

    fn flush(&mut self, _: &mut Cx<'_>) -> Result<(), Error> {
        Ok(())
    }

    fn progress(&mut self, into: &mut SinkProgress) {
        into.durable.append(&mut self.durable);
    }

    fn revoked(&mut self, _: &mut Cx<'_>, partitions: &[(Str, i32)]) -> Result<(), Error> {
        let appending = self.appending.as_mut().map(|(_, offsets)| offsets);
        for offsets in [&mut self.buffered, &mut self.durable].into_iter().chain(appending) {
            partitions.iter().for_each(|partition| _ = offsets.remove(partition));
        }
        Ok(())
    }
}
