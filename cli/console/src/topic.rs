//! One topic: its partitions, who reads it, its settings, and what can be done to it.

use klamm_client::admin::{
    ConfigChange, ConfigEntry, ConfigResource, ConfigResourceType, ConfigSource, DescribedTopic,
};
use klamm_core::config::topic_setting_doc;
use klamm_core::types::{Offset, TopicPartition};
use klamm_reports::html::{Cell, Page, escaped};
use klamm_wire::Str;

use super::fields::encoded;
use super::reading::{Bounds, bounds, led};
use super::{Done, Visit, shown};
use klamm_cli_base::connection::{all_or_failure, split, split_named};
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::health::Ills;
use klamm_cli_base::render::{counted, human_bytes, joined};

/// So many groups are asked whether they read a topic.
const GROUPS_ASKED_MAX: usize = 100;

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let name: Str = visit.fields.needed("name")?.into();
    let described = visit.admin.describe_topics(Some(vec![name.clone()]))?;
    let (mut found, failure) = split_named("show", "topic", described);
    let Some(topic) = found.remove(&name) else {
        let why = Failure::new(Exit::Failure, format!("cannot show topic {name}"), "there is no such topic");
        return Err(failure.unwrap_or(why));
    };
    let bounds = bounds(visit.admin, &led(&name, &topic))?;
    let Ills { without_leader: offline, under_replicated: behind, .. } = Ills::of(topic.partitions.values());
    let title = format!("Topic {}", shown::visible(&name));
    let mut page = match (offline, behind) {
        (0, 0) => Page::judged(&title, true, "✓ in sync", "All replicas are in sync."),
        (0, _) => Page::judged(
            &title,
            false,
            "✗ under-replicated",
            &format!("Affects {}.", counted(behind as u64, "partition")),
        ),
        _ => Page::judged(
            &title,
            false,
            "✗ offline",
            &format!("{} cannot be read or written.", counted(offline as u64, "partition")),
        ),
    };
    let records: Offset = bounds.values().map(|(start, end)| end - start).sum();
    page.facts(&[
        ("Partitions".to_owned(), topic.partitions.len().to_string()),
        ("Offsets in the log".to_owned(), records.to_string()),
        ("Size of all replicas".to_owned(), size(visit, &name)),
        ("Id".to_owned(), topic.topic_id.to_string()),
    ]);
    let at = encoded(&name);
    page.raw(&format!(
        "<p class=\"actions\"><a href=\"/records?topic={at}\">Browse records</a><a \
         href=\"/timeline?about={at}\">Timeline of this topic</a><a \
         href=\"/topics?like={at}#create-a-topic\">Clone topic</a></p>"
    ));
    page.section("Partitions");
    partitions(&mut page, &name, &topic, &bounds);
    readers(visit, &mut page, &name)?;
    page.section("Settings");
    settings(visit, &mut page, &name)?;
    dangers(visit, &mut page, &name, topic.partitions.len());
    Ok(page)
}

fn size(visit: &mut Visit<'_>, name: &Str) -> String {
    let Ok((brokers, _)) = visit.admin.describe_log_dirs_soon() else { return "unknown".to_owned() };
    let replicas = brokers.values().flatten().flat_map(|directory| &directory.replicas);
    let own = replicas.filter(|(partition, _)| partition.topic == *name);
    human_bytes(own.map(|(_, replica)| replica.size.unsigned_abs()).sum())
}

fn partitions(page: &mut Page, name: &Str, topic: &DescribedTopic, bounds: &Bounds) {
    let rows = topic.partitions.iter().map(|(index, partition)| {
        let known = bounds.get(&TopicPartition { topic: name.clone(), partition: *index });
        let missing: Vec<i32> =
            partition.replicas.iter().filter(|id| !partition.isr.contains(id)).copied().collect();
        let leader = match partition.leader {
            Some(leader) => leader.to_string(),
            None => "<strong class=\"bad\">none</strong>".to_owned(),
        };
        vec![
            Cell::Html(format!(
                "<a href=\"/records?topic={}&amp;partition={index}\">{index}</a>",
                encoded(name)
            )),
            Cell::Html(leader),
            Cell::Text(joined(&partition.replicas)),
            Cell::Text(if missing.is_empty() {
                "all".to_owned()
            } else {
                format!("missing {}", joined(&missing))
            }),
            shown::number(known.map(|(start, _)| *start)),
            shown::number(known.map(|(_, end)| *end)),
        ]
    });
    page.table(&["partition", "leader", "replicas", "ISR", "start offset", "end offset"], rows);
}

/// Groups that have committed offsets of the topic.
fn readers(visit: &mut Visit<'_>, page: &mut Page, name: &Str) -> Result<(), Failure> {
    let (groups, _) = visit.admin.list_groups_soon()?;
    let mut reading = Vec::new();
    for group in groups.keys().take(GROUPS_ASKED_MAX) {
        let Ok(offsets) = visit.admin.group_offsets(group.clone()) else { continue };
        if offsets.keys().any(|partition| partition.topic == *name) {
            reading.push(shown::link(&format!("/group?id={}", encoded(group)), group));
        }
    }
    page.section("Consumer groups");
    match reading.is_empty() {
        true => page.paragraph("No group has committed an offset for this topic."),
        false => page.raw(&format!("<p>{}</p>", reading.join(", "))),
    }
    if groups.len() > GROUPS_ASKED_MAX {
        page.paragraph(&format!("Only the first {GROUPS_ASKED_MAX} groups were checked."));
    }
    Ok(())
}

/// Who has set a value.
fn origin(source: ConfigSource) -> &'static str {
    match source {
        ConfigSource::DynamicTopic => "this topic",
        ConfigSource::DynamicBroker | ConfigSource::DynamicDefaultBroker => "dynamic broker setting",
        ConfigSource::StaticBroker => "broker configuration file",
        _ => "default",
    }
}

fn settings(visit: &mut Visit<'_>, page: &mut Page, name: &Str) -> Result<(), Failure> {
    let resource = ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() };
    let described = visit.admin.describe_configs(vec![resource])?.into_values().next();
    let entries = match described {
        Some(Ok(entries)) => entries,
        Some(Err(error)) => {
            page.paragraph(&format!("Cannot show the settings: {error}"));
            return Ok(());
        }
        None => Vec::new(),
    };
    let (own, others): (Vec<_>, Vec<_>) =
        entries.into_iter().partition(|entry| entry.source == ConfigSource::DynamicTopic);
    let row = |entry: &ConfigEntry| {
        let value = if entry.is_sensitive { "hidden" } else { entry.value.as_deref().unwrap_or_default() };
        vec![
            Cell::Code(entry.name.to_string()),
            Cell::Html(shown::name(value)),
            Cell::Text(origin(entry.source).to_owned()),
            Cell::Text(topic_setting_doc(&entry.name).unwrap_or_default().to_owned()),
        ]
    };
    let headings = ["setting", "value", "source", "description"];
    if own.is_empty() {
        page.paragraph("This topic overrides no settings.");
    } else {
        page.table(&headings, own.iter().map(row));
    }
    if let Some(form) = visit.form("/topic/settings", &format!("/topic?name={}", encoded(name))) {
        let mut names = String::from("<datalist id=\"settings\">");
        own.iter()
            .chain(&others)
            .for_each(|entry| names.push_str(&format!("<option value=\"{}\">", escaped(&entry.name))));
        page.raw(&format!("{names}</datalist>"));
        let form = form.hidden("name", name).proposed("Setting", "setting", "settings");
        page.raw(&form.text("Value (leave empty to restore the default)", "value", "").button("Change"));
    }
    page.raw("<details><summary>Default settings</summary>");
    page.table(&headings, others.iter().map(row));
    page.raw("</details>");
    Ok(())
}

fn dangers(visit: &Visit<'_>, page: &mut Page, name: &Str, partitions: usize) {
    let from = format!("/topic?name={}", encoded(name));
    let form = |action: &str| visit.form(action, &from).map(|form| form.hidden("name", name));
    let (Some(more), Some(empty), Some(delete)) =
        (form("/topic/partitions"), form("/topic/empty"), form("/topic/delete"))
    else {
        return;
    };
    page.section("Irreversible changes");
    let more = more.text("Partitions", "partitions", &(partitions + 1).to_string());
    page.raw(&more.button("Add partitions"));
    page.raw(
        "<p class=\"quiet\">After this, records with the same key may go to a different \
         partition.</p>",
    );
    let typed = "Type the topic name to confirm";
    page.raw(&empty.needed(typed, "typed", "").danger("Delete all records"));
    page.raw(&delete.needed(typed, "typed", "").danger("Delete topic"));
}

/// Whoever deletes has typed what.
fn confirmed(visit: &Visit<'_>) -> Result<Str, Failure> {
    let name = visit.fields.needed("name")?;
    if visit.fields.text("typed") != name {
        let why = "the confirmation does not match the topic name";
        return Err(Failure::new(Exit::Usage, "nothing was deleted", why));
    }
    Ok(name.into())
}

fn page_of(name: &Str, sentence: String) -> Done {
    Done { sentence, next: format!("/topic?name={}", encoded(name)) }
}

pub(super) fn set(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name: Str = visit.fields.needed("name")?.into();
    let (setting, value) = (visit.fields.needed("setting")?, visit.fields.text("value"));
    let (change, sentence) = match value {
        "" => (
            ConfigChange::Unset(setting.into()),
            format!("Restored the default of {setting} for topic {name}."),
        ),
        value => (
            ConfigChange::Set(setting.into(), value.into()),
            format!("Set {setting} of topic {name} to {value}."),
        ),
    };
    let resource = ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() };
    all_or_failure("cannot change the setting", visit.admin.alter_configs(resource, vec![change])?)?;
    Ok(page_of(&name, sentence))
}

pub(super) fn add_partitions(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name: Str = visit.fields.needed("name")?.into();
    visit.fields.needed("partitions")?;
    let count: i32 = visit.fields.number("partitions")?.unwrap_or_default();
    all_or_failure("cannot add partitions", visit.admin.create_partitions([(name.clone(), count)].into())?)?;
    Ok(page_of(&name, format!("Topic {name} now has {count} partitions.")))
}

pub(super) fn empty(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name = confirmed(visit)?;
    let (topics, failure) =
        split_named("empty", "topic", visit.admin.describe_topics(Some(vec![name.clone()]))?);
    failure.map_or(Ok(()), Err)?;
    let partitions = topics.values().flat_map(|topic| topic.partitions.keys());
    // -1: up to the end.
    let to_end =
        partitions.map(|index| (TopicPartition { topic: name.clone(), partition: *index }, -1)).collect();
    let what = format!("cannot delete all records of topic {name}");
    let (_, failure) = split(&what, visit.admin.delete_records(to_end)?, ToString::to_string);
    failure.map_or(Ok(()), Err)?;
    Ok(page_of(&name, format!("Deleted all records of topic {name}.")))
}

pub(super) fn delete(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name = confirmed(visit)?;
    let (_, failure) = split_named("delete", "topic", visit.admin.delete_topics(vec![name.clone()])?);
    failure.map_or(Ok(()), Err)?;
    Ok(Done { sentence: format!("Deleted topic {name}."), next: "/topics".to_owned() })
}
