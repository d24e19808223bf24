//! The pages of the services: schemas, connectors, SQL, the data flow between them, and the balancer.
//!
//! A service without authentication cannot tell visitors apart, so every handler checks the visitor's ACLs before it calls one.
//! A service with `authentication.method=CLUSTER` decides alone.

mod balancer;
mod connectors;
pub(crate) mod findings;
mod flow;
mod json;
mod schemas;
mod sql;

use axum::http::StatusCode;
use axum::response::{Html, IntoResponse as _, Response};
use klamm_cli_base::exit::Failure;
use klamm_core::security::acl::Operation;
use klamm_net::untrusted::truncated;
use maud::{Markup, html};

use crate::Visit;
use crate::auth::Right;
use crate::fields::encoded;
use crate::remote::{Remote, Service};
use crate::routes::Route::{Asset, Call, Form, Live, Page};
use crate::routes::{Entry, Route};
use crate::ui::{self, Icon, Tone};
use json::Json as _;

const STYLE: &str = "/services.css";
const FORMS_SCRIPT: &str = "/services-forms.js";
/// The size of a trace, a plan or a schema on a page.
const EXCERPT_BYTES_MAX: usize = 256 << 10;

/// Their routes, stylesheets and scripts.
pub(crate) const ROUTES: &[(&str, Route)] = &[
    ("/flow", Live("/flow", flow::show)),
    ("/schemas", Page("/schemas", schemas::list)),
    ("/schema", Page("/schemas", schemas::show)),
    ("/schema/differences", Page("/schemas", schemas::compare)),
    ("/schema/edit", Page("/schemas", schemas::changes::edit)),
    ("/schema/check", Call(schemas::changes::check)),
    (schemas::changes::REGISTER, Form(schemas::changes::register)),
    (schemas::changes::SET_LEVEL, Form(schemas::changes::set_level)),
    ("/connectors", Live("/connectors", connectors::list)),
    ("/connectors/new", Page("/connectors", connectors::form::classes)),
    ("/connector", Live("/connectors", connectors::show)),
    ("/connector/config", Page("/connectors", connectors::form::show)),
    ("/connector/validate", Call(connectors::config::validate)),
    (connectors::config::SAVE, Form(connectors::config::save)),
    (connectors::changes::CONTROL, Form(connectors::changes::control)),
    (connectors::changes::DELETE, Form(connectors::changes::delete)),
    ("/connector/offsets", Page("/connectors", connectors::offsets::show)),
    (connectors::offsets::ALTER, Form(connectors::offsets::alter)),
    (connectors::offsets::RESET, Form(connectors::offsets::reset)),
    ("/connector/dead-letters", Page("/connectors", connectors::dead_letters::show)),
    (connectors::dead_letters::REPLAY, Form(connectors::dead_letters::replay)),
    ("/sql", Page("/sql", sql::editor)),
    ("/sql/run", Call(sql::script::run)),
    ("/sql/sources", Live("/sql", sql::sources::list)),
    ("/sql/source", Live("/sql", sql::sources::show)),
    ("/sql/queries", Live("/sql", sql::queries::list)),
    ("/sql/query", Live("/sql", sql::queries::show)),
    (sql::queries::CONTROL, Form(sql::queries::control)),
    ("/balancer", Live("/balancer", balancer::show)),
    ("/balancer/plan", Page("/balancer", balancer::plan::show)),
    (balancer::plan::EXECUTE, Form(balancer::plan::execute)),
    (balancer::STOP, Form(balancer::stop)),
    (STYLE, Asset(include_str!("assets/services.css"))),
    (FORMS_SCRIPT, Asset(include_str!("assets/forms.js"))),
    (flow::SCRIPT, Asset(include_str!("assets/flow.js"))),
    (sql::SCRIPT, Asset(include_str!("assets/sql.js"))),
];

/// Their entries in the navigation.
pub(crate) const NAVIGATION: &[Entry] = &[
    ("/flow", "Data flow", Icon::Flow),
    ("/schemas", "Schemas", Icon::Braces),
    ("/connectors", "Connectors", Icon::Plug),
    ("/sql", "SQL", Icon::Terminal),
    ("/balancer", "Balancer", Icon::Scales),
];

/// The right to see connectors, queries and plans.
fn viewer() -> Right {
    Right::on_cluster(Operation::Describe)
}

/// The right to change them. They run with the permissions of their service, not with those of their author.
fn administrator() -> Right {
    Right::on_cluster(Operation::Alter)
}

/// Whether to offer changes that need a right.
fn may_change(rights: crate::auth::ServiceRights<'_>, right: Right) -> bool {
    !rights.visit.console.is_read_only && rights.may(right)
}

/// A form that leads back to `from` if its change fails. Callers have checked [`may_change`].
fn change_form<'a>(visit: &Visit<'a>, action: &str, from: &str) -> ui::Form<'a> {
    visit.post(action).hidden("from", from)
}

fn page(title: impl AsRef<str>, body: Markup) -> ui::Page {
    ui::Page::new(title, body).asset(STYLE)
}

/// The status of a call that has failed. Scripts show its body like that of a success.
const REFUSED: StatusCode = StatusCode::UNPROCESSABLE_ENTITY;

/// The response to a script: a part of a page, or the reason why there is none.
fn fragment(result: Result<Markup, Failure>) -> Response {
    let status = if result.is_ok() { StatusCode::OK } else { REFUSED };
    let markup = result.unwrap_or_else(|failure| ui::notice(Tone::Bad, &ui::name(&failure.to_string())));
    (status, Html(markup.into_string())).into_response()
}

/// Text of any size from a service, with its line breaks.
fn excerpt(text: &str) -> Markup {
    ui::code(&truncated(&text, EXCERPT_BYTES_MAX))
}

/// The first line of a message.
fn headline(text: &str) -> String {
    truncated(&text.lines().next().unwrap_or_default(), 200)
}

/// Links or names, separated by commas.
fn listed(items: impl IntoIterator<Item = Markup>) -> Markup {
    let items: Vec<_> = items.into_iter().collect();
    html! {
        @for (index, item) in items.iter().enumerate() { @if index > 0 { ", " } (item) }
        @if items.is_empty() { span.quiet { "none" } }
    }
}

/// The colour of the state of a connector, a task, a query or a move.
fn tone_of(state: &str) -> Tone {
    match state.to_ascii_uppercase().as_str() {
        "RUNNING" | "DONE" => Tone::Good,
        "FAILED" | "ERROR" => Tone::Bad,
        "UNASSIGNED" | "RESTARTING" | "UNRESPONSIVE" => Tone::Warning,
        _ => Tone::Neutral,
    }
}

fn state_badge(state: &str) -> Markup {
    ui::badge(tone_of(state), &state.to_lowercase())
}

/// Whether a name contains the text of the filter field, in any case.
fn matches_filter(visit: &Visit<'_>, name: &str) -> bool {
    name.to_lowercase().contains(&visit.fields.text("q").to_lowercase())
}

/// Asks a service for a page that can do without it.
fn read<T>(
    visit: &Visit<'_>,
    service: Service,
    read: fn(&Remote) -> Result<Vec<T>, Failure>,
) -> Result<Vec<T>, Failure> {
    if !service.is_configured(visit) {
        return Ok(Vec::new());
    }
    visit.at(service).require(viewer())?;
    read(&visit.remote(service)?.within(std::time::Duration::from_secs(4)))
}

/// The connectors, subjects and queries that match the visitor's search.
pub(crate) fn search(visit: &Visit<'_>, shown_max: usize) -> Markup {
    let connectors = read(visit, Service::Connect, |connect| {
        Ok(connectors::Connector::all(connect)?
            .iter()
            .map(|connector| [connector.name.clone(), connector.class().to_owned()])
            .collect())
    });
    let subjects = read(visit, Service::Registry, |registry| {
        Ok(registry.get("/subjects")?.texts().map(|name| [name.to_owned(), String::new()]).collect())
    });
    let queries = read(visit, Service::Sql, |server| {
        Ok(sql::queries::all(server)?
            .iter()
            .map(|query| [query["id"].plain(), query["sinks"][0].plain()])
            .collect())
    });
    let section = |title: &str, path: &str, found: Result<Vec<[String; 2]>, Failure>| match found {
        Err(failure) => ui::note(&format!("{title} were not searched: {}.", failure.why)),
        Ok(mut found) => {
            found.retain(|texts| texts.iter().any(|text| matches_filter(visit, text)));
            let line = |[name, detail]: &&[String; 2]| html! { (ui::link(&format!("{path}{}", encoded(name)), name)) " " span.quiet { (ui::name(detail)) } };
            let more = html! { @if found.len() > shown_max { (shown_max) " of " (found.len()) } };
            html! { @if !found.is_empty() { (ui::section_with(title, &more, &ui::Table::new(title, found.iter().take(shown_max)).text("Name", line).all())) } }
        }
    };
    html! { (section("Connectors", "/connector?name=", connectors)) (section("Subjects", "/schema?subject=", subjects)) (section("Queries", "/sql/query?id=", queries)) }
}
