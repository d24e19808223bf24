//! Replication settings that risk data or availability, for `klamm cluster status`.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{
    ClusterBroker, ConfigResource, ConfigResourceType, DescribedTopic, QuorumDescription,
};
use klamm_client::operations::quorum::current_replica;
use klamm_wire::Str;

use super::state::{self, Topics};
use crate::connection::AdminSession;
use crate::render::counted;
use crate::topic_configs;

/// What a topic risks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Risk {
    SingleReplica,
    MinIsrOne,
    NoSpareReplica,
    UncleanElection,
    SingleRack,
}

impl Risk {
    fn describe(self, topics: &[&Str]) -> String {
        let (setting, advice) = match self {
            Self::SingleReplica => (
                "Replication factor 1",
                "One failed broker makes these partitions unavailable. Add replicas with `klamm cluster reassign`",
            ),
            Self::MinIsrOne => (
                "min.insync.replicas=1",
                "One failed broker can lose acknowledged records. Use 3 replicas and min.insync.replicas=2",
            ),
            Self::NoSpareReplica => (
                "min.insync.replicas is not below the replication factor",
                "Writes with acks=all fail while one broker is down",
            ),
            Self::UncleanElection => {
                ("unclean.leader.election.enable=true", "A leader change can lose acknowledged records")
            }
            Self::SingleRack => {
                ("All replicas of a partition are in one rack", "Run `klamm cluster balance --execute`")
            }
        };
        let names = state::shortened(topics.iter().map(ToString::to_string).collect());
        format!("{setting} for {} ({names}). {advice}.", counted(topics.len(), "topic"))
    }
}

/// `config` is `min.insync.replicas` and `unclean.leader.election.enable`, where the user may read them.
fn risks_of(
    topic: &DescribedTopic,
    config: Option<&[Option<Str>; 2]>,
    racks: &BTreeMap<i32, &Str>,
) -> Vec<Risk> {
    let factor = topic.partitions.values().map(|it| it.replicas.len()).min().unwrap_or(0);
    if factor <= 1 {
        return vec![Risk::SingleReplica];
    }
    let min_isr: Option<usize> = config.and_then(|[value, _]| value.as_ref()?.parse().ok());
    let is_unclean = config.is_some_and(|[_, value]| value.as_deref() == Some("true"));
    let in_one_rack = |replicas: &[i32]| {
        racks.get(&replicas[0]).is_some_and(|first| {
            replicas.iter().all(|id| racks.get(id) == Some(first)) && racks.values().any(|rack| rack != first)
        })
    };
    let checks = [
        (min_isr == Some(1), Risk::MinIsrOne),
        (min_isr.is_some_and(|min| min >= factor), Risk::NoSpareReplica),
        (is_unclean, Risk::UncleanElection),
        (topic.partitions.values().any(|it| in_one_rack(&it.replicas)), Risk::SingleRack),
    ];
    checks.into_iter().filter(|(holds, _)| *holds).map(|(_, risk)| risk).collect()
}

/// One message for each risk. Settings that the user may not read are skipped. A single broker has no choice, and gets none.
pub(super) fn find(
    admin: &mut AdminSession,
    brokers: &[ClusterBroker],
    quorum: &QuorumDescription,
    topics: &Topics,
) -> Vec<String> {
    let replicas: BTreeSet<i32> =
        state::partitions(topics).flat_map(|(_, it)| &it.replicas).copied().collect();
    let unregistered = replicas.into_iter().filter(|id| brokers.iter().all(|broker| broker.id != *id));
    let mut warnings: Vec<String> = unregistered
        .map(|id| {
            format!("Broker {id} is not registered but has replicas. Run `klamm cluster decommission {id}`.")
        })
        .collect();
    if brokers.len() < 2 {
        return warnings;
    }
    if let voters @ ..3 = quorum.voters.len() {
        let voters = counted(voters, "voter");
        warnings.push(format!("The controller quorum has {voters} and tolerates no failure. Use 3 or 5."));
    }
    let keys = ["min.insync.replicas", "unclean.leader.election.enable"];
    let configs = topic_configs::read(admin, topics.keys(), keys).unwrap_or_default();
    let racks = brokers.iter().filter_map(|broker| Some((broker.id, broker.rack.as_ref()?))).collect();
    let mut affected: BTreeMap<Risk, Vec<&Str>> = BTreeMap::new();
    for (name, topic) in topics {
        for risk in risks_of(topic, configs.get(name), &racks) {
            affected.entry(risk).or_default().push(name);
        }
    }
    warnings.extend(affected.iter().map(|(risk, topics)| risk.describe(topics)));
    warnings.extend(defaults(admin, brokers, quorum));
    warnings
}

/// Risky defaults for new topics, as the broker that was seen last has them.
fn defaults(
    admin: &mut AdminSession,
    brokers: &[ClusterBroker],
    quorum: &QuorumDescription,
) -> Option<String> {
    let last_fetch = |broker: &&ClusterBroker| current_replica(quorum, broker.id).map(|it| it.last_fetch_ms);
    let broker = brokers.iter().filter(|broker| !broker.is_fenced).max_by_key(last_fetch)?;
    let resource = ConfigResource { kind: ConfigResourceType::Broker, name: broker.id.to_string().into() };
    let entries = admin.describe_configs_soon(vec![resource]).ok()?.into_values().next()?.ok()?;
    let is_one = |key: &&str| topic_configs::value(&entries, key).as_deref() == Some("1");
    let keys = ["default.replication.factor", "min.insync.replicas"];
    let risky: Vec<String> = keys.into_iter().filter(is_one).map(|key| format!("{key}=1")).collect();
    (!risky.is_empty()).then(|| {
        format!(
            "New topics get {}. With three or more brokers, use default.replication.factor=3 and min.insync.replicas=2.",
            risky.join(" and ")
        )
    })
}

#[cfg(test)]
mod tests {
    use klamm_client::admin::DescribedPartition;

    use super::*;

    /// Goal: the recommended settings raise no warning, and each risky one raises its own.
    #[test]
    fn each_risky_setting_is_found() {
        let (a, b) = (Str::from("a"), Str::from("b"));
        let racks = BTreeMap::from([(1, &a), (2, &b), (3, &a), (4, &a)]);
        let risks = |replicas: &[i32], min_isr: &str, unclean: &str| {
            let partition =
                DescribedPartition { replicas: replicas.to_vec(), ..DescribedPartition::default() };
            let topic = DescribedTopic { partitions: [(0, partition)].into(), ..DescribedTopic::default() };
            risks_of(&topic, Some(&[Some(min_isr.into()), Some(unclean.into())]), &racks)
        };
        assert_eq!(risks(&[1, 2, 3], "2", "false"), []);
        assert_eq!(risks(&[1], "1", "false"), [Risk::SingleReplica]);
        assert_eq!(risks(&[1, 2, 3], "1", "true"), [Risk::MinIsrOne, Risk::UncleanElection]);
        assert_eq!(risks(&[1, 2], "2", "false"), [Risk::NoSpareReplica]);
        assert_eq!(risks(&[1, 3, 4], "2", "false"), [Risk::SingleRack]);
    }
}
