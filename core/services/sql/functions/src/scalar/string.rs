//! Functions that transform or create strings.

use klamm_java::encoding::Encoding;
use klamm_java::number;
use klamm_java::utf16;
use klamm_schema::Value;
use klamm_sql_expr::{Args, Function, Overload};
use md5::{Digest, Md5};

use crate::define::{Define, Outcome};
use crate::limits;
use crate::values::{Typed, optional_string, size, string};

pub(super) const CATEGORY: &str = "STRING";
const TEXT_TO_TEXT: &[&str] = &["(text STRING) -> STRING"];

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("UCASE", CATEGORY, "Converts to upper case.")
            .strict(TEXT_TO_TEXT, |args| Ok(string(args[0].text().to_uppercase()))),
        Function::new("LCASE", CATEGORY, "Converts to lower case.")
            .strict(TEXT_TO_TEXT, |args| Ok(string(args[0].text().to_lowercase()))),
        Function::new(
            "INITCAP",
            CATEGORY,
            "Converts the first letter of each word to upper case and the others to lower case. \
             Whitespace separates words; leading whitespace is removed.",
        )
        .strict(TEXT_TO_TEXT, initial_capitals)
        .example("INITCAP('new YORK')", "'New York'"),
        Function::new("TRIM", CATEGORY, "Removes spaces and ASCII control characters from both ends.")
            .strict(TEXT_TO_TEXT, |args| Ok(number::trim(args[0].text()).into())),
        Function::new("REPLACE", CATEGORY, "Replaces every occurrence of a substring.")
            .strict(&["(text STRING, old STRING, new STRING) -> STRING"], replace)
            .example("REPLACE('a.b.c', '.', '/')", "'a/b/c'"),
        Function::new(
            "CHR",
            CATEGORY,
            r"The character with a Unicode code point, or with UTF-16 escapes such as '\u00e4'.",
        )
        .strict(&["(code_point INT) -> STRING"], character)
        .strict(&["(escapes STRING) -> STRING"], |args| Ok(optional_string(unescape(args[0].text()))))
        .example("CHR(75)", "'K'"),
        Function::new("ELT", CATEGORY, "The string at a position, from 1; NULL if there is none.")
            .nullable(&["(position INT, strings STRING...) -> STRING"], element)
            .example("ELT(2, 'a', 'b')", "'b'"),
        Function::new(
            "FIELD",
            CATEGORY,
            "The position of a text among the strings, from 1; 0 if it is absent or NULL.",
        )
        .nullable(&["(text STRING, strings STRING...) -> INT"], field)
        .example("FIELD('b', 'a', 'b')", "2"),
        Function::new("MD5", CATEGORY, "The MD5 hash of the text in UTF-8, as hexadecimal digits.")
            .strict(TEXT_TO_TEXT, |args| Ok(string(Encoding::Hex.to_text(&Md5::digest(args[0].bytes()))))),
        Function::new(
            "UUID",
            CATEGORY,
            "A random UUID of version 4, or the text form of a UUID of 16 bytes.",
        )
        .with(Overload::scalar("() -> STRING", |_, cx| Ok(random_uuid([cx.random_bits(), cx.random_bits()]))))
        .strict(&["(bytes BYTES) -> STRING"], |args| {
            Ok(args[0].bytes().try_into().map_or(Value::Null, uuid))
        }),
    ]
}

fn initial_capitals(args: Args<'_>) -> Outcome {
    let is_space = |it: char| matches!(it, ' ' | '\t'..='\r');
    let lower = args[0].text().trim_start_matches(is_space).to_lowercase();
    let mut result = String::with_capacity(lower.len());
    for word in lower.split_inclusive(is_space) {
        let mut chars = word.chars();
        result.extend(chars.next().into_iter().flat_map(char::to_uppercase));
        result.push_str(chars.as_str());
    }
    Ok(string(result))
}

fn replace(args: Args<'_>) -> Outcome {
    let (text, old, new) = (args[0].text(), args[1].text(), args[2].text());
    if new.len() > old.len() {
        limits::check_bytes(
            text.matches(old).count().saturating_mul(new.len() - old.len()).saturating_add(text.len()),
        )?;
    }
    Ok(string(text.replace(old, new)))
}

fn character(args: Args<'_>) -> Outcome {
    let code_point = u32::try_from(args[0].integer()).ok().filter(|it| *it <= char::MAX.into());
    Ok(optional_string(code_point.map(|it| char::from_u32(it).unwrap_or('?').to_string())))
}

fn unescape(text: &str) -> Option<String> {
    let mut units = Vec::new();
    for escape in text.strip_prefix("\\u")?.split("\\u") {
        let (digits, literal) = escape.split_at_checked(4)?;
        units.push(u16::from_str_radix(digits, 16).ok()?);
        units.extend(literal.encode_utf16());
    }
    Some(utf16::from_units(units))
}

fn element(args: Args<'_>) -> Outcome {
    let position = usize::try_from(args[0].integer()).ok().filter(|it| *it > 0);
    Ok(position.and_then(|it| args.get(it)).cloned().unwrap_or_default())
}

fn field(args: Args<'_>) -> Outcome {
    let index = args.values()[1..].iter().position(|it| !it.is_null() && **it == args[0]);
    Ok(size(index.map_or(0, |index| index + 1)))
}

fn random_uuid([high, low]: [u64; 2]) -> Value {
    let (with_version, with_variant) = (high & !0xf000 | 0x4000, low >> 2 | 1 << 63);
    uuid((u128::from(with_version) << 64 | u128::from(with_variant)).to_be_bytes())
}

fn uuid(bytes: [u8; 16]) -> Value {
    string([0..4, 4..6, 6..8, 8..10, 10..16].map(|group| Encoding::Hex.to_text(&bytes[group])).join("-"))
}
