//! JSON documents as Jackson reads and prints them: members keep their order, and numbers their digits.

use std::borrow::Cow;
use std::collections::BTreeMap;

use klamm_java::number;
use klamm_schema::json::{self, Escapes, Raw, Scanner, write_list};
use klamm_sql_expr::Args;

use crate::limits;

/// The deepest nesting of a value that is printed.
const DEPTH_MAX: usize = 100;

pub(crate) type Members<'a> = Vec<(Cow<'a, str>, Raw<'a>)>;

/// The first value of a text. As in Jackson, whatever follows it is ignored.
pub(crate) fn parse(text: &str) -> Result<Raw<'_>, String> {
    Scanner::new(text).raw().map_err(|error| format!("the text is not valid JSON: {error}"))
}

pub(crate) fn members(value: Raw<'_>) -> Option<Members<'_>> {
    value.members().map(without_duplicates)
}

/// A member of an object, or an item of an array by its index from 0.
pub(crate) fn child<'a>(value: Raw<'a>, step: &str) -> Option<Raw<'a>> {
    match value.items() {
        Some(mut items) => items.nth(step.parse().ok()?),
        None => value.members()?.into_iter().rfind(|(name, _)| name == step).map(|(_, member)| member),
    }
}

/// Appends `JsonNode.toString`: compact, with canonical strings and numbers.
pub(crate) fn write(out: &mut Vec<u8>, value: Raw<'_>, args: Args<'_>, depth: usize) -> Result<(), String> {
    if depth > DEPTH_MAX {
        return Err(format!("the JSON value is nested more than {DEPTH_MAX} levels deep"));
    }
    // Each level scans all that it contains.
    limits::charge_bytes(args, value.text().len())?;
    if let Some(items) = value.items() {
        return write_list(out, *b"[]", items, |out, item| write(out, item, args, depth + 1));
    }
    if let Some(members) = members(value) {
        return write_object(out, members, |out, member| write(out, member, args, depth + 1));
    }

    let source = value.text();
    match (value.string(), number::parse_decimal(source)) {
        (Some(text), _) => write_string(out, &text),
        (_, Some(decimal)) => out.extend_from_slice(number::decimal_text(&decimal).as_bytes()),
        _ if source.ends_with(|last: char| last.is_ascii_digit()) => {
            return Err("a JSON number is too large".into());
        }
        _ => out.extend_from_slice(source.as_bytes()),
    }
    Ok(())
}

/// A repeated name keeps its first position and its last value.
pub(crate) fn without_duplicates(members: Members<'_>) -> Members<'_> {
    let (mut positions, mut unique) = (BTreeMap::new(), Members::new());
    for (name, value) in members {
        let position = *positions.entry(name.clone()).or_insert(unique.len());
        match unique.get_mut(position) {
            Some(member) => member.1 = value,
            None => unique.push((name, value)),
        }
    }
    unique
}

pub(crate) fn write_object<K: AsRef<str>, T>(
    out: &mut Vec<u8>,
    members: impl IntoIterator<Item = (K, T)>,
    mut write: impl FnMut(&mut Vec<u8>, T) -> Result<(), String>,
) -> Result<(), String> {
    write_list(out, *b"{}", members, |out, (name, value)| {
        write_string(out, name.as_ref());
        out.push(b':');
        write(out, value)
    })
}

pub(crate) fn write_string(out: &mut Vec<u8>, text: &str) {
    json::write_string(out, text, Escapes::JacksonText);
}

/// The steps of a path such as `$.a[0]["b.c"]`.
pub(crate) fn path(text: &str) -> Result<Vec<String>, String> {
    let invalid = || format!("invalid JSON path '{text}'; write it like $.items[0].name");
    let (mut steps, mut rest) = (Vec::new(), text.strip_prefix('$').ok_or_else(invalid)?);
    while !rest.is_empty() {
        let (step, after) = path_step(rest).ok_or_else(invalid)?;
        steps.push(step);
        rest = after;
    }
    Ok(steps)
}

fn path_step(text: &str) -> Option<(String, &str)> {
    if text.starts_with("[\"") {
        let name = parse(&text[1..]).ok()?;
        return Some((name.string()?.into(), text[1 + name.text().len()..].strip_prefix(']')?));
    }
    let (step, rest) = match text.strip_prefix('.') {
        Some(name) => name.split_at(name.find(['.', '[']).unwrap_or(name.len())),
        None => text.strip_prefix('[')?.split_once(']')?,
    };
    (!step.is_empty()).then(|| (step.into(), rest))
}
