//! Functions that apply lambdas to the elements of arrays and the entries of maps.

use klamm_schema::Value;
use klamm_sql_expr::{Args, Context, EvalError, Function, Overload, hash_map_order};

use crate::limits::Size;
use crate::values::{self, Typed};

const CATEGORY: &str = "LAMBDA";

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("FILTER", CATEGORY, "The elements or entries for which the lambda is true.")
            .with(Overload::scalar("(array ARRAY<T>, test (T) => BOOLEAN) -> ARRAY<T>", filter_array))
            .with(Overload::scalar("(map MAP<K, V>, test (K, V) => BOOLEAN) -> MAP<K, V>", filter_map))
            .example("FILTER(ARRAY[1, 2, 3], x => x > 1)", "[2, 3]"),
        Function::new(
            "TRANSFORM",
            CATEGORY,
            "Applies a lambda to each element. For a map, one lambda computes the keys, which must be distinct, \
             and another the values, which must not be NULL.",
        )
        .with(Overload::scalar("(array ARRAY<T>, element (T) => R) -> ARRAY<R>", transform_array))
        .with(Overload::scalar("(map MAP<K, V>, key (K, V) => R, value (K, V) => T) -> MAP<R, T>", transform_map))
        .example("TRANSFORM(ARRAY[1, 2], x => x * 10)", "[10, 20]"),
        Function::new(
            "REDUCE",
            CATEGORY,
            "Combines a state with each element or entry in turn. A NULL collection leaves the initial state; \
             if that is NULL, so is the result.",
        )
        .with(Overload::scalar("(array ARRAY<T>, initial S, combine (S, T) => S) -> S", reduce).accept_nulls())
        .with(Overload::scalar("(map MAP<K, V>, initial S, combine (S, K, V) => S) -> S", reduce).accept_nulls())
        .example("REDUCE(ARRAY[1, 2, 3], 0, (sum, x) => sum + x)", "6"),
    ]
}

fn passes(args: Args<'_>, params: &[&Value], cx: &mut dyn Context) -> Result<bool, EvalError> {
    match args.apply(1, params, cx)? {
        Value::Boolean(truth) => Ok(truth),
        _ => Err(EvalError::new("the lambda returned NULL")),
    }
}

fn filter_array(args: Args<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
    let mut kept = Vec::new();
    for item in args[0].items() {
        kept.extend(passes(args, &[item], cx)?.then(|| item.clone()));
    }
    Ok(Value::Array(kept))
}

fn filter_map(args: Args<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
    let mut kept = Vec::new();
    for entry in args[0].entries() {
        kept.extend(passes(args, &[&entry.0, &entry.1], cx)?.then(|| entry.clone()));
    }
    Ok(Value::Map(kept))
}

/// Applies a lambda whose result becomes part of a larger one.
fn apply(
    args: Args<'_>,
    index: usize,
    params: &[&Value],
    size: &mut Size,
    cx: &mut dyn Context,
) -> Result<Value, EvalError> {
    let value = args.apply(index, params, cx)?;
    size.add(&value).map(|()| value).map_err(EvalError::new)
}

fn transform_array(args: Args<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
    let mut size = Size::default();
    args[0]
        .items()
        .iter()
        .map(|item| apply(args, 1, &[item], &mut size, cx))
        .collect::<Result<_, _>>()
        .map(Value::Array)
}

fn transform_map(args: Args<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
    let (mut entries, mut size) = (Vec::new(), Size::default());
    for (key, value) in args[0].entries() {
        let mut computed = |index| apply(args, index, &[key, value], &mut size, cx);
        entries.push((computed(1)?, computed(2)?));
    }
    let result = values::map(entries);
    if result.entries().len() < args[0].entries().len() {
        return Err(EvalError::new("the lambda returned the same key twice"));
    }
    if result.entries().iter().any(|entry| entry.1.is_null()) {
        return Err(EvalError::new("the lambda returned a NULL value"));
    }
    Ok(result)
}

fn reduce(args: Args<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
    let initial = args[1].clone();
    if initial.is_null() {
        return Ok(initial);
    }

    // The initial state is an argument, so only the later ones have counted as results.
    let mut state = None;
    let mut combine = |parts: &[&Value]| {
        let mut params = [state.as_ref().unwrap_or(&initial); 3];
        params[1..=parts.len()].copy_from_slice(parts);
        let next = apply(args, 2, &params[..=parts.len()], &mut Size::default(), cx)?;
        state.replace(next).into_iter().for_each(|previous| args.release(previous));
        Ok::<_, EvalError>(())
    };
    match &args[0] {
        Value::Map(entries) => {
            hash_map_order(entries).into_iter().try_for_each(|(key, value)| combine(&[key, value]))
        }
        array => array.items().iter().try_for_each(|item| combine(&[item])),
    }?;
    Ok(state.unwrap_or(initial))
}
