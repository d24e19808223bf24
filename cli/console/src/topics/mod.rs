//! The list of topics, and what the pages of one topic share.

pub(crate) mod changes;
pub(crate) mod settings;
pub(crate) mod topic;
mod units;

use klamm_cli_base::connection::split_named;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::health::Ills;
use klamm_client::admin::{ConfigSource, DescribedPartition, DescribedTopic};
use klamm_wire::Str;
use maud::{Markup, html};

use crate::Visit;
use crate::fields::encoded;
use crate::sampler::{Sampled, TopicSample};
use crate::ui::{self, Form, Page, Table, Tone, Unit};

const CREATE: &str = "/topics/create";

type Listed<'a> = (&'a Str, &'a TopicSample);

pub(crate) fn list(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (fields, sampled) = (visit.fields, visit.sampled()?);
    let (wanted, with_internal) = (fields.text("q").to_lowercase(), fields.is_set("internal"));
    let is_meant = |(name, topic): &Listed<'_>| {
        (with_internal || !topic.is_internal) && (wanted.is_empty() || name.to_lowercase().contains(&wanted))
    };
    let found: Vec<_> = sampled.now.topics.iter().filter(is_meant).collect();
    let count = ui::grouped(found.len() as u64);
    let table = table(found, &sampled)
        .or_empty(if wanted.is_empty() { "No topics yet" } else { "No matching topics" }, "");
    let create = create_panel(visit)?;
    let actions = html! { @if create.is_some() { (ui::primary("#create-a-topic", "Create topic")) } };
    let filter = Form::get("/topics", fields).filter("Filter by name", "q").checkbox(
        "Show internal topics",
        "internal",
        false,
    );
    let body = html! { (create.unwrap_or_default()) (filter.toolbar()) (table.paged(fields)) };
    Ok(Page::new("Topics", body).badge(Tone::Neutral, &count).actions(actions))
}

fn table<'a>(topics: Vec<Listed<'a>>, sampled: &'a Sampled) -> Table<'a, Listed<'a>> {
    let rate = move |name: &str| sampled.rates().map(|rates| rates.topic(name));
    let byte_rate = move |name: &str, topic: &TopicSample| topic.bytes.and(rate(name)).map(|rate| rate.bytes);
    Table::new("Topics", topics)
        .text("Topic", |(name, topic)| {
            let (tone, words) = state(&topic.ills);
            html! {
                (ui::topic_link(name))
                @if topic.is_internal { " " (ui::badge(Tone::Neutral, "internal")) }
                @if tone != Tone::Good { " " (ui::badge(tone, &words)) }
            }
        })
        .by_text("name", |(name, _)| name.to_string())
        .number("Partitions", |(_, topic)| ui::count(Some(topic.ills.partitions)))
        .by_number("partitions", |(_, topic)| Some(topic.ills.partitions as f64))
        .optional()
        .number("Replicas", |(_, topic)| ui::count(Some(topic.replicas)))
        .by_number("replicas", |(_, topic)| Some(topic.replicas as f64))
        .optional()
        .number("Records", |(name, topic)| html! { a href={ "/records?topic=" (encoded(name)) } { (ui::count(topic.records())) } })
        .by_number("records", |(_, topic)| topic.records().map(|count| count as f64))
        .number("Size", |(_, topic)| ui::bytes(topic.bytes))
        .by_number("size", |(_, topic)| topic.bytes.map(|bytes| bytes as f64))
        .optional()
        .number("Bytes in", move |(name, topic)| Unit::BytesPerSecond.show(byte_rate(name, topic)))
        .by_number("bytes", move |(name, topic)| byte_rate(name, topic))
        .optional()
        .number("Records in", move |(name, _)| {
            let figure = Unit::PerSecond.show(rate(name).map(|rate| rate.records));
            ui::trend(&sampled.rate_series(|rates| rates.topic(name).records), &figure)
        })
        .by_number("rate", move |(name, _)| rate(name).map(|rate| rate.records))
}

/// The health of a topic.
fn state(ills: &Ills) -> (Tone, String) {
    match (ills.without_leader, ills.under_replicated) {
        (0, 0) => (Tone::Good, "in sync".to_owned()),
        (0, count) => (Tone::Warning, format!("{count} under-replicated")),
        (count, _) => (Tone::Bad, format!("{count} offline")),
    }
}

/// The health of a partition.
pub(crate) fn partition_state(partition: &DescribedPartition) -> Markup {
    match partition.leader {
        None => ui::badge(Tone::Bad, "offline"),
        Some(_) if partition.isr.len() < partition.replicas.len() => {
            ui::badge(Tone::Warning, "under-replicated")
        }
        Some(_) => html! { span.quiet { "in sync" } },
    }
}

fn describe(visit: &mut Visit<'_>, name: &Str) -> Result<DescribedTopic, Failure> {
    let (mut found, failure) =
        split_named("show", "topic", visit.admin.describe_topics(Some(vec![name.clone()]))?);
    let missing =
        || Failure::new(Exit::Failure, format!("cannot show topic {name}"), "there is no such topic");
    found.remove(name).ok_or_else(|| failure.unwrap_or_else(missing))
}

/// One of the pages of a topic.
pub(crate) fn page(name: &str, tab: &str, body: Markup) -> Page {
    let at = encoded(name);
    let tabs = [
        (format!("/topic?name={at}"), "Overview"),
        (format!("/records?topic={at}"), "Records"),
        (format!("/topic/config?name={at}"), "Settings"),
    ];
    Page::new(format!("Topic {name}"), body).under("/topics", "Topics").tabs(&tabs, tab)
}

/// The form for a new topic: empty, or filled in like the topic of the field `like`.
fn create_panel(visit: &mut Visit<'_>) -> Result<Option<Markup>, Failure> {
    let Some(form) = visit.form(CREATE, "/topics") else { return Ok(None) };
    let like: Str = visit.fields.text("like").into();
    let (mut partitions, mut replicas, mut lines) = (String::new(), String::new(), Vec::new());
    if !like.is_empty() {
        let topic = describe(visit, &like)?;
        partitions = topic.partitions.len().to_string();
        replicas = topic.partitions.values().next().map_or(0, |it| it.replicas.len()).to_string();
        let entries = settings::describe(visit, settings::resource(&like)).unwrap_or_default();
        let own = entries.into_iter().filter(|entry| entry.source == ConfigSource::DynamicTopic);
        lines = own.map(|entry| format!("{}={}", entry.name, entry.value.unwrap_or_default())).collect();
    }
    let form = form
        .needed("Name", "name", "")
        .hinted("Partitions", "partitions", &partitions, "cluster default")
        .hinted("Replication factor", "replicas", &replicas, "cluster default")
        .lines("Settings (one NAME=VALUE per line)", "settings", &lines.join("\n"), 3);
    let is_open = !like.is_empty() || visit.has_failed(CREATE);
    Ok(Some(ui::panel("create-a-topic", "Create a topic", is_open, &form.button("Create"))))
}
