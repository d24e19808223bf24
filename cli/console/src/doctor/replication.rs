//! The quorum, brokers, replicas and disks.

use klamm_cli_base::health::{Ills, quorum_warnings};
use klamm_client::admin::{ClusterDescription, QuorumDescription};

use super::{Finding, named};
use crate::sampler::Sample;

const FREE_PERCENT_MIN: u64 = 10;

/// The brokers that are fenced, or have replicas but are not listed.
pub(crate) fn unavailable(cluster: &ClusterDescription, sample: &Sample) -> Vec<i32> {
    let unlisted =
        sample.loads.keys().copied().filter(|id| cluster.brokers.iter().all(|broker| broker.id != *id));
    cluster.brokers.iter().filter(|broker| broker.is_fenced).map(|broker| broker.id).chain(unlisted).collect()
}

pub(super) fn examine(
    cluster: &ClusterDescription,
    quorum: Option<&Option<QuorumDescription>>,
    sample: &Sample,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    if matches!(quorum, Some(None)) {
        let what =
            "No active controller: the cluster cannot be changed, and this is the broker's last known state.";
        findings.push(Finding::problem(
            "no-controller",
            what,
            "A majority of the voters must be running and able to reach each other.",
        ));
    }

    let partitions = |of: fn(&Ills) -> usize| {
        let topics = sample.topics.iter().filter(|(_, topic)| of(&topic.ills) > 0);
        (
            topics.clone().map(|(_, topic)| of(&topic.ills)).sum(),
            named(topics.map(|(name, _)| name)).unwrap_or_default(),
        )
    };
    let mut add = |check, count: usize, [one, several]: [&str; 2], next: String| {
        findings.extend((count > 0).then(|| {
            Finding::problem(check, format!("{count} {}.", if count == 1 { one } else { several }), next)
        }));
    };

    let (count, topics) = partitions(|ills| ills.without_leader);
    add(
        "offline",
        count,
        ["partition is offline", "partitions are offline"],
        format!(
            "No in-sync replica is available in {topics}. Start the brokers that `klamm topic describe` names."
        ),
    );
    let down = unavailable(cluster, sample);
    add(
        "broker-down",
        down.len(),
        ["broker is fenced", "brokers are fenced"],
        format!(
            "Start broker {}, or check that it reaches the controllers.",
            named(&down).unwrap_or_default()
        ),
    );
    let (count, topics) = partitions(|ills| ills.under_replicated);
    let behind =
        named(sample.loads.iter().filter(|(_, load)| load.in_sync < load.replicas).map(|(id, _)| id))
            .unwrap_or_default();
    add(
        "under-replicated",
        count,
        ["partition is under-replicated", "partitions are under-replicated"],
        format!(
            "Broker {behind} is behind in {topics}. If it is running, check its disk, network and replication throttle."
        ),
    );
    for (id, disk) in &sample.disks {
        add(
            "disk-failed",
            disk.failed,
            ["log directory has failed", "log directories have failed"],
            format!("Repair the disk of broker {id}, which `klamm cluster log-dirs` names, and restart it."),
        );
    }

    findings.extend(
        quorum
            .into_iter()
            .flatten()
            .flat_map(quorum_warnings)
            .map(|warning| Finding::problem("voter", warning, "")),
    );
    findings.extend(full_disks(sample));
    findings
}

fn full_disks(sample: &Sample) -> impl Iterator<Item = Finding> {
    sample.disks.iter().filter_map(|(id, disk)| {
        let free = disk
            .space
            .map(|(free, total)| free.saturating_mul(100) / total)
            .filter(|free| *free < FREE_PERCENT_MIN)?;
        let largest = sample
            .topics
            .iter()
            .max_by_key(|(_, topic)| topic.bytes)
            .map(|(name, _)| format!(", or shorten the retention of {name}, the largest topic"));
        Some(Finding::warning(
            "disk-full",
            format!("A disk of broker {id} has only {free} % free."),
            format!("Add space{}.", largest.unwrap_or_default()),
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::Disk;

    #[test]
    fn problems_are_stated_in_sentences() {
        let found = |sample: &Sample| {
            examine(&ClusterDescription::default(), None, sample)
                .into_iter()
                .map(|finding| finding.what)
                .collect::<Vec<_>>()
        };
        let mut sample = Sample::default();
        sample.topics.entry("t".into()).or_default().ills.not_preferred = 2;
        assert!(found(&sample).is_empty());

        let ills = &mut sample.topics.entry("u".into()).or_default().ills;
        (ills.without_leader, ills.under_replicated) = (1, 3);
        sample.loads.entry(3).or_default();
        sample.disks.insert(1, Disk { used: 0, space: Some((4, 100)), failed: 1 });
        let expected = [
            "1 partition is offline.",
            "1 broker is fenced.",
            "3 partitions are under-replicated.",
            "1 log directory has failed.",
            "A disk of broker 1 has only 4 % free.",
        ];
        assert_eq!(found(&sample), expected);
    }
}
