//! `klamm cluster elect` and `klamm cluster reassign`: who leads partitions, and who holds them.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use klamm_client::admin::{ApiError, ElectionType, Reassignment};
use klamm_core::types::TopicPartition;
use klamm_wire::{ErrorCode, Str};
use serde_json::{Value, json};

use super::offline::{self, Offline};
use super::{moves, unclean};
use crate::connection::{AdminSession, ClusterOptions, split, split_named};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::render::{counted, joined, print_json, print_line, print_table};
use crate::throttling;

/// Elects leaders.
#[derive(Debug, Args)]
pub(super) struct Elect {
    /// Topics, or single partitions as TOPIC:PARTITION; all topics if none is given
    names: Vec<String>,
    /// If no in-sync or eligible replica is available, elect the most complete other one; this can lose records
    #[arg(long)]
    unclean: bool,
    /// Show the offline partitions and the records that an election would lose; change nothing
    #[arg(long, requires = "unclean")]
    dry_run: bool,
}

/// Moves partitions to other brokers.
#[derive(Debug, Args)]
pub(super) struct Reassign {
    /// Topics, or single partitions as TOPIC:PARTITION; --list and --cancel default to all reassignments in progress
    names: Vec<String>,
    /// The destination brokers, with the preferred leader first. For several partitions, the list is rotated to spread
    /// the leaders
    #[arg(long, value_name = "BROKER,...", value_delimiter = ',', conflicts_with_all = ["list", "cancel"])]
    to: Vec<i32>,
    /// Replication factor [default: the current one]
    #[arg(long, requires = "to")]
    replication_factor: Option<usize>,
    /// List the reassignments in progress
    #[arg(long, conflicts_with = "cancel")]
    list: bool,
    /// Cancel reassignments in progress and keep the original replicas
    #[arg(long)]
    cancel: bool,
    /// Wait until the reassignment is complete
    #[arg(long, requires = "to")]
    wait: bool,
    /// Limit replication to this many bytes per second for each broker, until --unthrottle or, with --wait, until the
    /// reassignment is complete
    #[arg(long, value_name = "BYTES", requires = "to")]
    throttle: Option<u64>,
    /// Remove the throttles of the named topics or partitions, or all throttles
    #[arg(long, conflicts_with_all = ["to", "list", "cancel"])]
    unthrottle: bool,
}

impl Elect {
    pub(super) fn run(&self, context: &Context, options: &ClusterOptions) -> Outcome {
        let admin = &mut AdminSession::open(options)?;
        let wanted = if self.names.is_empty() { None } else { Some(chosen(admin, &self.names)?) };
        let wanted: Option<BTreeSet<_>> = wanted.map(|replicas| replicas.into_keys().collect());
        if self.dry_run {
            tell_costs(context, &unclean::assess(admin, options, wanted.as_ref())?);
            return Ok(());
        }
        let results = match self.unclean {
            true => unclean::elect_uncleanly(admin, options, wanted)?,
            false => admin.elect_leaders(ElectionType::Preferred, wanted)?,
        };
        let word = |result: &Result<(), ApiError>| match result {
            Ok(()) => "elected".to_owned(),
            Err(error) if error.code == ErrorCode::ELECTION_NOT_NEEDED => "election not needed".to_owned(),
            Err(error) => error.to_string(),
        };
        told(context, &results, word);
        let is_bad = |error: &ApiError| error.code != ErrorCode::ELECTION_NOT_NEEDED;
        refused("some elections failed", results, is_bad)
    }
}

fn tell_costs(context: &Context, offline: &[Offline]) {
    if context.is_json() {
        print_json(&offline::as_json(offline));
    } else if offline.is_empty() {
        print_line("Every partition has a leader.");
    } else {
        let rows = offline.iter().map(|it| vec![it.name().to_string(), it.cost()]);
        print_table(context, &["WITHOUT LEADER", "AN UNCLEAN ELECTION"], rows.collect());
    }
}

impl Reassign {
    pub(super) fn run(&self, context: &Context, admin: &mut AdminSession) -> Outcome {
        let wanted = if self.names.is_empty() { None } else { Some(chosen(admin, &self.names)?) };
        if self.list {
            return list(context, admin, wanted.map(|replicas| replicas.into_keys().collect()));
        }
        if self.unthrottle {
            unthrottle(admin, wanted.map(|replicas| replicas.into_keys().collect()))?;
            if context.is_json() {
                print_json(&json!({"unthrottled": true}));
            } else {
                print_line("Removed the throttles.");
            }
            return Ok(());
        }
        if self.cancel {
            let moving = admin.list_reassignments(wanted.map(|replicas| replicas.into_keys().collect()))?;
            let results = admin.reassign(moving.into_keys().map(|name| (name, None)).collect(), true)?;
            told(context, &results, |result| outcome_word(result, "cancelled"));
            return refused("some reassignments were not cancelled", results, |_| true);
        }
        let Some(wanted) = wanted.filter(|_| !self.to.is_empty()) else {
            let why = "topics or partitions, and --to, are required";
            return Err(Failure::new(Exit::Usage, "cannot reassign", why)
                .next("for example `klamm cluster reassign my-topic --to 1,2,3`, or --list"));
        };
        let targets = self.targets(&wanted)?;
        let mut moving = BTreeMap::new();
        if let Some(rate) = self.throttle {
            moving = admin.list_reassignments(None)?;
            throttling::set(admin, &throttling::moves(&wanted, &targets, &moving), rate)?;
        }
        let results = admin
            .reassign(targets.iter().map(|(name, to)| (name.clone(), Some(to.clone()))).collect(), true)?;
        if self.throttle.is_some() {
            let unmoved =
                results.iter().filter(|(name, result)| result.is_err() && !moving.contains_key(name));
            throttling::release(admin, &unmoved.map(|(name, _)| name.clone()).collect())?;
        }
        let waits = self.wait && results.values().all(Result::is_ok);
        let waited = if waits { moves::wait(admin, &targets, (0, targets.len()), None) } else { Ok(()) };
        if self.throttle.is_some() && waits && waited.is_ok() {
            throttling::release(admin, &targets.keys().cloned().collect())?;
        } else if self.throttle.is_some() && results.values().any(Result::is_ok) {
            say("throttled until `klamm cluster reassign --unthrottle`");
        }
        waited?;
        told(context, &results, |result| outcome_word(result, if waits { "reassigned" } else { "moving" }));
        if waits && !context.is_json() {
            print_line(&format!("{} reassigned.", counted(results.len(), "partition")));
        }
        refused("some reassignments were not started", results, |_| true)
    }

    /// Each partition begins with another broker, so that leaderships are spread.
    fn targets(
        &self,
        wanted: &BTreeMap<TopicPartition, Vec<i32>>,
    ) -> Result<BTreeMap<TopicPartition, Vec<i32>>, Failure> {
        let target = |(at, (name, replicas)): (usize, (&TopicPartition, &Vec<i32>))| {
            let count = self.replication_factor.unwrap_or(replicas.len());
            if count == 0 || count > self.to.len() {
                let why = format!("{name} needs {count} brokers, but --to lists {}", self.to.len());
                return Err(Failure::new(Exit::Usage, "cannot reassign", why));
            }
            let brokers = self.to.iter().cycle().skip(at % self.to.len()).take(count);
            Ok((name.clone(), brokers.copied().collect()))
        };
        wanted.iter().enumerate().map(target).collect()
    }
}

/// Removes the throttles of these partitions, or all throttles.
fn unthrottle(admin: &mut AdminSession, partitions: Option<BTreeSet<TopicPartition>>) -> Outcome {
    if let Some(partitions) = partitions {
        return throttling::lift(admin, &partitions);
    }
    let topics = admin.describe_topics(None)?.into_keys().collect();
    let brokers = throttling::all_brokers(admin)?;
    // Without replicas that are throttled no rate counts, whatever becomes of the brokers.
    throttling::clear_topics(admin, &topics)?;
    throttling::clear_brokers(admin, &brokers)
}

/// The partitions that names stand for, with their replicas.
pub(super) fn chosen(
    admin: &mut AdminSession,
    names: &[String],
) -> Result<BTreeMap<TopicPartition, Vec<i32>>, Failure> {
    let split_name = |name: &String| match name.rsplit_once(':') {
        Some((topic, partition)) => match partition.parse::<i32>() {
            Ok(partition) => Ok((Str::from(topic), Some(partition))),
            Err(_) => Err(Failure::new(
                Exit::Usage,
                format!("invalid partition `{name}`"),
                "expected TOPIC:PARTITION",
            )),
        },
        None => Ok((Str::from(name.as_str()), None)),
    };
    let wanted: Vec<(Str, Option<i32>)> = names.iter().map(split_name).collect::<Result<_, _>>()?;
    let topics: BTreeSet<Str> = wanted.iter().map(|(topic, _)| topic.clone()).collect();
    let described = admin.describe_topics(Some(topics.into_iter().collect()))?;
    let (described, failure) = split_named("find", "topic", described);
    if let Some(failure) = failure {
        return Err(failure);
    }
    let mut found = BTreeMap::new();
    for (topic, only) in wanted {
        let partitions = &described[&topic].partitions;
        if let Some(missing) = only.filter(|index| !partitions.contains_key(index)) {
            let why = format!("{topic} has {} partitions, numbered from 0", partitions.len());
            return Err(Failure::new(
                Exit::Failure,
                format!("partition {topic}:{missing} does not exist"),
                why,
            ));
        }
        let meant = partitions.iter().filter(|(index, _)| only.is_none_or(|only| only == **index));
        found.extend(meant.map(|(index, partition)| {
            (TopicPartition { topic: topic.clone(), partition: *index }, partition.replicas.clone())
        }));
    }
    Ok(found)
}

fn list(context: &Context, admin: &mut AdminSession, wanted: Option<BTreeSet<TopicPartition>>) -> Outcome {
    let moving = admin.list_reassignments(wanted)?;
    if context.is_json() {
        let entry = |(name, moving): (&TopicPartition, &Reassignment)| {
            json!({
                "topic": &*name.topic,
                "partition": name.partition,
                "replicas": moving.replicas,
                "adding": moving.adding,
                "removing": moving.removing,
            })
        };
        print_json(&moving.iter().map(entry).collect::<Value>());
    } else if moving.is_empty() {
        print_line("No reassignment is in progress.");
    } else {
        let row = |(name, moving): (&TopicPartition, &Reassignment)| {
            let sets = [&moving.replicas, &moving.adding, &moving.removing];
            [name.to_string()].into_iter().chain(sets.map(|set| joined(set))).collect()
        };
        print_table(
            context,
            &["PARTITION", "REPLICAS", "ADDING", "REMOVING"],
            moving.iter().map(row).collect(),
        );
    }
    Ok(())
}

pub(super) fn outcome_word(result: &Result<(), ApiError>, done: &str) -> String {
    match result {
        Ok(()) => done.to_owned(),
        Err(error) => error.to_string(),
    }
}

pub(super) fn told(
    context: &Context,
    results: &BTreeMap<TopicPartition, Result<(), ApiError>>,
    word: impl Fn(&Result<(), ApiError>) -> String,
) {
    if context.is_json() {
        let entry = |(name, result): (&TopicPartition, &Result<(), ApiError>)| {
            let error = result.as_ref().err().map(|error| error.code.name());
            json!({ "topic": &*name.topic, "partition": name.partition, "error": error })
        };
        print_json(&results.iter().map(entry).collect::<Value>());
        return;
    }
    let rows = results.iter().map(|(name, result)| vec![name.to_string(), word(result)]);
    print_table(context, &["PARTITION", "RESULT"], rows.collect());
}

pub(super) fn refused(
    what: &str,
    results: BTreeMap<TopicPartition, Result<(), ApiError>>,
    is_bad: impl Fn(&ApiError) -> bool,
) -> Outcome {
    let bad = results.into_iter().filter(|(_, result)| result.as_ref().is_err_and(&is_bad)).collect();
    split(what, bad, TopicPartition::to_string).1.map_or(Ok(()), Err)
}
