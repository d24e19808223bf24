//! The search in the navigation: topics and groups by name.

use klamm_cli_base::exit::Failure;
use maud::html;

use crate::Visit;
use crate::fields::encoded;
use crate::ui::{self, Page, Table};

/// The matches of each kind that are shown.
const SHOWN_MAX: usize = 20;

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let text = visit.fields.text("q");
    let (wanted, sampled) = (text.to_lowercase(), visit.sampled()?);
    let matches = |name: &str| name.to_lowercase().contains(&wanted);
    let topics: Vec<_> = sampled.now.topics.iter().filter(|(name, _)| matches(name)).collect();
    let groups: Vec<_> = sampled.now.groups.iter().filter(|(id, _)| matches(id)).collect();
    let all = |path: &str, count: usize| {
        html! { @if count > SHOWN_MAX { a href={ (path) "q=" (encoded(text)) } { "Show all " (ui::grouped(count as u64)) } } }
    };
    let topic_table = Table::new("Topics", topics.iter().take(SHOWN_MAX))
        .text("Topic", |(name, _)| ui::topic_link(name))
        .number("Records", |(_, topic)| ui::count(topic.records()))
        .or_empty("No matching topics", "");
    let group_table = Table::new("Groups", groups.iter().take(SHOWN_MAX))
        .text("Group", |(id, _)| ui::group_link(id))
        .number("Lag", |(_, group)| ui::count(group.lag()))
        .or_empty("No matching groups", "");
    let body = html! {
        (ui::section_with("Topics", &all("/topics?internal=1&", topics.len()), &topic_table.all()))
        (ui::section_with("Groups", &all("/groups?", groups.len()), &group_table.all()))
        (crate::services::search(visit, SHOWN_MAX))
    };
    Ok(Page::new(format!("Search for “{text}”"), body))
}
