//! Functions that hide characters.

use klamm_schema::Value;
use klamm_sql_expr::{Args, Function};

use super::string::CATEGORY;
use crate::define::{Define, Outcome};
use crate::values::{Typed, string};
use klamm_java::utf16;

const PARTIAL: &[&str] = &[
    "(text STRING, count INT) -> STRING",
    "(text STRING, count INT, upper STRING, lower STRING, digit STRING, other STRING) -> STRING",
];

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new(
            "MASK",
            CATEGORY,
            "Replaces upper-case letters with X, lower-case letters with x, digits with n and other characters with a hyphen, \
             or with the given characters. A NULL mask keeps that kind of character.",
        )
        .nullable(
            &["(text STRING) -> STRING", "(text STRING, upper STRING, lower STRING, digit STRING, other STRING) -> STRING"],
            |args| mask(&args[0], &args.values()[1..], |_| true),
        )
        .example("MASK('Ab-12')", "'Xx-nn'")
        .example("MASK('Ab-12', '*', NULL, '#', NULL)", "'*b-##'"),
        Function::new("MASK_LEFT", CATEGORY, "Like MASK, for only the first characters.")
            .nullable(PARTIAL, |args| partial(args, |index, count, _| index < count)),
        Function::new("MASK_RIGHT", CATEGORY, "Like MASK, for only the last characters.")
            .nullable(PARTIAL, |args| partial(args, |index, count, length| index + count >= length)),
        Function::new("MASK_KEEP_LEFT", CATEGORY, "Like MASK, except for the first characters.")
            .nullable(PARTIAL, |args| partial(args, |index, count, _| index >= count)),
        Function::new("MASK_KEEP_RIGHT", CATEGORY, "Like MASK, except for the last characters.")
            .nullable(PARTIAL, |args| partial(args, |index, count, length| index + count < length))
            .example("MASK_KEEP_RIGHT('1234-5678', 4)", "'nnnn-5678'"),
    ]
}

/// `is_masked` takes the index of a character, the argument `count`, and the length of the text.
fn partial(args: Args<'_>, is_masked: fn(usize, usize, usize) -> bool) -> Outcome {
    if args[1].is_null() {
        return Ok(Value::Null);
    }
    let count =
        usize::try_from(args[1].integer()).map_err(|_| "the number of characters must not be negative")?;
    let length = utf16::length(args[0].text());
    mask(&args[0], &args.values()[2..], |index| is_masked(index, count, length))
}

fn mask(input: &Value, given: &[&Value], is_masked: impl Fn(usize) -> bool) -> Outcome {
    let Some(text) = input.as_str() else { return Ok(Value::Null) };
    let mut masks = ['X', 'x', 'n', '-'].map(Some);
    for (mask, given) in masks.iter_mut().zip(given) {
        *mask = given.as_str().map(|it| it.chars().next().ok_or("a mask must not be empty")).transpose()?;
    }
    let (mut result, mut index) = (String::with_capacity(text.len()), 0);
    for next in text.chars() {
        let kind = [next.is_uppercase(), next.is_lowercase(), next.is_numeric()].iter().position(|it| *it);
        result.push(masks[kind.unwrap_or(3)].filter(|_| is_masked(index)).unwrap_or(next));
        index += next.len_utf16();
    }
    Ok(string(result))
}
