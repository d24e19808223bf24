//! The first page: health, throughput, nodes, the busiest topics, the largest lags and recent incidents.

use std::cmp::Reverse;

use klamm_cli_base::exit::Failure;
use klamm_cli_base::health::quorum_warnings;
use klamm_cli_base::render::counted;
use klamm_client::admin::ClusterDescription;
use klamm_core::security::acl::Operation;
use maud::{Markup, html};

use super::{brokers, charts};
use crate::auth::Right;
use crate::sampler::{Sample, Sampled};
use crate::ui::{self, Page, Table, Tone, Unit};
use crate::{Visit, timeline};

/// The rows of each list on this page.
const ROWS: usize = 5;
const NO_CONTROLLER: &str = "No active controller: the cluster cannot be changed, and this page shows the broker's last known \
                             state. A majority of the voters must be running and able to reach each other.";

pub(crate) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let (sampled, cluster) = (visit.sampled()?, visit.admin.describe_cluster()?);
    // Last, because without a controller every later request would wait behind this one.
    let described = visit.admin.describe_quorum_soon();
    let has_controller = !matches!(described, Ok(None));
    let quorum = described.ok().flatten();
    let mut problems = problems(&sampled.now, unavailable(&cluster, &sampled.now));
    problems.extend(quorum.iter().flat_map(quorum_warnings));
    let (outages, restarts) = service_failures();
    problems.extend(outages);
    if !has_controller {
        problems.insert(0, NO_CONTROLLER.to_owned());
    }
    let body = html! {
        @if !problems.is_empty() { (ui::notice(Tone::Bad, &html! { (problems.join(" ")) })) }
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
    let (tone, verdict) =
        if problems.is_empty() { (Tone::Good, "healthy") } else { (Tone::Bad, "needs attention") };
    let id = html! { span.quiet.optional { "Cluster id " code { (ui::name(&cluster.cluster_id)) } } };
    Ok(Page::new("Cluster", body).badge(tone, verdict).actions(id))
}

/// Sentences about the services of this process: those that are down, and those that have recovered.
fn service_failures() -> (Vec<String>, Vec<String>) {
    let (mut outages, mut restarts) = (Vec::new(), Vec::new());
    for (name, health) in klamm_net::services::all() {
        if health.is_down {
            outages.push(format!("The service {name} is down; the log has the cause."));
        } else if health.failures > 0 {
            restarts.push(format!(
                "The service {name} was restarted after {}.",
                counted(health.failures, "failure")
            ));
        }
    }
    (outages, restarts)
}

/// Brokers that are fenced. Kafka before 4.0 does not list those, but they still have replicas.
fn unavailable(cluster: &ClusterDescription, sample: &Sample) -> usize {
    let unlisted = sample.loads.keys().filter(|id| cluster.brokers.iter().all(|broker| broker.id != **id));
    cluster.brokers.iter().filter(|broker| broker.is_fenced).count() + unlisted.count()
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
        ("Brokers online", html! { (online) small { " of " (online + unavailable(cluster, sample)) } }),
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

/// What needs an operator, one sentence each.
fn problems(sample: &Sample, fenced: usize) -> Vec<String> {
    let ills = || sample.topics.values().map(|topic| &topic.ills);
    let all = [
        (ills().map(|it| it.without_leader).sum(), "partition is offline", "partitions are offline"),
        (fenced, "broker is fenced", "brokers are fenced"),
        (
            ills().map(|it| it.under_replicated).sum(),
            "partition is under-replicated",
            "partitions are under-replicated",
        ),
        (
            sample.disks.values().map(|it| it.failed).sum(),
            "log directory has failed",
            "log directories have failed",
        ),
    ];
    let present = all.into_iter().filter(|(count, ..)| *count > 0);
    present
        .map(|(count, one, several)| format!("{count} {}.", if count == 1 { one } else { several }))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_are_stated_in_sentences() {
        let mut sample = Sample::default();
        sample.topics.entry("t".into()).or_default().ills.not_preferred = 2;
        assert!(problems(&sample, 0).is_empty());
        let ills = &mut sample.topics.entry("u".into()).or_default().ills;
        (ills.without_leader, ills.under_replicated) = (1, 3);
        assert_eq!(
            problems(&sample, 1),
            ["1 partition is offline.", "1 broker is fenced.", "3 partitions are under-replicated."]
        );
    }
}
