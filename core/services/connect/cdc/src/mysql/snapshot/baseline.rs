//! The first part of a snapshot, during which writers are blocked.
//!
//! A second session holds the lock, because table locks do not outlast the start of a transaction. That it can release the lock
//! afterwards proves that it has held it all the time.

use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_connect_api::Error;
use klamm_connect_database::{Dialect, Rows, Session, SqlCall, SqlErrorKind, Statement, outcome};
use klamm_wire::Str;

use super::{Step, apply, execute, failure, is_unchanged, overtaken, printed};
use crate::debezium::TableId;
use crate::mysql::captured::quoted;
use crate::mysql::catalog::Catalog;
use crate::mysql::config::{Locking, SYSTEM_DATABASES, Setup};
use crate::mysql::ddl::Context;
use crate::mysql::mariadb::GtidPosition;
use crate::mysql::offset::Offset;
use crate::mysql::server::{self, Replied, Server, lacks, results};

/// The server waits for a task that Kafka holds back, and prints definitions in their plain form.
const SESSION: &str = "SET SESSION sql_mode = '', sql_quote_show_create = 1, max_execution_time = 0, \
    net_write_timeout = 86400, wait_timeout = 86400";
const MARIADB_SESSION: &str = "SET SESSION sql_mode = '', sql_quote_show_create = 1, max_statement_time = 0, \
    net_write_timeout = 86400, wait_timeout = 86400";
const ISOLATION: &str = "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ";
const DATABASES: &str =
    "SELECT schema_name, default_character_set_name, default_collation_name FROM information_schema.schemata";
const TABLES: &str =
    "SELECT table_schema, table_name FROM information_schema.tables WHERE table_type = 'BASE TABLE'";
const TABLES_PER_CALL: usize = 100;

/// A position with its definitions. `session` is in a transaction that sees the rows at that position.
#[derive(Clone, Debug)]
pub(in crate::mysql) struct Baseline {
    pub(in crate::mysql) offset: Offset,
    pub(in crate::mysql) statements: Vec<(String, Context)>,
    pub(in crate::mysql) catalog: Catalog,
    pub(super) captured: BTreeSet<TableId>,
    pub(super) session: Session,
    /// The session that holds the lock.
    pub(super) lock: Option<Session>,
}

#[derive(Clone, Debug)]
pub(in crate::mysql) struct Positioning {
    setup: Arc<Setup>,
    server: Box<Server>,
    stage: Stage,
    /// The tables whose definitions are not read yet, in reverse order.
    undescribed: Vec<TableId>,
    baseline: Baseline,
}

/// In this order. Without locking, `Describing` follows `Listing`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Listing,
    ConnectingForLock,
    LockingAll,
    /// For a user who may not take the global lock.
    LockingTables,
    Describing,
    Beginning,
    /// Asks MariaDB for the GTIDs at the position.
    Translating,
    Unlocking,
}

impl Positioning {
    pub(in crate::mysql) fn start(setup: Arc<Setup>, server: Box<Server>) -> (Self, SqlCall) {
        let call = SqlCall::Execute(
            server.session.clone(),
            [session_settings(&server), ISOLATION, DATABASES, TABLES].map(Statement::new).into(),
        );
        let baseline = Baseline {
            offset: Offset::default(),
            statements: Vec::new(),
            catalog: server.empty_catalog(),
            captured: BTreeSet::new(),
            session: server.session.clone(),
            lock: None,
        };
        (Self { setup, server, stage: Stage::Listing, undescribed: Vec::new(), baseline }, call)
    }

    pub(in crate::mysql) fn on_reply(&mut self, reply: Replied) -> Result<Step<Box<Baseline>>, Error> {
        match self.stage {
            Stage::Listing => {
                let [_, _, databases, tables] = results(reply)?;
                self.on_listed(&databases, &tables)
            }
            Stage::ConnectingForLock => {
                let timeout_ms =
                    self.setup.options.settings.integer("snapshot.lock.timeout.ms").unwrap_or_default();
                let timeout = format!("SET SESSION lock_wait_timeout = {}", (timeout_ms / 1000).max(1));
                self.stage = Stage::LockingAll;
                Ok(execute(
                    self.baseline.lock.insert(outcome(reply)?),
                    [session_settings(&self.server), &timeout, "FLUSH TABLES WITH READ LOCK"],
                ))
            }
            Stage::LockingAll | Stage::LockingTables => match outcome::<Vec<Rows>>(reply) {
                // Amazon RDS refuses the global lock with the code of a wrong password.
                Err(error)
                    if matches!(error.kind, SqlErrorKind::Permission | SqlErrorKind::Authentication) =>
                {
                    self.on_lock_refused()
                }
                result => result.map(|_| self.describe()).map_err(failure),
            },
            Stage::Describing => self.on_described(reply).map(|()| self.describe()),
            Stage::Beginning => self.on_begun(&outcome::<Vec<Rows>>(reply).map_err(failure)?),
            Stage::Translating => {
                let [rows] = results(reply)?;
                let text = rows.row(0).and_then(|row| row.text(0));
                self.baseline.offset.mariadb_gtids =
                    text.map(|text| GtidPosition::parse(text).unwrap_or_default());
                self.unlock()
            }
            Stage::Unlocking => {
                results::<1>(reply)?;
                self.baseline.lock = None;
                Ok(Step::Done(Box::new(self.baseline.clone())))
            }
        }
    }

    fn on_listed(&mut self, databases: &Rows, tables: &Rows) -> Result<Step<Box<Baseline>>, Error> {
        self.define(&Str::default(), format!("SET character_set_server={}", self.server.charset));
        for row in databases.iter() {
            let [name, charset, collation] = [0, 1, 2].map(|column| row.text(column).unwrap_or_default());
            if !SYSTEM_DATABASES.contains(&name) {
                let quoted = Dialect::MySql.quote(name);
                self.define(&name.into(), format!("DROP DATABASE IF EXISTS {quoted}"));
                self.define(
                    &name.into(),
                    format!("CREATE DATABASE {quoted} CHARSET {charset} COLLATE {collation}"),
                );
            }
        }
        self.undescribed = self.ids(tables).into_iter().rev().collect();
        self.baseline.captured = self.captured(tables)?;
        if self.setup.locking == Locking::None {
            return Ok(self.describe());
        }
        self.stage = Stage::ConnectingForLock;
        Ok(Step::Call(SqlCall::connect(&self.setup.target)))
    }

    fn on_lock_refused(&mut self) -> Result<Step<Box<Baseline>>, Error> {
        let tables: Vec<_> = self.baseline.captured.iter().map(|id| format!("{} READ", quoted(id))).collect();
        match &self.baseline.lock {
            _ if tables.is_empty() => Ok(self.describe()),
            Some(lock) if self.stage == Stage::LockingAll => {
                self.stage = Stage::LockingTables;
                Ok(execute(lock, [format!("LOCK TABLES {}", tables.join(", "))]))
            }
            _ => Err(lacks("take the lock of a snapshot", "RELOAD", &self.server.account).into()),
        }
    }

    /// Reads the next definitions, or else the position. Without a lock, changes between position and transaction are in both.
    fn describe(&mut self) -> Step<Box<Baseline>> {
        let (session, show) = (&self.baseline.session, |id| format!("SHOW CREATE TABLE {}", quoted(id)));
        if !self.undescribed.is_empty() {
            self.stage = Stage::Describing;
            return execute(session, self.undescribed.iter().rev().take(TABLES_PER_CALL).map(show));
        }
        self.stage = Stage::Beginning;
        let status = self.server.status_query();
        let begin = [status, "START TRANSACTION WITH CONSISTENT SNAPSHOT", "SAVEPOINT snapshot", TABLES];
        let unlocked = self.baseline.captured.iter().filter(|_| self.baseline.lock.is_none());
        execute(session, begin.map(String::from).into_iter().chain(unlocked.map(show)))
    }

    fn on_described(&mut self, reply: Replied) -> Result<(), Error> {
        let error = match outcome::<Vec<Rows>>(reply) {
            Ok(results) => {
                for rows in results {
                    let id = self.undescribed.pop().ok_or_else(overtaken)?;
                    self.define(&id.namespace, printed(&rows));
                }
                return Ok(());
            }
            Err(error) => error,
        };
        let at = error.statement.and_then(|index| self.undescribed.len().checked_sub(index + 1));
        match at.filter(|_| !error.is_retriable()) {
            Some(at) if !self.baseline.captured.contains(&self.undescribed[at]) => {
                _ = self.undescribed.remove(at)
            }
            _ => return Err(failure(error)),
        }
        Ok(())
    }

    fn on_begun(&mut self, results: &[Rows]) -> Result<Step<Box<Baseline>>, Error> {
        let [status, _, _, tables, definitions @ ..] = results else { return Err(overtaken()) };
        let Baseline { catalog, captured, .. } = &self.baseline;
        let is_same = |(id, rows)| is_unchanged(catalog, id, rows);
        if self.captured(tables)? != *captured || !captured.iter().zip(definitions).all(is_same) {
            return Err(overtaken());
        }
        let status = status.row(0).ok_or_else(|| Error::new("The server writes no binlog"))?;
        self.baseline.offset = Offset {
            file: status.text(0).unwrap_or_default().into(),
            position: status.integer(1).unwrap_or_default().cast_unsigned(),
            gtids: self
                .server
                .has_gtids
                .then(|| server::gtids(status.text(4).unwrap_or_default()))
                .transpose()?,
            is_in_snapshot: true,
            ..Offset::default()
        };
        if self.server.session.is_mariadb() {
            let Offset { file, position, .. } = &self.baseline.offset;
            self.stage = Stage::Translating;
            return Ok(execute(
                &self.baseline.session,
                [format!("SELECT BINLOG_GTID_POS('{}', {position})", file.replace('\'', "''"))],
            ));
        }
        self.unlock()
    }

    fn unlock(&mut self) -> Result<Step<Box<Baseline>>, Error> {
        match &self.baseline.lock {
            Some(lock) if self.setup.locking == Locking::Minimal => {
                self.stage = Stage::Unlocking;
                Ok(execute(lock, ["UNLOCK TABLES"]))
            }
            _ => Ok(Step::Done(Box::new(self.baseline.clone()))),
        }
    }

    fn define(&mut self, database: &Str, sql: String) {
        let context = Context { database: database.clone(), ..Context::default() };
        apply(&mut self.baseline.catalog, &sql, &context);
        self.baseline.statements.push((sql, context));
    }

    fn ids(&self, tables: &Rows) -> BTreeSet<TableId> {
        let ids = tables.iter().filter_map(|row| Some(self.baseline.catalog.id(row.text(0)?, row.text(1)?)));
        ids.filter(|id| !SYSTEM_DATABASES.contains(&&*id.namespace)).collect()
    }

    fn captured(&self, tables: &Rows) -> Result<BTreeSet<TableId>, Error> {
        let keep = |id| self.setup.captures(&id).map(|is_captured| is_captured.then_some(id)).transpose();
        self.ids(tables).into_iter().filter_map(keep).collect()
    }
}

fn session_settings(server: &Server) -> &'static str {
    if server.session.is_mariadb() { MARIADB_SESSION } else { SESSION }
}
