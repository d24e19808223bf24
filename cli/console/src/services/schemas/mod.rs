//! Subjects and their versions.

pub(super) mod changes;
mod differences;

use std::collections::BTreeMap;

use klamm_cli_base::exit::Failure;
use klamm_core::security::acl::{Operation, ResourceType};
use maud::{Markup, html};
use serde_json::Value;

use super::json::Json as _;
use super::{administrator, excerpt, listed, matches_filter, may_change, page, viewer};
use crate::Visit;
use crate::auth::Right;
use crate::fields::encoded;
use crate::remote::{Remote, Service};
use crate::ui::{self, Form, Page, Table, Tone};

const FORMATS: [(&str, &str); 3] = [("AVRO", "Avro"), ("PROTOBUF", "Protobuf"), ("JSON", "JSON Schema")];

/// The topic that a subject is named after.
fn topic_of(subject: &str) -> Option<&str> {
    subject.strip_suffix("-value").or(subject.strip_suffix("-key")).filter(|topic| !topic.is_empty())
}

/// The right on a subject's topic, if the visitor has it. Otherwise `general`, which covers all subjects.
fn right(visit: &Visit<'_>, subject: &str, on_topic: Operation, general: Right) -> Right {
    let own = topic_of(subject).map(|topic| Right(on_topic, ResourceType::Topic, topic.into()));
    own.filter(|own| visit.at(Service::Registry).may(own.clone())).unwrap_or(general)
}

fn right_to_register(visit: &Visit<'_>, subject: &str) -> Right {
    right(visit, subject, Operation::Write, administrator())
}

/// A subject that the visitor may read.
struct Subject<'a> {
    name: &'a str,
    registry: Remote,
}

impl<'a> Subject<'a> {
    /// The subject in the field `subject`.
    fn of(visit: &Visit<'a>) -> Result<Self, Failure> {
        let name = visit.fields.needed("subject")?;
        visit.at(Service::Registry).require(right(visit, name, Operation::Describe, viewer()))?;
        Ok(Self { name, registry: visit.remote(Service::Registry)? })
    }

    fn versions_path(&self) -> String {
        format!("/subjects/{}/versions", encoded(self.name))
    }

    fn versions(&self) -> Result<Vec<i64>, Failure> {
        Ok(self.registry.get(&self.versions_path())?.items().iter().filter_map(Value::as_i64).collect())
    }

    /// The latest version if there is no number.
    fn version(&self, number: Option<i64>) -> Result<Value, Failure> {
        let number = number.map_or_else(|| "latest".to_owned(), |number| number.to_string());
        self.registry.get(&format!("{}/{number}", self.versions_path()))
    }

    /// The compatibility level in effect, if the registry returns it.
    fn level(&self) -> Option<String> {
        let config =
            self.registry.get(&format!("/config/{}?defaultToGlobal=true", encoded(self.name))).ok()?;
        config["compatibilityLevel"].as_str().map(str::to_owned)
    }

    fn page(&self, visit: &Visit<'_>, tab: &str, body: Markup) -> Page {
        let may_register = may_change(visit.at(Service::Registry), right_to_register(visit, self.name));
        let tabs = [
            (href("", self.name), "Versions"),
            (href("/differences", self.name), "Differences"),
            (href("/edit", self.name), if may_register { "New version" } else { "Compatibility check" }),
        ];
        let current = if tab.is_empty() { tabs[2].1 } else { tab };
        page(self.name, body).under("/schemas", "Schemas").tabs(&tabs, current)
    }
}

fn href(tab: &str, subject: &str) -> String {
    format!("/schema{tab}?subject={}", encoded(subject))
}

fn format_of(version: &Value) -> &str {
    version["schemaType"].as_str().unwrap_or("AVRO")
}

fn format_name(version: &Value) -> Markup {
    let format = format_of(version);
    ui::name(FORMATS.iter().find(|(known, _)| *known == format).map_or(format, |(_, name)| name))
}

/// JSON is indented, because registries store it on one line.
fn indented(schema: &str) -> String {
    serde_json::from_str::<Value>(schema).map_or_else(|_| schema.to_owned(), |json| format!("{json:#}"))
}

pub(super) fn list(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    if !Service::Registry.is_configured(visit) {
        return Ok(Service::Registry.missing("Schemas"));
    }
    let registry = visit.remote(Service::Registry)?;
    let names = registry.get("/subjects")?;
    let mut subjects: Vec<&str> = names.texts().filter(|name| matches_filter(visit, name)).collect();
    if !visit.at(Service::Registry).may(viewer()) {
        let right =
            |subject: &str| topic_of(subject).map(|topic| Right::describe(ResourceType::Topic, topic));
        let granted = visit
            .at(Service::Registry)
            .granted(subjects.iter().filter_map(|subject| right(subject)).collect());
        subjects.retain(|subject| right(subject).is_some_and(|right| granted.contains(&right)));
    }
    // A registry may cut this list short, which leaves some details unknown.
    let latest = registry.get("/schemas?latestOnly=true").unwrap_or_default();
    let latest: BTreeMap<_, _> = latest.items().iter().map(|it| (it["subject"].text(), it)).collect();
    let number = |subject: &str, field: &str| latest.get(subject).and_then(|it| it[field].as_u64());
    let table = Table::new("Subjects", subjects)
        .text("Subject", |subject| ui::link(&href("", subject), subject))
        .by_text("subject", |subject| (*subject).to_owned())
        .text("Format", |subject| latest.get(subject).map_or_else(ui::unknown, |it| format_name(it)))
        .number("Latest version", |subject| ui::count(number(subject, "version")))
        .by_number("version", |subject| number(subject, "version").map(|it| it as f64))
        .number("Schema ID", |subject| ui::count(number(subject, "id")))
        .optional()
        .or_empty("No subjects", "Producers, connectors and queries register their schemas here.")
        .paged(visit.fields);
    let filter = Form::get("/schemas", visit.fields).filter("Filter subjects", "q").toolbar();
    let actions =
        html! { @if !visit.console.is_read_only { (ui::primary("/schema/edit", "Register schema")) } };
    Ok(page("Schemas", html! { (filter) (table) }).actions(actions))
}

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    if !Service::Registry.is_configured(visit) {
        return Ok(Service::Registry.missing("Schemas"));
    }
    let subject = Subject::of(visit)?;
    let (versions, version) = (subject.versions()?, subject.version(visit.fields.number("version")?)?);
    let (number, level) = (version["version"].as_i64(), subject.level());
    let reference = |it: &Value| {
        let target =
            format!("{}&version={}", href("", it["subject"].text()), encoded(&it["version"].plain()));
        ui::link(&target, it["name"].text())
    };
    let mut facts = vec![
        ("Format", format_name(&version)),
        ("Schema ID", ui::count(version["id"].as_u64())),
        ("Compatibility", level.as_deref().map_or_else(ui::unknown, ui::name)),
        ("References", listed(version["references"].items().iter().map(reference))),
    ];
    facts.extend(topic_of(subject.name).map(|topic| ("Topic", ui::topic_link(topic))));
    let panel = changes::level_panel(visit, subject.name, level.as_deref().unwrap_or_default());
    let body = html! {
        @if let Some(panel) = &panel { (panel) }
        nav.versions aria-label="Versions" {
            span.quiet { "Version" }
            @for each in versions.iter().rev() {
                a.button href={ (href("", subject.name)) "&version=" (each) }
                    aria-current=[(Some(*each) == number).then_some("page")] { (each) }
            }
        }
        div.aside {
            div.card.source { (excerpt(&indented(version["schema"].text()))) }
            div.card { (ui::facts(&facts)) }
        }
    };
    let actions = html! { @if panel.is_some() { (ui::button("#level", "Change compatibility")) } };
    let page = subject.page(visit, "Versions", body).actions(actions);
    Ok(if number == versions.last().copied() {
        page
    } else {
        page.badge(Tone::Warning, "not the latest version")
    })
}

/// Two versions side by side; at first the last two.
pub(super) fn compare(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (subject, fields) = (Subject::of(visit)?, visit.fields);
    let versions = subject.versions()?;
    let [.., previous, latest] = versions[..] else {
        let body = ui::empty("Nothing to compare", &html! { "This subject has only one version." });
        return Ok(subject.page(visit, "Differences", body));
    };
    let numbers = [fields.number("old")?.unwrap_or(previous), fields.number("new")?.unwrap_or(latest)];
    let names: Vec<String> = versions.iter().rev().map(i64::to_string).collect();
    let choices: Vec<(&str, &str)> = names.iter().map(|name| (&**name, &**name)).collect();
    let form = Form::get("/schema/differences", fields)
        .hidden("subject", subject.name)
        .choice("Old version", "old", &choices, &numbers[0].to_string())
        .choice("New version", "new", &choices, &numbers[1].to_string())
        .plain("Compare");
    let [old, new] =
        numbers.map(|number| subject.version(Some(number)).map(|it| indented(it["schema"].text())));
    let titles = numbers.map(|number| format!("Version {number}"));
    let table = differences::side_by_side([&titles[0], &titles[1]], &old?, &new?);
    Ok(subject.page(visit, "Differences", html! { (form) (table) }))
}
