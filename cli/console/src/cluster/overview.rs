//! The first page: health, throughput, nodes, the busiest topics, the largest lags and recent incidents.

use std::cmp::Reverse;

use klamm_cli_base::exit::Failure;

use klamm_cli_base::render::counted;
use klamm_client::admin::ClusterDescription;
use klamm_core::security::acl::Operation;
use maud::{Markup, html};

use super::{brokers, charts};
use crate::auth::Right;
use crate::sampler::{Sample, Sampled};
use crate::ui::{self, Page, Table, Tone, Unit};
use crate::{Visit, doctor, timeline};

/// The rows of each list on this page.
const ROWS: usize = 5;

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (sampled, cluster) = (visit.sampled()?, visit.admin.describe_cluster()?);
    // Last, because without a controller every later request would wait behind this one.
    let described = visit.admin.describe_quorum_soon();
    let (earlier, restarts) = (visit.session.sampler.earlier(), restarts());
    let findings = doctor::examine(
        visit,
        &cluster,
        described.as_ref().ok(),
        earlier.as_deref().unwrap_or(&sampled.now),
        &sampled.now,
    );
    let quorum = described.ok().flatten();
    let body = html! {
        (doctor::show(&findings))
        @if !restarts.is_empty() { (ui::note(&restarts.join(" "))) }
        (figures(&cluster, &sampled.now, quorum.as_ref().map(|quorum| quorum.leader)))
        @if !visit.may(Right::on_cluster(Operation::Describe)) {
            (ui::note("This page covers only the topics that you may describe. Disks and the quorum require Describe on the cluster."))
        }
        (charts(visit, &sampled, None))
        (ui::section("Nodes", &brokers::table(&cluster, quorum.as_ref(), &sampled, visit.fields)))
        div.columns {
            (ui::section_with("Busiest topics", &ui::link("/topics?sort=rate", "All topics"), &busiest(&sampled)))
            (ui::section_with("Largest consumer lag", &ui::link("/groups?sort=lag", "All groups"), &lagging(&sampled)))
        }
        (ui::section_with("Recent events", &ui::link("/timeline", "Full timeline"), &timeline::recent(visit, ROWS)))
    };
    let (tone, verdict) = if findings.iter().all(|finding| !finding.is_problem) {
        (Tone::Good, "healthy")
    } else {
        (Tone::Bad, "needs attention")
    };
    let id = html! { span.quiet.optional { "Cluster id " code { (ui::name(&cluster.cluster_id)) } } };
    Ok(Page::new("Cluster", body).badge(tone, verdict).actions(id))
}

fn figures(cluster: &ClusterDescription, sample: &Sample, controller: Option<i32>) -> Markup {
    let online = cluster.brokers.iter().filter(|broker| !broker.is_fenced).count();
    let topics =
        |is_internal: bool| sample.topics.values().filter(move |topic| topic.is_internal == is_internal);
    let partitions = |is_internal| topics(is_internal).map(|topic| topic.ills.partitions).sum::<usize>();
    let split = |own: usize, internal: usize| {
        html! { (ui::count(Some(own))) @if internal > 0 { small { " + " (ui::count(Some(internal))) " internal" } } }
    };
    ui::stats(&[
        (
            "Brokers online",
            html! { (online) small { " of " (online + doctor::unavailable(cluster, sample).len()) } },
        ),
        ("Topics", split(topics(false).count(), topics(true).count())),
        ("Partitions", split(partitions(false), partitions(true))),
        ("Groups", ui::count(Some(sample.groups.len()))),
        ("Active controller", controller.map_or_else(ui::unknown, |id| html! { "Node " (id) })),
    ])
}

fn busiest(sampled: &Sampled) -> Markup {
    let rate = |name: &str| sampled.rates().map(|rates| rates.topic(name).records);
    let mut topics: Vec<_> = sampled.now.topics.iter().filter(|(_, topic)| !topic.is_internal).collect();
    topics.sort_by_cached_key(|(name, topic)| {
        Reverse((rate(name).map(|it| it.ceil() as u64), topic.records()))
    });
    Table::new("Busiest topics", topics.into_iter().take(ROWS))
        .text("Topic", |(name, _)| ui::topic_link(name))
        .number("Records in", |(name, _)| {
            ui::trend(
                &sampled.rate_series(|rates| rates.topic(name).records),
                &Unit::PerSecond.show(rate(name)),
            )
        })
        .or_empty("No topics yet", "")
        .all()
}

fn lagging(sampled: &Sampled) -> Markup {
    let mut groups: Vec<_> = sampled.now.groups.iter().collect();
    groups.sort_by_cached_key(|(_, group)| Reverse(group.lag()));
    Table::new("Largest consumer lag", groups.into_iter().take(ROWS))
        .text("Group", |(id, _)| ui::group_link(id))
        .number("Lag", |(id, group)| ui::trend(&sampled.lag_series(id), &ui::count(group.lag())))
        .or_empty("No groups yet", "")
        .all()
}

fn restarts() -> Vec<String> {
    let restarted =
        klamm_net::services::all().into_iter().filter(|(_, health)| !health.is_down && health.failures > 0);
    restarted
        .map(|(name, health)| {
            format!("The service {name} was restarted after {}.", counted(health.failures, "failure"))
        })
        .collect()
}
