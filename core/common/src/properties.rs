//! Properties files, as `java.util.Properties` reads and writes them. Its documentation in JDK 17 says all of this.

use alloc::borrow::ToOwned as _;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

/// A key and its value, as they stand in a file.
#[derive(Clone, PartialEq, Eq)]
pub struct Property {
    /// Without escapes.
    pub key: String,
    /// Without escapes; white space at its end is part of it.
    pub value: String,
    /// The line on which it begins, from 1.
    pub line: usize,
}

/// Without the value: it may be a password.
impl fmt::Debug for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (line {})", self.key, self.line)
    }
}

/// A `\u` without four hexadecimal digits behind it: Java refuses the whole file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Malformed {
    /// The line on which the property begins, from 1.
    pub line: usize,
}

/// Reads keys and values, in order and with those that come again.
///
/// # Errors
/// See [`Malformed`].
pub fn parse(text: &str) -> Result<Vec<Property>, Malformed> {
    let property = |(line, text): (usize, String)| {
        let (key, value) = split(&text);
        let unescaped = |text| unescape(text).ok_or(Malformed { line });
        Ok(Property { key: unescaped(key)?, value: unescaped(value)?, line })
    };
    logical_lines(text).into_iter().map(property).collect()
}

fn is_white(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\u{c}')
}

/// Lines without comments and blank ones, each joined with those that continue it, and the number of its first.
fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let mut lines = Vec::new();
    let (mut begin, mut logical) = (0, String::new());
    // A carriage return ends a line, too; behind it, a line feed ends an empty one, which does not matter but for the count.
    let natural = text.replace("\r\n", "\n").replace('\r', "\n");
    for (index, line) in natural.split('\n').enumerate() {
        let line = line.trim_start_matches(is_white);
        if logical.is_empty() {
            if line.is_empty() || line.starts_with(['#', '!']) {
                continue;
            }
            begin = index + 1;
        }
        let backslashes = line.len() - line.trim_end_matches('\\').len();
        if backslashes % 2 == 1 {
            logical.push_str(&line[..line.len() - 1]);
        } else {
            logical.push_str(line);
            lines.push((begin, core::mem::take(&mut logical)));
        }
    }
    if !logical.is_empty() {
        lines.push((begin, logical));
    }
    lines
}

/// The key ends before the first white space, `=` or `:` without a backslash; one of the two signs may stand in the white space
/// behind it.
fn split(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let end = line.find(|character| {
        let ends = !is_escaped && (is_white(character) || matches!(character, '=' | ':'));
        is_escaped = character == '\\' && !is_escaped;
        ends
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(is_white);
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (key, value.trim_start_matches(is_white))
}

/// `None` for a malformed `\u`. Half of a surrogate pair, which no text can have, becomes U+FFFD.
fn unescape(text: &str) -> Option<String> {
    if !text.contains('\\') {
        return Some(text.to_owned());
    }
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        let character = match character {
            '\\' => match characters.next()? {
                't' => '\t',
                'n' => '\n',
                'r' => '\r',
                'f' => '\u{c}',
                'u' => {
                    let digits = characters.as_str().get(..4)?;
                    let is_hexadecimal = digits.bytes().all(|digit| digit.is_ascii_hexdigit());
                    units.push(is_hexadecimal.then(|| u16::from_str_radix(digits, 16).ok())??);
                    characters = characters.as_str()[4..].chars();
                    continue;
                }
                other => other,
            },
            other => other,
        };
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    Some(String::from_utf16_lossy(&units))
}

/// A key or a value as it stands in a file, in ASCII.
///
/// Java: `Properties.store`.
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for unit in text.encode_utf16() {
        match char::from_u32(unit.into()) {
            Some('\n') => escaped.push_str("\\n"),
            Some('\r') => escaped.push_str("\\r"),
            Some('\t') => escaped.push_str("\\t"),
            Some(character @ (' ' | '\\' | '=' | ':' | '#' | '!')) => escaped.extend(['\\', character]),
            Some(character @ '\u{20}'..='\u{7e}') => escaped.push(character),
            _ => escaped.push_str(&alloc::format!("\\u{unit:04X}")),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: whatever is written reads back.
    #[test]
    fn what_is_escaped_reads_back() {
        let (key, value) = ("a b=c", " #!\\x:\t\r\ny\u{c}ü\u{1f600} ");
        let text = alloc::format!("{}={}\n", escape(key), escape(value));
        assert!(text.is_ascii());
        assert_eq!(read(&text), [(key.to_owned(), value.to_owned())]);
    }

    fn read(text: &str) -> Vec<(String, String)> {
        parse(text).expect("well formed").into_iter().map(|entry| (entry.key, entry.value)).collect()
    }

    /// Goal: the examples of Java's documentation, and the shapes found in real files.
    #[test]
    fn properties_files_are_read_as_java_does() {
        for (text, key, value) in [
            ("Truth = Beauty", "Truth", "Beauty"),
            ("  Truth:Beauty", "Truth", "Beauty"),
            ("Truth                    :Beauty", "Truth", "Beauty"),
            ("fruits  apple, banana, \\\n        cantaloupe", "fruits", "apple, banana, cantaloupe"),
            ("cheeses", "cheeses", ""),
            ("log.dirs /data", "log.dirs", "/data"),
            ("log.dirs\t/data", "log.dirs", "/data"),
            ("a\\u002db=c\\u002Dd", "a-b", "c-d"),
            ("a\\=b\\:c\\ d=\\t\\z\\\\", "a=b:c d", "\tz\\"),
            ("a=\\uD83D\\uDE00", "a", "\u{1f600}"),
            ("a=b==c ", "a", "b==c "),
            ("a=b\\\r\n\t c", "a", "bc"),
            ("\\\n#a=b\rc=d", "c", "d"),
            ("a=b\\", "a", "b"),
            ("=b", "", "b"),
        ] {
            assert_eq!(read(text), [(key.to_owned(), value.to_owned())], "{text:?}");
        }
        let text = "# comment \\\n! another\r\n\r\nnode.id = 1\rlog.dirs=/a,\\\n   /b\n\nlast=";
        let lines: Vec<(usize, String)> =
            parse(text).expect("well formed").into_iter().map(|entry| (entry.line, entry.key)).collect();
        assert_eq!(lines, [(4, "node.id".to_owned()), (5, "log.dirs".to_owned()), (8, "last".to_owned())]);
        for malformed in ["a=\\u12", "a=\\u+123", "a=\\u12345\\uxyz1", "a=\\u00ä0"] {
            assert_eq!(parse(&alloc::format!("#\n{malformed}")), Err(Malformed { line: 2 }), "{malformed}");
        }
    }
}
