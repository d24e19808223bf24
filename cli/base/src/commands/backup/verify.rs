//! `klamm backup verify`.

use std::path::PathBuf;

use clap::Args;
use klamm_core::recovery::{Assessment, Coverage, NodeState, Sources, assess};
use serde_json::{Value, json};

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::offline::copy::Streamer;
use crate::offline::examine::{Scans, examine};
use crate::offline::manifest::Contents;
use crate::offline::part::{Part, Parts};
use crate::offline::{printable, report, shown};
use crate::render::{counted, human_bytes, print_json, print_line, print_table};
use crate::when::show_time;

#[derive(Debug, Args)]
pub(super) struct Verify {
    /// The directory of the backup
    backup: PathBuf,
    /// Accept a backup that holds only some of the cluster's nodes
    #[arg(long)]
    partial: bool,
}

/// A problem fails the verification, a warning does not.
#[derive(Default)]
struct Findings {
    problems: Vec<String>,
    warnings: Vec<String>,
}

impl Verify {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let Parts { readable: parts, problems } = Parts::expect(&self.backup, Contents::Backup)?;
        let mut findings = Findings { problems, warnings: Vec::new() };
        let mut streamer = Streamer::new(
            context,
            parts.iter().fold(0, |sum, part| part.manifest.size().saturating_add(sum)),
        );
        let mut states = Vec::new();
        for part in &parts {
            states.extend(verify_part(part, &mut streamer, &mut findings)?);
        }
        drop(streamer);
        let assessment = match assess(Sources::new(&states)) {
            _ if states.is_empty() => None,
            Ok(assessment) => Some(assessment),
            Err(error) => {
                findings.problems.push(printable(&format!("the parts do not form a cluster: {error}")));
                None
            }
        };
        assessment.iter().for_each(|assessment| self.check_coverage(assessment, &mut findings));
        if context.is_json() {
            print_json(&as_json(&parts, &states, assessment.as_ref(), &findings));
        } else {
            print(context, &parts, &states, assessment.as_ref(), &findings);
        }
        match findings.problems.first() {
            None => Ok(()),
            Some(first) => {
                let what = format!(
                    "the backup {} has {}",
                    shown(&self.backup),
                    counted(findings.problems.len(), "problem")
                );
                Err(Failure::new(Exit::Violation, what, first))
            }
        }
    }

    fn check_coverage(&self, assessment: &Assessment<'_>, findings: &mut Findings) {
        if !assessment.missing_nodes.is_empty() {
            let list = if self.partial { &mut findings.warnings } else { &mut findings.problems };
            list.push(format!(
                "the backup has no usable copy of {}",
                report::nodes(&assessment.missing_nodes)
            ));
        }
        for (coverage, lacks) in
            [(Coverage::Incomplete, "no undamaged in-sync replica"), (Coverage::Lost, "no replica")]
        {
            let count = report::count(assessment, coverage);
            if count > 0 {
                findings.problems.push(format!("the backup has {lacks} of {}", counted(count, "partition")));
            }
        }
        if !assessment.outdated_nodes.is_empty() {
            findings.warnings.push(format!(
                "the parts are from different times: {} ran again before node {} was copied. A restore uses the newest replica \
                 of each partition, so transactions and committed offsets may not match across partitions",
                report::nodes(&assessment.outdated_nodes),
                assessment.source
            ));
        }
        findings.warnings.extend(report::unknown_replicas(assessment));
    }
}

/// Reads every file of a part. Returns what it holds, unless its files are not those that were written.
fn verify_part(
    part: &Part,
    streamer: &mut Streamer,
    findings: &mut Findings,
) -> Result<Option<NodeState>, Failure> {
    let mut problems = part.check_listing()?;
    let mut scans = Scans::new();
    // After a wrong listing, a name may lead to a pipe or out of the backup.
    for entry in if problems.is_empty() { &part.manifest.files[..] } else { &[] } {
        let path = part.path.join(entry.path());
        match streamer.stream(&path, None) {
            Ok(read) => {
                problems.extend(part.mismatch(entry, &read));
                scans.extend(read.scan.map(|scan| (path, scan)));
            }
            Err(failure) if failure.exit == Exit::Interrupted => return Err(failure),
            Err(failure) => problems.push(failure.to_string()),
        }
    }
    let state = match problems.is_empty().then(|| examine_part(part, &scans)) {
        Some(Ok(state)) => Some(state),
        Some(Err(why)) => {
            problems.push(why);
            None
        }
        None => None,
    };
    findings.problems.extend(problems.into_iter().chain(state.iter().flat_map(report::damage)));
    Ok(state)
}

fn examine_part(part: &Part, scans: &Scans) -> Result<NodeState, String> {
    let state = examine(&part.target(part.directories()), scans)
        .map_err(|failure| printable(&failure.to_string()))?;
    if state.directory_ids != part.manifest.node.directory_ids {
        return Err(format!("{} does not hold the directories that its manifest names", shown(&part.path)));
    }
    if state.metadata.is_none() {
        return Err(format!("{} has no metadata log", shown(&part.path)));
    }
    Ok(state)
}

fn print(
    context: &Context,
    parts: &[Part],
    states: &[NodeState],
    assessment: Option<&Assessment<'_>>,
    findings: &Findings,
) {
    let row = |part: &Part| {
        let state = states.iter().find(|state| state.id == part.id());
        let [role, metadata] = report::node_cells(state.unwrap_or(&part.manifest.node));
        vec![
            part.id().to_string(),
            role,
            show_time(part.manifest.created_ms),
            if state.is_some() { metadata } else { "-".into() },
            part.manifest.node.replicas.len().to_string(),
            human_bytes(part.manifest.size().min(u64::MAX / 10)),
        ]
    };
    print_table(
        context,
        &["NODE", "ROLE", "CREATED", "METADATA", "REPLICAS", "SIZE"],
        parts.iter().map(row).collect(),
    );
    print_line("");
    assessment.iter().for_each(|assessment| report::print_partitions(context, assessment));
    report::print_list("Warning: ", &findings.warnings);
    report::print_list("Problem: ", &findings.problems);
    if let Some(assessment) = assessment.filter(|_| findings.problems.is_empty()) {
        let extent =
            if assessment.missing_nodes.is_empty() { "covers every node" } else { "covers only a part" };
        print_line(&format!(
            "The backup is valid and {extent} of cluster {}.",
            printable(&assessment.cluster_id.text())
        ));
    }
}

fn as_json(
    parts: &[Part],
    states: &[NodeState],
    assessment: Option<&Assessment<'_>>,
    findings: &Findings,
) -> Value {
    let node = |part: &Part| {
        let mut json = report::node_json(
            states.iter().find(|state| state.id == part.id()).unwrap_or(&part.manifest.node),
        );
        json["created_ms"] = part.manifest.created_ms.into();
        json["files"] = part.manifest.files.len().into();
        json["bytes"] = part.manifest.size().into();
        json
    };
    let mut json = assessment.map_or_else(|| json!({}), report::assessment_json);
    json["valid"] = findings.problems.is_empty().into();
    json["nodes"] = parts.iter().map(node).collect();
    json["problems"] = json!(findings.problems);
    json["warnings"] = json!(findings.warnings);
    json
}
