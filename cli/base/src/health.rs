//! Whether a cluster is well, in numbers of partitions.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{
    ClusterBroker, ClusterDescription, DescribedPartition, DescribedTopic, QuorumDescription, QuorumReplica,
};
use klamm_client::operations::quorum::{current_replica, leader_time_ms, replacement, voter};
use klamm_wire::Str;

use crate::render::counted;

/// What a broker does, in numbers of partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// Led by it.
    pub leads: usize,
    /// Of which it has a replica.
    pub replicas: usize,
    /// Of which it has one in sync.
    pub in_sync: usize,
}

/// Partitions that are not as they should be.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ills {
    /// All of them.
    pub partitions: usize,
    /// Nobody can read or write these.
    pub without_leader: usize,
    /// A replica of these is not in sync.
    pub under_replicated: usize,
    /// Another broker than the first of their replicas leads these.
    pub not_preferred: usize,
}

/// What each broker does, and what is not as it should be.
pub fn sum(topics: &BTreeMap<Str, DescribedTopic>) -> (BTreeMap<i32, Load>, Ills) {
    let mut loads: BTreeMap<i32, Load> = BTreeMap::new();
    for partition in topics.values().flat_map(|topic| topic.partitions.values()) {
        if let Some(leader) = partition.leader {
            loads.entry(leader).or_default().leads += 1;
        }
        for broker in &partition.replicas {
            loads.entry(*broker).or_default().replicas += 1;
        }
        for broker in &partition.isr {
            loads.entry(*broker).or_default().in_sync += 1;
        }
    }
    (loads, Ills::of(topics.values().flat_map(|topic| topic.partitions.values())))
}

/// A node of the cluster.
pub struct Member<'a> {
    /// Its id.
    pub id: i32,
    /// `None` for a controller without clients.
    pub broker: Option<&'a ClusterBroker>,
    /// What it does.
    pub load: Load,
    /// What it is in the quorum, if it is known there.
    pub role: Option<&'static str>,
    /// How far its metadata log is behind.
    pub lag: Option<i64>,
}

/// All nodes, ordered by id.
pub fn members<'a>(
    cluster: &'a ClusterDescription,
    quorum: Option<&QuorumDescription>,
    loads: &BTreeMap<i32, Load>,
) -> Vec<Member<'a>> {
    // The leader lists an observer for minutes after its last fetch, even if the node has been removed.
    let replicas = quorum.into_iter().flat_map(|quorum| {
        let since_ms = leader_time_ms(quorum) - SILENT_MS;
        quorum.voters.iter().chain(quorum.observers.iter().filter(move |it| it.last_fetch_ms >= since_ms))
    });
    let brokers: BTreeMap<i32, &ClusterBroker> =
        cluster.brokers.iter().map(|broker| (broker.id, broker)).collect();
    let ids: BTreeSet<i32> = brokers.keys().copied().chain(replicas.map(|replica| replica.id)).collect();
    let member = |id: i32| {
        let known = quorum.and_then(|quorum| Some((quorum, current_replica(quorum, id)?)));
        Member {
            id,
            broker: brokers.get(&id).copied(),
            load: loads.get(&id).copied().unwrap_or_default(),
            role: known.map(|(quorum, _)| role(quorum, id)),
            lag: known.and_then(|(quorum, replica)| lag(quorum, replica)),
        }
    };
    ids.into_iter().map(member).collect()
}

/// How far a replica of the metadata log is behind its leader.
pub fn lag(quorum: &QuorumDescription, replica: &QuorumReplica) -> Option<i64> {
    let leader = quorum.voters.iter().find(|voter| voter.id == quorum.leader)?;
    (replica.log_end_offset >= 0).then(|| (leader.log_end_offset - replica.log_end_offset).max(0))
}

/// What a node is in the quorum.
fn role(quorum: &QuorumDescription, id: i32) -> &'static str {
    if quorum.leader == id {
        "leader"
    } else if voter(quorum, id).is_some() && replacement(quorum, id).is_none() {
        "voter"
    } else {
        "observer"
    }
}

/// A node that has not fetched for this long counts as down. Running nodes fetch twice a second.
const SILENT_MS: i64 = 5_000;

/// One sentence for each voter that cannot vote, with the remedy.
pub fn quorum_warnings(quorum: &QuorumDescription) -> Vec<String> {
    let warning = |voter: &QuorumReplica| {
        let id = voter.id;
        let silent_ms = leader_time_ms(quorum) - voter.last_fetch_ms;
        if replacement(quorum, id).is_some() {
            Some(format!(
                "Node {id} has a new disk and cannot vote. Run `klamm cluster replace-controller {id}`."
            ))
        } else if voter.last_fetch_ms < 0 {
            Some(format!("Voter {id} has not fetched from the active controller. Check that it is running."))
        } else if silent_ms > SILENT_MS {
            Some(format!("Voter {id} has not fetched for {} s. Check that it is running.", silent_ms / 1000))
        } else {
            None
        }
    };
    quorum.voters.iter().filter(|voter| voter.id != quorum.leader).filter_map(warning).collect()
}

impl Ills {
    /// What is wrong with these partitions.
    pub fn of<'a>(partitions: impl Iterator<Item = &'a DescribedPartition>) -> Self {
        let mut ills = Self::default();
        for DescribedPartition { leader, replicas, isr, .. } in partitions {
            ills.partitions += 1;
            ills.without_leader += usize::from(leader.is_none());
            ills.under_replicated += usize::from(isr.len() < replicas.len());
            ills.not_preferred += usize::from(leader.is_some() && replicas.first() != leader.as_ref());
        }
        ills
    }

    /// One line about all partitions.
    pub fn words(&self) -> String {
        let mut said = vec![counted(u32::try_from(self.partitions).unwrap_or(u32::MAX), "partition")];
        let mut ill = |count: usize, what: &str| {
            if count > 0 {
                said.push(format!("{count} {what}"));
            }
        };
        ill(self.without_leader, "without a leader");
        ill(self.under_replicated, "under-replicated");
        ill(self.not_preferred, "not led by the preferred replica");
        if said.len() == 1 {
            said.push("all in sync".to_owned());
        }
        said.join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what is wrong is counted, and what is right is called so.
    #[test]
    fn ills_are_counted_by_kind() {
        let partition = |leader, isr: &[i32]| DescribedPartition {
            leader,
            replicas: vec![1, 2, 3],
            isr: isr.to_vec(),
            ..DescribedPartition::default()
        };
        let topic = |partitions: Vec<DescribedPartition>| {
            let partitions = (0..).zip(partitions).collect();
            BTreeMap::from([(Str::from("t"), DescribedTopic { partitions, ..DescribedTopic::default() })])
        };
        let (loads, ills) = sum(&topic(vec![partition(Some(1), &[1, 2, 3])]));
        assert_eq!(ills.words(), "1 partition, all in sync");
        assert_eq!(loads[&1], Load { leads: 1, replicas: 1, in_sync: 1 });
        let (loads, ills) = sum(&topic(vec![partition(Some(2), &[2, 3]), partition(None, &[])]));
        assert_eq!(
            ills.words(),
            "2 partitions, 1 without a leader, 2 under-replicated, 1 not led by the preferred replica"
        );
        assert_eq!(loads[&1], Load { leads: 0, replicas: 2, in_sync: 0 });
    }
}
