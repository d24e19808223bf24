//! The queries that run on the SQL servers.

use klamm_cli_base::exit::{Exit, Failure};
use maud::{Markup, html};
use serde_json::Value;

use super::{ask, quoted, sources};
use crate::fields::encoded;
use crate::remote::{Remote, Service};
use crate::sampler::Sampled;
use crate::services::json::Json as _;
use crate::services::{
    administrator, change_form, excerpt, flow, listed, matches_filter, may_change, page, state_badge,
    tone_of, viewer,
};
use crate::ui::{self, Chart, Form, Page, Table, Tone, Unit};
use crate::{Done, Visit};

pub(crate) const CONTROL: &str = "/sql/query/control";

pub(crate) fn all(server: &Remote) -> Result<Vec<Value>, Failure> {
    Ok(ask(server, "SHOW QUERIES;")?[0]["queries"].items().to_vec())
}

pub(crate) fn href(id: &str) -> String {
    format!("/sql/query?id={}", encoded(id))
}

pub(super) fn link(id: &str) -> Markup {
    ui::link(&href(id), id)
}

fn statistic(query: &Value, name: &str) -> Option<f64> {
    query["statistics"][name].as_f64()
}

fn lag(query: &Value, sampled: Option<&Sampled>) -> Option<i64> {
    sampled?.now.groups.get(query["consumerGroup"].as_str()?)?.lag()
}

pub(crate) fn list(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    visit.at(Service::Sql).require(viewer())?;
    let mut queries = all(&visit.remote(Service::Sql)?)?;
    queries.retain(|query| matches_filter(visit, query["id"].text()));
    let sampled = visit.sampled().ok();
    let table = Table::new("Queries", queries)
        .text("Query", |it| link(it["id"].text()))
        .by_text("id", |it| it["id"].plain())
        .text("State", |it| state_badge(it["state"].text()))
        .by_text("state", |it| it["state"].plain())
        .text("Reads", |it| listed(it["sources"].texts().map(sources::link)))
        .optional()
        .text("Writes", |it| listed(it["sinks"].texts().map(sources::link)))
        .optional()
        .number("In", |it| Unit::PerSecond.show(statistic(it, "consumedPerSecond")))
        .by_number("in", |it| statistic(it, "consumedPerSecond"))
        .number("Out", |it| Unit::PerSecond.show(statistic(it, "producedPerSecond")))
        .by_number("out", |it| statistic(it, "producedPerSecond"))
        .optional()
        .number("Lag", |it| ui::count(lag(it, sampled.as_ref())))
        .by_number("lag", |it| lag(it, sampled.as_ref()).map(|lag| lag as f64))
        .optional()
        .or_empty("No queries", "CREATE STREAM … AS SELECT and CREATE TABLE … AS SELECT start one.")
        .paged(visit.fields);
    let filter = Form::get("/sql/queries", visit.fields).filter("Filter queries", "q").toolbar();
    Ok(super::page("Queries", html! { (filter) (table) }))
}

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    visit.at(Service::Sql).require(viewer())?;
    let id = visit.fields.needed("id")?;
    let results = ask(&visit.remote(Service::Sql)?, &format!("EXPLAIN {};", quoted(id)))?;
    let (query, sampled) = (&results[0]["queryDescription"], visit.sampled().ok());
    let (state, may_change) = (query["state"].text(), may_change(visit.at(Service::Sql), administrator()));
    let form = |verb: &str| change_form(visit, CONTROL, &href(id)).hidden("id", id).hidden("verb", verb);
    let termination = html! {
        (ui::note("A terminated query cannot be resumed, and its state is deleted. Its stream or table stays."))
        (form("TERMINATE").confirmation("Type its ID to confirm").danger("Terminate query"))
    };
    let is_persistent = query["queryType"] == "PERSISTENT";
    let body = html! {
        @if may_change { (ui::panel("terminate", "Terminate this query", false, &termination)) }
        @for error in query["queryErrors"].items().iter().rev() {
            (ui::notice(if state == "ERROR" { Tone::Bad } else { Tone::Warning }, &html! {
                strong { "Error at " (ui::time(error["timestamp"].as_i64().unwrap_or(-1))) } (excerpt(error["errorMessage"].text()))
            }))
        }
        @if is_persistent { (figures(query, sampled.as_ref())) }
        (description(query))
    };
    let actions = html! {
        @if is_persistent { (flow::button(id)) }
        @if may_change {
            @if state == "PAUSED" { (form("RESUME").plain("Resume")) } @else if is_persistent { (form("PAUSE").plain("Pause")) }
            a.button.danger href="#terminate" { "Terminate" }
        }
    };
    Ok(page(id, body)
        .under("/sql/queries", "Queries")
        .badge(tone_of(state), &state.to_lowercase())
        .actions(actions))
}

fn figures(query: &Value, sampled: Option<&Sampled>) -> Markup {
    let figures = ui::stats(&[
        ("Records in", Unit::PerSecond.show(statistic(query, "consumedPerSecond"))),
        ("Records out", Unit::PerSecond.show(statistic(query, "producedPerSecond"))),
        ("Lag", ui::count(lag(query, sampled))),
        ("Processing errors", Unit::Count.show(statistic(query, "failedTotal"))),
    ]);
    let (group, sink) = (query["consumerGroup"].text(), query["sinkKafkaTopics"][0].text());
    html! {
        (figures)
        @if let Some(sampled) = sampled {
            div.charts {
                (Chart::new("Records into its topic", Unit::PerSecond).line("", sampled.rate_series(|rates| rates.topic(sink).records)))
                (Chart::new("Lag", Unit::Count).line("", sampled.lag_series(group)))
            }
        }
    }
}

/// The result of EXPLAIN.
pub(super) fn description(query: &Value) -> Markup {
    let mut facts = vec![
        ("Reads", listed(query["sources"].texts().map(sources::link))),
        ("Writes", listed(query["sinks"].texts().map(sources::link))),
    ];
    facts.extend(query["consumerGroup"].as_str().map(|group| ("Group", ui::group_link(group))));
    let text = |field: &str| html! { div.card.source { (excerpt(query[field].text())) } };
    html! {
        (ui::section("Statement", &html! { div.aside { (text("statementText")) div.card { (ui::facts(&facts)) } } }))
        @if !query["executionPlan"].text().is_empty() { (ui::section("Plan", &text("executionPlan"))) }
        @if !query["topology"].text().is_empty() { (ui::folded("Topology", &text("topology"))) }
    }
}

pub(crate) fn control(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    visit.at(Service::Sql).require(administrator())?;
    let (id, verb) = (visit.fields.needed("id")?, visit.fields.text("verb"));
    let refuse = |why| Err(Failure::new(Exit::Usage, "nothing was changed", why));
    let (done, next) = match verb {
        "PAUSE" => ("Paused", href(id)),
        "RESUME" => ("Resumed", href(id)),
        "TERMINATE" if visit.fields.text("typed") == id => ("Terminated", "/sql/queries".to_owned()),
        "TERMINATE" => return refuse("the confirmation does not match the query's ID"),
        _ => return refuse("the action is unknown"),
    };
    ask(&visit.remote(Service::Sql)?, &format!("{verb} {};", quoted(id)))?;
    Ok(Done { sentence: format!("{done} query {id}."), next })
}

pub(crate) fn last_error(server: &Remote, id: &str) -> String {
    let results = ask(server, &format!("EXPLAIN {};", quoted(id))).unwrap_or_default();
    results[0]["queryDescription"]["queryErrors"]
        .items()
        .last()
        .map(|error| error["errorMessage"].plain())
        .unwrap_or_default()
}
