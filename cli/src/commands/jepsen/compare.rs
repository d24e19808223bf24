//! `klamm jepsen compare`: two histories or more side by side, of systems that met the same faults.

use std::path::{Path, PathBuf};

use clap::Args;
use klamm_jepsen::account::{Account, Accountant};
use klamm_jepsen::contract::reason_key;
use klamm_jepsen::history::{Op, Reader};
use klamm_jepsen::{Checker, Options, Verdict};
use serde_json::{Value, json};

use super::check::Promise;
use super::{open, unreadable};
use crate::commands::sim::{make_report_directory, save, say_page};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::pages::comparison::{self, Judged};
use crate::render::{print_json, print_line, print_table, progress_bar};

const COMPARE_HELP: &str = "\
Record the histories with the same faults, then compare them:

  klamm jepsen run --nodes 3 --seed 7 --write-back 30 --history klamm.jsonl
  klamm jepsen run --nodes 3 --seed 7 --write-back 30 --history kafka.jsonl --broker jepsen/brokers/apache-kafka
  klamm jepsen compare klamm.jsonl kafka.jsonl --report out

Each system is named after its file. Its guarantees are read from its history; the options apply to
histories that do not state them. The exit code is 3 if a system violated a guarantee.";

#[derive(Debug, Args)]
#[command(after_help = COMPARE_HELP)]
pub(super) struct Compare {
    /// The history files
    #[arg(required = true, num_args = 2..=6, value_name = "HISTORY")]
    files: Vec<PathBuf>,
    /// Write an HTML report with all systems on one time axis to this directory
    #[arg(long, value_name = "DIRECTORY")]
    report: Option<PathBuf>,
    #[command(flatten)]
    promise: Promise,
}

impl Compare {
    pub(super) fn run(self, context: &Context) -> Outcome {
        let names = names(&self.files);
        let judged = self.files.iter().zip(names).map(|(file, name)| {
            let (account, verdict) = self.judge(file, context)?;
            Ok(Judged { name, account, verdict })
        });
        let judged = judged.collect::<Result<Vec<_>, Failure>>()?;
        if let Some(directory) = &self.report {
            make_report_directory(directory)?;
            let line = format!("klamm {}", std::env::args().skip(1).collect::<Vec<_>>().join(" "));
            save(&directory.join("index.html"), &comparison::page(&judged, line))?;
            say_page(directory);
        }
        if context.is_json() {
            print_json(&judged.iter().map(object).collect());
        } else {
            print_line(&comparison::lead(&judged));
            print_line("");
            let headers: Vec<&str> =
                std::iter::once("").chain(judged.iter().map(|it| it.name.as_str())).collect();
            let rows = comparison::rows(&judged).into_iter().map(|(name, entries)| {
                std::iter::once(name).chain(entries.into_iter().map(|entry| entry.text)).collect()
            });
            print_table(context, &headers, rows.collect());
            let reasons = comparison::reasons(&judged);
            if !reasons.is_empty() {
                print_line(&format!("\n{}", reasons.join("\n")));
            }
        }
        let broken: Vec<&str> =
            judged.iter().filter(|it| it.is_broken()).map(|it| it.name.as_str()).collect();
        if broken.is_empty() {
            return Ok(());
        }
        let next = "`klamm jepsen check` lists each violation";
        Err(Failure::new(Exit::Violation, "guarantees were violated", format!("by {}", broken.join(", ")))
            .next(next))
    }

    /// Reads a history twice: only then it is known what it had promised.
    fn judge(&self, file: &Path, context: &Context) -> Result<(Account, Verdict), Failure> {
        let mut accountant = Accountant::new(self.promise.circumstances());
        read(file, context, |op| {
            accountant.push(op);
            Ok(())
        })?;
        let account = accountant.finish();
        let mut circumstances = account.circumstances.clone();
        // The checker learns by itself what the history tells of faults, and when.
        circumstances.faults = self.promise.circumstances().faults;
        let mut checker = Checker::new(Options { circumstances, ..Options::default() });
        read(file, context, |op| {
            checker
                .push(op)
                .map_err(|error| Failure::new(Exit::Usage, format!("cannot check {}", file.display()), error))
        })?;
        Ok((account, checker.verdict()))
    }
}

fn read(file: &Path, context: &Context, mut take: impl FnMut(&Op) -> Outcome) -> Outcome {
    let (source, length) = open(file)?;
    if length.is_none() {
        let what = format!("cannot compare {}", file.display());
        return Err(
            Failure::new(Exit::Usage, what, "the history must be read twice").next("save it to a file first")
        );
    }
    let bar = progress_bar(context, None, "{spinner} {msg}");
    bar.set_message(format!("reading {}", file.display()));
    let (mut reader, mut op) = (Reader::new(source), Op::default());
    while reader
        .read(&mut op)
        .map_err(|error| unreadable(format!("cannot check {}", file.display()), error))?
    {
        take(&op)?;
    }
    bar.finish_and_clear();
    Ok(())
}

/// The names of the files without their endings, or their paths where those are not different.
fn names(files: &[PathBuf]) -> Vec<String> {
    let short = |file: &PathBuf| file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let all: Vec<String> = files.iter().map(short).collect();
    let is_unique = |name: &String| all.iter().filter(|other| *other == name).count() == 1;
    let named = files.iter().zip(&all);
    named
        .map(|(file, name)| if is_unique(name) { name.clone() } else { file.display().to_string() })
        .collect()
}

/// A system for programs. Times are in milliseconds.
fn object(judged: &Judged) -> Value {
    let Judged { name, account, verdict } = judged;
    let (longest, all) = account.away(None);
    let faults = comparison::faults(std::slice::from_ref(judged)).into_iter().map(|fault| {
        let (longest, all) = account.away(Some(&fault));
        let times = account.faults.iter().filter(|struck| struck.name == fault).count();
        json!({ "fault": fault, "times": times, "away_longest_ms": longest / 1_000_000, "away_ms": all / 1_000_000 })
    });
    let lost_allowed = account.lost_allowed.iter().map(|(reason, count)| (reason_key(reason), *count));
    json!({
        "name": name,
        "system": account.system,
        "promise": account.circumstances.promise(),
        "valid": !judged.is_broken(),
        "acknowledged": account.acknowledged,
        "refused": account.refused,
        "unknown": account.unknown,
        "lost": account.lost,
        "lost_allowed": lost_allowed.collect::<Value>(),
        "unread": account.unread,
        "doubled": account.doubled,
        "ended": account.ended.len(),
        "recovered": account.not_recovered.is_none(),
        "seconds": account.end / 1_000_000_000,
        "away_longest_ms": longest / 1_000_000,
        "away_ms": all / 1_000_000,
        "faults": faults.collect::<Vec<_>>(),
        "violations": verdict.violated(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn systems_are_called_as_their_files_unless_that_says_nothing() {
        let files = ["a/klamm.jsonl", "b/kafka.edn"].map(PathBuf::from);
        assert_eq!(names(&files), ["klamm", "kafka"]);
        let files = ["a/history.jsonl", "b/history.jsonl"].map(PathBuf::from);
        assert_eq!(names(&files), ["a/history.jsonl", "b/history.jsonl"]);
    }
}
