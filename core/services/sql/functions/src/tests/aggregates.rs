use klamm_schema::Value;
use klamm_sql_expr::{Columns, CompiledAggregate, Compiler, FixedContext, FunctionKind, Settings, equals};
use klamm_sql_syntax::{SqlType, parse_expression};
use proptest::prelude::*;

use super::seeded;
use crate::registry;
use crate::values::Typed;

/// A call of the function over the column `x`.
pub(super) fn bind(name: &str) -> CompiledAggregate {
    let arguments = match name {
        "CORRELATION" => "x, x * x",
        "HISTOGRAM" => "CAST(x AS STRING)",
        "SUM_LIST" => "ARRAY[x, 1]",
        "TOPK" | "TOPKDISTINCT" | "EARLIEST_BY_OFFSET" | "LATEST_BY_OFFSET" => "x, 3",
        _ => "x",
    };
    let call = parse_expression(&format!("{name}({arguments})")).unwrap();
    let columns = Columns(vec![("X".into(), SqlType::Integer)]);
    Compiler::new(&registry(), &Settings::new()).aggregate(&call, &columns).expect(name)
}

fn all() -> Vec<(&'static str, CompiledAggregate)> {
    registry()
        .iter()
        .filter(|it| it.kind() == FunctionKind::Aggregate)
        .map(|it| (it.name, bind(it.name)))
        .collect()
}

fn row(x: Option<i32>) -> [Value; 1] {
    [x.map_or(Value::Null, Value::Int32)]
}

fn state_of(function: &CompiledAggregate, values: impl IntoIterator<Item = Option<i32>>) -> Value {
    let (mut state, mut cx) = (function.initial(), FixedContext::new(0, 1));
    for value in values {
        function.add(&mut state, &row(value), &mut cx).unwrap();
    }
    state
}

fn are_close(left: &Value, right: &Value) -> bool {
    equals(left, right)
        || matches!((left, right), (Value::Float64(a), Value::Float64(b)) if (a - b).abs() < 1e-6)
}

fn values() -> impl Strategy<Value = Vec<Option<i32>>> {
    prop::collection::vec(prop::option::of(-3..4), 0..8)
}

proptest! {
    #![proptest_config(seeded(100))]

    #[test]
    fn merging_equals_adding(first in values(), second in values()) {
        for (name, function) in all() {
            let mut merged = state_of(&function, first.clone());
            function.merge(&mut merged, state_of(&function, second.clone())).unwrap();
            let added = state_of(&function, first.iter().chain(&second).copied());
            prop_assert!(are_close(&function.result(&merged), &function.result(&added)), "{}", name);
        }
    }

    #[test]
    fn undoing_reverts_adding(kept in values(), removed in values()) {
        for (name, function) in all().into_iter().filter(|it| it.1.can_undo()) {
            let mut state = state_of(&function, kept.iter().chain(&removed).copied());
            for value in &removed {
                function.undo(&mut state, &row(*value), &mut FixedContext::new(0, 1)).unwrap();
            }
            let expected = function.result(&state_of(&function, kept.clone()));
            prop_assert!(are_close(&function.result(&state), &expected), "{}", name);
        }
    }
}

#[test]
fn distinct_counts_are_exact_and_then_close() {
    let function = bind("COUNT_DISTINCT");
    for count in [1, 500, 501, 3_000, 12_000, 50_000] {
        let mut state = state_of(&function, (0..count * 2 / 3).map(Some));
        function.merge(&mut state, state_of(&function, (count / 3..count).map(Some))).unwrap();
        let error = (function.result(&state).double() / f64::from(count) - 1.0).abs();
        assert!(error <= if count <= 500 { 0.0 } else { 0.05 }, "{count}: {error}");
    }
}

#[test]
fn the_stored_hash_of_a_value_does_not_change() {
    let state = state_of(&bind("COUNT_DISTINCT"), [Some(0)]);
    assert_eq!(state.bytes(), 0xe220_a839_7b1d_cdaf_u64.to_be_bytes());
}

#[test]
fn a_full_histogram_counts_only_its_keys() {
    let function = bind("HISTOGRAM");
    let histogram = function.result(&state_of(&function, (0..1_001).chain([0]).map(Some)));
    assert_eq!(histogram.entries().len(), 1_000);
    assert_eq!(histogram.entries()[0], ("0".into(), Value::Int64(2)));
}
