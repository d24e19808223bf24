//! Output that may contain text from the cluster, such as group ids and records, and must not control a terminal.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::io::{self, IsTerminal as _, StdoutLock, Write};

use crate::untrusted::is_hidden;

/// The sequences with which commands emphasise their own text: bold, bold red, and the reset. None can hide or move text.
const STYLES: [&str; 3] = ["\u{1b}[1m", "\u{1b}[1;31m", "\u{1b}[0m"];

/// Text with its hidden characters escaped, except line feeds and tabs. The escapes are JSON's, so JSON keeps its meaning.
#[must_use]
pub fn visible(text: &str) -> Cow<'_, str> {
    escape(text, &[])
}

/// As [`visible`], for text that a command may have emphasised.
#[must_use]
pub fn visible_with_styles(text: &str) -> Cow<'_, str> {
    escape(text, &STYLES)
}

fn escape<'a>(text: &'a str, kept: &[&str]) -> Cow<'a, str> {
    let is_escaped = |character: char| is_hidden(character) && !matches!(character, '\n' | '\t');
    if !text.contains(is_escaped) {
        return text.into();
    }

    let mut escaped = String::with_capacity(text.len());
    for (index, character) in text.char_indices() {
        if is_escaped(character) && !kept.iter().any(|style| text[index..].starts_with(style)) {
            write!(escaped, "\\u{:04x}", u32::from(character)).expect("strings grow");
        } else {
            escaped.push(character);
        }
    }
    escaped.into()
}

/// Writes records to stdout: unchanged into a file or pipe, and [`visible`] on a terminal.
#[derive(Debug)]
pub struct RecordOutput {
    stdout: StdoutLock<'static>,
    is_terminal: bool,
}

impl RecordOutput {
    /// Locks stdout.
    #[must_use]
    pub fn lock() -> Self {
        let stdout = io::stdout().lock();
        Self { is_terminal: stdout.is_terminal(), stdout }
    }
}

impl Write for RecordOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.is_terminal {
            return self.stdout.write(bytes);
        }
        self.stdout.write_all(visible(&String::from_utf8_lossy(bytes)).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stdout.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: no sequence reaches a terminal except the commands' own styles, and ordinary text is unchanged.
    #[test]
    fn control_sequences_become_text() {
        assert_eq!(visible("bestellungen-ä\t1\n"), "bestellungen-ä\t1\n");
        assert_eq!(visible("a\r\u{1b}[1m\u{9b}2J\u{202e}"), r"a\u000d\u001b[1m\u009b2J\u202e");
        assert_eq!(visible_with_styles("\u{1b}[1ma\u{1b}[8m\u{1b}[0m"), "\u{1b}[1ma\\u001b[8m\u{1b}[0m");
    }
}
