//! `klamm sim merge`: one campaign from the files of its shards.

use std::path::PathBuf;

use clap::Args;
use klamm_sim::campaign::rows::{Merged, write};
use klamm_sim::report::Report;

use super::{make_report_directory, print_report, save, save_report};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::pages::campaign::Extras;
use crate::text;

/// `klamm sim merge`.
#[derive(Debug, Args)]
#[command(after_help = "\
Each shard of a campaign leaves a file runs.jsonl. Files are merged as sets: a run that stands in
two of them counts once, and one that has ended in two ways is an error. What comes of it is what
one machine would have written, byte for byte.

Exit codes:
  0  every seed was run, without a violation
  1  seeds are missing
  2  a file cannot be read, or belongs to another campaign
  3  a run found a violation")]
pub(super) struct MergeCommand {
    /// Files runs.jsonl of shards, or directories that hold one
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Writes the report of the whole campaign into this directory
    #[arg(long, value_name = "DIRECTORY")]
    report: Option<PathBuf>,
}

impl MergeCommand {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let mut merged = Merged::default();
        for path in &self.files {
            let file = if path.is_dir() { path.join("runs.jsonl") } else { path.clone() };
            let what = || format!("cannot merge {}", file.display());
            let text = text::read(&file)?;
            merged.add(&text).map_err(|error| Failure::new(Exit::Usage, what(), error))?;
        }
        let Some(options) = merged.options().cloned() else {
            return Err(Failure::new(Exit::Usage, "there is nothing to merge", "the files are empty"));
        };
        let mut summary = merged.summary;
        if summary.commits.is_empty() {
            // Earlier versions did not record theirs, and it is not the commit of this program.
            summary.commits.insert("unknown".to_owned());
        }
        let report = Report { options: &options, summary: &summary, wall_ms: 0 };
        if let Some(directory) = &self.report {
            make_report_directory(directory)?;
            save(&directory.join("runs.jsonl"), &write(&options, &summary))?;
            save_report(directory, &report, &Extras::default())?;
        }
        print_report(&report, self.report.as_deref(), context);
        let missing = (0..options.seeds).map(|index| options.first_seed.wrapping_add(index));
        let missing: Vec<u64> = missing.filter(|seed| !summary.runs.contains_key(seed)).collect();
        if !report.holds() {
            Err(Failure::new(Exit::Violation, "the campaign found a violation", report.verdict()))
        } else if let Some(first) = missing.first() {
            let why =
                format!("{} of {} seeds were not run, the first is {first}", missing.len(), options.seeds);
            Err(Failure::new(Exit::Failure, "the campaign is not complete", why)
                .next("run the missing shard again with --resume"))
        } else {
            Ok(())
        }
    }
}
