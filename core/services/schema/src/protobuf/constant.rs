//! The values of options, as text.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::iter::Peekable;

use prost_types::UninterpretedOption;

use super::options;
use super::source::string_length;

/// A value in text format.
enum Constant {
    Scalar(String),
    List(Vec<Self>),
    Message(Vec<(String, Self)>),
    /// A message of which an option such as `(a).b = 1` sets a part.
    Part(Vec<(String, Self)>),
}

/// Each option as `name = value`. With `is_canonical`, all spellings of the same options give the same result.
pub(super) fn assignments(all: &[UninterpretedOption], is_canonical: bool) -> Vec<String> {
    let assignment = |name: &str, value: Constant| format!("{name} = {}", value.text(is_canonical));
    if !is_canonical {
        return all.iter().map(|option| assignment(&options::name(option), Constant::of(option))).collect();
    }

    let nested = all.iter().filter_map(|option| {
        let (first, rest) = option.name.split_first()?;
        let value = rest.iter().rev().fold(Constant::of(option), |value, part| {
            let name = &part.name_part;
            Constant::Part(vec![(if part.is_extension { format!("[{name}]") } else { name.clone() }, value)])
        });
        let name = first.name_part.trim_start_matches('.');
        Some((if first.is_extension { format!("({name})") } else { name.to_owned() }, value))
    });
    let groups = grouped(nested.collect(), true).into_iter();
    groups.flat_map(|(name, values)| values.into_iter().map(move |value| assignment(&name, value))).collect()
}

impl Constant {
    fn of(option: &UninterpretedOption) -> Self {
        if let Some(text) = &option.aggregate_value {
            let mut tokens = tokens(text).chain(["}"]).peekable();
            // The value of an undeclared option has not been checked, and may not be in text format.
            let parsed = message(&mut tokens).filter(|_| tokens.next().is_none());
            return parsed.unwrap_or_else(|| Self::Scalar(format!("{{ {text} }}")));
        }

        let text = (option.string_value.as_deref().map(quote))
            .or_else(|| option.positive_int_value.map(|it| it.to_string()))
            .or_else(|| option.negative_int_value.map(|it| it.to_string()))
            .or_else(|| option.double_value.map(float));
        Self::Scalar(text.unwrap_or_else(|| option.identifier_value().to_owned()))
    }

    /// A message takes several lines, and a key that it repeats becomes a list.
    fn text(self, is_canonical: bool) -> String {
        let field = |(name, mut values): (String, Vec<Self>)| {
            if is_canonical || values.len() > 1 {
                values = values.into_iter().flat_map(Self::into_elements).collect();
            }
            let value = if values.len() == 1 { values.remove(0) } else { Self::List(values) };
            format!("{name}: {}", value.text(is_canonical))
        };
        match self {
            Self::Scalar(text) => text,
            Self::List(elements) => {
                block('[', &Vec::from_iter(elements.into_iter().map(|it| it.text(is_canonical))), ']')
            }
            Self::Message(fields) | Self::Part(fields) => {
                block('{', &Vec::from_iter(grouped(fields, is_canonical).into_iter().map(field)), '}')
            }
        }
    }

    fn into_elements(self) -> Vec<Self> {
        if let Self::List(elements) = self { elements } else { vec![self] }
    }
}

/// The values of each name, with the parts of a message joined.
fn grouped(fields: Vec<(String, Constant)>, is_sorted: bool) -> Vec<(String, Vec<Constant>)> {
    let mut groups = BTreeMap::<String, (usize, Vec<Constant>)>::new();
    for (position, (name, value)) in fields.into_iter().enumerate() {
        let (_, values) = groups.entry(name).or_insert((position, Vec::new()));
        match (values.last_mut(), value) {
            (Some(Constant::Message(earlier) | Constant::Part(earlier)), Constant::Part(more)) => {
                earlier.extend(more)
            }
            (_, value) => values.push(value),
        }
    }

    let mut groups = Vec::from_iter(groups);
    if !is_sorted {
        groups.sort_by_key(|(_, (position, _))| *position);
    }
    groups.into_iter().map(|(name, (_, values))| (name, values)).collect()
}

/// A floating-point literal. Infinity is written as an overflow, because the linker does not accept `inf` as an option.
pub(super) fn float(number: f64) -> String {
    format!("{number:?}").replace("inf", "1e999").replace("NaN", "nan")
}

/// A string literal. Printable Unicode is kept.
pub(super) fn quote(bytes: &[u8]) -> String {
    let mut out = String::from('"');
    let octal =
        |out: &mut String, bytes: &[u8]| bytes.iter().for_each(|byte| _ = write!(out, "\\{byte:03o}"));
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match c {
                '"' | '\\' | '\n' | '\r' | '\t' => out.extend(c.escape_default()),
                _ if c.is_control() => octal(&mut out, c.encode_utf8(&mut [0; 4]).as_bytes()),
                _ => out.push(c),
            }
        }
        octal(&mut out, chunk.invalid());
    }
    out + "\""
}

/// Replaces the escape sequences of C.
pub(super) fn unescape(text: &str) -> Vec<u8> {
    let (mut bytes, mut out) = (text.bytes().peekable(), Vec::new());
    while let Some(byte) = bytes.next() {
        if byte != b'\\' {
            out.push(byte);
            continue;
        }
        out.push(match bytes.next().unwrap_or(b'\\') {
            b'x' | b'X' => two_digits(&mut bytes, 16, 0),
            digit @ b'0'..=b'7' => two_digits(&mut bytes, 8, digit - b'0'),
            b'a' => 0x07,
            b'b' => 0x08,
            b't' => b'\t',
            b'n' => b'\n',
            b'v' => 0x0b,
            b'f' => 0x0c,
            b'r' => b'\r',
            other => other,
        });
    }
    out
}

/// The nesting of a message in text format, whose tokens are separated by spaces.
pub(super) fn depth(text: &str) -> usize {
    let (mut depth, mut deepest) = (0_usize, 0);
    for token in tokens(text) {
        match token {
            "{" | "<" | "[" => depth += 1,
            "}" | ">" | "]" => depth = depth.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    deepest
}

/// Items between brackets, one on each line.
pub(super) fn block(open: char, items: &[String], close: char) -> String {
    if items.is_empty() {
        return format!("{open}{close}");
    }
    format!("{open}\n  {}\n{close}", items.join(",\n").replace('\n', "\n  "))
}

fn two_digits(bytes: &mut Peekable<impl Iterator<Item = u8>>, radix: u8, first: u8) -> u8 {
    let digit = |byte: u8| char::from(byte).to_digit(radix.into()).and_then(|it| u8::try_from(it).ok());
    let digits = (0..2).map_while(|_| bytes.next_if(|&it| digit(it).is_some()).and_then(digit));
    digits.fold(first, |number, digit| number.wrapping_mul(radix).wrapping_add(digit))
}

fn tokens(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        text = text.trim_start_matches(' ');
        let length = match text.as_bytes().split_first()? {
            (b'"', rest) => 1 + string_length(rest, b'"'),
            _ => text.find(' ').unwrap_or(text.len()),
        };
        let (token, rest) = text.split_at(length);
        text = rest;
        Some(token)
    })
}

/// Parses a message after its opening bracket.
fn message<'a>(tokens: &mut Peekable<impl Iterator<Item = &'a str>>) -> Option<Constant> {
    let mut fields = Vec::new();
    loop {
        let name = match tokens.next()? {
            "}" | ">" => return Some(Constant::Message(fields)),
            "," | ";" => continue,
            "[" => {
                let parts: Vec<_> = tokens.by_ref().take_while(|&it| it != "]").collect();
                let is_name = |it: &&str| matches!(*it, "." | "/") || it.split('.').all(super::is_identifier);
                format!("[{}]", parts.iter().all(is_name).then(|| parts.concat())?)
            }
            name => super::is_identifier(name).then(|| name.to_owned())?,
        };
        tokens.next_if_eq(&":");
        fields.push((name, value(tokens)?));
    }
}

fn value<'a>(tokens: &mut Peekable<impl Iterator<Item = &'a str>>) -> Option<Constant> {
    let is_word =
        |token: &str| token.trim_start_matches('-').starts_with(|c: char| c.is_alphanumeric() || c == '_');
    match tokens.next()? {
        "{" | "<" => message(tokens),
        "[" => {
            let mut elements = Vec::new();
            while tokens.next_if_eq(&"]").is_none() {
                elements.push(value(tokens)?);
                tokens.next_if_eq(&",");
            }
            Some(Constant::List(elements))
        }
        "-" => tokens.next().filter(|it| is_word(it)).map(|number| Constant::Scalar(format!("-{number}"))),
        first if first.starts_with('"') => {
            let parts =
                [first].into_iter().chain(std::iter::from_fn(|| tokens.next_if(|it| it.starts_with('"'))));
            let bytes: Vec<u8> =
                parts.flat_map(|it| unescape(it.get(1..it.len() - 1).unwrap_or_default())).collect();
            Some(Constant::Scalar(quote(&bytes)))
        }
        word => is_word(word).then(|| Constant::Scalar(word.to_owned())),
    }
}
