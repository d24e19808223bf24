//! Pull queries.

mod bounds;
mod gather;

use std::sync::Arc;

use klamm_sql_syntax::{Query, SqlError};
use klamm_streams_core::{TaskConfig, Topology};

pub use self::gather::Gatherer;
use crate::catalog::{Catalog, Column, ROWOFFSET, ROWPARTITION, Role, Source};
use crate::explain::Explanation;
use crate::log::ProcessingLog;
use crate::query::{self, Input, Node, Purpose, QueryPlan};
use crate::run;
use crate::settings::{PULL_ENABLED, SCAN_ENABLED, STREAM_PULL_ENABLED, Settings};
use crate::statement::Facts;

/// A query without `EMIT`, which reads the current rows of a table or all records of a stream.
///
/// The caller reads what [`Self::input`] names, from any number of servers, and passes it to a [`Gatherer`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PullQuery {
    /// The stream or table.
    pub source: Arc<Source>,
    /// What to read.
    pub input: PullInput,
    /// `LIMIT`, which the gatherer applies.
    pub limit: Option<u32>,
    /// The settings of the session.
    pub settings: Settings,
    plan: Arc<QueryPlan>,
    /// The plan of the query that maintains the table.
    maintainer: Option<Arc<QueryPlan>>,
}

/// What a [`PullQuery`] reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PullInput {
    /// Entries of a store, for [`Gatherer::add_entry`].
    Table(TableRead),
    /// The output of [`PullQuery::topology`] from the start of the topic to its current end, for [`Gatherer::add_record`].
    Stream,
}

/// The entries of a store that may match a query.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TableRead {
    /// The persistent query that has the store.
    pub query_id: String,
    /// The name of the store.
    pub store: String,
    /// Disjoint sets of keys. There may be none.
    pub reads: Vec<StoreRead>,
    /// In a windowed store, the earliest window start or session end.
    pub from_ms: Option<i64>,
    /// The latest one.
    pub to_ms: Option<i64>,
}

/// One key or a range of keys, serialized as in the store and without windows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoreRead {
    /// The key. Without it, this is a range.
    pub key: Option<Vec<u8>>,
    /// The bytes whose hash gives the partition of `key`. Without them, every partition must be read.
    pub partition_key: Option<Vec<u8>>,
    /// The first key of the range.
    pub from: Option<Vec<u8>>,
    /// The last key of the range.
    pub to: Option<Vec<u8>>,
}

impl PullQuery {
    pub(crate) fn new(
        select: &Query,
        catalog: &Catalog,
        settings: &Settings,
        facts: &Facts,
    ) -> Result<Self, SqlError> {
        settings.require(PULL_ENABLED, "A pull query")?;
        let source = catalog.find_source(&select.from.name)?;
        let read = if source.is_table() { as_stored(source) } else { source.clone() };
        let mut pull = Self {
            source: source.clone(),
            input: PullInput::Stream,
            limit: select.limit,
            settings: settings.clone(),
            plan: Arc::new(query::plan(select, &[read], Purpose::Pull, settings)?),
            maintainer: None,
        };
        if source.is_table() {
            pull.read_table(select, catalog, facts)?;
        } else {
            settings.require(STREAM_PULL_ENABLED, "A pull query on a stream")?;
        }
        Ok(pull)
    }

    /// The columns of its rows.
    pub fn columns(&self) -> &[Column] {
        &self.plan.columns
    }

    /// The same for the header of a response, in which the bounds of a table's windows belong to the key.
    #[doc(hidden)]
    pub fn header_columns(&self) -> Vec<Column> {
        let mut columns = self.plan.columns.clone();
        let keys = columns.iter_mut().zip(&self.plan.key_parts).filter(|(_, part)| part.is_some());
        keys.for_each(|(column, _)| column.role = Role::Key);
        columns
    }

    /// For [`PullInput::Stream`]: a topology without state that writes the matching records to `topic`.
    ///
    /// # Errors
    /// If `topic` is not a valid name.
    pub fn topology(&self, query_id: &str, log: &ProcessingLog, topic: &str) -> Result<Topology, SqlError> {
        run::transient_topology(self.scan(), (query_id, &self.settings), log, topic)
    }

    /// `base` with the error handlers of this query.
    pub fn task_config(&self, query_id: &str, log: &ProcessingLog, base: TaskConfig) -> TaskConfig {
        log.task_config(query_id, &self.settings, base)
    }

    /// An empty gatherer. Functions get this system time, and random numbers from this seed.
    pub fn gatherer(&self, now_ms: i64, seed: u64) -> Gatherer {
        Gatherer::new(self.clone(), now_ms, seed)
    }

    pub(crate) fn explain(&self, statement: &str) -> Result<Explanation, SqlError> {
        let mut last: Vec<_> = self.limit.iter().map(|limit| format!("LIMIT {limit}")).collect();
        last.extend((!self.plan.order.is_empty()).then(|| "SORT".to_owned()));
        let topology = match &self.input {
            PullInput::Stream => Some(self.topology("explain", &ProcessingLog::off(), "client")?),
            PullInput::Table(read) => {
                last.insert(0, read.describe());
                None
            }
        };
        Ok(Explanation::new(
            statement,
            &self.plan,
            std::slice::from_ref(&self.source),
            last,
            topology.as_ref(),
        ))
    }

    /// The part of the plan that sees one row at a time.
    fn scan(&self) -> &Node {
        match &self.plan.root.input {
            Input::Aggregate(aggregate) => &aggregate.input,
            _ => &self.plan.root,
        }
    }

    fn read_table(&mut self, select: &Query, catalog: &Catalog, facts: &Facts) -> Result<(), SqlError> {
        let name = &self.source.name;
        let query = catalog.creator(name).ok_or_else(|| {
            SqlError::at(select.from.name.span, format!("The table {name} is not queryable, because no query maintains it"))
                .with_hint(format!(
                    "Add EMIT CHANGES, declare it with CREATE SOURCE TABLE, or query a copy: CREATE TABLE COPY AS SELECT * FROM {name}."
                ))
        })?;
        for part in select.expressions().flat_map(|expr| expr.descendants()) {
            if let Some((_, name @ (ROWPARTITION | ROWOFFSET))) = part.as_column() {
                return Err(SqlError::at(part.span, format!("Pull queries on tables do not support {name}")));
            }
        }
        let maintainer = query.plan()?;
        let is_aggregate = matches!(maintainer.root.input, Input::Aggregate(_));
        let mut read = TableRead {
            query_id: query.id.clone(),
            store: if is_aggregate { run::AGGREGATE_STORE } else { run::RESULT_STORE }.to_owned(),
            reads: vec![StoreRead::default()],
            from_ms: None,
            to_ms: None,
        };
        // Only the store of an aggregation keeps the window apart from the key.
        if let Some(filter) = select.filter.as_ref().filter(|_| is_aggregate || self.source.window.is_none())
        {
            bounds::narrow(&mut read, filter, self, maintainer.root.partitioning.as_ref(), facts);
        }
        let is_range =
            select.filter.as_ref().is_some_and(|filter| bounds::compares_only_key(filter, &self.source));
        if !is_range && read.reads.iter().any(|read| read.key.is_none()) {
            self.settings.require(SCAN_ENABLED, "A pull query that scans a table")?;
        }
        (self.input, self.maintainer) = (PullInput::Table(read), Some(Arc::new(maintainer)));
        Ok(())
    }
}

impl TableRead {
    fn describe(&self) -> String {
        let what = match &self.reads[..] {
            [StoreRead { key: None, from: None, to: None, .. }] => "ALL KEYS".to_owned(),
            [StoreRead { key: None, .. }] => "A RANGE OF KEYS".to_owned(),
            [_] => "1 KEY".to_owned(),
            keys => format!("{} KEYS", keys.len()),
        };
        let windows = if self.from_ms.or(self.to_ms).is_some() { " IN A RANGE OF WINDOWS" } else { "" };
        format!("PULL {what}{windows} from the store {} of {}", self.store, self.query_id)
    }
}

/// A table as its store has it: header columns follow the value columns.
fn as_stored(table: &Arc<Source>) -> Arc<Source> {
    if table.header_columns().next().is_none() {
        return table.clone();
    }
    let headers = table.header_columns().map(|column| Column { role: Role::Value, ..column.clone() });
    let columns = table.key_columns().chain(table.value_columns()).cloned().chain(headers).collect();
    Arc::new(Source { columns, ..Source::clone(table) })
}
