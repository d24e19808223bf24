//! `klamm backup restore`.
//!
//! A backup is older than what its nodes have acknowledged since. If every node of the cluster is restored at once, the cluster goes
//! back to the backup, through the same plan as a quorum recovery. Otherwise each node is restored as one that the cluster must not
//! trust: its directories get new ids, and it does not vote before it has caught up.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use klamm_core::recovery::files::{self, METADATA_LOG, RECOVERY_POINTS, RESTORE_MARKER};
use klamm_core::recovery::{Coverage, NodeState, Plan, Sources, assess};
use klamm_net::cluster::Layout;
use klamm_wire::Uuid;
use serde_json::{Value, json};

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::formatting::{META_PROPERTIES, draw_uuid};
use crate::offline::copy::{Destination, Owner, Streamer, check_space, sync_directory, sync_parent};
use crate::offline::examine::{RESTORED_END, Scans, entries, examine};
use crate::offline::install::write_log;
use crate::offline::manifest::{Contents, Entry, is_plain_name};
use crate::offline::part::{Part, Parts, damaged};
use crate::offline::target::{self, LOCK, NodeOptions, Target, resolved};
use crate::offline::{cannot, printable, report, shown};
use crate::render::{print_json, print_line};
use crate::when::show_time;

#[derive(Debug, Args)]
pub(super) struct Restore {
    /// The directory of the backup
    backup: PathBuf,
    #[command(flatten)]
    nodes: NodeOptions,
    /// With --data: only this node of the backup; may be repeated
    #[arg(long, value_name = "ID")]
    node: Vec<i32>,
}

/// The directory of `serve --nodes`, and what it holds.
type Cluster = (PathBuf, Layout);

impl Restore {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let parts = Parts::expect(&self.backup, Contents::Backup)?;
        let (targets, cluster) = self.targets(&parts)?;
        let pairs = targets.iter().map(|target| Ok((target, part_of(&parts, target)?)));
        let pairs = pairs.collect::<Result<Vec<_>, Failure>>()?;
        let mut locks = target::lock(&targets)?;
        for (target, part) in &pairs {
            check_fit(target, part)?;
            part.check_listing()?.first().map_or(Ok(()), |problem| Err(damaged(problem)))?;
        }
        let directories: Vec<&PathBuf> = targets.iter().flat_map(|target| &target.directories).collect();
        directories.iter().try_for_each(|directory| check_empty(directory, &directories, &self.backup))?;
        let is_whole_backup = parts.problems.is_empty() && pairs.len() == parts.readable.len();
        let created: Vec<&PathBuf> =
            directories.iter().copied().filter(|directory| !directory.exists()).collect();
        let mut streamer = Streamer::new(context, pairs.iter().map(|(_, part)| part.manifest.size()).sum());
        let mut restore = || {
            for (target, part) in &pairs {
                for (index, directory) in target.directories.iter().enumerate() {
                    if created.contains(&directory) {
                        Owner::default().create_directory(directory)?;
                        sync_parent(directory)?;
                        locks.extend(target::lock_directory(target.state.id, directory)?);
                    }
                    begin(directory, part, index)?;
                }
            }
            let states = pairs.iter().map(|(target, part)| copy_node(&mut streamer, target, part));
            let states = states.collect::<Result<Vec<_>, _>>()?;
            let plan = Plan::new(Sources::new(&states)).ok().filter(|plan| {
                is_whole_backup
                    && plan.assessment.missing_nodes.is_empty()
                    && target::running_controller(&targets, &plan.assessment).is_none()
            });
            for (target, state) in targets.iter().zip(&states) {
                plan.as_ref().map_or_else(|| distrust(target, state), |plan| rewind(target, state, plan))?;
            }
            streamer.check_signals()?;
            if let Some((root, layout)) = &cluster {
                layout.write(root).map_err(cannot("write", root))?;
            }
            directories.iter().try_for_each(|directory| finish(directory))?;
            Ok(Restored::new(&pairs, &states, plan.as_ref()))
        };
        let restored = restore().inspect_err(|_: &Failure| {
            directories.iter().for_each(|directory| drop(discard(directory)));
            for directory in created.iter().rev() {
                let _ = fs::remove_file(directory.join(LOCK)).and_then(|()| fs::remove_dir(directory));
            }
        })?;
        drop(streamer);
        if context.is_json() {
            print_json(&restored.json);
        } else {
            restored.lines.iter().for_each(|line| print_line(line));
            report::print_list("Warning: ", &restored.warnings);
        }
        Ok(())
    }

    fn targets(&self, parts: &Parts) -> Result<(Vec<Target>, Option<Cluster>), Failure> {
        if !self.nodes.config.is_empty() {
            return Ok((self.nodes.targets(&self.node)?, None));
        }
        let is_chosen = |part: &&Part| self.node.is_empty() || self.node.contains(&part.id());
        let chosen: Vec<&Part> = parts.readable.iter().filter(is_chosen).collect();
        if let Some(problem) = parts.problems.first().filter(|_| self.node.is_empty() || chosen.is_empty()) {
            return Err(damaged(problem));
        }
        let data = self.nodes.data();
        let layout = chosen.first().and_then(|part| {
            let cluster_id = Uuid::from_base64(&part.manifest.node.cluster_id.as_ref()?.text())?;
            Some(Layout { nodes: part.manifest.layout_nodes?, cluster_id })
        });
        match (layout, &chosen[..], &data[..]) {
            (Some(layout), _, [root]) => {
                let refuse = |why: String| {
                    Failure::new(Exit::Failure, format!("cannot restore into {}", shown(root)), why)
                };
                let found = Layout::read(root).map_err(refuse)?;
                if found.as_ref().is_some_and(|found| *found != layout) || root.join(META_PROPERTIES).exists()
                {
                    return Err(refuse("it holds another cluster".into())
                        .next("choose an empty directory with --data"));
                }
                let ids: Vec<i32> = if self.node.is_empty() {
                    chosen.iter().map(|part| part.id()).collect()
                } else {
                    self.node.clone()
                };
                let targets = target::select(Target::of_layout(root, &layout), &ids)?;
                Ok((targets, found.is_none().then(|| (root.clone(), layout))))
            }
            (None, [part], _) => Ok((target::select(vec![part.target(data)], &self.node)?, None)),
            _ => {
                let ids: Vec<i32> = parts.readable.iter().map(Part::id).collect();
                Err(Failure::new(
                    Exit::Usage,
                    "cannot determine where to restore",
                    format!("the backup holds {}", report::nodes(&ids)),
                )
                .next("give each node's server.properties with --config, or one node with --node and --data"))
            }
        }
    }
}

fn part_of<'a>(parts: &'a Parts, target: &Target) -> Result<&'a Part, Failure> {
    let id = target.state.id;
    parts.readable.iter().find(|part| part.id() == id).ok_or_else(|| match parts.problems.first() {
        Some(problem) => damaged(problem),
        None => {
            Failure::new(Exit::Failure, format!("cannot restore node {id}"), "the backup does not hold it")
                .next("restore the other nodes, and give this one an empty directory")
        }
    })
}

fn check_fit(target: &Target, part: &Part) -> Outcome {
    let (node, count) = (&part.manifest.node, part.manifest.node.directory_ids.len());
    let refuse = |why: String, next: &str| {
        Err(Failure::new(Exit::Failure, format!("cannot restore node {}", node.id), why).next(next))
    };
    if target.directories.len() != count {
        let why =
            format!("the backup has {count} data directories, and {} are given", target.directories.len());
        return refuse(why, "specify the same number in log.dirs and metadata.log.dir, or with --data");
    }
    if let (Some(ours), Some(theirs)) = (&target.state.cluster_id, &node.cluster_id)
        && ours.text().trim_end_matches("==") != theirs.text().trim_end_matches("==")
    {
        return refuse(
            format!("the backup belongs to cluster {theirs}, not to cluster {ours}"),
            "check cluster.id",
        );
    }
    let is_apart = target.config.as_ref().is_some_and(|(_, config)| config.metadata_dir_apart);
    if is_apart && node.replicas.iter().any(|replica| replica.directory == 0) {
        return refuse(
            "its metadata directory also held partitions".into(),
            "add metadata.log.dir to log.dirs",
        );
    }
    let has_meta = |index| {
        part.manifest.files.iter().any(|it| it.directory == Some(index) && it.name == META_PROPERTIES)
    };
    if !(0..count).all(has_meta) {
        return Err(damaged(&format!("{} lacks a {META_PROPERTIES}", shown(&part.path))));
    }
    Ok(())
}

/// The names that an interrupted restore has written, as its marker lists them.
fn leftovers(directory: &Path) -> BTreeSet<String> {
    let marker = fs::read_to_string(directory.join(RESTORE_MARKER)).unwrap_or_default();
    marker
        .lines()
        .filter(|name| is_plain_name(name) && ![LOCK, RESTORE_MARKER].contains(name))
        .map(str::to_owned)
        .collect()
}

fn check_empty(directory: &Path, all: &[&PathBuf], backup: &Path) -> Outcome {
    let refuse =
        |why: String| Failure::new(Exit::Failure, format!("cannot restore into {}", shown(directory)), why);
    if resolved(directory).starts_with(resolved(backup)) {
        return Err(refuse("it is inside the backup".into()).next("choose another directory"));
    }
    let leftovers = leftovers(directory);
    let is_data = |(name, path): &(String, PathBuf)| {
        ![LOCK, RESTORE_MARKER, "lost+found"].contains(&name.as_str())
            && !leftovers.contains(name)
            && !all.contains(&path)
    };
    match directory.exists().then(|| entries(directory)).transpose()?.into_iter().flatten().find(is_data) {
        Some((name, _)) => Err(refuse(format!(
            "it is not empty (it holds {}), and nothing is overwritten",
            printable(&name)
        ))
        .next("move the directory away first")),
        None => Ok(()),
    }
}

fn files_of(part: &Part, index: usize) -> impl Iterator<Item = &Entry> {
    part.manifest.files.iter().filter(move |entry| entry.directory == Some(index))
}

/// Writes the marker that keeps a node from starting, with the names that the restore will create.
fn begin(directory: &Path, part: &Part, index: usize) -> Outcome {
    discard(directory)?;
    check_space(directory, files_of(part, index).map(|entry| entry.size).sum())?;
    let mut names: BTreeSet<String> =
        files_of(part, index).map(|entry| format!("{}\n", entry.top_name())).collect();
    names.insert(format!("{METADATA_LOG}\n"));
    names
        .extend([META_PROPERTIES, RECOVERY_POINTS, RESTORED_END].map(|name| format!("{name}\n{name}.tmp\n")));
    Owner::of(directory).write(&directory.join(RESTORE_MARKER), &names.into_iter().collect::<Vec<_>>())?;
    sync_directory(directory)
}

/// Removes what an incomplete restore has written, and then its marker.
fn discard(directory: &Path) -> Outcome {
    for path in leftovers(directory).iter().map(|name| directory.join(name)) {
        match fs::symlink_metadata(&path) {
            Ok(found) if found.is_dir() => fs::remove_dir_all(&path),
            Ok(_) => fs::remove_file(&path),
            Err(_) => Ok(()),
        }
        .map_err(cannot("remove", &path))?;
    }
    if directory.join(RESTORE_MARKER).exists() { finish(directory) } else { Ok(()) }
}

fn finish(directory: &Path) -> Outcome {
    sync_directory(directory)?;
    let marker = directory.join(RESTORE_MARKER);
    fs::remove_file(&marker).map_err(cannot("remove", &marker))?;
    sync_directory(directory)
}

fn copy_node(streamer: &mut Streamer, target: &Target, part: &Part) -> Result<NodeState, Failure> {
    let mut scans = Scans::new();
    for (index, directory) in target.directories.iter().enumerate() {
        let (owner, mut logs) = (Owner::of(directory), BTreeSet::new());
        for entry in files_of(part, index) {
            if entry.name.contains('/') && logs.insert(entry.top_name()) {
                owner.create_directory(&directory.join(entry.top_name()))?;
            }
            let path = directory.join(&entry.name);
            let to = Destination { path: &path, owner, modified_ms: entry.modified_ms };
            let read = streamer.stream(&part.path.join(entry.path()), Some(to))?;
            part.mismatch(entry, &read).map_or(Ok(()), |problem| Err(damaged(&problem)))?;
            scans.extend(read.scan.map(|scan| (path, scan)));
        }
        logs.iter().try_for_each(|log| sync_directory(&directory.join(log)))?;
    }
    examine(target, &scans)
}

/// The whole cluster goes back to the backup.
fn rewind(target: &Target, state: &NodeState, plan: &Plan<'_>) -> Outcome {
    let log = target.directories[0].join(METADATA_LOG);
    if log.exists() {
        fs::remove_dir_all(&log).map_err(cannot("replace", &log))?;
    }
    write_log(plan, state, &log, Owner::of(&target.directories[0]))
}

/// The node joins like one with new disks: the controller removes replicas in an unknown directory from every ISR and ELR.
fn distrust(target: &Target, state: &NodeState) -> Outcome {
    let cluster_id = state.cluster_id.clone().expect("every restored directory has a meta.properties");
    for directory in &target.directories {
        let content = files::meta_properties(cluster_id.clone(), state.id, draw_uuid());
        Owner::of(directory).replace(&directory.join(META_PROPERTIES), &content)?;
    }
    let Some(metadata) = state.metadata.as_ref().filter(|_| state.is_controller) else { return Ok(()) };
    let end = format!("{}\n", metadata.end());
    Owner::of(&target.directories[0]).replace(&target.directories[0].join(RESTORED_END), end.as_bytes())?;
    let path = target.directories[0].join(RECOVERY_POINTS);
    let content = files::recovery_points_after_restore(&fs::read(&path).unwrap_or_default(), metadata.end());
    Owner::of(&target.directories[0]).replace(&path, &content)
}

/// The output of a restore.
struct Restored {
    lines: Vec<String>,
    warnings: Vec<String>,
    json: Value,
}

impl Restored {
    fn new(pairs: &[(&Target, &Part)], states: &[NodeState], plan: Option<&Plan<'_>>) -> Self {
        let mut warnings: Vec<String> = states.iter().flat_map(report::damage).collect();
        let line = |(target, part): &(&Target, &Part)| {
            let places: Vec<String> = target.directories.iter().map(|directory| shown(directory)).collect();
            format!(
                "Restored node {} to {}, as of {}.",
                part.id(),
                places.join(", "),
                show_time(part.manifest.created_ms)
            )
        };
        let mut lines: Vec<String> = pairs.iter().map(line).collect();
        let mut json = plan.map_or_else(|| json!({}), |plan| report::assessment_json(&plan.assessment));
        if let Some(plan) = plan {
            lines.push("The whole cluster is restored. Records and changes from after the backup are lost. Start the nodes.".into());
            let at_risk = plan.assessment.partitions.iter().filter(|it| it.coverage >= Coverage::Incomplete);
            warnings.extend(
                at_risk.map(|it| printable(&format!("{} is {} in this backup", it.name, it.coverage.name()))),
            );
            warnings.extend(report::unknown_replicas(&plan.assessment));
        } else {
            lines.extend(next_steps(states));
        }
        json["whole_cluster"] = plan.is_some().into();
        json["nodes"] = states.iter().map(report::node_json).collect();
        json["warnings"] = json!(warnings);
        Self { lines, warnings, json }
    }
}

/// What to do with nodes that were restored without the rest of their cluster.
fn next_steps(states: &[NodeState]) -> Vec<String> {
    let mut lines = vec![
        "This is only a part of the cluster. A restored node neither leads nor votes until it has caught up."
            .to_owned(),
    ];
    let assessment = assess(Sources::new(states)).ok();
    let voters = assessment.as_ref().map_or(&[][..], |assessment| &assessment.voters);
    let restored: Vec<i32> = states.iter().map(|state| state.id).filter(|id| voters.contains(id)).collect();
    if !restored.is_empty() && restored.len() * 2 >= voters.len() {
        lines.push(
            "The other voters are not a majority. Stop all nodes and run `klamm storage recover-quorum`."
                .into(),
        );
        return lines;
    }
    lines.push("If the rest of the cluster is running, start the node.".into());
    if assessment.is_some_and(|assessment| assessment.metadata.recorded_voters().is_some()) {
        let replace = |id| format!("Then make it a voter again: klamm cluster replace-controller {id}");
        lines.extend(restored.iter().map(replace));
    }
    lines.push(
        "To restore the whole cluster, restore every node, then run `klamm storage recover-quorum`.".into(),
    );
    lines
}
