//! Words of a scenario file with their places, and errors that name them.

use core::fmt;

/// What is wrong with a file, and where.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// From 1.
    pub line: usize,
    /// From 1, in characters.
    pub column: usize,
    /// What is wrong, and what was meant perhaps.
    pub message: String,
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.line, self.column, self.message)
    }
}

impl core::error::Error for SyntaxError {}

/// A word and its place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Word {
    pub(crate) text: String,
    /// It stood in quotes: it is a text and never a keyword.
    pub(crate) is_quoted: bool,
    pub(crate) column: usize,
}

/// One line that is not empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    pub(crate) number: usize,
    /// Spaces before the first word.
    pub(crate) indent: usize,
    pub(crate) words: Vec<Word>,
    /// As it was written, without its indentation and comment.
    pub(crate) text: String,
    /// Behind the last word.
    pub(crate) end: usize,
}

impl Line {
    pub(crate) fn error(&self, column: usize, message: impl Into<String>) -> SyntaxError {
        SyntaxError { line: self.number, column, message: message.into() }
    }
}

/// The lines of a file. A `#` that begins a word begins a comment.
///
/// # Errors
/// A quote that is not closed.
pub(crate) fn lines(text: &str) -> Result<Vec<Line>, SyntaxError> {
    let mut lines = Vec::new();
    for (index, text) in super::normalized(text).replace('\t', " ").lines().enumerate() {
        if let Some(line) = line(index + 1, text)? {
            lines.push(line);
        }
    }
    Ok(lines)
}

fn line(number: usize, text: &str) -> Result<Option<Line>, SyntaxError> {
    let characters: Vec<char> = text.chars().collect();
    let error =
        |at: usize, message: &str| SyntaxError { line: number, column: at + 1, message: message.to_owned() };
    let mut words = Vec::new();
    let (mut at, mut end) = (0, 0);
    while at < characters.len() {
        match characters[at] {
            ' ' => at += 1,
            '#' => break,
            // Word processors replace straight quotes with curly ones.
            open @ ('"' | '\u{201c}') if open == '"' || characters[at..].contains(&'\u{201d}') => {
                let close = if open == '"' { open } else { '\u{201d}' };
                let rest = characters[at + 1..].iter();
                let Some(length) = rest.clone().position(|character| *character == close) else {
                    return Err(error(at, "the quote is not closed on this line"));
                };
                let text = rest.take(length).collect();
                words.push(Word { text, is_quoted: true, column: at + 1 });
                at += length + 2;
                end = at;
            }
            _ => {
                let rest = characters[at..].iter();
                let word: String = rest.take_while(|character| !matches!(character, ' ' | '\t')).collect();
                let length = word.chars().count();
                words.push(Word { text: word, is_quoted: false, column: at + 1 });
                at += length;
                end = at;
            }
        }
    }
    let Some(first) = words.first() else { return Ok(None) };
    let indent = first.column - 1;
    let text = characters[indent..end].iter().collect();
    Ok(Some(Line { number, indent, text, end: end + 1, words }))
}

/// The known word that is nearest to a wrong one, if one is near.
pub(crate) fn nearest<'a>(wrong: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let bound = wrong.chars().count().max(3) / 3 + 1;
    let near = known.into_iter().map(|word| (distance(wrong, word), word));
    near.filter(|(distance, _)| *distance <= bound).min().map(|(_, word)| word)
}

/// "unknown KIND WORD", with the nearest one that is known, or with all of them if they are few.
pub(crate) fn unknown<'a>(kind: &str, wrong: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let known: Vec<&str> = known.into_iter().collect();
    match nearest(wrong, known.iter().copied()) {
        Some(word) => format!("unknown {kind} {wrong:?}; did you mean {word:?}?"),
        None if known.is_empty() => format!("unknown {kind} {wrong:?}; none is defined"),
        None if known.len() <= 16 => {
            format!("unknown {kind} {wrong:?}; expected one of: {}", known.join(", "))
        }
        None => format!("unknown {kind} {wrong:?}"),
    }
}

/// Edits from one word to the other: letters changed, added, left out, or swapped with their neighbour.
fn distance(left: &str, right: &str) -> usize {
    let left: Vec<char> = left.to_lowercase().chars().collect();
    let right: Vec<char> = right.to_lowercase().chars().collect();
    let mut rows: Vec<Vec<usize>> = vec![(0..=right.len()).collect()];
    for (i, a) in left.iter().enumerate() {
        let mut row = vec![i + 1];
        for (j, b) in right.iter().enumerate() {
            let mut best = (rows[i][j + 1] + 1).min(row[j] + 1).min(rows[i][j] + usize::from(a != b));
            if i > 0 && j > 0 && *a == right[j - 1] && left[i - 1] == *b {
                best = best.min(rows[i - 1][j - 1] + 1);
            }
            row.push(best);
        }
        rows.push(row);
    }
    rows[left.len()][right.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_have_places_and_comments_have_none() {
        let lines = lines("# all\n\n  p sends \"a b\" c#d # rest\n").unwrap();
        assert_eq!(lines.len(), 1);
        let line = &lines[0];
        assert_eq!((line.number, line.indent, line.text.as_str()), (3, 2, "p sends \"a b\" c#d"));
        let words: Vec<(&str, bool, usize)> =
            line.words.iter().map(|word| (word.text.as_str(), word.is_quoted, word.column)).collect();
        assert_eq!(words, [("p", false, 3), ("sends", false, 5), ("a b", true, 11), ("c#d", false, 17)]);
    }

    #[test]
    fn what_cannot_be_read_is_told_with_its_place() {
        assert_eq!(lines("a\n  b \"c").unwrap_err().to_string(), "2:5: the quote is not closed on this line");
    }

    #[test]
    fn the_nearest_word_is_suggested() {
        assert_eq!(nearest("produecr", ["producer", "consumer"]), Some("producer"));
        assert_eq!(nearest("xyz", ["producer", "consumer"]), None);
        assert_eq!(unknown("fault", "kil", ["kill", "cut"]), "unknown fault \"kil\"; did you mean \"kill\"?");
        assert_eq!(
            unknown("fault", "xxxxxxx", ["kill", "cut"]),
            "unknown fault \"xxxxxxx\"; expected one of: kill, cut"
        );
    }
}
