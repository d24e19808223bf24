//! What the simulator leaves in a directory: pages, runs to replay, traces, and the rows of campaigns.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use klamm_reports::Again;
use klamm_sim::replay;
use klamm_sim::run::{Options, run};
use klamm_sim::shrink::{Shrunk, token};
use klamm_sim::trace::Detail;

use super::results::trace_text;
use super::{make_report_directory, save};
use crate::exit::{Exit, Failure, Outcome};
use crate::pages::run::{Subject, page};

/// Does a run again to draw it, and writes the page `name`.html.
pub(super) fn save_page(
    directory: &Path,
    name: &str,
    seed: u64,
    options: &Options,
    subject: Subject,
) -> Outcome {
    let mut subject = subject;
    subject.notes.push(("Configuration and workload of the seed".to_owned(), options.describe(seed)));
    let outcome = run(seed, &Options { trace: Some(Detail::Film), ..options.clone() });
    save(&directory.join(format!("{name}.html")), &page(subject, &outcome))
}

/// The page of a seed, a file that `klamm sim replay` runs again, and a trace of everything.
pub(super) fn save_run(directory: &Path, name: &str, seed: u64, options: &Options, line: String) -> Outcome {
    make_report_directory(directory)?;
    let again = |purpose: &str, line: String| Again { purpose: purpose.to_owned(), line };
    let subject = Subject {
        name: format!("Seed {seed}"),
        again: vec![
            again("Repeat the run", line.clone()),
            again("Trace its state changes", format!("{line} --trace")),
            again("Shrink it, if it fails", line.replacen("sim run", "sim shrink", 1)),
        ],
        ..Subject::default()
    };
    save_page(directory, name, seed, options, subject)?;
    let options = Options { trace: Some(Detail::All), ..options.clone() };
    let outcome = run(seed, &options);
    let file = |extension: &str| directory.join(format!("seed-{seed}.{extension}"));
    save(&file("run"), &replay::write(&outcome, &options))?;
    save(&file("trace"), &trace_text(&outcome))
}

/// The page of a run that was replayed.
pub(super) fn save_replay(directory: &Path, seed: u64, options: &Options, line: String) -> Outcome {
    make_report_directory(directory)?;
    let subject = Subject {
        name: format!("Replay of seed {seed}"),
        again: vec![Again { purpose: "Repeat the run".to_owned(), line }],
        ..Subject::default()
    };
    save_page(directory, "index", seed, options, subject)
}

/// The page of the smallest run that fails like another one.
pub(super) fn save_shrunk(directory: &Path, name: &str, shrunk: &Shrunk) -> Outcome {
    let line = format!("klamm sim replay {}", token(shrunk));
    let subject = Subject {
        name: format!("Shrunk run of seed {}", shrunk.seed),
        again: vec![Again { purpose: "Repeat the run".to_owned(), line }],
        ..Subject::default()
    };
    save_page(directory, name, shrunk.outcome.seed, &shrunk.options, subject)
}

/// A file that rows are added to as they come, so that whoever is stopped can go on, and that is put in order at the end.
pub(super) struct Rows {
    path: PathBuf,
    file: Mutex<File>,
}

impl Rows {
    /// What the file holds, if one is to be gone on with and there is one. `read` says in words what is wrong with it.
    pub(super) fn known<T>(
        path: &Path,
        resumes: bool,
        read: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<Option<T>, Failure> {
        let Some(text) = resumes.then(|| fs::read_to_string(path).ok()).flatten() else { return Ok(None) };
        read(&text).map(Some).map_err(|error| {
            Failure::new(Exit::Usage, format!("cannot resume from {}", path.display()), error)
                .next("omit --resume to start a new campaign")
        })
    }

    /// Begins the file with what there is so far.
    pub(super) fn begin(path: PathBuf, text: &str) -> Result<Self, Failure> {
        save(&path, text)?;
        let file = File::options().append(true).open(&path).map_err(|error| unwritable(&path, error))?;
        Ok(Self { path, file: Mutex::new(file) })
    }

    /// Adds a row. What cannot be written is told at the end, when the whole file is written.
    pub(super) fn push(&self, line: &str) {
        if let Ok(mut file) = self.file.lock() {
            let _ = file.write_all(line.as_bytes());
        }
    }

    /// Writes the file anew with its rows in order: who made them, and when, leaves no trace.
    pub(super) fn close(self, text: &str) -> Outcome {
        drop(self.file);
        let sorted = self.path.with_extension("jsonl.tmp");
        save(&sorted, text)?;
        fs::rename(&sorted, &self.path).map_err(|error| unwritable(&self.path, error))
    }
}

fn unwritable(path: &Path, error: std::io::Error) -> Failure {
    Failure::new(Exit::Failure, format!("cannot write {}", path.display()), error)
}
