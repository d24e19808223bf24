//! Records as files: JSON lines for programs, a table for spreadsheets.
//!
//! An export holds every matching record and is sent while it is read. If reading fails midway, the response is aborted, so that the
//! browser reports a failed download and does not keep a file that only looks complete.

use std::io;
use std::sync::Arc;

use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse as _, Response};
use klamm_client::consumer::ConsumerRecord;

use super::decoding::Content;
use super::reading::{Reading, Search};
use crate::auth::{Session, Standing};
use crate::handlers::streamed;
use crate::{Console, Visit, wait};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::record_json::record_as_json;
use klamm_cli_base::render::joined;
use klamm_cli_base::schemas::Part;
use klamm_cli_base::when::show_time;

/// Records that are read, sorted and sent together.
const PART_MAX: usize = 20_000;
/// Partitions that each part after the first is selected from. A part reads ahead in all of them, and most of that is read again.
const PARTITIONS_MAX: usize = 8;

/// An export whose first part has been read, so that most errors can still become an error response.
struct Export {
    reading: Reading,
    is_csv: bool,
    is_decoded: bool,
    first: String,
}

pub(crate) fn respond(visit: &mut Visit<'_>) -> Result<Response, Failure> {
    let export = begin(visit)?;
    Ok(stream(visit.console.clone(), visit.session.clone(), export))
}

fn begin(visit: &mut Visit<'_>) -> Result<Export, Failure> {
    let mut search = Search::of(visit.fields, PART_MAX)?;
    // The count of the page does not limit the export.
    search.count = PART_MAX;
    let permits = visit.console.exports.clone();
    let mut reading = Reading::begin(visit, search, &permits)?;
    if !reading.unavailable.is_empty() {
        let why = format!("no leader responds for partition {}", joined(&reading.unavailable));
        let failure = Failure::new(Exit::Unreachable, "cannot export the topic completely", why);
        return Err(failure.next("try again, or export the other partitions one by one"));
    }
    let is_csv = visit.fields.text("as") == "csv";
    let is_decoded = visit.fields.text("as") != "original";
    let head = if is_csv { "topic,partition,offset,time,key,value\r\n" } else { "" };
    let first = head.to_owned() + &part(&mut reading, is_csv, is_decoded)?;
    reading.partitions_max = PARTITIONS_MAX;
    Ok(Export { reading, is_csv, is_decoded, first })
}

fn stream(console: Arc<Console>, session: Arc<Session>, export: Export) -> Response {
    let Export { mut reading, is_csv, is_decoded, first } = export;
    let is_plain = |letter: &char| letter.is_ascii_alphanumeric() || "._-".contains(*letter);
    let topic: String = reading.search().topic.chars().filter(is_plain).collect();
    let (extension, kind) =
        if is_csv { ("csv", "text/csv; charset=utf-8") } else { ("jsonl", "application/x-ndjson") };
    let headers = [
        (CONTENT_TYPE, kind.to_owned()),
        (CONTENT_DISPOSITION, format!("attachment; filename=\"{topic}.{extension}\"")),
    ];
    if reading.rest.is_empty() {
        return (headers, first).into_response();
    }
    let (parts, body) = streamed();
    tokio::task::spawn_blocking(move || {
        let mut next = Ok(first);
        while let Ok(text) = next {
            if parts.blocking_send(Ok(text.into())).is_err() || reading.rest.is_empty() {
                return;
            }
            next = match wait(session.login.standing(&console)) {
                Standing::Valid => part(&mut reading, is_csv, is_decoded),
                _ => Err(Failure::new(Exit::Failure, "the session has ended", "it is no longer valid")),
            };
            if let Err(error) = &next {
                tracing::warn!(target: "klamm::console", user = %session.login.user, %topic, %error, "an export was aborted");
            }
        }
        let _ = parts.blocking_send(Err(io::ErrorKind::Interrupted.into()));
    });
    (headers, body).into_response()
}

/// The lines of the next matches.
fn part(reading: &mut Reading, is_csv: bool, is_decoded: bool) -> Result<String, Failure> {
    let decoders = reading.search().decoders.clone();
    let (lines, _) = reading.next(&|record| {
        let (mut shown, mut converted) = (record.clone(), Vec::new());
        for part in [Part::Key, Part::Value].into_iter().filter(|_| is_decoded) {
            match decoders.decode(record, part).content {
                Content::Json(text) if is_csv => part.set(&mut shown, text),
                Content::Json(text) if Some(&text) != part.of(record) => {
                    converted.extend(serde_json::from_slice(&text).map(|json| (part, json)))
                }
                binary @ Content::Binary(_) if is_csv => {
                    part.set(&mut shown, binary.preview(usize::MAX).trim_end().to_owned().into())
                }
                _ => {}
            }
        }
        let line = if is_csv {
            csv_line(&shown)
        } else {
            let mut json = record_as_json(record);
            converted.into_iter().for_each(|(part, value)| json[part.name()] = value);
            format!("{json}\n")
        };
        let bytes = line.len();
        (line, bytes)
    })?;
    Ok(lines.concat())
}

fn csv_line(record: &ConsumerRecord) -> String {
    let content = |bytes: Option<&[u8]>| cell(&bytes.map(String::from_utf8_lossy).unwrap_or_default());
    format!(
        "{},{},{},{},{},{}\r\n",
        cell(&record.partition.topic),
        record.partition.partition,
        record.offset,
        show_time(record.timestamp_ms.max(0)),
        content(record.key.as_deref()),
        content(record.value.as_deref()),
    )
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
