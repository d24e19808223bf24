//! From the messages of `pgoutput` to records and offsets.

use std::collections::BTreeMap;

use klamm_connect_api::{Cx, Error, SourceRecord, Value};
use klamm_connect_database::Statement;
use klamm_service::Event;

use super::catalog::{Description, Server};
use super::config::Settings;
use super::context::Context;
use super::offset::{EventKind, Offset, Place, Stage};
use super::pgoutput::{Cell, Message, RelationMessage, Tuple};
use super::relation::Relation;
use super::source::{Messages, Source};
use super::{Flaw, Lsn};
use crate::debezium::{Change, Failures, TableId};

/// Decodes the messages of one connection.
#[derive(Clone, Debug)]
pub(super) struct Changes {
    server: Server,
    /// `None` for a table that is not captured.
    relations: BTreeMap<u32, Option<Relation>>,
    /// For the relation message that has been left unconsumed.
    pub(super) description: Option<Description>,
    source: Source,
    messages: Messages,
    /// The last event of the open transaction.
    place: Option<Place>,
    /// While the open transaction repeats events: the last one that was delivered before.
    delivered: Option<Place>,
}

impl Changes {
    pub(super) fn new(settings: &Settings, server: Server) -> Self {
        let (source, messages) = (Source::new(settings), Messages::new(settings));
        Self {
            server,
            relations: BTreeMap::new(),
            description: None,
            source,
            messages,
            place: None,
            delivered: None,
        }
    }

    /// Everything that has committed before `end` has been received.
    pub(super) fn on_keepalive(&self, context: &mut Context, end: Lsn) {
        let offset = context.offset();
        // The transaction that a task resumes may not have arrived again yet.
        if self.place.is_none() && offset.partial.is_none() && end > offset.boundary {
            (offset.stage, offset.boundary) = (Stage::Streaming, end);
        }
    }

    /// Consumes a message, or returns the queries for the [`Changes::description`] that it needs first. After an error, the offset
    /// and `into` are as before.
    pub(super) fn apply(
        &mut self,
        cx: &mut Cx<'_>,
        context: &mut Context,
        lsn: Lsn,
        message: Message<'_>,
        into: &mut Vec<SourceRecord>,
    ) -> Result<Option<[Statement; 2]>, Error> {
        let kind = match &message {
            Message::Relation(relation) => return self.on_relation(cx, context, relation),
            Message::Begin { .. } => Some(EventKind::Begin),
            Message::Insert { .. } => Some(EventKind::Insert),
            Message::Update { .. } => Some(EventKind::Update),
            Message::Delete { .. } => Some(EventKind::Delete),
            Message::Truncate { .. } => Some(EventKind::Truncate),
            Message::Logical { is_transactional: true, .. } => Some(EventKind::Message),
            Message::Logical { .. } | Message::Commit { .. } | Message::Origin { .. } | Message::Type => None,
        };
        let place = match (kind, self.place) {
            (None, _) => None,
            (Some(EventKind::Begin), None) => Some(Place::begin(lsn)),
            (Some(kind), Some(last)) if kind != EventKind::Begin => Some(last.next(kind, lsn)),
            _ => return Err(violation("a message outside its transaction")),
        };
        let before = into.len();
        self.emit(cx.now.wall_ms, context, lsn, message, into).inspect_err(|_| into.truncate(before))?;
        if let Some(place) = place {
            self.place = Some(place);
            if !self.advance(context, place) {
                into.truncate(before);
            }
        }
        Ok(None)
    }

    /// Moves the offset to an event. Returns false for one that was delivered before the connection began.
    fn advance(&mut self, context: &mut Context, place: Place) -> bool {
        let skips_all = Flaw::SkipsRestOfTransaction.is_on(context.flaw);
        let offset = context.offset();
        if place.kind == EventKind::Begin {
            self.delivered = offset.partial.filter(|_| offset.xid == self.source.xid);
        }
        if self.delivered.is_some_and(|delivered| delivered.covers(place) || skips_all) {
            return false;
        }
        self.delivered = None;
        if place.kind == EventKind::Begin {
            offset.boundary = offset.resume_point();
        }
        *offset = Offset {
            stage: Stage::Streaming,
            partial: Some(place),
            xid: self.source.xid,
            micros: self.source.micros,
            ..*offset
        };
        true
    }

    /// Appends the records of a message.
    fn emit(
        &mut self,
        now_ms: i64,
        context: &mut Context,
        lsn: Lsn,
        message: Message<'_>,
        into: &mut Vec<SourceRecord>,
    ) -> Result<(), Error> {
        let xid = self.source.xid.unwrap_or_default();
        context.emitter.rename(|| format!("{xid}:{}", lsn.0));
        match message {
            Message::Begin { micros, xid } => {
                context.recent.push(xid);
                (self.source.micros, self.source.xid, self.source.origin) = (micros, Some(xid.into()), None);
                context.emitter.begin(|| format!("{xid}:{}", lsn.0), micros.div_euclid(1000), into);
            }
            Message::Commit { end } => {
                self.place.take().ok_or_else(|| violation("a commit without a transaction"))?;
                context.emitter.end(self.source.micros.div_euclid(1000), into);
                self.complete(context, end);
            }
            Message::Origin { lsn, name } => self.source.origin = Some((name.into(), lsn)),
            Message::Insert { relation, new } => {
                self.change(now_ms, context, lsn, relation, into, |table, settings, failures| {
                    Ok(Change::Create(row(table, settings, failures, new)?))
                })?
            }
            Message::Update { relation, old, new } => {
                self.change(now_ms, context, lsn, relation, into, |table, settings, failures| {
                    update(table, settings, failures, old, new)
                })?;
            }
            Message::Delete { relation, old } => {
                self.change(now_ms, context, lsn, relation, into, |table, settings, failures| {
                    Ok(Change::Delete(row(table, settings, failures, old)?))
                })?
            }
            Message::Truncate { relations } => {
                for relation in relations {
                    self.change(now_ms, context, lsn, relation, into, |_, _, _| Ok(Change::Truncate))?;
                }
            }
            Message::Logical { is_transactional, prefix, content } => {
                let is_captured = context.settings.message_prefixes.admits(prefix)?;
                if !is_transactional {
                    (self.source.micros, self.source.xid, self.source.origin) =
                        (now_ms.saturating_mul(1000), None, None);
                    self.complete(context, lsn);
                }
                if is_captured {
                    let last_commit = context.offset().last_commit;
                    let source = self.source.value(&context.emitter, None, lsn, last_commit);
                    into.push(self.messages.record(&mut context.emitter, prefix, content, source, now_ms));
                }
            }
            Message::Relation(_) | Message::Type => {}
        }
        Ok(())
    }

    fn complete(&self, context: &mut Context, end: Lsn) {
        let offset = Offset::at(Stage::Streaming, end, self.source.micros);
        context.offset = Some(Offset { xid: self.source.xid, last_commit: Some(end), ..offset });
    }

    fn change(
        &mut self,
        now_ms: i64,
        context: &mut Context,
        lsn: Lsn,
        oid: u32,
        into: &mut Vec<SourceRecord>,
        decode: impl FnOnce(&mut Relation, &Settings, &mut Failures) -> Result<Change, Error>,
    ) -> Result<(), Error> {
        let known = self.relations.get_mut(&oid).ok_or_else(|| violation("a change of an unknown table"))?;
        let Some(relation) = known else { return Ok(()) };
        let change = decode(relation, &context.settings, &mut context.emitter.failures);
        let Some(change) = context.emitter.failures.skip_change(change)? else { return Ok(()) };
        let last_commit = context.offset().last_commit;
        let source = self.source.value(&context.emitter, Some(relation.id()), lsn, last_commit);
        context.emitter.change(relation.table(), change, source, now_ms, into);
        Ok(())
    }

    fn on_relation(
        &mut self,
        cx: &mut Cx<'_>,
        context: &Context,
        message: &RelationMessage<'_>,
    ) -> Result<Option<[Statement; 2]>, Error> {
        let id = TableId { namespace: message.namespace.into(), name: message.name.into() };
        if !context.settings.options.captures(&id)? {
            self.relations.insert(message.oid, None);
            return Ok(None);
        }
        let known = self.relations.get(&message.oid).and_then(Option::as_ref);
        if Flaw::RenameIgnored.is_on(context.flaw)
            && known.is_some_and(|known| known.needed_columns().count() == message.columns.len())
        {
            return Ok(None);
        }
        let Some(description) = self.description.take() else {
            return Ok(Some(Description::queries(
                [message.oid],
                message.columns.iter().map(|column| column.type_oid),
            )));
        };
        let relation = Relation::historic(&context.settings, &self.server, message, &description)?;
        let mut columns = message.columns.iter().enumerate();
        let lacks_key = columns.any(|(index, column)| relation.table().is_key(index) && !column.is_identity);
        if self.relations.insert(message.oid, Some(relation)).is_none() && lacks_key {
            let event = Event::warn("deletes lack the key of a table: set its REPLICA IDENTITY to FULL");
            context.observe(cx, event.with("table", id.to_string()));
        }
        Ok(None)
    }
}

pub(super) fn violation(what: &str) -> Error {
    Error::new(format!("The server has violated the replication protocol: it has sent {what}"))
}

fn check_width(relation: &Relation, tuple: Tuple<'_>) -> Result<(), Error> {
    if tuple.len == relation.width() { Ok(()) } else { Err(violation("a row that does not match its table")) }
}

fn row(
    relation: &mut Relation,
    settings: &Settings,
    failures: &mut Failures,
    tuple: Tuple<'_>,
) -> Result<Vec<Value>, Error> {
    check_width(relation, tuple)?;
    relation.row(settings, failures, tuple.cells())
}

/// The old row has the values in TOAST storage that the new one lacks, if they are part of the replica identity.
fn update(
    relation: &mut Relation,
    settings: &Settings,
    failures: &mut Failures,
    old: Option<Tuple<'_>>,
    new: Tuple<'_>,
) -> Result<Change, Error> {
    let Some(old) = old else { return Ok(Change::Update(None, row(relation, settings, failures, new)?)) };
    check_width(relation, new)?;
    let before = row(relation, settings, failures, old)?;
    let merged = old.cells().zip(new.cells()).map(|cells| match cells {
        (old @ Cell::Text(_), Cell::Unchanged) => old,
        (_, new) => new,
    });
    Ok(Change::Update(Some(before), relation.row(settings, failures, merged)?))
}
