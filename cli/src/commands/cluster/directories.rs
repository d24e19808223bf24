//! `klamm cluster move`: in which log directory of a broker replicas lie.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use clap::Args;
use klamm_client::admin::LogDir;
use klamm_core::types::TopicPartition;
use klamm_wire::Str;

use super::partitions::{chosen, outcome_word, refused, told};
use crate::connection::AdminSession;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::render::{counted, human_bytes, print_line};

/// How often a wait looks whether it is over.
const LOOK: Duration = Duration::from_millis(200);

/// Moves replicas to another log directory.
#[derive(Debug, Args)]
pub(super) struct Move {
    /// Topics, or single partitions as TOPIC:PARTITION
    #[arg(required = true)]
    names: Vec<String>,
    /// The broker that hosts the replicas
    #[arg(long, value_name = "ID")]
    broker: i32,
    /// The destination log directory, as shown by `klamm cluster log-dirs`
    #[arg(long, value_name = "DIRECTORY")]
    to: String,
    /// Wait until all moves are complete
    #[arg(long)]
    wait: bool,
}

impl Move {
    pub(super) fn run(&self, context: &Context, admin: &mut AdminSession) -> Outcome {
        let what = || format!("cannot move replicas to {}", self.to);
        let directories = admin.describe_log_dirs()?.remove(&self.broker).ok_or_else(|| {
            let why = format!("broker {} is unreachable or does not exist", self.broker);
            Failure::new(Exit::Failure, what(), why).next("`klamm cluster status` lists the brokers")
        })?;
        let Some(to) = directories.iter().find(|dir| self.is_target(dir)).map(|dir| dir.path.clone()) else {
            let known: Vec<&str> = directories.iter().map(|dir| &*dir.path).collect();
            let why = format!("the log directories of broker {} are {}", self.broker, known.join(", "));
            return Err(Failure::new(Exit::Failure, what(), why));
        };
        let mut wanted = chosen(admin, &self.names)?;
        wanted.retain(|_, replicas| replicas.contains(&self.broker));
        if wanted.is_empty() {
            let why = format!("broker {} has no replica of {}", self.broker, self.names.join(", "));
            return Err(Failure::new(Exit::Failure, what(), why));
        }
        let names: BTreeSet<TopicPartition> = wanted.into_keys().collect();
        let targets = names.iter().map(|name| (name.clone(), to.clone())).collect();
        let results = admin.alter_replica_log_dirs(self.broker, targets)?;
        let waits = self.wait && results.values().all(Result::is_ok);
        if waits {
            self.wait_for(admin, &names, &to)?;
        }
        told(context, &results, |result| outcome_word(result, if waits { "moved" } else { "moving" }));
        if waits && !context.is_json() {
            print_line(&format!("{} moved to {to}.", counted(names.len(), "replica")));
        }
        refused("some moves were not started", results, |_| true)
    }

    fn is_target(&self, dir: &LogDir) -> bool {
        dir.path.trim_end_matches('/') == self.to.trim_end_matches('/')
    }

    /// Until all of it has arrived. Interrupting it changes nothing.
    fn wait_for(&self, admin: &mut AdminSession, names: &BTreeSet<TopicPartition>, to: &Str) -> Outcome {
        let mut told_at = Instant::now();
        loop {
            let directories = admin.describe_log_dirs()?.remove(&self.broker).unwrap_or_default();
            let places = |name: &TopicPartition, is_future| {
                let holds = |dir: &&LogDir| {
                    dir.replicas.get(name).is_some_and(|replica| replica.is_future == is_future)
                };
                directories.iter().find(holds)
            };
            let left: Vec<_> =
                names.iter().filter(|name| places(name, false).is_none_or(|dir| dir.path != *to)).collect();
            if left.is_empty() {
                return Ok(());
            }
            let stays =
                left.iter().find(|name| places(name, false).is_some() && places(name, true).is_none());
            if let Some(name) = stays.filter(|_| told_at.elapsed() >= Duration::from_secs(1)) {
                let why = "the broker abandoned the move; check the free space and the broker's log";
                return Err(Failure::new(Exit::Failure, format!("{name} was not moved"), why));
            }
            if told_at.elapsed() >= Duration::from_secs(2) {
                told_at = Instant::now();
                let copied: i64 = left
                    .iter()
                    .filter_map(|name| places(name, true)?.replicas.get(name).map(|replica| replica.size))
                    .sum();
                let copied = human_bytes(copied.max(0).unsigned_abs());
                say(&format!("{} of {} still moving, {copied} copied", left.len(), names.len()));
            }
            std::thread::sleep(LOOK);
        }
    }
}
