//! The cluster: is all well, who does what, and what has happened last.

use std::collections::BTreeMap;

use klamm_client::admin::{ClusterDescription, FeatureDescription, LogDir, QuorumDescription};
use klamm_core::security::acl::Operation;
use klamm_reports::html::{Cell, Page};
use klamm_wire::{ErrorCode, Str};

use super::rights::Right;
use super::{Visit, shown, timeline};
use klamm_cli_base::connection::split;
use klamm_cli_base::exit::Failure;
use klamm_cli_base::health::{Ills, Load, Member, members, quorum_warnings, sum};
use klamm_cli_base::render::human_bytes;

/// So many of the last moments are shown here.
const MOMENTS: usize = 8;

pub(super) fn show(visit: &mut Visit<'_>) -> Result<Page, Failure> {
    let cluster = visit.admin.describe_cluster()?;
    let (topics, _) = split("", visit.admin.describe_topics(None)?, Str::to_string);
    let (loads, ills) = sum(&topics);
    // Whoever may not see disks or the quorum sees the rest.
    let (directories, _) = visit.admin.describe_log_dirs_soon().unwrap_or_default();
    let away = cluster.brokers.iter().filter(|broker| broker.is_fenced).count();
    let features = visit.admin.describe_features().ok();
    // Last of all: without a controller, nobody answers, and whoever asks something else has to wait behind it.
    let told = visit.admin.describe_quorum_soon();
    let has_controller = !matches!(told, Ok(None));
    let quorum = told.ok().flatten();
    let mut troubles = troubles(&ills, away, &directories);
    troubles.extend(quorum.iter().flat_map(quorum_warnings));
    if !has_controller {
        let what = "No active controller: the cluster cannot be changed, and this page shows the \
             broker's last known state. A majority of the voters must be running and able to \
             reach each other.";
        troubles.insert(0, what.to_owned());
    }
    let mut page = match troubles.is_empty() {
        true => Page::judged("Cluster", true, "✓ healthy", &ills.words()),
        false => Page::judged("Cluster", false, "✗ needs attention", &troubles.join(" ")),
    };
    let mut facts = vec![
        ("Brokers".to_owned(), brokers(cluster.brokers.len(), away)),
        ("Topics".to_owned(), topics.values().filter(|topic| !topic.is_internal).count().to_string()),
        ("Partitions".to_owned(), ills.partitions.to_string()),
    ];
    if let Some(quorum) = &quorum {
        facts.push(("Active controller".to_owned(), format!("node {}", quorum.leader)));
        facts.push(("Metadata offset".to_owned(), quorum.high_watermark.to_string()));
    }
    facts.push(("Cluster id".to_owned(), cluster.cluster_id.to_string()));
    page.facts(&facts);
    if !visit.may(Right::on_cluster(Operation::Describe)) {
        page.paragraph("This page covers only the topics that you may describe. Disks and the quorum require Describe on the cluster.");
    }
    page.section("Nodes");
    nodes(&mut page, &cluster, quorum.as_ref(), &loads, &directories);
    page.section("Recent events");
    let moments = timeline::newest(visit, "", MOMENTS);
    timeline::table(&mut page, &moments);
    page.raw("<p><a href=\"/timeline\">Full timeline</a></p>");
    features.iter().for_each(|known| self::features(&mut page, known));
    Ok(page)
}

/// How many serve.
fn brokers(all: usize, away: usize) -> String {
    if away == 0 { all.to_string() } else { format!("{} of {all} online", all - away) }
}

/// What somebody has to do something about, one sentence each.
fn troubles(ills: &Ills, away: usize, directories: &BTreeMap<i32, Vec<LogDir>>) -> Vec<String> {
    let mut troubles = Vec::new();
    let mut tell = |count: usize, one: &str, several: &str| match count {
        0 => {}
        1 => troubles.push(format!("1 {one}.")),
        count => troubles.push(format!("{count} {several}.")),
    };
    tell(ills.without_leader, "partition is offline", "partitions are offline");
    tell(away, "broker is fenced", "brokers are fenced");
    tell(ills.under_replicated, "partition is under-replicated", "partitions are under-replicated");
    let failed =
        directories.values().flatten().filter(|directory| directory.error != ErrorCode::NONE).count();
    tell(failed, "log directory has failed", "log directories have failed");
    troubles
}

fn nodes(
    page: &mut Page,
    cluster: &ClusterDescription,
    quorum: Option<&QuorumDescription>,
    loads: &BTreeMap<i32, Load>,
    directories: &BTreeMap<i32, Vec<LogDir>>,
) {
    let rows = members(cluster, quorum, loads).into_iter().map(|member| {
        let Member { id, broker, load, role, lag } = member;
        let state = match broker {
            Some(broker) if broker.is_fenced => "<strong class=\"bad\">fenced</strong>",
            Some(_) => "online",
            None => "controller only",
        };
        let place = role.unwrap_or_default();
        let place = match lag.filter(|lag| *lag > 0) {
            Some(lag) => format!("{place}, lag {lag}"),
            None => place.to_owned(),
        };
        let address = broker.map_or_else(String::new, |broker| format!("{}:{}", broker.host, broker.port));
        vec![
            Cell::Number(u64::try_from(id).unwrap_or_default()),
            Cell::Html(shown::name(&address)),
            Cell::Html(shown::name(broker.and_then(|broker| broker.rack.as_deref()).unwrap_or_default())),
            Cell::Html(state.to_owned()),
            Cell::Number(load.leads as u64),
            Cell::Text(format!("{} of {}", load.in_sync, load.replicas)),
            Cell::Html(format!("<span class=\"tight\">{}</span>", disk(directories.get(&id)))),
            Cell::Text(place),
        ]
    });
    let headings =
        ["node", "address", "rack", "state", "leader of", "in-sync replicas", "disk", "quorum role"];
    page.table(&headings, rows);
}

/// What the logs of a broker take, and what is left.
fn disk(directories: Option<&Vec<LogDir>>) -> String {
    let Some(directories) = directories else { return String::new() };
    let size =
        |directory: &LogDir| directory.replicas.values().map(|replica| replica.size.max(0)).sum::<i64>();
    let used: i64 = directories.iter().map(size).sum();
    let free = directories.iter().map(|directory| directory.usable_bytes).min().filter(|free| *free >= 0);
    let human = |bytes: i64| human_bytes(bytes.unsigned_abs());
    match free {
        Some(free) => format!("{}, {} free", human(used), human(free)),
        None => human(used),
    }
}

fn features(page: &mut Page, features: &FeatureDescription) {
    let line = |(name, (low, high)): (&Str, &(i16, i16))| {
        let level = features.finalized.get(name).copied().unwrap_or_default();
        format!("{name}: level {level} (this broker supports {low} to {high})")
    };
    let lines: Vec<String> = features.supported.iter().map(line).collect();
    page.folded("Features", &lines.join("\n"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_needs_somebody_is_told_in_sentences() {
        let ills = Ills { partitions: 9, without_leader: 1, under_replicated: 3, not_preferred: 2 };
        let told = troubles(&ills, 1, &BTreeMap::new());
        assert_eq!(
            told,
            ["1 partition is offline.", "1 broker is fenced.", "3 partitions are under-replicated."]
        );
        assert!(troubles(&Ills { partitions: 9, ..Ills::default() }, 0, &BTreeMap::new()).is_empty());
    }
}
