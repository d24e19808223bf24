//! Completion in bash, which splits words at `:` and `=`: `-b localhost:9092` arrives as four words.

use std::ffi::OsString;
use std::io::{self, Write};
use std::path::Path;

use clap::Command;
use clap_complete::env::{Bash, EnvCompleter};

/// The completer of `clap_complete` for bash, with the words as the command would receive them.
pub(super) struct WholeWords;

/// Undoes the splitting.
pub(super) fn joined(words: &[String]) -> Vec<String> {
    let is_separator =
        |word: &str| !word.is_empty() && word.chars().all(|character| ":=".contains(character));
    let (mut whole, mut follows_separator) = (Vec::<String>::new(), false);
    for word in words {
        match whole.last_mut().filter(|_| follows_separator || is_separator(word)) {
            Some(last) => last.push_str(word),
            None => whole.push(word.clone()),
        }
        follows_separator = is_separator(word);
    }
    whole
}

impl EnvCompleter for WholeWords {
    fn name(&self) -> &'static str {
        Bash.name()
    }

    fn is(&self, name: &str) -> bool {
        Bash.is(name)
    }

    fn write_registration(
        &self,
        var: &str,
        name: &str,
        bin: &str,
        completer: &str,
        buf: &mut dyn Write,
    ) -> io::Result<()> {
        Bash.write_registration(var, name, bin, completer, buf)
    }

    fn write_complete(
        &self,
        command: &mut Command,
        args: Vec<OsString>,
        directory: Option<&Path>,
        buf: &mut dyn Write,
    ) -> io::Result<()> {
        let cursor = std::env::var("_CLAP_COMPLETE_INDEX").ok().and_then(|index| index.parse::<usize>().ok());
        let typed = args.iter().take(cursor.map_or(usize::MAX, |cursor| cursor.saturating_add(1)));
        let typed: Vec<String> = typed.map(|word| word.to_string_lossy().into_owned()).collect();
        let words = joined(&typed);
        let (Some(piece), Some(word)) = (typed.last(), words.last()) else { return Ok(()) };

        // bash replaces only the last piece of the word.
        let kept = &word[..word.len() - piece.len()];
        let args = words.iter().map(OsString::from).collect();
        let candidates = clap_complete::engine::complete(command, args, words.len() - 1, directory)?;
        let pieces =
            candidates.iter().filter_map(|candidate| candidate.get_value().to_str()?.strip_prefix(kept));
        let separator = std::env::var("_CLAP_IFS").unwrap_or_else(|_| "\n".to_owned());
        buf.write_all(pieces.collect::<Vec<_>>().join(&separator).as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: addresses and `--option=value` are whole words again.
    #[test]
    fn split_words_are_joined() {
        let joined = |line: &str| joined(&line.split(' ').map(str::to_owned).collect::<Vec<_>>()).join(" ");
        assert_eq!(joined("klamm -b a : 1,b : 2 group describe or"), "klamm -b a:1,b:2 group describe or");
        assert_eq!(
            joined("klamm --bootstrap-server = [ :: 1] : 9092 "),
            "klamm --bootstrap-server=[::1]:9092 "
        );
    }
}
