//! Exercises for whoever has no Rust: JSON in, JSON out, as [`crate::session::Lab`] passes it on.
//!
//! | `do` | with | what is answered |
//! |---|---|---|
//! | `exercises` | | what there is |
//! | `exercise` | `name`, `language` | the words, and what answers look like |
//! | `predict` | `name`, `answers` | what is no answer at all; otherwise what was right, and why |
//! | `task` | `name`, `id`, `answer` if there is one | the session in which it is done |
//! | `done` | `name`, `id`, `answer` | whether it is |
//! | `answers` | `name`, `answers` | the file to hand in, and its points |
//! | `restore` | `file` | what such a file holds |
//! | `translations` | `language` | the available languages, and the built-in scenarios that are translated into this one |
//!
//! `answers` are texts by the names of questions and tasks. Explanations come with what they explain, and not before.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::actions::actions;
use super::mark::Form;
use super::translation::{self, Translation};
use super::{AnswerFile, Answers, Exercise, Item, Key, Kind, Mark, Section, all, find, is_script};
use crate::scenario::{self, Scenario};
use crate::session::{Plot, Subject, Tape, When};

/// Exercises that somebody does.
#[derive(Debug, Default)]
pub(crate) struct Desk {
    /// Of a teacher's own, before those that come with the simulator.
    own: Vec<Exercise>,
    /// Playing their worlds once is enough.
    keys: BTreeMap<String, Key>,
}

/// Messages that are answered here.
pub(crate) const MESSAGES: [&str; 8] =
    ["exercises", "exercise", "predict", "task", "done", "answers", "restore", "translations"];

impl Desk {
    pub(crate) fn new(own: Vec<Exercise>) -> Self {
        Self { own, keys: BTreeMap::new() }
    }

    fn find(&self, name: &str) -> Result<Exercise, String> {
        let own = self.own.iter().find(|exercise| exercise.name == name);
        own.cloned().map_or_else(|| find(name), Ok)
    }

    fn key(&mut self, exercise: &Exercise) -> Result<Key, String> {
        if let Some(key) = self.keys.get(&exercise.name) {
            return Ok(key.clone());
        }
        let key = exercise.key()?;
        self.keys.insert(exercise.name.clone(), key.clone());
        Ok(key)
    }

    /// The answer to one of the [`MESSAGES`].
    pub(crate) fn answered(&mut self, what: &str, message: &Value) -> Result<Value, String> {
        let text = |key: &str| {
            message[key].as_str().ok_or_else(|| format!("the message needs the string field {key:?}"))
        };
        let language = message["language"].as_str().unwrap_or("en");
        if what == "exercises" {
            let own = self.own.clone().into_iter();
            let rest =
                all().into_iter().filter(|exercise| !self.own.iter().any(|own| own.name == exercise.name));
            let all: Vec<Value> = own.chain(rest).map(|exercise| row(&exercise, language)).collect();
            return Ok(json!({ "exercises": all }));
        }
        if what == "translations" {
            return translations(&self.own, language);
        }
        if what == "restore" {
            let name =
                AnswerFile::exercise_name(text("file")?).or_else(|| text("name").ok().map(str::to_owned));
            let name = name.ok_or("the file does not name its exercise; add a line \"exercise NAME\"")?;
            let exercise = self.find(&name)?;
            let file = AnswerFile::read(text("file")?, &exercise)?;
            // The page selects radio buttons by their current values.
            let current = |(id, answer): (String, String)| {
                let item = exercise.items.iter().find(|item| item.id == id);
                let item = item.filter(|item| matches!(exercise.form(item), Some(Form::One(..))));
                let answer = item.and_then(|item| exercise.canonical(item, &answer)).unwrap_or(answer);
                (id, answer.into())
            };
            let given: Map<String, Value> = file.answers.given.into_iter().map(current).collect();
            return Ok(json!({ "name": name, "answers": given, "warnings": file.warnings }));
        }
        let exercise = self.find(text("name")?)?;
        let item = |id: &str| {
            let found = exercise.items.iter().find(|item| item.id == id);
            found.ok_or_else(|| format!("the exercise {:?} has no question or task {id:?}", exercise.name))
        };
        match what {
            "exercise" => Ok(shown(&exercise, language)),
            "predict" => {
                let answers = answers(&exercise, &message["answers"]);
                let questions = || exercise.items.iter().filter(|item| !item.is_task());
                let problems: Map<String, Value> = questions()
                    .filter_map(|item| {
                        let answer = answers.answer(&item.id).unwrap_or_default();
                        let problem = if answer.is_empty() {
                            Err("Give an answer first. A guess is fine.".to_owned())
                        } else {
                            exercise.understand(item, answer)
                        };
                        problem.err().map(|problem| (item.id.clone(), problem.into()))
                    })
                    .collect();
                if !problems.is_empty() {
                    return Ok(json!({ "problems": problems }));
                }
                if exercise.is_planted() {
                    return Ok(json!({ "kept": true }));
                }
                let key = self.key(&exercise)?;
                let marks = exercise.judge_questions(&key, &answers);
                let told = exercise.items.iter().enumerate().filter(|(_, item)| !item.is_task()).zip(marks);
                let told = told.map(|((place, item), mark)| {
                    let section = section(&exercise, &item.id, language);
                    let right = exercise.right(&key, place);
                    let mut told = self::mark(&mark);
                    told["right"] = json!(right);
                    told["explanation"] = json!(section.explanation);
                    told
                });
                let worlds = exercise.worlds.iter().enumerate().filter_map(|(number, world)| {
                    let item = questions().find(|item| item.world == number)?;
                    Some((world.name.clone(), json!(exercise.plot(item).link())))
                });
                let worlds: Map<String, Value> = worlds.collect();
                Ok(json!({ "marks": told.collect::<Vec<_>>(), "worlds": worlds }))
            }
            "task" => {
                let item = item(text("id")?)?;
                let mut plot = exercise.plot(item);
                if let Some(answer) = message["answer"].as_str().filter(|answer| !answer.is_empty()) {
                    plot.worlds = vec![struck(&exercise, item, &plot, answer)?];
                }
                Ok(json!({ "plot": plot.link() }))
            }
            "done" => {
                let item = item(text("id")?)?;
                let reached = exercise.reached(item, text("answer")?);
                let section = section(&exercise, &item.id, language);
                let explanation = reached.is_ok().then_some(section.explanation);
                Ok(json!({ "reached": reached.is_ok(), "reason": reached.err(), "explanation": explanation }))
            }
            _ => {
                let answers = answers(&exercise, &message["answers"]);
                if exercise.is_planted() {
                    return Ok(json!({ "file": answers.file() }));
                }
                let key = self.key(&exercise)?;
                let marks = exercise.judge(&key, &answers);
                let points: u32 = marks.iter().map(|mark| mark.points).sum();
                let marks: Vec<Value> = marks.iter().map(mark).collect();
                Ok(
                    json!({ "file": answers.file(), "marks": marks, "points": points, "of": exercise.points() }),
                )
            }
        }
    }
}

/// What was done by hand, by events: only those lead to exactly the same world.
fn struck(
    exercise: &Exercise,
    item: &Item,
    plot: &Plot,
    answer: &str,
) -> Result<Vec<(u64, crate::session::Strike)>, String> {
    let deeds = actions(answer, &exercise.worlds[item.world])?;
    let by_event = deeds.iter().map(|(when, strike)| match when {
        When::Event(event) => Some((*event, strike.clone())),
        _ => None,
    });
    if let Some(deeds) = by_event.collect() {
        return Ok(deeds);
    }
    let Subject::Text(text) = &plot.subject else { unreachable!("exercises have texts") };
    let scenario = scenario::parse("task", "labs", text)
        .map_err(|error| format!("cannot read the scenario: line {error}"))?;
    let (mut world, _) = scenario::play_taped(&scenario, plot.seed, plot.flaw, Tape::without_copies(deeds));
    Ok(world.take_tape().expect("it was given one").struck)
}

fn answers(exercise: &Exercise, given: &Value) -> Answers {
    let given = exercise.items.iter().filter_map(|item| {
        let answer = given[item.id.as_str()].as_str()?.trim();
        (!answer.is_empty()).then(|| (item.id.clone(), answer.to_owned()))
    });
    Answers { exercise: Some(exercise.name.clone()), given: given.collect() }
}

fn section(exercise: &Exercise, id: &str, language: &str) -> Section {
    let sections = &exercise.text(language).sections;
    sections.iter().find(|section| section.id == id).cloned().unwrap_or_default()
}

fn mark(mark: &Mark) -> Value {
    json!({ "id": mark.id, "points": mark.points, "of": mark.points_max, "reason": mark.reason })
}

fn row(exercise: &Exercise, language: &str) -> Value {
    let title = &exercise.text(language).title;
    json!({ "name": exercise.name, "week": exercise.week, "title": title, "points": exercise.points() })
}

/// Everything but what would tell the answers.
fn shown(exercise: &Exercise, language: &str) -> Value {
    let item = |item: &Item| {
        let Section { heading, text, choices, hints, .. } = section(exercise, &item.id, language);
        let (moment, limits) = match &item.kind {
            Kind::Question { moment, .. } => (moment.clone(), String::new()),
            Kind::Planted { .. } => (None, String::new()),
            Kind::Task { moment, deeds_max, without, only, .. } => {
                let most =
                    deeds_max.map(|max| format!("at most {max} action{}", if max == 1 { "" } else { "s" }));
                let without = (!without.is_empty()).then(|| format!("without {}", without.join(", ")));
                let only = (!only.is_empty()).then(|| format!("only {}", only.join(", ")));
                let limits: Vec<String> = most.into_iter().chain(without).chain(only).collect();
                (moment.clone(), limits.join("; "))
            }
        };
        json!({
            "id": item.id,
            "points": item.points,
            "task": item.is_task(),
            "world": exercise.worlds.get(item.world).map(|world| &world.name),
            "moment": moment,
            "limits": limits,
            "heading": heading,
            "text": text,
            "choices": choices,
            "hints": hints,
            "form": exercise.form(item).as_ref().map(form),
        })
    };
    let world = |world: &Scenario| {
        let code = translation::code(language);
        let translation =
            exercise.translations.iter().find(|it| it.scenario == world.name && it.language == code);
        let english = || json!({ "title": world.title, "text": world.teaches, "captions": {} });
        let mut shown = translation.map_or_else(english, translated);
        shown["name"] = json!(world.name);
        shown["script"] = json!(listing(world));
        shown
    };
    let text = exercise.text(language);
    json!({
        "name": exercise.name,
        "week": exercise.week,
        "points": exercise.points(),
        "language": exercise.texts.iter().find(|(_, known)| known == text).map(|(language, _)| language),
        "title": text.title,
        "introduction": text.introduction,
        // A world that may be seen before the questions are answered.
        "open": (exercise.is_open || exercise.is_planted()).then(|| exercise.plot(&exercise.items[0]).link()),
        "planted": exercise.is_planted(),
        "program": exercise.program,
        "items": exercise.items.iter().map(item).collect::<Vec<_>>(),
        "worlds": exercise.worlds.iter().map(world).collect::<Vec<_>>(),
    })
}

/// The title, description and step captions of a scenario in another language.
fn translated(translation: &Translation) -> Value {
    let captions = translation.captions.iter().map(|(step, caption)| (step.clone(), json!(caption)));
    json!({ "title": translation.title, "text": translation.description, "captions": captions.collect::<Map<_, _>>() })
}

fn translations(own: &[Exercise], language: &str) -> Result<Value, String> {
    let (built_in, exercises) = (translation::built_in()?, all());
    let of_exercises =
        own.iter().chain(&exercises).flat_map(|exercise| &exercise.texts).map(|(code, _)| code);
    let mut languages: Vec<&String> = of_exercises.chain(built_in.iter().map(|it| &it.language)).collect();
    languages.sort_by_key(|code| (*code != "en", *code));
    languages.dedup();
    let language = Some(translation::code(language)).filter(|code| languages.contains(&code));
    let language = language.unwrap_or_else(|| "en".to_owned());
    let scenarios = built_in.iter().filter(|it| it.language == language);
    let scenarios: Map<String, Value> = scenarios.map(|it| (it.scenario.clone(), translated(it))).collect();
    Ok(json!({ "languages": languages, "language": language, "scenarios": scenarios }))
}

/// A scenario as students read it: without its title, description, expected result, former names and comment lines.
fn listing(world: &Scenario) -> String {
    let (mut is_header, mut is_hidden) = (true, false);
    let mut lines: Vec<&str> = Vec::new();
    for line in world.text.lines().filter(|line| !line.trim_start().starts_with('#')) {
        is_header &= !is_script(line);
        if !line.starts_with(' ') {
            let keyword = line.split(' ').next().unwrap_or_default();
            is_hidden =
                is_header && ["title", "teaches", "description", "renamed", "expect"].contains(&keyword);
        }
        let is_extra_gap = line.is_empty() && lines.last().is_none_or(|last| last.is_empty());
        if !is_hidden && !is_extra_gap {
            lines.push(line);
        }
    }
    lines.join("\n")
}

fn form(form: &Form) -> Value {
    let (kind, names, none) = match form {
        Form::One(names, none) => ("one", &names[..], *none),
        Form::Some(names) => ("some", &names[..], "nothing"),
        Form::Row(names) => ("row", &names[..], "nothing"),
        Form::Number(none) => ("number", &[][..], *none),
    };
    json!({ "kind": kind, "names": names, "none": none, "example": form.example() })
}
