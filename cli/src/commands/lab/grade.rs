//! `klamm lab grade`: points for a folder of submissions.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use clap::Args;
use klamm_labs::grade::{Grade as Graded, Mark, Rubric, Submission, grade, submissions, tables};
use klamm_sim::exercise::{Answers, Exercise, Key, Mark as AnswerMark};
use serde_json::Value;

use super::answers::answers;
use super::exercise::solved;
use super::{end_with_us, mark, processors, secret};
use crate::commands::sim::{make_report_directory, save};
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::render::{print_json, print_table, progress_bar};

const GRADE_HELP: &str = "\
Each folder or file in the directory is a submission. For programs, a rubric assigns the points:

  {\"run\": [\"python3\", \"main.py\"],
   \"items\": [{\"name\": \"one node\", \"workload\": \"kafka\", \"points\": 4, \"nodes\": 1},
             {\"name\": \"all faults\", \"workload\": \"kafka\", \"points\": 6, \"seeds\": 100}]}

The seeds are derived from the secret, so they are the same for every student and on every machine.

  klamm lab grade submissions --rubric week3.json --secret-file secret
  klamm lab grade submissions --exercise 04-acks         answer files need no rubric or secret";

#[derive(Debug, Args)]
#[command(after_help = GRADE_HELP)]
pub(super) struct Grade {
    /// The directory with the submissions
    directory: PathBuf,
    /// Grades answers to this exercise. A submission is an answer file, or a folder that contains one
    #[arg(long, value_name = "NAME|FOLDER", conflicts_with = "rubric")]
    exercise: Option<String>,
    /// The rubric [default: rubric.json in the directory]
    #[arg(long, value_name = "FILE")]
    rubric: Option<PathBuf>,
    /// A file with the secret from which the seeds are derived
    #[arg(long, value_name = "FILE", required_unless_present = "exercise")]
    secret_file: Option<PathBuf>,
    /// Treats the directory as one submission, as in Gradescope and GitHub Classroom
    #[arg(long)]
    single: bool,
    /// The directory for grades, results and traces
    #[arg(long, value_name = "DIRECTORY", default_value = "klamm-grades")]
    report: PathBuf,
    /// Number of parallel runs [default: the number of CPUs]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: Option<u8>,
}

fn unreadable(what: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Usage, format!("cannot read {}", what.display()), why)
}

impl Grade {
    pub(super) fn run(self, context: &Context) -> Outcome {
        if let Some(name) = &self.exercise {
            let (exercise, key) = solved(name, self.secret_file.as_ref())?;
            let found = self.submissions(Path::new(""))?;
            make_report_directory(&self.report)?;
            return self.tell(&self.grade_answers(&exercise, &key, &found, context), context);
        }
        let path = self.rubric.clone().unwrap_or_else(|| self.directory.join("rubric.json"));
        let text = crate::text::read_to_string(&path).map_err(|error| {
            unreadable(&path, error)
                .next("write a rubric, as klamm lab grade --help shows, and pass it with --rubric")
        })?;
        let rubric = Rubric::parse(&text).map_err(|error| unreadable(&path, error))?;
        let secret = secret::read(&self.secret_file.clone().unwrap_or_default())?;
        let found = self.submissions(&path)?;
        make_report_directory(&self.report)?;
        self.tell(&self.grade(&rubric, &found, &secret, context)?, context)
    }

    /// Whatever lies in the directory, but for the rubric.
    fn submissions(&self, rubric: &Path) -> Result<Vec<Submission>, Failure> {
        let found = match self.single {
            true => {
                let whole =
                    self.directory.canonicalize().map_err(|error| unreadable(&self.directory, error))?;
                let name = whole.file_name().unwrap_or_default().to_string_lossy().into_owned();
                vec![Submission { name, path: whole }]
            }
            false => {
                let mut found = submissions(&self.directory, rubric)
                    .map_err(|error| unreadable(&self.directory, error))?;
                // The teacher's own files may be in the same directory.
                let own = [
                    Some(self.report.as_path()),
                    self.secret_file.as_deref(),
                    self.exercise.as_ref().map(Path::new),
                ];
                let own: Vec<PathBuf> =
                    own.into_iter().flatten().filter_map(|path| path.canonicalize().ok()).collect();
                found.retain(|submission| {
                    !submission.path.canonicalize().is_ok_and(|path| own.contains(&path))
                });
                found
            }
        };
        if found.is_empty() {
            let why = "the directory contains no submissions";
            return Err(Failure::new(
                Exit::Usage,
                format!("nothing to grade in {}", self.directory.display()),
                why,
            ));
        }
        Ok(found)
    }

    /// Answers to an exercise, on all processors.
    fn grade_answers(
        &self,
        exercise: &Exercise,
        key: &Key,
        found: &[Submission],
        context: &Context,
    ) -> Vec<Graded> {
        let bar =
            progress_bar(context, Some(found.len() as u64), "{bar:40} {pos} of {len} submissions  {msg}");
        let next = AtomicUsize::new(0);
        let work = || {
            let mut graded = Vec::new();
            while let Some(submission) = found.get(next.fetch_add(1, Ordering::Relaxed)) {
                graded.push(graded_answers(exercise, key, submission, found));
                bar.inc(1);
            }
            graded
        };
        let mut grades: Vec<Graded> = thread::scope(|scope| {
            let workers: Vec<_> =
                (0..processors(self.jobs.map(usize::from))).map(|_| scope.spawn(work)).collect();
            workers.into_iter().flat_map(|worker| worker.join().expect("it has not panicked")).collect()
        });
        bar.finish_and_clear();
        grades.sort_by(|one, other| one.name.cmp(&other.name));
        grades
    }

    fn tell(&self, grades: &[Graded], context: &Context) -> Outcome {
        self.save(grades)?;
        if context.is_json() {
            print_json(&grades.iter().map(tables::json).collect::<Value>());
        } else {
            print(grades, context);
            say(&format!("grades: {}", self.report.join("grades.csv").display()));
        }
        Ok(())
    }

    fn grade(
        &self,
        rubric: &Rubric,
        found: &[Submission],
        secret: &str,
        context: &Context,
    ) -> Result<Vec<Graded>, Failure> {
        let mark = mark();
        let place = std::env::temp_dir().join(format!("klamm-lab-{mark}"));
        end_with_us(mark);
        let bar =
            progress_bar(context, Some(found.len() as u64), "{bar:40} {pos} of {len} submissions  {msg}");
        let mut grades = Vec::new();
        for submission in found {
            bar.set_message(klamm_labs::message::shown(&submission.name));
            let graded = fs::create_dir_all(&place).and_then(|()| {
                grade(rubric, submission, secret, processors(self.jobs.map(usize::from)), &place)
            });
            // What a program has left there is nobody's.
            let _ = fs::remove_dir_all(&place);
            grades.push(graded.map_err(|error| {
                Failure::new(Exit::Failure, format!("cannot grade {}", submission.path.display()), error)
            })?);
            bar.inc(1);
        }
        bar.finish_and_clear();
        Ok(grades)
    }

    /// One table, and for each submission what graders of others read.
    fn save(&self, grades: &[Graded]) -> Outcome {
        save(&self.report.join("grades.csv"), &tables::csv(grades))?;
        let pretty = |value: &Value| format!("{value:#}\n");
        for grade in grades {
            let directory = if self.single { self.report.clone() } else { self.report.join(&grade.name) };
            make_report_directory(&directory)?;
            save(&directory.join("results.json"), &pretty(&tables::gradescope(grade)))?;
            save(&directory.join("classroom.json"), &pretty(&tables::classroom(grade)))?;
            let traces = grade.marks.iter().filter(|mark| mark.reason.is_some());
            let traces = traces.map(|mark| format!("== {}\n{}\n", mark.item, tables::explanation(mark)));
            save(&directory.join("lost-points.txt"), &traces.collect::<String>())?;
        }
        Ok(())
    }
}

/// Points for somebody's answers; a file that cannot be read has none.
fn graded_answers(exercise: &Exercise, key: &Key, submission: &Submission, all: &[Submission]) -> Graded {
    let began = Instant::now();
    let mark = |mark: AnswerMark| Mark {
        item: mark.id,
        points: f64::from(mark.points),
        points_max: f64::from(mark.points_max),
        seeds: (0, 0),
        reason: mark.reason,
        trace: None,
    };
    let marks = match answers(&submission.path, exercise) {
        Ok(answers) => {
            let name = klamm_labs::message::shown(&submission.name);
            answers.warnings.iter().for_each(|warning| say(&format!("warning: {name}: {warning}")));
            answers.marks(exercise, key)
        }
        Err(reason) => {
            let none = exercise.judge(key, &Answers::default()).into_iter();
            none.map(|mark| AnswerMark { reason: Some(reason.clone()), ..mark }).collect()
        }
    };
    // `ann.txt` beside a folder `ann` keeps its extension, so that each has its own report.
    let is_unique = all.iter().filter(|other| student(&other.name) == student(&submission.name)).count() == 1;
    let name = if is_unique { student(&submission.name) } else { &submission.name }.to_owned();
    Graded { name, marks: marks.into_iter().map(mark).collect(), took: began.elapsed() }
}

/// The name of a submission without the extension `.txt`, in any case.
fn student(name: &str) -> &str {
    name.rsplit_once('.')
        .filter(|(_, extension)| extension.eq_ignore_ascii_case("txt"))
        .map_or(name, |(stem, _)| stem)
}

fn print(grades: &[Graded], context: &Context) {
    let rows = grades.iter().map(|grade| {
        let (points, of) = grade.total();
        let reason = grade.marks.iter().find_map(|mark| mark.reason.clone()).unwrap_or_default();
        let name = klamm_labs::message::shown(&grade.name);
        vec![name, format!("{} of {}", tables::number(points), tables::number(of)), reason]
    });
    print_table(context, &["submission", "points", "first reason for lost points"], rows.collect());
}
