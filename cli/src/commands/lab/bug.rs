//! `klamm lab bug`: an exercise about a bug that nobody has seen before.

use std::fs;
use std::path::PathBuf;

use clap::Args;
use klamm_sim::exercise::plant;

use super::secret;
use crate::commands::sim::save;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::render::print_line;

/// Creates a debugging exercise with an injected bug that a secret selects.
#[derive(Debug, Args)]
#[command(after_help = "\
The same secret always creates the same exercise. Give the folder to your students, who open it with:

  klamm lab --exercise find-it

Grading needs the secret:

  klamm lab grade submissions --exercise find-it --secret-file secret")]
pub(super) struct Bug {
    /// The directory to write to
    #[arg(default_value = "find-it")]
    directory: PathBuf,
    #[command(flatten)]
    secret: secret::Secret,
}

impl Bug {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let secret = self.secret.read()?;
        let cannot = |why: String| {
            Failure::new(
                Exit::Failure,
                format!("cannot write the exercise to {}", self.directory.display()),
                why,
            )
        };
        let is_taken = fs::read_dir(&self.directory).is_ok_and(|mut entries| entries.next().is_some());
        if is_taken && !self.directory.join("exercise").is_file() {
            return Err(cannot("the directory contains other files".to_owned())
                .next("choose a new or empty directory"));
        }
        say("Searching for a run that exposes a bug. This may take a minute.");
        let files = plant(&secret).map_err(cannot)?;
        fs::create_dir_all(&self.directory).map_err(|error| cannot(error.to_string()))?;
        for (name, text) in &files {
            save(&self.directory.join(name), text)?;
        }
        let directory = self.directory.display().to_string();
        print_line(&if context.is_json() {
            serde_json::json!({ "directory": directory }).to_string()
        } else {
            format!("The exercise is in {directory}. Give that folder to your students, and keep the secret.")
        });
        Ok(())
    }
}
