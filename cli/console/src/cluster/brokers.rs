//! The list of nodes, and the pages of one broker.

use std::collections::BTreeMap;

use klamm_cli_base::connection::split;
use klamm_cli_base::exit::{Exit, Failure};
use klamm_cli_base::health::{Member, members};
use klamm_client::admin::{
    ClusterBroker, ClusterDescription, ConfigResource, ConfigResourceType, DescribedTopic, LogDir,
    QuorumDescription,
};
use klamm_core::types::TopicPartition;
use klamm_wire::Str;
use maud::{Markup, html};

use super::{charts, disks};
use crate::Visit;
use crate::fields::Fields;
use crate::sampler::Sampled;
use crate::topics::{partition_state, settings};
use crate::ui::{self, Form, Page, Table, Tone, Unit};

pub(crate) fn list(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (cluster, sampled) = (visit.admin.describe_cluster()?, visit.sampled()?);
    let features = visit.admin.describe_features().ok().map(|features| {
        let table = Table::new("Features", &features.supported)
            .text("Feature", |(name, _)| ui::name(name))
            .number(
                "Level",
                |(name, _)| html! { (features.finalized.get(*name).copied().unwrap_or_default()) },
            )
            .number("Supported", |(_, (low, high))| html! { (low) " to " (high) });
        ui::section("Features", &table.all())
    });
    let quorum = visit.admin.describe_quorum_soon().ok().flatten();
    let body =
        html! { (table(&cluster, quorum.as_ref(), &sampled, visit.fields)) (features.unwrap_or_default()) };
    Ok(Page::new("Brokers", body))
}

fn state(broker: Option<&ClusterBroker>) -> (Tone, &'static str) {
    match broker {
        Some(broker) if broker.is_fenced => (Tone::Bad, "fenced"),
        Some(_) => (Tone::Good, "online"),
        None => (Tone::Neutral, "controller only"),
    }
}

fn address(broker: &ClusterBroker) -> Markup {
    html! {
        (ui::name(&format!("{}:{}", broker.host, broker.port)))
        @if let Some(rack) = &broker.rack { span.quiet { " rack " (ui::name(rack)) } }
    }
}

fn quorum_role(member: &Member<'_>) -> Markup {
    html! {
        (member.role.map_or_else(ui::unknown, |role| html! { (role) }))
        @if let Some(lag) = member.lag.filter(|lag| *lag > 0) { span.quiet { ", lag " (lag) } }
    }
}

fn in_sync(member: &Member<'_>) -> Markup {
    let text = format!(
        "{} of {}",
        ui::grouped(member.load.in_sync as u64),
        ui::grouped(member.load.replicas as u64)
    );
    if member.load.in_sync < member.load.replicas {
        ui::badge(Tone::Warning, &text)
    } else {
        html! { (text) }
    }
}

/// All brokers and controllers.
pub(super) fn table(
    cluster: &ClusterDescription,
    quorum: Option<&QuorumDescription>,
    sampled: &Sampled,
    fields: &Fields,
) -> Markup {
    let disk = |member: &Member<'_>| sampled.now.disks.get(&member.id).copied();
    let rate =
        |member: &Member<'_>| member.broker.and(sampled.rates()).map(|rates| rates.broker(member.id).records);
    Table::new("Nodes", members(cluster, quorum, &sampled.now.loads))
        .text("Node", |member| match member.broker {
            Some(_) => ui::link(&format!("/broker?id={}", member.id), &format!("Broker {}", member.id)),
            None => html! { "Controller " (member.id) },
        })
        .text("State", |member| {
            let (tone, word) = state(member.broker);
            ui::badge(tone, word)
        })
        .text("Address", |member| member.broker.map(address).unwrap_or_default())
        .optional()
        .text("Quorum role", quorum_role)
        .optional()
        .number("Leader of", |member| ui::count(Some(member.load.leads)))
        .by_number("leaders", |member| Some(member.load.leads as f64))
        .number("In-sync replicas", in_sync)
        .optional()
        .number("Records in", |member| {
            ui::trend(
                &sampled.rate_series(|rates| rates.broker(member.id).records),
                &Unit::PerSecond.show(rate(member)),
            )
        })
        .by_number("rate", rate)
        .optional()
        .number("Logs", |member| ui::bytes(disk(member).map(|disk| disk.used)))
        .by_number("size", |member| disk(member).map(|disk| disk.used as f64))
        .number("Volume", |member| disks::space(disk(member).and_then(|disk| disk.space)))
        .optional()
        .paged(fields)
}

/// The cluster, and the broker of the field `id`.
fn chosen(visit: &mut Visit<'_>) -> Result<(ClusterDescription, ClusterBroker), Failure> {
    visit.fields.needed("id")?;
    let id: i32 = visit.fields.number("id")?.unwrap_or_default();
    let cluster = visit.admin.describe_cluster()?;
    let broker = cluster.brokers.iter().find(|broker| broker.id == id).cloned().ok_or_else(|| {
        Failure::new(Exit::Usage, format!("cannot show broker {id}"), "the cluster does not list this broker")
    })?;
    Ok((cluster, broker))
}

fn page(broker: &ClusterBroker, tab: &str, body: Markup) -> Page {
    let (id, (tone, word)) = (broker.id, state(Some(broker)));
    let tabs = [(format!("/broker?id={id}"), "Overview"), (format!("/broker/settings?id={id}"), "Settings")];
    Page::new(format!("Broker {id}"), body)
        .under("/brokers", "Brokers")
        .badge(tone, word)
        .tabs(&tabs, tab)
        .actions(ui::button(&format!("/timeline?broker={id}"), "Timeline"))
}

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let ((cluster, broker), sampled) = (chosen(visit)?, visit.sampled()?);
    let (topics, _) = split("", visit.admin.describe_topics(None)?, Str::to_string);
    let (mut directories, _) = visit.admin.describe_log_dirs_soon().unwrap_or_default();
    directories.retain(|id, _| *id == broker.id);
    let quorum = visit.admin.describe_quorum_soon().ok().flatten();
    let all = members(&cluster, quorum.as_ref(), &sampled.now.loads);
    let member = all.iter().find(|member| member.id == broker.id).expect("every broker is a member");
    let stats = [
        ("Address", address(&broker)),
        ("Leader of", ui::count(Some(member.load.leads))),
        ("In-sync replicas", in_sync(member)),
        ("Quorum role", quorum_role(member)),
    ];
    let own = directories.get(&broker.id).map_or(&[][..], Vec::as_slice);
    let body = html! {
        (ui::stats(&stats))
        (charts(visit, &sampled, Some(broker.id)))
        (ui::section("Log directories", &disks::table(&directories)))
        (ui::section("Replicas", &replicas(broker.id, &topics, own, visit.fields)))
    };
    Ok(page(&broker, "Overview", body))
}

fn replicas(
    broker: i32,
    topics: &BTreeMap<Str, DescribedTopic>,
    directories: &[LogDir],
    fields: &Fields,
) -> Markup {
    let all = topics
        .iter()
        .flat_map(|(name, topic)| topic.partitions.iter().map(move |(index, it)| (name, *index, it)));
    let mut replicas: Vec<_> = all.filter(|(.., partition)| partition.replicas.contains(&broker)).collect();
    replicas.sort_by_cached_key(|(name, ..)| topics[*name].is_internal);
    let size = |topic: &Str, partition: i32| {
        let name = TopicPartition { topic: topic.clone(), partition };
        directories.iter().find_map(|directory| Some(directory.replicas.get(&name)?.size))
    };
    Table::new("Replicas", replicas)
        .text("Topic", |(name, ..)| ui::topic_link(name))
        .by_text("topic", |(name, ..)| name.to_string())
        .text("Partition", |(_, index, _)| html! { (index) })
        .text("Role", |(.., it)| html! { (if it.leader == Some(broker) { "leader" } else { "follower" }) })
        .text("State", |(.., partition)| partition_state(partition))
        .optional()
        .number("Size", |(name, index, _)| ui::bytes(size(name, *index)))
        .by_number("size", |(name, index, _)| size(name, *index).map(|size| size as f64))
        .or_empty("This broker has no replicas", "")
        .paged(fields)
}

pub(crate) fn settings(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (_, broker) = chosen(visit)?;
    let id = broker.id.to_string();
    let resource = ConfigResource { kind: ConfigResourceType::Broker, name: id.as_str().into() };
    let body = match settings::describe(visit, resource) {
        Err(failure) => ui::failure(&failure),
        Ok(mut entries) => {
            let wanted = visit.fields.text("q").to_lowercase();
            entries.retain(|entry| entry.name.to_lowercase().contains(&wanted));
            entries.sort_by_key(|entry| (settings::is_default(entry), entry.name.clone()));
            html! {
                (Form::get("/broker/settings", visit.fields).hidden("id", &id).filter("Filter by name", "q").toolbar())
                (settings::table("Settings", &entries).or_empty("No matching settings", "").paged(visit.fields))
            }
        }
    };
    Ok(page(&broker, "Settings", body))
}
