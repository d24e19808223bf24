//! Records: found by place, time and content, and sent.

use klamm_client::consumer::ConsumerRecord;
use klamm_net::untrusted::truncated;
use klamm_reports::html::{Cell, Page, escaped};

use super::fields::{Fields, encoded};
use super::reading::{Reading, Search};
use super::{Visit, forms, schemas, sending, shown};
use klamm_cli_base::exit::Failure;
use klamm_cli_base::render::{counted, joined};
use klamm_cli_base::schemas::Part;

/// So many records stand on a page.
const SHOWN_MAX: usize = 500;
/// Headers that are shown of a record, and the bytes of each name and value. An export has all of them.
const HEADERS_MAX: usize = 32;
const HEADER_BYTES_MAX: usize = 512;
/// Proxies reject longer URLs.
const LINK_BYTES_MAX: usize = 7_000;

const BEGINS: [(&str, &str); 4] =
    [("newest", "newest"), ("oldest", "oldest"), ("offset", "from offset …"), ("time", "from time …")];

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let fields = visit.fields;
    let permits = visit.console.searches.clone();
    let mut reading = Reading::begin(visit, Search::of(fields, SHOWN_MAX)?, &permits)?;
    let (rows, seen) = reading.next(&|record| {
        let cells = row(record);
        let bytes = cells.iter().map(|cell| if let Cell::Html(html) = cell { html.len() } else { 0 }).sum();
        (cells, bytes)
    })?;
    let (search, query) = (reading.search(), query(fields));
    let topic = search.topic.clone();
    let mut page = Page::plain(&format!("Records of {}", shown::visible(&topic)), "");
    search_form(&mut page, fields, search);
    if !reading.unavailable.is_empty() {
        let text =
            format!("Not searched, because no leader responds: partition {}.", joined(&reading.unavailable));
        page.raw(&forms::notice(false, &text));
    }
    let mut summary = counted(rows.len() as u64, "record");
    if search.has_filter() {
        summary.push_str(&format!(" of {seen} searched"));
    }
    let mut more = String::new();
    if !reading.rest.is_empty() {
        summary.push_str(if search.has_filter() {
            "; there are more to search. "
        } else {
            "; there are more. "
        });
        let resume = search.resume(&reading.rest);
        let words = if search.is_newest_first() {
            "Continue with older records"
        } else {
            "Continue with newer records"
        };
        more = match resume.len() <= LINK_BYTES_MAX {
            true => format!("<a rel=\"next\" href=\"/records?{query}&amp;resume={resume}\">{words}</a>"),
            false => "To continue, choose one partition, or export all matching records.".to_owned(),
        };
    }
    drop(reading);
    page.raw(&format!("<p class=\"quiet\">{summary}{more}</p>"));
    let is_long = rows.len() > 5;
    page.table(&["partition", "offset", "time (UTC)", "key", "value", "headers", ""], rows);
    if is_long && !more.is_empty() {
        page.raw(&format!("<p>{more}</p>"));
    }
    page.raw(&format!(
        "<p class=\"actions\"><a href=\"/records/export?as=jsonl&amp;{query}\" download>Export as \
         JSON lines</a><a href=\"/records/export?as=csv&amp;{query}\" download>Export as \
         CSV</a></p>"
    ));
    page.section("Send a record");
    sending::form(visit, &mut page, &topic)?;
    Ok(page)
}

/// The search as an address has it.
fn query(fields: &Fields) -> String {
    let pairs = fields.0.iter().filter(|(name, _)| !matches!(&**name, "live" | "again" | "resume"));
    let pairs: Vec<String> =
        pairs.map(|(name, value)| format!("{}={}", encoded(name), encoded(value))).collect();
    escaped(&pairs.join("&"))
}

fn search_form(page: &mut Page, fields: &Fields, search: &Search) {
    let input = |label: &str, name: &str| forms::input(label, name, fields.text(name), forms::TEXT);
    let live = if fields.is_set("live") { " checked" } else { "" };
    page.raw(&format!(
        "<form class=\"search\" role=\"search\"{}><input type=\"hidden\" name=\"topic\" value=\"{}\">{}{}{}{}{}{}{}\
         <label class=\"tick\"><input type=\"checkbox\" name=\"live\" value=\"1\"{live}>Live tail</label><button>Show</button></form>",
        if fields.is_set("live") { " data-again" } else { "" },
        escaped(&search.topic),
        forms::choice("Show", "begin", &BEGINS, fields.text("begin")),
        input("Offset or time", "at"),
        input("Partition", "partition"),
        input("Key contains", "key"),
        input("Value contains", "value"),
        input("Header contains", "header"),
        forms::input("Limit", "count", &search.count.to_string(), "type=\"number\" min=\"1\" max=\"500\""),
    ));
}

fn row(record: &ConsumerRecord) -> Vec<Cell> {
    let short = |text: &str| shown::name(&truncated(&text, HEADER_BYTES_MAX));
    let mut headers: Vec<String> = record
        .headers
        .iter()
        .take(HEADERS_MAX)
        .map(|(name, value)| {
            let value = value.as_deref().map(String::from_utf8_lossy).unwrap_or_default();
            format!("<li>{}: {}</li>", short(name), short(&value))
        })
        .collect();
    if record.headers.len() > HEADERS_MAX {
        headers.push(format!("<li>… {} more</li>", record.headers.len() - HEADERS_MAX));
    }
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
        Cell::Html(schemas::content(record, Part::Key)),
        Cell::Html(schemas::content(record, Part::Value)),
        Cell::Html(headers),
        Cell::Html(again),
    ]
}
