//! Checking and registering schemas, and the compatibility level.

use axum::http::{Method, StatusCode};
use axum::response::Response;
use klamm_cli_base::exit::{Exit, Failure};
use maud::{Markup, html};
use serde_json::{Value, json};

use super::differences::side_by_side;
use super::{FORMATS, Subject, format_of, href, indented, right_to_register};
use crate::fields::{Fields, encoded};
use crate::remote::Service;
use crate::services::json::Json as _;
use crate::services::{FORMS_SCRIPT, administrator, change_form, excerpt, fragment, may_change, page};
use crate::ui::{self, Page, Tone};
use crate::{Done, Visit};

pub(crate) const REGISTER: &str = "/schema/register";
pub(crate) const SET_LEVEL: &str = "/schema/level";
const LEVELS: [&str; 7] =
    ["BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"];

/// The editor for a new subject, or for the next version of one.
pub(crate) fn edit(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    if !Service::Registry.is_configured(visit) {
        return Ok(Service::Registry.missing("Schemas"));
    }
    let subject = visit.fields.is_set("subject").then(|| Subject::of(visit)).transpose()?;
    let latest = subject.as_ref().map(|subject| subject.version(None)).transpose()?.unwrap_or_default();
    let form = change_form(visit, REGISTER, &format!("/schema/edit{}", visit.fields.with(&[])));
    let (form, may_register) = match &subject {
        Some(Subject { name, .. }) => (
            form.hidden("subject", name),
            may_change(visit.at(Service::Registry), right_to_register(visit, name)),
        ),
        None => (form.needed("Subject, such as orders-value", "subject", ""), !visit.console.is_read_only),
    };
    let references = if latest["references"].items().is_empty() {
        String::new()
    } else {
        latest["references"].to_string()
    };
    let fields = form
        .choice("Format", "format", &FORMATS, format_of(&latest))
        .lines("Schema", "schema", &indented(latest["schema"].text()), 18)
        .lines(
            "References, as a JSON array of objects with name, subject and version (optional)",
            "references",
            &references,
            1,
        )
        .fields();
    let body = html! {
        form.card method="post" action=(REGISTER) {
            (fields)
            @if may_register { button.primary { "Register" } }
            button type="button" data-check="/schema/check" { "Check compatibility" }
        }
        section #verdict aria-live="polite" {}
    };
    let page = match subject {
        Some(subject) => subject.page(visit, "", body),
        None => page("Register a schema", body).under("/schemas", "Schemas"),
    };
    Ok(page.asset(FORMS_SCRIPT))
}

/// The schema of the form, as the registry takes it.
fn request(fields: &Fields) -> Result<Value, Failure> {
    let invalid =
        |error: serde_json::Error| Failure::new(Exit::Usage, "the references are not a JSON array", error);
    let references: Vec<Value> = match fields.text("references") {
        "" => Vec::new(),
        text => serde_json::from_str(text).map_err(invalid)?,
    };
    let schema = fields.needed("schema")?.replace("\r\n", "\n");
    Ok(json!({"schemaType": fields.needed("format")?, "schema": schema, "references": references}))
}

pub(crate) fn check(visit: &mut Visit<'_>) -> Result<Response, Failure> {
    Ok(fragment(verdict(visit)))
}

fn verdict(visit: &Visit<'_>) -> Result<Markup, Failure> {
    let (subject, request) = (Subject::of(visit)?, request(visit.fields)?);
    let latest = subject.registry.send(Method::GET, &format!("{}/latest", subject.versions_path()), None)?;
    if latest.status == StatusCode::NOT_FOUND {
        return Ok(ui::notice(
            Tone::Neutral,
            &html! { "The subject has no versions yet, so there is nothing to check against." },
        ));
    }
    let latest = latest.or_fail("cannot read the latest version")?;
    // Without a version, the registry checks against all versions that the level covers.
    let path = format!("/compatibility{}?verbose=true", subject.versions_path());
    let result =
        subject.registry.send(Method::POST, &path, Some(&request))?.or_fail("cannot check the schema")?;
    let level = subject.level().map(|level| format!(" under the level {level}")).unwrap_or_default();
    // The registry repeats the whole old schema in one of its messages.
    let reasons: Vec<_> = result["messages"].texts().filter(|it| !it.starts_with("{oldSchema:")).collect();
    let titles = [&*format!("Version {}", latest["version"]), "This schema"];
    Ok(html! {
        @if result["is_compatible"] == true {
            (ui::notice(Tone::Good, &html! { "Compatible" (ui::name(&level)) "." }))
        } @else {
            (ui::notice(Tone::Bad, &html! { "Not compatible" (ui::name(&level)) "." }))
            @if !reasons.is_empty() { div.card.source { (excerpt(&reasons.join("\n"))) } }
        }
        (side_by_side(titles, &indented(latest["schema"].text()), &indented(request["schema"].text())))
    })
}

pub(crate) fn register(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    visit.at(Service::Registry).require(right_to_register(visit, visit.fields.needed("subject")?))?;
    let (subject, request) = (Subject::of(visit)?, request(visit.fields)?);
    let reply = subject.registry.send(Method::POST, &subject.versions_path(), Some(&request))?;
    let id = &reply.or_fail("the schema was not registered")?["id"];
    Ok(Done {
        sentence: format!("Registered schema {id} under {}.", subject.name),
        next: href("", subject.name),
    })
}

pub(super) fn level_panel(visit: &Visit<'_>, subject: &str, level: &str) -> Option<Markup> {
    may_change(visit.at(Service::Registry), administrator()).then(|| {
        let form = change_form(visit, SET_LEVEL, &href("", subject))
            .hidden("subject", subject)
            .choice("Level", "level", &LEVELS.map(|level| (level, level)), level)
            .button("Save");
        ui::panel("level", "Compatibility of new versions", visit.has_failed(SET_LEVEL), &form)
    })
}

pub(crate) fn set_level(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    visit.at(Service::Registry).require(administrator())?;
    let (Subject { name, registry }, level) = (Subject::of(visit)?, visit.fields.needed("level")?);
    let (path, config) = (format!("/config/{}", encoded(name)), json!({"compatibility": level}));
    registry.send(Method::PUT, &path, Some(&config))?.or_fail("the level was not changed")?;
    Ok(Done { sentence: format!("Set the compatibility of {name} to {level}."), next: href("", name) })
}
