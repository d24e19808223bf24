//! Functions of arrays.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use klamm_java::number;
use klamm_schema::Value;
use klamm_sql_expr::{Args, Function, compare, double_text, equals};

use crate::define::{Define, Outcome};
use crate::limits;
use crate::values::{Typed, size, string};

const CATEGORY: &str = "ARRAY";
const TWO_ARRAYS: &[&str] = &["(left ARRAY<T>, right ARRAY<T>) -> ARRAY<T>"];

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("ARRAY_LENGTH", CATEGORY, "The number of elements.")
            .strict(&["(array ARRAY<T>) -> INT"], |args| Ok(size(args[0].items().len()))),
        Function::new(
            "ARRAY_CONTAINS",
            CATEGORY,
            "Whether an element equals the value; false for a NULL array.",
        )
        .nullable(&["(array ARRAY<T>, value T) -> BOOLEAN"], |args| {
            Ok(Value::Boolean(args[0].items().iter().any(|it| equals(it, &args[1]))))
        }),
        Function::new(
            "ARRAY_CONCAT",
            CATEGORY,
            "The elements of both arrays. If one array is NULL, the result is the other.",
        )
        .nullable(TWO_ARRAYS, concatenate),
        Function::new(
            "ARRAY_DISTINCT",
            CATEGORY,
            "The distinct elements, in the order of their first occurrence.",
        )
        .strict(&["(array ARRAY<T>) -> ARRAY<T>"], |args| Ok(distinct(args[0].items()))),
        Function::new(
            "ARRAY_UNION",
            CATEGORY,
            "The distinct elements of both arrays, in the order of their first occurrence.",
        )
        .strict(TWO_ARRAYS, |args| Ok(distinct(args[0].items().iter().chain(args[1].items()))))
        .example("ARRAY_UNION(ARRAY[2, 1, 2], ARRAY[3, 1])", "[2, 1, 3]"),
        Function::new(
            "ARRAY_INTERSECT",
            CATEGORY,
            "The distinct elements of the left array that are in the right one.",
        )
        .strict(TWO_ARRAYS, |args| Ok(by_membership(args, true))),
        Function::new(
            "ARRAY_EXCEPT",
            CATEGORY,
            "The distinct elements of the left array that are not in the right one.",
        )
        .strict(TWO_ARRAYS, |args| Ok(by_membership(args, false))),
        Function::new(
            "ARRAY_REMOVE",
            CATEGORY,
            "Removes all elements that equal the value, which may be NULL.",
        )
        .nullable(&["(array ARRAY<T>, value T) -> ARRAY<T>"], remove),
        Function::new(
            "ARRAY_JOIN",
            CATEGORY,
            "Joins booleans, numbers or strings with a delimiter, by default a comma. A NULL delimiter is empty.", ) .nullable(&["(array ARRAY<T>) -> STRING", "(array ARRAY<T>, delimiter STRING) -> STRING"], join)
        .example("ARRAY_JOIN(ARRAY[1, NULL, 3], '|')", "'1|null|3'"),
        Function::new("ARRAY_MAX", CATEGORY, "The largest element that is not NULL.")
            .strict(&["(array ARRAY<T>) -> T"], |args| {
                Ok(comparable(&args[0])?.max().map_or(Value::Null, |it| it.0.clone()))
            }),
        Function::new("ARRAY_MIN", CATEGORY, "The smallest element that is not NULL.")
            .strict(&["(array ARRAY<T>) -> T"], |args| {
                Ok(comparable(&args[0])?.min().map_or(Value::Null, |it| it.0.clone()))
            }),
        Function::new(
            "ARRAY_SORT",
            CATEGORY,
            "Sorts in the direction 'ASC' (the default) or 'DESC'. NULL elements come last.",
        )
        .strict(&["(array ARRAY<T>) -> ARRAY<T>", "(array ARRAY<T>, direction STRING) -> ARRAY<T>"], sort)
        .example("ARRAY_SORT(ARRAY[1, NULL, 3], 'DESC')", "[3, 1, null]"),
        Function::new(
            "SLICE",
            CATEGORY,
            "The elements between two positions, from 1 and inclusive; NULL if they are out of range. A NULL position is that end of the array.", ) .nullable(&["(array ARRAY<T>, from INT, to INT) -> ARRAY<T>"], slice)
        .example("SLICE(ARRAY[5, 6, 7], 2, 3)", "[6, 7]"),
        Function::new(
            "GENERATE_SERIES",
            CATEGORY,
            "The numbers from start to end, inclusive. The default step is 1 or -1.",
        )
        .strict(
            &[
                "(start INT, end INT) -> ARRAY<INT>",
                "(start INT, end INT, step INT) -> ARRAY<INT>",
                "(start BIGINT, end BIGINT) -> ARRAY<BIGINT>",
                "(start BIGINT, end BIGINT, step INT) -> ARRAY<BIGINT>",
            ],
            series,
        )
        .example("GENERATE_SERIES(1, 7, 3)", "[1, 4, 7]"),
    ]
}

fn concatenate(args: Args<'_>) -> Outcome {
    if args[0].is_null() && args[1].is_null() {
        return Ok(Value::Null);
    }
    limits::check_elements(args[0].items().len() + args[1].items().len())?;
    Ok(Value::Array([args[0].items(), args[1].items()].concat()))
}

fn distinct<'a>(items: impl IntoIterator<Item = &'a Value>) -> Value {
    let mut seen = BTreeSet::new();
    Value::Array(items.into_iter().filter(|it| seen.insert(Ordered(it))).cloned().collect())
}

fn by_membership(args: Args<'_>, is_member: bool) -> Value {
    let right: BTreeSet<_> = args[1].items().iter().map(Ordered).collect();
    distinct(args[0].items().iter().filter(|it| right.contains(&Ordered(it)) == is_member))
}

fn remove(args: Args<'_>) -> Outcome {
    let Value::Array(items) = &args[0] else { return Ok(Value::Null) };
    Ok(Value::Array(items.iter().filter(|it| !equals(it, &args[1])).cloned().collect()))
}

fn join(args: Args<'_>) -> Outcome {
    if args[0].is_null() {
        return Ok(Value::Null);
    }

    let delimiter = args.get(1).map_or(",", Typed::text);
    let mut result = String::new();
    for (index, item) in args[0].items().iter().enumerate() {
        result.push_str(if index > 0 { delimiter } else { "" });
        match item {
            Value::Null => result.push_str("null"),
            Value::String(text) => result.push_str(text),
            Value::Boolean(truth) => result.push_str(&truth.to_string()),
            Value::Int32(_) | Value::Int64(_) => result.push_str(&item.integer().to_string()),
            Value::Float64(number) => result.push_str(&double_text(*number)),
            Value::Decimal(decimal) => result.push_str(&number::decimal_text(decimal)),
            other => return Err(format!("elements of type {} cannot be joined", other.type_name())),
        }
        limits::check_bytes(result.len())?;
    }
    Ok(string(result))
}

/// The elements that are not NULL.
fn comparable(array: &Value) -> Result<impl Iterator<Item = Ordered<'_>>, String> {
    let present = || array.items().iter().filter(|it| !it.is_null());
    match present().next() {
        Some(Value::Array(_) | Value::Map(_) | Value::Struct(_)) => {
            Err("arrays, maps and structs have no order".into())
        }
        _ => Ok(present().map(Ordered)),
    }
}

fn sort(args: Args<'_>) -> Outcome {
    let mut items: Vec<Value> = comparable(&args[0])?.map(|it| it.0.clone()).collect();
    match args.get(1).map(|it| it.text().to_ascii_uppercase()).as_deref() {
        None | Some("ASC" | "ASCENDING") => items.sort_by(compare),
        Some("DESC" | "DESCENDING") => items.sort_by(|left, right| compare(right, left)),
        Some(other) => return Err(format!("unknown direction '{other}'; use ASC or DESC")),
    }
    items.resize(args[0].items().len(), Value::Null);
    Ok(Value::Array(items))
}

fn slice(args: Args<'_>) -> Outcome {
    let position = |given: &Value, end: usize| {
        if given.is_null() { Some(end) } else { usize::try_from(given.integer()).ok() }
    };
    let start = position(&args[1], 1).and_then(|first| first.checked_sub(1));
    let bounds = start.zip(position(&args[2], args[0].items().len())).filter(|_| !args[0].is_null());
    let items = bounds.and_then(|(start, end)| args[0].items().get(start..end));
    Ok(items.map_or(Value::Null, |items| Value::Array(items.to_vec())))
}

fn series(args: Args<'_>) -> Outcome {
    let start = args[0].integer();
    let distance = i128::from(args[1].integer()) - i128::from(start);
    let step = args.get(2).map_or(if distance > 0 { 1 } else { -1 }, Typed::integer);
    if step == 0 || distance * i128::from(step) < 0 {
        return Err("the step must lead from the start towards the end".into());
    }
    let count = usize::try_from(distance / i128::from(step) + 1).unwrap_or(usize::MAX);
    limits::check_elements(count)?;
    let numbers = (0..count as i64).map(|index| start + index * step);
    Ok(Value::Array(match args[0] {
        Value::Int32(_) => numbers.map(|it| Value::Int32(it as i32)).collect(),
        _ => numbers.map(Value::Int64).collect(),
    }))
}

/// A value as an element of a set.
struct Ordered<'a>(&'a Value);

impl Ord for Ordered<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        compare(self.0, other.0)
    }
}

impl PartialOrd for Ordered<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Ordered<'_> {
    fn eq(&self, other: &Self) -> bool {
        equals(self.0, other.0)
    }
}

impl Eq for Ordered<'_> {}
