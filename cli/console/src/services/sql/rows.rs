//! Passes the rows of a query to the editor, at a pace that a browser can take.
//!
//! The events are `columns` (HTML), `rows` (HTML, oldest first) with the `count` so far, and `end` (a sentence). However fast a push
//! query is, the browser gets only the newest rows of each interval. The query ends when the browser closes the response.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use axum::body::Body;
use axum::http::Method;
use bytes::Bytes;
use http_body_util::BodyExt as _;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_net::untrusted::truncated;
use klamm_sql_syntax::result_key::Key;
use maud::{Markup, html};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tokio::sync::mpsc::Sender;
use tokio::time::{Instant, MissedTickBehavior};

use super::script::error_event;
use crate::remote::Remote;
use crate::services::json::Json as _;
use crate::{handlers, ui};

const DELIMITED: &str = "application/vnd.ksqlapi.delimited.v1";
const INTERVAL: Duration = Duration::from_millis(250);
/// A query ends after this time, because permissions are checked only at its start.
const DURATION_MAX: Duration = Duration::from_secs(15 * 60);
/// The rows of a pull query, and those of a push query in one interval. The script keeps as many.
const ROWS_MAX: usize = 500;
/// The size of the rows of a push query in one interval.
const WAITING_BYTES_MAX: usize = 256 << 10;
/// The size of all rows of a pull query.
const PULLED_BYTES_MAX: usize = 8 << 20;
const ROW_BYTES_MAX: usize = 1 << 20;
const CELL_BYTES_MAX: usize = 1 << 10;

/// A SELECT or a PRINT that the visitor may run.
pub(super) struct Query {
    pub(super) server: Remote,
    pub(super) request: Value,
    pub(super) is_endless: bool,
    /// Empty if rows are only appended.
    pub(super) key: Vec<Key>,
}

impl Query {
    /// The events `before`, and then those of the query.
    pub(super) fn stream(mut self, before: String) -> Body {
        let (sender, body) = handlers::streamed();
        tokio::spawn(async move {
            let mut rows = Rows {
                events: before,
                key: std::mem::take(&mut self.key),
                is_endless: self.is_endless,
                ..Rows::default()
            };
            let last = tokio::select! {
                ended = self.relay(&mut rows, &sender) => match ended {
                    Ok(sentence) => format!("{}\n", json!({"end": sentence})),
                    Err(failure) => error_event(&failure),
                },
                () = sender.closed() => return,
            };
            let _ = sender.send(Ok((rows.take_events() + &last).into())).await;
        });
        body
    }

    /// Returns why the query has ended.
    async fn relay(
        &self,
        rows: &mut Rows,
        sender: &Sender<io::Result<Bytes>>,
    ) -> Result<&'static str, Failure> {
        let response =
            self.server.open(Method::POST, "/query-stream", DELIMITED, Some(&self.request)).await?;
        let (status, mut body) = (response.status(), response.into_body());
        let (mut ticks, deadline) = (tokio::time::interval(INTERVAL), Instant::now() + DURATION_MAX);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while !rows.is_full() {
            tokio::select! {
                biased;
                now = ticks.tick() => {
                    // An empty line shows whether the browser is still there.
                    let _ = sender.send(Ok((rows.take_events() + "\n").into())).await;
                    if now > deadline {
                        return Ok("The editor stops a query after 15 minutes.");
                    }
                }
                frame = body.frame() => match frame {
                    Some(Ok(frame)) => rows.add(frame.data_ref().map_or(&[], |data| data))?,
                    Some(Err(error)) => return Err(failed(format!("the connection to the SQL server was lost: {error}"))),
                    None => {
                        rows.add(b"\n")?;
                        let why = || failed(format!("the SQL server responded with status {status}"));
                        return status.is_success().then_some("Completed.").ok_or_else(why);
                    }
                },
            }
        }
        Ok("The editor shows no more rows of a pull query; add a condition, or use klamm sql.")
    }
}

fn failed(why: String) -> Failure {
    Failure::new(Exit::Failure, "the query has failed", why)
}

/// Turns the lines of `/query-stream` into events.
#[derive(Default)]
struct Rows {
    key: Vec<Key>,
    is_endless: bool,
    /// The incomplete line, up to one byte more than the limit.
    line: Vec<u8>,
    /// Rows stay unparsed until it is clear that they are sent.
    waiting: VecDeque<Vec<u8>>,
    waiting_bytes: usize,
    count: usize,
    total_bytes: usize,
    events: String,
}

impl Rows {
    fn is_full(&self) -> bool {
        !self.is_endless && (self.count >= ROWS_MAX || self.total_bytes > PULLED_BYTES_MAX)
    }

    fn add(&mut self, data: &[u8]) -> Result<(), Failure> {
        for part in data.split_inclusive(|byte| *byte == b'\n') {
            let room = ROW_BYTES_MAX + 1 - self.line.len();
            self.line.extend_from_slice(&part[..part.len().min(room)]);
            if part.ends_with(b"\n") {
                let line = std::mem::take(&mut self.line);
                self.add_line(line)?;
            }
        }
        Ok(())
    }

    fn add_line(&mut self, line: Vec<u8>) -> Result<(), Failure> {
        match line.first() {
            Some(b'{') => {
                let object: Value = serde_json::from_slice(&line).unwrap_or_default();
                if let Some(message) = object["message"].as_str() {
                    return Err(failed(message.to_owned()));
                }
                let names: Vec<&str> = object["columnNames"].texts().collect();
                let key: Option<Vec<usize>> = self.key.iter().map(|key| key.position(&names)).collect();
                self.events.push_str(&format!("{}\n", json!({"columns": heading(&object).0, "key": key})));
            }
            Some(b'[' | b'"') if !self.is_full() => {
                self.count += 1;
                self.total_bytes = self.total_bytes.saturating_add(line.len());
                self.waiting_bytes += line.len();
                self.waiting.push_back(line);
                while self.is_endless
                    && (self.waiting.len() > ROWS_MAX
                        || self.waiting.len() > 1 && self.waiting_bytes > WAITING_BYTES_MAX)
                {
                    self.waiting_bytes -= self.waiting.pop_front().map_or(0, |line| line.len());
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn take_events(&mut self) -> String {
        if !self.waiting.is_empty() {
            let rows: Vec<String> = self.waiting.drain(..).map(|line| row(&line).0).collect();
            self.waiting_bytes = 0;
            let event = json!({"rows": rows, "count": self.count, "newestFirst": self.is_endless});
            self.events.push_str(&format!("{event}\n"));
        }
        std::mem::take(&mut self.events)
    }
}

fn heading(header: &Value) -> Markup {
    html! {
        tr {
            @for (name, kind) in header["columnNames"].texts().zip(header["columnTypes"].texts()) {
                th scope="col" { (ui::name(name)) " " span { (ui::name(kind.split('<').next().unwrap_or(kind))) } }
            }
        }
    }
}

/// Numbers keep their digits, which a double would not. A line of PRINT is one string.
fn row(line: &[u8]) -> Markup {
    let printed = || serde_json::from_slice(line).map(|text| vec![text]);
    let cells: Option<Vec<&RawValue>> = serde_json::from_slice(line).or_else(|_| printed()).ok();
    let text = |json: &str| serde_json::from_str::<String>(json).unwrap_or_else(|_| json.to_owned());
    html! {
        tr {
            @for cell in cells.iter().flatten() {
                td.quiet[cell.get() == "null"] { (ui::visible(&truncated(&text(cell.get()), CELL_BYTES_MAX))) }
            }
            @if cells.is_none() { td.quiet { "This row is larger than 1 MiB, or not valid JSON." } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn events(is_endless: bool, response: &str, chunk_bytes: usize) -> Vec<Value> {
        let mut rows = Rows { is_endless, ..Rows::default() };
        response.as_bytes().chunks(chunk_bytes).for_each(|chunk| rows.add(chunk).expect("no error"));
        rows.take_events().lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
    }

    #[test]
    fn a_push_query_keeps_its_newest_rows_and_a_pull_query_its_first() {
        let response: String = (0..5_000).map(|number| format!("[{number}]\n")).collect();
        for (is_endless, count, first) in
            [(true, 5_000, "<td class=\"\">4500<"), (false, ROWS_MAX, "<td class=\"\">0<")]
        {
            let event = &events(is_endless, &response, 7)[0];
            assert_eq!((&event["count"], event["rows"].items().len()), (&json!(count), ROWS_MAX));
            assert!(event["rows"][0].text().contains(first), "{}", event["rows"][0]);
        }
    }

    #[test]
    fn values_stay_text_and_keep_their_digits() {
        let html = events(true, "[9007199254740993,1.50,\"<b>\"]\n", 3)[0]["rows"][0].plain();
        assert!(
            [">9007199254740993<", ">1.50<", ">&lt;b&gt;<"].iter().all(|cell| html.contains(cell)),
            "{html}"
        );
    }

    #[test]
    fn a_huge_row_is_not_kept() {
        let response = format!("[\"{}\"]\n[1]\n", "x".repeat(10 * ROW_BYTES_MAX));
        let event = &events(false, &response, 64 << 10)[0];
        assert!(event["count"] == 2 && event["rows"][0].text().contains("larger than 1 MiB"), "{event}");
    }
}
