//! One topic: its figures, consumer groups and partitions.

use klamm_cli_base::exit::Failure;
use klamm_cli_base::health::Ills;
use klamm_cli_base::render::joined;
use klamm_client::admin::DescribedTopic;
use klamm_core::types::TopicPartition;
use klamm_wire::Str;
use maud::{Markup, html};

use super::{describe, page, partition_state, state};
use crate::cluster::NOT_AUTHORIZED;
use crate::fields::{Fields, encoded};
use crate::records::{Bounds, bounds, led};
use crate::sampler::Sampled;
use crate::ui::{self, Chart, Page, Table, Tone, Unit};
use crate::{Visit, groups};

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let name: Str = visit.fields.needed("name")?.into();
    let topic = describe(visit, &name)?;
    let (bounds, sampled) = (bounds(visit.admin, &led(&name, &topic))?, visit.sampled()?);
    let stats = [
        ("Records", ui::count(bounds.values().map(|(start, end)| end - start).reduce(i64::saturating_add))),
        ("Size of all replicas", ui::bytes(sampled.now.topics.get(&name).and_then(|topic| topic.bytes))),
        ("Partitions", ui::count(Some(topic.partitions.len()))),
        ("Replication factor", ui::count(topic.partitions.values().next().map(|it| it.replicas.len()))),
    ];
    let records = Chart::new("Records in", Unit::PerSecond)
        .line("", sampled.rate_series(|rates| rates.topic(&name).records));
    let bytes = Chart::new("Bytes in", Unit::BytesPerSecond)
        .line("", sampled.rate_series(|rates| rates.topic(&name).bytes));
    let body = html! {
        (ui::stats(&stats))
        div.charts { (records) (bytes.missing(sampled.now.disks.is_empty(), NOT_AUTHORIZED)) }
        (ui::section("Consumer groups", &readers(&name, &sampled)))
        (ui::section("Partitions", &partitions(&name, &topic, &bounds, visit.fields)))
        p.note { "Topic id " code { (topic.topic_id.to_string()) } }
    };
    let at = encoded(&name);
    let actions = html! {
        (ui::button(&format!("/timeline?about={at}"), "Timeline"))
        @if !visit.console.is_read_only {
            (ui::button(&format!("/topics?like={at}#create-a-topic"), "Clone"))
            (ui::primary(&format!("/records?topic={at}#send-a-record"), "Produce"))
        }
    };
    let (tone, words) = state(&Ills::of(topic.partitions.values()));
    Ok(page(&name, "Overview", body).badge(tone, &words).actions(actions))
}

fn partitions(name: &Str, topic: &DescribedTopic, bounds: &Bounds, fields: &Fields) -> Markup {
    let range = |index: i32| bounds.get(&TopicPartition { topic: name.clone(), partition: index }).copied();
    let records = |index: i32| range(index).map(|(start, end)| end - start);
    let most = bounds.values().map(|(start, end)| end - start).max().unwrap_or_default();
    Table::new("Partitions", topic.partitions.iter().map(|(index, partition)| (*index, partition)))
        .text("Partition", |(index, _)| {
            ui::link(&format!("/records?topic={}&partition={index}", encoded(name)), &index.to_string())
        })
        .text("State", |(_, partition)| partition_state(partition))
        .text("Leader", |(_, it)| {
            it.leader.map_or_else(ui::unknown, |id| ui::link(&format!("/broker?id={id}"), &id.to_string()))
        })
        .text("Replicas", |(_, partition)| html! { (joined(&partition.replicas)) })
        .optional()
        .text("ISR", |(_, partition)| html! { (joined(&partition.isr)) })
        .optional()
        .number("Start offset", |(index, _)| ui::count(range(*index).map(|(start, _)| start)))
        .optional()
        .number("End offset", |(index, _)| ui::count(range(*index).map(|(_, end)| end)))
        .optional()
        .number("Records", |(index, _)| {
            let share = records(*index).unwrap_or_default() as f64 / most as f64;
            html! { (ui::count(records(*index))) (ui::meter(Tone::Neutral, share)) }
        })
        .by_number("records", |(index, _)| records(*index).map(|count| count as f64))
        .paged(fields)
}

/// The groups that have offsets of the topic, or are assigned its partitions.
fn readers(name: &Str, sampled: &Sampled) -> Markup {
    let all = &sampled.now.groups;
    let reading =
        all.iter().filter_map(|(id, group)| Some((id, group, group.topics.as_ref()?.get(name)?.lag)));
    let table = Table::new("Consumer groups", reading)
        .text("Group", |(id, ..)| ui::group_link(id))
        .text("State", |(_, group, _)| ui::badge(groups::tone(&group.listing.state), &group.listing.state))
        .number("Consumed", |(id, ..)| {
            Unit::PerSecond.show(sampled.rates().map(|rates| rates.group_topic(id, name)))
        })
        .optional()
        .number("Lag", |(.., lag)| ui::count(Some(*lag)))
        .or_empty("No group has committed an offset for this topic", "");
    let unchecked = all.values().filter(|group| group.topics.is_none()).count();
    html! {
        (table.all())
        @if unchecked > 0 { (ui::note(&format!("The offsets of {unchecked} of {} groups could not be read.", all.len()))) }
    }
}
