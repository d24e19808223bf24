//! `klamm lab starter` and `klamm lab new`: write built-in files to start from. They never overwrite a file.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

use clap::Args;
use klamm_sim::exercise::{Files, STARTERS, files_of, template};
use serde_json::{Value, json};

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{print_json, print_line, print_table};

#[derive(Debug, Args)]
#[command(after_help = "\
Each starter has one bug, which klamm lab test finds. Existing files are never overwritten.

  klamm lab starter                    lists the starters
  klamm lab starter broadcast          writes broadcast.py
  klamm lab starter lin-kv week9       writes week9/lin_kv.rs")]
pub(super) struct Starter {
    /// The workload. Without it, the starters are listed
    workload: Option<String>,
    /// The directory to write to
    #[arg(default_value = ".")]
    directory: PathBuf,
}

impl Starter {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let Some(workload) = &self.workload else {
            list(context);
            return Ok(());
        };
        let Some(starter) = STARTERS.iter().find(|starter| starter.workload == workload) else {
            let known: Vec<&str> = STARTERS.iter().map(|starter| starter.workload).collect();
            let what = format!("cannot write a starter for {workload:?}");
            let failure = Failure::new(Exit::Usage, what, "there is no starter for this workload");
            return Err(failure.next(format!("use one of: {}", known.join(", "))));
        };
        let (name, source) = starter.file;
        let files = Files::from([(name.to_owned(), source.to_owned())]);
        let change = (self.directory != Path::new(".")).then(|| format!("cd {}", argument(&self.directory)));
        let commands = change.into_iter().chain(starter.commands.iter().map(|command| (*command).to_owned()));
        write(&self.directory, &files, "To find its bug, run:", &commands.collect::<Vec<_>>(), context)
    }
}

fn list(context: &Context) {
    let rows = STARTERS.iter().map(|starter| [starter.workload, starter.language, starter.file.0]);
    if context.is_json() {
        let row = |[workload, language, file]: [&str; 3]| json!({ "workload": workload, "language": language, "file": file });
        return print_json(&rows.map(row).collect::<Value>());
    }
    let rows = rows.map(|row| row.map(str::to_owned).to_vec());
    print_table(context, &["workload", "language", "file"], rows.collect());
    print_line("\nTo write one, run: klamm lab starter WORKLOAD");
}

#[derive(Debug, Args)]
#[command(after_help = "\
The exercise works as it is; edit its text files to make it your own. Existing files are never
overwritten. The format is described in docs/teach/exercises.md.

  klamm lab new my-exercise                   a small exercise with two questions and a task
  klamm lab new my-acks --from 04-acks        a copy of a built-in exercise")]
pub(super) struct New {
    /// The directory to write to. Its name becomes the name of the exercise
    directory: PathBuf,
    /// Copies this built-in exercise instead of the template
    #[arg(long, value_name = "NAME")]
    from: Option<String>,
}

impl New {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let files = match &self.from {
            None => template(),
            Some(name) => files_of(name).map_err(|error| {
                Failure::new(Exit::Usage, format!("cannot copy the exercise {name:?}"), error)
                    .next("klamm lab list shows the built-in exercises")
            })?,
        };
        let folder = argument(&self.directory);
        let commands = [format!("klamm lab check {folder}"), format!("klamm lab --exercise {folder}")];
        write(
            &self.directory,
            &files,
            "To see its correct answers, and to open it in a browser, run:",
            &commands,
            context,
        )
    }
}

/// A path as one argument of a shell command.
fn argument(path: &Path) -> String {
    let path = path.to_string_lossy();
    super::quoted(&if path.starts_with('-') { format!("./{path}") } else { path.into_owned() })
}

/// Writes the files, or none if one of them exists, and prints the commands to run next.
fn write(directory: &Path, files: &Files, purpose: &str, commands: &[String], context: &Context) -> Outcome {
    let cannot = |path: &Path, why: String| {
        Failure::new(Exit::Failure, format!("cannot write {}", path.display()), why)
    };
    let paths: Vec<PathBuf> = files.keys().map(|name| directory.join(name)).collect();
    if let Some(path) = paths.iter().find(|path| path.symlink_metadata().is_ok()) {
        return Err(cannot(path, "the file already exists".to_owned())
            .next("choose another directory, or move the file"));
    }
    fs::create_dir_all(directory).map_err(|error| cannot(directory, error.to_string()))?;
    for (path, text) in paths.iter().zip(files.values()) {
        let written = File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes()));
        written.map_err(|error| cannot(path, error.to_string()))?;
    }
    let paths: Vec<String> = paths.iter().map(|path| path.display().to_string()).collect();
    if context.is_json() {
        print_json(&json!({ "files": paths, "commands": commands }));
    } else {
        paths.iter().for_each(|path| print_line(&format!("Created {path}")));
        print_line(&format!("\n{purpose}\n  {}", commands.join("\n  ")));
    }
    Ok(())
}
