//! `klamm storage recover-quorum`.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;
use klamm_core::recovery::{Coverage, NodeState, Plan, RecoveryError, Sources};
use serde_json::{Value, json};

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::offline::copy::{Owner, sync_parent};
use crate::offline::examine::{Scans, check_complete, examine};
use crate::offline::install::install;
use crate::offline::manifest::Contents;
use crate::offline::part::{self, Part, Parts};
use crate::offline::target::{self, NodeOptions, Target};
use crate::offline::{printable, report, shown};
use crate::render::{joined, print_json, print_line, print_table};
use crate::stopping::StopRequest;
use crate::users::NewUser;
use crate::when::show_time;

const CANNOT: &str = "cannot recover the quorum";

/// Rebuilds a lost controller quorum from stopped nodes. Give every surviving node, and the replacements of the lost ones with
/// empty directories
#[derive(Debug, Args)]
pub struct RecoverQuorum {
    #[command(flatten)]
    nodes: NodeOptions,
    /// For nodes on several machines, first step: write the state of this machine's nodes to a shared directory
    #[arg(long, value_name = "DIR", conflicts_with_all = ["from", "backup", "metadata_of", "add_scram", "dry_run", "yes", "force"])]
    export: Option<PathBuf>,
    /// Second step, when every node is exported: recover this machine's nodes from that directory
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
    /// Also consider the metadata in this backup, for when no node has a usable copy
    #[arg(long, value_name = "DIR")]
    backup: Option<PathBuf>,
    /// Use the metadata of this node instead of the newest
    #[arg(long, value_name = "ID")]
    metadata_of: Option<i32>,
    /// Set a user's password in the recovered metadata, as SCRAM-SHA-256=[name=admin,password=secret]; may be repeated
    #[arg(short = 'S', long, value_name = "MECHANISM=[...]")]
    add_scram: Vec<String>,
    /// Show the report and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// Continue although a controller's address accepts connections, for example because it is a proxy
    #[arg(long)]
    force: bool,
}

impl RecoverQuorum {
    /// Reports what may be lost, asks, and replaces the metadata logs.
    ///
    /// # Errors
    /// The message for stderr and the exit code.
    pub fn run(self, context: &Context) -> Outcome {
        if context.is_json() && self.export.is_none() && !self.yes && !self.dry_run {
            return Err(Failure::new(Exit::Usage, CANNOT, "-o json cannot ask for confirmation")
                .next("add --dry-run or --yes"));
        }
        let users = self.add_scram.iter().map(|text| NewUser::parse(text)).collect::<Result<Vec<_>, _>>()?;
        let targets = self.nodes.targets(&[])?;
        let mut locks = target::lock(&targets)?;
        if let Some(directory) = &self.export {
            return export(context, &targets, directory);
        }
        targets.iter().try_for_each(check_complete)?;
        let created: Vec<&Target> = targets.iter().filter(|target| !target.directories[0].exists()).collect();
        let backups = self
            .backup
            .as_deref()
            .map(|backup| read_states(backup, Contents::Backup))
            .transpose()?
            .unwrap_or_default();
        let local =
            targets.iter().map(|target| examine_with(target, &backups)).collect::<Result<Vec<_>, _>>()?;
        let exported =
            self.from.as_deref().map(|directory| read_states(directory, Contents::Export)).transpose()?;
        let states = exported.as_deref().unwrap_or(&local);
        let mut sources = Sources::new(states);
        (sources.backups, sources.metadata_of) = (&backups, self.metadata_of);
        let mut plan = Plan::new(sources).map_err(|error| refusal(&error))?;
        users.into_iter().for_each(|user| plan.set_user(user.into_record()));
        let mut pending: Vec<(&NodeState, &Path)> = Vec::new();
        for (target, now) in targets.iter().zip(&local) {
            pending.extend(
                planned_state(&plan, states, now)?.map(|state| (state, target.directories[0].as_path())),
            );
        }
        if pending.is_empty() && !context.is_json() {
            print_line("These nodes are already recovered from this export. Nothing was changed.");
            return Ok(());
        }
        if let Some(address) =
            (!self.force).then(|| target::running_controller(&targets, &plan.assessment)).flatten()
        {
            return Err(Failure::new(
                Exit::Failure,
                CANNOT,
                format!("a controller accepts connections at {}", printable(&address)),
            )
            .next("stop every node first; if that address is only a proxy, add --force"));
        }
        if !context.is_json() {
            print_report(context, &plan, states);
        }
        if self.dry_run {
            finish(context, &plan, states, None);
            return Ok(());
        }
        if !self.yes {
            confirm()?;
        }
        // The remaining steps are short, and are finished even if a signal arrives.
        let _signals = StopRequest::without_deadline();
        for target in created {
            Owner::default().create_directory(&target.directories[0])?;
            sync_parent(&target.directories[0])?;
            locks.extend(target::lock_directory(target.state.id, &target.directories[0])?);
        }
        let kept = install(&plan, &pending)?;
        finish(context, &plan, states, Some(pending.iter().map(|(state, _)| state.id).zip(kept).collect()));
        Ok(())
    }
}

fn export(context: &Context, targets: &[Target], directory: &Path) -> Outcome {
    let written = part::write(context, targets, directory, Contents::Export)?;
    if context.is_json() {
        let nodes: Value = written.iter().map(|it| report::node_json(&it.state)).collect();
        print_json(&json!({ "export": shown(directory), "nodes": nodes }));
        return Ok(());
    }
    for it in &written {
        print_line(&format!("Exported the state of node {} to {}.", it.state.id, shown(&it.part.path)));
    }
    print_line(&format!(
        "When every node is exported, run this command with --from {} on each machine.",
        shown(directory)
    ));
    Ok(())
}

fn read_states(directory: &Path, contents: Contents) -> Result<Vec<NodeState>, Failure> {
    Parts::expect(directory, contents)?.all()?.iter().map(Part::described_state).collect()
}

/// A node without a configuration whose metadata log is gone has the role that it had in the backup.
fn examine_with(target: &Target, backups: &[NodeState]) -> Result<NodeState, Failure> {
    let mut state = examine(target, &Scans::new())?;
    if let Some(old) =
        backups.iter().find(|old| old.id == state.id && !target.is_described() && !state.is_controller)
    {
        (state.is_controller, state.static_voters) = (old.is_controller, old.static_voters.clone());
    }
    Ok(state)
}

/// The state that the plan assumes for a local node; `None` if the plan is already installed there.
fn planned_state<'a>(
    plan: &Plan<'_>,
    states: &'a [NodeState],
    now: &NodeState,
) -> Result<Option<&'a NodeState>, Failure> {
    let refuse = |why: String| {
        Failure::new(Exit::Failure, CANNOT, why).next("export every node again, to a new directory")
    };
    let position = |node: &NodeState| node.metadata.as_ref().map(|copy| (copy.end(), copy.epoch()));
    let planned = states.iter().find(|state| state.id == now.id);
    let planned = planned.ok_or_else(|| refuse(format!("the export does not hold node {}", now.id)))?;
    if position(now) == Some((plan.offset, plan.epoch)) {
        return Ok(None);
    }
    let is_same_disk = now.metadata.is_none() || planned.directory_ids.first() == now.directory_ids.first();
    let is_same_data = (position(planned), &planned.replicas, planned.broker_epoch)
        == (position(now), &now.replicas, now.broker_epoch);
    if !is_same_disk || !is_same_data || planned.static_voters != now.static_voters {
        return Err(refuse(format!("node {} has changed since it was exported", now.id)));
    }
    if now.cluster_id.as_ref().is_some_and(|id| *id != plan.assessment.cluster_id) {
        return Err(refuse(format!("node {} belongs to another cluster than the export", now.id)));
    }
    Ok(Some(planned))
}

fn refusal(error: &RecoveryError) -> Failure {
    let next = match error {
        RecoveryError::NoMetadata(None) => "give a surviving node, or a backup with --backup".into(),
        RecoveryError::UnrelatedMetadata { newest, other, .. } => {
            format!("choose --metadata-of {other} to keep the topic, or --metadata-of {newest} if it was deleted")
        }
        RecoveryError::NoController | RecoveryError::NoMajority(_) => {
            "add the replacement controllers with --config, or with --export on other machines; their directories may be empty".into()
        }
        RecoveryError::DifferentVoters(..) => "give every node the same voters".into(),
        RecoveryError::NoListener(_) => "give its server.properties with --config".into(),
        _ => String::new(),
    };
    Failure::new(Exit::Failure, CANNOT, printable(&error.to_string())).next(next)
}

/// What may be lost besides the partitions, and what else the operator should know.
fn warnings(plan: &Plan<'_>, states: &[NodeState]) -> Vec<String> {
    let assessment = &plan.assessment;
    let mut warnings = Vec::new();
    if assessment.surviving_voters.len() * 2 > assessment.voters.len() {
        warnings.push(format!(
            "a majority of the voters ({}) still has its metadata log; starting them may be enough",
            joined(&assessment.surviving_voters)
        ));
    }
    if !assessment.missing_nodes.is_empty() {
        warnings.push(format!(
            "the report does not cover {}; include every node whose disk has survived, because it may have newer metadata or records",
            report::nodes(&assessment.missing_nodes)
        ));
    }
    warnings.extend(states.iter().flat_map(report::damage));
    warnings.extend(report::unknown_replicas(assessment));
    warnings
}

fn print_report(context: &Context, plan: &Plan<'_>, states: &[NodeState]) {
    let assessment = &plan.assessment;
    let row = |node: &NodeState| {
        let [role, metadata] = report::node_cells(node);
        vec![node.id.to_string(), role, metadata, node.replicas.len().to_string()]
    };
    print_table(context, &["NODE", "ROLE", "METADATA", "REPLICAS"], states.iter().map(row).collect());
    print_line("");
    let kind = if plan.recorded_voters.is_some() { "dynamic" } else { "static" };
    print_line(&format!(
        "Cluster {} gets a {kind} quorum with the voters {}.",
        printable(&assessment.cluster_id.text()),
        joined(&plan.voters)
    ));
    let time =
        assessment.metadata.timestamp_ms().map(|ms| format!(" ({})", show_time(ms))).unwrap_or_default();
    print_line(&format!(
        "It continues from the metadata of node {}, which ends at offset {}{time}.",
        assessment.source,
        assessment.metadata.end()
    ));
    print_line("Changes to topics, users, ACLs and configurations after that point are lost.");
    print_line("Records written after that point are lost unless one of these nodes has them.");
    report::print_partitions(context, assessment);
    report::print_list("Warning: ", &warnings(plan, states));
    print_line("");
}

fn confirm() -> Outcome {
    // Without a readable prompt there is no answer, and that counts as no.
    let _ = write!(io::stderr(), "Replace the metadata log of these nodes? Type yes to continue: ");
    let mut answer = String::new();
    if io::stdin().read_line(&mut answer).unwrap_or(0) == 0 {
        let _ = writeln!(io::stderr());
    }
    if answer.trim().eq_ignore_ascii_case("yes") {
        return Ok(());
    }
    Err(Failure::new(Exit::Failure, "nothing was changed", "the recovery was not confirmed")
        .next("answer yes, or add --yes"))
}

/// `recovered` is `None` for a dry run: the nodes, and where their previous metadata logs are.
fn finish(
    context: &Context,
    plan: &Plan<'_>,
    states: &[NodeState],
    recovered: Option<Vec<(i32, Option<PathBuf>)>>,
) {
    if context.is_json() {
        let node = |(id, kept): &(i32, Option<PathBuf>)| json!({ "node_id": id, "previous_metadata": kept.as_deref().map(shown) });
        let mut json = report::assessment_json(&plan.assessment);
        json["nodes"] = states.iter().map(report::node_json).collect();
        json["voters"] = json!(plan.voters);
        json["dynamic_quorum"] = plan.recorded_voters.is_some().into();
        json["recovery_id"] = recovery_id(plan).into();
        json["warnings"] = json!(warnings(plan, states));
        json["dry_run"] = recovered.is_none().into();
        json["recovered"] = recovered.iter().flatten().map(node).collect();
        return print_json(&json);
    }
    let Some(recovered) = recovered else { return print_line("Dry run: nothing was changed.") };
    for (id, kept) in &recovered {
        let kept = kept.as_ref().map(|path| format!(" Its previous metadata log is in {}.", shown(path)));
        print_line(&format!("Recovered node {id}.{}", kept.unwrap_or_default()));
    }
    if states.len() > recovered.len() {
        print_line(&format!(
            "The recovery id is {}. Every machine must print the same one before you start any node.",
            recovery_id(plan)
        ));
    } else {
        print_line("Start the nodes. Never start a lost controller from its old disk.");
    }
    if report::count(&plan.assessment, Coverage::Lost) > 0 {
        print_line("Lost partitions have no leader until you run `klamm cluster elect --unclean`.");
    }
}

fn recovery_id(plan: &Plan<'_>) -> String {
    format!("{}-{}", plan.offset, plan.epoch)
}
