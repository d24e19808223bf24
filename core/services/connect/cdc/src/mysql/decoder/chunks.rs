//! The chunks of MySQL's and MariaDB's incremental snapshots.
//!
//! A transaction is in the binlog before it is visible. `gtid_executed` and MariaDB's `binlog_snapshot_position` say what is visible.
//! Without them, a write to the signal table waits for it, because the server commits in the order of the binlog.

use std::sync::Arc;

use klamm_connect_api::{Cx, Error, SourceRecord};
use klamm_connect_database::{Dialect, Rows, Statement, Target};
use klamm_wire::Str;

use super::Decoder;
use crate::debezium::TableId;
use crate::debezium::incremental::{Incremental, KeyColumn, Literal, Readiness, Selection, Source};
use crate::mysql::captured::{Captured, quoted};
use crate::mysql::definition::{DataType, TableDefinition, is_same_name};
use crate::mysql::gtid::GtidSet;
use crate::mysql::mariadb::GtidPosition;
use crate::mysql::offset::file_order;
use crate::mysql::output::{Output, Provenance};
use crate::mysql::server::{Server, gtids};

pub(in crate::mysql) type Snapshots = Incremental<(Arc<TableDefinition>, Captured), Streamed>;

/// What a query must see.
#[derive(Clone, Debug)]
pub(in crate::mysql) enum Streamed {
    Gtids(GtidSet),
    /// The file and position at which MariaDB's last transaction begins.
    Begun(Option<(Str, u64)>),
    /// The write before the query ensures it.
    All,
}

pub(in crate::mysql) struct Chunks<'a> {
    pub(in crate::mysql) decoder: &'a Decoder,
    pub(in crate::mysql) out: &'a mut Output,
    pub(in crate::mysql) server: &'a Server,
}

impl Chunks<'_> {
    fn has_reached(&self, status: &Rows, mariadb_gtids: Option<&Rows>) -> Result<bool, Error> {
        let Decoder { offset, from, end, .. } = self.decoder;
        if let Some(streamed) = offset.usable_gtids().filter(|_| self.server.has_gtids) {
            return Ok(gtids(cell(status, 0, 4))?.is_subset(streamed));
        }
        if let Some((streamed, logged)) = offset.mariadb_gtids.as_ref().zip(mariadb_gtids) {
            return Ok(streamed.covers(&GtidPosition::parse(cell(logged, 0, 0)).unwrap_or_default()));
        }
        let streamed = (file_order(&from.file), *end).max((file_order(&offset.file), offset.position));
        Ok(streamed >= (file_order(cell(status, 0, 0)), cell(status, 0, 1).parse().unwrap_or_default()))
    }
}

fn cell(rows: &Rows, row: usize, column: usize) -> &str {
    rows.row(row).and_then(|row| row.text(column)).unwrap_or_default()
}

impl Source for Chunks<'_> {
    type Table = (Arc<TableDefinition>, Captured);
    type Mark = Streamed;

    fn target(&self) -> &Target {
        &self.out.setup.target
    }

    fn listing(&self) -> Vec<Statement> {
        ["SET SESSION sql_mode = ''", "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"]
            .map(Statement::new)
            .into()
    }

    fn tables(&self, _: &[Rows]) -> Result<Vec<(TableId, Vec<Statement>)>, Error> {
        let captured = |id: &TableId| {
            self.out
                .setup
                .captures(id)
                .map(|is_captured| is_captured.then(|| (id.clone(), Vec::new())))
                .transpose()
        };
        self.decoder.catalog.ids().filter_map(captured).collect()
    }

    fn table(
        &self,
        id: &TableId,
        _: &[Rows],
        surrogate: Option<&str>,
    ) -> Result<(Self::Table, Selection), Error> {
        let definition = self.decoder.catalog.table(id).map_err(Error::new)?;
        let column = |name: &str| {
            let found = definition.columns.iter().find(|column| is_same_name(&column.name, name));
            let found = found.ok_or_else(|| Error::new(format!("It has no column {name}")))?;
            let literal = match found.kind {
                DataType::Float | DataType::Double => Literal::Number("0e0"),
                DataType::Integer(_) | DataType::Boolean | DataType::Decimal | DataType::Year => {
                    Literal::Number("0")
                }
                DataType::Bit | DataType::Enum | DataType::Set => Literal::Number("0"),
                DataType::Binary | DataType::VarBinary | DataType::Blob => Literal::Bytes,
                _ => Literal::Text,
            };
            Ok(KeyColumn { name: found.name.clone(), literal, is_optional: found.is_optional })
        };
        let key = surrogate
            .into_iter()
            .chain(definition.key.iter().map(|name| &**name))
            .map(column)
            .collect::<Result<_, Error>>()?;

        let captured = Captured::new(self.out, id, &definition)?;
        let selection = Selection {
            dialect: Dialect::MySql,
            topic: self.out.setup.options.topic(id),
            select: captured.query(),
            key,
        };
        Ok(((definition, captured), selection))
    }

    fn surround(
        &self,
        cx: &mut Cx<'_>,
        _: &Self::Table,
        query: Statement,
    ) -> Result<(Vec<Statement>, Streamed), Error> {
        let (status, signals) = (Statement::new(self.server.status_query()), &self.out.setup.options.signals);
        if self.server.session.is_mariadb() {
            let visible = Statement::new("SHOW STATUS LIKE 'binlog_snapshot_%'");
            return Ok((
                vec![visible, query, status, Statement::new("SELECT @@gtid_binlog_pos")],
                Streamed::Begun(self.decoder.last_begin.clone()),
            ));
        }
        if let Some(mut streamed) = self.decoder.offset.gtids.clone().filter(|_| self.server.has_gtids) {
            if let Some((origin, number)) =
                self.decoder.transaction.as_ref().and_then(|transaction| transaction.gtid.clone())
            {
                streamed.add(origin, number..number.saturating_add(1));
            }
            return Ok((
                vec![Statement::new("SELECT @@GLOBAL.gtid_executed"), query, status],
                Streamed::Gtids(streamed),
            ));
        }

        let table = signals.table.as_ref().filter(|_| !signals.is_read_only);
        let table = table.ok_or_else(|| {
            Error::new("Without GTIDs, the connector must be able to write to signal.data.collection")
        })?;
        let write = format!(
            "INSERT INTO {} VALUES ('{:016x}-open', 'snapshot-window-open', NULL)",
            quoted(table),
            cx.rng.bits()
        );
        Ok((vec![Statement::new(write), query, status], Streamed::All))
    }

    fn readiness(
        &self,
        (definition, captured): &Self::Table,
        streamed: &Streamed,
        results: &[Rows],
    ) -> Result<Readiness, Error> {
        let [visible, _, status, rest @ ..] = results else {
            return Err(Error::new("A call has the wrong number of results"));
        };
        if !self.has_reached(status, rest.first())? {
            return Ok(Readiness::Ahead);
        }

        let is_visible = match streamed {
            Streamed::Gtids(streamed) => streamed.is_subset(&gtids(cell(visible, 0, 0))?),
            Streamed::Begun(Some((file, position))) => {
                (file_order(file), *position)
                    < (file_order(cell(visible, 0, 1)), cell(visible, 1, 1).parse().unwrap_or_default())
            }
            Streamed::Begun(None) | Streamed::All => true,
        };
        let is_unchanged = self
            .decoder
            .catalog
            .table(&captured.table.id)
            .is_ok_and(|present| Arc::ptr_eq(&present, definition));
        Ok(if is_visible && is_unchanged { Readiness::Ready } else { Readiness::Stale })
    }

    fn convert(
        &mut self,
        cx: &Cx<'_>,
        (_, captured): &mut Self::Table,
        rows: &Rows,
    ) -> Result<Vec<SourceRecord>, Error> {
        let (table, offset) = (&captured.table, &self.decoder.offset);
        let from = Provenance {
            micros: cx.now.wall_ms * 1000,
            file: offset.file.clone(),
            position: offset.position,
            ..Provenance::default()
        };
        let source = self.out.source(&from, &table.id.namespace, Some(&table.id.name), 0);

        let (emitter, mut records) = (&mut self.out.emitter, Vec::with_capacity(rows.len()));
        let positions = if rows.is_empty() { Vec::new() } else { captured.positions(&rows.columns)? };
        for row in rows.iter() {
            let values = captured.snapshot_row(row, &positions, &mut emitter.failures);
            if let Some(values) = emitter.failures.skip_change(values)? {
                emitter.read_incrementally(table, values, source.clone(), cx.now.wall_ms, &mut records);
            }
        }
        Ok(records)
    }
}
