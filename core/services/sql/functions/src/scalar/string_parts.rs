//! Functions that measure, cut, split and join strings and bytes.

use std::ops::Range;

use bytes::Bytes;
use klamm_schema::Value;
use klamm_sql_expr::{Args, Function};

use super::string::CATEGORY;
use crate::define::{Define, Outcome};
use crate::limits;
use crate::values::{self, Typed, size, string};
use klamm_java::utf16;

const PADDING: &[&str] = &[
    "(text STRING, length INT, padding STRING) -> STRING",
    "(bytes BYTES, length INT, padding BYTES) -> BYTES",
];

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("LEN", CATEGORY, "The length of a string in UTF-16 code units, or the number of bytes.")
            .strict(&["(text STRING) -> INT", "(bytes BYTES) -> INT"], |args| Ok(size(length(&args[0])))),
        Function::new(
            "SUBSTRING",
            CATEGORY,
            "The part that starts at a position: from 1, or from the end if negative. It is cut off at both ends of the input.",
        )
        .strict(
            &[
                "(text STRING, position INT) -> STRING",
                "(text STRING, position INT, length INT) -> STRING",
                "(bytes BYTES, position INT) -> BYTES",
                "(bytes BYTES, position INT, length INT) -> BYTES",
            ],
            substring,
        )
        .example("SUBSTRING('stream', -4, 2)", "'re'"),
        Function::new(
            "INSTR",
            CATEGORY,
            "The position of an occurrence of a substring, from 1; 0 if there is none or a string is NULL. \
             A negative start searches backwards from the end.",
        )
        .nullable(
            &[
                "(text STRING, part STRING) -> INT",
                "(text STRING, part STRING, start INT) -> INT",
                "(text STRING, part STRING, start INT, occurrence INT) -> INT",
            ],
            position,
        )
        .example("INSTR('banana', 'an', 1, 2)", "4"),
        Function::new("LPAD", CATEGORY, "Pads on the left, or truncates, to a length; NULL for empty padding or a negative length.")
            .strict(PADDING, |args| pad(args, true))
            .example("LPAD('7', 3, '0')", "'007'"),
        Function::new("RPAD", CATEGORY, "Like LPAD, but pads on the right.").strict(PADDING, |args| pad(args, false)),
        Function::new("CONCAT", CATEGORY, "Concatenates the arguments that are not NULL.")
            .nullable(&["(strings STRING...) -> STRING"], |args| join_strings(args.values(), ""))
            .nullable(&["(bytes BYTES...) -> BYTES"], |args| join_bytes(args.values(), b""))
            .example("CONCAT('a', NULL, 'b')", "'ab'"),
        Function::new("CONCAT_WS", CATEGORY, "Concatenates the arguments that are not NULL, with a separator between them.")
            .nullable(&["(separator STRING, strings STRING...) -> STRING", "(separator BYTES, bytes BYTES...) -> BYTES"], join_with_separator)
            .example("CONCAT_WS('-', 'a', NULL, 'b')", "'a-b'"),
        Function::new(
            "SPLIT",
            CATEGORY,
            "Splits at each occurrence of a delimiter, and keeps empty parts. An empty delimiter splits into characters or bytes.",
        )
        .strict(&["(text STRING, delimiter STRING) -> ARRAY<STRING>", "(bytes BYTES, delimiter BYTES) -> ARRAY<BYTES>"], split)
        .example("SPLIT('a,,b', ',')", "[a, , b]"),
        Function::new(
            "SPLIT_TO_MAP",
            CATEGORY,
            "Splits into entries, and each entry into a key and a value. Entries without a value are skipped, and the last of \
             a repeated key wins. NULL if a delimiter is empty or both are equal.",
        )
        .strict(&["(text STRING, entry_delimiter STRING, key_delimiter STRING) -> MAP<STRING, STRING>"], split_to_map)
        .example("SPLIT_TO_MAP('a=1&b=2', '&', '=')", "{a=1, b=2}"),
    ]
}

fn length(value: &Value) -> usize {
    value.as_str().map_or(value.bytes().len(), utf16::length)
}

fn part(value: &Value, range: Range<usize>) -> Value {
    match value {
        Value::Bytes(bytes) => Value::Bytes(bytes.slice(range)),
        other => string(utf16::substring(other.text(), range)),
    }
}

fn substring(args: Args<'_>) -> Outcome {
    let (total, position) = (length(&args[0]) as i64, args[1].integer());
    let start = if position < 0 { total + position } else { position - 1 }.clamp(0, total);
    let end = args.get(2).map_or(total, |length| start + length.integer()).clamp(start, total);
    Ok(part(&args[0], start as usize..end as usize))
}

fn position(args: Args<'_>) -> Outcome {
    if args.values()[2..].iter().any(|it| it.is_null()) {
        return Ok(Value::Null);
    }
    let [start, occurrence] = [2, 3].map(|index| args.get(index).map_or(1, Typed::integer));
    let (Some(text), Some(part)) = (args[0].as_str(), args[1].as_str()) else { return Ok(size(0)) };
    // Occurrences may overlap, so each can take the length of the part.
    let searches = usize::try_from(occurrence).unwrap_or(0).min(text.len() + 1);
    let searches = searches.min(text.matches(part.chars().next().unwrap_or_default()).count() + 1);
    limits::charge_bytes(args, searches.saturating_mul(part.len()))?;

    let found = if start < 0 {
        let [reversed, reversed_part] = [text, part].map(|it| it.chars().rev().collect::<String>());
        let from_end = find(&reversed, &reversed_part, -start, occurrence);
        from_end.map(|index| utf16::length(text) - index - utf16::length(part))
    } else {
        find(text, part, start, occurrence)
    };
    Ok(size(found.map_or(0, |index| index + 1)))
}

/// The UTF-16 index of an occurrence at or after a position. Occurrences may overlap.
fn find(text: &str, part: &str, position: i64, occurrence: i64) -> Option<usize> {
    let mut starts = text.char_indices().flat_map(|(index, it)| std::iter::repeat_n(index, it.len_utf16()));
    let mut from = starts.nth(usize::try_from(position - 1).ok()?)?;
    let mut found = None;
    for _ in 0..occurrence {
        let index = from + text.get(from..)?.find(part)?;
        (found, from) = (Some(index), index + text[index..].chars().next().map_or(1, char::len_utf8));
    }
    found.map(|index| utf16::length(&text[..index]))
}

fn pad(args: Args<'_>, is_left: bool) -> Outcome {
    let (input, padding) = (&args[0], &args[2]);
    let Some(target) = usize::try_from(args[1].integer()).ok().filter(|_| !padding.bytes().is_empty()) else {
        return Ok(Value::Null);
    };
    let Some(missing) = target.checked_sub(length(input)) else { return Ok(part(input, 0..target)) };
    let (repeats, rest) = (missing / length(padding), part(padding, 0..missing % length(padding)));
    limits::check_bytes(
        repeats.saturating_mul(padding.bytes().len()) + rest.bytes().len() + input.bytes().len(),
    )?;
    let filler = padding.bytes().repeat(repeats);
    let parts =
        if is_left { [&filler, rest.bytes(), input.bytes()] } else { [input.bytes(), &filler, rest.bytes()] };
    Ok(match input {
        Value::Bytes(_) => Value::Bytes(parts.concat().into()),
        _ => string(String::from_utf8_lossy(&parts.concat())),
    })
}

fn join_with_separator(args: Args<'_>) -> Outcome {
    match args.values() {
        [_] => Err("a separator and at least one value are required".into()),
        [Value::String(separator), parts @ ..] => join_strings(parts, separator),
        [Value::Bytes(separator), parts @ ..] => join_bytes(parts, separator),
        _ => Ok(Value::Null),
    }
}

fn join_strings(parts: &[&Value], separator: &str) -> Outcome {
    Ok(string(String::from_utf8_lossy(&join(parts, separator.as_bytes())?)))
}

fn join_bytes(parts: &[&Value], separator: &[u8]) -> Outcome {
    Ok(Value::Bytes(join(parts, separator)?.into()))
}

fn join(parts: &[&Value], separator: &[u8]) -> Result<Vec<u8>, String> {
    let present = || parts.iter().filter(|it| !it.is_null()).map(|it| it.bytes());
    let total = present().map(|it| it.len() + separator.len()).sum::<usize>().saturating_sub(separator.len());
    limits::check_bytes(total)?;
    let mut joined = Vec::with_capacity(total);
    for piece in present().flat_map(|it| [separator, it]).skip(1) {
        joined.extend_from_slice(piece);
    }
    Ok(joined)
}

fn split(args: Args<'_>) -> Outcome {
    let (input, delimiter) = (&args[0], &args[1]);
    let parts = match input {
        _ if input.bytes().is_empty() => Ok(vec![input.clone()]),
        Value::Bytes(bytes) => split_bytes(bytes, delimiter.bytes()),
        _ if delimiter.text().is_empty() => {
            limits::collect(input.text().split_inclusive(|_| true).map(string).map(Ok))
        }
        _ => limits::collect(input.text().split(delimiter.text()).map(string).map(Ok)),
    };
    parts.map(Value::Array)
}

fn split_bytes(bytes: &Bytes, delimiter: &[u8]) -> Result<Vec<Value>, String> {
    if delimiter.is_empty() {
        return limits::collect((0..bytes.len()).map(|index| Ok(Value::Bytes(bytes.slice(index..=index)))));
    }
    // With one character for each byte, the search of strings applies, which takes linear time.
    let [text, delimiter] =
        [bytes, delimiter].map(|it| it.iter().copied().map(char::from).collect::<String>());
    limits::collect(
        text.split(&delimiter).map(|part| Ok(Value::Bytes(part.chars().map(|it| it as u8).collect()))),
    )
}

fn split_to_map(args: Args<'_>) -> Outcome {
    let (text, between_entries, after_key) = (args[0].text(), args[1].text(), args[2].text());
    if between_entries.is_empty() || after_key.is_empty() || between_entries == after_key {
        return Ok(Value::Null);
    }
    let entries = text.split(between_entries).filter_map(|entry| {
        let mut parts = entry.split(after_key).map(string);
        Some(Ok((parts.next()?, parts.next()?)))
    });
    limits::collect(entries).map(values::map)
}
