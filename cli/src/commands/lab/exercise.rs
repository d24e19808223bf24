//! Exercises in a terminal: what there is, and points for a file of answers.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use klamm_sim::exercise::{Exercise, Files, Key, Mark, all, find};
use serde_json::{Value, json};

use super::answers::answers;
use super::{quoted, secret};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::render::{counted, print_json, print_line, print_table};

/// No file of an exercise is longer.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// `klamm lab list`.
pub(super) fn list(context: &Context) -> Outcome {
    let all = all();
    if context.is_json() {
        let row = |exercise: &Exercise| {
            let title = &exercise.text("en").title;
            json!({ "name": exercise.name, "week": exercise.week, "title": title, "points": exercise.points() })
        };
        print_json(&all.iter().map(row).collect::<Value>());
        return Ok(());
    }
    let row = |exercise: &Exercise| {
        vec![exercise.name.clone(), exercise.points().to_string(), exercise.text("en").title.clone()]
    };
    print_table(context, &["exercise", "points", ""], all.iter().map(row).collect());
    print_line("\nTo open one, run: klamm lab --exercise NAME");
    Ok(())
}

/// An exercise by its name, or from a folder.
pub(super) fn exercise(name: &str) -> Result<Exercise, Failure> {
    let path = Path::new(name);
    if !path.is_dir() {
        return find(name).map_err(|error| {
            Failure::new(Exit::Usage, format!("cannot find the exercise {name:?}"), error).next(
                "klamm lab list shows the built-in exercises; for your own, give the path of its folder",
            )
        });
    }
    let cannot = |why: String| {
        Failure::new(Exit::Usage, format!("cannot read the exercise in {}", path.display()), why)
    };
    let files = files(path).map_err(cannot)?;
    let whole = path.canonicalize().map_err(|error| cannot(error.to_string()))?;
    let name = whole.file_name().unwrap_or_default().to_string_lossy().into_owned();
    Exercise::read(&name, &files).map_err(cannot)
}

fn files(folder: &Path) -> Result<Files, String> {
    let mut files = Files::new();
    for entry in fs::read_dir(folder).map_err(|error| error.to_string())? {
        let path = entry.map_err(|error| error.to_string())?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let is_part = name == "exercise" || name.ends_with(".scenario") || name.ends_with(".md");
        if is_part && !name.starts_with('.') && path.is_file() {
            let text = text(&path)?;
            files.insert(name, text);
        }
    }
    Ok(files)
}

fn text(path: &Path) -> Result<String, String> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let size = fs::metadata(path).map_err(|error| format!("{name}: {error}"))?.len();
    if size > FILE_BYTES_MAX {
        return Err(format!("{name}: the file is larger than {} KiB", FILE_BYTES_MAX >> 10));
    }
    let bytes = fs::read(path).map_err(|error| format!("{name}: {error}"))?;
    // A legacy encoding would be misread silently, and translations are not in Latin-1.
    if str::from_utf8(&bytes).is_err() && !matches!(bytes[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
        return Err(format!("{name}: unknown text encoding; save the file as UTF-8"));
    }
    Ok(crate::text::decode(&bytes))
}

/// An exercise, and what is right in it.
///
/// # Errors
/// It cannot be read or played, or a bug is planted in it whose secret is missing.
pub(super) fn solved(name: &str, secret_file: Option<&PathBuf>) -> Result<(Exercise, Key), Failure> {
    let exercise = exercise(name)?;
    allow(&exercise, secret_file)?;
    let key = exercise
        .key()
        .map_err(|error| Failure::new(Exit::Usage, format!("cannot run the exercise {name}"), error))?;
    Ok((exercise, key))
}

/// What a planted bug is, only those learn who have its secret.
///
/// # Errors
/// There is no secret, or another one.
fn allow(exercise: &Exercise, secret_file: Option<&PathBuf>) -> Outcome {
    if !exercise.is_planted() {
        return Ok(());
    }
    let cannot = |why| Failure::new(Exit::Usage, "cannot grade an exercise with an injected bug", why);
    let file = secret_file.ok_or_else(|| {
        cannot("the correct answers are protected by a secret")
            .next("students: submit the answer file; teachers: add --secret-file")
    })?;
    match exercise.is_planted_by(&secret::read(file)?) {
        true => Ok(()),
        false => Err(cannot("the exercise was created with a different secret")),
    }
}

/// Points for answers to an exercise.
#[derive(Debug, Args)]
#[command(after_help = "\
An answer file has one line \"ID = ANSWER\" for each question; the exercise's page saves such a file.
Without an answer file, the command validates your own exercise and prints its correct answers.

Exit codes:
  0  all answers are correct
  2  the exercise, the file or an answer cannot be read
  3  an answer is wrong or missing")]
pub(super) struct Check {
    /// The name of a built-in exercise, or the folder of your own
    exercise: String,
    /// The answer file, or a folder that contains it
    answers: Option<PathBuf>,
    /// The secret of an exercise that klamm lab bug created
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
}

impl Check {
    pub(super) fn run(&self, context: &Context) -> Outcome {
        let (exercise, key) = solved(&self.exercise, self.secret_file.as_ref())?;
        let Some(path) = &self.answers else {
            let is_own = Path::new(&self.exercise).is_dir();
            let rows = exercise.items.iter().enumerate().map(|(place, item)| {
                let right = exercise.right(&key, place).unwrap_or_else(|| "(task)".to_owned());
                vec![item.id.clone(), item.points.to_string(), if is_own { right } else { String::new() }]
            });
            print_table(context, &["", "points", if is_own { "right" } else { "" }], rows.collect());
            return Ok(());
        };
        let answers = answers(path, &exercise).map_err(|error| {
            Failure::new(Exit::Usage, format!("cannot read the answers in {}", path.display()), error)
        })?;
        answers.warnings.iter().for_each(|warning| say(&format!("warning: {warning}")));
        let marks = answers.marks(&exercise, &key);
        let (points, of) = (marks.iter().map(|mark| mark.points).sum::<u32>(), exercise.points());
        if context.is_json() {
            let mark = |mark: &Mark| json!({ "id": mark.id, "points": mark.points, "of": mark.points_max, "reason": mark.reason });
            let marks: Vec<Value> = marks.iter().map(mark).collect();
            print_json(&json!({ "exercise": exercise.name, "points": points, "of": of, "marks": marks }));
        } else {
            let rows = marks.iter().map(|mark| {
                let points = format!("{} of {}", mark.points, mark.points_max);
                vec![mark.id.clone(), points, mark.reason.clone().unwrap_or_else(|| "Correct.".to_owned())]
            });
            print_table(context, &["", "points", ""], rows.collect());
        }
        let wrong: Vec<&str> =
            marks.iter().filter(|mark| mark.reason.is_some()).map(|mark| mark.id.as_str()).collect();
        if !wrong.is_empty() {
            let why = format!("wrong or missing answers: {}", wrong.join(", "));
            let exit = if answers.has_malformed_answer() { Exit::Usage } else { Exit::Violation };
            return Err(Failure::new(exit, format!("{points} of {of} points"), why)
                .next(format!("to see the run: klamm lab --exercise {}", quoted(&self.exercise))));
        }
        if !context.is_json() {
            print_line(&format!("\nAll answers are correct: {}.", counted(u64::from(of), "point")));
        }
        Ok(())
    }
}
