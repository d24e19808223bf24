//! Topics: a list with search, and making one.

use klamm_client::admin::{ConfigResource, ConfigResourceType, ConfigSource, DescribedTopic, NewTopic};
use klamm_reports::html::{Cell, Page, escaped};
use klamm_wire::Str;

use super::fields::{Fields, encoded};
use super::{Done, Visit, forms, shown};
use klamm_cli_base::connection::split;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::health::Ills;
use klamm_cli_base::render::counted;

/// So many topics are listed on one page.
const LISTED_MAX: usize = 100;

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let topics = visit.admin.describe_topics(None)?;
    let wanted = visit.fields.text("q").to_lowercase();
    let with_internal = visit.fields.is_set("internal");
    let is_meant = |(name, topic): &(&Str, &DescribedTopic)| {
        (with_internal || !topic.is_internal) && (wanted.is_empty() || name.to_lowercase().contains(&wanted))
    };
    let known = topics.iter().filter_map(|(name, topic)| Some((name, topic.as_ref().ok()?)));
    let found: Vec<(&Str, &DescribedTopic)> = known.filter(is_meant).collect();
    let mut page = Page::plain("Topics", &counted(found.len() as u64, "topic"));
    search(&mut page, visit.fields);
    let first = visit.fields.number::<usize>("from")?.unwrap_or(0).min(found.len());
    let rows = found[first..].iter().take(LISTED_MAX).map(|(name, topic)| row(name, topic));
    page.table(&["topic", "partitions", "replicas", "state"], rows);
    pager(&mut page, visit.fields, first, found.len());
    page.section("Create a topic");
    create_form(visit, &mut page)?;
    Ok(page)
}

fn search(page: &mut Page, fields: &Fields) {
    let ticked = if fields.is_set("internal") { " checked" } else { "" };
    let internal = format!(
        "<label class=\"tick\"><input type=\"checkbox\" name=\"internal\" \
         value=\"1\"{ticked}>Show internal topics</label>"
    );
    page.raw(&forms::search("Search", "q", fields.text("q"), &internal));
}

fn row(name: &Str, topic: &DescribedTopic) -> Vec<Cell> {
    let replicas = topic.partitions.values().next().map_or(0, |partition| partition.replicas.len());
    vec![
        Cell::Html(shown::link(&format!("/topic?name={}", encoded(name)), name)),
        Cell::Number(topic.partitions.len() as u64),
        Cell::Number(replicas as u64),
        Cell::Html(state(topic)),
    ]
}

/// How a topic is, in words.
fn state(topic: &DescribedTopic) -> String {
    let ills = Ills::of(topic.partitions.values());
    match (ills.without_leader, ills.under_replicated) {
        (0, 0) => "in sync".to_owned(),
        (0, behind) => format!("{behind} under-replicated"),
        (offline, _) => format!("<strong class=\"bad\">{offline} offline</strong>"),
    }
}

/// Links to what stands before and behind.
fn pager(page: &mut Page, fields: &Fields, first: usize, count: usize) {
    if count <= LISTED_MAX {
        return;
    }
    let internal = if fields.is_set("internal") { "&internal=1" } else { "" };
    let link = |from: usize, words: &str| {
        let address = format!("/topics?q={}{internal}&from={from}", encoded(fields.text("q")));
        format!("<a href=\"{}\">{words}</a>", escaped(&address))
    };
    let mut html =
        format!("<p class=\"pager\">{} to {} of {count}", first + 1, (first + LISTED_MAX).min(count));
    if first > 0 {
        html.push_str(&link(first.saturating_sub(LISTED_MAX), "← previous"));
    }
    if first + LISTED_MAX < count {
        html.push_str(&link(first + LISTED_MAX, "next →"));
    }
    page.raw(&format!("{html}</p>"));
}

/// Empty, or filled in like another topic.
fn create_form(visit: &mut Visit<'_>, page: &mut Page) -> Result<(), Failure> {
    let like: Str = visit.fields.text("like").into();
    let (mut partitions, mut replicas, mut settings) = (String::new(), String::new(), String::new());
    if !like.is_empty() {
        let (found, failure) = split(
            "cannot clone the topic",
            visit.admin.describe_topics(Some(vec![like.clone()]))?,
            Str::to_string,
        );
        failure.map_or(Ok(()), Err)?;
        if let Some(topic) = found.get(&like) {
            partitions = topic.partitions.len().to_string();
            replicas = topic.partitions.values().next().map_or(0, |it| it.replicas.len()).to_string();
        }
        settings = own_settings(visit, &like)?;
    }
    let Some(form) = visit.form("/topics/create", "/topics") else { return Ok(()) };
    let form = form
        .needed("Name", "name", "")
        .text("Partitions", "partitions", &partitions)
        .text("Replication factor", "replicas", &replicas)
        .lines("Settings (one NAME=VALUE per line)", "settings", &settings);
    page.raw(&form.button("Create"));
    page.raw("<p class=\"quiet\">Leave a field empty to use the cluster's default.</p>");
    Ok(())
}

/// Settings that somebody has chosen for a topic, as the form takes them.
fn own_settings(visit: &mut Visit<'_>, topic: &Str) -> Result<String, Failure> {
    let resource = ConfigResource { kind: ConfigResourceType::Topic, name: topic.clone() };
    let described = visit.admin.describe_configs(vec![resource])?.into_values().flatten().flatten();
    let chosen = described.filter(|entry| entry.source == ConfigSource::DynamicTopic);
    let lines = chosen.map(|entry| format!("{}={}", entry.name, entry.value.unwrap_or_default()));
    Ok(lines.collect::<Vec<_>>().join("\n"))
}

/// One `NAME=VALUE` a line.
fn read_settings(text: &str) -> Result<Vec<(Str, Str)>, Failure> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let setting = |line: &str| match line.split_once('=') {
        Some((name, value)) if !name.trim().is_empty() => Ok((name.trim().into(), value.trim().into())),
        _ => Err(Failure::new(
            Exit::Usage,
            "invalid settings",
            format!("`{line}` is not of the form NAME=VALUE"),
        )),
    };
    lines.map(setting).collect()
}

pub(super) fn create(visit: &mut Visit<'_>) -> Result<Done, Failure> {
    let name: Str = visit.fields.needed("name")?.into();
    let topic = NewTopic {
        name: name.clone(),
        partitions: visit.fields.number("partitions")?.unwrap_or(-1),
        replication_factor: visit.fields.number("replicas")?.unwrap_or(-1),
        configs: read_settings(visit.fields.raw("settings"))?.into_iter().collect(),
        ..NewTopic::default()
    };
    let created = visit.admin.create_topic(topic, false)?;
    created.map_err(|error| Failure::new(Exit::Failure, format!("cannot create topic {name}"), error))?;
    Ok(Done { sentence: format!("Created topic {name}."), next: format!("/topic?name={}", encoded(&name)) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_read_line_by_line() {
        let read = read_settings("retention.ms = 5\r\n\n cleanup.policy=compact,delete \n").expect("legal");
        let expected = [("retention.ms", "5"), ("cleanup.policy", "compact,delete")];
        assert_eq!(read, expected.map(|(name, value)| (name.into(), value.into())));
        assert!(
            read_settings("nonsense")
                .unwrap_err()
                .to_string()
                .contains("`nonsense` is not of the form NAME=VALUE")
        );
    }
}
