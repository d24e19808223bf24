//! Unclean leader elections that lose as few records as possible.
//!
//! ElectLeaders cannot name a broker: the controller takes the first running replica. So the replicas are ordered by the completeness of
//! their logs for the election, and get their order back afterwards.

use std::collections::{BTreeMap, BTreeSet};

use klamm_client::admin::{ApiError, ElectionType};
use klamm_core::types::TopicPartition;

use super::offline::{self, Offline};
use crate::connection::{AdminSession, ClusterOptions};
use crate::exit::Failure;
use crate::logging::say;
use crate::render::joined;

type Results = BTreeMap<TopicPartition, Result<(), ApiError>>;

/// The partitions without a leader, among `wanted` or all. Fails unless every running broker has reported its replicas.
pub(super) fn assess(
    admin: &mut AdminSession,
    options: &ClusterOptions,
    wanted: Option<&BTreeSet<TopicPartition>>,
) -> Result<Vec<Offline>, Failure> {
    let topics = wanted.map(|wanted| BTreeSet::from_iter(wanted.iter().map(|name| name.topic.clone())));
    let topics = admin.describe_topics(topics.map(Vec::from_iter))?;
    let topics = topics.into_iter().filter_map(|(name, topic)| Some((name, topic.ok()?))).collect();

    let mut offline = offline::of(&topics, || admin.describe_log_dirs())?;
    offline.retain(|partition| wanted.is_none_or(|wanted| wanted.contains(partition.name())));
    offline::add_epochs(options, &mut offline)?;
    Ok(offline)
}

/// States what each election loses, and then elects the most complete replicas.
pub(in crate::commands) fn elect_uncleanly(
    admin: &mut AdminSession,
    options: &ClusterOptions,
    wanted: Option<BTreeSet<TopicPartition>>,
) -> Result<Results, Failure> {
    let offline = assess(admin, options, wanted.as_ref())?;
    offline.iter().for_each(|partition| say(&format!("{}: {}", partition.name(), partition.cost())));

    let orders: BTreeMap<_, _> = offline
        .iter()
        .filter_map(|partition| Some((partition.name().clone(), partition.new_order()?)))
        .collect();
    let originals = original_targets(admin, &offline, &orders)?;
    let mut refused = reassign(admin, &orders)?;

    // Without names, only the partitions whose loss was stated.
    let mut partitions =
        wanted.unwrap_or_else(|| offline.iter().map(|partition| partition.name().clone()).collect());
    partitions.retain(|name| !refused.contains_key(name));
    let elected = match partitions.is_empty() {
        true => Ok(Results::new()),
        false => admin.elect_leaders(ElectionType::Unclean, Some(partitions)),
    };

    // If the outcome is unknown, the election may still happen, and needs the new order.
    let mut results = elected.inspect_err(|_| warn_of_orders(originals.iter()))?;
    let unrestored = reassign(admin, &originals).inspect_err(|_| warn_of_orders(originals.iter()))?;
    warn_of_orders(
        originals.iter().filter(|(name, _)| unrestored.contains_key(name) && !refused.contains_key(name)),
    );
    results.append(&mut refused);
    Ok(results)
}

/// The replicas that the reordered partitions had, or the target of their reassignment in progress.
fn original_targets(
    admin: &mut AdminSession,
    offline: &[Offline],
    orders: &BTreeMap<TopicPartition, Vec<i32>>,
) -> Result<BTreeMap<TopicPartition, Vec<i32>>, Failure> {
    if orders.is_empty() {
        return Ok(BTreeMap::new());
    }
    let moving = admin.list_reassignments(Some(orders.keys().cloned().collect()))?;
    let target = |partition: &Offline| {
        let removing = moving.get(partition.name()).map_or(&[][..], |moving| &moving.removing);
        (partition.name().clone(), partition.brokers().filter(|id| !removing.contains(id)).collect())
    };
    Ok(offline.iter().filter(|partition| orders.contains_key(partition.name())).map(target).collect())
}

/// Returns the partitions that the controller has refused.
fn reassign(
    admin: &mut AdminSession,
    targets: &BTreeMap<TopicPartition, Vec<i32>>,
) -> Result<Results, Failure> {
    if targets.is_empty() {
        return Ok(Results::new());
    }
    let targets = targets.iter().map(|(name, brokers)| (name.clone(), Some(brokers.clone())));
    let mut results = admin.reassign(targets.collect(), true)?;
    results.retain(|_, result| result.is_err());
    Ok(results)
}

fn warn_of_orders<'a>(originals: impl Iterator<Item = (&'a TopicPartition, &'a Vec<i32>)>) {
    for (name, brokers) in originals {
        say(&format!(
            "warning: the replicas of {name} may still be reordered; once it has a leader, run \
             `klamm cluster reassign {}:{} --to {} --replication-factor {}`",
            name.topic,
            name.partition,
            joined(brokers),
            brokers.len()
        ));
    }
}
