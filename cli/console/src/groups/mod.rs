//! Groups of all types: their lag, partitions and members.

pub(crate) mod changes;

use klamm_cli_base::exit::Failure;
use klamm_cli_base::groups::{GroupLag, PartitionLag, topic_lag};
use klamm_client::admin::GroupMember;
use klamm_wire::Str;
use maud::{Markup, html};

use crate::Visit;
use crate::fields::Fields;
use crate::sampler::{GroupSample, Sampled};
use crate::ui::{self, Chart, Form, Page, Table, Tone, Unit};

/// The topics of a group that the list names.
const NAMED_MAX: usize = 3;

type Listed<'a> = (&'a Str, &'a GroupSample);

pub(crate) fn list(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (fields, sampled) = (visit.fields, visit.sampled()?);
    let wanted = fields.text("q").to_lowercase();
    let found: Vec<_> =
        sampled.now.groups.iter().filter(|(id, _)| id.to_lowercase().contains(&wanted)).collect();
    let count = ui::grouped(found.len() as u64);
    let has_unknown = found.iter().any(|(_, group)| group.topics.is_none());
    let table = table(found, &sampled)
        .or_empty(if wanted.is_empty() { "No groups yet" } else { "No matching groups" }, "");
    let body = html! {
        @if !sampled.now.has_all_groups {
            (ui::notice(Tone::Warning, &html! {
                "A broker does not respond. Its groups are not shown until another broker becomes their coordinator."
            }))
        }
        (Form::get("/groups", fields).filter("Filter by name", "q").toolbar())
        (table.paged(fields))
        @if has_unknown { (ui::note("The offsets of some groups could not be read in time. Open a group to see its lag.")) }
    };
    Ok(Page::new("Groups", body).badge(Tone::Neutral, &count))
}

fn table<'a>(groups: Vec<Listed<'a>>, sampled: &'a Sampled) -> Table<'a, Listed<'a>> {
    let rate = move |id: &str, group: &GroupSample| {
        group.topics.as_ref().and(sampled.rates()).map(|rates| rates.group(id))
    };
    Table::new("Groups", groups)
        .text("Group", |(id, _)| ui::group_link(id))
        .by_text("name", |(id, _)| id.to_string())
        .number("Lag", move |(id, group)| ui::trend(&sampled.lag_series(id), &ui::count(group.lag())))
        .by_number("lag", |(_, group)| group.lag().map(|lag| lag as f64))
        .number("Consumed", move |(id, group)| Unit::PerSecond.show(rate(id, group)))
        .by_number("rate", move |(id, group)| rate(id, group))
        .optional()
        .number("Members", |(_, group)| ui::count(group.members))
        .by_number("members", |(_, group)| group.members.map(|count| count as f64))
        .optional()
        .text("State", |(_, group)| ui::badge(tone(&group.listing.state), &group.listing.state))
        .by_text("state", |(_, group)| group.listing.state.to_string())
        .text("Type", |(_, group)| html! { (ui::visible(&group.listing.group_type.to_lowercase())) })
        .by_text("type", |(_, group)| group.listing.group_type.to_string())
        .optional()
        .text("Topics", |(_, group)| topics(group))
        .optional()
}

fn topics(group: &GroupSample) -> Markup {
    let Some(all) = &group.topics else { return ui::unknown() };
    let named: Vec<_> = all
        .keys()
        .filter(|name| klamm_cli_base::internal_topics::owner(name).is_none())
        .take(NAMED_MAX)
        .collect();
    html! {
        @for (index, topic) in named.iter().enumerate() { @if index > 0 { ", " } (ui::topic_link(topic)) }
        @if all.len() > named.len() { span.quiet { @if named.is_empty() { "internal" } @else { " and " (all.len() - named.len()) " more" } } }
    }
}

/// The colour of a group's state.
pub(crate) fn tone(state: &str) -> Tone {
    match state {
        "Stable" => Tone::Good,
        "Empty" | "Dead" | "" => Tone::Neutral,
        _ => Tone::Warning,
    }
}

fn committed(offset: Option<i64>) -> Markup {
    match offset {
        Some(0..) => ui::count(offset),
        _ => html! { span.quiet { "no committed offset" } },
    }
}

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let id: Str = visit.fields.needed("id")?.into();
    let (group, sampled) = (topic_lag(visit.admin, &id)?, visit.sampled()?);
    let description = &group.description;
    let panels = changes::panels(visit, &id, description.members.is_empty());
    let actions = html! { @if panels.is_some() { (ui::button("#delete", "Delete")) (ui::primary("#reset", "Reset offsets")) } };
    let stats = [
        ("Consumer lag", ui::count(Some(group.partitions.iter().filter_map(PartitionLag::lag).sum::<i64>()))),
        ("Members", ui::count(Some(description.members.len()))),
        (
            "Assignor",
            if description.protocol.is_empty() { ui::unknown() } else { ui::name(&description.protocol) },
        ),
        (
            "Coordinator",
            description.coordinator.as_ref().map_or_else(ui::unknown, |it| html! { "Broker " (it.id) }),
        ),
    ];
    let body = html! {
        (panels.unwrap_or_default())
        (ui::stats(&stats))
        div.charts {
            (Chart::new("Lag", Unit::Count).line("", sampled.lag_series(&id)))
            (Chart::new("Consumed records", Unit::PerSecond).line("", sampled.rate_series(|rates| rates.group(&id))))
        }
        (ui::section("Partitions", &partitions(&group, visit.fields)))
        (ui::section("Members", &members(&description.members)))
    };
    Ok(Page::new(format!("Group {id}"), body)
        .under("/groups", "Groups")
        .badge(tone(&description.state), &description.state)
        .actions(actions))
}

fn partitions(group: &GroupLag, fields: &Fields) -> Markup {
    let most = group.partitions.iter().filter_map(PartitionLag::lag).max().unwrap_or_default();
    let share = |partition: &PartitionLag| partition.lag().unwrap_or_default() as f64 / most as f64;
    Table::new("Partitions", &group.partitions)
        .text("Topic", |it| ui::topic_link(&it.partition.topic))
        .by_text("topic", |it| it.partition.topic.to_string())
        .text("Partition", |it| html! { (it.partition.partition) })
        .number("Lag", |it| html! { (ui::count(it.lag())) (ui::meter(Tone::Neutral, share(it))) })
        .by_number("lag", |it| it.lag().map(|lag| lag as f64))
        .number("Committed offset", |it| committed(it.committed))
        .optional()
        .number("End offset", |it| ui::count(it.end))
        .optional()
        .text("Member", |it| it.member.as_ref().map(|member| ui::name(&member.client_id)).unwrap_or_default())
        .optional()
        .or_empty("The group has no committed offsets and no assigned partitions", "")
        .paged(fields)
}

fn members(members: &[GroupMember]) -> Markup {
    Table::new("Members", members)
        .text("Client id", |member| ui::name(&member.client_id))
        .text("Host", |member| ui::name(&member.host))
        .text("Member id", |member| html! { code { (ui::name(&member.member_id)) } })
        .optional()
        .text("Partitions", |member| {
            ui::name(&member.assignment.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))
        })
        .or_empty("The group has no active members", "")
        .all()
}
