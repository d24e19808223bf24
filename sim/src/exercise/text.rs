//! The words of an exercise: a title, an introduction, and a section for each question and task.

/// All words of one language.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Text {
    /// One line.
    pub title: String,
    /// Paragraphs, lists and code, as they were written.
    pub introduction: String,
    /// By question or task, in their order.
    pub sections: Vec<Section>,
}

/// What is said about one question or task.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Section {
    /// Of the question or task.
    pub id: String,
    /// A few words.
    pub heading: String,
    /// What is asked.
    pub text: String,
    /// Answers to choose from: a name, and what it says.
    pub choices: Vec<(String, String)>,
    /// Shown one after the other, when they are asked for.
    pub hints: Vec<String>,
    /// Shown afterwards.
    pub explanation: String,
}

impl Text {
    /// Reads a file.
    ///
    /// # Errors
    /// What is wrong, with the line.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = crate::scenario::normalized(text);
        let mut read = Self::default();
        let mut is_code = false;
        let mut block: Vec<&str> = Vec::new();
        let mut is_after = false;
        for (line, number) in text.lines().chain([""]).zip(1..) {
            let is_fence = line.trim_start().starts_with("```");
            is_code ^= is_fence;
            if is_code || is_fence {
                block.push(line);
                continue;
            }
            let is_heading = line.starts_with("# ") || line.starts_with("## ");
            if line.trim().is_empty() || is_heading || line.trim() == "---" {
                read.take(&core::mem::take(&mut block).join("\n"), is_after);
            }
            if let Some(title) = line.strip_prefix("# ") {
                if !read.title.is_empty() {
                    return Err(format!(
                        "{number}:1: second title; start the section of a question with \"## ID\""
                    ));
                }
                title.trim().clone_into(&mut read.title);
            } else if let Some(heading) = line.strip_prefix("## ") {
                let (id, heading) = heading.trim().split_once(' ').unwrap_or((heading.trim(), ""));
                if read.sections.iter().any(|section| section.id == id) {
                    return Err(format!("{number}:4: duplicate section {id:?}"));
                }
                let (id, heading) = (id.to_owned(), heading.trim().to_owned());
                read.sections.push(Section { id, heading, ..Section::default() });
                is_after = false;
            } else if line.trim() == "---" && !read.sections.is_empty() {
                is_after = true;
            } else if !line.trim().is_empty() {
                block.push(line);
            }
        }
        if is_code {
            return Err("1:1: a code block is not closed; end it with a line of ```".to_owned());
        }
        read.take(&block.join("\n"), is_after);
        if read.title.is_empty() {
            Err("1:1: missing title; start the file with \"# TITLE\"".to_owned())
        } else {
            Ok(read)
        }
    }

    /// Takes a paragraph, a list or a piece of code.
    fn take(&mut self, block: &str, is_after: bool) {
        if block.trim().is_empty() {
            return;
        }
        let Some(section) = self.sections.last_mut() else { return add(&mut self.introduction, block) };
        if is_after {
            add(&mut section.explanation, block);
        } else if block.starts_with('>') {
            let lines = block.lines().map(|line| line.trim_start_matches('>').trim());
            section.hints.push(lines.collect::<Vec<_>>().join("\n"));
        } else if let Some(choices) = choices(block) {
            section.choices.extend(choices);
        } else {
            add(&mut section.text, block);
        }
    }
}

fn add(text: &mut String, block: &str) {
    if !text.is_empty() {
        text.push_str("\n\n");
    }
    text.push_str(block);
}

/// A list whose items all begin with a name in backquotes, which is no code inside of a sentence.
fn choices(block: &str) -> Option<Vec<(String, String)>> {
    let mut choices: Vec<(String, String)> = Vec::new();
    for line in block.lines() {
        if let Some(rest) = line.strip_prefix("- ") {
            let (name, text) = rest.strip_prefix('`')?.split_once('`')?;
            choices.push((name.to_owned(), text.trim().to_owned()));
        } else {
            let (_, text) = choices.last_mut().filter(|_| line.starts_with(' '))?;
            text.push(' ');
            text.push_str(line.trim());
        }
    }
    Some(choices)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_read_by_its_structure() {
        let text = "# A title\n\nOne.\n\n```\n# code\n\n> too\n```\n## who Who leads?\nAsk.\n\n- `one` This\n  one\n- `two` That\n\n> A hint\n> of two lines\n\n> Another\n\n---\nBecause.\n\nYes.\n## do\nText";
        let read = Text::parse(text).unwrap();
        assert_eq!(
            (read.title.as_str(), read.introduction.as_str()),
            ("A title", "One.\n\n```\n# code\n\n> too\n```")
        );
        let who = &read.sections[0];
        assert_eq!((who.id.as_str(), who.heading.as_str(), who.text.as_str()), ("who", "Who leads?", "Ask."));
        assert_eq!(who.choices[0], ("one".to_owned(), "This one".to_owned()));
        assert_eq!(who.hints, ["A hint\nof two lines", "Another"]);
        assert_eq!(who.explanation, "Because.\n\nYes.");
        assert_eq!(read.sections[1].text, "Text");
        assert!(Text::parse("text").is_err() && Text::parse("# a\n## b\n## b").is_err());
    }
}
