//! Translates Java's regular expressions to those of `fancy-regex`.
//!
//! The two syntaxes look alike and differ in meaning: Java's `\w`, `\d` and `(?i)` know only ASCII, and its `.` and `$` know five
//! line terminators. So nothing is passed through unread, and a construct without a translation is an error.

use std::fmt::Write;

use crate::regex::RegexError;

const LINE_END: &str = r"(?=(?:\r\n|[\n\r\x{85}\x{2028}\x{2029}])?\z)";
/// `^` and `$` with the flag `m`. Neither matches inside of `\r\n`.
const ANY_LINE_START: &str = r"(?:(?:\A|(?<=[\n\x{85}\x{2028}\x{2029}])|(?<=\r)(?!\n))(?!\z))";
const ANY_LINE_END: &str = r"(?:(?<!\r)(?=\n)|(?=[\r\x{85}\x{2028}\x{2029}])|\z)";
const CLASS_DEPTH: usize = 20;

/// The classes that Java defines for ASCII only.
const POSIX: &[&str] = &[
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl",
    "XDigit", "Space",
];

pub(crate) struct Translation {
    pub(crate) text: String,
    /// The names of the capturing groups, which are all unnamed in `text`.
    pub(crate) groups: Vec<Option<String>>,
}

pub(crate) fn translate(pattern: &str) -> Result<Translation, RegexError> {
    let unquoted = unquote(pattern);
    let mut translator = Translator { rest: &unquoted, ..Translator::default() };
    let mut can_repeat = false;
    while let Some(next) = translator.next() {
        can_repeat = translator.item(next, can_repeat)?;
    }
    if !translator.outer.is_empty() {
        return Err(invalid("a group is not closed"));
    }
    Ok(Translation { text: translator.out, groups: translator.groups })
}

/// The group number at the start of `text`, and its length. Digits after the first count as long as that group exists.
pub(crate) fn group_number(text: &str, groups: usize) -> Option<(usize, usize)> {
    let mut digits = text.chars().map_while(|digit| digit.to_digit(10)).map(|digit| digit as usize);
    let (mut number, mut length) = (digits.next()?, 1);
    while let Some(longer) = digits.next().map(|digit| number * 10 + digit).filter(|longer| *longer <= groups)
    {
        (number, length) = (longer, length + 1);
    }
    Some((number, length))
}

#[derive(Clone, Copy, Default)]
struct Flags {
    ignores_case: bool,
    dot_matches_all: bool,
    is_multiline: bool,
}

#[derive(Default)]
struct Translator<'a> {
    rest: &'a str,
    out: String,
    groups: Vec<Option<String>>,
    flags: Flags,
    /// The flags outside each open group.
    outer: Vec<Flags>,
}

/// An escape sequence that may also stand in a character class.
enum Escape {
    Char(char),
    Class(String),
}

impl<'a> Translator<'a> {
    /// Translates what begins with `first`. Returns whether a quantifier may follow.
    fn item(&mut self, first: char, can_repeat: bool) -> Result<bool, RegexError> {
        match first {
            '*' | '+' | '?' | '{' if !can_repeat => {
                return Err(invalid(format!("{first} has nothing to repeat")));
            }
            '*' | '+' | '?' | '{' => self.quantifier(first)?,
            '(' => self.group()?,
            ')' => {
                self.flags = self.outer.pop().ok_or_else(|| invalid("a ) has no matching ("))?;
                self.out.push(')');
            }
            '^' if self.flags.is_multiline => self.out.push_str(ANY_LINE_START),
            '$' if self.flags.is_multiline => self.out.push_str(ANY_LINE_END),
            '|' | '^' => self.out.push(first),
            '$' => self.out.push_str(LINE_END),
            '.' if self.flags.dot_matches_all => self.out.push_str("(?s:.)"),
            '.' => self.out.push_str(r"[^\n\r\x{85}\x{2028}\x{2029}]"),
            '[' => self.class(0)?,
            '\\' => self.escape_outside_class()?,
            other => self.literal(other),
        }
        Ok(!"*+?{(|^$".contains(first))
    }

    fn quantifier(&mut self, first: char) -> Result<(), RegexError> {
        self.out.push(first);
        if first == '{' {
            let bounds = self.until('}')?;
            let (least, most) = bounds.split_once(',').filter(|it| !it.1.is_empty()).unwrap_or_else(|| {
                let only = bounds.strip_suffix(',').unwrap_or(bounds);
                (only, only)
            });
            if !matches!((digits(least, 10), digits(most, 10)), (Some(least), Some(most)) if least <= most) {
                return Err(invalid(format!("{{{bounds}}} is not a repetition")));
            }
            self.out.extend([bounds, "}"]);
        }
        let mode = ["?", "+"].into_iter().find(|mode| self.skip(mode));
        self.out.push_str(mode.unwrap_or_default());
        Ok(())
    }

    fn group(&mut self) -> Result<(), RegexError> {
        self.outer.push(self.flags);
        if let Some(kind) = ["?:", "?=", "?!", "?<=", "?<!", "?>"].into_iter().find(|kind| self.skip(kind)) {
            self.out.extend(["(", kind]);
            return Ok(());
        }
        let name = if self.skip("?<") {
            Some(self.group_name()?)
        } else if self.skip("?") {
            return self.flags();
        } else {
            None
        };
        self.groups.push(name);
        self.out.push('(');
        Ok(())
    }

    fn group_name(&mut self) -> Result<String, RegexError> {
        let name = self.until('>')?;
        let is_valid = name.starts_with(|first: char| first.is_ascii_alphabetic())
            && name.chars().all(|it| it.is_ascii_alphanumeric())
            && !self.groups.iter().any(|group| group.as_deref() == Some(name));
        is_valid
            .then(|| name.into())
            .ok_or_else(|| invalid(format!("the group name {name} is invalid or used twice")))
    }

    fn flags(&mut self) -> Result<(), RegexError> {
        let mut is_on = true;
        loop {
            match self.next().ok_or_else(|| invalid("a group is not closed"))? {
                'i' => self.flags.ignores_case = is_on,
                'm' => self.flags.is_multiline = is_on,
                's' => self.flags.dot_matches_all = is_on,
                '-' if is_on => is_on = false,
                ':' => {
                    self.out.push_str("(?:");
                    return Ok(());
                }
                ')' => {
                    self.outer.pop();
                    return Ok(());
                }
                other => return Err(unsupported(format!("the flag {other}"))),
            }
        }
    }

    fn escape_outside_class(&mut self) -> Result<(), RegexError> {
        let assertions = [("A", r"\A"), ("z", r"\z"), ("Z", LINE_END), ("b", r"\b"), ("B", r"\B")];
        if let Some((_, text)) = assertions.into_iter().find(|(letter, _)| self.skip(letter)) {
            self.out.push_str(text);
        } else if let Some(group) = self.backreference()? {
            let flag = if self.flags.ignores_case { "i" } else { "" };
            let _ = write!(self.out, r"(?{flag}:\{group})");
        } else {
            match self.escape()? {
                Escape::Char(literal) => self.literal(literal),
                Escape::Class(class) => self.out.push_str(&class),
            }
        }
        Ok(())
    }

    fn backreference(&mut self) -> Result<Option<usize>, RegexError> {
        if self.skip("k<") {
            let name = self.until('>')?;
            let position = self.groups.iter().position(|group| group.as_deref() == Some(name));
            return Ok(Some(position.ok_or_else(|| invalid(format!("there is no group {name}")))? + 1));
        }
        let number = group_number(self.rest, self.groups.len()).filter(|_| !self.rest.starts_with('0'));
        Ok(number.map(|(group, length)| {
            self.rest = &self.rest[length..];
            group
        }))
    }

    fn escape(&mut self) -> Result<Escape, RegexError> {
        let letter = self.next().ok_or_else(|| invalid("it ends in a backslash"))?;
        let class = |members: &str| {
            Escape::Class(format!("[{}{members}]", if letter.is_ascii_uppercase() { "^" } else { "" }))
        };
        let code = match letter {
            'd' | 'D' => return Ok(class("0-9")),
            'w' | 'W' => return Ok(class("0-9A-Za-z_")),
            's' | 'S' => return Ok(class(r"\x20\t-\r")),
            'h' | 'H' => {
                return Ok(class(r"\x20\t\x{a0}\x{1680}\x{180e}\x{2000}-\x{200a}\x{202f}\x{205f}\x{3000}"));
            }
            'v' | 'V' => return Ok(class(r"\n-\r\x{85}\x{2028}\x{2029}")),
            'p' | 'P' => return Ok(class(&self.property()?)),
            'a' => Some(7),
            't' => Some(9),
            'n' => Some(10),
            'f' => Some(12),
            'r' => Some(13),
            'e' => Some(27),
            'c' => self.next().map(|control| u32::from(control) ^ 64),
            'x' if self.skip("{") => digits(self.until('}')?, 16),
            'x' => self.fixed_digits(2, 16, u32::MAX),
            'u' => self.fixed_digits(4, 16, u32::MAX),
            '0' => [3, 2, 1].into_iter().find_map(|length| self.fixed_digits(length, 8, 0o377)),
            other if other.is_ascii_alphanumeric() => {
                return Err(unsupported(format!("the escape \\{other}")));
            }
            other => Some(other.into()),
        };
        let literal = code.and_then(char::from_u32);
        literal
            .map(Escape::Char)
            .ok_or_else(|| invalid(format!("the escape \\{letter} denotes no character")))
    }

    /// The members of `\p{NAME}`: a POSIX class or a general category.
    fn property(&mut self) -> Result<String, RegexError> {
        let name = if self.skip("{") { self.until('}')?.into() } else { String::from_iter(self.next()) };
        let category = name.strip_prefix("Is").unwrap_or(&name);
        let is_category = matches!(category.as_bytes(), [b'A'..=b'Z'] | [b'A'..=b'Z', b'a'..=b'z']);
        if self.flags.ignores_case && ["Lower", "Upper", "Ll", "Lu", "Lt"].contains(&category) {
            Err(unsupported(format!("\\p{{{name}}} with the flag i")))
        } else if POSIX.contains(&name.as_str()) {
            Ok(format!("[:{}:]", name.to_ascii_lowercase()))
        } else if is_category {
            Ok(format!(r"\p{{{category}}}"))
        } else {
            Err(unsupported(format!("the property {name}")))
        }
    }

    fn class(&mut self, depth: usize) -> Result<(), RegexError> {
        if depth > CLASS_DEPTH {
            return Err(invalid("character classes are nested too deeply"));
        }
        let start = if self.skip("^") { "[^" } else { "[" };
        self.out.push_str(start);
        let mut is_first = true;
        loop {
            match self.next().ok_or_else(|| invalid("a character class is not closed"))? {
                ']' if !is_first => break,
                '[' => self.class(depth + 1)?,
                '&' if self.skip("&") => {
                    if is_first || self.rest.starts_with([']', '&']) {
                        return Err(unsupported("an intersection with an empty side"));
                    }
                    self.out.push_str("&&");
                }
                first => self.class_member(first)?,
            }
            is_first = false;
        }
        self.out.push(']');
        Ok(())
    }

    fn class_member(&mut self, first: char) -> Result<(), RegexError> {
        let low = match self.maybe_escape(first)? {
            Escape::Char(low) => low,
            Escape::Class(class) => {
                self.out.push_str(&class);
                return Ok(());
            }
        };
        let is_range = !self.rest.starts_with("-]") && !self.rest.starts_with("-[") && self.skip("-");
        let last = if is_range { self.next() } else { None };
        match last.map_or(Ok(Escape::Char(low)), |last| self.maybe_escape(last))? {
            Escape::Char(high) if low <= high => self.range(low, high),
            _ => return Err(invalid("a character range is invalid")),
        }
        Ok(())
    }

    fn maybe_escape(&mut self, first: char) -> Result<Escape, RegexError> {
        if first == '\\' { self.escape() } else { Ok(Escape::Char(first)) }
    }

    fn range(&mut self, low: char, high: char) {
        let _ = write!(self.out, r"\x{{{:x}}}-\x{{{:x}}}", u32::from(low), u32::from(high));
        if self.flags.ignores_case {
            let letters = (low..=high.min('z')).filter(char::is_ascii_alphabetic);
            self.out.extend(
                letters.flat_map(|letter| [letter.to_ascii_lowercase(), letter.to_ascii_uppercase()]),
            );
        }
    }

    fn literal(&mut self, literal: char) {
        if self.flags.ignores_case && literal.is_ascii_alphabetic() {
            self.out.extend(['[', literal.to_ascii_lowercase(), literal.to_ascii_uppercase(), ']']);
        } else if literal.is_alphanumeric() {
            self.out.push(literal);
        } else {
            let _ = write!(self.out, r"\x{{{:x}}}", u32::from(literal));
        }
    }

    fn fixed_digits(&mut self, length: usize, radix: u32, most: u32) -> Option<u32> {
        let number = digits(self.rest.get(..length)?, radix).filter(|number| *number <= most)?;
        self.rest = &self.rest[length..];
        Some(number)
    }

    fn until(&mut self, end: char) -> Result<&'a str, RegexError> {
        let (text, rest) = self.rest.split_once(end).ok_or_else(|| invalid(format!("a {end} is missing")))?;
        self.rest = rest;
        Ok(text)
    }

    fn skip(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn next(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.rest = &self.rest[next.len_utf8()..];
        Some(next)
    }
}

/// Replaces each `\Q...\E` by escaped characters.
fn unquote(pattern: &str) -> String {
    let (mut out, mut chars) = (String::new(), pattern.chars());
    while let Some(next) = chars.next() {
        match (next, chars.as_str().strip_prefix('Q')) {
            ('\\', Some(rest)) => {
                let (quoted, rest) = rest.split_once(r"\E").unwrap_or((rest, ""));
                out.extend(quoted.chars().map(|literal| format!(r"\x{{{:x}}}", u32::from(literal))));
                chars = rest.chars();
            }
            ('\\', None) => out.extend([Some(next), chars.next()].into_iter().flatten()),
            _ => out.push(next),
        }
    }
    out
}

fn digits(text: &str, radix: u32) -> Option<u32> {
    u32::from_str_radix(text, radix).ok().filter(|_| !text.starts_with('+'))
}

fn invalid(reason: impl std::fmt::Display) -> RegexError {
    RegexError(format!("the regular expression is invalid: {reason}"))
}

fn unsupported(construct: impl std::fmt::Display) -> RegexError {
    RegexError(format!("the regular expression uses {construct}, which is not supported"))
}
