//! Runs the statements of the editor.
//!
//! The console parses them itself, because the visitor's permissions and read-only mode depend on what a statement does. The response
//! has one JSON event on each line: `result` (HTML), `error` (HTML, with `line` and `column`), and those of [`rows`].

use std::time::Duration;

use axum::body::Body;
use axum::http::Method;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_core::security::acl::{Operation, ResourceType};
use klamm_sql_syntax::{
    Show, SqlError, SqlType, Statement, StatementText, TypeLookup, Variables, result_key, split_partial,
};
use maud::{Markup, html};
use serde_json::{Map, Value, json};

use super::{queries, rows, sources};
use crate::Visit;
use crate::auth::Right;
use crate::remote::{Remote, Service};
use crate::services::json::Json as _;
use crate::services::{administrator, excerpt, headline, viewer};
use crate::ui::{self, Table, Tone};

const SCRIPT_BYTES_MAX: usize = 256 << 10;
const STATEMENTS_MAX: usize = 200;
/// The time for one statement, which may wait for topics and for other servers.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The rows of a result of SHOW.
const LISTED_MAX: usize = 2_000;

/// What a statement does.
#[derive(Debug, PartialEq, Eq)]
enum Effect {
    /// It returns the rows of these streams and tables.
    Selects {
        sources: Vec<String>,
        is_push: bool,
    },
    /// It returns the records of this topic.
    Prints(String),
    /// It returns metadata, for which this operation on the cluster is needed.
    Describes(Operation),
    Changes,
}

/// A statement for the server.
struct Step {
    text: StatementText,
    effect: Effect,
    properties: Map<String, Value>,
}

/// Only the server knows the custom types, and they do not matter for an [`Effect`].
struct AnyType;

impl TypeLookup for AnyType {
    fn custom_type(&self, _: &str) -> Option<SqlType> {
        Some(SqlType::String)
    }
}

fn effect(statement: Statement) -> Effect {
    match statement {
        Statement::Query(query) => {
            let relations = [&query.from].into_iter().chain(query.joins.iter().map(|join| &join.right));
            Effect::Selects {
                sources: relations.map(|it| it.name.text.clone()).collect(),
                is_push: query.emit.is_some(),
            }
        }
        Statement::Print(print) => Effect::Prints(print.topic),
        Statement::Show(Show::Properties) => Effect::Describes(Operation::DescribeConfigs),
        Statement::Show(_)
        | Statement::Describe { .. }
        | Statement::DescribeAll { .. }
        | Statement::DescribeFunction(_)
        | Statement::DescribeConnector(_)
        | Statement::Explain(_)
        | Statement::ExplainQuery(_)
        | Statement::AssertTopic(_)
        | Statement::AssertSchema(_) => Effect::Describes(Operation::Describe),
        _ => Effect::Changes,
    }
}

/// Parses a script, and applies its SET and DEFINE. The last semicolon is optional.
fn steps(script: &str, mut properties: Map<String, Value>) -> Result<Vec<Step>, SqlError> {
    let (mut texts, open) = split_partial(script);
    texts.extend(open.map(|open| StatementText { text: format!("{};", open.text), ..open }));
    if script.len() > SCRIPT_BYTES_MAX || texts.len() > STATEMENTS_MAX {
        let error = SqlError::new(format!(
            "The editor runs at most {STATEMENTS_MAX} statements and 256 KiB at once."
        ));
        return Err(error.with_hint("Run larger scripts with `klamm sql`."));
    }
    let (mut variables, mut steps) = (Variables::default(), Vec::<Step>::new());
    for text in texts {
        if steps.last().is_some_and(|step| matches!(step.effect, Effect::Selects { .. } | Effect::Prints(_)))
        {
            let error = SqlError::new("SELECT and PRINT must be the last statement.");
            return Err(error.with_hint("Select a part of the text to run only that part."));
        }
        let text = text.substitute(&variables)?;
        match text.parse(&AnyType)? {
            Statement::Set { name, value } => drop(properties.insert(name, value.into())),
            Statement::Unset { name } => drop(properties.remove(&name)),
            Statement::Define { name, value } => variables.define(name, value),
            Statement::Undefine { name } => drop(variables.undefine(&name)),
            statement => steps.push(Step { text, effect: effect(statement), properties: properties.clone() }),
        }
    }
    Ok(steps)
}

/// The columns by which a row replaces an earlier one.
fn key_of(server: &Remote, text: &StatementText) -> Option<Vec<result_key::Key>> {
    let Ok(Statement::Query(query)) = text.parse(&AnyType) else { return None };
    let described = super::ask(server, &format!("DESCRIBE {};", query.from.name)).unwrap_or_default();
    let source = &described[0]["sourceDescription"];
    let keys = source["fields"]
        .items()
        .iter()
        .filter(|field| field["type"] == "KEY")
        .map(|field| field["name"].text());
    result_key::of_query(
        &query,
        (source["type"] == "TABLE").then(|| (keys.collect(), source["windowType"].is_string())),
    )
}

impl Step {
    /// The statement at its place in the script, so that the positions in the server's errors are those of the editor.
    fn placed(&self) -> String {
        format!("{}{}{}", "\n".repeat(self.text.line - 1), " ".repeat(self.text.column - 1), self.text.text)
    }

    /// Its first words. The rest can contain data and passwords.
    fn title(&self) -> String {
        let start = self.text.text.split(['(', '\'', ';']).next().unwrap_or_default();
        let words = start
            .split_whitespace()
            .take_while(|word| !["AS", "WITH"].contains(&&*word.to_ascii_uppercase()));
        headline(&words.take(6).collect::<Vec<_>>().join(" "))
    }
}

pub(crate) fn run(visit: &mut Visit<'_>) -> Result<Response, Failure> {
    let mut events = String::new();
    let (status, body) = match execute(visit, &mut events) {
        Ok(Some(query)) => (StatusCode::OK, query.stream(events)),
        Ok(None) => (StatusCode::OK, Body::from(events)),
        Err(failure) => (crate::services::REFUSED, Body::from(events + &error_event(&failure))),
    };
    Ok((status, [(CONTENT_TYPE, "application/x-ndjson")], body).into_response())
}

/// Runs all statements but a final query, which it returns.
fn execute(visit: &Visit<'_>, events: &mut String) -> Result<Option<rows::Query>, Failure> {
    let start = if visit.fields.text("start") == "latest" { "latest" } else { "earliest" };
    let properties = Map::from_iter([("auto.offset.reset".to_owned(), start.into())]);
    let steps = steps(visit.fields.raw("statements"), properties)
        .map_err(|error| Failure::new(Exit::Usage, "nothing was run", error))?;
    for step in &steps {
        match step.effect {
            Effect::Changes if visit.console.is_read_only => {
                return Err(Failure::new(Exit::Failure, "nothing was run", "the console is read-only"));
            }
            Effect::Changes => visit.at(Service::Sql).require(administrator())?,
            Effect::Describes(operation) => visit
                .at(Service::Sql)
                .require(viewer())
                .and(visit.at(Service::Sql).require(Right::on_cluster(operation)))?,
            // Its stream may not exist yet.
            Effect::Selects { .. } | Effect::Prints(_) => {}
        }
    }
    let server = visit.remote(Service::Sql)?.within(TIMEOUT);
    for step in steps {
        if let Effect::Selects { .. } | Effect::Prints(_) = step.effect {
            require_read(visit, &server, &step.effect)?;
            let request = json!({"sql": step.placed(), "properties": step.properties});
            let is_endless = !matches!(step.effect, Effect::Selects { is_push: false, .. });
            let key = if is_endless { key_of(&server, &step.text).unwrap_or_default() } else { Vec::new() };
            return Ok(Some(rows::Query { server, request, is_endless, key }));
        }
        let request = json!({"ksql": step.placed(), "streamsProperties": step.properties});
        let results = server
            .send(Method::POST, "/ksql", Some(&request))?
            .or_fail(format!("{} has failed", step.title()))?;
        if step.effect == Effect::Changes {
            visit.session.changes(visit.console).note(
                &visit.session.login.user,
                &format!("Ran {}.", step.title()),
                Vec::new(),
            );
            visit.console.samplers.invalidate();
        }
        events.push_str(&format!("{}\n", json!({"result": result(&step.title(), &results[0]).0})));
    }
    Ok(None)
}

fn require_read(visit: &Visit<'_>, server: &Remote, effect: &Effect) -> Result<(), Failure> {
    let read = |topic: &str| {
        crate::records::Mask::refuse(topic)?;
        visit.at(Service::Sql).require(Right(Operation::Read, ResourceType::Topic, topic.into()))
    };
    match effect {
        Effect::Selects { sources, .. } => {
            let all = sources::all(server)?;
            sources.iter().try_for_each(|name| match all.iter().find(|source| source["name"] == **name) {
                Some(source) => read(source["topic"].text()),
                // The server's error has a position, but it also suggests names.
                None if visit.at(Service::Sql).may(administrator()) => Ok(()),
                None => {
                    Err(Failure::new(Exit::Usage, "the query has failed", format!("{name} does not exist")))
                }
            })
        }
        Effect::Prints(topic) => read(topic),
        Effect::Describes(_) | Effect::Changes => Ok(()),
    }
}

pub(super) fn error_event(failure: &Failure) -> String {
    let position = failure.why.strip_prefix("line ").and_then(|rest| {
        let mut numbers = rest.split(':').map(str::parse::<u32>);
        numbers.next()?.ok().zip(numbers.next()?.ok())
    });
    let content = html! { strong { (ui::name(&ui::capitalized(&failure.what))) } (excerpt(&failure.why)) };
    let (line, column) = position.unzip();
    format!("{}\n", json!({"error": ui::notice(Tone::Bad, &content).0, "line": line, "column": column}))
}

/// What the server has returned for one statement.
fn result(title: &str, entity: &Value) -> Markup {
    let message = entity["commandStatus"]["message"].as_str().or(entity["message"].as_str());
    let list = entity.entries().find(|(name, value)| *name != "warnings" && value.is_array());
    let done = |message: &str| {
        ui::notice(Tone::Good, &html! { strong { (ui::name(title)) } " " (ui::name(message)) })
    };
    let content = match (entity["@type"].text(), message, list) {
        ("", ..) => done(""),
        (_, Some(message), _) => done(message),
        ("sourceDescription", ..) => sources::description(&entity["sourceDescription"], true),
        ("queryDescription", ..) => queries::description(&entity["queryDescription"]),
        (
            "streams" | "tables" | "queries" | "kafka_topics" | "function_names" | "properties",
            _,
            Some((_, list)),
        ) => table(title, list.items()),
        _ => html! { div.card.source { (excerpt(&format!("{entity:#}"))) } },
    };
    html! {
        (content)
        @for warning in entity["warnings"].items() { (ui::notice(Tone::Warning, &ui::name(warning["message"].text()))) }
    }
}

/// Objects as rows, with a column for each field that is not a structure.
fn table(title: &str, objects: &[Value]) -> Markup {
    let first = objects.first().into_iter().flat_map(Value::entries);
    let names = first.filter(|(_, value)| !value.is_object() && !value.is_array()).map(|(name, _)| name);
    let table = names.fold(Table::new(title, objects.iter().take(LISTED_MAX)), |table, name| {
        table.text(name, move |object| ui::name(&headline(&object[name].plain())))
    });
    html! {
        (table.all())
        @if objects.len() > LISTED_MAX { (ui::note(&format!("Only the first {LISTED_MAX} of {} rows are shown.", objects.len()))) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn effects(script: &str) -> Vec<Effect> {
        steps(script, Map::new()).expect("valid").into_iter().map(|step| step.effect).collect()
    }

    #[test]
    fn comments_and_variables_do_not_hide_what_a_statement_does() {
        assert_eq!(
            effects("/* SELECT */ -- SHOW\n DROP STREAM a; EXPLAIN q"),
            [Effect::Changes, Effect::Describes(Operation::Describe)]
        );
        let sources = vec!["A".to_owned(), "SECRET".to_owned()];
        let script = "DEFINE t = 'secret'; SELECT * FROM a JOIN ${t} s ON a.k = s.k EMIT CHANGES";
        assert_eq!(effects(script), [Effect::Selects { sources, is_push: true }]);
        assert!(steps("SELECT * FROM a; DROP STREAM a;", Map::new()).is_err());
    }

    #[test]
    fn a_step_keeps_its_position_and_its_title_has_no_values() {
        let script = "SET 'a' = 'b';\n  CREATE SINK CONNECTOR c WITH ('password' = 'p');";
        let step = steps(script, Map::new()).expect("valid").remove(0);
        assert!(step.placed().starts_with("\n  CREATE") && step.properties["a"] == "b");
        assert_eq!(step.title(), "CREATE SINK CONNECTOR c");
    }
}
