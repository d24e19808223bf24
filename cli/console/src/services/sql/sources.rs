//! Streams and tables.

use klamm_cli_base::exit::{Exit, Failure};
use klamm_core::security::acl::ResourceType;
use klamm_sql_syntax::quote_name;
use maud::{Markup, html};
use serde_json::Value;

use super::{ask, editor_href, queries, quoted};
use crate::Visit;
use crate::auth::Right;
use crate::fields::encoded;
use crate::remote::{Remote, Service};
use crate::services::json::Json as _;
use crate::services::{excerpt, flow, listed, matches_filter, page, viewer};
use crate::ui::{self, Form, Page, Table, Unit};

pub(super) fn all(server: &Remote) -> Result<Vec<Value>, Failure> {
    let results = ask(server, "SHOW STREAMS; SHOW TABLES;")?;
    let mut all = [results[0]["streams"].items(), results[1]["tables"].items()].concat();
    all.sort_by(|a, b| a["name"].text().cmp(b["name"].text()));
    Ok(all)
}

/// Those whose topics the visitor may describe.
pub(super) fn visible(visit: &Visit<'_>) -> Result<Vec<Value>, Failure> {
    let mut sources = all(&visit.remote(Service::Sql)?)?;
    let right = |source: &Value| Right::describe(ResourceType::Topic, source["topic"].text());
    let granted = visit.at(Service::Sql).granted(sources.iter().map(right).collect());
    sources.retain(|source| granted.contains(&right(source)));
    Ok(sources)
}

pub(super) fn link(name: &str) -> Markup {
    ui::link(&format!("/sql/source?name={}", encoded(name)), name)
}

fn formats(source: &Value) -> Markup {
    html! { (ui::name(source["keyFormat"].text())) span.quiet { " / " } (ui::name(source["valueFormat"].text())) }
}

pub(crate) fn list(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let mut sources = visible(visit)?;
    sources.retain(|source| matches_filter(visit, source["name"].text()));
    let sampled = visit.sampled().ok();
    let rate = |source: &Value| Some(sampled.as_ref()?.rates()?.topic(source["topic"].text()).records);
    let table = Table::new("Streams and tables", sources)
        .text("Name", |it| link(it["name"].text()))
        .by_text("name", |it| it["name"].plain())
        .text("Type", |it| html! { @if it["isWindowed"] == true { "windowed " } (ui::name(&it["type"].text().to_lowercase())) })
        .by_text("type", |it| it["type"].plain())
        .text("Topic", |it| ui::topic_link(it["topic"].text()))
        .optional()
        .text("Key / value format", formats)
        .optional()
        .number("Records in", |it| Unit::PerSecond.show(rate(it)))
        .by_number("rate", rate)
        .or_empty("No streams or tables", "Define one in the editor with CREATE STREAM or CREATE TABLE.")
        .paged(visit.fields);
    let filter = Form::get("/sql/sources", visit.fields).filter("Filter streams and tables", "q").toolbar();
    Ok(super::page("Streams and tables", html! { (filter) (table) }))
}

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let name = visit.fields.needed("name")?;
    if !visible(visit)?.iter().any(|source| source["name"] == name) {
        let why = "there is no such stream or table, or you may not describe its topic";
        return Err(Failure::new(Exit::Usage, format!("cannot show {name}"), why));
    }
    let results = ask(&visit.remote(Service::Sql)?, &format!("DESCRIBE {};", quoted(name)))?;
    let source = &results[0]["sourceDescription"];
    let select = editor_href(&format!("SELECT * FROM {} EMIT CHANGES;", quote_name(name)));
    let actions = html! { (flow::button(source["topic"].text())) (ui::primary(&select, "Query")) };
    let page = page(name, description(source, visit.at(Service::Sql).may(viewer())))
        .under("/sql/sources", "Streams and tables");
    Ok(page.badge(ui::Tone::Neutral, &source["type"].text().to_lowercase()).actions(actions))
}

/// The result of DESCRIBE. Queries and statements name other topics, so not every visitor sees them.
pub(super) fn description(source: &Value, has_queries: bool) -> Markup {
    let links =
        |field: &str| listed(source[field].items().iter().map(|query| queries::link(query["id"].text())));
    let mut facts = vec![
        ("Topic", ui::topic_link(source["topic"].text())),
        ("Partitions", ui::count(source["partitions"].as_u64())),
        ("Formats", formats(source)),
    ];
    for (label, field) in [("Window", "windowType"), ("Time column", "timestamp")] {
        facts.extend(source[field].as_str().filter(|it| !it.is_empty()).map(|it| (label, ui::name(it))));
    }
    if has_queries {
        facts.extend([("Written by", links("writeQueries")), ("Read by", links("readQueries"))]);
    }
    let columns = Table::new("Columns", source["fields"].items())
        .text("Column", |it| html! { (ui::name(it["name"].text())) @if let Some(role) = it["type"].as_str() { " " (ui::badge(ui::Tone::Neutral, &role.to_lowercase())) } })
        .text("Type", |it| html! { code { (ui::name(&type_name(&it["schema"]))) } })
        .all();
    html! {
        div.aside { (columns) div.card { (ui::facts(&facts)) } }
        @if has_queries { (ui::section("Statement", &html! { div.card.source { (excerpt(source["statement"].text())) } })) }
    }
}

/// A type as it is written in SQL. The JSON parser has limited its depth.
fn type_name(schema: &Value) -> String {
    let field = |it: &Value| format!("{} {}", it["name"].text(), type_name(&it["schema"]));
    match schema["type"].text() {
        "ARRAY" => format!("ARRAY<{}>", type_name(&schema["memberSchema"])),
        "MAP" => format!("MAP<STRING, {}>", type_name(&schema["memberSchema"])),
        "STRUCT" => {
            format!("STRUCT<{}>", schema["fields"].items().iter().map(field).collect::<Vec<_>>().join(", "))
        }
        "DECIMAL" => {
            format!("DECIMAL({}, {})", schema["parameters"]["precision"], schema["parameters"]["scale"])
        }
        other => other.to_owned(),
    }
}
