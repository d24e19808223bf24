//! Parses Java's regular expressions. A construct that is not supported is an error.

use super::RegexError;
use super::class::{Class, Set};

/// The deepest nesting of groups, and of character classes. Both bound the stack.
const GROUP_DEPTH: usize = 100;
const CLASS_DEPTH: usize = 20;

/// The classes that Java defines for ASCII only, as the bounds of their ranges.
const POSIX: &[(&str, &str)] = &[
    ("Lower", "az"),
    ("Upper", "AZ"),
    ("ASCII", "\0\x7f"),
    ("Alpha", "azAZ"),
    ("Digit", "09"),
    ("Alnum", "azAZ09"),
    ("Punct", "!/:@[`{~"),
    ("Graph", "!~"),
    ("Print", " ~"),
    ("Blank", "  \t\t"),
    ("Cntrl", "\0\x1f\x7f\x7f"),
    ("XDigit", "09afAF"),
    ("Space", "  \t\r"),
];
const LINE_TERMINATORS: &str = "\n\n\r\r\u{85}\u{85}\u{2028}\u{2029}";
const HORIZONTAL_SPACE: &str = "  \t\t\u{a0}\u{a0}\u{1680}\u{1680}\u{180e}\u{180e}\u{2000}\u{200a}\u{202f}\u{202f}\u{205f}\u{205f}\u{3000}\u{3000}";

#[derive(Debug)]
pub(super) enum Node {
    Char(char),
    /// A position in [`Tree::classes`].
    Class(usize),
    Assert(Assertion),
    Sequence(Vec<Self>),
    Alternatives(Vec<Self>),
    Capture(usize, Box<Self>),
    Repeat {
        body: Box<Self>,
        min: u32,
        max: Option<u32>,
        is_lazy: bool,
    },
    Enclosed(Enclosure, Box<Self>),
    Backreference {
        group: usize,
        ignores_case: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Assertion {
    Start,
    End,
    /// At the end, or before a final line terminator.
    LastLineEnd,
    LineStart,
    LineEnd,
    WordBoundary(bool),
}

/// A group into which a match never backtracks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Enclosure {
    Atomic,
    Ahead { is_negated: bool },
    Behind { is_negated: bool },
}

pub(super) struct Tree {
    pub(super) root: Node,
    pub(super) classes: Vec<Class>,
    /// The names of the capturing groups, from group 1.
    pub(super) groups: Vec<Option<String>>,
    pub(super) has_backreferences: bool,
}

pub(super) fn parse(pattern: &str) -> Result<Tree, RegexError> {
    let unquoted = unquote(pattern);
    let mut parser = Parser { rest: &unquoted, ..Parser::default() };
    let root = parser.alternatives(0)?;
    if !parser.rest.is_empty() {
        return Err(invalid("a ) has no matching ("));
    }
    if parser.last_reference > parser.groups.len() {
        return Err(invalid(format!("there is no group {}", parser.last_reference)));
    }
    Ok(Tree {
        root,
        classes: parser.classes,
        groups: parser.groups,
        has_backreferences: parser.last_reference > 0,
    })
}

/// The group number at the start of `text`, and its length. Digits after the first count as long as that group exists.
pub(super) fn group_number(text: &str, groups: usize) -> Option<(usize, usize)> {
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
struct Parser<'a> {
    rest: &'a str,
    classes: Vec<Class>,
    groups: Vec<Option<String>>,
    flags: Flags,
    /// The highest group that a backreference names.
    last_reference: usize,
}

/// An escape sequence that may also stand in a character class.
enum Escape {
    Char(char),
    Class(Set),
}

impl<'a> Parser<'a> {
    /// Reads up to a closing parenthesis or the end.
    fn alternatives(&mut self, depth: usize) -> Result<Node, RegexError> {
        let (mut earlier, mut items) = (Vec::new(), Vec::new());
        while !self.rest.starts_with(')')
            && let Some(next) = self.next()
        {
            match next {
                '|' => earlier.push(sequence(std::mem::take(&mut items))),
                '^' if self.flags.is_multiline => items.push(Node::Assert(Assertion::LineStart)),
                '$' if self.flags.is_multiline => items.push(Node::Assert(Assertion::LineEnd)),
                '^' => items.push(Node::Assert(Assertion::Start)),
                '$' => items.push(Node::Assert(Assertion::LastLineEnd)),
                first => {
                    if let Some(atom) = self.atom(first, depth)? {
                        items.push(self.quantified(atom)?);
                    }
                }
            }
        }

        if earlier.is_empty() {
            return Ok(sequence(items));
        }
        earlier.push(sequence(items));
        Ok(Node::Alternatives(earlier))
    }

    /// `None` for a change of the flags.
    fn atom(&mut self, first: char, depth: usize) -> Result<Option<Node>, RegexError> {
        Ok(Some(match first {
            '*' | '+' | '?' | '{' => return Err(invalid(format!("{first} has nothing to repeat"))),
            '(' => return self.group(depth + 1),
            '.' => {
                let excluded = if self.flags.dot_matches_all { "" } else { LINE_TERMINATORS };
                self.member_of(Set::of_ranges(excluded).negated_if(true))
            }
            '[' => self.class(0).map(|set| self.member_of(set))?,
            '\\' => self.escape_outside_class()?,
            other => self.literal(other),
        }))
    }

    fn quantified(&mut self, atom: Node) -> Result<Node, RegexError> {
        let simple = [("*", (0, None)), ("+", (1, None)), ("?", (0, Some(1)))];
        let (min, max) = match simple.into_iter().find(|(sign, _)| self.skip(sign)) {
            Some((_, bounds)) => bounds,
            None if self.skip("{") => self.bounds()?,
            None => return Ok(atom),
        };

        let body = match atom {
            Node::Char(only) => self.member_of(Set::Range(only, only)),
            other => other,
        };
        let is_lazy = self.skip("?");
        // A body that is never compiled would not count towards the size.
        let body = Box::new(if max == Some(0) { Node::Sequence(Vec::new()) } else { body });
        let repeat = Node::Repeat { body, min, max, is_lazy };
        Ok(if !is_lazy && self.skip("+") {
            Node::Enclosed(Enclosure::Atomic, Box::new(repeat))
        } else {
            repeat
        })
    }

    fn bounds(&mut self) -> Result<(u32, Option<u32>), RegexError> {
        let text = self.until('}')?;
        let (least, most) = text.split_once(',').unwrap_or((text, text));
        match (digits(least, 10), digits(most, 10)) {
            (Some(min), None) if most.is_empty() => Ok((min, None)),
            (Some(min), Some(max)) if min <= max => Ok((min, Some(max))),
            _ => Err(invalid(format!("{{{text}}} is not a repetition"))),
        }
    }

    fn group(&mut self, depth: usize) -> Result<Option<Node>, RegexError> {
        if depth > GROUP_DEPTH {
            return Err(invalid("groups are nested too deeply"));
        }
        let enclosures = [
            ("?>", Enclosure::Atomic),
            ("?=", Enclosure::Ahead { is_negated: false }),
            ("?!", Enclosure::Ahead { is_negated: true }),
            ("?<=", Enclosure::Behind { is_negated: false }),
            ("?<!", Enclosure::Behind { is_negated: true }),
        ];
        let outer = self.flags;
        if let Some((_, enclosure)) = enclosures.into_iter().find(|(start, _)| self.skip(start)) {
            return Ok(Some(Node::Enclosed(enclosure, Box::new(self.group_body(depth, outer)?))));
        }

        let name = if self.skip("?<") {
            Some(self.group_name()?)
        } else if self.skip("?") {
            return self.flags()?.then(|| self.group_body(depth, outer)).transpose();
        } else {
            None
        };
        self.groups.push(name);
        Ok(Some(Node::Capture(self.groups.len(), Box::new(self.group_body(depth, outer)?))))
    }

    fn group_body(&mut self, depth: usize, outer: Flags) -> Result<Node, RegexError> {
        let body = self.alternatives(depth)?;
        self.flags = outer;
        self.skip(")").then_some(body).ok_or_else(|| invalid("a group is not closed"))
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

    /// Returns whether a group follows, to which alone the flags apply.
    fn flags(&mut self) -> Result<bool, RegexError> {
        let mut is_on = true;
        loop {
            match self.next().ok_or_else(|| invalid("a group is not closed"))? {
                'i' => self.flags.ignores_case = is_on,
                'm' => self.flags.is_multiline = is_on,
                's' => self.flags.dot_matches_all = is_on,
                '-' if is_on => is_on = false,
                end @ (':' | ')') => return Ok(end == ':'),
                other => return Err(unsupported(format!("the flag {other}"))),
            }
        }
    }

    fn escape_outside_class(&mut self) -> Result<Node, RegexError> {
        let assertions = [
            ("A", Assertion::Start),
            ("z", Assertion::End),
            ("Z", Assertion::LastLineEnd),
            ("b", Assertion::WordBoundary(true)),
            ("B", Assertion::WordBoundary(false)),
        ];
        if let Some((_, assertion)) = assertions.into_iter().find(|(letter, _)| self.skip(letter)) {
            return Ok(Node::Assert(assertion));
        }
        if let Some(group) = self.backreference()? {
            self.last_reference = self.last_reference.max(group);
            return Ok(Node::Backreference { group, ignores_case: self.flags.ignores_case });
        }
        Ok(match self.escape()? {
            Escape::Char(literal) => self.literal(literal),
            Escape::Class(set) => self.member_of(set),
        })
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
        let class = |set: Set| Ok(Escape::Class(set.negated_if(letter.is_ascii_uppercase())));
        let code = match letter {
            'd' | 'D' => return class(Set::of_ranges("09")),
            'w' | 'W' => return class(Set::of_ranges("09AZaz__")),
            's' | 'S' => return class(Set::of_ranges("  \t\r")),
            'h' | 'H' => return class(Set::of_ranges(HORIZONTAL_SPACE)),
            'v' | 'V' => return class(Set::of_ranges("\n\r\u{85}\u{85}\u{2028}\u{2029}")),
            'p' | 'P' => return class(self.property()?),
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
    fn property(&mut self) -> Result<Set, RegexError> {
        let name = if self.skip("{") { self.until('}')?.into() } else { String::from_iter(self.next()) };
        let category = name.strip_prefix("Is").unwrap_or(&name);
        if self.flags.ignores_case && ["Lower", "Upper", "Ll", "Lu", "Lt"].contains(&category) {
            return Err(unsupported(format!("\\p{{{name}}} with the flag i")));
        }

        let posix = POSIX.iter().find(|(known, _)| *known == name).map(|(_, bounds)| Set::of_ranges(bounds));
        posix.or_else(|| Set::category(category)).ok_or_else(|| unsupported(format!("the property {name}")))
    }

    fn class(&mut self, depth: usize) -> Result<Set, RegexError> {
        if depth > CLASS_DEPTH {
            return Err(invalid("character classes are nested too deeply"));
        }
        let is_negated = self.skip("^");
        let (mut sides, mut members) = (Vec::new(), Vec::new());
        loop {
            match self.next().ok_or_else(|| invalid("a character class is not closed"))? {
                ']' if !members.is_empty() => break,
                '[' => members.push(self.class(depth + 1)?),
                '&' if self.skip("&") => {
                    if members.is_empty() || self.rest.starts_with([']', '&']) {
                        return Err(unsupported("an intersection with an empty side"));
                    }
                    sides.push(Set::Union(std::mem::take(&mut members)));
                }
                first => members.push(self.class_member(first)?),
            }
        }

        sides.push(Set::Union(members));
        Ok(Set::Intersection(sides).negated_if(is_negated))
    }

    fn class_member(&mut self, first: char) -> Result<Set, RegexError> {
        let low = match self.maybe_escape(first)? {
            Escape::Char(low) => low,
            Escape::Class(set) => return Ok(set),
        };
        let is_range = !self.rest.starts_with("-]") && !self.rest.starts_with("-[") && self.skip("-");
        let last = if is_range { self.next() } else { None };
        match last.map_or(Ok(Escape::Char(low)), |last| self.maybe_escape(last))? {
            Escape::Char(high) if low <= high => Ok(self.range(low, high)),
            _ => Err(invalid("a character range is invalid")),
        }
    }

    fn maybe_escape(&mut self, first: char) -> Result<Escape, RegexError> {
        if first == '\\' { self.escape() } else { Ok(Escape::Char(first)) }
    }

    /// The flag `i` knows only ASCII.
    fn range(&self, low: char, high: char) -> Set {
        if !self.flags.ignores_case {
            return Set::Range(low, high);
        }
        let upper = (low.max('A'), high.min('Z'));
        let lower = (low.max('a'), high.min('z'));
        let others = [upper, lower].into_iter().filter(|(first, last)| first <= last);
        let other_case = |letter: char| char::from(letter as u8 ^ 0x20);
        let others = others.map(|(first, last)| Set::Range(other_case(first), other_case(last)));
        Set::Union(others.chain([Set::Range(low, high)]).collect())
    }

    fn literal(&mut self, literal: char) -> Node {
        if self.flags.ignores_case && literal.is_ascii_alphabetic() {
            return self.member_of(self.range(literal, literal));
        }
        Node::Char(literal)
    }

    fn member_of(&mut self, set: Set) -> Node {
        self.classes.push(Class::new(set));
        Node::Class(self.classes.len() - 1)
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

fn sequence(mut items: Vec<Node>) -> Node {
    if items.len() == 1 { items.remove(0) } else { Node::Sequence(items) }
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
