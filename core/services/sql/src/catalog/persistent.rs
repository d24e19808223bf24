//! Queries that run until they are terminated.

use std::sync::Arc;

use klamm_sql_syntax::{SqlError, Statement, parse_statement};
use klamm_streams_core::{TaskConfig, Topology};
use serde::{Deserialize, Serialize};

use super::Source;
use crate::explain::Explanation;
use crate::log::ProcessingLog;
use crate::query::{self, QueryPlan};
use crate::run;
use crate::settings::Settings;

/// A persistent query, with everything that decides its topology.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PersistentQuery {
    /// Its id, such as `CSAS_ORDERS_0`.
    pub id: String,
    /// The statement that has created it.
    pub kind: QueryKind,
    /// How many queries were created before it. No other query of the catalogue ever has this number.
    pub number: u64,
    /// How often it has been replaced. All revisions have the same input topics, internal topics and stores.
    pub revision: u32,
    /// Whether it is paused.
    pub is_paused: bool,
    /// The text of its statement.
    pub statement: String,
    /// Its SELECT, with custom types and variables resolved.
    pub(crate) select: String,
    /// The streams and tables that it reads, in the order of FROM and JOIN, as they were at its creation.
    pub sources: Vec<Arc<Source>>,
    /// The stream or table that it writes. The query of a SOURCE table has none.
    pub sink: Option<Arc<Source>>,
    /// The settings at its creation.
    pub settings: Settings,
}

/// The statement that creates a [`PersistentQuery`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum QueryKind {
    /// `CREATE STREAM ... AS SELECT` or `CREATE TABLE ... AS SELECT`.
    CreateAs,
    /// `INSERT INTO ... SELECT`.
    InsertInto,
    /// `CREATE SOURCE TABLE`: it only keeps the rows for pull queries.
    SourceTable,
}

impl PersistentQuery {
    /// Its topology. Run it with [`Self::task_config`].
    ///
    /// # Errors
    /// Only if the stored command was damaged.
    pub fn topology(&self, log: &ProcessingLog) -> Result<Topology, SqlError> {
        run::persistent_topology(self, &self.plan()?, log)
    }

    /// `base` with the error handlers of this query.
    pub fn task_config(&self, log: &ProcessingLog, base: TaskConfig) -> TaskConfig {
        log.task_config(&self.id, &self.settings, base)
    }

    /// Its plan, as `EXPLAIN` shows it.
    ///
    /// # Errors
    /// Only if the stored command was damaged.
    pub fn explain(&self) -> Result<Explanation, SqlError> {
        Explanation::of_persistent(self)
    }

    /// The stream or table that was created together with it.
    pub(crate) fn created_source(&self) -> Option<&str> {
        let source = match self.kind {
            QueryKind::CreateAs => self.sink.as_ref(),
            QueryKind::InsertInto => None,
            QueryKind::SourceTable => self.sources.first(),
        };
        source.map(|source| source.name.as_str())
    }

    pub(crate) fn plan(&self) -> Result<QueryPlan, SqlError> {
        let damaged = || SqlError::new(format!("The stored definition of the query {} is invalid", self.id));
        let Statement::Query(select) = parse_statement(&self.select, &())? else { return Err(damaged()) };
        if self.sources.len() != select.joins.len() + 1 {
            return Err(damaged());
        }
        let target = self.sink.as_deref().filter(|_| self.kind == QueryKind::InsertInto);
        let purpose = match self.kind {
            QueryKind::SourceTable => query::Purpose::SourceTable,
            _ => query::Purpose::Persistent { target },
        };
        query::plan(&select, &self.sources, purpose, &self.settings)
    }
}
