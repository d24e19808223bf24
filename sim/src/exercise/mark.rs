//! What is right, by playing the worlds, and points for answers.

use klamm_wire::ErrorCode;

use super::actions::actions;
use super::answer_file::typed;
use super::{Answers, Exercise, Item, Kind};
use crate::checkers::Check;
use crate::scenario::{self, Measure, Measurement, Scenario, unknown};
use crate::session::{Subject, Tape};

/// What the runs say: the right answers of an exercise, in the order of its questions and tasks.
#[derive(Clone, Debug)]
pub struct Key(Vec<Vec<String>>);

/// What an answer gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    /// Of the question or task.
    pub id: String,
    /// Points it gets.
    pub points: u32,
    /// Points there are.
    pub points_max: u32,
    /// Why points are lost, in one sentence.
    pub reason: Option<String>,
}

/// What an answer is made of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// One of these names, or the word for none.
    One(Vec<String>, &'static str),
    /// Any of these names, in whatever order.
    Some(Vec<String>),
    /// These names in their order.
    Row(Vec<String>),
    /// A number, or the word for none.
    Number(&'static str),
}

/// Words for an empty answer, unless the question has such a name.
const EMPTY: [&str; 8] =
    ["none", "nothing", "nobody", "empty", "-", "no records", "no leader", "no partitions"];

impl Form {
    /// How an answer looks.
    pub(super) fn example(&self) -> String {
        match self {
            Self::One(names, none) => {
                let names = names.iter().map(String::as_str).chain([*none]).filter(|name| !name.is_empty());
                let names: Vec<&str> = names.take(9).collect();
                if names.len() < 9 { names.join(" or ") } else { format!("{} ...", names[..3].join(", ")) }
            }
            Self::Some(_) => "names separated by spaces, or \"nothing\"".to_owned(),
            Self::Row(_) => "names in order, separated by spaces, or \"nothing\"".to_owned(),
            Self::Number("") => "a number".to_owned(),
            Self::Number(none) => format!("a number, or \"{none}\""),
        }
    }

    /// Reads an answer. `world` knows the former names of its records.
    ///
    /// # Errors
    /// A sentence that says what is expected.
    fn read(&self, answer: &str, world: Option<&Scenario>) -> Result<Vec<String>, String> {
        let (names, may_be_empty) = match self {
            Self::One(names, none) => (&names[..], !none.is_empty()),
            Self::Some(names) | Self::Row(names) => (&names[..], true),
            Self::Number(none) => (&[][..], !none.is_empty()),
        };
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let find = |word: &str| match world {
            Some(world) => world.resolve(word, &names),
            None => names.iter().copied().find(|name| name.eq_ignore_ascii_case(word)),
        };
        let typed = typed(answer);
        let words = typed.split(|symbol: char| symbol.is_whitespace() || matches!(symbol, ',' | ';'));
        // Punctuation is dropped only from words that are not names as they stand.
        let is_punctuation = |symbol: char| "\"'`[](){}.".contains(symbol);
        let words = words.map(|word| match word.trim_end_matches(is_punctuation) {
            _ if find(word).is_some() => word,
            // ".5" is not 5.
            rest => rest.trim_start_matches(|symbol| symbol != '.' && is_punctuation(symbol)),
        });
        let is_filler = |word: &str| word.is_empty() || (word == "and" && find(word).is_none());
        let words: Vec<&str> = words.filter(|word| !is_filler(word)).collect();
        let phrase = words.join(" ").to_lowercase();
        let says_empty = EMPTY.contains(&phrase.as_str()) && find(&phrase).is_none();
        if may_be_empty && (says_empty || phrase == "nothing" || matches!(typed.trim(), "[]" | "{}" | "()")) {
            return Ok(Vec::new());
        }
        let invalid = || format!("Invalid answer {answer:?}: expected {}.", self.example());
        let named = |word: &&str| {
            let name = find(word).ok_or_else(|| sentence(&unknown("name", word, names.iter().copied())));
            name.map(str::to_owned)
        };
        match (self, &words[..]) {
            (Self::One(..), [_]) | (Self::Some(_) | Self::Row(_), [_, ..]) => {
                words.iter().map(named).collect()
            }
            (Self::Number(_), [word]) => {
                word.parse::<i64>().map(|number| vec![number.to_string()]).map_err(|_| invalid())
            }
            _ => Err(invalid()),
        }
    }

    /// An answer as people write it.
    fn written(&self, answer: &[String]) -> String {
        match self {
            Self::One(_, none) | Self::Number(none) if answer.is_empty() => (*none).to_owned(),
            _ if answer.is_empty() => "nothing".to_owned(),
            _ => answer.join(" "),
        }
    }

    fn is_same(&self, one: &[String], other: &[String]) -> bool {
        let sorted = |answer: &[String]| {
            let mut answer = answer.to_vec();
            answer.sort_unstable();
            answer.dedup();
            answer
        };
        if matches!(self, Self::Some(_)) { sorted(one) == sorted(other) } else { one == other }
    }
}

/// What an answer to a measure looks like in a world.
fn form(measure: &Measure, scenario: &Scenario) -> Form {
    let records = || scenario.records().into_iter().map(str::to_owned).collect();
    match measure {
        Measure::Leader(_) => Form::One(scenario.machine_names(), "none"),
        Measure::InSync(_) => Form::Some(scenario.machine_names()),
        Measure::Records(..) | Measure::ReadBy(_) => Form::Row(records()),
        Measure::Fates { is_counted: false, .. } => Form::Some(records()),
        Measure::Epoch(_) | Measure::Copies(..) | Measure::Fates { .. } => Form::Number(""),
        Measure::End(..) | Measure::HighWatermark(..) | Measure::Offset(..) | Measure::Committed(..) => {
            Form::Number("none")
        }
        Measure::Heard(_) => {
            Form::One(ErrorCode::ALL.iter().map(|code| code.name().to_owned()).collect(), "nothing")
        }
        Measure::Owned(_) => Form::Some(scenario.partition_names()),
        Measure::Which(choices) => Form::One(choices.iter().map(|choice| choice.name.clone()).collect(), ""),
    }
}

impl Exercise {
    /// What an answer to a question looks like; `None` for a task.
    pub(super) fn form(&self, item: &Item) -> Option<Form> {
        match &item.kind {
            Kind::Question { measure, .. } => Some(form(measure, &self.worlds[item.world])),
            Kind::Planted { choices, .. } => Some(Form::One(choices.clone(), "")),
            Kind::Task { .. } => None,
        }
    }

    /// Plays the worlds that are asked about, each once.
    ///
    /// # Errors
    /// In a sentence, what is wrong with the exercise: a run ends early, or not exactly one choice is true.
    pub fn key(&self) -> Result<Key, String> {
        if let Some(planted) = &self.planted {
            return planted.right(&self.items).map(Key);
        }
        let mut right = vec![Vec::new(); self.items.len()];
        for (number, world) in self.worlds.iter().enumerate() {
            let is_here = |item: &&Item| item.world == number;
            let asked = self.items.iter().filter(is_here).filter_map(|item| match &item.kind {
                Kind::Question { measure, moment } => {
                    Some(Measurement { measure: measure.clone(), moment: moment.clone(), found: None })
                }
                Kind::Task { .. } | Kind::Planted { .. } => None,
            });
            let asked: Vec<Measurement> = asked.collect();
            if asked.is_empty() {
                continue;
            }
            let (found, failure) = scenario::examine(world, self.seed, self.flaw, asked);
            if let Some(failure) = failure.filter(|failure| failure.check == Check::Script) {
                return Err(format!("{}.scenario: a step of the script failed: {failure}", world.name));
            }
            let questions = self.items.iter().enumerate();
            let questions = questions.filter(|(_, item)| item.world == number && !item.is_task());
            for ((place, item), asked) in questions.zip(found) {
                let Some(found) = asked.found else {
                    return Err(format!(
                        "{}.scenario: the run ended before the moment of question {:?}",
                        world.name, item.id
                    ));
                };
                if matches!(asked.measure, Measure::Which(_)) && found.len() != 1 {
                    let true_ones = if found.is_empty() { "none".to_owned() } else { found.join(" and ") };
                    return Err(format!(
                        "exercise: exactly one choice of {:?} must be true; true choices: {true_ones}",
                        item.id
                    ));
                }
                right[place] = found;
            }
        }
        Ok(Key(right))
    }

    /// Whether something could be an answer to a question at all.
    ///
    /// # Errors
    /// In a sentence, what could stand there.
    pub fn understand(&self, item: &Item, answer: &str) -> Result<(), String> {
        match self.form(item) {
            Some(form) => form.read(answer, self.worlds.get(item.world)).map(|_| ()),
            None => Ok(()),
        }
    }

    /// An answer to a question in its current spelling; `None` for a task or an invalid answer.
    pub(super) fn canonical(&self, item: &Item, answer: &str) -> Option<String> {
        let form = self.form(item)?;
        form.read(answer, self.worlds.get(item.world)).ok().map(|answer| form.written(&answer))
    }

    /// The right answer to a question, as people write it; `None` for a task.
    pub fn right(&self, key: &Key, place: usize) -> Option<String> {
        self.form(&self.items[place]).map(|form| form.written(&key.0[place]))
    }

    /// Points for answers, in the order of the questions and tasks.
    pub fn judge(&self, key: &Key, answers: &Answers) -> Vec<Mark> {
        self.marks(key, answers, |_| true)
    }

    /// Points for the questions alone: nothing is played again.
    pub(super) fn judge_questions(&self, key: &Key, answers: &Answers) -> Vec<Mark> {
        self.marks(key, answers, |item| !item.is_task())
    }

    fn marks(&self, key: &Key, answers: &Answers, is_wanted: impl Fn(&Item) -> bool) -> Vec<Mark> {
        let mark = |(place, item): (usize, &Item)| {
            let reason = match answers.answer(&item.id) {
                None => Some("No answer.".to_owned()),
                Some(answer) => match self.form(item) {
                    Some(form) => match form.read(answer, self.worlds.get(item.world)) {
                        Ok(answer) if form.is_same(&answer, &key.0[place]) => None,
                        Ok(answer) => {
                            let [right, given] = [&key.0[place], &answer].map(|it| in_words(item, &form, it));
                            Some(format!("Correct answer: {right}. Your answer: {given}."))
                        }
                        Err(reason) => Some(reason),
                    },
                    None => self.reached(item, answer).err(),
                },
            };
            let points = if reason.is_none() { item.points } else { 0 };
            Mark { id: item.id.clone(), points, points_max: item.points, reason }
        };
        self.items.iter().enumerate().filter(|(_, item)| is_wanted(item)).map(mark).collect()
    }

    /// Plays again what was done by hand.
    ///
    /// # Errors
    /// In a sentence, why the task is not done.
    pub(super) fn reached(&self, item: &Item, answer: &str) -> Result<(), String> {
        let Kind::Task { goal, moment, deeds_max, without, only } = &item.kind else { return Ok(()) };
        let deeds = actions(answer, &self.worlds[item.world])?;
        if let Some(max) = deeds_max.filter(|max| deeds.len() > *max) {
            return Err(format!("Too many actions: {} used, at most {max} allowed.", deeds.len()));
        }
        for (_, strike) in &deeds {
            let text = strike.to_string();
            let word = text.split(' ').next().unwrap_or_default();
            let is_in = |words: &[String]| words.iter().any(|known| known == word);
            if is_in(without) || !(only.is_empty() || is_in(only)) {
                return Err(format!("The action {text:?} is not allowed in this task."));
            }
        }
        let plot = self.plot(item);
        let Subject::Text(text) = &plot.subject else { unreachable!("exercises have texts") };
        let scenario = scenario::parse("task", "labs", text)
            .map_err(|error| format!("Cannot read the scenario: line {error}."))?;
        let count = deeds.len();
        let tape = Tape::without_copies(deeds);
        let (mut world, _) = scenario::play_taped(&scenario, plot.seed, plot.flaw, tape);
        let tape = world.take_tape().expect("it was given one");
        if tape.goals.first().is_some_and(Option::is_some) {
            return Ok(());
        }
        let late = count - tape.struck.len();
        let without_effect =
            tape.remarks.iter().find_map(|remark| remark.text.strip_prefix("** No effect: "));
        let note = match without_effect {
            _ if late > 0 => format!(" Actions after the end of the run: {late} of {count}."),
            Some(action) => format!(" {}", sentence(&format!("this action had no effect: {action}"))),
            None => String::new(),
        };
        let when =
            moment.as_ref().map_or("by the end of the run".to_owned(), |it| format!("at the moment {it:?}"));
        Err(format!("The goal was not reached {when}: {goal}.{note}"))
    }
}

/// An answer inside a sentence: an empty one says what there is none of.
fn in_words(item: &Item, form: &Form, answer: &[String]) -> String {
    match &item.kind {
        Kind::Question { measure, .. } if answer.is_empty() => match measure {
            Measure::Leader(_) => "no leader",
            Measure::InSync(_) => "no replicas",
            Measure::Records(..) | Measure::ReadBy(_) | Measure::Fates { .. } => "no records",
            Measure::Heard(_) => "no response",
            Measure::Owned(_) => "no partitions",
            _ => "none",
        }
        .to_owned(),
        _ => form.written(answer),
    }
}

/// A message with a capital letter and a full stop.
pub(super) fn sentence(message: &str) -> String {
    let mut characters = message.chars();
    let first = characters.next().map(|first| first.to_ascii_uppercase());
    let end = if message.ends_with(['.', '?']) { "" } else { "." };
    first.into_iter().chain(characters).chain(end.chars()).collect()
}
