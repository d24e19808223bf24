//! `renamed OLD=NEW`: former names of clients, records and moments, so that saved answers to an exercise stay valid.
//!
//! Answers refer to events and messages by number. A client's name seeds its random choices and is part of its requests, so a
//! renamed client keeps its former name as its client id, and the run stays the same event by event.

use super::story::Scenario;
use super::words::{SyntaxError, unknown};

/// One former name.
#[derive(Clone, Debug)]
pub(super) struct Renamed {
    pub(super) old: String,
    pub(super) new: String,
    /// Line and column, for errors.
    pub(super) position: (usize, usize),
}

impl Scenario {
    /// The names of its clients.
    pub(crate) fn client_names(&self) -> Vec<&str> {
        self.clients.iter().map(|client| client.name.as_str()).collect()
    }

    /// The one of `names` that a word of an answer means: exactly, by a former name, or in another case.
    pub(crate) fn resolve<'a>(&self, word: &str, names: &[&'a str]) -> Option<&'a str> {
        let find = |is_same: fn(&str, &str) -> bool| {
            let current = names.iter().find(|name| is_same(name, word));
            let mut former = self.renamed.iter().filter(|renamed| is_same(&renamed.old, word));
            current.or_else(|| former.find_map(|renamed| names.iter().find(|name| **name == renamed.new)))
        };
        find(|one, other| one == other).or_else(|| find(str::eq_ignore_ascii_case)).copied()
    }

    /// Checks that every new name exists, and gives renamed clients their client ids.
    pub(super) fn apply_renames(&mut self) -> Result<(), SyntaxError> {
        let known = [self.client_names(), self.records(), self.moments()].concat();
        if let Some(renamed) = self.renamed.iter().find(|renamed| !known.contains(&renamed.new.as_str())) {
            let (line, column) = renamed.position;
            let message = unknown("client, record or moment", &renamed.new, known);
            return Err(SyntaxError { line, column, message });
        }
        for client in &mut self.clients {
            let renamed = self.renamed.iter().find(|renamed| renamed.new == client.name);
            client.former_name = renamed.map(|renamed| renamed.old.clone());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::{parse, play};

    fn text(client: &str, record: &str, renamed: &str) -> String {
        format!(
            "title T\nteaches a\nmachines n0 n1\ntopic t on n0 n1\nproducer {client} to t-0\n{renamed}\nscript\n  {client} sends {record}\n"
        )
    }

    #[test]
    fn renaming_does_not_change_the_run() {
        let digest = |text: String| play(&parse("x", "", &text).expect("it is valid"), 1, None, None).digest;
        let original = digest(text("later", "a", ""));
        assert_eq!(digest(text("p1", "r1", "renamed later=p1 a=r1")), original);
        assert_ne!(digest(text("p1", "r1", "")), original);
    }

    #[test]
    fn a_former_name_means_only_a_thing_of_its_kind() {
        let scenario = parse("x", "", &text("p1", "r1", "renamed later=p1 a=r1")).expect("it is valid");
        let record = |word| scenario.resolve(word, &scenario.records());
        assert_eq!(
            [record("a"), record("A"), record("R1"), record("later")],
            [Some("r1"), Some("r1"), Some("r1"), None]
        );
        let error = parse("x", "", &text("p1", "r1", "renamed a=r11")).expect_err("there is no r11");
        assert_eq!(error.to_string(), "6:9: unknown client, record or moment \"r11\"; did you mean \"r1\"?");
    }
}
