//! What is right, by playing the worlds, and points for answers.

use klamm_wire::ErrorCode;

use super::answers::deeds;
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

impl Form {
    /// How an answer looks.
    pub(super) fn example(&self) -> String {
        match self {
            Self::One(names, none) => {
                let names = names.iter().map(String::as_str).chain([*none]).filter(|name| !name.is_empty());
                let names: Vec<&str> = names.take(9).collect();
                if names.len() < 9 { names.join(" or ") } else { format!("{} ...", names[..3].join(", ")) }
            }
            Self::Some(_) => "names with spaces between, or nothing".to_owned(),
            Self::Row(_) => "names in their order with spaces between, or nothing".to_owned(),
            Self::Number("") => "a number".to_owned(),
            Self::Number(none) => format!("a number, or {none}"),
        }
    }

    /// Reads an answer.
    ///
    /// # Errors
    /// In a sentence, what could stand there.
    fn read(&self, answer: &str) -> Result<Vec<String>, String> {
        let words: Vec<&str> = answer
            .split(|symbol: char| symbol.is_whitespace() || symbol == ',')
            .filter(|word| !word.is_empty())
            .collect();
        let named = |names: &[String], word: &str| {
            let found = names.iter().find(|name| *name == word);
            let found = found.or_else(|| names.iter().find(|name| name.eq_ignore_ascii_case(word)));
            found.cloned().ok_or_else(|| {
                let known = names.iter().map(String::as_str);
                unknown("answer here", word, known)
            })
        };
        let is_none =
            |none: &str| words.len() == 1 && !none.is_empty() && words[0].eq_ignore_ascii_case(none);
        match self {
            Self::One(_, none) | Self::Number(none) if is_none(none) => Ok(Vec::new()),
            Self::Some(_) | Self::Row(_) if is_none("nothing") => Ok(Vec::new()),
            Self::One(names, _) => match words[..] {
                [word] => named(names, word).map(|name| vec![name]),
                _ => Err(format!("one word is the answer: {}", self.example())),
            },
            Self::Number(_) => match words[..] {
                [word] if word.parse::<i64>().is_ok() => {
                    Ok(vec![word.parse::<i64>().unwrap_or_default().to_string()])
                }
                _ => Err(format!("{answer:?} is not {}", self.example())),
            },
            Self::Some(names) | Self::Row(names) => words.iter().map(|word| named(names, word)).collect(),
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
        Measure::Leader(_) => Form::One(scenario.machine_names(), "nobody"),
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
                return Err(format!("{}.scenario: the run ends early: {failure}", world.name));
            }
            let questions = self.items.iter().enumerate();
            let questions = questions.filter(|(_, item)| item.world == number && !item.is_task());
            for ((place, item), asked) in questions.zip(found) {
                let Some(found) = asked.found else {
                    return Err(format!(
                        "{}.scenario: the run ends before {:?} can be answered",
                        world.name, item.id
                    ));
                };
                if matches!(asked.measure, Measure::Which(_)) && found.len() != 1 {
                    let true_ones = if found.is_empty() { "none".to_owned() } else { found.join(" and ") };
                    return Err(format!(
                        "exercise: of the choices of {:?} one has to be true; {true_ones} is",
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
            Some(form) => form.read(answer).map(|_| ()),
            None => Ok(()),
        }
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
                None => Some("there is no answer".to_owned()),
                Some(answer) => match self.form(item) {
                    Some(form) => match form.read(answer) {
                        Ok(answer) if form.is_same(&answer, &key.0[place]) => None,
                        Ok(answer) => {
                            let right = form.written(&key.0[place]);
                            Some(format!("the run says {right}, the answer was {}", form.written(&answer)))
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
        let deeds = deeds(answer, &self.worlds[item.world].moments())?;
        if let Some(max) = deeds_max.filter(|max| deeds.len() > *max) {
            return Err(format!("{} things were done by hand, and {max} are allowed", deeds.len()));
        }
        for (_, strike) in &deeds {
            let text = strike.to_string();
            let word = text.split(' ').next().unwrap_or_default();
            let is_in = |words: &[String]| words.iter().any(|known| known == word);
            if is_in(without) || !(only.is_empty() || is_in(only)) {
                return Err(format!("{text:?} is not allowed here"));
            }
        }
        let plot = self.plot(item);
        let Subject::Text(text) = &plot.subject else { unreachable!("exercises have texts") };
        let scenario = scenario::parse("task", "labs", text)
            .map_err(|error| format!("the world cannot be read: line {error}"))?;
        let count = deeds.len();
        let tape = Tape::without_copies(deeds);
        let (mut world, _) = scenario::play_taped(&scenario, plot.seed, plot.flaw, tape);
        let tape = world.take_tape().expect("it was given one");
        if tape.goals.first().is_some_and(Option::is_some) {
            return Ok(());
        }
        let late = count - tape.struck.len();
        let vain = tape.remarks.iter().find_map(|remark| remark.text.strip_prefix("** nothing came of "));
        let late = match vain {
            _ if late > 0 => format!("; {late} of {count} deeds come after its end"),
            Some(vain) => format!("; nothing came of {vain}"),
            None => String::new(),
        };
        let when = moment
            .as_ref()
            .map_or("the run ends".to_owned(), |moment| format!("at {moment} it has to be so"));
        Err(format!("{when}, and it was not so: {goal}{late}"))
    }
}
