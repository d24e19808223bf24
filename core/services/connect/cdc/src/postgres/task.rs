//! The task: its phases, its reconnects, and the offsets that it reports and confirms.

use std::sync::Arc;

use klamm_connect_api::{
    Cx, Error, Input, Machine, Position, SourceRecord, SourceTask, TaskContext, Written,
};
use klamm_connect_database::{Param, Rows, Statement, outcome};
use klamm_service::{Backoff, Event, Metrics, Timestamp, earliest};

use super::catalog::DROP_SLOT;
use super::chunks::{Chunks, Recent, Snapshots};
use super::config::{DROPS_SLOT, Settings};
use super::context::{CallResult, Calls, Context, Database, Lane};
use super::offset::{Offset, Stage};
use super::setup::{Exported, Progress, Setup};
use super::snapshot::Snapshot;
use super::stream::{Opening, Stream};
use super::{Flaw, Lsn};
use crate::debezium::{Emitter, SnapshotMode};

/// Each phase leads to the next, and `Setup` may skip the snapshot. A temporary failure leads back to `Waiting`.
#[derive(Clone, Debug)]
enum Phase {
    Waiting(Timestamp),
    Setup(Setup),
    Snapshot(Box<Snapshot>),
    Opening(Database, Opening),
    Streaming(Box<Stream>),
    /// After `Stop` with `slot.drop.on.stop`: the slot is released, and then dropped.
    Dropping(Database),
    /// After the snapshot of `initial_only`, after a failure, or after `Stop`.
    Ended,
}

#[derive(Clone, Debug)]
pub(super) struct CaptureTask {
    context: Context,
    phase: Phase,
    snapshots: Snapshots,
    backoff: Backoff,
    /// The last offset that a poll has returned.
    reported: Option<Offset>,
    /// The boundary of the last offset whose records Kafka has stored, until it is committed.
    acknowledged: Option<Lsn>,
    /// Ends the task at the next poll, after the records before it.
    failure: Option<Error>,
}

impl CaptureTask {
    pub(super) fn new(cx: &mut Cx<'_>, task: &TaskContext, flaw: Option<Flaw>) -> Result<Self, Error> {
        let settings = Settings::parse(&task.config, &task.access)?;
        let options = &settings.options;
        let stored = task.offsets.get(&options.partition()).map(Offset::parse).transpose()?;
        let is_done =
            !settings.streams() && stored.is_some_and(|offset| offset.stage != Stage::SnapshotRunning);
        let offset = match options.snapshot_mode {
            SnapshotMode::Always => stored.map(|offset| Offset { stage: Stage::SnapshotRunning, ..offset }),
            _ => stored,
        };
        let mut snapshots = Snapshots::new(cx, options, &task.id, task.offsets.get(&options.partition()))?;
        snapshots.flaw = flaw;
        Ok(Self {
            snapshots,
            phase: if is_done { Phase::Ended } else { Phase::Waiting(cx.now.monotonic) },
            backoff: options.backoff(),
            reported: stored,
            acknowledged: None,
            failure: None,
            context: Context {
                connector: task.id.connector.clone(),
                emitter: Emitter::new(cx, options),
                calls: Calls::default(),
                recent: Recent::default(),
                offset,
                is_offset_due: false,
                committed: stored.map_or(Lsn(0), |offset| offset.boundary),
                flaw,
                settings: Arc::new(settings),
            },
        })
    }

    fn on_time(&mut self, cx: &mut Cx<'_>) {
        self.context.emitter.on_time(cx.now.monotonic);
        if matches!(self.phase, Phase::Waiting(until) if until <= cx.now.monotonic) {
            self.phase = Phase::Setup(Setup::start(cx, &mut self.context));
        } else if let Phase::Streaming(stream) = &mut self.phase
            && stream.on_time(cx, &mut self.context)
        {
            self.backoff.reset();
        }
    }

    fn on_reply(&mut self, cx: &mut Cx<'_>, lane: Lane, reply: CallResult) -> Result<(), Error> {
        let context = &mut self.context;
        match &mut self.phase {
            Phase::Setup(setup) => {
                match std::mem::replace(setup, Setup::Connect).on_reply(cx, context, reply)? {
                    Progress::Waiting(next) => *setup = next,
                    Progress::Ready(database, exported) => self.proceed(cx, database, exported),
                }
            }
            Phase::Snapshot(snapshot) => snapshot.on_reply(cx, context, reply)?,
            Phase::Opening(database, opening) => {
                if let Some(stream) = opening.on_reply(cx, context, database, reply)? {
                    self.phase = Phase::Streaming(Box::new(stream));
                }
            }
            Phase::Streaming(stream) => stream.on_reply(cx, context, lane, reply)?,
            Phase::Dropping(database) if lane == Lane::Report => {
                let statement = Statement::with(DROP_SLOT, vec![Param::Text(context.settings.slot.clone())]);
                context.calls.execute(cx, &database.session, [statement]);
            }
            Phase::Dropping(_) => {
                if let Err(error) = outcome::<Vec<Rows>>(reply) {
                    context.observe(
                        cx,
                        Event::warn("cannot drop the replication slot").with("reason", error.to_string()),
                    );
                }
            }
            Phase::Waiting(_) | Phase::Ended => {}
        }
        Ok(())
    }

    /// Starts what the offset calls for.
    fn proceed(&mut self, cx: &mut Cx<'_>, database: Database, exported: Option<Exported>) {
        let context = &mut self.context;
        self.phase = if context.offset().stage == Stage::SnapshotRunning {
            Phase::Snapshot(Box::new(Snapshot::start(cx, context, database, exported)))
        } else if context.settings.streams() {
            Phase::Opening(database, Opening::start(cx, context))
        } else {
            Phase::Ended
        };
    }

    /// Closes the connections. Unless the error is returned, the task connects again later.
    fn on_failure(&mut self, cx: &mut Cx<'_>, error: Error) -> Result<(), Error> {
        self.context.calls.cancel_all(cx);
        self.context.emitter.abandon();
        self.snapshots.interrupt(cx);
        self.phase = Phase::Ended;
        if !error.is_retriable {
            return Err(error);
        }
        if !self.context.settings.options.may_retry(&self.backoff) {
            return Err(Error::new(format!(
                "The task has reached errors.max.retries. The last error: {error}"
            )));
        }
        self.context.observe(cx, Event::warn("reconnecting to PostgreSQL").with("reason", error.message));
        self.phase = Phase::Waiting(self.backoff.fail(cx.now.monotonic, cx.rng));
        Ok(())
    }

    fn produce(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        match &mut self.phase {
            Phase::Snapshot(snapshot) => {
                if let Some(database) = snapshot.poll(cx, &mut self.context, into)? {
                    self.proceed(cx, database, None);
                }
                Ok(())
            }
            Phase::Streaming(stream) => {
                let (first, result) = (into.len(), stream.poll(cx, &mut self.context, into));
                self.snapshots.observe(cx, &self.context.settings.options, &into[first..]);
                result?;
                into.extend(
                    self.snapshots
                        .poll(cx, &mut Chunks { context: &mut self.context, server: stream.database.server }),
                );
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Progress without records is committed like any other, so that the slot never has to pass the committed offset.
    fn report_offset(&mut self, into: &mut Vec<SourceRecord>) {
        let is_due = std::mem::take(&mut self.context.is_offset_due) && self.context.offset != self.reported;
        let is_due = is_due || (self.snapshots.has_progressed() && matches!(self.phase, Phase::Streaming(_)));
        let Some(mut offset) = self.context.offset.filter(|_| is_due || !into.is_empty()) else { return };
        self.reported = Some(offset);
        if Flaw::ConfirmsUncommitted.is_on(self.context.flaw) {
            self.context.committed = offset.boundary;
        }
        if Flaw::SnapshotCompletesEarly.is_on(self.context.flaw) && offset.stage == Stage::SnapshotRunning {
            offset.stage = Stage::SnapshotCompleted;
        }
        self.context.emitter.set_offset(self.snapshots.report(offset.position()), into);
    }
}

impl Machine for CaptureTask {
    fn handle(&mut self, cx: &mut Cx<'_>, mut input: Input) -> Result<(), Error> {
        self.snapshots.handle(cx, &mut input)?;
        match input {
            Input::Start | Input::Wake => self.on_time(cx),
            Input::Reply(id, reply) => {
                if let Some(lane) = self.context.calls.finish(id) {
                    return self.on_reply(cx, lane, reply).or_else(|error| self.on_failure(cx, error));
                }
            }
            Input::Stop => {
                self.context.calls.cancel_all(cx);
                if let Phase::Streaming(stream) = std::mem::replace(&mut self.phase, Phase::Ended) {
                    let database = stream.close(cx, &mut self.context);
                    if self.context.settings.is_on(DROPS_SLOT) {
                        self.phase = Phase::Dropping(database);
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        let own = match &self.phase {
            Phase::Waiting(until) => Some(*until),
            Phase::Streaming(stream) => {
                earliest([Some(stream.next_deadline()), self.context.emitter.heartbeat_at()])
            }
            _ => None,
        };
        earliest([own, self.snapshots.next_deadline()])
    }

    fn has_stopped(&self) -> bool {
        self.context.calls.is_free(Lane::Report) && self.context.calls.is_free(Lane::Control)
    }

    fn metrics(&self, into: &mut Metrics) {
        self.snapshots.metrics(into);
        self.context.emitter.failures.metrics(&self.context.connector, into);
        let labels = [("connector", &*self.context.connector)];
        let mut flag = |name, help, holds: bool| into.gauge(name, help, &labels, f64::from(u8::from(holds)));
        let (is_snapshot, is_stream) =
            (matches!(self.phase, Phase::Snapshot(_)), matches!(self.phase, Phase::Streaming(_)));
        flag("klamm_connect_postgres_snapshot_running", "1 during a snapshot", is_snapshot);
        flag("klamm_connect_postgres_streaming", "1 while the task streams changes from its slot", is_stream);
    }
}

impl SourceTask for CaptureTask {
    fn poll(&mut self, cx: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        if self.failure.is_none() {
            self.failure = self.produce(cx, into).or_else(|error| self.on_failure(cx, error)).err();
            self.context.emitter.failures.log(cx);
            self.report_offset(into);
        }
        self.failure.take_if(|_| into.is_empty()).map_or(Ok(()), Err)
    }

    fn acknowledged(&mut self, _: &Arc<Position>, offset: &Position, _: Option<Written>) {
        if !offset.is_empty() {
            self.acknowledged = Offset::parse(offset).ok().map(|offset| offset.boundary);
        }
    }

    fn committed(&mut self, cx: &mut Cx<'_>) -> Result<(), Error> {
        // An offset from before the task went back to the slot's position can be ahead of the present one.
        let present = self.context.offset.map_or(Lsn(0), |offset| offset.boundary);
        if let Some(boundary) =
            self.acknowledged.take().filter(|it| *it > self.context.committed && *it <= present)
        {
            self.context.committed = boundary;
            if let Phase::Streaming(stream) = &mut self.phase {
                stream.report(cx, &mut self.context);
            }
        }
        Ok(())
    }
}
