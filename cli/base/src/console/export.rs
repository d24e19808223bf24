//! Records as files: JSON lines for programs, a table for spreadsheets.

use std::sync::Arc;

use axum::extract::Query;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::{MethodRouter, get};
use klamm_core::client::consumer::ConsumerRecord;

use super::fields::Fields;
use super::reading::{self, Search};
use super::{Console, Visit, visit};
use crate::exit::Failure;
use crate::record_json::record_as_json;
use crate::when::show_time;

/// So many records are saved at once.
const SAVED_MAX: usize = 10_000;

/// What a file is called, and what is in it.
struct File {
    name: String,
    kind: &'static str,
    text: String,
}

pub(super) fn route(console: &Arc<Console>) -> MethodRouter {
    let console = console.clone();
    get(move |headers: HeaderMap, Query(given): Query<Vec<(String, String)>>| {
        let console = console.clone();
        async move {
            let Some(session) = console.sessions.of(&headers) else {
                return Redirect::to("/login").into_response();
            };
            answer(visit(console.clone(), session, Fields(given), save).await)
        }
    })
}

fn answer(saved: Result<File, Failure>) -> Response {
    match saved {
        Ok(File { name, kind, text }) => {
            let place = format!("attachment; filename=\"{name}\"");
            ([(CONTENT_TYPE, kind.to_owned()), (CONTENT_DISPOSITION, place)], text).into_response()
        }
        Err(failure) => (StatusCode::BAD_GATEWAY, format!("{failure}\n")).into_response(),
    }
}

fn save(visit: &mut Visit<'_>) -> Result<File, Failure> {
    let mut given = visit.fields.clone();
    // What stands on the page is less than what is worth saving.
    given.0.retain(|(name, _)| name != "count");
    given.0.push(("count".into(), SAVED_MAX.to_string()));
    let search = Search::of(&given, SAVED_MAX)?;
    let found = reading::find(visit, &search)?;
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    let topic: String = search.topic.chars().filter(|letter| is_plain(*letter)).collect();
    Ok(match visit.fields.text("as") {
        "csv" => File {
            name: format!("{topic}.csv"),
            kind: "text/csv; charset=utf-8",
            text: table(&found.records),
        },
        _ => {
            File { name: format!("{topic}.jsonl"), kind: "application/x-ndjson", text: lines(&found.records) }
        }
    })
}

fn lines(records: &[ConsumerRecord]) -> String {
    records.iter().map(|record| format!("{}\n", record_as_json(record))).collect()
}

fn table(records: &[ConsumerRecord]) -> String {
    let mut text = String::from("topic,partition,offset,time,key,value\r\n");
    for record in records {
        let content = |bytes: Option<&[u8]>| cell(&bytes.map(String::from_utf8_lossy).unwrap_or_default());
        text.push_str(&format!(
            "{},{},{},{},{},{}\r\n",
            cell(&record.partition.topic),
            record.partition.partition,
            record.offset,
            show_time(record.timestamp_ms.max(0)),
            content(record.key.as_deref()),
            content(record.value.as_deref()),
        ));
    }
    text
}

/// A cell in quotation marks. One that a spreadsheet would take for a formula begins with an apostrophe, which makes it text.
fn cell(text: &str) -> String {
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@']) || text.starts_with(['\t', '\r']);
    let apostrophe = if is_formula && text.parse::<f64>().is_err() { "'" } else { "" };
    format!("\"{apostrophe}{}\"", text.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: a spreadsheet opens the file and runs nothing in it; numbers stay numbers.
    #[test]
    fn formulas_stay_text() {
        assert_eq!(cell("=1+1"), "\"'=1+1\"");
        assert_eq!(cell(" @SUM(A1)"), "\"' @SUM(A1)\"");
        assert_eq!(cell("-5.2"), "\"-5.2\"");
        assert_eq!(cell("say \"hi\",\nplease"), "\"say \"\"hi\"\",\nplease\"");
    }
}
