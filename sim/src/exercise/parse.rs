//! From the files of a folder to an [`Exercise`].

use klamm_core::flaw::Flaw;

use super::actions::original_verb;
use super::planted::{Planted, What};
use super::translation::Translation;
use super::{Exercise, Files, Item, Kind, Text};
use crate::scenario::{self, Line, Measure, Names, Reader, Scenario, SyntaxError, unknown};

type Read<T> = Result<T, SyntaxError>;

/// What is done by hand begins with one of these words.
const DEEDS: [&str; 14] = [
    "kill",
    "power-off",
    "start",
    "pause",
    "resume",
    "cut-off",
    "reconnect",
    "fill-disk",
    "free-disk",
    "lose",
    "hold",
    "release",
    "send",
    "read",
];

impl Exercise {
    /// Reads the files of an exercise.
    ///
    /// # Errors
    /// The first thing that is wrong: `FILE:LINE:COLUMN: WHAT`.
    pub fn read(name: &str, files: &Files) -> Result<Self, String> {
        let file = |name: &str, what: &str| {
            files.get(name).ok_or_else(|| format!("{name}: this file is missing; it must contain {what}"))
        };
        let mut worlds = Vec::new();
        for (file, text) in files {
            let Some(world) = file.strip_suffix(".scenario") else { continue };
            let world = scenario::parse(world, "labs", text).map_err(|error| format!("{file}:{error}"))?;
            worlds.push(world);
        }
        file("exercise", "the questions")?;
        file("en.md", "the English text")?;
        let mut exercise = Self {
            name: name.to_owned(),
            week: 0,
            items: Vec::new(),
            program: None,
            texts: Vec::new(),
            seed: 1,
            flaw: None,
            is_open: false,
            planted: None,
            worlds,
            translations: Vec::new(),
        };
        let lines = scenario::lines(&files["exercise"]).map_err(|error| format!("exercise:{error}"))?;
        exercise.read_lines(&lines).map_err(|error| format!("exercise:{error}"))?;
        if exercise.items.is_empty() {
            return Err("exercise:1:1: expected at least one question or task".to_owned());
        }
        exercise.sort_worlds();
        let languages = files.keys().filter_map(|file| file.strip_suffix(".md")).filter(|it| it.len() == 2);
        for language in languages {
            let text = Text::parse(&files[&format!("{language}.md")]);
            let text = text.and_then(|text| exercise.fits(&text).map(|()| text));
            let text = text.map_err(|error| format!("{language}.md:{error}"))?;
            exercise.texts.push((language.to_owned(), text));
        }
        exercise.texts.sort_by_key(|(language, _)| language != "en");
        for (file, text) in files {
            let translated = Translation::name(file);
            let world =
                translated.and_then(|(name, _)| exercise.worlds.iter().find(|world| world.name == name));
            if let Some(world) = world {
                exercise.translations.push(Translation::read(file, text, world)?);
            }
        }
        Ok(exercise)
    }

    /// In the order in which they are asked about.
    fn sort_worlds(&mut self) {
        let first =
            |world: usize| self.items.iter().position(|item| item.world == world).unwrap_or(usize::MAX);
        let mut order: Vec<usize> = (0..self.worlds.len()).collect();
        order.sort_by_key(|world| first(*world));
        self.worlds = order.iter().map(|world| self.worlds[*world].clone()).collect();
        for item in &mut self.items {
            item.world = order.iter().position(|world| *world == item.world).unwrap_or_default();
        }
    }

    fn read_lines(&mut self, lines: &[Line]) -> Read<()> {
        let mut at = 0;
        while at < lines.len() {
            let line = &lines[at];
            let below = lines[at + 1..].iter().take_while(|line| line.indent > 0).count();
            let inner = &lines[at + 1..at + 1 + below];
            at += 1 + below;
            let mut reader = Reader::new(line);
            let word = reader.word("a statement")?;
            let has_items = matches!(word.text.as_str(), "question" | "task");
            if let Some(inner) = inner.first().filter(|_| !has_items) {
                return Err(inner.error(
                    inner.indent + 1,
                    "unexpected indentation; only a question or a task has indented lines",
                ));
            }
            match word.text.as_str() {
                "week" => self.week = reader.number("a week number")?,
                "seed" => self.seed = reader.number("a seed")?,
                "open" => self.is_open = true,
                "program" => self.program = Some(reader.word("a workload")?.text.clone()),
                "flaw" | "inject" => {
                    let word = reader.word("the name of an injected bug")?;
                    let known = Flaw::ALL.iter().map(|flaw| flaw.slug());
                    self.flaw = Flaw::from_slug(&word.text);
                    if self.flaw.is_none() {
                        return reader.wrong(word, unknown("injected bug", &word.text, known));
                    }
                }
                "bug" => {
                    let sealed = reader.word("an encoded run")?.text.clone();
                    let mark = reader.word("the hash of the secret")?.text.clone();
                    self.planted = Some(Planted { sealed, mark });
                }
                "question" if self.planted.is_some() => {
                    let item = self.about_bug(&mut reader, inner)?;
                    self.items.push(item);
                    continue;
                }
                "question" => {
                    let item = self.question(&mut reader, inner)?;
                    self.items.push(item);
                    continue;
                }
                "task" => {
                    let item = self.task(&mut reader, inner)?;
                    self.items.push(item);
                    continue;
                }
                other => {
                    let known = ["week", "seed", "flaw", "open", "program", "question", "task"];
                    return reader.wrong(word, unknown("statement", other, known));
                }
            }
            reader.end()?;
        }
        Ok(())
    }

    /// `ID POINTS`
    fn id(&self, reader: &mut Reader<'_>) -> Read<(String, u32)> {
        let id = reader.word("an ID")?;
        let is_plain = |symbol: char| symbol.is_ascii_lowercase() || symbol.is_ascii_digit() || symbol == '-';
        if !id.text.chars().all(is_plain) {
            return reader.wrong(id, "an ID may contain only lowercase letters, digits and \"-\"");
        }
        if self.items.iter().any(|item| item.id == id.text) {
            return reader.wrong(id, "another question or task has this ID");
        }
        Ok((id.text.clone(), reader.number("a number of points")?))
    }

    /// `ID POINTS [in WORLD]`
    fn head(&self, reader: &mut Reader<'_>) -> Read<(String, u32, usize)> {
        let (id, points) = self.id(reader)?;
        let column = reader.column();
        let mut name = "world";
        if reader.take("in") {
            name = &reader.word("the name of a scenario")?.text;
        }
        let world = self.worlds.iter().position(|world| world.name == name);
        let known = self.worlds.iter().map(|world| world.name.as_str());
        let missing =
            || format!("the folder has no file {name}.scenario: {}", unknown("scenario", name, known));
        let world = world.ok_or_else(|| reader.line.error(column, missing()))?;
        Ok((id, points, world))
    }

    fn question(&self, reader: &mut Reader<'_>, inner: &[Line]) -> Read<Item> {
        let (id, points, world) = self.head(reader)?;
        let scenario = &self.worlds[world];
        let moment = moment(scenario, reader)?;
        reader.keyword("asks")?;
        let names = Names::new(scenario);
        let mut measure = names.measure(reader)?;
        if let Measure::Which(choices) = &mut measure {
            for line in inner {
                let mut reader = Reader::new(line);
                reader.keyword("choice")?;
                choices.push(names.choice(&mut reader)?);
            }
            if choices.len() < 2 {
                return reader.error("expected at least two indented lines below: choice NAME if CONDITION");
            }
        } else if let Some(line) = inner.first() {
            return Err(line.error(line.indent + 1, "only \"asks which\" has choices"));
        }
        Ok(Item { id, points, world, kind: Kind::Question { measure, moment } })
    }

    /// `ID POINTS asks promise|place|mechanism`, and names to choose from.
    fn about_bug(&self, reader: &mut Reader<'_>, inner: &[Line]) -> Read<Item> {
        let (id, points) = self.id(reader)?;
        reader.keyword("asks")?;
        let word = reader.word("a quantity")?;
        let Some((_, what)) = What::ALL.into_iter().find(|(name, _)| *name == word.text) else {
            return reader.wrong(
                word,
                unknown("question about an injected bug", &word.text, What::ALL.map(|(name, _)| name)),
            );
        };
        reader.end()?;
        let mut choices = Vec::new();
        for line in inner {
            let mut reader = Reader::new(line);
            reader.keyword("choice")?;
            choices.push(reader.word("a name for the choice")?.text.clone());
            reader.end()?;
        }
        Ok(Item { id, points, world: 0, kind: Kind::Planted { what, choices } })
    }

    fn task(&self, reader: &mut Reader<'_>, inner: &[Line]) -> Read<Item> {
        let (id, points, world) = self.head(reader)?;
        let moment = moment(&self.worlds[world], reader)?;
        reader.keyword("reaches")?;
        let from = reader.column() - 1 - reader.line.indent;
        let goal: String = reader.line.text.chars().skip(from).collect();
        Names::new(&self.worlds[world]).goal(reader)?;
        let (mut deeds_max, mut without, mut only) = (None, Vec::new(), Vec::new());
        for line in inner {
            let mut reader = Reader::new(line);
            let word = reader.word("a limit")?;
            match word.text.as_str() {
                "at" => {
                    reader.keyword("most")?;
                    deeds_max = Some(reader.number("a number of actions")?);
                    if !["action", "deed", "deeds"].iter().any(|word| reader.take(word)) {
                        reader.keyword("actions")?;
                    }
                    reader.end()?;
                }
                "without" => without = deeds(&mut reader)?,
                "only" => only = deeds(&mut reader)?,
                other => return reader.wrong(word, unknown("limit", other, ["at", "without", "only"])),
            }
        }
        Ok(Item { id, points, world, kind: Kind::Task { goal, moment, deeds_max, without, only } })
    }

    /// Whether a text has a section for everything that is asked, and no other.
    fn fits(&self, text: &Text) -> Result<(), String> {
        for item in &self.items {
            let Some(section) = text.sections.iter().find(|section| section.id == item.id) else {
                return Err(format!("1:1: missing section \"## {}\"", item.id));
            };
            let choices: Vec<&str> = match &item.kind {
                Kind::Question { measure: Measure::Which(choices), .. } => {
                    choices.iter().map(|choice| choice.name.as_str()).collect()
                }
                Kind::Planted { choices, .. } => choices.iter().map(String::as_str).collect(),
                _ => Vec::new(),
            };
            let told: Vec<&str> = section.choices.iter().map(|(name, _)| name.as_str()).collect();
            if let Some(missing) = choices.iter().find(|name| !told.contains(name)) {
                let example = format!("- `{missing}` The text of the choice.");
                return Err(format!("1:1: the section {:?} has no text for the choice: {example}", item.id));
            }
            if let Some(other) = told.iter().find(|name| !choices.contains(name)) {
                return Err(format!(
                    "1:1: the section {:?} has a choice {other:?} that the exercise does not define",
                    item.id
                ));
            }
        }
        let asked = |id: &String| self.items.iter().any(|item| item.id == *id);
        match text.sections.iter().find(|section| !asked(&section.id)) {
            Some(section) => {
                let known = self.items.iter().map(|item| item.id.as_str());
                Err(format!("1:1: {}", unknown("question or task", &section.id, known)))
            }
            None => Ok(()),
        }
    }
}

/// `[at MOMENT]`
fn moment(scenario: &Scenario, reader: &mut Reader<'_>) -> Read<Option<String>> {
    if !reader.take("at") {
        return Ok(None);
    }
    let word = reader.word("a moment")?;
    let known = scenario.moments();
    if known.is_empty() {
        return reader.wrong(word, "the script has no moments; add a step \"moment NAME\"");
    }
    if !known.contains(&word.text.as_str()) {
        return reader.wrong(word, unknown("moment", &word.text, known));
    }
    Ok(Some(word.text.clone()))
}

fn deeds(reader: &mut Reader<'_>) -> Read<Vec<String>> {
    let mut deeds = Vec::new();
    while let Some(word) = reader.peek() {
        let verb = original_verb(&word.text);
        if !DEEDS.contains(&verb) {
            return reader.wrong(word, unknown("action", &word.text, DEEDS));
        }
        reader.next += 1;
        deeds.push(verb.to_owned());
    }
    if deeds.is_empty() { reader.error("expected at least one action") } else { Ok(deeds) }
}

impl Scenario {
    /// What its machines are called, as answers name them.
    pub(super) fn machine_names(&self) -> Vec<String> {
        (0..self.machine_count()).map(|node| format!("n{node}")).collect()
    }
}
