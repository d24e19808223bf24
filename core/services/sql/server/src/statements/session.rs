//! The settings and the variables of one request.

use std::collections::VecDeque;

use klamm_service::Timestamp;
use klamm_sql::Settings;
use klamm_sql_syntax::{SqlError, Statement, StatementText, Variables, split};
use serde_json::{Value, json};

use super::Shown;
use crate::error::{Code, Error, Step, Stop, fail};
use crate::job::Io;
use crate::request::SqlRequest;

const STATEMENTS_MAX: usize = 100_000;
/// The text of a request that an error repeats.
const ECHO_CHARS_MAX: usize = 4_096;

#[derive(Clone, Debug, Default)]
pub(crate) struct Session {
    overrides: Settings,
    variables: Variables,
    /// When the current statement began.
    pub(super) began_at: Timestamp,
}

impl Session {
    /// The session and the statements of a request, once the server has the commands that it depends on.
    pub(crate) fn begin(io: &mut Io<'_, '_>, request: &SqlRequest) -> Step<(Self, VecDeque<StatementText>)> {
        let log = &io.node.log;
        io.until(request.command_sequence_number < Some(log.state.end) || log.fault.is_some())?;
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let mut session = Self::default();
        for (name, value) in request.streams_properties.iter().flatten().filter(|(_, value)| !value.is_null())
        {
            session.overrides.set(name, &text(value)).map_err(|error| Code::REQUEST.because(error))?;
        }
        io.node
            .log
            .state
            .settings
            .check_overrides(&session.overrides)
            .map_err(|error| Code::REQUEST.because(error))?;
        for (name, value) in request.session_variables.iter().flatten() {
            session.variables.define(name, text(value));
        }
        let statements = split(&request.ksql).map_err(|error| about(error, &request.ksql))?;
        if statements.len() > STATEMENTS_MAX {
            return fail(
                Code::REQUEST,
                format_args!("a request may have at most {STATEMENTS_MAX} statements"),
            );
        }
        Ok((session, statements.into()))
    }

    /// The statement after the substitution of variables.
    pub(crate) fn parse(
        &mut self,
        io: &Io<'_, '_>,
        text: &StatementText,
    ) -> Step<(StatementText, Statement)> {
        self.began_at = io.now();
        let text = match self.settings(io).flag("ksql.variable.substitution.enable") {
            true => text.substitute(&self.variables).map_err(|error| about(error, &text.text))?,
            false => text.clone(),
        };
        let statement =
            text.parse(io.node.log.state.catalog.types()).map_err(|error| about(error, &text.text))?;
        Ok((text, statement))
    }

    pub(crate) fn settings(&self, io: &Io<'_, '_>) -> Settings {
        let mut settings = io.node.log.state.settings.clone();
        for (name, value) in self.overrides.overrides() {
            settings.set(name, value).expect("it was set before");
        }
        settings
    }

    /// SET, UNSET, DEFINE and UNDEFINE.
    pub(super) fn change(&mut self, io: &Io<'_, '_>, statement: &Statement) -> Step {
        match statement {
            Statement::Set { name, value } => self.overrides.set(name, value)?,
            Statement::Unset { name } => drop(self.overrides.unset(name)?),
            Statement::Define { name, value } => self.variables.define(name, value),
            Statement::Undefine { name } => drop(self.variables.undefine(name)),
            _ => {}
        }
        Ok(io.node.log.state.settings.check_overrides(&self.overrides)?)
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        self.overrides.warnings().collect()
    }

    pub(super) fn properties(&self, io: &Io<'_, '_>) -> Shown {
        let (settings, defaults) = (self.settings(io), Settings::default());
        let property = |name: &str, value: Option<&str>, is_editable: bool| {
            let level = if is_editable { "QUERY" } else { "SERVER" };
            json!({"name": name, "scope": "KSQL", "value": value, "editable": is_editable, "level": level})
        };
        let mut properties: Vec<_> =
            settings.list().map(|(name, value)| property(name, value, true)).collect();
        properties.extend(
            io.node.config.list().iter().map(|(name, value)| property(name, value.as_deref(), false)),
        );
        properties.sort_by(|a, b| a["name"].as_str().cmp(&b["name"].as_str()));
        let overwritten: Vec<_> = self.overrides.overrides().map(|(name, _)| name).collect();
        let unchanged = settings.list().filter(|(name, value)| defaults.get(name) == *value);
        let unchanged: Vec<_> = unchanged.map(|(name, _)| name).collect();
        (
            "properties",
            json!({"properties": properties, "overwrittenProperties": overwritten, "defaultProperties": unchanged}),
        )
    }

    pub(super) fn variables(&self) -> Shown {
        let variables: Vec<_> =
            self.variables.iter().map(|(name, value)| json!({"name": name, "value": value})).collect();
        ("variables", json!({"variables": variables}))
    }
}

/// Gives the error of a statement its position in the script, and its text.
pub(crate) fn locate(stop: Stop, text: &StatementText) -> Stop {
    match stop {
        Stop::Pending => Stop::Pending,
        Stop::Rejected(error) => about(text.locate(error), &text.text).into(),
        Stop::Failed(error) => Error { statement: Some(text.text.clone()), ..error }.into(),
    }
}

fn about(error: SqlError, text: &str) -> Error {
    Error { statement: Some(text.chars().take(ECHO_CHARS_MAX).collect()), ..error.into() }
}
