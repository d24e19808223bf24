//! The settings of a server, the user's privileges, and the binlog that is left.

use std::sync::Arc;

use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{ConfigError, Reply};
use klamm_connect_database::{Dialect, Rows, Session, SqlCall, SqlError, SqlErrorKind, Statement, outcome};
use klamm_service::CallError;
use klamm_wire::Str;

use super::calls::BinlogStart;
use super::catalog::Catalog;
use super::config::{Locking, SERVER_ID, Setup};
use super::gtid::GtidSet;
use super::offset::Offset;

pub(super) type Replied = Result<Reply, CallError>;

const VARIABLES: &str = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('log_bin', 'binlog_format', 'binlog_row_image', \
    'binlog_row_value_options', 'gtid_mode', 'lower_case_table_names', 'character_set_server', 'server_id', 'log_bin_compress')";
const MARIADB_STATE: &str = "SELECT '', '', CURRENT_USER()";
const STATE: &str = "SELECT @@GLOBAL.gtid_executed, @@GLOBAL.gtid_purged, CURRENT_USER()";
const REQUIRED: [(&str, &str); 4] = [
    ("log_bin_compress", "OFF"),
    ("binlog_format", "ROW"),
    ("binlog_row_image", "FULL"),
    ("binlog_row_value_options", ""),
];

/// A server whose settings allow change data capture.
#[derive(Clone, Debug)]
pub(super) struct Server {
    pub(super) session: Session,
    pub(super) has_gtids: bool,
    pub(super) charset: Str,
    /// The user, as `GRANT` needs it.
    pub(super) account: String,
    folds_case: bool,
    /// Whether the connector has several hosts.
    may_be_other: bool,
    executed: GtidSet,
    purged: GtidSet,
    /// The names and sizes of the binlog files.
    files: Rows,
    /// What `SHOW GRANTS` gives, before each `ON`.
    privileges: String,
}

impl Server {
    pub(super) fn empty_catalog(&self) -> Catalog {
        Catalog::new(self.folds_case, self.charset.clone())
    }

    /// MySQL 8.2 has renamed the statements for replication.
    pub(super) fn has_new_statements(&self) -> bool {
        let mut numbers = self.session.version.split('.').map(|number| number.parse().unwrap_or(0_u32));
        (numbers.next(), numbers.next()) >= (Some(8), Some(2)) && !self.session.is_mariadb()
    }

    /// The statement that shows the end of the binlog.
    pub(super) fn status_query(&self) -> &'static str {
        if self.has_new_statements() { "SHOW BINARY LOG STATUS" } else { "SHOW MASTER STATUS" }
    }

    /// Where to continue after an offset. The error says why that would skip changes.
    pub(super) fn start(&self, offset: &Offset) -> Result<BinlogStart, String> {
        if let Some(gtids) = offset.usable_gtids().filter(|_| self.has_gtids) {
            return if !self.purged.is_subset(gtids) {
                Err(format!(
                    "The server has purged the GTIDs {}, but the connector has read only {gtids}",
                    self.purged
                ))
            } else if !gtids.is_subset(&self.executed) {
                Err(format!(
                    "The connector has read the GTIDs {gtids}, but the server has only \"{}\"",
                    self.executed
                ))
            } else {
                Ok(BinlogStart::After(gtids.clone()))
            };
        }
        let Offset { file, position, .. } = offset;
        // Only the server can tell whether it has a GTID that another server has written to another file.
        if self.may_be_other && offset.mariadb_start().is_some() {
            return Ok(BinlogStart::Position(Str::default(), 4));
        }
        if self.may_be_other && offset.gtids.is_none() && offset.mariadb_gtids.is_none() {
            return Err("With several hosts, the offset must have GTIDs".into());
        }
        match self.files.iter().find(|row| row.text(0) == Some(file)).and_then(|row| row.integer(1)) {
            Some(size) if size.cast_unsigned() >= *position => {
                Ok(BinlogStart::Position(file.clone(), *position))
            }
            Some(_) => Err(format!("The binlog file {file} ends before the connector's position {position}")),
            None => {
                Err(format!("The server has purged the binlog file {file}, which the connector still needs"))
            }
        }
    }

    fn may(&self, choices: &[&str]) -> bool {
        choices.iter().chain(&["ALL PRIVILEGES"]).any(|privilege| self.privileges.contains(privilege))
    }

    /// The privileges that only a snapshot needs.
    fn snapshot_problems(&self, setup: &Setup) -> Vec<ConfigError> {
        let mut problems = Vec::new();
        if !self.may(&["SELECT"]) {
            problems.push(lacks("read any table", "SELECT", &self.account));
        }
        if setup.locking != Locking::None && !self.may(&["RELOAD", "FLUSH_TABLES", "LOCK TABLES"]) {
            problems.push(lacks("take the lock of a snapshot", "RELOAD", &self.account));
        }
        problems
    }
}

/// The problem of a missing privilege.
pub(super) fn lacks(action: &str, privileges: &str, account: &str) -> ConfigError {
    ConfigError::new(
        "database.user",
        format!("The database.user may not {action}. Run: GRANT {privileges} ON *.* TO {account}"),
    )
}

/// Connects, and examines the server.
#[derive(Clone, Debug)]
pub(super) struct Inspection {
    setup: Arc<Setup>,
    stage: Stage,
}

#[derive(Clone, Debug)]
enum Stage {
    Connecting,
    Settings(Session),
    Files(Box<Server>),
}

pub(super) enum Finding {
    Next(SqlCall),
    Suitable(Box<Server>),
    Unsuitable(Vec<ConfigError>),
}

impl Inspection {
    pub(super) fn new(setup: Arc<Setup>) -> Self {
        Self { setup, stage: Stage::Connecting }
    }

    pub(super) fn first_call(&self) -> SqlCall {
        SqlCall::connect(&self.setup.target)
    }

    pub(super) fn on_reply(&mut self, reply: Replied) -> Result<Finding, SqlError> {
        match std::mem::replace(&mut self.stage, Stage::Connecting) {
            Stage::Connecting => Ok(self.on_connected(outcome(reply)?)),
            Stage::Settings(session) => self.on_settings(session, &results(reply)?),
            Stage::Files(mut server) => match results::<2>(reply) {
                Ok([files, _]) => {
                    server.files = files;
                    Ok(Finding::Suitable(server))
                }
                Err(error) if error.kind == SqlErrorKind::Permission => {
                    let privileges = "REPLICATION SLAVE, REPLICATION CLIENT";
                    Ok(Finding::Unsuitable(vec![lacks("read the binlog", privileges, &server.account)]))
                }
                Err(error) => Err(error),
            },
        }
    }

    fn on_connected(&mut self, session: Session) -> Finding {
        let state = if session.is_mariadb() { MARIADB_STATE } else { STATE };
        self.stage = Stage::Settings(session.clone());
        Finding::Next(SqlCall::Execute(session, [VARIABLES, state, "SHOW GRANTS"].map(Statement::new).into()))
    }

    fn on_settings(
        &mut self,
        session: Session,
        [variables, state, grants]: &[Rows; 3],
    ) -> Result<Finding, SqlError> {
        let variable =
            |name: &str| variables.iter().find(|row| row.text(0) == Some(name)).and_then(|row| row.text(1));
        let problems = self.setting_problems(variable);
        if !problems.is_empty() {
            return Ok(Finding::Unsuitable(problems));
        }
        let state = |column| state.row(0).and_then(|row| row.text(column)).unwrap_or_default();
        let (user, host) = state(2).rsplit_once('@').unwrap_or((state(2), "%"));
        let server = Server {
            session: session.clone(),
            has_gtids: variable("gtid_mode") == Some("ON"),
            charset: variable("character_set_server").unwrap_or("utf8mb4").into(),
            account: format!("{}@{}", Dialect::MySql.quote(user), Dialect::MySql.quote(host)),
            folds_case: variable("lower_case_table_names").is_some_and(|value| value != "0"),
            executed: gtids(state(0))?,
            purged: gtids(state(1))?,
            files: Rows::default(),
            may_be_other: !self.setup.target.other_hosts.is_empty(),
            privileges: grants.iter().filter_map(|row| Some(row.text(0)?.split_once(" ON ")?.0)).collect(),
        };
        // The second statement needs the privilege that a replica needs.
        // MariaDB has a separate privilege for the list of replicas.
        let replicas = if session.is_mariadb() {
            "DO 0"
        } else if server.has_new_statements() {
            "SHOW REPLICAS"
        } else {
            "SHOW SLAVE HOSTS"
        };
        self.stage = Stage::Files(Box::new(server));
        Ok(Finding::Next(SqlCall::Execute(
            session,
            ["SHOW BINARY LOGS", replicas].map(Statement::new).into(),
        )))
    }

    fn setting_problems<'a>(&self, variable: impl Fn(&str) -> Option<&'a str>) -> Vec<ConfigError> {
        let mut problems = Vec::new();
        if variable("log_bin") != Some("ON") {
            problems.push(of_server(
                "writes no binlog. Start it with the option --log-bin, and without --skip-log-bin",
            ));
        }
        if !self.setup.target.other_hosts.is_empty() && variable("gtid_mode").is_some_and(|mode| mode != "ON")
        {
            problems.push(of_server("is one of several hosts, so it needs gtid_mode=ON"));
        }
        // Only MariaDB has this variable, and it cannot persist a setting.
        let scope = if variable("log_bin_compress").is_some() { "GLOBAL" } else { "PERSIST" };
        for (name, required) in REQUIRED {
            if let Some(value) = variable(name).filter(|value| *value != required) {
                problems
                    .push(of_server(&format!("has {name}={value}. Run: SET {scope} {name} = '{required}'")));
            }
        }
        if variable("server_id").and_then(|id| id.parse().ok()) == Some(self.setup.server_id) {
            problems.push(ConfigError::new(
                SERVER_ID,
                format!("{SERVER_ID} must differ from the server_id of the server"),
            ));
        }
        problems
    }
}

impl Probe for Inspection {
    fn step(&mut self, reply: Option<Replied>) -> ProbeStep {
        match reply.map(|reply| self.on_reply(reply)) {
            None => ProbeStep::Call(self.first_call().into()),
            Some(Ok(Finding::Next(call))) => ProbeStep::Call(call.into()),
            Some(Ok(Finding::Suitable(server))) => ProbeStep::Done(server.snapshot_problems(&self.setup)),
            Some(Ok(Finding::Unsuitable(problems))) => ProbeStep::Done(problems),
            Some(Err(error)) => {
                let key = if error.kind == SqlErrorKind::Authentication {
                    "database.password"
                } else {
                    "database.hostname"
                };
                ProbeStep::Done(vec![ConfigError::new(key, error.to_string())])
            }
        }
    }
}

/// The results of a call with `N` statements.
pub(super) fn results<const N: usize>(reply: Replied) -> Result<[Rows; N], SqlError> {
    let all: Vec<Rows> = outcome(reply)?;
    all.try_into().map_err(|_| SqlError::new(SqlErrorKind::Other, "A call has the wrong number of results"))
}

pub(super) fn gtids(text: &str) -> Result<GtidSet, SqlError> {
    text.parse().map_err(|reason: String| SqlError::new(SqlErrorKind::Other, reason))
}

fn of_server(problem: &str) -> ConfigError {
    ConfigError::new("database.hostname", format!("The server at database.hostname {problem}"))
}
