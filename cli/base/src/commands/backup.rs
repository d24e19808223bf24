//! `klamm backup`.

mod restore;
mod verify;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::formatting::is_formatted;
use crate::offline::manifest::Contents;
use crate::offline::part::{self, Written};
use crate::offline::target::{self, NodeOptions};
use crate::offline::{report, shown};
use crate::render::{counted, human_bytes, print_json, print_line};

/// Backs up stopped nodes, verifies backups and restores them.
#[derive(Debug, Args)]
pub struct Backup {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Copies the metadata and data of stopped nodes into a backup
    Create(Create),
    /// Checks the checksums and record batches of a backup, and that it covers the whole cluster
    Verify(verify::Verify),
    /// Restores nodes from a backup into empty directories
    Restore(restore::Restore),
}

impl Backup {
    /// Runs the subcommand.
    ///
    /// # Errors
    /// The message for stderr and the exit code.
    pub fn run(self, context: &Context) -> Outcome {
        match self.action {
            Action::Create(create) => create.run(context),
            Action::Verify(verify) => verify.run(context),
            Action::Restore(restore) => restore.run(context),
        }
    }
}

#[derive(Debug, Args)]
struct Create {
    /// The directory of the backup. It is created if missing, and may already hold other nodes of the same cluster
    backup: PathBuf,
    #[command(flatten)]
    nodes: NodeOptions,
    /// Only this node of `serve --nodes`; may be repeated
    #[arg(long, value_name = "ID")]
    node: Vec<i32>,
}

impl Create {
    fn run(&self, context: &Context) -> Outcome {
        let targets = self.nodes.targets(&self.node)?;
        let _locks = target::lock(&targets)?;
        for target in &targets {
            if let Some(directory) = target.directories.iter().find(|directory| !is_formatted(directory)) {
                let why = format!("{} has no meta.properties", shown(directory));
                return Err(Failure::new(Exit::Failure, format!("cannot back up node {}", target.state.id), why)
                    .next("check that its disk is mounted; a relative path in log.dirs starts at the current directory"));
            }
        }
        let written = part::write(context, &targets, &self.backup, Contents::Backup)?;
        let damage: Vec<String> = written.iter().flat_map(|it| report::damage(&it.state)).collect();
        if context.is_json() {
            print_json(
                &json!({ "backup": shown(&self.backup), "nodes": written.iter().map(as_json).collect::<Value>() }),
            );
        } else {
            written.iter().for_each(print);
            report::print_list("Problem: ", &damage);
            print_line(&format!(
                "When the backup has every node, check it: klamm backup verify {}",
                shown(&self.backup)
            ));
        }
        if damage.is_empty() {
            return Ok(());
        }
        let why = format!("{} copied with damage", counted(damage.len(), "log"));
        Err(Failure::new(Exit::Violation, "the backup was written, but the source is damaged", why)
            .next("keep the backup, and see \"Records are damaged\" in the runbook"))
    }
}

fn print(Written { part, state, skipped }: &Written) {
    print_line(&format!(
        "Backed up node {} to {}: {}, {}, {}.",
        state.id,
        shown(&part.path),
        counted(state.replicas.len(), "replica"),
        counted(part.manifest.files.len(), "file"),
        human_bytes(part.manifest.size())
    ));
    report::print_list(
        "Not copied, because it is not an active log: ",
        &skipped.iter().map(|it| shown(it)).collect::<Vec<_>>(),
    );
}

fn as_json(Written { part, state, skipped }: &Written) -> Value {
    let mut json = report::node_json(state);
    json["path"] = shown(&part.path).into();
    json["files"] = part.manifest.files.len().into();
    json["bytes"] = part.manifest.size().into();
    json["skipped"] = skipped.iter().map(|path| shown(path)).collect();
    json
}
