//! The stored form of a statement. Decision 0032 explains it.

use std::fmt;
use std::sync::Arc;

use klamm_sql_syntax::{SourceKind, SqlError, SqlType};
use serde::{Deserialize, Serialize};

use super::{Catalog, PersistentQuery, Source, noun};

/// The version of the commands that this release writes. It fixes their JSON, and the topology, the store names and the
/// state formats of their queries.
pub const COMMAND_VERSION: u32 = 1;

/// A validated change of the catalogue. Applying it needs no cluster, no registry and no settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    version: u32,
    /// The version of the catalogue that it was planned for.
    basis: u64,
    statement: String,
    action: Action,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Action {
    /// Adds or replaces a stream or table, and the query that belongs to it.
    Create {
        source: Arc<Source>,
        query: Option<Arc<PersistentQuery>>,
    },
    Alter {
        source: Arc<Source>,
    },
    Drop {
        name: String,
        kind: SourceKind,
    },
    InsertInto {
        query: Arc<PersistentQuery>,
    },
    CreateType {
        name: String,
        ty: SqlType,
    },
    DropType {
        name: String,
    },
    Terminate {
        ids: Vec<String>,
    },
    Pause {
        ids: Vec<String>,
    },
    Resume {
        ids: Vec<String>,
    },
}

/// What a command has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Applied {
    /// A sentence for the user.
    pub message: String,
    /// The query that it has created or replaced.
    pub query_id: Option<String>,
    /// The queries that must start. A replaced query is also in `stopped`.
    pub started: Vec<String>,
    /// The queries that must stop. Their state is obsolete only if they have left the catalogue.
    pub stopped: Vec<String>,
}

/// Why a command has changed nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ApplyError {
    /// It was planned for another version of the catalogue: it is a duplicate, or has lost a race. Plan the statement again.
    Stale,
    /// This release cannot apply it.
    Rejected(SqlError),
}

impl Command {
    pub(crate) fn new(catalog: &Catalog, statement: &str, action: Action) -> Self {
        Self { version: COMMAND_VERSION, basis: catalog.version, statement: statement.to_owned(), action }
    }

    /// The text of the statement.
    pub fn statement(&self) -> &str {
        &self.statement
    }

    /// The stream or table that it creates, replaces or alters.
    pub fn source(&self) -> Option<&Arc<Source>> {
        match &self.action {
            Action::Create { source, .. } | Action::Alter { source } => Some(source),
            _ => None,
        }
    }

    /// The query that it creates or replaces.
    pub fn query(&self) -> Option<&Arc<PersistentQuery>> {
        match &self.action {
            Action::Create { query, .. } => query.as_ref(),
            Action::InsertInto { query } => Some(query),
            _ => None,
        }
    }

    /// Its JSON.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("a command has only maps with string keys")
    }

    /// Reads the result of [`Self::to_bytes`].
    ///
    /// # Errors
    /// If the bytes are not a command, or one of a later release.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, SqlError> {
        #[derive(Deserialize)]
        struct Versioned {
            version: u32,
        }
        let invalid = |error| SqlError::new(format!("The stored command is invalid: {error}"));
        check_version(serde_json::from_slice::<Versioned>(bytes).map_err(invalid)?.version)?;
        serde_json::from_slice(bytes).map_err(invalid)
    }
}

fn check_version(version: u32) -> Result<(), SqlError> {
    if (1..=COMMAND_VERSION).contains(&version) {
        return Ok(());
    }
    let message =
        format!("The stored command has version {version}, but this release reads up to {COMMAND_VERSION}");
    Err(SqlError::new(message).with_hint("Upgrade this server."))
}

impl Catalog {
    /// Applies a command. The same commands in the same order give equal catalogues.
    ///
    /// # Errors
    /// The catalogue is then unchanged.
    pub fn apply(&mut self, command: &Command) -> Result<Applied, ApplyError> {
        check_version(command.version).map_err(ApplyError::Rejected)?;
        if command.basis != self.version {
            return Err(ApplyError::Stale);
        }
        self.version += 1;
        let mut applied = Applied::default();
        applied.message = match &command.action {
            Action::Create { source, query } => {
                self.put_source(source);
                let created = query.as_ref().map(|query| self.put_query(query, &mut applied));
                created
                    .filter(|_| !source.is_read_only)
                    .unwrap_or_else(|| format!("{} created", title(source.kind)))
            }
            Action::Alter { source } => {
                self.put_source(source);
                format!("{} {} altered.", title(source.kind), source.name)
            }
            Action::Drop { name, kind } => {
                let creator = self.creator(name).map(|query| query.id.clone());
                self.terminate(creator.as_slice(), &mut applied);
                Arc::make_mut(&mut self.sources).remove(name);
                format!("The {} {name} was dropped.", noun(*kind))
            }
            Action::InsertInto { query } => self.put_query(query, &mut applied),
            Action::CreateType { name, ty } => {
                Arc::make_mut(&mut self.types).insert(name.clone(), ty.clone());
                format!("Registered custom type with name '{name}' and SQL type {ty}")
            }
            Action::DropType { name } => {
                Arc::make_mut(&mut self.types).remove(name);
                format!("Dropped type '{name}'")
            }
            Action::Terminate { ids } => {
                self.terminate(ids, &mut applied);
                "Query terminated.".to_owned()
            }
            Action::Pause { ids } => {
                applied.stopped = self.set_paused(ids, true);
                "Query paused.".to_owned()
            }
            Action::Resume { ids } => {
                applied.started = self.set_paused(ids, false);
                "Query resumed.".to_owned()
            }
        };
        Ok(applied)
    }

    fn put_source(&mut self, source: &Arc<Source>) {
        Arc::make_mut(&mut self.sources).insert(source.name.clone(), source.clone());
    }

    fn put_query(&mut self, query: &Arc<PersistentQuery>, applied: &mut Applied) -> String {
        let id = &query.id;
        self.queries_created = self.queries_created.max(query.number.saturating_add(1));
        let replaced = Arc::make_mut(&mut self.queries).insert(id.clone(), query.clone());
        applied.query_id = Some(id.clone());
        applied.stopped.extend(replaced.iter().map(|_| id.clone()));
        applied.started.extend((!query.is_paused).then(|| id.clone()));
        format!("{} query with ID {id}", if replaced.is_some() { "Replaced" } else { "Created" })
    }

    fn terminate(&mut self, ids: &[String], applied: &mut Applied) {
        let queries = Arc::make_mut(&mut self.queries);
        applied.stopped.extend(ids.iter().filter(|id| queries.remove(*id).is_some()).cloned());
    }

    /// Returns the queries whose state has changed.
    fn set_paused(&mut self, ids: &[String], is_paused: bool) -> Vec<String> {
        let queries = Arc::make_mut(&mut self.queries);
        let mut changed = Vec::new();
        for id in ids {
            if let Some(query) = queries.get_mut(id).filter(|query| query.is_paused != is_paused) {
                Arc::make_mut(query).is_paused = is_paused;
                changed.push(id.clone());
            }
        }
        changed
    }
}

fn title(kind: SourceKind) -> &'static str {
    match kind {
        SourceKind::Stream => "Stream",
        SourceKind::Table => "Table",
    }
}

impl fmt::Display for ApplyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stale => f.write_str("another statement has changed the catalogue first"),
            Self::Rejected(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for ApplyError {}
