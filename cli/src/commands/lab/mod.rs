//! `klamm lab`: worlds and exercises in a browser; students' programs under simulated time and faults, and their grades.

mod answers;
mod bug;
mod create;
mod exercise;
mod export;
mod grade;
mod page;
mod secret;
mod test;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::{Args, Subcommand};
use klamm_labs::network::Kind;
use klamm_labs::program::sweep;

use super::serve::signals::Signals;
use crate::context::Context;
use crate::exit::{Exit, Outcome};

/// `klamm lab` and what stands behind it.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Lab {
    #[command(flatten)]
    page: page::Page,
    #[command(subcommand)]
    command: Option<LabCommand>,
}

#[derive(Debug, Subcommand)]
enum LabCommand {
    /// Lists the built-in exercises
    List,
    /// Grades one answer file, or validates your own exercise
    Check(exercise::Check),
    /// Creates a complete exercise that you can edit
    New(create::New),
    /// Creates a debugging exercise with an injected bug that a secret selects
    Bug(bug::Bug),
    /// Writes a starter program for a workload of klamm lab test
    Starter(create::Starter),
    /// Tests your own node, in any language, with simulated time and network faults
    Test(test::Test),
    /// Grades the answer files or programs of a class
    Grade(grade::Grade),
    /// Exports the lab as a static website
    Export(export::Export),
}

impl Lab {
    /// Does it; without a subcommand, opens the page.
    ///
    /// # Errors
    /// A program breaks a promise, or something cannot be started or written.
    pub fn run(self, context: &Context) -> Outcome {
        match self.command {
            None => self.page.run(context),
            Some(LabCommand::List) => exercise::list(context),
            Some(LabCommand::Check(check)) => check.run(context),
            Some(LabCommand::New(new)) => new.run(context),
            Some(LabCommand::Starter(starter)) => starter.run(context),
            Some(LabCommand::Bug(bug)) => bug.run(context),
            Some(LabCommand::Test(test)) => test.run(context),
            Some(LabCommand::Grade(grade)) => grade.run(context),
            Some(LabCommand::Export(export)) => export.run(context),
        }
    }
}

/// A name that the processes of this test carry, and no others.
fn mark() -> String {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    format!("{}-{}", std::process::id(), since.as_nanos())
}

/// Programs under test do not get the terminal's Ctrl-C: they end with this process.
fn end_with_us(mark: String) {
    std::thread::spawn(move || {
        let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return };
        let _inside = runtime.enter();
        let Ok(mut signals) = Signals::new() else { return };
        runtime.block_on(signals.next());
        for _ in 0..3 {
            sweep(&mark);
            std::thread::sleep(Duration::from_millis(10));
        }
        std::process::exit(Exit::Interrupted.code().into());
    });
}

/// Runs that compute at a time.
fn processors(jobs: Option<usize>) -> usize {
    jobs.unwrap_or_else(|| std::thread::available_parallelism().map_or(1, Into::into))
}

/// A word as one argument of a shell command.
fn quoted(word: &str) -> String {
    let is_plain = |symbol: char| symbol.is_ascii_alphanumeric() || "-_./=:,+@%".contains(symbol);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', "'\\''")),
    }
}

fn fault(name: &str) -> Result<Kind, String> {
    Kind::from_name(name).ok_or_else(|| {
        let known: Vec<&str> = Kind::ALL.iter().map(|kind| kind.name()).collect();
        format!("unknown fault; expected one of: {}", known.join(", "))
    })
}
