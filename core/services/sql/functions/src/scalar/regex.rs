//! Functions of regular expressions.

use klamm_java::{Match, Regex};
use klamm_schema::Value;
use klamm_sql_expr::{Args, Call, Function};

use crate::define::{Bound, Define, Outcome, implementation};
use crate::limits;
use crate::values::{Typed, optional_string, string};

const CATEGORY: &str = "REGULAR EXPRESSION";
/// The steps of a search that take the time of one step of an expression.
const SEARCH_STEPS: usize = 4;
/// A literal is compiled once if it grows by at most this factor, so the memory of a query follows the length of its text.
const KEPT_GROWTH: usize = 8;
/// The steps for a pattern that is rejected, which may have been written out up to the limit on its size.
const REJECTED_STEPS: usize = 400_000;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new(
            "REGEXP_EXTRACT",
            CATEGORY,
            "The first match, or one of its groups; NULL if there is none.",
        )
        .bound(
            &[
                "(pattern STRING, text STRING) -> STRING",
                "(pattern STRING, text STRING, group INT) -> STRING",
            ],
            |call| with_regex(call, 0, extract),
        )
        .example(r"REGEXP_EXTRACT('id=(\d+)', 'id=42', 1)", "'42'"),
        Function::new(
            "REGEXP_EXTRACT_ALL",
            CATEGORY,
            "All matches, or one group of each; NULL if the pattern has no such group.",
        )
        .bound(
            &[
                "(pattern STRING, text STRING) -> ARRAY<STRING>",
                "(pattern STRING, text STRING, group INT) -> ARRAY<STRING>",
            ],
            |call| with_regex(call, 0, extract_all),
        )
        .example(r"REGEXP_EXTRACT_ALL('\d+', '1 and 23')", "[1, 23]"),
        Function::new(
            "REGEXP_REPLACE",
            CATEGORY,
            "Replaces every match. In the replacement, $1 and ${name} refer to groups.",
        )
        .bound(&["(text STRING, pattern STRING, replacement STRING) -> STRING"], |call| {
            with_regex(call, 1, replace)
        })
        .example("REGEXP_REPLACE('ab', '(a)(b)', '$2$1')", "'ba'"),
        Function::new(
            "REGEXP_SPLIT_TO_ARRAY",
            CATEGORY,
            "Splits at each match, and keeps empty parts. An empty pattern splits into characters.",
        )
        .bound(&["(text STRING, pattern STRING) -> ARRAY<STRING>"], |call| with_regex(call, 1, split))
        .example("REGEXP_SPLIT_TO_ARRAY('a1b22c', '[0-9]+')", "[a, b, c]"),
    ]
}

fn with_regex(call: &Call<'_>, index: usize, apply: fn(&Regex, Args<'_>) -> Outcome) -> Bound {
    let keep = |pattern: &str| Regex::with_size_max(pattern, KEPT_GROWTH * (pattern.len() + 1)).ok();
    let kept = call.constant(index).and_then(|pattern| keep(pattern.text()));
    implementation(move |args| match &kept {
        Some(regex) => apply(regex, args),
        None => {
            let pattern = args[index].text();
            let regex = Regex::new(pattern);
            limits::charge(args, pattern.len() + regex.as_ref().map_or(REJECTED_STEPS, Regex::size))?;
            apply(&regex.map_err(|error| error.to_string())?, args)
        }
    })
}

fn matches<'a>(
    regex: &Regex,
    text: &'a str,
    args: Args<'_>,
) -> impl Iterator<Item = Result<Match<'a>, String>> {
    let mut search = regex.search(text);
    std::iter::from_fn(move || {
        let before = search.steps();
        let found = search.next().map(|found| found.map_err(|error| error.to_string()));
        limits::charge(args, (search.steps() - before).div_ceil(SEARCH_STEPS)).err().map(Err).or(found)
    })
}

fn group(regex: &Regex, args: Args<'_>) -> Option<usize> {
    usize::try_from(args.get(2).map_or(0, Typed::integer)).ok().filter(|it| *it <= regex.group_count())
}

fn extract(regex: &Regex, args: Args<'_>) -> Outcome {
    let found = matches(regex, args[1].text(), args).next().transpose()?;
    Ok(optional_string(found.and_then(|found| found.group(group(regex, args)?))))
}

fn extract_all(regex: &Regex, args: Args<'_>) -> Outcome {
    let Some(group) = group(regex, args) else { return Ok(Value::Null) };
    let (mut items, mut total) = (Vec::new(), 0);
    for found in matches(regex, args[1].text(), args) {
        let text = found?.group(group);
        // Groups in a lookahead can overlap.
        total += text.map_or(0, str::len);
        limits::check_bytes(total).and(limits::check_elements(items.len() + 1))?;
        items.push(optional_string(text));
    }
    Ok(Value::Array(items))
}

fn replace(regex: &Regex, args: Args<'_>) -> Outcome {
    let text = args[0].text();
    let mut all = matches(regex, text, args).peekable();
    if all.peek().is_none() {
        return Ok(args[0].clone());
    }
    // The name of a group is searched among all groups.
    limits::charge(args, args[2].text().len() + args[2].text().matches("${").count() * regex.group_count())?;
    let replacement = regex.replacement(args[2].text()).map_err(|error| error.to_string())?;
    let (mut result, mut end) = (String::with_capacity(text.len()), 0);
    for found in all {
        let found = found?;
        result.push_str(&text[end..found.range().start]);
        for piece in found.expand(&replacement) {
            limits::check_bytes(result.len() + piece.len()).and(limits::charge(args, 1))?;
            result.push_str(piece);
        }
        end = found.range().end;
    }
    Ok(string(result + &text[end..]))
}

fn split(regex: &Regex, args: Args<'_>) -> Outcome {
    let text = args[0].text();
    let (mut parts, mut start) = (Vec::new(), 0);
    for found in matches(regex, text, args) {
        let range = found?.range();
        if range.end > 0 {
            parts.push(string(&text[start..range.start]));
            start = range.end;
            limits::check_elements(parts.len() + 1)?;
        }
    }
    parts.push(string(&text[start..]));
    // A pattern that matches the empty string splits as `Pattern.split` does, without trailing empty parts.
    if !text.is_empty() && matches(regex, "", args).next().transpose()?.is_some() {
        parts.truncate(parts.iter().rposition(|it| !it.text().is_empty()).map_or(0, |last| last + 1));
    }
    Ok(Value::Array(parts))
}
