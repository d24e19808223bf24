//! Error handlers and dead-letter records.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use klamm_client::producer::Header;
use klamm_wire::Str;

use super::{Context, ErrorHandler, Failure, RawRecord, Response};
use crate::error::{Error, ErrorKind, Result};
use crate::output::{OutputRecord, Partitioning};

/// How many errors of skipped records wait for the runtime to log them.
const SKIPPED_MAX: usize = 16;

/// An input record in buffers that are reused.
#[derive(Clone, Debug, Default)]
pub(super) struct RecordCopy {
    offset: i64,
    timestamp: i64,
    key_len: Option<usize>,
    has_value: bool,
    bytes: Vec<u8>,
    headers: Vec<Header>,
}

impl RecordCopy {
    pub(super) fn set(&mut self, record: &RawRecord<'_>) {
        (self.offset, self.timestamp) = (record.offset, record.timestamp);
        (self.key_len, self.has_value) = (record.key.map(<[u8]>::len), record.value.is_some());
        self.bytes.clear();
        self.bytes.extend_from_slice(record.key.unwrap_or_default());
        self.bytes.extend_from_slice(record.value.unwrap_or_default());
        record.headers.clone_into(&mut self.headers);
    }

    fn record(&self) -> RawRecord<'_> {
        let (key, value) = self.bytes.split_at(self.key_len.unwrap_or(0));
        RawRecord {
            offset: self.offset,
            timestamp: self.timestamp,
            key: self.key_len.map(|_| key),
            value: self.has_value.then_some(value),
            headers: &self.headers,
        }
    }
}

pub(super) fn of_panic(panic: &(dyn Any + Send)) -> ErrorKind {
    let message =
        panic.downcast_ref::<&str>().copied().or(panic.downcast_ref::<String>().map(String::as_str));
    ErrorKind::Panic(message.unwrap_or("no message").to_owned())
}

impl Context<'_> {
    /// Lets the handler for this kind of error decide. `Ok` means that the record is skipped in this node.
    #[cold]
    pub(super) fn handle(&mut self, error: Error) -> Result<()> {
        let config = &self.shared.config;
        let handler = match error.kind() {
            ErrorKind::Deserialization(_) => config.deserialization_handler.clone(),
            ErrorKind::Serialization(_) => config.serialization_handler.clone(),
            ErrorKind::Processing(_) | ErrorKind::Panic(_) => config.processing_handler.clone(),
            ErrorKind::Fatal(_) | ErrorKind::Pending(_) | ErrorKind::Store(_) => ErrorHandler::fail(),
        };
        let (Some(decide), None) = (handler.0, &self.shared.failure) else { return Err(self.fail(error)) };
        let error = error.at(&self.planned().name, self.position());
        let record = self.shared.current.map(|_| self.shared.copy.record());
        let failure = Failure { error: &error, record, system_time_ms: self.now_ms };
        let topic = match catch_unwind(AssertUnwindSafe(|| decide(&failure))) {
            Ok(Response::Continue) => self.shared.config.dead_letter_topic.clone(),
            Ok(Response::DeadLetter(topic)) => Some(topic),
            Ok(Response::Report(topic, value)) => {
                self.report(&topic, &value);
                None
            }
            Ok(Response::Fail) => return Err(self.fail(error)),
            Err(panic) => {
                let reason =
                    format!("{}; the error handler has also failed: {}", error.kind(), of_panic(&*panic));
                return Err(self.fail(Error::new(reason)));
            }
        };
        // Every thread reads the global topics, so each would write the same dead letter.
        if let Some(topic) = topic.filter(|_| !self.plan.is_global) {
            self.dead_letter(&topic, &error);
        }
        self.shared.stats.skipped += 1;
        if self.shared.skipped.len() < SKIPPED_MAX {
            self.shared.skipped.push(error);
        }
        Ok(())
    }

    /// Stops the task. The first error is the one that is reported.
    #[cold]
    pub(super) fn fail(&mut self, error: Error) -> Error {
        let error = error.at(&self.planned().name, self.position());
        self.shared.failure.get_or_insert(error).clone()
    }

    /// Source: KIP-1034.
    fn dead_letter(&mut self, topic: &Str, error: &Error) {
        let record = self.shared.current.map(|_| self.shared.copy.record()).unwrap_or_default();
        let mut headers = record.headers.to_vec();
        let mut add = |name: &str, value: String| {
            headers.push((format!("__streams.errors.{name}").into(), Some(Bytes::from(value))));
        };
        add("exception", kind_name(error.kind()).to_owned());
        add("message", error.to_string());
        if let Some(position) = error.position() {
            add("topic", position.topic.to_string());
            add("partition", position.partition.to_string());
            add("offset", position.offset.to_string());
        }
        let has_timestamp = self.shared.current.is_some() && record.timestamp >= 0;
        self.output.push(OutputRecord {
            topic,
            partitioning: Partitioning::Default,
            timestamp: if has_timestamp { record.timestamp } else { self.now_ms },
            key: record.key,
            value: record.value,
            headers: &headers,
        });
    }
}

fn kind_name(kind: &ErrorKind) -> &'static str {
    match kind {
        ErrorKind::Deserialization(_) => "Deserialization",
        ErrorKind::Serialization(_) => "Serialization",
        ErrorKind::Panic(_) => "Panic",
        _ => "Processing",
    }
}
