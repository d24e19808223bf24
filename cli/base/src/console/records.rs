//! Records: found by place, time and content, and sent.

use klamm_core::client::consumer::ConsumerRecord;
use klamm_reports::html::{Cell, Page, escaped};

use super::fields::{Fields, encoded};
use super::reading::{self, Search};
use super::{Visit, forms, sending, shown};
use crate::exit::Failure;
use crate::render::counted;

/// So many records stand on a page.
const SHOWN_MAX: usize = 500;

const BEGINS: [(&str, &str); 4] = [
    ("newest", "the newest"),
    ("oldest", "the oldest"),
    ("offset", "from offset …"),
    ("time", "from time …"),
];

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let fields = visit.fields;
    let search = Search::of(fields, SHOWN_MAX)?;
    let found = reading::find(visit, &search)?;
    let title = format!("Records of {}", shown::visible(&search.topic));
    let mut page = Page::plain(&title, "");
    search_form(&mut page, fields, &search);
    let looked = match found.seen {
        seen if seen == found.records.len() => counted(seen as u64, "record"),
        seen => format!("{} of {} that were looked at", counted(found.records.len() as u64, "record"), seen),
    };
    let more = if found.is_cut { "; there are more" } else { "" };
    page.raw(&format!("<p class=\"quiet\">{looked}{more}</p>"));
    let rows = found.records.iter().map(row);
    page.table(&["partition", "offset", "time (UTC)", "key", "value", "headers", ""], rows);
    let query = query(fields);
    page.raw(&format!(
        "<p class=\"actions\"><a href=\"/records/export?as=jsonl&amp;{query}\" download>Save as JSON lines</a>\
         <a href=\"/records/export?as=csv&amp;{query}\" download>Save as a table (CSV)</a></p>"
    ));
    page.section("Send a record");
    sending::form(visit, &mut page, &search, &found.records);
    Ok(page)
}

/// The search as an address has it.
fn query(fields: &Fields) -> String {
    let pairs = fields.0.iter().filter(|(name, _)| !matches!(&**name, "live" | "again"));
    let pairs: Vec<String> =
        pairs.map(|(name, value)| format!("{}={}", encoded(name), encoded(value))).collect();
    escaped(&pairs.join("&"))
}

fn search_form(page: &mut Page, fields: &Fields, search: &Search) {
    let input = |label: &str, name: &str| forms::input(label, name, fields.text(name), forms::TEXT);
    let live = if fields.is_set("live") { " checked" } else { "" };
    page.raw(&format!(
        "<form class=\"search\" role=\"search\"{}><input type=\"hidden\" name=\"topic\" value=\"{}\">{}{}{}{}{}{}{}\
         <label class=\"tick\"><input type=\"checkbox\" name=\"live\" value=\"1\"{live}>keep looking</label><button>Show</button></form>",
        if fields.is_set("live") { " data-again" } else { "" },
        escaped(&search.topic),
        forms::choice("Show", "begin", &BEGINS, fields.text("begin")),
        input("Offset or time", "at"),
        input("Partition", "partition"),
        input("Key has", "key"),
        input("Value has", "value"),
        input("Header has", "header"),
        forms::input("At most", "count", &search.count.to_string(), "type=\"number\" min=\"1\" max=\"500\""),
    ));
}

fn row(record: &ConsumerRecord) -> Vec<Cell> {
    let headers: Vec<String> = record
        .headers
        .iter()
        .map(|(name, value)| {
            let value = value.as_deref().map(String::from_utf8_lossy).unwrap_or_default();
            format!("<li>{}: {}</li>", shown::name(name), shown::name(&value))
        })
        .collect();
    let headers = if headers.is_empty() {
        String::new()
    } else {
        format!("<ul class=\"headers\">{}</ul>", headers.concat())
    };
    let (topic, partition, offset) =
        (encoded(&record.partition.topic), record.partition.partition, record.offset);
    let again = format!(
        "<a href=\"/records?topic={topic}&amp;partition={partition}&amp;begin=offset&amp;at={offset}&amp;count=1&amp;again=1#send-a-record\">\
         send again</a>"
    );
    vec![
        Cell::Number(u64::try_from(partition).unwrap_or_default()),
        shown::number(Some(offset)),
        shown::time(record.timestamp_ms),
        Cell::Html(shown::content(record.key.as_deref())),
        Cell::Html(shown::content(record.value.as_deref())),
        Cell::Html(headers),
        Cell::Html(again),
    ]
}
