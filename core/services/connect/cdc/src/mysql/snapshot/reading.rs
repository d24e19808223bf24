//! The second part of a snapshot: the rows of each table, in chunks.

use klamm_connect_api::{Cx, Error};
use klamm_connect_database::{Rows, Session, SqlCall, SqlError, Statement, outcome};

use super::{Baseline, Step, execute, failure, is_unchanged, overtaken};
use crate::debezium::{Change, SnapshotRecords, TableId};
use crate::mysql::captured::{Captured, quoted};
use crate::mysql::catalog::Catalog;
use crate::mysql::output::{Output, Provenance};
use crate::mysql::server::{Replied, results};

const CHUNK_BYTES: usize = 128 << 10;

#[derive(Clone, Debug)]
pub(in crate::mysql) struct Reading {
    session: Session,
    /// The session that holds the lock of `snapshot.locking.mode=extended`.
    lock: Option<Session>,
    catalog: Catalog,
    /// In reverse order.
    tables: Vec<TableId>,
    stage: Stage,
    from: Provenance,
    marks: SnapshotRecords,
}

#[derive(Clone, Debug)]
enum Stage {
    /// Takes the metadata lock of the table, and compares its definition with the one at the position.
    Verifying(TableId),
    Fetching(Box<Captured>),
    Unlocking,
}

impl Reading {
    /// Without `has_rows`, it only ends the snapshot.
    pub(in crate::mysql) fn start(
        out: &mut Output,
        baseline: Baseline,
        from: Provenance,
        has_rows: bool,
    ) -> Result<(Self, Step<()>), Error> {
        let Baseline { session, lock, catalog, captured, .. } = baseline;
        let mut tables = Vec::new();
        for id in captured.into_iter().rev() {
            if has_rows && out.setup.options.snapshots(&id)? {
                tables.push(id);
            }
        }
        let mut reading = Self {
            session,
            lock,
            catalog,
            tables,
            stage: Stage::Unlocking,
            from,
            marks: SnapshotRecords::new(),
        };
        let step = reading.next_table(out);
        Ok((reading, step))
    }

    pub(in crate::mysql) fn on_reply(
        &mut self,
        cx: &Cx<'_>,
        out: &mut Output,
        reply: Replied,
    ) -> Result<Step<()>, Error> {
        match &self.stage {
            Stage::Verifying(id) => {
                let [_, _, definition] = results(reply).map_err(failure)?;
                self.query(out, &id.clone(), &definition)
            }
            Stage::Fetching(captured) => {
                let rows: Rows = outcome(reply).map_err(|error: SqlError| {
                    let message = format!("Cannot read table {}: {}", captured.table.id, error.message);
                    if error.is_retriable() { Error::retriable(message) } else { Error::new(message) }
                })?;
                let first = out.records.len();
                let result = emit(cx, out, captured, &rows, &self.from);
                result.inspect_err(|_| out.records.truncate(first))?;
                self.marks.pass(&mut out.records, first);
                if rows.has_more {
                    return Ok(Step::Call(SqlCall::Fetch(self.session.clone())));
                }
                self.marks.end_table();
                Ok(self.next_table(out))
            }
            Stage::Unlocking => {
                results::<1>(reply)?;
                Ok(self.next_table(out))
            }
        }
    }

    /// The rollback releases the metadata lock of the previous table, so that DDL on it does not wait for the whole snapshot.
    fn next_table(&mut self, out: &mut Output) -> Step<()> {
        if let Some(id) = self.tables.pop() {
            let name = quoted(&id);
            self.stage = Stage::Verifying(id);
            let (touch, show) =
                (format!("SELECT 1 FROM {name} LIMIT 0"), format!("SHOW CREATE TABLE {name}"));
            execute(&self.session, ["ROLLBACK TO SAVEPOINT snapshot", &touch, &show])
        } else if let Some(lock) = self.lock.take() {
            self.stage = Stage::Unlocking;
            execute(&lock, ["UNLOCK TABLES"])
        } else {
            self.marks.finish(&mut out.records);
            Step::Done(())
        }
    }

    fn query(&mut self, out: &Output, id: &TableId, printed: &Rows) -> Result<Step<()>, Error> {
        let unreadable = |reason| Error::new(format!("The definition of table {id} is unknown: {reason}"));
        let definition = self.catalog.table(id).map_err(unreadable)?;
        if !is_unchanged(&self.catalog, id, printed) {
            return Err(overtaken());
        }
        let captured = Captured::new(out, id, &definition)?;
        let sql = out.setup.options.snapshot_query(id).cloned().unwrap_or_else(|| captured.query().into());
        self.stage = Stage::Fetching(Box::new(captured));
        Ok(Step::Call(SqlCall::Query {
            session: self.session.clone(),
            statement: Statement::new(sql),
            chunk_bytes: CHUNK_BYTES,
        }))
    }
}

fn emit(
    cx: &Cx<'_>,
    out: &mut Output,
    captured: &Captured,
    rows: &Rows,
    from: &Provenance,
) -> Result<(), Error> {
    let (table, positions) = (&captured.table, captured.positions(&rows.columns)?);
    for row in rows.iter() {
        let change = captured.snapshot_row(row, &positions, &mut out.emitter.failures).map(Change::Read);
        let Some(change) = out.emitter.failures.skip_change(change)? else { continue };
        let source = out.source(from, &table.id.namespace, Some(&table.id.name), 0);
        out.emitter.change(table, change, source, cx.now.wall_ms, &mut out.records);
    }
    Ok(())
}
