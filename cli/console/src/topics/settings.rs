//! The settings of a topic, and the changes to it that cannot be undone.

use klamm_cli_base::exit::{Exit, Failure};
use klamm_client::admin::{ConfigChange, ConfigEntry, ConfigResource, ConfigResourceType, ConfigSource};
use klamm_core::config::topic_setting_doc;
use klamm_wire::Str;
use maud::{Markup, html};

use super::units;
use crate::Done;
use crate::Visit;
use crate::fields::encoded;
use crate::ui::{self, Page, Table};

pub(crate) const LIMITS_PATH: &str = "/topic/limits";
const LIMITS: [(&str, &str, &str); 3] = [
    ("retention.ms", "Retention time (min, h, d)", "7 d"),
    ("retention.bytes", "Retention per partition (MiB, GiB)", "unlimited"),
    ("max.message.bytes", "Largest batch (KiB, MiB)", "1 MiB"),
];

/// Sets only the limits that differ, so that the others still follow the broker's defaults.
pub(crate) fn set_limits(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name: Str = visit.fields.needed("name")?.into();
    let mut changes = Vec::new();
    for entry in describe(visit, resource(&name))?
        .into_iter()
        .filter(|entry| LIMITS.iter().any(|(key, ..)| **key == *entry.name))
    {
        match &*units::parse(&entry.name, visit.fields.text(&entry.name)) {
            "" => changes.push(ConfigChange::Unset(entry.name)),
            value if Some(value) != entry.value.as_deref() => {
                changes.push(ConfigChange::Set(entry.name, value.into()))
            }
            _ => {}
        }
    }
    klamm_cli_base::connection::all_or_failure(
        "cannot change the limits",
        visit.admin.alter_configs(resource(&name), changes)?,
    )?;
    Ok(Done {
        sentence: format!("Saved the limits of topic {name}."),
        next: format!("/topic/config?name={}", encoded(&name)),
    })
}

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let name: Str = visit.fields.needed("name")?.into();
    let partitions = super::describe(visit, &name)?.partitions.len();
    let here = format!("/topic/config?name={}", encoded(&name));
    let settings = match describe(visit, resource(&name)) {
        Ok(entries) => settings(visit, &name, &here, entries),
        Err(failure) => ui::failure(&failure),
    };
    let body = html! { (settings) (irreversible(visit, &name, &here, partitions).unwrap_or_default()) };
    Ok(super::page(&name, "Settings", body))
}

pub(super) fn resource(topic: &Str) -> ConfigResource {
    ConfigResource { kind: ConfigResourceType::Topic, name: topic.clone() }
}

pub(crate) fn describe(visit: &mut Visit<'_>, resource: ConfigResource) -> Result<Vec<ConfigEntry>, Failure> {
    let described = visit.admin.describe_configs(vec![resource])?.into_values().next().transpose();
    Ok(described
        .map_err(|error| Failure::new(Exit::Failure, "cannot show the settings", error))?
        .unwrap_or_default())
}

pub(crate) fn is_default(entry: &ConfigEntry) -> bool {
    entry.source == ConfigSource::Default
}

/// Settings of a topic or a broker, with their sources.
pub(crate) fn table<'a>(label: &'a str, entries: &'a [ConfigEntry]) -> Table<'a, &'a ConfigEntry> {
    Table::new(label, entries)
        .text("Setting", |entry| html! { code { (ui::name(&entry.name)) } })
        .text("Value", |entry| match entry.is_sensitive {
            true => html! { span.quiet { "hidden" } },
            false => html! { code { (ui::name(entry.value.as_deref().unwrap_or_default())) } },
        })
        .text("Source", |entry| {
            let source = match entry.source {
                ConfigSource::DynamicTopic => "this topic",
                ConfigSource::DynamicBroker | ConfigSource::DynamicDefaultBroker => "dynamic broker setting",
                ConfigSource::StaticBroker => "broker configuration file",
                _ => "default",
            };
            html! { span.quiet[is_default(entry)] { (source) } }
        })
        .optional()
}

fn settings(visit: &Visit<'_>, name: &str, here: &str, entries: Vec<ConfigEntry>) -> Markup {
    let form = visit.form("/topic/settings", here).map(|form| {
        form.hidden("name", name)
            .suggested("Setting", "setting", entries.iter().map(|entry| &*entry.name))
            .hinted("Value", "value", "", "empty restores the default")
            .button("Change")
    });
    let limits = visit.form(LIMITS_PATH, here).map(|form| {
        let value = |key: &str| {
            entries
                .iter()
                .find(|entry| &*entry.name == key)
                .and_then(|entry| entry.value.as_deref())
                .unwrap_or_default()
        };
        LIMITS
            .iter()
            .fold(form.hidden("name", name), |form, (key, label, hint)| {
                form.hinted(label, key, &units::show(key, value(key)), hint)
            })
            .plain("Save")
    });
    let (own, others): (Vec<_>, Vec<_>) =
        entries.into_iter().partition(|entry| entry.source == ConfigSource::DynamicTopic);
    let documented = |label: &str, entries: &[ConfigEntry]| {
        table(label, entries)
            .text(
                "Description",
                |entry| html! { span.quiet { (topic_setting_doc(&entry.name).unwrap_or_default()) } },
            )
            .optional()
            .or_empty("This topic overrides no settings", "")
            .all()
    };
    html! {
        (limits.unwrap_or_default())
        (form.unwrap_or_default())
        (documented("Overridden settings", &own))
        (ui::folded("Default settings", &documented("Default settings", &others)))
    }
}

fn irreversible(visit: &Visit<'_>, name: &str, here: &str, partitions: usize) -> Option<Markup> {
    let form = |action: &str| visit.form(action, here).map(|form| form.hidden("name", name));
    let confirmed =
        |action: &str| form(action).map(|form| form.confirmation("Type the topic name to confirm"));
    let more = form("/topic/partitions")?.needed(
        &format!("New total of partitions (now {partitions})"),
        "partitions",
        "",
    );
    let rows = [
        (
            "Records with the same key may go to a different partition afterwards.",
            more.plain("Add partitions"),
        ),
        (
            "The topic, its settings and the committed offsets stay.",
            confirmed("/topic/empty")?.danger("Delete all records"),
        ),
        ("The topic is deleted with all its records.", confirmed("/topic/delete")?.danger("Delete topic")),
    ];
    let content = html! { div.rows { @for (effect, form) in rows { div { (form) p.note { (effect) } } } } };
    let warning = klamm_cli_base::internal_topics::owner(name).map(|owner| {
        ui::notice(
            ui::Tone::Bad,
            &html! { "This topic belongs to " (owner) ", which loses its state with any of these changes." },
        )
    });
    Some(ui::section("Irreversible changes", &html! { (warning.unwrap_or_default()) (content) }))
}
