//! Records: found by position, time and content, followed live, and produced.

mod decoding;
mod example;
pub(crate) mod export;
mod filter;
mod masks;
mod packed;
mod reading;
pub(crate) mod record;
mod scan;
mod schemas;
mod selection;
pub(crate) mod sending;

use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::render::{counted, joined};
use maud::{Markup, html};

use crate::fields::Fields;
use crate::ui::{self, Form, Page, Tone};
use crate::{Visit, topics};
use decoding::DECODERS;
pub(crate) use masks::Mask;
pub(crate) use reading::{Bounds, Reading, Search, bounds, led, record_at};
use record::View;
pub(crate) use sending::produce;

/// The records on one page.
const SHOWN_MAX: usize = 500;
/// Proxies reject longer URLs.
const LINK_BYTES_MAX: usize = 7_000;
const BEGINS: [(&str, &str); 4] =
    [("newest", "newest"), ("oldest", "oldest"), ("offset", "an offset"), ("time", "a time")];
/// The fields that are collapsed unless one of them is in use.
const OPTIONS: [&str; 7] = ["at", "partition", "key", "header", "filter", "key-as", "value-as"];

pub(crate) fn list(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let fields = visit.fields;
    let (topic, is_live) = (fields.needed("topic")?, fields.is_set("live"));
    let results = match Search::of(fields, SHOWN_MAX) {
        Ok(search) => results(visit, search)?,
        // The form stays, so that the mistake can be corrected.
        Err(failure) if failure.exit == Exit::Usage => ui::failure(&failure),
        Err(failure) => return Err(failure),
    };
    let panel = sending::panel(visit, topic)?;
    let live = fields.with(&[
        ("live", if is_live { "" } else { "1" }),
        ("begin", ""),
        ("at", ""),
        ("resume", ""),
        ("again", ""),
    ]);
    let actions = html! {
        (ui::button(&live, if is_live { "Stop live tail" } else { "Live tail" }))
        @if panel.is_some() { (ui::primary("#send-a-record", "Produce")) }
    };
    let body = html! { (panel.unwrap_or_default()) (search_form(fields, topic)) (results) };
    let page = topics::page(topic, "Records", body).actions(actions);
    Ok(if is_live { page.live().badge(Tone::Good, "live") } else { page })
}

fn search_form(fields: &Fields, topic: &str) -> Markup {
    let form = || Form::get("/records", fields);
    let first = form().hidden("topic", topic).filter("Value contains", "value").fields();
    let options = form()
        .hinted("Filter on fields", "filter", "", "customer.id = 17 and total > 99.5")
        .text("Key contains", "key", "")
        .text("Header contains", "header", "")
        .choice("Start at", "begin", &BEGINS, "")
        .hinted("Offset or time", "at", "", "2030-01-31T12:00")
        .hinted("Partition", "partition", "", "all")
        .choice("Key format", "key-as", &DECODERS, "")
        .choice("Value format", "value-as", &DECODERS, "")
        .hinted("Page size", "count", "", "50");
    let is_open = !fields.is_set("again") && OPTIONS.iter().any(|name| fields.is_set(name));
    html! {
        form #search .search.records role="search" aria-label="Records" action="/records" data-keep {
            (first)
            @if fields.is_set("live") { input type="hidden" name="live" value="1"; }
            button { "Search" }
            details open[is_open] {
                summary { "Filters, position and formats" }
                div.options { (options.fields()) }
                p.note {
                    "Fields: " code { "a.b[0]" } ", " code { "key.a" } ", " code { "header.NAME" } ". Operators: "
                    code { "= != < <= > >= contains ~ exists" } ", joined by " code { "and" } " or " code { "or" } "."
                }
            }
        }
    }
}

fn results(visit: &mut Visit<'_>, search: Search) -> Result<Markup, Failure> {
    let (fields, console) = (visit.fields, visit.console);
    let mut reading = Reading::begin(visit, search, &console.searches)?;
    let registry = reading.search().decoders.registry.clone();
    let (lines, seen) = reading.next(&|record| {
        let line = View::new(record, fields, registry.clone()).line(console.is_read_only);
        let bytes = line.0.len();
        (line, bytes)
    })?;
    let search = reading.search();
    let mut summary = counted(lines.len() as u64, "record");
    if search.has_filter() {
        summary.push_str(&format!(" of {} searched", ui::grouped(seen as u64)));
    }
    if !reading.rest.is_empty() {
        summary.push_str(if search.has_filter() { "; there are more to search" } else { "; there are more" });
    }
    let missing = html! { @for field in search.filter.missing() { "No searched record has the field " code { (ui::name(&field)) } ". " } };
    let export = |format: &str| {
        format!(
            "/records/export{}",
            fields.with(&[("as", format), ("live", ""), ("again", ""), ("resume", "")])
        )
    };
    Ok(html! {
        @if !reading.unavailable.is_empty() {
            (ui::notice(Tone::Warning, &html! { "Not searched, because no leader responds: partition " (joined(&reading.unavailable)) "." }))
        }
        div #records .list {
            div.head aria-hidden="true" {
                span.when { "Time (UTC)" } span.partition { "Partition" } span.offset { "Offset" } span.key { "Key" } span.value { "Value" }
            }
            @for line in &lines { (line) }
            @if lines.is_empty() { (ui::empty(if search.has_filter() { "No matching records" } else { "No records" }, &missing)) }
        }
        div.pager {
            span {
                (summary) ". Export all as "
                a href=(export("jsonl")) download { "JSON lines" } " or " a href=(export("csv")) download { "CSV" }
                ", or with the " a href=(export("original")) download { "original bytes" } "."
            }
            (pages(fields, &reading))
        }
    })
}

/// The links to the first, the previous and the next page.
fn pages(fields: &Fields, reading: &Reading) -> Markup {
    let search = reading.search();
    let resume = search.resume(&reading.rest);
    let at =
        |resume: &str| format!("/records{}", fields.with(&[("resume", resume), ("live", ""), ("again", "")]));
    html! {
        @if fields.is_set("resume") { (ui::button(&at(""), "First page")) button type="button" data-back hidden { "Previous" } }
        @if resume.len() > LINK_BYTES_MAX {
            span { "To continue, choose one partition, or export all matching records." }
        } @else if !reading.rest.is_empty() {
            a.button rel="next" href=(at(&resume)) { (if search.is_newest_first() { "Older records" } else { "Newer records" }) }
        }
    }
}
