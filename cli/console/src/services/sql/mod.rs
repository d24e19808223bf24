//! The SQL editor, and the streams, tables and queries of the SQL server.

pub(super) mod queries;
mod rows;
pub(super) mod script;
pub(super) mod sources;

use axum::http::Method;
use klamm_cli_base::exit::Failure;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::json::Json as _;
use crate::Visit;
use crate::fields::encoded;
use crate::remote::{Remote, Service};
use crate::ui::{self, Page};

pub(super) const SCRIPT: &str = "/services-sql.js";
const EXAMPLE: &str =
    "SELECT item, COUNT(*) FROM orders\n  WINDOW TUMBLING (SIZE 1 MINUTE)\n  GROUP BY item EMIT CHANGES;";
/// The streams and tables that are listed beside the editor.
const LISTED_MAX: usize = 200;

/// The results of statements that the console itself has written.
fn ask(server: &Remote, statements: &str) -> Result<Value, Failure> {
    server
        .send(Method::POST, "/ksql", Some(&json!({"ksql": statements})))?
        .or_fail("the SQL server reports an error")
}

/// Any name as an identifier.
fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// The editor with a statement in it, which runs only when the visitor asks for that.
fn editor_href(statement: &str) -> String {
    format!("/sql?statements={}", encoded(statement))
}

fn page(tab: &str, body: Markup) -> Page {
    let tabs = [("/sql", "Editor"), ("/sql/sources", "Streams and tables"), ("/sql/queries", "Queries")];
    super::page("SQL", body).tabs(&tabs.map(|(href, label)| (href.to_owned(), label)), tab)
}

pub(super) fn editor(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    if !Service::Sql.is_configured(visit) {
        return Ok(Service::Sql.missing("SQL"));
    }
    let sources = sources::visible(visit)?;
    let starts = [("earliest", "the oldest record"), ("latest", "new records")];
    let body = html! {
        div.aside {
            form #editor method="post" action="/sql/run" {
                (visit.post("/sql/run").fields())
                div.editor {
                    pre aria-hidden="true" {}
                    textarea name="statements" aria-label="Statements" rows="9" spellcheck="false" autocapitalize="off"
                        placeholder=(EXAMPLE) { "\n" (visit.fields.raw("statements")) }
                }
                button #run .primary { "Run" }
                button #stop type="button" disabled { "Stop" }
                label.check {
                    span { "Start at" }
                    select name="start" { @for (value, words) in starts { option value=(value) { (words) } } }
                }
                span.note.optional { kbd { "Ctrl+Enter" } " runs the selection, or everything" }
            }
            nav #sources .card.optional aria-label="Streams and tables" {
                @for source in sources.iter().take(LISTED_MAX) {
                    div { (sources::link(source["name"].text())) span.note { (ui::name(&source["type"].text().to_lowercase())) } }
                }
                @if sources.is_empty() { p.note { "There are no streams or tables yet. Define one with CREATE STREAM." } }
            }
        }
        noscript { (ui::note("The editor needs JavaScript.")) }
        p #progress .note role="status" {}
        section #results {}
    };
    Ok(page("Editor", body).asset(SCRIPT))
}
