//! One record: as a line that expands, on a page of its own, and as a download.

use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse as _, Response};
use klamm_cli_base::exit::Failure;
use klamm_cli_base::schemas::Part;
use klamm_client::consumer::ConsumerRecord;
use klamm_net::untrusted::truncated;
use maud::{Markup, html};

use super::decoding::{Content, Decoded, Decoders, start};
use super::record_at;
use crate::Visit;
use crate::fields::{Fields, encoded};
use crate::ui::{self, Page};

/// The part of a key or a value that is shown in its line, when that is expanded, and on the record's page.
const LINE_BYTES: usize = 240;
const EXPANDED_BYTES: usize = 4 << 10;
const PAGE_BYTES: usize = 256 << 10;
/// The headers that are shown, and the bytes of each name and value. An export has all of them.
const HEADERS_MAX: usize = 32;
const HEADER_BYTES_MAX: usize = 512;

/// A decoded record.
pub(super) struct View<'a> {
    record: &'a ConsumerRecord,
    parts: [(Part, Decoded); 2],
    /// The query that names the record and the decoders.
    query: String,
}

impl<'a> View<'a> {
    pub(super) fn new(
        record: &'a ConsumerRecord,
        fields: &Fields,
        registry: Option<crate::remote::SharedRegistry>,
    ) -> Self {
        let (mut decoders, name) = (Decoders::of(fields), &record.partition);
        decoders.registry = registry;
        let mut query =
            format!("topic={}&partition={}&at={}", encoded(&name.topic), name.partition, record.offset);
        for field in ["key-as", "value-as"].into_iter().filter(|field| fields.is_set(field)) {
            query.push_str(&format!("&{field}={}", encoded(fields.text(field))));
        }
        Self {
            record,
            parts: [Part::Key, Part::Value].map(|part| (part, decoders.decode(record, part))),
            query,
        }
    }

    /// One line that expands.
    pub(super) fn line(&self, is_read_only: bool) -> Markup {
        let record = self.record;
        html! {
            details.record id={ "record-" (record.partition.partition) "-" (record.offset) } data-keep {
                summary {
                    span.when { (ui::time(record.timestamp_ms)) }
                    span.partition { (record.partition.partition) }
                    span.offset { (record.offset) }
                    @for (part, decoded) in &self.parts { span.(part.name()).long[decoded.format.ends_with("with a window")] { (preview(&decoded.content)) } }
                }
                div.detail {
                    (self.details(EXPANDED_BYTES))
                    div.actions { (ui::button(&format!("/record?{}", self.query), "Open")) (self.again(is_read_only)) }
                }
            }
        }
    }

    fn again(&self, is_read_only: bool) -> Markup {
        let href = format!("/records?{}&begin=offset&count=1&again=1#send-a-record", self.query);
        html! { @if !is_read_only && super::Mask::of(&self.record.partition.topic).is_none() { (ui::button(&href, "Send again")) } }
    }

    fn details(&self, bytes_max: usize) -> Markup {
        let headers = &self.record.headers;
        let short = |bytes: &[u8]| {
            html! { (ui::name(&start(bytes, HEADER_BYTES_MAX))) @if bytes.len() > HEADER_BYTES_MAX { "…" } }
        };
        html! {
            dl.parts {
                @for (part, decoded) in &self.parts {
                    dt { (ui::capitalized(part.name())) }
                    dd class=(part.name()) { (self.part(*part, decoded, bytes_max)) }
                }
                @if !headers.is_empty() {
                    dt { "Headers" }
                    dd {
                        ul.headers {
                            @for (name, value) in headers.iter().take(HEADERS_MAX) {
                                li { b { (short(name.as_bytes())) } ": " (value.as_deref().map_or_else(|| preview(&Content::Null), short)) }
                            }
                            @if headers.len() > HEADERS_MAX { li { "… " (headers.len() - HEADERS_MAX) " more" } }
                        }
                    }
                }
            }
        }
    }

    fn part(&self, part: Part, decoded: &Decoded, bytes_max: usize) -> Markup {
        let Some(bytes) = part.of(self.record).filter(|bytes| !bytes.is_empty()) else {
            return preview(&decoded.content);
        };
        let (text, is_whole) = decoded.content.expanded(bytes_max);
        html! {
            (ui::code(&text))
            p.note {
                (ui::name(&truncated(&decoded.format, HEADER_BYTES_MAX))) " · " (ui::bytes(Some(bytes.len())))
                @if !is_whole { " in total; only the beginning is shown" }
                " · " a href={ "/record/bytes?" (self.query) "&part=" (part.name()) } download { "Download the " (part.name()) }
            }
        }
    }
}

fn preview(content: &Content) -> Markup {
    match content.bytes() {
        None => html! { span.quiet { "null" } },
        Some([]) => html! { span.quiet { "empty" } },
        Some(_) => ui::name(&content.preview(LINE_BYTES)),
    }
}

/// The record that the fields `topic`, `partition` and `at` name.
fn named(visit: &mut Visit<'_>) -> Result<ConsumerRecord, Failure> {
    let fields = visit.fields;
    let (partition, offset) = (fields.number("partition")?.unwrap_or(0), fields.number("at")?.unwrap_or(0));
    record_at(visit, fields.needed("topic")?, partition, offset)
}

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let record = named(visit)?;
    let (view, name) = (View::new(&record, visit.fields, visit.registry()), &record.partition);
    let kind = if record.is_log_append_time { "Append time (UTC)" } else { "Create time (UTC)" };
    let facts = ui::facts(&[("Topic", ui::topic_link(&name.topic)), (kind, ui::time(record.timestamp_ms))]);
    Ok(Page::new(
        format!("Offset {} of {name}", record.offset),
        html! { (facts) div.card { (view.details(PAGE_BYTES)) } },
    )
    .under(format!("/records?topic={}", encoded(&name.topic)), "Records")
    .actions(view.again(visit.console.is_read_only)))
}

/// The original bytes of a key or a value.
pub(crate) fn download(visit: &mut Visit<'_>) -> Result<Response, Failure> {
    let record = named(visit)?;
    let part = if visit.fields.text("part") == "key" { Part::Key } else { Part::Value };
    let file = format!(
        "attachment; filename=\"{}-{}.{}\"",
        encoded(&record.partition.to_string()),
        record.offset,
        part.name()
    );
    let headers = [(CONTENT_TYPE, "application/octet-stream".to_owned()), (CONTENT_DISPOSITION, file)];
    Ok((headers, part.of(&record).cloned().unwrap_or_default()).into_response())
}
