//! Clusters and plans in Cruise Control's JSON.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use klamm_common::types::BrokerId;
use klamm_java::Regex;
use serde_json::{Map, Value, json};

use crate::job::Report;
use crate::model::{Broker, BrokerLoad, Change, Model, Move, Partition, Replica, Totals};
use crate::planner::GoalResult;

pub(super) const MEGABYTE: u64 = 1 << 20;

fn rounded(value: f64) -> f64 {
    (value * 1_000.0).round() / 1_000.0
}

fn megabytes(bytes: u64) -> f64 {
    rounded(bytes as f64 / MEGABYTE as f64)
}

fn kilobytes(bytes: u64) -> f64 {
    rounded(bytes as f64 / 1_024.0)
}

fn percent(bytes: u64, capacity: Option<u64>) -> f64 {
    capacity.filter(|all| *all > 0).map_or(0.0, |all| rounded(100.0 * bytes as f64 / all as f64))
}

/// The figures of the brokers at these positions together. Rates are in KB per second.
fn figures(model: &Model, loads: &[BrokerLoad], positions: &[usize]) -> Value {
    let sum = |value: fn(&BrokerLoad) -> u64| positions.iter().map(|it| value(&loads[*it])).sum::<u64>();
    let limit = |value: fn(&Broker) -> Option<u64>| {
        positions.iter().map(|it| value(&model.brokers[*it])).sum::<Option<u64>>()
    };
    let first = &model.brokers[positions[0]];
    json!({
        "Host": &*first.host,
        "Rack": first.rack.as_deref().unwrap_or(&first.host),
        "Replicas": sum(|it| it.replicas),
        "Leaders": sum(|it| it.leaders),
        "DiskMB": megabytes(sum(|it| it.bytes)),
        "DiskPct": percent(sum(|it| it.bytes), limit(Broker::disk_capacity)),
        "DiskCapacityMB": megabytes(limit(Broker::disk_capacity).unwrap_or(0)),
        "CpuPct": 0.0,
        "LeaderNwInRate": kilobytes(sum(|it| it.leader_bytes_in)),
        "FollowerNwInRate": kilobytes(sum(|it| it.follower_bytes_in)),
        "NwOutRate": kilobytes(sum(|it| it.bytes_out)),
        "PnwOutRate": kilobytes(sum(|it| it.potential_bytes_out)),
        "NetworkInCapacity": kilobytes(limit(|it| it.inbound_capacity).unwrap_or(0)),
        "NetworkOutCapacity": kilobytes(limit(|it| it.outbound_capacity).unwrap_or(0)),
    })
}

pub(super) fn load(model: &Model) -> Value {
    let (loads, mut hosts) = (model.loads(), BTreeMap::<_, Vec<usize>>::new());
    let mut brokers = Vec::new();
    for (position, broker) in model.brokers.iter().enumerate() {
        hosts.entry(&broker.host).or_default().push(position);
        let state = match broker.disks.iter().any(|disk| disk.is_offline) {
            _ if !broker.is_online => "DEAD",
            true => "BAD_DISKS",
            false => "ALIVE",
        };
        let disks = broker.disks.iter().zip(&loads[position].disks).map(|(disk, (replicas, bytes))| {
            let figures = json!({"DiskMB": megabytes(*bytes), "DiskPct": percent(*bytes, disk.capacity), "NumReplicas": replicas});
            (disk.path.to_string(), figures)
        });
        let row = json!({"Broker": broker.id, "BrokerState": state, "Cordoned": broker.is_cordoned()});
        let row = merged(row, figures(model, &loads, &[position]));
        brokers.push(merged(row, json!({"DiskState": disks.collect::<Map<_, _>>()})));
    }
    json!({"brokers": brokers, "hosts": hosts.values().map(|all| figures(model, &loads, all)).collect::<Value>()})
}

pub(super) fn merged(mut object: Value, more: Value) -> Value {
    if let (Value::Object(fields), Value::Object(more)) = (&mut object, more) {
        fields.extend(more);
    }
    object
}

/// The partitions of the topics that match. A topic on which the pattern is too slow is left out.
fn matching<'a>(model: &'a Model, topic: Option<&'a Regex>) -> impl Iterator<Item = &'a Partition> + Clone {
    let topics = model.partitions.chunk_by(|a, b| a.topic == b.topic);
    let topics: Vec<_> =
        topics.filter(|it| topic.is_none_or(|topic| topic.matches(&it[0].topic).unwrap_or(false))).collect();
    topics.into_iter().flatten()
}

pub(super) fn partition_load(model: &Model, topic: Option<&Regex>, resource: &str, entries: usize) -> Value {
    let mut partitions: Vec<_> = matching(model, topic).collect();
    partitions.sort_by_key(|it| {
        Reverse(match resource {
            "nw_in" | "networkinbound" => it.bytes_in,
            "nw_out" | "networkoutbound" => it.bytes_out,
            _ => it.size,
        })
    });
    let record = |it: &Partition| {
        json!({
            "topic": &*it.topic,
            "partition": it.index,
            "leader": it.leader.unwrap_or(-1),
            "followers": brokers(it, |replica| Some(replica.broker) != it.leader),
            "cpu": 0.0,
            "disk": megabytes(it.size),
            "networkInbound": kilobytes(it.bytes_in),
            "networkOutbound": kilobytes(it.bytes_out),
        })
    };
    json!({"records": partitions.into_iter().take(entries).map(record).collect::<Value>()})
}

fn brokers(partition: &Partition, is_wanted: impl Fn(&Replica) -> bool) -> Vec<BrokerId> {
    partition.replicas.iter().filter(|replica| is_wanted(replica)).map(|replica| replica.broker).collect()
}

pub(super) fn cluster_state(model: &Model, topic: Option<&Regex>, is_verbose: bool) -> Value {
    let partitions = matching(model, topic);
    let count = |is_counted: fn(&Partition, &Replica) -> bool| {
        let mut counts: BTreeMap<_, u64> = model.brokers.iter().map(|broker| (broker.id, 0)).collect();
        for partition in partitions.clone() {
            let counted = partition.replicas.iter().filter(|replica| is_counted(partition, replica));
            counted.for_each(|replica| *counts.entry(replica.broker).or_default() += 1);
        }
        counts.into_iter().map(|(id, count)| (id.to_string(), count)).collect::<Value>()
    };
    let directories = |is_offline: bool| {
        let paths = |it: &Broker| {
            it.disks.iter().filter(|it| it.is_offline == is_offline).map(|it| &*it.path).collect::<Value>()
        };
        model.brokers.iter().map(|broker| (broker.id.to_string(), paths(broker))).collect::<Value>()
    };
    let in_sync = |it: &Partition| it.replicas.iter().filter(|replica| replica.is_in_sync).count();
    let list = |is_listed: &dyn Fn(&Partition) -> bool| {
        partitions.clone().filter(|it| is_listed(it)).map(partition_state).collect::<Value>()
    };
    let mut states = json!({
        "offline": list(&|it| it.leader.is_none()),
        "with-offline-replicas": list(&|it| it.replicas.iter().any(|replica| replica.is_offline)),
        "urp": list(&|it| in_sync(it) < it.replicas.len()),
        "under-min-isr": list(&|it| in_sync(it) < it.min_insync_replicas.unwrap_or(1).min(it.replicas.len())),
    });
    if is_verbose {
        states["other"] = list(&|it| it.leader.is_some() && in_sync(it) == it.replicas.len());
    }
    json!({
        "KafkaBrokerState": {
            "LeaderCountByBrokerId": count(|partition, it| partition.leader == Some(it.broker)),
            "ReplicaCountByBrokerId": count(|_, _| true),
            "OutOfSyncCountByBrokerId": count(|_, it| !it.is_in_sync),
            "OfflineReplicaCountByBrokerId": count(|_, it| it.is_offline),
            "OnlineLogDirsByBrokerId": directories(false),
            "OfflineLogDirsByBrokerId": directories(true),
        },
        "KafkaPartitionState": states,
    })
}

fn partition_state(it: &Partition) -> Value {
    json!({
        "topic": &*it.topic,
        "partition": it.index,
        "leader": it.leader.unwrap_or(-1),
        "replicas": it.brokers(),
        "in-sync": brokers(it, |replica| replica.is_in_sync),
        "out-of-sync": brokers(it, |replica| !replica.is_in_sync),
        "offline": brokers(it, |replica| replica.is_offline),
        "min-isr": it.min_insync_replicas,
    })
}

pub(super) fn summary(moves: &[Move]) -> Value {
    let totals = Totals::of(moves);
    json!({
        "numReplicaMovements": totals.reassignments,
        "dataToMoveMB": totals.bytes.div_ceil(MEGABYTE),
        "numIntraBrokerReplicaMovements": totals.disk_moves,
        "intraBrokerDataToMoveMB": totals.disk_bytes.div_ceil(MEGABYTE),
        "numLeaderMovements": totals.leader_moves,
        "bytesToMove": totals.bytes.saturating_add(totals.disk_bytes),
        "monitoredPartitionsPercentage": 100.0,
        "provisionStatus": "UNDECIDED",
        "provisionRecommendation": "",
    })
}

/// The share of the goals that hold, in percent. A hard goal counts one and a half times.
fn score(goals: &[GoalResult], holds: fn(&GoalResult) -> bool) -> f64 {
    let weight = |it: &GoalResult| if it.goal.is_hard() { 3 } else { 2 };
    let (held, all) = (goals.iter().filter(|it| holds(it)).map(weight).sum(), goals.iter().map(weight).sum());
    if held == all { 100.0 } else { percent(held, Some(all)) }
}

pub(super) fn plan(report: &Report, is_verbose: bool) -> Value {
    let (model, plan) = (&report.model, &report.plan);
    let scores = json!({
        "onDemandBalancednessScoreBefore": score(&plan.goals, |it| it.holds_before),
        "onDemandBalancednessScoreAfter": score(&plan.goals, |it| it.holds_after),
    });
    let mut body = json!({
        "summary": merged(summary(&plan.moves), scores),
        "goalSummary": plan.goals.iter().map(|it| json!({"goal": it.goal.name(), "status": it.status()})).collect::<Value>(),
        "warnings": plan.warnings,
        "executionStarted": report.execution.is_some(),
        "loadAfterOptimization": load(&model.after(&plan.moves)),
    });
    if is_verbose {
        body["loadBeforeOptimization"] = load(model);
        body["proposals"] = plan.moves.iter().map(proposal).collect();
    }
    body
}

pub(super) fn proposal(it: &Move) -> Value {
    let change = match &it.change {
        Change::Replicas { from, to, old_leader, .. } => {
            json!({"oldLeader": old_leader.unwrap_or(-1), "oldReplicas": from, "newReplicas": to})
        }
        Change::Disk { broker, from, to } => {
            json!({"oldLeader": -1, "oldReplicas": [broker], "newReplicas": [broker], "oldLogDir": &**from, "newLogDir": &**to})
        }
    };
    let name = json!({"topicPartition": {"topic": &*it.topic, "partition": it.partition}});
    merged(merged(name, change), json!({"bytesToMove": it.bytes(), "reason": &*it.reason}))
}
