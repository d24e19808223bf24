//! What the test files of the runner cannot show: the function interface, reported errors, limits and properties.

use std::sync::Arc;

use klamm_sql_syntax::limits::EXPRESSION_DEPTH_MAX;
use klamm_sql_syntax::{SqlError, SqlType, parse_expression, parse_type};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use crate::value::Pattern;
use crate::*;

fn registry() -> Registry {
    let named = |signature: &'static str| Overload::scalar(signature, move |_, _| Ok(signature.into()));
    let functions = [
        ("SAME", vec![Overload::scalar("(value T) -> T", |args, _| Ok(args[0].clone())).accept_nulls()]),
        ("FAIL", vec![Overload::scalar("() -> INT", |_, _| Err(EvalError::new("failed")))]),
        (
            "APPLY",
            vec![Overload::scalar("(value T, f (T) => U) -> U", |args, cx| args.apply(1, &[&args[0]], cx))],
        ),
        ("TWICE", vec![Overload::scalar("(value T, f (T) => T) -> T", twice)]),
        ("WIDE", vec![Overload::scalar("(value DOUBLE) -> DOUBLE", |args, _| Ok(args[0].clone()))]),
        (
            "PICK",
            [
                "(a BIGINT) -> STRING",
                "(a DOUBLE) -> STRING",
                "(a T, b T) -> STRING",
                "(a INT, b INT) -> STRING",
            ]
            .into_iter()
            .chain(["(a STRING, b ANY..., c BOOLEAN) -> STRING"])
            .map(named)
            .collect(),
        ),
        ("ROWS", vec![Overload::table("(a T...) -> T", |_| Ok(Arc::new(rows)))]),
    ];
    let mut registry = Registry::default();
    for (name, overloads) in functions {
        registry.add(overloads.into_iter().fold(Function::new(name, "OTHER", ""), Function::with));
    }
    registry
}

fn twice(args: Args<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
    let once = args.apply(1, &[&args[0]], cx)?;
    args.apply(1, &[&once], cx)
}

fn rows(args: Args<'_>, _: &mut dyn Context) -> Result<Vec<Value>, EvalError> {
    Ok(args.values().iter().copied().cloned().collect())
}

fn scope() -> Columns {
    let columns = [("I", SqlType::Integer), ("N", SqlType::Integer), ("B", SqlType::Boolean)];
    Columns(columns.map(|(name, ty)| (name.to_owned(), ty)).to_vec())
}

const ROW: &[Value] = &[Value::Int32(1), Value::Null, Value::Boolean(true)];

/// The result as text, and the number of errors that were reported.
fn run(sql: &str) -> Result<(String, usize), SqlError> {
    let compiled = Compiler::new(&registry(), &Settings::new()).compile(&parse_expression(sql)?, &scope())?;
    let mut cx = FixedContext::new(0, 0);
    let value = compiled.eval(ROW, &mut cx);
    Ok((to_text(&value, compiled.ty().unwrap_or(&SqlType::String)), cx.errors.len()))
}

fn check<S: Strategy>(strategy: S, test: impl Fn(S::Value) -> Result<(), TestCaseError>) {
    let config = Config { cases: 1_000, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::XorShift));
    runner.run(&strategy, test).unwrap();
}

#[test]
fn a_failure_is_reported_once_and_confined() {
    for (sql, expected) in [
        ("n + 1 IS NULL", "null"),
        ("FAIL() IS NULL", "null"),
        ("SAME(FAIL()) IS NULL", "true"),
        ("SAME(i / 0) IS NULL", "null"),
        ("CAST(i / 0 AS STRING) IS NULL", "true"),
        ("ARRAY[i, i / 0]", "[1, null]"),
        ("STRUCT(a := FAIL(), b := i)", "Struct{B=1}"),
        ("MAP('k' := -n)", "{k=null}"),
    ] {
        assert_eq!(run(sql), Ok((expected.to_owned(), 1)), "{sql}");
    }
}

#[test]
fn the_most_specific_overload_is_chosen() {
    for (sql, expected) in [
        ("PICK(1.5)", "(a DOUBLE) -> STRING"),
        ("PICK(1, i)", "(a INT, b INT) -> STRING"),
        ("PICK('a', 'b')", "(a T, b T) -> STRING"),
        ("PICK('a', true)", "(a STRING, b ANY..., c BOOLEAN) -> STRING"),
        ("PICK('a', 1, 'b', 2.0, 3e0, true)", "(a STRING, b ANY..., c BOOLEAN) -> STRING"),
        ("PICK(n, 1)", "null"),
        ("WIDE(i)", "1.0"),
        ("APPLY(2, x => APPLY(x * 10, y => x + y + i))", "23"),
    ] {
        assert_eq!(run(sql), Ok((expected.to_owned(), 0)), "{sql}");
    }
    for (sql, cause) in [
        ("PICK(1)", "ambiguous"),
        ("PICK(NULL)", "ambiguous"),
        ("PICK(1, 2.0)", "does not accept parameters (INTEGER, DECIMAL(2, 1))"),
        ("APPLY(1, (x, y) => x)", "does not accept"),
        ("APPLY(NULL, x => 1)", "Cannot infer"),
        ("SAME(NULL)", "Cannot infer"),
        ("SAME(DAYS)", "does not accept"),
        ("ROWS(1)", "not allowed here"),
        ("PIKC(1)", "Did you mean PICK?"),
    ] {
        assert!(run(sql).unwrap_err().to_string().contains(cause), "{sql}");
    }
}

#[test]
fn a_failing_argument_of_a_table_function_is_null() {
    let call = parse_expression("ROWS(i, i / 0)").unwrap();
    let function = Compiler::new(&registry(), &Settings::new()).table_function(&call, &scope()).unwrap();
    assert_eq!(function.eval(ROW, &mut FixedContext::new(0, 0)), [Value::Int32(1), Value::Null]);
}

#[test]
fn inserted_values_widen_but_never_narrow_or_round() {
    for (sql, ty, expected) in [
        ("1", "DECIMAL(3, 2)", Some("1.00")),
        ("1.50", "DECIMAL(2, 1)", Some("1.5")),
        ("STRUCT(b := ARRAY[1])", "STRUCT<a INT, b ARRAY<DOUBLE>>", Some("Struct{B=[1.0]}")),
        ("'2031-04'", "DATE", Some("2031-04-01")),
        ("1.55", "DECIMAL(2, 1)", None),
        ("10", "DECIMAL(2, 1)", None),
        ("1.0", "INT", None),
        ("'1'", "INT", None),
        ("1", "STRING", None),
        ("STRUCT(c := 1)", "STRUCT<a INT>", Some("Struct{}")),
        ("ARRAY[1 / 0]", "ARRAY<INT>", None),
    ] {
        let (expr, ty) = (parse_expression(sql).unwrap(), parse_type(ty).unwrap());
        let value =
            Compiler::new(&registry(), &Settings::new()).constant(&expr, &ty, &mut FixedContext::new(0, 0));
        assert_eq!(value.ok().map(|value| to_text(&value, &ty)).as_deref(), expected, "{sql}");
    }
}

#[test]
fn the_deepest_expressions_fit_the_stack_of_a_thread() {
    for (prefix, leaf, suffix, expected) in [
        ("", "i", " + 1", "128"),
        ("SAME(", "i", ")", "1"),
        ("CAST(", "i", " AS BIGINT)", "1"),
        ("CASE WHEN b THEN ", "i", " END", "1"),
        ("b NOT IN (", "b", ")", "false"),
        ("(b AND ", "b", ")", "true"),
        ("(b = ", "b", ")", "true"),
    ] {
        let levels = EXPRESSION_DEPTH_MAX - 1;
        assert_eq!(
            run(&[&prefix.repeat(levels), leaf, &suffix.repeat(levels)].concat()).unwrap().0,
            expected
        );
    }
    let lambdas = |body: &str| {
        let levels = EXPRESSION_DEPTH_MAX / 2 - 2;
        let heads: String = (0..levels)
            .map(|level| format!("APPLY({}, x{} => ", body.replace('x', &format!("x{level}")), level + 1))
            .collect();
        run(&format!("APPLY(i, x0 => {heads}x0{})", ")".repeat(levels)))
    };
    assert_eq!(lambdas("x").unwrap().0, "1");
    assert!(lambdas("MAP(x := x)").unwrap_err().message().contains("limit"));
}

#[test]
fn lambdas_fail_when_their_work_or_their_values_grow_exponentially() {
    let nested = |levels: usize, start: &str, step: &str| {
        let heads: String = (1..levels).map(|level| format!("TWICE(x{}, x{level} => ", level - 1)).collect();
        let step = step.replace('x', &format!("x{}", levels - 1));
        run(&format!("TWICE({start}, x0 => {heads}{step}{}", ")".repeat(levels))).unwrap()
    };
    assert_eq!(nested(10, "0", "x + 1"), ("1024".to_owned(), 0));
    assert_eq!(nested(50, "0", "x + 1"), ("null".to_owned(), 1));
    assert_eq!(nested(6, "'a'", "x + x"), ("null".to_owned(), 1));
}

#[test]
fn structs_in_a_list_gain_a_limited_number_of_fields() {
    let array = |count| {
        let items: Vec<_> = (0..count).map(|index| format!("STRUCT(f{index} := 1)")).collect();
        run(&format!("ARRAY[{}]", items.join(", ")))
    };
    assert_eq!(array(2).unwrap().0, "[Struct{F0=1}, Struct{F1=1}]");
    assert!(array(1_000).is_err());
}

#[test]
fn like_agrees_with_backtracking() {
    fn reference(pattern: &[char], text: &[char]) -> bool {
        match pattern {
            [] => text.is_empty(),
            ['%', rest @ ..] => (0..=text.len()).any(|skipped| reference(rest, &text[skipped..])),
            [first, rest @ ..] => {
                text.first().is_some_and(|it| it == first || *first == '_') && reference(rest, &text[1..])
            }
        }
    }
    let word = |letters: &'static [char]| prop::collection::vec(prop::sample::select(letters), 0..7);
    check((word(&['a', 'é', '%', '_']), word(&['a', 'é'])), |(pattern, text)| {
        let found = Pattern::new(&String::from_iter(&pattern), None).matches(&String::from_iter(&text));
        prop_assert_eq!(found, Ok(reference(&pattern, &text)));
        Ok(())
    });
}

#[test]
fn like_gives_up_on_quadratic_work() {
    let pattern = Pattern::new(&format!("%_b{}%", "a".repeat(10_000)), None);
    assert!(pattern.matches(&"a".repeat(100_000)).is_err());
}

#[test]
fn timestamps_round_trip_through_text() {
    check(-62_167_219_200_000..253_402_300_800_000_i64, |millis| {
        prop_assert_eq!(parse_timestamp(&timestamp_text(millis)), Some(millis));
        Ok(())
    });
    assert_eq!(timestamp_text(i64::MAX), "+292278994-08-17T07:12:55.807");
}

#[test]
fn distinct_keys_agrees_with_inserting_one_by_one() {
    check(prop::collection::vec((0..4, any::<i32>()), 0..10), |pairs| {
        let entries: Vec<_> =
            pairs.iter().map(|(key, value)| (Value::Int32(*key), Value::Int32(*value))).collect();
        let mut inserted: Vec<(Value, Value)> = Vec::new();
        for (key, value) in entries.clone() {
            match inserted.iter_mut().find(|entry| entry.0 == key) {
                Some(entry) => entry.1 = value,
                None => inserted.push((key, value)),
            }
        }
        prop_assert_eq!(distinct_keys(entries), inserted);
        Ok(())
    });
}

#[test]
fn random_expressions_are_rejected_or_evaluate_to_their_type() {
    const LEAVES: &[&str] = &[
        "i",
        "n",
        "b",
        "0",
        "-2147483648",
        "9223372036854775807",
        "0.07",
        "-12.5",
        "1e308",
        "'1e999999999'",
        "'7'",
        "NULL",
    ];
    const FORMS: &[&str] = &[
        "(# + #)",
        "(# - #)",
        "(# * #)",
        "(# / #)",
        "(# % #)",
        "(# < #)",
        "(# IN (#))",
        "ARRAY[#, #]",
        "ARRAY[#][#]",
        "MAP(# := #)",
        "CAST(# AS DECIMAL(4, 2))",
        "CAST(# AS INT)",
        "CAST(# AS STRING)",
        "-(#)",
    ];
    let leaf = prop::sample::select(LEAVES).prop_map(str::to_owned);
    let expressions = leaf.prop_recursive(3, 8, 2, |inner| {
        let fill = |(form, a, b): (&str, String, String)| form.replacen('#', &a, 1).replacen('#', &b, 1);
        (prop::sample::select(FORMS), inner.clone(), inner).prop_map(fill)
    });
    let (registry, settings) = (registry(), Settings::new());
    check(expressions, |sql| {
        if let Ok(compiled) =
            Compiler::new(&registry, &settings).compile(&parse_expression(&sql).unwrap(), &scope())
        {
            let value = compiled.eval(ROW, &mut FixedContext::new(0, 0));
            prop_assert!(
                compiled.ty().map_or(value.is_null(), |ty| has_type(&value, ty)),
                "{sql}: {value:?}"
            );
        }
        Ok(())
    });
}

fn has_type(value: &Value, ty: &SqlType) -> bool {
    match (value, ty) {
        (Value::Decimal(number), SqlType::Decimal { precision, scale }) => {
            number.fractional_digit_count() == i64::from(*scale)
                && fit_decimal(number, *precision, *scale).is_ok()
        }
        (Value::Array(elements), SqlType::Array(ty)) => elements.iter().all(|element| has_type(element, ty)),
        (Value::Map(entries), SqlType::Map(key, value)) => {
            entries.iter().all(|entry| has_type(&entry.0, key) && has_type(&entry.1, value))
        }
        (Value::Null, _)
        | (Value::Boolean(_), SqlType::Boolean)
        | (Value::Int32(_), SqlType::Integer)
        | (Value::Int64(_), SqlType::BigInt)
        | (Value::Float64(_), SqlType::Double)
        | (Value::String(_), SqlType::String) => true,
        _ => false,
    }
}
