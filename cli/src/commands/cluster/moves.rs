//! Runs planned reassignments, and waits for reassignments to finish.
//!
//! The controller performs a reassignment, not the command. An interrupted command therefore leaves nothing half done, and the
//! next run plans from the cluster's state.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use clap::Args;
use klamm_client::admin::{ElectionType, Reassignment};
use klamm_client::operations::placement::{Assignment, Layout};
use klamm_core::types::TopicPartition;
use klamm_wire::{ErrorCode, Str};
use serde_json::{Value, json};

use super::state::{self, Nodes, Topics};
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::render::{counted, joined, print_table};
use crate::throttling;

/// The most partitions that a plan moves at a time.
const BATCH: usize = 200;
const POLL: Duration = Duration::from_millis(200);
/// How often a wait looks for obstacles and reports progress.
const PROGRESS: Duration = Duration::from_secs(2);
/// How long a plan waits for a fenced destination or a missing leader. A restart takes less.
const STALL_MAX: Duration = Duration::from_secs(60);
/// How long a broker's metadata may take to show a finished reassignment.
const PROPAGATION: Duration = Duration::from_secs(10);

/// Reassignments in progress.
pub(super) type Moving = BTreeMap<TopicPartition, Reassignment>;

/// The options of commands that plan reassignments.
#[derive(Debug, Args)]
pub(super) struct PlanOptions {
    /// Show the plan and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Limit the copying to this many bytes per second for each broker
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u64).range(1..=i64::MAX.unsigned_abs()))]
    pub(super) throttle: Option<u64>,
    /// Brokers that must not receive replicas, such as others that will be removed
    #[arg(long, value_name = "BROKER,...", value_delimiter = ',')]
    pub(super) exclude: Vec<i32>,
}

impl PlanOptions {
    /// The placement that the cluster has once the reassignments in progress have finished.
    pub(super) fn layout(&self, nodes: &Nodes, topics: &Topics, moving: &Moving) -> Result<Layout, Failure> {
        if let Some(id) = self.exclude.iter().find(|id| !nodes.is_registered(**id)) {
            return Err(Failure::new(
                Exit::Usage,
                "invalid --exclude",
                format!("broker {id} is not registered"),
            )
            .next("`klamm cluster status` lists the brokers"));
        }
        let mut layout = Layout::default();
        layout.racks =
            nodes.brokers.iter().filter_map(|broker| Some((broker.id, broker.rack.clone()?))).collect();
        layout.eligible = nodes.running().into_iter().filter(|id| !self.exclude.contains(id)).collect();
        for (name, partition) in state::partitions(topics) {
            let target = match moving.get(&name) {
                Some(it) => it.replicas.iter().copied().filter(|id| !it.removing.contains(id)).collect(),
                None => partition.replicas.clone(),
            };
            layout.partitions.insert(name, target);
        }
        Ok(layout)
    }
}

/// Planned reassignments, with the replicas that they start from.
#[derive(Default)]
pub(super) struct Plan {
    from: Assignment,
    pub(super) to: Assignment,
}

impl Plan {
    pub(super) fn new(topics: &Topics, moving: &Moving, to: Assignment) -> Self {
        let planned = state::partitions(topics).filter(|(name, _)| to.contains_key(name));
        let from = planned.map(|(name, partition)| {
            let adding = moving.get(&name).map_or(&[][..], |it| &it.adding);
            let holders = partition.replicas.iter().copied().filter(|id| !adding.contains(id)).collect();
            (name, holders)
        });
        Self { from: from.collect(), to }
    }

    pub(super) fn extend(&mut self, other: Self) {
        self.from.extend(other.from);
        self.to.extend(other.to);
    }

    fn rows(&self) -> impl Iterator<Item = (&TopicPartition, &[i32], &[i32])> {
        self.to
            .iter()
            .map(|(name, to)| (name, self.from.get(name).map_or(&[][..], Vec::as_slice), to.as_slice()))
    }

    /// For example `12 partitions (9 replicas to copy)`.
    pub(super) fn summary(&self) -> String {
        let copies: usize =
            self.rows().map(|(_, from, to)| to.iter().filter(|id| !from.contains(id)).count()).sum();
        format!("{} ({} to copy)", counted(self.to.len(), "partition"), counted(copies, "replica"))
    }

    pub(super) fn print(&self, context: &Context) {
        if !self.to.is_empty() {
            let rows = self.rows().map(|(name, from, to)| vec![name.to_string(), joined(from), joined(to)]);
            print_table(context, &["PARTITION", "FROM", "TO"], rows.collect());
        }
    }

    pub(super) fn as_json(&self) -> Value {
        let row = |(name, from, to): (&TopicPartition, &[i32], &[i32])| json!({ "topic": &*name.topic, "partition": name.partition, "from": from, "to": to });
        self.rows().map(row).collect()
    }

    /// Reassigns the partitions, a batch at a time, and elects their preferred leaders.
    pub(super) fn carry_out(&self, admin: &mut AdminSession, throttle: Option<u64>) -> Outcome {
        if self.to.is_empty() {
            return Ok(());
        }
        say(&format!("reassigning {}; if interrupted, run the command again to resume", self.summary()));
        // Reassignments of an interrupted run come first, so that they do not run beside a whole new batch.
        let moving = admin.list_reassignments(None)?;
        let mut all: Vec<_> = self.to.iter().collect();
        all.sort_by_key(|(name, _)| !moving.contains_key(name));
        for (index, batch) in all.chunks(BATCH).enumerate() {
            let batch = batch.iter().map(|(name, to)| ((*name).clone(), (*to).clone())).collect();
            let batch = start(admin, batch, throttle)?;
            wait(admin, &batch, (index * BATCH, all.len()), Some(STALL_MAX))?;
            let names: BTreeSet<_> = batch.into_keys().collect();
            if throttle.is_some() {
                throttling::release(admin, &names)?;
            }
            // A preferred replica that is out of sync cannot be elected now. The controller does that later.
            admin.elect_leaders(ElectionType::Preferred, Some(names))?;
        }
        Ok(())
    }
}

/// The current replicas of the partitions of these topics. Deleted topics are left out.
fn replicas(admin: &mut AdminSession, of: &Assignment) -> Result<Assignment, Failure> {
    let topics = describe(admin, of.keys())?;
    Ok(state::partitions(&topics).map(|(name, partition)| (name, partition.replicas.clone())).collect())
}

fn describe<'a>(
    admin: &mut AdminSession,
    names: impl Iterator<Item = &'a TopicPartition>,
) -> Result<Topics, Failure> {
    let names: BTreeSet<Str> = names.map(|name| name.topic.clone()).collect();
    let described = admin.describe_topics(Some(names.into_iter().collect()))?;
    Ok(described.into_iter().filter_map(|(name, topic)| Some((name, topic.ok()?))).collect())
}

/// Starts reassignments. Returns those whose topics still exist.
fn start(
    admin: &mut AdminSession,
    mut targets: Assignment,
    throttle: Option<u64>,
) -> Result<Assignment, Failure> {
    let current = replicas(admin, &targets)?;
    targets.retain(|name, _| current.contains_key(name));
    if let Some(rate) = throttle {
        let moving = admin.list_reassignments(None)?;
        throttling::set(admin, &throttling::moves(&current, &targets, &moving), rate)?;
    }
    let results =
        admin.reassign(targets.iter().map(|(name, to)| (name.clone(), Some(to.clone()))).collect(), false)?;
    let mut errors = results.iter().filter_map(|(name, result)| Some((name, result.as_ref().err()?)));
    match errors.find(|(_, error)| error.code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) {
        None => Ok(targets),
        Some((name, error)) => Err(Failure::new(Exit::Failure, format!("cannot reassign {name}"), error)
            .next("run the command again to plan from the current state")),
    }
}

/// Waits until these partitions have their target replicas. `done` of `total` partitions were finished before.
///
/// # Errors
/// A reassignment was cancelled or replaced, or could make no progress for `stall_max`.
pub(super) fn wait(
    admin: &mut AdminSession,
    targets: &Assignment,
    (done, total): (usize, usize),
    stall_max: Option<Duration>,
) -> Outcome {
    let (mut checked_at, mut unobstructed_at, mut announced) =
        (Instant::now(), Instant::now(), String::new());
    loop {
        let mut moving = admin.list_reassignments(None)?;
        moving.retain(|name, _| targets.contains_key(name));
        if moving.is_empty() {
            return confirm(admin, targets);
        }
        if checked_at.elapsed() >= PROGRESS {
            checked_at = Instant::now();
            let mut progress =
                format!("{} of {total} partitions reassigned", done + targets.len() - moving.len());
            match obstacle(admin, &moving)? {
                None => unobstructed_at = checked_at,
                Some(why) if stall_max.is_some_and(|max| unobstructed_at.elapsed() >= max) => {
                    return Err(Failure::new(Exit::Failure, "the reassignment cannot finish", why).next(
                        "start the missing broker and run the command again, or run `klamm cluster reassign --cancel`",
                    ));
                }
                Some(why) => progress += &format!("; waiting because {why}"),
            }
            if progress != announced {
                say(&progress);
                announced = progress;
            }
        }
        std::thread::sleep(POLL);
    }
}

/// Why these reassignments cannot all finish as things stand.
fn obstacle(admin: &mut AdminSession, moving: &Moving) -> Result<Option<String>, Failure> {
    let brokers = admin.describe_cluster()?.brokers;
    let is_online = |id: &i32| brokers.iter().any(|broker| broker.id == *id && !broker.is_fenced);
    let mut destinations =
        moving.values().flat_map(|it| it.adding.iter().filter(|id| !it.removing.contains(id)));
    if let Some(id) = destinations.find(|id| !is_online(id)) {
        return Ok(Some(format!("the destination broker {id} is fenced")));
    }
    let topics = describe(admin, moving.keys())?;
    let offline =
        state::partitions(&topics).filter(|(name, it)| it.leader.is_none() && moving.contains_key(name));
    let offline: Vec<_> = offline.map(|(name, _)| name).collect();
    Ok((!offline.is_empty())
        .then(|| format!("there is no leader to copy from for {}", state::listed(&offline))))
}

/// A reassignment also disappears from the list when it is cancelled.
fn confirm(admin: &mut AdminSession, targets: &Assignment) -> Outcome {
    let started = Instant::now();
    while !targets.is_empty() {
        let current = replicas(admin, targets)?;
        let differs = |name: &&TopicPartition| current.get(name).is_some_and(|now| *now != targets[name]);
        let differing: Vec<_> = targets.keys().filter(differs).collect();
        if differing.is_empty() {
            break;
        }
        if started.elapsed() >= PROPAGATION {
            let what = format!("the reassignment of {} did not finish", state::listed(differing));
            return Err(Failure::new(Exit::Failure, what, "it was cancelled or replaced by another one")
                .next("`klamm topic describe` shows the current replicas"));
        }
        std::thread::sleep(POLL);
    }
    Ok(())
}
