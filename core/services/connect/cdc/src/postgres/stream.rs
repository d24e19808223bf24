//! Streaming: the replication connection, its batches and its status updates.

use klamm_connect_api::{Cx, Error, SourceRecord};
use klamm_connect_database::{Rows, Statement, outcome};
use klamm_service::{Event, Timestamp};

use super::Lsn;
use super::catalog::{Description, Slot};
use super::changes::{Changes, violation};
use super::context::{CallResult, Context, Database, Lane};
use super::pgoutput::Frame;
use super::replication::{Batch, Connection, ReplicationCall, Status};
use super::requirements;

/// The call whose reply comes next, before streaming.
#[derive(Clone, Debug)]
pub(super) enum Opening {
    Connect,
    Start(Connection),
    /// The server silently starts at the slot if that is ahead. Only now, while the task holds the slot, can it rule that out.
    Verify(Connection),
}

impl Opening {
    pub(super) fn start(cx: &mut Cx<'_>, context: &mut Context) -> Self {
        context.calls.start(
            cx,
            Lane::Control,
            ReplicationCall::Connect(Box::new(context.settings.target.clone())),
        );
        Self::Connect
    }

    /// Returns the stream when it has started.
    pub(super) fn on_reply(
        &mut self,
        cx: &mut Cx<'_>,
        context: &mut Context,
        database: &Database,
        reply: CallResult,
    ) -> Result<Option<Stream>, Error> {
        let (settings, from) = (context.settings.clone(), context.offset().resume_point());
        match self {
            Self::Connect => {
                let connection: Connection =
                    outcome(reply).map_err(|error| requirements::replication_failure(&settings, error))?;
                let call = ReplicationCall::Start {
                    connection: connection.clone(),
                    slot: settings.slot.clone(),
                    publication: settings.publication.clone(),
                    from,
                    has_messages: database.server.major_version >= 14,
                };
                context.calls.start(cx, Lane::Control, call);
                *self = Self::Start(connection);
            }
            Self::Start(connection) => {
                // The next setup decides what a missing slot means.
                outcome::<()>(reply)
                    .map_err(|it| if it.state == "42704" { Error::retriable(it) } else { it.into() })?;
                context.calls.execute(cx, &database.session, [Slot::query(&settings)]);
                *self = Self::Verify(connection.clone());
            }
            Self::Verify(connection) => {
                let slot =
                    Slot::parse(&outcome::<Vec<Rows>>(reply)?, 0)?.filter(|slot| slot.confirmed <= from);
                let slot = slot.ok_or_else(|| {
                    Error::retriable(format!("The replication slot {} has changed", settings.slot))
                })?;
                let event = Event::info("started streaming").with("slot", settings.slot.clone());
                context.observe(cx, event.with("lsn", from.to_string()));
                return Ok(Some(Stream::new(
                    cx,
                    context,
                    database.clone(),
                    connection.clone(),
                    slot.confirmed,
                )));
            }
        }
        Ok(None)
    }
}

/// What the SQL session is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Query {
    Description,
    HeartbeatAction,
}

#[derive(Clone, Debug)]
pub(super) struct Stream {
    pub(super) database: Database,
    connection: Connection,
    changes: Changes,
    batch: Batch,
    /// The first message of the batch that is not consumed.
    next: usize,
    query: Option<Query>,
    received: Lsn,
    /// The slot's position, which must not go back.
    confirmed: Lsn,
    status_at: Timestamp,
    is_status_due: bool,
    is_reply_due: bool,
}

impl Stream {
    fn new(
        cx: &mut Cx<'_>,
        context: &mut Context,
        database: Database,
        connection: Connection,
        confirmed: Lsn,
    ) -> Self {
        let mut stream = Self {
            changes: Changes::new(&context.settings, database.server),
            database,
            connection,
            batch: Batch::default(),
            next: 0,
            query: None,
            received: confirmed,
            confirmed,
            status_at: cx.now.monotonic.after_ms(context.settings.status_interval_ms),
            is_status_due: false,
            is_reply_due: false,
        };
        stream.report(cx, context);
        stream
    }

    pub(super) fn next_deadline(&self) -> Timestamp {
        self.status_at
    }

    /// Sends the periodic status update, which keeps the connection alive also while the task is not polled. Returns whether it did.
    pub(super) fn on_time(&mut self, cx: &mut Cx<'_>, context: &mut Context) -> bool {
        let is_due = self.status_at <= cx.now.monotonic;
        if is_due {
            self.status_at = cx.now.monotonic.after_ms(context.settings.status_interval_ms);
            context.is_offset_due = true;
            self.report(cx, context);
        }
        is_due
    }

    /// Tells the slot of what Kafka has committed.
    pub(super) fn report(&mut self, cx: &mut Cx<'_>, context: &mut Context) {
        self.is_status_due = true;
        self.maybe_report(cx, context);
    }

    pub(super) fn on_reply(
        &mut self,
        cx: &mut Cx<'_>,
        context: &mut Context,
        lane: Lane,
        reply: CallResult,
    ) -> Result<(), Error> {
        match lane {
            Lane::Read => (self.batch, self.next) = (outcome(reply)?, 0),
            Lane::Report => {
                outcome::<()>(reply)?;
                self.maybe_report(cx, context);
            }
            Lane::Control => match (self.query.take(), outcome::<Vec<Rows>>(reply)) {
                (Some(Query::Description), results) => {
                    self.changes.description = Some(Description::parse(&results?)?)
                }
                (_, Err(error)) if error.is_retriable() => return Err(error.into()),
                (_, Err(error)) => {
                    context.observe(
                        cx,
                        Event::warn("heartbeat.action.query has failed").with("reason", error.to_string()),
                    );
                }
                (_, Ok(_)) => {}
            },
        }
        Ok(())
    }

    pub(super) fn poll(
        &mut self,
        cx: &mut Cx<'_>,
        context: &mut Context,
        into: &mut Vec<SourceRecord>,
    ) -> Result<(), Error> {
        if self.query != Some(Query::Description) {
            self.consume(cx, context, into)?;
        }
        if self.next == self.batch.0.len() && context.calls.is_free(Lane::Read) {
            (self.batch, self.next) = (Batch::default(), 0);
            context.calls.start(cx, Lane::Read, ReplicationCall::Read(self.connection.clone()));
        }
        self.maybe_report(cx, context);
        if context.emitter.maybe_heartbeat(cx, into) && self.query.is_none() {
            let action = context
                .settings
                .options
                .settings
                .text("heartbeat.action.query")
                .filter(|sql| !sql.is_empty());
            if let Some(action) = action.map(Statement::new) {
                context.calls.execute(cx, &self.database.session, [action]);
                self.query = Some(Query::HeartbeatAction);
            }
        }
        Ok(())
    }

    /// Sends the last status update, and ends the replication connection.
    pub(super) fn close(mut self, cx: &mut Cx<'_>, context: &mut Context) -> Database {
        let status = self.status(context);
        context.calls.start(cx, Lane::Report, ReplicationCall::Close(self.connection, status));
        self.database
    }

    fn consume(
        &mut self,
        cx: &mut Cx<'_>,
        context: &mut Context,
        into: &mut Vec<SourceRecord>,
    ) -> Result<(), Error> {
        while let Some(bytes) = self.batch.0.get(self.next) {
            match Frame::parse(bytes).ok_or_else(|| violation("a malformed message"))? {
                Frame::Keepalive { end, wants_reply } => {
                    self.received = self.received.max(end);
                    self.is_reply_due |= wants_reply;
                    self.changes.on_keepalive(context, end);
                }
                Frame::Data(lsn, message) => {
                    self.received = self.received.max(lsn);
                    if let Some(queries) = self.changes.apply(cx, context, lsn, message, into)? {
                        if self.query.is_none() {
                            context.calls.execute(cx, &self.database.session, queries);
                            self.query = Some(Query::Description);
                        }
                        break;
                    }
                }
            }
            self.next += 1;
        }
        Ok(())
    }

    fn status(&mut self, context: &Context) -> Status {
        if context.settings.confirms {
            self.confirmed = self.confirmed.max(context.committed);
        }
        Status { received: self.received.max(self.confirmed), confirmed: self.confirmed }
    }

    /// A server that shuts down asks for replies until the client has confirmed everything. A reply without a confirmed position
    /// lets it go by what has been received instead, so that it does not wait for the next offset commit.
    fn maybe_report(&mut self, cx: &mut Cx<'_>, context: &mut Context) {
        if !context.calls.is_free(Lane::Report) {
            return;
        }
        let status = if std::mem::take(&mut self.is_status_due) {
            self.status(context)
        } else if std::mem::take(&mut self.is_reply_due) {
            Status { received: self.received, confirmed: Lsn(0) }
        } else {
            return;
        };
        context.calls.start(cx, Lane::Report, ReplicationCall::Report(self.connection.clone(), status));
    }
}
