//! The chunks of PostgreSQL's incremental snapshots. They need no write to the database.

use std::collections::VecDeque;

use klamm_connect_api::{Cx, Error, SourceRecord};
use klamm_connect_database::{Dialect, Rows, Statement, Target};

use super::Lsn;
use super::catalog::{Description, FLUSHED, RUNNING, Server, Tables, malformed};
use super::context::Context;
use super::relation::Relation;
use super::{snapshot, source};
use crate::debezium::TableId;
use crate::debezium::incremental::{Incremental, KeyColumn, Literal, Readiness, Selection, Source};

pub(super) type Snapshots = Incremental<Described, Vec<u32>>;

#[derive(Clone, Debug)]
pub(super) struct Described {
    oid: u32,
    description: Description,
    relation: Relation,
}

/// The last streamed transactions. One is streamed before it is visible while it waits for a synchronous standby.
#[derive(Clone, Debug, Default)]
pub(super) struct Recent(VecDeque<u32>);

impl Recent {
    const COUNT_MAX: usize = 4_096;

    pub(super) fn push(&mut self, xid: u32) {
        self.0.truncate(Self::COUNT_MAX);
        self.0.push_front(xid);
    }
}

pub(super) struct Chunks<'a> {
    pub(super) context: &'a mut Context,
    pub(super) server: Server,
}

impl Source for Chunks<'_> {
    type Table = Described;
    type Mark = Vec<u32>;

    fn target(&self) -> &Target {
        &self.context.settings.target
    }

    fn listing(&self) -> Vec<Statement> {
        vec![
            Tables::query(&self.context.settings),
            Statement::new("SET IntervalStyle = 'postgres'"),
            Statement::new("SET default_transaction_read_only = on"),
        ]
    }

    fn tables(&self, results: &[Rows]) -> Result<Vec<(TableId, Vec<Statement>)>, Error> {
        let Tables { mut captured, is_published_via_root, .. } =
            Tables::parse(&self.context.settings, results, 0)?;
        // The rows must have the topic of their changes.
        captured.retain(
            |table| if is_published_via_root { table.parent.is_none() } else { !table.is_partitioned },
        );
        let statements = |oid| {
            [Tables::query(&self.context.settings)]
                .into_iter()
                .chain(Description::queries([oid], []))
                .collect()
        };
        Ok(captured.into_iter().map(|table| (table.id, statements(table.oid))).collect())
    }

    fn table(
        &self,
        id: &TableId,
        results: &[Rows],
        surrogate: Option<&str>,
    ) -> Result<(Described, Selection), Error> {
        let (settings, description) = (&self.context.settings, Description::parse(results)?);
        let mut captured = Tables::parse(settings, results, 0)?.captured.into_iter();
        let table = captured.find(|table| table.id == *id && !description.columns(table.oid).is_empty());
        let table = table.ok_or_else(|| Error::retriable(format!("The table {id} has been dropped")))?;
        let relation = Relation::current(settings, &self.server, &table, &description)?;

        let column = |name: &str| {
            let found = description.columns(table.oid).iter().find(|column| *column.name == *name);
            let found = found.ok_or_else(|| Error::new(format!("It has no column {name}")))?;
            Ok(KeyColumn {
                name: found.name.clone(),
                literal: Literal::Untyped,
                is_optional: found.is_optional,
            })
        };
        let key = surrogate
            .into_iter()
            .chain(relation.key.iter().map(|name| &**name))
            .map(column)
            .collect::<Result<_, Error>>()?;
        let selection = Selection {
            dialect: Dialect::Postgres,
            topic: settings.options.topic(id),
            select: snapshot::select(&relation, &table),
            key,
        };
        Ok((Described { oid: table.oid, description, relation }, selection))
    }

    fn surround(
        &self,
        _: &mut Cx<'_>,
        table: &Described,
        query: Statement,
    ) -> Result<(Vec<Statement>, Vec<u32>), Error> {
        let mut statements = vec![Statement::new(RUNNING), query, Statement::new(FLUSHED)];
        statements.extend(Description::queries([table.oid], []));
        // After a restart, the offset has the last transaction of the earlier task.
        let last = self.context.offset.and_then(|offset| offset.xid).map(|xid| xid as u32);
        Ok((statements, self.context.recent.0.iter().copied().chain(last).collect()))
    }

    fn readiness(
        &self,
        table: &Described,
        streamed: &Vec<u32>,
        results: &[Rows],
    ) -> Result<Readiness, Error> {
        let [running, _, end, ..] = results else { return Err(malformed()) };
        let end = end.row(0).and_then(|row| Lsn::parse(row.text(0)?)).ok_or_else(malformed)?;
        if self.context.offset.is_none_or(|offset| offset.boundary < end) {
            return Ok(Readiness::Ahead);
        }

        let lacks_streamed =
            running.iter().filter_map(|row| row.integer(0)).any(|xid| streamed.contains(&(xid as u32)));
        Ok(if lacks_streamed || Description::parse(results)? != table.description {
            Readiness::Stale
        } else {
            Readiness::Ready
        })
    }

    fn convert(
        &mut self,
        cx: &Cx<'_>,
        table: &mut Described,
        rows: &Rows,
    ) -> Result<Vec<SourceRecord>, Error> {
        let offset = *self.context.offset();
        let (Context { settings, emitter, .. }, relation) = (&mut *self.context, &mut table.relation);
        let mut source = source::Source::new(settings);
        source.micros = cx.now.wall_ms.saturating_mul(1000);
        let source = source.value(emitter, Some(relation.id()), offset.boundary, offset.last_commit);

        let (positions, mut records) = (relation.positions_in(&rows.columns), Vec::with_capacity(rows.len()));
        for row in rows.iter() {
            let values = relation.row(settings, &mut emitter.failures, snapshot::cells(row, &positions));
            if let Some(values) = emitter.failures.skip_change(values)? {
                emitter.read_incrementally(
                    relation.table(),
                    values,
                    source.clone(),
                    cx.now.wall_ms,
                    &mut records,
                );
            }
        }
        Ok(records)
    }
}
