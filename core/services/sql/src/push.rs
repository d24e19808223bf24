//! Push queries.

use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_syntax::SqlError;
use klamm_streams_core::{Record, SerdeContext, SerdeError, TaskConfig, Topology};

use crate::catalog::{Column, Source};
use crate::explain::Explanation;
use crate::log::ProcessingLog;
use crate::query::QueryPlan;
use crate::run;
use crate::settings::Settings;

/// A query with `EMIT` that sends its rows to the client.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PushQuery {
    /// The streams and tables that it reads.
    pub sources: Vec<Arc<Source>>,
    /// `LIMIT`, which the caller applies.
    pub limit: Option<u32>,
    /// The settings of the session.
    pub settings: Settings,
    pub(crate) plan: Arc<QueryPlan>,
}

/// A row of a push query.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct OutputRow {
    /// One value for each column. A tombstone has only those of the key and the window.
    pub values: Vec<Value>,
    /// Whether the row of a table was deleted.
    pub is_tombstone: bool,
}

impl PushQuery {
    /// The columns of its rows.
    pub fn columns(&self) -> &[Column] {
        &self.plan.columns
    }

    /// Whether its rows are updates of a table.
    pub fn is_table(&self) -> bool {
        self.plan.root.is_table
    }

    /// A topology that writes the rows to `topic`, from which the caller takes them for [`Self::decode`].
    ///
    /// # Errors
    /// If `topic` is not a valid name.
    pub fn topology(&self, query_id: &str, log: &ProcessingLog, topic: &str) -> Result<Topology, SqlError> {
        run::transient_topology(&self.plan.root, (query_id, &self.settings), log, topic)
    }

    /// `base` with the error handlers of this query.
    pub fn task_config(&self, query_id: &str, log: &ProcessingLog, base: TaskConfig) -> TaskConfig {
        log.task_config(query_id, &self.settings, base)
    }

    /// The row in a record that the topology has written.
    ///
    /// # Errors
    /// If the record comes from elsewhere.
    pub fn decode(&self, key: Option<&[u8]>, value: Option<&[u8]>) -> Result<OutputRow, SqlError> {
        if let Some(value) = value {
            return Ok(OutputRow {
                values: run::encoding::read_row(value).map_err(unreadable)?,
                is_tombstone: false,
            });
        }
        let serde = run::internal_key_serde(self.plan.root.window);
        let key = key
            .map(|key| serde.deserialize(&SerdeContext::key("", &()), key))
            .transpose()
            .map_err(unreadable)?;
        let record = Record::new(key, None, 0);
        let parts = self.plan.key_parts.iter();
        let values = parts
            .map(|part| part.as_ref().map_or(Value::Null, |part| run::extra_value(part, &record, || None)));
        Ok(OutputRow { values: values.collect(), is_tombstone: true })
    }

    pub(crate) fn explain(&self, statement: &str) -> Result<Explanation, SqlError> {
        let topology = self.topology("explain", &ProcessingLog::off(), "client")?;
        let last = self.limit.iter().map(|limit| format!("LIMIT {limit}")).collect();
        Ok(Explanation::new(statement, &self.plan, &self.sources, last, Some(&topology)))
    }
}

pub(crate) fn unreadable(error: SerdeError) -> SqlError {
    SqlError::new(format!("Cannot read a row of the query: {error}"))
}
