//! The statements of `/ksql`, which run one after another.

mod assertions;
mod command;
mod connectors;
mod describe;
mod functions;
mod planning;
mod session;
mod status;
mod topics;

use std::collections::VecDeque;

use klamm_service::http::StatusCode;
use klamm_sql::Plan;
use klamm_sql_syntax::{QueryTarget, Show, Statement, StatementText};
use serde_json::{Value, json};

use crate::error::{Code, Error, Step, Stop, fail};
use crate::job::{Io, JSON};
use crate::kafka::Operation;
use crate::log::{Append, Change};
use crate::request::SqlRequest;
use crate::results::{encode, write_error};
use command::Execution;
pub(crate) use command::{command_status, delete_topics};
pub(crate) use describe::fields;
pub(crate) use planning::plan;
pub(crate) use session::{Session, locate};
pub(crate) use status::{close_transient, survey};

/// The size of all results of one request.
const RESPONSE_BYTES_MAX: usize = 64 << 20;
/// Other work gets its turn after this many statements.
const STATEMENTS_AT_ONCE: usize = 32;

/// What the current statement has set in motion.
#[derive(Clone, Debug, Default)]
enum Progress {
    #[default]
    None,
    Command(Box<Execution>),
    Setting(Append),
    /// With the topic, and a warning.
    Insert(String, Option<String>),
}

#[derive(Clone, Debug)]
pub(crate) struct Script {
    request: SqlRequest,
    /// Set when the script has begun, with the statements that have not.
    session: Option<(Session, VecDeque<StatementText>)>,
    current: Option<(StatementText, Statement)>,
    progress: Progress,
    /// The JSON of the results so far, separated by commas.
    entities: String,
    is_abandoned: bool,
}

impl Script {
    pub(crate) fn new(request: SqlRequest) -> Self {
        let (progress, entities) = Default::default();
        Self { request, session: None, current: None, progress, entities, is_abandoned: false }
    }

    /// A script of the server itself.
    pub(crate) fn internal(ksql: String) -> Self {
        Self::new(SqlRequest {
            ksql,
            streams_properties: None,
            session_variables: None,
            command_sequence_number: None,
        })
    }

    /// The client is gone. The current statement is completed, so that it is not left half done.
    pub(crate) fn abandon(&mut self) {
        self.is_abandoned = true;
    }

    pub(crate) fn serve(&mut self, io: &mut Io<'_, '_>) -> Step {
        self.run(io)?;
        io.cx.respond(io.waits.id, StatusCode::OK, JSON, format!("[{}]", self.entities));
        Ok(())
    }

    /// Responds with the error, and with the results of the statements before it.
    pub(crate) fn fail(&mut self, io: &mut Io<'_, '_>, mut error: Error) {
        self.current.iter().for_each(|(text, statement)| io.audit((&text.text, statement), Some(&error)));
        error.statement = error.statement.or_else(|| self.current.take().map(|(text, _)| text.text));
        let mut json = error.to_json();
        if error.statement.is_some() {
            json["entities"] = serde_json::from_str(&format!("[{}]", self.entities)).unwrap_or_default();
        }
        io.respond(error.status(), &json);
    }

    pub(crate) fn run(&mut self, io: &mut Io<'_, '_>) -> Step {
        let (session, rest) = match &mut self.session {
            Some(begun) => begun,
            None => {
                io.catch_up()?;
                self.session.insert(Session::begin(io, &self.request)?)
            }
        };
        for _ in 0..STATEMENTS_AT_ONCE {
            let (text, statement) = match &self.current {
                Some(current) => current,
                None => {
                    let Some(text) = rest.pop_front().filter(|_| !self.is_abandoned) else { return Ok(()) };
                    io.restart_clock();
                    self.current.insert(session.parse(io, &text)?)
                }
            };
            let result = execute(io, session, (&text.text, statement), &mut self.progress);
            if let Some(entity) = result.map_err(|stop| locate(stop, text))? {
                self.entities.extend([if self.entities.is_empty() { "" } else { "," }, &entity.to_string()]);
            }
            io.audit((&text.text, statement), None);
            // A run of inserts looks up its topic and its schemas once.
            if !matches!(std::mem::take(&mut self.progress), Progress::Insert(..)) {
                io.waits.forget();
            }
            io.node.end_turn(io.waits.id);
            self.current = None;
            if self.entities.len() > RESPONSE_BYTES_MAX {
                return fail(
                    Code::REQUEST,
                    "the results exceed 64 MiB; send fewer statements in one request",
                );
            }
        }
        io.wake_at(io.now());
        Err(Stop::Pending)
    }
}

/// An element of the response. `fields` is an object.
pub(crate) fn entity(kind: &str, statement: &str, fields: Value) -> Value {
    let mut entity = json!({"@type": kind, "statementText": statement, "warnings": []});
    if let (Value::Object(entity), Value::Object(fields)) = (&mut entity, fields) {
        entity.extend(fields);
    }
    entity
}

/// The `@type` of a result, and its other fields.
type Shown = (&'static str, Value);

fn warning(message: impl Into<String>) -> Shown {
    ("warning_entity", json!({"message": message.into()}))
}

fn execute(
    io: &mut Io<'_, '_>,
    session: &mut Session,
    (text, statement): (&str, &Statement),
    progress: &mut Progress,
) -> Step<Option<Value>> {
    io.node.check_alive()?;
    let (kind, fields) = match statement {
        Statement::Query(_) | Statement::Print(_) => {
            return fail(Code::QUERY_ENDPOINT, "send SELECT and PRINT to /query-stream or /query");
        }
        Statement::RunScript(_) => return fail(Code::STATEMENT, "RUN SCRIPT works only in the shell"),
        Statement::Set { .. }
        | Statement::Unset { .. }
        | Statement::Define { .. }
        | Statement::Undefine { .. } => {
            return session.change(io, statement).map(|()| None);
        }
        Statement::InsertValues(_) => match insert(io, session, (text, statement), progress)? {
            Some(message) => warning(message),
            None => return Ok(None),
        },
        Statement::AlterSystem { name, value } => alter_system(io, name, value, progress)?,
        Statement::Show(show) => list(io, session, *show)?,
        Statement::Describe { name, extended } => describe::source(io, name, *extended)?,
        Statement::DescribeAll { kind, extended } => describe::sources(io, *kind, *extended)?,
        Statement::DescribeFunction(name) => functions::describe(name)?,
        Statement::DescribeConnector(name) => connectors::describe(io, &name.text)?,
        Statement::CreateConnector(create) => connectors::create(io, create)?,
        Statement::DropConnector { name, if_exists } => connectors::drop(io, &name.text, *if_exists)?,
        Statement::AssertTopic(assertion) => assertions::topic(io, session, assertion)?,
        Statement::AssertSchema(assertion) => assertions::schema(io, session, assertion)?,
        Statement::Explain(_) | Statement::ExplainQuery(_) => {
            status::explain(io, session, (text, statement))?
        }
        Statement::Terminate(QueryTarget::Id(id)) if close_transient(io, &id.text)? => {
            ("currentStatus", command::unlogged_status(io, &command::id(statement), "Query terminated."))
        }
        _ => ("currentStatus", command::execute(io, session, (text, statement), progress)?),
    };
    let mut entity = entity(kind, text, fields);
    if let Value::Array(warnings) = &mut entity["warnings"] {
        let mut altered = klamm_sql::Settings::default();
        if let Statement::AlterSystem { name, value } = statement {
            altered.set(name, value)?;
        }
        warnings.extend(
            session
                .warnings()
                .into_iter()
                .chain(altered.warnings())
                .map(|message| json!({"message": message})),
        );
    }
    Ok(Some(entity))
}

fn list(io: &mut Io<'_, '_>, session: &Session, show: Show) -> Step<Shown> {
    match show {
        Show::Sources { kind, extended: true } => describe::sources(io, kind, true),
        Show::Sources { kind, extended: false } => Ok(describe::names(io, kind)),
        Show::Topics { all, extended } => topics::list(io, all, extended),
        Show::Queries { extended } => status::list(io, extended),
        Show::Functions => Ok(functions::list()),
        Show::Types => Ok(describe::types(io)),
        Show::Properties => Ok(session.properties(io)),
        Show::Variables => Ok(session.variables()),
        Show::Connectors(kind) => connectors::list(io, kind),
        Show::ConnectorPlugins => connectors::plugins(io),
    }
}

fn insert(
    io: &mut Io<'_, '_>,
    session: &Session,
    statement: (&str, &Statement),
    progress: &mut Progress,
) -> Step<Option<String>> {
    if let Progress::Insert(topic, warning) = progress {
        // Earlier commands of the script have left their outcomes too.
        let outcome = std::iter::from_fn(|| io.waits.records.pop_front()).find(|(number, _)| *number == 0);
        outcome.ok_or(Stop::Pending)?.1.map_err(|failure| write_error(topic, failure))?;
        return Ok(warning.take());
    }
    let Plan::Insert(row) = plan(io, &session.settings(io), statement)? else {
        unreachable!("INSERT VALUES is planned as an insert")
    };
    let target = &row.target;
    io.authorize(Operation::Write, &target.topic)?;
    let topic = io.topic(&target.topic)?;
    let record = encode(io, (&target.key.codec()?, &target.value.codec()?), &row)?;
    io.send(&topic, 0, record);
    *progress = Progress::Insert(target.topic.clone(), row.warning.clone());
    Err(Stop::Pending)
}

fn alter_system(io: &mut Io<'_, '_>, name: &str, value: &str, progress: &mut Progress) -> Step<Shown> {
    const ID: &str = "cluster/SYSTEM/alter";
    let Progress::Setting(append) = progress else {
        let mut settings = io.node.log.state.settings.clone();
        settings.set(name, value)?;
        io.node.config.check_settings(&settings)?;
        io.authorize_administration()?;
        let change = Change::Setting { name: name.into(), value: value.into() };
        *progress = Progress::Setting(Append::start(io, ID.into(), change)?);
        return alter_system(io, name, value, progress);
    };
    Ok(("currentStatus", command_status(ID, &append.outcome(io)?.ok_or_else(Error::terminated)?)))
}
