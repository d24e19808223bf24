//! The streams, tables, types and queries that exist, and the commands that change them.

mod command;
mod persistent;
mod source;

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_sql_syntax::{Name, SqlError, SqlType};

pub(crate) use self::command::Action;
pub use self::command::{Applied, ApplyError, COMMAND_VERSION, Command};
pub use self::persistent::{PersistentQuery, QueryKind};
pub use self::source::{Column, KeyWindow, Role, Source, TimestampColumn};
pub(crate) use self::source::{
    RESERVED_NAMES, ROWOFFSET, ROWPARTITION, ROWTIME, WINDOWEND, WINDOWSTART, check_room, headers_type,
    keyword, noun,
};

/// The result of applying a sequence of [`Command`]s. It is cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Catalog {
    version: u64,
    queries_created: u64,
    sources: Arc<BTreeMap<String, Arc<Source>>>,
    types: Arc<BTreeMap<String, SqlType>>,
    queries: Arc<BTreeMap<String, Arc<PersistentQuery>>>,
}

impl Catalog {
    /// An empty catalogue.
    pub fn new() -> Self {
        Self::default()
    }

    /// The number of commands that have been applied.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The stream or table with this name.
    pub fn source(&self, name: &str) -> Option<&Arc<Source>> {
        self.sources.get(name)
    }

    /// All streams and tables, ordered by name.
    pub fn sources(&self) -> impl Iterator<Item = &Arc<Source>> {
        self.sources.values()
    }

    /// The custom types, which the parser needs.
    pub fn types(&self) -> &BTreeMap<String, SqlType> {
        &self.types
    }

    /// The persistent query with this id.
    pub fn query(&self, id: &str) -> Option<&Arc<PersistentQuery>> {
        self.queries.get(id)
    }

    /// All persistent queries, in the order of their creation.
    pub fn queries(&self) -> impl Iterator<Item = &Arc<PersistentQuery>> {
        let mut queries: Vec<_> = self.queries.values().collect();
        queries.sort_by_key(|query| query.number);
        queries.into_iter()
    }

    /// The queries that read a stream or table, other than the one that materializes a SOURCE table.
    pub fn readers(&self, name: &str) -> impl Iterator<Item = &Arc<PersistentQuery>> {
        let reads = move |query: &PersistentQuery| query.sources.iter().any(|source| source.name == name);
        self.queries().filter(move |query| query.sink.is_some() && reads(query))
    }

    /// The queries that write to a stream or table.
    pub fn writers(&self, name: &str) -> impl Iterator<Item = &Arc<PersistentQuery>> {
        self.queries().filter(move |query| query.sink.as_ref().is_some_and(|sink| sink.name == name))
    }

    /// The query that was created together with a stream or table, unless it has been terminated.
    pub fn creator(&self, name: &str) -> Option<&Arc<PersistentQuery>> {
        self.queries.values().find(|query| query.created_source() == Some(name))
    }

    /// Like [`Self::source`].
    ///
    /// # Errors
    /// If it does not exist. The error suggests a similar name.
    pub fn find_source(&self, name: &Name) -> Result<&Arc<Source>, SqlError> {
        self.source(&name.text).ok_or_else(|| {
            SqlError::at(name.span, format!("The stream or table {} does not exist", name.text))
                .suggest(&name.text, self.sources.keys())
        })
    }

    /// Like [`Self::query`], ignoring case if no id matches exactly.
    ///
    /// # Errors
    /// If it does not exist. The error suggests a similar id.
    pub fn find_query(&self, id: &Name) -> Result<&Arc<PersistentQuery>, SqlError> {
        let similar = || self.queries.values().find(|query| query.id.eq_ignore_ascii_case(&id.text));
        self.query(&id.text).or_else(similar).ok_or_else(|| {
            SqlError::at(id.span, format!("Unknown query id {}", id.text))
                .suggest(&id.text, self.queries.keys())
        })
    }

    pub(crate) fn next_query_number(&self) -> u64 {
        self.queries_created
    }
}
