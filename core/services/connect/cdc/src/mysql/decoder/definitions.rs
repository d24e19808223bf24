//! The statements that change the catalog: those of the binlog, of a snapshot and of the schema history.

use klamm_connect_api::{Cx, Error};

use super::{Decoder, inconsistent};
use crate::debezium::{Change, TableId};
use crate::mysql::ddl::{Context, Statement};
use crate::mysql::history::Entry;
use crate::mysql::offset::Offset;
use crate::mysql::output::{Output, Provenance};

impl Decoder {
    /// Applies the entries of the history. If the offset names none, they are written again with ids.
    pub(in crate::mysql) fn restore(&mut self, cx: &mut Cx<'_>, out: &mut Output, entries: Vec<Entry>) {
        let needs_ids = self.offset.history.is_none();
        for entry in entries {
            let statement = self.catalog.parse(&entry.sql, &entry.context).unwrap_or(Statement::Other);
            let is_relevant = !matches!(statement, Statement::Other);
            self.catalog.apply(statement, &entry.context);
            if needs_ids && is_relevant {
                self.record(cx, out, entry);
            }
        }
    }

    /// Starts a new history with the statements of a snapshot.
    pub(in crate::mysql) fn start_history(
        &mut self,
        cx: &mut Cx<'_>,
        out: &mut Output,
        statements: Vec<(String, Context)>,
        from: &Provenance,
    ) -> Result<(), Error> {
        let position =
            Offset { is_in_snapshot: true, events: 0, rows: 0, server_id: 0, ..self.offset.clone() };
        self.offset.history = None;
        statements.into_iter().try_for_each(|(sql, context)| {
            let statement = self.catalog.parse(&sql, &context).unwrap_or(Statement::Other);
            let entry = Entry { position: position.clone(), previous: None, sql: sql.into(), context };
            self.define(cx, out, statement, entry, from)
        })
    }

    pub(super) fn on_statement(
        &mut self,
        cx: &mut Cx<'_>,
        out: &mut Output,
        sql: &str,
        context: Context,
    ) -> Result<(), Error> {
        match self.catalog.parse(sql, &context) {
            Ok(Statement::Other) => Ok(()),
            Ok(Statement::Truncate(id)) => self.on_truncate(cx, out, &id),
            Ok(Statement::Write(names)) => self.on_write(cx, out, &names),
            Ok(statement) => {
                let (mut position, from) = (self.offset.clone(), self.from.clone());
                position.move_to(&from.file, self.end);
                (position.seconds, position.server_id) = (from.micros / 1_000_000, from.server_id);
                self.define(
                    cx,
                    out,
                    statement,
                    Entry { position, previous: None, sql: sql.into(), context },
                    &from,
                )
            }
            Err(reason) => inconsistent(cx, out, &format!("A statement cannot be parsed: {reason}")),
        }
    }

    fn on_truncate(&mut self, cx: &mut Cx<'_>, out: &mut Output, id: &TableId) -> Result<(), Error> {
        let is_skipped = out.setup.options.settings.list("skipped.operations").contains(&"t");
        if !is_skipped && let Some(captured) = self.captured(cx, out, id)? {
            let source = out.source(&self.from, &id.namespace, Some(&id.name), 0);
            out.emitter.change(&captured.table, Change::Truncate, source, cx.now.wall_ms, &mut out.records);
        }
        Ok(())
    }

    fn on_write(&self, cx: &mut Cx<'_>, out: &mut Output, names: &[TableId]) -> Result<(), Error> {
        for id in names.iter().filter(|id| self.catalog.contains(id)) {
            if out.setup.captures(id)? {
                let problem = format!(
                    "The binlog has a change of table {id} as a statement instead of rows. Every session needs \
                     binlog_format=ROW. To skip the change, set inconsistent.schema.handling.mode=warn"
                );
                return inconsistent(cx, out, &problem);
            }
        }
        Ok(())
    }

    fn define(
        &mut self,
        cx: &mut Cx<'_>,
        out: &mut Output,
        statement: Statement,
        entry: Entry,
        from: &Provenance,
    ) -> Result<(), Error> {
        let outcomes = self.catalog.apply(statement, &entry.context);
        self.tables.clear();
        self.maps.clear();
        for outcome in &outcomes {
            if let Some(changes) = &self.schema_changes {
                changes.emit(out, (&entry, outcome), &self.catalog, from, cx.now.wall_ms)?;
            }
        }
        self.record(cx, out, entry);
        Ok(())
    }

    /// Makes the entry the last one of the history.
    fn record(&mut self, cx: &mut Cx<'_>, out: &mut Output, mut entry: Entry) {
        entry.previous = self.offset.history.replace(format!("{:016x}", cx.rng.bits()).into());
        entry.position.history.clone_from(&self.offset.history);
        out.entries.push(entry);
    }
}
