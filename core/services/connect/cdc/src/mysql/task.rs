//! The task: it loads the schema history, takes a snapshot if it needs one, and then follows the binlog.

use std::collections::VecDeque;
use std::sync::Arc;

use klamm_connect_api::{Call, Cx, Error, Input, Machine, SourceOffsets, SourceRecord, SourceTask, TaskId};
use klamm_connect_database::{Rows, SqlCall, Statement, outcome};
use klamm_service::{Backoff, CallId, Event, Metrics, Timestamp, earliest};

use super::calls::{Binlog, BinlogCall, BinlogEvent, BinlogEvents};
use super::config::Setup;
use super::decoder::Decoder;
use super::decoder::chunks::{Chunks, Snapshots};
use super::history::{self, Entry};
use super::history_topic::HistoryTopic;
use super::offset::Offset;
use super::output::{Output, Provenance};
use super::server::{Finding, Inspection, Replied, Server};
use super::snapshot::{Baseline, Positioning, Reading, Step};
use crate::debezium::SnapshotMode;

/// A poll ends with the event that reaches this number of records.
const POLL_RECORDS: usize = 2_048;
/// The least time between two offsets without records.
const IDLE_OFFSET_MS: i64 = 1_000;

#[derive(Clone, Debug)]
pub(super) struct BinlogTask<T> {
    setup: Arc<Setup>,
    out: Output,
    topic: T,
    progress: Progress,
    phase: Phase,
    snapshots: Snapshots,
    call: Option<CallId>,
    /// The next call of a snapshot, which waits until the worker has taken the records.
    deferred: Option<SqlCall>,
    backoff: Backoff,
    /// The last offset that the worker has been given, and until when no offset without records follows it.
    reported: (Option<Offset>, Option<Timestamp>),
    /// It fails the task once the records before it have been delivered.
    failure: Option<Error>,
}

#[derive(Clone, Debug)]
enum Progress {
    /// The next snapshot gives the position.
    None,
    /// The entries can be applied only with the settings of the server.
    Stored(Offset, Vec<Entry>),
    /// An offset without its history. The next snapshot gives the definitions.
    Recovering(Offset),
    Known(Box<Decoder>),
}

/// In this order. A retriable error leads to `Waiting`, and so does the end of a snapshot.
#[derive(Clone, Debug)]
enum Phase {
    Loading,
    Waiting(Timestamp),
    Inspecting(Inspection),
    Positioning(Box<Positioning>),
    Reading(Box<Reading>),
    /// With the session for `heartbeat.action.query`.
    Opening(Box<Server>),
    Streaming(Stream),
    Done,
}

#[derive(Clone, Debug)]
struct Stream {
    binlog: Binlog,
    events: VecDeque<BinlogEvent>,
    /// The reply that was read ahead.
    next: Option<BinlogEvents>,
    server: Box<Server>,
    action: Option<CallId>,
}

impl<T: HistoryTopic> Machine for BinlogTask<T> {
    fn handle(&mut self, cx: &mut Cx<'_>, mut input: Input) -> Result<(), Error> {
        self.snapshots.handle(cx, &mut input)?;
        if let Some(records) = self.topic.drive(cx, &mut input)? {
            if let Progress::Stored(_, entries) = &mut self.progress {
                entries.extend(
                    records.iter().filter_map(|record| Entry::parse(record, &self.setup.options.prefix)),
                );
            }
            self.phase = Phase::Waiting(cx.now.monotonic);
        }
        self.out.emitter.on_time(cx.now.monotonic);
        self.reported.1.take_if(|until| *until <= cx.now.monotonic);
        let result = match (input, &mut self.phase) {
            (Input::Reply(id, reply), _) if self.call == Some(id) => {
                self.call = None;
                self.on_reply(cx, reply)
            }
            (Input::Reply(id, reply), Phase::Streaming(stream)) if stream.action == Some(id) => {
                stream.action = None;
                outcome::<Vec<Rows>>(reply).map(drop).map_err(Error::from)
            }
            (Input::Stop, _) => {
                self.disconnect(cx, Phase::Done);
                Ok(())
            }
            _ => Ok(()),
        };
        result.or_else(|error| self.on_error(cx, error))?;
        if matches!(self.phase, Phase::Waiting(until) if until <= cx.now.monotonic) {
            let inspection = Inspection::new(self.setup.clone());
            self.send(cx, inspection.first_call());
            self.phase = Phase::Inspecting(inspection);
        }
        Ok(())
    }

    fn metrics(&self, into: &mut Metrics) {
        self.snapshots.metrics(into);
        self.out.emitter.failures.metrics(&self.setup.name, into);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let reconnect = if let Phase::Waiting(until) = self.phase { Some(until) } else { None };
        earliest([
            self.topic.next_deadline(),
            self.out.emitter.heartbeat_at(),
            self.reported.1,
            reconnect,
            self.snapshots.next_deadline(),
        ])
    }
}

impl<T: HistoryTopic> SourceTask for BinlogTask<T> {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        if self.out.records.is_empty() {
            self.failure.take().map_or(Ok(()), Err)?;
            self.decode(cx);
        }
        self.out.emitter.failures.log(cx);
        for entry in self.out.entries.drain(..) {
            self.topic.append(cx, entry.to_record(&self.setup.options.prefix, cx.now.wall_ms));
        }
        if !self.topic.is_settled() {
            return Ok(());
        }
        self.attach_offset(cx);
        if self.out.records.is_empty() {
            self.failure.take().map_or(Ok(()), Err)?;
        }
        into.append(&mut self.out.records);
        if let Some(call) = self.deferred.take() {
            self.send(cx, call);
        }
        Ok(())
    }
}

impl<T: HistoryTopic> BinlogTask<T> {
    pub(super) fn new(
        cx: &mut Cx<'_>,
        setup: Arc<Setup>,
        offsets: &SourceOffsets,
        topic: T,
    ) -> Result<Self, Error> {
        let stored =
            offsets.get(&setup.options.partition()).map(Offset::parse).transpose().map_err(Error::new)?;
        let progress = match stored.clone() {
            None if setup.recovers() => {
                return Err(Error::config("snapshot.mode=recovery needs a stored offset"));
            }
            Some(offset) if offset.is_in_snapshot || setup.options.snapshot_mode != SnapshotMode::Always => {
                Progress::Stored(offset, Vec::new())
            }
            _ => Progress::None,
        };
        let task = TaskId { connector: setup.name.clone(), task: 0 };
        Ok(Self {
            snapshots: Snapshots::new(cx, &setup.options, &task, offsets.get(&setup.options.partition()))?,
            out: Output::new(cx, setup.clone()),
            backoff: setup.options.backoff(),
            setup,
            topic,
            progress,
            phase: Phase::Loading,
            call: None,
            deferred: None,
            reported: (stored, None),
            failure: None,
        })
    }

    fn send(&mut self, cx: &mut Cx<'_>, call: impl Into<Call>) {
        self.call = Some(cx.call(call.into()));
    }

    fn disconnect(&mut self, cx: &mut Cx<'_>, next: Phase) {
        let action = if let Phase::Streaming(stream) = &self.phase { stream.action } else { None };
        self.call.take().into_iter().chain(action).for_each(|id| cx.cancel(id));
        (self.phase, self.deferred) = (next, None);
        self.snapshots.interrupt(cx);
    }

    fn on_error(&mut self, cx: &mut Cx<'_>, mut error: Error) -> Result<(), Error> {
        if !error.is_retriable || !self.setup.options.may_retry(&self.backoff) {
            error.is_retriable = false;
            return Err(error);
        }
        let event = Event::warn("cannot read from MySQL; reconnecting")
            .with("prefix", self.setup.options.prefix.clone());
        cx.observe(event.with("reason", error.message));
        let until = self.backoff.fail(cx.now.monotonic, cx.rng);
        self.disconnect(cx, Phase::Waiting(until));
        Ok(())
    }

    fn on_reply(&mut self, cx: &mut Cx<'_>, reply: Replied) -> Result<(), Error> {
        match &mut self.phase {
            Phase::Inspecting(inspection) => match inspection.on_reply(reply)? {
                Finding::Next(call) => self.send(cx, call),
                Finding::Suitable(server) => self.on_inspected(cx, server)?,
                Finding::Unsuitable(problems) => {
                    let messages: Vec<_> = problems.into_iter().map(|problem| problem.message).collect();
                    return Err(Error::config(messages.join("; ")));
                }
            },
            Phase::Positioning(positioning) => match positioning.on_reply(reply)? {
                Step::Call(call) => self.send(cx, call),
                Step::Done(baseline) => self.on_positioned(cx, *baseline)?,
            },
            Phase::Reading(reading) => {
                let step = reading.on_reply(cx, &mut self.out, reply)?;
                self.on_read(cx, step);
            }
            Phase::Opening(server) => {
                let (binlog, server) = (outcome::<Binlog>(reply)?, server.clone());
                self.send(cx, BinlogCall::Read(binlog.clone()));
                self.phase = Phase::Streaming(Stream {
                    binlog,
                    events: VecDeque::new(),
                    next: None,
                    server,
                    action: None,
                });
            }
            Phase::Streaming(stream) => stream.next = Some(outcome(reply)?),
            Phase::Loading | Phase::Waiting(_) | Phase::Done => {}
        }
        Ok(())
    }

    /// Chooses between the binlog and a snapshot.
    fn on_inspected(&mut self, cx: &mut Cx<'_>, mut server: Box<Server>) -> Result<(), Error> {
        self.out.is_mariadb = server.session.is_mariadb();
        self.restore(cx, &server)?;
        if let Progress::Known(decoder) = &mut self.progress {
            let is_complete = !decoder.offset.is_in_snapshot;
            match server.start(&decoder.offset) {
                _ if is_complete && self.setup.options.snapshot_mode == SnapshotMode::InitialOnly => {
                    self.phase = Phase::Done;
                    return Ok(());
                }
                Ok(start) if is_complete => {
                    decoder.rewind(&mut self.out);
                    let (target, id) = (Box::new(self.setup.target.clone()), self.setup.server_id);
                    let call = match self.out.is_mariadb {
                        true => BinlogCall::OpenMariaDb(target, id, start, decoder.offset.mariadb_start()),
                        false => BinlogCall::Open(target, id, start),
                    };
                    self.send(cx, call);
                    if self.setup.heartbeat_action().is_none() {
                        // Closes the connection.
                        server.session.handle = klamm_connect_api::Payload::new(());
                    }
                    self.phase = Phase::Opening(server);
                    return Ok(());
                }
                Ok(_) => {}
                Err(reason) => self.abandon(cx, &reason, "", is_complete)?,
            }
        }
        let (positioning, call) = Positioning::start(self.setup.clone(), server);
        self.send(cx, call);
        self.phase = Phase::Positioning(Box::new(positioning));
        Ok(())
    }

    fn restore(&mut self, cx: &mut Cx<'_>, server: &Server) -> Result<(), Error> {
        let Progress::Stored(offset, entries) = &mut self.progress else { return Ok(()) };
        let offset = offset.clone();
        match history::select(std::mem::take(entries), &offset) {
            Some(entries) => {
                let mut decoder = Decoder::new(&self.out, offset, server.empty_catalog());
                decoder.restore(cx, &mut self.out, entries);
                self.progress = Progress::Known(Box::new(decoder));
            }
            None if self.setup.recovers() && !offset.is_in_snapshot => {
                self.progress = Progress::Recovering(offset)
            }
            None => {
                let reason = format!(
                    "The schema history in the topic {} is missing or incomplete",
                    self.setup.history.topic
                );
                let advice =
                    "If no captured table has changed its definition since, set snapshot.mode=recovery. ";
                self.abandon(cx, &reason, advice, !offset.is_in_snapshot)?;
            }
        }
        Ok(())
    }

    /// Gives up an offset from which the task cannot continue, if the configuration allows a new snapshot.
    fn abandon(
        &mut self,
        cx: &mut Cx<'_>,
        reason: &str,
        advice: &str,
        is_complete: bool,
    ) -> Result<(), Error> {
        if is_complete && self.setup.options.snapshot_mode != SnapshotMode::WhenNeeded {
            return Err(Error::new(format!(
                "{reason}. {advice}For a new snapshot, delete the connector's offsets or set snapshot.mode=when_needed"
            )));
        }
        cx.observe(
            Event::warn("cannot continue from the offset; taking a new snapshot")
                .with("reason", reason.to_owned()),
        );
        self.out.emitter.abandon();
        self.progress = Progress::None;
        Ok(())
    }

    /// A snapshot that is repeated keeps the position of the first attempt. The binlog from there has the deletes of rows that only
    /// that attempt has delivered.
    fn on_positioned(&mut self, cx: &mut Cx<'_>, mut baseline: Baseline) -> Result<(), Error> {
        baseline.offset.seconds = cx.now.wall_ms / 1000;
        let (file, position) = (baseline.offset.file.clone(), baseline.offset.position);
        let from = Provenance { micros: cx.now.wall_ms * 1000, file, position, ..Provenance::default() };
        let (offset, has_rows) = match &self.progress {
            Progress::Recovering(offset) => (offset.clone(), false),
            _ => (baseline.offset.clone(), self.setup.options.snapshot_mode != SnapshotMode::NoData),
        };
        if !matches!(self.progress, Progress::Known(_)) {
            let mut decoder = Decoder::new(&self.out, offset, baseline.catalog.emptied());
            decoder.start_history(cx, &mut self.out, std::mem::take(&mut baseline.statements), &from)?;
            self.progress = Progress::Known(Box::new(decoder));
        }
        cx.observe(
            Event::info("snapshot started").with("file", from.file.clone()).with("position", from.position),
        );
        let (reading, step) = Reading::start(&mut self.out, baseline, from, has_rows)?;
        self.phase = Phase::Reading(Box::new(reading));
        self.on_read(cx, step);
        Ok(())
    }

    fn on_read(&mut self, cx: &mut Cx<'_>, step: Step<()>) {
        match (step, &mut self.progress) {
            (Step::Call(call), _) => self.deferred = Some(call),
            (Step::Done(()), Progress::Known(decoder)) => {
                decoder.offset.is_in_snapshot = false;
                cx.observe(
                    Event::info("snapshot completed").with("prefix", self.setup.options.prefix.clone()),
                );
                self.phase = Phase::Waiting(cx.now.monotonic);
            }
            (Step::Done(()), _) => unreachable!("a snapshot reads rows only after it has a position"),
        }
    }

    /// Decodes the events that have arrived, and reads ahead.
    fn decode(&mut self, cx: &mut Cx<'_>) {
        let (Phase::Streaming(stream), Progress::Known(decoder)) = (&mut self.phase, &mut self.progress)
        else {
            return;
        };
        while self.out.records.len() < POLL_RECORDS {
            if let Some(events) = stream.next.take_if(|_| stream.events.is_empty()) {
                stream.events.extend(events.iter().cloned());
                self.call = Some(cx.call(BinlogCall::Read(stream.binlog.clone()).into()));
                self.backoff.reset();
            }
            let Some(event) = stream.events.pop_front() else { break };
            if let Err(error) = decoder.on_event(cx, &mut self.out, &event) {
                self.failure = Some(error);
                break;
            }
        }
        self.snapshots.observe(cx, &self.setup.options, &self.out.records);
        if self.failure.is_some() {
            return self.disconnect(cx, Phase::Done);
        }
        let rows =
            self.snapshots.poll(cx, &mut Chunks { decoder, out: &mut self.out, server: &stream.server });
        self.out.records.extend(rows);
        if self.out.emitter.maybe_heartbeat(cx, &mut self.out.records)
            && let (Some(sql), session, None) =
                (self.setup.heartbeat_action(), &stream.server.session, stream.action)
        {
            stream.action =
                Some(cx.call(SqlCall::Execute(session.clone(), vec![Statement::new(sql)]).into()));
        }
    }

    /// An offset without records keeps up with a binlog that has no captured changes, so that the server may purge it.
    fn attach_offset(&mut self, cx: &Cx<'_>) {
        let Progress::Known(decoder) = &self.progress else { return };
        let (reported, quiet_until) = &self.reported;
        if !self.out.records.is_empty()
            || self.snapshots.has_progressed()
            || (quiet_until.is_none() && reported.as_ref() != Some(&decoder.offset))
        {
            self.out
                .emitter
                .set_offset(self.snapshots.report(decoder.offset.fields()), &mut self.out.records);
            self.reported = (Some(decoder.offset.clone()), Some(cx.now.monotonic.after_ms(IDLE_OFFSET_MS)));
        }
    }
}
