//! Properties files: the one reader for those of servers and of clients.

mod variables;

use std::path::Path;

use klamm_common::config::parse_boolean;
use klamm_common::properties::{Malformed, Property, parse};

use crate::config::SettingsError;
use crate::config::text;

/// What a properties file says: `server.properties`, `--command-config`, `--consumer.config` and their like.
///
/// ```no_run
/// # use klamm_net_client::config::properties::Properties;
/// # fn f() -> Result<(), klamm_net_client::config::SettingsError> {
/// let file = Properties::read("consumer.properties".as_ref())?;
/// let group = file.get("group.id");                       // Option<&str>; of several lines the last counts
/// let commits = file.boolean("enable.auto.commit")?;      // Option<bool>, in any letter case
/// let records = file.number("max.poll.records")?;         // Option<i64>
/// for (key, value) in file.pairs() { /* in the order of the file */ }
/// # Ok(()) }
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Properties {
    /// How the file is called in messages.
    name: String,
    entries: Vec<Property>,
}

impl Properties {
    /// Reads a file as `java.util.Properties.load` does, in UTF-8, UTF-16 or ISO-8859-1, with or without a byte order mark.
    /// Variables such as `${env:NAME}` are resolved by the file's `config.providers`, as Kafka's servers and clients do.
    /// White space around values is gone: none of Kafka's keys keeps it.
    ///
    /// # Errors
    /// The file cannot be read, has a malformed `\u` escape, or a variable has no value.
    pub fn read(file: &Path) -> Result<Self, SettingsError> {
        Self::resolved(file.display().to_string(), Self::parse(file)?)
    }

    /// As [`read`](Self::read), with variables as they stand.
    ///
    /// # Errors
    /// The file cannot be read, or has a malformed `\u` escape.
    pub fn parse(file: &Path) -> Result<Vec<Property>, SettingsError> {
        parse(&text::read(file)?).map_err(|Malformed { line }| {
            let why = format!("line {line}: `\\u` is not followed by four hexadecimal digits");
            SettingsError::invalid(format!("cannot use {}", file.display()), why)
                .next("write a literal backslash as `\\\\`")
        })
    }

    /// Entries from elsewhere, with their variables resolved; `name` says in messages where they are from.
    ///
    /// # Errors
    /// A variable has no value.
    pub fn resolved(name: String, mut entries: Vec<Property>) -> Result<Self, SettingsError> {
        for entry in &mut entries {
            entry.value = entry.value.trim_matches(|character| character <= ' ').to_owned();
        }
        variables::resolve(&mut entries)
            .map_err(|why| SettingsError::invalid(format!("cannot use {name}"), why))?;
        Ok(Self { name, entries })
    }

    /// Adds a key that overrides the others. Variables in its value are not resolved.
    pub fn push(&mut self, key: String, value: String) {
        self.entries.push(Property { key, value, line: 0 });
    }

    /// How the file is called in messages.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Every line with a key, in order. A key may come again: the last one counts.
    pub fn entries(&self) -> &[Property] {
        &self.entries
    }

    /// Keys and values in order. A key may come again: the last one counts.
    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.entries.iter().map(|entry| (&*entry.key, &*entry.value))
    }

    /// The value of a key.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.entries.iter().rev().find(|entry| entry.key == key).map(|entry| &*entry.value)
    }

    /// A truth value; case does not count.
    ///
    /// # Errors
    /// It is neither true nor false.
    pub fn boolean(&self, key: &str) -> Result<Option<bool>, SettingsError> {
        self.typed(key, "not true or false", parse_boolean)
    }

    /// A whole number.
    ///
    /// # Errors
    /// It is none.
    pub fn number(&self, key: &str) -> Result<Option<i64>, SettingsError> {
        self.typed(key, "not an integer", |text| text.parse().ok())
    }

    fn typed<T>(
        &self,
        key: &str,
        wrong: &str,
        read: fn(&str) -> Option<T>,
    ) -> Result<Option<T>, SettingsError> {
        let Some(text) = self.get(key) else { return Ok(None) };
        read(text).map(Some).ok_or_else(|| {
            let why = format!("{key}: '{text}' is {wrong}");
            SettingsError::invalid(format!("cannot use {}", self.name), why)
        })
    }
}

/// Reads `NAME=VALUE` of a command line.
///
/// # Errors
/// It has no name, or no `=`.
pub fn parse_setting(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.trim().is_empty() => Ok((name.trim().into(), value.trim().into())),
        _ => Err("expected NAME=VALUE".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> Result<Properties, SettingsError> {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("x.properties");
        std::fs::write(&path, text).expect("a file");
        Properties::read(&path)
    }

    /// Goal: values have types, and what has none of them is told with its key.
    #[test]
    fn values_are_read_by_type() {
        let read = file("\u{feff}a=1 \na=2\t\nb=TRUE\nc=yes").expect("a file");
        assert_eq!(read.get("a"), Some("2"), "the last one counts");
        assert_eq!(read.number("a"), Ok(Some(2)));
        assert_eq!(read.boolean("b"), Ok(Some(true)));
        assert_eq!(read.boolean("d"), Ok(None));
        assert!(read.boolean("c").unwrap_err().why.contains("c: 'yes'"));
        assert_eq!(read.pairs().count(), 4);
    }

    /// Goal: a Windows path with single backslashes is told for what it is.
    #[test]
    fn a_malformed_escape_is_named_with_its_line() {
        let failure = file("a=1\n\nlog.dirs=C:\\users").unwrap_err();
        assert!(failure.why.contains("line 3"), "{failure}");
    }
}
