//! Translations of scenarios: `NAME.LANGUAGE.md` beside `NAME.scenario`, for lessons and for the scenarios of exercises.
//!
//! The file has a title, a description, and optionally a section `## steps` with a caption for each step.

use super::Text;
use crate::scenario::{self, Scenario};

// TRANSLATIONS: (file name, text), found by the build script.
include!(concat!(env!("OUT_DIR"), "/translations.rs"));

/// The text of one scenario in one language.
#[derive(Clone, Debug)]
pub(super) struct Translation {
    pub(super) scenario: String,
    /// Two lowercase letters (ISO 639-1).
    pub(super) language: String,
    pub(super) title: String,
    pub(super) description: String,
    /// The text of a step, and its caption.
    pub(super) captions: Vec<(String, String)>,
}

/// The language of a tag such as `ko-KR`.
pub(super) fn code(tag: &str) -> String {
    tag.split(['-', '_']).next().unwrap_or_default().to_lowercase()
}

impl Translation {
    /// The scenario and the language, if this is the name of a translation file.
    pub(super) fn name(file: &str) -> Option<(&str, &str)> {
        file.strip_suffix(".md")?.rsplit_once('.').filter(|(_, language)| language.len() == 2)
    }

    /// Reads a translation of `scenario`.
    ///
    /// # Errors
    /// `FILE:LINE:COLUMN: PROBLEM`. A caption for a step that the script does not have is an error, so that outdated ones are noticed.
    pub(super) fn read(file: &str, text: &str, scenario: &Scenario) -> Result<Self, String> {
        let (_, language) =
            Self::name(file).ok_or_else(|| format!("{file}: expected the name NAME.LANGUAGE.md"))?;
        let text = Text::parse(text).map_err(|error| format!("{file}:{error}"))?;
        if let Some(section) = text.sections.iter().find(|it| it.id != "steps" || !it.text.is_empty()) {
            let expected = "the only section is \"## steps\", with lines of the form - `STEP` CAPTION";
            return Err(format!("{file}:1:1: invalid section {:?}; {expected}", section.id));
        }
        let captions: Vec<_> = text.sections.into_iter().flat_map(|section| section.choices).collect();
        let steps: Vec<&str> =
            (1..=scenario.text.lines().count()).filter_map(|line| scenario.step(line)).collect();
        if let Some((step, _)) = captions.iter().find(|(step, _)| !steps.contains(&step.as_str())) {
            return Err(format!("{file}:1:1: {}", scenario::unknown("step", step, steps)));
        }
        Ok(Self {
            scenario: scenario.name.clone(),
            language: code(language),
            title: text.title,
            description: text.introduction.split_whitespace().collect::<Vec<_>>().join(" "),
            captions,
        })
    }
}

/// The translations of the built-in scenarios.
pub(super) fn built_in() -> Result<Vec<Translation>, String> {
    let read = |(file, text): &(&str, &str)| {
        let scenario = scenario::find(file.split('.').next().unwrap_or_default())?;
        Translation::read(file, text, &scenario)
    };
    TRANSLATIONS.iter().map(read).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::exercise::{Exercise, template};
    use crate::session::Lab;

    fn ask(lab: &mut Lab, message: &Value) -> Value {
        serde_json::from_str(&lab.answer(&message.to_string())).expect("JSON")
    }

    #[test]
    fn another_language_needs_only_new_files() {
        let mut files = template();
        files.insert("de.md".to_owned(), files["en.md"].replacen("# ", "# Deutsch: ", 1));
        files.insert(
            "world.de.md".to_owned(),
            "# Titel\n\nZwei\nZeilen\n\n## steps\n- `heal` Repariert\n".to_owned(),
        );
        let lab = &mut Lab::with_exercises(1, vec![Exercise::read("mine", &files).expect("it is valid")]);
        let german = ask(lab, &json!({ "do": "exercise", "name": "mine", "language": "de-AT" }));
        assert_eq!(german["language"], "de");
        let world = &german["worlds"][0];
        assert_eq!(
            [&world["title"], &world["text"], &world["captions"]["heal"]],
            ["Titel", "Zwei Zeilen", "Repariert"]
        );
        assert_eq!(
            ask(lab, &json!({ "do": "exercise", "name": "mine", "language": "ko" }))["language"],
            "en"
        );
        assert_eq!(ask(lab, &json!({ "do": "translations" }))["languages"], json!(["en", "de", "ko"]));

        files.insert("world.de.md".to_owned(), "# Titel\n## steps\n- `heel` Repariert\n".to_owned());
        let error = Exercise::read("mine", &files).expect_err("there is no such step");
        assert_eq!(error, "world.de.md:1:1: unknown step \"heel\"; did you mean \"heal\"?");
    }

    #[test]
    fn the_korean_lesson_and_exercise_are_marked_as_machine_translations() {
        let lab = &mut Lab::new(1);
        let lessons = ask(lab, &json!({ "do": "translations", "language": "ko-KR" }));
        let exercise = ask(lab, &json!({ "do": "exercise", "name": "04-acks", "language": "ko-KR" }));
        for title in [&lessons["scenarios"]["acks-one"]["title"], &exercise["title"]] {
            assert!(title.as_str().is_some_and(|title| title.contains("기계 번역")), "{lessons}");
        }
        let worlds = exercise["worlds"].as_array().expect("a list");
        assert!(worlds.iter().all(|world| world["text"].as_str().is_some_and(|text| !text.is_ascii())));
    }
}
