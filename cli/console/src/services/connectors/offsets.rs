//! The offsets of a connector.

use axum::http::Method;
use klamm_cli_base::exit::{Exit, Failure};
use maud::html;
use serde_json::Value;

use super::changes::{confirmed, send};
use super::{Connector, href, path};
use crate::remote::Service;
use crate::services::json::Json as _;
use crate::services::{administrator, change_form, headline, may_change};
use crate::ui::{self, Page, Table};
use crate::{Done, Visit};

pub(crate) const ALTER: &str = "/connector/offsets/alter";
pub(crate) const RESET: &str = "/connector/offsets/reset";

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (connector, connect) = Connector::of(visit)?;
    let (name, offsets) = (&*connector.name, connect.get(&path(&connector.name, "/offsets"))?);
    let json = |value: &Value| html! { code { (ui::name(&headline(&value.to_string()))) } };
    let table = Table::new("Offsets", offsets["offsets"].items());
    let table = if connector.is_sink() {
        table
            .text("Topic", |it| ui::topic_link(it["partition"]["kafka_topic"].text()))
            .number("Partition", |it| ui::count(it["partition"]["kafka_partition"].as_u64()))
            .number("Committed offset", |it| ui::count(it["offset"]["kafka_offset"].as_u64()))
    } else {
        table.text("Source partition", |it| json(&it["partition"])).text("Offset", |it| json(&it["offset"]))
    };
    let table = table.or_empty("No offsets", "The connector has not committed any yet.").paged(visit.fields);
    let (may_change, is_stopped) =
        (may_change(visit.at(Service::Connect), administrator()), connector.own_state() == "STOPPED");
    if !(may_change && is_stopped) {
        let body = html! { (table) @if may_change { (ui::note("To change or reset offsets, stop the connector first.")) } };
        return Ok(connector.page("Offsets", body));
    }
    let form = |action| change_form(visit, action, &href("/offsets", name)).hidden("name", name);
    let alter = form(ALTER)
        .lines("Offsets (null removes one)", "offsets", &format!("{offsets:#}"), 12)
        .button("Save");
    let reset = form(RESET).confirmation("Type the connector's name to confirm").danger("Reset all offsets");
    let body = html! {
        (ui::panel("alter", "Change offsets", visit.has_failed(ALTER), &alter))
        (ui::panel("reset", "Copy all data again", visit.has_failed(RESET), &reset))
        (table)
    };
    let actions =
        html! { (ui::button("#alter", "Change offsets")) a.button.danger href="#reset" { "Reset" } };
    Ok(connector.page("Offsets", body).actions(actions))
}

pub(crate) fn alter(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name = visit.fields.needed("name")?;
    let offsets: Value = serde_json::from_str(visit.fields.needed("offsets")?)
        .map_err(|error| Failure::new(Exit::Usage, "the offsets are not valid JSON", error))?;
    send(visit, Method::PATCH, "/offsets", Some(&offsets))?;
    Ok(Done { sentence: format!("Changed the offsets of connector {name}."), next: href("/offsets", name) })
}

pub(crate) fn reset(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name = confirmed(visit)?;
    send(visit, Method::DELETE, "/offsets", None)?;
    Ok(Done { sentence: format!("Reset the offsets of connector {name}."), next: href("/offsets", name) })
}
