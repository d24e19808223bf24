//! `klamm cluster`.

mod control;
mod decommission;
mod directories;
mod features;
mod moves;
mod no_quorum;
mod offline;
mod partitions;
mod probe;
mod replace_controller;
mod risks;
mod safe_to_stop;
mod state;
mod status;
mod unclean;
mod voters;

pub(in crate::commands) use features::parse_level;
pub(in crate::commands) use unclean::elect_uncleanly;

use std::time::Duration;

use clap::{Args, Subcommand};
use klamm_wire::ErrorCode;
use serde_json::{Value, json};

use crate::connection::{AdminSession, ClusterOptions};
use crate::context::Context;
use crate::exit::Outcome;
use crate::listing::completed;
use control::Local;
use decommission::{Decommission, Unregister};
use directories::Move;
use features::Features;
use klamm_cli_balancer::Balance;
use partitions::{Elect, Reassign};
use replace_controller::ReplaceController;
use safe_to_stop::SafeToStop;
use voters::{AddController, RemoveController};

use crate::render::{human_bytes, print_json, print_table};

/// Shows the cluster, and manages its nodes, replicas and leaders.
#[derive(Debug, Args)]
pub struct Cluster {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Shows the health of brokers, quorum and partitions, and warns about risky settings
    #[command(visible_alias = "describe")]
    Status,
    /// Checks that stopping a node keeps its partitions and the quorum available; exit code 3 if not
    SafeToStop(SafeToStop),
    /// Shows the brokers' log directories and their disk usage
    LogDirs {
        /// Show each partition, not only the totals
        #[arg(short, long)]
        partitions: bool,
    },
    /// Runs a preferred or unclean leader election
    #[command(visible_alias = "elect-leaders")]
    Elect(Elect),
    /// Reassigns partitions to other brokers
    Reassign(Reassign),
    /// Plans moves that even out the load, fill or drain brokers, or change a replication factor; --execute runs them
    Balance(Box<Balance>),
    /// Moves replicas to another log directory of their broker
    Move(Move),
    /// Shows or changes the cluster's feature levels
    Features(Features),
    /// Adds a controller to the quorum
    AddController(AddController),
    /// Removes a controller from the quorum
    RemoveController(RemoveController),
    /// Makes a controller a voter again after its disk was replaced
    ReplaceController(ReplaceController),
    /// Removes a node: moves all its replicas, removes it from the quorum and unregisters it
    Decommission(Decommission),
    /// Removes the registration of a stopped broker that has no replicas
    Unregister(Unregister),
    /// Shows the state of each node of a running `klamm serve --nodes`
    Nodes(Local),
    /// Kills a node of `klamm serve --nodes`, like kill -9
    Kill(OneNode),
    /// Pauses a node of `klamm serve --nodes`, like SIGSTOP
    Pause(OneNode),
    /// Resumes a paused node of `klamm serve --nodes`
    Resume(OneNode),
    /// Shuts down a node of `klamm serve --nodes` cleanly
    Stop(OneNode),
    /// Restarts a stopped or killed node of `klamm serve --nodes` with its existing data
    Start(OneNode),
}

/// A node of a cluster on this machine.
#[derive(Debug, Args)]
struct OneNode {
    /// The node id
    node: i32,
    #[command(flatten)]
    local: Local,
}

impl Cluster {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let order = |OneNode { node, local }: OneNode, word, done| local.order(context, word, done, node);
        match self.action {
            Action::Nodes(local) => local.nodes(context),
            Action::Kill(node) => order(node, "kill", "was killed"),
            Action::Pause(node) => order(node, "pause", "stands still"),
            Action::Resume(node) => order(node, "resume", "goes on"),
            Action::Stop(node) => order(node, "stop", "has stopped"),
            Action::Start(node) => order(node, "start", "is starting"),
            Action::Status => status::run(context, &self.cluster),
            Action::SafeToStop(check) => check.run(context, &self.cluster),
            Action::LogDirs { partitions } => {
                log_dirs(context, &mut AdminSession::open(&self.cluster)?, partitions)
            }
            Action::Elect(elect) => elect.run(context, &self.cluster),
            Action::Reassign(reassign) => reassign.run(context, &mut AdminSession::open(&self.cluster)?),
            Action::Move(replicas) => replicas.run(context, &mut AdminSession::open(&self.cluster)?),
            Action::Features(features) => features.run(context, &mut AdminSession::open(&self.cluster)?),
            Action::AddController(add) => add.run(context, &mut AdminSession::open(&self.cluster)?),
            Action::RemoveController(remove) => remove.run(context, &mut AdminSession::open(&self.cluster)?),
            Action::ReplaceController(replace) => {
                let patience = Duration::from_millis(self.cluster.timeout_ms().into());
                replace.run(context, &mut AdminSession::open(&self.cluster)?, patience)
            }
            Action::Balance(balance) => balance.run(context, &self.cluster),
            Action::Decommission(node) => node.run(context, &mut AdminSession::open(&self.cluster)?),
            Action::Unregister(broker) => broker.run(context, &mut AdminSession::open(&self.cluster)?),
        }
    }
}

fn log_dirs(context: &Context, admin: &mut AdminSession, partitions: bool) -> Outcome {
    // A table shows what is known even if a broker never responds.
    let (brokers, outcome) = if context.is_json() {
        (admin.describe_log_dirs()?, Ok(()))
    } else {
        let soon = admin.describe_log_dirs_soon()?;
        completed(soon, || admin.describe_log_dirs())
    };
    let dirs = || brokers.iter().flat_map(|(broker, dirs)| dirs.iter().map(move |dir| (broker, dir)));
    if context.is_json() {
        let all = dirs().map(|(broker, dir)| {
            let replicas = dir.replicas.iter().map(|(name, replica)| {
                json!({
                    "topic": &*name.topic,
                    "partition": name.partition,
                    "bytes": replica.size,
                    "offset_lag": replica.offset_lag,
                    "future": replica.is_future,
                })
            });
            json!({
                "broker": broker,
                "path": &*dir.path,
                "error": dir.error.name(),
                "total_bytes": dir.total_bytes,
                "usable_bytes": dir.usable_bytes,
                "partitions": replicas.collect::<Value>(),
            })
        });
        print_json(&all.collect());
        return Ok(());
    }
    let size = |bytes: i64| u64::try_from(bytes).map_or("-".into(), human_bytes);
    if partitions {
        let rows = dirs().flat_map(|(broker, dir)| {
            dir.replicas.iter().map(move |(name, replica)| {
                let path = dir.path.to_string();
                vec![broker.to_string(), path, name.to_string(), size(replica.size)]
            })
        });
        print_table(context, &["BROKER", "DIRECTORY", "PARTITION", "SIZE"], rows.collect());
    } else {
        let rows = dirs().map(|(broker, dir)| {
            let sum: i64 = dir.replicas.values().map(|replica| replica.size).sum();
            let count = dir.replicas.len().to_string();
            let free = match dir.error {
                ErrorCode::NONE => size(dir.usable_bytes),
                error => error.name().to_owned(),
            };
            vec![broker.to_string(), dir.path.to_string(), count, size(sum), free]
        });
        print_table(context, &["BROKER", "DIRECTORY", "PARTITIONS", "SIZE", "FREE"], rows.collect());
    }
    outcome
}
