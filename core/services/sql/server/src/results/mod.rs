//! The requests whose responses are streams: push queries, pull queries, PRINT and `/inserts-stream`.

mod inserts;
mod pull;
mod push;
mod rows;
mod turns;

use klamm_service::{Cx, Input, Timestamp};
use klamm_sql::{Column, Gatherer, Plan, PullInput};
use klamm_sql_expr::Value;
use klamm_sql_formats::rest::try_write_row;
use klamm_sql_syntax::{Statement, StatementText};
use serde_json::json;

use crate::error::{Code, Error, Step, Stop, fail};
use crate::job::Io;
use crate::kafka::Operation;
use crate::request::SqlRequest;
use crate::statements::{Session, fields, locate, plan};
pub(crate) use inserts::{Inserts, encode, write_error};
use pull::TablePull;
use push::Push;
pub(crate) use rows::{DELIMITED, Rows, Shape};

#[derive(Clone, Debug)]
enum Stage {
    /// Whether the catalogue is known to be current.
    Planning(SqlRequest, bool),
    Push(Box<Push>),
    Pull(Box<TablePull>),
    Ended,
}

/// One SELECT or PRINT.
#[derive(Clone, Debug)]
pub(crate) struct QueryJob {
    pub(crate) rows: Rows,
    stage: Stage,
    is_abandoned: bool,
}

impl QueryJob {
    pub(crate) fn new(request: SqlRequest, rows: Rows) -> Self {
        Self { rows, stage: Stage::Planning(request, false), is_abandoned: false }
    }

    /// The client is gone.
    pub(crate) fn abandon(&mut self) {
        self.is_abandoned = true;
    }

    pub(crate) fn step(&mut self, io: &mut Io<'_, '_>) -> Step {
        loop {
            match &mut self.stage {
                _ if self.is_abandoned => break,
                Stage::Planning(request, is_current) => {
                    if *is_current {
                        io.catch_up()?;
                    }
                    match start(io, request, *is_current, &mut self.rows) {
                        // A pull query on a table is spared the round trip to Kafka, unless it would be rejected.
                        Ok(None) | Err(Stop::Failed(_)) if !*is_current => *is_current = true,
                        started => {
                            self.stage = started?.expect("every query starts with a current catalogue")
                        }
                    }
                }
                Stage::Push(push) => break push.step(io, &mut self.rows)?,
                Stage::Pull(pull) => break pull.step(io, &mut self.rows)?,
                Stage::Ended => break,
            }
        }
        self.release(io);
        Ok(())
    }

    pub(crate) fn fail(&mut self, io: &mut Io<'_, '_>, error: Error) {
        self.rows.fail(io.cx, &error);
        self.release(io);
    }

    pub(crate) fn drive(&mut self, cx: &mut Cx<'_, ()>, input: &mut Input<()>) {
        if let Stage::Push(push) = &mut self.stage {
            push.drive(cx, input);
        }
    }

    pub(crate) fn client_deadline(&self) -> Option<Timestamp> {
        if let Stage::Push(push) = &self.stage { push.client_deadline() } else { None }
    }

    pub(crate) fn work_at(&self) -> Option<Timestamp> {
        if let Stage::Push(push) = &self.stage { push.work_at(&self.rows) } else { None }
    }

    fn release(&mut self, io: &mut Io<'_, '_>) {
        match std::mem::replace(&mut self.stage, Stage::Ended) {
            Stage::Push(push) => push.close(io),
            Stage::Pull(_) => io.node.pull_queries -= 1,
            Stage::Planning(..) | Stage::Ended => {}
        }
    }
}

/// `None` if the statement needs a current catalogue.
fn start(
    io: &mut Io<'_, '_>,
    request: &SqlRequest,
    is_current: bool,
    rows: &mut Rows,
) -> Step<Option<Stage>> {
    io.node.check_running()?;
    let (mut session, statements) = Session::begin(io, request)?;
    let (1, Some(text)) = (statements.len(), statements.front()) else {
        return fail(
            Code::REQUEST,
            format_args!("expected one statement, but the request has {}", statements.len()),
        );
    };
    let (text, statement) = session.parse(io, text)?;
    let is_pull = matches!(&statement, Statement::Query(query) if query.emit.is_none());
    if !is_current && !is_pull {
        return Ok(None);
    }
    start_statement(io, &session, (&text, &statement), rows).map(Some).map_err(|stop| locate(stop, &text))
}

fn start_statement(
    io: &mut Io<'_, '_>,
    session: &Session,
    (text, statement): (&StatementText, &Statement),
    rows: &mut Rows,
) -> Step<Stage> {
    let (settings, text) = (session.settings(io), &*text.text);
    let push = match statement {
        Statement::Print(print) => {
            io.authorize(Operation::Read, &print.topic)?;
            Push::print(io, text, &settings, print, rows)?
        }
        Statement::Query(_) => {
            let plan = plan(io, &settings, (text, statement))?;
            plan.access().reads.iter().try_for_each(|topic| io.authorize(Operation::Read, topic))?;
            match plan {
                Plan::Push(query) => Push::query(io, text, query, rows)?,
                Plan::Pull(query) => match &query.input {
                    PullInput::Table(read) => {
                        return Ok(Stage::Pull(Box::new(TablePull::new(io, &query, read, rows)?)));
                    }
                    PullInput::Stream => Push::snapshot(io, text, &query)?,
                },
                _ => unreachable!("a SELECT is planned as a query"),
            }
        }
        _ => {
            return fail(
                Code::STATEMENT,
                "this path takes only SELECT and PRINT; send other statements to /ksql",
            );
        }
    };
    Ok(Stage::Push(Box::new(push)))
}

/// The first element of a query's response.
fn push_header(rows: &mut Rows, id: Option<&str>, columns: &[Column]) {
    rows.push_json(&match rows.shape {
        Shape::Messages => fields(columns).into(),
        Shape::Elements | Shape::Text => {
            json!({"header": {"queryId": id.unwrap_or("query"), "schema": Column::list(columns)}})
        }
        Shape::Lines | Shape::Array => json!({
            "queryId": id,
            "columnNames": columns.iter().map(|column| &column.name).collect::<Vec<_>>(),
            "columnTypes": columns.iter().map(|column| column.ty.to_string()).collect::<Vec<_>>(),
        }),
    });
}

/// Returns `false` for a tombstone that the shape cannot show.
fn push_row(rows: &mut Rows, columns: &[Column], values: &[Value], is_tombstone: bool) -> Step<bool> {
    let (before, after): (&[u8], &[u8]) = match (rows.shape, is_tombstone) {
        (Shape::Lines | Shape::Array, true) => return Ok(false),
        (Shape::Lines | Shape::Array, false) => (b"", b""),
        (_, false) => (br#"{"row":{"columns":"#, b"}}"),
        (_, true) => (br#"{"row":{"columns":"#, br#","tombstone":true}}"#),
    };
    let mut written = Ok(());
    rows.push(|out| {
        out.extend_from_slice(before);
        written = try_write_row(columns.iter().map(|column| &column.ty), values, out);
        out.extend_from_slice(after);
    });
    written.map_err(|error| Code::STATEMENT.because(format_args!("cannot send a row: {error}")))?;
    Ok(true)
}

fn push_rows(rows: &mut Rows, columns: &[Column], all: &[Vec<Value>]) -> Step {
    all.iter().try_for_each(|values| push_row(rows, columns, values, false).map(drop))
}

/// Writes the errors of a pull query's expressions to the processing log.
fn log_errors(io: &mut Io<'_, '_>, query_id: &str, gatherer: &mut Gatherer) {
    gatherer.take_log_entries(query_id).into_iter().for_each(|entry| io.node.log_entry(io.cx, entry.into()));
}
