//! Writes offsets to one store, outside the transactions of a task.

use klamm_client::producer::{
    ExtendedProducer, ProducerCommand, ProducerConfig, ProducerEvent, ProducerOutcome, ProducerRecord,
    RecordId,
};
use klamm_connect_api::offset_file::{Changes, OffsetFileCall};
use klamm_connect_api::{Cx, Error, Input, Payload};
use klamm_service::{CallId, Client, Timestamp};
use klamm_wire::Str;

use super::Store;
use crate::clients::check_authentication;

/// One write at a time. Changes that come meanwhile, and those of a write that has failed, are part of the next one.
#[derive(Clone, Debug)]
pub(crate) struct Writer {
    target: Target,
    queued: Changes,
    writing: Option<Changes>,
}

#[derive(Clone, Debug)]
enum Target {
    File(Str, Option<CallId>),
    Topic(Box<TopicWriter>),
}

#[derive(Clone, Debug)]
struct TopicWriter {
    producer: Client<ExtendedProducer>,
    topic: Str,
    is_transactional: bool,
    /// The first failure of the current write.
    failure: Option<Error>,
}

impl Writer {
    /// With a `transactional_id`, a write to a topic is atomic, and only one is possible.
    pub(crate) fn new(
        cx: &mut Cx<'_>,
        store: &Store,
        name: &str,
        transactional_id: Option<Str>,
    ) -> Result<Self, Error> {
        let target = match store {
            Store::File(path) => Target::File(path.clone(), None),
            Store::Topic(store) => {
                let is_transactional = transactional_id.is_some();
                let defaults = ProducerConfig { transactional_id, ..ProducerConfig::default() };
                let producer =
                    store.producer.producer(cx, &format!("connector-offset-producer-{name}"), defaults)?;
                let topic = store.topic.name.clone();
                Target::Topic(Box::new(TopicWriter { producer, topic, is_transactional, failure: None }))
            }
        };
        Ok(Self { target, queued: Changes::new(), writing: None })
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.writing.is_some()
    }

    pub(crate) fn write(&mut self, cx: &mut Cx<'_>, changes: Changes) {
        self.queued.extend(changes);
        if self.is_busy() {
            return;
        }
        let changes = self.writing.insert(std::mem::take(&mut self.queued));
        match &mut self.target {
            Target::File(path, call) => {
                *call = Some(cx.call(Payload::new(OffsetFileCall::Write(path.clone(), changes.clone()))));
            }
            Target::Topic(writer) if writer.is_transactional => {
                writer.producer.command(cx, ProducerCommand::InitTransactions.into());
            }
            Target::Topic(writer) => writer.write(cx, changes),
        }
    }

    /// Takes its share of an input. When a write ends, gives what it has written.
    pub(crate) fn drive(&mut self, cx: &mut Cx<'_>, input: &mut Input) -> Option<Result<Changes, Error>> {
        let result = match &mut self.target {
            Target::File(_, call) => {
                let Input::Reply(id, result) = input else { return None };
                call.take_if(|call| call == id)?;
                let result = result.as_ref().map(drop).map_err(|error| failure(&error));
                *input = Input::Wake;
                result
            }
            Target::Topic(writer) => writer.drive(cx, input, self.writing.as_ref())?,
        };
        let mut written = self.writing.take()?;
        if let Err(error) = result {
            written.append(&mut self.queued);
            self.queued = written;
            return Some(Err(error));
        }
        if !self.queued.is_empty() {
            self.write(cx, Changes::new());
        }
        Some(Ok(written))
    }

    pub(crate) fn next_deadline(&self) -> Option<Timestamp> {
        if let Target::Topic(writer) = &self.target { writer.producer.next_deadline() } else { None }
    }
}

impl TopicWriter {
    fn write(&mut self, cx: &mut Cx<'_>, changes: &Changes) {
        if self.is_transactional {
            self.producer.command(cx, ProducerCommand::BeginTransaction.into());
        }
        for (key, value) in changes {
            let (topic, key, value) = (self.topic.clone(), Some(key.clone()), value.clone());
            let record = ProducerRecord { topic, key, value, ..ProducerRecord::default() };
            self.producer.command(cx, ProducerCommand::Send(RecordId(0), record).into());
        }
        let end = if self.is_transactional {
            ProducerCommand::EndTransaction { commits: true }
        } else {
            ProducerCommand::Flush
        };
        self.producer.command(cx, end.into());
    }

    fn drive(
        &mut self,
        cx: &mut Cx<'_>,
        input: &mut Input,
        writing: Option<&Changes>,
    ) -> Option<Result<(), Error>> {
        self.producer.drive(cx, input);
        if let Err(error) = check_authentication(&mut self.producer) {
            self.failure.get_or_insert(error);
        }
        while let Some(event) = self.producer.outcome() {
            let ProducerEvent::Outcome(outcome) = event else { continue };
            match outcome {
                ProducerOutcome::Initialized => self.write(cx, writing?),
                ProducerOutcome::Failed { reason, .. } => _ = self.failure.get_or_insert(failure(&reason)),
                ProducerOutcome::TransactionFailed { error, .. } => {
                    return Some(Err(self.failure.take().unwrap_or(failure(&error))));
                }
                ProducerOutcome::Flushed | ProducerOutcome::TransactionEnded { .. } => {
                    return Some(self.failure.take().map_or(Ok(()), Err));
                }
                _ => {}
            }
        }
        None
    }
}

fn failure(reason: &dyn std::fmt::Display) -> Error {
    Error::new(format!("Cannot write offsets: {reason}"))
}
