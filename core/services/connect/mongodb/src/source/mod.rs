//! The sources. They share one task, and differ in the format of records and offsets.

pub(crate) mod debezium;
pub(crate) mod official;
mod schemas;
mod task;

use std::fmt::Debug;

use bson::{Bson, Document, RawDocument, RawDocumentBuf};
use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{ConnectorType, Cx, Error, Position, Record, Reply, Task, TaskContext};
use klamm_connect_sinks::class::Configured;
use klamm_connect_sinks::flaw::Flaw;
use klamm_service::config::Format;
use klamm_service::{CallError, Str};

use crate::connection::Connection;

/// A database and a collection.
type Namespace = (Str, Str);

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Offset {
    /// The stream continues after it. During a snapshot, it is from before the first attempt, so that no delete is missed.
    token: Option<RawDocumentBuf>,
    is_in_snapshot: bool,
}

/// What is read.
#[derive(Clone, Debug, Default)]
struct Plan {
    /// An empty name stands for all.
    scope: Namespace,
    /// Of `$changeStream`.
    options: Document,
    pipeline: Vec<Bson>,
    batch_documents: i32,
    snapshots_first: bool,
    snapshots_always: bool,
    streams: bool,
    /// Whether the task continues when the oplog lacks its token, and the setting for that.
    survives_gap: (bool, &'static str),
    skips_invalid: bool,
    partition: Position,
}

pub(crate) trait Events: Clone + Debug + Send + 'static {
    fn parse_offset(position: &Position) -> Result<Offset, Error>;
    fn position(token: &RawDocument, is_in_snapshot: bool) -> Result<Position, Error>;
    /// The pipeline that reads a collection, or `None` if a snapshot leaves it out.
    fn snapshot(&self, namespace: &Namespace) -> Result<Option<Vec<Bson>>, Error>;
    /// `copied` is the collection of a snapshot's document, and `None` for a change event.
    fn emit(
        &mut self,
        cx: &mut Cx<'_>,
        copied: Option<&Namespace>,
        document: &RawDocument,
        into: &mut Vec<Record>,
    ) -> Result<(), Error>;

    fn heartbeat(&mut self, _cx: &mut Cx<'_>) -> Option<Record> {
        None
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Source<E> {
    connection: Connection,
    plan: Plan,
    events: E,
}

impl<E: Events> Probe for Source<E> {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        self.connection.probe(reply, true)
    }
}

impl<E: Events> Configured for Source<E> {
    const TYPE: ConnectorType = ConnectorType::Source;
    const IS_EXACTLY_ONCE: bool = true;

    fn task(self, cx: &mut Cx<'_>, context: &TaskContext, flaw: Option<Flaw>) -> Result<Task, Error> {
        Ok(Task::Source(Box::new(task::Capture::new(cx, self, context, flaw)?)))
    }
}

fn pipeline() -> Format<Vec<Bson>> {
    Format::with(|text| match crate::json::parse(if text.is_empty() { "[]" } else { text }) {
        Ok(Bson::Array(stages)) => Ok(stages),
        _ => Err("expected a JSON array of stages, with names in double quotes".into()),
    })
}

fn field<'a>(position: &'a Position, name: &str) -> &'a serde_json::Value {
    position.iter().find(|(key, _)| **key == *name).map_or(&serde_json::Value::Null, |(_, value)| value)
}

/// The database and the collection of a change event. They are empty if it has none.
fn namespace(event: &RawDocument) -> [&str; 2] {
    let namespace = event.get_document("ns").ok();
    ["db", "coll"]
        .map(|part| namespace.and_then(|namespace| namespace.get_str(part).ok()).unwrap_or_default())
}
