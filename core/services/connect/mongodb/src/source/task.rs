//! Takes a position in the oplog, reads the collections as they are at or after it, and then streams from it.

use std::sync::Arc;

use bson::{Bson, Document, RawDocument, doc, rawdoc};
use klamm_connect_api::{Cx, Error, Input, Machine, Position, Record, SourceRecord, SourceTask, TaskContext};
use klamm_connect_sinks::destination::Trouble;
use klamm_connect_sinks::flaw::Flaw;
use klamm_service::{Backoff, CallId, Event, Metrics, Str, Timestamp};

use super::{Events, Namespace, Offset, Source};
use crate::calls::{HISTORY_LOST, MongoReply, Operation};
use crate::json::raw;

/// The least time between offsets without a record. They keep the token of an idle connector inside the oplog.
const IDLE_OFFSET_MS: i64 = 1_000;

/// What a cursor reads.
#[derive(Clone, Debug, PartialEq)]
enum Step {
    Position,
    Databases,
    Collections(Str),
    Copy(Namespace, Vec<Bson>),
    Stream,
}

#[derive(Clone, Debug)]
pub(super) struct Capture<E> {
    connector: Str,
    source: Source<E>,
    partition: Arc<Position>,
    offset: Offset,
    reported: (Offset, Timestamp),
    /// The last one is running. After an error, it starts again.
    steps: Vec<Step>,
    /// A snapshot must not be older than this, also on a new primary.
    cluster_time: Option<bson::Timestamp>,
    call: Option<CallId>,
    reply: Option<MongoReply>,
    open_at: Option<Timestamp>,
    backoff: Backoff,
    /// It fails the task after the records before it.
    failure: Option<Error>,
    skipped_count: u64,
    gap_count: u64,
    flaw: Option<Flaw>,
}

impl<E: Events> Capture<E> {
    pub(super) fn new(
        cx: &Cx<'_>,
        source: Source<E>,
        context: &TaskContext,
        flaw: Option<Flaw>,
    ) -> Result<Self, Error> {
        let stored = context.offsets.get(&source.plan.partition).map(E::parse_offset).transpose()?;
        let mut offset = stored.clone().unwrap_or(Offset { token: None, is_in_snapshot: true });
        offset.is_in_snapshot =
            source.plan.snapshots_always || (offset.is_in_snapshot && source.plan.snapshots_first);

        let mut task = Self {
            connector: context.id.connector.clone(),
            partition: Arc::new(source.plan.partition.clone()),
            reported: (stored.unwrap_or_default(), cx.now.monotonic),
            steps: Vec::new(),
            cluster_time: None,
            call: None,
            reply: None,
            open_at: Some(cx.now.monotonic),
            backoff: Backoff::new(100, 5_000),
            failure: None,
            skipped_count: 0,
            gap_count: 0,
            source,
            offset,
            flaw,
        };
        task.plan_steps();
        Ok(task)
    }

    fn plan_steps(&mut self) {
        let (plan, database) = (&self.source.plan, self.source.plan.scope.0.clone());
        self.steps = plan.streams.then_some(Step::Stream).into_iter().collect();
        if self.offset.is_in_snapshot {
            self.steps.extend([
                if database.is_empty() { Step::Databases } else { Step::Collections(database) },
                Step::Position,
            ]);
        }
    }

    fn open(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        let operation = match self.steps.last() {
            None => return Ok(()),
            Some(Step::Position | Step::Stream) => self.change_stream()?,
            Some(Step::Databases) => {
                Operation::Run(vec![("admin".into(), rawdoc! {"listDatabases": 1, "nameOnly": true})])
            }
            Some(Step::Collections(database)) => Operation::Open(
                database.clone(),
                rawdoc! {"listCollections": 1, "nameOnly": true, "authorizedCollections": true, "filter": {"type": "collection"}},
            ),
            Some(Step::Copy((database, collection), pipeline)) => {
                let concern = doc! {"level": "majority", "afterClusterTime": self.cluster_time};
                Operation::Open(
                    database.clone(),
                    raw(
                        &doc! {"aggregate": &**collection, "pipeline": pipeline, "cursor": {"batchSize": self.source.plan.batch_documents}, "readConcern": concern},
                    )?,
                )
            }
        };
        self.call = Some(cx.call(self.source.connection.call(operation)));
        Ok(())
    }

    fn change_stream(&self) -> Result<Operation, Error> {
        let (plan, (database, collection)) = (&self.source.plan, &self.source.plan.scope);
        let mut options = plan.options.clone();
        options.insert("allChangesForCluster", database.is_empty());
        if let Some(token) = &self.offset.token {
            // Unlike resumeAfter, it also continues after a collection was dropped.
            options.insert("startAfter", Document::try_from(&**token).map_err(Error::data)?);
            options.remove("startAtOperationTime");
        }

        let pipeline: Vec<Bson> =
            [doc! {"$changeStream": options}.into()].into_iter().chain(plan.pipeline.clone()).collect();
        let target = if collection.is_empty() || database.is_empty() {
            Bson::Int32(1)
        } else {
            (&**collection).into()
        };
        let command =
            doc! {"aggregate": target, "pipeline": pipeline, "cursor": {"batchSize": plan.batch_documents}};
        Ok(Operation::Open(
            if database.is_empty() { "admin".into() } else { database.clone() },
            raw(&command)?,
        ))
    }

    fn on_reply(&mut self, cx: &mut Cx<'_>, reply: MongoReply) -> Result<(), Trouble> {
        let (survives, setting) = self.source.plan.survives_gap;
        match reply.responses.clone() {
            Ok(_) => self.reply = Some(reply),
            Err(failure) if failure.code != HISTORY_LOST => return Err(failure.into()),
            Err(_) if !survives || self.offset.token.is_none() => {
                return Err(Trouble::Fatal(format!(
                    "The oplog no longer has the connector's position, so changes are lost. Enlarge the oplog, and delete the connector's offsets or set {setting}"
                )));
            }
            Err(_) => {
                self.gap_count += 1;
                self.offset = Offset {
                    token: None,
                    is_in_snapshot: self.source.plan.snapshots_first
                        && !Flaw::LostOplogIgnored.is_on(self.flaw),
                };
                self.source.plan.options.remove("startAtOperationTime");
                self.log(
                    cx,
                    Event::warn("the oplog has lost changes, so the connector starts again")
                        .with("snapshot", self.offset.is_in_snapshot),
                );
                self.plan_steps();
                self.open_at = Some(cx.now.monotonic);
            }
        }
        Ok(())
    }

    fn consume(&mut self, cx: &mut Cx<'_>, reply: MongoReply, into: &mut Vec<Record>) -> Result<(), Error> {
        let response = reply
            .responses
            .iter()
            .flat_map(|all| all.iter())
            .next()
            .ok_or_else(|| Error::new("MongoDB has not responded"))?;
        let cursor = response.get_document("cursor").unwrap_or(response);
        let batch =
            ["nextBatch", "firstBatch", "databases"].into_iter().find_map(|name| cursor.get_array(name).ok());
        let step = self.steps.pop().expect("a step has made the call");
        for document in batch.ok_or_else(|| Error::new("A response of MongoDB has no batch"))? {
            let document = document
                .map_err(Error::data)?
                .as_document()
                .ok_or_else(|| Error::data("A batch must have documents"))?;
            self.on_document(cx, &step, document, into)?;
        }

        let end = cursor.get_document("postBatchResumeToken").ok().map(RawDocument::to_owned);
        match step {
            Step::Position => {
                (self.offset.token, self.cluster_time) =
                    (self.offset.token.take().or(end), response.get_timestamp("operationTime").ok())
            }
            Step::Stream => self.offset.token = end.or(self.offset.token.take()),
            _ => {}
        }
        self.backoff.reset();

        let next = reply
            .cursor
            .clone()
            .filter(|_| step != Step::Position && cursor.get_i64("id").is_ok_and(|id| id != 0));
        if next.is_some() || step == Step::Stream {
            self.steps.push(step);
        }
        if self.steps.last().is_none_or(|next| *next == Step::Stream)
            && std::mem::take(&mut self.offset.is_in_snapshot)
        {
            self.log(cx, Event::info("completed a snapshot"));
        }
        self.call = next.map(|cursor| cx.call(self.source.connection.call(Operation::Next(cursor))));
        if self.call.is_none() { self.open(cx) } else { Ok(()) }
    }

    fn on_document(
        &mut self,
        cx: &mut Cx<'_>,
        step: &Step,
        document: &RawDocument,
        into: &mut Vec<Record>,
    ) -> Result<(), Error> {
        let name = || document.get_str("name").map_err(Error::data);
        match step {
            Step::Databases if !["admin", "config", "local"].contains(&name()?) => {
                self.steps.push(Step::Collections(name()?.into()))
            }
            Step::Collections(database)
                if !name()?.starts_with("system.") && ["", name()?].contains(&&*self.source.plan.scope.1) =>
            {
                let namespace = (database.clone(), name()?.into());
                self.steps.extend(
                    self.source.events.snapshot(&namespace)?.map(|pipeline| Step::Copy(namespace, pipeline)),
                );
            }
            Step::Copy(namespace, _) => self.emit(cx, Some(namespace), document, into)?,
            Step::Stream => {
                self.emit(cx, None, document, into)?;
                self.offset.token = Some(document.get_document("_id").map_err(Error::data)?.to_owned());
            }
            _ => {}
        }
        Ok(())
    }

    fn emit(
        &mut self,
        cx: &mut Cx<'_>,
        copied: Option<&Namespace>,
        document: &RawDocument,
        into: &mut Vec<Record>,
    ) -> Result<(), Error> {
        match self.source.events.emit(cx, copied, document, into) {
            Err(error) if self.source.plan.skips_invalid => {
                self.skipped_count += 1;
                self.log(cx, Event::warn("a captured change is skipped").with("reason", error.message));
                Ok(())
            }
            result => result,
        }
    }

    fn log(&self, cx: &mut Cx<'_>, event: Event) {
        cx.observe(event.with("connector", self.connector.clone()));
    }
}

impl<E: Events> Machine for Capture<E> {
    fn handle(&mut self, cx: &mut Cx<'_>, input: Input) -> Result<(), Error> {
        match input {
            Input::Stop => (self.call, self.reply, self.open_at) = (None, None, None),
            Input::Reply(id, reply) if self.call == Some(id) => {
                match self.source.connection.reply(reply).and_then(|reply| self.on_reply(cx, reply)) {
                    Ok(()) => {}
                    Err(Trouble::Fatal(reason)) => return Err(Error::new(reason)),
                    Err(trouble) => {
                        self.log(
                            cx,
                            Event::warn("reconnecting to MongoDB").with("reason", trouble.into_reason()),
                        );
                        self.offset
                            .token
                            .take_if(|_| Flaw::ResumesFromNow.is_on(self.flaw) && self.steps.len() == 1);
                        self.open_at = Some(self.backoff.fail(cx.now.monotonic, cx.rng));
                    }
                }
            }
            _ => {}
        }
        self.open_at.take_if(|at| *at <= cx.now.monotonic).map_or(Ok(()), |_| self.open(cx))
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.open_at
    }

    fn metrics(&self, into: &mut Metrics) {
        let labels = [("connector", &*self.connector)];
        into.counter(
            "klamm_connect_capture_skipped_changes_total",
            "Changes that could not be delivered",
            &labels,
            self.skipped_count,
        );
        into.counter(
            "klamm_connect_mongodb_oplog_gaps_total",
            "Starts after the oplog had lost changes",
            &labels,
            self.gap_count,
        );
    }
}

impl<E: Events> SourceTask for Capture<E> {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        let mut records = Vec::new();
        if let Some(reply) = self.reply.take() {
            self.failure = self.consume(cx, reply, &mut records).err();
            records.extend(self.source.events.heartbeat(cx));
        }
        into.extend(
            records
                .into_iter()
                .map(|record| SourceRecord::new(record, self.partition.clone(), Position::new())),
        );

        let (reported, quiet_until) = &self.reported;
        let is_due = self.offset != *reported
            && (*quiet_until <= cx.now.monotonic || self.offset.is_in_snapshot != reported.is_in_snapshot);
        if let Some(token) = self.offset.token.as_ref().filter(|_| is_due || !into.is_empty()) {
            into.push(SourceRecord::offset_only(
                self.partition.clone(),
                E::position(token, self.offset.is_in_snapshot)?,
            ));
            self.reported = (self.offset.clone(), cx.now.monotonic.after_ms(IDLE_OFFSET_MS));
        }
        self.failure.take_if(|_| into.is_empty()).map_or(Ok(()), Err)
    }
}
