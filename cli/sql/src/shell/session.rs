//! Runs statements one at a time, with the settings and variables of the session.

use std::collections::BTreeMap;
use std::path::Path;

use klamm_cli_common::exit::{Exit, Failure, Outcome};
use klamm_cli_common::text;
use klamm_sql_syntax::{
    Emit, Query, Show, SqlType, Statement, StatementText, TypeLookup, Variables, split, split_partial,
};
use serde_json::{Value, json};

use super::api::{Api, Problem};
use super::output::{Printer, printable_lines};
use super::query::{self, View};
use super::{entities, keys};

/// How deeply RUN SCRIPT may nest.
const SCRIPT_DEPTH_MAX: usize = 16;

/// Statements, and where they come from.
pub(super) struct Script {
    /// The name of the file.
    origin: Option<String>,
    statements: std::vec::IntoIter<StatementText>,
}

impl Script {
    /// Statements from the command line or the terminal, of which the last needs no semicolon.
    pub(super) fn typed(text: &str) -> Self {
        let (mut statements, last) = split_partial(text);
        statements.extend(last.map(|last| StatementText { text: last.text + ";", ..last }));
        Self { origin: None, statements: statements.into_iter() }
    }

    pub(super) fn read(file: &Path) -> Result<Self, Failure> {
        Self::of_file(file.display().to_string(), &text::read(file)?)
    }

    /// A file that ends within a statement may be truncated, so none of it runs.
    pub(super) fn of_file(origin: String, text: &str) -> Result<Self, Failure> {
        match split(text) {
            Ok(statements) => Ok(Self { origin: Some(origin), statements: statements.into_iter() }),
            Err(error) => Err(failure(&format!("cannot run {origin}"), Problem::new(error))),
        }
    }
}

pub(super) struct Session {
    pub(super) api: Api,
    printer: Printer,
    settings: BTreeMap<String, String>,
    variables: Variables,
    /// The last command of this session. Another server waits until it has applied it.
    sequence_number: Option<i64>,
}

impl Session {
    pub(super) fn new(api: Api, printer: Printer, variables: Variables) -> Self {
        Self { api, printer, settings: BTreeMap::new(), variables, sequence_number: None }
    }

    /// Runs statements up to the first that fails.
    pub(super) async fn run(&mut self, script: Script) -> Outcome {
        let mut scripts = vec![script];
        loop {
            let depth = scripts.len();
            let Some(script) = scripts.last_mut() else { return Ok(()) };
            let Some(statement) = script.statements.next() else {
                scripts.pop();
                continue;
            };
            let what = match &script.origin {
                Some(origin) => format!("the statement in line {} of {origin} failed", statement.line),
                None => "the statement failed".to_owned(),
            };
            match self.execute(&statement).await.map_err(|problem| failure(&what, problem))? {
                Some(_) if depth > SCRIPT_DEPTH_MAX => {
                    let why = format!(
                        "RUN SCRIPT is nested more deeply than the limit of {SCRIPT_DEPTH_MAX} files"
                    );
                    return Err(Failure::new(Exit::Failure, what, why));
                }
                Some(path) => scripts.push(Script::read(Path::new(&path))?),
                None => {}
            }
        }
    }

    /// Returns the path if the statement is RUN SCRIPT.
    async fn execute(&mut self, text: &StatementText) -> Result<Option<String>, Problem> {
        let text = text.substitute(&self.variables).map_err(Problem::new)?;
        match text.parse(&AnyType).map_err(Problem::new)? {
            Statement::RunScript(path) => return Ok(Some(path)),
            statement => {
                self.dispatch(statement, &text.text).await.map_err(|problem| relocate(problem, &text))?
            }
        }
        Ok(None)
    }

    async fn dispatch(&mut self, statement: Statement, text: &str) -> Result<(), Problem> {
        match statement {
            Statement::Define { name, value } => self.variables.define(name, value),
            Statement::Undefine { name } => _ = self.variables.undefine(&name),
            Statement::Show(Show::Variables) => {
                let variables =
                    self.variables.iter().map(|(name, value)| json!({"name": name, "value": value}));
                entities::print(
                    self.printer,
                    &json!({"@type": "variables", "variables": Value::from_iter(variables)}),
                );
            }
            Statement::Set { name, value } => {
                // The server rejects an invalid setting now, instead of every later statement.
                self.command(text).await?;
                self.settings.insert(name, value);
            }
            Statement::Unset { name } => _ = self.settings.remove(&name),
            Statement::Query(query) => {
                let view = self.view(&query).await;
                query::print_rows(
                    self.api.open("/query", Some(&self.request(text))).await?,
                    self.printer,
                    view,
                )
                .await?;
            }
            Statement::Print(_) => {
                query::print_text(self.api.open("/query", Some(&self.request(text))).await?, self.printer)
                    .await?;
            }
            _ => self.command(text).await?.iter().for_each(|entity| entities::print(self.printer, entity)),
        }
        Ok(())
    }

    async fn view(&self, query: &Query) -> View {
        if query.emit.is_none() {
            return View::Finite;
        }
        if !self.printer.is_live() || query.emit == Some(Emit::Final) {
            return View::Appended;
        }
        keys::of_query(query, &self.api).await.map_or(View::Appended, View::Updated)
    }

    async fn command(&mut self, text: &str) -> Result<Vec<Value>, Problem> {
        let Value::Array(entities) = self.api.call("/ksql", Some(&self.request(text))).await? else {
            return Err(Problem::unexpected("not a list"));
        };
        let numbers = entities.iter().filter_map(|entity| entity["commandSequenceNumber"].as_i64());
        self.sequence_number = numbers.filter(|number| *number >= 0).max().max(self.sequence_number);
        Ok(entities)
    }

    fn request(&self, text: &str) -> Value {
        json!({"ksql": text, "streamsProperties": self.settings, "commandSequenceNumber": self.sequence_number})
    }
}

/// Lets every name pass as a type: only the server knows the custom ones.
pub(crate) struct AnyType;

impl TypeLookup for AnyType {
    fn custom_type(&self, _: &str) -> Option<SqlType> {
        Some(SqlType::String)
    }
}

pub(super) fn failure(what: &str, problem: Problem) -> Failure {
    Failure::new(problem.exit, printable_lines(what), printable_lines(&problem.message)).next(problem.next)
}

/// Turns a position in the statement, as the server gives it, into one in the script.
fn relocate(problem: Problem, statement: &StatementText) -> Problem {
    let relocated = || {
        let (line, rest) = problem.message.strip_prefix("line ")?.split_once(':')?;
        let (column, rest) = rest.split_once(':')?;
        let (line, column) = (line.parse::<u32>().ok()? as usize, column.parse::<u32>().ok()? as usize);
        let column = if line == 1 { statement.column + column - 1 } else { column };
        Some(format!("line {}:{column}:{rest}", statement.line + line - 1))
    };
    match relocated() {
        Some(message) => Problem { message, ..problem },
        None => problem,
    }
}
