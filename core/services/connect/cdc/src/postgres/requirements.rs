//! What the connector needs from the server, with the statements that provide it.

use std::fmt::Write as _;

use klamm_connect_api::{ConfigError, Error};
use klamm_connect_database::{Dialect, SqlError, SqlErrorKind};

use super::catalog::{Captured, Inspection};
use super::config::{Autocreate, Settings};
use crate::debezium::TableId;

/// A message names at most this many tables.
const TABLES_SHOWN: usize = 20;

pub(super) fn quote(name: &str) -> String {
    Dialect::Postgres.quote(name)
}

pub(super) fn quote_table(id: &TableId) -> String {
    format!("{}.{}", quote(&id.namespace), quote(&id.name))
}

/// Without `ONLY`, a name includes the tables that inherit from it, whose changes are their own.
pub(super) fn table_reference(table: &Captured) -> String {
    format!("{}{}", if table.is_partitioned { "" } else { "ONLY " }, quote_table(&table.id))
}

/// Checks the server's settings, and that the slot is of the right kind or can be created.
pub(super) fn check_server(settings: &Settings, inspection: &Inspection) -> Result<(), ConfigError> {
    let slot = &settings.slot;
    let (key, message) = match inspection.slot {
        _ if !inspection.server.is_logical => (
            "database.hostname",
            "The server's wal_level is not logical. Run ALTER SYSTEM SET wal_level = logical; and restart the server".into(),
        ),
        Some(found) if !found.is_usable => (
            "slot.name",
            format!("The replication slot {slot} belongs to another database or plugin. Set slot.name to an unused name"),
        ),
        None if !inspection.server.has_free_slot => (
            "slot.name",
            format!(
                "The replication slot {slot} cannot be created, because all slots are in use. Drop an unused one with \
                 SELECT pg_drop_replication_slot('NAME'); or raise max_replication_slots and restart the server"
            ),
        ),
        _ => return Ok(()),
    };
    Err(ConfigError::new(key, message))
}

/// The tables of a snapshot, if the user may read them all.
pub(super) fn snapshot_tables<'a>(
    settings: &Settings,
    tables: &'a [Captured],
) -> Result<Vec<&'a Captured>, Error> {
    let mut chosen = Vec::new();
    for table in tables {
        if settings.options.snapshots(&table.id)? {
            chosen.push(table);
        }
    }
    let is_denied =
        |table: &&&Captured| !table.is_readable && settings.options.snapshot_query(&table.id).is_none();
    let denied: Vec<&TableId> = chosen.iter().filter(is_denied).map(|table| &table.id).collect();
    let Some(first) = denied.first() else { return Ok(chosen) };
    let shown = &denied[..denied.len().min(TABLES_SHOWN)];
    let mut schemas: Vec<String> = shown.iter().map(|id| quote(&id.namespace)).collect();
    schemas.dedup();
    let (user, names) =
        (quote(&settings.target.user), shown.iter().map(|id| quote_table(id)).collect::<Vec<_>>());
    let mut message = format!("The user {user} cannot read the table {first}");
    if denied.len() > 1 {
        _ = write!(message, " and {} more", denied.len() - 1);
    }
    Err(Error::config(format!(
        "{message} for the snapshot. Run GRANT USAGE ON SCHEMA {} TO {user}; GRANT SELECT ON {} TO {user};",
        schemas.join(", "),
        names.join(", ")
    )))
}

/// The statement that the publication needs, if any.
pub(super) fn publication_change(
    settings: &Settings,
    inspection: &Inspection,
) -> Result<Option<String>, ConfigError> {
    super::coverage::check(settings, inspection)?;
    let name = quote(&settings.publication);
    let tables = || inspection.tables.captured.iter().filter(|table| table.is_logged);
    let list = tables().map(table_reference).collect::<Vec<_>>().join(", ");
    let with = if settings.is_on("publish.via.partition.root") {
        " WITH (publish_via_partition_root = true)"
    } else {
        ""
    };
    let is_listed = !inspection.tables.lists_others && tables().all(|table| table.is_listed);
    Ok(match (settings.autocreate, inspection.publication) {
        (Autocreate::Filtered, None | Some(false)) if list.is_empty() => {
            let message =
                format!("The filters admit no table for the publication {name}. Check table.include.list");
            return Err(ConfigError::new("table.include.list", message));
        }
        (Autocreate::Filtered, Some(false)) if !is_listed => {
            Some(format!("ALTER PUBLICATION {name} SET TABLE {list}"))
        }
        (_, Some(_)) => None,
        (Autocreate::Filtered, None) => Some(format!("CREATE PUBLICATION {name} FOR TABLE {list}{with}")),
        (Autocreate::AllTables, None) => Some(format!("CREATE PUBLICATION {name} FOR ALL TABLES{with}")),
        (Autocreate::NoTables, None) => Some(format!("CREATE PUBLICATION {name}{with}")),
        (Autocreate::Disabled, None) => {
            let members = if list.is_empty() { "ALL TABLES".into() } else { format!("TABLE {list}") };
            let message = format!(
                "The publication {name} does not exist, and publication.autocreate.mode is disabled. Run \
                 CREATE PUBLICATION {name} FOR {members}{with};"
            );
            return Err(ConfigError::new("publication.name", message));
        }
    })
}

/// Explains the failure of the statement from [`publication_change`].
pub(super) fn publication_failure(statement: &str, error: SqlError) -> Error {
    match error.kind {
        SqlErrorKind::Permission => {
            Error::config(format!("Cannot set up the publication: {error}. As a superuser, run {statement};"))
        }
        // Another instance of the task has created it, or a table has just been dropped.
        SqlErrorKind::Definition | SqlErrorKind::Data => Error::retriable(error),
        _ => error.into(),
    }
}

/// Explains the failure to open a replication connection.
pub(super) fn replication_failure(settings: &Settings, error: SqlError) -> Error {
    if error.kind != SqlErrorKind::Permission {
        return error.into();
    }
    let user = quote(&settings.target.user);
    Error::config(format!("The user {user} may not replicate: {error}. Run ALTER ROLE {user} REPLICATION;"))
}
