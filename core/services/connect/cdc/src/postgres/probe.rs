//! Validation against the server.

use std::sync::Arc;

use klamm_connect_api::remote::{Probe, ProbeStep};
use klamm_connect_api::{ConfigError, Error, Reply};
use klamm_connect_database::{Rows, Session, SqlCall, SqlErrorKind, Statement, outcome};
use klamm_service::CallError;

use super::catalog::{Captured, Description, Inspection};
use super::config::Settings;
use super::relation::Relation;
use super::replication::{Connection, ReplicationCall};
use super::requirements;

/// The call whose reply comes next.
#[derive(Clone, Debug)]
enum Step {
    Connect,
    Inspect(Session),
    Describe(Session, Inspection),
    /// The statement runs in a transaction that is rolled back.
    TryPublication(String),
    Replicate,
}

#[derive(Clone, Debug)]
pub(super) struct ServerProbe {
    settings: Arc<Settings>,
    step: Step,
    problems: Vec<ConfigError>,
}

impl ServerProbe {
    pub(super) fn new(settings: Settings) -> Self {
        Self { settings: Arc::new(settings), step: Step::Connect, problems: Vec::new() }
    }

    /// An error ends the probe.
    fn advance(&mut self, reply: Result<Reply, CallError>) -> Result<ProbeStep, ConfigError> {
        let settings = self.settings.clone();
        match std::mem::replace(&mut self.step, Step::Replicate) {
            Step::Connect => {
                let session: Session = outcome(reply).map_err(|error| {
                    let key = if error.kind == SqlErrorKind::Authentication {
                        "database.user"
                    } else {
                        "database.hostname"
                    };
                    ConfigError::new(key, error.to_string())
                })?;
                self.step = Step::Inspect(session.clone());
                Ok(ProbeStep::Call(SqlCall::Execute(session, Inspection::queries(&settings)).into()))
            }
            Step::Inspect(session) => {
                let inspection = Inspection::parse(&settings, &results(reply)?).map_err(of_server)?;
                let queries =
                    Description::queries(inspection.tables.captured.iter().map(|table| table.oid), []);
                self.step = Step::Describe(session.clone(), inspection);
                Ok(ProbeStep::Call(SqlCall::Execute(session, queries.into()).into()))
            }
            Step::Describe(session, inspection) => {
                self.check_tables(&inspection, &Description::parse(&results(reply)?).map_err(of_server)?);
                Ok(self.check_replication(session, &inspection))
            }
            Step::TryPublication(statement) => {
                if let Some(error) =
                    outcome::<Vec<Rows>>(reply).err().filter(|it| it.kind == SqlErrorKind::Permission)
                {
                    self.note(
                        "publication.autocreate.mode",
                        requirements::publication_failure(&statement, error),
                    );
                }
                Ok(self.replicate())
            }
            Step::Replicate => {
                if let Err(error) = outcome::<Connection>(reply) {
                    self.note("database.user", requirements::replication_failure(&settings, error));
                }
                Ok(self.done())
            }
        }
    }

    fn check_tables(&mut self, inspection: &Inspection, description: &Description) {
        let (settings, tables) = (self.settings.clone(), &inspection.tables.captured);
        if settings.takes_snapshots()
            && let Err(error) = requirements::snapshot_tables(&settings, tables)
        {
            self.note("database.user", error);
        }
        let failure =
            |table: &Captured| Relation::current(&settings, &inspection.server, table, description).err();
        if let Some(error) = tables.iter().find_map(failure) {
            self.note("column.exclude.list", error);
        }
    }

    fn check_replication(&mut self, session: Session, inspection: &Inspection) -> ProbeStep {
        if !self.settings.streams() {
            return self.done();
        }
        self.problems.extend(requirements::check_server(&self.settings, inspection).err());
        match requirements::publication_change(&self.settings, inspection) {
            Ok(Some(statement)) => {
                let trial =
                    ["BEGIN", "SET LOCAL lock_timeout = '1s'", &statement, "ROLLBACK"].map(Statement::new);
                self.step = Step::TryPublication(statement);
                return ProbeStep::Call(SqlCall::Execute(session, trial.into()).into());
            }
            Ok(None) => {}
            Err(problem) => self.problems.push(problem),
        }
        self.replicate()
    }

    fn replicate(&self) -> ProbeStep {
        ProbeStep::Call(ReplicationCall::Connect(Box::new(self.settings.target.clone())).into())
    }

    fn note(&mut self, key: &str, error: Error) {
        self.problems.push(ConfigError::new(key, error.message));
    }

    fn done(&mut self) -> ProbeStep {
        ProbeStep::Done(std::mem::take(&mut self.problems))
    }
}

impl Probe for ServerProbe {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        let Some(reply) = reply else {
            return ProbeStep::Call(SqlCall::connect(&self.settings.target).into());
        };
        self.advance(reply).unwrap_or_else(|problem| ProbeStep::Done(vec![problem]))
    }
}

fn of_server(error: impl ToString) -> ConfigError {
    ConfigError::new("database.hostname", error.to_string())
}

fn results(reply: Result<Reply, CallError>) -> Result<Vec<Rows>, ConfigError> {
    outcome(reply).map_err(of_server)
}
